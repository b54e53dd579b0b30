/*
 * names.c - operations of this node's front-ends on locks that are held by name, on attributes,
 * and forced release.
 *
 * They live as those of locks.c do, but never wait for a holder, and wait less long for the cluster
 * (names_deadline()): the kernel keeps the directory locked meanwhile, and even `ls` hangs.
 */
#include <utlist.h>

#include "core/locks/internal.h"

static struct core_op *op_new(struct node *n, struct core_name name, core_lock_fn *done, void *arg,
	void (*submit)(struct node *n, struct core_op *op))
{
	struct core_op *op = locks_op_new(n, name, CORE_NAME_OWNER, done, arg);

	op->naming = xcalloc(1, sizeof *op->naming);
	op->submit = submit;
	locks_set_deadline(n, op, names_deadline(n));
	return op;
}

static void submit(struct node *n, struct core_op *op, Wire__Command *command)
{
	op->seq = locks_submit(n, op, command);
	op->state = OP_SUBMITTED;
}

/* The same for a command that may make a lock by name. When so many of these are undecided that
 * there is no room, the log stands still, and this one would time out as well. */
static void submit_making(struct node *n, struct core_op *op, Wire__Command *command)
{
	if (creates_have_room(n)) {
		submit(n, op, command);
		creates_begin(n, op->seq);
	} else {
		locks_finish(n, op, ST_TIMEOUT, 0);
	}
}

static void file_to_wire(const struct naming *from, Wire__LockFile *ret_wire)
{
	wire__lock_file__init(ret_wire);
	ret_wire->directory = from->directory;
	ret_wire->mode = from->attr.mode;
	ret_wire->uid = from->attr.uid;
	ret_wire->gid = from->attr.gid;
	ret_wire->mtime_ns = from->attr.mtime_ns;
}

/* --- take, give back ------------------------------------------------------------------------ */

static void submit_take(struct node *n, struct core_op *op)
{
	Wire__LockAcquire acquire = WIRE__LOCK_ACQUIRE__INIT;
	Wire__LockFile file;
	Wire__Task task;

	locks_task_to_wire(op, &task);
	file_to_wire(op->naming, &file);
	acquire.name = wire_name(op->name, op->name_len);
	acquire.kind = WIRE__LOCK_KIND__NAME;
	acquire.task = &task;
	acquire.opener = &task;
	acquire.uid = op->uid;
	acquire.file = &file;
	submit_making(n, op, WIRE_COMMAND(LOCK_ACQUIRE, lock_acquire, &acquire));
}

struct core_op *core_name_take(
	struct core *c, const struct core_name_request *req, core_lock_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_op *op = op_new(n, req->name, done, arg, submit_take);

	op->acquire = true;
	locks_op_set_task(op, &req->task, req->pod);
	op->uid = req->attr.uid;
	op->naming->directory = req->directory;
	op->naming->attr = req->attr;
	locks_op_start(n, op);
	return op;
}

static void submit_drop(struct node *n, struct core_op *op)
{
	Wire__LockRelease release = WIRE__LOCK_RELEASE__INIT;

	release.name = wire_name(op->name, op->name_len);
	release.kind = WIRE__LOCK_KIND__NAME;
	names_may_end(n, op->name, op->name_len);
	submit(n, op, WIRE_COMMAND(LOCK_RELEASE, lock_release, &release));
}

struct core_op *core_name_drop(struct core *c, struct core_name name, core_lock_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_op *op = op_new(n, name, done, arg, submit_drop);

	locks_op_start(n, op);
	return op;
}

/* --- a second name -------------------------------------------------------------------------- */

static void submit_link(struct node *n, struct core_op *op)
{
	Wire__LockLink link = WIRE__LOCK_LINK__INIT;
	Wire__Task task;

	locks_task_to_wire(op, &task);
	link.name = wire_name(op->naming->from, op->naming->from_len);
	link.target = wire_name(op->name, op->name_len);
	link.move = op->naming->move;
	link.replace = op->naming->replace;
	link.task = &task;
	link.uid = op->uid;
	if (link.move) {
		names_may_end(n, op->naming->from, op->naming->from_len);
		names_may_end(n, op->name, op->name_len);
	}
	/* The holder knows already of a lock that is moved. */
	(link.move ? submit : submit_making)(n, op, WIRE_COMMAND(LOCK_LINK, lock_link, &link));
}

