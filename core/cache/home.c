/*
 * home.c - the home's side: the holders of each line, and the requests for it.
 *
 * Requests for a line are served one at a time, the oldest first. The home recalls the line from
 * all holders that are in the way of the first request. It grants the request when they have
 * returned the line. If the session of a holder ends first, a new view begins, and the home starts
 * over with the lists of the live nodes (sync.c).
 *
 * A line that has neither holders, requests nor a value needs no entry here.
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/plant.h"

#define RECALL_RETRY_MS                                                                            \
	200 /* the frame was lost, or the return takes long: asking again costs little */

static struct home_line *find(const struct node *n, uint64_t key)
{
	struct home_line *h;

	HASH_FIND(hh, n->caches->home, &key, sizeof key, h);
	return h;
}

static struct home_line *get(struct node *n, uint64_t key)
{
	struct home_line *h = find(n, key);

	if (h == NULL) {
		h = xcalloc(1, sizeof *h);
		h->key = key;
		HASH_ADD(hh, n->caches->home, key, sizeof h->key, h);
	}
	return h;
}

static struct home_holder *holder_of(const struct home_line *h, uint64_t node)
{
	for (size_t i = 0; i < h->n_holders; i++) {
		if (h->holders[i].node == node) {
			return &h->holders[i];
		}
	}
	return NULL;
}

static void set_holder(struct home_line *h, uint64_t node, uint64_t number, bool exclusive)
{
	struct home_holder *o = holder_of(h, node);

	if (o == NULL) {
		if (h->n_holders == h->cap) {
			h->cap = MAX(2 * h->cap, 2);
			h->holders = xrealloc(h->holders, h->cap * sizeof *h->holders);
		}
		o = &h->holders[h->n_holders++];
	}
	*o = (struct home_holder){.node = node, .number = number, .exclusive = exclusive};
}

static void remove_request(struct node *n, struct home_line *h, struct home_request *r)
{
	DL_DELETE(h->requests, r);
	if (h->requests == NULL) {
		DL_DELETE(n->caches->busy, h);
	}
	free(r);
}

/* --- values that main memory lacks ------------------------------------------------------------ */

static void drop_value(struct node *n, struct home_line *h)
{
	if (h->value.data != NULL) {
		core_data_unref(TAKE(h->value.data));
		DL_DELETE2(n->caches->home_values, h, value_prev, value_next);
	}
}

/* Drop the value if main memory has it by now. */
static void look_at_value(struct node *n, struct home_line *h)
{
	const struct value *v;

	if (h->value.data != NULL && !cache_value_is_news(n, &h->value)) {
		v = state_value(n->state, h->value.file);
		h->index = MAX(h->index, v != NULL ? v->written : 0);
		drop_value(n, h);
	}
}

/* A return without a value does not prove that main memory lacks nothing, because a grant with a
 * value may have been lost. So keep our value until main memory has it. */
static void learn(struct node *n, struct home_line *h, const Wire__CacheReturn *w)
{
	h->index = MAX(h->index, w->index);
	if (w->value == NULL || (h->value.data != NULL && h->value.file == w->value->file &&
					h->value.revision >= w->value->revision)) {
		return;
	}
	drop_value(n, h);
	cache_value_set(&h->value, w->value);
	DL_APPEND2(n->caches->home_values, h, value_prev, value_next);
}

static void line_free(struct node *n, struct home_line *h)
{
	while (h->requests != NULL) {
		remove_request(n, h, h->requests);
	}
	if (h->queued) {
		DL_DELETE2(n->caches->home_work, h, work_prev, work_next);
	}
	n->caches->barrier = MAX(n->caches->barrier, h->index);
	drop_value(n, h);
	HASH_DEL(n->caches->home, h);
	free(h->holders);
	free(h);
}

void home_clear(struct node *n)
{
	struct home_line *h, *next;

	HASH_ITER (hh, n->caches->home, h, next) {
		line_free(n, h);
	}
}

/* --- frames out ------------------------------------------------------------------------------ */

static void send_grant(struct node *n, struct home_line *h, const struct home_holder *to)
{
	Wire__CacheGrant w = WIRE__CACHE_GRANT__INIT;
	Wire__CacheValue value;
	Wire__ValueAttr attr;

	look_at_value(n, h);
	w.epoch = n->caches->epoch;
	w.line = h->key;
	w.number = to->number;
	w.exclusive = to->exclusive;
	w.index = MAX(h->index, n->caches->barrier);
	if (h->value.data != NULL) {
		cache_value_to_wire(&h->value, &value, &attr);
		w.value = &value;
	}
	node_send_frame(n, to->node, WIRE_FRAME(CACHE_GRANT, cache_grant, &w));
}

static void send_recall(
	struct node *n, const struct home_line *h, struct home_holder *from, bool share)
{
	Wire__CacheRecall w = WIRE__CACHE_RECALL__INIT;

	if (from->recalled_ms != 0 && n->now_ms < from->recalled_ms + RECALL_RETRY_MS) {
		return;
	}
	n->caches->counters.recalled += from->recalled_ms == 0;
	from->recalled_ms = n->now_ms;
	w.epoch = n->caches->epoch;
	w.line = h->key;
	w.number = from->number;
	w.share = share;
	node_send_frame(n, from->node, WIRE_FRAME(CACHE_RECALL, cache_recall, &w));
}

