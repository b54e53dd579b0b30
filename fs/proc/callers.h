/*
 * callers.h - threads that we have answered, and whether they have used the answer yet.
 *
 * The kernel acts on an answer in the caller's thread, whenever that runs next. The thread is past
 * that point if it sleeps again, has ended, or has had the processor for a while.
 */
#ifndef COORDFS_FS_CALLERS_H
#define COORDFS_FS_CALLERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Zeros: none. */
struct callers {
	struct caller *all; /* owned */
	size_t n;
};

/* The thread gets an answer. */
void callers_add(struct callers *s, uint32_t tid);
void callers_remove(struct callers *s, uint32_t tid);
/* Keeps the threads, and forgets all that is known about them. */
void callers_reset(struct callers *s);
void callers_clear(struct callers *s);
/* Has the thread had the processor for longer than the rest of a call takes, since the first call
 * with this `*first_ns`, which is 0 then? true also if the kernel does not tell. */
bool caller_has_run(uint32_t tid, uint64_t *first_ns);
/* May any thread but `tid` still be in the call in which it was answered? */
bool callers_are_busy(struct callers *s, uint32_t tid, uint64_t now_ms);

#endif
