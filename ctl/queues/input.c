/*
 * input.c - standard input, and the encoding marks at the beginning of a list of lines.
 *
 * Editors on Windows save a list with a byte order mark, or as UTF-16. The list may also come from
 * a program that writes a line now and then, so a complete line must not wait for later bytes,
 * unless its bytes so far look like UTF-16.
 */
#include "ctl/queues/input.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ctl/ctl.h"

#define CERTAIN_BYTES 8u /* arbitrary: two lines of one character each */

void input_fini(struct input *in)
{
	free(in->ahead);
}

/* Read more bytes, as read(2) does. */
static ssize_t read_in_time(struct input *in)
{
	for (bool ready = in->end_ms == 0; !ready;) {
		const uint64_t left_ms = ctl_left_ms(in->end_ms);

		if (left_ms == 0) {
			ctl_fail(CTL_OVERTIME, "the time of -w is over before the end of standard "
					       "input, so the rest is not pushed");
		}
		ready = poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1,
				(int)MIN(left_ms, INT32_MAX)) == 1;
	}
	return read(STDIN_FILENO, in->ahead + in->len, in->size - in->len);
}

/* The same for a preview. It ends at the file's size, which is 0 for a stream such as in /proc. */
static ssize_t read_preview(struct input *in)
{
	ssize_t n;

	if (in->offset < 0 || in->offset >= in->file_size) {
		return 0;
	}
	n = pread(STDIN_FILENO, in->ahead + in->len, in->size - in->len, in->offset);
	in->offset += MAX(n, 0);
	return n;
}

/* `at` is less than `in->size`. */
static int peek(struct input *in, size_t at)
{
	if (in->ahead == NULL) {
		in->ahead = xmalloc(in->size);
	}
	while (in->len <= at && !in->ended) {
		ssize_t n = in->is_preview ? read_preview(in) : read_in_time(in);

		in->error = n < 0 && errno != EINTR ? errno : 0;
		in->ended = n == 0 || in->error != 0;
		in->len += n > 0 ? (size_t)n : 0;
	}
	return at < in->len ? in->ahead[at] : EOF;
}

/*
 * Returns the name that iconv(1) has for the encoding, or NULL if the list is not certainly UTF-16.
 * Without a byte order mark, it is certain if every second byte up to the end of the first line is
 * NUL, and no other. Text with a NUL after each single character looks the same, but only until its
 * line ends.
 */
static const char *utf16_name(struct input *in)
{
	int first = peek(in, 0);
	size_t nul = first == 0 ? 0 : 1;
	bool ended = false;

	if ((first == 0xff && peek(in, 1) == 0xfe) || (first == 0xfe && peek(in, 1) == 0xff)) {
		return "UTF-16";
	}
	if (first == '\n') {
		return NULL; /* do not wait for the line after an empty one */
	}
	for (size_t i = 0; i < in->size; i++) {
		int byte = peek(in, i);

		if (byte == EOF || (byte == 0) != (i % 2 == nul)) {
			return NULL;
		}
		ended = ended || byte == '\n' || byte == '\r';
		if (ended && i % 2 == 1 && i + 1 >= CERTAIN_BYTES) {
			return nul == 0 ? "UTF-16BE" : "UTF-16LE";
		}
	}
	return NULL;
}

/* The first line would not be pushed before its line feed anyway, so this delays nothing. */
static void find_line_end(struct input *in)
{
	size_t len = 0;

	while (len < in->size && peek(in, len) != EOF && peek(in, len) != '\n') {
		len++;
	}
	in->cr_ends_lines =
		len == in->len && (in->ended || memchr(in->ahead, '\r', len - 1) != NULL);
	if (!in->cr_ends_lines && len > 1 && memchr(in->ahead, '\r', len - 1) != NULL) {
		(void)fputs("coordctl: the first line has a carriage return in it, and stays one "
			    "message: tr '\\r' '\\n' splits it\n",
			stderr);
	}
}

void input_begin_list(struct input *in)
{
	const char *name = utf16_name(in);

	if (name != NULL) {
		ctl_fail(CTL_FAILED,
			"the list cannot be read: it is UTF-16: save it as UTF-8, or "
			"convert it with iconv -f %s -t UTF-8",
			name);
	}
	if (peek(in, 0) == 0xef && peek(in, 1) == 0xbb && peek(in, 2) == 0xbf) {
		in->at = 3;
	}
	find_line_end(in);
}

/* A queue is a regular file too, but each read takes a job. */
static bool is_queue(int fd)
{
	return fgetxattr(fd, "user.coordfs.depth", NULL, 0) >= 0;
}

struct input input_preview(const struct input *in)
{
	const off_t at = lseek(STDIN_FILENO, 0, SEEK_CUR);
	struct input preview = {
		.size = in->size, .cr_ends_lines = in->cr_ends_lines, .is_preview = true};
	struct stat st;

	if (at >= 0 && fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode) &&
		!is_queue(STDIN_FILENO)) {
		preview.offset = at - (off_t)(in->len - in->at);
		preview.file_size = st.st_size;
	}
	return preview;
}

int input_getc(struct input *in)
{
	int byte;

	if (in->at == in->len) {
		in->at = in->len = 0;
		if (peek(in, 0) == EOF) {
			return EOF;
		}
	}
	byte = in->ahead[in->at++];
	return byte == '\r' && in->cr_ends_lines ? '\n' : byte;
}

bool input_is_ready(const struct input *in)
{
	return in->at < in->len || poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, 0) == 1;
}
