/*
 * delayed_grants_test.c - grants that the front-end of node 2 delays: what can happen meanwhile.
 */
#include "tests/unit/node/node_fixture.h"

#include "core/wire.h"

static uint64_t last_id;

static bool delay(void *ctx, const struct core_grant *grant)
{
	assert_true(grant->id > last_id);
	last_id = grant->id;
	return false;
}

static int start(void **state, struct world *w)
{
	elect(w, 1);
	last_id = 0;
	core_listen(core_at(w, 2), &(struct core_listener){.prepare_grant = delay});
	*state = w;
	return 0;
}

static int setup(void **state)
{
	return start(state, world_new(3));
}

static int setup_undelegated(void **state)
{
	return start(state, world_new_with(3, false));
}

static int setup_small_log(void **state)
{
	return start(state, world_new_small_log());
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void prepared(struct world *w, uint64_t id)
{
	core_grant_prepared(core_at(w, 2), id);
	flush(w, 2);
	settle(w);
}

/* Node 2 has the grant of "x", and its caller does not. The log knows no holder of a delegated
 * lock. */
static void assert_delayed(struct world *w, const struct ask *ask)
{
	settle(w);
	assert_waits(ask);
	assert_true(w->options.delegation || holder_node(w, 1, "x") == 2);
	assert_true(core_grants_are_delayed(core_at(w, 2)));
}

static void assert_given_back(struct world *w, const struct ask *ask, enum status st)
{
	prepared(w, last_id);
	assert_answer(ask, st);
	assert_lock(w, "x", 0, 0);
	assert_false(core_grants_are_delayed(core_at(w, 2)));
}

static void a_grant_waits_for_the_front_end_and_excludes_others(void **state)
{
	struct world *w = *state;
	struct ask ask, other;

	lock(w, 2, "x", 1, EX, &ask);
	assert_delayed(w, &ask);
	pass(w, 3 * TTL_MS);
	lock(w, 3, "x", 1, EX_NB, &other);
	assert_delayed(w, &ask);
	assert_answer(&other, ST_BUSY);
	prepared(w, last_id);
	assert_answer(&ask, ST_OK);
	assert_true(ask.token != 0);
	assert_false(core_grants_are_delayed(core_at(w, 2)));
}

static void refusals_and_tests_do_not_wait(void **state)
{
	struct world *w = *state;
	struct core_conflict conflict;
	struct ask other, refused, test;

	lock(w, 3, "x", 1, EX, &other);
	settle(w);
	lock(w, 2, "x", 1, EX_NB, &refused);
	test_range(w, 2, "y", 2, EX, CORE_RANGE_WHOLE, &conflict, &test);
	settle(w);
	assert_answer(&refused, ST_BUSY);
	assert_answer(&test, ST_OK);
	assert_int_equal(last_id, 0);
}

static void an_interrupt_gives_the_lock_back(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock(w, 2, "x", 1, EX, &ask);
	assert_delayed(w, &ask);
	interrupt(w, 2, &ask);
	assert_given_back(w, &ask, ST_CANCELLED);
	take_name(w, 2, "x", &ask);
	assert_delayed(w, &ask);
	give_up(w, 2, &ask);
	assert_given_back(w, &ask, ST_CANCELLED);
}

static void a_range_stays_granted_if_it_is_given_up(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock_range(w, 2, "x", 1, EX, CORE_RANGE_WHOLE, &ask);
	pass(w, 3 * TTL_MS);
	give_up(w, 2, &ask);
	pass(w, CORE_NAME_TIMEO_MS / 2);
	assert_delayed(w, &ask);
	give_up(w, 2, &ask);
	pass(w, CORE_NAME_TIMEO_MS / 2 + 100);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 1, 0);
}

static void rename_to_x(struct world *w, struct ask *ret_ask)
{
	take_name(w, 2, "tmp", ret_ask);
	settle(w);
	prepared(w, last_id);
	link_name(w, 2, "tmp", "x", true, ret_ask);
}

static void a_rename_that_is_done_does_not_time_out(void **state)
{
	struct world *w = *state;
	struct ask ask;

	rename_to_x(w, &ask);
	assert_delayed(w, &ask);
	pass(w, CORE_NAME_TIMEO_MS + 100);
	assert_answer(&ask, ST_OK);
}

static void a_lock_by_name_keeps_its_time_limit(void **state)
{
	struct world *w = *state;
	struct ask ask;

	take_name(w, 2, "x", &ask);
	assert_delayed(w, &ask);
	pass(w, CORE_NAME_TIMEO_MS + 100);
	assert_given_back(w, &ask, ST_TIMEOUT);
}

static void a_grant_of_a_lost_session_is_never_told(void **state)
{
	struct world *w = *state;
	struct ask ask, other;
	uint64_t first_id;

	lock(w, 2, "x", 1, EX, &ask);
	assert_delayed(w, &ask);
	first_id = last_id;
	isolate(w, 2);
	lock(w, 3, "x", 1, EX, &other);
	pass(w, 2 * TTL_MS);
	assert_answer(&other, ST_OK);
	prepared(w, first_id);
	assert_waits(&ask);

	heal(w);
	(void)settled_leader(w);
	unlock(w, 3, "x", 1);
	assert_delayed(w, &ask);
	prepared(w, first_id);
	assert_waits(&ask);
	prepared(w, last_id);
	assert_answer(&ask, ST_OK);
	assert_true(ask.token > other.token);
}

static void a_grant_that_is_released_by_force_is_never_told(void **state)
{
	struct world *w = *state;
	struct ask ask, force;

	for (int kind = 0; kind < 4; kind++) {
		if (kind == 0) {
			lock(w, 2, "x", 1, EX, &ask);
		} else if (kind == 1) {
			lock_range(w, 2, "x", 2, EX, CORE_RANGE_WHOLE, &ask);
		} else if (kind == 2) {
			rename_to_x(w, &ask);
		} else {
			take_name(w, 2, "x", &ask);
		}
		assert_delayed(w, &ask);
		break_lock(w, 3, "x", &force);
		settle(w);
		assert_answer(&force, ST_OK);
		assert_given_back(w, &ask, ST_LOST);
	}
}

static void nor_if_only_a_snapshot_shows_that(void **state)
{
	struct world *w = *state;
	struct ask ask, force;

	lock(w, 2, "x", 1, EX, &ask);
	assert_delayed(w, &ask);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	break_lock(w, 3, "x", &force);
	settle(w);
	assert_answer(&force, ST_OK);
	miss_entries(w);
	(void)release(w, 1, 2);
	pass(w, 1000);
	assert_given_back(w, &ask, ST_LOST);
}

int main(void)
{
#define DELEGATED(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define TEST(name) {#name "_undelegated", name, setup_undelegated, teardown, NULL}, DELEGATED(name)
	const struct CMUnitTest tests[] = {
		TEST(a_grant_waits_for_the_front_end_and_excludes_others),
		TEST(refusals_and_tests_do_not_wait),
		TEST(an_interrupt_gives_the_lock_back),
		TEST(a_range_stays_granted_if_it_is_given_up),
		TEST(a_rename_that_is_done_does_not_time_out),
		TEST(a_lock_by_name_keeps_its_time_limit),
		TEST(a_grant_of_a_lost_session_is_never_told),
		TEST(a_grant_that_is_released_by_force_is_never_told),
		cmocka_unit_test_setup_teardown(
			nor_if_only_a_snapshot_shows_that, setup_small_log, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
