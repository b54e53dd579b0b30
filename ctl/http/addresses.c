/*
 * addresses.c - replaces a slow or failed lookup by the address that has answered last.
 */
#include "ctl/http/addresses.h"

#include <pthread.h>

#include "include/coordfs/util.h"
#include "ctl/ctl.h"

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

static void choose_address(struct transfer *t)
{
	const struct host *h;

	lock_hosts();
	h = host_of(t->node);
	if (h->skips_lookup) {
		memcpy(t->address, h->address, sizeof t->address);
	}
	unlock_hosts();
}

void addresses_note_failure(const struct transfer *t)
{
	lock_hosts();
	host_of(t->node)->skips_lookup = t->in_lookup;
	unlock_hosts();
}

static int try_once(struct transport *transport, struct transfer *t)
{
	const int rc = transport->perform(transport, t);

	if (rc == 0 && t->status < 500) {
		lock_hosts();
		memcpy(host_of(t->node)->address, t->address, sizeof t->address);
		unlock_hosts();
	} else {
		addresses_note_failure(t);
	}
	return rc;
}

int addresses_perform(struct transport *transport, struct transfer *t)
{
	static pthread_once_t guarded = PTHREAD_ONCE_INIT;
	const uint64_t end_ms = ctl_now_ms() + t->limit_ms;
	struct transfer again = *t;
	int first_rc;
	int rc;

	(void)pthread_once(&guarded, guard_forks); /* cannot fail */
	choose_address(t);
	first_rc = try_once(transport, t);
	choose_address(&again);
	if (!t->unsent || strcmp(again.address, t->address) == 0) {
		return first_rc;
	}
	*t = again;
	t->limit_ms = t->limit_ms != 0 ? ctl_left_ms(end_ms) + 1 : 0;
	rc = try_once(transport, t);
	return t->unsent && t->in_lookup ? first_rc : rc; /* an address's error says more */
}
