/*
 * deadlock_node_test.c - deadlocks as the nodes see them: when a node reports which tasks a long
 * wait blocks, and which request fails.
 */
#include "tests/unit/node/node_fixture.h"

#include <string.h>

#include "core/raft/raft.h"
#include "core/wire.h"

#define LAST 200 /* ms: enough to look at a wait, report it and get the result */

/* Ids from here on are threads of one process; the others are processes with one thread. */
#define THREADS 1000u

static unsigned looks;

/* Processes have no children here, so a wait blocks only the task that asks. */
static size_t blocked(void *ctx, const struct core_task *asker, struct core_blocked *ret_tasks)
{
	(void)ctx;
	looks++;
	ret_tasks[0] =
		(struct core_blocked){asker->pid, asker->tid, asker->start, asker->pid != THREADS};
	return 1;
}

static void listen(struct world *w, uint64_t id)
{
	const struct core_listener listener = {.blocked = blocked};

	core_listen(core_at(w, id), &listener);
}

static void start(struct world *w, enum deadlock_mode mode)
{
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		w->options.deadlock = mode;
		w->options.snapshot_log_bytes = 20000;
		w->options.raft.trailing_entries = 10;
		restart(w, id);
		listen(w, id);
	}
	elect(w, 1);
	looks = 0;
}

static int setup(void **state)
{
	struct world *w = world_new_with(3, false);

	start(w, DEADLOCK_ERROR);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void answered(void *arg, enum status st, uint64_t token)
{
	struct ask *ask = arg;

	ask->op = NULL;
	ask->answers++;
	ask->status = st;
	ask->token = token;
}

/* Process `pid` of the node asks for the lock, with a description `owner` that it has opened. */
static void asks(struct world *w, uint64_t id, const char *name, struct core_owner owner,
	uint32_t pid, struct ask *ret_ask)
{
	const struct core_task task = {.pid = MIN(pid, THREADS), .tid = pid, .start = 1};
	const struct core_lock_request r = {
		.name = {name, strlen(name)},
		.owner = owner,
		.range = {0, 9},
		.wait = true,
		.task = task,
		.opener = task,
	};

	*ret_ask = (struct ask){0};
	notice(w, id);
	ret_ask->op = core_lock(core_at(w, id), &r, answered, ret_ask);
	flush(w, id);
}

static void has(struct world *w, uint64_t id, const char *name, uint64_t owner, uint32_t pid)
{
	struct ask ask;

	asks(w, id, name, core_flock_owner(owner), pid, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
}

/* Node 2 holds x and waits for y, which node 3 holds. */
static void half_a_ring(struct world *w, struct ask *ret_ask)
{
	has(w, 2, "x", 1, 20);
	has(w, 3, "y", 1, 30);
	asks(w, 2, "y", core_flock_owner(2), 20, ret_ask);
	pass(w, LAST);
	assert_waits(ret_ask);
}

static void who_closes_the_ring_hears_of_it(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	half_a_ring(w, &first);
	asks(w, 3, "x", core_flock_owner(2), 30, &second);
	settle(w);
	assert_waits(&second);
	pass(w, LAST);
	assert_answer(&second, ST_DEADLOCK);
	assert_waits(&first);
	unlock(w, 3, "y", 1);
	settle(w);
	assert_answer(&first, ST_OK);
	assert_lock(w, "x", 1, 0);
}

static void nothing_is_said_of_who_holds_nothing(void **state)
{
	struct world *w = *state;
	struct ask waits;
	uint64_t index;

	has(w, 2, "x", 1, 20);
	asks(w, 3, "x", core_flock_owner(1), 30, &waits);
	settle(w);
	index = raft_last_index(node_raft(node_at(w, 1)));
	pass(w, 3000);
	assert_waits(&waits);
	assert_true(looks >= 3);
	assert_int_equal(raft_last_index(node_raft(node_at(w, 1))), index);
}

/* Otherwise, when one of thousands of waiting threads got the lock, all others would report it. */
static void nothing_is_said_of_a_thread_beside_the_one_that_holds(void **state)
{
	struct world *w = *state;
	struct ask beside, holder;
	uint64_t index;

	has(w, 2, "x", 1, THREADS + 1);
	has(w, 3, "y", 1, 30);
	pass(w, LAST);
	asks(w, 2, "y", core_flock_owner(2), THREADS + 2, &beside);
	settle(w);
	index = raft_last_index(node_raft(node_at(w, 1)));
	pass(w, 3000);
	assert_int_equal(raft_last_index(node_raft(node_at(w, 1))), index);
	asks(w, 2, "y", core_flock_owner(3), THREADS + 1, &holder);
	pass(w, 3000);
	assert_int_equal(raft_last_index(node_raft(node_at(w, 1))), index + 2);
	assert_waits(&beside);
	assert_waits(&holder);
}

static void it_is_said_once_unless_it_changes(void **state)
{
	struct world *w = *state;
	struct ask waits;
	uint64_t index;

	half_a_ring(w, &waits);
	index = raft_last_index(node_raft(node_at(w, 1)));
	looks = 0;
	pass(w, 5000);
	assert_in_range(looks, 4, 5);
	assert_int_equal(raft_last_index(node_raft(node_at(w, 1))), index);
}

static void a_wait_that_is_over_is_not_looked_at(void **state)
{
	struct world *w = *state;
	struct ask given_up, granted;

	has(w, 2, "x", 1, 20);
	asks(w, 3, "x", core_flock_owner(1), 30, &given_up);
	asks(w, 3, "x", core_flock_owner(2), 31, &granted);
	settle(w);
	interrupt(w, 3, &given_up);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&granted, ST_OK);
	pass(w, 3000);
	assert_int_equal(looks, 0);
}

static void in_report_mode_it_waits_on(void **state)
{
	struct world *w = *state;
	struct ask first, second;

	start(w, DEADLOCK_REPORT);
	half_a_ring(w, &first);
	asks(w, 3, "x", core_flock_owner(2), 30, &second);
	pass(w, LAST);
	assert_waits(&first);
	assert_waits(&second);
	interrupt(w, 3, &second);
	unlock(w, 3, "y", 1);
	settle(w);
	assert_answer(&first, ST_OK);
}

static void switched_off_nobody_looks(void **state)
{
	struct world *w = *state;
	struct ask first;

	start(w, DEADLOCK_OFF);
	half_a_ring(w, &first);
	pass(w, 3000);
	assert_int_equal(looks, 0);
}

/* The work of one tick is bounded, and all waits get their turn. */
static void many_waits_are_looked_at_some_at_a_time(void **state)
{
	struct world *w = *state;
	static struct ask asked[500];

	has(w, 2, "x", 1, 20);
	for (unsigned i = 0; i < ARRAY_SIZE(asked); i++) {
		asks(w, 3, "x", core_flock_owner(10 + i), 100 + i, &asked[i]);
	}
	settle(w);
	sleep_ms(w, 25);
	notice(w, 3);
	tick(w, 3);
	assert_int_equal(looks, 32);
	pass(w, 900);
	assert_int_equal(looks, ARRAY_SIZE(asked));
}

/* Node 3 learns from a snapshot that its wait has closed a ring: it has heard neither of its own
 * report in the log, nor of the result. */
static void a_snapshot_tells_of_the_ring(struct world *w, struct core_owner owner)
{
	struct ask first, second;

	half_a_ring(w, &first);
	asks(w, 3, "x", owner, 30, &second);
	settle(w);
	keep(w, 1, 3, WIRE__FRAME__BODY_RAFT);
	keep(w, 2, 3, WIRE__FRAME__BODY_RAFT);
	pass(w, LAST);
	lose(w, 1, 3);
	for (unsigned i = 0; i < 240; i++) {
		has(w, 2, "churn", 1000 + i, 50);
		unlock(w, 2, "churn", 1000 + i);
		if (i % 60 == 59) {
			pass(w, 500);
			lose(w, 1, 3);
		}
	}
	assert_waits(&second);
	(void)release(w, 1, 3);
	(void)release(w, 2, 3);
	pass(w, 3000);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 3))) > 100);
	assert_answer(&second, ST_DEADLOCK);
	assert_waits(&first);
	unlock(w, 3, "y", 1);
	settle(w);
	assert_answer(&first, ST_OK);
}

