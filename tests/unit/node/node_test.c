/*
 * node_test.c - one node of a cluster: its session and lease, its commands, and the operations of
 * its front-ends, as core/node/node.h and coordfs/core.h describe them.
 */
#include "tests/unit/node/node_fixture.h"

#include "core/wire.h"

static int setup(void **state)
{
	*state = world_new_with(3, false);
	elect(*state, 1);
	return 0;
}

static int setup_alone(void **state)
{
	*state = world_new(1);
	(void)settled_leader(*state);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static uint64_t lease_left(struct world *w, uint64_t id)
{
	uint64_t end = node_lease_end(node_at(w, id));

	return end > w->now ? end - w->now : 0;
}

/* Take a lock that no other owner holds. */
static void lock_now(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how)
{
	struct ask ask;

	lock(w, id, name, owner, how, &ask);
	settle(w);
	assert_answer(&ask, ST_OK);
}

/* --- the lease --------------------------------------------------------------------------- */

/* The lease counts from the sending of the keep-alive, however long the answer takes. */
static void lease_runs_from_the_sending(void **state)
{
	struct world *w = *state;
	uint64_t sent;

	keep(w, 2, 1, WIRE__FRAME__BODY_KEEP_ALIVE);
	while (n_kept(w, 2, 1) == 0) {
		pass(w, 5);
	}
	sent = w->now;
	pass(w, 400); /* too short for the next keep-alive */
	assert_int_equal(n_kept(w, 2, 1), 1);
	assert_true(node_lease_end(node_at(w, 2)) < sent + TTL_MS - MARGIN_MS);
	(void)release(w, 2, 1);
	settle(w);
	assert_int_equal(node_lease_end(node_at(w, 2)), sent + TTL_MS - MARGIN_MS);
	assert_true(w->boxes[2].journal.lease.guard_ms > sent + TTL_MS - MARGIN_MS);
	assert_true(w->boxes[2].journal.lease.guard_ms <= sent + TTL_MS - MARGIN_MS * 9 / 10);
}

static void lease_is_over_before_the_others_are_granted(void **state)
{
	struct world *w = *state;
	struct ask other;

	lock_now(w, 2, "x", 7, EX);
	lock(w, 3, "x", 8, EX, &other);
	isolate(w, 2);
	while (other.answers == 0) {
		assert_int_equal(w->boxes[2].lost, w->boxes[2].lost > 0);
		pass(w, 5);
	}
	assert_answer(&other, ST_OK);
	assert_int_equal(w->boxes[2].lost, 1);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_FREE);
}

/* An HTTP client has one owner for each lock. If the node still counted the released claim, it
 * would tell the client that it holds a lock that the log is about to grant to another one. */
static void a_released_lock_is_not_held_before_the_log_says_so(void **state)
{
	struct world *w = *state;
	struct ask again;

	lock_now(w, 2, "x", 7, EX);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	unlock(w, 2, "x", 7);
	settle(w);
	assert_int_equal(holder_node(w, 2, "x"), 2);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_FREE);
	lock(w, 2, "x", 7, EX, &again);
	(void)release(w, 2, 1);
	settle(w);
	assert_answer(&again, ST_OK);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_EXCLUSIVE);
}

static void an_interrupted_lock_is_not_held_when_its_grant_comes(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock_now(w, 3, "x", 8, EX);
	lock(w, 2, "x", 7, EX, &ask);
	settle(w);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	interrupt(w, 2, &ask);
	unlock(w, 3, "x", 8);
	settle(w);
	assert_int_equal(holder_node(w, 2, "x"), 2);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_FREE);
	(void)release(w, 2, 1);
	settle(w);
	assert_lock(w, "x", 0, 0);
}

static void end_of_the_lease_is_noticed_with_the_time(void **state)
{
	struct world *w = *state;

	lock_now(w, 2, "x", 7, EX);
	sleep_ms(w, lease_left(w, 2) - 1);
	notice(w, 2);
	assert_int_equal(w->boxes[2].lost, 0);
	sleep_ms(w, 1);
	notice(w, 2);
	assert_int_equal(w->boxes[2].lost, 1);
	assert_int_equal(core_lock_held(core_at(w, 2), 7, NULL), CORE_FREE);
}

