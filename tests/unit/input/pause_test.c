/*
 * pause_test.c - runs workers on simulated time, through each accident, for each setting of the
 * queue and each number of workers. The rule of 0.7.0 runs beside them, and is the bound for the
 * dead letters.
 *
 * The queue is a model, with the product's rules for pausing workers. With an argument, the program
 * prints the figures of each row.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/state/queues/pause_rules.h"
#include "core/state/queues/failing.h"
#include "ctl/queues/pause.h"

#define SECONDS(n) (UINT64_C(1000) * (n))
#define MINUTES(n) (60 * SECONDS(n))
#define NEVER UINT64_MAX
#define END_MS MINUTES(48 * 60)
#define POLL_MS SECONDS(1) /* of a worker in a pause */
#define HEAD_START_MS SECONDS(16)
#define JOBS_MAX 128
#define MACHINES_MAX 4
#define WORKERS_MAX 8

struct accident {
	const char *name;
	unsigned n_jobs;     /* before the good job whose wait is measured */
	unsigned bad_every;  /* each so manieth of them always fails; 0: none */
	uint64_t apart_ms;   /* between their pushes */
	uint64_t good_ms;    /* when the good job is pushed */
	uint64_t outage_ms;  /* all jobs fail until then */
	uint64_t restart_ms; /* the workers forget all then; 0: never */
	bool has_exception;  /* the good job succeeds even during the outage */
	bool has_broken;     /* there is one more machine, which fails all jobs */
	uint64_t failure_ms; /* of a run that fails; 0: as long as a success */
};

static const struct setting {
	uint32_t max_deliveries;
	uint64_t backoff_ms;
} settings[] = {{5, 0}, {10, SECONDS(10)}, {5, SECONDS(10)}, {3, 0}, {3, SECONDS(10)},
	{2, SECONDS(10)}, {2, 0}, {1, 0}};

static const struct crew {
	unsigned machines, each;
} crews[] = {{1, 1}, {1, 4}, {3, 2}};

#define RUN_MS 20u

struct job {
	enum {
		DELAYED,
		WAITING,
		RUNNING,
		DONE,
		DEAD
	} state;
	uint64_t due_ms;
	uint64_t place;
	unsigned failures;
	unsigned failed_on; /* a bit for each machine */
};

struct worker {
	unsigned machine;
	struct pause pause;
	struct job *job;
	struct pause_run run;
	uint64_t next_ms; /* of the end of its job, or of its next request */
};

struct world {
	const struct accident *accident;
	struct setting setting;
	struct crew crew;
	bool is_released; /* the workers follow 0.7.0 */
	uint64_t now_ms, last_place;
	struct failing failing;
	struct job jobs[JOBS_MAX];
	unsigned n_jobs, n_left, n_machines, n_workers;
	struct pause_pool pools[MACHINES_MAX];
	struct worker workers[WORKERS_MAX];
	/* The results. */
	uint64_t died_ms[JOBS_MAX];
	unsigned n_dead;
	uint64_t good_waited_ms; /* until its first run */
	uint64_t ahead_ms;       /* the runs that have begun meanwhile, in sum */
};

/* --- the rule of 0.7.0 -------------------------------------------------------------------- */

static void pause_as_released(
	struct pause *p, struct pause_pool *pool, unsigned n_workers, const struct pause_run *run)
{
	bool is_outage;

	if (run->end == PAUSE_NOT_FAILED) {
		pool->n_first = p->failures = 0;
		return;
	}
	pool->n_first += run->deliveries == 1;
	is_outage = pool->n_first > MAX(6, n_workers);
	if (run->deliveries > 1 && run->deliveries <= 10 && !is_outage) {
		return;
	}
	p->failures = MAX(p->failures, is_outage ? 6 : 0) + 1;
	if (p->failures >= 2) {
		p->resume_ms = run->ended_ms + MIN(200u << MIN(p->failures - 2, 16), 30000);
	}
}

/* --- the queue ---------------------------------------------------------------------------- */

static struct job *good_job(struct world *w)
{
	return &w->jobs[w->n_jobs - 1];
}

static uint64_t to_retry(const struct world *w)
{
	uint64_t count = 0;

	for (const struct job *j = w->jobs; j < w->jobs + w->n_jobs; j++) {
		count += j->failures > 0 && j->state < DONE;
	}
	return count;
}

static bool passes_pauses(const struct world *w)
{
	return !w->is_released && pauses_allow_new_jobs(w->setting.max_deliveries);
}

static bool gets_new_jobs(const struct world *w, const struct worker *asks)
{
	bool is_busy = false;

	for (const struct worker *o = w->workers; o < w->workers + w->n_workers; o++) {
		is_busy |= o->job != NULL && o->machine != asks->machine;
	}
	return passes_pauses(w) &&
	       !pauses_leave_to_others(is_busy, w->failing.done_unix_ms, w->now_ms);
}

