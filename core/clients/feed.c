/*
 * feed.c - keeps the states of this server's clients up to date: see core/state/thin.h.
 *
 * Each link collects records in a batch, which is sent
 *   - at the end of the turn, if an entry concerns the client's session, or may change who can
 *     open a queue, a lock or a directory;
 *   - before any other frame to the client, and again when this server has the index that the
 *     frame needs;
 *   - every FEED_MS, if it has records, or if counts have changed and the client is at work.
 * An idle client gets the counts of queues, and the sessions of clients that hold nothing, only
 * with the answers to its keep-alives. So neither a message nor such a client that comes or goes
 * causes a frame to each client.
 */
#include "core/clients/internal.h"

#include "core/plant.h"

#define FEED_MS 50
#define ACTIVE_MS 1000 /* a client is at work for so long after a request; arbitrary */
/* A client that lacks so much is cut off. It loses nothing, and starts from a new snapshot. */
#define BATCH_BYTES_MAX (8u << 20)
#define BATCH_KEEP_BYTES (4u << 10)   /* an empty batch with more room is freed; arbitrary */
#define SHARED_BYTES_MAX (512u << 10) /* arbitrary */

struct changed_queue {
	uint64_t queue;
	uint64_t index;                    /* of the last change */
	struct changed_queue *prev, *next; /* clients->latest */
	UT_hash_handle hh;                 /* clients->changed */
};

static bool is_fed(const struct client_link *l)
{
	return l != NULL && (l->state == LINK_LOADS || l->state == LINK_FED);
}

static struct thin_totals totals_of(const struct node *n)
{
	return (struct thin_totals){n->messages_pushed, n->messages_done};
}

/* --- when a batch is sent ------------------------------------------------------------------- */

static void want(struct node *n, struct client_link *l, uint64_t index)
{
	if (is_fed(l) && index > MAX(l->index, l->wanted)) {
		l->wanted = index;
		if (l->want_prev == NULL) {
			DL_APPEND2(n->clients->wanting, l, want_prev, want_next);
		}
	}
}

static void want_nothing(struct node *n, struct client_link *l)
{
	if (l->want_prev != NULL) {
		DL_DELETE2(n->clients->wanting, l, want_prev, want_next);
		l->want_prev = l->want_next = NULL;
	}
	l->wanted = 0;
}

static void set_waits_for_room(struct node *n, struct client_link *l, bool waits)
{
	n->clients->n_waiting_for_room += (size_t)(waits - l->waits_for_room);
	l->waits_for_room = waits;
}

void feed_concerns(struct node *n, const struct session *s)
{
	/* The last request of a lease may wait at a client. */
	if (s != NULL && (s->client || s->is_lease)) {
		want(n, link_find(n, s->node), state_index(n->state));
	}
}

void feed_concerns_all(struct node *n)
{
	for (struct client_link *l = n->clients->links; l != NULL; l = l->hh.next) {
		want(n, l, state_index(n->state));
	}
}

void feed_begin(struct node *n, struct client_link *l)
{
	l->index = state_index(n->state);
	l->totals = totals_of(n);
	l->shared_at = n->clients->shared.len;
}

void feed_end(struct node *n, struct client_link *l)
{
	want_nothing(n, l);
	set_waits_for_room(n, l, false);
	wire_buf_fini(&l->batch);
}

void feed_restored(struct node *n)
{
	join_abandon(n);
	history_clear(n);
	uploads_restored(n);
	feed_members_changed(n);
	for (struct client_link *l = n->clients->links; l != NULL; l = l->hh.next) {
		if (is_fed(l)) {
			join_begin(n, l);
		}
	}
}

/* --- sending -------------------------------------------------------------------------------- */

static void put_shared(const struct node *n, struct client_link *l)
{
	const struct wire_buf *shared = &n->clients->shared;

	if (l->shared_at < shared->len) {
		wire_buf_append(&l->batch, shared->data + l->shared_at, shared->len - l->shared_at);
		l->shared_at = shared->len;
	}
}

