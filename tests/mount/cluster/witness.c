/*
 * witness.c - many processes on all mounts contend for one lock, and check in shared memory that no
 * two of them ever hold conflicting locks.
 *
 *   witness [-s SEED] [-g GRANTS] [-e] LOCK...
 *
 * The LOCKs are the files of one lock on all mounts. Each mount has some clients, which use flock,
 * POSIX or OFD locks, and always wait for them. A client that holds bytes marks them in the shared
 * memory, and finds there the marks of others. With -e, all clients lock all bytes exclusively. The
 * lock is then granted in the order of the requests, so each client should get the same share of
 * the GRANTS; less than half of that share is a failure.
 *
 * After a failure the program prints a message and exits with status 1.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "include/coordfs/util.h"

enum {
	CLIENTS_A_NODE = 4,
	CLIENTS_MAX = 64,
	BYTES = 12, /* the last one stands for all that follow */
	EXCLUSIVE = -1,
};

enum kind {
	BY_FLOCK,
	BY_POSIX,
	BY_OFD,
};

/* Shared by all clients. */
struct witness {
	atomic_int held[BYTES]; /* number of shared holders, or EXCLUSIVE */
	atomic_uint ready;      /* number of clients that have opened the lock */
	atomic_uint_fast64_t grants;
	uint64_t grants_of[CLIENTS_MAX]; /* each client writes its own */
	atomic_bool failed;
};

struct client {
	unsigned index;
	enum kind kind;
	int fd;
	uint64_t random;
	uint64_t grants_max;
	unsigned n_clients;
	bool equal; /* all clients lock all bytes exclusively */
	struct witness *witness;
};

struct want {
	bool shared;
	unsigned from, to; /* inclusive */
};

/* splitmix64 (Steele, Lea, Flood: "Fast Splittable Pseudorandom Number Generators", 2014). */
static uint64_t draw(struct client *c, uint64_t below)
{
	uint64_t z = (c->random += UINT64_C(0x9e3779b97f4a7c15));

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return (z ^ (z >> 31)) % below;
}

static _Noreturn void fail(const struct client *c, const char *what)
{
	(void)fprintf(stderr, "client %u: %s\n", c->index, what);
	c->witness->failed = true;
	_exit(1);
}

/* --- the lock ------------------------------------------------------------------------ */

static int lock_range(const struct client *c, const struct want *w, short type)
{
	struct flock range = {
		.l_type = type,
		.l_whence = SEEK_SET,
		.l_start = w->from,
		.l_len = w->to == BYTES - 1 ? 0 : w->to - w->from + 1,
	};

	return fcntl(c->fd, c->kind == BY_OFD ? F_OFD_SETLKW : F_SETLKW, &range);
}

static void lock(const struct client *c, const struct want *w)
{
	int rc = c->kind == BY_FLOCK ? flock(c->fd, w->shared ? LOCK_SH : LOCK_EX)
				     : lock_range(c, w, w->shared ? F_RDLCK : F_WRLCK);

	if (rc < 0) {
		fail(c, strerror(errno));
	}
}

static void unlock(const struct client *c, const struct want *w)
{
	if ((c->kind == BY_FLOCK ? flock(c->fd, LOCK_UN) : lock_range(c, w, F_UNLCK)) < 0) {
		fail(c, strerror(errno));
	}
}

/* --- the witness --------------------------------------------------------------------- */

static void mark(const struct client *c, const struct want *w)
{
	for (unsigned b = w->from; b <= w->to; b++) {
		atomic_int *held = &c->witness->held[b];
		int before = 0;

		if (!w->shared && !atomic_compare_exchange_strong(held, &before, EXCLUSIVE)) {
			fail(c, "holds exclusively what somebody else holds");
		}
		if (w->shared && atomic_fetch_add(held, 1) < 0) {
			fail(c, "shares what somebody holds exclusively");
		}
	}
}

static void unmark(const struct client *c, const struct want *w)
{
	for (unsigned b = w->from; b <= w->to; b++) {
		atomic_int *held = &c->witness->held[b];
		int before = EXCLUSIVE;

		if (!w->shared && !atomic_compare_exchange_strong(held, &before, 0)) {
			fail(c, "what it held exclusively is held by somebody else");
		}
		if (w->shared && atomic_fetch_sub(held, 1) <= 0) {
			fail(c, "what it shared is held exclusively");
		}
	}
}

/* --- clients ------------------------------------------------------------------------- */

