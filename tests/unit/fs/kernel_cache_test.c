/*
 * kernel_cache_test.c - the holder of a lock gets the true size and bytes of a value, in every
 * order of events: see kernel_cache_model.h.
 *
 * With COORDFS_MODEL=all, the test of three programs has more calls, and kills.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/fs/kernel_cache_model.h"

#define SEEK BIT(CALL_SEEK)
#define READ BIT(CALL_READ)
#define READ_ON BIT(CALL_READ_ON)
#define COPY BIT(CALL_COPY)
#define STAT BIT(CALL_STAT)
#define CHECK BIT(CALL_CHECK)
#define UNLINK BIT(CALL_UNLINK)
#define TOUCH BIT(CALL_TOUCH)
#define CHANGE (BIT(CALL_TRUNCATE) | BIT(CALL_APPEND))
#define LOOK (SEEK | BIT(CALL_PAGE_SEEK) | READ | STAT)

static unsigned causes_of(const struct scenario *sc, unsigned expected)
{
	struct verdict v = model_check(sc, expected);

	print_message("%zu states\n", v.states);
	return v.causes;
}

static void holds(struct scenario sc)
{
	assert_int_equal(causes_of(&sc, 0), 0);
}

static void breaks(struct scenario sc, enum cause cause)
{
	assert_true((causes_of(&sc, ~0u) & BIT(cause)) != 0);
}

/* --- the model finds the faults of a design that trusts answers ----------------------------- */

/* So each of the next tests finds a fault that its own addition has caused. */
static void trusting_answers_is_right_beside_stat_alone(void **state)
{
	holds((struct scenario){.calls = {SEEK, STAT}, .trusts_answers = true});
	holds((struct scenario){
		.calls = {SEEK, STAT}, .trusts_answers = true, .idle_recalls = true});
}

static void the_invalidation_of_a_stale_page_overtakes_an_answer(void **state)
{
	breaks((struct scenario){.calls = {SEEK, READ}, .trusts_answers = true}, CAUSE_STALE_PAGE);
}

static void a_recall_that_cannot_wait_overtakes_an_answer(void **state)
{
	breaks((struct scenario){.calls = {SEEK},
		       .trusts_answers = true,
		       .idle_recalls = true,
		       .gives_up_waiting = true},
		CAUSE_RECALL);
}

static void the_recall_of_a_page_overtakes_an_answer(void **state)
{
	breaks(
		(struct scenario){
			.calls = {SEEK, READ}, .trusts_answers = true, .idle_recalls = true},
		CAUSE_RECALL);
}

static void a_takeover_overtakes_an_answer(void **state)
{
	breaks((struct scenario){.calls = {SEEK}, .trusts_answers = true, .kills = true},
		CAUSE_TAKEOVER);
}

/* --- the design of fs/cache/ ---------------------------------------------------------------- */

static void the_rule_holds_beside_one_program(void **state)
{
	holds((struct scenario){.calls = {LOOK | CHANGE, LOOK | UNLINK}, .idle_recalls = true});
}

static void the_rule_holds_beside_two_programs(void **state)
{
	struct scenario sc = {.calls = {SEEK | READ, READ, STAT}, .idle_recalls = true};

	if (getenv("COORDFS_MODEL") != NULL) {
		sc = (struct scenario){.calls = {LOOK | CHANGE, LOOK | UNLINK, READ | STAT},
			.idle_recalls = true,
			.kills = true};
	}
	holds(sc);
}

static void the_rule_holds_across_a_kill(void **state)
{
	holds((struct scenario){.calls = {SEEK | READ | CHANGE, READ}, .kills = true});
}

static void a_seek_is_right_beside_a_change_of_attributes(void **state)
{
	holds((struct scenario){.calls = {SEEK, TOUCH, READ}, .idle_recalls = true, .kills = true});
}

static void a_read_is_right_beside_a_change_of_attributes(void **state)
{
	holds((struct scenario){
		.calls = {READ | BIT(CALL_PAGE_SEEK), TOUCH}, .idle_recalls = true, .kills = true});
	holds((struct scenario){.calls = {SEEK | READ | CHANGE, TOUCH | CHECK}});
	holds((struct scenario){.calls = {READ, TOUCH, STAT}});
}

static void a_read_must_wait_for_a_late_size(void **state)
{
	breaks((struct scenario){.calls = {READ, TOUCH}, .reads_before_late_size = true},
		CAUSE_NONE);
}

static void late_sizes_must_be_counted(void **state)
{
	breaks((struct scenario){.calls = {SEEK | CHANGE, READ},
		       .idle_recalls = true,
		       .ignores_late_sizes = true},
		CAUSE_NONE);
}

static void the_result_of_the_lookup_must_be_checked(void **state)
{
	breaks((struct scenario){.calls = {READ, UNLINK}, .ignores_result = true}, CAUSE_NONE);
}

