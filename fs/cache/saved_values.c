/*
 * saved_values.c - the records of cache/: see saved.h.
 *
 * After a drain, the core has written all changes back, and the kernel keeps no pages and
 * attributes of values. The journal then also gets the versions that programs are reading, each
 * once. After a crash, it has only names, open descriptions and the small values that these are
 * reading, and the successor has the kernel drop its pages.
 */
#include "fs/takeover/saved.h"

#include <errno.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/ephemeral.h"
#include "fs/locks/handle.h"

/* Copying more would hold up the programs for too long. Arbitrary. */
#define BYTES_MAX (64u << 20)
/* A descriptor is saved with the version that it reads, if that has at most so many bytes. */
#define SMALL_MAX 4096u

/* --- writing ---------------------------------------------------------------------------------- */

/* Versions of values that programs have, each once. */
struct version {
	const struct core_data *data;
	uint64_t number;
	UT_hash_handle hh;
};

struct versions {
	struct version *all; /* uthash by `data`, in order of the number; owned */
	uint64_t bytes;
};

/* Returns its number; 0 for NULL. `v` NULL: no bytes are written. */
static uint64_t number_of(struct versions *v, const struct core_data *data)
{
	struct version *known;

	if (data == NULL || v == NULL) {
		return 0;
	}
	HASH_FIND_PTR(v->all, &data, known);
	if (known == NULL) {
		known = xcalloc(1, sizeof(*known));
		known->data = data;
		known->number = HASH_COUNT(v->all) + 1;
		HASH_ADD_PTR(v->all, data, known);
		v->bytes += core_data_size(data);
	}
	return known->number;
}

/* Has the reader begun, and not seen the end yet? */
static bool is_within_version(const struct cached_handle *h)
{
	return h->next_off > h->last_off;
}

/* A reader at the beginning of the value, or at its end, will get the present version. Where a
 * page reader is, only the kernel knows. */
static const struct core_data *seen(const struct cached_handle *h)
{
	return is_within_version(h) || h->pages || h->inode->of->gone ? h->seen : NULL;
}

/* A removed value that is not open may have a bind mount, but the kernel may also just remember it.
 * So it only gets the room that is left. Without its bytes, the successor answers ESTALE. */
static uint64_t number_if_room(struct versions *v, const struct core_data *data)
{
	const struct version *known;

	HASH_FIND_PTR(v->all, &data, known);
	if (known == NULL && data != NULL && v->bytes + core_data_size(data) > BYTES_MAX) {
		return 0;
	}
	return number_of(v, data);
}

static void versions_find(const struct fs *fs, struct versions *v)
{
	const struct cached_file *f;
	const struct cached_inode *c;
	const struct cached_handle *h;

	for (f = fs->cached_state->files; f != NULL; f = f->hh.next) {
		if (cached_file_is_open(f)) {
			(void)number_of(v, f->data); /* numbers are asked for again below */
		}
		DL_FOREACH (f->inodes, c) {
			(void)number_of(v, c->view);
			DL_FOREACH (c->handles, h) {
				(void)number_of(v, seen(h));
				(void)number_of(v, h->was);
			}
		}
	}
	for (f = fs->cached_state->files; f != NULL; f = f->hh.next) {
		(void)number_if_room(v, f->data); /* likewise */
	}
}

static void versions_fini(struct versions *v)
{
	TABLE_FREE(v->all);
}

const char *fs_restart_refusal(const struct fs *fs)
{
	CLEANUP(versions_fini) struct versions v = {.all = NULL};

	versions_find(fs, &v);
	return v.bytes > BYTES_MAX ? "programs are reading values of more than 64 MiB. Try again "
				     "when they have closed them"
				   : NULL;
}

/* Has the request changed nothing, and does it only wait to read? Then the next process makes it
 * again. It may wait for a second while a program on another node is writing a new value. */
static bool can_wait(const struct cached_op *op)
{
	if (op->req == NULL || op->change || cached_op_changes_names(op)) {
		return false;
	}
	return op->wait.core_op != NULL && core_cache_has_not_begun(op->wait.core_op);
}

const char *fs_cache_drain_obstacle(struct fs *fs)
{
	const struct cached_file *f;
	const struct cached_inode *c;
	const struct cached_op *op;

	DL_FOREACH (fs->cached_state->ops, op) {
		if (!can_wait(op)) {
			return "a request for a value is not answered";
		}
	}
	if (!notifier_is_idle(&fs->notifier)) {
		return "the kernel has not dropped a cached value yet";
	}
	for (f = fs->cached_state->files; f != NULL; f = f->hh.next) {
		DL_FOREACH (f->inodes, c) {
			if (invalidation_is_running(&c->invalidation)) {
				return "the kernel has not dropped a cached value yet";
			}
		}
	}
	return fs_restart_refusal(fs);
}

