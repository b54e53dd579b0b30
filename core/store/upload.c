/*
 * upload.c - the puts of a client mount, which its server carries out (core/clients/uploads.c).
 *
 * Uploads are sent in order, within a window. A name is sent only once: when a link ends, its
 * server drops what it has not confirmed, and that drop could overtake a put through the next
 * server. So the end of a link fails all open uploads with ST_STALE, and their callers put the
 * bytes again under new names.
 */
#include "core/store/internal.h"

/* Commands wait behind uploads on the link. So the window shrinks while answers take longer than
 * SLOW_MS, and grows otherwise. All three are arbitrary. */
#define WINDOW_MIN_BYTES (64u << 10)
#define WINDOW_MAX_BYTES (2u << 20)
#define SLOW_MS 500
/* An upload that takes longer makes the server report its slow replica, and the client hear it. */
#define PACED_MS 6000

struct upload {
	struct stored_thing thing;
	struct wire_buf frame; /* empty: it was sent */
	size_t bytes;          /* of the frame */
	uint64_t sent_ms;
	UT_hash_handle hh; /* uploader->open */
};

static bool was_sent(const struct upload *u)
{
	return u->frame.len == 0;
}

static void upload_free(struct uploader *all, struct upload *u)
{
	if (was_sent(u)) {
		all->sent_bytes -= u->bytes;
	} else if (all->unsent == u) {
		all->unsent = u->hh.next;
	}
	wire_buf_fini(&u->frame);
	TABLE_DROP(all->open, u);
}

void upload_begin(struct node *n, const struct stored_thing *thing, const struct core_bytes *parts,
	size_t count)
{
	struct uploader *all = &n->store->uploader;
	struct upload *u = TABLE_NEW(all->open, thing, *thing);
	Wire__Upload w = WIRE__UPLOAD__INIT;

	w.incarnation = thing->incarnation;
	w.number = thing->number;
	w.n_parts = count;
	w.parts = xcalloc(count, sizeof *w.parts);
	for (size_t i = 0; i < count; i++) {
		w.parts[i] = wire_name(parts[i].data, parts[i].len);
	}
	wire_encode_frame(WIRE_FRAME(UPLOAD, upload, &w), &u->frame);
	free(w.parts);
	u->bytes = u->frame.len;
	if (all->unsent == NULL) {
		all->unsent = u;
	}
}

void upload_cancel(struct node *n, const struct stored_thing *thing)
{
	struct upload *u = TABLE_FIND(n->store->uploader.open, *thing);
	Wire__Upload w = WIRE__UPLOAD__INIT;

	if (u == NULL || was_sent(u)) {
		w.incarnation = thing->incarnation;
		w.number = thing->number;
		node_send_to_server(n, WIRE_FRAME(UPLOAD, upload, &w));
	}
	if (u != NULL) {
		upload_free(&n->store->uploader, u);
	}
}

void upload_turn(struct node *n)
{
	struct uploader *all = &n->store->uploader;
	struct upload *u;

	while ((u = all->unsent) != NULL && n->link.synced && all->server_stores &&
		all->sent_bytes < MAX(all->window_bytes, WINDOW_MIN_BYTES)) {
		n->env->server_send(n->env->ctx, u->frame.data, u->frame.len);
		wire_buf_fini(&u->frame);
		u->sent_ms = n->now_ms;
		all->sent_bytes += u->bytes;
		all->unsent = u->hh.next;
	}
}

void upload_answered(struct node *n, const Wire__Uploaded *w, store_put_fn *done)
{
	const struct stored_thing thing = {w->incarnation, w->number};
	struct uploader *all = &n->store->uploader;
	struct upload *u = TABLE_FIND(all->open, thing);

	if (u == NULL) {
		return; /* it was cancelled */
	}
	if (w->status == ST_OK && n->now_ms < u->sent_ms + SLOW_MS) {
		all->window_bytes = MIN(all->window_bytes + u->bytes, WINDOW_MAX_BYTES);
	} else {
		all->window_bytes /= 2;
	}
	all->confirmed_ms = w->status == ST_OK ? n->now_ms : all->confirmed_ms;
	upload_free(all, u);
	done(n, &thing, (enum status)w->status);
}

bool upload_is_paced(const struct node *n)
{
	const uint64_t confirmed_ms = n->store->uploader.confirmed_ms;

	return store_lags(n) && confirmed_ms != 0 && n->now_ms < confirmed_ms + PACED_MS;
}

void upload_link_ended(struct node *n)
{
	n->store->uploader.last_stale = n->store->last_number;
}

void upload_fail_stranded(struct node *n, store_put_fn *done)
{
	struct uploader *all = &n->store->uploader;

	while (all->open != NULL &&
		(all->open->thing.number <= all->last_stale || !all->server_stores)) {
		const struct stored_thing thing = all->open->thing;

		upload_free(all, all->open);
		done(n, &thing, all->server_stores ? ST_STALE : ST_BUSY);
	}
}

void upload_take_view(struct node *n, const Wire__ServerView *w)
{
	n->store->uploader.server_stores = w->stores;
	/* In a state that only a newer release knows, the bytes go into the log. */
	n->store->uploader.server_state =
		(enum store_state)MIN(w->store_state, (uint32_t)STORE_UNREPLICATED);
	n->store->uploader.server_lags = w->store_lags;
	n->o.store_inline = w->store_inline;
	n->o.store_small_value = w->store_small_value;
}

/* A node that stops forgets commands that the log may still apply: commands_shutdown(). */
uint64_t upload_settled(struct node *n, store_is_coming_fn *is_coming)
{
	struct uploader *all = &n->store->uploader;

	while (all->settled < n->store->last_number && !n->stopping &&
		!is_coming(n, &(struct stored_thing){n->lease.incarnation, all->settled + 1})) {
		all->settled++;
	}
	return all->settled;
}

void upload_fini(struct node *n)
{
	while (n->store->uploader.open != NULL) {
		upload_free(&n->store->uploader, n->store->uploader.open);
	}
}
