/*
 * flock_local_test.c - the lock table answers as the local kernel does.
 *
 * Random flock(2) calls with LOCK_NB, on several descriptors of one local file, and the same calls
 * as commands must get the same answers and leave the same holders. (With waiters the two differ on
 * purpose: see core/state/locks/lock.h on conversions.)
 */
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "tests/unit/fs/local_file_fixture.h"
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/needs.h"

enum {
	DESCRIPTIONS = 4,
	STEPS = 200,
	SEEDS = 100,
};

static int open_again(const char *path)
{
	int fd = open(path, O_RDWR | O_CLOEXEC);

	assert_true(fd >= 0);
	return fd;
}

/* 0 or a positive errno. */
static int local(int fd, int operation)
{
	return flock(fd, operation | LOCK_NB) == 0 ? 0 : errno;
}

static int cluster(struct state_fixture *f, struct who who, int operation)
{
	if (operation == LOCK_UN) {
		release(f, who, "x");
	} else {
		acquire(f, who, "x", operation == LOCK_SH ? SH | NB : EX | NB);
	}
	assert_true(f->status == ST_OK || f->status == ST_BUSY);
	return f->status == ST_OK ? 0 : EWOULDBLOCK;
}

/* A new owner must get the same answers from both, for a shared and for an exclusive lock. */
static void assert_strangers_agree(struct state_fixture *f, const char *path)
{
	static const int operations[] = {LOCK_SH, LOCK_EX};

	for (size_t i = 0; i < ARRAY_SIZE(operations); i++) {
		struct who stranger = {1, 1000};
		int fd = open_again(path);

		assert_int_equal(cluster(f, stranger, operations[i]), local(fd, operations[i]));
		release(f, stranger, "x");
		(void)close(fd); /* releases the lock */
	}
}

static void need_conversions_of_linux(const char *path)
{
	const int a = open_again(path), b = open_again(path);
	bool has_unlocked;

	assert_int_equal(local(a, LOCK_SH), 0);
	assert_int_equal(local(b, LOCK_SH), 0);
	assert_int_equal(local(a, LOCK_EX), EWOULDBLOCK);
	has_unlocked = local(b, LOCK_EX) == 0;
	(void)close(a);
	(void)close(b);
	need(has_unlocked, "a flock(2) that unlocks before it converts");
}

static void descriptions_get_the_answers_of_the_kernel(void **state)
{
	static const int operations[] = {LOCK_SH, LOCK_EX, LOCK_UN};
	const char *path = *state;

	need_conversions_of_linux(path);
	for (uint64_t first = 1; first <= SEEDS; first++) {
		struct state_fixture *f = fixture_new(NULL, 2);
		uint64_t seed = first;
		int fd[DESCRIPTIONS];

		for (size_t i = 0; i < DESCRIPTIONS; i++) {
			fd[i] = open_again(path);
		}
		for (unsigned step = 0; step < STEPS; step++) {
			uint64_t i = draw_below(&seed, DESCRIPTIONS);
			int operation = operations[draw_below(&seed, 3)];
			struct who who = {1 + i % 2, 1 + i};

			assert_int_equal(cluster(f, who, operation), local(fd[i], operation));
			assert_strangers_agree(f, path);
		}
		/* Closing the descriptors one by one shows which of them hold the lock. */
		for (uint64_t i = 0; i < DESCRIPTIONS; i++) {
			struct who who = {1 + i % 2, 1 + i};

			(void)close(fd[i]);
			release(f, who, "x");
			assert_strangers_agree(f, path);
		}
		assert_lock(f, "x", "");
		fixture_free(f);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(descriptions_get_the_answers_of_the_kernel),
	};

	return cmocka_run_group_tests(tests, local_file_make, local_file_remove);
}
