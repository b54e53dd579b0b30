/*
 * cron_state_test.c - which times of a cron job get a run, and what the user is told. The state
 * goes through the text of its record after each step.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "ctl/cron/plan/pairing.h"
#include "ctl/cron/record.h"
#include "include/coordfs/util.h"

#define MIDNIGHT INT64_C(1798243200) /* of Saturday, 26 December 2026, in UTC */
#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)
#define SMALL_VALUE 512 /* fits into a full store */

static struct cron_job job_of(const char *schedule, const char *zone)
{
	struct cron_job job = {.is = {.grace_ms = 600000, .retry_delay_ms = 60000}};
	char error[SCHEDULE_ERROR_MAX + 1];

	assert_non_null(schedule_parse(&job.schedule, schedule, error));
	memcpy(job.zone, zone, strlen(zone) + 1);
	return job;
}

static void store(struct cron_state *s)
{
	CLEANUP(freep) char *text = cron_record_text(s);

	assert_in_range(strlen(text), 1, SMALL_VALUE);
	cron_record_parse(s, text);
}

static struct cron_state known(const struct cron_job *job, int64_t now)
{
	struct cron_state s = {0};

	assert_true(cron_compare(&s, job, "n1", false, now));
	store(&s);
	return s;
}

/* Returns the time of the run; 0: none has begun. */
static int64_t begin(struct cron_state *s, int64_t now, struct cron_gap *ret_gap)
{
	const struct cron_run run = {.token = UINT64_C(1) << 50,
		.began_ms = (uint64_t)now * 1000,
		.host = "worker-17.berlin.example.com"};
	const bool runs = cron_begin(s, &run, 0, ret_gap != NULL ? ret_gap : &(struct cron_gap){0});

	store(s);
	return runs ? s->last.time : 0;
}

static void end(
	struct cron_state *s, const struct cron_job *job, enum cron_result result, int64_t now)
{
	cron_end(s, &job->is, result, now);
	store(s);
}

/* Sends one notification. */
static const char *told(struct cron_state *s)
{
	const struct cron_state was = *s;
	enum cron_health reason;

	if (!cron_must_notify(s, &reason)) {
		return "";
	}
	cron_notified(s, &was);
	store(s);
	return cron_health_names[reason];
}

static void a_weekend_does_not_clear_the_failure_of_friday(void **state)
{
	const struct cron_job job = job_of("0 2 * * mon-fri", "UTC");
	const int64_t friday = MIDNIGHT - DAY + 2 * HOUR;
	struct cron_state s = known(&job, friday - 1);

	assert_int_equal(begin(&s, friday, NULL), friday);
	end(&s, &job, CRON_FAILED, friday + 1);
	assert_string_equal(told(&s), "failed");
	assert_int_equal(begin(&s, friday + DAY, NULL), 0);
	assert_int_equal(s.health, CRON_HAS_FAILED);
	assert_int_equal(cron_wake(&s), friday + 3 * DAY);
	assert_int_equal(begin(&s, friday + 3 * DAY, NULL), friday + 3 * DAY);
	assert_string_equal(told(&s), "");
	end(&s, &job, CRON_DONE, friday + 3 * DAY);
	assert_string_equal(told(&s), "well");
	assert_string_equal(told(&s), "");
}

static void a_late_run_begins_only_within_the_grace_time(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state in_time = known(&job, MIDNIGHT - 1), late = in_time;
	struct cron_gap gap;

	assert_int_equal(begin(&in_time, MIDNIGHT + 600, &gap), MIDNIGHT);
	assert_int_equal(gap.first, 0);
	assert_string_equal(told(&in_time), "");
	assert_int_equal(begin(&late, MIDNIGHT + 601, &gap), 0);
	assert_int_equal(gap.first, MIDNIGHT);
	assert_string_equal(told(&late), "missed");
	assert_string_equal(told(&late), "");
	assert_int_equal(cron_wake(&late), MIDNIGHT + DAY);
}

