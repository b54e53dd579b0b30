/*
 * queue_stored_test.c - queues whose messages are in a store, which some nodes cannot reach.
 */
#include "tests/unit/node/queue_node_fixture.h"
#include "tests/unit/node/store_fixture.h"

#define LONG "a message that is worth the way to the store"

#define REQUESTS_MAX 16

/* The last requests of each node to its store; the test decides when to answer them. */
static struct {
	struct stored_thing put;
	uint64_t request;                /* the last fetch; 0: none */
	uint64_t requests[REQUESTS_MAX]; /* all fetches, in their order */
	size_t n;
} asked[NODES_MAX];

static void env_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	(void)parts;
	(void)n;
	asked[((struct box *)ctx)->id].put = key->thing;
}

static void env_get(void *ctx, uint64_t request, const struct store_key *key, uint32_t part)
{
	const uint64_t id = ((struct box *)ctx)->id;

	(void)key;
	(void)part;
	assert_true(asked[id].n < REQUESTS_MAX);
	asked[id].request = request;
	asked[id].requests[asked[id].n++] = request;
}

static void env_forget(void *ctx, uint64_t request)
{
	struct box *b = ctx;

	if (asked[b->id].request == request) {
		asked[b->id].request = 0;
	}
}

static int setup(void **state)
{
	struct world *w;

	memset(asked, 0, sizeof asked);
	(void)setup_nodes(state);
	w = *state;
	for (uint64_t id = 1; id <= 3; id++) {
		struct env *env = &w->boxes[id].env;

		env->store_put = env_put;
		env->store_get = env_get;
		env->store_forget = env_forget;
		env->store_drop = env_drop;
		env->store_list = env_list;
	}
	return 0;
}

