/*
 * backend.h - how the load generators reach a system, so that the same clients measure all systems.
 *
 * A program is one load generator, linked with one backend:
 *
 *                      values.c   queue.c   peers/locks.c   commits.c
 *     values_files.c      x
 *     queue_files.c                  x
 *     commits_http.c                                            x
 *     peers/redis.c       x          x            x
 *     peers/etcd.c        x                       x             x
 *     peers/nats.c                   x
 *
 * Each function waits for the system's answer, and ends the process if the system fails.
 */
#ifndef COORDFS_BENCH_BACKEND_H
#define COORDFS_BENCH_BACKEND_H

#include <stdbool.h>

#define VALUES_MAX 1000 /* arbitrary */
#define VALUE_BYTES 1024
#define MESSAGE_BYTES 100
#define COMMIT_VALUES 16
#define COMMIT_VALUE_BYTES 100

/* Describes PLACE in --help. */
extern const char backend_place[];

struct connection;

/* Ends a connection of queue_open(), lock_open() or commit_open(). */
void backend_close(struct connection *c);

/* Creates and opens all values, so that only reads and writes are measured. To be called by one
 * thread only. The connection lasts until the process ends. */
struct connection *values_connect(const char *place);
void values_read(struct connection *c, unsigned value);
void values_write(struct connection *c, unsigned value);

/* Creates the queue unless it exists. */
struct connection *queue_open(const char *place, const char *name, bool consumes);
void queue_push(struct connection *c);
/* Acknowledges the message that was taken before, and waits for the next one. */
void queue_take(struct connection *c);

/* Each connection is another owner of the lock. */
struct connection *lock_open(const char *place, const char *name);
void lock_acquire(struct connection *c);
void lock_release(struct connection *c);

/* Each client has values of its own. */
struct connection *commit_open(const char *place, unsigned client);
/* Replaces COMMIT_VALUES values in one durable step. */
void commit_values(struct connection *c);
/* Replaces one value, durably. */
void commit_one_value(struct connection *c);

#endif
