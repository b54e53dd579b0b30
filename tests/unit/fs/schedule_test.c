/*
 * schedule_test.c - the order and pace of inotify's calls: by examples, and with generated changes.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/guess.h"
#include "include/coordfs/util.h"
#include "fs/schedule/queues.h"
#include "tests/unit/aborts.h"

enum {
	BUSY = 1,
	QUIET,
	THIRD,
	DIRS = THIRD
};

struct fixture {
	struct schedule s;
	uint64_t now_ms;
	uint64_t index;
};

static int setup(void **state)
{
	struct fixture *f = *state = xcalloc(1, sizeof(*f));

	f->s.calls_max = 100000;
	f->now_ms = 1;
	return 0;
}

static int teardown(void **state)
{
	struct fixture *f = *state;

	schedule_check(&f->s);
	schedule_fini(&f->s);
	free(f);
	return 0;
}

static struct call_name name_in(uint64_t dir, const char *name)
{
	return (struct call_name){.dir = dir, .name = {name, strlen(name)}, .type = S_IFREG};
}

static void add(struct fixture *f, struct call call)
{
	call.since = f->index++;
	schedule_add(&f->s, &call, f->now_ms);
}

static void change(struct fixture *f, enum call_op op, uint64_t dir, const char *name)
{
	add(f, (struct call){.op = op, .names = {name_in(dir, name)}});
}

static void move(struct fixture *f, struct call_name from, struct call_name to)
{
	add(f, (struct call){.op = CALL_RENAME, .names = {from, to}});
}

static void remove_many(struct fixture *f, uint64_t dir, int count)
{
	char name[16];

	for (int i = 0; i < count; i++) {
		(void)snprintf(name, sizeof(name), "%d", i);
		change(f, CALL_REMOVE, dir, name);
	}
}

static struct scheduled *begin(struct fixture *f)
{
	struct scheduled *call = schedule_next_call(&f->s, NULL, f->now_ms);

	if (call != NULL) {
		schedule_begin(&f->s, call, f->now_ms);
	}
	return call;
}

/* Makes the calls that can be made now. Returns their number. */
static size_t drain(struct fixture *f)
{
	size_t n = 0;

	for (struct scheduled *call; (call = begin(f)) != NULL; n++) {
		schedule_end(&f->s, call);
	}
	return n;
}

static const char *text_of(const struct call_name *n)
{
	return call_is_private(n) ? "" : n->name.bytes;
}

/* Makes the next call. "" is a private name. */
static void expect(struct fixture *f, enum call_op op, const char *first, const char *second)
{
	struct scheduled *call = begin(f);

	assert_non_null(call);
	assert_int_equal(call->is.op, op);
	assert_string_equal(text_of(&call->is.names[0]), first);
	assert_string_equal(text_of(&call->is.names[1]), second);
	schedule_end(&f->s, call);
}

/* Leaves no call. */
static void make_busy(struct fixture *f)
{
	for (int i = 0; i <= SCHEDULE_BURST; i++) {
		change(f, CALL_ATTRIB, BUSY, "hot");
		assert_in_range(drain(f), 0, 1);
	}
	f->now_ms += SCHEDULE_TICK_MS;
	assert_int_equal(drain(f), 1);
}

static void end_flood(struct fixture *f)
{
	f->now_ms += SCHEDULE_PAUSE_MS;
}

/* --- examples ------------------------------------------------------------------------------- */

static void ordinary_changes_are_repeated_one_by_one_in_their_order(void **state)
{
	struct fixture *f = *state;

	change(f, CALL_MAKE, QUIET, "t");
	change(f, CALL_WRITE, QUIET, "t");
	change(f, CALL_WRITE, THIRD, "other");
	move(f, name_in(QUIET, "t"), name_in(THIRD, "f"));
	assert_true(schedule_changes_name(&f->s, THIRD, (struct core_name){"f", 1}));
	assert_false(schedule_changes_name(&f->s, THIRD, (struct core_name){"other", 5}));
	expect(f, CALL_MAKE, "t", "");
	expect(f, CALL_WRITE, "t", "");
	assert_int_equal(schedule_done_index(&f->s, 4), 2);
	expect(f, CALL_WRITE, "other", "");
	expect(f, CALL_RENAME, "t", "f");
	assert_int_equal(schedule_done_index(&f->s, 4), 4);
	assert_true(schedule_prune(&f->s, f->now_ms));
	assert_false(schedule_prune(&f->s, f->now_ms + SCHEDULE_MERGE_MS));
}

