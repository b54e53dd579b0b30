/*
 * causes_test.c - each cause of a problem alone makes the status report it, and nothing else. The
 * cases come from the code's lists.
 */
#include "tests/unit/node/periodic_fixture.h"

#include <cjson/cJSON.h>

#include "common/format.h"
#include "core/reports/conditions.h"
#include "core/reports/hangs.h"
#include "ctl/cron/plan/plan.h"
#include "include/coordfs/problem_table.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/settings.h"
#include "tests/unit/node/store_fixture.h"

#define MIB (UINT64_C(1) << 20)

static bool says(struct world *w, uint64_t id, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);

	return strstr(report, text) != NULL;
}

static void assert_well(struct world *w, uint64_t id)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

	if (strstr(report, "\"total\":0") == NULL) {
		fail_msg("node %" PRIu64 " has a problem: %s", id, report);
	}
}

/* The node must report only this problem, with `text`. Returns the report, which the caller frees.
 */
static char *only_problem(struct world *w, uint64_t id, enum core_problem what, const char *text)
{
	const char *name = problem_row(what)->name;
	char *report = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

	if (strstr(report, FORMAT(128, "\"total\":1,\"problems\":[{\"problem\":\"%s\"", name)) ==
			NULL ||
		strstr(report, text) == NULL) {
		fail_msg("node %" PRIu64 " must report only %s, with '%s': %s", id, name, text,
			report);
	}
	assert_true(says(w, id, CORE_REPORT_METRICS, FORMAT(128, "{problem=\"%s\"", name)));
	return report;
}

static void assert_only(struct world *w, uint64_t id, enum core_problem what, const char *text)
{
	free(only_problem(w, id, what, text));
}

/* Each member of a list must have words of its own. `texts` is a set. */
static void assert_distinct(cJSON *texts, const char *report, const char *field)
{
	cJSON *json = cJSON_Parse(report);
	const cJSON *problem = cJSON_GetArrayItem(cJSON_GetObjectItem(json, "problems"), 0);
	const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(problem, field));

	assert_non_null(text);
	assert_false(cJSON_HasObjectItem(texts, text));
	(void)cJSON_AddTrueToObject(texts, text);
	cJSON_Delete(json);
}

/* --- problems of a machine ------------------------------------------------------------------ */

/* What the frame Health does. No time passes, so node 2 derives none of its problems anew. */
static void node_2_tells_node_3(struct world *w)
{
	Wire__Condition conditions[PROBLEMS_], *list[PROBLEMS_];
	Wire__Health health = WIRE__HEALTH__INIT;

	health.node = 2;
	health.conditions = list;
	health.n_conditions = conditions_to_wire(node_at(w, 2), conditions);
	for (size_t i = 0; i < health.n_conditions; i++) {
		list[i] = &conditions[i];
	}
	conditions_from_wire(node_at(w, 3), &health, UINT64_MAX);
}

static void each_problem_of_a_machine_reaches_the_others(void **state)
{
	struct world *w = *state;

	for (enum core_problem what = 0; what < PROBLEM_UNKNOWN; what++) {
		if (problem_row(what)->seen != SEEN_BY_MACHINE) {
			continue;
		}
		core_problem_set(core_at(w, 2), what, "the detail");
		node_2_tells_node_3(w);
		assert_only(w, 3, what, "\"on node 2, ");
		assert_only(w, 3, what, ": the detail\"");
		assert_int_equal(says(w, 3, CORE_REPORT_PROBLEMS, "\"grave\":true"),
			problem_row(what)->level == PROBLEM_CRITICAL);
		core_problem_clear(core_at(w, 2), what);
		node_2_tells_node_3(w);
		assert_well(w, 3);
	}
}

