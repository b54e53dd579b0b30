/*
 * keys.c - the lines that a change of names needs.
 *
 * A value with several names has one line, that of its first name. This line also decides that the
 * further names stand for the value, so adding or removing any of them needs it. The line of a
 * further name itself only decides that no other value has that name.
 */
#include "core/cache/internal.h"

static void add_key(struct cache_keys *k, uint64_t key)
{
	unsigned at = 0;

	while (at < k->n && k->of[at] < key) {
		at++;
	}
	if (at < k->n && k->of[at] == key) {
		return;
	}
	ASSERT(k->n < CACHE_KEYS_MAX);
	memmove(&k->of[at + 1], &k->of[at], (k->n - at) * sizeof k->of[0]);
	k->of[at] = key;
	k->n++;
}

/* A value that loses its first name moves to the next one. */
static void add_name(
	const struct node *n, struct cache_keys *k, uint64_t dir, const ProtobufCBinaryData *bytes)
{
	const struct core_name name = {bytes->data, bytes->len};
	const struct value *v = state_name(n->state, dir, name);

	add_key(k, cache_key(dir, name));
	if (v != NULL && v->rare->names != 0) {
		add_key(k, cache_key_of(state_value(n->state, v->rare->names)));
	} else if (v != NULL && v->rare->further != NULL) {
		add_key(k, cache_key_of(v->rare->further));
	}
}

static void add_file(const struct node *n, struct cache_keys *k, uint64_t file)
{
	const struct value *v = state_value(n->state, file);

	if (v != NULL && v->dir != NULL) {
		add_key(k, cache_key_of(v));
	}
}

struct cache_keys cache_keys_of(const struct node *n, const Wire__Command *c)
{
	struct cache_keys k = {.n = 0};

	if (c->op_case == WIRE__COMMAND__OP_VALUE_CREATE) {
		add_name(n, &k, c->value_create->dir, &c->value_create->name);
	} else if (c->op_case == WIRE__COMMAND__OP_VALUE_REMOVE) {
		add_name(n, &k, c->value_remove->dir, &c->value_remove->name);
	} else if (c->op_case == WIRE__COMMAND__OP_VALUE_RENAME) {
		add_name(n, &k, c->value_rename->from_dir, &c->value_rename->from);
		add_name(n, &k, c->value_rename->to_dir, &c->value_rename->to);
	} else if (c->op_case == WIRE__COMMAND__OP_VALUE_LINK) {
		add_name(n, &k, c->value_link->dir, &c->value_link->name);
		add_file(n, &k, c->value_link->file);
	} else {
		ASSERT(c->op_case == WIRE__COMMAND__OP_VALUE_SET_ATTR);
		add_file(n, &k, c->value_set_attr->file);
	}
	return k;
}

bool cache_keys_have(const struct cache_keys *all, const struct cache_keys *some)
{
	unsigned at = 0;

	for (unsigned i = 0; i < some->n; i++) {
		while (at < all->n && all->of[at] < some->of[i]) {
			at++;
		}
		if (at == all->n || all->of[at] != some->of[i]) {
			return false;
		}
	}
	return true;
}
