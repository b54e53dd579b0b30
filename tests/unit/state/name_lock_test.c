/*
 * name_lock_test.c - locks that a session holds by name: which session gets one, what it excludes,
 * how it ends; second names, attributes, permanence and forced release; all of this in snapshots.
 */
#include "tests/invariants/invariants.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/name_fixture.h"

#define R(start, end) ((struct core_range){(start), (end)})

static const struct core_attr rw = {.mode = 0660, .uid = 7, .gid = 8, .mtime_ns = 9};

/* --- exclusion ---------------------------------------------------------------------------- */

static void one_gets_it(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	assert_status(f, ST_OK);
	assert_true(f->token != 0);
	take_name(f, 2, "x");
	assert_status(f, ST_BUSY);
	take_dir(f, 1, "x");
	assert_status(f, ST_BUSY);
	assert_lock(f, "x", "A");
	drop_name(f, 1, "x");
	assert_status(f, ST_OK);
	assert_null(lock_named(f, "x"));
	take_dir(f, 2, "x");
	assert_status(f, ST_OK);
}

static void whatever_is_held_or_permanent_is_taken(void **state)
{
	struct state_fixture *f = *state;

	acquire(f, ann, "flock", SH);
	acquire_range(f, ann, "range", SH, R(5, 5));
	set_attr(f, 1, "permanent", CORE_SET_MODE, &rw);
	take_name(f, 1, "flock");
	assert_status(f, ST_BUSY);
	take_name(f, 1, "range");
	assert_status(f, ST_BUSY);
	take_name(f, 1, "permanent");
	assert_status(f, ST_BUSY);
}

static void it_excludes_flock_and_ranges(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	acquire(f, ann, "x", SH | NB);
	assert_status(f, ST_BUSY);
	acquire_range(f, ann, "x", SH | NB, R(3, 4));
	assert_status(f, ST_BUSY);
	acquire(f, bob, "x", SH);
	acquire_range(f, cid, "x", EX, R(3, 4));
	assert_lock(f, "x", "A<bC");
	drop_name(f, 1, "x");
	assert_events(f, "granted b");
	assert_lock(f, "x", "b<C");
	assert_null(lock_named(f, "x")->file);
}

/* `range` NULL: by flock(2). */
static void takes_over(struct state_fixture *f, struct who who, const char *name, uint64_t file,
	const struct core_range *range)
{
	Wire__Command cmd = command_of(f, who.node);
	Wire__LockAcquire op = WIRE__LOCK_ACQUIRE__INIT;

	op.name = bytes_of(name);
	op.owner = who.owner;
	op.from_name = file;
	ask_for_range(&op, range);
	cmd.op_case = WIRE__COMMAND__OP_LOCK_ACQUIRE;
	cmd.lock_acquire = &op;
	apply(f, &cmd);
}

static void its_maker_holds_it_by_a_descriptor_and_nobody_gets_in_between(void **state)
{
	struct state_fixture *f = *state;
	uint64_t file;

	take_name(f, 1, "x");
	file = lock_named(f, "x")->file->id;
	name_value(f, 1, "x", "4711");
	acquire(f, bob, "x", EX);
	takes_over(f, (struct who){1, 2}, "x", file + 1, NULL); /* the id of a later file */
	assert_status(f, ST_BUSY);
	takes_over(f, ann, "x", file, NULL);
	assert_status(f, ST_OK);
	assert_lock(f, "x", "A<B");
	assert_null(lock_named(f, "x")->file);
	assert_int_equal(lock_named(f, "x")->value_len, 4);
	release(f, ann, "x");
	assert_events(f, "granted b");
}

static void of_a_range_of_it_others_get_the_rest(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	acquire_range(f, bob, "x", EX, R(5, 5));
	takes_over(f, ann, "x", lock_named(f, "x")->file->id, &(struct core_range){0, 4});
	assert_status(f, ST_OK);
	assert_events(f, "granted b");
}

static void only_its_session_gives_it_back(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	drop_name(f, 2, "x");
	assert_status(f, ST_DENIED);
	assert_lock(f, "x", "A");
	drop_name(f, 1, "y");
	assert_status(f, ST_DENIED);
	acquire(f, ann, "y", EX);
	drop_name(f, 1, "y");
	assert_status(f, ST_DENIED);
	assert_lock(f, "y", "A");
}

