/*
 * needs.h - skips a case that needs something of the kernel or the sandbox, and says what.
 *
 * tests/run.sh reports each skipped case with its reason. Ask before the case starts a process or
 * allocates memory, and ask the system itself, so that a fault of coordfs cannot cause a skip.
 */
#ifndef COORDFS_TESTS_NEEDS_H
#define COORDFS_TESTS_NEEDS_H

#include <fcntl.h>
#include <linux/capability.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NEED_CAPABILITY(name) need(has_capability(name), #name)

static inline void skip_without(const char *what)
{
	print_message("needs %s\n", what);
	skip();
}

static inline void need(bool is_there, const char *what)
{
	if (!is_there) {
		skip_without(what);
	}
}

static inline void need_file(const char *path)
{
	need(access(path, F_OK) == 0, path);
}

static inline void need_pidfd_open(void)
{
	const int fd = (int)syscall(SYS_pidfd_open, getpid(), 0);

	need(fd >= 0, "pidfd_open(2)");
	(void)close(fd);
}

static inline void need_inodes_in_fdinfo(void)
{
	const int dir = open("/proc/self/fdinfo", O_RDONLY | O_CLOEXEC);
	char name[16], text[256] = "";
	int fd;

	(void)snprintf(name, sizeof name, "%d", dir);
	fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
	(void)!read(fd, text, sizeof text - 1); /* after any error, the text stays empty */
	(void)close(fd);
	(void)close(dir);
	need(strstr(text, "\nino:") != NULL, "inodes in /proc/PID/fdinfo");
}

static inline bool has_capability(unsigned capability)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};

	return syscall(SYS_capget, &head, sets) == 0 &&
	       (sets[CAP_TO_INDEX(capability)].permitted & CAP_TO_MASK(capability)) != 0;
}

#endif
