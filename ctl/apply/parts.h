/*
 * parts.h - a plan as the bodies of requests to /cache/commit. Without I/O.
 */
#ifndef COORDFS_CTL_APPLY_PARTS_H
#define COORDFS_CTL_APPLY_PARTS_H

#include <cjson/cJSON.h>

#include "ctl/apply/plan.h"

/* Initialise `plan`, and the rest with zeros. */
struct parts {
	const struct plan *plan; /* borrowed */
	size_t next_removal, next_write, next_condition;
	size_t offset; /* in the bytes of the next write */
};

/* The next body, which the caller frees. All but the last one have "more". */
cJSON *parts_next(struct parts *p);

#endif