/* --- grants and recalls ----------------------------------------------------------------------- */

static void queue(struct node *n, struct home_line *h)
{
	if (!h->queued) {
		h->queued = true;
		DL_APPEND2(n->caches->home_work, h, work_prev, work_next);
	}
}

/* Recall the line from all holders in the way of the request. true: there are none. */
static bool clear_way(struct node *n, struct home_line *h, const struct home_request *r)
{
	bool clear = true;

	/* Backwards: a recall from this node itself may return the line at once, and the last
	 * holder then takes its place in the array. */
	for (size_t i = h->n_holders; i > 0; i--) {
		struct home_holder *o = &h->holders[i - 1];

		if (o->node != r->node && (r->change || o->exclusive)) {
			clear = false;
			send_recall(n, h, o, !r->change);
		}
	}
	return clear || NODE_PLANTED(PLANT_CACHE_TWO_WRITERS);
}

static void grant(struct node *n, struct home_line *h, struct home_request *r)
{
	uint64_t node = r->node;
	bool alone = h->n_holders == 0 || (h->n_holders == 1 && h->holders[0].node == node);

	set_holder(h, node, r->number, r->change || alone);
	remove_request(n, h, r);
	n->caches->counters.granted++;
	send_grant(n, h, holder_of(h, node));
}

static void step(struct node *n, struct home_line *h)
{
	while (n->caches->rebuilt && h->requests != NULL && client_lists_cover(n, h->key) &&
		clear_way(n, h, h->requests)) {
		grant(n, h, h->requests);
	}
	/* Keep a value that was returned with the line for the next grant, until main memory has
	 * it. */
	if (!h->queued && h->requests == NULL && h->n_holders == 0 && h->value.data == NULL) {
		line_free(n, h);
	}
}

void home_turn(struct node *n)
{
	struct home_line *h;

	while ((h = n->caches->home_work) != NULL) {
		DL_DELETE2(n->caches->home_work, h, work_prev, work_next);
		h->queued = false;
		step(n, h);
	}
}

void home_tick(struct node *n)
{
	struct home_line *h, *next;

	DL_FOREACH_SAFE2 (n->caches->home_values, h, next, value_next) {
		look_at_value(n, h);
		if (h->value.data == NULL) {
			queue(n, h); /* the entry may be empty now */
		}
	}
	DL_FOREACH (n->caches->busy, h) {
		queue(n, h); /* recalls again */
	}
}

/* --- frames in -------------------------------------------------------------------------------- */

static struct home_request *request_of(const struct home_line *h, uint64_t node)
{
	struct home_request *r = h->requests;

	while (r != NULL && r->node != node) {
		r = r->next;
	}
	return r;
}

/* A later request of a node replaces its former one. */
void home_want(struct node *n, uint64_t from, const Wire__CacheWant *w)
{
	struct home_line *h = get(n, w->line);
	struct home_holder *o = holder_of(h, from);
	struct home_request *r = request_of(h, from);

	if (o != NULL && o->number >= w->number) {
		if (o->number == w->number) {
			send_grant(n, h, o); /* the grant was lost */
		}
		return;
	}
	if (r == NULL) {
		r = xcalloc(1, sizeof *r);
		if (h->requests == NULL) {
			DL_APPEND(n->caches->busy, h);
		}
		DL_APPEND(h->requests, r);
		r->node = from;
	}
	if (w->number > r->number) {
		r->number = w->number;
		r->change = w->change;
	}
	queue(n, h);
}

void home_returned(struct node *n, uint64_t from, const Wire__CacheReturn *w)
{
	struct home_line *h = find(n, w->line);
	struct home_holder *o = h != NULL ? holder_of(h, from) : NULL;

	if (o == NULL || o->number != w->number) {
		return; /* the node no longer has this right */
	}
	learn(n, h, w);
	if (w->share) {
		o->exclusive = false;
		o->recalled_ms = 0;
	} else {
		*o = h->holders[--h->n_holders];
	}
	queue(n, h);
}

void home_forget_node(struct node *n, uint64_t node)
{
	for (struct home_line *h = n->caches->home; h != NULL; h = h->hh.next) {
		struct home_holder *o = holder_of(h, node);
		struct home_request *r = request_of(h, node);

		if (o != NULL) {
			*o = h->holders[--h->n_holders];
			queue(n, h);
		}
		if (r != NULL) {
			remove_request(n, h, r);
			queue(n, h);
		}
	}
}

/* --- a new view ------------------------------------------------------------------------------- */

void home_listed(struct node *n, uint64_t from, const Wire__CacheHeld *w)
{
	n->caches->barrier = MAX(n->caches->barrier, w->index);
	for (size_t i = 0; i < w->n_shared; i++) {
		set_holder(get(n, w->shared[i]), from, w->number, false);
	}
	for (size_t i = 0; i < w->n_exclusive; i++) {
		set_holder(get(n, w->exclusive[i]), from, w->number, true);
	}
}

void home_rebuilt(struct node *n)
{
	struct home_line *h;

	DL_FOREACH (n->caches->busy, h) {
		queue(n, h);
	}
}
