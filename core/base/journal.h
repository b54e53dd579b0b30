/*
 * journal.h - the core's part of the journal, the memory that outlives the process: what it saves
 * there, and what a node starts with. See docs/internals/takeover.md.
 */
#ifndef COORDFS_BASE_JOURNAL_H
#define COORDFS_BASE_JOURNAL_H

#include <stdbool.h>

#include "include/coordfs/core.h"
#include "include/coordfs/journal.h"

/* Each record is a packed message of wire.proto. */
enum journal_kind {
	JOURNAL_RETURN = JOURNAL_CORE_KINDS, /* LockReturn of a delegated lock, by `delegation` */
	JOURNAL_POP,                         /* SavedPop of a message in flight, by `pop` */
	JOURNAL_RELEASE, /* Command that gives a lock back, by `seq`, until it is applied */
	JOURNAL_LOSS,    /* SavedLoss of a value, by `file`: its changes are only in this process */
	JOURNAL_CREATE,  /* SavedCreate, by `seq`: core/locks/creates.c */
	JOURNAL_NAME,    /* SavedName of a lock whose maker relies on it, by its token */
	JOURNAL_HANDOFF, /* LockNext of a holder that the log still has waiting, by its owner */
	JOURNAL_CLOCK,   /* SavedClock; its id is 0 */
	JOURNAL_MAKER,   /* SavedMaker of an ephemeral value, by its owner */
	JOURNAL_KINDS_END,
};

/* These functions only store to memory. */
struct journal_env {
	void *ctx;
	/* Replaces a record; `bytes` NULL: removes it. */
	void (*put)(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len);
	void (*set_lease)(void *ctx, const struct journal_lease *lease);
	/* true: the session is given up, and no other process may resume it. false: there is a new
	 * one. */
	void (*set_lost)(void *ctx, bool lost);
	/* Is the session given up? A guard may have done that just now. */
	bool (*is_lost)(void *ctx);
};

/* A program that held a flock or a range through a mount that has died. */
struct orphaned_holder {
	struct core_task task;
	struct core_task opener;
};

/* What the journal has of the node's previous process. The arrays are borrowed. */
struct predecessor {
	bool takeover;    /* its front-ends go on in this process, with all that they have open */
	uint64_t drained; /* with `takeover`: the log index of a planned restart; 0: it crashed */
	bool crashing;    /* starts have failed for long: a server does not renew the lease */
	bool rebooted;    /* the machine has rebooted since: pids in the log mean nothing now */
	struct journal_lease lease;
	const struct journal_record *records; /* of enum journal_kind, each kind oldest first */
	size_t n_records;
	const struct orphaned_holder *holders; /* without `takeover` */
	size_t n_holders;
};

#endif
