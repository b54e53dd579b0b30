/*
 * restore.h - coordctl history --restore.
 */
#ifndef COORDFS_CTL_HISTORY_RESTORE_H
#define COORDFS_CTL_HISTORY_RESTORE_H

#include "ctl/ctl.h"

/* Returns the exit status. */
int restore_run(const struct ctl *ctl);

#endif