static void a_cancel_ends_what_its_acquire_got_and_nothing_later(void **state)
{
	struct state_fixture *f = *state;
	uint64_t seq;

	take_name(f, 1, "x");
	seq = f->answered_seq;
	cancel_name(f, 1, "x", seq);
	assert_lock(f, "x", "");
	take_name(f, 1, "x");
	cancel_name(f, 1, "x", seq);
	assert_lock(f, "x", "A");
	link_name(f, 1, "x", "y", LINK);
	cancel_name(f, 1, "y", f->answered_seq);
	assert_lock(f, "y", "");
	assert_lock(f, "x", "A");
}

static void tokens_grow_over_all_kinds_of_holder(void **state)
{
	struct state_fixture *f = *state;
	uint64_t token;

	acquire(f, ann, "x", EX);
	token = f->token;
	release(f, ann, "x");
	take_name(f, 1, "x");
	assert_true(f->token > token);
	token = f->token;
	drop_name(f, 1, "x");
	take_name(f, 2, "x");
	assert_true(f->token > token);
}

/* --- sessions ----------------------------------------------------------------------------- */

static void a_resumed_session_keeps_it(void **state)
{
	struct state_fixture *f = *state;
	uint64_t token;

	take_name(f, 1, "x");
	token = f->token;
	acquire(f, ann, "flock", EX);
	take_dir(f, 1, "y");
	open_session(f, 1, true);
	assert_events(f, "dropped a, resumed 1");
	assert_lock(f, "x", "A");
	assert_int_equal(lock_named(f, "x")->holders->token, token);
	open_session(f, 1, true);
	assert_lock(f, "x", "A");
	assert_lock(f, "y", "A");
	cancel_name(f, 1, "x", 1); /* the seq is of an earlier incarnation */
	assert_lock(f, "x", "A");
	drop_name(f, 1, "x");
	assert_status(f, ST_OK);
	take_name(f, 1, "x");
	assert_status(f, ST_OK);
}

static void who_waits_goes_on_waiting_over_a_resumption(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	acquire(f, bob, "x", EX);
	open_session(f, 1, true);
	assert_lock(f, "x", "A<B");
	drop_name(f, 1, "x");
	assert_lock(f, "x", "B");
}

static void the_end_of_the_session_ends_it(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	take_name(f, 1, "y");
	acquire(f, bob, "y", EX);
	open_session(f, 1, true);
	end_session(f, 1, true);
	assert_lock(f, "x", "");
	assert_lock(f, "y", "B");
	take_name(f, 3, "z");
	open_session(f, 3, false);
	assert_lock(f, "z", "");
}

/* --- second names ------------------------------------------------------------------------- */

static void a_link_is_the_same_file_with_its_value(void **state)
{
	struct state_fixture *f = *state;
	const struct lock *x;

	take_name(f, 1, "temp");
	name_value(f, 1, "temp", "4711");
	link_name(f, 1, "temp", "x", LINK);
	assert_status(f, ST_OK);
	x = lock_named(f, "x");
	assert_int_equal(x->file->id, lock_named(f, "temp")->file->id);
	assert_int_equal(state_links(f->state, x->file->id), 2);
	assert_memory_equal(x->value, "4711", 4);
	drop_name(f, 1, "temp");
	assert_int_equal(state_links(f->state, x->file->id), 1);
	assert_lock(f, "x", "A");
}

static void a_link_takes_only_what_is_free_and_gives_only_what_is_held(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "temp");
	take_name(f, 2, "x");
	acquire(f, ann, "flock", SH);
	link_name(f, 1, "temp", "x", LINK);
	assert_status(f, ST_BUSY);
	link_name(f, 1, "temp", "flock", LINK);
	assert_status(f, ST_BUSY);
	link_name(f, 1, "temp", "temp", LINK);
	assert_status(f, ST_BUSY);
	link_name(f, 1, "x", "y", LINK);
	assert_status(f, ST_DENIED);
	link_name(f, 1, "flock", "y", LINK);
	assert_status(f, ST_DENIED);
	link_name(f, 1, "temp", "a/b", LINK);
	assert_status(f, ST_DENIED);
	assert_null(lock_named(f, "y"));
}

