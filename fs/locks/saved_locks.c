/*
 * saved_locks.c - the records of locks/: see saved.h.
 *
 * The core keeps the locks, by the numbers of their owners. So inodes, open descriptions and owners
 * of ranges keep these numbers.
 */
#include "fs/takeover/saved.h"

#include <errno.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"
#include "fs/locks/lost_signal.h"
#include "fs/locks/op.h"
#include "fs/locks/record.h"
#include "fs/takeover/holders.h"

/* --- writing ---------------------------------------------------------------------------------- */

const char *fs_locks_drain_obstacle(struct fs *fs)
{
	const struct lock_state *s = fs->lock_state;

	if (s->name_ops != NULL) {
		return "a change of a name in locks/ is not decided";
	}
	return signaller_is_busy(&s->losses.signaller) ? "holders of lost locks are being signalled"
						       : NULL;
}

static ProtobufCBinaryData name_of(const struct lock_inode *l)
{
	return saved_bytes(l->key.name, l->name_len);
}

static void put_inode(struct fs *fs, const struct lock_inode *l)
{
	Saved__LockInode w = SAVED__LOCK_INODE__INIT;

	w.id = l->inode.id;
	w.face = l->face;
	w.user = l->key.user;
	w.name = name_of(l);
	w.nlookup = l->nlookup;
	w.created_ns = ns_of(l->created);
	w.last_file = l->last_file;
	SAVE(fs, LOCK_INODE, lock_inode, w.id, &w);
}

/* A shared lock that is to become exclusive is given up while the request waits: the log says so.
 */
static enum core_lock_mode held(const struct fs *fs, const struct lock_handle *h)
{
	return h->held == CORE_FREE || h->ops == NULL ? h->held
						      : core_lock_held(fs->o.core, h->owner, NULL);
}

static void put_handle(const struct fs *fs, const struct lock_handle *h, bool is_opening)
{
	Saved__LockHandle w = SAVED__LOCK_HANDLE__INIT;
	Saved__Task opener = saved_task(&h->opener);
	Saved__Task holder = saved_task(&h->holder);

	w.id = h->id;
	w.name = name_of(h->inode);
	w.owner = h->owner;
	w.held = held(fs, h);
	w.grant = holders_grant(fs->o.holders, h->holder_slot);
	w.inherited = h->inherited;
	w.known = h->known;
	w.abandoned = is_opening; /* unless its request is replayed */
	w.lost = h->lost;
	w.value_ino = h->value_ino;
	w.name_ino = h->name_ino;
	w.made = h->made;
	w.access = h->access;
	w.truncates = h->truncates;
	w.opener_tid = h->opener_tid;
	w.opened_at = h->opened_at;
	w.opener = h->opener_known ? &opener : NULL;
	w.holder = &holder;
	w.reading = h->reading;
	w.read_value = saved_bytes(h->read_value, h->read_len);
	SAVE(fs, LOCK_HANDLE, lock_handle, w.id, &w);
}

void lock_save_owner(struct fs *fs, const struct record_owner *o)
{
	Saved__LockOwner w = SAVED__LOCK_OWNER__INIT;
	Saved__Range *ranges = xcalloc(o->n_held, sizeof(*ranges));
	Saved__Task holder = saved_task(&o->holder);
	Saved__Task opener = saved_task(&o->opener);
	const struct record_use *use;
	size_t n_uses = 0;

	DL_COUNT2(o->uses, use, n_uses, owner_next);
	w.name = name_of(o->inode);
	w.lock_owner = o->lock_owner;
	w.owner = o->core.id;
	w.held = xcalloc(o->n_held, sizeof(*w.held));
	w.handles = xcalloc(n_uses, sizeof(*w.handles));
	for (; w.n_held < o->n_held; w.n_held++) {
		saved__range__init(&ranges[w.n_held]);
		ranges[w.n_held].start = o->held[w.n_held].start;
		ranges[w.n_held].end = o->held[w.n_held].end;
		w.held[w.n_held] = &ranges[w.n_held];
	}
	DL_FOREACH2 (o->uses, use, owner_next) {
		w.handles[w.n_handles++] = use->h->id;
	}
	w.holder = &holder;
	w.opener = &opener;
	w.grant = holders_grant(fs->o.holders, o->holder_slot);
	SAVE(fs, LOCK_OWNER, lock_owner, w.owner, &w);
	free(w.handles);
	free(w.held);
	free(ranges);
}

void fs_locks_save(struct fs *fs)
{
	Saved__Locks w = SAVED__LOCKS__INIT;
	struct lock_inode *l, *next;
	struct record_owner *o, *next_owner;
	struct lock_handle *h;

	w.last_owner = fs->lock_state->last_owner;
	SAVE(fs, LOCKS, locks, 0, &w);
	for (unsigned face = 0; face < LOCK_FACES_; face++) {
		HASH_ITER (hh, fs->lock_state->inodes[face], l, next) {
			put_inode(fs, l);
		}
	}
	HASH_ITER (hh, fs->lock_state->inodes[LOCK_FILE], l, next) {
		DL_FOREACH (l->handles, h) {
			put_handle(fs, h, lock_op_is_opening(h));
		}
		HASH_ITER (hh, l->record_owners, o, next_owner) {
			lock_save_owner(fs, o);
		}
	}
}

