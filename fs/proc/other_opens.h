/*
 * other_opens.h - tells the descriptors of a lost lock from those of other opens of its file.
 *
 * /proc does not say to which open a descriptor belongs, and kcmp(2) only compares two of them. The
 * holder may have ended long ago. So the comparison is with *witnesses*: the descriptors of the
 * processes that have made the other opens.
 *
 * If another open has no witness, a process that may have inherited that open is spared, unless it
 * descends from a process that is known to have the lost one.
 */
#ifndef COORDFS_FS_OTHER_OPENS_H
#define COORDFS_FS_OTHER_OPENS_H

#include <uthash.h>

#include "fs/proc/children.h"
#include "fs/proc/descriptors.h"
#include "fs/proc/proc.h"
#include "fs/proc/sharers.h"

struct known_open {
	struct open_file is;
	uint64_t inos[2];
	bool lost;
	/* If it is lost and its file has other opens, these two are noted before the signal. */
	uint32_t holder;          /* the process that gets it; 0: not noted */
	struct children children; /* owned: of that process */
	UT_hash_handle hh;        /* by is.id */
};

struct known_process {
	uint32_t pid;
	UT_hash_handle hh;
};

/* The opens of one inode number. */
struct file_opens {
	uint64_t ino;
	struct known_open **all; /* owned array; its entries are borrowed */
	size_t n, room;
	size_t n_lost;
	/* Borrowed: the earliest lost open that may have each access mode, or NULL. */
	const struct open_file *first_lost[SHARERS_ACCESSES];

	bool is_examined;
	struct witness *witnesses;           /* uthash by pid; owned */
	const struct open_file *unwitnessed; /* borrowed: the earliest such open, or NULL */
	struct known_process *descendants;   /* uthash; owned: holders, and those below */
	UT_hash_handle hh;
};

void other_opens_lose(struct file_opens *f, const struct open_file *open);
/* Forgets the witnesses. */
void other_opens_reset(struct file_opens *f);
/* Takes in the holder of a lost open, and its descendants. */
void other_opens_add_holder(struct file_opens *f, const struct known_open *lost);
/* Does this descriptor of the file belong to an open that is not lost? */
bool other_opens_have(struct file_opens *f, const struct proc_descriptor *d);

#endif
