/*
 * client_overload_test.c - when a client looks for another server, and what a server spares itself
 * with many clients.
 */
#include "tests/unit/node/node_fixture.h"

#include "core/base/base.h"
#include "core/clients/internal.h"

#define SERVER 2u
#define CLIENT 4u
#define OTHER 5u
#define ANSWERS WIRE__FRAME__BODY_ROUTED
#define TICK_MS 25u

static struct ask held;

static int setup(void **state)
{
	struct world *w = *state = world_new(3);

	elect(w, 1);
	start_client(w, CLIENT, SERVER);
	pass(w, TTL_MS);
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void hold_lock(struct world *w, uint64_t id)
{
	lock(w, id, "a", 1, EX, &held);
	pass(w, TTL_MS / 2);
	assert_answer(&held, ST_OK);
}

/* --- the choice of the server --------------------------------------------------------------- */

static void await_search(struct world *w)
{
	while (!w->boxes[CLIENT].seeks) {
		assert_true(node_lives(node_at(w, CLIENT)));
		pass(w, TICK_MS);
	}
}

static uint64_t lease_left_ms(struct world *w)
{
	assert_true(node_lives(node_at(w, CLIENT)));
	return node_lease_end(node_at(w, CLIENT)) - w->now;
}

/* Keep-alives and their answers each wait for up to so long. */
static void move_frames_after(struct world *w, uint64_t ms)
{
	keep(w, SERVER, CLIENT, ANSWERS);
	keep(w, CLIENT, SERVER, ANSWERS);
	pass(w, ms);
	(void)release(w, SERVER, CLIENT);
	(void)release(w, CLIENT, SERVER);
	settle(w); /* the server answers at its next tick */
}

static void a_client_stays_with_a_server_that_answers_late(void **state)
{
	struct world *w = *state;

	hold_lock(w, CLIENT);
	move_frames_after(w, TTL_MS / 10);
	move_frames_after(w, TTL_MS / 10);
	for (int i = 0; i < 10; i++) {
		move_frames_after(w, TTL_MS / 4);
		assert_false(w->boxes[CLIENT].seeks);
	}
	assert_int_equal(w->boxes[CLIENT].lost, 0);
}

static void a_client_looks_for_another_server_before_late_answers_end_its_lease(void **state)
{
	struct world *w = *state;

	hold_lock(w, CLIENT);
	move_frames_after(w, TTL_MS / 10);
	move_frames_after(w, TTL_MS / 10);
	move_frames_after(w, TTL_MS * 45 / 100);
	keep(w, SERVER, CLIENT, ANSWERS);
	pass(w, TICK_MS);
	assert_false(w->boxes[CLIENT].seeks);
	await_search(w);
	assert_in_range(lease_left_ms(w), TTL_MS / 5, TTL_MS);
}

static void an_election_does_not_count_against_the_server(void **state)
{
	struct world *w = *state;

	hold_lock(w, CLIENT);
	keep(w, SERVER, CLIENT, ANSWERS);
	pass(w, TTL_MS / 10);
	crash(w, 1);
	(void)settled_leader(w);
	pass(w, TTL_MS * 3 / 10);
	assert_false(w->boxes[CLIENT].seeks);
	await_search(w);
}

/* The fixture fails if the client ends its link. */
static void a_client_keeps_its_link_and_stops_looking_at_an_answer(void **state)
{
	struct world *w = *state;

	keep(w, SERVER, CLIENT, ANSWERS);
	await_search(w);
	pass(w, lease_left_ms(w) - TICK_MS);
	assert_true(w->boxes[CLIENT].seeks);
	(void)release(w, SERVER, CLIENT);
	settle(w);
	pass(w, 4 * TICK_MS);
	assert_false(w->boxes[CLIENT].seeks);
	pass(w, TTL_MS);
	assert_int_equal(w->boxes[CLIENT].lost, 0);
}

static void a_holder_has_half_its_ttl_to_replace_a_hung_server(void **state)
{
	struct world *w = *state;

	start_client(w, OTHER, 3);
	hold_lock(w, CLIENT);
	keep(w, CLIENT, SERVER, ANSWERS);
	await_search(w);
	pass(w, TTL_MS / 2);
	lose(w, CLIENT, SERVER);
	node_client_down(node_at(w, SERVER), CLIENT);
	node_server_down(node_at(w, CLIENT));
	w->boxes[CLIENT].server = 3;
	node_client_up(node_at(w, 3), CLIENT, 0);
	node_server_up(node_at(w, CLIENT), 3);
	pass(w, TTL_MS);
	assert_int_equal(w->boxes[CLIENT].lost, 0);
	assert_int_equal(holder_node(w, 1, "a"), CLIENT);
}

static void note_leaving(void *ctx, const char *why)
{
	function_called();
}

static void a_client_without_a_lease_gives_up_a_hung_server(void **state)
{
	struct world *w = *state;

	w->boxes[CLIENT].env.server_leave = note_leaving;
	expect_function_call(note_leaving);
	keep(w, CLIENT, SERVER, ANSWERS);
	pass(w, TTL_MS);
}

static void only_a_client_that_holds_nothing_can_wait(void **state)
{
	struct world *w = *state;

	assert_true(node_can_wait_for_server(node_at(w, CLIENT)));
	hold_lock(w, CLIENT);
	assert_false(node_can_wait_for_server(node_at(w, CLIENT)));
	unlock(w, CLIENT, "a", 1);
	pass(w, TTL_MS);
	assert_true(node_can_wait_for_server(node_at(w, CLIENT)));
}

/* --- frames to all clients ------------------------------------------------------------------ */

static bool knows_other(struct world *w, uint64_t at)
{
	return state_session_of_node(node_state(node_at(w, at)), OTHER) != NULL;
}

/* Returns whether CLIENT hears of it without a keep-alive. */
static bool other_expires(struct world *w)
{
	crash(w, OTHER);
	node_client_down(node_at(w, 3), OTHER);
	pass(w, TTL_MS * 7 / 10);
	assert_true(knows_other(w, CLIENT));
	keep(w, CLIENT, SERVER, ANSWERS);
	pass(w, TTL_MS * 4 / 10);
	assert_false(knows_other(w, SERVER));
	return !knows_other(w, CLIENT);
}

static void the_end_of_an_idle_client_waits_for_the_next_keep_alive(void **state)
{
	struct world *w = *state;

	start_client(w, OTHER, 3);
	pass(w, TTL_MS);
	assert_false(other_expires(w));
	(void)release(w, CLIENT, SERVER);
	pass(w, 4 * TICK_MS);
	assert_false(knows_other(w, CLIENT));
}

static void the_end_of_a_holder_does_not_wait(void **state)
{
	start_client(*state, OTHER, 3);
	hold_lock(*state, OTHER);
	assert_true(other_expires(*state));
}

static void clients_do_not_hear_of_each_term_of_an_election(void **state)
{
	struct world *w = *state;
	struct node *server = node_at(w, SERVER);
	const uint64_t term = node_term(server);
	struct wire_buf frame = {0};

	isolate(w, SERVER);
	keep(w, SERVER, CLIENT, WIRE__FRAME__BODY_SERVER_VIEW);
	pass(w, TTL_MS / 5);
	assert_int_equal(n_kept(w, SERVER, CLIENT), 1);
	wire_encode_raft(&(struct raft_msg){.kind = RAFT_VOTE_REQ, .term = term + 1}, &frame);
	node_frame(server, 3, frame.data + WIRE_FRAME_HEADER_BYTES,
		frame.len - WIRE_FRAME_HEADER_BYTES);
	wire_buf_fini(&frame);
	settle(w);
	assert_int_equal(node_term(server), term + 1);
	assert_int_equal(n_kept(w, SERVER, CLIENT), 1);
}

static size_t relay_health(struct world *w, uint64_t unreached)
{
	Wire__Health health = WIRE__HEALTH__INIT;

	health.node = 1;
	health.unreached = &unreached;
	health.n_unreached = 1;
	health_relay_send(node_at(w, SERVER), &health);
	return n_kept(w, SERVER, CLIENT);
}

static void only_a_change_of_health_is_passed_on_at_once(void **state)
{
	struct world *w = *state;

	keep(w, SERVER, CLIENT, WIRE__FRAME__BODY_HEALTH);
	assert_int_equal(relay_health(w, 3), 1);
	assert_int_equal(relay_health(w, 3), 1);
	pass(w, TTL_MS / 3); /* with the answer to a keep-alive */
	assert_int_equal(relay_health(w, 3), 2);
	assert_int_equal(relay_health(w, 2), 3);
	assert_int_equal(relay_health(w, 2), 3);
	keep(w, CLIENT, SERVER, ANSWERS);
	pass(w, 2500); /* without one, before the client forgets */
	assert_int_equal(n_kept(w, SERVER, CLIENT), 4);
}

/* --- many links that load a snapshot -------------------------------------------------------- */

#define JOINERS 64u
#define FIRST_JOINER 100u

static size_t queued_bytes;

static size_t report_queued(void *ctx, uint64_t client)
{
	return queued_bytes;
}

static void discard(void *ctx, uint64_t client, const void *frame, size_t len)
{
}

static struct node *join_many(struct world *w, size_t queued)
{
	struct node *server = node_at(w, 3);
	Wire__ClientHello hello = WIRE__CLIENT_HELLO__INIT;
	struct wire_buf frame = {0};

	w->boxes[3].env.client_send = discard;
	w->boxes[3].env.client_queued = report_queued;
	queued_bytes = queued;
	hello.stamp = 1;
	wire_encode_frame(WIRE_FRAME(CLIENT_HELLO, client_hello, &hello), &frame);
	for (uint64_t id = FIRST_JOINER; id < FIRST_JOINER + JOINERS; id++) {
		node_client_up(server, id, 0);
		node_client_frame(server, id, frame.data + WIRE_FRAME_HEADER_BYTES,
			frame.len - WIRE_FRAME_HEADER_BYTES);
	}
	wire_buf_fini(&frame);
	pass(w, 4 * TICK_MS);
	return server;
}

static void batches_for_all_links_take_several_turns(void **state)
{
	struct world *w = *state;
	struct node *server = join_many(w, 0);
	const struct client_link *l;
	size_t left;

	lock(w, 1, "a", 1, EX, &held);
	for (int i = 0; i < 8; i++) {
		sleep_ms(w, TICK_MS);
		tick(w, 1);
		settle(w);
	}
	feed_concerns_all(server);
	flush(w, 3);
	DL_COUNT2(server->clients->wanting, l, left, want_next);
	assert_int_equal(left, JOINERS - FEED_BATCHES_PER_TURN);
	assert_true(node_wants_turn(server));
	settle(w);
	assert_null(server->clients->wanting);
}

static void links_that_load_share_one_window(void **state)
{
	struct world *w = *state;
	struct node *server = join_many(w, JOIN_WINDOW_BYTES / JOINERS);

	assert_int_equal(link_find(server, FIRST_JOINER)->state, LINK_LOADS);
	node_client_down(server, FIRST_JOINER + 1);
	settle(w);
	assert_int_equal(link_find(server, FIRST_JOINER)->state, LINK_FED);
}

#define WITH_CLIENT(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_CLIENT(a_client_stays_with_a_server_that_answers_late),
		WITH_CLIENT(a_client_looks_for_another_server_before_late_answers_end_its_lease),
		WITH_CLIENT(an_election_does_not_count_against_the_server),
		WITH_CLIENT(a_client_keeps_its_link_and_stops_looking_at_an_answer),
		WITH_CLIENT(a_holder_has_half_its_ttl_to_replace_a_hung_server),
		WITH_CLIENT(a_client_without_a_lease_gives_up_a_hung_server),
		WITH_CLIENT(only_a_client_that_holds_nothing_can_wait),
		WITH_CLIENT(the_end_of_an_idle_client_waits_for_the_next_keep_alive),
		WITH_CLIENT(the_end_of_a_holder_does_not_wait),
		WITH_CLIENT(clients_do_not_hear_of_each_term_of_an_election),
		WITH_CLIENT(only_a_change_of_health_is_passed_on_at_once),
		WITH_CLIENT(batches_for_all_links_take_several_turns),
		WITH_CLIENT(links_that_load_share_one_window),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
