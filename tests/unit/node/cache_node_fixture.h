/*
 * cache_node_fixture.h - verbs of cached values for the tests of several nodes.
 *
 * Each verb does what a front-end does: it tries the operation, asks for the line if the answer is
 * ST_WAITING, and tries again when the node has the line. All files are in the root directory.
 */
#ifndef TESTS_CACHE_NODE_FIXTURE_H
#define TESTS_CACHE_NODE_FIXTURE_H

#include "tests/unit/node/node_fixture.h"

#include "include/coordfs/cache.h"

/* A read or a change under way. */
struct one {
	struct world *w;
	uint64_t id;
	const char *name;
	uint64_t file;                          /* 0: by name */
	const struct core_cache_change *change; /* NULL: reads */
	struct core_cache_op *op;
	unsigned answers;
	enum status status;
	uint64_t result;
	struct core_cache_info info;
	char text[CORE_DATA_PIECE + 64]; /* what was read */
};

static inline struct core_name name_of(const char *name)
{
	return (struct core_name){.bytes = name, .len = strlen(name)};
}

static inline void on_done(void *arg, enum status st, uint64_t result)
{
	struct one *o = arg;

	o->answers++;
	o->op = NULL;
	o->status = st;
	o->result = result;
}

static inline void attempt(struct one *o);

static inline void on_line(void *arg, enum status st, uint64_t file)
{
	struct one *o = arg;

	(void)file;
	o->op = NULL;
	if (st != ST_OK) {
		on_done(o, st, 0);
		return;
	}
	attempt(o);
	assert_null(o->op); /* inside this callback, the operation need not wait again */
}

static inline void attempt(struct one *o)
{
	struct core *c = core_at(o->w, o->id);
	enum status st = core_cache_find(c, CORE_CACHE_ROOT, name_of(o->name), &o->info);

	if (o->change != NULL && o->file != 0) {
		st = core_cache_change(c, o->file, o->change, &o->info);
	}
	if (st == ST_WAITING) {
		o->op = o->file != 0
				? core_cache_want_file(c, o->file, o->change != NULL, on_line, o)
				: core_cache_want(c, CORE_CACHE_ROOT, name_of(o->name),
					  o->change != NULL, on_line, o);
		return;
	}
	if (st == ST_OK && o->info.data != NULL) {
		size_t n = core_data_read(o->info.data, 0, o->text, sizeof o->text - 1);

		o->text[n] = '\0';
	}
	on_done(o, st, 0);
}

static inline void begin(struct world *w, uint64_t id, const char *name, uint64_t file,
	const struct core_cache_change *change, struct one *ret_one)
{
	*ret_one = (struct one){.w = w, .id = id, .name = name, .file = file, .change = change};
	notice(w, id);
	attempt(ret_one);
	flush(w, id);
}

static inline void read_begin(struct world *w, uint64_t id, const char *name, struct one *ret_one)
{
	begin(w, id, name, 0, NULL, ret_one);
}

/* Give the nodes time to exchange their messages. */
static inline void a_while(struct world *w)
{
	pass(w, 50);
}

static inline uint64_t create(struct world *w, uint64_t id, const char *name, bool hidden)
{
	const struct core_cache_create req = {.dir = CORE_CACHE_ROOT,
		.name = name_of(name),
		.exclusive = true,
		.hidden = hidden,
		.attr.mode = 0644};
	struct one o = {0};

	notice(w, id);
	o.op = core_cache_create(core_at(w, id), &req, on_done, &o);
	assert_int_equal(o.answers, 0);
	flush(w, id);
	a_while(w);
	assert_answer(&o, ST_OK);
	return o.result;
}

/* Replace the whole value. */
static inline void write_begin(struct world *w, uint64_t id, uint64_t file, const char *text,
	struct core_cache_change *change, struct one *ret_one)
{
	*change = (struct core_cache_change){.resize = true, .bytes = text, .len = strlen(text)};
	begin(w, id, "", file, change, ret_one);
}

static inline void put(struct world *w, uint64_t id, uint64_t file, const char *text)
{
	struct core_cache_change change;
	struct one o;

	write_begin(w, id, file, text, &change, &o);
	if (o.answers == 0) {
		a_while(w);
	}
	assert_answer(&o, ST_OK);
}

static inline void sync_begin(struct world *w, uint64_t id, uint64_t file, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_cache_sync(core_at(w, id), file, on_done, ret_one);
	flush(w, id);
}

static inline void remove_name(struct world *w, uint64_t id, const char *name)
{
	struct one o = {0};

	notice(w, id);
	o.op = core_cache_remove(
		core_at(w, id), CORE_CACHE_ROOT, name_of(name), false, on_done, &o);
	flush(w, id);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static inline void rename_name(struct world *w, uint64_t id, const char *from, const char *to)
{
	const struct core_cache_rename req = {.from_dir = CORE_CACHE_ROOT,
		.from = name_of(from),
		.to_dir = CORE_CACHE_ROOT,
		.to = name_of(to)};
	struct one o = {0};

	notice(w, id);
	o.op = core_cache_rename(core_at(w, id), &req, on_done, &o);
	flush(w, id);
	a_while(w);
	assert_answer(&o, ST_OK);
}

/* Every running node, one after the other, must read `text`. "-": the value must not exist. */
static inline void assert_value(struct world *w, const char *name, const char *text)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		struct one o;

		if (w->boxes[id].node == NULL) {
			continue;
		}
		read_begin(w, id, name, &o);
		if (o.answers == 0) {
			a_while(w);
		}
		assert_int_equal(o.answers, 1);
		assert_string_equal(o.status == ST_NOT_FOUND ? "-" : o.text, text);
	}
}

static inline int setup(void **state)
{
	struct world *w = world_new(3);

	(void)settled_leader(w);
	a_while(w);
	*state = w;
	return 0;
}

static inline int teardown(void **state)
{
	world_free(*state);
	return 0;
}

#define cache_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
