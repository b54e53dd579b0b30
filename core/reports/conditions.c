/*
 * conditions.c - keeps the conditions of machines, and derives this machine's from its state.
 */
#include "core/reports/conditions.h"

#include <uthash.h>

#include "core/json.h"
#include "include/coordfs/problem_table.h"
#include "core/reports/span.h"
#include "core/store/store.h"

#define DETAIL_BYTES 256u
#define MACHINES_MAX 4096u                  /* that have conditions; arbitrary */
#define STALL_MS 1000u                      /* longer than the repair of a chunk takes; arbitrary */
#define DISK_HANGS_CHECKS 5u                /* seconds; arbitrary */
#define DISK_FULL_BYTES (UINT64_C(1) << 20) /* no snapshot and no chunk fits */
#define INOTIFY_LATE_MS 10000u              /* twice the wait in a busy directory */
#define DISK_FILLING_BYTES (UINT64_C(256) << 20) /* four periods of the default --snapshot-log */
#define DISK_FILLING_PARTS 4u                    /* of a small disk */

struct machine {
	uint64_t id;
	uint64_t until_ms;
	char *details[PROBLEMS_]; /* owned; NULL: the machine does not have the problem */
	UT_hash_handle hh;        /* conditions->others */
};

/* What the disk had confirmed at the last check. */
struct disk_watch {
	uint64_t index;
	uint64_t term;
	unsigned checks; /* in a row that have found a write under way, and nothing new */
};

struct conditions {
	struct machine own;
	bool changed;                 /* of `own` */
	uint64_t until_ms[PROBLEMS_]; /* core_problem_occurred(); 0: until it is cleared */
	uint64_t expires_unix_ms[CORE_CERTIFICATES_];
	uint64_t inotify_lag_ms;
	struct disk_watch disk;
	struct machine *others; /* uthash by id; owned */
};

/* Copy a detail, without characters that a terminal would obey. */
static char *detail_new(const char *text)
{
	const size_t len = strnlen(text, DETAIL_BYTES - 1);
	char *detail = xcalloc(len + 1, 1);

	for (size_t i = 0; i < len;) {
		const size_t shown = json_shown(text + i, len - i);

		memcpy(detail + i, shown > 0 ? text + i : "?", MAX(shown, 1));
		i += MAX(shown, 1);
	}
	return detail;
}

static void machine_clear(struct machine *m)
{
	for (size_t i = 0; i < PROBLEMS_; i++) {
		free(TAKE(m->details[i]));
	}
}

/* --- this machine -------------------------------------------------------------------------- */

/* `text` NULL: the machine does not have the problem. */
static void put(struct node *n, enum core_problem what, const char *text)
{
	struct conditions *c = n->conditions;
	char *before = c->own.details[what];
	char *now = text != NULL ? detail_new(text) : NULL;

	c->changed |= before == NULL || now == NULL ? before != now : strcmp(before, now) != 0;
	c->own.details[what] = now;
	c->until_ms[what] = 0;
	free(before);
}

void core_problem_set(struct core *c, enum core_problem what, const char *detail)
{
	put(node_of_core(c), what, detail != NULL ? detail : "");
}

void core_problem_clear(struct core *c, enum core_problem what)
{
	put(node_of_core(c), what, NULL);
}

void core_problem_occurred(struct core *c, enum core_problem what, const char *detail)
{
	struct node *n = node_of_core(c);

	core_problem_set(c, what, detail);
	n->conditions->until_ms[what] = n->now_ms + n->o.worry_ms;
}

const char *core_problem_detail(struct core *c, enum core_problem what)
{
	return node_of_core(c)->conditions->own.details[what];
}

void core_kernel_denies(struct core *c, enum core_problem what, const char *cause)
{
	if (node_of_core(c)->conditions->own.details[what] != NULL) {
		return;
	}
	core_problem_set(c, what, cause);
	TRACE(&node_of_core(c)->o.raft.trace, TRACE_WARN, "kernel.lacks",
		"text=\"%s%s%s\" advice=\"%s\"", problem_row(what)->summary,
		cause[0] != '\0' ? ": " : "", cause, problem_row(what)->advice);
}

void core_kernel_lacks(struct core *c, enum core_problem what)
{
	core_kernel_denies(c, what, "");
}

void core_certificate_expires(struct core *c, enum core_certificate which, uint64_t unix_ms)
{
	node_of_core(c)->conditions->expires_unix_ms[which] = unix_ms;
}

void core_inotify_lag(struct core *c, uint64_t lag_ms)
{
	node_of_core(c)->conditions->inotify_lag_ms = lag_ms;
}

uint64_t conditions_inotify_lag_ms(const struct node *n)
{
	return n->conditions->inotify_lag_ms;
}

