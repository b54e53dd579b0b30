/*
 * value_clients.c - many clients read, write, replace and append values through several mounts. At
 * the end the program checks that the results are linearizable (value_history.h).
 *
 *   mount_value_clients [-c CLIENTS] [-s SECONDS] [-S SEED] [-t TROUBLES -w MS] DIR...
 *
 * Clients are threads, spread over the mounts. Each notes when an operation began, when it was
 * answered, and which number it wrote or read. Mounts may die and come back during the run: a
 * failed operation may have happened or not, at any time after it began.
 *
 * Without -t, no answered write may be lost. TROUBLES is a file with a line for each time that a
 * node was killed, paused or cut off: the node's number, counted from 1 in the order of DIR, when
 * the trouble began, and when the node's session had ended, both in seconds as in /proc/uptime.
 * Without the second time, the trouble goes on. Writes that such a node answered less than MS
 * before the trouble may be lost, unless they were synced.
 *
 * Prints counts of the operations. If the results are not linearizable, prints why and exits
 * with 1.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/mount/cache/value_history.h"

#define CLIENTS_MAX 256
#define KEYS 5
#define SMALL_KEYS                                                                                 \
	2        /* the first keys: of one size, written in place, also read by kept descriptors */
#define LOG KEYS /* the key of the log */
#define RECORD_BYTES 20 /* of a record in the log, or a number in a value */
#define REPEATS_MAX 400 /* of the number in a value: some values take more than a page */
#define VALUE_MAX (REPEATS_MAX * RECORD_BYTES)
#define PAUSE_US 2000 /* after a failure, and between two checks for the client's turn */
/* Less than half of the default `writeback`, after which no write can be lost. */
#define TURN_NS 300000000u

struct client {
	pthread_t thread;
	unsigned id;
	const char *dir;
	unsigned node;
	unsigned short seed[3];
	uint64_t n; /* numbers given out */
	struct history history;
	int fds[KEYS]; /* kept open for reading, or -1 */
	char *buf;
	size_t buf_bytes;
	char *log; /* content of the log at the last read */
	size_t log_len;
};

static atomic_bool stop;
static unsigned nodes;
static bool takes_turns;
static atomic_uint errors[256]; /* number of failed operations by errno */

static uint64_t now_ns(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_BOOTTIME, &t); /* cannot fail; the clock of /proc/uptime */
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static _Noreturn void die(const char *what)
{
	(void)fprintf(stderr, "value_clients: %s: %s\n", what, strerror(errno));
	exit(2);
}

static int failed_so(int rc)
{
	if (rc < 0) {
		atomic_fetch_add(&errors[(unsigned)errno % 256], 1);
	}
	return rc;
}

static void print_errors(void)
{
	unsigned i;

	for (i = 0; i < 256; i++) {
		if (errors[i] > 0) {
			(void)printf("%u times: %s\n", errors[i], strerror((int)i));
		}
	}
}

static long random_below(struct client *c, long n)
{
	return nrand48(c->seed) % n;
}

static char *path_of(const struct client *c, const char *kind, unsigned key, char path[512])
{
	(void)snprintf(path, 512, "%s/%s%u", c->dir, kind, key);
	return path;
}

/* --- values --------------------------------------------------------------------------------- */

/* Write the text of a value: its number, repeated so often as the number determines, so that a read
 * can detect a mix of two values. */
static size_t value_text(unsigned key, uint64_t number, char *text)
{
	size_t n = key < SMALL_KEYS ? 50 : number % 7 == 0 ? REPEATS_MAX : 1 + number % 9;
	size_t i;

	for (i = 0; i < n; i++) {
		(void)sprintf(text + i * RECORD_BYTES, "%019llu\n", (unsigned long long)number);
	}
	return n * RECORD_BYTES;
}

static uint64_t value_parse(unsigned key, const char *text, size_t len)
{
	char want[VALUE_MAX + 1];
	uint64_t number = len >= RECORD_BYTES ? strtoull(text, NULL, 10) : 0;

	if (len != value_text(key, number, want) || memcmp(text, want, len) != 0) {
		(void)fprintf(stderr, "value_clients: %u: no whole value: %zu bytes, %.19s\n", key,
			len, len > 0 ? text : "");
		exit(1);
	}
	return number;
}

