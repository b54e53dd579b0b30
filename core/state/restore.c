/*
 * restore.c - builds the state from the bytes of a snapshot.
 *
 * The bytes come from a disk or a peer, so every record is checked against the ones before it: a
 * restored state keeps every invariant that state_check() asserts, and any other snapshot is
 * refused. Order of the records: header; members; sessions; leases, locks, queues and values; end.
 */
#include "core/state/internal.h"

#include <errno.h>

#include "include/coordfs/ranges.h"
#include "core/state/history/internal.h"
#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"
#include "core/state/queues/push_keys.h"
#include "core/state/scratch.h"

enum restore_step {
	RESTORE_HEADER,   /* nothing read yet */
	RESTORE_MEMBERS,  /* header read */
	RESTORE_SESSIONS, /* a session read: members are refused from now on */
	RESTORE_LOCKS,    /* a lock, queue or value read: sessions are refused from now on */
	RESTORE_DONE,     /* end read: all records are refused from now on */
};

/* Claims of a session that were read before their turn. */
struct early_claims {
	uint64_t session;
	struct session *of;   /* borrowed */
	struct claim *claims; /* utlist by session_prev/session_next; owned by their locks */
	UT_hash_handle hh;    /* restore->early_claims */
};

struct state_restore {
	uint32_t implied; /* members_imply_format(), once the members are restored */
	enum restore_step step;
	int rc;
	struct state *state;  /* owned */
	struct wire_buf rest; /* the beginning of an incomplete record */
	uint64_t records;
	struct lock *open;  /* borrowed: the last lock read; more of its claims may follow */
	struct lock *early; /* utlist; owned: locks read before their turn */
	struct cluster_lease *early_leases; /* the same for leases */
	struct early_claims *early_claims;  /* owned; by session, as there may be many leases */
};

struct state_restore *state_restore_new(const struct state_limits *limits)
{
	struct state_restore *r = xcalloc(1, sizeof *r);

	r->state = state_new(limits, NULL);
	return r;
}

struct state_restore *state_restore_new_thin(const struct state_limits *limits)
{
	struct state_restore *r = state_restore_new(limits);

	r->state->thin = true;
	return r;
}

void state_restore_set_backlog(struct state_restore *r, struct backlog *b)
{
	state_set_backlog(r->state, b);
}

void state_restore_free(struct state_restore *r)
{
	if (r == NULL) {
		return;
	}
	TABLE_FREE(r->early_claims);
	if (r->early != NULL) {
		DL_CONCAT(r->state->locks, r->early);
	}
	if (r->early_leases != NULL) {
		DL_CONCAT(r->state->leases, r->early_leases);
	}
	state_free(r->state);
	wire_buf_fini(&r->rest);
	free(r);
}

/* Go to `step` for a record that belongs there. Returns false if the record is out of order. */
static bool advance(struct state_restore *r, enum restore_step step)
{
	if (r->step == RESTORE_HEADER || r->step == RESTORE_DONE || r->step > step) {
		return false;
	}
	r->step = step;
	return true;
}

/* --- header, members, sessions ------------------------------------------------------------ */

static int restore_header(struct state_restore *r, const Wire__SnapHeader *w)
{
	if (r->step != RESTORE_HEADER || w->format == 0) {
		return -EBADMSG;
	}
	if (w->format > WIRE_FORMAT_NEWEST) {
		return -EPROTO;
	}
	if (w->epoch > w->index) {
		return -EBADMSG;
	}
	r->step = RESTORE_MEMBERS;
	r->state->format = MAX(w->format, WIRE_FORMAT);
	r->state->index = r->state->last_dir_move = w->index;
	r->state->epoch = w->epoch;
	r->state->locks_created = w->locks_created;
	r->state->queues_created = w->queues_created;
	r->state->cluster = w->cluster;
	r->state->number_max = w->number_max;
	r->state->backup_unix_ms = w->backup_unix_ms;
	r->state->restored_unix_ms = w->restored_unix_ms;
	r->state->unix_ms = w->unix_ms;
	r->state->stepped_ms = w->stepped_ms;
	r->state->lease_clock_ms = w->lease_clock_ms;
	r->state->store_bytes = r->state->thin ? w->message_bytes : 0;
	r->state->finished_bytes = r->state->thin ? w->finished_bytes : 0;
	return 0;
}