static void put_counts(struct node *n, struct client_link *l)
{
	const struct changed_queue *c = n->clients->latest;

	for (; c != NULL && c->index > l->index; c = c->next) {
		const struct queue_event e = {
			.kind = QUEUE_CHANGED, .queue = state_queue_of_serial(n->state, c->queue)};

		thin_put_event(n->state, &e, &l->batch);
	}
}

static void send_batch(struct node *n, struct client_link *l)
{
	const struct thin_totals now = totals_of(n);
	Wire__Feed w = WIRE__FEED__INIT;

	w.resumes = l->resumes;
	put_shared(n, l);
	put_counts(n, l);
	thin_put_end(n->state,
		&(struct thin_totals){now.pushed - l->totals.pushed, now.done - l->totals.done},
		&l->batch);
	for (size_t at = 0; at < l->batch.len; at += w.data.len) {
		w.data.data = l->batch.data + at;
		w.data.len = MIN(l->batch.len - at, LINK_PIECE_BYTES);
		w.first = at == 0;
		w.last = at + w.data.len == l->batch.len;
		link_send(n, l, WIRE_FRAME(FEED, feed, &w));
	}
	l->batch.len = 0;
	l->has_news = l->resumes = false;
	if (l->batch.cap > BATCH_KEEP_BYTES) {
		wire_buf_fini(&l->batch);
	}
	l->index = state_index(n->state);
	l->totals = now;
	l->fed_ms = n->now_ms;
	if (l->wanted <= l->index) {
		want_nothing(n, l);
	}
}

void feed_resume(struct node *n, struct client_link *l)
{
	feed_begin(n, l);
	l->index = l->had_index;
	l->resumes = true;
	set_waits_for_room(n, l, true); /* only its former server knew */
	send_batch(n, l);
}

void feed_flush(struct node *n, struct client_link *l, uint64_t index)
{
	if (l->state == LINK_FED && !state_is_applying(n->state) &&
		l->index < state_index(n->state)) {
		send_batch(n, l);
	}
	want(n, l, MAX(index, state_index(n->state)));
}

void feed_turn(struct node *n)
{
	struct client_link *l, *next;
	unsigned sent = 0;

	DL_FOREACH_SAFE2 (n->clients->wanting, l, next, want_next) {
		if (l->state == LINK_FED && state_index(n->state) >= l->wanted &&
			link_has_room(n, l)) {
			send_batch(n, l);
			if (++sent == FEED_BATCHES_PER_TURN) {
				break;
			}
		}
	}
	n->clients->more_batches = sent == FEED_BATCHES_PER_TURN;
}

void feed_tick(struct node *n, struct client_link *l)
{
	if (n->now_ms >= l->fed_ms + FEED_MS && (l->has_news || l->index < n->clients->news_index ||
							n->now_ms < l->active_ms + ACTIVE_MS)) {
		want(n, l, state_index(n->state));
	}
}

/* --- records -------------------------------------------------------------------------------- */

void feed_put(const struct node *n, struct client_link *l, struct core_bytes record, bool has_value)
{
	if (has_value && l->limited_by != 0) {
		thin_put_limited(n->state, state_rights(n->state, l->limited_by), record.data,
			record.len, &l->batch);
	} else {
		wire_buf_append(&l->batch, record.data, record.len);
	}
}

/* Add clients->record to the batch. */
static void add(struct node *n, struct client_link *l, bool is_news, bool has_value)
{
	if (!is_fed(l)) {
		return;
	}
	put_shared(n, l);
	feed_put(n, l, (struct core_bytes){n->clients->record.data, n->clients->record.len},
		has_value);
	l->has_news = l->has_news || is_news;
	if (l->batch.len > BATCH_BYTES_MAX) {
		link_close(n, l, "the client does not keep up with the changes");
	}
}

static void add_to_one(struct node *n, uint64_t client)
{
	history_add(n, client, &n->clients->record, false);
	add(n, link_find(n, client), true, false);
}

