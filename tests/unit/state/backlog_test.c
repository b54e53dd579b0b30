/*
 * backlog_test.c - a state whose long queues are on disk behaves like one that has all in memory.
 */
#include "tests/unit/state/queue_state_fixture.h"

#include "tests/lib/chunk_model.h"

static const struct backlog_limits limits = {
	.memory_bytes = 200, .file_bytes = 600, .chunk_messages = 4};

struct disk_fixture {
	struct state_fixture *f;
	struct chunk_model files;
	struct backlog_env env;
	struct backlog *backlog;
	struct wire_buf newest; /* the durable snapshot */
	bool full;
	unsigned reads;
	char damage[128];
};

static bool env_write(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	struct disk_fixture *d = ctx;

	if (!d->full) {
		chunk_model_write(&d->files, file, offset, data, len);
	}
	return !d->full;
}

static int env_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	struct disk_fixture *d = ctx;

	d->reads++;
	return chunk_model_read(&d->files, file, offset, to, len);
}

static void env_remove(void *ctx, uint64_t file)
{
	chunk_model_remove(&((struct disk_fixture *)ctx)->files, file);
}

static void env_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
	struct disk_fixture *d = ctx;

	(void)snprintf(
		d->damage, sizeof d->damage, "%u at %u: %s", (unsigned)file, (unsigned)offset, why);
}

static int disk_setup(void **state)
{
	struct disk_fixture *d = xcalloc(1, sizeof *d);

	d->f = fixture_new(NULL, 1);
	d->env = (struct backlog_env){d, env_write, env_read, env_remove, env_damaged};
	d->backlog = backlog_new(&limits, &d->env, NULL, 0);
	state_set_backlog(d->f->state, d->backlog);
	*state = d;
	return 0;
}

static int disk_teardown(void **state)
{
	struct disk_fixture *d = *state;

	fixture_free(d->f);
	backlog_free(d->backlog);
	chunk_model_fini(&d->files);
	wire_buf_fini(&d->newest);
	free(d);
	return 0;
}

static void push_many(struct state_fixture *f, const char *name, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		char text[32];

		(void)snprintf(text, sizeof text, "%020u", i);
		(void)push_one(f, name, text);
	}
}

static void ack_all(struct state_fixture *f, const char *name)
{
	for (uint64_t id; (id = queue_first_id(queue_named(f, name))) != 0;) {
		ack(f, name, id);
	}
}

static struct state_snapshot *snapshot_begin(struct disk_fixture *d)
{
	backlog_snapshot_begins(d->backlog, state_index(d->f->state), true);
	return state_snapshot_begin_referring(d->f->state);
}

/* Takes `out`. */
static void snapshot_end(struct disk_fixture *d, struct state_snapshot *snap, struct wire_buf *out)
{
	while (state_snapshot_next(snap, 1000, out)) {
	}
	wire_buf_fini(&d->newest);
	d->newest = *out;
	*out = (struct wire_buf){0};
	backlog_snapshot_done(d->backlog, state_snapshot_index(snap));
	state_snapshot_free(snap);
}

static void snapshot(struct disk_fixture *d)
{
	create(d->f, "other", false); /* so that it has a new index */
	snapshot_end(d, snapshot_begin(d), &(struct wire_buf){0});
}

static int restore(const struct wire_buf *from, struct backlog *b, struct state **ret_state)
{
	struct state_restore *r = state_restore_new(NULL);

	state_restore_set_backlog(r, b);
	(void)state_restore_feed(r, from->data, from->len); /* the end has the error, too */
	return state_restore_end(r, ret_state);
}

/* Start from these bytes, as a new process would. */
static int restart_from(struct disk_fixture *d, const struct wire_buf *from)
{
	CLEANUP(freep) struct backlog_found *found = chunk_model_list(&d->files);
	int rc;

	state_free(TAKE(d->f->state));
	backlog_free(d->backlog);
	d->backlog = backlog_new(&limits, &d->env, found, d->files.n);
	rc = restore(from, d->backlog, &d->f->state);
	if (rc == 0) {
		state_set_hooks(d->f->state, hooks_of(d->f));
		backlog_started(d->backlog, state_index(d->f->state));
	}
	return rc;
}

