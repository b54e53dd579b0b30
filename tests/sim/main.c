/*
 * main.c - runs many seeds, several at a time, and reports the first that fails.
 *
 * Seeds run without a trace in child processes, so a failed assertion of the core ends only one
 * child. A failed seed runs again with the end of its trace kept. If it does not fail again, the
 * simulator is not deterministic, and main.c reports that.
 */
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/sim/plants.h"
#include "tests/sim/sim.h"

#define JOBS_MAX 64
#define TAIL_LINES 200
#define PLANT_SEEDS_MAX 20000 /* far more than any planted bug takes */
#define PROFILE_OPTION 256    /* of profiles[0]: above all characters */
#define SEED_SECONDS_MAX 120  /* processor time; a longer seed is in an endless loop */

/* What one child reports to the parent, in shared memory. */
struct slot {
	uint64_t seed; /* the current seed */
	bool failed;
	char check[64];
	char text[1024];
	uint64_t seeds, events, grants, waits, deadlocks, lost; /* totals so far */
};

struct board {
	uint64_t next; /* next seed, counted atomically */
	uint64_t last;
	bool stop;
	struct operation_counts operations;
	struct slot slot[JOBS_MAX];
};

struct run {
	uint64_t first, last;
	unsigned jobs;
	uint64_t chaos_ms;
	bool trace;
	bool keep_going;
	bool twice;
	bool quiet;
	bool every_operation;
	enum sim_bias bias;
	unsigned features;
	bool exact;
	size_t tail;
	const struct sim_plant *plant;
	struct board *board; /* borrowed: shared memory */
};

static const struct profile {
	const char *name; /* name of the option */
	enum sim_bias bias;
	const char *help;
} profiles[] = {
	{"plain", BIAS_PLAIN, "any faults, at any pace"},
	{"ordered", BIAS_ORDER, "nested locks without a deadlock"},
	{"values", BIAS_VALUES, "cached values, and sessions that end"},
	{"queues", BIAS_QUEUES, "queues, and views that follow on each other"},
	{"handovers", BIAS_HANDOVERS, "a lock that many wait for, and frames that are late"},
	{"slots", BIAS_SLOTS, "locks that are taken and given back under another one"},
	{"members", BIAS_MEMBERS, "changes of the membership, and snapshots"},
	{"replacements", BIAS_REPLACEMENTS,
		"servers that are replaced under old addresses, or move"},
	{"leases", BIAS_LEASES, "leaders that are cut off, and answers that are late"},
	{"short-leaders", BIAS_SHORT_LEADERS, "leaders that come and go"},
	{"takeovers", BIAS_TAKEOVERS, "killed and restarted processes, whose successors take over"},
	{"sessions", BIAS_SESSIONS, "client mounts whose sessions end and resume"},
	{"timeouts", BIAS_TIMEOUTS, "a log that is slower than requests are patient"},
};

/* For signal handlers: the current run, and the slot of this child. */
static struct sim *running;
static struct slot *mine;

/* --- one seed ------------------------------------------------------------------------ */

static void seed_failed(const struct sim *s, const char *check, const char *text)
{
	if (mine != NULL) {
		mine->failed = true;
		(void)snprintf(mine->check, sizeof mine->check, "%s", check);
		(void)snprintf(mine->text, sizeof mine->text, "%s", text);
	}
	if (sim_tracing(s)) {
		sim_print_tail(s);
		(void)fprintf(stderr,
			"sim: seed %" PRIu64 " at %" PRIu64 ".%06" PRIu64 " s: %s: %s\n",
			s->options.seed, s->now_us / 1000000, s->now_us % 1000000, check, text);
	}
	(void)fflush(NULL);
	_exit(EXIT_FAILURE);
}

static void on_signal(int number)
{
	seed_failed(running, number == SIGABRT ? "assertion" : "hang",
		number == SIGABRT ? "see the line before" : "the seed does not come to an end");
}

static void limit_time(time_t seconds)
{
	const struct itimerval limit = {.it_value.tv_sec = seconds};

	(void)setitimer(ITIMER_PROF, &limit, NULL); /* cannot fail: timer and value are valid */
}