static void a_flood_of_removals_loses_none(void **state)
{
	struct fixture *f = *state;

	remove_many(f, BUSY, 2 * SCHEDULE_BURST);
	end_flood(f);
	assert_int_equal(schedule_lag_ms(&f->s, f->now_ms), SCHEDULE_PAUSE_MS);
	assert_int_equal(drain(f), 2 * SCHEDULE_BURST);
	assert_int_equal(schedule_lag_ms(&f->s, f->now_ms), 0);
}

static void a_steady_stream_of_new_values_is_not_late(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < 10000; i++, f->now_ms += 14) {
		change(f, CALL_MAKE, BUSY, "new");
		change(f, CALL_WRITE, BUSY, "new");
		assert_int_equal(drain(f), 2);
	}
}

static void a_value_that_changes_all_the_time_gets_a_call_in_each_tick(void **state)
{
	struct fixture *f = *state;
	static struct guesses guesses;
	size_t n = 0;

	make_busy(f);
	f->s.guesses = &guesses;
	for (int ms = 0; ms < 100 * SCHEDULE_TICK_MS; ms++) {
		f->now_ms++;
		change(f, CALL_WRITE, BUSY, "hot");
		n += drain(f);
		assert_in_range(f->s.n_calls, 0, 1);
	}
	assert_int_equal(n, 100);
	assert_int_equal(guesses.counts[GUESS_DIRECTORY_IS_FLOODED], 100 * SCHEDULE_TICK_MS);
}

static void repeated_writes_are_merged_from_the_start_and_delay_no_other_name(void **state)
{
	struct fixture *f = *state;
	size_t n = 0;

	for (int ms = 0; ms < 10 * SCHEDULE_TICK_MS; ms++, f->now_ms++) {
		change(f, CALL_WRITE, BUSY, "hot");
		n += drain(f);
	}
	assert_in_range(n, 10, 11);
	f->now_ms--;
	change(f, CALL_WRITE, BUSY, "quiet");
	expect(f, CALL_WRITE, "quiet", "");
	assert_null(begin(f));
	change(f, CALL_REMOVE, BUSY, "hot");
	expect(f, CALL_WRITE, "hot", "");
	expect(f, CALL_REMOVE, "hot", "");
}

static void no_repeated_write_is_held_for_long(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < 3 * 26; i++) {
		change(f, CALL_WRITE, BUSY, (char[]){(char)('a' + i % 26), '\0'});
	}
	assert_int_equal(drain(f), 26 + 1);
	f->now_ms += SCHEDULE_REPEAT_MS;
	assert_int_equal(drain(f), 26);
	assert_true(schedule_is_empty(&f->s));
}

static void no_call_is_kept_for_long_although_the_flood_goes_on(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < 100; i++, f->now_ms += 100) {
		remove_many(f, BUSY, 500);
		assert_in_range(drain(f), 0, 1000);
		assert_in_range(schedule_lag_ms(&f->s, f->now_ms), 0, SCHEDULE_MERGE_MS);
		assert_in_range(f->s.n_calls, 0, 1000);
	}
}

static void a_value_that_is_replaced_all_the_time_keeps_its_place(void **state)
{
	struct fixture *f = *state;

	make_busy(f);
	for (int i = 0; i < 100; i++) {
		change(f, CALL_MAKE, BUSY, "t");
		change(f, CALL_WRITE, BUSY, "t");
		move(f, name_in(BUSY, "t"), name_in(BUSY, "f"));
		change(f, CALL_WRITE, BUSY, "later");
	}
	end_flood(f);
	expect(f, CALL_RENAME, "t", "");
	expect(f, CALL_RENAME, "", "f");
	expect(f, CALL_WRITE, "later", "");
	assert_true(schedule_is_empty(&f->s));
}

