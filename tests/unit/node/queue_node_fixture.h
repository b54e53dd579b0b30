/*
 * queue_node_fixture.h - queue operations for tests of several nodes, which begin with an empty
 * queue whose owner is not the leader.
 */
#ifndef TESTS_QUEUE_NODE_FIXTURE_H
#define TESTS_QUEUE_NODE_FIXTURE_H

#include "tests/unit/node/node_fixture.h"

#include "include/coordfs/queue.h"

#define Q "jobs"

/* A pop or another operation, and its answer. */
struct one {
	struct core_pop *pop;
	struct core_queue_op *op;
	unsigned answers;
	enum status status;
	uint64_t result;
};

/* --- verbs -------------------------------------------------------------------------------- */

static inline struct core_name name_of(const char *name)
{
	return (struct core_name){.bytes = name, .len = strlen(name)};
}

static inline void on_popped(void *arg, enum status st)
{
	struct one *o = arg;

	o->answers++;
	o->status = st;
}

static inline void on_done(void *arg, enum status st, uint64_t result)
{
	struct one *o = arg;

	o->answers++;
	o->status = st;
	o->result = result;
}

static inline uint64_t serial(struct world *w, uint64_t id)
{
	struct core_queue_info info;

	assert_true(core_queue_find(core_at(w, id), name_of(Q), &info));
	return info.queue;
}

static inline void push_as(
	struct world *w, uint64_t id, const char *text, bool wait, struct one *ret_one)
{
	const struct core_bytes message = {text, strlen(text)};
	const struct core_push push = {
		.name = name_of(Q), .messages = &message, .n = 1, .wait = wait, .mode = 0600};

	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_queue_push(core_at(w, id), &push, on_done, ret_one);
	assert_int_equal(ret_one->answers, 0);
	flush(w, id);
}

static inline void push_begin(struct world *w, uint64_t id, const char *text, struct one *ret_one)
{
	push_as(w, id, text, false, ret_one);
}

/* Give the nodes time to exchange their frames. */
static inline void a_while(struct world *w)
{
	pass(w, 150);
}

static inline void push(struct world *w, uint64_t id, const char *text)
{
	struct one o;

	push_begin(w, id, text, &o);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static inline void pop_as(struct world *w, uint64_t id, bool wait, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->pop = core_queue_pop(core_at(w, id), serial(w, id), wait, on_popped, ret_one);
	assert_int_equal(ret_one->answers, 0);
	flush(w, id);
}

static inline void pop(struct world *w, uint64_t id, struct one *ret_one)
{
	pop_as(w, id, true, ret_one);
}

/* Pop a message for `reader`, which may read ahead. */
static inline void read_as(
	struct world *w, uint64_t id, uint64_t reader, enum core_pop_how how, struct one *ret_one)
{
	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->pop =
		core_reader_pop(core_at(w, id), serial(w, id), reader, how, on_popped, ret_one);
	flush(w, id);
}

static inline void ack(struct world *w, uint64_t id, struct one *o)
{
	notice(w, id);
	core_pop_ack(core_at(w, id), o->pop);
	flush(w, id);
}

static inline void failed(struct world *w, uint64_t id, struct one *o, uint64_t delay_ms)
{
	notice(w, id);
	core_pop_fail(core_at(w, id), o->pop, delay_ms);
	flush(w, id);
}

static inline void give_back(struct world *w, uint64_t id, struct one *o)
{
	notice(w, id);
	core_pop_return(core_at(w, id), o->pop);
	flush(w, id);
}

static inline void keep_pop(struct world *w, uint64_t id, struct one *o)
{
	notice(w, id);
	core_pop_keep(core_at(w, id), o->pop);
	flush(w, id);
}

static inline void interrupt_pop(struct world *w, uint64_t id, struct one *o)
{
	notice(w, id);
	core_pop_interrupt(core_at(w, id), o->pop);
	assert_answer(o, ST_CANCELLED);
	flush(w, id);
}

static inline void set_attr(struct world *w, const struct core_queue_attr *attr, uint32_t mask)
{
	struct one o = {0};

	notice(w, 1);
	o.op = core_queue_set_attr(core_at(w, 1), serial(w, 1), attr, mask, on_done, &o);
	flush(w, 1);
	a_while(w);
	assert_answer(&o, ST_OK);
}

/* --- results ------------------------------------------------------------------------------ */

#define assert_has(w, id, o, text, attempt)                                                        \
	do {                                                                                       \
		struct core_message message_;                                                      \
		assert_answer((o), ST_OK);                                                         \
		assert_true(core_pop_message(core_at((w), (id)), (o)->pop, &message_));            \
		assert_int_equal(message_.len, strlen(text));                                      \
		assert_memory_equal(message_.data, (text), message_.len);                          \
		assert_int_equal(message_.deliveries, (attempt));                                  \
	} while (0)
#define assert_none(o) assert_int_equal((o)->answers, 0)

static inline uint64_t depth(struct world *w, uint64_t id)
{
	struct core_queue_info info;

	return core_queue_find(core_at(w, id), name_of(Q), &info) ? info.depth : 0;
}

/* The first message of a queue whose bytes are not in a store, without its bytes and key. */
static inline struct core_message first_message(struct world *w, uint64_t id, uint64_t queue)
{
	const struct core_listing listing = {.queue = queue, .until = UINT64_MAX, .count = 1};
	struct core_look *look = core_queue_look(core_at(w, id), &listing, NULL, NULL);
	const struct core_page *page = core_look_page(look);
	struct core_message m;

	assert_int_equal(page->n, 1);
	m = page->messages[0];
	m.data = m.key.data = NULL;
	core_look_end(core_at(w, id), look);
	return m;
}

static inline uint64_t owner(struct world *w)
{
	struct core_queue_info info;

	assert_true(core_queue_find(core_at(w, leader_of(w)), name_of(Q), &info));
	return info.owner;
}

/* Return a node that is neither the owner nor `not`, and if possible not the leader. */
static inline uint64_t consumer(struct world *w, uint64_t not )
{
	for (uint64_t id = 1; id <= 3; id++) {
		if (id != owner(w) && id != leader_of(w) && id != not ) {
			return id;
		}
	}
	for (uint64_t id = 1; id <= 3; id++) {
		if (id != owner(w) && id != not ) {
			return id;
		}
	}
	fail_msg("there is no such node");
	return 0;
}

/* Make three nodes with an empty queue whose owner is not the leader. */
static inline int setup_nodes(void **state)
{
	struct world *w = world_new(3);
	struct one o;

	(void)settled_leader(w);
	push(w, 1, "first");
	elect(w, owner(w) == 1 ? 2 : 1);
	a_while(w);
	pop(w, 1, &o);
	a_while(w);
	assert_has(w, 1, &o, "first", 1);
	ack(w, 1, &o);
	a_while(w);
	assert_int_equal(depth(w, 2), 0);
	*state = w;
	return 0;
}

static inline int teardown_nodes(void **state)
{
	world_free(*state);
	return 0;
}

#define queue_test(test) cmocka_unit_test_setup_teardown(test, setup_nodes, teardown_nodes)

#endif
