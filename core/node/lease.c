/*
 * lease.c - this node's session, and the lease during which the node may rely on it.
 *
 *   NONE --caught up-----> OPENING --applied--> OPENED --first answer--> LIVE
 *     ^                                           |                       |
 *     +-------- ended in the log, or the lease ran out -------------------+
 *
 * The lease runs from the moment at which the node *sent* a keep-alive that was answered. The
 * leader's timer runs from the arrival of that keep-alive. A leader answers only after a heartbeat
 * round that began after the arrival, so any later leader is elected after that, and its timer
 * starts at its election. The lease is shorter than these timers by a margin. So the node knows for
 * the length of the margin that it has lost its locks before others can be granted them. (Gray and
 * Cheriton, "Leases", 1989. The clocks of two nodes may differ in rate by less than margin / TTL,
 * one in ten.)
 *
 * No command is sent before the session's opening is on this node's own disk (submit.c). So the
 * directory has lost entries if the log has commands of an incarnation that this process did not
 * open, and whose opening was not in the node's log when the process began.
 *
 * The clock is CLOCK_BOOTTIME, which goes on while the machine or the process sleeps.
 */
#include <utlist.h>

#include "include/coordfs/catch_up.h"
#include "core/cache/caches.h"
#include "core/locks/locks.h"
#include "core/node/internal.h"
#include "core/plant.h"
#include "core/queues/queues.h"
#include "core/reports/news.h"

/* Keep-alives per TTL: several may be lost, and a leader die, before the lease is in danger. */
#define KEEP_ALIVES_PER_TTL 10
/* Of a client that has nothing to lose: there may be thousands, and they cost their servers little
 * else. */
#define IDLE_KEEP_ALIVES_PER_TTL 4
#define OPEN_RETRY_MS 300
#define KEEP_ALIVE_MIN_MS 10
/* Arbitrary: a process that ends at a signal takes some milliseconds. */
#define WARNING_MAX_MS 500
/* The guard leaves so much time to this process to signal the holders itself. A tenth of the margin
 * at most: the rest is for clocks that differ, and for the holders to end. */
#define GRACE_MAX_MS 50

uint64_t lease_length_ms(uint64_t ttl_ms)
{
	return ttl_ms - MAX(ttl_ms / 10, 50);
}

static uint64_t margin_ms(const struct node *n)
{
	return n->o.ttl_ms - lease_length_ms(n->o.ttl_ms);
}

uint64_t lease_guard_ms(const struct node *n, uint64_t end_ms)
{
	return end_ms + MIN(n->o.ttl_ms / 100, GRACE_MAX_MS) +
	       (NODE_PLANTED(PLANT_GUARD_LATE) ? margin_ms(n) : 0);
}

/* The time between telling holders that they lose their locks and granting these to others. */
static uint64_t warning_ms(const struct node *n)
{
	return MIN(margin_ms(n), WARNING_MAX_MS);
}

/* The next open frees locks, so it waits until their holders have had time to end. */
static void lease_warns_holders(struct node *n)
{
	n->lease.own->warned_until_ms = n->now_ms + warning_ms(n);
}

/* --- the journal ------------------------------------------------------------------------------ */

bool node_is_lost(const struct node *n)
{
	return n->env->journal.is_lost(n->env->journal.ctx);
}

void node_set_lost(struct node *n, bool lost)
{
	n->env->journal.set_lost(n->env->journal.ctx, lost);
}

/* Call this whenever the lease has changed, before anything relies on it. */
static void save_lease(struct node *n)
{
	struct journal_lease *s = &n->lease.saved;

	s->session = n->lease.session;
	s->incarnation = n->lease.incarnation;
	s->end_ms = node_lease_end(n);
	if (s->end_ms != 0) {
		s->guard_ms = lease_guard_ms(n, s->end_ms);
	}
	if (n->listener.cache_drop != NULL) { /* else there is no mount */
		s->pages_ms = MAX(s->pages_ms, s->end_ms);
	}
	n->env->journal.set_lease(n->env->journal.ctx, s);
}

