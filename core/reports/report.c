/*
 * report.c - a node's state as JSON, for status/ and the HTTP API.
 *
 * Reports use only local memory, so a node without a leader has them, too.
 * 64-bit numbers are written as numbers. Fencing tokens pass 2^53, so they are also strings.
 */
#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/ephemeral.h"
#include "core/base/bearer.h"
#include "core/cache/internal.h"
#include "core/json.h"
#include "core/leases/cluster_leases.h"
#include "core/locks/locks.h"
#include "core/queues/queues.h"
#include "core/reports/conditions.h"
#include "core/reports/events.h"
#include "core/reports/keys.h"
#include "core/reports/metrics.h"
#include "core/reports/past.h"
#include "core/reports/problems.h"
#include "core/reports/progress.h"
#include "core/reports/reach.h"
#include "core/state/access.h"
#include "core/store/store.h"

/* Rows of status/locks; the total is reported beside them. */
#define LOCKS_MAX 10000
/* Rows of status/queues, likewise. */
#define QUEUES_MAX 10000
/* Rows of status/cache, likewise. */
#define LINES_MAX 10000
/* Rows of status/clients, likewise. */
#define CLIENTS_MAX 10000
/* The rows are chosen among so many objects. */
#define EXAMINED_MAX 30000
#define CIRCLE_POINTS 360u
/* Holders, and waiters, shown for one lock. After CLAIMS_TOTAL_MAX in one report, each lock shows
 * only the first of each. A claim takes some 3 us, and the node does nothing else meanwhile. */
#define CLAIMS_MAX 100
#define CLAIMS_TOTAL_MAX 10000

static void add_u64(cJSON *object, const char *name, uint64_t value)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%" PRIu64, value);
	(void)cJSON_AddRawToObject(object, name, text); /* NULL: no memory; the field is missing */
}

static void add_token(cJSON *object, uint64_t token)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%" PRIu64, token);
	add_u64(object, "token", token);
	(void)cJSON_AddStringToObject(object, "token_string", text);
}

static void add_bytes(cJSON *object, const char *name, const char *bytes, size_t len)
{
	char text[JSON_QUOTED_MAX(QUEUE_NAME_MAX) + 1];

	*json_quote(text, bytes, MIN(len, QUEUE_NAME_MAX)) = '\0';
	(void)cJSON_AddRawToObject(object, name, text);
}

/* Nodes of older releases tell no host name. `s` may be NULL. */
static void add_host(cJSON *object, const char *name, const struct session *s)
{
	if (s != NULL && s->host[0] != '\0') {
		add_bytes(object, name, s->host, strlen(s->host));
	}
}

/* Choose the rows, and say if there are more. */
static void choose_rows(cJSON *root, struct turns *rows, size_t max)
{
	turns_choose(rows, max);
	if (rows->cut && !cJSON_HasObjectItem(root, "cut")) {
		(void)cJSON_AddTrueToObject(root, "cut");
	}
}

static uint64_t match_of(const struct raft_peer_report *peers, size_t n, uint64_t id)
{
	for (size_t i = 0; i < n; i++) {
		if (peers[i].id == id) {
			return peers[i].match;
		}
	}
	return 0;
}

/* Append what each list of members says of one. */
static cJSON *add_server(cJSON *list, const struct raft_server *s)
{
	cJSON *row = cJSON_CreateObject();

	add_u64(row, "id", s->id);
	(void)cJSON_AddStringToObject(row, "addr", s->addr);
	(void)cJSON_AddBoolToObject(row, "voter", s->voter);
	(void)cJSON_AddItemToArray(list, row);
	return row;
}

static void report_servers(const struct node *n, cJSON *root)
{
	const struct raft_config *config = node_members(n);
	struct raft_peer_report peers[RAFT_SERVERS_MAX];
	size_t n_peers = n->o.client ? 0 : raft_peers(n->raft, peers, RAFT_SERVERS_MAX);
	cJSON *list = cJSON_AddArrayToObject(root, "servers");

	for (size_t i = 0; i < config->n; i++) {
		const struct raft_server *s = &config->servers[i];
		cJSON *row = add_server(list, s);

		if (!n->o.client && raft_role(n->raft) == RAFT_LEADER) {
			add_u64(row, "match",
				s->id == n->o.raft.id
					? raft_durable_index(n->raft)
					: match_of(peers, MIN(n_peers, RAFT_SERVERS_MAX), s->id));
		}
	}
}

