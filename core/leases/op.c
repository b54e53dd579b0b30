/*
 * op.c - the steps of an operation on a lease of the cluster.
 *
 *   renew     ASK --> CATCH_UP --within the bound-------------> DONE
 *                        +--else--> SUBMIT --> LOGGED --------> DONE
 *   acquire   SUBMIT --> LOGGED --granted--> PREPARE ---------> DONE
 *                           +--> WAIT <--> a renewal as above, until it finds the grant
 *   await     begins with that renewal
 *   others    SUBMIT --> LOGGED ------------------------------> DONE
 *
 * An operation has nothing that the replicated state lacks, so it simply ends when the node stops
 * or is cut off, and its caller repeats it elsewhere. The operations of a turn share one
 * LeasesRenew. Its answer says nothing about any lease: this node finds that in its own state, at
 * the answer's index.
 */
#include <utlist.h>

#include "core/leases/internal.h"

/* A request that waits renews its lease three times per ttl, and so often at least: it also finds
 * out in this way that its node is cut off. Arbitrary. */
#define RENEW_MAX_MS 2000u
/* A node that is cut off gives each step so long. Arbitrary. */
#define CUT_OFF_STEP_MS 100u
/* Is set in the ids of this file's grants: core/locks/delayed_grants.c has the others. */
#define GRANT_OF_LEASE (UINT64_C(1) << 63)

static void forget_result(struct node *n, void *arg, const struct command *c)
{
}

static void leave_step(struct core_lease_op *op)
{
	struct cluster_leases *all = op->node->cluster_leases;

	if (op->command != NULL) {
		TAKE(op->command)->done = forget_result;
	}
	core_watch_end(&op->watch);
	heap_remove(&all->renewals, &op->renewal);
	DL_DELETE(all->ops[op->step], op);
}

static void move(struct core_lease_op *op, enum lease_step step)
{
	leave_step(op);
	op->step = step;
	op->since_ms = op->node->now_ms;
	op->question = 0;
	DL_APPEND(op->node->cluster_leases->ops[step], op);
}

static void finish(struct core_lease_op *op, enum status st)
{
	op->status = st;
	move(op, STEP_DONE);
}

static void submit_next(struct core_lease_op *op, enum lease_command what)
{
	op->next_command = what;
	move(op, STEP_SUBMIT);
}

/* Servers of 0.5.0 refuse a lease whose ttl exceeds the max-ttl of the client's token. 0: no limit.
 */
static uint32_t max_ttl_of_client(const struct node *n)
{
	if (n->rights == NULL || members_lacking(n, WIRE_FORMAT_LONG_LEASES) == 0) {
		return 0;
	}
	return (uint32_t)n->rights->max_ttl_ms;
}

struct core_lease_op *lease_op_begin(struct node *n, const struct core_lease_ref *ref,
	const Wire__Command *request, core_lease_fn *done, void *arg)
{
	struct core_lease_op *op = xcalloc(1, sizeof *op);
	const uint32_t max_ms = max_ttl_of_client(n);

	op->node = n;
	op->ref = *ref;
	if (max_ms != 0 && (ref->max_ttl_ms == 0 || ref->max_ttl_ms > max_ms)) {
		op->ref.max_ttl_ms = max_ms;
	}
	op->done = done;
	op->arg = arg;
	op->kind = request != NULL ? request->op_case : WIRE__COMMAND__OP_LEASE_RENEW;
	if (request != NULL) {
		op->request = xmalloc(wire__command__get_packed_size(request));
		op->request_len = wire__command__pack(request, op->request);
	}
	op->step = request != NULL ? STEP_SUBMIT : STEP_ASK;
	op->since_ms = n->now_ms;
	DL_APPEND(n->cluster_leases->ops[op->step], op);
	return op;
}

static const struct cluster_lease *lease_of(const struct core_lease_op *op)
{
	return op->serial != 0 ? state_lease(op->node->state, op->serial)
			       : lease_named(op->node, &op->ref);
}

/* --- the lock ------------------------------------------------------------------------------- */

