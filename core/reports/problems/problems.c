/*
 * problems.c - the rules that find problems in what a node knows.
 */
#include "core/reports/problems/problems.h"

#include <stdarg.h>

#include "include/coordfs/token.h"
#include "core/base/settings.h"
#include "core/cache/caches.h"
#include "core/locks/locks.h"
#include "core/reports/conditions.h"
#include "core/reports/cron.h"
#include "core/reports/hangs.h"
#include "core/reports/keys.h"
#include "core/reports/news.h"
#include "core/reports/problems/problem_rules.h"
#include "core/reports/progress.h"
#include "core/reports/reach.h"
#include "core/reports/span.h"
#include "core/reports/turns.h"
#include "core/reports/waiters.h"
#include "core/state/access.h"
#include "core/state/history/history.h"

/* A host without a client is reported until so many times --worry-after have passed. Arbitrary. */
#define GONE_WORRIES UINT64_C(30)

/* A problem with copies of all that it refers to. */
struct found {
	struct problem is;
	struct core_worker worker;
	char bytes[]; /* the type as one byte, the name, the text, and the advice */
};

/* Types take turns, and within each the names. */
static void keep(const struct problems *p, const struct problem *problem, const char *text)
{
	const size_t name_len = problem->name.len, text_bytes = strlen(text) + 1;
	const size_t advice_bytes = problem->advice != NULL ? strlen(problem->advice) + 1 : 0;
	struct found *f = xcalloc(1, sizeof *f + 1 + name_len + text_bytes + advice_bytes);

	f->is = *problem;
	f->bytes[0] = (char)problem->what;
	f->is.name.bytes = f->bytes + 1;
	if (name_len > 0) {
		memcpy(f->bytes + 1, problem->name.bytes, name_len);
	}
	f->is.text = memcpy(f->bytes + 1 + name_len, text, text_bytes);
	if (problem->advice != NULL) {
		f->is.advice =
			memcpy(f->bytes + 1 + name_len + text_bytes, problem->advice, advice_bytes);
	}
	if (problem->worker != NULL) {
		f->worker = *problem->worker;
		f->is.worker = &f->worker;
	}
	turns_add(p->found, f, (struct core_name){f->bytes, 1 + name_len}, p->found->n);
}

void problems_add(const struct problems *p, struct problem found, const char *format, ...)
{
	char text[512];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof text, format, args);
	va_end(args);
	keep(p, &found, text);
}

/* Add a problem with the summary of the table. Also a condition_fn. */
static void add_plain(void *arg, uint64_t machine, enum core_problem what, const char *detail)
{
	struct problem found = {.what = what, .node = machine};

	if (what == PROBLEM_DAMAGE && strstr(detail, DETAIL_NO_COPY) != NULL) {
		found.advice = "restore or skip the lost messages, which coordd cannot repair. "
			       "Then check that disk";
	}
	if (what == PROBLEM_STATE_DIFFERS && strstr(detail, DETAIL_NO_MAJORITY) != NULL) {
		found.advice = "replace no server yet. Start or upgrade the other servers, so that "
			       "they can decide. If there are none, compare the data yourself";
	}
	problems_add(arg, found, "%s%s%s", problem_row(what)->summary,
		detail[0] != '\0' ? ": " : "", detail);
}

