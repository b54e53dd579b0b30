/*
 * cache.h - what a front-end may ask of the node about shared values.
 *
 * The rules of coordfs/core.h hold here, too: one loop, no callback from inside a call, and the
 * time is set before each input. But the node decides most requests at once, from memory and
 * without a callback:
 *
 *   st = core_cache_find(), core_cache_info(), core_cache_change()
 *   ST_WAITING: this node does not have the right to the value now, or only to read it. Call
 *   core_cache_want() or core_cache_want_file(). When its callback gets ST_OK, repeat the first
 *   call from inside that callback: it will be decided.
 *
 * These calls are linearizable over the cluster: a read that starts after a change has returned
 * sees that change, on any node. A node without a lease decides nothing.
 *
 * "Main memory" is the replicated state, which all nodes have. A node writes its changes back to it
 * through the log.
 *
 * A value or directory is known by a number, `file`, which stays the same when it is renamed and is
 * never used again. A name is one component of a path; the root is CORE_CACHE_ROOT.
 */
#ifndef COORDFS_CACHE_H
#define COORDFS_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "include/coordfs/core.h"

#define CORE_CACHE_ROOT 1u
/* With the name of a period: the directory of the records of periodic jobs. */
#define CORE_RECORD_DIR "once-per-"
/* That of the jobs of `coordctl cron`, and what the names of their locks begin with. */
#define CORE_CRON_DIR CORE_RECORD_DIR "cron"
#define CORE_CRON_LOCK "cron-"

#define CORE_VALUE_MAX (UINT64_C(256) << 20) /* bytes of one value */

/* --- bytes ----------------------------------------------------------------------------------
 *
 * The bytes of a value, reference counted. A reference keeps seeing the same bytes, whatever
 * happens to the value, so a snapshot costs only a reference. Writing through one reference copies
 * what others share, in pieces of CORE_DATA_PIECE: a front-end can prepare new contents here and
 * publish them as a whole. Call these functions only from the loop's thread.
 */
struct core_data;

#define CORE_DATA_PIECE 4096u

struct core_data *core_data_new(void); /* empty; never NULL */
struct core_data *core_data_ref(const struct core_data *d);
void core_data_unref(struct core_data *d); /* accepts NULL */
uint64_t core_data_size(const struct core_data *d);
/* Copy bytes from `offset` on. Returns their number, which is below `len` only at the end. */
size_t core_data_read(const struct core_data *d, uint64_t offset, void *buf, size_t len);
/* The same without a copy: returns the length of the contiguous bytes at `offset`, borrowed; 0 at
 * the end. */
size_t core_data_span(const struct core_data *d, uint64_t offset, const void **ret_bytes);
/* Do both begin with the same `len` bytes? */
bool core_data_same(const struct core_data *a, const struct core_data *b, uint64_t len);
/* Write, or set the size; gaps are filled with zeros. *d may be replaced by another object. -EFBIG:
 * the result would exceed CORE_VALUE_MAX, and nothing has changed. */
int core_data_write(struct core_data **d, uint64_t offset, const void *bytes, size_t len);
int core_data_resize(struct core_data **d, uint64_t size);

/* --- reading -------------------------------------------------------------------------------- */

/* The program that keeps an ephemeral value alive: see cache/ephemeral.h. */
struct core_maker {
	uint64_t session; /* of its node; 0: the value is not ephemeral */
	uint64_t owner;   /* tells the makers of a session apart */
	uint64_t node;    /* its later sessions keep the value too; 0: only `session` does */
	uint64_t standby; /* the serial of a lease that would hold the value again; 0: none */
	uint32_t pid;     /* for reports, as is the next; 0: unknown */
	char name[20];    /* of the command or the HTTP client; NUL-terminated */
};

enum core_run_result {
	CORE_RUN_NONE,
	CORE_RUN_RUNNING,
	CORE_RUN_DONE,
	CORE_RUN_FAILED,
};

/* What the record of a periodic job says, for reports: see core/cache/periodic.c. */
struct core_last_run {
	uint32_t result;     /* enum core_run_result */
	uint32_t due_unix_s; /* the job is overdue from then on; 0: not known */
	/* Only for `coordctl cron`. */
	uint32_t succeeded_unix_s; /* the end of the last success; 0: never */
	bool differs;              /* its machines disagree about its times */
};

