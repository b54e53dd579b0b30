/*
 * time.c - reads a point in time as at(1) and date(1) take or print it.
 *
 * The text is a row of items in any order: a date or its parts, a weekday, a time of day, a zone.
 * Each may come once. The first half of this file collects the items, and the second finds the
 * moment that they name. A text that could name two moments is refused.
 */
#include <strings.h>
#include <time.h>

#include "include/coordfs/util.h"
#include "core/input/scan.h"

#define DAY_S INT64_C(86400)
#define NONE INT32_MIN

/* NONE: the text does not have the item. */
struct items {
	int32_t year, month, day; /* January is 1 */
	int32_t weekday;          /* Sunday is 0 */
	int32_t days_ahead;       /* today is 0 */
	int32_t clock_ms;         /* since midnight */
	int32_t offset_s;         /* east of UTC */
	const char *zone;         /* a word that may name the local zone; or NULL */
	size_t zone_len;
	bool midnight;     /* the word, which may mean either end of a day */
	const char *wrong; /* why the text is refused; or NULL */
};

/* --- items ----------------------------------------------------------------------------- */

static void refuse(struct items *t, const char *why)
{
	t->wrong = t->wrong != NULL ? t->wrong : why;
}

static void set(struct items *t, int32_t *item, int32_t value)
{
	if (*item != NONE) {
		refuse(t, SCAN_UNREADABLE);
	}
	*item = value;
}

/* Read from `least` to `most` digits. */
static int32_t digits(struct items *t, const char **at, size_t least, size_t most)
{
	const size_t len = MIN(strspn(*at, DIGITS), most);
	int32_t number = 0;

	if (len < least) {
		refuse(t, SCAN_UNREADABLE);
	}
	for (size_t i = 0; i < len; i++) {
		number = number * 10 + (*(*at)++ - '0');
	}
	return number;
}

/* Skip one of `marks` if a digit follows it. */
static bool skip(const char **at, const char *marks)
{
	const bool found = strspn(*at, marks) > 0 && strspn(*at + 1, DIGITS) > 0;

	*at += found;
	return found;
}

/* Read "am" or "pm". Returns the hour at which that half of the day begins, or NONE. */
static int32_t read_half(const char **at)
{
	const char *word = *at + strspn(*at, " ");
	const size_t len =
		word[0] != '\0' && word[1] == '.' ? strspn(word, "apmAPM.") : scan_word(word);

	if (!scan_is(word, len, "am pm a.m. p.m.")) {
		return NONE;
	}
	*at = word + len;
	return (word[0] | 0x20) == 'p' ? 12 : 0;
}

/* Read any number of decimals of a second, as the nearest number of milliseconds. */
static int32_t read_decimals(const char **at)
{
	const size_t len = strspn(*at, DIGITS);
	int32_t tenths_of_ms = 0;

	for (size_t i = 0; i < 4; i++) {
		tenths_of_ms = tenths_of_ms * 10 + (i < len ? (*at)[i] - '0' : 0);
	}
	*at += len;
	return (tenths_of_ms + 5) / 10;
}

/* 18:30, 18:30:05.25, 6pm, 6:30 PM; if `packed`, 1830 and 183005. */
static void read_clock(struct items *t, const char **at, bool packed)
{
	int32_t hour = digits(t, at, 1, 2), minute = 0, second = 0, ms = 0, half;

	if (packed || skip(at, ":")) {
		minute = digits(t, at, 1, 2);
		if (packed ? strspn(*at, DIGITS) > 0 : skip(at, ":")) {
			second = digits(t, at, 1, 2);
			if (skip(at, ".,")) {
				ms = read_decimals(at);
			}
		}
	}
	half = read_half(at);
	if (hour > (half == NONE ? 23 : 12) || (half == 12 && hour == 0) || minute > 59 ||
		second > 60) {
		refuse(t, "has no valid time of day: write 18:30 or 6:30pm");
	}
	hour = half == NONE ? hour : hour % 12 + half;
	set(t, &t->clock_ms, ((hour * 60 + minute) * 60 + second) * 1000 + ms);
}

/* +01, +0100, -05:30, +1. */
static void read_offset(struct items *t, const char **at)
{
	const int32_t sign = *(*at)++ == '-' ? -1 : 1;
	const bool packed = strspn(*at, DIGITS) == 4;
	const int32_t hours = digits(t, at, 1, 2);
	const int32_t minutes = packed || skip(at, ":") ? digits(t, at, 2, 2) : 0;

	if (hours > 23 || minutes > 59 || strspn(*at, DIGITS) > 0) {
		refuse(t, SCAN_UNREADABLE);
	}
	set(t, &t->offset_s, sign * (hours * 60 + minutes) * 60);
}

