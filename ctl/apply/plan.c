/*
 * plan.c - walks two sorted trees side by side: see plan.h.
 */
#include "ctl/apply/plan.h"

#include "include/coordfs/cache/commit.h"
#include "include/coordfs/util.h"

/* For the conditions on what stays. With these costs, a commit keeps within its limits on their
 * number, on the names in their keys, and on the size of its command. */
#define EQUAL_BUDGET (1u << 20)
#define CONDITION_COST 64u
#define NAME_COST 16u

_Static_assert(EQUAL_BUDGET / (CONDITION_COST + NAME_COST) + CORE_COMMIT_CHANGES_MAX <=
		       CORE_COMMIT_CONDITIONS_MAX,
	"each change has room for its condition");

struct planner {
	struct plan plan;
	struct plan_rules rules;
	const struct tree *present;
	const char *spared; /* the last key that stays as it is, with all below it; or NULL */
	const char *made;   /* the last directory that is made in one that exists; or NULL */
	size_t equal_cost;
};

static bool is_directory(const struct tree_entry *e)
{
	return e->type == TREE_DIRECTORY;
}

static bool is_below(const char *key, const char *dir)
{
	return dir != NULL && tree_is_below(key, dir);
}

bool plan_removes(const struct plan_change *c)
{
	return c->wanted == NULL ||
	       (c->present != NULL && is_directory(c->present) != is_directory(c->wanted));
}

/* --- parts of the plan ----------------------------------------------------------------- */

static void require(struct planner *p, const char *key, const struct tree_entry *present)
{
	struct plan *plan = &p->plan;
	struct plan_condition c = {key};

	if (present != NULL) {
		c.version = present->version;
		c.has_names = is_directory(present) && p->rules.deletes;
		c.names = present->names;
	}
	GROW(plan->conditions, plan->conditions_cap, plan->n_conditions + 1);
	plan->conditions[plan->n_conditions++] = c;
}

static void require_equal(struct planner *p, const struct tree_entry *present)
{
	p->equal_cost += CONDITION_COST + NAME_COST;
	for (const char *at = present->key; *at != '\0'; at++) {
		p->equal_cost += *at == '/' ? NAME_COST : 1;
	}
	if (p->equal_cost <= EQUAL_BUDGET) {
		require(p, present->key, present);
	}
}

static bool has_other_owner(const struct tree_entry *a, const struct tree_entry *b)
{
	return a->uid != b->uid || a->gid != b->gid;
}

static bool is_insisted_on(const struct planner *p, const struct plan_change *c)
{
	return p->rules.insists && c->deed == PLAN_REPLACES && !plan_removes(c);
}

/* A value and a directory keep what the commit does not set, and that takes fewer rights. */
static void choose_attributes(const struct planner *p, struct plan_change *c)
{
	const struct tree_entry *wanted = c->wanted, *present = c->present;
	const bool is_link = wanted->type == TREE_LINK;
	const bool inherits = present != NULL && present->type == wanted->type && !is_link &&
			      !is_insisted_on(p, c);

	c->sets_mode = !is_link && !(inherits && present->mode == wanted->mode);
	c->sets_owner = p->rules.owners && !(inherits && !has_other_owner(wanted, present));
}

static void change(struct planner *p, struct plan_change c)
{
	struct plan *plan = &p->plan;
	const struct tree_entry *subject = plan_subject(&c);

	if (c.wanted != NULL) {
		choose_attributes(p, &c);
	}
	GROW(plan->changes, plan->changes_cap, plan->n_changes + 1);
	plan->changes[plan->n_changes++] = c;
	if (is_below(subject->key, p->made)) {
		return;
	}
	plan->n_counted += (size_t)(c.wanted != NULL) + plan_removes(&c);
	if (!is_insisted_on(p, &c)) {
		require(p, subject->key, c.present);
	}
	if (c.wanted != NULL && is_directory(c.wanted) && c.deed != PLAN_SETS_ATTRIBUTES) {
		p->made = subject->key;
	}
}

static void spare(struct planner *p, const struct tree_entry *e)
{
	struct plan *plan = &p->plan;

	GROW(plan->spared, plan->spared_cap, plan->n_spared + 1);
	plan->spared[plan->n_spared++] = e;
	p->spared = e->key;
}

static void obstruct(struct planner *p, enum plan_obstacle obstacle, const struct tree_entry *e)
{
	if (p->plan.obstacle == PLAN_FREE) {
		p->plan.obstacle = obstacle;
		p->plan.in_the_way = e;
	}
}

/* --- one key --------------------------------------------------------------------------- */

