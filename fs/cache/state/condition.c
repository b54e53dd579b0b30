/*
 * condition.c - sets and uses the condition of a write.
 */
#include "fs/cache/state/condition.h"

void condition_set(struct condition *c, uint64_t version, uint32_t tid, bool certain)
{
	const bool replaces = certain || c->version == 0 || c->refused;

	if (replaces || (version != 0 && version < c->version)) {
		c->version = version;
	}
	c->tid = tid;
	c->refused = false;
}

void condition_used(struct condition *c, bool met)
{
	if (met) {
		c->version = 0;
	}
	c->refused = !met;
}

bool condition_undoes(struct condition *c, const struct truncation *t)
{
	if (c->version == 0 || c->version == t->version || !t->written_here) {
		return false;
	}
	if (c->version == t->was_version) {
		c->version = t->version;
		return false;
	}
	return true;
}
