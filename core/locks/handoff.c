/*
 * handoff.c - a lock goes from its holder to the next in the queue at once, and the log follows.
 *
 *        A's node                                   B's node
 *   A releases ──── LockHandoff{B, token} ─────▶ B's request is answered
 *        └───────── LockRelease{next: B, token} ─▶ log ─▶ the table has B as the holder
 *
 * So a lock that many wait for changes hands in half a round trip, where the log takes a write to
 * the disk. No two owners hold the lock, because the queue in the log decides who is next, and
 * grows only at its end: the waiter directly behind a true holder stays the next one until it
 * leaves. A true holder is a holder in the table, or an owner that was handed the lock. If the
 * former holder's release or its node is lost, the end of its session brings the table to the same
 * holder. The log also makes up for a handoff that is lost, comes late or is not taken.
 *
 *   WAITING --handoff--> HANDED --the table grants it--> HELD
 *                          └──── released ────> the next one may be handed it
 *
 * While a lock is HANDED, the owner's other requests for it wait until the log agrees, for the
 * table would refuse or misunderstand them. The new token is the former holder's and one more; the
 * release takes it along to the table. If the release was lost, the table has a larger token, and
 * the owner keeps the one it was told for as long as it holds the lock.
 *
 * A handoff never overtakes what the same node has released before (is_giving_back()).
 *
 * The log alone passes on shared locks and ranges, which may have several next holders; locks with
 * a value, which the next holder must not see; and locks of clients of the HTTP API, which outlive
 * the node's process. With `--delegation off` it passes on all locks.
 */
#include <utlist.h>

#include "core/locks/internal.h"
#include "core/plant.h"

static struct handoff *find(const struct node *n, const void *name, size_t len)
{
	return TABLE_FIND_BYTES(hh, n->locks->handoffs.by_name, name, len);
}

struct handoff *handoff_of(const struct node *n, const struct claim *c)
{
	struct handoff *h;

	if (c->session != n->lease.session || c->record) {
		return NULL;
	}
	h = find(n, c->lock->name, c->lock->name_len);
	return h != NULL && h->seq == c->seq ? h : NULL;
}

bool handoff_answers(const struct node *n, const struct core_op *op)
{
	const struct handoff *h = find(n, op->name, op->name_len);

	return h != NULL && op->owner.kind == CORE_FLOCK && h->seq == op->seq;
}

/* The log has caught up with `h`, or it is over. */
static void settled(struct node *n, struct handoff *h, bool over)
{
	if (!h->held) {
		node_unsave(n, JOURNAL_HANDOFF, h->owner);
	}
	n->locks->handoffs.settled = n->locks->handoffs.settled || h->awaited;
	h->held = true;
	h->awaited = false;
	if (over) {
		TABLE_DROP(n->locks->handoffs.by_name, h);
	}
}

/* --- being handed a lock -------------------------------------------------------------------- */

/* The log decides instead. The former holder's release is patient there, so submit an urgent
 * command, which takes the release along: a cancel that has no effect. */
static void hurry(struct node *n, const struct core_op *op)
{
	Wire__LockCancel nothing = WIRE__LOCK_CANCEL__INIT;

	if (n->lease.session != 0) {
		nothing.name = wire_name(op->name, op->name_len);
		nothing.owner = op->owner.id;
		nothing.acquire_seq = UINT64_MAX;
		nothing.kind = lock_kind_to_wire(op->owner);
		/* Nobody waits for its result. */
		(void)submit_command(n, WIRE_COMMAND(LOCK_CANCEL, lock_cancel, &nothing), NULL);
	}
}

/* Is the state machine still looking for a deadlock? Then it may end this wait. */
static bool is_being_looked_at(const struct node *n, const struct core_op *op)
{
	return submit_is_under_way(n, op->said_seq);
}

/* Does the former holder have a newer token in the table? Then the next one comes from there, too.
 */
