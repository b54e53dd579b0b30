/*
 * cluster_lease.c - the table of the cluster's leases: makes, renews and ends them, and writes and
 * reads their records in snapshots.
 */
#include "core/state/internal.h"

#include "include/coordfs/ranges.h"
#include "core/state/queues/leased.h"

/* The bound in the log is beyond the ttl by so many ttls, but by at most SLACK_MAX_MS. A lease that
 * is renewed writes to the log once in that time. If leaders keep changing, a lease that is not
 * renewed lasts that much longer. Both numbers are arbitrary. */
#define SLACK_TTLS UINT64_C(5)
#define SLACK_MAX_MS (10 * MINUTE_MS)

struct lease_key {
	char bytes[sizeof(uint64_t) + CORE_LEASE_OWNER_MAX + 1 + CORE_NAME_MAX + 1];
	size_t len; /* 0: no lease can have this name */
};

static void make_key(struct lease_key *key, uint64_t scope, const char *owner, const char *id)
{
	const size_t owner_len = strlen(owner), id_len = strlen(id);

	key->len = 0;
	if (owner_len <= CORE_LEASE_OWNER_MAX && id_len >= 1 && id_len <= CORE_NAME_MAX) {
		memcpy(key->bytes, &scope, sizeof scope);
		memcpy(key->bytes + sizeof scope, owner, owner_len + 1);
		memcpy(key->bytes + sizeof scope + owner_len + 1, id, id_len + 1);
		key->len = sizeof scope + owner_len + 1 + id_len + 1;
	}
}

static struct cluster_lease *find_key(const struct state *s, const struct lease_key *key)
{
	return TABLE_FIND_BYTES(by_key, s->leases_by_key, key->bytes, key->len);
}

struct cluster_lease *cluster_lease_find(const struct state *s, uint64_t serial)
{
	return TABLE_FIND_BYTES(by_serial, s->leases_by_serial, &serial, sizeof serial);
}

bool cluster_lease_is_of(
	const struct state *s, const struct cluster_lease *l, uint64_t token, uint64_t client)
{
	const struct core_token *t = state_token(s, token);

	return l->scope == state_scope(s, token) ||
	       (t != NULL && t->was_unlimited && cluster_lease_is_kept_by(l, client));
}

struct cluster_lease *cluster_lease_of(const struct state *s, const Wire__Command *cmd)
{
	const struct session *by;
	struct cluster_lease *l;
	struct lease_key key;

	if (cmd->lease->serial != 0) {
		l = cluster_lease_find(s, cmd->lease->serial);
	} else {
		make_key(&key, cmd->lease->scope, cmd->lease->owner, cmd->lease->id);
		l = find_key(s, &key);
	}
	if (l == NULL || cmd->limited_by == 0 || s->thin) {
		return l;
	}
	by = session_find(s, cmd->session);
	return by != NULL && cluster_lease_is_of(s, l, cmd->limited_by, by->node) ? l : NULL;
}

static struct cluster_lease *lease_new(
	struct state *s, uint64_t serial, const struct lease_key *key)
{
	struct cluster_lease *l = xcalloc(1, sizeof *l + key->len);

	l->session.id = l->session.incarnation = serial;
	l->session.is_lease = true;
	memcpy(l->key, key->bytes, key->len);
	memcpy(&l->scope, l->key, sizeof l->scope);
	l->owner = l->key + sizeof l->scope;
	l->id = l->owner + strlen(l->owner) + 1;
	l->share = share_charge(s, SHARE_LOCKS);
	l->snap_mark = s->snap_mark; /* not part of a snapshot in progress */
	l->thin_mark = s->thin_mark;
	DL_APPEND(s->leases, l);
	HASH_ADD_KEYPTR(by_key, s->leases_by_key, l->key, (unsigned)key->len, l);
	HASH_ADD(by_serial, s->leases_by_serial, session.id, sizeof serial, l);
	s->n_leases++;
	return l;
}