static void refresh_disk(struct node *n)
{
	const bool full = n->low_space || n->lacks_inodes ||
			  (n->disk_size != 0 && n->disk_free < DISK_FULL_BYTES);
	const char *cause = n->lacks_inodes ? "no inode is free" : "";
	const bool filling =
		n->disk_free < MIN(DISK_FILLING_BYTES, n->disk_size / DISK_FILLING_PARTS);
	char text[DETAIL_BYTES];

	(void)snprintf(text, sizeof text, "%" PRIu64 " MiB are free", n->disk_free >> 20);
	put(n, PROBLEM_DISK_FULL, full ? cause : NULL);
	put(n, PROBLEM_DISK_FILLING, filling && !full ? text : NULL);
}

/* This counts checks and not time: after a pause of the process, the disk's answer is only unread.
 * On a full disk, a write waits for room. */
static void refresh_writes(struct node *n)
{
	struct disk_watch *w = &n->conditions->disk;
	struct disk_watch now = {raft_durable_index(n->raft), raft_durable_term(n->raft), 0};

	if ((now.index < raft_queued_index(n->raft) || now.term < raft_term(n->raft)) &&
		conditions_detail(n, n->o.raft.id, PROBLEM_DISK_FULL) == NULL) {
		now.checks = now.index == w->index && now.term == w->term ? w->checks + 1 : 1;
	}
	*w = now;
	put(n, PROBLEM_DISK_HANGS, now.checks > DISK_HANGS_CHECKS ? "" : NULL);
}

static void refresh_damage(struct node *n)
{
	const struct damage_report *d = &n->damage;
	char text[DETAIL_BYTES];

	(void)snprintf(text, sizeof text, "%" PRIu64 " %s in backlog/%s%s", d->chunks,
		d->chunks == 1 ? "place" : "places", d->snapshot ? ", and the snapshot" : "",
		d->lost > 0 ? "; " DETAIL_NO_COPY
			      ": the status of a server names the queue, and what to do"
			    : "");
	put(n, PROBLEM_DAMAGE, d->chunks > 0 ? text : d->snapshot ? "the snapshot" : NULL);
	put(n, PROBLEM_STALLED, d->stalled && n->now_ms >= d->stalled_ms + STALL_MS ? "" : NULL);
}

/* A client has the quota of its server, which reports it. */
static void refresh_quota(struct node *n)
{
	const uint64_t bytes = state_store_bytes(n->state);
	const uint64_t quota = quota_of_store(n);
	const char *limit =
		quota != n->o.store_quota ? "--store-quota, and the disk" : "--store-quota";
	char text[DETAIL_BYTES];

	(void)snprintf(text, sizeof text,
		"they take %" PRIu64 " MiB, and with %" PRIu64
		" MiB (%s), nothing more is accepted",
		bytes >> 20, quota >> 20, limit);
	put(n, PROBLEM_QUOTA, !n->o.client && quota_is_near(bytes, quota) ? text : NULL);
}

void share_report_add(struct share_report *r, const char *kind, const char *name,
	struct share_use use, const char *unit)
{
	static const char more[] = "; and more";
	const size_t len = strlen(r->text);
	const size_t room = sizeof r->text - len - (r->cut ? 0 : strlen(more));

	if (share_is_near(use) && !r->cut &&
		(size_t)snprintf(r->text + len, room, "%s%s %s has %" PRIu64 " of %" PRIu64 " %s",
			len > 0 ? "; " : "", kind, name, use.own, MAX(use.own, use.max),
			unit) >= room) {
		memcpy(r->text + len, more, sizeof more);
		r->cut = true;
	}
}

/* All members have the same shares, so only the leader reports them. The text may be cut, so each
 * token has its first limit there before any has its second. */
static void refresh_shares(struct node *n)
{
	static const char *const units[SHARE_KINDS_] = {[SHARE_QUEUES] = "queues",
		[SHARE_LOCKS] = "locks, holders and waiters",
		[SHARE_LOCK_VALUES] = "bytes in values of locks",
		[SHARE_NAMES] = "names in cache/"};
	struct share_report r = {0};

	for (unsigned round = 0; round < SHARE_KINDS_ && node_leader(n) == n->o.raft.id; round++) {
		const struct share *of = state_share_after(n->state, NULL); /* not of a token */
		const size_t len = strlen(r.text);

		while (!r.cut && (of = state_share_after(n->state, of)) != NULL) {
			unsigned near = 0;

			for (enum share_kind kind = 0; kind < SHARE_KINDS_; kind++) {
				const struct share_use use = state_share_use(n->state, of, kind);

				if (share_is_near(use) && near++ == round) {
					share_report_add(&r, "token", of->name, use, units[kind]);
				}
			}
		}
		if (strlen(r.text) == len) {
			break;
		}
	}
	put(n, PROBLEM_SHARE_OBJECTS, r.text[0] != '\0' ? r.text : NULL);
}