/* Note which record follows which, for all that is new since the last read. Returns the number of
 * the last record. */
static uint64_t log_parse(struct client *c, const char *text, size_t len)
{
	uint64_t of, number;
	char want[RECORD_BYTES + 1];
	size_t at = 0;

	while (at < len && at < c->log_len && memcmp(text + at, c->log + at, RECORD_BYTES) == 0) {
		at += RECORD_BYTES;
	}
	number = at > 0 ? strtoull(text + at - RECORD_BYTES, NULL, 10) : 0;
	for (; at < len; at += RECORD_BYTES) {
		of = number;
		number = strtoull(text + at, NULL, 10);
		(void)sprintf(want, "%019llu\n", (unsigned long long)number);
		if (len - at < RECORD_BYTES || memcmp(text + at, want, RECORD_BYTES) != 0) {
			(void)fprintf(stderr, "value_clients: log: no record at %zu of %zu bytes\n",
				at, len);
			exit(1);
		}
		history_add_behind(&c->history, number, of);
	}
	c->log = realloc(c->log, len + 1);
	if (c->log == NULL) {
		die("memory");
	}
	memcpy(c->log, text, len);
	c->log_len = len;
	return number;
}

/* --- operations ----------------------------------------------------------------------------- */

static bool write_all(int fd, const char *text, size_t len)
{
	return write(fd, text, len) == (ssize_t)len;
}

/* Returns 0 or -1. `path` may be relative to the directory `at`. */
static int write_file_at(
	int at, const char *path, int flags, const char *text, size_t len, bool synced)
{
	int fd = openat(at, path, O_WRONLY | O_CLOEXEC | flags, 0644);
	bool written;

	if (fd < 0) {
		return -1;
	}
	written = write_all(fd, text, len) && (!synced || fsync(fd) == 0);
	return close(fd) == 0 && written ? 0 : -1;
}

static int write_file(const char *path, int flags, const char *text, size_t len, bool synced)
{
	return write_file_at(AT_FDCWD, path, flags, text, len, synced);
}

/* Both calls use one descriptor of the directory, and so the same mount. If the node died in
 * between, its successor might rename an old content of the temporary file. */
