/*
 * time_test.c - points in time as people type them. The C library prints what the parser reads.
 */
#include <time.h>

#include "include/coordfs/history/moment.h"
#include "tests/unit/input/draw.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define DAY_S 86400
#define JAN_31 UINT64_C(1896069600)  /* Thursday, 2030-01-31 06:00 UTC */
#define FORWARD UINT64_C(1901149200) /* 2030-03-31 01:00 UTC: 02:00 becomes 03:00 in Berlin */
#define BACK UINT64_C(1919293200)    /* 2030-10-27 01:00 UTC: 03:00 becomes 02:00 */

static const struct quantity at = RANGE_AT;
static const char *const zones[] = {"UTC0", BERLIN, "EST5EDT,M3.2.0,M11.1.0", "IST-5:30",
	"<-03>3<-02>,M10.3.0/0,M2.3.0/0", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "<+14>-14"};

static struct tm local(uint64_t unix_s)
{
	struct tm tm;

	assert_non_null(localtime_r(&(time_t){(time_t)unix_s}, &tm));
	return tm;
}

static struct time_zone zone_at(int64_t unix_s)
{
	const struct tm tm = local((uint64_t)unix_s);
	struct time_zone zone = {tm.tm_gmtoff};

	(void)snprintf(zone.name, sizeof zone.name, "%s", tm.tm_zone);
	return zone;
}

static struct time_context context;

static void be_at(const char *zone, uint64_t now_s)
{
	assert_int_equal(setenv("TZ", zone, 1), 0);
	tzset();
	context = (struct time_context){now_s * 1000, zone_at};
}

static void assert_ms(const char *text, uint64_t unix_ms)
{
	struct quantity_error e = {""};
	uint64_t got = 0;

	if (!quantity_parse_time(&at, text, &context, &got, &e) || got != unix_ms) {
		fail_msg("TZ=%s, now %" PRIu64 ": '%s' is %" PRIu64 ", not %" PRIu64 " %s",
			getenv("TZ"), context.now_unix_ms, text, got, unix_ms, e.text);
	}
}

static void assert_time(const char *text, uint64_t unix_s)
{
	assert_ms(text, unix_s * 1000);
}

static void assert_refused(const char *text, const char *why)
{
	struct quantity_error e = {""};
	uint64_t got = 0;

	if (quantity_parse_time(&at, text, &context, &got, &e) || strstr(e.text, why) == NULL) {
		fail_msg("'%s' is %" PRIu64 " %s", text, got, e.text);
	}
}

static void times_are_read_as_at_takes_them(void **state)
{
	be_at(BERLIN, JAN_31); /* 07:00 there */
	assert_time("now", JAN_31);
	assert_time("now + 10 minutes", JAN_31 + 600);
	assert_time("7:00", JAN_31);
	assert_time("6:59", JAN_31 + DAY_S - 60);
	assert_time("noon", JAN_31 + 5 * 3600);
	assert_time("12 p.m.", JAN_31 + 5 * 3600);
	assert_time("midnight", JAN_31 + 17 * 3600);
	assert_time("12am", JAN_31 + 17 * 3600);
	assert_time("6pm", JAN_31 + 11 * 3600);
	assert_time("18:30Z", JAN_31 + 12 * 3600 + 1800);
	assert_time("today 06:00", JAN_31 - 3600);
	assert_time("Tomorrow at 7am", JAN_31 + DAY_S);
	assert_time("7am Feb 1st", JAN_31 + DAY_S);
	assert_time("thu 06:00", JAN_31 + 7 * DAY_S - 3600);
	assert_time("2030/01/31", JAN_31 - 7 * 3600);
	assert_time("2030-1-31+01:00", JAN_31 - 7 * 3600);
	assert_ms("@1896069600.5", JAN_31 * 1000 + 500);
	assert_ms("2030-01-31T07:00:00,123456789012+01:00", JAN_31 * 1000 + 123);
}

static void ambiguous_times_are_refused_with_the_reason(void **state)
{
	be_at(BERLIN, JAN_31);
	assert_refused("01/02/2030", "either order");
	assert_refused("30-01-31", "either order");
	assert_refused("18.30", "18:30 for a time of day");
	assert_refused("1830", "18:30 for a time of day");
	assert_refused("tomorrow", "without a time of day");
	assert_refused("monday", "without a time of day");
	assert_refused("tomorrow midnight", "begins and ends");
	assert_refused("Jan 30 06:00", "add the year");
	assert_refused("18:30 IST", "not the local one");
	assert_refused("2030-01-31 18:30 CEST", "not the local one");
	assert_refused("2030-10-27 02:30", "put back");
	assert_refused("2030-03-31 02:30", "put forward");
	assert_refused("2030-02-29", "no day of the calendar");
	assert_refused("Mon 2030-01-31", "weekday");
	assert_refused("24:00", "no valid time of day");
	assert_refused("13pm", "no valid time of day");
}

