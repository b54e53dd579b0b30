/*
 * listing.c - lists a directory from memory: by the age of its names, or in their order.
 */
#include "core/cache/makers.h"

/* As core_ephemeral_is_empty(), for a value of another node. */
static bool is_unfilled(const struct node *n, const struct value *v)
{
	return v->rare->maker.session != 0 && core_data_size(v->data) == 0 &&
	       !mark_is_own(n, &v->rare->maker);
}

/* false: listings of this node leave the name out. */
static bool describe(struct node *n, const struct value *name, struct core_cache_entry *ret_entry)
{
	const struct value *v =
		name->rare->names != 0 ? state_value(n->state, name->rare->names) : name;
	const bool hidden = v->rare->hidden != 0;

	if (hidden && v->rare->hidden == n->lease.session) {
		const struct cache_image *im = image_find(n, v->file);

		if (im == NULL || !im->show) {
			return false;
		}
	}
	*ret_entry = (struct core_cache_entry){.name = value_name(name),
		.file = v->file,
		.version = value_version(v),
		.directory = v->directory,
		.symlink = v->symlink,
		.hidden = hidden};
	return !is_unfilled(n, v);
}

bool core_cache_next(
	struct core *c, uint64_t dir, uint64_t *cursor, struct core_cache_entry *ret_entry)
{
	struct node *n = node_of_core(c);
	const struct value *d = state_value(n->state, dir);
	const struct value *name;

	while (d != NULL && (name = state_value_after(n->state, d, *cursor)) != NULL) {
		*cursor = name->place;
		if (describe(n, name, ret_entry)) {
			return true;
		}
	}
	return false;
}

bool core_cache_list(struct core *c, uint64_t dir, struct core_list_cursor *after, size_t max,
	core_cache_entry_fn *visit, void *arg)
{
	struct node *n = node_of_core(c);
	const struct value *d = state_value(n->state, dir);
	const struct core_name from = {after->name, after->len};
	const struct tally *t =
		d != NULL ? tally_after(d->rare->child_names, from, value_name_in_tally) : NULL;
	struct core_cache_entry entry;

	for (; t != NULL && max > 0; t = tally_next(t), max--) {
		const struct value *name = CONTAINER_OF((uintptr_t)t, struct value, tally);

		after->len = value_name(name).len;
		memcpy(after->name, value_name(name).bytes, after->len);
		if (describe(n, name, &entry)) {
			visit(arg, &entry);
		}
	}
	return t != NULL;
}
