/*
 * timed_call.h - makes a look at another process in a child, the inspector, under a time limit.
 *
 * procfs.h says which looks can block. Some of them are not even ended by SIGKILL. A thread in such
 * a look would keep coordd from its exit and its execve(2), so the inspector is a process. It
 * shares the memory of its parent, and of the descriptors only the standard streams.
 */
#ifndef COORDFS_FS_TIMED_CALL_H
#define COORDFS_FS_TIMED_CALL_H

#include <stdbool.h>
#include <stddef.h>

#define TIMED_CALL_BYTES 40960u /* of an argument: enough for the descriptors of a process */

/*
 * Calls `look` in the inspector, with a copy of `*arg`, which gets the result. False: the look has
 * taken too long, or there is no inspector. `*arg` then has what the look has stored so far.
 *
 * The inspector is killed in a look that takes too long. So `look` must allocate no memory, take no
 * lock, and write only to its argument. Not for other children that share the memory.
 */
bool timed_call(void (*look)(void *arg), void *arg, size_t size);
/* Is this the inspector? */
bool timed_call_is_inside(void);
/* Could further inspectors stay blocked for good, without harm to other looks? */
bool timed_call_has_reserve(void);
/* Starts the inspector ahead of its first look, when no process may be left for it. */
void timed_call_start(void);
/* Ends the inspector, as an exit does. Call this before an execve(2). */
void timed_call_stop(void);
/* Changes the time that a blocked look gets from 50 ms to `ms`, and the number of inspectors that
 * may be left behind before no further one is started to `n`. */
void timed_call_limit(unsigned ms, int n);

#define TIMED_CALL_LEFT_MAX 256 /* the usual `n`; arbitrary */

#endif
