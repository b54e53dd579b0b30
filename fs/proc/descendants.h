/*
 * descendants.h - processes that inherited the descriptor of a lock from its holder.
 *
 * An open file description holds the lock, so each process that has a descriptor of it holds the
 * lock as well: flock(1) passes one to its command, shells and make(1) to all that they start.
 * These are the descendants of the holder that have the lock's file open. The search waits for no
 * process, but also finds descendants that have opened the file themselves.
 */
#ifndef COORDFS_FS_DESCENDANTS_H
#define COORDFS_FS_DESCENDANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The descendants of all locks that are lost together. Zero-initialised is empty. All arrays are
 * owned.
 */
struct descendants {
	uint64_t *lost; /* st_ino of the locks' files */
	size_t n_lost;
	size_t lost_room;
	bool sorted;             /* `lost` */
	struct proc_file *files; /* lost files that holders have open */
	size_t n_files;
	size_t files_room;
	struct descendant *suspects; /* descendants of holders */
	size_t n_suspects;
	size_t suspects_room;
	size_t n_seen; /* by descendants_next() */
};

/* Does /proc have what the search reads? Linux 5.14 is the first that shows open inodes. */
bool descendants_can_be_found(void);
/* Adds the file of a lost lock. Call this for all of them first. */
void descendants_expect(struct descendants *h, uint64_t st_ino);
/* Lists the descendants of a holder. Must come before the holder's signal, as nobody finds them
 * when it has ended. Takes about 0.2 ms, as each file in /proc costs 10 us. `dead_mount`: its locks
 * were those of a mount that is gone, and not expected. */
void descendants_list(struct descendants *h, uint32_t holder, bool dead_mount);
/* Returns the pid of another one that has the file open, or 0: there is none. */
uint32_t descendants_next(struct descendants *h);
void descendants_fini(struct descendants *h);

#endif
