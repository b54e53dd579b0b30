/*
 * view.c - the ring of the members that are live by the log.
 *
 * A view is what the log says: its epoch, and the sessions that live in it. Nodes
 * that have applied the same have the same ring.
 */
#include "core/node/internal.h"

/* `least_weight`: for members with weight 0. */
static size_t ring_nodes(const struct node *n, uint32_t least_weight, struct ring_node *ret_nodes)
{
	size_t count = 0;

	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (!s->client && MAX(s->weight, least_weight) > 0) {
			ret_nodes[count++] =
				(struct ring_node){s->node, MAX(s->weight, least_weight)};
		}
	}
	return count;
}

void view_changed(struct node *n)
{
	struct ring_node *nodes = xcalloc(state_n_sessions(n->state), sizeof *nodes);
	struct ring former = n->former_ring;
	size_t count = ring_nodes(n, 0, nodes);

	if (count == 0) {
		count = ring_nodes(n, 1, nodes); /* some member must own the queues and lines */
	}
	n->former_ring = n->ring;
	n->ring = former;
	ring_build(&n->ring, nodes, count);
	free(nodes);
}
