/*
 * resolver.h - the addresses of a node's host name, which are known also while the name server is
 * slow or down.
 *
 * Each lookup runs to its end in a thread of its own, for which nothing waits. The last addresses
 * that were found stay until others are found, and are kept in DIR/address.ID for the next process.
 */
#ifndef COORDFS_DAEMON_NET_CHANNEL_RESOLVER_H
#define COORDFS_DAEMON_NET_CHANNEL_RESOLVER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

struct resolver;

/* `addr` is a HOST:PORT; a host that is an address needs no lookup. `dir` NULL: nothing is kept. */
struct resolver *resolver_new(const char *dir, uint64_t id, const char *addr);
/* Begins a lookup, unless one is under way. */
void resolver_start(struct resolver *r);
bool resolver_is_busy(struct resolver *r);
/* Gets address `i` of the last answer. false: it has fewer. */
bool resolver_address(struct resolver *r, size_t i, struct sockaddr_storage *ret_addr);
/* Are the addresses those of a former process, which no lookup has confirmed yet? */
bool resolver_is_inherited(struct resolver *r);
/* Were addresses known, and has a lookup found one that was not among them? */
bool resolver_has_changed(struct resolver *r);
/* Drops inherited addresses, also for the next process. */
void resolver_drop_inherited(struct resolver *r);
struct resolver *resolver_ref(struct resolver *r);
/* Accepts NULL. */
void resolver_unref(struct resolver *r);

static inline void resolver_unrefp(struct resolver **r)
{
	resolver_unref(*r);
}

#endif
