/*
 * delegation_node_test.c - what a node does with locks that are delegated to it: when it decides
 * about requests, when it returns a lock, and which messages may cross.
 */
#include "tests/unit/node/delegation_fixture.h"

#include <cjson/cJSON.h>

#include "core/wire.h"

static struct core_lock_info info(struct world *w, uint64_t id, const char *name)
{
	struct core_lock_info i;

	(void)core_lock_info(core_at(w, id), (struct core_name){name, strlen(name)}, &i);
	return i;
}

/* --- deciding ---------------------------------------------------------------------------- */

static void what_is_ours_is_granted_without_the_log(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &first);
	assert_answer(&first, ST_OK);
	unlock(w, 2, "x", 7);
	lock(w, 2, "x", 7, EX, &second);
	assert_answer(&second, ST_OK);
	assert_true(second.token > first.token);
	now(w, 2, "x", 7, SH, ST_OK);
	now(w, 2, "x", 8, SH, ST_OK);
	now(w, 2, "x", 9, EX_NB, ST_BUSY);
	assert_int_equal(info(w, 2, "x").n_holders, 2);
	assert_int_equal(info(w, 1, "x").n_holders, 0);
}

/* The mount takes such answers before the end of the turn. */
static void what_is_decided_at_once_can_be_answered_at_once(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	ask_and_keep_the_turn(w, 2, "x", 7, EX, &ask);
	assert_waits(&ask);
	assert_true(node_has_answers(node_at(w, 2)));
	assert_false(node_has_commands(node_at(w, 2)));
	node_answer(node_at(w, 2));
	assert_answer(&ask, ST_OK);
	ask_and_keep_the_turn(w, 2, "y", 8, EX, &ask);
	assert_false(node_has_answers(node_at(w, 2)));
	assert_true(node_has_commands(node_at(w, 2)));
	node_answer(node_at(w, 2));
	assert_waits(&ask);
	flush(w, 2);
	settle(w);
	assert_answer(&ask, ST_OK);
}

/* A front-end that locks and unlocks as fast as it can: from inside the callback. */
struct eager {
	struct core *core;
	unsigned grants;
	unsigned wanted;
};

static void eager_ask(struct eager *e);

static void eager_answered(void *arg, enum status st, uint64_t token)
{
	struct eager *e = arg;

	assert_int_equal(st, ST_OK);
	core_unlock(e->core, (struct core_name){"x", 1}, core_flock_owner(7), CORE_RANGE_WHOLE);
	if (++e->grants < e->wanted) {
		eager_ask(e);
	}
}

static void eager_ask(struct eager *e)
{
	const struct core_lock_request r = {
		.name = {"x", 1}, .owner = core_flock_owner(7), .wait = true};

	(void)core_lock(e->core, &r, eager_answered, e); /* never interrupted */
}

/* Otherwise the node would receive nothing meanwhile, and a leader would lose its majority. */
static void a_turn_ends_whatever_its_answers_lead_to(void **state)
{
	struct world *w = *state;
	struct eager e = {.core = core_at(w, 2), .wanted = 1000};

	delegate_to_2(w, "x");
	eager_ask(&e);
	flush(w, 2);
	assert_in_range(e.grants, 1, 10);
	assert_true(node_wants_turn(node_at(w, 2)));
	settle(w);
	assert_int_equal(e.grants, e.wanted);
	assert_false(node_wants_turn(node_at(w, 2)));
}

static void ranges_are_granted_as_well(void **state)
{
	struct world *w = *state;
	struct core_conflict in_the_way;
	struct ask ask;
	uint64_t index;

	delegate_to_2(w, "x");
	index = commit(w, 2);
	lock_range(w, 2, "x", 7, EX, R(0, 9), &ask);
	assert_answer(&ask, ST_OK);
	lock_range(w, 2, "x", 8, EX_NB, R(5, 15), &ask);
	assert_answer(&ask, ST_BUSY);
	unlock_range(w, 2, "x", 7, R(4, 9));
	lock_range(w, 2, "x", 8, EX_NB, R(5, 15), &ask);
	assert_answer(&ask, ST_OK);
	test_range(w, 2, "x", 9, SH_NB, R(0, 20), &in_the_way, &ask);
	assert_answer(&ask, ST_BUSY);
	assert_int_equal(in_the_way.range.end, 3);
	settle(w);
	assert_int_equal(commit(w, 2), index);
}

