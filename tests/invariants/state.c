/*
 * state.c - asserts the invariants of the state.
 */
#include "core/state/internal.h"
#include "tests/invariants/invariants.h"

/* --- one lock ----------------------------------------------------------------------------- */

/* Tokens ascend, except that the pieces of one range have the same token. */
static void check_order(const struct claim *c, const struct claim *next)
{
	if (next == NULL || c->token < next->token) {
		return;
	}
	ASSERT(c->token == next->token);
	ASSERT(c->record);
	ASSERT(next->record);
	ASSERT(c->session == next->session);
	ASSERT(c->owner == next->owner);
	ASSERT(claim_range(c).end < claim_range(next).start);
}

/* Without record claims, all holders have one mode. Otherwise, compare the claim with every later
 * holder. */
static void check_fits(const struct lock *l, const struct claim *c)
{
	struct lock_want want = want_of(c);
	const struct claim *other;

	if (l->n_records == 0) {
		ASSERT(c->shared == l->holders->shared);
		ASSERT(c->shared || c->next == NULL);
		return;
	}
	for (other = c->next; other != NULL; other = other->next) {
		ASSERT(!want_conflicts(&want, other));
		ASSERT(!want_joins(&want, other));
	}
}

/* The lock's trees find the claim, both for its owner and for another one. */
static void check_found(const struct lock *l, const struct claim *c)
{
	const struct lock_want own = want_of(c);
	const struct lock_want other = {.range = own.range};

	ASSERT(ranges_own(l, &own, own.range.start) == c);
	ASSERT(ranges_conflict(l, &own) == NULL);
	ASSERT(ranges_conflict(l, &other) != NULL);
}

static size_t check_holders(const struct lock *l)
{
	const struct claim *c;
	size_t n_flocks = 0;
	size_t n = 0;

	DL_FOREACH (l->holders, c) {
		ASSERT(c->lock == l);
		ASSERT(c->token != 0);
		ASSERT(c->promised == 0);
		ASSERT(c->blocked == NULL);
		check_order(c, c->next);
		check_fits(l, c);
		ASSERT(!c->name || (c == l->holders && c->next == NULL));
		ASSERT(!c->no_wait);
		ASSERT(!c->test);
		if (c->record) {
			check_found(l, c);
		}
		n_flocks += !c->record;
		n++;
	}
	ASSERT(n_flocks == l->n_flocks);
	ASSERT((n > n_flocks) == (l->ranges[BY_PLACE] != NULL));
	ASSERT((n > n_flocks) == (l->ranges[BY_OWNER] != NULL));
	ASSERT(n == 0 || l->delegate == NULL);
	ASSERT(n >= 1 || l->delegate != NULL || (l->file != NULL && l->file->permanent));
	return n;
}

/* Each blocked task is on the list of its thread or process, in order. */
static void check_blocked(const struct claim *c)
{
	const struct blocked *b = c->blocked;

	for (size_t i = 0; b != NULL && i < b->n; i++) {
		const struct blocked_task *t = &b->tasks[i];

		ASSERT(t->wait == c);
		ASSERT(t->of->key.session == c->session);
		ASSERT(t->of->key.tid == 0 || t->of->key.tid == t->tid);
		ASSERT(t->of->key.tid == 0 || !t->alone);
		ASSERT(t->next == NULL || t->next->prev == t);
		ASSERT(t->next == NULL || t->next->of == t->of);
		ASSERT(t->next == NULL || t->wait->seq <= t->next->wait->seq);
	}
	ASSERT(b == NULL || b->n <= CORE_BLOCKED_MAX);
}

static void check_file(const struct lock *l)
{
	if (l->file == NULL) {
		ASSERT(lock_named_by(l) == NULL);
		return;
	}
	ASSERT(l->file->attr.mode <= CORE_MODE_MAX);
	ASSERT(l->file->permanent == (l->file->id == 0));
	ASSERT(l->file->permanent == (lock_named_by(l) == NULL));
	ASSERT(!l->file->permanent || !l->file->directory);
}

static size_t check_waiters(const struct lock *l)
{
	const struct claim *c;
	size_t n = 0;

	DL_FOREACH (l->waiters, c) {
		ASSERT(c->lock == l);
		ASSERT(c->token == 0);
		check_blocked(c);
		if (l->delegate == NULL) {
			ASSERT(waiter_blocked(l, c));
			ASSERT(!c->no_wait);
			ASSERT(!c->test);
		}
		ASSERT(!c->test || c->record);
		ASSERT(!c->test || !c->no_wait);
		n++;
	}
	ASSERT(n == 0 || l->holders != NULL || l->delegate != NULL);
	return n;
}

static size_t count_records(const struct claim *list)
{
	const struct claim *c;
	size_t n = 0;

	DL_FOREACH (list, c) {
		ASSERT(!c->record || range_is_valid(claim_range(c)));
		ASSERT(c->record || !c->name);
		ASSERT(!c->record || c->lease_ms == 0);
		ASSERT(c->name == (c->owner == 0));
		n += c->record;
	}
	return n;
}

