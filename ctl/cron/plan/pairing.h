/*
 * pairing.h - which line of an edited crontab continues which job. Without I/O.
 *
 * A line with a `# name:` continues the job of that name, or else the line that had its command and
 * its variables. Any other line continues the job with its command, or else the only line of its
 * schedule and program that has gone, if it is the only one that has come.
 *
 * So a command can pass to another job, as when two lines swap their names. The line that had the
 * command is then the origin of the line that has it now.
 */
#ifndef COORDFS_CTL_CRON_PAIRING_H
#define COORDFS_CTL_CRON_PAIRING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Stored versions have these in this order; those of 0.6.0 lack the last. */
enum cron_trait {
	CRON_COMMAND,
	CRON_FIRST_WORD,
	CRON_SCHEDULE,
	CRON_VARIABLES,
	CRON_PROGRAM, /* the first word without its directory, which may be that of a release */
	CRON_TRAITS
};

struct cron_line {
	const char *name;                /* borrowed; NULL: the user has given none */
	uint32_t traits[CRON_TRAITS];    /* hashes; 0: unknown */
	const struct cron_line *partner; /* in the other version; NULL: none */
	const struct cron_line *origin;  /* of a line of the later version; NULL: none */
	bool is_named;                   /* by a comment */
	bool is_shared; /* another crontab has this job too, so it cannot get another name */
	/* Of a line that has gone: */
	int64_t gone_at;
	uint32_t left;     /* the serial number of the first version without it */
	uint32_t followed; /* and of the first that has added a similar line; 0: none */
};

struct cron_lines {
	struct cron_line *at;
	size_t n;
};

/* Do both have the same schedule and program? */
bool cron_are_similar(const struct cron_line *a, const struct cron_line *b);
/* Does the line's job wait for its return? A job that was renamed does not. */
bool cron_has_traits(const struct cron_line *line);
/* Set the partners and origins. `gone` are the lines that earlier edits have removed. */
void cron_pair(struct cron_lines before, struct cron_lines gone, struct cron_lines after);

#endif
