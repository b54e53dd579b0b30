/*
 * fetch.c - gives clients the bytes of values, and of messages that are in the store.
 *
 * A client asks for the pieces of a value only while it has the line, so the version that it names
 * is the one that this server has. The exception is a value that was removed while a program had it
 * open: its bytes are kept for as long as the store keeps them (core/store/store.h).
 *
 * A place in the store says nothing about rights. So a client with limits also names the message.
 * If that is in a damaged chunk, the request waits for the repair: the answer "not found" would
 * make it a dead letter. For the same reason, a server without a store leaves the request for a
 * message unanswered. The client then returns the message, as it does while the store is away.
 */
#include "core/clients/internal.h"

#include "core/state/values/data.h"
#include "core/store/store.h"

#define GONE_MAX 65536u /* removed values that are kept; arbitrary */

struct gone_value {
	uint64_t file;
	uint64_t gone_ms;
	struct core_data *data; /* owned */
	struct access read;     /* what reading it needs */
	UT_hash_handle hh;      /* clients->gone */
};

struct link_fetch {
	struct node *node;        /* borrowed */
	struct client_link *link; /* borrowed */
	uint64_t request;
	struct stored what;
	size_t len;
	uint64_t queue, id;             /* of the message that a client with limits has named */
	struct store_fetch *fetch;      /* NULL: this server cannot read that message yet */
	struct link_fetch *prev, *next; /* link->fetches */
};

/* --- removed values ------------------------------------------------------------------------- */

static void drop_oldest(struct node *n)
{
	struct gone_value *g = n->clients->gone;

	HASH_DEL(n->clients->gone, g);
	core_data_unref(g->data);
	free(g);
}

void fetch_drop_gone(struct node *n, uint64_t before_ms)
{
	while (n->clients->gone != NULL && n->clients->gone->gone_ms < before_ms) {
		drop_oldest(n);
	}
}

void fetch_value_gone(struct node *n, const struct value *v)
{
	struct gone_value *g;

	if (n->clients->links == NULL || core_data_size(v->data) == 0) {
		return;
	}
	if (HASH_COUNT(n->clients->gone) == GONE_MAX) {
		drop_oldest(n);
	}
	g = TABLE_NEW(n->clients->gone, file, v->file);
	g->gone_ms = n->now_ms;
	g->data = core_data_ref(v->data);
	(void)access_of_path(&g->read, VERB_READ, v->dir, value_name(v));
}

/* --- requests ------------------------------------------------------------------------------- */

static void answer(
	struct node *n, struct client_link *l, uint64_t request, const void *bytes, size_t len)
{
	Wire__Fetched w = WIRE__FETCHED__INIT;

	w.request = request;
	w.found = bytes != NULL;
	w.data = wire_name(bytes, bytes != NULL ? len : 0);
	if (bytes == NULL) {
		feed_flush(n, l, 0); /* the batch may say why */
	}
	link_send(n, l, WIRE_FRAME(FETCHED, fetched, &w));
}

static void fetch_free(struct link_fetch *f)
{
	DL_DELETE(f->link->fetches, f);
	f->link->n_fetches--;
	free(f);
}

static void fetched(void *arg, uint8_t **bytes)
{
	struct link_fetch *f = arg;

	answer(f->node, f->link, f->request, bytes != NULL ? *bytes : NULL, f->len);
	fetch_free(f);
}

/* NULL: the link is closed. */
static struct link_fetch *fetch_new(struct node *n, struct client_link *l, uint64_t request,
	const struct stored *what, size_t len)
{
	struct link_fetch *f;

	/* Twice the client's window: it does not wait for fetches that it has given up. */
	if (l->n_fetches == (size_t)2 * STORE_REMOTE_FETCHES_MAX) {
		link_close(n, l, "the client has too many requests that wait for the store");
		return NULL;
	}
	f = xcalloc(1, sizeof *f);
	*f = (struct link_fetch){
		.node = n, .link = l, .request = request, .what = *what, .len = len};
	DL_APPEND(l->fetches, f);
	l->n_fetches++;
	return f;
}

static void ask_store(struct link_fetch *f)
{
	f->fetch = store_fetch(f->node, &f->what, f->len, fetched, f);
	if (f->fetch == NULL && f->queue != 0) {
		fetch_free(f); /* a message, and no store */
	} else if (f->fetch == NULL) {
		fetched(f, NULL);
	}
}

