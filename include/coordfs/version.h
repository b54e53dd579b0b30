/*
 * version.h - the commit that coordd and coordctl were built from. COORDFS_VERSION has the release.
 */
#ifndef COORDFS_VERSION_H
#define COORDFS_VERSION_H

/* Seven hexadecimal digits, or "unknown": see etc/commit.sh. */
extern const char coordfs_commit[];

#endif