static void a_conversion_that_fails_costs_the_lock(void **state)
{
	struct world *w = *state;

	delegate_to_2(w, "x");
	now(w, 2, "x", 7, SH, ST_OK);
	now(w, 2, "x", 8, SH, ST_OK);
	now(w, 2, "x", 7, EX_NB, ST_BUSY);
	assert_int_equal(info(w, 2, "x").n_holders, 1);
	now(w, 2, "x", 8, EX, ST_OK);
}

static void without_the_option_all_goes_through_the_log(void **state)
{
	struct world *w = world_new_with(3, false);
	struct ask ask;

	(void)state;
	elect(w, 1);
	lock(w, 2, "x", 7, EX, &ask);
	assert_waits(&ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 1, 0);
	assert_int_equal(delegate(w, "x"), 0);
	world_free(w);
}

static void an_interrupt_in_the_same_turn_undoes_it(void **state)
{
	struct world *w = *state;
	struct core_lock_info i;

	delegate_to_2(w, "x");
	interrupt_at_once(w, 2, "x", 7, EX);
	i = info(w, 2, "x");
	assert_int_equal(i.n_holders, 0);
	now(w, 2, "x", 8, EX_NB, ST_OK);
	unlock(w, 2, "x", 8);
	now(w, 2, "x", 9, SH, ST_OK);
	interrupt_at_once(w, 2, "x", 9, SH); /* the owner has this mode already: nothing to undo */
	assert_int_equal(info(w, 2, "x").n_holders, 1);
	interrupt_at_once(w, 2, "x", 9, EX); /* as with the log, the converted lock is lost too */
	assert_int_equal(info(w, 2, "x").n_holders, 0);
}

/* --- asking for a delegation ------------------------------------------------------------- */

static void who_comes_during_the_question_waits_for_its_answer(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	lock(w, 2, "x", 7, SH, &first);
	lock(w, 2, "x", 8, SH, &second);
	lock_range(w, 2, "x", 9, EX_NB, R(0, 9), &third);
	assert_waits(&second);
	settle(w);
	assert_answer(&first, ST_OK);
	assert_answer(&second, ST_OK);
	assert_answer(&third, ST_BUSY);
	assert_int_equal(delegate(w, "x"), 2);
}

/* A release must not overtake the grant of the range that it ends. */
static void a_release_during_the_question_comes_after_it(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	lock_range(w, 2, "x", 7, EX, R(0, 9), &first);
	unlock_range(w, 2, "x", 7, R(0, 4));
	lock_range(w, 2, "x", 8, EX_NB, R(0, 4), &second);
	settle(w);
	assert_answer(&first, ST_OK);
	assert_answer(&second, ST_OK);
	assert_int_equal(info(w, 2, "x").n_holders, 2);
}

static void a_question_given_up_leaves_it_free(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	lock(w, 2, "x", 7, EX, &first);
	lock(w, 2, "x", 8, EX, &second);
	lock(w, 2, "x", 9, EX, &third);
	interrupt(w, 2, &first);
	interrupt(w, 2, &third);
	settle(w);
	assert_answer(&first, ST_CANCELLED);
	assert_answer(&third, ST_CANCELLED);
	assert_answer(&second, ST_OK);
	assert_int_equal(info(w, 2, "x").n_holders, 1);
	assert_int_equal(info(w, 2, "x").n_waiters, 0);
}

static void what_another_node_has_is_not_given(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	lock(w, 2, "x", 7, EX, &first);
	lock(w, 3, "x", 7, EX, &second);
	lock(w, 3, "x", 8, EX_NB, &third);
	settle(w);
	assert_answer(&first, ST_OK);
	assert_answer(&third, ST_BUSY);
	assert_waits(&second);
	assert_lock(w, "x", 1, 1);
	unlock(w, 2, "x", 7);
	settle(w);
	assert_answer(&second, ST_OK);
}

