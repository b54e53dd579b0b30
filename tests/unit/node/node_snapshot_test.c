/*
 * node_snapshot_test.c - a node's own snapshots and those of the leader, also at the same time.
 */
#include "tests/unit/node/node_fixture.h"

#include <stdio.h>

#include "core/wire.h"

static int setup(void **state)
{
	struct world *w = world_new_with(3, false);

	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		w->options.snapshot_log_bytes = 20000;
		w->options.raft.trailing_entries = 10;
		restart(w, id);
	}
	*state = w;
	elect(w, 1);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void churn(struct world *w, uint64_t id, unsigned times)
{
	for (unsigned i = 0; i < times; i++) {
		struct ask ask;

		lock(w, id, "churn", 1000000 + i, EX, &ask);
		settle(w);
		assert_answer(&ask, ST_OK);
		unlock(w, id, "churn", 1000000 + i);
		settle(w);
	}
	pass(w, 500);
}

/* Deliver the first bytes of a snapshot far ahead of the node's log. */
static void give_first_chunk(struct world *w, uint64_t from, uint64_t to)
{
	const struct raft *r = node_raft(node_at(w, to));
	struct wire_buf frame = {0};
	const struct raft_msg msg = {
		.kind = RAFT_SNAPSHOT_REQ,
		.from = from,
		.to = to,
		.term = raft_term(r),
		.index = raft_last_index(r) + 1000,
		.log_term = raft_term(r),
		.data = (const uint8_t *)"first",
		.data_len = 5,
		.config = raft_config(r),
	};

	wire_encode_raft(&msg, &frame);
	notice(w, to);
	node_frame(node_at(w, to), from, frame.data + WIRE_FRAME_HEADER_BYTES,
		frame.len - WIRE_FRAME_HEADER_BYTES);
	flush(w, to);
	wire_buf_fini(&frame);
}

/* The new file has replaced the older one, although the node had given it up. If the node ignored
 * this, it would later, as leader, offer the older snapshot, which is gone. */
static void own_snapshot_given_up_too_late_counts(void **state)
{
	struct world *w = *state;
	struct box *b = &w->boxes[2];

	b->slow_publishing = true;
	for (unsigned i = 0; i < 20 && b->publishing == 0; i++) {
		churn(w, 3, 20);
	}
	assert_true(b->publishing > 0);
	give_first_chunk(w, 1, 2);
	disk_publish(b);
	flush(w, 2);
	assert_int_equal(raft_snapshot_index(node_raft(node_at(w, 2))), b->snapshot_index);
}

/* Run one turn of each node, even if work is left. */
static void one_turn(struct world *w)
{
	for (uint64_t id = 1; id <= 3; id++) {
		tick(w, id);
		(void)disk_work(&w->boxes[id]);
		hand_over(w, id);
		flush(w, id);
	}
}

/* Node 2 hears nothing while node 3 takes locks, and then needs a snapshot when it hears again. */
static void fall_behind(struct world *w, unsigned locks)
{
	char name[CORE_NAME_MAX + 1];
	struct ask ask;

	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 2, WIRE__FRAME__BODY_RAFT);
	for (unsigned i = 0; i < locks; i++) {
		(void)snprintf(name, sizeof name, "%0200u", i);
		lock(w, 3, name, 100 + i, EX, &ask);
		settle(w);
		assert_answer(&ask, ST_OK);
		lose(w, 1, 2);
	}
	assert_true(raft_snapshot_index(node_raft(node_at(w, 1))) >
		    raft_last_index(node_raft(node_at(w, 2))) + 10);
	(void)release(w, 1, 2);
	(void)release(w, 3, 2);
}

/* Loading takes far longer here than a lease lasts. */
static void node_that_loads_a_snapshot_keeps_its_session(void **state)
{
	struct world *w = *state;
	struct box *b = &w->boxes[2];
	uint64_t session = node_session(node_at(w, 2));
	uint64_t late = raft_last_index(node_raft(node_at(w, 2)));
	uint64_t began_ms;

	fall_behind(w, 1000);
	b->piece_ms = 50;
	began_ms = w->now;
	while (raft_applied(node_raft(node_at(w, 2))) <= late) {
		assert_true(w->now < began_ms + 20 * TTL_MS);
		one_turn(w);
		sleep_ms(w, 5);
		assert_true(node_lease_end(node_at(w, 2)) > w->now);
	}
	assert_true(w->now - began_ms > TTL_MS);
	b->piece_ms = 0;
	pass(w, 1000);
	assert_int_equal(node_session(node_at(w, 2)), session);
	assert_int_equal(b->lost, 0);
	assert_false(node_wants_turn(node_at(w, 2)));
	assert_int_equal(
		state_index(node_state(node_at(w, 2))), state_index(node_state(node_at(w, 1))));
}

/* If the node had a session before it can answer, other nodes would wait for it, as the owner of
 * queues or the holder of their messages. */
