/*
 * sync.c - nodes list their pops to the owners: when a view begins, and after a loss.
 *
 * Happy path: a view begins; every node sends every other one a list of its pops in the queues that
 * the other one owns now; an owner that has all lists, and has applied what their senders had
 * applied, knows all that is in flight, and gives out the rest.
 *
 * Failures: if a list does not come (its sender is behind, or the stream has broken), the owner
 * asks for it until it comes, or until the log ends the sender's session, which begins another
 * view. Meanwhile, only messages that were pushed in this view are given out. Frames that are lost
 * within a view are made up for by the next list: a node sends one SYNC_MS after its pops have
 * changed, and then less and less often while they wait; an owner asks for one if it has given a
 * message and has not seen it listed.
 *
 * Clients: a queue waits only for the lists of those that use it (core/state/uses.c). A client's
 * session begins no view, so an owner expects a new list from each incarnation by itself.
 *
 * A full list cancels the requests that do not wait. Their answers carry whole messages to a
 * client, which takes any time on a slow link. So a client's routine lists end before the first
 * such request, and a probe finds out whether that request or its answer was lost.
 */
#include <utlist.h>

#include "core/queues/internal.h"
#include "core/plant.h"

#define ASK_AGAIN_MS 200
/* A live node that has not sent its list by then is stopped, or cut off. */
#define LISTS_MS 200
/* If frames are lost with a stream, their pops wait for the next list. Streams seldom break, so
 * lists may be rare. */
#define SYNC_MS 1000
#define SYNC_MAX_MS 8000
#define AUDIT_MS 2000
#define NAMED_MAX 1024u /* pops of a list that name their workers: all would not fit a frame */
/* Sets the numbers of probes apart from those of count.c. */
#define PROBE_BIT (UINT64_C(1) << 63)

/* --- lists ---------------------------------------------------------------------------------- */

static bool is_listed(const struct core_pop *p)
{
	if (p->state == POP_ENDING && NODE_PLANTED(PLANT_QUEUE_ENDING_UNLISTED)) {
		return false;
	}
	return p->state != POP_LOST && p->state != POP_OVER;
}

static void list_pop(const struct node *n, struct core_pop *p, Wire__QueueHeldPop *w)
{
	wire__queue_held_pop__init(w);
	w->queue = p->queue;
	w->pop = p->number;
	w->reader = p->reader;
	w->ahead = p->ahead;
	w->done = p->deferred;
	w->awaits_log = p->for_lease || (p->state == POP_GIVEN && p->awaits_log);
	w->unseen = p->state >= POP_GIVEN && pop_is_unseen(p);
	if (p->state >= POP_GIVEN) {
		w->id = p->id;
		w->attempt = p->attempt;
		w->waited_ms = n->now_ms - p->given_ms;
	} else {
		w->waited_ms = n->now_ms - p->asked_ms;
	}
}

/* The first request to this owner that does not wait and has no answer yet, or NULL. */
static const struct core_pop *first_unanswered(const struct node *n, uint64_t owner)
{
	for (const struct core_pop *p = n->queues->pops_by_number; p != NULL; p = p->hh.next) {
		if (!p->wait && p->state == POP_WANTS && queue_owner(n, p->queue) == owner) {
			return p;
		}
	}
	return NULL;
}

/* List to `to` the pops of queues that it owns, even if there are none. `asked_ms`: as in
 * QueueHeld. The list says nothing about pops from `end` on; NULL: it is a full list. */
