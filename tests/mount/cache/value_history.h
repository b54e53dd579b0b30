/*
 * value_history.h - records the reads and writes of clients, and checks that they are linearizable:
 * that they can have happened one after the other.
 *
 * Each write has a unique number, which shows what write a read has seen. The checker goes through
 * the events of a value in order of time, and keeps all orders that explain the answers so far.
 * When an operation is answered, it extends each order by open operations until that one has taken
 * effect (Lowe, "Testing for linearizability", 2017). If no order is left, the history is wrong.
 *
 * A log is a value that clients change only by appending records. Readers report which record came
 * right before each other record, so the last record identifies the whole content.
 *
 * A node that dies or loses its session also loses the writes that it had answered, but not yet
 * written back. The value is then what it was before them. The checker allows this only for writes
 * of that node that were answered at most `writeback` before the trouble, and were neither synced
 * nor read on another node. A lost write must never be read again. The writes that one trouble
 * has certainly lost must not be more than `writeback` apart.
 */
#ifndef COORDFS_TESTS_VALUE_HISTORY_H
#define COORDFS_TESTS_VALUE_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct event {
	unsigned key;
	unsigned node; /* whose mount the client used */
	bool write;
	bool synced;
	uint64_t number; /* of the write (made or read); for a log, of its last record, or 0 */
	uint64_t begin;
	uint64_t end; /* UINT64_MAX: the call failed or never returned */
};

/* A reader of a log saw record `number` right after record `of`; 0: at the start of the log. */
struct behind {
	uint64_t number;
	uint64_t of;
};

/* A time in which the node may have lost writes that were not synced. */
struct trouble {
	unsigned node;
	uint64_t begin;
	uint64_t end;                   /* UINT64_MAX: the trouble goes on */
	uint64_t first_end, last_begin; /* of the certainly lost writes; set by the checker */
};

struct history {
	struct event *events; /* owned */
	size_t n;
	size_t cap;
	struct behind *behind; /* owned */
	size_t n_behind;
	size_t cap_behind;
	struct trouble *troubles; /* owned */
	size_t n_troubles;
	uint64_t writeback; /* longest time to write-back, in the unit of the events */
};

void history_add(struct history *h, const struct event *e);
void history_add_behind(struct history *h, uint64_t number, uint64_t of);
/* Without this call, the checker accepts no lost write. */
void history_add_trouble(struct history *h, const struct trouble *t);
/* Moves the events and records of `from` to `h`. */
void history_take(struct history *h, struct history *from);
void history_fini(struct history *h);
/* `log` is the key of the value that is a log. Prints counts of events, and each contradiction. */
bool history_check(struct history *h, unsigned log);

#endif
