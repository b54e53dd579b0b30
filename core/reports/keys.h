/*
 * keys.h - the keys of cached values, in reports that anybody may read.
 */
#ifndef COORDFS_KEYS_H
#define COORDFS_KEYS_H

#include "core/json.h"
#include "core/state/state.h"
#include "core/state/values/value.h"

#define KEY_BYTES_MAX 1024u

/* Is the name only in directories that everybody may list? Otherwise leave it out. */
bool key_is_public(const struct value *name);
/* The same for the names in this directory. */
bool key_dir_is_public(const struct value *dir);
/* The path from the root, in `path`. If it is very long, only its end is there. */
struct core_name key_of_value(const struct value *name, char path[KEY_BYTES_MAX]);
/* As core_lock_path(), but with a key in a private directory only if `with_private` is set. */
struct core_lock_path key_of_lock(const struct state *s, struct core_name lock, bool with_private);
/* Write that as "path", unless it is empty. */
void key_add_lock_path(
	struct json *j, const struct state *s, struct core_name lock, bool with_private);

#endif