static uint64_t lease_left_ms(const struct node *n)
{
	uint64_t end = node_lives(n) ? n->lease.end_ms : 0;

	return end > n->now_ms ? end - n->now_ms : 0;
}

static void report_log(const struct node *n, cJSON *root)
{
	add_u64(root, "commit", raft_commit(n->raft));
	add_u64(root, "applied", raft_applied(n->raft));
	add_u64(root, "last", raft_last_index(n->raft));
	add_u64(root, "durable", raft_durable_index(n->raft));
	add_u64(root, "snapshot", raft_snapshot_index(n->raft));
	add_u64(root, "log_bytes", raft_log_bytes(n->raft));
	add_u64(root, "snapshot_received", raft_snapshot_received(n->raft));
}

/* A client has no log: it knows only committed entries, and keeps none. */
static void report_link(const struct node *n, cJSON *root)
{
	add_u64(root, "server", n->link.server);
	add_u64(root, "commit", state_index(n->state));
	add_u64(root, "applied", state_index(n->state));
	add_u64(root, "last", state_index(n->state));
	add_u64(root, "durable", 0);
	add_u64(root, "snapshot", 0);
	add_u64(root, "log_bytes", 0);
}

static void report_progress(const struct node *n, cJSON *to, uint64_t member)
{
	const Wire__Progress *w = progress_of(n, member);
	cJSON *o;

	if (w != NULL) {
		o = cJSON_AddObjectToObject(to, "catching_up");
		add_u64(o, "done", w->done);
		add_u64(o, "total", w->total);
		(void)cJSON_AddStringToObject(o, "unit", w->snapshot ? "bytes" : "entries");
	}
}

static void report_raft(const struct node *n, cJSON *root)
{
	add_u64(root, "id", n->o.raft.id);
	(void)cJSON_AddStringToObject(
		root, "role", n->o.client ? "client" : raft_role_name(raft_role(n->raft)));
	add_u64(root, "term", node_term(n));
	add_u64(root, "leader", node_leader(n));
	(n->o.client ? report_link : report_log)(n, root);
	add_u64(root, "session", n->lease.session);
	add_u64(root, "lease_ms", lease_left_ms(n));
	(void)cJSON_AddStringToObject(root, "takeover", n->takeover != NULL ? n->takeover : "none");
	add_u64(root, "time", cluster_clock_is_known(n) ? n->unix_ms : 0);
	(void)cJSON_AddBoolToObject(root, "low_space", n->low_space);
	if (n->disk_size != 0) {
		add_u64(root, "disk_free", n->disk_free);
		add_u64(root, "disk_size", n->disk_size);
	}
	report_progress(n, root, n->o.raft.id);
	report_servers(n, root);
}

static void report_reach(const struct node *n, cJSON *row, const struct raft_server *s)
{
	struct reach_trouble trouble;
	bool reached = reach_member(n, s, &trouble);

	(void)cJSON_AddBoolToObject(row, "reachable", reached);
	if (trouble.reason != NULL) {
		(void)cJSON_AddStringToObject(row, "reason", trouble.reason);
		(void)cJSON_AddStringToObject(row, "advice", trouble.advice);
	}
}

static void report_nodes(const struct node *n, cJSON *root)
{
	const struct raft_config *config = node_members(n);
	cJSON *list;

	add_u64(root, "epoch", state_epoch(n->state));
	add_u64(root, "clients", state_n_clients(n->state));
	list = cJSON_AddArrayToObject(root, "nodes");
	for (size_t i = 0; i < config->n; i++) {
		const struct raft_server *s = &config->servers[i];
		const struct session *session = state_session_of_node(n->state, s->id);
		cJSON *row = add_server(list, s);

		add_host(row, "host", session);
		(void)cJSON_AddBoolToObject(row, "live", session != NULL);
		report_reach(n, row, s);
		report_progress(n, row, s->id);
		(void)cJSON_AddBoolToObject(row, "self", s->id == n->o.raft.id);
	}
}

