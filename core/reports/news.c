/*
 * news.c - reports moments of a node's life as events.
 *
 * Events that come from the log have the log's time, the same on every node; events that the node
 * notices itself (a leader, its lease, its disk) have this node's time.
 */
#include "core/reports/news.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/lease_label.h"
#include "core/locks/locks.h"
#include "core/queues/queues.h"
#include "core/reports/acts/acts.h"
#include "core/reports/keys.h"
#include "core/state/access.h"
#include "core/state/leases/cluster_lease.h"

/* Queues that are compared when a view begins: there may be a million. */
#define QUEUES_MAX 10000
/* Names of lost locks in one event, which also has their total; and handovers in one view. */
#define NAMES_MAX 100
/* Waits in the event of a deadlock, which also has their total. */
#define WAITS_MAX 100

/* Holders in the event of a forced release, which also has their total. */
#define BROKEN_MAX 16

struct broken_holder {
	uint64_t session;
	struct core_task task;
};

struct news {
	struct events events;
	bool started;
	uint64_t leader; /* reported last */
	uint64_t term;
	uint64_t dropped;           /* locks lost by the session that is just ending */
	uint64_t known_index;       /* end of the log at the start: reported by former processes */
	uint64_t told_index;        /* readers were told all events up to here by the predecessor */
	struct raft_config members; /* last committed ones; owned */
	struct acts acts;
	struct audit_budget breaks, refusals, overdue, bursts;
	struct broken_holder broken[BROKEN_MAX]; /* by the command that is being applied */
	size_t n_broken;
	struct departure departures[NEWS_DEPARTURES];
};

const char *news_host(const struct node *n, uint64_t node)
{
	const char *host = node == n->o.raft.id ? n->o.host : state_member_host(n->state, node);

	for (size_t i = 0; i < NEWS_DEPARTURES && host[0] == '\0'; i++) {
		if (n->news->departures[i].node == node) {
			host = n->news->departures[i].host;
		}
	}
	return host;
}

static void put_host(const struct node *n, struct json *j, const char *field, uint64_t node)
{
	const char *host = news_host(n, node);

	if (host[0] != '\0') {
		json_bytes(j, field, host, strlen(host));
	}
}

/* Write "node", and "host" if it is known. `s` may be NULL. */
static void put_machine(struct json *j, const struct session *s)
{
	json_u64(j, "node", s == NULL ? 0 : s->node);
	if (s != NULL && s->host[0] != '\0') {
		json_bytes(j, "host", s->host, strlen(s->host));
	}
}

/* All users read events. */
static struct core_lock_path public_path(const struct node *n, const struct lock *l)
{
	return key_of_lock(n->state, (struct core_name){l->name, l->name_len}, false);
}

void news_lock(struct node *n, enum event_kind kind, const struct lock *l, const struct claim *c)
{
	if (events_watched(&n->news->events)) {
		const struct session *s = state_claimant(n->state, c->session);

		events_lock(&n->news->events, state_unix_ms(n->state), kind,
			s == NULL ? 0 : s->node, s == NULL ? "" : s->host, l,
			public_path(n, l).text, c);
	}
}

void news_local(struct node *n, enum event_kind kind, const struct lock *l, const struct claim *c)
{
	if (events_watched(&n->news->events)) {
		const struct session *s = state_session_of_node(n->state, n->o.raft.id);

		events_lock(&n->news->events, n->unix_ms, kind, n->o.raft.id,
			s == NULL ? "" : s->host, l, public_path(n, l).text, c);
	}
}

/* After the notice of a forced release, the holder has no choice. */
static bool is_given_back(const struct claim *c)
{
	return c->of->is_lease && claim_lease(c)->given_back && c->revoked == NULL;
}

/* The event of the session follows, with the number of its lost locks. */
void news_dropped(struct node *n, const struct lock *l, const struct claim *c)
{
	const enum event_kind of_holder = is_given_back(c) ? EVENT_RELEASED : EVENT_LOST;

	n->news->dropped += c->token != 0 && !c->of->is_lease;
	news_lock(n, c->token != 0 ? of_holder : EVENT_CANCELLED, l, c);
}

static const char *name_of(const struct core_token *t)
{
	return t != NULL ? t->name : "";
}

