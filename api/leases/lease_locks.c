/*
 * lease_locks.c - the routes of locks, for requests with a "lease_id".
 *
 * The replicated state has all that a lease holds or waits for, so this node keeps nothing beyond a
 * request, and any other node can answer the next one.
 */
#include <microhttpd.h>
#include <xxhash.h>

#include "api/leases/leases.h"
#include "api/locks/hold.h"

/* --- acquire --------------------------------------------------------------------------- */

struct acquiring {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_lease_op *op;     /* borrowed from the core */
	bool keep_place;
	bool if_waiting;
	bool is_slot;
	struct due timeout;
};

static void acquiring_free(struct acquiring *q)
{
	due_clear(&q->api->dues, &q->timeout);
	free(q);
}

static void answer_grant(
	struct acquiring *q, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct json j = api_begin();

	q->api->o.lock_client(q->api->o.ctx, 0, 0); /* the caller may read values on the mount */
	json_bool(&j, "granted", true);
	if (q->is_slot) {
		json_text(&j, "lock_id", lock->name.bytes, lock->name.len);
	}
	hold_json_token(&j, lock->token);
	api_json_cluster_lease(q->api, &j, l, lock->sure_ms);
	if (lock->revoked) {
		json_bool(&j, "revoked", true);
	}
	api_answer(q->request, &j);
}

/* core_lease_fn */
static void on_acquired(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct acquiring *q = arg;

	if (st == ST_OK) {
		answer_grant(q, l, lock);
	} else if (st == ST_BUSY) {
		api_answer_flag(q->request, "granted", false);
	} else if (st == ST_NOT_FOUND && q->if_waiting) {
		api_refuse(q->request, MHD_HTTP_CONFLICT, "not_held",
			"this lease does not wait for the lock: it has released it, or has ended");
	} else if (st == ST_EXISTS) {
		api_refuse(q->request, MHD_HTTP_CONFLICT, "held",
			"this lease holds the lock, or waits for it, with another 'type' or 'max': "
			"release it first");
	} else {
		api_refuse_lease(q->request, st);
	}
	acquiring_free(q);
}

static void on_timeout(struct due *d)
{
	struct acquiring *q = CONTAINER_OF(d, struct acquiring, timeout);

	q->api->o.begin(q->api->o.ctx);
	core_lease_give_up(q->api->o.core, q->op, q->keep_place);
}

static void on_client_gone(void *arg)
{
	struct acquiring *q = arg;

	q->api->o.begin(q->api->o.ctx);
	core_lease_give_up(q->api->o.core, q->op, q->keep_place);
	core_lease_forget(q->api->o.core, q->op);
	acquiring_free(q);
}

struct search {
	struct core_name name;
	bool found;
};

static void compare_lock(void *arg, const struct core_lease_lock *lock)
{
	struct search *s = arg;

	s->found = s->found || (lock->name.len == s->name.len &&
				       memcmp(lock->name.bytes, s->name.bytes, s->name.len) == 0);
}

/* A request for a lock that the lease has already is only a repetition. */
static bool has_room(struct api *a, const struct core_lease_ref *ref, struct core_name lock)
{
	struct search s = {lock};
	struct core_lease l;

	if (!core_lease_find(a->o.core, ref, &l) || l.n_locks < HOLDER_LOCKS_MAX) {
		return true;
	}
	core_lease_locks(a->o.core, l.serial, compare_lock, &s);
	return s.found;
}

void api_lease_acquire(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_lock_request request;
	struct core_lease_ref ref;
	struct http_peer peer;
	struct acquiring *q;
	struct acquire want;

	if (!hold_read_acquire(a, r, f, &want) || !places_may(a, r, &want) || !api_is_awaited(r)) {
		return;
	}
	api_lease_ref(a, r, f, &ref);
	if (!has_room(a, &ref, want.lock)) {
		hold_refuse_too_many(r);
		return;
	}
	request = (struct core_lock_request){.name = want.lock,
		.shared = want.shared,
		.wait = want.timeout_ms > 0,
		.uid = api_user(a, r).uid,
		.slots = (uint8_t)want.max,
		.message = want.message,
		.notice = want.notice};
	if (http_peer(r, &peer)) {
		request.task = (struct core_task){peer.pid, peer.pid, peer.seen_ns};
		request.pod = a->o.pod_of(&request.task);
	}
	q = xmalloc(sizeof *q);
	*q = (struct acquiring){.api = a,
		.request = r,
		.keep_place = fields_value(f, "keep_place"),
		.if_waiting = fields_value(f, "if_waiting"),
		.is_slot = want.max > 0};
	http_repeatable(r);
	http_wait(r, on_client_gone, q);
	if (q->if_waiting) {
		q->op = core_lease_await(a->o.core, &ref, &request, on_acquired, q);
	} else {
		q->op = core_lease_lock(a->o.core, &ref, &request, on_acquired, q);
	}
	if (request.wait) {
		due_set(&a->dues, &q->timeout, want.timeout_ms, on_timeout);
	}
}

