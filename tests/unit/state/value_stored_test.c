/*
 * value_stored_test.c - values whose bytes are in the store: what the state keeps of them, and what
 * it reports.
 */
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/history_fixture.h"

#define THINGS_MAX 4096
#define PARTS_MAX 8

/* The contents of a store that follows the reported events. */
struct told {
	struct state_fixture *f;
	bool taken[THINGS_MAX];
	uint32_t n_parts[THINGS_MAX]; /* parts that were put there */
	bool left[THINGS_MAX][PARTS_MAX];
	bool spoken_of[THINGS_MAX][PARTS_MAX];
	uint64_t n_things;
	unsigned n_gone; /* parts that went with their values */
};

static void on_stored(void *ctx, const struct stored *what, enum stored_event event)
{
	struct told *t = ctx;
	uint64_t thing = what->thing.number;

	t->n_gone += event == STORED_GONE;
	if (event == STORED_TAKEN) {
		assert_int_equal(what->part, STORE_ALL_PARTS);
		t->taken[thing] = true;
	} else if (what->part == STORE_ALL_PARTS) {
		assert_false(t->taken[thing]);
		t->n_parts[thing] = 0;
	} else {
		assert_true(t->taken[thing]);
		assert_false(t->left[thing][what->part]);
		t->left[thing][what->part] = true;
	}
}

static void on_result_told(
	void *ctx, uint64_t incarnation, uint64_t seq, enum status st, uint64_t token)
{
	on_result(((struct told *)ctx)->f, incarnation, seq, st, token);
}

static void on_session_told(void *ctx, const struct session *s, enum session_event what)
{
	on_session(((struct told *)ctx)->f, s, what);
}

static struct told *listen_to(struct state_fixture *f)
{
	struct told *t = xcalloc(1, sizeof *t);
	const struct state_hooks hooks = {.ctx = t,
		.result = on_result_told,
		.session = on_session_told,
		.value_stored = on_stored};

	t->f = f;
	state_set_hooks(f->state, &hooks);
	return t;
}

/* Write `len` bytes at an offset, as parts of a new thing. */
static void write_stored(struct state_fixture *f, struct told *t, uint64_t node, uint64_t file,
	uint64_t offset, uint64_t len, uint64_t size, int parts)
{
	Wire__Command cmd = command_of(f, node);
	Wire__ValueWrite op = WIRE__VALUE_WRITE__INIT;
	Wire__ValueBytes bytes = WIRE__VALUE_BYTES__INIT;
	Wire__ValueBytes *refs[] = {&bytes};
	const struct value *v = state_value(f->state, file);

	cmd.stored = ++t->n_things;
	assert_true(cmd.stored < THINGS_MAX);
	t->n_parts[cmd.stored] = (uint32_t)((len + CORE_DATA_PIECE - 1) / CORE_DATA_PIECE);
	bytes.offset = offset;
	bytes.stored = len;
	op.file = file;
	op.begin = parts & BEGIN;
	op.end = parts & END;
	op.size = size;
	op.n_bytes = 1;
	op.bytes = refs;
	op.version = f->index << VALUE_VERSION_SHIFT;
	op.revision = op.version + 1;
	op.upon = v != NULL ? v->revision : 0;
	cmd.op_case = WIRE__COMMAND__OP_VALUE_WRITE;
	cmd.value_write = &op;
	apply(f, &cmd);
}

static void speaks_of(void *arg, const struct stored *what)
{
	struct told *t = arg;

	t->spoken_of[what->thing.number][what->part] = true;
}

/* The state refers to each part in the store, or has reported that it is gone, but not both. */
static void assert_told(struct told *t)
{
	memset(t->spoken_of, 0, sizeof t->spoken_of);
	for (const struct value *v = state_values(t->f->state); v != NULL; v = v->next) {
		(void)state_value_stored(v, speaks_of, t);
	}
	state_history_stored(t->f->state, speaks_of, t);
	for (uint64_t thing = 1; thing <= t->n_things; thing++) {
		for (uint32_t part = 0; part < t->n_parts[thing]; part++) {
			assert_int_not_equal(t->left[thing][part], t->spoken_of[thing][part]);
		}
	}
}

