/*
 * hooks.c - passes each change of the state machine on to the parts of the node that it concerns.
 */
#include "core/cache/caches.h"
#include "core/clients/clients.h"
#include "core/leases/cluster_leases.h"
#include "core/locks/locks.h"
#include "core/node/internal.h"
#include "core/queues/queues.h"
#include "core/reports/news.h"
#include "core/reports/past.h"
#include "core/store/store.h"

/* Tell the operation that waits for the result. */
static void on_result(void *ctx, uint64_t incarnation, uint64_t seq, enum status st, uint64_t token)
{
	struct node *n = ctx;

	lease_result(n, incarnation);
	commands_result(n, incarnation, seq, st, token);
	if (n->lease.session != 0 && incarnation == n->lease.incarnation) {
		queues_result(n, seq, st);
		locks_applied(n, submit_applied(n, seq), seq, st, token);
	}
}

static void on_granted(void *ctx, const struct lock *lock, const struct claim *claim)
{
	feed_concerns(ctx, claim->of);
	locks_granted(ctx, lock, claim);
	cluster_leases_claim_changed(ctx, claim);
	news_lock(ctx, EVENT_GRANTED, lock, claim);
}

static void on_claimed(void *ctx, const struct lock *lock, const struct claim *claim)
{
	news_lock(ctx, claim->token != 0 ? EVENT_GRANTED : EVENT_WAITING, lock, claim);
	names_claimed(ctx, claim);
	locks_claimed(ctx, lock, claim);
}

/* The owner was handed the lock, and released it, before the table had this holder. */
static void tell_handed(struct node *n, const struct lock *lock, const struct claim *claim)
{
	struct claim held = *claim;

	held.token = claim->promised;
	news_lock(n, EVENT_GRANTED, lock, &held);
	news_lock(n, EVENT_RELEASED, lock, &held);
}

static void on_released(void *ctx, const struct lock *lock, const struct claim *claim)
{
	names_released(ctx, claim);
	cluster_leases_claim_changed(ctx, claim);
	if (claim->token == 0 && claim->promised != 0) {
		tell_handed(ctx, lock, claim);
	} else {
		news_lock(ctx, claim->token != 0 ? EVENT_RELEASED : EVENT_CANCELLED, lock, claim);
	}
}

static void on_deadlock(void *ctx, const struct deadlock_wait *ring, size_t count, bool ends)
{
	news_deadlock(ctx, ring, count, ends);
	if (ends) {
		feed_concerns(ctx, ring[0].wait->of);
		locks_deadlock(ctx, ring[0].wait);
	}
}

static void on_dropped(void *ctx, const struct lock *lock, const struct claim *claim)
{
	lease_dropped(ctx, claim);
	names_dropped(ctx, lock, claim);
	news_dropped(ctx, lock, claim);
}

static void on_broken(void *ctx, const struct lock *lock, const struct claim *claim)
{
	names_released(ctx, claim);
	feed_concerns(ctx, claim->of);
	names_broken(ctx, lock, claim);
	handoff_broken(ctx, claim);
	news_broken(ctx, lock, claim);
}

static void on_forced(
	void *ctx, const struct lock *lock, const struct session *by, uint32_t uid, size_t n)
{
	news_forced(ctx, lock, by, uid, n);
}

static void on_recalled(void *ctx, const struct lock *lock)
{
	feed_concerns(ctx, lock->delegate);
	delegation_recalled(ctx, lock);
}

static void on_decided(void *ctx, const struct lock *lock, const struct claim *claim,
	enum status st, uint64_t token)
{
	feed_concerns(ctx, claim->of);
	locks_decided(ctx, claim, st, token);
	cluster_leases_claim_changed(ctx, claim);
}

static void on_returned(void *ctx, const struct lock *lock, const struct claim *claim)
{
	const struct node *n = ctx;

	if (claim->session != n->lease.session) {
		news_lock(ctx, EVENT_GRANTED, lock,
			claim); /* else the grant was reported when it was made */
	}
}

static void on_value_changed(void *ctx, const struct value *name, bool gone)
{
	caches_name_changed(ctx, name, gone);
	if (!name->directory) {
		caches_value_changed(ctx, name);
		news_value(ctx, name, gone);
	}
}

static void on_value_announced(void *ctx, const struct value_change *change)
{
	caches_announce(ctx, change);
}

static void on_value_gone(void *ctx, const struct value *v)
{
	caches_name_changed(ctx, v, true); /* a rename may have replaced it */
	bytes_gone(ctx, v);
	makers_value_gone(ctx, v);
	fetch_value_gone(ctx, v);
}

static void on_upgraded(void *ctx, uint64_t node)
{
	members_upgraded(ctx, node);
}

static void on_value_stored(void *ctx, const struct stored *what, enum stored_event event)
{
	store_value_event(ctx, what, event);
}

