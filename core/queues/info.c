/*
 * info.c - queues, as this node's memory has them.
 */
#include "core/queues/internal.h"

static struct core_name name_of(const struct queue *q)
{
	return (struct core_name){.bytes = q->name, .len = q->name_len};
}

uint64_t queue_oldest_unix_ms(const struct node *n, const struct queue *q)
{
	const uint64_t id = queue_first_id(q);

	return id != 0 ? ages_time(&n->ages, id >> QUEUE_ID_SHIFT) : q->thin_oldest_unix_ms;
}

void queue_describe(const struct node *n, const struct queue *q, struct core_queue_info *ret_info)
{
	const struct owned_queue *o = owned_find(n, q->serial);
	const struct leaving *l = leaving_of(n, q->serial);
	const struct told_counts *told = counts_told(n, q->serial);

	*ret_info = (struct core_queue_info){
		.queue = q->serial,
		.name = name_of(q),
		.attr = q->attr,
		.depth = q->messages.depth,
		.bytes = q->messages.bytes,
		.last_id = queue_last_id(q),
		.changed_unix_ms = q->changed_unix_ms,
		.oldest_unix_ms = queue_oldest_unix_ms(n, q),
		.done = q->n_done,
		.retrying = q->n_retrying,
		.retried = q->n_retried,
		.to_retry = queue_is_dead_letters(q) ? 0 : queue_to_retry(q),
		.died = q->n_died,
		.dropped_lines = q->n_dropped_lines,
		.removed = q->n_removed,
		.paused_unix_ms = q->paused_unix_ms,
		.owner = queue_owner(n, q->serial),
	};
	ret_info->here = ret_info->owner == n->o.raft.id && node_lives(n);
	if (q->delayed != NULL) {
		ret_info->delayed_queue = q->delayed->serial;
		ret_info->delayed = q->delayed->messages.depth;
		ret_info->retrying += q->delayed->n_retrying;
		ret_info->removed += q->delayed->n_removed;
	}
	if (ret_info->depth > 0 && pauses_are_passed(n, q)) {
		ret_info->has_new_jobs = ret_info->depth > q->n_with_reason;
		ret_info->unexplained = failing_unexplained(&q->failing, ret_info->to_retry);
	}
	if (l != NULL) {
		/* Some may have gone: after the queue's timeout, another consumer got them. */
		ret_info->leaving = MIN(l->n, ret_info->depth);
		ret_info->leaving_bytes = MIN(l->bytes, ret_info->bytes);
	}
	if (ret_info->here) {
		struct core_queue_counts counts = {0};

		pauses_list(n, q->serial, NULL, 0, &counts);
		ret_info->pausing = counts.pausing;
		ret_info->counted = true;
		ret_info->in_flight = (o == NULL ? 0 : o->n_flights) + HASH_COUNT(q->leased);
		ret_info->consumers = o == NULL ? 0 : o->n_waits;
	} else if (told != NULL) {
		ret_info->counted = true;
		ret_info->in_flight = told->counts.in_flight;
		ret_info->consumers = told->counts.consumers;
		ret_info->pausing = told->counts.pausing;
	}
}

bool core_queue_info(struct core *c, uint64_t queue, struct core_queue_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct queue *q = state_queue_of_serial(n->state, queue);

	if (q != NULL) {
		queue_describe(n, q, ret_info);
	}
	return q != NULL;
}

bool core_queue_find(struct core *c, struct core_name name, struct core_queue_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct queue *q = state_queue(n->state, name.bytes, name.len);

	if (q != NULL) {
		queue_describe(n, q, ret_info);
	}
	return q != NULL;
}

bool core_queue_next(struct core *c, uint64_t *cursor, struct core_queue_info *ret_info)
{
	struct node *n = node_of_core(c);
	const struct queue *q = state_queue_of_serial(n->state, *cursor);

	if (q != NULL) {
		q = q->next;
	} else { /* the first call, or that queue was removed since */
		q = state_queues(n->state);
		while (q != NULL && q->serial <= *cursor) {
			q = q->next;
		}
	}
	while (q != NULL && q->of != NULL) {
		q = q->next;
	}
	if (q == NULL) {
		return false;
	}
	*cursor = q->serial;
	queue_describe(n, q, ret_info);
	return true;
}

bool core_queue_dead_letters(struct core *c, uint64_t queue, struct core_queue_info *ret_info)
{
	const struct state *s = node_of_core(c)->state;
	const struct queue *q = state_queue_of_serial(s, queue);
	const struct queue *dead = q != NULL ? queue_dead_letters(s, q) : NULL;

	return dead != NULL && core_queue_info(c, dead->serial, ret_info);
}

size_t core_queue_move_part(struct core *c, const struct core_move *move)
{
	const struct state *s = node_of_core(c)->state;
	const struct queue *q = state_queue_of_serial(s, move->queue);
	const struct queue *places[] = {
		q, q != NULL ? q->delayed : NULL, q != NULL ? queue_dead_letters(s, q) : NULL};
	uint64_t named = 0;
	size_t n = 0;

	for (; n < move->n && named < QUEUE_NAMED_BYTES; n++) {
		for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
			named += places[i] != NULL ? queue_named_bytes(places[i],
							     queue_id_of(places[i], move->ids[n]))
						   : 0;
		}
	}
	return n;
}

uint64_t core_queue_last_dead(struct core *c, uint64_t queue)
{
	struct core_queue_info dead;

	return core_queue_dead_letters(c, queue, &dead) ? dead.last_id : 0;
}

void core_data_usage(struct core *c, struct core_data_usage *ret_usage)
{
	const struct node *n = node_of_core(c);

	*ret_usage = (struct core_data_usage){
		.bytes = state_store_bytes(n->state),
		.quota = quota_reported(n),
		.queues = state_n_listed_queues(n->state),
	};
	if (quota_is_own(n, n->rights)) { /* show the limit that leaves less room */
		const uint64_t used = quota_used(n, n->rights);

		if (ret_usage->quota == 0 ||
			n->rights->quota + ret_usage->bytes < ret_usage->quota + used) {
			ret_usage->bytes = used;
			ret_usage->quota = n->rights->quota;
		}
	}
}