/* As the calls of a commit. */
static void a_merged_arrival_keeps_the_creation_before_it(void **state)
{
	struct fixture *f = *state;

	make_busy(f);
	for (int i = 0; i < 100; i++) {
		change(f, CALL_MAKE, BUSY, "f");
		move(f, (struct call_name){.type = S_IFREG}, name_in(BUSY, "f"));
		change(f, CALL_WRITE, BUSY, "f");
	}
	end_flood(f);
	expect(f, CALL_MAKE, "f", "");
	expect(f, CALL_RENAME, "", "f");
	expect(f, CALL_WRITE, "f", "");
	assert_true(schedule_is_empty(&f->s));
}

static void an_exchange_with_an_unwatched_name_hides_no_removal(void **state)
{
	struct fixture *f = *state;

	make_busy(f);
	add(f, (struct call){
		       .op = CALL_EXCHANGE, .names = {name_in(BUSY, "f"), {.type = S_IFREG}}});
	change(f, CALL_REMOVE, BUSY, "f");
	end_flood(f);
	expect(f, CALL_REMOVE, "f", "");
	assert_true(schedule_is_empty(&f->s));
}

static void a_private_rename_hides_no_other_call_of_its_inode(void **state)
{
	struct fixture *f = *state;
	const struct call_name n = {.dir = QUIET, .type = S_IFREG, .file = 7, .inode = 8};

	add(f, (struct call){.op = CALL_WRITE, .names = {n}});
	add(f, (struct call){.op = CALL_RENAME, .names = {n}});
	add(f, (struct call){.op = CALL_RENAME, .names = {n}});
	expect(f, CALL_WRITE, "", "");
	expect(f, CALL_RENAME, "", "");
	assert_null(begin(f));
	add(f, (struct call){.op = CALL_RENAME, .names = {n}});
	add(f, (struct call){.op = CALL_REMOVE, .names = {n}});
	expect(f, CALL_REMOVE, "", "");
}

static void a_busy_directory_delays_a_quiet_one_by_one_turn(void **state)
{
	struct fixture *f = *state;
	struct scheduled *call;
	int before = 0;

	remove_many(f, BUSY, 10 * SCHEDULE_BURST);
	end_flood(f);
	move(f, name_in(BUSY, "0"), name_in(QUIET, "f"));
	while ((call = begin(f))->is.names[1].dir != QUIET) {
		schedule_end(&f->s, call);
		before++;
	}
	assert_int_equal(before, SCHEDULE_TURN);
}

static void a_rename_waits_for_a_blocked_directory_only_for_a_while(void **state)
{
	struct fixture *f = *state;
	struct scheduled *blocked;

	change(f, CALL_MAKE, THIRD, "slow");
	blocked = begin(f);
	move(f, name_in(THIRD, "f"), name_in(QUIET, "g"));
	assert_null(begin(f));
	f->now_ms += SCHEDULE_PAUSE_MS;
	expect(f, CALL_RENAME, "", "g");
	schedule_end(&f->s, blocked);
	expect(f, CALL_RENAME, "f", "");
}

static void a_directory_goes_after_the_events_of_its_entries(void **state)
{
	struct fixture *f = *state;
	struct scheduled *call;
	int before = 0;

	remove_many(f, BUSY, 2 * SCHEDULE_BURST);
	add(f, (struct call){.op = CALL_REMOVE, .after_dir = BUSY, .names = {name_in(QUIET, "d")}});
	while ((call = begin(f))->is.names[0].dir != QUIET) {
		schedule_end(&f->s, call);
		before++;
	}
	assert_int_equal(before, 2 * SCHEDULE_BURST);
}

static void a_directory_that_the_kernel_has_is_renamed_as_a_whole(void **state)
{
	struct fixture *f = *state;
	struct call_name from = name_in(BUSY, "a");

	from.type = S_IFDIR;
	from.file = from.inode = 7;
	make_busy(f);
	move(f, from, name_in(BUSY, "b"));
	change(f, CALL_REMOVE, BUSY, "b");
	end_flood(f);
	expect(f, CALL_RENAME, "a", "b");
	expect(f, CALL_REMOVE, "b", "");
}

