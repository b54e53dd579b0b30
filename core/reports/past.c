/*
 * past.c - see past.h.
 *
 * Samples are taken of queues that have messages, up to QUEUES_MAX of them: 400 KB in all.
 */
#include "core/reports/past.h"

#include <uthash.h>

#include "core/state/lock.h"

#define SAMPLES 180u
#define SAMPLE_EVERY_MS 20000u /* times SAMPLES: an hour */
#define QUEUES_MAX 500u
/* Locks, and queues, that are looked at for one sample. There may be a million. */
#define EXAMINED_MAX 10000u

struct queue_past {
	uint64_t queue;
	uint64_t used; /* past->taken when it had messages last */
	uint32_t depths[SAMPLES];
	UT_hash_handle hh; /* past->queues */
};

struct past {
	uint64_t due_ms;  /* the next sample */
	uint64_t unix_ms; /* of the last one */
	uint64_t taken;   /* samples so far; number i is at i % SAMPLES */
	uint32_t waits[SAMPLES];
	struct queue_past *queues; /* uthash; owned */
};

void past_init(struct node *n)
{
	n->past = xcalloc(1, sizeof *n->past);
}

/* --- samples ------------------------------------------------------------------------------ */

static void find_queues(const struct node *n, struct past *p)
{
	const struct queue *q = state_queues(n->state);

	for (size_t i = 0; i < EXAMINED_MAX && q != NULL; i++, q = q->next) {
		struct queue_past *known;

		HASH_FIND(hh, p->queues, &q->serial, sizeof q->serial, known);
		if (known == NULL && q->messages.depth > 0 && q->of == NULL &&
			HASH_COUNT(p->queues) < QUEUES_MAX) {
			known = xcalloc(1, sizeof *known);
			known->queue = q->serial;
			HASH_ADD(hh, p->queues, queue, sizeof known->queue, known);
		}
	}
}

static void sample(const struct node *n, struct past *p)
{
	const size_t at = p->taken % SAMPLES;
	struct queue_past *known, *next;

	find_queues(n, p);
	p->waits[at] = (uint32_t)MIN(state_n_waiters(n->state), UINT32_MAX);
	p->unix_ms = n->unix_ms;
	p->taken++;
	HASH_ITER (hh, p->queues, known, next) {
		const struct queue *q = state_queue_of_serial(n->state, known->queue);
		uint64_t depth = q == NULL ? 0 : q->messages.depth;

		known->depths[at] = (uint32_t)MIN(depth, UINT32_MAX);
		known->used = depth > 0 ? p->taken : known->used;
		if (q == NULL || p->taken - known->used >= SAMPLES) {
			HASH_DEL(p->queues, known);
			free(known);
		}
	}
}

void past_tick(struct node *n)
{
	struct past *p = n->past;

	if (n->now_ms >= p->due_ms) {
		p->due_ms = n->now_ms + SAMPLE_EVERY_MS;
		sample(n, p);
	}
}

/* --- report ------------------------------------------------------------------------------- */

static void add_samples(const struct past *p, cJSON *to, const char *name, const uint32_t *samples)
{
	cJSON *list = cJSON_AddArrayToObject(to, name);

	for (uint64_t i = p->taken - MIN(p->taken, SAMPLES); i < p->taken; i++) {
		(void)cJSON_AddItemToArray(list, cJSON_CreateNumber(samples[i % SAMPLES]));
	}
}

void past_report(const struct node *n, cJSON *root)
{
	const struct past *p = n->past;
	const struct queue_past *known;
	cJSON *list;

	(void)cJSON_AddNumberToObject(root, "every_ms", SAMPLE_EVERY_MS);
	(void)cJSON_AddNumberToObject(root, "last", (double)p->unix_ms);
	add_samples(p, root, "waits", p->waits);
	list = cJSON_AddArrayToObject(root, "queues");
	for (known = p->queues; known != NULL; known = known->hh.next) {
		cJSON *row = cJSON_CreateObject();

		(void)cJSON_AddNumberToObject(row, "id", (double)known->queue);
		add_samples(p, row, "depths", known->depths);
		(void)cJSON_AddItemToArray(list, row);
	}
}

void past_fini(struct node *n)
{
	struct queue_past *known, *next;

	HASH_ITER (hh, n->past->queues, known, next) {
		HASH_DEL(n->past->queues, known);
		free(known);
	}
	free(n->past);
}