/* The node applies the grant in the same turn in which it notices that its lease has ended. */
static void grant_after_the_end_of_the_lease_is_not_delivered(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock_now(w, 3, "x", 8, EX);
	lock(w, 2, "x", 7, EX, &ask);
	settle(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	unlock(w, 3, "x", 8);
	settle(w);
	assert_int_equal(holder_node(w, 1, "x"), 2);
	assert_true(release(w, 1, 2) > 0);
	notice(w, 2);
	hand_over(w, 2);
	sleep_ms(w, lease_left(w, 2));
	notice(w, 2);
	flush(w, 2);
	assert_waits(&ask);
	assert_int_equal(node_session(node_at(w, 2)), 0);
	(void)settled_leader(w);
	pass(w, 2 * TTL_MS);
	assert_answer(&ask, ST_OK);
	assert_lock(w, "x", 1, 0);
}

static void loss_of_the_session_queues_waiters_again_and_fails_values(void **state)
{
	struct world *w = *state;
	struct ask wait, value, idle;

	lock_now(w, 3, "x", 8, EX);
	lock_now(w, 2, "v", 5, EX);
	lock(w, 2, "x", 7, EX, &wait);
	settle(w);
	isolate(w, 2);
	lock(w, 2, "y", 9, EX_NB, &idle);
	pass(w, TTL_MS - CORE_NAME_TIMEO_MS);
	set_value(w, 2, "v", 5, "hello", &value); /* times out only after the session is lost */
	pass(w, 2 * TTL_MS);
	assert_waits(&wait);
	assert_waits(&idle);
	assert_answer(&value, ST_LOST);
	assert_int_equal(holder_node(w, 1, "v"), 0);
	heal(w);
	(void)settled_leader(w);
	pass(w, 100);
	assert_answer(&idle, ST_OK);
	assert_waits(&wait);
	assert_lock(w, "x", 1, 1);
	unlock(w, 3, "x", 8);
	pass(w, 100);
	assert_answer(&wait, ST_OK);
	assert_int_equal(holder_node(w, 1, "x"), 2);
}

/* --- the session ------------------------------------------------------------------------- */

static void delayed_session_open_has_no_effect(void **state)
{
	struct world *w = *state;
	uint64_t session;

	isolate(w, 2);
	pass(w, 2 * TTL_MS);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	heal(w);
	while (n_kept(w, 2, 1) == 0) {
		pass(w, 5);
	}
	give_copies(w, 2, 1); /* this opens a session; the kept frame is the delayed copy */
	settle(w);
	session = node_session(node_at(w, 2));
	assert_int_not_equal(session, 0);
	pass(w, 1000);
	lock(w, 2, "x", 7, EX, &(struct ask){0});
	give_copies(w, 2, 1);
	settle(w);
	assert_int_equal(holder_node(w, 1, "x"), 2);
	give_copies(w, 2, 1);
	settle(w);
	pass(w, 1000);
	assert_int_equal(node_session(node_at(w, 2)), session);
	assert_int_equal(holder_node(w, 1, "x"), 2);
}

static void restart_within_the_ttl_takes_the_session_up_and_reports_orphans(void **state)
{
	struct world *w = *state;
	uint64_t session = node_session(node_at(w, 2));
	struct ask wait, other;

	lock_now(w, 2, "x", 7, EX);
	lock_now(w, 3, "y", 8, EX);
	lock(w, 2, "y", 9, EX, &wait);
	settle(w);
	lock(w, 3, "x", 5, EX, &other);
	settle(w);
	crash(w, 2);
	restart(w, 2);
	while (w->boxes[2].orphans == 0) {
		pass(w, 5);
	}
	pass(w, MARGIN_MS - 10);
	assert_waits(&other); /* the holder of x has time to end */
	(void)settled_leader(w);
	assert_int_equal(node_session(node_at(w, 2)), session);
	assert_int_equal(w->boxes[2].orphans, 1);
	settle(w);
	assert_answer(&other, ST_OK);
	assert_lock(w, "x", 1, 0);
	assert_lock(w, "y", 1, 0);
}

/* If a second process runs on a copy of the directory, the first one has lost its locks. */
static void session_taken_up_by_another_process_is_lost(void **state)
{
	struct world *w = *state;
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__Propose propose = WIRE__PROPOSE__INIT;
	Wire__Frame frame = WIRE__FRAME__INIT;
	uint8_t packed[256];
	ProtobufCBinaryData data = {.data = packed};
	struct wire_buf out = {0};

	lock_now(w, 2, "x", 7, EX);
	open.node = 2;
	open.nonce = 12345;
	open.ttl_ms = TTL_MS;
	open.resume = true;
	open.replaces = state_session_of_node(node_state(node_at(w, 1)), 2)->incarnation;
	open.uuid = (ProtobufCBinaryData){.data = w->boxes[2].uuid, .len = 16};
	command.format = WIRE_FORMAT;
	command.op_case = WIRE__COMMAND__OP_SESSION_OPEN;
	command.session_open = &open;
	data.len = wire__command__pack(&command, packed);
	propose.n_commands = 1;
	propose.commands = &data;
	frame.body_case = WIRE__FRAME__BODY_PROPOSE;
	frame.propose = &propose;
	wire_encode_frame(&frame, &out);
	node_frame(node_at(w, 1), 2, out.data + WIRE_FRAME_HEADER_BYTES,
		out.len - WIRE_FRAME_HEADER_BYTES);
	wire_buf_fini(&out);
	settle(w);
	assert_int_equal(holder_node(w, 1, "x"), 0);
	assert_int_equal(w->boxes[2].lost, 1);
}

/* --- giving up --------------------------------------------------------------------------- */

static void interrupt_before_the_grant_leaves_no_waiter(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock_now(w, 3, "x", 8, EX);
	lock(w, 2, "x", 7, EX, &ask);
	settle(w);
	assert_lock(w, "x", 1, 1);
	interrupt(w, 2, &ask);
	settle(w);
	assert_lock(w, "x", 1, 0);
	unlock(w, 3, "x", 8);
	settle(w);
	assert_lock(w, "x", 0, 0);
}

static void interrupt_after_the_grant_leaves_no_holder(void **state)
{
	struct world *w = *state;
	struct ask ask, other;

	lock_now(w, 3, "x", 8, EX);
	lock(w, 2, "x", 7, EX, &ask);
	settle(w);
	lock(w, 1, "x", 9, EX, &other);
	settle(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	unlock(w, 3, "x", 8);
	settle(w);
	assert_int_equal(holder_node(w, 1, "x"), 2); /* node 2 does not know it yet */
	interrupt(w, 2, &ask);
	(void)release(w, 1, 2);
	settle(w);
	assert_answer(&other, ST_OK);
	assert_answer(&ask, ST_CANCELLED);
	assert_lock(w, "x", 1, 0);
}

/* The acquire is in the leader's log, but not committed yet. */
static void interrupt_between_grant_and_answer_leaves_no_holder(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock(w, 1, "x", 7, EX, &ask);
	isolate(w, 1);
	settle(w);
	interrupt(w, 1, &ask);
	heal(w);
	pass(w, 2000);
	assert_answer(&ask, ST_CANCELLED);
	assert_lock(w, "x", 0, 0);
}

static void interrupt_of_what_was_never_sent_leaves_nothing(void **state)
{
	struct world *w = *state;
	struct ask ask;

	isolate(w, 2);
	pass(w, 2 * TTL_MS);
	lock(w, 2, "x", 7, EX, &ask);
	pass(w, 100);
	interrupt(w, 2, &ask);
	heal(w);
	(void)settled_leader(w);
	pass(w, 1000);
	assert_lock(w, "x", 0, 0);
}

static void timeout_cancels(void **state)
{
	struct world *w = *state;
	struct ask ask;

	lock(w, 2, "x", 7, EX_NB, &ask);
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	lose(w, 2, 1);
	while (ask.answers == 0) { /* keep-alives go on: the session lives */
		pass(w, 100);
	}
	assert_answer(&ask, ST_TIMEOUT);
	(void)release(w, 2, 1);
	pass(w, 2000);
	assert_answer(&ask, ST_TIMEOUT);
	assert_lock(w, "x", 0, 0);
}

static void second_request_of_an_owner_is_busy(void **state)
{
	struct world *w = *state;
	struct ask first, second, third;

	lock_now(w, 3, "x", 8, EX);
	lock(w, 2, "x", 7, EX, &first);
	lock(w, 2, "x", 7, EX, &second);
	settle(w);
	assert_waits(&first);
	assert_answer(&second, ST_BUSY);
	interrupt(w, 2, &first);
	lock(w, 2, "x", 7, EX, &third);
	unlock(w, 3, "x", 8);
	settle(w);
	assert_answer(&third, ST_OK);
	assert_lock(w, "x", 1, 0);
}

/* --- snapshots --------------------------------------------------------------------------- */

static void churn(struct world *w, uint64_t id, unsigned times)
{
	for (unsigned i = 0; i < times; i++) {
		lock_now(w, id, "churn", 1000000 + i, EX);
		unlock(w, id, "churn", 1000000 + i);
	}
	pass(w, 500);
}

static int setup_small_log(void **state)
{
	*state = world_new_small_log();
	elect(*state, 1);
	return 0;
}

/* Node 2's commands are applied while it hears nothing: it learns the results from a snapshot. */
static void restore_from_a_snapshot_settles_what_is_under_way(void **state)
{
	struct world *w = *state;
	uint64_t session = node_session(node_at(w, 2));
	struct ask granted, waits, busy, was_waiting, value, refused;

	lock_now(w, 3, "held", 5, EX);
	lock_now(w, 3, "old", 4, EX);
	lock_now(w, 2, "v", 20, EX);
	lock(w, 2, "old", 10, EX, &was_waiting);
	settle(w);
	keep(w, 1, 2, WIRE__FRAME__BODY_RAFT);
	keep(w, 3, 2, WIRE__FRAME__BODY_RAFT);
	lock(w, 2, "free", 11, EX, &granted);
	lock(w, 2, "held", 12, EX, &waits);
	lock(w, 2, "held", 13, EX_NB, &busy);
	set_value(w, 2, "v", 20, "hello", &value);
	set_value(w, 2, "free", 21, "mine", &refused);
	settle(w);
	unlock(w, 3, "old", 4);
	lose(w, 1, 2);
	for (unsigned i = 0; i < 10; i++) {
		churn(w, 3, 60);
		lose(w, 1, 2);
		lose(w, 3, 2);
		if (i == 3) { /* enough: node 2 must not lose its session meanwhile */
			break;
		}
	}
	assert_waits(&granted);
	(void)release(w, 1, 2);
	(void)release(w, 3, 2);
	pass(w, 3000);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 2))) > 100);
	assert_int_equal(node_session(node_at(w, 2)), session);
	assert_answer(&granted, ST_OK);
	assert_answer(&was_waiting, ST_OK);
	assert_answer(&busy, ST_BUSY);
	assert_answer(&value, ST_OK);
	assert_answer(&refused, ST_DENIED);
	assert_waits(&waits);
	unlock(w, 3, "held", 5);
	pass(w, 100);
	assert_answer(&waits, ST_OK);
}

