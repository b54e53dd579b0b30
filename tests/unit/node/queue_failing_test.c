/*
 * queue_failing_test.c - a worker in a pause gets the jobs that have never failed, and is listed. A
 * queue whose jobs keep failing is a problem.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/node/internal.h"
#include "core/queues/internal.h"
#include "core/state/queues/pause_rules.h"

#define WORRY_MS UINT64_C(4000)
#define CLIENT 4

static void take(struct world *w, uint64_t id, struct one *ret_one)
{
	pop(w, id, ret_one);
	a_while(w);
	assert_answer(ret_one, ST_OK);
}

static void ask_in_a_pause(struct world *w, uint64_t id, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->pop = core_queue_pop(core_at(w, id), serial(w, id), false, on_popped, ret_one);
	core_pop_only_new(ret_one->pop);
	flush(w, id);
	a_while(w);
}

static void gives_up(struct world *w, uint64_t id, struct one *o, uint64_t delay_ms)
{
	core_pop_blame(o->pop, "has failed");
	failed(w, id, o, delay_ms);
	a_while(w);
}

static void fails(struct world *w, uint64_t delay_ms)
{
	struct one o;

	take(w, 1, &o);
	gives_up(w, 1, &o, delay_ms);
}

static void succeeds(struct world *w, uint64_t id)
{
	struct one o;

	take(w, id, &o);
	ack(w, id, &o);
	a_while(w);
}

static struct core_queue_info info_at(struct world *w, uint64_t id)
{
	struct core_queue_info info;

	assert_true(core_queue_find(core_at(w, id), name_of(Q), &info));
	return info;
}

/* --- new jobs ----------------------------------------------------------------------------- */

/* Checks J35. */
static void a_new_job_passes_the_retries_which_keep_their_order(void **state)
{
	struct world *w = *state;
	struct one o;

	start_client(w, CLIENT, 1);
	pass(w, 1000);
	push(w, 1, "bad");
	fails(w, 0);
	for (uint64_t id = 1; id <= CLIENT; id++) {
		assert_false(info_at(w, owner(w)).has_new_jobs);
		ask_in_a_pause(w, id, &o);
		assert_answer(&o, ST_BUSY);
		push(w, 1, "new");
		assert_true(info_at(w, owner(w)).has_new_jobs);
		ask_in_a_pause(w, id, &o);
		assert_has(w, id, &o, "new", 1);
		gives_up(w, id, &o, 0);
	}
	take(w, 2, &o);
	assert_has(w, 2, &o, "bad", 2);
	ack(w, 2, &o);
	for (uint64_t id = 1; id <= CLIENT; id++) {
		succeeds(w, id);
	}
	assert_int_equal(depth(w, 1), 0);
}

static void a_new_job_that_was_returned_is_found_again(void **state)
{
	struct world *w = *state;
	struct one first, second, none;

	pass(w, PAUSES_LATELY_MS); /* the fixture has done a job */
	push(w, 1, "bad");
	fails(w, 0);
	push(w, 1, "first");
	push(w, 1, "second");
	ask_in_a_pause(w, 2, &first);
	ask_in_a_pause(w, 3, &second);
	assert_has(w, 3, &second, "second", 1);
	ask_in_a_pause(w, 1, &none);
	assert_answer(&none, ST_BUSY);
	give_back(w, 2, &first);
	a_while(w);
	ask_in_a_pause(w, 1, &first);
	assert_has(w, 1, &first, "first", 1);
}

static void a_returned_job_is_still_new_whoever_had_it(void **state)
{
	static void (*const ways[])(struct world *, uint64_t, struct one *) = {
		take, ask_in_a_pause};
	struct world *w = *state;
	struct one o;

	push(w, 1, "job");
	for (size_t way = 0; way < ARRAY_SIZE(ways); way++) {
		for (uint64_t id = 1; id <= 3; id++) {
			ways[way](w, id, &o);
			give_back(w, id, &o);
			a_while(w);
			ask_in_a_pause(w, 1, &o);
			assert_has(w, 1, &o, "job", 1);
			ack(w, 1, &o);
			push(w, 1, "job");
		}
	}
}

