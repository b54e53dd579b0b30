/*
 * jobs_done_test.c - the status looks at whether jobs get done. Generated workers that finish
 * nothing must be a problem on each machine in time, and generated ordinary days must be none.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include <xxhash.h>

#include "core/node/internal.h"

#define WORRY_MS UINT64_C(20000)
#define STEP_MS 250u
#define ASKED_MS 4000u /* until each machine has asked the owner again */
#define CLIENT 4       /* of node 1, which is never restarted */
#define WORKERS_MAX 3u

enum ending {
	END_RETURN,
	END_RETURN_WITH_REASON,
	END_FAIL,
	END_FAIL_WITH_DELAY,
	END_PUT_OFF,
	END_ACK,
};

struct worker {
	uint64_t node;
	enum {
		RESTS,
		ASKS,
		RUNS
	} state;
	uint64_t began_ms; /* of the run */
	uint64_t until_ms; /* of the rest or the run */
	struct one one;
};

struct day {
	struct world *w;
	uint64_t seed, draws;
	struct worker workers[WORKERS_MAX];
	size_t n_workers;
	/* What the workers do. */
	unsigned endings; /* a bit for each enum ending */
	uint64_t run_min_ms, run_max_ms, rest_max_ms;
	bool takes_jobs;
	bool says_it_is_there;
	bool never_waits;       /* as with O_NONBLOCK */
	unsigned interruptions; /* since the last success */
};

static uint64_t seeds(void)
{
	const char *wanted = getenv("JOBS_DONE_SEEDS");

	return wanted != NULL ? strtoull(wanted, NULL, 10) : 32;
}

static uint64_t draw(struct day *d, uint64_t below)
{
	d->draws++;
	return XXH3_64bits_withSeed(&d->draws, sizeof d->draws, d->seed) % below;
}

static bool reports(struct world *w, uint64_t id, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), CORE_REPORT_PROBLEMS);

	return strstr(report, text) != NULL;
}

static bool has_alarm(struct world *w, uint64_t id)
{
	return reports(w, id, "queue_stuck") || reports(w, id, "queue_failing");
}

static void expect_alarm(const struct day *d, bool expected)
{
	for (uint64_t id = 1; id <= CLIENT; id++) {
		if (d->w->boxes[id].node != NULL && has_alarm(d->w, id) != expected) {
			fail_msg("seed %" PRIu64 ": machine %" PRIu64 " says %s", d->seed, id,
				core_report(core_at(d->w, id), CORE_REPORT_PROBLEMS));
		}
	}
}

/* --- workers ------------------------------------------------------------------------------ */

static void end_run(struct day *d, struct worker *k, enum ending how)
{
	struct core *c = core_at(d->w, k->node);
	struct core_message m;

	notice(d->w, k->node);
	if (how == END_RETURN_WITH_REASON && core_pop_message(c, k->one.pop, &m)) {
		core_queue_note_return(
			c, serial(d->w, k->node), m.public_id, (struct core_bytes){"no tool", 7});
	}
	if (how == END_ACK) {
		core_pop_ack(c, k->one.pop);
		d->interruptions = 0;
	} else if (how == END_PUT_OFF) {
		core_pop_put_off(c, k->one.pop, 1 + draw(d, 2 * WORRY_MS));
	} else if (how == END_FAIL || how == END_FAIL_WITH_DELAY) {
		core_pop_blame(k->one.pop, "has failed");
		core_pop_fail(c, k->one.pop, how == END_FAIL ? 0 : draw(d, 2 * WORRY_MS));
	} else {
		core_pop_return(c, k->one.pop);
	}
	flush(d->w, k->node);
	k->state = RESTS;
	k->until_ms = d->w->now + draw(d, d->rest_max_ms + 1);
}

static enum ending draw_ending(struct day *d)
{
	for (;;) {
		const enum ending how = (enum ending)draw(d, END_ACK + 1);

		if ((d->endings & 1u << how) != 0) {
			return how;
		}
	}
}

