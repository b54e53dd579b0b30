/*
 * stderr.h - remembers the end of what commands write to standard error.
 *
 * The commands write into a pipe, and a process copies it to the standard error of coordctl. That
 * process lives as long as any program has the pipe, so what a command has left running in the
 * background can go on writing. A terminal is left to the commands: then nothing is remembered.
 * If standard output is the same file, as after 2>&1, it takes the same way, to keep the order.
 * A command then cannot see that its output is lost, so the keeper asks after its end.
 */
#ifndef COORDFS_CTL_RUN_STDERR_H
#define COORDFS_CTL_RUN_STDERR_H

#include <stdbool.h>

struct stderr_copy;

/* Lasts until this process ends. Unless it is `wanted`, it acts as for a terminal. */
struct stderr_copy *stderr_copy_begin(bool wanted);
/* The same for standard output and standard error together, which are copied to `to` in any case.
 * If that fails, only the remembered end says so. */
struct stderr_copy *stderr_copy_both(int to);
/* Call it in the process of a command. false: see errno. */
bool stderr_redirect(const struct stderr_copy *s);
/* Wait until all that was written is copied, 3 seconds at most. */
void stderr_copy_settle(const struct stderr_copy *s);
/* Wait in the same way if standard output is copied. Has a write of the copy failed? */
bool stderr_copy_has_lost_output(const struct stderr_copy *s);
/* Was the process that copies killed? */
bool stderr_copy_has_ended(const struct stderr_copy *s);
/* Has a write failed, also one that is no failure of the command? */
bool stderr_copy_has_failed(const struct stderr_copy *s);
/* After the last command: wait until the processes that it has left have closed their output. A
 * signal to stop ends only this wait, so the caller must end soon. */
void stderr_copy_drain(const struct stderr_copy *s);
/* Forget what was written before the next command. */
void stderr_copy_reset(struct stderr_copy *s);
/* Wait in the same way, and get the last CORE_OUTPUT_MAX bytes as plain text (table_clean()),
 * without white space at the end. The caller frees it. */
char *stderr_copy_tail(const struct stderr_copy *s);

#endif
