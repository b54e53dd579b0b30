/*
 * repair_test.c - a node does not give up damaged messages while a copy may still come back.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include <errno.h>

#include "core/node/internal.h"
#include "core/reports/conditions.h"
#include "tests/unit/node/chunk_fixture.h"

#define MESSAGES 24

static uint64_t middle; /* the id of a message that is on the disks */

/* Returns the id of a message in the middle. */
static uint64_t push_jobs(struct world *w)
{
	struct core_bytes jobs[MESSAGES];
	const struct core_push all = {.name = name_of(Q), .messages = jobs, .n = MESSAGES};
	struct one o = {0};

	for (size_t i = 0; i < MESSAGES; i++) {
		jobs[i] = (struct core_bytes){"job", 3};
	}
	(void)core_queue_push(core_at(w, 1), &all, on_done, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
	return o.result + MESSAGES / 2;
}

static void remove_job(struct world *w, uint64_t id)
{
	const struct core_move move = {.queue = serial(w, 1), .ids = &id, .n = 1};
	struct one o = {0};

	(void)core_queue_move(core_at(w, 1), &move, on_done, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

/* Node 1 leads. The chunks of node 2 are smaller than those of the others. */
static int setup_with_log(void **state)
{
	struct world *w = *state = world_new(3);

	for (uint64_t id = 1; id <= 3; id++) {
		restart_with_chunks(w, id, id == 2 ? 3 : 4);
	}
	elect(w, 1);
	middle = push_jobs(w);
	return 0;
}

/* The messages are only in the chunk files. */
static int setup(void **state)
{
	(void)setup_with_log(state);
	for (uint64_t id = 1; id <= 3; id++) {
		take_snapshot(*state, id);
	}
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	disks_fini();
	return 0;
}

static void assert_never_lost(struct world *w)
{
	for (unsigned ms = 0; ms < 3 * TTL_MS; ms += 50) {
		pass(w, 50);
		assert_int_not_equal(node_at(w, 1)->damage.chunks, 0);
		assert_int_equal(node_at(w, 1)->damage.lost, 0);
	}
}

static void assert_repaired(struct world *w)
{
	pass(w, 2 * TTL_MS);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_int_equal(node_at(w, id)->damage.chunks, 0);
	}
}

/* --- when a chunk is lost ------------------------------------------------------------------- */

static void a_chunk_is_lost_when_no_member_has_a_copy(void **state)
{
	struct world *w = *state;

	for (uint64_t id = 1; id <= 3; id++) {
		damage(w, id);
	}
	pass(w, TTL_MS);
	assert_int_equal(node_at(w, 1)->damage.lost, node_at(w, 1)->damage.chunks);
	disk_recovers(3);
	assert_repaired(w);
}

static void a_member_that_does_not_answer_may_have_a_copy(void **state)
{
	struct world *w = *state;

	keep(w, 2, 1, WIRE__FRAME__BODY_CHUNK_OFFER);
	keep(w, 2, 3, WIRE__FRAME__BODY_CHUNK_OFFER);
	damage(w, 1);
	damage(w, 3);
	assert_never_lost(w);
	(void)release(w, 2, 1);
	(void)release(w, 2, 3);
	assert_repaired(w);
}

static void a_member_without_a_connection_may_have_a_copy(void **state)
{
	struct world *w = *state;

	isolate(w, 2);
	damage(w, 1);
	damage(w, 3);
	assert_never_lost(w);
	heal(w);
	assert_repaired(w);
}

/* Node 2 still waits for an answer of node 3, about chunks that begin at other messages. */
static void a_member_that_repairs_its_own_copy_may_have_one_later(void **state)
{
	struct world *w = *state;

	keep(w, 2, 3, WIRE__FRAME__BODY_CHUNK_WANT);
	for (uint64_t id = 1; id <= 3; id++) {
		damage(w, id);
	}
	assert_never_lost(w);
}

/* --- the log -------------------------------------------------------------------------------- */

static bool can_read(struct world *w, uint64_t node, uint64_t id)
{
	return queue_message(state_queues(node_at(w, node)->state), id, &(struct message){0});
}

static void damage_all(struct world *w)
{
	for (uint64_t id = 1; id <= 3; id++) {
		damage(w, id);
	}
}

static void a_node_repairs_from_its_own_log(void **state)
{
	struct world *w = *state;

	remove_job(w, middle);
	isolate(w, 3);
	damage(w, 3);
	a_while(w);
	assert_int_equal(node_at(w, 3)->damage.chunks, 0);
	assert_true(can_read(w, 3, middle + 1));
	assert_false(can_read(w, 3, middle));
}

static void the_log_of_one_member_repairs_all(void **state)
{
	struct world *w = *state;

	take_snapshot(w, 1);
	take_snapshot(w, 3);
	damage_all(w);
	assert_repaired(w);
	assert_int_equal(node_at(w, 1)->own->compaction.faults, 0); /* nothing was reported lost */
}

/* Node 2 has more chunks than it can ask for at a time. */
static void each_further_damage_is_repaired_too(void **state)
{
	struct world *w = *state;

	for (int i = 0; i < REPAIR_ROUNDS; i++) {
		damage(w, 2);
		assert_true(backlog_usage(node_at(w, 2)->own->disk_queues.backlog).damaged >
			    REPAIR_ROUNDS);
		pass_coarsely(w, TTL_MS);
		assert_int_equal(node_at(w, 2)->damage.chunks, 0);
		assert_true(can_read(w, 2, middle));
	}
}

/* The log changes older messages, which are lost. */
static void the_log_repairs_what_it_has_although_other_messages_are_lost(void **state)
{
	struct world *w = *state;
	uint64_t later;

	remove_job(w, middle);
	later = push_jobs(w);
	damage_all(w);
	pass(w, TTL_MS);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_true(can_read(w, id, later));
		assert_int_not_equal(node_at(w, id)->damage.lost, 0);
	}
}

static void a_snapshot_drops_no_log_that_has_the_only_copy(void **state)
{
	struct world *w = *state;

	for (uint64_t id = 1; id <= 3; id++) {
		spoil(id);
	}
	for (uint64_t id = 1; id <= 3; id++) {
		take_snapshot(w, id);
	}
	for (uint64_t id = 1; id <= 3; id++) {
		damage_search(node_at(w, id)->state);
		assert_int_equal(
			backlog_usage(node_at(w, id)->own->disk_queues.backlog).damaged, 0);
	}
}

/* Node 3 stalls before the entry that has the only copy of the later messages. */
static void a_stalled_node_offers_what_it_cannot_apply(void **state)
{
	struct world *w = *state;
	uint64_t later;

	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 1, WIRE__FRAME__BODY_SNAPSHOT_WANT);
	keep(w, 3, 2, WIRE__FRAME__BODY_SNAPSHOT_WANT);
	remove_job(w, middle);
	later = push_jobs(w);
	take_snapshot(w, 1);
	take_snapshot(w, 2);
	damage_all(w);
	(void)release(w, 1, 3);
	pass(w, TTL_MS);
	assert_true(node_at(w, 3)->damage.stalled);
	assert_true(can_read(w, 1, later));
}

