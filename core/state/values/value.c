/*
 * value.c - what a command does to the tree of values: see value.h.
 */
#include "core/state/internal.h"

#include "core/state/history/internal.h"
#include "core/state/plant.h"
#include "core/state/values/stage.h"

static struct core_name name_of(const ProtobufCBinaryData *name)
{
	return (struct core_name){name->data, name->len};
}

static struct core_cache_attr attr_of(const struct state *s, const Wire__ValueAttr *w)
{
	struct core_cache_attr attr;

	if (w == NULL) {
		return (struct core_cache_attr){.mtime_ns = s->unix_ms * 1000000};
	}
	attr = value_attr_from_wire(w);
	attr.mtime_ns = w->mtime_ns != 0 ? w->mtime_ns : s->unix_ms * 1000000;
	return attr;
}

void value_tell(const struct state *s, const struct value *name, bool gone)
{
	if (s->hooks.value_changed != NULL && name->rare->hidden == 0) {
		s->hooks.value_changed(s->hooks.ctx, name, gone);
	}
}

void value_announce(const struct state *s, struct value_change change)
{
	change.session = s->value_session;
	NOTIFY(s->hooks, value_announced, &change);
}

/* Get a value or directory of the tree; NULL: there is none, or it is staged. */
static struct value *find(const struct state *s, uint64_t file)
{
	struct value *v = value_find(s, file);

	return v != NULL && !value_is_staged(v) ? v : NULL;
}

/* The same by name. */
static struct value *child(const struct state *s, uint64_t dir, const ProtobufCBinaryData *name)
{
	return find(s, dir) != NULL ? value_child(s, dir, name_of(name)) : NULL;
}

/* Get the directory with this number. */
static enum status dir_of(const struct state *s, uint64_t file, struct value **ret_dir)
{
	*ret_dir = find(s, file);
	if (*ret_dir == NULL) {
		return ST_NOT_FOUND;
	}
	return (*ret_dir)->directory ? ST_OK : ST_NOT_DIR;
}

/* Commands of older releases have no ctime, and lead to the same state as they do there. */
static void advance_ctime(const struct state *s, struct value *v)
{
	if (v->ctime_ns != 0) {
		value_advance_ctime(&v->ctime_ns, s->unix_ms);
	}
}

void value_dir_changed(struct state *s, struct value *dir)
{
	s->work += value_work(dir);
	value_touch(s, dir);
	dir->own_rare->same_ms = dir->mtime_ns == s->unix_ms * 1000000 ? dir->rare->same_ms + 1 : 0;
	dir->mtime_ns = s->unix_ms * 1000000;
	dir->changed = s->index;
	advance_ctime(s, dir);
}

void value_name_changed(struct state *s, struct value *name)
{
	struct value *v = value_behind(s, name);

	value_touch(s, v);
	advance_ctime(s, v);
}

/* Raise the version of a value that a name newly refers to, so that readers do not take it for the
 * value that had the name before. */
static void named_anew(struct state *s, struct value *v)
{
	value_touch(s, v);
	v->version = MAX(v->version, s->index << VALUE_VERSION_SHIFT);
}

void value_renew(struct state *s, struct value *v, const Wire__ValueAttr *w)
{
	const struct core_cache_attr given = attr_of(s, w);

	v->version = v->revision = s->index << VALUE_VERSION_SHIFT;
	v->changed = s->index;
	v->changed_unix_ms = steady_ms(s);
	value_set_attr(s, v,
		(struct core_cache_attr){.mode = given.mode,
			.uid = given.uid,
			.gid = given.gid,
			.mtime_ns = s->unix_ms * 1000000,
			.ttl_ms = given.ttl_ms,
			.ctime_ns = s->unix_ms * 1000000,
			.generation = v->directory ? 0 : v->version,
			.run = given.run});
}

/* --- made, removed, renamed ----------------------------------------------------------------- */

/* Is there no room for another value? */
static bool is_full(const struct state *s, uint64_t quota)
{
	return s->n_values >= s->limits.values_max ||
	       (quota != 0 && state_pinned_bytes(s) + VALUE_OVERHEAD > quota);
}

/* Make the new value `v` a symbolic link to `to`. */
static void make_symlink(struct state *s, struct value *v, const ProtobufCBinaryData *to)
{
	struct core_data *data = core_data_new();
	int rc = core_data_write(&data, 0, to->data, to->len);

	ASSERT(rc == 0); /* it is at most CORE_SYMLINK_MAX */
	v->symlink = true;
	value_set_data(s, v, data);
}

