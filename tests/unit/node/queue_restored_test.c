/*
 * queue_restored_test.c - queues on a node that gets a leader's snapshot, and so has not seen what
 * became of messages and pushes.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/base/base.h"

static int setup(void **state)
{
	struct world *w;

	(void)setup_nodes(state);
	w = *state;
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
		w->options.snapshot_log_bytes = 20000;
		w->options.raft.trailing_entries = 10;
		restart(w, id);
	}
	(void)settled_leader(w);
	elect(w, owner(w) == 1 ? 2 : 1);
	a_while(w);
	return 0;
}

/* Keep node `id` from learning what is committed. No time may pass. */
static void falls_behind(struct world *w, uint64_t id)
{
	for (uint64_t from = 1; from <= 3; from++) {
		keep(w, from, id, WIRE__FRAME__BODY_RAFT);
	}
}

/* Push until the leader's log no longer has what node `id` lacks, so that it gets a snapshot. */
static void gets_a_snapshot(struct world *w, uint64_t id)
{
	static const char bytes[2000];
	const struct core_bytes message = {bytes, sizeof bytes};
	const struct core_push other = {
		.name = name_of("other"), .messages = &message, .n = 1, .mode = 0600};
	uint64_t leader = leader_of(w);
	uint64_t late = raft_last_index(node_raft(node_at(w, id)));

	while (raft_snapshot_index(node_raft(node_at(w, leader))) <= late + 10) {
		struct one o = {0};

		notice(w, leader);
		o.op = core_queue_push(core_at(w, leader), &other, on_done, &o);
		settle(w);
		assert_answer(&o, ST_OK);
		lose(w, leader, id);
	}
	for (uint64_t from = 1; from <= 3; from++) {
		(void)release(w, from, id);
	}
	pass(w, 2000);
	assert_true(raft_snapshot_index(node_raft(node_at(w, id))) > late);
}

static void an_owner_learns_what_was_acknowledged(void **state)
{
	struct world *w = *state;
	uint64_t late = owner(w);
	uint64_t id = leader_of(w);
	struct one a, b, c;

	push(w, 1, "m1");
	push(w, 1, "m2");
	pop(w, id, &a);
	a_while(w);
	falls_behind(w, late);
	ack(w, id, &a);
	push_begin(w, id, "m3", &c); /* the ack leaves with the push */
	settle(w);
	pop(w, id, &b);
	settle(w);
	assert_none(&b);
	gets_a_snapshot(w, late);
	assert_has(w, id, &b, "m2", 1);
}

static void an_owner_learns_what_has_failed(void **state)
{
	struct world *w = *state;
	uint64_t late = owner(w);
	uint64_t id = leader_of(w);
	struct one a, b;

	push(w, 1, "m1");
	push(w, 1, "m2");
	pop(w, id, &a);
	a_while(w);
	falls_behind(w, late);
	failed(w, id, &a, 0);
	settle(w);
	pop(w, id, &b);
	gets_a_snapshot(w, late);
	assert_has(w, id, &b, "m1", 2);
}

/* Only a push that does not wait fails because the queue is full. */
static void a_push_goes_on_waiting_for_room(void **state)
{
	const struct core_queue_attr one_only = {.max_depth = 1};
	struct world *w = *state;
	uint64_t late = owner(w);
	uint64_t id = leader_of(w);
	struct one o, has;

	set_attr(w, &one_only, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	pop(w, id, &has);
	a_while(w);
	falls_behind(w, late);
	push_as(w, late, "m2", true, &o);
	settle(w);
	gets_a_snapshot(w, late);
	assert_none(&o);
	ack(w, id, &has);
	a_while(w);
	assert_answer(&o, ST_OK);
}

static void messages_of_a_snapshot_are_no_older_than_they_are(void **state)
{
	struct world *w = *state;
	const uint64_t late = owner(w);
	const uint64_t before_ms = node_at(w, late)->unix_ms;
	struct core_queue_info info;

	push(w, 1, "m");
	falls_behind(w, late);
	gets_a_snapshot(w, late);
	for (int i = 0; i < 2; i++) {
		assert_true(core_queue_find(core_at(w, late), name_of(Q), &info));
		assert_in_range(info.oldest_unix_ms, before_ms, node_at(w, late)->unix_ms);
		crash(w, late);
		restart(w, late);
		a_while(w);
	}
}

int main(void)
{
#define AT(test) cmocka_unit_test_setup_teardown(test, setup, teardown_nodes)
	const struct CMUnitTest tests[] = {
		AT(an_owner_learns_what_was_acknowledged),
		AT(an_owner_learns_what_has_failed),
		AT(a_push_goes_on_waiting_for_room),
		AT(messages_of_a_snapshot_are_no_older_than_they_are),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