static int restore_member(struct state_restore *r, const Wire__SnapMember *w)
{
	struct member *m;

	if (!advance(r, RESTORE_MEMBERS) || w->node == 0 ||
		member_find(r->state, w->node) != NULL) {
		return -EBADMSG;
	}
	if (w->uuid.len != 0 && w->uuid.len != STATE_UUID_BYTES) {
		return -EBADMSG;
	}
	m = member_new(r->state, w->node, false);
	m->applies = w->applies;
	memcpy(m->host, w->host, strnlen(w->host, STATE_HOST_MAX));
	if (w->uuid.len != 0) {
		memcpy(m->uuid, w->uuid.data, STATE_UUID_BYTES);
		m->has_uuid = true;
	}
	return 0;
}

static int restore_session(struct state_restore *r, const Wire__SnapSession *w)
{
	struct state *s = r->state;
	struct member *m = member_find(s, w->node);
	struct session from = {
		.id = w->id,
		.incarnation = w->incarnation,
		.node = w->node,
		.nonce = w->nonce,
		.last_seq = w->last_seq,
		.began_seq = w->began_seq,
		.last_upload = w->last_upload,
		.opened_unix_ms = w->opened_unix_ms,
		.ttl_ms = w->ttl_ms,
		.weight = session_weight(w->weight, w->client || w->owns_nothing),
		.client = w->client,
	};

	if (!advance(r, RESTORE_SESSIONS) ||
		(w->client ? m != NULL || w->node == 0 : m == NULL || m->session != NULL)) {
		return -EBADMSG;
	}
	if (w->id == 0 || w->incarnation < w->id ||
		w->incarnation > (w->client ? s->index : s->epoch) || w->began_seq > w->last_seq) {
		return -EBADMSG;
	}
	if (s->sessions != NULL && w->id <= s->sessions->prev->id) {
		return -EBADMSG; /* the head's prev is the last one */
	}
	r->implied = r->implied != 0 ? r->implied : members_imply_format(s);
	session_set_host(&from, w->host);
	m = w->client ? member_new(s, w->node, true) : m;
	if (w->client) {
		m->applies = w->applies != 0 ? w->applies : r->implied;
	}
	return uses_restore(session_new(s, m, &from), w) ? 0 : -EBADMSG;
}

/* --- order as the log gave it ------------------------------------------------------------- */

/*
 * Records come in order, except those of objects that changed while the snapshot was taken: these
 * were written early. An early object is noticed when one follows that belongs before it. It is
 * then put aside, and merged into its place at the end. This avoids sorting a long list in one go,
 * which would take seconds.
 */

static int lock_order(const struct lock *a, const struct lock *b)
{
	return a->serial < b->serial ? -1 : a->serial > b->serial;
}

/* Orders claims by seq. Those with the same seq came with one returned delegation, or were kept
 * from a former incarnation: these are ordered by token. Pieces of one range are ordered by
 * position. */
static int claim_order(const struct claim *a, const struct claim *b)
{
	if (a->seq != b->seq) {
		return a->seq < b->seq ? -1 : 1;
	}
	if (a->token != b->token) {
		return a->token < b->token ? -1 : 1;
	}
	return claim_range(a).start < claim_range(b).start
		       ? -1
		       : claim_range(a).start > claim_range(b).start;
}

/* `l` is the last lock of the list: put aside the locks before it that belong behind it. */
static void put_locks_aside(struct state_restore *r, const struct lock *l)
{
	struct state *s = r->state;

	while (l != s->locks && lock_order(l->prev, l) > 0) {
		struct lock *early = l->prev;

		DL_DELETE(s->locks, early);
		DL_PREPEND(r->early, early);
	}
}

static struct early_claims *early_of(struct state_restore *r, struct session *of)
{
	struct early_claims *e = TABLE_GET(r->early_claims, session, of->id);

	e->of = of;
	return e;
}

