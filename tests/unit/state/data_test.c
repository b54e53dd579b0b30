/*
 * data_test.c - bytes in shared pieces, compared with plain memory.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "core/state/values/data.h"
#include "tests/invariants/invariants.h"

#define SPACE (10 * (size_t)CORE_DATA_PIECE)

/* The data under test, and the bytes that it must have. */
struct twin {
	struct core_data *data;
	size_t size;
	uint8_t bytes[SPACE];
};

static void assert_twin(const struct twin *t)
{
	uint8_t *read = xmalloc(SPACE + 1);

	data_check(t->data);
	assert_int_equal(core_data_size(t->data), t->size);
	assert_int_equal(core_data_read(t->data, 0, read, SPACE + 1), t->size);
	assert_memory_equal(read, t->bytes, t->size);
	free(read);
}

static void write_twin(struct twin *t, size_t offset, const void *bytes, size_t len)
{
	assert_int_equal(core_data_write(&t->data, offset, bytes, len), 0);
	memcpy(t->bytes + offset, bytes, len);
	t->size = MAX(t->size, offset + len);
}

static void resize_twin(struct twin *t, size_t size)
{
	assert_int_equal(core_data_resize(&t->data, size), 0);
	if (size < t->size) {
		memset(t->bytes + size, 0, t->size - size);
	}
	t->size = size;
}

static uint64_t draw(uint64_t *seed, uint64_t below)
{
	*seed = *seed * 6364136223846793005u + 1442695040888963407u; /* MMIX, by Knuth */
	return (*seed >> 33) % below;
}

static void any_writes_and_cuts_read_as_plain_memory_does(void **state)
{
	struct twin *t = xcalloc(1, sizeof *t);
	struct twin *old = xcalloc(1, sizeof *old);
	uint8_t bytes[SPACE / 2];
	uint64_t seed = 1;

	t->data = core_data_new();
	for (unsigned i = 0; i < 5000; i++) {
		size_t offset = draw(&seed, SPACE);
		size_t len = draw(&seed, draw(&seed, 2) ? 100 : SPACE / 2);

		memset(bytes, (int)draw(&seed, 256), sizeof bytes);
		if (draw(&seed, 3) == 0) {
			resize_twin(t, offset);
		} else if (len > 0) {
			write_twin(t, offset, bytes, MIN(len, SPACE - offset));
		}
		assert_twin(t);
		if (old->data != NULL) {
			assert_twin(old); /* later changes do not affect the copy */
		}
		if (draw(&seed, 4) == 0) {
			core_data_unref(old->data);
			*old = *t;
			old->data = core_data_ref(t->data);
		}
	}
	core_data_unref(old->data);
	core_data_unref(t->data);
	free(old);
	free(t);
}

/* Write-back sends only the pieces that have changed. */
static void changes_are_found_by_their_pieces(void **state)
{
	struct core_data *d = core_data_new();
	struct core_data *base;

	assert_int_equal(core_data_resize(&d, SPACE), 0);
	assert_int_equal(core_data_write(&d, 0, "x", 1), 0);
	base = core_data_ref(d);
	assert_int_equal(data_next_change(d, base, 0), 10);
	assert_int_equal(core_data_write(&d, 3 * CORE_DATA_PIECE - 1, "yz", 2), 0);
	assert_int_equal(data_next_change(d, base, 0), 2);
	assert_int_equal(data_next_change(d, base, 3), 3);
	assert_int_equal(data_next_change(d, base, 4), 10);
	assert_int_equal(core_data_resize(&d, 0), 0);
	assert_int_equal(core_data_resize(&d, SPACE), 0);
	assert_int_equal(data_next_change(d, base, 0), 0); /* the piece with the "x" is zeros now */
	assert_int_equal(data_next_change(d, base, 1), 10);
	core_data_unref(base);
	core_data_unref(d);
}

static void nothing_grows_beyond_the_limit(void **state)
{
	struct core_data *d = core_data_new();

	assert_int_equal(core_data_resize(&d, CORE_VALUE_MAX + 1), -EFBIG);
	assert_int_equal(core_data_write(&d, CORE_VALUE_MAX, "x", 1), -EFBIG);
	assert_int_equal(core_data_write(&d, UINT64_MAX, "x", 1), -EFBIG);
	assert_int_equal(core_data_size(d), 0);
	assert_int_equal(core_data_write(&d, CORE_VALUE_MAX - 1, "x", 1), 0);
	assert_int_equal(core_data_size(d), CORE_VALUE_MAX);
	core_data_unref(d);
}

static void beginnings_are_compared_by_their_bytes(void **state)
{
	const uint64_t size = 3 * (uint64_t)CORE_DATA_PIECE, at = size - 10;
	struct core_data *a = core_data_new(), *b;

	assert_int_equal(core_data_resize(&a, size), 0);
	b = core_data_ref(a);
	assert_int_equal(core_data_write(&b, 0, "", 1), 0); /* another piece with the same bytes */
	assert_int_equal(core_data_write(&b, at, "x", 1), 0);
	assert_true(core_data_same(a, b, at));
	assert_true(core_data_same(b, a, at));
	assert_false(core_data_same(a, b, at + 1));
	assert_false(core_data_same(b, a, at + 1));
	assert_false(core_data_same(a, a, size + 1));
	core_data_unref(a);
	core_data_unref(b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_writes_and_cuts_read_as_plain_memory_does),
		cmocka_unit_test(changes_are_found_by_their_pieces),
		cmocka_unit_test(nothing_grows_beyond_the_limit),
		cmocka_unit_test(beginnings_are_compared_by_their_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