struct core_cache_attr {
	uint32_t mode; /* permissions: at most CORE_MODE_MAX */
	uint32_t uid;
	uint32_t gid;
	uint64_t mtime_ns; /* Unix time */
	uint64_t ttl_ms;   /* remove the value after so long without a change; 0: never */
	uint64_t atime_ns; /* as set; 0: the same as mtime_ns. Reading does not change it */
	uint64_t ctime_ns; /* last change of bytes, attributes or names; 0: not recorded */
	/* Changes when the value is emptied or all its bytes are replaced, and not by a write in
	 * place. 0: an older release has written it last, or has passed it on. No command of the
	 * log depends on it. */
	uint64_t generation;
	struct core_last_run run; /* older releases drop it, as they do `generation` */
	struct core_maker maker;
};

#define CORE_FIRST_GENERATION UINT64_C(1) /* not known to have been emptied */

struct core_cache_info {
	uint64_t file;
	uint64_t dir; /* the directory of its first name; 0: it has none */
	bool directory;
	bool symlink;   /* `data` is its target */
	uint32_t links; /* number of names; 1 for a directory */
	uint64_t names; /* of a directory: a hash of the set of its names in main memory */
	/* The value was created hidden and becomes visible when its bytes are first set by
	 * core_cache_change(), even to none. Until then only its creator sees it; for all others
	 * the name does not exist, except that O_EXCL fails. If it is still hidden when the session
	 * of the creator's node ends, it is removed. */
	bool hidden;
	struct core_cache_attr attr;
	uint64_t size;
	uint64_t version; /* grows with each change of bytes or name; unique to this value */
	const struct core_data *data; /* borrowed until the next change; NULL: a directory */
	/* With ST_WAITING: only the bytes are missing, which are in the store. All other fields are
	 * valid. */
	bool away;
};

/*
 * Look up a value by name or by number. Directories that exist are always answered from local
 * memory.
 *
 * ST_NOT_FOUND  there is certainly no such value
 * ST_WAITING    see the head of this file. ret_info then has what this node last knew of the
 *               value, with file 0 if it knew of none
 */
enum status core_cache_find(
	struct core *c, uint64_t dir, struct core_name name, struct core_cache_info *ret_info);
enum status core_cache_info(struct core *c, uint64_t file, struct core_cache_info *ret_info);
/* Is `ret_info` certainly the present value? It may lack the bytes. This does not count as a use.
 */
bool core_cache_peek(struct core *c, uint64_t file, struct core_cache_info *ret_info);
/* Does the directory have this name, or ".", as far as this node has applied the log? Without a
 * session, it may. This does not count as a use either. */
bool core_cache_may_have(struct core *c, uint64_t dir, struct core_name name);

/* Is local memory certainly up to date about this name? If not, the node asks for the name's line
 * in the background, so that a later call returns true. */
bool core_cache_is_current(struct core *c, uint64_t dir, struct core_name name);

struct core_cache_entry {
	struct core_name name; /* borrowed until the next call */
	uint64_t file;
	uint64_t version; /* as main memory has it */
	bool directory;
	bool symlink;
	bool hidden; /* in main memory */
};

/* List a directory from local memory. Hidden values of other nodes are listed, because their
 * creators may have written and closed them already. `cursor` starts at 0 and is advanced.
 * An entry that exists during the whole listing is returned once. false: the end. */
bool core_cache_next(
	struct core *c, uint64_t dir, uint64_t *cursor, struct core_cache_entry *ret_entry);

/* The last name that a listing has passed. Zeros: none. */
struct core_list_cursor {
	size_t len;
	uint8_t name[CORE_NAME_MAX];
};

typedef void core_cache_entry_fn(void *arg, const struct core_cache_entry *e);

/* The same in the order of the names, for up to `max` of them. So a name also comes once if its
 * value is replaced between two calls. `visit` must change no name. false: the end. */
bool core_cache_list(struct core *c, uint64_t dir, struct core_list_cursor *after, size_t max,
	core_cache_entry_fn *visit, void *arg);

#define CORE_CACHE_DEPTH_MAX 64u /* of recursive listings; arbitrary */

struct core_cache_visitor {
	bool (*enters)(void *arg, uint64_t dir);
	void (*visit)(void *arg, const struct core_cache_entry *e);
	void *arg;
};

