/*
 * schedule.c - reads a schedule: see schedule.h.
 */
#include "ctl/cron/schedule.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "include/coordfs/quantity.h"
#include "include/coordfs/util.h"

#define BLANKS " \t"
#define SUNDAY_AGAIN 7

static const char *const months[] = {"january", "february", "march", "april", "may", "june", "july",
	"august", "september", "october", "november", "december"};
static const char *const weekdays[] = {
	"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"};

static const struct field {
	const char *name;
	unsigned min, max;
	const char *const *words; /* for the values from `min` on */
	unsigned n_words;
} fields[SCHEDULE_FIELDS] = {
	[FIELD_MINUTE] = {"minute", 0, 59},
	[FIELD_HOUR] = {"hour", 0, 23},
	[FIELD_DAY] = {"day of the month", 1, 31},
	[FIELD_MONTH] = {"month", 1, 12, months, ARRAY_SIZE(months)},
	[FIELD_WEEKDAY] = {"day of the week", 0, SUNDAY_AGAIN, weekdays, ARRAY_SIZE(weekdays)},
};

static const struct {
	const char *word, *fields;
} shorthands[] = {
	{"@yearly", "0 0 1 1 *"},
	{"@annually", "0 0 1 1 *"},
	{"@monthly", "0 0 1 * *"},
	{"@weekly", "0 0 * * 0"},
	{"@daily", "0 0 * * *"},
	{"@midnight", "0 0 * * *"},
	{"@hourly", "0 * * * *"},
};

static bool PRINTF_LIKE(2, 3) refuse(char *error, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(error, SCHEDULE_ERROR_MAX + 1, fmt, ap);
	va_end(ap);
	return false;
}

/* --- one field ------------------------------------------------------------------------- */

static bool read_number(const char **at, unsigned *ret_number)
{
	const char *begin = *at;

	for (*ret_number = 0; isdigit((unsigned char)**at); ++*at) {
		*ret_number = MIN(*ret_number * 10 + (unsigned)(**at - '0'), UINT16_MAX);
	}
	return *at != begin;
}

/* A name has three letters, or all. */
static bool read_value(const struct field *f, const char **at, unsigned *ret_value)
{
	size_t len = 0;

	if (read_number(at, ret_value)) {
		return *ret_value >= f->min && *ret_value <= f->max;
	}
	while (isalpha((unsigned char)(*at)[len])) {
		len++;
	}
	for (unsigned i = 0; i < f->n_words; i++) {
		if ((len == 3 || len == strlen(f->words[i])) &&
			strncasecmp(*at, f->words[i], len) == 0) {
			*at += len;
			*ret_value = f->min + i;
			return true;
		}
	}
	return false;
}

/* Returns what is wrong with it, or NULL; "": it is no range of the field's values. */
static const char *read_range(const struct field *f, const char **at, uint64_t *allowed)
{
	unsigned first = f->min, last = f->max, step = 1;

	if (**at == '*') {
		++*at;
	} else if (!read_value(f, at, &first)) {
		return "";
	} else if (**at == '/') {
		return "has a step without a range: write it as in 5-59/10";
	} else if (**at != '-') {
		last = first;
	} else if (++*at, !read_value(f, at, &last)) {
		return "";
	}
	if (f->words == weekdays && last == 0 && first > 0) {
		last = SUNDAY_AGAIN;
	}
	if (last < first) {
		return "has a range that runs backwards: write two ranges, as in 22-23,0-2";
	}
	if (**at == '/' && (++*at, !read_number(at, &step) || step == 0)) {
		return "has no valid step: give 1 or more";
	}
	for (unsigned value = first; value <= last; value += step) {
		*allowed |= UINT64_C(1) << value;
	}
	return NULL;
}

static bool read_field(const struct field *f, const char *word, uint64_t *ret_allowed, char *error)
{
	const int len = (int)strcspn(word, BLANKS);
	const char *at = word, *cause;

	if (len == 0) {
		return refuse(
			error, "the %s is missing: a job has five fields and a command", f->name);
	}
	while ((cause = read_range(f, &at, ret_allowed)) == NULL && *at == ',') {
		at++;
	}
	if (cause != NULL && cause[0] != '\0') {
		return refuse(error, "the %s, '%.*s', %s", f->name, MIN(len, 60), word, cause);
	}
	if (cause != NULL || at != word + len) {
		return refuse(error,
			"the %s, '%.*s', is not valid: give *, or from %u to %u%s, with , - or /",
			f->name, MIN(len, 60), word, f->min, f->max,
			f->words != NULL ? " or a name" : "");
	}
	return true;
}

