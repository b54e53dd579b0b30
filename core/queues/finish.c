/*
 * finish.c - the node's part in finished jobs (core/state/queues/finished.h): describes a job for
 * the command that acknowledges it and, on the leader, has the log drop jobs whose time is over.
 *
 * Messages and values are accepted as if there were no finished jobs. The leader then has the
 * oldest ones dropped, until the last eighth of the store and an eighth of their own room are free.
 */
#include "core/queues/internal.h"

#include "core/base/bearer.h"
#include "core/base/quota.h"
#include "core/state/access.h"

#define EXPIRE_QUEUES_MAX 16u /* in one tick; arbitrary */
#define SHED_EVERY_MS 100u    /* arbitrary */

bool finish_is_kept(const struct queue *q)
{
	return q != NULL && q->attr.keep_results_ms != 0;
}

/* The state machine knows neither this node's disk nor its tokens of the HTTP API. */
static bool result_fits(const struct node *n, const struct finish *f, size_t len)
{
	return len == 0 || (!n->disk_quota.full &&
				   fits_beside_reserve(n, f->bearer, len, RESULTS_RESERVE_PARTS));
}

static bool token_has_room(const struct node *n, uint64_t bearer, const Wire__EndedJob *w)
{
	const struct rights *r = bearer_rights(n, bearer);
	const uint32_t format = quota_format(n, r);

	return r == NULL || r->quota == 0 ||
	       access_used_by_worker(n->state, r, format) + finished_job_bytes(w) <= r->quota;
}

static void describe_result(const struct node *n, const struct finish *f, Wire__EndedJob *w)
{
	const size_t len = MIN(f->result.bytes.len, CORE_MESSAGE_MAX);

	if (f->result.state == CORE_RESULT_NONE) {
		return;
	}
	if (!result_fits(n, f, len)) {
		w->result = CORE_RESULT_NO_ROOM;
		return;
	}
	w->result = len < f->result.bytes.len ? CORE_RESULT_CUT : f->result.state;
	w->text = wire_name(f->result.bytes.data, len);
}

struct finished_job *finish_describe(const struct node *n, const struct finish *f)
{
	Wire__EndedJob w = WIRE__ENDED_JOB__INIT;
	struct core_worker worker = *f->worker;

	worker_add_host(n, f->node, &worker);
	w.id = f->message.id;
	w.node = f->node;
	w.host = wire_name(worker.host, MIN(strlen(worker.host), STATE_HOST_MAX));
	w.duration_ms = f->duration_ms;
	if (f->message.data != NULL) {
		w.message = wire_name(f->message.data,
			text_len_within((struct core_bytes){f->message.data, f->message.len},
				f->excerpt_max));
	}
	w.message_cut = w.message.len < f->message.len;
	describe_result(n, f, &w);
	return token_has_room(n, f->bearer, &w) ? finished_job_new(&w) : NULL;
}

static uint64_t without_reserve(const struct node *n, uint64_t quota)
{
	return quota - MIN(quota, n->o.store_quota) / RESULTS_RESERVE_PARTS;
}

void finish_complete(const struct node *n, Wire__Command *command)
{
	Wire__QueueAck *w = command->queue_ack;

	if (w->n_finished > 0) {
		command->format = members_lacking(n, WIRE_FORMAT_SHED) == 0 ? WIRE_FORMAT_SHED
									    : WIRE_FORMAT_RESULTS;
		w->quota = w->quota_of_results = without_reserve(n, quota_of_pushes(n));
	}
}

static void expired(struct node *n, void *arg, const struct command *c)
{
	n->queues->n_dropping--;
}

static void shed(struct node *n)
{
	const uint64_t limit = without_reserve(n, quota_of_values(n));
	const uint64_t used = state_store_bytes(n->state);
	Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_ACK, queue_ack, &w);
	uint64_t finished = 0, most = 0, room;

	if (limit == 0 || used <= without_reserve(n, limit) || n->now_ms < n->queues->shed_ms ||
		members_lacking(n, WIRE_FORMAT_SHED) != 0) {
		return;
	}
	n->queues->shed_ms = n->now_ms + SHED_EVERY_MS;
	for (const struct queue *q = state_queues(n->state); q != NULL; q = q->next) {
		finished += q->finished.bytes;
		if (q->finished.bytes > most) {
			most = q->finished.bytes;
			w.queue = q->serial;
		}
	}
	room = without_reserve(n, limit - MIN(limit, used - finished));
	if (finished > room) {
		command->format = WIRE_FORMAT_SHED;
		w.shed_bytes = finished - room;
		n->queues->n_dropping++;
		leased_send(n, command, expired, NULL);
	}
}

bool queue_lacks_results(const struct node *n, const struct queue *q)
{
	return q->finished.shed_id != 0 &&
	       log_time_steady(cluster_clock_now(n)) <
		       q->finished.shed_done_ms + q->attr.keep_results_ms;
}

void finish_tick(struct node *n)
{
	uint64_t queues[EXPIRE_QUEUES_MAX];
	size_t count;

	(void)state_free_discarded(n->state, FINISHED_DROP_MAX); /* the next tick goes on */
	if (!node_leads(n) || !node_lives(n) || n->stopping || n->draining ||
		n->queues->n_dropping > 0 || !cluster_clock_is_known(n)) {
		return;
	}
	shed(n);
	count = state_finished_due(
		n->state, log_time_steady(cluster_clock_now(n)), queues, ARRAY_SIZE(queues));
	for (size_t i = 0; i < count; i++) {
		Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;
		Wire__Command *command = WIRE_COMMAND(QUEUE_ACK, queue_ack, &w);

		command->format = WIRE_FORMAT_RESULTS;
		w.queue = queues[i];
		w.expire = true;
		n->queues->n_dropping++;
		leased_send(n, command, expired, NULL);
	}
}