/* The owners of points at even distances around the ring: enough to draw it. */
static void report_circle(const struct node *n, cJSON *root)
{
	cJSON *list = cJSON_AddArrayToObject(root, "circle");

	for (uint64_t i = 0; i < CIRCLE_POINTS && n->ring.n > 0; i++) {
		uint64_t owner = ring_owner_at(&n->ring, i * (UINT64_MAX / CIRCLE_POINTS));

		(void)cJSON_AddItemToArray(list, cJSON_CreateNumber((double)owner));
	}
}

static void report_ring(const struct node *n, cJSON *root)
{
	cJSON *list;

	add_u64(root, "epoch", state_epoch(n->state));
	list = cJSON_AddArrayToObject(root, "nodes");
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		cJSON *row;

		if (s->client) {
			continue;
		}
		row = cJSON_CreateObject();
		add_u64(row, "id", s->node);
		add_u64(row, "weight", s->weight);
		add_u64(row, "points", (uint64_t)s->weight * RING_POINTS_PER_WEIGHT);
		(void)cJSON_AddNumberToObject(row, "share", ring_share(&n->ring, s->node));
		(void)cJSON_AddItemToArray(list, row);
	}
	report_circle(n, root);
}

/* List the sessions of clients, or those of members. */
static void list_sessions(const struct node *n, cJSON *root, const char *field, bool clients)
{
	CLEANUP(turns_fini) struct turns rows = {0};
	cJSON *list;

	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (s->client == clients) {
			const struct core_token *t = clients ? n->token_of(n, s->node) : NULL;
			const char *team = t != NULL ? t->name : "";

			turns_add(&rows, s, (struct core_name){team, strlen(team)}, s->id);
		}
	}
	choose_rows(root, &rows, CLIENTS_MAX);
	list = cJSON_AddArrayToObject(root, field);
	for (size_t i = 0; i < rows.n; i++) {
		const struct session *s = rows.at[i].object;
		cJSON *row = cJSON_CreateObject();

		add_u64(row, "id", s->id);
		add_u64(row, "incarnation", s->incarnation);
		add_u64(row, "node", s->node);
		add_host(row, "host", s);
		add_u64(row, "ttl_ms", s->ttl_ms);
		add_u64(row, "opened", s->opened_unix_ms);
		add_u64(row, "claims", s->n_claims);
		add_u64(row, "delegations", s->n_delegations);
		if (clients && n->token_of(n, s->node) != NULL) {
			(void)cJSON_AddStringToObject(row, "token", n->token_of(n, s->node)->name);
		}
		(void)cJSON_AddItemToArray(list, row);
	}
}

static void report_sessions(const struct node *n, cJSON *root)
{
	list_sessions(n, root, "sessions", false);
}

static void report_clients(const struct node *n, cJSON *root)
{
	add_u64(root, "total", state_n_clients(n->state));
	list_sessions(n, root, "clients", true);
}

/* The processes that this waiter blocks, as far as its node has reported them. */
static void report_blocked(const struct claim *c, cJSON *row)
{
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	size_t count = state_blocked(c, tasks);
	cJSON *list = count == 0 ? NULL : cJSON_AddArrayToObject(row, "blocks");

	for (size_t i = 0; i < count; i++) {
		(void)cJSON_AddItemToArray(list, cJSON_CreateNumber(tasks[i].pid));
	}
}

/* Report who opened the file: `flock 9` has ended while its shell still has the lock. */
static void report_opener(const struct claim *c, cJSON *row)
{
	cJSON *opener;

	if (c->opener.pid != 0 && c->opener.pid != c->task.pid) {
		opener = cJSON_AddObjectToObject(row, "opener");
		add_u64(opener, "pid", c->opener.pid);
		add_bytes(opener, "command", c->opener.command,
			strnlen(c->opener.command, sizeof c->opener.command));
	}
}

static void report_lease(const struct claim *c, cJSON *row)
{
	const struct cluster_lease *l = claim_lease(c);

	if (l != NULL) {
		add_bytes(row, "lease_id", l->id, strlen(l->id));
		add_bytes(row, "lease_owner", l->owner, strlen(l->owner));
		add_u64(row, "lease_ttl_ms", l->ttl_ms);
	}
}

