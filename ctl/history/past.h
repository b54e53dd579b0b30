/*
 * past.h - what `get --at` and `ls --at` need to read the past.
 */
#ifndef COORDFS_CTL_HISTORY_PAST_H
#define COORDFS_CTL_HISTORY_PAST_H

#include "ctl/ctl.h"
#include "ctl/http/client.h"

/* `ctl->at`, the value of this option, as the field "at" of a request. It stays the same in a
 * process. Ends the process if it is no time. */
const char *past_moment(const struct ctl *ctl, const char *option);

/* Get the next page of a directory at a moment into `page`, which is zeros before the first one.
 * `key` "": the kept directories. A refusal counts as the last page. false: there are no more. */
bool past_next_page(struct client *c, const char *key, const char *moment, struct answer *page);

#endif
