/*
 * crontab.h - the jobs of a user's crontab(5), and the comments that coordfs reads before a job.
 */
#ifndef COORDFS_CTL_CRON_CRONTAB_H
#define COORDFS_CTL_CRON_CRONTAB_H

#include <stddef.h>

#include "ctl/cron/schedule.h"
#include "ctl/cron/zone.h"
#include "include/coordfs/quantity.h"

#define CRON_NAME_MAX 200
#define CRONTAB_NAME_MAX 32
#define CRON_FULL_NAME_MAX (CRONTAB_NAME_MAX + 1 + CRON_NAME_MAX)
#define CRON_JOBS_MAX 10000   /* the status examines no more */
#define CRON_RETRIES_MAX 1000 /* arbitrary */
#define CRONTAB_BYTES_MAX (4u << 20)
#define CRONTAB_ERROR_MAX 511

struct cron_settings {
	char name[CRON_FULL_NAME_MAX + 1]; /* with the prefix of its crontab */
	uint64_t retries;
	uint64_t retry_delay_ms;
	uint64_t grace_ms;
	uint64_t max_time_ms; /* 0: no limit */
};

struct cron_job {
	unsigned line;
	bool is_named; /* by a comment */
	/* The name of a job that is commented out above this line, with no empty line between. */
	char name_above[CRON_NAME_MAX + 1];
	struct cron_settings is;
	struct schedule schedule;
	char zone[ZONE_NAME_MAX + 1]; /* of CRON_TZ, or else of this machine */
	char *command;                /* owned */
	uint32_t hash; /* of the command with its input, as in a name that the user has not given */
	char *input;   /* owned: what follows a %; "": nothing */
	size_t n_variables; /* so many of the crontab's stand before it */
};

/* A comment that resembles a setting. */
struct cron_misspelling {
	unsigned line;
	const char *meant;
};

struct crontab {
	char prefix[CRONTAB_NAME_MAX + 2]; /* CRONTAB_NAME and a slash; "": it has no name */
	struct cron_job *jobs;             /* owned */
	size_t n_jobs, jobs_cap;
	char **variables; /* owned: each is NAME=VALUE */
	size_t n_variables, variables_cap;
	/* The zone of this machine when the crontab was read. */
	char local_zone[ZONE_NAME_MAX + 1];
	unsigned unused_settings_line; /* the last job that is commented out with settings; or 0 */
	unsigned unfinished_line;      /* the last line, if it has no newline; or 0 */
	struct cron_misspelling *misspelt; /* owned */
	size_t n_misspelt, misspelt_cap;
	char error[CRONTAB_ERROR_MAX + 1]; /* why it was refused, with the number of the line */
};

/* These two initialise the crontab in any case. false: see its `error`. */
bool crontab_parse(struct crontab *ret_tab, const char *text, size_t len);
bool crontab_read(struct crontab *ret_tab, const char *path);
void crontab_fini(struct crontab *tab);
/* Check the edit from `was` to `tab` for a job that loses its name by mistake, because its former
 * line stays as a comment above the new one. false: see the `error` of `tab`. */
bool crontab_keeps_job_names(const struct crontab *was, struct crontab *tab);

/* Cut a line of /etc/environment down to NAME=VALUE. NULL: it sets no variable. */
char *cron_environment_line(char *line);
/* The value that the variable has for the job; "": it is empty or not set. */
const char *crontab_variable(
	const struct crontab *tab, const struct cron_job *job, const char *name);
/* The job whose variables serve to notify about the whole crontab: the first with a CRON_NOTIFY, or
 * else with a MAILTO, or else the first. NULL: there are no jobs. */
const struct cron_job *crontab_notifying_job(const struct crontab *tab);
/* The name without the prefix of its crontab. */
const char *cron_short_name(const char *name);
bool crontab_name_is_valid(const char *name, size_t len);
/* Can a job have this name? */
bool cron_name_is_valid(const char *name);

/* Are the words the same but for their case, and one wrong, missing, extra or swapped letter? */
bool cron_resembles(const char *word, const char *meant);

/* Names of jobs for a message: as many as fit, and the number of the others. Initialise the text
 * with what stands for none, and the rest with zeros. */
struct cron_name_list {
	char text[768];
	size_t len, n_omitted;
};

void cron_list_name(struct cron_name_list *list, const char *name);

/* A comment "# WORD: VALUE" that sets a number of the next job. */
struct cron_setting {
	const char *word;
	size_t offset; /* of a uint64_t in struct cron_settings */
	struct quantity range;
};

/* The last row has no word. */
extern const struct cron_setting cron_setting_rows[];

#endif
