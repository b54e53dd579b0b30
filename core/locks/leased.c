/*
 * leased.c - locks of HTTP clients: lists them for a new process, and gives them notice before a
 * forced release.
 *
 * A notice changes nothing in the state, and safety does not depend on it:
 *
 *   operator's node   LockRevoke, repeated --> holder's node: notes it; the client's next renewal
 *                                              learns of it, and the client stops and releases
 *                     <-- the same frame, as the answer
 *                     LockBreak, when the holder has let go, or when its lease must be over
 *
 * A node that is starting hears no notice, but goes on promising the lock (api/start_socket.h). So
 * the time of a notice runs only while the holder's node answers.
 */
#include <utlist.h>

#include "core/locks/internal.h"

#define NOTICE_SLACK_MS 500u /* arbitrary: for a notice to reach the holder's node */
#define SILENCE_MS 1000u     /* after so long without an answer, a notice begins anew; arbitrary */

/* On the operator's node. */
struct notice {
	uint64_t key; /* notice_key() */
	uint64_t node;
	uint64_t sent_ms;
	uint64_t answered_ms; /* 0: never */
	uint64_t until_ms;
	UT_hash_handle hh; /* locks->notices */
};

/* On the holder's node. */
struct revocation {
	uint64_t owner;
	uint64_t token;
	uint64_t until_ms; /* all leases that were promised before are over then */
	uint64_t node;     /* of the operator, as is the next */
	uint32_t uid;
	struct revocation *next;
};

void core_locks_leased(
	struct core *c, bool (*fn)(void *arg, const struct core_leased_lock *lock), void *arg)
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

		if (h->lease_ms != 0 && !fn(arg, &lock)) {
			return;
		}
	}
}

/* --- the operator's node ---------------------------------------------------------------------- */

static uint64_t notice_key(const Wire__LockRevoke *w)
{
	return w->owner + w->token;
}

/* The holder may give up by itself. The servers then know from this command whom to report. */
static void name_author(struct node *n, const struct claim *h, uint32_t uid)
{
	Wire__LockBreak w = WIRE__LOCK_BREAK__INIT;
	Wire__Command *command = WIRE_COMMAND(LOCK_BREAK, lock_break, &w);
	Wire__Author author;

	w.name = wire_name(h->lock->name, h->lock->name_len);
	w.token = h->token;
	w.uid = uid;
	w.notice = true;
	command->format = WIRE_FORMAT_LEASES;
	author_stamp(n, command, &author);
	if (command->author != NULL && node_lives(n)) {
		(void)submit_command(n, command, NULL); /* nobody waits */
	}
}

/* Returns what is left of the notice. */
static uint64_t send_notice(struct node *n, const struct claim *h, uint32_t uid)
{
	Wire__LockRevoke w = WIRE__LOCK_REVOKE__INIT;
	struct notice *notice;
	uint64_t key;

	w.owner = h->owner;
	w.token = h->token;
	w.uid = uid;
	key = notice_key(&w);
	notice = TABLE_GET(n->locks->notices, key, key);
	if (notice->node == 0) {
		name_author(n, h, uid);
	}
	notice->node = h->of->node;
	notice->sent_ms = n->now_ms;
	if (notice->answered_ms == 0 || n->now_ms > notice->answered_ms + SILENCE_MS) {
		notice->until_ms =
			n->now_ms + MAX(h->of->ttl_ms, CORE_NOTICE_MIN_MS) + NOTICE_SLACK_MS;
	}
	node_send_frame(n, notice->node, WIRE_FRAME(LOCK_REVOKE, lock_revoke, &w));
	return notice->until_ms - MIN(notice->until_ms, n->now_ms);
}

uint64_t core_lock_give_notice(struct core *c, struct core_name name, uint64_t token, uint32_t uid)
{
	struct node *n = node_of_core(c);
	const struct lock *l = state_lock(n->state, name.bytes, name.len);
	struct notice *notice, *next;
	const struct claim *h;
	uint64_t longest_ms = 0;

	HASH_ITER (hh, n->locks->notices, notice, next) {
		if (n->now_ms > notice->sent_ms + SILENCE_MS) {
			TABLE_DROP(n->locks->notices, notice);
		}
	}
	DL_FOREACH (l != NULL ? l->holders : NULL, h) {
		if (h->notice && !h->of->is_lease && (token == 0 || h->token <= token)) {
			const uint64_t left_ms = send_notice(n, h, uid);

			longest_ms = MAX(longest_ms, left_ms);
		}
	}
	return longest_ms;
}

/* Is the frame about a grant of its sender? Then it answers a notice, and gives none. */
static bool is_answer(const struct state *s, uint64_t from, const Wire__LockRevoke *w)
{
	const struct session *of = state_session_of_node(s, from);
	const struct claim *c = of != NULL ? state_claim(s, of->id, w->owner) : NULL;

	return c != NULL && c->token == w->token;
}

static void note_answer(struct node *n, uint64_t from, const Wire__LockRevoke *w)
{
	const uint64_t key = notice_key(w);
	struct notice *notice = TABLE_FIND(n->locks->notices, key);

	if (notice != NULL && notice->node == from) {
		notice->answered_ms = n->now_ms;
	}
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

	note_answer(n, from, w);
	if (from != n->o.raft.id && is_answer(n->state, from, w)) {
		return;
	}
	forget_ended(n);
	if (claim_of(n, &told) == NULL) {
		return;
	}
	if (revocation_of(n, w->owner) == NULL) {
		struct revocation *r = xmemdup(&told, sizeof told);

		LL_PREPEND(n->locks->revocations, r);
	}
	if (from != n->o.raft.id) {
		Wire__LockRevoke answer = *w;

		node_send_frame(n, from, WIRE_FRAME(LOCK_REVOKE, lock_revoke, &answer));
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
	TABLE_FREE(n->locks->notices);
}
