/*
 * cache_losses_test.c - for how long a value counts as having lost a change: core/cache/losses.c.
 */
#include "tests/unit/node/cache_node_fixture.h"

#include "include/coordfs/guess.h"
#include "core/base/base.h"
#include "tests/unit/input/draw.h"

static bool has_lost(struct world *w, uint64_t id, uint64_t file)
{
	return core_cache_report_loss(core_at(w, id), file);
}

static void write_at(struct world *w, uint64_t id, uint64_t file, struct core_cache_change change)
{
	struct one o;

	change.len = strlen(change.bytes);
	begin(w, id, "", file, &change, &o);
	if (o.answers == 0) {
		a_while(w);
	}
	assert_answer(&o, ST_OK);
}

static void append(struct world *w, uint64_t id, uint64_t file, const char *text)
{
	write_at(w, id, file,
		(struct core_cache_change){.bytes = text, .offset = CORE_CACHE_APPEND});
}

/* Returns the value "x", which node 1 may change without asking, and main memory has. */
static uint64_t saved_value(struct world *w)
{
	const uint64_t file = create(w, 1, "x", false);

	put(w, 1, file, "old");
	pass(w, 2000);
	return file;
}

static void outage_ends(struct world *w)
{
	pass(w, 3 * TTL_MS);
	heal(w);
	pass(w, 3000);
}

static void write_in_place(struct world *w, uint64_t file)
{
	write_at(w, 1, file, (struct core_cache_change){.bytes = "lost", .offset = 1});
}

static void lose_write(struct world *w, uint64_t file)
{
	isolate(w, 1);
	write_in_place(w, file);
	outage_ends(w);
}

static void come_back(struct world *w)
{
	restart(w, 1);
	pass(w, 3000);
}

/* Checks V6. */
static void a_change_in_place_on_any_node_does_not_end_a_loss(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	lose_write(w, file);
	assert_true(has_lost(w, 1, file));
	assert_false(has_lost(w, 2, file));
	append(w, 2, file, " there");
	assert_value(w, "x", "old there");
	assert_true(has_lost(w, 1, file));
	append(w, 1, file, " here");
	pass(w, 2000);
	assert_true(has_lost(w, 1, file));
}

static void a_rewrite_on_any_node_ends_a_loss(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	for (uint64_t id = 1; id <= 2; id++) {
		lose_write(w, file);
		append(w, 1, file, " more");
		assert_true(has_lost(w, 1, file));
		put(w, id, file, "anew");
		pass(w, 2000);
		assert_false(has_lost(w, 1, file));
	}
}

static void a_write_over_all_bytes_ends_a_loss(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	lose_write(w, file);
	write_at(w, 1, file, (struct core_cache_change){.bytes = "ne"});
	assert_true(has_lost(w, 1, file));
	write_at(w, 1, file, (struct core_cache_change){.bytes = "new"});
	assert_false(has_lost(w, 1, file));
}

static void a_repair_ends_only_a_loss_that_was_reported(void **state)
{
	struct world *w = *state;
	const struct core_cache_change repair = {.bytes = "O", .repairs = true};
	const uint64_t file = saved_value(w);
	static struct guesses guesses;

	lose_write(w, file);
	node_at(w, 1)->o.guesses = &guesses;
	write_at(w, 1, file, repair);
	assert_true(has_lost(w, 1, file));
	write_at(w, 1, file, repair);
	assert_false(has_lost(w, 1, file));
	assert_int_equal(guesses.counts[GUESS_WRITE_REPAIRS], 1);
}

static void a_loss_outlives_the_process(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	write_in_place(w, file);
	for (int i = 0; i < 2; i++) {
		crash(w, 1);
		pass(w, 3 * TTL_MS);
		append(w, 2, file, " there");
		come_back(w);
		assert_true(has_lost(w, 1, file));
	}
	assert_value(w, "x", "old there there");
}

