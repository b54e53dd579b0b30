/*
 * locks.c - a load generator for the locks of other systems (backend.h).
 *
 * The measures `lock` and `handover` are those of bench-mount.
 */
#include <errno.h>
#include <getopt.h>

#include "bench/backend.h"
#include "bench/clients.h"
#include "bench/samples.h"

static struct {
	bool one_lock; /* all clients use one lock; otherwise each has its own */
	char **places;
	unsigned n_places;
	struct connection *locks[CLIENTS_MAX]; /* owned */
} bench;

static void client_begin(unsigned id)
{
	char name[32];

	(void)snprintf(name, sizeof name, "lock-%u", bench.one_lock ? 0 : id);
	bench.locks[id] = lock_open(bench.places[id % bench.n_places], name);
}

static void client_op(unsigned id, bool measured)
{
	lock_acquire(bench.locks[id]);
	if (bench.one_lock) {
		clients_check_alone(id);
	}
	lock_release(bench.locks[id]);
}

static void client_end(unsigned id)
{
	backend_close(bench.locks[id]);
}

static _Noreturn void usage(void)
{
	(void)printf("usage: %s lock|handover [-s SECONDS] [-c CLIENTS] [-n NAME] PLACE...\n\n"
		     "Measures locks as bench-mount does; clients are spread over the PLACEs.\n"
		     "Prints lines `NAME METRIC VALUE UNIT`. A PLACE is %s.\n",
		program_invocation_short_name, backend_place);
	exit(0);
}

static _Noreturn void misused(const char *text)
{
	(void)fprintf(stderr, "%s: %s; see --help\n", program_invocation_short_name, text);
	exit(2);
}

int main(int argc, char **argv)
{
	static const struct option options[] = {{"help", no_argument, NULL, 'h'}, {0}};
	struct load load = {.seconds = 3,
		.clients = 1,
		.begin = client_begin,
		.op = client_op,
		.end = client_end};
	const char *wrong = NULL;
	int c;

	bench_who = "peer";
	while (wrong == NULL && (c = getopt_long(argc, argv, "s:c:n:h", options, NULL)) != -1) {
		if (c == 's' || c == 'c') {
			wrong = clients_option(&load, c, optarg);
		} else if (c == 'n') {
			bench_who = optarg;
		} else if (c == 'h') {
			usage();
		} else {
			wrong = "an option is not known or lacks its value";
		}
	}
	if (wrong != NULL) {
		misused(wrong);
	}
	if (argc - optind < 2) {
		misused("a measure and at least one PLACE are needed");
	}
	load.name = argv[optind];
	bench.one_lock = strcmp(load.name, "handover") == 0;
	if (!bench.one_lock && strcmp(load.name, "lock") != 0) {
		misused("the measure must be lock or handover");
	}
	bench.places = argv + optind + 1;
	bench.n_places = (unsigned)(argc - optind - 1);
	clients_measure(&load);
	return 0;
}
