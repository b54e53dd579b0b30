/*
 * store.c - things in the store, from the node's side: see store.h.
 */
#include <utlist.h>

#include "include/coordfs/problem.h"
#include "core/store/internal.h"

/* With more things to keep for STORE_LATE_DROP_MS, further ones are dropped at once. Arbitrary. */
#define LATE_MAX 65536u

void store_init(struct node *n)
{
	n->store = xcalloc(1, sizeof *n->store);
	n->store->sweep.due_ms = n->now_ms + n->o.store_sweep_ms;
}

bool store_exists(const struct node *n)
{
	return n->o.client ? n->store->uploader.server_stores : n->env->store_put != NULL;
}

enum store_state store_state(const struct node *n)
{
	if (n->o.client) {
		return n->store->uploader.server_state;
	}
	if (n->store->unreplicated) {
		return STORE_UNREPLICATED;
	}
	return n->env->store_state != NULL ? n->env->store_state(n->env->ctx) : STORE_READY;
}

bool store_lags(const struct node *n)
{
	const bool lags = n->o.client
				  ? n->store->uploader.server_lags
				  : n->env->store_lags != NULL && n->env->store_lags(n->env->ctx);

	return lags && !n->stopping && store_state(n) == STORE_READY;
}

void store_hear_unreplicated(struct node *n, bool reported)
{
	n->store->unreplicated = reported;
}

static struct store_key key_of(const struct node *n, const struct stored_thing *thing)
{
	return (struct store_key){state_cluster(n->state), *thing};
}

/* --- putting -------------------------------------------------------------------------------- */

bool store_takes(const struct node *n, size_t messages, size_t bytes)
{
	return store_exists(n) && bytes > messages * n->o.store_inline;
}

bool store_takes_value(const struct node *n, const struct value *v, uint64_t size)
{
	return size > n->o.store_small_value && store_takes(n, 1, size) &&
	       (v == NULL || !value_has_records(v->dir));
}

void store_put_as(struct node *n, const struct stored_thing *thing, const struct core_bytes *parts,
	size_t count)
{
	const struct store_key key = key_of(n, thing);

	n->env->store_put(n->env->ctx, &key, parts, count);
}

struct stored_thing store_put(struct node *n, const struct core_bytes *parts, size_t count)
{
	const struct stored_thing thing = {n->lease.incarnation, ++n->store->last_number};

	ASSERT(thing.incarnation != 0);
	(n->o.client ? upload_begin : store_put_as)(n, &thing, parts, count);
	return thing;
}

/* --- dropping ------------------------------------------------------------------------------- */

void store_drop_thing(struct node *n, const struct stored_thing *thing)
{
	const struct store_key key = key_of(n, thing);

	if (n->o.client) {
		upload_cancel(n, thing);
	} else {
		n->env->store_drop(n->env->ctx, &key, STORE_ALL_PARTS);
	}
}

/* Incarnations are indexes of the log: a session that this node has not applied yet may be live. */
bool store_is_ours(const struct node *n, const struct stored_thing *thing)
{
	const struct raft_config *members = node_members(n);

	if (n->env->store_put == NULL || !node_lives(n)) {
		return false;
	}
	if (thing->incarnation == n->lease.incarnation) {
		return true;
	}
	if (!node_leads(n) || thing->incarnation > state_index(n->state)) {
		return false;
	}
	for (size_t i = 0; i < members->n; i++) {
		const struct session *s = state_session_of_node(n->state, members->servers[i].id);

		if (s != NULL && s->incarnation == thing->incarnation) {
			return false;
		}
	}
	return true;
}

static void mark_pushed(struct node *n, const struct queue_event *e)
{
	struct message m = {.id = e->id - 1};

	for (uint64_t i = 0; i < e->n && queue_message_from(e->queue, m.id + 1, &m); i++) {
		if (is_stored(&m.stored)) {
			sweep_mark(n, &m.stored.thing);
		}
	}
}

/* A part has left the state: drop it, if this node is the one to do so. */
static void drop(struct node *n, const struct stored *what)
{
	const struct store_key key = key_of(n, &what->thing);

	if (store_is_ours(n, &what->thing)) {
		n->env->store_drop(n->env->ctx, &key, what->part);
	}
}

static void drop_late(struct node *n, const struct stored *what)
{
	struct late_drop *d;

	if (n->store->n_late >= LATE_MAX) {
		drop(n, what);
	} else if (store_is_ours(n, &what->thing)) {
		if (n->store->sweep.step != SWEEP_RESTS) {
			sweep_mark(n, &what->thing);
		}
		d = xcalloc(1, sizeof *d);
		d->what = *what;
		d->due_ms = n->now_ms + STORE_LATE_DROP_MS;
		DL_APPEND(n->store->late, d);
		n->store->n_late++;
	}
}

