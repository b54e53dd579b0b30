/*
 * expiry.c - finds the values whose time to live is over, however many others have one.
 *
 *   ALIVE --its time is over--> EXPIRED --state_value_expired()--> OFFERED
 *     ^                                                               |
 *     +------------- written, or not removed in time -----------------+
 *
 * Each stage is a heap. Of the expired values, the one with the shortest time to live is first: a
 * heartbeat must not wait for a day's results that expire at once.
 *
 * The stages are each node's own, and no part of the replicated state.
 */
#include "core/state/internal.h"

#define MOVES_MAX 2048u /* from each stage in one call; arbitrary: a turn stays short */
/* A value is offered again after a quarter of the time by which it is late, within these limits. */
#define AGAIN_MIN_MS 20u
#define AGAIN_MAX_MS 2000u

static uint64_t end_ms(const struct value *v)
{
	return v->changed_unix_ms + MIN(v->expiry->ttl_ms, UINT64_MAX - v->changed_unix_ms);
}

static void move(struct state *s, struct value *v, enum expiry_stage stage, uint64_t key)
{
	heap_remove(&s->expiry[v->expiry->stage], &v->expiry->node);
	v->expiry->stage = stage;
	heap_set(&s->expiry[stage], &v->expiry->node, key);
}

void value_set_ttl(struct state *s, struct value *v, uint64_t ttl_ms)
{
	if (ttl_ms != 0) {
		if (v->expiry == NULL) {
			v->expiry = xcalloc(1, sizeof *v->expiry);
			v->expiry->of = v;
		}
		v->expiry->ttl_ms = ttl_ms;
		move(s, v, EXPIRY_ALIVE, end_ms(v));
	} else if (v->expiry != NULL) {
		heap_remove(&s->expiry[v->expiry->stage], &v->expiry->node);
		free(TAKE(v->expiry));
	}
}

/* The first value of the stage, if its key is at most `until`; or NULL. */
static struct value *first(const struct state *s, enum expiry_stage stage, uint64_t until)
{
	struct heap_node *node = s->expiry[stage];

	return node != NULL && node->key <= until
		       ? CONTAINER_OF(node, struct value_expiry, node)->of
		       : NULL;
}

void state_find_expired(struct state *s, struct expiry_time now)
{
	struct value *v;

	for (unsigned i = 0; i < MOVES_MAX && (v = first(s, EXPIRY_OFFERED, now.own_ms)) != NULL;
		i++) {
		move(s, v, EXPIRY_ALIVE, end_ms(v));
	}
	for (unsigned i = 0; i < MOVES_MAX && (v = first(s, EXPIRY_ALIVE, now.steady_ms)) != NULL;
		i++) {
		move(s, v, EXPIRY_EXPIRED, v->expiry->ttl_ms);
	}
}

const struct value *state_value_expired(struct state *s, struct expiry_time now)
{
	struct value *v = first(s, EXPIRY_EXPIRED, UINT64_MAX);

	if (v != NULL) {
		const uint64_t late_ms = now.steady_ms - MIN(end_ms(v), now.steady_ms);

		move(s, v, EXPIRY_OFFERED,
			now.own_ms + MIN(MAX(late_ms / 4, AGAIN_MIN_MS), AGAIN_MAX_MS));
	}
	return v;
}