/* Call before every change of a lease. */
static void touch(struct state *s, struct cluster_lease *l)
{
	if (s->snap != NULL) {
		cluster_lease_put(s->snap, l, &s->snap->forced);
	}
	if (s->thin_snap != NULL) {
		cluster_lease_put(s->thin_snap, l, &s->thin_snap->forced);
	}
}

void cluster_lease_end(struct state *s, struct cluster_lease *l, enum cluster_lease_event why)
{
	touch(s, l);
	lock_drop_session(s, &l->session, NULL);
	if (why == CLUSTER_LEASE_ENDED &&
		l->session.id != s->index) { /* a new one has no messages */
		leased_excuse(s, l->session.id);
	}
	if (s->snap != NULL && s->snap->lease == l) {
		s->snap->lease = l->next;
	}
	if (s->thin_snap != NULL && s->thin_snap->lease == l) {
		s->thin_snap->lease = l->next;
	}
	if (s->digest_cursor.lease == l) {
		s->digest_cursor.lease = l->next;
	}
	HASH_DELETE(by_key, s->leases_by_key, l);
	HASH_DELETE(by_serial, s->leases_by_serial, l);
	s->n_leases--;
	NOTIFY(s->hooks, lease, l, why);
	DL_DELETE(s->leases, l);
	share_add(s, l->share, SHARE_LOCKS, -1);
	free(l);
}

bool cluster_leases_free_some(struct state *s, size_t count)
{
	HASH_CLEAR(by_key, s->leases_by_key);
	HASH_CLEAR(by_serial, s->leases_by_serial);
	for (; s->leases != NULL && count > 0; count--) {
		struct cluster_lease *l = s->leases;

		DL_DELETE(s->leases, l);
		free(l);
	}
	return s->leases == NULL;
}

/* --- commands ----------------------------------------------------------------------------- */

uint32_t cluster_lease_ttl(
	const struct cluster_lease *l, uint32_t asked_ms, uint32_t max_ms, bool may_shorten)
{
	uint32_t ttl_ms = asked_ms != 0 ? asked_ms : CLUSTER_LEASE_TTL_DEFAULT_MS;

	if (l != NULL && (asked_ms == 0 || (asked_ms < l->ttl_ms && !may_shorten))) {
		ttl_ms = l->ttl_ms;
	}
	return max_ms != 0 ? MIN(ttl_ms, max_ms) : ttl_ms;
}

/* Does nothing rely on the lease's ttl? A client of 0.5.0 holds a value without a LeaseRenew. */
static bool is_unused(const struct state *s, const struct cluster_lease *l)
{
	const struct value *v = state_values_ephemeral(s);

	if (!l->only_locks || l->session.n_claims > 0) {
		return false;
	}
	while (v != NULL && v->rare->maker.session != l->session.id) {
		v = v->rare->maker_next;
	}
	return v == NULL;
}

static void renew(struct state *s, struct cluster_lease *l, const struct session *by,
	const Wire__Command *cmd)
{
	const Wire__LeaseRef *ref = cmd->lease;
	const bool acquires = cmd->op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE;
	const bool is_shorter = ref->ttl_ms != 0 && ref->ttl_ms < l->ttl_ms;
	const bool may_shorten =
		acquires ? is_shorter && is_unused(s, l) : !cmd->lease_renew->create;

	touch(s, l);
	if (acquires && l->renewed == 0) {
		l->only_locks = cmd->format >= WIRE_FORMAT_ONLY_LOCKS;
	} else if (!acquires && cmd->lease_renew->create) {
		l->only_locks = false;
	}
	l->ttl_ms = cluster_lease_ttl(
		l->renewed != 0 ? l : NULL, ref->ttl_ms, ref->max_ttl_ms, may_shorten);
	l->until_ms = cmd->lease_clock_ms + l->ttl_ms + MIN(SLACK_TTLS * l->ttl_ms, SLACK_MAX_MS);
	l->renewed = s->index;
	l->bearer = ref->bearer;
	l->session.node = by->node;
	l->session.last_seq = (s->index + 1) << CLUSTER_LEASE_SEQ_SHIFT;
	session_set_host(&l->session, by->host);
	NOTIFY(s->hooks, lease, l, CLUSTER_LEASE_RENEWED);
}