static void put_claims_aside(struct state_restore *r, struct claim *c)
{
	struct session *of = c->of;

	while (c != of->claims && claim_order(c->session_prev, c) > 0) {
		struct early_claims *e = early_of(r, of);
		struct claim *early = c->session_prev;

		DL_DELETE2(of->claims, early, session_prev, session_next);
		DL_PREPEND2(e->claims, early, session_prev, session_next);
	}
}

/* Merge `early` into `list`, both sorted. False if two elements are equal. */
#define MERGE(list, early, order, prev, next)                                                      \
	__extension__({                                                                            \
		__typeof__(list) at_ = (list);                                                     \
		bool differ_ = true;                                                               \
		while ((early) != NULL && differ_) {                                               \
			__typeof__(list) e_ = (early);                                             \
			while (at_ != NULL && order(at_, e_) < 0) {                                \
				at_ = at_->next;                                                   \
			}                                                                          \
			differ_ = (at_ == NULL || order(at_, e_) > 0) &&                           \
				  (e_->next == NULL || order(e_, e_->next) < 0);                   \
			DL_DELETE2(early, e_, prev, next);                                         \
			DL_PREPEND_ELEM2(list, at_, e_, prev, next);                               \
		}                                                                                  \
		differ_;                                                                           \
	})

/* Returns false if two locks have the same serial. */
static bool merge_locks(struct state_restore *r)
{
	DL_SORT(r->early, lock_order);
	return MERGE(r->state->locks, r->early, lock_order, prev, next);
}

static int lease_order(const struct cluster_lease *a, const struct cluster_lease *b)
{
	return a->session.id < b->session.id ? -1 : a->session.id > b->session.id;
}

static int restore_lease(struct state_restore *r, const Wire__SnapLease *w)
{
	struct state *s = r->state;

	if (!advance(r, RESTORE_LOCKS) || !cluster_lease_restore(s, w)) {
		return -EBADMSG;
	}
	for (struct cluster_lease *l = s->leases->prev;
		l != s->leases && lease_order(l->prev, l) > 0;) {
		struct cluster_lease *early = l->prev;

		DL_DELETE(s->leases, early);
		DL_PREPEND(r->early_leases, early);
	}
	return 0;
}

static bool merge_leases(struct state_restore *r)
{
	DL_SORT(r->early_leases, lease_order);
	return MERGE(r->state->leases, r->early_leases, lease_order, prev, next);
}

/* Different claims that one command made are on one lock. */
static bool may_follow(const struct claim *c, const struct claim *next)
{
	return claim_order(c, next) != 0 &&
	       (c->seq == 0 || c->seq != next->seq || c->lock == next->lock);
}

/* Returns false if two claims cannot follow each other. */
static bool merge_claims(struct early_claims *e)
{
	const struct claim *c;
	bool differ;

	DL_SORT2(e->claims, claim_order, session_prev, session_next);
	differ = MERGE(e->of->claims, e->claims, claim_order, session_prev, session_next);
	DL_FOREACH2 (e->of->claims, c, session_next) {
		differ = differ && (c->session_next == NULL || may_follow(c, c->session_next));
	}
	return differ;
}

/* Checks only the last two claims: the others were checked when they were the last. */
static bool last_claims_differ(const struct claim *c)
{
	return c == c->of->claims || may_follow(c->session_prev, c);
}

static bool last_locks_differ(const struct state *s, const struct lock *l)
{
	return l == s->locks || lock_order(l->prev, l) != 0;
}

/* --- locks -------------------------------------------------------------------------------- */

static bool token_is_valid(const struct state *s, uint64_t token)
{
	return token >> LOCK_TOKEN_SHIFT >= 1 && token >> LOCK_TOKEN_SHIFT <= s->index;
}

static struct lock_want want_of_wire(const Wire__SnapClaim *w)
{
	bool ranged = w->kind == WIRE__LOCK_KIND__RECORD;

	return (struct lock_want){
		.session = w->session,
		.owner = w->owner,
		.record = w->kind != WIRE__LOCK_KIND__FLOCK,
		.shared = w->shared,
		.range = ranged ? (struct core_range){w->start, w->end} : CORE_RANGE_WHOLE,
	};
}

