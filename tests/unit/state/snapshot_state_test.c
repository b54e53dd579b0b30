/*
 * snapshot_state_test.c - a snapshot shows the state of the moment at which it was begun, whatever
 * happens while it is taken.
 */

#include "tests/unit/state/snapshot_state_fixture.h"

#include "tests/unit/aborts.h"

enum {
	NODES = 4,
	OWNERS = 6, /* per node */
	LOCKS = 8,
	SEEDS = 300,
};

/* --- random commands ---------------------------------------------------------------------- */

/* The owner may have been handed the lock while it waits, and hands it to the next waiter. */
static void hand_on(struct state_fixture *f, const struct claim *c)
{
	const struct claim *waiter = c->token != 0 ? c->lock->waiters : c->next;
	Wire__Command cmd = command_of(f, c->of->node);
	Wire__LockRelease op = WIRE__LOCK_RELEASE__INIT;
	Wire__LockNext next = WIRE__LOCK_NEXT__INIT;

	op.name = wire_name(c->lock->name, c->lock->name_len);
	op.owner = c->owner;
	op.told = (f->index << LOCK_TOKEN_SHIFT) + 1000;
	if (waiter != NULL) {
		next.incarnation = waiter->of->incarnation;
		next.seq = waiter->seq;
		next.token = op.told + 1;
		op.next = &next;
	}
	cmd.op_case = WIRE__COMMAND__OP_LOCK_RELEASE;
	cmd.lock_release = &op;
	apply(f, &cmd);
}

static void random_command(struct state_fixture *f, uint64_t *seed)
{
	struct who who = {1 + draw_below(seed, NODES), 1 + draw_below(seed, OWNERS)};
	const struct claim *c = claim_of(f, who);
	uint64_t dice = draw_below(seed, 1000);
	char name[256] = {0};

	(void)snprintf(
		name, sizeof name, "lock %llu", (unsigned long long)(draw_below(seed, LOCKS)));
	if (c != NULL) {
		memcpy(name, c->lock->name, c->lock->name_len + 1u);
	}
	if (dice < 550) {
		acquire(f, who, name, (unsigned)draw_below(seed, 4));
	} else if (dice < 650 && c != NULL && !c->shared) {
		hand_on(f, c);
	} else if (dice < 750) {
		release(f, who, name);
	} else if (dice < 850) {
		cancel(f, who, name, c != NULL ? c->seq : 1);
	} else if (dice < 990) {
		set_value(f, who, name, name, draw_below(seed, 7));
	} else {
		if (dice < 993) {
			end_session(f, who.node, draw_below(seed, 2) == 1);
		}
		open_session(f, who.node, dice < 996);
	}
}

/* --- taking and restoring ----------------------------------------------------------------- */

/* Take a snapshot in slices of random size, with commands in between. */
static void take_with_changes(
	struct state_fixture *f, uint64_t *seed, uint64_t busy, struct wire_buf *out)
{
	struct state_snapshot *snap = state_snapshot_begin(f->state);
	uint64_t index = f->index;

	do {
		for (uint64_t n = draw_below(seed, busy + 1); n > 0; n--) {
			random_command(f, seed);
		}
	} while (state_snapshot_next(snap, draw_below(seed, 300), out));
	assert_int_equal(state_snapshot_index(snap), index);
	random_command(f, seed); /* the snapshot is complete, but not freed */
	state_snapshot_free(snap);
}

static struct state *restore_in_pieces(const struct wire_buf *from, uint64_t *seed)
{
	struct state_restore *r = state_restore_new(NULL);
	struct state *s = NULL;
	size_t at = 0;

	while (at < from->len) {
		size_t n = draw_below(seed, draw_below(seed, 2) == 0 ? 4 : 700);

		n = MIN(n, from->len - at);
		assert_int_equal(state_restore_feed(r, from->data + at, n), 0);
		at += n;
	}
	assert_int_equal(state_restore_end(r, &s), 0);
	state_check(s);
	return s;
}

/* Apply what the fixture logged after `index` to a restored state. */
static void replay(struct state *s, const struct wire_buf *log, uint64_t index)
{
	size_t at = 0;
	uint32_t len;

	while (at < log->len) {
		memcpy(&len, log->data + at, sizeof len);
		at += sizeof len;
		assert_int_equal(state_apply(s, ++index, log->data + at, len), 0);
		at += len;
	}
}

