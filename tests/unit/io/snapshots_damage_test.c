/*
 * snapshots_damage_test.c - damage to a stopped node's snapshots, and failing disks.
 */
#include "tests/unit/io/snapshots_fixture.h"

#include <endian.h>
#include <xxhash.h>

#include "daemon/disk/snapshots/file.h"

/* If not NULL, the next read removes this file first. */
static _Atomic(const char *) removed_by_read;

ssize_t __real_pread(int fd, void *to, size_t len, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t len, off_t offset);
ssize_t __wrap_pread64(int fd, void *to, size_t len, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t len, off_t offset)
{
	const char *path = atomic_exchange(&removed_by_read, NULL);

	if (path != NULL) {
		(void)snap_dir_remove(&(struct snap_dir){.fd = AT_FDCWD}, path);
	}
	return __real_pread(fd, to, len, offset);
}

ssize_t __wrap_pread64(int fd, void *to, size_t len, off_t offset)
{
	return __wrap_pread(fd, to, len, offset);
}

/* --- damage --------------------------------------------------------------------------------- */

static void any_flipped_bit_is_found(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;

	take_snapshot(&f->ours, 50, 100);
	close_node(&f->ours);
	file = read_file(&f->ours, "50-7", &len);
	for (size_t at = 0; at < len; at++) {
		uint8_t bit = (uint8_t)(1u << at % 8);

		file[at] ^= bit;
		write_file(&f->ours, "50-7", file, len);
		assert_damaged(&f->ours, "/snap/50-7: offset ");
		file[at] ^= bit;
	}
	write_file(&f->ours, "50-7", file, len);
	open_node(&f->ours);
	assert_loads(&f->ours, 100, 50);
	free(file);
}

static void the_place_of_the_damage_is_named(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;
	char place[32];

	take_snapshot(&f->ours, 50, 600000); /* blocks of 262144, 262144 and 75712 bytes */
	close_node(&f->ours);
	file = read_file(&f->ours, "50-7", &len);
	file[len - 24 - 100] ^= 1; /* in the last block */
	write_file(&f->ours, "50-7", file, len);
	(void)snprintf(place, sizeof place, "offset %zu:", len - 24 - 75712 - 16);
	assert_damaged(&f->ours, place);
	free(file);
}

static void a_file_cut_anywhere_is_found(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;

	take_snapshot(&f->ours, 50, 100);
	close_node(&f->ours);
	file = read_file(&f->ours, "50-7", &len);
	for (size_t cut = 0; cut < len; cut++) {
		write_file(&f->ours, "50-7", file, cut);
		assert_damaged(&f->ours, "/snap/50-7: offset ");
	}
	file = xrealloc(file, len + 1);
	file[len] = 0;
	write_file(&f->ours, "50-7", file, len + 1);
	assert_damaged(&f->ours, "/snap/50-7: offset ");
	free(file);
}

/* A record as snapshots/file.h describes it, whose data are numbers of 64 bits. */
struct record {
	uint32_t kind; /* 0: there is none */
	uint32_t n;
	uint64_t numbers[3];
};

static void write_records(const struct node *n, const char *name, const struct record *r)
{
	struct wire_buf file = {0};
	uint64_t check = 0;

	wire_buf_append(&file, "coordsnp", 8);
	for (; r->kind != 0; r++) {
		const uint32_t head[2] = {htole32(r->kind), htole32(8 * r->n)};
		const uint64_t data[3] = {
			htole64(r->numbers[0]), htole64(r->numbers[1]), htole64(r->numbers[2])};
		const size_t len = r->n * sizeof data[0];

		check = XXH3_64bits_withSeed(data, len, XXH3_64bits_withSeed(head, 8, check));
		wire_buf_append(&file, head, sizeof head);
		wire_buf_append(&file, &(uint64_t){htole64(check)}, 8);
		wire_buf_append(&file, data, len);
	}
	write_file(n, name, file.data, file.len);
	wire_buf_fini(&file);
}

