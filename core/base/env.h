/*
 * env.h - everything a node does to the outside world, as function pointers.
 *
 * There are two implementations: the real one (daemon/) and the simulator's (tests/sim/).
 * Each function starts something and returns; the result comes back as an event (core/node/node.h),
 * never from inside the call. Disk functions are executed in order: core/raft/raft.h and
 * daemon/disk/wal/wal.h say what each guarantees.
 */
#ifndef COORDFS_ENV_H
#define COORDFS_ENV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/core.h"
#include "include/coordfs/queue.h"
#include "include/coordfs/trace.h"
#include "core/base/journal.h"
#include "core/raft/raft.h"
#include "core/state/backlog/backlog.h"
#include "core/state/stored.h"

/* The data directory that owns a node id. */
struct node_owner {
	uint64_t id;
	uint8_t uuid[16];
};

/* Why a node has no stream to another one. */
enum peer_fault {
	PEER_WELL,          /* there is one, or the first attempt has not failed yet */
	PEER_NOT_LISTENING, /* its machine refuses the connection */
	PEER_NO_ROUTE,
	PEER_TIMED_OUT,
	PEER_UNKNOWN_NAME,
	PEER_MUTE,         /* it takes the connection, and does not answer */
	PEER_BREAKS_OFF,   /* the connection ends before an answer */
	PEER_OTHER_SECRET, /* of the cluster */
	PEER_NOT_ADMITTED,
	PEER_EXPECTS_MOVE, /* this node has a new address, where no server has reached it yet */
	PEER_OTHER_FORMAT,
	PEER_TLS_POLICY, /* of this machine: it forbids what channels need */
	PEER_NO_NODE,    /* it answers as no node does */
	PEER_LOCAL,      /* of this node itself: it listens where other machines cannot reach it */
	PEER_FORWARDED,  /* there is a stream, but only through a third node */
	PEER_UNDIALABLE, /* there is a stream, but this node could not dial a new one */
	PEER_FAULTS_
};

/* The name of a thing in the store. */
struct store_key {
	uint64_t cluster;
	struct stored_thing thing;
};

/* What is known of the store. core/store/route.h decides what follows for new bytes. */
enum store_state {
	STORE_READY,
	STORE_FULL,
	STORE_AWAY,
	STORE_UNREPLICATED, /* a failover would lose new bytes */
};

struct env {
	void *ctx;
	struct tracer trace;

	/* --- the log's disk queue, in order --- */
	void (*log_append)(void *ctx, uint64_t gen, struct raft_entry *const *entries, size_t n);
	void (*log_truncate)(void *ctx, uint64_t from);
	void (*log_compact)(void *ctx, uint64_t first);
	/* Restart the log after (index, term); node_log_reset() follows. */
	void (*log_reset)(void *ctx, uint64_t index, uint64_t term);
	void (*save_vote)(void *ctx, uint64_t term, uint64_t vote);

	/* Save the owner durably before returning 0. Called once for each founder of the cluster.
	 * Negative errno: it could not be written. */
	int (*save_owner)(void *ctx, const struct node_owner *owner);
	/* Save the list durably before returning 0, in place of the last one (core/node/moves.c).
	 * Negative errno: it could not be written. */
	int (*save_moves)(void *ctx, const struct raft_config *moves);

	/* --- snapshot files --- */
	void (*snap_begin)(
		void *ctx, uint64_t index, uint64_t term, const void *config, size_t config_len);
	/* Right after snap_begin: the snapshot refers to chunk files. It is durable only after all
	 * that was written to them before snap_finish, and snap_read gives it with the chunks. */
	void (*snap_refers)(void *ctx);
	void (*snap_append)(void *ctx, const void *data, size_t len);
	void (*snap_finish)(void *ctx);
	void (*snap_abort)(void *ctx);
	void (*snap_read)(void *ctx, uint64_t to, uint64_t index, uint64_t offset, size_t max);
	void (*snap_receive)(void *ctx, uint64_t from, uint64_t index, uint64_t term,
		uint64_t offset, const void *data, size_t len, bool done);
	/* Pass the next piece of the newest snapshot's payload to `piece`, within the call;
	 * `first`: begin at the start. 1: there is more; 0: that was all; negative errno: the
	 * snapshot is damaged or `piece` failed. No other snapshot becomes the newest meanwhile. */
	int (*snap_load)(void *ctx, bool first,
		int (*piece)(void *arg, const void *data, size_t len), void *arg);