static void a_full_schedule_compares_the_long_queue_and_serves_the_short_one(void **state)
{
	struct fixture *f = *state;
	const struct scheduled *last;

	f->s.calls_max = 100;
	remove_many(f, BUSY, 500);
	last = dir_queue_find(&f->s, BUSY)->places->prev->call;
	assert_int_equal(f->s.n_calls, 101);
	assert_true(last->is_comparison);
	assert_int_equal(last->is.since, 100);
	change(f, CALL_REMOVE, QUIET, "f");
	assert_true(schedule_changes_name(&f->s, QUIET, (struct core_name){"f", 1}));
}

static void calls_give_way_to_a_lookup_that_moves_a_directory(void **state)
{
	struct fixture *f = *state;
	struct scheduled *call;

	change(f, CALL_WRITE, QUIET, "f");
	call = begin(f);
	call->opens = 9;
	assert_true(schedule_opens(&f->s, 9));
	assert_false(schedule_yield(&f->s, THIRD, BUSY, 77, f->now_ms));
	assert_true(schedule_yield(&f->s, QUIET, BUSY, 77, f->now_ms));
	schedule_retry(&f->s, call);
	assert_false(schedule_opens(&f->s, 9));
	f->now_ms += SCHEDULE_TICK_MS;
	schedule_thread_runs(&f->s, 78);
	assert_null(begin(f));
	schedule_thread_runs(&f->s, 77);
	schedule_pause(&f->s, f->now_ms);
	assert_null(begin(f));
	f->now_ms += SCHEDULE_PAUSE_MS;
	expect(f, CALL_WRITE, "f", "");
}

static void move_dir(struct fixture *f, uint64_t from_dir, uint64_t to_dir)
{
	struct call_name from = name_in(from_dir, "old");

	from.type = S_IFDIR;
	from.file = from.inode = 7;
	move(f, from, (struct call_name){.dir = to_dir, .name = {"new", 3}});
}

static void a_move_is_not_split_and_hurries_a_busy_parent(void **state)
{
	struct fixture *f = *state;
	struct scheduled *blocked;

	make_busy(f);
	change(f, CALL_WRITE, BUSY, "hot");
	move_dir(f, BUSY, QUIET);
	expect(f, CALL_WRITE, "hot", "");
	expect(f, CALL_RENAME, "old", "new");
	change(f, CALL_MAKE, THIRD, "slow");
	blocked = begin(f);
	move_dir(f, QUIET, THIRD);
	f->now_ms += SCHEDULE_PAUSE_MS;
	assert_null(begin(f));
	schedule_end(&f->s, blocked);
	expect(f, CALL_RENAME, "old", "new");
}

static void many_moves_delay_a_quiet_directory_by_one_turn(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < 100; i++) {
		move_dir(f, BUSY, THIRD);
	}
	change(f, CALL_WRITE, QUIET, "f");
	schedule_check(&f->s);
	for (int i = 0; i < SCHEDULE_TURN; i++) {
		expect(f, CALL_RENAME, "old", "new");
	}
	expect(f, CALL_WRITE, "f", "");
	assert_int_equal(drain(f), 100 - SCHEDULE_TURN);
}

static void a_full_schedule_compares_both_parents_of_a_move(void **state)
{
	struct fixture *f = *state;

	f->s.calls_max = 100;
	for (int i = 0; i < 500; i++) {
		move_dir(f, BUSY, QUIET);
	}
	assert_int_equal(f->s.n_calls, 102);
	assert_int_equal(dir_queue_find(&f->s, BUSY)->comparison->is.since, 100);
	assert_int_equal(dir_queue_find(&f->s, QUIET)->comparison->is.since, 100);
}

static void lookups_wait_for_a_move_unless_it_is_late_or_waits_for_them(void **state)
{
	struct fixture *f = *state;

	move(f, name_in(THIRD, "f"), name_in(QUIET, "f"));
	assert_false(schedule_is_moving(&f->s, QUIET, f->now_ms));
	assert_int_equal(drain(f), 1);
	move_dir(f, BUSY, QUIET);
	assert_true(schedule_is_moving(&f->s, QUIET, f->now_ms));
	assert_false(schedule_is_moving(&f->s, THIRD, f->now_ms));
	assert_false(schedule_is_moving(&f->s, QUIET, f->now_ms + SCHEDULE_WAIT_MS));
	assert_non_null(begin(f));
	assert_true(schedule_yield(&f->s, BUSY, THIRD, 77, f->now_ms));
	assert_false(schedule_yield(&f->s, BUSY, QUIET, 77, f->now_ms));
}

