/*
 * tail_test.c - what becomes of the text after the last newline that was written to a queue.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "fs/queues/tail.h"

enum {
	WRITER = 10,
	OTHER = 20,
};

static struct tail_action tell(
	struct tail *t, enum tail_event_kind kind, uint32_t pid, const char *data)
{
	return tail_step(
		t, &(struct tail_event){
			   .kind = kind, .data = data, .size = strlen(data), .writer.pid = pid});
}

static void writes(struct tail *t, uint32_t pid, const char *text)
{
	const char *end = strrchr(text, '\n');
	const char *rest = end != NULL ? end + 1 : text;
	const struct tail_event written = {.kind = TAIL_WRITTEN,
		.data = rest,
		.size = strlen(rest),
		.writer.pid = pid,
		.has_lines = end != NULL};

	assert_int_equal(tell(t, TAIL_WRITE, pid, text).kind, TAIL_GO_ON);
	assert_int_equal(tail_step(t, &written).kind, TAIL_GO_ON);
}

static enum tail_action_kind writer_leaves(struct tail *t, enum task_end end)
{
	const struct tail_event e = {.kind = TAIL_WRITER_CLOSE, .end = end, .has_left = true};

	return tail_step(t, &e).kind;
}

/* `job`: what has to be pushed, if anything is. */
static enum tail_action_kind ends(
	struct tail *t, enum tail_event_kind kind, bool whole_lines, const char *job)
{
	const struct tail_action action =
		tail_step(t, &(struct tail_event){.kind = kind, .whole_lines = whole_lines});

	if (action.kind == TAIL_PUSH) {
		assert_int_equal(action.len, strlen(job));
		assert_memory_equal(action.text, job, action.len);
		free(action.text);
	}
	return action.kind;
}

static struct tail in_state(enum tail_state state)
{
	struct tail t = {.state = TAIL_EMPTY};

	if (state != TAIL_EMPTY) {
		writes(&t, WRITER, "job");
	}
	if (state == TAIL_LEFT || state == TAIL_UNENDED) {
		(void)writer_leaves(&t, TASK_SUCCEEDS);
	}
	if (state == TAIL_UNENDED) {
		(void)ends(&t, TAIL_LAST_CLOSE, true, "");
	} else if (state == TAIL_CUT) {
		(void)tell(&t, TAIL_WRITE, WRITER, "x");
	} else if (state == TAIL_SKIPPING) {
		writes(&t, OTHER, "x");
		(void)writer_leaves(&t, TASK_KILLED);
	} else if (state == TAIL_REFUSING) {
		(void)tell(&t, TAIL_TOO_LONG, WRITER, "x");
	}
	assert_int_equal(t.state, state);
	return t;
}

/* Two letters for each of EMPTY, OPEN, LEFT, CUT, UNENDED, SKIPPING and REFUSING: the next state,
 * and the action, which is to skip, refuse, push or drop. The writer writes "x", and succeeds. */
static void each_event_in_each_state(void **state)
{
	static const struct {
		enum tail_event_kind kind;
		bool whole_lines;
		const char *results;
	} rows[] = {
		{TAIL_WRITE, false, "E- C- C- C- C- Ss Rr "},
		{TAIL_TOO_LONG, false, "Rr Rr Rr Rr Rr Rr Rr "},
		{TAIL_WRITTEN, false, "O- O- O- O- O- S- O- "},
		{TAIL_WRITE_KILLED, false, "E- Ed Ed Ed Ed S- R- "},
		{TAIL_WRITE_LOST, false, "E- C- C- C- C- S- R- "},
		{TAIL_WRITER_CLOSE, false, "E- L- L- C- U- S- R- "},
		{TAIL_ABANDONED, true, "E- Ed Ed Ed Ed S- R- "},
		{TAIL_LAST_CLOSE, false, "E- O- Ep C- U- S- R- "},
		{TAIL_LAST_CLOSE, true, "E- O- Ud C- U- S- R- "},
		{TAIL_RELEASE, false, "E- Ep Ep Ed E- E- E- "},
		{TAIL_RELEASE, true, "E- Ed Ed Ed E- E- E- "},
	};
	unsigned kinds = 0;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		char got[3 * TAIL_STATES_ + 1] = "", *at = got;

		for (unsigned from = 0; from < TAIL_STATES_; from++) {
			struct tail t = in_state(from);
			const struct tail_event e = {.kind = rows[i].kind,
				.data = "x",
				.size = 1,
				.writer.pid = WRITER,
				.end = TASK_SUCCEEDS,
				.has_left = true,
				.whole_lines = rows[i].whole_lines};
			const struct tail_action action = tail_step(&t, &e);

			*at++ = "EOLCUSR"[t.state];
			*at++ = "-srpd"[action.kind];
			*at++ = ' ';
			assert_int_equal(action.reason != NULL, action.kind == TAIL_DROP);
			free(action.text);
			free(t.text);
		}
		assert_string_equal(got, rows[i].results);
		kinds |= 1u << rows[i].kind;
	}
	assert_int_equal(kinds, (1u << TAIL_EVENTS_) - 1);
}