static void each_fault_of_the_disk_is_reported(void **state)
{
	static const struct {
		enum core_problem what;
		const char *text;
		bool low_space, lacks_inodes;
		uint64_t size, free;
		struct damage_report damage;
	} faults[] = {
		{PROBLEM_DISK_FULL, "", .low_space = true},
		{PROBLEM_DISK_FULL, "", .size = 9000 * MIB, .free = MIB - 1},
		{PROBLEM_DISK_FULL, ": no inode is free", .lacks_inodes = true},
		{PROBLEM_DISK_FILLING, "255 MiB are free", .size = 9000 * MIB, .free = 255 * MIB},
		{PROBLEM_DISK_FILLING, "24 MiB are free", .size = 100 * MIB, .free = 24 * MIB},
		{PROBLEM_DAMAGE, "1 place in backlog/\"", .damage.chunks = 1},
		{PROBLEM_DAMAGE, ": the snapshot\"", .damage.snapshot = true},
		{PROBLEM_STALLED, "", .damage.stalled = true},
	};
	struct node *n = node_at(*state, 2);

	for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
		n->low_space = faults[i].low_space;
		n->lacks_inodes = faults[i].lacks_inodes;
		n->disk_size = faults[i].size;
		n->disk_free = faults[i].free;
		n->damage = faults[i].damage;
		conditions_refresh(n);
		node_2_tells_node_3(*state);
		assert_only(*state, 3, faults[i].what, faults[i].text);
	}
}

static void each_certificate_is_reported_before_it_expires(void **state)
{
	cJSON *texts = cJSON_CreateObject();
	struct world *w = *state;

	for (enum core_certificate which = 0; which < CORE_CERTIFICATES_; which++) {
		CLEANUP(freep) char *report = NULL;

		core_certificate_expires(core_at(w, 2), which, w->now + 50 * HOUR_MS + HOUR_MS / 2);
		pass(w, 1100);
		report = only_problem(w, 3, PROBLEM_CERTIFICATE_EXPIRES, "-cert expires in ");
		assert_distinct(texts, report, "text");
		core_certificate_expires(core_at(w, 2), which, 0);
		pass(w, 1100);
		assert_well(w, 3);
	}
	cJSON_Delete(texts);
}

/* --- problems between machines -------------------------------------------------------------- */

static void each_setting_that_differs_is_reported(void **state)
{
	cJSON *names = cJSON_CreateObject();
	struct world *w = *state;

	for (enum core_setting differs = 0; differs < CORE_SETTINGS_; differs++) {
		CLEANUP(freep) char *report = NULL;

		for (enum core_setting which = 0; which < CORE_SETTINGS_; which++) {
			for (uint64_t id = 1; id <= 3; id++) {
				core_setting_is(core_at(w, id), which,
					which == differs && id == 2 ? 100 : which);
			}
		}
		pass_coarsely(w, 20000);
		report = only_problem(w, 3, PROBLEM_SETTINGS_DIFFER,
			"one on node 1, node 3; another on node 2\"");
		assert_distinct(names, report, "name");
	}
	cJSON_Delete(names);
}

static enum peer_fault fault_of_node_2;

static enum peer_fault env_fault(void *ctx, uint64_t id)
{
	return id == 2 ? fault_of_node_2 : PEER_WELL;
}

static void each_fault_of_a_connection_has_its_own_reason_and_advice(void **state)
{
	cJSON *texts = cJSON_CreateObject();
	struct world *w = *state;

	w->boxes[3].env.fault = env_fault;
	cut(w, 2, 3);
	for (fault_of_node_2 = 0; fault_of_node_2 < PEER_FAULTS_; fault_of_node_2++) {
		CLEANUP(freep) char *report = NULL;

		if (fault_of_node_2 == PEER_FORWARDED || fault_of_node_2 == PEER_UNDIALABLE) {
			continue; /* there is a stream */
		}
		report = only_problem(w, 3, PROBLEM_MEMBER_UNREACHABLE, "\"name\":\"2\"");
		assert_null(strchr(report, '%'));
		assert_distinct(texts, report, "text");
		assert_distinct(texts, report, "advice");
	}
	cJSON_Delete(texts);
}

/* --- cron ----------------------------------------------------------------------------------- */

/* coordctl and the nodes each have a list of these marks. */
static void each_warning_of_cron_has_its_own_text(void **state)
{
	cJSON *texts = cJSON_CreateObject();
	struct world *w = *state;
	const uint64_t dir = make(w, CORE_CACHE_ROOT, CRON_NAMED_DIR "shop", 0755);

	for (size_t i = 0; i < CRON_WARNINGS; i++) {
		const char *name = FORMAT(64, "host%s", cron_warning_marks[i]);
		const uint64_t file = make(w, dir, name, 0644);
		CLEANUP(freep) char *report = NULL;

		put_synced(w, file,
			"0\n{\"period\":0,\"token\":\"\",\"result\":\"done\",\"differs\":\"x\"}");
		report = only_problem(w, 3, PROBLEM_CRON_SCHEDULE, name);
		assert_non_null(strstr(report, "`coordctl cron list`"));
		assert_null(strstr(report, "disagree about its schedule"));
		assert_distinct(texts, report, "text");
		put_synced(w, file, "");
		assert_well(w, 3);
	}
	cJSON_Delete(texts);
}

