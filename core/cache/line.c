/*
 * line.c - lines that this node has, asks for, and gives back.
 *
 * Events only update the line and put it on the work list; line_step() then decides what to do. So
 * a grant, its use and its recall can arrive in one turn, in any order.
 */
#include <utlist.h>

#include "core/cache/internal.h"
#include "core/plant.h"

/* A frame was lost, or the home waits for another node: asking again costs little. */
#define RETRY_MS 200
/* The first time: the home ignores what is of a view that it does not know yet. */
#define RETRY_FIRST_MS 20
/* By then, a node that was only paused has a new session. Arbitrary. */
#define REJOINS_MS 1000

struct cache_line *line_find(const struct node *n, uint64_t key)
{
	return TABLE_FIND(n->caches->lines_by_key, key);
}

struct cache_line *line_get(struct node *n, uint64_t key)
{
	struct cache_line *l = line_find(n, key);

	if (l == NULL) {
		l = TABLE_NEW(n->caches->lines_by_key, key, key);
		l->index = state_index(n->state); /* this node may have written the value before */
		l->bytes = CACHE_LINE_OVERHEAD;
		l->used_ms = n->now_ms;
		DL_APPEND(n->caches->lines, l);
		n->caches->n_lines++;
		n->caches->bytes += l->bytes;
	}
	return l;
}

static void set_bytes(struct node *n, struct cache_line *l, uint64_t bytes)
{
	n->caches->bytes += bytes - l->bytes;
	l->bytes = bytes;
}

static void line_free(struct node *n, struct cache_line *l)
{
	ASSERT(l->images == NULL);
	ASSERT(l->keeps == NULL);
	ASSERT(l->copy == NULL);
	set_bytes(n, l, 0);
	if (n->caches->unsorted == l) {
		n->caches->unsorted = l->hh.next;
	}
	HASH_DEL(n->caches->lines_by_key, l);
	DL_DELETE(n->caches->lines, l);
	n->caches->n_lines--;
	free(l);
}

void line_queue(struct node *n, struct cache_line *l)
{
	if (!l->queued) {
		l->queued = true;
		DL_APPEND2(n->caches->work, l, work_prev, work_next);
	}
}

void line_used(struct node *n, struct cache_line *l, uint64_t bytes)
{
	if (l->next != NULL) {
		DL_DELETE(n->caches->lines, l);
		DL_APPEND(n->caches->lines, l);
	}
	l->used_ms = n->now_ms;
	set_bytes(n, l, CACHE_LINE_OVERHEAD + bytes);
}

bool line_reads(const struct node *n, const struct cache_line *l)
{
	return (l->held != CORE_CACHE_INVALID || n->now_ms < l->loan.until_ms) && !l->unsure &&
	       !l->sealed && node_lives(n) &&
	       (state_index(n->state) >= l->index || NODE_PLANTED(PLANT_CACHE_NO_BARRIER));
}

bool line_writes(const struct node *n, const struct cache_line *l)
{
	return l->held == CORE_CACHE_EXCLUSIVE && l->keeps == NULL && !l->leaving &&
	       l->pinned == NULL && line_reads(n, l);
}

/* --- frames to the home ----------------------------------------------------------------------- */

static void ask(struct node *n, struct cache_line *l, bool change)
{
	uint64_t home = cache_home_of(n, l->key);
	Wire__CacheWant w = WIRE__CACHE_WANT__INIT;

	if (l->want == 0 || l->want_change != change) {
		l->want = ++n->caches->last_number;
		l->retry_ms = RETRY_FIRST_MS;
		l->want_change = change;
		n->caches->counters.misses++;
	}
	l->asked_ms = n->now_ms;
	w.epoch = state_epoch(n->state);
	w.line = l->key;
	w.number = l->want;
	w.change = change;
	/* Readers must wait for a silent node that has a line alone, as it may have written. A name
	 * that is missing is likely to be created next. */
	w.shares = n->o.client && !ops_miss_name(n, l);
	loan_ask(n, l, &w);
	if (home != 0) {
		node_send_frame(n, home, WIRE_FRAME(CACHE_WANT, cache_want, &w));
	}
}