/* The report of locks while it is made. */
struct lock_report {
	const struct core_report_reader *reader;
	const struct rights *rights; /* of the reader; NULL: all */
	size_t claims_left;
};

/* Report on whose behalf the claim was made, and why. */
static void report_user(
	const struct node *n, const struct lock_report *r, const struct claim *c, cJSON *row)
{
	const struct core_name lock = {c->lock->name, c->lock->name_len};
	const char *user = NULL;
	struct access lacks;

	add_u64(row, "uid", c->uid);
	if (c->token_name != NULL) {
		add_bytes(row, "token_name", c->token_name, strlen(c->token_name));
	} else if (r->reader->user_name != NULL) {
		user = r->reader->user_name(r->reader->arg, c->uid);
	}
	if (user != NULL) {
		add_bytes(row, "user", user, strlen(user));
	}
	if (c->message != NULL && access_lock(n->state, r->rights, VERB_READ, lock, &lacks)) {
		add_bytes(row, "message", c->message, strlen(c->message));
	}
}

/* Report up to `claims_left` claims, but at least one, and lower it by their number. */
static void report_claims(const struct node *n, cJSON *lock, const char *name,
	const struct claim *first, struct lock_report *r)
{
	cJSON *list = cJSON_AddArrayToObject(lock, name);
	size_t max = MIN(MAX(r->claims_left, 1), CLAIMS_MAX);
	size_t rows = 0;

	for (const struct claim *c = first; c != NULL && rows < max; c = c->next, rows++) {
		const struct session *s = state_claimant(n->state, c->session);
		cJSON *row = cJSON_CreateObject();

		add_u64(row, "node", s == NULL ? 0 : s->node);
		add_host(row, "host", s);
		if (c->pod != NULL) {
			add_bytes(row, "pod", c->pod, strlen(c->pod));
		}
		add_u64(row, "pid", c->task.pid);
		add_bytes(row, "command", claim_command(c), strlen(claim_command(c)));
		report_lease(c, row);
		report_opener(c, row);
		(void)cJSON_AddStringToObject(row, "mode", c->shared ? "shared" : "exclusive");
		(void)cJSON_AddStringToObject(row, "kind", events_claim_kind(c));
		if (c->record && !c->name) {
			add_u64(row, "start", claim_range(c).start);
			add_u64(row, "end", claim_range(c).end);
		}
		if (c->token != 0) {
			add_token(row, c->token);
		}
		if (c->slots != 0) {
			add_u64(row, "max", c->slots);
		}
		add_u64(row, "since", c->since_unix_ms);
		report_user(n, r, c, row);
		report_blocked(c, row);
		(void)cJSON_AddItemToArray(list, row);
	}
	r->claims_left -= MIN(r->claims_left, rows);
}

static const char *mode_name(const struct lock *held)
{
	if (held == NULL) {
		return "delegated"; /* only the node that it is delegated to knows the holders */
	}
	if (held->holders == NULL) {
		return "free";
	}
	return lock_is_shared(held) ? "shared" : "exclusive";
}

static void report_file(cJSON *row, const struct lock_file *f)
{
	char mode[16];

	(void)snprintf(mode, sizeof mode, "%04" PRIo32, f->attr.mode);
	(void)cJSON_AddStringToObject(row, "type", f->directory ? "directory" : "file");
	(void)cJSON_AddBoolToObject(row, "permanent", f->permanent);
	(void)cJSON_AddStringToObject(row, "permissions", mode);
	add_u64(row, "uid", f->attr.uid);
	add_u64(row, "gid", f->attr.gid);
}

static void report_lock(
	const struct node *n, cJSON *row, const struct lock *l, struct lock_report *r)
{
	const struct lock *held = locks_held(n, l);
	const struct claim *holders = held == NULL ? NULL : held->holders;

	add_bytes(row, "name", l->name, l->name_len);
	(void)cJSON_AddStringToObject(row, "mode", mode_name(held));
	if (l->file != NULL) {
		report_file(row, l->file);
	}
	if (holders != NULL) {
		add_token(row, holders->prev->token);
	}
	if (l->delegate != NULL) {
		add_u64(row, "delegate", l->delegate->node);
		add_host(row, "delegate_host", l->delegate);
	}
	add_u64(row, "value_bytes", l->value_len);
	add_u64(row, "n_holders", held == NULL ? 0 : held->n_holders);
	add_u64(row, "n_waiters", l->n_waiters);
	report_claims(n, row, "holders", holders, r);
	report_claims(n, row, "waiters", l->waiters, r);
}

