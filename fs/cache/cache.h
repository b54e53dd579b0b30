/*
 * cache.h - the state of cache/: its inodes, open descriptions and requests, and the functions its
 * files share.
 *
 *    dir.c          directories: lookup and listing; create, remove, rename
 *    moved_dir.c    directories that get another parent
 *    naming.c       names that were shown from old knowledge
 *    stat_ahead.c   asks for the values of a listing before programs look them up
 *    rights.c       what the kernel cannot check
 *    link.c         mkdir(2), link(2), symlink(2), mknod(2), readlink(2)
 *    inode.c        inodes, and values that have lost their name
 *    show.c         what the kernel is told of a value
 *    size.c         keeps the size in the kernel's inode right
 *    late_size.c    finds out when the kernel has used the answer to a change
 *    invalidate.c   makes the kernel drop what it was told
 *    page_readers.c descriptors that read from the kernel's page cache
 *    op.c           requests that wait until the node has the value: request.h
 *    file.c, read.c open, close and read of a value
 *    generation.c   whether a value was emptied and rewritten elsewhere
 *    position.c     whether a read continues in the version that it began with
 *    reader_locks.c whether a reader may hold a new lock
 *    grants.c       refreshes the open values of a program before it gets a lock
 *    grantee.c      which values are that program's
 *    killed.c       ends requests that keep a killed program from ending
 *    write.c        changes of a value, fsync(2)
 *    rewrite.c      a value that was emptied, when the store is full
 *    failed_write.c the kernel's truncation after a failed asynchronous write
 *    if_version.c   conditional writes
 *    ephemeral.c    values that go at their last close for writing: ephemeral.h
 *    attr.c, lock.c, xattr.c   attributes, locks and extended attributes of a value
 *    check.c        what is always true of the structs below
 *    state/         their states and the decisions on them, without I/O
 *
 * Programs on this node see each write(2) at once. Other nodes wait for a value that was just
 * created or emptied until its writer closes it: core_cache_release().
 *
 * A value has one inode, and the kernel looks its name up at each path walk
 * (docs/internals/decisions/0014). The exception: if the value is emptied and rewritten elsewhere
 * while programs here have it open for reading, these programs keep the inode, and lookups get a
 * new one with another number. The kernel has one size and one set of pages for an inode, so it
 * could not show both versions.
 */
#ifndef COORDFS_FS_CACHED_H
#define COORDFS_FS_CACHED_H

#include <uthash.h>

#include "include/coordfs/cache.h"
#include "fs/base/rooms.h"
#include "fs/cache/request.h"
#include "fs/cache/state/change.h"
#include "fs/cache/state/condition.h"
#include "fs/cache/state/handle_state.h"
#include "fs/cache/state/inode_state.h"
#include "fs/cache/state/kernel_size.h"
#include "fs/proc/callers.h"
#include "fs/proc/killed.h"
#include "fs/proc/task.h"

/* The kernel keeps the bytes of values up to this size. They fit into one page, which it reads in
 * one piece, so it never mixes two versions. */
#define CACHED_PAGE_MAX 4096u

#define CACHED_LOST_GENERATION UINT64_MAX /* of bytes that no node may have any more */

struct lock_handle;

/* A value or directory for which the kernel has inodes. */
struct cached_file {
	uint64_t file;
	struct cached_inode *inodes;  /* utlist; owned */
	struct cached_inode *current; /* borrowed: the inode that lookups return, or NULL */
	uint64_t written_here;        /* for change_mark_matches() */
	/* After the last change of bytes through this mount, and after the last of any kind. */
	uint64_t version_here, ctime_here;
	bool gone; /* it has no name any more; `data` and `attr` are all that is left */
	bool lost; /* gone with the session of this node, before others had it */
	struct core_data *data; /* owned; NULL: unknown */
	struct core_cache_attr attr;
	/* Of `data`; UINT64_MAX: changed since the removal. Unlike `data`, it survives a crash. */
	uint64_t kept_version;
	/* The generation that this mount has written last, and the one that it counts as. */
	uint64_t own_generation, foreign_generation;
	UT_hash_handle hh; /* fs->cached_state->files */
};

/* The last moment at which a version was known to be the present one. Later locks count as new. */
struct cached_moment {
	uint64_t grant; /* holders_last_grant() */
	uint64_t token; /* holders_last_token() */
	uint32_t tid;   /* the thread that got the version */
};