static void node_that_was_away_opens_a_session_when_it_has_caught_up(void **state)
{
	struct world *w = *state;
	struct box *b = &w->boxes[2];
	const struct state *others;
	uint64_t late;

	crash(w, 2);
	pass(w, 2 * TTL_MS);
	for (unsigned i = 0; i < 20; i++) {
		churn(w, 3, 20);
	}
	restart(w, 2);
	late = raft_last_index(node_raft(node_at(w, 2)));
	assert_true(raft_snapshot_index(node_raft(node_at(w, 1))) > late + 10);
	b->piece_ms = 50;
	while (raft_applied(node_raft(node_at(w, 2))) <= late) {
		one_turn(w);
		sleep_ms(w, 5);
		others = node_state(node_at(w, 1));
		assert_true(state_session_of_node(others, 2) == NULL ||
			    raft_applied(node_raft(node_at(w, 2))) > late);
	}
	b->piece_ms = 0;
	(void)settled_leader(w);
	assert_non_null(state_session_of_node(node_state(node_at(w, 1)), 2));
}

/* The node must free what was loaded so far. */
static void node_that_loads_a_snapshot_can_end(void **state)
{
	struct world *w = *state;
	struct box *b = &w->boxes[2];

	fall_behind(w, 600);
	for (unsigned i = 0; i < 1000 && b->loaded == 0; i++) {
		one_turn(w);
		sleep_ms(w, 5);
	}
	assert_true(b->loaded > 0);
	assert_true(b->loaded < b->snapshot_len);
	crash(w, 2);
	restart(w, 2);
	(void)settled_leader(w);
	pass(w, 1000);
	assert_int_equal(
		state_index(node_state(node_at(w, 2))), state_index(node_state(node_at(w, 1))));
}

/* While the snapshot is sent, the log grows by more than it usually may, but by less than the size
 * of the snapshot. */
static void snapshot_that_is_being_sent_is_not_replaced(void **state)
{
	struct world *w = *state;
	const struct raft *leader;
	char name[CORE_NAME_MAX + 1];
	struct ask asks[1000];
	uint64_t late, sent;
	unsigned n = 0;

	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		w->options.raft.snapshot_chunk_bytes = 8000;
		restart(w, id);
	}
	elect(w, 1);
	leader = node_raft(node_at(w, 1));
	late = raft_last_index(node_raft(node_at(w, 2)));
	fall_behind(w, 1000);
	sent = raft_snapshot_index(leader);
	while (raft_applied(node_raft(node_at(w, 2))) <= late) {
		assert_true(n < ARRAY_SIZE(asks));
		(void)snprintf(name, sizeof name, "more%0200u", n);
		lock(w, 1, name, 10000 + n, EX, &asks[n]);
		n++;
		one_turn(w);
		sleep_ms(w, 1);
		assert_int_equal(raft_snapshot_index(leader), sent);
	}
	assert_true(n * 200 > 4 * w->options.snapshot_log_bytes);
	pass(w, 1000);
	assert_true(raft_snapshot_index(leader) > sent);
}

static void own_snapshot_that_does_not_fit_is_taken_later(void **state)
{
	struct world *w = *state;
	struct box *b = &w->boxes[2];
	uint64_t before;

	b->no_room = true;
	before = b->snapshot_index;
	for (unsigned i = 0; i < 20; i++) {
		churn(w, 3, 20);
	}
	assert_true(w->boxes[1].snapshot_index > before);
	assert_int_equal(b->snapshot_index, before);
	b->no_room = false;
	pass(w, 6000); /* without any new commands */
	assert_true(b->snapshot_index > before);
}

static void leaders_snapshot_that_does_not_fit_comes_later(void **state)
{
	struct world *w = *state;
	uint64_t late = raft_last_index(node_raft(node_at(w, 2)));

	w->boxes[2].no_room = true;
	fall_behind(w, 600);
	pass(w, 12000);
	assert_true(raft_applied(node_raft(node_at(w, 2))) <= late + 10);
	w->boxes[2].no_room = false;
	pass(w, 6000);
	assert_int_equal(
		state_index(node_state(node_at(w, 2))), state_index(node_state(node_at(w, 1))));
}

static void on_contended(void *ctx, struct core_name name)
{
	(void)name;
	(*(unsigned *)ctx)++;
}

static void who_waits_since_a_snapshot_is_noticed(void **state)
{
	struct world *w = *state;
	unsigned times = 0;
	const struct core_listener listener = {.ctx = &times, .contended = on_contended};
	struct ask held, waits;

	lock(w, 2, "x", 7, EX, &held);
	settle(w);
	assert_answer(&held, ST_OK);
	core_listen(core_at(w, 2), &listener);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	lock(w, 3, "x", 8, EX, &waits);
	settle(w);
	fall_behind(w, 600);
	pass(w, 1000);
	assert_waits(&waits);
	assert_int_equal(times, 1);
}

int main(void)
{
#define AT(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
	const struct CMUnitTest tests[] = {
		AT(own_snapshot_given_up_too_late_counts),
		AT(node_that_loads_a_snapshot_keeps_its_session),
		AT(node_that_was_away_opens_a_session_when_it_has_caught_up),
		AT(node_that_loads_a_snapshot_can_end),
		AT(snapshot_that_is_being_sent_is_not_replaced),
		AT(own_snapshot_that_does_not_fit_is_taken_later),
		AT(leaders_snapshot_that_does_not_fit_comes_later),
		AT(who_waits_since_a_snapshot_is_noticed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
