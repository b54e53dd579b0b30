/*
 * service.h - the processes of `coordctl cron FILE`.
 *
 *   coordctl       reads the crontab, and sleeps until a job must be checked (service.c)
 *    |- follower   makes the jobs known, and reads their records after each announcement (enrol.c)
 *    |- turn       one for each check of a job: runs it, or waits for the end of its run elsewhere
 *    |             (turn.c, command.c, handover.c)
 *    `- notifier   tells the user about a job (notify.c)
 *
 * Only the children talk to the cluster, so nothing delays the times of other jobs. They tell the
 * first process when to check a job again.
 */
#ifndef COORDFS_CTL_CRON_SERVICE_H
#define COORDFS_CTL_CRON_SERVICE_H

#include <stdatomic.h>

#include "ctl/cron/store.h"
#include "ctl/ctl.h"
#include "ctl/locks/grant.h"
#include "ctl/run/run.h"

struct cron_service {
	const struct ctl *ctl;
	const char *path; /* of the crontab; absolute */
	char host[CRON_HOST_MAX + 1];
	char copy[CRONTAB_NAME_MAX + CRON_HOST_MAX +
		  16]; /* the prefix, and MACHINE-HASH of the path */
	struct crontab tab;
	uint32_t version;                    /* see cron_version_of() */
	char refusal[CRONTAB_ERROR_MAX + 1]; /* why the file's last edit does not count; or "" */
	unsigned edition;                    /* counts the readings of the crontab */
	atomic_uint *newest; /* shared by all processes: the edition of the first one */
	int wishes;          /* the pipe to the first process */
};

/* --- service.c: for the children ------------------------------------------------------- */

/* The time of the cluster, in Unix seconds. */
int64_t cron_now(void);
/* When it was restored: see cluster_time_restored_ms(). */
int64_t cron_restored(void);
/* Ask for a check of the job at this time, which may be CRON_NEVER. The first process starts no
 * turn for a job while it has one that has not asked yet. */
void cron_wish(const struct cron_service *v, const struct cron_job *job, int64_t time);
/* The same for its notifier. */
void cron_wish_notifier(const struct cron_service *v, const struct cron_job *job, int64_t time);
/* End the child if the cluster has not answered: the first process starts another. After a refusal,
 * as by a full store, that would not help, and the jobs must run all the same. */
void cron_need_answer(enum cron_stored stored);
/* Print "coordctl: job NAME: …". */
void PRINTF_LIKE(2, 3) cron_say(const char *name, const char *fmt, ...);

/* --- copies.c -------------------------------------------------------------------------- */

/* A hash of all that decides what the crontab's jobs do. Mere comments do not count. */
uint32_t cron_version_of(const struct crontab *tab);
/* Tell the cluster what this machine runs. */
void cron_post_copy(const struct cron_service *v, struct client *c);
/* Compare that with the copies among `names`, and mark the problems. Returns whether all copies of
 * this crontab are equal. */
bool cron_compare_copies(const struct cron_service *v, struct client *c, const cJSON *names);
/* Before the crontab had its name, has it shared this job with a different line at another path? */
bool cron_was_shared(const struct cron_service *v, struct client *c, const char *job);
/* Is this line of a named crontab still a job of a copy without the name? That may also be another
 * team's crontab, so it is not taken over. `names` are those without a prefix. */
bool cron_has_unnamed_twin(const struct cron_service *v, struct client *c, const cJSON *names,
	const struct cron_job *job, struct cron_state *ret_twin);
/* Has another job taken this one over, as far as this crontab is concerned? */
bool cron_has_lost(const struct cron_service *v, const struct cron_state *s);
/* Remove what this machine has posted before the crontab had its name. */
void cron_withdraw_unnamed(const struct cron_service *v, struct client *c);

/* --- version.c: for named crontabs ----------------------------------------------------- */

