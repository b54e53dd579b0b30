/*
 * node_members_test.c - changes of the membership, requested from any node, and which data
 * directories are admitted.
 */
#include "tests/unit/node/node_fixture.h"

#include <errno.h>

#include "core/reports/conditions.h"
#include "core/wire.h"

static int setup(void **state)
{
	*state = world_new(3);
	elect(*state, 1);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

struct change {
	unsigned answers;
	int error;
	uint64_t id;
	char text[1024];
};

static void changed(void *arg, int error, uint64_t id, const char *text)
{
	struct change *c = arg;

	assert_non_null(text);
	c->answers++;
	c->error = error;
	c->id = id;
	(void)snprintf(c->text, sizeof c->text, "%s", text);
}

static void ask(struct world *w, uint64_t at, enum raft_change what, uint64_t id, const char *addr,
	struct change *ret_change)
{
	*ret_change = (struct change){0};
	notice(w, at);
	node_change_member(node_at(w, at), what, id, addr, changed, ret_change);
	flush(w, at);
}

#define assert_changed(change, err)                                                                \
	do {                                                                                       \
		assert_int_equal((change)->answers, 1);                                            \
		assert_int_equal((change)->error, err);                                            \
	} while (0)

static uint64_t add(struct world *w, uint64_t at, const char *addr)
{
	struct change c;

	ask(w, at, RAFT_ADD_LEARNER, 0, addr, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	return c.id;
}

static const struct raft_server *server_at(struct world *w, uint64_t at, uint64_t id)
{
	return raft_config_find(raft_config(node_raft(node_at(w, at))), id);
}

/* --- changes ----------------------------------------------------------------------------- */

static void changes_asked_of_a_follower_are_made_by_the_leader(void **state)
{
	struct world *w = *state;
	struct change remove;

	assert_int_equal(add(w, 3, "node4:7100"), 4);
	assert_false(server_at(w, 2, 4)->voter);
	join(w, 4);
	(void)settled_leader(w);
	pass(w, 1000);
	assert_true(server_at(w, 2, 4)->voter);
	ask(w, 2, RAFT_REMOVE, 4, NULL, &remove);
	pass(w, 1000);
	assert_changed(&remove, 0);
	assert_null(server_at(w, 3, 4));
	assert_int_equal(add(w, 2, "node5:7100"), 5); /* an id is not used again */
}

static void remove_member(struct world *w, uint64_t id)
{
	struct change c;

	ask(w, 1, RAFT_REMOVE, id, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
}

/* Otherwise the next node reads its own removal in the log, and ends. */
static void the_number_of_a_node_that_never_ran_is_not_used_again(void **state)
{
	struct world *w = *state;

	assert_int_equal(add(w, 1, "never:7100"), 4);
	remove_member(w, 4);
	assert_int_equal(add(w, 2, "node5:7100"), 5);
	join(w, 5);
	(void)settled_leader(w);
	assert_false(w->boxes[5].stopped);
}

static void a_lower_number_is_neither_added_nor_said_to_be_removed(void **state)
{
	struct world *w = *state;
	struct change c;

	ask(w, 1, RAFT_ADD_LEARNER, 6, "never:7100", &c);
	pass(w, 1000);
	remove_member(w, 6);
	ask(w, 1, RAFT_ADD_LEARNER, 6, "never:7100", &c);
	pass(w, 1000);
	assert_changed(&c, EEXIST);
	ask(w, 1, RAFT_REMOVE, 5, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, ENOENT);
}

static void a_snapshot_keeps_the_numbers_that_were_used(void **state)
{
	struct world *w = world_new_small_log();
	uint64_t removed;
	struct ask a;

	(void)state;
	elect(w, 1);
	assert_int_equal(add(w, 1, "never:7100"), 4);
	remove_member(w, 4);
	removed = raft_last_index(node_raft(node_at(w, 2)));
	while (w->boxes[2].snapshot_index < removed) {
		lock(w, 1, "x", 1, EX, &a);
		pass(w, 100);
		unlock(w, 1, "x", 1);
	}
	crash(w, 2);
	restart(w, 2);
	(void)settled_leader(w);
	elect(w, 2);
	assert_int_equal(add(w, 2, "node5:7100"), 5);
	world_free(w);
}

static void changes_that_make_no_sense_are_refused(void **state)
{
	struct world *w = *state;
	struct change remove, promote, late;

	ask(w, 2, RAFT_REMOVE, 9, NULL, &remove);
	ask(w, 3, RAFT_PROMOTE, 2, NULL, &promote);
	pass(w, 1000);
	assert_changed(&remove, ENOENT);
	assert_changed(&promote, EEXIST);
	isolate(w, 2);
	ask(w, 2, RAFT_REMOVE, 3, NULL, &late);
	pass(w, 30100);
	assert_changed(&late, ETIMEDOUT);
}

static void nodes_that_join_at_once_get_an_id_each(void **state)
{
	static const char *const addrs[] = {"a:1", "b:1", "c:1", "d:1"};
	struct world *w = *state;
	struct change c[ARRAY_SIZE(addrs)];

	for (size_t i = 0; i < ARRAY_SIZE(addrs); i++) {
		ask(w, i == 0 ? 2 : 1, RAFT_ADD_LEARNER, 0, addrs[i], &c[i]);
	}
	pass(w, 2000);
	for (size_t i = 0; i < ARRAY_SIZE(addrs); i++) {
		assert_changed(&c[i], 0);
		assert_string_equal(server_at(w, 1, c[i].id)->addr, addrs[i]);
	}
}

/* The new node may have died between the answer and its first start. */
static void joining_once_more_gives_the_same_id(void **state)
{
	struct world *w = *state;
	struct change again;

	assert_int_equal(add(w, 2, "node4:7100"), 4);
	assert_int_equal(add(w, 1, "node4:7100"), 4);
	join(w, 4);
	(void)settled_leader(w);
	ask(w, 3, RAFT_ADD_LEARNER, 0, "node4:7100", &again);
	pass(w, 1000);
	assert_changed(&again, EEXIST);
}

/* It begins with a list that has itself, and reads the log from the beginning. */
static void a_node_that_joins_has_no_other_list(void **state)
{
	struct world *w = *state;

	assert_int_equal(add(w, 1, "node4:7100"), 4);
	join(w, 4);
	for (int i = 0; i < 50; i++) {
		pass(w, 100);
		for (uint64_t id = 1; id <= 4; id++) {
			char *text = core_report(core_at(w, id), CORE_REPORT_NODES);

			assert_null(strstr(text, "another list"));
			free(text);
		}
	}
	assert_true(server_at(w, 4, 4)->voter);
}

static void id_is_given_when_it_is_committed(void **state)
{
	struct world *w = *state;
	struct change first, again;

	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
	ask(w, 1, RAFT_ADD_LEARNER, 0, "node4:7100", &first);
	pass(w, 30);
	assert_non_null(server_at(w, 1, 4));
	ask(w, 1, RAFT_ADD_LEARNER, 0, "node4:7100", &again);
	pass(w, 30);
	assert_int_equal(first.answers + again.answers, 0);
	(void)release(w, 1, 2);
	pass(w, 100);
	assert_changed(&first, 0);
	assert_changed(&again, 0);
	assert_int_equal(first.id, 4);
	assert_int_equal(again.id, 4);
}

static void change_goes_on_under_the_next_leader(void **state)
{
	struct world *w = *state;
	struct change c;

	cut(w, 1, 3);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT); /* in the leader's log, not committed */
	ask(w, 1, RAFT_ADD_LEARNER, 0, "a:1", &c);
	for (unsigned i = 0; i < 10; i++) {
		tick(w, 1);
		flush(w, 1);
	}
	lose(w, 1, 2);
	isolate(w, 1);
	(void)release(w, 1, 2);
	pass(w, 2000);
	assert_int_equal(c.answers, 0);
	assert_int_equal(add(w, 2, "b:1"), 4); /* the uncommitted change did not use up the id */
	heal(w);
	pass(w, 2000);
	assert_changed(&c, 0);
	assert_int_equal(c.id, 5);
	assert_string_equal(server_at(w, 2, 5)->addr, "a:1");
}

static void answer_to_a_former_process_is_not_taken_for_ours(void **state)
{
	struct world *w = *state;
	struct change before, after;

	ask(w, 2, RAFT_ADD_LEARNER, 0, "a:1", &before);
	keep(w, 1, 2, WIRE__FRAME__BODY_MEMBER_CHANGED);
	pass(w, 200);
	assert_int_equal(n_kept(w, 1, 2), 1);
	assert_int_equal(before.answers, 0);
	node_free(TAKE(w->boxes[2].node)); /* killed, but frames to it are still on their way */
	restart(w, 2);
	keep(w, 2, 1, WIRE__FRAME__BODY_MEMBER_CHANGE);
	ask(w, 2, RAFT_REMOVE, 3, NULL, &after);
	while (n_kept(w, 2, 1) == 0) {
		pass(w, 5);
	}
	(void)release(w, 1, 2);
	settle(w);
	assert_int_equal(after.answers, 0);
	(void)release(w, 2, 1);
	pass(w, 1000);
	assert_changed(&after, 0);
	assert_null(server_at(w, 1, 3));
}

static void leader_removes_itself_and_answers(void **state)
{
	struct world *w = *state;
	struct change here, there;

	ask(w, 1, RAFT_REMOVE, 1, NULL, &here);
	pass(w, 2000);
	assert_changed(&here, 0);
	assert_int_not_equal(leader_of(w), 1);
	assert_null(server_at(w, leader_of(w), 1));
	ask(w, 2, RAFT_REMOVE, leader_of(w), NULL, &there);
	pass(w, 2000);
	assert_changed(&there, 0);
}

static void assert_names(struct world *w, const struct change *c, uint64_t id)
{
	char name[RAFT_ADDR_MAX + 32];

	(void)snprintf(name, sizeof name, "node %" PRIu64 " (%s", id, server_at(w, 1, id)->addr);
	assert_non_null(strstr(c->text, name));
}

/* Node 3 has died a moment ago: it still has a session, and the leader has just heard from it. */
static void no_change_leaves_the_live_voters_in_a_minority(void **state)
{
	static const enum raft_change changes[] = {RAFT_REMOVE, RAFT_DEMOTE};
	struct world *w = *state;
	struct change c;

	crash(w, 3);
	for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
		for (uint64_t id = 1; id <= 2; id++) {
			ask(w, 3 - id, changes[i], id, NULL, &c);
			pass(w, 3000);
			assert_changed(&c, EPERM);
			assert_true(server_at(w, 1, id)->voter);
			assert_names(w, &c, id);
			assert_names(w, &c, 3);
			assert_non_null(strstr(c.text, "members remove 3"));
		}
	}
	assert_int_equal(add(w, 2, "node4:7100"), 4); /* a learner does not count */
	remove_member(w, 3);
	remove_member(w, 2);
}

static void a_learner_that_has_just_died_is_not_promoted_into_a_minority(void **state)
{
	struct world *w = *state;
	struct change c;

	for (uint64_t id = 2; id <= 3; id++) {
		ask(w, 1, RAFT_DEMOTE, id, NULL, &c);
		pass(w, 1000);
		assert_changed(&c, 0);
	}
	crash(w, 3);
	ask(w, 1, RAFT_PROMOTE, 3, NULL, &c);
	pass(w, 3000);
	assert_changed(&c, EPERM);
	assert_int_equal(leader_of(w), 1);
}

/* Each of the two removals would be right without the other one. */
static void changes_at_the_same_time_are_checked_one_after_the_other(void **state)
{
	struct world *w = world_new(5);
	struct change first, second;

	(void)state;
	elect(w, 1);
	crash(w, 5);
	ask(w, 1, RAFT_REMOVE, 2, NULL, &first);
	pass(w, 1000);
	assert_changed(&first, 0);
	ask(w, 1, RAFT_DEMOTE, 3, NULL, &first);
	ask(w, 1, RAFT_DEMOTE, 4, NULL, &second);
	pass(w, 4000);
	assert_changed(&first, 0);
	assert_changed(&second, EPERM);
	world_free(w);
}

static void a_change_waits_for_a_voter_that_comes_back(void **state)
{
	struct world *w = *state;
	struct change c;

	isolate(w, 3);
	ask(w, 1, RAFT_REMOVE, 2, NULL, &c);
	pass(w, 1000);
	assert_int_equal(c.answers, 0);
	heal(w);
	pass(w, 1000);
	assert_changed(&c, 0);
}

static void report_stalled(struct world *w, uint64_t id, bool stalled)
{
	Wire__Condition condition = WIRE__CONDITION__INIT, *list = &condition;
	Wire__Health health = WIRE__HEALTH__INIT;
	char name[] = "stalled";

	condition.name = name;
	health.node = id;
	health.conditions = &list;
	health.n_conditions = stalled;
	conditions_from_wire(node_at(w, 1), &health, UINT64_MAX);
}

static void leader_stays_while_another_member_is_stalled(void **state)
{
	struct world *w = *state;
	struct change c;

	report_stalled(w, 3, true);
	ask(w, 1, RAFT_REMOVE, 1, NULL, &c);
	pass(w, 500);
	assert_changed(&c, EPERM);
	report_stalled(w, 3, false);
	ask(w, 1, RAFT_REMOVE, 1, NULL, &c);
	pass(w, 2000);
	assert_changed(&c, 0);
}

static void demoted_node_has_no_vote_until_it_is_promoted(void **state)
{
	struct world *w = *state;
	struct change c;

	ask(w, 2, RAFT_DEMOTE, 3, NULL, &c);
	pass(w, 5000); /* the leader promotes other learners by itself */
	assert_changed(&c, 0);
	assert_false(server_at(w, 1, 3)->voter);
	assert_int_not_equal(node_session(node_at(w, 3)), 0);
	ask(w, 3, RAFT_PROMOTE, 3, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	assert_true(server_at(w, 1, 3)->voter);
}

/* As `coordctl join --learner` does. */
static void node_can_be_demoted_before_it_starts(void **state)
{
	struct world *w = *state;
	struct change c;

	assert_int_equal(add(w, 3, "node4:7100"), 4);
	ask(w, 2, RAFT_DEMOTE, 4, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	join(w, 4);
	pass(w, 5000);
	assert_int_not_equal(node_session(node_at(w, 4)), 0);
	assert_false(server_at(w, 1, 4)->voter);
}

static void lock_often(struct world *w)
{
	for (unsigned i = 1; i <= 300; i++) {
		struct ask a;

		lock(w, 1, "x", i, EX, &a);
		settle(w);
		assert_answer(&a, ST_OK);
		unlock(w, 1, "x", i);
		settle(w);
	}
	pass(w, 500);
}

/* It applies no entry that names it. Its log must not grow for ever all the same. */
static void node_that_joins_by_a_snapshot_takes_its_own(void **state)
{
	struct world *w = *state;
	uint64_t installed;
	struct change c;

	w->options.delegation = false; /* so that locks fill the log */
	w->options.snapshot_log_bytes = 5000;
	w->options.raft.trailing_entries = 10;
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		restart(w, id);
	}
	(void)settled_leader(w);
	assert_int_equal(add(w, 1, "node4:7100"), 4);
	ask(w, 1, RAFT_DEMOTE, 4, NULL, &c);
	pass(w, 2 * TTL_MS);
	assert_changed(&c, 0);
	lock_often(w);
	join(w, 4);
	pass(w, 5000);
	installed = raft_snapshot_index(node_raft(node_at(w, 4)));
	assert_int_not_equal(installed, 0);
	lock_often(w);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 4))) > installed);
}

