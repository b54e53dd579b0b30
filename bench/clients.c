/*
 * clients.c - see clients.h.
 */
#include "bench/clients.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "bench/samples.h"

#define STACK_BYTES (256u << 10)
#define WARM_UP_US 250000
#define BROKEN "mutual exclusion is broken"

struct client {
	unsigned id;
	pthread_t thread;
	struct samples times;
};

static struct {
	const struct load *load; /* borrowed */
	pthread_barrier_t begin;
	atomic_bool measuring;
	atomic_bool stop;
	atomic_uint inside;           /* 1 + the number of the contended lock's holder; 0: none */
	uint64_t guarded;             /* number of entries, guarded by the contended lock */
	atomic_uint_fast64_t entries; /* the same, counted atomically */
	unsigned holder;  /* the last one; guarded by the contended lock, like the next field */
	uint64_t changes; /* of the holder, in the measured time */
} run;

void clients_check_alone(unsigned client)
{
	if (atomic_exchange(&run.inside, client + 1) != 0) {
		bench_fail(BROKEN, "two clients hold the lock at once");
	}
	run.guarded++;
	run.changes += run.holder != client && atomic_load(&run.measuring);
	run.holder = client;
	(void)atomic_fetch_add(&run.entries, 1);
	if (atomic_exchange(&run.inside, 0) != client + 1) {
		bench_fail(BROKEN, "another client came in before the holder went");
	}
}

static void *client_run(void *arg)
{
	struct client *c = arg;

	run.load->begin(c->id);
	(void)pthread_barrier_wait(&run.begin); /* fails only if it is not initialised */
	while (!atomic_load(&run.stop)) {
		bool measured = atomic_load(&run.measuring);
		uint64_t t = bench_now_ns();

		run.load->op(c->id, measured);
		if (measured) {
			samples_add(&c->times, bench_now_ns() - t);
		}
	}
	run.load->end(c->id);
	return NULL;
}

static void start_clients(struct client *clients)
{
	pthread_attr_t attr;
	int rc = pthread_barrier_init(&run.begin, NULL, run.load->clients + 1);

	(void)pthread_attr_init(&attr); /* cannot fail here, nor can the next */
	(void)pthread_attr_setstacksize(&attr, STACK_BYTES);
	for (unsigned i = 0; i < run.load->clients && rc == 0; i++) {
		clients[i].id = i;
		rc = pthread_create(&clients[i].thread, &attr, client_run, &clients[i]);
	}
	if (rc != 0) {
		bench_fail("clients", strerror(rc));
	}
	(void)pthread_barrier_wait(&run.begin);
}

/* Returns how long the clients were measured. */
static double time_clients(struct client *clients)
{
	uint64_t from;
	double seconds;

	(void)usleep(WARM_UP_US);
	bench_mark("begin");
	from = bench_now_ns();
	atomic_store(&run.measuring, true);
	(void)usleep((useconds_t)(run.load->seconds * 1e6)); /* the real time is measured */
	atomic_store(&run.measuring, false);
	seconds = (double)(bench_now_ns() - from) / 1e9;
	bench_mark("end");
	atomic_store(&run.stop, true);
	for (unsigned i = 0; i < run.load->clients; i++) {
		(void)pthread_join(clients[i].thread, NULL); /* cannot fail: joined only once */
	}
	return seconds;
}

static void print(struct samples *all, double seconds, double fairness)
{
	char metric[64];

	(void)snprintf(metric, sizeof metric, "%s_%uc", run.load->name, run.load->clients);
	samples_print(all, metric);
	bench_result(metric, "rate", (double)all->n / seconds, "ops/s");
	if (run.load->clients > 1) {
		bench_result(metric, "fairness", fairness, "least/most");
	}
	if (run.guarded > 0) {
		bench_result(metric, "changes", (double)run.changes / seconds, "ops/s");
	}
}

void clients_measure(const struct load *load)
{
	struct client *clients = xcalloc(load->clients, sizeof *clients);
	struct samples all = {0};
	size_t least = SIZE_MAX;
	size_t most = 1;
	double seconds;

	run.load = load;
	start_clients(clients);
	seconds = time_clients(clients);
	if (run.guarded != atomic_load(&run.entries)) {
		bench_fail(BROKEN, "a holder's write to the shared counter was lost");
	}
	for (unsigned i = 0; i < load->clients; i++) {
		least = MIN(least, clients[i].times.n);
		most = MAX(most, clients[i].times.n);
		samples_merge(&all, &clients[i].times);
	}
	if (load->name != NULL) {
		print(&all, seconds, (double)least / (double)most);
	}
	samples_fini(&all);
	free(clients);
}

const char *clients_option(struct load *load, int option, const char *value)
{
	char *end = NULL;
	unsigned long clients;

	if (option == 's') {
		load->seconds = strtod(value, &end);
		return *end == '\0' && load->seconds > 0 && load->seconds <= 3600
			       ? NULL
			       : "SECONDS must be a number above 0 and at most 3600";
	}
	clients = strtoul(value, &end, 10);
	load->clients = (unsigned)clients;
	return *end == '\0' && clients >= 1 && clients <= CLIENTS_MAX ? NULL
								      : "CLIENTS must be 1 to 4096";
}
