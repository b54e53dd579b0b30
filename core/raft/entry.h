/*
 * entry.h - one entry of the replicated log, shared by reference.
 *
 * The log in memory, outgoing messages and batches for the disk share each entry. The reference
 * count is not atomic: only the loop's thread changes it. The disk thread only reads entries on
 * which the loop holds a reference for it. An entry does not change once it is in the log.
 */
#ifndef COORDFS_RAFT_ENTRY_H
#define COORDFS_RAFT_ENTRY_H

#include <stddef.h>
#include <stdint.h>

enum raft_entry_kind {
	RAFT_NOOP = 0,    /* a leader's first entry (thesis 6.4), or of raft_propose_noop() */
	RAFT_COMMAND = 1, /* for the state machine */
	RAFT_CONFIG = 2,  /* the cluster's servers, in force as soon as it is appended */
};

/* Limit of one entry's payload; larger ones are refused in frames and log records. */
#define RAFT_ENTRY_BYTES_MAX (1u << 20)

struct raft_entry {
	uint64_t index;
	uint64_t term;
	uint32_t refs;
	uint32_t len; /* bytes of data */
	enum raft_entry_kind kind;
	uint8_t data[];
};

/* A new entry with one reference. `data` is copied; NULL leaves it unset. */
struct raft_entry *raft_entry_new(
	uint64_t index, uint64_t term, enum raft_entry_kind kind, const void *data, size_t len);
struct raft_entry *raft_entry_ref(struct raft_entry *e);
/* Accepts NULL. */
void raft_entry_unref(struct raft_entry *e);

#endif
