/*
 * turns.c - a library for LD_PRELOAD that measures the longest turn of a program's uv loop.
 *
 * A turn is the processor time of the loop's thread between two polls. The library keeps the
 * longest one in the file $BENCH_TURNS/PID, as a uint64_t of nanoseconds, which a reader may reset.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#define NEXT(name) (__extension__(__typeof__(&(name))) dlsym(RTLD_NEXT, #name))

static _Thread_local int loop_fd = -1;
static volatile uint64_t *longest_ns;
static uint64_t began_ns; /* 0: the first turn, which starts the program */

static uint64_t cpu_ns(void)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now); /* cannot fail */
	return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static void *map_file(const char *dir)
{
	char path[PATH_MAX];
	void *map = MAP_FAILED;
	int fd;

	(void)snprintf(path, sizeof path, "%s/%d", dir, getpid());
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd >= 0 && ftruncate(fd, sizeof *longest_ns) == 0) {
		map = mmap(NULL, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	}
	if (map == MAP_FAILED) {
		perror(path);
		abort();
	}
	(void)close(fd); /* the mapping stays */
	return map;
}

int uv_run(uv_loop_t *loop, uv_run_mode mode)
{
	const char *dir = getenv("BENCH_TURNS");

	if (dir != NULL && gettid() == getpid()) {
		longest_ns = longest_ns != NULL ? longest_ns : map_file(dir);
		loop_fd = NEXT(uv_backend_fd)(loop);
	}
	return NEXT(uv_run)(loop, mode);
}

static void end_turn(int fd)
{
	if (fd == loop_fd) {
		const uint64_t now_ns = cpu_ns();

		if (began_ns != 0 && now_ns - began_ns > *longest_ns) {
			*longest_ns = now_ns - began_ns;
		}
		began_ns = now_ns;
	}
}

/* libuv calls this one or the next, depending on its version. */
int epoll_wait(int fd, struct epoll_event *events, int max, int timeout)
{
	return epoll_pwait(fd, events, max, timeout, NULL);
}

int epoll_pwait(int fd, struct epoll_event *events, int max, int timeout, const sigset_t *mask)
{
	static __typeof__(&epoll_pwait) _Atomic next;

	if (next == NULL) {
		next = NEXT(epoll_pwait);
	}
	end_turn(fd);
	return next(fd, events, max, timeout, mask);
}
