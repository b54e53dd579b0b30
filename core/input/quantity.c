/*
 * quantity.c - reads and prints counts, sizes, durations and flags, and checks all ranges.
 *
 * The arithmetic is on integers and saturates, so a value is exact or out of range.
 */
#include "include/coordfs/quantity.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "include/coordfs/util.h"
#include "core/input/scan.h"

#define BLANKS " \t\n"
#define MS_NS UINT64_C(1000000)
#define DAY_HOURS 24u
#define MONTH_MS (2629800 * SECOND_MS) /* a twelfth of 365.25 days, as in systemd.time(7) */

/* Tables of units end with {0}. Values are printed with the first name of the first unit that
 * divides them. */
struct unit {
	const char *names;
	uint64_t factor;
};

static const struct unit time_units[] = {
	{"d day days", DAY_MS *MS_NS},
	{"h hr hrs hour hours", HOUR_MS *MS_NS},
	{"m min mins minute minutes", MINUTE_MS *MS_NS},
	{"s sec secs second seconds", SECOND_MS *MS_NS},
	{"ms msec msecs millisecond milliseconds", MS_NS},
	{"us usec \u00b5s \u03bcs", 1000},
	{"ns nsec", 1},
	{"w wk wks week weeks", 7 * DAY_MS *MS_NS},
	{"month months", MONTH_MS *MS_NS},
	{"y year years", 12 * MONTH_MS *MS_NS},
	{0},
};

static const struct unit size_units[] = {
	{"T TB Ti TiB", UINT64_C(1) << 40},
	{"G GB Gi GiB", 1u << 30},
	{"M MB Mi MiB", 1u << 20},
	{"K KB Ki KiB", 1u << 10},
	{"B byte bytes", 1},
	{0},
};

/* --- words and numbers ----------------------------------------------------------------- */

size_t scan_word(const char *at)
{
	size_t len = 0;

	while ((uint8_t)at[len] >= 0x80 || ((at[len] | 0x20) >= 'a' && (at[len] | 0x20) <= 'z')) {
		len++;
	}
	return len;
}

bool scan_is(const char *word, size_t len, const char *names)
{
	for (; *names != '\0'; names += strspn(names, " ")) {
		const size_t name_len = strcspn(names, " ");

		if (name_len == len && strncasecmp(word, names, len) == 0) {
			return true;
		}
		names += name_len;
	}
	return false;
}

/* a * b + c. false: that is more than UINT64_MAX, which is the result then. */
static bool multiply_add(uint64_t a, uint64_t b, uint64_t c, uint64_t *ret_sum)
{
	if (__builtin_mul_overflow(a, b, ret_sum) || __builtin_add_overflow(*ret_sum, c, ret_sum)) {
		*ret_sum = UINT64_MAX;
		return false;
	}
	return true;
}

static bool read_digits(const char *digits, size_t len, uint64_t *ret_number)
{
	bool fits = true;

	*ret_number = 0;
	for (size_t i = 0; i < len && fits; i++) {
		fits = multiply_add(*ret_number, 10, (uint64_t)(digits[i] - '0'), ret_number);
	}
	return fits;
}

/* A number and the word behind it, such as "1.5 GiB". */
struct term {
	uint64_t whole;
	const char *decimals, *unit;
	size_t n_decimals, unit_len;
};

/* Read a term, and move `*at` to the next one. false: there is no number. */
static bool read_term(const char **at, struct term *ret_term)
{
	const char *text = *at + strspn(*at, BLANKS);
	const size_t n_digits = strspn(text, DIGITS);
	struct term t = {.decimals = text + n_digits + (text[n_digits] == '.')};

	(void)read_digits(text, n_digits, &t.whole); /* saturates */
	t.n_decimals = strspn(t.decimals, DIGITS);
	t.unit = t.decimals + t.n_decimals + strspn(t.decimals + t.n_decimals, BLANKS);
	t.unit_len = scan_word(t.unit);
	*at = t.unit + t.unit_len + strspn(t.unit + t.unit_len, BLANKS);
	*ret_term = t;
	return n_digits + t.n_decimals > 0;
}