static void a_failure_is_told_after_its_retries(void **state)
{
	struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1);

	job.is.retries = 2;
	for (int64_t now = MIDNIGHT; now <= MIDNIGHT + 120; now += 60) {
		assert_string_equal(told(&s), "");
		assert_int_equal(begin(&s, now - 1, NULL), 0);
		assert_int_equal(begin(&s, now, NULL), MIDNIGHT);
		end(&s, &job, CRON_MAX_TIME, now);
	}
	assert_string_equal(told(&s), "failed");
	assert_int_equal(cron_wake(&s), MIDNIGHT + DAY);
}

static void a_job_that_kills_its_machines_fails(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1);

	for (int i = 0; i < CRON_LOSSES_MAX; i++) {
		assert_int_equal(begin(&s, MIDNIGHT + i, NULL), MIDNIGHT);
		end(&s, &job, i == 1 ? CRON_LOST : CRON_STOPPED, MIDNIGHT + i);
	}
	assert_int_equal(begin(&s, MIDNIGHT + 9, NULL), 0);
	assert_string_equal(told(&s), "failed");
}

static void an_interrupted_run_is_repeated_only_within_the_grace_time(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1), late;

	assert_int_equal(begin(&s, MIDNIGHT, NULL), MIDNIGHT);
	s.last.duration_ms = HOUR * 1000;
	end(&s, &job, CRON_STOPPED, MIDNIGHT + HOUR);
	late = s;
	assert_int_equal(begin(&s, MIDNIGHT + HOUR + 600, NULL), MIDNIGHT);
	assert_int_equal(begin(&late, MIDNIGHT + HOUR + 601, NULL), 0);
	assert_string_equal(told(&late), "failed");
}

static void a_restore_reports_what_may_have_run(void **state)
{
	const int64_t restored = MIDNIGHT + 60;
	struct cron_run run = {.token = 1, .began_ms = (MIDNIGHT + 61) * 1000};
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state before = known(&job, MIDNIGHT - 1), during = before;
	struct cron_gap gap;

	assert_false(cron_begin(&before, &run, restored, &gap));
	assert_string_equal(told(&before), "missed");
	assert_int_equal(begin(&during, MIDNIGHT, NULL), MIDNIGHT);
	end(&during, &job, CRON_LOST, MIDNIGHT + 61);
	assert_false(cron_begin(&during, &run, restored, &gap));
	assert_string_equal(told(&during), "failed");
	run.began_ms += DAY * 1000;
	assert_true(cron_begin(&during, &run, restored, &gap));
}

static void a_restore_reports_a_request_of_its_backup(void **state)
{
	const struct cron_run run = {.token = 1, .began_ms = (MIDNIGHT + 61) * 1000};
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT), later, wrong_clock;
	struct cron_gap gap;

	s.requested = true;
	s.requested_at = MIDNIGHT + 30;
	store(&s);
	later = wrong_clock = s;
	assert_false(cron_begin(&s, &run, MIDNIGHT + 30, &gap));
	assert_int_equal(gap.first, MIDNIGHT + 30);
	assert_string_equal(told(&s), "missed");
	assert_int_equal(cron_wake(&s), MIDNIGHT + DAY);
	assert_true(cron_begin(&later, &run, MIDNIGHT + 29, &gap));
	assert_true(cron_begin(&wrong_clock, &run, MIDNIGHT + DAY, &gap));
}

static void the_next_time_makes_up_for_an_interrupted_run(void **state)
{
	static const enum cron_result results[] = {CRON_STOPPED, CRON_LOST};
	struct cron_job job = job_of("@hourly", "UTC");

	job.is.retries = 1;
	for (size_t i = 0; i < ARRAY_SIZE(results); i++) {
		struct cron_state s = known(&job, MIDNIGHT - 1);
		int64_t now = MIDNIGHT;

		for (int run = 0; run < CRON_LOSSES_MAX; run++, now += HOUR) {
			assert_int_equal(begin(&s, now, NULL), now);
			assert_string_equal(told(&s), "");
			end(&s, &job, results[i], now);
		}
		assert_int_equal(begin(&s, now, NULL), now);
		assert_string_equal(told(&s), "failed");
		end(&s, &job, CRON_DONE, now);
		assert_string_not_equal(told(&s), "");

		now += HOUR; /* an interrupted retry does not hide the failure before it */
		assert_int_equal(begin(&s, now, NULL), now);
		end(&s, &job, CRON_FAILED, now);
		assert_int_equal(begin(&s, now + 60, NULL), now);
		end(&s, &job, results[i], now + 60);
		assert_int_equal(begin(&s, now + HOUR, NULL), now + HOUR);
		assert_string_equal(told(&s), "failed");
	}
}

