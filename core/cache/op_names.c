/*
 * op_names.c - operations that create, remove, link and rename.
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
#include "core/cache/makers.h"
#include "core/cache/op.h"
#include "core/state/access.h"
#include "core/state/work.h"

static void name_result(struct node *n, void *arg, const struct command *c);

/* The operation has all lines that it asked for, so it is certain now what the names stand for.
 * Does it need other lines? Then it starts over with these. */
static bool needs_others(struct node *n, struct core_cache_op *op, const Wire__Command *command)
{
	struct cache_keys k = cache_keys_of(n, command);

	if (cache_keys_have(&op->keys, &k)) {
		return false;
	}
	cache_op_unpin(n, op);
	op->keys = k;
	cache_op_wait_on(n, op, k.of[0]);
	return true;
}

static bool has_too_many_links(const struct node *n, const Wire__Command *command)
{
	const struct value *v = command->op_case == WIRE__COMMAND__OP_VALUE_LINK
					? state_value(n->state, command->value_link->file)
					: NULL;

	return v != NULL && 1 + v->rare->n_further >= CORE_CACHE_LINKS_MAX;
}

/* Are all lines here, and no bytes lost? Otherwise the operation starts over, or fails. */
static bool names_are_ready(struct node *n, struct core_cache_op *op)
{
	Wire__Command *command = wire__command__unpack(NULL, op->len, op->packed);
	bool ready;

	ASSERT(command != NULL); /* change_names() has packed it */
	ready = !needs_others(n, op, command);
	if (ready && losses_refuse(n, command)) {
		cache_op_finish(n, op, ST_LOST, 0);
		ready = false;
	} else if (ready && has_too_many_links(n, command)) {
		cache_op_finish(n, op, ST_TOO_BIG, 0);
		ready = false;
	}
	wire__command__free_unpacked(command, NULL);
	return ready;
}

bool value_is_unseen(const struct node *n, uint64_t file)
{
	const struct value *v = state_value(n->state, file);
	const struct cache_image *im = image_find(n, file);

	return v != NULL && v->rare->hidden != 0 && (im == NULL || !im->show);
}

/* Submit the bytes first: commands are applied in order. So no name ever appears without its bytes,
 * and programs that have a removed value open elsewhere keep its last bytes
 * (core_listener.cache_gone). If the disk has no room for the bytes of a value that a program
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

/* Such a discard must not wait for the store, which may be full: it has no time limit. */
static bool discards_seen_value(const struct node *n, const struct core_cache_op *op)
{
	return op->unseen != 0 && !value_is_unseen(n, op->unseen);
}

static enum status may_submit(const struct node *n, const struct core_cache_op *op)
{
	if (discards_seen_value(n, op) ||
		(op->unmade && !ephemeral_is_unmade(n, cache_op_value(n, op)))) {
		return ST_STALE;
	}
	return op->may != NULL ? op->may(op->arg) : ST_OK;
}

void op_pinned_step(struct node *n, struct core_cache_op *op)
{
	enum status st;

	if (op->commit != NULL) {
		commit_pinned_step(op->commit);
		return;
	}
	if (op->packed == NULL || op->n_pins < op->keys.n || op->submitted ||
		!names_are_ready(n, op) || !(discards_seen_value(n, op) || bytes_are_sent(n, op))) {
		return;
	}
	st = may_submit(n, op);
	if (st != ST_OK) {
		cache_op_finish(n, op, st, 0);
		return;
	}
	op->submitted = true;
	images_write_deferred(n);
	permit_spend(n, &op->permit, command_send(n, NULL, op->packed, op->len, name_result, op));
}

static void name_result(struct node *n, void *arg, const struct command *c)
{
	struct core_cache_op *op = arg;
	bool abandoned = op->hides && op->done == NULL && c->status == ST_OK;

	op->submitted = false;
	for (unsigned i = 0; op->removes && c->status == ST_OK && i < op->n_pins; i++) {
		images_follow(n, line_find(n, op->keys.of[i])); /* these are removed, not lost */
	}
	if (c->status == ST_STALE && op->done != NULL && !n->stopping) {
		cache_op_detach(n, op);
		cache_op_wait_on(n, op, op->keys.of[0]); /* the session ended before the change */
		return;
	}
	cache_op_finish(n, op, c->status, c->result);
	if (abandoned) {
		core_cache_discard(
			core_of_node(n), c->result); /* no caller knows of this hidden value */
	}
}

/* `command` has only its operation, and the format if that needs one. */
static struct core_cache_op *change_names(
	struct node *n, Wire__Command *command, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op = cache_op_new(n, done, arg);
	struct access lacks;
	Wire__Author author;

	author_stamp(n, command, &author);
	op->change = true;
	op->deadline_ms = names_deadline(n);
	op->len = wire__command__get_packed_size(command);
	op->packed = xmalloc(op->len);
	(void)wire__command__pack(command, op->packed); /* returns op->len */
	op->keys = cache_keys_of(n, command);
	if (node_refusal(n) != ST_OK) {
		cache_op_finish(n, op, node_refusal(n), 0);
	} else if (!node_report_unless(n,
			   access_command(n->state, n->rights, command, &lacks) != ST_FORBIDDEN,
			   &lacks)) {
		cache_op_finish(n, op, ST_FORBIDDEN, 0);
	} else if (command_is_costly(n->state, command, n->o.costly_names)) {
		cache_op_queue(n, op);
	} else {
		cache_op_wait_on(n, op, op->keys.of[0]);
	}
	command->author = NULL;
	return op;
}

/* Answer an operation without the log. */
static struct core_cache_op *refuse(struct node *n, enum status st, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op = cache_op_new(n, done, arg);

	cache_op_finish(n, op, st, 0);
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

/* core_cache_fn: without one, a refused operation is freed before it is returned. */
static void ignore_result(void *arg, enum status st, uint64_t file)
{
}

void core_cache_discard(struct core *c, uint64_t file)
{
	struct node *n = node_of_core(c);
	const struct value *v = state_value(n->state, file);

	if (v != NULL && !n->stopping && value_is_unseen(n, file)) { /* else the session ends it */
		struct core_cache_op *op = remove_name(
			n, v->dir->file, value_name(v), false, false, ignore_result, NULL);

		op->done = NULL;
		op->unseen = file;
		op->deadline_ms = UINT64_MAX; /* nothing would try it again */
	}
}

void core_cache_remove_later(struct core *c, uint64_t dir, struct core_name name)
{
	if (!node_of_core(c)->stopping) {
		struct core_cache_op *op =
			core_cache_remove(c, dir, name, false, ignore_result, NULL);

		op->done = NULL;
		op->deadline_ms = UINT64_MAX;
	}
}

void op_expire(struct node *n, const struct value *v, bool unmade)
{
	const struct cache_line *l = line_find(n, cache_key_of(v));

	/* Leave the value for now if a removal may be under way, a program is using it, or a
	 * program has written new bytes that a full disk has refused. */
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

uint64_t core_cache_version_at_rename(struct core *c, uint64_t file)
{
	const struct value *v = state_value(node_of_core(c)->state, file);

	return v != NULL ? v->place << VALUE_VERSION_SHIFT : 0;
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
