/*
 * past.c - samples the last hour of queues and locks, for the charts of the dashboard.
 *
 * A sample of a queue has its depth, and what became of its jobs until the next sample. These
 * counts are differences of the queue's counters, so a job that succeeds costs nothing here.
 * Up to QUEUES_MAX queues that are in use have samples: 1.4 MB in all.
 */
#include "core/reports/past.h"

#include <uthash.h>

#include "core/reports/turns.h"
#include "core/reports/waiters.h"

#define SAMPLES 180u
#define SAMPLE_EVERY_MS 20000u /* times SAMPLES: an hour */
#define QUEUES_MAX 500u
/* Queues that are looked at for one sample. There may be a million. As in metrics.c. */
#define EXAMINED_MAX 20000u

struct job_counts {
	uint64_t done;
	uint64_t failed; /* deliveries, including those that made a dead letter */
	uint64_t died;
};

struct queue_samples {
	uint64_t used; /* past->taken when the queue was last in use */
	uint32_t depths[SAMPLES];
	uint32_t done[SAMPLES];
	uint32_t failed[SAMPLES];
	uint32_t died[SAMPLES];
};

struct queue_past {
	uint64_t queue;
	uint64_t done, failed, died;   /* the queue's counters at the last sample */
	uint64_t all_done, all_failed; /* since this node started, up to the last sample */
	struct queue_samples *samples; /* owned; NULL: all are 0 */
	bool of_former_server;         /* the counters of the queue, on a client */
	bool examined, chosen;         /* only in sample() */
	UT_hash_handle hh;             /* past->queues */
};

struct past {
	uint64_t due_ms;  /* the next sample */
	uint64_t unix_ms; /* of the last one */
	uint64_t taken;   /* samples so far; number i is at i % SAMPLES */
	uint32_t waits[SAMPLES];
	struct queue_past *queues; /* uthash; owned */
	/* false while the counters change for other reasons than new jobs: the node replays its
	 * log, or has another state. */
	bool counting;
	bool cut;     /* queues in use had no room in the last sample */
	bool saw_all; /* the last sample examined all queues, so an unknown queue is a new one */
};

void past_init(struct node *n)
{
	n->past = xcalloc(1, sizeof *n->past);
}

static uint32_t clamped(uint64_t count)
{
	return (uint32_t)MIN(count, UINT32_MAX);
}

/* --- counts of jobs ----------------------------------------------------------------------- */

static struct queue_past *find(const struct past *p, const struct queue *q)
{
	return TABLE_FIND(p->queues, q->serial);
}

/* Returns NULL if there are too many queues. */
static struct queue_past *find_or_add(struct past *p, const struct queue *q)
{
	struct queue_past *known = find(p, q);

	if (known == NULL && HASH_COUNT(p->queues) < EXAMINED_MAX) {
		known = TABLE_NEW(p->queues, queue, q->serial);
		known->done = p->saw_all ? 0 : q->n_done;
		known->failed = p->saw_all ? 0 : q->n_failed;
		known->died = p->saw_all ? 0 : q->n_died;
	}
	return known;
}

static struct job_counts since_sample(const struct past *p, const struct queue *q)
{
	static const struct queue_past new_queue;
	const struct queue_past *known = find(p, q);

	if (!p->counting || (known == NULL && !p->saw_all)) {
		return (struct job_counts){0};
	}
	known = known != NULL ? known : &new_queue;
	return (struct job_counts){.done = q->n_done - MIN(known->done, q->n_done),
		.failed = q->n_failed - MIN(known->failed, q->n_failed),
		.died = q->n_died - MIN(known->died, q->n_died)};
}

uint64_t past_done(const struct node *n, const struct queue *q)
{
	const struct queue_past *known = find(n->past, q);

	return (known != NULL ? known->all_done : 0) + since_sample(n->past, q).done;
}

uint64_t past_failed(const struct node *n, const struct queue *q)
{
	const struct queue_past *known = find(n->past, q);

	return (known != NULL ? known->all_failed : 0) + since_sample(n->past, q).failed;
}

