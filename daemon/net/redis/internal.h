/*
 * internal.h - what the files of redis/ share.
 */
#ifndef COORDFS_DAEMON_NET_REDIS_INTERNAL_H
#define COORDFS_DAEMON_NET_REDIS_INTERNAL_H

#include <uthash.h>

#include "daemon/net/redis/redis.h"
#include "daemon/net/redis/link.h"
#include "daemon/net/redis/text.h"

/* Trouble that lasts so long is reported. Arbitrary: a failover takes some seconds. */
#define REDIS_DOWN_MS 3000

enum redis_op_state {
	REDIS_OP_WAITS, /* for its server, or until after_ms */
	REDIS_OP_SENT,
	REDIS_OP_COPIES, /* a put that its master has, and its replicas should get */
	REDIS_OP_OVER,   /* a put about to be reported */
	REDIS_OP_STATES_,
};

struct redis_op {
	struct redis *redis;
	enum redis_op_kind kind;
	enum redis_op_state state;
	struct store_key key;
	uint64_t request; /* of a get */
	uint32_t part;
	bool checks;   /* a get that only tells whether the part has `least_len` bytes */
	bool measures; /* it asks with HSTRLEN */
	uint32_t least_len;
	uint16_t slot;
	bool forgotten; /* the result is not wanted any more; in SENT, the reply is still awaited */
	bool busy;      /* a server has answered it with a temporary error, or not at all */
	uint64_t after_ms;  /* WAITS: do not send before */
	uint64_t copy;      /* COPIES: position in the order of puts */
	uint64_t offset;    /* COPIES: a replica with this offset has it; 0: not known yet */
	uint64_t copy_ms;   /* COPIES: since when */
	uint64_t missed_ms; /* of a get: when the server did not have the part; 0: not yet */
	unsigned hops;      /* how many redirections were followed */
	char *command;      /* owned: redisFreeCommand() */
	size_t len;
	uint64_t before;         /* of an answered put: its master wrote it after this offset */
	struct redis_link *link; /* borrowed: SENT, COPIES */
	struct redis_op *prev, *next; /* redis->ops[state] */
	UT_hash_handle hh;            /* redis->puts by key.thing, redis->gets by request */
};

/* The known servers, and which of them has which keys. */
struct redis_map {
	struct redis_link *links; /* utlist; owned */
	size_t n_links;           /* with Sentinels, replicas, and those being closed */
	bool cluster;
	bool known;                  /* of a cluster: the slot map was received */
	struct redis_link **by_slot; /* owned: REDIS_SLOTS entries; NULL: no known server */
	bool asking;
	uint64_t asked_ms;
	uint64_t question; /* number of the last CLUSTER SLOTS: older replies are ignored */
	bool changed;      /* some keys have another server since the last tick */
	bool stale;        /* the map may be outdated: ask again */
};

struct redis {
	uv_loop_t *loop; /* borrowed */
	struct redis_options o;
	struct redis_events events;
	struct redis_link_events link_events;
	struct redis_url url;
	struct redis_trust *trust; /* owned; NULL: no TLS */
	struct redis_map map;
	struct redis_sentinel *sentinels; /* utlist; owned */
	struct redis_link *replica_links; /* utlist; owned */
	struct redis_link_events replica_events;
	struct redis_replicas orphans; /* redis_replica_links_adopt() */
	uv_timer_t tick;
	struct redis_op *ops[REDIS_OP_STATES_]; /* utlists, by state; owned */
	struct redis_op *puts;                  /* uthash */
	struct redis_op *gets;                  /* uthash */
	size_t n_drops;
	uint64_t last_copy;
	uint64_t lags_until_ms; /* redis_lags() */
	uint64_t well_ms;       /* when all masters were last seen to serve */
	bool hides_lengths;     /* a server has refused HSTRLEN since the last new connection */
	bool down;              /* store.down was traced */
	char trouble[256];      /* the last one of any server */
	uint64_t checked_ms;    /* when all servers were last checked */
	struct {
		uint64_t cluster;
		struct redis_link *link; /* borrowed: the server to list next; NULL: none */
		char cursor[32];
	} list;
	void (*closed)(void *ctx);
	void *closed_ctx;
};