void lock_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner)
{
	const struct lock_handle *h = handle;
	const struct record_owner *o;

	if (h == NULL) {
		put_inode(fs, lock_inode_of(inode));
		return;
	}
	if (h->inode->nlookup == 0) { /* the kernel knows it by another inode: inode.h */
		put_inode(fs, h->inode);
	}
	put_handle(fs, h, false);
	o = lock_owner != 0 ? record_owner_find(h->inode, lock_owner) : NULL;
	if (o != NULL) {
		lock_save_owner(fs, o);
	}
}

/* --- reading ---------------------------------------------------------------------------------- */

int load_locks(struct fs *fs, const Saved__Locks *w)
{
	fs->lock_state->last_owner = w->last_owner + SKIPPED_NUMBERS;
	return 0;
}

int load_lock_inode(struct fs *fs, const Saved__LockInode *w)
{
	const struct core_name name = {w->name.data, w->name.len};
	struct lock_inode *l;

	if (w->id == 0 || w->face >= LOCK_FACES_ || name.len > CORE_NAME_MAX) {
		return -EPROTO;
	}
	l = lock_inode_new(fs, w->face, name, w->user);
	l->inode.id = w->id;
	l->nlookup = w->nlookup;
	l->created = timespec_of(w->created_ns);
	l->last_file = w->last_file;
	ids_put(&fs->inodes, w->id, &l->inode);
	return 0;
}

static struct lock_inode *find(struct fs *fs, const ProtobufCBinaryData *name)
{
	return name->len > CORE_NAME_MAX
		       ? NULL
		       : lock_inode_find(fs, LOCK_FILE, (struct core_name){name->data, name->len});
}

static void read_held(struct fs *fs, struct lock_handle *h, const Saved__LockHandle *w)
{
	h->holder = saved_task_of(w->holder);
	if (w->lost) {
		h->lost = true;
		DL_APPEND2(fs->lock_state->lost, h, hold_prev, hold_next);
		return;
	}
	lock_handle_holds(fs, h, w->held);
	holders_restore_grant(fs->o.holders, h->holder_slot, w->grant);
	h->inherited = w->inherited && h->held != CORE_FREE;
	fs->lock_state->n_inherited += h->inherited;
}

int load_lock_handle(struct fs *fs, const Saved__LockHandle *w)
{
	struct lock_inode *l = find(fs, &w->name);
	struct lock_handle *h;

	if (w->id == 0 || l == NULL || w->held > CORE_EXCLUSIVE) {
		return -EPROTO;
	}
	h = xcalloc(1, sizeof(*h));
	h->id = w->id;
	h->inode = l;
	h->owner = w->owner;
	h->known = w->known;
	h->abandoned = w->abandoned;
	h->value_ino = w->value_ino;
	h->name_ino = w->name_ino != 0 ? w->name_ino : lock_former_st_ino(lock_inode_name(l));
	l->has_former_numbers |= h->name_ino == lock_former_st_ino(lock_inode_name(l));
	h->made = w->made;
	h->access = w->access;
	h->truncates = w->truncates;
	h->opener_tid = w->opener_tid;
	h->opened_at = w->opened_at;
	h->opener_known = w->opener != NULL;
	h->opener = saved_task_of(w->opener);
	h->reading = w->reading;
	h->read_len = w->read_value.len;
	h->read_value = h->read_len > 0 ? xmemdup(w->read_value.data, h->read_len) : NULL;
	DL_APPEND(l->handles, h);
	ids_put(&fs->handles, h->id, h);
	read_held(fs, h, w);
	lost_signal_note(fs, h);
	return 0;
}

/* An owner that only waits for a range has none yet, and no handles. */
int load_lock_owner(struct fs *fs, const Saved__LockOwner *w)
{
	const struct core_task holder = saved_task_of(w->holder);
	struct lock_inode *l = find(fs, &w->name);
	struct record_owner *o;

	if (l == NULL) {
		return 0; /* nobody has the file open */
	}
	o = record_owner_get(fs, l, w->lock_owner);
	o->core.id = w->owner;
	for (size_t k = 0; k < w->n_handles; k++) {
		struct lock_handle *h = ids_find(&fs->handles, w->handles[k]);

		for (size_t i = 0; h != NULL && i < w->n_held; i++) {
			const struct core_range range = {w->held[i]->start, w->held[i]->end};

			record_granted(fs, o, h, range, &holder);
		}
	}
	o->opener = saved_task_of(w->opener);
	holders_restore_grant(fs->o.holders, o->holder_slot, w->grant);
	o->n_ops--; /* its request is delivered again */
	return 0;
}

/* Closes the descriptions of waiting opens that the replay has not resumed. */
void fs_locks_taken_over(struct fs *fs)
{
	struct lock_inode *l, *next_inode;
	struct lock_handle *h, *next;

	HASH_ITER (hh, fs->lock_state->inodes[LOCK_FILE], l, next_inode) {
		DL_FOREACH_SAFE (l->handles, h, next) {
			if (h->abandoned && h->ops == NULL) {
				lock_handle_close(fs, h);
			}
		}
	}
}