static const struct claim *claim_of(const struct core_lease_op *op)
{
	const struct cluster_lease *l = lease_of(op);

	return l != NULL ? cluster_lease_claim(op->node->state, l,
				   (struct core_name){op->name, op->name_len}, op->slots)
			 : NULL;
}

static void prepare(struct core_lease_op *op)
{
	struct node *n = op->node;

	op->grant.id = GRANT_OF_LEASE | ++n->cluster_leases->last_grant;
	if (op->done == NULL || n->listener.prepare_grant == NULL ||
		n->listener.prepare_grant(n->listener.ctx, &op->grant)) {
		finish(op, ST_OK);
	} else {
		move(op, STEP_PREPARE);
	}
}

static void on_grant_prepared(struct node *n, uint64_t id)
{
	struct core_lease_op *op;

	DL_SEARCH_SCALAR(n->cluster_leases->ops[STEP_PREPARE], op, grant.id, id);
	if (op != NULL) {
		finish(op, ST_OK);
	}
}

/* struct core_watch: a claim of the lease has changed, perhaps another one. */
static void on_claim_changed(void *arg)
{
	move(arg, STEP_ASK);
}

/* Go on after a renewal: with the grant, or by waiting. */
static void look_at_claim(struct core_lease_op *op)
{
	struct cluster_leases *all = op->node->cluster_leases;
	const struct claim *c = claim_of(op);

	if (c == NULL) {
		finish(op, op->only_awaits ? ST_NOT_FOUND : ST_BUSY);
	} else if (c->shared != op->shared) {
		finish(op, op->only_awaits ? ST_EXISTS : ST_BUSY);
	} else if (c->token != 0) {
		prepare(op);
	} else if (op->giving_up && !c->no_wait && op->keep_place) {
		finish(op, ST_BUSY);
	} else if (op->giving_up && !op->keep_place) {
		submit_next(op, COMMAND_CANCEL);
	} else {
		move(op, STEP_WAIT);
		op->watch.fn = on_claim_changed;
		op->watch.arg = op;
		core_watch_begin(&all->waiting, c->session, &op->watch);
		heap_set(&all->renewals, &op->renewal,
			op->node->now_ms + MIN(claim_lease(c)->ttl_ms / 3, RENEW_MAX_MS));
	}
}

void lease_op_give_up(struct core_lease_op *op, bool keep_place)
{
	op->giving_up = true;
	op->keep_place = keep_place;
	if (op->step == STEP_WAIT) {
		/* A caller that keeps its place needs the renewal, and the proof of a majority. */
		keep_place ? move(op, STEP_ASK) : submit_next(op, COMMAND_CANCEL);
	}
}

static void renewed(struct core_lease_op *op, const struct cluster_lease *l)
{
	op->serial = l->session.id;
	if (op->kind == WIRE__COMMAND__OP_LOCK_ACQUIRE) {
		look_at_claim(op);
	} else {
		finish(op, ST_OK);
	}
}

/* --- commands ------------------------------------------------------------------------------- */

/* The entry `index` has renewed the lease. */
static void renewed_in_log(struct core_lease_op *op, uint64_t index)
{
	const struct cluster_lease *l = lease_of(op);

	if (op->kind == WIRE__COMMAND__OP_LOCK_ACQUIRE && op->acquired == 0) {
		op->acquired = index;
		op->ref.ttl_ms = 0; /* later renewals must not undo a later request's ttl */
	}
	if (l == NULL || l->session.id > index) {
		finish(op, ST_NOT_FOUND);
	} else {
		renewed(op, l);
	}
}

/* command_fn */
static void on_result(struct node *n, void *arg, const struct command *c)
{
	struct core_lease_op *op = arg;
	const bool renews =
		op->next_command == COMMAND_RENEW || op->kind == WIRE__COMMAND__OP_LOCK_ACQUIRE;

	op->command = NULL;
	if (c->status == ST_STALE || (c->status == ST_LOST && renews)) {
		move(op, STEP_SUBMIT);
	} else if (c->status != ST_OK && c->status != ST_WAITING) {
		finish(op, c->status == ST_LOST ? ST_TIMEOUT : c->status);
	} else if (op->next_command == COMMAND_CANCEL) {
		const struct claim *left = claim_of(op);

		op->keep_place = true; /* what still waits is a later request's */
		left != NULL && left->token != 0 ? move(op, STEP_ASK) : finish(op, ST_BUSY);
	} else if (renews) {
		renewed_in_log(op, c->result);
	} else {
		finish(op, ST_OK);
	}
}