/* Does the name by which an inode was looked up last lead to it? A later one is worse. The journal
 * has these numbers. */
enum cached_naming {
	CACHED_NAME_CONFIRMED,   /* it did at the time of the lookup, or later */
	CACHED_NAME_UNCONFIRMED, /* the lookup was answered from old knowledge */
	CACHED_NAME_WRONG,       /* likewise, and the name has turned out to be gone */
};

struct cached_inode {
	struct inode inode;
	mode_t type;            /* S_IFMT */
	struct cached_file *of; /* borrowed: lives while it has inodes */
	struct cached_inode *prev, *next;
	uint64_t nlookup;
	struct cached_handle *handles;              /* utlist; owned */
	struct cached_inode *open_prev, *open_next; /* cached_state->open */
	unsigned writers;                           /* handles that may write */
	unsigned readers;                           /* the other handles */
	unsigned page_readers;                      /* readers that use the page cache */
	uint64_t dir;                               /* the name by which it was looked up last */
	size_t name_len;
	char *name; /* owned */
	enum cached_naming naming;
	uint64_t parent; /* id of the inode of `dir`; 0: unknown. Of a value: only if unconfirmed */

	/* A directory: moved_dir.c. */
	bool may_not_have_moved; /* the kernel may have it in another parent, */
	uint32_t moved_for_tid;  /* until this thread, which has looked it up last, uses it */
	bool is_substitute;      /* for cached_file.current, which the kernel may have refused */
	uint64_t shown_placed; /* core_stored.placed at its last lookup; 0: it has lost its name */
	bool may_be_entered;   /* it may be a working directory or have a mount: fs/inotify/answer.c
				*/
	bool is_inherited;     /* from the predecessor, so it is unknown who has it open */
	/* The kernel may raise the events of its writers under a former name. */
	bool has_misnamed_writers;

	/* What the kernel was told last: show.c. */
	struct core_cache_attr attr;
	uint32_t former_uid; /* the owner before attr.uid, whom the kernel may still believe in */
	struct kernel_size size;
	uint64_t version;
	uint64_t generation;      /* as cached_generation() */
	struct core_data *view;   /* owned: the bytes, while there are readers; or NULL */
	bool view_is_used;        /* a reader may have used pages of it, even without a request */
	bool view_lost;           /* with a killed predecessor */
	bool may_be_lost;         /* a write was lost, and the kernel may still have its size */
	bool has_pages;           /* the kernel may have pages, */
	uint64_t page_version;    /* of this version; UINT64_MAX: of several */
	uint64_t holder_version;  /* shown to the holder of a lock while page readers were behind */
	uint64_t cached_until_ms; /* clock_boot_ms(): when the kernel's attributes expire */

	bool refresh_failed; /* for the last grant, and the log says so */

	/* killed.c */
	unsigned blockers;      /* waiting requests with `blocks` */
	uint32_t timed_out_tid; /* the last request that has timed out, */
	uint64_t timed_out_ms;  /* at this uv_now(); 0: none */

	/* size.c */
	bool late_is_checked; /* a child was started for size.answer: late_size.c */
	uint64_t late_token;  /* in the name that the child will look up; 0: none */
	int size_error;       /* of the notifier, while the parked requests run again */

	struct callers callers; /* that read pages */

	/* invalidate.c */
	struct core_keep keep;
	struct notifier_job job;
	struct invalidation invalidation;
	struct cached_op
		*parked; /* utlist (wait.park_prev, wait.park_next): wait for the invalidation */
	struct fs *fs;   /* borrowed */
};

/* An open file description. */
struct cached_handle {
	uint64_t id;                       /* in fs->handles */
	struct cached_inode *inode;        /* borrowed: lives while it has handles */
	struct cached_handle *prev, *next; /* inode->handles */
	bool writes;
	bool write_only;
	bool appends;
	bool executes; /* opened by execve(2) */
	bool pages;    /* read(2) uses the kernel's page cache */
	uint32_t opener_tid;
	uint32_t writer_pid;      /* the process of that thread, if it `writes`; 0: unknown */
	uint64_t opened_at;       /* task_clock() */
	struct lock_handle *lock; /* owned; NULL: no lock was asked for */
	uint32_t access;          /* sharers_access() */
	uint32_t open_slot;       /* in takeover/holders.h, until `lock` has one; 0: none */

