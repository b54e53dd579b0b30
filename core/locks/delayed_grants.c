/*
 * delayed_grants.c - grants whose answers wait until the front-end is ready: see
 * core_listener.prepare_grant.
 *
 *   DONE --the front-end needs time--> DELAYED --core_grant_prepared()--> DONE --> answered
 *
 * The owner holds the lock meanwhile, but its operation is not over: interrupts, time limits and
 * the loss of the session treat it as any other one that the log has. Only a range or a rename
 * cannot be given back. When its time is up, it is answered unprepared, with a warning.
 */
#include <inttypes.h>
#include <utlist.h>

#include "core/locks/internal.h"

static bool is_grant(const struct core_op *op)
{
	return op->status == ST_OK && op->ret_test == NULL &&
	       (op->acquire || (op->naming != NULL && op->naming->move));
}

bool delayed_begin(struct node *n, struct core_op *op)
{
	struct core_grant grant = {.task = op->task,
		.description = op->description,
		.may_be_for_other = op->naming != NULL || (op->lease_ms != 0 && !op->notice),
		.leased_to = op->lease_ms != 0 ? op->owner.id : 0};

	if (!is_grant(op) || op->delay != 0 || n->listener.prepare_grant == NULL) {
		return false;
	}
	grant.id = op->delay = ++n->locks->last_delay;
	n->locks->n_delayed++;
	if (n->listener.prepare_grant(n->listener.ctx, &grant)) {
		return false;
	}
	DL_DELETE(n->locks->answers, op);
	op->state = OP_DELAYED;
	DL_APPEND(n->locks->all, op);
	locks_set_deadline(n, op, op->deadline_ms);
	if (op->giving_up) {
		delayed_give_up(n, op);
	}
	return true;
}

/* Most signals are harmless, and most front-ends are ready in a moment. */
void delayed_give_up(struct node *n, struct core_op *op)
{
	locks_set_deadline(n, op, n->now_ms + CORE_NAME_TIMEO_MS);
}

bool delayed_time_out(struct node *n, struct core_op *op)
{
	if (op->state != OP_DELAYED || (op->acquire && !op_is_record(op))) {
		return false;
	}
	TRACE(&n->o.raft.trace, TRACE_WARN, "lock.not_refreshed",
		"pid=%" PRIu32
		" text=\"a grant cannot wait any longer for the values that its holder "
		"has open, which could copy or map old bytes\"",
		op->task.pid);
	locks_finish(n, op, ST_OK, op->token);
	return true;
}

void delayed_end(struct node *n, struct core_op *op)
{
	n->locks->n_delayed -= op->delay != 0;
	op->delay = 0;
}

static bool has_got(const struct core_op *op, const struct claim *c)
{
	return op->state == OP_DELAYED && op->owner.id == c->owner &&
	       (op->owner.kind != CORE_FLOCK) == c->record && op->name_len == c->lock->name_len &&
	       memcmp(op->name, c->lock->name, op->name_len) == 0;
}

void delayed_broken(struct node *n, const struct claim *c)
{
	struct core_op *op, *next;

	DL_FOREACH_SAFE (n->locks->n_delayed > 0 ? n->locks->all : NULL, op, next) {
		if (has_got(op, c)) {
			locks_finish(n, op, ST_LOST, 0);
		}
	}
}

void core_grant_prepared(struct core *c, uint64_t id)
{
	struct node *n = node_of_core(c);
	struct core_op *op = n->locks->all != NULL ? n->locks->all->prev : NULL;

	while (op != NULL && op->delay != id) { /* from the end, as thousands may wait before it */
		op = op != n->locks->all ? op->prev : NULL;
	}
	if (op == NULL) {
		n->lease_grant_prepared(n, id);
	} else if (op->state == OP_DELAYED) {
		locks_finish(n, op, ST_OK, op->token);
	}
}

bool core_grants_are_delayed(struct core *c)
{
	return node_of_core(c)->locks->n_delayed > 0;
}
