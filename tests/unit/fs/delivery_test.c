/*
 * delivery_test.c - what becomes of a message that a program has read from the mount.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "fs/queues/delivery.h"

/* head(1) reads for a script, which a shell has started. The script has further children. */
enum {
	HEAD = 30,
	SCRIPT = 20,
	SHELL = 10,
	CHILD = 40,
	GRANDCHILD = 50,
};

static const uint32_t worker[DELIVERY_WORKER_MAX] = {HEAD, SCRIPT, SHELL};

static struct delivery_outcome tell(struct delivery *d, enum delivery_event_kind kind)
{
	return delivery_step(d, &(struct delivery_event){.kind = kind, .worker = worker});
}

static enum delivery_fate tell_of(
	struct delivery *d, enum delivery_event_kind kind, uint32_t pid, enum task_end end)
{
	const struct delivery_event e = {
		.kind = kind, .process = {pid, end, !task_end_is_known(end)}};

	return delivery_step(d, &e).fate;
}

static void closes(struct delivery *d, uint32_t pid, enum task_end end)
{
	assert_int_equal(tell_of(d, DELIVERY_CLOSE, pid, end), DELIVERY_UNDECIDED);
}

static enum delivery_fate asks(struct delivery *d, bool by_reader, bool seeks_back)
{
	const struct delivery_event e = {
		.kind = DELIVERY_ASK, .by_reader = by_reader, .seeks_back = seeks_back};

	return delivery_step(d, &e).fate;
}

/* In CLOSED, the reader is watched. */
static struct delivery in_state(enum delivery_state state)
{
	struct delivery d = {.state = DELIVERY_NONE};

	(void)tell(&d, DELIVERY_NEW_READER);
	if (state != DELIVERY_NONE) {
		(void)tell(&d, state == DELIVERY_PARTIAL ? DELIVERY_READ_PART : DELIVERY_READ_END);
	}
	if (state == DELIVERY_CLOSED) {
		closes(&d, HEAD, TASK_GOES_ON);
		(void)tell(&d, DELIVERY_RELEASE);
	}
	assert_int_equal(d.state, state);
	return d;
}

/* A letter for each of NONE, PARTIAL, READ and CLOSED: the next state, or done (d) or failed (f).
 * The process of each event is the reader, which succeeds. */
static void each_event_in_each_state(void **state)
{
	static const char *const results[DELIVERY_EVENTS_] = {
		[DELIVERY_NEW_READER] = "NPRC",
		[DELIVERY_READ_PART] = "PPRC",
		[DELIVERY_READ_END] = "RRRC",
		[DELIVERY_UNREAD] = "NPPC",
		[DELIVERY_ASK] = "NPdC",
		[DELIVERY_CLOSE] = "NPRC",
		[DELIVERY_RELEASE] = "NfdC",
		[DELIVERY_EXIT] = "NPRd",
		[DELIVERY_REOPEN] = "NPRd",
		[DELIVERY_TIME_UP] = "NPRd",
		[DELIVERY_NACK] = "Nfff",
		[DELIVERY_UNMOUNT] = "Nfff",
		[DELIVERY_GONE] = "NNNN",
	};

	for (unsigned kind = 0; kind < DELIVERY_EVENTS_; kind++) {
		char got[DELIVERY_STATES_ + 1] = "";

		for (unsigned from = 0; from < DELIVERY_STATES_; from++) {
			struct delivery d = in_state(from);
			const struct delivery_event e = {
				.kind = kind, .process = {HEAD, TASK_SUCCEEDS}, .worker = worker};
			const struct delivery_outcome v = delivery_step(&d, &e);

			got[from] = "NPRC"[d.state];
			if (v.fate != DELIVERY_UNDECIDED) {
				got[from] = v.fate == DELIVERY_DONE ? 'd' : 'f';
			}
			assert_int_equal(v.reason != NULL, v.fate == DELIVERY_FAILED);
		}
		assert_non_null(results[kind]);
		assert_string_equal(got, results[kind]);
	}
}

