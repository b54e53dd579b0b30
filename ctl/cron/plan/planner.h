/*
 * planner.h - what the parts of cron_plan() share: plan.c, settle.c, warnings.c and copies.c.
 *
 * They ask for values as if all were at hand. One that the view lacks looks missing, and turns the
 * step into a read: whatever was decided without it is dropped.
 */
#ifndef COORDFS_CTL_CRON_PLANNER_H
#define COORDFS_CTL_CRON_PLANNER_H

#include "ctl/cron/plan/plan.h"
#include "ctl/cron/plan/version.h"

struct planner {
	const struct cron_copy *own;
	const struct cron_view *view;
	struct cron_step *step;
	bool is_named;
	bool is_blocked;             /* the cluster has refused a record that is needed */
	char key[CRON_KEY_BYTES];    /* of the stored version */
	struct cron_version version; /* owned */
};

/* --- planner.c ------------------------------------------------------------------------- */

/* The first three fields must be set. */
void planner_init(struct planner *p);
void planner_fini(struct planner *p);
bool planner_has_step(const struct planner *p);
/* Is the stored version that of this copy? */
bool planner_is_current(const struct planner *p);

/* The value whose name is `name` + `suffix`. */
const struct cron_value *planner_value(
	const struct planner *p, const char *name, const char *suffix);
const struct cron_state *planner_record(const struct planner *p, const char *job);
/* Does a listing have the value? Ask this before reading outside the crontab's own directory, which
 * a token may forbid. */
bool planner_sees(const struct planner *p, const char *name, const char *suffix);
/* Is the job in the directory of this crontab? */
bool planner_owns(const struct planner *p, const char *job);
/* The record of a job without a line. One from before the crontab's name may be out of reach. */
const struct cron_state *planner_gone_record(const struct planner *p, const char *job);

/* Add a write. NULL: the value has this text, or this round has had a refusal for it. */
struct cron_write *planner_write(
	const struct planner *p, const char *name, const char *suffix, const char *text);
/* `message` may be "". */
void planner_write_record(
	struct planner *p, const char *job, const struct cron_state *s, const char *message);
/* Frees `version`. */
void planner_write_version(const struct planner *p, cJSON *version);

/* --- settle.c -------------------------------------------------------------------------- */

/* Bring the records in line with the stored version. */
void cron_settle(struct planner *p);
/* The record that has the state of a job that may have been renamed. */
const char *cron_holder_of(const struct planner *p, const char *job);
/* The same, or the record that is about to get it. "": that is unknown. */
const char *cron_successor_of(const struct planner *p, const char *job);
/* May a line of this copy use the record of a renamed job for a new one? */
bool cron_may_reopen(const struct planner *p, const char *job);
/* Remove the jobs that have had no line for CRON_KEEP_S. */
void cron_expire(struct planner *p);

/* --- warnings.c ------------------------------------------------------------------------ */

/* Fill in the warnings, the obstacle and the unattended jobs of the step. */
void cron_find_warnings(struct planner *p);

#endif