/* --- what the log has, and what programs have ------------------------------------------------- */

/* An open description by the number of its owner in the core. */
struct flock_owner {
	uint64_t owner;
	struct lock_handle *h;
	bool claims; /* the log has a claim of it, perhaps a wait: it may have been handed the lock
		      */
	UT_hash_handle hh;
};

struct comparison {
	struct fs *fs;
	struct flock_owner *owners; /* uthash; owned */
	bool all;
};

/* Releases what the owner has of `range` in the log, and not here. */
static void release_gaps(
	struct fs *fs, struct core_name name, const struct record_owner *o, struct core_range range)
{
	uint64_t at = range.start;

	for (size_t i = 0; i < o->n_held && at <= range.end; i++) {
		if (o->held[i].start > at) {
			core_unlock(fs->o.core, name, o->core,
				(struct core_range){at, MIN(o->held[i].start - 1, range.end)});
		}
		at = MAX(at, o->held[i].end + 1);
	}
	if (at <= range.end) {
		core_unlock(fs->o.core, name, o->core, (struct core_range){at, range.end});
	}
}

static void compare_record(const struct comparison *c, struct core_name name,
	struct core_owner owner, struct core_range range)
{
	struct lock_inode *l = lock_inode_find(c->fs, LOCK_FILE, name);
	const struct record_owner *o = l != NULL ? l->record_owners : NULL;

	while (o != NULL && o->core.id != owner.id) {
		o = o->hh.next;
	}
	if (o == NULL) {
		core_unlock(c->fs->o.core, name, owner, range);
	} else if (c->all && o->n_ops == 0) { /* else its request decides */
		release_gaps(c->fs, name, o, range);
	}
}

static void compare(
	void *arg, struct core_name name, struct core_owner owner, struct core_range range)
{
	const struct comparison *c = arg;
	struct flock_owner *o;

	if (owner.kind == CORE_RECORD) {
		compare_record(c, name, owner, range);
		return;
	}
	HASH_FIND(hh, c->owners, &owner.id, sizeof(owner.id), o);
	/* A lost one is released when its program has closed it. */
	if (o == NULL || (c->all && o->h->held == CORE_FREE && o->h->ops == NULL && !o->h->lost)) {
		core_unlock(c->fs->o.core, name, owner, range);
	} else {
		o->claims = true;
	}
}

struct search {
	const struct record_owner *owner;
	uint64_t missing_bytes;
};

/* The ranges of one owner do not overlap in the log. */
static bool subtract_holder(void *arg, const struct core_holder *holder)
{
	struct search *s = arg;
	const struct record_owner *o = s->owner;

	if (!holder->here || holder->owner.kind != CORE_RECORD || holder->owner.id != o->core.id) {
		return true;
	}
	for (size_t i = 0; i < o->n_held; i++) {
		const uint64_t start = MAX(o->held[i].start, holder->range.start);
		const uint64_t end = MIN(o->held[i].end, holder->range.end);

		s->missing_bytes -= start <= end ? end - start + 1 : 0;
	}
	return s->missing_bytes > 0;
}

/* Any range would not do: a forced release can grant the owner the one that it waits for. */
static bool log_has_all_ranges(struct fs *fs, const struct record_owner *o)
{
	struct search s = {.owner = o};

	for (size_t i = 0; i < o->n_held; i++) {
		s.missing_bytes += o->held[i].end - o->held[i].start + 1;
	}
	core_lock_holders(fs->o.core, lock_inode_name(o->inode), subtract_holder, &s);
	return s.missing_bytes == 0;
}

/* A lock may have been released by force while no process could signal its holder. */
static void find_broken(struct fs *fs, const struct flock_owner *owners)
{
	const struct flock_owner *o;
	struct record_owner *r, *next;

	for (o = owners; o != NULL; o = o->hh.next) {
		if (o->h->held != CORE_FREE && !o->claims && o->h->ops == NULL) {
			locks_broken(fs, lock_inode_name(o->h->inode), lock_handle_owner(o->h));
		}
	}
	DL_FOREACH_SAFE2 (fs->lock_state->recording, r, next, hold_next) {
		if (!log_has_all_ranges(fs, r)) {
			locks_broken(fs, lock_inode_name(r->inode), r->core);
		}
	}
}

void fs_locks_compare(struct fs *fs, bool all)
{
	struct comparison c = {.fs = fs, .all = all};
	struct lock_inode *l, *next;
	struct lock_handle *h;

	HASH_ITER (hh, fs->lock_state->inodes[LOCK_FILE], l, next) {
		DL_FOREACH (l->handles, h) {
			TABLE_NEW(c.owners, owner, h->owner)->h = h;
		}
	}
	core_locks_here(fs->o.core, compare, &c);
	if (all) {
		find_broken(fs, c.owners);
	}
	TABLE_FREE(c.owners);
}
