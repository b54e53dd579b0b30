/*
 * home.c - the home's side: the holders of each line, and the requests for it.
 *
 * Requests for a line are served one at a time, the oldest first. The home recalls the line from
 * all holders that are in the way of the first request. It grants the request when they have
 * returned the line. If the session of a holder ends first, a new view begins, and the home starts
 * over with the lists of the live nodes (sync.c).
 *
 * While a writer waits for a reader that does not answer, the value cannot change, and the home
 * lends the line to other readers (loan.c). It extends loans only while that reader is in the way.
 *
 * The lists of a new view may be long. They are entered in slices, and no line is granted
 * meanwhile. The entries of the former view are freed in slices too.
 *
 * A line that has neither holders, requests nor a value needs no entry here.
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/plant.h"
#include "core/state/access.h"

#define RECALL_RETRY_MS                                                                            \
	200 /* the frame was lost, or the return takes long: asking again costs little */
/* Lend a line when a recall has taken so long. A holder nearby answers sooner; arbitrary. */
#define LEND_AFTER_MS 50
#define LOAN_MAX_MS 2000 /* for a round trip of almost a second */
/* After a loan, the borrower has this long to notice and to empty mappings of the value. System
 * calls and holders of locks do not rely on it. Arbitrary. */
#define UNMAP_MS 50

/* A CacheHeld that is not entered completely. */
struct home_list {
	uint64_t node;
	uint64_t number;
	size_t n_shared; /* the first keys; the others are exclusive */
	size_t n;
	size_t at;                     /* the next key to enter */
	struct home_list *prev, *next; /* caches->home_lists */
	uint64_t keys[];
};

static struct home_line *find(const struct node *n, uint64_t key)
{
	return TABLE_FIND(n->caches->home, key);
}

static struct home_line *get(struct node *n, uint64_t key)
{
	struct home_line *h = find(n, key);

	if (h == NULL) {
		h = TABLE_NEW(n->caches->home, key, key);
		h->lent_ms = n->caches->lent_ms;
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

struct home_holder *home_holder(const struct node *n, uint64_t key, uint64_t node)
{
	const struct home_line *h = find(n, key);

	return h != NULL ? holder_of(h, node) : NULL;
}

static bool is_member(const struct node *n, uint64_t node)
{
	const struct session *s = state_session_of_node(n->state, node);

	return s != NULL && !s->client;
}

static void set_holder(
	struct node *n, struct home_line *h, uint64_t node, uint64_t number, bool exclusive)
{
	struct home_holder *o = holder_of(h, node);

	if (o == NULL && !is_member(n, node)) {
		holdings_add(n, node, h->key);
	}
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
	h->since_ms = r == h->requests ? n->now_ms : h->since_ms;
	DL_DELETE(h->requests, r);
	if (h->requests == NULL) {
		DL_DELETE(n->caches->busy, h);
	}
	free(r);
}

/* --- values that main memory lacks ------------------------------------------------------------ */

static void raise_index(struct node *n, struct home_line *h, uint64_t index)
{
	h->index = MAX(h->index, index);
	n->caches->home_index = MAX(n->caches->home_index, index);
}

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
		raise_index(n, h, v != NULL ? v->written : 0);
		drop_value(n, h);
	}
}

/* A late copy of a request can make a node repeat a return after others have had the line. If they
 * have given the name to another file, the repeat is from an earlier index of the log. */
static bool brings_newer_value(const struct home_line *h, const Wire__CacheReturn *w)
{
	if (w->value == NULL) {
		return false;
	}
	if (h->value.data == NULL) {
		return true;
	}
	if (h->value.file == w->value->file) {
		return w->value->revision > h->value.revision;
	}
	return w->index >= h->index;
}

/* A return without a value does not prove that main memory lacks nothing, because a grant with a
 * value may have been lost. So keep our value until main memory has it. */
static void learn(struct node *n, struct home_line *h, uint64_t from, const Wire__CacheReturn *w)
{
	if (brings_newer_value(h, w)) {
		drop_value(n, h);
		cache_value_set(&h->value, w->value);
		h->value.author = author_of_sender(n, from, w->value->author);
		DL_APPEND2(n->caches->home_values, h, value_prev, value_next);
	}
	raise_index(n, h, w->index);
}

static void save_value(struct node *n, struct home_line *h)
{
	Wire__ValueWrite w = WIRE__VALUE_WRITE__INIT;
	Wire__ValueBytes bytes = WIRE__VALUE_BYTES__INIT, *list = &bytes;
	Wire__Command *command = WIRE_COMMAND(VALUE_WRITE, value_write, &w);
	struct cache_value_wire wire;
	const Wire__CacheValue *value = cache_value_to_wire(&h->value, &wire);

	bytes.data = value->data;
	w.file = value->file;
	w.begin = w.end = w.show = true;
	w.size = value->data.len;
	w.bytes = &list;
	w.n_bytes = value->data.len > 0;
	w.version = value->version;
	w.revision = value->revision;
	w.attr = value->attr;
	author_put(n, &h->value.author, command, &wire.author);
	h->saving_seq = submit_command(n, command, NULL);
}