/* Has a former process of this node applied the entry? Its log has the line then. */
static bool is_replayed(const struct node *n)
{
	return state_index(n->state) <= n->news->known_index;
}

static struct core_author machine_with(const struct node *n, uint64_t node, const char *token)
{
	struct core_author a = {.node = node};

	(void)snprintf(a.host, sizeof a.host, "%s", state_member_host(n->state, node));
	(void)snprintf(a.token, sizeof a.token, "%s", token);
	return a;
}

static bool report_denied(
	struct node *n, uint64_t node, const char *token, const struct access *lacks)
{
	char text[RIGHTS_TEXT_BYTES];

	return audit_report(n, &n->news->events, &n->news->refusals,
		&(struct audit){"access.denied", "needs", {text, access_text(lacks, text)},
			.by = machine_with(n, node, token), .unix_ms = n->unix_ms});
}

bool news_denied(
	struct node *n, uint64_t client, const struct core_token *token, const struct access *lacks)
{
	return report_denied(n, client, name_of(token), lacks);
}

void core_report_denied(struct core *c, const char *token, const struct access *a)
{
	struct node *n = node_of_core(c);

	(void)report_denied(n, n->o.raft.id, token, a);
}

void core_report_break(struct core *c, struct core_name lock)
{
	struct node *n = node_of_core(c);

	(void)audit_report(n, &n->news->events, &n->news->breaks,
		&(struct audit){"lock.break_asked", "lock", lock, .of_lock = true,
			.by = author_of_call(n), .unix_ms = n->unix_ms});
}

void core_report_act(struct core *c, const char *event, const char *field, const char *text)
{
	struct node *n = node_of_core(c);

	(void)audit_report(n, &n->news->events, NULL,
		&(struct audit){event, field, {text, field != NULL ? strlen(text) : 0},
			.by = author_of_call(n), .unix_ms = n->unix_ms});
}

void news_overdue(struct node *n, uint64_t client)
{
	static const char why[] = "it keeps others waiting for longer than its --max-ttl";

	(void)audit_report(n, &n->news->events, &n->news->overdue,
		&(struct audit){"client.overdue", "why", {why, sizeof why - 1},
			.by = author_of_sender(n, client, NULL), .unix_ms = n->unix_ms});
}

/* Only servers know tokens, and see all commands. */
void news_applied(struct node *n, const struct applied_command *c)
{
	if (n->o.client) {
		return;
	}
	acts_note_notice(n, &n->news->acts, c);
	if (is_replayed(n)) {
		return;
	}
	if (c->status == ST_FORBIDDEN) {
		(void)news_denied(
			n, c->node, state_token(n->state, c->command->limited_by), c->lacks);
	}
	acts_applied(n, &n->news->events, &n->news->acts, c);
}

void news_broken(struct node *n, const struct lock *l, const struct claim *c)
{
	if (n->news->n_broken < BROKEN_MAX) {
		n->news->broken[n->news->n_broken++] =
			(struct broken_holder){c->session, lease_label_task(c)};
	}
	news_lock(n, EVENT_LOST, l, c);
}

static void put_broken(struct node *n, struct json *j)
{
	json_open(j, "holders", '[');
	while (n->news->n_broken > 0) {
		const struct broken_holder *h = &n->news->broken[--n->news->n_broken];

		json_open(j, NULL, '{');
		put_machine(j, state_claimant(n->state, h->session));
		json_u64(j, "pid", h->task.pid);
		json_bytes(j, "command", h->task.command,
			strnlen(h->task.command, sizeof h->task.command));
		json_close(j, '}');
	}
	json_close(j, ']');
}

void news_forced(struct node *n, const struct lock *l, const struct session *by, uint32_t uid,
	size_t holders)
{
	struct json *j = events_begin(&n->news->events, state_unix_ms(n->state), "lock.forced");
	struct audit a = {"lock.forced", "lock", {l->name, l->name_len}, .of_lock = true};

	json_bytes(j, "lock", l->name, l->name_len);
	key_add_lock_path(j, n->state, a.name, false);
	put_machine(j, by);
	if (!n->o.client) {
		a.by = acts_author_of_break(n, &n->news->acts, a.name, by->node);
		author_json(j, "author", &a.by);
	}
	if (a.by.token[0] != '\0' && a.by.node == by->node) {
		json_bytes(j, "token_name", a.by.token, strlen(a.by.token));
	}
	json_u64(j, "uid", uid);
	json_u64(j, "locks_lost", holders);
	put_broken(n, j);
	events_end(&n->news->events);
	if (!n->o.client && !is_replayed(n)) {
		(void)audit_log(n, &n->news->breaks, &a);
	}
}