/* --- snapshots of one moment -------------------------------------------------------------- */

static void same_listing(const struct state *a, const struct state *b)
{
	const struct lock *l = state_locks(a);
	const struct lock *m = state_locks(b);

	for (; l != NULL && m != NULL; l = l->next, m = m->next) {
		assert_int_equal(l->serial, m->serial);
		assert_string_equal(l->name, m->name);
	}
	assert_true(l == NULL && m == NULL);
}

static void snapshot_is_of_the_moment_it_was_begun(void **state)
{
	for (uint64_t first = 1; first <= SEEDS; first++) {
		struct state_fixture *f = fixture_new(NULL, NODES);
		struct wire_buf log = {0}, out = {0};
		uint64_t seed = first;
		struct state *restored;
		uint64_t digest, index;

		for (uint64_t n = draw_below(&seed, 200); n > 0; n--) {
			random_command(f, &seed);
		}
		digest = state_digest(f->state);
		index = f->index;
		f->log = &log;
		take_with_changes(f, &seed, first % 5, &out);
		restored = restore_in_pieces(&out, &seed);
		assert_int_equal(state_digest(restored), digest);
		assert_int_equal(state_index(restored), index);

		/* From there, the log must lead both to the same state. */
		for (unsigned n = 0; n < 100; n++) {
			random_command(f, &seed);
		}
		replay(restored, &log, index);
		state_check(restored);
		assert_int_equal(state_digest(restored), state_digest(f->state));
		same_listing(restored, f->state);
		state_free(restored);
		wire_buf_fini(&log);
		wire_buf_fini(&out);
		fixture_free(f);
	}
}

static void snapshots_follow_each_other(void **state)
{
	struct state_fixture *f = *state;
	uint64_t seed = 5;

	for (unsigned i = 0; i < 50; i++) {
		struct wire_buf out = {0};
		uint64_t digest = state_digest(f->state);
		struct state *restored;

		take_with_changes(f, &seed, 3, &out);
		restored = restore_in_pieces(&out, &seed);
		assert_int_equal(state_digest(restored), digest);
		state_free(restored);
		wire_buf_fini(&out);
	}
}

static void snapshot_of_nothing_restores_to_nothing(void **state)
{
	struct state *empty = state_new(NULL, NULL);
	struct wire_buf out = {0};
	struct state *restored;

	take(empty, &out);
	assert_int_equal(restore(out.data, out.len, &restored), 0);
	assert_int_equal(state_digest(restored), state_digest(empty));
	assert_int_equal(state_index(restored), 0);
	state_free(restored);
	state_free(empty);
	wire_buf_fini(&out);
}

static void members_and_their_highest_id_are_kept(void **state)
{
	static const uint8_t uuid[16] = "first directory";
	struct state_fixture *f = *state;
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	struct wire_buf out = {0};
	struct state *restored;

	open.node = 7;
	open.nonce = 1;
	open.uuid = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)uuid, .len = sizeof uuid};
	open_with(f, &open);
	end_session(f, 7, true);
	take(f->state, &out);
	assert_int_equal(restore(out.data, out.len, &restored), 0);
	assert_int_equal(state_member_max(restored), 7);
	assert_memory_equal(state_member_uuid(restored, 7), uuid, sizeof uuid);
	assert_null(state_member_uuid(restored, 1));
	state_free(restored);
	wire_buf_fini(&out);
}

/* Claims beyond the limit of one record go into further ones, so that no record is large. */
static void lock_with_many_claims_takes_several_records(void **state)
{
	static const uint64_t shapes[][2] = {
		{1, 63}, {1, 64}, {64, 1}, {64, 0}, {65, 200}, {128, 128}, {1, 500}, {500, 0}};

	for (size_t i = 0; i < ARRAY_SIZE(shapes); i++) {
		struct state_fixture *f = fixture_new(NULL, NODES);
		struct wire_buf out = {0};
		struct state *restored;
		uint64_t owner = 1;

		for (; owner <= shapes[i][0]; owner++) {
			acquire(f, (struct who){1, owner}, "x", SH);
		}
		for (; owner <= shapes[i][0] + shapes[i][1]; owner++) {
			acquire(f, (struct who){2, owner}, "x", EX);
		}
		take(f->state, &out);
		assert_int_equal(restore(out.data, out.len, &restored), 0);
		state_check(restored);
		assert_int_equal(state_digest(restored), state_digest(f->state));
		state_free(restored);
		wire_buf_fini(&out);
		fixture_free(f);
	}
}

