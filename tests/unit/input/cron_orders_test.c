/*
 * cron_orders_test.c - two machines and three edits of a crontab, in all orders.
 *
 * At first both machines have one job, "x 0", which is paused and still runs. Each edit reaches
 * either machine at any moment. Between any two requests the other machine may act, and one machine
 * may crash. Each state is visited once.
 *
 *   CRON_STORIES  how many of the stories are tried at most (default 4)
 */
#include "tests/unit/input/cron_world.h"

#include "ctl/cron/hash.h"

#define EDITS 3
#define X(arg) "@every 1h x " #arg "\n"
#define A "# name: a\n"
#define B "# name: b\n"

struct story {
	const char *name;
	bool is_one_job; /* the first line of the last edit continues the first job */
	const char *crontabs[1 + EDITS];
	bool ends_early; /* the run may end at any moment, and not only after the edits */
};

#define SHORT_STORIES 4

static const struct story stories[] = {
	{"commands without any name", true, {X(0), X(1), X(2), X(0)}},
	{"renames, and back", true, {SHOP A X(0), SHOP B X(0), SHOP X(0), SHOP A X(0)}},
	{"a line returns, and gets a name", false, {X(0), "#\n", X(0), A X(0)}, true},
	{"a line without any name returns", true, {X(0), "#\n", X(0), X(0)}, true},
	{"other jobs, and a rollback", true, {SHOP A X(0), SHOP B X(1), SHOP X(2), SHOP A X(0)}},
	{"a line splits, goes and returns", true, {SHOP X(0), SHOP X(1) X(2), SHOP, SHOP X(0)}},
	{"the crontab gets a name", true, {X(0), X(1), X(2), SHOP X(2)}},
	{"releases of several lines", false, {SHOP X(0), SHOP X(1), SHOP X(2) X(3), SHOP X(4)}},
	{"three renames", true, {SHOP X(0), SHOP A X(0), SHOP B X(0), SHOP A X(0)}},
	{"names and commands", false, {SHOP X(0), SHOP A X(1), SHOP B X(1), SHOP A X(2)}},
	{"the run ends between renames", true, {X(0), X(1), X(2), X(0)}, true},
};

struct position {
	struct world world;
	int edits;
	bool has_crashed, has_ended;
};

struct seen {
	uint64_t hash;
	UT_hash_handle hh;
};

struct search {
	const struct story *story;
	char first_job[CRON_KEY_BYTES];
	struct seen *seen;
	unsigned ends;
};

static size_t count_stories(void)
{
	const char *text = getenv("CRON_STORIES");
	const size_t wanted = text != NULL ? strtoul(text, NULL, 10) : SHORT_STORIES;

	return MIN(wanted, ARRAY_SIZE(stories));
}

static uint64_t hash_on(uint64_t hash, const char *text)
{
	return XXH64(text, strlen(text), hash);
}

static uint64_t hash_of(const struct position *p, bool has_crashed)
{
	uint64_t hash = 4 * (uint64_t)p->edits + 2 * (uint64_t)has_crashed + p->has_ended;

	CRON_EACH (value, p->world.values) {
		hash += hash_on(hash_on(0, value->string), value->valuestring);
	}
	for (const struct machine *m = p->world.machines; m < p->world.machines + 2; m++) {
		CLEANUP(freep) char *writes = cJSON_PrintUnformatted(m->writes);

		hash = hash_on(
			hash_on(hash, writes) + 2 * (uint64_t)m->is_first + m->has_claimed, "");
	}
	return hash;
}

/* A position that may still crash has all the futures of one that has crashed. */
static bool is_new(struct search *s, const struct position *p)
{
	const uint64_t unharmed = hash_of(p, false),
		       hash = p->has_crashed ? hash_of(p, true) : unharmed;

	if (TABLE_FIND(s->seen, unharmed) != NULL || TABLE_FIND(s->seen, hash) != NULL) {
		return false;
	}
	(void)TABLE_NEW(s->seen, hash, hash);
	return true;
}

static void expect(const struct world *w, bool holds, const char *what)
{
	if (!holds) {
		CRON_EACH (value, w->values) {
			print_error("%s = %s\n", value->string, value->valuestring);
		}
		fail_msg("it is not true that %s", what);
	}
}

static void check_always(const struct position *p)
{
	const struct world *w = &p->world;
	int with_state = 0;

	CRON_EACH (value, w->values) {
		if (strchr(value->string, '@') == NULL) {
			const struct cron_state s = world_record(w, value->string);

			with_state += !s.moved && s.succeeded != 0;
			if (cron_is_active(&s)) {
				expect(w, s.paused, "each line is paused");
				expect(w,
					p->has_ended || s.awaited_token != 0 ||
						s.last.result == CRON_RUNNING,
					"each line waits for the run");
			}
		}
	}
	expect(w, with_state <= 1, "one record has the times of the job");
}

