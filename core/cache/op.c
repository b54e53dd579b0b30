/*
 * op.c - operations of front-ends that wait: their lists, answers and time limits; waits for a line
 * and for a sync. op.h draws their states.
 */
#include <utlist.h>

#include "core/cache/op.h"
#include "core/state/access.h"
#include "core/state/work.h"
#include "core/store/store.h"

void cache_op_wait_on(struct node *n, struct core_cache_op *op, uint64_t key)
{
	op->state = CACHE_OP_WAITS;
	op->line = line_get(n, key);
	DL_APPEND2(op->line->waits, op, wait_prev, wait_next);
	line_queue(n, op->line);
}

void cache_line_unpin(struct node *n, struct cache_line *l)
{
	l->pinned = NULL;
	l->index = state_index(n->state);
	ops_watched(n, l);
	images_follow(n, l);
	bytes_follow(n, l);
	line_queue(n, l);
}

void cache_op_unpin(struct node *n, struct core_cache_op *op)
{
	for (unsigned i = 0; i < op->n_pins; i++) {
		cache_line_unpin(n, line_find(n, op->keys.of[i]));
	}
	op->n_pins = 0;
}

void cache_op_detach(struct node *n, struct core_cache_op *op)
{
	switch (op->state) {
	case CACHE_OP_WAITS:
		DL_DELETE2(op->line->waits, op, wait_prev, wait_next);
		line_queue(n, op->line);
		break;
	case CACHE_OP_THROTTLED:
		break;
	case CACHE_OP_QUEUED:
		permit_end(n, &op->permit);
		break;
	case CACHE_OP_READY:
		op->line->n_answering--;
		line_queue(n, op->line);
		DL_DELETE2(n->caches->answers, op, wait_prev, wait_next);
		break;
	case CACHE_OP_WATCHES:
		if (op->line != NULL) {
			DL_DELETE2(op->line->watches, op, wait_prev, wait_next);
			line_queue(n, op->line);
		}
		core_watch_end(&op->watch);
		for (struct cache_step *step = op->steps; step != NULL; step = step->next) {
			core_watch_end(&step->watch);
		}
		LIST_FREE(op->steps);
		heap_remove(&n->caches->timeouts, &op->timeout);
		DL_APPEND(n->caches->ops, op);
		break;
	case CACHE_OP_SYNCS:
		DL_DELETE2(op->image->syncs, op, wait_prev, wait_next);
		break;
	case CACHE_OP_FOLLOWS:
		DL_DELETE2(n->caches->follows, op, wait_prev, wait_next);
		break;
	case CACHE_OP_DONE:
		DL_DELETE2(n->caches->answers, op, wait_prev, wait_next);
		break;
	case CACHE_OP_FLIES:
		if (op->overdue) {
			op->overdue = false;
			DL_DELETE2(n->caches->answers, op, wait_prev, wait_next);
		}
		break;
	}
	op->line = NULL;
	op->image = NULL;
}

/* The operation must be on no list except caches->ops. */
static void op_free(struct node *n, struct core_cache_op *op)
{
	permit_end(n, &op->permit);
	DL_DELETE(n->caches->ops, op);
	free((void *)(uintptr_t)op->name.bytes);
	free(op->packed);
	free(op);
}

void cache_op_finish(struct node *n, struct core_cache_op *op, enum status st, uint64_t result)
{
	cache_op_detach(n, op);
	cache_op_unpin(n, op);
	if (op->done == NULL) {
		op_free(n, op);
		return;
	}
	op->state = CACHE_OP_DONE;
	op->status = st;
	op->result = result;
	DL_APPEND2(n->caches->answers, op, wait_prev, wait_next);
}

struct core_cache_op *cache_op_new(struct node *n, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op = xcalloc(1, sizeof *op);

	op->node = n;
	op->state = CACHE_OP_FLIES; /* on no list yet */
	op->since_ms = n->now_ms;
	op->deadline_ms = n->now_ms + n->o.timeo_ms;
	op->done = done;
	op->arg = arg;
	DL_APPEND(n->caches->ops, op);
	return op;
}

/* --- wants ---------------------------------------------------------------------------------- */

const struct value *cache_op_value(const struct node *n, const struct core_cache_op *op)
{
	return op->file != 0 ? state_value(n->state, op->file)
			     : state_value_named(n->state, op->dir, op->name);
}

/* The key of the line that decides about that value. */
static uint64_t key_of(const struct node *n, const struct core_cache_op *op)
{
	const struct value *v = cache_op_value(n, op);

	return v != NULL && v->dir != NULL ? cache_key_of(v) : op->keys.of[0];
}

