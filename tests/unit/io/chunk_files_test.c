/*
 * chunk_files_test.c - chunk files on a real disk: their syncs, and snapshots that refer to them.
 */
#include "tests/unit/io/snapshots_fixture.h"

#include "daemon/disk/snapshots/chunk_files.h"

#include <xxhash.h>

#define CHUNK_BYTES 100000u
#define CHUNKS 7u

static struct failing failing_datasync;
static atomic_bool datasync_waits;
static atomic_uint datasyncs_begun;

int __real_fdatasync(int fd);
int __wrap_fdatasync(int fd);
int __wrap_fdatasync(int fd)
{
	atomic_fetch_add(&datasyncs_begun, 1);
	while (atomic_load(&datasync_waits)) {
		(void)usleep(1000);
	}
	return fails(&failing_datasync) ? -1 : __real_fdatasync(fd);
}

static char *chunk_path(const struct node *n, const char *name)
{
	static char path[256];

	(void)snprintf(path, sizeof path, "%s/backlog/%s", n->dir, name);
	return path;
}

/* Write a chunk to file 1, and its place to the snapshot. */
static void append_chunk(struct node *n, uint32_t i, struct wire_buf *expected)
{
	const struct backlog_env env = snapshots_backlog_env(n->s);
	CLEANUP(freep) uint8_t *bytes = payload(CHUNK_BYTES, i);
	Wire__SnapRecord record = WIRE__SNAP_RECORD__INIT;
	Wire__SnapChunk w = WIRE__SNAP_CHUNK__INIT;
	uint8_t packed[128] = {0};

	w.file = 1;
	w.offset = i * CHUNK_BYTES;
	w.len = CHUNK_BYTES;
	w.check = XXH3_64bits(bytes, CHUNK_BYTES);
	assert_true(env.write(env.ctx, w.file, w.offset, bytes, w.len));
	record.record_case = WIRE__SNAP_RECORD__RECORD_CHUNK;
	record.chunk = &w;
	packed[0] = (uint8_t)wire__snap_record__pack(&record, packed + 4);
	snapshots_own_append(n->s, packed, 4u + packed[0]);
	if (expected != NULL) {
		wire_buf_append(expected, bytes, CHUNK_BYTES);
	}
}

static void write_referring(struct node *n, struct wire_buf *expected)
{
	begin(n, 5);
	snapshots_own_refers(n->s);
	for (uint32_t i = 0; i < CHUNKS; i++) {
		append_chunk(n, i, expected);
	}
	snapshots_own_finish(n->s);
}

static void a_snapshot_gets_its_name_after_its_chunks_are_synced(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	atomic_store(&datasyncs_begun, 0);
	atomic_store(&datasync_waits, true);
	write_referring(n, NULL);
	WAIT_FOR(n, n->n_written > 0);
	read_chunk(n, 1, 0, 1); /* the pool has had time for another job */
	while (atomic_load(&datasyncs_begun) == 0) {
		(void)usleep(1000);
	}
	assert_false(exists(n, "5-7"));
	atomic_store(&datasync_waits, false);
	WAIT_FOR(n, n->n_done == 1);
	assert_true(exists(n, "5-7"));
}

/* The directory may have lost its files, and they may come back. */
static void two_processes_number_their_files_apart(void **state)
{
	const struct node *n = &((struct fixture *)*state)->ours;
	const uint64_t first = snapshots_backlog_env(n->s).numbers_after;
	struct chunk_files files;
	char text[512];

	assert_int_equal(chunk_files_init(&files, n->dir, (struct snap_err){text, sizeof text}), 0);
	assert_in_range(files.numbers_after, UINT32_MAX, INT64_MAX - UINT32_MAX);
	assert_true(MAX(first, files.numbers_after) - MIN(first, files.numbers_after) > 1000000);
	chunk_files_fini(&files);
}