static void push_stored(struct world *w, uint64_t id)
{
	struct one o;

	push_begin(w, id, LONG, &o);
	notice(w, id);
	node_store_put_done(node_at(w, id), &asked[id].put, ST_OK);
	flush(w, id);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void comes(struct world *w, uint64_t id, uint64_t request)
{
	notice(w, id);
	node_store_got(node_at(w, id), request, LONG, strlen(LONG));
	flush(w, id);
}

static void is_fetched(struct world *w, uint64_t id)
{
	assert_int_not_equal(asked[id].request, 0);
	comes(w, id, asked[id].request);
	asked[id].request = 0;
}

static uint64_t id_of(struct world *w, uint64_t id, const struct one *o)
{
	struct core_message m;

	assert_answer(o, ST_OK);
	assert_true(core_pop_message(core_at(w, id), o->pop, &m));
	return m.id;
}

/* The node that is cut off has waited for longer, and would keep the message for ever. */
static void who_cannot_fetch_a_message_leaves_it_to_others(void **state)
{
	struct world *w = *state;
	uint64_t cut_off = consumer(w, 0);
	uint64_t other = consumer(w, cut_off);
	struct one a, b;

	pop(w, cut_off, &a);
	a_while(w);
	pop(w, other, &b);
	push_stored(w, 1);
	assert_int_not_equal(asked[cut_off].request, 0);
	assert_int_equal(asked[other].request, 0);
	pass(w, w->options.timeo_ms + 500);
	is_fetched(w, other);
	assert_has(w, other, &b, LONG, 1);
	assert_none(&a);
}

/* Read three messages, of which the second one does not come from the store. */
static void read_with_a_gap(struct world *w, uint64_t id, struct one *pops)
{
	for (size_t i = 0; i < 3; i++) {
		push_stored(w, 1);
	}
	for (size_t i = 0; i < 3; i++) {
		read_as(w, id, 1, i == 0 ? CORE_POP_WAITS : CORE_POP_AHEAD, &pops[i]);
	}
	a_while(w);
	assert_int_equal(asked[id].n, 3);
	comes(w, id, asked[id].requests[0]);
	comes(w, id, asked[id].requests[2]);
	assert_none(&pops[1]);
}

/* Otherwise the reader would get the third message before the second. */
static void what_comes_too_late_is_not_passed(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct core_message m;
	struct one a[3], next;
	uint64_t third;

	read_with_a_gap(w, id, a);
	third = id_of(w, id, &a[2]);
	pass(w, w->options.timeo_ms + 500);
	assert_answer(&a[1], ST_TIMEOUT);
	assert_false(core_pop_message(core_at(w, id), a[2].pop, &m));
	give_back(w, id, &a[2]);
	ack(w, id, &a[0]);
	pop(w, id, &next);
	a_while(w);
	is_fetched(w, id);
	assert_true(id_of(w, id, &next) < third);
}

static void a_push_that_no_replica_confirms_goes_into_the_log(void **state)
{
	struct world *w = *state;
	struct one pushed, popped;

	push_begin(w, 1, LONG, &pushed);
	notice(w, 1);
	node_store_put_done(node_at(w, 1), &asked[1].put, ST_BUSY);
	flush(w, 1);
	pop(w, 2, &popped);
	a_while(w);
	assert_answer(&pushed, ST_OK);
	assert_has(w, 2, &popped, LONG, 1);
}

/* A shell ignores the result of close(2). */
static void a_last_line_that_a_full_store_refuses_goes_into_the_log(void **state)
{
	const struct core_bytes line = {LONG, strlen(LONG)};
	const struct core_push last = {
		.name = name_of(Q), .messages = &line, .n = 1, .last = true, .mode = 0600};
	struct world *w = *state;
	struct one pushed = {0}, popped;

	notice(w, 1);
	pushed.op = core_queue_push(core_at(w, 1), &last, on_done, &pushed);
	assert_int_not_equal(asked[1].put.number, 0);
	node_store_put_done(node_at(w, 1), &asked[1].put, ST_NO_SPACE);
	flush(w, 1);
	pop(w, 2, &popped);
	a_while(w);
	assert_answer(&pushed, ST_OK);
	assert_has(w, 2, &popped, LONG, 1);
}

static void looked(void *arg, enum status st)
{
	assert_int_equal(st, ST_OK);
}

static void is_missing(struct world *w, uint64_t id)
{
	notice(w, id);
	node_store_got(node_at(w, id), asked[id].request, NULL, 0);
	flush(w, id);
	a_while(w);
}

static void a_listing_tells_lost_bytes_from_a_job_that_is_done(void **state)
{
	struct world *w = *state;
	struct core_listing listing = {.until = UINT64_MAX, .count = 1};
	struct core_queue_info info;
	struct core_look *look;
	struct one job;

	push_stored(w, 1);
	assert_true(core_queue_find(core_at(w, 1), name_of(Q), &info));
	listing.queue = info.queue;
	look = core_queue_look(core_at(w, 1), &listing, looked, NULL);
	is_missing(w, 1);
	is_missing(w, 1);
	assert_int_equal(core_look_page(look)->n, 1);
	assert_true(core_look_page(look)->messages->bytes_lost);
	core_look_end(core_at(w, 1), look);

	look = core_queue_look(core_at(w, 1), &listing, looked, NULL);
	pop(w, 2, &job);
	a_while(w);
	is_fetched(w, 2);
	ack(w, 2, &job);
	a_while(w);
	is_missing(w, 1);
	assert_int_equal(core_look_page(look)->n, 0);
	core_look_end(core_at(w, 1), look);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_last_line_that_a_full_store_refuses_goes_into_the_log, setup,
			teardown_nodes),
		cmocka_unit_test_setup_teardown(
			a_listing_tells_lost_bytes_from_a_job_that_is_done, setup, teardown_nodes),
		cmocka_unit_test_setup_teardown(
			a_push_that_no_replica_confirms_goes_into_the_log, setup, teardown_nodes),
		cmocka_unit_test_setup_teardown(
			who_cannot_fetch_a_message_leaves_it_to_others, setup, teardown_nodes),
		cmocka_unit_test_setup_teardown(
			what_comes_too_late_is_not_passed, setup, teardown_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
