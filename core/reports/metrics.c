/*
 * metrics.c - this node's metrics in the format of Prometheus: status/metrics, and GET /metrics.
 */
#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdio.h>

#include "coordfs/queue.h"
#include "core/base/base.h"
#include "core/json.h"
#include "core/locks/locks.h"
#include "core/reports/reach.h"
#include "core/reports/took.h"
#include "core/store/store.h"

#define QUEUES_MAX 1000u  /* queues that are shown: the oldest ones */
#define CLAIMS_MAX 10000u /* the longest wait and hold are searched among so many, oldest first */

/* --- text ---------------------------------------------------------------------------------- */

static void head(struct wire_buf *b, const char *name, const char *type, const char *help)
{
	wire_buf_print(b, "# HELP coordfs_%s %s\n# TYPE coordfs_%s %s\n", name, help, name, type);
}

/* Write a label's value. Names are bytes, and labels are UTF-8: other bytes, and characters that
 * are not shown, become \xHH. So does a backslash before an x, or two names could have one label.
 */
static void put_escaped(struct wire_buf *b, const char *text, size_t len)
{
	for (size_t i = 0; i < len;) {
		size_t shown = json_shown(text + i, len - i);

		if (shown == 0 || (text[i] == '\\' && i + 1 < len && text[i + 1] == 'x')) {
			wire_buf_print(b, "\\\\x%02x", (unsigned char)text[i++]);
		} else {
			wire_buf_append(b, "\\", text[i] == '"' || text[i] == '\\');
			wire_buf_append(b, &text[i], shown);
			i += shown;
		}
	}
}

static void put_gauge(struct wire_buf *b, const char *name, double value, const char *help)
{
	head(b, name, "gauge", help);
	wire_buf_print(b, "coordfs_%s %.17g\n", name, value);
}

/* --- figures from reports --------------------------------------------------------------------- */

struct figure {
	const char *field; /* of the report; `object.field`: of an object in it */
	const char *name;
	const char *type;
	const char *help;
	double factor;
};

static const struct figure raft_figures[] = {
	{"term", "raft_term", "gauge", "Term of the consensus.", 1},
	{"leader", "raft_leader", "gauge", "Number of the node that leads; 0: none is known.", 1},
	{"commit", "raft_commit_index", "gauge", "Last entry of the log that is committed.", 1},
	{"applied", "raft_applied_index", "gauge", "Last entry that this node has applied.", 1},
	{"durable", "raft_durable_index", "gauge", "Last entry on the disk of this node.", 1},
	{"log_bytes", "raft_log_bytes", "gauge", "Log in memory, since the last snapshot.", 1},
	{"lease_ms", "session_lease_seconds", "gauge",
		"For how long this node may go on without hearing of the leader.", 0.001},
};

static const struct figure node_figures[] = {
	{"clients", "clients", "gauge", "Client mounts that have a session.", 1},
};

static const struct figure queue_figures[] = {
	{"total", "queues", "gauge", "Queues.", 1},
	{"pushed", "queue_pushed_total", "counter",
		"Messages pushed by all nodes since this one has started.", 1},
	{"done", "queue_done_total", "counter",
		"Messages acknowledged by all nodes since this one has started.", 1},
	{"store_bytes", "store_bytes", "gauge", "Messages and values, with what each costs.", 1},
	{"store_quota", "store_quota_bytes", "gauge", "What they may be; 0: no limit.", 1},
};

static const struct figure cache_figures[] = {
	{"values", "cache_values", "gauge", "Values and directories in the cluster.", 1},
	{"lines", "cache_lines", "gauge", "Values that this node has.", 1},
	{"cached_bytes", "cache_bytes", "gauge", "Bytes of them.", 1},
	{"counters.hits", "cache_hits_total", "counter", "Reads and writes from memory.", 1},
	{"counters.misses", "cache_misses_total", "counter", "Those that had to ask.", 1},
	{"counters.invalidations", "cache_invalidations_total", "counter",
		"Values given up for a writer elsewhere.", 1},
	{"counters.evictions", "cache_evictions_total", "counter", "Values that had to make room.",
		1},
	{"counters.write_backs", "cache_write_backs_total", "counter",
		"Changes brought to main memory.", 1},
};