	/* The version that a reader has read last. It finishes that one if the value is rewritten
	 * elsewhere, and keeps it if the value is removed. */
	struct core_data *seen; /* owned, or NULL */
	uint64_t seen_version;
	struct core_cache_attr seen_attr; /* its generation as cached_generation() */
	struct cached_moment seen_at;
	uint64_t last_off, next_off; /* where its last read began and ended; next_off 0: none */

	struct condition condition; /* of its next change of bytes */

	struct handle_changes changes;

	/* The handle has created or emptied the value. Until it writes, the old value is kept for
	 * user.coordfs.if_version. */
	uint64_t holds_until_ms;                     /* uv_now(); 0: it holds nothing back */
	struct cached_handle *hold_prev, *hold_next; /* cached_state->holding */
	struct core_data *was;                       /* owned, or NULL */
	uint64_t was_version;

	/* ephemeral.c */
	uint64_t start; /* its place among those that have set the attribute; 0: none */
	struct core_data *displaced; /* owned: the bytes of the start before it; or NULL */

	/* rewrite.c */
	uint64_t room;              /* the value's size before the handle has emptied it */
	struct core_data *former;   /* owned: its bytes then; NULL: they cannot be put back */
	uint64_t former_if_version; /* the version after the handle's last change */
	bool undone;                /* they were put back */

	/* failed_write.c */
	uint32_t failed_writer; /* the thread, until it truncates; 0: none, or it is hidden */
};

#define CACHED_LISTINGS 16 /* that are remembered; arbitrary */
#define CACHED_MOVES 1021  /* likewise */

/* A thread for which the kernel may have refused to move a directory: see moved_dir.c. The kernel
 * may forget all inodes of the directory before it repeats the call. */
struct cached_move {
	uint64_t file; /* 0: none */
	uint32_t tid;
};

/* The last listing of a directory: see stat_ahead.c. */
struct cached_listing {
	uint64_t dir;                  /* 0: none */
	uint64_t last_ms;              /* uv_now() of the listing, or of the last of `misses` */
	unsigned misses;               /* lookups that have had to wait since */
	struct core_list_cursor asked; /* the names up to this one were asked for */
};

/* The node catches up for the names that are unconfirmed: see naming.c. */
struct cached_confirmation {
	struct fs *fs;            /* borrowed */
	struct core_queue_op *op; /* borrowed from the core; NULL: none is under way */
	bool has_newer_marks;     /* than `op` */
	struct due retry;
};

/* The search for killed threads that wait behind a request: see killed.c. */
struct cached_killed {
	struct killed_cursor cursor;
	struct killed_process process; /* its threads are yet to be checked, */
	uint64_t found_ms;             /* since this uv_now() */
	struct cached_looker *lookers; /* uthash; owned */
	uint64_t blocked_ms;           /* uv_now(): when a blocking request was seen last */
};

struct cached_state {
	struct cached_file *files; /* uthash */
	struct cached_inode *open; /* utlist (open_prev, open_next): those with handles */
	struct cached_op *ops;     /* utlist; waiting */
	uv_timer_t check;          /* runs while one of `ops` may have to be given up */
	uint64_t stuck_ms;         /* uv_now(): when a request gave up; 0: later ones succeeded */
	struct cached_handle *holding; /* utlist; fs->n_holds of them */
	struct cached_listing listings[CACHED_LISTINGS];
	struct cached_move moves[CACHED_MOVES];
	struct cached_confirmation confirmation;
	bool warned_of_size;
	struct cached_killed killed;
	uint64_t traceable_uid; /* 1 + the last user whose calls could be seen in /proc; 0: none */
	uint64_t own_mount;     /* the id of the last mount that was seen to be of this tree */
	struct core_data **inherited; /* owned: bytes from the predecessor, by number */
	size_t n_inherited;
	size_t n_inherited_pages; /* inodes with invalidation.inherited */
};

static inline struct cached_inode *cached_inode_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct cached_inode, inode);
}

static inline struct cached_handle *cached_handle_of(const struct fuse_file_info *fi)
{
	return (struct cached_handle *)(uintptr_t)fi->fh;
}

/* Can a program copy from it, or map it? */
static inline bool cached_handle_reads(const struct cached_handle *h)
{
	return !h->write_only && !h->executes;
}

/* Does a call on it use the kernel's size without asking for it? Any writer can append, by
 * RWF_APPEND. */
