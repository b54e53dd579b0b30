/*
 * backup_parts_test.c - the keys by which the log recognises the parts of a restored queue.
 */
#include "core/state/internal.h"
#include "tests/unit/state/queue_state_fixture.h"

#include "daemon/disk/backup_parts.h"
#include "include/coordfs/backup.h"

#define PARTS 4 /* with jobs: two of waiting ones, one of delayed ones, one of dead letters */

struct backup {
	uint64_t cluster;
	struct snap_id id;
};

struct keys {
	char of_part[PARTS][128];
};

static void fill_queue(struct state_fixture *f)
{
	static ProtobufCBinaryData empty_jobs[CORE_RESTORE_JOBS_MAX / 2 + 1];
	const uint64_t dies = push_one(f, "q", "dies");
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	Wire__Command cmd;

	set_attr(f, "q", &(struct core_queue_attr){.max_deliveries = 1},
		CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", dies, 1);
	push_bytes(f, "q", empty_jobs, ARRAY_SIZE(empty_jobs));
	push_bytes(f, "q", empty_jobs, ARRAY_SIZE(empty_jobs));
	op.name = bytes_of("q");
	op.messages = empty_jobs;
	op.n_messages = 1;
	op.delay_ms = 60000;
	cmd = command_of(f, NODE);
	cmd.format = WIRE_FORMAT_JOBS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
}

static struct keys keys_of(struct state_fixture *f, const struct backup *b)
{
	struct backup_parts *parts = backup_parts_new(f->state, b->id, queue_named(f, "q"));
	struct backup_part part;
	struct keys keys = {0};
	size_t n = 0;

	f->state->cluster = b->cluster;
	while (backup_parts_next(parts, &part) > 0) {
		if (part.wire->n_jobs > 0) {
			assert_in_range(n, 0, PARTS - 1);
			assert_in_range(part.wire->once.len, 1, sizeof keys.of_part[n] - 1);
			memcpy(keys.of_part[n++], part.wire->once.data, part.wire->once.len);
		}
	}
	assert_int_equal(n, PARTS);
	backup_parts_free(parts);
	return keys;
}

/* The log leaves out a part whose key it knows. The last three rows differ only in where one number
 * ends and the next begins. */
/* Checks J40, J41. */
static void only_the_same_part_of_the_same_backup_has_the_same_key(void **state)
{
	static const struct backup backups[] = {
		{1, {.term = 1, .index = 1}},
		{2, {.term = 1, .index = 1}},
		{1, {.term = 2, .index = 1}},
		{1, {.term = 1, .index = 2}},
		{1 + (UINT64_C(1) << 32), {.term = 1, .index = 1}},
		{1, {.term = 1 + (UINT64_C(1) << 32), .index = 1}},
		{1, {.term = 1, .index = 1 + (UINT64_C(1) << 32)}},
		{0x11, {.term = 1, .index = 1}},
		{1, {.term = 0x11, .index = 1}},
		{1, {.term = 1, .index = 0x11}},
	};
	struct keys first[ARRAY_SIZE(backups)];

	fill_queue(*state);
	for (size_t a = 0; a < ARRAY_SIZE(backups); a++) {
		first[a] = keys_of(*state, &backups[a]);
	}
	for (size_t a = 0; a < ARRAY_SIZE(backups); a++) {
		const struct keys again = keys_of(*state, &backups[a]);

		for (size_t b = 0; b < ARRAY_SIZE(backups); b++) {
			for (size_t i = 0; i < PARTS; i++) {
				for (size_t k = 0; k < PARTS; k++) {
					assert_int_equal(
						strcmp(again.of_part[i], first[b].of_part[k]) == 0,
						a == b && i == k);
				}
			}
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(only_the_same_part_of_the_same_backup_has_the_same_key),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
