/*
 * cache.h - the state of cache/: its inodes, open descriptions and requests, and the functions its
 * files share.
 *
 *    dir.c          directories: lookup and listing; create, remove, rename
 *    rights.c       what the kernel cannot check
 *    link.c         link(2), symlink(2), mknod(2), readlink(2)
 *    inode.c        inodes, and what the kernel keeps of them
 *    op.c           requests that wait until the node has the value
 *    file.c         open, close and read of a value
 *    write.c        changes of a value, fsync(2)
 *    attr.c         attributes of a value
 *    lock.c         locks of a value
 *    relookup.c     makes the kernel look a name up again
 *    small_reads.c  small values that change while the kernel reads them
 *    large_reads.c  larger values that the kernel reads by pages
 *    xattr.c        extended attributes
 *    relay.c        a new process takes over the mount
 *
 * Programs on this node see each write(2) at once. Other nodes wait for a value that was just
 * created or emptied until its writer closes it: core_cache_release().
 *
 * The kernel has one size and one set of pages for each inode, and changes both by itself when a
 * program writes. If readers shared the inode of a writer, the kernel could cut off what they read
 * at the size that the writer has reached. So a value has several inodes:
 *
 *    free    returned by lookups; its readers may share the kernel's pages (struct core_keep)
 *    taken   belongs to one description: a writer, or a reader of a larger value (large_reads.c)
 *
 * The kernel remembers names of values for a moment. When the core takes back what the kernel keeps
 * of a value, the kernel asks again for the attributes, or to open it. If the name belongs to
 * another value by then, the answer is ESTALE, and the kernel looks the name up again. The kernel
 * is never told to forget a name: that call waits for the directory's lock, which a process may
 * hold that waits for us.
 */
#ifndef COORDFS_FS_CACHED_H
#define COORDFS_FS_CACHED_H

#include <uthash.h>

#include "coordfs/cache.h"
#include "fs/interruption.h"
#include "fs/rooms.h"
#include "fs/timeout.h"
#include "fs/proc/task.h"

/* The kernel keeps the bytes of values up to this size. They fit into one page, which it reads in
 * one piece, so it never mixes two versions. */
#define CACHED_PAGE_MAX 4096u

#define SIZE_UNTOLD UINT64_MAX /* unknown, as a writer changes it */

#define WRITTEN_VERSION (UINT64_C(1) << 63)

struct cached_handle;
struct cached_op;

/* A value or directory for which the kernel has inodes. */
struct cached_file {
	uint64_t file;
	struct cached_inode *inodes; /* utlist; owned */
	struct cached_inode *free;   /* borrowed: the inode that lookups return, or NULL */
	/* If this mount has changed the bytes last: attr.mtime_ns after that or, if a program has
	 * set the time since, the version with WRITTEN_VERSION. The version alone does not serve,
	 * as it also grows when names change. */
	uint64_t written_here;
	bool gone; /* it has no name any more; `data` and `attr` are all that is left */
	bool lost; /* gone with the session of this node, before others had it */
	struct core_data *data; /* owned; NULL: unknown */
	struct core_cache_attr attr;
	UT_hash_handle hh; /* fs->cached_state->files */
};

struct cached_inode {
	struct inode inode;
	mode_t type;            /* S_IFMT */
	struct cached_file *of; /* borrowed: lives while it has inodes */
	struct cached_inode *prev, *next;
	uint64_t nlookup;
	struct cached_handle *handles; /* utlist; owned */
	unsigned sharers;              /* handles whose pages the kernel reads */
	unsigned owners;               /* the other handles; usually at most one */
	uint32_t given_to;             /* the only thread that has looked it up: relookup.c */
	uint64_t ino_told;             /* st_ino that the kernel was told */
	uint64_t size_told;            /* st_size that the kernel was told, or SIZE_UNTOLD */
	struct core_data *told;        /* owned, or NULL: small_reads.c */
	struct core_cache_attr attr_told;
	uint64_t version_told;
	bool resized;     /* readers were told of several sizes */
	bool unsure;      /* the kernel may still use an older size */
	uint64_t read_ms; /* uv_now(): last request for attributes by a reading thread; 0: none */
	uint64_t if_version; /* required version for its owner's next write; 0: any */
	uint64_t dir;        /* the name by which it was looked up */
	size_t name_len;
	char *name;              /* owned */
	uint64_t named_until_ms; /* uv_now(): until then the kernel may remember `name` */

