/*
 * retry_test.c - when coordctl repeats a request, and what it then knows of it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ctl/http/retry.h"
#include "include/coordfs/util.h"

#define DEADLINE_MS 30000u
#define SENT .sent = true, .reached = true
#define PERSISTS .persist_until_ms = CALL_NEVER

/* clang-format off */
static const struct row {
	enum route_class class;
	struct call call;
	size_t n_endpoints;
	struct try_report first;
	enum retry_step step;
	enum call_result result;
} rows[] = {
	{ROUTE_ONCE, {0}, 0, {TRY_ANSWERED, SENT}, RETRY_END, CALL_ANSWERED},
	/* The answer is lost. */
	{ROUTE_ONCE, {PERSISTS}, 3, {TRY_BROKEN, SENT}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_IDEMPOTENT, {0}, 0, {TRY_BROKEN, SENT}, RETRY_AFTER_PAUSE, CALL_UNKNOWN},
	{ROUTE_IDEMPOTENT, {.no_pause = true}, 3, {TRY_BROKEN, SENT}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_READ, {0}, 0, {TRY_BROKEN, SENT}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_READ, {0}, 1, {TRY_BROKEN, SENT}, RETRY_AFTER_PAUSE, CALL_UNKNOWN},
	{ROUTE_READ, {0}, 1, {TRY_BROKEN, SENT, .in_outage = true}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_READ, {0}, 1, {TRY_BROKEN, SENT, .speaks_http = true, .in_outage = true}, RETRY_AFTER_PAUSE, CALL_UNKNOWN},
	{ROUTE_READ, {0}, 1, {TRY_SLOW, SENT}, RETRY_NOW, CALL_UNKNOWN},
	{ROUTE_READ, {0}, 1, {TRY_TIMED_OUT, SENT}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_READ, {PERSISTS}, 1, {TRY_TIMED_OUT, SENT}, RETRY_AFTER_PAUSE, CALL_UNKNOWN},
	{ROUTE_READ, {PERSISTS}, 1, {TRY_CUT, SENT}, RETRY_END, CALL_UNKNOWN},
	/* The node answers with 503. */
	{ROUTE_ONCE, {0}, 3, {TRY_UNAVAILABLE, SENT}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_IDEMPOTENT, {0}, 3, {TRY_UNAVAILABLE, SENT}, RETRY_IF_HEALTHY, CALL_UNKNOWN},
	{ROUTE_READ, {.persist_until_ms = 9}, 0, {TRY_UNAVAILABLE, SENT, .now_ms = 8}, RETRY_AFTER_PAUSE, CALL_UNKNOWN},
	{ROUTE_READ, {.persist_until_ms = 9}, 0, {TRY_UNAVAILABLE, SENT, .now_ms = 9}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_IDEMPOTENT, {0}, 3, {TRY_BUSY, SENT}, RETRY_END, CALL_NOT_SENT},
	{ROUTE_ONCE, {PERSISTS}, 3, {TRY_BUSY, SENT}, RETRY_AFTER_PAUSE, CALL_NOT_SENT},
	{ROUTE_ONCE, {PERSISTS}, 3, {TRY_BUSY, SENT, .sent_twice = true}, RETRY_END, CALL_UNKNOWN},
	{ROUTE_ONCE, {.grants = true}, 0, {TRY_STARTING, SENT}, RETRY_AFTER_PAUSE, CALL_NOT_SENT},
	{ROUTE_ONCE, {.grants = true}, 0, {TRY_STARTING, SENT, .now_ms = 10000}, RETRY_END, CALL_NOT_SENT},
	{ROUTE_ONCE, {0}, 1, {TRY_STARTING, SENT}, RETRY_IF_HEALTHY, CALL_NOT_SENT},
	/* There is no connection. */
	{ROUTE_ONCE, {0}, 3, {TRY_TIMED_OUT}, RETRY_NOW, CALL_NOT_SENT},
	{ROUTE_ONCE, {0}, 1, {TRY_TIMED_OUT}, RETRY_AFTER_PAUSE, CALL_NOT_SENT},
	{ROUTE_ONCE, {0}, 0, {TRY_KILLED}, RETRY_AFTER_PAUSE, CALL_NOT_SENT},
	{ROUTE_ONCE, {0}, 0, {TRY_KILLED, .in_outage = true}, RETRY_END, CALL_NOT_SENT},
	{ROUTE_ONCE, {0}, 3, {TRY_BROKEN}, RETRY_NOW, CALL_NOT_SENT},
	{ROUTE_READ, {0}, 1, {TRY_BROKEN}, RETRY_END, CALL_NOT_SENT},
	{ROUTE_READ, {PERSISTS, .needs_contact = true}, 0, {TRY_STOPPED}, RETRY_END, CALL_NOT_SENT},
	{ROUTE_READ, {PERSISTS, .needs_contact = true}, 0, {TRY_STOPPED, .reached = true}, RETRY_AFTER_PAUSE, CALL_NOT_SENT},
	{ROUTE_IDEMPOTENT, {PERSISTS, .gives_back = true}, 0, {TRY_STOPPED}, RETRY_END, CALL_NOT_SENT},
	/* The token or the authority may have been replaced. */
	{ROUTE_ONCE, {.no_pause = true}, 1, {TRY_BAD_TOKEN, SENT, .token = TOKEN_ACCEPTED}, RETRY_NOW, CALL_NOT_SENT},
	{ROUTE_ONCE, {0}, 1, {TRY_BAD_TOKEN, SENT, .token = TOKEN_SUCCESSOR}, RETRY_IF_NEW_TOKEN, CALL_ANSWERED},
	{ROUTE_READ, {0}, 3, {TRY_BAD_TOKEN, SENT, .now_ms = DEADLINE_MS}, RETRY_END, CALL_NOT_SENT},
	{ROUTE_ONCE, {.no_pause = true}, 1, {TRY_FORBIDDEN, SENT}, RETRY_IF_NEW_TOKEN, CALL_ANSWERED},
	{ROUTE_ONCE, {.no_pause = true}, 1, {TRY_UNTRUSTED}, RETRY_NOW, CALL_NOT_SENT},
};
/* clang-format on */

