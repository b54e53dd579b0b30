/*
 * op.c - operations of front-ends that wait: for a line, a sync, a change of names.
 *
 *   want:   WAITS --line--> READY --answered--> gone
 *             ^                |
 *             +-- line lost ---+
 *   sync:   SYNCS --written, or lost--> DONE --answered--> gone
 *   follow: FOLLOWS --all written, or lost--> DONE --answered--> gone
 *   watch:  WATCHES --line changed, or left--> DONE --answered--> gone
 *   names:  WAITS --lines pinned--> FLIES --result--> DONE --answered--> gone
 *             ^                       |
 *             +-- session lost before the change happened
 *
 * A change of names needs the lines of all its names. It pins them one after the other, in the
 * order of their keys, so that two changes cannot deadlock. They stay pinned until the log has the
 * result, even if no caller waits for it any more. base/command.c submits the command, and passes
 * the result to name_result().
 *
 * Which lines a change needs depends on the values that the names stand for (keys.c). That is
 * certain only when the operation has the lines: then it checks again, and starts over if it needs
 * others.
 */
#include <utlist.h>

#include "core/cache/makers.h"
#include "core/state/access.h"
#include "core/store/store.h"

/* Shortest time between two log lines about refused links; arbitrary. */

static void wait_on(struct node *n, struct core_cache_op *op, uint64_t key)
{
	op->state = CACHE_OP_WAITS;
	op->line = line_get(n, key);
	DL_APPEND2(op->line->waits, op, wait_prev, wait_next);
	line_queue(n, op->line);
}

static void unpin(struct node *n, struct core_cache_op *op)
{
	for (unsigned i = 0; i < op->n_pins; i++) {
		struct cache_line *l = line_find(n, op->keys.of[i]);

		l->pinned = NULL;
		l->index = state_index(n->state); /* its name may have changed */
		ops_watched(n, l);
		images_follow(n, l);
		bytes_follow(n, l);
		line_queue(n, l);
	}
	op->n_pins = 0;
}

