/*
 * space.c - see space.h. A thread of libuv asks the disk, which may hang.
 */
#include "daemon/disk/space.h"

#include "include/coordfs/util.h"

#define EVERY_MS 5000u /* arbitrary */

struct space {
	uv_loop_t *loop; /* borrowed */
	char *dir;       /* owned */
	space_fn *measured;
	void *ctx;
	uv_fs_t request;
	bool busy;
	bool freed; /* by the owner; space_free() is repeated when the disk has answered */
	uint64_t due_ms;
};

struct space *space_new(uv_loop_t *loop, const char *dir, space_fn *measured, void *ctx)
{
	struct space *s = xcalloc(1, sizeof *s);

	s->loop = loop;
	s->dir = xstrdup(dir);
	s->measured = measured;
	s->ctx = ctx;
	s->request.data = s;
	return s;
}

static void on_measured(uv_fs_t *request)
{
	struct space *s = request->data;
	const uv_statfs_t *st = request->ptr;

	s->busy = false;
	if (s->freed) {
		uv_fs_req_cleanup(request);
		space_free(s);
		return;
	}
	if (request->result == 0) { /* else the last figures stay */
		/* A file system without a limit, such as btrfs, reports 0 of 0 inodes. */
		s->measured(s->ctx, st->f_bavail * st->f_bsize, st->f_blocks * st->f_bsize,
			st->f_files != 0 && st->f_ffree == 0);
	}
	uv_fs_req_cleanup(request);
}

void space_tick(struct space *s)
{
	uint64_t now_ms = uv_now(s->loop);

	if (!s->busy && now_ms >= s->due_ms) {
		s->due_ms = now_ms + EVERY_MS;
		s->busy = uv_fs_statfs(s->loop, &s->request, s->dir, on_measured) == 0;
	}
}

void space_free(struct space *s)
{
	if (s == NULL) {
		return;
	}
	s->freed = true;
	if (!s->busy) {
		free(s->dir);
		free(s);
	}
}