static void other_texts_are_no_times(void **state)
{
	static const char *const bad[] = {"", "@", "@-1", "@1.2.3", "soon", "18:30 19:30",
		"2030-01", "2030-01/31", "2030-01-311", "Jan 2030", "tomorrow 2030-01-31",
		"tomorrow 6", "06:00+01 UTC", "06:00+25", "06:00+123", "next monday 06:00",
		"now + 5", "now 06:00", "1969-12-31 23:59Z", "9999-12-31", "@1896069600000",
		"@99999999999999999999999"};

	be_at(BERLIN, JAN_31);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_refused(bad[i], "give a time from 1970 to 2286");
	}
}

static void a_node_does_not_guess_the_zone_of_its_caller(void **state)
{
	be_at(BERLIN, JAN_31);
	context.zone_at = NULL;
	assert_time("1896069600", JAN_31);
	assert_time("07:00Z", JAN_31 + 3600);
	assert_refused("2030-01-31 06:00", "lacks a date or a zone");
	context.now_unix_ms = 0;
	assert_time("2030-01-31 06:00 UTC", JAN_31);
	assert_refused("07:00Z", "lacks a date or a zone");
}

static void a_time_of_day_is_its_next_occurrence_when_the_clocks_change(void **state)
{
	be_at(BERLIN, BACK - 3600); /* 02:00 CEST */
	assert_time("02:30", BACK - 1800);
	assert_time("02:30 CET", BACK + 1800);
	be_at(BERLIN, BACK - 900); /* 02:45 CEST */
	assert_time("02:30", BACK + 1800);
	be_at(BERLIN, FORWARD - 3600);
	assert_time("03:00", FORWARD);
	assert_time("02:30", FORWARD + DAY_S - 1800);
}

/* Half of the moments are within a day of a change of the clocks in Berlin. */
static uint64_t draw_moment(void)
{
	return draw(2) ? 2 * DAY_S + draw(UINT64_C(4000000000))
		       : (draw(2) ? BACK : FORWARD) - DAY_S + draw(2 * DAY_S);
}

static const char *print(const char *format, uint64_t unix_s, bool utc)
{
	static char text[128];
	struct tm tm = local(unix_s);

	if (utc) {
		assert_non_null(gmtime_r(&(time_t){(time_t)unix_s}, &tm));
	}
	assert_true(strftime(text, sizeof text, format, &tm) > 0);
	return text;
}

static bool is_shown_twice(uint64_t unix_s)
{
	const long shift = local(unix_s - DAY_S).tm_gmtoff - local(unix_s + DAY_S).tm_gmtoff;

	return shift > 0 && local(unix_s - shift).tm_gmtoff != local(unix_s + shift).tm_gmtoff;
}

static void random_times_are_read_back_in_each_form(void **state)
{
	static const char *const zoned[] = {"%a %b %e %T %Z %Y", "%a %d %b %Y %r %Z",
		"%a, %d %b %Y %T %z", "%FT%T%z", "%F %T %z", "%a %F %T %Z", "%Y%m%dT%H%M%S%z",
		"%a %b %d %Y %T GMT%z", "@%s"};
	static const char *const utc[] = {
		"%FT%TZ", "%F %T UTC", "%a, %d %b %Y %T GMT", "%F %T +0000 UTC", "%Ft%Tz"};
	static const char *const plain[] = {"%F %T", "%FT%T", "%Y/%m/%d %T", "%d.%m.%Y %T",
		"%A, %B %e, %Y at %l:%M:%S %P", "%T %b %e %Y"};

	for (uint64_t round = ROUNDS; round > 0; round--) {
		const uint64_t unix_s = draw_moment(), ms = draw(1000);
		const char *form = plain[draw(ARRAY_SIZE(plain))];
		char text[160];

		be_at(zones[draw(ARRAY_SIZE(zones))], draw_moment());
		assert_time(print(zoned[draw(ARRAY_SIZE(zoned))], unix_s, false), unix_s);
		assert_time(print(utc[draw(ARRAY_SIZE(utc))], unix_s, true), unix_s);
		if (is_shown_twice(unix_s)) {
			assert_refused(print(form, unix_s, false), "put back");
		} else {
			assert_time(print(form, unix_s, false), unix_s);
		}
		(void)sprintf(text, "%s.%03d%.*sZ", print("%FT%T", unix_s, true), (int)ms,
			(int)draw(12), "01234567890");
		assert_ms(text, unix_s * 1000 + ms);
	}
}

