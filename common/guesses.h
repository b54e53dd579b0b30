/*
 * guesses.h - how often this process has made each guess (include/coordfs/guess.h).
 *
 * The counters are global, so that a function can count without a pointer to its node or mount. The
 * guard and other children of coordd count in their own copies, which no metric shows.
 */
#ifndef COORDFS_COMMON_GUESSES_H
#define COORDFS_COMMON_GUESSES_H

#include "include/coordfs/guess.h"

extern struct guesses process_guesses;

static inline void guess_count(enum guess guess)
{
	guess_count_in(&process_guesses, guess);
}

#endif