static void what_is_stored_has_its_size_and_its_places(void **state)
{
	struct state_fixture *f = *state;
	struct told *t = listen_to(f);
	const struct value *v;
	struct data_place place;

	create(f, "x");
	v = value_at(f, "x");
	write_stored(f, t, 1, v->file, 0, 2 * CORE_DATA_PIECE + 10, 2 * CORE_DATA_PIECE + 10, ALL);
	assert_int_equal(f->status, ST_OK);
	assert_int_equal(core_data_size(v->data), 2 * CORE_DATA_PIECE + 10);
	assert_true(data_piece_is_away(v->data, 2, &place));
	assert_int_equal(place.stored.part, 2);
	assert_int_equal(place.len, 10);
	assert_told(t);
	remove_at(f, "x", false, false);
	assert_int_equal(t->n_gone, 3);
	assert_told(t);
	free(t);
}

/* The state machine could not join the new bytes with those in the store. */
static void a_part_of_what_is_stored_is_not_written(void **state)
{
	struct state_fixture *f = *state;
	struct told *t = listen_to(f);
	uint64_t file;

	create(f, "x");
	file = value_at(f, "x")->file;
	write_stored(f, t, 1, file, 0, 5000, 5000, ALL);
	write_part(f, 1, file, 10, "some bytes", 5000, ALL);
	assert_int_equal(f->status, ST_TOO_BIG);
	write_stored(f, t, 1, file, 100, 4900, 5000, ALL);
	assert_int_equal(f->status, ST_TOO_BIG);
	assert_told(t);
	free(t);
}

/* A value is cut, and grows again: the bytes behind the cut are zeros, whatever the store has. */
static void what_was_cut_off_does_not_come_back(void **state)
{
	struct state_fixture *f = *state;
	struct told *t = listen_to(f);
	struct data_place place;
	uint64_t file;

	create(f, "x");
	file = value_at(f, "x")->file;
	write_stored(f, t, 1, file, 0, 4000, 4000, ALL);
	write_part(f, 1, file, 0, "", 1000, ALL);
	write_part(f, 1, file, 0, "", 3000, ALL);
	assert_true(data_piece_is_away(value_at(f, "x")->data, 0, &place));
	assert_int_equal(place.len, 1000);
	free(t);
}

static void write_something(struct state_fixture *f, struct told *t, uint64_t *seed)
{
	static const char *const names[] = {"a", "b", "c"};
	const char *name = names[draw_below(seed, ARRAY_SIZE(names))];
	uint64_t node = 1 + draw_below(seed, 3);
	uint64_t piece = draw_below(seed, 6);
	uint64_t len = 1 + draw_below(seed, (PARTS_MAX - 1) * CORE_DATA_PIECE);
	uint64_t end = piece * CORE_DATA_PIECE + len;
	const struct value *v = value_at(f, name);

	if (v == NULL) {
		create(f, name);
	} else if (draw_below(seed, 10) == 0) {
		remove_at(f, name, false, false);
	} else if (draw_below(seed, 10) == 0) {
		rename_at(f, name, names[draw_below(seed, ARRAY_SIZE(names))], false);
	} else if (draw_below(seed, 20) == 0) {
		open_session(f, node, draw_below(seed, 2));
	} else if (draw_below(seed, 5) == 0) {
		write_part(f, node, v->file, 0, "", draw_below(seed, 40000), ALL);
	} else if (draw_below(seed, 3) == 0) { /* in two steps, or the first of them */
		write_stored(f, t, node, v->file, 0, CORE_DATA_PIECE, end + CORE_DATA_PIECE, BEGIN);
		if (draw_below(seed, 2) == 0) {
			write_stored(f, t, node, v->file, (piece + 1) * CORE_DATA_PIECE, len,
				end + CORE_DATA_PIECE, END);
		}
	} else {
		write_stored(f, t, node, v->file, piece * CORE_DATA_PIECE, len, end, ALL);
	}
}

