/*
 * teams_test.c - the many objects of one team hide nothing of another in reports, and cost idle
 * clients and small writers nothing.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/base/base.h"

#define CLIENT 4

/* Push to the queues PREFIX0 and so on. */
static void push_to_many(struct world *w, const char *prefix, unsigned count, size_t bytes)
{
	static const char zeros[64 << 10];
	static struct one answers[1100];

	for (unsigned i = 0; i < count; i++) {
		const struct core_bytes message = {zeros, bytes};
		char name[32];

		(void)snprintf(name, sizeof name, "%s%u", prefix, i);
		answers[i] = (struct one){0};
		(void)core_queue_push(core_at(w, 1),
			&(struct core_push){.name = name_of(name), .messages = &message, .n = 1},
			on_done, &answers[i]);
	}
	flush(w, 1);
	a_while(w);
	assert_answer(&answers[count - 1], ST_OK);
}

static bool says(struct world *w, uint64_t id, enum core_report report, const char *text)
{
	CLEANUP(freep) char *said = core_report(core_at(w, id), report);

	return strstr(said, text) != NULL;
}

static void many_queues_leave_metrics_and_charts_to_another_team(void **state)
{
	struct world *w = *state;

	push_to_many(w, "team-a-", 10, 1);
	assert_true(says(w, 2, CORE_REPORT_METRICS, "coordfs_cut{series=\"queue\"} 0"));
	push_to_many(w, "team-a-", 1100, 1);
	pass(w, 21000);
	push_to_many(w, "team-b-", 3, 1);
	assert_true(says(w, 2, CORE_REPORT_METRICS, "coordfs_queue_depth{queue=\"team-b-2\"} 1"));
	assert_true(says(w, 2, CORE_REPORT_METRICS, "coordfs_cut{series=\"queue\"} 1"));
	pass(w, 21000);
	assert_true(says(w, 2, CORE_REPORT_PAST, "{\"id\":1103,"));
	assert_true(says(w, 2, CORE_REPORT_PAST, "\"cut\":true"));
}

static void many_stuck_locks_hide_no_alert_of_another_team(void **state)
{
	static struct ask asks[121][2];
	struct world *w = *state;

	node_at(w, 2)->o.worry_ms = 1000;
	for (unsigned i = 0; i < ARRAY_SIZE(asks); i++) {
		char name[32];

		(void)snprintf(name, sizeof name, "team-%c-%u", i < 120 ? 'a' : 'b', i);
		lock(w, 1, name, 2 * i + 1, EX, &asks[i][0]);
		lock(w, 1, name, 2 * i + 2, EX, &asks[i][1]);
	}
	pass(w, 3000);
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "\"name\":\"team-b-120\""));
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "\"cut\":true"));
	assert_true(says(w, 2, CORE_REPORT_METRICS, "lock=\"team-b-120\"} 1"));
	assert_true(says(w, 2, CORE_REPORT_METRICS, "coordfs_cut{series=\"problem\"} 1"));
}

static void the_status_names_the_token_whose_quota_is_full(void **state)
{
	static struct core_token tokens[] = {{1, "a"}, {2, "b"}};
	struct world *w = *state;

	assert_null(rights_add(&tokens[0].rights, "push:queues/a-"));
	assert_null(rights_add(&tokens[1].rights, "push:queues/b-"));
	tokens[0].rights.quota = tokens[1].rights.quota = 4096;
	core_set_bearers(core_at(w, 2), tokens, ARRAY_SIZE(tokens));
	push_to_many(w, "a-", 1, 4000);
	assert_true(says(w, 2, CORE_REPORT_METRICS, "{problem=\"token_quota\",token=\"a\"} 1"));
	assert_true(says(
		w, 2, CORE_REPORT_METRICS, "{problem=\"share_objects\",node=\"2\",token=\"a\"} 1"));
	assert_false(says(w, 2, CORE_REPORT_METRICS, "token=\"b\""));
	assert_true(says(w, 2, CORE_REPORT_PROBLEMS, "raise its quota"));
}

static size_t frames_in(struct world *w, uint64_t ms)
{
	const size_t before = w->n_frames;

	pass(w, ms);
	return w->n_frames - before;
}

static void a_client_asks_about_old_queues_only_for_a_reader(void **state)
{
	struct world *w = *state;
	size_t alone;

	start_client(w, CLIENT, 1);
	node_at(w, CLIENT)->o.worry_ms = 1000;
	for (uint64_t id = 1; id <= 3; id++) {
		node_at(w, id)->o.worry_ms = 3600000; /* the servers do not ask */
	}
	pass(w, 2000);
	alone = frames_in(w, 12000);
	push_to_many(w, "a-", 100, 1);
	pass(w, 5000);
	assert_in_range(frames_in(w, 12000), 1, alone + 50);
	assert_true(says(w, CLIENT, CORE_REPORT_PROBLEMS, "\"pending\":true"));
	pass(w, 200);
	assert_true(says(w, CLIENT, CORE_REPORT_PROBLEMS, "nobody reads it"));
	assert_false(says(w, CLIENT, CORE_REPORT_PROBLEMS, "\"pending\""));
	pass(w, 71000);
	assert_in_range(frames_in(w, 12000), 1, alone + 50);
}

static void snapshots_of_a_large_state_wait_for_a_long_log(void **state)
{
	struct world *w = world_new_small_log();
	unsigned snapshots = 0;

	elect(w, 1);
	push_to_many(w, "large-", 32, 64 << 10);
	(void)core_snapshot_take(core_at(w, 1));
	pass(w, 500);
	assert_true(w->boxes[1].snapshot_len > 2 << 20);
	for (unsigned i = 0; i < 50; i++) { /* 1.5 MB: each push exceeds the option */
		const uint64_t before = w->boxes[1].snapshot_index;

		push_to_many(w, "small-", 1, 30000);
		snapshots += w->boxes[1].snapshot_index != before;
	}
	assert_int_equal(snapshots, 1);
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(many_queues_leave_metrics_and_charts_to_another_team),
		queue_test(many_stuck_locks_hide_no_alert_of_another_team),
		queue_test(the_status_names_the_token_whose_quota_is_full),
		queue_test(a_client_asks_about_old_queues_only_for_a_reader),
		cmocka_unit_test(snapshots_of_a_large_state_wait_for_a_long_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