static inline bool cached_handle_uses_size(const struct cached_handle *h)
{
	return cached_handle_reads(h) || h->writes;
}

static inline bool cached_handle_executes(const struct cached_handle *h)
{
	return h->executes;
}

static inline bool cached_has_handle(
	const struct cached_inode *c, bool (*is)(const struct cached_handle *h))
{
	const struct cached_handle *h = c->handles;

	while (h != NULL && !is(h)) {
		h = h->next;
	}
	return h != NULL;
}

/* --- check.c -------------------------------------------------------------------------------- */

void cached_inode_check(const struct cached_inode *c);
void cached_handle_check(const struct cached_handle *h);
/* Only for a request that waits. */
void cached_op_check(const struct cached_op *op);

/* --- dir.c ---------------------------------------------------------------------------------- */

uint64_t cached_dir_file(const struct fs *fs, struct inode *dir);
/* For cached_op.ask: makes the name, of a CACHED_CREATE or CACHED_MAKE. */
struct core_cache_op *cached_ask_create(struct cached_op *op);
/* Answers with an entry for the value, or returns what cached_show() does. */
enum status cached_reply_entry(struct cached_op *op, struct core_cache_info *info);

/* --- moved_dir.c ---------------------------------------------------------------------------- */

/* May the kernel have the name of `c` in another inode than the parent of the request? */
bool cached_parent_changes(const struct cached_op *op, const struct cached_inode *c);
/* Must the lookup of the directory `file` wait for a call of fs/inotify/? */
bool cached_dir_must_wait(struct cached_op *op, uint64_t file);
/* Is this the present name of the directory, and has a program found it there since it has got it?
 */
bool cached_dir_was_found_at(const struct cached_inode *c, uint64_t dir, struct core_name name);
/* Returns the inode that the request is answered with: the directory's own, or a substitute. */
struct cached_inode *cached_dir_look_up(
	const struct cached_op *op, const struct core_cache_info *info, struct cached_inode *own);
/* The request asks for its attributes, as the kernel does before it uses a directory that has
 * moved. */
void cached_dir_used(const struct cached_op *op, struct cached_inode *c);
/* A lookup of fs/inotify/ gets the directory in `dir`, whose inode is `parent_id`. If the kernel
 * has no name for it, it keeps that one, also if the call then fails. */
void cached_dir_shown_to_worker(struct cached_inode *c, uint64_t parent_id, uint64_t dir);
/* The rename(2) has succeeded, so the kernel moves the names itself. */
void cached_dirs_renamed(const struct cached_op *op);

/* --- naming.c ------------------------------------------------------------------------------- */

/* The lookup is answered with `c` from old knowledge. */
void cached_mark_unconfirmed(const struct cached_op *op, struct cached_inode *c);
/* Catches up, and then resolves the marks of all directories and symbolic links. */
void cached_confirm_names(struct fs *fs);
/* The worst mark of a directory or symbolic link, and of the directories above it. */
enum cached_naming cached_naming_of_path(struct fs *fs, struct inode *inode);
/* For `run`: may the request act in this directory, or on this symbolic link? Return any status but
 * ST_OK from `run`. */
enum status cached_check_path(struct cached_op *op, struct inode *inode);
/* Has the new request come by an unconfirmed name of its inode? */
bool cached_comes_by_name(const struct cached_op *op);
/* Are all names right by which the request has come? op.c asks before each `run`. ST_STALE: answer
 * this, and the kernel walks the path again. */
enum status cached_check_names(struct cached_op *op);
/* The request has found the directory or symbolic link of `c`. Must it get a new inode? */
bool cached_is_misnamed(const struct cached_op *op, struct cached_inode *c);
void cached_naming_shutdown(struct fs *fs);

/* --- stat_ahead.c --------------------------------------------------------------------------- */

void cached_note_listing(struct fs *fs, uint64_t dir);
/* A lookup of a name that the directory has must wait for other nodes. */
void cached_stat_ahead(struct fs *fs, uint64_t dir);

/* --- rights.c ------------------------------------------------------------------------------- */

/* Is this change of attributes (enum core_cache_set) only for the owner, and the caller not root?
 */
bool cached_is_for_owner(const struct cached_op *op, unsigned set);
/* Repeat the kernel's owner check with the present attributes. ST_DENIED: the value has a new
 * owner, who is not the caller. */