static void session_with_all_locks_may_end_in_between(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};
	struct state_snapshot *snap;
	struct state *restored;
	uint64_t digest, seed = 3;

	for (uint64_t owner = 1; owner <= 500; owner++) {
		char name[16];

		(void)snprintf(name, sizeof name, "%llu", (unsigned long long)owner);
		acquire(f, (struct who){1, owner}, name, EX);
	}
	digest = state_digest(f->state);
	snap = state_snapshot_begin(f->state);
	assert_true(state_snapshot_next(snap, 1000, &out));
	end_session(f, 1, true);
	assert_int_equal(state_n_locks(f->state), 0);
	assert_false(state_snapshot_next(snap, 1000, &out));
	state_snapshot_free(snap);
	restored = restore_in_pieces(&out, &seed);
	assert_int_equal(state_digest(restored), digest);
	state_free(restored);
	wire_buf_fini(&out);
}

static void waiter_with_a_promise_may_cancel_in_between(void **state)
{
	struct state_fixture *f = *state;
	const struct who last = {3, 1};
	struct wire_buf out = {0};
	struct state_snapshot *snap;
	struct state *restored;
	uint64_t digest, seed = 3;

	for (uint64_t node = 1; node <= 3; node++) {
		acquire(f, (struct who){node, 1}, "x", EX);
	}
	hand_on(f, claim_of(f, (struct who){2, 1}));
	assert_int_not_equal(claim_of(f, last)->promised, 0);
	digest = state_digest(f->state);
	snap = state_snapshot_begin(f->state);
	cancel(f, last, "x", claim_of(f, last)->seq);
	assert_false(state_snapshot_next(snap, SIZE_MAX, &out));
	state_snapshot_free(snap);
	restored = restore_in_pieces(&out, &seed);
	assert_int_equal(state_digest(restored), digest);
	state_free(restored);
	wire_buf_fini(&out);
}

static void slices_keep_to_their_budget(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};
	struct state_snapshot *snap;
	size_t before;
	unsigned slices = 1;

	for (uint64_t owner = 1; owner <= 300; owner++) {
		char name[16];

		(void)snprintf(name, sizeof name, "%llu", (unsigned long long)owner);
		acquire(f, (struct who){1, owner}, name, EX);
	}
	snap = state_snapshot_begin(f->state);
	for (before = 0; state_snapshot_next(snap, 1000, &out); before = out.len) {
		assert_in_range(out.len - before, 1000, 1200);
		slices++;
	}
	assert_true(slices > 10);
	state_snapshot_free(snap);
	wire_buf_fini(&out);
}

static void snapshot_may_be_given_up_and_outlive_the_state(void **state)
{
	struct state *s = state_new(NULL, NULL);
	struct state_snapshot *snap = state_snapshot_begin(s);
	struct wire_buf out = {0};

	state_snapshot_free(snap);
	take(s, &out);
	wire_buf_fini(&out);
	snap = state_snapshot_begin(s);
	state_free(s);
	state_snapshot_free(snap);
	state_snapshot_free(NULL);
}

/* --- digest and check --------------------------------------------------------------------- */

static void digest_tells_states_apart(void **state)
{
	struct state_fixture *a = *state;
	struct state_fixture *b = fixture_new(NULL, 4);
	uint64_t seed = 1, same_seed = 1;

	for (unsigned i = 0; i < 50; i++) {
		assert_int_equal(state_digest(a->state), state_digest(b->state));
		random_command(a, &seed);
		assert_int_not_equal(state_digest(a->state), state_digest(b->state));
		random_command(b, &same_seed);
	}
	fixture_free(b);
}

