/*
 * children.h - lists the children of processes, which /proc shows at any time.
 */
#ifndef COORDFS_FS_CHILDREN_H
#define COORDFS_FS_CHILDREN_H

#include <stddef.h>
#include <stdint.h>

struct child {
	uint32_t pid;
	uint32_t parent;
};

/* Initialise with zeros. */
struct children {
	struct child *all; /* owned */
	size_t n;
	size_t room;
};

/* Appends the children of all threads of the process, until the list has many thousands. */
void children_add(struct children *list, uint32_t pid);

#endif
