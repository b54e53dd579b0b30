/*
 * intake.c - takes messages for a worker, past paused queues: see intake.h.
 */
#include "ctl/queues/intake.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdatomic.h>
#include <stdio.h>

#include "ctl/ctl.h"

#define LOOK_MS 1000u /* the longest wait of a worker that has to look at something again */
#define POOL_LOOK_MS                                                                               \
	100u /* the same while it waits for the end of its pool; longer in large ones */
#define MISSING_MAX 1000u /* jobs in a row that a pool tries without pauses; arbitrary */

/* --- missing programs ------------------------------------------------------------------ */

bool intake_missing(struct intake *in, const struct message *m, int status)
{
	struct pool_shared *shared = in->pool.shared;
	const uint64_t id = strtoull(m->id, NULL, 10);
	const uint64_t last_id = atomic_exchange(&shared->missing_id, id);

	if (last_id != 0 && last_id != id) {
		shared->missing_twice = true;
	}
	shared->missing_status = status;
	shared->n_missing += m->deliveries == 1;
	in->tried_all = !shared->succeeded && shared->missing_twice &&
			(m->deliveries > 1 || shared->n_missing >= MISSING_MAX);
	return m->deliveries == 1 || in->tried_all;
}

int intake_missing_status(const struct intake *in)
{
	return in->pool.shared->succeeded ? 0 : in->pool.shared->missing_status;
}

/* True after status 126 or 127 while the job, and not the machine, may be at fault. At the job's
 * first delivery, the next jobs will show which. At a later one, the pool must have had a success,
 * and no more such jobs since then than it has workers. */
static bool needs_no_pause(const struct intake *in, const struct message *m, enum intake_end end)
{
	const struct pool_shared *shared = in->pool.shared;

	if (m->deliveries == 1) {
		return end == INTAKE_MISSING_SPARED && shared->n_missing < MISSING_MAX;
	}
	return (end == INTAKE_MISSING || end == INTAKE_MISSING_SPARED) && shared->succeeded &&
	       shared->n_missing <= shared->n && m->deliveries <= PAUSE_PROMPT_DELIVERIES;
}

static bool will_end(const struct intake *in)
{
	return in->request.timeout_ms != UINT64_MAX || intake_missing_status(in) != 0;
}

/* --- pauses ---------------------------------------------------------------------------- */

/* The position of a queue on the command line. */
static size_t position_of(const struct intake *in, const char *name)
{
	CLEANUP(freep) char *all = xstrdup(in->request.queue);
	char *rest = all;
	size_t i = 0;

	while (rest != NULL && strcmp(strsep(&rest, "/"), name) != 0) {
		i++;
	}
	return MIN(i, CHOICE_QUEUES_MAX - 1);
}

void intake_pause(struct intake *in, const struct message *m, uint64_t pause_ms)
{
	in->pauses[position_of(in, m->queue)].resume_ms = ctl_now_ms() + pause_ms;
}

static enum pause_end pause_end_of(enum intake_end end)
{
	if (end == INTAKE_DONE || end == INTAKE_OTHER) {
		return PAUSE_NOT_FAILED;
	}
	return end == INTAKE_FAILED ? PAUSE_FAILED : PAUSE_MISSING;
}

static void pause_after_job(struct intake *in, const struct message *m, enum intake_end end)
{
	const size_t i = position_of(in, m->queue);
	const struct pause_run run = {.end = pause_end_of(end),
		.deliveries = m->deliveries,
		.unexplained = m->unexplained,
		.began_ms = in->taken_ms,
		.ended_ms = ctl_now_ms()};
	struct pause *p = &in->pauses[i];
	const unsigned pause_ms =
		pause_after(p, &in->pool.shared->pauses[i], in->pool.shared->n, &run);

	if (pause_ms > LOOK_MS) {
		(void)fprintf(stderr,
			"coordctl: %s: %u jobs in a row have failed: pausing for %g s%s\n",
			m->queue, p->failures, pause_ms / 1000.0,
			p->resume_ms > run.ended_ms + pause_ms ? " more" : "");
	}
}