static void make_urgently(struct fixture *f, const char *name)
{
	add(f, (struct call){.op = CALL_MAKE, .is_urgent = true, .names = {name_in(BUSY, name)}});
}

static void urgent_calls_overtake_a_flood_and_lookups_wait_for_them(void **state)
{
	struct fixture *f = *state;
	struct scheduled *call;

	remove_many(f, BUSY, 2 * SCHEDULE_BURST);
	call = begin(f);
	f->now_ms += SCHEDULE_WAIT_MS;
	assert_false(schedule_is_urgent(&f->s, BUSY, f->now_ms));
	make_urgently(f, "a");
	make_urgently(f, "b");
	schedule_check(&f->s);
	schedule_end(&f->s, call);
	expect(f, CALL_MAKE, "a", "");
	assert_true(schedule_is_urgent(&f->s, BUSY, f->now_ms));
	assert_false(schedule_is_urgent(&f->s, BUSY, f->now_ms + SCHEDULE_WAIT_MS));
	expect(f, CALL_MAKE, "b", "");
	assert_false(schedule_is_urgent(&f->s, BUSY, f->now_ms));
}

static void an_urgent_call_overtakes_neither_its_own_name_nor_a_late_call(void **state)
{
	struct fixture *f = *state;

	change(f, CALL_REMOVE, BUSY, "a");
	make_urgently(f, "a");
	f->now_ms += SCHEDULE_MERGE_MS;
	make_urgently(f, "b");
	expect(f, CALL_REMOVE, "a", "");
	expect(f, CALL_MAKE, "a", "");
	expect(f, CALL_MAKE, "b", "");
}

static void a_hurry_lets_the_waiting_calls_go_and_no_later_ones(void **state)
{
	struct fixture *f = *state;

	make_busy(f);
	remove_many(f, BUSY, 100);
	assert_null(begin(f));
	schedule_hurry(&f->s);
	change(f, CALL_WRITE, BUSY, "later");
	assert_int_equal(drain(f), 100);
	assert_false(schedule_is_empty(&f->s));
}

static void a_broken_schedule_is_noticed(void **state)
{
	struct fixture *f = *state;

	remove_many(f, QUIET, 2);
	assert_true(ABORTS(f->s.n_calls++; schedule_check(&f->s)));
	assert_true(ABORTS(f->s.turns->number = 9; schedule_check(&f->s)));
	assert_true(ABORTS(schedule_begin(&f->s, f->s.turns->next, f->now_ms)));
	assert_true(ABORTS(schedule_end(&f->s, f->s.turns)));
}

/* --- generated changes ---------------------------------------------------------------------- */

#define NAMES 12
#define STEPS 3000
#define SEEDS 60
#define WORKERS 3

/* A name, and what a watcher of its directory knows. */
struct model_name {
	uint64_t file;     /* 0: free */
	bool is_heard;     /* the last event says that it exists */
	uint64_t owed;     /* 1 + `since` of the last change, until an event follows it; else 0 */
	bool owes_a_write; /* its present file was written under this name */
};

struct model {
	struct fixture f;
	uint64_t random;
	struct model_name names[DIRS + 1][NAMES];
	bool owes_delete_self[STEPS + 1]; /* by file; the kernel has those with odd numbers */
	struct scheduled *in_flight[WORKERS];
};

static unsigned below(struct model *m, unsigned limit)
{
	m->random = m->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
	return (unsigned)(m->random >> 33) % limit;
}

static struct model_name *model_of(struct model *m, const struct call_name *n)
{
	return &m->names[n->dir][text_of(n)[0] - 'a'];
}

static struct call_name any_name(struct model *m)
{
	static const char letters[NAMES + 1] = "abcdefghijkl";
	struct call_name n = {.dir = below(m, 2) == 0 ? BUSY : 1 + below(m, DIRS)};

	n.name = (struct core_name){&letters[below(m, NAMES)], 1};
	n.file = model_of(m, &n)->file;
	n.type = n.file != 0 ? S_IFREG : 0;
	n.inode = n.file % 2 != 0 ? n.file : 0;
	return n;
}

