/*
 * command.h - kills the command of a coordctl that cannot do so itself, because it is paused.
 */
#ifndef COORDFS_FS_PROC_COMMAND_H
#define COORDFS_FS_PROC_COMMAND_H

#include <stddef.h>
#include <stdint.h>

/*
 * Send SIGKILL to the processes below a keeper (ctl/run/run.h) that the keeper could kill itself.
 * `pid` is the keeper or its parent, as it was at `seen_ms` by clock_boot_ms(). Nothing is killed
 * if that process has ended, or if its effective user is not `uid`.
 *
 * Returns the number of processes that have got the signal. They run no further instruction, even
 * if they are frozen and end only later.
 */
size_t command_kill(uint32_t pid, uint32_t uid, uint64_t seen_ms);

#endif