static bool is_overtaken(const struct node *n, const struct core_op *op, uint64_t token)
{
	const struct lock *l = state_lock(n->state, op->name, op->name_len);

	return l != NULL && l->holders != NULL && l->holders->prev->token >= token;
}

static void add(struct node *n, struct core_name name, uint64_t owner, const Wire__LockNext *w)
{
	struct handoff *h = find(n, name.bytes, name.len);

	if (h != NULL) {
		settled(n, h, true); /* its owner has released it */
	}
	h = xcalloc(1, sizeof *h + name.len);
	h->owner = owner;
	h->seq = w->seq;
	h->token = w->token;
	h->number = ++n->locks->handoffs.taken;
	memcpy(h->name, name.bytes, name.len);
	HASH_ADD_KEYPTR(hh, n->locks->handoffs.by_name, h->name, name.len, h);
	node_save(n, JOURNAL_HANDOFF, owner, &w->base);
}

void handoff_inherit(struct node *n, uint64_t owner, const Wire__LockNext *w)
{
	const struct claim *c = state_claim(n->state, n->lease.session, owner);

	if (c != NULL && c->seq == w->seq && c->token == 0) {
		add(n, (struct core_name){c->lock->name, c->lock->name_len}, owner, w);
	} else {
		node_unsave(n, JOURNAL_HANDOFF, owner);
	}
}

static void take(struct node *n, struct core_op *op, uint64_t token)
{
	Wire__LockNext w = WIRE__LOCK_NEXT__INIT;

	if (!n->o.delegation || n->draining || !node_lives(n) || is_being_looked_at(n, op) ||
		is_overtaken(n, op, token)) {
		hurry(n, op);
		return;
	}
	w.seq = op->seq;
	w.token = token;
	add(n, (struct core_name){op->name, op->name_len}, op->owner.id, &w);
	locks_finish(n, op, ST_OK, token);
}

/* A client can hand over only a lock that it holds, or waits for right ahead of `op`. */
static bool may_hand_over(const struct node *n, uint64_t from, const struct core_op *op)
{
	const struct claim *c = state_claim(n->state, n->lease.session, op->owner.id);
	const struct claim *ahead;

	if (raft_config_find(node_members(n), from) != NULL) {
		return true;
	}
	if (c == NULL || c->token != 0) {
		return false;
	}
	ahead = c == c->lock->waiters ? c->lock->holders : c->prev;
	return ahead != NULL && !ahead->of->is_lease && ahead->of->node == from;
}

/* A handoff has arrived, and this node has applied as much of the log as its sender had. So the new
 * holder sees all that was done under the lock, and its own wait is in the state. */
static void take_if_waiting(struct node *n, const struct handed *h)
{
	struct core_op *op = locks_op_of(n, h->owner, 0);

	if (op != NULL && op->state == OP_WAITING && h->incarnation == n->lease.incarnation &&
		(op->seq == h->seq || NODE_PLANTED(PLANT_HANDOFF_TO_ANOTHER))) {
		if (may_hand_over(n, h->from, op)) {
			take(n, op, h->token);
		} else {
			hurry(n, op);
		}
	} /* else the owner has given up, or has the lock by now */
}

void handoff_frame(struct node *n, uint64_t from, const Wire__LockHandoff *w)
{
	struct handed *h = xcalloc(1, sizeof *h);

	h->from = from;
	h->owner = w->owner;
	h->incarnation = w->next->incarnation;
	h->seq = w->next->seq;
	h->token = w->next->token;
	h->index = w->index;
	DL_APPEND(n->locks->handoffs.received, h);
}

uint64_t handoff_token(const struct node *n, const struct core_op *op, uint64_t token)
{
	const struct claim *c = op->owner.kind != CORE_FLOCK || n->locks->handoffs.by_name == NULL
					? NULL
					: state_claim(n->state, n->lease.session, op->owner.id);
	const struct handoff *h = c == NULL || c->token != token ? NULL : handoff_of(n, c);

	return h == NULL ? token : h->token;
}