/* End the process if another user controls the crontab's directory. */
void cron_need_ownership(const struct cron_service *v, struct client *c);
/* Make this machine's version the current one, if it is new here or there is none. `unnamed` is its
 * list (enrol.c) from before it had a name, or NULL. false: the cluster refuses it. */
bool cron_claim(const struct cron_service *v, struct client *c, const cJSON *unnamed);
/* The job of each line of the current version, in an object that the caller frees; or NULL. */
cJSON *cron_current_names(const struct cron_service *v, struct client *c);
/* End the follower if the version was removed, so that the next one claims it. */
void cron_need_version(const struct cron_service *v, struct client *c);
/* May this machine act on the jobs? That is always so for a crontab without a name. A child asks
 * this before it uses their names, which become those of the cluster. */
bool cron_is_current(const struct cron_service *v, struct client *c);
/* The same, with the name of the job that this one takes over, or "". */
bool cron_find_predecessor(const struct cron_service *v, struct client *c,
	const struct cron_job *job, char ret_name[CRON_FULL_NAME_MAX + 1]);
/* All jobs of this version have taken over their predecessors. */
void cron_forget_predecessors(const struct cron_service *v, struct client *c);
/* The other prefixes under which this machine has run its file, in an array that the caller frees.
 */
cJSON *cron_former_prefixes(const struct cron_service *v, struct client *c);
/* Mark it as a problem if a line of the list `jobs` still has a job under one of them. */
void cron_mark_former(
	const struct cron_service *v, struct client *c, const cJSON *prefixes, const cJSON *jobs);

/* --- handover.c ------------------------------------------------------------------------ */

/* Let the job go on with the state and the log of its predecessor. false: that is still running. */
bool cron_take_over(const struct cron_service *v, struct client *c, const struct cron_job *job,
	const char *predecessor);

/* --- enrol.c --------------------------------------------------------------------------- */

/* Create the job's record, or compare it with the line: see cron_compare(). */
enum cron_stored cron_enrol(const struct cron_service *v, struct client *c,
	const struct cron_job *job, bool is_edited, struct cron_state *ret_state);
_Noreturn void cron_follow(const struct cron_service *v);

/* --- turn.c ---------------------------------------------------------------------------- */

_Noreturn void cron_turn(const struct cron_service *v, const struct cron_job *job);

/* --- command.c ------------------------------------------------------------------------- */

/* A command line of the crontab, which runs under a lock. */
struct cron_command {
	const struct cron_service *service;
	const struct cron_job *job;
	char *line;
	const char *input;
	int64_t time;
	const char *reason; /* of a notification; otherwise NULL */
	uint64_t max_time_ms;
	const struct stderr_copy *output; /* NULL: that of coordctl */
	struct grant grant;
	char lock[CORE_NAME_MAX + 1];
	/* As run_hold.settle, before the lock is released. */
	bool (*ended)(struct cron_command *m, struct client *c, const struct run_end *end);
};

void cron_lock_name(const char *job, const char *suffix, char ret_lock[CORE_NAME_MAX + 1]);
/* Take the job's lock, or one with a `suffix`. false: others have had it for all of `wait_ms`. */
bool cron_command_lock(
	struct cron_command *m, struct client *c, const char *suffix, uint64_t wait_ms);
/* Both of these release the lock. */
struct run_end cron_command_run(struct cron_command *m, struct client *c);
void cron_command_cancel(struct cron_command *m, struct client *c);

/* --- notify.c -------------------------------------------------------------------------- */

/* Ask for a notifier if `s` has work for one. */
void cron_notify_soon(
	const struct cron_service *v, const struct cron_job *job, const struct cron_state *s);
/* Record that a mail about the job has failed, so that a notifier makes up for it. */
void cron_note_unmailed(struct client *c, const struct cron_job *job);
/* The last run of `s` has failed, and its job is gone. Without a record, CRON_NOTIFY gets one try.
 */
void cron_notify_of_retired(
	const struct cron_command *failed, struct client *c, const struct cron_state *s);
_Noreturn void cron_notifier(const struct cron_service *v, const struct cron_job *job);

#endif