static void a_move_gives_the_old_name_up(void **state)
{
	struct state_fixture *f = *state;
	uint64_t id;

	take_name(f, 1, "a");
	id = lock_named(f, "a")->file->id;
	acquire(f, bob, "a", EX);
	link_name(f, 1, "a", "b", MOVE);
	assert_status(f, ST_OK);
	assert_lock(f, "a", "B");
	assert_lock(f, "b", "A");
	assert_int_equal(lock_named(f, "b")->file->id, id);
	assert_int_equal(state_links(f->state, id), 1);
	link_name(f, 1, "b", "b", MOVE);
	assert_status(f, ST_OK);
	assert_lock(f, "b", "A");
}

static void a_move_replaces_only_what_the_session_holds_by_name_itself(void **state)
{
	struct state_fixture *f = *state;
	uint64_t token;

	take_name(f, 1, "a");
	name_value(f, 1, "a", "new");
	take_name(f, 1, "b");
	token = f->token;
	take_name(f, 2, "c");
	link_name(f, 1, "a", "c", REPLACE);
	assert_status(f, ST_BUSY);
	link_name(f, 1, "a", "b", MOVE);
	assert_status(f, ST_BUSY);
	acquire(f, cid, "b", SH);
	link_name(f, 1, "a", "b", REPLACE);
	assert_status(f, ST_BUSY); /* a request waits for b */
	cancel(f, cid, "b", f->nodes[3].seq);
	link_name(f, 1, "a", "b", REPLACE);
	assert_status(f, ST_OK);
	assert_true(f->token > token);
	assert_lock(f, "a", "");
	assert_memory_equal(lock_named(f, "b")->value, "new", 3);
}

/* rename(2): "does nothing, and returns a success status". */
static void a_move_onto_another_name_of_the_same_file_does_nothing(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "a");
	link_name(f, 1, "a", "b", LINK);
	link_name(f, 1, "a", "b", REPLACE);
	assert_status(f, ST_OK);
	assert_lock(f, "a", "A");
	assert_lock(f, "b", "A");
	link_name(f, 1, "a", "b", MOVE);
	assert_status(f, ST_BUSY);
}

/* --- attributes --------------------------------------------------------------------------- */

static void attributes_of_one_held_by_name_change_and_go_with_it(void **state)
{
	struct state_fixture *f = *state;

	take_dir(f, 1, "x");
	set_attr(f, 2, "x", CORE_SET_MTIME, &rw);
	assert_int_equal(lock_named(f, "x")->file->attr.mtime_ns, 9);
	assert_int_equal(lock_named(f, "x")->file->attr.mode, 0644);
	set_attr(f, 2, "x", CORE_SET_MODE | CORE_SET_UID | CORE_SET_GID, &rw);
	assert_int_equal(lock_named(f, "x")->file->attr.mode, 0660);
	assert_int_equal(lock_named(f, "x")->file->attr.uid, 7);
	assert_false(lock_named(f, "x")->file->permanent);
	set_attr(f, 1, "x", 0, NULL);
	assert_lock(f, "x", "A");
	drop_name(f, 1, "x");
	assert_null(lock_named(f, "x"));
}

static void a_write_changes_the_time(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	name_value(f, 1, "x", "v");
	assert_int_equal(lock_named(f, "x")->file->attr.mtime_ns, f->unix_ms * 1000000);
	name_value(f, 2, "x", "w");
	assert_status(f, ST_DENIED);
}

static void a_permanent_lock_stays_until_it_is_removed(void **state)
{
	struct state_fixture *f = *state;

	acquire(f, ann, "x", EX);
	set_attr(f, 1, "x", CORE_SET_MODE, &rw);
	assert_status(f, ST_OK);
	set_value(f, ann, "x", "v", 1);
	release(f, ann, "x");
	assert_lock(f, "x", "");
	assert_non_null(lock_named(f, "x"));
	assert_int_equal(lock_named(f, "x")->value_len, 0);
	end_session(f, 1, true);
	assert_non_null(lock_named(f, "x"));
	acquire(f, bob, "x", SH);
	assert_status(f, ST_OK);
	acquire_range(f, cid, "x", EX, R(0, 3));
	assert_lock(f, "x", "b<C");
	set_attr(f, 2, "x", 0, NULL);
	assert_lock(f, "x", "b<C");
	release(f, bob, "x");
	release_range(f, cid, "x", CORE_RANGE_WHOLE);
	assert_null(lock_named(f, "x"));
}

