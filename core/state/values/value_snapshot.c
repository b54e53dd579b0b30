/*
 * value_snapshot.c - values in a snapshot.
 *
 * A value that is about to change and has not been written is frozen: the snapshot keeps a copy of
 * its record and a reference to its bytes, so that freezing a large value costs no more than a
 * small one. Values that the cursor reaches are frozen as well, and then written in pieces. Of
 * pieces in the store, the snapshot has only the places.
 */
#include "core/state/internal.h"

/* A value as it was when the snapshot began. */
struct frozen_value {
	Wire__SnapValue record;
	Wire__ValueAttr attr;
	struct core_cache_attr was; /* `attr` borrows from it */
	struct core_data *data;     /* owned; NULL: a directory, or a further name */
	struct core_data *draft;    /* owned; NULL: none */
	bool begun;                 /* the record is written */
	size_t at; /* the next piece of `data` or, after the last one, of `draft` */
	struct frozen_value *prev, *next;
	uint8_t name[CORE_NAME_MAX];
	char share[CORE_TOKEN_NAME_MAX + 1];
};

static void frozen_free(struct state_snapshot *snap, struct frozen_value *f)
{
	DL_DELETE(snap->frozen, f);
	core_data_unref(f->data);
	core_data_unref(f->draft);
	free(f);
}

void snapshot_thaw(struct state_snapshot *snap)
{
	while (snap->frozen != NULL) {
		frozen_free(snap, snap->frozen);
	}
}

void value_attr_to_wire(const struct core_cache_attr *from, Wire__ValueAttr *to)
{
	wire__value_attr__init(to);
	to->mode = from->mode;
	to->uid = from->uid;
	to->gid = from->gid;
	to->mtime_ns = from->mtime_ns;
	to->ttl_ms = from->ttl_ms;
	to->atime_ns = from->atime_ns;
	to->ctime_ns = from->ctime_ns;
	to->generation = from->generation;
	to->run_result = from->run.result;
	to->run_due_unix_s = from->run.due_unix_s;
	to->run_succeeded_unix_s = from->run.succeeded_unix_s;
	to->run_differs = from->run.differs;
	to->maker_session = from->maker.session;
	to->maker_owner = from->maker.owner;
	to->maker_node = from->maker.node;
	to->maker_standby = from->maker.standby;
	to->maker_pid = from->maker.pid;
	to->maker_name = wire_name(from->maker.name, strlen(from->maker.name));
}

static struct core_maker maker_from_wire(const Wire__ValueAttr *w)
{
	struct core_maker maker = {.session = w->maker_session,
		.owner = w->maker_owner,
		.node = w->maker_node,
		.standby = w->maker_standby,
		.pid = w->maker_pid};

	if (w->maker_name.len > 0) {
		memcpy(maker.name, w->maker_name.data,
			strnlen((const char *)w->maker_name.data,
				MIN(w->maker_name.len, sizeof maker.name - 1)));
	}
	return maker;
}

struct core_cache_attr value_attr_from_wire(const Wire__ValueAttr *from)
{
	return (struct core_cache_attr){.mode = from->mode & CORE_MODE_MAX,
		.uid = from->uid,
		.gid = from->gid,
		.mtime_ns = from->mtime_ns,
		.ttl_ms = from->ttl_ms,
		.atime_ns = from->atime_ns,
		.ctime_ns = from->ctime_ns,
		.generation = from->generation,
		.run = {from->run_result, from->run_due_unix_s, from->run_succeeded_unix_s,
			from->run_differs},
		.maker = maker_from_wire(from)};
}

/* The snapshots of a cluster of older releases stay as they are. */
static bool knows_changed(const struct state *s)
{
	const struct member *m = s->members;

	while (m != NULL && m->applies < WIRE_FORMAT_RETRIES) {
		m = m->hh.next;
	}
	return m != NULL;
}

