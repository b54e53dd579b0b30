/*
 * requests.c - turns the requests of include/coordfs/lease.h into operations, or answers them from
 * this node's memory.
 */
#include <utlist.h>

#include "core/leases/internal.h"

/* A promise is a tenth shorter than the leader's timer, as is that of a session: clocks differ. */
static uint32_t sure_of(uint32_t ttl_ms)
{
	return ttl_ms - ttl_ms / 10;
}

const struct cluster_lease *lease_named(const struct node *n, const struct core_lease_ref *ref)
{
	const struct cluster_lease *l =
		state_lease_named(n->state, n->link.scope, ref->owner, ref->id);

	if (l != NULL || !n->link.was_unlimited) {
		return l;
	}
	l = state_lease_named(n->state, 0, ref->owner, ref->id);
	return cluster_lease_is_kept_by(l, n->o.raft.id) ? l : NULL;
}

struct core_lease lease_describe(const struct cluster_lease *l)
{
	return (struct core_lease){.serial = l->session.id,
		.bearer = l->bearer,
		.node = l->session.node,
		.n_locks = l->session.n_claims,
		.ttl_ms = l->ttl_ms,
		.sure_ms = sure_of(l->ttl_ms)};
}

/* The time until the forced release may take place, of which the holder has notice. */
static uint64_t notice_left_ms(const struct node *n, const struct claim *c)
{
	const uint64_t now_ms = log_time_steady((struct log_time){n->unix_ms, n->clock.stepped_ms});

	return MIN(
		c->revoked->until_ms - MIN(c->revoked->until_ms, now_ms), CORE_LEASE_NOTICE_MAX_MS);
}

struct core_lease_lock lease_describe_lock(const struct node *n, const struct claim *c)
{
	struct core_lease_lock lock = {.name = {c->lock->name, c->lock->name_len},
		.token = c->token,
		.shared = c->shared,
		.revoked = c->revoked != NULL,
		.sure_ms = c->notice ? sure_of(CORE_LEASE_NOTICE_MAX_MS) : UINT32_MAX};

	if (lock.revoked) {
		lock.sure_ms = sure_of((uint32_t)notice_left_ms(n, c));
	}
	return lock;
}

/* --- operations ----------------------------------------------------------------------------- */

struct core_lease_op *core_lease_renew(struct core *c, const struct core_lease_ref *ref,
	bool create, core_lease_fn *done, void *arg)
{
	struct core_lease_op *op = lease_op_begin(node_of_core(c), ref, NULL, done, arg);

	op->create = create;
	return op;
}

struct core_lease_op *core_lease_end(struct core *c, const struct core_lease_ref *ref,
	uint64_t serial, core_lease_fn *done, void *arg)
{
	Wire__LeaseEnd w = WIRE__LEASE_END__INIT;
	struct core_lease_op *op;

	w.by_holder = ref->id[0] != '\0';
	op = lease_op_begin(
		node_of_core(c), ref, WIRE_COMMAND(LEASE_END, lease_end, &w), done, arg);
	op->serial = serial;
	return op;
}

static void set_lock(struct core_lease_op *op, const struct core_lock_request *req)
{
	op->shared = req->shared;
	op->giving_up = op->keep_place = !req->wait;
	op->grant = (struct core_grant){.task = req->task, .may_be_for_other = !req->notice};
	op->slots = req->slots;
	op->name_len = (uint8_t)req->name.len;
	memcpy(op->name, req->name.bytes, req->name.len);
}

struct core_lease_op *core_lease_lock(struct core *c, const struct core_lease_ref *ref,
	const struct core_lock_request *req, core_lease_fn *done, void *arg)
{
	Wire__LockAcquire w = WIRE__LOCK_ACQUIRE__INIT;
	Wire__Task task = WIRE__TASK__INIT;
	const struct core_token *token = bearer_find(node_of_core(c), ref->bearer);
	char message[CORE_LOCK_MESSAGE_MAX + 1] = "";
	struct core_lease_op *op;

	if (req->message.len > 0) {
		memcpy(message, req->message.bytes, MIN(req->message.len, CORE_LOCK_MESSAGE_MAX));
	}
	task.message = message;
	task.command = (char *)(uintptr_t)ref->id; /* packing only reads these three */
	if (token != NULL) {
		task.token_name = (char *)(uintptr_t)token->name;
	}
	if (req->pod != NULL) {
		task.pod = (char *)(uintptr_t)req->pod;
	}
	w.name = wire_name(req->name.bytes, req->name.len);
	w.shared = req->shared;
	w.wait = req->wait;
	w.task = &task;
	w.uid = req->uid;
	w.slots = req->slots;
	w.notice = req->notice;
	op = lease_op_begin(
		node_of_core(c), ref, WIRE_COMMAND(LOCK_ACQUIRE, lock_acquire, &w), done, arg);
	set_lock(op, req);
	return op;
}

