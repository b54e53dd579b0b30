/*
 * stage.c - stages values, and discards them: see stage.h.
 */
#include "core/state/internal.h"

#include "core/state/history/internal.h"
#include "core/state/values/stage.h"

/* One ValueUnstage removes names until it has counted so many steps. All releases must agree. */
#define DISCARD_STEPS 65536u
#define STEPS_OF_NAME 32u

/* --- names ---------------------------------------------------------------------------------- */

/* A slash, which no other name has; the session; the stage; the number. The highest bytes come
 * first, so a prefix selects a session, a token or a stage. */
enum {
	UNTIL_SESSION = 1 + 8,
	UNTIL_TOKEN = UNTIL_SESSION + (64 - STAGE_TOKEN_SHIFT) / 8,
	UNTIL_STAGE = UNTIL_SESSION + 8,
	UNTIL_NUMBER = UNTIL_STAGE + 4,
};

struct staged_name {
	uint8_t bytes[UNTIL_NUMBER];
};

static void put_number(uint8_t *to, size_t len, uint64_t number)
{
	for (; len > 0; number >>= 8) {
		to[--len] = (uint8_t)number;
	}
}

static struct staged_name name_of(uint64_t session, uint64_t stage, uint32_t number)
{
	struct staged_name name = {{'/'}};

	put_number(name.bytes + 1, sizeof session, session);
	put_number(name.bytes + UNTIL_SESSION, sizeof stage, stage);
	put_number(name.bytes + UNTIL_STAGE, sizeof number, number);
	return name;
}

bool stage_name_is_valid(const struct state *s, struct core_name name)
{
	const uint8_t *bytes = name.bytes;
	uint64_t session = 0;

	if (name.len != UNTIL_NUMBER || bytes[0] != '/') {
		return false;
	}
	for (size_t i = 1; i < UNTIL_SESSION; i++) {
		session = session << 8 | bytes[i];
	}
	return session_find(s, session) != NULL;
}

struct value *stage_find(const struct state *s, uint64_t session, uint64_t stage, uint32_t number)
{
	const struct staged_name name = name_of(session, stage, number);

	return value_child(s, s->stage->file, (struct core_name){name.bytes, UNTIL_NUMBER});
}

const struct value *stage_oldest(const struct state *s)
{
	return s->stage->rare->children;
}

bool value_is_staged(const struct value *v)
{
	while (v->dir != NULL) {
		v = v->dir;
	}
	return v->file != CORE_CACHE_ROOT;
}

static uint64_t bytes_under(const struct state *s, struct staged_name name, size_t len)
{
	return tally_under(s->stage->rare->child_names, (struct core_name){name.bytes, len},
		value_name_in_tally);
}

uint64_t stage_bytes_of_session(const struct state *s, uint64_t session)
{
	return bytes_under(s, name_of(session, 0, 0), UNTIL_SESSION);
}

uint64_t stage_bytes_of_token(const struct state *s, uint64_t session, uint64_t stage)
{
	return bytes_under(s, name_of(session, stage, 0), UNTIL_TOKEN);
}

/* --- staging -------------------------------------------------------------------------------- */

static uint64_t len_of(const Wire__ValueStage *cmd)
{
	return cmd->data.len + (uint64_t)cmd->stored;
}

uint64_t stage_needs(const Wire__ValueStage *cmd)
{
	return (cmd->offset == 0 ? VALUE_OVERHEAD : 0) + len_of(cmd);
}

static bool bytes_fit(const struct state *s, const Wire__ValueStage *cmd, const struct stored *what)
{
	if (cmd->stored != 0 && (cmd->data.len != 0 || (!is_stored(what) && !s->thin))) {
		return false;
	}
	if (cmd->directory) {
		return len_of(cmd) == 0 && cmd->offset == 0 && !cmd->symlink;
	}
	if (cmd->symlink) {
		return cmd->data.len > 0 && cmd->data.len <= CORE_SYMLINK_MAX && cmd->offset == 0;
	}
	return cmd->offset % CORE_DATA_PIECE == 0 && cmd->offset <= CORE_VALUE_MAX &&
	       len_of(cmd) <= CORE_VALUE_MAX - cmd->offset;
}

/* Follow the command's path. Returns the directory of its last part; NULL: there is none. */
static struct value *dir_of(struct state *s, const Wire__ValueStage *cmd, struct core_name *name)
{
	struct core_name rest = {cmd->path.data, cmd->path.len};
	struct value *dir = s->stage;