/* The newest snapshot, with its chunks written out, gives this digest without a disk. */
static void assert_export(struct disk_fixture *d, uint64_t digest)
{
	struct wire_buf whole = {0};
	struct state *s = NULL;

	assert_int_equal(chunk_model_expand(&d->env, d->newest.data, d->newest.len, &whole), 0);
	assert_int_equal(restore(&whole, NULL, &s), 0);
	state_check(s);
	assert_int_equal(state_digest(s), digest);
	state_free(s);
	wire_buf_fini(&whole);
}

static uint64_t in_memory(const struct disk_fixture *d)
{
	const struct messages *m = &queue_named(d->f, "q")->messages;
	uint64_t n = 0;

	for (size_t i = 0; i < m->n; i++) {
		n += m->chunks[m->first + i]->slots != NULL ? m->chunks[m->first + i]->n : 0;
	}
	return n;
}

static void a_short_queue_does_not_touch_the_disk(void **state)
{
	struct disk_fixture *d = *state;

	for (unsigned i = 0; i < 50; i++) {
		push_many(d->f, "q", 8);
		ack_all(d->f, "q");
	}
	assert_int_equal(d->files.written, 0);
}

static void a_long_queue_is_written_once_and_comes_back_in_order(void **state)
{
	struct disk_fixture *d = *state;
	uint64_t written;

	push_many(d->f, "q", 400);
	assert_in_range(in_memory(d), 1, 16);
	written = d->files.written;
	assert_in_range(written, 380 * 20, 400 * 30);
	snapshot(d);
	assert_int_equal(restart_from(d, &d->newest), 0);
	assert_int_equal(d->reads, 0);
	assert_in_range(d->files.written - written, 0, 200); /* one of the tail may go, too */
	written = d->files.written;
	for (unsigned i = 0; i < 400; i++) {
		struct message m;
		char text[32];

		(void)snprintf(text, sizeof text, "%020u", i);
		assert_true(queue_message_from(queue_named(d->f, "q"), 0, &m));
		assert_memory_equal(m.data, text, m.len);
		ack(d->f, "q", m.id);
		assert_in_range(in_memory(d), 0, 16);
	}
	assert_int_equal(d->files.written, written);
	assert_int_equal(backlog_usage(d->backlog).bytes, 0);
}

static void chunks_that_were_only_read_leave_the_memory_again(void **state)
{
	struct disk_fixture *d = *state;
	uint64_t id = 0;
	size_t at = 0;

	push_many(d->f, "q", 400);
	assert_true(queue_line_at(queue_named(d->f, "q"), 200 * 21 + 3, &id, &at));
	assert_int_equal(at, 3);
	assert_int_equal(d->reads, 1);
	(void)state_digest(d->f->state);
	assert_int_equal(in_memory(d), 400);
	backlog_trim(d->backlog);
	assert_in_range(in_memory(d), 1, 20);
}

static void a_file_stays_while_a_snapshot_or_a_backup_may_need_it(void **state)
{
	struct disk_fixture *d = *state;
	struct state_snapshot *snap;
	uint64_t digest;
	size_t files;

	push_many(d->f, "q", 200);
	files = d->files.n;
	digest = state_digest(d->f->state);
	snap = snapshot_begin(d);
	ack_all(d->f, "q");
	snapshot_end(d, snap, &(struct wire_buf){0});
	assert_export(d, digest);
	assert_int_equal(backlog_usage(d->backlog).idle_bytes, d->files.written);
	backlog_hold(d->backlog, true);
	snapshot(d);
	assert_int_equal(d->files.n, files);
	backlog_hold(d->backlog, false);
	assert_int_equal(d->files.n, 0);
}

