/*
 * removals.c - which messages have left a queue without being done.
 *
 * A message that is gone leaves no other trace, and its sender must not take it for done. So a
 * queue keeps the public ids of those that a user has removed, and of dead letters that have left
 * NAME@dead by any way but a requeue. The ids of one push form one range. When the table is full,
 * the queue forgets the lower half, and the fate of all gone messages up to there is unknown.
 * So is the fate of an id below the first one that the queue has had, or above the last one.
 *
 * The restore of a backup skips entries of the log, in which the old cluster may have pushed jobs.
 * Their ids are one range too, with an unknown fate. Its size tells it from the ids of a push.
 *
 * No command depends on this table, so nodes of older releases, which have none, agree on all else.
 */
#include "core/state/internal.h"

/* The index of the first range that ends at `id` or later. */
static size_t range_from(const struct removals *r, uint64_t id)
{
	size_t low = 0, high = r->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (r->ranges[middle].last < id) {
			low = middle + 1;
		} else {
			high = middle;
		}
	}
	return low;
}

/* Does it have all ids of an entry? */
static bool is_skipped(struct removed_range range)
{
	return (range.last - range.first + 1) >> QUEUE_ID_SHIFT != 0;
}

enum queue_fate queue_fate_of(const struct queue *q, uint64_t public_id)
{
	const struct removals *r = &q->removals;
	const size_t at = range_from(r, public_id);

	if (at < r->n && r->ranges[at].first <= public_id) {
		return is_skipped(r->ranges[at]) ? QUEUE_FATE_UNKNOWN : QUEUE_FATE_REMOVED;
	}
	if (public_id < MAX(r->known_from, r->first_id) || public_id >= r->end_id) {
		return QUEUE_FATE_UNKNOWN;
	}
	return QUEUE_FATE_DONE;
}

void removals_widen(struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id)
{
	struct removals *r = &q->removals;

	queue_touch(s, q);
	r->first_id = r->end_id == 0 ? first_id : MIN(r->first_id, first_id);
	r->end_id = MAX(r->end_id, last_id + 1);
}

static void erase(struct removals *r, size_t at, size_t n)
{
	r->n -= n;
	memmove(r->ranges + at, r->ranges + at + n, (r->n - at) * sizeof *r->ranges);
}

static void insert(struct removals *r, size_t at, uint64_t id)
{
	if (r->n == r->cap) {
		r->cap = MIN(2 * r->cap + 1, REMOVALS_MAX);
		r->ranges = xrealloc(r->ranges, r->cap * sizeof *r->ranges);
	}
	memmove(r->ranges + at + 1, r->ranges + at, (r->n++ - at) * sizeof *r->ranges);
	r->ranges[at] = (struct removed_range){id, id};
}

static void add(struct removals *r, uint64_t id)
{
	const size_t at = range_from(r, id - 1);

	if (at == r->n || r->ranges[at].first > id + 1) {
		insert(r, at, id);
	} else if (at + 1 < r->n && r->ranges[at + 1].first == id + 1) {
		r->ranges[at].last = r->ranges[at + 1].last;
		erase(r, at + 1, 1);
	} else {
		r->ranges[at].first = MIN(r->ranges[at].first, id);
		r->ranges[at].last = MAX(r->ranges[at].last, id);
	}
	if (r->n == REMOVALS_MAX) {
		r->known_from = MAX(r->known_from, r->ranges[r->n / 2 - 1].last + 1);
		erase(r, 0, r->n / 2);
	}
}

/* The table of NAME, which the caller may change, for NAME, NAME@delayed or NAME@dead. NULL: an
 * older release has left dead letters without their queue. */
static struct removals *table_of(struct state *s, const struct queue *place)
{
	struct queue *q = queue_find(s, place->name, strcspn(place->name, "@"));

	if (q == NULL) {
		return NULL;
	}
	queue_touch(s, q);
	return &q->removals;
}

void removals_add(struct state *s, const struct queue *place, uint64_t id)
{
	struct removals *r = table_of(s, place);

	if (r != NULL) {
		add(r, queue_public_id(place, id));
	}
}

static int by_public_id(const struct label *a, const struct label *b)
{
	return (a->public_id > b->public_id) - (a->public_id < b->public_id);
}

/* Each message that has died has a label, which is in memory even if the message is not. */
void removals_add_dead(struct state *s, struct queue *dead)
{
	HASH_SRT(hh_public, dead->labels_by_public_id, by_public_id); /* the same on all nodes */
	for (const struct label *l = dead->labels_by_public_id; l != NULL; l = l->hh_public.next) {
		removals_add(s, dead, l->id);
	}
}

void removals_doubt(struct state *s, const struct queue *place, uint64_t last_id)
{
	struct removals *r = table_of(s, place);

	if (r != NULL) {
		r->known_from =
			MAX(r->known_from, MIN(last_id + 1, (s->index + 1) << QUEUE_ID_SHIFT));
	}
}

void state_skip_lost(struct state *s, uint64_t index)
{
	for (struct queue *q = s->queues; q != NULL; q = q->next) {
		struct removals *r = &q->removals;

		queue_touch(s, q);
		add(r, (s->index + 1) << QUEUE_ID_SHIFT);
		r->ranges[r->n - 1].last = ((index + 1) << QUEUE_ID_SHIFT) - 1;
	}
	state_skip(s, index);
}

void removals_to_wire(const struct removals *r, Wire__SnapRemovals *ret_w)
{
	wire__snap_removals__init(ret_w);
	ret_w->known_from = r->known_from;
	ret_w->tells_ids = true;
	ret_w->first_id = r->first_id;
	ret_w->end_id = r->end_id;
	ret_w->n_bounds = 2 * r->n;
	ret_w->bounds = xcalloc(ret_w->n_bounds, sizeof *ret_w->bounds);
	for (size_t i = 0; i < r->n; i++) {
		ret_w->bounds[2 * i] = r->ranges[i].first;
		ret_w->bounds[2 * i + 1] = r->ranges[i].last;
	}
}

bool removals_restore(const struct state *s, struct removals *r, const Wire__SnapRemovals *w)
{
	const uint64_t end_id = (s->index + 1) << QUEUE_ID_SHIFT;

	r->end_id = end_id;
	if (w == NULL) { /* an older release has written the snapshot */
		r->known_from = end_id;
		return true;
	}
	if (w->n_bounds % 2 != 0 || w->n_bounds / 2 >= REMOVALS_MAX) {
		return false;
	}
	r->known_from = w->known_from;
	if (w->tells_ids) {
		r->first_id = w->first_id;
		r->end_id = w->end_id;
	}
	for (const uint64_t *b = w->bounds; r->n < w->n_bounds / 2; b += 2) {
		if (b[0] > b[1] || b[1] >= end_id || (r->n > 0 && b[0] <= b[-1] + 1)) {
			return false;
		}
		insert(r, r->n, b[0]);
		r->ranges[r->n - 1].last = b[1];
	}
	return true;
}
