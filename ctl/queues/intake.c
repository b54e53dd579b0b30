/*
 * intake.c - takes messages for a worker, past paused queues: see intake.h.
 */
#include "ctl/queues/intake.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdatomic.h>
#include <stdio.h>

#include "ctl/ctl.h"

#define PAUSE_FIRST_MS 200u /* after the second failure in a row; doubles with each further one */
#define PAUSE_MAX_MS 30000u
#define LOOK_MS 1000u /* the longest wait of a worker that has to look at something again */
#define POOL_LOOK_MS                                                                               \
	100u /* the same while it waits for the end of its pool; longer in large ones */
#define PROMPT_DELIVERIES 10u /* of a bad job, before it causes pauses; arbitrary */
#define BAD_JOBS_MAX 6u       /* in a row, before a pool suspects an outage; arbitrary */
#define MISSING_MAX 1000u     /* jobs in a row that a pool tries without pauses; arbitrary */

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
	       shared->n_missing <= shared->n && m->deliveries <= PROMPT_DELIVERIES;
}

/* A job that has failed before says nothing new about the machine. One that never dies must not
 * keep the worker spinning, though. */
static bool is_known_bad(const struct message *m, enum intake_end end)
{
	return end == INTAKE_FAILED && m->deliveries > 1 && m->deliveries <= PROMPT_DELIVERIES;
}

static bool will_end(const struct intake *in)
{
	return in->request.timeout_ms != UINT64_MAX || intake_missing_status(in) != 0;
}

/* --- pauses ---------------------------------------------------------------------------- */

/* NULL: no job of this queue has failed. */
static struct intake_queue *queue_named(struct intake *in, const char *name)
{
	for (size_t i = 0; i < in->n_queues; i++) {
		if (strcmp(in->queues[i].name, name) == 0) {
			return &in->queues[i];
		}
	}
	return NULL;
}

/* NULL: there is no room. */
static struct intake_queue *queue_of(struct intake *in, const struct message *m)
{
	struct intake_queue *q = queue_named(in, m->queue);

	if (q == NULL && in->n_queues < ARRAY_SIZE(in->queues)) {
		q = &in->queues[in->n_queues++];
		memcpy(q->name, m->queue, sizeof q->name);
	}
	return q;
}

void intake_pause(struct intake *in, const struct message *m, uint64_t pause_ms)
{
	struct intake_queue *q = queue_of(in, m);

	if (q != NULL) {
		q->resume_ms = ctl_now_ms() + pause_ms;
	}
}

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

/* Counts the run for the pool. Returns whether too many new jobs have failed in a row for the jobs
 * to be at fault. Bad jobs often end first, so a large pool allows one for each worker. */
static bool count_towards_outage(struct intake *in, const struct message *m, enum intake_end end)
{
	_Atomic unsigned *n_failed = &in->pool.shared->n_failed[position_of(in, m->queue)];

	if (end == INTAKE_DONE || end == INTAKE_OTHER) {
		*n_failed = 0;
	} else if (end == INTAKE_FAILED && m->deliveries == 1) {
		++*n_failed;
	}
	return end == INTAKE_FAILED && *n_failed > MAX(BAD_JOBS_MAX, in->pool.shared->n);
}

void intake_ended(struct intake *in, const struct message *m, enum intake_end end)
{
	const bool failed = end != INTAKE_DONE && end != INTAKE_OTHER;
	const bool is_outage = count_towards_outage(in, m, end);
	struct intake_queue *q;
	unsigned pause_ms;

	if (end == INTAKE_DONE) {
		in->pool.shared->succeeded = true;
		in->pool.shared->n_missing = 0;
	}
	if (end == INTAKE_MISSING && in->pool.shared->missing_twice &&
		!in->pool.shared->succeeded) {
		in->tried_all = true; /* further tries would use up the deliveries of other jobs */
	}
	if (needs_no_pause(in, m, end) || (is_known_bad(m, end) && !is_outage)) {
		return;
	}
	q = failed ? queue_of(in, m) : queue_named(in, m->queue);
	if (q != NULL && is_outage) { /* the failures of the other workers count too */
		q->failures = MAX(q->failures, BAD_JOBS_MAX);
	}
	if (q == NULL || (q->failures = failed ? q->failures + 1 : 0) < 2) {
		return;
	}
	pause_ms = MIN(PAUSE_FIRST_MS << MIN(q->failures - 2, 16), PAUSE_MAX_MS);
	q->resume_ms = ctl_now_ms() + pause_ms;
	if (pause_ms > LOOK_MS) {
		(void)fprintf(stderr,
			"coordctl: %s: %u jobs in a row have failed: pausing for %g s\n", q->name,
			q->failures, pause_ms / 1000.0);
	}
}

struct open_queues {
	char *names;       /* owned; with slashes between them. NULL: all are in a pause */
	uint64_t pause_ms; /* until the first pause ends; UINT64_MAX: there is none */
};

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
		const struct intake_queue *q = queue_named(in, name);

		if (q != NULL && now_ms < q->resume_ms &&
			(!will_end(in) || !message_none_left(in->client, name))) {
			message_attend(in->client, name);
			open.pause_ms = MIN(open.pause_ms, q->resume_ms - now_ms);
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
		} else if (open.names == NULL) {
			(void)poll(NULL, 0, (int)MIN(open.pause_ms, LOOK_MS));
		} else {
			step = ask(in, &s, &open, ret_message);
		}
		free(open.names);
	}
	client_end_at(in->client, CALL_NEVER);
	in->pool.shared->busy[in->pool.index] = step == STEP_TAKEN;
	return step == STEP_TAKEN;
}
