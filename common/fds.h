/*
 * fds.h - passes descriptors with a message over a Unix socket.
 */
#ifndef COORDFS_COMMON_FDS_H
#define COORDFS_COMMON_FDS_H

#include <stdbool.h>
#include <sys/uio.h>

#define FDS_MAX 5 /* in one message: those of a job (ctl/run/series.c) */

/* Sends at least one byte, and `n` descriptors. Does not block. */
bool fds_send(int link, struct iovec data, const int *fds, size_t n);
/* As recv(2). The caller owns the `n` descriptors; each one that has not come is -1. */
ssize_t fds_receive(int link, struct iovec data, int flags, int *ret_fds, size_t n);

#endif
