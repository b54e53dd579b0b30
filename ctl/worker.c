/*
 * worker.c - takes messages, runs their jobs, and tells the node what has become of each.
 *
 * Only a failure of the job counts against its message. What is wrong with the worker does not: a
 * stop, a lost hold, a command that cannot be started. A worker cannot tell whether a job that
 * fails is at fault itself, so it pauses after consecutive failures, and leaves the messages to
 * other workers meanwhile.
 */
#include "ctl/worker.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "ctl/failure.h"
#include "ctl/message.h"
#include "ctl/run.h"
#include "ctl/signals.h"
#include "ctl/stderr.h"
#include "coordfs/queue.h"

#define PAUSE_FIRST_MS 200u /* after the second failure in a row; doubles with each further one */
#define PAUSE_MAX_MS 30000u
#define LOOK_MS 1000u /* how often a worker that will end looks whether there is work left */

struct worker {
	const struct ctl *ctl;
	struct message_request request;
	struct client *client;
	char **command;
	struct stderr_copy *errors; /* of the commands */
	struct message message;
	unsigned failures; /* in a row */
};

/* --- what becomes of a message --------------------------------------------------------- */

enum verdict {
	VERDICT_DONE,
	VERDICT_DEAD,       /* to the dead letters at once */
	VERDICT_FAILED,     /* back after the delay, and counted */
	VERDICT_RETURNED,   /* back at once, and not counted */
	VERDICT_BAD_WORKER, /* the same, and the worker ends */
};

static enum verdict judge(const struct worker *w, const struct run_end *end)
{
	switch (end->outcome) {
	case RUN_EXITED:
		if (end->status == 0 || (uint64_t)end->status == w->ctl->dead) {
			return end->status == 0 ? VERDICT_DONE : VERDICT_DEAD;
		}
		return end->status == CTL_NOT_RUN || end->status == CTL_NOT_FOUND
			       ? VERDICT_BAD_WORKER
			       : VERDICT_FAILED;
	case RUN_NOT_STARTED:
		return VERDICT_BAD_WORKER;
	case RUN_STOPPED: /* a job may answer the signal by finishing its work */
		return end->status == 0 ? VERDICT_DONE : VERDICT_RETURNED;
	case RUN_NOT_HELD:
	case RUN_LOST:
		return VERDICT_RETURNED;
	case RUN_TIMEOUT:
	case RUN_MAX_TIME:
	case RUN_KILLED: /* the job may have used up the memory */
		return VERDICT_FAILED;
	}
	UNREACHABLE();
}

static bool is_overdue(const struct run_end *end)
{
	return end->outcome == RUN_TIMEOUT || end->outcome == RUN_MAX_TIME;
}

/* This comes before the node is told: the message may be a dead letter afterwards. */
static void record_reason(const struct worker *w, struct client *c, const struct run_end *end)
{
	char line[STDERR_LINE_MAX + 1], what[32];

	if (is_overdue(end)) {
		(void)snprintf(what, sizeof what, "timeout%s",
			end->outcome == RUN_MAX_TIME ? " (--max-time)" : "");
	} else {
		(void)snprintf(what, sizeof what, "exit status %d", end->status);
	}
	stderr_copy_last(w->errors, line);
	failure_record(c, w->message.queue, &w->message, what, line);
}

static bool acknowledge(const struct worker *w, struct client *c)
{
	return message_tell(c, "/queue/ack", message_hold(&w->message));
}

static bool bury(const struct worker *w, struct client *c)
{
	return message_tell(c, "/queue/bury", message_hold(&w->message));
}

/* If the node is not told, the message comes again when its lease ends, and so without the delay.
 */
static bool fail(const struct worker *w, struct client *c)
{
	cJSON *body = message_hold(&w->message);

	(void)cJSON_AddNumberToObject(body, "delay", (double)w->ctl->delay_ms / 1000);
	if (message_tell(c, "/queue/nack", body) || w->ctl->delay_ms == 0) {
		return true;
	}
	(void)fprintf(stderr,
		"coordctl: %s: the node has not taken the delay of message %s: it may come again "
		"sooner\n",
		w->message.queue, w->message.id);
	return false;
}

/* run_hold.settle */
static bool settle(void *arg, struct client *c, const struct run_end *end)
{
	const struct worker *w = arg;
	const enum verdict verdict = judge(w, end);

	if (verdict == VERDICT_RETURNED || verdict == VERDICT_BAD_WORKER) {
		message_return(c, &w->message);
		return true;
	}
	if (verdict != VERDICT_DONE) {
		record_reason(w, c, end);
	}
	if (verdict == VERDICT_FAILED) {
		return fail(w, c);
	}
	if (verdict == VERDICT_DONE ? acknowledge(w, c) : bury(w, c)) {
		return true;
	}
	(void)fprintf(stderr,
		"coordctl: %s: the node does not know that message %s is done with: it may come "
		"again\n",
		w->message.queue, w->message.id);
	return false;
}

/* --- one job --------------------------------------------------------------------------- */