struct core_lease_op *core_lease_await(struct core *c, const struct core_lease_ref *ref,
	const struct core_lock_request *req, core_lease_fn *done, void *arg)
{
	struct core_lease_op *op = lease_op_begin(node_of_core(c), ref, NULL, done, arg);

	op->kind = WIRE__COMMAND__OP_LOCK_ACQUIRE;
	op->only_awaits = true;
	op->ref.ttl_ms = 0;
	set_lock(op, req);
	return op;
}

void core_lease_give_up(struct core *c, struct core_lease_op *op, bool keep_place)
{
	lease_op_give_up(op, keep_place || op->only_awaits);
}

struct core_lease_op *core_lease_unlock(struct core *c, const struct core_lease_ref *ref,
	const struct core_lease_release *what, core_lease_fn *done, void *arg)
{
	Wire__LockRelease w = WIRE__LOCK_RELEASE__INIT;
	struct core_lease_op *op;

	w.name = wire_name(what->name.bytes, what->name.len);
	w.slots = what->slots;
	w.token = what->token;
	op = lease_op_begin(
		node_of_core(c), ref, WIRE_COMMAND(LOCK_RELEASE, lock_release, &w), done, arg);
	op->serial = what->serial;
	return op;
}

struct core_lease_op *core_lease_set_value(struct core *c, const struct core_lease_ref *ref,
	struct core_name name, const void *value, size_t len, core_lease_fn *done, void *arg)
{
	Wire__LockSetValue w = WIRE__LOCK_SET_VALUE__INIT;

	w.name = wire_name(name.bytes, name.len);
	w.value = wire_name(value, MIN(len, CORE_LOCK_VALUE_MAX + 1)); /* enough to be refused */
	return lease_op_begin(
		node_of_core(c), ref, WIRE_COMMAND(LOCK_SET_VALUE, lock_set_value, &w), done, arg);
}

void core_lease_forget(struct core *c, struct core_lease_op *op)
{
	op->done = NULL;
	if (!op->giving_up) {
		lease_op_give_up(op, true);
	}
}

/* --- notice --------------------------------------------------------------------------------- */

static void submit_notice(struct node *n, struct core_name name, uint64_t token, uint32_t uid)
{
	struct cluster_leases *all = n->cluster_leases;
	Wire__LockBreak w = WIRE__LOCK_BREAK__INIT;
	Wire__Command *command = WIRE_COMMAND(LOCK_BREAK, lock_break, &w);
	Wire__Author author;

	if (!node_lives(n)) {
		return; /* the caller asks again */
	}
	w.name = wire_name(name.bytes, name.len);
	w.token = token;
	w.uid = uid;
	w.notice = true;
	command->format = WIRE_FORMAT_LEASES;
	author_stamp(n, command, &author);
	all->notice_incarnation = n->lease.incarnation;
	all->notice_seq = submit_command(n, command, NULL);
}

static bool is_notice_under_way(struct node *n)
{
	const struct cluster_leases *all = n->cluster_leases;

	return all->notice_incarnation == n->lease.incarnation &&
	       submit_is_under_way(n, all->notice_seq);
}

bool core_lease_give_notice(struct core *c, struct core_name name, uint64_t token, uint32_t uid)
{
	struct node *n = node_of_core(c);
	const struct lock *l = state_lock(n->state, name.bytes, name.len);
	const struct claim *h;
	bool waits = false;

	DL_FOREACH (l != NULL ? l->holders : NULL, h) {
		if (!h->of->is_lease || !h->notice || (token != 0 && h->token > token)) {
			continue;
		}
		if (h->revoked == NULL) {
			if (!is_notice_under_way(n)) {
				submit_notice(
					n, name, token != 0 ? token : l->holders->prev->token, uid);
			}
			return true;
		}
		waits = waits || notice_left_ms(n, h) > 0;
	}
	return waits;
}