/* Remove the operation from the list of its state. */
static void detach(struct node *n, struct core_cache_op *op)
{
	switch (op->state) {
	case CACHE_OP_WAITS:
		DL_DELETE2(op->line->waits, op, wait_prev, wait_next);
		line_queue(n, op->line);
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
	DL_DELETE(n->caches->ops, op);
	free((void *)(uintptr_t)op->name.bytes);
	free(op->packed);
	free(op);
}

static void finish(struct node *n, struct core_cache_op *op, enum status st, uint64_t result)
{
	detach(n, op);
	unpin(n, op);
	if (op->done == NULL) {
		op_free(n, op);
		return;
	}
	op->state = CACHE_OP_DONE;
	op->status = st;
	op->result = result;
	DL_APPEND2(n->caches->answers, op, wait_prev, wait_next);
}

static struct core_cache_op *op_new(struct node *n, core_cache_fn *done, void *arg)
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

/* The value that the operation is about, as far as this node knows; or NULL. */
static const struct value *value_of(const struct node *n, const struct core_cache_op *op)
{
	return op->file != 0 ? state_value(n->state, op->file)
			     : state_value_named(n->state, op->dir, op->name);
}

/* The key of the line that decides about that value. */
static uint64_t key_of(const struct node *n, const struct core_cache_op *op)
{
	const struct value *v = value_of(n, op);

	return v != NULL && v->dir != NULL ? cache_key_of(v) : op->keys.of[0];
}

bool ops_miss_name(const struct node *n, const struct cache_line *l)
{
	return l->waits != NULL && l->waits->dir != 0 && value_of(n, l->waits) == NULL;
}

static bool may_have_line(struct node *n, uint64_t key, bool change)
{
	struct access lacks;

	return n->rights == NULL ||
	       node_report_unless(n, access_line(n->state, n->rights, key, change, &lacks), &lacks);
}

/* Wait for the file or name in `op`. `key`: of the line that decides if there is no such value. */
static struct core_cache_op *want(
	struct node *n, struct core_cache_op *op, uint64_t key, bool change)
{
	op->change = change;
	op->keys = (struct cache_keys){{key}, 1};
	if (node_refusal(n) != ST_OK) {
		finish(n, op, node_refusal(n), 0);
	} else if (!may_have_line(n, key_of(n, op), change)) {
		finish(n, op, ST_FORBIDDEN, 0);
	} else {
		wait_on(n, op, key_of(n, op));
	}
	return op;
}

struct core_cache_op *core_cache_want(struct core *c, uint64_t dir, struct core_name name,
	bool change, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = op_new(n, done, arg);

	if (name.len > CORE_NAME_MAX) {
		finish(n, op, ST_NOT_FOUND, 0);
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
	struct core_cache_op *op = op_new(n, done, arg);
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
		finish(n, op, v == NULL ? ST_NOT_FOUND : ST_IS_DIR, 0);
		return op;
	}
	return want(n, op, cache_key_of(v), change);
}

void core_cache_without_bytes(struct core_cache_op *op)
{
	op->no_bytes = true;
}

static bool can_use(const struct node *n, const struct core_cache_op *op)
{
	if (!op->change) {
		return line_reads(n, op->line);
	}
	/* A change of names adds nothing that can be lost, and may make room in a full store. */
	return line_writes(n, op->line) &&
	       (op->packed != NULL || !images_are_overdue(n) || images_find_store_full(n));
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
	return bytes_want(n, op->line, value_of(n, op));
}

/* Keep the line for this operation until the log has its result, and wait for the next line. */
static void pin(struct node *n, struct core_cache_op *op)
{
	struct cache_line *l = op->line;

	detach(n, op);
	l->pinned = op;
	l->used_ms = l->changed_ms = n->now_ms;
	op->state = CACHE_OP_FLIES; /* or will soon */
	op->n_pins++;
	if (op->n_pins < op->keys.n) {
		wait_on(n, op, op->keys.of[op->n_pins]);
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
			finish(n, op, st, 0);
			continue;
		}
		l->served = !waits;
		if (op->packed != NULL) {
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
	if (op->file != 0 && value_of(n, op) == NULL) {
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
	bool gone = op->file != 0 && value_of(n, op) == NULL;

	if (!still_ready(n, op)) {
		detach(n, op);
		wait_on(n, op, key_of(n, op));
		return;
	}
	n->caches->answering = op->line;
	detach(n, op);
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
			detach(n, op);
			tell(op, ST_TIMEOUT, 0);
			op->done = NULL; /* the operation goes on without a caller */
			continue;
		}
		detach(n, op);
		tell(op, op->status, op->result);
		op_free(n, op);
	}
	return any;
}

/* --- syncs ---------------------------------------------------------------------------------- */

struct core_cache_op *core_cache_sync(struct core *c, uint64_t file, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = op_new(n, done, arg);
	struct cache_image *im = image_find(n, file);

	if (im == NULL) {
		finish(n, op, ST_OK, file);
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
	finish(n, op, st, op->file);
}

struct core_cache_op *core_cache_follow(
	struct core *c, uint64_t version, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = op_new(n, done, arg);

	if (node_refusal(n) != ST_OK) {
		finish(n, op, node_refusal(n), 0);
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
		finish(n, op, losses_since(n, op->after) ? ST_LOST : ST_OK, 0);
	}
}

/* --- watches -------------------------------------------------------------------------------- */

static void end_watch(struct core_cache_op *op, enum status st)
{
	finish(op->node, op, st, MAX(state_index(op->node->state), 1) - 1);
}

static void on_woken(void *op)
{
	end_watch(op, ST_OK);
}

static void end_watches(struct node *n, uint64_t until_ms, enum status st)
{
	while (n->caches->timeouts != NULL && n->caches->timeouts->key <= until_ms) {
		end_watch(CONTAINER_OF(n->caches->timeouts, struct core_cache_op, timeout), st);
	}
}

struct core_cache_op *core_cache_watch(struct core *c, uint64_t dir, struct core_name name,
	uint64_t timeout_ms, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = op_new(n, done, arg);
	const struct value *v = state_value_named(n->state, dir, name);

	if (node_refusal(n) != ST_OK) {
		finish(n, op, node_refusal(n), 0);
		return op;
	}
	op->state = CACHE_OP_WATCHES;
	DL_DELETE(n->caches->ops, op);
	heap_set(&n->caches->timeouts, &op->timeout, n->now_ms + timeout_ms);
	op->watch = (struct core_watch){.fn = on_woken, .arg = op};
	if (name.len > 0) {
		op->line = line_get(n, v != NULL ? cache_key_of(v) : cache_key(dir, name));
		DL_APPEND2(op->line->watches, op, wait_prev, wait_next);
	}
	return op;
}

struct core_cache_op *core_cache_watch_tree(
	struct core *c, uint64_t dir, uint64_t timeout_ms, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op =
		core_cache_watch(c, dir, (struct core_name){"", 0}, timeout_ms, done, arg);

	if (op->state == CACHE_OP_WATCHES) {
		core_watch_begin(&op->node->caches->trees, dir, &op->watch);
	}
	return op;
}

void core_cache_watch_step(struct core_cache_op *op, uint64_t dir, struct core_name name)
{
	struct watch_list **table = &op->node->caches->steps;
	const struct core_watch *last;
	struct cache_step *step;
	uint64_t key;

	if (op->state != CACHE_OP_WATCHES || !value_name_is_valid(name)) {
		return;
	}
	key = cache_key(dir, name);
	last = core_watches_last(*table, key);
	if (last != NULL && last->arg == op) {
		return; /* symbolic links have led here again */
	}
	step = xcalloc(1, sizeof *step);
	step->watch = (struct core_watch){.fn = on_woken, .arg = op};
	LL_PREPEND(op->steps, step);
	core_watch_begin(table, key, &step->watch);
}

void ops_restored(struct node *n)
{
	end_watches(n, UINT64_MAX, ST_OK);
}

static void entry_changed(struct node *n, const struct value *name, bool whole)
{
	recent_add(n, name, whole);
	for (const struct value *above = name->dir; above != NULL; above = above->dir) {
		core_watches_wake(&n->caches->trees, above->file);
	}
}

void caches_name_changed(struct node *n, const struct value *name, bool gone)
{
	const struct value *v = name->names != 0 ? state_value(n->state, name->names) : name;
	const bool moved = v->directory && !gone && v->file != state_index(n->state);
	const bool written = !v->directory && !v->symlink && v->written == state_index(n->state);

	entry_changed(n, v, moved);
	for (const struct value *other = v->further; other != NULL; other = other->further_next) {
		entry_changed(n, other, false);
	}
	if (!written && n->caches->steps != NULL) {
		core_watches_wake(&n->caches->steps, cache_key_of(name));
	}
}

/* With another mode or owner, a directory may show its contents to other users. */
void caches_attr_set(struct node *n, const Wire__ValueSetAttr *w)
{
	const struct value *dir = state_value(n->state, w->file);

	if (dir != NULL && dir->dir != NULL &&
		(w->set & (CORE_CACHE_SET_MODE | CORE_CACHE_SET_UID | CORE_CACHE_SET_GID)) != 0) {
		entry_changed(n, dir, true);
	}
}

void caches_value_changed(struct node *n, const struct value *name)
{
	if (n->caches->home_values != NULL) {
		home_value_changed(n, cache_key_of(name));
	}
}

void ops_watched(struct node *n, struct cache_line *l)
{
	while (l->watches != NULL) {
		finish(n, l->watches, ST_OK, 0);
	}
}

/* --- names ---------------------------------------------------------------------------------- */

static void name_result(struct node *n, void *arg, const struct command *c);

/* The operation has all lines that it asked for, so it is certain now what the names stand for.
 * Does it need other lines? Then it starts over with these. */
static bool needs_others(struct node *n, struct core_cache_op *op, const Wire__Command *command)
{
	struct cache_keys k = cache_keys_of(n, command);

	if (cache_keys_have(&op->keys, &k)) {
		return false;
	}
	unpin(n, op);
	op->keys = k;
	wait_on(n, op, k.of[0]);
	return true;
}

/* Are all lines here, and no bytes lost? Otherwise the operation starts over, or fails. */
static bool names_are_ready(struct node *n, struct core_cache_op *op)
{
	Wire__Command *command = wire__command__unpack(NULL, op->len, op->packed);
	bool ready;

	ASSERT(command != NULL); /* change_names() has packed it */
	ready = !needs_others(n, op, command);
	if (ready && losses_concern(n, command)) {
		finish(n, op, ST_LOST, 0);
		ready = false;
	}
	wire__command__free_unpacked(command, NULL);
	return ready;
}

bool value_is_unseen(const struct node *n, uint64_t file)
{
	const struct value *v = state_value(n->state, file);
	const struct cache_image *im = image_find(n, file);

	return v != NULL && v->hidden != 0 && (im == NULL || !im->show);
}

/* Submit the bytes first: commands are applied in order. So no name ever appears without its bytes,
 * and programs that have a removed value open elsewhere keep its last bytes
 * (core_listener.cache_gone). If the store has no room for the bytes of a value that a program
 * removes, the removal goes on without them, and makes room. */
static bool bytes_are_sent(struct node *n, const struct core_cache_op *op)
{
	bool sent = true;

	for (unsigned i = 0; i < op->keys.n; i++) {
		struct cache_line *l = line_find(n, op->keys.of[i]);

		sent = ((op_makes_room(op) && images_lack_room(l)) || images_send(n, l)) && sent;
	}
	return sent;
}

static enum status may_submit(const struct node *n, const struct core_cache_op *op)
{
	if ((op->unseen != 0 && !value_is_unseen(n, op->unseen)) ||
		(op->unmade && !ephemeral_is_unmade(n, value_of(n, op)))) {
		return ST_STALE;
	}
	return op->may != NULL ? op->may(op->arg) : ST_OK;
}

void op_pinned_step(struct node *n, struct core_cache_op *op)
{
	enum status st;

	if (op->packed == NULL || op->n_pins < op->keys.n || op->submitted ||
		!names_are_ready(n, op) || !bytes_are_sent(n, op)) {
		return;
	}
	st = may_submit(n, op);
	if (st != ST_OK) {
		finish(n, op, st, 0);
		return;
	}
	op->submitted = true;
	images_write_deferred(n);
	command_send(n, NULL, op->packed, op->len, name_result, op);
}

static void name_result(struct node *n, void *arg, const struct command *c)
{
	struct core_cache_op *op = arg;
	bool abandoned = op->hides && op->done == NULL && c->status == ST_OK;

	op->submitted = false;
	n->caches->full_ms = op->removes && c->status == ST_OK ? 0 : n->caches->full_ms;
	for (unsigned i = 0; op->removes && c->status == ST_OK && i < op->n_pins; i++) {
		images_follow(n, line_find(n, op->keys.of[i])); /* these are removed, not lost */
	}
	if (c->status == ST_STALE && op->done != NULL && !n->stopping) {
		detach(n, op);
		wait_on(n, op, op->keys.of[0]); /* the session ended before the change */
		return;
	}
	finish(n, op, c->status, c->result);
	if (abandoned) {
		core_cache_discard(
			core_of_node(n), c->result); /* no caller knows of this hidden value */
	}
}

/* `command` has only its operation, and the format if that needs one. */
static struct core_cache_op *change_names(
	struct node *n, const Wire__Command *command, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op = op_new(n, done, arg);
	struct access lacks;

	op->change = true;
	op->deadline_ms = names_deadline(n);
	op->len = wire__command__get_packed_size(command);
	op->packed = xmalloc(op->len);
	(void)wire__command__pack(command, op->packed); /* returns op->len */
	op->keys = cache_keys_of(n, command);
	if (node_refusal(n) != ST_OK) {
		finish(n, op, node_refusal(n), 0);
	} else if (!node_report_unless(n,
			   access_command(n->state, n->rights, command, &lacks) != ST_FORBIDDEN,
			   &lacks)) {
		finish(n, op, ST_FORBIDDEN, 0);
	} else {
		wait_on(n, op, op->keys.of[0]);
	}
	return op;
}

/* Answer an operation without the log. */
static struct core_cache_op *refuse(struct node *n, enum status st, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op = op_new(n, done, arg);

	finish(n, op, st, 0);
	return op;
}

struct core_cache_op *core_cache_create(
	struct core *c, const struct core_cache_create *req, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op;
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__ValueCreate w = WIRE__VALUE_CREATE__INIT;
	struct bearer_wire bearer;
	Wire__ValueAttr attr;

	if (!value_name_is_valid(req->name)) {
		return refuse(n, ST_DENIED, done, arg);
	}
	if (req->symlink.len > 0) {
		w.symlink = wire_name(req->symlink.bytes, req->symlink.len);
		command.format = WIRE_FORMAT_LINKS;
	}
	value_attr_to_wire(&req->attr, &attr);
	attr.ctime_ns = n->unix_ms * 1000000;
	w.dir = req->dir;
	w.name = wire_name(req->name.bytes, req->name.len);
	w.directory = req->directory;
	w.exclusive = req->exclusive;
	w.hidden = req->hidden;
	w.attr = &attr;
	w.quota = bearer_quota(n, req->bearer, quota_of_values(n));
	command.op_case = WIRE__COMMAND__OP_VALUE_CREATE;
	command.value_create = &w;
	bearer_stamp(n, req->bearer, &command, &bearer);
	w.quota = access_needs_no_room(n->state, &command) ? 0 : w.quota;
	op = change_names(n, &command, done, arg);
	op->hides = req->hidden;
	return op;
}

static struct core_cache_op *remove_name(struct node *n, uint64_t dir, struct core_name name,
	bool directory, bool expired, core_cache_fn *done, void *arg)
{
	Wire__ValueRemove w = WIRE__VALUE_REMOVE__INIT;

	w.dir = dir;
	w.name = wire_name(name.bytes, name.len);
	w.directory = directory;
	w.expired = expired;
	return change_names(n, WIRE_COMMAND(VALUE_REMOVE, value_remove, &w), done, arg);
}

struct core_cache_op *core_cache_remove(struct core *c, uint64_t dir, struct core_name name,
	bool directory, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op;

	if (!value_name_is_valid(name)) {
		return refuse(n, ST_NOT_FOUND, done, arg);
	}
	op = remove_name(n, dir, name, directory, false, done, arg);
	op->removes = true;
	return op;
}

struct core_cache_op *core_cache_link(struct core *c, uint64_t file, uint64_t dir,
	struct core_name name, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__ValueLink w = WIRE__VALUE_LINK__INIT;

	if (!value_name_is_valid(name)) {
		return refuse(n, ST_DENIED, done, arg);
	}
	w.file = file;
	w.dir = dir;
	w.name = wire_name(name.bytes, name.len);
	w.quota = quota_of_values(n);
	command.format = WIRE_FORMAT_LINKS;
	command.op_case = WIRE__COMMAND__OP_VALUE_LINK;
	command.value_link = &w;
	return change_names(n, &command, done, arg);
}

void core_cache_discard(struct core *c, uint64_t file)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);

	if (v != NULL && !n->stopping && value_is_unseen(n, file)) { /* else the session ends it */
		remove_name(n, v->dir->file, value_name(v), false, false, NULL, NULL)->unseen =
			file;
	}
}

