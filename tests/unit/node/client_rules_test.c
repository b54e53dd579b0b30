/*
 * client_rules_test.c - what a server lets a client mount do, and what a client costs the others.
 *
 * The test plays the client. The simulator runs real ones: tests/sim/mounts.c.
 */
#include "tests/unit/node/client_fixture.h"

#include "include/coordfs/cache/ephemeral.h"

#include "core/queues/queues.h"

/* --- what a client may send ----------------------------------------------------------------- */

static void frames_of_members_end_the_link(void **state)
{
	struct world *w = *state;
	Wire__Raft raft = WIRE__RAFT__INIT;
	Wire__MemberChange change = WIRE__MEMBER_CHANGE__INIT;
	Wire__KeepAliveAck ack = WIRE__KEEP_ALIVE_ACK__INIT;
	Wire__CacheGrant grant = WIRE__CACHE_GRANT__INIT;
	Wire__Routed nested = WIRE__ROUTED__INIT;
	const Wire__Frame *frames[] = {WIRE_FRAME(RAFT, raft, &raft),
		WIRE_FRAME(MEMBER_CHANGE, member_change, &change),
		WIRE_FRAME(KEEP_ALIVE_ACK, keep_alive_ack, &ack),
		WIRE_FRAME(CACHE_GRANT, cache_grant, &grant), WIRE_FRAME(ROUTED, routed, &nested)};
	uint64_t term = raft_term(node_raft(node_at(w, 2)));

	raft.kind = RAFT_APPEND_REQ;
	raft.term = term + 10;
	change.op = WIRE__MEMBER_CHANGE__OP__REMOVE;
	change.id = 3;
	ack.session = grant.epoch = grant.number = 1;
	for (size_t i = 0; i < ARRAY_SIZE(frames); i++) {
		for (uint64_t to = 1; to <= 2; to++) {
			connect_client(w);
			route(w, to, frames[i]);
			assert_non_null(client_end.closed);
		}
	}
	connect_client(w);
	send_frame(w, frames[0]);
	assert_non_null(client_end.closed);
	assert_int_equal(raft_term(node_raft(node_at(w, 2))), term);
	assert_int_equal(node_members(node_at(w, 1))->n, 3);
}

static void garbage_and_a_missing_hello_end_the_link(void **state)
{
	struct world *w = *state;
	Wire__Fetch fetch = WIRE__FETCH__INIT;

	send_bytes(w, "\xff\xff\xff", 3);
	assert_non_null(client_end.closed);
	link_up(w);
	send_frame(w, WIRE_FRAME(FETCH, fetch, &fetch));
	assert_non_null(client_end.closed);
}

static void a_false_index_ends_the_link(void **state)
{
	struct world *w = *state;
	Wire__CacheHeld held = WIRE__CACHE_HELD__INIT;

	held.epoch = held.number = 1;
	held.index = state_index(node_state(node_at(w, 2)));
	route(w, 1, WIRE_FRAME(CACHE_HELD, cache_held, &held));
	assert_null(client_end.closed);
	held.index += 1000;
	route(w, 1, WIRE_FRAME(CACHE_HELD, cache_held, &held));
	assert_non_null(client_end.closed);
}

static void a_client_cannot_have_the_number_of_a_member(void **state)
{
	node_client_up(node_at(*state, 2), 3, 0);
	assert_non_null(client_end.closed);
}

static void a_client_acts_for_no_other_session(void **state)
{
	struct world *w = *state;
	const struct session *other = session_of(w, 3);
	const uint64_t incarnation = other->incarnation;
	Wire__LockAcquire acquire = WIRE__LOCK_ACQUIRE__INIT;
	Wire__SessionEnd end = WIRE__SESSION_END__INIT;

	open_session(w, CLIENT, false);
	assert_null(session_of(w, CLIENT));
	open_session(w, CLIENT + 1, true);
	assert_null(session_of(w, CLIENT + 1));
	open_session(w, 3, true);
	open_session(w, 3, false);
	end.session = other->id;
	end.incarnation = incarnation;
	propose(w, NULL, WIRE_COMMAND(SESSION_END, session_end, &end));
	assert_int_equal(session_of(w, 3)->incarnation, incarnation);

	acquire.name = wire_name("l", 1);
	acquire.owner = 1;
	propose(w, other, WIRE_COMMAND(LOCK_ACQUIRE, lock_acquire, &acquire));
	assert_int_equal(holder_node(w, 1, "l"), 0);
	open_session(w, CLIENT, true);
	propose(w, session_of(w, CLIENT), WIRE_COMMAND(LOCK_ACQUIRE, lock_acquire, &acquire));
	assert_int_equal(holder_node(w, 1, "l"), CLIENT);
}

static void a_client_keeps_no_other_session_alive(void **state)
{
	struct world *w = *state;
	Wire__KeepAlive ka = WIRE__KEEP_ALIVE__INIT;

	ka.session = session_of(w, 3)->id;
	ka.incarnation = session_of(w, 3)->incarnation;
	crash(w, 3);
	for (unsigned ms = 0; ms < 2 * TTL_MS; ms += 500) {
		route(w, 1, WIRE_FRAME(KEEP_ALIVE, keep_alive, &ka));
		pass(w, 500);
	}
	assert_null(session_of(w, 3));
}

