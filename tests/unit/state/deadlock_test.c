/*
 * deadlock_test.c - rings of requests that wait for each other.
 *
 * Processes are numbers, and the first thread of a process has the same number. blocks() is the
 * report that a node sends when a wait lasts: which tasks the wait blocks.
 */
#include "core/state/internal.h" /* before uthash, which it sets up */

#include <time.h>

#include "tests/unit/state/state_fixture.h"

/* The thread that asks, and the process that opened the file. */
struct asker {
	uint32_t pid;
	uint32_t tid;
	uint32_t opener;
};

#define PROCESS(pid) ((struct asker){(pid), (pid), (pid)})

struct blocked_one {
	uint32_t pid;
	uint32_t tid;
	bool alone;
};

#define RANGE(from, to) (&(struct core_range){(from), (to)})

static uint64_t asked; /* seq of the last acquire */

static void fill_task(Wire__Task *t, uint32_t pid, uint32_t tid)
{
	wire__task__init(t);
	t->pid = pid;
	t->tid = tid;
	t->start = 7 * pid;
}

/* `range` NULL: a flock. */
static void asks(struct state_fixture *f, struct who who, const char *name, unsigned how,
	const struct core_range *range, struct asker asker)
{
	Wire__Command cmd = command_of(f, who.node);
	Wire__LockAcquire op = WIRE__LOCK_ACQUIRE__INIT;
	Wire__Task task;
	Wire__Task opener;

	fill_task(&task, asker.pid, asker.tid);
	fill_task(&opener, asker.opener, asker.opener);
	op.name = bytes_of(name);
	op.owner = who.owner;
	op.shared = (how & EX) == 0;
	op.wait = (how & NB) == 0;
	op.task = &task;
	op.opener = &opener;
	ask_for_range(&op, range);
	cmd.op_case = WIRE__COMMAND__OP_LOCK_ACQUIRE;
	cmd.lock_acquire = &op;
	apply(f, &cmd);
	asked = cmd.seq;
}

/* Report which tasks are blocked by the wait of the acquire `seq`. */
static void says(struct state_fixture *f, struct who who, const char *name,
	const struct core_range *range, uint64_t seq, bool report, const struct blocked_one *tasks,
	size_t n)
{
	Wire__Command cmd = command_of(f, who.node);
	Wire__LockBlocked op = WIRE__LOCK_BLOCKED__INIT;
	Wire__Task wire[CORE_BLOCKED_MAX + 1];
	Wire__Task *refs[CORE_BLOCKED_MAX + 1];

	for (size_t i = 0; i < n; i++) {
		fill_task(&wire[i], tasks[i].pid, tasks[i].tid);
		wire[i].alone = tasks[i].alone;
		refs[i] = &wire[i];
	}
	op.name = bytes_of(name);
	op.owner = who.owner;
	op.kind = range != NULL ? WIRE__LOCK_KIND__RECORD : WIRE__LOCK_KIND__FLOCK;
	op.acquire_seq = seq;
	op.tasks = refs;
	op.n_tasks = n;
	op.report = report;
	cmd.op_case = WIRE__COMMAND__OP_LOCK_BLOCKED;
	cmd.lock_blocked = &op;
	apply(f, &cmd);
	assert_int_equal(f->answered_seq, cmd.seq);
}

/* Report that the last request blocks its process, which has no other thread. */
static void blocks(struct state_fixture *f, struct who who, const char *name, uint32_t pid)
{
	says(f, who, name, NULL, asked, false, &(struct blocked_one){pid, pid, true}, 1);
}

static void blocks_range(struct state_fixture *f, struct who who, const char *name, uint32_t pid)
{
	says(f, who, name, RANGE(0, 0), asked, false, &(struct blocked_one){pid, pid, true}, 1);
}

/* "a>b|c>": a waits for a lock that b holds, b waits behind c in a queue, and c waits for a lock
 * that a holds. */
static void on_ring(void *ctx, const struct deadlock_wait *ring, size_t n, bool ends)
{
	struct state_fixture *f = ctx;
	char text[64] = "";

	for (size_t i = 0; i < n; i++) {
		const struct session *s = state_session(f->state, ring[i].wait->session);
		size_t used = strlen(text);

		assert_int_equal(ring[i].wait->token, 0);
		assert_true(ring[i].holder == NULL || ring[i].holder->lock == ring[i].wait->lock);
		(void)snprintf(text + used, sizeof text - used, "%c%s", (char)('a' + s->node - 1),
			ring[i].holder != NULL ? ">" : "|");
	}
	event(f, ends ? "ring" : "told", text);
}

