/*
 * meter.h - the line on a terminal that shows how far the jobs have come.
 *
 * The line is on standard error. Any message that is printed there replaces it, until the next
 * update.
 */
#ifndef COORDFS_CTL_QUEUES_METER_H
#define COORDFS_CTL_QUEUES_METER_H

#include <stdbool.h>
#include <stdint.h>

#define METER_MS 500u /* between two updates; arbitrary */

struct meter_counts {
	uint64_t done, dead;
	uint64_t left;    /* running or waiting */
	uint64_t running; /* with `knows_workers` */
	bool knows_workers;
	bool has_worker;
	bool paused;
};

struct meter;

/* NULL: standard error is no terminal. The other functions accept that. `queue` is borrowed. */
struct meter *meter_new(const char *queue);
/* Leaves the last line on the terminal. */
void meter_free(struct meter *m);

bool meter_is_due(const struct meter *m);
void meter_update(struct meter *m, const struct meter_counts *counts);
/* In the place of meter_update(), for a command that only sends jobs. */
void meter_update_sent(struct meter *m, uint64_t sent, uint64_t total);
/* Call these before and after writing to standard output, which may lead to the same terminal. */
void meter_hide(struct meter *m);
void meter_show(struct meter *m);

#endif
