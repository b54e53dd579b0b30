/*
 * pairing.h - which line of an edited crontab continues which line of the version before. Without
 * I/O.
 */
#ifndef COORDFS_CTL_CRON_PAIRING_H
#define COORDFS_CTL_CRON_PAIRING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum cron_trait {
	CRON_COMMAND,
	CRON_PROGRAM,
	CRON_SCHEDULE,
	CRON_VARIABLES,
	CRON_TRAITS
};

struct cron_line {
	const char *name;                /* borrowed; NULL: the user has given none */
	uint32_t traits[CRON_TRAITS];    /* hashes */
	const struct cron_line *partner; /* in the other version; NULL: none */
	bool is_certain; /* a name or a command has left no other choice of that partner */
};

struct cron_lines {
	struct cron_line *at;
	size_t n;
};

/* Set the partners in both versions. */
void cron_pair(struct cron_lines before, struct cron_lines after);
/* After that: is it open whether `line` is the edit of `old`? */
bool cron_may_continue(const struct cron_line *old, const struct cron_line *line);

#endif
