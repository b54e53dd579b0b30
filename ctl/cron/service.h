/*
 * service.h - the processes of `coordctl cron FILE`.
 *
 *   coordctl       reads the crontab, and sleeps until a job must be checked (service.c)
 *    |- follower   carries out what the planner decides, after each announcement (follower.c)
 *    |   `- reporter   tells the user about the crontab, and about jobs without a line (notify.c)
 *    |- turn       one for each check of a job: runs it, or waits for the end of its run elsewhere
 *    |             (turn.c, command.c)
 *    |- notifier   tells the user about a job (notify.c)
 *    |- alarm      tells the user that jobs are overdue, if no notifier does (watchdog.c)
 *    `- outage     tells the user that the cluster has not answered for long (outage.c)
 *
 * Only the children talk to the cluster, so nothing delays the times of other jobs. They tell the
 * first process when to check a job again.
 */
#ifndef COORDFS_CTL_CRON_SERVICE_H
#define COORDFS_CTL_CRON_SERVICE_H

#include <stdatomic.h>

#include "ctl/cron/plan/plan.h"
#include "ctl/cron/store.h"
#include "ctl/cron/watchdog.h"
#include "ctl/ctl.h"
#include "ctl/locks/grant.h"
#include "ctl/run/run.h"

/* Shared by all processes. */
struct cron_shared {
	atomic_uint edition;       /* of the first process */
	atomic_bool has_used_name; /* the cluster has let a follower use the crontab's name */
	atomic_bool is_name_refused;
	atomic_uint notified;       /* the hash of the obstacle that the user has been told; or 0 */
	_Atomic uint64_t report_ms; /* ctl_now_ms() before which a failed report is not repeated */
	_Atomic uint64_t unsent_ms; /* cron_copy.unsent, as of ctl_now_ms() */
};

struct cron_service {
	struct ctl *ctl;  /* has no socket until a node is found, and no turn begins before that */
	const char *path; /* of the crontab; absolute */
	char host[CRON_HOST_MAX + 1];
	char copy[CRONTAB_NAME_MAX + CRON_HOST_MAX +
		  16]; /* the prefix, and MACHINE-HASH of the path */
	struct crontab tab;
	int64_t written;                     /* see cron_copy.written */
	uint32_t version;                    /* see cron_version_of() */
	char refusal[CRONTAB_ERROR_MAX + 1]; /* why the file's last edit does not count; or "" */
	unsigned edition;                    /* counts the readings of the crontab */
	struct cron_shared *shared;
	int wishes; /* the pipe to the first process */
};

/* --- child.c --------------------------------------------------------------------------- */

/* The time of the cluster, in Unix seconds. */
int64_t cron_now(void);
/* When it was restored: see cluster_time_restored_ms(). */
int64_t cron_restored(void);
/* Ask for a check of the job at this time, which may be CRON_NEVER. The first process starts no
 * turn for a job while it has one that has not asked yet. */
void cron_wish(const struct cron_service *v, const struct cron_job *job, int64_t time);
/* The same for its notifier. */
void cron_wish_notifier(const struct cron_service *v, const struct cron_job *job, int64_t time);
/* Give the watchdog the job's cron_deadline(). */
void cron_watch(const struct cron_service *v, const struct cron_job *job, enum cron_wish_kind kind,
	int64_t deadline);
/* End the child if the cluster has not answered: the first process starts another. After a refusal,
 * as by a full store, that would not help, and the jobs must run all the same. */
void cron_need_answer(enum cron_stored stored);
/* Print "coordctl: job NAME: …". */
void PRINTF_LIKE(2, 3) cron_say(const char *name, const char *fmt, ...);
/* The stored version of a named crontab, which the caller frees; NULL: there is none. Ends the
 * child if it cannot be read. */
cJSON *cron_current_version(const struct cron_service *v, struct client *c);
/* May this machine act on the job of this line? That is always so for a crontab without a name. A
 * child asks this before it uses the job's name, which becomes that of the cluster. */
bool cron_is_current(const struct cron_service *v, struct client *c, const struct cron_job *job);

/* --- owner.c --------------------------------------------------------------------------- */

/* false: `ret_why` has the reason. */
bool cron_may_lock(const struct cron_service *v, struct client *c, char ret_why[CRON_DETAIL_BYTES]);
bool cron_may_use_name(
	const struct cron_service *v, struct client *c, char ret_why[CRON_DETAIL_BYTES]);

/* --- follower.c ------------------------------------------------------------------------ */

_Noreturn void cron_follow(const struct cron_service *v);
/* Tell the other machines that this one has stopped. */
void cron_sign_off(const struct cron_service *v);

/* --- outage.c -------------------------------------------------------------------------- */

/* Call this before the first child is started. */
void cron_outage_init(void);
/* The cluster has answered. */
void cron_note_answer(void);
/* Is an outage to be notified now? */
bool cron_outage_is_due(void);
/* Has the present outage been notified? */
bool cron_outage_is_notified(void);
_Noreturn void cron_notify_of_outage(const struct cron_service *v);
/* Notify that these jobs are overdue, until that has worked. */
_Noreturn void cron_notify_of_overdue(const struct cron_service *v, const char *jobs);

/* --- turn.c ---------------------------------------------------------------------------- */

_Noreturn void cron_turn(const struct cron_service *v, const struct cron_job *job);
/* Wait until the run with this token has ended, or record that it is lost. false: others have kept
 * its lock, and `ret_state` is unchanged. */
bool cron_await_run(const struct cron_service *v, struct client *c, const struct cron_job *job,
	uint64_t token, uint64_t wait_ms, struct cron_state *ret_state);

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
/* Both of these release the lock. A command without `ended` runs without one. */
struct run_end cron_command_run(struct cron_command *m, struct client *c);
void cron_command_cancel(struct cron_command *m, struct client *c);

/* --- notify.c -------------------------------------------------------------------------- */

/* Ask for a notifier if `s` has work for one. */
void cron_notify_soon(
	const struct cron_service *v, const struct cron_job *job, const struct cron_state *s);
/* Record that a mail about the job has failed, so that a notifier makes up for it. */
void cron_note_unmailed(struct client *c, const struct cron_job *job);
/* The last run of `s` has failed, and its job is forgotten. Without a record, CRON_NOTIFY gets one
 * try.
 */
void cron_notify_of_forgotten(
	const struct cron_command *failed, struct client *c, const struct cron_state *s);
/* Do the work of a notifier, if the job's variables give a way to. false: try again later. */
bool cron_notify_now(const struct cron_service *v, struct client *c, const struct cron_job *job);
/* The same for a job for which this machine has no notifier. */
bool cron_notify_of_unattended(const struct cron_service *v, struct client *c, const char *name);
/* The same for what keeps this copy of the crontab from running. That needs no cluster. */
bool cron_notify_of_obstacle(const struct cron_service *v, const char *obstacle);
_Noreturn void cron_notifier(const struct cron_service *v, const struct cron_job *job);

#endif