void value_freeze(struct state_snapshot *snap, struct value *v)
{
	struct frozen_value *f = xcalloc(1, sizeof *f);
	struct core_name name = v->dir != NULL ? value_name(v) : (struct core_name){"", 0};

	wire__snap_value__init(&f->record);
	f->was = value_attr(v);
	value_attr_to_wire(&f->was, &f->attr);
	memcpy(f->name, name.bytes, name.len);
	f->record.share = memcpy(f->share, v->share->name, sizeof f->share);
	f->record.file = v->file;
	f->record.dir = v->dir != NULL ? v->dir->file : 0;
	f->record.name = (ProtobufCBinaryData){.data = f->name, .len = name.len};
	f->record.place = v->place;
	f->record.directory = v->directory;
	f->record.symlink = v->symlink;
	f->record.names = v->rare->names;
	f->record.attr = &f->attr;
	f->record.version = v->version;
	f->record.revision = v->revision;
	f->record.changed_unix_ms = v->changed_unix_ms;
	f->record.changed = knows_changed(snap->state) ? v->changed : 0;
	f->record.hidden = v->rare->hidden;
	if (v->data != NULL) {
		f->data = snap->thin && !v->symlink ? NULL : core_data_ref(v->data);
		f->record.size = core_data_size(v->data);
	}
	if (v->rare->draft != NULL && !snap->thin) {
		f->draft = core_data_ref(v->rare->draft);
		f->record.draft = v->rare->draft_of;
		f->record.draft_size = core_data_size(v->rare->draft);
		f->record.draft_bytes = v->rare->draft_bytes;
	}
	SNAP_DONE(snap, v);
	DL_APPEND(snap->frozen, f);
}

/* Put pieces that are in memory, from `from` on, into `w`. Returns where they end. */
static size_t take_bytes(
	const struct core_data *d, size_t from, uint8_t *bytes, Wire__SnapValueBytes *w)
{
	struct data_place place;
	size_t end = from;

	while (end < d->n && end < from + RECORD_PIECES && d->pieces[end] != NULL &&
		!data_piece_is_away(d, end, &place)) {
		end++;
	}
	w->data.data = bytes;
	w->data.len = core_data_read(d, w->offset, bytes, (end - from) * CORE_DATA_PIECE);
	return end;
}

static bool follows(const struct data_place *place, const Wire__SnapValueBytes *w)
{
	return place->stored.thing.incarnation == w->incarnation &&
	       place->stored.thing.number == w->number &&
	       place->stored.part == w->part + w->stored / CORE_DATA_PIECE;
}

/* The same for pieces that are away, as long as they are consecutive parts of one thing. */
static size_t take_places(const struct core_data *d, size_t from, Wire__SnapValueBytes *w)
{
	struct data_place place;
	size_t end = from;

	(void)data_piece_is_away(d, from, &place); /* checked by the caller */
	w->incarnation = place.stored.thing.incarnation;
	w->number = place.stored.thing.number;
	w->part = place.stored.part;
	while (end < d->n && w->stored % CORE_DATA_PIECE == 0 &&
		data_piece_is_away(d, end, &place) && follows(&place, w)) {
		w->stored += place.len;
		end++;
	}
	return end;
}

bool data_next_record(const struct core_data *d, size_t *at, struct bytes_record *ret_record)
{
	Wire__SnapValueBytes *w = &ret_record->wire;
	struct data_place place;

	while (*at < d->n && d->pieces[*at] == NULL) {
		++*at;
	}
	if (*at == d->n) {
		return false;
	}
	wire__snap_value_bytes__init(w);
	w->offset = (uint64_t)*at * CORE_DATA_PIECE;
	*at = data_piece_is_away(d, *at, &place) ? take_places(d, *at, w)
						 : take_bytes(d, *at, ret_record->bytes, w);
	return true;
}

/* Write one record of a frozen value. Returns false if none is left. */
static bool write_frozen(struct state_snapshot *snap, struct frozen_value *f, struct wire_buf *out)
{
	const struct core_data *d = f->data != NULL ? f->data : f->draft;
	struct bytes_record bytes;

	if (!f->begun) {
		f->begun = true;
		snapshot_put(snap, SNAP_RECORD(VALUE, value, &f->record), out);
		return true;
	}
	while (d != NULL) {
		if (data_next_record(d, &f->at, &bytes)) {
			bytes.wire.file = f->record.file;
			bytes.wire.draft = d != f->data;
			snapshot_put(snap, SNAP_RECORD(VALUE_BYTES, value_bytes, &bytes.wire), out);
			return true;
		}
		f->at = 0;
		if (d == f->data) {
			core_data_unref(TAKE(f->data));
			d = f->draft;
		} else {
			d = NULL;
		}
	}
	return false;
}

bool snapshot_step_values(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped)
{
	struct value *v = snap->value;

	*ret_skipped = true;
	if (snap->frozen != NULL) {
		*ret_skipped = !write_frozen(snap, snap->frozen, out);
		if (*ret_skipped) {
			frozen_free(snap, snap->frozen);
		}
		return true;
	}
	if (v == NULL || v->file > snap->index) {
		return false; /* the other values are newer than the snapshot */
	}
	if (!SNAP_HAS(snap, v)) {
		value_freeze(snap, v);
	}
	snap->value = v->next;
	return true;
}
