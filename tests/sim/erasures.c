/*
 * erasures.c - decides from the model's trees which former bytes an erasure covers.
 */
#include "tests/sim/erasures.h"

void erasures_committed(struct erasures *x, uint32_t uid)
{
	struct erasure *e = &x->all[uid - 1];

	ASSERT(uid >= 1 && uid <= x->n);
	e->at_last_entry = e->of->n;
	e->at_first_entry = e->at_first_entry != 0 ? e->at_first_entry : e->of->n;
}

static const struct past_name *name_in(const struct past_tree *t, const char *path)
{
	for (size_t i = 0; i < t->n; i++) {
		if (strcmp(t->names[i].path, path) == 0) {
			return &t->names[i];
		}
	}
	return NULL;
}

/* A name of the file at or below the erased path. NULL: the tree has none. */
static const struct past_name *covered_name(const struct erasure *e, size_t tree, uint64_t file)
{
	const struct past_tree *t = &e->of->trees[tree];
	const size_t len = strlen(e->path);

	for (const struct past_name *name = t->names; name != t->names + t->n; name++) {
		if (name->stat.file == file && strncmp(name->path, e->path, len) == 0 &&
			(name->path[len] == '\0' || name->path[len] == '/')) {
			return name;
		}
	}
	return NULL;
}

/* The value that is read, and its tree. NULL: there are no bytes to erase. */
static const struct past_name *value_of(const struct past_read *read, size_t *ret_tree)
{
	const struct past_name *name;
	size_t n = read->of->n;

	while (n > 0 && read->of->trees[n - 1].from_us > read->at_us) {
		n--;
	}
	*ret_tree = n - 1;
	name = n > 0 ? name_in(&read->of->trees[n - 1], read->path) : NULL;
	return name != NULL && name->stat.size > 0 ? name : NULL;
}

bool erasures_allow(const struct erasures *x, const struct past_read *read)
{
	size_t tree;
	const struct past_name *name = value_of(read, &tree);

	for (const struct erasure *e = x->all; name != NULL && e != x->all + x->n; e++) {
		const bool was_past = e->of == read->of && tree + 1 < e->at_last_entry;

		for (size_t i = 0; was_past && i < e->at_last_entry; i++) {
			if (covered_name(e, i, name->stat.file) != NULL) {
				return true;
			}
		}
	}
	return false;
}

/* Has the name lost these bytes before the erasure? `was` may be NULL. */
static bool is_replaced(const struct erasure *e, size_t tree, const struct past_name *was)
{
	for (size_t i = tree + 1; was != NULL && i < e->at_first_entry; i++) {
		const struct past_name *is = name_in(&e->of->trees[i], was->path);

		if (is == NULL || is->stat.file != was->stat.file || is->content != was->content) {
			return true;
		}
	}
	return false;
}

bool erasures_demand(const struct erasures *x, const struct past_read *read)
{
	size_t tree;
	const struct past_name *name = value_of(read, &tree);

	for (const struct erasure *e = x->all; name != NULL && e != x->all + x->n; e++) {
		if (e->of == read->of && e->confirmed_us != 0 && e->confirmed_us < read->asked_us &&
			is_replaced(e, tree, name) &&
			is_replaced(e, tree, covered_name(e, tree, name->stat.file))) {
			return true;
		}
	}
	return false;
}

/* A value that came or went while the erasure was under way need not be stored. */
static bool has_covered_throughout(const struct erasure *e, uint64_t file)
{
	for (size_t i = e->at_begin - 1; i < e->at_first_entry; i++) {
		if (covered_name(e, i, file) == NULL) {
			return false;
		}
	}
	return e->at_first_entry != 0;
}

const struct erasure *erasures_needed(const struct erasures *x, uint64_t file, uint64_t write)
{
	for (const struct erasure *e = x->all; e != x->all + x->n; e++) {
		if (write <= e->last_write && has_covered_throughout(e, file)) {
			return e;
		}
	}
	return NULL;
}
