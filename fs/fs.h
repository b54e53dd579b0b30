/*
 * fs.h - the mounted tree: locks/, queues/, cache/, status/.
 *
 * Low-level FUSE in the uv loop: a request that has to wait keeps its fuse_req_t and is answered
 * later, so ten thousand blocked flocks cost memory, not threads. fs/ includes nothing of the core
 * but include/coordfs/.
 */
#ifndef COORDFS_FS_H
#define COORDFS_FS_H

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "include/coordfs/core.h"
#include "include/coordfs/took.h"
#include "include/coordfs/trace.h"

struct fs;

struct fs_options {
	const char *mountpoint;
	const char *source; /* shown by mount(8) */
	struct core *core;
	bool read_only;
	bool allow_other;        /* default when root */
	bool no_kernel_cache;    /* the kernel keeps no pages of values */
	bool no_inotify;         /* changes from elsewhere raise no events */
	bool protect;            /* the bare mount point is to refuse files: mount_point.h */
	int lost_signal;         /* for holders of lost locks; 0: none */
	uint64_t timeo_ms;       /* how long a call waits for the cluster */
	struct journal *journal; /* borrowed */
	struct holders *holders; /* borrowed; those of `journal` */
	struct tracer trace;
	struct took *took; /* array of TOOK_MAX_; borrowed */
	void *ctx;
	/* Called before each request is delivered, after it was read: tells the core the time. */
	void (*begin)(void *ctx);
	/* Called after each request, before the next is read: the core answers what it can decide
	 * at once. Returns whether something waits for the end of the turn, which further requests
	 * may share. */
	bool (*answer)(void *ctx);
	/* The mount is gone without fs_close() (umount, abort): the process should end cleanly. */
	void (*unmounted)(void *ctx);
	bool takeover;        /* go on with the mount that the journal has, */
	int fuse_fd;          /* whose /dev/fuse this is */
	bool guard_has_mount; /* the predecessor's mount answers nothing until its guard ends */
	uint32_t ttl_ms;      /* of sessions: a guard keeps a mount for no longer */
};

/*
 * Mounts the tree and starts serving. First removes a stale mount of our own (ENOTCONN) from the
 * mount point. -ENODEV no /dev/fuse, -EPERM, -ENOTDIR, -ENOTEMPTY, -ENOTSUP (the kernel lacks flock
 * or POSIX lock support) …; `err` gets one sentence that says what to do.
 */
int fs_open(uv_loop_t *loop, const struct fs_options *o, struct fs **ret_fs, char *err,
	size_t err_size);

/* Does for a mount point without a tree what `protect` does, for a start that may fail earlier.
 * True: this call has protected it, which fs_unprotect_mount_point() undoes. */
bool fs_protect_mount_point(const char *mountpoint);
/* Returns 0, also if it was not protected; -EBUSY if the tree is mounted there; or another -errno.
 */
int fs_unprotect_mount_point(const char *mountpoint);

/* The kernel reports the last close of a file only after close(2) has returned. Serve the waiting
 * requests if a value is held back, so that the caller's next step comes after such closes. */
void fs_serve_closes(struct fs *fs);

/* Before the node stops: accept no more text without a newline for queues, and call `done` when the
 * accepted text is pushed, or after two seconds. It may be called at once, and not after
 * fs_close(). */
void fs_finish_lines(struct fs *fs, void (*done)(void *ctx));
/* The node is about to end its session. The search for the processes of its locks then runs in one
 * turn of the loop, so that it is over before the locks are released. */
void fs_note_stop(struct fs *fs);
/* Unmount (lazily if busy), answer what still waits with ESHUTDOWN, then `closed`. */
void fs_close(struct fs *fs, void (*closed)(void *ctx), void *ctx);
/* Only unmount, lazily: the process is about to end at once, and no other one will follow. */
void fs_abandon(struct fs *fs);

/* --- a successor takes the mount over: see docs/internals/takeover.md ------------------------- */

/* Rehearses a takeover with the libfuse of this process, without touching any mount. Call this only
 * while the process has none. -errno: it would fail, and `err` says why. */
int fs_check_library(char *err, size_t err_size);
/* Read no more requests, or go on. */
void fs_pause(struct fs *fs, bool pause);
/* Why a new process cannot take over, or the mount cannot be paused for that yet: a text for
 * people, or NULL. */
const char *fs_drain_obstacle(struct fs *fs, bool paused);
/* Why it is of no use to stop the mount now: a text for people, or NULL. */
const char *fs_restart_refusal(const struct fs *fs);
/* Saves the mount in the journal anew. `drained`: with all that a planned restart keeps; call this
 * only if there is no obstacle, and again without `drained` if the mount goes on. */
void fs_save(struct fs *fs, bool drained);
int fs_fuse_fd(const struct fs *fs);

/* Is there a mount of this source at the mount point? Does not wait for it. */
bool fs_is_mounted(const char *mountpoint, const char *source);

#endif