static void a_time_alone_makes_nothing_permanent(void **state)
{
	struct state_fixture *f = *state;

	set_attr(f, 1, "x", CORE_SET_MTIME, &rw);
	assert_status(f, ST_OK);
	assert_null(lock_named(f, "x"));
	set_attr(f, 1, "x", 0, NULL);
	assert_status(f, ST_OK);
	assert_null(lock_named(f, "x"));
}

/* The state must check this, because the asking node may have old attributes. */
static void only_its_owner_changes_a_permanent_lock(void **state)
{
	const struct core_attr open = {.mode = 0666, .uid = 9, .gid = 9};
	struct state_fixture *f = *state;

	set_attr_by(f, 1, "x", CORE_SET_MODE, &rw, 7);
	assert_status(f, ST_OK);
	set_attr_by(f, 2, "x", CORE_SET_MODE, &open, 9);
	assert_status(f, ST_DENIED);
	set_attr_by(f, 2, "x", 0, NULL, 9);
	assert_status(f, ST_DENIED);
	assert_int_equal(lock_named(f, "x")->file->attr.mode, 0660);
	set_attr_by(f, 2, "x", CORE_SET_MTIME, &open, 9);
	assert_status(f, ST_OK);
	set_attr_by(f, 2, "x", CORE_SET_MODE, &open, 7);
	assert_int_equal(lock_named(f, "x")->file->attr.mode, 0666);
	set_attr_by(f, 2, "x", 0, NULL, 7);
	assert_null(lock_named(f, "x"));
}

static void nonsense_is_refused(void **state)
{
	const struct core_attr bad = {.mode = 010000};
	struct state_fixture *f = *state;
	Wire__LockFile file = wire_file(false);

	file.mode = 010000;
	take_file(f, 1, "x", &file);
	assert_status(f, ST_DENIED);
	take_file(f, 1, "x", NULL);
	assert_status(f, ST_DENIED);
	take_name(f, 1, "a/b");
	assert_status(f, ST_DENIED);
	set_attr(f, 1, "x", CORE_SET_MODE, &bad);
	assert_status(f, ST_DENIED);
	set_attr(f, 1, "..", CORE_SET_MODE, &rw);
	assert_status(f, ST_DENIED);
	break_lock(f, 1, "", 0);
	assert_status(f, ST_DENIED);
	acquire(f, (struct who){1, 0}, "x", EX);
	assert_status(f, ST_DENIED);
	assert_null(lock_named(f, "x"));
}

static void limits_hold(void **state)
{
	struct state_limits limits;
	struct state_fixture *f;

	(void)state;
	state_limits_default(&limits);
	limits.locks_max = 2;
	f = fixture_new(&limits, 2);
	take_name(f, 1, "a");
	set_attr(f, 1, "b", CORE_SET_MODE, &rw);
	take_name(f, 1, "c");
	assert_status(f, ST_NO_SPACE);
	set_attr(f, 1, "c", CORE_SET_MODE, &rw);
	assert_status(f, ST_NO_SPACE);
	link_name(f, 1, "a", "c", LINK);
	assert_status(f, ST_NO_SPACE);
	fixture_free(f);
}

/* --- forced release ----------------------------------------------------------------------- */

static void force_ends_holders_of_any_kind_and_not_waiters(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "name");
	acquire(f, bob, "name", EX);
	break_lock(f, 3, "name", 0);
	assert_status(f, ST_OK);
	assert_lock(f, "name", "B");
	acquire(f, (struct who){1, 5}, "flock", SH);
	acquire(f, (struct who){2, 5}, "flock", SH);
	acquire(f, (struct who){3, 5}, "flock", EX);
	break_lock(f, 3, "flock", 0);
	assert_lock(f, "flock", "C");
	acquire_range(f, ann, "range", EX, R(0, 9));
	acquire_range(f, bob, "range", EX, R(20, 29));
	break_lock(f, 3, "range", 0);
	assert_lock(f, "range", "");
	assert_null(lock_named(f, "range"));
	break_lock(f, 3, "range", 0);
	assert_status(f, ST_DENIED);
}