bool line_ask_ahead(struct node *n, uint64_t key, bool change)
{
	struct cache_line *l = line_find(n, key);

	if (l != NULL &&
		(l->want != 0 || l->leaving || l->unsure || l->held == CORE_CACHE_EXCLUSIVE ||
			(l->held == CORE_CACHE_SHARED && !change))) {
		return true;
	}
	if (!node_lives(n) || !node_may_use(n, USE_LINE, key)) {
		return false;
	}
	ask(n, line_get(n, key), change);
	return true;
}

void line_ask_again(struct node *n, struct cache_line *l)
{
	if (l->want != 0 && node_lives(n)) {
		ask(n, l, l->want_change);
	}
}

/* `index`: where main memory is complete, except for `along`, which may be NULL. */
static void give_back(struct node *n, uint64_t key, uint64_t number, bool share, uint64_t index,
	const struct cache_image *along)
{
	uint64_t home = cache_home_of(n, key);
	Wire__CacheReturn w = WIRE__CACHE_RETURN__INIT;
	struct cache_value_wire value;

	w.epoch = state_epoch(n->state);
	w.line = key;
	w.number = number;
	w.share = share;
	w.index = index;
	if (along != NULL) {
		w.value = cache_value_to_wire(&along->is, &value);
	}
	if (home != 0) {
		node_send_frame(n, home, WIRE_FRAME(CACHE_RETURN, cache_return, &w));
	}
}

/* --- frames from the home --------------------------------------------------------------------- */

void line_received(struct node *n, struct cache_line *l, const Wire__CacheGrant *w)
{
	l->index = MAX(l->index, w->index);
	if (w->value != NULL) {
		image_received(n, l, w->value);
	}
	line_queue(n, l);
}

void line_granted(struct node *n, const Wire__CacheGrant *w)
{
	struct cache_line *l = line_find(n, w->line);

	if (l == NULL || l->want != w->number || n->lease.session == 0) {
		return; /* the home learns that when it recalls the line */
	}
	loan_replace(n, l);
	l->want = 0;
	l->held = w->exclusive ? CORE_CACHE_EXCLUSIVE : CORE_CACHE_SHARED;
	l->number = w->number;
	l->changed_ms = l->want_change ? n->now_ms : 0;
	l->recall = RECALL_NOT;
	l->leaving = false;
	l->served = false;
	l->was_read = false;
	line_received(n, l, w);
}

void line_recalled(struct node *n, const Wire__CacheRecall *w)
{
	struct cache_line *l = line_find(n, w->line);
	/* Counts only if the line is not held: this node has returned it, and the home did not get
	 * the frame. */
	bool returned = l != NULL && l->number == w->number;
	const struct cache_image *along = NULL; /* returned with the line, if any */

	if (n->lease.session == 0) {
		return; /* our commands may still get into the log */
	}
	if (l != NULL && l->want == w->number) {
		/* The grant was lost. The recall is for all that this node has of the line. */
		l->want = 0;
		l->number = l->held != CORE_CACHE_INVALID ? w->number : l->number;
		line_queue(n, l);
	}
	if (l == NULL || l->held == CORE_CACHE_INVALID || l->number != w->number) {
		if (!returned || images_leave(n, l, false, &along)) { /* else the home asks again */
			give_back(n, w->line, w->number, false, state_index(n->state), along);
		}
		return;
	}
	l->recall = MAX(l->recall, w->share ? RECALL_SHARE : RECALL_ALL);
	line_queue(n, l);
}

/* --- returns ---------------------------------------------------------------------------------- */

/* Ask the kernel to drop all that it caches of the line. true: it caches nothing. */
static bool drop_keeps(struct node *n, struct cache_line *l)
{
	struct core_keep *k = l->keeps;

	if (NODE_PLANTED(PLANT_CACHE_KERNEL_UNTOLD)) {
		return true;
	}
	while (k != NULL) {
		if (k->dropping) {
			k = k->next;
			continue;
		}
		k->dropping = true;
		n->caches->counters.dropped++;
		n->listener.cache_drop(n->listener.ctx, k);
		k = l->keeps; /* the call may have dropped it at once */
	}
	return l->keeps == NULL;
}

