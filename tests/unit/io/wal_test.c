/*
 * wal_test.c - the log on disk while all is well, while space runs out, and when
 * a sync fails. Damage to a stopped log is in wal_damage_test.c.
 */
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "tests/unit/io/wal_fixture.h"
#include "tests/unit/needs.h"

/* --- a disk that fails ---------------------------------------------------------------------- */

static _Atomic int write_errno; /* error of durable writes to segments; 0: none */
static _Atomic int other_errno; /* the same for all other writes */

static pthread_mutex_t disk = PTHREAD_MUTEX_INITIALIZER; /* while a test has it, no write goes on */

/* This function replaces the one of libc. */
ssize_t pwritev2(int fd, const struct iovec *iov, int n, off_t offset, int flags)
{
	(void)pthread_mutex_lock(&disk); /* cannot fail */
	(void)pthread_mutex_unlock(&disk);
	errno = (flags & RWF_DSYNC) != 0 ? write_errno : other_errno;
	return errno != 0 ? -1 : syscall(SYS_pwritev2, fd, iov, n, offset, 0, flags);
}

static _Atomic int unlinks_left =
	-1; /* the calls after these fail, as if the process had been killed; -1: none */

int unlinkat(int fd, const char *name, int flags)
{
	if (unlinks_left == 0) {
		errno = EIO;
		return -1;
	}
	unlinks_left -= unlinks_left > 0;
	return (int)syscall(SYS_unlinkat, fd, name, flags);
}

static int setup(void **state)
{
	*state = log_new();
	write_errno = other_errno = 0;
	unlinks_left = -1;
	return 0;
}

static int teardown(void **state)
{
	log_free(*state);
	return 0;
}

static bool exists(const struct log *l, const char *name)
{
	return access(PATH_IN(l->dir, name), F_OK) == 0;
}

/* The keeper has a thread of its own, and reports only failures. */
static void wait_for_keeper(struct log *l, const char *name, bool is_there)
{
	while (exists(l, name) != is_there) {
		(void)usleep(1000);
		(void)uv_run(&l->loop, UV_RUN_NOWAIT);
		assert_int_equal(l->failed, 0);
	}
}

/* --- normal use ------------------------------------------------------------------------------ */

static void a_new_log_is_empty(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	assert_int_equal(l->r.n_entries, 0);
	assert_int_equal(l->r.prev_index, 0);
	assert_int_equal(l->r.term, 0);
	assert_false(l->r.truncated_tail);
}

static void a_log_is_not_created_over_another(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	log_close(l);
	assert_int_equal(log_try_open(l, true), -EEXIST);
	assert_non_null(strstr(l->err, l->dir));
}

/* With a new vote file, the node could vote twice in a term. */
static void a_log_is_not_created_over_the_vote_of_another(void **state)
{
	static const char *const changes[] = {"rm -r log", ": >vote"};
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 2);
	log_close(l);
	for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
		assert_int_equal(sh("cd '%s' && %s && cp vote before", l->dir, changes[i]), 0);
		assert_int_equal(log_try_open(l, true), -EEXIST);
		assert_non_null(strstr(l->err, "a vote"));
		assert_int_equal(sh("cd '%s' && cmp vote before", l->dir), 0);
	}
}

static void an_absent_log_refuses(void **state)
{
	struct log *l = *state;

	assert_int_equal(log_try_open(l, false), -ENOENT);
	assert_non_null(strstr(l->err, "no log"));
}

static void an_unfinished_creation_is_begun_anew(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	log_close(l);
	assert_int_equal(sh("mv '%s/log' '%s/log.new' && rm '%s/mark'", l->dir, l->dir, l->dir), 0);
	log_open(l, true);
	append_durably(l, 10, 1, 100);
	save_vote(l, 1, 1);
	reopen(l);
}

static void two_processes_do_not_share_a_log(void **state)
{
	struct log *l = *state;
	struct wal *w = NULL;

	log_open(l, true);
	w = l->w;
	assert_int_equal(log_try_open(l, false), -EBUSY);
	l->w = w;
}

static void a_segment_size_out_of_range_is_refused(void **state)
{
	struct log *l = *state;

	l->segment_bytes = 4096;
	assert_int_equal(log_try_open(l, true), -EINVAL);
	l->segment_bytes = 100000;
	assert_int_equal(log_try_open(l, true), -EINVAL);
}