/* The model lets a clock run until it shows the time. */
static void random_times_of_day_are_the_next_that_the_clock_shows(void **state)
{
	static const char *const forms[] = {"%H:%M", "%T", "%l:%M%P", "%I:%M %p"};

	for (uint64_t round = ROUNDS; round > 0; round--) {
		const uint64_t now_s = draw_moment();
		const uint64_t some_s = draw_moment() / 1800 * 1800;
		uint64_t next_s = (now_s + 1799) / 1800 * 1800;
		struct tm want;

		be_at(zones[draw(ARRAY_SIZE(zones))], now_s);
		want = local(some_s);
		while (local(next_s).tm_hour != want.tm_hour ||
			local(next_s).tm_min != want.tm_min) {
			next_s += 1800;
		}
		assert_time(print(forms[draw(ARRAY_SIZE(forms))], some_s, false), next_s);
	}
}

static void assert_moment(const char *text, uint64_t unix_s)
{
	uint64_t us = 0;

	assert_true(moment_parse(text, &context, &us, NULL));
	if (us != unix_s * 1000000) {
		fail_msg("TZ=%s, now %" PRIu64 ": '%s' is %" PRIu64 " us, not %" PRIu64 " s",
			getenv("TZ"), context.now_unix_ms, text, us, unix_s);
	}
}

static void a_time_of_day_in_a_history_is_its_last_occurrence(void **state)
{
	be_at(BERLIN, JAN_31); /* 07:00 there */
	assert_moment("7:00", JAN_31);
	assert_moment("6:59", JAN_31 - 60);
	assert_moment("7:01", JAN_31 - DAY_S + 60);
	assert_moment("05:00Z", JAN_31 - 3600);
	assert_moment("thu 08:00", JAN_31 - 7 * DAY_S + 3600);
	assert_moment("today 08:00", JAN_31 + 3600);
	assert_moment("Jan 31 08:00", JAN_31 + 3600);
	assert_moment("now + 1h", JAN_31 + 3600);
	assert_moment("@1896069601", JAN_31 + 1);
	for (uint64_t round = ROUNDS; round > 0; round--) {
		const uint64_t now_s = draw_moment();
		const uint64_t some_s = draw_moment() / 1800 * 1800;
		uint64_t last_s = now_s / 1800 * 1800;
		struct tm want;

		be_at(zones[draw(ARRAY_SIZE(zones))], now_s);
		want = local(some_s);
		while (local(last_s).tm_hour != want.tm_hour ||
			local(last_s).tm_min != want.tm_min) {
			last_s -= 1800;
		}
		assert_moment(print("%H:%M", some_s, false), last_s);
	}
}

static void a_time_can_be_counted_back_from_now(void **state)
{
	uint64_t us;

	be_at(BERLIN, JAN_31);
	assert_moment("1 hour ago", JAN_31 - 3600);
	assert_moment("10m ago", JAN_31 - 600);
	assert_moment("2 days 1h30m AGO", JAN_31 - 2 * DAY_S - 5400);
	assert_moment("0.03125d ago", JAN_31 - 2700);
	assert_refused("10 ago", "lacks a unit");
	assert_refused("5M ago", "ambiguous");
	assert_refused(" ago", "not valid");
	assert_refused("06:00 ago", "not valid");
	assert_refused("100 years ago", "from 1970");
	assert_false(moment_parse("10m ago", &(struct time_context){0}, &us, NULL));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_are_read_as_at_takes_them),
		cmocka_unit_test(ambiguous_times_are_refused_with_the_reason),
		cmocka_unit_test(other_texts_are_no_times),
		cmocka_unit_test(a_node_does_not_guess_the_zone_of_its_caller),
		cmocka_unit_test(a_time_of_day_is_its_next_occurrence_when_the_clocks_change),
		cmocka_unit_test(random_times_are_read_back_in_each_form),
		cmocka_unit_test(random_times_of_day_are_the_next_that_the_clock_shows),
		cmocka_unit_test(a_time_of_day_in_a_history_is_its_last_occurrence),
		cmocka_unit_test(a_time_can_be_counted_back_from_now),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
