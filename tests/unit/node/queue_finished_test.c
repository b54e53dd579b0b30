/*
 * queue_finished_test.c - the way of a result from its worker to a listing, and jobs that are put
 * off.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/queues/internal.h"

#define KEEP_MS 5000u

static uint64_t here; /* the worker's node: neither the owner nor the leader */

static int setup(void **state)
{
	(void)setup_nodes(state);
	here = consumer(*state, 0);
	set_attr(*state, &(struct core_queue_attr){.keep_results_ms = KEEP_MS},
		CORE_QUEUE_SET_KEEP_RESULTS);
	return 0;
}

/* Returns the public id. */
static uint64_t take(struct world *w, struct one *o)
{
	struct core_message m;

	pop(w, here, o);
	a_while(w);
	assert_answer(o, ST_OK);
	assert_true(core_pop_message(core_at(w, here), o->pop, &m));
	return m.public_id;
}

static void ack_with(struct world *w, struct one *o, const void *bytes, size_t len)
{
	notice(w, here);
	core_pop_ack_with(
		core_at(w, here), o->pop, &(struct core_result){CORE_RESULT_WHOLE, {bytes, len}});
}

/* The job as the leader lists it. Its texts are gone, except for their lengths. */
static struct core_ended_job ended(struct world *w, uint64_t id)
{
	struct core *c = core_at(w, leader_of(w));
	const struct core_listing listing = {.queue = serial(w, leader_of(w)),
		.start = CORE_LIST_ENDED,
		.from = id,
		.until = id,
		.count = 1};
	struct core_look *look = core_queue_look(c, &listing, NULL, NULL);
	struct core_ended_job job;

	assert_int_equal(core_look_page(look)->n_ended, 1);
	job = core_look_page(look)->ended[0];
	core_look_end(c, look);
	return job;
}

static void a_job_is_kept_for_its_time(void **state)
{
	struct world *w = *state;
	struct one o;
	uint64_t id;

	push(w, 1, "job");
	id = take(w, &o);
	pass(w, 2000);
	ack_with(w, &o, "result", 6);
	pass(w, KEEP_MS);
	assert_int_equal(ended(w, id).result.bytes.len, 6);
	assert_int_equal(ended(w, id).excerpt.len, 3);
	assert_int_equal(ended(w, id).node, here);
	assert_in_range(ended(w, id).duration_ms, 2000, 2150);
	pass(w, 1500);
	assert_int_equal(ended(w, id).result.state, CORE_RESULT_EXPIRED);
	assert_int_equal(state_store_bytes(node_at(w, here)->state), 0);
}

static void the_largest_results_are_cut_and_share_no_command(void **state)
{
	struct world *w = *state;
	CLEANUP(freep) void *large = xcalloc(1, CORE_MESSAGE_MAX + 1);
	struct one o[3];
	uint64_t ids[3];

	for (size_t i = 0; i < 3; i++) {
		push(w, 1, "job");
		ids[i] = take(w, &o[i]);
	}
	for (size_t i = 0; i < 3; i++) {
		ack_with(w, &o[i], large, CORE_MESSAGE_MAX + (i == 1));
	}
	pass(w, 500);
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(ended(w, ids[i]).result.bytes.len, CORE_MESSAGE_MAX);
		assert_int_equal(ended(w, ids[i]).result.state,
			i == 1 ? CORE_RESULT_CUT : CORE_RESULT_WHOLE);
	}
	assert_int_equal(node_at(w, here)->queues->finished_bytes, 0);
}

static void kill_and_take_over(struct world *w)
{
	w->boxes[here].mount_stays = true;
	crash(w, here);
	restart(w, here);
	pass(w, 1000);
}

static void a_successor_stores_the_result_that_a_killed_process_has_accepted(void **state)
{
	struct world *w = *state;
	struct one o;
	uint64_t id;

	push(w, 1, "job");
	id = take(w, &o);
	ack_with(w, &o, "result", 6);
	kill_and_take_over(w);
	assert_int_equal(ended(w, id).result.bytes.len, 6);
}

/* An empty record would say that the job has printed nothing. */
static void a_successor_makes_up_no_result(void **state)
{
	struct world *w = *state;
	struct one o;
	uint64_t id;

	set_attr(w, &(struct core_queue_attr){0}, CORE_QUEUE_SET_KEEP_RESULTS);
	push(w, 1, "job");
	id = take(w, &o);
	keep(w, here, leader_of(w), WIRE__FRAME__BODY_PROPOSE);
	ack_with(w, &o, "result", 6);
	set_attr(w, &(struct core_queue_attr){.keep_results_ms = KEEP_MS},
		CORE_QUEUE_SET_KEEP_RESULTS);
	lose(w, here, leader_of(w));
	(void)release(w, here, leader_of(w));
	kill_and_take_over(w);
	assert_int_equal(ended(w, id).fate, CORE_FATE_DONE);
	assert_int_equal(ended(w, id).result.state, CORE_RESULT_NOT_KEPT);
}

static void a_leader_with_a_full_disk_takes_the_ack_without_the_result(void **state)
{
	struct world *w = *state;
	struct one o;
	uint64_t id;

	push(w, 1, "job");
	id = take(w, &o);
	for (uint64_t node = 1; node <= 3; node++) { /* or another one would lead */
		node_low_space(node_at(w, node), true);
	}
	ack_with(w, &o, "result", 6);
	a_while(w);
	assert_int_equal(ended(w, id).fate, CORE_FATE_DONE);
	assert_int_equal(ended(w, id).result.state, CORE_RESULT_NOT_KEPT);
}

