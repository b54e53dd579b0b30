/*
 * results.h - --results: prints what has become of each job of an answer of /queue/results.
 */
#ifndef COORDFS_CTL_QUEUES_RESULTS_H
#define COORDFS_CTL_QUEUES_RESULTS_H

#include "ctl/queues/wait.h"

struct results;

/* `has_list`: this process pushes the jobs, and passes each to results_note_job(). */
struct results *results_new(const struct ctl *ctl, bool has_list);
void results_free(struct results *r);

/* Note the text of the next job of the list. --json prints it with the result; until then it is in
 * a temporary file. */
void results_note_job(struct results *r, const char *data, size_t len);
/* Print the next job of the list, and count it in `fates`. Ends the process if standard output
 * cannot be written. */
void results_print(struct results *r, cJSON *job, struct fates *fates);

#endif