#define assert_noticed(state, field, broken)                                                       \
	do {                                                                                       \
		__typeof__(field) good_ = (field);                                                 \
		(field) = (broken);                                                                \
		assert_true(ABORTS(state_check(state)));                                           \
		(field) = good_;                                                                   \
		state_check(state);                                                                \
	} while (0)

static void state_check_notices_what_must_not_be(void **state)
{
	struct state_fixture *f = *state;
	struct session *s;
	struct lock *l;

	acquire(f, ann, "x", EX);
	acquire(f, bob, "x", EX);
	acquire(f, (struct who){1, 2}, "y", EX);
	s = (struct session *)(uintptr_t)state_session_of_node(f->state, 1);
	l = (struct lock *)(uintptr_t)lock_named(f, "x");
	assert_noticed(f->state, s->id, 0);
	assert_noticed(f->state, s->node, 2);
	assert_noticed(f->state, s->incarnation, UINT64_MAX);
	assert_noticed(f->state, s->last_seq, 0);
	assert_noticed(f->state, s->n_claims, 1);
	assert_noticed(f->state, s->claims->seq, 2);
	assert_noticed(f->state, s->claims->session, s->id + 1);
	assert_noticed(f->state, s->claims->owner, 0);
	assert_noticed(f->state, l->holders->token, UINT64_MAX);
	assert_noticed(f->state, l->serial, UINT64_MAX);
	assert_noticed(f->state, l->name[0], 'z');
	assert_noticed(f->state, l->n_waiters, 0);
}

static void open_applying(struct state_fixture *f, uint64_t node, bool client, uint32_t applies)
{
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	Wire__Command cmd = command(f);

	open.node = open.nonce = node;
	open.ttl_ms = 5000;
	open.client = client;
	cmd.applies = applies;
	cmd.op_case = WIRE__COMMAND__OP_SESSION_OPEN;
	cmd.session_open = &open;
	apply(f, &cmd);
}

/* Ephemeral values are refused while a client is older. */
static void a_snapshot_keeps_the_formats_of_clients(void **state)
{
	for (uint32_t member = WIRE_FORMAT_RIGHTS; member <= WIRE_FORMAT_EPHEMERAL; member++) {
		struct state_fixture *f = fixture_new(NULL, 0);
		struct wire_buf bytes = {0};
		struct state *copy;

		open_applying(f, 1, false, member);
		open_applying(f, 2, true, WIRE_FORMAT_RIGHTS);
		open_applying(f, 3, true, WIRE_FORMAT_EPHEMERAL);
		take(f->state, &bytes);
		assert_int_equal(restore(bytes.data, bytes.len, &copy), 0);
		assert_int_equal(state_member_applies(copy, 2), WIRE_FORMAT_RIGHTS);
		assert_int_equal(state_member_applies(copy, 3), WIRE_FORMAT_EPHEMERAL);
		state_free(copy);
		wire_buf_fini(&bytes);
		fixture_free(f);
	}
}

static void a_snapshot_has_the_time_of_the_restore_from_a_backup(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf bytes = {0};
	struct state *restored = NULL;

	state_set_restored(f->state, 1234);
	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &restored), 0);
	assert_int_equal(state_restored_unix_ms(restored), 1234);
	state_free(restored);
	wire_buf_fini(&bytes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(snapshot_is_of_the_moment_it_was_begun),
		unit_test_with_state(snapshots_follow_each_other),
		cmocka_unit_test(snapshot_of_nothing_restores_to_nothing),
		unit_test_with_state(members_and_their_highest_id_are_kept),
		cmocka_unit_test(lock_with_many_claims_takes_several_records),
		unit_test_with_state(session_with_all_locks_may_end_in_between),
		unit_test_with_state(waiter_with_a_promise_may_cancel_in_between),
		cmocka_unit_test_setup_teardown(slices_keep_to_their_budget, setup_young, teardown),
		cmocka_unit_test(snapshot_may_be_given_up_and_outlive_the_state),
		cmocka_unit_test(a_snapshot_keeps_the_formats_of_clients),
		unit_test_with_state(digest_tells_states_apart),
		unit_test_with_state(state_check_notices_what_must_not_be),
		unit_test_with_state(a_snapshot_has_the_time_of_the_restore_from_a_backup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