enum status cached_check_owner(const struct cached_op *op, const struct core_cache_info *now);
/* May the caller use the value so (R_OK, W_OK, X_OK)? The kernel has checked that, but perhaps
 * with older attributes. false: answer ESTALE, and the kernel checks again. */
bool cached_may_access(const struct cached_op *op, const struct core_cache_info *now, int how);
/* May the caller remove this value from the directory `of_dir`? */
bool cached_may_remove(
	const struct cached_op *op, uint64_t of_dir, const struct core_cache_info *info);
/* core_cache_may_fn: may the caller remove, move or replace the values that have the names of the
 * request now? ST_STALE: not certain; the kernel must look the names up and check again. */
enum status cached_may_take_names(void *op);

/* --- link.c: as in struct inode_ops --------------------------------------------------------- */

void cached_link(
	struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, struct inode *inode);
void cached_symlink(
	struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, const char *to);
void cached_mkdir(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, mode_t mode);
void cached_mknod(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, mode_t mode);
void cached_readlink(struct fs *fs, fuse_req_t req, struct inode *inode);

/* --- cache/saved_values.c: as in struct inode_ops --------------------------------------------- */

void cached_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner);

/* --- inode.c -------------------------------------------------------------------------------- */

/* Returns the inode for the name of the request, and counts a lookup, which the caller gives back
 * with cached_inode_forget(). */
struct cached_inode *cached_inode_get(struct cached_op *op, const struct core_cache_info *info);
/* A new inode with a number, under the name of the request. */
struct cached_inode *cached_inode_for(
	const struct cached_op *op, const struct core_cache_info *info);
void cached_inode_forget(struct fs *fs, struct cached_inode *c, uint64_t nlookup);
/* Call this when the handles of the inode have changed. May free it. */
void cached_inode_used(struct fs *fs, struct cached_inode *c);

/* As core_cache_info(); for a value that is gone, returns what is left. */
enum status cached_file_info(
	struct fs *fs, struct cached_file *f, struct core_cache_info *ret_info);
/* The same for the inode of the request, also without bytes if op->no_bytes. */
enum status cached_op_info(struct cached_op *op, struct core_cache_info *ret_info);
uint64_t cached_st_ino(uint64_t file);                    /* of the first inode */
uint64_t cached_listed_ino(struct fs *fs, uint64_t file); /* of the inode that has its name */
/* Replaces a number of 0.5.0, unless the inode is open: fs/base/st_ino.h. */
void cached_inode_renumber(struct cached_inode *c);
/* Translates the request of setattr(2). Returns flags of enum core_cache_set. */
unsigned cached_attr_of(const struct cached_op *op, struct core_cache_attr *ret_attr);

struct cached_file *cached_file_find(struct fs *fs, uint64_t file); /* NULL: there is none */
bool cached_file_is_open(const struct cached_file *f);
/* Sets `kept_version`, and saves it. */
void cached_file_keeps(struct cached_file *f, uint64_t version);
/* Finds or makes the file. The caller gives it an inode. */
struct cached_file *cached_file_get(struct fs *fs, uint64_t file);
/* Makes an inode that has no number yet. */
struct cached_inode *cached_inode_new(
	struct fs *fs, uint64_t file, mode_t type, uint64_t dir, struct core_name name);

/* Returns the inode of a directory that the kernel is about to find under this name. */
struct cached_inode *cached_dir_at(
	struct fs *fs, uint64_t file, uint64_t parent_id, struct core_name name);
/* The kernel moves the inode's entry. */
void cached_inode_renamed(struct cached_inode *c, uint64_t dir, struct core_name name);
bool cached_is_called(const struct cached_inode *c, uint64_t dir, struct core_name name);
/* Does the kernel know the value by this name, and its present owner? */
bool cached_is_known(
	struct fs *fs, const struct core_cache_info *info, uint64_t dir, struct core_name name);

/* --- show.c --------------------------------------------------------------------------------- */

/* Call this before the kernel is told about the value, or opens it for reading. ST_OK: the kernel
 * is ready for `info`, which may be replaced by an older version that the caller is reading.
 * ST_WAITING: return that from `run`. */
