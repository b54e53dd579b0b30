/*
 * value_table.c - values by number and by name, and the lists that they are on.
 */
#include "core/state/internal.h"
#include "core/state/history/internal.h"
#include "core/state/leases/cluster_lease.h"

size_t value_key(uint64_t dir, struct core_name name, uint8_t ret_key[VALUE_KEY_BYTES_MAX])
{
	ASSERT(name.len <= CORE_NAME_MAX);
	for (unsigned i = 0; i < VALUE_KEY_DIR_BYTES; i++) {
		ret_key[i] = (uint8_t)(dir >> (8 * i));
	}
	memcpy(ret_key + VALUE_KEY_DIR_BYTES, name.bytes, name.len);
	return VALUE_KEY_DIR_BYTES + name.len;
}

bool value_name_is_valid(struct core_name name)
{
	return name.len > 0 && name.len <= CORE_NAME_MAX &&
	       memchr(name.bytes, '/', name.len) == NULL &&
	       memchr(name.bytes, '\0', name.len) == NULL &&
	       !(name.len <= 2 && memcmp(name.bytes, "..", name.len) == 0);
}

struct value *value_find(const struct state *s, uint64_t file)
{
	struct value *v = value_index_first(&s->values_by_file, XXH3_64bits(&file, sizeof file));

	while (v != NULL && v->file != file) {
		v = v->bucket_next[VALUES_BY_FILE];
	}
	return v;
}

struct value *value_child(const struct state *s, uint64_t dir, struct core_name name)
{
	uint8_t key[VALUE_KEY_BYTES_MAX];
	struct value *v;
	size_t len;

	if (name.len == 0 || name.len > CORE_NAME_MAX) {
		return NULL;
	}
	len = value_key(dir, name, key);
	v = value_index_first(&s->values_by_name, XXH3_64bits(key, len));
	while (v != NULL && (v->key_len != len || memcmp(v->key, key, len) != 0)) {
		v = v->bucket_next[VALUES_BY_NAME];
	}
	return v;
}

/* --- bytes ---------------------------------------------------------------------------------- */

struct core_name value_name_in_tally(const struct tally *t)
{
	return value_name((const void *)((const char *)t - offsetof(struct value, tally)));
}

static void add_upwards(struct value *v, int64_t bytes)
{
	for (; v != NULL && bytes != 0; v = v->dir) {
		tally_add(&v->tally, bytes);
	}
}

/* Change what the value counts against quotas. */
static void charge(struct state *s, struct value *v, int64_t bytes)
{
	s->value_bytes += (uint64_t)bytes;
	add_upwards(v, bytes);
}

static void enter_tally(struct value *v)
{
	tally_insert(&v->dir->own_rare->child_names, &v->tally, value_name_in_tally);
	add_upwards(v->dir, (int64_t)v->tally.own);
}

static void leave_tally(struct value *v)
{
	tally_remove(&v->dir->own_rare->child_names, &v->tally);
	add_upwards(v->dir, -(int64_t)v->tally.own);
}

void value_tally_restored(struct value *v)
{
	tally_insert(&v->dir->own_rare->child_names, &v->tally, value_name_in_tally);
	tally_add(&v->dir->tally, (int64_t)v->tally.own);
}

uint64_t value_bytes_under(const struct state *s, struct core_name prefix)
{
	const struct value *dir = value_find(s, CORE_CACHE_ROOT);
	const char *slash;

	while (dir != NULL && (slash = memchr(prefix.bytes, '/', prefix.len)) != NULL) {
		const size_t len = (size_t)(slash - (const char *)prefix.bytes);

		dir = value_child(s, dir->file, (struct core_name){prefix.bytes, len});
		prefix = (struct core_name){slash + 1, prefix.len - len - 1};
	}
	return dir != NULL ? tally_under(dir->rare->child_names, prefix, value_name_in_tally) : 0;
}

/* --- new values ----------------------------------------------------------------------------- */

struct value *value_new(struct state *s, uint64_t file, bool directory)
{
	struct value *v = xcalloc(1, sizeof *v);

