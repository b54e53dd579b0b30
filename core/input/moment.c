/*
 * moment.c - reads and prints the moments of a history: see coordfs/history/moment.h.
 */
#include "include/coordfs/history/moment.h"

#include <stdio.h>
#include <time.h>

#include "include/coordfs/ranges.h"
#include "include/coordfs/util.h"
#include "core/input/scan.h"

/* The decimals of a second follow "HH:MM:SS", or end a text of Unix seconds. NULL: none. */
static char *decimals_of(char *text)
{
	char *seconds = strchr(text, ':');

	if (seconds == NULL) {
		seconds = text + (text[0] == '@');
		if (seconds[strspn(seconds, DIGITS ".")] != '\0') {
			return NULL;
		}
	} else if ((seconds = strchr(seconds + 1, ':')) == NULL) {
		return NULL;
	} else {
		seconds++;
	}
	seconds += strspn(seconds, DIGITS);
	if (*seconds != '.' && *seconds != ',') {
		return NULL;
	}
	return seconds[1 + strspn(seconds + 1, DIGITS)] != '.' ? seconds + 1 : NULL; /* a date */
}

bool moment_parse(const char *text, const struct time_context *context, uint64_t *ret_us,
	struct quantity_error *ret_error)
{
	CLEANUP(freep) char *in_ms = xstrdup(text);
	char *decimals = decimals_of(in_ms);
	const size_t n = decimals != NULL ? strspn(decimals, DIGITS) : 0;
	uint64_t ms, us = 0;

	for (size_t i = 3; i < 6; i++) {
		us = us * 10 + (i < n ? (uint64_t)(decimals[i] - '0') : 0);
	}
	if (n > 3) {
		memmove(decimals + 3, decimals + n, strlen(decimals + n) + 1);
	}
	if (!quantity_parse_time(&(struct quantity)RANGE_AT, in_ms, context, &ms, ret_error)) {
		return false;
	}
	*ret_us = scan_time_backwards(in_ms, context, ms) * 1000 + us;
	return true;
}

struct moment_text moment_print(uint64_t us, int64_t offset_s)
{
	const time_t seconds = (time_t)(us / 1000000) + offset_s;
	const unsigned minutes = (unsigned)((offset_s < 0 ? -offset_s : offset_s) / 60);
	struct moment_text t;
	struct tm tm = {0};
	size_t len;

	(void)gmtime_r(&seconds, &tm); /* fails only in billions of years */
	len = strftime(t.text, sizeof t.text, "%Y-%m-%dT%H:%M:%S", &tm);
	(void)snprintf(t.text + len, sizeof t.text - len, ".%06u%c%02u:%02u",
		(unsigned)(us % 1000000), offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
	return t;
}
