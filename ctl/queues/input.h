/*
 * input.h - standard input, and the encoding marks at the beginning of a list of lines.
 */
#ifndef COORDFS_CTL_QUEUES_INPUT_H
#define COORDFS_CTL_QUEUES_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Initialise as {.size = N}. */
struct input {
	unsigned char *ahead; /* owned: bytes that input_getc() returns before it reads more */
	size_t size;          /* of `ahead`: limit of the first line that is inspected */
	uint64_t end_ms;      /* of -w, at which a read ends the process; 0: there is none */
	size_t len;
	size_t at; /* the next byte of `ahead` */
	int error; /* errno of a read that has failed */
	bool ended;
	bool cr_ends_lines; /* see input_begin_list() */
	bool is_preview;    /* see input_preview(); only a preview has the next two */
	off_t offset, file_size;
};

void input_fini(struct input *in);

/* Begin a list of lines: skip the byte order mark of UTF-8, and end the process if it is UTF-16.
 * A list without a line feed ends its lines with CR, as spreadsheets save it for the Macintosh. */
void input_begin_list(struct input *in);

/* An input with the bytes that `in` will return, which takes none of them away. It is empty unless
 * standard input is a regular file. Call input_fini() for it. */
struct input input_preview(const struct input *in);

/* As getc(stdin), but a CR that ends a line becomes a line feed. */
int input_getc(struct input *in);
/* Would input_getc() return without waiting? */
bool input_is_ready(const struct input *in);

#endif