/* --- handing it on -------------------------------------------------------------------------- */

/*
 * Has this node given anything back that the log does not know yet? Then it hands no lock over:
 *   - the next holder may rely on it that all that the former holder released before is free;
 *   - if a conversion was given up, the table may have its owner with a weaker lock for a while,
 *     and could grant the lock to others besides the owner that this node hands it to.
 */
static bool is_giving_back(const struct node *n)
{
	return submit_is_under_way(n, n->locks->undone_seq) &&
	       !NODE_PLANTED(PLANT_HANDOFF_PAST_GIVEN_UP);
}

/* Was the lock handed on already? The table has the claim as holder until the release is applied.
 */
static bool is_released(const struct node *n, const struct claim *c)
{
	const struct released *r;

	DL_FOREACH (n->locks->handoffs.released, r) {
		if (r->claim == c->seq) {
			return true;
		}
	}
	return false;
}

static void forget_released(struct node *n)
{
	struct released *r;

	while ((r = n->locks->handoffs.released) != NULL && !submit_is_under_way(n, r->seq)) {
		DL_DELETE(n->locks->handoffs.released, r);
		free(r);
	}
}

/* The claim of an owner that is about to release the lock and holds it alone, or NULL. */
static const struct claim *true_holder(
	const struct node *n, struct core_name name, struct core_owner owner)
{
	const struct claim *c =
		!n->o.delegation || owner.kind != CORE_FLOCK || !node_lives(n) || is_giving_back(n)
			? NULL
			: state_claim(n->state, n->lease.session, owner.id);

	if (c == NULL || c->lock != state_lock(n->state, name.bytes, name.len) ||
		!claim_is_plain(c) || c->lock->delegate != NULL || c->lock->value_len > 0) {
		return NULL;
	}
	if (c->token != 0) {
		return is_released(n, c) ? NULL : c;
	}
	/* A client with limits must be the holder in the table: see access_handoff(). */
	return n->rights == NULL && handoff_of(n, c) != NULL ? c : NULL;
}

bool handoff_next(const struct node *n, struct core_name name, struct core_owner owner,
	struct handoff_next *ret_next)
{
	const struct claim *c = true_holder(n, name, owner);
	const struct handoff *h = c == NULL ? NULL : handoff_of(n, c);
	const struct claim *next;
	uint64_t token;

	if (c == NULL) {
		return false;
	}
	next = c->token != 0 ? c->lock->waiters : c->next;
	token = MAX(c->token, h == NULL ? 0 : h->token) + 1;
	if (next == NULL || !claim_is_plain(next) ||
		(token & ((1u << LOCK_TOKEN_SHIFT) - 1)) == 0) {
		return false;
	}
	ret_next->from = c->seq;
	ret_next->node = next->of->node;
	ret_next->owner = next->owner;
	wire__lock_next__init(&ret_next->wire);
	ret_next->wire.incarnation = next->of->incarnation;
	ret_next->wire.seq = next->seq;
	ret_next->wire.token = token;
	return true;
}

uint64_t handoff_told(const struct node *n, struct core_name name, struct core_owner owner)
{
	const struct handoff *h = find(n, name.bytes, name.len);

	return h != NULL && !h->held && owner.kind == CORE_FLOCK && owner.id == h->owner ? h->token
											 : 0;
}

void handoff_tell(struct node *n, struct handoff_next *next, uint64_t seq)
{
	struct released *r = xcalloc(1, sizeof *r);
	Wire__LockHandoff handoff = WIRE__LOCK_HANDOFF__INIT;

	r->claim = next->from;
	r->seq = seq;
	DL_APPEND(n->locks->handoffs.released, r);
	handoff.index = state_index(n->state);
	handoff.owner = next->owner;
	handoff.next = &next->wire;
	node_send_frame(n, next->node, WIRE_FRAME(LOCK_HANDOFF, lock_handoff, &handoff));
}

/* --- until the log agrees ------------------------------------------------------------------- */