static void after_whole_lines_the_end_of_the_writer_decides(void **state)
{
	for (unsigned end = TASK_GOES_ON; end < TASK_KILLED; end++) {
		struct tail alone = {.state = TAIL_EMPTY}, list = alone;

		writes(&alone, WRITER, "job");
		writes(&list, WRITER, "first\njob");
		assert_int_equal(writer_leaves(&alone, end), TAIL_GO_ON);
		assert_int_equal(writer_leaves(&list, end), TAIL_GO_ON);
		assert_int_equal(ends(&alone, TAIL_LAST_CLOSE, false, "job"), TAIL_PUSH);
		assert_int_equal(ends(&list, TAIL_LAST_CLOSE, false, "job"),
			end < TASK_ENDS ? TAIL_PUSH : TAIL_DROP);
	}
}

static void a_close_that_was_not_the_last_cuts_no_line_under_whole_lines(void **state)
{
	struct tail t = in_state(TAIL_UNENDED);

	writes(&t, OTHER, "s");
	assert_int_equal(t.len, 4);
	assert_memory_equal(t.text, "jobs", 4);
	assert_int_equal(ends(&t, TAIL_RELEASE, true, ""), TAIL_DROP);
}

static void a_failed_write_can_be_repeated(void **state)
{
	struct tail t = in_state(TAIL_CUT);

	writes(&t, WRITER, "x");
	assert_int_equal(ends(&t, TAIL_RELEASE, false, "jobx"), TAIL_PUSH);
}

static void a_line_that_a_killed_process_has_continued_is_dropped_whole(void **state)
{
	struct tail t = in_state(TAIL_OPEN);

	assert_int_equal(writer_leaves(&t, TASK_KILLED), TAIL_DROP);
	assert_int_equal(t.state, TAIL_EMPTY);
	writes(&t, WRITER, "rm /");
	assert_int_equal(tell(&t, TAIL_WRITE_KILLED, OTHER, "").kind, TAIL_DROP);
	assert_int_equal(tell(&t, TAIL_WRITE, WRITER, "/t").len, 2);
	assert_int_equal(tell(&t, TAIL_WRITE, WRITER, "mp\nnext").len, 3);
	writes(&t, WRITER, "next");
	assert_int_equal(ends(&t, TAIL_RELEASE, false, "next"), TAIL_PUSH);
}

static void an_overlong_line_is_refused_to_its_end_and_only_for_its_writer(void **state)
{
	struct tail t = in_state(TAIL_REFUSING), other = t;

	assert_int_equal(tell(&t, TAIL_WRITE, WRITER, "x\nhal").kind, TAIL_REFUSE);
	assert_int_equal(tell(&t, TAIL_WRITE, WRITER, "f\n").kind, TAIL_REFUSE);
	writes(&t, WRITER, "good\n");
	writes(&other, OTHER, "good\n");
	assert_int_equal(tell(&t, TAIL_TOO_LONG, 0, "x").kind, TAIL_REFUSE);
	assert_int_equal(t.state, TAIL_EMPTY);
}

static void each_broken_invariant_is_found(void **state)
{
	static const struct tail broken[] = {
		{.state = TAIL_STATES_},
		{.state = TAIL_OPEN},
		{.state = TAIL_SKIPPING, .len = 1},
		{.state = TAIL_EMPTY, .is_mixed = true},
		{.state = TAIL_EMPTY, .refused = WRITER},
		{.state = TAIL_EMPTY, .writer_end = TASK_KILLED + 1},
		{.state = TAIL_REFUSING},
	};

	for (size_t i = 0; i < ARRAY_SIZE(broken); i++) {
		assert_false(tail_is_valid(&broken[i]));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_event_in_each_state),
		cmocka_unit_test(after_whole_lines_the_end_of_the_writer_decides),
		cmocka_unit_test(a_close_that_was_not_the_last_cuts_no_line_under_whole_lines),
		cmocka_unit_test(a_failed_write_can_be_repeated),
		cmocka_unit_test(a_line_that_a_killed_process_has_continued_is_dropped_whole),
		cmocka_unit_test(an_overlong_line_is_refused_to_its_end_and_only_for_its_writer),
		cmocka_unit_test(each_broken_invariant_is_found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