static void put_bytes(struct fs *fs, uint64_t number, const struct core_data *data)
{
	Saved__ValueBytes w = SAVED__VALUE_BYTES__INIT;
	uint64_t size = core_data_size(data);
	ProtobufCBinaryData piece = {.data = xmalloc(size), .len = size};

	piece.len = core_data_read(data, 0, piece.data, size);
	w.pieces = &piece;
	w.n_pieces = 1;
	SAVE(fs, VALUE_BYTES, value_bytes, number, &w);
	free(piece.data);
}

static Saved__ValueAttr attr_of(const struct core_cache_attr *attr)
{
	Saved__ValueAttr w = SAVED__VALUE_ATTR__INIT;

	w.mode = attr->mode;
	w.uid = attr->uid;
	w.gid = attr->gid;
	w.mtime_ns = attr->mtime_ns;
	w.ttl_ms = attr->ttl_ms;
	w.atime_ns = attr->atime_ns;
	w.ctime_ns = attr->ctime_ns;
	w.generation = attr->generation;
	return w;
}

static void put_file(struct fs *fs, const struct cached_file *f, struct versions *v)
{
	Saved__ValueFile w = SAVED__VALUE_FILE__INIT;
	Saved__ValueAttr attr = attr_of(&f->attr);

	w.file = f->file;
	w.written_here = f->written_here;
	w.gone = f->gone;
	w.lost = f->lost;
	w.bytes = number_if_room(v, f->data);
	w.attr = &attr;
	SAVE(fs, VALUE_FILE, value_file, w.file, &w);
}

static void put_inode(struct fs *fs, const struct cached_inode *c, struct versions *v)
{
	Saved__ValueInode w = SAVED__VALUE_INODE__INIT;
	Saved__ValueAttr attr = attr_of(&c->attr);

	w.id = c->inode.id;
	w.file = c->of->file;
	w.type = c->type;
	w.dir = c->dir;
	w.name = saved_bytes(c->name, c->name_len);
	w.nlookup = c->nlookup;
	w.size = c->size.most;
	w.late_size = c->size.answer != LATE_NONE ? 1 + c->size.late : 0;
	w.view = number_of(v, c->view);
	w.attr = &attr;
	w.version = c->version;
	w.generation = c->generation;
	w.own_generation = c->of->own_generation;
	w.foreign_generation = c->of->foreign_generation;
	w.kept_version = c->of->kept_version;
	w.st_ino = c->inode.st_ino;
	w.unconfirmed = c->naming;
	w.current = c->of->current == c;
	w.misnamed_writers = c->has_misnamed_writers;
	w.substitute = c->is_substitute;
	SAVE(fs, VALUE_INODE, value_inode, w.id, &w);
}

static void put_handle(struct fs *fs, const struct cached_handle *h, struct versions *v)
{
	Saved__ValueHandle w = SAVED__VALUE_HANDLE__INIT;
	Saved__ValueAttr attr = attr_of(&h->seen_attr);
	uint8_t small[SMALL_MAX], displaced[CORE_EPHEMERAL_MAX];

	w.id = h->id;
	w.inode = h->inode->inode.id;
	w.writes = h->writes;
	w.write_only = h->write_only;
	w.executes = h->executes;
	w.no_appends = !h->appends;
	w.pages = h->pages;
	w.access = h->access;
	w.opener_tid = h->opener_tid;
	w.writer_pid = h->writer_pid;
	w.opened_at = h->opened_at;
	w.lock = h->lock != NULL ? h->lock->id : 0;
	w.seen = number_of(v, seen(h));
	if (w.seen == 0 && seen(h) != NULL && core_data_size(h->seen) <= sizeof(small)) {
		w.seen_small = saved_bytes(small, core_data_read(h->seen, 0, small, sizeof(small)));
	}
	w.view_lost = h->inode->view_lost && !h->writes && !h->pages;
	w.seen_version = h->seen_version;
	w.seen_attr = &attr;
	w.seen_grant = h->seen_at.grant;
	w.seen_token = h->seen_at.token;
	w.seen_tid = h->seen_at.tid;
	w.next_off = is_within_version(h) ? h->next_off : 0;
	w.if_version = h->condition.version;
	w.if_tid = h->condition.tid;
	w.if_refused = h->condition.refused;
	w.wrote = h->changes.wrote;
	w.synced = h->changes.synced;
	w.lost = handle_has_lost(&h->changes);
	w.was = number_of(v, h->was);
	w.was_version = h->was_version;
	w.wrote_version = h->changes.version;
	w.emptied = handle_has_emptied(&h->changes);
	w.room = h->room;
	w.undone = h->undone;
	w.start = h->start;
	if (h->displaced != NULL) {
		w.displaced = saved_bytes(
			displaced, core_data_read(h->displaced, 0, displaced, sizeof(displaced)));
	}
	SAVE(fs, VALUE_HANDLE, value_handle, w.id, &w);
}