void intake_ended(struct intake *in, const struct message *m, enum intake_end end)
{
	if (end == INTAKE_DONE) {
		in->pool.shared->succeeded = true;
		in->pool.shared->n_missing = 0;
	}
	if (end == INTAKE_MISSING && in->pool.shared->missing_twice &&
		!in->pool.shared->succeeded) {
		in->tried_all = true; /* further tries would use up the deliveries of other jobs */
	}
	if (!needs_no_pause(in, m, end)) {
		pause_after_job(in, m, end);
	}
}

struct open_queues {
	char *names;       /* owned; with slashes between them. NULL: all are in a pause */
	uint64_t pause_ms; /* until the first pause ends; UINT64_MAX: there is none */
	bool has_new_jobs; /* any queue that is in a pause */
	struct {
		uint64_t pause_ms; /* 0: the queue is open */
		bool has_new_jobs;
	} each[CHOICE_QUEUES_MAX];
};

/* A request to one queue that does not wait. */
static struct message_request request_to(
	const struct intake *in, const char *queue, uint64_t pause_ms)
{
	struct message_request request = in->request;

	request.queue = queue;
	request.pause_ms = pause_ms;
	request.timeout_ms = 0;
	request.quiet = true;
	return request;
}

/* A worker that will end does not wait for a queue that has nothing left. Others call this at
 * least every LOOK_MS during a pause, so last deliveries go on waiting for their machine. */
static struct open_queues find_open(struct intake *in)
{
	CLEANUP(freep) char *all = xstrdup(in->request.queue);
	struct open_queues open = {.pause_ms = UINT64_MAX};
	const size_t size = strlen(all) + 1;
	const uint64_t now_ms = ctl_now_ms();

	for (char *rest = all; rest != NULL;) {
		const char *name = strsep(&rest, "/");
		const size_t i = position_of(in, name);

		if (now_ms < in->pauses[i].resume_ms &&
			(!will_end(in) || !message_none_left(in->client, name))) {
			const struct message_request request =
				request_to(in, name, in->pauses[i].resume_ms - now_ms);

			open.each[i].pause_ms = request.pause_ms;
			open.each[i].has_new_jobs = message_attend(in->client, &request);
			open.has_new_jobs |= open.each[i].has_new_jobs;
			open.pause_ms = MIN(open.pause_ms, request.pause_ms);
		} else if (open.names == NULL) {
			open.names = memcpy(xcalloc(1, size), name, strlen(name));
		} else {
			(void)sprintf(open.names + strlen(open.names), "/%s", name);
		}
	}
	return open;
}

/* --- taking ---------------------------------------------------------------------------- */

/* One call of intake_take(). */
struct search {
	uint64_t end_ms;  /* of the time for which the queues may be empty */
	uint64_t wait_ms; /* at least, for the next message */
	bool last;        /* the pool was idle before this request */
};

/* With -w, an outage ends the worker when its time is over, and the wait of `wait_ms` too. A wait
 * for the pool, a retry or the rate is not that of -w, and bears as much as with -n. */
static void limit_requests(const struct intake *in, const struct search *s, uint64_t wait_ms)
{
	const uint64_t until_ms = call_in(wait_ms);

	if (s->wait_ms != 0) {
		client_end_at(in->client, CALL_NEVER);
	} else if (in->request.timeout_ms != 0) {
		client_end_at(in->client, MAX(s->end_ms, until_ms));
	}
}

/* The queues have nothing for this worker. A job of another one may push more, and one that has
 * just got its job may not have said so yet. Returns false if the worker ends. */
static bool waits_for_pool(const struct intake *in, struct search *s)
{
	const bool was_last = s->last;

	in->pool.shared->busy[in->pool.index] = false;
	s->last = !pool_others_are_busy(&in->pool);
	s->wait_ms = MAX(POOL_LOOK_MS, 2 * in->pool.shared->n);
	return !s->last || (!was_last && in->pool.shared->n > 1);
}

