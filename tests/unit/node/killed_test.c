/*
 * killed_test.c - a process goes on after one that was killed: core/node/takeover.c.
 */
#include "tests/unit/node/queue_node_fixture.h"

static int setup(void **state)
{
	*state = world_new_with(3, true);
	elect(*state, 1);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void kill_node(struct world *w, uint64_t id)
{
	w->boxes[id].mount_stays = true;
	crash(w, id);
}

static void go_on(struct world *w, uint64_t id)
{
	uint64_t lost = w->boxes[id].lost;

	restart(w, id);
	pass(w, 500);
	assert_int_equal(w->boxes[id].lost, lost);
	assert_int_equal(w->boxes[id].orphans, 0);
	assert_int_not_equal(node_lease_end(node_at(w, id)), 0);
}

static void lock_now(struct world *w, uint64_t id, const char *name, uint64_t owner)
{
	struct ask ask;

	lock(w, id, name, owner, EX, &ask);
	pass(w, 50);
	assert_answer(&ask, ST_OK);
}

static struct ask again;

static void ask_again(struct world *w, uint64_t id)
{
	ask_and_keep_the_turn(w, id, "y", 8, EX, &again);
}

static void holders_and_waiters_go_on(void **state)
{
	struct world *w = *state;
	struct ask first, third, late;

	lock_now(w, 2, "x", 7); /* under a delegation, which the log does not know */
	lock_now(w, 3, "y", 5);
	lock(w, 2, "y", 8, EX, &first);
	pass(w, 50);
	lock(w, 3, "y", 6, EX, &third);
	lock(w, 3, "x", 9, EX, &late);
	pass(w, 50);
	w->boxes[2].taken_over = ask_again;
	kill_node(w, 2);
	go_on(w, 2);
	assert_waits(&late);
	assert_waits(&again);
	unlock(w, 3, "y", 5);
	pass(w, 50);
	assert_answer(&again, ST_OK); /* it has kept its place */
	assert_waits(&third);
	unlock(w, 2, "x", 7);
	unlock(w, 2, "y", 8);
	pass(w, 50);
	assert_answer(&late, ST_OK);
	assert_answer(&third, ST_OK);
}

static void the_lock_is_kept_through_several_processes(void **state)
{
	struct world *w = *state;
	struct ask other;

	lock_now(w, 2, "x", 7);
	lock(w, 3, "x", 9, EX, &other);
	pass(w, 50);
	for (unsigned i = 0; i < 3; i++) {
		kill_node(w, 2);
		go_on(w, 2);
		assert_waits(&other);
	}
	core_cache_emptied(core_at(w, 2));
	replace_process(w, 2); /* and through one that could prepare for it */
	assert_waits(&other);
	unlock(w, 2, "x", 7);
	pass(w, 50);
	assert_answer(&other, ST_OK);
}

/* close(2) does not wait for the cluster, and the program relies on it. */
static void a_release_that_the_log_does_not_have_is_made_again(void **state)
{
	struct world *w = *state;
	struct ask before, other;

	lock_now(w, 3, "y", 5);
	lock(w, 2, "y", 8, EX, &before);
	pass(w, 50);
	unlock(w, 3, "y", 5);
	pass(w, 50);
	assert_answer(&before, ST_OK);
	lock(w, 3, "y", 9, EX, &other);
	pass(w, 50);
	isolate(w, 2);
	unlock(w, 2, "y", 8);
	pass(w, 50);
	assert_waits(&other);
	kill_node(w, 2);
	heal(w);
	go_on(w, 2);
	assert_answer(&other, ST_OK);
}

static void granted_when_node_2_has_lost_it(struct world *w, const struct ask *other)
{
	while (other->answers == 0) {
		pass(w, 5);
		assert_true(other->answers == 0 || w->boxes[2].lost == 1);
	}
	assert_int_equal(w->boxes[2].lost, 1);
}

/* Node 3 waits for its lock meanwhile. */
static void kill_holder(struct world *w, struct ask *ret_other)
{
	lock_now(w, 2, "x", 7);
	lock(w, 3, "x", 9, EX, ret_other);
	pass(w, 50);
	kill_node(w, 2);
}

/* The release waits in the process for the answer to its request for the delegation. */
static void a_deferred_release_is_made_again(void **state)
{
	const struct core_range mine = {0, 9}, others = {20, 29};
	struct world *w = *state;
	struct ask first, second, again_by_other;

	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	lock_range(w, 3, "x", 9, EX, others, &first);
	pass(w, 50);
	lock_range(w, 2, "x", 7, EX, mine, &second);
	pass(w, 100);
	assert_waits(&second);
	unlock_range(w, 2, "x", 7, mine);
	kill_node(w, 2);
	(void)release(w, 1, 2);
	go_on(w, 2);
	lock_range(w, 3, "x", 9, EX, mine, &again_by_other);
	pass(w, 100);
	assert_answer(&again_by_other, ST_OK);
}

static void the_lease_runs_out_between_the_processes(void **state)
{
	struct world *w = *state;
	struct ask other;

	kill_holder(w, &other);
	isolate(w, 2);
	restart(w, 2);
	granted_when_node_2_has_lost_it(w, &other);
}

static void a_shorter_ttl_does_not_outdate_the_lease(void **state)
{
	struct world *w = *state;
	struct ask other;

	kill_holder(w, &other);
	w->options.ttl_ms = TTL_MS / 4;
	restart(w, 2);
	while (node_is_taking_over(node_at(w, 2))) {
		pass(w, 1);
	}
	isolate(w, 2);
	granted_when_node_2_has_lost_it(w, &other);
}

static void a_message_in_hand_is_taken_again(void **state)
{
	struct world *w = *state;
	struct core_message m;
	struct one first, next;

	push(w, 1, "first");
	pop(w, 2, &first);
	a_while(w);
	assert_answer(&first, ST_OK);
	kill_node(w, 2);
	go_on(w, 2);
	a_while(w);
	pop(w, 3, &next); /* no program came back for it */
	a_while(w);
	core_pops_return_rest(core_at(w, 2));
	flush(w, 2);
	a_while(w);
	assert_answer(&next, ST_OK);
	assert_true(core_pop_message(core_at(w, 3), next.pop, &m));
	assert_memory_equal(m.data, "first", 5);
	assert_int_equal(m.deliveries, 2);
}

static bool acknowledges;
static struct core_op *making;

/* The process is killed within its answer to the maker. */
static void on_made(void *arg, enum status st, uint64_t token)
{
	struct world *w = arg;

	assert_int_equal(st, ST_OK);
	if (acknowledges) {
		core_name_acknowledge(core_at(w, 2), making);
	}
	w->boxes[2].journal.frozen = true;
}

static void a_lock_by_name_stays_only_if_its_maker_gets_the_answer(void **state)
{
	const struct core_name_request request = {.name = {"made", 4}, .directory = true};
	struct world *w = *state;

	for (size_t answered = 0; answered <= 1; answered++) {
		acknowledges = answered;
		making = core_name_take(core_at(w, 2), &request, on_made, w);
		pass(w, 50);
		assert_lock(w, "made", 1, 0);
		kill_node(w, 2);
		go_on(w, 2);
		assert_lock(w, "made", answered, 0);
	}
}

static void only_a_forced_release_is_reported_to_the_maker(void **state)
{
	struct world *w = *state;
	struct ask ask, dropped;

	take_name(w, 2, "broken", &ask);
	take_name(w, 2, "stays", &ask);
	take_name(w, 2, "dropped", &ask);
	pass(w, 50);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	drop_name(w, 2, "dropped", &dropped);
	pass(w, 50);
	assert_waits(&dropped);
	kill_node(w, 2);
	(void)release(w, 1, 2);
	break_lock(w, 3, "broken", &ask);
	pass(w, 50);
	assert_answer(&ask, ST_OK);
	for (unsigned i = 0; i < 2; i++) {
		go_on(w, 2);
		assert_int_equal(w->boxes[2].names_lost, 1);
		kill_node(w, 2);
	}
	assert_lock(w, "dropped", 0, 0);
	assert_lock(w, "stays", 1, 0);
}

static void a_lock_that_was_just_handed_over_takes_writes(void **state)
{
	struct world *w = *state;
	struct ask first, second, write;

	lock_now(w, 1, "x", 5);
	lock(w, 3, "x", 6, EX, &first);
	pass(w, 50);
	lock(w, 2, "x", 7, EX, &second);
	pass(w, 50);
	unlock(w, 1, "x", 5);
	pass(w, 100);
	keep(w, 3, 1, WIRE__FRAME__BODY_PROPOSE);
	unlock(w, 3, "x", 6);
	settle(w);
	assert_answer(&second, ST_OK);
	kill_node(w, 2);
	go_on(w, 2);
	assert_int_equal(holder_node(w, 2, "x"), 3);
	set_value(w, 2, "x", 7, "value", &write);
	pass(w, 50);
	(void)release(w, 3, 1);
	pass(w, 200);
	assert_answer(&write, ST_OK);
}

/* The kill comes before the kernel has the answer, and the log does not know of the handoff. */
static void a_replayed_wait_gets_the_token_that_was_handed_over(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	lock_now(w, 1, "y", 5);
	lock(w, 3, "y", 6, EX, &first);
	pass(w, 50);
	lock(w, 2, "y", 8, EX, &second);
	pass(w, 50);
	unlock(w, 1, "y", 5);
	pass(w, 100);
	keep(w, 3, 1, WIRE__FRAME__BODY_PROPOSE);
	unlock(w, 3, "y", 6);
	settle(w);
	assert_answer(&second, ST_OK);
	w->boxes[2].taken_over = ask_again;
	kill_node(w, 2);
	go_on(w, 2);
	assert_int_equal(holder_node(w, 2, "y"), 3);
	assert_answer(&again, ST_OK);
	assert_int_equal(again.token, second.token);
}

/* One command could not carry them all. */
static void with_too_many_releases_the_holders_are_signalled(void **state)
{
	struct world *w = *state;
	char name[CORE_NAME_MAX + 1];
	struct ask ask;

	(void)snprintf(name, sizeof name, "%0*d", CORE_NAME_MAX, 1);
	lock_now(w, 2, "x", 7);
	isolate(w, 2);
	for (size_t i = 0; i < RAFT_ENTRY_BYTES_MAX / CORE_NAME_MAX; i++) {
		core_unlock(core_at(w, 2), (struct core_name){name, CORE_NAME_MAX},
			core_flock_owner(8), CORE_RANGE_WHOLE);
	}
	kill_node(w, 2);
	heal(w);
	restart(w, 2);
	lock(w, 3, "x", 9, EX, &ask);
	granted_when_node_2_has_lost_it(w, &ask);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
		TEST(holders_and_waiters_go_on),
		TEST(the_lock_is_kept_through_several_processes),
		TEST(a_release_that_the_log_does_not_have_is_made_again),
		TEST(a_deferred_release_is_made_again),
		TEST(the_lease_runs_out_between_the_processes),
		TEST(a_shorter_ttl_does_not_outdate_the_lease),
		TEST(a_message_in_hand_is_taken_again),
		TEST(a_lock_by_name_stays_only_if_its_maker_gets_the_answer),
		TEST(only_a_forced_release_is_reported_to_the_maker),
		TEST(a_lock_that_was_just_handed_over_takes_writes),
		TEST(a_replayed_wait_gets_the_token_that_was_handed_over),
		TEST(with_too_many_releases_the_holders_are_signalled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
