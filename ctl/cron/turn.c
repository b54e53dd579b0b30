/*
 * turn.c - one check of a job: runs it if its time has come, and says when to check again.
 *
 * While the job runs elsewhere, the turn waits for its lock. A run records its end before it
 * releases the lock, so a holder that finds the job running knows that this run is lost.
 */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "ctl/cron/hash.h"
#include "ctl/cron/history.h"
#include "ctl/cron/mail.h"
#include "ctl/cron/record.h"
#include "ctl/http/cluster_time.h"
#include "ctl/run/signals.h"

#define WAIT_MAX_S 60  /* arbitrary */
#define WAIT_LATE_S 3  /* after the job's deadline: well below CRON_PATIENCE_MS */
#define PLANNER_MS 500 /* about a round; arbitrary */

struct turn {
	struct cron_command command;
	struct client *client; /* borrowed */
	struct cron_state state;
	bool runs;
	bool is_blocked; /* a wait for the lock has failed */
	char began_version[CRON_VERSION_BYTES];
	struct cron_run ended;
	int mail; /* the file with the run's output, if more may be mailed; or -1 */
	off_t mailed_bytes;
};

static struct cron_edit edit_of(struct turn *t)
{
	return (struct cron_edit){t->command.job->is.name, .arg = t};
}

/* Has the planner prepared the record for this line? */
static bool is_ready(const struct turn *t, const struct cron_state *s)
{
	const struct cron_service *v = t->command.service;

	return s->schedule.text[0] != '\0' && !cron_has_left(s, cron_hash(v->path)) &&
	       !cron_lacks_state(s) &&
	       (v->tab.prefix[0] == '\0' || s->line == cron_times_of(&v->tab, t->command.job));
}

/* --- the end of a run ------------------------------------------------------------------ */

static enum cron_result result_of(const struct run_end *end)
{
	switch (end->outcome) {
	case RUN_EXITED:
		return end->status == 0 ? CRON_DONE : CRON_FAILED;
	case RUN_NOT_STARTED:
		return CRON_NOT_STARTED;
	case RUN_MAX_TIME:
	case RUN_TIMEOUT:
		return CRON_MAX_TIME;
	case RUN_STOPPED:
		return CRON_STOPPED;
	case RUN_NOT_HELD:
	case RUN_LOST:
	case RUN_KILLED:
		return CRON_LOST;
	}
	UNREACHABLE();
}

/* It is written also if the record has it already: an earlier try may have left it on this node. */
static bool end_run(void *arg, struct cron_state *s)
{
	const struct turn *t = arg;

	if (s->last.token != t->ended.token) {
		return false; /* a later run has begun, or the job is forgotten */
	}
	if (s->last.result == CRON_RUNNING) {
		s->last.status = t->ended.status;
		s->last.duration_ms = t->ended.duration_ms;
		cron_end(s, &t->command.job->is, t->ended.result, cron_now());
	}
	return true;
}

/* cron_command.ended. A success follows what the command has written through this node. If that is
 * lost, the record stays as it is, and the next holder repeats the run. false: the record of
 * the run's start is gone, so no other process will report the run. */
static bool record_end(struct cron_command *m, struct client *c, const struct run_end *end)
{
	struct turn *t = CONTAINER_OF(m, struct turn, command);
	CLEANUP(freep) char *output = stderr_copy_tail(m->output);
	struct cron_edit edit = edit_of(t);
	struct cron_state s;
	enum cron_stored stored;

	t->ended = t->state.last;
	t->ended.result = result_of(end);
	t->ended.status = end->status;
	t->ended.duration_ms = cluster_time_ms() - t->ended.began_ms;
	edit.limit_ms = t->ended.result == CRON_LOST ? RECORD_LOST_MAX_MS : 0;
	edit.after = t->ended.result == CRON_DONE ? t->began_version : NULL;
	stored =
		cron_update(c, &(struct cron_edit){edit.name, .limit_ms = edit.limit_ms}, NULL, &s);
	if (stored == CRON_STORED && s.last.token == t->ended.token &&
		s.last.result == CRON_RUNNING) {
		history_add_run(c, edit.name, &t->ended, output, edit.limit_ms);
	}
	stored = cron_update(c, &edit, end_run, &s);
	if (stored > CRON_MISSING) {
		cron_say(edit.name, "%s, so it will run again",
			stored == CRON_WRITE_LOST ? "this machine has lost a write to cache/"
						  : "the cluster does not know of its end");
	}
	return stored > CRON_MISSING || s.last.token >= t->ended.token;
}

