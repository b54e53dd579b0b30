/*
 * kept_test.c - DIR/holders: the next process finds exactly what the last one has put there.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "coordfs/util.h"
#include "core/daemon/io/kept.h"

struct place {
	char dir[64];
	char path[128];
	struct kept *kept;
	struct kept_holder *found; /* owned */
	size_t n_found;
};

static void reopen(struct place *p)
{
	char err[256] = "";

	kept_close(p->kept);
	free(p->found);
	assert_int_equal(kept_open(p->dir, &p->kept, &p->found, &p->n_found, err, sizeof err), 0);
	assert_string_equal(err, "");
}

static int setup(void **state)
{
	struct place *p = xcalloc(1, sizeof *p);

	(void)snprintf(p->dir, sizeof p->dir, "/tmp/kept.XXXXXX");
	assert_non_null(mkdtemp(p->dir));
	(void)snprintf(p->path, sizeof p->path, "%s/holders", p->dir);
	reopen(p);
	*state = p;
	return 0;
}

static int teardown(void **state)
{
	struct place *p = *state;

	kept_close(p->kept);
	free(p->found);
	assert_int_equal(unlink(p->path), 0);
	assert_int_equal(rmdir(p->dir), 0);
	free(p);
	return 0;
}

static void put(struct place *p, uint32_t slot, uint32_t pid)
{
	const struct kept_holder h = {
		.task = {.pid = pid, .start = 7, .command = "flock"}, .opener = {.pid = pid + 1}};

	kept_put(p->kept, slot, &h);
}

/* Nothing may depend on closing the file: a process can be killed. */
static void what_was_put_is_found_by_the_next(void **state)
{
	struct place *p = *state;

	assert_int_equal(p->n_found, 0);
	put(p, 3, 30);
	put(p, 0, 10);
	put(p, KEPT_HOLDERS_MAX - 1, 50);
	put(p, 4, 40);
	kept_put(p->kept, 4, NULL);
	put(p, 3, 31);
	reopen(p);
	assert_int_equal(p->n_found, 3);
	assert_int_equal(p->found[0].task.pid, 10);
	assert_int_equal(p->found[1].task.pid, 31);
	assert_int_equal(p->found[1].opener.pid, 32);
	assert_string_equal(p->found[1].task.command, "flock");
	assert_int_equal(p->found[2].task.pid, 50);
}

/* Holders that were found move to the first slots, and stay until the node takes them away. */
static void what_was_found_stays_until_it_is_taken_away(void **state)
{
	struct place *p = *state;

	put(p, 9, 90);
	put(p, 7, 70);
	reopen(p);
	reopen(p);
	assert_int_equal(p->n_found, 2);
	kept_put(p->kept, 0, NULL);
	reopen(p);
	assert_int_equal(p->n_found, 1);
	assert_int_equal(p->found[0].task.pid, 90);
}

/* A process that opens no session changes nothing here. */
static void what_is_said_of_the_session_stays_until_something_else_is(void **state)
{
	struct place *p = *state;

	assert_false(kept_lost(p->kept));
	kept_put_lost(p->kept, true);
	kept_put_untold(p->kept, CREATES_MAX - 1, 43);
	kept_put_untold(p->kept, 0, 42);
	reopen(p);
	reopen(p);
	assert_true(kept_lost(p->kept));
	assert_int_equal(kept_untold(p->kept)[0], 42);
	assert_int_equal(kept_untold(p->kept)[CREATES_MAX - 1], 43);
	kept_put_lost(p->kept, false);
	kept_put_untold(p->kept, 0, 0);
	reopen(p);
	assert_false(kept_lost(p->kept));
	assert_int_equal(kept_untold(p->kept)[0], 0);
	kept_mark_lost(p->dir);
	assert_true(kept_lost(p->kept));
}

static void damage(struct place *p, long at, int byte)
{
	FILE *f = fopen(p->path, "r+");

	assert_non_null(f);
	assert_int_equal(fseek(f, at, SEEK_SET), 0);
	assert_int_equal(fputc(byte, f), byte);
	assert_int_equal(fclose(f), 0);
}

/* The id of the boot follows the name of the format. */
static void what_another_boot_has_left_is_nothing(void **state)
{
	struct place *p = *state;

	put(p, 1, 10);
	kept_put_lost(p->kept, true);
	kept_put_untold(p->kept, 3, 42);
	damage(p, sizeof "coordfs holders", 'x');
	reopen(p);
	assert_int_equal(p->n_found, 0);
	assert_false(kept_lost(p->kept));
	assert_int_equal(kept_untold(p->kept)[3], 0);
	reopen(p);
	assert_int_equal(p->n_found, 0);
}

static void a_file_of_something_else_is_begun_anew(void **state)
{
	struct place *p = *state;

	put(p, 1, 10);
	damage(p, 0, 'x');
	reopen(p);
	assert_int_equal(p->n_found, 0);
	put(p, 1, 10);
	assert_int_equal(truncate(p->path, 20), 0);
	reopen(p);
	assert_int_equal(p->n_found, 0);
}

static void a_place_that_cannot_be_is_told(void **state)
{
	struct kept *kept = NULL;
	struct kept_holder *found = NULL;
	char err[256] = "";
	size_t n = 0;

	(void)state;
	assert_true(kept_open("/tmp/kept.nowhere/at/all", &kept, &found, &n, err, sizeof err) < 0);
	assert_non_null(strstr(err, "/tmp/kept.nowhere/at/all/holders"));
}

#define with_place(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		with_place(what_was_put_is_found_by_the_next),
		with_place(what_was_found_stays_until_it_is_taken_away),
		with_place(what_is_said_of_the_session_stays_until_something_else_is),
		with_place(what_another_boot_has_left_is_nothing),
		with_place(a_file_of_something_else_is_begun_anew),
		cmocka_unit_test(a_place_that_cannot_be_is_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
