/*
 * local.c - see local.h.
 *
 * A token consists of the index of the command being applied and a count. Here it has the index of
 * the delegation and the count of its grants, so s->index is that index during a request.
 * Afterwards s->index is the largest index so far, since state_check() allows no token beyond it.
 */
#include "core/state/internal.h"

#include "core/state/locks/local.h"

#define THE_NODE 1 /* arbitrary: a session needs a node, but nothing here uses its id */

struct state *local_new(
	const struct state_limits *limits, const struct state_hooks *hooks, uint64_t session)
{
	struct state *s = state_new(limits, hooks);
	const struct session of = {
		.id = session, .incarnation = session, .node = THE_NODE, .weight = 1};

	s->index = session;
	s->epoch = session;
	(void)session_new(s, member_new(s, THE_NODE, false), &of);
	return s;
}

bool local_waits(const struct state *s, const Wire__LockAcquire *cmd)
{
	return lock_waits(s, s->sessions, cmd);
}

struct local_result local_acquire(struct state *s, const Wire__LockAcquire *cmd,
	uint64_t delegation, uint32_t *count, uint64_t unix_ms)
{
	uint64_t index = MAX(s->index, delegation);
	struct local_result r = {.seq = ++s->sessions->last_seq};

	ASSERT(!cmd->delegate);
	ASSERT(*count < 1u << LOCK_TOKEN_SHIFT);
	s->index = delegation;
	s->n_granted = *count;
	s->unix_ms = unix_ms;
	r.status = lock_acquire(s, s->sessions, r.seq, cmd, &r.token);
	ASSERT(r.status != ST_WAITING);
	*count = s->n_granted;
	s->index = index;
	return r;
}

void local_release(struct state *s, const Wire__LockRelease *cmd, uint64_t unix_ms)
{
	s->unix_ms = unix_ms;
	(void)lock_release(s, s->sessions, LOCK_REF(cmd, .range = {cmd->start, cmd->end}), cmd);
}

void local_cancel(struct state *s, const Wire__LockCancel *cmd, uint64_t unix_ms)
{
	s->unix_ms = unix_ms;
	(void)lock_cancel(s, s->sessions, LOCK_REF(cmd), cmd->acquire_seq);
}

void local_forget(struct state *s, const void *name, size_t name_len)
{
	struct lock *l = lock_find(s, name, name_len);

	if (l != NULL) {
		while (l->holders != NULL) {
			claim_free(s, l->holders);
		}
		lock_free(s, l);
	}
}
