/*
 * finished_test.c - the jobs that a queue keeps when they are done: room, expiry and snapshots.
 */
#include "core/state/internal.h"

#include "core/state/queues/finished.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

#define KEEP_MS 60000u

static void send_ack(struct state_fixture *f, Wire__QueueAck *op, uint64_t later_ms)
{
	Wire__Command cmd = command_of(f, NODE);

	op->queue = serial_of(f, "q");
	cmd.format = WIRE_FORMAT_RESULTS;
	cmd.unix_ms += later_ms;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = op;
	apply(f, &cmd);
	assert_int_equal(f->status, ST_OK);
}

/* `quota`: 0, or what is left for the job; a result needs 100 bytes more. */
static void finish(struct state_fixture *f, uint64_t id, const char *result, uint64_t quota)
{
	Wire__EndedJob job = WIRE__ENDED_JOB__INIT, *jobs = &job;
	Wire__QueueAck op = WIRE__QUEUE_ACK__INIT;
	uint32_t attempt = 1;

	job.id = id;
	job.result = CORE_RESULT_WHOLE;
	job.text = bytes_of(result);
	op.ids = &id;
	op.attempts = &attempt;
	op.finished = &jobs;
	op.n_ids = op.n_attempts = op.n_finished = 1;
	op.quota = quota != 0 ? state_store_bytes(f->state) + quota : 0;
	op.quota_of_results = op.quota - MIN(op.quota, 100);
	send_ack(f, &op, 0);
}

static void expire(struct state_fixture *f, uint64_t later_ms)
{
	Wire__QueueAck op = WIRE__QUEUE_ACK__INIT;

	op.expire = true;
	send_ack(f, &op, later_ms);
}

static void keep_results(struct state_fixture *f, uint64_t ms)
{
	create(f, "q", false);
	set_attr(f, "q", &(struct core_queue_attr){.keep_results_ms = ms},
		CORE_QUEUE_SET_KEEP_RESULTS);
}

static const struct finished_job *kept(struct state_fixture *f, uint64_t id)
{
	return queue_finished_job(queue_named(f, "q"), id);
}

static size_t n_kept(struct state_fixture *f)
{
	return HASH_COUNT(queue_named(f, "q")->finished.jobs);
}

static void finish_many(struct state_fixture *f, size_t n)
{
	f->unchecked = true;
	for (size_t i = 0; i < n; i++) {
		finish(f, push_one(f, "q", "job"), "result", 0);
	}
	f->unchecked = false;
}

static void only_the_ack_that_ends_a_job_stores_its_result(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c");

	finish(f, first, "before the setting", 0);
	keep_results(f, KEEP_MS);
	finish(f, first + 1, "one", 0);
	finish(f, first + 1, "two", 0);
	fails(f, "q", first + 2, 1);
	finish(f, first + 2, "late", 0);
	assert_queue(f, "q", "c/1");
	assert_int_equal(n_kept(f), 1);
	assert_memory_equal(kept(f, first + 1)->wire.text.data, "one", 3);
}

static void a_job_is_done_whatever_room_there_is(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c");

	keep_results(f, KEEP_MS);
	finish(f, first, "fits", FINISHED_OVERHEAD + 100);
	finish(f, first + 1, "does not fit", FINISHED_OVERHEAD);
	finish(f, first + 2, "nor does its record", 1);
	assert_queue(f, "q", "");
	assert_int_equal(kept(f, first)->wire.result, CORE_RESULT_WHOLE);
	assert_int_equal(kept(f, first + 1)->wire.result, CORE_RESULT_NO_ROOM);
	assert_null(kept(f, first + 2));
	assert_int_equal(state_store_bytes(f->state), 2 * FINISHED_OVERHEAD + 4);
}

