/*
 * lossy_stderr.c - a stream that polls before it writes: see lossy_stderr.h.
 *
 * O_NONBLOCK would affect all other programs that have the file. Without it, the write still waits
 * if one of them takes the last room just after the poll.
 */
#include "common/lossy_stderr.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/util.h"

/* The lock of the stream protects it. */
struct lossy {
	int wait_ms;
	size_t n_dropped; /* since the last notice */
};

/* A pipe with room takes PIPE_BUF bytes without waiting. */
static bool try_write(const char *bytes, size_t len, int wait_ms)
{
	struct pollfd room = {.fd = STDERR_FILENO, .events = POLLOUT};

	while (len > 0 && TEMP_FAILURE_RETRY(poll(&room, 1, wait_ms)) > 0) {
		const ssize_t n =
			TEMP_FAILURE_RETRY(write(STDERR_FILENO, bytes, MIN(len, PIPE_BUF)));

		if (n <= 0) {
			break;
		}
		bytes += n;
		len -= (size_t)n;
	}
	return len == 0;
}

static bool try_notice(const struct lossy *l)
{
	char text[160];

	(void)snprintf(text, sizeof text,
		"%.40s: %zu messages were dropped, for lack of room in the log\n",
		program_invocation_short_name, l->n_dropped);
	return try_write(text, strlen(text), l->wait_ms);
}

/* cookie_write_function_t */
static ssize_t write_message(void *cookie, const char *bytes, size_t len)
{
	struct lossy *l = cookie;
	const int error = errno;

	if (l->n_dropped > 0 && try_notice(l)) {
		l->n_dropped = 0;
	}
	if (l->n_dropped > 0 || !try_write(bytes, len, l->wait_ms)) {
		l->n_dropped++;
	}
	errno = error;
	return (ssize_t)len;
}

void lossy_stderr_begin(int buffering, int wait_ms)
{
	static struct lossy lossy;
	FILE *stream = fopencookie(&lossy, "w", (cookie_io_functions_t){.write = write_message});

	NEED_MEMORY(stream != NULL);
	lossy.wait_ms = wait_ms;
	(void)setvbuf(stream, NULL, buffering, 0); /* cannot fail with a valid mode */
	stderr = stream;
}