/* turns_filter_fn */
static bool is_visible(const void *n, const void *lock)
{
	return locks_visible(n, lock);
}

static void report_locks_for(
	const struct node *n, const struct core_report_reader *reader, cJSON *root)
{
	const struct core_token *token = bearer_find(n, reader->bearer);
	struct lock_report r = {reader, token != NULL ? &token->rights : NULL, CLAIMS_TOTAL_MAX};
	CLEANUP(turns_fini) struct turns rows = {0};
	const size_t total = delegation_visible_locks(n);
	cJSON *list;

	add_u64(root, "total", total);
	/* Idle delegations have no row, and must not take the place of locks that have one. */
	turns_add_locks(
		&rows, n->state, EXAMINED_MAX + (state_n_locks(n->state) - total), is_visible, n);
	choose_rows(root, &rows, LOCKS_MAX);
	list = cJSON_AddArrayToObject(root, "locks");
	for (size_t i = 0; i < rows.n; i++) {
		cJSON *row = cJSON_CreateObject();

		report_lock(n, row, rows.at[i].object, &r);
		(void)cJSON_AddItemToArray(list, row);
	}
}

static void report_locks(const struct node *n, cJSON *root)
{
	report_locks_for(n, &(struct core_report_reader){0}, root);
}

static void report_setting(
	cJSON *row, const struct queue_setting *s, const struct core_queue_attr *attr)
{
	char name[64];

	(void)snprintf(
		name, sizeof name, "%s%s", s->name, s->range.type == QUANTITY_SECONDS ? "_ms" : "");
	if (s->range.type == QUANTITY_FLAG) {
		(void)cJSON_AddBoolToObject(row, name, queue_setting_get(s, attr) != 0);
	} else {
		add_u64(row, name, queue_setting_get(s, attr));
	}
}

static void report_queue(cJSON *row, const struct core_queue_info *info)
{
	add_bytes(row, "name", info->name.bytes, info->name.len);
	add_u64(row, "id", info->queue);
	add_u64(row, "depth", info->depth);
	add_u64(row, "bytes", info->bytes);
	add_u64(row, "owner", info->owner);
	if (info->here) { /* only there, so that scripts can add up the figures of all nodes */
		add_u64(row, "in_flight", info->in_flight);
		add_u64(row, "consumers", info->consumers);
	}
	if (info->counted) {
		add_u64(row, "in_hand", info->in_flight);
		add_u64(row, "readers", info->consumers);
	}
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		report_setting(row, &queue_settings[i], &info->attr);
	}
	add_u64(row, "delayed", info->delayed);
	add_u64(row, "died", info->died);
	add_u64(row, "changed", info->changed_unix_ms);
	add_u64(row, "oldest", info->oldest_unix_ms);
	add_u64(row, "done", info->done);
}

static void report_queues(const struct node *n, cJSON *root)
{
	CLEANUP(turns_fini) struct turns rows = {0};
	struct core_queue_info info;
	cJSON *list;

	add_u64(root, "total", state_n_listed_queues(n->state));
	add_u64(root, "store_bytes", state_store_bytes(n->state));
	add_u64(root, "store_quota", quota_reported(n));
	add_u64(root, "pushed", n->messages_pushed);
	add_u64(root, "done", n->messages_done);
	turns_add_queues(&rows, n->state, EXAMINED_MAX, turns_is_listed_queue, NULL);
	choose_rows(root, &rows, QUEUES_MAX);
	list = cJSON_AddArrayToObject(root, "queues");
	for (size_t i = 0; i < rows.n; i++) {
		const struct queue *q = rows.at[i].object;
		cJSON *row = cJSON_CreateObject();

		queue_describe(n, q, &info);
		report_queue(row, &info);
		add_u64(row, "retrying", q->n_retrying);
		(void)cJSON_AddItemToArray(list, row);
	}
}

