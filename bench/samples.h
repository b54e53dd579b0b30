/*
 * samples.h - collects latency samples of one measure, and prints results.
 *
 * A result is a line `who metric value unit`. The programs that measure other
 * systems print the same format, so that one table can hold both. With
 * bench_json, each line is a JSON object with these fields.
 */
#ifndef COORDFS_BENCH_SAMPLES_H
#define COORDFS_BENCH_SAMPLES_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "include/coordfs/util.h"

struct samples {
	uint64_t *ns; /* owned */
	size_t n;
	size_t cap;
};

/* Settings of the program: the name of the measured system, and the format of results. */
extern const char *bench_who;
extern bool bench_json;

uint64_t bench_now_ns(void);
void bench_result(const char *metric, const char *part, double value, const char *unit);
/* Marks the begin or end of a measure for bench/marks.py. Waits for a line of input, which marks.py
 * sends when it has read the counters of the nodes. `what` is "begin" or "end". If the clients rest
 * meanwhile, the time between the marks does not tell the number of operations: then it is "end N".
 */
void bench_mark(const char *what);
/* Prints "PROGRAM: WHAT: WHY", and ends the process with status 1. */
_Noreturn void bench_fail(const char *what, const char *why);

void samples_add(struct samples *s, uint64_t ns);
/* Adds all samples of `from` to `into`, and empties `from`. */
void samples_merge(struct samples *into, struct samples *from);
void samples_sort(struct samples *s);
/* Returns a percentile of sorted samples, in microseconds; per_mille 500 is the median. */
double samples_us(const struct samples *s, unsigned per_mille);
/* Sorts the samples, and prints p50, p99 and p99.9. */
void samples_print(struct samples *s, const char *metric);
void samples_fini(struct samples *s);

#endif