/* Pack the operation's next command. Protobuf merges the request that follows the header. */
static void pack(const struct core_lease_op *op, struct wire_buf *out)
{
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__LeaseRef ref = WIRE__LEASE_REF__INIT;
	Wire__LeaseRenew renew = WIRE__LEASE_RENEW__INIT;
	Wire__LockCancel cancel = WIRE__LOCK_CANCEL__INIT;
	const struct cluster_lease *named = op->serial == 0 ? lease_of(op) : NULL;
	struct bearer_wire bearer;

	ref.scope = named != NULL ? named->scope : op->node->link.scope;
	ref.serial = op->serial;
	if (op->serial == 0) {
		ref.owner = (char *)(uintptr_t)op->ref.owner; /* packing only reads these two */
		ref.id = (char *)(uintptr_t)op->ref.id;
	}
	ref.bearer = op->ref.bearer;
	ref.ttl_ms = op->ref.ttl_ms;
	ref.max_ttl_ms = op->ref.max_ttl_ms;
	if (op->next_command == COMMAND_RENEW) {
		renew.create = op->create;
		command = *WIRE_COMMAND(LEASE_RENEW, lease_renew, &renew);
	} else if (op->next_command == COMMAND_CANCEL) {
		cancel.name = wire_name(op->name, op->name_len);
		cancel.slots = op->slots;
		cancel.acquire_seq = op->acquired;
		command = *WIRE_COMMAND(LOCK_CANCEL, lock_cancel, &cancel);
	}
	command.format = WIRE_FORMAT_LEASES;
	if (op->next_command == COMMAND_REQUEST && op->kind == WIRE__COMMAND__OP_LOCK_ACQUIRE &&
		members_lacking(op->node, WIRE_FORMAT_ONLY_LOCKS) == 0) {
		command.format = WIRE_FORMAT_ONLY_LOCKS;
	}
	if (op->node->link.scope != 0 && members_lacking(op->node, WIRE_FORMAT_LONG_LEASES) == 0) {
		command.format = WIRE_FORMAT_LONG_LEASES;
	}
	command.lease = &ref;
	bearer_stamp(op->node, op->ref.bearer, &command, &bearer);
	out->len += wire__command__pack(
		&command, wire_buf_reserve(out, wire__command__get_packed_size(&command)));
	if (op->next_command == COMMAND_REQUEST) {
		wire_buf_append(out, op->request, op->request_len);
	}
}

static void submit(struct core_lease_op *op)
{
	const bool is_request = op->next_command == COMMAND_REQUEST;
	const bool acquires = is_request && op->kind == WIRE__COMMAND__OP_LOCK_ACQUIRE;
	struct wire_buf packed = {0};

	if (acquires && op->done == NULL) {
		finish(op, ST_CANCELLED);
		return;
	}
	pack(op, &packed);
	move(op, STEP_LOGGED);
	if (acquires || op->create || op->kind == WIRE__COMMAND__OP_LOCK_SET_VALUE) {
		op->command = command_send(op->node, NULL, packed.data, packed.len, on_result, op);
	} else {
		op->command =
			command_send_reserved(op->node, packed.data, packed.len, on_result, op);
	}
	wire_buf_fini(&packed);
}

/* --- renewals in the leader's memory -------------------------------------------------------- */

