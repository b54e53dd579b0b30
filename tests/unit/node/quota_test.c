/*
 * quota_test.c - what messages on disk do to the limit of a node.
 *
 * These nodes have no chunk files, so the tests say how much is on disk.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/base/base.h"

#define COST (2 + QUEUE_MESSAGE_OVERHEAD) /* of each message here */

static void assert_refused(struct world *w, uint64_t id)
{
	struct one o;

	push_begin(w, id, "no", &o);
	a_while(w);
	assert_answer(&o, ST_NO_SPACE);
}

static void messages_on_disk_make_room_in_memory(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 1);

	n->o.store_quota = 2 * COST;
	push(w, 1, "m1");
	push(w, 1, "m2");
	assert_refused(w, 1);
	assert_int_equal(quota_reported(n), 2 * COST);
	n->disk_quota = (struct disk_quota){.bytes = COST, .room = 8 * COST};
	assert_int_equal(quota_reported(n), 4 * COST); /* half of the memory is used */
	push(w, 1, "m3");
	assert_refused(w, 1);
}

static void a_full_disk_refuses_messages_and_no_values(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 1);

	push(w, 1, "m1");
	push(w, 1, "m2");
	n->disk_quota = (struct disk_quota){.bytes = COST, .room = 2 * COST};
	assert_int_equal(quota_reported(n), 4 * COST); /* half of the room is used */
	n->disk_quota.full = true;
	assert_refused(w, 1);
	assert_int_equal(quota_reported(n), 2 * COST);
	assert_int_equal(quota_of_values(n), n->o.store_quota + COST);
	push(w, 2, "m3");
}

static void a_push_that_has_waited_gets_the_present_limit(void **state)
{
	struct world *w = *state;
	struct node *n = node_at(w, 3);
	struct one waits;

	n->o.store_quota = 2 * COST;
	set_attr(w, &(struct core_queue_attr){.max_depth = 1}, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	push_as(w, 3, "m2", true, &waits);
	a_while(w);
	assert_none(&waits);
	n->o.store_quota = COST;
	n->disk_quota.bytes = 1;
	set_attr(w, &(struct core_queue_attr){.max_depth = 2}, CORE_QUEUE_SET_MAX_DEPTH);
	assert_answer(&waits, ST_NO_SPACE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(messages_on_disk_make_room_in_memory),
		queue_test(a_full_disk_refuses_messages_and_no_values),
		queue_test(a_push_that_has_waited_gets_the_present_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