void cached_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner)
{
	const struct cached_handle *h = handle;

	if (inode == &fs->cache) {
		return; /* each process has it */
	}
	if (h == NULL) {
		put_inode(fs, cached_inode_of(inode), NULL);
		return;
	}
	if (h->lock != NULL) {
		lock_save(fs, &h->lock->inode->inode, h->lock, lock_owner);
	}
	put_handle(fs, h, NULL);
}

void fs_cache_save(struct fs *fs, bool drained)
{
	CLEANUP(versions_fini) struct versions all = {.all = NULL};
	struct versions *v = drained ? &all : NULL;
	const struct version *known;
	const struct cached_file *f;
	const struct cached_inode *c;
	const struct cached_handle *h;

	if (v != NULL) {
		versions_find(fs, v);
	}
	for (known = all.all; known != NULL; known = known->hh.next) {
		put_bytes(fs, known->number, known->data);
	}
	for (f = fs->cached_state->files; f != NULL; f = f->hh.next) {
		if (drained) {
			put_file(fs, f, v);
		}
		DL_FOREACH (f->inodes, c) {
			put_inode(fs, c, v);
			DL_FOREACH (c->handles, h) {
				put_handle(fs, h, v);
			}
		}
	}
}

/* --- reading ---------------------------------------------------------------------------------- */

int load_value_bytes(struct fs *fs, const Saved__ValueBytes *w)
{
	struct cached_state *s = fs->cached_state;
	struct core_data *data = core_data_new();
	uint64_t at = 0;

	for (size_t i = 0; i < w->n_pieces; i++) {
		if (core_data_write(&data, at, w->pieces[i].data, w->pieces[i].len) < 0) {
			core_data_unref(data);
			return -EPROTO;
		}
		at += w->pieces[i].len;
	}
	s->inherited = xrealloc(s->inherited, (s->n_inherited + 1) * sizeof(*s->inherited));
	s->inherited[s->n_inherited++] = data;
	return 0;
}

static struct core_data *bytes_of(const struct fs *fs, uint64_t number)
{
	const struct cached_state *s = fs->cached_state;

	return number == 0 || number > s->n_inherited ? NULL
						      : core_data_ref(s->inherited[number - 1]);
}

static struct core_cache_attr read_attr(const Saved__ValueAttr *w)
{
	return w == NULL ? (struct core_cache_attr){.mode = 0}
			 : (struct core_cache_attr){.mode = w->mode,
				   .uid = w->uid,
				   .gid = w->gid,
				   .mtime_ns = w->mtime_ns,
				   .ttl_ms = w->ttl_ms,
				   .atime_ns = w->atime_ns,
				   .ctime_ns = w->ctime_ns,
				   .generation = w->generation};
}

/* Its inodes follow. */
int load_value_file(struct fs *fs, const Saved__ValueFile *w)
{
	struct cached_file *f = cached_file_get(fs, w->file);

	f->written_here = w->written_here;
	f->gone = w->gone;
	f->lost = w->lost;
	f->data = bytes_of(fs, w->bytes);
	f->attr = read_attr(w->attr);
	return 0;
}

int load_value_inode(struct fs *fs, const Saved__ValueInode *w)
{
	struct cached_inode *c;

	if (w->id == 0 || w->name.len > CORE_NAME_MAX) {
		return -EPROTO;
	}
	c = cached_inode_new(fs, w->file, w->type, w->dir,
		(struct core_name){.bytes = w->name.data, .len = w->name.len});
	c->inode.id = c->job.ino = w->id;
	ids_put(&fs->inodes, w->id, &c->inode);
	c->nlookup = w->nlookup;
	c->is_inherited = true;
	c->has_misnamed_writers = w->misnamed_writers;
	c->is_substitute = w->substitute;
	c->size.most = w->size;
	if (w->late_size != 0) {
		c->size.answer = LATE_PENDING;
		c->size.late = w->late_size - 1;
	}
	c->size.told = w->size <= CORE_VALUE_MAX ? w->size : 0;
	c->view = bytes_of(fs, w->view);
	c->attr = read_attr(w->attr);
	c->former_uid = c->attr.uid;
	c->version = w->version;
	c->generation = w->generation;
	c->of->own_generation = w->own_generation;
	c->of->foreign_generation = w->foreign_generation;
	c->of->kept_version = MAX(c->of->kept_version, w->kept_version);
	c->inode.st_ino = w->st_ino != 0 ? w->st_ino : cached_st_ino(w->file);
	c->holder_version = UINT64_MAX;
	c->naming = (enum cached_naming)MIN(w->unconfirmed, CACHED_NAME_WRONG);
	c->has_pages = true; /* of no known version */
	c->of->current = w->current ? c : c->of->current;
	return 0;
}

