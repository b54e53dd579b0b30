/*
 * changes.h - notices changes of files that were read at the start, such as secrets.
 *
 * The files are looked at every second. This also notices files that are replaced, and files on
 * network file systems, as inotify(7) does not.
 */
#ifndef COORDFS_DAEMON_DISK_CHANGES_H
#define COORDFS_DAEMON_DISK_CHANGES_H

#include <stddef.h>
#include <uv.h>

#define CHANGES_FILES_MAX 5

struct changes {
	uv_fs_poll_t files[CHANGES_FILES_MAX];
	size_t n;
	void (*changed)(void *arg);
	void (*closed)(void *arg);
	void *arg;
};

/* `files` has CHANGES_FILES_MAX names or fewer; those that are NULL are left out. `changed` is
 * called for each change. */
void changes_watch(struct changes *c, uv_loop_t *loop, const char *const *files, size_t n,
	void (*changed)(void *arg), void *arg);
/* `closed` gets the same `arg`, maybe during this call. */
void changes_close(struct changes *c, void (*closed)(void *arg));

#endif
