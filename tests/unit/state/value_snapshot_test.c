/*
 * value_snapshot_test.c - values in snapshots that are taken while they change.
 */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "tests/unit/state/value_state_fixture.h"

static const char *const paths[] = {
	"a", "b", "c", "d", "a/a", "a/b", "b/a", "b/b", "a/a/a", "b/a/b"};

static const char *some_path(uint64_t *seed)
{
	return paths[draw_below(seed, ARRAY_SIZE(paths))];
}

/* Write some bytes somewhere, in one command or as a part of a draft. */
static void write_something(struct state_fixture *f, uint64_t *seed)
{
	const struct value *v = value_at(f, some_path(seed));
	uint64_t offset = draw_below(seed, 20 * CORE_DATA_PIECE);
	int parts = (int)draw_below(seed, 4);

	if (v != NULL && !v->directory) {
		write_part(f, 1 + draw_below(seed, 3), v->file, offset, "some bytes",
			offset + 10 + draw_below(seed, 9000), parts);
	}
}

static void change_something(struct state_fixture *f, uint64_t *seed)
{
	Wire__ValueCreate op = WIRE__VALUE_CREATE__INIT;

	switch (draw_below(seed, 15)) {
	case 0:
		remove_at(f, some_path(seed), draw_below(seed, 2), false);
		break;
	case 1:
		rename_at(f, some_path(seed), some_path(seed), false);
		break;
	case 2:
	case 3:
	case 4:
		op.directory = draw_below(seed, 2) == 1;
		op.hidden = draw_below(seed, 2) == 1;
		make(f, 1 + draw_below(seed, 3), some_path(seed), op);
		break;
	case 5:
		link_at(f, some_path(seed), some_path(seed));
		break;
	case 6:
		exchange_at(f, some_path(seed), some_path(seed));
		break;
	case 7:
		symlink_at(f, some_path(seed), some_path(seed));
		break;
	case 8:
		if (draw_below(seed, 10) == 0) {
			open_session(f, 1 + draw_below(seed, 3), draw_below(seed, 2));
		}
		break;
	default:
		write_something(f, seed);
		break;
	}
}

static int restore(const struct wire_buf *b, struct state **ret_state)
{
	struct state_restore *r = state_restore_new(NULL);

	for (size_t at = 0; at < b->len; at += 1000) {
		(void)state_restore_feed(
			r, b->data + at, MIN(1000, b->len - at)); /* state_restore_end() fails */
	}
	return state_restore_end(r, ret_state);
}

static void snapshots_are_of_one_moment_whatever_happens_meanwhile(void **state)
{
	struct state_fixture *f = *state;
	uint64_t seed = 11;

	for (unsigned round = 0; round < 200; round++) {
		struct wire_buf out = {0};
		struct state_snapshot *snap;
		struct state *copy = NULL;
		uint64_t digest;

		for (unsigned i = 0; i < 30; i++) {
			change_something(f, &seed);
		}
		digest = state_digest(f->state);
		snap = state_snapshot_begin(f->state);
		do {
			for (uint64_t i = draw_below(&seed, 5); i > 0; i--) {
				change_something(f, &seed);
			}
		} while (state_snapshot_next(snap, 1 + draw_below(&seed, 3000), &out));
		state_snapshot_free(snap);
		assert_int_equal(restore(&out, &copy), 0);
		state_check(copy);
		assert_int_equal(state_digest(copy), digest);
		state_free(copy);
		wire_buf_fini(&out);
	}
}

static void a_snapshot_that_is_given_up_leaves_nothing_behind(void **state)
{
	struct state_fixture *f = *state;
	struct state_snapshot *snap;

	create(f, "x");
	snap = state_snapshot_begin(f->state);
	write_at(f, "x", "changed");
	remove_at(f, "x", false, false);
	state_snapshot_free(snap);
	state_check(f->state);
}

/* --- damage ------------------------------------------------------------------------------- */

static void put(struct wire_buf *b, const Wire__SnapRecord *record)
{
	uint32_t len = (uint32_t)wire__snap_record__get_packed_size(record);
	uint8_t *p;

	wire_buf_append(b, &len, sizeof len);
	p = wire_buf_reserve(b, len);
	b->len += wire__snap_record__pack(record, p);
}

static Wire__SnapValue value_of(uint64_t file, uint64_t dir, const char *name, bool directory)
{
	static Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;
	Wire__SnapValue w = WIRE__SNAP_VALUE__INIT;

	w.file = file;
	w.dir = dir;
	w.name = bytes_of(name);
	w.place = file;
	w.directory = directory;
	w.attr = &attr;
	return w;
}

/* Restore a header for states up to entry 9, then these values. */
static int restore_two(Wire__SnapValue a, Wire__SnapValue b)
{
	Wire__SnapHeader header = WIRE__SNAP_HEADER__INIT;
	Wire__SnapRecord record = WIRE__SNAP_RECORD__INIT;
	Wire__SnapEnd end = WIRE__SNAP_END__INIT;
	struct wire_buf out = {0};
	struct state *s = NULL;
	int rc;

	header.format = WIRE_FORMAT;
	header.index = 9;
	record.record_case = WIRE__SNAP_RECORD__RECORD_HEADER;
	record.header = &header;
	put(&out, &record);
	record.record_case = WIRE__SNAP_RECORD__RECORD_VALUE;
	record.value = &a;
	put(&out, &record);
	record.value = &b;
	put(&out, &record);
	end.records = 3;
	record.record_case = WIRE__SNAP_RECORD__RECORD_END;
	record.end = &end;
	put(&out, &record);
	rc = restore(&out, &s);
	if (rc == 0) {
		state_check(s);
	}
	state_free(s);
	wire_buf_fini(&out);
	return rc;
}

