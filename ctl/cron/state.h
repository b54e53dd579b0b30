/*
 * state.h - what the cluster knows of a job of `coordctl cron`, and how that changes. Without I/O.
 *
 * The state has the next time of the job. Each machine wakes then, and the first that gets the
 * job's lock moves the time on and begins the run, in one write. So a time has one run, whatever
 * the clocks and zones of the machines are.
 *
 *   waiting --its time, a request, or a retry--> running --done, failed--> waiting
 *      ^                                            |
 *      +--------- cut short: a retry at once -------+
 *
 * A job whose line has gone has neither a schedule nor a next time, and `from` says since when.
 *
 * All times are Unix seconds.
 */
#ifndef COORDFS_CTL_CRON_STATE_H
#define COORDFS_CTL_CRON_STATE_H

#include "ctl/cron/crontab.h"

#define CRON_NEVER INT64_MAX
#define CRON_HOST_MAX 64
#define CRON_NOTIFY_AGAIN_S 60 /* after a failure; arbitrary */
#define CRON_LOSSES_MAX 3      /* of one time: the job may be what kills its machines */

enum cron_result {
	CRON_NO_RUN,
	CRON_RUNNING,
	CRON_DONE,
	CRON_FAILED,
	CRON_MAX_TIME,
	CRON_NOT_STARTED,
	CRON_STOPPED, /* with its `coordctl cron` */
	CRON_LOST,    /* with its machine or its lock */
	CRON_RESULTS,
};

enum cron_health {
	CRON_WELL,
	CRON_HAS_FAILED,
	CRON_WAS_MISSED,
	CRON_HEALTHS,
};

/* Events that are to be notified, and that leave the health as it is. */
enum cron_notice {
	CRON_NOTICE_HELD = 1,       /* the job has begun paused */
	CRON_NOTICE_PAUSE_LEFT = 2, /* its line has gone, and no other has its pause */
	CRON_NOTICE_REVERTED = 4,   /* its crontab has gone back to an earlier version */
	CRON_NOTICES = 7,
};

struct cron_run {
	enum cron_result result;
	int64_t time;   /* of the schedule, or of the request */
	uint64_t token; /* of the job's lock */
	uint64_t began_ms, duration_ms;
	int status;
	char host[CRON_HOST_MAX + 1];
};

/* The times from `first` to before `until` get no run; `first` 0: there are none. */
struct cron_gap {
	int64_t first, until;
};

struct cron_state {
	/* As the machine has read them that has last changed its line. No text: the next one's. */
	struct schedule schedule;
	char zone[ZONE_NAME_MAX + 1];
	int64_t grace_s;
	char differs[CRON_HOST_MAX + 1]; /* a machine whose line gives other times; "": none */

	uint32_t line; /* in a named crontab: a hash of the texts that have given these */

	/* The job begins no run before this one of another job has ended; token 0: none. */
	char awaited[CRON_FULL_NAME_MAX + 1];
	uint64_t awaited_token;
	/* The same name, if that is its own run under a former name. See also cron_lacks_state().
	 */
	char predecessor[CRON_FULL_NAME_MAX + 1];

	bool moved;      /* the job was renamed, and this record is closed and paused */
	bool was_paused; /* before that */
	char successor[CRON_FULL_NAME_MAX + 1]; /* its new name; "": 0.6.0 has not said */
	unsigned moves; /* the successor has got the state if its count is higher */
	/* The hash of the path of the copy that has renamed a job of a crontab without a name; or
	 * 0. */
	uint32_t left_by;

	int64_t from, next; /* `next` is the first time after `from`; 0: there is none */
	/* `next` + `offset_s` is the local time that `next` stands for, whatever zone data a
	 * machine has. Only a fixed time in a zone with a name has that, and 0.8.0 drops it. */
	bool has_offset;
	int64_t offset_s;
	struct cron_gap skipped; /* by a pause or an edit, and not yet in the log */
	/* The times in between are from before the cluster had this schedule, and have had neither
	 * a run nor a report. 0.8.0 drops these fields. */
	int64_t early_after, early_until;
	bool paused;
	int64_t decided; /* when the user has paused or resumed it, for a rename; or 0 */
	bool held; /* paused until the user decides: its line may be the edit of a paused one */
	bool requested;       /* by `cron run` */
	int64_t requested_at; /* 0: an older coordctl has not said when */

	struct cron_run last;
	unsigned failures,
		losses;    /* of the runs for last.time; losses also of those it makes up for */
	int64_t retry_at;  /* 0: it is not repeated */
	int64_t succeeded; /* when the last success has ended; 0: never */