static void export_message(const struct worker *w)
{
	char deliveries[16];

	(void)snprintf(deliveries, sizeof deliveries, "%u", w->message.deliveries);
	(void)setenv("COORDFS_QUEUE", w->message.queue, 1); /* fails only without memory */
	(void)setenv("COORDFS_ID", w->message.id, 1);
	(void)setenv("COORDFS_DELIVERIES", deliveries, 1);
	run_export("COORDFS_MESSAGE", w->message.data, w->message.len);
}

static struct run_end run_job(struct worker *w)
{
	cJSON *body = message_hold(&w->message);
	const struct run_hold hold = {.client = w->client,
		.renewal = {"/queue/renew", body, w->request.ttl_ms, .is_message = true},
		.settle = settle,
		.arg = w};
	const struct run run = {.argv = w->command,
		.input = run_input(w->message.data, w->message.len, w->ctl->line),
		.error = stderr_copy_fd(w->errors),
		.hold = &hold,
		.max_time_ms = w->ctl->max_time_ms,
		.grace_ms = w->ctl->grace_ms};
	struct run_end end;

	message_add_worker(body, w->command[0]);
	export_message(w);
	stderr_copy_reset(w->errors);
	end = run_command(&run);
	stderr_copy_settle(w->errors);
	(void)close(run.input); /* only read from */
	cJSON_Delete(body);
	free(TAKE(w->message.data));
	return end;
}

/* Say what has happened if the command cannot have. Returns the exit status of coordctl. */
static int report(const struct worker *w, const struct run_end *end)
{
	const char *queue = w->message.queue, *id = w->message.id;

	if (judge(w, end) == VERDICT_BAD_WORKER) {
		(void)fprintf(stderr,
			"coordctl: %s: the command cannot be started (exit status %d): message %s "
			"goes "
			"back, and this worker ends\n",
			queue, end->status, id);
	} else if (end->outcome == RUN_LOST) {
		(void)fprintf(stderr,
			"coordctl: %s: message %s was lost or removed, and the command was ended\n",
			queue, id);
		return CTL_FAILED;
	} else if (is_overdue(end)) {
		(void)fprintf(stderr,
			"coordctl: %s: message %s has reached %s, and the command was ended\n",
			queue, id,
			end->outcome == RUN_TIMEOUT ? "the queue's timeout" : "--max-time");
		return CTL_OVERTIME;
	}
	return end->unsettled || end->outcome == RUN_KILLED ? CTL_FAILED : end->status;
}

/* --- between jobs ---------------------------------------------------------------------- */

/* A queue with a message that waits for its retry is not empty. false: the worker ends. */
static bool take(struct worker *w)
{
	struct message_request request = w->request;
	enum message_result result = message_pop(w->client, &request, &w->message);

	if (result == MESSAGE_DELAYED && !w->ctl->once) {
		(void)fprintf(stderr, "coordctl: %s: waiting for a retry\n", w->request.queue);
		request.timeout_ms = MAX(w->request.timeout_ms, LOOK_MS);
		while (result == MESSAGE_DELAYED) {
			result = message_pop(w->client, &request, &w->message);
		}
	}
	return result == MESSAGE_TAKEN;
}

static void pause_after_failures(const struct worker *w)
{
	const unsigned pause_ms = MIN(PAUSE_FIRST_MS << MIN(w->failures - 2, 16), PAUSE_MAX_MS);

	if (pause_ms > LOOK_MS) {
		(void)fprintf(stderr,
			"coordctl: %s: %u jobs in a row have failed: pausing for %g s\n",
			w->request.queue, w->failures, pause_ms / 1000.0);
	}
	for (unsigned ms = 0; ms < pause_ms; ms += LOOK_MS) {
		(void)poll(NULL, 0, (int)MIN(pause_ms - ms, LOOK_MS));
		if (w->request.timeout_ms != UINT64_MAX &&
			message_none_left(w->client, w->request.queue)) {
			return;
		}
	}
}

int worker_run(const struct ctl *ctl, const struct message_request *request)
{
	struct worker w = {.ctl = ctl,
		.request = *request,
		.client = client_new(ctl->socket),
		.command = ctl->operands + 1,
		.errors = stderr_copy_begin()};
	int status = CTL_OK;

	w.request.command = w.command[0];
	while (take(&w)) {
		struct run_end end;
		enum verdict verdict;
		int job_status;

		signals_defer();
		end = run_job(&w);
		verdict = judge(&w, &end);
		job_status = report(&w, &end);
		signals_resume();
		if (end.stop_signal != 0 || verdict == VERDICT_BAD_WORKER ||
			(ctl->once && end.outcome != RUN_NOT_HELD)) {
			return job_status;
		}
		status = end.unsettled && verdict == VERDICT_FAILED ? CTL_FAILED : status;
		w.failures = verdict == VERDICT_FAILED ? w.failures + 1 : 0;
		if (w.failures > 1) {
			pause_after_failures(&w);
		}
	}
	return ctl->once ? CTL_NO : status;
}
