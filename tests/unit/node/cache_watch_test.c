/*
 * cache_watch_test.c - a front-end that waits for a change of a value hears of each, on any node.
 */
#include "tests/unit/node/cache_node_fixture.h"

static void watch(struct world *w, uint64_t id, const char *name, uint64_t ms, struct one *ret_one)
{
	*ret_one = (struct one){.w = w, .id = id, .name = name};
	notice(w, id);
	ret_one->op = core_cache_watch(
		core_at(w, id), CORE_CACHE_ROOT, name_of(name), ms, on_done, ret_one);
	flush(w, id);
}

/* Read the value, and watch it from then on. */
static void look(struct world *w, uint64_t id, const char *name, struct one *ret_one)
{
	struct one o;

	read_begin(w, id, name, &o);
	if (o.answers == 0) {
		a_while(w);
	}
	assert_int_equal(o.answers, 1);
	watch(w, id, name, 60000, ret_one);
}

static void a_change_is_told_on_every_node(void **state)
{
	struct world *w = *state;
	uint64_t file = create(w, 1, "x", false);
	struct one o[4];

	for (uint64_t writer = 1; writer <= 3; writer++) {
		for (uint64_t id = 1; id <= 3; id++) {
			look(w, id, "x", &o[id]);
		}
		a_while(w);
		for (uint64_t id = 1; id <= 3; id++) {
			assert_waits(&o[id]);
		}
		put(w, writer, file, "new");
		a_while(w);
		for (uint64_t id = 1; id <= 3; id++) {
			assert_answer(&o[id], ST_OK);
		}
	}
}

static void a_name_that_comes_or_goes_is_told(void **state)
{
	struct world *w = *state;
	struct one o[4];

	for (uint64_t id = 1; id <= 3; id++) {
		look(w, id, "x", &o[id]);
	}
	(void)create(w, 2, "x", false);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_answer(&o[id], ST_OK);
		look(w, id, "x", &o[id]);
	}
	remove_name(w, 3, "x");
	for (uint64_t id = 1; id <= 3; id++) {
		assert_answer(&o[id], ST_OK);
	}
}

/* While a directory of the key is missing, there is no name to watch. */
static void a_new_directory_is_told(void **state)
{
	const struct core_cache_create req = {.dir = CORE_CACHE_ROOT,
		.name = name_of("dir"),
		.directory = true,
		.attr.mode = 0755};
	struct world *w = *state;
	struct one o, made = {0};

	watch(w, 1, "", 60000, &o);
	core_cache_watch_step(o.op, CORE_CACHE_ROOT, name_of("dir"));
	(void)create(w, 2, "x", false);
	assert_waits(&o);
	notice(w, 2);
	made.op = core_cache_create(core_at(w, 2), &req, on_done, &made);
	flush(w, 2);
	a_while(w);
	assert_answer(&made, ST_OK);
	assert_answer(&o, ST_OK);
}

static uint64_t make_dir(struct world *w, uint64_t dir, const char *name)
{
	const struct core_cache_create req = {
		.dir = dir, .name = name_of(name), .directory = true, .attr.mode = 0755};
	struct core_cache_info info;
	struct one made = {0};

	notice(w, 2);
	made.op = core_cache_create(core_at(w, 2), &req, on_done, &made);
	flush(w, 2);
	a_while(w);
	assert_answer(&made, ST_OK);
	assert_int_equal(core_cache_find(core_at(w, 2), dir, name_of(name), &info), ST_OK);
	return info.file;
}

/* Otherwise each mkdir(2) costs as much as there are watches. */
static void a_new_directory_wakes_no_watch_of_another_one(void **state)
{
	struct world *w = *state;
	const uint64_t a = make_dir(w, CORE_CACHE_ROOT, "a"), b = make_dir(w, CORE_CACHE_ROOT, "b");
	const uint64_t below = make_dir(w, a, "below");
	struct one value, missing, tree = {0};

	look(w, 1, "x", &value);
	watch(w, 1, "", 60000, &missing);
	core_cache_watch_step(missing.op, b, name_of("missing"));
	tree.op = core_cache_watch_tree(core_at(w, 1), a, 60000, on_done, &tree);
	(void)make_dir(w, b, "new");
	assert_waits(&tree);
	(void)make_dir(w, below, "new");
	assert_answer(&tree, ST_OK);
	assert_waits(&value);
	assert_waits(&missing);
}