/* Does the lock have record claims, `w` included? */
static bool has_ranges(const struct lock *l, const Wire__SnapClaim *w)
{
	return l->n_records > 0 || w->kind != WIRE__LOCK_KIND__FLOCK;
}

/* Holders are in the order of their tokens; pieces of one range have one token and are ordered by
 * start. */
static bool follows(const struct claim *last, const Wire__SnapClaim *w)
{
	return w->token > last->token ||
	       (w->token == last->token && last->record && w->session == last->session &&
		       w->owner == last->owner && w->start > claim_range(last).end);
}

/* A holder must not conflict with other owners' claims, nor be one that joins a claim of its own
 * owner. */
static bool goes_with_holders(const struct lock *l, const Wire__SnapClaim *w)
{
	const struct lock_want want = want_of_wire(w);

	return !lock_conflicts(l, &want) && lock_joined(l, &want) == NULL;
}

/* A holder must fit those before it. */
static bool holder_is_valid(const struct state *s, const struct lock *l, const Wire__SnapClaim *w)
{
	if (l->waiters != NULL || w->no_wait || w->test || w->promised != 0 ||
		!token_is_valid(s, w->token)) {
		return false;
	}
	if (w->kind == WIRE__LOCK_KIND__NAME) {
		return l->holders == NULL && !w->shared && l->file != NULL && !l->file->permanent;
	}
	if (l->holders == NULL) {
		return true;
	}
	return (has_ranges(l, w) ? goes_with_holders(l, w) : lock_admits(l, w->shared)) &&
	       follows(l->holders->prev, w);
}

/* A waiter must be blocked by a holder, by an earlier waiter, or by the lock's delegation. */
static bool waiter_is_valid(const struct state *s, const struct lock *l, const Wire__SnapClaim *w)
{
	struct lock_want want = want_of_wire(w);

	if (w->token != 0 || l->n_waiters >= (size_t)1 << LOCK_TOKEN_SHIFT ||
		(w->promised != 0 && !token_is_valid(s, w->promised))) {
		return false;
	}
	if (l->delegate != NULL) {
		return w->n_blocked == 0 &&
		       (!w->test || (w->kind == WIRE__LOCK_KIND__RECORD && !w->no_wait));
	}
	if (w->no_wait || w->test) {
		return false;
	}
	if (has_ranges(l, w)) {
		return lock_blocks(l, &want, NULL);
	}
	return l->waiters != NULL || !lock_admits(l, w->shared);
}

/* Do the kind, the owner, the sequence number and the range fit each other? */
static bool kind_is_valid(const struct state *s, const Wire__SnapClaim *w, bool holds)
{
	if (w->kind == WIRE__LOCK_KIND__NAME) {
		return holds && w->owner == 0;
	}
	if (w->owner == 0 || (w->seq == 0 && (w->lease_ms == 0 || !holds))) {
		return false;
	}
	if (w->lease_ms != 0 && w->kind != WIRE__LOCK_KIND__FLOCK) {
		return false;
	}
	if (w->kind == WIRE__LOCK_KIND__RECORD) {
		return range_is_valid((struct core_range){w->start, w->end});
	}
	return w->kind == WIRE__LOCK_KIND__FLOCK && claim_find(s, w->session, w->owner) == NULL;
}

static bool blocked_is_valid(const Wire__SnapClaim *w, bool holds)
{
	if (w->n_blocked > CORE_BLOCKED_MAX || (holds && w->n_blocked > 0)) {
		return false;
	}
	for (size_t i = 0; i < w->n_blocked; i++) {
		if (w->blocked[i]->pid == 0 || w->blocked[i]->start == 0) {
			return false;
		}
	}
	return true;
}

struct claim *claim_restore(struct state *s, struct lock *l, const Wire__SnapClaim *w, bool holds)
{
	struct cluster_lease *lease = cluster_lease_find(s, w->session);
	struct session *of = lease != NULL ? &lease->session : session_find(s, w->session);
	struct lock_want want = want_of_wire(w);
	struct claim *c;