static void late_free(struct node *n, struct late_drop *d)
{
	DL_DELETE(n->store->late, d);
	n->store->n_late--;
	free(d);
}

void store_tick(struct node *n)
{
	struct late_drop *d;

	while ((d = n->store->late) != NULL && n->now_ms >= d->due_ms) {
		drop(n, &d->what); /* if another node must do it now, a sweep does */
		late_free(n, d);
	}
	sweep_tick(n);
	check_tick(n);
	bypassed_tick(n);
}

void store_value_event(struct node *n, const struct stored *what, enum stored_event event)
{
	switch (event) {
	case STORED_TAKEN:
		if (n->store->sweep.step != SWEEP_RESTS) {
			sweep_mark(n, &what->thing);
		}
		return;
	case STORED_LEFT:
		drop(n, what);
		return;
	case STORED_GONE:
		drop_late(n, what);
		return;
	}
	UNREACHABLE();
}

void store_event(struct node *n, const struct queue_event *e)
{
	if (n->env->store_put == NULL) {
		return;
	}
	references_event(&n->store->check.references, e);
	if ((e->kind == QUEUE_ACKED || e->kind == QUEUE_LEFT) && is_stored(&e->stored)) {
		drop(n, &e->stored);
	} else if (e->kind == QUEUE_REMOVED && e->queue->messages.depth > 0) {
		sweep_soon(n); /* perhaps millions of messages: do not drop them one by one now */
	} else if ((e->kind == QUEUE_PUSHED || e->kind == QUEUE_ARRIVED) &&
		   n->store->sweep.step != SWEEP_RESTS) {
		mark_pushed(n, e);
	}
}

/* --- fetching ------------------------------------------------------------------------------- */

static struct store_fetch *fetch_new(struct node *n, size_t len, store_fetched_fn *done, void *arg)
{
	struct store_fetch *f = TABLE_NEW(n->store->fetches, request, ++n->store->last_request);

	f->len = len;
	f->done = done;
	f->arg = arg;
	if (n->o.client && n->store->unsent == NULL) {
		n->store->unsent = f;
	}
	return f;
}

struct store_fetch *store_fetch(
	struct node *n, const struct stored *what, size_t len, store_fetched_fn *done, void *arg)
{
	const struct store_key key = key_of(n, &what->thing);
	struct store_fetch *f;

	if (!n->o.client && n->env->store_get == NULL) {
		TRACE(&n->o.raft.trace, TRACE_ERROR, "store.none",
			"text=\"something is in a store that this node was not given\"");
		core_problem_occurred(
			core_of_node(n), PROBLEM_STORE_MISSING, "this node has no --store");
		return NULL;
	}
	f = fetch_new(n, len, done, arg);
	f->what = *what;
	if (!n->o.client) {
		n->env->store_get(n->env->ctx, f->request, &key, what->part);
	}
	return f;
}

struct store_fetch *store_fetch_piece(struct node *n, const struct value_piece *piece, size_t len,
	store_fetched_fn *done, void *arg)
{
	struct store_fetch *f = fetch_new(n, len, done, arg);

	ASSERT(n->o.client);
	f->piece = *piece;
	return f;
}

const struct store_fetch *store_fetches(const struct node *n)
{
	return n->store->fetches;
}

static void fetch_free(struct node *n, struct store_fetch *f)
{
	store_remote_leave(n, f);
	TABLE_DROP(n->store->fetches, f);
}

void store_fetch_forget(struct node *n, struct store_fetch *f)
{
	if (n->env->store_forget != NULL) {
		n->env->store_forget(n->env->ctx, f->request);
	}
	fetch_free(n, f);
}

void store_got(struct node *n, uint64_t request, const void *data, size_t len)
{
	CLEANUP(freep) uint8_t *bytes = NULL;
	struct store_fetch *f = TABLE_FIND(n->store->fetches, request);
	store_fetched_fn *done;
	void *arg;

	if (f == NULL) {
		return;
	}
	if (data != NULL && len >= f->len) {
		bytes = xmemdup(data, f->len);
	}
	done = f->done;
	arg = f->arg;
	fetch_free(n, f);
	done(arg, bytes != NULL ? &bytes : NULL);
}

void store_fini(struct node *n)
{
	struct store_fetch *f, *next;

	HASH_ITER (hh, n->store->fetches, f, next) {
		fetch_free(n, f);
	}
	while (n->store->late != NULL) {
		late_free(n, n->store->late);
	}
	upload_fini(n);
	references_fini(&n->store->check.references);
	free(n->store->sweep.marks);
	free(n->store);
}
