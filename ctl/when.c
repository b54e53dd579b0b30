/*
 * when.c - reads --at by the cluster's clock and the user's zone, and notices a time without
 * quotes.
 */
#include "ctl/when.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>

#include "include/coordfs/ranges.h"
#include "ctl/http/cluster_time.h"
#include "ctl/queues/missing.h"
#include "ctl/run/run.h"

#define LONG_PAST_MS HOUR_MS /* arbitrary: more than a script takes from `date` to its push */
#define WORDS_MAX 8u         /* arbitrary: date(1) prints seven at most */

static const struct quantity at_range = RANGE_AT;

struct time_zone when_zone_at(int64_t unix_s)
{
	struct tm tm = {.tm_zone = ""};
	struct time_zone zone;

	(void)localtime_r(&(time_t){(time_t)unix_s}, &tm); /* fails only in billions of years */
	zone.offset_s = tm.tm_gmtoff;
	(void)snprintf(zone.name, sizeof zone.name, "%s", tm.tm_zone);
	return zone;
}

static bool parse(const char *text, uint64_t now_unix_ms, uint64_t *ret_unix_ms,
	struct quantity_error *ret_error)
{
	return quantity_parse_time(&at_range, text,
		&(struct time_context){now_unix_ms, when_zone_at}, ret_unix_ms, ret_error);
}

uint64_t when_parse_here(const char *option, const char *text)
{
	struct quantity_error error;
	uint64_t unix_ms = 0;

	if (!parse(text, cluster_time_ms(), &unix_ms, &error)) {
		ctl_usage("%s: '%s' %s", option, text, error.text);
	}
	return unix_ms;
}

uint64_t when_parse(struct client *c, const char *text)
{
	uint64_t unix_ms;

	(void)when_parse_here("--at", text); /* only a valid time is worth a question to the node */
	cluster_time_need(c);
	unix_ms = when_parse_here("--at", text);
	if (unix_ms + LONG_PAST_MS < cluster_time_ms()) {
		(void)fprintf(stderr,
			"coordctl: --at: '%s' is long past, so the messages are due at once\n",
			text);
	}
	return MAX(unix_ms, 1);
}

/* The parser knows only the local zone, and overlooks any name in capitals beside an offset. But
 * JOBS is the name of a queue, and EST is not. */
static bool is_zone(const char *word)
{
	static const char *const zones[] = {"UTC", "GMT", "WET", "WEST", "BST", "CET", "CEST",
		"EET", "EEST", "MSK", "IST", "JST", "KST", "AEST", "AEDT", "EST", "EDT", "CST",
		"CDT", "MST", "MDT", "PST", "PDT"};
	bool found = strcmp(word, tzname[0]) == 0 || strcmp(word, tzname[1]) == 0;

	for (size_t i = 0; i < ARRAY_SIZE(zones); i++) {
		found = found || strcmp(word, zones[i]) == 0;
	}
	return found;
}

/* Is `text`, which ends with `word`, meant as one time? It need not be a valid one. */
static bool is_time(const char *text, const char *word)
{
	uint64_t unix_ms;

	if (is_zone(word) ||
		(isdigit((unsigned char)word[0]) && parse(word, 1000, &unix_ms, NULL))) {
		return true;
	}
	return parse(text, cluster_time_ms(), &unix_ms, NULL) &&
	       (strlen(word) < 3 || word[strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")] != '\0');
}

static bool is_duration(const char *text)
{
	static const struct quantity any = {QUANTITY_DURATION, 0, UINT64_MAX};
	CLEANUP(freep) char *lower = xstrdup(text); /* "5 M" is meant as one, too */
	uint64_t ms;

	for (char *at = lower; *at != '\0'; at++) {
		*at = (char)tolower((unsigned char)*at);
	}
	return quantity_parse(&any, lower, &ms, NULL);
}

/* The time before the operands, with those of them that continue it. */
struct meant {
	char text[256];
	size_t words; /* 0: no operand continues it */
};

static struct meant meant_time(const struct ctl *ctl)
{
	char *const *words = ctl->operands;
	struct meant meant = {""}, all = {""};
	size_t len;

	if (ctl->open_time == NULL) {
		return meant;
	}
	tzset();
	len = (size_t)snprintf(all.text, sizeof all.text, "%s", ctl->open_time);
	while (all.words < WORDS_MAX && *words != NULL &&
		len + strlen(*words) + 1 < sizeof all.text) {
		len += (size_t)snprintf(all.text + len, sizeof all.text - len, " %s", *words++);
		all.words++;
		/* A later word may be a message that is a time itself. */
		if (ctl->open_time == ctl->at
				? is_time(all.text, all.words == 1 ? ctl->operands[0] : "-")
				: is_duration(all.text)) {
			meant = all;
		}
	}
	return meant;
}

void when_check_queue(const struct ctl *ctl, struct client *c)
{
	const struct meant meant = meant_time(ctl);

	if (meant.words > 0 && missing_queue(c, ctl->operands[0])) {
		ctl_usage("'%s' continues the time before it, and there is no such queue: write "
			  "--%s '%s', or -- before the name to create the queue",
			ctl->operands[0], ctl->open_option, meant.text);
	}
}

void when_check_program(const struct ctl *ctl)
{
	const struct meant meant = meant_time(ctl);
	char *const *rest = ctl->operands + meant.words;

	if (meant.words == 0 || rest[0] == NULL || rest[1] == NULL) {
		return; /* the other reading lacks a NAME or a COMMAND */
	}
	if (!run_find(ctl->operands[1], (char[PATH_MAX]){0})) {
		ctl_usage("'%s' continues the time before it, and there is no program '%s': write "
			  "--%s '%s'",
			ctl->operands[0], ctl->operands[1], ctl->open_option, meant.text);
	}
	(void)fprintf(stderr,
		"coordctl: %s: warning: '%s' is taken as the NAME. Write --%s '%s' if it belongs "
		"to the time; -- after the name turns this warning off\n",
		ctl->command, ctl->operands[0], ctl->open_option, meant.text);
}
