/*
 * mount.c - a load generator for locks and values in mounted trees.
 *
 * Each client is a thread with its own descriptor, which makes it a separate owner
 * for flock(2). The program works on any directory, so a local file and an empty
 * FUSE file system are measured with the same calls.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/clients.h"
#include "bench/samples.h"

#define VALUE_BYTES 1024
#define PAUSE_US 2000 /* several commits of a healthy cluster; arbitrary */

extern char **environ;

struct client {
	unsigned id;
	char path[PATH_MAX];
	int fd;
	struct samples acquire; /* only if `parts` is set */
	struct samples release; /* likewise */
};

struct measure {
	const char *name;
	const char *help;
	bool one_lock; /* all clients use one lock; otherwise each has its own */
	bool parts;    /* acquire and release are measured separately */
	bool closed;   /* the operation opens the file itself */
	bool value;    /* the file is a value of VALUE_BYTES, not a lock */
	bool writes;
	void (*op)(struct client *c, bool measured);
};

static struct {
	struct load load;
	const char *prefix;
	const struct measure *measure;
	struct client *clients; /* owned */
} bench = {.load = {.seconds = 3, .clients = 1}, .prefix = "bench"};

static _Noreturn void die(const char *what)
{
	bench_fail(what, strerror(errno));
}

/* --- operations ----------------------------------------------------------------------------- */

static void lock(struct client *c)
{
	if (flock(c->fd, LOCK_EX) < 0) {
		die(c->path);
	}
}

static void unlock(struct client *c)
{
	if (flock(c->fd, LOCK_UN) < 0) {
		die(c->path);
	}
}

static void open_file(struct client *c)
{
	c->fd = open(c->path, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
	if (c->fd < 0) {
		die(c->path);
	}
}

static void op_lock(struct client *c, bool measured)
{
	lock(c);
	unlock(c);
}

/* Some changes are committed after their answer: the pauses let that finish before the next call.
 */
static void op_parts(struct client *c, bool measured)
{
	uint64_t t = bench_now_ns();

	lock(c);
	if (measured) {
		samples_add(&c->acquire, bench_now_ns() - t);
	}
	(void)usleep(PAUSE_US); /* a shorter pause only makes the result worse */
	t = bench_now_ns();
	unlock(c);
	if (measured) {
		samples_add(&c->release, bench_now_ns() - t);
	}
	(void)usleep(PAUSE_US);
}

static void op_open(struct client *c, bool measured)
{
	open_file(c);
	lock(c);
	if (close(c->fd) < 0) {
		die(c->path);
	}
}

static void op_handover(struct client *c, bool measured)
{
	lock(c);
	clients_check_alone(c->id);
	unlock(c);
}

static void op_spawn(struct client *c, bool measured)
{
	char *argv[] = {(char *)(uintptr_t) "flock", c->path, (char *)(uintptr_t) "true", NULL};
	int status;
	pid_t pid;

	errno = posix_spawnp(&pid, argv[0], NULL, NULL, argv, environ);
	if (errno != 0 || waitpid(pid, &status, 0) != pid) {
		die("flock");
	}
	if (status != 0) {
		errno = EIO;
		die("flock FILE true failed");
	}
}

/* --- values --------------------------------------------------------------------------------- */

static void write_value(int fd, const char *path)
{
	static const char value[VALUE_BYTES];

	if (pwrite(fd, value, sizeof value, 0) != sizeof value) {
		die(path);
	}
}

static void read_value(int fd, const char *path)
{
	char value[2 * VALUE_BYTES];

	if (pread(fd, value, sizeof value, 0) != VALUE_BYTES) {
		die(path);
	}
}

/* Write the value, and, if the client only reads, reopen the file for reading only. */
static void open_value(struct client *c)
{
	open_file(c);
	write_value(c->fd, c->path);
	if (bench.measure->writes) {
		return;
	}
	if (close(c->fd) < 0) {
		die(c->path);
	}
	c->fd = open(c->path, O_RDONLY | O_CLOEXEC);
	if (c->fd < 0) {
		die(c->path);
	}
}

static void op_read(struct client *c, bool measured)
{
	read_value(c->fd, c->path);
}

static void op_write(struct client *c, bool measured)
{
	write_value(c->fd, c->path);
}

static void open_read_close(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0) {
		die(path);
	}
	read_value(fd, path);
	(void)close(fd); /* was only read */
}

static void op_open_read(struct client *c, bool measured)
{
	open_read_close(c->path);
}

static void op_cat(struct client *c, bool measured)
{
	char command[PATH_MAX + 32];

	(void)snprintf(command, sizeof command, "cat '%s' >/dev/null", c->path);
	if (system(command) != 0) {
		die(command);
	}
}

static const struct measure measures[] = {
	{.name = "lock", .op = op_lock, .help = "flock + unlock on an open descriptor"},
	{.name = "parts",
		.op = op_parts,
		.parts = true,
		.help = "the same, acquire and release timed apart, with pauses between"},
	{.name = "open",
		.op = op_open,
		.closed = true,
		.help = "open + flock + close, as a program that locks once"},
	{.name = "handover",
		.op = op_handover,
		.one_lock = true,
		.help = "flock + unlock of one lock by all clients; checks mutual exclusion"},
	{.name = "spawn", .op = op_spawn, .closed = true, .help = "the command: flock FILE true"},
	{.name = "read", .op = op_read, .value = true, .help = "pread of a value of 1 KiB"},
	{.name = "write",
		.op = op_write,
		.value = true,
		.writes = true,
		.help = "pwrite of a value of 1 KiB"},
	{.name = "openread",
		.op = op_open_read,
		.value = true,
		.help = "open + pread + close of such a value"},
	{.name = "cat", .op = op_cat, .value = true, .help = "the command: cat FILE, in a shell"},
};