static uint64_t digest_of_copy(struct state_fixture *f)
{
	struct state_restore *r = state_restore_new(NULL);
	struct state_snapshot *snap = state_snapshot_begin(f->state);
	struct wire_buf out = {0};
	struct state *copy = NULL;
	uint64_t digest;

	while (state_snapshot_next(snap, 1 << 16, &out)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(state_restore_feed(r, out.data, out.len), 0);
	assert_int_equal(state_restore_end(r, &copy), 0);
	state_check(copy);
	digest = state_digest(copy);
	state_free(copy);
	wire_buf_fini(&out);
	return digest;
}

static void whatever_is_written_nothing_is_forgotten_in_the_store(void **state)
{
	struct state_fixture *f = *state;
	struct told *t = listen_to(f);
	uint64_t seed = 5;

	for (unsigned i = 0; i < 3000; i++) {
		write_something(f, t, &seed);
		assert_told(t);
		if (i % 100 == 0) {
			assert_int_equal(digest_of_copy(f), state_digest(f->state));
		}
	}
	assert_true(t->n_gone > 100);
	free(t);
}

/* Checks V35. */
static void a_history_keeps_the_parts_of_its_entries(void **state)
{
	struct state_fixture *f = *state;
	CLEANUP(freep) struct told *t = listen_to(f);
	uint64_t seed = 1;

	make_dir(f, "app");
	for (unsigned step = 0; step < 1500; step++) {
		const uint64_t dice = draw_below(&seed, 30), piece = draw_below(&seed, 3);
		const struct value *v = value_at(f, "app/x");

		if (dice < 2) {
			KEEP(f, "app", .keep_ms = step % 4 * HOUR_MS, .max_entries = 1 + step % 7);
		} else if (v == NULL) {
			create(f, "app/x");
		} else if (dice == 2) {
			forget_as(f, "app/x", 0);
		} else if (dice == 3) {
			remove_at(f, "app/x", false, false);
		} else if (dice == 4) {
			link_at(f, "app/x", "app/y");
		} else if (dice == 5) {
			remove_at(f, "app/y", false, false);
		} else {
			const int parts = dice > 12 ? ALL : 1 + (int)(dice % 2);

			/* No node writes a piece twice in one draft. */
			write_stored(f, t, 1, v->file, (parts == END ? 3 : piece) * CORE_DATA_PIECE,
				CORE_DATA_PIECE, (uint64_t)4 * CORE_DATA_PIECE, parts);
		}
		assert_told(t);
	}
	state_set_hooks(f->state, hooks_of(f));
}

static void zeros_and_bytes_replace_whole_parts_in_the_store(void **state)
{
	struct state_fixture *f = *state;
	CLEANUP(freep) struct told *t = listen_to(f);
	const uint64_t last = 2 * (uint64_t)CORE_DATA_PIECE;
	Wire__ValueBytes *bytes[] = {
		MESSAGE(ValueBytes, value_bytes, CORE_DATA_PIECE, .zeros = CORE_DATA_PIECE),
		MESSAGE(ValueBytes, value_bytes, last, bytes_of("tail"))};
	const struct value *v;
	char read[6];

	create(f, "x");
	v = value_at(f, "x");
	write_stored(f, t, 1, v->file, 0, last + 4, last + 4, ALL);
	assert_ok(SUBMIT(f, VALUE_WRITE, ValueWrite, value_write, v->file, .begin = true,
		.size = last + 4, .n_bytes = 2, .bytes = bytes, .end = true,
		.revision = v->revision + 1, .upon = v->revision));
	assert_true(data_piece_is_away(v->data, 0, &(struct data_place){0}));
	assert_int_equal(v->data->n_away, 1);
	assert_int_equal(core_data_read(v->data, last - 2, read, sizeof read), sizeof read);
	assert_memory_equal(read, "\0\0tail", sizeof read);
	assert_told(t);
}

/* Put app/x into the store, always with the same size, version and time. Returns the number of
 * entries that its history gets. */
static uint64_t write_unannounced(struct state_fixture *f, uint64_t thing)
{
	const uint64_t entries = history_at(f, "app")->entries.n;
	const struct value *v = value_at(f, "app/x");
	Wire__ValueBytes *bytes = MESSAGE(ValueBytes, value_bytes, .stored = 10);
	Wire__Command *cmd = COMMAND(VALUE_WRITE, ValueWrite, value_write, v->file, .begin = true,
		.size = 10, .n_bytes = 1, .bytes = &bytes, .end = true, .version = 1,
		.attr = MESSAGE(ValueAttr, value_attr, .mtime_ns = 1), .revision = v->revision + 1);

	cmd->stored = thing;
	assert_ok(submit(f, cmd));
	return history_at(f, "app")->entries.n - entries;
}

static void a_history_notices_other_parts_behind_the_same_version(void **state)
{
	struct state_fixture *f = *state;

	make_dir(f, "app");
	create(f, "app/x");
	KEEP(f, "app", .keep_ms = HOUR_MS);
	assert_int_equal(write_unannounced(f, 1), 1);
	assert_int_equal(write_unannounced(f, 2), 1);
	assert_int_equal(write_unannounced(f, 2), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(what_is_stored_has_its_size_and_its_places),
		unit_test_with_state(a_part_of_what_is_stored_is_not_written),
		unit_test_with_state(what_was_cut_off_does_not_come_back),
		unit_test_with_state(whatever_is_written_nothing_is_forgotten_in_the_store),
		unit_test_with_state(a_history_keeps_the_parts_of_its_entries),
		unit_test_with_state(zeros_and_bytes_replace_whole_parts_in_the_store),
		unit_test_with_state(a_history_notices_other_parts_behind_the_same_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
