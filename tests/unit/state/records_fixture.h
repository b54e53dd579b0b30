/*
 * records_fixture.h - a snapshot as a list of records, which a test can change.
 */
#ifndef TESTS_RECORDS_FIXTURE_H
#define TESTS_RECORDS_FIXTURE_H

#include "core/state/scratch.h"
#include "tests/unit/state/state_fixture.h"

enum {
	RECORDS_MAX = 64
};

struct records {
	Wire__SnapRecord *r[RECORDS_MAX]; /* in `memory`: a change may make them share parts */
	size_t n;
	struct scratch memory;
};

static inline void unpack_all(const struct wire_buf *from, struct records *to)
{
	size_t at = 0;

	to->n = 0;
	scratch_init(&to->memory);
	while (at < from->len) {
		size_t len = from->data[at] | (size_t)from->data[at + 1] << 8;

		assert_true(to->n < RECORDS_MAX);
		to->r[to->n] =
			wire__snap_record__unpack(&to->memory.allocator, len, from->data + at + 4);
		assert_non_null(to->r[to->n]);
		to->n++;
		at += 4 + len;
	}
}

static inline void pack_all(const struct records *from, struct wire_buf *to)
{
	to->len = 0;
	for (size_t i = 0; i < from->n; i++) {
		size_t len = wire__snap_record__get_packed_size(from->r[i]);
		uint8_t header[4] = {(uint8_t)len, (uint8_t)(len >> 8)};

		wire_buf_append(to, header, sizeof header);
		(void)wire__snap_record__pack(from->r[i], wire_buf_reserve(to, len));
		to->len += len;
	}
}

static inline void swap(struct records *r, size_t a, size_t b)
{
	Wire__SnapRecord *t = r->r[a];

	r->r[a] = r->r[b];
	r->r[b] = t;
}

/* The place of a record of this kind, after `skip` others of it. */
static inline size_t record_at(
	const struct records *r, Wire__SnapRecord__RecordCase kind, size_t skip)
{
	size_t i = 0;

	while (i < r->n && (r->r[i]->record_case != kind || skip-- > 0)) {
		i++;
	}
	assert_true(i < r->n);
	return i;
}

#endif
