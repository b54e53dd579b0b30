/*
 * lease_commands_test.c - leases in the state: which ones are refused, their slots, and the
 * messages that are in flight under them.
 */
#include "core/state/internal.h"

#include "core/state/queues/leased.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

static void an_invalid_lease_is_not_made(void **state)
{
	static const struct {
		uint32_t format, ttl_ms;
		size_t owner_len, id_len;
		enum status status;
	} rows[] = {
		{WIRE_FORMAT_LEASES - 1, 1000, 1, 1, ST_DENIED},
		{WIRE_FORMAT_LEASES, CLUSTER_LEASE_TTL_MAX_MS + 1, 1, 1, ST_DENIED},
		{WIRE_FORMAT_LEASES, 1000, CORE_LEASE_OWNER_MAX + 1, 1, ST_DENIED},
		{WIRE_FORMAT_LEASES, 1000, 1, 0, ST_DENIED},
		{WIRE_FORMAT_LEASES, 1000, 1, CORE_NAME_MAX + 1, ST_DENIED},
		{WIRE_FORMAT_LEASES, CLUSTER_LEASE_TTL_MAX_MS, CORE_LEASE_OWNER_MAX, CORE_NAME_MAX,
			ST_OK},
	};
	struct state_fixture *f = *state;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		char owner[CORE_LEASE_OWNER_MAX + 2] = "", id[CORE_NAME_MAX + 2] = "";
		Wire__Command *cmd = COMMAND(LEASE_RENEW, LeaseRenew, lease_renew, .create = true);

		memset(owner, 'o', rows[i].owner_len);
		memset(id, 'i', rows[i].id_len);
		cmd->format = rows[i].format;
		cmd->lease = MESSAGE(
			LeaseRef, lease_ref, .owner = owner, .id = id, .ttl_ms = rows[i].ttl_ms);
		assert_int_equal(submit(f, cmd), rows[i].status);
		assert_int_equal(state_n_leases(f->state), rows[i].status == ST_OK);
	}
}

/* Such a client would take the locks of a lease for free. */
static void no_lease_is_made_while_a_client_cannot_follow_it(void **state)
{
	struct state_fixture *f = *state;

	open_with(f, MESSAGE(SessionOpen, session_open, .node = 5, .nonce = 1, .ttl_ms = 5000,
			     .client = true));
	assert_int_equal(SUBMIT_UNDER(f, "l", LEASE_RENEW, LeaseRenew, lease_renew, .create = true),
		ST_TOO_OLD);
	assert_int_equal(state_n_leases(f->state), 0);
	end_session(f, 5, false);
	(void)make_lease(f, "l");
}

static enum status ask_for_slot(struct state_fixture *f)
{
	return SUBMIT_UNDER(f, "l", LOCK_ACQUIRE, LockAcquire, lock_acquire, bytes_of("s"),
		.wait = true, .slots = 2);
}

/* Otherwise the lease would later get a second slot, which nobody releases. */
static void a_lease_that_takes_a_free_slot_stops_waiting_for_the_others(void **state)
{
	struct state_fixture *f = *state;

	f->state->limits.waiters_max = 1;
	acquire(f, ann, "s.1", EX);
	acquire(f, bob, "s.2", EX);
	acquire(f, cid, "s.2", EX); /* no room is left for the lease to wait here */
	assert_int_equal(ask_for_slot(f), ST_WAITING);
	release(f, cid, "s.2");
	release(f, bob, "s.2");
	assert_int_equal(lock_named(f, "s.1")->n_waiters, 1);
	assert_ok(ask_for_slot(f));
	assert_true(lock_named(f, "s.2")->holders->of->is_lease);
	assert_lock(f, "s.1", "A");
}

static void the_long_name_of_a_holder_is_kept_whole(void **state)
{
	struct state_fixture *f = *state;
	char name[CORE_COMMAND_MAX + 1] = "";

	memset(name, 'n', CORE_COMMAND_MAX);
	assert_ok(SUBMIT_UNDER(f, "l", LOCK_ACQUIRE, LockAcquire, lock_acquire, bytes_of("x"),
		.task = MESSAGE(Task, task, .command = name)));
	assert_string_equal(claim_command(lock_named(f, "x")->holders), name);
}

/* --- messages ----------------------------------------------------------------------------- */

#define LEASE(f, what, id, lease)                                                                  \
	lease_message((f), WIRE__QUEUE_LEASE__WHAT__##what, serial_of((f), "q"), (id), (lease))

/* The worker has the message, so a second delivery would run the job twice at once. */
static void a_confirmed_message_is_not_returned_as_unconfirmed(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b");
	const uint64_t lease = make_lease(f, "l");

	assert_ok(LEASE(f, TAKE, first, lease));
	assert_ok(LEASE(f, TAKE, first + 1, lease));
	assert_ok(LEASE(f, CONFIRM, first, lease));
	assert_int_equal(LEASE(f, RETURN_UNCONFIRMED, first, lease), ST_DENIED);
	assert_ok(LEASE(f, RETURN_UNCONFIRMED, first + 1, lease));
	assert_non_null(state_leased(f->state, first));
	assert_null(state_leased(f->state, first + 1));
}

static void a_lease_that_has_ended_confirms_nothing(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t id = push_one(f, "q", "a");
	const uint64_t lease = make_lease(f, "l");

	assert_ok(LEASE(f, TAKE, id, lease));
	end_lease(f, "l");
	assert_int_equal(LEASE(f, CONFIRM, id, lease), ST_DENIED);
	assert_ok(LEASE(f, RETURN_UNCONFIRMED, id, lease));
	assert_queue(f, "q", "a");
}

#define BATCH 512u

static enum status push_and_take_batch(struct state_fixture *f, uint64_t lease)
{
	ProtobufCBinaryData messages[BATCH];
	uint64_t ids[BATCH];
	uint32_t attempts[BATCH];

	for (size_t i = 0; i < BATCH; i++) {
		messages[i] = bytes_of("x");
		attempts[i] = 1;
	}
	push_bytes(f, "q", messages, BATCH);
	for (size_t i = 0; i < BATCH; i++) {
		ids[i] = f->token + i;
	}
	return SUBMIT(f, QUEUE_LEASE, QueueLease, queue_lease, .queue = serial_of(f, "q"),
		.n_ids = BATCH, .ids = ids, .by = MESSAGE(LeasedBy, leased_by, lease),
		.n_attempts = BATCH, .attempts = attempts);
}

static void one_owner_gets_half_of_the_table_of_messages(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t lease = make_lease(f, "l");

	f->unchecked = true;
	for (unsigned n = 0; n < LEASED_MAX / 2; n += BATCH) {
		assert_ok(push_and_take_batch(f, lease));
	}
	assert_int_equal(push_and_take_batch(f, lease), ST_NO_SPACE);
	assert_int_equal(HASH_COUNT(queue_named(f, "q")->leased), LEASED_MAX / 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(an_invalid_lease_is_not_made),
		unit_test_with_state(no_lease_is_made_while_a_client_cannot_follow_it),
		unit_test_with_state(a_lease_that_takes_a_free_slot_stops_waiting_for_the_others),
		unit_test_with_state(the_long_name_of_a_holder_is_kept_whole),
		unit_test_with_state(a_confirmed_message_is_not_returned_as_unconfirmed),
		unit_test_with_state(a_lease_that_has_ended_confirms_nothing),
		unit_test_with_state(one_owner_gets_half_of_the_table_of_messages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
