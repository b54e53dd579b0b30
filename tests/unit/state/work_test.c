/*
 * work_test.c - the counted work of the costliest commands, and its slices.
 */
#include "tests/unit/state/history_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

#define NAMES UINT64_C(2000)
#define LEVELS UINT64_C(500)
#define SLICE UINT64_C(4096)
#define KEEP_MS 3600000u

/* Of one path: it is noted, described and appended, and pushes another entry out. */
#define WORK_OF_PATH (8 * WORK_OF_OBJECT)

static void make_tree(struct state_fixture *f)
{
	char path[32];

	f->unchecked = true;
	make_dir(f, "app");
	make_dir(f, "app/blue");
	for (unsigned i = 1; i < NAMES; i++) {
		(void)snprintf(path, sizeof path, "app/blue/%u", i);
		create(f, path);
	}
	KEEP(f, "app", .keep_ms = KEEP_MS, .max_entries = 2 * NAMES);
}

/* A value at the end of a long path, with each further name in another directory. */
static const char *make_links(struct state_fixture *f)
{
	static char value[2 * LEVELS + 16];
	char dir[2 * LEVELS + 8] = "app", path[2 * LEVELS + 32];

	f->unchecked = true;
	make_dir(f, dir);
	for (size_t len = strlen(dir); len < 2 * LEVELS; len += 2) {
		memcpy(dir + len, "/d", 3);
		make_dir(f, dir);
	}
	(void)snprintf(value, sizeof value, "%s/v", dir);
	create(f, value);
	for (unsigned i = 1; i < NAMES; i++) {
		(void)snprintf(path, sizeof path, "%s/%u", dir, i);
		make_dir(f, path);
		(void)snprintf(path, sizeof path, "%s/%u/v", dir, i);
		link_at(f, value, path);
	}
	KEEP(f, "app", .keep_ms = KEEP_MS);
	return value;
}

/* Checks C24. */
static void a_move_takes_many_short_slices(void **state)
{
	struct state_fixture *f = *state;

	make_tree(f);
	rename_at(f, "app/blue", "app/green", false);
	f->slice = SLICE;
	rename_at(f, "app/green", "app/blue", false);
	assert_status(f, ST_OK);
	assert_in_range(f->longest_slice, SLICE, SLICE + WORK_OF_PATH);
	assert_in_range(
		f->n_slices, 2 * NAMES * WORK_OF_OBJECT / SLICE, 2 * NAMES * WORK_OF_PATH / SLICE);
	assert_int_equal(history_at(f, "app")->entries.n, 2 * NAMES);
	state_check(f->state);
}

static void a_deep_path_counts_once_for_all_names_of_a_value(void **state)
{
	struct state_fixture *f = *state;
	const char *value = make_links(f);
	uint64_t before = state_work(f->state);

	write_at(f, value, "one");
	write_at(f, value, "two");
	assert_int_equal(history_at(f, "app")->entries.n, 2 * NAMES);
	assert_in_range(
		state_work(f->state) - before, NAMES, 2 * (2 * NAMES + LEVELS) * WORK_OF_PATH);
	before = state_work(f->state);
	forget_as(f, "app", 0);
	assert_int_equal(f->token, NAMES);
	assert_in_range(state_work(f->state) - before, NAMES, (2 * NAMES + LEVELS) * WORK_OF_PATH);
	state_check(f->state);
}

/* Otherwise a slow server would acknowledge more than it applies. */
static void ordinary_commands_never_end_a_slice(void **state)
{
	struct state_fixture *f = *state;

	make_tree(f);
	state_begin_slice(f->state, 256u << 10);
	for (unsigned i = 0; i < 10 * NAMES; i++) {
		write_at(f, "app/blue/1", "x");
	}
	assert_false(state_slice_is_over(f->state));
}

static Wire__Command move_of(struct state_fixture *f, Wire__ValueRename *w, const char *from)
{
	Wire__Command cmd = command_of(f, 1);

	*w = (Wire__ValueRename)WIRE__VALUE_RENAME__INIT;
	w->from_dir = w->to_dir = place_of(f, from).dir;
	w->from = place_of(f, from).name;
	w->to = bytes_of("green");
	cmd.op_case = WIRE__COMMAND__OP_VALUE_RENAME;
	cmd.value_rename = w;
	return cmd;
}

/* Begin a move, and leave it after so many slices. true: it is applied. */
static bool move_for(struct state_fixture *f, unsigned slices)
{
	Wire__ValueRename w;
	const Wire__Command cmd = move_of(f, &w, "app/blue");
	uint8_t bytes[256];
	const size_t len = wire__command__pack(&cmd, bytes);
	int rc = -EINPROGRESS;

	f->answered = false;
	while (slices-- > 0) {
		state_begin_slice(f->state, 16 * SLICE);
		rc = rc != 0 ? state_apply(f->state, f->index + 1, bytes, len) : 0;
	}
	return rc == 0;
}

/* The sanitizers find what the state does not free. */
static void a_state_can_be_saved_or_freed_after_any_slice(void **state)
{
	struct state_fixture *whole = *state;
	uint64_t digests[2];
	unsigned unfinished = 0;

	make_tree(whole);
	digests[false] = state_digest(whole->state);
	rename_at(whole, "app/blue", "app/green", false);
	digests[true] = state_digest(whole->state);
	for (unsigned i = 2; i < 32; i++) {
		struct state_fixture *f = fixture_new(NULL, 4);
		CLEANUP(wire_buf_fini) struct wire_buf bytes = {0};
		struct state *restored;
		bool is_applied;

		make_tree(f);
		is_applied = move_for(f, i / 2);
		unfinished += state_is_unfinished(f->state);
		if (i % 2 == 0) {
			take(f->state, &bytes);
			assert_int_equal(restore(bytes.data, bytes.len, &restored), 0);
			assert_int_equal(state_digest(restored), digests[is_applied]);
			state_free(restored);
		}
		fixture_free(f);
	}
	assert_in_range(unfinished, 4, 24);
}

static bool move_is_costly(struct state_fixture *f, const char *from)
{
	Wire__ValueRename w;
	const Wire__Command cmd = move_of(f, &w, from);

	f->nodes[1].seq--; /* it is not applied */
	return command_is_costly(f->state, &cmd, NAMES - 1);
}

static void only_the_move_of_a_large_kept_directory_is_costly(void **state)
{
	struct state_fixture *f = *state;

	make_tree(f);
	assert_true(move_is_costly(f, "app/blue"));
	assert_true(move_is_costly(f, "app"));
	assert_false(move_is_costly(f, "app/blue/1"));
	assert_false(move_is_costly(f, "app/missing"));
	remove_at(f, "app/blue/1", false, false);
	assert_false(move_is_costly(f, "app/blue"));
	KEEP(f, "app", .keep_ms = 0);
	assert_false(move_is_costly(f, "app"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(a_move_takes_many_short_slices),
		unit_test_with_state(a_deep_path_counts_once_for_all_names_of_a_value),
		unit_test_with_state(ordinary_commands_never_end_a_slice),
		unit_test_with_state(a_state_can_be_saved_or_freed_after_any_slice),
		unit_test_with_state(only_the_move_of_a_large_kept_directory_is_costly),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