	v->file = file;
	v->directory = directory;
	v->rare = &value_no_rare;
	if (directory) {
		value_own_rare(v);
	} else {
		v->data = core_data_new();
	}
	v->snap_mark = s->snap_mark; /* not part of a snapshot in progress */
	v->thin_mark = s->thin_mark;
	value_index_add(&s->values_by_file, v);
	DL_APPEND(s->values, v);
	s->n_values++;
	v->share = share_charge(s, SHARE_NAMES);
	charge(s, v, VALUE_OVERHEAD);
	return v;
}

void value_table_init(struct state *s)
{
	s->values_by_file.kind = VALUES_BY_FILE;
	s->values_by_name.kind = VALUES_BY_NAME;
	(void)value_new(s, CORE_CACHE_ROOT, true); /* on the state's lists */
	s->value_bytes = 0;                        /* the root does not count */
	s->stage = xmalloc(sizeof *s->stage);
	*s->stage = (struct value){.directory = true, .rare = &value_no_rare};
	value_own_rare(s->stage);
}

struct value *value_behind(const struct state *s, struct value *v)
{
	return v != NULL && v->rare->names != 0 ? value_find(s, v->rare->names) : v;
}

void value_add_further(struct value *v, struct value *name)
{
	value_own_rare(v);
	DL_APPEND2(v->own_rare->further, name, own_rare->further_prev, own_rare->further_next);
	v->own_rare->n_further++;
}

struct value *value_new_further(struct state *s, uint64_t number, uint64_t of)
{
	struct value *v = value_new(s, number, true); /* `true`: without bytes */

	v->directory = false;
	v->own_rare->names = of;
	return v;
}

/* --- names ---------------------------------------------------------------------------------- */

void value_link(
	struct state *s, struct value *v, struct value *dir, struct core_name name, uint64_t place)
{
	value_link_after(s, v, dir, name, place,
		dir->rare->children != NULL ? dir->rare->children->dir_prev : NULL);
}

void value_link_after(struct state *s, struct value *v, struct value *dir, struct core_name name,
	uint64_t place, struct value *before)
{
	v->key = xmalloc(VALUE_KEY_DIR_BYTES + name.len);
	v->key_len = (uint16_t)value_key(dir->file, name, v->key);
	v->dir = dir;
	v->place = place;
	value_index_add(&s->values_by_name, v);
	DL_APPEND_ELEM2(dir->own_rare->children, before, v, dir_prev, dir_next);
	dir->own_rare->n_children++;
	dir->own_rare->names_hash += XXH3_64bits(v->key, v->key_len);
	enter_tally(v);
}

void value_unlink(struct state *s, struct value *v)
{
	struct value *dir = v->dir;

	value_index_remove(&s->values_by_name, v);
	if (dir->rare->listed == v) { /* the listing goes on after the previous name */
		dir->own_rare->listed = value_before(v);
	}
	DL_DELETE2(dir->own_rare->children, v, dir_prev, dir_next);
	dir->own_rare->n_children--;
	dir->own_rare->names_hash -= XXH3_64bits(v->key, v->key_len);
	leave_tally(v);
	v->dir = NULL;
	free(v->key);
	v->key = NULL;
	v->key_len = 0;
}

static void swap_keys(struct state *s, struct value *a, struct value *b)
{
	const struct value was = *a;

	value_index_remove(&s->values_by_name, a);
	value_index_remove(&s->values_by_name, b);
	a->dir = b->dir;
	a->place = b->place;
	a->key = b->key;
	a->key_len = b->key_len;
	b->dir = was.dir;
	b->place = was.place;
	b->key = was.key;
	b->key_len = was.key_len;
	value_index_add(&s->values_by_name, a);
	value_index_add(&s->values_by_name, b);
}

void value_swap(struct state *s, struct value *a, struct value *b)
{
	struct value *dir_a = a->dir;
	struct value *dir_b = b->dir;
	struct value hole = {0};

	/* Listings search for their place again. */
	dir_a->own_rare->listed = dir_b->own_rare->listed = NULL;
	DL_REPLACE_ELEM2(dir_a->own_rare->children, a, &hole, dir_prev, dir_next);
	DL_REPLACE_ELEM2(dir_b->own_rare->children, b, a, dir_prev, dir_next);
	DL_REPLACE_ELEM2(dir_a->own_rare->children, &hole, b, dir_prev, dir_next);
	leave_tally(a);
	leave_tally(b);
	swap_keys(s, a, b);
	enter_tally(a);
	enter_tally(b);
}