/* --- salvage -------------------------------------------------------------------------------- */

/* All logs get an entry that needs a chunk, and all disks fail before it is committed. */
static void stall_all(struct world *w)
{
	static struct one o;
	const struct core_move move = {.queue = serial(w, 1), .ids = &middle, .n = 1};

	keep(w, 2, 1, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 1, WIRE__FRAME__BODY_RAFT);
	(void)core_queue_move(core_at(w, 1), &move, on_done, &o);
	settle(w);
	damage_all(w);
	settle(w);
	(void)release(w, 2, 1);
	(void)release(w, 3, 1);
	pass(w, TTL_MS);
}

static bool any_has_salvaged(struct world *w)
{
	bool any = false;

	for (uint64_t id = 1; id <= 3; id++) {
		any = any || node_at(w, id)->own->stall.salvaged_index != 0;
	}
	return any;
}

/* core_salvage_fn */
static void on_salvaged(void *arg, int error, const char *text)
{
	*(int *)arg = error;
}

/* Returns the error; -1: there is no answer yet. */
static int salvage(struct world *w, uint64_t id)
{
	static int error;

	error = -1;
	core_salvage(core_at(w, id), on_salvaged, &error);
	flush(w, id);
	pass(w, TTL_MS);
	return error;
}

static void without_an_operator_the_nodes_wait_for_their_files(void **state)
{
	struct world *w = *state;
	uint64_t last;

	stall_all(w);
	last = raft_last_index(node_at(w, 1)->raft);
	pass(w, 10 * TTL_MS);
	assert_true(node_at(w, 1)->damage.stalled);
	assert_false(any_has_salvaged(w));
	assert_in_range(raft_last_index(node_at(w, 1)->raft), last, last + 10);
	disk_recovers(3);
	assert_repaired(w);
	assert_false(node_at(w, 1)->damage.stalled);
	assert_true(can_read(w, 1, middle + 1));
}

