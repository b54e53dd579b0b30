/*
 * stalls.c - long waits for a silent node, for reports.
 *
 * A client chooses its own TTL, and a writer may have to wait for all of it. Only the home of the
 * line knows for whom. It tells all members, and the clients that wait, for as long as the wait
 * lasts.
 */
#include <utlist.h>

#include "core/cache/internal.h"

/* Twice the default TTL: a client that vanishes with the default is no problem. */
#define LONG_MS 10000
#define REPORT_MS UINT64_C(1000)
#define FORGET_MS (3 * REPORT_MS)

void stall_report(struct node *n, struct home_line *h, uint64_t node)
{
	const struct raft_config *members = node_members(n);
	Wire__CacheStall w = WIRE__CACHE_STALL__INIT;
	const struct home_request *r;

	w.line = h->key;
	w.node = node;
	w.waited_ms = n->now_ms - h->since_ms;
	if (node == 0 || w.waited_ms < MIN(LONG_MS, n->o.worry_ms) ||
		n->now_ms < h->reported_ms + REPORT_MS) {
		return;
	}
	h->reported_ms = n->now_ms;
	for (size_t i = 0; i < members->n; i++) {
		node_send_frame(
			n, members->servers[i].id, WIRE_FRAME(CACHE_STALL, cache_stall, &w));
	}
	DL_FOREACH (h->requests, r) {
		if (raft_config_find(members, r->node) == NULL) {
			node_send_frame(n, r->node, WIRE_FRAME(CACHE_STALL, cache_stall, &w));
		}
	}
}

static bool lasts(const struct node *n, const struct cache_stall *s)
{
	return s->node != 0 && n->now_ms < s->heard_ms + FORGET_MS &&
	       state_session_of_node(n->state, s->node) != NULL;
}

/* The entry of the node, or else the oldest one. */
static struct cache_stall *entry_for(struct caches *c, uint64_t node)
{
	struct cache_stall *oldest = &c->stalls[0];

	for (size_t i = 0; i < CACHE_STALLS_MAX; i++) {
		if (c->stalls[i].node == node) {
			return &c->stalls[i];
		}
		oldest = c->stalls[i].heard_ms < oldest->heard_ms ? &c->stalls[i] : oldest;
	}
	return oldest;
}

void stall_reported(struct node *n, const Wire__CacheStall *w)
{
	struct cache_stall *s = entry_for(n->caches, w->node);

	if (s->node != w->node || !lasts(n, s) || w->waited_ms >= s->waited_ms) {
		*s = (struct cache_stall){.node = w->node,
			.line = w->line,
			.waited_ms = w->waited_ms,
			.heard_ms = n->now_ms};
	}
}

size_t caches_stalls(const struct node *n, struct cache_stall ret_stalls[CACHE_STALLS_MAX])
{
	size_t count = 0;

	for (size_t i = 0; i < CACHE_STALLS_MAX; i++) {
		if (lasts(n, &n->caches->stalls[i])) {
			ret_stalls[count++] = n->caches->stalls[i];
		}
	}
	return count;
}
