/*
 * problems.c - see problems.h.
 *
 * A text never contains a name that users have chosen: that is in a field of its own, so that
 * readers can set it apart.
 */
#include "core/reports/problems.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "core/cache/caches.h"
#include "core/json.h"
#include "core/locks/locks.h"
#include "core/queues/queues.h"
#include "core/reports/kernel.h"
#include "core/store/store.h"

/* Locks, and queues, that are examined: there may be a million. */
#define EXAMINED_MAX 10000u
/* Problems in one report, which also has the number of the others. */
#define PROBLEMS_MAX 100
#define ASK_EVERY_MS 3000u
#define ASKED_MAX 100u /* queues; each costs a frame to its owner */
#define QUOTA_PERCENT 90u

struct problems {
	const struct node *node;
	cJSON *grave; /* something waits, or may be lost */
	cJSON *slight;
	uint64_t more;
};

/* Returns the row, or NULL if the report is full. */
__attribute__((format(printf, 5, 6))) static cJSON *add(struct problems *p, cJSON *to,
	const char *kind, struct core_name name, const char *format, ...)
{
	char quoted[JSON_QUOTED_MAX(QUEUE_NAME_MAX) + 1];
	char text[512];
	cJSON *row;
	va_list args;

	if (cJSON_GetArraySize(p->grave) + cJSON_GetArraySize(p->slight) >= PROBLEMS_MAX) {
		p->more++;
		return NULL;
	}
	va_start(args, format);
	(void)vsnprintf(text, sizeof text, format, args);
	va_end(args);
	row = cJSON_CreateObject();
	(void)cJSON_AddStringToObject(row, "kind", kind);
	(void)cJSON_AddBoolToObject(row, "grave", to == p->grave);
	if (name.len > 0) {
		*json_quote(quoted, name.bytes, name.len) = '\0';
		(void)cJSON_AddRawToObject(row, "name", quoted);
	}
	(void)cJSON_AddStringToObject(row, "text", text);
	(void)cJSON_AddItemToArray(to, row);
	return row;
}

static const struct core_name no_name;

struct span {
	char text[32];
};

static struct span span_of(uint64_t ms)
{
	uint64_t s = ms / 1000;
	struct span span;

	if (s < 120) {
		(void)snprintf(span.text, sizeof span.text, "%" PRIu64 " s", s);
	} else if (s < 7200) {
		(void)snprintf(span.text, sizeof span.text, "%" PRIu64 " min", s / 60);
	} else if (s < 172800) {
		(void)snprintf(span.text, sizeof span.text, "%" PRIu64 " h", s / 3600);
	} else {
		(void)snprintf(span.text, sizeof span.text, "%" PRIu64 " days", s / 86400);
	}
	return span;
}

static struct span span_since(const struct node *n, uint64_t unix_ms)
{
	return span_of(n->unix_ms > unix_ms ? n->unix_ms - unix_ms : 0);
}

static bool is_long_ago(const struct node *n, uint64_t unix_ms)
{
	return n->unix_ms >= unix_ms + n->o.worry_ms;
}

/* Call a client by its host name, if that is safe in a text. `s` may be NULL. */
static const char *machine_of(const struct session *s, char ret_text[STATE_HOST_MAX + 1])
{
	static const char plain[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

	if (s != NULL && s->client) {
		return s->host[0] != '\0' && s->host[strspn(s->host, plain)] == '\0' ? s->host
										     : "a client";
	}
	(void)snprintf(ret_text, STATE_HOST_MAX + 1, "node %" PRIu64, s == NULL ? 0 : s->node);
	return ret_text;
}

/* --- nodes -------------------------------------------------------------------------------- */

static bool says(const cJSON *row, const char *field)
{
	return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(row, field));
}

static const char *text_of(const cJSON *row, const char *field)
{
	return cJSON_GetObjectItemCaseSensitive(row, field)->valuestring;
}

