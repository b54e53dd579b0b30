/*
 * value_test.c - the effects of commands on the tree of values.
 */
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/value_state_fixture.h"

/* --- names -------------------------------------------------------------------------------- */

static void a_value_is_known_by_the_entry_that_made_it(void **state)
{
	struct state_fixture *f = *state;

	create(f, "x");
	assert_status(f, ST_OK);
	assert_int_equal(f->token, f->index);
	assert_int_equal(value_at(f, "x")->file, f->index);
	assert_int_equal(value_at(f, "x")->mode, 0640);
	assert_int_equal(value_at(f, "x")->mtime_ns, f->unix_ms * 1000000);
	assert_value(f, "x", "");
}

static void creating_what_is_there_changes_nothing(void **state)
{
	struct state_fixture *f = *state;
	Wire__ValueCreate exclusive = WIRE__VALUE_CREATE__INIT;
	uint64_t file;

	create(f, "x");
	file = f->token;
	write_at(f, "x", "old");
	create(f, "x");
	assert_status(f, ST_OK);
	assert_int_equal(f->token, file);
	exclusive.exclusive = true;
	make(f, 2, "x", exclusive);
	assert_status(f, ST_EXISTS);
	make_dir(f, "x");
	assert_status(f, ST_EXISTS);
	assert_value(f, "x", "old");
}

static void names_that_no_file_may_have_are_refused(void **state)
{
	struct state_fixture *f = *state;
	char longest[CORE_NAME_MAX + 2];

	create(f, "");
	assert_status(f, ST_DENIED);
	create(f, ".");
	assert_status(f, ST_DENIED);
	create(f, "..");
	assert_status(f, ST_DENIED);
	memset(longest, 'n', sizeof longest);
	longest[CORE_NAME_MAX + 1] = '\0';
	create(f, longest);
	assert_status(f, ST_DENIED);
	longest[CORE_NAME_MAX] = '\0';
	create(f, longest);
	assert_status(f, ST_OK);
}

static void directories_have_names_of_their_own(void **state)
{
	struct state_fixture *f = *state;

	create(f, "x");
	make_dir(f, "d");
	create(f, "d/x");
	create(f, "d/y");
	write_at(f, "d/x", "inner");
	assert_value(f, "x", "");
	assert_value(f, "d/x", "inner");
	assert_string_equal(listing(f, CORE_CACHE_ROOT), "x d");
	assert_string_equal(listing(f, value_at(f, "d")->file), "x y");
	create(f, "x/y");
	assert_status(f, ST_NOT_DIR);
	create(f, "nowhere/y");
	assert_status(f, ST_NOT_FOUND);
}

static void only_what_is_meant_is_removed(void **state)
{
	struct state_fixture *f = *state;

	make_dir(f, "d");
	create(f, "d/x");
	remove_at(f, "d", false, false);
	assert_status(f, ST_IS_DIR);
	remove_at(f, "d", true, false);
	assert_status(f, ST_NOT_EMPTY);
	remove_at(f, "d/x", true, false);
	assert_status(f, ST_NOT_DIR);
	remove_at(f, "d/x", false, false);
	assert_status(f, ST_OK);
	remove_at(f, "d/x", false, false);
	assert_status(f, ST_NOT_FOUND);
	remove_at(f, "d", true, false);
	assert_status(f, ST_OK);
	assert_int_equal(state_n_values(f->state), 1); /* the root */
	assert_int_equal(state_store_bytes(f->state), 0);
}

static void a_rename_replaces_in_one_step(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	create(f, "new");
	write_at(f, "new", "new");
	file = value_at(f, "new")->file;
	create(f, "x");
	write_at(f, "x", "old");
	rename_at(f, "new", "x", true);
	assert_status(f, ST_EXISTS);
	rename_at(f, "new", "x", false);
	assert_status(f, ST_OK);
	assert_value(f, "x", "new");
	assert_value(f, "new", "-");
	assert_int_equal(value_at(f, "x")->file, file);
	rename_at(f, "x", "x", false);
	assert_status(f, ST_OK);
	assert_value(f, "x", "new");
}

