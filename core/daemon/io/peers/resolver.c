/*
 * resolver.c - looks up the host names of peers: see resolver.h.
 *
 * The threads are not those of libuv, because the end of the process would wait for these.
 */
#include "core/daemon/io/peers/resolver.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>

#include "coordfs/util.h"
#include "core/daemon/io/identity.h"
#include "core/daemon/io/listen.h"

struct resolver {
	char *dir; /* owned; may be NULL */
	char file[32];
	char addr[RAFT_ADDR_MAX];
	char host[RAFT_ADDR_MAX];
	unsigned refs;         /* atomic */
	bool pending;          /* atomic */
	pthread_mutex_t mutex; /* for `known` */
	struct resolved known;
};

/* The file may be of a former address of the peer. */
static void load(struct resolver *r)
{
	size_t len = strlen(r->addr);
	char *text = r->known.text;
	char path[4096];
	FILE *f;

	(void)snprintf(path, sizeof path, "%s/%s", r->dir, r->file);
	f = fopen(path, "re");
	if (f == NULL) {
		return;
	}
	if (fgets(text, sizeof r->known.text, f) == NULL || strncmp(text, r->addr, len) != 0 ||
		text[len] != ':') {
		text[0] = '\0';
	}
	(void)fclose(f); /* only read from */
}

struct resolver *resolver_new(const char *dir, uint64_t id, const char *addr)
{
	struct resolver *r = xcalloc(1, sizeof *r);
	struct in_addr ip;
	const char *port;

	if (addr[0] == '[' || listen_split(addr, r->host, sizeof r->host, &port) < 0 ||
		inet_pton(AF_INET, r->host, &ip) == 1) {
		free(r);
		return NULL;
	}
	(void)pthread_mutex_init(&r->mutex, NULL); /* cannot fail */
	r->refs = 1;
	(void)snprintf(r->addr, sizeof r->addr, "%s", addr);
	(void)snprintf(r->file, sizeof r->file, "address.%" PRIu64, id);
	if (dir != NULL) {
		r->dir = xstrdup(dir);
		load(r);
	}
	return r;
}

void resolver_unref(struct resolver *r)
{
	if (r != NULL && __atomic_sub_fetch(&r->refs, 1, __ATOMIC_ACQ_REL) == 0) {
		(void)pthread_mutex_destroy(&r->mutex); /* cannot fail */
		free(r->dir);
		free(r);
	}
}

static void print(const char *addr, const struct addrinfo *list, struct resolved *ret_found)
{
	char *at = stpcpy(ret_found->text, addr);
	char ip[INET6_ADDRSTRLEN];
	char separator = ':';

	for (; list != NULL && at + sizeof ip + 3 < ret_found->text + sizeof ret_found->text;
		list = list->ai_next) {
		if (getnameinfo(list->ai_addr, list->ai_addrlen, ip, sizeof ip, NULL, 0,
			    NI_NUMERICHOST) == 0) {
			at += sprintf(
				at, list->ai_family == AF_INET6 ? "%c[%s]" : "%c%s", separator, ip);
			separator = ',';
		}
	}
}

/* Only an answer replaces the known addresses: a list of addresses, or that there is no such
 * name. */
static void *look_up(void *arg)
{
	struct resolver *r = arg;
	struct addrinfo *list = NULL;
	struct resolved found = {""};
	int rc = getaddrinfo(r->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
	char err[512];
	bool changed;

	if (rc == 0) {
		print(r->addr, list, &found);
		freeaddrinfo(list);
	}
	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	changed = (rc == 0 || rc == EAI_NONAME) && strcmp(found.text, r->known.text) != 0;
	if (changed) {
		r->known = found;
	}
	(void)pthread_mutex_unlock(&r->mutex);
	if (changed && r->dir != NULL) {
		/* If this fails, the next process waits for its own lookup. */
		(void)identity_store_text(r->dir, r->file, found.text, err, sizeof err);
	}
	__atomic_store_n(&r->pending, false, __ATOMIC_RELEASE);
	resolver_unref(r);
	return NULL;
}

void resolver_start(struct resolver *r)
{
	sigset_t all, before;
	pthread_t thread;

	if (__atomic_exchange_n(&r->pending, true, __ATOMIC_ACQ_REL)) {
		return;
	}
	(void)__atomic_add_fetch(&r->refs, 1, __ATOMIC_RELAXED);
	(void)sigfillset(&all); /* these cannot fail */
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, NULL, look_up, r) == 0) {
		(void)pthread_detach(thread);
	} else { /* the next attempt to connect tries again */
		r->pending = false;
		(void)__atomic_sub_fetch(&r->refs, 1, __ATOMIC_RELAXED);
	}
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

bool resolver_get(struct resolver *r, struct resolved *ret_known)
{
	bool pending = __atomic_load_n(&r->pending, __ATOMIC_ACQUIRE);

	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	*ret_known = r->known;
	(void)pthread_mutex_unlock(&r->mutex);
	return pending;
}