/* --- the run --------------------------------------------------------------------------- */

/* A later holder may have begun a run. Or the record was copied from a cluster with larger tokens.
 */
static bool is_outdated(struct turn *t, const struct cron_state *s)
{
	struct grant *g = &t->command.grant;

	return s->last.token > g->token && !grant_renew(g, t->client, call_in(REPORT_MAX_MS));
}

static bool begin_run(void *arg, struct cron_state *s)
{
	struct turn *t = arg;
	const struct cron_job *job = t->command.job;
	struct cron_run run = {.token = t->command.grant.token, .began_ms = cluster_time_ms()};
	const bool was_lost = s->last.result == CRON_RUNNING;
	const int64_t retry_at = s->retry_at;
	struct cron_gap gap;

	t->runs = was_lost && s->last.token == run.token; /* an earlier try has written it */
	if (t->runs || is_outdated(t, s) || !is_ready(t, s) || s->awaited_token != 0) {
		return t->runs;
	}
	if (was_lost) {
		cron_end(s, &job->is, CRON_LOST, cron_now());
	}
	if (s->last.result == CRON_LOST && (was_lost || s->retry_at != 0)) {
		/* Its own machine has had at most a moment for the history. */
		history_add_run(t->client, job->is.name, &s->last, "", 0);
		run.began_ms = cluster_time_ms();
	}
	memcpy(run.host, t->command.service->host, sizeof run.host);
	t->runs = cron_begin(s, &run, cron_restored(), &gap);
	if (gap.first != 0) {
		history_add_gap(t->client, job->is.name, &gap, s->missed);
	}
	return t->runs || was_lost || gap.first != 0 || s->retry_at != retry_at;
}

static bool send_output(struct turn *t, int mail, const char *subject)
{
	const struct cron_command *m = &t->command;
	char bytes[4096];
	off_t at = 0;

	t->mailed_bytes = lseek(mail, 0, SEEK_END);
	if (mail_send(&m->service->tab, m->job, subject, fcntl(mail, F_DUPFD_CLOEXEC, 0)) &&
		!stderr_copy_has_failed(m->output)) {
		return true;
	}
	cron_note_unmailed(t->client, m->job);
	for (ssize_t n; (n = pread(mail, bytes, sizeof bytes, at)) > 0; at += n) {
		(void)fwrite(bytes, 1, (size_t)n, stderr); /* the job's log has only the end */
	}
	return false;
}

/* The first mail does not wait for what the job has left running, which may be a daemon. */
static void mail_late_output(struct turn *t)
{
	stderr_copy_drain(t->command.output);
	if (lseek(t->mail, 0, SEEK_END) > t->mailed_bytes &&
		!send_output(t, t->mail, "has written more after its end")) {
		cron_wish_notifier(t->command.service, t->command.job, 0);
	}
}

/* As cron(8) does, mail what the job has written. A failure is mailed in any case. */
static void finish_mail(struct turn *t, int mail, const struct run_end *end)
{
	const struct cron_command *m = &t->command;
	CLEANUP(freep) char *tail = stderr_copy_tail(m->output);
	const bool is_done = result_of(end) == CRON_DONE;

	if (is_done && tail[0] == '\0' && lseek(mail, 0, SEEK_END) == 0) {
		t->mail = mail;
		return;
	}
	if (!is_done) {
		(void)dprintf(mail, "\ncoordctl: %s, status %d\n", /* the subject says it too */
			cron_result_names[result_of(end)], end->status);
	}
	cron_wish(m->service, m->job, 0); /* the next run does not wait for sendmail */
	if (send_output(t, mail, is_done ? "has run" : "has failed")) {
		t->mail = mail;
	}
}