static void whole_records_that_make_no_snapshot_are_refused(void **state)
{
	const struct record header = {1, 3, {SNAP_FORMAT, 50, 7}};
	const struct record newer_header = {1, 3, {SNAP_FORMAT_REFERS + 1, 50, 7}};
	const struct record block = {2, 1, {0}};
	const struct record end = {3, 1, {8}};
	const struct {
		struct record records[5];
		const char *error;
	} rows[] = {
		{{block, end}, "the header is missing"},
		{{newer_header, block, end}, "in a format unknown to this one"},
		{{header, block, header, end}, "a second header"},
		{{header, end}, "the payload's length"},
		{{header, block, block, end}, "the payload's length"},
	};
	struct node *n = &((struct fixture *)*state)->ours;

	close_node(n);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		write_records(n, "50-7", rows[i].records);
		assert_damaged(n, rows[i].error);
	}
	write_records(n, "50-7", (struct record[]){header, block, end, {0}});
	open_node(n);
	assert_int_equal(n->meta.payload_bytes, 8);
}

static void a_file_under_the_name_of_another_is_found(void **state)
{
	struct fixture *f = *state;
	char from[256];

	take_snapshot(&f->ours, 50, 100);
	close_node(&f->ours);
	(void)snprintf(from, sizeof from, "%s", path_of(&f->ours, "50-7"));
	assert_int_equal(rename(from, path_of(&f->ours, "51-7")), 0);
	assert_damaged(&f->ours, "/snap/51-7");
}

/* The log may begin behind the newest snapshot, so an older one would leave a gap. */
static void an_older_one_is_no_substitute_for_a_damaged_one(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;

	take_snapshot(&f->ours, 50, 100);
	close_node(&f->ours);
	file = read_file(&f->ours, "50-7", &len);
	write_file(&f->ours, "60-7", file, len / 2);
	assert_damaged(&f->ours, "/snap/60-7");
	assert_true(exists(&f->ours, "50-7")); /* nothing is removed from a damaged directory */
	assert_true(exists(&f->ours, "60-7"));
	free(file);
}

static void damage_after_the_start_is_found_by_loading(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;

	take_snapshot(&f->ours, 50, 1000);
	file = read_file(&f->ours, "50-7", &len);
	file[len - 100] ^= 1;
	write_file(&f->ours, "50-7", file, len);
	assert_int_equal(load(&f->ours), -EUCLEAN);
	assert_int_equal(f->ours.loaded_len, 0); /* before the first piece */
	assert_non_null(strstr(f->ours.err, "/snap/50-7: offset "));
	free(file);
}

static void a_file_that_is_cut_while_it_is_loaded_is_found(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	take_snapshot(n, 50, 1000);
	assert_int_equal(snapshots_load(n->s, true, keep_piece, n, n->err, sizeof n->err), 1);
	assert_int_equal(truncate(path_of(n, "50-7"), 1000), 0);
	assert_int_equal(
		snapshots_load(n->s, false, keep_piece, n, n->err, sizeof n->err), -EUCLEAN);
	assert_non_null(strstr(n->err, "became shorter"));
}

/* A replaced snapshot shrinks after its removal, so the reader sees a wrong length. */
static void a_file_that_is_removed_while_a_peer_reads_it_is_stale(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	take_snapshot(n, 50, 1100000);
	atomic_store(&removed_by_read, path_of(n, "50-7"));
	read_chunk(n, 50, 0, 100);
	assert_int_equal(n->chunk_error, -ESTALE);
	assert_int_equal(n->chunk_len, 0);
}

static int refuse_piece(void *ctx, const void *data, size_t len)
{
	return -EPROTO;
}

static void a_refused_piece_ends_the_loading(void **state)
{
	struct fixture *f = *state;

	take_snapshot(&f->ours, 50, 1000);
	assert_int_equal(snapshots_load(f->ours.s, true, refuse_piece, NULL, f->ours.err,
				 sizeof f->ours.err),
		-EPROTO);
	assert_non_null(strstr(f->ours.err, "/snap/50-7"));
}

