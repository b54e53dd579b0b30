/*
 * value_index.h - a hash table of values, by number or by name.
 *
 * Every machine has every name, so size counts: an entry takes 16 bytes here, and over 60 with
 * uthash. The table grows by one bucket at a time, so no command waits for all entries to move
 * (linear hashing: Litwin, 1980).
 */
#ifndef COORDFS_STATE_VALUES_VALUE_INDEX_H
#define COORDFS_STATE_VALUES_VALUE_INDEX_H

#include <stddef.h>
#include <stdint.h>

struct value;

enum value_index_kind {
	VALUES_BY_FILE, /* the hash is XXH3 of `file` */
	VALUES_BY_NAME, /* the hash is XXH3 of `key` */
	VALUE_INDEX_KINDS,
};

/* Zeros, except for `kind`: it is empty. */
struct value_index {
	enum value_index_kind kind;
	struct value **buckets; /* owned; the values are borrowed */
	size_t n_buckets;
	size_t cap; /* the least power of two that is at least `n_buckets` */
	size_t n_values;
};

/* What is hashed must not change while the value is in the index. */
void value_index_add(struct value_index *index, struct value *v);
void value_index_remove(struct value_index *index, struct value *v);
/* The first value that may have this hash, or NULL; the others follow by `bucket_next[kind]`. */
struct value *value_index_first(const struct value_index *index, uint64_t hash);
void value_index_clear(struct value_index *index);

#endif
