/*
 * value_links_test.c - values with several names, symbolic links, names that are exchanged.
 */
#include "tests/unit/state/value_state_fixture.h"

/* --- single operations ----------------------------------------------------------------------- */

static void all_names_of_a_value_are_equal(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	create(f, "x");
	file = f->token;
	make_dir(f, "d");
	link_at(f, "x", "d/y");
	assert_status(f, ST_OK);
	assert_int_equal(f->token, file);
	link_at(f, "d/y", "z");
	write_at(f, "d/y", "text");
	assert_value(f, "x", "text");
	assert_value(f, "z", "text");
	assert_int_equal(value_at(f, "z")->file, file);
	assert_int_equal(value_at(f, "z")->rare->n_further, 2);
	assert_string_equal(listing(f, CORE_CACHE_ROOT), "x d z");
	create(f, "z");
	assert_status(f, ST_OK);
	assert_int_equal(f->token, file);
}

static void a_value_goes_with_its_last_name(void **state)
{
	static const char *const orders[][3] = {{"a", "b", "c"}, {"a", "c", "b"}, {"b", "a", "c"},
		{"b", "c", "a"}, {"c", "a", "b"}, {"c", "b", "a"}};
	struct state_fixture *f = *state;

	for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
		uint64_t file;

		create(f, "a");
		file = f->token;
		write_at(f, "a", "text");
		link_at(f, "a", "b");
		link_at(f, "a", "c");
		for (size_t k = 0; k < 3; k++) {
			assert_value(f, orders[i][2], "text");
			assert_int_equal(value_at(f, orders[i][2])->rare->n_further, 2 - k);
			remove_at(f, orders[i][k], false, false);
			assert_status(f, ST_OK);
			assert_int_equal(f->token, k == 2 ? file : 0);
			assert_value(f, orders[i][k], "-");
		}
		assert_int_equal(state_n_values(f->state), 1); /* the root */
		assert_int_equal(state_store_bytes(f->state), 0);
	}
}

static void links_that_cannot_be_are_refused(void **state)
{
	struct state_fixture *f = *state;

	create(f, "x");
	make_dir(f, "d");
	link_at(f, "d", "e");
	assert_status(f, ST_DENIED);
	link_at(f, "x", "d");
	assert_status(f, ST_EXISTS);
	link_at(f, "nothing", "y");
	assert_status(f, ST_NOT_FOUND);
	link_at(f, "x", "nowhere/y");
	assert_status(f, ST_NOT_FOUND);
	link_at(f, "x", "x/y");
	assert_status(f, ST_NOT_DIR);
	link_at(f, "x", "..");
	assert_status(f, ST_DENIED);
	link_at(f, "x", "d/y");
	remove_at(f, "d", true, false);
	assert_status(f, ST_NOT_EMPTY);
	remove_at(f, "d/y", true, false);
	assert_status(f, ST_NOT_DIR);
}

/* The number of the entry that made a further name is not a file. */
static void a_further_name_is_not_written_to(void **state)
{
	struct state_fixture *f = *state;

	create(f, "x");
	link_at(f, "x", "y");
	write_part(f, 1, f->index, 0, "text", 4, ALL);
	assert_status(f, ST_NOT_FOUND);
	assert_null(state_value(f->state, f->index - 1));
}

/* Otherwise a program that asks for a value of one version would get another value. */
static void the_version_behind_a_name_never_goes_back(void **state)
{
	struct state_fixture *f = *state;
	uint64_t version;

	create(f, "old");
	create(f, "x");
	version = value_version(value_at(f, "x"));
	remove_at(f, "x", false, false);
	link_at(f, "old", "x");
	assert_true(value_version(value_at(f, "x")) > version);
	rename_at(f, "old", "older", false);
	version = value_version(value_at(f, "x"));
	remove_at(f, "older", false, false);
	assert_true(value_version(value_at(f, "x")) >= version);
}

static void a_symbolic_link_says_where_to(void **state)
{
	struct state_fixture *f = *state;
	char longest[CORE_SYMLINK_MAX + 2];

	symlink_at(f, "s", "../x");
	assert_status(f, ST_OK);
	assert_true(value_at(f, "s")->symlink);
	assert_value(f, "s", "../x");
	symlink_at(f, "s", "y");
	assert_status(f, ST_EXISTS);
	link_at(f, "s", "t");
	rename_at(f, "s", "u", false);
	assert_true(value_at(f, "t")->symlink);
	assert_value(f, "u", "../x");
	memset(longest, 'n', sizeof longest);
	longest[CORE_SYMLINK_MAX + 1] = '\0';
	symlink_at(f, "l", longest);
	assert_status(f, ST_DENIED);
	longest[CORE_SYMLINK_MAX] = '\0';
	symlink_at(f, "l", longest);
	assert_status(f, ST_OK);
	assert_int_equal(core_data_size(value_at(f, "l")->data), CORE_SYMLINK_MAX);
}