static void restart_from_an_own_snapshot_knows_the_locks(void **state)
{
	struct world *w = *state;

	lock_now(w, 3, "x", 5, EX);
	churn(w, 3, 300);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 2))) > 0);
	crash(w, 2);
	restart(w, 2);
	(void)settled_leader(w);
	pass(w, 100);
	assert_lock(w, "x", 1, 0);
}

/* --- the end ----------------------------------------------------------------------------- */

static void shutdown_closes_the_session_and_hands_over(void **state)
{
	struct world *w = *state;
	struct ask waits, other, late;
	uint64_t began = w->now;

	lock_now(w, 1, "x", 7, EX);
	lock_now(w, 3, "y", 8, EX);
	lock(w, 1, "y", 9, EX, &waits);
	lock(w, 2, "x", 5, EX, &other);
	settle(w);
	notice(w, 1);
	node_shutdown(node_at(w, 1), 3000);
	flush(w, 1);
	assert_answer(&waits, ST_SHUTDOWN);
	lock(w, 1, "z", 11, EX, &late);
	settle(w);
	assert_answer(&late, ST_SHUTDOWN);
	pass(w, MARGIN_MS - 10);
	assert_waits(&other); /* the holder of x has time to end */
	while (!w->boxes[1].stopped) {
		pass(w, 5);
	}
	assert_true(w->now - began < 500 + MARGIN_MS);
	assert_answer(&other, ST_OK);
	pass(w, 200);
	assert_int_not_equal(leader_of(w), 0);
	assert_int_not_equal(leader_of(w), 1);
	assert_null(state_session_of_node(node_state(node_at(w, 2)), 1));
}

