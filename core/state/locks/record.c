/*
 * record.c - byte ranges: fcntl(2) over the whole cluster.
 *
 * The claims of one owner do not overlap, nor touch if they have the same mode. So a range that the
 * owner holds in one mode is covered by one claim. Every change takes two steps: first, what the
 * owner has in the range is carved out; then the new claim, if there is one, is joined with its
 * neighbours.
 */
#include "core/state/internal.h"

#include "core/state/plant.h"

/* --- comparing ---------------------------------------------------------------------------- */

struct lock_want want_of(const struct claim *c)
{
	return (struct lock_want){
		.session = c->session,
		.owner = c->owner,
		.record = c->record,
		.shared = c->shared,
		.range = claim_range(c),
	};
}

bool want_is_own(const struct lock_want *want, const struct claim *c)
{
	return want->session == c->session && want->owner == c->owner && want->record == c->record;
}

bool want_conflicts(const struct lock_want *want, const struct claim *c)
{
	return !(want->shared && c->shared) && range_overlaps(want->range, claim_range(c)) &&
	       !want_is_own(want, c);
}

bool claims_conflict(const struct claim *a, const struct claim *b)
{
	const struct lock_want want = want_of(a);

	return want_conflicts(&want, b);
}

static struct core_range range_around(struct core_range a, struct core_range b)
{
	return (struct core_range){MIN(a.start, b.start), MAX(a.end, b.end)};
}

/* CORE_RANGE_MAX + 1 does not overflow. */
static bool touches(struct core_range a, struct core_range b)
{
	return a.end + 1 == b.start || b.end + 1 == a.start;
}

bool want_joins(const struct lock_want *want, const struct claim *c)
{
	struct core_range range = claim_range(c);

	return want_is_own(want, c) &&
	       (range_overlaps(want->range, range) ||
		       (want->shared == c->shared && touches(want->range, range)));
}

/* A flock claim covers the whole lock, so all holders beside it have its mode. It is never the
 * asking owner's own: a flock owner that asks holds nothing. */
static bool flock_conflicts(const struct lock *l, const struct lock_want *want)
{
	return l->n_flocks > 0 && !(want->shared && l->holders->shared);
}

bool lock_conflicts(const struct lock *l, const struct lock_want *want)
{
	return flock_conflicts(l, want) || ranges_conflict(l, want) != NULL;
}

struct claim *lock_joined(const struct lock *l, const struct lock_want *want)
{
	struct core_range range = want->range;
	struct claim *c = ranges_own(l, want, range.start == 0 ? 0 : range.start - 1);

	while (c != NULL && !want_joins(want, c) && claim_range(c).start <= range.end) {
		c = ranges_own(l, want, claim_range(c).end + 1);
	}
	return c != NULL && want_joins(want, c) ? c : NULL;
}

/* The owner's first holder in the range; NULL: none. */
static struct claim *own_in_range(const struct lock *l, const struct lock_want *want)
{
	struct claim *c = ranges_own(l, want, want->range.start);

	return c != NULL && claim_range(c).start <= want->range.end ? c : NULL;
}

bool lock_blocks(const struct lock *l, const struct lock_want *want, const struct claim *end)
{
	if (lock_conflicts(l, want)) {
		return true;
	}
	if (ranges_own(l, want, 0) != NULL) {
		return false;
	}
	for (const struct claim *c = l->waiters; c != end; c = c->next) {
		if (want_conflicts(want, c)) {
			return true;
		}
	}
	return false;
}

bool lock_is_shared(const struct lock *l)
{
	const struct lock_want reader = {.shared = true, .range = CORE_RANGE_WHOLE};

	return l->holders != NULL && !lock_conflicts(l, &reader);
}

/* --- reads -------------------------------------------------------------------------------- */

const struct claim *lock_held(const struct lock *l, const struct lock_want *want)
{
	const struct claim *c = own_in_range(l, want);

	return c != NULL && c->shared == want->shared && range_covers(claim_range(c), want->range)
		       ? c
		       : NULL;
}

const struct claim *state_record_held(const struct lock *l, uint64_t session, uint64_t owner,
	struct core_range range, bool shared)
{
	const struct lock_want want = {session, owner, true, shared, range};

	return lock_held(l, &want);
}

const struct claim *state_record_conflict(const struct lock *l, uint64_t session, uint64_t owner,
	struct core_range range, bool shared)
{
	const struct lock_want want = {session, owner, true, shared, range};
	const struct claim *c = l->holders;

