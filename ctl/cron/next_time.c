/*
 * next_time.c - finds the next time of a schedule: see schedule.h.
 *
 * A "wall time" is what the clocks of the zone show, counted in seconds as if that were UTC. The
 * search assumes that the clocks do not change, and begins again at the first change on its way.
 */
#include <time.h>

#include "ctl/cron/schedule.h"
#include "ctl/cron/zone.h"
#include "include/coordfs/util.h"

#define MINUTE_S 60
#define HOUR_S INT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define CORRECTION_S (3 * HOUR_S) /* cron(8) takes a change of this size for a correction */
#define DAYS_MAX (41 * 366)       /* 29 February is on a given weekday at least every 40 years */

static bool allows(const struct schedule *s, enum schedule_field field, int64_t value)
{
	return (s->allowed[field] >> value & 1) != 0;
}

static bool allows_day(const struct schedule *s, int64_t wall)
{
	const time_t t = (time_t)wall;
	bool day, weekday;
	struct tm tm;

	if (gmtime_r(&t, &tm) == NULL || !allows(s, FIELD_MONTH, tm.tm_mon + 1)) {
		return false;
	}
	day = allows(s, FIELD_DAY, tm.tm_mday);
	weekday = allows(s, FIELD_WEEKDAY, tm.tm_wday);
	return s->either_day ? day || weekday : day && weekday;
}

/* The first wall time of the schedule from `wall` on; 0: none. */
static int64_t first_wall_time(const struct schedule *s, int64_t wall)
{
	wall += (MINUTE_S - wall % MINUTE_S) % MINUTE_S;
	for (int days = 0; days < DAYS_MAX; days++) {
		const int64_t midnight = wall - wall % DAY_S + DAY_S;

		for (wall = allows_day(s, wall) ? wall : midnight; wall < midnight;
			wall += MINUTE_S) {
			if (allows(s, FIELD_HOUR, wall % DAY_S / HOUR_S) &&
				allows(s, FIELD_MINUTE, wall % HOUR_S / MINUTE_S)) {
				return wall;
			}
		}
	}
	return 0;
}

/* The first moment from `from` to `to` at which the zone has another offset; 0: none. No zone
 * changes its clocks and changes them back within a day. */
static int64_t first_change(int64_t offset, int64_t from, int64_t to)
{
	int64_t same = from - 1, other = from;

	while (zone_offset_s(other) == offset) {
		if (other == to) {
			return 0;
		}
		same = other;
		other = MIN(other + DAY_S, to);
	}
	while (other - same > 1) {
		const int64_t middle = same + (other - same) / 2;

		*(zone_offset_s(middle) == offset ? &same : &other) = middle;
	}
	return other;
}

/* Have the clocks shown this time before they were put back? */
static bool is_repeated(int64_t t, int64_t offset)
{
	const int64_t former = zone_offset_s(t - CORRECTION_S), back = former - offset;

	return back > 0 && back < CORRECTION_S && zone_offset_s(t - back) == former;
}

static int64_t next_in_zone(const struct schedule *s, int64_t after)
{
	int64_t offset = zone_offset_s(after), from = after + 1, wall;

	while ((wall = first_wall_time(s, from + offset)) != 0) {
		const int64_t t = wall - offset, change = first_change(offset, from, t);

		if (change != 0) {
			const int64_t forward = zone_offset_s(change) - offset;

			if (s->is_fixed && forward < CORRECTION_S && t < change + forward) {
				return change;
			}
			offset += forward;
			from = change;
		} else if (s->is_fixed && is_repeated(t, offset)) {
			from = t + 1;
		} else {
			return t;
		}
	}
	return 0;
}

int64_t schedule_next(const struct schedule *s, const char *zone, int64_t after)
{
	int64_t next;

	after = MAX(after, DAY_S); /* wall times are not negative then */
	if (s->every_s != 0) {
		return after - after % s->every_s + s->every_s;
	}
	zone_enter(zone);
	next = next_in_zone(s, after);
	zone_leave();
	return next;
}