/* 0: the term has none of these units. */
static uint64_t factor_of(const struct term *t, const struct unit *units)
{
	while (units->names != NULL && !scan_is(t->unit, t->unit_len, units->names)) {
		units++;
	}
	return units->factor;
}

/* Add the term to `*sum`, rounded up. */
static void add_term(const struct term *t, uint64_t factor, uint64_t *sum)
{
	uint64_t part = 0;

	for (size_t i = t->n_decimals; i > 0; i--) {
		part = ((uint64_t)(t->decimals[i - 1] - '0') * factor + part + 9) / 10;
	}
	(void)multiply_add(t->whole, factor, part, &part); /* both saturate */
	(void)multiply_add(part, 1, *sum, sum);
}

/* --- the types ------------------------------------------------------------------------- */

const char *scan_duration(const char *text, bool is_seconds, uint64_t *ret_ms)
{
	uint64_t ns = 0;

	for (bool first = true; first || *text != '\0'; first = false) {
		struct term t;

		if (!read_term(&text, &t) ||
			(t.unit_len > 0 ? factor_of(&t, time_units) == 0 : *text != '\0')) {
			return SCAN_UNREADABLE;
		}
		add_term(&t, t.unit_len > 0 ? factor_of(&t, time_units) : SECOND_MS * MS_NS, &ns);
		if (t.unit_len == 0 && !(first && (is_seconds || ns == 0))) {
			return "lacks a unit: write one after each number, as in 5s or 1h30m";
		}
	}
	*ret_ms = ns == UINT64_MAX ? ns : MAX(ns / MS_NS + (ns % MS_NS >= MS_NS / 2), ns > 0);
	return NULL;
}

/* systemd takes a capital M for months, and people do for minutes. */
const char *scan_long_duration(const char *text, bool is_seconds, uint64_t *ret_ms)
{
	const char *rest = text;
	struct term t;

	if (read_term(&rest, &t) && t.unit_len == 1 && t.unit[0] == 'M') {
		return "is ambiguous: write 5m for minutes, or 5months";
	}
	return scan_duration(text, is_seconds, ret_ms);
}

static const char *read_duration(const struct quantity *q, const char *text, uint64_t *ret_ms)
{
	const bool is_seconds = q->type == QUANTITY_SECONDS;
	char plain[64];

	text += text[0] == '+';
	/* Programs print seconds such as 1e-05 or 3E+1. */
	if (is_seconds && strpbrk(text, "eE") != NULL && strspn(text, DIGITS ".") > 0 &&
		text[strspn(text, DIGITS ".eE+-")] == '\0') {
		char *end;

		(void)snprintf(plain, sizeof plain, "%.9f", strtod(text, &end));
		text = *end == '\0' ? plain : text;
	}
	return q->max >= MONTH_MS ? scan_long_duration(text, is_seconds, ret_ms)
				  : scan_duration(text, is_seconds, ret_ms);
}

static const char *read_size(const char *text, uint64_t *ret_bytes)
{
	struct term t;
	const bool is_term = read_term(&text, &t) && *text == '\0';
	const uint64_t factor = t.unit_len == 0 ? 1 : factor_of(&t, size_units);

	if (!is_term || factor == 0 || (factor == 1 && strspn(t.decimals, "0") < t.n_decimals)) {
		return SCAN_UNREADABLE;
	}
	*ret_bytes = 0;
	add_term(&t, factor, ret_bytes);
	return NULL;
}

/* A unit, or a duration. 0: the text is neither. */
static uint64_t period_ms(const char *text)
{
	uint64_t ms =
		factor_of(&(struct term){.unit = text, .unit_len = strlen(text)}, time_units) /
		MS_NS;

	return ms != 0 || scan_duration(text, false, &ms) == NULL ? ms : 0;
}

