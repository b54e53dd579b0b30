/*
 * command_fixture.h - any command in one expression, for the tests of core/state.
 */
#ifndef TESTS_COMMAND_FIXTURE_H
#define TESTS_COMMAND_FIXTURE_H

#include "tests/unit/state/state_fixture.h"

#define MESSAGE(Type, type, ...)                                                                   \
	(&(Wire__##Type){.base = PROTOBUF_C_MESSAGE_INIT(&wire__##type##__descriptor), __VA_ARGS__})
#define COMMAND(KIND, Type, field, ...) WIRE_COMMAND(KIND, field, MESSAGE(Type, field, __VA_ARGS__))

/* Apply it as the next command of node 1, in the newest format unless it names one. */
static inline enum status submit(struct state_fixture *f, Wire__Command *cmd)
{
	const Wire__Command next = command_of(f, 1);

	cmd->format = cmd->format != 0 ? cmd->format : WIRE_FORMAT_NEWEST;
	cmd->unix_ms = next.unix_ms;
	cmd->session = next.session;
	cmd->incarnation = next.incarnation;
	cmd->seq = next.seq;
	cmd->seen = next.seen;
	apply(f, cmd);
	assert_true(f->answered);
	return f->status;
}

#define SUBMIT(f, ...) submit((f), COMMAND(__VA_ARGS__))
#define assert_ok(status) assert_string_equal(status_name(status), status_name(ST_OK))

/* --- leases ------------------------------------------------------------------------------- */

static inline enum status submit_under(
	struct state_fixture *f, const char *lease, Wire__Command *cmd)
{
	Wire__LeaseRef ref = WIRE__LEASE_REF__INIT;
	enum status st;

	ref.id = (char *)(uintptr_t)lease;
	cmd->lease = &ref;
	st = submit(f, cmd);
	cmd->lease = NULL;
	return st;
}

#define SUBMIT_UNDER(f, lease, ...) submit_under((f), (lease), COMMAND(__VA_ARGS__))

/* Returns its serial. */
static inline uint64_t make_lease(struct state_fixture *f, const char *lease)
{
	assert_ok(SUBMIT_UNDER(f, lease, LEASE_RENEW, LeaseRenew, lease_renew, .create = true));
	return f->index;
}

static inline void end_lease(struct state_fixture *f, const char *lease)
{
	assert_ok(SUBMIT_UNDER(f, lease, LEASE_END, LeaseEnd, lease_end, .by_holder = true));
}

/* Take, confirm or return the first delivery of a message. */
static inline enum status lease_message(struct state_fixture *f, Wire__QueueLease__What what,
	uint64_t queue, uint64_t id, uint64_t lease)
{
	return SUBMIT(f, QUEUE_LEASE, QueueLease, queue_lease, .what = what, .queue = queue,
		.n_ids = 1, .ids = &id, .by = MESSAGE(LeasedBy, leased_by, lease, f->index),
		.n_attempts = 1, .attempts = &(uint32_t){1}, .confirm_within_ms = 1000);
}

#endif
