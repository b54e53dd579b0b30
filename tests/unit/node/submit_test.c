/*
 * submit_test.c - a node's commands on their way into the log: each takes effect once and in order,
 * whatever becomes of frames, leaders and disks.
 */
#include "tests/unit/node/node_fixture.h"

#include "core/base/base.h"
#include "core/wire.h"

static int setup(void **state)
{
	*state = world_new(3);
	elect(*state, 1);
	return 0;
}

/* Make a single node whose disk has no reserve for the commands that make room. */
static int setup_alone_without_reserve(void **state)
{
	struct world *w = world_new(1);

	w->options.raft.reserve_bytes = 0;
	crash(w, 1);
	restart(w, 1);
	*state = w;
	(void)settled_leader(w);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

/* Tell all three nodes that their disks are full, or that they have room again. */
static void set_full(struct world *w, bool full)
{
	for (uint64_t id = 1; id <= 3; id++) {
		node_low_space(node_at(w, id), full);
	}
}

/* Fill all disks, and make node 1 the leader in spite of it. */
static void fill_all_disks(struct world *w)
{
	set_full(w, true);
	pass(w, 1000);
	elect(w, 1);
}

/* Take a lock that is granted at once. */
static void lock_now(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how)
{
	struct ask ask;

	lock(w, id, name, owner, how, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
}

static void commands_sent_again_take_effect_once(void **state)
{
	struct world *w = *state;
	struct ask ask, second;

	node_at(w, 2)->o.delegation = false;
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lock(w, 2, "x", 7, EX, &ask);
	assert_int_equal(n_kept(w, 2, 1), 1);
	give_copies(w, 2, 1);
	give_copies(w, 2, 1);
	settle(w);
	assert_answer(&ask, ST_OK);
	unlock(w, 2, "x", 7);
	assert_int_equal(n_kept(w, 2, 1), 2);
	give_copies(w, 2, 1);
	give_copies(w, 2, 1);
	settle(w);
	assert_lock(w, "x", 0, 0);
	assert_int_equal(release(w, 2, 1), 2);
	settle(w);
	lock(w, 2, "x", 7, EX, &second);
	settle(w);
	assert_answer(&second, ST_OK);
	assert_true(second.token > ask.token);
	assert_lock(w, "x", 1, 0);
}

/* The leader names the missing command, so its node sends it again without waiting for a timer. */
static void gap_is_refused_and_filled_at_once(void **state)
{
	struct world *w = *state;
	struct ask a, b;

	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lock(w, 2, "x", 7, EX, &a);
	lose(w, 2, 1);
	(void)release(w, 2, 1);
	settle(w);
	assert_waits(&a);
	lock(w, 2, "y", 8, EX, &b);
	settle(w);
	assert_answer(&a, ST_OK);
	assert_answer(&b, ST_OK);
}

static void lost_command_is_sent_again_in_time(void **state)
{
	struct world *w = *state;
	struct ask ask;

	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lock(w, 2, "x", 7, EX, &ask);
	lose(w, 2, 1);
	(void)release(w, 2, 1);
	pass(w, 1000);
	assert_answer(&ask, ST_OK);
}

static void commands_survive_the_death_of_the_leader_once_and_in_order(void **state)
{
	struct world *w = *state;
	struct ask first, again, other;

	lock_now(w, 2, "x", 7, EX);
	lock(w, 3, "x", 5, EX, &other);
	settle(w);
	cut(w, 1, 3);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT); /* so that nothing below commits */
	unlock(w, 2, "x", 7);
	lock(w, 2, "x", 7, EX, &again);
	lock(w, 2, "y", 8, EX, &first);
	settle(w);
	lose(w, 1, 2);
	(void)release(w, 1, 2);
	crash(w, 1);
	pass(w, 2000);
	assert_answer(&other, ST_OK); /* the unlock came first, and node 3 waited before 2 */
	assert_answer(&first, ST_OK);
	assert_waits(&again);
	assert_lock(w, "x", 1, 1);
	unlock(w, 3, "x", 5);
	pass(w, 100);
	assert_answer(&again, ST_OK);
}

static unsigned turns_to_lock(struct world *w, uint64_t id, unsigned n)
{
	struct ask *asks = xcalloc(n, sizeof *asks);
	unsigned turns = 0;

	for (unsigned i = 0; i < n; i++) {
		char name[16];

		(void)snprintf(name, sizeof name, "l%u", i);
		lock(w, id, name, 100 + i, EX, &asks[i]);
	}
	for (unsigned i = 0; i < n; i++) {
		for (; asks[i].answers == 0; turns++) {
			assert_true(turns < 1000);
			pass(w, 5);
		}
		assert_answer(&asks[i], ST_OK);
	}
	free(asks);
	return turns;
}

static void many_commands_of_one_turn_take_few_turns(void **state)
{
	struct world *w = *state;

	assert_true(turns_to_lock(w, 2, 5000) < 20);
}

/* Several Propose frames wait, and the leader, which is the same node, takes none. */
static void leader_with_a_full_disk_takes_its_turns_and_goes_on_later(void **state)
{
	struct world *w = *state;
	unsigned n = 3000;
	struct ask refused;

	for (unsigned i = 0; i < n; i++) {
		char name[16];

		(void)snprintf(name, sizeof name, "l%u", i);
		lock_now(w, 1, name, 100 + i, EX);
	}
	node_low_space(node_at(w, 1), true);
	notice(w, 1);
	for (unsigned i = 0; i < n; i++) {
		char name[16];

		(void)snprintf(name, sizeof name, "l%u", i);
		core_unlock(core_at(w, 1), (struct core_name){.bytes = name, .len = strlen(name)},
			core_flock_owner(100 + i), CORE_RANGE_WHOLE);
	}
	pass(w, 200);
	lock(w, 1, "z", 1, EX_NB, &refused);
	settle(w);
	assert_answer(&refused, ST_NO_SPACE);
	pass(w, 10000);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), n);
	node_low_space(node_at(w, 1), false);
	pass(w, 2000);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), 0);
}