/* Rounds down to whole events in a day. "0/s" could mean no limit as well as a pause. */
static const char *read_rate(const char *text, uint64_t *ret_rate)
{
	const char *slash = text + strspn(text, DIGITS ".");
	const uint64_t per_ms = *slash == '/' ? period_ms(slash + 1) : 0;
	uint64_t scaled = 0, per_day = 0;
	struct term count;

	if (strcmp(text, "0") == 0) {
		*ret_rate = 0;
		return NULL;
	}
	if (per_ms >= SECOND_MS && read_term(&text, &count) && count.unit == slash) {
		add_term(&count, DAY_MS, &scaled);
		per_day = scaled == UINT64_MAX ? RATE_DAILY - 1 : scaled / per_ms;
	}
	if (per_day == 0) {
		return "is not valid: give a rate such as 5/s, 1/10s or 1000/d, of at least 1/d, "
		       "or 0 for no limit";
	}
	*ret_rate = per_day % DAY_HOURS == 0 ? per_day / DAY_HOURS : RATE_DAILY | per_day;
	return NULL;
}

uint64_t rate_per_day(uint64_t rate)
{
	return (rate & RATE_DAILY) != 0 ? rate & ~RATE_DAILY : rate * DAY_HOURS;
}

static bool is_in_range(const struct quantity *q, uint64_t value)
{
	if (q->type == QUANTITY_RATE) {
		return rate_per_day(value) <= rate_per_day(q->max);
	}
	return value >= q->min && value <= q->max;
}

static const char *read_value(const struct quantity *q, const char *text,
	const struct time_context *context, uint64_t *ret_value)
{
	const size_t len = strlen(text);

	switch (q->type) {
	case QUANTITY_COUNT:
		return len > 0 && strspn(text, DIGITS) == len && read_digits(text, len, ret_value)
			       ? NULL
			       : SCAN_UNREADABLE;
	case QUANTITY_SIZE:
		return read_size(text, ret_value);
	case QUANTITY_DURATION:
	case QUANTITY_SECONDS:
		return read_duration(q, text, ret_value);
	case QUANTITY_TIME:
		return scan_time(text, context, ret_value);
	case QUANTITY_RATE:
		return read_rate(text, ret_value);
	case QUANTITY_FLAG:
		*ret_value = scan_is(text, len, "1 yes true on");
		return *ret_value || scan_is(text, len, "0 no false off") ? NULL : SCAN_UNREADABLE;
	}
	UNREACHABLE();
}

/* What is wrong with a value that is out of range. */
static const char *range_fault(const struct quantity *q, uint64_t value)
{
	const bool is_below = value < q->min;

	if (q->type == QUANTITY_TIME) {
		return is_below ? "is too early" : "is too late";
	}
	if (q->type == QUANTITY_DURATION || q->type == QUANTITY_SECONDS) {
		return is_below ? "is too short" : "is too long";
	}
	return is_below ? "is too small" : "is too large";
}

/* The fault, and then the values that are accepted. */
static struct quantity_error refusal(const struct quantity *q, const char *fault)
{
	static const char *const nouns[] = {[QUANTITY_COUNT] = "a whole number",
		[QUANTITY_SIZE] = "a size",
		[QUANTITY_DURATION] = "a duration",
		[QUANTITY_SECONDS] = "a number of seconds or a duration",
		[QUANTITY_RATE] = "a rate"};
	struct quantity_error e;

	if (q->type == QUANTITY_FLAG) {
		(void)snprintf(e.text, sizeof e.text, "%s: give yes or no", fault);
	} else if (q->type == QUANTITY_TIME) {
		(void)snprintf(e.text, sizeof e.text,
			"%s: give a time from 1970 to %" PRIu64
			", such as '2030-01-31 06:00 UTC', or @1896069600 in Unix seconds",
			fault, 1970 + q->max / (12 * MONTH_MS));
	} else {
		(void)snprintf(e.text, sizeof e.text, "%s: give %s%s from %s to %s", fault,
			q->or_zero ? "0, or " : "", nouns[q->type],
			quantity_print(q->type, q->type == QUANTITY_RATE ? RATE_DAILY | 1 : q->min)
				.text,
			quantity_print(q->type, q->max).text);
	}
	return e;
}

