/*
 * replace.h - puts a new value in the place of an old one, as a program does with mv(1). Readers
 * that have the old value open keep its size and its bytes.
 *
 * That is a commit of one value. While a machine runs a release without commits, it takes these
 * steps:
 *
 *   want the name --> create NAME.RANDOM~ --> write it --> rename it to NAME
 *
 * The first step waits for silent machines before the temporary name exists. That name begins with
 * NAME, so that the prefix rules of a client's token cover it. It is removed after any failure, and
 * stays only if coordd ends between the write and the rename.
 */
#ifndef COORDFS_API_VALUES_REPLACE_H
#define COORDFS_API_VALUES_REPLACE_H

#include "include/coordfs/author.h"
#include "include/coordfs/cache/commit.h"

/* ST_STALE: nothing has changed, because the old value or its directory is no longer as the caller
 * saw it. `version`: with ST_OK, that of the new value. */
typedef void replace_fn(void *arg, enum status st, uint64_t version);

/* The caller sets the fields up to `arg`, and the rest to zeros. */
struct replacement {
	struct core *core; /* borrowed, like the bytes of `key`, of `name` and of `write` */
	struct core_author author;
	struct core_commit_user user; /* `may` gets `arg` */
	struct core_name key;
	uint64_t dir;
	struct core_name name;
	struct core_cache_attr old;     /* the new value gets this mode and owner */
	struct core_cache_change write; /* of the new value; `if_version` is that of the old one */
	replace_fn *done;
	void *arg;

	struct core_commit *commit; /* owned; NULL: none is under way */
	struct core_cache_op *op;   /* borrowed from the core; NULL: no step is under way */
	uint64_t file;              /* the new value; 0: it has no temporary name */
	uint64_t written;           /* its version under that name */
	char temporary[CORE_NAME_MAX + 1];
};

/* Calls `done` once, later, unless the replacement is cancelled. `r` must not move until then. */
void replace_begin(struct replacement *r);
/* A change that is submitted may still happen. Does nothing if no replacement is under way. */
void replace_cancel(struct replacement *r);

#endif