static void work(struct day *d, struct worker *k)
{
	struct world *w = d->w;

	if (w->boxes[k->node].node == NULL || !node_lives(node_at(w, k->node))) {
		return;
	}
	if (d->says_it_is_there) {
		notice(w, k->node);
		core_queue_expect_worker(core_at(w, k->node), serial(w, k->node), 0);
		flush(w, k->node);
	}
	if (k->state == ASKS && k->one.answers > 0) {
		k->state = k->one.status == ST_OK ? RUNS : RESTS;
		k->began_ms = w->now;
		k->until_ms = w->now + d->run_min_ms + draw(d, d->run_max_ms - d->run_min_ms + 1);
	}
	if (k->state == RUNS && w->now >= k->until_ms) {
		end_run(d, k, draw_ending(d));
	}
	if (k->state == RESTS && w->now >= k->until_ms && d->takes_jobs) {
		pop_as(w, k->node, !d->never_waits, &k->one);
		k->state = ASKS;
	}
}

static void step(struct day *d)
{
	for (size_t i = 0; i < d->n_workers; i++) {
		work(d, &d->workers[i]);
	}
	pass_coarsely(d->w, STEP_MS);
}

static void live(struct day *d, uint64_t ms)
{
	for (const uint64_t end_ms = d->w->now + ms; d->w->now < end_ms;) {
		step(d);
		(void)reports(d->w, CLIENT, ""); /* a client asks only if it has a reader */
	}
}

static void live_with_alarm(struct day *d, uint64_t ms, bool expected)
{
	for (const uint64_t end_ms = d->w->now + ms; d->w->now < end_ms;) {
		step(d);
		expect_alarm(d, expected);
	}
}

/* coordd stops, and ends the runs of its machine. */
static void stop_node(struct day *d, uint64_t id)
{
	notice(d->w, id);
	node_shutdown(node_at(d->w, id), 3000);
	flush(d->w, id);
	pass(d->w, 500);
	crash(d->w, id);
	for (size_t i = 0; i < d->n_workers; i++) {
		if (d->workers[i].node == id) {
			d->workers[i] = (struct worker){.node = id};
		}
	}
}

static void live_with_warning(struct day *d, uint64_t ms)
{
	for (const uint64_t end_ms = d->w->now + ms; d->w->now < end_ms;) {
		step(d);
		for (uint64_t id = 1; id <= CLIENT; id++) {
			assert_true(reports(d->w, id, "queue_failing"));
			assert_false(reports(d->w, id, "queue_stuck"));
		}
	}
}

static void restart_from_snapshots(struct day *d)
{
	for (uint64_t id = 2; id <= 3; id++) {
		const uint64_t index = core_snapshot_take(core_at(d->w, id));

		flush(d->w, id);
		a_while(d->w);
		assert_true(raft_snapshot_index(node_at(d->w, id)->raft) >= index);
		stop_node(d, id);
		restart(d->w, id);
		pass(d->w, 3000);
	}
}

static void push_jobs(struct day *d, uint64_t count)
{
	for (uint64_t i = 0; i < count; i++) {
		push(d->w, 1, "job");
	}
}

static void begin(struct day *d, uint64_t seed)
{
	void *state;

	setup_nodes(&state);
	*d = (struct day){.w = state, .seed = seed, .endings = 1u << END_ACK, .takes_jobs = true};
	d->w->options.worry_ms = WORRY_MS;
	start_client(d->w, CLIENT, 1);
	for (uint64_t id = 1; id <= 3; id++) {
		node_at(d->w, id)->o.worry_ms = WORRY_MS;
	}
	pass(d->w, 1000);
	set_attr(d->w, &(struct core_queue_attr){0}, CORE_QUEUE_SET_MAX_DELIVERIES);
	d->n_workers = 1 + draw(d, WORKERS_MAX);
	for (size_t i = 0; i < d->n_workers; i++) {
		d->workers[i].node = 2 + draw(d, 3);
	}
}

static void set_rate(struct day *d, uint64_t per_minute)
{
	set_attr(d->w, &(struct core_queue_attr){.rate = 60 * per_minute}, CORE_QUEUE_SET_RATE);
}

static void set_paused(struct day *d, bool paused)
{
	set_attr(d->w, &(struct core_queue_attr){.paused = paused}, CORE_QUEUE_SET_PAUSED);
}

/* --- broken days -------------------------------------------------------------------------- */