static void orphan_add(
	struct orphan **list, const struct core_task *task, const struct core_task *opener)
{
	struct orphan *o = xmemdup(&(struct orphan){*task, *opener}, sizeof *o);

	LL_PREPEND(*list, o);
}

void lease_inherit(struct node *n, const struct predecessor *p)
{
	struct lease *l = &n->lease;

	l->own->resume = p->takeover || !node_is_lost(n);
	l->own->no_orphans = p->takeover || p->rebooted;
	l->saved = p->lease;
	for (size_t i = 0; i < p->n_holders; i++) {
		orphan_add(&l->own->unlogged, &p->holders[i].task, &p->holders[i].opener);
	}
	if (!p->takeover) {
		/* Descriptors on the dead mount go on reading its pages. */
		if (!NODE_PLANTED(PLANT_DEAD_MOUNT_IGNORED)) {
			l->saved.dead_pages_ms = MAX(l->saved.dead_pages_ms, l->saved.pages_ms);
		}
		save_lease(n);
	}
}

/* An open that is under way must not bring the session back: the log may have it already, but this
 * process forgets its nonce, and replaces it by one that has nothing. */
void lease_disown(struct node *n, bool resumes)
{
	struct lease *l = &n->lease;

	l->state = l->state == LEASE_OPENING ? LEASE_NONE : l->state;
	l->own->nonce = 0;
	l->own->resume = resumes;
	l->lost_ms = n->now_ms;
	lease_warns_holders(n);
	node_set_lost(n, !resumes);
	save_lease(n);
}

/* --- the session ------------------------------------------------------------------------------ */

static void report_orphans(struct node *n, struct orphan **list)
{
	for (const struct orphan *o = *list; o != NULL; o = o->next) {
		NOTIFY(n->listener, orphan, &o->task, &o->opener);
	}
	LIST_FREE(*list);
}

/* End the session here: what this process held or had under way is void. */
static void lose(struct node *n, const char *why)
{
	struct lease *l = &n->lease;
	bool held = l->state == LEASE_LIVE;
	uint64_t session = l->session;
	CLEANUP(freep) char *lag = lag_text(&n->own->lag, n);

	TRACE(&n->o.raft.trace, TRACE_WARN, "session.lost", "session=%" PRIu64 " why=%s %s",
		l->session, why, lag);
	news_session_lost(n, l->session, why);
	node_set_lost(n, true); /* its holders are signalled before the log has its end */
	l->state = LEASE_NONE;
	l->session = 0;
	l->incarnation = 0;
	l->own->present = 0;
	l->own->resume = false;
	l->end_ms = 0;
	l->lost_ms = n->now_ms;
	l->own->nonce = 0;
	l->own->sent_ms = 0;
	submit_drop_all(n);
	commands_session_lost(n);
	locks_session_lost(n);
	queues_session_lost(n);
	caches_session_lost(n);
	if (held) {
		NOTIFY(n->listener, session_lost);
	}
	/* Last: a maker may end at its signal, and the front-end finds the processes that inherited
	 * a flock from it only while it lives. */
	names_session_lost(n, session);
	save_lease(n);
}

/* The cluster has not ended the session yet. The next open frees its locks, so that waits until
 * their holders have had time to end. */
void lease_lose(struct node *n, const char *why)
{
	lease_warns_holders(n);
	lose(n, why);
}

void lease_set_now(struct node *n)
{
	struct lease *l = &n->lease;

	if (l->state == LEASE_LIVE && n->now_ms >= l->end_ms && !NODE_PLANTED(PLANT_NO_FAILSTOP)) {
		lease_lose(n, "lease-ran-out");
	}
}

/* A member before 0.5.0 would stop at this node's open, and the cluster may need its vote. Its
 * session also outlives a stop of all nodes, by one TTL. */
