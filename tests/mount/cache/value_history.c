/*
 * value_history.c - see value_history.h.
 */
#include "tests/mount/cache/value_history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *more(void *list, size_t n, size_t bytes)
{
	void *p = realloc(list, (n + 1) * bytes);

	if (p == NULL) {
		perror("value_history");
		exit(2);
	}
	return p;
}

void history_add(struct history *h, const struct event *e)
{
	if (h->n == h->cap) {
		h->cap = h->cap == 0 ? 1024 : 2 * h->cap;
		h->events = more(h->events, h->cap, sizeof(*h->events));
	}
	h->events[h->n++] = *e;
}

void history_add_behind(struct history *h, uint64_t number, uint64_t of)
{
	if (h->n_behind == h->cap_behind) {
		h->cap_behind = h->cap_behind == 0 ? 1024 : 2 * h->cap_behind;
		h->behind = more(h->behind, h->cap_behind, sizeof(*h->behind));
	}
	h->behind[h->n_behind++] = (struct behind){number, of};
}

void history_add_trouble(struct history *h, const struct trouble *t)
{
	h->troubles = more(h->troubles, h->n_troubles + 1, sizeof(*h->troubles));
	h->troubles[h->n_troubles] = *t;
	h->troubles[h->n_troubles++].first_end = UINT64_MAX;
}

void history_take(struct history *h, struct history *from)
{
	size_t i;

	for (i = 0; i < from->n; i++) {
		history_add(h, &from->events[i]);
	}
	for (i = 0; i < from->n_behind; i++) {
		history_add_behind(h, from->behind[i].number, from->behind[i].of);
	}
	history_fini(from);
}

void history_fini(struct history *h)
{
	free(h->events);
	free(h->behind);
	free(h->troubles);
	*h = (struct history){0};
}

/* --- one value ------------------------------------------------------------------------------ */

#define OPEN_MAX 512   /* operations at a time: one for each client, and some that have failed */
#define PRINTED_MAX 60 /* operations before a contradiction */

struct write {
	const struct event *e;
	struct write *of; /* log only: the record right before this one */
	bool stays;       /* log only: it is in the log at the end */
	bool is_read;
	bool is_shared;     /* it is read on another node */
	uint64_t last_read; /* when the last read of this write began */
};

struct op {
	const struct event *e;
	struct write *w; /* the write that was made or read */
	size_t slot;     /* index of value->open, while it is there */
};

/* The result of one order in which the operations so far can have taken effect. */
struct order {
	const struct write *top;       /* the current value */
	const struct write *kept;      /* the value after `trouble` */
	const struct trouble *trouble; /* loses the writes after `kept`; NULL: there are none */
	bool done[OPEN_MAX];           /* value->open[i] has taken effect */
};

struct value {
	struct history *h;
	bool log;
	struct write *writes; /* owned; sorted by number */
	size_t n;
	const struct op *open[OPEN_MAX]; /* begun, and not done in every order; NULL: free */
	size_t n_slots;                  /* the rest of `open` was never used */
	struct order *orders;            /* owned */
	size_t n_orders;
	uint64_t now;
	uint64_t last_read; /* the latest of all writes that an answer has shown so far */
};

struct moment {
	uint64_t at;
	bool end;
	struct op *op;
};

static void print_event(const struct event *e)
{
	(void)fprintf(stderr,
		"%s of %" PRIu64 ".%" PRIu64 " on node %u, %" PRIu64 " to %" PRIu64 "%s\n",
		e->write ? "write" : "read", e->number >> 32, e->number & UINT32_MAX, e->node,
		e->begin, e->end, e->synced ? ", synced" : "");
}

static bool impossible(const struct event *e, const char *why)
{
	(void)fprintf(stderr, "value %u: %s: ", e->key, why);
	print_event(e);
	return false;
}

static struct write *find(const struct value *v, uint64_t number)
{
	size_t lo = 0, hi = v->n;

	while (lo < hi) {
		size_t mid = (lo + hi) / 2;

		if (v->writes[mid].e->number < number) {
			lo = mid + 1;
		} else {
			hi = mid;
		}
	}
	return lo < v->n && v->writes[lo].e->number == number ? &v->writes[lo] : NULL;
}

/* --- losses ----------------------------------------------------------------------------------- */

/* May the trouble have come before the write-back of `e`? A paused node may have made the write
 * before the pause, and answer it afterwards. */
static bool may_lose(const struct history *h, const struct trouble *t, const struct event *e)
{
	return e->node == t->node && !e->synced && e->begin <= t->end &&
	       (e->end == UINT64_MAX || e->end + h->writeback >= t->begin);
}