static void assert_stops_late(struct world *w)
{
	notice(w, 1);
	node_shutdown(node_at(w, 1), 3000);
	flush(w, 1);
	pass(w, 2900);
	assert_false(w->boxes[1].stopped);
	pass(w, 200);
	assert_true(w->boxes[1].stopped);
}

static void shutdown_without_a_majority_ends_in_time(void **state)
{
	struct world *w = *state;

	lock_now(w, 1, "x", 7, EX);
	crash(w, 2);
	crash(w, 3);
	assert_stops_late(w);
}

static void shutdown_during_an_election_ends_in_time(void **state)
{
	struct world *w = *state;

	lock_now(w, 1, "x", 7, EX);
	crash(w, 2);
	crash(w, 3);
	pass(w, 2000);
	assert_stops_late(w);
}

static void last_node_stops_at_once(void **state)
{
	struct world *w = *state;

	lock_now(w, 1, "x", 7, EX);
	node_shutdown(node_at(w, 1), 3000);
	pass(w, 100);
	assert_true(w->boxes[1].stopped);
}

/* --- limits ------------------------------------------------------------------------------ */

static void ten_thousand_waiters_are_granted_in_order(void **state)
{
	struct world *w = *state;
	unsigned n = 10000;
	struct ask *asks = xcalloc(n, sizeof *asks);

	lock_now(w, 3, "x", 1, EX);
	notice(w, 2);
	for (unsigned i = 0; i < n; i++) {
		lock(w, 2, "x", 100 + i, EX, &asks[i]);
	}
	settle(w);
	for (unsigned i = 0; i < n; i += 2) {
		interrupt(w, 2, &asks[i]);
	}
	unlock(w, 3, "x", 1);
	for (unsigned i = 1; i < n; i += 2) {
		settle(w);
		assert_answer(&asks[i], ST_OK);
		assert_true(i + 2 >= n || asks[i + 2].answers == 0);
		unlock(w, 2, "x", 100 + i);
	}
	settle(w);
	assert_lock(w, "x", 0, 0);
	free(asks);
}