static void break_workers(struct day *d)
{
	/* Half of the days have a single way to end a run, the others any mix. */
	d->endings = draw(d, 2) == 0 ? 1u << draw(d, END_ACK)
				     : 1 + (unsigned)draw(d, (1u << END_ACK) - 1);
	d->run_max_ms = draw(d, 2) == 0 ? 0 : WORRY_MS * 3 / 4;
	d->rest_max_ms = STEP_MS + draw(d, 2) * draw(d, 2 * WORRY_MS);
	d->takes_jobs = draw(d, 6) != 0;
	d->says_it_is_there = draw(d, 2) == 0;
}

/* Checks J46. */
static void workers_that_finish_nothing_are_a_problem_in_time(void **state)
{
	for (uint64_t seed = 1; seed <= seeds(); seed++) {
		struct day d;

		begin(&d, seed);
		set_attr(d.w,
			&(struct core_queue_attr){.backoff_ms = draw(&d, 2) * draw(&d, WORRY_MS),
				.timeout_ms = draw(&d, 3) == 0 ? WORRY_MS / 2 : 0},
			CORE_QUEUE_SET_BACKOFF | CORE_QUEUE_SET_TIMEOUT);
		set_rate(&d, draw(&d, 3) == 0 ? 120 : 0);
		push_jobs(&d, draw(&d, 4));
		live_with_alarm(&d, 2000, false);
		break_workers(&d);
		push_jobs(&d, 1 + draw(&d, 2) * draw(&d, 8));
		live_with_alarm(&d, WORRY_MS / 2, false);
		push_jobs(&d, draw(&d, 2));
		live(&d, WORRY_MS / 2 + d.run_max_ms + ASKED_MS);
		live_with_alarm(&d, WORRY_MS, true); /* it must stay, or no alert fires */
		world_free(d.w);
	}
}

/* Checks J46. */
static void a_slow_rate_only_delays_that_problem(void **state)
{
	const uint64_t interval_ms = 10000;

	for (unsigned ending = 0; ending < END_ACK; ending++) {
		struct day d;

		begin(&d, 1);
		set_rate(&d, 60000 / interval_ms);
		d.endings = 1u << ending;
		d.rest_max_ms = STEP_MS;
		d.says_it_is_there = true;
		push_jobs(&d, 1);
		live(&d, WORRY_MS + 4 * interval_ms + 2 * ASKED_MS);
		live_with_alarm(&d, WORRY_MS, true);
		world_free(d.w);
	}
}

static void failures_at_a_slow_rate_are_only_a_warning(void **state)
{
	const uint64_t interval_ms = 3 * WORRY_MS;

	for (unsigned never_waits = 0; never_waits <= 1; never_waits++) {
		struct day d;

		begin(&d, 1);
		set_rate(&d, 60000 / interval_ms);
		d.endings = 1u << END_FAIL;
		d.never_waits = never_waits;
		push_jobs(&d, 9);
		live(&d, WORRY_MS + 4 * interval_ms + 2 * ASKED_MS);
		live_with_warning(&d, 2 * interval_ms);
		d.endings = 1u << END_RETURN; /* an old failure explains nothing */
		live(&d, WORRY_MS + 2 * interval_ms);
		assert_true(reports(d.w, CLIENT, "its workers finish no job"));
		world_free(d.w);
	}
}

static void a_worker_that_never_waits_is_a_worker(void **state)
{
	struct day d;
	struct one job;

	begin(&d, 1);
	push_jobs(&d, 1);
	pop(d.w, 2, &job);
	a_while(d.w);
	failed(d.w, 2, &job, HOUR_MS);
	d.never_waits = true;
	live(&d, WORRY_MS + 2 * ASKED_MS);
	live_with_warning(&d, WORRY_MS);
	d.takes_jobs = false;
	live(&d, WORRY_MS + 2 * ASKED_MS);
	assert_true(reports(d.w, CLIENT, "nobody reads it"));
	world_free(d.w);
}

/* As a service that exits after each failure, and is started again. It may have waited long for
 * its job. */