	if (of == NULL || w->seq > of->last_seq || !kind_is_valid(s, w, holds) ||
		!blocked_is_valid(w, holds) ||
		(lease != NULL && (w->lease_ms == 0 || w->n_blocked > 0 || w->slots > SLOTS_MAX))) {
		return NULL;
	}
	if (holds ? !holder_is_valid(s, l, w) : !waiter_is_valid(s, l, w)) {
		return NULL;
	}
	c = claim_new(s, of, w->owner, w->seq, l, want.record ? &want.range : NULL);
	c->shared = w->shared;
	c->since_unix_ms = w->since_unix_ms;
	c->uid = w->uid;
	c->lease_ms = w->lease_ms;
	c->slots = (uint8_t)w->slots;
	c->notice = w->notice;
	c->no_wait = w->no_wait;
	c->test = w->test;
	claim_set_tasks(c, w->task, w->opener);
	if (lease != NULL && w->notice_until_ms != 0) {
		const struct claim_notice notice = {
			w->notice_until_ms, w->notice_node, w->notice_uid};

		c->revoked = xmemdup(&notice, sizeof notice);
	}
	if (holds) {
		claim_to_holders(c, w->token);
	} else {
		claim_to_waiters(s, c);
		c->promised = w->promised;
		blocked_set(s, c, w->blocked, w->n_blocked, w->report);
	}
	return c;
}

static int restore_claim(
	struct state_restore *r, struct lock *l, const Wire__SnapClaim *w, bool holds)
{
	struct claim *c;

	r->state->payer = w->share;
	c = claim_restore(r->state, l, w, holds);
	r->state->payer = NULL;
	if (c == NULL) {
		return -EBADMSG;
	}
	put_claims_aside(r, c);
	return last_claims_differ(c) ? 0 : -EBADMSG;
}

static int restore_claims(struct state_restore *r, struct lock *l, const Wire__SnapLock *w)
{
	int rc = 0;

	for (size_t i = 0; i < w->n_holders && rc == 0; i++) {
		rc = restore_claim(r, l, w->holders[i], true);
	}
	for (size_t i = 0; i < w->n_waiters && rc == 0; i++) {
		rc = restore_claim(r, l, w->waiters[i], false);
	}
	return rc;
}

/* Read further claims of the lock that the previous lock record was for. */
static int restore_more(struct state_restore *r, const Wire__SnapLock *w)
{
	struct lock *l = r->open;

	if (l == NULL || w->serial != l->serial || w->value.len != 0 || w->file != NULL ||
		w->delegation != NULL || w->n_holders + w->n_waiters == 0) {
		return -EBADMSG;
	}
	return restore_claims(r, l, w);
}

static int restore_file(struct state *s, struct lock *l, const Wire__LockFile *w)
{
	struct lock_file file;

	if (!lock_file_from_wire(&file, w) || (file.id == 0) != file.permanent ||
		(file.permanent && file.directory)) {
		return -EBADMSG;
	}
	lock_set_file(s, l, &file);
	return 0;
}

/* A lock that is not permanent must be held or delegated. It has a file if, and only if, it is held
 * by name. */
static bool is_held_right(const Wire__SnapLock *w)
{
	bool permanent = w->file != NULL && w->file->permanent;
	bool by_name = w->n_holders > 0 && w->holders[0]->kind == WIRE__LOCK_KIND__NAME;

	if (w->delegation != NULL) {
		return w->file == NULL;
	}
	return permanent ? !by_name : w->n_holders > 0 && by_name == (w->file != NULL);
}

/* The session that the lock is delegated to, or NULL. *ret_rc < 0: the delegation is invalid. */
static struct session *delegate_of(const struct state *s, const Wire__SnapLock *w, int *ret_rc)
{
	const Wire__SnapDelegation *d = w->delegation;
	struct session *of = d != NULL ? session_find(s, d->session) : NULL;
	bool good = d == NULL ||
		    (of != NULL && w->n_holders == 0 && w->value.len == 0 && d->index > of->id &&
			    d->index <= s->index && d->seq != 0 && d->seq <= of->last_seq);

	*ret_rc = good ? 0 : -EBADMSG;
	return of;
}