static bool may_create(const Wire__Command *cmd)
{
	return cmd->lease->serial == 0 &&
	       (cmd->op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE ||
		       (cmd->op_case == WIRE__COMMAND__OP_LEASE_RENEW && cmd->lease_renew->create));
}

/* Such a client could not follow the locks of a lease. It cannot connect while there is one, so
 * only the first lease has to check. */
static bool has_older_client(const struct state *s)
{
	const struct session *of = s->n_leases == 0 && s->n_clients > 0 ? s->sessions : NULL;

	while (of != NULL &&
		(!of->client || state_member_applies(s, of->node) >= WIRE_FORMAT_LEASES)) {
		of = of->next;
	}
	return of != NULL;
}

enum status cluster_lease_admit(const struct state *s, const Wire__Command *cmd)
{
	struct lease_key key;

	if (cmd->format < WIRE_FORMAT_LEASES || cmd->lease->ttl_ms > CLUSTER_LEASE_TTL_MAX_MS) {
		return ST_DENIED;
	}
	if (cluster_lease_of(s, cmd) != NULL) {
		return ST_OK;
	}
	if (!may_create(cmd) || (cmd->limited_by != 0 && cmd->lease->scope == 0)) {
		return ST_NOT_FOUND;
	}
	make_key(&key, cmd->lease->scope, cmd->lease->owner, cmd->lease->id);
	if (key.len == 0) {
		return ST_DENIED;
	}
	if (!s->thin && has_older_client(s)) {
		return ST_TOO_OLD;
	}
	return s->n_leases < s->limits.locks_max ? ST_OK : ST_NO_SPACE;
}

bool cluster_lease_needs_room(const struct state *s, const Wire__Command *cmd)
{
	const struct cluster_lease *l = cluster_lease_of(s, cmd);
	const Wire__LockAcquire *w = cmd->lock_acquire;

	return l == NULL ||
	       (cmd->op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE &&
		       cluster_lease_claim(s, l, (struct core_name){w->name.data, w->name.len},
			       w->slots) == NULL);
}

/* A request that is refused leaves no new lease behind. */
static enum status acquire(
	struct state *s, struct cluster_lease *l, const Wire__LockAcquire *w, uint64_t *ret_token)
{
	const enum status st = lease_lock_acquire(s, l, w);

	if (l->session.id == s->index && l->session.n_claims == 0) {
		cluster_lease_end(s, l, CLUSTER_LEASE_ENDED);
	}
	*ret_token = s->index;
	return st;
}

enum status cluster_lease_apply(
	struct state *s, struct session *by, const Wire__Command *cmd, uint64_t *ret_token)
{
	struct cluster_lease *l = cluster_lease_of(s, cmd);
	struct lease_key key;

	if (l == NULL) {
		make_key(&key, cmd->lease->scope, cmd->lease->owner, cmd->lease->id);
		l = lease_new(s, s->index, &key);
	}
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_LEASE_RENEW:
		renew(s, l, by, cmd);
		*ret_token = s->index;
		return ST_OK;
	case WIRE__COMMAND__OP_LEASE_END:
		if (cmd->lease->serial != 0 && cmd->lease->bearer != l->bearer) {
			return ST_NOT_FOUND; /* it has passed to another token */
		}
		l->given_back = cmd->lease_end->by_holder;
		cluster_lease_end(s, l, CLUSTER_LEASE_ENDED);
		return ST_OK;
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
		renew(s, l, by, cmd);
		return acquire(s, l, cmd->lock_acquire, ret_token);
	case WIRE__COMMAND__OP_LOCK_CANCEL:
		return lease_lock_cancel(s, l, cmd->lock_cancel);
	case WIRE__COMMAND__OP_LOCK_RELEASE:
		return lease_lock_release(s, l, by, cmd->lock_release);
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
		return lease_lock_set_value(s, l, cmd->lock_set_value);
	default:
		return ST_DENIED;
	}
}

