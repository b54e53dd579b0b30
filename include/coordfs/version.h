/*
 * version.h - the version and the commit that coordd and coordctl were built from.
 */
#ifndef COORDFS_VERSION_H
#define COORDFS_VERSION_H

/* The number of a release, with "+dev" behind it between releases: see etc/version.sh. */
extern const char coordfs_version[];

/* Seven hexadecimal digits, or "unknown": see etc/commit.sh. */
extern const char coordfs_commit[];

#endif
