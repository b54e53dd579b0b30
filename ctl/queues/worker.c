/*
 * worker.c - takes messages, runs their jobs, and tells the node what has become of each.
 *
 * Each run that has begun counts against its message, unless it is put off or the worker is
 * stopped. A failure may also be that of the machine, so the worker asks for a retry on another
 * one: see intake.h.
 */
#include "ctl/queues/worker.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base64.h"
#include "ctl/queues/intake.h"
#include "ctl/queues/message.h"
#include "ctl/queues/read_loop.h"
#include "ctl/run/run.h"
#include "ctl/run/signals.h"
#include "ctl/run/stderr.h"
#include "include/coordfs/queue.h"

#define LAST_LINE_MAX 199 /* bytes of standard error in a reason; arbitrary */
#define LATER_MS 5000u    /* of --later, without --delay; arbitrary */
#define DEAD_TRIES 10u    /* of a dead letter, before it ends a worker; arbitrary */

/* In shared memory, because a keeper may be older than the message that it settles. */
struct worker {
	const struct ctl *ctl;
	pid_t pid;
	struct intake intake;
	char **command;
	struct stderr_copy *errors; /* of the commands */
	struct output *output;
	struct run_series series;
	struct message message; /* a keeper cannot use its `data` */
	bool spared;            /* the node has sent the failed message to the end of its queue */
	bool unfit;             /* -I: the message cannot be an argument */
	bool told;              /* the node has confirmed the end of the delivery */
	bool undelayed;         /* --later: the message is a dead letter, so it is back already */
};

/* --- what becomes of a message --------------------------------------------------------- */

enum verdict {
	VERDICT_DONE,
	VERDICT_DEAD,       /* to the dead letters at once */
	VERDICT_FAILED,     /* back after the delay, and counted */
	VERDICT_LOST,       /* back at once, and counted */
	VERDICT_LATER,      /* back after the delay, and not counted */
	VERDICT_RETURNED,   /* back at once, and not counted */
	VERDICT_BAD_WORKER, /* the same, and the worker ends */
};

