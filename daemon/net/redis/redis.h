/*
 * redis.h - the store (core/store/store.h) in a Redis server, or in a Redis Cluster.
 *
 * A thing is a hash, and each of its parts is a field: parts can be dropped one by one, and Redis
 * deletes the hash with its last field. Each request is repeated until it is answered, over any
 * number of connections, servers and failovers. That is safe because a thing never changes and its
 * key is never used again.
 *
 * A put is answered when its server has it on disk (appendfsync always: Redis answers after the
 * sync) and each replica that may take over has it too. The put waits while they make progress.
 * While one of them does not, it may have taken over, and puts fail with ST_BUSY.
 *
 *   redis.c        requests, until they are answered
 *   redis/map.c    which server has which keys
 *   redis/sentinel.c  which server is the master, by the word of Sentinels
 *   redis/replicas.c  which replicas must have a put
 *   redis/replica_links.c  the settings of the replicas, and whether one was promoted
 *   redis/overview.c, servers.c  the table of all servers, and the problems that follow from it
 *   redis/paired.c the replicas, across restarts
 *   redis/link.c   one connection
 *   redis/tls.c    its encryption
 *   redis/text.c   keys, slots, addresses
 */
#ifndef COORDFS_DAEMON_NET_REDIS_REDIS_H
#define COORDFS_DAEMON_NET_REDIS_REDIS_H

#include <uv.h>

#include "core/base/env.h"
#include "daemon/net/redis/servers.h"
#include "daemon/net/redis/tls.h"

struct redis;

struct redis_options {
	const char *url;            /* accepted by redis_url_parse(); borrowed */
	const char *dir;            /* the node's directory; borrowed */
	const char *user;           /* borrowed; NULL: that of the URL, or the default user */
	const char *password;       /* borrowed; NULL: that of the URL, or none */
	struct redis_tls_files tls; /* for rediss:// */
	struct tracer trace;
};

/* Each leads to the function of node.h with the same meaning, such as node_store_put_done(). */
struct redis_events {
	void *ctx;
	void (*put)(void *ctx, const struct stored_thing *thing, enum status st);
	void (*got)(void *ctx, uint64_t request, const void *data, size_t len);
	void (*checked)(void *ctx, uint64_t request, bool found);
	void (*changed)(void *ctx);
	void (*listed)(void *ctx, const struct stored_thing *things, size_t n, bool more);
};

struct redis *redis_open(
	uv_loop_t *loop, const struct redis_options *o, const struct redis_events *events);
/* New connections use `password`, which is borrowed, and what the files of TLS have now. false:
 * nothing has changed, and `err` gets one sentence. */
bool redis_renew(struct redis *r, const char *password, char *err, size_t err_size);
/* Drops all requests, closes the connections, and then calls `closed`. */
void redis_close(struct redis *r, void (*closed)(void *ctx), void *ctx);

/* See the store functions of struct env. */
void redis_put(
	struct redis *r, const struct store_key *key, const struct core_bytes *parts, size_t n);
void redis_get(struct redis *r, uint64_t request, const struct store_key *key, uint32_t part);
void redis_check(struct redis *r, uint64_t request, const struct store_key *key, uint32_t part,
	uint32_t len);
void redis_forget(struct redis *r, uint64_t request);
void redis_drop(struct redis *r, const struct store_key *key, uint32_t part);
void redis_list(struct redis *r, uint64_t cluster, bool first);
const char *redis_fault(const struct redis *r);
enum store_state redis_state(const struct redis *r);
bool redis_lags(const struct redis *r);
/* The servers as this node sees them now. The caller finishes the table. */
struct redis_servers redis_overview(const struct redis *r);
/* See redis_trust_end(). */
uint64_t redis_certificate_end(const struct redis *r);

#endif