static void run(struct turn *t)
{
	struct cron_command *m = &t->command;
	const int mail = mail_new_body(&m->service->tab, m->job);
	struct run_end end;
	char time[48];

	/* Another turn notices if this run takes too long. */
	cron_watch(m->service, m->job, CRON_RECORDED, cron_deadline(&t->state));
	cron_wish(m->service, m->job, cron_overdue_at(&t->state));
	cron_notify_soon(m->service, m->job, &t->state);
	cron_say(m->job->is.name, "runs for %s",
		zone_time_text(t->state.zone, t->state.last.time, time));
	m->time = t->state.last.time;
	m->output = stderr_copy_both(mail >= 0 ? mail : STDERR_FILENO);
	end = cron_command_run(m, t->client);
	stderr_copy_settle(m->output);
	cron_say(m->job->is.name, "%s, status %d", cron_result_names[result_of(&end)], end.status);
	if (mail >= 0) {
		finish_mail(t, mail, &end);
	}
	if (end.stop_signal != 0) {
		ctl_end(CTL_FAILED);
	}
	if (result_of(&end) != CRON_DONE && end.unsettled) {
		t->state.last.result = result_of(&end);
		t->state.last.status = end.status;
		cron_notify_of_forgotten(m, t->client, &t->state);
	}
}

/* A wait for a lock is limited, because a job that hangs must be reported, and the watchdog must
 * hear of a run elsewhere. */
static uint64_t wait_ms_of(const struct turn *t)
{
	const int64_t overdue_at = cron_overdue_at(&t->state), now = cron_now();
	const int64_t wait_s = overdue_at > now ? MIN(overdue_at - now, WAIT_MAX_S) : WAIT_MAX_S;

	return (uint64_t)MIN(wait_s, MAX(cron_deadline(&t->state) - now, WAIT_LATE_S)) * 1000;
}

static bool is_current(const struct turn *t)
{
	const struct cron_service *v = t->command.service;

	return v->shared->edition == v->edition && cron_is_current(v, t->client, t->command.job);
}

/* Ends the process if the crontab was read again meanwhile. false: others have kept the lock. */
static bool take_lock(struct turn *t)
{
	struct cron_edit edit = edit_of(t);
	CLEANUP(answer_fini) struct answer status = {0};
	enum cron_stored stored;

	if (!cron_command_lock(&t->command, t->client, "", wait_ms_of(t))) {
		return false;
	}
	/* The wait may have outlasted a restore. */
	if (!cluster_time_ask(t->client, &status) || !is_current(t) ||
		signals_pending_stop() != 0) {
		cron_command_cancel(&t->command, t->client);
		ctl_end(CTL_OK);
	}
	stored = cron_update(t->client, &edit, begin_run, &t->state);
	memcpy(t->began_version, edit.version, sizeof t->began_version);
	if (stored == CRON_STORED && t->runs) {
		run(t);
		return true;
	}
	cron_command_cancel(&t->command, t->client);
	if (stored > CRON_MISSING) {
		ctl_end(CTL_FAILED);
	}
	return true;
}

/* --- the run of another job ------------------------------------------------------------ */

struct awaited_run {
	struct client *client;      /* borrowed */
	const struct cron_job *job; /* borrowed */
	uint64_t token;
};

static bool end_lost_run(void *arg, struct cron_state *s)
{
	const struct awaited_run *r = arg;

	if (s->last.result != CRON_RUNNING || s->last.token != r->token) {
		return false;
	}
	cron_end(s, &r->job->is, CRON_LOST, cron_now());
	history_add_run(r->client, r->job->is.name, &s->last, "", 0);
	return true;
}

