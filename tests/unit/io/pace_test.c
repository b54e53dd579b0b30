/*
 * pace_test.c - costly jobs are spread over turns of the loop, and callers alternate.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "api/values/pace.h"
#include "include/coordfs/util.h"

#define JOBS 20u
#define PER_TURN 4u

struct job {
	struct pace_job job;
	struct fixture *f;
	unsigned place; /* in the order of all runs, from 1 on; 0: it has not run */
	unsigned turn;
};

struct fixture {
	uv_loop_t loop;
	struct dues dues;
	struct pace pace;
	struct job jobs[JOBS];
	unsigned runs;
	unsigned turns;
};

static void on_turn(void *f)
{
	((struct fixture *)f)->turns++;
}

static void on_run(void *arg)
{
	struct job *j = arg;

	assert_int_equal(j->place, 0);
	j->place = ++j->f->runs;
	j->turn = j->f->turns;
	pace_charge(&j->f->pace, PACE_TURN / PER_TURN - PACE_JOB);
}

static int setup(void **state)
{
	struct fixture *f = *state = xcalloc(1, sizeof *f);

	assert_int_equal(uv_loop_init(&f->loop), 0);
	dues_init(&f->dues, &f->loop);
	f->pace = (struct pace){.dues = &f->dues, .begin = on_turn, .ctx = f};
	for (struct job *j = f->jobs; j < f->jobs + JOBS; j++) {
		*j = (struct job){.job = {.fn = on_run, .arg = j}, .f = f};
	}
	return 0;
}

static int teardown(void **state)
{
	struct fixture *f = *state;

	assert_null(f->pace.callers);
	dues_close(&f->dues, NULL);
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(uv_loop_close(&f->loop), 0);
	free(f);
	return 0;
}

static void ask(struct fixture *f, unsigned from, unsigned to, const char *caller)
{
	for (unsigned i = from; i < to; i++) {
		pace_run(&f->pace, &f->jobs[i].job, caller);
	}
}

static void a_turn_runs_only_as_many_jobs_as_its_budget_allows(void **state)
{
	struct fixture *f = *state;

	ask(f, 0, JOBS, "a");
	assert_int_equal(f->runs, PER_TURN);
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	for (unsigned i = 0; i < JOBS; i++) {
		assert_int_equal(f->jobs[i].place, i + 1);
		assert_int_equal(f->jobs[i].turn, i / PER_TURN);
	}
}

static void an_update_of_the_time_begins_no_turn(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < JOBS; i++) {
		uv_sleep(1);
		uv_update_time(&f->loop);
		ask(f, i, i + 1, "a");
	}
	assert_int_equal(f->runs, PER_TURN);
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(f->runs, JOBS);
}

static void a_later_turn_has_a_whole_budget(void **state)
{
	struct fixture *f = *state;

	ask(f, 0, 1, "a");
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	ask(f, 1, 1 + PER_TURN, "a");
	assert_int_equal(f->runs, 1 + PER_TURN);
}

static void a_job_does_not_wait_for_all_those_of_another_caller(void **state)
{
	struct fixture *f = *state;

	ask(f, 0, JOBS - 1, "a");
	ask(f, JOBS - 1, JOBS, "b");
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(f->jobs[JOBS - 1].place, PER_TURN + 2);
	assert_int_equal(f->runs, JOBS);
}

static void a_job_beyond_the_budget_leaves_the_next_turns_free(void **state)
{
	struct fixture *f = *state;
	unsigned rounds = 0;

	pace_charge(&f->pace, 5 * PACE_TURN);
	ask(f, 0, 1, "a");
	for (; f->runs == 0; rounds++) {
		assert_false(pace_is_free(&f->pace));
		(void)uv_run(&f->loop, UV_RUN_ONCE); /* it may run two timers */
	}
	assert_true(rounds >= 3);
}

static void an_unfinished_job_goes_on_before_the_others_of_its_caller(void **state)
{
	struct fixture *f = *state;

	ask(f, 0, JOBS - 1, "a");
	pace_continue(&f->pace, &f->jobs[JOBS - 1].job, "a");
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(f->jobs[JOBS - 1].place, PER_TURN + 1);
}

static void a_cancelled_job_does_not_run(void **state)
{
	struct fixture *f = *state;

	ask(f, 0, JOBS - 1, "a");
	ask(f, JOBS - 1, JOBS, "b");
	for (unsigned i = 1; i < JOBS; i += 2) {
		pace_cancel(&f->pace, &f->jobs[i].job);
	}
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	for (unsigned i = PER_TURN; i < JOBS; i++) {
		assert_int_equal(f->jobs[i].place == 0, i % 2);
	}
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_turn_runs_only_as_many_jobs_as_its_budget_allows),
		TEST(an_update_of_the_time_begins_no_turn),
		TEST(a_later_turn_has_a_whole_budget),
		TEST(a_job_does_not_wait_for_all_those_of_another_caller),
		TEST(a_cancelled_job_does_not_run),
		TEST(a_job_beyond_the_budget_leaves_the_next_turns_free),
		TEST(an_unfinished_job_goes_on_before_the_others_of_its_caller),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