static void on_released(void *ctx, const struct lock *l, const struct claim *c)
{
	(void)l;
	if (c->token == 0) {
		claim_event(ctx, "ended", c);
	}
}

static void listen(struct state_fixture *f)
{
	struct state_hooks hooks = *hooks_of(f);

	hooks.deadlock = on_ring;
	hooks.released = on_released;
	state_set_hooks(f->state, &hooks);
}

static int setup_listening(void **state)
{
	struct state_fixture *f = fixture_new(NULL, 6);

	listen(f);
	*state = f;
	return 0;
}

/* --- what is a deadlock ------------------------------------------------------------------- */

static void who_closes_the_ring_is_refused_and_the_other_goes_on(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	assert_events(f, "");
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	assert_events(f, "");
	blocks(f, (struct who){2, 2}, "x", 20);
	assert_events(f, "ring b>a>, ended b2");
	assert_lock(f, "x", "A");
	assert_lock(f, "y", "B<A");
	release(f, bob, "y");
	assert_events(f, "granted a2");
}

/* A session counts the locks of its processes in HOLDS_SLOTS slots, by pid. */
static void pids_that_share_a_slot_are_told_apart(void **state)
{
	const uint32_t pid = 4194303; /* the highest that Linux gives */
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(pid));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	for (uint32_t i = 1; i <= 3; i++) {
		const uint32_t other = pid - i * HOLDS_SLOTS;

		asks(f, (struct who){1, 2}, "z", EX, NULL, PROCESS(other));
		asks(f, (struct who){1, 3}, "y", EX, NULL, PROCESS(other));
		blocks(f, (struct who){1, 3}, "y", other);
		assert_events(f, "");
		release(f, (struct who){1, 3}, "y");
		release(f, (struct who){1, 2}, "z");
	}
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(pid));
	blocks(f, (struct who){1, 2}, "y", pid);
	assert_events(f, "ring a>b>, ended a2");
}

static void it_is_told_only_where_that_was_asked_for(void **state)
{
	struct state_fixture *f = *state;
	const struct blocked_one b = {20, 20, true};

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	says(f, (struct who){2, 2}, "x", NULL, asked, true, &b, 1);
	assert_events(f, "told b>a>");
	assert_lock(f, "x", "A<B");
	assert_lock(f, "y", "B<A");
}

static void a_ring_may_have_five(void **state)
{
	static const char *const names[] = {"v", "w", "x", "y", "z"};
	struct state_fixture *f = *state;

	for (uint32_t i = 0; i < 5; i++) {
		asks(f, (struct who){i + 1, 1}, names[i], EX, NULL, PROCESS(10 + i));
	}
	for (uint32_t i = 0; i < 5; i++) {
		asks(f, (struct who){i + 1, 2}, names[(i + 1) % 5], EX, NULL, PROCESS(10 + i));
		blocks(f, (struct who){i + 1, 2}, names[(i + 1) % 5], 10 + i);
		assert_events(f, i < 4 ? "" : "ring e>a>b>c>d>, ended e2");
	}
}

/* One child took a lock on the shell's descriptor and has ended; another child waits. */
static void a_shell_holds_what_its_children_took_on_its_descriptors(void **state)
{
	struct state_fixture *f = *state;
	const struct blocked_one child_and_shell[] = {{12, 12, true}, {10, 10, true}};
	const struct blocked_one busy_shell[] = {{12, 12, true}, {10, 10, false}};

	asks(f, ann, "x", EX, NULL, (struct asker){11, 11, 10});
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	asks(f, (struct who){1, 2}, "y", EX, NULL, (struct asker){12, 12, 10});
	says(f, (struct who){1, 2}, "y", NULL, asked, false, busy_shell, 2);
	assert_events(f, "");
	says(f, (struct who){1, 2}, "y", NULL, asked, false, child_and_shell, 2);
	assert_events(f, "ring a>b>, ended a2");
}

/* As `flock a flock b` and `flock b flock a` do at the same time. */
static void who_waits_for_a_child_holds_what_it_took_itself(void **state)
{
	struct state_fixture *f = *state;
	const struct blocked_one one[] = {{11, 11, true}, {10, 10, false}};
	const struct blocked_one other[] = {{21, 21, true}, {20, 20, false}};

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(11));
	says(f, (struct who){1, 2}, "y", NULL, asked, false, one, 2);
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(21));
	says(f, (struct who){2, 2}, "x", NULL, asked, false, other, 2);
	assert_events(f, "ring b>a>, ended b2");
}