static const cJSON *find_field(const cJSON *report, const char *field)
{
	const char *dot = strchr(field, '.');
	char object[32];

	if (dot == NULL) {
		return cJSON_GetObjectItemCaseSensitive(report, field);
	}
	(void)snprintf(object, sizeof object, "%.*s", (int)(dot - field), field);
	return cJSON_GetObjectItemCaseSensitive(
		cJSON_GetObjectItemCaseSensitive(report, object), dot + 1);
}

static void put_figures(struct core *c, struct wire_buf *b, enum core_report which,
	const struct figure *figures, size_t n)
{
	CLEANUP(freep) char *text = core_report(c, which);
	cJSON *report = cJSON_Parse(text);

	for (size_t i = 0; i < n; i++) {
		const cJSON *value = find_field(report, figures[i].field);

		if (cJSON_IsNumber(value)) {
			head(b, figures[i].name, figures[i].type, figures[i].help);
			wire_buf_print(b, "coordfs_%s %.17g\n", figures[i].name,
				value->valuedouble * figures[i].factor);
		}
	}
	cJSON_Delete(report);
}

/* --- locks -------------------------------------------------------------------------------- */

/* The time until now; 0 if `since_unix_ms` is in the future, or UINT64_MAX for none. */
static double seconds_since(const struct node *n, uint64_t since_unix_ms)
{
	return n->unix_ms > since_unix_ms ? (double)(n->unix_ms - since_unix_ms) / 1000 : 0;
}

static void find_oldest(const struct session *s, uint64_t *held_unix_ms, uint64_t *waits_unix_ms)
{
	const struct claim *c = s == NULL ? NULL : s->claims;

	for (unsigned i = 0; i < CLAIMS_MAX && c != NULL; i++, c = c->session_next) {
		uint64_t *oldest = c->token != 0 ? held_unix_ms : waits_unix_ms;

		*oldest = MIN(*oldest, c->since_unix_ms);
	}
}

static void put_locks(struct core *c, struct wire_buf *b)
{
	const struct node *n = node_of_core(c);
	const struct state *table = delegation_table(n);
	uint64_t held_unix_ms = UINT64_MAX;
	uint64_t waits_unix_ms = UINT64_MAX;
	struct core_usage usage;

	core_usage(c, &usage);
	find_oldest(state_session_of_node(n->state, n->o.raft.id), &held_unix_ms, &waits_unix_ms);
	find_oldest(table == NULL ? NULL : state_sessions(table), &held_unix_ms, &waits_unix_ms);
	put_gauge(b, "locks", (double)usage.locks, "Locks in the table.");
	put_gauge(b, "lock_waiters", (double)state_n_waiters(n->state),
		"Requests in the cluster that wait for a lock.");
	put_gauge(b, "lock_longest_hold_seconds", seconds_since(n, held_unix_ms),
		"For how long a program of this node has had a lock, at most.");
	put_gauge(b, "lock_longest_wait_seconds", seconds_since(n, waits_unix_ms),
		"For how long a program of this node has waited for a lock, at most.");
}

/* --- queues ------------------------------------------------------------------------------- */

static double depth_of(const struct node *n, const struct core_queue_info *q)
{
	return (double)q->depth;
}

static double delayed_of(const struct node *n, const struct core_queue_info *q)
{
	return (double)q->delayed;
}

static double age_of(const struct node *n, const struct core_queue_info *q)
{
	return q->depth == 0 ? 0 : seconds_since(n, q->oldest_unix_ms);
}

static double done_of(const struct node *n, const struct core_queue_info *q)
{
	return (double)q->done;
}