bool ops_miss_name(const struct node *n, const struct cache_line *l)
{
	return l->waits != NULL && l->waits->dir != 0 && cache_op_value(n, l->waits) == NULL;
}

static bool may_have_line(struct node *n, uint64_t key, bool change)
{
	struct access lacks;

	return n->rights == NULL ||
	       node_report_unless(n, access_line(n->state, n->rights, key, change, &lacks), &lacks);
}

/* A value with many names costs the servers much at each write-back. */
static bool needs_permit(const struct node *n, const struct core_cache_op *op)
{
	const struct value *v = op->change && !op->is_admitted ? cache_op_value(n, op) : NULL;

	return v != NULL && value_is_costly(v, n->o.costly_names);
}

/* A throttled operation waits for no line, so that other programs and nodes can use the value. */
static void begin_wait(struct node *n, struct core_cache_op *op)
{
	struct cache_line *l = op->change ? line_find(n, key_of(n, op)) : NULL;

	if (l != NULL && l->throttled) {
		l->throttled = false;
		op->is_bulk = true;
	}
	if (op->is_bulk && throttle_is_closed(n)) {
		op->state = CACHE_OP_THROTTLED;
	} else if (needs_permit(n, op)) {
		cache_op_queue(n, op);
	} else {
		cache_op_wait_on(n, op, key_of(n, op));
	}
}

static void admitted(void *arg)
{
	struct core_cache_op *op = arg;

	op->is_admitted = true;
	cache_op_wait_on(op->node, op, op->packed != NULL ? op->keys.of[0] : key_of(op->node, op));
}

void cache_op_queue(struct node *n, struct core_cache_op *op)
{
	op->state = CACHE_OP_QUEUED;
	permit_want(n, &op->permit, admitted, op);
}

/* Wait for the file or name in `op`. `key`: of the line that decides if there is no such value. */
static struct core_cache_op *want(
	struct node *n, struct core_cache_op *op, uint64_t key, bool change)
{
	op->change = change;
	op->keys = (struct cache_keys){{key}, 1};
	if (node_refusal(n) != ST_OK) {
		cache_op_finish(n, op, node_refusal(n), 0);
	} else if (!may_have_line(n, key_of(n, op), change)) {
		cache_op_finish(n, op, ST_FORBIDDEN, 0);
	} else {
		begin_wait(n, op);
	}
	return op;
}

struct core_cache_op *core_cache_want(struct core *c, uint64_t dir, struct core_name name,
	bool change, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = cache_op_new(n, done, arg);

	if (name.len > CORE_NAME_MAX) {
		cache_op_finish(n, op, ST_NOT_FOUND, 0);
		return op;
	}
	op->dir = dir;
	op->name = (struct core_name){xmemdup(name.bytes, name.len), name.len};
	return want(n, op, cache_key(dir, name), change);
}

struct core_cache_op *core_cache_want_file(
	struct core *c, uint64_t file, bool change, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);
	struct core_cache_op *op = cache_op_new(n, done, arg);
	uint64_t key;

	op->file = file;
	if (v == NULL && bytes_are_left(n, file, &key)) {
		return want(n, op, key, false); /* no other node can have the removed value */
	}
	if (value_is_ahead(n, file)) {
		return want(
			n, op, file, change); /* any line will do: none comes before a session */
	}
	if (v == NULL || v->dir == NULL) {
		cache_op_finish(n, op, v == NULL ? ST_NOT_FOUND : ST_IS_DIR, 0);
		return op;
	}
	return want(n, op, cache_key_of(v), change);
}

void core_cache_without_bytes(struct core_cache_op *op)
{
	op->no_bytes = true;
}

void core_cache_will_write(struct core_cache_op *op, uint64_t size)
{
	op->is_bulk =
		op->is_bulk || store_takes_value(op->node, cache_op_value(op->node, op), size);
}

static bool pins(const struct core_cache_op *op)
{
	return op->packed != NULL || op->is_permit || op->commit != NULL;
}

static bool can_use(const struct node *n, const struct core_cache_op *op)
{
	if (!op->change && pins(op)) {
		/* A loan ends without a recall, and a pin would keep a writer from filling its
		 * value. */
		return op->line->held != CORE_CACHE_INVALID && !op->line->leaving &&
		       !images_are_held(op->line) && line_reads(n, op->line);
	}
	if (!op->change) {
		return line_reads(n, op->line);
	}
	/* A change of names adds nothing that can be lost, and may make room in a full store. */
	return line_writes(n, op->line) && (pins(op) || !images_are_overdue(n));
}