static bool meets_older_member(struct node *n)
{
	if (state_format(n->state) >= WIRE_FORMAT_OLDEST_PEER) {
		return false;
	}
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (s->client || s->node == n->o.raft.id ||
			state_member_applies(n->state, s->node) >= WIRE_FORMAT_OLDEST_PEER) {
			continue;
		}
		if (n->lease.own->older_session != s->id) {
			n->lease.own->older_session = s->id;
			TRACE(&n->o.raft.trace, TRACE_WARN, "session.older_member",
				"member=%" PRIu64
				" text=\"this node waits until the session of that "
				"member has ended, as its release is older than 0.5.0. If it still "
				"runs, " WIRE_UPGRADE_ADVICE "\"",
				s->node);
		}
		return true;
	}
	return false;
}

static void send_open(struct node *n)
{
	struct lease *l = &n->lease;
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	const struct session *live = state_session_of_node(n->state, n->o.raft.id);

	if (meets_older_member(n) || !takeover_may_open(n)) {
		return;
	}
	if (l->own->nonce == 0) {
		l->own->nonce = node_draw(n);
		l->own->resume = l->own->resume && !node_is_lost(n);
	}
	open.node = n->o.raft.id;
	open.nonce = l->own->nonce;
	open.ttl_ms = n->o.ttl_ms;
	open.resume = l->own->resume;
	open.weight = n->o.weight;
	open.client = n->o.client;
	open.owns_nothing = n->o.weight == 0;
	open.host = (char *)(uintptr_t)n->o.host; /* packing only reads it */
	open.replaces = l->predecessor = live == NULL ? 0 : live->incarnation;
	open.uuid.data = n->o.uuid;
	open.uuid.len = sizeof n->o.uuid;
	if (live != NULL && (l->own->resume || caches_have_old_pages(n)) &&
		!NODE_PLANTED(PLANT_TAKEOVER_SHORTENS_TTL)) {
		/* A lease that is taken over relies on the former TTL, and so do clients of the
		 * HTTP API, and the pages of a dead mount. */
		open.ttl_ms = MAX(open.ttl_ms, live->ttl_ms);
	}
	if (l->own->resume) {
		takeover_to_wire(n, &open);
	}
	command.format = WIRE_FORMAT_OLDEST_PEER;
	command.applies = WIRE_FORMAT_NEWEST;
	command.op_case = WIRE__COMMAND__OP_SESSION_OPEN;
	command.session_open = &open;
	if (submit_unsequenced(n, &command)) {
		l->state = LEASE_OPENING;
		l->own->sent_ms = n->now_ms;
		l->own->leader = node_leader(n);
	}
}

/* Does this node still lack entries that were committed when it heard of the leader? Then it opens
 * no session: it would be part of the view before it has applied that, and nodes that ask it as the
 * owner or a holder of messages would wait until it has caught up. */
static bool is_behind(struct node *n)
{
	struct lease *l = &n->lease;

	if (n->o.client) {
		return !n->link.synced; /* the snapshot has all that was committed before the link
					 */
	}
	if (l->own->present == 0) {
		l->own->present = raft_leader_told(n->raft);
	}
	return l->own->present == 0 || raft_applied(n->raft) < l->own->present;
}

static void send_keep_alive(struct node *n)
{
	struct lease *l = &n->lease;
	uint64_t leader = node_leader(n);
	Wire__KeepAlive ka = WIRE__KEEP_ALIVE__INIT;

	if (leader == 0) {
		return;
	}
	l->own->sent_ms = n->now_ms;
	l->own->leader = leader;
	l->own->serial++;
	l->own->serial_sent_ms[l->own->serial % LEASE_SERIALS] = n->now_ms;
	ka.session = l->session;
	ka.incarnation = l->incarnation;
	ka.serial = l->own->serial;
	ka.clock_ahead_ms = cluster_clock_wrong_ms(n);
	if (n->o.client) {
		client_add_settled(n, &ka);
	}
	node_send_frame(n, leader, WIRE_FRAME(KEEP_ALIVE, keep_alive, &ka));
}

uint64_t lease_interval_ms(const struct node *n)
{
	return MAX(n->o.ttl_ms / KEEP_ALIVES_PER_TTL, KEEP_ALIVE_MIN_MS);
}