/* 2030-01-31, 2030/01/31; without a mark, 20300131. A time of day may follow behind a T. */
static void read_date(struct items *t, const char **at, const char *mark)
{
	set(t, &t->year, digits(t, at, 4, 4));
	(void)skip(at, mark); /* if it is missing, so are the digits */
	set(t, &t->month, digits(t, at, 1, 2));
	if (mark[0] != '\0' && !skip(at, mark)) {
		refuse(t, SCAN_UNREADABLE);
	}
	set(t, &t->day, digits(t, at, 1, 2));
	if (strspn(*at, DIGITS) > 0) {
		refuse(t, SCAN_UNREADABLE);
	} else if (skip(at, "Tt_")) {
		read_clock(t, at, strspn(*at, DIGITS) > 2);
	}
}

static void read_number(struct items *t, const char **at)
{
	const size_t len = strspn(*at, DIGITS);
	const char *rest = *at + len;
	const char mark[] = {*rest, '\0'};

	if (len == 4 && skip(&rest, "-/.")) {
		read_date(t, at, mark);
	} else if (len == 8 && mark[0] == 'T') {
		read_date(t, at, "");
	} else if (len <= 2 && (mark[0] == ':' || read_half(&rest) != NONE)) {
		read_clock(t, at, false);
	} else if (len <= 2 && mark[0] == '.' && skip(&rest, ".") &&
		   rest[strspn(rest, DIGITS)] == '.') { /* 31.01.2030 */
		set(t, &t->day, digits(t, at, 1, 2));
		*at = rest;
		set(t, &t->month, digits(t, at, 1, 2));
		*at += **at == '.';
		set(t, &t->year, digits(t, at, 4, 4));
	} else if (len <= 2 && skip(&rest, "-/")) {
		refuse(t,
			"is ambiguous, since day and month come in either order: write 2030-01-31");
	} else if (len == 4 || len <= 2) {
		set(t, len == 4 ? &t->year : &t->day, digits(t, at, len, len));
		*at += scan_is(*at, scan_word(*at), "st nd rd th") ? 2 : 0;
	} else {
		refuse(t, SCAN_UNREADABLE);
	}
}

/* Which of the `n` names begins with the word, which has three letters or more? */
static int32_t index_of(const char *word, size_t len, const char *const *names, int32_t n)
{
	for (int32_t i = 0; i < n && len >= 3; i++) {
		if (strncasecmp(word, names[i], len) == 0) {
			return i;
		}
	}
	return NONE;
}

static void read_word(struct items *t, const char **at)
{
	static const char *const months[] = {"january", "february", "march", "april", "may", "june",
		"july", "august", "september", "october", "november", "december"};
	static const char *const weekdays[] = {
		"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"};
	const char *word = *at;
	const size_t len = scan_word(word);

	*at += len;
	if (index_of(word, len, months, 12) != NONE) {
		set(t, &t->month, index_of(word, len, months, 12) + 1);
	} else if (index_of(word, len, weekdays, 7) != NONE) {
		set(t, &t->weekday, index_of(word, len, weekdays, 7));
	} else if (scan_is(word, len, "today tomorrow")) {
		set(t, &t->days_ahead, len == strlen("tomorrow"));
	} else if (scan_is(word, len, "noon")) {
		set(t, &t->clock_ms, 12 * HOUR_MS);
	} else if (scan_is(word, len, "midnight")) {
		set(t, &t->clock_ms, 0);
		t->midnight = true;
	} else if (scan_is(word, len, "Z UT UTC GMT")) {
		/* An offset may stand before the word, as Go prints it, or behind: GMT+0100. */
		if (**at != '+' && **at != '-' && t->offset_s != 0) {
			set(t, &t->offset_s, 0);
		}
	} else if (len >= 3 && len <= 5 && strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == len &&
		   t->zone == NULL) {
		t->zone = word;
		t->zone_len = len;
	} else if (!scan_is(word, len, "at") || **at != ' ') {
		refuse(t, SCAN_UNREADABLE);
	}
}

static struct items read_items(const char *at)
{
	static const char between[] = " \t\n,()";
	struct items t = {NONE, NONE, NONE, NONE, NONE, NONE, NONE};

