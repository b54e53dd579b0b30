/*
 * locks.c - locks for HTTP clients. They have no open file whose close would release a lock, so
 * they have a lease instead.
 *
 * A client is identified by the name that it chooses. Each of its locks belongs to a flock(2) owner
 * of its own. All locks are released if the client sends no request for `ttl` seconds. While it
 * waits for a lock, its open connection keeps the lease alive.
 *
 *   WAITING --granted--> HELD --released, lease or notice over--> (gone)
 *      |
 *      +--timeout, client gone, refused--> (gone)
 *
 * Clients may repeat a request that got no answer: a request for a lock that the client holds
 * returns the same token, and a request for a lock that it waits for replaces the earlier request
 * and keeps its place in the queue.
 */
#include <microhttpd.h>
#include <stdio.h>
#include <uthash.h>
#include <xxhash.h>

#include "api/leases/leases.h"
#include "api/locks/hold.h"
#include "api/supervisors.h"
#include "common/guesses.h"
#include "common/utf8.h"

struct core_name hold_name(const struct hold *h)
{
	return (struct core_name){.bytes = h->name, .len = h->name_len};
}

/* --- clients --------------------------------------------------------------------------- */

struct api_client *client_find(struct api *a, struct core_name id)
{
	return TABLE_FIND_BYTES(hh, a->clients, id.bytes, id.len);
}

static struct api_client *client_get(struct api *a, struct core_name id)
{
	struct api_client *c = client_find(a, id);

	if (c == NULL) {
		c = xcalloc(1, sizeof *c + id.len);
		c->api = a;
		c->ttl_ms = API_TTL_DEFAULT_MS;
		c->id_len = id.len;
		memcpy(c->id, id.bytes, id.len);
		HASH_ADD_KEYPTR(hh, a->clients, c->id, c->id_len, c);
	}
	return c;
}

static void client_put(struct api_client *c)
{
	if (c->holds == NULL) {
		due_clear(&c->api->dues, &c->lease);
		TABLE_DROP(c->api->clients, c);
	}
}

void hold_free(struct hold *h)
{
	struct api_client *c = h->client;

	if (h->api->adopted) { /* else a record is the predecessor's, and still needed */
		leases_remove(h->api->leases, h->owner);
	}
	supervisor_end(h->api, h->owner);
	h->api->o.lock_ended(h->api->o.ctx, h->owner);
	due_clear(&h->api->dues, &h->limit);
	TABLE_DROP(c->holds, h);
	client_put(c);
}

void hold_release(struct hold *h)
{
	core_unlock_leased(h->api->o.core, hold_name(h), h->owner);
	hold_free(h);
}

void hold_record(struct hold *h)
{
	const struct api_client *c = h->client;

	h->recorded = true;
	leases_put(h->api->leases, h->owner,
		&(struct lease_record){
			(uint32_t)c->ttl_ms, c->user.uid, c->user.anonymous, c->user.bearer});
}

static void on_lease_over(struct due *d);

static void client_renew(struct api_client *c)
{
	due_set(&c->api->dues, &c->lease, c->ttl_ms, on_lease_over);
}

void client_set(struct api_client *c, struct api_user user, uint64_t ttl_ms)
{
	const uint64_t capped_ms =
		api_cap_ttl(c->api, user.bearer, ttl_ms != 0 ? ttl_ms : c->ttl_ms);
	const bool changes = capped_ms != c->ttl_ms || user.uid != c->user.uid ||
			     user.anonymous != c->user.anonymous || user.bearer != c->user.bearer;

	c->user = user;
	c->ttl_ms = capped_ms;
	for (struct hold *h = c->holds; changes && h != NULL; h = h->hh.next) {
		if (h->recorded) {
			hold_record(h);
		}
	}
	client_renew(c);
}

static void on_lease_over(struct due *d)
{
	struct api_client *c = CONTAINER_OF(d, struct api_client, lease);
	struct hold *h, *next;

	HASH_ITER (hh, c->holds, h, next) {
		if (h->request != NULL || h->of != NULL) { /* a waiting client is alive */
			client_renew(c);
			return;
		}
	}
	TRACE(&c->api->o.trace, TRACE_INFO, "api.lease_over", "ttl_ms=%llu",
		(unsigned long long)c->ttl_ms);
	c->api->o.begin(c->api->o.ctx);
	HASH_ITER (hh, c->holds, h, next) {
		hold_release(h); /* the last one frees the client */
	}
}

