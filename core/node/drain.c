/*
 * drain.c - prepares a planned restart: the node gives back what only this process knows, and
 * finishes what a successor could not. The successor then takes over as after a crash (takeover.c),
 * but no call of a program fails.
 */
#include "core/cache/caches.h"
#include "core/locks/locks.h"
#include "core/node/internal.h"
#include "core/queues/queues.h"

void node_drain(struct node *n, bool on)
{
	n->draining = on;
	n->own->takeover.hurried = 0;
	drain_tick(n);
}

void drain_tick(struct node *n)
{
	if (!n->draining) {
		return;
	}
	locks_drain(n);
	caches_drain(n);
	node_leave_leadership(n, 0);
}

/* Some commands wait for an urgent one, for up to a tick of the leader: submit one. */
static void hurry(struct node *n)
{
	Wire__QueueAck nothing = WIRE__QUEUE_ACK__INIT;

	if (!submit_is_under_way(n, n->own->takeover.hurried)) {
		n->own->takeover.hurried =
			submit_command(n, WIRE_COMMAND(QUEUE_ACK, queue_ack, &nothing), NULL);
	}
}

const char *node_drain_obstacle(struct node *n, bool stopped)
{
	const char *text;

	if (n->lease.state != LEASE_LIVE || n->stopping) {
		return "this node has no session now";
	}
	if (n->lease.end_ms < n->now_ms + n->o.ttl_ms * 2 / 3) { /* the new process needs time */
		return "the cluster does not answer";
	}
	if (node_leads_others(n)) {
		return "no other node takes over the leadership";
	}
	text = locks_drain_obstacle(n, stopped);
	text = text != NULL ? text : queues_drain_obstacle(n, stopped);
	text = text != NULL ? text : caches_drain_obstacle(n, stopped);
	if (stopped && (n->commands.sent != NULL || n->commands.decided != NULL ||
			       submit_is_under_way(n, UINT64_MAX))) {
		hurry(n);
		return "the cluster does not answer";
	}
	return text;
}
