/*
 * inode_filter_test.c - the filter never rules out a process that has the file.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/proc/inode_filter.h"
#include "fs/proc/timed_call.h"
#include "tests/unit/needs.h"

#define PROCESSES (2 * INODE_FILTER_BATCH + 7)

static uint32_t pids[PROCESSES];
static uint64_t ino;
static int alive[2]; /* the children end when this pipe is closed */

static bool has_file(size_t i)
{
	return i % 5 == 3;
}

static uint64_t ino_of(int fd)
{
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	return st.st_ino;
}

/* Child i has i further descriptors before the file, so that batches have many lengths. */
static void run_child(size_t i, int file, int ready)
{
	const int last = (int)i + 2;
	char byte;

	(void)dup2(alive[0], 0);
	(void)dup2(ready, 1);
	(void)dup2(has_file(i) ? file : 0, last);
	for (int fd = 2; fd < last; fd++) {
		(void)dup2(0, fd);
	}
	closefrom(last + 1);
	(void)close(1);
	_exit(read(0, &byte, 1) != 0);
}

static int start_children(void **state)
{
	int ready[2], file;
	char byte;

	(void)state;
	assert_int_equal(pipe(alive), 0);
	assert_int_equal(pipe(ready), 0);
	do {
		file = memfd_create("lock", 0);
		ino = ino_of(file);
	} while (ino % INODE_FILTER_BUCKETS == ino_of(alive[0]) % INODE_FILTER_BUCKETS);
	for (size_t i = 0; i < PROCESSES; i++) {
		const pid_t pid = fork();

		assert_true(pid >= 0);
		if (pid == 0) {
			run_child(i, file, ready[1]);
		}
		pids[i] = (uint32_t)pid;
	}
	(void)close(ready[1]);
	return (int)read(ready[0], &byte, 1);
}

static int end_children(void **state)
{
	(void)state;
	(void)close(alive[1]);
	while (wait(NULL) > 0) {
	}
	return 0;
}

/* Comes first: no inspector exists yet, and none may start. */
static void without_an_answer_all_pass(void **state)
{
	struct inode_filter f = {0};

	(void)state;
	timed_call_limit(1, 0);
	inode_filter_add(&f, ino);
	for (size_t i = 0; i < PROCESSES; i++) {
		assert_true(inode_filter_passes(&f, &pids[i], PROCESSES - i));
	}
}

static void only_those_with_the_file_pass(void **state)
{
	(void)state;
	timed_call_limit(60000, 1);
	for (size_t first = 0; first < PROCESSES; first += 31) {
		struct inode_filter f = {0};

		need(statx(AT_FDCWD, "/", AT_NO_AUTOMOUNT, STATX_INO, &(struct statx){0}) == 0,
			"statx(2) with AT_NO_AUTOMOUNT");
		assert_false(inode_filter_passes(&f, &pids[first], PROCESSES - first));
		inode_filter_add(&f, ino);
		for (size_t n = 1; n <= PROCESSES; n++) {
			const size_t i = (first + n) % PROCESSES;

			assert_int_equal(
				inode_filter_passes(&f, &pids[i], PROCESSES - i), has_file(i));
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_an_answer_all_pass),
		cmocka_unit_test(only_those_with_the_file_pass),
	};

	return cmocka_run_group_tests(tests, start_children, end_children);
}
