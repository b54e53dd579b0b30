/*
 * stuck_mount.c - aborts the connection of a mount, as `umount -f` does: see stuck_mount.h.
 */
#include "daemon/supervision/stuck_mount.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "daemon/server/log.h"
#include "daemon/supervision/journal_file.h"
#include "fs/fs.h"
#include "fs/takeover/guard.h"

/* An ordinary user has only this way, where the file system fusectl is mounted. */
static bool abort_by_fusectl(int root)
{
	CLEANUP(closep) int fd = -1;
	struct statx st;

	if (statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) < 0) {
		return false;
	}
	fd = open(FORMAT(64, "/sys/fs/fuse/connections/%u/abort", st.stx_dev_minor),
		O_WRONLY | O_CLOEXEC);
	return fd >= 0 && write(fd, "1", 1) == 1;
}

/* A process that may have /dev/fuse open; NULL: there is none. */
static const struct notifier_record *left_notifier(const struct journal_head *head)
{
	return notifier_record_lives(&head->notifier) ? &head->notifier
	       : notifier_record_lives(&head->pruner) ? &head->pruner
						      : NULL;
}

const char *stuck_mount_abort_at(const char *mountpoint, const char *dir)
{
	CLEANUP(freep) char *source = realpath(dir, NULL);
	CLEANUP(closep) int root = -1;

	if (source == NULL || !fs_is_mounted(mountpoint, source)) {
		return NULL;
	}
	/* This keeps the mount busy, so that it stays, and hides the bare mount point. */
	root = open(mountpoint, O_PATH | O_CLOEXEC);
	if (abort_by_fusectl(root) || umount2(mountpoint, MNT_FORCE) == 0 || errno == EBUSY) {
		return "none: the mount was aborted";
	}
	return "run `umount -f` on it as root";
}

void stuck_mount_abort(struct journal *j, const char *dir)
{
	const struct notifier_record *r = left_notifier(journal_head(j));
	const struct tracer trace = {.emit = log_event, .max = TRACE_WARN};
	const char *next = r != NULL ? stuck_mount_abort_at(r->mountpoint, dir) : NULL;

	if (next != NULL) {
		TRACE(&trace, TRACE_WARN, "fs.stuck", "path=%s next=\"%s\"", r->mountpoint, next);
	}
}

void stuck_mount_abort_if_abandoned(const char *dir)
{
	struct journal *j = NULL;
	uint64_t until_ms;
	int lock = -1;

	if (journal_file_open(dir, &j) == JOURNAL_FOUND && left_notifier(journal_head(j)) != NULL &&
		guard_decide(journal_head(j), clock_boot_ms(), true, false, &until_ms) ==
			GUARD_END) {
		lock = open(PATH_IN(dir, "lock"), O_RDWR | O_CLOEXEC);
	}
	if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0) {
		stuck_mount_abort(j, dir);
	}
	close_if_open(lock);
	journal_close(j);
}
