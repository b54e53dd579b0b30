/*
 * slow_load.c - a library for LD_PRELOAD that makes coordd start as slowly as with a large state.
 *
 * SLOW_LOAD names a file with four numbers of milliseconds: how long it takes to check the
 * snapshot, to read the log and to load the snapshot, and the length of each nap in these steps.
 * Between two naps, the thread uses the processor. To clock(3), the naps are processor time too.
 */
#undef _FORTIFY_SOURCE /* its openat() and pread() are inline functions */
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
	CHECK,
	LOG,
	LOAD,
	NAP,
	NUMBERS
};

#define PAST_HEADER 4096 /* an offset in a snapshot */

/* Only the main thread uses these. */
static bool is_over[NAP];
static unsigned snapshot_opens;
static unsigned long napped_ms;

static void linger(int step)
{
	const char *path = getenv("SLOW_LOAD");
	FILE *f = path != NULL && !is_over[step] ? fopen(path, "re") : NULL;
	char text[64] = "", *at = text;
	unsigned long ms[NUMBERS];

	is_over[step] = true;
	if (f == NULL) {
		return;
	}
	if (fgets(text, sizeof text, f) != NULL) {
		for (size_t i = 0; i < NUMBERS; i++) {
			ms[i] = strtoul(at, &at, 10);
		}
		for (unsigned long slept = 0; slept < ms[step]; slept += ms[NAP]) {
			(void)usleep((useconds_t)ms[NAP] * 1000);
		}
		napped_ms += ms[step];
	}
	(void)fclose(f);
}

clock_t clock(void)
{
	struct timespec t = {0};

	(void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (t.tv_sec * 1000 + t.tv_nsec / 1000000 + (clock_t)napped_ms) *
	       (CLOCKS_PER_SEC / 1000);
}

ssize_t pread(int fd, void *to, size_t len, off_t offset)
{
	if (gettid() == getpid() && snapshot_opens == 1 && !is_over[LOG] &&
		offset + (off_t)len > PAST_HEADER) {
		linger(CHECK);
	}
	return preadv(fd, &(struct iovec){to, len}, 1, offset);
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
	if (gettid() == getpid() && strcmp(name, "vote") == 0) {
		linger(LOG);
	}
	if (gettid() == getpid() && flags == (O_RDONLY | O_CLOEXEC) && is_snapshot(name) &&
		++snapshot_opens == 2) {
		linger(LOAD);
	}
	return (int)syscall(SYS_openat, dir, name, flags, mode);
}
