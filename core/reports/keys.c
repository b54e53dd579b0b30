/*
 * keys.c - see keys.h.
 */
#include "core/reports/keys.h"

#include <string.h>

bool key_dir_is_public(const struct value *dir)
{
	while (dir != NULL && (dir->dir == NULL || (dir->mode & 05) == 05)) {
		dir = dir->dir;
	}
	return dir == NULL;
}

bool key_is_public(const struct value *name)
{
	return key_dir_is_public(name->dir);
}

struct core_name key_of_value(const struct value *name, char path[KEY_BYTES_MAX])
{
	size_t at = KEY_BYTES_MAX;

	for (; name->dir != NULL; name = name->dir) {
		struct core_name part = value_name(name);

		if (part.len + 1 > at) {
			break;
		}
		at -= part.len;
		memcpy(path + at, part.bytes, part.len);
		path[--at] = '/';
	}
	at += at < KEY_BYTES_MAX; /* without the first slash */
	return (struct core_name){path + at, KEY_BYTES_MAX - at};
}