static void a_directory_does_not_go_into_itself(void **state)
{
	struct state_fixture *f = *state;

	make_dir(f, "d");
	make_dir(f, "d/e");
	make_dir(f, "full");
	create(f, "full/x");
	rename_at(f, "d", "d/e/f", false);
	assert_status(f, ST_DENIED);
	rename_at(f, "d", "full", false);
	assert_status(f, ST_NOT_EMPTY);
	rename_at(f, "full/x", "d", false);
	assert_status(f, ST_IS_DIR);
	rename_at(f, "full", "d/e", false);
	assert_status(f, ST_OK);
	assert_value(f, "d/e/x", "");
}

/* --- bytes -------------------------------------------------------------------------------- */

static void a_draft_takes_the_values_place_when_it_is_whole(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	create(f, "x");
	write_at(f, "x", "old value");
	file = value_at(f, "x")->file;
	write_part(f, 1, file, 0, "new", 9, BEGIN);
	assert_value(f, "x", "old value");
	write_part(f, 1, file, 4, "VALUE", 9, 0);
	assert_value(f, "x", "old value");
	write_part(f, 1, file, 9, "!", 10, END);
	assert_value(f, "x", "new VALUE!");
	write_part(f, 1, file, 0, "x", 1, END);
	assert_status(f, ST_STALE); /* there is no draft */
	assert_value(f, "x", "new VALUE!");
}

static void a_draft_goes_with_its_session(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	create(f, "x");
	write_at(f, "x", "old");
	file = value_at(f, "x")->file;
	write_part(f, 2, file, 0, "new", 3, BEGIN);
	write_part(f, 1, file, 0, "y", 1, 0);
	assert_status(f, ST_STALE); /* the draft is another session's */
	open_session(f, 2, true);
	write_part(f, 2, file, 3, "er", 5, END);
	assert_status(f, ST_STALE);
	assert_value(f, "x", "old");
}

static Wire__ValueWrite a_write(uint64_t file, uint64_t revision)
{
	static Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;
	Wire__ValueWrite op = WIRE__VALUE_WRITE__INIT;

	op.file = file;
	op.begin = op.end = true;
	op.revision = revision;
	op.attr = &attr;
	return op;
}

static void write_op(struct state_fixture *f, uint64_t node, Wire__ValueWrite *op)
{
	Wire__Command cmd = command_of(f, node);

	cmd.op_case = WIRE__COMMAND__OP_VALUE_WRITE;
	cmd.value_write = op;
	apply(f, &cmd);
}

/* A node may write back an old revision after others have changed the value. */
static void an_older_revision_changes_nothing(void **state)
{
	struct state_fixture *f = *state;
	Wire__ValueWrite op;
	uint64_t revision;

	create(f, "x");
	write_at(f, "x", "newer");
	revision = value_at(f, "x")->revision;
	op = a_write(value_at(f, "x")->file, revision);
	write_op(f, 2, &op);
	assert_status(f, ST_OK);
	assert_value(f, "x", "newer");
	op.revision = revision + 1;
	write_op(f, 2, &op);
	assert_status(f, ST_OK);
	assert_value(f, "x", "");
}

static void a_part_is_of_the_revision_that_it_is_upon(void **state)
{
	struct state_fixture *f = *state;
	const struct value *v;
	Wire__ValueWrite op;

	create(f, "x");
	v = value_at(f, "x");
	op = a_write(v->file, v->revision + 5);
	op.size = 2 * CORE_DATA_PIECE;
	op.upon = v->revision - 1;
	write_op(f, 1, &op);
	assert_status(f, ST_STALE);
	op.upon = v->revision;
	write_op(f, 1, &op);
	assert_status(f, ST_OK);
	assert_int_equal(core_data_size(v->data), 2 * CORE_DATA_PIECE);
}