/* Fetch the bytes for an operation that can use its line. A change of names needs none. */
static enum status want_bytes(struct node *n, const struct core_cache_op *op)
{
	uint64_t key;

	if (op->packed != NULL) {
		return ST_OK;
	}
	if (op->file != 0 && bytes_are_left(n, op->file, &key)) {
		return ST_WAITING;
	}
	if (op->no_bytes) {
		return ST_OK;
	}
	if (key_of(n, op) != op->line->key) {
		return ST_OK; /* still_ready() sends the operation to the right line */
	}
	return bytes_want(n, op->line, cache_op_value(n, op));
}

/* Keep the line for this operation until the log has its result, and wait for the next line. */
static void pin(struct node *n, struct core_cache_op *op)
{
	struct cache_line *l = op->line;

	cache_op_detach(n, op);
	l->pinned = op;
	l->used_ms = n->now_ms;
	l->changed_ms = op->change ? n->now_ms : l->changed_ms;
	op->state = CACHE_OP_FLIES; /* or will soon */
	if (op->commit != NULL) {
		commit_line_pinned(op->commit);
		return;
	}
	op->n_pins++;
	if (op->n_pins < op->keys.n) {
		cache_op_wait_on(n, op, op->keys.of[op->n_pins]);
	}
}

/* Serve the waiting operations. Those behind one that waits to change the value, or its name, wait
 * as well: the kernel must drop its pages before a change, and steady readers would put that off
 * for ever. But they pass a change that still waits for other nodes. */
void ops_serve(struct node *n, struct cache_line *l)
{
	struct core_cache_op *op, *next;
	bool waits = false; /* for bytes: the line is not served before these have come */
	enum status st;

	DL_FOREACH_SAFE2 (l->waits, op, next, wait_next) {
		if (l->pinned != NULL ||
			(op->change && l->held == CORE_CACHE_EXCLUSIVE && !can_use(n, op))) {
			return;
		}
		if (!can_use(n, op)) {
			continue;
		}
		st = want_bytes(n, op);
		if (st == ST_WAITING && op->change) {
			return;
		}
		if (st == ST_WAITING) {
			waits = true;
			l->served = false;
			continue;
		}
		if (st != ST_OK) {
			cache_op_finish(n, op, st, 0);
			continue;
		}
		l->served = !waits;
		if (pins(op)) {
			pin(n, op);
			continue;
		}
		DL_DELETE2(l->waits, op, wait_prev, wait_next);
		l->n_answering++;
		op->state = CACHE_OP_READY;
		DL_APPEND2(n->caches->answers, op, wait_prev, wait_next);
	}
}

/* Can the operation still use its line? Since it was served, the name may have passed to another
 * value, or the line to another node. */
static bool still_ready(struct node *n, struct core_cache_op *op)
{
	if (op->file != 0 && cache_op_value(n, op) == NULL) {
		return true; /* the answer will be ST_NOT_FOUND */
	}
	return key_of(n, op) == op->line->key && can_use(n, op) && want_bytes(n, op) == ST_OK;
}

static void tell(const struct core_cache_op *op, enum status st, uint64_t result)
{
	if (op->done != NULL) {
		op->done(op->arg, st, result);
	}
}

static void answer_ready(struct node *n, struct core_cache_op *op)
{
	bool gone = op->file != 0 && cache_op_value(n, op) == NULL;

	if (!still_ready(n, op) || (op->is_bulk && throttle_is_closed(n)) || needs_permit(n, op)) {
		cache_op_detach(n, op);
		begin_wait(n, op);
		return;
	}
	if (op->is_admitted && cache_op_value(n, op) != NULL) {
		permit_charge(n, &op->permit, value_work(cache_op_value(n, op)));
	}
	n->caches->answering = op->line;
	cache_op_detach(n, op);
	tell(op, gone ? ST_NOT_FOUND : ST_OK, op->file);
	n->caches->answering = NULL;
	op_free(n, op);
}