static void a_worker_that_is_away_between_its_jobs_is_a_worker(void **state)
{
	for (uint64_t seed = 1; seed <= seeds(); seed++) {
		struct day d;

		begin(&d, seed);
		set_attr(d.w, &(struct core_queue_attr){.backoff_ms = draw(&d, 3) * WORRY_MS},
			CORE_QUEUE_SET_BACKOFF);
		break_workers(&d);
		d.n_workers = 1;
		d.takes_jobs = true;
		d.says_it_is_there = false;
		d.never_waits = draw(&d, 4) == 0;
		d.run_max_ms = d.never_waits ? 0 : d.run_max_ms;
		d.rest_max_ms = WORRY_MS * 3 / 4;
		push_jobs(&d, 1 + draw(&d, 2) * draw(&d, 20));
		for (const uint64_t end_ms = d.w->now + 8 * WORRY_MS; d.w->now < end_ms;) {
			step(&d);
			for (uint64_t id = 1; id <= CLIENT; id++) {
				if (reports(d.w, id, "nobody reads it")) {
					fail_msg("seed %" PRIu64 ": machine %" PRIu64, seed, id);
				}
			}
		}
		expect_alarm(&d, true);
		world_free(d.w);
	}
}

/* The workers end their jobs at the timeout as `coordctl queue run` does, or leave that to coordd.
 */
static void time_out(struct day *d, bool by_workers)
{
	static const char reason[] = "timeout on host";

	for (struct worker *k = d->workers; k < d->workers + d->n_workers; k++) {
		if (by_workers) {
			core_pop_set_reason(
				k->one.pop, (struct core_bytes){reason, sizeof reason - 1});
			failed(d->w, k->node, &k->one, 0);
			k->state = RESTS;
			k->until_ms = 0;
		} else {
			k->until_ms = d->w->now + 2000;
		}
	}
}

/* Checks J36. */
static void jobs_that_hang_are_a_warning_from_their_first_timeout_on(void **state)
{
	const uint64_t timeout_ms = 3 * WORRY_MS;

	for (unsigned by_workers = 0; by_workers <= 1; by_workers++) {
		struct day d;

		begin(&d, 1);
		d.n_workers = 2;
		d.workers[0].node = d.workers[1].node = 2;
		d.endings = 1u << END_RETURN;
		d.run_min_ms = d.run_max_ms = HOUR_MS;
		set_attr(d.w,
			&(struct core_queue_attr){.backoff_ms = 1000, .timeout_ms = timeout_ms},
			CORE_QUEUE_SET_BACKOFF | CORE_QUEUE_SET_TIMEOUT);
		push_jobs(&d, 9);
		live_with_alarm(&d, timeout_ms - 1000, false);
		for (unsigned i = 0; i < FAILING_RUNS_EXCUSED + 2; i++) {
			time_out(&d, by_workers);
			live(&d, ASKED_MS);
			live_with_warning(&d, d.workers[0].began_ms + timeout_ms - 1000 - d.w->now);
		}
		world_free(d.w);
	}
}

static void a_snapshot_keeps_whether_a_job_has_succeeded_since_a_setback(void **state)
{
	for (unsigned way = 0; way < 4; way++) {
		const bool puts_off = way % 2 == 0, succeeds = way / 2 == 0;
		struct day d;

		begin(&d, 1);
		set_attr(d.w, &(struct core_queue_attr){.backoff_ms = HOUR_MS},
			CORE_QUEUE_SET_BACKOFF);
		push_jobs(&d, 1 + succeeds);
		pop(d.w, 2, &d.workers[0].one);
		a_while(d.w);
		if (puts_off) {
			core_pop_put_off(core_at(d.w, 2), d.workers[0].one.pop, HOUR_MS);
			flush(d.w, 2);
		} else {
			failed(d.w, 2, &d.workers[0].one, 0);
		}
		live(&d, WORRY_MS + 2 * ASKED_MS);
		expect_alarm(&d, !succeeds);
		restart_from_snapshots(&d);
		live(&d, WORRY_MS + 2 * ASKED_MS);
		live_with_alarm(&d, WORRY_MS, !succeeds);
		world_free(d.w);
	}
}

/* Checks J47. */
static void runs_that_are_always_interrupted_are_a_problem_in_the_end(void **state)
{
	for (uint64_t is_lost = 0; is_lost <= 1; is_lost++) {
		unsigned runs = 0;
		struct day d;

		begin(&d, 1);
		d.n_workers = 1;
		d.workers[0].node = 2;
		d.run_min_ms = d.run_max_ms = HOUR_MS;
		push_jobs(&d, 2);
		for (; !has_alarm(d.w, CLIENT); runs++) {
			assert_in_range(runs, 0, FAILING_RUNS_EXCUSED + 3);
			live(&d, is_lost ? WORRY_MS / 2 : WORRY_MS + ASKED_MS);
			if (is_lost) {
				stop_node(&d, 2);
				restart(d.w, 2);
			} else {
				end_run(&d, &d.workers[0], END_RETURN);
			}
			live(&d, 2 * ASKED_MS);
		}
		assert_true(runs > 4);
		live_with_alarm(&d, 3 * WORRY_MS, true); /* also while the next run becomes long */
		world_free(d.w);
	}
}