void lock_check(const struct lock *l)
{
	ASSERT(l->name_len >= 1);
	ASSERT(l->serial != 0);
	ASSERT(check_holders(l) == l->n_holders);
	ASSERT(check_waiters(l) == l->n_waiters);
	ASSERT(count_records(l->holders) + count_records(l->waiters) == l->n_records);
	ASSERT((l->delegate == NULL) == (l->delegation == 0));
	ASSERT((l->delegate == NULL) == (l->delegation_seq == 0));
	ASSERT(l->delegate == NULL || l->value == NULL);
	ASSERT(l->delegate == NULL || l->file == NULL);
	ASSERT((l->value == NULL) == (l->value_len == 0));
	ASSERT(l->value_len <= CORE_LOCK_VALUE_MAX);
	ASSERT(l->value_len == 0 || l->holders != NULL);
	ASSERT(!l->to_pump);
	check_file(l);
}

/* --- everything --------------------------------------------------------------------------- */

static void check_claims_of(const struct state *s, const struct claim *list)
{
	const struct claim *c;

	DL_FOREACH (list, c) {
		ASSERT(c->record || claim_find(s, c->session, c->owner) == c);
		ASSERT(c->token >> LOCK_TOKEN_SHIFT <= s->index);
	}
}

static void check_links(const struct state *s, size_t n_links)
{
	const struct file_links *f;

	for (f = s->files; f != NULL; f = f->hh.next) {
		ASSERT(f->n >= 1);
		ASSERT(f->n <= n_links);
		n_links -= f->n;
	}
	ASSERT(n_links == 0);
}

static size_t check_locks(const struct state *s)
{
	const struct lock *l;
	size_t n_links = 0;
	size_t n_locks = 0;
	size_t n_claims = 0;
	size_t n_records = 0;
	size_t n_quiet = 0;
	size_t n_waiters = 0;

	DL_FOREACH (s->locks, l) {
		lock_check(l);
		check_claims_of(s, l->holders);
		check_claims_of(s, l->waiters);
		ASSERT(lock_find(s, l->name, l->name_len) == l);
		ASSERT(l->serial <= s->locks_created);
		ASSERT(l->next == NULL || l->serial < l->next->serial);
		n_claims += l->n_holders + l->n_waiters;
		n_waiters += l->n_waiters;
		n_records += l->n_records;
		n_links += l->file != NULL && l->file->id != 0;
		ASSERT(l->file == NULL || l->file->permanent || state_links(s, l->file->id) > 0);
		n_quiet += l->delegate != NULL && l->waiters == NULL;
		n_locks++;
	}
	ASSERT(n_quiet == s->n_quiet);
	ASSERT(n_waiters == s->n_waiters);
	DL_FOREACH2 (s->awaited, l, awaited_next) {
		ASSERT(l->n_waiters > 0);
		n_waiters -= l->n_waiters;
	}
	ASSERT(n_waiters == 0);
	check_links(s, n_links);
	ASSERT(n_locks == s->n_locks);
	ASSERT(HASH_COUNT(s->locks_by_name) == n_locks);
	ASSERT(HASH_COUNT(s->claims) == n_claims - n_records);
	return n_claims;
}

/* Claims with the same seq are pieces of one range, or came with one returned delegation. Those
 * kept from a former incarnation have seq 0 and come first. */
static void check_seq(const struct claim *c, const struct claim *next)
{
	ASSERT(c->seq != 0 || c->name || c->lease_ms != 0);
	if (next == NULL || c->seq < next->seq) {
		return;
	}
	ASSERT(c->seq == next->seq);
	ASSERT(c->seq == 0 || c->lock == next->lock);
	if (c->token == next->token) {
		ASSERT(c->record);
		ASSERT(claim_range(c).end < claim_range(next).start);
	} else {
		ASSERT(c->token < next->token);
	}
}

static uint32_t sum_of(const uint32_t slots[HOLDS_SLOTS])
{
	uint32_t sum = 0;

	for (size_t i = 0; i < HOLDS_SLOTS; i++) {
		sum += slots[i];
	}
	return sum;
}

/* session->holds counts each holder of the session, and nothing else. A new count to compare would
 * take most of the time of a simulation's checks, as there are many more slots than holders. */
static void check_holds(const struct session *session)
{
	const struct holds *h = session->holds;
	const struct claim *c;
	uint32_t processes = 0;
	uint32_t threads = 0;

	DL_FOREACH2 (session->claims, c, session_next) {
		if (c->token != 0 && !c->name) {
			ASSERT(h != NULL);
			ASSERT(h->processes[c->task.pid % HOLDS_SLOTS] > 0);
			ASSERT(h->processes[c->opener.pid % HOLDS_SLOTS] > 0);
			ASSERT(h->threads[c->task.tid % HOLDS_SLOTS] > 0);
			processes += 1 + (c->opener.pid != c->task.pid);
			threads++;
		}
	}
	ASSERT(h == NULL || sum_of(h->processes) == processes);
	ASSERT(h == NULL || (sum_of(h->threads) == threads && h->n == threads));
}