static void a_job_with_few_attempts_waits_for_the_pause(void **state)
{
	struct world *w = *state;
	struct one o;

	push(w, 1, "job");
	for (uint32_t limit = 1; limit <= 3; limit++) {
		set_attr(w, &(struct core_queue_attr){.max_deliveries = limit},
			CORE_QUEUE_SET_MAX_DELIVERIES);
		assert_int_equal(info_at(w, 2).has_new_jobs, limit == 3);
		ask_in_a_pause(w, 2, &o);
		assert_answer(&o, limit == 3 ? ST_OK : ST_BUSY);
	}
}

static void a_machine_that_gets_jobs_done_keeps_the_backlog(void **state)
{
	struct world *w = *state;
	struct one busy, o;

	push(w, 1, "done");
	push(w, 1, "long");
	push(w, 1, "next");
	succeeds(w, 3);
	take(w, 3, &busy);
	ask_in_a_pause(w, 2, &o);
	assert_answer(&o, ST_BUSY);
	pass(w, PAUSES_LATELY_MS);
	ask_in_a_pause(w, 2, &o);
	assert_has(w, 2, &o, "next", 1);
}

static void a_success_explains_only_a_few_failures(void **state)
{
	struct world *w = *state;

	for (unsigned i = 0; i < FAILING_EXPLAINED + 2; i++) {
		push(w, 1, "bad");
		fails(w, HOUR_MS);
	}
	assert_int_equal(info_at(w, 2).unexplained, FAILING_EXPLAINED + 2);
	push(w, 1, "good");
	succeeds(w, 1);
	assert_int_equal(info_at(w, 2).unexplained, 2);
	start_client(w, CLIENT, 1);
	pass(w, 1000);
	assert_int_equal(info_at(w, CLIENT).unexplained, 2);
	assert_int_equal(info_at(w, CLIENT).to_retry, FAILING_EXPLAINED + 2);
}

/* --- the list of workers ------------------------------------------------------------------ */

static void pauses(struct world *w, uint64_t id, const struct core_worker *worker)
{
	notice(w, id);
	core_queue_note_pause(core_at(w, id), serial(w, id), worker, 30000);
	flush(w, id);
	a_while(w);
}

static void a_pausing_worker_is_listed_once_until_it_is_silent(void **state)
{
	struct world *w = *state;
	const struct core_worker worker = {.pid = 7, .name = "w", .host = "far", .machine = 9};
	struct core_queue_worker listed[2];
	struct core_queue_counts counts;
	struct one o;

	pauses(w, 2, &worker);
	pauses(w, 3, &worker); /* behind a proxy */
	owner_counts(node_at(w, owner(w)), serial(w, 1), listed, 2, &counts);
	assert_int_equal(counts.n_workers, 1);
	assert_int_equal(counts.pausing, 1);
	assert_in_range(listed[0].pause_ms, 29000, 30000);
	pass(w, 4 * CORE_EXPECT_WORKER_MS);
	assert_int_equal(info_at(w, owner(w)).pausing, 0);

	push(w, 1, "job");
	take(w, 2, &o);
	core_pop_set_worker(o.pop, &worker);
	pass(w, 1000);
	pauses(w, 2, &worker);
	owner_counts(node_at(w, owner(w)), serial(w, 1), listed, 2, &counts);
	assert_int_equal(counts.n_workers, 1);
	assert_int_equal(listed[0].pause_ms, 0);
}

/* --- the problem -------------------------------------------------------------------------- */

static int setup_worried(void **state)
{
	struct world *w;

	setup_nodes(state);
	w = *state;
	w->options.worry_ms = WORRY_MS;
	start_client(w, CLIENT, 1);
	for (uint64_t id = 1; id <= 3; id++) {
		node_at(w, id)->o.worry_ms = WORRY_MS;
	}
	pass(w, 1000);
	return 0;
}

static bool reports(struct world *w, uint64_t id, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

	return strstr(report, text) != NULL;
}

/* The number of machines that report the problem after some time. */
static unsigned alarms_after(struct world *w, uint64_t ms)
{
	unsigned count = 0;

	(void)reports(w, CLIENT, ""); /* a client asks only if it has a reader */
	pass(w, ms);
	for (uint64_t id = 1; id <= CLIENT; id++) {
		count += reports(w, id, "queue_failing");
	}
	return count;
}

static void two_jobs_fail(struct world *w, uint64_t delay_ms)
{
	struct one a, b;

	push(w, 1, "a");
	push(w, 1, "b");
	take(w, 1, &a);
	take(w, 1, &b);
	gives_up(w, 1, &a, delay_ms);
	gives_up(w, 1, &b, delay_ms);
}

