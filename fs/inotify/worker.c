/*
 * worker.c - the worker's system calls, and the thread that starts it: see worker.h.
 *
 * The calls would do harm in any other file system. So for each order the worker first opens its
 * private directory, which only the loop can show it, and then follows no link and enters no mount.
 *
 * As in fs/base/notifier.c, the process shares the memory, and the local storage of a thread that
 * only waits for it. It allocates nothing, and takes no mutex.
 */
#include "fs/inotify/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/format.h"
#include "include/coordfs/util.h"

#define STACK_BYTES ((size_t)128 << 10) /* of the process, which needs one order; arbitrary */
#define LOCKS_START ((off_t)1 << 40)    /* beyond the bytes that guards lock */

/* Owned by the thread, which may outlive the mount. */
struct start {
	pid_t parent;
	int socket;
	int journal_fd;
	char mountpoint[PATH_MAX];
};

/* 0: unknown. The call sends no request. */
static uint64_t mount_of(int fd)
{
	struct statx st;

	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, &st) < 0) {
		return 0;
	}
	return (st.stx_mask & STATX_MNT_ID) != 0 ? st.stx_mnt_id : 0;
}

/* As open_inside(), name by name. O_PATH does nothing to a file, so the mount is checked after it.
 * A symbolic link is neither a directory for the next name, nor can it be opened for writing. */
static int walk_inside(int dir, const char *path, int flags)
{
	const uint64_t mount = mount_of(dir);
	char name[NAME_MAX + 1];
	int fd = dir;

	while (*path != '\0') {
		const size_t len = strcspn(path, "/");
		const int parent = fd;

		(void)snprintf(name, sizeof(name), "%.*s", (int)len, path); /* fits */
		path += len + (path[len] == '/');
		fd = openat(parent, name, O_PATH | O_NOFOLLOW);
		if (fd < 0) {
			return -1;
		}
		if (parent != dir) {
			(void)close(parent); /* nothing was written */
		}
		if (mount == 0 || mount_of(fd) != mount) {
			errno = EXDEV;
			return -1;
		}
	}
	return (flags & O_PATH) != 0 ? fd : open(FORMAT(32, "/proc/self/fd/%d", fd), flags);
}

/* Follows no link and enters no mount. Filters of system calls may refuse openat2(2), because they
 * cannot see its flags, as RestrictSUIDSGID= of systemd does. */
static int open_inside(int dir, const char *path, int flags)
{
	const struct open_how how = {.flags = (unsigned)flags,
		.resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
	const int fd = (int)syscall(SYS_openat2, dir, path, &how, sizeof(how));

	return fd < 0 && (errno == ENOSYS || errno == EPERM) ? walk_inside(dir, path, flags) : fd;
}

/* The kernel checks no permission for an attribute in "system.". */
static int raise_attrib(int dir, const char *name)
{
	const int fd = open_inside(dir, name, O_PATH | O_NOFOLLOW);

	return fd < 0 ? -1 : removexattr(FORMAT(32, "/proc/self/fd/%d", fd), "system.coordfs");
}

/* Every other call that raises IN_MODIFY sets the size of the kernel's inode. */
static int raise_modify(int dir, const char *name)
{
	const int fd = open_inside(dir, name, O_WRONLY | O_NONBLOCK);

	return fd < 0 ? -1 : fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 1);
}

/* Newer kernels raise no IN_DELETE_SELF while the inode has another entry. A lookup drops the entry
 * of the target, because the answer is that the name is free. */
static int raise_move(const struct worker_order *o, const int dirs[2])
{
	const int rc = renameat2(dirs[0], o->names[0], dirs[1], o->names[1],
		o->op == CALL_EXCHANGE ? RENAME_EXCHANGE : 0);

	if (rc == 0 && o->drops_target) {
		(void)open_inside(dirs[1], o->names[1], O_PATH | O_NOFOLLOW); /* ENOENT */
	}
	return rc;
}

