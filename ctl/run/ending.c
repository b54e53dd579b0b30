/*
 * ending.c - turns the limits of a command into the times of its signals.
 */
#include "ctl/run/ending.h"

#include <signal.h>

#include "include/coordfs/util.h"

void ending_stopped(struct ending *e, int sig)
{
	e->got_term |= sig == SIGTERM;
	if (e->state == RUNNING) {
		e->state = STOPPING;
		e->outcome = RUN_STOPPED;
	}
}

static void terminate(struct ending *e, enum run_outcome why, uint64_t kill_ms)
{
	if (e->state == RUNNING || (e->state == STOPPING && why == RUN_LOST)) {
		e->outcome = why;
	}
	e->kill_ms = MIN(e->kill_ms, kill_ms);
	e->state = TERMINATING;
}

struct ending_signals ending_step(
	struct ending *e, const struct ending_limits *limits, uint64_t now_ms)
{
	const struct {
		uint64_t at_ms;
		enum run_outcome why;
		uint64_t kill_ms;
	} rows[] = {
		{limits->hold.timeout.term_ms, RUN_TIMEOUT, limits->hold.timeout.kill_ms},
		{limits->hold.lease.term_ms, RUN_LOST, limits->hold.lease.kill_ms},
		{limits->max_time_ms, RUN_MAX_TIME, now_ms + KILL_AFTER_MS},
		{limits->grace_ms, RUN_STOPPED, now_ms + KILL_AFTER_MS},
		{limits->orphaned ? 0 : LEASE_NEVER, RUN_KILLED, now_ms + KILLED_AFTER_MS},
		{limits->left_processes ? 0 : LEASE_NEVER, RUN_EXITED, now_ms + KILL_AFTER_MS},
	};
	struct ending_signals due = {.next_ms = LEASE_NEVER};

	for (size_t i = 0; i < ARRAY_SIZE(rows) && e->state < KILLING; i++) {
		if (now_ms >= rows[i].at_ms) {
			terminate(e, rows[i].why, rows[i].kill_ms);
		} else {
			due.next_ms = MIN(due.next_ms, rows[i].at_ms);
		}
	}
	if (e->state == TERMINATING && !e->got_term) {
		e->got_term = due.term = true;
	}
	if (now_ms >= e->kill_ms) {
		e->state = KILLING;
		e->kill_ms = now_ms + KILL_AGAIN_MS;
		due.kill = true;
	}
	due.next_ms = MIN(due.next_ms, e->kill_ms);
	return due;
}
