/*
 * resolver.h - the addresses of a peer's host name, which are known also while the name server is
 * slow or down.
 *
 * Each lookup runs to its end in a thread of its own, for which nothing waits. The last answer is
 * kept in DIR/address.ID for the next process.
 */
#ifndef COORDFS_IO_PEERS_RESOLVER_H
#define COORDFS_IO_PEERS_RESOLVER_H

#include <stdbool.h>
#include <stdint.h>

/* "HOST:PORT:ADDRESS,ADDRESS", as CURLOPT_RESOLVE takes it. Empty: no address is known. */
struct resolved {
	char text[1024]; /* arbitrary; further addresses are left out */
};

struct resolver;

/* `dir` NULL: nothing is kept. Returns NULL if `addr`, a HOST:PORT, needs no lookup. */
struct resolver *resolver_new(const char *dir, uint64_t id, const char *addr);
/* Begins a lookup, unless one is under way. */
void resolver_start(struct resolver *r);
/* Gets the last answer. Returns whether a lookup is under way. */
bool resolver_get(struct resolver *r, struct resolved *ret_known);
/* Accepts NULL. */
void resolver_unref(struct resolver *r);

#endif