static void a_thread_may_wait_for_itself(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, (struct who){1, 2}, "x", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "x", 10);
	assert_events(f, "ring a>, ended a2");
	assert_lock(f, "x", "A");
}

/* d holds x shared and b wants it exclusively, so that c, which wants it shared, waits behind b. */
static void who_waits_ahead_is_part_of_the_ring(void **state)
{
	struct state_fixture *f = *state;

	asks(f, dan, "x", SH, NULL, PROCESS(40));
	asks(f, cid, "y", EX, NULL, PROCESS(30));
	asks(f, bob, "x", EX, NULL, PROCESS(20));
	asks(f, (struct who){3, 2}, "x", SH, NULL, PROCESS(30));
	blocks(f, (struct who){3, 2}, "x", 30);
	assert_events(f, "");
	asks(f, (struct who){4, 2}, "y", EX, NULL, PROCESS(40));
	blocks(f, (struct who){4, 2}, "y", 40);
	assert_events(f, "ring d>c|b>, ended d2");
}

static void each_of_the_shared_holders_counts(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", SH, NULL, PROCESS(10));
	asks(f, bob, "x", SH, NULL, PROCESS(20));
	asks(f, cid, "x", SH, NULL, PROCESS(30));
	asks(f, dan, "y", EX, NULL, PROCESS(40));
	asks(f, (struct who){4, 2}, "x", EX, NULL, PROCESS(40));
	blocks(f, (struct who){4, 2}, "x", 40);
	asks(f, (struct who){2, 2}, "y", SH, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "y", 20);
	assert_events(f, "ring b>d>, ended b2");
}

static void two_readers_that_both_want_to_write_never_end(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", SH, RANGE(0, 9), PROCESS(10));
	asks(f, bob, "x", SH, RANGE(5, 14), PROCESS(20));
	asks(f, ann, "x", EX, RANGE(0, 9), PROCESS(10));
	blocks_range(f, ann, "x", 10);
	assert_events(f, "");
	asks(f, bob, "x", EX, RANGE(5, 14), PROCESS(20));
	blocks_range(f, bob, "x", 20);
	assert_events(f, "ring b>a>, ended b");
	release_range(f, bob, "x", CORE_RANGE_WHOLE);
	assert_events(f, "granted a");
}

static void flock_and_fcntl_meet_in_a_ring(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, RANGE(3, 4), PROCESS(20));
	asks(f, bob, "x", SH, RANGE(0, 0), PROCESS(20));
	blocks_range(f, bob, "x", 20);
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	assert_events(f, "ring a>b>, ended a2");
}

/* c's range is free, but b, which is ahead in the queue, wants it too. */
static void a_range_wanted_ahead_counts(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, RANGE(0, 0), PROCESS(10));
	asks(f, cid, "y", EX, NULL, PROCESS(30));
	asks(f, bob, "x", EX, RANGE(0, 9), PROCESS(20));
	asks(f, cid, "x", EX, RANGE(5, 5), PROCESS(30));
	blocks_range(f, cid, "x", 30);
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	assert_events(f, "ring a>c|b>, ended a2");
}

/* --- what is not a deadlock --------------------------------------------------------------- */

static void other_threads_are_not_accused(void **state)
{
	struct state_fixture *f = *state;
	const struct blocked_one thread = {10, 11, false};

	asks(f, ann, "x", EX, NULL, (struct asker){10, 10, 10});
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	asks(f, (struct who){1, 2}, "y", EX, NULL, (struct asker){10, 11, 10});
	says(f, (struct who){1, 2}, "y", NULL, asked, false, &thread, 1);
	assert_events(f, "");
	release(f, ann, "x");
	assert_events(f, "granted b2");
}

static void the_same_number_on_another_node_is_somebody_else(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	asks(f, cid, "y", EX, NULL, PROCESS(10));
	blocks(f, cid, "y", 10);
	assert_events(f, "");
}