/* --- requests that hang --------------------------------------------------------------------- */

static void ignore_pop(void *arg, enum status st)
{
}

static void put_silently(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
}

static void keep_from_node_2(struct world *w, int kind)
{
	keep(w, 2, 1, kind);
	keep(w, 2, 3, kind);
}

static void push_at_node_2(struct world *w, const char *queue, struct one *ret_one)
{
	static const char text[] = "a message that is worth the way to the store";
	const struct core_push push = {.name = name_of(queue),
		.messages = &(struct core_bytes){text, sizeof text},
		.n = 1};

	*ret_one = (struct one){0};
	(void)core_queue_push(core_at(w, 2), &push, on_done, ret_one);
	a_while(w);
}

/* Make a request of node 2 wait. Of eight names, some have another node as their owner or home. */
static void hang(struct world *w, enum wait_kind kind)
{
	static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
	static struct one ones[ARRAY_SIZE(names)];
	static struct ask ask;

	switch (kind) {
	case WAIT_LOG:
		keep_from_node_2(w, WIRE__FRAME__BODY_PROPOSE);
		lock(w, 2, "a", 1, EX, &ask);
		return;
	case WAIT_STORE:
		w->boxes[2].env.store_put = put_silently;
		w->boxes[2].env.store_drop = env_drop;
		w->boxes[2].env.store_list = env_list;
		push_at_node_2(w, "a", ones);
		return;
	case WAIT_WRITE_BACK:
		ones[1].file = create(w, 2, "a", false);
		put(w, 2, ones[1].file, "text");
		keep_from_node_2(w, WIRE__FRAME__BODY_PROPOSE);
		sync_begin(w, 2, ones[1].file, ones);
		return;
	case WAIT_VALUE:
		keep_from_node_2(w, WIRE__FRAME__BODY_CACHE_WANT);
		for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
			read_begin(w, 2, names[i], &ones[i]);
		}
		return;
	case WAIT_QUEUE:
		keep_from_node_2(w, WIRE__FRAME__BODY_QUEUE_WANT);
		for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
			struct core_queue_info info;

			push_at_node_2(w, names[i], ones);
			assert_true(core_queue_find(core_at(w, 2), name_of(names[i]), &info));
			if (info.owner != 2) {
				(void)core_queue_pop(
					core_at(w, 2), info.queue, false, ignore_pop, NULL);
			}
		}
		return;
	case WAIT_DELEGATION:
		lock(w, 3, "a", 1, EX, &ask);
		settle(w);
		unlock(w, 3, "a", 1);
		keep(w, 3, 1, WIRE__FRAME__BODY_PROPOSE);
		lock(w, 2, "a", 2, EX, &ask);
		return;
	case WAIT_KINDS_:
		break;
	}
	UNREACHABLE();
}

static void each_kind_of_wait_is_measured_and_reported(void **state)
{
	for (enum wait_kind kind = 0; kind < WAIT_KINDS_; kind++) {
		struct world *w = world_new_with(3, kind == WAIT_DELEGATION);
		const char *series = FORMAT(
			128, "oldest_request_seconds{waits_for=\"%s\"} 1.", hangs_label(kind));

		elect(w, 1);
		hang(w, kind);
		pass_coarsely(w, 1100);
		if (!says(w, 2, CORE_REPORT_METRICS, series)) {
			fail_msg("the metrics lack %s", series);
		}
		pass_coarsely(w, 11500);
		assert_true(says(w, 1, CORE_REPORT_PROBLEMS, "on node 2, requests hang"));
		world_free(w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(each_problem_of_a_machine_reaches_the_others),
		cache_test(each_fault_of_the_disk_is_reported),
		cache_test(each_certificate_is_reported_before_it_expires),
		cache_test(each_setting_that_differs_is_reported),
		cache_test(each_fault_of_a_connection_has_its_own_reason_and_advice),
		cache_test(each_warning_of_cron_has_its_own_text),
		cmocka_unit_test(each_kind_of_wait_is_measured_and_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
