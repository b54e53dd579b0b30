/*
 * metrics.c - the table of metrics, and their text.
 *
 * A scrape reads counters that the node keeps anyway. It builds no report, and its walks have
 * limits, so that it does not hold up the event loop of a node that has much data.
 */
#include "core/reports/metrics.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "include/coordfs/guess.h"
#include "include/coordfs/queue.h"
#include "core/cache/internal.h"
#include "core/json.h"
#include "core/leases/cluster_leases.h"
#include "core/locks/locks.h"
#include "core/queues/queues.h"
#include "core/reports/conditions.h"
#include "core/reports/cron.h"
#include "core/reports/hangs.h"
#include "core/reports/keys.h"
#include "core/reports/news.h"
#include "core/reports/past.h"
#include "core/reports/problems/problems.h"
#include "core/reports/reach.h"
#include "core/reports/tolerance/readiness.h"
#include "core/reports/took.h"
#include "core/reports/waiters.h"
#include "core/store/store.h"

#define QUEUES_MAX 1000u       /* queues that are shown */
#define QUEUES_EXAMINED 20000u /* and among which they are chosen */
/* Claims among which the longest hold is searched, in the order of their requests. A later request
 * is held for longer only if all of the first ones had to wait. */
#define HOLDS_MAX 200u
#define WAITS_MAX 10000u /* the same for the longest wait */
#define JOBS_MAX 10000u  /* periodic jobs that are examined, as in the status */
#define CASES_MAX 100u   /* of one problem */

/* The metrics that have no labels. NAN: not known. */
struct figures {
	double term, leader, commit, applied, durable, log_bytes, lease, clients, disk_low,
		disk_free, disk_size, store_fault, bypassed, store_bytes, quota, locks, waiters,
		longest_hold, longest_wait, queues, pushed, done, values, lines, cached_bytes, hits,
		misses, invalidations, evictions, write_backs, inotify_lag, leases, renewals,
		logged_renewals, expired_leases, heap, resident, backup;
};

/* A member, or a client that a series of a problem names. */
struct named_node {
	uint64_t id;
	UT_hash_handle hh; /* scrape->named */
};

struct scrape {
	struct node *node;
	struct figures figures;
	const struct metrics_path *paths;
	size_t n_paths;
	const struct metric *metric; /* that is being printed */
	bool has_head;               /* its help and type are printed */
	struct turns queues;         /* that are shown */
	bool problems_cut;
	struct named_node *named; /* uthash; owned */
	struct wire_buf text;
};

struct metric {
	struct metric_declared is;
	void (*put)(struct scrape *s);
	/* What `put` prints, if it serves several metrics. */
	size_t figure; /* offset in struct figures */
	double (*of_queue)(const struct node *n, const struct core_queue_info *q);
	enum took_what took;
};

/* --- text ---------------------------------------------------------------------------------- */

static void put_head(struct scrape *s)
{
	const struct metric_declared *m = &s->metric->is;

	if (!s->has_head) {
		s->has_head = true;
		wire_buf_print(&s->text, "# HELP coordfs_%s %s\n# TYPE coordfs_%s %s\n", m->name,
			m->help, m->name, m->type);
	}
}

