/*
 * snapshot_refused_test.c - invalid snapshots are refused: cut off, damaged, or of records that
 * contradict each other.
 */
#include "tests/unit/state/records_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

/* --- damaged bytes ------------------------------------------------------------------------ */

/* Take a snapshot of a small state that has something of everything. */
static void take_small(struct state_fixture *f, struct wire_buf *out)
{
	open_session(f, 3, true);
	acquire(f, ann, "x", EX);
	set_value(f, ann, "x", "here", 4);
	acquire(f, bob, "x", SH);
	acquire(f, cid, "y", SH);
	acquire(f, dan, "y", SH);
	acquire(f, (struct who){1, 2}, "y", EX);
	take(f->state, out);
}

static void every_truncated_snapshot_is_refused(void **state)
{
	struct wire_buf out = {0};
	struct state *restored;

	take_small(*state, &out);
	for (size_t len = 0; len < out.len; len++) {
		/* The copy has no further byte, so that reading past its end is noticed. */
		uint8_t *part = xmemdup(out.data, len);

		assert_int_equal(restore(part, len, &restored), -EBADMSG);
		free(part);
	}
	wire_buf_fini(&out);
}

static void bytes_after_the_end_are_refused(void **state)
{
	struct wire_buf out = {0};
	struct state *restored;

	take_small(*state, &out);
	wire_buf_append(&out, "", 1);
	assert_int_equal(restore(out.data, out.len, &restored), -EBADMSG);
	out.len--;
	(void)wire_buf_reserve(&out, out.len);
	wire_buf_append(&out, out.data, out.len);
	assert_int_equal(restore(out.data, out.len, &restored), -EBADMSG);
	wire_buf_fini(&out);
}

/* Return whether the data is restored. The restored state must then keep every invariant. */
static bool survives(const void *data, size_t len)
{
	struct state *restored = NULL;

	if (restore(data, len, &restored) < 0) {
		return false;
	}
	state_check(restored);
	state_free(restored);
	return true;
}

