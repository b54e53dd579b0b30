/*
 * share.h - the one rule for each limit that tokens have in common: a token gets more only while it
 * has less than is left free. So it has at most half of what the others leave
 * (docs/internals/decisions/0049).
 */
#ifndef COORDFS_SHARE_H
#define COORDFS_SHARE_H

#include "include/coordfs/util.h"

struct share_use {
	uint64_t own;
	uint64_t max; /* at present: it shrinks while others take more */
};

/* `all`: what all tokens have, including `own`. */
static inline struct share_use share_use(uint64_t own, uint64_t all, uint64_t limit)
{
	const uint64_t others = all - MIN(own, all);

	return (struct share_use){own, (limit - MIN(others, limit) + 1) / 2};
}

static inline uint64_t share_room(struct share_use use)
{
	return use.max - MIN(use.own, use.max);
}

/* Is it time to report the token? */
static inline bool share_is_near(struct share_use use)
{
	return use.own > 0 && use.own >= use.max - use.max / 4;
}

/* The detail of a problem. Zeros: no token is near its share. */
struct share_report {
	char text[256];
	bool cut; /* the text says so */
};

/* Add "token ci has 900 of 1024 queues" if the token is near its share. */
void share_report_add(struct share_report *r, const char *kind, const char *name,
	struct share_use use, const char *unit);

#endif
