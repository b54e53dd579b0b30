/*
 * notifier.h - the thread that tells the kernel to drop what it keeps of an inode.
 *
 * That call returns when no page of the inode is locked, and a page is locked while the kernel
 * waits for its bytes from us: so it cannot be made from the loop. The thread touches nothing but
 * its list of jobs and the session's descriptor.
 */
#ifndef COORDFS_FS_NOTIFIER_H
#define COORDFS_FS_NOTIFIER_H

#define FUSE_USE_VERSION 312

#include <fuse_lowlevel.h>
#include <stdbool.h>
#include <uv.h>

struct fs;

/* Part of what it is about, and stays where it is until it is `done`. */
struct notifier_job {
	fuse_ino_t ino;
	uint64_t grow_to;  /* not 0: also raise the kernel's size to this */
	uint8_t last_byte; /* of the file, with `grow_to` */
	bool missed;       /* result: the kernel does not have the inode, or not yet */
	void (*done)(struct fs *fs, struct notifier_job *job); /* from the loop */
	struct notifier_job *prev, *next;                      /* private */
};

struct notifier {
	struct fs *fs;
	uv_async_t wake;
	uv_thread_t thread;
	uv_mutex_t mutex; /* for all below */
	uv_cond_t cond;
	struct notifier_job *todo; /* utlist, oldest first */
	struct notifier_job *done;
	bool busy;
	bool stopping;
};

/* 0 or -errno; then there is nothing to be closed. */
int notifier_open(struct notifier *n, struct fs *fs);
/* All pages and attributes of job->ino. */
void notifier_push(struct notifier *n, struct notifier_job *job);
/* From the loop: nothing is to be dropped, and nothing will be before the next notifier_push(). */
bool notifier_is_idle(struct notifier *n);
/* What is not done by now never will be. False: the thread still waits for the kernel, which may
 * wait for our answers: ask again after giving some. */
bool notifier_stop(struct notifier *n);
/* After that, or if nothing was pushed. `closed` is called for n->wake. */
void notifier_close(struct notifier *n, uv_close_cb closed);

#endif
