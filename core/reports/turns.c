/*
 * turns.c - finds the candidates for a report, and chooses among them: see turns.h.
 */
#include "core/reports/turns.h"

void turns_add(struct turns *t, const void *object, struct core_name name, uint64_t order)
{
	if (t->n == t->cap) {
		t->cap = MAX(2 * t->cap, 16);
		t->at = xrealloc(t->at, t->cap * sizeof *t->at);
	}
	t->at[t->n++] = (struct turn){object, name, order};
}

void turns_fini(struct turns *t)
{
	free(t->at);
}

/* --- the choice ----------------------------------------------------------------------------- */

static int by_order(const void *a, const void *b)
{
	const struct turn *x = a, *y = b;

	return (x->order > y->order) - (x->order < y->order);
}

static int by_rank(const void *a, const void *b)
{
	const struct turn *x = a, *y = b;

	return x->rank < y->rank ? -1 : x->rank > y->rank ? 1 : by_order(a, b);
}

/* -1: the name has ended. */
static int byte_at(const struct turn *t, size_t i)
{
	return i < t->name.len ? ((const uint8_t *)t->name.bytes)[i] : -1;
}

/* The length of the common prefix. */
static size_t common(const struct turn *a, const struct turn *b)
{
	size_t len = 0;

	while (len < a->name.len && byte_at(a, len) == byte_at(b, len)) {
		len++;
	}
	return len;
}

static int by_name(const void *a, const void *b)
{
	const size_t len = common(a, b);
	const int order = byte_at(a, len) - byte_at(b, len);

	return order != 0 ? order : by_order(a, b);
}

/* Give `n` sorted names ranks among `first`, `first + step` and so on. The recursion ends when a
 * rank is so high that the step no longer matters, so it is less than 64 levels deep. */
static void take_turns(struct turn *at, size_t n, double first, double step)
{
	const size_t len = common(&at[0], &at[n - 1]);
	size_t branches = 1;

	for (size_t i = 1; i < n; i++) {
		branches += byte_at(&at[i], len) != byte_at(&at[i - 1], len);
	}
	if (branches == 1 || step > (double)INT64_MAX) {
		for (size_t i = 0; i < n; i++) {
			at[i].rank = first + (double)i * step;
		}
		return;
	}
	for (size_t from = 0, to = 1; from < n; to++) {
		if (to == n || byte_at(&at[to], len) != byte_at(&at[from], len)) {
			take_turns(at + from, to - from, first, step * (double)branches);
			first += step;
			from = to;
		}
	}
}

void turns_choose(struct turns *t, size_t max)
{
	if (t->n > max) {
		qsort(t->at, t->n, sizeof *t->at, by_name);
		take_turns(t->at, t->n, 0, 1);
		qsort(t->at, t->n, sizeof *t->at, by_rank);
		t->n = max;
		t->cut = true;
	}
	if (t->n > 1) {
		qsort(t->at, t->n, sizeof *t->at, by_order);
	}
}

/* --- the candidates ------------------------------------------------------------------------- */

/* Queues or locks. */
struct kind {
	const void *(*first)(const struct share *of);
	/* Returns the next object of the share. */
	const void *(*read)(const void *object, struct turn *ret_turn);
};

static void add_of_shares(struct turns *t, const struct state *s, const struct kind *kind,
	size_t examined, turns_filter_fn *filter, const void *arg)
{
	CLEANUP(turns_fini) struct turns next = {0}; /* of each share that has more */
	const struct share *of = NULL;

	while ((of = state_share_after(s, of)) != NULL) {
		if (kind->first(of) != NULL) {
			turns_add(&next, kind->first(of), (struct core_name){0}, 0);
		}
	}
	for (size_t i = 0; next.n > 0 && examined > 0; examined--) {
		struct turn found;

		i = i < next.n ? i : 0;
		next.at[i].object = kind->read(next.at[i].object, &found);
		if (filter(arg, found.object)) {
			turns_add(t, found.object, found.name, found.order);
		}
		if (next.at[i].object == NULL) {
			next.at[i] = next.at[--next.n];
		} else {
			i++;
		}
	}
	t->cut = t->cut || next.n > 0;
}

static const void *first_queue(const struct share *of)
{
	return of->queues;
}

static const void *read_queue(const void *object, struct turn *ret_turn)
{
	const struct queue *q = object;

	*ret_turn = (struct turn){q, {q->name, q->name_len}, q->serial};
	return q->share_next;
}

bool turns_is_listed_queue(const void *arg, const void *queue)
{
	return ((const struct queue *)queue)->of == NULL;
}

void turns_add_queues(struct turns *t, const struct state *s, size_t examined,
	turns_filter_fn *filter, const void *arg)
{
	add_of_shares(t, s, &(struct kind){first_queue, read_queue}, examined, filter, arg);
}

static const void *first_lock(const struct share *of)
{
	return of->locks;
}

static const void *read_lock(const void *object, struct turn *ret_turn)
{
	const struct lock *l = object;

	*ret_turn = (struct turn){l, {l->name, l->name_len}, l->serial};
	return l->share_next;
}

void turns_add_locks(struct turns *t, const struct state *s, size_t examined,
	turns_filter_fn *filter, const void *arg)
{
	add_of_shares(t, s, &(struct kind){first_lock, read_lock}, examined, filter, arg);
}