static void a_later_write_that_arrives_does_not_hide_an_earlier_loss(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);
	struct one o;

	lose_write(w, file);
	append(w, 1, file, " more");
	sync_begin(w, 1, file, &o);
	crash(w, 1);
	pass(w, 3 * TTL_MS);
	come_back(w);
	assert_true(has_lost(w, 1, file));
}

static void a_write_that_another_node_has_had_is_not_lost(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	append(w, 1, file, " here");
	append(w, 2, file, " there");
	crash(w, 1);
	pass(w, 3 * TTL_MS);
	come_back(w);
	assert_value(w, "x", "old here there");
	assert_false(has_lost(w, 1, file));
}

static void a_write_whose_answer_was_missed_is_not_lost(void **state)
{
	struct world *w = *state;
	uint64_t file;
	struct one o;

	elect(w, 2);
	file = saved_value(w);
	append(w, 1, file, " here");
	keep(w, 2, 1, WIRE__FRAME__BODY_RAFT);
	sync_begin(w, 1, file, &o);
	settle(w);
	assert_int_equal(o.answers, 0);
	crash(w, 1);
	lose(w, 2, 1);
	(void)release(w, 2, 1);
	pass(w, 3 * TTL_MS);
	append(w, 2, file, " there");
	pass(w, 2000);
	come_back(w);
	assert_value(w, "x", "old here there");
	assert_false(has_lost(w, 1, file));
}

static void a_lost_append_is_reported_once(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	isolate(w, 1);
	append(w, 1, file, " lost");
	outage_ends(w);
	append(w, 1, file, " more");
	pass(w, 2000);
	assert_true(has_lost(w, 1, file));
	assert_false(has_lost(w, 1, file));

	append(w, 1, file, " lost");
	crash(w, 1);
	come_back(w);
	assert_true(has_lost(w, 1, file));
	crash(w, 1);
	come_back(w);
	assert_false(has_lost(w, 1, file));
}

static void a_lost_append_does_not_shorten_another_loss(void **state)
{
	struct world *w = *state;
	const uint64_t file = saved_value(w);

	for (int i = 0; i < 3; i++) {
		append(w, 1, file, " fetches the line");
		if (i == 1) {
			write_in_place(w, file);
		}
		append(w, 1, file, " lost");
		crash(w, 1);
		come_back(w);
	}
	assert_true(has_lost(w, 1, file));
	assert_true(has_lost(w, 1, file));
}

/* As open(2) with O_CREAT, and a write at `offset`. An append stands for >>, and 0 for >. */
static uint64_t create_and_write(struct world *w, const char *name, uint64_t offset)
{
	const uint64_t file = create(w, 1, name, true);

	write_at(w, 1, file,
		(struct core_cache_change){.bytes = "",
			.resize = true,
			.hold = true,
			.continues = offset == CORE_CACHE_APPEND});
	write_at(w, 1, file, (struct core_cache_change){.bytes = "part", .offset = offset});
	return file;
}

static void a_lost_creation_is_reported_for_the_value_that_continues_it(void **state)
{
	static const struct {
		const char *name;
		uint64_t first, second;
		unsigned reports; /* of two calls */
	} rows[] = {
		{"continued", 0, CORE_CACHE_APPEND, 2},
		{"log", CORE_CACHE_APPEND, CORE_CACHE_APPEND, 1},
		{"anew", 0, 0, 0},
	};
	struct world *w = *state;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		uint64_t file;

		(void)create_and_write(w, rows[i].name, rows[i].first);
		crash(w, 1);
		pass(w, 3 * TTL_MS);
		come_back(w);
		file = create_and_write(w, rows[i].name, rows[i].second);
		pass(w, 3000);
		assert_int_equal(has_lost(w, 1, file), rows[i].reports > 0);
		assert_int_equal(has_lost(w, 1, file), rows[i].reports > 1);
	}
}

/* --- random losses of several values, against a model --------------------------------------- */