static void no_flipped_bit_does_harm(void **state)
{
	struct wire_buf out = {0};
	size_t refused = 0;

	take_small(*state, &out);
	for (size_t bit = 0; bit < 8 * out.len; bit++) {
		out.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
		refused += !survives(out.data, out.len);
		out.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	assert_true(refused > out.len); /* most of them; a changed uid cannot be noticed */
	assert_true(survives(out.data, out.len));
	wire_buf_fini(&out);
}

static void no_random_damage_does_harm(void **state)
{
	struct wire_buf out = {0};
	uint64_t seed = 11;

	take_small(*state, &out);
	for (unsigned i = 0; i < 20000; i++) {
		uint8_t *bad = xmemdup(out.data, out.len);

		for (uint64_t n = 1 + draw_below(&seed, 6); n > 0; n--) {
			bad[draw_below(&seed, out.len)] = (uint8_t)draw(&seed);
		}
		(void)survives(bad, out.len);
		free(bad);
	}
	wire_buf_fini(&out);
}

static void record_above_the_limit_is_refused_at_its_header(void **state)
{
	struct state_restore *r = state_restore_new(NULL);
	struct state *restored;

	assert_int_equal(state_restore_feed(r, "\xff\xff\xff", 3), 0);
	assert_int_equal(state_restore_feed(r, "\xff", 1), -EBADMSG);
	assert_int_equal(state_restore_feed(r, "", 0), -EBADMSG);
	assert_int_equal(state_restore_end(r, &restored), -EBADMSG);
	state_restore_free(NULL);
}

/* --- records that contradict each other --------------------------------------------------- */

/* take_small() as records: header, 4 members, 4 sessions, x, y, the root of values, end. */
enum {
	HEADER = 0,
	MEMBER = 1,
	SESSION = 5,
	OUTCOMES = 9,
	LOCK_X = 13,
	LOCK_Y = 14,
	END = 16 /* behind the root of the values */
};

static void make_range(Wire__SnapClaim *w, uint64_t start, uint64_t end)
{
	w->kind = WIRE__LOCK_KIND__RECORD;
	w->start = start;
	w->end = end;
}

/* Make change number `what`. Return the error that it must cause; 0: there is no such change. */
static int change(struct records *r, unsigned what)
{
	Wire__SnapLock *x = r->r[LOCK_X]->lock;
	Wire__SnapLock *y = r->r[LOCK_Y]->lock;
	Wire__SnapSession *s = r->r[SESSION]->session;
	Wire__SnapOutcomes *o = r->r[OUTCOMES]->outcomes;

	switch (what) {
	case 0:
		r->r[HEADER]->header->format = WIRE_FORMAT_NEWEST + 1;
		return -EPROTO;
	case 1:
		r->r[HEADER]->header->format = 0;
		break;
	case 2:
		r->r[HEADER]->header->epoch = r->r[HEADER]->header->index + 1;
		break;
	case 3:
		r->r[HEADER]->header->index = 1; /* tokens and sessions of the future */
		r->r[HEADER]->header->epoch = 1;
		break;
	case 4:
		r->r[HEADER]->header->locks_created = 1;
		break;
	case 5:
		swap(r, HEADER, MEMBER);
		break;
	case 6:
		swap(r, MEMBER, SESSION);
		break;
	case 7:
		swap(r, SESSION, LOCK_X);
		break;
	case 8:
		swap(r, LOCK_Y, END);
		break;
	case 9:
		r->r[END]->end->records++;
		break;
	case 10:
		r->r[MEMBER]->member->node = 0;
		break;
	case 11:
		r->r[MEMBER]->member->node = r->r[MEMBER + 1]->member->node;
		break;
	case 12:
		r->r[MEMBER]->member->uuid = bytes_of("short");
		break;
	case 13:
		s->node = 99;
		break;
	case 14:
		s->node = r->r[SESSION + 1]->session->node;
		break;
	case 15:
		swap(r, SESSION, SESSION + 1); /* not in the order of ids */
		break;
	case 16:
		s->id = 0;
		break;
	case 17:
		s->incarnation = s->id - 1;
		break;
	case 18:
		s->incarnation = UINT64_MAX;
		break;
	case 19:
		s->last_seq = 0; /* its claims have larger numbers */
		break;
	case 20:
		x->name = bytes_of("");
		break;
	case 21:
		x->name = bytes_of("a/b");
		break;
	case 22:
		x->name = y->name;
		break;
	case 23:
		x->serial = y->serial;
		break;
	case 24:
		x->serial = 0;
		break;
	case 25:
		x->n_holders = 0; /* waiters without a holder */
		break;
	case 26:
		x->holders[0]->token = 0;
		break;
	case 27:
		x->holders[0]->token = UINT64_MAX;
		break;
	case 28:
		x->waiters[0]->token = x->holders[0]->token;
		break;
	case 29:
		x->holders[0]->shared = true; /* then the shared waiter would have been granted */
		break;
	case 30:
		y->holders[0]->shared = false; /* one exclusive, one shared */
		break;
	case 31:
		y->holders[1]->shared = false;
		break;
	case 32:
		y->holders[1]->token = y->holders[0]->token;
		break;
	case 33:
		x->holders[0]->session = 999;
		break;
	case 34:
		x->holders[0]->owner = 0;
		break;
	case 35:
		x->holders[0]->seq = 0;
		break;
	case 36:
		x->holders[0]->seq = UINT64_MAX;
		break;
	case 37:
		y->waiters[0]->owner = x->holders[0]->owner; /* one owner, two locks */
		break;
	case 38:
		y->waiters[0]->seq = x->holders[0]->seq; /* one command, two claims */
		break;
	case 39:
		x->more = true; /* there is no lock before it */
		break;
	case 40:
		y->more = true; /* the lock before it is another one */
		break;
	case 41:
		y->more = true; /* holders after the waiters */
		y->serial = x->serial;
		break;
	case 42:
		r->r[END]->record_case = WIRE__SNAP_RECORD__RECORD__NOT_SET;
		break;
	case 43:
		x->holders[0]->kind = 7;
		break;
	case 44:
		make_range(x->holders[0], 5, 4);
		break;
	case 45:
		make_range(x->holders[0], 0, CORE_RANGE_MAX + 1);
		break;
	case 46:
		make_range(x->holders[0], 5, 5);
		make_range(x->waiters[0], 6, 6); /* nothing is in the waiter's way */
		break;
	case 47: /* two ranges that must be joined */
		make_range(y->holders[0], 0, 4);
		make_range(y->holders[1], 5, 9);
		y->holders[1]->session = y->holders[0]->session;
		y->holders[1]->owner = y->holders[0]->owner;
		break;
	case 48:
		o->session = 99;
		break;
	case 49:
		o->outcomes[0]->index = r->r[HEADER]->header->index + 1;
		break;
	case 50:
		o->outcomes[0]->seq = s->last_seq + 1;
		break;
	case 51:
		o->outcomes[0]->status = ST_MAX_;
		break;
	case 52:
		swap(r, OUTCOMES, LOCK_X);
		break;
	default:
		return 0;
	}
	return -EBADMSG;
}

/* Restore the records with change number `what`. Return false if there is no such change. */
static bool refused_as_expected(const struct wire_buf *good, unsigned what)
{
	struct wire_buf bad = {0};
	struct records records;
	struct state *restored = NULL;
	int expected, rc;

	unpack_all(good, &records);
	expected = change(&records, what);
	pack_all(&records, &bad);
	rc = restore(bad.data, bad.len, &restored);
	if (rc != expected) {
		print_error("change %u: %d\n", what, rc);
	}
	assert_int_equal(rc, expected);
	state_free(restored);
	wire_buf_fini(&bad);
	scratch_fini(&records.memory);
	return expected < 0;
}

static void records_that_contradict_each_other_are_refused(void **state)
{
	struct wire_buf out = {0};
	unsigned what = 0;

	take_small(*state, &out);
	while (refused_as_expected(&out, what)) {
		what++;
	}
	assert_int_equal(what, 53);
	wire_buf_fini(&out);
}

/* Rounding such a size up would make it small. */
static void the_memory_of_a_record_refuses_an_impossible_size(void **state)
{
	struct scratch memory;

	scratch_init(&memory);
	assert_null(memory.allocator.alloc(memory.allocator.allocator_data, SIZE_MAX));
	scratch_fini(&memory);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(every_truncated_snapshot_is_refused),
		unit_test_with_state(bytes_after_the_end_are_refused),
		unit_test_with_state(no_flipped_bit_does_harm),
		unit_test_with_state(no_random_damage_does_harm),
		cmocka_unit_test(record_above_the_limit_is_refused_at_its_header),
		unit_test_with_state(records_that_contradict_each_other_are_refused),
		cmocka_unit_test(the_memory_of_a_record_refuses_an_impossible_size),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
