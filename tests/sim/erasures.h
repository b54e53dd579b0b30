/*
 * erasures.h - what the erasures of a run allow and demand of later answers (historians.h).
 *
 * The model goes by the copies of the tree, and knows nothing of a history's entries.
 */
#ifndef COORDFS_SIM_ERASURES_H
#define COORDFS_SIM_ERASURES_H

#include "tests/lib/history_model.h"

#define ERASURES_MAX 64u /* of one run; arbitrary */

struct erasure {
	const struct history_model *of; /* borrowed */
	const char *path;
	uint64_t last_write;   /* before it began; the writes of a run are numbered */
	uint64_t confirmed_us; /* 0: its user has not got ST_OK */
	/* Numbers of trees in the model. */
	size_t at_begin;
	size_t at_first_entry, at_last_entry; /* 0: the log does not have its command */
};

/* The command of an erasure has its place in `all` as the uid, from 1 on. Tours have 0. */
struct erasures {
	struct erasure all[ERASURES_MAX];
	uint32_t n;
};

struct past_read {
	const struct history_model *of;
	const char *path;
	uint64_t at_us;
	uint64_t asked_us;
};

/* The log has a command of this erasure. It may come more than once. */
void erasures_committed(struct erasures *x, uint32_t uid);
/* May the bytes be erased? Only those of a value that an erased path has had. */
bool erasures_allow(const struct erasures *x, const struct past_read *read);
/* Must they be? Yes, if they were replaced at an erased path, under whichever name they are read.
 */
bool erasures_demand(const struct erasures *x, const struct past_read *read);
/* An erasure in the log that had to store this write first. NULL: there is none. */
const struct erasure *erasures_needed(const struct erasures *x, uint64_t file, uint64_t write);

#endif