enum fails {
	FAILS_NEVER,
	FAILS_ONCE,
	FAILS_ALWAYS,
};

struct model {
	uint64_t file;
	enum fails fails;
};

static void change_while_cut_off(struct world *w, struct model *m)
{
	static const struct {
		struct core_cache_change change;
		enum fails fails;
	} kinds[] = {
		{{.bytes = "lost", .offset = CORE_CACHE_APPEND}, FAILS_ONCE},
		{{.bytes = "", .set = CORE_CACHE_SET_MODE, .attr.mode = 0600}, FAILS_ONCE},
		{{.bytes = "lost", .offset = 1}, FAILS_ALWAYS},
		{{.bytes = "lost", .resize = true}, FAILS_ALWAYS},
		{{.bytes = "", .resize = true, .size = 2}, FAILS_ALWAYS},
	};
	const size_t i = draw(ARRAY_SIZE(kinds));

	write_at(w, 1, m->file, kinds[i].change);
	m->fails = MAX(m->fails, kinds[i].fails);
}

static void change_safely(struct world *w, struct model *m)
{
	const uint64_t id = 1 + draw(2);
	struct one o;

	if (draw(2) == 0) {
		put(w, id, m->file, "anew");
		m->fails = FAILS_NEVER;
	} else {
		append(w, id, m->file, " more");
	}
	sync_begin(w, id, m->file, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void lose_changes(struct world *w, struct model *values, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		append(w, 1, values[i].file, " fetches the line");
	}
	pass(w, 2000);
	isolate(w, 1);
	for (size_t i = 0; i < n; i++) {
		change_while_cut_off(w, &values[draw(n)]);
	}
	if (draw(2) == 0) {
		outage_ends(w);
	} else {
		crash(w, 1);
		pass(w, draw(2) * 3 * TTL_MS);
		heal(w);
		come_back(w);
	}
	(void)settled_leader(w);
}

/* Checks V6. */
static void losses_of_any_kinds_in_any_order_are_reported_as_the_worst(void **state)
{
	struct world *w = *state;
	struct model values[8] = {{0}};

	for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
		values[i].file = create(w, 1, (char[]){(char)('a' + i), '\0'}, false);
	}
	for (uint64_t round = 0; round < ROUNDS / 32; round++) {
		if (draw(4) != 0) {
			lose_changes(w, values, ARRAY_SIZE(values));
		} else {
			crash(w, 1);
			come_back(w);
			(void)settled_leader(w);
		}
		for (size_t i = 0; i < 3 * ARRAY_SIZE(values); i++) {
			struct model *m = &values[draw(ARRAY_SIZE(values))];

			if (draw(2) == 0) {
				change_safely(w, m);
			} else if (has_lost(w, 1, m->file) != (m->fails != FAILS_NEVER)) {
				fail_msg("round %" PRIu64 ": value %td is not in the state %d",
					round, m - values, (int)m->fails);
			} else if (m->fails == FAILS_ONCE) {
				m->fails = FAILS_NEVER;
			}
			assert_false(has_lost(w, 2, m->file));
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(a_change_in_place_on_any_node_does_not_end_a_loss),
		cache_test(a_rewrite_on_any_node_ends_a_loss),
		cache_test(a_write_over_all_bytes_ends_a_loss),
		cache_test(a_repair_ends_only_a_loss_that_was_reported),
		cache_test(a_lost_append_is_reported_once),
		cache_test(a_lost_append_does_not_shorten_another_loss),
		cache_test(a_lost_creation_is_reported_for_the_value_that_continues_it),
		cache_test(a_loss_outlives_the_process),
		cache_test(a_later_write_that_arrives_does_not_hide_an_earlier_loss),
		cache_test(a_write_that_another_node_has_had_is_not_lost),
		cache_test(a_write_whose_answer_was_missed_is_not_lost),
		cache_test(losses_of_any_kinds_in_any_order_are_reported_as_the_worst),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
