/*
 * status_errno.h - turns the status of a cluster operation into the errno of a system call. No
 * other file of fs/ does that.
 */
#ifndef COORDFS_FS_BASE_STATUS_ERRNO_H
#define COORDFS_FS_BASE_STATUS_ERRNO_H

#include "include/coordfs/status.h"

/* Positive errno, 0 for ST_OK. */
int errno_of(enum status st);

#endif
