/*
 * version.h - a stored version of a crontab: which job each line is. Without I/O.
 *
 *   version       the hash of the crontab
 *   versions      the latest hashes, the newest first
 *   serial, at    counts the versions; and when this one was stored
 *   since         when a machine got this edit, if that has reached the cluster late
 *   names         the job of each line, in their order
 *   jobs          the traits of these jobs (pairing.h), in the same order
 *   gone          the jobs without a line, the oldest first: {"traits", "at", "left", "followed"}
 *   rollback      sentences about the last return to an earlier version, for its notification
 *
 * These say what remains to be done to the records, and are removed when that is done:
 *
 *   predecessors  for each renamed job, its former name
 *   added         the jobs that are new (true), or have returned (false)
 *   origins       for each job whose command was that of another job, the name of that job
 *   reverted      the job that is to notify of a return to an earlier version
 *
 * 0.6.0 reads and writes only "version", "names", "jobs" and "predecessors". Releases up to 0.8.0
 * ignore "origins".
 */
#ifndef COORDFS_CTL_CRON_VERSION_H
#define COORDFS_CTL_CRON_VERSION_H

#include "ctl/cron/crontab.h"
#include "ctl/cron/names.h"
#include "ctl/cron/plan/pairing.h"

#define CRON_VERSIONS_MAX 32 /* arbitrary: more than run side by side */

struct cron_version {
	cJSON *json; /* owned; NULL: none is stored */
	uint32_t hash, serial;
	int64_t at, since;            /* 0: it has none */
	struct cron_lines jobs, gone; /* owned */
};

/* Without `stored`, the version is made from the `list` of a copy without a name, if any. */
void cron_version_init(struct cron_version *ret_version, const cJSON *stored, const cJSON *list);
void cron_version_fini(struct cron_version *v);
bool cron_version_has(const struct cron_version *v, const char *job);
/* 0 for the newest hash, and more for older ones. CRON_VERSIONS_MAX: it is unknown. */
int cron_version_age(const struct cron_version *v, uint32_t hash);

/* Has the job's command passed to another job, and is that still to be settled? */
bool cron_version_is_origin(const cJSON *stored, const char *job);
/* The job that a machine with the version `hash` may start for a line. NULL: another version is
 * stored, the job may yet get a pause from its origin, or it is an origin itself. */
const char *cron_version_job(const cJSON *stored, uint32_t hash, size_t line);

/* The lines of a crontab. The caller frees them. */
struct cron_lines cron_lines_of(const struct crontab *tab);

struct cron_claim {
	const struct crontab *tab;
	uint32_t hash;
	int64_t now;
	bool is_edit;   /* the hash becomes the newest */
	bool gets_name; /* the version before is from before the crontab had its name */
	int64_t since;  /* counts only for an edit */
};

/* The version after `v`, whose lines get partners. The caller frees it. */
cJSON *cron_version_next(const struct cron_version *v, const struct cron_claim *claim);
/* Note in `next`, which follows `v`, that it is an earlier version, which `host` has. */
void cron_version_note_rollback(
	cJSON *next, const struct cron_version *v, const struct crontab *tab, const char *host);
/* Name the jobs that start in that note, apart from those that come back paused. */
void cron_version_note_starts(
	cJSON *version, const struct cron_name_list *start, const struct cron_name_list *paused);
void cron_version_add_gone(cJSON *version, const struct cron_line *line);

#endif
