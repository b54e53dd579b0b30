/*
 * lease_locks.c - what lock commands do if they name a lease.
 *
 * Any node may repeat such a command, so a lease has at most one claim on a lock, whose owner is a
 * hash of the lock's name. A lease that waits for a counting lock waits for all its slots. The
 * command that grants one of them also ends the other claims, before any node looks at them.
 */
#include "core/state/internal.h"

#include <stdio.h>

#include "include/coordfs/ranges.h"

/* The lock of a request, or one slot of its counting lock. */
struct slot {
	char bytes[CORE_NAME_MAX + 16];
	struct lock_ref ref;
};

/* `number`: 1 to `slots`; 0: the lock itself. */
static const struct lock_ref *slot_ref(struct slot *slot, struct core_name name, unsigned number)
{
	slot->ref = (struct lock_ref){.name = name.bytes, .name_len = name.len};
	if (number != 0 && name.len >= 1 && name.len <= CORE_NAME_MAX) {
		memcpy(slot->bytes, name.bytes, name.len);
		slot->ref.name = slot->bytes;
		slot->ref.name_len += (size_t)snprintf(
			slot->bytes + name.len, sizeof slot->bytes - name.len, ".%u", number);
	}
	slot->ref.owner = XXH3_64bits(slot->ref.name, slot->ref.name_len) | UINT64_C(1) << 63;
	return &slot->ref;
}

/* `number` goes from 1 to `slots`, or is only 0 for a lock without slots. */
#define EACH_SLOT(slots)                                                                           \
	for (unsigned number = MIN(slots, 1u); number <= MIN(slots, SLOTS_MAX); number++)

static struct core_name name_of(ProtobufCBinaryData name)
{
	return (struct core_name){name.data, name.len};
}

static struct claim *claim_on(
	const struct state *s, uint64_t serial, struct core_name name, unsigned number)
{
	struct slot slot;
	const struct lock_ref *ref = slot_ref(&slot, name, number);
	struct claim *c = claim_find(s, serial, ref->owner);

	return c != NULL && c->lock == lock_find(s, ref->name, ref->name_len) ? c : NULL;
}

const struct claim *cluster_lease_claim(
	const struct state *s, const struct cluster_lease *l, struct core_name name, unsigned slots)
{
	const struct claim *waiter = NULL;

	EACH_SLOT (slots) {
		const struct claim *c = claim_on(s, l->session.id, name, number);

		if (c != NULL && c->token != 0) {
			return c;
		}
		waiter = waiter != NULL ? waiter : c;
	}
	return waiter;
}

/* --- acquire ------------------------------------------------------------------------------ */

static enum status acquire_slot(struct state *s, struct cluster_lease *l,
	const Wire__LockAcquire *request, unsigned number, bool wait)
{
	const uint64_t seq = s->index << CLUSTER_LEASE_SEQ_SHIFT | number;
	struct claim *c = claim_on(s, l->session.id, name_of(request->name), number);
	Wire__LockAcquire w = *request;
	struct slot slot;
	uint64_t token;

	if (c != NULL && !wait && !c->no_wait) {
		return ST_BUSY; /* an earlier request goes on waiting */
	}
	if (c != NULL) {
		lock_touch(s, c->lock);
		c->no_wait = !wait;
		claim_renew(c, seq);
		return ST_WAITING;
	}
	(void)slot_ref(&slot, name_of(request->name), number);
	w.name = wire_name(slot.ref.name, slot.ref.name_len);
	w.owner = slot.ref.owner;
	w.wait = wait;
	w.lease_ms = l->ttl_ms;
	return lock_acquire(s, &l->session, seq, &w, &token);
}

/* The first slot that is free; 0: none. */
static unsigned free_slot(const struct state *s, const Wire__LockAcquire *w)
{
	for (unsigned i = 1; i <= w->slots; i++) {
		struct slot slot;
		const struct lock_ref *ref = slot_ref(&slot, name_of(w->name), i);
		const struct lock *l = lock_find(s, ref->name, ref->name_len);

		if (l == NULL || (l->holders == NULL && l->delegate == NULL)) {
			return i;
		}
	}
	return 0;
}

static bool is_valid(const Wire__LockAcquire *w)
{
	struct slot slot;

	return w->kind == WIRE__LOCK_KIND__FLOCK && !w->delegate && w->from_name == 0 &&
	       w->slots <= SLOTS_MAX && (w->slots == 0 || !w->shared) &&
	       lock_ref_is_valid(slot_ref(&slot, name_of(w->name), w->slots));
}

/* A repeated request without a message leaves the former one. */
static void replace_message(
	struct state *s, const struct cluster_lease *l, const Wire__LockAcquire *w)
{
	const size_t len = w->task != NULL ? strlen(w->task->message) : 0;

	if (len == 0 || len > CORE_LOCK_MESSAGE_MAX) {
		return;
	}
	EACH_SLOT (w->slots) {
		struct claim *c = claim_on(s, l->session.id, name_of(w->name), number);

		if (c != NULL) {
			lock_touch(s, c->lock);
			free(c->message);
			c->message = xstrdup(w->task->message);
		}
	}
}

enum status lease_lock_acquire(struct state *s, struct cluster_lease *l, const Wire__LockAcquire *w)
{
	const struct claim *c;
	enum status st = ST_BUSY;
	unsigned free_one;

