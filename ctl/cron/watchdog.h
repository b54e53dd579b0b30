/*
 * watchdog.h - finds the due jobs that have not begun, whatever the cause is. Without I/O.
 *
 * A miss is normally recorded, and then notified by one machine. That needs requests, and each of
 * them can fail or hang. So the first process keeps a deadline for each job, and asks for no cause:
 * unless a child moves the deadline on, or is notifying of it, the machine raises an alarm itself.
 */
#ifndef COORDFS_CTL_CRON_WATCHDOG_H
#define COORDFS_CTL_CRON_WATCHDOG_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CRON_PATIENCE_MS 15000u /* to record and notify a miss: more than an election takes */

enum cron_wish_kind {
	CRON_START,     /* start the task at this time. The others give the deadline of a job: */
	CRON_ESTIMATED, /* by its line, for as long as no child has read its record */
	CRON_RECORDED,  /* by its record */
	CRON_NOTIFYING, /* a notifier of some machine has taken up this miss */
};

/* From a child to the first process: one write(2) to the pipe, so it arrives whole. */
struct cron_wish {
	pid_t pid;
	unsigned edition;
	size_t task;
	enum cron_wish_kind kind;
	int64_t time;   /* of the cluster; may be CRON_NEVER */
	uint64_t at_ms; /* the same, as of ctl_now_ms() */
};

/* Of one job. Initialise with zeros. */
struct cron_watchdog {
	int64_t deadline; /* 0: none is known */
	int64_t notified; /* the last deadline of which the user hears */
	uint64_t at_ms;
	uint64_t alarm_ms; /* as of `awake_ms`; 0: the deadline has not been found passed */
	bool is_recorded;
};

enum cron_watchdog_step {
	CRON_WATCH_ON,
	CRON_CHECK_AGAIN, /* start a turn: the deadline may be out of date */
	CRON_RAISE_ALARM, /* and then set `notified` */
};

/* `turn` is the process that is checking the job, and knows better than any other; or 0. */
void cron_watchdog_hear(struct cron_watchdog *w, const struct cron_wish *wish, pid_t turn);
/* `awake_ms` stands still while the machine sleeps, so that its children get their time. */
enum cron_watchdog_step cron_watchdog_check(
	struct cron_watchdog *w, uint64_t now_ms, uint64_t awake_ms);

#endif
