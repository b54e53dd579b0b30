/*
 * queues.c - passes events, frames and turns on to the other files of queues/: see internal.h.
 */
#include "core/queues/internal.h"
#include "core/state/work.h"
#include "core/store/store.h"
#include "core/plant.h"

void queues_init(struct node *n)
{
	n->queues = xcalloc(1, sizeof *n->queues);
}

uint64_t queue_owner(const struct node *n, uint64_t queue)
{
	return ring_owner_of(&n->ring, queue);
}

void queues_event(struct node *n, const struct queue_event *e)
{
	store_event(n, e);
	owner_event(n, e);
	timers_event(n, e);
	watches_event(n, e);
	confirmations_event(n, e);
	if (e->kind == QUEUE_REMOVED) {
		pops_queue_removed(n, e->queue->serial);
	} else if (e->kind == QUEUE_FAILED) {
		pops_failed(n, e);
	} else if (e->kind == QUEUE_LEFT && n->o.client) {
		pops_removed(n, e);
	} else if (e->kind == QUEUE_CHANGED && e->n > 0 && !n->o.client) {
		TRACE(&n->o.raft.trace, TRACE_WARN, "backlog.skipped",
			"queue=%" PRIu64 " messages=%" PRIu64, e->queue->serial, (uint64_t)e->n);
	}
	if (e->kind != QUEUE_PUSHED && e->kind != QUEUE_CREATED) {
		queue_ops_room(n);
	}
	NOTIFY(n->listener, queue_changed,
		e->queue->of != NULL ? e->queue->of->serial : e->queue->serial);
}

void queues_view_changed(struct node *n)
{
	owner_view_changed(n);
	timers_view_changed(n);
	sync_view_changed(n);
}

/* A process that has taken over all that the session had will list its pops. */
static bool has_lost_pops(const struct session *s, enum session_event what)
{
	return what != SESSION_OPENED && !(what == SESSION_RESUMED && s->takeover);
}

void queues_session_event(struct node *n, const struct session *s, enum session_event what)
{
	if (s->node == n->o.raft.id) {
		owner_forget_all(n); /* our session has begun or ended */
		timers_forget_all(n);
	} else if (has_lost_pops(s, what)) {
		owner_session_gone(n, s->node);
	}
	if (what != SESSION_OPENED && node_leads(n)) {
		sweep_soon(n); /* the former process may have left things in the store */
	}
	queues_view_changed(n);
}

void queues_client_event(struct node *n, const struct session *s, enum session_event what)
{
	if (has_lost_pops(s, what) && sync_peer(n, s->node) != NULL) {
		owner_session_gone(n, s->node);
	}
	sync_client_event(n, s, what);
}

void queues_session_lost(struct node *n)
{
	sweep_stop(n);
	owner_forget_all(n);
	timers_forget_all(n);
	queue_ops_session_lost(n);
	lost_runs_note(n);
	pops_session_lost(n);
	forwards_give_up(n);
}

void queues_restored(struct node *n)
{
	sweep_stop(n);
	queue_ops_room(n);
	pops_restored(n);
	confirmations_restored(n);
	core_watches_wake_all(&n->queues->watches);
	timers_forget_all(n);
	if (state_epoch(n->state) == n->queues->epoch) {
		owner_restored(n); /* same view: what this owner gave is still in flight */
		sync_restored(n);
	} else {
		owner_forget_all(n);
		sync_view_changed(n);
	}
}

void queues_frame(struct node *n, uint64_t from, const Wire__Frame *f)
{
	uint64_t epoch = state_epoch(n->state);

	if (f->body_case == WIRE__FRAME__BODY_QUEUE_RECEIPT) {
		forwards_receipt(n, from, f->queue_receipt);
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_RECEIPT_RESULT) {
		forwards_result(n, from, f->queue_receipt_result);
	}
	if (n->lease.session == 0) {
		return; /* our session is lost, even if the log has not ended it yet */
	}
	if (f->body_case == WIRE__FRAME__BODY_QUEUE_WANT && f->queue_want->epoch == epoch) {
		if (sync_has_listed(n, from)) { /* else the list that is to come has the pop */
			owner_want(n, from, f->queue_want);
		}
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_GIVE &&
		   (f->queue_give->epoch == epoch || NODE_PLANTED(PLANT_QUEUE_OLD_VIEW))) {
		pops_given(n, from, f->queue_give);
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_RETURN &&
		   f->queue_return->epoch == epoch) {
		owner_return(n, from, f->queue_return);
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_ASK && f->queue_ask->epoch == epoch) {
		sync_asked(n, from, f->queue_ask);
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_HELD && f->queue_held->epoch == epoch) {
		sync_held(n, from, f->queue_held);
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_COUNTS) {
		counts_frame(n, from, f->queue_counts);
		sync_counted(n, from, f->queue_counts);
	} /* else of another view: a node that is behind asks or lists again when it catches up */
}

bool queues_have_in_flight(const struct node *n)
{
	const struct core_pop *p = n->queues->pops;

	while (p != NULL && p->state <= POP_WANTS) {
		p = p->next;
	}
	return p != NULL || n->queues->endings != NULL;
}

void queues_tick(struct node *n)
{
	queue_ops_tick(n);
	pops_tick(n);
	lost_runs_tick(n);
	acks_tick(n);
	confirmations_tick(n);
	owner_tick(n);
	timers_tick(n);
	sync_tick(n);
	looks_tick(n);
	counts_tick(n);
	forwards_tick(n);
	leased_tick(n);
	finish_tick(n);
}

bool queues_slice_is_over(const struct node *n, uint64_t bytes)
{
	return bytes >= WORK_MESSAGE_BYTES * n->o.work_slice;
}

void queues_begin_turn(struct node *n)
{
	n->queues->given_bytes = n->queues->taken_bytes = 0;
}

bool queues_want_turn(const struct node *n)
{
	return queues_slice_is_over(n, MAX(n->queues->given_bytes, n->queues->taken_bytes));
}

void queues_turn(struct node *n)
{
	if (n->lease.session == 0) {
		return;
	}
	sync_turn(n);
	queue_ops_live(n);
	pops_return(n); /* first: the owner must not give messages to pops that are over */
	owner_turn(n);  /* before pops_turn(): a pop may ask for a message that goes back here */
	pops_turn(n);
	owner_turn(n); /* serves the pops of this node that have just asked */
	counts_turn(n);
	forwards_turn(n);
}

bool queues_answer(struct node *n)
{
	bool any = queue_ops_answer(n);

	any = counts_answer(n) || any;
	any = looks_answer(n) || any;
	any = forwards_answer(n) || any;
	any = confirmations_answer(n) || any;
	return pops_answer(n) || any;
}

void queues_shutdown(struct node *n)
{
	pops_shutdown(n);
	lost_runs_shutdown(n);
	queue_ops_shutdown(n);
	counts_shutdown(n);
	looks_shutdown(n);
	forwards_give_up(n);
}

void queues_fini(struct node *n)
{
	owner_forget_all(n);
	timers_forget_all(n);
	pops_fini(n);
	confirmations_fini(n);
	queue_ops_fini(n);
	counts_fini(n);
	looks_fini(n);
	forwards_fini(n);
	takings_fini(n);
	sync_fini(n);
	free(n->queues->returns);
	free(n->queues->lost_runs.all);
	free(n->queues);
}
