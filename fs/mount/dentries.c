/*
 * dentries.c - the table of names that the kernel has, and its checks: see dentries.h.
 */
#include "fs/mount/dentries.h"

#include <linux/fuse.h>
#include <stdatomic.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "fs/takeover/journal.h"
#include "fs/takeover/saved.h"

/* All names are checked before a quarter as many new ones have come. */
#define CHECKS_PER_NAME 4u
#define BYTES_PER_CHECK 1024u /* that the inode of a removed value keeps; arbitrary */
#define BATCH 1024u           /* checks in one turn; arbitrary */
#define NAME_BYTES_MAX 1024u  /* FUSE_NAME_MAX of older kernels; our names are shorter */

enum dentry_state {
	DENTRY_KEPT,
	DENTRY_STALE,   /* the pruner is to drop it */
	DENTRY_SPARED,  /* it was stale, and has been looked up since */
	DENTRY_DROPPED, /* by the pruner, or with a directory that the kernel has forgotten */
};

struct dentry {
	uint64_t id; /* of its record */
	_Atomic enum dentry_state state;
	UT_hash_handle hh; /* dentries->all, by `dir` and `name` */
	/* The record in the journal. Both inodes may be forgotten, and their numbers used again. */
	uint64_t inode;
	uint64_t dir;
	char name[];
};

struct dentries {
	struct dentry *all;  /* uthash, oldest first; owned */
	struct dentry *next; /* to be checked; NULL: the oldest */
	uint64_t last_id;
	uint64_t checks_due;
	uv_timer_t timer; /* starts a batch, outside of any request */
	bool may_check;   /* the takeover is over: the node knows all names again */
	bool has_pruner;
	struct notifier pruner;
	struct notifier_job job;
	struct dentry *batch[BATCH]; /* borrowed: the stale names that the pruner has */
	size_t n_batch;
};

static void save(struct fs *fs, const struct dentry *d)
{
	journal_put(
		fs->o.journal, SAVED_DENTRY, d->id, &d->inode, sizeof(d->inode) + d->hh.keylen + 1);
}

static struct dentry *find(struct fs *fs, uint64_t dir, const char *name)
{
	struct {
		uint64_t dir;
		char name[NAME_BYTES_MAX];
	} key;
	const size_t len = strnlen(name, sizeof(key.name));
	struct dentry *d;

	key.dir = dir;
	memcpy(key.name, name, len);
	HASH_FIND(hh, fs->dentries->all, &key, sizeof(dir) + len, d);
	return d;
}

static struct dentry *add(struct fs *fs, uint64_t id, uint64_t dir, const char *name)
{
	const size_t len = strlen(name);
	struct dentry *d = xcalloc(1, sizeof(*d) + len + 1);

	d->id = id;
	d->dir = dir;
	memcpy(d->name, name, len);
	HASH_ADD(hh, fs->dentries->all, dir, sizeof(dir) + len, d);
	fs->dentries->last_id = MAX(fs->dentries->last_id, id);
	return d;
}

static void refer(struct fs *fs, struct dentry *d, uint64_t id)
{
	struct inode *inode = ids_find(&fs->inodes, id);

	d->inode = id;
	if (inode != NULL) {
		inode->last_dentry = d->id;
	}
}

static void drop(struct fs *fs, struct dentry *d)
{
	struct dentries *t = fs->dentries;

	t->next = t->next == d ? d->hh.next : t->next;
	journal_put(fs->o.journal, SAVED_DENTRY, d->id, NULL, 0);
	TABLE_DROP(t->all, d);
}

/* --- checks ----------------------------------------------------------------------------------- */

static void check_batch(uv_timer_t *timer);

static void owe(struct fs *fs, uint64_t checks)
{
	struct dentries *t = fs->dentries;

	t->checks_due += checks;
	if (t->checks_due >= BATCH && t->n_batch == 0 && t->may_check && !fs->closing &&
		!uv_is_active((uv_handle_t *)&t->timer)) {
		(void)uv_timer_start(&t->timer, check_batch, 1, 0); /* cannot fail */
	}
}

