/*
 * lock.c - what each command does to a lock: flock(2) over the whole cluster.
 *
 * Two rules decide which requests wait. A new request gets the lock at once only if the lock has no
 * waiters (lock_acquire). When a claim is removed, waiters are granted from the head of the queue
 * for as long as the first one fits the holders (lock_pump). These rules are enough where every
 * claim is on the whole lock. If the lock has record claims (record.c), each claim is compared with
 * the others, as lock.h describes.
 */
#include "core/state/internal.h"

#include "core/state/access.h"
#include "core/state/plant.h"

/* Is this the name of a cached value's own lock? See core_cache_lock_name(). */
static bool is_of_value(const struct lock_ref *ref)
{
	const char *name = ref->name;

	return ref->name_len == CORE_CACHE_LOCK_NAME_LEN && name[0] == '/' &&
	       memchr(name + 1, '/', ref->name_len - 1) == NULL;
}

bool lock_ref_is_valid(const struct lock_ref *ref)
{
	const char *name = ref->name;

	if (ref->kind != WIRE__LOCK_KIND__FLOCK && ref->kind != WIRE__LOCK_KIND__RECORD &&
		ref->kind != WIRE__LOCK_KIND__NAME) {
		return false;
	}
	if ((ref->owner == 0) != (ref->kind == WIRE__LOCK_KIND__NAME)) {
		return false;
	}
	if (ref->name_len == 0 || ref->name_len > CORE_NAME_MAX) {
		return false;
	}
	if (memchr(name, '\0', ref->name_len) != NULL) {
		return false;
	}
	if (memchr(name, '/', ref->name_len) != NULL && !is_of_value(ref)) {
		return false;
	}
	return !(name[0] == '.' && (ref->name_len == 1 || (ref->name_len == 2 && name[1] == '.')));
}

static bool is_named(const struct lock *l, const struct lock_ref *ref)
{
	return l->name_len == ref->name_len && memcmp(l->name, ref->name, ref->name_len) == 0;
}

/* The claim that the command refers to; NULL: none, or a claim on another lock. */
static struct claim *claim_of(
	const struct state *s, const struct session *of, const struct lock_ref *ref)
{
	struct claim *c = claim_find(s, of->id, ref->owner);

	return c != NULL && is_named(c->lock, ref) ? c : NULL;
}

/* --- grants ------------------------------------------------------------------------------- */

uint64_t lock_next_token(struct state *s, const struct session *of)
{
	if (STATE_PLANTED(PLANT_STATE_TOKEN_REUSE)) {
		return of->incarnation << LOCK_TOKEN_SHIFT;
	}
	ASSERT(s->n_granted < 1u << LOCK_TOKEN_SHIFT);
	return (s->index << LOCK_TOKEN_SHIFT) + s->n_granted++;
}

bool waiter_blocked(const struct lock *l, const struct claim *c)
{
	const struct lock_want want = want_of(c);

	if (l->n_records > 0) {
		return lock_blocks(l, &want, c);
	}
	return c != l->waiters || !lock_admits(l, c->shared);
}

/* The promised token is too old if the former holder got a newer one from the log than the token
 * with which its node handed over the lock. */
static uint64_t token_of_grant(struct state *s, struct claim *c)
{
	uint64_t promised = c->promised;

	c->promised = 0;
	return promised > c->lock->left ? promised : lock_next_token(s, c->of);
}

void grant_waiter(struct state *s, struct lock *l, struct claim *c)
{
	lock_touch(s, l);
	DL_DELETE(l->waiters, c);
	lock_count_waiters(s, l, l->n_waiters - 1);
	c->no_wait = false;
	c->since_unix_ms = s->unix_ms;
	blocked_clear(s, c);
	if (c->record) {
		record_hold(s, c);
	} else {
		claim_to_holders(c, token_of_grant(s, c));
	}
	outcome_add(s, c->of, c->seq, ST_OK, c->token);
	if (c->of->is_lease && c->slots != 0) {
		lease_slot_granted(s, c);
	}
	NOTIFY(s->hooks, granted, l, c);
}

