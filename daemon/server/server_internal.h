/*
 * server_internal.h - what the files of the server share; see the head of server.c.
 *
 *   server.c       the interface: start and end, turns, input from peers and the store
 *   server_env.c   the env: how the node acts on the world
 *   server_clients.c  the channels of client mounts, on both sides
 *   server_disk.c  opens log and snapshots, and creates the node from them
 */
#ifndef COORDFS_DAEMON_SERVER_SERVER_INTERNAL_H
#define COORDFS_DAEMON_SERVER_SERVER_INTERNAL_H

#include <limits.h>

#include "include/coordfs/due.h"
#include "daemon/disk/changes.h"
#include "daemon/server/commits.h"
#include "daemon/disk/identity.h"
#include "daemon/server/heap.h"
#include "daemon/server/renewer.h"
#include "daemon/server/server.h"

struct server {
	struct server_options o;
	struct server_events events;
	struct env env;
	struct identity identity;
	uv_loop_t *loop;
	uv_timer_t tick;
	uv_check_t after_poll;
	uv_prepare_t before_poll;
	uv_idle_t more; /* active while the node wants another turn without an input */
	struct dues dues;
	uint64_t checked_ms;  /* uv_now() of the last check for problems */
	struct due next_turn; /* see node_next_turn_ms() */
	int open_handles;
	bool marked; /* inputs have come since the last flush */
	bool closing;
	char *secret;           /* owned */
	bool secret_is_wrong;   /* its file is, so `secret` is the former one */
	char rotation[64];      /* the run that may change it: server_rotate.c */
	struct changes changes; /* of the files with the secret and the credentials of the store */
	char listen[RAFT_ADDR_MAX];
	struct wal *wal;
	struct snapshots *snapshots;
	/* Processor time to read both at the start: for the next process, they are in memory. */
	uint64_t read_ms;
	uint64_t read_bytes; /* server_data_bytes() then */
	struct peers
		*peers; /* NULL on a client mount, like `wal`, `snapshots`, `space` and `clients` */
	struct clients *clients;
	struct uplink *uplink; /* NULL on a member */
	char host[HOST_NAME_MAX + 1];
	struct space *space;
	struct redis *redis;  /* NULL: no store is configured */
	char *store_password; /* owned */
	struct node *node;
	struct renewer *renewer; /* NULL from server_run() on, and without a takeover */
	struct heap heap;
	struct commits commits;
	void (*closed)(void *ctx);
	void *closed_ctx;
};

/* Uses what the secret file has now. `arg` is the server. */
void server_read_secret(void *arg);
/* Refuse this directory from now on. The process must end. */
void server_condemn(void *arg);
/* server_rotate.c: answers POST /rotate. */
void server_rotate(struct server *s, struct http_request *r);

/* server_env.c: fills in `env`. */
void server_make_env(struct server *s);

/* server_clients.c */
void server_add_clients_to_env(struct server *s);
void server_open_clients(struct server *s);
/* For a client mount: claims the directory, and finds the client's number. */
int server_open_uplink(struct server *s, char *err, size_t err_size);
void server_close_clients(struct server *s);

/* Messages and values that each process of the node reads at its start. */
uint64_t server_data_bytes(const struct server *s);

/* server_disk.c: opens the snapshots and the log, and creates the node from them. A client mount
 * has neither. */
int server_open_disk(struct server *s, char *err, size_t err_size);

#endif