static void leftovers_are_removed_and_strangers_left_alone(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;

	take_snapshot(&f->ours, 50, 100);
	close_node(&f->ours);
	file = read_file(&f->ours, "50-7", &len);
	write_file(&f->ours, "tmp-own", file, len / 2); /* torn */
	write_file(&f->ours, "tmp-leader", file, len);  /* whole, and yet not published */
	write_file(&f->ours, "49-7", "older", 5);
	write_file(&f->ours, "051-7", "not a name of ours", 18);
	write_file(&f->ours, "60-7.old", "a copy", 6);
	write_file(&f->ours, "notes", "somebody's", 10);
	open_node(&f->ours);
	assert_int_equal(f->ours.meta.index, 50);
	assert_false(exists(&f->ours, "tmp-own"));
	assert_false(exists(&f->ours, "tmp-leader"));
	assert_false(exists(&f->ours, "49-7"));
	assert_true(exists(&f->ours, "051-7"));
	assert_true(exists(&f->ours, "60-7.old"));
	assert_true(exists(&f->ours, "notes"));
	free(file);
}

/* --- failing disks -------------------------------------------------------------------------- */

static void a_failing_sync_of_the_file_is_the_end(void **state)
{
	struct fixture *f = *state;

	fail_call(&failing_fsync, 1, EIO);
	begin(&f->ours, 50);
	append(&f->ours, 100, 1);
	snapshots_own_finish(f->ours.s);
	assert_failed(&f->ours, -EIO, "tmp-own: fsync");
	assert_int_equal(f->ours.n_done, 0);
	assert_false(exists(&f->ours, "50-7"));
}

static void a_failing_sync_of_the_directory_is_the_end(void **state)
{
	struct fixture *f = *state;

	fail_call(&failing_fsync, 2, EIO);
	begin(&f->ours, 50);
	snapshots_own_finish(f->ours.s);
	assert_failed(&f->ours, -EIO, "fsync");
	assert_int_equal(f->ours.n_done, 0);
}

/* The node still has the snapshot before, and its log. */
static void a_snapshot_that_does_not_fit_is_given_up(void **state)
{
	struct fixture *f = *state;

	take_snapshot(&f->ours, 49, 100);
	fail_call(&failing_write, 4, ENOSPC);
	begin(&f->ours, 50);
	append(&f->ours, 100, 1);
	WAIT_FOR(&f->ours, f->ours.n_no_room == 1);
	assert_int_equal(f->ours.no_room_from, 0);
	assert_int_equal(f->ours.no_room_index, 50);
	fail_call(&failing_fsync, 1, EDQUOT);
	begin(&f->ours, 51);
	snapshots_own_finish(f->ours.s);
	WAIT_FOR(&f->ours, f->ours.n_no_room == 2);
	settle(&f->ours);
	assert_int_equal(f->ours.n_failed, 0);
	assert_int_equal(count_files(&f->ours), 1);
	assert_loads(&f->ours, 100, 49);
	take_snapshot(&f->ours, 52, 100);
	assert_loads(&f->ours, 100, 52);
}

static void a_received_snapshot_that_does_not_fit_is_given_up(void **state)
{
	struct fixture *f = *state;

	take_snapshot(&f->ours, 50, 1000);
	read_chunk(&f->ours, 50, 0, 300);
	send_chunk(&f->theirs, 1, 50, 0, f->ours.chunk, 300, false);
	fail_call(&failing_write, 1, ENOSPC);
	snapshots_receive(f->theirs.s, 1, 50, 7, 300, "x", 1, false);
	WAIT_FOR(&f->theirs, f->theirs.n_no_room == 1);
	assert_int_equal(f->theirs.no_room_from, 1);
	assert_int_equal(f->theirs.n_failed, 0);
	assert_int_equal(count_files(&f->theirs), 0);
	transfer(&f->ours, &f->theirs, 50, 0, 300);
	assert_loads(&f->theirs, 1000, 50);
}

static void an_error_found_while_flushing_is_the_end(void **state)
{
	struct fixture *f = *state;

	fail_call(&failing_flush, 1, EIO);
	begin(&f->ours, 50);
	append(&f->ours, 2000000, 1);
	assert_failed(&f->ours, -EIO, "tmp-own: sync_file_range");
}