static void directories_are_exchanged_but_not_into_themselves(void **state)
{
	struct state_fixture *f = *state;

	make_dir(f, "d");
	make_dir(f, "d/e");
	create(f, "d/e/x");
	create(f, "y");
	exchange_at(f, "d", "d/e");
	assert_status(f, ST_DENIED);
	exchange_at(f, "d/e", "d");
	assert_status(f, ST_DENIED);
	exchange_at(f, "d/e/x", "d");
	assert_status(f, ST_DENIED);
	exchange_at(f, "d", "nothing");
	assert_status(f, ST_NOT_FOUND);
	exchange_at(f, "d/e", "y");
	assert_status(f, ST_OK);
	assert_value(f, "d/e", "");
	assert_value(f, "y/x", "");
	assert_string_equal(listing(f, CORE_CACHE_ROOT), "d y");
}

static void a_member_says_what_it_can_apply(void **state)
{
	struct state_fixture *f = *state;
	Wire__Command cmd = command_of(f, 2);
	Wire__QueueAck nothing = WIRE__QUEUE_ACK__INIT;

	assert_int_equal(state_member_applies(f->state, 2), 0);
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = &nothing;
	cmd.applies = WIRE_FORMAT_LINKS;
	apply(f, &cmd);
	assert_int_equal(state_member_applies(f->state, 2), WIRE_FORMAT_LINKS);
	create(f, "x"); /* a command that does not tell the format changes nothing */
	assert_int_equal(state_member_applies(f->state, 2), WIRE_FORMAT_LINKS);
	open_session(f, 2, true); /* by an older release */
	assert_int_equal(state_member_applies(f->state, 2), 0);
	assert_int_equal(state_member_applies(f->state, 9), 0);
}

/* --- random operations ---------------------------------------------------------------------- */

static const char *const paths[] = {"a", "b", "c", "d/a", "d/b", "e/a"};

#define PATHS ARRAY_SIZE(paths)

/* The value behind each name; 0: none. */
struct model {
	unsigned at[PATHS];
	unsigned last;
};

static enum status model_link(struct model *m, size_t a, size_t b)
{
	if (m->at[a] == 0 || m->at[b] != 0) {
		return m->at[a] == 0 ? ST_NOT_FOUND : ST_EXISTS;
	}
	m->at[b] = m->at[a];
	return ST_OK;
}

static enum status model_rename(struct model *m, size_t a, size_t b, bool exchange)
{
	unsigned was = m->at[b];

	if (m->at[a] == 0 || (exchange && was == 0 && a != b)) {
		return ST_NOT_FOUND;
	}
	if (was != m->at[a]) {
		m->at[b] = m->at[a];
		m->at[a] = exchange ? was : 0;
	}
	return ST_OK;
}

static enum status model_create(struct model *m, size_t a)
{
	m->at[a] = m->at[a] != 0 ? m->at[a] : ++m->last;
	return ST_OK;
}

static enum status model_remove(struct model *m, size_t a)
{
	enum status st = m->at[a] != 0 ? ST_OK : ST_NOT_FOUND;

	m->at[a] = 0;
	return st;
}

/* Make the same random change to the state and to the model. */
static void step(struct state_fixture *f, struct model *m, uint64_t *seed)
{
	size_t a = draw_below(seed, PATHS);
	size_t b = draw_below(seed, PATHS);
	unsigned was = m->last;
	char text[24];

	switch (draw_below(seed, 5)) {
	case 0:
		create(f, paths[a]);
		assert_status(f, model_create(m, a));
		if (m->last != was) {
			(void)snprintf(text, sizeof text, "%u", m->last);
			write_at(f, paths[a], text);
		}
		break;
	case 1:
		remove_at(f, paths[a], false, false);
		assert_status(f, model_remove(m, a));
		break;
	case 2:
		link_at(f, paths[a], paths[b]);
		assert_status(f, model_link(m, a, b));
		break;
	case 3:
		rename_at(f, paths[a], paths[b], false);
		assert_status(f, model_rename(m, a, b, false));
		break;
	default:
		exchange_at(f, paths[a], paths[b]);
		assert_status(f, model_rename(m, a, b, true));
		break;
	}
}

static void compare(struct state_fixture *f, const struct model *m)
{
	for (size_t i = 0; i < PATHS; i++) {
		char text[24];
		size_t names = 0;

		(void)snprintf(text, sizeof text, "%u", m->at[i]);
		assert_value(f, paths[i], m->at[i] != 0 ? text : "-");
		for (size_t k = 0; m->at[i] != 0 && k < PATHS; k++) {
			names += m->at[k] == m->at[i];
		}
		assert_true(names == 0 || value_at(f, paths[i])->rare->n_further + 1 == names);
	}
}

/* Every operation meets every state of two and more names many times. */
static void names_do_what_they_do_on_a_local_disk(void **state)
{
	struct state_fixture *f = *state;
	struct model m = {0};
	uint64_t seed = 5;

	make_dir(f, "d");
	make_dir(f, "e");
	for (unsigned i = 0; i < 20000; i++) {
		step(f, &m, &seed);
		compare(f, &m);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(all_names_of_a_value_are_equal),
		unit_test_with_state(a_value_goes_with_its_last_name),
		unit_test_with_state(links_that_cannot_be_are_refused),
		unit_test_with_state(a_further_name_is_not_written_to),
		unit_test_with_state(the_version_behind_a_name_never_goes_back),
		unit_test_with_state(a_symbolic_link_says_where_to),
		unit_test_with_state(directories_are_exchanged_but_not_into_themselves),
		unit_test_with_state(a_member_says_what_it_can_apply),
		unit_test_with_state(names_do_what_they_do_on_a_local_disk),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
