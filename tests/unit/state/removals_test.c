/*
 * removals_test.c - a queue tells messages that were removed from those that are done.
 */
#include "core/state/internal.h"

#include "tests/unit/state/queue_state_fixture.h"

#define assert_fate(f, id, fate)                                                                   \
	assert_int_equal(queue_fate_of(queue_named((f), "q"), (id)), (fate))

static void move(struct state_fixture *f, const char *name, uint64_t id, bool requeue)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueMove op = WIRE__QUEUE_MOVE__INIT;

	op.queue = serial_of(f, name);
	op.requeue = requeue;
	op.ids = &id;
	op.n_ids = 1;
	cmd.format = WIRE_FORMAT_JOBS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_MOVE;
	cmd.queue_move = &op;
	apply(f, &cmd);
	assert_int_equal(f->status, ST_OK);
}

static void discard(struct state_fixture *f, uint64_t id)
{
	move(f, "q", id, false);
}

static uint64_t push_dead(struct state_fixture *f)
{
	const uint64_t id = push_one(f, "q", "bad");

	discard(f, 1); /* no message: this only raises the format, so that public ids stay */
	set_attr(f, "q", &(struct core_queue_attr){.max_deliveries = 1},
		CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", id, 1);
	return id;
}

static void removals_in_any_order_become_one_range(void **state)
{
	static const unsigned order[] = {5, 1, 3, 2, 6, 0, 4};
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c d e f g h");
	unsigned removed = 0;

	for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
		discard(f, first + order[i]);
		removed |= 1u << order[i];
		for (unsigned k = 0; k < 8; k++) {
			assert_fate(f, first + k,
				removed >> k & 1 ? QUEUE_FATE_REMOVED : QUEUE_FATE_DONE);
		}
	}
	assert_int_equal(queue_named(f, "q")->removals.n, 1);
	assert_int_equal(queue_named(f, "q")->n_removed, 7);
}

static void a_message_that_is_done_stays_done(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c");

	ack(f, "q", first + 1);
	for (unsigned i = 0; i < 3; i++) {
		discard(f, first + i);
	}
	assert_fate(f, first, QUEUE_FATE_REMOVED);
	assert_fate(f, first + 1, QUEUE_FATE_DONE);
	assert_fate(f, first + 2, QUEUE_FATE_REMOVED);
}

static void only_a_requeue_lets_a_dead_letter_be_done(void **state)
{
	struct state_fixture *f = *state;
	uint64_t id = push_dead(f);

	move(f, "q", id, true);
	ack(f, "q", queue_last_id(queue_named(f, "q")));
	assert_queue(f, "q", "");
	assert_fate(f, id, QUEUE_FATE_DONE);
	id = push_dead(f);
	ack(f, "q@dead", queue_last_id(queue_named(f, "q@dead")));
	assert_fate(f, id, QUEUE_FATE_REMOVED);
	id = push_dead(f);
	move(f, "q@dead", id, false);
	assert_fate(f, id, QUEUE_FATE_REMOVED);
	id = push_dead(f);
	remove_queue(f, "q@dead");
	assert_fate(f, id, QUEUE_FATE_REMOVED);
	id = push_dead(f);
	rename_queue(f, "q@dead", "kept");
	assert_fate(f, id, QUEUE_FATE_REMOVED);
}

static void a_forgotten_removal_is_never_taken_for_done(void **state)
{
	struct state_fixture *f = *state;
	CLEANUP(freep) uint64_t *ids = xcalloc(REMOVALS_MAX, sizeof *ids);

	for (size_t i = 0; i < REMOVALS_MAX; i++) {
		ids[i] = push_one(f, "q", "a");
		discard(f, ids[i]);
	}
	for (size_t i = 0; i < REMOVALS_MAX; i++) {
		assert_fate(
			f, ids[i], i < REMOVALS_MAX / 2 ? QUEUE_FATE_UNKNOWN : QUEUE_FATE_REMOVED);
	}
	assert_fate(f, ids[REMOVALS_MAX / 2 - 1] + 1, QUEUE_FATE_DONE);
}