struct core_op *core_name_link(
	struct core *c, const struct core_link_request *req, core_lock_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_op *op = op_new(n, req->target, done, arg, submit_link);

	ASSERT(req->name.len >= 1 && req->name.len <= CORE_NAME_MAX);
	op->acquire = !req->move; /* a rename cannot be undone */
	locks_op_set_task(op, &req->task, req->pod);
	op->uid = req->uid;
	op->naming->move = req->move;
	op->naming->replace = req->replace;
	op->naming->from_len = (uint8_t)req->name.len;
	memcpy(op->naming->from, req->name.bytes, req->name.len);
	locks_op_start(n, op);
	return op;
}

/* --- attributes, force ---------------------------------------------------------------------- */

static void submit_attr(struct node *n, struct core_op *op)
{
	Wire__LockSetAttr set = WIRE__LOCK_SET_ATTR__INIT;
	Wire__LockFile file;

	file_to_wire(op->naming, &file);
	set.name = wire_name(op->name, op->name_len);
	set.file = &file;
	set.set_mode = (op->naming->set & CORE_SET_MODE) != 0;
	set.set_uid = (op->naming->set & CORE_SET_UID) != 0;
	set.set_gid = (op->naming->set & CORE_SET_GID) != 0;
	set.set_mtime = (op->naming->set & CORE_SET_MTIME) != 0;
	set.end = op->naming->set == 0;
	set.uid = op->uid;
	submit(n, op, WIRE_COMMAND(LOCK_SET_ATTR, lock_set_attr, &set));
}

struct core_op *core_lock_set_attr(struct core *c, struct core_name name, unsigned set,
	const struct core_attr *attr, uint32_t uid, core_lock_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_op *op = op_new(n, name, done, arg, submit_attr);

	ASSERT(set != 0);
	op->uid = uid;
	op->naming->set = set;
	op->naming->attr = *attr;
	locks_op_start(n, op);
	return op;
}

struct core_op *core_lock_remove(
	struct core *c, struct core_name name, uint32_t uid, core_lock_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_op *op = op_new(n, name, done, arg, submit_attr);

	op->uid = uid;
	locks_op_start(n, op);
	return op;
}

static void submit_break(struct node *n, struct core_op *op)
{
	Wire__LockBreak force = WIRE__LOCK_BREAK__INIT;
	Wire__Command *command = WIRE_COMMAND(LOCK_BREAK, lock_break, &force);
	Wire__Author author;

	force.name = wire_name(op->name, op->name_len);
	force.token = op->naming->token;
	force.uid = op->uid;
	author_put(n, &op->naming->author, command, &author);
	submit(n, op, command);
}

struct core_op *core_lock_break(struct core *c, struct core_name name, uint64_t token, uint32_t uid,
	core_lock_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_op *op = op_new(n, name, done, arg, submit_break);

	op->uid = uid;
	op->naming->token = token;
	op->naming->author = author_of_call(n);
	locks_op_start(n, op);
	return op;
}

/* --- locks that are delegated --------------------------------------------------------------- */

/* No front-end has this owner. */
#define RECALL_OWNER UINT64_MAX

/* The operation was refused because the lock is delegated, but perhaps nobody holds it. So recall
 * the delegation, by asking who holds the lock, and start the operation anew after the answer. For
 * a while after a recall no node asks for the delegation: this comes to an end. */
static void submit_recall(struct node *n, struct core_op *op)
{
	Wire__LockAcquire acquire = WIRE__LOCK_ACQUIRE__INIT;

	acquire.name = wire_name(op->name, op->name_len);
	acquire.kind = WIRE__LOCK_KIND__RECORD;
	acquire.owner = RECALL_OWNER;
	acquire.end = CORE_RANGE_MAX;
	acquire.test = true;
	op->naming->recalls = true;
	submit(n, op, WIRE_COMMAND(LOCK_ACQUIRE, lock_acquire, &acquire));
	locks_count(n, op, RECALL_OWNER, op->seq);
}

static void begin_anew(struct node *n, struct core_op *op)
{
	op->naming->recalls = false;
	locks_uncount(n, op);
	locks_op_start(n, op);
}

void names_recalled(struct node *n, struct core_op *op)
{
	if (op->state == OP_WAITING) {
		begin_anew(n, op);
	} /* else the operation was given up, and its cancel is on the way */
}

/* --- what the log says ---------------------------------------------------------------------- */