static void an_operator_commands_a_salvage_on_any_member(void **state)
{
	struct world *w = *state;

	stall_all(w);
	assert_int_equal(salvage(w, node_leader(node_at(w, 1)) % 3 + 1), 0);
	assert_true(any_has_salvaged(w));
}

static void a_salvage_is_refused_without_a_stall_and_while_a_member_is_away(void **state)
{
	struct world *w = *state;

	assert_int_equal(salvage(w, 1), ENOENT);
	stall_all(w);
	isolate(w, 3);
	pass(w, 3 * TTL_MS);
	assert_int_equal(salvage(w, 1), EBUSY);
	assert_false(any_has_salvaged(w));
}

static void the_command_for_one_stall_does_not_end_another(void **state)
{
	struct world *w = *state;

	stall_all(w);
	for (uint64_t id = 1; id <= 3; id++) {
		stall_give_up(node_at(w, id), state_index(node_at(w, id)->state) - 1);
		flush(w, id);
	}
	pass(w, TTL_MS);
	assert_false(any_has_salvaged(w));
}

/* core_member_fn */
static void on_changed(void *arg, int error, uint64_t id, const char *text)
{
}

/* No report of the stall reaches the leader. */
static void the_only_node_that_has_salvaged_does_not_remove_itself(void **state)
{
	struct world *w = *state;
	uint64_t leader;

	stall_all(w);
	leader = node_leader(node_at(w, 1));
	keep(w, leader % 3 + 1, leader, WIRE__FRAME__BODY_SNAPSHOT_WANT);
	keep(w, (leader + 1) % 3 + 1, leader, WIRE__FRAME__BODY_SNAPSHOT_WANT);
	assert_int_equal(salvage(w, leader), 0);
	core_change_member(core_at(w, leader), CORE_MEMBER_REMOVE, leader, NULL, on_changed, NULL);
	for (unsigned ms = 0; ms < TTL_MS; ms += 10) {
		conditions_forget(node_at(w, leader), leader % 3 + 1);
		conditions_forget(node_at(w, leader), (leader + 1) % 3 + 1);
		pass(w, 10);
	}
	assert_int_equal(raft_config(node_at(w, leader)->raft)->n, 3);
}

#define LOG_TEST(name) cmocka_unit_test_setup_teardown(name, setup_with_log, teardown)
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_chunk_is_lost_when_no_member_has_a_copy),
		TEST(a_member_that_does_not_answer_may_have_a_copy),
		TEST(a_member_without_a_connection_may_have_a_copy),
		TEST(a_member_that_repairs_its_own_copy_may_have_one_later),
		LOG_TEST(a_node_repairs_from_its_own_log),
		LOG_TEST(the_log_of_one_member_repairs_all),
		TEST(the_log_repairs_what_it_has_although_other_messages_are_lost),
		LOG_TEST(a_snapshot_drops_no_log_that_has_the_only_copy),
		TEST(a_stalled_node_offers_what_it_cannot_apply),
		TEST(without_an_operator_the_nodes_wait_for_their_files),
		TEST(an_operator_commands_a_salvage_on_any_member),
		TEST(a_salvage_is_refused_without_a_stall_and_while_a_member_is_away),
		TEST(the_command_for_one_stall_does_not_end_another),
		TEST(the_only_node_that_has_salvaged_does_not_remove_itself),
		TEST(each_further_damage_is_repaired_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
