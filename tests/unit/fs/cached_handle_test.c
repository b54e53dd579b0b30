/*
 * cached_handle_test.c - each state of an open description of a value, with each event.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "fs/cache/state/handle_state.h"
#include "tests/unit/aborts.h"

/* Reaches the state by events. */
static struct handle_changes in_state(enum handle_state state)
{
	struct handle_changes w = {.state = HANDLE_CLEAN};

	if (state == HANDLE_EMPTIED || state == HANDLE_REFILLED || state == HANDLE_LOST_EMPTIED) {
		handle_emptied(&w, 1);
	}
	if (state != HANDLE_CLEAN && state != HANDLE_EMPTIED) {
		handle_changed(&w, 2);
	}
	if (state == HANDLE_LOST || state == HANDLE_LOST_EMPTIED) {
		handle_lose(&w);
	}
	assert_int_equal(w.state, state);
	return w;
}

static const struct row {
	enum handle_state from, changed, lost, reported, synced;
	enum status sync_answer;
} rows[] = {
	{HANDLE_CLEAN, HANDLE_DIRTY, HANDLE_CLEAN, HANDLE_CLEAN, HANDLE_CLEAN, ST_OK},
	{HANDLE_EMPTIED, HANDLE_REFILLED, HANDLE_LOST_EMPTIED, HANDLE_EMPTIED, HANDLE_CLEAN, ST_OK},
	{HANDLE_REFILLED, HANDLE_REFILLED, HANDLE_LOST_EMPTIED, HANDLE_REFILLED, HANDLE_CLEAN,
		ST_OK},
	{HANDLE_DIRTY, HANDLE_DIRTY, HANDLE_LOST, HANDLE_DIRTY, HANDLE_CLEAN, ST_OK},
	{HANDLE_LOST, HANDLE_LOST, HANDLE_LOST, HANDLE_DIRTY, HANDLE_DIRTY, ST_LOST},
	{HANDLE_LOST_EMPTIED, HANDLE_LOST_EMPTIED, HANDLE_LOST_EMPTIED, HANDLE_REFILLED,
		HANDLE_REFILLED, ST_LOST},
};

static void each_event_leads_where_the_table_says(void **state)
{
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		struct handle_changes w = in_state(r->from);

		handle_changed(&w, 7);
		assert_int_equal(w.state, r->changed);
		assert_int_equal(w.version, 7);
		w = in_state(r->from);
		handle_lose(&w);
		assert_int_equal(w.state, r->lost);
		w = in_state(r->from);
		handle_report_loss(&w);
		assert_int_equal(w.state, r->reported);
		w = in_state(r->from);
		assert_int_equal(handle_synced(&w, w.wrote, ST_OK), r->sync_answer);
		assert_int_equal(w.state, r->synced);
	}
}

static void a_failed_sync_reports_a_loss_only_if_it_says_so(void **state)
{
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		struct handle_changes w = in_state(r->from);

		assert_int_equal(handle_synced(&w, w.wrote, ST_TIMEOUT), ST_TIMEOUT);
		assert_int_equal(w.state, r->from);
		assert_int_equal(handle_synced(&w, w.wrote, ST_LOST), ST_LOST);
		assert_int_equal(w.state, r->reported);
	}
}

static void a_sync_covers_only_the_changes_before_it(void **state)
{
	struct handle_changes w = in_state(HANDLE_REFILLED);

	assert_int_equal(handle_synced(&w, 1, ST_OK), ST_OK);
	assert_int_equal(w.state, HANDLE_DIRTY);
	assert_int_equal(handle_synced(&w, 2, ST_OK), ST_OK);
	assert_int_equal(handle_synced(&w, 1, ST_OK), ST_OK); /* has begun first, and ends last */
	assert_int_equal(w.state, HANDLE_CLEAN);
}

static void a_close_syncs_or_shows_only_what_was_written_after_the_open(void **state)
{
	const struct close_facts plain = {false}, through = {.writes_through = true},
				 ephemeral = {.ephemeral = true},
				 other = {.writes_through = true, .held_by_other = true};

	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		const struct handle_changes w = in_state(r->from);
		const bool wrote = r->from != HANDLE_CLEAN && r->from != HANDLE_EMPTIED;

		assert_int_equal(handle_close_step(&w, plain), CLOSE_ANSWER);
		assert_int_equal(handle_close_step(&w, other), CLOSE_ANSWER);
		assert_int_equal(handle_close_step(&w, through), wrote ? CLOSE_SYNC : CLOSE_ANSWER);
		assert_int_equal(
			handle_close_step(&w, ephemeral), wrote ? CLOSE_RELEASE : CLOSE_ANSWER);
	}
}

static void each_state_comes_back_from_the_journal(void **state)
{
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		const struct handle_changes w = in_state(r->from);
		const struct handle_changes loaded = handle_changes_load(
			w.wrote, w.synced, w.version, handle_has_emptied(&w), handle_has_lost(&w));

		assert_int_equal(loaded.state, w.state);
		assert_int_equal(loaded.wrote, w.wrote);
		assert_int_equal(loaded.version, w.version);
	}
}

static void any_record_gives_a_valid_state(void **state)
{
	for (unsigned i = 0; i < 64; i++) {
		const struct handle_changes w =
			handle_changes_load(i & 3, i >> 2 & 3, 1, (i & 16) != 0, (i & 32) != 0);

		handle_changes_check(&w);
		assert_int_equal(handle_has_lost(&w), (i & 32) != 0 && w.wrote > w.synced);
	}
}

static void the_check_finds_numbers_that_do_not_fit_the_state(void **state)
{
	static const struct handle_changes wrong[] = {
		{.state = HANDLE_DIRTY, .wrote = 1, .synced = 2},
		{.state = HANDLE_CLEAN, .wrote = 1},
		{.state = HANDLE_LOST, .wrote = 1, .synced = 1},
		{.state = HANDLE_LOST_EMPTIED, .wrote = 2, .synced = 1},
		{.state = HANDLE_EMPTIED, .wrote = 2},
		{.state = HANDLE_REFILLED, .wrote = 1},
	};

	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		assert_true(ABORTS(handle_changes_check(&wrong[i])));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_event_leads_where_the_table_says),
		cmocka_unit_test(a_failed_sync_reports_a_loss_only_if_it_says_so),
		cmocka_unit_test(a_sync_covers_only_the_changes_before_it),
		cmocka_unit_test(a_close_syncs_or_shows_only_what_was_written_after_the_open),
		cmocka_unit_test(each_state_comes_back_from_the_journal),
		cmocka_unit_test(any_record_gives_a_valid_state),
		cmocka_unit_test(the_check_finds_numbers_that_do_not_fit_the_state),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
