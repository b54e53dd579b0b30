/*
 * changes.c - see changes.h.
 */
#include "daemon/disk/changes.h"

#include "include/coordfs/util.h"

#define LOOK_EVERY_MS 1000

static void on_change(uv_fs_poll_t *file, int status, const uv_stat_t *was, const uv_stat_t *is)
{
	struct changes *c = file->data;

	c->changed(c->arg);
}

void changes_watch(struct changes *c, uv_loop_t *loop, const char *const *files, size_t n,
	void (*changed)(void *arg), void *arg)
{
	*c = (struct changes){.changed = changed, .arg = arg};
	ASSERT(n <= CHANGES_FILES_MAX);
	for (size_t i = 0; i < n; i++) {
		if (files[i] != NULL) {
			uv_fs_poll_t *file = &c->files[c->n++];

			(void)uv_fs_poll_init(loop, file); /* cannot fail */
			file->data = c;
			/* Fails only without memory. */
			(void)uv_fs_poll_start(file, on_change, files[i], LOOK_EVERY_MS);
		}
	}
}

static void on_file_closed(uv_handle_t *handle)
{
	struct changes *c = handle->data;

	if (--c->n == 0) {
		c->closed(c->arg);
	}
}

void changes_close(struct changes *c, void (*closed)(void *arg))
{
	c->closed = closed;
	if (c->n == 0) {
		closed(c->arg);
	}
	for (size_t i = 0, n = c->n; i < n; i++) {
		uv_close((uv_handle_t *)&c->files[i], on_file_closed);
	}
}