/* After a grant that passed earlier waiters, start again from the head: the new holder's owner now
 * holds something, or less than before, so an earlier waiter may be free to go on. */
static void pump_records(struct state *s, struct lock *l)
{
	struct claim *c = l->waiters;

	while (c != NULL) {
		struct claim *next = c->next;

		if (!waiter_blocked(l, c)) {
			next = c == l->waiters ? next : l->waiters;
			grant_waiter(s, l, c);
		}
		c = next;
	}
}

void lock_pump(struct state *s, struct lock *l)
{
	if (l->delegate != NULL) {
		return; /* the holders are unknown here */
	}
	if (l->holders == NULL) {
		lock_put_value(s, l, NULL, 0);
	}
	if (l->n_records > 0) {
		pump_records(s, l);
	}
	while (l->waiters != NULL && l->n_records == 0 && lock_admits(l, l->waiters->shared)) {
		grant_waiter(s, l, l->waiters);
	}
	if (l->holders == NULL && l->file == NULL) {
		lock_free(s, l);
	}
}

void claim_ends_told(const struct state *s, const struct claim *c)
{
	if (s->hooks.released != NULL && c->lock->delegate == NULL) {
		s->hooks.released(s->hooks.ctx, c->lock, c);
	}
}

static void end(struct state *s, struct claim *c)
{
	struct lock *l = c->lock;
	bool waited = c->token == 0;

	claim_ends_told(s, c);
	claim_free(s, c);
	if (waited && STATE_PLANTED(PLANT_STATE_NO_PUMP_ON_CANCEL)) {
		return;
	}
	lock_pump(s, l);
}

/* Clears `promised`, so that the hooks see a cancelled wait: an owner that was handed the lock
 * early would have released it (lock_release). */
void claim_end(struct state *s, struct claim *c)
{
	lock_touch(s, c->lock);
	c->promised = 0;
	end(s, c);
}

/* --- acquire ------------------------------------------------------------------------------ */

void claim_describe(struct claim *c, const Wire__LockAcquire *cmd)
{
	bool holds = c->token != 0;

	if (holds) {
		holds_count(c, false);
	}
	c->shared = cmd->shared;
	c->uid = cmd->uid;
	c->lease_ms = c->record ? 0 : cmd->lease_ms;
	c->slots = (uint8_t)cmd->slots;
	c->notice = cmd->notice;
	claim_set_tasks(c, cmd->task, cmd->opener);
	if (holds) {
		holds_count(c, true);
	}
}

void claim_told(const struct state *s, const struct claim *c)
{
	NOTIFY(s->hooks, claimed, c->lock, c);
}

void claim_waits(struct state *s, struct claim *c, const Wire__LockAcquire *cmd)
{
	struct lock *l = c->lock;

	if (l->delegate != NULL) {
		c->test = c->record && cmd->test;
		c->no_wait = !cmd->wait && !c->test;
	}
	claim_to_waiters(s, c);
	if (l->delegate == NULL) {
		claim_told(s, c);
	} else if (l->n_waiters == 1 && s->hooks.recalled != NULL) {
		s->hooks.recalled(s->hooks.ctx, l);
	}
}

/* Can the holder get this mode without waiting and without giving up the lock? */
static bool converts_in_place(const struct claim *c, bool shared)
{
	return c->shared == shared || shared || c->lock->n_holders == 1;
}

static uint64_t convert(
	struct state *s, struct claim *c, uint64_t seq, const Wire__LockAcquire *cmd)
{
	struct lock *l = c->lock;

	if (c->shared == cmd->shared) {
		/* Nothing changes, not even the sequence number: if this acquire is cancelled, the
		 * caller keeps what it had before. */
		return c->token;
	}
	lock_touch(s, l);
	if (!cmd->shared) {
		c->token = lock_next_token(s, c->of);
	}
	claim_describe(c, cmd);
	c->since_unix_ms = s->unix_ms;
	claim_renew(c, seq);
	claim_told(s, c);
	lock_pump(s, l);
	return c->token;
}

