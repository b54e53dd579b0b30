/*
 * series.c - sends a job with its descriptors from coordctl to a waiting keeper.
 */
#include "ctl/run/series.h"

#include <poll.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/fds.h"
#include "ctl/ctl.h"
#include "ctl/run/signals.h"

#define JOB_FDS 3

/* Find the members of `job` that have an open descriptor. Returns their number. */
static size_t find_fds(struct keeper_job *job, int *ret_fds[JOB_FDS])
{
	int *const all[JOB_FDS] = {&job->input, &job->lease.connection, &job->terminal.fd};
	size_t n = 0;

	for (size_t i = 0; i < JOB_FDS; i++) {
		if (*all[i] >= 0) {
			ret_fds[n++] = all[i];
		}
	}
	return n;
}

/* false: the other process has ended the wait before, or the keeper has never waited. */
static bool end_wait(struct keeper_report *report, enum keeper_progress next)
{
	enum keeper_progress expected = KEEPER_WAITS;

	return atomic_compare_exchange_strong(&report->progress, &expected, next);
}

/* --- coordctl -------------------------------------------------------------------------- */

static bool send_job(int link, struct keeper_job *job)
{
	int *members[JOB_FDS], fds[JOB_FDS];
	const size_t n = find_fds(job, members);

	for (size_t i = 0; i < n; i++) {
		fds[i] = *members[i];
	}
	return fds_send(link, (struct iovec){job, sizeof *job}, fds, n);
}

bool series_hand_over(struct keeper_setup *s)
{
	if (s->report->node != s->job.lease.node || !end_wait(s->report, KEEPER_SUPERVISES)) {
		return false;
	}
	s->report->command = (struct keeper_command){0};
	return send_job(s->link, &s->job);
}

/* --- the keeper ------------------------------------------------------------------------ */

/* Signals that coordctl has passed on before the job were meant for the last command. */
static bool receive_job(int link, struct keeper_job *ret_job)
{
	int *members[JOB_FDS], fds[JOB_FDS];
	ssize_t len;

	do {
		len = fds_receive(link, (struct iovec){ret_job, sizeof *ret_job}, 0, fds, JOB_FDS);
	} while (len == 1);
	if (len != sizeof *ret_job) {
		return false;
	}
	for (size_t i = find_fds(ret_job, members); i-- > 0;) {
		if (fds[i] < 0) {
			return false;
		}
		*members[i] = fds[i];
	}
	return true;
}

bool series_await(struct keeper_setup *s, uint64_t until_ms)
{
	const unsigned char done = KEEPER_LINK_DONE;
	const uint64_t now_ms = ctl_now_ms();
	struct pollfd link = {s->link, POLLIN, 0};
	int *fds[JOB_FDS];

	if (now_ms >= until_ms) {
		return false;
	}
	for (size_t i = find_fds(&s->job, fds); i-- > 0;) {
		(void)close(*fds[i]); /* coordctl has each of them, too */
	}
	s->report->node = s->job.lease.node;
	s->report->progress = KEEPER_WAITS;
	if (send(s->link, &done, 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1) {
		(void)poll(&link, 1, (int)(until_ms - now_ms)); /* the progress tells the result */
	}
	if (end_wait(s->report, KEEPER_DONE)) {
		return false;
	}
	if (!receive_job(s->link, &s->job)) {
		_exit(CTL_FAILED); /* as if killed: coordctl must not take the job for done */
	}
	while (signals_read(s->signals) != 0) { /* these were sent while there was no command */
	}
	return true;
}
