/*
 * service.h - the processes of `coordctl cron FILE`.
 *
 *   coordctl       reads the crontab, and sleeps until a job must be checked (service.c)
 *    |- follower   makes the jobs known, and reads their records after each announcement (enrol.c)
 *    `- turn       one for each check of a job: runs it, or waits for the end of its run elsewhere,
 *                  and notifies the user (turn.c, command.c, notify.c)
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
	struct crontab tab;
	unsigned edition;    /* counts the readings of the crontab */
	atomic_uint *newest; /* shared by all processes: the edition of the first one */
	int wishes;          /* the pipe to the first process */
};

/* --- service.c: for the children ------------------------------------------------------- */

/* The time of the cluster, in Unix seconds. */
int64_t cron_now(void);
/* Ask for a check of the job at this time, which may be CRON_NEVER. The first process starts no
 * turn for a job while it has one that has not asked yet. */
void cron_wish(const struct cron_service *v, const struct cron_job *job, int64_t time);
/* Print "coordctl: job NAME: …". */
void PRINTF_LIKE(2, 3) cron_say(const char *name, const char *fmt, ...);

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

/* Take the lock cron-NAME + `suffix`. false: others have had it for all of `wait_ms`. */
bool cron_command_lock(
	struct cron_command *m, struct client *c, const char *suffix, uint64_t wait_ms);
/* Both of these release the lock. */
struct run_end cron_command_run(struct cron_command *m, struct client *c);
void cron_command_cancel(struct cron_command *m, struct client *c);

/* --- notify.c -------------------------------------------------------------------------- */

/* Send the notifications that are pending in `s`, and bring `s` up to date. */
void cron_notify(const struct cron_service *v, struct client *c, const struct cron_job *job,
	struct cron_state *s);

#endif