	if (!flock_conflicts(l, &want)) {
		return ranges_conflict(l, &want);
	}
	while (c->record) {
		c = c->next;
	}
	return c;
}

/* --- changes ------------------------------------------------------------------------------ */

/* Free a holder. `last` is the newest token that this step has freed, 0 at first: l->left must be
 * that one. */
static void holder_free(struct state *s, struct claim *c, uint64_t *last)
{
	struct lock *l = c->lock;

	*last = MAX(*last, c->token);
	claim_free(s, c);
	l->left = *last;
}

/* Take `range` out of a claim that overlaps it. */
static void carve_claim(struct state *s, struct claim *c, struct core_range range, uint64_t *last)
{
	struct core_range had = claim_range(c);

	if (range_covers(range, had)) {
		holder_free(s, c, last);
	} else if (had.start < range.start) {
		claim_move(s, c, (struct core_range){had.start, range.start - 1});
		if (had.end > range.end && !STATE_PLANTED(PLANT_STATE_SPLIT_LOSES_TAIL)) {
			claim_split(s, c, (struct core_range){range.end + 1, had.end});
		}
	} else {
		claim_move(s, c, (struct core_range){range.end + 1, had.end});
	}
}

/* Take the range of `want` out of what its owner holds. Returns false if that was nothing. */
static bool carve(struct state *s, struct lock *l, const struct lock_want *want)
{
	uint64_t last = 0;
	bool any = false;
	struct claim *c;

	while ((c = own_in_range(l, want)) != NULL) {
		carve_claim(s, c, want->range, &last);
		any = true;
	}
	return any;
}

/* Only for a planted bug. */
static void join_others(struct state *s, struct lock *l, struct claim *c)
{
	const struct core_range range = claim_range(c);
	struct claim *h, *next;

	DL_FOREACH_SAFE (l->holders, h, next) {
		if (h->record && touches(range, claim_range(h))) {
			c->extent->range = range_around(claim_range(c), claim_range(h));
			claim_free(s, h);
		}
	}
}

/* Merge the owner's holders that join `c` into it. */
static void join(struct state *s, struct lock *l, struct claim *c)
{
	const struct lock_want want = want_of(c);
	uint64_t last = 0;
	struct claim *h;

	while ((h = lock_joined(l, &want)) != NULL) {
		c->extent->range = range_around(claim_range(c), claim_range(h));
		holder_free(s, h, &last);
	}
	if (STATE_PLANTED(PLANT_STATE_JOIN_TAKES_OTHERS)) {
		join_others(s, l, c);
	}
}

void record_hold(struct state *s, struct claim *c)
{
	const struct lock_want want = want_of(c);
	struct lock *l = c->lock;

	(void)carve(s, l, &want); /* usually there is nothing */
	join(s, l, c);
	claim_to_holders(c, lock_next_token(s, c->of));
}

/* --- commands ----------------------------------------------------------------------------- */

/* A grant may add two claims to a session: the new one, and one more if it splits an old range in
 * two. */
static bool has_room(
	const struct state *s, const struct session *of, const struct lock *l, bool waits)
{
	if (of->n_claims + 2 > s->limits.session_claims_max) {
		return false;
	}
	if (l == NULL) {
		return s->n_locks < s->limits.locks_max;
	}
	return l->n_holders + l->n_waiters < s->limits.records_max &&
	       !(waits && l->n_waiters >= s->limits.waiters_max);
}

static enum status acquire_range(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, const struct lock_want *want, uint64_t *ret_token)
{
	struct lock *l = lock_find(s, cmd->name.data, cmd->name.len);
	bool delegated = l != NULL && l->delegate != NULL;
	bool waits = l != NULL && (delegated || lock_blocks(l, want, NULL));
	struct claim *c;

	if (waits && !cmd->wait && !delegated) {
		return ST_BUSY;
	}
	if (!has_room(s, of, l, waits)) {
		return ST_NO_SPACE;
	}
	if (l == NULL && cmd->delegate) {
		*ret_token = delegation_begin(s, of, seq, cmd);
		return ST_OK;
	}
	if (l == NULL) {
		l = lock_new(s, cmd->name.data, cmd->name.len, ++s->locks_created);
	}
	c = claim_new(s, of, cmd->owner, seq, l, &want->range);
	claim_describe(c, cmd);
	if (waits) {
		claim_waits(s, c, cmd);
		return ST_WAITING;
	}
	record_hold(s, c);
	claim_told(s, c);
	*ret_token = c->token;
	if (l->waiters != NULL && !STATE_PLANTED(PLANT_STATE_NO_PUMP_ON_DOWNGRADE)) {
		lock_pump(s, l); /* the owner may hold less, and now passes waiters */
	}
	return ST_OK;
}