/* The first snapshot was given up, but became durable all the same. */
static void a_second_snapshot_of_one_index_frees_nothing(void **state)
{
	struct disk_fixture *d = *state;
	struct state_snapshot *snap;
	size_t files;

	push_many(d->f, "q", 200);
	files = d->files.n;
	snap = state_snapshot_begin(d->f->state); /* keeps the removed queue for a while */
	remove_queue(d->f, "q");
	backlog_snapshot_begins(d->backlog, state_index(d->f->state), true);
	state_snapshot_free(snap);
	snapshot_end(d, snapshot_begin(d), &(struct wire_buf){0});
	assert_int_equal(d->files.n, files);
	snapshot(d);
	assert_int_equal(d->files.n, 0);
}

static void a_slow_queue_does_not_keep_the_files_of_a_fast_one(void **state)
{
	struct disk_fixture *d = *state;

	for (unsigned i = 0; i < 40; i++) {
		push_many(d->f, "q", 4);
		push_many(d->f, "fast", 28);
	}
	ack_all(d->f, "fast");
	assert_true(d->files.n > 40);
	for (unsigned i = 0; i < 12; i++) {
		snapshot(d);
		assert_export(d, state_digest(d->f->state));
	}
	assert_in_range(d->files.n, 1, 12);
}

static void messages_stay_in_memory_while_the_disk_is_full(void **state)
{
	struct disk_fixture *d = *state;

	d->full = true;
	push_many(d->f, "q", 100);
	assert_int_equal(in_memory(d), 100);
	assert_true(backlog_usage(d->backlog).refused);
	d->full = false;
	backlog_retry(d->backlog);
	backlog_trim(d->backlog);
	assert_in_range(in_memory(d), 1, 16);
	assert_false(backlog_usage(d->backlog).refused);
}

static void files_that_no_snapshot_refers_to_go_at_the_start(void **state)
{
	struct disk_fixture *d = *state;
	uint64_t digest;
	size_t files;

	push_many(d->f, "q", 100);
	snapshot(d);
	digest = state_digest(d->f->state);
	files = d->files.n;
	push_many(d->f, "q", 100);
	assert_int_equal(restart_from(d, &d->newest), 0);
	assert_in_range(d->files.n, files, files + 1); /* a new one for the tail */
	assert_int_equal(state_digest(d->f->state), digest);
}

static void damage_is_named(void **state)
{
	struct disk_fixture *d = *state;
	struct wire_buf whole = {0};
	struct state *s = NULL;

	push_many(d->f, "q", 100);
	snapshot(d);
	assert_int_equal(restore(&d->newest, NULL, &s), -EBADMSG);
	chunk_model_find(&d->files, 2)->bytes.data[50] ^= 1;
	assert_int_equal(
		chunk_model_expand(&d->env, d->newest.data, d->newest.len, &whole), -EUCLEAN);
	assert_string_equal(d->damage, "2 at 0: the checksum of this chunk is wrong");
	chunk_model_find(&d->files, 2)->bytes.len = 50;
	assert_int_equal(restart_from(d, &d->newest), -EUCLEAN);
	assert_string_equal(d->damage, "2 at 0: the file ends within this chunk");
	chunk_model_remove(&d->files, 1);
	assert_int_equal(restart_from(d, &d->newest), -EUCLEAN);
	assert_string_equal(d->damage, "1 at 0: the file is missing");
	wire_buf_fini(&whole);
}

/* --- beside a state without a disk -------------------------------------------------------- */

static const char *const names[] = {"a", "b", "a@dead", "a@delayed", "b@delayed"};

/* Any message of the queue. */
static bool pick(struct state_fixture *f, const char *name, uint64_t *seed, struct message *ret)
{
	const struct queue *q = queue_named(f, name);

	return q != NULL && q->messages.depth > 0 &&
	       queue_message_from(q,
		       queue_first_id(q) +
			       draw_below(seed, queue_last_id(q) - queue_first_id(q) + 1),
		       ret);
}

static void push_job(struct state_fixture *f, const char *name, uint64_t *seed)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	char text[24];
	ProtobufCBinaryData message;

	(void)snprintf(text, sizeof text, "%u", (unsigned)draw(seed));
	message = bytes_of(text);
	op.name = bytes_of(name);
	op.messages = &message;
	op.n_messages = 1;
	op.key = draw_below(seed, 2) == 0 ? message : op.key;
	op.delay_ms = draw_below(seed, 2) * 1000;
	cmd.format = WIRE_FORMAT_JOBS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
}

