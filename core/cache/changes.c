/*
 * changes.c - shows main memory to a front-end: see include/coordfs/cache/changes.h.
 */
#include "include/coordfs/cache/changes.h"

#include "core/cache/makers.h"

static struct core_stored stored_of(const struct node *n, const struct value *name)
{
	const struct value *v =
		name->rare->names != 0 ? state_value(n->state, name->rare->names) : name;

	return (struct core_stored){.dir = name->dir != NULL ? name->dir->file : 0,
		.name = name->dir != NULL ? value_name(name) : (struct core_name){"", 0},
		.file = v->file,
		.directory = v->directory,
		.symlink = v->symlink,
		.hidden = v->rare->hidden != 0,
		.links = 1 + v->rare->n_further,
		.attr = value_attr(v),
		.version = v->version,
		.placed = name->place,
		.changed = v->changed};
}

void caches_announce(struct node *n, const struct value_change *change)
{
	struct core_change told = {.kind = change->kind,
		.own = change->session == n->lease.session,
		.to = {.dir = change->to_dir, .name = change->to_name}};

	checks_changed(n, change);
	if (change->kind == CORE_CHANGE_ATTRIBUTES) {
		ops_attributes_written(n, change->at);
	}
	if (n->listener.cache_changed == NULL) {
		return;
	}
	if (change->at != NULL) {
		told.at = stored_of(n, change->at);
	}
	if (change->to != NULL) {
		told.to = stored_of(n, change->to);
	}
	n->listener.cache_changed(n->listener.ctx, &told);
}

static bool found(struct core *c, const struct value *name, struct core_stored *ret_stored)
{
	if (name != NULL) {
		*ret_stored = stored_of(node_of_core(c), name);
	}
	return name != NULL;
}

uint64_t core_stored_index(struct core *c)
{
	return state_index(node_of_core(c)->state);
}

bool core_stored_file(struct core *c, uint64_t file, struct core_stored *ret_stored)
{
	return found(c, state_value(node_of_core(c)->state, file), ret_stored);
}

bool core_stored_name(
	struct core *c, uint64_t dir, struct core_name name, struct core_stored *ret_stored)
{
	return found(c, state_value_named(node_of_core(c)->state, dir, name), ret_stored);
}

bool core_stored_next(struct core *c, uint64_t dir, struct core_stored *stored)
{
	const struct value *d = state_value(node_of_core(c)->state, dir);

	return d != NULL &&
	       found(c, state_value_after(node_of_core(c)->state, d, stored->placed), stored);
}

void core_stored_names(struct core *c, uint64_t file,
	void (*each)(void *ctx, const struct core_stored *name), void *ctx)
{
	const struct value *first = state_value(node_of_core(c)->state, file);
	const struct value *name = first;
	struct core_stored stored;

	while (found(c, name, &stored)) {
		each(ctx, &stored);
		name = name == first ? first->rare->further : name->rare->further_next;
	}
}
