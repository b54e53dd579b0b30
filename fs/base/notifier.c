/*
 * notifier.c - see notifier.h.
 */
#include "fs/base/notifier.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/fs_internal.h"
#include "fs/base/own_stat.h"

static struct notifier_job *take_first(struct notifier_job **list)
{
	struct notifier_job *job = *list;

	DL_DELETE(*list, job);
	return job;
}

static struct notifier_job *swap_looks_up(struct notifier *n, struct notifier_job *job)
{
	struct notifier_job *before;

	uv_mutex_lock(&n->mutex);
	before = n->looks_up;
	n->looks_up = job;
	uv_mutex_unlock(&n->mutex);
	return before;
}

static int set_size(struct notifier *n, struct notifier_job *job)
{
	char path[PATH_MAX + sizeof(n->name)];
	int rc;

	(void)snprintf(path, sizeof(path), "%s/%s", n->fs->o.mountpoint, n->name); /* fits */
	(void)swap_looks_up(n, job); /* there was none */
	rc = own_stat_check_size(path, job->size);
	(void)swap_looks_up(n, NULL); /* is still there only after an error */
	return rc;
}

bool notifier_takes_lookup(struct notifier *n, fuse_req_t req, const char *name)
{
	struct notifier_job *job = strcmp(name, n->name) == 0 ? swap_looks_up(n, NULL) : NULL;

	if (job != NULL) {
		job->lookup(n->fs, job, req);
	}
	return job != NULL;
}

/* The kernel cannot ignore a byte that is stored behind the end. */
static void raise_size(struct fuse_session *se, struct notifier_job *job)
{
	struct fuse_bufvec byte = FUSE_BUFVEC_INIT(1);

	byte.buf[0].mem = &job->last_byte;
	/* Both fail only if the kernel has closed the file and forgotten the inode. */
	(void)fuse_lowlevel_notify_store(se, job->ino, (off_t)job->size - 1, &byte, 0);
	(void)fuse_lowlevel_notify_inval_inode(se, job->ino, 0, 0);
}

/* The invalidation comes first: the kernel then ignores all answers with another size. */
static void invalidate(struct notifier *n, struct notifier_job *job)
{
	job->missed = fuse_lowlevel_notify_inval_inode(n->fs->se, job->ino, 0, 0) == -ENOENT;
	job->size_error = 0;
	if (job->sizing == NOTIFIER_RAISE_SIZE) {
		raise_size(n->fs->se, job);
	} else if (job->sizing == NOTIFIER_SET_SIZE) {
		job->size_error = set_size(n, job);
	}
}

static void run(void *arg)
{
	struct notifier *n = arg;
	sigset_t all;

	/* No handler may run in the process of own_stat.c. Neither call can fail. */
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_BLOCK, &all, NULL);
	uv_mutex_lock(&n->mutex);
	while (!n->stopping) {
		struct notifier_job *job;

		if (n->todo == NULL) {
			uv_cond_wait(&n->cond, &n->mutex);
			continue;
		}
		job = take_first(&n->todo);
		n->busy = true;
		uv_mutex_unlock(&n->mutex);
		invalidate(n, job);
		uv_mutex_lock(&n->mutex);
		n->busy = false;
		DL_APPEND(n->done, job);
		(void)uv_async_send(&n->wake); /* fails only for a handle of another kind */
	}
	uv_mutex_unlock(&n->mutex);
}

static void on_wake(uv_async_t *wake)
{
	struct notifier *n = CONTAINER_OF(wake, struct notifier, wake);
	struct fs *fs = n->fs;
	struct notifier_job *done;

	uv_mutex_lock(&n->mutex);
	done = TAKE(n->done);
	uv_mutex_unlock(&n->mutex);
	fs->o.begin(fs->o.ctx);
	while (done != NULL) {
		struct notifier_job *job = take_first(&done);

		job->done(fs, job); /* may push it again */
	}
}

int notifier_open(struct notifier *n, struct fs *fs)
{
	uint64_t random;
	int rc = uv_random(NULL, NULL, &random, sizeof(random), 0, NULL);

	if (rc < 0) {
		return rc;
	}
	(void)snprintf(n->name, sizeof(n->name), ".size-%016" PRIx64, random); /* fits */
	n->fs = fs;
	NEED_MEMORY(uv_mutex_init(&n->mutex) == 0);
	NEED_MEMORY(uv_cond_init(&n->cond) == 0);
	rc = uv_thread_create(&n->thread, run, n); /* it uses `wake` only after a job */
	if (rc == 0) {
		(void)uv_async_init(
			fs->loop, &n->wake, on_wake); /* fails only for a loop's first */
		n->wake.data = fs;
	}
	return rc;
}

void notifier_push(struct notifier *n, struct notifier_job *job)
{
	uv_mutex_lock(&n->mutex);
	DL_APPEND(n->todo, job);
	uv_cond_signal(&n->cond);
	uv_mutex_unlock(&n->mutex);
}

bool notifier_is_idle(struct notifier *n)
{
	bool idle;

	uv_mutex_lock(&n->mutex);
	idle = n->todo == NULL && !n->busy;
	uv_mutex_unlock(&n->mutex);
	return idle;
}

bool notifier_stop(struct notifier *n)
{
	bool idle;

	uv_mutex_lock(&n->mutex);
	n->stopping = true;
	idle = !n->busy;
	uv_cond_signal(&n->cond);
	uv_mutex_unlock(&n->mutex);
	return idle;
}

void notifier_close(struct notifier *n, uv_close_cb closed)
{
	(void)notifier_stop(n);
	(void)uv_thread_join(&n->thread); /* cannot fail: it is ours */
	uv_cond_destroy(&n->cond);
	uv_mutex_destroy(&n->mutex);
	uv_close((uv_handle_t *)&n->wake, closed);
}
