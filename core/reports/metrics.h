/*
 * metrics.h - this node's metrics in the format of Prometheus: status/metrics, and GET /metrics.
 */
#ifndef COORDFS_METRICS_H
#define COORDFS_METRICS_H

#include "include/coordfs/core.h"
#include "include/coordfs/took.h"

/* What the HTTP API has counted of one path. */
struct metrics_path {
	const char *path;
	const struct took *took;
	uint64_t failed;
};

struct metric_declared {
	const char *name;   /* without "coordfs_" */
	const char *labels; /* their names, for the manual */
	const char *type;
	const char *help;
};

/* The rows of the table, from 0. NULL: there are no more. */
const struct metric_declared *metrics_declared(size_t row);
/* All metrics. Those of the HTTP API are left out if `n_paths` is 0. The caller frees the text. */
char *metrics_text(struct core *c, const struct metrics_path *paths, size_t n_paths);

#endif
