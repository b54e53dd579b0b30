/*
 * output.h - collects what a command writes to standard output, as the result of its job.
 *
 * Each command gets a new pipe, so a process that an earlier one has left behind cannot write into
 * a later result. The keeper reads the pipe to its end, or marks the output as cut. It discards
 * what exceeds the size of a message, so the command never waits.
 */
#ifndef COORDFS_CTL_RUN_OUTPUT_H
#define COORDFS_CTL_RUN_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>

#include "include/coordfs/queue.h"

/* In memory from ctl_shared(). */
struct output {
	bool wanted; /* otherwise the command has the standard output of coordctl */
	bool is_cut;
	bool was_open; /* it is cut because the keeper could not wait for the end of the pipe */
	size_t len;
	char bytes[CORE_MESSAGE_MAX];
};

/* In coordctl, before each command. */
void output_reset(struct output *o, bool wanted);

/* In the keeper: add what the pipe has now, without waiting. false: no process can write more. */
bool output_read(struct output *o, int pipe);

#endif
