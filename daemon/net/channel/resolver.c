/*
 * resolver.c - looks up the host names of nodes: see resolver.h.
 *
 * The threads are not those of libuv, because the end of the process would wait for these.
 */
#include "daemon/net/channel/resolver.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <uv.h>

#include "common/crash_log.h"
#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/util.h"
#include "daemon/disk/identity.h"
#include "daemon/net/listen.h"

/* "HOST:PORT ADDRESS ADDRESS". Empty: no address is known. */
struct resolved {
	char text[1024]; /* arbitrary; further addresses are left out */
};

struct resolver {
	char *dir; /* owned; may be NULL */
	char file[32];
	char addr[RAFT_ADDR_MAX];
	char host[RAFT_ADDR_MAX];
	int port;
	bool numeric;          /* `host` is an address */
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

	if (file_read(PATH_IN(r->dir, r->file), text, sizeof r->known.text) < 0 ||
		strncmp(text, r->addr, len) != 0 || text[len] != ' ') {
		text[0] = '\0';
	}
}

static bool parse(const char *ip, int port, struct sockaddr_storage *ret_addr)
{
	return uv_ip4_addr(ip, port, (struct sockaddr_in *)ret_addr) == 0 ||
	       uv_ip6_addr(ip, port, (struct sockaddr_in6 *)ret_addr) == 0;
}

struct resolver *resolver_new(const char *dir, uint64_t id, const char *addr)
{
	struct resolver *r = xcalloc(1, sizeof *r);
	struct sockaddr_storage ip;
	const char *port = "0";

	(void)listen_split(addr, r->host, sizeof r->host, &port); /* else the name is unknown */
	r->port = (int)strtol(port, NULL, 10);
	r->numeric = parse(r->host, r->port, &ip);
	(void)pthread_mutex_init(&r->mutex, NULL); /* cannot fail */
	r->refs = 1;
	(void)snprintf(r->addr, sizeof r->addr, "%s", addr);
	(void)snprintf(r->file, sizeof r->file, "address.%" PRIu64, id);
	if (r->numeric) {
		(void)snprintf(r->known.text, sizeof r->known.text, "%s %s", r->addr, r->host);
	} else if (dir != NULL) {
		r->dir = xstrdup(dir);
		load(r);
	}
	return r;
}

struct resolver *resolver_ref(struct resolver *r)
{
	(void)__atomic_add_fetch(&r->refs, 1, __ATOMIC_RELAXED);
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

	for (; list != NULL && at + sizeof ip + 3 < ret_found->text + sizeof ret_found->text;
		list = list->ai_next) {
		if (getnameinfo(list->ai_addr, list->ai_addrlen, ip, sizeof ip, NULL, 0,
			    NI_NUMERICHOST) == 0) {
			at += sprintf(at, " %s", ip);
		}
	}
}

/* Only other addresses replace the known ones. EAI_NONAME is no answer: glibc also returns it for a
 * dead name server, if nsswitch.conf has a source after `dns`. */
static void *look_up(void *arg)
{
	CLEANUP(crash_log_leave_thread) struct crash_stack stack;
	struct resolver *r = arg;
	struct addrinfo *list = NULL;
	struct resolved found = {""};
	int rc = getaddrinfo(r->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
	char err[512];
	bool changed;

	crash_log_enter_thread(&stack);
	if (rc == 0) {
		print(r->addr, list, &found);
		freeaddrinfo(list);
	}
	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	changed = rc == 0 && strcmp(found.text, r->known.text) != 0;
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

	if (r->numeric || __atomic_exchange_n(&r->pending, true, __ATOMIC_ACQ_REL)) {
		return;
	}
	(void)sigfillset(&all); /* these cannot fail */
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, NULL, look_up, resolver_ref(r)) == 0) {
		(void)pthread_detach(thread);
	} else { /* the next attempt to connect tries again */
		r->pending = false;
		(void)__atomic_sub_fetch(&r->refs, 1, __ATOMIC_RELAXED);
	}
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

bool resolver_is_busy(struct resolver *r)
{
	return __atomic_load_n(&r->pending, __ATOMIC_ACQUIRE);
}

bool resolver_address(struct resolver *r, size_t i, struct sockaddr_storage *ret_addr)
{
	struct resolved known;
	char *rest = known.text;
	const char *ip = NULL;

	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	known = r->known;
	(void)pthread_mutex_unlock(&r->mutex);
	for (size_t word = 0; word <= i + 1; word++) {
		ip = strsep(&rest, " \n");
	}
	return ip != NULL && parse(ip, r->port, ret_addr);
}
