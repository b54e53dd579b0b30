/*
 * schedule.h - the times of a line of a crontab, as Debian's cron(8) reads them.
 *
 * A job has a fixed time unless its minute or its hour begins with "*". When the clocks change by
 * less than three hours, such a job runs once: at the change if its time is skipped, and only the
 * first time if that comes twice. All other jobs follow the clock.
 */
#ifndef COORDFS_CTL_CRON_SCHEDULE_H
#define COORDFS_CTL_CRON_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

#define SCHEDULE_TEXT_MAX 511
#define SCHEDULE_ERROR_MAX 255

enum schedule_field {
	FIELD_MINUTE,
	FIELD_HOUR,
	FIELD_DAY,
	FIELD_MONTH,
	FIELD_WEEKDAY, /* Sunday is 0 */
	SCHEDULE_FIELDS,
};

struct schedule {
	uint64_t allowed[SCHEDULE_FIELDS]; /* a bit for each value */
	bool is_fixed;
	bool either_day; /* neither the day nor the weekday begins with "*": one of them is enough
			  */
	int64_t every_s; /* of "@every": the multiples of this in Unix time; 0: the fields count */
	char text[SCHEDULE_TEXT_MAX + 1]; /* with single blanks */
};

/* Read the schedule at the start of a line. Returns what follows it and its blanks, or NULL and
 * the cause. */
const char *schedule_parse(
	struct schedule *ret_schedule, const char *line, char ret_error[SCHEDULE_ERROR_MAX + 1]);
/* Do both give the same times in any zone? */
bool schedule_equals(const struct schedule *a, const struct schedule *b);
/* The first time after `after`, in Unix seconds; 0: never, as on 30 February. See zone.h. */
int64_t schedule_next(const struct schedule *s, const char *zone, int64_t after);

#endif