static void a_snapshot_tells_a_flock_of_the_ring(void **state)
{
	a_snapshot_tells_of_the_ring(*state, core_flock_owner(2));
}

static void a_snapshot_tells_a_range_of_the_ring(void **state)
{
	a_snapshot_tells_of_the_ring(*state, (struct core_owner){CORE_RECORD, 2});
}

/* The log learns that node 3 holds x only after the last wait of the ring has begun. */
static void ring_through_a_lock_that_was_handed_over_is_found(void **state)
{
	struct world *w = *state;
	struct ask handed, behind, closes;

	w->options.delegation = true;
	start(w, DEADLOCK_ERROR);
	has(w, 1, "m", 1, 10);
	has(w, 2, "x", 1, 20);
	has(w, 3, "k", 1, 30);
	asks(w, 3, "x", core_flock_owner(2), 30, &handed);
	settle(w);
	asks(w, 1, "x", core_flock_owner(2), 10, &behind);
	pass(w, LAST);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	unlock(w, 2, "x", 1);
	settle(w);
	assert_answer(&handed, ST_OK);
	asks(w, 3, "m", core_flock_owner(3), 30, &closes);
	pass(w, LAST);
	assert_waits(&closes);
	(void)release(w, 2, 1);
	pass(w, LAST);
	assert_answer(&closes, ST_DEADLOCK);
	assert_waits(&behind);
}

#define node_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		node_test(who_closes_the_ring_hears_of_it),
		node_test(nothing_is_said_of_who_holds_nothing),
		node_test(nothing_is_said_of_a_thread_beside_the_one_that_holds),
		node_test(it_is_said_once_unless_it_changes),
		node_test(a_wait_that_is_over_is_not_looked_at),
		node_test(in_report_mode_it_waits_on),
		node_test(switched_off_nobody_looks),
		node_test(many_waits_are_looked_at_some_at_a_time),
		node_test(ring_through_a_lock_that_was_handed_over_is_found),
		node_test(a_snapshot_tells_a_flock_of_the_ring),
		node_test(a_snapshot_tells_a_range_of_the_ring),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
