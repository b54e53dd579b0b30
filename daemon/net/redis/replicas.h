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
 * answers as a master (absent.c).
 */
#ifndef COORDFS_DAEMON_NET_REDIS_REPLICAS_H
#define COORDFS_DAEMON_NET_REDIS_REPLICAS_H

#include "daemon/net/redis/text.h"

#define REPLICA_STUCK_MS 2000 /* a replica reports its offset once a second */
#define REPLICA_DEAD_MS 15000 /* Sentinels demote the old master after about 11 s */
#define REDIS_RUN_ID_BYTES 41 /* names the process of a server; "": unknown */

struct redis_replica {
	char addr[RAFT_ADDR_MAX];           /* several may have the same one, behind NAT */
	uint64_t offset;                    /* that it has confirmed */
	bool listed;                        /* by the master's last answer to ROLE */
	char listed_by[REDIS_RUN_ID_BYTES]; /* the last master that has listed it */
	bool dead;
	uint64_t stuck_ms;  /* since when it is behind and at this offset; 0: it is not */
	uint64_t failed_ms; /* the beginning of REPLICA_DEAD_MS; 0: they do not pass */
	struct redis_replica *next;
};

struct redis_replicas {
	struct redis_replica *all; /* utlist; owned */
	bool recorded;             /* paired.c has written them down */
	/* By the last redis_replicas_update(): */
	uint64_t master_offset;
	size_t needed;      /* how many are not dead */
	uint64_t confirmed; /* the offset that each of these has */
	bool follow;        /* there is one, and none of these fails */
};

struct redis_replica *redis_replicas_add(struct redis_replicas *set, const char *addr);
void redis_replicas_remove(struct redis_replicas *set, struct redis_replica *replica);
/* Take a master's answer to ROLE, which has three elements. true: a replica is dead from now on. */
bool redis_replicas_update(
	struct redis_replicas *set, const redisReply *role, const char *run_id, uint64_t now_ms);
/* The first one that fails, and is not dead yet. NULL: none. */
const struct redis_replica *redis_replicas_failing(
	const struct redis_replicas *set, uint64_t now_ms);
/* The master was not watched for a while, and may be another one: REPLICA_DEAD_MS begin again. */
void redis_replicas_doubt(struct redis_replicas *set);
void redis_replicas_fini(struct redis_replicas *set);

#endif
