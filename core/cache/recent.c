/*
 * recent.c - the names of main memory that have changed lately, so that the watcher of a directory
 * need not list it again. Nothing is recorded before the first question.
 */
#include "core/cache/internal.h"

#define RECENT_MAX 8192u /* all fit into one answer of the API */

struct recent_name {
	uint64_t index;
	uint64_t dir;
	char *name; /* owned */
	bool whole; /* as for recent_add() */
};

struct cache_recent {
	uint64_t since; /* all changes after this log index are here */
	uint64_t end;   /* number of the next change; number i is at i % RECENT_MAX */
	struct recent_name names[RECENT_MAX];
};

void recent_add(struct node *n, const struct value *name, bool whole)
{
	struct cache_recent *r = n->caches->recent;

	if (r != NULL) {
		struct recent_name *at = &r->names[r->end++ % RECENT_MAX];

		r->since = MAX(r->since, at->index);
		free(at->name);
		*at = (struct recent_name){state_index(n->state), name->dir->file,
			xcalloc(value_name(name).len + 1, 1), whole};
		memcpy(at->name, value_name(name).bytes, value_name(name).len);
	}
}

void recent_forget(struct node *n)
{
	for (size_t i = 0; n->caches->recent != NULL && i < RECENT_MAX; i++) {
		free(n->caches->recent->names[i].name);
	}
	free(TAKE(n->caches->recent));
}

/* false: the name is that of `top` or in its listing, and what is below it is unknown. */
static bool visit(const struct node *n, uint64_t top, const struct recent_name *r,
	const struct core_cache_visitor *visitor)
{
	const struct core_name name = {r->name, strlen(r->name)};
	const struct value *dirs[CORE_CACHE_DEPTH_MAX] = {state_value(n->state, r->dir)}, *v;
	char path[CORE_CACHE_DEPTH_MAX * (CORE_NAME_MAX + 1)];
	struct core_cache_entry e = {.file = 0};
	size_t up = 0, len = 0;

	if (r->whole && state_value_named(n->state, r->dir, name) == state_value(n->state, top)) {
		return false;
	}
	for (; dirs[up] != NULL && dirs[up]->file != top && up + 1 < ARRAY_SIZE(dirs); up++) {
		dirs[up + 1] = dirs[up]->dir;
	}
	if (dirs[up] == NULL || dirs[up]->file != top) {
		return true;
	}
	while (up-- > 0) {
		if (!visitor->enters(visitor->arg, dirs[up]->file)) {
			return true;
		}
		memcpy(path + len, value_name(dirs[up]).bytes, value_name(dirs[up]).len);
		len += value_name(dirs[up]).len;
		path[len++] = '/';
	}
	v = state_value_named(n->state, r->dir, name);
	if (v != NULL && v->rare->hidden == 0) {
		e = (struct core_cache_entry){.file = v->file,
			.version = value_version(v),
			.directory = v->directory,
			.symlink = v->symlink};
	}
	memcpy(path + len, name.bytes, name.len);
	e.name = (struct core_name){path, len + name.len};
	visitor->visit(visitor->arg, &e);
	return !r->whole;
}

bool core_cache_changes(
	struct core *c, uint64_t top, uint64_t *index, const struct core_cache_visitor *visitor)
{
	struct node *n = node_of_core(c);
	struct cache_recent *r = n->caches->recent;
	const uint64_t after = *index;
	uint64_t i;
	bool known;

	*index = state_index(n->state);
	if (r == NULL) {
		r = n->caches->recent = xcalloc(1, sizeof *r);
		r->since = *index;
	}
	known = after >= r->since && after <= *index;
	for (i = r->end; known && i > 0 && r->end - i < RECENT_MAX &&
			 r->names[(i - 1) % RECENT_MAX].index > after;) {
		i--;
	}
	for (; known && i < r->end; i++) {
		known = visit(n, top, &r->names[i % RECENT_MAX], visitor);
	}
	return known;
}
