/*
 * sample_state_fixture.h - a small state with two of most objects, for tests of its snapshots.
 */
#ifndef TESTS_SAMPLE_STATE_FIXTURE_H
#define TESTS_SAMPLE_STATE_FIXTURE_H

#include "core/state/access.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

/* In this order: x, named, of-lease, and the delegated d1, d2 and d3. */
static inline void sample_locks(struct state_fixture *f)
{
	static const char *const delegated[] = {"d1", "d2", "d3"};

	acquire_range(f, bob, "x", EX, (struct core_range){0, 9});
	assert_ok(SUBMIT(f, LOCK_ACQUIRE, LockAcquire, lock_acquire, bytes_of("named"),
		.kind = WIRE__LOCK_KIND__NAME, .file = MESSAGE(LockFile, lock_file, .mode = 0644)));
	assert_ok(SUBMIT_UNDER(
		f, "two", LOCK_ACQUIRE, LockAcquire, lock_acquire, bytes_of("of-lease")));
	for (size_t i = 0; i < ARRAY_SIZE(delegated); i++) {
		(void)SUBMIT(f, LOCK_ACQUIRE, LockAcquire, lock_acquire, bytes_of(delegated[i]),
			.owner = 10 + i, .delegate = true);
		assert_non_null(lock_named(f, delegated[i])->delegate);
	}
}

/* A job of `q` that is done, one under the lease, one in its last run, and one that is removed. */
static inline void sample_jobs(struct state_fixture *f, uint64_t lease)
{
	const uint64_t q = serial_of(f, "q");
	uint64_t id = push_one(f, "q", "done leased last removed");
	Wire__EndedJob *job = MESSAGE(EndedJob, ended_job, .id = id);

	assert_ok(SUBMIT(f, QUEUE_ACK, QueueAck, queue_ack, q, .n_ids = 1, .ids = &id,
		.n_attempts = 1, .attempts = &(uint32_t){1}, .n_finished = 1, .finished = &job));
	assert_ok(lease_message(f, WIRE__QUEUE_LEASE__WHAT__TAKE, q, id + 1, lease));
	assert_ok(SUBMIT(
		f, QUEUE_ACK, QueueAck, queue_ack, q, .last_run = id + 2, .last_attempt = 1));
	id += 3;
	assert_ok(SUBMIT(f, QUEUE_MOVE, QueueMove, queue_move, q, .n_ids = 1, .ids = &id));
}

/* In this order: q, r, r@delayed. The first message of q has failed on a machine. */
static inline void sample_queues(struct state_fixture *f, uint64_t lease)
{
	ProtobufCBinaryData text = bytes_of("text");
	uint64_t id = push_one(f, "q", "failed");

	set_attr(f, "q", &(struct core_queue_attr){.keep_results_ms = HOUR_MS},
		CORE_QUEUE_SET_KEEP_RESULTS);
	assert_ok(SUBMIT(f, QUEUE_FAIL, QueueFail, queue_fail, serial_of(f, "q"), .n_ids = 1,
		.ids = &id, .n_attempts = 1, .attempts = &(uint32_t){1}, .n_reasons = 1,
		.reasons = &text, .avoid = true, .machine = 7));
	for (uint64_t i = 1; i <= 2; i++) {
		sample_jobs(f, lease);
		assert_ok(SUBMIT(f, QUEUE_PUSH, QueuePush, queue_push, .name = bytes_of("r"),
			.n_messages = 1, .messages = &text, .delay_ms = 1000,
			.once = MESSAGE(PushKey, push_key, .low = i)));
	}
}

/* The first piece of the value is in the store, and the second in memory. */
static inline void sample_value(struct state_fixture *f, const char *name)
{
	Wire__ValueBytes *bytes[] = {MESSAGE(ValueBytes, value_bytes, .stored = CORE_DATA_PIECE),
		MESSAGE(ValueBytes, value_bytes, CORE_DATA_PIECE, bytes_of("tail"))};
	Wire__Command *write = COMMAND(VALUE_WRITE, ValueWrite, value_write, f->index + 1,
		.begin = true, .size = CORE_DATA_PIECE + 4, .n_bytes = 2, .bytes = bytes,
		.end = true, .revision = (f->index + 2) << VALUE_VERSION_SHIFT);

	assert_ok(SUBMIT(
		f, VALUE_CREATE, ValueCreate, value_create, CORE_CACHE_ROOT, bytes_of(name)));
	write->stored = f->index;
	assert_ok(submit(f, write));
}

/* It has the leases `one` and `two`, the values `v` and `w`, and a token. */
static inline void make_sample(struct state_fixture *f)
{
	const uint64_t lease = make_lease(f, "one");
	const struct core_token token = {1, "token"};
	struct rights_wire rights;
	Wire__ClientToken w;

	token_to_wire(&token, &w, &rights);
	assert_ok(submit(f, WIRE_COMMAND(TOKEN_ADD, token_add, &w)));
	sample_locks(f);
	sample_queues(f, lease);
	sample_value(f, "v");
	sample_value(f, "w");
}

#endif