static void the_first_try_is_judged_by_the_table(void **state)
{
	for (const struct row *row = rows; row < rows + ARRAY_SIZE(rows); row++) {
		struct retry r = {
			&row->call, row->class, row->n_endpoints, .deadline_ms = DEADLINE_MS};
		const enum retry_step step = retry_decide(&r, &row->first);

		if (step != row->step || r.result != row->result) {
			fail_msg("row %td: step %d, result %d", row - rows, step, r.result);
		}
	}
}

/* The first try ends as `row` says, and all others as `later`. Only pauses and slow tries take
 * time. */
static void play(const struct row *row, const struct try_report *later)
{
	struct retry r = {&row->call, row->class, row->n_endpoints, .deadline_ms = DEADLINE_MS};
	struct try_report t = row->first;
	unsigned effects = 0, without_pause = 0;

	for (uint64_t now_ms = 0;; t = *later) {
		enum retry_step step;

		assert_true(now_ms < DEADLINE_MS);
		effects +=
			t.sent_twice || (t.sent && t.end != TRY_BUSY && t.end != TRY_STARTING &&
						t.end != TRY_FORBIDDEN && t.end != TRY_BAD_TOKEN);
		now_ms += t.end == TRY_SLOW ? 3000 : 0;
		t.now_ms = now_ms;
		step = retry_decide(&r, &t);
		if (step == RETRY_END) {
			break;
		}
		now_ms += step == RETRY_AFTER_PAUSE ? retry_pause_ms(&row->call) : 0;
		without_pause += step != RETRY_AFTER_PAUSE;
		assert_in_range(without_pause, 0, 3 * 16 + 1); /* the refusals of three tokens */
	}
	assert_true(effects == 0 || r.result != CALL_NOT_SENT);
	assert_true(effects <= 1 || (r.repeated && row->class != ROUTE_ONCE));
}