/* A node that gets a value with the line may have to write it back. So a client that may not write
 * the value waits until main memory has it, and the home writes it there. */
static bool may_send_to(struct node *n, struct home_line *h, uint64_t node)
{
	const struct rights *r = h->value.data != NULL ? n->rights_of(n, node) : NULL;
	const struct value *v;
	struct access lacks;

	if (r == NULL) {
		return true;
	}
	look_at_value(n, h);
	v = state_value(n->state, h->value.file);
	if (h->value.data == NULL ||
		(v != NULL && access_value(n->state, r, VERB_WRITE, v, &lacks))) {
		return true;
	}
	if (node_lives(n) && (h->saving_seq == 0 || !submit_is_under_way(n, h->saving_seq))) {
		save_value(n, h);
	}
	return false;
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
	n->caches->lent_ms = MAX(n->caches->lent_ms, h->lent_ms);
	drop_value(n, h);
	HASH_DEL(n->caches->home, h);
	free(h->holders);
	free(h);
}

/* Free the lines in use now, and leave the others to free_former(). */
void home_clear(struct node *n)
{
	struct caches *c = n->caches;

	while (c->busy != NULL) {
		line_free(n, c->busy);
	}
	while (c->home_values != NULL) {
		line_free(n, c->home_values);
	}
	c->home_work = NULL;
	if (c->home != NULL) {
		struct home_line *first = c->home;

		first->hh.tbl->tail->next = c->former_home;
		HASH_CLEAR(hh, c->home); /* leaves the entries linked */
		c->former_home = first;
	}
	LIST_FREE(c->home_lists);
	holdings_clear(n);
	c->barrier = MAX(c->barrier, c->home_index);
	c->lent_ms = 0; /* a borrower ends its loans before it lists its lines */
}

static void free_former(struct node *n, size_t count)
{
	for (struct home_line *h; count > 0 && (h = n->caches->former_home) != NULL; count--) {
		n->caches->former_home = h->hh.next;
		n->caches->counters.rebuilt++;
		free(h->holders);
		free(h);
	}
}

void home_fini(struct node *n)
{
	home_clear(n);
	free_former(n, SIZE_MAX);
}

/* --- frames out ------------------------------------------------------------------------------ */

/* A grant, with the memory that it points to. */
struct packed_grant {
	Wire__CacheGrant w;
	struct cache_value_wire value;
};

static void pack_grant(struct node *n, struct home_line *h, uint64_t to, uint64_t number,
	struct packed_grant *ret_grant)
{
	Wire__CacheGrant *w = &ret_grant->w;

	look_at_value(n, h);
	wire__cache_grant__init(w);
	w->epoch = n->caches->epoch;
	w->line = h->key;
	w->number = number;
	w->index = MAX(h->index, n->caches->barrier);
	if (h->value.data != NULL) {
		w->value = cache_value_to_wire(&h->value, &ret_grant->value);
		if (raft_config_find(node_members(n), to) == NULL) {
			w->value->author = NULL; /* only servers know tokens */
		}
	}
}

static void send_grant(struct node *n, struct home_line *h, const struct home_holder *to)
{
	struct packed_grant g;

	pack_grant(n, h, to->node, to->number, &g);
	g.w.exclusive = to->exclusive;
	node_send_frame(n, to->node, WIRE_FRAME(CACHE_GRANT, cache_grant, &g.w));
}

static void send_recall(
	struct node *n, const struct home_line *h, struct home_holder *from, bool share)
{
	Wire__CacheRecall w = WIRE__CACHE_RECALL__INIT;

	if (from->recalled_ms != 0 && n->now_ms < from->recalled_ms + RECALL_RETRY_MS) {
		return;
	}
	n->caches->counters.recalled += from->recalled_ms == 0;
	if (from->awaited_ms == 0 ||
		(from->recalled_ms != 0 &&
			n->now_ms > from->recalled_ms + UINT64_C(4) * RECALL_RETRY_MS)) {
		from->awaited_ms = n->now_ms; /* nobody has waited meanwhile */
	}
	from->recalled_ms = n->now_ms;
	node_waits_for(n, from->node, from->awaited_ms);
	w.epoch = n->caches->epoch;
	w.line = h->key;
	w.number = from->number;
	w.share = share;
	node_send_frame(n, from->node, WIRE_FRAME(CACHE_RECALL, cache_recall, &w));
}

