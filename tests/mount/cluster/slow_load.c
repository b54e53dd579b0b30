/*
 * slow_load.c - a library for LD_PRELOAD that makes coordd load its snapshot as slowly as a large
 * one.
 *
 * SLOW_LOAD names a file with three numbers of milliseconds: how long the first and the second open
 * of a snapshot take, which are for its check and for its load, and the length of each nap in
 * the second. Between two naps, the thread uses the processor.
 */
#undef _FORTIFY_SOURCE /* its openat() is an inline function */
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void linger(void)
{
	static unsigned opens;
	const char *path = getenv("SLOW_LOAD");
	FILE *f = path != NULL && opens < 2 ? fopen(path, "re") : NULL;
	char text[64] = "", *at = text;
	unsigned long ms[3];

	if (f == NULL) {
		return;
	}
	if (fgets(text, sizeof text, f) != NULL) {
		for (size_t i = 0; i < 3; i++) {
			ms[i] = strtoul(at, &at, 10);
		}
		ms[2] = opens == 0 ? ms[0] : ms[2];
		for (unsigned long slept = 0; slept < ms[opens]; slept += ms[2]) {
			(void)usleep((useconds_t)ms[2] * 1000);
		}
	}
	opens++;
	(void)fclose(f);
}

/* INDEX-TERM */
static bool is_snapshot(const char *name)
{
	return name[strspn(name, "0123456789-")] == '\0' && strchr(name, '-') != NULL;
}

int openat(int dir, const char *name, int flags, ...)
{
	unsigned mode = 0;
	va_list args;

	if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE) {
		va_start(args, flags);
		mode = va_arg(args, unsigned);
		va_end(args);
	}
	if (flags == (O_RDONLY | O_CLOEXEC) && is_snapshot(name) && gettid() == getpid()) {
		linger();
	}
	return (int)syscall(SYS_openat, dir, name, flags, mode);
}
