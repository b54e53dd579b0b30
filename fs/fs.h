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

#include "coordfs/core.h"
#include "coordfs/took.h"
#include "coordfs/trace.h"

struct fs;

struct fs_options {
	const char *mountpoint;
	const char *source; /* shown by mount(8) */
	struct core *core;
	bool read_only;
	bool allow_other;          /* default when root */
	bool no_kernel_cache;      /* the kernel keeps no pages of values */
	int lost_signal;           /* for holders of lost locks; 0: none */
	struct guard_table *guard; /* is told of the holders; borrowed; may be NULL */
	struct journal
		*journal; /* for the next process if this one is killed; borrowed; may be NULL */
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
	/* The former process has handed its mount over to this one: what fs_save() has
	 * written, and fs_fuse_fd(). Borrowed during fs_open(). Length 0: it has not. */
	const uint8_t *relay;
	size_t relay_len;
	int relay_fd;
	bool crashed;           /* it was killed, and has left that by `former` */
	struct journal *former; /* borrowed until core_listener.taken_over */
};

/*
 * Mounts the tree and starts serving. First removes a stale mount of our own (ENOTCONN) from the
 * mount point. -ENODEV no /dev/fuse, -EPERM, -ENOTDIR, -ENOTEMPTY, -ENOTSUP (the kernel lacks flock
 * or POSIX lock support) …; `err` gets one sentence that says what to do.
 */
int fs_open(uv_loop_t *loop, const struct fs_options *o, struct fs **ret_fs, char *err,
	size_t err_size);

/* Unmount (lazily if busy), answer what still waits with ESHUTDOWN, then `closed`. */
void fs_close(struct fs *fs, void (*closed)(void *ctx), void *ctx);

/* --- a new process takes the mount over: see fs/takeover/saved.h
 * --------------------------------------- */

/* The format of what a process hands over. Raise it when an older program would do something wrong
 * if it skipped new fields. */
#define TAKEOVER_FORMAT 2u

/* Read no more requests, or go on. */
void fs_pause(struct fs *fs, bool stop);
/* Why a new process cannot take over while the mount is stopped: a text for people, or NULL. */
const char *fs_drain_obstacle(struct fs *fs);
/* Why it is of no use to stop the mount now: a text for people, or NULL. */
const char *fs_restart_refusal(const struct fs *fs);
/* Writes down what the next process needs. Call this only if there is no obstacle. The caller frees
 * the result. */
void fs_save(struct fs *fs, uint8_t **ret_data, size_t *ret_len);
int fs_fuse_fd(const struct fs *fs);

/* Is there a mount of this source at the mount point? Does not wait for it. */
bool fs_is_mounted(const char *mountpoint, const char *source);
/* The former process was killed: returns what it has left as fs_save() would, for fs_open()
 * with `crashed`. Also writes to the kernel: repeats the answer that it may lack, has it poll
 * again, and fails requests with EIO that cannot be made again, as they may have taken effect. The
 * caller frees the result. */
void fs_read_legacy(struct journal *l, int mount_fd, uint8_t **ret_data, size_t *ret_len);

#endif
