/*
 * cron_watchdog_test.c - the deadline of a job, and when its passing raises an alarm.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/cron/state.h"
#include "ctl/cron/watchdog.h"
#include "include/coordfs/util.h"

#define CHILD 7
#define OTHER_CHILD 8
#define PATIENCE_S (CRON_PATIENCE_MS / 1000)

static void hear(struct cron_watchdog *w, enum cron_wish_kind kind, int64_t time, pid_t turn)
{
	const struct cron_wish wish = {CHILD, .kind = kind, .time = time,
		.at_ms = time != CRON_NEVER ? (uint64_t)time * 1000 : UINT64_MAX};

	cron_watchdog_hear(w, &wish, turn);
}

static enum cron_watchdog_step check(struct cron_watchdog *w, uint64_t now)
{
	return cron_watchdog_check(w, now * 1000, now * 1000);
}

static void each_kind_of_due_run_has_a_deadline(void **state)
{
	static const struct {
		struct cron_state s;
		int64_t deadline;
	} rows[] = {
		{{.next = 0}, CRON_NEVER},
		{{.next = 100, .grace_s = 10}, 111},
		{{.next = 100, .paused = true}, CRON_NEVER},
		{{.next = 100, .retry_at = 50}, 51},
		{{.paused = true, .requested = true, .requested_at = 50}, 51},
		{{.next = 100, .requested = true, .requested_at = 50, .last.result = CRON_RUNNING},
			101},
		{{.next = 100, .requested = true, .requested_at = 50, .awaited_token = 1}, 101},
		{{.next = 100, .missed = 50}, 51},
		{{.next = 100, .missed = 50, .notified_missed = 50}, 101},
		{{.next = 100, .missed = 100, .notified_missed = 100}, CRON_NEVER},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(cron_deadline(&rows[i].s), rows[i].deadline);
	}
}

/* Checks L11. */
static void only_progress_keeps_the_alarm_off(void **state)
{
	static const struct {
		int64_t time;
		enum cron_wish_kind kind;
		pid_t turn;
		enum cron_watchdog_step step;
	} rows[] = {
		{100, CRON_RECORDED, CHILD, CRON_RAISE_ALARM},
		{200, CRON_ESTIMATED, 0, CRON_RAISE_ALARM},
		{200, CRON_RECORDED, OTHER_CHILD, CRON_RAISE_ALARM},
		{200, CRON_RECORDED, CHILD, CRON_WATCH_ON},
		{200, CRON_RECORDED, 0, CRON_WATCH_ON},
		{CRON_NEVER, CRON_RECORDED, OTHER_CHILD, CRON_WATCH_ON},
		{100, CRON_NOTIFYING, OTHER_CHILD, CRON_WATCH_ON},
		{50, CRON_NOTIFYING, OTHER_CHILD, CRON_RAISE_ALARM},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct cron_watchdog w = {0};

		hear(&w, CRON_RECORDED, 100, 0);
		assert_int_equal(check(&w, 99), CRON_WATCH_ON);
		assert_int_equal(check(&w, 100), CRON_CHECK_AGAIN);
		hear(&w, rows[i].kind, rows[i].time, rows[i].turn);
		assert_int_equal(check(&w, 100 + PATIENCE_S - 1), CRON_WATCH_ON);
		assert_int_equal(check(&w, 100 + PATIENCE_S), rows[i].step);
	}
}

static void an_estimate_raises_the_alarm_and_starts_no_turn(void **state)
{
	struct cron_watchdog w = {0};

	assert_int_equal(check(&w, 1), CRON_WATCH_ON);
	hear(&w, CRON_ESTIMATED, 100, 0);
	assert_int_equal(check(&w, 100), CRON_WATCH_ON);
	assert_int_equal(check(&w, 100 + PATIENCE_S), CRON_RAISE_ALARM);
}

static void the_sleep_of_a_machine_raises_no_alarm(void **state)
{
	struct cron_watchdog w = {0};

	hear(&w, CRON_RECORDED, 100, 0);
	assert_int_equal(check(&w, 100), CRON_CHECK_AGAIN);
	assert_int_equal(cron_watchdog_check(&w, 9000000, 101000), CRON_WATCH_ON);
}

static void a_long_list_of_jobs_counts_the_rest(void **state)
{
	struct cron_name_list list = {"none"};
	char end[32];
	int shown = 0;

	for (int i = 0; i < CRON_JOBS_MAX; i++) {
		cron_list_name(&list, "shop/job");
	}
	for (const char *at = list.text; (at = strstr(at, "shop/job")) != NULL; at++) {
		shown++;
	}
	(void)snprintf(end, sizeof end, "job and %d more", CRON_JOBS_MAX - shown);
	assert_string_equal(list.text + strlen(list.text) - strlen(end), end);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_of_due_run_has_a_deadline),
		cmocka_unit_test(only_progress_keeps_the_alarm_off),
		cmocka_unit_test(an_estimate_raises_the_alarm_and_starts_no_turn),
		cmocka_unit_test(the_sleep_of_a_machine_raises_no_alarm),
		cmocka_unit_test(a_long_list_of_jobs_counts_the_rest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