static void leader_demotes_itself_and_the_last_voter_stays(void **state)
{
	struct world *w = *state;
	struct change c;

	ask(w, 1, RAFT_DEMOTE, 1, NULL, &c);
	pass(w, 2000);
	assert_changed(&c, 0);
	assert_int_not_equal(leader_of(w), 1);
	ask(w, 1, RAFT_DEMOTE, leader_of(w), NULL, &c);
	pass(w, 2000);
	assert_changed(&c, 0);
	ask(w, 1, RAFT_DEMOTE, leader_of(w), NULL, &c);
	pass(w, 1000);
	assert_changed(&c, EPERM);
}

/* A script that got no answer repeats the request, and so does a node if the answer was lost. */
static void removing_once_more_is_no_error(void **state)
{
	struct world *w = *state;
	struct change once, again, never;

	ask(w, 2, RAFT_REMOVE, 3, NULL, &once);
	pass(w, 1000);
	assert_changed(&once, 0);
	ask(w, 2, RAFT_REMOVE, 3, NULL, &again);
	ask(w, 1, RAFT_REMOVE, 9, NULL, &never);
	pass(w, 1000);
	assert_changed(&again, 0);
	assert_changed(&never, ENOENT);
}

static void answer_to_a_demotion_or_promotion_may_be_lost(void **state)
{
	static const enum raft_change changes[] = {RAFT_DEMOTE, RAFT_PROMOTE};
	struct world *w = *state;
	struct change c;

	for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
		keep(w, 1, 2, WIRE__FRAME__BODY_MEMBER_CHANGED);
		ask(w, 2, changes[i], 3, NULL, &c);
		pass(w, 1000);
		assert_int_not_equal(n_kept(w, 1, 2), 0);
		lose(w, 1, 2);
		keep(w, 1, 2, 0);
		pass(w, 1000);
		assert_changed(&c, 0);
	}
}