static void each_call_ends_in_time_and_hides_no_effect(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		for (size_t k = 0; k < ARRAY_SIZE(rows); k++) {
			play(&rows[i], &rows[k].first);
		}
	}
}

static void only_a_try_that_can_be_repeated_counts_as_slow(void **state)
{
	const struct call call = {0};
	struct retry r = {&call, ROUTE_READ, 1, .deadline_ms = DEADLINE_MS};

	assert_int_equal(retry_slow_ms(&r, 5000), 0);
	assert_int_equal(retry_slow_ms(&r, DEADLINE_MS), 3000);
	assert_int_equal(retry_decide(&r, &(struct try_report){TRY_SLOW, SENT}), RETRY_NOW);
	assert_int_equal(retry_slow_ms(&r, DEADLINE_MS), 6000);
	r.class = ROUTE_ONCE;
	assert_int_equal(retry_slow_ms(&r, DEADLINE_MS), 0);
}

/* The number of tries until the token is given up. The nodes take turns. */
static unsigned refusals_of(enum token_standing token, uint64_t one, uint64_t other)
{
	struct retry r = {&(struct call){0}, ROUTE_ONCE, 1, .deadline_ms = DEADLINE_MS};
	struct try_report t = {TRY_BAD_TOKEN, SENT, .node = one, .token = token};
	unsigned n = 1;

	while (n < 100 && retry_decide(&r, &t) == RETRY_NOW) {
		t.node = ++n % 2 == 0 ? other : one;
	}
	assert_int_equal(r.result, CALL_ANSWERED);
	return n;
}

static void a_second_node_or_many_tries_confirm_a_refusal(void **state)
{
	assert_int_equal(refusals_of(TOKEN_ACCEPTED, 1, 2), 2);
	assert_int_equal(refusals_of(TOKEN_ACCEPTED, 1, 1), 16);
	assert_int_equal(refusals_of(TOKEN_ACCEPTED, 1, 0), 16);
	assert_int_equal(refusals_of(TOKEN_UNTRIED, 0, 0), 8);
}

static void the_time_to_connect_doubles_with_each_round(void **state)
{
	struct retry r = {&(struct call){0}, ROUTE_ONCE, 3, .deadline_ms = DEADLINE_MS};

	for (unsigned i = 0; i < 9; i++) {
		assert_int_equal(retry_connect_ms(&r), 2000u << i / 3);
		assert_int_not_equal(
			retry_decide(&r, &(struct try_report){TRY_TIMED_OUT}), RETRY_END);
	}
}

static void probes_and_tries_do_not_alternate_behind_a_proxy(void **state)
{
	struct retry r = {&(struct call){0}, ROUTE_READ, 1, .deadline_ms = DEADLINE_MS};
	const struct try_report t = {TRY_UNAVAILABLE, SENT};

	assert_int_equal(retry_decide(&r, &t), RETRY_IF_HEALTHY);
	assert_int_equal(retry_decide(&r, &t), RETRY_NOW);
}

static void the_route_gives_the_class_unless_the_call_does(void **state)
{
	cJSON body = {0};

	assert_int_equal(retry_class(&(struct call){"/events?kept=1"}), ROUTE_READ);
	assert_int_equal(retry_class(&(struct call){"/queue/push", &body}), ROUTE_ONCE);
	assert_int_equal(retry_class(&(struct call){"/queue/push", &body, .is_idempotent = true}),
		ROUTE_IDEMPOTENT);
	assert_int_equal(
		retry_class(&(struct call){"/queue/ack", &body, .only_once = true}), ROUTE_ONCE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_route_gives_the_class_unless_the_call_does),
		cmocka_unit_test(the_first_try_is_judged_by_the_table),
		cmocka_unit_test(each_call_ends_in_time_and_hides_no_effect),
		cmocka_unit_test(only_a_try_that_can_be_repeated_counts_as_slow),
		cmocka_unit_test(probes_and_tries_do_not_alternate_behind_a_proxy),
		cmocka_unit_test(a_second_node_or_many_tries_confirm_a_refusal),
		cmocka_unit_test(the_time_to_connect_doubles_with_each_round),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
