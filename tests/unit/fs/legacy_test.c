/*
 * legacy_test.c - what the next process finds of the records of one that was killed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "coordfs/util.h"
#include "fs/takeover/journal.h"

#define FORMAT 2u

static int setup(void **state)
{
	struct journal *l;

	assert_int_equal(journal_new(FORMAT, &l), 0);
	journal_head(l)->whole = 1;
	*state = l;
	return 0;
}

static int teardown(void **state)
{
	journal_delete(*state);
	return 0;
}

static void put(struct journal *l, uint32_t kind, uint64_t id, const char *text)
{
	journal_put(l, kind, id, text, text == NULL ? 0 : strlen(text));
}

static void write_text(void *arg, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	char *out = arg;

	(void)sprintf(out + strlen(out), "%u.%u=%.*s ", (unsigned)kind, (unsigned)id, (int)len,
		(const char *)bytes);
}

/* The process is killed now: what does the next one find? */
static void assert_left(const struct journal *l, const char *text)
{
	char found[256] = "";
	struct journal *next;

	assert_int_equal(journal_open(dup(journal_fd(l)), FORMAT, &next), 0);
	journal_each(next, write_text, found);
	assert_string_equal(found, text);
	journal_delete(next);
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
	journal_hold(l);
	put(l, 1, 2, "told");
	assert_left(l, "1.1=before ");
	journal_answer(l, &answer, 1);
	assert_int_equal(journal_head(l)->answer_len, 3);
	assert_memory_equal(journal_head(l)->answer, "yes", 3);
	assert_left(l, "1.1=before 1.2=told ");
	journal_answered(l);
	assert_int_equal(journal_head(l)->answer_len, 0);
	assert_left(l, "1.1=before 1.2=told ");
}

/* If the process is killed, the request is made again. */
static void a_long_answer_is_not_kept(void **state)
{
	struct journal *l = *state;
	static char bytes[JOURNAL_ANSWER_MAX];
	struct iovec answer[2] = {{bytes, 16}, {bytes, sizeof(bytes)}};

	journal_hold(l);
	put(l, 1, 2, "told");
	journal_answer(l, answer, 2);
	assert_int_equal(journal_head(l)->answer_len, 0);
	assert_left(l, "");
	journal_answered(l);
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

static void a_damaged_memory_is_refused(void **state)
{
	struct journal *l = *state, *next;
	struct journal_head *head = journal_head(l);
	uint64_t end;

	put(l, 1, 1, "one");
	end = head->end;
	for (unsigned i = 0; i < 5; i++) {
		head->end = i == 0 ? 0 : i == 1 ? UINT64_MAX : i == 2 ? end - 1 : end;
		head->whole = i != 3;
		head->format = i == 4 ? FORMAT + 1 : FORMAT;
		assert_int_equal(journal_open(dup(journal_fd(l)), FORMAT, &next), -EPROTO);
	}
	head->format = FORMAT;
	assert_left(l, "1.1=one ");
}

static void a_void_one_is_refused(void **state)
{
	struct journal *next;

	journal_void(*state);
	assert_int_equal(journal_open(dup(journal_fd(*state)), FORMAT, &next), -EPROTO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
		TEST(the_last_record_of_each_number_counts),
		TEST(records_count_with_the_answer_that_tells_them),
		TEST(a_long_answer_is_not_kept),
		TEST(old_records_make_room),
		TEST(a_damaged_memory_is_refused),
		TEST(a_void_one_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
