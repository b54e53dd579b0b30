/*
 * intake.c - takes messages for a worker, past paused queues and suspects: see intake.h.
 */
#include "ctl/intake.h"

#include <poll.h>
#include <stdio.h>

#include "ctl/ctl.h"

#define PAUSE_FIRST_MS 200u /* after the second failure in a row; doubles with each further one */
#define PAUSE_MAX_MS 30000u
#define LOOK_MS 1000u /* the longest wait of a worker that has to look at something again */
#define POOL_LOOK_MS                                                                               \
	100u /* the same while it waits for the end of its pool; longer in large ones */
#define PROMPT_DELIVERIES 10u /* of a message at fault, before it causes pauses; arbitrary */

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

void intake_ended(struct intake *in, const struct message *m, bool failed)
{
	struct intake_queue *q = queue_named(in, m->queue);
	unsigned pause_ms;

	/* A pause would only hold up the jobs behind it. But a queue may allow endless attempts. */
	if (failed && intake_is_at_fault(in, m) && m->deliveries <= PROMPT_DELIVERIES) {
		return;
	}
	if (q == NULL && failed && in->n_queues < ARRAY_SIZE(in->queues)) {
		q = &in->queues[in->n_queues++];
		memcpy(q->name, m->queue, sizeof q->name);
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

/* A worker that will end does not wait for a queue that has nothing left. */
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
			(in->request.timeout_ms == UINT64_MAX ||
				!message_none_left(in->client, name))) {
			open.pause_ms = MIN(open.pause_ms, q->resume_ms - now_ms);
		} else if (open.names == NULL) {
			open.names = memcpy(xcalloc(1, size), name, strlen(name));
		} else {
			(void)sprintf(open.names + strlen(open.names), "/%s", name);
		}
	}
	return open;
}

/* --- suspects -------------------------------------------------------------------------- */

static uint64_t id_of(const struct message *m)
{
	return strtoull(m->id, NULL, 10);
}

/* NULL: the message is no suspect. */
static struct suspect *find_suspect(const struct intake *in, uint64_t id)
{
	struct pool_shared *shared = in->pool.shared;
	const uint64_t n = shared->n_suspects;

	for (size_t i = 0; i < MIN(n, POOL_SUSPECTS); i++) {
		if (shared->suspects[i].id == id) {
			return &shared->suspects[i];
		}
	}
	return NULL;
}

bool intake_is_at_fault(const struct intake *in, const struct message *m)
{
	const struct suspect *s = find_suspect(in, id_of(m));

	return s != NULL && s->n_done < in->pool.shared->n_done;
}

static bool is_passed_over(const struct intake *in, uint64_t id)
{
	const struct suspect *s = find_suspect(in, id);

	return s != NULL && s->n_done >= in->pool.shared->n_done;
}

void intake_succeeded(struct intake *in)
{
	in->pool.shared->n_done++;
}

bool intake_suspect(struct intake *in, const struct message *m)
{
	struct pool_shared *shared = in->pool.shared;
	const uint64_t n_done = shared->n_done;
	struct suspect *s = find_suspect(in, id_of(m));

	if (s == NULL) {
		s = &shared->suspects[shared->n_suspects++ % POOL_SUSPECTS];
		if (s->id != 0 && s->n_done == n_done) {
			return false; /* no job has succeeded since the oldest suspect */
		}
	}
	s->n_done = n_done;
	s->id = id_of(m);
	return !in->once;
}

/* May a job yet succeed that shows that this worker works? */
static bool expects_success(const struct intake *in)
{
	return pool_others_are_busy(&in->pool) ||
	       (in->request.timeout_ms == UINT64_MAX && in->pool.shared->n_done > 0);
}

/* No other job is there to show that this worker works. If one has succeeded before, a lone suspect
 * is at fault; but only one between two successes, as a tool may have gone. */
static void blame_lone_suspect(const struct intake *in)
{
	struct pool_shared *shared = in->pool.shared;
	const uint64_t n_done = shared->n_done;
	struct suspect *lone = NULL;
	size_t n = 0;

	for (struct suspect *s = shared->suspects; s < shared->suspects + POOL_SUSPECTS; s++) {
		if (s->id != 0 && s->n_done == n_done) {
			lone = s;
			n++;
		}
	}
	if (n == 1 && shared->blamed != n_done && !pool_others_are_busy(&in->pool)) {
		lone->n_done =
			n_done - 1; /* first: a worker that sees `blamed` must see this too */
		shared->blamed = n_done;
	}
}

/* `*m` is a suspect. Hold suspects until the queues give another message, which replaces `*m`.
 * Returns false if none has come within `wait_ms`. It stops early enough to return all suspects
 * before their leases end, and before the timeout of a queue, which would count as a failure. */
static bool pass_over(
	struct intake *in, struct message_request request, uint64_t wait_ms, struct message *m)
{
	CLEANUP(freep) struct message *held = xmalloc(POOL_SUSPECTS * sizeof *held);
	const uint64_t began_ms = ctl_now_ms();
	uint64_t end_ms = UINT64_MAX, now_ms;
	bool taken;
	size_t n = 0;