static const char *machine_text(
	const struct node *n, uint64_t id, const char *host, char ret_text[STATE_HOST_MAX + 1])
{
	static const char plain[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

	if (id != 0 && state_member_uuid(n->state, id) == NULL &&
		raft_config_find(node_members(n), id) == NULL) {
		return host[0] != '\0' && host[strspn(host, plain)] == '\0' ? host : "a client";
	}
	(void)snprintf(ret_text, STATE_HOST_MAX + 1, "node %" PRIu64, id);
	return ret_text;
}

const char *problems_machine(const struct node *n, uint64_t id, char ret_text[STATE_HOST_MAX + 1])
{
	return machine_text(n, id, news_host(n, id), ret_text);
}

/* --- nodes -------------------------------------------------------------------------------- */

/* The name of the problem is the number of the member, in `ret_name`. */
static struct problem of_member(enum core_problem what, uint64_t id, char ret_name[24])
{
	const int len = snprintf(ret_name, 24, "%" PRIu64, id);

	return (struct problem){.what = what, .node = id, .name = {ret_name, (size_t)len}};
}

static void add_progress(const struct problems *p, const Wire__Progress *w)
{
	const unsigned shift = w->snapshot ? 20 : 0;
	char name[24];
	struct problem found = of_member(PROBLEM_CATCHING_UP, w->node, name);

	if (conditions_detail(p->node, w->node, PROBLEM_DISK_HANGS) != NULL) {
		return;
	}
	if (!progress_has_stopped(w)) {
		problems_add(p, found, "is catching up: it has %" PRIu64 " of %" PRIu64 " %s",
			w->done >> shift, w->total >> shift,
			w->snapshot ? "MiB of a snapshot" : "entries of the log");
		return;
	}
	found.what = PROBLEM_NOT_STORING;
	if (conditions_detail(p->node, w->node, PROBLEM_DISK_FULL) != NULL) {
		found.advice = problem_row(PROBLEM_DISK_FULL)->advice;
	}
	problems_add(p, found, "runs, but has stored nothing of the log for %s",
		span_of(w->stalled_ms).text);
}

/* Add the worst fault of any member's link to this one. */
static void find_link(const struct problems *p, const struct raft_server *s)
{
	const uint64_t down = reach_witness(p->node, s->id, LINK_FAULT_DOWN);
	const uint64_t forwarded = reach_witness(p->node, s->id, LINK_FAULT_FORWARDED);
	const uint64_t dialler = reach_witness(p->node, s->id, LINK_FAULT_UNDIALABLE);
	char name[24];

	if (down != 0 && down != p->node->o.raft.id) {
		problems_add(p, of_member(PROBLEM_MEMBER_UNREACHABLE, s->id, name),
			"node %" PRIu64 " does not reach it at %s", down,
			member_address(p->node, s));
	} else if (forwarded != 0) {
		problems_add(p, of_member(PROBLEM_MEMBER_FORWARDED, s->id, name),
			"node %" PRIu64
			" does not reach it at %s, and depends on a third node to forward",
			forwarded, member_address(p->node, s));
	} else if (dialler != 0) {
		problems_add(p, of_member(PROBLEM_MEMBER_UNDIALABLE, s->id, name),
			"node %" PRIu64 " cannot dial it at %s", dialler,
			member_address(p->node, s));
	}
}

static void find_member(const struct problems *p, const struct raft_server *s)
{
	const struct node *n = p->node;
	const Wire__Progress *progress = progress_of(n, s->id);
	const bool dead = reach_state(n, s) == MEMBER_DEAD;
	char name[24];
	struct problem found = of_member(PROBLEM_MEMBER_DEAD, s->id, name);
	struct reach_trouble trouble;

	(void)reach_member(n, s, &trouble); /* a member that is reached may have trouble, too */
	if (progress != NULL) {
		add_progress(p, progress);
	}
	if ((dead || trouble.reason != NULL) && reach_witness(n, s->id, LINK_FAULT_NO_ROOM) != 0) {
		found.what = dead ? PROBLEM_MEMBER_DEAD : PROBLEM_MEMBER_UNREACHABLE;
		found.advice =
			"make room on that disk, but delete nothing below --dir. If a long "
			"queue has filled it, empty or purge the queue. Then start coordd there";
		problems_add(p, found, "coordd has ended for lack of room on its disk");
	} else if (trouble.reason != NULL) {
		found.what = dead ? PROBLEM_MEMBER_DEAD : PROBLEM_MEMBER_UNREACHABLE;
		found.advice = trouble.advice;
		problems_add(p, found, "%s", trouble.reason);
	} else if (dead) {
		problems_add(p, found, "%s", problem_row(found.what)->summary);
	} else {
		find_link(p, s);
	}
}

/* Has a voter stopped storing entries, and are the others that run no majority? Raft keeps its
 * leader then. Only the leader's view counts, so that one faulty server cannot block all. */
static bool too_few_store(const struct node *n)
{
	const struct raft_config *members = node_members(n);
	size_t voters = 0, stopped = 0, away = 0;

	for (const struct raft_server *s = members->servers; s < members->servers + members->n;
		s++) {
		const Wire__Progress *progress = progress_of(n, s->id);

		if (!s->voter) {
			continue;
		}
		voters++;
		if (progress != NULL) {
			stopped += progress_has_stopped(progress);
		} else {
			away += state_session_of_node(n->state, s->id) == NULL ||
				reach_has_fault(n, node_leader(n), s->id, LINK_FAULT_DOWN);
		}
	}
	return stopped > 0 && 2 * (stopped + away) >= voters;
}

enum core_problem problems_obstacle(const struct node *n)
{
	if (n->o.client && n->link.server == 0) {
		return PROBLEM_NO_SERVER;
	}
	if (node_leader(n) == 0) {
		return PROBLEM_NO_MAJORITY;
	}
	if (!node_lives(n)) {
		return PROBLEM_NO_SESSION;
	}
	if (hangs_stop_all_work(n)) {
		return PROBLEM_REQUESTS_HANG;
	}
	return too_few_store(n) ? PROBLEM_NOT_STORING : PROBLEMS_;
}

enum core_problem core_obstacle(struct core *c)
{
	return problems_obstacle(node_of_core(c));
}

static void find_cluster(struct problems *p)
{
	const struct node *n = p->node;
	const struct raft_config *members = node_members(n);
	const Wire__Progress *own = progress_of(n, n->o.raft.id);
	const enum core_problem obstacle = problems_obstacle(n);

	if (obstacle == PROBLEM_NO_SERVER) {
		add_plain(p, 0, PROBLEM_NO_SERVER, n->env->server_fault(n->env->ctx));
		return;
	}
	if (obstacle == PROBLEM_NO_MAJORITY && reach_is_removed(n)) {
		const struct problem_row *row = problem_row(PROBLEM_NODE_REMOVED);

		add_plain(p, n->o.raft.id, PROBLEM_NODE_REMOVED, "");
		problems_add(p, (struct problem){.what = obstacle, .advice = row->advice},
			"no majority of the nodes answers a node that was removed");
		return;
	}
	if (own != NULL && !node_lives(n)) {
		add_progress(p, own); /* all that this node knows of the others is old */
		return;
	}
	if (obstacle == PROBLEM_NO_MAJORITY || obstacle == PROBLEM_NO_SESSION) {
		add_plain(p, 0, obstacle, "");
	}
	for (size_t i = 0; i < members->n; i++) {
		find_member(p, &members->servers[i]);
	}
}

static void find_clock(const struct problems *p, struct wrong_clock w)
{
	char machine[STATE_HOST_MAX + 1];

	if (w.ahead_ms != 0 && state_session_of_node(p->node->state, w.node) != NULL) {
		problems_add(p, (struct problem){.what = PROBLEM_CLOCK, .node = w.node},
			"%s is %s %s the cluster's time",
			problems_machine(p->node, w.node, machine),
			span_of((uint64_t)imaxabs(w.ahead_ms) + 500).text,
			w.ahead_ms > 0 ? "ahead of" : "behind");
	}
}

/* The leader's list may be full, so this node speaks for itself. */
static void find_clocks(const struct problems *p)
{
	const struct node *n = p->node;

	find_clock(p, (struct wrong_clock){n->o.raft.id, cluster_clock_wrong_ms(n)});
	for (size_t i = 0; i < n->clock.n_wrong; i++) {
		if (n->clock.wrong[i].node != n->o.raft.id) {
			find_clock(p, n->clock.wrong[i]);
		}
	}
}

/* A leader of an older release sends no conditions, but refuses commands. */
static void find_conditions(struct problems *p)
{
	const struct node *n = p->node;
	const uint64_t leader = node_leader(n);

	conditions_each(n, add_plain, p);
	if (n->now_ms < n->no_space_ms && leader != 0 &&
		conditions_detail(n, leader, PROBLEM_DISK_FULL) == NULL) {
		add_plain(p, leader, PROBLEM_DISK_FULL, "");
	}
}

static bool has_session(const struct node *n, const char *host)
{
	const struct session *s = state_sessions(n->state);

	while (s != NULL && strcmp(s->host, host) != 0) {
		s = s->next;
	}
	return s != NULL;
}

/* Nothing tells a machine that was taken away from one whose client has failed, so time does. */
static void find_departures(const struct problems *p)
{
	const struct node *n = p->node;
	const struct departure *all = news_departures(n);

	for (const struct departure *d = all; d < all + NEWS_DEPARTURES && !n->o.client; d++) {
		const struct problem found = {
			.what = PROBLEM_CLIENT_GONE, .name = {d->host, strlen(d->host)}};

		if (d->unix_ms != 0 && is_long_ago(n, d->unix_ms) &&
			n->unix_ms < d->unix_ms + GONE_WORRIES * n->o.worry_ms &&
			!has_session(n, d->host)) {
			problems_add(
				p, found, "has been gone for %s", span_since(n, d->unix_ms).text);
		}
	}
}

/* Several tokens may have one name, which has one series in the metrics. */
static bool has_problem(const struct problems *p, enum core_problem what, struct core_name token)
{
	for (size_t i = p->found->n; i > 0; i--) {
		const struct problem *found = p->found->at[i - 1].object;

		if (found->what != what) {
			break;
		}
		if (found->name.len == token.len &&
			memcmp(found->name.bytes, token.bytes, token.len) == 0) {
			return true;
		}
	}
	return false;
}

static void find_quota(const struct problems *p, const char *token, const struct rights *r)
{
	const struct problem found = {.what = PROBLEM_TOKEN_QUOTA, .name = {token, strlen(token)}};
	const uint64_t used = r->quota != 0 ? quota_used(p->node, r) : 0;

	if (quota_is_near(used, r->quota) && !has_problem(p, found.what, found.name)) {
		problems_add(p, found, "%s take %" PRIu64 " KiB of its quota of %" PRIu64 " KiB",
			quota_is_own(p->node, r) ? "the messages and values that it may write"
						 : "all messages and values of the cluster",
			used >> 10, r->quota >> 10);
	}
}

/* Each node knows the HTTP tokens of its own file. A client knows no client token but its own. */
static void find_quotas(const struct problems *p)
{
	const struct node *n = p->node;
	const struct core_token *t = NULL;

	while ((t = state_token_after(n->state, t)) != NULL) {
		if (!t->revoked && !token_has_expired(t, n->unix_ms)) {
			find_quota(p, t->name, &t->rights);
		}
	}
	if (n->rights != NULL) {
		find_quota(p, n->link.token_name, n->rights);
	}
	for (size_t i = 0; i < n->n_bearers; i++) {
		if (!token_has_expired(&n->bearers[i], n->unix_ms)) {
			find_quota(p, n->bearers[i].name, &n->bearers[i].rights);
		}
	}
}

static bool has_lasting_successor(const struct node *n, const struct core_token *old)
{
	const struct core_token *t = old, *newest = old;

	while ((t = state_token_after(n->state, t)) != NULL) {
		if (!t->revoked && strcmp(t->name, old->name) == 0) {
			newest = t;
		}
	}
	return !token_has_expired(newest, n->unix_ms + EXPIRY_WARNING_MS);
}

static void find_expiry(const struct problems *p, const struct core_token *t, bool of_file)
{
	/* The default name in a file is a hash, by which a reader could test a guess of the token.
	 */
	const char *name = t->is_unnamed ? "(unnamed)" : t->name;
	const char *users = t->http ? "requests" : "clients";
	struct problem found = {.what = PROBLEM_TOKEN_EXPIRES, .name = {name, strlen(name)}};
	const uint64_t now_ms = p->node->unix_ms;

	if (t->revoked || !token_has_expired(t, now_ms + EXPIRY_WARNING_MS) ||
		has_problem(p, found.what, found.name)) {
		return;
	}
	if (of_file) {
		found.advice = "change expires= in the file of --http-token on each server, or "
			       "remove the token there";
	} else if (has_lasting_successor(p->node, t)) {
		found.advice = "hand out the newer token that this name already has, and run "
			       "`coordctl token revoke --old NAME`";
	} else if (t->http) {
		found.advice =
			"on a server, make a new token with `coordctl token --http --replace "
			"--name NAME`, hand it out, and run `coordctl token revoke --old NAME`";
	}
	if (token_has_expired(t, now_ms)) {
		problems_add(p, found, "has expired: its %s are refused", users);
	} else {
		problems_add(p, found, "expires in %s: then its %s are refused",
			span_of(t->expires_unix_ms - now_ms).text, users);
	}
}

static void find_tokens(const struct problems *p)
{
	const struct node *n = p->node;
	const struct core_token *t = NULL;

	while ((t = state_token_after(n->state, t)) != NULL) {
		find_expiry(p, t, false);
	}
	for (size_t i = 0; i < n->n_bearers; i++) {
		if (!bearer_is_of_cluster(n->bearers[i].id)) {
			find_expiry(p, &n->bearers[i], true);
		}
	}
}

/* settings_fn */
static void add_setting(void *problems, const char *option, const char *machines)
{
	problems_add(problems,
		(struct problem){.what = PROBLEM_SETTINGS_DIFFER, .name = {option, strlen(option)}},
		"differs between the servers: %s", machines);
}

/* --- locks --------------------------------------------------------------------------------- */

static void add_lock_wait(const struct problems *p, const struct lock *l, struct waiters w)
{
	const struct node *n = p->node;
	const struct lock *held = locks_held(n, l);
	const struct claim *holder = held == NULL ? NULL : held->holders;
	const struct session *s = holder == NULL ? NULL : state_claimant(n->state, holder->session);
	char machine[STATE_HOST_MAX + 1];

	problems_add(p, (struct problem){.what = PROBLEM_LOCK_WAIT, .name = w.name},
		"%zu %s, the first for %s; %s has had it for %s", w.n,
		w.n == 1 ? "program waits" : "programs wait",
		span_since(n, w.first->since_unix_ms).text,
		s != NULL ? machine_text(n, s->node, s->host, machine) : "another program",
		span_since(n, holder == NULL ? n->unix_ms : holder->since_unix_ms).text);
}

/* Stand-bys wait for as long as their leader lives. Only the user knows that this is meant, and
 * says so by the name. */
static bool is_for_a_leader(const struct lock *l)
{
	const size_t len = strlen("leader");
	const size_t at = l->name_len - MIN(len, l->name_len);

	return l->name_len >= len && memcmp(l->name + at, "leader", len) == 0 &&
	       (at == 0 || strchr("-._", l->name[at - 1]) != NULL);
}

static void find_locks(struct problems *p)
{
	const struct node *n = p->node;
	const struct lock *l = state_awaited_locks(n->state);

	if (state_n_locks(n->state) >= n->o.limits.locks_max - n->o.limits.locks_max / 10) {
		add_plain(p, 0, PROBLEM_LOCK_TABLE, "");
	}
	for (size_t i = 0; i < EXAMINED_MAX && l != NULL; i++, l = l->awaited_next) {
		const struct waiters w = waiters_of_lock(l);

		if (w.n > 0 && is_long_ago(n, w.first->since_unix_ms) && !is_for_a_leader(l)) {
			add_lock_wait(p, l, w);
		}
	}
	p->found->cut = p->found->cut || l != NULL;
}

/* --- values -------------------------------------------------------------------------------- */

static void add_stall(const struct problems *p, const struct cache_stall *stall)
{
	const struct node *n = p->node;
	const struct session *s = state_session_of_node(n->state, stall->node);
	const struct value *v = p->with_keys ? state_name_of_line(n->state, stall->line) : NULL;
	struct problem found = {.what = PROBLEM_VALUE_BLOCKED, .node = stall->node};
	char machine[STATE_HOST_MAX + 1], number[32] = "", path[KEY_BYTES_MAX];

	if (v != NULL && key_is_public(v)) {
		found.name = key_of_value(v, path);
	}
	if (s->client) {
		(void)snprintf(number, sizeof number, " (client %" PRIu64 ")", s->node);
	}
	problems_add(p, found,
		"programs have waited for %s until %s%s gives up its cached copy: they go on when "
		"that machine has done so, or has been silent for its --ttl of %s",
		span_of(stall->waited_ms).text, problems_machine(n, s->node, machine), number,
		span_of(s->ttl_ms).text);
}

static void find_stalls(const struct problems *p)
{
	struct cache_stall stalls[CACHE_STALLS_MAX];
	size_t count = caches_stalls(p->node, stalls);

	for (size_t i = 0; i < count; i++) {
		add_stall(p, &stalls[i]);
	}
}

/* There are at most 1,024 histories. */
static void find_histories(const struct problems *p)
{
	const struct node *n = p->node;

	for (const struct history *h = state_histories(n->state); h != NULL; h = h->hh.next) {
		const uint64_t since_ms = h->setting.since_us / 1000;

		if (h->shortened && since_ms + h->setting.keep_ms > n->unix_ms) {
			problems_add(p,
				(struct problem){
					.what = PROBLEM_HISTORY_SHORT, .name = h->setting.dir},
				"its limits have shortened it: it reaches back %s, and should keep "
				"%s",
				span_since(n, since_ms).text, span_of(h->setting.keep_ms).text);
		}
	}
}

/* --- periodic jobs ------------------------------------------------------------------------- */

static bool holds_its_lock(const struct node *n, const struct value *record)
{
	const struct core_name name = value_name(record);
	char lock[2 * CORE_NAME_MAX] = CORE_CRON_LOCK;
	struct core_name tab;
	size_t at = cron_has_value(record, &tab) ? strlen(CORE_CRON_LOCK) : 0;
	const struct lock *l;

	if (tab.len > 0) {
		at = (size_t)snprintf(lock, sizeof lock, CRON_NAMED_LOCK "%.*s.", (int)tab.len,
			(const char *)tab.bytes);
	}
	memcpy(lock + at, name.bytes, name.len);
	l = at + name.len <= CORE_NAME_MAX ? state_lock(n->state, lock, at + name.len) : NULL;
	return l != NULL && (l->holders != NULL || l->delegate != NULL);
}

/* The record of a cron job is also written during a run, so its age is not that of the run. */
#define LOOKED_AFTER "a machine has last looked after it"

/* NULL: the job is well. A run records its result before it releases its lock. */
static const char *trouble_of_job(const struct node *n, const struct value *record, bool of_cron)
{
	const struct core_last_run run = record->rare->run;
	const bool overdue = run.due_unix_s != 0 && n->unix_ms / 1000 >= run.due_unix_s;

	if (run.result == CORE_RUN_FAILED) {
		return "its last run failed";
	}
	if (run.result != CORE_RUN_RUNNING && of_cron) {
		return overdue ? "it has missed its time: " LOOKED_AFTER : NULL;
	}
	if (run.result != CORE_RUN_RUNNING) {
		return overdue ? "a whole period has passed without a run: the last one ended"
			       : NULL;
	}
	if (!holds_its_lock(n, record)) {
		return of_cron ? "its last run was lost, as when its machine dies: " LOOKED_AFTER
			       : "its last run was lost, as when its machine dies: it began";
	}
	if (overdue && of_cron) {
		return "a successful run is overdue, and one is under way: its record was written";
	}
	return overdue ? "a successful run is overdue: the present one began" : NULL;
}

/* The record of a failed cron job is also written later, but is due since the failure. */
static uint64_t trouble_unix_ms(const struct value *record, bool of_cron)
{
	const struct core_last_run run = record->rare->run;
	const uint64_t written_ms = record->mtime_ns / 1000000;

	if (of_cron && run.result == CORE_RUN_FAILED && run.due_unix_s != 0) {
		return MIN(written_ms, (uint64_t)run.due_unix_s * 1000);
	}
	return written_ms;
}

/* `name` is empty for a private directory. */
static void add_cron_mark(const struct problems *p, const struct value *v, struct core_name name)
{
	const struct cron_mark *mark = cron_mark_of(v);
	const struct problem found = {.what = mark->what, .name = name, .advice = mark->advice};
	const struct core_name machine = cron_current_machine(v, EXAMINED_MAX);
	char quoted[TRACE_NAME_BYTES(CORE_NAME_MAX)];

	if (name.len > 0 && machine.len > 0) {
		problems_add(p, found, "%s: that is the copy on %s", mark->text,
			trace_name(quoted, machine.bytes, machine.len));
	} else {
		problems_add(p, found, "%s", mark->text);
	}
}

/* The jobs in private directories have no name here, so the first one stands for all. */
static void find_periodic_jobs(const struct problems *p)
{
	const struct value *v = state_values_with_runs(p->node->state);
	bool has_private = false;
	char path[KEY_BYTES_MAX];

	for (size_t i = 0; i < EXAMINED_MAX && v != NULL; i++, v = v->rare->run_next) {
		const bool is_record = value_has_records(v->dir);
		const bool of_cron = cron_has_value(v, &(struct core_name){0});
		const char *trouble = is_record ? trouble_of_job(p->node, v, of_cron) : NULL;
		const bool differs = of_cron && v->rare->run.differs;
		struct core_name name = {0};

		if ((trouble == NULL && !differs) || (!key_is_public(v) && has_private)) {
			continue;
		}
		name = key_is_public(v) ? key_of_value(v, path) : name;
		has_private |= name.len == 0;
		if (trouble != NULL) {
			problems_add(p,
				(struct problem){
					.what = of_cron ? PROBLEM_CRON_JOB : PROBLEM_PERIODIC_JOB,
					.name = name},
				"%s %s ago", trouble,
				span_since(p->node, trouble_unix_ms(v, of_cron)).text);
		}
		if (differs && cron_mark_of(v) != NULL) {
			add_cron_mark(p, v, name);
		} else if (differs) {
			problems_add(p,
				(struct problem){.what = PROBLEM_CRON_SCHEDULE, .name = name},
				"its machines disagree about its schedule or its time zone");
		}
	}
	p->found->cut = p->found->cut || v != NULL;
}

void problems_find(const struct node *n, bool with_keys, struct turns *ret_found)
{
	struct problems p = {n, with_keys, ret_found};

	*ret_found = (struct turns){.cut = n->problems.cut};
	find_cluster(&p);
	find_conditions(&p);
	find_clocks(&p);
	settings_each_difference(n, add_setting, &p);
	find_tokens(&p);
	find_quotas(&p);
	find_stalls(&p);
	find_histories(&p);
	problems_find_queues(&p);
	find_periodic_jobs(&p);
	find_locks(&p);
	find_departures(&p);
}

void problems_fini(struct turns *found)
{
	for (size_t i = 0; i < found->n; i++) {
		free((void *)(uintptr_t)found->at[i].object);
	}
	turns_fini(found);
}