bool handoff_defers(struct node *n, struct core_op *op)
{
	struct handoff *h = find(n, op->name, op->name_len);

	if (h == NULL || h->held ||
		(op->naming == NULL &&
			(op->owner.kind != CORE_FLOCK || op->owner.id != h->owner))) {
		return false;
	}
	op->state = OP_QUEUED;
	n->locks->handoffs.n_deferred += op->start <= n->locks->handoffs.starts;
	op->start = n->locks->handoffs.starts + 1;
	h->awaited = true;
	return true;
}

bool handoff_is_before(const struct node *n, const struct core_op *op)
{
	const struct handoff *h = n->locks->handoffs.by_name;

	while (h != NULL && h->held) {
		h = h->hh.next;
	}
	return h != NULL && h->number <= op->handoffs_taken;
}

void handoff_granted(struct node *n, const struct claim *c)
{
	struct handoff *h = handoff_of(n, c);

	if (h == NULL) {
		return;
	}
	settled(n, h, h->token == c->token);
	if (c->lock->waiters != NULL) {
		locks_contended(n, c->lock); /* the table had no holder to wait for until now */
	}
}

void handoff_ended(struct node *n, struct core_name name, struct core_owner owner)
{
	struct handoff *h = find(n, name.bytes, name.len);

	if (h != NULL && owner.kind == CORE_FLOCK && owner.id == h->owner) {
		settled(n, h, true);
	}
}

void handoff_broken(struct node *n, const struct claim *c)
{
	struct handoff *h = handoff_of(n, c);

	if (h != NULL) {
		settled(n, h, true);
	}
}

void handoff_restored(struct node *n)
{
	struct handoff *h, *next;

	HASH_ITER (hh, n->locks->handoffs.by_name, h, next) {
		const struct claim *c = state_claim(n->state, n->lease.session, h->owner);

		if (c == NULL || handoff_of(n, c) != h) {
			settled(n, h, true);
		} else if (c->token != 0) {
			handoff_granted(n, c);
		}
	}
}

/* --- turns ---------------------------------------------------------------------------------- */

/* The first deferred request, or an earlier one. They are young, and may be behind thousands that
 * wait for other locks. */
static struct core_op *take_deferred(struct node *n)
{
	struct core_op *op = n->locks->all;
	size_t left = n->locks->handoffs.n_deferred;

	n->locks->handoffs.n_deferred = 0;
	n->locks->handoffs.starts++;
	while (op != NULL && left > 0) {
		op = op->prev; /* that of the first is the last */
		left = op == n->locks->all ? 0 : left - (op->start == n->locks->handoffs.starts);
	}
	return op;
}

/* Start what waited for the log, in order. Operations whose lock is not settled yet are deferred
 * again. */
static void start_deferred(struct node *n)
{
	struct core_op *op, *next;

	DL_FOREACH_SAFE (take_deferred(n), op, next) {
		if (op->state == OP_QUEUED && !op->giving_up && op->deferred == NULL) {
			locks_op_start(n, op);
		}
	}
}

void handoff_turn(struct node *n)
{
	struct handed *h, *next;

	forget_released(n);
	if (n->locks->handoffs.settled) {
		n->locks->handoffs.settled = false;
		start_deferred(n);
	}
	DL_FOREACH_SAFE (n->locks->handoffs.received, h, next) {
		if (h->index <= state_index(n->state)) {
			DL_DELETE(n->locks->handoffs.received, h);
			take_if_waiting(n, h);
			free(h);
		}
	}
}

void handoff_session_lost(struct node *n)
{
	struct handoff *h, *next;

	LIST_FREE(n->locks->handoffs.released);
	HASH_ITER (hh, n->locks->handoffs.by_name, h, next) {
		settled(n, h, true);
	}
}

void handoff_fini(struct node *n)
{
	TABLE_FREE(n->locks->handoffs.by_name);
	LIST_FREE(n->locks->handoffs.received);
	LIST_FREE(n->locks->handoffs.released);
}
