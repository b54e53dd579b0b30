/*
 * planted_hang.c - a library for LD_PRELOAD that makes coordd's loop wait for an epoll set.
 *
 * PLANTED_HANG names a file with a thread's id and a descriptor. When coordd next opens a file of
 * that thread in /proc, it removes this file, and reads the descriptor's `fdinfo` without end.
 */
#undef _FORTIFY_SOURCE /* its open() is an inline function */
#undef _FILE_OFFSET_BITS
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int real_open(const char *path, int flags, mode_t mode)
{
	return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

static void read_text(const char *path, char text[static 64])
{
	const int fd = real_open(path, O_RDONLY | O_CLOEXEC, 0);

	memset(text, 0, 64);
	if (fd >= 0) {
		(void)!read(fd, text, 63);
		(void)close(fd);
	}
}

static void hang_if_planted(const char *path)
{
	const char *plant = getenv("PLANTED_HANG");
	char text[64], fdinfo[64], *end;
	long tid;

	if (plant == NULL || strncmp(path, "/proc/", strlen("/proc/")) != 0) {
		return;
	}
	read_text(plant, text);
	tid = strtol(text, &end, 10);
	if (tid == 0 || tid != strtol(path + strlen("/proc/"), NULL, 10) || unlink(plant) < 0) {
		return;
	}
	(void)snprintf(fdinfo, sizeof(fdinfo), "/proc/%ld/fdinfo/%ld", tid, strtol(end, NULL, 10));
	for (;;) {
		read_text(fdinfo, text);
		(void)usleep(1000);
	}
}

int open64(const char *path, int flags, ...)
{
	mode_t mode = 0;
	va_list args;

	if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE) {
		va_start(args, flags);
		mode = va_arg(args, mode_t);
		va_end(args);
	}
	hang_if_planted(path);
	return real_open(path, flags, mode);
}