static void who_is_unknown_is_nobody(void **state)
{
	struct state_fixture *f = *state;
	const struct blocked_one nobody = {0, 0, true};

	asks(f, ann, "x", EX, NULL, PROCESS(0));
	asks(f, (struct who){1, 2}, "x", EX, NULL, PROCESS(0));
	says(f, (struct who){1, 2}, "x", NULL, asked, false, &nobody, 1);
	assert_status(f, ST_OK);
	assert_events(f, "");
}

/* Any program can release such a lock, made with O_EXCL or mkdir(2), by removing the file. */
static void what_is_held_by_name_is_held_by_nobody_in_particular(void **state)
{
	struct state_fixture *f = *state;
	Wire__Command cmd = command_of(f, ann.node);
	Wire__LockAcquire op = WIRE__LOCK_ACQUIRE__INIT;
	Wire__LockFile file = WIRE__LOCK_FILE__INIT;
	Wire__Task task;

	fill_task(&task, 10, 10);
	op.name = bytes_of("x");
	op.kind = WIRE__LOCK_KIND__NAME;
	op.task = &task;
	op.opener = &task;
	op.file = &file;
	cmd.op_case = WIRE__COMMAND__OP_LOCK_ACQUIRE;
	cmd.lock_acquire = &op;
	apply(f, &cmd);
	assert_status(f, ST_OK);
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	assert_status(f, ST_WAITING);
	blocks(f, (struct who){2, 2}, "x", 20);
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	assert_events(f, "");
}

static void ranges_apart_are_no_ring(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, RANGE(0, 9), PROCESS(10));
	asks(f, bob, "x", EX, RANGE(10, 19), PROCESS(20));
	asks(f, cid, "x", EX, RANGE(20, 29), PROCESS(30));
	asks(f, ann, "x", EX, RANGE(15, 15), PROCESS(10));
	blocks_range(f, ann, "x", 10);
	asks(f, bob, "x", EX, RANGE(25, 25), PROCESS(20));
	blocks_range(f, bob, "x", 20);
	assert_events(f, "");
	release_range(f, cid, "x", CORE_RANGE_WHOLE);
	assert_events(f, "granted b");
}

static void a_wait_that_is_over_blocks_nobody(void **state)
{
	struct state_fixture *f = *state;
	uint64_t seq;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	seq = asked;
	blocks(f, (struct who){1, 2}, "y", 10);
	cancel(f, (struct who){1, 2}, "y", seq);
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	assert_events(f, "");
	/* Reports of a wait that has ended change nothing, even if the owner waits again. */
	says(f, (struct who){1, 2}, "y", NULL, seq, false, &(struct blocked_one){10, 10, true}, 1);
	assert_events(f, "");
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	says(f, (struct who){1, 2}, "y", NULL, seq, false, &(struct blocked_one){10, 10, true}, 1);
	assert_events(f, "");
	blocks(f, (struct who){1, 2}, "y", 10);
	assert_events(f, "ring a>b>, ended a2");
}

static void what_is_said_anew_replaces_what_was_said(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	says(f, (struct who){1, 2}, "y", NULL, asked, false, NULL, 0);
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	assert_events(f, "");
}

static void a_session_takes_its_waits_with_it(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(10));
	blocks(f, (struct who){1, 2}, "y", 10);
	end_session(f, 1, true);
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	assert_status(f, ST_OK);
	assert_null(f->state->sleepers);
}

static void more_tasks_than_there_may_be_are_refused(void **state)
{
	struct state_fixture *f = *state;
	struct blocked_one tasks[CORE_BLOCKED_MAX + 1];

	for (uint32_t i = 0; i < ARRAY_SIZE(tasks); i++) {
		tasks[i] = (struct blocked_one){10 + i, 10 + i, true};
	}
	asks(f, ann, "x", EX, NULL, PROCESS(50));
	asks(f, bob, "x", EX, NULL, PROCESS(10));
	says(f, bob, "x", NULL, asked, false, tasks, ARRAY_SIZE(tasks));
	assert_status(f, ST_DENIED);
	assert_null(f->state->sleepers);
	says(f, bob, "x", NULL, asked, false, tasks, CORE_BLOCKED_MAX);
	assert_status(f, ST_OK);
	assert_int_equal(HASH_COUNT(f->state->sleepers), CORE_BLOCKED_MAX);
}

/* --- snapshots and speed ------------------------------------------------------------------ */

static struct state *copy_of(struct state *s)
{
	struct state_snapshot *snap = state_snapshot_begin(s);
	struct state_restore *r = state_restore_new(NULL);
	struct wire_buf bytes = {0};
	struct state *copy = NULL;

