/*
 * plan.h - decides what an edit of a crontab does to its jobs. Without I/O.
 *
 * A round (follower.c) calls cron_plan(), does the step, and repeats that until a step has neither
 * reads nor writes. An edit goes through these stages:
 *
 *   1. Claim: one write stores the new version (version.h), with the job of each line.
 *   2. Settle: renamed jobs move to their new records, jobs without a line are put aside, and new
 *      jobs learn whose run and pause they follow (settle.c). That needs only the stored version,
 *      so any machine of a named crontab does it, and does it before it claims another.
 *   3. Enrol: the machines with this version write their schedules into the records.
 *
 * A machine may die after any write: the planner keeps nothing between two steps.
 */
#ifndef COORDFS_CTL_CRON_PLAN_H
#define COORDFS_CTL_CRON_PLAN_H

#include "ctl/cron/plan/view.h"

#define CRON_KEEP_S (INT64_C(7) * 24 * 3600) /* a job without a line */
#define CRON_RESTART_S 15                    /* three times RestartSec of coordfs-cron@.service */
#define CRON_LATE_S 15                       /* for an edit: more than an election takes */
#define CRON_OUTDATED_MINUTES 10             /* more than a deploy takes */
#define CRON_DETAIL_BYTES 1024

/* This machine's copy of the crontab. All is borrowed. */
struct cron_copy {
	const struct crontab *tab;
	const char *path, *host;
	const char *name;    /* the prefix, and MACHINE-HASH */
	const char *refusal; /* why the file's last edit does not count; or "" */
	uint32_t version;    /* see cron_version_of() */
	uint32_t user;
	const cJSON *former; /* its keys: other prefixes under which the machine has run the file */
	int64_t unsent;      /* when it has read the first edit since its last round; or 0 */
	int64_t written;     /* when it has got the file of that edit; it stays after the round */
};

/* A write or removal happens only while the value is as in the view. The step's `guard` and its own
 * are compared with the view before that, in requests of their own, so they may have changed since.
 * The writes of one step do not depend on each other. */
struct cron_write {
	char name[CRON_KEY_BYTES];
	char guard[CRON_KEY_BYTES]; /* "": none */
	char *text;                 /* owned; NULL: remove the value */
	bool is_private;
	bool is_edit; /* counts once, or two edited machines would displace each other for ever */
	bool is_optional;             /* see CRON_ASSUMED */
	bool is_news;                 /* other machines must hear of it */
	char message[CRON_KEY_BYTES]; /* about the job, for the log; "": none */
};

enum cron_warning {
	CRON_WARN_UNREADABLE,
	CRON_WARN_DIFFERS,
	CRON_WARN_SHARED,
	CRON_WARN_OUTDATED,
	CRON_WARN_MOVED,
	CRON_WARN_FOREIGN,
	CRON_WARN_HELD,
	CRON_WARN_RENAMED,
	CRON_WARN_UNNAMED,
	CRON_WARN_REFUSED,
	CRON_WARN_DROPPED,
	CRON_WARNINGS
};

extern const char *const cron_warning_marks[CRON_WARNINGS];

struct cron_step {
	cJSON *reads;              /* owned: its keys are values that the view lacks */
	struct cron_write *writes; /* owned; none while there are reads */
	size_t n_writes, writes_cap;
	char guard[CRON_KEY_BYTES];

	/* Of the last step of a round: */
	cJSON *jobs;       /* owned: its keys are the jobs of the lines; none if outdated */
	cJSON *unattended; /* owned: other jobs, about which this machine is to notify */
	bool is_current;
	bool is_orphaned;       /* the machine waits for an edit that no running machine has */
	bool must_restart;      /* its own edit is not stored, which takes a first round */
	int64_t outdated_since; /* 0: the copy is current */
	char current_on[CRON_HOST_MAX + 1]; /* then: a machine with the current version; or "" */
	char warnings[CRON_WARNINGS][CRON_DETAIL_BYTES]; /* "": none */
	char obstacle[CRON_DETAIL_BYTES]; /* keeps a line from running, and no record says so */
};

void cron_plan(
	const struct cron_copy *own, const struct cron_view *view, struct cron_step *ret_step);
void cron_step_fini(struct cron_step *step);
/* A hash of the texts that give the times of a line: see cron_state.line. */
uint32_t cron_times_of(const struct crontab *tab, const struct cron_job *job);

#endif
