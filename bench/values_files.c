/*
 * values_files.c - values as files: see backend.h.
 *
 * Clients of one directory share its descriptors, like the threads of a program. Each value has one
 * descriptor for reading and one for writing.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/backend.h"
#include "bench/samples.h"

const char backend_place[] = "a directory, or a mount of coordfs";

struct connection {
	const char *place; /* borrowed */
	int readers[VALUES_MAX];
	int writers[VALUES_MAX];
	struct connection *next;
};

static struct connection *connections; /* owned, until the process ends */

static _Noreturn void stop_with(const char *what)
{
	bench_fail(what, strerror(errno));
}

/* Raise the limit of open files: each value needs two descriptors in each directory. */
static void raise_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &limit); /* if it fails, so does open(2) */
	}
}

static int open_value(const char *path, int flags)
{
	int fd = open(path, flags | O_CLOEXEC, 0666);

	if (fd < 0) {
		stop_with(path);
	}
	return fd;
}

/* Create a value. Other nodes see the new file once it is closed. */
static void create_value(const char *path)
{
	static const char bytes[VALUE_BYTES];
	int fd = open_value(path, O_WRONLY | O_CREAT);

	if (write(fd, bytes, sizeof bytes) != sizeof bytes || close(fd) < 0) {
		stop_with(path);
	}
}

/* Open all values. The first place creates them, and the others find them. */
static void open_all(struct connection *c)
{
	char dir[PATH_MAX];
	char path[PATH_MAX + 16];
	struct stat st;

	(void)snprintf(dir, sizeof dir, "%s/cache", c->place);
	if (stat(dir, &st) != 0 || !S_ISDIR(st.st_mode)) {
		(void)snprintf(dir, sizeof dir, "%s", c->place);
	}
	for (unsigned i = 0; i < VALUES_MAX; i++) {
		(void)snprintf(path, sizeof path, "%s/value-%u", dir, i);
		if (c->next == NULL) {
			create_value(path);
		}
		c->readers[i] = open_value(path, O_RDONLY);
		c->writers[i] = open_value(path, O_WRONLY);
	}
}

struct connection *values_connect(const char *place)
{
	struct connection *c = connections;

	while (c != NULL && strcmp(c->place, place) != 0) {
		c = c->next;
	}
	if (c == NULL) {
		raise_limit();
		c = xcalloc(1, sizeof *c);
		c->place = place;
		c->next = connections;
		connections = c;
		open_all(c);
	}
	return c;
}

void values_read(struct connection *c, unsigned value)
{
	char bytes[2 * VALUE_BYTES];

	if (pread(c->readers[value], bytes, sizeof bytes, 0) != VALUE_BYTES) {
		stop_with("read");
	}
}

void values_write(struct connection *c, unsigned value)
{
	static const char bytes[VALUE_BYTES];

	if (pwrite(c->writers[value], bytes, sizeof bytes, 0) != sizeof bytes) {
		stop_with("write");
	}
}