/* A last delivery waits for a machine on which the job has not failed. */
static bool is_reserved(const struct world *w, const struct job *j, unsigned machine)
{
	return j->failures + 1 == w->setting.max_deliveries && (j->failed_on >> machine & 1) &&
	       j->failed_on != (1u << w->n_machines) - 1;
}

static struct job *first_job(struct world *w, const struct worker *asks)
{
	const bool pauses = w->now_ms < asks->pause.resume_ms;
	struct job *first = NULL;

	if (pauses && !gets_new_jobs(w, asks)) {
		return NULL;
	}
	for (struct job *j = w->jobs; j < w->jobs + w->n_jobs; j++) {
		if (j->state == WAITING && (!pauses || j->failures == 0) &&
			!is_reserved(w, j, asks->machine) &&
			(first == NULL || j->place < first->place)) {
			first = j;
		}
	}
	return first;
}

static void fail_job(struct world *w, struct job *j, unsigned machine)
{
	failing_note_failure(&w->failing, to_retry(w), 1, j->failures + 1, w->now_ms);
	j->failed_on |= 1u << machine;
	if (++j->failures == w->setting.max_deliveries) {
		j->state = DEAD;
		w->died_ms[w->n_dead++] = w->now_ms;
		w->n_left--;
	} else if (w->setting.backoff_ms == 0) {
		j->state = WAITING;
	} else {
		j->state = DELAYED;
		j->due_ms =
			w->now_ms + MIN(w->setting.backoff_ms << (j->failures - 1), MINUTES(60));
	}
}

/* --- the workers -------------------------------------------------------------------------- */

static bool will_fail(struct world *w, const struct job *j, unsigned machine)
{
	const struct accident *a = w->accident;

	if (machine == w->crew.machines) {
		return true;
	}
	if (j == good_job(w)) {
		return w->now_ms < a->outage_ms && !a->has_exception;
	}
	return w->now_ms < a->outage_ms ||
	       (a->bad_every != 0 && (unsigned)(j - w->jobs) % a->bad_every == 0);
}

static void begin_job(struct world *w, struct worker *k, struct job *j)
{
	const bool fails = will_fail(w, j, k->machine);

	if (j == good_job(w) && j->failures == 0) {
		w->good_waited_ms = w->now_ms - w->accident->good_ms;
	}
	j->state = RUNNING;
	k->job = j;
	k->run = (struct pause_run){.end = fails ? PAUSE_FAILED : PAUSE_NOT_FAILED,
		.deliveries = j->failures + 1,
		.unexplained = passes_pauses(w) ? failing_unexplained(&w->failing, to_retry(w)) : 0,
		.began_ms = w->now_ms,
		.ended_ms = w->now_ms + MAX(RUN_MS, fails ? w->accident->failure_ms : 0)};
	k->next_ms = k->run.ended_ms;
	if (good_job(w)->state == WAITING && good_job(w)->failures == 0) {
		w->ahead_ms += k->run.ended_ms - k->run.began_ms;
	}
}

static void end_job(struct world *w, struct worker *k)
{
	if (k->run.end == PAUSE_FAILED) {
		fail_job(w, k->job, k->machine);
	} else {
		failing_note_success(&w->failing, to_retry(w), w->now_ms);
		k->job->state = DONE;
		w->n_left--;
	}
	k->job = NULL;
	if (w->is_released) {
		pause_as_released(&k->pause, &w->pools[k->machine], w->crew.each, &k->run);
	} else {
		(void)pause_after(&k->pause, &w->pools[k->machine], w->crew.each, &k->run);
	}
}

/* A worker outside of a pause gets a job as soon as there is one. */
static void ask(struct world *w, struct worker *k)
{
	const bool pauses = w->now_ms < k->pause.resume_ms;
	struct job *j;

	if (k->job != NULL || (pauses && w->now_ms < k->next_ms)) {
		return;
	}
	j = first_job(w, k);
	if (j != NULL) {
		begin_job(w, k, j);
	} else if (!pauses) {
		k->next_ms = NEVER;
	} else if (good_job(w)->state < DONE && passes_pauses(w)) {
		k->next_ms = MIN(w->now_ms + POLL_MS, k->pause.resume_ms);
	} else {
		k->next_ms = k->pause.resume_ms; /* no new job will come */
	}
}

static void restart_workers(struct world *w)
{
	for (unsigned i = 0; i < w->n_workers; i++) {
		w->workers[i].pause = (struct pause){0};
		w->pools[w->workers[i].machine].n_first = 0;
	}
}

