/*
 * client_isolation_test.c - a client cannot harm others with the names that its rules allow.
 */
#include "core/state/internal.h"

#include "core/queues/queues.h"
#include "tests/unit/node/rights_fixture.h"

#define LOCK "ci-lock"
#define WAITER 3 /* a node, and its owner that waits for LOCK */
#define LIMITED_TEST(name) cmocka_unit_test_setup_teardown(name, setup_limited, teardown)

static int setup_limited(void **state)
{
	(void)setup(state);
	use_token(*state, TOKEN, 0);
	open_session(*state, CLIENT, true);
	return 0;
}

/* --- locks ---------------------------------------------------------------------------------- */

static void client_locks(struct world *w, bool shared)
{
	TRY(LOCK_ACQUIRE, LockAcquire, lock_acquire, NAME(LOCK), 1, shared, .wait = true);
}

/* Returns the handoff that a true holder would make. */
static Wire__LockNext add_waiter(struct world *w, struct ask *ret_ask)
{
	const struct session *s = session_of(w, WAITER);

	lock(w, WAITER, LOCK, WAITER, EX, ret_ask);
	a_while(w);
	return *NEW(LockNext, lock_next, s->incarnation,
		state_claim(state_of(w), s->id, WAITER)->seq,
		state_lock(state_of(w), LOCK, strlen(LOCK))->holders->prev->token + 1);
}

static void send_handoff(struct world *w, Wire__LockNext *next)
{
	route(w, WAITER, FRAME(LOCK_HANDOFF, LockHandoff, lock_handoff, WAITER, next));
	a_while(w);
}

static void a_waiter_hands_no_lock_over(void **state)
{
	struct world *w = *state;
	struct ask holds, waits;
	Wire__LockNext next;

	lock(w, 1, LOCK, 1, EX, &holds);
	a_while(w);
	client_locks(w, false);
	next = add_waiter(w, &waits);
	send_handoff(w, &next);
	assert_waits(&waits);
	TRY(LOCK_RELEASE, LockRelease, lock_release, NAME(LOCK), 1);
	unlock(w, 1, LOCK, 1);
	a_while(w);
	assert_answer(&waits, ST_OK);
}

static void a_shared_holder_hands_no_lock_over(void **state)
{
	struct world *w = *state;
	struct ask holds, waits;
	Wire__LockNext next;

	client_locks(w, true);
	lock(w, 1, LOCK, 1, SH, &holds);
	a_while(w);
	next = add_waiter(w, &waits);
	send_handoff(w, &next);
	assert_waits(&waits);
	TRY(LOCK_RELEASE, LockRelease, lock_release, NAME(LOCK), 1);
	unlock(w, 1, LOCK, 1);
	a_while(w);
	assert_answer(&waits, ST_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LIMITED_TEST(a_waiter_hands_no_lock_over),
		LIMITED_TEST(a_shared_holder_hands_no_lock_over),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