static void the_line_that_was_edited_last_counts(void **state)
{
	const struct cron_job utc = job_of("0 2 * * *", "UTC"),
			      berlin = job_of("0 2 * * *", "Europe/Berlin");
	const struct cron_job alias = job_of("0 2 * 1-12 */1", "Etc/UTC");
	struct cron_state s = known(&utc, MIDNIGHT);

	assert_false(cron_compare(&s, &alias, "n2", false, MIDNIGHT));
	assert_true(cron_compare(&s, &berlin, "n3", true, MIDNIGHT));
	assert_true(cron_compare(&s, &utc, "n1", false, MIDNIGHT));
	assert_false(cron_compare(&s, &berlin, "n3", false, MIDNIGHT));
	store(&s);
	assert_string_equal(s.differs, "n1");
	assert_int_equal(begin(&s, MIDNIGHT + HOUR, NULL), MIDNIGHT + HOUR);
	end(&s, &utc, CRON_DONE, MIDNIGHT + HOUR);
	assert_int_equal(begin(&s, MIDNIGHT + 2 * HOUR, NULL), 0);
	assert_true(cron_drop(&s));
	store(&s);
	assert_true(cron_compare(&s, &utc, "n1", false, MIDNIGHT + 3 * HOUR));
	assert_string_equal(s.differs, "");
	assert_int_equal(s.next, MIDNIGHT + DAY + 2 * HOUR);
}

/* Checks L25. */
static void only_a_zone_with_a_name_counts_on_other_machines(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC"), local = job_of("@daily", "");
	struct cron_state named, nameless;

	assert_int_equal(setenv("TZ", "AAA0", 1), 0);
	named = known(&job, MIDNIGHT - 1);
	nameless = known(&local, MIDNIGHT - 1);
	assert_int_equal(setenv("TZ", "BBB1", 1), 0);
	assert_true(cron_compare(&nameless, &local, "n2", false, MIDNIGHT - 1));
	assert_string_equal(nameless.differs, "n2");
	assert_int_equal(begin(&named, MIDNIGHT, NULL), MIDNIGHT);
	assert_int_equal(named.next, MIDNIGHT + DAY);
	assert_int_equal(begin(&nameless, MIDNIGHT, NULL), MIDNIGHT);
	assert_int_equal(nameless.next, MIDNIGHT + HOUR);
	assert_int_equal(unsetenv("TZ"), 0);
}

/* An update of the zone data: the record keeps its times, and its zone has other rules. */
static void update_zone(struct cron_state *s, const char *rules, int64_t now)
{
	(void)snprintf(s->zone, sizeof s->zone, "%s", rules);
	(void)cron_follow_zone(s, now);
	store(s);
	assert_false(cron_follow_zone(s, now));
}

/* Checks L27. */
static void a_fixed_time_moves_with_the_zone_data(void **state)
{
	const int64_t spring = MIDNIGHT + 92 * DAY + HOUR; /* Berlin's clocks skip 02:30 */
	const struct cron_job job = job_of("30 2 * * *", "Europe/Berlin");
	struct cron_state s = known(&job, spring - 3 * HOUR);

	assert_int_equal(s.next, spring);
	update_zone(&s, "Etc/GMT-1", spring - HOUR);
	assert_int_equal(s.next, spring + HOUR / 2);
	update_zone(&s, "Europe/Berlin", spring - HOUR);
	assert_int_equal(begin(&s, spring, NULL), spring);
	update_zone(&s, "Etc/GMT-1", spring + 1);
	assert_int_equal(s.next, spring + DAY + HOUR / 2);
	update_zone(&s, "Etc/GMT-2", spring + DAY); /* the time has passed by this rule */
	assert_int_equal(s.next, spring + DAY);
}