static void add_key(cJSON *row, const struct value *v)
{
	char path[KEY_BYTES_MAX];
	char text[JSON_QUOTED_MAX(KEY_BYTES_MAX) + 1];
	const struct core_name key = key_of_value(v, path);

	*json_quote(text, key.bytes, key.len) = '\0';
	(void)cJSON_AddRawToObject(row, "key", text);
}

static void report_line(const struct node *n, cJSON *row, const struct cache_line *l)
{
	const struct value *v = state_value(n->state, l->file);
	const struct cache_image *im = image_find(n, l->file);
	const struct core_keep *k = l->keeps;

	if (v != NULL && key_is_public(v)) {
		add_key(row, v);
	}
	(void)cJSON_AddStringToObject(row, "state",
		im != NULL                        ? "M"
		: l->held == CORE_CACHE_EXCLUSIVE ? "E"
		: l->held == CORE_CACHE_SHARED    ? "S"
						  : "I");
	add_u64(row, "bytes", l->bytes);
	add_u64(row, "home", cache_home_of(n, l->key));
	while (k != NULL && !k->cached) {
		k = k->next;
	}
	(void)cJSON_AddBoolToObject(row, "kernel", k != NULL);
}

static void report_counters(const struct node *n, cJSON *root)
{
	const struct cache_counters *c = &n->caches->counters;
	cJSON *o = cJSON_AddObjectToObject(root, "counters");

	add_u64(o, "hits", c->hits);
	add_u64(o, "misses", c->misses);
	add_u64(o, "invalidations", c->invalidated);
	add_u64(o, "downgrades", c->shared);
	add_u64(o, "evictions", c->evicted);
	add_u64(o, "kernel_invalidations", c->dropped);
	add_u64(o, "write_backs", c->written_back);
	add_u64(o, "written_bytes", c->written_bytes);
	add_u64(o, "lost", c->lost);
	add_u64(o, "grants", c->granted);
	add_u64(o, "recalls", c->recalled);
}

/* choose_rows() for values. Their keys are put together only if there are too many. */
static void choose_values(cJSON *root, struct turns *rows)
{
	CLEANUP(wire_buf_fini) struct wire_buf keys = {0};
	char path[KEY_BYTES_MAX];
	size_t at = 0;

	for (size_t i = 0; i < rows->n && rows->n > LINES_MAX; i++) {
		rows->at[i].name = key_of_value(rows->at[i].object, path);
		rows->at[i].name.len = MIN(rows->at[i].name.len, RIGHTS_PREFIX_MAX);
		wire_buf_append(&keys, rows->at[i].name.bytes, rows->at[i].name.len);
	}
	for (size_t i = 0; at < keys.len; at += rows->at[i++].name.len) {
		rows->at[i].name.bytes = keys.data + at;
	}
	choose_rows(root, rows, LINES_MAX);
}

static void report_ephemeral(const struct node *n, cJSON *root)
{
	cJSON *list = cJSON_AddArrayToObject(root, "ephemeral");
	CLEANUP(turns_fini) struct turns rows = {0};
	size_t count = 0;

	for (const struct value *v = state_values_ephemeral(n->state); v != NULL;
		v = v->maker_next) {
		if (state_maker_session(n->state, &v->attr.maker) != NULL &&
			count++ < EXAMINED_MAX) {
			turns_add(&rows, v, (struct core_name){0}, count);
		}
	}
	choose_values(root, &rows);
	for (size_t i = 0; i < rows.n; i++) {
		const struct value *v = rows.at[i].object;
		const struct core_maker *maker = &v->attr.maker;
		const struct session *s = state_maker_session(n->state, maker);
		cJSON *row = cJSON_CreateObject();

		if (key_is_public(v)) {
			add_key(row, v);
		}
		add_u64(row, "node", s->node);
		add_host(row, "host", s);
		add_u64(row, "pid", maker->pid);
		add_bytes(row, (maker->owner & CORE_MAKER_LEASED) != 0 ? "client" : "command",
			maker->name, strlen(maker->name));
		(void)cJSON_AddItemToArray(list, row);
	}
	add_u64(root, "n_ephemeral", count);
}