static enum verdict judge(const struct worker *w, const struct run_end *end)
{
	switch (end->outcome) {
	case RUN_EXITED:
		if (end->status == 0 || (uint64_t)end->status == w->ctl->dead || w->unfit) {
			return end->status == 0 ? VERDICT_DONE : VERDICT_DEAD;
		}
		return (uint64_t)end->status == w->ctl->later ? VERDICT_LATER : VERDICT_FAILED;
	case RUN_NOT_STARTED:
		return VERDICT_BAD_WORKER;
	case RUN_STOPPED: /* a job may answer the signal by finishing its work */
		return end->status == 0 ? VERDICT_DONE : VERDICT_RETURNED;
	case RUN_NOT_HELD:
		return VERDICT_RETURNED;
	case RUN_LOST:
		return end->stop_signal != 0 ? VERDICT_RETURNED : VERDICT_LOST;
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

static bool is_missing(const struct run_end *end)
{
	return end->outcome == RUN_EXITED &&
	       (end->status == CTL_NOT_RUN || end->status == CTL_NOT_FOUND);
}

/* The body of a request that says why the job has failed. */
static cJSON *failure_of(const struct worker *w, const struct run_end *end)
{
	CLEANUP(freep) char *output = stderr_copy_tail(w->errors);
	const char *line = strrchr(output, '\n');
	char what[32], killed[32] = "", host[65] = "", text[CORE_REASON_MAX + 1];
	cJSON *body = message_hold(&w->message);
	int len;

	if (is_overdue(end)) { /* the status knows this word: FAILING_REASON_TIMEOUT */
		(void)snprintf(what, sizeof what, "timeout%s",
			end->outcome == RUN_MAX_TIME ? " (--max-time)" : "");
	} else if (end->outcome == RUN_LOST) {
		(void)snprintf(what, sizeof what, CORE_REASON_LOST_TOUCH);
	} else {
		(void)snprintf(what, sizeof what, "exit status %d", end->status);
	}
	if (!is_overdue(end) && end->killer[0] != '\0') {
		(void)snprintf(killed, sizeof killed, " (killed by %s)", end->killer);
	}
	line = line != NULL ? line + strspn(line, "\n \t") : output + strspn(output, " \t");
	for (len = (int)strnlen(line, LAST_LINE_MAX); (line[len] & 0xc0) == 0x80; len--) {
	}
	(void)gethostname(host, sizeof host - 1); /* otherwise it is missing */
	(void)snprintf(text, sizeof text, "%s on %s%s%s%.*s", what, host, killed,
		len > 0 ? ": " : "", len, line);
	(void)cJSON_AddStringToObject(body, "reason", text);
	(void)cJSON_AddStringToObject(body, "output", output);
	return body;
}

/* If the node is not told, the message comes again when its lease ends, and so without the delay.
 */
static bool fail(struct worker *w, struct client *c, const struct run_end *end)
{
	const bool always = is_missing(end) && intake_missing(&w->intake, &w->message, end->status);
	cJSON *body = failure_of(w, end);
	struct answer a;
	bool told;

	(void)cJSON_AddNumberToObject(body, "delay", (double)w->ctl->delay_ms / 1000);
	(void)cJSON_AddStringToObject(body, "spare", always ? "always" : "auto");
	a = message_end(c, "/queue/nack", body);
	told = a.status == 200;
	w->spared = ctl_is(a.json, "spared");
	answer_fini(&a);
	w->told = told;
	if (told || w->ctl->delay_ms == 0) {
		return true;
	}
	(void)fprintf(stderr,
		"coordctl: %s: the node has not taken the delay of message %s: it may come again "
		"sooner\n",
		w->message.queue, w->message.id);
	return false;
}

/* Give the message back uncounted, and say why. Returns whether the node has confirmed it. */
static bool give_back(const struct worker *w, struct client *c, const struct run_end *end)
{
	cJSON *body = failure_of(w, end);

	(void)cJSON_AddFalseToObject(body, "failed");
	return message_tell(c, "/queue/nack", body);
}

/* Without any delay, the message would stay at the head of its queue, and block the others. */
static uint64_t later_ms(const struct ctl *ctl)
{
	return ctl->has_delay ? MAX(ctl->delay_ms, 1) : LATER_MS;
}

/* Returns whether the node has confirmed it. */
static bool put_off(struct worker *w, struct client *c)
{
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *body = message_hold(&w->message);

	(void)cJSON_AddFalseToObject(body, "failed");
	message_add_seconds(body, "delay", later_ms(w->ctl));
	a = message_end(c, "/queue/nack", body);
	w->undelayed = a.status == 400;
	return w->undelayed ? message_return(c, &w->message) : a.status == 200;
}

/* The body of the acknowledgement. */
static cJSON *success_of(const struct worker *w)
{
	const struct output *o = w->output;
	cJSON *body = message_hold(&w->message);
	CLEANUP(freep) char *text = NULL;

	if (!o->wanted) {
		return body;
	}
	text = xcalloc(1, BASE64_LEN(o->len) + 1);
	base64_encode(text, o->bytes, o->len);
	(void)cJSON_AddStringToObject(body, "result", text);
	(void)cJSON_AddStringToObject(body, "encoding", "base64");
	if (o->is_cut) {
		(void)cJSON_AddTrueToObject(body, "result_cut");
	}
	return body;
}

/* Returns whether the node has confirmed it. A proxy may take only smaller requests than a node
 * does, as nginx by default: the job is done all the same. */
static bool acknowledge(struct worker *w, struct client *c)
{
	for (;;) {
		CLEANUP(answer_fini) struct answer a = message_end(c, "/queue/ack", success_of(w));

		if (a.status != 413 || w->output->len == 0) {
			return a.status == 200;
		}
		w->output->len /= 2;
		w->output->is_cut = true;
	}
}

/* No lease reaches beyond the expiry of its token, so a job is ended shortly before that time,
 * through no fault of its own. */
static bool token_expires(const struct worker *w, struct client *c)
{
	CLEANUP(answer_fini) struct answer a = {0};

	if (w->message.lease_id[0] == '\0') {
		return false;
	}
	a = CALL(c, "/lock/renew", body_with("lease_id", w->message.lease_id),
		.deadline_ms = call_in(HOLD_RENEW_MAX_MS), .no_pause = true);
	return cJSON_HasObjectItem(a.json, "expires_in");
}

/* run_hold.settle */
static bool settle(void *arg, struct client *c, const struct run_end *end)
{
	struct worker *w = arg;
	const enum verdict verdict = judge(w, end);

	if (verdict == VERDICT_BAD_WORKER) {
		w->told = give_back(w, c, end);
		return true;
	}
	if (verdict == VERDICT_RETURNED || (verdict == VERDICT_LOST && token_expires(w, c))) {
		w->told = message_return(c, &w->message);
		return true;
	}
	if (verdict == VERDICT_LOST) {
		w->told = message_tell(c, "/queue/nack", failure_of(w, end));
		return true;
	}
	if (verdict == VERDICT_FAILED) {
		return fail(w, c, end);
	}
	if (verdict == VERDICT_LATER) {
		w->told = put_off(w, c);
	} else if (verdict == VERDICT_DONE) {
		w->told = acknowledge(w, c);
	} else {
		w->told = message_tell(c, "/queue/bury", failure_of(w, end));
	}
	if (w->told) {
		return true;
	}
	(void)fprintf(stderr,
		"coordctl: %s: the node has not confirmed the result of message %s: it may come "
		"again\n",
		w->message.queue, w->message.id);
	return false;
}

/* --- one job --------------------------------------------------------------------------- */

/* Put `job` in the place of each `mark` in the arguments. false: they would be too long. */
static bool replace(char **arguments, const char *mark, const char *job)
{
	static char room[RUN_TEXT_MAX];
	size_t used = 0;

	for (char **word = arguments; *word != NULL; word++) {
		const char *rest = *word, *at;

		*word = room + used;
		do {
			at = strstr(rest, mark);
			used += (size_t)snprintf(room + used, sizeof room - used, "%.*s%s",
				at != NULL ? (int)(at - rest) : -1, rest, at != NULL ? job : "");
			rest = at != NULL ? at + strlen(mark) : NULL;
		} while (rest != NULL && used < sizeof room);
		if (++used > sizeof room) {
			return false;
		}
	}
	return true;
}

/* run.prepare */
static void export_message(void *arg)
{
	struct worker *w = arg;
	const struct message *m = &w->message;
	const char *job;
	char deliveries[16];

	(void)snprintf(deliveries, sizeof deliveries, "%u", m->deliveries);
	(void)setenv("COORDFS_QUEUE", m->queue, 1); /* fails only without memory */
	(void)setenv("COORDFS_ID", m->id, 1);
	(void)setenv("COORDFS_DELIVERIES", deliveries, 1);
	run_export_input("COORDFS_MESSAGE", m->len);
	job = getenv("COORDFS_MESSAGE");
	if (w->ctl->replace == NULL) {
		return;
	}
	/* As with xargs(1), the command has no input: ssh or ffmpeg would take the job for keys. */
	(void)!freopen("/dev/null", "r", stdin);
	if (job == NULL || !replace(w->command + 1, w->ctl->replace, job)) {
		w->unfit = true;
		ctl_fail(CTL_FAILED, "-I: the job has a NUL byte, or the arguments exceed 100 KiB");
	}
}

/* lease_request.new_body */
static cJSON *renewal_body(const void *arg)
{
	const struct worker *w = arg;
	cJSON *body = message_hold(&w->message);

	message_add_worker(body, w->pid, w->command[0]);
	return body;
}

static struct run_end run_job(struct worker *w)
{
	const struct run_hold hold = {.client = w->intake.client,
		.renewal = {"/queue/renew", renewal_body, w, w->intake.request.ttl_ms,
			&w->message.hold},
		.settle = settle,
		.arg = w};
	const struct run run = {.argv = w->command,
		.input = run_input(w->message.data, w->message.len, w->ctl->line),
		.errors = w->errors,
		.output = w->output,
		.prepare = export_message,
		.arg = w,
		.hold = &hold,
		.series = w->ctl->once ? NULL : &w->series,
		.in_pool = w->ctl->jobs > 1,
		.max_time_ms = w->ctl->max_time_ms,
		.grace_ms = w->ctl->grace_ms};
	struct run_end end;

	free(TAKE(w->message.data));
	w->spared = w->unfit = w->told = w->undelayed = false;
	output_reset(w->output, w->message.has_result);
	stderr_copy_reset(w->errors);
	end = run_command(&run);
	stderr_copy_settle(w->errors);
	if (end.status == 0 && !w->ctl->line &&
		read_loop_met_open_line(run.input, w->message.len) &&
		!atomic_exchange(&w->intake.pool.shared->read_loop_checked, true)) {
		read_loop_warn(w->command, w->message.queue);
	}
	(void)close(run.input); /* only read from */
	return end;
}

/* Output that has not become a result may say why the job has failed. */
static void pass_output_on(const struct worker *w, enum verdict verdict)
{
	if (w->output->len > 0 && (verdict != VERDICT_DONE || !w->told)) {
		(void)fwrite(w->output->bytes, 1, w->output->len, stdout); /* see ctl_end() */
		(void)fflush(stdout);
	}
}

/* Say what has happened if the command cannot have. Returns the exit status of coordctl. */
static int report(const struct worker *w, const struct run_end *end)
{
	const char *queue = w->message.queue, *id = w->message.id;

	if (w->spared) {
		(void)fprintf(stderr,
			"coordctl: %s: message %s has failed, perhaps because of this machine, and "
			"goes to the end of the queue\n",
			queue, id);
	}
	if (w->undelayed) {
		(void)fprintf(stderr,
			"coordctl: %s: message %s goes back at once, and this worker pauses "
			"instead: "
			"--later cannot delay a dead letter\n",
			queue, id);
	}
	if (w->output->is_cut) {
		(void)fprintf(stderr,
			"coordctl: %s: the output of message %s was cut after %zu bytes%s\n", queue,
			id, w->output->len,
			w->output->was_open ? ", because a process of the job still had it open: "
					      "wait for that process, or redirect its output"
					    : "");
	}
	if (end->outcome == RUN_LOST) {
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

/* --- one after the other --------------------------------------------------------------- */

static int give_up(const struct worker *w, int status)
{
	(void)fprintf(stderr,
		"coordctl: %s: the command cannot be started (exit status %d): message %s goes "
		"back, and this worker ends\n",
		w->message.queue, status, w->message.id);
	return status;
}

/* A dead letter that fails keeps its place for ever. With --delay, the others get their turn, but
 * the queue never becomes empty. */
static bool is_stuck(const struct worker *w, enum verdict verdict)
{
	const char *suffix = strrchr(w->message.queue, '@');
	const bool gets_past = w->ctl->delay_ms != 0 && w->ctl->timeout_ms == CTL_UNSET;

	if (suffix == NULL || strcmp(suffix, CORE_QUEUE_DEAD) != 0) {
		return false;
	}
	return verdict == VERDICT_DEAD ||
	       (verdict == VERDICT_FAILED && w->message.deliveries >= DEAD_TRIES && !gets_past);
}

static int report_stuck(const struct worker *w)
{
	(void)fprintf(stderr,
		"coordctl: %s: dead letter %s has failed again and keeps its place, so this worker "
		"ends: use 'coordctl queue remove' or 'coordctl queue requeue'\n",
		w->message.queue, w->message.id);
	return CTL_FAILED;
}

/* The reader of a stream has gone, so each further job that prints would fail too. */
static bool is_unread(const struct worker *w)
{
	struct pollfd out = {.fd = STDOUT_FILENO};

	return poll(&out, 1, 0) > 0 || stderr_copy_has_ended(w->errors);
}

static int report_unread(const struct worker *w)
{
	(void)signal(SIGPIPE, SIG_IGN); /* standard error may be the same pipe */
	(void)fprintf(stderr,
		"coordctl: %s: message %s has failed, and nobody reads standard %s any more: "
		"this worker ends\n",
		w->message.queue, w->message.id,
		stderr_copy_has_ended(w->errors) ? "error" : "output");
	return CTL_FAILED;
}

static enum intake_end end_of(const struct worker *w, const struct run_end *end)
{
	const enum verdict verdict = judge(w, end);

	if (verdict != VERDICT_FAILED) {
		return verdict == VERDICT_DONE ? INTAKE_DONE : INTAKE_OTHER;
	}
	if (!is_missing(end)) {
		return INTAKE_FAILED;
	}
	return w->spared ? INTAKE_MISSING_SPARED : INTAKE_MISSING;
}

/* Returns the exit status of coordctl. */
static int work(struct worker *w)
{
	int status = CTL_OK, missing_status;

	while (intake_take(&w->intake, &w->message)) {
		struct run_end end;
		enum verdict verdict;
		int job_status;

		signals_defer();
		w->intake.pool.shared->n_jobs++;
		end = run_job(w);
		w->intake.pool.shared->n_jobs--;
		/* Without a lease, a node confirms a return before the other nodes know of it. */
		if (!w->told ||
			(w->message.lease_id[0] == '\0' &&
				(judge(w, &end) == VERDICT_RETURNED || end.outcome == RUN_LOST))) {
			message_abandon(&w->intake.request);
		}
		verdict = judge(w, &end);
		job_status = report(w, &end);
		intake_ended(&w->intake, &w->message, end_of(w, &end));
		if (w->undelayed) {
			intake_pause(&w->intake, &w->message, later_ms(w->ctl));
		}
		signals_resume();
		pass_output_on(w, verdict);
		if (verdict == VERDICT_BAD_WORKER) {
			return give_up(w, job_status);
		}
		if (end.stop_signal != 0 || (w->ctl->once && end.outcome != RUN_NOT_HELD)) {
			return job_status;
		}
		if ((verdict == VERDICT_FAILED || verdict == VERDICT_DEAD) && is_unread(w)) {
			return report_unread(w);
		}
		if (is_stuck(w, verdict)) {
			return report_stuck(w);
		}
		status = end.unsettled && verdict == VERDICT_FAILED ? CTL_FAILED : status;
	}
	missing_status = intake_missing_status(&w->intake);
	if (missing_status != 0) {
		(void)fprintf(stderr,
			"coordctl: %s: a program is missing (exit status %d), and no job has "
			"succeeded: this worker ends\n",
			w->intake.request.queue, missing_status);
		return missing_status;
	}
	return w->ctl->once ? CTL_NO : status;
}

int worker_run(const struct ctl *ctl, const struct message_request *request,
	const struct pool_member *pool)
{
	struct worker *w = ctl_shared(sizeof *w);
	int status;

	*w = (struct worker){.ctl = ctl,
		.pid = getpid(),
		.intake = {client_new(ctl->socket), *request, *pool},
		.command = ctl->operands + 1,
		.errors = stderr_copy_begin(true),
		.output = ctl_shared(sizeof *w->output)};
	w->intake.request.command = w->command[0];
	w->intake.request.n_jobs = &pool->shared->n_jobs;
	w->intake.request.quiet = pool->index > 0;
	w->intake.request.taker = message_taker_new(ctl->socket);
	status = work(w);
	run_series_end(&w->series);
	free(w->intake.request.taker);
	return status;
}
