/*
 * checks.c - decides when an ephemeral value is compared with its owners (ephemeral.c).
 *
 * An event costs nothing for the values that it does not concern:
 *
 *   event                                  values that are checked
 *   a change of a value, or of its owner   that value
 *   a session or a lease begins or ends    those whose marks name it, or its node
 *   a directory moves                      those below it, which a token may not allow any more
 *   a snapshot, a new token file           all, over as many ticks as that takes
 */
#include "core/cache/makers.h"
#include "core/state/leases/cluster_lease.h"

/* If a moved directory has more names below it, all ephemeral values are checked. Arbitrary. */
#define MOVED_NAMES_MAX 1024u

void check_by(struct ephemeral *e, uint64_t at_ms)
{
	struct heap_node **checks = &e->node->caches->checks;
	const bool is_planned = *checks == &e->due || e->due.prev != NULL;

	if (!is_planned || at_ms < e->due.key) {
		heap_set(checks, &e->due, at_ms);
	}
}

/* core_watch.fn */
static void on_session(void *arg)
{
	struct ephemeral *e = arg;

	check_by(e, e->node->now_ms);
}

struct ephemeral *check_soon(struct node *n, uint64_t file)
{
	struct ephemeral *e = TABLE_GET(n->caches->ephemerals, file, file);

	e->node = n;
	check_by(e, n->now_ms);
	return e;
}

static bool has_mark(const struct value *v)
{
	return v != NULL && v->rare->maker.session != 0;
}

void check_if_ephemeral(struct node *n, uint64_t file)
{
	struct ephemeral *e = TABLE_FIND(n->caches->ephemerals, file);

	if (e != NULL) {
		check_by(e, n->now_ms);
	}
}

struct ephemeral *check_due(const struct node *n)
{
	struct heap_node *first = n->caches->checks;

	return first != NULL && first->key <= n->now_ms ? CONTAINER_OF(first, struct ephemeral, due)
							: NULL;
}

static void forget(struct ephemeral *e)
{
	struct caches *c = e->node->caches;

	heap_remove(&c->checks, &e->due);
	core_watch_end(&e->mark);
	TABLE_DROP(c->ephemerals, e);
}

void check_gone(struct node *n, uint64_t file)
{
	struct ephemeral *e = TABLE_FIND(n->caches->ephemerals, file);

	if (e != NULL && e->makers == NULL) {
		forget(e);
	} else if (e != NULL) {
		check_by(e, n->now_ms);
	}
}

/* Numbers of nodes and of sessions share the table. If two are equal, a check comes early. */
static void watch_mark(struct ephemeral *e, const struct core_maker *mark)
{
	const bool by_node = mark->node != 0 && state_lease(e->node->state, mark->session) == NULL;

	e->mark.fn = on_session;
	e->mark.arg = e;
	core_watch_begin(&e->node->caches->marks, by_node ? mark->node : mark->session, &e->mark);
}

void check_done(struct ephemeral *e, uint64_t next_ms)
{
	const struct value *v = state_value(e->node->state, e->file);

	if (!has_mark(v) && e->makers == NULL) {
		forget(e);
		return;
	}
	if (has_mark(v)) {
		watch_mark(e, &v->rare->maker);
	}
	heap_remove(&e->node->caches->checks, &e->due);
	if (next_ms != UINT64_MAX) {
		check_by(e, next_ms);
	}
}

void checks_fini(struct node *n)
{
	struct ephemeral *e, *next;

	HASH_ITER (hh, n->caches->ephemerals, e, next) {
		forget(e);
	}
}

/* --- events ----------------------------------------------------------------------------------- */

void ephemeral_review(struct node *n)
{
	for (struct ephemeral *e = n->caches->ephemerals; e != NULL; e = e->hh.next) {
		check_by(e, n->now_ms);
	}
}

void ephemeral_session_changed(struct node *n, const struct session *s)
{
	core_watches_wake(&n->caches->marks, s->id);
	if (s->is_lease) {
		return;
	}
	core_watches_wake(&n->caches->marks, s->node);
}

static void check_name(struct node *n, const struct value *name)
{
	const struct value *v =
		name->rare->names != 0 ? state_value(n->state, name->rare->names) : name;

	if (has_mark(v)) {
		(void)check_soon(n, v->file);
	} else {
		check_if_ephemeral(n, v->file);
	}
}

static void check_moved(struct node *n, const struct value *top)
{
	const struct value *v = top;

	for (unsigned i = 0; v != NULL && i < MOVED_NAMES_MAX; i++) {
		check_name(n, v);
		v = value_next_below(top, v);
	}
	if (v != NULL) {
		ephemeral_review(n);
	}
}

static void check_restored(struct node *n)
{
	ephemeral_review(n);
	for (const struct value *v = state_values_ephemeral(n->state); v != NULL;
		v = v->rare->maker_next) {
		(void)check_soon(n, v->file);
	}
}

void checks_changed(struct node *n, const struct value_change *change)
{
	const bool moves = change->to_dir != 0 || change->to != NULL;

	if (change->at == NULL) {
		check_restored(n);
	} else if (!moves) {
		check_name(n, change->at);
	} else if (n->caches->ephemerals != NULL) {
		check_moved(n, change->at);
		if (change->to != NULL) {
			check_moved(n, change->to);
		}
	}
}