const struct value *state_value_after(
	const struct state *s, const struct value *dir, uint64_t place)
{
	struct value *v = dir->rare->listed;

	if (v == NULL || v->place != place) {
		struct value *created = value_find(s, place); /* its number is that of the entry */

		v = created != NULL && created->dir == dir && created->place == place ? created : v;
	}
	v = v != NULL && v->place <= place ? v : dir->rare->children;
	while (v != NULL && v->place <= place) {
		v = v->dir_next;
	}
	if (v != NULL) {
		dir->own_rare->listed = v; /* not part of the state */
	}
	return v;
}

/* --- what it has ---------------------------------------------------------------------------- */

void value_stored_told(const struct state *s, const struct stored *what, enum stored_event event)
{
	NOTIFY(s->hooks, value_stored, what, event);
}

/* Is the stored part `what` at piece `i` of `d`? A part never moves to another piece. */
static bool has_piece(const struct core_data *d, size_t i, const struct stored *what)
{
	struct data_place place;

	return d != NULL && i < d->n && data_piece_is_away(d, i, &place) &&
	       place.stored.part == what->part && place.stored.thing.number == what->thing.number &&
	       place.stored.thing.incarnation == what->thing.incarnation;
}

bool value_has_piece(const struct value *v, size_t i, const struct stored *what)
{
	return has_piece(v->data, i, what) || has_piece(v->rare->draft, i, what);
}

/* Release `was`, the former data of the value or its draft, and report the stored parts that
 * neither has any more, nor a history. */
static void leave_data(const struct state *s, const struct value *v, struct core_data *was,
	enum stored_event event)
{
	struct data_place place;

	for (size_t i = 0; was->n_away > 0 && i < was->n; i++) {
		if (data_piece_is_away(was, i, &place) && !value_has_piece(v, i, &place.stored) &&
			!history_holds_piece(s, &place.stored)) {
			value_stored_told(s, &place.stored, event);
		}
	}
	core_data_unref(was);
}

void value_set_data(struct state *s, struct value *v, struct core_data *data)
{
	struct core_data *was = v->data;

	charge(s, v, (int64_t)core_data_size(data) - (int64_t)core_data_size(was));
	v->data = data;
	leave_data(s, v, was, STORED_LEFT);
}

void value_grown(struct state *s, struct value *v, uint64_t bytes)
{
	charge(s, v, (int64_t)bytes);
}

void core_cache_attr_set(
	struct core_cache_attr *attr, unsigned set, const struct core_cache_attr *to)
{
	attr->mode = set & CORE_CACHE_SET_MODE ? to->mode & CORE_MODE_MAX : attr->mode;
	attr->uid = set & CORE_CACHE_SET_UID ? to->uid : attr->uid;
	attr->gid = set & CORE_CACHE_SET_GID ? to->gid : attr->gid;
	attr->mtime_ns = set & CORE_CACHE_SET_MTIME ? to->mtime_ns : attr->mtime_ns;
	attr->ttl_ms = set & CORE_CACHE_SET_TTL ? to->ttl_ms : attr->ttl_ms;
	attr->atime_ns = set & CORE_CACHE_SET_ATIME ? to->atime_ns : attr->atime_ns;
}

struct core_cache_attr value_attr(const struct value *v)
{
	return (struct core_cache_attr){.mode = v->mode,
		.uid = v->uid,
		.gid = v->gid,
		.mtime_ns = v->mtime_ns,
		.ttl_ms = value_ttl_ms(v),
		.atime_ns = v->atime_ns,
		.ctime_ns = v->ctime_ns,
		.generation = v->generation,
		.run = v->rare->run,
		.maker = v->rare->maker};
}

