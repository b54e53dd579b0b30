/*
 * save_all.h - saves the whole mount in the journal, and loads it in the successor.
 */
#ifndef COORDFS_FS_MOUNT_SAVE_ALL_H
#define COORDFS_FS_MOUNT_SAVE_ALL_H

#include "fs/base/fs_internal.h"

/* Replaces all records by those of the present objects. `drained`: for a planned restart. */
void save_all(struct fs *fs, bool drained);

/* Read the predecessor's records: only the one with the kernel's INIT request, or the others.
 * -EPROTO: they are damaged. */
int load_init(struct fs *fs);
int load_all(struct fs *fs);

#endif