/* --- the schedule ---------------------------------------------------------------------- */

static const char *next_word(const char *word)
{
	word += strcspn(word, BLANKS);
	return word + strspn(word, BLANKS);
}

static bool is_word(const char *at, const char *word)
{
	return strcspn(at, BLANKS) == strlen(word) && strncasecmp(at, word, strlen(word)) == 0;
}

static const char *read_fields(struct schedule *s, const char *at, char *error)
{
	bool is_star[SCHEDULE_FIELDS];
	uint64_t *weekday = &s->allowed[FIELD_WEEKDAY];

	for (size_t i = 0; i < SCHEDULE_FIELDS; i++, at = next_word(at)) {
		is_star[i] = *at == '*';
		if (!read_field(&fields[i], at, &s->allowed[i], error)) {
			return NULL;
		}
	}
	*weekday = (*weekday | *weekday >> SUNDAY_AGAIN) & ~(UINT64_C(1) << SUNDAY_AGAIN);
	s->is_fixed = !is_star[FIELD_MINUTE] && !is_star[FIELD_HOUR];
	s->either_day = !is_star[FIELD_DAY] && !is_star[FIELD_WEEKDAY];
	return at;
}

static const char *read_every(struct schedule *s, const char *at, char *error)
{
	char word[32];
	uint64_t ms;

	(void)snprintf(word, sizeof word, "%.*s", (int)strcspn(at, BLANKS), at);
	if (!quantity_parse(
		    &(struct quantity){QUANTITY_DURATION, SECOND_MS, DAY_MS}, word, &ms, NULL) ||
		ms % SECOND_MS != 0) {
		(void)refuse(error, "the time after @every is not valid: give whole seconds of up "
				    "to a day, such as 30s or 90m");
		return NULL;
	}
	s->every_s = (int64_t)(ms / SECOND_MS);
	return next_word(at);
}

static const char *read_shorthand(struct schedule *s, const char *at, char *error)
{
	for (size_t i = 0; i < ARRAY_SIZE(shorthands); i++) {
		if (is_word(at, shorthands[i].word)) {
			(void)read_fields(s, shorthands[i].fields, error); /* they are right */
			return next_word(at);
		}
	}
	if (is_word(at, "@every")) {
		return read_every(s, next_word(at), error);
	}
	if (is_word(at, "@reboot")) {
		(void)refuse(error,
			"@reboot is about one machine: put the line into that machine's "
			"own crontab, or write a service");
	} else {
		(void)refuse(error,
			"'%.*s' is not a schedule: give @hourly, @daily, @midnight, @weekly, "
			"@monthly, @yearly, @annually or @every",
			(int)MIN(strcspn(at, BLANKS), 60), at);
	}
	return NULL;
}

const char *schedule_parse(
	struct schedule *ret_schedule, const char *line, char ret_error[SCHEDULE_ERROR_MAX + 1])
{
	const char *rest;
	size_t len = 0;

	*ret_schedule = (struct schedule){0};
	rest = (line[0] == '@' ? read_shorthand : read_fields)(ret_schedule, line, ret_error);
	for (const char *word = line; rest != NULL && word != rest; word = next_word(word)) {
		len += (size_t)snprintf(ret_schedule->text + len, sizeof ret_schedule->text - len,
			"%s%.*s", len > 0 ? " " : "", (int)strcspn(word, BLANKS), word);
		if (len > SCHEDULE_TEXT_MAX) {
			(void)refuse(ret_error, "the schedule is longer than %d bytes: use ranges",
				SCHEDULE_TEXT_MAX);
			return NULL;
		}
	}
	return rest;
}

bool schedule_equals(const struct schedule *a, const struct schedule *b)
{
	return memcmp(a->allowed, b->allowed, sizeof a->allowed) == 0 &&
	       a->is_fixed == b->is_fixed && a->either_day == b->either_day &&
	       a->every_s == b->every_s;
}