static void a_copy_is_right_after_fstat(void **state)
{
	holds((struct scenario){
		.calls = {COPY | CHANGE, LOOK | COPY | UNLINK}, .idle_recalls = true});
	holds((struct scenario){.calls = {COPY, READ, STAT}});
	holds((struct scenario){.calls = {COPY | CHANGE, READ}, .kills = true});
	holds((struct scenario){.calls = {COPY, READ_ON}});
}

static void a_copy_after_open_is_right_beside_a_change_of_attributes(void **state)
{
	struct scenario sc = {.calls = {COPY, TOUCH, STAT}, .copies_after = AFTER_OPEN};

	holds(sc);
	sc.reads_before_late_size = true;
	breaks(sc, CAUSE_NONE);
}

static void fstat_must_set_the_size_for_a_copy(void **state)
{
	breaks((struct scenario){.calls = {COPY, READ}, .stat_leaves_size = true}, CAUSE_NONE);
}

static void a_copy_is_right_after_a_grant(void **state)
{
	holds((struct scenario){.calls = {COPY | CHANGE, LOOK | COPY | UNLINK},
		.idle_recalls = true,
		.copies_after = AFTER_GRANT});
	holds((struct scenario){.calls = {COPY, TOUCH, COPY | STAT}, .copies_after = AFTER_GRANT});
	holds((struct scenario){
		.calls = {COPY | CHANGE, READ | COPY}, .kills = true, .copies_after = AFTER_GRANT});
	holds((struct scenario){
		.calls = {COPY, READ_ON}, .kills = true, .copies_after = AFTER_GRANT});
}

static void a_grant_must_wait_for_the_kernel(void **state)
{
	breaks((struct scenario){.calls = {COPY}, .copies_after = AFTER_NOTHING}, CAUSE_NONE);
	breaks((struct scenario){.calls = {COPY, TOUCH},
		       .copies_after = AFTER_GRANT,
		       .reads_before_late_size = true},
		CAUSE_NONE);
}

/* --- readers in the middle of an older version ------------------------------------------------ */

static void a_holder_never_reads_on_in_an_old_version(void **state)
{
	for (enum lock_kind lock = 0; lock < LOCK_NOT_COUNTED; lock++) {
		holds((struct scenario){.calls = {READ_ON | READ | SEEK, READ_ON | READ},
			.idle_recalls = true,
			.lock = lock});
	}
}

static void the_rule_holds_beside_a_slow_reader_across_a_kill(void **state)
{
	holds((struct scenario){.calls = {SEEK | READ, READ_ON}, .kills = true});
}

static void every_kind_of_lock_must_be_counted(void **state)
{
	breaks((struct scenario){.calls = {READ_ON}, .lock = LOCK_NOT_COUNTED}, CAUSE_NONE);
	breaks((struct scenario){.calls = {SEEK, READ_ON}, .lock = LOCK_NOT_COUNTED}, CAUSE_NONE);
}

static void a_successor_must_assume_that_any_size_is_in_use(void **state)
{
	breaks(
		(struct scenario){
			.calls = {SEEK, READ_ON}, .kills = true, .forgets_told_size = true},
		CAUSE_NONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(trusting_answers_is_right_beside_stat_alone),
		cmocka_unit_test(the_invalidation_of_a_stale_page_overtakes_an_answer),
		cmocka_unit_test(a_recall_that_cannot_wait_overtakes_an_answer),
		cmocka_unit_test(the_recall_of_a_page_overtakes_an_answer),
		cmocka_unit_test(a_takeover_overtakes_an_answer),
		cmocka_unit_test(the_rule_holds_beside_one_program),
		cmocka_unit_test(the_rule_holds_beside_two_programs),
		cmocka_unit_test(the_rule_holds_across_a_kill),
		cmocka_unit_test(a_seek_is_right_beside_a_change_of_attributes),
		cmocka_unit_test(a_read_is_right_beside_a_change_of_attributes),
		cmocka_unit_test(a_read_must_wait_for_a_late_size),
		cmocka_unit_test(late_sizes_must_be_counted),
		cmocka_unit_test(the_result_of_the_lookup_must_be_checked),
		cmocka_unit_test(a_copy_is_right_after_fstat),
		cmocka_unit_test(a_copy_after_open_is_right_beside_a_change_of_attributes),
		cmocka_unit_test(fstat_must_set_the_size_for_a_copy),
		cmocka_unit_test(a_copy_is_right_after_a_grant),
		cmocka_unit_test(a_grant_must_wait_for_the_kernel),
		cmocka_unit_test(a_holder_never_reads_on_in_an_old_version),
		cmocka_unit_test(the_rule_holds_beside_a_slow_reader_across_a_kill),
		cmocka_unit_test(every_kind_of_lock_must_be_counted),
		cmocka_unit_test(a_successor_must_assume_that_any_size_is_in_use),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
