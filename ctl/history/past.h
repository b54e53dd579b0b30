/*
 * past.h - what commands need to read the past.
 */
#ifndef COORDFS_CTL_HISTORY_PAST_H
#define COORDFS_CTL_HISTORY_PAST_H

#include "include/coordfs/history/moment.h"
#include "ctl/ctl.h"
#include "ctl/http/client.h"

/* `ctl->at`, the value of this option, as the field "at" of a request. It stays the same in a
 * process. Ends the process if it is no time. */
const char *past_moment(const struct ctl *ctl, const char *option);

/* A moment in an answer. Ends the process if it is none. */
uint64_t past_time_of(const cJSON *of, const char *field);
/* A moment in the user's zone. */
struct moment_text past_local(uint64_t us);

/* Get the next page of a directory at a moment into `page`, which is zeros before the first one.
 * `key` "": the kept directories. A refusal counts as the last page. false: there are no more. */
bool past_next_page(struct client *c, const char *key, const char *moment, struct answer *page);

#endif