bool caches_answer(struct node *n)
{
	/* Operations that are added during the answers wait for the next pass: otherwise this might
	 * not end. */
	struct core_cache_op *last =
		n->caches->answers != NULL ? n->caches->answers->wait_prev : NULL;
	struct core_cache_op *op;
	bool more = last != NULL;
	bool any = more;

	while (more && (op = n->caches->answers) != NULL) {
		more = op != last;
		if (op->state == CACHE_OP_READY) {
			answer_ready(n, op);
			continue;
		}
		if (op->state == CACHE_OP_FLIES) {
			cache_op_detach(n, op);
			tell(op, ST_TIMEOUT, 0);
			op->done = NULL; /* the operation goes on without a caller */
			continue;
		}
		cache_op_detach(n, op);
		tell(op, op->status, op->result);
		op_free(n, op);
	}
	return commits_answer(n) || any;
}

/* --- syncs ---------------------------------------------------------------------------------- */

struct core_cache_op *core_cache_sync(struct core *c, uint64_t file, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = cache_op_new(n, done, arg);
	struct cache_image *im = image_find(n, file);

	if (im == NULL) {
		cache_op_finish(n, op, ST_OK, file);
		return op;
	}
	op->state = CACHE_OP_SYNCS;
	op->file = file;
	op->image = im;
	op->revision = im->is.revision;
	image_release(n, im);
	DL_APPEND2(im->syncs, op, wait_prev, wait_next);
	image_write(n, im);
	return op;
}

void op_synced(struct node *n, struct core_cache_op *op, enum status st)
{
	cache_op_finish(n, op, st, op->file);
}

struct core_cache_op *core_cache_follow(
	struct core *c, uint64_t version, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = cache_op_new(n, done, arg);

	if (node_refusal(n) != ST_OK) {
		cache_op_finish(n, op, node_refusal(n), 0);
		return op;
	}
	op->state = CACHE_OP_FOLLOWS;
	op->last_change = caches_last_change(n);
	op->after = version;
	DL_APPEND2(n->caches->follows, op, wait_prev, wait_next);
	caches_hurry(n, op->last_change);
	return op;
}

/* Only a node with a session knows which writes of its last session the log has. */
void ops_turn(struct node *n)
{
	struct core_cache_op *op;

	while ((op = n->caches->follows) != NULL && node_lives(n) &&
		caches_have_written(n, op->last_change)) {
		cache_op_finish(n, op, losses_since(n, op->after) ? ST_LOST : ST_OK, 0);
	}
}

/* --- interrupted operations ------------------------------------------------------------------- */

bool core_cache_has_not_begun(const struct core_cache_op *op)
{
	return op->state != CACHE_OP_DONE && !op->submitted;
}

static void drop(struct node *n, struct core_cache_op *op)
{
	cache_op_detach(n, op);
	cache_op_unpin(n, op);
	op_free(n, op);
}

bool core_cache_interrupt(struct core *c, struct core_cache_op *op)
{
	if (!core_cache_has_not_begun(op)) {
		return false;
	}
	tell(op, ST_CANCELLED, 0);
	drop(node_of_core(c), op);
	return true;
}

void core_cache_forget(struct core *c, struct core_cache_op *op)
{
	if (core_cache_has_not_begun(op)) {
		drop(node_of_core(c), op);
		return;
	}
	op->done = NULL;
	if (op->hides && op->state == CACHE_OP_DONE && op->status == ST_OK) {
		core_cache_discard(c, op->result);
	}
}

/* --- time, views, sessions -------------------------------------------------------------------- */

static void time_is_up(struct node *n, struct core_cache_op *op)
{
	if (op->state == CACHE_OP_DONE) {
		return;
	}
	if (!op->submitted) {
		cache_op_finish(n, op,
			n->link.revoked && op->state != CACHE_OP_SYNCS ? ST_REVOKED : ST_TIMEOUT,
			0);
	} else if (op->done != NULL && !op->overdue) {
		op->overdue = true;
		DL_APPEND2(n->caches->answers, op, wait_prev, wait_next);
	}
}

/* Does the operation wait for a line that other nodes have to give, itself or behind a change of
 * names? */
static bool waits_for_others(const struct core_cache_op *op)
{
	while (op->state == CACHE_OP_WAITS && op->line->pinned != NULL) {
		op = op->line->pinned; /* it waits for a higher key, if for any */
	}
	return op->state == CACHE_OP_WAITS && op->line->want != 0 &&
	       (op->change || op->line->held == CORE_CACHE_INVALID);
}

/* A node gives its lines back, or its session ends. Both take a majority, and a store that works.
 */
bool core_cache_waits_for_node(const struct core_cache_op *op)
{
	const struct node *n = op->node;

	return (op->state == CACHE_OP_QUEUED || waits_for_others(op)) && node_lives(n) &&
	       node_leader(n) != 0 && store_fault(n) == NULL;
}

