/*
 * refusals.c - checks that a request that does not wait is refused only if the lock is taken.
 *
 * A release is answered before the log has it. So a request may be refused because of a lock that
 * was released on another node a moment ago, but not if its process can know of the release. The
 * commands of a node keep their order, and the grant of an exclusive lock comes after everything
 * that the nodes of its former holders released before it.
 *
 * Each client counts its uses of locks. A use lasts from the first request until the client has
 * unlocked or given up. A node knows how many uses of each client are over, and an exclusive lock
 * passes this knowledge on (a vector clock: Mattern, 1989). When a client is refused, there must be
 * a use of the lock that its node does not know to be over.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

static void learn(struct sim_uses *to, const struct sim_uses *from)
{
	for (size_t i = 0; i < SIM_CLIENTS_MAX; i++) {
		to->over[i] = MAX(to->over[i], from->over[i]);
	}
}

void refusals_asks(struct sim_client *c)
{
	if (!c->uses) {
		c->uses = true;
		c->n_uses++;
	}
	c->last_use[c->lock] = c->n_uses;
	c->known = c->sim->nodes[c->node].known;
}

void refusals_granted(struct sim_client *c)
{
	if (!c->shared) {
		learn(&c->sim->nodes[c->node].known, &c->sim->locks[c->lock].known);
	}
}

void refusals_ends(struct sim_client *c, bool held)
{
	struct sim_uses *node = &c->sim->nodes[c->node].known;

	if (held) {
		learn(&c->sim->locks[c->lock].known, node);
	}
	if (c->uses) {
		c->uses = false;
		node->over[c->index] = c->n_uses;
	}
}

void refusals_refused(const struct sim_client *c)
{
	const struct sim *s = c->sim;

	if (s->n_owners > 0 || sim_has(s, WITH_MAKERS) || s->scripted) {
		return; /* uses of these kinds of processes are not counted */
	}
	for (size_t i = 0; i < s->n_clients; i++) {
		if (i != c->index && s->clients[i].last_use[c->lock] > c->known.over[i]) {
			return;
		}
	}
	sim_fail(c->sim, "refusals",
		"client %u on node %" PRIu64 " is told that lock %s is taken, and nobody has it",
		c->index, c->node, s->locks[c->lock].name);
}