/* The operation is answered when its cancel is applied, or when its time is up. */
void names_give_up(struct node *n, struct core_op *op)
{
	if (!op->acquire || op->giving_up || op->state == OP_DONE) {
		return;
	}
	op->giving_up = true;
	if (op->state == OP_QUEUED) {
		locks_set_deadline(n, op, n->now_ms);
		return;
	}
	submit_forget(&op->pending); /* only the result of the cancel matters now */
	op->state = OP_CANCELLING;
	(void)locks_submit_cancel(n, op, op); /* its result answers the operation */
}

void names_result(struct node *n, struct core_op *op, enum status st, uint64_t token)
{
	if (op->state == OP_CANCELLING) {
		locks_finish(n, op, ST_CANCELLED, 0);
	} else if (op->naming->recalls) {
		begin_anew(n, op); /* the delegation had ended before */
	} else if ((st == ST_BUSY || st == ST_DENIED) && delegation_is_given(n, op)) {
		creates_end(n, op->seq);
		submit_recall(n, op);
	} else {
		locks_finish(n, op, st, token);
	}
}

/* --- for the guard, which tells the makers if this process cannot ---------------------------- */

static bool is_own(const struct node *n, const struct claim *c)
{
	return c->name && n->lease.session != 0 && c->session == n->lease.session;
}

void names_claimed(struct node *n, const struct claim *c)
{
	if (is_own(n, c)) {
		NOTIFY(n->listener, name_held, c->token, &c->task);
	}
}

void names_released(struct node *n, const struct claim *c)
{
	if (is_own(n, c)) {
		node_unsave(n, JOURNAL_NAME, c->token);
		NOTIFY(n->listener, name_free, c->token);
	}
}

void names_found(struct node *n)
{
	const struct session *s = state_session(n->state, n->lease.session);

	for (const struct claim *c = s == NULL ? NULL : s->claims; c != NULL; c = c->session_next) {
		names_claimed(n, c);
	}
}

/* --- for a successor, which signals the makers of locks that were broken meanwhile ------------ */

/* NULL: this node does not hold the lock by name. */
static const struct claim *own_claim(const struct node *n, const void *name, size_t len)
{
	const struct lock *l = state_lock(n->state, name, len);

	return l != NULL && l->holders != NULL && is_own(n, l->holders) ? l->holders : NULL;
}

static void save(struct node *n, const struct claim *c)
{
	Wire__SavedName w = WIRE__SAVED_NAME__INIT;
	Wire__Task task;

	if (c != NULL && c->name) {
		core_task_to_wire(&c->task, &task);
		w.session = c->session;
		w.name = wire_name(c->lock->name, c->lock->name_len);
		w.task = &task;
		node_save(n, JOURNAL_NAME, c->token, &w.base);
	}
}

void names_save_all(struct node *n)
{
	const struct session *s = state_session(n->state, n->lease.session);

	for (const struct claim *c = s == NULL ? NULL : s->claims; c != NULL; c = c->session_next) {
		save(n, c);
	}
}

void names_may_end(struct node *n, const void *name, size_t len)
{
	const struct claim *c = own_claim(n, name, len);

	if (c != NULL) {
		node_unsave(n, JOURNAL_NAME, c->token);
	}
}

void core_name_acknowledge(struct core *c, struct core_op *op)
{
	struct node *n = node_of_core(c);

	if (op->acknowledged || (op->naming == NULL && op->from_name == 0)) {
		return;
	}
	op->acknowledged = true;
	if (op->naming == NULL || !op->acquire || op->status == ST_OK) {
		save(n, own_claim(n, op->name, op->name_len));
	}
	if (op->naming != NULL && op->naming->move) {
		save(n, own_claim(n, op->naming->from, op->naming->from_len));
	}
	creates_end(n, op->seq);
}

void names_check_inherited(
	struct node *n, uint64_t session, uint64_t token, const Wire__SavedName *w)
{
	const struct claim *c = own_claim(n, w->name.data, w->name.len);
	bool broken = w->session == session && (c == NULL || c->token != token);
	struct core_task task;

	if ((broken || session == 0) && n->listener.name_lost != NULL) {
		core_task_from_wire(&task, w->task);
		n->listener.name_lost(
			n->listener.ctx, (struct core_name){w->name.data, w->name.len}, &task);
	}
}

/* --- lost ------------------------------------------------------------------------------------ */

static void tell_lost(struct node *n, const struct lock *l, const struct claim *c)
{
	const struct core_name name = {.bytes = l->name, .len = l->name_len};

	node_unsave(n, JOURNAL_NAME, c->token);
	NOTIFY(n->listener, name_lost, name, &c->task);
}