/* --- the recall -------------------------------------------------------------------------- */

static void another_node_gets_what_nobody_holds(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	lock(w, 3, "x", 7, EX_NB, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 1, 0);
}

static void a_holder_keeps_what_is_recalled(void **state)
{
	struct world *w = *state;
	struct ask held, ask, test;
	struct core_conflict in_the_way;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &held);
	lock(w, 3, "x", 7, EX, &ask);
	test_range(w, 3, "x", 8, EX_NB, R(0, 9), &in_the_way, &test);
	settle(w);
	assert_waits(&ask);
	assert_answer(&test, ST_BUSY);
	assert_lock(w, "x", 1, 1);
	assert_int_equal(info(w, 3, "x").token, held.token);
	unlock(w, 2, "x", 7);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_true(ask.token > held.token);
}

/* The return, which lists the holder, is already on its way: the release follows it. */
static void a_recall_crosses_a_release(void **state)
{
	struct world *w = *state;
	struct ask held, ask;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &held);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lock(w, 3, "x", 7, EX, &ask);
	settle(w);
	assert_int_equal(n_kept(w, 2, 1), 1);
	unlock(w, 2, "x", 7);
	settle(w);
	assert_waits(&ask);
	(void)release(w, 2, 1);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 1, 0);
}

/* Node 2 grants the lock before it hears of the recall. Its return then lists the holder, and node
 * 3 goes on waiting. */
static void a_recall_crosses_a_grant(void **state)
{
	struct world *w = *state;
	struct ask mine, late, theirs;

	delegate_to_2(w, "x");
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	lock(w, 3, "x", 7, EX, &theirs);
	settle(w);
	lock(w, 2, "x", 7, EX, &mine);
	assert_answer(&mine, ST_OK);
	(void)release(w, 1, 2);
	settle(w);
	assert_waits(&theirs);
	assert_int_equal(holder_node(w, 1, "x"), 2);
	lock(w, 2, "x", 8, EX, &late); /* queued behind node 3 */
	unlock(w, 2, "x", 7);
	settle(w);
	assert_answer(&theirs, ST_OK);
	assert_waits(&late);
}

/* After a recall, nodes do not ask for the delegation for a while: if they take turns, each turn
 * would cost another recall. */
static void what_was_recalled_is_not_asked_for_again_at_once(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	lock(w, 3, "x", 7, EX, &ask);
	settle(w);
	unlock(w, 3, "x", 7);
	settle(w);
	lock(w, 2, "x", 8, EX, &ask);
	settle(w);
	unlock(w, 2, "x", 8);
	settle(w);
	assert_int_equal(delegate(w, "x"), 0);
	pass(w, 3100);
	delegate_to_2(w, "x");
}

static void use(struct world *w, uint64_t id, const char *name)
{
	struct ask ask;

	lock(w, id, name, 7, EX, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	unlock(w, id, name, 7);
	settle(w);
}

/* When the lock has moved to node 3 for good, node 3 soon gets the delegation. */
static void a_lock_that_has_moved_is_asked_for_again(void **state)
{
	struct world *w = *state;

	delegate_to_2(w, "x");
	use(w, 3, "x");
	use(w, 3, "x");
	assert_int_equal(delegate(w, "x"), 0);
	use(w, 3, "x");
	assert_int_equal(delegate(w, "x"), 3);
	now(w, 3, "x", 8, EX, ST_OK);
}

static void processes_in_turn_do_not_ask_for_it(void **state)
{
	struct world *w = *state;
	struct ask held, ask;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &held);
	lock(w, 2, "x", 8, EX, &ask);
	settle(w);
	unlock(w, 2, "x", 7);
	settle(w);
	assert_answer(&ask, ST_OK);
	unlock(w, 2, "x", 8);
	settle(w);
	for (int i = 0; i < 10; i++) {
		use(w, 2, "x");
		assert_int_equal(delegate(w, "x"), 0);
	}
}