/* Returns the first trouble from number `i` on that may lose `e`, or h->n_troubles. */
static size_t next_trouble(const struct history *h, size_t i, const struct event *e)
{
	while (i < h->n_troubles && !may_lose(h, &h->troubles[i], e)) {
		i++;
	}
	return i;
}

/* Counts a lost write for its trouble, unless there are several that may have lost it. */
static void note_loss(struct history *h, const struct event *e)
{
	const size_t i = next_trouble(h, 0, e);

	if (i < h->n_troubles && next_trouble(h, i + 1, e) == h->n_troubles) {
		struct trouble *t = &h->troubles[i];

		t->first_end = e->end < t->first_end ? e->end : t->first_end;
		t->last_begin = e->begin > t->last_begin ? e->begin : t->last_begin;
	}
}

/* Records are lost if they do not lead to the last one. */
static void note_lost_records(const struct value *v, const struct write *last)
{
	size_t i;

	for (; last != NULL; last = last->of) {
		v->writes[last - v->writes].stays = true;
	}
	for (i = 0; i < v->n; i++) {
		if (!v->writes[i].stays && v->writes[i].e->end != UINT64_MAX) {
			note_loss(v->h, v->writes[i].e);
		}
	}
}

/* --- orders ----------------------------------------------------------------------------------- */

/* Can `w` be lost in `t`? Any write can be kept, for which `t` is NULL. */
static bool fits(const struct value *v, const struct write *w, const struct trouble *t)
{
	return t == NULL || (may_lose(v->h, t, w->e) && !w->is_shared && w->last_read <= t->end);
}

static bool is_read_later(const struct value *v, const struct write *w)
{
	return w != NULL && w->last_read > v->now;
}

/* Reads change nothing, so each takes effect as soon as it can. */
static void set_top(const struct value *v, struct order *o, const struct write *w)
{
	size_t i;

	o->top = w;
	for (i = 0; i < v->n_slots; i++) {
		const struct op *op = v->open[i];

		o->done[i] |= op != NULL && op->w == w;
	}
}

static void add_order(struct value *v, const struct order *o)
{
	size_t i;

	for (i = 0; i < v->n_orders; i++) {
		const struct order *has = &v->orders[i];

		if (has->top == o->top && has->kept == o->kept && has->trouble == o->trouble &&
			memcmp(has->done, o->done, v->n_slots) == 0) {
			return;
		}
	}
	v->orders = more(v->orders, v->n_orders, sizeof(*o));
	v->orders[v->n_orders++] = *o;
}

/* Adds the order in which `w` comes next and is lost in `t`, if there is one. NULL: it is kept. */
static void add_write(
	struct value *v, const struct order *from, const struct write *w, const struct trouble *t)
{
	const bool replaces_top = t == NULL || from->trouble != NULL;
	struct order o;
	size_t i;

	if (!fits(v, w, t) || (from->trouble != NULL && from->trouble != t) ||
		(replaces_top ? is_read_later(v, from->top) : from->top == NULL)) {
		return;
	}
	o = *from;
	o.trouble = t;
	o.kept = t == NULL ? w : o.kept;
	/* Open writes that no later read needs go right before `w`. That rules nothing out, and
	 * spares the search all their orders. */
	for (i = 0; !v->log && i < v->n_slots; i++) {
		const struct op *op = v->open[i];

		if (op != NULL && op->e->write && !o.done[i] && !is_read_later(v, op->w) &&
			fits(v, op->w, t)) {
			set_top(v, &o, op->w);
		}
	}
	set_top(v, &o, w);
	add_order(v, &o);
}

/* Adds all orders that have one more write or loss than `o`. That is a copy, as v->orders moves. */
static void add_next_steps(struct value *v, struct order o)
{
	size_t i, t;

	for (i = 0; i < v->n_slots; i++) {
		const struct op *op = v->open[i];

		if (op != NULL && op->e->write && !o.done[i] && (!v->log || op->w->of == o.top)) {
			add_write(v, &o, op->w, NULL);
			for (t = 0; t < v->h->n_troubles; t++) {
				add_write(v, &o, op->w, &v->h->troubles[t]);
			}
		}
	}
	if (o.trouble != NULL && o.trouble->begin <= v->now && !is_read_later(v, o.top)) {
		o.trouble = NULL;
		set_top(v, &o, o.kept);
		add_order(v, &o);
	}
}

/* --- moments ---------------------------------------------------------------------------------- */

static bool is_done_in_all(const struct value *v, size_t slot)
{
	size_t i = 0;

	while (i < v->n_orders && v->orders[i].done[slot]) {
		i++;
	}
	return i == v->n_orders;
}

