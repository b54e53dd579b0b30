/*
 * periodic_fixture.h - node 1 writes the records of periodic jobs, which are values in directories.
 */
#ifndef TESTS_PERIODIC_FIXTURE_H
#define TESTS_PERIODIC_FIXTURE_H

#include "tests/unit/node/cache_node_fixture.h"

static inline uint64_t make(struct world *w, uint64_t dir, const char *name, uint32_t mode)
{
	const struct core_cache_create request = {.dir = dir,
		.name = name_of(name),
		.directory = (mode & 0100) != 0,
		.attr.mode = mode};
	struct one o = {0};

	notice(w, 1);
	o.op = core_cache_create(core_at(w, 1), &request, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_answer(&o, ST_OK);
	return o.result;
}

static inline void put_synced(struct world *w, uint64_t file, const char *text)
{
	struct one o;

	put(w, 1, file, text);
	sync_begin(w, 1, file, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

#endif
