/*
 * timers.c - the leader's work for the leases of the cluster: runs the lease clock, renews leases
 * in its memory, and proposes the end of those that were not renewed.
 *
 * The timers are lost with the term. A new leader goes on with the clock from the last time in the
 * log, and gives each lease its whole ttl, but never more than its bound. That keeps each promise
 * of a former leader: the promise was within the bound, the clock is never faster than real time,
 * and the former leader made it only after a heartbeat round, so before the new one was elected.
 */
#include <utlist.h>

#include "include/coordfs/quantity.h"
#include "core/leases/internal.h"
#include "core/plant.h"

/* The clock goes into the log after this time, and then whenever the term is twice as old, but at
 * least every STAMP_MAX_MS. So an election loses at most half of a term, or a minute. */
#define STAMP_MIN_MS 100
#define STAMP_MAX_MS MINUTE_MS
#define END_RETRY_MS 500 /* an end that was refused is proposed again */
/* Limits of one turn; arbitrary. */
#define ENDS_MAX 256
#define WALK_MAX 1024

struct lease_timer {
	uint64_t serial;
	uint64_t renewed_until_ms; /* by the lease clock, as is the next */
	struct heap_node due;      /* earlier than that if its token ends first */
	UT_hash_handle hh;         /* timers->by_serial */
};

/* A LeasesRenew that waits for a heartbeat round. */
struct round {
	uint64_t read_id;
	uint64_t from; /* 0: the leader has begun it, to end leases */
	uint64_t incarnation;
	uint64_t number;
	uint64_t clock_ms; /* at its beginning */
	uint64_t index;    /* that must be applied first */
	bool confirmed;
	struct round *prev, *next;
};

struct lease_timers {
	uint64_t term;
	uint64_t clock_ms;
	uint64_t read_ms;    /* the node's time at which `clock_ms` was read */
	uint64_t since_ms;   /* of the lease clock: no earlier renewal is known */
	uint64_t stamped_ms; /* likewise: the last time that was appended to the log */
	uint64_t end_index;  /* the log has all ends that were proposed up to here */
	uint64_t walk;       /* serial of the next lease whose timer is to be set; 0: none */
	struct lease_timer *by_serial; /* owned */
	struct heap_node *first;
	struct round *rounds; /* owned; utlist, oldest first */
	uint64_t reads;
};

void lease_timers_fini(struct node *n)
{
	struct lease_timers *t = TAKE(n->cluster_leases->timers);

	if (t != NULL) {
		TABLE_FREE(t->by_serial);
		LIST_FREE(t->rounds);
		free(t);
	}
}

static void begin_walk(const struct node *n, struct lease_timers *t)
{
	t->walk = state_leases(n->state) != NULL ? state_leases(n->state)->session.id : 0;
}

/* Get the timers, and read the clock. NULL: this node does not lead, or is not ready. */
static struct lease_timers *timers_of(struct node *n)
{
	struct lease_timers *t = n->cluster_leases->timers;

	if (t != NULL && (raft_role(n->raft) != RAFT_LEADER || raft_term(n->raft) != t->term)) {
		lease_timers_fini(n);
		t = NULL;
	}
	if (t == NULL && node_leads(n)) {
		t = n->cluster_leases->timers = xcalloc(1, sizeof *t);
		t->term = raft_term(n->raft);
		t->clock_ms = t->since_ms = t->stamped_ms = MAX(state_lease_clock(n->state), 1);
		t->read_ms = n->now_ms;
		t->reads = t->term << 32; /* raft may still refuse the reads of a former term */
		begin_walk(n, t);
	}
	if (t != NULL) {
		/* A leader that has slept could not take renewals meanwhile. */
		if (n->now_ms - t->read_ms <= n->o.raft.election_timeout_ms) {
			t->clock_ms += n->now_ms - t->read_ms;
		}
		t->read_ms = n->now_ms;
	}
	return t;
}

uint64_t lease_timers_stamp(struct node *n)
{
	struct lease_timers *t = timers_of(n);

	t->stamped_ms = t->clock_ms;
	return t->clock_ms;
}

/* --- timers --------------------------------------------------------------------------------- */