static void any_other_time_follows_the_new_clock(void **state)
{
	const struct cron_job job = job_of("0 * * * *", "UTC");
	struct cron_state s = known(&job, MIDNIGHT);

	update_zone(&s, "Etc/GMT+1", MIDNIGHT + 1);
	assert_int_equal(s.next, MIDNIGHT + HOUR);
	update_zone(&s, "Asia/Kolkata", MIDNIGHT + 1);
	assert_int_equal(s.next, MIDNIGHT + HOUR / 2);
}

static void a_record_of_0_8_0_gets_its_offset_at_the_start(void **state)
{
	struct cron_state s;

	cron_record_parse(&s, "\n{\"schedule\":\"0 2 * * *\",\"zone\":\"UTC\",\"grace\":600,"
			      "\"from\":1798243200,\"next\":1798250400}");
	update_zone(&s, "UTC", MIDNIGHT);
	assert_int_equal(s.next, MIDNIGHT + 2 * HOUR);
	update_zone(&s, "Etc/GMT+1", MIDNIGHT);
	assert_int_equal(s.next, MIDNIGHT + 3 * HOUR);
}

static void a_pause_leaves_times_out_but_no_request(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1);

	cron_pause(&s, true, MIDNIGHT - 1);
	assert_int_equal(begin(&s, MIDNIGHT, NULL), 0);
	s.requested = true;
	assert_int_equal(begin(&s, MIDNIGHT + 5, NULL), MIDNIGHT + 5);
	end(&s, &job, CRON_DONE, MIDNIGHT + 2 * DAY);
	cron_pause(&s, false, MIDNIGHT + 2 * DAY + 1);
	assert_string_equal(told(&s), "");
	assert_int_equal(cron_wake(&s), MIDNIGHT + 3 * DAY);
	cron_pause(&s, true, MIDNIGHT + 3 * DAY);
	s.requested = true;
	assert_int_equal(begin(&s, MIDNIGHT + 3 * DAY, NULL), MIDNIGHT + 3 * DAY);
	end(&s, &job, CRON_STOPPED, MIDNIGHT + 3 * DAY);
	assert_string_equal(told(&s), "failed");
}

static void a_failure_is_told_also_after_a_success(void **state)
{
	const struct cron_job job = job_of("* * * * *", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1);

	assert_int_equal(begin(&s, MIDNIGHT, NULL), MIDNIGHT);
	end(&s, &job, CRON_FAILED, MIDNIGHT);
	assert_int_equal(begin(&s, MIDNIGHT + 60, NULL), MIDNIGHT + 60);
	end(&s, &job, CRON_DONE, MIDNIGHT + 60);
	assert_string_equal(told(&s), "failed");
	assert_string_equal(told(&s), "well");
}

static void a_retry_does_not_outlast_a_pause(void **state)
{
	struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1);

	job.is.retries = 1;
	assert_int_equal(begin(&s, MIDNIGHT, NULL), MIDNIGHT);
	end(&s, &job, CRON_FAILED, MIDNIGHT);
	cron_pause(&s, true, MIDNIGHT);
	cron_pause(&s, false, MIDNIGHT + 9 * DAY + HOUR);
	assert_int_equal(cron_wake(&s), MIDNIGHT + 10 * DAY);
	assert_string_equal(told(&s), "failed");
}

static void a_clock_that_was_far_ahead_puts_no_job_to_sleep(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT + 365 * DAY);

	assert_true(cron_compare(&s, &job, "n1", false, MIDNIGHT - 1));
	assert_int_equal(cron_wake(&s), MIDNIGHT);
}

static void a_name_that_comes_back_repeats_no_time(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT - 1);

	cron_close(&s, "b", &(struct cron_state){0});
	cron_reopen(&s, MIDNIGHT + 1);
	assert_true(cron_compare(&s, &job, "n1", true, MIDNIGHT + 1));
	assert_int_equal(cron_wake(&s), MIDNIGHT + DAY);
}

