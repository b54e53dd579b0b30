/*
 * waiters.c - counts each waiter of a counting lock once, for problems, charts and metrics.
 */
#include "core/reports/waiters.h"

#define FIRST_SLOT ".1"
/* Awaited locks that waiters_total() examines: there may be a million. On the others, each request
 * counts. */
#define EXAMINED_MAX 20000u

/* Could the lock be the second slot of a counting lock, or a later one? */
static bool is_named_like_later_slot(const struct lock *l)
{
	size_t at = l->name_len;

	while (at > 0 && l->name[at - 1] >= '0' && l->name[at - 1] <= '9') {
		at--;
	}
	if (at == 0 || at == l->name_len || l->name[at - 1] != '.') {
		return false;
	}
	return l->name_len - at > 1 || l->name[at] != '1';
}

struct waiters waiters_of_lock(const struct lock *l)
{
	struct waiters w = {.name = {l->name, l->name_len}};

	if (!is_named_like_later_slot(l)) {
		w.n = l->n_waiters;
		w.first = l->waiters;
		if (w.first != NULL && w.first->slots != 0 && w.name.len > strlen(FIRST_SLOT)) {
			w.name.len -= strlen(FIRST_SLOT);
		}
		return w;
	}
	for (const struct claim *c = l->waiters; c != NULL; c = c->next) {
		if (c->slots == 0 && w.n++ == 0) {
			w.first = c;
		}
	}
	return w;
}

size_t waiters_total(const struct state *s)
{
	const struct lock *l = state_awaited_locks(s);
	size_t total = state_n_waiters(s);

	for (size_t i = 0; i < EXAMINED_MAX && l != NULL; i++, l = l->awaited_next) {
		total -= l->n_waiters - waiters_of_lock(l).n;
	}
	return total;
}
