/*
 * work.h - counts the work of commands, ends the slice of a turn, and tells costly commands from
 * others: docs/internals/decisions/0073.
 *
 * Work is counted in steps. One step takes about as long as one byte of an ordinary log. No result
 * of a command depends on this count, so releases need not agree on it.
 */
#ifndef COORDFS_STATE_WORK_H
#define COORDFS_STATE_WORK_H

#include "core/state/state.h"

/* To look up, make or free a name, an entry of a history, a lock or a message. */
#define WORK_OF_OBJECT UINT64_C(32)

/* To read or copy so many bytes of messages is one step. */
#define WORK_MESSAGE_BYTES 16u

/* Each command may do this part of a slice for free. Ordinary commands need no more, so only their
 * bytes limit a turn, and no load of them piles up. */
#define WORK_FREE_PART 256

/* The steps so far, without the free ones. */
uint64_t state_work(const struct state *s);
/* Count steps that a hook has done. */
void state_count_work(struct state *s, uint64_t steps);

/* Allow so many more steps, and go on with an unfinished command. Without a call of this, there
 * are no slices. */
void state_begin_slice(struct state *s, uint64_t steps);
bool state_slice_is_over(const struct state *s);
/* Does a history still lack entries of the last command? Nobody may read histories then. */
bool state_is_unfinished(const struct state *s);

/* About the steps for a change of the value, or of a name in this directory. */
uint64_t value_work(const struct value *v);

/* Is that more than for so many names? */
static inline bool value_is_costly(const struct value *v, size_t names)
{
	return value_work(v) > names * WORK_OF_OBJECT;
}

/* The same for a command on names. A client does not know the histories, and assumes one. */
bool command_is_costly(const struct state *s, const Wire__Command *cmd, size_t names);

#endif