/* --- holds ----------------------------------------------------------------------------- */

/* The highest bit is set, because owners of the mount are counted from 1. */
uint64_t hold_owner(struct core_name client, struct core_name lock)
{
	uint64_t of_client = XXH3_64bits(client.bytes, client.len);

	return XXH3_64bits_withSeed(lock.bytes, lock.len, of_client) | UINT64_C(1) << 63;
}

enum verb hold_verb(const struct api *a, uint64_t owner)
{
	uint64_t token;

	return core_lock_held(a->o.core, owner, &token) == CORE_EXCLUSIVE ? VERB_LOCK : VERB_SHARE;
}

void hold_name_task(struct core_task *task, struct core_name client)
{
	memcpy(task->command, client.bytes,
		strnlen(client.bytes, MIN(client.len, CORE_COMMAND_MAX - 1)));
}

struct hold *hold_find(const struct api_client *c, struct core_name lock)
{
	return c != NULL ? TABLE_FIND_BYTES(hh, c->holds, lock.bytes, lock.len) : NULL;
}

struct hold *hold_get(struct api *a, struct core_name client, struct core_name lock)
{
	struct hold *h = hold_find(client_find(a, client), lock);

	if (h != NULL) {
		return h;
	}
	h = xcalloc(1, sizeof *h);
	h->api = a;
	h->client = client_get(a, client);
	h->owner = hold_owner(client, lock);
	h->name_len = (uint8_t)lock.len;
	memcpy(h->name, lock.bytes, lock.len);
	HASH_ADD_KEYPTR(hh, h->client->holds, h->name, h->name_len, h);
	return h;
}

bool hold_is_held(struct hold *h)
{
	enum core_lock_mode mode = core_lock_held(h->api->o.core, h->owner, &h->token);

	h->shared = mode == CORE_SHARED;
	if (mode == CORE_FREE && h->revoked) { /* the notice must not end a later grant */
		h->revoked = false;
		due_clear(&h->api->dues, &h->limit);
	}
	return mode != CORE_FREE;
}

/* --- what the predecessor has left ------------------------------------------------------ */

/* Refuses the request if it returns false: before the first session, a restarted node does not know
 * its clients' locks. */
static bool knows_holds(struct api *a, struct http_request *r)
{
	orphans_adopt(a);
	if (!a->adopted) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_session",
			"this node has just started, and does not know yet which locks the client "
			"holds: ask again");
	}
	return a->adopted;
}

static bool refuse_foreign(struct http_request *r)
{
	return api_forbid(
		r, "a client of another user or token has this client_id: choose another one");
}

/* A request sets the lease of all locks of its client. */
static bool rules_allow_holds(struct api *a, struct http_request *r, const struct api_client *c)
{
	for (const struct hold *h = c != NULL ? c->holds : NULL; h != NULL; h = h->hh.next) {
		if (!api_rules_allow(a, r, hold_verb(a, h->owner), FOLDER_LOCKS, hold_name(h))) {
			return false;
		}
	}
	return true;
}

/* Refuses the request if it returns false: client names are not secret, so they prove no rights.
 * A token of the cluster also renews the locks that only an older token of its name allows. */
static bool may_speak_for(struct api *a, struct http_request *r, struct core_name client)
{
	const struct api_user user = api_user(a, r);
	const struct core_token *token = bearer_is_of_cluster(user.bearer) ? NULL : api_token(a, r);
	const struct api_client *c;

	orphans_adopt(a);
	c = client_find(a, client);
	if ((c != NULL && !api_acts_for(a, user, c->user)) ||
		!orphans_allow(a, client, user, token != NULL ? &token->rights : NULL)) {
		return refuse_foreign(r);
	}
	return token == NULL || rules_allow_holds(a, r, c);
}

/* The same for an acquire that comes before the node knows its clients' locks. */
static bool may_ask_early(struct api *a, struct http_request *r, const struct acquire *want)
{
	struct lease_record held;

	return a->adopted || !leases_get(a->leases, hold_owner(want->client, want->lock), &held) ||
	       api_acts_for(a, api_user(a, r),
		       (struct api_user){
			       held.uid, .anonymous = held.anonymous, .bearer = held.bearer}) ||
	       refuse_foreign(r);
}

/* --- acquire --------------------------------------------------------------------------- */