enum status cached_show(struct cached_op *op, struct cached_inode *c, struct core_cache_info *info);
/* The same without waiting, for attributes that the kernel must not cache. */
void cached_show_at_once(struct cached_inode *c, struct core_cache_info *info);
/* A program here has changed the value. */
void cached_show_change(struct cached_inode *c, const struct core_cache_info *now);
void cached_stat(struct cached_inode *c, const struct core_cache_info *info, struct stat *ret_st);
/* For how many seconds the kernel may cache the attributes that cached_show() has prepared. */
double cached_timeout(
	const struct cached_op *op, struct cached_inode *c, const struct core_cache_info *info);
/* Call this after the kernel was answered with that timeout. */
void cached_answered(struct cached_inode *c, double timeout);
/* Must copies and mappings of the inode keep the bytes that the kernel was told of? */
bool cached_view_is_replaced(const struct cached_inode *c, const struct core_cache_info *info);
/* Must any reader of the inode keep its bytes? */
bool cached_is_replaced(const struct cached_inode *c, const struct core_cache_info *info);

/* --- size.c --------------------------------------------------------------------------------- */

/* The kernel gets an answer with this size, which it may ignore. */
void cached_size_may_be(struct cached_inode *c, uint64_t size);
/* The kernel gets the answer to setattr(2), which it uses whenever the caller runs. */
void cached_size_set_late(struct cached_inode *c, uint64_t size);
/* The kernel raises its size to `end` before the caller's write(2) returns. */
void cached_size_written(struct cached_inode *c, uint64_t end);
/* Makes the kernel's size certain for a caller that relies on it. Results as of cached_show(). */
enum status cached_size_prepare(
	struct cached_op *op, struct cached_inode *c, const struct core_cache_info *info);
/* Answers the lookup of a child of coordd with the inode and `size`. */
void cached_size_reply_entry(struct cached_inode *c, fuse_req_t req, uint64_t size);
/* notifier_job.lookup */
void cached_size_lookup(struct fs *fs, struct notifier_job *job, fuse_req_t req);
/* The notifier has done the inode's job. */
void cached_size_done(struct cached_inode *c);

/* --- invalidate.c --------------------------------------------------------------------------- */

/* Makes the kernel drop pages and attributes, and ignore the answers that are on their way. */
void cached_invalidate(struct cached_inode *c);
/* The same for a request, which waits for it. The inode must be idle. Returns ST_WAITING. */
enum status cached_invalidate_for(struct cached_op *op, struct cached_inode *c);
/* Drops attributes only, from the loop. false: use cached_invalidate(). */
bool cached_invalidate_attributes(struct cached_inode *c);
/* Gives the core's keep back, if that needs no waiting. */
bool cached_drop_at_once(struct cached_inode *c);
/* core_listener.cache_drop */
void cached_recall(void *fs, struct core_keep *k);
/* Makes the kernel drop what a killed predecessor has told it. */
void cached_recall_inherited(struct cached_inode *c);
void cached_invalidated(struct fs *fs, struct notifier_job *job);

/* --- page_readers.c ------------------------------------------------------------------------- */

/* Must the descriptor finish an older version, if it has begun to read that? */
bool page_reader_is_behind(const struct cached_handle *h, const struct core_cache_info *info);
bool page_readers_are_behind(const struct cached_inode *c, const struct core_cache_info *info);
/* Replaces `info` by the older version if the caller is in the middle of that, and then sets the
 * offsets of its read; `ret_next_off` 0: it has finished. ST_WAITING: see cached_show(). */
enum status page_reader_choose(struct cached_op *op, struct core_cache_info *info,
	uint64_t *ret_off, uint64_t *ret_next_off);
/* The request gets `now`. No reader may set that back under the holder of a lock. */
void page_readers_note_holder(
	const struct cached_op *op, struct cached_inode *c, const struct core_cache_info *now);

/* --- generation.c --------------------------------------------------------------------------- */

/* The generation of the value, without those that this mount has begun. */
uint64_t cached_generation(const struct cached_file *f, const struct core_cache_info *info);
/* Was the value emptied or replaced elsewhere since it had this cached_generation()? */
bool cached_is_rewritten(
	const struct cached_file *f, uint64_t generation, const struct core_cache_info *now);
/* As core_cache_change(). Readers on this node see the change at once, as on a local disk. */
enum status cached_own_change(struct fs *fs, uint64_t file, const struct core_cache_change *change,
	struct core_cache_info *ret_now);

/* --- position.c ----------------------------------------------------------------------------- */