/* A change of names has a short time limit, which is for a missing majority. While it waits for one
 * node, it has all of `timeo`. The first half of the short limit counts anyway, because this node
 * needs a moment to notice that the majority is gone. */
static void extend_deadline(const struct node *n, struct core_cache_op *op)
{
	const uint64_t short_ms = names_deadline(n) - n->now_ms;
	const uint64_t end_ms = MIN(n->now_ms + short_ms, op->since_ms + n->o.timeo_ms);

	if (n->now_ms >= op->since_ms + short_ms / 2 && core_cache_waits_for_node(op)) {
		op->deadline_ms = MAX(op->deadline_ms, end_ms);
	}
}

void ops_tick(struct node *n)
{
	struct core_cache_op *op, *next;

	if (n->link.revoked) {
		ops_end_watches(n, UINT64_MAX, ST_REVOKED);
	}
	ops_end_watches(n, n->now_ms, ST_TIMEOUT);
	DL_FOREACH_SAFE (n->caches->ops, op, next) {
		extend_deadline(n, op);
		if (n->now_ms >= op->deadline_ms || n->link.revoked) {
			time_is_up(n, op);
		} else if (op->state == CACHE_OP_WAITS &&
			   !may_have_line(n, op->line->key, op->change)) {
			cache_op_finish(
				n, op, ST_FORBIDDEN, 0); /* the rules or the names have changed */
		} else if (op->state == CACHE_OP_THROTTLED ||
			   (op->state == CACHE_OP_WAITS && op->is_bulk && throttle_is_closed(n))) {
			cache_op_detach(n, op);
			begin_wait(n, op);
		} else if (op->state == CACHE_OP_WAITS) {
			line_queue(n, op->line); /* asks again */
		}
	}
}

enum wait_kind caches_write_back_wait(const struct node *n)
{
	return n->caches->loads != NULL ? WAIT_STORE : WAIT_WRITE_BACK;
}

static enum wait_kind wait_of(const struct node *n, const struct core_cache_op *op)
{
	if (op->submitted || !node_lives(n)) {
		return WAIT_LOG;
	}
	if (op->state == CACHE_OP_THROTTLED && n->caches->throttle.given_up.number != 0) {
		return WAIT_STORE;
	}
	if (op->state != CACHE_OP_WAITS || (op->change && images_are_overdue(n))) {
		return caches_write_back_wait(n);
	}
	return bytes_are_awaited(op->line) ? WAIT_STORE : WAIT_VALUE;
}

void caches_note_waits(const struct node *n, struct waits *w)
{
	const struct core_cache_op *op;

	DL_FOREACH (n->caches->ops, op) {
		if (op->state != CACHE_OP_READY && op->state != CACHE_OP_DONE &&
			op->state != CACHE_OP_QUEUED) {
			waits_note(w, wait_of(n, op), op->since_ms);
		}
	}
	commits_note_waits(n, w);
}

void caches_retry_waits(struct node *n)
{
	struct core_cache_op *op;

	DL_FOREACH (n->caches->ops, op) {
		if (op->state == CACHE_OP_WAITS) {
			line_queue(n, op->line); /* asks the new home */
		}
	}
	commits_retry_waits(n);
}

/* A submitted change may still happen: the log decides that when it ends the session. */
void ops_session_lost(struct node *n)
{
	struct core_cache_op *op, *next;

	DL_FOREACH_SAFE (n->caches->ops, op, next) {
		if (op->n_pins > 0) {
			cache_op_unpin(n, op);
			if (!op->submitted) {
				cache_op_detach(n, op);
				cache_op_wait_on(n, op, op->keys.of[0]);
			}
		}
	}
}

/* The node waits for submitted changes of names, and ends its session after them. */
void ops_shutdown(struct node *n)
{
	struct core_cache_op *op, *next;

	ops_end_watches(n, UINT64_MAX, ST_SHUTDOWN);
	DL_FOREACH_SAFE (n->caches->ops, op, next) {
		if (op->state != CACHE_OP_DONE && op->state != CACHE_OP_SYNCS && !op->submitted) {
			cache_op_finish(n, op, ST_SHUTDOWN, 0);
		}
	}
}

void ops_fini(struct node *n)
{
	ops_end_watches(n, UINT64_MAX, ST_SHUTDOWN);
	while (n->caches->ops != NULL) {
		struct core_cache_op *op = n->caches->ops;

		cache_op_detach(n, op);
		op->n_pins = 0; /* their lines are freed separately */
		op_free(n, op);
	}
}
