/*
 * record.h - the state of a job as the text of its record, cache/once-per-cron/NAME.
 *
 * It has the form of ctl/locks/record.h: a line for people, and a line of JSON. Nodes read
 * "result", "due", "succeeded" and "differs" there (core/cache/periodic.c). The command is not in
 * it, because all users may read it.
 */
#ifndef COORDFS_CTL_CRON_RECORD_H
#define COORDFS_CTL_CRON_RECORD_H

#include <cjson/cJSON.h>

#include "ctl/cron/state.h"

extern const char *const cron_result_names[CRON_RESULTS];
extern const char *const cron_health_names[CRON_HEALTHS];

/* Any other text gives a state without a schedule. */
void cron_record_parse(struct cron_state *ret_state, const char *text);
/* The caller frees these. */
char *cron_record_text(const struct cron_state *s);
cJSON *cron_run_json(const struct cron_run *run);

#endif