static bool has_any(struct job_counts c)
{
	return c.done > 0 || c.failed > 0 || c.died > 0;
}

static void examine(const struct node *n, struct turns *queues)
{
	turns_add_queues(queues, n->state, EXAMINED_MAX, turns_is_listed_queue, NULL);
}

/* Count the jobs of these queues from now on. */
static void restart_counts(struct past *p, const struct turns *queues)
{
	for (size_t i = 0; i < queues->n; i++) {
		const struct queue *q = queues->at[i].object;
		struct queue_past *known = find_or_add(p, q);

		if (known != NULL) {
			const struct job_counts counts = since_sample(p, q);

			known->all_done += counts.done;
			known->all_failed += counts.failed;
			known->done = q->n_done;
			known->died = q->n_died;
			known->failed = q->n_failed;
		}
	}
	p->saw_all = !queues->cut;
}

static void restart_all_counts(struct node *n)
{
	CLEANUP(turns_fini) struct turns queues = {0};

	examine(n, &queues);
	restart_counts(n->past, &queues);
}

void past_pause(struct node *n)
{
	restart_all_counts(n);
	n->past->counting = false;
}

void past_feed_resumes(struct node *n)
{
	restart_all_counts(n);
	for (struct queue_past *known = n->past->queues; known != NULL; known = known->hh.next) {
		known->of_former_server = true;
	}
}

void past_queue_event(struct node *n, const struct queue_event *e)
{
	struct queue_past *known = n->o.client ? find(n->past, e->queue) : NULL;

	if (known != NULL && known->of_former_server) {
		known->of_former_server = false;
		known->done = e->queue->n_done;
		known->failed = e->queue->n_failed;
	}
}

/* --- samples ------------------------------------------------------------------------------ */

static void forget(struct past *p, struct queue_past *known)
{
	free(known->samples);
	TABLE_DROP(p->queues, known);
}

static bool is_used(const struct past *p, const struct queue *q)
{
	return q->messages.depth > 0 || has_any(since_sample(p, q));
}

/* Put the counts into the last sample, and begin the next one with the depth. */
static void sample_queue(struct past *p, struct queue_past *known, const struct queue *q)
{
	const size_t last = (p->taken + SAMPLES - 1) % SAMPLES;
	const struct job_counts counts = since_sample(p, q);
	const bool used = is_used(p, q);
	struct queue_samples *s;

	if (known->samples == NULL) {
		known->samples = xcalloc(1, sizeof *known->samples);
	}
	s = known->samples;
	s->done[last] = clamped(counts.done);
	s->failed[last] = clamped(counts.failed);
	s->died[last] = clamped(counts.died);
	s->depths[p->taken % SAMPLES] = clamped(q->messages.depth);
	s->used = used ? p->taken : s->used;
	if (p->taken - s->used >= SAMPLES) {
		free(TAKE(known->samples));
	}
}

/* Forget the queues that are gone, or are no longer among the examined ones. */
static void keep_only(struct past *p, const struct turns *queues)
{
	struct queue_past *known, *next;

	for (size_t i = 0; i < queues->n; i++) {
		known = find(p, queues->at[i].object);
		if (known != NULL) {
			known->examined = true;
		}
	}
	HASH_ITER (hh, p->queues, known, next) {
		if (known->examined) {
			known->examined = false;
		} else {
			forget(p, known);
		}
	}
}