void names_session_lost(struct node *n, uint64_t session)
{
	const struct session *s = state_session(n->state, session);

	for (const struct claim *c = s == NULL ? NULL : s->claims; c != NULL; c = c->session_next) {
		if (c->name) {
			tell_lost(n, c->lock, c);
		}
	}
	NOTIFY(n->listener, name_free, 0);
}

void names_dropped(struct node *n, const struct lock *l, const struct claim *c)
{
	if (is_own(n, c)) {
		tell_lost(n, l, c);
	}
}

/* Did this operation get the claim? A flock owner has one claim, and may know it by another token
 * (handoff.c). */
static bool is_grant_of(const struct core_op *op, const struct claim *c)
{
	if (c->record || op->owner.kind != CORE_FLOCK) {
		return c->token != 0 && op->token == c->token;
	}
	return op->owner.id == c->owner;
}

/* If the grant was not answered yet, answer that the lock is lost. */
static void take_back_answer(struct node *n, const struct claim *c)
{
	struct core_op *op;

	DL_FOREACH (n->locks->answers, op) {
		if (op->acquire && op->status == ST_OK && is_grant_of(op, c)) {
			op->status = ST_LOST;
			op->token = 0;
		}
	}
}

void names_broken(struct node *n, const struct lock *l, const struct claim *c)
{
	const struct core_name name = {.bytes = l->name, .len = l->name_len};

	if (n->lease.session == 0 || c->session != n->lease.session) {
		return;
	}
	take_back_answer(n, c);
	delayed_broken(n, c);
	if (c->name) {
		tell_lost(n, l, c);
	} else
		NOTIFY(n->listener, broken, name,
			(struct core_owner){c->record ? CORE_RECORD : CORE_FLOCK, c->owner});
}

/* --- a forced release that is part of a snapshot --------------------------------------------- */

/* Does the new state have the claim, or what is left of it? A conversion may have cost a part. */
static bool is_there(const struct node *n, const struct claim *c)
{
	const struct lock *l = state_lock(n->state, c->lock->name, c->lock->name_len);
	const struct claim *own;

	if (l == NULL) {
		return false;
	}
	if (!c->record) {
		own = state_claim(n->state, c->session, c->owner);
		return own != NULL && own->lock == l;
	}
	DL_FOREACH (l->holders, own) {
		if (own->session == c->session && own->owner == c->owner &&
			own->record == c->record) {
			return true;
		}
	}
	return false;
}

/* Does the node hold the lock by name as before, and not by a later grant? */
static bool is_same_name(const struct node *n, const struct claim *c)
{
	const struct lock *l = state_lock(n->state, c->lock->name, c->lock->name_len);

	return l != NULL && l->holders != NULL && l->holders->name && l->holders->token == c->token;
}

static bool is_about(const struct core_op *op, const struct claim *c)
{
	const struct lock *l = c->lock;

	if (op->naming != NULL && op->naming->move && c->name &&
		op->naming->from_len == l->name_len &&
		memcmp(op->naming->from, l->name, l->name_len) == 0) {
		return true;
	}
	return op->name_len == l->name_len && memcmp(op->name, l->name, l->name_len) == 0 &&
	       ((op->from_name != 0 && c->name) ||
		       (op->owner.id == c->owner && (op->naming != NULL) == c->name));
}

/* Has a request of the front-end ended the claim, or may it have? Then its answer tells. */
static bool is_asked_for(const struct node *n, const struct session *now, const struct claim *c)
{
	const struct core_op *op;

	DL_FOREACH (n->locks->all, op) {
		const struct outcome *o;

		if (!is_about(op, c) || op->seq == 0 || op->state == OP_DELAYED) {
			continue;
		}
		o = state_outcome(now, op->seq); /* looks through a list */
		if (op->state == OP_CANCELLING ||
			(op->seq <= now->last_seq && (o == NULL || o->status != ST_DENIED))) {
			return true;
		}
	}
	return false;
}

void names_compare(struct node *n, const struct state *before)
{
	const struct session *s = state_session(before, n->lease.session);
	const struct session *now = state_session(n->state, n->lease.session);
	const struct claim *c;

	for (c = s == NULL ? NULL : s->claims; c != NULL; c = c->session_next) {
		if (c->name && !is_same_name(n, c)) {
			names_released(n, c);
		}
		if ((c->token != 0 || handoff_of(n, c) != NULL) && !is_there(n, c) &&
			!is_asked_for(n, now, c)) {
			names_broken(n, c->lock, c);
		}
	}
	names_found(n);
}
