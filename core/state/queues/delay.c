/*
 * delay.c - where a delayed message waits, and what happens when its delay ends.
 *
 * All delays are a struct retry, and the queue's owner ends them by a command. A message that is
 * pushed with a delay, put off, or that fails in a queue with a backoff, waits in NAME@delayed and
 * then joins the end of NAME. There may be millions of these, and readers of NAME never pass over
 * them. In a queue without a backoff, a message whose consumer asks for a delay keeps its place at
 * the head, unless it is spared.
 */
#include "core/state/internal.h"

#define MAX_BACKOFF_MS UINT64_C(3600000)
#define SUFFIX_LEN (sizeof CORE_QUEUE_DELAYED - 1)

bool queue_name_is_delayed(const void *name, size_t len)
{
	return len > SUFFIX_LEN &&
	       memcmp((const char *)name + len - SUFFIX_LEN, CORE_QUEUE_DELAYED, SUFFIX_LEN) == 0 &&
	       memchr(name, '@', len - SUFFIX_LEN) == NULL &&
	       queue_name_is_valid(name, len - SUFFIX_LEN);
}

bool queue_link_delayed(struct state *s, struct queue *delayed)
{
	struct queue *of = queue_find(s, delayed->name, delayed->name_len - SUFFIX_LEN);

	if (of == NULL) {
		return false;
	}
	of->delayed = delayed;
	delayed->of = of;
	s->n_delay_queues++;
	return true;
}

uint64_t queue_load(const struct queue *q)
{
	return q->messages.depth + (q->delayed != NULL ? q->delayed->messages.depth : 0);
}

uint64_t queue_to_retry(const struct queue *q)
{
	return q->n_with_reason + (q->delayed != NULL ? q->delayed->n_with_reason : 0);
}

uint64_t queue_undone(const struct queue *q)
{
	const bool with_delayed = q->delayed != NULL && failing_has_setbacks(&q->failing);

	return q->messages.depth + (with_delayed ? q->delayed->n_retrying : 0);
}

/* The jitter spreads messages that have failed together. It is a hash, so all nodes agree on it. */
static uint64_t backoff_ms(const struct core_queue_attr *attr, const struct queue_event *failure)
{
	uint64_t most = attr->max_backoff_ms;
	uint64_t ms = attr->backoff_ms;

	most = MIN(most != 0 ? most : MAX(ms, MAX_BACKOFF_MS), UINT64_MAX / 2);
	for (uint32_t i = 1; i < failure->attempt && ms < most; i++) {
		ms *= 2;
	}
	ms = MIN(ms, most);
	return ms + XXH3_64bits_withSeed("", 0, failure->id) % (ms / 4 + 1);
}

void delay_failed(struct state *s, struct queue *q, const struct queue_event *failure,
	const Wire__QueueFail *cmd)
{
	struct retry delay = {.id = failure->id,
		.failed_unix_ms = MAX(steady_ms(s), 1),
		.delay_ms = cmd->delay_ms,
		.attempt = failure->attempt,
		.delivered = true};
	struct queue *delayed;
	struct message m;

	if ((q->attr.backoff_ms == 0 && !cmd->spare) || queue_is_dead_letters(q)) {
		retry_set(q, &delay);
		return;
	}
	delayed = queue_beside(s, q, CORE_QUEUE_DELAYED);
	(void)queue_message(q, failure->id, &m); /* it has just failed */
	delay.id = queue_transfer(s, q, delayed, &m);
	delay.delay_ms = cmd->delay_ms != 0 ? cmd->delay_ms : MAX(backoff_ms(&q->attr, failure), 1);
	retry_set(delayed, &delay);
	queue_tell(s, &(struct queue_event){
			      .kind = QUEUE_ARRIVED, .queue = delayed, .id = delay.id, .n = 1});
}

void delay_put_off(
	struct state *s, struct queue *q, const struct queue_event *delivery, uint64_t delay_ms)
{
	struct retry delay = {.failed_unix_ms = MAX(steady_ms(s), 1),
		.delay_ms = MAX(delay_ms, 1),
		.attempt = delivery->attempt - 1,
		.delivered = true};
	struct queue *delayed;
	struct message m;

	if (queue_is_dead_letters(q) || !queue_message(q, delivery->id, &m) ||
		m.deliveries != delay.attempt) {
		return;
	}
	queue_touch(s, q);
	q->failing.put_off_unix_ms = s->unix_ms;
	delayed = queue_beside(s, q, CORE_QUEUE_DELAYED);
	delay.id = queue_transfer(s, q, delayed, &m);
	retry_set(delayed, &delay);
	queue_tell(s, &(struct queue_event){.kind = QUEUE_LEFT, .queue = q, .id = delivery->id});
	queue_tell(s, &(struct queue_event){
			      .kind = QUEUE_ARRIVED, .queue = delayed, .id = delay.id, .n = 1});
}

void delay_end(struct state *s, struct queue *q, const struct message *m)
{
	struct queue *counts = q->of != NULL ? q->of : q;

	queue_touch(s, counts);
	counts->n_retried += queue_retry(q, m->id)->delivered;
	if (q->of != NULL) {
		queue_requeue(s, q, q->of, m);
		return;
	}
	message_touch(s, q, m->id);
	retry_clear(q, m->id);
	queue_tell(s, &(struct queue_event){.kind = QUEUE_DUE, .queue = q, .id = m->id});
}

void delays_end(struct state *s, struct queue *q, const Wire__QueueAck *cmd)
{
	for (size_t i = 0; i < MIN(MIN(cmd->n_due, cmd->n_due_attempts), CORE_MOVE_MAX); i++) {
		const struct retry *r = queue_retry(q, cmd->due[i]);
		struct message m;

		if (r != NULL && r->attempt == cmd->due_attempts[i] &&
			queue_message(q, r->id, &m)) {
			delay_end(s, q, &m);
		}
	}
}