/* A lease of a client mount ends with the last token of its scope. */
static uint64_t token_end_ms(
	const struct node *n, const struct lease_timers *t, const struct cluster_lease *l)
{
	const struct core_token *token = NULL;
	uint64_t end_ms = 0;

	if (l->scope == 0) {
		return UINT64_MAX;
	}
	while ((token = state_token_of_scope(n->state, l->scope, token, n->unix_ms)) != NULL) {
		if (token->expires_unix_ms == 0) {
			return UINT64_MAX;
		}
		end_ms = MAX(end_ms, t->clock_ms + (token->expires_unix_ms - n->unix_ms));
	}
	return end_ms;
}

static void set_timer(const struct node *n, struct lease_timers *t, const struct cluster_lease *l,
	uint64_t due_ms)
{
	const uint64_t serial = l->session.id;
	struct lease_timer *timer = TABLE_GET(t->by_serial, serial, serial);

	timer->renewed_until_ms = due_ms;
	heap_set(&t->first, &timer->due, MIN(MIN(due_ms, l->until_ms), token_end_ms(n, t, l)));
}

static void drop_timer(struct lease_timers *t, struct lease_timer *timer)
{
	heap_remove(&t->first, &timer->due);
	TABLE_DROP(t->by_serial, timer);
}

static void walk_on(const struct node *n, struct lease_timers *t)
{
	const struct cluster_lease *l = state_lease(n->state, t->walk);

	for (unsigned i = 0; l != NULL && i < WALK_MAX; i++, l = l->next) {
		const struct lease_timer *timer = TABLE_FIND(t->by_serial, l->session.id);
		const uint64_t ttl_ms = NODE_PLANTED(PLANT_CLUSTER_LEASE_EARLY) ? 0 : l->ttl_ms;

		set_timer(n, t, l, timer != NULL ? timer->renewed_until_ms : t->since_ms + ttl_ms);
	}
	t->walk = l != NULL ? l->session.id : 0;
}

void lease_timers_event(
	struct node *n, const struct cluster_lease *l, enum cluster_lease_event what)
{
	struct lease_timers *t = n->cluster_leases->timers != NULL ? timers_of(n) : NULL;
	struct lease_timer *timer;

	if (t == NULL) {
		return;
	}
	if (what == CLUSTER_LEASE_RENEWED) {
		set_timer(n, t, l, t->clock_ms + l->ttl_ms);
		return;
	}
	timer = TABLE_FIND(t->by_serial, l->session.id);
	if (timer != NULL) {
		drop_timer(t, timer);
	}
	if (t->walk == l->session.id) {
		t->walk = l->next != NULL ? l->next->session.id : 0;
	}
}

bool lease_timers_left(struct node *n, const struct cluster_lease *l, uint64_t *ret_left_ms)
{
	const struct lease_timers *t = n->cluster_leases->timers != NULL ? timers_of(n) : NULL;
	const struct lease_timer *timer;

	if (t == NULL) {
		return false;
	}
	timer = TABLE_FIND(t->by_serial, l->session.id);
	if (timer == NULL) {
		return false; /* a new leader has not set it yet */
	}
	*ret_left_ms = timer->due.key - MIN(timer->due.key, t->clock_ms);
	return true;
}

void lease_timers_review(struct node *n)
{
	if (n->cluster_leases->timers != NULL) {
		begin_walk(n, n->cluster_leases->timers);
	}
}

/* The snapshot may have renewals that this node has not applied. */
void lease_timers_restored(struct node *n)
{
	struct lease_timers *t = n->cluster_leases->timers != NULL ? timers_of(n) : NULL;

	if (t != NULL) {
		TABLE_FREE(t->by_serial);
		t->first = NULL;
		t->since_ms = t->stamped_ms = t->clock_ms;
		begin_walk(n, t);
	}
}

/* --- the end of a lease --------------------------------------------------------------------- */

/* `l` NULL: only bring the clock into the log. */
static void propose_expiry(struct node *n, const struct cluster_lease *l)
{
	Wire__LeaseExpire w = WIRE__LEASE_EXPIRE__INIT;
	Wire__Command *command = WIRE_COMMAND(LEASE_EXPIRE, lease_expire, &w);

	if (l != NULL) {
		w.serial = l->session.id;
		w.renewed = l->renewed;
	}
	command->format = WIRE_FORMAT_LEASES;
	(void)submit_unsequenced(n, command); /* to this node, within the call */
}