/* Decides as lock.h describes. With only flock claims, no ranges need to be compared. */
static bool must_wait(const struct lock *l, const struct session *of, const Wire__LockAcquire *cmd)
{
	const struct lock_want want = {of->id, cmd->owner, false, cmd->shared, CORE_RANGE_WHOLE};

	if (l->delegate != NULL) {
		return !STATE_PLANTED(PLANT_STATE_GRANT_DELEGATED);
	}
	if (l->n_records > 0) {
		return !STATE_PLANTED(PLANT_STATE_FLOCK_IGNORES_RANGES) &&
		       lock_blocks(l, &want, NULL);
	}
	return l->waiters != NULL || !lock_admits(l, cmd->shared);
}

/* Carry out the request of an owner without a claim. */
static enum status acquire_new(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token)
{
	struct lock *l = lock_find(s, cmd->name.data, cmd->name.len);
	bool waits = l != NULL && must_wait(l, of, cmd);
	struct claim *c;

	if (waits && !cmd->wait && l->delegate == NULL) {
		return ST_BUSY;
	}
	if (of->n_claims >= s->limits.session_claims_max ||
		(l == NULL && s->n_locks >= s->limits.locks_max) ||
		(waits && l->n_waiters >= s->limits.waiters_max) ||
		(l != NULL && l->n_records > 0 &&
			l->n_holders + l->n_waiters >= s->limits.records_max)) {
		return ST_NO_SPACE;
	}
	if (l == NULL && cmd->delegate) {
		*ret_token = delegation_begin(s, of, seq, cmd);
		return ST_OK;
	}
	if (l == NULL) {
		l = lock_new(s, cmd->name.data, cmd->name.len, ++s->locks_created);
	}
	c = claim_new(s, of, cmd->owner, seq, l, NULL);
	claim_describe(c, cmd);
	if (waits) {
		claim_waits(s, c, cmd);
		return ST_WAITING;
	}
	claim_to_holders(c, lock_next_token(s, of));
	claim_told(s, c);
	*ret_token = c->token;
	return ST_OK;
}

bool lock_waits(const struct state *s, const struct session *of, const Wire__LockAcquire *cmd)
{
	const struct lock *l = lock_find(s, cmd->name.data, cmd->name.len);
	const struct claim *c;

	if (l == NULL) {
		return false;
	}
	if (cmd->kind == WIRE__LOCK_KIND__RECORD) {
		return record_waits(l, of, cmd);
	}
	c = claim_find(s, of->id, cmd->owner);
	if (c != NULL && c->lock == l && c->token != 0) {
		return !converts_in_place(c, cmd->shared);
	}
	return must_wait(l, of, cmd);
}

enum status lock_acquire(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token)
{
	struct lock_ref ref = {.name = cmd->name.data,
		.name_len = cmd->name.len,
		.owner = cmd->owner,
		.kind = cmd->kind};
	struct claim *c;

	if (!lock_ref_is_valid(&ref)) {
		return ST_DENIED;
	}
	if (cmd->kind == WIRE__LOCK_KIND__NAME) {
		return name_acquire(s, of, seq, cmd, ret_token);
	}
	if (cmd->from_name != 0 && claim_find(s, of->id, cmd->owner) == NULL &&
		name_is_held(s, of, &cmd->name, cmd->from_name)) {
		return name_becomes(s, of, seq, cmd, ret_token);
	}
	if (cmd->kind == WIRE__LOCK_KIND__RECORD) {
		return record_acquire(s, of, seq, cmd, ret_token);
	}
	c = claim_find(s, of->id, cmd->owner);
	if (c != NULL && !is_named(c->lock, &ref)) {
		return ST_DENIED; /* an open file description belongs to one file */
	}
	if (c != NULL && c->token != 0 && converts_in_place(c, cmd->shared)) {
		*ret_token = convert(s, c, seq, cmd);
		return ST_OK;
	}
	if (c != NULL) {
		/* The claim is a wait whose call was cancelled, or a shared lock to be given up for
		 * the exclusive one. Ending it does not free the lock, which has other holders. */
		claim_end(s, c);
	}
	return acquire_new(s, of, seq, cmd, ret_token);
}