/* The handle reads from `off` to `next_off`; 0: it has seen the end, or has not begun. */
void cached_position_set(struct cached_handle *h, uint64_t off, uint64_t next_off);
/* Was the value rewritten elsewhere, with other bytes before `off` than the handle has seen? */
bool cached_is_behind(
	const struct cached_handle *h, const struct core_cache_info *now, uint64_t off);
/* Does the request's read at `off` get h->seen instead of `now`? */
bool cached_position_is_old(
	const struct cached_op *op, const struct core_cache_info *now, uint64_t off);
/* Would it continue a version that only a killed predecessor had? */
bool cached_position_is_lost(
	const struct cached_op *op, const struct core_cache_info *now, uint64_t off);

/* --- reader_locks.c ------------------------------------------------------------------------- */

/* May the caller hold a lock that was granted after `since`? */
bool cached_reader_may_hold(const struct cached_op *op, const struct cached_moment *since);

/* --- grants.c --------------------------------------------------------------------------------- */

/* core_listener.prepare_grant */
bool cached_prepare_grant(void *fs, const struct core_grant *grant);
/* A CACHED_REFRESH has ended. */
void cached_grant_refreshed(struct cached_op *op, enum status st);

/* --- killed.c ------------------------------------------------------------------------------- */

/* May other programs be waiting in the kernel for the request, where no signal reaches them? */
bool cached_blocks_others(const struct cached_op *op);
/* Call this every few milliseconds while such a request waits. Returns one that keeps a killed
 * process from ending, or NULL. */
struct cached_op *cached_blocker_of_killed(struct fs *fs);
/* The request is answered with an entry for the value. */
void cached_note_lookup(const struct cached_op *op, const struct cached_inode *c);
void cached_killed_shutdown(struct fs *fs);
/* The request ends with ETIMEDOUT. */
void cached_note_timeout(const struct cached_op *op);
/* Has this new request waited in the kernel behind one that has just timed out? */
bool cached_follows_timeout(const struct cached_op *op);

/* --- op.c ----------------------------------------------------------------------------------- */

void cached_op_start(struct cached_op *op);
/* For `decided`: goes on with `run`. */
enum status cached_op_run(struct cached_op *op);
/* The callback for the core. `op` is the struct cached_op. */
void cached_op_answer(void *op, enum status st, uint64_t file);
/* Call this before the kernel is told to drop the inode's pages: answers requests that lock one. */
void cached_ops_unlock(struct fs *fs, struct cached_inode *c);
/* The inode has no handle any more: no grant waits for it. */
void cached_ops_closed(struct fs *fs, const struct cached_inode *c);
/* For `run`: waits until the invalidation of the inode is over. Returns ST_WAITING. */
enum status cached_op_park(struct cached_op *op, struct cached_inode *c);
void cached_ops_unpark(struct cached_inode *c);
void cached_ops_shutdown(struct fs *fs);

/* Is it time to show what the node knew last? */
static inline bool cached_op_is_cut_off(const struct cached_op *op)
{
	return op->wait.timeout.is_cut_short || core_cache_is_cut_off(op->fs->o.core);
}

static inline uint32_t cached_op_tid(const struct cached_op *op)
{
	/* 0: of another pid namespace */
	return op->kind == CACHED_REFRESH ? op->refresh.tid : (uint32_t)fuse_req_ctx(op->req)->pid;
}

/* Turns ST_WAITING into ST_OK if only the bytes are missing and the request does not need them. */
static inline enum status cached_is_enough(
	const struct cached_op *op, enum status st, const struct core_cache_info *info)
{
	return st == ST_WAITING && op->no_bytes && info->away ? ST_OK : st;
}

/* --- file.c, read.c ------------------------------------------------------------------------- */

extern const struct inode_ops cached_file_ops;

/* `pages`: the kernel reads pages for the handle. */
struct cached_handle *cached_handle_new(
	struct fs *fs, struct cached_inode *c, uint32_t tid, int flags, bool pages);
/* Puts a handle on the list of its inode. */
void cached_handle_add(struct cached_handle *h);
/* `shutdown`: the handle's lock is closed already. */
void cached_handle_free(struct fs *fs, struct cached_handle *h, bool shutdown);
/* The handle reads this version, which is the present one, from now on. `tid`: its reader. */
void cached_sees(struct cached_handle *h, uint32_t tid, const struct core_cache_info *info);
void cached_read(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off,
	struct fuse_file_info *fi);

