/*
 * resume.h - at Ctrl-C, prints the command that goes on with a wait, and ends the process.
 */
#ifndef COORDFS_CTL_QUEUES_RESUME_H
#define COORDFS_CTL_QUEUES_RESUME_H

#include "ctl/ctl.h"
#include "ctl/queues/id_ranges.h"

/* `ids`: borrowed until resume_end(); NULL: the wait is for the whole queue. Does nothing if SIGINT
 * is ignored. */
void resume_begin(const struct ctl *ctl, const struct id_ranges *ids);
/* Say whether a part of the list has yet to be pushed. */
void resume_set_pushing(bool pushing);
void resume_end(void);

#endif
