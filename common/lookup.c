/*
 * lookup.c - the thread that calls getaddrinfo(3).
 */
#include "common/lookup.h"

#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "common/crash_log.h"

struct lookup {
	const char *host; /* borrowed */
	lookup_fn *done;
	void *arg;
};

static void print(const struct addrinfo *list, char ret_text[LOOKUP_TEXT_BYTES])
{
	char ip[INET6_ADDRSTRLEN];

	for (size_t len = 0; list != NULL && len + sizeof ip < LOOKUP_TEXT_BYTES;
		list = list->ai_next) {
		if (getnameinfo(list->ai_addr, list->ai_addrlen, ip, sizeof ip, NULL, 0,
			    NI_NUMERICHOST) == 0) {
			len += (size_t)sprintf(ret_text + len, " %s", ip);
		}
	}
}

static void *look_up(void *arg)
{
	CLEANUP(crash_log_leave_thread) struct crash_stack stack;
	const struct lookup l = *(struct lookup *)arg;
	struct addrinfo *list = NULL;
	char text[LOOKUP_TEXT_BYTES] = "";

	crash_log_enter_thread(&stack);
	free(arg);
	if (getaddrinfo(l.host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list) == 0) {
		print(list, text);
		freeaddrinfo(list);
	}
	l.done(l.arg, text);
	return NULL;
}

bool lookup_start(const char *host, lookup_fn *done, void *arg)
{
	struct lookup *l = xmalloc(sizeof *l);
	sigset_t all, before;
	pthread_t thread;
	bool started;

	*l = (struct lookup){host, done, arg};
	(void)sigfillset(&all); /* these cannot fail */
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	started = pthread_create(&thread, NULL, look_up, l) == 0;
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (started) {
		(void)pthread_detach(thread);
	} else {
		free(l);
	}
	return started;
}
