/*
 * servers.h - the servers of Redis as one node sees them, and the problems that follow.
 *
 * Pure. overview.c fills the table. The report and the problems come from it alone, so they agree.
 */
#ifndef COORDFS_DAEMON_NET_REDIS_SERVERS_H
#define COORDFS_DAEMON_NET_REDIS_SERVERS_H

#include "core/raft/raft.h"
#include "include/coordfs/problem.h"

#define REDIS_TROUBLE_BYTES 152

enum redis_role {
	REDIS_MASTER,
	REDIS_REPLICA,
	REDIS_SENTINEL,
};

enum redis_settings {
	REDIS_SETTINGS_UNKNOWN,
	REDIS_SETTINGS_SAFE,
	REDIS_SETTINGS_UNSAFE, /* a crash loses acknowledged data */
};

/* What a master knows of a replica: see replicas.h. */
enum redis_replica_state {
	REPLICA_FOLLOWS,
	REPLICA_SLOW,
	REPLICA_FAILS,
	REPLICA_DEAD,
};

struct redis_server {
	char addr[RAFT_ADDR_MAX];
	enum redis_role role;
	bool reached;
	char trouble[REDIS_TROUBLE_BYTES]; /* why it is not reached; "": not known yet */
	enum redis_settings settings;
	/* Of a master: */
	bool unreplicated; /* its replicas have not confirmed for a while */
	/* Of a replica: */
	enum redis_replica_state state;
	uint64_t lag_bytes;
	bool may_take_over;
	bool behind; /* it lacks acknowledged puts */
	bool evicts;
};

/* Each replica comes after its master, and before the next one. Zero-initialised is empty. */
struct redis_servers {
	struct redis_server *at; /* owned */
	size_t n;
};

/* The result is valid until the next call. */
struct redis_server *redis_servers_add(
	struct redis_servers *servers, const char *addr, enum redis_role role);
void redis_servers_fini(struct redis_servers *servers);

#define REDIS_PROBLEMS 5

struct redis_problem {
	enum core_problem what;
	char detail[256]; /* "": the servers do not have this problem */
};

struct redis_problems {
	struct redis_problem at[REDIS_PROBLEMS];
};

struct redis_problems redis_servers_problems(const struct redis_servers *servers);
/* The report, as JSON with a newline at the end. The caller frees it. */
char *redis_servers_report(const struct redis_servers *servers);

#endif
