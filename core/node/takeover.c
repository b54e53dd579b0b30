/*
 * takeover.c - a running process hands the node over to a new one, which takes over the session
 * with all that it holds.
 *
 *   old process
 *     serves
 *       -- prepare --> gives back what only it knows
 *       -- front-ends stop --> the rest is decided --> written; or given up: serves on
 *   new process
 *     reads that
 *       -- caught up --> SessionOpen{takeover} -- applied --> serves
 *       -- the lease runs out, or the session has ended --> its holders are told
 *
 * The log has the session's claims, and the order of its waits. The old process adds what the log
 * does not know and the new one needs: which requests wait for which claim, which messages are in
 * hand, and the end of the lease. The new process relies on that lease, because the leader's timer
 * of the session runs on, whichever process the node has. Until the open is applied, the lease can
 * only run out: the new process then tells the holders, as the old one would have.
 *
 * If the old process was killed, left.c makes the same message (SavedNode) from its records. The
 * open then also has what the log may lack: holders of delegated locks, and releases.
 *
 * An open that takes over the session does not drop its claims, and the numbers of its commands go
 * on. So a claim is still known by the number of its acquire.
 */
#include <errno.h>

#include "core/cache/caches.h"
#include "core/locks/locks.h"
#include "core/node/internal.h"
#include "core/queues/queues.h"
#include "core/reports/news.h"

/* --- the old process -------------------------------------------------------------------------- */

void node_drain(struct node *n, bool on)
{
	n->draining = on;
	n->own->takeover.hurried = 0;
	drain_tick(n);
}

void drain_tick(struct node *n)
{
	if (!n->draining) {
		return;
	}
	locks_drain(n);
	caches_drain(n);
	node_leave_leadership(n);
}

/* Some commands wait for an urgent one, for up to a tick of the leader: submit one. */
static void hurry(struct node *n)
{
	Wire__QueueAck nothing = WIRE__QUEUE_ACK__INIT;

	if (!submit_is_under_way(n, n->own->takeover.hurried)) {
		n->own->takeover.hurried =
			submit_command(n, WIRE_COMMAND(QUEUE_ACK, queue_ack, &nothing), NULL);
	}
}

const char *node_drain_obstacle(struct node *n, bool stopped)
{
	const char *text;

	if (n->lease.state != LEASE_LIVE || n->stopping) {
		return "this node has no session now";
	}
	if (n->lease.end_ms < n->now_ms + n->o.ttl_ms * 2 / 3) { /* the new process needs time */
		return "the cluster does not answer";
	}
	if (members_lacking(n, WIRE_FORMAT_TAKEOVER) != 0) {
		return "a member of the cluster runs an older release, which cannot take part in "
		       "it";
	}
	if (node_leads_others(n)) {
		return "no other node takes over the leadership";
	}
	text = locks_drain_obstacle(n, stopped);
	text = text != NULL ? text : queues_drain_obstacle(n, stopped);
	text = text != NULL ? text : caches_drain_obstacle(n, stopped);
	if (stopped && (n->commands.sent != NULL || n->commands.decided != NULL ||
			       submit_is_under_way(n, UINT64_MAX))) {
		hurry(n);
		return "the cluster does not answer";
	}
	return text;
}

void node_save(const struct node *n, struct wire_buf *out)
{
	Wire__SavedNode w = WIRE__SAVED_NODE__INIT;
	size_t len;

	w.session = n->lease.session;
	w.incarnation = n->lease.incarnation;
	w.lease_end_ms = n->lease.end_ms;
	w.index = state_index(n->state);
	queues_relay_write(n, &w);
	caches_relay_write(n, &w);
	len = wire__saved_node__get_packed_size(&w);
	out->len = 0;
	(void)wire__saved_node__pack(&w, wire_buf_reserve(out, len)); /* returns `len` */
	out->len = len;
	queues_relay_written(&w);
	caches_relay_written(&w);
}

/* --- the new process -------------------------------------------------------------------------- */

int takeover_init(struct node *n, const struct node_start *start)
{
	if (start->relay_len == 0) {
		return 0;
	}
	n->own->takeover.from = wire__saved_node__unpack(NULL, start->relay_len, start->relay);
	if (n->own->takeover.from == NULL) {
		return -EBADMSG;
	}
	n->taking_over = true;
	news_goes_on(n, n->own->takeover.from->index);
	/* The holders are not orphans: their descriptors live on. */
	n->lease.own->no_orphans = true;
	caches_inherit_pages(n, n->own->takeover.from);
	return 0;
}

bool node_is_taking_over(const struct node *n)
{
	return n->taking_over;
}

