/*
 * mapped.h - mapped files, whose contents survive the process but need not survive the machine.
 */
#ifndef COORDFS_DAEMON_DISK_MAPPED_H
#define COORDFS_DAEMON_DISK_MAPPED_H

#include <stddef.h>

#define BOOT_ID_LEN 36

/* The id of this boot. All zeros if it cannot be read: boots are then indistinguishable. */
void read_boot_id(char id[BOOT_ID_LEN]);

/* Map a file, which is created if missing, so that stores to it survive the process. Its space is
 * allocated: a store to a mapped page without disk space would raise SIGBUS. Returns 0 or -errno.
 */
int map_file(const char *path, size_t bytes, void **ret_map);

#endif