/* Begin a sample. Returns the text, for its labels and its value. */
static struct wire_buf *sample(struct scrape *s)
{
	put_head(s);
	wire_buf_print(&s->text, "coordfs_%s", s->metric->is.name);
	return &s->text;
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

/* `value`: of the metric's label; NULL: it has none. */
static void put_histogram(struct scrape *s, const char *value, const struct took *t)
{
	char name[64], label[64] = "";

	put_head(s);
	(void)snprintf(name, sizeof name, "coordfs_%s", s->metric->is.name);
	if (value != NULL) {
		(void)snprintf(label, sizeof label, "%s=\"%s\"", s->metric->is.labels, value);
	}
	took_print(&s->text, name, label, t);
}

/* --- figures ------------------------------------------------------------------------------- */

/* The time until now; 0 if `since_unix_ms` is in the future, or UINT64_MAX for none. */
static double seconds_since(const struct node *n, uint64_t since_unix_ms)
{
	return n->unix_ms > since_unix_ms ? (double)(n->unix_ms - since_unix_ms) / 1000 : 0;
}

static uint64_t oldest_hold_unix_ms(const struct session *s)
{
	const struct claim *c = s == NULL ? NULL : s->claims;
	uint64_t unix_ms = UINT64_MAX;

	for (unsigned i = 0; i < HOLDS_MAX && c != NULL; i++, c = c->session_next) {
		if (c->token != 0) {
			unix_ms = MIN(unix_ms, c->since_unix_ms);
		}
	}
	return unix_ms;
}

static uint64_t oldest_wait_unix_ms(const struct state *state, const struct session *s)
{
	const struct lock *l = s == NULL ? NULL : state_awaited_locks(state);
	uint64_t unix_ms = UINT64_MAX;

	for (unsigned seen = 0; seen < WAITS_MAX && l != NULL; l = l->awaited_next) {
		for (const struct claim *c = l->waiters; seen < WAITS_MAX && c != NULL;
			c = c->next) {
			unix_ms = c->session == s->id ? MIN(unix_ms, c->since_unix_ms) : unix_ms;
			seen++;
		}
	}
	return unix_ms;
}

/* Locks that are delegated to this node are in a table of their own, in which nobody waits. */
static void measure_locks(const struct node *n, struct figures *f)
{
	const struct state *table = delegation_table(n);
	const struct session *own = state_session_of_node(n->state, n->o.raft.id);
	const struct session *local = table == NULL ? NULL : state_sessions(table);
	const uint64_t logged_unix_ms = oldest_hold_unix_ms(own);
	const uint64_t local_unix_ms = oldest_hold_unix_ms(local);

	f->locks = (double)state_n_locks(n->state);
	f->waiters = (double)waiters_total(n->state);
	f->leases = (double)state_n_leases(n->state);
	f->renewals = (double)cluster_leases_counts(n).renewals;
	f->logged_renewals = (double)cluster_leases_counts(n).logged_renewals;
	f->expired_leases = (double)cluster_leases_counts(n).expired;
	f->longest_hold = seconds_since(n, MIN(logged_unix_ms, local_unix_ms));
	f->longest_wait = seconds_since(n, oldest_wait_unix_ms(n->state, own));
}

/* A client has no log: it knows only committed entries, and keeps none. */
static void measure_node(struct node *n, struct figures *f)
{
	struct core_health health;

	core_health(core_of_node(n), &health);
	f->term = (double)node_term(n);
	f->leader = (double)health.leader;
	f->commit = (double)(n->o.client ? state_index(n->state) : raft_commit(n->raft));
	f->applied = (double)(n->o.client ? state_index(n->state) : raft_applied(n->raft));
	f->durable = (double)(n->o.client ? 0 : raft_durable_index(n->raft));
	f->log_bytes = (double)(n->o.client ? 0 : raft_log_bytes(n->raft));
	f->lease = (double)health.lease_ms / 1000;
	f->clients = (double)state_n_clients(n->state);
	f->disk_low = health.low_space;
	f->disk_free = n->disk_size != 0 ? (double)n->disk_free : (double)NAN;
	f->disk_size = n->disk_size != 0 ? (double)n->disk_size : (double)NAN;
	f->heap = n->memory.resident != 0 ? (double)n->memory.heap : (double)NAN;
	f->resident = n->memory.resident != 0 ? (double)n->memory.resident : (double)NAN;
	f->store_fault = health.store_fault != NULL;
	f->bypassed = (double)store_bypassed_bytes(n);
	f->backup = n->o.client ? (double)NAN : (double)state_backup_unix_ms(n->state) / 1000;
}

static void measure_data(const struct node *n, struct figures *f)
{
	const struct cache_counters *c = &n->caches->counters;

	f->store_bytes = (double)state_store_bytes(n->state);
	f->quota = (double)quota_reported(n);
	f->queues = (double)state_n_listed_queues(n->state);
	f->pushed = (double)n->messages_pushed;
	f->done = (double)n->messages_done;
	f->values = (double)(state_n_values(n->state) - 1); /* without the root */
	f->lines = (double)n->caches->n_lines;
	f->cached_bytes = (double)n->caches->bytes;
	f->hits = (double)c->hits;
	f->misses = (double)c->misses;
	f->invalidations = (double)c->invalidated;
	f->evictions = (double)c->evicted;
	f->write_backs = (double)c->written_back;
	f->inotify_lag = (double)conditions_inotify_lag_ms(n) / 1000;
}

static void put_figure(struct scrape *s)
{
	double value;

	memcpy(&value, (const char *)&s->figures + s->metric->figure, sizeof value);
	if (!isnan(value)) {
		wire_buf_print(sample(s), " %.17g\n", value);
	}
}

/* --- metrics with labels ------------------------------------------------------------------- */

static void put_info(struct scrape *s)
{
	wire_buf_print(sample(s), "{version=\"%s\"} 1\n", s->node->o.version);
}

static void put_problem(struct scrape *s, const struct problem *p)
{
	const struct problem_row *row = problem_row(p->what);

	wire_buf_print(sample(s), "{problem=\"%s", row->name);
	if (row->label != NULL && p->node != 0) {
		wire_buf_print(&s->text, "\",%s=\"%" PRIu64, row->label, p->node);
		(void)TABLE_GET(s->named, id, p->node);
	} else if (row->label != NULL) {
		wire_buf_print(&s->text, "\",%s=\"", row->label);
		put_escaped(&s->text, p->name.bytes, p->name.len);
	}
	wire_buf_print(&s->text, "\"} 1\n");
}

static bool is_http_token(const struct node *n, struct core_name token)
{
	for (size_t i = 0; i < n->n_bearers; i++) {
		if (strlen(n->bearers[i].name) == token.len &&
			memcmp(n->bearers[i].name, token.bytes, token.len) == 0) {
			return true;
		}
	}
	return false;
}

/* Users' alerts expect the quota of a token under the name of another problem. The label "token"
 * sets this series apart from that problem's own. */
static void put_quota_alias(struct scrape *s, struct core_name token)
{
	const enum core_problem what =
		is_http_token(s->node, token) ? PROBLEM_SHARE_OBJECTS : PROBLEM_QUOTA;

	wire_buf_print(sample(s), "{problem=\"%s\",node=\"%" PRIu64 "\",token=\"",
		problem_row(what)->name, s->node->o.raft.id);
	put_escaped(&s->text, token.bytes, token.len);
	wire_buf_print(&s->text, "\"} 1\n");
}

static void put_problems(struct scrape *s)
{
	CLEANUP(problems_fini) struct turns found = {0};
	struct turns cases[PROBLEMS_] = {0};

	put_head(s);
	conditions_refresh(s->node);
	problems_note_reader(s->node);
	problems_find(s->node, false, &found);
	for (size_t i = 0; i < found.n; i++) {
		const struct problem *p = found.at[i].object;

		turns_add(&cases[p->what], p, p->name, i);
	}
	s->problems_cut = found.cut;
	for (struct turns *of = cases; of < cases + PROBLEMS_; of++) {
		turns_choose(of, CASES_MAX);
		for (size_t i = 0; i < of->n; i++) {
			const struct problem *p = of->at[i].object;

			put_problem(s, p);
			if (p->what == PROBLEM_TOKEN_QUOTA) {
				put_quota_alias(s, p->name);
			}
		}
		s->problems_cut = s->problems_cut || of->cut;
		turns_fini(of);
	}
}

/* Scripts match whole series of problems, so the host name is no label of those. */
static void put_hosts(struct scrape *s)
{
	const struct raft_config *config = node_members(s->node);

	put_head(s);
	for (size_t i = 0; i < config->n; i++) {
		(void)TABLE_GET(s->named, id, config->servers[i].id);
	}
	for (const struct named_node *m = s->named; m != NULL; m = m->hh.next) {
		const char *host = news_host(s->node, m->id);

		if (host[0] != '\0') {
			wire_buf_print(sample(s), "{node=\"%" PRIu64 "\",node_host=\"", m->id);
			put_escaped(&s->text, host, strlen(host));
			wire_buf_print(&s->text, "\"} 1\n");
		}
	}
}

static void put_cut(struct scrape *s)
{
	wire_buf_print(sample(s), "{series=\"problem\"} %d\n", s->problems_cut);
	wire_buf_print(sample(s), "{series=\"queue\"} %d\n", s->queues.cut);
}

static void put_members(
	struct scrape *s, bool (*value)(const struct node *n, const struct raft_server *member))
{
	const struct raft_config *config = node_members(s->node);