static void ask(struct node *n)
{
	struct cluster_leases *all = n->cluster_leases;
	Wire__LeasesRenew w = WIRE__LEASES_RENEW__INIT;
	uint64_t serials[WIRE_LEASES_MAX];

	/* A repetition has all that its predecessors had, so the answer to any of them counts. */
	for (struct core_lease_op *op = all->ops[STEP_ASK];
		op != NULL && w.n_serials < WIRE_LEASES_MAX; op = op->next) {
		if (op->question == 0) {
			const struct cluster_lease *l = lease_of(op);

			op->question = all->asked + 1;
			op->asked_for = l != NULL ? l->session.id : 0;
		}
		serials[w.n_serials++] = op->asked_for;
	}
	w.serials = serials;
	w.incarnation = n->lease.incarnation;
	w.number = ++all->asked;
	all->asked_ms = n->now_ms;
	all->asked_leader = node_leader(n);
	node_send_frame(n, all->asked_leader, WIRE_FRAME(LEASES_RENEW, leases_renew, &w));
}

/* One question is under way at a time. It is repeated if it seems to be lost. */
static bool must_ask(const struct node *n)
{
	const struct cluster_leases *all = n->cluster_leases;

	return all->ops[STEP_ASK] != NULL && node_leader(n) != 0 &&
	       (all->ops[STEP_ASK]->question == 0 || all->asked_leader != node_leader(n) ||
		       n->now_ms >= all->asked_ms + n->o.raft.heartbeat_ms);
}

void cluster_leases_renewed_frame(struct node *n, const Wire__LeasesRenewed *w)
{
	struct core_lease_op *op;

	if (w->incarnation != n->lease.incarnation || w->number > n->cluster_leases->asked) {
		return; /* another process has asked */
	}
	while ((op = n->cluster_leases->ops[STEP_ASK]) != NULL && op->question != 0 &&
		op->question <= w->number) {
		op->index = w->index;
		op->clock_ms = w->clock_ms;
		move(op, STEP_CATCH_UP);
	}
}

/* Does the request leave the lease as the log has it? */
static bool changes_nothing(const struct core_lease_op *op, const struct cluster_lease *l)
{
	if (op->create && (l->only_locks || op->node->o.client)) {
		return false;
	}
	return op->acquired != 0 || (op->ref.bearer == l->bearer &&
					    cluster_lease_ttl(l, op->ref.ttl_ms, op->ref.max_ttl_ms,
						    !op->create) == l->ttl_ms);
}

static void caught_up(struct core_lease_op *op)
{
	struct cluster_lease_counts *counts = &op->node->cluster_leases->counts;
	const struct cluster_lease *l = lease_of(op);

	if (l == NULL && !op->create) {
		finish(op, ST_NOT_FOUND);
	} else if (l != NULL && l->session.id != op->asked_for) {
		move(op, STEP_ASK);
	} else if (l != NULL && changes_nothing(op, l) && op->clock_ms + l->ttl_ms <= l->until_ms) {
		counts->renewals++;
		renewed(op, l);
	} else {
		counts->renewals++;
		counts->logged_renewals++;
		submit_next(op, COMMAND_RENEW);
	}
}

/* --- turns ---------------------------------------------------------------------------------- */

static void op_free(struct core_lease_op *op)
{
	free(op->request);
	free(op);
}

/* The state may have changed since the operation was decided, so the grant is looked up again. */
static void answer(struct core_lease_op *op)
{
	const bool acquires = op->kind == WIRE__COMMAND__OP_LOCK_ACQUIRE;
	const bool has_lease =
		op->status == ST_OK && (acquires || op->kind == WIRE__COMMAND__OP_LEASE_RENEW);
	const struct cluster_lease *l = has_lease ? lease_of(op) : NULL;
	const struct claim *c = has_lease && acquires ? claim_of(op) : NULL;
	struct core_lease_lock lock;
	struct core_lease lease;

	if (!has_lease || l == NULL) {
		op->done(op->arg, has_lease ? ST_NOT_FOUND : op->status, NULL, NULL);
	} else if (acquires && (c == NULL || c->token == 0)) {
		op->done(op->arg, ST_BUSY, NULL, NULL);
	} else {
		lease = lease_describe(l);
		if (acquires) {
			lock = lease_describe_lock(op->node, c);
		}
		op->done(op->arg, ST_OK, &lease, acquires ? &lock : NULL);
	}
}