static void tell_wait(const struct node *n, struct json *j, const struct deadlock_wait *w)
{
	const struct claim *c = w->wait;
	struct lease_label room;
	const char *command = lease_label_or_command(c, &room);

	json_open(j, NULL, '{');
	put_machine(j, state_claimant(n->state, c->session));
	json_u64(j, "pid", c->task.pid);
	json_u64(j, "tid", c->task.tid);
	json_bytes(j, "command", command, strlen(command));
	json_bytes(j, "lock", c->lock->name, c->lock->name_len);
	key_add_lock_path(j, n->state, (struct core_name){c->lock->name, c->lock->name_len}, false);
	json_string(j, "mode", c->shared ? "shared" : "exclusive");
	json_string(j, "kind", c->record ? "fcntl" : "flock");
	if (c->record) {
		json_u64(j, "start", claim_range(c).start);
		json_u64(j, "end", claim_range(c).end);
	}
	json_string(j, "behind", w->holder != NULL ? "holder" : "waiter");
	if (w->holder != NULL) {
		events_add_token(j, w->holder->token);
	}
	json_close(j, '}');
}

/* `ring` begins with the wait that closed the cycle; each wait is for the owner of the next one. */
void news_deadlock(struct node *n, const struct deadlock_wait *ring, size_t count, bool ends)
{
	struct json *j = events_begin(&n->news->events, state_unix_ms(n->state), "lock.deadlock");

	json_string(j, "answer", ends ? "EDEADLK" : "none");
	json_u64(j, "length", count);
	json_open(j, "cycle", '[');
	for (size_t i = 0; i < MIN(count, WAITS_MAX); i++) {
		tell_wait(n, j, &ring[i]);
	}
	json_close(j, ']');
	events_end(&n->news->events);
}

const struct departure *news_departures(const struct node *n)
{
	return n->news->departures;
}

static void note_departure(struct node *n, const struct session *s, bool opened)
{
	struct departure *all = n->news->departures, *oldest = all;

	for (struct departure *d = all; d < all + NEWS_DEPARTURES; d++) {
		d->unix_ms = strcmp(d->host, s->host) == 0 ? 0 : d->unix_ms;
		oldest = d->unix_ms < oldest->unix_ms ? d : oldest;
	}
	if (!opened && s->client && s->host[0] != '\0') {
		oldest->node = s->node;
		memcpy(oldest->host, s->host, sizeof oldest->host);
		oldest->unix_ms = state_unix_ms(n->state);
	}
}

/* Clients come and go by the thousand, and would push all else out of the recent events: their
 * events are kept only if locks were lost. */
void news_session(struct node *n, const struct session *s, enum session_event what)
{
	static const char *const names[2][2] = {
		{"session.ended", "session.open"}, {"client.left", "client.joined"}};
	const bool opened = what == SESSION_OPENED || what == SESSION_RESUMED;
	const bool other_client = s->client && s->node != n->o.raft.id;
	const bool kept = !other_client || n->news->dropped > 0;
	struct json *j;

	note_departure(n, s, what != SESSION_CLOSED && what != SESSION_EXPIRED);
	if (!kept && !events_watched(&n->news->events)) {
		return;
	}
	j = events_begin(&n->news->events, state_unix_ms(n->state), names[other_client][opened]);
	put_machine(j, s);
	json_u64(j, "session", s->id);
	if (opened) {
		json_bool(j, "resumed", what == SESSION_RESUMED);
	} else {
		json_string(j, "why", what == SESSION_EXPIRED ? "expired" : "closed");
	}
	if (what != SESSION_OPENED) {
		json_u64(j, "locks_lost", n->news->dropped);
	}
	n->news->dropped = 0;
	(kept ? events_end : events_end_live)(&n->news->events);
}

