/*
 * redact.h - copies reports, options and lines of the log without secrets, messages and values.
 *
 * Numbers stay, and so do texts in the fields that redact.c lists as names or as coordd's own
 * sentences. Every other text becomes REDACTED, so a new field is hidden until it is listed. A
 * sentence ends where it begins to quote something.
 */
#ifndef COORDFS_CTL_DEBUG_REDACT_H
#define COORDFS_CTL_DEBUG_REDACT_H

#include <stdio.h>

#define REDACTED "(left out)"

/* `json` must be valid. Its numbers keep all their digits. */
void redact_report(FILE *out, const char *json);
/* `words`: coordd's arguments, ending with NULL. Writes a line for each option. */
void redact_options(FILE *out, char *const *words);
/* `log`: whole lines. */
void redact_log(FILE *out, const char *log);

#endif