/* fs->keeps_removed */
static void keeps_removed(struct fs *fs, uint64_t bytes)
{
	owe(fs, bytes / BYTES_PER_CHECK);
}

static bool has_names(const struct inode *inode)
{
	return inode != NULL && inode->ops->has_name != NULL;
}

static bool has_name(struct fs *fs, struct inode *dir, const char *name)
{
	return has_names(dir) && dir->ops->has_name(fs, dir, name);
}

/* A directory that was moved elsewhere keeps its last name: it may be a working directory. */
static bool is_stale(struct fs *fs, const struct dentry *d)
{
	struct inode *inode = ids_find(&fs->inodes, d->inode);

	return !has_name(fs, ids_find(&fs->inodes, d->dir), d->name) &&
	       !(inode != NULL && inode->last_dentry == d->id && has_name(fs, inode, "."));
}

/* notifier_job.run */
static void prune(struct fs *fs)
{
	for (size_t i = 0; i < fs->dentries->n_batch; i++) {
		struct dentry *d = fs->dentries->batch[i];
		enum dentry_state stale = DENTRY_STALE;

		if (atomic_compare_exchange_strong(&d->state, &stale, DENTRY_DROPPED)) {
			/* Fails if the kernel has dropped the name already. */
			(void)fuse_lowlevel_notify_inval_entry(
				fs->se, d->dir, d->name, strlen(d->name));
		}
	}
}

/* notifier_job.done. Each stale name is a reason to look for more. */
static void pruned(struct fs *fs, struct notifier_job *job)
{
	struct dentries *t = fs->dentries;
	uint64_t dropped = 0;

	while (t->n_batch > 0) {
		struct dentry *d = t->batch[--t->n_batch];

		if (atomic_exchange(&d->state, DENTRY_KEPT) == DENTRY_DROPPED) {
			drop(fs, d);
			dropped++;
		}
	}
	owe(fs, 2 * dropped);
}

static void check_batch(uv_timer_t *timer)
{
	struct fs *fs = timer->data;
	struct dentries *t = fs->dentries;
	const size_t count = HASH_COUNT(t->all);

	ASSERT(t->n_batch == 0);
	for (size_t i = 0; i < MIN(count, BATCH); i++) {
		struct dentry *d = t->next != NULL ? t->next : t->all;

		t->next = d->hh.next;
		if (is_stale(fs, d)) {
			const struct inode *dir = ids_find(&fs->inodes, d->dir);

			d->state = has_names(dir) ? DENTRY_STALE : DENTRY_DROPPED;
			t->batch[t->n_batch++] = d;
		}
	}
	t->checks_due = MIN(t->checks_due, MAX(count, BATCH)) - BATCH;
	if (t->n_batch > 0) {
		t->job = (struct notifier_job){.run = prune, .done = pruned};
		notifier_push(&t->pruner, &t->job);
	}
	owe(fs, 0);
}

/* --- answers to the kernel -------------------------------------------------------------------- */

static void spare(struct dentry *d)
{
	if (d != NULL && d->state != DENTRY_KEPT) {
		d->state = DENTRY_SPARED;
	}
}

static void set(struct fs *fs, uint64_t dir, const char *name, uint64_t inode)
{
	struct dentry *d;

	if (!has_names(ids_find(&fs->inodes, dir))) {
		return;
	}
	d = find(fs, dir, name);
	if (d == NULL) {
		d = add(fs, fs->dentries->last_id + 1, dir, name);
		owe(fs, CHECKS_PER_NAME);
	}
	spare(d);
	refer(fs, d, inode);
	save(fs, d);
}

/* The kernel removes the name by itself. Returns the name's inode; 0: unknown. */
static uint64_t unset(struct fs *fs, uint64_t dir, const char *name)
{
	struct dentry *d = find(fs, dir, name);
	const uint64_t inode = d != NULL ? d->inode : 0;

	spare(d);
	if (d != NULL && d->state == DENTRY_KEPT) {
		drop(fs, d);
	}
	return inode;
}

