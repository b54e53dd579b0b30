/*
 * comparison_test.c - which server reports that its data differs, and for how long.
 */
#include "core/state/internal.h" /* first: it configures uthash */

#include "core/node/internal.h"
#include "core/reports/conditions.h"
#include "tests/unit/node/node_fixture.h"

#define REPEAT_MS 60000u /* as in comparison.c */
#define TIED "values; " DETAIL_NO_MAJORITY

static int setup(void **state)
{
	struct world *w = world_new(3);

	elect(w, 1);
	pass(w, 2000);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

/* A second call undoes it. */
static void change_value(struct world *w, uint64_t id)
{
	node_at(w, id)->state->values->uid ^= 1;
}

static void compare(struct world *w, uint64_t id)
{
	const struct comparison *c = &node_at(w, id)->own->comparison;

	comparison_request(node_at(w, id));
	for (int steps = 0; c->due || c->running; steps++) {
		assert_in_range(steps, 0, 200);
		pass(w, 100);
	}
}

static void assert_detail(struct world *w, uint64_t id, const char *expected)
{
	const char *detail = core_problem_detail(core_at(w, id), PROBLEM_STATE_DIFFERS);

	assert_string_equal(detail != NULL ? detail : "", expected);
}

static void assert_reported(struct world *w, uint64_t id, const char *text)
{
	CLEANUP(freep) char *report = NULL;

	pass(w, 1100);
	report = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);
	if (strstr(report, text) == NULL) {
		fail_msg("'%s' is not in %s", text, report);
	}
}

static void all_nodes_name_the_odd_server_whoever_has_asked(void **state)
{
	struct world *w = *state;

	for (uint64_t asker = 1; asker <= 3; asker++) {
		change_value(w, 3);
		compare(w, asker);
		assert_detail(w, 1, "");
		assert_detail(w, 2, "");
		assert_reported(w, 1,
			"\"grave\":true,\"text\":\"on node 3, the data differs from that of other "
			"servers: values\"");
		assert_reported(w, 2, "and replace the server");
		change_value(w, 3);
		compare(w, 3);
		assert_detail(w, 3, "");
	}
}

static void an_odd_leader_steps_down(void **state)
{
	struct world *w = *state;

	change_value(w, 1);
	compare(w, 2);
	assert_int_not_equal(settled_leader(w), 1);
	elect(w, 1);
	pass_coarsely(w, REPEAT_MS + 5000);
	assert_int_not_equal(settled_leader(w), 1);
	assert_detail(w, 1, "values");
}

/* It would send its snapshot to the third server when that returns. */
static void an_odd_server_does_not_lead_while_another_is_away(void **state)
{
	struct world *w = *state;

	change_value(w, 3);
	compare(w, 2);
	crash(w, 1);
	if (settled_leader(w) == 2) {
		assert_int_equal(raft_transfer(node_at(w, 2)->raft, 3, w->now), 0);
	}
	pass(w, 6000);
	assert_int_equal(settled_leader(w), 2);
}

static void two_servers_cannot_tell_which_is_odd_until_a_third_is_back(void **state)
{
	struct world *w = *state;

	crash(w, 2);
	change_value(w, 3);
	compare(w, 1);
	assert_detail(w, 1, TIED);
	assert_detail(w, 3, TIED);
	assert_reported(w, 1, "on node 1 and node 3, ");
	assert_reported(w, 1, "replace no server yet");
	restart(w, 2);
	pass_coarsely(w, REPEAT_MS + 5000);
	assert_detail(w, 1, "");
	assert_detail(w, 2, "");
	assert_detail(w, 3, "values");
}

static void a_server_that_is_known_to_be_odd_accuses_nobody(void **state)
{
	struct world *w = *state;

	change_value(w, 3);
	compare(w, 1);
	crash(w, 2);
	compare(w, 1);
	compare(w, 3);
	assert_detail(w, 1, "");
	assert_detail(w, 3, "values");
}

