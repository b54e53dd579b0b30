/*
 * servers.h - the addresses at which a client mount looks for a server.
 *
 * Those that the user has named always stay, because the members' own addresses may not be
 * reachable from here. The others are from the last configuration, and kept in DIR/servers.
 *
 * Each client ranks the addresses by a hash with its own number (rendezvous hashing). The member
 * that ranks first is its home. So clients spread evenly, also over the servers that remain when
 * some are down, without knowing of each other.
 */
#ifndef COORDFS_DAEMON_NET_CLIENTS_SERVERS_H
#define COORDFS_DAEMON_NET_CLIENTS_SERVERS_H

#include "daemon/net/channel/resolver.h"
#include "core/raft/raft.h"

#define SERVERS_MAX (2 * RAFT_SERVERS_MAX)

struct server_addr {
	char addr[RAFT_ADDR_MAX];
	struct resolver *resolver; /* one reference */
	uint64_t rank;             /* the lowest is dialled first */
	uint64_t member;           /* whose own address this is; 0: unknown */
	uint64_t avoided_until_ms;
};

/* The cluster that has last admitted the client. */
struct known_cluster {
	uint64_t id;    /* 0: none */
	uint64_t token; /* with which it did so: another token may be of another cluster */
};

struct servers {
	const char *dir;                    /* borrowed */
	const char *named;                  /* borrowed */
	struct server_addr at[SERVERS_MAX]; /* the named ones first */
	size_t n_named;
	size_t n;
	uint64_t client; /* its number */
	char *learned;   /* owned: the list in DIR/servers */
	struct known_cluster cluster;
};

/* Is this HOST[:PORT], or several with commas between them? */
bool servers_valid(const char *list);
/* `list` must be valid. `dir` NULL: only these addresses, and servers_learn() is not called. */
void servers_init(struct servers *s, const char *dir, const char *list, uint64_t client);
void servers_fini(struct servers *s);
void servers_learn(struct servers *s, const struct raft_config *config);
/* Also keeps it in DIR/cluster, for a next process with the same named servers. */
void servers_set_cluster(struct servers *s, struct known_cluster cluster);
/* For coordctl: the id in DIR/cluster, whatever the named servers were. 0: there is none. */
uint64_t servers_saved_cluster(const char *dir);
/* For coordctl: makes the next process in `dir` begin with its named servers only. */
void servers_forget(const char *dir);
/* Begins a lookup of each name. */
void servers_look_up(struct servers *s);
/* Drops the IP addresses that a former process has left, if any name has got another address since.
 * Returns false while some are left, and a lookup may still show that. */
bool servers_check_inherited(struct servers *s);
/* The server at this address was of no use: others come first for some time. */
void servers_avoid(struct servers *s, const char *addr, uint64_t now_ms);
/* Undoes servers_avoid(). */
void servers_accept(struct servers *s, const char *addr);
bool servers_avoids(const struct server_addr *a, uint64_t now_ms);

/* The results are borrowed until servers_learn(). */
/* Gets all `s->n` addresses: `last`, members, others, and those that are avoided. */
void servers_order(const struct servers *s, const char *last, uint64_t now_ms,
	const struct server_addr *ret_order[SERVERS_MAX]);
/* NULL: no member is known yet. */
const struct server_addr *servers_home(const struct servers *s);

#endif