bool quantity_parse_time(const struct quantity *q, const char *text,
	const struct time_context *context, uint64_t *ret_value, struct quantity_error *ret_error)
{
	uint64_t value = 0;
	const char *wrong = read_value(q, text, context, &value);

	if (wrong == NULL &&
		(q->type == QUANTITY_FLAG || is_in_range(q, value) || (value == 0 && q->or_zero))) {
		*ret_value = value;
		return true;
	}
	if (ret_error == NULL) {
		return false;
	}
	if (wrong == NULL) {
		*ret_error = refusal(q, range_fault(q, value));
	} else if (wrong[0] == '\0') {
		*ret_error = refusal(q, "is not valid");
	} else {
		(void)snprintf(ret_error->text, sizeof ret_error->text, "%s", wrong);
	}
	return false;
}

bool quantity_parse(const struct quantity *q, const char *text, uint64_t *ret_value,
	struct quantity_error *ret_error)
{
	return quantity_parse_time(q, text, &(struct time_context){0}, ret_value, ret_error);
}

/* --- printing -------------------------------------------------------------------------- */

/* `per`: how many of the table's smallest unit make one of `value`. */
static struct quantity_text with_unit(uint64_t value, const struct unit *u, uint64_t per)
{
	struct quantity_text t;

	while (value % (u->factor / per) != 0) {
		u++;
	}
	(void)snprintf(t.text, sizeof t.text, "%" PRIu64 "%.*s", value / (u->factor / per),
		value == 0 ? 0 : (int)strcspn(u->names, " "), u->names);
	return t;
}

uint64_t rate_unit_ms(uint64_t rate)
{
	if ((rate & RATE_DAILY) != 0) {
		return DAY_MS;
	}
	if (rate % (HOUR_MS / SECOND_MS) == 0) {
		return SECOND_MS;
	}
	return rate % (HOUR_MS / MINUTE_MS) == 0 ? MINUTE_MS : HOUR_MS;
}

struct quantity_text quantity_print_plain(enum quantity_type type, uint64_t value)
{
	const bool is_ms =
		type == QUANTITY_DURATION || type == QUANTITY_SECONDS || type == QUANTITY_TIME;
	struct quantity_text t;

	if (type == QUANTITY_RATE && value != 0) {
		const uint64_t unit_ms = rate_unit_ms(value);

		(void)snprintf(t.text, sizeof t.text, "%" PRIu64 "/%c",
			rate_per_day(value) / (DAY_MS / unit_ms),
			with_unit(unit_ms, time_units, MS_NS).text[1]);
	} else if (is_ms && value % 1000 != 0) {
		(void)snprintf(t.text, sizeof t.text, "%" PRIu64 ".%03" PRIu64, value / 1000,
			value % 1000);
	} else {
		(void)snprintf(t.text, sizeof t.text, "%" PRIu64, is_ms ? value / 1000 : value);
	}
	return t;
}

struct quantity_text quantity_print(enum quantity_type type, uint64_t value)
{
	switch (type) {
	case QUANTITY_SIZE:
		return with_unit(value, size_units, 1);
	case QUANTITY_DURATION:
	case QUANTITY_SECONDS:
		return with_unit(value, time_units, MS_NS);
	case QUANTITY_FLAG:
		return value != 0 ? (struct quantity_text){"yes"} : (struct quantity_text){"no"};
	case QUANTITY_COUNT:
	case QUANTITY_TIME:
	case QUANTITY_RATE:
		break;
	}
	return quantity_print_plain(type, value);
}