static void check_delegations(const struct state *s, const struct session *session)
{
	const struct lock *l;
	size_t n = 0;

	DL_FOREACH2 (session->delegations, l, delegate_next) {
		ASSERT(l->delegate == session);
		ASSERT(l->delegation > session->id);
		ASSERT(l->delegation <= s->index);
		ASSERT(l->delegation_seq <= session->last_seq);
		ASSERT(l->delegate_next == NULL || l->serial < l->delegate_next->serial);
		n++;
	}
	ASSERT(n == session->n_delegations);
}

static void check_session(const struct state *s, const struct session *session)
{
	const struct member *m = member_find(s, session->node);
	const struct outcome *o;
	const struct claim *c;
	size_t n = 0;

	ASSERT(m != NULL);
	ASSERT(m->session == session);
	ASSERT(session_find(s, session->id) == session);
	ASSERT(session->id >= 1);
	ASSERT(session->id <= session->incarnation);
	ASSERT(session->client == m->client);
	ASSERT(session->client ? session->weight == 0 : session->uses == NULL);
	ASSERT(session->weight <= RING_WEIGHT_MAX);
	ASSERT(session->incarnation <= (session->client ? s->index : s->epoch));
	DL_FOREACH (session->outcomes, o) {
		ASSERT(o->index <= s->index);
		ASSERT(o->next == NULL || o->index <= o->next->index);
		ASSERT(o->seq <= session->last_seq);
	}
	DL_FOREACH2 (session->claims, c, session_next) {
		ASSERT(c->of == session);
		ASSERT(c->session == session->id);
		ASSERT(c->seq <= session->last_seq);
		check_seq(c, c->session_next);
		n++;
	}
	ASSERT(n == session->n_claims);
	check_holds(session);
	check_delegations(s, session);
}

/* Returns the number of their claims. */
static size_t check_leases(const struct state *s)
{
	size_t n_leases = 0, n_claims = 0;

	for (const struct cluster_lease *l = s->leases; l != NULL; l = l->next, n_leases++) {
		const struct claim *c;
		size_t n = 0;

		ASSERT(state_lease(s, l->session.id) == l);
		ASSERT(l->next == NULL || l->next->session.id > l->session.id);
		ASSERT(state_lease_named(s, l->scope, l->owner, l->id) == l);
		ASSERT(l->session.id <= l->renewed);
		ASSERT(l->renewed <= s->index);
		ASSERT(l->session.outcomes == NULL);
		ASSERT(l->session.holds == NULL);
		ASSERT(l->session.delegations == NULL);
		DL_FOREACH2 (l->session.claims, c, session_next) {
			ASSERT(claim_lease(c) == l);
			ASSERT(c->lease_ms != 0);
			ASSERT(c->seq <= l->session.last_seq);
			check_seq(c, c->session_next);
			n++;
		}
		ASSERT(n == l->session.n_claims);
		n_claims += n;
	}
	ASSERT(n_leases == s->n_leases);
	ASSERT(s->n_granted_slots == 0);
	return n_claims;
}

static void check_members(const struct state *s)
{
	const struct member *m;
	size_t n_sessions = 0;

	for (m = s->members; m != NULL; m = m->hh.next) {
		ASSERT(m->node >= 1);
		ASSERT(m->client ? m->session != NULL : m->node <= s->member_max);
		n_sessions += m->session != NULL;
	}
	ASSERT(n_sessions == s->n_sessions);
}

void state_check(const struct state *s)
{
	const struct session *session;
	const struct lock *l;
	size_t n_claims = check_locks(s);
	size_t n_delegated = 0;
	size_t n_sessions = 0;

	ASSERT(s->epoch <= s->index);
	ASSERT(s->shared[SHARE_QUEUES] + s->unlimited.has[SHARE_QUEUES] == s->n_queues);
	ASSERT(s->shared[SHARE_LOCKS] + s->unlimited.has[SHARE_LOCKS] ==
		s->n_locks + n_claims + s->n_leases);
	ASSERT(s->shared[SHARE_NAMES] + s->unlimited.has[SHARE_NAMES] == s->n_values);
	check_members(s);
	n_claims -= check_leases(s);
	DL_FOREACH (s->sessions, session) {
		check_session(s, session);
		ASSERT(session->next == NULL || session->id < session->next->id);
		n_claims -= session->n_claims;
		n_delegated += session->n_delegations;
		n_sessions++;
	}
	ASSERT(queue_table_check(s) == s->n_queues);
	value_table_check(s);
	histories_check(s);
	DL_FOREACH (s->locks, l) {
		n_delegated -= l->delegate != NULL;
	}
	ASSERT(n_delegated == 0); /* each is on its session's list */
	ASSERT(n_claims == 0);    /* each is on its session's list */
	ASSERT(n_sessions == s->n_sessions);
	ASSERT(HASH_COUNT(s->sessions_by_id) == n_sessions);
}