/* A client's session begins no view. The client itself acts as if it did. */
static void on_session(void *ctx, const struct session *s, enum session_event what)
{
	struct node *n = ctx;
	bool own = s->node == n->o.raft.id;

	if (!s->client) {
		view_changed(n);
		feed_concerns_all(n);
	}
	feed_concerns(n, s);
	if (what == SESSION_CLOSED || what == SESSION_EXPIRED) {
		feed_session_ended(n, s);
	}
	news_session(n, s, what);
	ephemeral_session_changed(n, s);
	leader_session_event(n, s, what);
	lease_session_event(n, s, what);
	if (own) {
		commands_session_event(n);
	}
	takeover_session_event(n);
	if (s->client && !own) {
		queues_client_event(n, s, what);
		caches_client_changed(n, s->node);
		return;
	}
	queues_session_event(n, s, what);
	caches_view_changed(n);
	if (!s->client) {
		news_handover(n);
	}
}

static void on_lease(void *ctx, const struct cluster_lease *l, enum cluster_lease_event what)
{
	cluster_leases_event(ctx, l, what);
	if (what == CLUSTER_LEASE_ENDED || what == CLUSTER_LEASE_EXPIRED) {
		ephemeral_session_changed(ctx, &l->session);
	}
}

static void on_reweighted(void *ctx)
{
	view_changed(ctx);
	feed_concerns_all(ctx);
	queues_view_changed(ctx);
	caches_view_changed(ctx);
	news_handover(ctx);
}

/* Only a token with limits has leases of its own, and only such a token stays when it is revoked.
 */
static bool had_limits(const struct node *n, const char *revoked)
{
	const struct core_token *t = NULL;

	do {
		t = state_token_after(n->state, t);
	} while (t != NULL && !(t->revoked && strcmp(t->name, revoked) == 0));
	return t != NULL;
}

static void on_applied(void *ctx, const struct applied_command *c)
{
	uploads_applied(ctx, c);
	feed_applied(ctx, c);
	news_applied(ctx, c);
	comparison_applied(ctx, c);
	if (c->command->op_case == WIRE__COMMAND__OP_TOKEN_REVOKE &&
		had_limits(ctx, c->command->token_revoke->name)) {
		lease_timers_review(ctx);
	}
	if (c->command->op_case == WIRE__COMMAND__OP_TOKEN_ADD && c->command->token_add->replaces) {
		lease_timers_review(ctx); /* the new token may expire later */
	}
	if (c->command->op_case == WIRE__COMMAND__OP_VALUE_SET_ATTR) {
		caches_attr_set(ctx, c->command->value_set_attr);
	}
	if (c->command->op_case == WIRE__COMMAND__OP_VALUE_COMMIT && c->status == ST_OK) {
		for (size_t i = 0; i < c->command->value_commit->n_attrs; i++) {
			caches_attr_set(ctx, c->command->value_commit->attrs[i]);
		}
	}
}

static uint64_t on_oldest_unix_ms(void *ctx, const struct queue *q)
{
	return queue_oldest_unix_ms(ctx, q);
}

static void on_queue(void *ctx, const struct queue_event *e)
{
	struct node *n = ctx;

	if (e->kind == QUEUE_NOTED) {
		feed_queue_event(n, e);
		return;
	}
	if (n->lease.opened != 0) { /* until then, the node replays the log */
		n->messages_pushed += e->kind == QUEUE_PUSHED ? e->n : 0;
		n->messages_done += e->kind == QUEUE_ACKED;
	}
	ages_note(&n->ages, state_index(n->state), state_unix_ms(n->state));
	queues_event(n, e);
	news_queue(n, e);
	past_queue_event(n, e);
	feed_queue_event(n, e);
}

static void on_local_claimed(void *ctx, const struct lock *lock, const struct claim *claim)
{
	news_local(ctx, EVENT_GRANTED, lock, claim);
}

static void on_local_released(void *ctx, const struct lock *lock, const struct claim *claim)
{
	news_local(ctx, EVENT_RELEASED, lock, claim);
}

void hooks_init(struct node *n)
{
	n->own->hooks = (struct state_hooks){
		.ctx = n,
		.result = on_result,
		.granted = on_granted,
		.claimed = on_claimed,
		.released = on_released,
		.deadlock = on_deadlock,
		.dropped = on_dropped,
		.broken = on_broken,
		.forced = on_forced,
		.session = on_session,
		.lease = on_lease,
		.queue = on_queue,
		.recalled = on_recalled,
		.decided = on_decided,
		.returned = on_returned,
		.value_changed = on_value_changed,
		.value_announced = on_value_announced,
		.value_gone = on_value_gone,
		.value_stored = on_value_stored,
		.upgraded = on_upgraded,
		.reweighted = on_reweighted,
		.applied = on_applied,
		.oldest_unix_ms = on_oldest_unix_ms,
	};
	n->local_hooks = (struct state_hooks){
		.ctx = n, .claimed = on_local_claimed, .released = on_local_released};
}