bool lease_protects_nothing(const struct node *n)
{
	const struct session *s = state_session(n->state, n->lease.session);

	return s == NULL || (!n->draining && s->n_claims == 0 && s->n_delegations == 0 &&
				    !queues_have_in_flight(n) && !caches_dirty(n));
}

bool lease_is_idle(const struct node *n)
{
	return n->o.client && node_lives(n) && n->lease.own->answered == n->lease.own->serial &&
	       lease_protects_nothing(n);
}

static void keep_alive_if_due(struct node *n)
{
	struct lease *l = &n->lease;
	uint64_t every =
		lease_is_idle(n) ? n->o.ttl_ms / IDLE_KEEP_ALIVES_PER_TTL : lease_interval_ms(n);

	if (l->own->asked > l->own->answered) {
		every = MIN(
			every, n->o.raft.heartbeat_ms); /* a new leader has dropped the question */
	}
	if (n->now_ms >= l->own->sent_ms + every || l->own->leader != node_leader(n)) {
		send_keep_alive(n);
	}
}

/* --- the holders of the predecessor -------------------------------------------------------- */

/* Does the open that takes up the session free this claim? Clients of the HTTP API and locks by
 * name keep theirs. */
static bool is_lost_by_open(const struct claim *c)
{
	return c->token != 0 && !c->name && c->lease_ms == 0;
}

static void warn_orphans(struct node *n)
{
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);
	bool any = n->lease.own->unlogged != NULL;

	if (s == NULL) {
		n->lease.saved.dead_pages_ms = 0; /* all leases of this node are over */
	}
	for (const struct claim *c = s == NULL ? NULL : s->claims; c != NULL; c = c->session_next) {
		if (is_lost_by_open(c)) {
			any = true;
			NOTIFY(n->listener, orphan, &c->task, &c->opener);
		}
	}
	report_orphans(n, &n->lease.own->unlogged);
	n->lease.own->warned_index = state_index(n->state);
	n->lease.own->warned_until_ms = n->now_ms + (any ? warning_ms(n) : 0);
}

/* Warn the lock holders of the predecessor, once, when all of them are known. Returns true when
 * their time to end is over, or if there are none.
 *
 * When this process resumes or ends the session of a predecessor, the log releases that
 * process's locks and grants them to others at once. Programs that held them may still run. So this
 * node tells the front-end to signal them first, and gives them the length of the margin to end, as
 * when a lease runs out. It knows all of them when it has caught up with the leader and has applied
 * an entry of the leader's term: everything that the predecessor can have seen is before that
 * entry. */
static bool warn_holders(struct node *n)
{
	struct lease *l = &n->lease;
	bool has_predecessor = !l->own->no_orphans && l->opened == 0 && l->own->log_end != 0;

	if (has_predecessor && l->own->warned_until_ms == 0 &&
		!NODE_PLANTED(PLANT_RESUME_UNWARNED)) {
		if (is_behind(n) || (!n->o.client && raft_term_at(n->raft, raft_applied(n->raft)) !=
							     raft_term(n->raft))) {
			return false;
		}
		warn_orphans(n);
	}
	return n->now_ms >= l->own->warned_until_ms;
}

void lease_tick(struct node *n)
{
	struct lease *l = &n->lease;

	switch (l->state) {
	case LEASE_NONE:
		if (!is_behind(n) && warn_holders(n)) {
			send_open(n);
		}
		break;
	case LEASE_OPENING:
		if (n->now_ms >= l->own->sent_ms + OPEN_RETRY_MS ||
			l->own->leader != node_leader(n)) {
			send_open(n);
		}
		break;
	case LEASE_OPENED:
	case LEASE_LIVE:
		keep_alive_if_due(n);
		break;
	case LEASE_CLOSED:
		break;
	}
}

void lease_resend(struct node *n)
{
	if (n->lease.state == LEASE_OPENING) {
		send_open(n);
	} else if (n->lease.session != 0) {
		send_keep_alive(n);
	}
}

