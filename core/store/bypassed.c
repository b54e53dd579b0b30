/*
 * bypassed.c - counts the bytes that belong in the store, and are on the nodes.
 *
 * The count reads the state, so it does not depend on who wrote the bytes, or why they took the
 * log. It goes round all queues and values, a part in each tick.
 */
#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/problem.h"
#include "core/state/values/data.h"
#include "core/store/internal.h"

/* Queues, chunks, values or pieces that one tick looks at. Arbitrary: some ten microseconds. */
#define STEPS 1024u
#define REST_MS 1000    /* between two rounds; arbitrary */
#define PROBLEM_MIB 32u /* more than a short failover leaves; arbitrary */

/* false: no queue is left. */
static bool count_messages(const struct node *n, struct bypassed *b)
{
	const struct queue *q = store_queue_from(n, b->queue);

	for (size_t steps = 0; q != NULL && steps < STEPS; steps++) {
		if (q->serial != b->queue) {
			b->queue = q->serial;
			b->id = 0;
		}
		if (!queue_count_bulk(q, n->o.store_inline, &b->id, &b->sum)) {
			q = q->next;
		}
	}
	return q != NULL;
}

/* false: no value is left. */
static bool count_values(const struct node *n, struct bypassed *b)
{
	const struct value *v = state_values_after(n->state, b->file);

	for (size_t steps = 0; v != NULL && steps < STEPS; v = v->next, steps++) {
		b->file = v->file;
		if (v->data != NULL && v->data->n_away < v->data->n &&
			store_takes_value(n, v, v->data->size)) {
			const uint64_t bytes = data_bytes_in_memory(v->data);

			b->sum += store_takes(n, 1, bytes) ? bytes : 0;
			steps += v->data->n;
		}
	}
	return v != NULL;
}

static void report(struct node *n, uint64_t mib)
{
	char text[32];

	if (mib < PROBLEM_MIB) {
		core_problem_clear(core_of_node(n), PROBLEM_STORE_BYPASSED);
		return;
	}
	(void)snprintf(text, sizeof text, "%" PRIu64 " MiB", mib);
	core_problem_set(core_of_node(n), PROBLEM_STORE_BYPASSED, text);
}

void bypassed_tick(struct node *n)
{
	struct bypassed *b = &n->store->bypassed;

	if (n->env->store_put == NULL || n->now_ms < b->due_ms) {
		return;
	}
	if ((b->file != 0 || !count_messages(n, b)) && !count_values(n, b)) {
		*b = (struct bypassed){.bytes = b->sum, .due_ms = n->now_ms + REST_MS};
		report(n, b->bytes >> 20);
	}
}

uint64_t store_bypassed_bytes(const struct node *n)
{
	return n->store->bypassed.bytes;
}
