/*
 * journal_test.c - what the next process finds of the records of one that was killed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "fs/takeover/journal.h"

static int setup(void **state)
{
	return journal_create(memfd_create("test", 0), (struct journal **)state);
}

static int teardown(void **state)
{
	journal_close(*state);
	return 0;
}

static void put(struct journal *l, uint32_t kind, uint64_t id, const char *text)
{
	journal_put(l, kind, id, text, text == NULL ? 0 : strlen(text));
}

static struct journal *successor_of(const struct journal *l)
{
	struct journal *next;

	assert_int_equal(journal_open(dup(journal_fd(l)), &next), 0);
	journal_recover(next);
	return next;
}

/* The process is killed now: what does the next one find? */
static void assert_left(const struct journal *l, const char *text)
{
	char found[256] = "";
	struct journal *next = successor_of(l);
	size_t n;
	struct journal_record *r = journal_read(next, 0, UINT32_MAX, &n);

	for (size_t i = 0; i < n; i++) {
		(void)sprintf(found + strlen(found), "%u.%u=%.*s ", (unsigned)r[i].kind,
			(unsigned)r[i].id, (int)r[i].len, (const char *)r[i].bytes);
	}
	assert_string_equal(found, text);
	free(r);
	journal_close(next);
}

static void the_last_record_of_each_number_counts(void **state)
{
	struct journal *l = *state;

	assert_left(l, "");
	put(l, 2, 1, "one");
	put(l, 1, 7, "seven");
	put(l, 2, 3, "three");
	put(l, 2, 1, "another one");
	assert_left(l, "1.7=seven 2.1=another one 2.3=three ");
	put(l, 2, 1, NULL);
	put(l, 2, 9, NULL); /* there is none */
	assert_left(l, "1.7=seven 2.3=three ");
	put(l, 2, 1, "back");
	assert_left(l, "1.7=seven 2.3=three 2.1=back ");
}

static void records_count_with_the_answer_that_tells_them(void **state)
{
	struct journal *l = *state;
	struct iovec answer = {.iov_base = (void *)(uintptr_t) "yes", .iov_len = 3};

	put(l, 1, 1, "before");
	journal_begin(l);
	put(l, 1, 2, "told");
	assert_left(l, "1.1=before ");
	assert_true(journal_commit_answer(l, &answer, 1));
	assert_false(journal_has_uncommitted(l));
	assert_int_equal(journal_head(l)->answer_len, 3);
	assert_memory_equal(journal_head(l)->answer, "yes", 3);
	assert_left(l, "1.1=before 1.2=told ");
	journal_commit(l);
	assert_int_equal(journal_head(l)->answer_len, 0);
	assert_left(l, "1.1=before 1.2=told ");
}

static void a_long_answer_is_not_kept(void **state)
{
	struct journal *l = *state;
	static char bytes[JOURNAL_ANSWER_MAX];
	struct iovec answer[2] = {{bytes, 16}, {bytes, sizeof(bytes)}};

	journal_begin(l);
	put(l, 1, 2, "told");
	assert_false(journal_commit_answer(l, answer, 2));
	assert_true(journal_has_uncommitted(l));
	assert_int_equal(journal_head(l)->answer_len, 0);
	assert_left(l, "");
	journal_commit(l);
	assert_left(l, "1.2=told ");
}

/* More bytes than the memory has, in records that replace each other. */
static void old_records_make_room(void **state)
{
	struct journal *l = *state;
	size_t len = 1 << 20;
	char *bytes = xcalloc(1, len);

	put(l, 1, 1, "first");
	for (unsigned i = 0; i < 3000; i++) {
		journal_put(l, 2, 5, bytes, len);
	}
	put(l, 2, 5, "last");
	put(l, 1, 2, "second");
	assert_left(l, "1.1=first 1.2=second 2.5=last ");
	free(bytes);
}

static void the_successor_goes_on_in_the_same_memory(void **state)
{
	struct journal *next;

	put(*state, 1, 1, "one");
	put(*state, JOURNAL_CORE_KINDS, 2, "core");
	journal_begin(*state);
	put(*state, 1, 3, "not committed");
	next = successor_of(*state);
	put(next, 1, 4, "four");
	assert_left(next, "1.1=one 1.4=four 1000.2=core ");
	journal_clear_mount(next, JOURNAL_NO_MOUNT);
	assert_left(next, "1000.2=core ");
	journal_close(next);
}

/* The writer was killed between the two stores of journal_commit_answer(). */
static void an_answer_without_its_records_does_not_count(void **state)
{
	struct journal_head *head = journal_head(*state);

	head->answer_end = head->end + 16;
	head->answer_len = 16;
	assert_left(*state, "");
	assert_int_equal(head->answer_len, 0);
}

static void damage_makes_the_journal_incomplete(void **state)
{
	struct journal_head *head = journal_head(*state);
	struct journal *next;
	uint64_t end;

	put(*state, 1, 1, "one");
	end = head->end;
	for (unsigned i = 0; i < 4; i++) {
		head->end = i == 0 ? 0 : i == 1 ? UINT64_MAX : i == 2 ? end - 1 : end;
		head->incomplete = 0;
		assert_left(*state, i == 3 ? "1.1=one " : "");
		assert_int_equal(head->incomplete, i != 3);
	}
	head->magic[0]++;
	assert_int_equal(journal_open(dup(journal_fd(*state)), &next), -EPROTO);
}

static void a_record_without_room_makes_it_incomplete(void **state)
{
	put(*state, 1, 1, "one");
	journal_put(*state, 1, 2, "never read", (size_t)1 << 30);
	assert_int_equal(journal_head(*state)->incomplete, 1);
	assert_left(*state, "1.1=one ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
		TEST(the_last_record_of_each_number_counts),
		TEST(records_count_with_the_answer_that_tells_them),
		TEST(a_long_answer_is_not_kept),
		TEST(old_records_make_room),
		TEST(the_successor_goes_on_in_the_same_memory),
		TEST(an_answer_without_its_records_does_not_count),
		TEST(damage_makes_the_journal_incomplete),
		TEST(a_record_without_room_makes_it_incomplete),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
