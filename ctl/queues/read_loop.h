/*
 * read_loop.h - warns of a `while read` loop under `queue run`. The shell's read fails at a last
 * line without a newline, so such a loop skips its message, and exits with 0.
 */
#ifndef COORDFS_CTL_QUEUES_READ_LOOP_H
#define COORDFS_CTL_QUEUES_READ_LOOP_H

#include <stdbool.h>
#include <stddef.h>

/* Has a command read all `len` bytes of this file, the last of which is no newline? */
bool read_loop_met_open_line(int input, size_t len);
/* Warn if the command, or the script that it names, has such a loop. */
void read_loop_warn(char *const *command, const char *queue);

#endif