/* A queue with a message that waits for its retry, or for the rate, is not empty. */
static void wait_for_retry(const struct intake *in, struct search *s)
{
	if (!atomic_exchange(&in->pool.shared->told_of_wait, true)) {
		(void)fprintf(stderr, "coordctl: %s: waiting for a retry, or for the rate\n",
			in->request.queue);
	}
	s->wait_ms = LOOK_MS;
	s->end_ms = call_in(in->request.timeout_ms);
}

/* The time for which the worker still waits for a message. */
static uint64_t left_ms(const struct intake *in, const struct search *s)
{
	return intake_missing_status(in) != 0 ? 0 : ctl_left_ms(s->end_ms);
}

/* The time is read again, as a job of another worker may have succeeded meanwhile. */
static bool is_over(const struct intake *in, struct search *s)
{
	return left_ms(in, s) == 0 && !waits_for_pool(in, s) && left_ms(in, s) == 0;
}

enum step {
	STEP_AGAIN,
	STEP_TAKEN,
	STEP_END
};

/* Ask the open queues once. */
static enum step ask(struct intake *in, struct search *s, const struct open_queues *open,
	struct message *ret_message)
{
	const uint64_t wait_ms = left_ms(in, s);
	const bool pausing = open->pause_ms != UINT64_MAX;
	struct message_request request = in->request;
	enum message_result result;

	request.queue = open->names;
	request.timeout_ms = pausing ? MIN(open->pause_ms, LOOK_MS) : MAX(wait_ms, s->wait_ms);
	if (!will_end(in)) { /* it waits in one request */
		in->pool.shared->busy[in->pool.index] = false;
	}
	limit_requests(in, s, request.timeout_ms);
	result = message_pop(in->client, &request, ret_message);
	if (result == MESSAGE_TAKEN) {
		return STEP_TAKEN;
	}
	if (result == MESSAGE_UNANSWERED) {
		return STEP_AGAIN;
	}
	if (result == MESSAGE_DELAYED && !request.once) {
		wait_for_retry(in, s);
		return STEP_AGAIN;
	}
	return !pausing && is_over(in, s) ? STEP_END : STEP_AGAIN;
}

/* Ask the queues one by one, so that a new job of a queue in a pause keeps its priority. */
static bool ask_each(struct intake *in, const struct search *s, const struct open_queues *open,
	struct message *ret_message)
{
	CLEANUP(freep) char *all = xstrdup(in->request.queue);

	for (char *rest = all; rest != NULL;) {
		const char *name = strsep(&rest, "/");
		const size_t i = position_of(in, name);
		const struct message_request request = request_to(in, name, open->each[i].pause_ms);

		if (request.pause_ms != 0 && !open->each[i].has_new_jobs) {
			continue;
		}
		limit_requests(in, s, 0);
		if (message_pop(in->client, &request, ret_message) == MESSAGE_TAKEN) {
			return true;
		}
	}
	return false;
}

bool intake_take(struct intake *in, struct message *ret_message)
{
	struct search s = {.end_ms = call_in(in->request.timeout_ms)};
	enum step step = STEP_AGAIN;

	limit_requests(in, &s, 0);
	while (step == STEP_AGAIN && !in->pool.shared->ending) {
		const struct open_queues open = find_open(in);

		if (in->tried_all && !in->pool.shared->succeeded) {
			(void)poll(NULL, 0, (int)s.wait_ms);
			step = is_over(in, &s) && !in->pool.shared->succeeded ? STEP_END
									      : STEP_AGAIN;
		} else if (open.has_new_jobs && ask_each(in, &s, &open, ret_message)) {
			step = STEP_TAKEN;
		} else if (open.names == NULL) {
			(void)poll(NULL, 0, (int)MIN(open.pause_ms, LOOK_MS));
		} else {
			step = ask(in, &s, &open, ret_message);
		}
		free(open.names);
	}
	client_end_at(in->client, CALL_NEVER);
	in->taken_ms = ctl_now_ms();
	in->pool.shared->busy[in->pool.index] = step == STEP_TAKEN;
	return step == STEP_TAKEN;
}