int main(void)
{
#define AT(test, up) cmocka_unit_test_setup_teardown(test, up, teardown)
	const struct CMUnitTest tests[] = {
		AT(lease_runs_from_the_sending, setup),
		AT(lease_is_over_before_the_others_are_granted, setup),
		AT(a_released_lock_is_not_held_before_the_log_says_so, setup),
		AT(an_interrupted_lock_is_not_held_when_its_grant_comes, setup),
		AT(end_of_the_lease_is_noticed_with_the_time, setup),
		AT(grant_after_the_end_of_the_lease_is_not_delivered, setup),
		AT(loss_of_the_session_queues_waiters_again_and_fails_values, setup),
		AT(delayed_session_open_has_no_effect, setup),
		AT(restart_within_the_ttl_takes_the_session_up_and_reports_orphans, setup),
		AT(session_taken_up_by_another_process_is_lost, setup),
		AT(interrupt_before_the_grant_leaves_no_waiter, setup),
		AT(interrupt_after_the_grant_leaves_no_holder, setup),
		AT(interrupt_between_grant_and_answer_leaves_no_holder, setup),
		AT(interrupt_of_what_was_never_sent_leaves_nothing, setup),
		AT(timeout_cancels, setup),
		AT(second_request_of_an_owner_is_busy, setup),
		AT(restore_from_a_snapshot_settles_what_is_under_way, setup_small_log),
		AT(restart_from_an_own_snapshot_knows_the_locks, setup_small_log),
		AT(shutdown_closes_the_session_and_hands_over, setup),
		AT(shutdown_without_a_majority_ends_in_time, setup),
		AT(shutdown_during_an_election_ends_in_time, setup),
		AT(last_node_stops_at_once, setup_alone),
		AT(ten_thousand_waiters_are_granted_in_order, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