	put_head(s);
	for (size_t i = 0; i < config->n; i++) {
		wire_buf_print(sample(s), "{node=\"%" PRIu64 "\"} %d\n", config->servers[i].id,
			value(s->node, &config->servers[i]));
	}
}

static bool is_live(const struct node *n, const struct raft_server *s)
{
	return state_session_of_node(n->state, s->id) != NULL;
}

static bool is_reached(const struct node *n, const struct raft_server *s)
{
	struct reach_trouble ignored;

	return reach_member(n, s, &ignored);
}

static void put_live(struct scrape *s)
{
	if (reach_knows_sessions(s->node)) {
		put_members(s, is_live);
	}
}

static void put_reachable(struct scrape *s)
{
	if (!s->node->o.client || reach_knows_sessions(s->node)) {
		put_members(s, is_reached);
	}
}

static void put_tolerance(struct scrape *s)
{
	wire_buf_print(sample(s), " %u\n", readiness_tolerance(s->node));
}

static void put_waits(struct scrape *s)
{
	const struct waits w = hangs_measure(s->node);

	for (enum wait_kind kind = 0; kind < WAIT_KINDS_; kind++) {
		wire_buf_print(sample(s), "{waits_for=\"%s\"} %.3f\n", hangs_label(kind),
			(double)w.age_ms[kind] / 1000);
	}
}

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
	return (double)past_done(n, state_queue_of_serial(n->state, q->queue));
}

