/*
 * power.h - what a power cut leaves of a directory, at any moment of its life.
 *
 * power.c replaces the system calls that change files: it records the changes, and skips the syncs
 * to save time. The record tells what the disk may contain after a power cut at any moment:
 * everything that a sync covers, any sectors of other writes, and the changes of directories up to
 * any point after the last sync.
 */
#ifndef COORDFS_TESTS_POWER_H
#define COORDFS_TESTS_POWER_H

#include <stdbool.h>
#include <stdint.h>

/* Writes with RWF_DSYNC fail, as in gVisor. Change it only while nothing writes. */
extern bool power_refuses_dsync;

/* Record `dir` and its subdirectories from now on. Their present contents are durable. */
void power_record(const char *dir);
void power_stop(void);
/* Return the present moment, a number that is larger than all before. */
uint64_t power_now(void);
/* Write the files that a power cut at moment `at` may leave into `to`, whose subdirectories exist.
 * `seed` chooses among the possible outcomes. */
void power_cut(uint64_t at, uint64_t seed, const char *to);
/* Return a moment at which a write was under way, if there was any. */
uint64_t power_busy_moment(uint64_t seed);
void power_fini(void);

#endif
