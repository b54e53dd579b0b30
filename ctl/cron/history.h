/*
 * history.h - the last runs of a job, and the times that it has missed: a JSON array in NAME@runs,
 * the oldest first. NAME@output has {"token", "output"} for those that have written something.
 */
#ifndef COORDFS_CTL_CRON_HISTORY_H
#define COORDFS_CTL_CRON_HISTORY_H

#include "ctl/cron/store.h"

#define CRON_HISTORY_MAX 20

/* These two may be repeated. If one is refused, as by a full store, the record is right all the
 * same. */
void history_add_run(struct client *c, const char *name, const struct cron_run *run,
	const char *output, uint64_t limit_ms);
void history_add_gap(
	struct client *c, const char *name, const struct cron_gap *gap, int64_t missed);
/* The entry of a gap, which the caller frees. `missed` is as in the state: times that have raised
 * no alarm get "skipped". */
cJSON *history_gap_json(const struct cron_gap *gap, int64_t missed);

/* The array, with "output" where the caller may read it. The caller frees it. NULL: the cluster has
 * not answered. */
cJSON *history_read(struct client *c, const char *name);

#endif
