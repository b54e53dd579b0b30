/*
 * fallback.h - finds out whether a client could move to another server, before it has to.
 *
 * A check connects to the other addresses in turn, until one answers. It ends before the TLS
 * handshake, so it costs one server an accept(2) and a close(2). Servers that are not live are left
 * out: they are a problem of their own.
 */
#ifndef COORDFS_DAEMON_NET_CLIENTS_FALLBACK_H
#define COORDFS_DAEMON_NET_CLIENTS_FALLBACK_H

#include <uv.h>

#include "daemon/net/clients/servers.h"

struct fallback;

typedef bool fallback_live_fn(void *ctx, uint64_t member);

/* `servers` is borrowed for good. `is_live` NULL: nothing is checked. */
struct fallback *fallback_new(
	uv_loop_t *loop, const struct servers *servers, fallback_live_fn *is_live, void *ctx);
void fallback_close(struct fallback *f);
/* This server has admitted the client, at this address. */
void fallback_server_is(struct fallback *f, uint64_t server, const char *addr);
/* Why the client has no other server, borrowed. NULL: it has one, or that is not known. */
const char *fallback_fault(const struct fallback *f);

#endif
