/*
 * servers.h - the addresses at which a client mount looks for a server.
 *
 * Those that the user has named always stay, because the members' own addresses may not be
 * reachable from here. The others are from the last configuration, and kept in DIR/servers.
 */
#ifndef COORDFS_IO_CLIENTS_SERVERS_H
#define COORDFS_IO_CLIENTS_SERVERS_H

#include "core/daemon/io/channel/resolver.h"
#include "core/raft/raft.h"

struct server_addr {
	char addr[RAFT_ADDR_MAX];
	struct resolver *resolver; /* one reference */
};

struct servers {
	const char *dir;                             /* borrowed */
	const char *named;                           /* borrowed */
	struct server_addr at[2 * RAFT_SERVERS_MAX]; /* the named ones first */
	size_t n_named;
	size_t n;
	size_t turn;   /* the place of the one that was dialled last */
	char *learned; /* owned: the list in DIR/servers */
};

/* Is this HOST[:PORT], or several with commas between them? */
bool servers_valid(const char *list);
/* `list` must be valid. */
void servers_init(struct servers *s, const char *dir, const char *list);
void servers_fini(struct servers *s);
void servers_learn(struct servers *s, const struct raft_config *config);
/* Each in turn, from a random one on. Borrowed until servers_learn(). */
const struct server_addr *servers_next(struct servers *s);

#endif
