/*
 * heap_test.c - memory that was freed between live objects goes back to the system, but not
 * that of each request.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <malloc.h>

#include "include/coordfs/util.h"
#include "daemon/server/heap.h"
#include "tests/unit/needs.h"

#define OBJECTS 32768u
#define OBJECT_BYTES 1024u
#define HOUR_MS UINT64_C(3600000)

static void memory_of_a_request_is_kept(void **state)
{
	static void *objects[256];
	size_t heap_bytes;

	heap_init();
	for (size_t i = 0; i < ARRAY_SIZE(objects); i++) {
		objects[i] = xmalloc(8192);
	}
	heap_bytes = mallinfo2().arena;
	for (size_t i = 0; i < ARRAY_SIZE(objects); i++) {
		free(objects[i]);
	}
	assert_int_equal(mallinfo2().arena, heap_bytes);
}

static void freed_memory_is_given_back(void **state)
{
	static void *objects[OBJECTS];
	struct heap h = {0};
	uint64_t full_bytes;

	for (size_t i = 0; i < OBJECTS; i++) {
		objects[i] = memset(xmalloc(OBJECT_BYTES), 1, OBJECT_BYTES);
	}
	heap_tick(&h, 0, true);
	full_bytes = h.resident_bytes;
	for (size_t i = 0; i + 1 < OBJECTS; i++) { /* the last one keeps the top of the heap */
		free(objects[i]);
	}
	if (h.used_bytes < (uint64_t)OBJECTS * OBJECT_BYTES) {
		free(objects[OBJECTS - 1]);
		skip_without("the allocator of glibc, which a sanitizer replaces");
	}
	heap_tick(&h, HOUR_MS, true);
	assert_true(h.used_bytes < (uint64_t)OBJECTS * OBJECT_BYTES / 8);
	assert_true(h.resident_bytes + (uint64_t)OBJECTS * OBJECT_BYTES * 3 / 4 < full_bytes);
	free(objects[OBJECTS - 1]);
}

static void a_leader_does_not_walk_very_many_free_chunks(void **state)
{
	const uint64_t chunks = 1u << 20;
	struct heap h = {.free_chunks = chunks};

	heap_tick(&h, 0, true);
	assert_int_equal(h.free_chunks, chunks);
	assert_true(h.resident_bytes > 0);
	heap_tick(&h, HOUR_MS, false);
	assert_true(h.free_chunks < chunks);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(memory_of_a_request_is_kept),
		cmocka_unit_test(freed_memory_is_given_back),
		cmocka_unit_test(a_leader_does_not_walk_very_many_free_chunks),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
