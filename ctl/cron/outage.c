/*
 * outage.c - notifies when this machine has been without the cluster for long, or when its watchdog
 * finds jobs overdue. If all machines fare so, no job runs, and no record can say that.
 */
#include <poll.h>
#include <stdio.h>

#include "ctl/cron/service.h"
#include "include/coordfs/clock.h"

#define OUTAGE_MINUTES 10 /* the default grace time of a job, and more than a reboot takes */
#define AGAIN_MS (CRON_NOTIFY_AGAIN_S * UINT64_C(1000))

/* When to notify; shared by all processes. */
static _Atomic uint64_t *due_ms;

/* A machine that wakes up has had no outage, so its sleep does not count. */
static uint64_t awake_ms(void)
{
	return clock_ms(CLOCK_MONOTONIC);
}

void cron_outage_init(void)
{
	due_ms = ctl_shared(sizeof *due_ms);
	cron_note_answer();
}

void cron_note_answer(void)
{
	*due_ms = awake_ms() + OUTAGE_MINUTES * UINT64_C(60000);
}

bool cron_outage_is_due(void)
{
	return awake_ms() >= *due_ms;
}

bool cron_outage_is_notified(void)
{
	return *due_ms == UINT64_MAX;
}

void cron_notify_of_outage(const struct cron_service *v)
{
	uint64_t was_ms = *due_ms;
	char obstacle[CRON_DETAIL_BYTES];
	bool is_done;

	(void)snprintf(obstacle, sizeof obstacle,
		"the machine could not use the cluster for %d minutes. Its jobs run only if "
		"another machine can: see 'coordctl status'",
		OUTAGE_MINUTES);
	is_done = cron_notify_of_obstacle(v, obstacle);
	/* An answer may have come meanwhile. */
	(void)atomic_compare_exchange_strong(
		due_ms, &was_ms, is_done ? UINT64_MAX : awake_ms() + AGAIN_MS);
	ctl_end(CTL_OK);
}

void cron_notify_of_overdue(const struct cron_service *v, const char *jobs)
{
	CLEANUP(freep) char *obstacle = NULL;

	NEED_MEMORY(
		asprintf(&obstacle,
			"the machine could neither start these jobs in time nor report that "
			"through the cluster: %s. Unless they are paused, they run only if another "
			"machine can: see the log of the service, and 'coordctl status'",
			jobs) >= 0);
	while (!cron_notify_of_obstacle(v, obstacle)) {
		(void)poll(NULL, 0, (int)AGAIN_MS);
	}
	ctl_end(CTL_OK);
}
