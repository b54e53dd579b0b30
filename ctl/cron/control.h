/*
 * control.h - what the commands about one job have in common.
 */
#ifndef COORDFS_CTL_CRON_CONTROL_H
#define COORDFS_CTL_CRON_CONTROL_H

#include "ctl/cron/store.h"

/* The name of a job, or the end of the process. */
const char *cron_need_name(const char *word);
/* End the process unless the job's record was found. */
void cron_need_job(const char *name, enum cron_stored stored);

#endif