/* The node must not send refused commands again and again within a moment. */
static void refused_commands_are_not_sent_in_a_loop(void **state)
{
	struct world *w = *state;
	struct ask ask;
	size_t before;

	fill_all_disks(w);
	lock(w, 2, "x", 7, EX, &ask);
	before = w->n_frames;
	pass(w, 1000);
	assert_true(w->n_frames - before < 200);
	set_full(w, false);
	pass(w, 1000);
	lock(w, 3, "x", 8, EX, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
}

/* Otherwise the locks of a dead node would stay until an operator has made room. */
static void full_disks_take_what_makes_room(void **state)
{
	struct world *w = *state;
	struct ask refused;

	lock_now(w, 2, "released", 7, EX);
	lock_now(w, 2, "given up", 8, EX);
	lock_now(w, 3, "of a dead node", 9, EX);
	fill_all_disks(w);
	lock(w, 2, "new", 10, EX, &refused);
	unlock(w, 2, "released", 7);
	crash(w, 3);
	pass(w, 1000);
	assert_answer(&refused, ST_NO_SPACE);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), 2);
	pass(w, 2 * TTL_MS);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), 1);
	unlock(w, 2, "given up", 8);
	pass(w, 1000);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), 0);
}

/* Operations on their way when the last disk fills up are refused, and do not happen later. */
static void operations_under_way_when_the_disk_fills_up_are_refused(void **state)
{
	struct world *w = *state;
	struct core_conflict conflict;
	struct ask held, lock_it, range, test, value, later;

	lock(w, 2, "held", 7, EX, &held);
	settle(w);
	fill_all_disks(w);
	lock(w, 2, "x", 8, EX, &lock_it);
	lock_range(w, 2, "y", 9, EX, CORE_RANGE_WHOLE, &range);
	test_range(w, 2, "held", 9, EX_NB, CORE_RANGE_WHOLE, &conflict, &test);
	set_value(w, 2, "held", 7, "late", &value);
	unlock(w, 2, "held", 7);
	pass(w, 100);
	assert_answer(&lock_it, ST_NO_SPACE);
	assert_answer(&range, ST_NO_SPACE);
	assert_answer(&test, ST_NO_SPACE);
	assert_answer(&value, ST_NO_SPACE);
	pass(w, 2000);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), 0); /* the lock was released */
	set_full(w, false);
	pass(w, 1000);
	assert_int_equal(state_n_locks(node_state(node_at(w, 1))), 0);
	lock(w, 2, "x", 8, EX, &later);
	settle(w);
	assert_answer(&later, ST_OK);
}

