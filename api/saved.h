/*
 * saved.h - the HTTP API's part of the journal, the memory that outlives the process.
 */
#ifndef COORDFS_API_SAVED_H
#define COORDFS_API_SAVED_H

#include "include/coordfs/journal.h"

/* Far behind the kinds of the core. */
#define JOURNAL_API_KINDS (JOURNAL_CORE_KINDS + 1000u)

/* Each record is a struct without padding: the journal never leaves the machine. */
enum api_journal_kind {
	JOURNAL_HTTP_LEASE = JOURNAL_API_KINDS, /* leases.c; by the owner of the lock */
	JOURNAL_HTTP_INCARNATION,               /* leases.c; its id is 0 */
	JOURNAL_HTTP_PUSH,                      /* pushed.c; by its slot */
	JOURNAL_HTTP_BEARER,                    /* leases.c; by the owner of the lock */
	JOURNAL_HTTP_SUPERVISOR,                /* supervisors.c; by its hold */
	JOURNAL_HTTP_SUPERVISING,               /* as JOURNAL_HTTP_INCARNATION, but not by 0.4.0 */
};

/* These functions use only memory. */
struct api_journal {
	void *ctx;
	/* Replaces a record; `bytes` NULL: removes it. */
	void (*put)(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len);
	/* Returns a copy of the records of a kind, which the caller frees with one free(). There
	 * are none if the journal has dropped any for lack of room. */
	struct journal_record *(*read)(void *ctx, uint32_t kind, size_t *ret_n);
};

#endif