static void a_rename_ends_the_run_of_a_dead_machine(void **state)
{
	struct cron_job job = job_of("@daily", "UTC");
	struct cron_state old = known(&job, MIDNIGHT - 1), s = {0};

	assert_int_equal(begin(&old, MIDNIGHT, NULL), MIDNIGHT);
	cron_close(&old, "b", &s);
	cron_inherit(&s, "b", &old, "a");
	end(&old, &job, CRON_LOST, MIDNIGHT + 1);
	cron_end_wait(&s, "b", &job.is, &old);
	assert_string_equal(told(&s), "failed");
	assert_int_equal(s.last.result, CRON_LOST);
	assert_int_equal(begin(&s, MIDNIGHT + 2, NULL), 0);
	assert_int_equal(begin(&s, MIDNIGHT + DAY, NULL), MIDNIGHT + DAY);
}

/* A line is four letters, for its command, program, schedule and variables, and a blank. */
static struct cron_lines lines_of(const char *text, struct cron_line *room)
{
	const size_t n = (strlen(text) + 1) / 5;

	for (size_t i = 0; i < n; i++) {
		const unsigned char *at = (const unsigned char *)text + 5 * i;

		room[i] = (struct cron_line){.traits = {at[0], at[1], at[2], at[3], at[1]}};
	}
	return (struct cron_lines){room, n};
}

static void only_equal_commands_are_paired_by_order(void **state)
{
	/* The partner of each new line: A is the first old one. */
	static const char *const edits[][3] = {
		{"xp5v xp7v", "xp7v", "B"},
		{"xp5v xp5w", "xp5w", "B"},
		{"xp5v", "xp9w xp5u", "-A"},
		{"xp5v yp5v", "yp5v xp5v", "BA"},
		{"xp5v", "xp7w", "A"},
		{"xp5v xp7v", "xp8v xp9v", "AB"},
		{"xp5v", "yq5v zp5v", "-A"},
		{"xp4v xp5w", "xp5v xp6w", "BA"},
		{"xp4v xp5v", "xp5w xp4w", "BA"},
		{"xp5v yp5v", "zp5v xp5v", "BA"},
		{"xp5v", "yp5v zp5v", "--"},
		{"xp5v yp5v", "zp5v", "-"},
		{"xp5v yp5v", "zp5v up5v", "--"},
		{"xp5v", "yq5v zp6v", "--"},
	};

	for (size_t e = 0; e < ARRAY_SIZE(edits); e++) {
		struct cron_line before[2] = {0}, after[2] = {0};

		cron_pair(lines_of(edits[e][0], before), (struct cron_lines){0},
			lines_of(edits[e][1], after));
		for (size_t i = 0; i < ARRAY_SIZE(after) && edits[e][2][i] != '\0'; i++) {
			assert_int_equal(
				after[i].partner != NULL ? 'A' + (after[i].partner - before) : '-',
				edits[e][2][i]);
		}
	}
}

static void a_retry_follows_a_rename_only_in_a_named_crontab(void **state)
{
	struct cron_job job = job_of("@daily", "UTC");
	struct cron_state old = known(&job, MIDNIGHT - 1), named = {0}, other = {0};

	job.is.retries = 1;
	assert_int_equal(begin(&old, MIDNIGHT, NULL), MIDNIGHT);
	end(&old, &job, CRON_FAILED, MIDNIGHT);
	cron_close(&old, "shop/b", &named);
	cron_inherit(&named, "shop/b", &old, "shop/a");
	assert_int_equal(begin(&named, MIDNIGHT + 60, NULL), MIDNIGHT);
	cron_inherit(&other, "b", &old, "a");
	assert_int_equal(begin(&other, MIDNIGHT + 60, NULL), 0);
	assert_string_equal(told(&other), "failed");
}

