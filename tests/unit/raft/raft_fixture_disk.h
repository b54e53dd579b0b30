/*
 * raft_fixture_disk.h - the disks of the servers of raft_fixture.c.
 */
#ifndef COORDFS_TESTS_RAFT_FIXTURE_DISK_H
#define COORDFS_TESTS_RAFT_FIXTURE_DISK_H

#include "tests/unit/raft/raft_fixture.h"

/* Fill in the functions through which a raft uses its disk. */
void disk_make_env(struct raft_env *env);
/* Drop the operations that were not carried out, as a crash does. */
void disk_lose_ops(struct server *s);
/* Keep only the first `n` entries on the disk. */
void disk_forget_from(struct server *s, size_t n);

#endif