	for (at += strspn(at, between); *at != '\0' && t.wrong == NULL; at += strspn(at, between)) {
		if (strspn(at, DIGITS) > 0) {
			read_number(&t, &at);
		} else if (*at == '+' || (*at == '-' && t.clock_ms != NONE)) {
			read_offset(&t, &at);
		} else {
			read_word(&t, &at);
		}
	}
	return t;
}

/* --- the moment ------------------------------------------------------------------------ */

/* Days are counted from 1 January 1970, which was a Thursday. */
static int32_t weekday_of(int64_t day)
{
	return (int32_t)((day % 7 + 11) % 7);
}

/* false: the calendar has no such day. */
static bool day_of(int32_t year, int32_t month, int32_t day, int64_t *ret_day)
{
	struct tm tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};

	*ret_day = timegm(&tm) / DAY_S;
	return tm.tm_mon == month - 1 && tm.tm_mday == day;
}

static int64_t offset_at(const struct items *t, const struct time_context *c, int64_t unix_s)
{
	return t->offset_s != NONE ? t->offset_s : c->zone_at(unix_s).offset_s;
}

/* Find the moments of a day at which the clock shows the time, in their order. Returns their
 * number, which is 0 or 2 when the clocks change. */
static size_t moments_on(
	const struct items *t, const struct time_context *c, int64_t day, int64_t ret_unix_ms[2])
{
	const int64_t wall_ms = day * DAY_S * 1000 + t->clock_ms, wall_s = wall_ms / 1000;
	const int64_t offsets[] = {
		offset_at(t, c, wall_s - DAY_S), offset_at(t, c, wall_s + DAY_S)};
	size_t n = 0;

	for (size_t i = 0; i < (offsets[0] == offsets[1] ? 1 : 2); i++) {
		const int64_t unix_s = wall_s - offsets[i];

		if (offset_at(t, c, unix_s) == offsets[i] &&
			(t->offset_s != NONE || t->zone == NULL ||
				scan_is(t->zone, t->zone_len, c->zone_at(unix_s).name))) {
			ret_unix_ms[n++] = wall_ms - offsets[i] * 1000;
		}
	}
	return n;
}

static const char foreign_zone[] = "has a zone that is not the local one at that time, and such "
				   "names are ambiguous: write UTC, or an offset such as +01:00";

/* The next moment at which the clock shows the time, on the weekday if there is one. The present
 * second counts. */
static const char *find_next(
	const struct items *t, const struct time_context *c, int64_t today, int64_t *ret_unix_ms)
{
	/* The clocks may skip the first occurrence. */
	const int64_t last = today + (t->weekday == NONE ? 2 : 14);

	for (int64_t day = today - 1; day <= last; day++) {
		int64_t moments[2];
		const size_t n = moments_on(t, c, day, moments);

		for (size_t i = 0; i < n; i++) {
			if (moments[i] / 1000 >= (int64_t)(c->now_unix_ms / 1000) &&
				(t->weekday == NONE || t->weekday == weekday_of(day))) {
				*ret_unix_ms = moments[i];
				return NULL;
			}
		}
	}
	return foreign_zone;
}

/* The day of a text that has a date, "today" or "tomorrow". */
static const char *find_day(const struct items *t, int64_t today, int64_t *ret_day)
{
	const time_t today_s = (time_t)(today * DAY_S);
	struct tm now = {0};

	(void)gmtime_r(&today_s, &now); /* fails only in billions of years */
	if (t->days_ahead != NONE) {
		*ret_day = today + t->days_ahead;
	} else if (!day_of(t->year != NONE ? t->year : now.tm_year + 1900, t->month, t->day,
			   ret_day)) {
		return "is no day of the calendar";
	} else if (t->year == NONE && *ret_day < today) {
		return "is ambiguous, since that day of this year is past: add the year";
	}
	return t->weekday == NONE || t->weekday == weekday_of(*ret_day)
		       ? NULL
		       : "has a weekday that is not that of its date";
}