static struct sim *run_seed(const struct run *r, uint64_t seed, bool print, size_t tail)
{
	struct sim_options o = {
		.seed = seed,
		.chaos_ms = r->chaos_ms,
		.print = print,
		.tail = tail,
		.bias = r->bias,
		.features = r->features,
		.exact = r->exact,
		.failed = seed_failed,
	};
	struct sim *s = sim_new(&o);

	running = s;
	limit_time(SEED_SECONDS_MAX);
	sim_run_chaos(s);
	limit_time(0);
	return s;
}

static void watch_signals(void)
{
	struct sigaction sa = {.sa_handler = on_signal};

	(void)sigaction(SIGABRT, &sa, NULL);
	(void)sigaction(SIGPROF, &sa, NULL);
}

/* --- a child ------------------------------------------------------------------------- */

static void run_and_count(const struct run *r, uint64_t seed)
{
	struct sim *s = run_seed(r, seed, false, 0);
	uint64_t hash = s->hash;

	mine->seeds++;
	mine->events += s->n_events;
	mine->grants += s->n_grants;
	mine->waits += watch_waits(s);
	mine->deadlocks += s->n_deadlocks;
	mine->lost += s->n_lost;
	sim_free(s);
	operations_count_seed(&r->board->operations);
	if (r->twice) {
		s = run_seed(r, seed, false, TAIL_LINES); /* the trace must change nothing */
		if (s->hash != hash) {
			sim_fail(s, "determinism", "the second run of the seed is another one");
		}
		sim_free(s);
	}
}

static void child_main(const struct run *r, unsigned job)
{
	struct board *b = r->board;

	mine = &b->slot[job];
	watch_signals();
	plant_switch_on(r->plant);
	while (!__atomic_load_n(&b->stop, __ATOMIC_RELAXED)) {
		uint64_t seed = __atomic_fetch_add(&b->next, 1, __ATOMIC_RELAXED);

		if (seed > b->last) {
			break;
		}
		mine->seed = seed;
		run_and_count(r, seed);
	}
	exit(EXIT_SUCCESS); /* not _exit(), so that a sanitized build checks for leaks */
}

static pid_t child_start(const struct run *r, unsigned job)
{
	pid_t pid;

	(void)fflush(NULL);
	pid = fork();
	if (pid == 0) {
		child_main(r, job);
	}
	ASSERT(pid > 0);
	return pid;
}

/* --- the parent ---------------------------------------------------------------------- */

static const char *name_of(enum sim_bias bias)
{
	for (size_t i = 0; i < ARRAY_SIZE(profiles); i++) {
		if (profiles[i].bias == bias) {
			return profiles[i].name;
		}
	}
	return NULL;
}

static void print_replay(const struct run *r, uint64_t seed)
{
	const char *profile = name_of(r->bias);
	char features[256];

	mix_to_text(r->features, features, sizeof features);
	(void)fprintf(stderr,
		"sim: to see all of it: %s --seed %" PRIu64 " --seconds %" PRIu64
		"%s%s%s%s%s%s%s --trace\n",
		program_invocation_name, seed, r->chaos_ms / 1000, profile != NULL ? " --" : "",
		profile != NULL ? profile : "", r->features != 0 ? " --with " : "", features,
		r->exact ? " --exact" : "", r->plant != NULL ? " --plant " : "",
		r->plant != NULL ? r->plant->name : "");
}

/* Report a failed seed, and run it again with the end of its trace kept. */
static void report(const struct run *r, const struct slot *slot)
{
	pid_t pid;
	int status = 0;

	if (r->quiet) {
		return;
	}
	(void)fprintf(stderr, "sim: seed %" PRIu64 " failed: %s: %s\n", slot->seed, slot->check,
		slot->text);
	if (r->keep_going) {
		return;
	}
	(void)fflush(NULL);
	pid = fork();
	if (pid == 0) {
		watch_signals();
		plant_switch_on(r->plant);
		(void)run_seed(r, slot->seed, false, r->tail);
		_exit(EXIT_SUCCESS);
	}
	ASSERT(pid > 0);
	(void)waitpid(pid, &status, 0);
	if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SUCCESS) {
		(void)fprintf(stderr,
			"sim: it does not fail again: the simulator is not deterministic\n");
	}
	print_replay(r, slot->seed);
}