static void assert_no_snapshot_after(struct node *n, const char *failure)
{
	write_referring(n, NULL);
	settle(n);
	assert_int_equal(n->n_failed, 1);
	assert_non_null(strstr(n->failed_text, failure));
	assert_false(exists(n, "5-7"));
}

static void a_failed_sync_ends_the_process_without_a_snapshot(void **state)
{
	struct fixture *f = *state;

	fail_call(&failing_datasync, 1, ENOSPC);
	assert_no_snapshot_after(&f->ours, "/backlog/1: fdatasync");
	fail_call(&failing_fsync, 1, EIO);
	assert_no_snapshot_after(&f->theirs, "/backlog/.: fsync");
}

static void a_failed_write_can_be_repeated(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;
	const struct backlog_env env = snapshots_backlog_env(n->s);
	char back[4] = "";

	fail_call(&failing_write, 1, ENOSPC);
	assert_false(env.write(env.ctx, 1, 0, "one", 4));
	assert_true(env.write(env.ctx, 1, 0, "two", 4));
	assert_int_equal(env.read(env.ctx, 1, 0, back, 4), 0);
	assert_string_equal(back, "two");
	assert_int_equal(env.read(env.ctx, 1, 1, back, 4), -ENODATA);
	assert_int_equal(env.read(env.ctx, 2, 0, back, 4), -ENOENT);
	assert_int_equal(n->n_failed, 0);
}

/* Snapshots refer to that place, so it has to be durable without another one. */
static void a_repair_makes_a_lost_directory_again_and_syncs_it(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;
	const struct backlog_env env = snapshots_backlog_env(n->s);
	char back[4] = "";

	assert_int_equal(rmdir(chunk_path(n, "")), 0);
	atomic_store(&datasyncs_begun, 0);
	fail_call(&failing_write, 1, EIO);
	assert_false(env.rewrite(env.ctx, 1, 100, "one", 4));
	assert_true(env.rewrite(env.ctx, 1, 100, "two", 4));
	settle(n);
	assert_int_equal(atomic_load(&datasyncs_begun), 1);
	assert_int_equal(env.read(env.ctx, 1, 100, back, 4), 0);
	assert_string_equal(back, "two");
	assert_int_equal(access(chunk_path(n, "1"), F_OK), 0);
}

/* After a crash, the snapshot before may be the newest again, and may refer to the file. */
static void no_file_is_removed_before_the_name_of_the_snapshot_is_synced(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;
	const struct backlog_env env = snapshots_backlog_env(n->s);

	assert_true(env.write(env.ctx, 12, 0, "abc", 3));
	fail_call(&failing_fsync, 1, EIO);
	env.remove(env.ctx, 12);
	settle(n);
	assert_int_equal(access(chunk_path(n, "12"), F_OK), 0);
}

static void files_are_found_at_the_start_and_removed_on_request(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;
	struct backlog_env env = snapshots_backlog_env(n->s);
	const struct backlog_found *found;
	size_t count;

	assert_true(env.write(env.ctx, 12, 0, "abc", 3));
	assert_int_equal(mkdir(chunk_path(n, "12x"), 0700), 0);
	reopen(n);
	found = snapshots_chunk_files(n->s, &count);
	assert_int_equal(count, 1);
	assert_int_equal(found[0].file, 12);
	assert_int_equal(found[0].bytes, 3);
	env = snapshots_backlog_env(n->s);
	env.remove(env.ctx, 12);
	settle(n);
	assert_int_equal(access(chunk_path(n, "12"), F_OK), -1);
}

/* Not every file system can make a hole, so its own bytes are not compared. */
static void a_hole_leaves_its_neighbours_alone(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;
	const struct backlog_env env = snapshots_backlog_env(n->s);
	char back[10] = "";

	assert_true(env.write(env.ctx, 1, 0, "abcdefghi", 9));
	env.punch(env.ctx, 1, 3, 3);
	settle(n);
	assert_int_equal(env.read(env.ctx, 1, 0, back, 9), 0);
	assert_memory_equal(back, "abc", 3);
	assert_memory_equal(back + 6, "ghi", 3);
}

