/*
 * uses.c - see uses.h.
 */
#include "core/base/base.h"
#include "core/plant.h"

static void submit(struct node *n, enum use_kind kind, uint64_t key)
{
	Wire__SessionUse w = WIRE__SESSION_USE__INIT;
	Wire__Command *command = WIRE_COMMAND(SESSION_USE, session_use, &w);
	struct own_uses *u = &n->uses;

	command->format = WIRE_FORMAT_CLIENTS;
	uses_add(&u->submitted, kind, key);
	w.kind = kind;
	w.key = uses_have(&u->submitted, kind, USE_ALL) ? USE_ALL : key;
	u->seq = submit_command(n, command, NULL);
}

bool node_may_use(struct node *n, enum use_kind kind, uint64_t key)
{
	struct own_uses *u = &n->uses;

	if (!n->o.client) {
		return true;
	}
	if (NODE_PLANTED(PLANT_CLIENT_USES_OUTLIVE) && u->seq == 0) {
		u->incarnation = n->lease.incarnation;
	}
	if (u->incarnation != n->lease.incarnation) {
		*u = (struct own_uses){.incarnation = n->lease.incarnation};
	}
	if (!uses_have(&u->submitted, kind, key)) {
		if (NODE_PLANTED(kind == USE_QUEUE ? PLANT_CLIENT_QUEUE_UNSAID
						   : PLANT_CLIENT_LINE_UNSAID)) {
			uses_add(&u->submitted, kind, key);
			u->applied = u->submitted;
		} else {
			submit(n, kind, key);
		}
	}
	return uses_have(&u->applied, kind, key);
}

bool node_uses_any(const struct node *n, enum use_kind kind)
{
	return !n->o.client ||
	       (n->uses.incarnation == n->lease.incarnation && uses_any(&n->uses.submitted, kind));
}

bool node_uses_turn(struct node *n)
{
	struct own_uses *u = &n->uses;

	if (u->seq == 0 || u->incarnation != n->lease.incarnation ||
		submit_is_under_way(n, u->seq)) {
		return false;
	}
	u->seq = 0;
	u->applied = u->submitted;
	return true;
}