static void find_node(struct problems *p, const cJSON *row)
{
	/* The report has its numbers as text, so that none loses digits. */
	const char *id = text_of(row, "id");
	const struct core_name name = {.bytes = id, .len = strlen(id)};

	if (cJSON_HasObjectItem(row, "reason")) {
		cJSON *problem = add(p, p->grave, "node", name, "%s", text_of(row, "reason"));

		if (problem != NULL) {
			(void)cJSON_AddStringToObject(problem, "advice", text_of(row, "advice"));
		}
	} else if (!says(row, "live")) {
		add(p, p->grave, "node", name, "has no session: its programs can hold nothing");
	}
}

static void find_cluster(struct problems *p, const cJSON *nodes)
{
	const struct node *n = p->node;
	const cJSON *row;

	if (n->o.client && n->link.server == 0) {
		add(p, p->grave, "cluster", no_name, "this client reaches no server: %s",
			n->env->server_fault(n->env->ctx));
		return;
	}
	if (node_leader(n) == 0) {
		add(p, p->grave, "cluster", no_name,
			"no majority of the nodes answers: locks, messages and changes wait until "
			"one does");
	} else if (!node_lives(n)) {
		add(p, p->grave, "cluster", no_name,
			"the asked node has no session: its programs can hold nothing");
	}
	cJSON_ArrayForEach(row, nodes)
	{
		find_node(p, row);
	}
}

static void find_clock(struct problems *p, struct wrong_clock w)
{
	const struct session *s = state_session_of_node(p->node->state, w.node);
	char machine[STATE_HOST_MAX + 1];
	cJSON *row;

	if (s == NULL || w.ahead_ms == 0) {
		return;
	}
	row = add(p, p->slight, "clock", no_name, "%s is %s %s the cluster's time",
		machine_of(s, machine), span_of((uint64_t)imaxabs(w.ahead_ms) + 500).text,
		w.ahead_ms > 0 ? "ahead of" : "behind");
	if (row != NULL) {
		(void)cJSON_AddStringToObject(row, "advice", "run NTP on that machine");
	}
}

/* The leader's list may be full, so this node speaks for itself. */
static void find_clocks(struct problems *p)
{
	const struct node *n = p->node;

	find_clock(p, (struct wrong_clock){n->o.raft.id, cluster_clock_wrong_ms(n)});
	for (size_t i = 0; i < n->clock.n_wrong; i++) {
		if (n->clock.wrong[i].node != n->o.raft.id) {
			find_clock(p, n->clock.wrong[i]);
		}
	}
}

/* --- room ---------------------------------------------------------------------------------- */

static void find_room(struct problems *p)
{
	const struct node *n = p->node;
	const uint64_t bytes = state_store_bytes(n->state);
	const uint64_t quota = quota_reported(n);

	if (n->low_space) {
		add(p, p->grave, "disk", no_name,
			"the disk with the data of the asked node is almost full");
	}
	if (n->now_ms < n->no_space_ms) {
		add(p, p->grave, "disk", no_name,
			"the disk of the leader is full: changes are refused");
	}
	if (store_fault(n) != NULL) {
		add(p, p->grave, "store", no_name, "Redis cannot be used: %s", store_fault(n));
	}
	if (quota > 0 && bytes / QUOTA_PERCENT >= quota / 100) {
		add(p, p->grave, "store", no_name,
			"messages and values take %" PRIu64 " MiB: with %" PRIu64
			" MiB (--store-quota%s), nothing more is accepted",
			bytes >> 20, quota >> 20,
			quota != n->o.store_quota ? ", and the disk" : "");
	}
}

/* --- this machine -------------------------------------------------------------------------- */

static void find_kernel(struct problems *p)
{
	for (enum core_kernel_feature f = 0; f < CORE_KERNEL_MAX_; f++) {
		const struct kernel_warning *w = kernel_warning(f);
		cJSON *row = p->node->kernel_lacks[f]
				     ? add(p, p->grave, "kernel", no_name, "%s", w->text)
				     : NULL;

		if (row != NULL) {
			(void)cJSON_AddStringToObject(row, "advice", w->advice);
		}
	}
}

