/*
 * notifier.h - tells the kernel to drop what it keeps of an inode, and sets the inode's size.
 *
 * That call returns when no page of the inode is locked, and a page is locked while the kernel
 * waits for its bytes from us: so it cannot be made from the loop. On most kernels no signal
 * ends that wait, so a thread in it would keep a killed coordd from ending, and the successor that
 * could answer from starting. So a process makes the call. It touches nothing but its list of jobs,
 * the session's descriptor and the mount point. If either coordd or that process is killed, so is
 * the other.
 */
#ifndef COORDFS_FS_BASE_NOTIFIER_H
#define COORDFS_FS_BASE_NOTIFIER_H

#define FUSE_USE_VERSION 312

#include <fuse_lowlevel.h>
#include <stdbool.h>
#include <uv.h>

#include "fs/base/notifier_record.h"

struct fs;

enum notifier_sizing {
	NOTIFIER_KEEP_SIZE,
	NOTIFIER_RAISE_SIZE, /* the kernel's size is not larger: store the last byte */
	NOTIFIER_SET_SIZE,   /* by a lookup: own_stat.h */
};

/* Part of what it is about, and stays where it is until it is `done`. */
struct notifier_job {
	/* If set, the process calls this instead. Where no process can be started, nobody does. */
	void (*run)(struct fs *fs);
	fuse_ino_t ino;
	enum notifier_sizing sizing;
	uint64_t size;
	uint8_t last_byte; /* of the file, for NOTIFIER_RAISE_SIZE */
	bool missed;       /* result: the kernel does not have the inode, or not yet */
	int size_error;    /* result: as of own_stat_check_size() */
	/* For NOTIFIER_SET_SIZE, from the loop: answers the lookup with the inode and `size`. */
	void (*lookup)(struct fs *fs, struct notifier_job *job, fuse_req_t req);
	void (*done)(struct fs *fs, struct notifier_job *job); /* from the loop */
	struct notifier_job *prev, *next;                      /* private */
};

struct notifier {
	struct fs *fs;
	struct notifier_record *record; /* borrowed: in the journal */
	const char *command;            /* the name of the process */
	pid_t parent;                   /* coordd */
	int wake_fd;                    /* an eventfd: a job is done */
	int stop_fd;                    /* an eventfd that ends the wait for the predecessor */
	uv_poll_t wake;
	uv_thread_t thread;
	char name[24];    /* that it looks up in the root: random, and so nobody else's */
	uv_mutex_t mutex; /* for all below */
	uv_cond_t cond;
	struct notifier_job *todo; /* utlist, oldest first */
	struct notifier_job *done;
	struct notifier_job *looks_up; /* its lookup is expected */
	bool busy;
	bool stopping;
};

/* 0 or -errno; then there is nothing to be closed. No job begins while the process in `record`,
 * which is the predecessor's, is left on this mount. */
int notifier_open(
	struct notifier *n, struct fs *fs, struct notifier_record *record, const char *command);
/* All pages and attributes of job->ino. */
void notifier_push(struct notifier *n, struct notifier_job *job);
/* Answers a lookup in the root, if it is the notifier's. */
bool notifier_takes_lookup(struct notifier *n, fuse_req_t req, const char *name);
/* From the loop: nothing is to be dropped, and nothing will be before the next notifier_push(). */
bool notifier_is_idle(struct notifier *n);
/* What is not done by now never will be. False: the notifier still waits for the kernel, which may
 * wait for our answers: ask again after giving some. */
bool notifier_stop(struct notifier *n);
/* After that, or if nothing was pushed. `closed` is called for n->wake. */
void notifier_close(struct notifier *n, uv_close_cb closed);

#endif