static void explain_death(struct slot *slot, int status)
{
	if (!slot->failed) {
		(void)snprintf(slot->check, sizeof slot->check, "crash");
		(void)snprintf(slot->text, sizeof slot->text, "signal %d, exit status %d",
			WIFSIGNALED(status) ? WTERMSIG(status) : 0,
			WIFEXITED(status) ? WEXITSTATUS(status) : 0);
	}
}

/* Returns the number of failed seeds, with the first one in *ret_first. */
static uint64_t run_seeds(struct run *r, struct slot *ret_first)
{
	struct board *b = r->board;
	pid_t child[JOBS_MAX];
	uint64_t failures = 0;
	unsigned alive = r->jobs;

	memset(b, 0, sizeof *b);
	b->next = r->first;
	b->last = r->last;
	for (unsigned j = 0; j < r->jobs; j++) {
		child[j] = child_start(r, j);
	}
	while (alive > 0) {
		int status = 0;
		pid_t pid = wait(&status);
		unsigned j;

		for (j = 0; j < r->jobs && child[j] != pid; j++) {
		}
		ASSERT(j < r->jobs);
		alive--;
		if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SUCCESS) {
			continue;
		}
		explain_death(&b->slot[j], status);
		if (failures++ == 0) {
			*ret_first = b->slot[j];
			b->stop = !r->keep_going;
		}
		if (r->keep_going || failures == 1) {
			report(r, &b->slot[j]);
		}
		b->slot[j].failed = false;
		if (r->keep_going) {
			child[j] = child_start(r, j);
			alive++;
		}
	}
	return failures;
}

static double seconds_since(const struct timespec *start)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_MONOTONIC, &now);
	return (double)(now.tv_sec - start->tv_sec) + (double)(now.tv_nsec - start->tv_nsec) / 1e9;
}

static int run_all(struct run *r)
{
	struct slot first = {0};
	struct slot sum = {0};
	struct timespec start;
	uint64_t failures;

	(void)clock_gettime(CLOCK_MONOTONIC, &start);
	failures = run_seeds(r, &first);
	for (unsigned j = 0; j < r->jobs; j++) {
		sum.seeds += r->board->slot[j].seeds;
		sum.events += r->board->slot[j].events;
		sum.grants += r->board->slot[j].grants;
		sum.waits += r->board->slot[j].waits;
		sum.deadlocks += r->board->slot[j].deadlocks;
		sum.lost += r->board->slot[j].lost;
	}
	(void)printf("sim: %" PRIu64 " seeds of %" PRIu64 " s good, %" PRIu64 " failed; %" PRIu64
		     " events, %" PRIu64 " grants, %" PRIu64 " waits, %" PRIu64
		     " deadlocks, %" PRIu64 " sessions lost; %.1f s\n",
		sum.seeds, r->chaos_ms / 1000, failures, sum.events, sum.grants, sum.waits,
		sum.deadlocks, sum.lost, seconds_since(&start));
	if (failures > 0 || (r->every_operation && !operations_check(&r->board->operations))) {
		return EXIT_FAILURE;
	}
	return EXIT_SUCCESS;
}

static int run_traced(const struct run *r)
{
	struct sim *s;

	watch_signals();
	plant_switch_on(r->plant);
	s = run_seed(r, r->first, true, 0);
	(void)printf("sim: seed %" PRIu64 " is good, hash %016" PRIx64 "\n", r->first, s->hash);
	sim_free(s);
	return EXIT_SUCCESS;
}

/* The bug shows in runs of its profile. */
static void choose_plant(struct run *r, const struct sim_plant *plant)
{
	r->plant = plant;
	r->bias = plant->bias;
	r->features = plant->features;
	r->exact = true;
}

/* A seed that failed with the planted bug must be good without it: otherwise the real code has a
 * fault, which says nothing about the planted one. */
static bool is_good_without(const struct run *r, uint64_t seed)
{
	struct run without = *r;
	struct slot first = {0};

	without.plant = NULL;
	without.quiet = false;
	without.first = without.last = seed;
	return run_seeds(&without, &first) == 0;
}