static void a_client_hands_over_no_lock_of_another(void **state)
{
	struct world *w = *state;
	Wire__LockHandoff handoff = WIRE__LOCK_HANDOFF__INIT;
	Wire__LockNext next = WIRE__LOCK_NEXT__INIT;
	struct ask holds, waits;

	open_session(w, CLIENT, true);
	lock(w, 1, "l", 1, EX, &holds);
	a_while(w);
	lock(w, 3, "l", 2, EX, &waits);
	a_while(w);
	next.incarnation = session_of(w, 3)->incarnation;
	next.seq = state_claim(node_state(node_at(w, 3)), session_of(w, 3)->id, 2)->seq;
	next.token = holds.token + 1;
	handoff.owner = 2;
	handoff.next = &next;
	route(w, 3, WIRE_FRAME(LOCK_HANDOFF, lock_handoff, &handoff));
	a_while(w);
	assert_waits(&waits);
	unlock(w, 1, "l", 1);
	a_while(w);
	assert_answer(&waits, ST_OK);
}

/* --- what a client costs -------------------------------------------------------------------- */

static void a_client_begins_no_view_and_leaves_nothing(void **state)
{
	struct world *w = *state;
	const struct state *st = node_state(node_at(w, 1));
	uint64_t epoch = state_epoch(st);

	open_session(w, CLIENT, true);
	assert_int_equal(state_n_clients(st), 1);
	pass(w, 2 * TTL_MS);
	assert_int_equal(state_n_sessions(st), 3);
	assert_int_equal(state_member_max(st), 3);
	assert_int_equal(state_epoch(st), epoch);
}

static void messages_cost_an_idle_client_nothing(void **state)
{
	struct world *w = *state;

	push(w, 1, "the first one makes the queue");
	client_end.frames = 0;
	for (unsigned i = 0; i < 20; i++) {
		struct one o;

		push(w, 1, "job");
		pop(w, 3, &o);
		a_while(w);
		ack(w, 3, &o);
	}
	assert_int_equal(client_end.frames, 0);
}

static void a_client_does_not_wait_for_the_disk_of_its_server(void **state)
{
	struct world *w = *state;
	struct node *server = node_at(w, 2);

	push(w, 1, "job");
	a_while(w);
	(void)core_snapshot_take(node_core(server));
	flush(w, 2);
	node_snap_written(server, SIZE_MAX / 2);
	client_end.snapshots = 0;
	connect_client(w);
	assert_int_equal(client_end.snapshots, 1);
	assert_int_equal(raft_snapshot_index(node_raft(server)), 0);
	node_snap_written(server, 0);
	a_while(w);
	assert_true(raft_snapshot_index(node_raft(server)) > 0);
}

static void a_client_that_does_not_read_is_cut_off(void **state)
{
	struct world *w = *state;
	char value[CORE_LOCK_VALUE_MAX] = {0};
	struct ask holds, set;

	memset(value, 'x', sizeof value - 1);
	client_end.queued = SIZE_MAX;
	lock(w, 1, "l", 1, EX, &holds);
	a_while(w);
	for (size_t bytes = 0; bytes < (16u << 20) && client_end.closed == NULL;
		bytes += sizeof value) {
		set_value(w, 1, "l", 1, value, &set);
		settle(w);
	}
	assert_non_null(client_end.closed);
}

/* The client says that it uses `queue` and vanishes. Then a view begins, in which the owner must
 * learn anew what is in flight. Returns how long a reader of Q waits. */
static unsigned waits_after_a_client_vanished(struct world *w, uint64_t queue)
{
	Wire__SessionUse use = WIRE__SESSION_USE__INIT;
	unsigned ms = 0;
	struct one o;

	open_session(w, CLIENT, true);
	use.kind = USE_QUEUE;
	use.key = queue;
	propose(w, session_of(w, CLIENT), WIRE_COMMAND(SESSION_USE, session_use, &use));
	crash(w, 3);
	restart(w, 3);
	(void)settled_leader(w);
	pop(w, 1, &o);
	for (; o.answers == 0 && ms < 2 * TTL_MS; ms += 50) {
		pass(w, 50);
	}
	assert_has(w, 1, &o, "job", 1);
	return ms;
}

static void a_vanished_client_delays_no_queue_that_it_did_not_use(void **state)
{
	struct world *w = *state;

	push(w, 1, "job");
	assert_in_range(waits_after_a_client_vanished(w, serial(w, 1) + 1), 0, 300);
}

static void a_queue_waits_for_a_vanished_client_that_used_it(void **state)
{
	struct world *w = *state;

	push(w, 1, "job");
	assert_in_range(waits_after_a_client_vanished(w, serial(w, 1)), TTL_MS / 2, TTL_MS + 500);
}

/* --- reconnecting --------------------------------------------------------------------------- */

static bool resumes(struct world *w, uint64_t index, uint64_t incarnation)
{
	client_end.snapshots = client_end.resumed = 0;
	connect_with(w, index, incarnation);
	assert_int_not_equal(client_end.snapshots > 0, client_end.resumed > 0);
	return client_end.resumed > 0;
}

