/*
 * sync.c - a new view: each node lists its lines to their homes.
 *
 * Each node sends each home one list of the lines that it has there; a home asks for the lists that
 * it lacks. A home grants lines when it has the lists of all nodes that are live in the view: any
 * other node has lost its lease, and with it its lines, before its session could end.
 *
 * A node that has lost its session sends no list, because its commands may still get into the log.
 * It sends one when it has a new session, in the view that begins with that.
 *
 * The successor of a killed process sends its list when the kernel shows no old values any more:
 * it has dropped their pages or, if the mount has died, their lease is over. Until then, nobody may
 * change them.
 *
 * The homes have forgotten the values that several nodes had and main memory lacks. So each node
 * writes these back before it sends its lists (images_write_shared()).
 */
#include "core/cache/internal.h"
#include "core/plant.h"

void cache_sync_view_changed(struct node *n)
{
	struct caches *c = n->caches;

	home_clear(n);
	own_lists_begin(n);
	c->epoch = state_epoch(n->state);
	c->barrier = MAX(c->barrier, c->epoch);
	c->rebuilt = false;
	c->told = false;
	c->n_heard = 0;
	c->heard = xrealloc(c->heard, state_n_sessions(n->state) * sizeof *c->heard);
	c->asked_ms = n->now_ms;
	c->ask_ms = CACHE_ASK_MS;
	c->last_number = MAX(c->last_number, node_first_number(n));
	client_lists_view_changed(n);
}

static bool has_heard(const struct caches *c, uint64_t node)
{
	for (size_t i = 0; i < c->n_heard; i++) {
		if (c->heard[i] == node) {
			return true;
		}
	}
	return false;
}

static void see_whether_all(struct node *n)
{
	const struct session *s = state_sessions(n->state);

	while (s != NULL && (s->client || has_heard(n->caches, s->node) ||
				    NODE_PLANTED(PLANT_CACHE_SERVE_EARLY))) {
		s = s->next;
	}
	if (s == NULL && !n->caches->rebuilt) {
		n->caches->rebuilt = true;
		home_rebuilt(n);
	}
}

void cache_sync_held(struct node *n, uint64_t from, const Wire__CacheHeld *w)
{
	const struct session *s = state_session_of_node(n->state, from);

	if (s != NULL && s->client) {
		client_lists_take(n, s, w);
	} else if (s != NULL && !has_heard(n->caches, from)) {
		n->caches->heard[n->caches->n_heard++] = from;
		home_listed(n, from, w);
		see_whether_all(n);
	}
}

/* --- lists of lines --------------------------------------------------------------------------- */

void cache_sync_ask(struct node *n, uint64_t from)
{
	if (n->lease.session != 0 && n->caches->told) {
		own_lists_send(n, from);
	}
}

void cache_sync_turn(struct node *n)
{
	struct caches *c = n->caches;
	const bool made = own_lists_make(n);

	client_lists_turn(n);
	if (n->lease.session == 0) {
		return;
	}
	if (!c->told && !caches_have_old_pages(n) && images_write_shared(n) && made) {
		c->told = c->lists_due = true;
	}
	if (!c->told || !c->lists_due || !node_uses_any(n, USE_LINE)) {
		return;
	}
	c->lists_due = false;
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (!s->client) {
			own_lists_send(n, s->node);
		}
	}
}

void cache_sync_tick(struct node *n)
{
	Wire__CacheAsk w = WIRE__CACHE_ASK__INIT;

	if (n->o.client || n->caches->rebuilt ||
		n->now_ms < n->caches->asked_ms + n->caches->ask_ms) {
		return;
	}
	n->caches->ask_ms = MIN(2 * n->caches->ask_ms, CACHE_ASK_MOST_MS);
	n->caches->asked_ms = n->now_ms;
	w.epoch = n->caches->epoch;
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (!s->client && s->node != n->o.raft.id && !has_heard(n->caches, s->node)) {
			node_send_frame(n, s->node, WIRE_FRAME(CACHE_ASK, cache_ask, &w));
		}
	}
}
