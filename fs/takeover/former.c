/*
 * former.c - see former.h.
 *
 * A guard hands its descriptors over through its socket (socket.h). A guard of an older release has
 * no socket, nor has one that was started on a full disk: its command line names the descriptors,
 * and pidfd_getfd(2) copies them.
 */
#include "fs/takeover/former.h"

#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "coordfs/clock.h"
#include "coordfs/util.h"
#include "fs/takeover/keeper.h"
#include "fs/proc/proc.h"

/* Of a guard that keeps a mount: see guard.h. */
#define ARGUMENTS 6
#define MOUNT 4
#define LEGACY 5

static int take(int pidfd, const char *number)
{
	return (int)syscall(SYS_pidfd_getfd, pidfd, atoi(number), 0);
}

/* Splits the command line. False: it has another number of arguments. */
static bool split(const char *args, size_t len, const char *ret_argv[ARGUMENTS])
{
	size_t n = 0;

	for (size_t at = 0; at < len; at += strlen(args + at) + 1) {
		if (n == ARGUMENTS) {
			return false;
		}
		ret_argv[n++] = args + at;
	}
	return n == ARGUMENTS;
}

static bool is_of_use(struct journal *l)
{
	const struct journal_head *head = journal_head(l);

	return head->session != 0 && head->lease_end_ms > clock_boot_ms();
}

static struct guard_fds copy_from(const struct core_task *guard)
{
	char args[8192];
	const char *argv[ARGUMENTS];
	ssize_t len = proc_read(guard->pid, "cmdline", args, sizeof(args));
	int pidfd = (int)syscall(SYS_pidfd_open, guard->pid, 0);
	struct guard_fds fds = {-1, -1};

	/* If the guard lives, the pidfd is not that of a later process with its pid. */
	if (pidfd >= 0 && len > 0 && split(args, (size_t)len, argv) && task_lives(guard)) {
		fds = (struct guard_fds){take(pidfd, argv[MOUNT]), take(pidfd, argv[LEGACY])};
	}
	if (pidfd >= 0) {
		(void)close(pidfd); /* only a pidfd */
	}
	return fds;
}

/* Takes both descriptors. */
static struct journal *open_if_of_use(struct guard_fds fds, uint32_t format, int *ret_mount_fd)
{
	struct journal *l = NULL;

	if (fds.journal >= 0 && journal_open(fds.journal, format, &l) == 0 &&
		(fds.mount < 0 || !is_of_use(l))) {
		journal_delete(TAKE(l));
	}
	if (l == NULL && fds.mount >= 0) {
		(void)close(fds.mount); /* a duplicate */
	}
	*ret_mount_fd = fds.mount;
	return l;
}

struct journal *former_find(const char *dir, uint32_t format, int *ret_mount_fd)
{
	struct core_task guards[GUARDS_MAX];
	CLEANUP(freep) char *path = realpath(dir, NULL);
	struct journal *l = NULL;
	struct guard_fds fds;
	size_t n;

	for (unsigned i = 0; l == NULL && i < GUARDS_MAX; i++) {
		if (guard_socket_fetch(dir, i, &fds)) {
			l = open_if_of_use(fds, format, ret_mount_fd);
		}
	}
	n = l == NULL && path != NULL ? guards_of(path, guards) : 0;
	while (l == NULL && n > 0) {
		l = open_if_of_use(copy_from(&guards[--n]), format, ret_mount_fd);
	}
	return l;
}
