/*
 * clients.h - runs clients that repeat one operation, each in a thread, and prints how fast they
 * are.
 *
 * The clients begin together, and run for a quarter of a second before the measured time.
 */
#ifndef COORDFS_BENCH_CLIENTS_H
#define COORDFS_BENCH_CLIENTS_H

#include <stdbool.h>

#define CLIENTS_MAX 4096

/* The functions run in the client's thread, and get its number: 0 to `clients` - 1. */
struct load {
	const char *name; /* of the results; NULL: print none */
	unsigned clients;
	double seconds;
	void (*begin)(unsigned client);
	void (*op)(unsigned client, bool measured);
	void (*end)(unsigned client);
};

/* Returns when all clients have ended. Prints NAME_<clients>c_p50, _p99, _p99.9 and _rate, and for
 * several clients _fairness. */
void clients_measure(const struct load *load);

/* For a client that holds the lock which all clients want: ends the process if another client holds
 * the lock too. With this, clients_measure() also prints _changes: how often a second the lock goes
 * to another client. */
void clients_check_alone(unsigned client);

/* Sets the option -s (seconds) or -c (clients) of `load`. Returns NULL, or what is wrong with
 * `value`. */
const char *clients_option(struct load *load, int option, const char *value);

#endif