/* --- redis/redis.c -------------------------------------------------------------------------- */

/* Is this a master in use whose replicas have not confirmed for `ms`? */
bool redis_is_alone_for(const struct redis *r, const struct redis_link *l, uint64_t ms);

/* --- redis/replica_links.c ------------------------------------------------------------------ */

/* Called whenever r->link_events has changed. */
void redis_replica_links_renew(struct redis *r);
void redis_replica_links_tick(struct redis *r);
void redis_replica_links_check(struct redis *r);
/* The master has no slots any more: one of its replicas may have taken over, and the others should
 * follow that one. */
void redis_replica_links_adopt(struct redis *r, struct redis_link *former_master);
void redis_replica_links_close(struct redis *r);
/* The link to the address of the replica, if it is up; otherwise NULL. */
const struct redis_link *redis_replica_link(
	const struct redis *r, const struct redis_replica *replica);
/* Does a replica of `master` answer as its successor? */
bool redis_replica_is_promoted(const struct redis *r, const struct redis_link *master);

/* --- redis/map.c ---------------------------------------------------------------------------- */

void redis_map_init(struct redis *r);
void redis_map_close(struct redis *r);
void redis_map_tick(struct redis *r);
/* The server that has the slot, if it can take requests now; otherwise NULL. */
struct redis_link *redis_map_find(struct redis *r, uint16_t slot);
/* Apply a redirection that `from` has sent. Returns the new server, which may not be up. */
struct redis_link *redis_map_redirected(
	struct redis *r, const struct redis_link *from, const struct redis_redirection *to);
void redis_map_doubt(struct redis *r);
/* Has the server said after `since_ms` that its cluster is up? true if there is no cluster. If it
 * has not answered since then, it is asked at once, and its answer calls redis_start_waiting(). */
bool redis_map_confirm(struct redis *r, struct redis_link *l, uint64_t since_ms);
/* The next master after `after` (NULL: the first) that can take requests, in the order of
 * addresses; NULL: there is no other. */
struct redis_link *redis_map_next(const struct redis *r, const struct redis_link *after);
void redis_map_check(struct redis *r);
/* Is this a master that takes requests for some keys now? */
bool redis_map_uses(const struct redis *r, const struct redis_link *l);
/* Is this a master, or was it one when it could last be reached? */
bool redis_map_is_master(const struct redis *r, const struct redis_link *l);
/* Can requests for all keys be sent now? */
bool redis_map_is_whole(struct redis *r);
/* The Sentinels name this master, which is not the present one. */
void redis_map_set_master(struct redis *r, const char *addr);
/* Called when a connection is up. */
void redis_map_up(struct redis *r, struct redis_link *l);

/* --- redis/paired.c ------------------------------------------------------------------------- */

/* Set l->paired, and l->replicas if it has none, as they were recorded. */
void redis_paired_load(const struct redis *r, struct redis_link *l);
/* Record both, if they have changed. After a failure, the next call tries again. */
void redis_paired_save(const struct redis *r, struct redis_link *l);

/* --- redis/sentinel.c ----------------------------------------------------------------------- */

void redis_sentinel_add(struct redis *r, const char *addr);
void redis_sentinels_close(struct redis *r);
void redis_sentinels_tick(struct redis *r);
/* NULL: there are not so many. */
const struct redis_link *redis_sentinel_link(const struct redis *r, size_t number);
/* Have enough Sentinels named the master after `since_ms`? true if there are none. Those that have
 * not answered since then are asked at once, and their answers call redis_start_waiting(). */
bool redis_sentinels_confirm(struct redis *r, uint64_t since_ms);
void redis_start_waiting(struct redis *r);

#endif