/* Would the handle pass cached_handle_check()? */
static bool is_consistent(const Saved__ValueHandle *w)
{
	const bool only_reads = w->pages || w->seen != 0 || w->seen_small.len > 0;

	return !(w->writes ? only_reads : w->write_only) && (!w->if_refused || w->if_version != 0);
}

int load_value_handle(struct fs *fs, const Saved__ValueHandle *w)
{
	struct inode *inode = ids_find(&fs->inodes, w->inode);
	struct cached_handle *h;

	if (w->id == 0 || inode == NULL || inode->ops != &cached_file_ops || !is_consistent(w)) {
		return -EPROTO;
	}
	h = xcalloc(1, sizeof(*h));
	h->id = w->id;
	ids_put(&fs->handles, h->id, h);
	h->inode = cached_inode_of(inode);
	h->writes = w->writes;
	h->write_only = w->write_only;
	h->executes = w->executes;
	h->appends = w->writes && !w->no_appends;
	h->pages = w->pages;
	h->access = w->access;
	h->opener_tid = w->opener_tid;
	h->writer_pid = w->writer_pid;
	h->opened_at = w->opened_at;
	h->lock = ids_find(&fs->handles, w->lock);
	h->seen = bytes_of(fs, w->seen);
	if (w->seen_small.len > 0 && w->seen_small.len <= SMALL_MAX && h->seen == NULL) {
		h->seen = core_data_new();
		(void)core_data_write(
			&h->seen, 0, w->seen_small.data, w->seen_small.len); /* it is not too big */
	}
	h->inode->view_lost = h->inode->view_lost || w->view_lost;
	h->seen_version = w->seen_version;
	h->seen_attr = read_attr(w->seen_attr);
	h->seen_at = (struct cached_moment){w->seen_grant, w->seen_token, w->seen_tid};
	h->next_off = w->next_off;
	h->condition.version = w->if_version;
	h->condition.tid = w->if_tid;
	h->condition.refused = w->if_refused;
	h->changes =
		handle_changes_load(w->wrote, w->synced, w->wrote_version, w->emptied, w->lost);
	h->was = bytes_of(fs, w->was);
	h->was_version = w->was_version;
	h->room = w->room;
	h->undone = w->undone;
	h->start = w->start;
	if (w->displaced.len > 0 && w->displaced.len <= CORE_EPHEMERAL_MAX) {
		h->displaced = core_data_new();
		(void)core_data_write(&h->displaced, 0, w->displaced.data,
			w->displaced.len); /* it is not too big */
	}
	cached_handle_add(h);
	return 0;
}

/* Main memory may have the last changes through the handle nevertheless. */
static void note_loss(struct fs *fs, struct cached_handle *h)
{
	const struct cached_file *f = h->inode->of;

	/* The core reports a lost append only once, perhaps to another program. */
	if (!cached_ephemeral_has_copy(fs, f) &&
		(!core_cache_has(fs->o.core, f->file, h->changes.version) ||
			(h->appends && !core_cache_has(fs->o.core, f->file, UINT64_MAX)))) {
		handle_lose(&h->changes);
	}
	if (!core_cache_has(fs->o.core, h->inode->of->file, h->seen_version)) {
		h->seen_attr.generation = CACHED_LOST_GENERATION;
	}
}

static void take_over_from_killed(struct fs *fs)
{
	struct cached_file *f, *next;
	struct cached_inode *c;
	struct cached_handle *h;

	/* A request for a page fails until the old pages are dropped. Without attributes, read(2)
	 * asks for these first, and that request can wait. */
	DL_FOREACH2 (fs->cached_state->open, c, open_next) {
		(void)cached_invalidate_attributes(c); /* fails if the kernel has none */
	}
	HASH_ITER (hh, fs->cached_state->files, f, next) {
		DL_FOREACH (f->inodes, c) {
			DL_FOREACH (c->handles, h) {
				note_loss(fs, h);
			}
			c->view_lost = c->readers > c->page_readers;
			if (c->type == S_IFREG) {
				cached_recall_inherited(c); /* has_pages: ends later */
			}
		}
	}
	if (fs->cached_state->n_inherited_pages == 0) {
		core_cache_emptied(fs->o.core);
	}
}

void fs_cache_taken_over(struct fs *fs, bool drained)
{
	struct cached_state *s = fs->cached_state;

	while (s->n_inherited > 0) {
		core_data_unref(s->inherited[--s->n_inherited]);
	}
	free(TAKE(s->inherited));
	for (const struct cached_file *f = s->files; f != NULL; f = f->hh.next) {
		for (struct cached_inode *c = f->inodes; c != NULL; c = c->next) {
			cached_inode_renumber(c);
		}
	}
	if (!drained) {
		take_over_from_killed(fs);
	}
	cached_confirm_names(fs);
}