static void put_file(struct model *m, const struct call_name *n, uint64_t file)
{
	struct model_name *name = model_of(m, n);

	name->owes_a_write = name->owes_a_write && name->file == file;
	name->file = file;
	name->owed = m->f.index + 1;
}

static void generate_change(struct model *m)
{
	struct call c = {.op = (enum call_op)below(m, CALL_EXCHANGE + 1), .names = {any_name(m)}};
	const struct call_name *from = &c.names[0], *to = &c.names[1];
	uint64_t left = from->file;

	if (from->file == 0) {
		c.op = CALL_MAKE;
		c.is_urgent = below(m, 4) == 0;
		left = m->f.index + 1;
	} else if (c.op >= CALL_RENAME) {
		c.names[1] = any_name(m);
		if (to->file == from->file) {
			return;
		}
		c.op = to->file == 0 ? CALL_RENAME : c.op;
		c.names[0].type = below(m, 4) == 0 ? S_IFDIR : S_IFREG;
		left = c.op == CALL_EXCHANGE ? to->file : 0;
		m->owes_delete_self[to->file] = c.op == CALL_RENAME && to->inode != 0;
		put_file(m, to, from->file);
	} else if (c.op == CALL_REMOVE) {
		left = 0;
		m->owes_delete_self[from->file] = from->inode != 0;
		c.after_dir = below(m, 8) == 0 ? 1 + below(m, DIRS) : 0;
	} else if (c.op == CALL_MAKE) {
		return;
	}
	put_file(m, from, left);
	model_of(m, from)->owes_a_write |= c.op == CALL_WRITE;
	add(&m->f, c);
}

static void hear(struct model *m, const struct call *c)
{
	for (size_t i = 0; i < ARRAY_SIZE(c->names); i++) {
		const struct call_name *n = &c->names[i];
		const bool ends = c->op == (i == 0 ? CALL_REMOVE : CALL_RENAME);
		struct model_name *name;

		if (ends && n->inode != 0) {
			assert_true(m->owes_delete_self[n->file]);
			m->owes_delete_self[n->file] = false;
		}
		if (call_is_private(n)) {
			continue;
		}
		name = model_of(m, n);
		name->owed = 0;
		name->owes_a_write &= c->op != CALL_WRITE || n->file != name->file;
		if (call_changes_names(c)) {
			name->is_heard = i == 1 || c->op == CALL_MAKE || c->op == CALL_EXCHANGE;
		}
	}
}

/* As fs/inotify/compare.c, with a watcher that lists the directory again. */
static void compare(struct model *m, uint64_t dir)
{
	static const char letters[NAMES + 1] = "abcdefghijkl";

	for (size_t i = 0; i < NAMES; i++) {
		const uint64_t file = m->names[dir][i].file;
		struct call c = {.op = file != 0 ? CALL_MAKE : CALL_REMOVE,
			.names = {{.dir = dir, .name = {&letters[i], 1}, .file = file}}};

		schedule_append(&m->f.s, &c, m->f.now_ms);
		c.op = CALL_WRITE;
		schedule_append(&m->f.s, &c, m->f.now_ms);
	}
}

/* The worker ends its call, or begins one. */
static void work(struct model *m, struct scheduled **slot, bool may_fail)
{
	struct schedule *s = &m->f.s;
	struct scheduled *call = TAKE(*slot);

	if (call != NULL && may_fail && below(m, 10) == 0) {
		schedule_retry(s, call);
	} else if (call != NULL) {
		hear(m, &call->is);
		schedule_end(s, call);
	} else {
		do {
			call = schedule_next_call(s, call, m->f.now_ms);
		} while (call != NULL && may_fail && below(m, 10) == 0);
		if (call != NULL) {
			schedule_begin(s, call, m->f.now_ms);
			*slot = call;
		}
		if (call != NULL && call->is_comparison) {
			const uint64_t dir = call->is.names[0].dir;

			schedule_end(s, TAKE(*slot));
			compare(m, dir);
		}
	}
}

/* A successor would find each change that has had no event. */
static void check_progress(const struct model *m)
{
	const uint64_t done = schedule_done_index(&m->f.s, m->f.index);

	for (size_t dir = 1; dir <= DIRS; dir++) {
		for (size_t i = 0; i < NAMES; i++) {
			assert_true(m->names[dir][i].owed == 0 || done < m->names[dir][i].owed);
		}
	}
}

