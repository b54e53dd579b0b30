/*
 * shares.h - counts what each token with limits has made, and refuses what exceeds its share
 * (coordfs/share.h). Such tokens together get a quarter of each table.
 *
 * An object counts for the token whose command has made it, until it is removed. Commands before
 * WIRE_FORMAT_SHARES count for nobody, so older releases and older logs come to the same state.
 */
#ifndef COORDFS_STATE_SHARES_H
#define COORDFS_STATE_SHARES_H

#include <uthash.h>

#include "include/coordfs/share.h"
#include "include/coordfs/token.h"

struct state;

enum share_kind {
	SHARE_QUEUES,      /* with those for dead letters and delayed messages */
	SHARE_LOCKS,       /* each lock, holder and waiter */
	SHARE_LOCK_VALUES, /* bytes, in the locks that the token has made */
	SHARE_NAMES,       /* in cache/ */
	SHARE_KINDS_
};

/* Exists while it has anything. All tokens of one name have one share. */
struct share {
	char name[CORE_TOKEN_NAME_MAX + 1]; /* "": of all callers without limits */
	uint64_t has[SHARE_KINDS_];
	uint64_t quota;       /* as of the token's last command. For reports: not replicated */
	struct queue *queues; /* borrowed; utlist by share_prev/share_next, in no certain order */
	struct lock *locks;   /* likewise */
	UT_hash_handle hh;    /* state->shares */
};

/* `after` NULL: the first, which is that of callers without limits. */
const struct share *state_share_after(const struct state *s, const struct share *after);
struct share_use state_share_use(
	const struct state *s, const struct share *of, enum share_kind kind);

#endif