/* Visit the names below `top` that have changed after the log index `*index`, as they are now, with
 * their paths from `top`; a name may come several times. A name that is gone or hidden has file 0,
 * and stands for all names below it. Sets `*index` to the present.
 * false: the changes are not known, and the caller must list the directory. */
bool core_cache_changes(
	struct core *c, uint64_t top, uint64_t *index, const struct core_cache_visitor *visitor);

/* --- changing a value ------------------------------------------------------------------------- */

#define CORE_CACHE_APPEND UINT64_MAX

enum core_cache_set {
	CORE_CACHE_SET_MODE = 1,
	CORE_CACHE_SET_UID = 2,
	CORE_CACHE_SET_GID = 4,
	CORE_CACHE_SET_MTIME = 8, /* otherwise a change of the bytes sets it to now */
	CORE_CACHE_SET_TTL = 16,
	CORE_CACHE_SET_ATIME = 32,
};

/* Copy the attributes that `set` selects. */
void core_cache_attr_set(
	struct core_cache_attr *attr, unsigned set, const struct core_cache_attr *to);

/* One atomic change. The parts are applied in the order of the fields. */
struct core_cache_change {
	uint64_t if_version;          /* ST_STALE if the version differs; 0: any */
	const struct core_data *data; /* not NULL: replaces all bytes */
	bool resize;                  /* then set the size to `size` */
	uint64_t size;
	const void *bytes; /* then write `len` bytes at `offset`; copied */
	size_t len;
	uint64_t offset; /* CORE_CACHE_APPEND: at the end */
	/* Clear the set-user-ID and set-group-ID bits, as chown(2) does, and write(2) by another
	 * user: see inode(7). */
	bool clears_setid;
	/* The value was just created, or is emptied by this change, and its writer is about to fill
	 * it: hold it back from other nodes, see core_cache_release(). */
	bool hold;
	bool is_open; /* its writer has the value open, see core_cache_close(); `hold` implies it */
	/* The writer has emptied the value, which had this size: the quota allows that much again.
	 */
	uint64_t room;
	bool undoes;    /* it puts back what the writer has emptied, which needs no room at all */
	bool repairs;   /* a database may be recovering: see core_cache_report_loss() */
	bool continues; /* it shows a new value whose creator would have kept an old one, as >> does
			 */
	unsigned set;   /* of enum core_cache_set */
	struct core_cache_attr attr;
	const struct core_maker *maker; /* not NULL: it is ephemeral, see cache/ephemeral.h */
	uint64_t bearer;                /* the HTTP token that asks (coordfs/token.h); 0: none */
};

/*
 * Change a value.
 *
 * ST_OK: all nodes see the change from now on. It is in this node's memory, and in main memory
 * after at most `writeback`; core_cache_sync() waits for that. ret_info, which may be NULL, gets
 * the value after the change.
 *
 * Otherwise nothing has changed:
 *
 * ST_WAITING    see the head of this file
 * ST_NOT_FOUND  there is no such value
 * ST_STALE      it has another version than if_version
 * ST_TOO_BIG    it would exceed CORE_VALUE_MAX
 * ST_NO_SPACE   the quota of the store is reached, or its disk is full
 * ST_DENIED     the bytes of a symbolic link cannot be changed
 * ST_IS_DIR     use core_cache_set_attr() for a directory
 */
enum status core_cache_change(struct core *c, uint64_t file, const struct core_cache_change *change,
	struct core_cache_info *ret_info);

/*
 * While a value is held, other nodes that want it wait, and main memory keeps, or gets, what it was
 * before. So no other node sees it half written, and if this node dies, the old value remains. The
 * hold ends with core_cache_release(), when the value is synced or renamed, or after
 * CORE_CACHE_HOLD_MS.
 */
#define CORE_CACHE_HOLD_MS 1000u
bool core_cache_is_held(struct core *c, uint64_t file);
void core_cache_release(struct core *c, uint64_t file);

/* A writer has closed the value: each later push of this node takes effect only after the changes
 * so far. A change without `is_open` is closed at once. If the value is held now, such a push ends
 * the hold. */
void core_cache_close(struct core *c, uint64_t file);

/* --- waiting for the cluster ------------------------------------------------------------------ */

struct core_cache_op;

/* file: with ST_OK, the value that the operation was about, if known; otherwise 0. */
typedef void core_cache_fn(void *arg, enum status st, uint64_t file);