static int call(const struct worker_order *o, const int dirs[2])
{
	switch (o->op) {
	case CALL_WRITE:
		return raise_modify(dirs[0], o->names[0]);
	case CALL_ATTRIB:
		return raise_attrib(dirs[0], o->names[0]);
	case CALL_MAKE:
		return o->directory ? mkdirat(dirs[0], o->names[0], 0)
				    : mknodat(dirs[0], o->names[0], S_IFREG, 0);
	case CALL_REMOVE:
		return unlinkat(dirs[0], o->names[0], o->directory ? AT_REMOVEDIR : 0);
	case CALL_RENAME:
	case CALL_EXCHANGE:
		return raise_move(o, dirs);
	}
	return 0;
}

/* Leaves descriptors open. */
static int carry_out(const struct worker_order *o, const char *mountpoint)
{
	const int root = open(mountpoint, O_PATH | O_DIRECTORY);
	const int private_dir = open_inside(root, o->private_name, O_PATH | O_DIRECTORY);
	int dirs[2] = {private_dir, private_dir};

	if (private_dir < 0) {
		return WORKER_NO_MOUNT;
	}
	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
		if (o->dirs[i][0] != '\0' &&
			(dirs[i] = open_inside(root, o->dirs[i], O_PATH | O_DIRECTORY)) < 0) {
			return errno;
		}
	}
	return call(o, dirs) < 0 ? errno : 0;
}

static struct flock lock_of(uint32_t pid)
{
	return (struct flock){.l_type = F_WRLCK, .l_start = LOCKS_START + pid, .l_len = pid != 0};
}

bool worker_lives(int journal_fd, uint32_t pid)
{
	struct flock lock = lock_of(pid);

	return fcntl(journal_fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* The socket becomes descriptor 0, and the journal 1. Closing a copy would release the lock. */
static int run_process(void *arg)
{
	const struct start *s = arg;
	const struct flock lock = lock_of((uint32_t)getpid());
	struct worker_order order;

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != s->parent ||
		dup2(s->socket, 0) < 0 || dup2(s->journal_fd, 1) < 0 ||
		close_range(2, ~0u, 0) < 0 || fcntl(1, F_SETLK, &lock) < 0) {
		return 1;
	}
	(void)prctl(PR_SET_NAME, "coordd-inotify"); /* cannot fail, nor can close_range() now */
	while (syscall(SYS_read, 0, &order, sizeof(order)) == sizeof(order)) {
		const int result = carry_out(&order, s->mountpoint);

		(void)close_range(2, ~0u, 0);
		(void)!write(0, &result, sizeof(result)); /* else the next read fails */
	}
	return 0;
}

static void *run_thread(void *arg)
{
	_Alignas(16) char stack[STACK_BYTES];
	struct start *s = arg;
	const pid_t pid = clone(run_process, stack + sizeof(stack), CLONE_VM, s);

	while (pid > 0 && syscall(SYS_wait4, pid, NULL, __WALL, NULL) < 0 && errno == EINTR) {
	}
	(void)close(s->socket); /* tells the loop */
	free(s);
	return NULL;
}

/* No signal handler may run in the process. Only pthread_create() can fail. */
static int start_thread(struct start *s)
{
	pthread_t thread;
	pthread_attr_t attr;
	sigset_t all, before;
	int rc;

	(void)pthread_attr_init(&attr);
	(void)pthread_attr_setstacksize(&attr, 4 * STACK_BYTES);
	(void)pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_BLOCK, &all, &before);
	rc = pthread_create(&thread, &attr, run_thread, s);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	(void)pthread_attr_destroy(&attr);
	return -rc;
}

int worker_start(const char *mountpoint, int journal_fd)
{
	struct start *s;
	int ends[2], rc;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0) {
		return -errno;
	}
	s = xmalloc(sizeof(*s));
	*s = (struct start){.parent = getpid(), .socket = ends[1], .journal_fd = journal_fd};
	(void)snprintf(s->mountpoint, sizeof(s->mountpoint), "%s", mountpoint); /* fits */
	rc = start_thread(s);
	if (rc < 0) {
		(void)close(ends[0]); /* neither was used */
		(void)close(ends[1]);
		free(s);
	}
	return rc < 0 ? rc : ends[0];
}
