/*
 * reserve.c - DIR/snap-reserve keeps room on the disk for the next snapshot, the node's own or
 * the leader's.
 *
 * On a full disk the snapshot is written over that file, so that no other program can take the room
 * in between. The reserve is resized only while no snapshot is being written.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "daemon/disk/snapshots/internal.h"
#include "include/coordfs/util.h"

#define RESERVE_PATH "../" SNAP_RESERVE /* from the directory of the snapshots */

static uint64_t free_bytes(const struct snap_dir *dir)
{
	struct statvfs st;

	return fstatvfs(dir->fd, &st) == 0 ? (uint64_t)st.f_bavail * st.f_frsize : 0;
}

static uint64_t reserved_bytes(const struct snap_dir *dir)
{
	struct stat st;

	return fstatat(dir->fd, RESERVE_PATH, &st, 0) == 0 ? (uint64_t)st.st_size : 0;
}

/* The node's own snapshot and the leader's may both try to take the reserve. */
int snap_reserve_create(
	struct snap_file *f, const struct snap_dir *dir, const char *name, struct snap_err err)
{
	if (free_bytes(dir) < reserved_bytes(dir) &&
		snap_file_reuse(f, dir, name, RESERVE_PATH, err) == 0) {
		return 0;
	}
	return snap_file_create(f, dir, name, err);
}

/* Errors are ignored: the node asks again, and a snapshot that does not fit is reported. */
static void resize_work(struct snap_job *j)
{
	const struct snap_dir *dir = &j->s->dir;
	const uint64_t has = reserved_bytes(dir);
	const uint64_t wanted = j->s->reserve_bytes;
	int fd;

	if (wanted == 0) {
		(void)unlinkat(dir->fd, RESERVE_PATH, 0);
		return;
	}
	if (wanted == has || (wanted > has && wanted - has > free_bytes(dir))) {
		return;
	}
	fd = openat(dir->fd, RESERVE_PATH, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0) {
		return;
	}
	if (wanted < has || posix_fallocate(fd, 0, (off_t)wanted) != 0) {
		j->error = ftruncate(fd, (off_t)MIN(wanted, has)) < 0 ? -errno : 0;
	}
	(void)close(fd); /* it has no content */
}

static void resize_done(struct snap_job *j)
{
	j->s->own_busy = false;
}

void snapshots_reserve(struct snapshots *s, uint64_t bytes)
{
	if (!s->own_busy && s->owns == NULL && !s->chunk_busy && !snap_quiet(s) &&
		bytes + s->reserve_bytes > 0) {
		s->own_busy = true;
		s->reserve_bytes = bytes;
		snap_job_start(s, &s->reserve_job, resize_work, resize_done);
	}
}