static enum status create(
	struct state *s, const struct session *of, const Wire__ValueCreate *cmd, uint64_t *ret_file)
{
	struct core_name name = name_of(&cmd->name);
	struct value *dir, *v;
	enum status st = dir_of(s, cmd->dir, &dir);

	if (st != ST_OK) {
		return st;
	}
	if (!value_name_is_valid(name) || cmd->symlink.len > CORE_SYMLINK_MAX) {
		return ST_DENIED;
	}
	v = value_behind(s, value_child(s, cmd->dir, name));
	if (v != NULL) {
		*ret_file = v->file;
		return cmd->exclusive || cmd->directory ? ST_EXISTS : ST_OK;
	}
	if (is_full(s, cmd->quota)) {
		return ST_NO_SPACE;
	}
	value_dir_changed(s, dir);
	v = value_new(s, s->index, cmd->directory);
	v->version = v->revision = s->index << VALUE_VERSION_SHIFT;
	v->written = v->changed = s->index;
	v->changed_unix_ms = steady_ms(s);
	value_set_attr(s, v, attr_of(s, cmd->attr));
	value_link(s, v, dir, name, s->index);
	if (cmd->symlink.len > 0 && !cmd->directory) {
		make_symlink(s, v, &cmd->symlink);
	} else if (cmd->hidden && !cmd->directory) {
		value_hide(s, v, of->id);
	}
	value_tell(s, v, false);
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_MADE, .at = v});
	*ret_file = v->file;
	return ST_OK;
}

static enum status link_value(struct state *s, const Wire__ValueLink *cmd, uint64_t *ret_file)
{
	struct value *v = find(s, cmd->file);
	struct value *dir, *further;
	enum status st = dir_of(s, cmd->dir, &dir);

	if (st != ST_OK || v == NULL || v->rare->names != 0) {
		return st != ST_OK ? st : ST_NOT_FOUND;
	}
	if (v->directory || !value_name_is_valid(name_of(&cmd->name))) {
		return ST_DENIED;
	}
	if (value_child(s, cmd->dir, name_of(&cmd->name)) != NULL) {
		return ST_EXISTS;
	}
	if (is_full(s, cmd->quota)) {
		return ST_NO_SPACE;
	}
	value_dir_changed(s, dir);
	named_anew(s, v);
	value_advance_ctime(&v->ctime_ns, s->unix_ms);
	value_show(s, v);
	further = value_new_further(s, s->index, v->file);
	value_add_further(v, further);
	value_link(s, further, dir, name_of(&cmd->name), s->index);
	value_tell(s, further, false);
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_MADE, .at = further});
	*ret_file = v->file;
	return ST_OK;
}

/* May `v` be removed as a directory (`directory`) or as a value? */
static enum status removal_refusal(const struct value *v, bool directory)
{
	if (v->directory != directory) {
		return directory ? ST_NOT_DIR : ST_IS_DIR;
	}
	return v->rare->n_children > 0 ? ST_NOT_EMPTY : ST_OK;
}

static bool has_expired(const struct state *s, const struct value *v)
{
	if (v->rare->maker.session != 0 && state_maker_session(s, &v->rare->maker) == NULL) {
		return true;
	}
	return value_ttl_ms(v) != 0 && steady_ms(s) >= v->changed_unix_ms &&
	       steady_ms(s) - v->changed_unix_ms >= value_ttl_ms(v);
}

void value_take_away(struct state *s, struct value *name)
{
	value_dir_changed(s, name->dir);
	value_name_changed(s, name);
	value_tell(s, name, true);
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_REMOVED, .at = name});
	value_remove_name(s, name);
}

static enum status remove_value(struct state *s, const Wire__ValueRemove *cmd, uint64_t *ret_file)
{
	struct value *v = child(s, cmd->dir, &cmd->name);
	enum status st = v != NULL ? removal_refusal(v, cmd->directory) : ST_NOT_FOUND;

	if (st != ST_OK) {
		return st;
	}
	if (cmd->expired && !has_expired(s, v)) {
		return ST_STALE;
	}
	*ret_file = v->rare->names == 0 && v->rare->further == NULL ? v->file : 0;
	value_take_away(s, v);
	return ST_OK;
}

