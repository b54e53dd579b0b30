/*
 * report.c - a node's state as JSON, for status/ and the HTTP API.
 *
 * Reports use only local memory, so a node without a leader has them, too.
 * 64-bit numbers are written as numbers. The long reports are in listings.c.
 */
#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"
#include "core/json.h"
#include "core/reports/conditions.h"
#include "core/reports/listings.h"
#include "core/reports/metrics.h"
#include "core/reports/news.h"
#include "core/reports/past.h"
#include "core/reports/problems/problems.h"
#include "core/reports/progress.h"
#include "core/reports/reach.h"
#include "core/reports/tolerance/readiness.h"
#include "core/store/store.h"

/* Rows of status/clients; the total is reported beside them. */
#define CLIENTS_MAX 10000
#define CIRCLE_POINTS 360u

static void add_u64(cJSON *object, const char *name, uint64_t value)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%" PRIu64, value);
	(void)cJSON_AddRawToObject(object, name, text); /* NULL: no memory; the field is missing */
}

static void add_bytes(cJSON *object, const char *name, const char *bytes, size_t len)
{
	char text[JSON_QUOTED_MAX(QUEUE_NAME_MAX) + 1];

	*json_quote(text, bytes, MIN(len, QUEUE_NAME_MAX)) = '\0';
	(void)cJSON_AddRawToObject(object, name, text);
}

/* Nodes of older releases tell no host name. */
static void add_host(cJSON *object, const char *host)
{
	if (host[0] != '\0') {
		add_bytes(object, "host", host, strlen(host));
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
static cJSON *add_server(const struct node *n, cJSON *list, const struct raft_server *s)
{
	cJSON *row = cJSON_CreateObject();

	add_u64(row, "id", s->id);
	(void)cJSON_AddStringToObject(row, "addr", member_address(n, s));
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
		cJSON *row = add_server(n, list, s);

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
	if (state_restored_unix_ms(n->state) != 0) {
		add_u64(root, "restored", state_restored_unix_ms(n->state));
	}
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
	static const char *const states[] = {[MEMBER_LIVE] = "live",
		[MEMBER_CATCHING_UP] = "catching-up",
		[MEMBER_UNREACHABLE] = "unreachable",
		[MEMBER_DEAD] = "dead",
		[MEMBER_UNKNOWN] = "unknown"};
	struct reach_trouble trouble;
	bool reached = reach_member(n, s, &trouble);

	(void)cJSON_AddBoolToObject(row, "reachable", reached);
	(void)cJSON_AddStringToObject(row, "state", states[reach_state(n, s)]);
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
	add_u64(root, "failure_tolerance", readiness_tolerance(n));
	list = cJSON_AddArrayToObject(root, "nodes");
	for (size_t i = 0; i < config->n; i++) {
		const struct raft_server *s = &config->servers[i];
		const struct session *session = state_session_of_node(n->state, s->id);
		cJSON *row = add_server(n, list, s);

		add_host(row, news_host(n, s->id));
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
	turns_choose(&rows, CLIENTS_MAX);
	if (rows.cut) {
		(void)cJSON_AddTrueToObject(root, "cut");
	}
	list = cJSON_AddArrayToObject(root, field);
	for (size_t i = 0; i < rows.n; i++) {
		const struct session *s = rows.at[i].object;
		cJSON *row = cJSON_CreateObject();

		add_u64(row, "id", s->id);
		add_u64(row, "incarnation", s->incarnation);
		add_u64(row, "node", s->node);
		add_host(row, s->host);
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

/* What a client may rely on. A feature with a format is listed when all members can apply that. */
static void add_features(const struct node *n, cJSON *root)
{
	static const struct {
		const char *name;
		uint32_t format;
	} features[] = {
		{"commits", WIRE_FORMAT_COMMITS},
		{"error_fields", 0},
		{"idempotency_keys", WIRE_FORMAT_PUSH_KEYS},
		{"leases", WIRE_FORMAT_LEASES},
		{"results", WIRE_FORMAT_RESULTS},
	};
	cJSON *names = cJSON_AddArrayToObject(root, "features");
	cJSON *settings = cJSON_AddArrayToObject(root, "queue_settings");

	for (size_t i = 0; i < ARRAY_SIZE(features); i++) {
		if (features[i].format <= WIRE_FORMAT_OLDEST_PEER ||
			members_lacking(n, features[i].format) == 0) {
			(void)cJSON_AddItemToArray(names, cJSON_CreateString(features[i].name));
		}
	}
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		(void)cJSON_AddItemToArray(settings, cJSON_CreateString(queue_settings[i].name));
	}
}

static void report_version(const struct node *n, cJSON *root)
{
	(void)cJSON_AddStringToObject(root, "version", n->o.version);
	(void)cJSON_AddStringToObject(
		root, "commit", n->o.commit != NULL ? n->o.commit : "unknown");
	add_u64(root, "format", WIRE_FORMAT);
	(void)cJSON_AddBoolToObject(root, "idempotency_keys", true);
	add_features(n, root);
}

static const struct {
	const char *name;
	void (*fill)(const struct node *n, cJSON *root); /* NULL: see core_report() */
} reports[CORE_REPORT_MAX_] = {
	[CORE_REPORT_RAFT] = {"raft", report_raft},
	[CORE_REPORT_NODES] = {"nodes", report_nodes},
	[CORE_REPORT_RING] = {"ring", report_ring},
	[CORE_REPORT_SESSIONS] = {"sessions", report_sessions},
	[CORE_REPORT_CLIENTS] = {"clients", report_clients},
	[CORE_REPORT_LOCKS] = {"locks", NULL},
	[CORE_REPORT_QUEUES] = {"queues", NULL},
	[CORE_REPORT_CACHE] = {"cache", NULL},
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
	ret_health->store_away =
		n->o.client ? conditions_detail(n, n->link.server, PROBLEM_STORE_FAULT) != NULL
			    : store_state(n) == STORE_AWAY;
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

char *core_report(struct core *c, enum core_report r)
{
	cJSON *root;

	if (r == CORE_REPORT_METRICS) {
		return metrics_text(c, NULL, 0);
	}
	if (r == CORE_REPORT_LOCKS) {
		return core_report_locks(c, &(struct core_report_reader){0});
	}
	if (r == CORE_REPORT_QUEUES) {
		return listing_of_queues(node_of_core(c));
	}
	if (r == CORE_REPORT_CACHE) {
		return listing_of_cache(node_of_core(c));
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