/* --- waits for a silent node ------------------------------------------------------------------ */

/* A node that asks for a line that was recalled from it may have returned it with a value, in a
 * frame that was lost. It sends that value again only for the right that it had then. */
static bool is_in_way(const struct home_holder *o, const struct home_request *r)
{
	if (o->node == r->node) {
		return o->exclusive && o->recalled_ms != 0;
	}
	return r->change || o->exclusive;
}

/* A holder for which the first request waits; 0: none. */
static uint64_t holder_in_way(const struct home_line *h)
{
	for (size_t i = 0; i < h->n_holders; i++) {
		if (is_in_way(&h->holders[i], h->requests)) {
			return h->holders[i].node;
		}
	}
	return 0;
}

static bool knows_holders(const struct node *n, const struct home_line *h)
{
	return n->caches->rebuilt && n->caches->home_lists == NULL &&
	       client_lists_lack(n, h->key) == 0;
}

/* Has a writer been waiting for a while, and is it certain that no node can change the value? */
static bool may_lend(const struct node *n, const struct home_line *h)
{
	for (size_t i = 0; i < h->n_holders; i++) {
		if (h->holders[i].exclusive && !NODE_PLANTED(PLANT_CACHE_LENT_WRITTEN)) {
			return false;
		}
	}
	return h->requests != NULL && h->requests->change &&
	       n->now_ms >= h->since_ms + LEND_AFTER_MS && knows_holders(n, h);
}

/* The writer waits for the loan too, so a short wait gets a short loan. The borrower counts from
 * before this moment, and its clock may be slower by a tenth. */
static void lend(struct node *n, struct home_line *h, uint64_t to, const Wire__CacheWant *want)
{
	Wire__CacheLoan w = WIRE__CACHE_LOAN__INIT;
	struct packed_grant g;

	if (holder_in_way(h) != 0) {
		uint64_t ms = MIN(MIN(want->loan_ms, LOAN_MAX_MS), 2 * (n->now_ms - h->since_ms));

		h->lent_ms = MAX(h->lent_ms, n->now_ms + ms + UNMAP_MS);
	}
	if (h->lent_ms <= n->now_ms + UNMAP_MS) {
		return;
	}
	pack_grant(n, h, to, want->number, &g);
	w.grant = &g.w;
	w.sent_ms = want->sent_ms;
	w.loan_ms = (uint32_t)(h->lent_ms - UNMAP_MS - n->now_ms) * 9 / 10;
	node_send_frame(n, to, WIRE_FRAME(CACHE_LOAN, cache_loan, &w));
}

/* Readers have loans meanwhile. If one of them vanished and then got the line, the writers behind
 * it would have to wait for its session, too. */
static void put_writers_first(struct home_line *h)
{
	struct home_request *readers = NULL;
	struct home_request *r, *next;

	DL_FOREACH_SAFE (h->requests, r, next) {
		if (!r->change) {
			DL_DELETE(h->requests, r);
			DL_APPEND(readers, r);
		}
	}
	DL_CONCAT(h->requests, readers);
}

static void busy_tick(struct node *n, struct home_line *h)
{
	uint64_t unlisted = client_lists_lack(n, h->key);

	if (may_lend(n, h)) {
		put_writers_first(h);
	}
	/* Before the rebuild a member is silent, which reports show anyway. Without a lease, the
	 * line may have another home. */
	if (n->caches->rebuilt && node_lives(n)) {
		stall_report(n, h, unlisted != 0 ? unlisted : holder_in_way(h));
	}
}

/* --- grants and recalls ----------------------------------------------------------------------- */

static void queue(struct node *n, struct home_line *h)
{
	if (!h->queued) {
		h->queued = true;
		DL_APPEND2(n->caches->home_work, h, work_prev, work_next);
	}
}

static bool is_lent(const struct node *n, const struct home_line *h)
{
	return n->now_ms < h->lent_ms && !NODE_PLANTED(PLANT_CACHE_LOAN_IGNORED);
}

/* Recall the line from all holders in the way of the request. true: neither they nor loans are in
 * the way. */