static bool is_within(const struct value *v, const struct value *dir)
{
	while (v != NULL && v != dir) {
		v = v->dir;
	}
	return v != NULL;
}

/* Swap the names of two values. Neither is inside the other. */
static void exchange(struct state *s, struct value *a, struct value *b)
{
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_EXCHANGED, .at = a, .to = b});
	value_dir_changed(s, a->dir);
	value_dir_changed(s, b->dir);
	value_touch(s, a);
	value_touch(s, b);
	named_anew(s, value_behind(s, a));
	named_anew(s, value_behind(s, b));
	value_name_changed(s, a);
	value_name_changed(s, b);
	value_swap(s, a, b);
	value_tell(s, a, false);
	value_tell(s, b, false);
}

static enum status rename_value(struct state *s, const Wire__ValueRename *cmd, uint64_t *ret_file)
{
	struct value *v = child(s, cmd->from_dir, &cmd->from);
	struct value *old = value_child(s, cmd->to_dir, name_of(&cmd->to));
	struct value *dir;
	enum status st = dir_of(s, cmd->to_dir, &dir);

	if (st != ST_OK || v == NULL) {
		return st != ST_OK ? st : ST_NOT_FOUND;
	}
	if (!value_name_is_valid(name_of(&cmd->to)) || is_within(dir, v) ||
		(cmd->exchange && old != NULL && is_within(v->dir, old))) {
		return ST_DENIED;
	}
	*ret_file = value_behind(s, v)->file;
	if (old == v) {
		return ST_OK;
	}
	if (old != NULL && cmd->no_replace) {
		return ST_EXISTS;
	}
	if (old != NULL && value_behind(s, old) == value_behind(s, v)) {
		return ST_OK; /* rename(2) does nothing if both are names of one file */
	}
	if (v->directory || (old != NULL && old->directory)) {
		s->last_dir_move = s->index;
	}
	if (cmd->exchange) {
		if (old != NULL) {
			exchange(s, v, old);
		}
		return old != NULL ? ST_OK : ST_NOT_FOUND;
	}
	st = old != NULL ? removal_refusal(old, v->directory) : ST_OK;
	if (st != ST_OK) {
		return st;
	}
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_RENAMED,
				  .at = v,
				  .to = old,
				  .to_dir = dir->file,
				  .to_name = name_of(&cmd->to)});
	if (old != NULL) {
		value_name_changed(s, old);
		value_remove_name(s, old);
	}
	value_name_changed(s, v);
	value_dir_changed(s, v->dir);
	value_dir_changed(s, dir);
	value_touch(s, v);
	value_tell(s, v, true);
	value_unlink(s, v);
	value_link(s, v, dir, name_of(&cmd->to), s->index);
	if (v->rare->names != 0) {
		named_anew(s, value_behind(s, v)); /* else `place` raises the version */
	}
	value_tell(s, v, false);
	return ST_OK;
}

uint64_t state_last_dir_move(const struct state *s)
{
	return s->last_dir_move;
}

void value_set_dir_attr(struct state *s, struct value *dir, const Wire__ValueSetAttr *cmd)
{
	const struct core_cache_attr to = attr_of(s, cmd->attr);
	struct core_cache_attr attr = value_attr(dir);

	value_touch(s, dir);
	dir->own_rare->same_ms = (cmd->set & CORE_CACHE_SET_MTIME) != 0 ? 0 : dir->rare->same_ms;
	core_cache_attr_set(&attr, cmd->set, &to);
	attr.ctime_ns = MAX(attr.ctime_ns, to.ctime_ns);
	value_set_attr(s, dir, attr);
	advance_ctime(s, dir);
	dir->changed = s->index;
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_ATTRIBUTES, .at = dir});
}

/* Set the attributes of a directory. Those of a value are set by ValueWrite. */
static enum status set_attr(struct state *s, const Wire__ValueSetAttr *cmd)
{
	struct value *dir;
	const enum status st = dir_of(s, cmd->file, &dir);

	if (st == ST_OK) {
		value_set_dir_attr(s, dir, cmd);
	}
	return st;
}

/* --- written -------------------------------------------------------------------------------- */