/* --- the other commands ------------------------------------------------------------------- */

enum status lock_cancel(
	struct state *s, struct session *of, const struct lock_ref *ref, uint64_t acquire_seq)
{
	struct claim *c;

	if (!lock_ref_is_valid(ref)) {
		return ST_DENIED;
	}
	if (ref->kind == WIRE__LOCK_KIND__RECORD) {
		return record_cancel(s, of, ref, acquire_seq);
	}
	if (ref->kind == WIRE__LOCK_KIND__NAME) {
		return name_cancel(s, of, ref, acquire_seq);
	}
	c = claim_of(s, of, ref);
	if (c != NULL && c->seq == acquire_seq) {
		claim_end(s, c);
	}
	return ST_OK;
}

/* The releasing node may have handed the lock to the next waiter, with a token: the grant must use
 * that token. Waiters that were between the two have left the queue since. */
static void keep_promise(const struct claim *c, const Wire__LockNext *to)
{
	struct claim *next = c->token != 0 ? c->lock->waiters : c->next;

	if (to != NULL && next != NULL && next->of->incarnation == to->incarnation &&
		next->seq == to->seq) {
		next->promised = to->token;
	}
}

void lock_limit_release(const struct state *s, const struct session *of, Wire__LockRelease *cmd)
{
	const struct claim *c = claim_find(s, of->id, cmd->owner);

	if (cmd->next != NULL && (c == NULL || !access_handoff(c, cmd->next))) {
		cmd->next = NULL;
	}
}

enum status lock_release(struct state *s, struct session *of, const struct lock_ref *ref,
	const Wire__LockRelease *cmd)
{
	struct claim *c;

	if (!lock_ref_is_valid(ref)) {
		return ST_DENIED;
	}
	if (ref->kind == WIRE__LOCK_KIND__RECORD) {
		return record_release(s, of, ref);
	}
	if (ref->kind == WIRE__LOCK_KIND__NAME) {
		return name_release(s, of, ref);
	}
	c = claim_of(s, of, ref);
	if (c != NULL) {
		lock_touch(s, c->lock);
		keep_promise(c, cmd->next);
		c->promised = c->token == 0 ? cmd->told : 0;
		end(s, c);
	}
	return ST_OK;
}

/* Does the owner hold the whole lock exclusively? */
static bool holds_all(const struct state *s, const struct lock *l, const struct session *of,
	const struct lock_ref *ref)
{
	const struct claim *c;

	if (ref->kind != WIRE__LOCK_KIND__FLOCK) {
		return state_record_held(l, of->id, ref->owner, CORE_RANGE_WHOLE, false) != NULL;
	}
	c = claim_of(s, of, ref);
	return c != NULL && c->token != 0 && !c->shared;
}

enum status lock_set_value(struct state *s, struct session *of, const struct lock_ref *ref,
	const ProtobufCBinaryData *value)
{
	struct lock *l = lock_ref_is_valid(ref) ? lock_find(s, ref->name, ref->name_len) : NULL;

	if (l == NULL || !holds_all(s, l, of, ref)) {
		return ST_DENIED;
	}
	if (value->len > CORE_LOCK_VALUE_MAX) {
		return ST_TOO_BIG;
	}
	lock_touch(s, l);
	lock_put_value(s, l, value->data, value->len);
	if (l->file != NULL) {
		l->file->attr.mtime_ns = s->unix_ms * 1000000;
	}
	return ST_OK;
}

/* --- the end of a session ----------------------------------------------------------------- */