/* core_cache_fn: without one, a refused operation is freed before it is returned. */
static void ignore_result(void *arg, enum status st, uint64_t file)
{
}

void op_expire(struct node *n, const struct value *v, bool unmade)
{
	const struct cache_line *l = line_find(n, cache_key_of(v));

	/* Leave the value for now if a removal may be under way, a program is using it, or a
	 * program has written new bytes that the full store refused. */
	if (l == NULL || (l->pinned == NULL && l->waits == NULL && !images_are_held(l) &&
				 !images_lack_room(l))) {
		const struct core_name name = value_name(v);
		struct core_cache_op *op =
			remove_name(n, v->dir->file, name, false, !unmade, ignore_result, NULL);

		op->done = NULL;
		if (unmade) {
			op->unmade = true;
			op->dir = v->dir->file;
			op->name = (struct core_name){xmemdup(name.bytes, name.len), name.len};
		}
	}
}

struct core_cache_op *core_cache_rename(
	struct core *c, const struct core_cache_rename *req, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__ValueRename w = WIRE__VALUE_RENAME__INIT;

	if (!value_name_is_valid(req->from) || !value_name_is_valid(req->to)) {
		return refuse(
			n, value_name_is_valid(req->from) ? ST_DENIED : ST_NOT_FOUND, done, arg);
	}
	w.from_dir = req->from_dir;
	w.from = wire_name(req->from.bytes, req->from.len);
	w.to_dir = req->to_dir;
	w.to = wire_name(req->to.bytes, req->to.len);
	w.no_replace = req->no_replace;
	w.exchange = req->exchange;
	command.format = req->exchange ? WIRE_FORMAT_LINKS : 0;
	command.op_case = WIRE__COMMAND__OP_VALUE_RENAME;
	command.value_rename = &w;
	return change_names(n, &command, done, arg);
}