/* The entry after `e` in the present tree, if that is below `dir`; or NULL. */
static const struct tree_entry *next_below(
	const struct planner *p, const struct tree_entry *dir, const struct tree_entry *e)
{
	const struct tree_entry *end = p->present->entries + p->present->n;

	return e + 1 < end && tree_is_below(e[1].key, dir->key) ? e + 1 : NULL;
}

/* The first entry at or below `top` that must not be removed; NULL: there is none. */
static const struct tree_entry *first_to_stay(const struct planner *p, const struct tree_entry *top)
{
	const struct tree_entry *e = top;

	while (e != NULL && e->kind == TREE_PLAIN) {
		e = next_below(p, top, e);
	}
	return e;
}

static void plan_surplus(struct planner *p, const struct tree_entry *present)
{
	if (!p->rules.deletes) {
		return;
	}
	if (present->kind == TREE_NOT_UTF8) {
		spare(p, present);
	} else if (first_to_stay(p, present) == NULL) {
		change(p, (struct plan_change){PLAN_REMOVES, NULL, present});
	}
}

static void plan_other_type(
	struct planner *p, const struct tree_entry *wanted, const struct tree_entry *present)
{
	const struct tree_entry *stays = first_to_stay(p, present);

	if (wanted->kind == TREE_WAY) {
		obstruct(p, PLAN_NO_DIRECTORY, present);
	} else if (!p->rules.deletes && next_below(p, present, present) != NULL) {
		obstruct(p, PLAN_NOT_EMPTY, present);
	} else if (stays != NULL) {
		obstruct(p, stays->kind == TREE_EPHEMERAL ? PLAN_EPHEMERAL : PLAN_NOT_UTF8, stays);
	} else {
		change(p, (struct plan_change){PLAN_REPLACES, wanted, present});
	}
}

static bool has_other_bytes(const struct tree_entry *wanted, const struct tree_entry *present)
{
	return present->bytes == NULL || present->size != wanted->size ||
	       memcmp(present->bytes, wanted->bytes, wanted->size) != 0;
}

static bool has_other_attributes(
	const struct planner *p, const struct tree_entry *wanted, const struct tree_entry *present)
{
	return (wanted->type != TREE_LINK && wanted->mode != present->mode) ||
	       (p->rules.owners && has_other_owner(wanted, present));
}

static void plan_same_type(
	struct planner *p, const struct tree_entry *wanted, const struct tree_entry *present)
{
	if (!is_directory(wanted) && has_other_bytes(wanted, present)) {
		change(p, (struct plan_change){PLAN_REPLACES, wanted, present});
	} else if (wanted->kind != TREE_WAY && has_other_attributes(p, wanted, present)) {
		change(p, (struct plan_change){PLAN_SETS_ATTRIBUTES, wanted, present});
	} else if (present->kind != TREE_WAY) {
		require_equal(p, present);
	}
}

/* One of the two may be NULL. */
static void plan_key(
	struct planner *p, const struct tree_entry *wanted, const struct tree_entry *present)
{
	if (is_below((wanted != NULL ? wanted : present)->key, p->spared)) {
		return;
	}
	if (wanted == NULL) {
		plan_surplus(p, present);
	} else if (wanted->kind == TREE_ERASED || wanted->kind == TREE_NOT_UTF8) {
		spare(p, wanted);
	} else if (present == NULL) {
		change(p, (struct plan_change){PLAN_CREATES, wanted});
	} else if (present->kind == TREE_EPHEMERAL) {
		obstruct(p, PLAN_EPHEMERAL, present);
	} else if (present->type != wanted->type) {
		plan_other_type(p, wanted, present);
	} else {
		plan_same_type(p, wanted, present);
	}
}

/* Which tree has the next key? Negative: `a`; 0: both. */
static int order_at(const struct tree *a, size_t i, const struct tree *b, size_t j)
{
	if (i == a->n || j == b->n) {
		return i == a->n ? 1 : -1;
	}
	return tree_order(a->entries[i].key, b->entries[j].key);
}

struct plan plan_make(
	const struct tree *wanted, const struct tree *present, struct plan_rules rules)
{
	struct planner p = {.rules = rules, .present = present};

	for (size_t i = 0, j = 0; i < wanted->n || j < present->n;) {
		const int order = order_at(wanted, i, present, j);

		plan_key(&p, order <= 0 ? &wanted->entries[i] : NULL,
			order >= 0 ? &present->entries[j] : NULL);
		i += order <= 0;
		j += order >= 0;
	}
	return p.plan;
}

void plan_fini(struct plan *p)
{
	free(p->changes);
	free(p->conditions);
	free(p->spared);
	*p = (struct plan){0};
}
