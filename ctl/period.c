/*
 * period.c - names periods, and finds out when the present one began.
 */
#include "ctl/period.h"

#include <stdio.h>
#include <time.h>

#include "coordfs/util.h"
#include "core/daemon/io/units.h"

#define HOUR_S INT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define WEEK_S (7 * DAY_S)
#define FIRST_MONDAY_S (4 * DAY_S) /* 5 January 1970 */

static const struct unit words[] = {
	{"minute", 60}, {"hour", HOUR_S}, {"day", DAY_S}, {"week", WEEK_S}, {0}};
/* The largest first. */
static const struct unit units[] = {{"w", WEEK_S}, {"d", DAY_S}, {"h", HOUR_S}, {"m", 60},
	{"min", 60}, {"s", 1}, {"sec", 1}, {0}};

static int64_t offset_at(int64_t unix_s)
{
	time_t at = (time_t)unix_s;
	struct tm tm = {0};

	(void)localtime_r(&at, &tm); /* fails only in billions of years */
	return tm.tm_gmtoff;
}

/* The first moment at which the local clock shows `wall_s` or a later time. mktime(3) may choose
 * either moment of a time that the clock shows twice. */
static int64_t first_moment(int64_t wall_s)
{
	const int64_t a = wall_s - offset_at(wall_s - DAY_S),
		      b = wall_s - offset_at(wall_s + DAY_S);
	const int64_t early = MIN(a, b);

	return early + offset_at(early) >= wall_s ? early : MAX(a, b);
}

static int64_t start_of(int64_t length_s, int64_t now_s)
{
	const int64_t wall_s = now_s + offset_at(now_s);
	const int64_t into_s =
		length_s == WEEK_S ? (wall_s - FIRST_MONDAY_S) % WEEK_S : wall_s % DAY_S % length_s;

	return HOUR_S % length_s == 0 ? now_s - into_s : first_moment(wall_s - into_s);
}

static void name(struct period *p)
{
	const struct unit *u = units;

	for (const struct unit *word = words; word->name != NULL; word++) {
		if ((int64_t)word->factor == p->length_s) {
			(void)snprintf(p->name, sizeof p->name, "%s", word->name);
			return;
		}
	}
	while (p->length_s % (int64_t)u->factor != 0) {
		u++;
	}
	(void)snprintf(
		p->name, sizeof p->name, "%d%s", (int)(p->length_s / (int64_t)u->factor), u->name);
}

bool period_parse(struct period *ret_period, const char *text)
{
	uint64_t length_s = 0;

	for (const struct unit *word = words; word->name != NULL; word++) {
		length_s = strcmp(text, word->name) == 0 ? word->factor : length_s;
	}
	if ((length_s == 0 && !units_parse(text, units, 1, WEEK_S, &length_s)) ||
		(length_s > DAY_S && length_s != WEEK_S)) {
		return false;
	}
	ret_period->length_s = (int64_t)length_s;
	name(ret_period);
	return true;
}

void period_place(struct period *p, int64_t unix_s)
{
	p->start = start_of(p->length_s, unix_s);
}