static const char *find_moment(struct items *t, const struct time_context *c, int64_t *ret_unix_ms)
{
	const int64_t now_s = (int64_t)(c->now_unix_ms / 1000);
	const bool has_date = t->month != NONE && t->day != NONE;
	const bool has_day = has_date || t->days_ahead != NONE;
	int64_t today, day, moments[2];
	const char *wrong;

	if (has_date ? t->days_ahead != NONE
		     : t->year != NONE || t->month != NONE || t->day != NONE ||
				(t->clock_ms == NONE && !has_day && t->weekday == NONE)) {
		return SCAN_UNREADABLE;
	}
	if (!has_date && t->clock_ms == NONE) {
		return "is ambiguous without a time of day: add one, such as 06:00";
	}
	if (t->midnight && (has_day || t->weekday != NONE)) {
		return "is ambiguous, since a day begins and ends at midnight: write 00:00";
	}
	if ((t->offset_s == NONE && c->zone_at == NULL) || (t->year == NONE && now_s == 0)) {
		return "lacks a date or a zone: write it as in 2030-01-31T06:00:00Z, or in Unix "
		       "seconds";
	}
	t->clock_ms = t->clock_ms == NONE ? 0 : t->clock_ms;
	today = (now_s + offset_at(t, c, now_s)) / DAY_S;
	if (!has_day) {
		return find_next(t, c, today, ret_unix_ms);
	}
	wrong = find_day(t, today, &day);
	if (wrong != NULL) {
		return wrong;
	}
	switch (moments_on(t, c, day, moments)) {
	case 0:
		return t->zone != NULL ? foreign_zone
				       : "does not exist, since the clocks are put forward then: "
					 "name a later time, or add an offset such as +01:00";
	case 1:
		*ret_unix_ms = moments[0];
		return NULL;
	default:
		return "is ambiguous, since the clocks are put back then: add an offset such as "
		       "+01:00";
	}
}

/* "now", "now + 10 minutes". */
static const char *from_now(const char *rest, const struct time_context *c, uint64_t *ret_unix_ms)
{
	uint64_t ms = 0;

	rest += strspn(rest, " ");
	if (c->now_unix_ms == 0 ||
		(*rest != '\0' && (*rest != '+' || scan_duration(rest + 1, false, &ms) != NULL))) {
		return SCAN_UNREADABLE;
	}
	*ret_unix_ms = c->now_unix_ms + MIN(ms, UINT64_MAX - c->now_unix_ms);
	return NULL;
}

/* "10m ago", "1 hour ago". `len`: of the text before that word. */
static const char *before_now(
	const char *text, size_t len, const struct time_context *c, uint64_t *ret_unix_ms)
{
	CLEANUP(freep) char *duration = xstrdup(text);
	const char *wrong;
	uint64_t ms = 0;

	duration[len] = '\0';
	wrong = c->now_unix_ms != 0 ? scan_long_duration(duration, false, &ms) : SCAN_UNREADABLE;
	*ret_unix_ms = ms <= c->now_unix_ms ? c->now_unix_ms - ms : UINT64_MAX;
	return wrong;
}

const char *scan_time(const char *text, const struct time_context *context, uint64_t *ret_unix_ms)
{
	const char *number = text + (text[0] == '@');
	const char *last_space = strrchr(text, ' ');
	int64_t unix_ms = 0;
	struct items t;

	if (number[strspn(number, DIGITS ".")] == '\0' &&
		scan_duration(number, true, ret_unix_ms) == NULL) {
		return number != text || context->zone_at == NULL
			       ? NULL
			       : "is ambiguous: write 18:30 for a time of day, 2030-01-31 for a "
				 "date, or @1896069600 for Unix seconds";
	}
	if (scan_is(text, scan_word(text), "now")) {
		return from_now(text + strlen("now"), context, ret_unix_ms);
	}
	if (last_space != NULL && strcasecmp(last_space, " ago") == 0) {
		return before_now(text, (size_t)(last_space - text), context, ret_unix_ms);
	}
	t = read_items(text);
	if (t.wrong == NULL) {
		t.wrong = find_moment(&t, context, &unix_ms);
	}
	*ret_unix_ms = unix_ms < 0 ? UINT64_MAX : (uint64_t)unix_ms;
	return t.wrong;
}

uint64_t scan_time_backwards(const char *text, const struct time_context *context, uint64_t unix_ms)
{
	const struct items t = read_items(text);
	const int64_t now_s = (int64_t)(context->now_unix_ms / 1000), today = now_s / DAY_S;

	if (t.wrong != NULL || t.clock_ms == NONE || t.day != NONE || t.days_ahead != NONE) {
		return unix_ms;
	}
	/* The local date may differ from that in UTC, and the clocks may skip an occurrence. */
	for (int64_t day = today + 1; day >= today - 15; day--) {
		int64_t moments[2];

		for (size_t i = moments_on(&t, context, day, moments); i > 0; i--) {
			if (moments[i - 1] / 1000 <= now_s &&
				(t.weekday == NONE || t.weekday == weekday_of(day))) {
				return (uint64_t)moments[i - 1];
			}
		}
	}
	return unix_ms;
}