static void force_spares_who_came_later(void **state)
{
	struct state_fixture *f = *state;
	uint64_t token;

	acquire(f, ann, "x", SH);
	token = f->token;
	acquire(f, bob, "x", SH);
	break_lock(f, 3, "x", token);
	assert_lock(f, "x", "b");
	break_lock(f, 3, "x", token);
	assert_status(f, ST_DENIED);
	assert_lock(f, "x", "b");
}

static uint64_t blamed_node;

static void on_forced(
	void *ctx, const struct lock *lock, const struct session *by, uint32_t uid, size_t n)
{
	blamed_node = by->node;
}

/* Node 1 takes the lock, and `sender` breaks it in the name of node 3. */
static uint64_t blamed_for_a_break_by(struct state_fixture *f, uint64_t sender)
{
	Wire__LockBreak op = WIRE__LOCK_BREAK__INIT;
	struct state_hooks hooks = *hooks_of(f);
	Wire__Command cmd;

	hooks.forced = on_forced;
	state_set_hooks(f->state, &hooks);
	take_name(f, 1, "x");
	op.name = bytes_of("x");
	op.node = 3;
	cmd = command_of(f, sender);
	cmd.op_case = WIRE__COMMAND__OP_LOCK_BREAK;
	cmd.lock_break = &op;
	apply(f, &cmd);
	return blamed_node;
}

/* Otherwise a client could hide that it has taken the lock of another. */
static void only_the_holder_names_another_operator(void **state)
{
	assert_int_equal(blamed_for_a_break_by(*state, 1), 3);
	assert_int_equal(blamed_for_a_break_by(*state, 2), 2);
}

/* The holder's front-end is told that the lock is lost, and would never release the rest. */
static void who_loses_a_range_by_force_loses_all(void **state)
{
	struct state_fixture *f = *state;
	uint64_t token;

	acquire_range(f, ann, "x", EX, R(0, 9));
	token = f->token;
	acquire_range(f, bob, "x", EX, R(40, 49));
	acquire_range(f, ann, "x", SH, R(20, 29));
	break_lock(f, 3, "x", token);
	assert_status(f, ST_OK);
	assert_lock(f, "x", "B");
}

static void force_leaves_a_permanent_lock_in_place(void **state)
{
	struct state_fixture *f = *state;

	set_attr(f, 1, "x", CORE_SET_MODE, &rw);
	acquire(f, ann, "x", EX);
	break_lock(f, 2, "x", 0);
	assert_lock(f, "x", "");
	assert_non_null(lock_named(f, "x"));
}

/* --- snapshots ---------------------------------------------------------------------------- */

static void random_command(struct state_fixture *f, uint64_t *seed)
{
	static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
	uint64_t node = 1 + draw_below(seed, 4);
	struct who who = {node, 1 + draw_below(seed, 6)};
	const char *name = names[draw_below(seed, 6)];
	const char *other = names[draw_below(seed, 6)];
	const struct claim *c = claim_of(f, who);

	switch (draw_below(seed, 13)) {
	case 0:
	case 1:
		take_name(f, node, name);
		break;
	case 2:
		take_dir(f, node, name);
		break;
	case 3:
		drop_name(f, node, name);
		break;
	case 4:
		cancel_name(f, node, name, f->nodes[node].seq);
		break;
	case 5:
		link_name(f, node, name, other, (enum link_how)(draw_below(seed, 2)));
		break;
	case 6:
		link_name(f, node, name, other, REPLACE);
		break;
	case 7:
		set_attr(f, node, name, (unsigned)draw_below(seed, 16), &rw);
		break;
	case 8:
		break_lock(f, node, name, 0);
		break;
	case 9:
		name_value(f, node, name, other);
		break;
	case 10:
		acquire(f, who, c != NULL ? "a" : name, (unsigned)draw_below(seed, 4));
		break;
	case 11:
		acquire_range(
			f, who, name, (unsigned)draw_below(seed, 4), R(0, draw_below(seed, 9)));
		break;
	default:
		if (draw_below(seed, 4) == 0) {
			open_session(f, node, draw_below(seed, 4) != 0);
		}
		release(f, who, name);
		break;
	}
}