static void report_cache(const struct node *n, cJSON *root)
{
	const struct cache_line *l = n->caches->lines != NULL ? n->caches->lines->prev : NULL;
	cJSON *list;

	add_u64(root, "values", state_n_values(n->state) - 1); /* without the root */
	add_u64(root, "value_bytes", state_value_bytes(n->state));
	add_u64(root, "store_bytes", state_store_bytes(n->state));
	add_u64(root, "store_quota", quota_reported(n));
	add_u64(root, "lines", n->caches->n_lines);
	add_u64(root, "cached_bytes", n->caches->bytes);
	add_u64(root, "cache_size", n->o.cache_size);
	report_counters(n, root);
	report_ephemeral(n, root);
	list = cJSON_AddArrayToObject(root, "cached");
	for (size_t rows = 0; l != NULL && rows < LINES_MAX; rows++) { /* latest used first */
		cJSON *row = cJSON_CreateObject();

		report_line(n, row, l);
		(void)cJSON_AddItemToArray(list, row);
		l = l != n->caches->lines ? l->prev : NULL;
	}
}

static void report_version(const struct node *n, cJSON *root)
{
	(void)cJSON_AddStringToObject(root, "version", n->o.version);
	(void)cJSON_AddStringToObject(
		root, "commit", n->o.commit != NULL ? n->o.commit : "unknown");
	add_u64(root, "format", WIRE_FORMAT);
	(void)cJSON_AddBoolToObject(
		root, "idempotency_keys", members_lacking(n, WIRE_FORMAT_PUSH_KEYS) == 0);
}

static const struct {
	const char *name;
	void (*fill)(const struct node *n, cJSON *root);
} reports[CORE_REPORT_MAX_] = {
	[CORE_REPORT_RAFT] = {"raft", report_raft},
	[CORE_REPORT_NODES] = {"nodes", report_nodes},
	[CORE_REPORT_RING] = {"ring", report_ring},
	[CORE_REPORT_SESSIONS] = {"sessions", report_sessions},
	[CORE_REPORT_CLIENTS] = {"clients", report_clients},
	[CORE_REPORT_LOCKS] = {"locks", report_locks},
	[CORE_REPORT_QUEUES] = {"queues", report_queues},
	[CORE_REPORT_CACHE] = {"cache", report_cache},
	[CORE_REPORT_VERSION] = {"version", report_version},
	[CORE_REPORT_PROBLEMS] = {"problems", problems_report},
	[CORE_REPORT_PAST] = {"past", past_report},
	[CORE_REPORT_METRICS] = {"metrics", NULL},
};

void core_health(struct core *c, struct core_health *ret_health)
{
	const struct node *n = node_of_core(c);

	ret_health->node = n->o.raft.id;
	ret_health->leader = node_leader(n);
	ret_health->session = node_lives(n);
	ret_health->incarnation = n->lease.incarnation;
	ret_health->predecessor = n->lease.predecessor;
	ret_health->lease_ms = lease_left_ms(n);
	ret_health->cut_off = node_is_cut_off(n);
	ret_health->low_space = n->low_space;
	ret_health->revoked = n->link.revoked;
	ret_health->store_fault = store_fault(n);
}

const char *core_report_name(enum core_report r)
{
	return reports[r].name;
}

/* Frees `root`. */
static char *text_of(cJSON *root)
{
	char *text = cJSON_PrintUnformatted(root);
	size_t len;

	cJSON_Delete(root);
	NEED_MEMORY(text != NULL);
	len = strlen(text);
	text = xrealloc(text, len + 2);
	text[len] = '\n';
	text[len + 1] = '\0';
	return text;
}

char *core_report_locks(struct core *c, const struct core_report_reader *reader)
{
	cJSON *root = cJSON_CreateObject();

	NEED_MEMORY(root != NULL);
	report_locks_for(node_of_core(c), reader, root);
	return text_of(root);
}

char *core_report(struct core *c, enum core_report r)
{
	cJSON *root;

	if (r == CORE_REPORT_METRICS) {
		return metrics_text(c, NULL, 0);
	}
	if (r == CORE_REPORT_PROBLEMS) {
		conditions_refresh(node_of_core(c));
		problems_note_reader(node_of_core(c));
	}
	root = cJSON_CreateObject();
	NEED_MEMORY(root != NULL);
	reports[r].fill(node_of_core(c), root);
	return text_of(root);
}