static bool bytes_fit(const Wire__ValueBytes *b, uint64_t size, bool in_pieces)
{
	uint64_t len = b->zeros != 0 ? b->zeros : b->stored != 0 ? b->stored : b->data.len;

	if ((b->zeros != 0) + (b->stored != 0) + (b->data.len != 0) > 1 || b->offset > size ||
		len > size - b->offset) {
		return false;
	}
	return (!in_pieces && b->data.len == len) || data_is_pieces(b->offset, len, size);
}

static bool is_away(const struct core_data *d)
{
	return d != NULL && d->n_away > 0;
}

static bool write_fits(
	const struct value *v, const Wire__ValueWrite *cmd, const struct stored_thing *thing)
{
	bool in_pieces = thing->number != 0 || is_away(v->data) || is_away(v->rare->draft);

	if (cmd->size > CORE_VALUE_MAX) {
		return false;
	}
	for (size_t i = 0; i < cmd->n_bytes; i++) {
		if (!bytes_fit(cmd->bytes[i], cmd->size, in_pieces) ||
			(cmd->bytes[i]->stored != 0 && thing->number == 0)) {
			return false;
		}
	}
	return true;
}

/* Cannot fail: write_fits() has checked the command. */
static void write_bytes(struct core_data **d, const Wire__ValueWrite *cmd,
	const struct stored_thing *thing, uint64_t *ret_count)
{
	struct stored next = {*thing, 0};
	int rc = core_data_resize(d, cmd->size);

	for (size_t i = 0; i < cmd->n_bytes && rc == 0; i++) {
		const Wire__ValueBytes *b = cmd->bytes[i];

		if (b->zeros != 0) {
			data_clear_pieces(d, (size_t)(b->offset / CORE_DATA_PIECE),
				(size_t)((b->zeros + CORE_DATA_PIECE - 1) / CORE_DATA_PIECE));
		} else if (b->stored != 0) {
			data_put_away(d, b->offset, b->stored, &next);
		} else {
			rc = core_data_write(d, b->offset, b->data.data, b->data.len);
		}
		*ret_count += b->data.len + b->stored;
	}
	ASSERT(rc == 0);
}

/* Takes `data`. */
static void take_data(
	struct state *s, struct value *v, const Wire__ValueWrite *cmd, struct core_data *data)
{
	bool changed = v->version != cmd->version || (v->rare->hidden != 0 && cmd->show);
	const enum core_change_kind kind =
		v->rare->hidden != 0 ? CORE_CHANGE_SHOWN : CORE_CHANGE_WRITTEN;
	const struct core_cache_attr was = value_attr(v);

	s->work += value_work(v);
	value_set_data(s, v, data);
	v->version = cmd->version;
	v->revision = cmd->revision;
	v->written = v->changed = s->index;
	v->changed_unix_ms = steady_ms(s);
	value_set_attr(s, v, attr_of(s, cmd->attr));
	if (cmd->show) {
		value_show(s, v);
	}
	if (changed) {
		value_tell(s, v, false);
		value_announce(s, (struct value_change){.kind = kind, .at = v});
		for (const struct value *name = v->rare->further; name != NULL;
			name = name->rare->further_next) {
			value_announce(s, (struct value_change){.kind = kind, .at = name});
		}
	}
	if (!changed || was.mode != v->mode || was.uid != v->uid || was.gid != v->gid) {
		value_announce(s, (struct value_change){.kind = CORE_CHANGE_ATTRIBUTES, .at = v});
	}
}

/* Write a value by one command, the usual case. This needs no draft, and leaves another session's
 * draft alone. */
static void write_whole(struct state *s, const struct session *of, struct value *v,
	const Wire__ValueWrite *cmd, const struct stored_thing *thing)
{
	struct core_data *data = s->thin ? data_all_away(cmd->size) : core_data_new();
	uint64_t bytes = 0;

	value_touch(s, v);
	if (v->rare->draft_of == of->id) {
		value_drop_draft(s, v); /* an unfinished write that this one replaces */
	}
	write_bytes(&data, cmd, thing, &bytes);
	take_data(s, v, cmd, data);
}

static void write_draft(struct state *s, const struct session *of, struct value *v,
	const Wire__ValueWrite *cmd, const struct stored_thing *thing)
{
	uint64_t bytes = 0;

	value_touch(s, v);
	if (cmd->begin) {
		value_drop_draft(s, v);
		value_begin_draft(s, v, of->id);
	}
	if (cmd->begin && cmd->upon == 0) {
		core_data_unref(v->rare->draft);
		v->own_rare->draft = core_data_new();
	}
	write_bytes(&v->own_rare->draft, cmd, thing, &bytes);
	value_draft_grown(s, v, bytes);
	if (cmd->end) {
		take_data(s, v, cmd, core_data_ref(v->rare->draft));
		value_drop_draft(s, v);
	}
}