static void list_to(struct node *n, uint64_t to, uint64_t asked_ms, const struct core_pop *end)
{
	Wire__QueueHeld held = WIRE__QUEUE_HELD__INIT;
	Wire__QueueHeldPop *pops = xcalloc(n->queues->n_pops, sizeof *pops);
	Wire__QueueHeldPop **refs = xcalloc(n->queues->n_pops, sizeof(*refs));
	Wire__QueueWorker *workers = xcalloc(MIN(n->queues->n_pops, NAMED_MAX), sizeof *workers);
	struct core_pop *p;

	/* Requests that do not wait are not listed, but made again under new numbers: the owner may
	 * have answered them, which no log entry shows, and would take them for open ones. */
	if (end == NULL) {
		pops_ask_anew(n, to);
	}
	/* A new owner decides about retries as soon as it has the lists. */
	if (n->queues->view_new || asked_ms != 0) {
		counts_repeat_expected(n, to);
	}
	held.partial = end != NULL;
	held.last_pop = end != NULL ? end->number - 1 : n->queues->last_pop;
	/* Without a live lease, this node holds nothing: the list is empty. */
	for (p = node_lives(n) ? n->queues->pops_by_number : NULL; p != NULL; p = p->hh.next) {
		if (is_listed(p) && p->number <= held.last_pop && queue_owner(n, p->queue) == to) {
			list_pop(n, p, &pops[held.n_pops]);
			if (held.n_pops < NAMED_MAX) {
				pops[held.n_pops].worker =
					worker_to_wire(&p->worker, &workers[held.n_pops]);
			}
			refs[held.n_pops] = &pops[held.n_pops];
			held.n_pops++;
		}
	}
	held.epoch = state_epoch(n->state);
	/* An owner would take the pops in a predecessor's list of the same serial for listed. */
	n->queues->serial = MAX(n->queues->serial, n->lease.incarnation << 28);
	held.serial = ++n->queues->serial;
	held.index = state_index(n->state);
	held.pops = refs;
	held.tells_asked = true;
	held.tells_starts = true;
	held.can_await_log = true;
	held.asked_ms = asked_ms;
	lost_runs_list(n, to, &held);
	node_send_frame(n, to, WIRE_FRAME(QUEUE_HELD, queue_held, &held));
	free(held.lost);
	free(workers);
	free(refs);
	free(pops);
}

/* Owners of all releases answer a QueueCounts, and that answer passes no QueueGive. */
static void probe(struct node *n, uint64_t owner, const struct core_pop *p)
{
	Wire__QueueCounts w = WIRE__QUEUE_COUNTS__INIT;

	w.queue = p->queue;
	w.number = PROBE_BIT | p->number;
	node_send_frame(n, owner, WIRE_FRAME(QUEUE_COUNTS, queue_counts, &w));
}

void sync_counted(struct node *n, uint64_t from, const Wire__QueueCounts *w)
{
	const struct core_pop *p = n->o.client ? first_unanswered(n, from) : NULL;

	if (p != NULL && w->number == (PROBE_BIT | p->number)) {
		list_to(n, from, 0, NULL);
	}
}

static void list_routinely(struct node *n, uint64_t to, uint64_t asked_ms)
{
	const struct core_pop *end =
		n->o.client && !n->queues->view_new ? first_unanswered(n, to) : NULL;

	list_to(n, to, asked_ms, end);
	if (end != NULL) {
		probe(n, to, end);
	}
}

void sync_asked(struct node *n, uint64_t from, const Wire__QueueAsk *w)
{
	if (w->routine) {
		list_routinely(n, from, w->asked_ms);
	} else {
		list_to(n, from, w->asked_ms, NULL);
	}
}

static void list_to_all(struct node *n)
{
	for (const struct view_peer *peer = n->queues->peers; peer != NULL; peer = peer->hh.next) {
		if (peer->client_session == 0) {
			list_routinely(n, peer->node, 0);
		}
	}
	list_to(n, n->o.raft.id, 0, NULL);
}

void sync_soon(struct node *n)
{
	struct queues *q = n->queues;

	q->sync_wait_ms = SYNC_MS;
	if (q->sync_ms == 0 || q->sync_ms > n->now_ms + SYNC_MS) {
		q->sync_ms = n->now_ms + SYNC_MS;
	}
}

static void sync_due(struct node *n)
{
	struct queues *q = n->queues;

	list_to_all(n);
	q->sync_ms = q->n_pops > 0 ? n->now_ms + q->sync_wait_ms : 0;
	q->sync_wait_ms = MIN(2 * q->sync_wait_ms, SYNC_MAX_MS);
}

/* --- views ---------------------------------------------------------------------------------- */

struct view_peer *sync_peer(const struct node *n, uint64_t node)
{
	return TABLE_FIND(n->queues->peers, node);
}

static struct view_peer *peer_of(struct node *n, const struct session *s)
{
	struct view_peer *peer = sync_peer(n, s->node);

	if (peer == NULL) {
		peer = TABLE_NEW(n->queues->peers, node, s->node);
		peer->client_session = s->client ? s->id : 0;
		peer->incarnation = s->incarnation;
	}
	return peer;
}

/* The peer that has sent a frame. A client becomes one with its first frame. */
static struct view_peer *sender(struct node *n, uint64_t node)
{
	struct view_peer *peer = sync_peer(n, node);
	const struct session *s = peer == NULL ? state_session_of_node(n->state, node) : NULL;