static bool clear_way(struct node *n, struct home_line *h, const struct home_request *r)
{
	bool clear = !r->change || !is_lent(n, h);

	/* Backwards: a recall from this node itself may return the line at once, and the last
	 * holder then takes its place in the array. */
	for (size_t i = h->n_holders; i > 0; i--) {
		struct home_holder *o = &h->holders[i - 1];

		if (is_in_way(o, r)) {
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

	set_holder(n, h, node, r->number, r->change || (alone && !r->shares && !is_lent(n, h)));
	remove_request(n, h, r);
	n->caches->counters.granted++;
	send_grant(n, h, holder_of(h, node));
}

static void step(struct node *n, struct home_line *h)
{
	while (h->requests != NULL && knows_holders(n, h) && clear_way(n, h, h->requests) &&
		may_send_to(n, h, h->requests->node)) {
		grant(n, h, h->requests);
	}
	/* Keep a value that was returned with the line for the next grant, until main memory has
	 * it. */
	if (!h->queued && h->requests == NULL && h->n_holders == 0 && h->value.data == NULL) {
		line_free(n, h);
	}
}

void home_value_changed(struct node *n, uint64_t key)
{
	struct home_line *h = find(n, key);

	if (h != NULL && h->saving_seq != 0) {
		queue(n, h);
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
		busy_tick(n, h);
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
		if (o->number == w->number && may_send_to(n, h, from)) {
			send_grant(n, h, o); /* the grant was lost */
		}
		return;
	}
	if (r == NULL) {
		r = xcalloc(1, sizeof *r);
		if (h->requests == NULL) {
			DL_APPEND(n->caches->busy, h);
			h->since_ms = n->now_ms;
		}
		DL_APPEND(h->requests, r);
		r->node = from;
	}
	if (w->number > r->number) {
		r->number = w->number;
		r->change = w->change;
		r->shares = w->shares;
	}
	queue(n, h);
	if (w->loan_ms != 0 && may_lend(n, h) && may_send_to(n, h, from)) {
		lend(n, h, from, w);
	}
}

void home_returned(struct node *n, uint64_t from, const Wire__CacheReturn *w)
{
	struct home_line *h = find(n, w->line);
	struct home_holder *o = h != NULL ? holder_of(h, from) : NULL;

	if (o == NULL || o->number != w->number) {
		return; /* the node no longer has this right */
	}
	learn(n, h, from, w);
	if (w->share) {
		o->awaited_ms = o->exclusive ? 0 : o->awaited_ms;
		o->exclusive = false;
		o->recalled_ms = 0;
	} else {
		*o = h->holders[--h->n_holders];
	}
	queue(n, h);
}

static void drop_list(struct node *n, struct home_list *list)
{
	DL_DELETE(n->caches->home_lists, list);
	free(list);
	if (n->caches->home_lists == NULL) {
		home_rebuilt(n);
	}
}

static void forget_rights(struct node *n, uint64_t node)
{
	size_t count;
	uint64_t *keys = holdings_take(n, node, &count);

	for (size_t i = 0; i < count; i++) {
		struct home_line *h = find(n, keys[i]);
		struct home_holder *o = h != NULL ? holder_of(h, node) : NULL;

		if (o != NULL) {
			*o = h->holders[--h->n_holders];
			queue(n, h);
		}
	}
	n->caches->counters.rebuilt += count;
	free(keys);
}

void home_forget_node(struct node *n, uint64_t node)
{
	struct home_list *list, *next_list;
	struct home_line *h, *next;

	forget_rights(n, node);
	DL_FOREACH_SAFE (n->caches->busy, h, next) {
		struct home_request *r = request_of(h, node);

		if (r != NULL) {
			remove_request(n, h, r);
			queue(n, h);
		}
	}
	DL_FOREACH_SAFE (n->caches->home_lists, list, next_list) {
		if (list->node == node) {
			drop_list(n, list);
		}
	}
}

/* --- a new view ------------------------------------------------------------------------------- */

void home_listed(struct node *n, uint64_t from, const Wire__CacheHeld *w)
{
	const size_t count = w->n_shared + w->n_exclusive;
	struct home_list *list;

	n->caches->barrier = MAX(n->caches->barrier, w->index);
	if (count == 0) {
		return;
	}
	list = xmalloc(sizeof *list + count * sizeof *list->keys);
	*list = (struct home_list){
		.node = from, .number = w->number, .n_shared = w->n_shared, .n = count};
	for (size_t i = 0; i < count; i++) {
		list->keys[i] = i < w->n_shared ? w->shared[i] : w->exclusive[i - w->n_shared];
	}
	DL_APPEND(n->caches->home_lists, list);
}

void home_slice(struct node *n)
{
	struct home_list *list;

	free_former(n, CACHE_SLICE);
	for (unsigned i = 0; i < CACHE_SLICE && (list = n->caches->home_lists) != NULL; i++) {
		set_holder(n, get(n, list->keys[list->at]), list->node, list->number,
			list->at >= list->n_shared);
		n->caches->counters.rebuilt++;
		if (++list->at == list->n) {
			drop_list(n, list);
		}
	}
}

void home_rebuilt(struct node *n)
{
	struct home_line *h;

	DL_FOREACH (n->caches->busy, h) {
		queue(n, h);
	}
}