/* The first dropped claim of each lock keeps its pointer to the lock, so that end_dropped() pumps
 * the lock once. */
static void drop_claim(struct state *s, struct claim *c)
{
	if (s->hooks.dropped != NULL && c->lock->delegate == NULL) {
		s->hooks.dropped(s->hooks.ctx, c->lock, c);
	}
	claim_unlink(s, c);
	if (c->lock->to_pump) {
		c->lock = NULL;
	} else {
		c->lock->to_pump = true;
	}
}

/* Keep a claim for the node's next process. Its seq becomes 0, since no command of that process
 * made the claim. */
static void keep_claim(struct state *s, struct claim *c)
{
	lock_touch(s, c->lock);
	c->seq = 0;
}

static void end_dropped(struct state *s, struct claim *c)
{
	if (c->lock != NULL) {
		c->lock->to_pump = false;
		lock_pump(s, c->lock);
	}
	claim_delete(c);
}

/* Did the creator of this lock never learn that it has the lock? */
static bool is_unacknowledged(const struct claim *c, const Wire__SessionOpen *taken_up)
{
	bool unacknowledged = false;

	for (size_t i = 0; i < MIN(taken_up->n_unacknowledged, STATE_CREATES_MAX); i++) {
		unacknowledged =
			unacknowledged || (c->seq != 0 && c->seq == taken_up->unacknowledged[i]);
	}
	return unacknowledged && !STATE_PLANTED(PLANT_STATE_CREATE_STAYS);
}

static bool outlives_process(const struct claim *c, const Wire__SessionOpen *taken_up)
{
	if (c->name) {
		return !is_unacknowledged(c, taken_up) &&
		       !STATE_PLANTED(PLANT_STATE_RESUME_DROPS_NAMES);
	}
	return c->lease_ms != 0 && c->token != 0;
}

/* Claims without a command of this incarnation are in the order of their tokens. */
static int token_order(const struct claim *a, const struct claim *b)
{
	return a->token < b->token ? -1 : a->token > b->token;
}

void names_drop_unacknowledged(
	struct state *s, struct session *of, const Wire__SessionOpen *taken_up)
{
	struct claim *c = of->claims;

	while (c != NULL) {
		if (c->name && is_unacknowledged(c, taken_up)) {
			s->n_granted = 0; /* counts the grants of one lock */
			claim_end(s, c);
			c = of->claims; /* the next one may be gone, too */
		} else {
			c = c->session_next;
		}
	}
}

void clients_drop_waits(struct state *s, struct session *of)
{
	struct claim *dropped = NULL;
	struct claim *c, *next;

	DL_FOREACH_SAFE2 (of->claims, c, next, session_next) {
		if (c->lease_ms != 0 && c->token == 0) {
			DL_DELETE2(of->claims, c, session_prev, session_next);
			of->n_claims--;
			drop_claim(s, c);
			DL_APPEND2(dropped, c, session_prev, session_next);
		}
	}
	for (c = dropped; c != NULL; c = next) {
		next = c->session_next;
		end_dropped(s, c);
	}
}

void lock_drop_session(struct state *s, struct session *of, const Wire__SessionOpen *taken_up)
{
	struct claim *kept = NULL;
	struct claim *c, *next;
	size_t n_kept = 0;

	DL_FOREACH_SAFE2 (of->claims, c, next, session_next) {
		if (taken_up != NULL && outlives_process(c, taken_up)) {
			DL_DELETE2(of->claims, c, session_prev, session_next);
			DL_APPEND2(kept, c, session_prev, session_next);
			n_kept++;
			keep_claim(s, c);
		} else {
			drop_claim(s, c);
		}
	}
	for (c = TAKE(of->claims); c != NULL; c = next) {
		next = c->session_next;
		s->n_granted = 0; /* counts the grants of one lock */
		end_dropped(s, c);
	}
	DL_SORT2(kept, token_order, session_prev, session_next);
	of->claims = kept;
	of->n_claims = n_kept;
	delegations_drop(s, of);
}
