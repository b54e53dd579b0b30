/*
 * holders.h - who has a lock, as the node reports it.
 */
#ifndef COORDFS_CTL_LOCKS_HOLDERS_H
#define COORDFS_CTL_LOCKS_HOLDERS_H

#include "ctl/http/client.h"

#define RANDOM_DIGITS 16 /* at the end of a client's id; not shown to people */

/* Print to standard error who has the lock, and since when, if the answer to GET /lock/status says
 * so. */
void holders_tell(const struct answer *report, const char *lock);

/* Does the report say for certain that nobody has the lock? */
bool holders_none(const struct answer *report, const char *lock);

#endif
