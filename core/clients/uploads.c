/*
 * uploads.c - puts the bytes of this server's clients into the store (core/store/upload.c).
 *
 *   frame --> PUTTING --durable--> CONFIRMED --the log refers to it, or the link ends--> forgotten
 *     |          |                     +--cancelled--> dropped
 *     |          +--failed, cancelled, or the link ends--> dropped
 *     +--> DEFERRED --this server is ready--> the client sends the bytes again
 *
 * A client uploads only under its own incarnation, and under numbers above all that the log has
 * accepted from it. It can cancel only what is listed here. So no frame replaces or deletes bytes
 * that the state refers to. Bytes that this server does not take go into the log (ST_BUSY), where
 * the state machine decides on the command.
 */
#include "core/clients/internal.h"

#include "core/store/store.h"

/* Of all clients, in this server's memory on the way to the store. Arbitrary. */
#define PUTTING_BYTES_MAX (16u << 20)
#define UPLOADS_MAX 65536u /* of one link; arbitrary */

enum upload_state {
	UPLOAD_DEFERRED, /* its bytes were discarded */
	UPLOAD_PUTTING,
	UPLOAD_CONFIRMED,
};

struct link_upload {
	struct stored_thing thing;
	enum upload_state state;
	size_t bytes;
	struct client_link *link;        /* borrowed */
	struct link_upload *prev, *next; /* link->uploads */
	UT_hash_handle hh;               /* clients->uploads */
};

static void answer(struct node *n, const struct client_link *l, const struct stored_thing *thing,
	enum status st)
{
	Wire__Uploaded w = WIRE__UPLOADED__INIT;

	w.incarnation = thing->incarnation;
	w.number = thing->number;
	w.status = st;
	link_send(n, l, WIRE_FRAME(UPLOADED, uploaded, &w));
}

static void forget(struct node *n, struct link_upload *u)
{
	if (u->state == UPLOAD_PUTTING) {
		n->clients->putting_bytes -= u->bytes;
	}
	u->link->n_uploads--;
	u->link->upload_bytes -= u->bytes;
	DL_DELETE(u->link->uploads, u);
	TABLE_DROP(n->clients->uploads, u);
}

static void cancel(struct node *n, struct link_upload *u)
{
	if (u->state != UPLOAD_DEFERRED) {
		store_drop_thing(n, &u->thing);
	}
	forget(n, u);
}

/* A command may still refer to a confirmed upload, so that is left to the leader's sweep. */
static void abandon(struct node *n, struct link_upload *u)
{
	(u->state == UPLOAD_CONFIRMED ? forget : cancel)(n, u);
}

/* An older leader would refuse the client's command. */
bool uploads_are_taken(const struct node *n)
{
	return store_exists(n) && members_lacking(n, WIRE_FORMAT_UPLOADS) == 0;
}

static bool is_allowed(const struct node *n, const struct client_link *l,
	const struct stored_thing *thing, size_t bytes)
{
	const struct session *s = state_session_of_node(n->state, l->client);

	return s != NULL && s->incarnation == thing->incarnation &&
	       thing->number > s->last_upload && l->n_uploads < UPLOADS_MAX &&
	       access_upload(state_rights(n->state, l->limited_by), l->upload_bytes + bytes);
}

/* Without a lease, this server's state may be too old for is_allowed(). */
static bool is_ready(const struct node *n)
{
	return node_lives(n) && n->clients->putting_bytes < PUTTING_BYTES_MAX;
}

static void begin(struct node *n, struct client_link *l, const Wire__Upload *w)
{
	const struct stored_thing thing = {w->incarnation, w->number};
	CLEANUP(freep) struct core_bytes *parts = xcalloc(w->n_parts, sizeof *parts);
	struct link_upload *u;
	size_t bytes = 0;

	for (size_t i = 0; i < w->n_parts; i++) {
		parts[i] = (struct core_bytes){w->parts[i].data, w->parts[i].len};
		bytes += w->parts[i].len + QUEUE_MESSAGE_OVERHEAD;
	}
	while (l->uploads != NULL && l->uploads->thing.incarnation != thing.incarnation) {
		abandon(n, l->uploads); /* of the client's former session */
	}
	if (!uploads_are_taken(n) || !is_allowed(n, l, &thing, bytes)) {
		answer(n, l, &thing, ST_BUSY);
		return;
	}
	u = TABLE_NEW(n->clients->uploads, thing, thing);
	u->bytes = bytes;
	u->link = l;
	DL_APPEND(l->uploads, u);
	l->n_uploads++;
	l->upload_bytes += bytes;
	if (is_ready(n)) {
		u->state = UPLOAD_PUTTING;
		n->clients->putting_bytes += bytes;
		store_put_as(n, &thing, parts, w->n_parts);
	}
}

void uploads_frame(struct node *n, struct client_link *l, const Wire__Upload *w)
{
	const struct stored_thing thing = {w->incarnation, w->number};
	struct link_upload *u = TABLE_FIND(n->clients->uploads, thing);

	if (w->n_parts == 0) {
		if (u != NULL && u->link == l) {
			cancel(n, u);
		}
	} else if (u != NULL) {
		link_close(n, l, "the client has used the name of an upload twice");
	} else {
		begin(n, l, w);
	}
}

bool uploads_stored(struct node *n, const struct stored_thing *thing, enum status st)
{
	struct link_upload *u = TABLE_FIND(n->clients->uploads, *thing);

	if (u == NULL || u->state != UPLOAD_PUTTING) {
		return false;
	}
	answer(n, u->link, thing, st);
	if (st == ST_OK) {
		u->state = UPLOAD_CONFIRMED;
		n->clients->putting_bytes -= u->bytes;
	} else {
		cancel(n, u);
	}
	return true;
}

void uploads_applied(struct node *n, const struct applied_command *c)
{
	const struct stored_thing thing = {c->command->incarnation, c->command->stored};
	struct link_upload *u = TABLE_FIND(n->clients->uploads, thing);

	if (u != NULL && c->status == ST_OK) {
		abandon(n, u);
	}
}

/* The oldest are asked for first, and only as many as fit. */
void uploads_tick(struct node *n)
{
	size_t expected = n->clients->putting_bytes;
	struct link_upload *u, *next;

	HASH_ITER (hh, n->clients->uploads, u, next) {
		if (u->state == UPLOAD_DEFERRED && is_ready(n) && expected < PUTTING_BYTES_MAX) {
			expected += u->bytes;
			answer(n, u->link, &u->thing, ST_STALE);
			forget(n, u);
		}
	}
}

void uploads_restored(struct node *n)
{
	struct link_upload *u, *next;

	HASH_ITER (hh, n->clients->uploads, u, next) {
		if (u->state == UPLOAD_CONFIRMED) {
			forget(n, u); /* the snapshot may refer to it */
		}
	}
}

void uploads_end(struct node *n, struct client_link *l)
{
	while (l->uploads != NULL) {
		abandon(n, l->uploads);
	}
}

void uploads_fini(struct node *n)
{
	while (n->clients->uploads != NULL) {
		forget(n, n->clients->uploads);
	}
}