static void check_at_rest(const struct model *m)
{
	for (size_t dir = 1; dir <= DIRS; dir++) {
		for (size_t i = 0; i < NAMES; i++) {
			const struct model_name *name = &m->names[dir][i];

			assert_int_equal(name->is_heard, name->file != 0);
			assert_int_equal(name->owed, 0);
			assert_false(name->owes_a_write);
		}
	}
	for (size_t file = 0; file <= STEPS; file++) {
		assert_false(m->owes_delete_self[file]);
	}
}

static void run_seed(unsigned seed)
{
	struct model *m = xcalloc(1, sizeof(*m));
	struct schedule *s = &m->f.s;
	unsigned work_in_8 = 0, slow_in_100 = 0;

	m->random = seed;
	s->calls_max = seed % 4 == 0 ? 60 : 100000;
	for (unsigned step = 0; step < STEPS; step++) {
		if (step % 300 == 0) { /* another kind of load, which may begin with a flood */
			work_in_8 = below(m, 8);
			slow_in_100 = below(m, 3) * 10;
			dir_queue_get(s, 1 + below(m, DIRS))->paid_ms =
				m->f.now_ms + SCHEDULE_MERGE_MS;
		}
		m->f.now_ms += below(m, 100) < slow_in_100 ? below(m, 100) : 0;
		if (below(m, 8) < work_in_8) {
			work(m, &m->in_flight[below(m, WORKERS)], true);
		} else {
			generate_change(m);
		}
		check_progress(m);
		if (step % 8 == 0) {
			schedule_check(s);
		}
	}
	for (unsigned step = 0; !schedule_is_empty(s); step++) {
		assert_in_range(step, 0, 100 * STEPS);
		m->f.now_ms++;
		work(m, &m->in_flight[step % WORKERS], false);
	}
	check_at_rest(m);
	schedule_check(s);
	schedule_fini(s);
	free(m);
}

/* Checks V10. */
static void for_each_name_that_has_changed_the_last_event_comes(void **state)
{
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		run_seed(seed);
	}
}

#define schedule_test(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		schedule_test(ordinary_changes_are_repeated_one_by_one_in_their_order),
		schedule_test(a_flood_of_removals_loses_none),
		schedule_test(a_steady_stream_of_new_values_is_not_late),
		schedule_test(a_value_that_changes_all_the_time_gets_a_call_in_each_tick),
		schedule_test(repeated_writes_are_merged_from_the_start_and_delay_no_other_name),
		schedule_test(no_repeated_write_is_held_for_long),
		schedule_test(no_call_is_kept_for_long_although_the_flood_goes_on),
		schedule_test(a_value_that_is_replaced_all_the_time_keeps_its_place),
		schedule_test(a_merged_arrival_keeps_the_creation_before_it),
		schedule_test(an_exchange_with_an_unwatched_name_hides_no_removal),
		schedule_test(a_private_rename_hides_no_other_call_of_its_inode),
		schedule_test(a_busy_directory_delays_a_quiet_one_by_one_turn),
		schedule_test(a_rename_waits_for_a_blocked_directory_only_for_a_while),
		schedule_test(a_directory_goes_after_the_events_of_its_entries),
		schedule_test(a_directory_that_the_kernel_has_is_renamed_as_a_whole),
		schedule_test(a_full_schedule_compares_the_long_queue_and_serves_the_short_one),
		schedule_test(calls_give_way_to_a_lookup_that_moves_a_directory),
		schedule_test(a_move_is_not_split_and_hurries_a_busy_parent),
		schedule_test(many_moves_delay_a_quiet_directory_by_one_turn),
		schedule_test(a_full_schedule_compares_both_parents_of_a_move),
		schedule_test(lookups_wait_for_a_move_unless_it_is_late_or_waits_for_them),
		schedule_test(urgent_calls_overtake_a_flood_and_lookups_wait_for_them),
		schedule_test(an_urgent_call_overtakes_neither_its_own_name_nor_a_late_call),
		schedule_test(a_hurry_lets_the_waiting_calls_go_and_no_later_ones),
		schedule_test(a_broken_schedule_is_noticed),
		cmocka_unit_test(for_each_name_that_has_changed_the_last_event_comes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