static void what_is_no_tree_is_refused(void **state)
{
	const Wire__SnapValue d = value_of(5, 1, "d", true);
	Wire__SnapValue big = value_of(6, 5, "x", false);

	assert_int_equal(restore_two(d, value_of(6, 5, "x", false)), 0);
	assert_int_equal(restore_two(value_of(6, 5, "x", false), d), 0);
	assert_int_equal(restore_two(d, value_of(5, 1, "again", true)), -EBADMSG);
	assert_int_equal(restore_two(d, value_of(6, 1, "d", true)), -EBADMSG);
	assert_int_equal(restore_two(d, value_of(6, 7, "x", true)), -EBADMSG);
	assert_int_equal(restore_two(d, value_of(10, 1, "late", true)), -EBADMSG);
	assert_int_equal(restore_two(d, value_of(6, 1, "a/b", true)), -EBADMSG);
	assert_int_equal(
		restore_two(value_of(5, 1, "x", false), value_of(6, 5, "y", false)), -EBADMSG);
	/* Each directory is in the other, and neither is below the root. */
	assert_int_equal(
		restore_two(value_of(5, 6, "d", true), value_of(6, 5, "e", true)), -EBADMSG);
	big.hidden = 3;
	assert_int_equal(restore_two(d, big), -EBADMSG); /* there is no such session */
	big.hidden = 0;
	big.size = CORE_VALUE_MAX + 1;
	assert_int_equal(restore_two(d, big), -EBADMSG);
}

static Wire__SnapValue name_for(uint64_t file, const char *name)
{
	Wire__SnapValue w = value_of(6, 1, name, false);

	w.names = file;
	return w;
}

static void a_further_name_is_of_a_value(void **state)
{
	const Wire__SnapValue x = value_of(5, 1, "x", false);
	Wire__SnapValue bad = name_for(5, "y");

	assert_int_equal(restore_two(x, name_for(5, "y")), 0);
	assert_int_equal(restore_two(name_for(5, "y"), x), 0);
	assert_int_equal(restore_two(x, name_for(5, "x")), -EBADMSG);
	assert_int_equal(restore_two(x, name_for(4, "y")), -EBADMSG);
	assert_int_equal(restore_two(x, name_for(6, "y")), -EBADMSG); /* a name for itself */
	assert_int_equal(restore_two(x, name_for(1, "y")), -EBADMSG); /* a name for the root */
	bad.size = 1;
	assert_int_equal(restore_two(x, bad), -EBADMSG);
	bad = name_for(5, "y");
	bad.directory = true;
	assert_int_equal(restore_two(x, bad), -EBADMSG);
}

static uint32_t format_of(struct state_fixture *f)
{
	struct state_snapshot *snap = state_snapshot_begin(f->state);
	struct wire_buf out = {0};
	Wire__SnapRecord *first;
	uint32_t format;
	uint32_t len;

	(void)state_snapshot_next(snap, 1, &out);
	state_snapshot_free(snap);
	memcpy(&len, out.data, sizeof len);
	first = wire__snap_record__unpack(NULL, len, out.data + sizeof len);
	assert_non_null(first);
	format = first->header->format;
	wire__snap_record__free_unpacked(first, NULL);
	wire_buf_fini(&out);
	return format;
}

/* A release without links must refuse what it would misread, and nothing else. */
static void only_links_make_a_snapshot_one_of_the_new_format(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};
	struct state *copy = NULL;
	struct state_snapshot *snap;

	create(f, "x");
	rename_at(f, "x", "y", false);
	assert_int_equal(format_of(f), WIRE_FORMAT);
	link_at(f, "y", "z");
	assert_int_equal(format_of(f), WIRE_FORMAT_LINKS);
	snap = state_snapshot_begin(f->state);
	while (state_snapshot_next(snap, SIZE_MAX, &out)) {
	}
	state_snapshot_free(snap);
	assert_int_equal(restore(&out, &copy), 0);
	assert_int_equal(state_digest(copy), state_digest(f->state));
	state_free(copy);
	wire_buf_fini(&out);
}

/* Otherwise a node of an older release could not restore it, or would get another state. */
static void without_links_a_snapshot_is_what_it_was_before_there_were_any(void **state)
{
	struct state_fixture *f = *state;
	struct state_snapshot *snap;
	struct wire_buf out = {0};

	make_dir(f, "d");
	create(f, "d/x");
	write_at(f, "d/x", "text");
	create(f, "y");
	rename_at(f, "d/x", "y", false);
	remove_at(f, "d", true, false);
	snap = state_snapshot_begin(f->state);
	while (state_snapshot_next(snap, SIZE_MAX, &out)) {
	}
	state_snapshot_free(snap);
	/* The digest of the snapshot that release 0.1.0 wrote. */
	assert_int_equal(XXH3_64bits(out.data, out.len), UINT64_C(0x18c1836e32651fff));
	wire_buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(snapshots_are_of_one_moment_whatever_happens_meanwhile),
		unit_test_with_state(a_snapshot_that_is_given_up_leaves_nothing_behind),
		cmocka_unit_test(what_is_no_tree_is_refused),
		cmocka_unit_test_setup_teardown(
			without_links_a_snapshot_is_what_it_was_before_there_were_any, setup_young,
			teardown),
		cmocka_unit_test(a_further_name_is_of_a_value),
		unit_test_with_state(only_links_make_a_snapshot_one_of_the_new_format),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