	while (rest.len > 0) {
		dir = value_child(s, dir->file, *name);
		*name = history_next_part(&rest);
		s->work += WORK_OF_OBJECT;
		if (dir == NULL || !dir->directory || !value_name_is_valid(*name)) {
			return NULL;
		}
	}
	return dir;
}

static struct value *make(
	struct state *s, const Wire__ValueStage *cmd, struct value *dir, struct core_name name)
{
	struct value *v = value_new(s, s->index, cmd->directory);

	v->symlink = cmd->symlink;
	value_link(s, v, dir, name, s->index);
	value_renew(s, v, cmd->attr);
	return v;
}

/* Cannot fail: bytes_fit() has checked the command. */
static void append(
	struct state *s, struct value *v, const Wire__ValueStage *cmd, struct stored next)
{
	const uint64_t size = cmd->offset + len_of(cmd);
	int rc;

	if (s->thin && !v->symlink) {
		core_data_unref(v->data);
		v->data = data_all_away(size);
	} else {
		rc = core_data_write(&v->data, cmd->offset, cmd->data.data, cmd->data.len);
		rc = rc < 0 ? rc : core_data_resize(&v->data, size);
		ASSERT(rc == 0);
		next.part = 0;
		data_put_away(&v->data, cmd->offset, cmd->stored, &next);
	}
	value_grown(s, v, len_of(cmd));
	v->version = v->revision = v->generation = s->index << VALUE_VERSION_SHIFT;
	v->written = s->index;
}

static enum status stage(struct state *s, const struct session *of, const Wire__ValueStage *cmd,
	const struct stored *what)
{
	const struct staged_name top = name_of(of->id, cmd->stage, cmd->number);
	struct core_name name = {top.bytes, UNTIL_NUMBER};
	struct value *dir = dir_of(s, cmd, &name);
	struct value *v = dir != NULL ? value_child(s, dir->file, name) : NULL;

	if (!bytes_fit(s, cmd, what)) {
		return ST_TOO_BIG;
	}
	if (dir == NULL || (v == NULL) != (cmd->offset == 0) ||
		(v != NULL &&
			(v->directory || v->symlink || core_data_size(v->data) != cmd->offset))) {
		return ST_EXISTS;
	}
	if ((v == NULL && s->n_values >= s->limits.values_max) ||
		(cmd->quota != 0 && state_pinned_bytes(s) + stage_needs(cmd) > cmd->quota)) {
		return ST_NO_SPACE;
	}
	v = v != NULL ? v : make(s, cmd, dir, name);
	if (!v->directory) {
		value_touch(s, v);
		append(s, v, cmd, *what);
	}
	return ST_OK;
}

enum status stage_apply(
	struct state *s, const struct session *of, const Wire__Command *cmd, uint64_t *ret_index)
{
	const struct stored what = {{cmd->incarnation, cmd->stored}, STORE_ALL_PARTS};
	const enum status st = stage(s, of, cmd->value_stage, &what);

	if (is_stored(&what)) {
		value_stored_told(s, &what, st == ST_OK ? STORED_TAKEN : STORED_LEFT);
	}
	*ret_index = s->index;
	return st;
}

/* --- discarding ----------------------------------------------------------------------------- */

/* NULL: no staged name begins with these `len` bytes. */
static struct value *first_under(const struct state *s, const struct staged_name *name, size_t len)
{
	const struct tally *t = tally_after(s->stage->rare->child_names,
		(struct core_name){name->bytes, len}, value_name_in_tally);

	return t != NULL && memcmp(value_name_in_tally(t).bytes, name->bytes, len) == 0
		       ? CONTAINER_OF((uintptr_t)t, struct value, tally)
		       : NULL;
}

/* Remove what is under the prefix, from the leaves on. Returns whether more is left. */
static bool discard(struct state *s, struct staged_name name, size_t len, uint64_t steps_max)
{
	uint64_t steps = 0;
	struct value *v;

	while ((v = first_under(s, &name, len)) != NULL && steps < steps_max) {
		for (; v->rare->children != NULL; v = v->rare->children) {
			steps++;
		}
		steps += STEPS_OF_NAME + (v->data != NULL ? v->data->n : 0);
		value_discard(s, v);
	}
	s->work += steps;
	return v != NULL;
}

bool stage_discard(struct state *s, const struct session *of, uint64_t stage)
{
	return discard(s, name_of(of->id, stage, 0), UNTIL_STAGE, DISCARD_STEPS);
}

void stages_drop_session(struct state *s, const struct session *of)
{
	(void)discard(s, name_of(of->id, 0, 0), UNTIL_SESSION, UINT64_MAX); /* all */
}