/* --- queues -------------------------------------------------------------------------------- */

/* Has the first message waited for long? Nobody is meant to read dead letters, or delayed
 * messages. */
static bool is_old(const struct node *n, const struct queue *q)
{
	return q->messages.depth > 0 && !queue_is_dead_letters(q) && q->of == NULL &&
	       is_long_ago(n, queue_oldest_unix_ms(n, q));
}

static void add_text(cJSON *to, const char *field, const char *text)
{
	char quoted[JSON_QUOTED_MAX(sizeof(struct core_worker)) + 1];

	*json_quote(quoted, text, strlen(text)) = '\0';
	(void)cJSON_AddRawToObject(to, field, quoted);
}

/* A long job is critical only if it holds up others: all workers have one, and messages wait. */
static void find_long_job(struct problems *p, const struct queue *q,
	const struct core_queue_counts *counts, const struct core_queue_worker *w)
{
	const struct node *n = p->node;
	const struct core_name name = {q->name, q->name_len};
	const uint64_t waiting = q->messages.depth - MIN(counts->in_flight, q->messages.depth);
	char machine[STATE_HOST_MAX + 1], job[STATE_HOST_MAX + 128];
	cJSON *row;

	if (w->age_ms < n->o.worry_ms) {
		return;
	}
	(void)snprintf(job, sizeof job, "a worker on %s has had message %" PRIu64 " for %s",
		machine_of(state_session_of_node(n->state, w->node), machine), w->id,
		span_since(n, n->unix_ms - MIN(w->age_ms, n->unix_ms)).text);
	if (counts->consumers == 0 && counts->newest_ms >= n->o.worry_ms &&
		waiting > q->n_retrying && !q->attr.paused) {
		row = add(p, p->grave, "queue", name, "nothing completes: %" PRIu64 " %s, and %s",
			waiting, waiting == 1 ? "message waits" : "messages wait", job);
	} else {
		row = add(p, p->slight, "job", name, "%s", job);
	}
	if (row != NULL && w->worker.name[0] != '\0') {
		cJSON *worker = cJSON_AddObjectToObject(row, "worker");

		add_text(worker, "command", w->worker.name);
		(void)cJSON_AddNumberToObject(worker, "pid", w->worker.pid);
		if (w->worker.host[0] != '\0') {
			add_text(worker, "host", w->worker.host);
		}
	}
}

static void find_queue(struct problems *p, const struct queue *q)
{
	const struct node *n = p->node;
	struct core_queue_worker slowest;
	struct core_queue_counts counts;
	struct core_queue_info info;

	if (q->messages.depth > 0 && queue_is_dead_letters(q)) {
		struct core_name of = {q->name, q->name_len - (sizeof CORE_QUEUE_DEAD - 1)};

		add(p, p->slight, "dead letters", of,
			"%" PRIu64 " %s failed too often: coordctl queue dead says why",
			q->messages.depth,
			q->messages.depth == 1 ? "message has" : "messages have");
		return;
	}
	if (!is_old(n, q)) {
		return;
	}
	queue_describe(n, q, &info);
	if (info.attr.paused) {
		add(p, p->slight, "queue", info.name,
			"paused for %s, with %" PRIu64 " %s: coordctl queue resume lets it go on",
			span_since(n, info.paused_unix_ms).text, info.depth,
			info.depth == 1 ? "message" : "messages");
	}
	if (!queue_known_counts(n, q->serial, &counts, &slowest)) {
		return;
	}
	if (counts.in_flight > 0) {
		find_long_job(p, q, &counts, &slowest);
	} else if (counts.consumers == 0 && !counts.expected && !info.attr.paused) {
		add(p, p->grave, "queue", info.name,
			"nobody reads it: %" PRIu64 " %s, waiting for up to %s", info.depth,
			info.depth == 1 ? "message" : "messages",
			span_since(n, info.oldest_unix_ms).text);
	}
}

