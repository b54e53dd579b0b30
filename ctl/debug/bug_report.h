/*
 * bug_report.h - the file that `coordctl debug` writes, section by section.
 */
#ifndef COORDFS_CTL_DEBUG_BUG_REPORT_H
#define COORDFS_CTL_DEBUG_BUG_REPORT_H

#include <stdio.h>

#include "ctl/ctl.h"

struct bug_report {
	FILE *out;      /* an error shows when it is closed */
	cJSON *missing; /* owned: a text for each part that could not be had */
	bool has_options, has_log;
	bool is_mixed; /* its parts are from several nodes */
};

void PRINTF_LIKE(2, 3) bug_report_section(struct bug_report *r, const char *title, ...);
/* `text`: "PART: REASON". */
void PRINTF_LIKE(2, 3) bug_report_lacks(struct bug_report *r, const char *text, ...);

/* These add what this machine has, whether or not coordd answers (local.c). */

void bug_report_add_system(struct bug_report *r);
/* The end of a log that the user has named. */
void bug_report_add_log_file(struct bug_report *r, const char *path);
/* The state of the process behind this socket, and unless the report has them, its options and
 * its log. */
void bug_report_add_process(struct bug_report *r, const char *socket);

#endif