static void set_rare_attr(struct state *s, struct value *v, struct core_cache_attr attr)
{
	value_own_rare(v);
	if (v->rare->maker.session != 0 && attr.maker.session == 0) {
		DL_DELETE2(s->ephemeral, v, own_rare->maker_prev, own_rare->maker_next);
	} else if (v->rare->maker.session == 0 && attr.maker.session != 0) {
		DL_APPEND2(s->ephemeral, v, own_rare->maker_prev, own_rare->maker_next);
	}
	if (v->rare->run.result != CORE_RUN_NONE && attr.run.result == CORE_RUN_NONE) {
		DL_DELETE2(s->records, v, own_rare->run_prev, own_rare->run_next);
	} else if (v->rare->run.result == CORE_RUN_NONE && attr.run.result != CORE_RUN_NONE) {
		DL_APPEND2(s->records, v, own_rare->run_prev, own_rare->run_next);
	}
	v->own_rare->maker = attr.maker;
	v->own_rare->run = attr.run;
	value_trim_rare(v);
}

void value_set_attr(struct state *s, struct value *v, struct core_cache_attr attr)
{
	v->mode = attr.mode;
	v->uid = attr.uid;
	v->gid = attr.gid;
	v->mtime_ns = attr.mtime_ns;
	v->atime_ns = attr.atime_ns;
	v->ctime_ns = attr.ctime_ns;
	v->generation = attr.generation;
	if (v->directory) {
		return;
	}
	if (v->rare != &value_no_rare || value_attr_is_rare(&attr.run, &attr.maker)) {
		set_rare_attr(s, v, attr);
	}
	value_set_ttl(s, v, attr.ttl_ms);
}

const struct value *state_values_with_runs(const struct state *s)
{
	return s->records;
}

const struct value *state_values_ephemeral(const struct state *s)
{
	return s->ephemeral;
}

const struct session *state_maker_session(const struct state *s, const struct core_maker *mark)
{
	const struct cluster_lease *lease = state_lease(s, mark->session);

	if (lease != NULL) {
		return &lease->session;
	}
	return mark->node != 0 ? state_session_of_node(s, mark->node)
			       : state_session(s, mark->session);
}

void state_drop_ephemeral(struct state *s)
{
	while (s->ephemeral != NULL) {
		value_remove_name(s, s->ephemeral);
	}
}

/* --- hidden ones and drafts ----------------------------------------------------------------- */

static bool is_loose(const struct value *v)
{
	return v->rare->hidden != 0 || v->rare->draft != NULL;
}

static void loosen(struct state *s, struct value *v)
{
	if (!is_loose(v)) {
		value_own_rare(v);
		DL_APPEND2(s->loose, v, own_rare->loose_prev, own_rare->loose_next);
	}
}

static void fasten(struct state *s, struct value *v)
{
	if (!is_loose(v)) {
		DL_DELETE2(s->loose, v, own_rare->loose_prev, own_rare->loose_next);
		value_trim_rare(v);
	}
}

void value_hide(struct state *s, struct value *v, uint64_t session)
{
	loosen(s, v);
	v->own_rare->hidden = session;
}

void value_show(struct state *s, struct value *v)
{
	if (v->rare->hidden != 0) {
		v->own_rare->hidden = 0;
		fasten(s, v);
	}
}

void value_begin_draft(struct state *s, struct value *v, uint64_t session)
{
	loosen(s, v);
	v->own_rare->draft = core_data_ref(v->data);
	v->own_rare->draft_of = session;
}

void value_draft_grown(struct state *s, struct value *v, uint64_t bytes)
{
	v->own_rare->draft_bytes += bytes;
	charge(s, v, (int64_t)bytes);
}

void value_drop_draft(struct state *s, struct value *v)
{
	if (v->rare->draft != NULL) {
		leave_data(s, v, TAKE(v->own_rare->draft), STORED_LEFT);
		charge(s, v, -(int64_t)v->rare->draft_bytes);
		v->own_rare->draft_of = 0;
		v->own_rare->draft_bytes = 0;
		fasten(s, v);
	}
}

/* --- the end -------------------------------------------------------------------------------- */

static void value_free(struct value *v)
{
	core_data_unref(v->data);
	core_data_unref(v->rare->draft);
	value_free_rare(v);
	free(v->expiry);
	free(v->key);
	free(v);
}

void value_remove(struct state *s, struct value *v)
{
	if (s->hooks.value_gone != NULL && v->data != NULL) {
		s->hooks.value_gone(s->hooks.ctx, v);
	}
	value_discard(s, v);
}