static void a_late_write_leaves_anothers_draft_alone(void **state)
{
	struct state_fixture *f = *state;
	const struct value *v;
	Wire__ValueWrite op;

	create(f, "x");
	v = value_at(f, "x");
	op = a_write(v->file, v->revision + 5);
	op.size = 2 * CORE_DATA_PIECE;
	op.upon = v->revision;
	op.end = false;
	write_op(f, 1, &op);
	op = a_write(v->file, v->revision + 2);
	write_op(f, 2, &op);
	assert_status(f, ST_OK);
	op = a_write(v->file, v->revision + 3);
	op.size = 2 * CORE_DATA_PIECE;
	op.begin = false;
	write_op(f, 1, &op);
	assert_status(f, ST_OK);
	assert_int_equal(core_data_size(v->data), 2 * CORE_DATA_PIECE);
}

static void bytes_outside_of_the_value_are_refused(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	create(f, "x");
	file = value_at(f, "x")->file;
	write_part(f, 1, file, 1, "abc", 3, ALL);
	assert_status(f, ST_TOO_BIG);
	write_part(f, 1, file, 0, "", CORE_VALUE_MAX + 1, ALL);
	assert_status(f, ST_TOO_BIG);
	write_part(f, 1, CORE_CACHE_ROOT, 0, "", 0, ALL);
	assert_status(f, ST_IS_DIR);
	write_part(f, 1, 4711, 0, "", 0, ALL);
	assert_status(f, ST_NOT_FOUND);
	assert_value(f, "x", "");
}

/* --- values that end by themselves -------------------------------------------------------- */

static void a_hidden_value_goes_with_its_session_unless_it_is_written(void **state)
{
	struct state_fixture *f = *state;
	Wire__ValueCreate hidden = WIRE__VALUE_CREATE__INIT;

	hidden.hidden = true;
	make(f, 1, "empty", hidden);
	make(f, 1, "written", hidden);
	make(f, 2, "another's", hidden);
	assert_true(value_at(f, "written")->rare->hidden != 0);
	write_at(f, "written", "x");
	assert_int_equal(value_at(f, "written")->rare->hidden, 0);
	end_session(f, 1, true);
	assert_string_equal(listing(f, CORE_CACHE_ROOT), "written another's");
}

static const struct value *next_expired(struct state_fixture *f)
{
	const struct expiry_time now = {f->unix_ms, f->unix_ms};

	state_find_expired(f->state, now);
	return state_value_expired(f->state, now);
}

static void what_has_expired_can_be_removed_as_such(void **state)
{
	struct state_fixture *f = *state;
	Wire__Command cmd;
	Wire__ValueWrite op = WIRE__VALUE_WRITE__INIT;
	Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;

	create(f, "x");
	assert_null(next_expired(f));
	attr.ttl_ms = 10;
	op.file = value_at(f, "x")->file;
	op.begin = op.end = true;
	op.revision = UINT64_MAX;
	op.attr = &attr;
	cmd = command_of(f, 1);
	cmd.op_case = WIRE__COMMAND__OP_VALUE_WRITE;
	cmd.value_write = &op;
	apply(f, &cmd);
	assert_null(next_expired(f));
	remove_at(f, "x", false, true);
	assert_status(f, ST_STALE);
	link_at(f, "x", "y");
	f->unix_ms += 10;
	assert_ptr_equal(next_expired(f), value_at(f, "x"));
	assert_null(next_expired(f)); /* its removal needs a moment */
	remove_at(f, "x", false, true);
	assert_status(f, ST_OK);
	f->unix_ms += 100;
	assert_ptr_equal(next_expired(f), value_at(f, "y")); /* its other name is next */
	remove_at(f, "y", false, true);
	assert_status(f, ST_OK);
	assert_null(next_expired(f));
}