static const struct {
	const char *name;
	const char *type;
	const char *help;
	double (*value)(const struct node *n, const struct core_queue_info *q);
} of_queues[] = {
	{"queue_depth", "gauge", "Messages in a queue, with those in flight.", depth_of},
	{"queue_delayed", "gauge", "Delayed messages of a queue.", delayed_of},
	{"queue_oldest_seconds", "gauge", "Age of the oldest message in a queue.", age_of},
	{"queue_completed_total", "counter",
		"Messages of a queue that were finished since this node has started.", done_of},
};

static void put_queues(struct core *c, struct wire_buf *b)
{
	struct core_queue_info info;

	for (size_t i = 0; i < ARRAY_SIZE(of_queues); i++) {
		uint64_t cursor = 0;

		head(b, of_queues[i].name, of_queues[i].type, of_queues[i].help);
		for (unsigned k = 0; k < QUEUES_MAX && core_queue_next(c, &cursor, &info); k++) {
			wire_buf_print(b, "coordfs_%s{queue=\"", of_queues[i].name);
			put_escaped(b, info.name.bytes, info.name.len);
			wire_buf_print(
				b, "\"} %.17g\n", of_queues[i].value(node_of_core(c), &info));
		}
	}
}

/* --- members and the disk ----------------------------------------------------------------- */

static bool is_live(const struct node *n, const struct raft_server *s)
{
	return state_session_of_node(n->state, s->id) != NULL;
}

static bool is_reached(const struct node *n, const struct raft_server *s)
{
	struct reach_trouble ignored;

	return reach_member(n, s, &ignored);
}

static void put_members(const struct node *n, struct wire_buf *b, const char *name,
	const char *help, bool (*value)(const struct node *n, const struct raft_server *s))
{
	const struct raft_config *config = node_members(n);

	head(b, name, "gauge", help);
	for (size_t i = 0; i < config->n; i++) {
		wire_buf_print(b, "coordfs_%s{node=\"%" PRIu64 "\"} %d\n", name,
			config->servers[i].id, value(n, &config->servers[i]));
	}
}

static void put_disk(const struct node *n, struct wire_buf *b)
{
	put_gauge(b, "disk_low", n->low_space, "1: the disk of this node is nearly full.");
	if (n->disk_size != 0) {
		put_gauge(b, "disk_free_bytes", (double)n->disk_free,
			"Room on the disk that has the data of this node.");
		put_gauge(b, "disk_size_bytes", (double)n->disk_size, "Size of that disk.");
	}
}

char *metrics_text(struct core *c)
{
	const struct node *n = node_of_core(c);
	struct wire_buf b = {0};

	head(&b, "info", "gauge", "Version of this node; the value is 1.");
	wire_buf_print(&b, "coordfs_info{version=\"%s\"} 1\n", n->o.version);
	put_figures(c, &b, CORE_REPORT_RAFT, raft_figures, ARRAY_SIZE(raft_figures));
	put_members(n, &b, "member_live", "1: the node has a session.", is_live);
	put_members(n, &b, "member_reachable", "1: this node reaches it.", is_reached);
	put_figures(c, &b, CORE_REPORT_NODES, node_figures, ARRAY_SIZE(node_figures));
	put_disk(n, &b);
	put_gauge(&b, "store_fault", store_fault(n) != NULL,
		"1: this node cannot use Redis (--store), or Redis is full.");
	put_locks(c, &b);
	put_figures(c, &b, CORE_REPORT_QUEUES, queue_figures, ARRAY_SIZE(queue_figures));
	put_queues(c, &b);
	put_figures(c, &b, CORE_REPORT_CACHE, cache_figures, ARRAY_SIZE(cache_figures));
	if (n->o.took != NULL) {
		took_print_all(&b, n->o.took);
	}
	wire_buf_append(&b, "", 1);
	return (char *)b.data;
}