static void a_moved_directory_or_a_link_wakes_only_the_watches_on_its_path(void **state)
{
	struct world *w = *state;
	const struct core_cache_create link = {
		.dir = CORE_CACHE_ROOT, .name = name_of("link"), .symlink = name_of("a")};
	const char *const names[] = {"a", "b", "link", "elsewhere"};
	struct one o[ARRAY_SIZE(names)], made = {0};

	(void)make_dir(w, CORE_CACHE_ROOT, "a");
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		look(w, 1, "x", &o[i]);
		core_cache_watch_step(o[i].op, CORE_CACHE_ROOT, name_of(names[i]));
		core_cache_watch_step(o[i].op, CORE_CACHE_ROOT, name_of(names[i]));
	}
	rename_name(w, 2, "a", "b");
	assert_answer(&o[0], ST_OK);
	assert_answer(&o[1], ST_OK);
	assert_waits(&o[2]);
	made.op = core_cache_create(core_at(w, 2), &link, on_done, &made);
	flush(w, 2);
	a_while(w);
	assert_answer(&o[2], ST_OK);
	assert_waits(&o[3]);
}

static void a_watch_ends_in_time_or_with_the_session(void **state)
{
	struct world *w = *state;
	struct one timed, cut;

	(void)create(w, 1, "x", false);
	look(w, 1, "x", &cut);
	watch(w, 1, "x", 100, &timed);
	pass(w, 300);
	assert_answer(&timed, ST_TIMEOUT);
	assert_waits(&cut);
	isolate(w, 1);
	pass(w, 20000);
	assert_answer(&cut, ST_OK); /* the front-end looks again, and is told that it cannot know */
}

/* Does what the API does for a client that asks again after each answer. */
struct follower {
	struct core *core;
	uint64_t version; /* seen last; 0: there is no value */
	unsigned changes;
};

static void follow(struct follower *f);

static void on_told(void *arg, enum status st, uint64_t file)
{
	(void)file;
	assert_int_equal(st, ST_OK);
	follow(arg);
}

static void follow(struct follower *f)
{
	struct core_cache_info info;
	enum status st = core_cache_find(f->core, CORE_CACHE_ROOT, name_of("x"), &info);
	uint64_t version = st == ST_OK ? info.version : 0;

	if (st == ST_WAITING) {
		(void)core_cache_want(f->core, CORE_CACHE_ROOT, name_of("x"), false, on_told, f);
		return;
	}
	f->changes += version != f->version;
	f->version = version;
	(void)core_cache_watch(f->core, CORE_CACHE_ROOT, name_of("x"), 1u << 30, on_told, f);
}

static void change_at_random(struct world *w, uint64_t id, uint64_t *file, uint64_t what)
{
	if (*file == 0) {
		*file = create(w, id, "x", false);
	} else if (what % 8 == 0) {
		remove_name(w, id, "x");
		*file = 0;
	} else {
		put(w, id, *file, "text");
	}
}

static void no_last_change_is_missed(void **state)
{
	struct world *w = *state;
	struct follower f[4] = {{0}};
	uint64_t random = 1, file = 0;

	for (uint64_t id = 1; id <= 3; id++) {
		f[id].core = core_at(w, id);
		notice(w, id);
		follow(&f[id]);
		flush(w, id);
	}
	for (unsigned round = 0; round < 200; round++) {
		struct core_cache_info info;
		enum status st;

		for (unsigned i = 0; i <= round % 4; i++) {
			random = random * 6364136223846793005u + 1442695040888963407u;
			change_at_random(w, 1 + (random >> 33) % 3, &file, random >> 40);
		}
		a_while(w);
		st = core_cache_find(core_at(w, 1), CORE_CACHE_ROOT, name_of("x"), &info);
		assert_int_equal(st, file != 0 ? ST_OK : ST_NOT_FOUND);
		for (uint64_t id = 1; id <= 3; id++) {
			assert_int_equal(f[id].version, st == ST_OK ? info.version : 0);
		}
	}
	assert_true(f[1].changes >= 200);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(a_change_is_told_on_every_node),
		cache_test(a_name_that_comes_or_goes_is_told),
		cache_test(a_new_directory_is_told),
		cache_test(a_new_directory_wakes_no_watch_of_another_one),
		cache_test(a_moved_directory_or_a_link_wakes_only_the_watches_on_its_path),
		cache_test(a_watch_ends_in_time_or_with_the_session),
		cache_test(no_last_change_is_missed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
