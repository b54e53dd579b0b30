/*
 * client_uploads_test.c - which bytes of a client its server stores, and when they are dropped.
 */
#include "tests/unit/node/rights_fixture.h"

#include "core/base/base.h"
#include "core/store/store.h"
#include "tests/unit/node/store_fixture.h"

#define LEADER 1
#define SERVER 2
#define LEN 100u
#define MIB (1u << 20)

static struct {
	uint64_t incarnation;
	unsigned puts, drops, fetched;
	uint64_t dropped; /* the number of the last one */
	bool listing;     /* the leader waits for a list */
	enum status answer;
} has;

static void count_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	has.puts++;
}

static void count_drop(void *ctx, const struct store_key *key, uint32_t part)
{
	has.drops++;
	has.dropped = key->thing.number;
}

static void note_listing(void *ctx, uint64_t cluster, bool first)
{
	has.listing = true;
}

static void note_answer(void *ctx, uint64_t client, const void *frame, size_t len)
{
	Wire__Frame *f = wire__frame__unpack(NULL, len - WIRE_FRAME_HEADER_BYTES,
		(const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES);

	if (f->body_case == WIRE__FRAME__BODY_UPLOADED) {
		has.answer = (enum status)f->uploaded->status;
	}
	has.fetched += f->body_case == WIRE__FRAME__BODY_FETCHED;
	wire__frame__free_unpacked(f, NULL);
}

static int setup_store(void **state)
{
	struct world *w;

	(void)setup(state);
	w = *state;
	memset(&has, 0, sizeof has);
	for (uint64_t id = LEADER; id <= SERVER; id++) {
		w->boxes[id].env.store_put = count_put;
		w->boxes[id].env.store_drop = count_drop;
		w->boxes[id].env.store_list = id == LEADER ? note_listing : env_list;
	}
	w->boxes[SERVER].env.client_send = note_answer;
	open_session(w, CLIENT, true);
	has.incarnation = session_of(w, CLIENT)->incarnation;
	return 0;
}

/* Returns the answer; ST_WAITING: none yet. */
static enum status upload(struct world *w, uint64_t number, size_t len)
{
	static uint8_t zeros[MIB];
	ProtobufCBinaryData part = {len, zeros};

	has.answer = ST_WAITING;
	send_frame(w, FRAME(UPLOAD, Upload, upload, has.incarnation, number, 1, &part));
	return has.answer;
}

static void cancel_upload(struct world *w, uint64_t number)
{
	send_frame(w, FRAME(UPLOAD, Upload, upload, has.incarnation, number));
}

static void store_answers(struct world *w, uint64_t number, enum status st)
{
	node_store_put_done(
		node_at(w, SERVER), &(struct stored_thing){has.incarnation, number}, st);
	assert_int_equal(has.answer, st);
}

static void upload_until(struct world *w, uint64_t number, enum status st)
{
	assert_int_equal(upload(w, number, LEN), ST_WAITING);
	store_answers(w, number, st);
}

static enum status push_upload(struct world *w, const char *queue, uint64_t number)
{
	uint32_t len = LEN;
	Wire__Command *c = COMMAND(QUEUE_PUSH, QueuePush, queue_push,
		.name = wire_name(queue, strlen(queue)), .n_stored = 1, .stored = &len);
	enum status st;

	c->stored = number;
	st = result_of(w, c);
	a_while(w);
	return st;
}

static void a_client_gets_the_answer_of_the_store(void **state)
{
	upload_until(*state, 1, ST_OK);
	assert_int_equal(has.drops, 0);
	upload_until(*state, 2, ST_NO_SPACE);
	upload_until(*state, 3, ST_BUSY);
	assert_int_equal(has.drops, 2);
}

static void accepted_bytes_are_neither_replaced_nor_cancelled(void **state)
{
	struct world *w = *state;

	upload_until(w, 1, ST_OK);
	assert_int_equal(push_upload(w, "ci-jobs", 1), ST_OK);
	assert_int_equal(state_format(state_of(w)), WIRE_FORMAT_UPLOADS);
	cancel_upload(w, 1);
	assert_int_equal(upload(w, 1, LEN), ST_BUSY);
	connect_client(w);
	assert_int_equal(upload(w, 1, LEN), ST_BUSY);
	assert_int_equal(has.puts, 1);
	assert_int_equal(has.drops, 0);
}

static void a_client_has_no_access_to_the_names_of_others(void **state)
{
	has.incarnation = session_of(*state, SERVER)->incarnation;
	assert_int_equal(upload(*state, 1, LEN), ST_BUSY);
	cancel_upload(*state, 1);
	assert_int_equal(has.puts + has.drops, 0);
}

static void a_token_that_writes_nothing_uploads_nothing(void **state)
{
	struct world *w = *state;
	struct core_token t = {TOKEN, "reader"};

	assert_null(rights_add(&t.rights, "take:queues/"));
	assert_int_equal(add_token(w, &t), ST_WAITING);
	client_end.token = TOKEN;
	connect_client(w);
	assert_int_equal(upload(w, 1, LEN), ST_BUSY);
	assert_int_equal(has.puts, 0);
}

static void refused_bytes_count_against_the_quota_until_they_are_cancelled(void **state)
{
	struct world *w = *state;

	use_token(w, TOKEN, LEN + QUEUE_MESSAGE_OVERHEAD);
	upload_until(w, 1, ST_OK);
	assert_int_equal(push_upload(w, "other", 1), ST_FORBIDDEN);
	assert_int_equal(upload(w, 2, LEN), ST_BUSY);
	cancel_upload(w, 1);
	assert_int_equal(has.dropped, 1);
	upload_until(w, 3, ST_OK);
}

static void the_end_of_a_link_drops_only_unconfirmed_bytes(void **state)
{
	struct world *w = *state;

	upload_until(w, 1, ST_OK);
	assert_int_equal(upload(w, 2, LEN), ST_WAITING);
	connect_client(w);
	assert_int_equal(has.drops, 1);
	assert_int_equal(has.dropped, 2);
	assert_int_equal(push_upload(w, "ci-jobs", 1), ST_OK);
}

static void a_slow_store_does_not_fill_the_memory_of_the_server(void **state)
{
	struct world *w = *state;

	for (uint64_t number = 1; number <= 17; number++) {
		assert_int_equal(upload(w, number, MIB), ST_WAITING);
	}
	a_while(w);
	assert_int_equal(has.puts, 16);
	assert_int_equal(has.answer, ST_WAITING);
	store_answers(w, 1, ST_OK);
	a_while(w);
	assert_int_equal(has.answer, ST_STALE);
}

/* The client sends a keep-alive, and then the leader finds its uploads 1 to 3 in the store. */
static void sweep_after(struct world *w, uint64_t settled, uint64_t index)
{
	const struct stored_thing found[] = {
		{has.incarnation, 1}, {has.incarnation, 2}, {has.incarnation, 3}};

	route(w, LEADER,
		FRAME(KEEP_ALIVE, KeepAlive, keep_alive, session_of(w, CLIENT)->id, has.incarnation,
			1, .settled_upload = settled, .settled_index = index));
	has.listing = false;
	node_at(w, LEADER)->o.store_sweep_ms = 1;
	sweep_soon(node_at(w, LEADER));
	pass(w, 200);
	assert_true(has.listing);
	node_store_listed(node_at(w, LEADER), found, ARRAY_SIZE(found), false);
}

static void the_leader_sweeps_only_what_a_live_client_has_settled(void **state)
{
	struct world *w = *state;

	upload_until(w, 1, ST_OK);
	assert_int_equal(push_upload(w, "ci-jobs", 1), ST_OK);
	sweep_after(w, 0, 0);
	sweep_after(w, 3, state_index(state_of(w)) + 1);
	assert_int_equal(has.drops, 0);
	sweep_after(w, 2, state_index(state_of(w)));
	assert_int_equal(has.drops, 1);
	assert_int_equal(has.dropped, 2);
}

/* Clients of all releases take the answer "not found" for a failed delivery. */
static void a_server_without_a_store_calls_no_message_missing(void **state)
{
	struct world *w = *state;

	w->boxes[SERVER].env.store_put = NULL;
	send_frame(w, FRAME(FETCH, Fetch, fetch, 1, .queue = 1, .id = 1,
			      .stored = NEW(StoredBytes, stored_bytes, 1, 1, 0, LEN)));
	a_while(w);
	assert_int_equal(has.fetched, 0);
	assert_int_equal(upload(w, 1, LEN), ST_BUSY);
}

static void a_client_uses_the_log_in_an_unknown_state_of_the_store(void **state)
{
	const uint64_t client = 4;
	struct world *w = world_new(3);

	elect(w, LEADER);
	start_client(w, client, SERVER);
	upload_take_view(
		node_at(w, client), &(Wire__ServerView){.stores = true, .store_state = 99});
	assert_int_equal(store_state(node_at(w, client)), STORE_UNREPLICATED);
	world_free(w);
}

static void assert_limits(struct world *w, uint64_t id, size_t message_bytes, size_t value_bytes)
{
	const struct node *n = node_at(w, id);

	assert_false(store_takes(n, 3, 3 * message_bytes));
	assert_true(store_takes(n, 3, 3 * message_bytes + 1));
	assert_false(store_takes_value(n, NULL, value_bytes));
	assert_true(store_takes_value(n, NULL, value_bytes + 1));
}

/* `w` has no running node yet. The client has other options than its server. */
static void assert_client_follows(struct world *w, size_t message_bytes, size_t value_bytes)
{
	const uint64_t server = 1, client = 4;

	w->boxes[server].env.store_put = count_put;
	w->boxes[server].env.store_drop = env_drop;
	w->boxes[server].env.store_list = env_list;
	restart(w, server);
	(void)settled_leader(w);
	w->options.store_inline = 7;
	w->options.store_small_value = 77;
	w->options.store_quota = 777;
	start_client(w, client, server);
	pass(w, 1000);
	assert_limits(w, server, message_bytes, value_bytes);
	assert_limits(w, client, message_bytes, value_bytes);
	assert_int_equal(quota_reported(node_at(w, client)), 1 << 30);
	world_free(w);
}

static void a_client_keeps_to_the_default_limits_of_its_server(void **state)
{
	struct world *w = world_new(1);

	crash(w, 1);
	assert_client_follows(w, 32, 4096);
}

static void a_client_keeps_to_the_inline_option_of_its_server(void **state)
{
	struct world *w = world_new(1);

	crash(w, 1);
	w->options.store_inline = 1000;
	w->options.store_small_value = 0;
	assert_client_follows(w, 1000, 1000);
}

#define STORE_TEST(name) cmocka_unit_test_setup_teardown(name, setup_store, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORE_TEST(a_client_gets_the_answer_of_the_store),
		STORE_TEST(accepted_bytes_are_neither_replaced_nor_cancelled),
		STORE_TEST(a_client_has_no_access_to_the_names_of_others),
		STORE_TEST(a_token_that_writes_nothing_uploads_nothing),
		STORE_TEST(refused_bytes_count_against_the_quota_until_they_are_cancelled),
		STORE_TEST(the_end_of_a_link_drops_only_unconfirmed_bytes),
		STORE_TEST(a_slow_store_does_not_fill_the_memory_of_the_server),
		STORE_TEST(the_leader_sweeps_only_what_a_live_client_has_settled),
		STORE_TEST(a_server_without_a_store_calls_no_message_missing),
		cmocka_unit_test(a_client_uses_the_log_in_an_unknown_state_of_the_store),
		cmocka_unit_test(a_client_keeps_to_the_default_limits_of_its_server),
		cmocka_unit_test(a_client_keeps_to_the_inline_option_of_its_server),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
