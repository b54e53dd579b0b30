/*
 * listings.c - the reports of locks, queues and the cache, which have thousands of rows.
 *
 * A report takes one turn of the loop, so it is written front to back: a tree of cJSON would cost
 * three allocations for each field.
 */
#include "core/reports/listings.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/cache/ephemeral.h"
#include "core/base/bearer.h"
#include "core/base/lease_label.h"
#include "core/cache/internal.h"
#include "core/json.h"
#include "core/leases/cluster_leases.h"
#include "core/locks/locks.h"
#include "core/queues/queues.h"
#include "core/reports/events.h"
#include "core/reports/keys.h"
#include "core/reports/past.h"
#include "core/reports/turns.h"
#include "core/state/access.h"

/* Rows of status/locks; the total is reported beside them. */
#define LOCKS_MAX 10000
/* Rows of status/queues, likewise. */
#define QUEUES_MAX 10000
/* Rows of status/cache, likewise. */
#define LINES_MAX 10000
/* The rows are chosen among so many objects. */
#define EXAMINED_MAX 30000
/* Holders, and waiters, shown for one lock. After CLAIMS_TOTAL_MAX in one report, each lock shows
 * only the first of each. The node does nothing else meanwhile. */
#define CLAIMS_MAX 100
#define CLAIMS_TOTAL_MAX 10000
#define PREFETCH_BYTES 64u /* a line of the processor's cache */

/* Fencing tokens pass 2^53, so they are also strings. */
static void add_token(struct json *j, uint64_t token)
{
	char text[20];
	size_t at = sizeof text;

	json_u64(j, "token", token);
	do {
		text[--at] = (char)('0' + token % 10);
		token /= 10;
	} while (token != 0);
	json_bytes(j, "token_string", text + at, sizeof text - at);
}

static void add_bytes(struct json *j, const char *name, const char *bytes, size_t len)
{
	json_bytes(j, name, bytes, MIN(len, QUEUE_NAME_MAX));
}

/* Nodes of older releases report no host name. `s` may be NULL. */
static void add_host(struct json *j, const char *name, const struct session *s)
{
	if (s != NULL && s->host[0] != '\0') {
		add_bytes(j, name, s->host, strlen(s->host));
	}
}

/* Choose the rows, and say if there are more. */
static void choose_rows(struct json *j, struct turns *rows, size_t max)
{
	turns_choose(rows, max);
	if (rows->cut) {
		json_bool(j, "cut", true);
	}
}

/* The processes that this waiter blocks, as far as its node has reported them. */
static void report_blocked(const struct claim *c, struct json *j)
{
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	size_t count = state_blocked(c, tasks);

	if (count == 0) {
		return;
	}
	json_open(j, "blocks", '[');
	for (size_t i = 0; i < count; i++) {
		json_u64(j, NULL, tasks[i].pid);
	}
	json_close(j, ']');
}

/* Report who opened the file: `flock 9` has ended while its shell still has the lock. */
static void report_opener(const struct claim *c, struct json *j)
{
	if (c->opener.pid != 0 && c->opener.pid != c->task.pid) {
		json_open(j, "opener", '{');
		json_u64(j, "pid", c->opener.pid);
		add_bytes(j, "command", c->opener.command,
			strnlen(c->opener.command, sizeof c->opener.command));
		json_close(j, '}');
	}
}

/* The report of locks while it is made. */
struct lock_report {
	const struct core_report_reader *reader;
	const struct rights *rights; /* of the reader; NULL: all */
	size_t claims_left;
};

static bool may_see_id(const struct node *n, const struct core_report_reader *reader,
	const struct cluster_lease *l)
{
	const bool is_own = reader->lease_owner != NULL &&
			    strcmp(reader->lease_owner, l->owner) == 0 && l->scope == n->link.scope;

	return is_own || (reader->is_operator && n->link.limited_by == 0);
}

/* Report the program, the client or the lease that has made the claim. */
static void report_claimant(
	const struct node *n, const struct lock_report *r, const struct claim *c, struct json *j)
{
	const struct cluster_lease *l = claim_lease(c);
	struct lease_label room;
	const char *name =
		l != NULL && may_see_id(n, r->reader, l) ? l->id : lease_label_or_command(c, &room);

	add_bytes(j, "command", name, strlen(name));
	if (l != NULL) {
		add_bytes(j, "lease_id", name, strlen(name));
		add_bytes(j, "lease_owner", l->owner, strlen(l->owner));
		json_u64(j, "lease_ttl_ms", l->ttl_ms);
	}
}