	while (state_snapshot_next(snap, 1000, &bytes)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(state_restore_feed(r, bytes.data, bytes.len), 0);
	assert_int_equal(state_restore_end(r, &copy), 0);
	wire_buf_fini(&bytes);
	return copy;
}

static void a_snapshot_knows_whom_waits_block(void **state)
{
	struct state_fixture *f = *state;
	const struct blocked_one chain[] = {{11, 11, true}, {10, 10, false}};
	struct state *copy;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	asks(f, (struct who){1, 2}, "y", EX, NULL, PROCESS(11));
	says(f, (struct who){1, 2}, "y", NULL, asked, false, chain, 2);
	copy = copy_of(f->state);
	state_check(copy);
	assert_int_equal(state_digest(copy), state_digest(f->state));
	state_free(f->state);
	f->state = copy;
	listen(f);
	asks(f, (struct who){2, 2}, "x", EX, NULL, PROCESS(20));
	blocks(f, (struct who){2, 2}, "x", 20);
	assert_events(f, "ring b>a>, ended b2");
}

/* In CPU time, so that other work of the machine does not count. */
static void assert_quick(clock_t begin)
{
	assert_in_range((clock() - begin) / CLOCKS_PER_SEC, 0, 60);
}

/* Ten thousand processes each hold a lock of their own, and all wait for the same one. */
static void ten_thousand_waiters_are_searched_in_no_time(void **state)
{
	struct state_fixture *f = *state;
	clock_t begin = clock();
	char name[32];

	f->unchecked = true;
	asks(f, ann, "hub", EX, NULL, PROCESS(1));
	for (uint32_t i = 2; i <= 10001; i++) {
		(void)snprintf(name, sizeof name, "lock%u", i);
		asks(f, (struct who){1 + i % 5, 10 + i}, name, EX, NULL, PROCESS(i));
		asks(f, (struct who){1 + i % 5, 20010 + i}, "hub", SH + i % 2, NULL, PROCESS(i));
		blocks(f, (struct who){1 + i % 5, 20010 + i}, "hub", i);
		assert_events(f, "");
	}
	asks(f, (struct who){1, 2}, "lock5000", EX, NULL, PROCESS(1));
	blocks(f, (struct who){1, 2}, "lock5000", 1);
	assert_memory_equal(f->events, "ring a>", 7);
	assert_quick(begin);
	state_check(f->state);
}

/* The search compares each range with the others, and gives up before that takes long. */
static void a_dense_queue_of_ranges_is_searched_in_bounded_time(void **state)
{
	struct state_fixture *f = *state;
	clock_t begin = clock();
	char name[32];

	f->unchecked = true;
	asks(f, ann, "hub", EX, RANGE(0, 9), PROCESS(1));
	for (uint32_t i = 2; i <= 3000; i++) {
		(void)snprintf(name, sizeof name, "lock%u", i);
		asks(f, (struct who){1, 10 + i}, name, EX, NULL, PROCESS(i));
		asks(f, (struct who){1, 20010 + i}, "hub", EX, RANGE(0, i), PROCESS(i));
		says(f, (struct who){1, 20010 + i}, "hub", RANGE(0, 0), asked, false,
			&(struct blocked_one){i, i, true}, 1);
		assert_events(f, "");
	}
	assert_quick(begin);
	state_check(f->state);
}

/* --- the search ----------------------------------------------------------------------------- */

/* The owner asks for the lock, which blocks its process. Its pid is ten times the node. */
static void waits(struct state_fixture *f, struct who who, const char *name, unsigned how)
{
	asks(f, who, name, how, NULL, PROCESS(10 * (uint32_t)who.node));
	assert_status(f, ST_WAITING);
	blocks(f, who, name, 10 * (uint32_t)who.node);
}

static void a_ring_names_the_writer_that_blocks_a_row_of_readers(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", SH, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	waits(f, cid, "x", EX);
	waits(f, dan, "x", SH);
	waits(f, (struct who){1, 2}, "y", EX);
	waits(f, (struct who){2, 2}, "x", SH);
	assert_events(f, "ring b|c>a>, ended b2");
}

static void the_search_goes_on_after_it_meets_a_lock_again(void **state)
{
	struct state_fixture *f = *state;

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", SH, NULL, PROCESS(20));
	asks(f, cid, "y", SH, NULL, PROCESS(30));
	asks(f, dan, "z", EX, NULL, PROCESS(40));
	waits(f, (struct who){2, 2}, "z", EX);
	waits(f, (struct who){3, 2}, "z", EX);
	waits(f, (struct who){4, 2}, "x", EX);
	waits(f, (struct who){1, 2}, "y", EX);
	assert_events(f, "ring a>b>d>, ended a2");
}

/* A node that has restored a snapshot must find the same ring as the others. */
static void the_ring_goes_through_the_oldest_wait_in_any_order_of_the_reports(void **state)
{
	static const char *const names[] = {"of c", "of d", "of e"};
	static const size_t order[] = {0, 2, 1};
	const struct blocked_one task = {20, 21, true};
	struct state_fixture *f = *state;
	uint64_t seqs[3];

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "y", EX, NULL, PROCESS(20));
	for (uint32_t i = 0; i < 3; i++) {
		asks(f, (struct who){3 + i, 1}, names[i], EX, NULL, PROCESS(30 + 10 * i));
		asks(f, (struct who){2, 2 + i}, names[i], EX, NULL, PROCESS(20));
		seqs[i] = asked;
	}
	for (size_t i = 0; i < 3; i++) {
		const size_t k = order[i];

		says(f, (struct who){2, 2 + k}, names[k], NULL, seqs[k], false, &task, 1);
	}
	waits(f, (struct who){5, 2}, "x", EX);
	waits(f, (struct who){4, 2}, "x", EX);
	waits(f, (struct who){1, 2}, "y", EX);
	assert_events(f, "ring a>b>d>, ended a2");
}

