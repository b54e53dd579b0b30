/*
 * stderr.h - remembers the end of what commands write to standard error.
 *
 * The commands write into a pipe, and a process copies it to the standard error of coordctl. That
 * process lives as long as any program has the pipe, so what a command has left running in the
 * background can go on writing. A terminal is left to the commands: then nothing is remembered.
 * If standard output is the same file, as after 2>&1, it takes the same way, to keep the order.
 */
#ifndef COORDFS_CTL_RUN_STDERR_H
#define COORDFS_CTL_RUN_STDERR_H

#include <stdbool.h>

struct stderr_copy;

/* Lasts until this process ends. Unless it is `wanted`, it acts as for a terminal. */
struct stderr_copy *stderr_copy_begin(bool wanted);
/* The descriptor for the commands, which may be that of this process. */
int stderr_copy_fd(const struct stderr_copy *s);
/* In the process of a command: make `fd` its standard error. false: see errno. */
bool stderr_redirect(int fd);
/* Wait until all that was written is copied, 3 seconds at most. */
void stderr_copy_settle(const struct stderr_copy *s);
/* Forget what was written before the next command. */
void stderr_copy_reset(struct stderr_copy *s);
/* Wait in the same way, and get the last CORE_OUTPUT_MAX bytes as plain text (table_clean()),
 * without white space at the end. The caller frees it. */
char *stderr_copy_tail(const struct stderr_copy *s);

#endif