static void end(struct node *n, const char *how)
{
	TRACE(&n->o.raft.trace, TRACE_INFO, "session.relay", "session=%" PRIu64 " how=%s",
		n->own->takeover.from->session, how);
	kept_holders_forget(n); /* they have kept their locks, or the front-end tells them */
	wire__saved_node__free_unpacked(TAKE(n->own->takeover.from), NULL);
}

static void succeed(struct node *n)
{
	const Wire__SavedNode *from = n->own->takeover.from;

	n->lease.end_ms = MAX(n->lease.end_ms, from->lease_end_ms);
	queues_inherit_pops(n, from);
	caches_inherit_losses(n, from);
	end(n, "taken-over");
	lease_live(n);
}

/* The holders are told that they have lost their locks. An open that is under way must not bring
 * the session back: the log may have it already, but this process does not know its nonce any
 * more, and replaces it by a session that has nothing. `resumes`: the next open takes up the
 * session as after a crash without notes: locks by name, and those of HTTP clients, stay. */
static void fail(struct node *n, const char *why, bool resumes)
{
	uint64_t session = n->own->takeover.from->session;

	if (n->lease.state == LEASE_OPENING) {
		n->lease.state = LEASE_NONE;
	}
	n->lease.own->nonce = 0;
	n->lease.own->resume = resumes;
	n->lease.lost_ms = n->now_ms;
	lease_warns_holders(n);
	n->env->keep_lost(n->env->ctx, !resumes);
	caches_inherit_losses(n, n->own->takeover.from);
	end(n, why);
	if (!resumes) {
		names_session_lost(n, session);
	}
	if (n->listener.session_lost != NULL) {
		n->listener.session_lost(n->listener.ctx);
	}
}

bool takeover_may_open(struct node *n)
{
	const Wire__SavedNode *from = n->own->takeover.from;

	if (from == NULL) {
		return true;
	}
	if (n->lease.own->log_end < from->session) {
		fail(n, "other-directory", false); /* at the same path */
		return false;
	}
	if (n->env->is_lost(n->env->ctx)) {
		fail(n, "holders-were-told", false); /* by the guard */
		return false;
	}
	/* A process that was killed could not ask that before. */
	if (from->crashed && members_lacking(n, WIRE_FORMAT_TAKEOVER) != 0) {
		fail(n, "older-member", true);
		return false;
	}
	return true;
}

void takeover_to_wire(const struct node *n, Wire__SessionOpen *open)
{
	const Wire__SavedNode *from = n->own->takeover.from;

	if (from != NULL) {
		open->takeover = true;
		open->crashed = from->crashed;
		open->returned = from->returned;
		open->n_returned = from->n_returned;
		open->released = from->released;
		open->n_released = from->n_released;
	}
}

void takeover_set_now(struct node *n)
{
	const Wire__SavedNode *from = n->own->takeover.from;

	if (from != NULL && n->now_ms >= from->lease_end_ms) {
		fail(n, "lease-ran-out", false);
	}
}

void takeover_shutdown(struct node *n)
{
	if (n->own->takeover.from != NULL) {
		fail(n, "clean-shutdown", false);
	}
}

/* The log, or a snapshot, says what became of this node's session. */
void takeover_session_event(struct node *n)
{
	const Wire__SavedNode *from = n->own->takeover.from;
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);

	if (from == NULL || state_index(n->state) <= from->incarnation) {
		return; /* this process reads what the former one had applied */
	}
	if (n->lease.session == from->session) {
		bool told = n->env->is_lost(n->env->ctx); /* succeed() clears it */

		succeed(n);
		if (told) { /* by the guard, meanwhile */
			lease_lose(n, "holders-were-told");
		}
	} else if (s == NULL || s->id != from->session) {
		fail(n, "ended-in-the-log", false);
	}
}

/* Programs wait for the session: open it as soon as that is possible, and not at the next tick. */
void takeover_turn(struct node *n)
{
	if (n->own->takeover.from != NULL && n->lease.state == LEASE_NONE) {
		lease_tick(n);
	}
}

/* At the end of a turn, when front-ends may ask. */
void takeover_answer(struct node *n)
{
	if (n->taking_over && n->own->takeover.from == NULL) {
		if (n->listener.taken_over != NULL) {
			n->listener.taken_over(n->listener.ctx);
		}
		n->taking_over = false;
	}
}

void node_takeover_end(struct node *n)
{
	queues_takeover_end(n);
}

void takeover_fini(struct node *n)
{
	wire__saved_node__free_unpacked(n->own->takeover.from, NULL); /* accepts NULL */
}