	enum cron_health health, notified_health;
	int64_t missed, notified_missed; /* the time that was last found overdue */
	uint64_t failure_to_notify;      /* the token of that run; 0: none */
	int64_t notify_at;               /* CRON_NOTIFY has failed, and is repeated then; or 0 */
	/* The token of the last run before a command passed to or from the job; or 0. The first
	 * failure of a later run is notified, whatever the health is. 0.8.0 drops this field. */
	uint64_t former_token;
	unsigned notices; /* of enum cron_notice */
	bool unmailed;    /* sendmail has failed, and no mail has made up for that */
};

/* Has the job a line? */
bool cron_is_active(const struct cron_state *s);
/* Has the job another name now, for the copies whose path has this hash? */
bool cron_has_left(const struct cron_state *s, uint32_t path);
/* Has 0.6.0 written the record during a rename? Then the job's state is in `predecessor`. */
bool cron_lacks_state(const struct cron_state *s);
/* Is the job paused, and not only closed by a rename? */
bool cron_is_paused_by_user(const struct cron_state *s);

/* Unless noted, a result says whether the state has changed. */

/* A machine has the job's line. `is_edited`: the line is new there, or has changed, so it counts.
 */
bool cron_compare(struct cron_state *s, const struct cron_job *job, const char *host,
	bool is_edited, int64_t now);
/* Move the next time to where the zone data of this machine has it. */
bool cron_follow_zone(struct cron_state *s, int64_t now);
/* A machine has dropped the line, and others still have it. */
bool cron_drop(struct cron_state *s);
void cron_pause(struct cron_state *s, bool paused, int64_t now);

/* No crontab has the line any more. A run that the job still owes is missed. */
void cron_retire(struct cron_state *s, int64_t now);
/* The job's command has passed to another job. The runs that it owes are missed or failed, so that
 * its new command makes up for none of them. */
void cron_lose_command(struct cron_state *s, int64_t now);
/* The command of the job `former` has passed to this one. If that pauses it, the user must decide.
 */
void cron_gain_command(struct cron_state *s, const struct cron_state *former);
/* The job's times between `after` and `from` get no run, and are missed. */
void cron_miss_earlier(struct cron_state *s, int64_t after);
/* A machine has had the line since `read`, so the early times after that are missed. */
bool cron_miss_early_times(struct cron_state *s, int64_t read);
/* A new job may be the edit of `other`: it has none of its times, and begins paused if that is. */
void cron_follow_job(struct cron_state *s, const struct cron_state *other);
/* The job has the command of a paused job now. */
void cron_hold(struct cron_state *s, int64_t now);
void cron_await(struct cron_state *s, const char *job, uint64_t token);
/* The awaited run has ended. `other` is the record of its job. */
void cron_end_wait(struct cron_state *s, const char *name, const struct cron_settings *is,
	const struct cron_state *other);

/* The job begins no further run, as it goes on in the record `next`. */
void cron_close(struct cron_state *s, const char *successor, const struct cron_state *next);
/* A closed record is that of a new job now. */
void cron_reopen(struct cron_state *s, int64_t now);
/* The job `name` goes on where the job `former` was closed. */
void cron_inherit(struct cron_state *s, const char *name, const struct cron_state *closed,
	const char *former);
/* Take the pause or resume under another name of the job, if that is the later one. */
void cron_take_decision(struct cron_state *s, const struct cron_state *other);

/* From when on does the job need its lock: to begin a run, to wait for the end of one, or to log a
 * gap? */
int64_t cron_wake(const struct cron_state *s);
/* From when on is `next` missed? */
int64_t cron_overdue_at(const struct cron_state *s);
/* By when must the job have begun a run, or the user have heard that it has not? */
int64_t cron_deadline(const struct cron_state *s);
bool cron_note_overdue(struct cron_state *s, int64_t now);

/* For the holder of the lock, after it has ended a run that it has found as lost. `run` has its
 * token, host and start. Returns whether it is to run the command; the state may change anyway.
 * `restored`: when the cluster was made from a backup, or 0. */
bool cron_begin(struct cron_state *s, const struct cron_run *run, int64_t restored,
	struct cron_gap *ret_gap);
/* The last run has ended. */
void cron_end(
	struct cron_state *s, const struct cron_settings *is, enum cron_result result, int64_t now);

/* Is anything left to notify or to mail? */
bool cron_has_news(const struct cron_state *s);
/* From when on may that be tried? */
int64_t cron_notify_at(const struct cron_state *s, int64_t now);
/* True if a notification of the job's health is pending. */
bool cron_must_notify(const struct cron_state *s, enum cron_health *ret_reason);
/* The notification for the state `was` has been delivered. Notices come first. */
void cron_notified(struct cron_state *s, const struct cron_state *was);

#endif