static void on_notice_over(struct due *d)
{
	struct hold *h = CONTAINER_OF(d, struct hold, limit);

	h->api->o.begin(h->api->o.ctx);
	hold_release(h);
}

/* How much longer the client may have the lock, which it holds. UINT64_MAX: it has no notice. */
static uint64_t notice_left_ms(struct hold *h)
{
	struct api *a = h->api;
	uint64_t left_ms;

	if (!h->revoked && core_lock_is_revoked(a->o.core, h->owner, &left_ms)) {
		h->revoked = true;
		due_set(&a->dues, &h->limit, MIN(left_ms, api_notice_ms(a, h->client->ttl_ms)),
			on_notice_over);
	}
	return MIN(h->revoked ? api_left_ms(a, &h->limit) : UINT64_MAX,
		h->notice ? api_stops_in_ms(a) : UINT64_MAX);
}

/* The client may also read values on the mount, and then relies on its lock. */
static void report_client(struct hold *h, const struct http_request *r)
{
	struct http_peer peer;

	h->reported = true;
	h->api->o.lock_client(h->api->o.ctx, h->owner, http_peer(r, &peer) ? peer.pid : 0);
}

/* Write "lease", and return it. A node that is stopping promises no time beyond its stop. */
static uint64_t add_lease(const struct api_client *c, struct json *j, uint64_t notice_ms)
{
	struct api *a = c->api;
	const uint64_t ttl_ms = api_until_expiry(a, c->user.bearer, c->ttl_ms);
	const uint64_t lease_ms = api_json_lease(a, j, MIN(ttl_ms, api_stops_in_ms(a)), notice_ms);

	api_promise(a, lease_ms);
	return lease_ms;
}

void hold_answer(struct http_request *r, struct hold *h, bool place)
{
	struct json j = api_begin();

	hold_record(h); /* before the client can know */
	report_client(h, r);
	json_bool(&j, "granted", true);
	if (place) {
		json_text(&j, "lock_id", h->name, h->name_len);
	}
	hold_json_token(&j, h->token);
	json_seconds(&j, "ttl", h->client->ttl_ms);
	(void)add_lease(h->client, &j, notice_left_ms(h));
	api_answer(r, &j);
}

/* Answer a timed-out request. If no holder is known, the cluster has not answered. */
static void answer_overdue(struct hold *h, struct http_request *r)
{
	struct core_lock_info info;

	if (!api_health(h->api).cut_off && core_lock_info(h->api->o.core, hold_name(h), &info)) {
		api_answer_flag(r, "granted", false);
	} else {
		api_refuse_status(r, ST_TIMEOUT);
	}
}

bool hold_granted(struct hold *h, struct http_request *r, uint64_t token)
{
	if (h->is_new && !api_takes_grant(h->api, r, true)) {
		return false;
	}
	h->token = token;
	hold_record(h); /* or the adoption would release it */
	orphans_claim(h->api, (struct core_name){h->client->id, h->client->id_len});
	client_set(h->client, api_user(h->api, r), 0);
	return true;
}

/* core_lock_fn */
static void on_lock(void *arg, enum status st, uint64_t token)
{
	struct hold *h = arg;
	struct http_request *r = TAKE(h->request);

	h->op = NULL;
	if (h->of != NULL) {
		places_told(h, st, token);
		return;
	}
	due_clear(&h->api->dues, &h->limit);
	if (st == ST_OK) {
		if (hold_granted(h, r, token)) {
			hold_answer(r, h, false);
		} else {
			hold_release(h);
		}
		return;
	}
	if (r == NULL) {
		/* The client has disconnected. */
	} else if (h->overdue) {
		answer_overdue(h, r);
	} else if (st == ST_BUSY) {
		api_answer_flag(r, "granted", false);
	} else {
		api_refuse_status(r, st);
	}
	if (hold_is_held(h)) { /* the client had the lock before this request */
		h->overdue = false;
		client_renew(h->client);
	} else {
		hold_free(h);
	}
}

static void on_limit(struct due *d)
{
	struct hold *h = CONTAINER_OF(d, struct hold, limit);

	h->api->o.begin(h->api->o.ctx);
	h->overdue = true;
	core_interrupt(h->api->o.core, h->op); /* on_lock() sends the answer */
}

