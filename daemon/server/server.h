/*
 * server.h - a node in the real world: implements the env of core/base/env.h with a uv loop, the
 * log, snapshot files and peer channels.
 *
 * A turn is one iteration of the loop: each input first calls server_input(), and after all inputs
 * of the iteration the node is flushed once.
 */
#ifndef COORDFS_DAEMON_SERVER_SERVER_H
#define COORDFS_DAEMON_SERVER_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "api/httpd/httpd.h"
#include "daemon/net/redis/tls.h"
#include "core/node/node.h"

struct server;

struct server_options {
	const char *dir;
	uint64_t id; /* 0: taken from the directory, or assigned by the cluster when joining */
	const char *peers;  /* ID=HOST:PORT,… ; first start of a new cluster */
	const char *join;   /* HOST:PORT ; first start of a node that joins */
	bool learner;       /* with `join`: the node is to have no vote */
	bool replace;       /* with `join`: first remove the member that has the address `listen` */
	const char *listen; /* HOST:PORT ; NULL: as in the cluster's configuration */
	const char
		*http; /* HOST:PORT of the HTTP API, for the node's certificate; or "off", NULL */
	const char *http_names; /* HOST,...: more names for that certificate; NULL: none */
	const char *secret_file;
	const char *connect; /* HOST[:PORT],… of servers: this is a client mount; NULL: a member */
	const char *client_token_file; /* NULL: the token is in the environment */
	const char *store;             /* redis://...; NULL: messages are kept in the log */
	bool store_ignored;            /* a client was given --store */
	struct redis_tls_files store_tls;
	const char *store_user;          /* NULL: the default user */
	const char *store_password_file; /* NULL: no authentication */
	struct node_options node;        /* the server fills in id, uuid and seed */
	struct journal_env journal;
	struct predecessor predecessor; /* borrowed during server_open() */
	bool was_sole_voter;            /* server_is_sole_voter() at the predecessor's last turn */
	struct tracer trace;
};

struct server_events {
	void *ctx;
	/* The node cannot continue: end the process now, with `text` as the last line. */
	void (*fatal)(void *ctx, const char *text);
	/* Before `fatal`: no node will run in this directory again. May be NULL. */
	void (*condemned)(void *ctx);
	/* The servers refuse this client from its start: shut down, with `text` as the last line.
	 */
	void (*refused)(void *ctx, const char *text);
	/* The directory is claimed, and not read yet: may set o->predecessor. May be NULL. */
	void (*claimed)(void *ctx, struct server_options *o);
	/* server_shutdown() has ended: close the front-ends, then the server. */
	void (*stopped)(void *ctx);
	/* server_tls() has changed. May be NULL. */
	void (*renewed)(void *ctx);
	/* A turn was flushed. May be NULL. */
	void (*flushed)(void *ctx);
};

/* Reads the directory, joins a cluster if asked to, listens, and starts the node. On error, `err`
 * gets one sentence. */
int server_open(uv_loop_t *loop, const struct server_options *o, const struct server_events *events,
	struct server **ret_server, char *err, size_t err_size);
/* Ends the start, and runs the loop until everything is closed. */
void server_run(struct server *s);

/* The node's certificate, also for the HTTP API. Borrowed until `renewed` has returned. A client
 * mount has none. */
struct httpd_tls server_tls(const struct server *s);
/* The servers of Redis as this node sees them, as JSON. The caller frees it. */
char *server_store_report(const struct server *s);
struct node *server_node(struct server *s);
/* Call before delivering an input from outside: updates the node's time, and returns the node. */
struct node *server_input(struct server *s);
/* Send the answers that are ready now, not at the end of the turn. Returns whether there are
 * commands, which go to the leader at that end. */
bool server_answer(struct server *s);

/* Does this node lead, and has no other node a vote? Then no other node can become the leader
 * before this one has had another turn. */
bool server_is_sole_voter(const struct server *s);
/* Would the next start miss the identity or the log of this node? False on a client mount. */
bool server_data_is_gone(const struct server *s);
/* Why a new process cannot take over at this moment (daemon/supervision/restart.h): a text for
 * people, or NULL. */
const char *server_drain_obstacle(const struct server *s);
/* Why it is of no use to wait for a better moment: a text for people, or NULL. */
const char *server_restart_refusal(struct server *s);

void server_shutdown(struct server *s, uint32_t max_ms);
/* Closes log, files and channels, frees `s`, and then calls `closed`. */
void server_close(struct server *s, void (*closed)(void *ctx), void *ctx);

#endif
