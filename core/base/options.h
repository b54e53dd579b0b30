/*
 * options.h - the options and the saved data with which a node starts.
 */
#ifndef COORDFS_OPTIONS_H
#define COORDFS_OPTIONS_H

#include "include/coordfs/took.h"
#include "core/base/env.h"
#include "core/raft/raft.h"
#include "core/state/state.h"

/* The treatment of a lock request that would close a cycle of waits. */
enum deadlock_mode {
	DEADLOCK_ERROR,  /* answer ST_DEADLOCK; an event reports the cycle */
	DEADLOCK_REPORT, /* let the request wait; an event reports the cycle */
	DEADLOCK_OFF,    /* do not look for cycles */
};

struct node_options {
	struct raft_options raft; /* id, seed, timeouts */
	bool client;              /* a client mount (core/node/client.c); its id is no member's */
	enum deadlock_mode deadlock;
	struct state_limits limits;
	uint8_t uuid[16];            /* of the data directory */
	uint32_t ttl_ms;             /* of the session */
	uint32_t timeo_ms;           /* time limit of operations that have one */
	uint64_t snapshot_log_bytes; /* take a snapshot when the log in memory is larger */
	size_t snapshot_slice_bytes; /* written per turn while taking one; default 8 KiB */
	uint64_t work_slice;         /* steps of a turn (state/work.h); default 262,144 */
	size_t costly_names;         /* a command on more names needs the permit; default 64 */
	bool delegation;             /* ask for delegations of locks (delegation.c) */
	size_t delegations_idle_max; /* free locks that stay delegated; default 65536 */
	uint32_t delegation_idle_ms; /* and for how long at most; default 10000 */
	uint32_t voters_wanted;  /* learners are promoted while there are fewer voters; default 5 */
	uint32_t weight;         /* this node's share in the ring, 0..RING_WEIGHT_MAX */
	uint64_t store_quota;    /* this node stores nothing beyond so many bytes; 0: no limit */
	bool quota_follows_disk; /* see quota.h; default true */
	uint32_t store_inline;   /* up to this average message size, a push bypasses the store */
	uint32_t store_small_value; /* a value up to this size bypasses it, too */
	uint32_t store_sweep_ms;    /* between two searches for garbage in the store; default 1 h */
	uint64_t cache_size;        /* bytes of cached values */
	uint32_t writeback_ms;      /* longest delay of a value's write-back */
	uint32_t worry_ms;          /* status/problems has what waits for longer */
	uint32_t check_ms;          /* between two checks of backlog and snapshot */
	uint32_t compared_slice_size;  /* StateSlice.size; default 2048: about a millisecond */
	struct backlog_limits backlog; /* default, all 0: as fits snapshot_log_bytes */
	const char *version;
	const char *host;        /* for reports; default "" */
	uint64_t boot;           /* differs between machines, and between their boots */
	const char *commit;      /* of the sources; NULL: unknown */
	struct took *took;       /* TOOK_MAX_ histograms, borrowed; NULL: nothing is measured */
	struct guesses *guesses; /* borrowed; NULL: they are not counted */
};

/* The data read from the disk, and from the memory that outlives the process. */
struct node_start {
	struct raft_start raft;
	const struct node_owner *owners; /* borrowed; as passed to env->save_owner() */
	size_t n_owners;
	const struct raft_config *moves; /* borrowed; as passed to env->save_moves(); may be NULL */
	bool snapshot; /* env->snap_load() gives the state at raft.snapshot_index */
	const struct backlog_found *chunk_files; /* borrowed */
	size_t n_chunk_files;
	struct predecessor predecessor;
};

#endif