static void fail_later(struct state_fixture *f, const char *name, struct message *m, uint64_t ms)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueFail op = WIRE__QUEUE_FAIL__INIT;
	uint32_t attempt = m->deliveries + 1;

	op.queue = serial_of(f, name);
	op.ids = &m->id;
	op.attempts = &attempt;
	op.n_ids = op.n_attempts = 1;
	op.delay_ms = ms;
	op.dead = ms == 0;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
	cmd.queue_fail = &op;
	apply(f, &cmd);
}

static void end_delay(struct state_fixture *f, const char *name, struct message *m)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueAck op = WIRE__QUEUE_ACK__INIT;

	op.queue = serial_of(f, name);
	op.due = &m->id;
	op.due_attempts = &m->deliveries;
	op.n_due = op.n_due_attempts = 1;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = &op;
	apply(f, &cmd);
}

static void do_something(struct state_fixture *f, uint64_t seed)
{
	const char *name = names[draw_below(&seed, ARRAY_SIZE(names))];
	const char *main_queue = names[draw_below(&seed, 2)];
	uint64_t what = draw_below(&seed, 200);
	struct message m;

	if (what == 0) {
		remove_queue(f, main_queue);
	} else if (what < 20) {
		push(f, main_queue, "one two three four five");
	} else if (what < 80 || !pick(f, name, &seed, &m)) {
		push_job(f, main_queue, &seed);
	} else if (what < 130) {
		ack(f, name, m.id);
	} else if (what < 170) {
		fail_later(f, name, &m, draw_below(&seed, 2) * 500);
	} else {
		end_delay(f, name, &m);
	}
}

static void commands_snapshots_and_restarts_agree_with_a_state_in_memory(void **state)
{
	struct disk_fixture *d = *state;
	struct state_fixture *plain = fixture_new(NULL, 1);
	uint64_t seed = 1;

	plain->unchecked = d->f->unchecked = true;
	for (unsigned round = 0; round < 150; round++) {
		const uint64_t digest = state_digest(plain->state);
		struct state_snapshot *snap = snapshot_begin(d);
		struct wire_buf out = {0};
		const unsigned steps = round % 3 == 2 ? 0 : 40;
		bool more = true;

		for (unsigned i = 0; i < steps; i++) {
			const uint64_t step = draw(&seed);

			do_something(plain, step);
			do_something(d->f, step);
			more = more && state_snapshot_next(snap, 60, &out);
		}
		while (more) {
			more = state_snapshot_next(snap, 60, &out);
		}
		wire_buf_fini(&d->newest);
		d->newest = out;
		backlog_snapshot_done(d->backlog, state_snapshot_index(snap));
		state_snapshot_free(snap);
		assert_export(d, digest);
		if (steps == 0) {
			assert_int_equal(restart_from(d, &d->newest), 0);
		}
		state_check(d->f->state);
		assert_int_equal(state_digest(d->f->state), state_digest(plain->state));
	}
	assert_true(d->files.written > 50000);
	fixture_free(plain);
}

#define DISK_TEST(test) cmocka_unit_test_setup_teardown(test, disk_setup, disk_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		DISK_TEST(a_short_queue_does_not_touch_the_disk),
		DISK_TEST(a_long_queue_is_written_once_and_comes_back_in_order),
		DISK_TEST(chunks_that_were_only_read_leave_the_memory_again),
		DISK_TEST(a_file_stays_while_a_snapshot_or_a_backup_may_need_it),
		DISK_TEST(a_second_snapshot_of_one_index_frees_nothing),
		DISK_TEST(a_slow_queue_does_not_keep_the_files_of_a_fast_one),
		DISK_TEST(messages_stay_in_memory_while_the_disk_is_full),
		DISK_TEST(files_that_no_snapshot_refers_to_go_at_the_start),
		DISK_TEST(damage_is_named),
		DISK_TEST(commands_snapshots_and_restarts_agree_with_a_state_in_memory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