struct core_cache_op *core_cache_set_attr(struct core *c, uint64_t dir, unsigned set,
	const struct core_cache_attr *attr, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, dir);
	Wire__ValueSetAttr w = WIRE__VALUE_SET_ATTR__INIT;
	Wire__ValueAttr to;

	if (v == NULL || v->dir == NULL) {
		return refuse(n, v == NULL ? ST_NOT_FOUND : ST_DENIED, done, arg);
	}
	value_attr_to_wire(attr, &to);
	to.ctime_ns = n->unix_ms * 1000000;
	w.file = dir;
	w.set = set;
	w.attr = &to;
	return change_names(n, WIRE_COMMAND(VALUE_SET_ATTR, value_set_attr, &w), done, arg);
}

void core_cache_ask_first(struct core_cache_op *op, core_cache_may_fn *may)
{
	op->may = may;
}

/* --- interrupted operations ------------------------------------------------------------------- */

bool core_cache_has_not_begun(const struct core_cache_op *op)
{
	return op->state != CACHE_OP_DONE && !op->submitted;
}

static void drop(struct node *n, struct core_cache_op *op)
{
	detach(n, op);
	unpin(n, op);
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
	} else {
		op->done = NULL;
	}
}

/* --- time, views, sessions -------------------------------------------------------------------- */

