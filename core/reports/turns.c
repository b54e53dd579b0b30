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

/* A candidate while it gets its rank. Comparison sorts would take most of a report's time. */
struct entry {
	const uint8_t *name;
	uint32_t len;
	uint32_t place; /* in turns.at */
};

struct ranking {
	struct entry *spare; /* room for all entries */
	uint64_t *ranks;     /* by place */
};

#define BRANCHES 257u
#define PREFETCH_NAMES 8u /* arbitrary */

/* 0: the name has ended. */
static unsigned branch_of(const struct entry *e, size_t depth)
{
	return depth < e->len ? e->name[depth] + 1u : 0;
}

/* The length of the common prefix, which is `known` at least. */
static size_t common(const struct entry *at, size_t n, size_t known)
{
	size_t len = at->len;

	for (size_t i = 1; i < n && len > known; i++) {
		size_t same = known;

		while (same < len && branch_of(&at[i], same) == branch_of(at, same)) {
			same++;
		}
		len = same;
	}
	return len;
}

/* Sort by the byte at `depth`, and keep the order otherwise. Returns the number of branches. */
static size_t branch(struct entry *at, size_t n, size_t depth, struct entry *spare)
{
	uint32_t next[BRANCHES] = {0}, sum = 0;
	unsigned lowest = BRANCHES, highest = 0;
	size_t branches = 0;

	for (size_t i = 0; i < n; i++) {
		const unsigned b = branch_of(&at[i], depth);

		branches += next[b]++ == 0;
		lowest = MIN(lowest, b);
		highest = MAX(highest, b);
	}
	for (unsigned b = lowest; b <= highest; b++) {
		sum += next[b];
		next[b] = sum - next[b];
	}
	memcpy(spare, at, n * sizeof *at);
	for (size_t i = 0; i < n; i++) {
		at[next[branch_of(&spare[i], depth)]++] = spare[i];
	}
	return branches;
}

static uint64_t add_or_max(uint64_t a, uint64_t b)
{
	return a + MIN(b, UINT64_MAX - a);
}

/* Give `n` names, whose first `depth` bytes are equal, ranks among `first`, `first + step` and so
 * on. The step at least doubles with each level, so the recursion is less than 64 levels deep. */
static void take_turns(const struct ranking *r, struct entry *at, size_t n, size_t depth,
	uint64_t first, uint64_t step)
{
	size_t branches = 1;

	if (n > 1 && step <= UINT64_MAX / BRANCHES) {
		depth = common(at, n, depth);
		branches = branch(at, n, depth, r->spare);
	}
	if (branches == 1) {
		for (size_t i = 0; i < n; i++, first = add_or_max(first, step)) {
			r->ranks[at[i].place] = first;
		}
		return;
	}
	for (size_t from = 0, to = 1; from < n; to++) {
		if (to == n || branch_of(&at[to], depth) != branch_of(&at[from], depth)) {
			take_turns(r, at + from, to - from, depth, first, step * branches);
			first = add_or_max(first, step);
			from = to;
		}
	}
}

static size_t count_below(const uint64_t *ranks, size_t n, uint64_t bound)
{
	size_t count = 0;

	for (size_t i = 0; i < n; i++) {
		count += ranks[i] < bound;
	}
	return count;
}

/* Keep the `max` candidates with the lowest ranks, in their order. */
static void keep_lowest(struct turns *t, const uint64_t *ranks, size_t max)
{
	uint64_t last = 0, bits = 0; /* `last`: the highest rank with at most `max` below it */
	size_t kept = 0, ties;

	for (size_t i = 0; i < t->n; i++) {
		bits |= ranks[i];
	}
	for (uint64_t bit = UINT64_C(1) << 63; bit != 0; bit >>= 1) {
		if (bit <= bits && count_below(ranks, t->n, last | bit) <= max) {
			last |= bit;
		}
	}
	ties = max - count_below(ranks, t->n, last);
	for (size_t i = 0; i < t->n; i++) {
		const bool is_tie = ranks[i] == last && ties > 0;

		if (ranks[i] < last || is_tie) {
			t->at[kept++] = t->at[i];
			ties -= is_tie;
		}
	}
	t->n = kept;
}

static void cut(struct turns *t, size_t max)
{
	CLEANUP(freep) struct entry *entries = xmalloc(2 * t->n * sizeof *entries);
	CLEANUP(freep) uint64_t *ranks = xcalloc(t->n, sizeof *ranks);
	CLEANUP(freep) uint8_t *names = NULL;
	size_t bytes = 0;
	uint8_t *to;

	for (size_t i = 0; i < t->n; i++) {
		bytes += t->at[i].name.len;
	}
	/* The names lie all over the heap, and each is read many times. */
	to = names = xmalloc(bytes + 1);
	for (size_t i = 0; i < t->n; i++) {
		const struct core_name name = t->at[i].name;

		__builtin_prefetch(t->at[MIN(i + PREFETCH_NAMES, t->n - 1)].name.bytes);
		entries[i] = (struct entry){to, (uint32_t)name.len, (uint32_t)i};
		to = name.len > 0 ? mempcpy(to, name.bytes, name.len) : to;
	}
	take_turns(&(struct ranking){entries + t->n, ranks}, entries, t->n, 0, 0, 1);
	keep_lowest(t, ranks, max);
	t->cut = true;
}

void turns_choose(struct turns *t, size_t max)
{
	size_t sorted = 1;

	while (sorted < t->n && t->at[sorted - 1].order <= t->at[sorted].order) {
		sorted++;
	}
	if (sorted < t->n) {
		qsort(t->at, t->n, sizeof *t->at, by_order);
	}
	if (t->n > max) {
		cut(t, max);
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
