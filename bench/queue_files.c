/*
 * queue_files.c - queues in mounted trees: see backend.h.
 *
 * A message is a line. Each read(2) returns one message, and acknowledges the message before it.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "bench/backend.h"
#include "bench/samples.h"

const char backend_place[] = "a mount of coordfs";

struct connection {
	int fd;
	char line[MESSAGE_BYTES + 1];
};

struct connection *queue_open(const char *place, const char *name, bool consumes)
{
	struct connection *c = xmalloc(sizeof *c);
	char path[PATH_MAX];

	(void)snprintf(path, sizeof path, "%s/queues/%s", place, name);
	c->fd = open(path, (consumes ? O_RDONLY : O_WRONLY) | O_CREAT | O_CLOEXEC, 0600);
	if (c->fd < 0) {
		bench_fail(path, strerror(errno));
	}
	memset(c->line, 'x', MESSAGE_BYTES);
	c->line[MESSAGE_BYTES] = '\n';
	return c;
}

void backend_close(struct connection *c)
{
	(void)close(c->fd); /* each write has been checked */
	free(c);
}

static void check_whole(const char *call, ssize_t bytes)
{
	if (bytes != MESSAGE_BYTES + 1) {
		bench_fail(call, bytes < 0 ? strerror(errno) : "the message has another size");
	}
}

void queue_push(struct connection *c)
{
	check_whole("write", write(c->fd, c->line, sizeof c->line));
}

void queue_take(struct connection *c)
{
	char message[4096];

	check_whole("read", read(c->fd, message, sizeof message));
}
