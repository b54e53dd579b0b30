/*
 * hangs_test.c - requests that hang are a problem on every node, and other waits are none.
 */
#include "tests/unit/node/queue_node_fixture.h"
#include "tests/unit/node/store_fixture.h"

#include "include/coordfs/cache.h"
#include "include/coordfs/problem.h"

#define REPORTED_MS 12500u /* the limit, and two checks */
#define NO_PROBLEM "\"total\":0"

static bool says(struct world *w, uint64_t id, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);

	return strstr(report, text) != NULL;
}

static void assert_all_report(struct world *w, const char *text)
{
	for (uint64_t id = 1; id <= 3; id++) {
		CLEANUP(freep) char *report = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

		if (strstr(report, text) == NULL) {
			fail_msg("node %" PRIu64 " lacks '%s': %s", id, text, report);
		}
	}
}

static void a_command_that_is_never_committed_fails_the_probes(void **state)
{
	struct world *w = *state;
	struct ask ask;

	elect(w, 1);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lock(w, 2, "a", 1, EX, &ask);
	pass(w, 9000);
	assert_all_report(w, NO_PROBLEM);
	assert_true(
		says(w, 2, CORE_REPORT_METRICS, "oldest_request_seconds{waits_for=\"log\"} 9."));
	pass(w, REPORTED_MS - 9000);
	assert_all_report(w, "on node 2, requests hang: the oldest has waited 1");
	assert_int_equal(core_obstacle(core_at(w, 2)), PROBLEM_REQUESTS_HANG);
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "\"blocked\":true"));
	assert_false(says(w, 3, CORE_REPORT_PROBLEMS, "\"blocked\""));
	assert_non_null(core_why_unready(core_at(w, 2)));
	assert_null(core_why_unready(core_at(w, 3)));
	(void)release(w, 2, 1);
	pass(w, 1500);
	assert_answer(&ask, ST_OK);
	assert_all_report(w, NO_PROBLEM);
	assert_null(core_why_unready(core_at(w, 2)));
}

static void ignore_answer(void *arg, enum status st, uint64_t file)
{
}

static void a_value_that_is_never_granted_leaves_the_probes_alone(void **state)
{
	struct world *w = *state;

	keep(w, 2, 1, WIRE__FRAME__BODY_CACHE_WANT);
	keep(w, 2, 3, WIRE__FRAME__BODY_CACHE_WANT);
	for (const char *name = "abcdefgh"; *name != '\0'; name++) {
		(void)core_cache_want(core_at(w, 2), CORE_CACHE_ROOT, (struct core_name){name, 1},
			true, ignore_answer, NULL);
	}
	pass(w, REPORTED_MS);
	assert_all_report(w, "for the machines that have or grant a value");
	assert_null(core_why_unready(core_at(w, 2)));
}

static void put_silently(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
}

static const char *store_is_down(void *ctx)
{
	return "connection refused";
}

static void a_silent_store_is_named_until_the_cause_is_known(void **state)
{
	struct world *w = *state;
	struct one o;

	w->boxes[2].env.store_put = put_silently;
	w->boxes[2].env.store_drop = env_drop;
	w->boxes[2].env.store_list = env_list;
	push_begin(w, 2, "a message that is worth the way to the store", &o);
	pass(w, REPORTED_MS);
	assert_all_report(w, " for Redis");
	w->boxes[2].env.store_fault = store_is_down;
	pass(w, 1100);
	assert_all_report(w, "\"total\":1,\"problems\":[{\"problem\":\"store_fault\"");
}

static void waits_for_a_holder_or_a_job_are_no_problem(void **state)
{
	struct world *w = *state;
	struct ask holder, waiter;
	struct one worker;

	lock(w, 1, "a", 1, EX, &holder);
	a_while(w);
	lock(w, 2, "a", 2, EX, &waiter);
	pop(w, 3, &worker);
	pass(w, 2 * REPORTED_MS);
	assert_waits(&waiter);
	assert_none(&worker);
	assert_all_report(w, NO_PROBLEM);
}

