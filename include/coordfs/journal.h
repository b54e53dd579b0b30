/*
 * journal.h - what the core and the mount both know of the journal: memory that outlives the
 * process, but not the machine. docs/internals/takeover.md has the whole picture.
 */
#ifndef COORDFS_JOURNAL_H
#define COORDFS_JOURNAL_H

#include <stddef.h>
#include <stdint.h>

/* Kinds of records from here on belong to the core, lower ones to the mount. */
#define JOURNAL_CORE_KINDS 1000u

/* A record replaces the earlier one of the same kind and id. */
struct journal_record {
	uint32_t kind;
	uint64_t id;
	const void *bytes;
	size_t len;
};

/* The node's lease. It is saved before anything relies on it. Times are CLOCK_BOOTTIME. */
struct journal_lease {
	uint64_t session;
	uint64_t incarnation;
	uint64_t end_ms;        /* 0: there is no lease that a successor could take over */
	uint64_t guard_ms;      /* the guard signals the holders that are left at this time */
	uint64_t pages_ms;      /* the kernel may show pages of this mount until then */
	uint64_t dead_pages_ms; /* the same for earlier mounts, whose pages nothing can drop */
};

#endif
