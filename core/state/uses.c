/*
 * uses.c - the queues and lines that a client uses.
 *
 * When a view begins, an owner or a home must learn what the other sessions have in flight, or in
 * their caches, and waits for a silent one until it ends. Clients vanish often, so that wait must
 * not hold up what they have never touched. A client therefore says in the log what it is about to
 * use, once for each key. Beyond USES_MAX keys of a kind, it counts as using all of that kind.
 */
#include "core/state/internal.h"

bool uses_have(const struct uses *u, enum use_kind kind, uint64_t key)
{
	for (size_t i = 0; u != NULL && i < u->n[kind]; i++) {
		if (u->keys[kind][i] == key || u->keys[kind][i] == USE_ALL) {
			return true;
		}
	}
	return false;
}

bool uses_any(const struct uses *u, enum use_kind kind)
{
	return u != NULL && u->n[kind] > 0;
}

void uses_add(struct uses *u, enum use_kind kind, uint64_t key)
{
	if (uses_have(u, kind, key)) {
		return;
	}
	if (key == USE_ALL || u->n[kind] == USES_MAX) {
		u->n[kind] = 0;
		key = USE_ALL;
	}
	u->keys[kind][u->n[kind]++] = key;
}

enum status session_use(struct session *of, uint32_t kind, uint64_t key)
{
	if (!of->client || kind >= USE_KINDS_) {
		return ST_DENIED;
	}
	if (of->uses == NULL) {
		of->uses = xcalloc(1, sizeof *of->uses);
	}
	uses_add(of->uses, (enum use_kind)kind, key);
	return ST_OK;
}

void uses_to_wire(const struct session *from, Wire__SnapSession *w)
{
	if (from->uses != NULL) {
		w->queues = from->uses->keys[USE_QUEUE];
		w->n_queues = from->uses->n[USE_QUEUE];
		w->lines = from->uses->keys[USE_LINE];
		w->n_lines = from->uses->n[USE_LINE];
	}
}

bool uses_restore(struct session *of, const Wire__SnapSession *w)
{
	bool valid = true;

	for (size_t i = 0; i < w->n_queues && valid; i++) {
		valid = session_use(of, USE_QUEUE, w->queues[i]) == ST_OK;
	}
	for (size_t i = 0; i < w->n_lines && valid; i++) {
		valid = session_use(of, USE_LINE, w->lines[i]) == ST_OK;
	}
	return valid;
}
