/*
 * listing.h - a copy of a directory's names and versions, which answers of POST /cache/list keep up
 * to date, and which knows the changes that were not reported yet.
 */
#ifndef COORDFS_CTL_VALUES_LISTING_H
#define COORDFS_CTL_VALUES_LISTING_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stdint.h>

struct listing;

struct listing *listing_new(void);
/* A refusal empties the listing. */
void listing_update(struct listing *l, const cJSON *answer);
/* Mark a name, until it is removed. false: it has the mark already, or is not listed. */
bool listing_mark(struct listing *l, const char *name);
/* For the next request. */
const char *listing_cursor(const struct listing *l);
/* The same as a node gives for the whole listing. */
uint64_t listing_version(const struct listing *l);
/* Differs after a name that is still there has got a new mode or owner. */
uint64_t listing_access_changes(const struct listing *l);
/* Returns a line for each name that was made, changed or removed since the changes were last
 * forgotten, in the order of the alphabet; the caller frees the text. */
char *listing_changes(struct listing *l, bool json);
void listing_forget_changes(struct listing *l);

#endif
