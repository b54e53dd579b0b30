/*
 * call.h - a system call by which a worker of fs/inotify/ makes the kernel raise events.
 */
#ifndef COORDFS_FS_SCHEDULE_CALL_H
#define COORDFS_FS_SCHEDULE_CALL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "include/coordfs/core.h"

enum call_op {
	CALL_WRITE,
	CALL_ATTRIB,
	/* The others would change names, if a coordd carried their requests out. */
	CALL_MAKE,
	CALL_REMOVE,
	CALL_RENAME,
	CALL_EXCHANGE,
};

/* A name as the worker is to find it. Zeros: a free name in the worker's private directory. */
struct call_name {
	uint64_t dir; /* the call waits in the queue of this directory; 0: of none */
	/* Without bytes, the name is in the private directory, so only the watches of the inode
	 * itself get an event. */
	struct core_name name;
	mode_t type;    /* 0: the name is free */
	uint64_t file;  /* 0: a stand-in, which is an inode that coordd keeps nothing of */
	uint64_t inode; /* of that file; 0: whichever lookups return */
};

struct call {
	enum call_op op;
	bool directory;            /* for CALL_MAKE and CALL_REMOVE */
	bool is_urgent;            /* a CALL_MAKE that may overtake the calls of other names */
	uint64_t since;            /* its change is after this log index */
	uint64_t after_dir;        /* it waits for the earlier calls of this directory too; or 0 */
	struct call_name names[2]; /* the second is the target of a rename */
};

static inline bool call_changes_names(const struct call *c)
{
	return c->op >= CALL_MAKE;
}

static inline bool call_has_dir_inode(const struct call *c)
{
	return (c->names[0].inode != 0 && S_ISDIR(c->names[0].type)) ||
	       (c->names[1].inode != 0 && S_ISDIR(c->names[1].type));
}

/* Is it a rename between two directories that moves or replaces a directory of the kernel? */
static inline bool call_moves_dir(const struct call *c)
{
	return c->names[0].dir != 0 && c->names[1].dir != 0 && c->names[0].dir != c->names[1].dir &&
	       call_has_dir_inode(c);
}

static inline bool call_is_private(const struct call_name *n)
{
	return n->name.bytes == NULL;
}

#endif