/* Report the certificate that expires first. */
static void refresh_certificates(struct node *n)
{
	static const char *const options[CORE_CERTIFICATES_] = {
		[CORE_CERTIFICATE_HTTP] = "--http-cert", [CORE_CERTIFICATE_STORE] = "--store-cert"};
	uint64_t first_ms = n->unix_ms + EXPIRY_WARNING_MS;
	char text[DETAIL_BYTES] = "";

	for (size_t i = 0; i < CORE_CERTIFICATES_; i++) {
		const uint64_t end_ms = n->conditions->expires_unix_ms[i];

		if (end_ms == 0 || end_ms >= first_ms) {
			continue;
		}
		first_ms = end_ms;
		if (end_ms > n->unix_ms) {
			(void)snprintf(text, sizeof text, "%s expires in %s", options[i],
				span_of(end_ms - n->unix_ms).text);
		} else {
			(void)snprintf(text, sizeof text, "%s has expired", options[i]);
		}
	}
	put(n, PROBLEM_CERTIFICATE_EXPIRES, text[0] != '\0' ? text : NULL);
}

void conditions_refresh(struct node *n)
{
	struct conditions *c = n->conditions;
	struct machine *m, *next;

	refresh_disk(n);
	if (!n->o.client) {
		refresh_writes(n);
	}
	refresh_damage(n);
	refresh_quota(n);
	refresh_shares(n);
	refresh_certificates(n);
	put(n, PROBLEM_INOTIFY_LATE, c->inotify_lag_ms >= INOTIFY_LATE_MS ? "" : NULL);
	put(n, PROBLEM_STORE_FAULT, store_fault(n));
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		if (c->until_ms[what] != 0 && n->now_ms >= c->until_ms[what]) {
			put(n, what, NULL);
		}
	}
	HASH_ITER (hh, c->others, m, next) {
		if (n->now_ms >= m->until_ms) {
			conditions_forget(n, m->id);
		}
	}
}

bool conditions_take_change(struct node *n)
{
	const bool changed = n->conditions->changed;

	n->conditions->changed = false;
	return changed;
}

size_t conditions_to_wire(const struct node *n, Wire__Condition ret_conditions[PROBLEMS_])
{
	size_t count = 0;

	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		if (n->conditions->own.details[what] != NULL) {
			Wire__Condition *w = &ret_conditions[count++];

			wire__condition__init(w);
			w->name = (char *)(uintptr_t)problem_row(what)->name; /* only packed */
			w->detail = n->conditions->own.details[what];
		}
	}
	return count;
}

/* --- other machines ------------------------------------------------------------------------ */

static struct machine *find(const struct node *n, uint64_t id)
{
	struct machine *m;

	HASH_FIND(hh, n->conditions->others, &id, sizeof id, m);
	return m;
}

void conditions_forget(struct node *n, uint64_t machine)
{
	struct machine *m = find(n, machine);

	if (m != NULL) {
		HASH_DEL(n->conditions->others, m);
		machine_clear(m);
		free(m);
	}
}

void conditions_from_wire(struct node *n, const Wire__Health *w, uint64_t until_ms)
{
	const bool is_member = raft_config_find(node_members(n), w->node) != NULL;
	struct machine *m = find(n, w->node);

	if (w->n_conditions == 0 || w->node == n->o.raft.id) {
		conditions_forget(n, w->node);
		return;
	}
	if (m == NULL) {
		if (!is_member && HASH_COUNT(n->conditions->others) >= MACHINES_MAX) {
			return;
		}
		m = xcalloc(1, sizeof *m);
		m->id = w->node;
		HASH_ADD(hh, n->conditions->others, id, sizeof m->id, m);
	}
	m->until_ms = until_ms;
	machine_clear(m);
	for (size_t i = 0; i < w->n_conditions; i++) {
		const Wire__Condition *c = w->conditions[i];
		enum core_problem what = problem_named(c->name);

		what = problem_row(what)->seen == SEEN_BY_MACHINE ? what : PROBLEM_UNKNOWN;
		free(m->details[what]);
		m->details[what] = detail_new(what == PROBLEM_UNKNOWN ? c->name : c->detail);
	}
}

/* --- all ----------------------------------------------------------------------------------- */

const char *conditions_detail(const struct node *n, uint64_t machine, enum core_problem what)
{
	const struct machine *m = machine == n->o.raft.id ? &n->conditions->own : find(n, machine);

	return m != NULL ? m->details[what] : NULL;
}

bool conditions_any_member_has(const struct node *n, enum core_problem what)
{
	const struct raft_config *members = node_members(n);

	for (size_t i = 0; i < members->n; i++) {
		if (conditions_detail(n, members->servers[i].id, what) != NULL) {
			return true;
		}
	}
	return false;
}

static void each_of(const struct machine *m, condition_fn *fn, void *arg)
{
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		if (m->details[what] != NULL) {
			fn(arg, m->id, what, m->details[what]);
		}
	}
}

void conditions_each(const struct node *n, condition_fn *fn, void *arg)
{
	each_of(&n->conditions->own, fn, arg);
	for (const struct machine *m = n->conditions->others; m != NULL; m = m->hh.next) {
		each_of(m, fn, arg);
	}
}

void conditions_init(struct node *n)
{
	n->conditions = xcalloc(1, sizeof *n->conditions);
	n->conditions->own.id = n->o.raft.id;
}

void conditions_fini(struct node *n)
{
	while (n->conditions->others != NULL) {
		conditions_forget(n, n->conditions->others->id);
	}
	machine_clear(&n->conditions->own);
	free(n->conditions);
}
