/*
 * value_index.c - see value_index.h.
 */
#include "core/state/values/value_index.h"

#include "core/state/internal.h"

/* The values of a bucket that does not exist yet are in the one from which it will be split. */
static struct value **bucket_at(const struct value_index *index, uint64_t hash)
{
	const size_t i = (size_t)hash & (index->cap - 1);

	return &index->buckets[i < index->n_buckets ? i : i - index->cap / 2];
}

static struct value **bucket_of(const struct value_index *index, const struct value *v)
{
	if (index->kind == VALUES_BY_FILE) {
		return bucket_at(index, XXH3_64bits(&v->file, sizeof v->file));
	}
	return bucket_at(index, XXH3_64bits(v->key, v->key_len));
}

static void insert(struct value_index *index, struct value *v)
{
	struct value **bucket = bucket_of(index, v);

	v->bucket_next[index->kind] = *bucket;
	*bucket = v;
}

static void add_bucket(struct value_index *index)
{
	const size_t added = index->n_buckets++;
	struct value *v, *next;

	if (added == index->cap) {
		index->cap = MAX(2 * index->cap, 1);
		index->buckets = xrealloc(index->buckets, index->cap * sizeof(struct value *));
	}
	index->buckets[added] = NULL;
	for (v = TAKE(index->buckets[added - index->cap / 2]); v != NULL; v = next) {
		next = v->bucket_next[index->kind];
		insert(index, v);
	}
}

void value_index_add(struct value_index *index, struct value *v)
{
	if (++index->n_values > index->n_buckets) {
		add_bucket(index);
	}
	insert(index, v);
}

void value_index_remove(struct value_index *index, struct value *v)
{
	struct value **link = bucket_of(index, v);

	while (*link != v) {
		link = &(*link)->bucket_next[index->kind];
	}
	*link = v->bucket_next[index->kind];
	index->n_values--;
}

struct value *value_index_first(const struct value_index *index, uint64_t hash)
{
	return index->n_values > 0 ? *bucket_at(index, hash) : NULL;
}

void value_index_clear(struct value_index *index)
{
	free(index->buckets);
	*index = (struct value_index){.kind = index->kind};
}