static struct want draw_want(struct client *c)
{
	struct want w = {.to = BYTES - 1};

	if (c->equal) {
		return w;
	}
	w.shared = draw(c, 3) == 0;
	if (c->kind != BY_FLOCK) {
		w.from = (unsigned)draw(c, BYTES);
		w.to = w.from + (unsigned)draw(c, 4);
		w.to = MIN(w.to, BYTES - 1);
	}
	return w;
}

static void client_runs(struct client *c)
{
	struct witness *w = c->witness;
	const struct timespec hold = {.tv_nsec = 20000};

	while (w->grants < c->grants_max && !w->failed) {
		struct want want = draw_want(c);

		lock(c, &want);
		mark(c, &want);
		w->grants_of[c->index]++;
		w->grants++;
		(void)nanosleep(&hold, NULL);
		unmark(c, &want);
		unlock(c, &want);
	}
}

/* A client that began late would miss its share. */
static void wait_for_others(const struct client *c)
{
	const struct timespec pause_time = {.tv_nsec = 1000000};

	c->witness->ready++;
	while (c->witness->ready < c->n_clients && !c->witness->failed) {
		(void)nanosleep(&pause_time, NULL);
	}
}

/* The client is killed when the parent ends. */
static pid_t client_start(struct client c, const char *path)
{
	pid_t pid = fork();

	if (pid != 0) {
		return pid;
	}
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0) {
		fail(&c, "prctl");
	}
	c.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
	if (c.fd < 0) {
		fail(&c, strerror(errno));
	}
	wait_for_others(&c);
	client_runs(&c);
	_exit(0);
}

/* --- the outcome --------------------------------------------------------------------- */

static bool is_fair(const struct witness *w, unsigned n, bool equal, uint64_t seed, double seconds)
{
	uint64_t least = UINT64_MAX, most = 0, total = 0;

	for (unsigned i = 0; i < n; i++) {
		least = MIN(least, w->grants_of[i]);
		most = MAX(most, w->grants_of[i]);
		total += w->grants_of[i];
	}
	(void)printf("seed %" PRIu64 ": %" PRIu64 " grants to %u clients in %.1f s, %s: %" PRIu64
		     " to %" PRIu64 " each, a share is %" PRIu64 "\n",
		seed, total, n, seconds, equal ? "all want all" : "ranges and flock", least, most,
		total / n);
	return !equal || least >= total / n / 2;
}

static bool all_ended_well(unsigned n)
{
	bool well = true;
	int status;

	for (unsigned i = 0; i < n; i++) {
		if (wait(&status) < 0 || !WIFEXITED(status) || WEXITSTATUS(status) != 0) {
			well = false;
		}
	}
	return well;
}

static double now(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int run(struct client pattern, char *const *paths, unsigned n_paths)
{
	struct witness *w =
		mmap(NULL, sizeof *w, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	unsigned n = n_paths * CLIENTS_A_NODE;
	uint64_t seed = pattern.random;
	double began = now();
	bool well;

	if (w == MAP_FAILED) {
		perror("mmap");
		return 3;
	}
	pattern.witness = w;
	pattern.n_clients = n;
	for (unsigned i = 0; i < n; i++) {
		pattern.index = i;
		pattern.kind = (enum kind)(i / n_paths % 3);
		pattern.random = seed * CLIENTS_MAX + i;
		if (client_start(pattern, paths[i % n_paths]) < 0) {
			perror("fork");
			return 3;
		}
	}
	well = all_ended_well(n);
	return is_fair(w, n, pattern.equal, seed, now() - began) && well ? 0 : 1;
}

int main(int argc, char **argv)
{
	struct client pattern = {.random = (uint64_t)time(NULL), .grants_max = 1000};
	unsigned n_paths;
	bool good = true;
	int o;

	while ((o = getopt(argc, argv, "s:g:e")) != -1) {
		switch (o) {
		case 's':
			pattern.random = strtoull(optarg, NULL, 10);
			break;
		case 'g':
			pattern.grants_max = strtoull(optarg, NULL, 10);
			break;
		case 'e':
			pattern.equal = true;
			break;
		default:
			good = false;
			break;
		}
	}
	n_paths = (unsigned)(argc - optind);
	if (!good || n_paths < 1 || n_paths > CLIENTS_MAX / CLIENTS_A_NODE) {
		(void)fprintf(stderr, "usage: witness [-s SEED] [-g GRANTS] [-e] LOCK...\n");
		return 2;
	}
	return run(pattern, argv + optind, n_paths);
}
