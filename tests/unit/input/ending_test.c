/*
 * ending_test.c - each pair of reasons to end a command that ignores SIGTERM, on a virtual clock.
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ctl/run/ending.h"
#include "include/coordfs/util.h"

#define FIRST_MS 1000u
#define LAST_MS 30000u

enum reason {
	LEASE_RUNS_OUT,
	REVOKED,
	LOST,
	TIMEOUT,
	MAX_TIME,
	GRACE,
	ORPHANED,
	PASSED_TERM,
	PASSED_INT,
	REASONS_,
};

/* The effect of each reason alone. */
static const struct {
	const char *name;
	bool is_foreseen; /* its time is known from the start, so only the timer wakes the keeper */
	enum run_outcome outcome;
	uint64_t kill_after_ms;
} reasons[] = {
	[LEASE_RUNS_OUT] = {"the lease runs out", true, RUN_LOST, 1000},
	[REVOKED] = {"the hold is revoked", false, RUN_LOST, 7000},
	[LOST] = {"the hold is lost", false, RUN_LOST, 0},
	[TIMEOUT] = {"the queue's timeout", true, RUN_TIMEOUT, 3000},
	[MAX_TIME] = {"--max-time", true, RUN_MAX_TIME, KILL_AFTER_MS},
	[GRACE] = {"--grace", true, RUN_STOPPED, KILL_AFTER_MS},
	[ORPHANED] = {"coordctl is killed", false, RUN_KILLED, KILLED_AFTER_MS},
	[PASSED_TERM] = {"SIGTERM is passed on", false, RUN_STOPPED, LEASE_NEVER},
	[PASSED_INT] = {"SIGINT is passed on", false, RUN_STOPPED, LEASE_NEVER},
};

struct event {
	enum reason reason;
	uint64_t at_ms;
};

struct result {
	struct deadline first; /* of each signal that the limits have caused */
	enum run_outcome outcome;
};

static struct deadline demand_of(struct event v)
{
	if (reasons[v.reason].kill_after_ms == LEASE_NEVER) {
		return (struct deadline){LEASE_NEVER, LEASE_NEVER};
	}
	return (struct deadline){v.at_ms, v.at_ms + reasons[v.reason].kill_after_ms};
}

static struct deadline earlier(struct deadline a, struct deadline b)
{
	return (struct deadline){MIN(a.term_ms, b.term_ms), MIN(a.kill_ms, b.kill_ms)};
}

static void learn(struct ending *e, struct ending_limits *limits, struct event v)
{
	if (reasons[v.reason].outcome == RUN_LOST) {
		limits->hold.lease = earlier(limits->hold.lease, demand_of(v));
	} else if (v.reason == TIMEOUT) {
		limits->hold.timeout = earlier(limits->hold.timeout, demand_of(v));
	} else if (v.reason == MAX_TIME) {
		limits->max_time_ms = MIN(limits->max_time_ms, v.at_ms);
	} else if (v.reason == GRACE) {
		limits->grace_ms = MIN(limits->grace_ms, v.at_ms);
	} else if (v.reason == ORPHANED) {
		limits->orphaned = true;
	} else {
		ending_stopped(e, v.reason == PASSED_TERM ? SIGTERM : SIGINT);
	}
}

/* Sleeps as the keeper does: until the time that the last step has named, or until an event. */
static struct result supervise(const struct event events[2])
{
	const struct deadline never = {LEASE_NEVER, LEASE_NEVER};
	struct ending_limits limits = {{never, never}, LEASE_NEVER, LEASE_NEVER};
	struct ending e = {.kill_ms = LEASE_NEVER};
	struct deadline first = never;

	for (uint64_t now_ms = 0; now_ms < LAST_MS;) {
		uint64_t woken_ms = LEASE_NEVER;
		struct ending_signals due;

		for (const struct event *v = events; v < events + 2; v++) {
			const uint64_t known_ms = reasons[v->reason].is_foreseen ? 0 : v->at_ms;

			if (known_ms == now_ms) {
				learn(&e, &limits, *v);
			} else if (known_ms > now_ms) {
				woken_ms = MIN(woken_ms, known_ms);
			}
		}
		due = ending_step(&e, &limits, now_ms);
		if (due.term) {
			assert_int_equal(first.term_ms, LEASE_NEVER);
			first.term_ms = now_ms;
		}
		if (due.kill) {
			assert_true(due.next_ms <= now_ms + KILL_AGAIN_MS);
			first.kill_ms = MIN(first.kill_ms, now_ms);
		}
		assert_true(due.next_ms > now_ms);
		now_ms = MIN(woken_ms, due.next_ms);
	}
	return (struct result){first, e.outcome};
}

static void check_pair(struct event a, struct event b)
{
	const struct result got = supervise((struct event[]){a, b});
	struct result wanted = {earlier(demand_of(a), demand_of(b)), reasons[a.reason].outcome};

	if (a.reason == PASSED_TERM) {
		wanted.first.term_ms = LEASE_NEVER; /* no signal comes twice */
	}
	if (a.reason >= PASSED_TERM && reasons[b.reason].outcome == RUN_LOST) {
		wanted.outcome = RUN_LOST;
	}
	if (got.first.term_ms != wanted.first.term_ms ||
		got.first.kill_ms != wanted.first.kill_ms || got.outcome != wanted.outcome) {
		fail_msg("%s at %d, then %s at %d: SIGTERM at %d, SIGKILL at %d, outcome %d",
			reasons[a.reason].name, (int)a.at_ms, reasons[b.reason].name, (int)b.at_ms,
			(int)got.first.term_ms, (int)got.first.kill_ms, (int)got.outcome);
	}
}

/* Checks L18. */
static void each_signal_comes_when_either_reason_demands_it(void **state)
{
	for (enum reason a = 0; a < REASONS_; a++) {
		for (enum reason b = 0; b < REASONS_; b++) {
			for (uint64_t gap_ms = 1; gap_ms < 2 * KILL_AFTER_MS; gap_ms += 333) {
				check_pair((struct event){a, FIRST_MS},
					(struct event){b, FIRST_MS + gap_ms});
			}
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_signal_comes_when_either_reason_demands_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