/* The client does not want to wait, so it must not wait for a majority either. */
static void on_unasked_wait(struct due *d)
{
	struct hold *h = CONTAINER_OF(d, struct hold, limit);

	h->api->o.begin(h->api->o.ctx);
	if (api_health(h->api).cut_off) {
		api_refuse_status(TAKE(h->request), ST_TIMEOUT);
		core_interrupt(h->api->o.core, h->op); /* continues in on_lock() */
	} else {
		due_set(&h->api->dues, d, API_UNASKED_WAIT_MS, on_unasked_wait);
	}
}

static void on_client_gone(void *arg)
{
	struct hold *h = arg;

	h->api->o.begin(h->api->o.ctx);
	h->request = NULL;
	core_interrupt(h->api->o.core, h->op); /* continues in on_lock() */
}

/* Let `r` wait for the lock. An earlier request for it is refused, and its place in the queue
 * stays. */
static void hold_wait(struct hold *h, struct http_request *r, uint64_t timeout_ms)
{
	if (h->request != NULL) {
		api_refuse(h->request, MHD_HTTP_CONFLICT, "repeated",
			"the client has asked for the same lock again");
	}
	h->request = r;
	http_wait(r, on_client_gone, h);
	due_set(&h->api->dues, &h->limit, timeout_ms > 0 ? timeout_ms : API_UNASKED_WAIT_MS,
		timeout_ms > 0 ? on_limit : on_unasked_wait);
}

void hold_begin(struct hold *h, const struct http_request *r, const struct acquire *want)
{
	client_set(h->client, api_user(h->api, r), want->ttl_ms);
}

void hold_ask(struct hold *h, const struct http_request *r, const struct acquire *want)
{
	struct core_lock_request request = {
		.name = hold_name(h),
		.owner = core_flock_owner(h->owner),
		.shared = want->shared,
		.wait = want->timeout_ms > 0,
		.uid = h->client->user.uid,
		.bearer = h->client->user.bearer,
		.lease_ms = (uint32_t)h->client->ttl_ms,
		.client = want->client,
		.message = want->message,
		.slots = (uint8_t)want->max,
		.notice = want->notice,
	};
	struct http_peer peer;

	if (http_peer(r, &peer)) {
		request.pod = h->api->o.pod_of(
			&(struct core_task){.pid = peer.pid, .start = peer.seen_ns});
	}
	hold_name_task(&request.task, want->client);
	request.opener = request.task;
	request.resumes = orphans_take_wait(h->api, want->client, h->owner) && request.wait;
	h->shared = want->shared;
	h->notice = want->notice;
	h->is_new = h->api->adopted;
	report_client(h, r);
	h->op = core_lock(h->api->o.core, &request, on_lock, h);
}

/* The client holds the lock already, and may have forgotten that: repeat the answer. */
static void answer_again(struct http_request *r, struct hold *h, const struct acquire *want)
{
	if (h->shared == want->shared) {
		hold_answer(r, h, false);
	} else {
		api_refuse(r, MHD_HTTP_CONFLICT, "held",
			"this client holds the lock in the other mode: release it first");
	}
}

void api_lock_acquire(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct api_client *c;
	struct acquire want;
	struct hold *h;

	if (api_has_lease(f)) {
		api_lease_acquire(a, r, f);
		return;
	}
	if (!hold_read_acquire(a, r, f, &want) || !may_speak_for(a, r, want.client) ||
		!may_ask_early(a, r, &want)) {
		return;
	}
	http_repeatable(r);
	if (want.max > 0 && !knows_holds(a, r)) {
		return; /* the client may have another place already */
	}
	orphans_claim(a, want.client);
	c = client_find(a, want.client);
	if (c != NULL && HASH_COUNT(c->holds) >= HOLDER_LOCKS_MAX &&
		TABLE_FIND_BYTES(hh, c->holds, want.lock.bytes, want.lock.len) == NULL) {
		hold_refuse_too_many(r);
		return;
	}
	if (want.max > 0) {
		places_acquire(a, r, client_find(a, want.client), &want);
		return;
	}
	h = hold_get(a, want.client, want.lock);
	hold_begin(h, r, &want);
	if (h->of != NULL) {
		api_refuse(r, MHD_HTTP_CONFLICT, "waiting",
			"this client already waits for the lock as a slot of a lock with 'max': "
			"end that request first");
	} else if (h->op == NULL && !orphans_have_wait(a, want.client, h->owner) &&
		   hold_is_held(h)) {
		answer_again(r, h, &want);
	} else if (h->op == NULL) {
		hold_wait(h, r, want.timeout_ms);
		hold_ask(h, r, &want);
	} else if (h->shared == want.shared) {
		hold_wait(h, r, MAX(want.timeout_ms, 1));
	} else {
		api_refuse(r, MHD_HTTP_CONFLICT, "waiting",
			"this client waits for the lock in the other mode: end that request first");
	}
}

