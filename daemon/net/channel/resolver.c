/*
 * resolver.c - looks up the host names of nodes: see resolver.h.
 */
#include "daemon/net/channel/resolver.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
#include <uv.h>

#include "common/files.h"
#include "common/format.h"
#include "common/lookup.h"
#include "include/coordfs/util.h"
#include "daemon/disk/identity.h"
#include "daemon/net/listen.h"

/* "HOST:PORT ADDRESS ADDRESS". Empty: no address is known. */
struct resolved {
	char text[RAFT_ADDR_MAX + LOOKUP_TEXT_BYTES];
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
	pthread_mutex_t mutex; /* for the rest */
	struct resolved known;
	bool inherited;
	bool changed;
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
	r->inherited = text[0] != '\0';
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

/* Does `addresses`, as from a lookup, have one that `known` lacks? */
static bool has_new(const struct resolved *known, const char *addresses)
{
	char padded[sizeof known->text + 1];
	size_t len;

	(void)snprintf(padded, sizeof padded, "%s ", known->text);
	for (const char *ip = addresses; *ip != '\0'; ip += len) {
		len = 1 + strcspn(ip + 1, " ");
		if (strstr(padded, FORMAT(INET6_ADDRSTRLEN + 2, "%.*s ", (int)len, ip)) == NULL) {
			return true;
		}
	}
	return false;
}

/* lookup_fn. Only other addresses replace the known ones. */
static void on_found(void *arg, const char *addresses)
{
	struct resolver *r = arg;
	struct resolved found;
	char err[512];
	bool differs;

	(void)snprintf(found.text, sizeof found.text, "%s%s", r->addr, addresses);
	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	differs = addresses[0] != '\0' && strcmp(found.text, r->known.text) != 0;
	if (differs) {
		r->changed |= r->known.text[0] != '\0' && has_new(&r->known, addresses);
		r->known = found;
	}
	r->inherited = r->inherited && addresses[0] == '\0';
	(void)pthread_mutex_unlock(&r->mutex);
	if (differs && r->dir != NULL) {
		/* If this fails, the next process waits for its own lookup. */
		(void)identity_store_text(r->dir, r->file, found.text, err, sizeof err);
	}
	__atomic_store_n(&r->pending, false, __ATOMIC_RELEASE);
	resolver_unref(r);
}

void resolver_start(struct resolver *r)
{
	if (r->numeric || __atomic_exchange_n(&r->pending, true, __ATOMIC_ACQ_REL)) {
		return;
	}
	if (!lookup_start(r->host, on_found, resolver_ref(r))) { /* the next connect tries again */
		r->pending = false;
		(void)__atomic_sub_fetch(&r->refs, 1, __ATOMIC_RELAXED);
	}
}

bool resolver_is_busy(struct resolver *r)
{
	return __atomic_load_n(&r->pending, __ATOMIC_ACQUIRE);
}

static bool read_flag(struct resolver *r, const bool *flag)
{
	bool value;

	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	value = *flag;
	(void)pthread_mutex_unlock(&r->mutex);
	return value;
}

bool resolver_is_inherited(struct resolver *r)
{
	return read_flag(r, &r->inherited);
}

bool resolver_has_changed(struct resolver *r)
{
	return read_flag(r, &r->changed);
}

void resolver_drop_inherited(struct resolver *r)
{
	(void)pthread_mutex_lock(&r->mutex); /* these cannot fail */
	if (r->inherited) {
		r->inherited = false;
		r->known.text[0] = '\0';
		(void)unlink(PATH_IN(r->dir, r->file)); /* it may be missing */
	}
	(void)pthread_mutex_unlock(&r->mutex);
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
