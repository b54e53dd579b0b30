/*
 * addresses.c - replaces a slow or failed lookup by the address that has answered last.
 */
#include "ctl/http/addresses.h"

#include <errno.h>
#include <pthread.h>

#include "include/coordfs/util.h"

struct host {
	char *url;                      /* owned */
	char address[INET6_ADDRSTRLEN]; /* "": none has answered */
	bool skips_lookup;
	struct host *next; /* on `hosts` */
};

static struct host *hosts; /* at most one for each URL of --url */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void lock_hosts(void)
{
	(void)pthread_mutex_lock(&mutex);
}

static void unlock_hosts(void)
{
	(void)pthread_mutex_unlock(&mutex);
}

static void guard_forks(void)
{
	const int rc = pthread_atfork(lock_hosts, unlock_hosts, unlock_hosts);

	NEED_MEMORY(rc == 0);
}

static struct host *host_of(const char *url)
{
	struct host *h;

	for (h = hosts; h != NULL; h = h->next) {
		if (strcmp(h->url, url) == 0) {
			return h;
		}
	}
	h = xmalloc(sizeof *h);
	*h = (struct host){.url = xstrdup(url), .next = hosts};
	hosts = h;
	return h;
}

int addresses_perform(struct transport *transport, struct transfer *t)
{
	static pthread_once_t guarded = PTHREAD_ONCE_INIT;
	struct host *h;
	int rc;

	(void)pthread_once(&guarded, guard_forks); /* cannot fail */
	lock_hosts();
	h = host_of(t->node);
	if (h->skips_lookup) {
		memcpy(t->address, h->address, sizeof t->address);
	}
	unlock_hosts();

	rc = transport->perform(transport, t);

	lock_hosts();
	if (rc == 0 && t->status < 500) {
		memcpy(h->address, t->address, sizeof h->address);
	} else {
		h->skips_lookup = (rc == -ETIMEDOUT || rc == -EADDRNOTAVAIL) && t->in_lookup;
	}
	unlock_hosts();
	return rc;
}
