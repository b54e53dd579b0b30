/*
 * api.h - the HTTP API: locks, queues and values for programs without a mount.
 *
 * A front-end like fs/: it turns each request into an operation of coordfs/core.h, and the result
 * into a status and a JSON object. It listens on a Unix socket in the node's directory, where
 * each user has the same rights as on the mount, and on a TCP port. That port is separate from the
 * port between nodes, so that clients do not need the cluster's secret. A TCP port that other
 * machines can reach requires a token.
 */
#ifndef COORDFS_API_API_H
#define COORDFS_API_API_H

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "include/coordfs/core.h"
#include "include/coordfs/trace.h"
#include "api/saved.h"
#include "daemon/config/credentials.h"
#include "api/httpd/httpd.h"
#include "common/paths.h"
#include "core/wire.pb-c.h"

#define API_DEFAULT_ADDR "127.0.0.1:8081"

struct api;

struct api_options {
	char *const *argv; /* the command line, for a bug report */
	const char *dir;
	const char *mountpoint; /* NULL: none */
	const char *socket;     /* NULL: API_SOCKET in `dir`, which is otherwise a link to it */
	const char *addr;       /* HOST:PORT; "off": none; NULL: API_DEFAULT_ADDR if it is free */
	struct credentials_files files;  /* borrowed; read again when they change */
	struct credentials *credentials; /* what they have; taken */
	struct httpd_tls tls; /* the node's certificate; borrowed until the next api_set_tls() */
	uint64_t timeo_ms;    /* how long a request may wait for the cluster */
	bool requires_token;  /* at the port, even without a file of tokens */
	bool is_client;       /* a client mount, which has no data to back up */
	bool read_only;       /* the mount is: only privileged users change anything */
	bool survives_kill; /* messages in hand stay if this process is killed and started again */
	struct core *core;
	struct api_journal journal;
	struct tracer trace;
	void *ctx;
	void (*begin)(void *ctx); /* called before each input: updates the core's time */
	const char *(*pod_of)(const struct core_task *task); /* see fs/proc/pod.h */
	/* A process asks for a lock, or is told of its grant. `pid` 0: it is unknown. */
	void (*lock_client)(void *ctx, uint64_t owner, uint32_t pid);
	/* Is `pid` a descendant of that process, which still runs? */
	bool (*descends_from_client)(void *ctx, uint64_t owner, uint32_t pid);
	void (*lock_ended)(void *ctx, uint64_t owner);
	void (*serve_closes)(void *ctx); /* of the mount, if there is one: fs_serve_closes() */
	size_t (*kill_command)(
		uint32_t pid, uint32_t uid, uint64_t seen_ms); /* fs/proc/command.h */
	char *(*store_report)(void *ctx); /* the servers of Redis, as JSON; the caller frees it */
	const Wire__SavedApi *inherited;  /* from the predecessor, borrowed; NULL: nothing */
	/* Replace this process by a new one. `done` is called once, with a text that says why not,
	 * or with NULL just before that happens. */
	void (*restart)(void *ctx, void (*done)(void *arg, const char *refusal), void *arg);
};

/* Returns 0, or a negative errno with one sentence in `err`. */
int api_open(uv_loop_t *loop, const struct api_options *o, struct api **ret_api, char *err,
	size_t err_size);
/* The node has another certificate. */
void api_set_tls(struct api *a, const struct httpd_tls *tls);
/* Call this at the end of each turn of the loop. */
void api_turn(struct api *a);
/* The node is going to stop: tell the clients that have asked for notice. Calls `may_stop` with
 * `ctx` of the options when they have let go or their time is over, perhaps before this returns. */
void api_give_notice(struct api *a, void (*may_stop)(void *ctx));
void api_close(struct api *a, void (*closed)(void *ctx), void *ctx);

/* --- a new process takes over (daemon/supervision/restart.h) ---------------------------------- */

/* While stopped, new requests wait for this process or the next one, as do receipts that other
 * nodes pass on. */
void api_pause(struct api *a, bool stop);
/* Why a new process cannot take over at this moment: a text for people, or NULL. */
const char *api_drain_obstacle(const struct api *a);
/* Writes down the connections for the next process; their descriptors are borrowed. Call this only
 * if there is no obstacle, and free the result with api_free_connections(). */
void api_save_connections(const struct api *a, Wire__SavedApi *ret_w);
void api_free_connections(Wire__SavedApi *w);
/* In the new process, right after api_open(): go on with these connections and their requests. */
void api_adopt_connections(struct api *a, const Wire__SavedApi *w);

#endif
