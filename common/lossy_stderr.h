/*
 * lossy_stderr.h - keeps a stalled reader of standard error from holding up a service.
 */
#ifndef COORDFS_COMMON_LOSSY_STDERR_H
#define COORDFS_COMMON_LOSSY_STDERR_H

/* From now on, this process and its forks drop a message that finds no room within `wait_ms`, and
 * a later one says how many. This replaces stdio's `stderr`, so programs that they execute are not
 * affected. `buffering` is as for setvbuf(3). Call it before there are threads. */
void lossy_stderr_begin(int buffering, int wait_ms);

#endif