/* --- release, renew -------------------------------------------------------------------- */

static void refuse_not_held(struct http_request *r, const char *fact)
{
	char message[384];

	(void)snprintf(message, sizeof message,
		"%s: its lease has ended, or it has asked another node before. A client_id belongs "
		"to one node; to use any node, as behind a load balancer, give a lease_id in its "
		"place",
		fact);
	api_refuse(r, MHD_HTTP_CONFLICT, "not_held", message);
}

void api_lock_release(struct api *a, struct http_request *r, const struct fields *f)
{
	struct acquire of = {0};
	struct hold *h;
	bool held;

	if (api_has_lease(f)) {
		api_lease_release(a, r, f);
		return;
	}
	if (fields_value(f, "if_waiting")) {
		api_bad_field(r, "lease_id", "'lease_id' is missing, which 'if_waiting' needs");
		return;
	}
	if (!api_lock_name(r, f, &of.lock) || !hold_read_max(r, f, &of) || !knows_holds(a, r) ||
		!may_speak_for(a, r, api_client_name(f))) {
		return;
	}
	of.client = api_client_name(f);
	orphans_claim(a, of.client);
	h = of.max > 0 ? places_held(client_find(a, of.client), of.lock, of.max)
		       : hold_find(client_find(a, of.client), of.lock);
	if (h != NULL && (h->op != NULL || h->of != NULL)) {
		api_refuse(r, MHD_HTTP_CONFLICT, "waiting",
			"this client waits for the lock: end that request instead");
		return;
	}
	held = h != NULL && hold_is_held(h);
	if (held && fields_has(f, "if_token") && fields_value(f, "if_token") != h->token) {
		refuse_not_held(r, "this client has another token for the lock");
		return;
	}
	if (h != NULL) {
		hold_release(h);
	}
	if (held) {
		api_answer_flag(r, "released", true);
	} else {
		refuse_not_held(r, "this client does not hold the lock through this node");
	}
}

/* Returns the shortest notice of these locks, as notice_left_ms() does. */
static uint64_t list_held(struct api_client *c, const struct http_request *r, struct json *j)
{
	uint64_t shortest_ms = UINT64_MAX;
	struct hold *h, *next;

	json_open(j, "locks", '[');
	HASH_ITER (hh, c->holds, h, next) {
		if (h->op == NULL && hold_is_held(h)) {
			uint64_t notice_ms = notice_left_ms(h);

			if (h->notice && !h->reported) { /* only the predecessor knew its process */
				report_client(h, r);
			}
			shortest_ms = MIN(shortest_ms, notice_ms);
			json_open(j, NULL, '{');
			json_text(j, "lock_id", h->name, h->name_len);
			json_string(j, "type", h->shared ? "shared" : "exclusive");
			hold_json_token(j, h->token);
			if (notice_ms != UINT64_MAX) {
				json_bool(j, "revoked", true);
			}
			json_close(j, '}');
		}
	}
	json_close(j, ']');
	return shortest_ms;
}

void api_lock_renew(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_name id;
	struct api_client *c;
	struct api_user user;
	uint64_t lease_ms;
	struct json j;

	if (api_has_lease(f)) {
		api_lease_renew(a, r, f);
		return;
	}
	if (!knows_holds(a, r) || !may_speak_for(a, r, api_client_name(f))) {
		return;
	}
	id = api_client_name(f);
	orphans_claim(a, id);
	c = client_find(a, id);
	if (c == NULL) {
		refuse_not_held(r, "this client holds no lock through this node");
		return;
	}
	/* A lease passes to the token that replaces its own. */
	user = api_user(a, r);
	client_set(c, user.bearer != 0 && c->user.bearer != 0 ? user : c->user,
		fields_value(f, "ttl"));
	j = api_begin();
	json_seconds(&j, "ttl", c->ttl_ms);
	lease_ms = add_lease(c, &j, list_held(c, r, &j));
	if (c->holds->notice) { /* coordctl has one lock for each client_id */
		supervisor_renewed(a, r, c->holds->owner, lease_ms, UINT64_MAX);
	}
	api_answer(r, &j);
}

