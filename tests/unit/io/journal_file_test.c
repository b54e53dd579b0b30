/*
 * journal_file_test.c - which journal the next process of a directory finds.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "daemon/supervision/journal_file.h"
#include "tests/unit/needs.h"

static char dir[64], link_path[128], file[PATH_MAX];

static int setup(void **state)
{
	struct journal *j;

	(void)strcpy(dir, "/tmp/coordfs-journal.XXXXXX");
	assert_non_null(mkdtemp(dir));
	(void)sprintf(link_path, "%s/journal", dir);
	assert_int_equal(journal_file_create(dir, &(struct tracer){NULL}, &j), 0);
	journal_head(j)->lease.session = 7;
	journal_close(j);
	assert_non_null(realpath(link_path, file));
	return 0;
}

static int teardown(void **state)
{
	(void)unlink(file);
	(void)unlink(link_path);
	return rmdir(dir);
}

static void expect(const char *in, enum journal_origin origin)
{
	struct journal *j = NULL;

	assert_int_equal(journal_file_open(in, &j), origin);
	assert_true((j != NULL) == (origin == JOURNAL_FOUND));
	assert_true(j == NULL || journal_head(j)->lease.session == 7);
	journal_close(j);
}

static void the_journal_stays_until_it_is_removed(void **state)
{
	assert_memory_equal(file, "/dev/shm/", strlen("/dev/shm/"));
	expect(dir, JOURNAL_FOUND);
	journal_file_remove(dir);
	expect(dir, JOURNAL_REMOVED);
	assert_int_equal(access(file, F_OK), -1);
}

static void a_missing_file_is_told_from_a_reboot(void **state)
{
	need_file("/proc/sys/kernel/random/boot_id");
	assert_int_equal(unlink(file), 0);
	expect(dir, JOURNAL_VANISHED);
	assert_int_equal(unlink(link_path), 0);
	assert_int_equal(symlink("/dev/shm/coordfs-otherone-0123456789abcdef", link_path), 0);
	expect(dir, JOURNAL_REBOOTED);
}

static void a_copy_of_the_directory_leaves_the_journal_alone(void **state)
{
	char copy[] = "/tmp/coordfs-journal.XXXXXX";
	char its_link[64];

	need_file("/proc/sys/kernel/random/boot_id");
	assert_non_null(mkdtemp(copy));
	(void)sprintf(its_link, "%s/journal", copy);
	assert_int_equal(symlink(file, its_link), 0);
	expect(copy, JOURNAL_VANISHED);
	journal_file_remove(copy);
	assert_int_equal(rmdir(copy), 0);
	expect(dir, JOURNAL_FOUND);
}

/* Any user can make a file of that name once it has vanished. */
static void a_file_that_others_can_write_is_not_used(void **state)
{
	need_file("/proc/sys/kernel/random/boot_id");
	assert_int_equal(chmod(file, 0660), 0);
	expect(dir, JOURNAL_VANISHED);
	assert_int_equal(chmod(file, 0600), 0);
	if (geteuid() == 0) {
		assert_int_equal(chown(file, 65534, 65534), 0);
		expect(dir, JOURNAL_VANISHED);
	}
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		CASE(the_journal_stays_until_it_is_removed),
		CASE(a_missing_file_is_told_from_a_reboot),
		CASE(a_copy_of_the_directory_leaves_the_journal_alone),
		CASE(a_file_that_others_can_write_is_not_used),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