static void a_snapshot_has_the_removals_of_its_beginning(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c d e");
	struct state_restore *r = state_restore_new(NULL);
	struct state_snapshot *snap;
	struct wire_buf out = {0};
	struct state *s = NULL;
	uint64_t digest;

	discard(f, first);
	discard(f, first + 2);
	digest = state_digest(f->state);
	snap = state_snapshot_begin(f->state);
	discard(f, first + 4);
	while (state_snapshot_next(snap, 1 << 20, &out)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(state_restore_feed(r, out.data, out.len), 0);
	assert_int_equal(state_restore_end(r, &s), 0);
	assert_int_equal(state_digest(s), digest);
	assert_int_equal(queue_fate_of(state_queue(s, "q", 1), first + 2), QUEUE_FATE_REMOVED);
	assert_int_equal(queue_fate_of(state_queue(s, "q", 1), first + 4), QUEUE_FATE_DONE);
	state_free(s);
	wire_buf_fini(&out);
}

static void a_snapshot_of_an_older_release_leaves_earlier_fates_unknown(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t before = push_one(f, "q", "a");
	struct removals *r = &queue_find(f->state, "q", 1)->removals;

	*r = (struct removals){0};
	assert_true(removals_restore(f->state, r, NULL));
	assert_fate(f, before, QUEUE_FATE_UNKNOWN);
	assert_fate(f, push_one(f, "q", "b"), QUEUE_FATE_DONE);
}

static void ids_around_those_of_a_queue_are_unknown(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t before = push_one(f, "other", "a");
	const uint64_t first = push_one(f, "q", "a b");

	ack(f, "q", first);
	ack(f, "q", first + 1);
	assert_fate(f, before, QUEUE_FATE_UNKNOWN);
	assert_fate(f, first, QUEUE_FATE_DONE);
	assert_fate(f, first + 1, QUEUE_FATE_DONE);
	assert_fate(f, first + 2, QUEUE_FATE_UNKNOWN);
	assert_fate(f, push_one(f, "other", "b"), QUEUE_FATE_UNKNOWN);
}

static void inconsistent_ranges_are_refused(void **state)
{
	uint64_t bounds[][4] = {{2, 1, 5, 6}, {1, 2, 3, 4}, {5, 6, 1, 2}, {1, 2, 5, UINT64_MAX}};
	struct state_fixture *f = *state;

	for (size_t i = 0; i < ARRAY_SIZE(bounds); i++) {
		const Wire__SnapRemovals w = {.n_bounds = 4, .bounds = bounds[i]};
		struct removals r = {0};

		assert_false(removals_restore(f->state, &r, &w));
		free(r.ranges);
	}
}

static void dead_letters_that_go_together_are_all_removed(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t older = push_one(f, "q", "older done");
	const uint64_t newer = push_dead(f);

	fails(f, "q", older, 1);
	ack(f, "q", older + 1);
	remove_queue(f, "q@dead");
	assert_fate(f, older, QUEUE_FATE_REMOVED);
	assert_fate(f, older + 1, QUEUE_FATE_DONE);
	assert_fate(f, newer, QUEUE_FATE_REMOVED);
}

static void dead_letters_without_their_queue_can_be_removed(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t id = push_dead(f);

	queue_remove(f->state, queue_find(f->state, "q", 1)); /* as an older release has done */
	move(f, "q@dead", id, false);
	assert_queue(f, "q@dead", "");
	assert_queue(f, "q", "-");
}

static void a_message_that_is_gone_is_not_removed_again(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c");

	ack(f, "q", first + 1);
	assert_false(message_remove(f->state, queue_find(f->state, "q", 1), first + 1));
	assert_queue(f, "q", "a c");
}

/* The old cluster may have pushed jobs there, after its backup was taken. */
static void ids_of_entries_that_a_restore_skips_do_not_count_as_done(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t before = push_one(f, "q", "before");
	const uint64_t first = (f->index + 1) << QUEUE_ID_SHIFT;
	uint64_t after;

	f->index += 100;
	state_skip_lost(f->state, f->index);
	after = push_one(f, "q", "after");
	assert_fate(f, before, QUEUE_FATE_DONE);
	assert_fate(f, first, QUEUE_FATE_UNKNOWN);
	assert_fate(f, after - 1, QUEUE_FATE_UNKNOWN);
	assert_fate(f, after, QUEUE_FATE_DONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(removals_in_any_order_become_one_range),
		unit_test_with_state(a_message_that_is_done_stays_done),
		unit_test_with_state(only_a_requeue_lets_a_dead_letter_be_done),
		unit_test_with_state(a_forgotten_removal_is_never_taken_for_done),
		unit_test_with_state(a_snapshot_has_the_removals_of_its_beginning),
		unit_test_with_state(a_snapshot_of_an_older_release_leaves_earlier_fates_unknown),
		unit_test_with_state(ids_around_those_of_a_queue_are_unknown),
		unit_test_with_state(inconsistent_ranges_are_refused),
		unit_test_with_state(dead_letters_that_go_together_are_all_removed),
		unit_test_with_state(dead_letters_without_their_queue_can_be_removed),
		unit_test_with_state(a_message_that_is_gone_is_not_removed_again),
		unit_test_with_state(ids_of_entries_that_a_restore_skips_do_not_count_as_done),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