void lease_leader_changed(struct node *n)
{
	if (node_leader(n) != 0 && node_leader(n) != n->lease.own->leader) {
		lease_tick(n);
	}
}

/* A question is a keep-alive. One is under way at a time, and all callers that ask meanwhile share
 * the next one. If it is lost, the answer to a later keep-alive counts. */
uint64_t lease_ask(struct node *n)
{
	struct lease *l = &n->lease;

	l->own->asked = l->own->serial + 1;
	if (l->own->answered == l->own->serial) {
		send_keep_alive(n);
	}
	return l->own->asked;
}

bool lease_told(const struct node *n, uint64_t question, uint64_t *ret_index)
{
	if (n->lease.own->answered < question) {
		return false;
	}
	*ret_index = n->lease.own->committed;
	return true;
}

static void answered(struct node *n, const Wire__KeepAliveAck *ack)
{
	struct lease *l = &n->lease;

	if (ack->serial > l->own->answered) {
		l->own->answered = ack->serial;
		l->own->committed = ack->index;
	}
	if (l->own->asked > l->own->serial) {
		send_keep_alive(n);
	}
}

uint64_t core_timeo_ms(struct core *c)
{
	return node_of_core(c)->o.timeo_ms;
}

void lease_live(struct node *n)
{
	n->lease.own->resume = false;
	n->lease.state = LEASE_LIVE;
	save_lease(n);
	node_set_lost(n, n->stopping);
	TRACE(&n->o.raft.trace, TRACE_INFO, "session.live", "session=%" PRIu64, n->lease.session);
	takeover_session_live(n);
	locks_session_live(n);
	makers_session_live(n);
}

void lease_ack(struct node *n, const Wire__KeepAliveAck *ack)
{
	struct lease *l = &n->lease;
	uint64_t from;

	if (l->session == 0 || ack->session != l->session || ack->incarnation != l->incarnation) {
		return;
	}
	if (ack->gone) {
		lose(n, "ended-by-the-cluster");
		return;
	}
	if (ack->serial == 0 || ack->serial > l->own->serial ||
		ack->serial + LEASE_SERIALS <= l->own->serial) {
		return; /* too old to remember when it was sent */
	}
	from = l->own->serial_sent_ms[ack->serial % LEASE_SERIALS];
	lag_round_trip(&n->own->lag, n->now_ms - from);
	if (ack->serial > l->own->answered && !node_leads(n)) {
		cluster_clock_ack(n, ack, from);
	}
	if (NODE_PLANTED(PLANT_LEASE_FROM_RECEIVE)) {
		from = n->now_ms;
	}
	l->heard_ms = MAX(l->heard_ms, from);
	l->end_ms = MAX(l->end_ms, from + lease_length_ms(n->o.ttl_ms));
	if (l->state == LEASE_OPENED && n->now_ms < l->end_ms) {
		/* The guard of the predecessor has gone on until now. */
		if (l->own->resume && !n->stopping && node_is_lost(n)) {
			lease_lose(n, "holders-were-told");
			return;
		}
		lease_live(n);
	} else if (l->state == LEASE_LIVE) {
		save_lease(n);
	}
	answered(n, ack);
}

static void opened(struct node *n, const struct session *s)
{
	struct lease *l = &n->lease;

	l->state = LEASE_OPENED;
	l->session = s->id;
	l->incarnation = l->opened = s->incarnation;
	l->end_ms = 0;
	l->own->serial = l->own->answered = l->own->asked = 0;
	submit_begin(n, s->last_seq);
	takeover_session_opened(n);
	report_orphans(n, &l->own->unlogged);
	TRACE(&n->o.raft.trace, TRACE_INFO, "session.open",
		"session=%" PRIu64 " incarnation=%" PRIu64, s->id, s->incarnation);
	send_keep_alive(n);
}

