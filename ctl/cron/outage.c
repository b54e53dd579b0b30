/*
 * outage.c - notifies when this machine has been without the cluster for long. If all machines are,
 * no job runs, and nobody can read the records to find that.
 */
#include <stdio.h>

#include "ctl/cron/service.h"
#include "include/coordfs/clock.h"

#define OUTAGE_MINUTES 10 /* the default grace time of a job, and more than a reboot takes */
#define AGAIN_MS 60000u   /* after a failure, as for a notifier */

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