static void silence_neither_raises_the_problem_nor_ends_it(void **state)
{
	struct world *w = *state;

	change_value(w, 3);
	keep(w, 1, 3, WIRE__FRAME__BODY_SLICE_DIGEST);
	keep(w, 2, 3, WIRE__FRAME__BODY_SLICE_DIGEST);
	compare(w, 3);
	assert_detail(w, 3, "");
	compare(w, 1);
	change_value(w, 3);
	compare(w, 3);
	assert_detail(w, 3, "values");
}

static void a_late_or_repeated_digest_does_not_count(void **state)
{
	struct world *w = *state;

	keep(w, 2, 1, WIRE__FRAME__BODY_SLICE_DIGEST);
	comparison_request(node_at(w, 1));
	for (int steps = 0; steps < 25 * DIGEST_PARTS; steps++) {
		pass(w, 100);
		give_copies(w, 2, 1);
		give_copies(w, 2, 1);
		assert_in_range(node_at(w, 1)->own->comparison.round.n_digests, 1, 3);
	}
	assert_int_equal(n_kept(w, 2, 1), DIGEST_PARTS);
	assert_reported(w, 1, "\"total\":0");
}

static void a_server_of_an_older_release_takes_no_part(void **state)
{
	struct world *w = *state;
	const struct node *n = node_at(w, 1);
	const uint32_t format = state_format(n->state);
	uint64_t index;

	for (uint64_t id = 2; id <= 3; id++) {
		member_find(n->state, id)->applies = WIRE_FORMAT_COMPARISON - 1;
	}
	change_value(w, 3);
	index = state_index(n->state);
	comparison_request(node_at(w, 1));
	pass(w, 1000);
	assert_int_equal(state_index(n->state), index);

	member_find(n->state, 2)->applies = WIRE_FORMAT_COMPARISON;
	pass(w, 1000);
	assert_int_equal(n->own->comparison.n_compared, DIGEST_LOCKS + 1);
	assert_int_equal(state_format(n->state), format);
	assert_reported(w, 1, "\"total\":0");
}

static void a_server_is_asked_only_for_the_parts_that_its_release_knows(void **state)
{
	struct world *w = *state;
	const struct node *n = node_at(w, 1);
	const uint64_t index = state_index(n->state);

	for (uint64_t id = 2; id <= 3; id++) {
		member_find(n->state, id)->applies = WIRE_FORMAT_COMPARISON;
	}
	compare(w, 1);
	assert_int_equal(state_index(n->state), index + DIGEST_LOCKS + 1);
	assert_true(n->own->comparison.in_doubt[DIGEST_BYTES]);

	member_find(n->state, 2)->applies = WIRE_FORMAT_MORE_PARTS;
	compare(w, 1);
	assert_int_equal(n->own->comparison.n_compared, DIGEST_PARTS);
	assert_int_equal(n->own->comparison.round.n_digests, 2);
}

static void servers_compute_nothing_for_a_client(void **state)
{
	Wire__StateSlice slice = WIRE__STATE_SLICE__INIT;
	Wire__QueueAck ack = WIRE__QUEUE_ACK__INIT;
	struct world *w = *state;
	uint64_t seq;

	start_client(w, 4, 1);
	pass(w, 1000);
	keep(w, 1, 4, WIRE__FRAME__BODY_SLICE_DIGEST);
	slice.size = UINT32_MAX;
	ack.compare = &slice;
	seq = submit_command(node_at(w, 4), WIRE_COMMAND(QUEUE_ACK, queue_ack, &ack), NULL);
	pass(w, 500);
	assert_int_equal(state_session_of_node(node_at(w, 1)->state, 4)->last_seq, seq);
	assert_int_equal(n_kept(w, 1, 4), 0);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(all_nodes_name_the_odd_server_whoever_has_asked),
		TEST(an_odd_leader_steps_down),
		TEST(an_odd_server_does_not_lead_while_another_is_away),
		TEST(two_servers_cannot_tell_which_is_odd_until_a_third_is_back),
		TEST(a_server_that_is_known_to_be_odd_accuses_nobody),
		TEST(silence_neither_raises_the_problem_nor_ends_it),
		TEST(a_late_or_repeated_digest_does_not_count),
		TEST(a_server_of_an_older_release_takes_no_part),
		TEST(a_server_is_asked_only_for_the_parts_that_its_release_knows),
		TEST(servers_compute_nothing_for_a_client),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