/* Do all that is due. Returns the time of the next event. */
static uint64_t step(struct world *w)
{
	uint64_t next_ms = w->now_ms < w->accident->restart_ms ? w->accident->restart_ms : NEVER;

	if (w->now_ms == w->accident->restart_ms) {
		restart_workers(w);
	}
	for (struct worker *k = w->workers; k < w->workers + w->n_workers; k++) {
		if (k->job != NULL && k->next_ms == w->now_ms) {
			end_job(w, k);
		}
	}
	for (struct job *j = w->jobs; j < w->jobs + w->n_jobs; j++) {
		if (j->state == DELAYED && j->due_ms <= w->now_ms) {
			j->state = WAITING;
			j->place = ++w->last_place;
		} else if (j->state == DELAYED) {
			next_ms = MIN(next_ms, j->due_ms);
		}
	}
	for (struct worker *k = w->workers; k < w->workers + w->n_workers; k++) {
		ask(w, k);
		next_ms = MIN(next_ms, k->next_ms);
	}
	return next_ms;
}

static void run(struct world *w)
{
	const struct accident *a = w->accident;

	w->n_jobs = w->n_left = a->n_jobs + 1;
	for (unsigned i = 0; i < a->n_jobs; i++) {
		w->jobs[i].due_ms = i * a->apart_ms;
	}
	good_job(w)->due_ms = a->good_ms;
	w->n_machines = w->crew.machines + a->has_broken;
	w->n_workers = w->n_machines * w->crew.each;
	for (unsigned i = 0; i < w->n_workers; i++) { /* a broken machine asks first */
		w->workers[i].machine = w->n_machines - 1 - i % w->n_machines;
	}
	for (uint64_t next_ms = 0; w->n_left > 0; next_ms = step(w)) {
		assert_in_range(next_ms, w->now_ms, END_MS);
		w->now_ms = next_ms;
	}
}

/* --- the table ---------------------------------------------------------------------------- */

static bool prints;
static unsigned n_wrong;

static void print_row(const char *verdict, const struct world *w, const struct world *released)
{
	(void)printf("%s%s, %u deliveries, backoff %" PRIu64 " s, %u x %u workers: %u dead (%u), "
		     "a good job waits %.1f s (%.1f), the end after %" PRIu64 " s (%" PRIu64 ")\n",
		verdict, w->accident->name, w->setting.max_deliveries, w->setting.backoff_ms / 1000,
		w->crew.machines, w->crew.each, w->n_dead, released->n_dead,
		(double)w->good_waited_ms / 1000, (double)released->good_waited_ms / 1000,
		w->now_ms / 1000, released->now_ms / 1000);
}

static unsigned dead_at(const struct world *w, uint64_t at_ms)
{
	unsigned count = 0;

	while (count < w->n_dead && w->died_ms[count] <= at_ms) {
		count++;
	}
	return count;
}

/* However long the outage had lasted, up to this time, it would have buried no more jobs. A job
 * whose first run has not waited may be ahead by a few seconds for the rest of its life. */
static bool buries_no_more(const struct world *w, const struct world *released, uint64_t until_ms)
{
	for (unsigned i = 0; i < dead_at(w, until_ms); i++) {
		if (dead_at(released, w->died_ms[i] + HEAD_START_MS) <= i) {
			return false;
		}
	}
	return true;
}

/* The good job waits for one poll, for a run that is under way, and for the runs of the jobs before
 * it in the queue. With too few deliveries, the rule is that of 0.7.0. */
static bool waits_for_no_pause(const struct world *w, const struct world *released)
{
	if (!pauses_allow_new_jobs(w->setting.max_deliveries)) {
		return w->good_waited_ms == released->good_waited_ms;
	}
	return w->good_waited_ms <= POLL_MS + MAX(RUN_MS, w->accident->failure_ms) + w->ahead_ms;
}

typedef bool check_fn(const struct world *w, const struct world *released);

static void for_all_rows(const struct accident *accidents, size_t n, check_fn *is_right)
{
	n_wrong = 0;
	for (size_t i = 0; i < n * ARRAY_SIZE(settings) * ARRAY_SIZE(crews); i++) {
		struct world w = {
			.accident = &accidents[i / ARRAY_SIZE(crews) / ARRAY_SIZE(settings)],
			.setting = settings[i / ARRAY_SIZE(crews) % ARRAY_SIZE(settings)],
			.crew = crews[i % ARRAY_SIZE(crews)]};
		struct world released = w;

		released.is_released = true;
		run(&w);
		run(&released);
		if (!is_right(&w, &released) || !waits_for_no_pause(&w, &released)) {
			print_row("WRONG: ", &w, &released);
			n_wrong++;
		} else if (prints) {
			print_row("", &w, &released);
		}
	}
	assert_int_equal(n_wrong, 0);
}