static int restore_lock(struct state_restore *r, const Wire__SnapLock *w)
{
	/* Only the name is checked here, so any owner will do. */
	const struct lock_ref ref = {.name = w->name.data, .name_len = w->name.len, .owner = 1};
	struct state *s = r->state;
	struct session *delegate;
	struct lock *l;
	int rc;

	if (!advance(r, RESTORE_LOCKS)) {
		return -EBADMSG;
	}
	if (w->more) {
		return restore_more(r, w);
	}
	delegate = delegate_of(s, w, &rc);
	if (rc < 0 || !lock_ref_is_valid(&ref) || !is_held_right(w) ||
		w->value.len > CORE_LOCK_VALUE_MAX || w->serial == 0 ||
		w->serial > s->locks_created || lock_find(s, ref.name, ref.name_len) != NULL) {
		return -EBADMSG;
	}
	s->payer = w->share;
	l = lock_new(s, ref.name, ref.name_len, w->serial);
	s->payer = NULL;
	put_locks_aside(r, l);
	if (!last_locks_differ(s, l)) {
		return -EBADMSG;
	}
	r->open = l;
	if (delegate != NULL) {
		delegation_restore(s, l, delegate, w->delegation);
	}
	lock_put_value(s, l, w->value.data, w->value.len);
	if (w->file != NULL) {
		rc = restore_file(s, l, w->file);
	}
	return rc == 0 ? restore_claims(r, l, w) : rc;
}

/* --- the end ------------------------------------------------------------------------------ */

/* Sorting in one go is fast enough: nodes keep a limited number of delegations. */
static void sort_delegations(struct session *of)
{
	const struct lock *l = of->delegations;

	while (l != NULL && l->delegate_next != NULL && lock_order(l, l->delegate_next) < 0) {
		l = l->delegate_next;
	}
	if (l != NULL && l->delegate_next != NULL) {
		DL_SORT2(of->delegations, lock_order, delegate_prev, delegate_next);
	}
}

static int restore_done(struct state_restore *r, const Wire__SnapEnd *w)
{
	struct session *of;

	if (!advance(r, RESTORE_DONE) || w->records != r->records || !merge_locks(r) ||
		!merge_leases(r) || !queue_restore_sort(r->state) ||
		!value_restore_tree(r->state) || !histories_restore_end(r->state)) {
		return -EBADMSG;
	}
	for (struct early_claims *e = r->early_claims; e != NULL; e = e->hh.next) {
		if (!merge_claims(e)) {
			return -EBADMSG;
		}
	}
	DL_FOREACH (r->state->sessions, of) {
		sort_delegations(of);
	}
	return 0;
}

/* --- bytes -------------------------------------------------------------------------------- */

static int restore_record(struct state_restore *r, const Wire__SnapRecord *w)
{
	switch (w->record_case) {
	case WIRE__SNAP_RECORD__RECORD_HEADER:
		return restore_header(r, w->header);
	case WIRE__SNAP_RECORD__RECORD_MEMBER:
		return restore_member(r, w->member);
	case WIRE__SNAP_RECORD__RECORD_TOKEN:
		return advance(r, RESTORE_MEMBERS) && token_restore(r->state, w->token) == ST_OK
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_PUSH_KEYS:
		return advance(r, RESTORE_MEMBERS) && push_keys_restore(r->state, w->push_keys)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_SESSION:
		return restore_session(r, w->session);
	case WIRE__SNAP_RECORD__RECORD_OUTCOMES:
		return advance(r, RESTORE_SESSIONS) && outcomes_restore(r->state, w->outcomes)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_LEASE:
		return restore_lease(r, w->lease);
	case WIRE__SNAP_RECORD__RECORD_LOCK:
		return restore_lock(r, w->lock);
	case WIRE__SNAP_RECORD__RECORD_QUEUE:
		return advance(r, RESTORE_LOCKS) ? queue_restore(r->state, w->queue) : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_MESSAGES:
		return advance(r, RESTORE_LOCKS) && !r->state->thin
			       ? queue_restore_messages(r->state, w->messages)
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_LAST_RUN:
		return advance(r, RESTORE_LOCKS) && last_run_restore(r->state, w->last_run)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_LEASED_MESSAGE:
		return advance(r, RESTORE_LOCKS) && leased_restore(r->state, w->leased_message)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_FINISHED_JOB:
		return advance(r, RESTORE_LOCKS) && finished_restore(r->state, w->finished_job)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_CHUNK:
		return advance(r, RESTORE_LOCKS) ? queue_restore_chunk(r->state, w->chunk)
						 : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_VALUE:
		return advance(r, RESTORE_LOCKS) ? value_restore(r->state, w->value) : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_VALUE_BYTES:
		return advance(r, RESTORE_LOCKS) ? value_restore_bytes(r->state, w->value_bytes)
						 : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_HISTORY:
		return advance(r, RESTORE_MEMBERS) && history_restore(r->state, w->history)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_HISTORY_ENTRY:
		return advance(r, RESTORE_LOCKS) &&
				       history_restore_entry(r->state, w->history_entry)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_HISTORY_BYTES:
		return advance(r, RESTORE_LOCKS) &&
				       history_restore_bytes(r->state, w->history_bytes)
			       ? 0
			       : -EBADMSG;
	case WIRE__SNAP_RECORD__RECORD_END:
		return restore_done(r, w->end);
	case WIRE__SNAP_RECORD__RECORD__NOT_SET:
	case _WIRE__SNAP_RECORD__RECORD__CASE_IS_INT_SIZE:
		break;
	}
	return -EBADMSG;
}

