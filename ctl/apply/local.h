/*
 * local.h - reads a directory of this machine into memory.
 */
#ifndef COORDFS_CTL_APPLY_LOCAL_H
#define COORDFS_CTL_APPLY_LOCAL_H

#include "ctl/apply/tree.h"

/* The sorted tree that `path` would be at `key`. The directory itself is a TREE_WAY. Ends the
 * process if a part cannot be read, or cannot become a value. */
struct tree local_read(const char *path, const char *key);

#endif