/* Report on whose behalf the claim was made, and why. */
static void report_user(
	const struct node *n, const struct lock_report *r, const struct claim *c, struct json *j)
{
	const struct core_name lock = {c->lock->name, c->lock->name_len};
	const char *user = NULL;
	struct access lacks;

	json_u64(j, "uid", c->uid);
	if (c->token_name != NULL) {
		add_bytes(j, "token_name", c->token_name, strlen(c->token_name));
	} else if (r->reader->user_name != NULL) {
		user = r->reader->user_name(r->reader->arg, c->uid);
	}
	if (user != NULL) {
		add_bytes(j, "user", user, strlen(user));
	}
	if (c->message != NULL && access_lock(n->state, r->rights, VERB_READ, lock, &lacks)) {
		add_bytes(j, "message", c->message, strlen(c->message));
	}
}

/* Report up to `claims_left` claims, but at least one, and lower it by their number. */
static void report_claims(const struct node *n, struct json *j, const char *name,
	const struct claim *first, struct lock_report *r)
{
	size_t max = MIN(MAX(r->claims_left, 1), CLAIMS_MAX);
	size_t rows = 0;

	json_open(j, name, '[');
	for (const struct claim *c = first; c != NULL && rows < max; c = c->next, rows++) {
		const struct session *s =
			c->of->is_lease ? c->of : state_claimant(n->state, c->session);

		json_open(j, NULL, '{');
		json_u64(j, "node", s == NULL ? 0 : s->node);
		add_host(j, "host", s);
		if (c->pod != NULL) {
			add_bytes(j, "pod", c->pod, strlen(c->pod));
		}
		json_u64(j, "pid", c->task.pid);
		report_claimant(n, r, c, j);
		report_opener(c, j);
		json_string(j, "mode", c->shared ? "shared" : "exclusive");
		json_string(j, "kind", events_claim_kind(c));
		if (c->record && !c->name) {
			json_u64(j, "start", claim_range(c).start);
			json_u64(j, "end", claim_range(c).end);
		}
		if (c->token != 0) {
			add_token(j, c->token);
		}
		if (c->slots != 0) {
			json_u64(j, "max", c->slots);
		}
		json_u64(j, "since", c->since_unix_ms);
		report_user(n, r, c, j);
		report_blocked(c, j);
		json_close(j, '}');
	}
	json_close(j, ']');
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

static void report_file(struct json *j, const struct lock_file *f)
{
	char mode[16];

	(void)snprintf(mode, sizeof mode, "%04" PRIo32, f->attr.mode);
	json_string(j, "type", f->directory ? "directory" : "file");
	json_bool(j, "permanent", f->permanent);
	json_string(j, "permissions", mode);
	json_u64(j, "uid", f->attr.uid);
	json_u64(j, "gid", f->attr.gid);
}

static void report_lock(
	const struct node *n, struct json *j, const struct lock *l, struct lock_report *r)
{
	const struct lock *held = locks_held(n, l);
	const struct claim *holders = held == NULL ? NULL : held->holders;

	add_bytes(j, "name", l->name, l->name_len);
	key_add_lock_path(
		j, n->state, (struct core_name){l->name, l->name_len}, r->reader->is_operator);
	json_string(j, "mode", mode_name(held));
	if (l->file != NULL) {
		report_file(j, l->file);
	}
	if (holders != NULL) {
		add_token(j, holders->prev->token);
	}
	if (l->delegate != NULL) {
		json_u64(j, "delegate", l->delegate->node);
		add_host(j, "delegate_host", l->delegate);
	}
	json_u64(j, "value_bytes", l->value_len);
	json_u64(j, "n_holders", held == NULL ? 0 : held->n_holders);
	json_u64(j, "n_waiters", l->n_waiters);
	report_claims(n, j, "holders", holders, r);
	report_claims(n, j, "waiters", l->waiters, r);
}

/* A long report spends most of its time waiting for memory, unless later rows are fetched early. */
static void prefetch(const void *object, size_t bytes)
{
	for (size_t at = 0; object != NULL && at < bytes; at += PREFETCH_BYTES) {
		__builtin_prefetch((const char *)object + at);
	}
}

/* The object of row `i`; NULL: the report ends before it. */
static const void *row_object(const struct turns *rows, size_t i)
{
	return i < rows->n ? rows->at[i].object : NULL;
}

/* Each step follows a pointer that the step before has fetched. */
static void prefetch_locks(const struct turns *rows, size_t i)
{
	const struct lock *near = row_object(rows, i + 1), *far = row_object(rows, i + 2);

	prefetch(row_object(rows, i + 3), sizeof(struct lock) + PREFETCH_BYTES);
	if (far != NULL) {
		prefetch(far->holders, sizeof(struct claim));
	}
	if (near != NULL && near->holders != NULL) {
		prefetch(near->holders->of, sizeof(struct cluster_lease) + PREFETCH_BYTES);
	}
}

/* turns_filter_fn */
static bool is_visible(const void *n, const void *lock)
{
	return locks_visible(n, lock);
}

static void report_locks(
	const struct node *n, const struct core_report_reader *reader, struct json *j)
{
	const struct core_token *token = bearer_find(n, reader->bearer);
	struct lock_report r = {reader, token != NULL ? &token->rights : NULL, CLAIMS_TOTAL_MAX};
	CLEANUP(turns_fini) struct turns rows = {0};
	const size_t total = delegation_visible_locks(n);

	json_u64(j, "total", total);
	/* Idle delegations have no row, and must not take the place of locks that have one. */
	turns_add_locks(
		&rows, n->state, EXAMINED_MAX + (state_n_locks(n->state) - total), is_visible, n);
	choose_rows(j, &rows, LOCKS_MAX);
	json_open(j, "locks", '[');
	for (size_t i = 0; i < rows.n; i++) {
		prefetch_locks(&rows, i);
		json_open(j, NULL, '{');
		report_lock(n, j, rows.at[i].object, &r);
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void report_setting(
	struct json *j, const struct queue_setting *s, const struct core_queue_attr *attr)
{
	const size_t len = strlen(s->name);
	char name[64];

	ASSERT(len + sizeof "_ms" <= sizeof name);
	memcpy(name, s->name, len + 1);
	if (s->range.type == QUANTITY_SECONDS) {
		memcpy(name + len, "_ms", sizeof "_ms");
	}
	if (s->range.type == QUANTITY_FLAG) {
		json_bool(j, name, queue_setting_get(s, attr) != 0);
	} else if (s->range.type == QUANTITY_RATE) {
		json_string(
			j, name, quantity_print(QUANTITY_RATE, queue_setting_get(s, attr)).text);
	} else {
		json_u64(j, name, queue_setting_get(s, attr));
	}
}

static void report_queue(struct json *j, const struct core_queue_info *info)
{
	add_bytes(j, "name", info->name.bytes, info->name.len);
	json_u64(j, "id", info->queue);
	json_u64(j, "depth", info->depth);
	json_u64(j, "bytes", info->bytes);
	json_u64(j, "owner", info->owner);
	if (info->here) { /* only there, so that scripts can add up the figures of all nodes */
		json_u64(j, "in_flight", info->in_flight);
		json_u64(j, "consumers", info->consumers);
	}
	if (info->counted) {
		json_u64(j, "in_hand", info->in_flight);
		json_u64(j, "readers", info->consumers);
		json_u64(j, "pausing", info->pausing);
	}
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		report_setting(j, &queue_settings[i], &info->attr);
	}
	json_u64(j, "delayed", info->delayed);
	json_u64(j, "died", info->died);
	json_u64(j, "dropped_lines", info->dropped_lines);
	json_u64(j, "changed", info->changed_unix_ms);
	json_u64(j, "oldest", info->oldest_unix_ms);
}

static void report_queues(const struct node *n, struct json *j)
{
	CLEANUP(turns_fini) struct turns rows = {0};
	struct core_queue_info info;

	json_u64(j, "total", state_n_listed_queues(n->state));
	json_u64(j, "store_bytes", state_store_bytes(n->state));
	json_u64(j, "store_quota", quota_reported(n));
	json_u64(j, "pushed", n->messages_pushed);
	json_u64(j, "done", n->messages_done);
	turns_add_queues(&rows, n->state, EXAMINED_MAX, turns_is_listed_queue, NULL);
	choose_rows(j, &rows, QUEUES_MAX);
	json_open(j, "queues", '[');
	for (size_t i = 0; i < rows.n; i++) {
		const struct queue *q = rows.at[i].object;

		prefetch(row_object(&rows, i + 2), sizeof *q);
		json_open(j, NULL, '{');
		queue_describe(n, q, &info);
		report_queue(j, &info);
		json_u64(j, "done", past_done(n, q));
		json_u64(j, "retrying", q->n_retrying);
		json_u64(j, "failed", past_failed(n, q));
		json_u64(j, "to_retry", info.to_retry);
		if (q->finished.bytes > 0) {
			json_u64(j, "finished_bytes", q->finished.bytes);
		}
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void add_key(struct json *j, const struct value *v)
{
	char path[KEY_BYTES_MAX];
	const struct core_name key = key_of_value(v, path);

	json_bytes(j, "key", key.bytes, key.len);
}

static const char *mesi_letter(const struct node *n, const struct cache_line *l)
{
	if (image_find(n, l->file) != NULL) {
		return "M";
	}
	if (l->held == CORE_CACHE_EXCLUSIVE) {
		return "E";
	}
	if (l->held == CORE_CACHE_SHARED) {
		return "S";
	}
	return "I";
}

static void report_line(const struct node *n, struct json *j, const struct cache_line *l)
{
	const struct value *v = state_value(n->state, l->file);
	const struct core_keep *k = l->keeps;

	if (v != NULL && key_is_public(v)) {
		add_key(j, v);
	}
	json_string(j, "state", mesi_letter(n, l));
	json_u64(j, "bytes", l->bytes);
	json_u64(j, "home", cache_home_of(n, l->key));
	while (k != NULL && !k->cached) {
		k = k->next;
	}
	json_bool(j, "kernel", k != NULL);
}

static void report_counters(const struct node *n, struct json *j)
{
	const struct cache_counters *c = &n->caches->counters;

	json_open(j, "counters", '{');
	json_u64(j, "hits", c->hits);
	json_u64(j, "misses", c->misses);
	json_u64(j, "invalidations", c->invalidated);
	json_u64(j, "downgrades", c->shared);
	json_u64(j, "evictions", c->evicted);
	json_u64(j, "kernel_invalidations", c->dropped);
	json_u64(j, "write_backs", c->written_back);
	json_u64(j, "written_bytes", c->written_bytes);
	json_u64(j, "lost", c->lost);
	json_u64(j, "grants", c->granted);
	json_u64(j, "recalls", c->recalled);
	json_close(j, '}');
}

/* choose_rows() for values. Their keys are put together only if there are too many. */
static void choose_values(struct json *j, struct turns *rows)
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
	choose_rows(j, rows, LINES_MAX);
}

static void report_ephemeral(const struct node *n, struct json *j)
{
	CLEANUP(turns_fini) struct turns rows = {0};
	size_t count = 0;

	for (const struct value *v = state_values_ephemeral(n->state); v != NULL;
		v = v->rare->maker_next) {
		if (state_maker_session(n->state, &v->rare->maker) != NULL &&
			count++ < EXAMINED_MAX) {
			turns_add(&rows, v, (struct core_name){0}, count);
		}
	}
	choose_values(j, &rows);
	json_open(j, "ephemeral", '[');
	for (size_t i = 0; i < rows.n; i++) {
		const struct value *v = rows.at[i].object;
		const struct core_maker *maker = &v->rare->maker;
		const struct session *s = state_maker_session(n->state, maker);
		struct lease_label room;
		const char *name = s->is_lease ? lease_label(state_lease(n->state, s->id), &room)
					       : maker->name;

		json_open(j, NULL, '{');
		if (key_is_public(v)) {
			add_key(j, v);
		}
		json_u64(j, "node", s->node);
		add_host(j, "host", s);
		json_u64(j, "pid", maker->pid);
		add_bytes(j, (maker->owner & CORE_MAKER_LEASED) != 0 ? "client" : "command", name,
			strlen(name));
		json_close(j, '}');
	}
	json_close(j, ']');
	json_u64(j, "n_ephemeral", count);
}

static void report_cache(const struct node *n, struct json *j)
{
	const struct cache_line *l = n->caches->lines != NULL ? n->caches->lines->prev : NULL;

	json_u64(j, "values", state_n_values(n->state) - 1); /* without the root */
	json_u64(j, "value_bytes", state_value_bytes(n->state));
	json_u64(j, "store_bytes", state_store_bytes(n->state));
	json_u64(j, "store_quota", quota_reported(n));
	json_u64(j, "lines", n->caches->n_lines);
	json_u64(j, "cached_bytes", n->caches->bytes);
	json_u64(j, "cache_size", n->o.cache_size);
	report_counters(n, j);
	report_ephemeral(n, j);
	json_open(j, "cached", '[');
	for (size_t rows = 0; l != NULL && rows < LINES_MAX; rows++) { /* latest used first */

		json_open(j, NULL, '{');
		report_line(n, j, l);
		json_close(j, '}');
		l = l != n->caches->lines ? l->prev : NULL;
	}
	json_close(j, ']');
}

/* Closes the report, and takes its text. */
static char *text_of(struct json *j)
{
	json_close(j, '}');
	wire_buf_append(&j->text, "\n", sizeof "\n");
	return (char *)j->text.data;
}

char *core_report_locks(struct core *c, const struct core_report_reader *reader)
{
	struct json j = {0};

	json_open(&j, NULL, '{');
	report_locks(node_of_core(c), reader, &j);
	return text_of(&j);
}

char *listing_of_queues(const struct node *n)
{
	struct json j = {0};

	json_open(&j, NULL, '{');
	report_queues(n, &j);
	return text_of(&j);
}

char *listing_of_cache(const struct node *n)
{
	struct json j = {0};

	json_open(&j, NULL, '{');
	report_cache(n, &j);
	return text_of(&j);
}