static void entries_come_back(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 3, 2);
	append_durably(l, 1, 1, 0);
	append_durably(l, 5, 2, 1);
	append_durably(l, 100, 3, 127);
	reopen(l);
	assert_int_equal(l->r.term, 3);
	assert_int_equal(l->r.vote, 2);
	append_durably(l, 100, 3, 128);
	reopen(l);
}

static void entries_of_all_kinds_and_the_largest_size_come_back(void **state)
{
	struct log *l = *state;
	static const enum raft_entry_kind kinds[] = {RAFT_NOOP, RAFT_COMMAND, RAFT_CONFIG};

	l->segment_bytes = 2 << 20;
	log_open(l, true);
	save_vote(l, 1, 1);
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct raft_entry *e = raft_entry_new(++l->last, 1, kinds[i], "x", 1);

		l->model[l->last] = (struct model_entry){1, 1};
		payload(l->last, 1, 1, e->data);
		wal_append(l->w, l->gen, &e, 1);
		wal_go(l->w);
		raft_entry_unref(e);
	}
	append_durably(l, 3, 1, RAFT_ENTRY_BYTES_MAX);
	reopen(l);
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		assert_int_equal(l->r.entries[i]->kind, kinds[i]);
	}
}

/* The data of these entries would only fill memory. */
static void entries_that_a_snapshot_covers_come_back_without_data(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 2);
	append_durably(l, 10, 1, 100);
	log_close(l);
	l->covered = 7;
	log_open(l, false);
	assert_int_equal(l->r.n_entries, 10);
	assert_int_equal(l->r.entries[6]->term, 1);
	assert_int_equal(l->r.entries[6]->len, 0);
	assert_int_equal(l->r.entries[7]->len, 100);
}

static void an_entry_larger_than_a_segment_fails_the_log(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 1, 1, 10);
	append(l, 1, 1, 64 << 10);
	wait_durable(l);
	assert_int_equal(l->failed, EFBIG);
	assert_int_equal(l->durable, 1);
	l->last = 1;
	log_close(l);
	log_open(l, false);
	assert_recovered(l, 1, false);
}

/* libraft wrote 400,000 entries in one batch and could not read them again. */
static void one_append_larger_than_all_limits_is_split(void **state)
{
	struct log *l = *state;
	struct wal_stats s;

	l->batch_bytes = 32 << 10;
	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 20000, 1, 128);
	assert_int_equal(l->durable_calls, 1);
	wal_stats(l->w, &s);
	assert_in_range(s.syncs, 20000 * 184 / (32 << 10), 2 * 20000 * 184 / (32 << 10));
	assert_in_range(s.segments, 56, 62);
	reopen(l);
}

static void what_queues_up_becomes_durable_together(void **state)
{
	struct log *l = *state;
	struct wal_stats s;

	log_open(l, true);
	(void)pthread_mutex_lock(&disk); /* cannot fail */
	for (unsigned i = 0; i < 200; i++) {
		append(l, 1, 1, 64);
	}
	(void)pthread_mutex_unlock(&disk);
	wait_durable(l);
	wal_stats(l->w, &s);
	assert_true(s.syncs <= 2); /* the thread may have begun before the last was queued */
	assert_true(l->durable_calls <= s.syncs);
}

static void a_generation_is_told_only_its_own(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 2, 1);
	append(l, 10, 1, 64);
	truncate_log(l, 6);
	append(l, 1, 2, 64);
	wait_durable(l);
	assert_int_equal(l->durable, 6);
	reopen(l);
}

static void truncated_entries_stay_away(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 9, 1);
	append_durably(l, 1000, 1, 100);
	truncate_log(l, 301);
	reopen(l);
	append_durably(l, 10, 2, 100);
	truncate_log(l, 305);
	truncate_log(l, 200);
	append_durably(l, 1, 3, 100);
	reopen(l);
	truncate_log(l, 1);
	reopen(l);
	append_durably(l, 3, 4, 10);
	reopen(l);
}

