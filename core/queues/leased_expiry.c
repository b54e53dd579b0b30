/*
 * leased_expiry.c - the owner of a queue ends deliveries under a lease: when the lease has ended,
 * when the queue's timeout is over, or when the worker has not confirmed a message in time.
 *
 * The owner keeps no records of these deliveries. It walks those in the state now and then, so it
 * needs nothing from a former owner, and a command that is lost or refused is made again.
 */
#include "core/queues/internal.h"

#define WALK_MS 200u    /* arbitrary */
#define BATCH_MAX 1024u /* messages in one command; arbitrary */

enum expiry {
	EXPIRY_NONE,
	EXPIRY_UNCONFIRMED, /* no failure is counted */
	EXPIRY_LEASE,
	EXPIRY_TIMEOUT,
};

/* Messages that one command ends. */
struct expired {
	enum expiry why;
	const struct leased_message *first; /* borrowed */
	struct leased_ids of;
};

static bool is_past(const struct node *n, uint64_t steady_ms)
{
	return cluster_clock_is_known(n) &&
	       log_time_steady(cluster_clock_now(n)) > steady_ms + cluster_clock_error_ms(n);
}

static enum expiry expiry_of(const struct node *n, const struct leased_message *m)
{
	const uint64_t timeout_ms = m->queue->attr.timeout_ms;
	const bool has_ended = state_lease(n->state, m->lease) == NULL;

	if (m->confirm_ms != 0 && (has_ended || is_past(n, m->confirm_ms))) {
		return EXPIRY_UNCONFIRMED;
	}
	if (has_ended) {
		return EXPIRY_LEASE;
	}
	return timeout_ms != 0 && is_past(n, m->since_ms + timeout_ms) ? EXPIRY_TIMEOUT
								       : EXPIRY_NONE;
}

static void decided(struct node *n, void *arg, const struct command *c)
{
	n->queues->n_expiring--;
}

static void submit(struct node *n, struct expired *e)
{
	CLEANUP(wire_buf_fini) struct wire_buf text = {0};
	ProtobufCBinaryData reasons[BATCH_MAX];
	struct leased_command w;

	if (e->why == EXPIRY_UNCONFIRMED) {
		leased_command_init(&w, &e->of, WIRE__QUEUE_LEASE__WHAT__RETURN_UNCONFIRMED);
	} else {
		worker_blame(&e->first->worker,
			e->why == EXPIRY_LEASE ? "has not renewed its lease in time"
					       : FAILING_REASON_OVERDUE,
			&text);
		for (size_t i = 0; i < e->of.n; i++) {
			reasons[i] = wire_name(text.data, text.len);
		}
		leased_failure_init(&w, &e->of);
		w.op.fail.reasons = reasons;
		w.op.fail.n_reasons = e->of.n;
	}
	n->queues->n_expiring++;
	leased_send(n, &w.command, decided, NULL);
	e->of.n = 0;
}

/* Messages that one entry has taken are of one queue, lease and worker. */
static void add(struct node *n, struct expired *e, const struct leased_message *m, enum expiry why)
{
	if (e->of.n > 0 && (why != e->why || m->index != e->of.index || e->of.n == BATCH_MAX)) {
		submit(n, e);
	}
	e->why = why;
	e->first = e->of.n == 0 ? m : e->first;
	e->of.queue = m->queue->serial;
	e->of.lease = m->lease;
	e->of.index = m->index;
	e->of.attempts[e->of.n] = m->attempt;
	e->of.ids[e->of.n++] = m->id;
}

void leased_tick(struct node *n)
{
	uint64_t ids[BATCH_MAX];
	uint32_t attempts[BATCH_MAX];
	struct expired e = {.of = {.ids = ids, .attempts = attempts}};
	uint64_t named = 0;

	if (!node_lives(n) || n->stopping || n->draining || n->queues->n_expiring > 0 ||
		n->now_ms < n->queues->leased_walk_ms) {
		return;
	}
	n->queues->leased_walk_ms = n->now_ms + WALK_MS;
	for (const struct leased_message *m = state_all_leased(n->state);
		m != NULL && named < QUEUE_NAMED_BYTES; m = m->hh_public.next) {
		const enum expiry why = expiry_of(n, m);

		/* A message that is damaged here may be lost, and then no node could fail it. */
		if (why != EXPIRY_NONE && queue_owner(n, m->queue->serial) == n->o.raft.id &&
			queue_is_readable(m->queue, m->id)) {
			add(n, &e, m, why);
			named += queue_named_bytes(m->queue, m->id);
		}
	}
	if (e.of.n > 0) {
		submit(n, &e);
	}
	if (named >= QUEUE_NAMED_BYTES) {
		n->queues->leased_walk_ms = n->now_ms;
	}
}