static void one_command_drops_a_bounded_number_of_expired_jobs(void **state)
{
	struct state_fixture *f = *state;
	uint64_t due;

	keep_results(f, HOUR_MS);
	finish_many(f, FINISHED_DROP_MAX + 5);
	expire(f, 0);
	assert_int_equal(n_kept(f), FINISHED_DROP_MAX + 5);
	assert_int_equal(state_finished_due(f->state, state_unix_ms(f->state), &due, 1), 0);
	keep_results(f, 0);
	assert_int_equal(state_finished_due(f->state, state_unix_ms(f->state) + 1000, &due, 1), 1);
	expire(f, 1000);
	assert_int_equal(n_kept(f), 5);
	expire(f, 1000);
	assert_int_equal(state_store_bytes(f->state), 0);
	assert_int_equal(state_finished_due(f->state, UINT64_MAX, &due, 1), 0);
}

static void the_jobs_of_a_removed_queue_are_freed_in_turns(void **state)
{
	struct state_fixture *f = *state;

	keep_results(f, KEEP_MS);
	finish_many(f, 10);
	remove_queue(f, "q");
	assert_int_equal(state_store_bytes(f->state), 0);
	assert_false(state_free_discarded(f->state, 9));
	assert_true(state_free_discarded(f->state, 1));
}

/* Write the rest of the snapshot, and return the digest of the state that it restores. */
static uint64_t digest_of(struct state_snapshot *snap, struct wire_buf *out)
{
	struct state_restore *r = state_restore_new(NULL);
	struct state *s = NULL;
	uint64_t digest;

	while (state_snapshot_next(snap, 1, out)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(state_restore_feed(r, out->data, out->len), 0);
	assert_int_equal(state_restore_end(r, &s), 0);
	state_check(s);
	digest = state_digest(s);
	state_free(s);
	return digest;
}

/* At each step of the snapshot in turn, jobs come and expire, and then the queue may go. */
static void a_snapshot_has_the_jobs_of_its_moment(void **state)
{
	struct state_fixture *f = *state;

	for (unsigned round = 0; round < 12; round++) {
		struct wire_buf out = {0};
		struct state_snapshot *snap;
		uint64_t digest;

		keep_results(f, KEEP_MS);
		finish_many(f, 8);
		digest = state_digest(f->state);
		snap = state_snapshot_begin(f->state);
		for (unsigned i = 0; i < round / 2; i++) {
			assert_true(state_snapshot_next(snap, 1, &out));
		}
		finish_many(f, 2);
		if (round % 2 == 0) {
			expire(f, 2 * KEEP_MS);
			finish_many(f, 2);
		} else {
			remove_queue(f, "q");
		}
		assert_int_equal(digest_of(snap, &out), digest);
		wire_buf_fini(&out);
	}
}

/* The store has no more room than the job's message leaves. */
static void finish_in_full_store(struct state_fixture *f, const char *name)
{
	uint64_t id = push_one(f, name, "job");
	Wire__EndedJob *job = MESSAGE(EndedJob, ended_job, .id = id);

	set_attr(f, name, &(struct core_queue_attr){.keep_results_ms = KEEP_MS},
		CORE_QUEUE_SET_KEEP_RESULTS);
	assert_ok(SUBMIT(f, QUEUE_ACK, QueueAck, queue_ack, serial_of(f, name), .n_ids = 1,
		.ids = &id, .n_attempts = 1, .attempts = &(uint32_t){1}, .n_finished = 1,
		.finished = &job, .quota = state_store_bytes(f->state)));
	assert_non_null(queue_finished_job(queue_named(f, name), id));
}

static void the_queue_with_the_most_jobs_makes_room_for_others(void **state)
{
	struct state_fixture *f = *state;

	keep_results(f, KEEP_MS);
	finish_many(f, 10);
	finish_in_full_store(f, "small");
	assert_int_equal(n_kept(f), 9);
	finish_in_full_store(f, "small");
	assert_int_equal(n_kept(f), 8);
	assert_int_equal(HASH_COUNT(queue_named(f, "small")->finished.jobs), 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(only_the_ack_that_ends_a_job_stores_its_result),
		unit_test_with_state(a_job_is_done_whatever_room_there_is),
		unit_test_with_state(one_command_drops_a_bounded_number_of_expired_jobs),
		unit_test_with_state(the_jobs_of_a_removed_queue_are_freed_in_turns),
		unit_test_with_state(a_snapshot_has_the_jobs_of_its_moment),
		unit_test_with_state(the_queue_with_the_most_jobs_makes_room_for_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