static void a_truncation_behind_the_end_changes_nothing(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 10, 1, 100);
	wal_truncate(l->w, 12);
	append_durably(l, 1, 1, 100);
	reopen(l);
}

static void a_reset_starts_behind_the_snapshot(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 9, 1);
	append_durably(l, 1000, 1, 100);
	reset_log(l, 5000, 7);
	assert_int_equal(segments(l), 1);
	reopen(l);
	assert_int_equal(l->r.prev_index, 5000);
	append_durably(l, 10, 8, 100);
	reopen(l);
	assert_int_equal(l->r.prev_index, 5000);
	assert_int_equal(l->r.prev_term, 7);
}

/* A leader's snapshot can be durable before the term in which it came. The next start resets the
 * log to begin behind it, and the power may go again before anything else is written. */
static void a_reset_to_a_later_term_can_be_opened(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 5, 2);
	append_durably(l, 10, 5, 100);
	reset_log(l, 20, 7);
	reopen(l);
	assert_int_equal(l->r.prev_term, 7);
	assert_int_equal(l->r.term, 7);
	assert_int_equal(l->r.vote, 0);
	save_vote(l, 9, 3);
	reset_log(l, 40, 8);
	reopen(l);
	assert_int_equal(l->r.term, 9);
	assert_int_equal(l->r.vote, 3);
}

static void compaction_lets_whole_segments_go(void **state)
{
	struct log *l = *state;
	uint64_t before;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 5000, 1, 100);
	before = segments(l);
	wal_compact(l->w, 2500);
	l->base = 2499;
	append_durably(l, 1, 1, 1);
	assert_in_range(segments(l), before / 2, before / 2 + 2);
	reopen(l);
	assert_in_range(l->r.prev_index, 2000, 2499);
	assert_in_range(segments(l), before / 2, before / 2 + 2);
	wal_compact(l->w, 5002);
	append_durably(l, 1, 1, 1);
	assert_int_equal(segments(l), 1);
}

static void a_removed_or_replaced_file_is_noticed(void **state)
{
	static const struct {
		const char *name;
		bool is_open;
	} files[] = {{"vote", true}, {"mark", true}, {"log/0000000001.seg", false},
		{"log/0000000002.seg", true}};
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	while (segments(l) < 2) {
		append_durably(l, 50, 1, 100);
	}
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		assert_int_equal(sh("cd '%s' && mv %s away", l->dir, files[i].name), 0);
		assert_true(wal_is_gone(l->w));
		assert_int_equal(sh("cd '%s' && cp away %s", l->dir, files[i].name), 0);
		assert_int_equal(wal_is_gone(l->w), files[i].is_open);
		assert_int_equal(sh("cd '%s' && mv away %s", l->dir, files[i].name), 0);
		assert_false(wal_is_gone(l->w));
	}
}

static void a_moved_or_replaced_directory_is_noticed(void **state)
{
	struct log *l = *state;
	const char *away = FORMAT(300, "%s.away", l->dir);

	log_open(l, true);
	assert_int_equal(rename(l->dir, away), 0);
	assert_true(wal_is_gone(l->w));
	assert_int_equal(mkdir(l->dir, 0700), 0);
	assert_true(wal_is_gone(l->w));
	assert_int_equal(rename(away, l->dir), 0);
	assert_false(wal_is_gone(l->w));
}

/* The copy lacks what was appended later. */
static void a_replaced_segment_counts_until_it_is_compacted(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	assert_int_equal(
		sh("cd '%s' && f=log/0000000001.seg && cp $f copy && mv copy $f", l->dir), 0);
	append_durably(l, 2000, 1, 100);
	assert_true(wal_is_gone(l->w));
	wal_compact(l->w, l->last);
	append_durably(l, 1, 1, 1);
	assert_false(wal_is_gone(l->w));
}

/* Otherwise the disk fills although the log is bounded. */
static void files_behind_the_log_are_used_again(void **state)
{
	struct log *l = *state;
	char path[512];
	struct stat st;

	log_open(l, true);
	save_vote(l, 1, 1);
	for (unsigned i = 0; i < 100; i++) {
		append_durably(l, 500, 1, 100);
		wal_compact(l->w, l->last - 10);
		assert_false(wal_is_gone(l->w));
		l->base = l->last - 11;
	}
	log_close(l);
	(void)snprintf(path, sizeof(path), "%s/log/0000000001.seg", l->dir);
	assert_int_equal(stat(path, &st), -1);
	assert_int_equal(sh("test $(find '%s/log' -type f | wc -l) -le 12", l->dir), 0);
	log_open(l, false);
	assert_recovered(l, l->last, false);
	assert_false(l->r.truncated_tail);
}

