/*
 * room.h - has a history room for all that its directory contains?
 */
#ifndef COORDFS_CTL_HISTORY_ROOM_H
#define COORDFS_CTL_HISTORY_ROOM_H

#include "ctl/apply/plan.h"
#include "ctl/http/client.h"

/* Warn on standard error if the entries for a removal of the kept directory would exceed a limit of
 * its history. Only what the user may list counts. */
void room_warn(struct client *c, const char *dir);
/* Has the history of the directory at the top of `key` room for the entries of the plan? true also
 * if the node does not tell. */
bool room_fits(struct client *c, const char *key, const struct plan *plan);

#endif
