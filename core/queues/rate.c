/*
 * rate.c - the owner of a queue with a rate leaves an interval between any two deliveries.
 *
 * The owner times them in its memory. For its successors, it promises in the log up to when it may
 * give messages, and gives none after that time. A new owner counts its first interval from there,
 * so a failover pauses the queue for about a second, and never shortens an interval.
 *
 * A timer fires late. So a delivery that has waited for the rate counts as made when it was due, if
 * that was within SLACK_MS, and the intervals are longer by as much in each unit of the rate.
 *
 * A message is an offer until its node says that a worker has got it. While an offer is late, the
 * owner makes no other, and the next interval counts from the start of its job. An offer that comes
 * back unseen does not count.
 */
#include <utlist.h>

#include "core/queues/internal.h"

#define MS_NS INT64_C(1000000)
#define SLACK_MS 20           /* arbitrary: it costs 2 % of a rate per second */
#define LATE_MS 250u          /* for an offer: above the round trip to most clients */
#define ROUNDING_MS 2         /* the node's clock shows whole milliseconds */
#define PROMISE_MS 1000u      /* arbitrary: a busy queue costs two entries a second */
#define PROMISE_MAX_MS 60000u /* however slow the log is; arbitrary */

static int64_t interval_ns(uint64_t rate)
{
	const uint64_t unit_ms = rate_unit_ms(rate);
	const uint64_t day_ms = DAY_MS / unit_ms * (unit_ms + SLACK_MS + ROUNDING_MS);

	return (int64_t)(day_ms * MS_NS / MAX(rate_per_day(rate), 1)) + 1;
}

static uint64_t steady_now_ms(const struct node *n)
{
	return log_time_steady(cluster_clock_now(n));
}

bool queue_waits_for_rate(const struct node *n, const struct queue *q)
{
	const uint64_t interval_ms =
		q->attr.rate != 0 ? (uint64_t)(interval_ns(q->attr.rate) / MS_NS) : 0;

	return interval_ms > n->o.worry_ms / 4 && q->gives_until_ms != 0 &&
	       steady_now_ms(n) < q->gives_until_ms + interval_ms + n->o.worry_ms;
}

/* A former owner may have given a message at the end of its promise. No interval has two days. */
static void begin(const struct node *n, struct owned_rate *r, const struct queue *q)
{
	const int64_t in_ms =
		(int64_t)(q->gives_until_ms + cluster_clock_error_ms(n) - steady_now_ms(n));
	const int64_t long_ago_ms = -2 * (int64_t)DAY_MS;
	const int64_t last_ms = q->gives_until_ms == 0
					? long_ago_ms
					: MIN(MAX(in_ms, long_ago_ms), (int64_t)PROMISE_MAX_MS);

	r->begun = true;
	r->late_ns = INT64_MIN;
	r->last_ns = ((int64_t)n->now_ms + last_ms) * MS_NS;
}

/* A promise must outlast its own way through the log. */
static void promise(struct node *n, struct owned_queue *o, uint64_t latest_ms)
{
	Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_ACK, queue_ack, &w);

	command->format = WIRE_FORMAT_RATE;
	w.queue = o->queue;
	w.gives_until_ms = latest_ms + MIN(PROMISE_MS + 2 * o->rate.commit_ms, PROMISE_MAX_MS);
	o->rate.promised_ms = w.gives_until_ms;
	o->rate.submitted_ms = n->now_ms;
	(void)submit_command(n, command, NULL); /* see rate_awaits_log() */
}

bool rate_awaits_log(const struct node *n, struct owned_queue *o)
{
	const struct queue *q =
		o->rate.promised_ms != 0 ? state_queue_of_serial(n->state, o->queue) : NULL;

	if (q != NULL && q->gives_until_ms >= o->rate.promised_ms) {
		o->rate.promised_ms = 0;
		o->rate.commit_ms = n->now_ms - o->rate.submitted_ms;
	}
	return q != NULL && o->rate.promised_ms != 0;
}

static bool is_late(const struct node *n, const struct delivery *offer)
{
	return n->now_ms - offer->since_ms > LATE_MS;
}

enum rate_answer rate_ask(struct node *n, struct owned_queue *o, const struct queue *q)
{
	const uint64_t latest_ms = steady_now_ms(n) + cluster_clock_error_ms(n);
	int64_t due_ns;

	if (!cluster_clock_is_known(n)) {
		return RATE_UNSURE;
	}
	if (!o->rate.begun) {
		begin(n, &o->rate, q);
	}
	if (o->rate.offers != NULL && is_late(n, o->rate.offers)) {
		return RATE_HOLDS;
	}
	due_ns = o->rate.last_ns + interval_ns(q->attr.rate);
	if ((int64_t)n->now_ms * MS_NS < due_ns) {
		heap_set(&n->queues->rates, &o->rate.due, (uint64_t)((due_ns + MS_NS - 1) / MS_NS));
		return RATE_HOLDS;
	}
	if (!rate_awaits_log(n, o) && q->gives_until_ms < latest_ms + PROMISE_MS / 2) {
		promise(n, o, latest_ms);
	}
	return latest_ms < q->gives_until_ms ? RATE_ALLOWS : RATE_UNSURE;
}

uint64_t rate_due_in_ms(const struct node *n, const struct owned_queue *o)
{
	return o->rate.due.key - MIN(o->rate.due.key, n->now_ms);
}

void rate_count(const struct node *n, struct delivery *d, const struct queue *q)
{
	const struct view_peer *peer = sync_peer(n, d->key.node);
	struct owned_queue *o = d->of;
	const int64_t earliest_ms = (int64_t)n->now_ms - (o->rate.holds ? SLACK_MS : 0);

	d->before_ns = o->rate.last_ns;
	o->rate.last_ns = MAX(o->rate.last_ns + interval_ns(q->attr.rate), earliest_ms * MS_NS);
	d->counted_ns = o->rate.last_ns;
	if (peer == NULL || peer->tells_starts) {
		DL_APPEND2(o->rate.offers, d, offer_prev, offer_next);
	}
}

void rate_end_offer(struct node *n, struct delivery *d)
{
	if (d->offer_prev != NULL) {
		DL_DELETE2(d->of->rate.offers, d, offer_prev, offer_next);
		d->offer_prev = NULL;
		owned_mark_dirty(n, d->of);
	}
}

void rate_start(struct node *n, struct delivery *d)
{
	const struct queue *q =
		d->offer_prev != NULL ? state_queue_of_serial(n->state, d->of->queue) : NULL;
	struct owned_rate *r = &d->of->rate;

	if (q != NULL && q->attr.rate != 0 && is_late(n, d)) {
		r->late_ns =
			MAX(r->late_ns + interval_ns(q->attr.rate), (int64_t)n->now_ms * MS_NS);
		r->last_ns = MAX(r->last_ns, r->late_ns);
	}
	rate_end_offer(n, d);
}

void rate_refund(struct node *n, struct delivery *d)
{
	struct owned_rate *r = &d->of->rate;

	if (d->offer_prev != NULL && r->last_ns == d->counted_ns) {
		r->last_ns = d->before_ns;
	}
	rate_end_offer(n, d);
}

void rates_turn(struct node *n)
{
	struct heap_node *first;

	while ((first = n->queues->rates) != NULL && first->key <= n->now_ms) {
		heap_remove(&n->queues->rates, first);
		owned_mark_dirty(n, CONTAINER_OF(first, struct owned_queue, rate.due));
	}
}

uint64_t queues_next_turn_ms(const struct node *n)
{
	return n->queues->rates != NULL && node_lives(n) ? n->queues->rates->key : 0;
}
