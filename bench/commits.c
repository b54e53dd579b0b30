/*
 * commits.c - a load generator for changes of several values in one step (backend.h).
 */
#include <errno.h>
#include <getopt.h>

#include "bench/backend.h"
#include "bench/clients.h"
#include "bench/samples.h"

static struct {
	bool one_value;
	char **places;
	unsigned n_places;
	struct connection *connections[CLIENTS_MAX]; /* owned */
} bench;

/* The values exist before the measure begins. */
static void client_begin(unsigned id)
{
	bench.connections[id] = commit_open(bench.places[id % bench.n_places], id);
	(bench.one_value ? commit_one_value : commit_values)(bench.connections[id]);
}

static void client_op(unsigned id, bool measured)
{
	(bench.one_value ? commit_one_value : commit_values)(bench.connections[id]);
}

static void client_end(unsigned id)
{
	backend_close(bench.connections[id]);
}

static _Noreturn void usage(void)
{
	(void)printf("usage: %s commit|replace [-s SECONDS] [-c CLIENTS] [-n NAME] PLACE...\n\n"
		     "Each client replaces %u values of %u bytes in one step, or only one such "
		     "value, again\nand again. Clients are spread over the PLACEs, and share no "
		     "value.\nPrints lines `NAME METRIC VALUE UNIT`. A PLACE is %s.\n",
		program_invocation_short_name, COMMIT_VALUES, COMMIT_VALUE_BYTES, backend_place);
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
	bench.one_value = strcmp(load.name, "replace") == 0;
	if (!bench.one_value && strcmp(load.name, "commit") != 0) {
		misused("the measure must be commit or replace");
	}
	bench.places = argv + optind + 1;
	bench.n_places = (unsigned)(argc - optind - 1);
	clients_measure(&load);
	return 0;
}