static void finish_all(struct node *n, enum lease_step step, enum status st)
{
	while (n->cluster_leases->ops[step] != NULL) {
		finish(n->cluster_leases->ops[step], st);
	}
}

static bool send_all(struct node *n)
{
	struct core_lease_op **ops = n->cluster_leases->ops;
	const bool asks = must_ask(n);

	if (!node_lives(n) || (ops[STEP_SUBMIT] == NULL && !asks)) {
		return false;
	}
	while (ops[STEP_SUBMIT] != NULL) {
		submit(ops[STEP_SUBMIT]);
	}
	if (asks) {
		ask(n);
	}
	return true;
}

bool cluster_leases_turn(struct node *n)
{
	struct core_lease_op **ops = n->cluster_leases->ops;
	struct core_lease_op *op;
	bool any = false;

	lease_timers_turn(n);
	while ((op = ops[STEP_CATCH_UP]) != NULL && op->index <= state_index(n->state)) {
		caught_up(op);
	}
	for (enum lease_step step = 0; node_refusal(n) != ST_OK && step < STEP_DONE; step++) {
		if (step != STEP_LOGGED || !n->stopping) { /* a stop waits for results */
			finish_all(n, step, node_refusal(n));
		}
	}
	while ((op = ops[STEP_DONE]) != NULL) {
		leave_step(op);
		if (op->done != NULL) {
			answer(op);
		}
		op_free(op);
		any = true;
	}
	return send_all(n) || any;
}

void cluster_leases_tick(struct node *n)
{
	struct cluster_leases *all = n->cluster_leases;
	const uint64_t limit_ms = node_is_cut_off(n) ? CUT_OFF_STEP_MS : n->o.timeo_ms;

	if (!n->o.client) {
		lease_timers_tick(n);
	}
	for (enum lease_step step = 0; step < STEP_WAIT; step++) {
		while (all->ops[step] != NULL && n->now_ms - all->ops[step]->since_ms >= limit_ms) {
			finish(all->ops[step], ST_TIMEOUT);
		}
	}
	while (all->renewals != NULL && all->renewals->key <= n->now_ms) {
		move(CONTAINER_OF(all->renewals, struct core_lease_op, renewal), STEP_ASK);
	}
}

void cluster_leases_note_waits(const struct node *n, struct waits *w)
{
	for (enum lease_step step = 0; step <= STEP_LOGGED; step++) {
		if (n->cluster_leases->ops[step] != NULL) {
			waits_note(w, WAIT_LOG, n->cluster_leases->ops[step]->since_ms);
		}
	}
}

/* --- events --------------------------------------------------------------------------------- */

void cluster_leases_claim_changed(struct node *n, const struct claim *c)
{
	if (c->of->is_lease) {
		core_watches_wake(&n->cluster_leases->waiting, c->session);
	}
}

void cluster_leases_event(
	struct node *n, const struct cluster_lease *l, enum cluster_lease_event what)
{
	lease_timers_event(n, l, what);
	if (what != CLUSTER_LEASE_RENEWED) {
		/* Until its first session, the node replays the log. */
		n->cluster_leases->counts.expired +=
			what == CLUSTER_LEASE_EXPIRED && n->lease.opened != 0;
		core_watches_wake(&n->cluster_leases->waiting, l->session.id);
	}
}

void cluster_leases_restored(struct node *n)
{
	lease_timers_restored(n);
	core_watches_wake_all(&n->cluster_leases->waiting);
}

struct cluster_lease_counts cluster_leases_counts(const struct node *n)
{
	return n->cluster_leases->counts;
}

void cluster_leases_init(struct node *n)
{
	n->cluster_leases = xcalloc(1, sizeof *n->cluster_leases);
	n->lease_grant_prepared = on_grant_prepared;
}

void cluster_leases_fini(struct node *n)
{
	struct core_lease_op *op;

	for (enum lease_step step = 0; step < LEASE_STEPS_; step++) {
		while ((op = n->cluster_leases->ops[step]) != NULL) {
			leave_step(op);
			op_free(op);
		}
	}
	lease_timers_fini(n);
	free(n->cluster_leases);
}
