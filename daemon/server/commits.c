/*
 * commits.c - see commits.h.
 */
#include "daemon/server/commits.h"

static size_t at(const struct commits *c, size_t i)
{
	return (c->first + i) % COMMITS_MAX;
}

void commits_look(
	struct commits *c, uint64_t last, uint64_t committed, uint64_t now_ns, struct took *took)
{
	while (c->n > 0 && c->ring[at(c, c->n - 1)].index > last) {
		c->n--; /* replaced by another leader's entries */
	}
	if (last > c->last && last > committed && c->n < COMMITS_MAX) {
		c->ring[at(c, c->n)].index = last;
		c->ring[at(c, c->n)].at_ns = now_ns;
		c->n++;
	}
	c->last = last;
	while (c->n > 0 && c->ring[c->first].index <= committed) {
		took_add(took, (now_ns - c->ring[c->first].at_ns) / 1000);
		c->first = at(c, 1);
		c->n--;
	}
}