/* --- renew ----------------------------------------------------------------------------- */

/* A heartbeat round costs the cluster more than the requests do. So while renewals of different
 * leases come that often, those of such a period share one round. Arbitrary. */
#define GATHER_MS 10u
/* The answer for a lease with more locks is paced. Arbitrary. */
#define UNPACED_LOCKS_MAX 64u
#define LOCK_COST 256u /* in the unit of pace.h */

struct renewing {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_lease_op *op;     /* borrowed from the core; NULL: it waits for others */
	struct due gathered;
	struct core_lease_ref ref;
	struct core_lease lease; /* as it was renewed */
	struct pace_job answering;
};

struct listing {
	struct json json;
	uint64_t sure_ms;
	bool revoked;
};

static void list_lock(void *arg, const struct core_lease_lock *lock)
{
	struct listing *l = arg;

	if (lock->token == 0) {
		return;
	}
	l->sure_ms = MIN(l->sure_ms, lock->sure_ms);
	l->revoked = l->revoked || lock->revoked;
	json_open(&l->json, NULL, '{');
	json_text(&l->json, "lock_id", lock->name.bytes, lock->name.len);
	json_string(&l->json, "type", lock->shared ? "shared" : "exclusive");
	hold_json_token(&l->json, lock->token);
	if (lock->revoked) {
		json_bool(&l->json, "revoked", true);
	}
	json_close(&l->json, '}');
}

static void answer_renewal(const struct renewing *q)
{
	const struct core_lease *l = &q->lease;
	struct listing held = {api_begin(), UINT64_MAX};
	const uint64_t left_ms = api_until_expiry(q->api, l->bearer, l->ttl_ms);

	json_open(&held.json, "locks", '[');
	core_lease_locks(q->api->o.core, l->serial, list_lock, &held);
	json_close(&held.json, ']');
	api_json_cluster_lease(q->api, &held.json, l, held.sure_ms);
	api_json_id(&held.json, "serial", l->serial);
	if (left_ms < l->ttl_ms) {
		json_seconds(&held.json, "expires_in", left_ms);
	}
	if (held.revoked) {
		json_bool(&held.json, "revoked", true);
	}
	api_answer(q->request, &held.json);
}

/* The lease may have ended while the answer waited. */
static void on_paced(void *arg)
{
	CLEANUP(freep) struct renewing *q = arg;
	struct core_lease now;

	if (core_lease_find(q->api->o.core, &q->ref, &now) && now.serial == q->lease.serial) {
		pace_charge(&q->api->pace, now.n_locks * LOCK_COST);
		answer_renewal(q);
	} else {
		api_refuse_lease(q->request, ST_NOT_FOUND);
	}
}

/* core_lease_fn */
static void on_renewed(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct renewing *q = arg;

	q->op = NULL;
	if (st != ST_OK) {
		api_refuse_lease(q->request, st);
		free(q);
		return;
	}
	q->lease = *l;
	if (l->n_locks > UNPACED_LOCKS_MAX) {
		q->answering = (struct pace_job){.fn = on_paced, .arg = q};
		pace_run(&q->api->pace, &q->answering, http_charged(q->request));
		return;
	}
	answer_renewal(q);
	free(q);
}

struct checking {
	struct api *api;
	struct http_request *request;
	bool refused;
};

static void check_lock(void *arg, const struct core_lease_lock *lock)
{
	struct checking *c = arg;

	c->refused = c->refused ||
		     !api_rules_allow(c->api, c->request, lock->shared ? VERB_SHARE : VERB_LOCK,
			     FOLDER_LOCKS, lock->name);
}

/* A lease passes to the token that replaces its own, if that allows all its locks. A token of the
 * cluster takes it in any case: a review releases what its name may not hold. Refuses the request
 * if it returns false. */
