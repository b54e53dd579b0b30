/*
 * queue_confirm_test.c - an ack is confirmed only if the log has ended the job by it:
 * core/queues/ack.c.
 */
#include "core/base/base.h"
#include "tests/unit/node/queue_node_fixture.h"

#define TIMEOUT_MS 1000u

static uint64_t here; /* the worker's node: neither the owner nor the leader */

static void take_job(struct world *w, struct one *ret_job)
{
	here = consumer(w, 0);
	push(w, here, "job");
	pop(w, here, ret_job);
	a_while(w);
	assert_has(w, here, ret_job, "job", 1);
}

static struct core_confirmation *confirm(struct world *w, struct one *job, struct one *ret_answer)
{
	struct core_confirmation *k;

	*ret_answer = (struct one){0};
	notice(w, here);
	k = core_pop_confirm(core_at(w, here), job->pop, on_popped, ret_answer);
	assert_none(ret_answer);
	return k;
}

static void assert_comes_again(struct world *w)
{
	struct one again;

	pop(w, owner(w), &again);
	a_while(w);
	assert_has(w, owner(w), &again, "job", 2);
}

static void the_answer_waits_for_the_log_but_for_no_tick(void **state)
{
	struct world *w = *state;
	struct one job, answer;

	take_job(w, &job);
	(void)confirm(w, &job, &answer);
	flush(w, here);
	assert_none(&answer);
	settle(w);
	assert_answer(&answer, ST_OK);
	assert_int_equal(depth(w, leader_of(w)), 0);
}

static void a_job_that_has_timed_out_is_not_confirmed(void **state)
{
	struct world *w = *state;
	struct one job, answer;

	set_attr(w, &(struct core_queue_attr){.timeout_ms = TIMEOUT_MS}, CORE_QUEUE_SET_TIMEOUT);
	take_job(w, &job);
	pass(w, 2 * TIMEOUT_MS);
	set_attr(w, &(struct core_queue_attr){.timeout_ms = 0}, CORE_QUEUE_SET_TIMEOUT);
	(void)confirm(w, &job, &answer);
	flush(w, here);
	a_while(w);
	assert_answer(&answer, ST_LOST);
	assert_comes_again(w);
}

/* The node hears neither of the timeout nor of the failure before it acknowledges. */
static void a_failure_that_reaches_the_log_first_wins(void **state)
{
	struct world *w = *state;
	struct one job, answer, set = {0};
	const uint64_t leader = leader_of(w);

	take_job(w, &job);
	cut(w, leader, here);
	notice(w, leader);
	(void)core_queue_set_attr(core_at(w, leader), serial(w, leader),
		&(struct core_queue_attr){.timeout_ms = 1}, CORE_QUEUE_SET_TIMEOUT, on_done, &set);
	flush(w, leader);
	pass(w, 300);
	assert_answer(&set, ST_OK);
	(void)confirm(w, &job, &answer);
	flush(w, here);
	assert_none(&answer);
	heal(w);
	pass(w, 1000);
	assert_answer(&answer, ST_LOST);
	assert_int_equal(depth(w, leader), 1);
}

static void so_does_a_removal(void **state)
{
	struct world *w = *state;
	struct one job, answer, removal = {0};
	const uint64_t leader = leader_of(w);
	uint64_t id;

	take_job(w, &job);
	id = first_message(w, leader, serial(w, leader)).public_id;
	cut(w, leader, here);
	notice(w, leader);
	(void)core_queue_move(core_at(w, leader),
		&(struct core_move){.queue = serial(w, leader), .ids = &id, .n = 1}, on_done,
		&removal);
	flush(w, leader);
	settle(w);
	assert_answer(&removal, ST_OK);
	(void)confirm(w, &job, &answer);
	flush(w, here);
	assert_none(&answer);
	heal(w);
	pass(w, 1000);
	assert_answer(&answer, ST_LOST);
}

/* The node gets the removal only within a snapshot, and its ack reaches the log after that. */
static void so_does_a_removal_that_a_snapshot_hides(void **state)
{
	struct world *w = world_new_small_log();
	struct one job, answer, removal = {0};
	uint64_t id;

	(void)settled_leader(w);
	elect(w, 1);
	push(w, 1, "job");
	here = 2;
	pop(w, here, &job);
	a_while(w);
	assert_has(w, here, &job, "job", 1);
	id = first_message(w, 1, serial(w, 1)).public_id;
	keep(w, 1, here, WIRE__FRAME__BODY_RAFT);
	keep(w, here, 1, WIRE__FRAME__BODY_PROPOSE);
	(void)confirm(w, &job, &answer);
	flush(w, here);
	(void)core_queue_move(core_at(w, 1),
		&(struct core_move){.queue = serial(w, 1), .ids = &id, .n = 1}, on_done, &removal);
	flush(w, 1);
	miss_entries(w);
	assert_answer(&removal, ST_OK);
	assert_none(&answer);
	(void)release(w, 1, here);
	pass(w, 500);
	assert_int_equal(depth(w, here), 0);
	(void)release(w, here, 1);
	pass(w, 1000);
	assert_answer(&answer, ST_LOST);
	world_free(w);
}

static void a_lost_write_fails_the_job(void **state)
{
	struct world *w = *state;
	struct one job, answer;

	take_job(w, &job);
	node_at(w, here)->write_lost(node_at(w, here));
	(void)confirm(w, &job, &answer);
	flush(w, here);
	a_while(w);
	assert_answer(&answer, ST_LOST);
	assert_comes_again(w);
}

static void a_node_that_is_cut_off_confirms_nothing(void **state)
{
	struct world *w = *state;
	struct one job, answer;

	take_job(w, &job);
	isolate(w, here);
	(void)confirm(w, &job, &answer);
	flush(w, here);
	pass_coarsely(w, 60000);
	assert_int_equal(answer.answers, 1);
	assert_int_not_equal(answer.status, ST_OK);
	assert_comes_again(w);
}

static void the_ack_goes_on_if_nobody_waits(void **state)
{
	struct world *w = *state;
	struct one job, answer;

	take_job(w, &job);
	core_confirmation_forget(core_at(w, here), confirm(w, &job, &answer));
	flush(w, here);
	a_while(w);
	assert_none(&answer);
	assert_int_equal(depth(w, leader_of(w)), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(the_answer_waits_for_the_log_but_for_no_tick),
		queue_test(a_job_that_has_timed_out_is_not_confirmed),
		queue_test(a_failure_that_reaches_the_log_first_wins),
		queue_test(so_does_a_removal),
		cmocka_unit_test(so_does_a_removal_that_a_snapshot_hides),
		queue_test(a_lost_write_fails_the_job),
		queue_test(a_node_that_is_cut_off_confirms_nothing),
		queue_test(the_ack_goes_on_if_nobody_waits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