static void a_file_system_that_cannot_flush_a_part_will_do(void **state)
{
	struct fixture *f = *state;

	fail_call(&failing_flush, 1, EINVAL);
	take_snapshot(&f->ours, 50, 2000000);
	assert_int_equal(f->ours.n_failed, 0);
	assert_loads(&f->ours, 2000000, 50);
}

/* The process can end only when the running job has ended, so no pause may be long. */
static void a_stalled_disk_is_not_left_alone_for_long(void **state)
{
	struct fixture *f = *state;

	atomic_store(&longest_pause_ns, 0);
	atomic_store(&flush_takes_us, 50000);
	take_snapshot(&f->ours, 50, 200000);
	atomic_store(&flush_takes_us, 0);
	assert_int_equal(atomic_load(&longest_pause_ns), 100000000);
}

static void a_failing_disk_of_the_receiver_is_the_end(void **state)
{
	struct fixture *f = *state;
	size_t len;
	uint8_t *file;

	take_snapshot(&f->ours, 50, 1000);
	file = read_file(&f->ours, "50-7", &len);
	fail_call(&failing_fsync, 1, EIO);
	send_chunk(&f->theirs, 1, 50, 0, file, len, true);
	assert_failed(&f->theirs, -EIO, "tmp-leader: fsync");
	assert_int_equal(f->theirs.n_received, 0);
	free(file);
}

static void a_failure_during_the_close_is_not_reported(void **state)
{
	struct fixture *f = *state;

	fail_call(&failing_write, 1, EIO);
	begin(&f->ours, 50);
	append(&f->ours, 100, 1);
	close_node(&f->ours);
	assert_int_equal(f->ours.n_events, 0);
	assert_int_equal(count_files(&f->ours), 0);
}

static void after_a_failure_nothing_happens_any_more(void **state)
{
	struct fixture *f = *state;
	unsigned events;

	fail_call(&failing_write, 1, EIO);
	begin(&f->ours, 50);
	append(&f->ours, 100, 1);
	assert_failed(&f->ours, -EIO, "write");
	events = f->ours.n_events;
	append(&f->ours, 100, 1);
	snapshots_own_finish(f->ours.s);
	snapshots_own_abort(f->ours.s);
	begin(&f->ours, 51);
	snapshots_receive(f->ours.s, 1, 60, 7, 0, "x", 1, false);
	snapshots_read(f->ours.s, 2, 50, 0, 1);
	snapshots_check(f->ours.s, true);
	snapshots_check_chunks(f->ours.s, &(struct chunk_place){.file = 1, .len = 1}, 1);
	settle(&f->ours);
	assert_int_equal(f->ours.n_events, events);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SNAP_TEST(any_flipped_bit_is_found),
		SNAP_TEST(the_place_of_the_damage_is_named),
		SNAP_TEST(a_file_cut_anywhere_is_found),
		SNAP_TEST(whole_records_that_make_no_snapshot_are_refused),
		SNAP_TEST(a_file_under_the_name_of_another_is_found),
		SNAP_TEST(an_older_one_is_no_substitute_for_a_damaged_one),
		SNAP_TEST(damage_after_the_start_is_found_by_loading),
		SNAP_TEST(a_file_that_is_cut_while_it_is_loaded_is_found),
		SNAP_TEST(a_file_that_is_removed_while_a_peer_reads_it_is_stale),
		SNAP_TEST(a_refused_piece_ends_the_loading),
		SNAP_TEST(leftovers_are_removed_and_strangers_left_alone),
		SNAP_TEST(a_failing_sync_of_the_file_is_the_end),
		SNAP_TEST(a_failing_sync_of_the_directory_is_the_end),
		SNAP_TEST(a_snapshot_that_does_not_fit_is_given_up),
		SNAP_TEST(a_received_snapshot_that_does_not_fit_is_given_up),
		SNAP_TEST(an_error_found_while_flushing_is_the_end),
		SNAP_TEST(a_file_system_that_cannot_flush_a_part_will_do),
		SNAP_TEST(a_stalled_disk_is_not_left_alone_for_long),
		SNAP_TEST(a_failing_disk_of_the_receiver_is_the_end),
		SNAP_TEST(a_failure_during_the_close_is_not_reported),
		SNAP_TEST(after_a_failure_nothing_happens_any_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