static bool begins(struct value *v, struct op *op)
{
	size_t i;

	while (op->slot < v->n_slots && v->open[op->slot] != NULL) {
		op->slot++;
	}
	if (op->slot == OPEN_MAX) {
		return impossible(op->e, "too many operations at a time");
	}
	if (op->e->write && v->last_read > op->e->end) {
		note_loss(v->h, op->e); /* an earlier write is read after this one */
	}
	v->n_slots += op->slot == v->n_slots;
	v->open[op->slot] = op;
	for (i = 0; i < v->n_orders; i++) {
		v->orders[i].done[op->slot] = op->w == v->orders[i].top;
	}
	return true;
}

/* Extends each order until `op` has taken effect in it, and drops those where it cannot. */
static bool ends(struct value *v, const struct op *op)
{
	size_t left = 0;
	size_t i;

	v->last_read = op->w->last_read > v->last_read ? op->w->last_read : v->last_read;
	if (v->open[op->slot] != op) {
		return true;
	}
	for (i = 0; i < v->n_orders; i++) {
		if (!v->orders[i].done[op->slot]) {
			add_next_steps(v, v->orders[i]);
		}
	}
	for (i = 0; i < v->n_orders; i++) {
		if (v->orders[i].done[op->slot]) {
			v->orders[left++] = v->orders[i];
		}
	}
	v->n_orders = left;
	for (i = 0; i < v->n_slots; i++) {
		v->open[i] = is_done_in_all(v, i) ? NULL : v->open[i];
	}
	return left > 0 || impossible(op->e, "fits into no order");
}

/* A run cannot be repeated, so this is all that remains of it. */
static void print_before(const struct value *v, const struct moment *moments, size_t last)
{
	const struct history *h = v->h;
	size_t i = last;
	size_t n = 0;

	while (i > 0 && n < PRINTED_MAX) {
		n += !moments[--i].end;
	}
	for (; i <= last; i++) {
		const struct op *op = moments[i].op;

		if (!moments[i].end) {
			print_event(op->e);
		}
		if (!moments[i].end && is_read_later(v, op->w)) {
			(void)fprintf(stderr, "  last read at %" PRIu64 "\n", op->w->last_read);
		}
	}
	for (i = 0; i < h->n_troubles; i++) {
		(void)fprintf(stderr, "trouble on node %u, %" PRIu64 " to %" PRIu64 "\n",
			h->troubles[i].node, h->troubles[i].begin, h->troubles[i].end);
	}
}

static int compare_moments(const void *a, const void *b)
{
	const struct moment *x = a;
	const struct moment *y = b;

	if (x->at != y->at) {
		return x->at < y->at ? -1 : 1;
	}
	return (int)x->end - (int)y->end;
}

static bool check_moments(struct value *v, struct op *ops, size_t n)
{
	struct moment *moments = more(NULL, 2 * n, sizeof(*moments));
	bool ok = true;
	size_t i;

	for (i = 0; i < n; i++) {
		moments[2 * i] = (struct moment){ops[i].e->begin, false, &ops[i]};
		moments[2 * i + 1] = (struct moment){ops[i].e->end, true, &ops[i]};
	}
	qsort(moments, 2 * n, sizeof(*moments), compare_moments);
	add_order(v, &(struct order){0});
	for (i = 0; ok && i < 2 * n && moments[i].at != UINT64_MAX; i++) {
		v->now = moments[i].at;
		ok = moments[i].end ? ends(v, moments[i].op) : begins(v, moments[i].op);
	}
	if (!ok) {
		print_before(v, moments, i - 1);
	} else if (v->log) {
		note_lost_records(v, v->orders[0].top);
	}
	free(v->orders);
	free(moments);
	return ok;
}

/* --- a log ------------------------------------------------------------------------------------ */

static int compare_behind(const void *a, const void *b)
{
	const struct behind *x = a;
	const struct behind *y = b;

	if (x->number != y->number) {
		return x->number < y->number ? -1 : 1;
	}
	return (x->of > y->of) - (x->of < y->of);
}

static bool find_places(struct value *v)
{
	const struct history *h = v->h;
	size_t i;

	if (h->n_behind > 0) { /* else there is no array */
		qsort(h->behind, h->n_behind, sizeof(*h->behind), compare_behind);
	}
	for (i = 0; i < h->n_behind; i++) {
		struct write *w = find(v, h->behind[i].number);
		struct write *of = find(v, h->behind[i].of);

		if (w == NULL || of == NULL || (w->of != NULL && w->of != of)) {
			(void)fprintf(stderr, "log: %" PRIu64 ".%" PRIu64 ": %s\n",
				h->behind[i].number >> 32, h->behind[i].number & UINT32_MAX,
				w == NULL || of == NULL ? "nobody has written it" : "there twice");
			return false;
		}
		w->of = of;
	}
	return true;
}

