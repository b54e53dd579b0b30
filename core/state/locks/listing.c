/*
 * listing.c - walks the locks while locks are created and freed.
 *
 * A listing (a readdir of locks/) remembers a serial between its steps, but the lock with that
 * serial may be freed in between. So for the last few listings the state remembers the position in
 * the list, and corrects it when a lock leaves the list.
 */
#include "core/state/internal.h"

static struct lock *step(const struct state *s, const struct lock *from)
{
	return from != NULL ? from->next : s->locks;
}

/* Get the position for `serial`. If no listing has stopped there, the least recently used position
 * is replaced. */
static struct listing *listing_at(struct state *s, uint64_t serial)
{
	struct listing *unused = &s->listings[0];
	struct listing place = {.serial = serial};
	const struct lock *next;
	uint64_t best = 0;

	for (size_t i = 0; i < LISTINGS_MAX; i++) {
		struct listing *l = &s->listings[i];

		if (l->serial == serial) {
			return l;
		}
		if (l->serial < serial && l->serial > best) {
			best = l->serial;
			place.lock = l->lock;
		}
		if (l->used < unused->used) {
			unused = l;
		}
	}
	while ((next = step(s, place.lock)) != NULL && next->serial <= serial) {
		place.lock = step(s, place.lock);
	}
	*unused = place;
	return unused;
}

const struct lock *state_lock_after(const struct state *s, uint64_t serial)
{
	/* Positions are not part of the state: they change only the time that a call takes. */
	struct state *memo = (struct state *)(uintptr_t)s;
	struct listing *l;
	struct lock *next;

	if (s->locks == NULL || serial >= s->locks->prev->serial) {
		return NULL; /* the head's prev is the tail */
	}
	l = listing_at(memo, serial);
	next = step(s, l->lock);
	ASSERT(next != NULL);
	*l = (struct listing){.serial = next->serial, .lock = next, .used = ++memo->listing_clock};
	return next;
}

void listing_forget(struct state *s, const struct lock *l)
{
	for (size_t i = 0; i < LISTINGS_MAX; i++) {
		if (s->listings[i].lock == l) {
			s->listings[i].lock = l == s->locks ? NULL : l->prev;
		}
	}
}