static void find_queues(struct problems *p)
{
	const struct queue *q = state_queues(p->node->state);

	for (size_t i = 0; i < EXAMINED_MAX && q != NULL; i++, q = q->next) {
		find_queue(p, q);
	}
}

void problems_tick(struct node *n)
{
	const struct queue *q = state_queues(n->state);
	size_t asked = 0;

	if (n->now_ms < n->problems_due_ms) {
		return;
	}
	n->problems_due_ms = n->now_ms + ASK_EVERY_MS;
	for (size_t i = 0; i < EXAMINED_MAX && asked < ASKED_MAX && q != NULL; i++, q = q->next) {
		if (is_old(n, q) && queue_owner(n, q->serial) != n->o.raft.id) {
			(void)core_queue_count(core_of_node(n), q->serial, NULL, NULL);
			asked++;
		}
	}
}

/* --- locks --------------------------------------------------------------------------------- */

static void find_lock(struct problems *p, const struct lock *l)
{
	const struct node *n = p->node;
	const struct lock *held = locks_held(n, l);
	const struct claim *holder = held == NULL ? NULL : held->holders;
	const struct session *s = holder == NULL ? NULL : state_session(n->state, holder->session);
	struct core_name name = {.bytes = l->name, .len = l->name_len};
	char machine[STATE_HOST_MAX + 1];

	if (l->waiters != NULL && is_long_ago(n, l->waiters->since_unix_ms)) {
		add(p, p->slight, "lock", name, "%zu %s, the first for %s; %s has had it for %s",
			l->n_waiters, l->n_waiters == 1 ? "program waits" : "programs wait",
			span_since(n, l->waiters->since_unix_ms).text, machine_of(s, machine),
			span_since(n, holder == NULL ? n->unix_ms : holder->since_unix_ms).text);
	}
}

static void find_locks(struct problems *p)
{
	const struct lock *l = state_locks(p->node->state);

	for (size_t i = 0; i < EXAMINED_MAX && l != NULL; i++, l = l->next) {
		find_lock(p, l);
	}
}

/* --- values -------------------------------------------------------------------------------- */

static void find_stall(struct problems *p, const struct cache_stall *stall)
{
	const struct node *n = p->node;
	const struct session *s = state_session_of_node(n->state, stall->node);
	const struct value *v = caches_value_of_line(n, stall->line, EXAMINED_MAX);
	char machine[STATE_HOST_MAX + 1], number[32] = "";

	if (s->client) {
		(void)snprintf(number, sizeof number, " (client %" PRIu64 ")", s->node);
	}
	add(p, p->grave, "value", v != NULL ? value_name(v) : no_name,
		"programs have waited for %s until %s%s gives up its cached copy: they go on when "
		"that machine answers, or after its --ttl of %s",
		span_of(stall->waited_ms).text, machine_of(s, machine), number,
		span_of(s->ttl_ms).text);
}

static void find_stalls(struct problems *p)
{
	struct cache_stall stalls[CACHE_STALLS_MAX];
	size_t count = caches_stalls(p->node, stalls);

	for (size_t i = 0; i < count; i++) {
		find_stall(p, &stalls[i]);
	}
}

/* --- report -------------------------------------------------------------------------------- */

void problems_report(const struct node *n, const cJSON *nodes, cJSON *root)
{
	struct problems p = {
		.node = n, .grave = cJSON_CreateArray(), .slight = cJSON_CreateArray()};
	cJSON *row;

	find_cluster(&p, nodes);
	find_clocks(&p);
	find_room(&p);
	find_kernel(&p);
	find_stalls(&p);
	find_queues(&p);
	find_locks(&p);
	while ((row = cJSON_DetachItemFromArray(p.slight, 0)) != NULL) {
		(void)cJSON_AddItemToArray(p.grave, row);
	}
	cJSON_Delete(p.slight);
	(void)cJSON_AddNumberToObject(root, "total", (double)p.more + cJSON_GetArraySize(p.grave));
	(void)cJSON_AddItemToObject(root, "problems", p.grave);
}