	struct core_keep keep;
	uint64_t cached_until_ms; /* clock_boot_ms(): when the kernel's attributes expire */
	struct notifier_job job;
	bool dropping;       /* the core wants back what the kernel keeps */
	bool patient;        /* but a reader may finish first; on cached_state->patient */
	uint64_t patient_ms; /* uv_now(): since then `patient` */
	struct cached_inode *patient_prev, *patient_next;
	bool read_late; /* pages were read while `dropping`: drop them again */
	bool unclean;   /* the kernel may have pages that later readers must not see */
	bool viewed;    /* the kernel has pages of a larger value: large_reads.c */
	bool former;    /* the kernel may keep what a killed process has told it */
};

/* An open file description. */
struct cached_handle {
	uint64_t id;                       /* in fs->handles */
	struct cached_inode *inode;        /* borrowed: lives while it has handles */
	struct cached_handle *prev, *next; /* inode->handles */
	bool writes;
	bool pages;              /* the kernel reads pages for it */
	uint64_t reads_until_ms; /* uv_now(); `pages`: until then changes wait for it */
	bool ended;              /* with `pages`: the reader was told that the value ends */
	uint32_t opener_tid;
	uint64_t opened_at;       /* task_clock() */
	struct lock_handle *lock; /* owned; NULL: no lock was asked for */

	/* The version that a reader gets until it has seen the end or seeks. Also what it keeps if
	 * the value is removed. */
	struct core_data *seen; /* owned, or NULL */
	uint64_t seen_version;
	struct core_cache_attr seen_attr;
	uint64_t next_off;

	struct core_data *view; /* owned; large_reads.c; NULL: none */

	/* If changes are lost that were not synced, fsync(2) fails on a handle that made some of
	 * them. */
	uint64_t wrote;         /* number of changes */
	uint64_t synced;        /* so many of them are synced */
	uint64_t wrote_version; /* the value's after the last of them */
	bool emptied;           /* the first of them came with its open(2), and is not synced */
	bool lost;              /* changes are lost, and the caller was not told yet */

	/* The handle has created or emptied the value. Until it writes, the old value is kept for
	 * user.coordfs.if_version. */
	uint64_t holds_until_ms; /* uv_now(); 0: it holds nothing back */
	struct core_data *was;   /* owned, or NULL */
	uint64_t was_version;
};

/* The size of a value at its last open, by the value's name: see is_restless(). */
struct cached_size {
	uint64_t name; /* a hash */
	uint64_t size;
	uint64_t resized_ms;  /* uv_now(): last change of the size */
	uint64_t restless_ms; /* uv_now(): last change soon after another one; 0: none */
};

struct cached_state {
	struct cached_file *files; /* uthash */
	struct cached_op *ops;     /* utlist; waiting */
	uv_timer_t check;          /* runs while one of `ops` may have to be given up */
	uint64_t stuck_ms;         /* uv_now(): when a request gave up; 0: later ones succeeded */
	struct cached_inode *patient;  /* utlist (patient_prev, patient_next) */
	uv_timer_t patience;           /* runs for `patient` */
	struct cached_sent *sent;      /* uthash by thread id: relookup.c */
	struct cached_size sizes[256]; /* by hash of the name; size arbitrary */
	struct core_data **relayed;    /* owned: bytes from the former process, by number */
	size_t n_relayed;
	size_t n_former; /* inodes with `former` */
};

static inline struct cached_inode *cached_inode_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct cached_inode, inode);
}

static inline struct cached_handle *cached_handle_of(const struct fuse_file_info *fi)
{
	return (struct cached_handle *)(uintptr_t)fi->fh;
}

/* --- dir.c ---------------------------------------------------------------------------------- */

uint64_t cached_dir_file(const struct fs *fs, struct inode *dir);
/* Applies what a new name inherits from its directory. */
void cached_inherit(struct cached_op *op, struct core_cache_attr *attr);
/* Answers with an entry for `c`, for which the caller has counted a lookup. */
void cached_reply_entry(
	struct cached_op *op, struct cached_inode *c, const struct core_cache_info *info);

