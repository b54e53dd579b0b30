/*
 * queue_slices_test.c - a turn gives and takes only so many bytes of messages, and so does a
 * command name.
 */
#include "core/base/base.h"
#include "tests/unit/node/queue_node_fixture.h"

#define N 6u

/* Each is as much as a turn of the node takes after limit_turns(). */
static const char *const texts[N] = {"the first message", "the second message", "the third message",
	"the fourth message", "the fifth message", "the sixth message"};

static void limit_turns(struct world *w, uint64_t id)
{
	node_at(w, id)->o.work_slice = 1;
}

static void push_all_and_ask(struct world *w, uint64_t id, struct one *ret_pops)
{
	for (size_t i = 0; i < N; i++) {
		push(w, 1, texts[i]);
	}
	for (size_t i = 0; i < N; i++) {
		ret_pops[i] = (struct one){0};
		ret_pops[i].pop = core_queue_pop(
			core_at(w, id), serial(w, id), true, on_popped, &ret_pops[i]);
	}
}

/* Checks C24. */
static void an_owner_gives_a_slice_in_each_turn(void **state)
{
	struct world *w = *state;
	const uint64_t of = owner(w), id = consumer(w, 0);
	struct one pops[N];

	push_all_and_ask(w, id, pops);
	limit_turns(w, of);
	flush(w, id);
	hand_over(w, of);
	for (size_t i = 0; i < N; i++) {
		assert_none(&pops[i]);
		flush(w, of);
		hand_over(w, id);
		flush(w, id);
		assert_has(w, id, &pops[i], texts[i], 1);
		assert_true(node_wants_turn(node_at(w, of)));
	}
}

/* Checks C24. */
static void a_consumer_takes_a_slice_in_each_turn_and_in_order(void **state)
{
	struct world *w = *state;
	const uint64_t of = owner(w), id = consumer(w, 0);
	struct one pops[N];

	push_all_and_ask(w, id, pops);
	limit_turns(w, id);
	flush(w, id);
	hand_over(w, of);
	flush(w, of);
	hand_over(w, id); /* takes the first message, beside the slice of the turn */
	flush(w, id);
	assert_has(w, id, &pops[0], texts[0], 1);
	for (size_t i = 1; i < N; i++) {
		assert_has(w, id, &pops[i], texts[i], 1);
		assert_true(i + 1 == N || pops[i + 1].answers == 0);
		assert_true(node_wants_turn(node_at(w, id)));
		flush(w, id);
	}
}

#define LARGE_BYTES (QUEUE_NAMED_BYTES / 16)
#define LARGE 40u

static void push_large(struct world *w)
{
	static char text[LARGE_BYTES + 1];

	memset(text, 'x', LARGE_BYTES);
	for (unsigned i = 0; i < LARGE; i++) {
		push(w, 1, text);
	}
}

static uint64_t index_at(struct world *w, uint64_t id)
{
	return state_index(node_state(node_at(w, id)));
}

/* Checks C24. */
static void large_messages_are_acknowledged_by_several_commands(void **state)
{
	struct world *w = *state;
	struct one pops[LARGE];
	uint64_t index;

	push_large(w);
	for (unsigned i = 0; i < LARGE; i++) {
		pop(w, 1, &pops[i]);
	}
	a_while(w);
	index = index_at(w, 1);
	for (unsigned i = 0; i < LARGE; i++) {
		assert_answer(&pops[i], ST_OK);
		core_pop_ack(core_at(w, 1), pops[i].pop);
	}
	a_while(w);
	assert_int_equal(depth(w, 1), 0);
	assert_int_equal(index_at(w, 1) - index, 3);
}

/* Checks C24. */
static void large_messages_are_moved_and_purged_in_parts(void **state)
{
	struct world *w = *state;
	struct core_move move = {serial(w, 1), .n = LARGE};
	struct one purged = {0};
	uint64_t ids[LARGE], index;
	struct message m = {0};

	push_large(w);
	for (unsigned i = 0; i < LARGE; i++) {
		assert_true(queue_message_from(
			state_queue_of_serial(node_state(node_at(w, 1)), move.queue), m.id + 1,
			&m));
		ids[i] = m.id;
	}
	move.ids = ids;
	assert_int_equal(core_queue_move_part(core_at(w, 1), &move), 16);
	index = index_at(w, 1);
	(void)core_queue_purge(core_at(w, 1), move.queue, CORE_PURGE_ALL, on_done, &purged);
	a_while(w);
	assert_answer(&purged, ST_OK);
	assert_int_equal(purged.result, LARGE);
	assert_int_equal(index_at(w, 1) - index, 3 + 1); /* the last one reports the purge */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(an_owner_gives_a_slice_in_each_turn),
		queue_test(a_consumer_takes_a_slice_in_each_turn_and_in_order),
		queue_test(large_messages_are_acknowledged_by_several_commands),
		queue_test(large_messages_are_moved_and_purged_in_parts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