static bool is_caught_by_seed(struct run *r)
{
	struct slot first = {0};

	if (run_seeds(r, &first) == 0) {
		return false;
	}
	(void)printf("by \"%s\" in seed %" PRIu64 ", ", first.check, first.seed);
	return is_good_without(r, first.seed);
}

/* Returns the status from waitpid(2). */
static int run_script(const char *path, const struct sim_plant *plant)
{
	int status = 0;
	pid_t pid;

	(void)fflush(NULL);
	pid = fork();
	if (pid == 0) {
		(void)close(STDOUT_FILENO);
		if (plant != NULL) {
			(void)close(STDERR_FILENO); /* the failure is expected */
		}
		plant_switch_on(plant);
		_exit(scenario_run(path, false));
	}
	ASSERT(pid > 0);
	(void)waitpid(pid, &status, 0);
	return status;
}

static bool is_caught_by_script(const struct sim_plant *plant)
{
	(void)printf("by %s, ", plant->scenario);
	return run_script(plant->scenario, NULL) == 0 && run_script(plant->scenario, plant) != 0;
}

/* Check that each planted bug is found. */
static int run_plants(struct run *r)
{
	size_t n;
	const struct sim_plant *list = plant_list(&n);
	int rc = n > 0 ? EXIT_SUCCESS : EXIT_FAILURE;

	r->quiet = true;
	r->chaos_ms /= 3; /* many short runs show more bugs than a few long ones */
	for (const struct sim_plant *p = list; p != list + n; p++) {
		struct timespec start;
		bool caught;

		(void)clock_gettime(CLOCK_MONOTONIC, &start);
		choose_plant(r, p);
		(void)printf("planted %-27s ", p->name);
		caught = p->scenario != NULL ? is_caught_by_script(p) : is_caught_by_seed(r);
		(void)printf(
			"%s, %.1f s\n", caught ? "caught" : "NOT CAUGHT", seconds_since(&start));
		rc = caught ? rc : EXIT_FAILURE;
	}
	return rc;
}

/* --- the command line ---------------------------------------------------------------- */

static int usage(FILE *to)
{
	char features[256];

	(void)fprintf(to,
		"usage: sim --seeds FROM-TO [--jobs N] [--seconds N] [--keep-going] [--twice]\n"
		"           [--every-operation]     do they call all of include/coordfs/?\n"
		"       sim --seed N [--seconds N] [--trace | --tail LINES]\n"
		"       sim --scenario FILE... [--trace]\n"
		"       sim_planted --seed N --plant NAME\n"
		"       sim_planted --planted [--seeds FROM-TO]     in tests/sim/scenarios/\n"
		"       sim --check-mix     do plain seeds draw every feature?\n"
		"A seed draws a profile and a mix of features, unless an option names one of\n"
		"these profiles:\n");
	for (size_t i = 0; i < ARRAY_SIZE(profiles); i++) {
		(void)fprintf(to, "  --%-15s %s\n", profiles[i].name, profiles[i].help);
	}
	mix_to_text(UINT_MAX, features, sizeof features);
	(void)fprintf(to,
		"These options give all seeds a feature:\n"
		"  --with NAME,...   %s\n"
		"  --mounts, --stored, --backlog\n"
		"  --exact           and no others than these and those of the profile\n",
		features);
	return to == stderr ? 2 : EXIT_SUCCESS;
}

static int run_scenarios(char *const *paths, bool trace)
{
	int rc = EXIT_SUCCESS;

	for (; *paths != NULL; paths++) {
		rc |= scenario_run(*paths, trace);
	}
	return rc;
}

static bool parse_seeds(const char *arg, struct run *r)
{
	int n = sscanf(arg, "%" SCNu64 "-%" SCNu64, &r->first, &r->last);

	if (n == 1) {
		r->last = r->first;
	}
	return n >= 1 && r->first <= r->last;
}

enum what {
	RUN_NOTHING,
	RUN_SEEDS,
	RUN_SCENARIOS,
	RUN_PLANTS,
};

