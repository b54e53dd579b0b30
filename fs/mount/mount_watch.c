/*
 * mount_watch.c - looks for the tree in the kernel's table of mounts after that has changed.
 */
#include "fs/mount/mount_watch.h"

#include <fcntl.h>
#include <unistd.h>

#include "include/coordfs/problem.h"
#include "fs/mount/mount.h"

#define CHECK_MS 1000u /* arbitrary: with containers, the table is long and changes often */

struct mount_watch {
	struct fs *fs; /* borrowed */
	int fd;
	uv_poll_t poll;
	struct due check;
	bool pending; /* `check` is set */
};

static void on_due(struct due *d)
{
	struct mount_watch *w = CONTAINER_OF(d, struct mount_watch, check);
	struct fs *fs = w->fs;

	if (mount_device(fs) != 0) {
		w->pending = false;
		return;
	}
	fs->o.begin(fs->o.ctx);
	core_problem_occurred(fs->o.core, PROBLEM_MOUNT_MOVED, fs->o.mountpoint);
	due_set(&fs->dues, d, CHECK_MS, on_due);
}

static void on_changed(uv_poll_t *poll, int status, int events)
{
	struct mount_watch *w = poll->data;

	if (!w->pending) {
		w->pending = true;
		due_set(&w->fs->dues, &w->check, CHECK_MS, on_due);
	}
}

struct mount_watch *mount_watch_open(struct fs *fs)
{
	const int fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
	struct mount_watch *w;

	if (fd < 0) {
		return NULL;
	}
	w = xmalloc(sizeof *w);
	*w = (struct mount_watch){.fs = fs, .fd = fd};
	if (uv_poll_init(fs->loop, &w->poll, fd) < 0) {
		(void)close(fd); /* was never used */
		free(w);
		return NULL;
	}
	w->poll.data = w;
	(void)uv_poll_start(
		&w->poll, UV_PRIORITIZED, on_changed); /* its only handle: cannot fail */
	on_changed(&w->poll, 0, 0); /* the predecessor may have lost the mount point */
	return w;
}

static void on_closed(uv_handle_t *handle)
{
	struct mount_watch *w = handle->data;

	(void)close(w->fd); /* only polled */
	free(w);
}

void mount_watch_close(struct mount_watch *w)
{
	if (w != NULL) {
		due_clear(&w->fs->dues, &w->check);
		uv_close((uv_handle_t *)&w->poll, on_closed);
	}
}