/* An answered append that no reader has seen must be lost: a trouble must explain it, and no read
 * may have ended between the append and the trouble. */
static bool is_excused(struct value *v, const struct op *ops, size_t n, const struct write *w)
{
	const size_t t = next_trouble(v->h, 0, w->e);
	size_t i;

	if (t == v->h->n_troubles) {
		return impossible(w->e, "lost");
	}
	for (i = 0; i < n; i++) {
		if (!ops[i].e->write && ops[i].e->begin > w->e->end &&
			ops[i].e->end < v->h->troubles[t].begin) {
			return impossible(w->e, "lost before there was trouble");
		}
	}
	return true;
}

/* --- all -------------------------------------------------------------------------------------- */

/* Sort by key, then by number, with the write before its reads. */
static int compare_events(const void *a, const void *b)
{
	const struct event *x = a;
	const struct event *y = b;

	if (x->key != y->key) {
		return x->key < y->key ? -1 : 1;
	}
	if (x->number != y->number) {
		return x->number < y->number ? -1 : 1;
	}
	return (int)y->write - (int)x->write;
}

/* Fills in v->writes and `ops`. */
static bool find_writes(struct value *v, struct op *ops, const struct event *from, size_t n)
{
	struct write *w = NULL;
	size_t i;

	for (i = 0; i < n; i++) {
		if (from[i].write) {
			w = &v->writes[v->n++];
			*w = (struct write){.e = &from[i]};
		} else if (w == NULL || w->e->number != from[i].number) {
			return impossible(&from[i], "nobody has written it");
		} else {
			w->is_read = true;
			w->is_shared |= from[i].node != w->e->node;
			w->last_read = from[i].begin > w->last_read ? from[i].begin : w->last_read;
		}
		ops[i] = (struct op){.e = &from[i], .w = w};
	}
	return true;
}

/* Leave out the writes that no client has read: a failed one may have happened or not, and an
 * answered append must have been lost. Returns the number of operations left. */
static size_t leave_out(struct value *v, struct op *ops, size_t n, bool *ret_ok)
{
	size_t left = 0;
	size_t i;

	for (i = 0; i < n; i++) {
		const struct write *w = ops[i].w;
		bool unseen = v->log ? w->of == NULL && w->e->number != 0 : !w->is_read;

		if (!unseen || (!v->log && w->e->end != UINT64_MAX)) {
			ops[left++] = ops[i];
		} else if (w->e->end != UINT64_MAX) {
			*ret_ok = is_excused(v, ops, n, w) && *ret_ok;
		}
	}
	return left;
}

static bool check_value(struct history *h, bool log, const struct event *from, size_t n)
{
	struct value v = {.h = h, .log = log, .writes = more(NULL, n, sizeof(*v.writes))};
	struct op *ops = more(NULL, n, sizeof(*ops));
	bool ok = find_writes(&v, ops, from, n) && (!log || find_places(&v));

	if (ok) {
		n = leave_out(&v, ops, n, &ok);
		ok = check_moments(&v, ops, n) && ok;
	}
	free(ops);
	free(v.writes);
	return ok;
}

/* The writes lost in one trouble must not span more than `writeback`: a node that cannot write back
 * for that long refuses further writes. */
static bool check_losses(const struct history *h)
{
	size_t i;

	for (i = 0; i < h->n_troubles; i++) {
		const struct trouble *t = &h->troubles[i];

		if (t->last_begin > t->first_end && t->last_begin - t->first_end > h->writeback) {
			(void)fprintf(stderr,
				"node %u: lost what it has answered for too long, %" PRIu64
				" to %" PRIu64 "\n",
				t->node, t->first_end, t->last_begin);
			return false;
		}
	}
	return true;
}

bool history_check(struct history *h, unsigned log)
{
	size_t reads = 0, failed = 0, synced = 0, losses = 0;
	size_t from, to, i;
	bool ok = true;

	qsort(h->events, h->n, sizeof(*h->events), compare_events);
	for (from = 0; from < h->n; from = to) {
		for (to = from; to < h->n && h->events[to].key == h->events[from].key; to++) {
			reads += !h->events[to].write;
			failed += h->events[to].end == UINT64_MAX;
			synced += h->events[to].synced;
		}
		ok = check_value(h, h->events[from].key == log, &h->events[from], to - from) && ok;
	}
	for (i = 0; i < h->n_troubles; i++) {
		losses += h->troubles[i].first_end != UINT64_MAX;
	}
	(void)printf("reads %zu writes %zu synced %zu failed %zu; lost something %zu times\n",
		reads, h->n - reads, synced, failed, losses);
	return check_losses(h) && ok;
}