/* The removal of a segment is not synced, so any of the old ones may be back after a crash. */
static void a_gap_among_compacted_segments_does_no_harm(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	while (segments(l) < 5) {
		append_durably(l, 100, 1, 500);
	}
	wal_compact(l->w, l->last);
	l->base = l->last - 1;
	log_close(l);
	assert_int_equal(sh("cd '%s/log' && rm -f 0000000002.seg && "
			    "touch 0000000001.seg 0000000003.seg",
				 l->dir),
		0);
	log_open(l, false);
	wait_for_keeper(l, "log/0000000003.seg", false);
	assert_false(exists(l, "log/0000000001.seg"));
	reopen(l);
}

/* The keeper was killed while it filled the file. A segment of that size would be refused. */
static void a_short_spare_file_does_not_become_a_segment(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	log_close(l);
	assert_int_equal(sh("cd '%s/log' && truncate -s 8K spare-99.seg", l->dir), 0);
	log_open(l, false);
	assert_false(exists(l, "log/spare-99.seg"));
	while (segments(l) < 4) {
		append_durably(l, 10, 1, 2000);
	}
	reopen(l);
}

static void the_segment_size_may_change(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 1000, 1, 100);
	l->segment_bytes = 128 << 10;
	reopen(l);
	append_durably(l, 2000, 1, 100);
	l->segment_bytes = 32 << 10;
	reopen(l);
	append_durably(l, 1000, 1, 100);
	reopen(l);
}

/* A start removes prepared segments of another size; if it is killed, their gap is no damage. */
static void a_start_that_was_killed_while_it_cleaned_up_is_repeated(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 10, 1, 100);
	wait_for_keeper(l, "log/0000000003.seg", true);
	log_close(l);
	l->segment_bytes = 128 << 10;
	unlinks_left = 1;
	assert_int_equal(log_try_open(l, false), -EIO);
	unlinks_left = -1;
	log_open(l, false);
	assert_recovered(l, l->last, false);
}

/* --- at random -------------------------------------------------------------------------------- */

static uint64_t rnd(uint64_t *seed, uint64_t below)
{
	*seed ^= *seed << 13;
	*seed ^= *seed >> 7;
	*seed ^= *seed << 17;
	return *seed % below;
}

static void step(struct log *l, uint64_t *seed, uint64_t *term)
{
	uint64_t kept = l->last - l->base;

	switch (rnd(seed, 12)) {
	case 0:
		(*term)++;
		save_vote(l, *term, rnd(seed, 5));
		break;
	case 1:
		if (kept > 0) {
			truncate_log(l, l->base + 1 + rnd(seed, kept));
			(*term)++;
			save_vote(l, *term, 0);
		}
		break;
	case 2:
		if (kept > 1) {
			uint64_t first = l->base + 1 + rnd(seed, kept);

			wait_durable(l);
			wal_compact(l->w, first);
			l->base_term =
				first - 1 == l->base ? l->base_term : l->model[first - 1].term;
			l->base = first - 1;
		}
		break;
	case 3:
		if (rnd(seed, 4) == 0) {
			reset_log(l, l->last + rnd(seed, 50), *term);
		}
		break;
	case 4:
		wait_durable(l);
		break;
	default:
		append(l, 1 + rnd(seed, 60), *term, (uint32_t)rnd(seed, 600));
	}
}

static void any_history_is_read_back_as_it_was_written(void **state)
{
	struct log *l = *state;

	for (uint64_t run = 1; run <= 12; run++) {
		uint64_t seed = run * 0x9e3779b97f4a7c15u, term = 1;

		print_message("seed %" PRIu64 "\n", run);
		l->segment_bytes = 16u << 10 << rnd(&seed, 3);
		l->base = l->base_term = l->last = 0;
		log_open(l, true);
		save_vote(l, 1, 0);
		for (unsigned i = 0; i < 200; i++) {
			step(l, &seed, &term);
			if (rnd(&seed, 20) == 0) {
				reopen(l);
				assert_int_equal(l->r.term, l->vote_term);
				assert_int_equal(l->r.vote, l->vote);
			}
		}
		reopen(l);
		log_close(l);
		assert_int_equal(sh("rm -rf '%s'/*", l->dir), 0);
	}
}