/* A notice also reaches the older holders of a shared lock, so it is put off while there are any.
 * Until then, this grant keeps nobody waiting. A client mount may lack the right to give notice. */
bool core_lease_warn_holder(struct core *c, const struct core_lease_lock *lock)
{
	struct node *n = node_of_core(c);
	const struct lock *l = state_lock(n->state, lock->name.bytes, lock->name.len);
	const struct claim *h = l != NULL && !n->o.client ? l->holders : NULL;
	bool has_older = false;

	for (; h != NULL && h->token != lock->token; h = h->next) {
		has_older |= h->of->is_lease && h->notice && h->revoked == NULL;
	}
	if (h == NULL || !h->notice) {
		return false;
	}
	if (h->revoked == NULL && !has_older) {
		submit_notice(n, lock->name, h->token, 0);
	}
	return h->revoked == NULL || notice_left_ms(n, h) > 0;
}

/* --- from memory ---------------------------------------------------------------------------- */

bool core_lease_find(struct core *c, const struct core_lease_ref *ref, struct core_lease *ret_lease)
{
	const struct cluster_lease *l = lease_named(node_of_core(c), ref);

	if (l != NULL) {
		*ret_lease = lease_describe(l);
	}
	return l != NULL;
}

void core_leases_each(struct core *c, void (*fn)(void *arg, const struct core_lease *l), void *arg)
{
	const struct node *n = node_of_core(c);

	for (const struct cluster_lease *l = state_leases(n->state); l != NULL; l = l->next) {
		if (l->scope == n->link.scope) {
			const struct core_lease lease = lease_describe(l);

			fn(arg, &lease);
		}
	}
}

void core_leases_tokens(struct core *c, void (*fn)(void *arg, uint64_t token), void *arg)
{
	for (const struct cluster_lease *l = state_leases(node_of_core(c)->state); l != NULL;
		l = l->next) {
		if (l->scope != 0) {
			fn(arg, l->scope);
		} else if (bearer_is_of_cluster(l->bearer)) {
			fn(arg, l->bearer);
		}
	}
}

static bool scope_allows_claim(const struct node *n, uint64_t scope, const struct claim *h)
{
	const struct core_name name = {h->lock->name, h->lock->name_len};
	const struct core_token *t = NULL;
	struct access need;

	(void)access_set(&need, h->shared ? VERB_SHARE : VERB_LOCK, FOLDER_LOCKS, name);
	do {
		t = state_token_of_scope(n->state, scope, t, n->unix_ms);
	} while (t != NULL && !rights_allow(&t->rights, &need));
	return t != NULL;
}

bool core_client_leases_review(struct core *c, core_lease_fn *done)
{
	const struct node *n = node_of_core(c);
	bool found = false;

	for (const struct cluster_lease *l = state_leases(n->state); l != NULL; l = l->next) {
		const struct claim *h = scope_is_inherited(n, l->scope) ? l->session.claims : NULL;

		for (; h != NULL; h = h->session_next) {
			const struct core_lease_release what = {
				.name = {h->lock->name, h->lock->name_len},
				.token = h->token,
				.serial = l->session.id};

			if (!scope_allows_claim(n, l->scope, h)) {
				(void)core_lease_unlock(
					c, &(struct core_lease_ref){0}, &what, done, NULL);
				found = true;
			}
		}
	}
	return found;
}

void core_lease_locks(struct core *c, uint64_t serial,
	void (*fn)(void *arg, const struct core_lease_lock *lock), void *arg)
{
	const struct node *n = node_of_core(c);
	const struct cluster_lease *l = state_lease(n->state, serial);

	for (const struct claim *h = l != NULL ? l->session.claims : NULL; h != NULL;
		h = h->session_next) {
		const struct core_lease_lock lock = lease_describe_lock(n, h);

		fn(arg, &lock);
	}
}
