/*
 * node_moves_test.c - members get new addresses, with and without a majority.
 */
#include "tests/unit/node/node_fixture.h"

#include <errno.h>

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

#define NO_ANSWER (-1)

static void on_answer(void *arg, int error, uint64_t id, const char *text)
{
	assert_int_equal(*(int *)arg, NO_ANSWER);
	*(int *)arg = error;
}

/* Returns the answer. */
static int move(struct world *w, uint64_t at, uint64_t id, const char *addr)
{
	int error = NO_ANSWER;

	notice(w, at);
	node_move_member(node_at(w, at), id, addr, on_answer, &error);
	flush(w, at);
	pass(w, 500);
	assert_int_not_equal(error, NO_ANSWER);
	return error;
}

static struct raft_server dialled(struct world *w, uint64_t at, uint64_t id)
{
	return *raft_config_find(&w->boxes[at].streams, id);
}

static const char *recorded(struct world *w, uint64_t at, uint64_t id)
{
	return raft_config_find(node_members(node_at(w, at)), id)->addr;
}

/* Node `by` sends a Hello to node `id`. Returns the move after which that one has arrived. */
static uint64_t greet(struct world *w, uint64_t by, uint64_t id, bool at_new_address)
{
	const struct raft_server told = dialled(w, by, id);

	notice(w, id);
	return node_told_move(node_at(w, id), &told, at_new_address);
}

static void lose_majority(struct world *w)
{
	isolate(w, 1);
	isolate(w, 2);
	pass(w, 2 * TTL_MS);
}

/* --- the address ------------------------------------------------------------------------- */

static void a_move_is_recorded_once_and_reaches_clients(void **state)
{
	struct world *w = *state;
	uint64_t last;

	start_client(w, 7, 1);
	(void)settled_leader(w);
	assert_int_equal(move(w, 2, 3, "new:1"), 0);
	for (uint64_t at = 1; at <= 3; at++) {
		assert_string_equal(recorded(w, at, 3), "new:1");
		assert_string_equal(dialled(w, at, 3).addr, "new:1");
	}
	assert_string_equal(dialled(w, 7, 3).addr, "new:1");
	last = raft_last_index(node_raft(node_at(w, 1)));
	assert_int_equal(move(w, 1, 3, "new:1"), 0);
	assert_int_equal(move(w, 1, 2, "node2:7100"), 0);
	assert_int_equal(raft_last_index(node_raft(node_at(w, 1))), last);
	assert_int_equal(move(w, 1, 9, "new:2"), ENOENT);
}

static void a_move_without_a_majority_outlasts_a_restart_and_is_recorded_later(void **state)
{
	struct world *w = *state;

	lose_majority(w);
	assert_int_equal(move(w, 2, 3, "new:1"), EINPROGRESS);
	crash(w, 2);
	restart(w, 2);
	assert_string_equal(dialled(w, 2, 3).addr, "new:1");
	assert_string_equal(recorded(w, 2, 3), "node3:7100");
	heal(w);
	pass(w, TTL_MS);
	for (uint64_t at = 1; at <= 3; at++) {
		assert_string_equal(recorded(w, at, 3), "new:1");
	}
}

static void servers_that_were_told_different_addresses_agree_on_one(void **state)
{
	struct world *w = *state;

	lose_majority(w);
	assert_int_equal(move(w, 1, 3, "one:1"), EINPROGRESS);
	assert_int_equal(move(w, 2, 3, "other:1"), EINPROGRESS);
	assert_int_equal(move(w, 3, 3, "one:1"), EINPROGRESS);
	assert_int_equal(dialled(w, 1, 3).move, dialled(w, 3, 3).move | RAFT_MOVE_WHILE_AWAY);
	assert_int_not_equal(dialled(w, 1, 3).move, dialled(w, 3, 3).move);
	assert_int_not_equal(dialled(w, 1, 3).move, dialled(w, 2, 3).move);
	heal(w);
	pass(w, TTL_MS);
	for (uint64_t at = 1; at <= 3; at++) {
		assert_string_equal(dialled(w, at, 3).addr, recorded(w, 1, 3));
	}
	assert_int_equal(move(w, 1, 3, "node3:7100"), 0); /* a later move wins */
	assert_string_equal(dialled(w, 2, 3).addr, "node3:7100");
}

static void a_move_that_cannot_be_saved_is_refused(void **state)
{
	struct world *w = *state;

	w->boxes[1].moves_fail = true;
	assert_int_equal(move(w, 1, 3, "new:1"), EIO);
	assert_string_equal(dialled(w, 1, 3).addr, "node3:7100");
	assert_int_equal(move(w, 2, 3, "new:1"), 0); /* node 1 follows, and saves it later */
	w->boxes[1].moves_fail = false;
	pass(w, TTL_MS);
	assert_non_null(raft_config_find(&w->boxes[1].moves, 3));
}

static void no_member_moves_beside_an_older_release(void **state)
{
	struct world *w = *state;

	crash(w, 2);
	opens_as_older_release(w, 2, 1, WIRE_FORMAT_MOVES - 1);
	assert_int_equal(move(w, 1, 3, "new:1"), EPERM);
	restart(w, 2);
	pass(w, 2 * TTL_MS);
	assert_int_equal(move(w, 1, 3, "new:1"), 0);
}

