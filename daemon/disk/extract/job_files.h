/*
 * job_files.h - writes the jobs of all queues to DIR/queues/.
 */
#ifndef COORDFS_DAEMON_DISK_EXTRACT_JOB_FILES_H
#define COORDFS_DAEMON_DISK_EXTRACT_JOB_FILES_H

#include "daemon/disk/extract/output.h"

void job_files_write(struct extraction *x, int queues_dir);

#endif
