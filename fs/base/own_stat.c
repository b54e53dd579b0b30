/*
 * own_stat.c - see own_stat.h.
 */
#include "fs/base/own_stat.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Shows what the kernel has in the inode, without a request for attributes. */
static int stat_cached(const char *path, struct statx *ret_st)
{
	return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_SYMLINK_NOFOLLOW, STATX_SIZE, ret_st);
}

/* Shares the daemon's memory, so it makes only system calls. It may outlive the daemon, and must
 * not keep the daemon's locks and sockets. */
static _Noreturn __attribute__((noinline)) void child_run(const char *path, uint64_t size)
{
	struct statx st, none;

	if (close_range(0, ~0u, 0) < 0 || stat_cached(path, &st) < 0) {
		_exit(errno);
	}
	(void)stat_cached(path, &none); /* is meant to fail */
	_exit(st.stx_size == size ? 0 : EBUSY);
}

int own_stat_check_size(const char *path, uint64_t size)
{
	int status;
	pid_t pid = vfork(); /* fork(2) would take time for each page of the daemon */

	if (pid == 0) {
		child_run(path, size);
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid) {
		return -errno;
	}
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EBUSY;
}

/* As child_run(). For a name in "system.", the kernel checks no permission. */
static _Noreturn __attribute__((noinline)) void child_lock(const char *path)
{
	struct statx none;

	if (close_range(0, ~0u, 0) == 0) { /* both calls are meant to fail */
		(void)lremovexattr(path, "system.coordfs");
		(void)stat_cached(path, &none);
	}
	_exit(0);
}

void own_stat_lock_inode(const char *path)
{
	pid_t pid = vfork();

	if (pid == 0) {
		child_lock(path);
	}
	if (pid > 0) {
		(void)waitpid(pid, NULL, 0); /* no signal interrupts it */
	}
}
