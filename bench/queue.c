/*
 * queue.c - a load generator for queues, in mounted trees or on other systems (backend.h).
 *
 * Producers push messages of 100 bytes, and wait until each is durable. Consumers take one message
 * after the other. Each client is a thread with its own descriptor or connection. The rate counts
 * all messages, from the first push until the last one is taken.
 */
#include <errno.h>
#include <getopt.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "bench/backend.h"
#include "bench/samples.h"

#define CLIENTS_MAX 1024
#define QUEUES_MAX 128
#define SETTLE_US 300000 /* time for the readers to start waiting */
#define LOOK_US 200

static struct {
	double seconds;
	unsigned producers;
	unsigned consumers;
	char *queues[QUEUES_MAX]; /* client N uses number N modulo n_queues */
	unsigned n_queues;
	char **places;
	unsigned n_places;
	pthread_barrier_t opened; /* for all clients */
	pthread_barrier_t go;     /* for the producers */
	atomic_bool stop;
	atomic_ullong put;
	atomic_ullong taken;
	atomic_ullong last_ns;
} bench = {.seconds = 3,
	.producers = 1,
	.consumers = 1,
	.queues = {(char *)(uintptr_t) "bench"},
	.n_queues = 1};

struct client {
	unsigned id;
	pthread_t thread;
	struct samples put;
};

static struct connection *open_queue(unsigned id, bool consumes)
{
	struct connection *queue = queue_open(
		bench.places[id % bench.n_places], bench.queues[id % bench.n_queues], consumes);

	(void)pthread_barrier_wait(&bench.opened); /* fails only if it is not initialised */
	return queue;
}

static void *produce(void *arg)
{
	struct client *c = arg;
	struct connection *queue = open_queue(c->id, false);

	(void)pthread_barrier_wait(&bench.go);
	while (!atomic_load(&bench.stop)) {
		uint64_t begin = bench_now_ns();

		queue_push(queue);
		samples_add(&c->put, bench_now_ns() - begin);
		atomic_fetch_add(&bench.put, 1);
	}
	backend_close(queue);
	return NULL;
}

/* Runs until the process ends: each consumer waits for ever for one more message. */
static void *consume(void *arg)
{
	const struct client *c = arg;
	struct connection *queue = open_queue(c->id, true);

	for (;;) {
		queue_take(queue);
		atomic_store(&bench.last_ns, bench_now_ns());
		atomic_fetch_add(&bench.taken, 1);
	}
	return NULL;
}

static void start(struct client *c, unsigned id, void *(*run)(void *))
{
	c->id = id;
	errno = pthread_create(&c->thread, NULL, run, c);
	if (errno != 0) {
		bench_fail("clients", strerror(errno));
	}
}

static void print(struct client *producers, double seconds, uint64_t begin)
{
	struct samples all = {0};
	char metric[64];
	uint64_t most;

	for (unsigned i = 0; i < bench.producers; i++) {
		samples_merge(&all, &producers[i].put);
	}
	most = atomic_load(&bench.last_ns);
	(void)snprintf(metric, sizeof metric, "queue_%up%uc", bench.producers, bench.consumers);
	bench_result(metric, "put_rate", (double)all.n / seconds, "msg/s");
	if (bench.consumers > 0) {
		bench_result(
			metric, "rate", (double)all.n / ((double)(most - begin) / 1e9), "msg/s");
	}
	(void)snprintf(metric, sizeof metric, "queue_%up%uc_put", bench.producers, bench.consumers);
	samples_print(&all, metric);
	samples_fini(&all);
}

static void run(void)
{
	struct client *clients = xcalloc(bench.producers + bench.consumers, sizeof *clients);
	uint64_t begin;
	char end[32];

	/* These fail only for a count of 0. */
	(void)pthread_barrier_init(&bench.opened, NULL, bench.producers + bench.consumers + 1);
	(void)pthread_barrier_init(&bench.go, NULL, bench.producers + 1);
	for (unsigned i = 0; i < bench.consumers; i++) {
		start(&clients[bench.producers + i], i, consume);
	}
	for (unsigned i = 0; i < bench.producers; i++) {
		start(&clients[i], i, produce);
	}
	(void)pthread_barrier_wait(&bench.opened);
	(void)usleep(SETTLE_US);
	bench_mark("begin");
	begin = bench_now_ns();
	(void)pthread_barrier_wait(&bench.go);
	(void)usleep((useconds_t)(bench.seconds * 1e6));
	atomic_store(&bench.stop, true);
	for (unsigned i = 0; i < bench.producers; i++) {
		(void)pthread_join(clients[i].thread, NULL); /* cannot fail: joined only once */
	}
	while (bench.consumers > 0 && atomic_load(&bench.taken) < atomic_load(&bench.put)) {
		(void)usleep(LOOK_US);
	}
	(void)snprintf(end, sizeof end, "end %llu", atomic_load(&bench.put));
	bench_mark(end);
	print(clients, bench.seconds, begin);
	free(clients);
}

static _Noreturn void usage(FILE *to, int status)
{
	(void)fprintf(to,
		"usage: %s [-s SECONDS] [-p PRODUCERS] [-c CONSUMERS] [-n NAME] "
		"[-q QUEUE[,QUEUE...]]\n"
		"                   [--json] PLACE...\n\n"
		"Measures queues (default: `bench`); clients are spread over the queues and the "
		"PLACEs.\n"
		"Prints lines `NAME METRIC VALUE UNIT`. A PLACE is %s.\n",
		program_invocation_short_name, backend_place);
	exit(status);
}

static unsigned clients_of(const char *text)
{
	char *end = NULL;
	unsigned long n = strtoul(text, &end, 10);

	if (*end != '\0' || n > CLIENTS_MAX) {
		usage(stderr, 2);
	}
	return (unsigned)n;
}

static void name_queues(char *list)
{
	char *rest = list;

	bench.n_queues = 0;
	while (rest != NULL) {
		if (bench.n_queues == QUEUES_MAX) {
			usage(stderr, 2);
		}
		bench.queues[bench.n_queues++] = strsep(&rest, ",");
	}
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{"json", no_argument, NULL, 'j'}, {"help", no_argument, NULL, 'h'}, {0}};
	int c;

	while ((c = getopt_long(argc, argv, "s:p:c:n:q:h", options, NULL)) != -1) {
		switch (c) {
		case 's':
			bench.seconds = strtod(optarg, NULL);
			break;
		case 'p':
			bench.producers = clients_of(optarg);
			break;
		case 'c':
			bench.consumers = clients_of(optarg);
			break;
		case 'n':
			bench_who = optarg;
			break;
		case 'q':
			name_queues(optarg);
			break;
		case 'j':
			bench_json = true;
			break;
		default:
			usage(c == 'h' ? stdout : stderr, c == 'h' ? 0 : 2);
		}
	}
	if (optind == argc || !(bench.seconds > 0 && bench.seconds <= 600) || bench.producers < 1) {
		usage(stderr, 2);
	}
	bench.places = argv + optind;
	bench.n_places = (unsigned)(argc - optind);
	run();
	return 0;
}
