/*
 * sharers.h - finds the processes that have the open file of a lost lock.
 *
 * A search looks at the descriptors of all processes for the lock's file. It leaves out those that
 * belong to another open of that file, such as a waiter's or a reader's (other_opens.c).
 */
#ifndef COORDFS_FS_SHARERS_H
#define COORDFS_FS_SHARERS_H

#include <fcntl.h>

#include "include/coordfs/core.h"

#define SHARERS_ANY_ACCESS 0u
#define SHARERS_ACCESSES (2u + O_ACCMODE)

/* The part of an open's flags that fcntl(2) cannot change. The journal has these numbers. */
static inline uint32_t sharers_access(int flags)
{
	return 1 + (uint32_t)(flags & O_ACCMODE);
}

/* An open file description of a lock or a value. Part of the journal's layout. */
struct open_file {
	uint64_t id; /* in fs->handles */
	uint64_t dev;
	uint64_t opened_at; /* task_clock() */
	uint32_t opener_tid;
	uint32_t asker_tid; /* has asked for a lock last; 0: none */
	uint32_t access;
	bool holds;     /* a lock of flock(2) or fcntl(2) */
	bool made_name; /* its open(2) has taken a lock by name */
};

struct sharers;

/* Does /proc have what the search reads? Linux 5.14 is the first that shows open inodes. */
bool sharers_can_be_found(void);

/* Begins a search among the processes that exist now: those that a holder starts to clean up are
 * left alone. `dead_mount`: the files are on a mount that is gone. */
struct sharers *sharers_new(bool dead_mount);
/* Before the first step: the search is among the processes that exist now, instead, and forgets the
 * opens that are not lost. */
void sharers_renew(struct sharers *s);
void sharers_free(struct sharers *s);
/* Call this for all open files of the mount, before each loss. `inos`: the numbers that the kernel
 * may have for the file; 0: none. */
void sharers_add(struct sharers *s, const struct open_file *open, const uint64_t inos[2]);
/* The open file with this id has lost its lock. */
void sharers_lose(struct sharers *s, uint64_t id);
/* A holder has lost the lock on this file. Returns whether its open file lacks a record. */
bool sharers_expect(struct sharers *s, const uint64_t inos[2]);
/* Counts the holder's descriptors of such files as lost, or those of all locks on a dead mount. */
void sharers_adopt(struct sharers *s, uint32_t pid);
/* Call this before a holder gets its signal, while it has its children. It cannot block. */
void sharers_note_holders(struct sharers *s);

/* Looks at the next process. False: none is left. *ret_pid 0: it has no such open file. */
bool sharers_step(struct sharers *s, uint32_t *ret_pid);
/* How many processes could not be searched so far. `*ret_pid`: the last one. */
uint32_t sharers_missed(const struct sharers *s, uint32_t *ret_pid);

#endif
