/*
 * resources.c - tries to start threads and to open a file.
 */
#include "daemon/server/resources.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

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

bool resources_allow_descriptor(void)
{
	const int fd = eventfd(0, EFD_CLOEXEC);

	if (fd >= 0) {
		(void)close(fd); /* was not used */
	}
	return fd >= 0;
}
