/*
 * fs_internal.h - struct fs: the mount, as all files of fs/ see it.
 *
 * Each folder keeps its state in a struct that only its own files know. Calls go downwards, and
 * tests/calls.py checks that none closes a circle:
 *
 *   mount/        the mount and its requests
 *     | rooms.h
 *     v
 *   queues/  status/  history/  inotify/ --> cache/ --> locks/
 *     |                            +-----------+--> schedule/   the calls of inotify/, no I/O
 *     v
 *   takeover/     the journal and the guard
 *     |
 *     v
 *   base/         this struct, and the helpers of all folders
 *     |
 *     v
 *   proc/         what /proc tells about other processes
 */
#ifndef COORDFS_FS_BASE_FS_INTERNAL_H
#define COORDFS_FS_BASE_FS_INTERNAL_H

#include <uv.h>

#include "include/coordfs/author.h"
#include "include/coordfs/cache.h"
#include "include/coordfs/due.h"
#include "fs/base/pending.h"
#include "fs/base/busy_poll.h"
#include "fs/base/catch_up.h"
#include "fs/base/dir.h"
#include "fs/fs.h"
#include "fs/base/ids.h"
#include "fs/base/notifier.h"
#include "fs/base/took.h"

struct fs {
	struct fs_options o; /* o.mountpoint: owned */
	uv_loop_t *loop;     /* borrowed */
	struct fuse_session *se;
	dev_t dev;     /* st_dev of the mount's files; 0: unknown */
	bool stopping; /* fs_note_stop() */
	bool closing;
	struct ids inodes;
	struct ids handles;             /* open descriptions, of files and directories */
	struct dir_snapshot *snapshots; /* utlist; owned */
	struct pending_requests pending;

	/* The directories that never change, and their owner and time. */
	uid_t uid;
	gid_t gid;
	struct timespec born;
	struct fixed_dir root;
	struct fixed_entry root_entries[4];
	struct inode locks;
	struct inode queues;
	struct inode cache;
	struct fixed_dir status;

	struct lock_state *lock_state;       /* owned; locks/locks.h */
	struct queue_state *queue_state;     /* owned; queues/queue.h */
	struct cached_state *cached_state;   /* owned; cache/cache.h */
	struct report_state *report_state;   /* owned; status/report.h */
	struct history_state *history_state; /* owned; history/history.h */
	struct dentries *dentries;           /* owned; mount/dentries.c */
	struct inotify *inotify;             /* owned; inotify/internal.h */
	struct schedule *schedule;           /* owned; schedule/schedule.h */

	/* cache/ holds new values back from other nodes. locks/ calls `lock_waits` when a thread
	 * waits for a lock or is refused one, because the holder may wait for such a value. */
	size_t n_holds;
	void (*lock_waits)(struct fs *fs, uint32_t tid);
	/* cache/ keeps so many bytes of a removed value, until the kernel forgets its inode. */
	void (*keeps_removed)(struct fs *fs, uint64_t bytes);

	/* For the files of fs/ with these names. */
	struct catch_up *catch_ups; /* utlist; owned */
	uint64_t listing_paused_ns; /* catch_up.c: when listings last had to wait for a turn */
	uint64_t listing_ns;        /* the time that they have taken since */
	struct busy_poll busy_poll;
	struct dues dues; /* the timers of requests, also for the folders */
	struct notifier notifier;
	uint64_t answer_within_ms;          /* the limit of timeout.h; 0: none */
	struct timeout *timeouts;           /* utlist, by listed_ms; borrowed */
	struct took_request *took_requests; /* uthash; under way */
	struct took_request *took_free;

	/* Only for fs.c, mount.c and the answer to INIT in dispatch.c. */
	uv_poll_t poll;
	struct mount_watch *mount_watch; /* owned; NULL: none */
	int handles_open;                /* uv handles; the struct is freed when there are none */
	struct fuse_buf buf;             /* buf.mem: owned */
	size_t buf_bytes;                /* of buf.mem */
	void *init; /* owned: the kernel's INIT request, for the next process */
	size_t init_len;
	int init_rc; /* INIT: 1 not seen, 0 accepted, -errno refused */
	const char *init_lacks;
	bool init_answered;
	bool busy; /* several requests were there at once when that was last looked at */
	unsigned wake_ups;
	void (*closed)(void *ctx);
	void *closed_ctx;
};

static inline struct fs *fs_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

/* For CORE_ACT_AS(). */
static inline struct core_author fs_author(fuse_req_t req)
{
	return (struct core_author){.has_uid = true, .uid = fuse_req_ctx(req)->uid};
}

static inline uint64_t ns_of(struct timespec t)
{
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static inline struct timespec timespec_of(uint64_t ns)
{
	return (struct timespec){(time_t)(ns / 1000000000), (long)(ns % 1000000000)};
}

/* Frees a mount that has no open uv handle. */
void fs_free(struct fs *fs);

/* The mount waits, before it is freed, until this initialised handle is closed with
 * fs_handle_closed(). Sets handle->data to `fs`. */
void fs_add_handle(struct fs *fs, uv_handle_t *handle);
void fs_handle_closed(uv_handle_t *handle);
/* The same of a timer, which is initialised here. */
void fs_add_timer(struct fs *fs, uv_timer_t *timer);

/* The cluster's time, for the times of files. */
struct timespec fs_now(const struct fs *fs);
uint64_t fs_now_ns(const struct fs *fs);

/* task_of() for a thread that asks for a lock or a message. Reports a problem if /proc hides it. */
void fs_caller(struct fs *fs, uint32_t tid, struct core_task *ret_task);

#endif