static void another_node_gets_the_chunks_from_any_offset(void **state)
{
	struct fixture *f = *state;
	struct wire_buf expected = {0};
	const uint64_t half = 300001;

	write_referring(&f->ours, &expected);
	WAIT_FOR(&f->ours, f->ours.n_done == 1);
	read_chunk(&f->ours, 5, 0, half);
	assert_int_equal(f->ours.total, SNAP_TOTAL_UNKNOWN);
	send_chunk(&f->theirs, 1, 5, 0, f->ours.chunk, f->ours.chunk_len, false);
	read_chunk(&f->ours, 5, 2 * half, 10);
	read_chunk(&f->ours, 5, 10 * half, 10);
	assert_int_equal(f->ours.chunk_error, -ESTALE);
	read_chunk(&f->ours, 5, 2 * half, 10);
	transfer(&f->ours, &f->theirs, 5, half, 70000);
	assert_true(f->theirs.installed);
	assert_int_equal(load(&f->theirs), 0);
	assert_int_equal(f->theirs.loaded_len, expected.len);
	assert_memory_equal(f->theirs.loaded, expected.data, expected.len);
	wire_buf_fini(&expected);
}

static void a_damaged_chunk_is_reported_and_not_sent(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	write_referring(n, NULL);
	WAIT_FOR(n, n->n_done == 1);
	overwrite(chunk_path(n, "1"), CHUNK_BYTES + 9);
	read_chunk(n, 5, 0, 1u << 20);
	assert_int_equal(n->chunk_error, -EAGAIN);
	assert_int_equal(n->damaged_offset, CHUNK_BYTES);
	assert_int_equal(n->n_failed, 0);
}

static void a_damaged_snapshot_is_reported_and_not_exported(void **state)
{
	static const struct {
		const char *payload; /* begins with the length of its record */
		off_t damage;        /* where the file is overwritten; 0: nowhere */
	} rows[] = {
		{"\377\377\377\377x", 0}, /* longer than any record */
		{"\2\0\0\0x", 0},         /* ends within the record */
		{"\1\0\0\0x", 50},        /* in the header */
		{"\1\0\0\0x", 80},        /* in the block */
	};
	struct node *n = &((struct fixture *)*state)->ours;

	for (uint64_t index = 1; index <= ARRAY_SIZE(rows); index++) {
		const off_t damage = rows[index - 1].damage;
		char name[SNAP_NAME_MAX];

		begin(n, index);
		snapshots_own_refers(n->s);
		snapshots_own_append(n->s, rows[index - 1].payload, 5);
		snapshots_own_finish(n->s);
		WAIT_FOR(n, n->done_index == index);
		snap_name((struct snap_id){index, 7}, name);
		if (damage != 0) {
			overwrite(path_of(n, name), damage);
		}
		read_chunk(n, index, 0, 1000);
		assert_int_equal(n->chunk_error, -EUCLEAN);
		assert_int_equal(n->damaged_index, index);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SNAP_TEST(a_snapshot_gets_its_name_after_its_chunks_are_synced),
		SNAP_TEST(a_failed_sync_ends_the_process_without_a_snapshot),
		SNAP_TEST(two_processes_number_their_files_apart),
		SNAP_TEST(a_failed_write_can_be_repeated),
		SNAP_TEST(a_repair_makes_a_lost_directory_again_and_syncs_it),
		SNAP_TEST(no_file_is_removed_before_the_name_of_the_snapshot_is_synced),
		SNAP_TEST(files_are_found_at_the_start_and_removed_on_request),
		SNAP_TEST(a_hole_leaves_its_neighbours_alone),
		SNAP_TEST(another_node_gets_the_chunks_from_any_offset),
		SNAP_TEST(a_damaged_chunk_is_reported_and_not_sent),
		SNAP_TEST(a_damaged_snapshot_is_reported_and_not_exported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