	return s != NULL && s->client && node != n->o.raft.id ? peer_of(n, s) : peer;
}

static void set_awaited(struct node *n, struct view_peer *peer, bool awaited)
{
	if (awaited && !peer->awaited) {
		DL_APPEND(n->queues->awaited, peer);
	} else if (!awaited && peer->awaited) {
		DL_DELETE(n->queues->awaited, peer);
	}
	peer->awaited = awaited;
}

static void peer_free(struct node *n, struct view_peer *peer)
{
	set_awaited(n, peer, false);
	TABLE_DROP(n->queues->peers, peer);
}

void sync_fini(struct node *n)
{
	while (n->queues->peers != NULL) {
		peer_free(n, n->queues->peers);
	}
}

bool sync_has_listed(struct node *n, uint64_t node)
{
	const struct view_peer *peer = sender(n, node);

	return node == n->o.raft.id || (peer != NULL && peer->serial != 0 && !peer->unsure);
}

/* What a resumed session does not list goes back: its pops have higher numbers than the old ones.
 */
static void sync_client_changed(struct node *n, uint64_t node)
{
	const struct session *s = state_session_of_node(n->state, node);
	struct view_peer *peer = sync_peer(n, node);

	if (peer != NULL && (s == NULL || s->id != peer->client_session)) {
		owner_session_gone(n, node);
		peer_free(n, peer);
	} else if (peer != NULL && s->incarnation != peer->incarnation) {
		peer->incarnation = s->incarnation;
		peer->serial = 0;
	}
}

static bool has_returned(const struct node *n, const struct view_peer *peer)
{
	return peer != NULL && n->now_ms < peer->returned_until_ms;
}

/* A client that replaces its session uses no queue yet, but may have lost runs of any. So new
 * owners wait for its list during one TTL, in which the servers return from the same outage. */
void sync_client_event(struct node *n, const struct session *s, enum session_event what)
{
	struct queues *q = n->queues;

	sync_client_changed(n, s->node);
	if (what != SESSION_OPENED && uses_any(s->uses, USE_QUEUE)) {
		q->consumer_left_at = state_index(n->state);
	} else if (what == SESSION_OPENED && q->consumer_left_at == state_index(n->state) &&
		   !n->o.client) {
		peer_of(n, s)->returned_until_ms = n->now_ms + s->ttl_ms;
		set_awaited(n, peer_of(n, s), !q->rebuilt);
	}
}

void sync_restored(struct node *n)
{
	struct view_peer *peer, *next;

	HASH_ITER (hh, n->queues->peers, peer, next) {
		if (peer->client_session != 0) {
			sync_client_changed(n, peer->node);
		}
	}
}

static void renew_peers(struct node *n)
{
	struct view_peer *peer, *next;

	sync_restored(n);
	HASH_ITER (hh, n->queues->peers, peer, next) {
		peer->serial = 0;
		if (state_session_of_node(n->state, peer->node) == NULL) {
			peer_free(n, peer);
		}
	}
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (s->node != n->o.raft.id &&
			(!s->client || uses_any(s->uses, USE_QUEUE) ||
				has_returned(n, sync_peer(n, s->node))) &&
			!(s->client && n->o.client)) {
			set_awaited(n, peer_of(n, s), !n->o.client);
		}
	}
}

void sync_view_changed(struct node *n)
{
	struct queues *q = n->queues;

	renew_peers(n);
	q->last_pop = MAX(q->last_pop, node_first_number(n));
	q->epoch = state_epoch(n->state);
	q->view_ms = n->now_ms;
	q->rebuilt = false;
	q->overdue = false;
	q->barrier = 0;
	q->view_new = true;
}

static void ask(struct node *n, struct view_peer *peer)
{
	Wire__QueueAsk w = WIRE__QUEUE_ASK__INIT;

	peer->asked_ms = w.asked_ms = n->now_ms;
	w.routine = peer->client_session != 0 && sync_has_listed(n, peer->node);
	w.epoch = state_epoch(n->state);
	node_send_frame(n, peer->node, WIRE_FRAME(QUEUE_ASK, queue_ask, &w));
}