static void the_blocked_tasks_are_read_as_they_were_reported(void **state)
{
	const struct blocked_one reported[] = {{20, 21, false}, {22, 22, true}};
	struct state_fixture *f = *state;
	struct core_blocked tasks[CORE_BLOCKED_MAX];

	asks(f, ann, "x", EX, NULL, PROCESS(10));
	asks(f, bob, "x", EX, NULL, PROCESS(20));
	says(f, bob, "x", NULL, asked, false, reported, 2);
	assert_int_equal(state_blocked(claim_of(f, bob), tasks), 2);
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(tasks[i].pid, reported[i].pid);
		assert_int_equal(tasks[i].tid, reported[i].tid);
		assert_int_equal(tasks[i].start, 7 * reported[i].pid);
		assert_int_equal(tasks[i].alone, reported[i].alone);
	}
}

#define test_listening(test) cmocka_unit_test_setup_teardown(test, setup_listening, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		test_listening(who_closes_the_ring_is_refused_and_the_other_goes_on),
		test_listening(it_is_told_only_where_that_was_asked_for),
		test_listening(a_ring_may_have_five),
		test_listening(a_shell_holds_what_its_children_took_on_its_descriptors),
		test_listening(who_waits_for_a_child_holds_what_it_took_itself),
		test_listening(a_thread_may_wait_for_itself),
		test_listening(who_waits_ahead_is_part_of_the_ring),
		test_listening(each_of_the_shared_holders_counts),
		test_listening(two_readers_that_both_want_to_write_never_end),
		test_listening(flock_and_fcntl_meet_in_a_ring),
		test_listening(a_range_wanted_ahead_counts),
		test_listening(other_threads_are_not_accused),
		test_listening(the_same_number_on_another_node_is_somebody_else),
		test_listening(who_is_unknown_is_nobody),
		test_listening(what_is_held_by_name_is_held_by_nobody_in_particular),
		test_listening(ranges_apart_are_no_ring),
		test_listening(a_wait_that_is_over_blocks_nobody),
		test_listening(what_is_said_anew_replaces_what_was_said),
		test_listening(a_session_takes_its_waits_with_it),
		test_listening(more_tasks_than_there_may_be_are_refused),
		test_listening(a_snapshot_knows_whom_waits_block),
		test_listening(ten_thousand_waiters_are_searched_in_no_time),
		test_listening(a_dense_queue_of_ranges_is_searched_in_bounded_time),
		test_listening(pids_that_share_a_slot_are_told_apart),
		test_listening(a_ring_names_the_writer_that_blocks_a_row_of_readers),
		test_listening(the_search_goes_on_after_it_meets_a_lock_again),
		test_listening(the_ring_goes_through_the_oldest_wait_in_any_order_of_the_reports),
		test_listening(the_blocked_tasks_are_read_as_they_were_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
