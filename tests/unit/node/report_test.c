/*
 * report_test.c - status/locks when the table is too large to be listed in full; members that are
 * not reached, in status/nodes and in the log; status/problems and status/past.
 */
#include "tests/unit/node/node_fixture.h"

#include <cjson/cJSON.h>

#include "include/coordfs/problem.h"

#define LOCKS 110
#define HOLDERS 101 /* of each lock */

static struct ask asks[LOCKS * HOLDERS];

static void take_all(struct world *w)
{
	for (size_t i = 0; i < LOCKS; i++) {
		char name[16];

		(void)snprintf(name, sizeof name, "lock%zu", i);
		for (size_t k = 0; k < HOLDERS; k++) {
			size_t at = i * HOLDERS + k;

			ask_and_keep_the_turn(w, 1, name, at + 1, SH, &asks[at]);
		}
		flush(w, 1);
		settle(w);
	}
}

static const cJSON *lock_at(const cJSON *root, int i)
{
	return cJSON_GetArrayItem(cJSON_GetObjectItem(root, "locks"), i);
}

static int listed(const cJSON *lock)
{
	return cJSON_GetArraySize(cJSON_GetObjectItem(lock, "holders"));
}

/* A program that reads the list each second must not keep the node from its work. */
static void not_all_holders_are_listed(void **state)
{
	struct world *w = world_new(1);
	int total = 0;
	cJSON *root;
	char *text;

	(void)state;
	elect(w, 1);
	take_all(w);
	text = core_report(core_at(w, 1), CORE_REPORT_LOCKS);
	root = cJSON_Parse(text);
	assert_int_equal(cJSON_GetObjectItem(root, "total")->valueint, LOCKS);
	assert_int_equal(listed(lock_at(root, 0)), 100);
	assert_int_equal(listed(lock_at(root, LOCKS - 1)), 1);
	assert_int_equal(
		cJSON_GetObjectItem(lock_at(root, LOCKS - 1), "n_holders")->valueint, HOLDERS);
	for (int i = 0; i < LOCKS; i++) {
		total += listed(lock_at(root, i));
	}
	assert_int_equal(total, 10000 + LOCKS - 100);
	cJSON_Delete(root);
	free(text);
	world_free(w);
}

static size_t n_nodes;

static void *count_node(size_t size)
{
	n_nodes++;
	return malloc(size);
}

/* A tree with a node for each field would take most of the turn. */
static void long_reports_build_no_tree(void **state)
{
	static const enum core_report reports[] = {
		CORE_REPORT_LOCKS, CORE_REPORT_QUEUES, CORE_REPORT_CACHE};
	struct world *w = world_new(1);

	elect(w, 1);
	ask_and_keep_the_turn(w, 1, "lock", 1, SH, &asks[0]);
	flush(w, 1);
	settle(w);
	for (size_t i = 0; i < ARRAY_SIZE(reports); i++) {
		cJSON *root;
		char *text;

		n_nodes = 0;
		cJSON_InitHooks(&(cJSON_Hooks){count_node, free});
		text = core_report(core_at(w, 1), reports[i]);
		assert_int_equal(n_nodes, 0);
		root = cJSON_ParseWithOpts(text, NULL, true);
		cJSON_InitHooks(NULL);
		assert_non_null(root);
		assert_true(n_nodes > 0);
		cJSON_Delete(root);
		free(text);
	}
	world_free(w);
}

/* --- members that are not reached ----------------------------------------------------------- */

/* Lines that node 1 has logged about its peers. */
struct said {
	unsigned missed;
	unsigned reached;
	unsigned other_lists;
	char last[1024];
};

static void hear(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	struct said *s = ctx;

	if (strcmp(event, "peer.not_reached") == 0) {
		assert_int_equal(level, TRACE_WARN);
		s->missed++;
		(void)snprintf(s->last, sizeof s->last, "%s", kv);
	}
	s->reached += strcmp(event, "peer.reached") == 0;
	s->other_lists += strcmp(event, "peer.other_list") == 0;
}

static void log_to(struct world *w, struct said *s)
{
	crash(w, 1);
	w->boxes[1].env.trace = (struct tracer){.emit = hear, .ctx = s, .max = TRACE_INFO};
	restart(w, 1);
}

static struct world *world_that_logs(struct said *s)
{
	struct world *w = world_new(3);

	log_to(w, s);
	elect(w, 1);
	return w;
}

static void assert_reason(struct world *w, int id, const char *reason, const char *advice)
{
	char *text = core_report(core_at(w, 1), CORE_REPORT_NODES);
	cJSON *root = cJSON_Parse(text);
	const cJSON *row = cJSON_GetArrayItem(cJSON_GetObjectItem(root, "nodes"), id - 1);

	assert_int_equal(cJSON_IsTrue(cJSON_GetObjectItem(row, "reachable")), reason == NULL);
	if (reason == NULL) {
		assert_null(cJSON_GetObjectItem(row, "reason"));
	} else {
		assert_string_equal(cJSON_GetObjectItem(row, "reason")->valuestring, reason);
		assert_string_equal(cJSON_GetObjectItem(row, "advice")->valuestring, advice);
	}
	cJSON_Delete(root);
	free(text);
}