/*
 * Wait until this node may read the value of that name, or change it if `change` is true.
 *
 * ST_OK         repeat the call that said ST_WAITING, also if there is no value of that name
 * ST_NOT_FOUND  the file has no name any more
 * ST_BYTES_LOST the store does not have all its bytes
 * ST_TIMEOUT    not within `timeo`
 * ST_SHUTDOWN   this node is stopping
 */
struct core_cache_op *core_cache_want(struct core *c, uint64_t dir, struct core_name name,
	bool change, core_cache_fn *done, void *arg);
struct core_cache_op *core_cache_want_file(
	struct core *c, uint64_t file, bool change, core_cache_fn *done, void *arg);
/* Call this right after one of the two above if the caller does not need the present bytes: it
 * wants only the attributes, or will replace all bytes. */
void core_cache_without_bytes(struct core_cache_op *op);
/* The caller of this wait will give the value `size` bytes, which may have to wait for the store.
 */
void core_cache_will_write(struct core_cache_op *op, uint64_t size);

/*
 * Wait until the value of that name may have changed since core_cache_find() answered, in the same
 * call of the front-end. `name` empty: wait only for the steps of core_cache_watch_step(). No
 * change is missed; several may be told as one, and there may have been none.
 *
 * ST_OK        look again
 * ST_TIMEOUT   not within `timeout_ms`
 * ST_SHUTDOWN  this node is stopping
 */
struct core_cache_op *core_cache_watch(struct core *c, uint64_t dir, struct core_name name,
	uint64_t timeout_ms, core_cache_fn *done, void *arg);
/* The same, until main memory has a change of any name below the directory. The result is a log
 * index up to which there was none. */
struct core_cache_op *core_cache_watch_tree(
	struct core *c, uint64_t dir, uint64_t timeout_ms, core_cache_fn *done, void *arg);
/* Call this right after one of the two above, for each name on the caller's path, also a missing
 * one. The watch then ends when main memory removes, moves or replaces that name, or makes it a
 * directory or a symbolic link. */
void core_cache_watch_step(struct core_cache_op *op, uint64_t dir, struct core_name name);

/*
 * fsync(2): wait until main memory has all changes that this node has made to the value so far, on
 * the disks of a majority. A file without a name has nothing to be synced: ST_OK.
 *
 * ST_LOST      some changes are lost, as core_listener.cache_lost has reported
 * ST_NO_SPACE  no disk has room for them; the node keeps trying
 */
struct core_cache_op *core_cache_sync(
	struct core *c, uint64_t file, core_cache_fn *done, void *arg);
/* For fsync(2): has this node, or a former process of it, lost a change of the value? That holds
 * until any node empties or replaces the value, or this node overwrites all its bytes or, after
 * this call, repairs it. Meanwhile a rename or link of the value fails with ST_LOST. A loss
 * of only appends and attributes ends with the first of these calls. */
bool core_cache_report_loss(struct core *c, uint64_t file);

/*
 * Wait until main memory has all changes that this node has made to any value so far.
 *
 * ST_LOST  this node has lost a change that it made after main memory had `version`, which is the
 *          version of any value
 */
struct core_cache_op *core_cache_follow(
	struct core *c, uint64_t version, core_cache_fn *done, void *arg);

/* `--writeback 0`: answer a program after a change only when core_cache_sync() has succeeded. If
 * the value is held, do that when the writer closes it. */
bool core_cache_writes_through(struct core *c);
/* The same for a program that has read the value: otherwise it could see a change that is lost when
 * this node dies. */
bool core_cache_reads_through(struct core *c, uint64_t file);

/*
 * Operations that change names are answered when main memory has the change. The kernel keeps the
 * directory locked meanwhile, so they time out after CORE_NAME_TIMEO_MS; a change that is already
 * submitted may still happen. ST_NOT_FOUND can also mean that the directory is gone; ST_NOT_DIR,
 * that `dir` is not a directory.
 */
struct core_cache_create {
	uint64_t bearer; /* as in struct core_cache_change */
	uint64_t dir;
	struct core_name name;
	bool directory;
	bool exclusive; /* ST_EXISTS if the name exists, hidden or not; otherwise that is ST_OK */
	bool hidden;    /* see core_cache_info */
	struct core_cache_attr attr; /* mtime_ns 0: now */
	struct core_name symlink;    /* not empty: create a symbolic link to this, of up to
					CORE_SYMLINK_MAX bytes */
};

#define CORE_SYMLINK_MAX 4095u

