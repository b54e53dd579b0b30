/*
 * inode.c - the inodes of history/, and their records for a takeover.
 */
#include "fs/history/history.h"

#include <xxhash.h>

#include "include/coordfs/util.h"
#include "fs/base/rooms.h"
#include "fs/base/st_ino.h"
#include "fs/takeover/journal.h"
#include "fs/takeover/saved.h"

/* A script may ask for a new moment each second, so the kernel is told to drop names that no path
 * has used for so long. Arbitrary. */
#define UNUSED_MS (10 * UINT64_C(60000))
/* Any user can name millions of moments in that time. So among many inodes, it is shorter. */
#define MANY_INODES 100000u
#define UNUSED_AMONG_MANY_MS UINT64_C(5000)

mode_t history_file_type(const struct history_stat *stat)
{
	if (stat->type == HISTORY_SYMLINK) {
		return S_IFLNK;
	}
	return stat->type == HISTORY_VALUE ? S_IFREG : S_IFDIR;
}

uint64_t history_st_ino(uint64_t at_us, const struct history_stat *stat)
{
	return st_ino_of_hash(XXH3_64bits_withSeed(&stat->file, sizeof stat->file, at_us));
}

/* Directories have the time of their moment. */
static void stat_of(struct fs *fs, const struct history_inode *h, struct stat *ret_st)
{
	const bool is_dir = history_file_type(&h->stat) == S_IFDIR;

	fixed_stat(fs, &h->inode, S_IFDIR | 0555, ret_st);
	if (h->at_us != 0) {
		ret_st->st_mtim = timespec_of(is_dir ? h->at_us * 1000 : h->stat.mtime_ns);
		ret_st->st_atim = ret_st->st_ctim = ret_st->st_mtim;
	}
	if (h->path_len > 0) {
		ret_st->st_mode = history_file_type(&h->stat) | h->stat.mode;
		ret_st->st_nlink = h->stat.links;
		ret_st->st_uid = h->stat.uid;
		ret_st->st_gid = h->stat.gid;
		ret_st->st_size = (off_t)h->stat.size;
		ret_st->st_blocks = (blkcnt_t)((h->stat.size + 511) / 512);
	}
}

void history_getattr(struct fs *fs, fuse_req_t req, struct inode *inode)
{
	struct stat st;

	stat_of(fs, history_inode_of(inode), &st);
	(void)fuse_reply_attr(req, &st, FIXED_TREE_TIMEOUT_S); /* the caller may be gone */
}

/* --- the table -------------------------------------------------------------------------------- */

/* An inode that is in no table yet. */
static struct history_inode *inode_new(
	struct fs *fs, uint64_t at_us, struct core_name path, const struct history_stat *stat)
{
	struct history_inode *h = xcalloc(1, sizeof(*h) + path.len);

	h->inode = (struct inode){fs->history_state->ops, history_st_ino(at_us, stat)};
	h->used_ms = uv_now(fs->loop);
	h->stat = *stat;
	h->at_us = at_us;
	h->path_len = path.len;
	if (path.len > 0) {
		memcpy(h->path, path.bytes, path.len);
	}
	return h;
}

static size_t key_len(const struct history_inode *h)
{
	return sizeof(h->at_us) + h->path_len;
}

static void inode_free(struct fs *fs, struct history_inode *h)
{
	journal_put(fs->o.journal, SAVED__RECORD__RECORD_HISTORY_INODE, h->inode.id, NULL, 0);
	ids_free(&fs->inodes, h->inode.id);
	TABLE_DROP(fs->history_state->inodes, h);
}

void history_forget(struct fs *fs, struct inode *inode, uint64_t nlookup)
{
	struct history_inode *h = history_inode_of(inode);

	h->nlookup -= MIN(nlookup, h->nlookup);
	if (h->nlookup == 0) {
		inode_free(fs, h);
	}
}

void history_reply_entry(struct fs *fs, fuse_req_t req, uint64_t at_us, struct core_name path,
	const struct history_stat *stat)
{
	struct history_state *s = fs->history_state;
	struct history_inode *fresh = inode_new(fs, at_us, path, stat);
	struct history_inode *h = TABLE_FIND_BYTES(hh, s->inodes, &fresh->at_us, key_len(fresh));
	struct fuse_entry_param entry = {.attr_timeout = FIXED_TREE_TIMEOUT_S,
		.entry_timeout = at_us == 0 ? FIXED_TREE_TIMEOUT_S : 0};

	if (h == NULL) {
		h = TAKE(fresh);
		h->inode.id = ids_new(&fs->inodes, &h->inode);
		HASH_ADD(hh, s->inodes, at_us, key_len(h), h);
	}
	free(fresh);
	h->nlookup++;
	h->used_ms = uv_now(fs->loop);
	entry.ino = h->inode.id;
	stat_of(fs, h, &entry.attr);
	if (fuse_reply_entry(req, &entry) != 0) {
		history_forget(fs, &h->inode, 1); /* interrupted: no FORGET will come */
	}
}

/* The pruner asks an inode for "." before it drops that inode's last name. */
bool history_has_name(struct fs *fs, struct inode *dir, const char *name)
{
	const bool are_many = HASH_COUNT(fs->history_state->inodes) > MANY_INODES;
	const uint64_t unused_ms = uv_now(fs->loop) - history_inode_of(dir)->used_ms;

	return strcmp(name, ".") == 0 && unused_ms < (are_many ? UNUSED_AMONG_MANY_MS : UNUSED_MS);
}

void history_inodes_free(struct fs *fs)
{
	while (fs->history_state->inodes != NULL) {
		inode_free(fs, fs->history_state->inodes);
	}
}

/* --- a new process takes over: see fs/takeover/saved.h ---------------------------------------- */

void history_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner)
{
	const struct history_inode *h = history_inode_of(inode);
	Saved__HistoryInode w = SAVED__HISTORY_INODE__INIT;

	w.id = inode->id;
	w.nlookup = h->nlookup;
	w.at_us = h->at_us;
	w.path = saved_bytes(h->path, h->path_len);
	w.type = h->stat.type;
	w.mode = h->stat.mode;
	w.uid = h->stat.uid;
	w.gid = h->stat.gid;
	w.links = h->stat.links;
	w.file = h->stat.file;
	w.size = h->stat.size;
	w.mtime_ns = h->stat.mtime_ns;
	SAVE(fs, HISTORY_INODE, history_inode, w.id, &w);
}

void fs_history_save(struct fs *fs)
{
	for (struct history_inode *h = fs->history_state->inodes; h != NULL; h = h->hh.next) {
		history_save(fs, &h->inode, NULL, 0);
	}
}

int load_history_inode(struct fs *fs, const Saved__HistoryInode *w)
{
	const struct history_stat stat = {.type = (enum history_type)w->type,
		.mode = w->mode,
		.uid = w->uid,
		.gid = w->gid,
		.links = w->links,
		.file = w->file,
		.size = w->size,
		.mtime_ns = w->mtime_ns};
	struct history_inode *h =
		inode_new(fs, w->at_us, (struct core_name){w->path.data, w->path.len}, &stat);

	h->inode.id = w->id;
	h->nlookup = w->nlookup;
	ids_put(&fs->inodes, w->id, &h->inode);
	HASH_ADD(hh, fs->history_state->inodes, at_us, key_len(h), h);
	return 0;
}