static bool only_bad_jobs_die(const struct world *w, const struct world *released)
{
	return w->n_dead == w->accident->n_jobs / w->accident->bad_every &&
	       w->jobs[w->n_jobs - 1].state == DONE;
}

/* Checks J35. */
static void some_bad_jobs(void **state)
{
	static const struct accident accidents[] = {
		{"3 bad jobs before a good one", 3, 1},
		{"8 bad jobs before a good one", 8, 1},
		{"8 bad jobs, later a good one", 8, 1, .good_ms = SECONDS(40) + 1},
		{"50 bad jobs before a good one", 50, 1},
	};

	for_all_rows(accidents, ARRAY_SIZE(accidents), only_bad_jobs_die);
}

static bool ends_as_soon(const struct world *w, const struct world *released)
{
	return only_bad_jobs_die(w, released) && w->now_ms <= released->now_ms + POLL_MS;
}

/* With a backoff, their retries come in a row at the end of the batch. */
static void bad_jobs_among_good_ones_are_no_outage(void **state)
{
	static const struct accident accidents[] = {
		{"each tenth job is bad", 120, 10},
		{"each third job is bad", 120, 3},
	};

	for_all_rows(accidents, ARRAY_SIZE(accidents), ends_as_soon);
}

static bool bad_jobs_die_no_sooner(const struct world *w, const struct world *released)
{
	return only_bad_jobs_die(w, released) && buries_no_more(w, released, w->accident->good_ms);
}

static void all_jobs_are_bad(void **state)
{
	static const struct accident accidents[] = {
		{"all jobs are bad", 100, 1, .good_ms = MINUTES(10) + 1},
	};

	for_all_rows(accidents, ARRAY_SIZE(accidents), bad_jobs_die_no_sooner);
}

static bool outage_buries_no_more(const struct world *w, const struct world *released)
{
	return w->n_dead <= released->n_dead && buries_no_more(w, released, NEVER);
}

#define OUTAGE(ms) .outage_ms = (ms), .good_ms = (ms) + 1

/* Checks J37. */
static void an_outage(void **state)
{
	static const struct accident accidents[] = {
		{"an outage of 5 s", 100, OUTAGE(SECONDS(5))},
		{"an outage of 10 min", 100, OUTAGE(MINUTES(10))},
		{"an outage of 6 h", 100, OUTAGE(MINUTES(360))},
		{"an outage with 6 jobs", 6, OUTAGE(MINUTES(10))},
		{"an outage with 10 jobs", 10, OUTAGE(MINUTES(60))},
		{"an outage with a job every 5 s", 120, .apart_ms = SECONDS(5),
			OUTAGE(MINUTES(60))},
		{"an outage with timeouts", 100, OUTAGE(MINUTES(360)), .failure_ms = SECONDS(20)},
		{"an outage and a restart", 100, OUTAGE(MINUTES(60)), .restart_ms = MINUTES(5)},
	};

	for_all_rows(accidents, ARRAY_SIZE(accidents), outage_buries_no_more);
}

static bool ends_with_no_more_dead(const struct world *w, const struct world *released)
{
	return w->n_dead <= released->n_dead;
}

static void one_success_does_not_end_an_outage(void **state)
{
	static const struct accident accidents[] = {
		{"an outage that spares one job", 100, .outage_ms = MINUTES(10),
			.good_ms = MINUTES(5), .has_exception = true},
		{"a short outage that spares one job", 20, .outage_ms = MINUTES(2),
			.good_ms = SECONDS(30), .has_exception = true},
	};

	for_all_rows(accidents, ARRAY_SIZE(accidents), ends_with_no_more_dead);
}

static bool nothing_dies(const struct world *w, const struct world *released)
{
	return w->n_dead == (w->setting.max_deliveries == 1 ? released->n_dead : 0) &&
	       w->now_ms <= released->now_ms + 4 * w->setting.backoff_ms + POLL_MS;
}

static void a_broken_machine(void **state)
{
	static const struct accident accidents[] = {
		{"a broken machine and a backlog", 100, .has_broken = true},
		{"a broken machine and a job each second", 100, .apart_ms = SECONDS(1),
			.good_ms = SECONDS(100), .has_broken = true},
	};

	for_all_rows(accidents, ARRAY_SIZE(accidents), nothing_dies);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(some_bad_jobs),
		cmocka_unit_test(bad_jobs_among_good_ones_are_no_outage),
		cmocka_unit_test(all_jobs_are_bad),
		cmocka_unit_test(an_outage),
		cmocka_unit_test(one_success_does_not_end_an_outage),
		cmocka_unit_test(a_broken_machine),
	};

	prints = argc > 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
