/*
 * ephemeral.h - user.coordfs.ephemeral: the mount's part in coordfs/cache/ephemeral.h.
 *
 * The maker of a value is all descriptors of this mount that may write to it. Each one that has
 * set the attribute is a start of a service. When the last start ends, the value gets the bytes of
 * the start before it back.
 */
#ifndef COORDFS_FS_CACHE_EPHEMERAL_H
#define COORDFS_FS_CACHE_EPHEMERAL_H

#include "include/coordfs/cache/ephemeral.h"
#include "fs/cache/cache.h"

void cached_ephemeral_listen(struct core_listener *l);
/* cached_op.run of the setxattr(2). */
enum status cached_ephemeral_set(struct cached_op *op);
/* Call this when a descriptor is about to be closed. */
void cached_ephemeral_closing(struct fs *fs, struct cached_handle *h);
/* Call this when a descriptor that could write has been closed. */
void cached_ephemeral_closed(struct fs *fs, const struct cached_file *f);
/* Does the core keep a copy of the value, so that no change of it is lost? */
bool cached_ephemeral_has_copy(struct fs *fs, const struct cached_file *f);
/* A reference to the bytes of that copy; NULL: there is no copy, or it is empty. */
struct core_data *cached_ephemeral_bytes(struct fs *fs, uint64_t file);
/* Is the value ephemeral and empty, and does no program here have it open for writing? */
bool cached_is_unfilled(struct fs *fs, const struct core_cache_info *info);

#endif