/* Thousands of sessions may end in one turn, so a record that is the same for all is kept once. */
static void add_to_all(struct node *n, bool is_news, bool has_value)
{
	struct clients *c = n->clients;

	history_add(n, 0, &c->record, has_value);
	c->news_index = is_news ? state_index(n->state) : c->news_index;
	if (!has_value && c->shared.len < SHARED_BYTES_MAX) {
		wire_buf_append(&c->shared, c->record.data, c->record.len);
		return;
	}
	for (struct client_link *l = c->links; l != NULL; l = l->hh.next) {
		add(n, l, is_news, has_value);
		l->shared_at = 0;
	}
	c->shared.len = 0;
}

/* Such commands are rare, and opens do not wait for the feed. */
static bool changes_access(const Wire__Command *c)
{
	return c->op_case == WIRE__COMMAND__OP_QUEUE_RENAME ||
	       c->op_case == WIRE__COMMAND__OP_QUEUE_SET_ATTR ||
	       c->op_case == WIRE__COMMAND__OP_LOCK_SET_ATTR ||
	       c->op_case == WIRE__COMMAND__OP_VALUE_SET_ATTR ||
	       (c->op_case == WIRE__COMMAND__OP_VALUE_COMMIT && c->value_commit->n_attrs > 0);
}

static bool is_client(const struct node *n, uint64_t node)
{
	const struct session *s = state_session_of_node(n->state, node);

	return s != NULL && s->client;
}

void feed_applied(struct node *n, const struct applied_command *c)
{
	struct client_link *sender = link_find(n, c->node);

	if (!history_is_kept(n)) {
		return;
	}
	n->clients->record.len = 0;
	if (thin_has_command(n->state, c)) {
		if (!NODE_PLANTED(PLANT_CLIENT_MISSES_BREAK) ||
			c->command->op_case != WIRE__COMMAND__OP_LOCK_BREAK) {
			thin_put_command(n->state, c, &n->clients->record);
		}
		add_to_all(n, !c->of_idle_client, thin_needs_right(c->command));
	} else if (is_client(n, c->node)) {
		thin_put_result(n->state, c, &n->clients->record);
		add_to_one(n, c->node);
	}
	if (c->status == ST_OK && changes_access(c->command)) {
		feed_concerns_all(n);
	}
	if (is_fed(sender)) {
		set_waits_for_room(n, sender, c->status == ST_FULL);
		want(n, sender, state_index(n->state));
	}
}

static void forget_queue(struct node *n, struct changed_queue *c)
{
	HASH_DEL(n->clients->changed, c);
	DL_DELETE(n->clients->latest, c);
	free(c);
}

void feed_forget_queues(struct node *n)
{
	while (n->clients->latest != NULL) {
		forget_queue(n, n->clients->latest);
	}
}

static void note_change(struct node *n, const struct queue_event *e)
{
	struct changed_queue *c = TABLE_FIND(n->clients->changed, e->queue->serial);

	if (c == NULL) {
		c = TABLE_NEW(n->clients->changed, queue, e->queue->serial);
	} else {
		DL_DELETE(n->clients->latest, c);
	}
	DL_PREPEND(n->clients->latest, c);
	if (e->kind != QUEUE_ACKED || !NODE_PLANTED(PLANT_CLIENT_STALE_COUNTS)) {
		c->index = state_index(n->state);
	}
	if (e->kind == QUEUE_REMOVED) {
		forget_queue(n, c);
	}
}

void feed_queue_event(struct node *n, const struct queue_event *e)
{
	struct client_link *l;
	uint64_t client;

	if (!history_is_kept(n)) {
		return;
	}
	note_change(n, e);
	n->clients->record.len = 0;
	if (thin_has_event(n->state, e, &client)) {
		thin_put_event(n->state, e, &n->clients->record);
		add_to_all(n, true, false);
	} else if (is_client(n, client)) {
		thin_put_event(n->state, e, &n->clients->record);
		add_to_one(n, client);
	}
	for (l = n->clients->links;
		l != NULL && n->clients->n_waiting_for_room > 0 && e->kind != QUEUE_PUSHED;
		l = l->hh.next) {
		if (l->waits_for_room) {
			set_waits_for_room(n, l, false);
			want(n, l, state_index(n->state));
		}
	}
}
