/*
 * changes.h - the changes of values and directories, as this node's main memory gets them.
 *
 * Unlike cache.h, nothing here asks another node or takes a right. So main memory may be behind,
 * and it lacks the changes that are not written back yet.
 */
#ifndef COORDFS_CACHE_CHANGES_H
#define COORDFS_CACHE_CHANGES_H

#include "include/coordfs/cache.h"

/* A name, and the value or directory that has it. */
struct core_stored {
	uint64_t dir;
	struct core_name name; /* borrowed until the next change */
	uint64_t file;         /* 0: the name is free, and all below is zero */
	bool directory;
	bool symlink;
	bool hidden;
	uint32_t links;
	struct core_cache_attr attr;
	uint64_t version;
	uint64_t placed;  /* log index at which the file got the name */
	uint64_t changed; /* log index of the last change of its bytes, attributes or entries */
};

enum core_change_kind {
	CORE_CHANGE_MADE,
	CORE_CHANGE_SHOWN, /* the first write of a value that was made hidden */
	CORE_CHANGE_WRITTEN,
	CORE_CHANGE_ATTRIBUTES,
	CORE_CHANGE_REMOVED,
	CORE_CHANGE_RENAMED,
	CORE_CHANGE_EXCHANGED,
	CORE_CHANGE_UNKNOWN, /* a snapshot has replaced main memory; no other field is set */
};

/* A removal or rename has the names as they were before it, any other change as they are now. */
struct core_change {
	enum core_change_kind kind;
	bool own; /* this node has sent the command, which for a write does not say who wrote */
	struct core_stored at, to;
};

/* The log index of the last change, or a later one. */
uint64_t core_stored_index(struct core *c);
/* These three return false if there is no such file. The first gives the file's first name. */
bool core_stored_file(struct core *c, uint64_t file, struct core_stored *ret_stored);
bool core_stored_name(
	struct core *c, uint64_t dir, struct core_name name, struct core_stored *ret_stored);
/* Lists a directory: replaces `stored`, which is zero at first, by the next entry. */
bool core_stored_next(struct core *c, uint64_t dir, struct core_stored *stored);
/* Calls `each` for all names of the file. */
void core_stored_names(struct core *c, uint64_t file,
	void (*each)(void *ctx, const struct core_stored *name), void *ctx);

#endif
