/*
 * ticking_clock.c - a library for LD_PRELOAD: CLOCK_BOOTTIME gains a millisecond at each reading.
 */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	static long long gained_ns;
	const int rc = (int)syscall(SYS_clock_gettime, clock_id, tp);

	if (rc == 0 && clock_id == CLOCK_BOOTTIME) {
		const long long ns = tp->tv_nsec + (gained_ns += 1000000);

		tp->tv_sec += ns / 1000000000;
		tp->tv_nsec = ns % 1000000000;
	}
	return rc;
}
