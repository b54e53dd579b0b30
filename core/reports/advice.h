/*
 * advice.h - the next step for a problem, with commands that can be pasted into a shell.
 */
#ifndef COORDFS_REPORTS_ADVICE_H
#define COORDFS_REPORTS_ADVICE_H

#include "core/reports/problems/problems.h"

/* If a command ends with NAME, the name of what has the problem takes the place of its
 * last word. The caller frees the text. */
char *advice_for(const struct problem *p);

#endif