static void a_failure_of_the_worker_wins_in_any_order_of_closes(void **state)
{
	static const uint32_t pids[] = {HEAD, SCRIPT, SHELL, CHILD};

	for (size_t failed = 0; failed < 3; failed++) {
		for (size_t order = 0; order < 256; order++) {
			struct delivery d = in_state(DELIVERY_READ);
			bool has_closed = false;

			for (size_t turn = 0; turn < 4; turn++) {
				const size_t i = order >> (2 * turn) & 3;

				closes(&d, pids[i], i == failed ? TASK_FAILS : TASK_SUCCEEDS);
				has_closed = has_closed || i == failed;
			}
			assert_int_equal(tell(&d, DELIVERY_RELEASE).fate,
				has_closed ? DELIVERY_FAILED : DELIVERY_DONE);
		}
	}
}

static void a_script_that_closes_before_it_fails_is_awaited_behind_its_child(void **state)
{
	struct delivery d = in_state(DELIVERY_READ);

	closes(&d, HEAD, TASK_SUCCEEDS);
	closes(&d, SCRIPT, TASK_GOES_ON);
	closes(&d, CHILD, TASK_GOES_ON);
	assert_int_equal(tell(&d, DELIVERY_RELEASE).fate, DELIVERY_UNDECIDED);
	assert_int_equal(d.processes[delivery_awaited(&d)].pid, CHILD);
	assert_int_equal(tell_of(&d, DELIVERY_EXIT, CHILD, TASK_SUCCEEDS), DELIVERY_UNDECIDED);
	assert_int_equal(d.processes[delivery_awaited(&d)].pid, SCRIPT);
	assert_int_equal(tell_of(&d, DELIVERY_EXIT, SCRIPT, TASK_FAILS), DELIVERY_FAILED);
}

static void a_failed_command_counts_unless_the_worker_outlives_it(void **state)
{
	struct delivery d = in_state(DELIVERY_READ), outlived, read_on;

	closes(&d, CHILD, TASK_KILLED);
	closes(&d, GRANDCHILD, TASK_SUCCEEDS);
	outlived = read_on = d;
	assert_string_equal(tell(&d, DELIVERY_RELEASE).reason, "was killed");
	closes(&outlived, SCRIPT, TASK_SUCCEEDS);
	assert_int_equal(tell(&outlived, DELIVERY_RELEASE).fate, DELIVERY_DONE);
	assert_int_equal(asks(&read_on, false, false), DELIVERY_DONE);
}

static void each_bad_end_of_a_worker_alone_has_its_reason(void **state)
{
	static const char *const reasons[] = {
		[TASK_ENDS] = "may have failed: its exit status is unknown",
		[TASK_FAILS] = "has exited with an error",
		[TASK_KILLED] = "was killed",
	};

	for (enum task_end end = TASK_ENDS; end <= TASK_KILLED; end++) {
		const struct delivery_event exit = {.kind = DELIVERY_EXIT, .process = {HEAD, end}};
		struct delivery d = in_state(DELIVERY_CLOSED);
		const struct delivery_outcome outcome = delivery_step(&d, &exit);

		assert_int_equal(outcome.fate, DELIVERY_FAILED);
		assert_string_equal(outcome.reason, reasons[end]);
	}
}

static void an_ancestor_that_has_passed_the_file_on_is_not_awaited(void **state)
{
	struct delivery d = in_state(DELIVERY_READ);

	closes(&d, SHELL, TASK_GOES_ON);
	closes(&d, SCRIPT, TASK_SUCCEEDS);
	assert_int_equal(tell(&d, DELIVERY_RELEASE).fate, DELIVERY_DONE);
}

static void the_next_read_finishes_a_message_unless_it_follows_a_failed_worker(void **state)
{
	struct delivery d = in_state(DELIVERY_READ), seeks = d, same_reader;

	assert_int_equal(asks(&seeks, true, true), DELIVERY_UNDECIDED);
	assert_int_equal(seeks.state, DELIVERY_PARTIAL);
	closes(&d, SCRIPT, TASK_FAILS);
	seeks = same_reader = d;
	assert_int_equal(asks(&d, false, false), DELIVERY_FAILED);
	assert_int_equal(asks(&seeks, false, true), DELIVERY_FAILED);
	assert_int_equal(asks(&same_reader, true, false), DELIVERY_DONE);
	(void)tell(&d, DELIVERY_READ_END);
	assert_int_equal(asks(&d, false, false), DELIVERY_DONE);
}

