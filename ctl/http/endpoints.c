/*
 * endpoints.c - keeps the order of the endpoints, and follows the addresses of their hosts.
 */
#include "ctl/http/endpoints.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <strings.h>
#include <utlist.h>

#include "common/lookup.h"
#include "ctl/ctl.h"

#define LOOKUP_EVERY_MS 60000u /* as long as libcurl keeps an address */
/* These two are arbitrary. */
#define LOOKUP_AGAIN_MS 1000u /* from one lookup to the next, after a failure */
#define LOOKUP_BRIEF_MS 200u  /* a request waits so long for newer addresses */

/* One URL. */
struct host {
	struct endpoints *list;
	char *url;          /* owned */
	char *name;         /* owned; NULL: it needs no lookup */
	bool is_pending;    /* a lookup is under way */
	uint64_t began_ms;  /* of the last lookup */
	uint64_t lookup_ms; /* when the next one is due */
	struct host *next;  /* list->hosts */
};

struct entry {
	struct endpoint endpoint;
	struct host *host;
	bool is_gone; /* the host has other addresses now */
	bool is_good;
	struct entry *prev, *next; /* list->entries */
};

struct endpoints {
	char *given;            /* owned */
	struct host *hosts;     /* owned */
	struct entry *entries;  /* owned; each host has one that is not gone */
	struct endpoints *next; /* lists */
};

static struct endpoints *lists;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void lock(void)
{
	(void)pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
	(void)pthread_mutex_unlock(&mutex);
}

/* The threads of the lookups have stayed in the parent. */
static void unlock_in_child(void)
{
	for (const struct endpoints *list = lists; list != NULL; list = list->next) {
		for (struct host *h = list->hosts; h != NULL; h = h->next) {
			if (h->is_pending) {
				h->is_pending = false;
				h->lookup_ms = 0;
			}
		}
	}
	unlock();
}

static void guard_forks(void)
{
	const int rc = pthread_atfork(lock, unlock, unlock_in_child);

	NEED_MEMORY(rc == 0);
}

/* --- entries --------------------------------------------------------------------------- */

static struct entry *entry_of(const struct endpoint *e)
{
	return CONTAINER_OF((uintptr_t)e, struct entry, endpoint);
}

/* `h` NULL: of any host. */
static struct entry *first_of(const struct endpoints *list, const struct host *h)
{
	struct entry *e = list->entries;

	while (e->is_gone || (h != NULL && e->host != h)) {
		e = e->next;
	}
	return e;
}

static struct entry *new_entry(struct host *h)
{
	struct entry *e = xmalloc(sizeof *e);

	*e = (struct entry){.endpoint.url = xstrdup(h->url), .host = h};
	return e;
}

/* NULL: the host has never had this address. */
static struct entry *entry_at(const struct host *h, const char *address)
{
	struct entry *e;

	DL_FOREACH (h->list->entries, e) {
		if (e->host == h && e->endpoint.address != NULL &&
			strcmp(e->endpoint.address, address) == 0) {
			break;
		}
	}
	return e;
}

/* --- lookups --------------------------------------------------------------------------- */

/* Known addresses keep their places. New ones follow the host's first endpoint. */
static void set_addresses(struct host *h, const char *addresses)
{
	CLEANUP(freep) char *text = xstrdup(addresses + 1);
	struct entry *e, *before = first_of(h->list, h);

	DL_FOREACH (h->list->entries, e) {
		e->is_gone |= e->host == h;
	}
	for (char *rest = text; rest != NULL;) {
		const char *address = strsep(&rest, " ");

		e = entry_at(h, address);
		if (e == NULL) {
			e = new_entry(h);
			e->endpoint.address = xstrdup(address);
			e->endpoint.has_fallback =
				strchr(address, ':') != NULL && strchr(addresses, '.') != NULL;
			DL_APPEND_ELEM(h->list->entries, before, e);
			before = e;
		}
		e->is_gone = false;
	}
}

/* lookup_fn */
static void on_found(void *arg, const char *addresses)
{
	struct host *h = arg;

	lock();
	if (addresses[0] != '\0') {
		set_addresses(h, addresses);
	}
	h->is_pending = false;
	unlock();
}

static void look_up_if_due(struct host *h)
{
	if (h->name != NULL && !h->is_pending && ctl_now_ms() >= h->lookup_ms) {
		h->began_ms = ctl_now_ms();
		h->lookup_ms = h->began_ms + LOOKUP_EVERY_MS;
		h->is_pending = lookup_start(h->name, on_found, h);
	}
}

/* It polls, because a condition variable does not survive a fork. */
static void await_lookup(const struct host *h, uint64_t end_ms)
{
	for (int pause_ms = 1; h->is_pending && ctl_now_ms() < end_ms; pause_ms++) {
		unlock();
		(void)poll(NULL, 0, pause_ms);
		lock();
	}
}

