/*
 * queue_machines_test.c - a broken machine buries no job while another one may do better.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/queues/internal.h"

static int setup(void **state)
{
	setup_nodes(state);
	set_attr(*state, &(struct core_queue_attr){.max_deliveries = 1},
		CORE_QUEUE_SET_MAX_DELIVERIES);
	pass(*state, 6000); /* node 1 has had a consumer */
	return 0;
}

static void take(struct world *w, uint64_t id, struct one *ret_one)
{
	pop(w, id, ret_one);
	a_while(w);
	assert_answer(ret_one, ST_OK);
}

/* Fail the next job as `coordctl queue run` does. Returns whether the job was spared. */
static bool spares(struct world *w, uint64_t id)
{
	struct one o;
	bool spared;

	take(w, id, &o);
	spared = core_pop_spare(core_at(w, id), o.pop, false);
	failed(w, id, &o, 0);
	pass(w, 500);
	return spared;
}

static struct core_queue_info info_of(struct world *w)
{
	struct core_queue_info info;

	assert_true(core_queue_find(core_at(w, leader_of(w)), name_of(Q), &info));
	return info;
}

static void a_machine_that_is_alone_buries(void **state)
{
	struct world *w = *state;

	push(w, 1, "bad");
	assert_false(spares(w, 2));
	assert_int_equal(info_of(w).died, 1);
}

static void two_broken_machines_wait_for_a_busy_one_until_it_has_left(void **state)
{
	struct world *w = *state;
	struct one busy;

	push(w, 1, "long");
	push(w, 1, "good");
	take(w, 1, &busy);
	for (int i = 0; i < 10; i++) {
		assert_true(spares(w, 2));
		assert_true(spares(w, 3));
		pass(w, 4000);
	}
	ack(w, 1, &busy);
	assert_true(spares(w, 2)); /* node 1 may be between two jobs */
	assert_int_equal(info_of(w).died, 0);
	pass(w, 5000);
	assert_false(spares(w, 2));
	assert_int_equal(info_of(w).died, 1);
}

static void a_bad_job_does_not_make_its_machine_count_as_broken(void **state)
{
	struct world *w = *state;
	struct one busy;

	push(w, 1, "bad");
	assert_false(spares(w, 3));
	push(w, 1, "long");
	push(w, 1, "good");
	take(w, 3, &busy);
	for (int i = 0; i < 5; i++) {
		assert_true(spares(w, 2));
	}
}

static void a_spared_job_lets_the_others_pass_and_dies_after_a_success(void **state)
{
	struct world *w = *state;
	struct one busy;

	push(w, 1, "long");
	push(w, 1, "bad");
	push(w, 1, "good");
	take(w, 3, &busy);
	assert_true(spares(w, 2));
	take(w, 2, &busy);
	assert_has(w, 2, &busy, "good", 1);
	ack(w, 2, &busy);
	pass(w, 500);
	assert_false(spares(w, 2));
	assert_int_equal(info_of(w).died, 1);
}

static void jobs_that_fail_everywhere_die_after_a_round_on_each_machine(void **state)
{
	struct world *w = *state;
	unsigned n_spared = 0;
	struct one o;

	pop_as(w, 3, false, &o);
	for (int i = 0; i < 6; i++) {
		push(w, 1, "bad");
	}
	for (uint64_t i = 0; info_of(w).died < 6; i++) {
		n_spared += spares(w, 2 + i % 2);
		assert_true(n_spared <= 2 * 6);
	}
	assert_true(n_spared >= 6);
}

static void a_worker_that_is_busy_with_another_queue_counts(void **state)
{
	struct world *w = *state;

	push(w, 1, "good");
	notice(w, 3);
	core_queue_expect_worker(core_at(w, 3), serial(w, 3));
	flush(w, 3);
	a_while(w);
	assert_true(spares(w, 2));
}

static void a_machine_in_a_long_pause_counts_and_is_forgotten_later(void **state)
{
	struct world *w = *state;

	for (int i = 0; i < 7; i++) {
		push(w, 1, "bad");
		assert_false(spares(w, 3));
	}
	push(w, 1, "good");
	pass(w, 30000);
	assert_true(spares(w, 2));
	pass(w, 36000);
	assert_null(node_at(w, owner(w))->queues->machines);
}

static void nothing_is_spared_while_a_member_is_older(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w), older = consumer(w, 0);
	struct one o;

	crash(w, older);
	opens_as_older_release(w, older, leader, WIRE_FORMAT_REASONS);
	push(w, leader, "bad");
	take(w, leader, &o);
	assert_false(core_pop_spare(core_at(w, leader), o.pop, true));
	failed(w, leader, &o, 0);
	a_while(w);
	assert_int_equal(info_of(w).died, 1);
	assert_true(state_format(node_at(w, leader)->state) < WIRE_FORMAT_RETRIES);
}

#define machines_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown_nodes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		machines_test(a_machine_that_is_alone_buries),
		machines_test(two_broken_machines_wait_for_a_busy_one_until_it_has_left),
		machines_test(a_bad_job_does_not_make_its_machine_count_as_broken),
		machines_test(a_spared_job_lets_the_others_pass_and_dies_after_a_success),
		machines_test(jobs_that_fail_everywhere_die_after_a_round_on_each_machine),
		machines_test(a_worker_that_is_busy_with_another_queue_counts),
		machines_test(a_machine_in_a_long_pause_counts_and_is_forgotten_later),
		machines_test(nothing_is_spared_while_a_member_is_older),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
