/*
 * readiness_test.c - the reports, the metric and /readyz agree on how many servers may fail.
 */
#include "tests/unit/node/node_fixture.h"

#include "common/format.h"
#include "core/reports/tolerance/readiness.h"
#include "include/coordfs/problem.h"

#define TOLD_MS 5000u /* a fault of a link has lasted, and was sent */
#define ENDED "coordd has ended for lack of room"

static bool forwarded[NODES_MAX][NODES_MAX];

static enum peer_fault env_fault(void *ctx, uint64_t id)
{
	return forwarded[((const struct box *)ctx)->id][id] ? PEER_FORWARDED : PEER_WELL;
}

static void forward(uint64_t a, uint64_t b, bool on)
{
	forwarded[a][b] = forwarded[b][a] = on;
}

static struct world *start(uint64_t n)
{
	struct world *w = world_new(n);

	memset(forwarded, 0, sizeof forwarded);
	for (uint64_t id = 1; id <= n; id++) {
		w->boxes[id].env.fault = env_fault;
	}
	elect(w, 1);
	pass_coarsely(w, 2000);
	return w;
}

static bool says(struct world *w, uint64_t id, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);

	return strstr(report, text) != NULL;
}

/* Asks all machines that run. `unready`: a part of each server's reason; NULL: they are ready. */
static void assert_all_say(struct world *w, unsigned tolerance, const char *unready)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		const char *why;

		if (w->boxes[id].node == NULL) {
			continue;
		}
		assert_true(says(w, id, CORE_REPORT_NODES,
			FORMAT(64, "\"failure_tolerance\":%u,", tolerance)));
		assert_true(says(w, id, CORE_REPORT_METRICS,
			FORMAT(64, "\ncoordfs_failure_tolerance %u\n", tolerance)));
		why = core_why_unready(core_at(w, id));
		if (unready == NULL) {
			assert_null(why);
		} else {
			assert_non_null(why);
			assert_non_null(strstr(why, unready));
		}
	}
}

static void only_a_cluster_of_two_is_never_ready(void **state)
{
	for (unsigned n = 1; n <= 5; n++) {
		struct world *w = start(n);

		assert_all_say(w, (n - 1) / 2, n == 2 ? "two voters" : NULL);
		world_free(w);
	}
}

static void a_full_disk_costs_one_server_and_stops_a_rollout_only_if_none_is_left(void **state)
{
	for (unsigned n = 1; n <= 5; n += 2) {
		struct world *w = start(n);

		node_low_space(node_at(w, n), true);
		pass_coarsely(w, 1100);
		assert_all_say(w, n == 5, n == 3 ? "cannot write" : NULL);
		node_low_space(node_at(w, n), false);
		pass_coarsely(w, 1100);
		assert_all_say(w, n / 2, NULL);
		world_free(w);
	}
}

/* No time passes, so the node derives none of its problems anew. */
/* Checks C16. */
static void only_a_problem_that_stops_the_log_costs_a_server(void **state)
{
	struct world *w = start(3);

	for (enum core_problem what = 0; what < PROBLEM_UNKNOWN; what++) {
		const bool stops_log = what == PROBLEM_DISK_FULL || what == PROBLEM_STALLED ||
				       what == PROBLEM_DIR_REMOVED || what == PROBLEM_DISK_HANGS;

		core_problem_set(core_at(w, 2), what, NULL);
		assert_int_equal(readiness_tolerance(node_at(w, 2)), stops_log ? 0 : 1);
		core_problem_clear(core_at(w, 2), what);
	}
	world_free(w);
}

static void a_dead_voter_costs_one_server_and_stops_a_rollout(void **state)
{
	struct world *w = start(5);

	crash(w, 5);
	pass_coarsely(w, 2 * TTL_MS);
	assert_all_say(w, 1, "does not reach every voter");
	restart(w, 5);
	pass_coarsely(w, 3000);
	assert_all_say(w, 2, NULL);
	world_free(w);
}

static void two_of_three_that_meet_through_the_third_cannot_spare_it(void **state)
{
	struct world *w = start(3);

	forward(2, 3, true);
	assert_non_null(core_why_unready(core_at(w, 2)));
	pass_coarsely(w, TOLD_MS);
	assert_all_say(w, 0, "only through");
	forward(2, 3, false);
	pass_coarsely(w, 1500);
	assert_all_say(w, 1, NULL);
	world_free(w);
}

/* Without nodes 1 and 2, node 5 reaches nobody. */
static void the_reports_of_several_members_about_one_add_up(void **state)
{
	struct world *w = start(5);

	forwarded[3][5] = true;
	pass_coarsely(w, TOLD_MS);
	assert_all_say(w, 2, "only through");
	forwarded[4][5] = true;
	pass_coarsely(w, TOLD_MS);
	assert_all_say(w, 1, "only through");
	world_free(w);
}

static void a_node_without_a_leader_spares_none(void **state)
{
	struct world *w = start(5);

	isolate(w, 5);
	pass_coarsely(w, TTL_MS);
	assert_true(says(w, 5, CORE_REPORT_NODES, "\"failure_tolerance\":0,"));
	world_free(w);
}

static void the_others_say_that_a_server_has_ended_for_lack_of_room_until_it_returns(void **state)
{
	struct world *w = start(3);

	keep(w, 3, 2, WIRE__FRAME__BODY_HEALTH); /* node 2 hears it from node 1 */
	node_ends_without_room(node_at(w, 3));
	settle(w);
	lose(w, 3, 2);
	(void)release(w, 3, 2);
	crash(w, 3);
	pass_coarsely(w, 30000);
	assert_true(says(w, 1, CORE_REPORT_PROBLEMS, ENDED));
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, ENDED));
	restart(w, 3);
	node_peer_up(node_at(w, 1), 3);
	pass_coarsely(w, 3000);
	assert_all_say(w, 1, NULL);
	crash(w, 3);
	pass_coarsely(w, 2 * TTL_MS);
	assert_true(says(w, 1, CORE_REPORT_PROBLEMS, "member_dead"));
	assert_false(says(w, 1, CORE_REPORT_PROBLEMS, ENDED));
	assert_false(says(w, 2, CORE_REPORT_PROBLEMS, ENDED));
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_cluster_of_two_is_never_ready),
		cmocka_unit_test(
			a_full_disk_costs_one_server_and_stops_a_rollout_only_if_none_is_left),
		cmocka_unit_test(only_a_problem_that_stops_the_log_costs_a_server),
		cmocka_unit_test(a_dead_voter_costs_one_server_and_stops_a_rollout),
		cmocka_unit_test(two_of_three_that_meet_through_the_third_cannot_spare_it),
		cmocka_unit_test(the_reports_of_several_members_about_one_add_up),
		cmocka_unit_test(a_node_without_a_leader_spares_none),
		cmocka_unit_test(
			the_others_say_that_a_server_has_ended_for_lack_of_room_until_it_returns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
