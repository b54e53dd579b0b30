/*
 * values.c - a load generator for values that clients at several places read and write.
 *
 * The same clients work on mounted trees and on other systems (backend.h). Measures:
 *
 *   miss     time to read a value right after it was written at another place
 *   take     time to write a value right after it was read at another place
 *   mix      all clients use 1000 values with frequencies by Zipf's law; one call in twenty writes
 *   uniform  the same, with equal frequencies (-u)
 */
#include <errno.h>
#include <getopt.h>
#include <math.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "bench/backend.h"
#include "bench/samples.h"

#define CLIENTS_MAX 256
#define WARM_UP_US 1000000 /* lets each place cache the values that it uses most */
#define WRITES 0.05

struct client {
	struct connection *at; /* borrowed */
	pthread_t thread;
	struct samples reads;
	struct samples writes;
	unsigned short seed[3];
};

static double seconds = 3;
static double mix_seconds; /* 0: as `seconds` */
static unsigned n_clients = 12;
static bool also_uniform;
static bool uniform; /* measure `uniform` instead of `mix` */
static atomic_bool measuring;
static atomic_bool stop;

/* --- a miss --------------------------------------------------------------------------------- */

static void measure_misses(struct connection *writer, struct connection *reader)
{
	uint64_t end = bench_now_ns() + (uint64_t)(seconds / 2 * 1e9);
	struct samples take = {0};
	struct samples miss = {0};
	uint64_t t, written;

	while ((t = bench_now_ns()) < end) {
		values_write(writer, 0);
		written = bench_now_ns();
		samples_add(&take, written - t);
		values_read(reader, 0);
		samples_add(&miss, bench_now_ns() - written);
	}
	samples_print(&miss, "value_miss");
	samples_print(&take, "value_take");
	samples_fini(&miss);
	samples_fini(&take);
}

/* --- the mix -------------------------------------------------------------------------------- */

/* Draw a value by Zipf's law with exponent 1: the n-th is used 1/n as often as the first. */
static unsigned choose(struct client *c)
{
	double x = erand48(c->seed);

	if (uniform) {
		return (unsigned)(x * VALUES_MAX);
	}
	return MIN((unsigned)exp(x * log(VALUES_MAX + 1)), VALUES_MAX) - 1;
}

static void *client_run(void *arg)
{
	struct client *c = arg;

	while (!atomic_load(&stop)) {
		unsigned value = choose(c);
		bool writes = erand48(c->seed) < WRITES;
		uint64_t t = bench_now_ns();

		(writes ? values_write : values_read)(c->at, value);
		if (atomic_load(&measuring)) {
			samples_add(writes ? &c->writes : &c->reads, bench_now_ns() - t);
		}
	}
	return NULL;
}

static void print_mix(struct client *clients, double took)
{
	struct samples reads = {0};
	struct samples writes = {0};
	const char *name = uniform ? "uniform" : "mix";
	char metric[40];

	for (unsigned i = 0; i < n_clients; i++) {
		samples_merge(&reads, &clients[i].reads);
		samples_merge(&writes, &clients[i].writes);
	}
	(void)snprintf(metric, sizeof metric, "value_%s_%uc", name, n_clients);
	bench_result(metric, "rate", (double)(reads.n + writes.n) / took, "ops/s");
	(void)snprintf(metric, sizeof metric, "value_%s_%uc_read", name, n_clients);
	samples_print(&reads, metric);
	(void)snprintf(metric, sizeof metric, "value_%s_%uc_write", name, n_clients);
	samples_print(&writes, metric);
	samples_fini(&reads);
	samples_fini(&writes);
}

static void measure_mix(char **places, unsigned n_places)
{
	struct client *clients = xcalloc(n_clients, sizeof *clients);
	uint64_t from;
	double took;

	atomic_store(&stop, false);
	for (unsigned i = 0; i < n_clients; i++) {
		clients[i].at = values_connect(places[i % n_places]);
		clients[i].seed[0] = (unsigned short)i;
	}
	for (unsigned i = 0; i < n_clients; i++) {
		if (pthread_create(&clients[i].thread, NULL, client_run, &clients[i]) != 0) {
			bench_fail("clients", "a thread cannot be started");
		}
	}
	(void)usleep(WARM_UP_US); /* may be cut short: the real time is measured */
	bench_mark("begin");
	from = bench_now_ns();
	atomic_store(&measuring, true);
	(void)usleep((useconds_t)((mix_seconds > 0 ? mix_seconds : seconds) * 1e6));
	atomic_store(&measuring, false);
	took = (double)(bench_now_ns() - from) / 1e9;
	bench_mark("end");
	atomic_store(&stop, true);
	for (unsigned i = 0; i < n_clients; i++) {
		(void)pthread_join(clients[i].thread, NULL); /* cannot fail: joined only once */
	}
	print_mix(clients, took);
	free(clients);
}

/* --- options -------------------------------------------------------------------------------- */

static void usage(FILE *to)
{
	(void)fprintf(to,
		"usage: %s [-s SECONDS] [-m SECONDS] [-c CLIENTS] [-n NAME] [-u] PLACE...\n\n"
		"Measures %u values of %u bytes that CLIENTS, spread over the PLACEs, read and "
		"write (one time in\n"
		"twenty), and how long a read takes of what was written at another place. Prints "
		"lines\n"
		"`NAME METRIC VALUE UNIT`. A PLACE is %s.\n\n"
		"  -s SECONDS  for that long, after a warm-up; default 3\n"
		"  -m SECONDS  another time for the CLIENTS than for the single reads\n"
		"  -c CLIENTS  at once; default 12\n"
		"  -n NAME     who is measured, for the result lines; default coordfs\n"
		"  -u          measure all values read and written equally often, too\n",
		program_invocation_short_name, VALUES_MAX, VALUE_BYTES, backend_place);
}

static _Noreturn void misused(void)
{
	usage(stderr);
	exit(2);
}

static void parse_option(int c)
{
	switch (c) {
	case 's':
		seconds = strtod(optarg, NULL);
		break;
	case 'm':
		mix_seconds = strtod(optarg, NULL);
		break;
	case 'c':
		n_clients = (unsigned)strtoul(optarg, NULL, 10);
		break;
	case 'n':
		bench_who = optarg;
		break;
	case 'u':
		also_uniform = true;
		break;
	case 'h':
		usage(stdout);
		exit(0);
	default:
		misused();
	}
}

int main(int argc, char **argv)
{
	static const struct option options[] = {{"help", no_argument, NULL, 'h'}, {0}};
	struct connection *last = NULL;
	int c;

	while ((c = getopt_long(argc, argv, "s:m:c:n:uh", options, NULL)) != -1) {
		parse_option(c);
	}
	if (optind == argc || !(seconds > 0 && seconds <= 3600) || n_clients < 1 ||
		n_clients > CLIENTS_MAX) {
		misused();
	}
	for (int i = optind; i < argc; i++) {
		last = values_connect(argv[i]);
	}
	measure_misses(last, values_connect(argv[optind]));
	measure_mix(argv + optind, (unsigned)(argc - optind));
	if (also_uniform) {
		uniform = true;
		measure_mix(argv + optind, (unsigned)(argc - optind));
	}
	return 0;
}