void line_lapsed(struct node *n, struct cache_line *l)
{
	l->unsure = l->keeps != NULL;
	l->retry_ms = RETRY_FIRST_MS;
	bytes_set_aside(l);
	ops_watched(n, l);
	(void)drop_keeps(n, l); /* the line is `unsure` until the kernel has dropped them */
	line_queue(n, l);
}

static void count_recall(struct node *n, const struct cache_line *l)
{
	struct cache_counters *count = &n->caches->counters;

	count->shared += l->recall == RECALL_SHARE;
	count->evicted += l->recall == RECALL_EVICT;
	count->invalidated += l->recall == RECALL_ALL;
}

static void leave(struct node *n, struct cache_line *l)
{
	bool share = l->recall == RECALL_SHARE;
	bool again = l->recall == RECALL_ALL && l->was_read && l->want == 0 && !n->stopping;
	bool unchanged = l->recall == RECALL_EVICT;
	const struct cache_image *along;

	l->leaving = true;
	if ((!share && !drop_keeps(n, l)) ||
		!images_leave(n, l, l->recall == RECALL_EVICT, &along)) {
		return; /* the line is queued again when that has happened */
	}
	count_recall(n, l);
	l->held = share ? CORE_CACHE_SHARED : CORE_CACHE_INVALID;
	l->recall = RECALL_NOT;
	l->leaving = false;
	if (!share) {
		(unchanged ? bytes_set_aside : bytes_forget)(l);
		ops_watched(n, l);
	}
	give_back(n, l->key, l->number, share, l->index, along);
	if (again) {
		ask(n, l, false); /* for the next read, which then finds the new value here */
	}
	if (NODE_PLANTED(PLANT_CACHE_COPY_FORGOTTEN) && !share && l->images != NULL) {
		image_drop(n, l->images, ST_OK);
	}
}

/* --- the next step of a line ------------------------------------------------------------------ */

static bool is_idle(const struct cache_line *l)
{
	return l->held == CORE_CACHE_INVALID && l->want == 0 && l->waits == NULL &&
	       l->watches == NULL && l->n_answering == 0 && l->keeps == NULL && l->pinned == NULL &&
	       l->images == NULL && l->copy == NULL && l->loan.until_ms == 0;
}

bool line_is_wanted(const struct cache_line *l, bool change)
{
	const struct core_cache_op *op;

	DL_FOREACH2 (l->waits, op, wait_next) {
		if (op->change == change) {
			return true;
		}
	}
	return false;
}

/* This node has the line for a change, which waits until the kernel has dropped its pages. */
static bool is_about_to_change(const struct cache_line *l)
{
	return l->held == CORE_CACHE_EXCLUSIVE && line_is_wanted(l, true);
}

/* An operation waits, and this node's right to the line is not enough for it. */
static void ask_for_more(struct node *n, struct cache_line *l)
{
	bool change = line_is_wanted(l, true);

	if (l->want != 0 && l->want_change >= change) {
		if (n->now_ms >= l->asked_ms + l->retry_ms) {
			l->retry_ms = MIN(2 * l->retry_ms, RETRY_MS);
			line_ask_again(n, l);
		}
		return;
	}
	if (l->leaving || l->unsure || !node_lives(n)) {
		return;
	}
	if (change && l->held == CORE_CACHE_EXCLUSIVE) {
		(void)drop_keeps(n, l); /* none: the change waits for something else */
	} else if ((l->held == CORE_CACHE_INVALID || change) && node_may_use(n, USE_LINE, l->key)) {
		ask(n, l, change);
	}
}

/* The line was granted for a change, which waits for the kernel to drop its pages. That is soon
 * over; if the line were given back before, this node would ask for it again, and so on for
 * ever. */