int endpoint_resolve(const struct endpoint **e, uint64_t end_ms)
{
	const struct host *h = entry_of(*e)->host;
	int rc = 0;

	if (!(*e)->is_unresolved) {
		return 0;
	}
	lock();
	await_lookup(h, end_ms);
	*e = &first_of(h->list, h)->endpoint;
	if ((*e)->is_unresolved) {
		rc = h->is_pending ? -ETIMEDOUT : -EADDRNOTAVAIL;
	}
	unlock();
	return rc;
}

/* --- the list -------------------------------------------------------------------------- */

bool endpoints_is_url(const char *text)
{
	return strncmp(text, "https://", 8) == 0 || strncmp(text, "http://", 7) == 0;
}

/* The name to look up, which the caller frees. NULL: the host is an address, or a name of the
 * loopback address (RFC 6761), which libcurl knows by itself. */
static char *name_in(const char *url)
{
	CLEANUP(freep) char *authority = xstrdup(strchr(url, '/') + 2);
	const char *dot;
	char *name;

	authority[strcspn(authority, "/?#")] = '\0';
	name = strrchr(authority, '@');
	name = name != NULL ? name + 1 : authority;
	name[strcspn(name, ":[")] = '\0';
	dot = strrchr(name, '.');
	if (name[0] == '\0' || inet_aton(name, &(struct in_addr){0}) != 0 ||
		strcasecmp(dot != NULL ? dot + 1 : name, "localhost") == 0) {
		return NULL;
	}
	return xstrdup(name);
}

static struct endpoints *new_list(const char *given)
{
	CLEANUP(freep) char *text = xstrdup(given);
	struct endpoints *list = xcalloc(1, sizeof *list);
	const bool is_url = endpoints_is_url(given);

	list->given = xstrdup(given);
	for (char *rest = text; rest != NULL;) {
		const char *url = strsep(&rest, is_url ? "," : "");
		struct host *h;
		struct entry *e;

		if (is_url && !endpoints_is_url(url)) {
			ctl_usage("--url: '%s' does not begin with http:// or https://", url);
		}
		h = xmalloc(sizeof *h);
		*h = (struct host){list, xstrdup(url), is_url ? name_in(url) : NULL};
		LL_PREPEND(list->hosts, h);
		e = new_entry(h);
		e->endpoint.is_unresolved = h->name != NULL;
		DL_APPEND(list->entries, e);
	}
	return list;
}

struct endpoints *endpoints_of(const char *given)
{
	static pthread_once_t guarded = PTHREAD_ONCE_INIT;
	struct endpoints *list;

	(void)pthread_once(&guarded, guard_forks); /* cannot fail */
	lock();
	for (list = lists; list != NULL && strcmp(list->given, given) != 0; list = list->next) {
	}
	if (list == NULL) {
		list = new_list(given);
		LL_PREPEND(lists, list);
	}
	unlock();
	return list;
}

size_t endpoints_count(struct endpoints *list)
{
	size_t n = 0;

	lock();
	for (const struct entry *e = list->entries; e != NULL; e = e->next) {
		n += !e->is_gone;
	}
	unlock();
	return n;
}

const struct endpoint *endpoints_first(struct endpoints *list)
{
	const struct entry *e;

	lock();
	for (struct host *h = list->hosts; h != NULL; h = h->next) {
		look_up_if_due(h);
	}
	for (const struct host *h = list->hosts; h != NULL; h = h->next) {
		await_lookup(h, h->began_ms + LOOKUP_BRIEF_MS);
	}
	e = first_of(list, NULL);
	unlock();
	return &e->endpoint;
}

/* --- the order ------------------------------------------------------------------------- */

bool endpoint_is_good(const struct endpoint *e)
{
	bool is_good;

	lock();
	is_good = entry_of(e)->is_good && !entry_of(e)->is_gone;
	unlock();
	return is_good;
}

void endpoint_succeeded(const struct endpoint *e)
{
	struct entry *entry = entry_of(e);

	lock();
	entry->is_good = true;
	DL_DELETE(entry->host->list->entries, entry);
	DL_PREPEND(entry->host->list->entries, entry);
	unlock();
}

void endpoint_pass_over(const struct endpoint *e)
{
	struct entry *entry = entry_of(e);

	lock();
	DL_DELETE(entry->host->list->entries, entry);
	DL_APPEND(entry->host->list->entries, entry);
	unlock();
}

void endpoint_failed(const struct endpoint *e)
{
	struct host *h = entry_of(e)->host;

	endpoint_pass_over(e);
	lock();
	entry_of(e)->is_good = false;
	h->lookup_ms = h->began_ms + LOOKUP_AGAIN_MS;
	unlock();
}
