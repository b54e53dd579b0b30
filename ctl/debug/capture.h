/*
 * capture.h - reads files and the output of programs, within a time limit.
 *
 * A frozen disk, or /proc of a process that hangs, can block a read for good. So a child process
 * reads, and is left behind if it takes too long.
 */
#ifndef COORDFS_CTL_DEBUG_CAPTURE_H
#define COORDFS_CTL_DEBUG_CAPTURE_H

#include <stddef.h>

/* For each source of a bug report. Arbitrary: a busy machine is faster, and a person waits. */
#define CAPTURE_MAX_MS 5000u

struct capture {
	char *text; /* owned, and ends with NUL; empty after a failure */
	size_t len;
	int error; /* 0, or an errno. ETIME: the limit is over */
};

/* The lines in the last 256 KiB of a regular file. */
struct capture capture_file(const char *path);
/* The standard output of a program in PATH. */
struct capture capture_program(const char *const *argv);
void capture_fini(struct capture *c);

#endif