static int unpack_record(struct state_restore *r, const uint8_t *data, size_t len)
{
	struct scratch scratch;
	Wire__SnapRecord *w;
	int rc;

	scratch_init(&scratch);
	w = wire__snap_record__unpack(&scratch.allocator, len, data);
	rc = w != NULL ? restore_record(r, w) : -EBADMSG;
	r->records++;
	scratch_fini(&scratch);
	return rc;
}

/* Read one record from the front of `data`. *ret_taken 0: the record is incomplete. */
static int take_record(struct state_restore *r, const uint8_t *data, size_t len, size_t *ret_taken)
{
	size_t bytes;

	*ret_taken = 0;
	if (len < SNAP_RECORD_HEADER_BYTES) {
		return 0;
	}
	bytes = snapshot_record_bytes(data);
	if (bytes > SNAP_RECORD_HEADER_BYTES + SNAP_RECORD_BYTES_MAX) {
		return -EBADMSG;
	}
	if (len < bytes) {
		return 0;
	}
	*ret_taken = bytes;
	return unpack_record(r, data + SNAP_RECORD_HEADER_BYTES, bytes - SNAP_RECORD_HEADER_BYTES);
}

/* Complete the record in r->rest, as far as the input goes, and read it. */
static int mend_rest(struct state_restore *r, const uint8_t **data, size_t *len)
{
	size_t want, n, taken;
	int rc = 0;

	while (r->rest.len > 0 && *len > 0 && rc == 0) {
		want = r->rest.len < SNAP_RECORD_HEADER_BYTES ? SNAP_RECORD_HEADER_BYTES
							      : snapshot_record_bytes(r->rest.data);
		n = MIN(want - r->rest.len, *len);
		wire_buf_append(&r->rest, *data, n);
		*data += n;
		*len -= n;
		rc = take_record(r, r->rest.data, r->rest.len, &taken);
		if (taken > 0) {
			r->rest.len = 0;
		}
	}
	return rc;
}

static int feed(struct state_restore *r, const uint8_t *data, size_t len)
{
	size_t taken;
	int rc;

	rc = mend_rest(r, &data, &len);
	do {
		taken = 0;
		if (rc == 0) {
			rc = take_record(r, data, len, &taken);
		}
		data += taken;
		len -= taken;
	} while (taken > 0);
	if (rc == 0) {
		wire_buf_append(&r->rest, data, len);
	}
	return rc;
}

int state_restore_feed(struct state_restore *r, const void *data, size_t len)
{
	if (r->rc == 0) {
		r->rc = feed(r, data, len);
	}
	return r->rc;
}

int state_restore_end(struct state_restore *r, struct state **ret_state)
{
	int rc = r->rc < 0 ? r->rc : -EBADMSG;

	if (r->rc == 0 && r->step == RESTORE_DONE && r->rest.len == 0) {
		*ret_state = TAKE(r->state);
		rc = 0;
	}
	state_restore_free(r);
	return rc;
}