static void a_job_without_a_result_counts_against_the_token_of_its_worker(void **state)
{
	struct world *w = *state;
	const struct core_token token = {.id = 7, .name = "team", .rights.quota = 400};
	uint64_t ids[2];
	struct one o;

	core_set_bearers(core_at(w, here), &token, 1);
	for (size_t i = 0; i < 2; i++) {
		push(w, 1, "job");
		ids[i] = take(w, &o);
		core_pop_set_lease(core_at(w, here), o.pop, &(struct core_pop_lease){.bearer = 7});
		ack(w, here, &o);
		pass(w, 500);
	}
	assert_int_equal(ended(w, ids[0]).result.state, CORE_RESULT_NONE);
	assert_int_equal(ended(w, ids[1]).fate, CORE_FATE_DONE);
	assert_int_equal(ended(w, ids[1]).result.state, CORE_RESULT_NOT_KEPT);
	core_set_bearers(core_at(w, here), NULL, 0);
}

static void a_job_that_is_put_off_has_not_failed(void **state)
{
	struct world *w = *state;
	struct core_queue_info info;
	struct one o;
	uint64_t id;

	set_attr(w, &(struct core_queue_attr){.max_deliveries = 1}, CORE_QUEUE_SET_MAX_DELIVERIES);
	push(w, 1, "job");
	id = take(w, &o);
	core_pop_put_off(core_at(w, here), o.pop, 3000);
	kill_and_take_over(w);
	assert_true(core_queue_find(core_at(w, here), name_of(Q), &info));
	assert_int_equal(info.retrying, 1);
	pop(w, here, &o);
	pass(w, 1500);
	assert_none(&o);
	pass(w, 2000);
	assert_has(w, here, &o, "job", 1);
	ack(w, here, &o);
	a_while(w);
	assert_int_equal(ended(w, id).result.state, CORE_RESULT_NONE);
}

static void the_oldest_jobs_make_room_for_new_ones(void **state)
{
	struct world *w = *state;
	uint64_t ids[20];
	struct one o;

	set_attr(w, &(struct core_queue_attr){.keep_results_ms = DAY_MS},
		CORE_QUEUE_SET_KEEP_RESULTS);
	for (uint64_t node = 1; node <= 3; node++) {
		node_at(w, node)->o.store_quota = 4000;
	}
	for (size_t i = 0; i < ARRAY_SIZE(ids); i++) {
		push(w, 1, "job");
		ids[i] = take(w, &o);
		ack_with(w, &o, "result", 6);
		a_while(w);
		assert_int_equal(ended(w, ids[i]).result.state, CORE_RESULT_WHOLE);
		assert_in_range(state_store_bytes(node_at(w, here)->state), 1, 3500);
	}
	assert_int_equal(ended(w, ids[0]).result.state, CORE_RESULT_NO_ROOM);
	assert_int_equal(ended(w, ids[10]).result.state, CORE_RESULT_WHOLE);
}

static void finished_jobs_refuse_neither_a_burst_of_results_nor_a_large_message(void **state)
{
	struct world *w = *state;
	char text[3000] = "";
	struct one jobs[6];
	uint64_t last = 0;

	memset(text, 'x', sizeof text - 1);
	for (uint64_t node = 1; node <= 3; node++) {
		node_at(w, node)->o.store_quota = 4000;
	}
	start_client(w, 4, 1);
	for (size_t i = 0; i < ARRAY_SIZE(jobs); i++) {
		push(w, 1, "job");
		last = take(w, &jobs[i]);
	}
	for (size_t i = 0; i < ARRAY_SIZE(jobs); i++) {
		ack_with(w, &jobs[i], text, 1000);
	}
	pass(w, 1000);
	assert_int_equal(ended(w, last).result.state, CORE_RESULT_WHOLE);
	assert_in_range(state_store_bytes(node_at(w, 4)->state), 2000, 3500);
	assert_int_equal(state_pinned_bytes(node_at(w, 4)->state), 0);
	push(w, 1, text);
	pass(w, 500);
	assert_int_equal(ended(w, last).result.state, CORE_RESULT_NO_ROOM);
}

static void an_ack_through_a_node_with_a_lower_quota_displaces_only_its_own_size(void **state)
{
	struct world *w = *state;
	uint64_t ids[80];
	const size_t last = ARRAY_SIZE(ids) - 1;
	struct one o;

	set_attr(w, &(struct core_queue_attr){.keep_results_ms = DAY_MS},
		CORE_QUEUE_SET_KEEP_RESULTS);
	for (size_t i = 0; i <= last; i++) {
		push(w, 1, "job");
		ids[i] = take(w, &o);
		if (i == last) {
			node_at(w, here)->o.store_quota = 4000;
		}
		ack_with(w, &o, "result", 6);
		a_while(w);
	}
	assert_int_equal(ended(w, ids[0]).result.state, CORE_RESULT_NO_ROOM);
	assert_int_equal(ended(w, ids[1]).result.state, CORE_RESULT_WHOLE);
	assert_int_equal(ended(w, ids[last]).result.state, CORE_RESULT_WHOLE);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown_nodes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_job_is_kept_for_its_time),
		TEST(the_largest_results_are_cut_and_share_no_command),
		TEST(a_successor_stores_the_result_that_a_killed_process_has_accepted),
		TEST(a_successor_makes_up_no_result),
		TEST(a_leader_with_a_full_disk_takes_the_ack_without_the_result),
		TEST(a_job_without_a_result_counts_against_the_token_of_its_worker),
		TEST(a_job_that_is_put_off_has_not_failed),
		TEST(the_oldest_jobs_make_room_for_new_ones),
		TEST(finished_jobs_refuse_neither_a_burst_of_results_nor_a_large_message),
		TEST(an_ack_through_a_node_with_a_lower_quota_displaces_only_its_own_size),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
