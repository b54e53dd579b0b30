/*
 * room.h - has a history room for all that its directory contains?
 */
#ifndef COORDFS_CTL_HISTORY_ROOM_H
#define COORDFS_CTL_HISTORY_ROOM_H

#include "ctl/http/client.h"

/* Warn on standard error if the entries for a removal of the kept directory would exceed a limit of
 * its history. Only what the user may list counts. */
void room_warn(struct client *c, const char *dir);

#endif