static const struct core_data *data_of(const struct node *n, const Wire__Fetch *w)
{
	const struct value *v = state_value(n->state, w->file);
	const struct gone_value *g;

	if (w->version != 0) {
		return v != NULL && v->version == w->version ? v->data : NULL;
	}
	g = TABLE_FIND(n->clients->gone, w->file);
	return g != NULL ? g->data : NULL;
}

enum named_message {
	NAMED_HAS_THE_BYTES,
	NAMED_LACKS_THE_BYTES, /* or there is no such message */
	NAMED_IS_UNREADABLE,
};

static bool is_same_place(const struct stored *a, const struct stored *b)
{
	return a->thing.incarnation == b->thing.incarnation && a->thing.number == b->thing.number &&
	       a->part == b->part;
}

/* A listing of a queue also has its delayed messages and dead letters. */
static enum named_message find_named(const struct link_fetch *f, const struct queue *q)
{
	const struct queue *places[] = {q, q->delayed, queue_dead_letters(f->node->state, q)};
	bool readable = true;
	struct message m;

	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		if (places[i] != NULL && queue_message(places[i], f->id, &m)) {
			return is_same_place(&m.stored, &f->what) ? NAMED_HAS_THE_BYTES
								  : NAMED_LACKS_THE_BYTES;
		}
		readable = readable && queue_is_readable(places[i], f->id);
	}
	return readable ? NAMED_LACKS_THE_BYTES : NAMED_IS_UNREADABLE;
}

static void check_named(struct link_fetch *f)
{
	const struct queue *q = state_queue_of_serial(f->node->state, f->queue);

	switch (q != NULL ? find_named(f, q) : NAMED_LACKS_THE_BYTES) {
	case NAMED_HAS_THE_BYTES:
		ask_store(f);
		break;
	case NAMED_LACKS_THE_BYTES:
		fetched(f, NULL);
		break;
	case NAMED_IS_UNREADABLE:
		break; /* fetch_tick() tries again */
	}
}

static void fetch_stored(struct node *n, struct client_link *l, const Wire__Fetch *w)
{
	const struct stored what = stored_from_wire(w->stored);
	struct link_fetch *f = fetch_new(n, l, w->request, &what, w->stored->len);

	if (f == NULL) {
		return;
	}
	f->queue = w->queue;
	f->id = w->id;
	if (l->limited_by != 0) {
		check_named(f);
	} else {
		ask_store(f);
	}
}

static bool is_allowed(struct node *n, const struct client_link *l, const Wire__Fetch *w)
{
	const struct rights *r = state_rights(n->state, l->limited_by);
	const struct queue *q = state_queue_of_serial(n->state, w->queue);
	const struct gone_value *g;
	struct access lacks;

	if (w->stored == NULL && w->version == 0) {
		g = TABLE_FIND(n->clients->gone, w->file);
		return g != NULL && rights_allow(r, &g->read);
	}
	if (w->stored != NULL ? !access_queue(r, VERB_READ, q, &lacks)
			      : !access_value(n->state, r, VERB_READ,
					state_value(n->state, w->file), &lacks)) {
		n->denied(n, l->client, &lacks);
		return false;
	}
	return true;
}

void fetch_frame(struct node *n, struct client_link *l, const Wire__Fetch *w)
{
	const struct core_data *d = w->stored == NULL ? data_of(n, w) : NULL;
	struct data_place place;
	const void *bytes = "";
	size_t len = 0;

	if (l->limited_by != 0 && !is_allowed(n, l, w)) {
		answer(n, l, w->request, NULL, 0);
	} else if (w->stored != NULL) {
		fetch_stored(n, l, w);
	} else if (d == NULL || w->piece >= d->n) {
		answer(n, l, w->request, NULL, 0);
	} else if (data_piece_is_away(d, w->piece, &place)) {
		struct link_fetch *f = fetch_new(n, l, w->request, &place.stored, place.len);

		if (f != NULL) {
			ask_store(f);
		}
	} else {
		if (d->pieces[w->piece] != NULL) {
			len = core_data_span(d, (uint64_t)w->piece * CORE_DATA_PIECE, &bytes);
		}
		answer(n, l, w->request, bytes, len);
	}
}

void fetch_tick(struct client_link *l)
{
	struct link_fetch *f, *next;

	DL_FOREACH_SAFE (l->fetches, f, next) {
		if (f->fetch == NULL) {
			check_named(f);
		}
	}
}

void fetch_forget(struct node *n, struct client_link *l)
{
	while (l->fetches != NULL) {
		if (l->fetches->fetch != NULL) {
			store_fetch_forget(n, l->fetches->fetch);
		}
		fetch_free(l->fetches);
	}
}
