/*
 * state_queues.c - asserts the invariants of the queues in the state.
 */
#include "core/state/backlog/backlog_internal.h"
#include "core/state/internal.h"
#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"
#include "tests/invariants/invariants.h"

static void chunk_check(const struct message_chunk *c)
{
	uint32_t live = 0;
	uint32_t held = 0;

	ASSERT(c->n >= 1);
	if (c->slots == NULL) {
		ASSERT(c->copy != NULL);
		ASSERT(c->listed_bytes == 0);
		return;
	}
	ASSERT(c->first + c->n <= c->cap);
	ASSERT(c->used <= c->room);
	ASSERT(c->n == 1 || c->held <= QUEUE_CHUNK_BYTES);
	for (uint32_t i = 0; i < c->n; i++) {
		const struct message_slot *slot = &c->slots[c->first + i];
		const uint32_t bytes = slot->stored ? (uint32_t)sizeof(struct stored) : slot->len;

		ASSERT(i == 0 || slot[-1].id < slot->id);
		ASSERT(slot->at <= c->used);
		ASSERT(bytes <= c->used - slot->at);
		live += slot->len;
		held += bytes;
	}
	ASSERT(live == c->live);
	ASSERT(held == c->held);
}

void messages_check(const struct messages *m)
{
	uint64_t depth = 0;
	uint64_t bytes = 0;

	ASSERT(m->first + m->n <= m->cap);
	for (size_t i = 0; i < m->n; i++) {
		const struct message_chunk *c = chunk_at(m, i);

		chunk_check(c);
		ASSERT(i == 0 || chunk_last_id(chunk_at(m, i - 1)) < chunk_first_id(c));
		ASSERT(&c->queue->messages == m);
		depth += c->n;
		bytes += c->live;
	}
	ASSERT(depth == m->depth);
	ASSERT(bytes == m->bytes);
}

static void labels_check(const struct queue *q)
{
	uint64_t bytes = 0, with_reason = 0;

	for (const struct label *l = q->labels; l != NULL; l = l->hh.next) {
		struct message m;
		bool there = queue_message(q, l->id, &m);

		ASSERT(there || !queue_is_readable(q, l->id));
		ASSERT(l->public_id <= l->id);
		ASSERT(l->hh_key.tbl == NULL || label_of_key(q, label_texts(l).key) == l);
		bytes += QUEUE_LABEL_OVERHEAD + l->key_len + l->reason_len + l->output_len +
			 l->failed_on_len;
		with_reason += l->reason_len > 0;
	}
	ASSERT(bytes == q->label_bytes);
	ASSERT(with_reason == q->n_with_reason);
	ASSERT(HASH_CNT(hh_key, q->labels_by_key) == q->n_keys);
}

static void retries_check(const struct queue *q)
{
	uint64_t retrying = 0;

	for (const struct retry *r = q->retries; r != NULL; r = r->hh.next) {
		struct message m;
		bool there = queue_message(q, r->id, &m);

		ASSERT(there || !queue_is_readable(q, r->id));
		ASSERT(r->attempt > 0 || q->of != NULL);
		ASSERT(!there || m.deliveries == r->attempt);
		ASSERT(r->delivered == (r->attempt > 0 || queue_public_id(q, r->id) != r->id));
		retrying += r->delivered;
	}
	ASSERT(retrying == q->n_retrying);
	ASSERT(q->of == NULL || HASH_COUNT(q->retries) == q->messages.depth);
}

static void finished_check(const struct state *s, const struct queue *q)
{
	const struct finished_jobs *f = &q->finished;
	uint64_t bytes = 0;

	for (const struct finished_job *j = f->jobs; j != NULL; j = j->hh.next) {
		ASSERT(finished_job_is_valid(&j->wire));
		bytes += finished_job_bytes(&j->wire);
	}
	ASSERT(bytes == f->bytes);
	ASSERT((f->jobs != NULL) == (f->due.prev != NULL || s->finished_due == &f->due));
}

static void leased_check(const struct state *s, const struct queue *q)
{
	for (const struct leased_message *l = q->leased; l != NULL; l = l->hh.next) {
		struct message m;
		bool there = queue_message(q, l->id, &m);

		ASSERT(there || !queue_is_readable(q, l->id) ||
			(s->backlog != NULL && s->backlog->salvaging));
		ASSERT(!there || m.deliveries + 1 == l->attempt);
		ASSERT(queue_retry(q, l->id) == NULL);
		ASSERT(l->queue == q);
		ASSERT(state_leased(s, queue_public_id(q, l->id)) == l);
	}
}

static void last_runs_check(const struct queue *q)
{
	for (const struct last_run *r = q->last_runs; r != NULL; r = r->hh.next) {
		ASSERT(r->queue == q);
		ASSERT(r->prev != NULL);
	}
}

static void leased_accounts_check(const struct state *s)
{
	size_t n = 0;

	for (const struct leased_account *a = s->leased_accounts; a != NULL; a = a->hh.next) {
		ASSERT(a->n > 0);
		n += a->n;
	}
	ASSERT(n == HASH_CNT(hh_public, s->leased));
}

size_t queue_table_check(const struct state *s)
{
	const struct queue *q;
	uint64_t finished = 0;
	uint64_t bytes = 0;
	size_t n = 0;

	DL_FOREACH (s->queues, q) {
		struct message last;

		if (!s->thin) {
			messages_check(&q->messages);
			retries_check(q);
			labels_check(q);
			leased_check(s, q);
			last_runs_check(q);
		}
		ASSERT((q->of != NULL ? queue_name_is_delayed : queue_name_is_valid)(
			q->name, q->name_len));
		ASSERT(q->of == NULL || q->of->delayed == q);
		ASSERT(q->delayed == NULL || q->delayed->of == q);
		ASSERT(queue_find(s, q->name, q->name_len) == q);
		ASSERT(queue_of_serial(s, q->serial) == q);
		ASSERT(q->serial >= 1);
		ASSERT(q->serial <= s->queues_created);
		ASSERT(q->next == NULL || q->serial < q->next->serial);
		ASSERT(!queue_message_from(q, (s->index + 1) << QUEUE_ID_SHIFT, &last));
		bytes += q->messages.bytes + q->messages.depth * QUEUE_MESSAGE_OVERHEAD;
		bytes += q->label_bytes + q->finished.bytes;
		finished_check(s, q);
		finished += q->finished.bytes;
		ASSERT(q->tally.own == q->messages.bytes + q->label_bytes + q->finished.bytes +
					       q->messages.depth * QUEUE_MESSAGE_OVERHEAD);
		n++;
	}
	leased_accounts_check(s);
	ASSERT(HASH_COUNT(s->queues_by_name) == n);
	ASSERT(HASH_CNT(hh_serial, s->queues_by_serial) == n);
	ASSERT(bytes == s->store_bytes || s->thin);
	ASSERT(finished == s->finished_bytes || s->thin);
	ASSERT(bytes == tally_total(s->queue_names));
	ASSERT(s->snap != NULL || s->removed_queues == NULL);
	return n;
}
