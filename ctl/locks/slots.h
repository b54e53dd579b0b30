/*
 * slots.h - finds the slots of counting locks in the report of locks.
 *
 * The slots of the counting lock NAME are the locks NAME.1, NAME.2 and so on. A lock of such a name
 * is a slot only if a holder or waiter has asked for it with a maximum.
 */
#ifndef COORDFS_CTL_LOCKS_SLOTS_H
#define COORDFS_CTL_LOCKS_SLOTS_H

#include "ctl/http/client.h"

struct slot {
	size_t name_len; /* of the counting lock, with which the name of the slot begins */
	unsigned number;
	unsigned max; /* that a holder or waiter has given */
};

/* Is this row of the report a slot? */
bool slot_read(const cJSON *lock, struct slot *ret_slot);
/* Is it one of the counting lock `name`? */
bool slot_is_of(const cJSON *lock, const char *name);

/* Print a warning if others use the counting lock with another maximum than `max`. */
void slots_warn(struct client *c, const char *name, unsigned max);

#endif