static void a_missing_member_is_told_once_with_the_next_step(void **state)
{
	struct said s = {0};
	struct world *w = world_that_logs(&s);

	(void)state;
	assert_reason(w, 2, NULL, NULL);
	crash(w, 2);
	pass(w, 2500);
	assert_reason(w, 2, "connection refused",
		"start coordd there, or open port 7100 in its firewall");
	assert_int_equal(s.missed, 0); /* a restart of a node is no news */
	pass(w, 1000);
	assert_int_equal(s.missed, 1);
	assert_non_null(strstr(s.last, "id=2 addr=node2:7100 reason=\"connection refused\""));
	pass(w, 20000);
	assert_int_equal(s.missed, 1);
	assert_int_equal(s.reached, 0);
	restart(w, 2);
	pass(w, 1000);
	assert_int_equal(s.reached, 1);
	assert_reason(w, 2, NULL, NULL);
	world_free(w);
}

static void a_member_that_comes_and_goes_is_no_news(void **state)
{
	struct said s = {0};
	struct world *w = world_that_logs(&s);

	(void)state;
	for (int i = 0; i < 5; i++) {
		cut(w, 1, 3);
		pass(w, 2000);
		assert_reason(w, 3, "connection timed out",
			"check that its machine runs, and open port 7100 in its firewall");
		heal(w);
		pass(w, 1000);
	}
	assert_int_equal(s.missed, 0);
	assert_int_equal(s.reached, 0);
	world_free(w);
}

/* Node 3 was told that there are only nodes 1 and 3. */
static void lists_of_nodes_that_differ_are_told(void **state)
{
	struct said s = {0};
	struct world *w = world_new(3);
	struct raft_config *list = &w->boxes[3].boot;
	char *text;

	(void)state;
	log_to(w, &s);
	crash(w, 3);
	list->servers[1] = list->servers[2];
	list->n = 2;
	restart(w, 3);
	elect(w, 1);
	pass(w, 5000);
	text = core_report(core_at(w, 1), CORE_REPORT_NODES);
	assert_non_null(strstr(text, "another list of nodes"));
	assert_non_null(strstr(strstr(text, "\"id\":3"), "another list of nodes"));
	assert_int_equal(s.other_lists, 1);
	free(text);
	world_free(w);
}

/* --- problems --------------------------------------------------------------------------------- */

static bool reports(struct world *w, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, 1), which);

	return strstr(report, text) != NULL;
}

static void a_missing_feature_of_the_kernel_is_a_problem(void **state)
{
	struct world *w = world_new(1);

	(void)state;
	core_kernel_lacks(core_at(w, 1), PROBLEM_NO_DESCENDANTS);
	assert_true(reports(w, CORE_REPORT_PROBLEMS, "\"kind\":\"kernel\",\"grave\":true"));
	assert_true(reports(w, CORE_REPORT_PROBLEMS, "\"advice\":\"use Linux 5.14 or later"));
	assert_false(reports(w, CORE_REPORT_PROBLEMS, "exit status"));
	world_free(w);
}

/* The page was green while a deploy waited, a node was dead and a disk was full. */
static void what_people_should_look_at_is_reported(void **state)
{
	static const char deploy[] = "\"kind\":\"lock\",\"grave\":false,\"name\":\"deploy\"";
	static const char node[] = "\"kind\":\"node\",\"grave\":true,\"name\":\"3\"";
	struct world *w = world_new(3);
	struct ask a, b;

	(void)state;
	elect(w, 1);
	pass(w, 1000);
	assert_true(reports(w, CORE_REPORT_PROBLEMS, "\"total\":0"));
	lock(w, 1, "deploy", 1, EX, &a);
	lock(w, 2, "deploy", 2, EX, &b);
	pass(w, 100000);
	assert_false(reports(w, CORE_REPORT_PROBLEMS, deploy));
	pass(w, 30000);
	assert_waits(&b);
	assert_true(reports(w, CORE_REPORT_PROBLEMS, deploy));
	assert_true(reports(w, CORE_REPORT_PAST, "\"waits\":[0,1,1,1,1,1,1]"));
	node_low_space(node_at(w, 1), true);
	assert_true(reports(w, CORE_REPORT_PROBLEMS, "\"kind\":\"disk\""));
	assert_false(reports(w, CORE_REPORT_PROBLEMS, node));
	crash(w, 3);
	pass(w, 10000);
	assert_true(reports(w, CORE_REPORT_PROBLEMS, node));
	crash(w, 2);
	pass(w, 10000);
	assert_true(reports(w, CORE_REPORT_PROBLEMS, "no majority of the nodes answers"));
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(not_all_holders_are_listed),
		cmocka_unit_test(long_reports_build_no_tree),
		cmocka_unit_test(a_missing_member_is_told_once_with_the_next_step),
		cmocka_unit_test(a_member_that_comes_and_goes_is_no_news),
		cmocka_unit_test(lists_of_nodes_that_differ_are_told),
		cmocka_unit_test(a_missing_feature_of_the_kernel_is_a_problem),
		cmocka_unit_test(what_people_should_look_at_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