/* --- rights.c ------------------------------------------------------------------------------- */

/* Is this change of attributes (enum core_cache_set) only for the owner, and the caller not root?
 */
bool cached_is_for_owner(const struct cached_op *op, unsigned set);
/* Repeat the kernel's owner check with the present attributes. ST_DENIED: the value has a new
 * owner, who is not the caller. */
enum status cached_check_owner(const struct cached_op *op, const struct core_cache_info *now);
/* Did the kernel check the caller's rights against the attributes `now`? If this node was cut off,
 * the kernel may have checked older ones. */
bool cached_is_checked(const struct cached_op *op, const struct core_cache_info *now);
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
void cached_mknod(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, mode_t mode);
void cached_readlink(struct fs *fs, fuse_req_t req, struct inode *inode);

/* --- relay.c: as in struct inode_ops -------------------------------------------------------- */

void cached_note(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner,
	struct relay_out *out);

/* --- inode.c -------------------------------------------------------------------------------- */

/* Returns the value's free inode or, with `own`, a new one that is not free, and counts a lookup,
 * which the caller gives back with cached_inode_forget(). */
struct cached_inode *cached_inode_get(struct fs *fs, const struct core_cache_info *info,
	uint64_t dir, struct core_name name, bool own);
void cached_inode_forget(struct fs *fs, struct cached_inode *c, uint64_t nlookup);
/* Call this when the handles of the inode have changed. May free it. */
void cached_inode_used(struct fs *fs, struct cached_inode *c);
/* Lookups do not return the inode any more. */
void cached_inode_take(struct cached_inode *c);

/* As core_cache_info(); for a value that is gone, returns what is left. */
enum status cached_file_info(
	struct fs *fs, struct cached_file *f, struct core_cache_info *ret_info);
/* The same by the name that was looked up. ST_STALE: the name belongs to another value, or is
 * gone. */
enum status cached_inode_named(
	struct fs *fs, const struct cached_inode *c, struct core_cache_info *ret_info);
/* One of these two, for requests without a descriptor. */
enum status cached_inode_info(
	struct fs *fs, struct cached_inode *c, struct core_cache_info *ret_info);
/* Fills in the attributes for the kernel, and remembers that it was told them. */
void cached_inode_stat(
	struct cached_inode *c, const struct core_cache_info *info, struct stat *ret_st);
uint64_t cached_st_ino(uint64_t file);
uint64_t cached_now_ns(void);
/* Translates the request of setattr(2). Returns flags of enum core_cache_set. */
unsigned cached_attr_of(const struct stat *attr, int to_set, struct core_cache_attr *ret_attr);
/* Is the kernel being told to drop the inode? Then answers with attributes have to wait. */
static inline bool cached_inode_drops(const struct cached_inode *c)
{
	return c->dropping && !c->patient;
}
/* Is this certainly the size that the kernel has? The kernel may silently ignore a new size, and
 * would then cut off what it reads at the old one. */
bool cached_inode_has_size(const struct cached_inode *c, uint64_t size);
/* For how many seconds the kernel may keep attributes that it is told now. */
double cached_inode_timeout(struct fs *fs, struct cached_inode *c);
/* Call this after the kernel was answered with that timeout. */
void cached_inode_answered(struct fs *fs, struct cached_inode *c, double timeout);
/* May the kernel keep the page that it is told now? */
bool cached_inode_keeps(struct fs *fs, struct cached_inode *c);
/* Call this before a change through the inode: when its success is answered, the kernel drops what
 * it knew. If this returns true and the change fails, op.c has the kernel do so. */
bool cached_inode_changes(struct fs *fs, struct cached_inode *c);

/* Finds or makes the file. The caller gives it an inode. */
struct cached_file *cached_file_get(struct fs *fs, uint64_t file);
/* Makes an inode that has no number yet. */
struct cached_inode *cached_inode_new(
	struct fs *fs, uint64_t file, mode_t type, uint64_t dir, struct core_name name);

/* Does the kernel know the value by this name, and its present owner? */
bool cached_is_known(
	struct fs *fs, const struct core_cache_info *info, uint64_t dir, struct core_name name);
