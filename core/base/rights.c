/*
 * rights.c - a client checks the requests of its programs against its own token, so that they fail
 * early. Members end the sessions of clients that keep others waiting.
 */
#include "core/base/base.h"
#include "core/state/access.h"

/* Any client may hold a new value back for a second (docs/internals/decisions/0023). */
#define PATIENCE_MIN_MS 2000u

bool node_report_unless(struct node *n, bool allowed, const struct access *lacks)
{
	if (!allowed) {
		n->denied(n, n->o.raft.id, lacks);
	}
	return allowed;
}

const struct rights *core_rights(struct core *c)
{
	return node_of_core(c)->rights;
}

bool core_may(struct core *c, enum verb verb, enum folder folder, struct core_name name)
{
	struct node *n = node_of_core(c);
	struct access a;

	return n->rights == NULL ||
	       node_report_unless(
		       n, rights_allow(n->rights, access_set(&a, verb, folder, name)), &a);
}

bool core_may_queue(struct core *c, enum verb verb, uint64_t queue)
{
	struct node *n = node_of_core(c);
	struct access a;

	return n->rights == NULL ||
	       node_report_unless(n,
		       access_queue(n->rights, verb, state_queue_of_serial(n->state, queue), &a),
		       &a);
}

bool core_may_value(struct core *c, enum verb verb, uint64_t file)
{
	struct node *n = node_of_core(c);
	struct access a;

	return n->rights == NULL ||
	       node_report_unless(n,
		       access_value(n->state, n->rights, verb, state_value(n->state, file), &a),
		       &a);
}

void node_waits_for(struct node *n, uint64_t node, uint64_t since_ms)
{
	const struct rights *r = n->rights_of(n, node);
	const struct session *s = r != NULL ? state_session_of_node(n->state, node) : NULL;
	Wire__ClientOverdue w = WIRE__CLIENT_OVERDUE__INIT;

	if (s != NULL && r->max_ttl_ms != 0 && node_lives(n) && node_leader(n) != 0 &&
		n->now_ms > since_ms + MAX(MAX(r->max_ttl_ms, s->ttl_ms), PATIENCE_MIN_MS)) {
		w.session = s->id;
		node_send_frame(n, node_leader(n), WIRE_FRAME(CLIENT_OVERDUE, client_overdue, &w));
	}
}