static void sample(const struct node *n, struct past *p)
{
	CLEANUP(turns_fini) struct turns queues = {0};
	CLEANUP(turns_fini) struct turns chosen = {0};
	struct queue_past *known;

	examine(n, &queues);
	keep_only(p, &queues);
	for (size_t i = 0; i < queues.n; i++) {
		const struct turn *t = &queues.at[i];

		known = find_or_add(p, t->object);
		if (known != NULL && (known->samples != NULL || is_used(p, t->object))) {
			turns_add(&chosen, t->object, t->name, t->order);
		}
	}
	turns_choose(&chosen, QUEUES_MAX);
	for (size_t i = 0; i < chosen.n; i++) {
		known = find(p, chosen.at[i].object);
		known->chosen = true;
		sample_queue(p, known, chosen.at[i].object);
	}
	for (known = p->queues; known != NULL; known = known->hh.next) {
		if (!known->chosen) {
			free(TAKE(known->samples));
		}
		known->chosen = false;
	}
	p->cut = chosen.cut;
	restart_counts(p, &queues);
	p->waits[p->taken % SAMPLES] = clamped(waiters_total(n->state));
	p->unix_ms = n->unix_ms;
	p->taken++;
}

void past_tick(struct node *n)
{
	struct past *p = n->past;

	if (!p->counting && n->lease.state == LEASE_LIVE) {
		restart_all_counts(n);
		p->counting = true;
	}
	/* Before its first session, a node has not replayed its log, and its queues seem empty. */
	if (n->now_ms >= p->due_ms && (p->counting || p->taken > 0)) {
		p->due_ms = n->now_ms + SAMPLE_EVERY_MS;
		sample(n, p);
	}
}

/* --- report ------------------------------------------------------------------------------- */

/* `latest` takes the place of the last sample. */
static void add_samples(
	const struct past *p, cJSON *to, const char *name, const uint32_t *samples, uint64_t latest)
{
	cJSON *list = cJSON_AddArrayToObject(to, name);

	for (uint64_t i = p->taken - MIN(p->taken, SAMPLES); i < p->taken; i++) {
		(void)cJSON_AddItemToArray(
			list, cJSON_CreateNumber(
				      i + 1 < p->taken ? samples[i % SAMPLES] : (double)latest));
	}
}

/* turns_filter_fn */
static bool has_row(const void *past, const void *queue)
{
	const struct queue_past *known = find(past, queue);

	return turns_is_listed_queue(NULL, queue) &&
	       ((known != NULL && known->samples != NULL) || has_any(since_sample(past, queue)));
}

static void add_queue(const struct node *n, cJSON *list, const struct queue *q)
{
	static const struct queue_samples zeros;
	const struct past *p = n->past;
	const struct queue_past *known = find(p, q);
	const struct queue_samples *s = known != NULL && known->samples ? known->samples : &zeros;
	const struct job_counts counts = since_sample(p, q);
	cJSON *row = cJSON_CreateObject();

	(void)cJSON_AddNumberToObject(row, "id", (double)q->serial);
	add_samples(p, row, "depths", s->depths, s->depths[(p->taken - 1) % SAMPLES]);
	add_samples(p, row, "done", s->done, counts.done);
	add_samples(p, row, "died", s->died, counts.died);
	if (!n->o.client) { /* a client is not told of each failure */
		add_samples(p, row, "failed", s->failed, counts.failed);
	}
	(void)cJSON_AddItemToArray(list, row);
}

void past_report(const struct node *n, cJSON *root)
{
	const struct past *p = n->past;
	CLEANUP(turns_fini) struct turns rows = {0};
	cJSON *list;

	(void)cJSON_AddNumberToObject(root, "every_ms", SAMPLE_EVERY_MS);
	(void)cJSON_AddNumberToObject(root, "last", (double)p->unix_ms);
	add_samples(p, root, "waits", p->waits, p->waits[(p->taken - 1) % SAMPLES]);
	list = cJSON_AddArrayToObject(root, "queues");
	turns_add_queues(&rows, n->state, EXAMINED_MAX, has_row, p);
	turns_choose(&rows, QUEUES_MAX);
	for (size_t i = 0; i < rows.n; i++) {
		add_queue(n, list, rows.at[i].object);
	}
	if (rows.cut || p->cut) {
		(void)cJSON_AddTrueToObject(root, "cut");
	}
}

void past_fini(struct node *n)
{
	struct queue_past *known, *next;

	HASH_ITER (hh, n->past->queues, known, next) {
		forget(n->past, known);
	}
	free(n->past);
}
