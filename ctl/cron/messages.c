/*
 * messages.c - a standard error that waits only briefly for its reader: see messages.h.
 */
#include "ctl/cron/messages.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/util.h"

#define WAIT_MS 1000 /* arbitrary */

/* cookie_write_function_t. O_NONBLOCK would affect the jobs too. A pipe with room takes PIPE_BUF
 * bytes. */
static ssize_t write_message(void *cookie, const char *bytes, size_t len)
{
	struct pollfd room = {.fd = STDERR_FILENO, .events = POLLOUT};
	const int error = errno;

	for (size_t done = 0; done < len && TEMP_FAILURE_RETRY(poll(&room, 1, WAIT_MS)) > 0;) {
		const ssize_t n = TEMP_FAILURE_RETRY(
			write(STDERR_FILENO, bytes + done, MIN(len - done, PIPE_BUF)));

		if (n <= 0) {
			break; /* there is nowhere else to say it */
		}
		done += (size_t)n;
	}
	errno = error;
	return (ssize_t)len;
}

void cron_drop_stalled_messages(void)
{
	FILE *stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_message});

	NEED_MEMORY(stream != NULL);
	(void)setvbuf(stream, NULL, _IONBF, 0); /* cannot fail without a buffer */
	stderr = stream;
}
