/*
 * value_rare.c - a value has its own struct value_rare only while it needs one.
 */
#include "core/state/internal.h"

const struct value_rare value_no_rare = {0};

void value_own_rare(struct value *v)
{
	if (v->rare == &value_no_rare) {
		v->own_rare = xcalloc(1, sizeof *v->own_rare);
	}
}

bool value_attr_is_rare(const struct core_last_run *run, const struct core_maker *maker)
{
	return run->result != CORE_RUN_NONE || run->due_unix_s != 0 || run->succeeded_unix_s != 0 ||
	       run->differs || memcmp(maker, &value_no_rare.maker, sizeof *maker) != 0;
}

bool value_needs_rare(const struct value *v)
{
	const struct value_rare *r = v->rare;

	return v->directory || r->names != 0 || r->further != NULL || r->hidden != 0 ||
	       r->draft != NULL || value_attr_is_rare(&r->run, &r->maker);
}

void value_free_rare(struct value *v)
{
	if (v->rare != &value_no_rare) {
		free(v->own_rare);
		v->rare = &value_no_rare;
	}
}

void value_trim_rare(struct value *v)
{
	if (!value_needs_rare(v)) {
		value_free_rare(v);
	}
}
