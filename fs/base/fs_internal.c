/*
 * fs_internal.c - what all folders ask of struct fs: callers, the time, and the uv handles that
 * keep the struct alive.
 */
#include "fs/base/fs_internal.h"

#include <time.h>

#include "include/coordfs/cluster_time.h"
#include "include/coordfs/problem.h"
#include "fs/proc/task.h"

void fs_free(struct fs *fs)
{
	took_fini(fs);
	pending_fini(&fs->pending);
	free(fs->init);
	free(fs->lock_state);
	free(fs->queue_state);
	free(fs->cached_state);
	free(fs->report_state);
	free(fs->history_state);
	free(fs->dentries);
	free(fs->inotify);
	free(fs->schedule);
	ids_fini(&fs->inodes);
	ids_fini(&fs->handles);
	free((char *)fs->o.mountpoint);
	free(fs);
}

void fs_caller(struct fs *fs, uint32_t tid, struct core_task *ret_task)
{
	task_of(tid, ret_task);
	if (ret_task->start == 0 && task_is_hidden(tid)) {
		core_kernel_lacks(fs->o.core, PROBLEM_UNSEEN_CALLERS);
	}
}

uint64_t fs_now_ns(const struct fs *fs)
{
	struct timespec wall;

	(void)clock_gettime(CLOCK_REALTIME, &wall); /* cannot fail */
	return ns_of(wall) - (uint64_t)core_time(fs->o.core).ahead_ms * 1000000;
}

struct timespec fs_now(const struct fs *fs)
{
	return timespec_of(fs_now_ns(fs));
}

void fs_add_handle(struct fs *fs, uv_handle_t *handle)
{
	handle->data = fs;
	fs->handles_open++;
}

void fs_add_timer(struct fs *fs, uv_timer_t *timer)
{
	(void)uv_timer_init(fs->loop, timer); /* cannot fail */
	fs_add_handle(fs, (uv_handle_t *)timer);
}

void fs_handle_closed(uv_handle_t *handle)
{
	struct fs *fs = handle->data;
	void (*closed)(void *ctx) = fs->closed;
	void *ctx = fs->closed_ctx;

	if (--fs->handles_open > 0) {
		return;
	}
	fs_free(fs);
	if (closed != NULL) {
		closed(ctx);
	}
}