bool cron_await_run(const struct cron_service *v, struct client *c, const struct cron_job *job,
	uint64_t token, uint64_t wait_ms, struct cron_state *ret_state)
{
	struct cron_command m = {.service = v, .job = job};
	struct awaited_run r = {c, job, token};
	struct cron_edit edit = {job->is.name, .arg = &r};
	enum cron_stored stored;

	if (!cron_command_lock(&m, c, "", wait_ms)) {
		return false;
	}
	stored = cron_update(c, &edit, end_lost_run, ret_state);
	cron_command_cancel(&m, c);
	if (stored > CRON_MISSING) {
		ctl_end(CTL_FAILED);
	}
	return true;
}

static bool await_run(struct turn *t)
{
	struct cron_job other = *t->command.job;
	struct cron_state s;

	memcpy(other.is.name, t->state.awaited, sizeof other.is.name);
	return cron_await_run(
		t->command.service, t->client, &other, t->state.awaited_token, wait_ms_of(t), &s);
}

/* --- the check ------------------------------------------------------------------------- */

static _Noreturn void end_turn(struct turn *t, int64_t next_check)
{
	cron_wish(t->command.service, t->command.job, next_check);
	if (t->mail >= 0) {
		mail_late_output(t);
	}
	ctl_end(CTL_OK);
}

/* The next round of the planner asks for another turn. Until this one has ended, none begins, so a
 * record that the planner cannot write keeps nobody busy. */
static _Noreturn void leave_to_planner(struct turn *t)
{
	cron_need_answer(cron_announce(t->client, t->command.job->is.name));
	if (!t->runs) {
		(void)poll(NULL, 0, PLANNER_MS);
	}
	end_turn(t, CRON_NEVER);
}

static bool check_state(void *arg, struct cron_state *s)
{
	const struct turn *t = arg;
	bool has_changed;

	if (!is_ready(t, s)) {
		return false;
	}
	has_changed = cron_compare(s, t->command.job, t->command.service->host, false, cron_now());
	if (s->last.result == CRON_RUNNING || t->is_blocked) {
		has_changed |= cron_note_overdue(s, cron_now());
	}
	return has_changed;
}

/* Ends the turn if an edit has come between. Then no other process may have the line of a run that
 * has just failed, so this one notifies. */
static void read_state(struct turn *t)
{
	const bool has_line = is_current(t);
	struct cron_edit edit = edit_of(t);

	if (!has_line && !t->runs) {
		end_turn(t, CRON_NEVER);
	}
	if (cron_update(t->client, &edit, has_line ? check_state : NULL, &t->state) >
		CRON_MISSING) {
		ctl_end(CTL_FAILED);
	}
	if (has_line && is_ready(t, &t->state)) {
		cron_watch(t->command.service, t->command.job, CRON_RECORDED,
			cron_deadline(&t->state));
		return;
	}
	if (t->runs && cron_has_news(&t->state)) {
		/* After a failure, a notifier or the reporter tries again. */
		(void)cron_notify_now(t->command.service, t->client, t->command.job);
	}
	leave_to_planner(t);
}

void cron_turn(const struct cron_service *v, const struct cron_job *job)
{
	struct turn t = {.command = {.service = v,
				 .job = job,
				 .line = job->command,
				 .input = job->input,
				 .max_time_ms = job->is.max_time_ms,
				 .ended = record_end},
		.mail = -1,
		.client = client_new(v->ctl->socket)};
	CLEANUP(answer_fini) struct answer status = {0};

	if (!cluster_time_ask(t.client, &status)) {
		ctl_end(CTL_FAILED); /* the follower reports an outage */
	}
	read_state(&t);
	if (t.state.last.result == CRON_RUNNING) {
		cron_notify_soon(v, job, &t.state);
	}
	if (cron_wake(&t.state) <= cron_now()) {
		if (t.state.awaited_token == 0) {
			t.is_blocked = !take_lock(&t);
		} else if (await_run(&t)) {
			leave_to_planner(&t);
		} else {
			t.is_blocked = true;
		}
		read_state(&t);
	}
	cron_notify_soon(v, job, &t.state);
	end_turn(&t, cron_wake(&t.state));
}