static void name_held(struct json *j, const struct session *s, uint64_t *held)
{
	const struct claim *c;

	for (c = s == NULL ? NULL : s->claims; c != NULL; c = c->session_next) {
		*held += c->token != 0;
		if (c->token != 0 && *held <= NAMES_MAX) {
			json_bytes(j, NULL, c->lock->name, c->lock->name_len);
		}
	}
}

/* Report the loss of this node's session as soon as the node notices, with the locks that the state
 * still has for it. */
void news_session_lost(struct node *n, uint64_t session, const char *why)
{
	const struct state *table = delegation_table(n);
	struct json *j = events_begin(&n->news->events, n->unix_ms, "session.lost");
	uint64_t held = 0;

	json_u64(j, "node", n->o.raft.id);
	json_u64(j, "session", session);
	json_string(j, "why", why);
	json_open(j, "locks", '[');
	name_held(j, state_session(n->state, session), &held);
	name_held(j, table == NULL ? NULL : state_session(table, session), &held);
	json_close(j, ']');
	json_u64(j, "locks_lost", held);
	put_host(n, j, "host", n->o.raft.id);
	events_end(&n->news->events);
}

void news_leader(struct node *n)
{
	struct news *w = n->news;
	uint64_t leader = node_leader(n);
	uint64_t term = node_term(n);
	struct json *j;

	if (leader == w->leader && (leader == 0 || term == w->term)) {
		return;
	}
	w->leader = leader;
	w->term = term;
	j = events_begin(&w->events, n->unix_ms, "leader.changed");
	json_u64(j, "leader", leader);
	json_u64(j, "term", term);
	put_host(n, j, "leader_host", leader);
	events_end(&w->events);
}

/* `by` NULL: this machine has not applied the entry of the change. */
static void tell_member(struct node *n, const char *event, const struct raft_server *s,
	const struct core_author *by)
{
	struct json *j = events_begin(&n->news->events, n->unix_ms, event);

	json_u64(j, "node", s->id);
	json_string(j, "addr", s->addr);
	json_bool(j, "voter", s->voter);
	put_host(n, j, "host", s->id);
	if (by != NULL && by->node != 0) {
		author_json(j, "author", by);
	}
	events_end(&n->news->events);
	if (by != NULL) {
		(void)audit_log(n, NULL,
			&(struct audit){event, "addr", {s->addr, strlen(s->addr)},
				.details = {{"member", .number = s->id}}, .by = *by});
	}
}

static void tell_changes(struct node *n, const struct raft_config *before,
	const struct raft_config *now, const struct core_author *by)
{
	for (size_t i = 0; i < now->n; i++) {
		const struct raft_server *s = &now->servers[i];
		const struct raft_server *old = raft_config_find(before, s->id);

		if (old == NULL) {
			tell_member(n, "member.added", s, by);
		} else if (s->voter && !old->voter) {
			tell_member(n, "member.promoted", s, by);
		} else if (!s->voter && old->voter) {
			tell_member(n, "member.demoted", s, by);
		}
		if (old != NULL && strcmp(s->addr, old->addr) != 0) {
			tell_member(n, "member.moved", s, NULL); /* the asked node has the author */
		}
	}
	for (size_t i = 0; i < before->n; i++) {
		if (raft_config_find(now, before->servers[i].id) == NULL) {
			tell_member(n, "member.removed", &before->servers[i], by);
		}
	}
}

static void know_members(struct node *n, const struct raft_config *now)
{
	raft_config_fini(&n->news->members);
	(void)raft_config_copy(now, &n->news->members); /* cannot fail: raft has checked it */
}

void news_members(struct node *n, uint64_t index, bool has_joined)
{
	const struct raft_config *now = raft_config_at(n->raft, index);

	if (has_joined && index > n->news->known_index) {
		const struct core_author by = acts_author_of_config(n, index);

		tell_changes(n, &n->news->members, now, &by);
	}
	know_members(n, now);
}

void news_client_members(struct node *n, bool first)
{
	if (!first) {
		tell_changes(n, &n->news->members, node_members(n), NULL);
	}
	know_members(n, node_members(n));
}

void news_low_space(struct node *n)
{
	struct json *j = events_begin(&n->news->events, n->unix_ms, "node.low_space");

	json_bool(j, "low", n->low_space);
	events_end(&n->news->events);
}