void value_discard(struct state *s, struct value *v)
{
	ASSERT(v->rare->n_children == 0);
	ASSERT(v->rare->further == NULL);
	value_touch(s, v);
	value_drop_draft(s, v);
	if (v->data != NULL) {
		charge(s, v, -(int64_t)core_data_size(v->data));
		leave_data(s, v, TAKE(v->data), STORED_GONE);
	}
	value_show(s, v);
	value_set_attr(s, v, (struct core_cache_attr){0});
	value_unlink(s, v);
	if (s->snap != NULL && s->snap->value == v) {
		s->snap->value = v->next;
	}
	if (s->thin_snap != NULL && s->thin_snap->value == v) {
		s->thin_snap->value = v->next;
	}
	if (s->digest_cursor.value == v) {
		s->digest_cursor.value = v->next;
		s->digest_cursor.piece = 0;
	}
	value_index_remove(&s->values_by_file, v);
	DL_DELETE(s->values, v);
	s->n_values--;
	share_add(s, v->share, SHARE_NAMES, -1);
	s->value_bytes -= VALUE_OVERHEAD;
	value_free(v);
}

struct value *value_give_up_name(struct state *s, struct value *v)
{
	struct value *of = value_behind(s, v);

	if (v->rare->further != NULL) {
		v = v->rare->further;
		value_touch(s, of);
		value_touch(s, v);
		of->version = value_version(of);
		value_swap(s, of, v);
	}
	if (v != of) {
		DL_DELETE2(
			of->own_rare->further, v, own_rare->further_prev, own_rare->further_next);
		of->own_rare->n_further--;
		value_trim_rare(of);
	}
	return v;
}

void value_remove_name(struct state *s, struct value *v)
{
	value_remove(s, value_give_up_name(s, v));
}

bool value_table_free_some(struct state *s, size_t values)
{
	value_index_clear(&s->values_by_file);
	value_index_clear(&s->values_by_name);
	if (s->stage != NULL) {
		value_free(TAKE(s->stage));
	}
	for (; s->values != NULL && values > 0; values--) {
		struct value *v = s->values;

		DL_DELETE(s->values, v);
		value_free(v);
	}
	return s->values == NULL;
}

/* --- reads ---------------------------------------------------------------------------------- */

const struct value *state_value(const struct state *s, uint64_t file)
{
	const struct value *v = value_find(s, file);

	return v != NULL && v->rare->names == 0 ? v : NULL;
}

const struct value *state_name(const struct state *s, uint64_t dir, struct core_name name)
{
	return value_child(s, dir, name);
}

const struct value *state_value_named(const struct state *s, uint64_t dir, struct core_name name)
{
	return value_behind(s, value_child(s, dir, name));
}

const struct value *state_values(const struct state *s)
{
	return s->values;
}

const struct value *state_values_after(const struct state *s, uint64_t file)
{
	const struct value *v = value_find(s, file);

	if (v != NULL) {
		return v->next;
	}
	for (v = s->values; v != NULL && v->file <= file; v = v->next) {
	}
	return v;
}

size_t state_n_values(const struct state *s)
{
	return s->n_values;
}

uint64_t state_value_bytes(const struct state *s)
{
	return s->value_bytes;
}

static size_t tell_stored(
	const struct core_data *d, void (*tell)(void *arg, const struct stored *what), void *arg)
{
	struct data_place place;

	for (size_t i = 0; d != NULL && d->n_away > 0 && i < d->n; i++) {
		if (data_piece_is_away(d, i, &place)) {
			tell(arg, &place.stored);
		}
	}
	return d != NULL ? d->n_away : 0;
}

size_t state_value_stored(
	const struct value *v, void (*tell)(void *arg, const struct stored *what), void *arg)
{
	return tell_stored(v->data, tell, arg) + tell_stored(v->rare->draft, tell, arg);
}

/* --- lines ---------------------------------------------------------------------------------- */

/* A line is the hash of a name's key, and the index uses the same hash. */
const struct value *state_name_of_line(const struct state *s, uint64_t line)
{
	const struct value *v = value_index_first(&s->values_by_name, line);

	while (v != NULL && XXH3_64bits(v->key, v->key_len) != line) {
		v = v->bucket_next[VALUES_BY_NAME];
	}
	return v;
}