static void an_outage_and_its_end_are_no_hang(void **state)
{
	struct world *w = *state;
	struct ask ask;

	isolate(w, 2);
	lock(w, 2, "a", 1, EX, &ask);
	for (unsigned tenths = 0; tenths < 250; tenths++) {
		if (tenths == 200) {
			heal(w);
		}
		pass(w, 100);
		assert_false(says(w, 2, CORE_REPORT_PROBLEMS, "requests_hang"));
	}
	assert_answer(&ask, ST_OK);
}

static void a_broken_link_is_a_problem_on_every_machine(void **state)
{
	struct world *w = *state;

	elect(w, 1);
	start_client(w, 4, 1);
	cut(w, 2, 3);
	pass(w, 5000);
	assert_all_report(w, "member_unreachable");
	assert_true(says(w, 4, CORE_REPORT_PROBLEMS, "node 2 does not reach it at "));
	heal(w);
	pass(w, 1500);
	assert_all_report(w, NO_PROBLEM);
}

static uint64_t node_3_is_silent(void *ctx, uint64_t id)
{
	return id == 3 ? 6000 : 0;
}

static void an_open_connection_does_not_prove_that_a_follower_works(void **state)
{
	struct world *w = *state;

	elect(w, 1);
	w->boxes[2].env.silent_ms = node_3_is_silent;
	pass(w, 1500);
	assert_true(says(w, 2, CORE_REPORT_NODES, "\"state\":\"unreachable\""));
	assert_all_report(w, "member_unreachable");
}

static void keep_server(void *ctx, const char *why)
{
}

static void a_client_without_a_majority_calls_no_server_live(void **state)
{
	struct world *w = *state;

	start_client(w, 4, 1);
	pass(w, 1000);
	assert_true(says(w, 4, CORE_REPORT_NODES, "\"state\":\"live\""));
	w->boxes[4].env.server_leave = keep_server;
	crash(w, 2);
	crash(w, 3);
	pass(w, 1500);
	assert_false(says(w, 4, CORE_REPORT_NODES, "\"state\":\"live\""));
	assert_true(says(w, 4, CORE_REPORT_NODES, "\"state\":\"unknown\""));
	assert_false(says(w, 4, CORE_REPORT_METRICS, "coordfs_member_"));
}

static uint64_t nobody_is_silent(void *ctx, uint64_t id)
{
	return 0;
}

/* Its table of sessions is old, as that of a node which was removed while it was down. */
static void a_node_without_a_leader_calls_no_member_dead(void **state)
{
	struct world *w = *state;

	elect(w, 1);
	crash(w, 3);
	pass(w, REPORTED_MS);
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "member_dead"));
	crash(w, 1);
	pass(w, REPORTED_MS);
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "member_unreachable"));
	assert_false(says(w, 2, CORE_REPORT_PROBLEMS, "member_dead"));
	w->boxes[2].env.silent_ms = nobody_is_silent;
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "no_majority"));
	assert_false(says(w, 2, CORE_REPORT_PROBLEMS, "member_dead"));
}

#define hangs_test(test) cmocka_unit_test_setup_teardown(test, setup_nodes, teardown_nodes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		hangs_test(a_command_that_is_never_committed_fails_the_probes),
		hangs_test(a_value_that_is_never_granted_leaves_the_probes_alone),
		hangs_test(a_silent_store_is_named_until_the_cause_is_known),
		hangs_test(waits_for_a_holder_or_a_job_are_no_problem),
		hangs_test(an_outage_and_its_end_are_no_hang),
		hangs_test(a_broken_link_is_a_problem_on_every_machine),
		hangs_test(an_open_connection_does_not_prove_that_a_follower_works),
		hangs_test(a_client_without_a_majority_calls_no_server_live),
		hangs_test(a_node_without_a_leader_calls_no_member_dead),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
