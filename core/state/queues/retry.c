/*
 * retry.c - delays of messages. They are in the state so that a new owner of the queue, or a
 * new process of the same owner, keeps them.
 */
#include "core/state/internal.h"

const struct retry *queue_retry(const struct queue *q, uint64_t id)
{
	return TABLE_FIND(q->retries, id);
}

uint64_t retry_left_ms(const struct retry *r, uint64_t unix_ms)
{
	return r->delay_ms - MIN(r->delay_ms, unix_ms - MIN(unix_ms, r->failed_unix_ms));
}

void retry_clear(struct queue *q, uint64_t id)
{
	struct retry *r = TABLE_FIND(q->retries, id);

	if (r != NULL) {
		q->n_retrying -= r->delivered;
		TABLE_DROP(q->retries, r);
	}
}

void retry_set(struct queue *q, const struct retry *from)
{
	retry_clear(q, from->id);
	if (from->delay_ms != 0) {
		struct retry *r = xmemdup(from, sizeof *from);

		q->n_retrying += r->delivered;
		HASH_ADD(hh, q->retries, id, sizeof r->id, r);
	}
}

void retries_fini(struct queue *q)
{
	TABLE_FREE(q->retries);
}