/* The deploy is completed, and the run fails. */
static void check_end(struct search *s, const struct position *p)
{
	CLEANUP(world_fini) struct world w = world_copy(&p->world);
	char log[2 * CRON_KEY_BYTES];
	struct cron_state job;
	size_t active = 0;

	s->ends++;
	if (!p->has_ended) {
		world_end_run(&w, s->first_job, CRON_FAILED);
	}
	world_load(&w, 0, s->story->crontabs[EDITS]);
	world_load(&w, 1, s->story->crontabs[EDITS]);
	world_settle(&w);
	w.now += CRON_RESTART_S; /* a crash can hide a rollback, which then is a version that has
				    gone */
	world_settle(&w);
	CRON_EACH (value, w.values) {
		job = world_record(&w, value->string);
		active += cron_is_active(&job);
	}
	expect(&w, active == w.machines[0].tab->n_jobs, "each line is one job");
	job = world_record(&w, world_job(&w, 0, 0));
	expect(&w, cron_is_active(&job) && job.paused && job.awaited_token == 0,
		"only its pause holds the job up");
	expect(&w,
		((w.machines[0].warnings | w.machines[1].warnings) &
			~(1u << CRON_WARN_HELD | 1u << CRON_WARN_DROPPED)) == 0,
		"the copies agree");
	if (s->story->is_one_job) {
		(void)snprintf(log, sizeof log, "%s" CRON_RUNS, world_job(&w, 0, 0));
		expect(&w, job.succeeded != 0 && job.next == START - 1 + 3600,
			"the job has its times");
		expect(&w, job.failure_to_notify != 0, "the failure is notified");
		expect(&w, strcmp(ctl_text(w.values, log), "failed") == 0, "the log has the run");
	}
}

enum event {
	STEP,
	EDIT,
	CRASH,
	END_OF_RUN,
	EVENTS
};

/* false: the event cannot happen, or changes nothing. */
static bool happen(const struct search *s, struct position *p, enum event event, int machine)
{
	const bool was_first = p->world.machines[machine].is_first;

	if (event == STEP) {
		return world_step(&p->world, machine) || was_first;
	}
	if (event == EDIT) {
		world_load(&p->world, machine, s->story->crontabs[++p->edits]);
	} else if (event == CRASH) {
		world_crash(&p->world, machine);
		p->has_crashed = true;
	} else {
		world_end_run(&p->world, s->first_job, CRON_FAILED);
		p->has_ended = true;
	}
	return true;
}

/* The machines are alike, so the first edit reaches the first. */
static bool is_possible(
	const struct search *s, const struct position *p, enum event event, int machine)
{
	const struct machine *m = &p->world.machines[machine];

	if (event == EDIT) {
		return p->edits < EDITS && machine <= p->edits;
	}
	if (event == CRASH) {
		return !p->has_crashed && (m->has_claimed || m->writes->child != NULL);
	}
	return event == STEP || (machine == 0 && !p->has_ended && s->story->ends_early);
}

static void visit(struct search *s, const struct position *p) /* NOLINT(misc-no-recursion) */
{
	bool is_quiet = true;

	check_always(p);
	for (int i = 0; i < 2 * EVENTS; i++) {
		struct position next = *p;

		if (!is_possible(s, p, i / 2, i % 2)) {
			continue;
		}
		next.world = world_copy(&p->world);
		if (happen(s, &next, i / 2, i % 2)) {
			is_quiet = false;
			if (is_new(s, &next)) {
				visit(s, &next);
			}
		}
		world_fini(&next.world);
	}
	if (is_quiet) {
		check_end(s, p);
	}
}

/* Checks L11. */
static void no_order_doubles_a_job_or_loses_its_pause_its_run_or_its_log(void **state)
{
	for (size_t i = 0; i < count_stories(); i++) {
		struct search s = {&stories[i]};
		struct position p = {world_new()};

		world_load(&p.world, 0, s.story->crontabs[0]);
		world_load(&p.world, 1, s.story->crontabs[0]);
		world_settle(&p.world);
		(void)snprintf(s.first_job, sizeof s.first_job, "%s", world_job(&p.world, 0, 0));
		world_begin_run(&p.world, s.first_job);
		world_end_run(&p.world, s.first_job, CRON_DONE);
		world_begin_run(&p.world, s.first_job);
		world_pause(&p.world, s.first_job, true);
		print_message("%s\n", s.story->name);
		visit(&s, &p);
		print_message("  %u states, %u ends\n", HASH_COUNT(s.seen), s.ends);
		assert_true(s.ends > 0);
		TABLE_FREE(s.seen);
		world_fini(&p.world);
	}
}

/* The first machine removes a job whose week is over, while the second brings its line back. */
static void visit_return(struct search *s, const struct position *p) /* NOLINT(misc-no-recursion) */
{
	const struct cron_state job = world_record(&p->world, "shop/a");

	if (p->has_ended) {
		s->ends++;
		expect(&p->world, job.last.result == CRON_FAILED, "the record has the new run");
		expect(&p->world,
			strcmp(ctl_text(p->world.values, "shop/a" CRON_RUNS), "failed") == 0,
			"the log has the new run");
	}
	for (int event = 0; event < 3; event++) {
		struct position next = *p;

		next.world = world_copy(&p->world);
		if (event < 2) {
			(void)world_step(&next.world, event);
		} else if (p->edits == 0) {
			world_load(&next.world, 1, SHOP A X(0));
			next.edits++;
		} else if (!p->has_ended && cron_is_active(&job)) {
			world_begin_run(&next.world, "shop/a");
			world_end_run(&next.world, "shop/a", CRON_FAILED);
			next.has_ended = true;
		}
		if (is_new(s, &next)) {
			visit_return(s, &next);
		}
		world_fini(&next.world);
	}
}

static void no_order_removes_a_job_that_has_returned(void **state)
{
	struct position p = {world_new()};
	struct search s = {0};

	world_load(&p.world, 0, SHOP A X(0));
	world_settle(&p.world);
	world_begin_run(&p.world, "shop/a");
	world_end_run(&p.world, "shop/a", CRON_DONE);
	world_load(&p.world, 0, SHOP);
	world_load(&p.world, 1, SHOP);
	world_settle(&p.world);
	p.world.now += CRON_KEEP_S;
	visit_return(&s, &p);
	assert_true(s.ends > 0);
	TABLE_FREE(s.seen);
	world_fini(&p.world);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_order_removes_a_job_that_has_returned),
		cmocka_unit_test(no_order_doubles_a_job_or_loses_its_pause_its_run_or_its_log)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