static void an_edit_of_the_schedule_hides_no_time(void **state)
{
	const struct cron_job job = job_of("* * * * *", "UTC"), edited = job_of("@daily", "UTC");
	struct cron_state s = known(&job, MIDNIGHT);
	struct cron_gap gap;

	assert_true(cron_compare(&s, &edited, "n1", true, MIDNIGHT + 190));
	store(&s);
	assert_int_equal(begin(&s, MIDNIGHT + 200, &gap), MIDNIGHT + 180);
	assert_int_equal(gap.first, MIDNIGHT + 60);
	assert_int_equal(gap.until, MIDNIGHT + 180);
	assert_int_equal(s.next, MIDNIGHT + DAY);
}

static void a_pause_hides_no_earlier_time(void **state)
{
	const struct cron_job job = job_of("@daily", "UTC");

	for (int64_t late = 600; late <= 601; late++) {
		struct cron_state s = known(&job, MIDNIGHT - 1);
		struct cron_gap gap;

		cron_pause(&s, true, MIDNIGHT + late);
		store(&s);
		cron_pause(&s, false, MIDNIGHT + HOUR);
		assert_int_equal(cron_wake(&s), 0);
		assert_int_equal(begin(&s, MIDNIGHT + HOUR, &gap), 0);
		assert_int_equal(gap.first, MIDNIGHT);
		assert_string_equal(told(&s), late > 600 ? "missed" : "");
		assert_int_equal(cron_wake(&s), MIDNIGHT + DAY);
	}
}

/* --- generated lives of a job ---------------------------------------------------------- */

struct life {
	struct cron_job job;
	struct cron_state s;
	unsigned seed;
	int64_t now;
	int64_t covered; /* each time up to this one has had its run, or is in a gap */
	int64_t every_s;
};

static int64_t draw(struct life *l, int64_t below)
{
	return rand_r(&l->seed) % below;
}

/* The clock of each machine is up to two seconds off. */
static void try_to_begin(struct life *l)
{
	const struct cron_state was = l->s;
	const int64_t now = l->now + draw(l, 5) - 2;
	struct cron_gap gap;
	const int64_t time = begin(&l->s, now, &gap);

	if (gap.first != 0) {
		assert_int_equal(gap.first, l->covered + l->every_s);
		l->covered = l->s.next - l->every_s * (time != 0 ? 2 : 1);
		assert_true(l->covered >= gap.first && l->covered <= gap.until);
		assert_true(now - gap.first <= l->s.grace_s || l->s.missed == gap.first);
	}
	if (time > l->covered) {
		assert_int_equal(time, l->covered + l->every_s);
		assert_in_range(now - time, 0, l->s.grace_s);
		l->covered = time;
	} else if (time != 0) {
		assert_true(was.last.time == time && was.last.result != CRON_DONE);
		assert_true(was.last.result != CRON_FAILED || was.failures <= l->job.is.retries);
	}
	assert_true(l->s.next > now && l->s.next == l->covered + l->every_s);
}

static void each_time_has_one_run_or_is_in_a_gap(void **state)
{
	static const enum cron_result results[] = {
		CRON_DONE, CRON_DONE, CRON_FAILED, CRON_STOPPED, CRON_LOST};

	for (unsigned seed = 0; seed < 200; seed++) {
		struct life l = {job_of("*/5 * * * *", ""), .seed = seed, MIDNIGHT, MIDNIGHT, 300};

		l.job.is.retries = (uint64_t)draw(&l, 3);
		l.job.is.grace_ms = (uint64_t)(1 + draw(&l, 900)) * 1000;
		l.s = known(&l.job, l.now);
		for (int step = 0; step < 100; step++) {
			l.now += draw(&l, 4) == 0 ? draw(&l, 2000) : draw(&l, 100);
			if (l.s.last.result != CRON_RUNNING) {
				try_to_begin(&l);
			} else if (draw(&l, 4) == 0) {
				(void)cron_note_overdue(&l.s, l.now);
			} else {
				end(&l.s, &l.job, results[draw(&l, ARRAY_SIZE(results))], l.now);
			}
			if (draw(&l, 2) == 0) {
				(void)told(&l.s);
				(void)told(&l.s);
				(void)told(&l.s);
				assert_string_equal(told(&l.s), "");
				assert_int_equal(l.s.notified_health, l.s.health);
			}
		}
	}
}

