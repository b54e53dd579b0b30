/*
 * author_json.h - an author in events and in answers of the HTTP API.
 */
#ifndef COORDFS_AUTHOR_JSON_H
#define COORDFS_AUTHOR_JSON_H

#include "include/coordfs/author.h"
#include "core/json.h"

/* An object with the node, and the other fields if they are set. */
void author_json(struct json *j, const char *field, const struct core_author *a);

#endif
