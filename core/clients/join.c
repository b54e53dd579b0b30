/*
 * join.c - gives each new link a thin snapshot, or only what its client has missed.
 *
 * Either has all that was committed when the link began: the server asks the leader for that
 * index. So a client's state never goes back, and a new process of a client finds all that its
 * predecessor can have seen, through whichever server.
 *
 * All links that are ready and have the same limits share one snapshot. It is taken in slices, and
 * sent while it grows.
 */
#include "core/clients/internal.h"

#include "core/plant.h"

struct thin_snapshot {
	size_t refs;
	struct wire_buf bytes;
	bool complete;
	uint64_t limited_by; /* of its links */
};

static void snapshot_unref(struct thin_snapshot *snapshot)
{
	if (snapshot != NULL && --snapshot->refs == 0) {
		wire_buf_fini(&snapshot->bytes);
		free(snapshot);
	}
}

void join_end(struct node *n, struct client_link *l)
{
	if (l->state == LINK_WAITS || l->state == LINK_LOADS) {
		DL_DELETE2(n->clients->joining, l, join_prev, join_next);
	}
	snapshot_unref(TAKE(l->snapshot));
}

void join_begin(struct node *n, struct client_link *l)
{
	join_end(n, l);
	feed_end(n, l);
	l->state = LINK_WAITS;
	DL_APPEND2(n->clients->joining, l, join_prev, join_next);
}

void join_abandon(struct node *n)
{
	state_snapshot_free(TAKE(n->clients->taking));
	snapshot_unref(TAKE(n->clients->snapshot));
}

/* Has this server applied all that was committed when the link began? */
static bool is_ready(struct node *n, struct client_link *l)
{
	if (NODE_PLANTED(PLANT_CLIENT_STALE_SNAPSHOT)) {
		return true;
	}
	if (l->committed == 0 && node_lives(n)) {
		if (l->asked_in != n->lease.incarnation) {
			l->asked_in = n->lease.incarnation;
			l->question = n->ask_commit(n);
		}
		(void)n->told_commit(n, l->question, &l->committed); /* else it stays 0 */
	}
	return l->committed != 0 && state_index(n->state) >= l->committed;
}

/* A link that cannot resume waits for a snapshot. */
static void try_to_resume(struct node *n, struct client_link *l)
{
	if (history_collect(n, l)) {
		join_end(n, l);
		l->state = LINK_FED;
		feed_resume(n, l);
	}
	l->had_incarnation = 0;
}

static void begin_snapshot(struct node *n)
{
	struct clients *c = n->clients;
	struct client_link *l;

	DL_FOREACH2 (c->joining, l, join_next) {
		if (l->state != LINK_WAITS || !is_ready(n, l)) {
			continue;
		}
		if (c->taking == NULL) {
			c->taking = state_snapshot_begin_thin(n->state);
			c->snapshot = xcalloc(1, sizeof *c->snapshot);
			c->snapshot->refs = 1;
			c->snapshot->limited_by = l->limited_by;
			state_snapshot_limit(c->taking, l->limited_by);
		} else if (c->snapshot->limited_by != l->limited_by) {
			continue;
		}
		l->state = LINK_LOADS;
		l->had_incarnation = 0;
		l->snapshot = c->snapshot;
		l->snapshot->refs++;
		l->sent = 0;
		feed_begin(n, l);
	}
}

static void send_snapshot(struct node *n, struct client_link *l, size_t window)
{
	const struct thin_snapshot *snapshot = l->snapshot;
	Wire__Feed w = WIRE__FEED__INIT;

	w.snapshot = true;
	while (!w.last &&
		(snapshot->complete || snapshot->bytes.len > l->sent + LINK_PIECE_BYTES) &&
		n->env->client_queued(n->env->ctx, l->client) < window) {
		w.data.data = snapshot->bytes.data + l->sent;
		w.data.len = MIN(snapshot->bytes.len - l->sent, LINK_PIECE_BYTES);
		w.first = l->sent == 0;
		l->sent += w.data.len;
		w.last = l->sent == snapshot->bytes.len;
		link_send(n, l, WIRE_FRAME(FEED, feed, &w));
	}
	if (w.last) {
		join_end(n, l);
		l->state = LINK_FED;
		feed_flush(n, l, 0);
	}
}

static void send_snapshots(struct node *n)
{
	struct client_link *l, *next;
	size_t joining, window;

	DL_COUNT2(n->clients->joining, l, joining, join_next);
	window = MIN(LINK_WINDOW_BYTES, JOIN_WINDOW_BYTES / MAX(joining, 1));
	DL_FOREACH_SAFE2 (n->clients->joining, l, next, join_next) {
		if (l->state == LINK_LOADS) {
			send_snapshot(n, l, window);
		}
	}
}

void join_turn(struct node *n)
{
	struct clients *c = n->clients;
	struct client_link *l, *next;

	DL_FOREACH_SAFE2 (c->joining, l, next, join_next) {
		if (l->had_incarnation != 0 && is_ready(n, l)) {
			try_to_resume(n, l);
		}
	}
	if (c->taking == NULL) {
		begin_snapshot(n);
	}
	if (c->taking != NULL) {
		c->snapshot->complete = !state_snapshot_next(
			c->taking, n->o.snapshot_slice_bytes, &c->snapshot->bytes);
		if (c->snapshot->complete || c->snapshot->refs == 1) {
			join_abandon(n);
		}
	}
	send_snapshots(n);
}
