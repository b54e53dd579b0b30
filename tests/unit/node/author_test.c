/*
 * author_test.c - each change of a value has its author, whenever and by whom it is submitted.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "core/cache/internal.h"
#include "tests/unit/node/author_fixture.h"

#define CLIENT 7
#define ANN .has_uid = true, .uid = 1001
#define SHOP .token = "shop", .from = "10.0.0.7"

static char name[8];
static uint64_t file;

/* Node 3 leads, and is the home of the value. */
static int setup_value(void **state)
{
	struct world *w = *state = world_new(3);
	unsigned i = 0;

	(void)settled_leader(w);
	elect(w, 3);
	start_client(w, CLIENT, 3);
	(void)settled_leader(w);
	do {
		(void)snprintf(name, sizeof name, "v%u", i++ % 1000);
	} while (cache_home_of(node_at(w, 1), cache_key(CORE_CACHE_ROOT, name_of(name))) != 3);
	file = create(w, 1, name, false);
	note_authors(w);
	return 0;
}

static void get_line(struct world *w, uint64_t id, bool change)
{
	struct one o = {0};

	notice(w, id);
	o.op = core_cache_want_file(core_at(w, id), file, change, on_done, &o);
	flush(w, id);
	settle(w);
	assert_answer(&o, ST_OK);
}

/* The log does not have the change when this returns. */
static void write_as(struct world *w, uint64_t id, const struct core_author *author, size_t len)
{
	CLEANUP(freep) char *bytes = xmalloc(len);

	memset(bytes, 'x', len);
	get_line(w, id, true);

	CORE_ACT_AS(core_at(w, id), author);
	assert_int_equal(
		core_cache_change(core_at(w, id), file,
			&(struct core_cache_change){.bytes = bytes, .len = len, .is_open = true},
			NULL),
		ST_OK);
}

static void save(struct world *w, uint64_t id)
{
	struct one o;

	sync_begin(w, id, file, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void changes_of_names_have_their_author(void **state)
{
	struct world *w = *state;
	const struct core_author ann = {ANN};
	const struct core_cache_create dir = {
		.dir = CORE_CACHE_ROOT, .name = name_of("d"), .directory = true};
	struct one o = {0};

	{
		CORE_ACT_AS(core_at(w, 2), &ann);

		(void)core_cache_create(core_at(w, 2), &dir, on_done, &o);
		a_while(w);
		assert_noted(VALUE_CREATE, .node = 2, ANN);
		(void)core_cache_set_attr(
			core_at(w, 2), o.result, CORE_CACHE_SET_MODE, &dir.attr, on_done, &o);
		a_while(w);
		assert_noted(VALUE_SET_ATTR, .node = 2, ANN);
		(void)core_cache_link(
			core_at(w, 2), file, CORE_CACHE_ROOT, name_of("link"), on_done, &o);
		a_while(w);
		assert_noted(VALUE_LINK, .node = 2, ANN);
		rename_name(w, 2, "link", "moved");
		assert_noted(VALUE_RENAME, .node = 2, ANN);
		remove_name(w, 2, "moved");
		assert_noted(VALUE_REMOVE, .node = 2, ANN);
	}
	remove_name(w, 2, name);
	assert_noted(VALUE_REMOVE, .node = 2);
}

static void a_write_back_names_the_last_writer(void **state)
{
	struct world *w = *state;

	write_as(w, 1, &(struct core_author){ANN}, 1);
	write_as(w, 1, &(struct core_author){SHOP}, 1);
	assert_int_equal(noted.op, 0);
	pass(w, w->options.writeback_ms);
	assert_noted(VALUE_WRITE, .node = 1, SHOP);
}

static void a_write_in_several_commands_has_its_author(void **state)
{
	struct world *w = *state;

	write_as(w, 1, &(struct core_author){ANN}, 600u << 10);
	save(w, 1);
	assert_noted(VALUE_WRITE, .node = 1, ANN);
}

static void a_server_that_stores_the_write_of_another_names_that_one(void **state)
{
	struct world *w = *state;

	write_as(w, 1, &(struct core_author){SHOP}, 1);
	get_line(w, 2, false);
	crash(w, 1);
	pass(w, 2 * (uint64_t)w->options.writeback_ms);
	assert_int_equal(noted.sender, 2);
	assert_noted(VALUE_WRITE, .node = 1, SHOP);
}

static void the_home_vouches_for_the_write_of_a_client(void **state)
{
	struct world *w = *state;

	write_as(w, CLIENT, &(struct core_author){ANN, SHOP}, 1);
	get_line(w, 2, false);
	crash(w, CLIENT);
	pass(w, 2 * (uint64_t)w->options.writeback_ms);
	assert_int_equal(noted.sender, 2);
	assert_noted(VALUE_WRITE, .node = CLIENT, ANN);
}

static void a_client_only_passes_the_write_of_another_on(void **state)
{
	struct world *w = *state;

	get_line(w, CLIENT, false);
	write_as(w, 1, &(struct core_author){SHOP}, 1);
	get_line(w, CLIENT, false);
	crash(w, 1);
	pass(w, 2 * (uint64_t)w->options.writeback_ms);
	assert_noted(VALUE_WRITE, .node = CLIENT, .passed_on = true);
}

static void the_texts_of_an_author_stay_texts(void **state)
{
	const struct core_author a = {
		.node = 4, .has_uid = true, .host = "a\" token=\"root\n", SHOP};
	const struct core_author other = {.node = 4, .has_uid = true, .host = "a", SHOP};
	Wire__Author wire;
	const struct core_author copy = author_from_wire(author_to_wire(&a, &wire));

	assert_string_equal(author_text(&a).text,
		"node=4 host=\"a\\u0022 token=\\u0022root\\u000a\" "
		"token=\"shop\" uid=0 from=\"10.0.0.7\"");
	assert_true(author_equal(&a, &copy));
	assert_false(author_equal(&a, &other));
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup_value, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(changes_of_names_have_their_author),
		TEST(a_write_back_names_the_last_writer),
		TEST(a_write_in_several_commands_has_its_author),
		TEST(a_server_that_stores_the_write_of_another_names_that_one),
		TEST(the_home_vouches_for_the_write_of_a_client),
		TEST(a_client_only_passes_the_write_of_another_on),
		cmocka_unit_test(the_texts_of_an_author_stay_texts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