/* Create an empty value, a directory, or a symbolic link. */
struct core_cache_op *core_cache_create(
	struct core *c, const struct core_cache_create *req, core_cache_fn *done, void *arg);
/* The caller has created this hidden value and will not write it: remove it if it is hidden still.
 */
void core_cache_discard(struct core *c, uint64_t file);
/* Remove a name. ST_IS_DIR, ST_NOT_DIR: `directory` does not match; ST_NOT_EMPTY. */
struct core_cache_op *core_cache_remove(struct core *c, uint64_t dir, struct core_name name,
	bool directory, core_cache_fn *done, void *arg);
/* Remove the name of a value whenever the cluster allows that, without a result. */
void core_cache_remove_later(struct core *c, uint64_t dir, struct core_name name);

/* Each write concerns all names of a value. Arbitrary; values of older releases may have more. */
#define CORE_CACHE_LINKS_MAX 10000u

/* link(2): give a value another name. All names are equal: the value is removed with its last one.
 * ST_EXISTS; ST_DENIED: it is a directory; ST_TOO_BIG: it has CORE_CACHE_LINKS_MAX names. */
struct core_cache_op *core_cache_link(struct core *c, uint64_t file, uint64_t dir,
	struct core_name name, core_cache_fn *done, void *arg);

struct core_cache_rename {
	uint64_t from_dir;
	struct core_name from;
	uint64_t to_dir;
	struct core_name to;
	bool no_replace; /* ST_EXISTS */
	bool exchange;   /* both names must exist, and are exchanged */
};

/* rename(2): replace what was at `to`, atomically. Nothing happens if both are names of one value.
 * The present bytes of the file get into main memory before its new name. ST_DENIED: a directory
 * cannot be moved into itself. */
struct core_cache_op *core_cache_rename(
	struct core *c, const struct core_cache_rename *req, core_cache_fn *done, void *arg);
/* The version that its last rename gave the value, whatever was written since. 0: it is gone. */
uint64_t core_cache_version_at_rename(struct core *c, uint64_t file);
/* chmod(2), chown(2) and utimens(2) for a directory. */
struct core_cache_op *core_cache_set_attr(struct core *c, uint64_t dir, unsigned set,
	const struct core_cache_attr *attr, core_cache_fn *done, void *arg);

/* Decides whether a change of names, or of a directory's attributes, may happen. It is called right
 * before the change is submitted, when no other node can change the same things. Any status but
 * ST_OK refuses the change and is its result. */
typedef enum status core_cache_may_fn(void *arg);
/* Call this right after one of the functions above. `may` gets the argument of its callback. */
void core_cache_ask_first(struct core_cache_op *op, core_cache_may_fn *may);

/* Does the operation wait for another node's right to a value, or behind costly commands, while the
 * cluster works? Such a wait may take all of `timeo`, also for a change of names. */
bool core_cache_waits_for_node(const struct core_cache_op *op);
/* Does the operation still wait to begin? Another process can then do it in its place. */
bool core_cache_has_not_begun(const struct core_cache_op *op);
/* The caller was interrupted. true: the operation has not happened and will not; its callback was
 * called with ST_CANCELLED before this returns, and `op` is freed. false: it is submitted to the
 * log, or finished, and its callback will get the result. */
bool core_cache_interrupt(struct core *c, struct core_cache_op *op);
/* The caller has died: the callback will not be called. An operation that is submitted may still
 * happen. */
void core_cache_forget(struct core *c, struct core_cache_op *op);

/* --- the kernel's cache -----------------------------------------------------------------------
 *
 * Pages and attributes in the kernel's cache are part of what this node has: no node changes the
 * value before the kernel has dropped them.
 *
 *   core_cache_keep(k) -> true       the front-end may let the kernel cache its answer
 *   core_listener.cache_drop(k)      a program wants to change the value: the notifier thread must
 *                                    call fuse_lowlevel_notify_inval_inode()
 *   core_cache_dropped(k)            that call has returned
 *
 * Between the last two, the front-end goes on answering READs from core_cache_info(), which is
 * still right. But the kernel may cache such an answer, so the front-end repeats the invalidation
 * until no READ came during it. core_cache_keep() returns false meanwhile: give attributes a
 * timeout of 0.
 *
 * Attribute timeouts must end before core_cache_lease_end_ms(). When the session is lost,
 * cache_drop is called for everything that is kept, and this node decides nothing about a value
 * before the kernel has dropped it.
 */