/* --- generated edits, renames, pauses and outages --------------------------------------- */

#define STEPS 40
#define OUTAGE_MAX_S 30

struct story {
	struct life l;
	struct cron_state closed[3]; /* the records of the names "0" to "2" that it has left */
	bool paused;
	struct {
		bool is_due, has_run, is_logged;
	} seconds[STEPS * OUTAGE_MAX_S + 2];
};

static void pass_time(struct story *y)
{
	for (int64_t n = 1 + draw(&y->l, draw(&y->l, 3) == 0 ? OUTAGE_MAX_S : 3); n > 0; n--) {
		y->l.now++;
		y->seconds[y->l.now - MIDNIGHT].is_due = !y->paused && y->l.now % y->l.every_s == 0;
	}
}

static void edit_line(struct story *y)
{
	struct life *l = &y->l;
	char text[32];

	l->every_s = (const int64_t[]){4, 6, 15, 60}[draw(l, 4)];
	(void)snprintf(text, sizeof text, "@every %ds", (int)l->every_s);
	l->job.schedule = job_of(text, "").schedule;
	l->job.is.grace_ms = draw(l, 2) == 0 ? 1000 : 40000;
	assert_true(cron_compare(&l->s, &l->job, "n1", true, l->now));
}

static void rename_line(struct story *y)
{
	struct life *l = &y->l;
	char *name = l->job.is.name;
	const char former[] = {name[0], '\0'};
	struct cron_state *old = &y->closed[former[0] - '0'];

	name[0] = (char)('0' + (name[0] - '0' + 1 + draw(l, 2)) % 3);
	*old = l->s;
	l->s = y->closed[name[0] - '0'];
	cron_close(old, name, &l->s);
	cron_inherit(&l->s, name, old, former);
}

static void end_awaited_run(struct story *y)
{
	struct life *l = &y->l;

	if (l->s.awaited_token != 0) {
		struct cron_state *old = &y->closed[l->s.awaited[0] - '0'];

		cron_end(old, &l->job.is, CRON_DONE, l->now);
		cron_end_wait(&l->s, l->job.is.name, &l->job.is, old);
		assert_int_equal(l->s.last.result, CRON_DONE);
	}
}

static void take_turn(struct story *y)
{
	struct life *l = &y->l;
	struct cron_gap gap;
	int64_t time;

	if (l->s.last.result == CRON_RUNNING) {
		end(&l->s, &l->job, CRON_DONE, l->now);
	}
	end_awaited_run(y);
	assert_int_equal(l->s.paused, y->paused);
	time = begin(&l->s, l->now, &gap);
	if (time != 0) {
		assert_false(y->paused || y->seconds[time - MIDNIGHT].has_run);
		assert_in_range(l->now - time, 0, l->job.is.grace_ms / 1000);
		y->seconds[time - MIDNIGHT].has_run = true;
	}
	for (int64_t t = gap.first; t < gap.until; t++) {
		y->seconds[t - MIDNIGHT].is_logged = true;
	}
	for (int64_t t = 0; t <= l->now - MIDNIGHT; t++) {
		assert_true(
			!y->seconds[t].is_due || y->seconds[t].has_run || y->seconds[t].is_logged);
	}
}

static void take_step(struct story *y)
{
	const int64_t kind = draw(&y->l, 5);

	if (kind == 0) {
		edit_line(y);
	} else if (kind == 1) {
		rename_line(y);
	} else if (kind == 2) {
		y->paused = draw(&y->l, 2) == 0;
		cron_pause(&y->l.s, y->paused, y->l.now);
	} else {
		take_turn(y);
	}
	store(&y->l.s);
}

/* Checks L11. */
static void edits_lose_no_time_no_pause_and_no_resume(void **state)
{
	for (unsigned seed = 0; seed < 500; seed++) {
		struct story y = {{.job = {.is = {.name = "0"}}, .seed = seed, .now = MIDNIGHT}};

		edit_line(&y);
		for (int step = 0; step < STEPS; step++) {
			pass_time(&y);
			take_step(&y);
		}
	}
}