/* A majority has followed this leader after `clock_ms`, so holders could renew until then. */
static void end_silent(struct node *n, struct lease_timers *t, uint64_t clock_ms)
{
	for (unsigned i = 0; i < ENDS_MAX && t->first != NULL && t->first->key < clock_ms; i++) {
		struct lease_timer *timer = CONTAINER_OF(t->first, struct lease_timer, due);

		heap_set(&t->first, &timer->due, t->clock_ms + END_RETRY_MS);
		propose_expiry(n, state_lease(n->state, timer->serial));
		t->end_index = raft_last_index(n->raft);
	}
}

/* --- rounds --------------------------------------------------------------------------------- */

static void begin_round(struct node *n, struct lease_timers *t, struct round from)
{
	struct round *r;

	from.read_id = CLUSTER_LEASES_READ | ++t->reads;
	from.clock_ms = t->clock_ms;
	from.index = t->end_index; /* the sender must see an end that this renewal comes after */
	if (raft_read_index(n->raft, from.read_id) == 0) {
		r = xmemdup(&from, sizeof from);
		DL_APPEND(t->rounds, r);
	}
}

void lease_timers_frame(struct node *n, uint64_t from, const Wire__LeasesRenew *w)
{
	struct lease_timers *t = node_leads(n) ? timers_of(n) : NULL;

	if (t == NULL) {
		return; /* it is sent again */
	}
	for (size_t i = 0; i < w->n_serials; i++) {
		const struct cluster_lease *l = state_lease(n->state, w->serials[i]);

		if (l != NULL) {
			set_timer(n, t, l, t->clock_ms + l->ttl_ms);
		}
	}
	begin_round(n, t,
		(struct round){.from = from, .incarnation = w->incarnation, .number = w->number});
}

void lease_timers_read_ready(struct node *n, uint64_t read_id, uint64_t index, bool ok)
{
	struct lease_timers *t = n->cluster_leases->timers;
	struct round *r;

	DL_SEARCH_SCALAR(t != NULL ? t->rounds : NULL, r, read_id, read_id);
	if (r != NULL && ok) {
		r->confirmed = true;
		r->index = MAX(r->index, index);
	} else if (r != NULL) {
		DL_DELETE(t->rounds, r);
		free(r);
	}
}

static void answer(struct node *n, const struct round *r)
{
	Wire__LeasesRenewed w = WIRE__LEASES_RENEWED__INIT;

	w.incarnation = r->incarnation;
	w.number = r->number;
	w.clock_ms = r->clock_ms;
	w.index = state_index(n->state);
	node_send_frame(n, r->from, WIRE_FRAME(LEASES_RENEWED, leases_renewed, &w));
}

void lease_timers_turn(struct node *n)
{
	struct lease_timers *t = n->cluster_leases->timers != NULL ? timers_of(n) : NULL;
	uint64_t confirmed_ms = 0;
	struct round *r;

	while (t != NULL && (r = t->rounds) != NULL && r->confirmed &&
		state_index(n->state) >= r->index) {
		DL_DELETE(t->rounds, r);
		confirmed_ms = r->clock_ms;
		if (r->from != 0) {
			answer(n, r);
		}
		free(r);
	}
	if (confirmed_ms != 0 && !n->damage.stalled) { /* or its proposals would only pile up */
		end_silent(n, t, confirmed_ms);
	}
}

void lease_timers_tick(struct node *n)
{
	struct lease_timers *t = timers_of(n);

	if (t == NULL || state_n_leases(n->state) == 0 || n->damage.stalled) {
		return;
	}
	walk_on(n, t);
	if (t->first != NULL && t->first->key < t->clock_ms && t->rounds == NULL) {
		begin_round(n, t, (struct round){0});
	}
	if (t->clock_ms - t->stamped_ms >=
		MIN(MAX(t->stamped_ms - t->since_ms, STAMP_MIN_MS), STAMP_MAX_MS)) {
		propose_expiry(n, NULL);
	}
}