/* The format of the snapshot on the disk, which a release checks at its start. */
static uint32_t format_at_start(struct world *w, uint64_t id)
{
	crash(w, id);
	restart(w, id);
	return state_format(node_state(node_at(w, id)));
}

static void after_a_move_an_older_release_refuses_the_data_at_its_start(void **state)
{
	struct world *w = *state;

	crash(w, 3);
	assert_in_range(state_format(node_state(node_at(w, 1))), 0, WIRE_FORMAT_MOVES - 1);
	assert_int_equal(move(w, 2, 3, "new:1"), 0);
	restart(w, 3);
	pass(w, 1000);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_int_equal(format_at_start(w, id), WIRE_FORMAT_MOVES);
	}
}

static int change(struct world *w, enum raft_change what, uint64_t id, const char *addr)
{
	int error = NO_ANSWER;

	notice(w, 1);
	node_change_member(node_at(w, 1), what, id, addr, on_answer, &error);
	pass(w, 1000);
	assert_int_not_equal(error, NO_ANSWER);
	return error;
}

/* `coordd --replace` would remove the member that the answer names. */
static void an_address_that_two_members_have_names_neither(void **state)
{
	struct world *w = *state;

	assert_int_equal(move(w, 1, 2, "node3:7100"), 0);
	assert_int_equal(change(w, RAFT_ADD_LEARNER, 0, "node3:7100"), EPERM);
	assert_int_equal(move(w, 1, 3, "node2:7100"), 0);
	assert_int_equal(change(w, RAFT_ADD_LEARNER, 0, "node3:7100"), EEXIST);
}

static void a_new_directory_does_not_get_the_number_of_a_founder_by_its_address(void **state)
{
	struct world *w = world_new(3);

	crash(w, 3); /* before it has a session */
	elect(w, 1);
	assert_int_equal(change(w, RAFT_ADD_LEARNER, 0, "node3:7100"), EEXIST);
	world_free(w);
}

static void the_move_of_a_removed_member_is_forgotten(void **state)
{
	struct world *w = *state;

	assert_int_equal(move(w, 1, 3, "new:1"), 0);
	assert_int_equal(change(w, RAFT_REMOVE, 3, NULL), 0);
	assert_int_equal(move(w, 1, 2, "new:2"), 0);
	assert_int_equal(w->boxes[1].moves.n, 1);
}

/* --- the directory ----------------------------------------------------------------------- */

static void a_directory_arrives_only_where_it_is_dialled_and_saved(void **state)
{
	struct world *w = *state;

	assert_int_equal(move(w, 1, 3, "new:1"), 0);
	assert_int_equal(greet(w, 1, 3, false), 0);
	w->boxes[3].moves_fail = true;
	assert_int_equal(greet(w, 1, 3, true), 0);
	w->boxes[3].moves_fail = false;
	assert_int_equal(greet(w, 1, 3, true), dialled(w, 1, 3).move);
	pass(w, 500);
	crash(w, 3);
	restart(w, 3);
	assert_int_equal(dialled(w, 2, 3).arrived, dialled(w, 2, 3).move);
	assert_int_equal(greet(w, 2, 3, false), dialled(w, 2, 3).move);
	assert_false(w->boxes[3].fatal);
}

static unsigned n_condemned;

static void on_condemn(void *ctx)
{
	n_condemned++;
}

static void on_fatal(void *ctx, const char *text)
{
	assert_non_null(strstr(text, "this is a copy of node 3"));
	((struct box *)ctx)->fatal = true;
}

/* Not even at the address of a later move, as when a server is moved back. */
static void no_second_directory_arrives(void **state)
{
	struct world *w = *state;

	assert_int_equal(move(w, 1, 3, "new:1"), 0);
	assert_int_not_equal(greet(w, 1, 3, true), 0);
	pass(w, 500);
	crash(w, 3);
	assert_int_equal(move(w, 1, 3, "node3:7100"), 0);
	raft_config_fini(&w->boxes[3].moves); /* as in a copy from before the move */
	w->boxes[3].env.condemn = on_condemn;
	w->boxes[3].env.fatal = on_fatal;
	restart(w, 3);
	assert_int_equal(greet(w, 2, 3, true), 0);
	assert_int_equal(n_condemned, 1);
	assert_true(w->boxes[3].fatal);
}

int main(void)
{
#define AT(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
	const struct CMUnitTest tests[] = {
		AT(a_move_is_recorded_once_and_reaches_clients),
		AT(a_move_without_a_majority_outlasts_a_restart_and_is_recorded_later),
		AT(servers_that_were_told_different_addresses_agree_on_one),
		AT(a_move_that_cannot_be_saved_is_refused),
		AT(no_member_moves_beside_an_older_release),
		AT(after_a_move_an_older_release_refuses_the_data_at_its_start),
		AT(an_address_that_two_members_have_names_neither),
		cmocka_unit_test(
			a_new_directory_does_not_get_the_number_of_a_founder_by_its_address),
		AT(the_move_of_a_removed_member_is_forgotten),
		AT(a_directory_arrives_only_where_it_is_dialled_and_saved),
		AT(no_second_directory_arrives),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