static void answer_to_a_removal_may_be_lost(void **state)
{
	struct world *w = *state;
	struct change c;

	keep(w, 1, 2, WIRE__FRAME__BODY_MEMBER_CHANGED);
	ask(w, 2, RAFT_REMOVE, 3, NULL, &c);
	pass(w, 300);
	assert_int_equal(n_kept(w, 1, 2), 1);
	lose(w, 1, 2);
	keep(w, 1, 2, 0);
	pass(w, 1000);
	assert_changed(&c, 0);
}

/* A stream names its receiver, so those to several members at one address do not disturb each
 * other. */
static void replacement_takes_over_the_address(void **state)
{
	struct world *w = *state;
	char addr[RAFT_ADDR_MAX];
	struct change c;
	uint64_t id;

	(void)snprintf(addr, sizeof addr, "%s", server_at(w, 1, 3)->addr);
	ask(w, 1, RAFT_REMOVE, 3, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	assert_non_null(raft_config_find(&w->boxes[1].streams, 3)); /* it is told */
	id = add(w, 1, addr);
	assert_non_null(raft_config_find(&w->boxes[1].streams, 3));
	assert_non_null(raft_config_find(&w->boxes[1].streams, id));
	ask(w, 1, RAFT_REMOVE, id, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	assert_non_null(raft_config_find(&w->boxes[1].streams, id)); /* it is told too */
}

/* --- a removed node ---------------------------------------------------------------------- */

static void removed_node_learns_it_and_loses_its_session(void **state)
{
	struct world *w = *state;
	struct change c;
	struct ask held, wait;

	lock(w, 3, "x", 7, EX, &held);
	settle(w);
	lock(w, 2, "x", 8, EX, &wait);
	settle(w);
	ask(w, 3, RAFT_REMOVE, 3, NULL, &c);
	pass(w, 2 * TTL_MS);
	assert_changed(&c, 0);
	assert_null(server_at(w, 3, 3));
	assert_int_equal(w->boxes[3].lost, 1);
	assert_int_equal(node_session(node_at(w, 3)), 0);
	assert_answer(&wait, ST_OK);
	pass(w, 60000);
	assert_null(raft_config_find(&w->boxes[1].streams, 3)); /* no node keeps a stream to it */
	assert_int_equal(leader_of(w), 1);
}

/* It ends as soon as it has applied its removal, so it cannot ask the leader again. */
static void node_that_leaves_answers_without_the_leader(void **state)
{
	struct world *w = *state;
	struct change c;

	keep(w, 1, 3, WIRE__FRAME__BODY_MEMBER_CHANGED);
	ask(w, 3, RAFT_REMOVE, 3, NULL, &c);
	for (unsigned ms = 0; ms < TTL_MS && !w->boxes[3].stopped; ms++) {
		pass(w, 1);
	}
	assert_true(w->boxes[3].stopped);
	assert_int_not_equal(n_kept(w, 1, 3), 0);
	assert_changed(&c, 0);
	assert_int_equal(c.id, 3);
}

static void removed_node_restarts_and_stays_out(void **state)
{
	struct world *w = *state;
	struct change c;

	ask(w, 1, RAFT_REMOVE, 3, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	crash(w, 3);
	restart(w, 3);
	pass(w, 2 * TTL_MS);
	assert_int_equal(leader_of(w), 1);
	assert_null(state_session_of_node(node_state(node_at(w, 1)), 3));
}

static void one_turn(struct world *w, uint64_t id)
{
	tick(w, id);
	(void)disk_work(&w->boxes[id]);
	hand_over(w, id);
	flush(w, id);
}

/* A joining node applies the log from its beginning. A snapshot from before it was added would have
 * a configuration without the node. */
static void who_joins_takes_no_snapshot_of_before(void **state)
{
	struct world *w = *state;
	struct change c;
	uint64_t id;

	w->options.raft.append_entries_max = 1;
	w->options.raft.inflight_max = 1;
	for (id = 1; id <= 3; id++) {
		crash(w, id);
		restart(w, id);
	}
	(void)settled_leader(w);
	ask(w, 1, RAFT_REMOVE, 3, NULL, &c);
	pass(w, 1000);
	assert_changed(&c, 0);
	id = add(w, 1, "new:1");
	w->options.snapshot_log_bytes = 1;
	join(w, id);
	for (unsigned ms = 0; ms < 3000 && w->boxes[id].snapshot == NULL; ms++) {
		sleep_ms(w, 1);
		one_turn(w, 1);
		one_turn(w, 2);
		one_turn(w, id);
	}
	assert_non_null(w->boxes[id].snapshot);
	crash(w, id);
	restart(w, id);
	pass(w, 2 * TTL_MS);
	assert_false(w->boxes[id].stopped);
	assert_int_not_equal(node_session(node_at(w, id)), 0);
}

/* --- which directories are admitted ------------------------------------------------------ */

static void empty_directory_is_not_let_in_under_its_former_id(void **state)
{
	struct world *w = *state;

	crash(w, 3);
	wipe(w, 3);
	assert_false(node_admits(node_at(w, 1), 3, w->boxes[3].uuid));
	assert_false(node_admits(node_at(w, 2), 3, w->boxes[3].uuid));
	assert_false(node_admits(node_at(w, 2), 2, w->boxes[2].uuid)); /* node 2 itself */
	assert_true(node_admits(node_at(w, 2), 1, w->boxes[1].uuid));
}

/* Nodes 2 and 3 have an entry that node 1 has not; node 3 loses it, and node 2 is down. */
static void empty_directory_does_not_vote_after_a_restart_of_all(void **state)
{
	struct world *w = *state;
	struct ask ask;
	uint64_t term;

	elect(w, 2);
	isolate(w, 1);
	lock(w, 2, "x", 7, EX, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
	}
	heal(w);
	wipe(w, 3);
	restart(w, 1);
	term = raft_term(node_raft(node_at(w, 1)));
	restart(w, 3);
	pass(w, 10000);
	assert_int_equal(raft_term(node_raft(node_at(w, 1))), term); /* no node was elected */
	restart(w, 2);
	pass(w, 1000);
	assert_int_equal(leader_of(w), 2); /* the only node whose log has everything */
}

/* Node 3 may have acknowledged entries and voted, but node 1's log does not have its session. So
 * node 1 must remember on disk which directory it has admitted. */
static void empty_directory_is_not_let_in_after_a_restart_of_who_knew_it(void **state)
{
	struct world *w = *state;

	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		wipe(w, id);
	}
	restart(w, 1);
	assert_true(node_admits(node_at(w, 1), 3, w->boxes[3].uuid));
	crash(w, 1);
	wipe(w, 3); /* to yet another directory */
	w->boxes[3].uuid[0]++;
	restart(w, 1);
	assert_false(node_admits(node_at(w, 1), 3, w->boxes[3].uuid));
	w->boxes[3].uuid[0]--;
	assert_true(node_admits(node_at(w, 1), 3, w->boxes[3].uuid));
}

/* A node must not admit a directory that it cannot record on disk. */
static void who_cannot_be_remembered_is_not_let_in(void **state)
{
	struct world *w = *state;

	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		wipe(w, id);
	}
	w->boxes[1].owners_fail = true;
	restart(w, 1);
	assert_false(node_admits(node_at(w, 1), 3, w->boxes[3].uuid));
	assert_non_null(conditions_detail(node_at(w, 1), 1, PROBLEM_WRITE_FAILED));
	w->boxes[1].owners_fail = false;
	assert_true(node_admits(node_at(w, 1), 3, w->boxes[3].uuid));
}

int main(void)
{
#define AT(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
	const struct CMUnitTest tests[] = {
		AT(changes_asked_of_a_follower_are_made_by_the_leader),
		AT(the_number_of_a_node_that_never_ran_is_not_used_again),
		AT(a_lower_number_is_neither_added_nor_said_to_be_removed),
		cmocka_unit_test(a_snapshot_keeps_the_numbers_that_were_used),
		AT(changes_that_make_no_sense_are_refused),
		AT(nodes_that_join_at_once_get_an_id_each),
		AT(joining_once_more_gives_the_same_id),
		AT(a_node_that_joins_has_no_other_list),
		AT(id_is_given_when_it_is_committed),
		AT(change_goes_on_under_the_next_leader),
		AT(answer_to_a_former_process_is_not_taken_for_ours),
		AT(leader_removes_itself_and_answers),
		AT(no_change_leaves_the_live_voters_in_a_minority),
		AT(a_learner_that_has_just_died_is_not_promoted_into_a_minority),
		cmocka_unit_test(changes_at_the_same_time_are_checked_one_after_the_other),
		AT(a_change_waits_for_a_voter_that_comes_back),
		AT(leader_stays_while_another_member_is_stalled),
		AT(demoted_node_has_no_vote_until_it_is_promoted),
		AT(node_can_be_demoted_before_it_starts),
		AT(node_that_joins_by_a_snapshot_takes_its_own),
		AT(leader_demotes_itself_and_the_last_voter_stays),
		AT(removing_once_more_is_no_error),
		AT(answer_to_a_demotion_or_promotion_may_be_lost),
		AT(answer_to_a_removal_may_be_lost),
		AT(replacement_takes_over_the_address),
		AT(removed_node_learns_it_and_loses_its_session),
		AT(node_that_leaves_answers_without_the_leader),
		AT(removed_node_restarts_and_stays_out),
		AT(who_joins_takes_no_snapshot_of_before),
		AT(empty_directory_is_not_let_in_under_its_former_id),
		AT(empty_directory_does_not_vote_after_a_restart_of_all),
		AT(empty_directory_is_not_let_in_after_a_restart_of_who_knew_it),
		AT(who_cannot_be_remembered_is_not_let_in),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
