/*
 * handoff_node_test.c - a lock passes from its holder directly to the next one, before the log has
 * the change.
 *
 * Node 1 leads. Tests keep back node 2's commands, so that the log does not know of the release.
 */
#include "tests/unit/node/node_fixture.h"

#include <string.h>

#include "core/state/state.h"
#include "core/wire.h"

static int setup(void **state)
{
	struct world *w = world_new_with(3, true);

	elect(w, 1);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void keep_commands(struct world *w)
{
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
}

/* Wait for the log: the release of a lock that was handed over is not urgent. */
static void catch_up(struct world *w)
{
	pass(w, 100);
}

static uint64_t token_at(struct world *w, uint64_t at, const char *name)
{
	struct core_lock_info info;

	assert_true(core_lock_info(core_at(w, at), (struct core_name){name, strlen(name)}, &info));
	return info.token;
}

/* Node 2 holds x; node 3 waits for it, and then node 1. */
static void line_up(struct world *w, struct ask *first, struct ask *second, struct ask *third)
{
	lock(w, 2, "x", 1, EX, first);
	settle(w);
	assert_answer(first, ST_OK);
	lock(w, 3, "x", 1, EX, second);
	settle(w);
	assert_waits(second);
	lock(w, 1, "x", 1, EX, third);
	catch_up(w);
	assert_waits(third);
}

static void next_one_has_it_before_the_log_knows(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	assert_waits(&third);
	assert_true(second.token > first.token);
	assert_int_equal(holder_node(w, 1, "x"), 2);
	assert_int_equal(token_at(w, 3, "x"), second.token);
	assert_int_equal(core_lock_held(core_at(w, 3), 1, NULL), CORE_EXCLUSIVE);
	assert_int_equal(release(w, 2, 1), 1);
	catch_up(w);
	assert_int_equal(holder_node(w, 1, "x"), 3);
	assert_int_equal(token_at(w, 1, "x"), second.token);
	assert_lock(w, "x", 1, 1);
}

static void goes_on_to_the_one_after(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	unlock(w, 3, "x", 1);
	settle(w);
	assert_answer(&third, ST_OK);
	assert_true(third.token > second.token);
	assert_int_equal(release(w, 2, 1), 1);
	catch_up(w);
	assert_int_equal(holder_node(w, 3, "x"), 1);
	assert_int_equal(token_at(w, 3, "x"), third.token);
	unlock(w, 1, "x", 1);
	settle(w);
	lock(w, 3, "x", 2, EX, &second);
	settle(w);
	assert_answer(&second, ST_OK);
	assert_true(second.token > third.token);
}

static void later_requests_of_the_holder_wait_for_the_log(void **state)
{
	struct world *w = *state;
	struct ask first, second, third, value, again;
	struct core_lock_info info;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	set_value(w, 3, "x", 1, "mine", &value);
	lock(w, 3, "x", 1, SH, &again);
	settle(w);
	assert_waits(&value);
	assert_waits(&again);
	(void)release(w, 2, 1);
	catch_up(w);
	assert_answer(&value, ST_OK);
	assert_answer(&again, ST_OK);
	assert_int_equal(again.token, second.token);
	assert_true(core_lock_info(core_at(w, 1), (struct core_name){"x", 1}, &info));
	assert_int_equal(info.value_len, 4);
	assert_int_equal(info.mode, CORE_SHARED);
}

static void who_has_just_got_it_may_make_it_permanent(void **state)
{
	struct world *w = *state;
	struct ask first, second, third, made;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	set_mode(w, 3, "x", 0660, &made);
	settle(w);
	assert_waits(&made);
	(void)release(w, 2, 1);
	catch_up(w);
	assert_answer(&made, ST_OK);
}

static void value_is_not_seen_by_the_next_one(void **state)
{
	struct world *w = *state;
	struct ask first, second, third, value;
	struct core_lock_info info;

	line_up(w, &first, &second, &third);
	set_value(w, 2, "x", 1, "mine", &value);
	settle(w);
	assert_answer(&value, ST_OK);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	assert_true(core_lock_info(core_at(w, 3), (struct core_name){"x", 1}, &info));
	assert_int_equal(info.value_len, 0);
}

static void shared_one_waits_for_the_log(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	lock(w, 2, "x", 1, EX, &first);
	settle(w);
	lock(w, 3, "x", 1, SH, &second);
	settle(w);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_waits(&second);
	(void)release(w, 2, 1);
	catch_up(w);
	assert_answer(&second, ST_OK);
}

/* After a handoff the release is not urgent, unless the next node does not take the lock. */
static void who_does_not_take_it_waits_for_one_commit(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	w->options.delegation = false;
	crash(w, 3);
	restart(w, 3);
	(void)settled_leader(w);
	line_up(w, &first, &second, &third);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	assert_int_equal(holder_node(w, 1, "x"), 3);
}

static void late_one_is_of_no_use(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	line_up(w, &first, &second, &third);
	keep(w, 2, 3, WIRE__FRAME__BODY_LOCK_HANDOFF);
	unlock(w, 2, "x", 1);
	catch_up(w);
	assert_answer(&second, ST_OK); /* the grant came through the log */
	unlock(w, 3, "x", 1);
	lock(w, 3, "x", 1, EX, &second);
	settle(w);
	assert_answer(&third, ST_OK);
	assert_int_equal(release(w, 2, 3), 1);
	settle(w);
	assert_waits(&second);
	unlock(w, 1, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
}

static void who_has_given_up_does_not_get_it(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	line_up(w, &first, &second, &third);
	keep(w, 2, 3, WIRE__FRAME__BODY_LOCK_HANDOFF);
	unlock(w, 2, "x", 1);
	interrupt(w, 3, &second);
	(void)release(w, 2, 3);
	settle(w);
	assert_answer(&third, ST_OK);
	assert_lock(w, "x", 1, 0);
}

/* The new holder must see what the previous one has done under the lock. */
static void taken_when_what_was_done_under_it_is_known(void **state)
{
	struct world *w = *state;
	struct ask first, second, third, other;

	line_up(w, &first, &second, &third);
	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
	lock(w, 2, "y", 2, EX, &other);
	settle(w);
	assert_answer(&other, ST_OK);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_waits(&second);
	(void)release(w, 1, 3);
	settle(w);
	assert_answer(&second, ST_OK);
}

/* The replicated state gives node 3 a new token, which node 3 does not know yet. */
static void token_grows_past_what_was_lost(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;
	uint64_t seen;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	crash(w, 2);
	lose(w, 2, 1);
	for (unsigned i = 0; i < 1000 && holder_node(w, 1, "x") != 3; i++) {
		(void)release(w, 1, 3);
		settle(w);
		keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
		pass(w, 10);
	}
	seen = token_at(w, 1, "x");
	assert_true(seen > second.token);
	unlock(w, 3, "x", 1);
	settle(w);
	(void)release(w, 1, 3);
	pass(w, 100);
	assert_answer(&third, ST_OK);
	assert_true(token_at(w, 1, "x") > seen);
}

static void release_that_is_lost_changes_nothing(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;
	uint64_t token;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	crash(w, 2);
	lose(w, 2, 1);
	pass(w, TTL_MS + 2000);
	assert_int_equal(holder_node(w, 1, "x"), 3);
	assert_int_equal(core_lock_held(core_at(w, 3), 1, &token), CORE_EXCLUSIVE);
	assert_int_equal(token, second.token); /* unchanged as long as the lock is held */
	assert_waits(&third);
	unlock(w, 3, "x", 1);
	settle(w);
	assert_answer(&third, ST_OK);
	assert_true(third.token > second.token);
	catch_up(w);
	assert_lock(w, "x", 1, 0);
}

/* For a moment the log may give the holder a shared lock, which others could share. */
static void who_gives_up_a_conversion_leaves_it_to_the_log(void **state)
{
	struct world *w = *state;
	struct ask first, second, third, weaker;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	lock(w, 2, "x", 1, SH, &weaker);
	interrupt(w, 2, &weaker);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_waits(&second);
	(void)release(w, 2, 1);
	catch_up(w);
	assert_answer(&second, ST_OK);
	assert_lock(w, "x", 1, 1);
}

/* The log does not know that a program on node 3 held the lock. */
static void next_process_tells_who_has_lost_it(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	crash(w, 3);
	w->boxes[3].has_holder = true;
	restart(w, 3);
	pass(w, 1000);
	assert_int_equal(w->boxes[3].orphans, 1);
	(void)release(w, 2, 1);
	catch_up(w);
	assert_answer(&third, ST_OK);
}

static void session_that_is_lost_takes_it_along(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	line_up(w, &first, &second, &third);
	keep_commands(w);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&second, ST_OK);
	isolate(w, 3);
	pass(w, TTL_MS - MARGIN_MS);
	assert_int_equal(core_lock_held(core_at(w, 3), 1, NULL), CORE_FREE);
	assert_waits(&third);
	(void)release(w, 2, 1);
	pass(w, 2000 + MARGIN_MS);
	assert_answer(&third, ST_OK);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(next_one_has_it_before_the_log_knows),
		TEST(goes_on_to_the_one_after),
		TEST(later_requests_of_the_holder_wait_for_the_log),
		TEST(who_has_just_got_it_may_make_it_permanent),
		TEST(value_is_not_seen_by_the_next_one),
		TEST(shared_one_waits_for_the_log),
		TEST(who_does_not_take_it_waits_for_one_commit),
		TEST(late_one_is_of_no_use),
		TEST(who_has_given_up_does_not_get_it),
		TEST(taken_when_what_was_done_under_it_is_known),
		TEST(token_grows_past_what_was_lost),
		TEST(release_that_is_lost_changes_nothing),
		TEST(who_gives_up_a_conversion_leaves_it_to_the_log),
		TEST(next_process_tells_who_has_lost_it),
		TEST(session_that_is_lost_takes_it_along),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
