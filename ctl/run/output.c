/*
 * output.c - reads the pipe of a command's standard output.
 */
#include "ctl/run/output.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "include/coordfs/util.h"

void output_reset(struct output *o, bool wanted)
{
	o->wanted = wanted;
	o->is_cut = o->was_open = false;
	o->len = 0;
}

static ssize_t take(struct output *o, int pipe, size_t max)
{
	static char excess[64u << 10];
	ssize_t n;

	if (o->len == sizeof o->bytes) {
		o->is_cut = true;
		return read(pipe, excess, MIN(max, sizeof excess));
	}
	n = read(pipe, o->bytes + o->len, MIN(max, sizeof o->bytes - o->len));
	o->len += (size_t)MAX(n, 0);
	return n;
}

/* A command that writes without an end must not keep the keeper here. */
bool output_read(struct output *o, int pipe)
{
	struct pollfd fd = {pipe, POLLIN, 0};
	int left = 0;

	(void)poll(&fd, 1, 0);              /* first: without a writer, the count below is final */
	(void)ioctl(pipe, FIONREAD, &left); /* cannot fail for a pipe */
	for (ssize_t n = 1; left > 0 && n > 0; left -= (int)n) {
		n = take(o, pipe, (size_t)left);
	}
	return (fd.revents & POLLHUP) == 0;
}