	do {
		now_ms = ctl_now_ms();
		end_ms = MIN(end_ms, now_ms + m->hold_ms / 4);
		free(TAKE(m->data));
		held[n++] = *m;
		request.timeout_ms = MIN(wait_ms, end_ms - MIN(now_ms, end_ms));
		taken = n < POOL_SUSPECTS && now_ms <= end_ms &&
			message_pop(in->client, &request, m) == MESSAGE_TAKEN;
	} while (taken && is_passed_over(in, id_of(m)));
	while (n > 0) {
		message_return(in->client, &held[--n]);
	}
	/* Returning the suspects has taken about as long as taking them. */
	in->resume_ms = ctl_now_ms() + 2 * (now_ms - began_ms);
	return taken;
}

/* --- taking ---------------------------------------------------------------------------- */

/* One call of intake_take(). */
struct search {
	uint64_t end_ms;  /* of the time for which the queues may be empty */
	uint64_t wait_ms; /* at least, for the next message */
	bool told;        /* that it waits for a retry */
	bool last;        /* the pool was idle before this request */
};

static uint64_t pool_look_ms(const struct intake *in)
{
	return MAX(POOL_LOOK_MS, 2 * in->pool.shared->n);
}

static uint64_t end_of_wait(const struct intake *in)
{
	const uint64_t now_ms = ctl_now_ms();

	return now_ms + MIN(in->request.timeout_ms, UINT64_MAX - now_ms);
}

/* The queues have nothing for this worker. A job of another one may push more, and one that has
 * just got its job may not have said so yet. Returns false if the worker ends. */
static bool waits_for_pool(const struct intake *in, struct search *s)
{
	const bool was_last = s->last;

	in->pool.shared->busy[in->pool.index] = false;
	s->last = !pool_others_are_busy(&in->pool);
	s->wait_ms = pool_look_ms(in);
	return !s->last || (!was_last && in->pool.shared->n > 1);
}

/* A queue with a message that waits for its retry is not empty. */
static void wait_for_retry(const struct intake *in, struct search *s)
{
	if (!s->told) {
		(void)fprintf(stderr, "coordctl: %s: waiting for a retry\n", in->request.queue);
	}
	s->told = true;
	s->wait_ms = LOOK_MS;
	s->end_ms = end_of_wait(in);
}

/* Ask the open queues once. Returns false if that has not decided anything. */
static bool ask(struct intake *in, struct search *s, const struct open_queues *open,
	struct message *ret_message, enum intake_result *ret_result)
{
	const uint64_t left_ms = ctl_left_ms(s->end_ms);
	const bool pausing = open->pause_ms != UINT64_MAX;
	struct message_request request = in->request;
	enum message_result result;

	request.queue = open->names;
	request.timeout_ms = pausing ? MIN(open->pause_ms, LOOK_MS) : MAX(left_ms, s->wait_ms);
	result = message_pop(in->client, &request, ret_message);
	*ret_result = INTAKE_TAKEN;
	if (result == MESSAGE_TAKEN && is_passed_over(in, id_of(ret_message))) {
		const uint64_t id = id_of(ret_message);
		bool ends;

		if (pass_over(
			    in, request, expects_success(in) ? pool_look_ms(in) : 0, ret_message)) {
			return true;
		}
		*ret_result = INTAKE_SUSPECTS;
		ends = !pausing && !waits_for_pool(in, s) && !expects_success(in);
		/* Only now, as a job of another worker may have succeeded up to here. */
		blame_lone_suspect(in);
		return ends && is_passed_over(in, id);
	}
	if (result == MESSAGE_TAKEN) {
		return true;
	}
	*ret_result = INTAKE_EMPTY;
	if (result == MESSAGE_DELAYED && !in->once) {
		wait_for_retry(in, s);
		return false;
	}
	return !pausing && ctl_now_ms() >= s->end_ms && !waits_for_pool(in, s);
}

enum intake_result intake_take(struct intake *in, struct message *ret_message)
{
	struct search s = {.end_ms = end_of_wait(in)};
	enum intake_result result = INTAKE_EMPTY;
	bool decided = false;

	if (in->request.timeout_ms == UINT64_MAX) { /* it waits in one request */
		in->pool.shared->busy[in->pool.index] = false;
	}
	while (!decided && !in->pool.shared->ending) {
		const struct open_queues open = find_open(in);
		const uint64_t now_ms = ctl_now_ms();

		if (now_ms < in->resume_ms) {
			(void)poll(NULL, 0, (int)MIN(in->resume_ms - now_ms, LOOK_MS));
		} else if (open.names == NULL) {
			(void)poll(NULL, 0, (int)MIN(open.pause_ms, LOOK_MS));
		} else {
			decided = ask(in, &s, &open, ret_message, &result);
		}
		free(open.names);
	}
	in->pool.shared->busy[in->pool.index] = decided && result == INTAKE_TAKEN;
	return decided ? result : INTAKE_EMPTY;
}