/* Returns the index of the opening, which is also the incarnation. */
static uint64_t open_own_session(struct world *w)
{
	open_session(w, CLIENT, true);
	a_while(w);
	return session_of(w, CLIENT)->incarnation;
}

static void a_client_resumes_also_after_its_session_has_ended(void **state)
{
	struct world *w = *state;
	uint64_t opened = open_own_session(w);

	push(w, 1, "job");
	assert_true(resumes(w, opened, opened));
	node_client_down(node_at(w, 2), CLIENT);
	pass(w, 2 * TTL_MS);
	assert_null(session_of(w, CLIENT));
	assert_true(resumes(w, opened, opened));
}

/* As after a restore from a backup. */
static void a_client_of_another_log_gets_a_snapshot(void **state)
{
	struct world *w = *state;
	uint64_t opened = open_own_session(w);

	assert_false(resumes(w, opened, opened - 1));
	assert_false(resumes(w, opened + 1000, opened));
}

static void a_client_that_has_missed_too_much_gets_a_snapshot(void **state)
{
	struct world *w = *state;
	uint64_t opened = open_own_session(w), index = 0;
	char value[4000] = "";
	struct ask ask;

	memset(value, 'v', sizeof value - 1);
	node_client_down(node_at(w, 2), CLIENT);
	lock(w, 1, "x", 7, EX, &ask);
	settle(w);
	for (int i = 0; i < 1100; i++) { /* more than the history has room for */
		index = state_index(node_state(node_at(w, 2)));
		set_value(w, 1, "x", 7, value, &ask);
		settle(w);
		assert_answer(&ask, ST_OK);
	}
	assert_false(resumes(w, opened, opened));
	assert_false(resumes(w, index - 100, opened)); /* a snapshot is smaller */
	assert_true(resumes(w, index, opened));
}

static uint64_t owner_of_q(struct world *w)
{
	return queue_owner(node_at(w, 1), serial(w, 1));
}

static void wants(struct world *w, uint64_t pop)
{
	Wire__QueueWant want = WIRE__QUEUE_WANT__INIT;

	want.epoch = state_epoch(node_state(node_at(w, 1)));
	want.queue = serial(w, 1);
	want.pop = pop;
	route(w, owner_of_q(w), WIRE_FRAME(QUEUE_WANT, queue_want, &want));
}

/* The client's only pop is its last one, and has the message `id`, or waits. */
static void lists(struct world *w, uint64_t number, uint64_t id, uint64_t asked_ms)
{
	Wire__QueueHeld held = WIRE__QUEUE_HELD__INIT;
	Wire__QueueHeldPop pop = WIRE__QUEUE_HELD_POP__INIT, *pops = &pop;

	pop.queue = serial(w, 1);
	pop.pop = held.last_pop = number;
	pop.id = id;
	pop.attempt = id != 0;
	held.epoch = state_epoch(node_state(node_at(w, 1)));
	held.serial = ++client_end.seq;
	held.pops = &pops;
	held.n_pops = 1;
	held.tells_asked = true;
	held.asked_ms = asked_ms;
	route(w, owner_of_q(w), WIRE_FRAME(QUEUE_HELD, queue_held, &held));
}

/* The client gives its message back, and that frame is lost with the link. */
static void a_late_list_from_the_old_link_lets_no_message_pass_a_returned_one(void **state)
{
	struct world *w = *state;
	uint64_t first;

	push(w, 1, "first");
	push(w, 1, "second");
	(void)open_own_session(w);
	lists(w, 1, 0, 0);
	a_while(w);
	first = client_end.given;
	assert_int_not_equal(first, 0);
	connect_client(w);
	lists(w, 1, first, 0);
	wants(w, 2);
	a_while(w);
	assert_int_equal(client_end.given, first);
	client_end.given = 0;
	lists(w, 2, 0, client_end.asked_ms);
	a_while(w);
	assert_int_equal(client_end.given, first);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(frames_of_members_end_the_link),
		TEST(garbage_and_a_missing_hello_end_the_link),
		TEST(a_false_index_ends_the_link),
		TEST(a_client_cannot_have_the_number_of_a_member),
		TEST(a_client_acts_for_no_other_session),
		TEST(a_client_keeps_no_other_session_alive),
		TEST(a_client_hands_over_no_lock_of_another),
		TEST(a_client_begins_no_view_and_leaves_nothing),
		TEST(messages_cost_an_idle_client_nothing),
		TEST(a_client_does_not_wait_for_the_disk_of_its_server),
		TEST(a_client_that_does_not_read_is_cut_off),
		TEST(a_vanished_client_delays_no_queue_that_it_did_not_use),
		TEST(a_queue_waits_for_a_vanished_client_that_used_it),
		TEST(a_client_resumes_also_after_its_session_has_ended),
		TEST(a_client_of_another_log_gets_a_snapshot),
		TEST(a_client_that_has_missed_too_much_gets_a_snapshot),
		TEST(a_late_list_from_the_old_link_lets_no_message_pass_a_returned_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