/* The refusal arrives after the command was sent again and accepted, so it is out of date. */
static void a_refusal_that_is_late_refuses_nothing(void **state)
{
	struct world *w = *state;
	struct ask ask;

	fill_all_disks(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_REFUSED);
	lock_range(w, 2, "x", 8, EX, CORE_RANGE_WHOLE, &ask);
	settle(w);
	assert_int_equal(n_kept(w, 1, 2), 1);
	set_full(w, false);
	assert_waits(&ask);
	node_peer_up(node_at(w, 2), 1);
	flush(w, 2);
	(void)release(w, 1, 2);
	pass(w, 1000);
	assert_answer(&ask, ST_OK);
}

/* A copy of a refused command must have no effect when it arrives after there is room again. */
static void refused_commands_that_come_again_are_not_taken(void **state)
{
	struct world *w = *state;
	struct ask ask;

	fill_all_disks(w);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lock(w, 2, "x", 8, EX, &ask);
	settle(w);
	give_copies(w, 2, 1);
	settle(w);
	assert_answer(&ask, ST_NO_SPACE);
	set_full(w, false);
	notice(w, 1);
	(void)release(w, 2, 1);
	pass(w, 2000);
	assert_lock(w, "x", 0, 0);
}

/* A leader that hands over refuses all commands until the handover ends. */
static void commands_to_a_leader_that_hands_over_are_not_sent_in_a_loop(void **state)
{
	struct world *w = *state;
	struct ask ask;
	size_t before;

	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT); /* so that the handover lasts */
	sleep_ms(w, 1);
	lock(w, 2, "y", 5, EX, &ask);
	settle(w);
	assert_int_equal(
		raft_transfer((struct raft *)(uintptr_t)node_raft(node_at(w, 1)), 3, w->now), 0);
	lock(w, 2, "x", 7, EX, &ask);
	before = w->n_frames;
	for (unsigned i = 0; i < 100; i++) {
		hand_over(w, 1);
		flush(w, 1);
		hand_over(w, 2);
		flush(w, 2);
	}
	assert_true(w->n_frames - before < 20);
	(void)release(w, 1, 3);
	pass(w, 2000);
	assert_answer(&ask, ST_OK);
}

static void a_request_behind_others_leaves_with_the_next_command(void **state)
{
	struct world *w = *state;
	struct ask second, third;

	lock_now(w, 1, "x", 7, EX);
	lock(w, 2, "x", 8, EX, &second);
	settle(w);
	lock(w, 3, "x", 9, EX, &third);
	settle(w);
	assert_lock(w, "x", 1, 1); /* the third request is in the leader's log only */
	unlock(w, 1, "x", 7);
	settle(w);
	assert_answer(&second, ST_OK);
	assert_lock(w, "x", 1, 1);
	unlock(w, 2, "x", 8);
	settle(w);
	assert_answer(&third, ST_OK);
}

static void a_request_behind_others_leaves_at_a_tick_at_the_latest(void **state)
{
	struct world *w = *state;
	struct ask second, third;

	lock_now(w, 1, "x", 7, EX);
	lock(w, 2, "x", 8, EX, &second);
	settle(w);
	lock(w, 3, "x", 9, EX, &third);
	settle(w);
	tick(w, 1);
	settle(w);
	assert_lock(w, "x", 1, 2);
}

int main(void)
{
#define AT(test, up) cmocka_unit_test_setup_teardown(test, up, teardown)
	const struct CMUnitTest tests[] = {
		AT(commands_sent_again_take_effect_once, setup),
		AT(gap_is_refused_and_filled_at_once, setup),
		AT(lost_command_is_sent_again_in_time, setup),
		AT(commands_survive_the_death_of_the_leader_once_and_in_order, setup),
		AT(many_commands_of_one_turn_take_few_turns, setup),
		AT(leader_with_a_full_disk_takes_its_turns_and_goes_on_later,
			setup_alone_without_reserve),
		AT(full_disks_take_what_makes_room, setup),
		AT(refused_commands_are_not_sent_in_a_loop, setup),
		AT(operations_under_way_when_the_disk_fills_up_are_refused, setup),
		AT(a_refusal_that_is_late_refuses_nothing, setup),
		AT(refused_commands_that_come_again_are_not_taken, setup),
		AT(commands_to_a_leader_that_hands_over_are_not_sent_in_a_loop, setup),
		AT(a_request_behind_others_leaves_with_the_next_command, setup),
		AT(a_request_behind_others_leaves_at_a_tick_at_the_latest, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
