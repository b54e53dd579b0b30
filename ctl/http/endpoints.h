/*
 * endpoints.h - the one ordered list of the places to which a process sends its requests.
 *
 * The list has an endpoint for each address of each URL. A try goes to the first endpoint. An
 * endpoint that answers moves to the front, and one that fails moves to the end.
 *
 * Hosts are looked up in the background: at the start, after a failure, and each minute. The last
 * addresses stay while lookups fail. All threads share the list, and a child inherits its order.
 */
#ifndef COORDFS_CTL_HTTP_ENDPOINTS_H
#define COORDFS_CTL_HTTP_ENDPOINTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* It never changes, and stays valid until the process ends. */
struct endpoint {
	const char *url;     /* or the path of a socket. Each endpoint has its own copy */
	const char *address; /* NULL: the URL needs no lookup, or `is_unresolved` */
	bool is_unresolved;  /* it keeps the place of a host whose addresses are not known yet */
	bool has_fallback;   /* the address is of IPv6, and the host also has one of IPv4 */
};

struct endpoints;

bool endpoints_is_url(const char *text);
/* The list for a socket, or for URLs with commas between them. Ends the process if one is no URL.
 */
struct endpoints *endpoints_of(const char *given);
size_t endpoints_count(struct endpoints *list);
/* Waits a moment for a lookup that has just begun. */
const struct endpoint *endpoints_first(struct endpoints *list);

/* Replace an unresolved endpoint by the first one of its host, and wait for the lookup until
 * `end_ms`. Returns 0, -ETIMEDOUT, or -EADDRNOTAVAIL. */
int endpoint_resolve(const struct endpoint **e, uint64_t end_ms);
/* Is this endpoint still in the list, and has its last try succeeded? */
bool endpoint_is_good(const struct endpoint *e);
void endpoint_succeeded(const struct endpoint *e);
void endpoint_failed(const struct endpoint *e);
/* Move an endpoint to the end although it has not failed, so that the next try goes elsewhere. */
void endpoint_pass_over(const struct endpoint *e);

#endif
