/*
 * leased.c - locks of HTTP clients: lists them for a new process, and gives them notice before a
 * forced release.
 *
 * A notice changes nothing in the log, and safety does not depend on it:
 *
 *   operator's node   LockRevoke, repeated --> holder's node: notes it; the client's next renewal
 *                                              learns of it, and the client stops and releases
 *                     LockBreak, when the holder has let go, or when its lease must be over
 */
#include <utlist.h>

#include "core/locks/internal.h"

struct revocation {
	uint64_t owner;
	uint64_t token;
	uint64_t until_ms; /* all leases that were promised before are over then */
	uint64_t node;     /* of the operator, as is the next */
	uint32_t uid;
	struct revocation *next;
};

void core_locks_leased(
	struct core *c, void (*fn)(void *arg, const struct core_leased_lock *lock), void *arg)
{
	const struct node *n = node_of_core(c);
	const struct session *s = state_session(n->state, n->lease.session);

	for (const struct claim *h = s == NULL ? NULL : s->claims; h != NULL; h = h->session_next) {
		const struct core_leased_lock lock = {
			.name = {h->lock->name, h->lock->name_len},
			.owner = h->owner,
			.granted = h->token != 0,
			.notice = h->notice,
			.uid = h->uid,
			.lease_ms = h->lease_ms,
			.client = h->task.command,
		};

		if (h->lease_ms != 0) {
			fn(arg, &lock);
		}
	}
}

/* --- the operator's node ---------------------------------------------------------------------- */

uint64_t core_lock_give_notice(struct core *c, struct core_name name, uint64_t token, uint32_t uid)
{
	struct node *n = node_of_core(c);
	const struct lock *l = state_lock(n->state, name.bytes, name.len);
	const struct claim *h;
	uint64_t longest_ms = 0;

	DL_FOREACH (l != NULL ? l->holders : NULL, h) {
		const struct session *s = state_session(n->state, h->session);
		Wire__LockRevoke w = WIRE__LOCK_REVOKE__INIT;

		if (h->notice && !h->of->is_lease && (token == 0 || h->token <= token)) {
			w.owner = h->owner;
			w.token = h->token;
			w.uid = uid;
			node_send_frame(n, s->node, WIRE_FRAME(LOCK_REVOKE, lock_revoke, &w));
			longest_ms = MAX(longest_ms, MAX(s->ttl_ms, CORE_NOTICE_MIN_MS));
		}
	}
	return longest_ms;
}

/* --- the holder's node ------------------------------------------------------------------------ */

/* NULL: the revoked grant has ended, or this node has not applied it yet. */
static const struct claim *claim_of(const struct node *n, const struct revocation *r)
{
	const struct claim *c = state_claim(n->state, n->lease.session, r->owner);

	return c != NULL && c->token == r->token ? c : NULL;
}

static const struct revocation *revocation_of(const struct node *n, uint64_t owner)
{
	const struct revocation *r;

	LL_SEARCH_SCALAR(n->locks->revocations, r, owner, owner);
	return r != NULL && claim_of(n, r) != NULL ? r : NULL;
}

static void forget_ended(struct node *n)
{
	struct revocation **at = &n->locks->revocations;

	while (*at != NULL) {
		struct revocation *r = *at;

		if (claim_of(n, r) != NULL) {
			at = &r->next;
		} else {
			*at = r->next;
			free(r);
		}
	}
}

void leased_frame(struct node *n, uint64_t from, const Wire__LockRevoke *w)
{
	const struct revocation told = {.owner = w->owner,
		.token = w->token,
		.until_ms = MAX(n->lease.end_ms, n->now_ms + CORE_NOTICE_MIN_MS),
		.node = from,
		.uid = w->uid};

	forget_ended(n);
	if (claim_of(n, &told) != NULL && revocation_of(n, w->owner) == NULL) {
		struct revocation *r = xmemdup(&told, sizeof told);

		LL_PREPEND(n->locks->revocations, r);
	}
}

bool core_lock_is_revoked(struct core *c, uint64_t owner, uint64_t *ret_left_ms)
{
	const struct node *n = node_of_core(c);
	const struct revocation *r = revocation_of(n, owner);

	*ret_left_ms = r != NULL ? r->until_ms - MIN(r->until_ms, n->now_ms) : 0;
	return r != NULL;
}

void core_unlock_leased(struct core *c, struct core_name name, uint64_t owner)
{
	struct node *n = node_of_core(c);
	const struct revocation *r = revocation_of(n, owner);
	Wire__LockBreak force = WIRE__LOCK_BREAK__INIT;

	/* A LockBreak ends all older holders too, and they may still be stopping. */
	if (r == NULL || claim_of(n, r)->lock->n_holders > 1 || locks_op_of(n, owner, 0) != NULL) {
		core_unlock(c, name, core_flock_owner(owner), CORE_RANGE_WHOLE);
		return;
	}
	force.name = wire_name(name.bytes, name.len);
	force.token = r->token;
	force.uid = r->uid;
	force.node = r->node;
	(void)submit_command(
		n, WIRE_COMMAND(LOCK_BREAK, lock_break, &force), NULL); /* nobody waits */
	submit_ends(n, core_flock_owner(owner), 0);
}

void leased_fini(struct node *n)
{
	LIST_FREE(n->locks->revocations);
}