/* Checks J36. */
static void failures_without_a_success_are_a_problem(void **state)
{
	struct world *w = *state;

	two_jobs_fail(w, HOUR_MS);
	assert_int_equal(alarms_after(w, WORRY_MS / 2), 0);
	assert_int_equal(alarms_after(w, 2 * WORRY_MS), CLIENT);
	assert_true(reports(w, CLIENT, "2 failures and no success in"));
	assert_true(reports(w, CLIENT, "\"job\":\""));
	assert_false(reports(w, 1, "has failed")); /* the reason is not for all readers */
	set_attr(w, &(struct core_queue_attr){.paused = true}, CORE_QUEUE_SET_PAUSED);
	assert_int_equal(alarms_after(w, 1000), 0);
	set_attr(w, &(struct core_queue_attr){.paused = false}, CORE_QUEUE_SET_PAUSED);
	push(w, 1, "good");
	succeeds(w, 1);
	assert_int_equal(alarms_after(w, 2 * WORRY_MS), 0);
}

/* Checks J36. */
static void one_bad_job_is_a_problem_while_no_other_succeeds(void **state)
{
	struct world *w = *state;

	push(w, 1, "bad");
	fails(w, HOUR_MS);
	assert_int_equal(alarms_after(w, WORRY_MS / 2), 0);
	assert_int_equal(alarms_after(w, 2 * WORRY_MS), CLIENT);
	push(w, 1, "good");
	succeeds(w, 1);
	assert_int_equal(alarms_after(w, 2 * WORRY_MS), 0);
}

static void one_bad_job_beside_a_long_one_is_no_problem(void **state)
{
	struct world *w = *state;
	struct one running;

	push(w, 1, "long");
	take(w, 2, &running);
	push(w, 1, "bad");
	for (unsigned i = 0; i < 5; i++) {
		fails(w, 0);
		assert_int_equal(alarms_after(w, WORRY_MS / 3), 0);
	}
	assert_int_equal(depth(w, 1), 1); /* the bad job is dead */
	push(w, 1, "waits");
	assert_int_equal(alarms_after(w, WORRY_MS / 3), 0);
}

/* As after a reboot of their machine. */
static void long_retries_are_no_problem(void **state)
{
	struct world *w = *state;
	struct one running;

	two_jobs_fail(w, 0);
	take(w, 2, &running);
	assert_int_equal(alarms_after(w, 3 * WORRY_MS), 0);
	gives_up(w, 2, &running, 0);
	take(w, 2, &running);
	assert_int_equal(alarms_after(w, 1000), CLIENT);
}

static void the_failures_of_dead_jobs_are_forgotten(void **state)
{
	struct world *w = *state;

	set_attr(w, &(struct core_queue_attr){.max_deliveries = 1}, CORE_QUEUE_SET_MAX_DELIVERIES);
	two_jobs_fail(w, 0);
	assert_int_equal(alarms_after(w, 2 * WORRY_MS), 0);
	set_attr(w, &(struct core_queue_attr){.max_deliveries = 5}, CORE_QUEUE_SET_MAX_DELIVERIES);
	two_jobs_fail(w, HOUR_MS);
	assert_int_equal(alarms_after(w, WORRY_MS / 2), 0);
}

#define jobs_test(test) cmocka_unit_test_setup_teardown(test, setup_nodes, teardown_nodes)
#define problem_test(test) cmocka_unit_test_setup_teardown(test, setup_worried, teardown_nodes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		jobs_test(a_new_job_passes_the_retries_which_keep_their_order),
		jobs_test(a_new_job_that_was_returned_is_found_again),
		jobs_test(a_returned_job_is_still_new_whoever_had_it),
		jobs_test(a_job_with_few_attempts_waits_for_the_pause),
		jobs_test(a_machine_that_gets_jobs_done_keeps_the_backlog),
		jobs_test(a_success_explains_only_a_few_failures),
		jobs_test(a_pausing_worker_is_listed_once_until_it_is_silent),
		problem_test(failures_without_a_success_are_a_problem),
		problem_test(one_bad_job_is_a_problem_while_no_other_succeeds),
		problem_test(one_bad_job_beside_a_long_one_is_no_problem),
		problem_test(long_retries_are_no_problem),
		problem_test(the_failures_of_dead_jobs_are_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