/* --- the value of a lock --------------------------------------------------------------- */

/* api_answer_fn */
static void answer_value(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_lock_info info;
	struct core_name name;

	if (!api_lock_name(r, f, &name) || !hold_may(a, r, name, 04)) {
		return;
	}
	if (!core_lock_info(a->o.core, name, &info) || info.value_len == 0) {
		api_refuse(
			r, MHD_HTTP_NOT_FOUND, "not_found", "this lock is free, or has no value");
	} else {
		struct json j = api_begin();

		api_json_message(&j, "value", info.value, info.value_len, false);
		api_answer(r, &j);
	}
}

void api_lock_read(struct api *a, struct http_request *r, const struct fields *f)
{
	api_catch_up(a, r, f, answer_value);
}

/* core_lock_fn. `arg` points to the request, which is NULL if the client has disconnected. */
static void on_written(void *arg, enum status st, uint64_t token)
{
	struct http_request *r = *(struct http_request **)arg;

	free(arg);
	if (r != NULL && st == ST_DENIED) {
		refuse_not_held(
			r, "this client does not hold the lock exclusively through this node");
	} else if (r != NULL) {
		api_answer_status(r, st);
	}
}

static void on_writer_gone(void *arg)
{
	*(struct http_request **)arg = NULL;
}

/* Refuses the request if it returns false. As on the mount, the holder's descendants may write,
 * whatever user they have become. */
static bool may_write_for(
	struct api *a, struct http_request *r, struct core_name client, struct core_name lock)
{
	const struct api_client *c = client_find(a, client);
	struct http_peer peer;

	if (c != NULL && !api_acts_for(a, api_user(a, r), c->user) && http_peer(r, &peer) &&
		a->o.descends_from_client(a->o.ctx, hold_owner(client, lock), peer.pid)) {
		guess_count(GUESS_HOLDER_WRITES);
		return true;
	}
	return may_speak_for(a, r, client);
}

/* The log decides whether the client holds the lock. */
void api_lock_write(struct api *a, struct http_request *r, const struct fields *f)
{
	struct core_bytes value;
	struct core_name name;

	if (api_has_lease(f)) {
		api_lease_write(a, r, f);
	} else if (api_lock_name(r, f, &name) && hold_may(a, r, name, 02) &&
		   api_bytes(r, f, "value", fields_value(f, "encoding"), &value) &&
		   knows_holds(a, r) && may_write_for(a, r, api_client_name(f), name)) {
		void *arg = xmemdup(&r, sizeof(struct http_request *));

		http_wait(r, on_writer_gone, arg);
		(void)core_lock_set_value(a->o.core, name,
			core_flock_owner(hold_owner(api_client_name(f), name)), value.data,
			value.len, on_written, arg);
	}
}

/* --- all clients ----------------------------------------------------------------------- */

bool api_locks_delay_stop(struct api *a)
{
	const bool promised = api_promised_ms(a) > 0;

	if (!promised && api_stops_in_ms(a) == 0) {
		return false;
	}
	for (const struct api_client *c = a->clients; c != NULL; c = c->hh.next) {
		for (struct hold *h = c->holds; h != NULL; h = h->hh.next) {
			if ((h->notice || promised) && h->op == NULL && hold_is_held(h)) {
				return true;
			}
		}
	}
	return orphans_delay_stop(a, promised);
}

void api_locks_review(struct api *a)
{
	struct api_client *c, *next;

	orphans_review(a);
	HASH_ITER (hh, a->clients, c, next) {
		const uint64_t bearer = c->user.bearer;
		struct hold *h, *after;

		HASH_ITER (hh, c->holds, h, after) { /* the last one may free the client */
			if (h->op == NULL && h->of == NULL &&
				!api_lease_is_allowed(a, bearer, hold_verb(a, h->owner),
					FOLDER_LOCKS, hold_name(h))) {
				hold_release(h);
			}
		}
	}
}

void api_locks_close(struct api *a)
{
	struct api_client *c, *next;

	orphans_close(a);
	/* The ports are closed, so no requests are waiting. */
	HASH_ITER (hh, a->clients, c, next) {
		struct hold *h, *after;

		HASH_ITER (hh, c->holds, h, after) {
			hold_free(h);
		}
	}
	leases_close(a->leases);
}