/* Each turn costs an acquire and a release; the first one also ends node 2's delegation. */
static void nodes_in_turn_pay_a_commit_each(void **state)
{
	struct world *w = *state;
	uint64_t index;

	delegate_to_2(w, "x");
	index = commit(w, 1);
	for (uint64_t i = 0; i < 100; i++) {
		use(w, 2 + (i + 1) % 2, "x");
	}
	assert_in_range(commit(w, 1) - index, 200, 202);
}

/* --- other reasons to return a lock ------------------------------------------------------ */

static void a_request_that_would_wait_is_the_tables(void **state)
{
	struct world *w = *state;
	struct ask held, ask;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &held);
	lock(w, 2, "x", 8, EX, &ask);
	settle(w);
	assert_lock(w, "x", 1, 1);
	unlock(w, 2, "x", 7);
	settle(w);
	assert_answer(&ask, ST_OK);
}

static void a_conversion_that_would_wait_is_too(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	now(w, 2, "x", 7, SH, ST_OK);
	now(w, 2, "x", 8, SH, ST_OK);
	lock(w, 2, "x", 7, EX, &ask);
	settle(w);
	assert_waits(&ask);
	assert_lock(w, "x", 1, 1);
	unlock(w, 2, "x", 8);
	settle(w);
	assert_answer(&ask, ST_OK);
}

/* The conversion is deferred while another request asks for the delegation, so the log has nothing
 * to cancel yet. */
static void a_conversion_given_up_before_it_is_asked_costs_the_lock(void **state)
{
	struct world *w = *state;
	struct ask held, question, conversion;

	lock(w, 2, "x", 7, SH, &held);
	pass(w, 300);
	assert_lock(w, "x", 1, 0);
	ask_and_keep_the_turn(w, 2, "x", 8, SH, &question);
	ask_and_keep_the_turn(w, 2, "x", 7, EX, &conversion);
	interrupt(w, 2, &conversion);
	settle(w);
	assert_answer(&question, ST_OK);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_FREE);
	assert_int_equal(info(w, 2, "x").n_holders, 1);
}

/* The cancel of the first request names the same sequence number as the grant of the second one on
 * this node. */
static void who_asks_again_after_an_interrupt_holds_it(void **state)
{
	struct world *w = *state;
	struct ask first, again;

	lock(w, 2, "x", 7, EX, &first);
	hand_over(w, 1);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	interrupt(w, 2, &first);
	lock(w, 2, "x", 7, EX, &again);
	settle(w);
	assert_answer(&again, ST_OK);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_EXCLUSIVE);
}

static void a_value_is_the_tables(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	now(w, 2, "x", 7, EX, ST_OK);
	set_value(w, 2, "x", 7, "hello", &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 1, 0);
	assert_int_equal(info(w, 3, "x").value_len, 5);
}

static void what_is_held_for_long_is_told_to_all(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &ask);
	pass(w, 60);
	assert_int_equal(info(w, 3, "x").n_holders, 0);
	pass(w, 150);
	assert_lock(w, "x", 1, 0);
	assert_int_equal(info(w, 3, "x").token, ask.token);
	unlock(w, 2, "x", 7);
	delegate_to_2(w, "x"); /* at once: the lock was returned without a recall */
}

static void holds_of_moments_are_not_told(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	for (int i = 0; i < 50; i++) {
		lock(w, 2, "x", 7, SH, &ask);
		assert_answer(&ask, ST_OK);
		pass(w, 10);
		lock(w, 2, "x", 8, SH, &ask); /* always a holder, none for long */
		unlock(w, 2, "x", 7);
		pass(w, 10);
		unlock(w, 2, "x", 8);
	}
	assert_int_equal(delegate(w, "x"), 2);
}