static void renamed(struct fs *fs, const struct fuse_in_header *h)
{
	const struct fuse_rename2_in *in = (const void *)(h + 1);
	const bool has_flags = h->opcode == FUSE_RENAME2;
	const char *from = (const char *)in + (has_flags ? sizeof(*in) : sizeof(in->newdir));
	const char *to = from + strlen(from) + 1;
	const uint64_t replaced = unset(fs, in->newdir, to);

	set(fs, in->newdir, to, unset(fs, h->nodeid, from));
	if (has_flags && (in->flags & RENAME_EXCHANGE) != 0) {
		set(fs, h->nodeid, from, replaced);
	}
}

void dentries_answer(struct fs *fs, const struct fuse_in_header *h, int error, const void *body)
{
	static const uint8_t name_at[] = {[FUSE_MKNOD] = sizeof(struct fuse_mknod_in),
		[FUSE_MKDIR] = sizeof(struct fuse_mkdir_in),
		[FUSE_LINK] = sizeof(struct fuse_link_in),
		[FUSE_CREATE] = sizeof(struct fuse_create_in)};
	const struct fuse_entry_out *entry = body;
	const char *in = (const char *)(h + 1);

	if (error != 0 && h->opcode == FUSE_LOOKUP) {
		spare(find(fs, h->nodeid, in)); /* the caller may be about to create the name */
	}
	switch (error == 0 ? h->opcode : 0) {
	case FUSE_LOOKUP:
	case FUSE_SYMLINK:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_LINK:
	case FUSE_CREATE:
		set(fs, h->nodeid, in + name_at[h->opcode], entry->nodeid);
		break;
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		(void)unset(fs, h->nodeid, in); /* the inode gets a FORGET */
		break;
	case FUSE_RENAME:
	case FUSE_RENAME2:
		renamed(fs, h);
		break;
	default:
		break;
	}
}

/* --- begin, end ------------------------------------------------------------------------------- */

void dentries_save(struct fs *fs)
{
	for (const struct dentry *d = fs->dentries->all; d != NULL; d = d->hh.next) {
		save(fs, d);
	}
	fs->dentries->may_check = true;
	owe(fs, HASH_COUNT(fs->dentries->all)); /* the checks that the predecessor may have owed */
}

void dentries_load(struct fs *fs)
{
	size_t n;
	CLEANUP(freep)
	struct journal_record *all =
		journal_read(fs->o.journal, SAVED_DENTRY, SAVED_DENTRY + 1, &n);

	for (size_t i = 0; i < n; i++) {
		const char *record = all[i].bytes;
		uint64_t ids[2]; /* the inode, and the directory */

		if (all[i].len > sizeof(ids) && record[all[i].len - 1] == '\0') {
			memcpy(ids, record, sizeof(ids));
			refer(fs, add(fs, all[i].id, ids[1], record + sizeof(ids)), ids[0]);
		}
	}
}

int dentries_open(struct fs *fs)
{
	struct dentries *t = fs->dentries = xcalloc(1, sizeof(*t));
	const int rc = notifier_open(
		&t->pruner, fs, &journal_head(fs->o.journal)->pruner, "coordd-pruner");

	fs_add_timer(fs, &t->timer);
	fs->keeps_removed = keeps_removed;
	fs->handles_open += rc == 0;
	t->has_pruner = rc == 0;
	return rc;
}

bool dentries_stop(struct fs *fs)
{
	return !fs->dentries->has_pruner || notifier_stop(&fs->dentries->pruner);
}

void dentries_close(struct fs *fs)
{
	struct dentries *t = fs->dentries;

	if (t->has_pruner) {
		notifier_close(&t->pruner, fs_handle_closed);
	}
	uv_close((uv_handle_t *)&t->timer, fs_handle_closed);
	TABLE_FREE(t->all);
}