/* A program here has renamed the file, which may have other names. */
void cached_file_renamed(struct fs *fs, uint64_t file, uint64_t from_dir, struct core_name from,
	uint64_t to_dir, struct core_name to);

/* The kernel has, or is about to get, a page of an old version: makes it drop the page. */
void cached_inode_renew(struct fs *fs, struct cached_inode *c);
/* For how long stat(2) of the name by which the value was opened may still show the value here,
 * although another node has removed or replaced it; 0: not any more. The kernel cannot be told (see
 * above). */
uint64_t cached_name_settles_ms(struct fs *fs, uint64_t st_ino);

/* --- op.c ----------------------------------------------------------------------------------- */

/*
 * A request. It begins on the stack; if it has to wait, it is copied with all it points to.
 *
 *   run --ST_WAITING--> `ask` the core --> `decided`, if set, gets the core's answer
 *    ^                       |
 *    +-- ST_OK, ST_NOT_FOUND +
 *
 * `run` and `decided` return ST_OK when they have answered, ST_WAITING to ask (again), or the
 * status that the request is refused with.
 */
typedef enum status cached_decided_fn(struct cached_op *op, enum status st, uint64_t file);

struct cached_op {
	struct fs *fs;
	fuse_req_t req; /* NULL: nobody waits */
	enum status (*run)(struct cached_op *op);
	struct core_cache_op *(*ask)(struct cached_op *op); /* NULL: asks for the value */
	cached_decided_fn *decided;
	bool change;   /* asks for the right to change the value */
	bool no_bytes; /* the bytes are not needed: core_cache_without_bytes() */
	bool pages;    /* reads a page: the kernel locks it until the answer */
	bool attrs;    /* asks for attributes of `inode` */

	bool tried;   /* cached_inode_changes() has returned true */
	bool written; /* a write(2) whose bytes are in the value already */

	bool locks_dir; /* the kernel locks the directory until the answer */
	bool late;      /* with `locks_dir`: has waited too long */
	bool lookup;
	bool named;    /* about `inode`, by its name */
	uint64_t file; /* the value; 0: `name` in `dir` */
	uint64_t dir;
	struct core_name name;
	uint64_t new_dir;
	struct core_name new_name;
	struct cached_inode *inode;
	struct cached_handle *h;
	struct fuse_file_info fi;
	const char *data; /* `size` bytes, or NULL */
	size_t size;
	off_t off;
	struct stat attr;
	int to_set;
	unsigned flags;
	uint64_t wrote;         /* sync: h->wrote at the beginning */
	uint32_t owner_told;    /* by which the kernel has checked a change of attributes */
	uint64_t hidden_ms;     /* uv_now(): when another user was seen to create the value */
	uint64_t made;          /* a new value that the caller was not told of; 0: none */
	bool came_back;         /* the thread was sent to look up the name: relookup.c */
	struct core_data *kept; /* owned; what it found, or what a read answers */
	struct core_cache_attr kept_attr;
	uint64_t kept_version;
	struct core_data *was; /* owned; the value that O_TRUNC has emptied, or NULL */
	uint64_t was_version;

	uint64_t sleeps_ms; /* set by `run` with ST_WAITING: runs again after that */

	/* Private to op.c. */
	struct due due;
	bool armed;   /* it has waited */
	bool glanced; /* was run again when the node was cut off */
	bool interrupted;
	struct interruption interruption;
	bool again;    /* if cancelled, run it once more */
	int cancelled; /* answer if cancelled; 0: EINTR */
	struct timeout timeout;
	uint64_t since_ms;             /* uv_now() */
	struct core_cache_op *core_op; /* borrowed from the core */
	struct cached_op *prev, *next; /* fs->cached_state->ops */
	char copy[];
};

void cached_op_start(struct cached_op *op);
/* The callback for the core. `op` is the struct cached_op. */
void cached_op_answer(void *op, enum status st, uint64_t file);
/* Call this before the kernel is told to drop the inode's pages: answers requests that lock one. */
void cached_ops_unlock(struct fs *fs, struct cached_inode *c);
/* Call this after that, when the value is about to change: requests for attributes get the old
 * ones. */
void cached_ops_tell(struct fs *fs, struct cached_inode *c);
void cached_ops_shutdown(struct fs *fs);

