/*
 * text.h - the text of Redis' protocol that we write and parse: keys, slots, addresses.
 *
 * Pure. Text from a server is validated: malformed text is refused.
 */
#ifndef COORDFS_DAEMON_NET_REDIS_TEXT_H
#define COORDFS_DAEMON_NET_REDIS_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>

#include "core/base/env.h"

/* coordfs:CLUSTER:INCARNATION:NUMBER, in hexadecimal digits. */
#define REDIS_KEY_MAX 64
#define REDIS_SLOTS 16384u

size_t redis_key_format(const struct store_key *key, char ret_text[REDIS_KEY_MAX]);
/* false: not a key written by coordfs. */
bool redis_key_parse(const char *text, size_t len, struct store_key *ret_key);
/* The hash slot of a key in a Redis Cluster. */
uint16_t redis_slot(const char *key, size_t len);

/* A parsed "MOVED 3999 127.0.0.1:6381": another server has the slot; with ASK instead of MOVED, for
 * the next command only. */
struct redis_redirection {
	bool ask;
	uint16_t slot;
	char addr[RAFT_ADDR_MAX]; /* may lack the host: see redis_addr_complete() */
};

/* false: not a redirection. */
bool redis_redirection_parse(const char *text, struct redis_redirection *ret_redirection);

/* A server that does not know its own outside address sends ":PORT". Complete it with the host of
 * `from`, the server that sent it. false: not an address. */
bool redis_addr_complete(const char *addr, const char *from, char ret_addr[RAFT_ADDR_MAX]);

/* The value of `name` in a list of names and values, which may be NULL; else `otherwise`. */
const char *redis_field(const redisReply *list, const char *name, const char *otherwise);

/* A range of slots and its master. */
struct redis_range {
	uint16_t first;
	uint16_t last;
	char addr[RAFT_ADDR_MAX];
};

/* Parse an element of the reply of `from` to CLUSTER SLOTS: [first, last, master, replicas...].
 * false: malformed. */
bool redis_range_parse(const redisReply *reply, const char *from, struct redis_range *ret_range);

/* Parse the reply to SENTINEL get-master-addr-by-name. false: it has no address. */
bool redis_master_parse(const redisReply *reply, char ret_addr[RAFT_ADDR_MAX]);

/* Parse a replica in a master's reply to ROLE, and return its offset. An address that is not valid
 * becomes "?". */
uint64_t redis_replica_parse(const redisReply *reply, char ret_addr[RAFT_ADDR_MAX]);

/* Parse the value of a field slaveN of INFO replication. true: that replica waits for a full sync
 * or gets one. A client that only fetches a dump has the port 0, and is no replica. */
bool redis_sync_parse(const char *value, char ret_addr[RAFT_ADDR_MAX]);

/* Keep only visible ASCII without double quotes, for reports and the log. */
void redis_make_visible(char *text);

/* The rest of a reply to INFO, from the value of this field on; "": it has no such field. */
const char *redis_info_field(const redisReply *info, const char *name);
/* By this reply to INFO memory, are `bytes` free, or a quarter of maxmemory? */
bool redis_has_room(const redisReply *info, uint64_t bytes);

#define REDIS_SEEDS_MAX 64

struct redis_url {
	bool tls;
	char master[128]; /* the name that the Sentinels have for it; "": there are no Sentinels */
	char user[256];   /* "": none */
	char password[1024]; /* "": none */
	char shown[512];     /* the URL without these two, for messages; may be cut */
};

/* Parse redis://[[USER:]PASSWORD@]SERVERS[/0] or redis+sentinel://[[USER:]PASSWORD@]SERVERS/MASTER,
 * also with rediss. SERVERS is HOST[:PORT][,HOST[:PORT]...]. Then call `each` for every address.
 * Returns their number; 0: malformed. */
size_t redis_url_parse(const char *text, struct redis_url *ret_url,
	void (*each)(void *arg, const char *addr), void *arg);

#endif