static void what_is_not_used_is_returned(void **state)
{
	struct world *w = *state;
	uint64_t idle_ms = w->options.delegation_idle_ms;

	delegate_to_2(w, "x");
	pass(w, idle_ms - 100);
	now(w, 2, "x", 7, EX, ST_OK);
	unlock(w, 2, "x", 7);
	pass(w, idle_ms - 100);
	assert_int_equal(delegate(w, "x"), 2);
	pass(w, 200);
	assert_null(lock_in_state(w, 1, "x"));
}

/* --- locks held by name ------------------------------------------------------------------ */

/* Only the node that has the delegation knows whether the lock is held. */
static void a_name_is_taken_of_what_nobody_holds(void **state)
{
	struct world *w = *state;
	struct ask here, there;

	delegate_to_2(w, "x");
	delegate_to_2(w, "y");
	take_name(w, 3, "x", &there);
	take_name(w, 2, "y", &here);
	settle(w);
	assert_answer(&there, ST_OK);
	assert_answer(&here, ST_OK);
	assert_true(info(w, 1, "x").by_name);
	assert_true(info(w, 1, "y").by_name);
}

static void a_name_of_what_is_held_is_refused(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	now(w, 2, "x", 7, SH, ST_OK);
	take_name(w, 3, "x", &ask);
	settle(w);
	assert_answer(&ask, ST_BUSY);
	assert_lock(w, "x", 1, 0);
}

static void a_lock_that_only_its_node_knows_is_released_by_force(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	now(w, 2, "x", 7, EX, ST_OK);
	break_lock(w, 3, "x", &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 0, 0);
}

/* The request times out long before the session of the unreachable node ends. */
static void a_name_is_not_waited_for_longer_than_others(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	isolate(w, 2);
	take_name(w, 3, "x", &ask);
	pass(w, CORE_NAME_TIMEO_MS + 100);
	assert_answer(&ask, ST_TIMEOUT);
	pass(w, 2 * TTL_MS);
	assert_null(lock_in_state(w, 1, "x"));
}

/* --- what happens to the session --------------------------------------------------------- */

static void what_the_session_had_is_lost_with_it(void **state)
{
	struct world *w = *state;
	struct ask held, ask;

	delegate_to_2(w, "x");
	lock(w, 2, "x", 7, EX, &held);
	isolate(w, 2);
	lock(w, 3, "x", 7, EX, &ask);
	pass(w, TTL_MS - MARGIN_MS);
	assert_waits(&ask);
	assert_int_equal(w->boxes[2].lost, 1);
	assert_int_equal(info(w, 2, "x").n_holders, 0);
	pass(w, TTL_MS);
	assert_answer(&ask, ST_OK);
	heal(w);
	pass(w, TTL_MS);
	assert_lock(w, "x", 1, 0);
}

/* If the lease has ended while the process slept, the node grants nothing when it wakes up. */
static void a_sleeper_decides_nothing(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	sleep_ms(w, TTL_MS);
	lock(w, 2, "x", 7, EX, &ask);
	assert_waits(&ask);
	pass(w, 2 * TTL_MS);
	assert_answer(&ask, ST_OK);
}

static void holders_of_a_killed_process_are_told(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	delegate_to_2(w, "x");
	delegate_to_2(w, "y");
	lock(w, 2, "x", 7, EX, &first);
	lock(w, 2, "y", 8, SH, &second);
	unlock(w, 2, "y", 8);
	crash(w, 2);
	w->boxes[2].has_holder = true;
	restart(w, 2);
	(void)settled_leader(w);
	assert_int_equal(w->boxes[2].orphans, 1);
	lock(w, 3, "x", 7, EX_NB, &first);
	settle(w);
	assert_answer(&first, ST_OK);
	crash(w, 2);
	restart(w, 2);
	(void)settled_leader(w);
	assert_int_equal(w->boxes[2].orphans, 1); /* reported only once */
}

/* --- unreachable nodes; reports ---------------------------------------------------------- */

