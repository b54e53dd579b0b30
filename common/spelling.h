/*
 * spelling.h - compares a name that a person has typed with one that exists.
 */
#ifndef COORDFS_COMMON_SPELLING_H
#define COORDFS_COMMON_SPELLING_H

#include <stdbool.h>
#include <stddef.h>

struct plain_name {
	char text[256];
	size_t len;
};

/* Keep only letters and digits, in lower case. */
void name_make_plain(const char *name, struct plain_name *ret_plain);

/* Could a person who typed `given` have meant `meant`? Case and punctuation do not count. */
bool name_is_like(const char *given, const char *meant);

#endif