static double failed_of(const struct node *n, const struct core_queue_info *q)
{
	return (double)past_failed(n, state_queue_of_serial(n->state, q->queue));
}

static void put_queues(struct scrape *s)
{
	struct core_queue_info info;

	put_head(s);
	for (size_t i = 0; i < s->queues.n; i++) {
		queue_describe(s->node, s->queues.at[i].object, &info);
		wire_buf_print(sample(s), "{queue=\"");
		put_escaped(&s->text, info.name.bytes, info.name.len);
		wire_buf_print(&s->text, "\"} %.17g\n", s->metric->of_queue(s->node, &info));
	}
}

static void put_cron_jobs(struct scrape *s)
{
	const struct value *v = state_values_with_runs(s->node->state);

	put_head(s);
	for (unsigned i = 0; i < JOBS_MAX && v != NULL; i++, v = v->rare->run_next) {
		struct core_name tab;

		if (cron_has_value(v, &tab) && cron_mark_of(v) == NULL && key_is_public(v)) {
			wire_buf_print(sample(s), "{cron_job=\"");
			if (tab.len > 0) {
				put_escaped(&s->text, tab.bytes, tab.len);
				wire_buf_print(&s->text, "/");
			}
			put_escaped(&s->text, value_name(v).bytes, value_name(v).len);
			wire_buf_print(
				&s->text, "\"} %" PRIu32 "\n", v->rare->run.succeeded_unix_s);
		}
	}
}

static void put_took(struct scrape *s)
{
	if (s->node->o.took != NULL) {
		put_histogram(s, NULL, &s->node->o.took[s->metric->took]);
	}
}

static void put_fuse(struct scrape *s)
{
	static const char *const ops[TOOK_FUSE_MAX_] = {[TOOK_LOCK] = "lock",
		[TOOK_UNLOCK] = "unlock",
		[TOOK_PUSH] = "push",
		[TOOK_POP] = "pop",
		[TOOK_READ] = "read",
		[TOOK_WRITE] = "write",
		[TOOK_OPEN] = "open",
		[TOOK_CLOSE] = "close",
		[TOOK_FSYNC] = "fsync",
		[TOOK_NAME] = "name"};

	for (size_t i = 0; i < TOOK_FUSE_MAX_ && s->node->o.took != NULL; i++) {
		put_histogram(s, ops[i], &s->node->o.took[i]);
	}
}

static void put_guesses(struct scrape *s)
{
#define GUESS_LABEL(constant, label) label,
	static const char *const labels[GUESSES_] = {GUESS_TABLE(GUESS_LABEL)};
#undef GUESS_LABEL
	const struct guesses *g = s->node->o.guesses;

	for (size_t i = 0; i < GUESSES_ && g != NULL; i++) {
		wire_buf_print(sample(s), "{guess=\"%s\"} %" PRIu64 "\n", labels[i],
			atomic_load_explicit(&g->counts[i], memory_order_relaxed));
	}
}

static void put_http_durations(struct scrape *s)
{
	for (size_t i = 0; i < s->n_paths; i++) {
		put_histogram(s, s->paths[i].path, s->paths[i].took);
	}
}

static void put_http_failures(struct scrape *s)
{
	for (size_t i = 0; i < s->n_paths; i++) {
		wire_buf_print(sample(s), "{path=\"%s\"} %" PRIu64 "\n", s->paths[i].path,
			s->paths[i].failed);
	}
}

/* --- the table ----------------------------------------------------------------------------- */

#define FIGURE(field) .put = put_figure, .figure = offsetof(struct figures, field)

