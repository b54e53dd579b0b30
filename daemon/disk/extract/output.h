/*
 * output.h - creates the files and directories of an extraction, and gives them their attributes.
 *
 * A function that returns an int returns a negative errno for a failure.
 */
#ifndef COORDFS_DAEMON_DISK_EXTRACT_OUTPUT_H
#define COORDFS_DAEMON_DISK_EXTRACT_OUTPUT_H

#include <stdio.h>

#include "core/state/state.h"
#include "daemon/disk/extract/extract.h"

struct extraction {
	const struct state *state; /* borrowed, like the next */
	struct backlog *backlog;
	int top; /* the directory that the user has named */
	extract_note_fn *note;
	struct extract_totals totals;
	bool stopped; /* after an error that all further files would have, too */
};

struct output_attr {
	uint32_t mode, uid, gid;
	uint64_t mtime_ns;
};

void output_failed(struct extraction *x, const char *path, int rc);
/* Returns a descriptor of the new directory. */
int output_mkdir(int dir, const char *name);
int output_create(int dir, const char *name, FILE **ret_file);
int output_write(FILE *f, const void *bytes, size_t len);
/* `rc`: the result of the writes. Removes the file unless it is complete. */
int output_close(int dir, const char *name, FILE *f, int rc);
/* Of a symbolic link, it changes the link itself. */
int output_set_attr(struct extraction *x, int dir, const char *name, struct output_attr attr);

#endif