struct core_keep {
	struct cache_line *line; /* private to the core, like all fields; zeros: keeps nothing */
	bool dropping;
	bool cached; /* by core_cache_keep(), and not only by core_cache_track() */
	struct core_keep *prev, *next;
};

/* May the kernel cache the file? `k` is part of the front-end's inode, and must not move until it
 * is dropped. false: no, for example because another caller waits to change the file; a caller that
 * has waited itself, and is in its callback, is not refused for that. true again if `k` is kept
 * already. */
bool core_cache_keep(struct core *c, struct core_keep *k, uint64_t file);
/* Ask for cache_drop before the file changes, although the kernel will cache nothing: an answer
 * that is on its way must be cancelled then. false: wait with core_cache_want_file(), and repeat.
 */
bool core_cache_track(struct core *c, struct core_keep *k, uint64_t file);
/* May this node read the value only for a moment, while a writer waits for a silent node? Then give
 * attributes a timeout of 0, even if the file is kept. When the loan ends, cache_drop is called as
 * for a lost session; but a READ that follows an earlier answer must not fail. */
bool core_cache_is_on_loan(struct core *c, uint64_t file);
/* A new process is about to take over, and the kernel must have dropped all by then: it should keep
 * no more than it must. */
bool core_cache_is_left(struct core *c);
/* The kernel has dropped the file, or has forgotten the inode without being asked. Does nothing if
 * `k` keeps nothing. */
void core_cache_dropped(struct core *c, struct core_keep *k);
/* The kernel keeps nothing any more of what a former process has told it: call this once after
 * core_listener.taken_over. Until then, no node changes a value that this one may have had. */
void core_cache_emptied(struct core *c);
/* Does main memory have this version of the value, or a later one? UINT64_MAX: all changes that
 * this node has made to it, also of attributes, which make no new version. */
bool core_cache_has(struct core *c, uint64_t file, uint64_t version);
/* The end of this node's lease, by clock_boot_ms(): until then, answers are valid without asking
 * again. 0: no lease. */
uint64_t core_cache_lease_end_ms(struct core *c);
/* This node has had no lease for longer than it takes to get a new one. */
bool core_cache_is_cut_off(struct core *c);

/* --- reports ---------------------------------------------------------------------------------- */

enum core_cache_state {
	CORE_CACHE_INVALID,
	CORE_CACHE_SHARED,
	CORE_CACHE_EXCLUSIVE,
	CORE_CACHE_MODIFIED, /* changed here, and not in main memory yet */
};

/* This node's state of the value, from local memory. */
enum core_cache_state core_cache_state(struct core *c, uint64_t file);
/* The node that grants rights to the value; 0: there is none now. */
uint64_t core_cache_home(struct core *c, uint64_t file);

/* The name by which flock(2) and fcntl(2) on a value use the lock table. No program can give a lock
 * this name: core_lock() and the like accept it, core_lock_next() does not list it. */
#define CORE_CACHE_LOCK_NAME_LEN 17
void core_cache_lock_name(uint64_t file, char ret_name[CORE_CACHE_LOCK_NAME_LEN]);

/* The opposite. false: it is the name of a lock in locks/. */
static inline bool core_cache_lock_file(struct core_name lock, uint64_t *ret_file)
{
	char text[CORE_CACHE_LOCK_NAME_LEN + 1] = "";

	if (lock.len != CORE_CACHE_LOCK_NAME_LEN || *(const char *)lock.bytes != '/') {
		return false;
	}
	memcpy(text, lock.bytes, lock.len);
	*ret_file = strtoull(text + 1, NULL, 16);
	return true;
}

/* What people call such a lock: "cache/KEY", by the value's first name. */
#define CORE_LOCK_PATH_PREFIX "cache/"
struct core_lock_path {
	char text[1024]; /* arbitrary */
};

/* The text is empty if the lock is no value's, if the value is removed, or if the path is too long.
 * It may have names from private directories. */
struct core_lock_path core_lock_path(struct core *c, struct core_name lock);

struct core_cache_usage {
	uint64_t values; /* with directories */
	uint64_t bytes;  /* in main memory */
	uint64_t lines;  /* rights to values that this node has */
	uint64_t cached; /* bytes of values that count against `cache_size` */
};

void core_cache_usage(struct core *c, struct core_cache_usage *ret_usage);

#endif
