/*
 * space.h - measures how much room the disk of the node has.
 */
#ifndef COORDFS_DAEMON_DISK_SPACE_H
#define COORDFS_DAEMON_DISK_SPACE_H

#include <stdbool.h>
#include <uv.h>

struct space;

typedef void space_fn(void *ctx, uint64_t free_bytes, uint64_t bytes, bool lacks_inodes);

struct space *space_new(uv_loop_t *loop, const char *dir, space_fn *measured, void *ctx);
/* Call this often: it measures every few seconds. */
void space_tick(struct space *s);
/* `measured` is not called any more. */
void space_free(struct space *s);

#endif