static bool is_due_a_change(const struct cache_line *l)
{
	return !l->served && l->keeps != NULL && is_about_to_change(l);
}

/* The line was granted for a read, and the bytes are being fetched. */
static bool is_due_bytes(const struct node *n, const struct cache_line *l)
{
	return !l->served && l->waits != NULL && bytes_are_coming(n, l);
}

static void line_step(struct node *n, struct cache_line *l)
{
	bool held_back = images_are_held(l);

	if ((l->held != CORE_CACHE_INVALID || l->loan.until_ms != 0) &&
		state_index(n->state) < l->index && !NODE_PLANTED(PLANT_CACHE_NO_BARRIER)) {
		l->queued = true;
		DL_APPEND2(n->caches->late, l, work_prev, work_next);
		return;
	}
	if (l->waits != NULL && (l->recall == RECALL_NOT || !l->served || held_back)) {
		ops_serve(n, l);
		bytes_told(l);
	}
	if (l->pinned != NULL) {
		op_pinned_step(n, l->pinned);
	}
	if (l->recall != RECALL_NOT && !held_back && l->n_answering == 0 && l->pinned == NULL &&
		!is_due_a_change(l) && !is_due_bytes(n, l)) {
		leave(n, l);
	}
	if (l->waits != NULL) {
		ask_for_more(n, l);
	}
	if (!l->queued && is_idle(l)) {
		line_free(n, l);
	}
}

void lines_late(struct node *n)
{
	DL_CONCAT2(n->caches->work, n->caches->late, work_prev, work_next);
	n->caches->late = NULL;
}

void lines_turn(struct node *n)
{
	struct caches *c = n->caches;
	struct cache_line *l;

	while ((l = c->work) != NULL) {
		DL_DELETE2(c->work, l, work_prev, work_next);
		l->queued = false;
		line_step(n, l);
	}
}

/* --- eviction --------------------------------------------------------------------------------- */

#define EVICT_PER_TURN 256 /* arbitrary: a turn stays short */

bool line_is_spare(const struct cache_line *l)
{
	return l->held != CORE_CACHE_INVALID && l->recall == RECALL_NOT && l->waits == NULL &&
	       l->watches == NULL && l->want == 0 && l->n_answering == 0 && l->pinned == NULL;
}

void lines_evict(struct node *n)
{
	struct cache_line *l = n->caches->lines;

	for (unsigned i = 0; l != NULL && i < EVICT_PER_TURN && node_lives(n); i++) {
		struct cache_line *next = l->next;

		if (n->caches->bytes <= n->o.cache_size && n->caches->n_lines <= CACHE_LINES_MAX) {
			return;
		}
		if (line_is_spare(l)) {
			l->recall = RECALL_EVICT;
			set_bytes(n, l, 0);
			line_queue(n, l);
		} else if (l->held == CORE_CACHE_INVALID && l->want == 0 && l->copy != NULL &&
			   l->loan.until_ms == 0) {
			bytes_forget(l); /* they were set aside */
			set_bytes(n, l, 0);
			line_queue(n, l);
		} else if (l->watches != NULL) { /* else thousands of them would hide the others */
			DL_DELETE(n->caches->lines, l);
			DL_APPEND(n->caches->lines, l);
		}
		l = next;
	}
}

/* --- views and sessions ----------------------------------------------------------------------- */

/* Lines are kept, and listed to their homes (sync.c). Requests are sent again. */
void lines_view_changed(struct node *n)
{
	struct cache_line *l;

	n->caches->held = ++n->caches->last_number;
	DL_FOREACH (n->caches->lines, l) {
		if (!line_is_spare(l)) {
			line_queue(n,
				l); /* asks again, or frees a line that was requested in advance */
		}
		l->number = n->caches->held;
		l->want = 0;
		l->recall = RECALL_NOT;
		l->leaving = false;
	}
}

