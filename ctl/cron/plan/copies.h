/*
 * copies.h - what the planner knows of the other machines' copies of crontabs. Without I/O.
 *
 * Each machine posts COPY@copy: {"version", "running", "jobs"}, with a hash of each job. The post
 * is private, because a hash would confirm a guessed password, and ends soon after its machine.
 * Copies without a name count as one crontab if they have the same path.
 *
 * COPY@seen is {"at", "running"}, and outlasts an outage. The cluster has each edit that the
 * machine has read before that time.
 */
#ifndef COORDFS_CTL_CRON_COPIES_H
#define COORDFS_CTL_CRON_COPIES_H

#include "ctl/cron/plan/planner.h"

/* A hash of all that decides what the crontab's jobs do. Mere comments do not count. */
uint32_t cron_version_of(const struct crontab *tab);
/* The hash of a job in a post. */
uint32_t cron_hash_of_line(const struct cron_copy *own, const struct cron_job *job);
/* The text of the post. The caller frees it. */
char *cron_post_text(const struct cron_copy *own, bool is_running);
/* The same for COPY@seen. */
char *cron_seen_text(int64_t now, bool is_running);

/* Another copy in a directory. Initialise the first field, and the rest with zeros. */
struct cron_other {
	const char *prefix;
	const cJSON *entry;
	char name[CRON_KEY_BYTES]; /* see cron_copy.name */
	char host[CRON_HOST_MAX + 1];
	const struct cron_value *post;
	const cJSON *list; /* of a copy without a name */
	uint32_t version;
	bool has_same_path, is_running;
};

/* Go to the next copy. false: there is none. */
bool cron_next_other(const struct planner *p, struct cron_other *o);
/* Until when has another machine run the stored version? Now, if one still does; 0: no post says.
 */
int64_t cron_posted_until(const struct planner *p);
/* Are the keys of the list just the jobs of the stored version? */
bool cron_lists_version(const struct planner *p, const cJSON *list);

/* These are about jobs of crontabs without a name. */

/* Has another copy the job? With `running`, only those of running machines count. */
bool cron_is_listed(const struct planner *p, const char *job, bool running);
/* Has a different crontab the job: at another path, or running with other jobs? */
bool cron_is_shared(const struct planner *p, const char *job);
/* Before the crontab had its name, has it shared this job with a different line at another path? */
bool cron_was_shared(const struct planner *p, const char *job);
/* The record that this line of a named crontab still has in a copy without the name; or NULL. That
 * may also be another team's crontab, so the job is not taken over. */
const struct cron_state *cron_unnamed_twin(const struct planner *p, const struct cron_job *job);

#endif
