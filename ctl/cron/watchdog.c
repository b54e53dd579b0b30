/*
 * watchdog.c - keeps the deadline of a job, and says when it has passed in silence.
 */
#include "ctl/cron/watchdog.h"

#include "ctl/cron/state.h"

void cron_watchdog_hear(struct cron_watchdog *w, const struct cron_wish *wish, pid_t turn)
{
	if (wish->kind == CRON_NOTIFYING) {
		w->notified = wish->time;
	}
	if (wish->kind == CRON_ESTIMATED
			? w->deadline != 0
			: turn != 0 && turn != wish->pid && wish->time != CRON_NEVER) {
		return;
	}
	if (wish->time != w->deadline) {
		w->alarm_ms = 0;
	}
	w->deadline = wish->time;
	w->at_ms = wish->at_ms;
	w->is_recorded = wish->kind != CRON_ESTIMATED;
}

enum cron_watchdog_step cron_watchdog_check(
	struct cron_watchdog *w, uint64_t now_ms, uint64_t awake_ms)
{
	if (w->deadline == 0 || w->deadline == w->notified || now_ms < w->at_ms) {
		w->alarm_ms = 0;
		return CRON_WATCH_ON;
	}
	if (w->alarm_ms == 0) {
		w->alarm_ms = awake_ms + CRON_PATIENCE_MS;
		/* No turn may begin before the follower has checked the crontab's name. */
		return w->is_recorded ? CRON_CHECK_AGAIN : CRON_WATCH_ON;
	}
	return awake_ms >= w->alarm_ms ? CRON_RAISE_ALARM : CRON_WATCH_ON;
}