/* Report only dead letters, which somebody should look at. */
void news_queue(struct node *n, const struct queue_event *e)
{
	char id[24];
	struct json *j;

	if (e->kind != QUEUE_FAILED || !e->dead) {
		return;
	}
	j = events_begin(&n->news->events, state_unix_ms(n->state), "queue.dead_letter");
	json_bytes(j, "queue", e->queue->name, e->queue->name_len);
	json_u64(j, "id", e->public_id);
	(void)snprintf(id, sizeof id, "%" PRIu64, e->public_id);
	json_string(j, "id_string", id); /* it passes 2^53 after a restore */
	json_u64(j, "deliveries", e->attempt);
	events_end(&n->news->events);
}

void core_report_burst(
	struct core *c, uint64_t queue, const struct core_task *reader, uint64_t count)
{
	struct node *n = node_of_core(c);

	audit_burst(n, &n->news->events, &n->news->bursts, queue, reader, count);
}

void news_value(struct node *n, const struct value *name, bool gone)
{
	const struct value *v =
		name->rare->names != 0 ? state_value(n->state, name->rare->names) : name;
	char path[KEY_BYTES_MAX];
	char version[24];
	struct core_name key;
	struct json *j;

	if (!events_watched(&n->news->events) || !key_is_public(name)) {
		return;
	}
	key = key_of_value(name, path);
	j = events_begin(&n->news->events, state_unix_ms(n->state),
		gone ? "value.removed" : "value.changed");
	json_bytes(j, "key", key.bytes, key.len);
	if (!gone) {
		(void)snprintf(version, sizeof version, "%" PRIu64, value_version(v));
		json_string(j, "version", version); /* as in the API */
	}
	events_end_live(&n->news->events);
}

void news_handover(struct node *n)
{
	const struct queue *q = state_queues(n->state);
	size_t told = 0;

	for (size_t i = 0; i < QUEUES_MAX && told < NAMES_MAX && q != NULL; i++, q = q->next) {
		uint64_t from = ring_owner_of(&n->former_ring, q->serial);
		uint64_t to = queue_owner(n, q->serial);
		struct json *j;

		if (from == to || from == 0 || to == 0 || q->of != NULL) {
			continue;
		}
		j = events_begin(&n->news->events, state_unix_ms(n->state), "queue.handover");
		json_bytes(j, "queue", q->name, q->name_len);
		json_u64(j, "from", from);
		json_u64(j, "to", to);
		put_host(n, j, "from_host", from);
		put_host(n, j, "to_host", to);
		events_end(&n->news->events);
		told++;
	}
}

/* Events before the snapshot are not reported, but for changes of the members. */
void news_restored(struct node *n, bool has_joined)
{
	struct json *j = events_begin(&n->news->events, n->unix_ms, "node.restored");

	json_u64(j, "index", state_index(n->state));
	events_end(&n->news->events);
	if (has_joined) {
		tell_changes(n, &n->news->members, node_members(n), NULL);
	}
	know_members(n, node_members(n));
}

void news_init(struct node *n)
{
	n->news = xcalloc(1, sizeof *n->news);
}

void news_goes_on(struct node *n, uint64_t index)
{
	n->news->told_index = index;
}

void news_applies(struct node *n, uint64_t index)
{
	if (n->news->told_index != 0 && index > n->news->told_index) {
		n->news->told_index = 0;
		events_skip(&n->news->events);
	}
}

void news_begin(struct node *n, const struct raft_config *members)
{
	know_members(n, members);
	n->news->known_index = raft_last_index(n->raft);
}

void news_time(struct node *n)
{
	struct json *j;

	if (n->news->started) {
		return;
	}
	n->news->started = true;
	j = events_begin(&n->news->events, n->unix_ms, "node.started");
	json_u64(j, "node", n->o.raft.id);
	json_string(j, "version", n->o.version);
	put_host(n, j, "host", n->o.raft.id);
	events_end(&n->news->events);
}

void news_wake(struct node *n)
{
	events_wake(&n->news->events);
}

void news_fini(struct node *n)
{
	events_fini(&n->news->events);
	raft_config_fini(&n->news->members);
	free(n->news);
}

struct core_events *core_events_open(struct core *c, void (*wake)(void *arg), void *arg)
{
	return events_open(&node_of_core(c)->news->events, wake, arg);
}