/* --- failures --------------------------------------------------------------------------------- */

static void after_a_failed_write_nothing_is_durable_any_more(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 10, 1, 100);
	write_errno = EIO;
	append(l, 10, 1, 100);
	wait_durable(l);
	assert_int_equal(l->failed, EIO);
	assert_non_null(strstr(l->failed_text, "0000000001.seg: write: "));
	write_errno = 0;
	append(l, 10, 1, 100);
	wal_save_vote(l->w, 2, 2);
	wal_reset(l->w, 100, 1);
	log_close(l);
	assert_int_equal(l->durable, 10);
	assert_int_equal(l->vote_term, 1);
	assert_int_equal(l->reset, 0);
}

/* The writer must not wait for a segment that will never come. */
static void a_failure_of_the_keeper_fails_the_log(void **state)
{
	struct log *l = *state;

	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 10, 1, 100);
	other_errno = EIO;
	append(l, 100, 1, 4000); /* more than the prepared segments take */
	wait_durable(l);
	log_close(l);
	assert_int_equal(l->failed, EIO);
	assert_int_equal(l->durable, 10);
	other_errno = 0;
	log_open(l, false);
	assert_recovered(l, 10, true);
}

/* Mount a file system of `kb` KiB, in a mount namespace of our own; false: not permitted. */
static bool mount_small(const char *dir, unsigned kb)
{
	char options[64];

	(void)snprintf(options, sizeof(options), "size=%uk", kb);
	return unshare(CLONE_NEWNS) == 0 &&
	       mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
	       mount("coordfs-test", dir, "tmpfs", 0, options) == 0;
}

/* The log's keeper makes spare segments meanwhile, so check the free space after each write. */
static void fill(const struct log *l, unsigned kb_left)
{
	assert_int_equal(
		sh("while kb=$(df -k --output=avail '%s' | tail -1) && [ $kb -gt %u ]; do "
		   "head -c $(((kb - %u) * 1024)) /dev/zero >>'%s/fill' 2>/dev/null; done; true",
			l->dir, kb_left, kb_left, l->dir),
		0);
}

static void a_full_disk_is_seen_before_it_hurts(void **state)
{
	struct log *l = *state;

	need(mount_small(l->dir, 2048), "the right to mount a tmpfs");
	log_open(l, true);
	save_vote(l, 1, 1);
	append_durably(l, 1000, 1, 100);
	fill(l, 16);
	while (!l->low) {
		append_durably(l, 100, 1, 100); /* the log goes on with its reserve */
	}
	append_durably(l, 100, 1, 100);
	assert_int_equal(sh("rm '%s/fill'", l->dir), 0);
	while (l->low) {
		(void)uv_run(&l->loop, UV_RUN_ONCE);
	}
	append_durably(l, 1000, 1, 100);
	reopen(l);

	fill(l, 16);
	while (!l->failed) {
		append(l, 100, 1, 100);
		wait_durable(l);
	}
	assert_true(l->low);
	assert_int_equal(l->failed, ENOSPC);
	assert_non_null(strstr(l->failed_text, l->dir));
	log_close(l);
	log_open(l, false); /* everything that was durable is still there */
	assert_recovered(l, l->durable, true);
	log_close(l);
	(void)umount2(l->dir, MNT_DETACH);
}

/* The log fills the disk, and fails. Then it is opened again, and an entry finds no room. */
static void reopen_on_a_full_disk(struct log *l, uint64_t room_wait_ms)
{
	need(mount_small(l->dir, 1024), "the right to mount a tmpfs");
	l->room_wait_ms = 600000; /* not for a log that has begun with room */
	log_open(l, true);
	save_vote(l, 1, 1);
	while (!l->failed) {
		append(l, 1, 1, 5000);
		wait_durable(l);
	}
	log_close(l);
	l->room_wait_ms = room_wait_ms;
	log_open(l, false);
	l->last = l->durable;
	append(l, 1, 1, 5000);
	wal_go(l->w);
}