/* --- relookup.c ----------------------------------------------------------------------------- */

/* For a request that changes a value and may name it by its path. ST_OK: the value still has that
 * name, or the request names it by a descriptor. ST_STALE: answer this, and the kernel looks the
 * name up again. */
enum status cached_go_by_name(struct cached_op *op);
/* Use this when the inode no longer fits the request, for instance because its name belongs to
 * another value. ST_STALE, to be answered: the kernel looks the name up again and gets another
 * inode. ST_OK: it has done so already, and `ret_info` is what it found. */
enum status cached_look_again(struct cached_op *op, struct core_cache_info *ret_info);
/* Turns ST_WAITING into ST_OK if only the bytes are missing and the request does not need them. */
static inline enum status cached_is_enough(
	const struct cached_op *op, enum status st, const struct core_cache_info *info)
{
	return st == ST_WAITING && op->no_bytes && info->away ? ST_OK : st;
}
/* Call this when a request arrives that may use cached_look_again(). */
void cached_comes_back(struct cached_op *op);
/* Returns ST_STALE, even if the thread has looked the name up again already. */
enum status cached_send_back(struct cached_op *op);
/* For the lookup that follows. NULL: the thread was not sent. */
struct cached_sent *cached_was_sent(struct fs *fs, uint32_t tid);
/* The lookup returns this inode to the thread. */
void cached_sent_gets(
	struct cached_sent *sent, struct cached_inode *c, const struct core_cache_info *info);
void cached_has_arrived(struct fs *fs, uint32_t tid);
void cached_sent_shutdown(struct fs *fs);
/* Is a thread looking a name up again just now? */
bool cached_is_sending(const struct fs *fs);

/* --- small_reads.c -------------------------------------------------------------------------- */

/* Remembers what the kernel was told of the inode. */
void cached_told(struct cached_inode *c, const struct core_cache_info *info);
/* The kernel reads a page. True: `info` is replaced by the version that the reader was told of, and
 * the kernel must not keep the page. */
bool cached_told_page(const struct cached_op *op, struct core_cache_info *info);
/* The kernel asks for attributes for a thread that reads. True: `info` is replaced by the version
 * that the thread is reading, and the kernel must not keep the attributes. */
bool cached_told_again(struct cached_op *op, struct core_cache_info *info);

/* --- large_reads.c -------------------------------------------------------------------------- */

/* The reader has an inode of its own, and the kernel was told info->size. */
void cached_view_begin(struct cached_handle *h, const struct core_cache_info *info);
/* The value for the kernel's pages; borrowed. */
const struct core_data *cached_view_read(const struct cached_handle *h);
/* The kernel was told info->size. */
void cached_view_is(const struct cached_inode *c, const struct core_cache_info *info);

/* --- file.c --------------------------------------------------------------------------------- */

extern const struct inode_ops cached_file_ops;

/* `pages`: the kernel reads pages for the handle. */
struct cached_handle *cached_handle_new(
	struct fs *fs, struct cached_inode *c, uint32_t tid, int flags, bool pages);
/* `shutdown`: the handle's lock is closed already. */
void cached_handle_free(struct fs *fs, struct cached_handle *h, bool shutdown);
/* A program that has read `was` up to `off` reads on. Must it get the rest of `was`? Yes if another
 * node has changed what it has read, so that it never mixes two values. Changes by this node are
 * seen at once, as on a local disk. */
bool cached_reads_on(const struct cached_file *f, const struct core_cache_info *info,
	const struct core_data *was, uint64_t off);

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
void cached_holds(const struct fs *fs, struct cached_handle *h);
void cached_opened_empty(const struct fs *fs, struct cached_handle *h);
/* The handle stops holding the value back from other nodes. */
void cached_release(struct fs *fs, struct cached_handle *h);
/* For fsetxattr(2) of user.coordfs.if_version. */
enum status cached_if_version(struct cached_op *op, uint64_t version);
/* Answers when all changes of the handle are in main memory. */
void cached_sync(struct fs *fs, fuse_req_t req, struct cached_handle *h);
void cached_write(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data, size_t size,
	off_t off, struct fuse_file_info *fi);
void cached_fsync(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);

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