/* tests/unit/node/problem_table_test.c compares docs/reference/monitoring.md with these rows. */
static const struct metric metrics[] = {
	{{"info", "version", "gauge", "Always 1."}, .put = put_info},
	{{"problem", "problem, and node, queue, lock, key, host, token or setting", "gauge",
		 "1 for each problem that this node reports, up to 100 of a type."},
		.put = put_problems},
	{{"node_info", "node, node_host", "gauge",
		 "1 for each member, and for each client that has a problem."},
		.put = put_hosts},
	{{"cut", "series", "gauge", "1: there are more problems, or queues, than have a series."},
		.put = put_cut},
	{{"raft_term", "", "gauge", "Current Raft term."}, FIGURE(term)},
	{{"raft_leader", "", "gauge", "Number of the leader; 0 if none is known."}, FIGURE(leader)},
	{{"raft_commit_index", "", "gauge", "Index of the last committed log entry."},
		FIGURE(commit)},
	{{"raft_applied_index", "", "gauge", "Index of the last entry that this node has applied."},
		FIGURE(applied)},
	{{"raft_durable_index", "", "gauge", "Index of the last entry on this node's disk."},
		FIGURE(durable)},
	{{"raft_log_bytes", "", "gauge", "Size of the log since the last snapshot."},
		FIGURE(log_bytes)},
	{{"session_lease_seconds", "", "gauge", "Time left of this node's lease."}, FIGURE(lease)},
	{{"oldest_request_seconds", "waits_for", "gauge",
		 "Age of the oldest request that waits for the cluster or the store."},
		.put = put_waits},
	{{"member_live", "node", "gauge", "1: the member has a session."}, .put = put_live},
	{{"member_reachable", "node", "gauge", "1: this node reaches the member."},
		.put = put_reachable},
	{{"failure_tolerance", "", "gauge", "Servers that may fail now, whichever they are."},
		.put = put_tolerance},
	{{"clients", "", "gauge", "Client mounts that have a session."}, FIGURE(clients)},
	{{"heap_bytes", "", "gauge", "Memory that coordd has allocated and not freed."},
		FIGURE(heap)},
	{{"resident_bytes", "", "gauge", "Resident memory of coordd, without mapped files."},
		FIGURE(resident)},
	{{"disk_low", "", "gauge", "1: this node's disk is full, and its reserve is in use."},
		FIGURE(disk_low)},
	{{"disk_free_bytes", "", "gauge", "Free space on the data disk."}, FIGURE(disk_free)},
	{{"disk_size_bytes", "", "gauge", "Size of the data disk."}, FIGURE(disk_size)},
	{{"store_fault", "", "gauge", "1: this node cannot use Redis (--store), or Redis is full."},
		FIGURE(store_fault)},
	{{"store_bypassed_bytes", "", "gauge",
		 "Bytes that belong in Redis (--store), and are on this node."},
		FIGURE(bypassed)},
	{{"store_bytes", "", "gauge", "Messages and values, as the quota counts them."},
		FIGURE(store_bytes)},
	{{"store_quota_bytes", "", "gauge", "Storage quota; 0 if there is none."}, FIGURE(quota)},
	{{"backup_last_success_timestamp_seconds", "", "gauge",
		 "Unix time at which a backup of any node was last saved; 0: never."},
		FIGURE(backup)},
	{{"locks", "", "gauge", "Locks in the cluster."}, FIGURE(locks)},
	{{"lock_waiters", "", "gauge", "Requests in the cluster that wait for a lock."},
		FIGURE(waiters)},
	{{"cluster_leases", "", "gauge", "Leases that were made with a lease_id."}, FIGURE(leases)},
	{{"cluster_lease_renewals_total", "", "counter", "Renewals of such leases at this node."},
		FIGURE(renewals)},
	{{"cluster_lease_logged_renewals_total", "", "counter",
		 "Of these, those that needed a log entry."},
		FIGURE(logged_renewals)},
	{{"cluster_leases_expired_total", "", "counter",
		 "Such leases that were not renewed in time."},
		FIGURE(expired_leases)},
	{{"lock_longest_hold_seconds", "", "gauge", "Age of the oldest lock held on this node."},
		FIGURE(longest_hold)},
	{{"lock_longest_wait_seconds", "", "gauge",
		 "Age of the oldest lock request waiting on this node."},
		FIGURE(longest_wait)},
	{{"queues", "", "gauge", "Queues in the cluster."}, FIGURE(queues)},
	{{"queue_pushed_total", "", "counter",
		 "Messages pushed by all nodes since this one has started."},
		FIGURE(pushed)},
	{{"queue_done_total", "", "counter",
		 "Messages acknowledged by all nodes since this one has started."},
		FIGURE(done)},
	{{"queue_depth", "queue", "gauge", "Messages in a queue, including those in flight."},
		.put = put_queues, .of_queue = depth_of},
	{{"queue_delayed", "queue", "gauge", "Delayed messages of a queue."}, .put = put_queues,
		.of_queue = delayed_of},
	{{"queue_oldest_seconds", "queue", "gauge",
		 "Age of the oldest message in a queue; after a restart of this node perhaps "
		 "less."},
		.put = put_queues, .of_queue = age_of},
	{{"queue_completed_total", "queue", "counter",
		 "Messages of a queue that were finished since this node has started."},
		.put = put_queues, .of_queue = done_of},
	{{"queue_failed_total", "queue", "counter",
		 "Deliveries of a queue that have failed since this node has started."},
		.put = put_queues, .of_queue = failed_of},
	{{"cron_last_success_timestamp_seconds", "cron_job", "gauge",
		 "Unix time at which a job of coordctl cron has last succeeded; 0: never."},
		.put = put_cron_jobs},
	{{"cache_values", "", "gauge", "Values and directories in the cluster."}, FIGURE(values)},
	{{"cache_lines", "", "gauge", "Values that this node has cached."}, FIGURE(lines)},
	{{"cache_bytes", "", "gauge", "Size of the cached values."}, FIGURE(cached_bytes)},
	{{"cache_hits_total", "", "counter", "Reads and writes served from the cache."},
		FIGURE(hits)},
	{{"cache_misses_total", "", "counter", "Reads and writes that had to ask another node."},
		FIGURE(misses)},
	{{"cache_invalidations_total", "", "counter",
		 "Cached values dropped for a writer on another node."},
		FIGURE(invalidations)},
	{{"cache_evictions_total", "", "counter", "Values evicted from the full cache."},
		FIGURE(evictions)},
	{{"cache_write_backs_total", "", "counter",
		 "Changes of values that were written to the log."},
		FIGURE(write_backs)},
	{{"inotify_lag_seconds", "", "gauge",
		 "Age of the oldest change whose inotify event is still to come."},
		FIGURE(inotify_lag)},
	{{"fuse_request_duration_seconds", "op", "histogram",
		 "Duration of FUSE requests, including waits for a lock or a message."},
		.put = put_fuse},
	{{"guesses_total", "guess", "counter",
		 "Times that coordd has guessed what a program means."},
		.put = put_guesses},
	{{"log_sync_duration_seconds", "", "histogram",
		 "Duration of a log write, including its sync."},
		.put = put_took, .took = TOOK_LOG_SYNC},
	{{"log_commit_duration_seconds", "", "histogram",
		 "Time from appending an entry on this node until its commit."},
		.put = put_took, .took = TOOK_LOG_COMMIT},
	{{"apply_duration_seconds", "", "histogram",
		 "Time spent applying a batch of entries and answering it."},
		.put = put_took, .took = TOOK_APPLY},
	{{"http_request_duration_seconds", "path", "histogram",
		 "Duration of HTTP requests, including their waits."},
		.put = put_http_durations},
	{{"http_failures_total", "path", "counter", "HTTP answers with a status of 500 or more."},
		.put = put_http_failures},
};

const struct metric_declared *metrics_declared(size_t row)
{
	return row < ARRAY_SIZE(metrics) ? &metrics[row].is : NULL;
}

char *metrics_text(struct core *c, const struct metrics_path *paths, size_t n_paths)
{
	struct scrape s = {.node = node_of_core(c), .paths = paths, .n_paths = n_paths};

	measure_node(s.node, &s.figures);
	measure_locks(s.node, &s.figures);
	measure_data(s.node, &s.figures);
	turns_add_queues(&s.queues, s.node->state, QUEUES_EXAMINED, turns_is_listed_queue, NULL);
	turns_choose(&s.queues, QUEUES_MAX);
	for (s.metric = metrics; s.metric < metrics + ARRAY_SIZE(metrics); s.metric++) {
		s.has_head = false;
		s.metric->put(&s);
	}
	turns_fini(&s.queues);
	TABLE_FREE(s.named);
	wire_buf_append(&s.text, "", 1);
	return (char *)s.text.data;
}
