/*
 * resources.c - tries to start threads, and reads the limits of cgroups.
 */
#include "daemon/server/resources.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/util.h"

#define THREADS 8 /* four of libuv, two of the log, one of the mount, and the guard */

static void *pass_gate(void *gate)
{
	(void)pthread_mutex_lock(gate); /* these cannot fail for a default mutex */
	(void)pthread_mutex_unlock(gate);
	return NULL;
}

bool resources_allow_threads(void)
{
	pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
	pthread_t threads[THREADS];
	size_t started = 0;

	(void)pthread_mutex_lock(&gate);
	while (started < THREADS &&
		pthread_create(&threads[started], NULL, pass_gate, &gate) == 0) {
		started++;
	}
	(void)pthread_mutex_unlock(&gate);
	for (size_t i = 0; i < started; i++) {
		(void)pthread_join(threads[i], NULL); /* it is joinable */
	}
	return started == THREADS;
}

static uint64_t limit_in(const char *top, const char *cgroup, const char *name)
{
	char text[32];

	(void)file_read(
		FORMAT(2 * (size_t)PATH_MAX, "%s%s/%s", top, cgroup, name), text, sizeof text);
	return text[0] >= '0' && text[0] <= '9' ? strtoull(text, NULL, 10) : UINT64_MAX;
}

/* Also finds the limit of a container that has only its own cgroup, at the top. Empties `cgroup`.
 */
static uint64_t lowest_limit(const char *top, char *cgroup, const char *name)
{
	uint64_t lowest = limit_in(top, cgroup, name);

	for (char *slash; (slash = strrchr(cgroup, '/')) != NULL;) {
		uint64_t limit;

		*slash = '\0';
		limit = limit_in(top, cgroup, name);
		lowest = MIN(lowest, limit);
	}
	return lowest;
}

/* The memory controller is in version 2, unless it has a hierarchy of version 1. */
uint64_t resources_memory_limit(void)
{
	CLEANUP(fclosep) FILE *f = fopen("/proc/self/cgroup", "re");
	char line[PATH_MAX], v1[PATH_MAX] = "", v2[PATH_MAX] = "";

	while (f != NULL && fgets(line, sizeof line, f) != NULL) {
		(void)sscanf(line, "%*[0-9]:memory:%4095[^\n]", v1); /* most lines are others */
		(void)sscanf(line, "0::%4095[^\n]", v2);
	}
	return v1[0] != '\0' ? lowest_limit("/sys/fs/cgroup/memory", v1, "memory.limit_in_bytes")
			     : lowest_limit("/sys/fs/cgroup", v2, "memory.max");
}
