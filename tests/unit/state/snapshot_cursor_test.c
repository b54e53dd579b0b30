/*
 * snapshot_cursor_test.c - a snapshot has the state of its beginning, wherever its cursors are when
 * the objects change or go.
 */
#include "core/state/internal.h"

#include "tests/unit/state/sample_state_fixture.h"

static void remove_everything(struct state_fixture *f)
{
	f->state->hooks.dropped = NULL; /* the fixture has no letter for a lease */
	acquire(f, cid, "d3", EX);      /* so it is written before the older delegations */
	end_session(f, 2, false);
	end_lease(f, "one");
	end_lease(f, "two");
	remove_queue(f, "q");
	remove_queue(f, "r");
	assert_ok(
		SUBMIT(f, VALUE_REMOVE, ValueRemove, value_remove, CORE_CACHE_ROOT, bytes_of("v")));
	assert_ok(
		SUBMIT(f, VALUE_REMOVE, ValueRemove, value_remove, CORE_CACHE_ROOT, bytes_of("w")));
	end_session(f, 1, false);
}

static void assert_restores(const struct wire_buf *bytes, bool thin, uint64_t digest)
{
	struct state_restore *r = thin ? state_restore_new_thin(NULL) : state_restore_new(NULL);
	struct state *s = NULL;

	assert_int_equal(state_restore_feed(r, bytes->data, bytes->len), 0);
	assert_int_equal(state_restore_end(r, &s), 0);
	state_check(s);
	assert_int_equal(thin ? state_thin_digest(s) : state_digest(s), digest);
	assert_string_equal(state_session_of_node(s, 1)->delegations->name, "d1");
	state_free(s);
}

/* Returns false if the snapshot was complete before the removal. */
static bool remove_after(unsigned slices, bool thin)
{
	struct state_fixture *f = fixture_new(NULL, 3);
	struct wire_buf bytes = {0};
	struct state_snapshot *snap;
	uint64_t digest;
	bool more = true;

	make_sample(f);
	digest = thin ? state_thin_digest(f->state) : state_digest(f->state);
	snap = thin ? state_snapshot_begin_thin(f->state) : state_snapshot_begin(f->state);
	for (unsigned i = 0; i < slices && more; i++) {
		more = state_snapshot_next(snap, 1, &bytes);
	}
	remove_everything(f);
	while (more && state_snapshot_next(snap, 1, &bytes)) {
	}
	assert_restores(&bytes, thin, digest);
	state_snapshot_free(snap);
	wire_buf_fini(&bytes);
	fixture_free(f);
	return more;
}

static void remove_after_each_slice(bool thin)
{
	unsigned slices = 0;

	while (remove_after(slices, thin)) {
		slices++;
	}
	assert_true(slices > 10);
}

static void a_snapshot_has_the_objects_that_go_meanwhile(void **state)
{
	remove_after_each_slice(false);
}

static void so_has_the_snapshot_for_a_client(void **state)
{
	remove_after_each_slice(true);
}

/* As when a snapshot of the leader replaces the state. */
static void a_state_is_freed_in_steps_while_its_snapshots_are_open(void **state)
{
	struct state_fixture *f = *state;
	struct state_snapshot *snap, *thin;
	unsigned steps = 1;

	make_sample(f);
	snap = state_snapshot_begin(f->state);
	thin = state_snapshot_begin_thin(f->state);
	while (!state_free_some(f->state, 1)) {
		assert_null(snap->state);
		assert_null(thin->state);
		steps++;
	}
	f->state = NULL;
	assert_true(steps >= 6 + 1 + 2 + 1); /* locks; then further leases, values and jobs */
	state_snapshot_free(snap);
	state_snapshot_free(thin);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_snapshot_has_the_objects_that_go_meanwhile),
		cmocka_unit_test(so_has_the_snapshot_for_a_client),
		unit_test_with_state(a_state_is_freed_in_steps_while_its_snapshots_are_open),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
