/*
 * keys.c - see keys.h.
 */
#include "core/reports/keys.h"

#include <stdio.h>
#include <string.h>

#include "core/base/base.h"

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

struct core_lock_path key_of_lock(const struct state *s, struct core_name lock, bool with_private)
{
	struct core_lock_path path;
	char room[KEY_BYTES_MAX];
	size_t len = strlen(CORE_LOCK_PATH_PREFIX);
	uint64_t file;
	const struct value *v = core_cache_lock_file(lock, &file) ? state_value(s, file) : NULL;

	path.text[0] = '\0';
	if (v == NULL || !(with_private || key_is_public(v))) {
		return path;
	}
	for (const struct value *name = v; name->dir != NULL; name = name->dir) {
		len += value_name(name).len + 1; /* a slash, or the NUL */
	}
	if (len <= MIN(sizeof path.text, sizeof room)) {
		const struct core_name key = key_of_value(v, room);

		(void)snprintf(path.text, sizeof path.text, CORE_LOCK_PATH_PREFIX "%.*s",
			(int)key.len, (const char *)key.bytes);
	}
	return path;
}

void key_add_lock_path(
	struct json *j, const struct state *s, struct core_name lock, bool with_private)
{
	if (lock.len == CORE_CACHE_LOCK_NAME_LEN) { /* reports have thousands of other locks */
		const struct core_lock_path path = key_of_lock(s, lock, with_private);

		if (path.text[0] != '\0') {
			json_bytes(j, "path", path.text, strlen(path.text));
		}
	}
}

struct core_lock_path core_lock_path(struct core *c, struct core_name lock)
{
	return key_of_lock(node_of_core(c)->state, lock, true);
}