/* --- write.c -------------------------------------------------------------------------------- */

/* Has this mount, and no other node, changed the bytes last? */
bool cached_is_written_here(const struct cached_file *f, const struct core_cache_info *info);
/* Changes the value of the request, if its descriptor may. */
enum status cached_change(struct cached_op *op, struct core_cache_change *change);
/* Call this after the change, which all programs here see by now. Calls `answer` at once; with
 * --writeback 0 and for O_SYNC, when the change is in main memory. */
enum status cached_answer_change(struct cached_op *op, cached_decided_fn *answer);
/* For cached_op.ask: waits until the value is in main memory. */
struct core_cache_op *cached_ask_sync(struct cached_op *op);
/* The handle has created or emptied the value with core_cache_change.hold: by a call, or when it
 * was opened. */
void cached_holds(struct fs *fs, struct cached_handle *h);
void cached_opened_empty(struct fs *fs, struct cached_handle *h);
/* The handle stops holding the value back from other nodes. */
void cached_release(struct fs *fs, struct cached_handle *h);
/* As fs->lock_waits. */
void cached_lock_waits(struct fs *fs, uint32_t tid);
/* Answers when all changes of the handle are in main memory. */
void cached_sync(struct fs *fs, fuse_req_t req, struct cached_handle *h);
void cached_write(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data, size_t size,
	off_t off, struct fuse_file_info *fi);
void cached_fsync(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);

/* --- rewrite.c ------------------------------------------------------------------------------ */

/* The handle has just emptied the value. `former` may be NULL. */
void cached_rewrite_begin(struct fs *fs, struct cached_handle *h, const struct core_data *former);
/* The handle has changed the value from the version `before` to `version`. */
void cached_rewrite_wrote(
	struct fs *fs, struct cached_handle *h, uint64_t before, uint64_t version);
/* A change through the handle has found no room. true: the former value is back. */
bool cached_rewrite_undo(struct fs *fs, struct cached_handle *h, struct core_cache_info *ret_now);

/* --- failed_write.c ------------------------------------------------------------------------- */

/* For a SETATTR. ST_DENIED: it is a truncation that no program has asked for. May wait. */
enum status cached_check_truncation(struct cached_op *op);

/* --- if_version.c --------------------------------------------------------------------------- */

/* For fsetxattr(2) of user.coordfs.if_version. ST_DENIED: the caller has no writing descriptor. */
enum status cached_if_version(struct cached_op *op, uint64_t version);
/* The value has changed again, so no earlier open with O_TRUNC can be undone any more. */
void cached_keep_truncations(const struct cached_file *f);
/* Takes back the handle's O_TRUNC in favour of the next open with O_TRUNC that has not written yet:
 * the value stays empty, and that handle can put it back. false: there is no such handle. */
bool cached_pass_truncation(struct fs *fs, struct cached_handle *h);
/* The handle whose condition applies to the request, or NULL. */
struct cached_handle *cached_condition_of(const struct cached_op *op);
/* The request has met the condition of that handle (ST_OK), or has not (ST_STALE). */
void cached_condition_used(struct cached_op *op, struct cached_handle *h, enum status st);

/* --- attr.c, lock.c: as in struct inode_ops ------------------------------------------------- */

/* NULL: no program here has locked the value, or waits for it. */
struct lock_inode *cached_lock_inode(struct fs *fs, uint64_t file);

void cached_getattr(struct fs *fs, fuse_req_t req, struct inode *inode);
void cached_getattr_open(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
void cached_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi);
void cached_flock(
	struct fs *fs, fuse_req_t req, struct inode *inode, int op, struct fuse_file_info *fi);
void cached_setlk(struct fs *fs, fuse_req_t req, struct inode *inode, const struct flock *lock,
	bool wait, struct fuse_file_info *fi);
void cached_getlk(struct fs *fs, fuse_req_t req, struct inode *inode, const struct flock *lock,
	struct fuse_file_info *fi);
void cached_poll(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_pollhandle *ph,
	struct fuse_file_info *fi);

/* --- xattr.c -------------------------------------------------------------------------------- */

void cached_getxattr(
	struct fs *fs, fuse_req_t req, struct inode *inode, const char *name, size_t size);
void cached_setxattr(struct fs *fs, fuse_req_t req, struct inode *inode, const char *name,
	const char *value, size_t size);
void cached_listxattr(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size);

#endif
