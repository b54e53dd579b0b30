/*
 * replicas.h - the replicas of one master that may take over, and so must have each put.
 *
 * Pure. To its master, a promoted replica looks like a dead one, and the other replicas go on
 * confirming. So a replica that fails still counts, for longer than a failover takes.
 *
 *   follows --unlisted, or stuck for REPLICA_STUCK_MS--> fails --REPLICA_DEAD_MS--> dead
 *      ^                                                   |                         |
 *      +--------------------- makes progress --------------+-------------------------+
 *
 * REPLICA_DEAD_MS pass only while another replica follows, and begin again whenever the replica
 * answers as a master (replica_links.c).
 *
 * Puts do not wait for a dead replica, so it falls behind, and can still be promoted. It is
 * remembered until nothing has been seen of it for REPLICA_FORGET_MS.
 *
 * While the Sentinels do not confirm the master, they may have promoted any replica that the node
 * cannot reach. So no replica dies or is forgotten, and a dead one holds up puts as if it failed.
 * The same holds while the node reaches fewer than half of the masters of a Redis Cluster.
 *
 * ROLE lists a replica only after its full sync. One that is known earlier begins as dead.
 *
 * A master lists connections by their addresses. Those that lead to one run_id are one replica.
 */
#ifndef COORDFS_DAEMON_NET_REDIS_REPLICAS_H
#define COORDFS_DAEMON_NET_REDIS_REPLICAS_H

#include "daemon/net/redis/servers.h"
#include "daemon/net/redis/text.h"

#define REPLICA_STUCK_MS 2000 /* a replica reports its offset once a second */
#define REPLICA_DEAD_MS 15000 /* Sentinels demote the old master after about 11 s */
/* By default, Sentinels promote no replica that has been disconnected for 5 minutes. */
#define REPLICA_FORGET_MS 600000
#define REDIS_RUN_ID_BYTES 41 /* names the process of a server; "": unknown */

struct redis_stream_id {
	char text[41]; /* padded with zeros; "": unknown */
};

struct redis_replica {
	char addr[RAFT_ADDR_MAX];           /* several may have the same one, behind NAT */
	uint64_t offset;                    /* that it has confirmed */
	bool listed;                        /* by the master's last answer to ROLE */
	char listed_by[REDIS_RUN_ID_BYTES]; /* the last master that has listed it */
	bool dead;
	bool joins;         /* it is dead only because this master has not listed it yet */
	bool adopted;       /* its master has lost its slots, and it was handed on */
	uint64_t stuck_ms;  /* since when it is behind and at this offset; 0: it is not */
	uint64_t failed_ms; /* the beginning of REPLICA_DEAD_MS; 0: they do not pass */
	uint64_t seen_ms;   /* when it was last listed, or was looking for its master */
	uint64_t slow_until_ms;
	uint64_t lacks_ms; /* since when it lacks set->acked; 0: it does not */
	bool behind;       /* it lacks acknowledged puts, and is not just connecting */
	uint64_t missed;   /* if so: one of them comes after this offset; 0: not known */
	struct redis_stream_id stream; /* of an orphan: that of its former master */
	/* By its own word (replica_links.c): */
	char run_id[REDIS_RUN_ID_BYTES];
	bool is_sure; /* when it was last listed, no other listed address has led to that run_id */
	bool reached;
	char trouble[REDIS_TROUBLE_BYTES]; /* why it is not reached; "": not known yet */
	bool has_answered;                 /* at any time */
	bool told;                         /* its trouble was traced */
	bool barred;                       /* its settings keep it from taking over */
	bool gone;                         /* it is shut down, or follows another master */
	uint64_t read_offset;
	struct redis_replica *next;
};

struct redis_replicas {
	struct redis_replica *all; /* utlist; owned */
	bool recorded;             /* paired.c has written them down */
	uint64_t acked;            /* the last acknowledged put comes after this offset */
	bool unconfirmed;          /* the master may be cut off (sentinel.c, map.c) */
	/* By the last redis_replicas_update(): */
	uint64_t master_offset;
	size_t needed;      /* how many are not dead */
	uint64_t confirmed; /* the offset that each of these has */
	bool follow;        /* there is one, none of these fails, and the others may be left out */
};

/* Are both known, and the same? */
bool redis_stream_is(const struct redis_stream_id *a, const struct redis_stream_id *b);

struct redis_replica *redis_replicas_add(struct redis_replicas *set, const char *addr);
void redis_replicas_remove(struct redis_replicas *set, struct redis_replica *replica);
/* Take a master's answer to ROLE, which has three elements. true: a replica is dead from now on. */
bool redis_replicas_update(
	struct redis_replicas *set, const redisReply *role, const char *run_id, uint64_t now_ms);
/* Add a replica that is meant to follow the master, and may lack acknowledged puts.
 * Unless ROLE lists it within REPLICA_DEAD_MS, it is behind. NULL: the address is known already. */
struct redis_replica *redis_replicas_expect(
	struct redis_replicas *set, const char *addr, uint64_t now_ms);
/* The master has begun a full sync of the replica, or is about to. */
void redis_replicas_note_sync(
	struct redis_replicas *set, const char *addr, const char *run_id, uint64_t now_ms);
/* A put that comes after `before` is acknowledged: all replicas have it, except the dead ones. */
void redis_replicas_note_put(struct redis_replicas *set, uint64_t before);
/* A put has waited long for the replicas to reach `offset`. */
void redis_replicas_note_slow(struct redis_replicas *set, uint64_t offset, uint64_t now_ms);
/* The replica says that it has received the stream up to `read_offset`. */
void redis_replica_note_read(struct redis_replica *replica, uint64_t read_offset);
/* A dead replica was promoted: it fails, so that no more puts are acknowledged without it. */
void redis_replicas_revive(struct redis_replicas *set, struct redis_replica *replica);
enum redis_replica_state redis_replica_state(const struct redis_replica *replica, uint64_t now_ms);
/* Does the master list another replica with this address? */
bool redis_replica_has_twin(const struct redis_replicas *set, const struct redis_replica *replica);
/* The address of the replica leads to the server with this run_id. */
void redis_replicas_identify(
	struct redis_replicas *set, struct redis_replica *replica, const char *run_id);
/* Is this a dead connection of a replica for which another entry stands? */
bool redis_replica_is_double(const struct redis_replicas *set, const struct redis_replica *replica);
/* The master was not watched for a while, and may be another one: REPLICA_DEAD_MS begin again. */
void redis_replicas_doubt(struct redis_replicas *set);
void redis_replicas_fini(struct redis_replicas *set);

#endif
