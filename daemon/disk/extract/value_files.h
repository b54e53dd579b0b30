/*
 * value_files.h - writes the tree of values to DIR/cache/.
 */
#ifndef COORDFS_DAEMON_DISK_EXTRACT_VALUE_FILES_H
#define COORDFS_DAEMON_DISK_EXTRACT_VALUE_FILES_H

#include "daemon/disk/extract/output.h"

void value_files_write(struct extraction *x, int cache_dir);

#endif
