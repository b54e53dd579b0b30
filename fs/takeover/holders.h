/*
 * holders.h - the processes that hold locks, and the open files that locks may be held
 * through, in the slots of the journal.
 *
 * coordd may stop between any two stores, so a slot is marked as held after it was filled. The
 * guard reads the slots at any time, and writes only `signalled_ms`.
 */
#ifndef COORDFS_FS_HOLDERS_H
#define COORDFS_FS_HOLDERS_H

#include "fs/takeover/journal.h"

struct holders;

/* The holders that the journal has already are inherited: they stay until holders_disown(). */
struct holders *holders_new(struct journal *j);
/* Leaves the slots as they are. Accepts NULL. */
void holders_free(struct holders *h);
/* Removes the inherited holders: they were signalled, or this process has added them again. */
void holders_disown(struct holders *h);

/* Keeps room for one more holder, until holders_unreserve(). False: the journal is full. */
bool holders_reserve(struct holders *h);
void holders_unreserve(struct holders *h);

/* Saves a holder in `slot`, the result of an earlier call, or in a new slot if that is 0. Returns
 * the slot; 0: no room was reserved, and the journal is full. `inos` may be NULL. */
uint32_t holders_set(struct holders *h, uint32_t slot, const struct core_task *holder,
	const struct core_task *opener, const uint64_t inos[2]);
/* The same for an open file. Needs no reservation. */
uint32_t holders_set_open(
	struct holders *h, uint32_t slot, const struct open_file *open, const uint64_t inos[2]);
/* Frees *slot, if it is not 0, and sets it to 0. */
void holders_remove(struct holders *h, uint32_t *slot);

/* The same for a lock that the node holds by name, known by the token of its grant. */
void holders_set_name(struct holders *h, uint64_t token, const struct core_task *maker);
bool holders_have_names(const struct holders *h);
/* 0: removes all of them. */
void holders_remove_name(struct holders *h, uint64_t token);

/* The process that has asked for a lock over HTTP. It gets no signal, so the journal lacks it. */
struct holders_client {
	uint64_t grant;   /* as holders_last_grant(); an upper bound after a takeover */
	uint32_t pid;     /* 0: unknown */
	uint64_t seen_at; /* a task_clock() at which it had this pid */
};

/* `owner`: as in struct core_leased_lock; 0: the last grant to any lease of the cluster. */
void holders_set_client(struct holders *h, uint64_t owner, uint32_t pid);
void holders_remove_client(struct holders *h, uint64_t owner);
struct holders_client holders_client(const struct holders *h, uint64_t owner);
/* No client has a higher `grant`. */
uint64_t holders_last_client_grant(const struct holders *h);

/* Each holder that is saved gets a larger number. Returns the last one. */
uint64_t holders_last_grant(const struct holders *h);
/* Locks held by name come back from the log after a takeover, so their tokens order them. Returns
 * the largest one. */
uint64_t holders_last_token(const struct holders *h);
/* The number of a slot of holders_set(), for a successor; 0 for slot 0. */
uint64_t holders_grant(const struct holders *h, uint32_t slot);
/* Gives the holder the number that it had in the predecessor. `grant` 0: it counts as new. */
void holders_restore_grant(struct holders *h, uint32_t slot, uint64_t grant);
/* Walks the holders that are newer than both numbers. `*slot` is 0 at first. NULL: the end. */
const struct journal_holder *holders_next(
	const struct holders *h, uint64_t after_grant, uint64_t after_token, uint32_t *slot);

#endif