static struct lock_want want_of_command(const struct session *of, const Wire__LockAcquire *cmd)
{
	return (struct lock_want){
		.session = of->id,
		.owner = cmd->owner,
		.record = true,
		.shared = cmd->shared,
		.range = {cmd->start, cmd->end},
	};
}

bool record_waits(const struct lock *l, const struct session *of, const Wire__LockAcquire *cmd)
{
	const struct lock_want want = want_of_command(of, cmd);

	return !cmd->test && lock_blocks(l, &want, NULL) &&
	       state_record_held(l, of->id, cmd->owner, want.range, cmd->shared) == NULL;
}

enum status record_acquire(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token)
{
	const struct lock_want want = want_of_command(of, cmd);
	const struct lock *l = lock_find(s, cmd->name.data, cmd->name.len);
	const struct claim *held;

	if (!range_is_valid(want.range)) {
		return ST_DENIED;
	}
	if (cmd->test && (l == NULL || l->delegate == NULL)) {
		return l != NULL && lock_conflicts(l, &want) ? ST_BUSY : ST_OK;
	}
	held = l == NULL ? NULL : state_record_held(l, of->id, cmd->owner, want.range, cmd->shared);
	if (held != NULL) {
		*ret_token = held->token;
		return ST_OK;
	}
	return acquire_range(s, of, seq, cmd, &want, ret_token);
}

/* Only for a planted bug. */
static void drop_grant(struct state *s, struct lock *l, const struct lock_want *want, uint64_t seq)
{
	struct claim *c, *next;

	DL_FOREACH_SAFE (l->holders, c, next) {
		if (c->seq == seq && want_is_own(want, c)) {
			claim_free(s, c);
		}
	}
	lock_pump(s, l);
}

enum status record_cancel(
	struct state *s, struct session *of, const struct lock_ref *ref, uint64_t acquire_seq)
{
	struct lock *l = lock_find(s, ref->name, ref->name_len);
	const struct lock_want want = {.session = of->id, .owner = ref->owner, .record = true};
	struct claim *c;

	if (l == NULL) {
		return ST_OK;
	}
	DL_FOREACH (l->waiters, c) {
		if (c->seq == acquire_seq && want_is_own(&want, c)) {
			claim_end(s, c);
			return ST_CANCELLED;
		}
	}
	if (STATE_PLANTED(PLANT_STATE_CANCEL_DROPS_GRANT)) {
		drop_grant(s, l, &want, acquire_seq);
	}
	return ST_OK;
}

/* Would releasing the middle of a claim give the session too many claims? */
static bool splits_too_much(const struct state *s, const struct session *of, const struct lock *l,
	const struct lock_want *want)
{
	const struct claim *c = own_in_range(l, want);

	return of->n_claims >= s->limits.session_claims_max && c != NULL &&
	       claim_range(c).start < want->range.start && claim_range(c).end > want->range.end;
}

/* Report the claims that end altogether. The others are still held, with a smaller range. */
static void tell_ends(const struct state *s, const struct lock *l, const struct lock_want *want)
{
	const struct claim *c = own_in_range(l, want);

	for (; c != NULL && claim_range(c).start <= want->range.end;
		c = ranges_own(l, want, claim_range(c).end + 1)) {
		if (range_covers(want->range, claim_range(c))) {
			claim_ends_told(s, c);
		}
	}
}

enum status record_release(struct state *s, struct session *of, const struct lock_ref *ref)
{
	const struct lock_want want = {
		.session = of->id, .owner = ref->owner, .record = true, .range = ref->range};
	struct lock *l = lock_find(s, ref->name, ref->name_len);

	if (!range_is_valid(ref->range)) {
		return ST_DENIED;
	}
	if (l == NULL) {
		return ST_OK;
	}
	if (splits_too_much(s, of, l, &want)) {
		return ST_NO_SPACE;
	}
	tell_ends(s, l, &want);
	if (carve(s, l, &want)) {
		lock_pump(s, l);
	}
	return ST_OK;
}