/* --- a run ---------------------------------------------------------------------------------- */

static void client_begin(unsigned id)
{
	if (bench.measure->value) {
		open_value(&bench.clients[id]);
	} else if (!bench.measure->closed) {
		open_file(&bench.clients[id]);
	}
}

static void client_op(unsigned id, bool measured)
{
	bench.measure->op(&bench.clients[id], measured);
}

static void client_end(unsigned id)
{
	if (!bench.measure->closed) {
		(void)close(bench.clients[id].fd); /* the measure is over */
	}
}

/* Choose the client's file. A mount of coordfs has separate directories for locks and values. */
static void place_client(struct client *c, const char *dir)
{
	const char *own = bench.measure->value ? "/cache" : "/locks";
	char there[PATH_MAX];
	struct stat st;
	const char *sub = "";

	(void)snprintf(there, sizeof there, "%s%s", dir, own);
	if (stat(there, &st) == 0 && S_ISDIR(st.st_mode)) {
		sub = own;
	}
	(void)snprintf(c->path, sizeof c->path, "%s%s/%s-%u", dir, sub, bench.prefix,
		bench.measure->one_lock ? 0 : c->id);
}

static void print_parts(void)
{
	struct samples acquire = {0};
	struct samples release = {0};

	for (unsigned i = 0; i < bench.load.clients; i++) {
		samples_merge(&acquire, &bench.clients[i].acquire);
		samples_merge(&release, &bench.clients[i].release);
	}
	samples_print(&acquire, "acquire");
	samples_print(&release, "release");
	samples_fini(&acquire);
	samples_fini(&release);
}

static void run(char **dirs, unsigned n_dirs)
{
	bench.clients = xcalloc(bench.load.clients, sizeof *bench.clients);
	for (unsigned i = 0; i < bench.load.clients; i++) {
		bench.clients[i].id = i;
		place_client(&bench.clients[i], dirs[i % n_dirs]);
	}
	bench.load.name = bench.measure->parts ? NULL : bench.measure->name;
	bench.load.begin = client_begin;
	bench.load.op = client_op;
	bench.load.end = client_end;
	clients_measure(&bench.load);
	if (bench.measure->parts) {
		print_parts();
	}
	free(bench.clients);
}

/* --- options -------------------------------------------------------------------------------- */

static void usage(FILE *to)
{
	(void)fprintf(to, "usage: bench-mount MEASURE [-s SECONDS] [-c CLIENTS] [-n NAME] "
			  "[-p PREFIX] [--json] DIR...\n\n"
			  "Measures locks and values in DIR..., mounts of coordfs or any "
			  "directories; clients are\n"
			  "spread over them. Prints lines `NAME METRIC VALUE UNIT`. Measures:\n\n");
	for (size_t i = 0; i < ARRAY_SIZE(measures); i++) {
		(void)fprintf(to, "  %-10s %s\n", measures[i].name, measures[i].help);
	}
	(void)fprintf(to,
		"\n  -s, --seconds SECONDS  for that long, after a warm-up; default 3\n"
		"  -c, --clients CLIENTS  at once; default 1\n"
		"  -n, --name NAME        who is measured, for the result lines; default coordfs\n"
		"  -p, --prefix PREFIX    of the names of files; default bench\n"
		"      --json             a JSON object a line instead\n"
		"      --help\n");
}

static _Noreturn void misused(const char *text)
{
	(void)fprintf(stderr, "bench-mount: %s; see bench-mount --help\n", text);
	exit(2);
}

static void parse_option(int c)
{
	const char *wrong;

	switch (c) {
	case 's':
	case 'c':
		wrong = clients_option(&bench.load, c, optarg);
		if (wrong != NULL) {
			misused(wrong);
		}
		break;
	case 'n':
		bench_who = optarg;
		break;
	case 'p':
		bench.prefix = optarg;
		break;
	case 'j':
		bench_json = true;
		break;
	case 'h':
		usage(stdout);
		exit(0);
	default:
		misused("an option is not known or lacks its value");
	}
}

static const struct measure *find_measure(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(measures); i++) {
		if (strcmp(name, measures[i].name) == 0) {
			return &measures[i];
		}
	}
	misused("there is no such measure");
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{"seconds", required_argument, NULL, 's'},
		{"clients", required_argument, NULL, 'c'},
		{"name", required_argument, NULL, 'n'},
		{"prefix", required_argument, NULL, 'p'},
		{"json", no_argument, NULL, 'j'},
		{"help", no_argument, NULL, 'h'},
		{0},
	};
	int c;

	while ((c = getopt_long(argc, argv, "s:c:n:p:h", options, NULL)) != -1) {
		parse_option(c);
	}
	if (argc - optind < 2) {
		misused("a MEASURE and at least one DIR are needed");
	}
	bench.measure = find_measure(argv[optind]);
	run(argv + optind + 1, (unsigned)(argc - optind - 1));
	return 0;
}