	/* Keep so much room on the disk for the next snapshot, if there is room. May be NULL. */
	void (*snap_reserve)(void *ctx, uint64_t bytes);

	struct backlog_env backlog; /* all NULL: messages stay in memory */

	/* --- the background check, one step at a time; both NULL: there is none --- */
	/* Read these chunks from the disk, past its cache. The list is copied. node_chunk_damaged()
	 * follows for each bad one, and then node_checked(). */
	void (*check_chunks)(void *ctx, const struct chunk_place *places, size_t n);
	/* The same for the next part of the newest snapshot, with node_snap_damaged(). */
	void (*check_snapshot)(void *ctx, bool first);

	/* --- other nodes --- */
	/* Send one whole frame (header and body), which is copied. It may get lost. */
	void (*send)(void *ctx, uint64_t to, const void *frame, size_t len);
	/* Keep streams to these servers and no others; the list may contain this node. Several
	 * may have the same address. */
	void (*peers)(void *ctx, const struct raft_config *config);

	/* For reports: for how long nothing has come from this server. UINT64_MAX: this node has no
	 * connection to it. */
	uint64_t (*silent_ms)(void *ctx, uint64_t id);
	/* For reports: the last failure of the stream to this server, or PEER_LOCAL. */
	enum peer_fault (*fault)(void *ctx, uint64_t id);

	/* --- on a member: the links of its clients, which are reliable until they end --- */
	/* Send one whole frame, which is copied. */
	void (*client_send)(void *ctx, uint64_t client, const void *frame, size_t len);
	/* Bytes that a frame of the ordered lane (core/lane.h) would wait behind. */
	size_t (*client_queued)(void *ctx, uint64_t client);
	/* Tell the client why, and end the link. node_client_down() follows. */
	void (*client_close)(void *ctx, uint64_t client, const char *why);

	/* --- on a client, which has no log, no snapshot files, no streams and no store --- */
	void (*server_send)(void *ctx, const void *frame, size_t len);
	/* End the link, and dial another server. node_server_down() follows. */
	void (*server_leave)(void *ctx, const char *why);
	/* Keep the link, but dial other servers, and change to the first that admits this client:
	 * node_server_down(), node_server_up(). That goes on until the link ends, or until a call
	 * with `why` NULL. `why` is borrowed for good. */
	void (*server_seek)(void *ctx, const char *why);
	/* Why the last link or attempt has failed, as text that is safe to show. Borrowed. */
	const char *(*server_fault)(void *ctx);

	struct journal_env journal;

	/* --- the store (core/store/store.h); all of them NULL: there is none --- */
	/* Store a thing, which is copied. node_store_put_done() follows, however late, when it is
	 * durable, or with ST_NO_SPACE if the store is full, or with ST_BUSY if a replica does
	 * not confirm it. */
	void (*store_put)(
		void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n);
	/* Fetch one part. node_store_got() follows with this request number, when the store can be
	 * reached. */
	void (*store_get)(void *ctx, uint64_t request, const struct store_key *key, uint32_t part);
	/* Ask whether the store has `len` bytes of a part. node_store_checked() follows once, when
	 * the store can be reached. Fetches have other request numbers. */
	void (*store_check)(void *ctx, uint64_t request, const struct store_key *key, uint32_t part,
		uint32_t len);
	/* Cancel a fetch: no answer is needed any more. */
	void (*store_forget)(void *ctx, uint64_t request);
	/* Delete one part, or all. This also ends a put that is under way. The request may get
	 * lost. */
	void (*store_drop)(void *ctx, const struct store_key *key, uint32_t part);
	/* List some of the cluster's things, from the beginning or from where the last answer
	 * ended. node_store_listed() follows, or nothing does. */
	void (*store_list)(void *ctx, uint64_t cluster, bool first);
	/* For reports: why the store cannot be used, as a borrowed text. NULL: it can. */
	const char *(*store_fault)(void *ctx);
	enum store_state (*store_state)(void *ctx); /* NULL: always STORE_READY */
	/* Has a put had to wait for a slow replica lately? NULL: never. */
	bool (*store_lags)(void *ctx);

	/* --- the end --- */
	/* The node cannot go on, because its state machine cannot apply an entry or load a
	 * snapshot: the process must end without writing anything more. */
	void (*fatal)(void *ctx, const char *text);
	/* Called before `fatal`: record durably that this directory must never be started again,
	 * because it has lost state that other nodes rely on. */
	void (*condemn)(void *ctx);
	/* node_shutdown() has finished. */
	void (*stopped)(void *ctx);
};

#endif
