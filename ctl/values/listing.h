/*
 * listing.h - compares two listings of a directory, as POST /cache/list gives them.
 */
#ifndef COORDFS_CTL_VALUES_LISTING_H
#define COORDFS_CTL_VALUES_LISTING_H

#include <cjson/cJSON.h>
#include <stdbool.h>

/* Returns a line for each name that was made, changed or removed, in the order of the alphabet; the
 * caller frees the text. A listing that is NULL, or another answer, has no entries. */
char *listing_changes(const cJSON *before, const cJSON *now, bool json);

#endif