static bool parse_options(int argc, char **argv, struct run *r, enum what *ret_what)
{
	struct option options[ARRAY_SIZE(profiles) + 20] = {
		{"seeds", required_argument, NULL, 's'},
		{"seed", required_argument, NULL, 's'},
		{"jobs", required_argument, NULL, 'j'},
		{"seconds", required_argument, NULL, 't'},
		{"trace", no_argument, NULL, 'v'},
		{"tail", required_argument, NULL, 'n'},
		{"keep-going", no_argument, NULL, 'k'},
		{"mounts", no_argument, NULL, 'M'},
		{"backlog", no_argument, NULL, 'B'},
		{"stored", no_argument, NULL, 'S'},
		{"exact", no_argument, NULL, 'x'},
		{"twice", no_argument, NULL, '2'},
		{"every-operation", no_argument, NULL, 'e'},
		{"with", required_argument, NULL, 'w'},
		{"scenario", no_argument, NULL, 'c'},
		{"planted", no_argument, NULL, 'P'},
		{"plant", required_argument, NULL, 'p'},
	};
	const struct sim_plant *plant;
	size_t n = 0;
	int o;
	bool ok = true;

	while (options[n].name != NULL) {
		n++;
	}
	for (size_t i = 0; i < ARRAY_SIZE(profiles); i++) {
		options[n + i] = (struct option){
			profiles[i].name, no_argument, NULL, PROFILE_OPTION + (int)i};
	}

	while (ok && (o = getopt_long(argc, argv, "", options, NULL)) != -1) {
		switch (o) {
		case 's':
			*ret_what = *ret_what == RUN_PLANTS ? RUN_PLANTS : RUN_SEEDS;
			ok = parse_seeds(optarg, r);
			break;
		case 'j':
			r->jobs = (unsigned)strtoul(optarg, NULL, 10);
			ok = r->jobs >= 1 && r->jobs <= JOBS_MAX;
			break;
		case 't':
			r->chaos_ms = strtoull(optarg, NULL, 10) * 1000;
			break;
		case 'n':
			r->tail = strtoul(optarg, NULL, 10);
			break;
		case 'w':
			ok = mix_from_text(optarg, &r->features);
			break;
		case 'c':
			*ret_what = RUN_SCENARIOS;
			break;
		case 'P':
			*ret_what = RUN_PLANTS;
			break;
		case 'p':
			plant = plant_find(optarg);
			ok = plant != NULL;
			if (ok) {
				choose_plant(r, plant);
			}
			break;
		default:
			r->trace |= o == 'v';
			r->keep_going |= o == 'k';
			if (o >= PROFILE_OPTION) {
				r->bias = profiles[o - PROFILE_OPTION].bias;
			}
			r->features |= (o == 'S' ? WITH_STORE : 0) | (o == 'M' ? WITH_MOUNTS : 0) |
				       (o == 'B' ? WITH_BACKLOG : 0);
			r->exact |= o == 'x';
			r->twice |= o == '2';
			r->every_operation |= o == 'e';
			ok = o != '?';
			break;
		}
	}
	return ok;
}

int main(int argc, char **argv)
{
	struct run r = {.first = 1,
		.last = PLANT_SEEDS_MAX,
		.jobs = 1,
		.chaos_ms = 60000,
		.tail = TAIL_LINES};
	enum what what = RUN_NOTHING;

	if (argc == 2 && strcmp(argv[1], "--help") == 0) {
		return usage(stdout);
	}
	if (argc == 2 && strcmp(argv[1], "--check-mix") == 0) {
		return mix_check() ? EXIT_SUCCESS : EXIT_FAILURE;
	}
	if (!parse_options(argc, argv, &r, &what)) {
		return usage(stderr);
	}
	(void)mallopt(M_MMAP_THRESHOLD, 1 << 30); /* keep freed memory for the next seed */
	(void)mallopt(M_TRIM_THRESHOLD, 1 << 30);
	(void)mallopt(M_TOP_PAD, 16 << 20);
	r.board = mmap(
		NULL, sizeof *r.board, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	ASSERT(r.board != MAP_FAILED);
	switch (what) {
	case RUN_SEEDS:
		return r.trace ? run_traced(&r) : run_all(&r);
	case RUN_SCENARIOS:
		plant_switch_on(r.plant);
		return run_scenarios(argv + optind, r.trace);
	case RUN_PLANTS:
		return run_plants(&r);
	case RUN_NOTHING:
		break;
	}
	return usage(stderr);
}