static void a_full_store_takes_no_new_names(void **state)
{
	struct state_fixture *f = *state;
	Wire__ValueCreate op = WIRE__VALUE_CREATE__INIT;

	op.quota = 3 * VALUE_OVERHEAD;
	make(f, 1, "a", op);
	make(f, 1, "b", op);
	make(f, 1, "c", op);
	assert_status(f, ST_OK);
	make(f, 1, "d", op);
	assert_status(f, ST_NO_SPACE);
	make(f, 1, "a", op);
	assert_status(f, ST_OK);
}

static void a_link_needs_room(void **state)
{
	struct state_fixture *f = *state;

	create(f, "x");
	assert_int_equal(SUBMIT(f, VALUE_LINK, ValueLink, value_link, value_at(f, "x")->file,
				 CORE_CACHE_ROOT, bytes_of("y"), .quota = 1),
		ST_NO_SPACE);
	assert_string_equal(listing(f, CORE_CACHE_ROOT), "x");
}

static void a_directory_that_is_gone_takes_no_attributes(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	make_dir(f, "d");
	file = value_at(f, "d")->file;
	remove_at(f, "d", true, false);
	assert_int_equal(
		SUBMIT(f, VALUE_SET_ATTR, ValueSetAttr, value_set_attr, file, CORE_SET_MODE),
		ST_NOT_FOUND);
}

/* A sweep of the store that missed a value would delete its bytes. */
static void a_walk_goes_on_behind_its_value_even_if_that_is_gone(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	create(f, "a");
	create(f, "b");
	create(f, "c");
	file = value_at(f, "b")->file;
	assert_ptr_equal(state_values_after(f->state, file), value_at(f, "c"));
	remove_at(f, "b", false, false);
	assert_ptr_equal(state_values_after(f->state, file), value_at(f, "c"));
	assert_null(state_values_after(f->state, value_at(f, "c")->file));
}

static void the_restore_of_a_backup_drops_only_ephemeral_values(void **state)
{
	static const char *const names[] = {"a", "b"};
	struct state_fixture *f = *state;

	create(f, "stays");
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		assert_ok(SUBMIT(f, VALUE_CREATE, ValueCreate, value_create, CORE_CACHE_ROOT,
			bytes_of(names[i]),
			.attr = MESSAGE(
				ValueAttr, value_attr, .maker_session = f->nodes[1].session)));
	}
	state_drop_ephemeral(f->state);
	state_check(f->state);
	assert_string_equal(listing(f, CORE_CACHE_ROOT), "stays");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(a_value_is_known_by_the_entry_that_made_it),
		unit_test_with_state(creating_what_is_there_changes_nothing),
		unit_test_with_state(names_that_no_file_may_have_are_refused),
		unit_test_with_state(directories_have_names_of_their_own),
		unit_test_with_state(only_what_is_meant_is_removed),
		unit_test_with_state(a_rename_replaces_in_one_step),
		unit_test_with_state(a_directory_does_not_go_into_itself),
		unit_test_with_state(a_draft_takes_the_values_place_when_it_is_whole),
		unit_test_with_state(a_draft_goes_with_its_session),
		unit_test_with_state(an_older_revision_changes_nothing),
		unit_test_with_state(a_part_is_of_the_revision_that_it_is_upon),
		unit_test_with_state(a_late_write_leaves_anothers_draft_alone),
		unit_test_with_state(bytes_outside_of_the_value_are_refused),
		unit_test_with_state(a_hidden_value_goes_with_its_session_unless_it_is_written),
		unit_test_with_state(what_has_expired_can_be_removed_as_such),
		unit_test_with_state(a_full_store_takes_no_new_names),
		unit_test_with_state(a_link_needs_room),
		unit_test_with_state(a_directory_that_is_gone_takes_no_attributes),
		unit_test_with_state(a_walk_goes_on_behind_its_value_even_if_that_is_gone),
		unit_test_with_state(the_restore_of_a_backup_drops_only_ephemeral_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
