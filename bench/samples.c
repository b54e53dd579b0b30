/*
 * samples.c - see samples.h.
 */
#include "bench/samples.h"

#include <errno.h>

const char *bench_who = "coordfs";
bool bench_json;

uint64_t bench_now_ns(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

void bench_result(const char *metric, const char *part, double value, const char *unit)
{
	(void)printf(bench_json ? "{\"who\":\"%s\",\"metric\":\"%s_%s\",\"value\":%.6g,"
				  "\"unit\":\"%s\"}\n"
				: "%s %s_%s %.6g %s\n",
		bench_who, metric, part, value, unit);
	(void)fflush(stdout);
}

void bench_mark(const char *what)
{
	if (getenv("BENCH_MARKS") != NULL) {
		(void)printf("# %s\n", what);
		(void)fflush(stdout);
		(void)getchar();
	}
}

_Noreturn void bench_fail(const char *what, const char *why)
{
	(void)fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, what, why);
	_Exit(1); /* exit(3) would run the handlers of libraries that other threads still use */
}

void samples_add(struct samples *s, uint64_t ns)
{
	if (s->n == s->cap) {
		s->cap = s->cap == 0 ? 4096 : s->cap * 2;
		s->ns = xrealloc(s->ns, s->cap * sizeof *s->ns);
	}
	s->ns[s->n++] = ns;
}

void samples_merge(struct samples *into, struct samples *from)
{
	for (size_t i = 0; i < from->n; i++) {
		samples_add(into, from->ns[i]);
	}
	samples_fini(from);
}

static int compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a;
	uint64_t y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

void samples_sort(struct samples *s)
{
	if (s->n > 0) {
		qsort(s->ns, s->n, sizeof *s->ns, compare);
	}
}

double samples_us(const struct samples *s, unsigned per_mille)
{
	size_t i = s->n * per_mille / 1000;

	return s->n == 0 ? 0 : (double)s->ns[MIN(i, s->n - 1)] / 1000.0;
}

void samples_print(struct samples *s, const char *metric)
{
	samples_sort(s);
	bench_result(metric, "p50", samples_us(s, 500), "us");
	bench_result(metric, "p99", samples_us(s, 990), "us");
	bench_result(metric, "p99.9", samples_us(s, 999), "us");
}

void samples_fini(struct samples *s)
{
	free(s->ns);
	memset(s, 0, sizeof *s);
}