void sync_held(struct node *n, uint64_t from, const Wire__QueueHeld *held)
{
	struct view_peer *peer = sender(n, from);
	struct queues *q = n->queues;

	if (peer != NULL ? held->serial <= peer->serial : from != n->o.raft.id) {
		return;
	}
	if (held->partial && !sync_has_listed(n, from)) {
		return; /* requests may have been dropped: sync_tick() asks for a full list */
	}
	for (size_t i = 0; i < held->n_pops; i++) {
		owner_listed(n, from, held->pops[i], held);
	}
	owner_listed_all(n, from, held);
	for (size_t i = 0; i < held->n_lost; i++) {
		lost_run_adopt(n, from, held->lost[i]);
	}
	if (peer != NULL) {
		peer->serial = held->serial;
		peer->tells_starts = held->tells_starts;
		peer->can_await_log = held->can_await_log;
		/* A list that was not asked for since may have come by the former link. */
		peer->unsure &= held->asked_ms < peer->unsure_since_ms;
		q->barrier = MAX(
			q->barrier, peer->client_session == 0 || peer->awaited ? held->index : 0);
		set_awaited(n, peer, false);
	}
}

static bool is_past_barrier(const struct node *n)
{
	return state_index(n->state) >= n->queues->barrier || NODE_PLANTED(PLANT_QUEUE_NO_BARRIER);
}

bool sync_knows(const struct node *n, uint64_t queue)
{
	const struct view_peer *peer;

	if (n->queues->rebuilt) {
		return true;
	}
	DL_FOREACH (n->queues->awaited, peer) {
		const struct session *s = state_session(n->state, peer->client_session);

		if (s == NULL || has_returned(n, peer) ||
			uses_have(s->uses, USE_QUEUE, queue)) { /* NULL: a member */
			return false;
		}
	}
	return n->queues->awaited != NULL && !n->queues->view_new && node_lives(n) &&
	       is_past_barrier(n);
}

/* A client owns nothing, and lists its pops only once it has any. */
static void begin_view(struct node *n)
{
	struct view_peer *peer;

	machines_note_leased(n);
	if (node_uses_any(n, USE_QUEUE) || n->queues->pops_by_number != NULL) {
		list_to_all(n);
		n->queues->view_new = false;
	}
	DL_FOREACH (n->queues->awaited, peer) {
		ask(n, peer); /* a node that is behind lists by itself, later */
	}
}

void sync_turn(struct node *n)
{
	struct queues *q = n->queues;

	if (q->view_new) {
		begin_view(n);
	}
	if (q->rebuilt || !node_lives(n)) {
		return;
	}
	if (q->awaited == NULL && is_past_barrier(n)) {
		q->rebuilt = true;
		owner_rebuilt(n);
		return;
	}
	owner_partly_rebuilt(n);
	if (!q->overdue && n->now_ms >= q->view_ms + LISTS_MS) {
		q->overdue = true;
		owner_overdue(n);
	}
}

void queues_peer_up(struct node *n, uint64_t node)
{
	struct view_peer *peer = sync_peer(n, node);

	if (peer != NULL && n->lease.session != 0) {
		list_to(n, node, 0, NULL);
		ask(n, peer);
	}
	counts_peer_up(n, node);
	forwards_peer_up(n, node);
}

/* A member's list is the first frame on its new stream. A client's frames may come before it knows
 * of the loss: they wait for its list, or a later message could pass one that was lost. */
void queues_client_reconnected(struct node *n, uint64_t client)
{
	struct view_peer *peer = sync_peer(n, client);

	if (peer != NULL && n->lease.session != 0) {
		peer->unsure = true;
		peer->unsure_since_ms = n->now_ms;
		ask(n, peer);
	}
}

static void audit(struct node *n)
{
	struct queues *q = n->queues;

	if (n->now_ms < q->audit_ms) {
		return;
	}
	q->audit_ms = n->now_ms + AUDIT_MS;
	for (struct view_peer *peer = q->peers; peer != NULL; peer = peer->hh.next) {
		if (owner_doubts(n, peer->node, n->now_ms - MIN(AUDIT_MS, n->now_ms))) {
			ask(n, peer);
		}
	}
}

void sync_tick(struct node *n)
{
	struct queues *q = n->queues;

	if (n->lease.session == 0) {
		return;
	}
	for (struct view_peer *peer = q->peers; peer != NULL && !n->o.client;
		peer = peer->hh.next) {
		if ((peer->serial == 0 || peer->unsure) &&
			n->now_ms >= peer->asked_ms + ASK_AGAIN_MS) {
			ask(n, peer);
			node_waits_for(n, peer->node, peer->awaited ? q->view_ms : n->now_ms);
		}
	}
	if (q->sync_ms != 0 && n->now_ms >= q->sync_ms && node_lives(n)) {
		sync_due(n);
	}
	audit(n);
}
