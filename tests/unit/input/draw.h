/*
 * draw.h - seeded random numbers for property tests.
 *
 * A failure names its text. INPUT_SEED=n draws other values, and INPUT_ROUNDS=n more of them.
 */
#ifndef COORDFS_TESTS_DRAW_H
#define COORDFS_TESTS_DRAW_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/ranges.h"
#include "include/coordfs/util.h"

static inline uint64_t setting(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);

	return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

#define ROUNDS setting("INPUT_ROUNDS", 2000)

/* A number below `bound`, by SplitMix64. */
static inline uint64_t draw(uint64_t bound)
{
	static uint64_t n;
	uint64_t x = (setting("INPUT_SEED", 1) << 32) + ++n * UINT64_C(0x9e3779b97f4a7c15);

	x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
	return (x ^ (x >> 31)) % bound;
}

#endif