static void each_bad_result_alone_is_repeated_and_then_notified(void **state)
{
	struct cron_job job = job_of("@daily", "UTC");

	job.is.retries = CRON_LOSSES_MAX; /* so that the two limits differ */
	for (enum cron_result result = CRON_DONE + 1; result < CRON_RESULTS; result++) {
		const bool is_loss = result == CRON_STOPPED || result == CRON_LOST;
		struct cron_state s = known(&job, MIDNIGHT - 1);
		int64_t now = MIDNIGHT;

		for (uint64_t n = is_loss ? CRON_LOSSES_MAX : 1 + job.is.retries; n > 0; n--) {
			assert_string_equal(told(&s), "");
			assert_int_equal(cron_wake(&s), now);
			assert_int_equal(begin(&s, now, NULL), MIDNIGHT);
			end(&s, &job, result, now);
			assert_int_equal(s.last.result, result);
			now += is_loss ? 0 : (int64_t)job.is.retry_delay_ms / 1000;
		}
		assert_string_equal(told(&s), "failed");
		assert_int_equal(cron_wake(&s), MIDNIGHT + DAY);
	}
}

static void assert_notified_once(struct cron_state s)
{
	struct cron_state was;

	store(&s);
	assert_true(cron_has_news(&s));
	was = s;
	cron_notified(&s, &was);
	store(&s);
	assert_false(cron_has_news(&s));
}

static void each_notice_and_each_health_alone_is_notified_once(void **state)
{
	for (unsigned notice = 1; notice <= CRON_NOTICES; notice *= 2) {
		assert_notified_once((struct cron_state){.notices = notice});
	}
	for (enum cron_health health = CRON_WELL + 1; health < CRON_HEALTHS; health++) {
		assert_notified_once((struct cron_state){.health = health});
		assert_notified_once((struct cron_state){.notified_health = health});
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_weekend_does_not_clear_the_failure_of_friday),
		cmocka_unit_test(a_late_run_begins_only_within_the_grace_time),
		cmocka_unit_test(a_failure_is_told_after_its_retries),
		cmocka_unit_test(a_job_that_kills_its_machines_fails),
		cmocka_unit_test(an_interrupted_run_is_repeated_only_within_the_grace_time),
		cmocka_unit_test(a_restore_reports_what_may_have_run),
		cmocka_unit_test(a_restore_reports_a_request_of_its_backup),
		cmocka_unit_test(the_next_time_makes_up_for_an_interrupted_run),
		cmocka_unit_test(the_line_that_was_edited_last_counts),
		cmocka_unit_test(only_a_zone_with_a_name_counts_on_other_machines),
		cmocka_unit_test(a_fixed_time_moves_with_the_zone_data),
		cmocka_unit_test(any_other_time_follows_the_new_clock),
		cmocka_unit_test(a_record_of_0_8_0_gets_its_offset_at_the_start),
		cmocka_unit_test(a_pause_leaves_times_out_but_no_request),
		cmocka_unit_test(a_failure_is_told_also_after_a_success),
		cmocka_unit_test(a_retry_does_not_outlast_a_pause),
		cmocka_unit_test(a_clock_that_was_far_ahead_puts_no_job_to_sleep),
		cmocka_unit_test(a_name_that_comes_back_repeats_no_time),
		cmocka_unit_test(a_rename_ends_the_run_of_a_dead_machine),
		cmocka_unit_test(only_equal_commands_are_paired_by_order),
		cmocka_unit_test(a_retry_follows_a_rename_only_in_a_named_crontab),
		cmocka_unit_test(an_edit_of_the_schedule_hides_no_time),
		cmocka_unit_test(a_pause_hides_no_earlier_time),
		cmocka_unit_test(each_time_has_one_run_or_is_in_a_gap),
		cmocka_unit_test(edits_lose_no_time_no_pause_and_no_resume),
		cmocka_unit_test(each_bad_result_alone_is_repeated_and_then_notified),
		cmocka_unit_test(each_notice_and_each_health_alone_is_notified_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