void cluster_lease_expire(struct state *s, const Wire__LeaseExpire *w)
{
	struct cluster_lease *l = cluster_lease_find(s, w->serial);

	if (l != NULL && l->renewed == w->renewed) {
		cluster_lease_end(s, l, CLUSTER_LEASE_EXPIRED);
	}
}

/* --- snapshots ---------------------------------------------------------------------------- */

bool cluster_lease_put(struct state_snapshot *snap, struct cluster_lease *l, struct wire_buf *out)
{
	Wire__SnapLease w = WIRE__SNAP_LEASE__INIT;

	if (SNAP_HAS(snap, l)) {
		return false;
	}
	w.serial = l->session.id;
	w.scope = l->scope;
	w.owner = (char *)(uintptr_t)l->owner; /* packing only reads these two */
	w.id = (char *)(uintptr_t)l->id;
	w.bearer = l->bearer;
	w.renewed = l->renewed;
	w.until_ms = l->until_ms;
	w.ttl_ms = l->ttl_ms;
	w.only_locks = l->only_locks && !snap->thin;
	w.node = l->session.node;
	w.host = l->session.host;
	w.share = l->share->name;
	snapshot_put(snap, SNAP_RECORD(LEASE, lease, &w), out);
	SNAP_DONE(snap, l);
	return true;
}

bool snapshot_step_leases(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped)
{
	struct cluster_lease *l = snap->lease;

	if (l == NULL || l->session.id > snap->index) { /* the rest is newer than the snapshot */
		snap->lease = NULL;
		return false;
	}
	snap->lease = l->next;
	*ret_skipped = !cluster_lease_put(snap, l, out);
	return true;
}

bool cluster_lease_restore(struct state *s, const Wire__SnapLease *w)
{
	struct cluster_lease *l;
	struct lease_key key;

	make_key(&key, w->scope, w->owner, w->id);
	if (key.len == 0 || find_key(s, &key) != NULL || w->serial == 0 || w->renewed < w->serial ||
		w->renewed > s->index || w->ttl_ms == 0 || w->ttl_ms > CLUSTER_LEASE_TTL_MAX_MS ||
		cluster_lease_find(s, w->serial) != NULL || session_find(s, w->serial) != NULL) {
		return false;
	}
	s->payer = w->share;
	l = lease_new(s, w->serial, &key);
	s->payer = NULL;
	l->bearer = w->bearer;
	l->renewed = w->renewed;
	l->until_ms = w->until_ms;
	l->ttl_ms = w->ttl_ms;
	l->only_locks = w->only_locks;
	l->session.node = w->node;
	l->session.last_seq = (w->renewed + 1) << CLUSTER_LEASE_SEQ_SHIFT;
	session_set_host(&l->session, w->host);
	return true;
}

/* --- reads -------------------------------------------------------------------------------- */

const struct cluster_lease *state_lease(const struct state *s, uint64_t serial)
{
	return cluster_lease_find(s, serial);
}

const struct cluster_lease *state_lease_named(
	const struct state *s, uint64_t scope, const char *owner, const char *id)
{
	struct lease_key key;

	make_key(&key, scope, owner, id);
	return find_key(s, &key);
}

const struct cluster_lease *state_leases(const struct state *s)
{
	return s->leases;
}

size_t state_n_leases(const struct state *s)
{
	return s->n_leases;
}

uint64_t state_lease_clock(const struct state *s)
{
	return s->lease_clock_ms;
}