static int write_and_rename(
	const struct client *c, const struct event *e, const char *text, size_t len)
{
	int dir = open(c->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	char temporary[32], name[32];
	int rc = -1;

	if (dir < 0) {
		return -1;
	}
	(void)snprintf(temporary, sizeof temporary, "tmp%u", c->id);
	(void)snprintf(name, sizeof name, "r%u", e->key);
	if (write_file_at(dir, temporary, O_CREAT | O_TRUNC, text, len, e->synced) == 0) {
		rc = renameat(dir, temporary, dir, name);
	}
	(void)close(dir); /* was only read */
	return rc;
}

/* Replace a value. The small ones always have the same size, so one write(2) does it in place. For
 * the others that would not be atomic for clients of the same node, so they are replaced by
 * rename(2). */
static int replace(struct client *c, const struct event *e)
{
	char text[VALUE_MAX + 1], path[512];
	size_t len = value_text(e->key, e->number, text);

	return e->key < SMALL_KEYS
		       ? write_file(path_of(c, "r", e->key, path), 0, text, len, e->synced)
		       : write_and_rename(c, e, text, len);
}

static int append(struct client *c, const struct event *e)
{
	char text[RECORD_BYTES + 1], path[512];

	(void)sprintf(text, "%019llu\n", (unsigned long long)e->number);
	return write_file(path_of(c, "log", 0, path), O_APPEND, text, RECORD_BYTES, e->synced);
}

static void do_write(struct client *c, unsigned key)
{
	struct event e = {.key = key,
		.node = c->node,
		.write = true,
		.synced = random_below(c, 4) == 0,
		.number = ((uint64_t)(c->id + 1) << 32) + ++c->n,
		.begin = now_ns()};

	e.end = failed_so((key == LOG ? append : replace)(c, &e)) == 0 ? now_ns() : UINT64_MAX;
	e.synced = e.synced && e.end != UINT64_MAX;
	history_add(&c->history, &e);
	if (e.end == UINT64_MAX) {
		(void)usleep(PAUSE_US);
	}
}

/* Reads the value to its end. Returns its length or -1. */
static ssize_t read_value(struct client *c, int fd)
{
	size_t len = 0;
	ssize_t n;

	do {
		if (c->buf_bytes - len < VALUE_MAX) {
			c->buf_bytes = 2 * c->buf_bytes + VALUE_MAX;
			c->buf = realloc(c->buf, c->buf_bytes);
		}
		if (c->buf == NULL) {
			die("memory");
		}
		n = read(fd, c->buf + len, c->buf_bytes - len);
		len += n > 0 ? (size_t)n : 0;
	} while (n > 0);
	return n < 0 ? -1 : (ssize_t)len;
}

static void failed(struct client *c)
{
	unsigned i;

	for (i = 0; i < KEYS; i++) {
		if (c->fds[i] >= 0) {
			(void)close(c->fds[i]); /* the mount may be dead */
			c->fds[i] = -1;
		}
	}
	(void)usleep(PAUSE_US);
}

static ssize_t read_file(struct client *c, const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t len = fd < 0 ? -1 : read_value(c, fd);

	if (fd >= 0) {
		(void)close(fd); /* was only read */
	}
	return len;
}

/* Read a small value through a descriptor that stays open. One pread(2) gets all of its present
 * content. */
static ssize_t read_kept(struct client *c, unsigned key)
{
	char path[512];

	if (c->fds[key] < 0) {
		c->fds[key] = open(path_of(c, "r", key, path), O_RDONLY | O_CLOEXEC);
	}
	if (c->buf_bytes < VALUE_MAX) {
		return read_file(c, path_of(c, "r", key, path)); /* also allocates the buffer */
	}
	return c->fds[key] < 0 ? -1 : pread(c->fds[key], c->buf, VALUE_MAX, 0);
}

static ssize_t read_key(struct client *c, unsigned key)
{
	char path[512];

	if (key == LOG) {
		return read_file(c, path_of(c, "log", 0, path));
	}
	return key < SMALL_KEYS && random_below(c, 2) == 0
		       ? read_kept(c, key)
		       : read_file(c, path_of(c, "r", key, path));
}

static bool do_read(struct client *c, unsigned key)
{
	struct event e = {.key = key, .node = c->node, .begin = now_ns()};
	ssize_t len = read_key(c, key);

	if (failed_so(len < 0 ? -1 : 0) < 0) {
		failed(c);
		return false;
	}
	e.end = now_ns();
	e.number = key == LOG ? log_parse(c, c->buf, (size_t)len)
			      : value_parse(key, c->buf, (size_t)len);
	history_add(&c->history, &e);
	return true;
}

/* Only writes that no other node has read can be lost. To get some of them, the clients of all
 * nodes run together for one turn, and then those of one node at a time. */
static void wait_for_turn(const struct client *c)
{
	while (takes_turns && !atomic_load(&stop)) {
		uint64_t turn = now_ns() / TURN_NS % (nodes + 1);

		if (turn == 0 || turn == c->node) {
			return;
		}
		(void)usleep(PAUSE_US); /* a signal may cut it short */
	}
}

static void *run(void *arg)
{
	struct client *c = arg;

	while (!atomic_load(&stop)) {
		unsigned key = (unsigned)random_below(c, KEYS);

		wait_for_turn(c);

		switch (random_below(c, 10)) {
		case 0:
		case 1:
		case 2:
			do_write(c, key);
			break;
		case 3:
			do_write(c, LOG);
			break;
		case 4:
			(void)do_read(c, LOG); /* a read may fail */
			break;
		default:
			(void)do_read(c, key); /* likewise */
		}
	}
	return NULL;
}

/* --- begin, end ----------------------------------------------------------------------------- */

static void must(bool done, const char *path)
{
	if (!done) {
		die(path);
	}
}

/* Write each value in several lengths, and let every node read each of them, so that the nodes know
 * that its size changes (see docs/internals/decisions/0014). The history begins with the last of
 * these writes. */
static void prepare(struct client *clients, unsigned n, struct history *all)
{
	char text[VALUE_MAX + 1], path[512];
	unsigned key, i, round;

	for (key = 0; key < KEYS; key++) {
		struct event e = {
			.key = key, .write = true, .synced = true, .number = key + 1, .end = 1};

		for (round = 4; round-- > 0;) {
			size_t len = value_text(key, key + 1 + round, text);

			must(write_file(path_of(&clients[0], "r", key, path), O_CREAT | O_TRUNC,
				     text, len, true) == 0,
				path);
			for (i = 0; i < n; i++) {
				must(read_file(&clients[i], path_of(&clients[i], "r", key, path)) ==
						(ssize_t)len,
					path);
			}
		}
		history_add(all, &e);
	}
	must(write_file(path_of(&clients[0], "log", 0, path), O_CREAT | O_TRUNC, "", 0, true) == 0,
		path);
	history_add(all, &(struct event){.key = LOG, .write = true, .synced = true, .end = 1});
}

/* Read each value once more at the end, through any mount that answers. */
static void read_last(struct client *clients, unsigned n)
{
	unsigned key, i;

	for (key = 0; key <= LOG; key++) {
		for (i = 0; !do_read(&clients[i % n], key); i++) {
			must(i < 1000, "the last read");
		}
	}
}

static void read_troubles(struct history *h, const char *path)
{
	FILE *f = fopen(path, "re");
	char line[128];

	must(f != NULL, path);
	while (fgets(line, sizeof(line), f) != NULL) {
		double begin = 0, end = 0;
		unsigned node = 0;
		int n = sscanf(line, "%u %lf %lf", &node, &begin, &end);

		must(n >= 2, path);
		end += 0.01; /* the time in the file is rounded down */
		history_add_trouble(h, &(struct trouble){.node = node,
					       .begin = (uint64_t)(begin * 1e9),
					       .end = n == 2 ? UINT64_MAX : (uint64_t)(end * 1e9)});
	}
	(void)fclose(f); /* was only read */
}

static long number_of(const char *text, long least, long most)
{
	char *end = NULL;
	long n = strtol(text, &end, 10);

	if (*end != '\0' || n < least || n > most) {
		(void)fprintf(stderr, "value_clients: not a number from %ld to %ld: %s\n", least,
			most, text);
		exit(2);
	}
	return n;
}

int main(int argc, char **argv)
{
	static struct client clients[CLIENTS_MAX];
	long count = 12, seconds = 5, seed = 1, writeback_ms = 0;
	const char *troubles = NULL;
	struct history all = {0};
	unsigned i, k;
	bool ok;
	int c;

	while ((c = getopt(argc, argv, "c:s:S:t:w:")) != -1) {
		switch (c) {
		case 'c':
			count = number_of(optarg, 1, CLIENTS_MAX);
			break;
		case 's':
			seconds = number_of(optarg, 1, 86400);
			break;
		case 'S':
			seed = number_of(optarg, 0, 1000000000);
			break;
		case 't':
			troubles = optarg;
			break;
		case 'w':
			writeback_ms = number_of(optarg, 1, 1000000);
			break;
		default:
			return 2;
		}
	}
	if (optind == argc) {
		(void)fprintf(stderr, "value_clients: a directory is needed\n");
		return 2;
	}
	nodes = (unsigned)(argc - optind);
	takes_turns = troubles != NULL;
	for (i = 0; i < (unsigned)count; i++) {
		clients[i].id = i;
		clients[i].node = i % nodes + 1;
		clients[i].dir = argv[optind + (int)clients[i].node - 1];
		clients[i].seed[0] = (unsigned short)i;
		clients[i].seed[1] = (unsigned short)seed;
		clients[i].seed[2] = (unsigned short)(seed >> 16);
		for (k = 0; k < KEYS; k++) {
			clients[i].fds[k] = -1;
		}
	}
	prepare(clients, (unsigned)count, &all);
	for (i = 0; i < (unsigned)count; i++) {
		errno = pthread_create(&clients[i].thread, NULL, run, &clients[i]);
		if (errno != 0) {
			die("pthread_create");
		}
	}
	(void)sleep((unsigned)seconds); /* an early end only makes it shorter */
	atomic_store(&stop, true);
	for (i = 0; i < (unsigned)count; i++) {
		(void)pthread_join(clients[i].thread, NULL);
	}
	read_last(clients, (unsigned)count);
	for (i = 0; i < (unsigned)count; i++) {
		history_take(&all, &clients[i].history);
	}
	if (troubles != NULL) {
		read_troubles(&all, troubles);
		all.writeback = (uint64_t)writeback_ms * 1000000;
	}
	print_errors();
	ok = history_check(&all, LOG);
	history_fini(&all);
	return ok ? 0 : 1;
}