static bool may_take_over(struct api *a, struct http_request *r, const struct core_lease_ref *ref)
{
	struct checking c = {a, r};
	struct core_lease l;

	if (!bearer_is_of_cluster(ref->bearer) && core_lease_find(a->o.core, ref, &l) &&
		l.bearer != ref->bearer) {
		core_lease_locks(a->o.core, l.serial, check_lock, &c);
	}
	return !c.refused;
}

static void on_gathered(struct due *d)
{
	struct renewing *q = CONTAINER_OF(d, struct renewing, gathered);

	q->api->o.begin(q->api->o.ctx);
	q->op = core_lease_renew(q->api->o.core, &q->ref, false, on_renewed, q);
}

static void on_renewer_gone(void *arg)
{
	struct renewing *q = arg;

	q->api->o.begin(q->api->o.ctx);
	due_clear(&q->api->dues, &q->gathered);
	pace_cancel(&q->api->pace, &q->answering);
	if (q->op != NULL) {
		core_lease_forget(q->api->o.core, q->op);
	}
	free(q);
}

void api_lease_renew(struct api *a, struct http_request *r, const struct fields *f)
{
	const uint64_t now_ms = uv_now(a->dues.loop);
	struct core_lease_ref ref;
	struct renewing *q;
	uint64_t id_hash;

	api_lease_ref(a, r, f, &ref);
	if (!may_take_over(a, r, &ref)) {
		return;
	}
	q = xmalloc(sizeof *q);
	*q = (struct renewing){.api = a, .request = r, .ref = ref};
	http_repeatable(r);
	http_wait(r, on_renewer_gone, q);
	id_hash = XXH3_64bits(ref.id, strlen(ref.id));
	if (id_hash != a->renewal_id_hash && now_ms < a->renewal_ms + GATHER_MS) {
		due_set(&a->dues, &q->gathered, GATHER_MS - now_ms % GATHER_MS, on_gathered);
	} else {
		on_gathered(&q->gathered);
	}
	a->renewal_id_hash = id_hash;
	a->renewal_ms = now_ms;
}

/* --- release, write -------------------------------------------------------------------- */

/* core_lease_fn */
static void on_released(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct lease_request *q = arg;

	if (st == ST_OK) {
		api_answer_flag(q->request, "released", true);
	} else if (st == ST_DENIED) {
		api_refuse(q->request, MHD_HTTP_CONFLICT, "not_held",
			"this lease does not hold the lock, or has another token for it");
	} else {
		api_refuse_lease(q->request, st);
	}
	free(q);
}

void api_lease_release(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_lease_ref ref;
	const bool waiting = fields_value(f, "if_waiting");
	struct acquire of = {0};

	if (waiting && fields_has(f, "if_token")) {
		api_bad_field(r, "if_waiting", "'if_waiting' does not go with 'if_token'");
	} else if (api_lock_name(r, f, &of.lock) && hold_read_max(r, f, &of)) {
		struct lease_request *q = lease_request_new(a, r);
		/* No grant has the largest token, so it means a place in the wait queue. */
		const uint64_t token = waiting ? UINT64_MAX : fields_value(f, "if_token");

		api_lease_ref(a, r, f, &ref);
		q->op = core_lease_unlock(a->o.core, &ref,
			&(struct core_lease_release){of.lock, (uint8_t)of.max, token}, on_released,
			q);
	}
}

/* core_lease_fn */
static void on_written(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct lease_request *q = arg;

	if (st == ST_OK) {
		api_answer_status(q->request, st);
	} else if (st == ST_DENIED) {
		api_refuse(q->request, MHD_HTTP_CONFLICT, "not_held",
			"this lease does not hold the lock exclusively");
	} else {
		api_refuse_lease(q->request, st);
	}
	free(q);
}

void api_lease_write(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_lease_ref ref;
	struct core_bytes value;
	struct core_name name;

	if (api_lock_name(r, f, &name) && hold_may(a, r, name, 02) &&
		api_bytes(r, f, "value", fields_value(f, "encoding"), &value) &&
		api_is_awaited(r)) {
		struct lease_request *q = lease_request_new(a, r);

		api_lease_ref(a, r, f, &ref);
		q->op = core_lease_set_value(
			a->o.core, &ref, name, value.data, value.len, on_written, q);
	}
}