static void time_is_up(struct node *n, struct core_cache_op *op)
{
	if (op->state == CACHE_OP_DONE) {
		return;
	}
	if (!op->submitted) {
		finish(n, op,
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

	return waits_for_others(op) && node_lives(n) && node_leader(n) != 0 &&
	       store_fault(n) == NULL;
}

/* Time that is spent waiting for one node does not count. The first half of the time limit counts
 * anyway, because the node needs a moment to notice that the majority is gone. */
static void extend_deadline(const struct node *n, struct core_cache_op *op)
{
	uint64_t limit_ms = op->packed != NULL ? names_deadline(n) - n->now_ms : n->o.timeo_ms;

	if (n->now_ms >= op->since_ms + limit_ms / 2 && core_cache_waits_for_node(op)) {
		op->deadline_ms = n->now_ms + limit_ms;
	}
}

void ops_tick(struct node *n)
{
	struct core_cache_op *op, *next;

	if (n->link.revoked) {
		end_watches(n, UINT64_MAX, ST_REVOKED);
	}
	end_watches(n, n->now_ms, ST_TIMEOUT);
	DL_FOREACH_SAFE (n->caches->ops, op, next) {
		extend_deadline(n, op);
		if (n->now_ms >= op->deadline_ms || n->link.revoked) {
			time_is_up(n, op);
		} else if (op->state == CACHE_OP_WAITS &&
			   !may_have_line(n, op->line->key, op->change)) {
			finish(n, op, ST_FORBIDDEN, 0); /* the rules or the names have changed */
		} else if (op->state == CACHE_OP_WAITS) {
			line_queue(n, op->line); /* asks again */
		}
	}
}

void caches_retry_waits(struct node *n)
{
	struct core_cache_op *op;

	DL_FOREACH (n->caches->ops, op) {
		if (op->state == CACHE_OP_WAITS) {
			line_queue(n, op->line); /* asks the new home */
		}
	}
}

/* A submitted change may still happen: the log decides that when it ends the session. */
void ops_session_lost(struct node *n)
{
	struct core_cache_op *op, *next;

	DL_FOREACH_SAFE (n->caches->ops, op, next) {
		if (op->n_pins > 0) {
			unpin(n, op);
			if (!op->submitted) {
				detach(n, op);
				wait_on(n, op, op->keys.of[0]);
			}
		}
	}
}

/* The node waits for submitted changes of names, and ends its session after them. */
void ops_shutdown(struct node *n)
{
	struct core_cache_op *op, *next;

	end_watches(n, UINT64_MAX, ST_SHUTDOWN);
	DL_FOREACH_SAFE (n->caches->ops, op, next) {
		if (op->state != CACHE_OP_DONE && op->state != CACHE_OP_SYNCS && !op->submitted) {
			finish(n, op, ST_SHUTDOWN, 0);
		}
	}
}

void ops_fini(struct node *n)
{
	end_watches(n, UINT64_MAX, ST_SHUTDOWN);
	while (n->caches->ops != NULL) {
		struct core_cache_op *op = n->caches->ops;

		detach(n, op);
		op->n_pins = 0; /* their lines are freed separately */
		op_free(n, op);
	}
}
