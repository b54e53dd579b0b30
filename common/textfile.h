/*
 * textfile.h - reads the small files that an administrator writes: secrets, tokens, options.
 *
 * A file gives the same lines however an editor has saved it. These do not count: a byte order
 * mark, the kind of line end, blanks around a line (also no-break and zero-width spaces), empty
 * lines, and comments. A comment begins with a '#' that stands alone, or that begins a line of
 * several words. Any other '#' is text, because it may be part of a secret.
 */
#ifndef COORDFS_COMMON_TEXTFILE_H
#define COORDFS_COMMON_TEXTFILE_H

#include <stddef.h>

#include "include/coordfs/util.h"

#define TEXTFILE_BLANKS " \t"

struct textfile {
	/* Set by the caller; all borrowed. */
	const char *what; /* for messages: "the WHAT file PATH" */
	const char *path;
	char *err; /* gets one sentence after an error */
	size_t err_size;

	char *text;    /* owned; textfile_line() cuts it into pieces */
	char *rest;    /* of `text`: begins behind the byte order mark */
	unsigned line; /* number of the line that was returned last */
};

/*
 * Read the whole file. `closed_to` has the permissions that it must not have, except that a group
 * of this process may always read it.
 *
 * -ENOENT   there is no such file
 * -EPERM    it is open to others
 * -EINVAL   it is too large, or no text
 * Other errors come from the system.
 */
int textfile_read(struct textfile *f, unsigned closed_to);
void textfile_fini(struct textfile *f);

/* The next line that has content, borrowed from `f`. NULL: there is none. */
char *textfile_line(struct textfile *f);

/* Write "line N of the WHAT file PATH " and the cause to `err`. Returns -EINVAL. */
int PRINTF_LIKE(2, 3) textfile_refuse(const struct textfile *f, const char *cause, ...);
/* The same for a file without the lines that it needs. */
int textfile_refuse_empty(const struct textfile *f);

#endif