/* The quota is not checked, since the node has already confirmed the write to its caller. `thing`
 * has the bytes that are in the store. */
static enum status write_value(struct state *s, const struct session *of,
	const Wire__ValueWrite *cmd, const struct stored_thing *thing, bool *ret_taken)
{
	struct value *v = find(s, cmd->file);

	if (v == NULL || v->rare->names != 0) {
		return ST_NOT_FOUND;
	}
	if (v->directory) {
		return ST_IS_DIR;
	}
	if (!write_fits(v, cmd, thing)) {
		return ST_TOO_BIG;
	}
	if (cmd->revision <= v->revision && !STATE_PLANTED(PLANT_STATE_OLD_VALUE)) {
		return ST_OK; /* a newer change, built upon this one, is already here */
	}
	if (cmd->begin && cmd->end && cmd->upon == 0) {
		write_whole(s, of, v, cmd, thing);
		*ret_taken = true;
		return ST_OK;
	}
	if (cmd->begin ? cmd->upon != 0 && cmd->upon != v->revision
		       : v->rare->draft == NULL || v->rare->draft_of != of->id) {
		return ST_STALE;
	}
	write_draft(s, of, v, cmd, thing);
	*ret_taken = true;
	return ST_OK;
}

static enum status write_command(
	struct state *s, const struct session *of, const Wire__Command *cmd)
{
	const struct stored what = {{cmd->incarnation, cmd->stored}, STORE_ALL_PARTS};
	bool taken = false;
	enum status st = write_value(s, of, cmd->value_write, &what.thing, &taken);

	if (is_stored(&what)) {
		value_stored_told(s, &what, taken ? STORED_TAKEN : STORED_LEFT);
	}
	return st;
}

/* The format keeps older releases from a snapshot with staged values. */
static enum status carry_out_for_commit(
	struct state *s, const struct session *of, const Wire__Command *cmd, uint64_t *ret_result)
{
	if (cmd->format < WIRE_FORMAT_COMMITS && !s->thin) {
		return ST_TOO_OLD;
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_STAGE) {
		return stage_apply(s, of, cmd, ret_result);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_COMMIT) {
		return commit_apply(s, of, cmd->value_commit, ret_result);
	}
	ASSERT(cmd->op_case == WIRE__COMMAND__OP_VALUE_UNSTAGE);
	*ret_result = stage_discard(s, of, cmd->value_unstage->stage);
	return ST_OK;
}

static enum status carry_out(
	struct state *s, const struct session *of, const Wire__Command *cmd, uint64_t *ret_file)
{
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_WRITE) {
		return write_command(s, of, cmd);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_CREATE) {
		return create(s, of, cmd->value_create, ret_file);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_REMOVE) {
		return remove_value(s, cmd->value_remove, ret_file);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_RENAME) {
		return rename_value(s, cmd->value_rename, ret_file);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_LINK) {
		return link_value(s, cmd->value_link, ret_file);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_SET_ATTR) {
		return set_attr(s, cmd->value_set_attr);
	}
	return carry_out_for_commit(s, of, cmd, ret_file);
}

enum status value_apply(
	struct state *s, const struct session *of, const Wire__Command *cmd, uint64_t *ret_file)
{
	enum status st;

	s->value_session = of->id;
	st = carry_out(s, of, cmd, ret_file);
	if (s->histories != NULL) {
		history_carried_out(s, st);
	}
	return st;
}

void values_drop_session(struct state *s, const struct session *of)
{
	struct value *v, *next;

	s->value_session = of->id;
	stages_drop_session(s, of);
	for (v = s->loose; v != NULL; v = next) {
		next = v->rare->loose_next;
		if (v->rare->draft != NULL && v->rare->draft_of == of->id) {
			value_touch(s, v);
			value_drop_draft(s, v);
		}
		if (v->rare->hidden == of->id) {
			value_dir_changed(s, v->dir);
			value_announce(
				s, (struct value_change){.kind = CORE_CHANGE_REMOVED, .at = v});
			value_remove(s, v);
		}
	}
}