static void an_exit_without_a_status_is_a_failure(void **state)
{
	struct delivery d = in_state(DELIVERY_CLOSED), unwatched = d, late;
	const struct delivery_event given_up = {
		.kind = DELIVERY_EXIT, .process = {HEAD, TASK_ENDS}};

	assert_int_equal(delivery_step(&unwatched, &given_up).fate, DELIVERY_FAILED);
	assert_int_equal(tell_of(&d, DELIVERY_EXIT, HEAD, TASK_ENDS), DELIVERY_UNDECIDED);
	late = d;
	assert_int_equal(tell(&d, DELIVERY_TIME_UP).fate, DELIVERY_FAILED);
	assert_int_equal(tell_of(&late, DELIVERY_EXIT, HEAD, TASK_SUCCEEDS), DELIVERY_DONE);
}

static void news_of_another_process_decides_nothing(void **state)
{
	struct delivery d = in_state(DELIVERY_CLOSED);

	assert_int_equal(tell_of(&d, DELIVERY_EXIT, CHILD, TASK_FAILS), DELIVERY_UNDECIDED);
	assert_int_equal(tell_of(&d, DELIVERY_REOPEN, SCRIPT, TASK_GOES_ON), DELIVERY_UNDECIDED);
	assert_int_equal(delivery_index_of(&d, 0), DELIVERY_OTHER);
}

static void a_message_that_was_read_in_part_fails_with_the_better_reason(void **state)
{
	struct delivery d = in_state(DELIVERY_PARTIAL), killed = d;

	closes(&d, HEAD, TASK_GOES_ON);
	assert_string_equal(
		tell(&d, DELIVERY_RELEASE).reason, "has not read the message to its end");
	closes(&killed, HEAD, TASK_KILLED);
	assert_string_equal(tell(&killed, DELIVERY_RELEASE).reason, "was killed");
}

/* delivery_step() asserts the invariants. */
static void no_sequence_of_events_breaks_an_invariant(void **state)
{
	struct delivery d = in_state(DELIVERY_NONE);
	uint64_t random = 1;

	for (int i = 0; i < 200000; i++) {
		struct delivery_event e = {.worker = worker};

		random = random * 6364136223846793005u + 1442695040888963407u;
		e.kind = (unsigned)(random >> 56) % DELIVERY_EVENTS_;
		e.process.pid = 10 * ((unsigned)(random >> 48 & 255) % 6);
		e.process.end = (unsigned)(random >> 40 & 255) % (TASK_KILLED + 1);
		e.process.is_watched = !task_end_is_known(e.process.end) && (random >> 39 & 1) != 0;
		e.by_reader = (random >> 38 & 1) != 0;
		e.seeks_back = (random >> 37 & 1) != 0;
		(void)delivery_step(&d, &e);
		assert_true(delivery_is_valid(&d));
	}
}

static void each_broken_invariant_is_found(void **state)
{
	static const struct delivery broken[] = {
		{DELIVERY_STATES_},
		{DELIVERY_CLOSED},
		{DELIVERY_NONE, {{CHILD, TASK_FAILS}}},
		{DELIVERY_PARTIAL, {{CHILD, TASK_GOES_ON, true}}},
		{DELIVERY_READ, {{CHILD, TASK_FAILS, true}}},
		{DELIVERY_READ, {{CHILD, TASK_KILLED + 1}}},
	};

	for (size_t i = 0; i < ARRAY_SIZE(broken); i++) {
		assert_false(delivery_is_valid(&broken[i]));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_event_in_each_state),
		cmocka_unit_test(a_failure_of_the_worker_wins_in_any_order_of_closes),
		cmocka_unit_test(a_script_that_closes_before_it_fails_is_awaited_behind_its_child),
		cmocka_unit_test(a_failed_command_counts_unless_the_worker_outlives_it),
		cmocka_unit_test(an_ancestor_that_has_passed_the_file_on_is_not_awaited),
		cmocka_unit_test(
			the_next_read_finishes_a_message_unless_it_follows_a_failed_worker),
		cmocka_unit_test(an_exit_without_a_status_is_a_failure),
		cmocka_unit_test(news_of_another_process_decides_nothing),
		cmocka_unit_test(a_message_that_was_read_in_part_fails_with_the_better_reason),
		cmocka_unit_test(no_sequence_of_events_breaks_an_invariant),
		cmocka_unit_test(each_broken_invariant_is_found),
		cmocka_unit_test(each_bad_end_of_a_worker_alone_has_its_reason),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