static void a_request_that_would_not_wait_times_out(void **state)
{
	struct world *w = *state;
	struct ask flock, range, test;
	struct core_conflict in_the_way;

	w->options.timeo_ms = 1000;
	crash(w, 3);
	restart(w, 3);
	(void)settled_leader(w);
	delegate_to_2(w, "x");
	isolate(w, 2);
	lock(w, 3, "x", 7, EX_NB, &flock);
	lock_range(w, 3, "x", 8, EX_NB, R(0, 9), &range);
	test_range(w, 3, "x", 9, EX_NB, R(0, 9), &in_the_way, &test);
	pass(w, 1200);
	assert_answer(&flock, ST_TIMEOUT);
	assert_answer(&range, ST_TIMEOUT);
	assert_answer(&test, ST_TIMEOUT);
	assert_int_equal(lock_in_state(w, 1, "x")->n_waiters, 0);
}

static void reports_show_what_is_held_here_and_not_what_is_idle(void **state)
{
	struct world *w = *state;
	const cJSON *locks;
	struct ask ask;
	cJSON *root;
	char *text;

	delegate_to_2(w, "idle");
	delegate_to_2(w, "held");
	lock(w, 2, "held", 7, EX, &ask);
	text = core_report(core_at(w, 2), CORE_REPORT_LOCKS);
	root = cJSON_Parse(text);
	locks = cJSON_GetObjectItem(root, "locks");
	assert_int_equal(cJSON_GetArraySize(locks), 1);
	assert_int_equal(cJSON_GetObjectItem(root, "total")->valueint, 1);
	assert_string_equal(
		cJSON_GetObjectItem(cJSON_GetArrayItem(locks, 0), "name")->valuestring, "held");
	assert_int_equal(
		cJSON_GetObjectItem(cJSON_GetArrayItem(locks, 0), "delegate")->valueint, 2);
	cJSON_Delete(root);
	free(text);
	text = core_report(core_at(w, 3), CORE_REPORT_LOCKS);
	assert_non_null(strstr(text, "\"total\":0"));
	free(text);
}

#define with_world(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		with_world(what_is_ours_is_granted_without_the_log),
		with_world(what_is_decided_at_once_can_be_answered_at_once),
		with_world(a_turn_ends_whatever_its_answers_lead_to),
		with_world(ranges_are_granted_as_well),
		with_world(a_conversion_that_fails_costs_the_lock),
		cmocka_unit_test(without_the_option_all_goes_through_the_log),
		with_world(an_interrupt_in_the_same_turn_undoes_it),
		with_world(who_comes_during_the_question_waits_for_its_answer),
		with_world(a_release_during_the_question_comes_after_it),
		with_world(a_question_given_up_leaves_it_free),
		with_world(what_another_node_has_is_not_given),
		with_world(another_node_gets_what_nobody_holds),
		with_world(a_holder_keeps_what_is_recalled),
		with_world(a_recall_crosses_a_release),
		with_world(a_recall_crosses_a_grant),
		with_world(what_was_recalled_is_not_asked_for_again_at_once),
		with_world(a_lock_that_has_moved_is_asked_for_again),
		with_world(processes_in_turn_do_not_ask_for_it),
		with_world(nodes_in_turn_pay_a_commit_each),
		with_world(a_request_that_would_wait_is_the_tables),
		with_world(a_conversion_that_would_wait_is_too),
		with_world(a_conversion_given_up_before_it_is_asked_costs_the_lock),
		with_world(a_value_is_the_tables),
		with_world(who_asks_again_after_an_interrupt_holds_it),
		with_world(what_is_held_for_long_is_told_to_all),
		with_world(holds_of_moments_are_not_told),
		with_world(what_is_not_used_is_returned),
		with_world(a_name_is_taken_of_what_nobody_holds),
		with_world(a_name_of_what_is_held_is_refused),
		with_world(a_lock_that_only_its_node_knows_is_released_by_force),
		with_world(a_name_is_not_waited_for_longer_than_others),
		with_world(what_the_session_had_is_lost_with_it),
		with_world(a_sleeper_decides_nothing),
		with_world(holders_of_a_killed_process_are_told),
		with_world(a_request_that_would_not_wait_times_out),
		with_world(reports_show_what_is_held_here_and_not_what_is_idle),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