void lease_session_event(struct node *n, const struct session *s, enum session_event what)
{
	struct lease *l = &n->lease;

	if (s->node != n->o.raft.id) {
		return;
	}
	switch (what) {
	case SESSION_OPENED:
	case SESSION_RESUMED:
		if (l->state == LEASE_OPENING && s->nonce == l->own->nonce) {
			report_orphans(n, &l->own->orphans);
			opened(n, s);
		} else if (l->session == s->id) {
			lose(n, "taken-up-by-another-process");
		}
		if (s->incarnation > l->own->log_end && s->incarnation != l->opened) {
			l->own->unknown = s->incarnation;
		}
		LIST_FREE(l->own->orphans);
		break;
	case SESSION_CLOSED:
	case SESSION_EXPIRED:
		if (l->session == s->id) {
			lose(n, "ended-in-the-log");
		}
		report_orphans(n, &l->own->orphans);
		break;
	}
}

/* Do the entries that are applied now tell what happened to this node's session after a former
 * process had ended? */
static bool is_of_predecessor(const struct node *n)
{
	const struct lease *l = &n->lease;

	return l->opened == 0 && !l->own->no_orphans &&
	       (l->state == LEASE_OPENING ||
		       (l->state == LEASE_NONE && state_index(n->state) > l->own->log_end));
}

void lease_dropped(struct node *n, const struct claim *claim)
{
	const struct session *s = state_session(n->state, claim->session);

	if (!is_of_predecessor(n) || s == NULL || s->node != n->o.raft.id || claim->token == 0) {
		return;
	}
	if (claim->name && n->lease.own->resume) {
		return; /* its creator never learned that it has the lock */
	}
	if (n->lease.own->warned_until_ms != 0 && is_lost_by_open(claim) &&
		claim->token >> LOCK_TOKEN_SHIFT <= n->lease.own->warned_index) {
		return; /* its holder was warned before */
	}
	orphan_add(&n->lease.own->orphans, &claim->task, &claim->opener);
}

#define LOST_LIFE "what it did before this start"

void lease_result(struct node *n, uint64_t incarnation)
{
	if (n->lease.own->unknown != 0 && incarnation == n->lease.own->unknown) {
		node_forgot(n, LOST_LIFE);
	}
}

/* A leader's snapshot has replaced the state: was our session opened or ended in it? */
void lease_restored(struct node *n)
{
	struct lease *l = &n->lease;
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);

	if (l->state == LEASE_OPENING && s != NULL && s->nonce == l->own->nonce) {
		opened(n, s);
		return;
	}
	if (s != NULL && s->incarnation > l->own->log_end && s->incarnation != l->opened &&
		s->last_seq > s->began_seq) {
		node_forgot(n, LOST_LIFE);
		return;
	}
	if (l->session != 0 &&
		(s == NULL || s->id != l->session || s->incarnation != l->incarnation)) {
		lose(n, "ended-in-a-snapshot");
	}
}

static bool holds_anything(const struct node *n, const struct session *s)
{
	const struct claim *c = s == NULL ? NULL : s->claims;

	while (c != NULL && c->token == 0) {
		c = c->session_next;
	}
	return (node_members(n)->n > 1 ||
		       state_n_clients(n->state) > 0) && /* else no other node can get the lock */
	       (c != NULL || locks_held_unlogged(n));
}

void lease_close(struct node *n)
{
	struct lease *l = &n->lease;
	Wire__SessionEnd end = WIRE__SESSION_END__INIT;
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);

	if (l->session != 0) {
		l->own->warned_until_ms = n->now_ms + (holds_anything(n, s) ? warning_ms(n) : 0);
		lose(n, "clean-shutdown");
	}
	l->state = LEASE_CLOSED;
	if (s == NULL || !warn_holders(n) || caches_have_old_pages(n)) {
		return; /* the next tick of the shutdown tries again */
	}
	end.session = s->id;
	end.incarnation = s->incarnation;
	/* The next tick of the shutdown sends it again. */
	(void)submit_unsequenced(n, WIRE_COMMAND(SESSION_END, session_end, &end));
}

void lease_fini(struct node *n)
{
	LIST_FREE(n->lease.own->orphans);
	LIST_FREE(n->lease.own->unlogged);
}