static struct state *through_a_snapshot(struct state_fixture *f, uint64_t *seed)
{
	struct state_snapshot *snap = state_snapshot_begin(f->state);
	struct state_restore *r = state_restore_new(NULL);
	struct wire_buf out = {0};
	struct state *restored = NULL;

	while (state_snapshot_next(snap, 1, &out)) {
		for (uint64_t n = draw_below(seed, 4); n > 0; n--) {
			random_command(f, seed);
		}
	}
	state_snapshot_free(snap);
	assert_int_equal(state_restore_feed(r, out.data, out.len), 0);
	assert_int_equal(state_restore_end(r, &restored), 0);
	wire_buf_fini(&out);
	return restored;
}

static void snapshots_are_of_their_moment(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 200; seed++) {
		struct state_fixture *f = fixture_new(NULL, 4);
		uint64_t rng = seed;

		for (int round = 0; round < 8; round++) {
			struct state *restored;
			uint64_t digest;

			for (uint64_t n = draw_below(&rng, 30); n > 0; n--) {
				random_command(f, &rng);
			}
			digest = state_digest(f->state);
			restored = through_a_snapshot(f, &rng);
			state_check(restored);
			assert_int_equal(state_digest(restored), digest);
			state_free(restored);
		}
		fixture_free(f);
	}
}

static void a_name_does_not_become_an_invalid_range(void **state)
{
	struct state_fixture *f = *state;

	take_name(f, 1, "x");
	assert_int_equal(SUBMIT(f, LOCK_ACQUIRE, LockAcquire, lock_acquire, bytes_of("x"), 1,
				 .kind = WIRE__LOCK_KIND__RECORD, .start = 5, .end = 4,
				 .from_name = lock_named(f, "x")->file->id),
		ST_DENIED);
	assert_int_equal(claim_owner(lock_named(f, "x")->holders).kind, CORE_NAME);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(one_gets_it),
		unit_test_with_state(whatever_is_held_or_permanent_is_taken),
		unit_test_with_state(it_excludes_flock_and_ranges),
		unit_test_with_state(its_maker_holds_it_by_a_descriptor_and_nobody_gets_in_between),
		unit_test_with_state(of_a_range_of_it_others_get_the_rest),
		unit_test_with_state(only_its_session_gives_it_back),
		unit_test_with_state(a_cancel_ends_what_its_acquire_got_and_nothing_later),
		unit_test_with_state(tokens_grow_over_all_kinds_of_holder),
		unit_test_with_state(a_resumed_session_keeps_it),
		unit_test_with_state(who_waits_goes_on_waiting_over_a_resumption),
		unit_test_with_state(the_end_of_the_session_ends_it),
		unit_test_with_state(a_link_is_the_same_file_with_its_value),
		unit_test_with_state(a_link_takes_only_what_is_free_and_gives_only_what_is_held),
		unit_test_with_state(a_move_gives_the_old_name_up),
		unit_test_with_state(a_move_replaces_only_what_the_session_holds_by_name_itself),
		unit_test_with_state(a_move_onto_another_name_of_the_same_file_does_nothing),
		unit_test_with_state(attributes_of_one_held_by_name_change_and_go_with_it),
		unit_test_with_state(a_write_changes_the_time),
		unit_test_with_state(a_permanent_lock_stays_until_it_is_removed),
		unit_test_with_state(a_time_alone_makes_nothing_permanent),
		unit_test_with_state(only_its_owner_changes_a_permanent_lock),
		unit_test_with_state(nonsense_is_refused),
		unit_test_with_state(limits_hold),
		unit_test_with_state(force_ends_holders_of_any_kind_and_not_waiters),
		unit_test_with_state(force_spares_who_came_later),
		unit_test_with_state(only_the_holder_names_another_operator),
		unit_test_with_state(who_loses_a_range_by_force_loses_all),
		unit_test_with_state(force_leaves_a_permanent_lock_in_place),
		cmocka_unit_test(snapshots_are_of_their_moment),
		unit_test_with_state(a_name_does_not_become_an_invalid_range),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
