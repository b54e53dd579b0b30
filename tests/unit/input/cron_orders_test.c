/*
 * cron_orders_test.c - two machines and three edits of a crontab, in all orders.
 *
 * At first both machines have the job "x 0", which is paused and still runs. Each edit reaches
 * either machine at any moment. Between any two requests the other machine may act, and one machine
 * may crash. Each state is visited once.
 *
 * Further searches have a job that expires, machines that start from images, edits in an outage,
 * and an update of the zone data.
 *
 *   CRON_STORIES  how many of the stories are tried at most (default 7)
 */
#include "tests/unit/input/cron_world.h"

#include <endian.h>
#include <unistd.h>

#include "common/format.h"
#include "ctl/cron/hash.h"

#define EDITS 3
#define X(arg) "@every 1h x " #arg "\n"
#define A "# name: a\n"
#define B "# name: b\n"
#define C "# name: c\n"
#define Y "@daily y\n"
#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)

struct story {
	const char *name;
	bool is_one_job; /* the first line of the last edit continues the first job */
	const char *crontabs[1 + EDITS];
	bool ends_early; /* the run may end at any moment, and not only after the edits */
};

#define SHORT_STORIES 7

static const struct story stories[] = {
	{"commands without any name", true, {X(0), X(1), X(2), X(0)}},
	{"renames, and back", true, {SHOP A X(0), SHOP B X(0), SHOP X(0), SHOP A X(0)}},
	{"a line returns, and gets a name", false, {X(0), "#\n", X(0), A X(0)}, true},
	{"a line without any name returns", true, {X(0), "#\n", X(0), X(0)}, true},
	{"a name passes to a new line", false,
		{SHOP A X(0), SHOP B X(0) A Y, SHOP B X(0) A Y, SHOP B X(0) A Y}},
	{"two lines swap their names", false,
		{SHOP A X(0) B Y, SHOP B X(0) A Y, SHOP B X(0) A Y, SHOP A X(0) B Y}},
	{"a command returns to its closed name", false,
		{SHOP A X(0), SHOP B X(0), SHOP C X(0) B Y, SHOP A X(0) B Y}},
	{"names move on", false, {SHOP A X(0) B Y, SHOP B X(0), SHOP C X(0) B Y, SHOP B X(0) C Y}},
	{"names move without a crontab's name", false,
		{A X(0), B X(0) A Y, B X(0) A Y, C X(0) B Y}},
	{"other jobs, and a rollback", true, {SHOP A X(0), SHOP B X(1), SHOP X(2), SHOP A X(0)}},
	{"a line splits, goes and returns", true, {SHOP X(0), SHOP X(1) X(2), SHOP, SHOP X(0)}},
	{"the crontab gets a name", true, {X(0), X(1), X(2), SHOP X(2)}},
	{"releases of several lines", false, {SHOP X(0), SHOP X(1), SHOP X(2) X(3), SHOP X(4)}},
	{"three renames", true, {SHOP X(0), SHOP A X(0), SHOP B X(0), SHOP A X(0)}},
	{"names and commands", false, {SHOP X(0), SHOP A X(1), SHOP B X(1), SHOP A X(2)}},
	{"another job gets a closed name", false,
		{SHOP A X(0) C Y, SHOP B X(0) C Y, SHOP B X(0) A Y, SHOP B X(0) A Y}, true},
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

static uint64_t hash_of(const struct position *p)
{
	uint64_t hash = 2 * (uint64_t)p->edits + p->has_ended;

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
	const uint64_t unharmed = hash_of(p), hash = p->has_crashed ? ~unharmed : unharmed;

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

/* Only these stories have a second program, whose jobs may run. */
static bool moves_names(const struct story *story)
{
	bool moves = false;

	for (int i = 0; i <= EDITS; i++) {
		moves |= strstr(story->crontabs[i], Y) != NULL;
	}
	return moves;
}

/* No turn begins before a first round has ended. But in a named crontab, a machine may have had its
 * version before, and still have turns of that time. */
static void check_first_line(const struct world *w, int machine)
{
	const struct machine *m = &w->machines[machine];
	const bool may_start = !m->is_first || m->tab->prefix[0] != '\0';
	const char *job = world_job(w, machine, 0);
	const struct cron_state s = world_record(w, job != NULL ? job : "");

	expect(w, !may_start || !cron_is_active(&s) || s.paused,
		"no machine can start the paused command");
}

static void check_always(const struct search *search, const struct position *p)
{
	const struct world *w = &p->world;
	int with_state = 0;

	for (int m = 0; m < 2 && moves_names(search->story); m++) {
		check_first_line(w, m);
	}
	CRON_EACH (value, w->values) {
		if (strchr(value->string, '@') == NULL) {
			const struct cron_state s = world_record(w, value->string);

			with_state += !s.moved && s.succeeded != 0;
			if (cron_is_active(&s) &&
				(!moves_names(search->story) || s.succeeded != 0)) {
				expect(w, s.paused, "each line is paused");
				expect(w,
					p->has_ended || s.awaited_token != 0 ||
						s.last.result == CRON_RUNNING,
					"each line waits for the run");
			}
		}
	}
	expect(w, with_state <= 1, "one record has the times of the job");
	expect(w, p->has_ended || world_record(w, search->first_job).last.result == CRON_RUNNING,
		"the run stays in its record");
}

/* The deploy is completed, and the run fails. */
static void check_end(struct search *s, const struct position *p)
{
	CLEANUP(world_fini) struct world w = world_copy(&p->world);
	char log[2 * CRON_KEY_BYTES];
	struct cron_state job;
	size_t active = 0;
	bool has_failure = false;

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
		has_failure |= !job.moved && job.failure_to_notify != 0;
	}
	expect(&w, has_failure, "a job notifies of the failure");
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

	check_always(s, p);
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

/* --- images ---------------------------------------------------------------------------- */

#define DEPLOYS 3
#define STOP ((int)ARRAY_SIZE(images))

/* The cluster has run the first two. The last adds a line, and gives another one more times. */
static const struct image {
	const char *crontab, *jobs;
} images[] = {
	{SHOP A Y, "a"},
	{SHOP A Y B X(1), "ab"},
	{SHOP A "@every 1h y\n" C X(2), "ac"},
};

struct fleet {
	struct world world;
	int current;    /* the image whose version that is */
	unsigned known; /* a bit for each image that has been current */
	int n_machines; /* that have ever run */
	int images[MACHINES];
};

/* The jobs that only the first image has, as in a notification. */
static struct cron_name_list jobs_beyond(int image, int other)
{
	struct cron_name_list list = {"none"};

	for (const char *job = images[image].jobs; *job != '\0'; job++) {
		if (strchr(images[other].jobs, *job) == NULL) {
			cron_list_name(&list, FORMAT(8, "shop/%c", *job));
		}
	}
	return list;
}

/* Returns how many jobs notify of another version. */
static int deliver_notices(struct world *w)
{
	int count = 0;

	for (int name = 'a'; name <= 'c'; name++) {
		const char *job = FORMAT(8, "shop/%c", name);
		struct cron_state s = world_record(w, job);

		expect(w, s.missed == 0 && (s.next == 0 || s.next > w->now),
			"no line has a time from before its deploy");
		if (s.notices != 0) {
			count += s.notices == CRON_NOTICE_REVERTED;
			s.notices = 0;
			world_save(w, job, &s);
		}
	}
	return count;
}

static void settle_fleet(struct fleet *f)
{
	CLEANUP(json_freep) cJSON *version = NULL;
	struct world *w = &f->world;
	const int before = f->current;
	bool has_returned;

	world_settle(w);
	for (int m = 0; m < MACHINES; m++) {
		if (w->machines[m].tab != NULL && world_job(w, m, 0) != NULL) {
			f->current = f->images[m];
		}
	}
	has_returned = f->current != before && (f->known & 1u << f->current) != 0;
	f->known |= 1u << f->current;
	expect(w, deliver_notices(w) == has_returned,
		"each version that returns is notified once, and nothing else");
	version = cJSON_Parse(ctl_text(w->values, "shop/" CRON_CURRENT));
	expect(w,
		!has_returned || strstr(ctl_text(version, "rollback"),
					 FORMAT(2048, "stop: %s.\nJobs that start: %s",
						 jobs_beyond(before, f->current).text,
						 jobs_beyond(f->current, before).text)) != NULL,
		"the notification names the jobs that stop and start");
}

/* `image` may be STOP. */
static void deploy(struct fleet *f, int machine, int image)
{
	if (image == STOP) {
		world_stop(&f->world, machine);
	} else {
		world_boot(&f->world, machine, images[image].crontab, START - DAY);
		f->images[machine] = image;
	}
	f->n_machines = MAX(f->n_machines, machine + 1);
	settle_fleet(f);
	f->world.now += CRON_RESTART_S;
	settle_fleet(f);
}

static void visit_fleet(const struct fleet *f, int deploys) /* NOLINT(misc-no-recursion) */
{
	for (int m = 0; m < MIN(f->n_machines + 1, MACHINES) && deploys > 0; m++) {
		for (int image = 0; image < STOP + (f->world.machines[m].tab != NULL); image++) {
			struct fleet next = *f;

			next.world = world_copy(&f->world);
			deploy(&next, m, image);
			visit_fleet(&next, deploys - 1);
			world_fini(&next.world);
		}
	}
}

/* Checks L24. */
static void no_order_of_images_is_silent_about_a_return_or_reports_a_past_time(void **state)
{
	struct fleet f = {world_new()};

	deploy(&f, 0, 0);
	deploy(&f, 0, 1);
	visit_fleet(&f, DEPLOYS);
	world_fini(&f.world);
}

/* --- outages --------------------------------------------------------------------------- */

#define HOURS 2
#define FILES ((int)ARRAY_SIZE(files))

/* The first edit makes a new job of a line without a name, and adds a line. The second also moves
 * the time of the job a from the first hour to the second. */
static const char *const files[] = {
	A "0 1 * * * y\n@every 1h z\n",
	A "0 1 * * * y\n@every 1h nice z\n" B X(1),
	A "0 2 * * * y\n@every 1h nice z\n" B X(1),
};

enum line {
	MOVED,
	CHANGED,
	ADDED,
	LINES
};

/* The first machine gets the edits. A second one may run the first file throughout, and keeps the
 * cluster. All fields of `is` count for the state. */
struct outage {
	struct world world;
	const char *head; /* of the crontabs */
	struct {
		int64_t file, written;
		int64_t away, signed_off;
		int64_t paused, resumed; /* when the job a was; 0: never */
		int64_t earliest;        /* an edit has no time before this */
		int64_t latest[3];       /* that of a file has all after this; 0: it is unread */
		int64_t run[LINES], reported[LINES]; /* a bit for each hour */
	} is;
};

enum mishap {
	HOUR_PASSES,
	CLUSTER_GOES_OR_RETURNS,
	FILE_IS_EDITED,
	FILE_GETS_BOTH_EDITS,
	IMAGE_STARTS, /* the service is killed, if it runs */
	SERVICE_STOPS_OR_STARTS,
	SERVICE_IS_KILLED,
	JOB_IS_PAUSED_OR_RESUMED,
	MISHAP_KINDS
};

static int64_t time_at(int hour)
{
	return START - 1 + hour * HOUR;
}

static const char *crontab_in(const struct outage *o)
{
	static char text[128];

	(void)snprintf(text, sizeof text, "%sCRON_TZ=UTC\n%s", o->head, files[o->is.file]);
	return text;
}

static void note_reading(struct outage *o)
{
	for (int file = 1; file <= o->is.file; file++) {
		o->is.latest[file] = o->is.latest[file] != 0 ? o->is.latest[file] : o->world.now;
	}
}

static void start_service(struct outage *o)
{
	struct world *w = &o->world;
	/* For the cluster, a machine that has signed off is down, and the other stands in. */
	const bool was_down = o->is.signed_off && w->machines[1].tab != NULL;

	world_boot(w, 0, crontab_in(o), o->is.written);
	note_reading(o);
	for (int file = 1; file <= o->is.file; file++) {
		o->is.latest[file] = was_down ? w->now : MAX(o->is.latest[file], o->is.written);
	}
	o->is.earliest = MAX(o->is.earliest, was_down ? w->now : o->is.written);
}

static bool edit_file(struct outage *o, int64_t file)
{
	struct world *w = &o->world;

	if (file >= FILES) {
		return false;
	}
	o->is.file = file;
	o->is.written = w->now;
	if (w->machines[0].tab != NULL) {
		o->is.earliest = w->machines[0].unsent != 0 ? o->is.earliest : w->now;
		world_load(w, 0, crontab_in(o));
		note_reading(o);
	}
	return true;
}

/* The pause spans the second hour's time. */
static bool pause_or_resume(struct outage *o)
{
	const int64_t now = o->world.now;
	const bool pauses = o->is.paused == 0;

	if (o->is.resumed != 0 || (pauses ? now != START + HOUR : now == o->is.paused)) {
		return false;
	}
	*(pauses ? &o->is.paused : &o->is.resumed) = now;
	world_pause(&o->world, o->head[0] != '\0' ? "shop/a" : "a", pauses);
	return true;
}

/* false: it cannot happen. */
static bool befall(struct outage *o, enum mishap mishap)
{
	struct world *w = &o->world;

	if (mishap == HOUR_PASSES) {
		w->now += HOUR;
		return w->now <= START + HOURS * HOUR;
	}
	if (mishap == FILE_IS_EDITED || mishap == FILE_GETS_BOTH_EDITS) {
		return edit_file(o, o->is.file + (mishap == FILE_IS_EDITED ? 1 : 2));
	}
	if (mishap == JOB_IS_PAUSED_OR_RESUMED) {
		return pause_or_resume(o);
	}
	if (mishap == CLUSTER_GOES_OR_RETURNS) {
		o->is.away = !o->is.away;
	} else if (mishap == IMAGE_STARTS) {
		if (o->is.file != 0) {
			return false;
		}
		o->is.file = FILES - 1;
		start_service(o);
	} else if (w->machines[0].tab == NULL) {
		start_service(o);
		return mishap == SERVICE_STOPS_OR_STARTS;
	} else if (mishap == SERVICE_IS_KILLED || o->is.away) {
		w->machines[0].tab = NULL;
	} else {
		world_stop(w, 0);
		o->is.signed_off = true;
	}
	return true;
}

/* Note the times that the record reports, and take a turn if its job has a line. */
static void take_turn_of(struct outage *o, const char *job)
{
	const struct cron_run run = {.token = 1, .began_ms = (uint64_t)o->world.now * 1000};
	const char letter = cron_short_name(job)[0];
	const enum line named = letter == 'a' ? MOVED : ADDED;
	const enum line line = letter <= 'b' ? named : CHANGED;
	struct cron_state s = world_record(&o->world, job);
	struct cron_gap gap = s.skipped;
	const bool runs = cron_is_active(&s) && cron_begin(&s, &run, 0, &gap);

	for (int hour = 1; hour <= HOURS; hour++) {
		const int64_t time = time_at(hour), bit = 1 << hour;

		if (runs && s.last.time == time) {
			expect(&o->world, (o->is.run[line] & bit) == 0, "no time runs twice");
			o->is.run[line] |= bit;
		}
		if (s.missed != 0 && gap.first <= time && time < gap.until) {
			o->is.reported[line] |= bit;
		}
	}
	if (runs) {
		cron_end(&s, &(struct cron_settings){0}, CRON_DONE, o->world.now);
	}
	world_save(&o->world, job, &s);
}

static void take_turns(struct outage *o)
{
	CLEANUP(json_freep) cJSON *jobs = cJSON_CreateObject();

	CRON_EACH (value, o->world.values) {
		if (strchr(value->string, '@') == NULL) {
			(void)cJSON_AddNullToObject(jobs, value->string);
		}
	}
	CRON_EACH (job, jobs) {
		take_turn_of(o, job->string);
	}
}

/* A time that only an edit has, from the file with this number on. */
static void check_new_time(const struct outage *o, enum line line, int hour, int file)
{
	const struct world *w = &o->world;
	const bool is_reported = (o->is.reported[line] & 1 << hour) != 0;

	expect(w, (o->is.run[line] & 1 << hour) == 0,
		"no time runs from before the cluster had its line");
	if (line == MOVED && o->is.paused != 0) {
		expect(w, !is_reported, "no time of a pause is reported");
	} else if (o->is.file < file || time_at(hour) < o->is.earliest) {
		/* The report of an overdue time of the former schedule reaches to the present. */
		expect(w, !is_reported || (line == MOVED && (o->is.reported[line] & 1 << 1) != 0),
			"no time from before the wait is reported");
	} else if (time_at(hour) > o->is.latest[file]) {
		expect(w, is_reported, "each time since the edit is reported");
	}
}

static void check_times(const struct outage *o)
{
	const int64_t moved = o->is.run[MOVED] | o->is.reported[MOVED];
	const int64_t changed = o->is.run[CHANGED] | o->is.reported[CHANGED];

	for (int hour = 1; time_at(hour) < o->world.now; hour++) {
		expect(&o->world, (changed & 1 << hour) != 0, "a changed line loses no time");
		check_new_time(o, ADDED, hour, 1);
		if (hour == 1) {
			expect(&o->world, (moved & 1 << hour) != 0 || o->is.paused != 0,
				"a time of the former schedule is run or reported");
		} else if (o->is.file == FILES - 1) {
			check_new_time(o, MOVED, hour, FILES - 1);
		}
	}
}

static bool is_new_outage(struct search *s, const struct outage *o)
{
	const struct machine *m = &o->world.machines[0];
	const int64_t facts[] = {o->world.now, m->tab != NULL ? m->unsent : -1,
		m->tab != NULL && m->unsent != 0 ? m->written : 0};
	uint64_t hash = hash_of(&(struct position){o->world});

	hash = XXH64(&o->is, sizeof o->is, XXH64(facts, sizeof facts, hash));
	if (TABLE_FIND(s->seen, hash) != NULL) {
		return false;
	}
	(void)TABLE_NEW(s->seen, hash, hash);
	return true;
}

static void visit_outage(struct search *s, const struct outage *o);

/* An order ends when an edit has reached the cluster. */
static void go_on(struct search *s, struct outage *o) /* NOLINT(misc-no-recursion) */
{
	if (o->is.away || o->world.machines[0].tab == NULL) {
		visit_outage(s, o);
		return;
	}
	world_settle(&o->world);
	take_turns(o);
	if (o->is.file != 0) {
		check_times(o);
		s->ends++;
		return;
	}
	o->is.earliest = o->world.now;
	o->is.signed_off = false;
	visit_outage(s, o);
}

static void visit_outage(struct search *s, const struct outage *o) /* NOLINT(misc-no-recursion) */
{
	for (enum mishap mishap = 0; mishap < MISHAP_KINDS; mishap++) {
		struct outage next = *o;

		next.world = world_copy(&o->world);
		if (befall(&next, mishap) && is_new_outage(s, &next)) {
			if (mishap == HOUR_PASSES && next.world.machines[1].tab != NULL) {
				take_turns(&next);
			}
			go_on(s, &next);
		}
		world_fini(&next.world);
	}
}

/* Checks L11, L27, L29. */
static void no_order_of_outages_and_restarts_loses_or_invents_a_time(void **state)
{
	for (int i = 0; i < 4; i++) {
		struct outage o = {world_new(), i % 2 == 0 ? SHOP : "",
			{.written = START - DAY, .earliest = START}};
		struct search s = {0};

		for (int m = 0; m <= i / 2; m++) {
			world_load(&o.world, m, crontab_in(&o));
		}
		world_settle(&o.world);
		visit_outage(&s, &o);
		print_message("  %u states, %u ends\n", HASH_COUNT(s.seen), s.ends);
		assert_true(s.ends > 0);
		TABLE_FREE(s.seen);
		world_fini(&o.world);
	}
}

/* --- zone data ------------------------------------------------------------------------- */

#define DAYS 2
#define MOMENTS 4 /* of a day */

/* Noon is at 12:00 in UTC by the old data. */
struct update {
	struct search search;
	int64_t offset_s; /* by the new data */
	char old[32], new[32];
};

struct calendar {
	struct position position;
	int moment, runs;
	bool is_updated; /* since before the first moment of this day, on both machines */
};

/* Make a TZDIR with the zone City, whose offset never changes. See tzfile(5). */
static void write_zone(char dir[32], int64_t offset_s)
{
	const uint32_t counts[6] = {[4] = htobe32(1), [5] = htobe32(4)};
	const uint32_t offset = htobe32((uint32_t)offset_s);
	const char magic[20] = "TZif", type[] = "\0\0CTY";
	FILE *file;

	(void)snprintf(dir, 32, "/tmp/cron_zones.XXXXXX");
	assert_non_null(mkdtemp(dir));
	file = fopen(FORMAT(64, "%s/City", dir), "we");
	assert_non_null(file);
	assert_int_equal(fwrite(magic, sizeof magic, 1, file) +
				 fwrite(counts, sizeof counts, 1, file) +
				 fwrite(&offset, sizeof offset, 1, file) +
				 fwrite(type, sizeof type, 1, file),
		4);
	assert_int_equal(fclose(file), 0);
}

static int write_zones(void **state)
{
	struct update *u = *state;

	write_zone(u->old, 0);
	write_zone(u->new, u->offset_s);
	return 0;
}

static int remove_zones(void **state)
{
	struct update *u = *state;

	TABLE_FREE(u->search.seen);
	return unlink(FORMAT(64, "%s/City", u->old)) | rmdir(u->old) |
	       unlink(FORMAT(64, "%s/City", u->new)) | rmdir(u->new) | unsetenv("TZDIR");
}

static int64_t time_of(int moment)
{
	static const int64_t times[MOMENTS] = {11 * HOUR, 23 * HOUR / 2, 12 * HOUR, 13 * HOUR};

	return START - 1 + moment / MOMENTS * DAY + times[moment % MOMENTS];
}

static void take_turn(const struct update *u, struct calendar *c, int machine)
{
	struct world *w = &c->position.world;

	if (world_turn(w, machine)) {
		expect(w, ++c->runs == 1, "the job runs only once a day");
		expect(w, !c->is_updated || (w->now + u->offset_s) % DAY == 12 * HOUR,
			"the job runs by the new rule");
	}
	expect(w, world_record(w, "shop/a").missed == 0, "no time is missed");
}

static void pass_moment(const struct update *u, struct calendar *c)
{
	struct world *w = &c->position.world;

	world_settle(w);
	take_turn(u, c, 0);
	world_settle(w); /* after a run, each machine compares the record with its line */
	if (++c->moment % MOMENTS == 0) {
		expect(w, c->runs == 1, "the job runs each day");
		c->runs = 0;
		c->is_updated = w->machines[0].zones == u->new && w->machines[1].zones == u->new;
		expect(w, !c->is_updated || world_record(w, "shop/a").differs[0] == '\0',
			"the machines agree");
	}
	w->now = time_of(c->moment);
}

enum zone_event {
	ZONE_STEP,
	ZONE_TURN,
	ZONE_UPDATE, /* the service begins a first round then */
	ZONE_RESTART,
	ZONE_EVENTS
};

static void happen_in_zone(
	const struct update *u, struct calendar *c, enum zone_event event, int machine)
{
	struct position *p = &c->position;
	struct machine *m = &p->world.machines[machine];

	if (event == ZONE_STEP) {
		(void)world_step(&p->world, machine);
	} else if (event == ZONE_TURN) {
		take_turn(u, c, machine);
	} else if (event == ZONE_UPDATE && m->zones == u->old) {
		m->zones = u->new;
		world_crash(&p->world, machine);
	} else if (event == ZONE_RESTART && !p->has_crashed) {
		p->has_crashed = true;
		world_crash(&p->world, machine);
	}
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void visit_calendar(struct update *u, const struct calendar *c)
{
	for (int i = 0; i <= 2 * ZONE_EVENTS && c->moment < DAYS * MOMENTS; i++) {
		struct calendar next = *c;
		const struct machine *m = next.position.world.machines;

		next.position.world = world_copy(&c->position.world);
		if (i < 2 * ZONE_EVENTS) {
			happen_in_zone(u, &next, i / 2, i % 2);
		} else if (m[0].writes->child == NULL && m[1].writes->child == NULL) {
			pass_moment(u, &next);
		}
		/* This number tells states with the same values apart. */
		next.position.edits = 16 * next.moment + 8 * next.runs + 4 * next.is_updated +
				      2 * (m[0].zones == u->new) + (m[1].zones == u->new);
		if (is_new(&u->search, &next.position)) {
			visit_calendar(u, &next);
		}
		world_fini(&next.position.world);
	}
}

/* Checks L11, L27. */
static void no_order_of_a_zone_update_doubles_or_drops_a_run(void **state)
{
	struct update *u = *state;
	struct calendar c = {{world_new()}};
	struct world *w = &c.position.world;

	for (int m = 0; m < 2; m++) {
		w->machines[m].zones = u->old;
		world_load(w, m, SHOP "CRON_TZ=City\n" A "0 12 * * * x\n");
	}
	world_settle(w);
	w->now = time_of(0);
	visit_calendar(u, &c);
	print_message("  %u states\n", HASH_COUNT(u->search.seen));
	world_fini(w);
}

#define ZONE_TEST(update)                                                                          \
	cmocka_unit_test_prestate_setup_teardown(no_order_of_a_zone_update_doubles_or_drops_a_run, \
		write_zones, remove_zones, update)

int main(void)
{
	static struct update later = {.offset_s = -HOUR}, earlier = {.offset_s = HOUR};
	const struct CMUnitTest tests[] = {ZONE_TEST(&later), ZONE_TEST(&earlier),
		cmocka_unit_test(
			no_order_of_images_is_silent_about_a_return_or_reports_a_past_time),
		cmocka_unit_test(no_order_of_outages_and_restarts_loses_or_invents_a_time),
		cmocka_unit_test(no_order_removes_a_job_that_has_returned),
		cmocka_unit_test(no_order_doubles_a_job_or_loses_its_pause_its_run_or_its_log)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
