/*
 * wrong_clock.c - a library for LD_PRELOAD that gives a program a wrong wall clock.
 *
 * WRONG_CLOCK names a symbolic link, whose target is the number of seconds that the clock is ahead.
 * The link is read at each call, so a test can make the clock jump. libfaketime does the same, but
 * hangs in a program with clang's AddressSanitizer. WRONG_UPTIME is the same for CLOCK_MONOTONIC.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static long ahead_s(const char *variable)
{
	const char *link = getenv(variable);
	const int error = errno;
	char text[24] = "";
	long seconds = 0;

	if (link != NULL && syscall(SYS_readlinkat, AT_FDCWD, link, text, sizeof text - 1) > 0) {
		seconds = strtol(text, NULL, 10);
	}
	errno = error;
	return seconds;
}

int clock_gettime(clockid_t id, struct timespec *ret_now)
{
	const long rc = syscall(SYS_clock_gettime, id, ret_now);

	if (rc == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
		ret_now->tv_sec += ahead_s("WRONG_CLOCK");
	} else if (rc == 0 && id == CLOCK_MONOTONIC) {
		ret_now->tv_sec += ahead_s("WRONG_UPTIME");
	}
	return (int)rc;
}

int gettimeofday(struct timeval *ret_now, void *zone)
{
	const long rc = syscall(SYS_gettimeofday, ret_now, zone);

	ret_now->tv_sec += ahead_s("WRONG_CLOCK");
	return (int)rc;
}

time_t time(time_t *ret_now)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
	if (ret_now != NULL) {
		*ret_now = now.tv_sec;
	}
	return now.tv_sec;
}