static void close_and_unmount(struct log *l)
{
	log_close(l);
	(void)umount2(l->dir, MNT_DETACH);
}

static void a_reset_makes_room_on_a_disk_that_the_log_has_filled(void **state)
{
	struct log *l = *state;

	reopen_on_a_full_disk(l, 600000);
	save_vote(l, 2, 3);
	assert_int_equal(l->vote_term, 2);
	assert_int_equal(l->durable, l->last - 1);
	reset_log(l, l->last + 100, 2);
	append_durably(l, 20, 2, 5000);
	assert_int_equal(l->failed, 0);
	reopen(l);
	assert_int_equal(l->r.vote, 3);
	close_and_unmount(l);
}

static void a_compaction_makes_room_for_the_entries_before_it(void **state)
{
	struct log *l = *state;

	reopen_on_a_full_disk(l, 600000);
	wal_compact(l->w, l->last - 20);
	wait_durable(l);
	assert_int_equal(l->failed, 0);
	log_close(l);
	log_open(l, false);
	assert_in_range(l->r.prev_index, 1, l->last - 21);
	assert_int_equal(l->durable, l->last);
	close_and_unmount(l);
}

static void the_wait_for_room_ends_in_time(void **state)
{
	struct log *l = *state;

	reopen_on_a_full_disk(l, 50);
	wait_durable(l);
	assert_int_equal(l->failed, ENOSPC);
	close_and_unmount(l);
}

static void the_wait_for_room_ends_when_the_log_is_closed(void **state)
{
	struct log *l = *state;

	reopen_on_a_full_disk(l, 600000);
	close_and_unmount(l);
	assert_int_equal(l->failed, ENOSPC);
}

static void a_disk_too_small_for_a_log_refuses(void **state)
{
	struct log *l = *state;

	need(mount_small(l->dir, 96), "the right to mount a tmpfs");
	assert_int_equal(log_try_open(l, true), -ENOSPC);
	assert_non_null(strstr(l->err, l->dir));
	(void)umount2(l->dir, MNT_DETACH);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(a_new_log_is_empty),
		T(a_log_is_not_created_over_another),
		T(a_log_is_not_created_over_the_vote_of_another),
		T(an_absent_log_refuses),
		T(an_unfinished_creation_is_begun_anew),
		T(two_processes_do_not_share_a_log),
		T(a_segment_size_out_of_range_is_refused),
		T(entries_come_back),
		T(entries_of_all_kinds_and_the_largest_size_come_back),
		T(entries_that_a_snapshot_covers_come_back_without_data),
		T(an_entry_larger_than_a_segment_fails_the_log),
		T(one_append_larger_than_all_limits_is_split),
		T(what_queues_up_becomes_durable_together),
		T(a_generation_is_told_only_its_own),
		T(truncated_entries_stay_away),
		T(a_truncation_behind_the_end_changes_nothing),
		T(a_reset_starts_behind_the_snapshot),
		T(a_reset_to_a_later_term_can_be_opened),
		T(compaction_lets_whole_segments_go),
		T(a_removed_or_replaced_file_is_noticed),
		T(a_moved_or_replaced_directory_is_noticed),
		T(a_replaced_segment_counts_until_it_is_compacted),
		T(files_behind_the_log_are_used_again),
		T(a_gap_among_compacted_segments_does_no_harm),
		T(a_short_spare_file_does_not_become_a_segment),
		T(the_segment_size_may_change),
		T(a_start_that_was_killed_while_it_cleaned_up_is_repeated),
		T(any_history_is_read_back_as_it_was_written),
		T(after_a_failed_write_nothing_is_durable_any_more),
		T(a_failure_of_the_keeper_fails_the_log),
		T(a_full_disk_is_seen_before_it_hurts),
		T(a_reset_makes_room_on_a_disk_that_the_log_has_filled),
		T(a_compaction_makes_room_for_the_entries_before_it),
		T(the_wait_for_room_ends_in_time),
		T(the_wait_for_room_ends_when_the_log_is_closed),
		T(a_disk_too_small_for_a_log_refuses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