	if (!is_valid(w)) {
		return ST_DENIED;
	}
	c = cluster_lease_claim(s, l, name_of(w->name), w->slots);
	if (c != NULL &&
		(c->shared != w->shared || (c->token == 0 && c->slots != (uint8_t)w->slots))) {
		return ST_EXISTS;
	}
	replace_message(s, l, w);
	if (c != NULL && c->token != 0) {
		return ST_OK;
	}
	free_one = free_slot(s, w);
	if (free_one != 0) {
		st = acquire_slot(s, l, w, free_one, false);
		if (st == ST_OK && c != NULL) {
			lease_slot_granted(
				s, claim_on(s, l->session.id, name_of(w->name), free_one));
		}
		return st;
	}
	EACH_SLOT (w->slots) {
		const enum status of_slot = acquire_slot(s, l, w, number, w->wait);

		st = st == ST_WAITING || of_slot == ST_BUSY ? st : of_slot;
	}
	return st;
}

/* --- one slot for each lease -------------------------------------------------------------- */

void lease_slot_granted(struct state *s, const struct claim *c)
{
	GROW(s->granted_slots, s->granted_slots_cap, s->n_granted_slots + 1);
	s->granted_slots[s->n_granted_slots++] = (struct granted_slot){c->session, c->owner};
}

/* End a claim on a lock that this entry may have granted before: later tokens must be larger. */
static void end_again(struct state *s, struct claim *c)
{
	const struct lock *l = c->lock;
	const uint64_t last = MAX(l->left, l->holders != NULL ? l->holders->prev->token : 0);

	if (last >> LOCK_TOKEN_SHIFT == s->index) {
		s->n_granted =
			MAX(s->n_granted, (uint32_t)(last - (s->index << LOCK_TOKEN_SHIFT)) + 1);
	}
	claim_end(s, c);
}

static void keep_one_slot(struct state *s, struct claim *granted)
{
	const char *dot = strrchr(granted->lock->name, '.');
	const struct core_name name = {
		granted->lock->name, dot != NULL ? (size_t)(dot - granted->lock->name) : 0};

	for (unsigned i = 1; i <= granted->slots; i++) {
		struct claim *other = claim_on(s, granted->session, name, i);

		/* A slot from an earlier entry stays: its holder may know of it. */
		if (other != NULL && other != granted && other->slots != 0 &&
			(other->token == 0 || other->token >> LOCK_TOKEN_SHIFT == s->index)) {
			end_again(s, other);
		}
	}
}

void lease_slots_settle(struct state *s)
{
	for (size_t i = 0; i < s->n_granted_slots; i++) { /* the array may grow meanwhile */
		struct claim *c =
			claim_find(s, s->granted_slots[i].serial, s->granted_slots[i].owner);

		if (c != NULL) {
			keep_one_slot(s, c);
		}
	}
	s->n_granted_slots = 0;
}

/* --- the other commands ------------------------------------------------------------------- */

enum status lease_lock_cancel(struct state *s, struct cluster_lease *l, const Wire__LockCancel *w)
{
	EACH_SLOT (w->slots) {
		struct claim *c = claim_on(s, l->session.id, name_of(w->name), number);

		if (c != NULL && c->token == 0 &&
			c->seq >> CLUSTER_LEASE_SEQ_SHIFT == w->acquire_seq) {
			claim_end(s, c);
		}
	}
	return ST_OK;
}

/* After a notice, the release counts as the forced one. That would end older holders, too. */
static void release(struct state *s, struct claim *c, const struct session *by)
{
	Wire__LockBreak force = WIRE__LOCK_BREAK__INIT;
	const struct session *breaker;

	if (c->revoked == NULL || c->lock->n_holders > 1) {
		claim_end(s, c);
		return;
	}
	breaker = state_session_of_node(s, c->revoked->node);
	force.name = wire_name(c->lock->name, c->lock->name_len);
	force.uid = c->revoked->uid;
	(void)lock_break(s, breaker != NULL ? breaker : by, &force); /* it has a holder */
}

enum status lease_lock_release(struct state *s, struct cluster_lease *l, const struct session *by,
	const Wire__LockRelease *w)
{
	enum status st = ST_DENIED;

	EACH_SLOT (w->slots) {
		struct claim *c = claim_on(s, l->session.id, name_of(w->name), number);

		/* The largest token stands for a claim that still waits. */
		if (c != NULL &&
			(w->token == 0 || w->token == (c->token != 0 ? c->token : UINT64_MAX))) {
			release(s, c, by);
			st = ST_OK;
		}
	}
	return st;
}

enum status lease_lock_set_value(
	struct state *s, struct cluster_lease *l, const Wire__LockSetValue *w)
{
	struct slot slot;

	return lock_set_value(s, &l->session, slot_ref(&slot, name_of(w->name), 0), &w->value);
}

uint32_t cluster_lease_notice_ms(const struct cluster_lease *l)
{
	return MAX(MIN(l->ttl_ms, CORE_LEASE_NOTICE_MAX_MS), CORE_NOTICE_MIN_MS);
}

enum status lease_locks_give_notice(
	struct state *s, const struct session *by, const Wire__LockBreak *w)
{
	struct lock *l = w->name.len >= 1 ? lock_find(s, w->name.data, w->name.len) : NULL;
	struct claim *c;

	DL_FOREACH (l != NULL ? l->holders : NULL, c) {
		if (c->of->is_lease && c->notice && c->revoked == NULL &&
			(w->token == 0 || c->token <= w->token)) {
			const struct claim_notice notice = {
				steady_ms(s) + cluster_lease_notice_ms(claim_lease(c)), by->node,
				w->uid};

			lock_touch(s, l);
			c->revoked = xmemdup(&notice, sizeof notice);
		}
	}
	return ST_OK;
}