void lines_session_lost(struct node *n)
{
	struct cache_line *l, *next;

	DL_FOREACH_SAFE (n->caches->lines, l, next) {
		l->held = CORE_CACHE_INVALID;
		l->want = 0;
		l->recall = RECALL_NOT;
		l->leaving = false;
		bytes_forget(l);
		line_lapsed(n, l);
	}
}

void lines_shutdown(struct node *n)
{
	struct cache_line *l;

	DL_FOREACH (n->caches->lines, l) {
		(void)drop_keeps(n, l); /* caches_are_closed() waits for this */
	}
}

void lines_fini(struct node *n)
{
	struct cache_line *l, *next;

	DL_FOREACH_SAFE (n->caches->lines, l, next) {
		l->keeps = NULL; /* owned by the front-end */
		copy_free(TAKE(l->copy));
		line_free(n, l);
	}
}

/* --- the kernel's pages ----------------------------------------------------------------------- */

/* The line of a value, if this node may read it; or NULL. */
static struct cache_line *readable_line(const struct node *n, const struct value *v)
{
	struct cache_line *l = v != NULL && v->dir != NULL ? line_find(n, cache_key_of(v)) : NULL;

	return l != NULL && line_reads(n, l) ? l : NULL;
}

/* Callers that wait to change the value go first, unless they still wait for other nodes. */
static bool add_keep(struct node *n, struct cache_line *l, struct core_keep *k)
{
	if (k->line != NULL) {
		return k->line == l; /* the kernel will drop it before anything changes */
	}
	if (l->pinned != NULL || (l != n->caches->answering &&
					 (l->recall >= RECALL_EVICT || is_about_to_change(l)))) {
		return false;
	}
	k->line = l;
	DL_APPEND(l->keeps, k);
	n->caches->n_keeps++;
	return true;
}

bool core_cache_keep(struct core *c, struct core_keep *k, uint64_t file)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);
	const struct cache_image *im = image_find(n, file);
	struct cache_line *l = readable_line(n, v);

	if (l == NULL || k->dropping || n->stopping) {
		return false;
	}
	if (k->cached) {
		return k->line == l;
	}
	if (bytes_here(l, v) == NULL && im == NULL) {
		return false; /* READs could not be answered while the kernel drops it */
	}
	if (v->rare->hidden != 0 &&
		(v->rare->hidden != n->lease.session || im == NULL || !im->show)) {
		return false; /* a restart of its creator's node removes it, without a recall */
	}
	k->cached = !core_cache_reads_through(c, file) && add_keep(n, l, k);
	return k->cached;
}

bool core_cache_track(struct core *c, struct core_keep *k, uint64_t file)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);
	struct cache_line *l = readable_line(n, v);

	if (value_is_closed(n, v)) {
		return true; /* the kernel gets no bytes, and keeps no attributes */
	}
	/* A process that is about to end must get rid of all that it tracks. */
	return l != NULL && (n->stopping || n->draining || add_keep(n, l, k));
}

bool core_cache_is_on_loan(struct core *c, uint64_t file)
{
	struct node *n = node_of_core(c);
	const struct cache_line *l =
		n->caches->borrowed != NULL ? readable_line(n, state_value(n->state, file)) : NULL;

	return l != NULL && l->loan.until_ms != 0;
}

bool core_cache_is_left(struct core *c)
{
	return node_of_core(c)->draining;
}

void core_cache_dropped(struct core *c, struct core_keep *k)
{
	struct node *n = node_of_core(c);
	struct cache_line *l = k->line;

	if (l == NULL) {
		return;
	}
	DL_DELETE(l->keeps, k);
	n->caches->n_keeps--;
	*k = (struct core_keep){0};
	l->unsure = l->unsure && l->keeps != NULL;
	loan_dropped(n, l);
	line_queue(n, l);
}

bool core_cache_is_cut_off(struct core *c)
{
	const struct node *n = node_of_core(c);

	return !node_lives(n) && n->now_ms >= n->lease.lost_ms + REJOINS_MS;
}

uint64_t core_cache_lease_end_ms(struct core *c)
{
	const struct node *n = node_of_core(c);

	return node_lives(n) ? n->lease.end_ms : 0;
}