static void the_status_leads_to_the_reason_of_a_return(void **state)
{
	struct day d;

	begin(&d, 1);
	d.endings = 1u << END_RETURN_WITH_REASON;
	d.rest_max_ms = 5000;
	d.says_it_is_there = true;
	push_jobs(&d, 1);
	live(&d, WORRY_MS + 2 * ASKED_MS);
	for (uint64_t id = 1; id <= CLIENT; id++) {
		assert_true(reports(d.w, id, "its workers finish no job: 1 message"));
		assert_true(reports(d.w, id, "\"job\":\""));
		assert_false(reports(d.w, id, "no tool")); /* the reason is not for all readers */
	}
	d.endings = 1u << END_ACK;
	live(&d, 5000 + ASKED_MS);
	expect_alarm(&d, false);
	world_free(d.w);
}

/* --- ordinary days ------------------------------------------------------------------------ */

/* The worker is stopped during a long job, which goes back uncounted. */
static void stop_long_runs(struct day *d, uint64_t node)
{
	for (struct worker *k = d->workers; k < d->workers + d->n_workers; k++) {
		if (k->node == node && k->state == RUNS &&
			d->w->now > k->began_ms + WORRY_MS + ASKED_MS) {
			end_run(d, k, END_RETURN);
			k->until_ms = d->w->now + WORRY_MS / 2;
		}
	}
}

static void ordinary_event(struct day *d)
{
	const uint64_t node = 2 + draw(d, 2), what = draw(d, 6);

	if (what == 0) {
		set_paused(d, true);
		push_jobs(d, 1);
		live_with_alarm(d, draw(d, 3 * WORRY_MS), false);
		set_paused(d, false);
	} else if (what == 1 && d->interruptions++ < 3) {
		stop_long_runs(d, 2 + draw(d, 3));
	} else if (what <= 3 && d->interruptions++ < 3) {
		if (what == 3) {
			stop_long_runs(d, node);
		}
		stop_node(d, node);
		live_with_alarm(d, draw(d, WORRY_MS / 4), false);
		restart(d->w, node);
		live_with_alarm(d, 3000, false);
	} else {
		push_jobs(d, 1 + draw(d, 4));
	}
}

/* Checks J46, J47. */
static void ordinary_days_are_no_problem(void **state)
{
	for (uint64_t seed = 1; seed <= 2 * seeds(); seed++) {
		struct day d;

		begin(&d, seed);
		d.run_max_ms = WORRY_MS * draw(&d, 5);
		d.rest_max_ms = 1000;
		d.says_it_is_there = draw(&d, 2) == 0;
		set_attr(d.w, &(struct core_queue_attr){.backoff_ms = draw(&d, 2) * 2 * WORRY_MS},
			CORE_QUEUE_SET_BACKOFF);
		set_rate(&d, draw(&d, 3) == 0 ? 1 + draw(&d, 8) : 0);
		push_jobs(&d, 5);
		for (unsigned i = 0; i < 8; i++) {
			live_with_alarm(&d, draw(&d, 2 * WORRY_MS), false);
			ordinary_event(&d);
		}
		world_free(d.w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(workers_that_finish_nothing_are_a_problem_in_time),
		cmocka_unit_test(a_slow_rate_only_delays_that_problem),
		cmocka_unit_test(failures_at_a_slow_rate_are_only_a_warning),
		cmocka_unit_test(a_worker_that_never_waits_is_a_worker),
		cmocka_unit_test(a_worker_that_is_away_between_its_jobs_is_a_worker),
		cmocka_unit_test(jobs_that_hang_are_a_warning_from_their_first_timeout_on),
		cmocka_unit_test(a_snapshot_keeps_whether_a_job_has_succeeded_since_a_setback),
		cmocka_unit_test(runs_that_are_always_interrupted_are_a_problem_in_the_end),
		cmocka_unit_test(the_status_leads_to_the_reason_of_a_return),
		cmocka_unit_test(ordinary_days_are_no_problem),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
