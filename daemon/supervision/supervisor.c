/*
 * supervisor.c - the loop of the first process: see supervisor.h.
 *
 * A guard must not wait for a disk or a full pipe. So this process does not use posix_spawn(3),
 * which waits for the execve(2), and each new child logs why it was started.
 */
#include "daemon/supervision/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "common/guesses.h"
#include "include/coordfs/clock.h"
#include "daemon/server/log.h"
#include "daemon/supervision/handover.h"
#include "daemon/supervision/last_resort.h"
#include "daemon/supervision/ready.h"
#include "daemon/supervision/restart.h"
#include "daemon/supervision/standby.h"
#include "daemon/supervision/stuck_mount.h"
#include "daemon/supervision/succession.h"
#include "fs/takeover/guard.h"
#include "fs/takeover/parent.h"

/* coordd hangs if it is silent for half of the TTL, which leaves its successor time to keep the
 * locks. The limits are arbitrary. */
#define HANG_MIN_MS 2000
#define HANG_MAX_MS 30000
/* Silence is counted in periods that this process has seen pass. So coordd is not killed after
 * both were frozen, or after the machine has slept. */
#define HANG_PERIODS 4
/* A slow loop looks like a hang, too. So the second kill in a row, and each later one, doubles the
 * periods. They are reset when the loop has run without a hang for PROGRESS_LIMITS times the
 * present limit. The numbers are arbitrary. */
#define HANG_DOUBLINGS_MAX 8
#define PROGRESS_LIMITS 10
/* A start has no loop that could report, and may read data for minutes. So it is silent only while
 * it uses no processor time. The period in which it stops does not count, so it has one less. */
#define START_PERIODS (HANG_PERIODS - 1)
/* Each start that is killed doubles the periods of the next one, because a slow disk or name server
 * looks like a hang. The limit is arbitrary. */
#define START_PERIODS_MAX (START_PERIODS << 8)
/* Some turns of the loop cannot be split, such as the end of a session with millions of locks, and
 * a successor would have to repeat them. So a silent coordd is spared while it uses BUSY_MIN_NS of
 * processor time in each period, until it has used BUSY_MAX_NS. Both are arbitrary. */
#define BUSY_MIN_NS UINT64_C(1000000)
#define BUSY_MAX_NS UINT64_C(30000000000)
/* The time between two starts doubles while coordd does not get ready. Arbitrary. */
#define START_GAP_MS 100
#define START_GAP_MAX_MS 5000
#define HANGS_ENVIRONMENT "COORDFS_SUPERVISOR_HANGS"
/* A supervisor of 0.8.0 or earlier does not set this. A program can hang its guard. */
#define INSPECTS_ENVIRONMENT "COORDFS_SUPERVISOR_INSPECTS"

enum supervisor_step {
	SUPERVISOR_STARTS,
	SUPERVISOR_RUNS,
	SUPERVISOR_STANDS_BY,
	SUPERVISOR_ENDS,
};

struct supervisor {
	const struct options *o;
	char *program; /* owned; a path, so that an upgrade counts from the next start on */
	enum supervisor_step step;
	bool stopping;
	bool was_ready; /* any coordd */
	bool has_handed_over;
	int status; /* with SUPERVISOR_ENDS */
	struct guard_wait wait;
	int policy; /* of the scheduler before guard_prepare(), for the children */
	struct sched_param priority;

	struct guard guard; /* without a journal: `standby` is used instead */
	uint64_t guard_ms;  /* time of its next turn */
	bool replaced;      /* by the guard of a coordd that is no child */
	struct standby standby;

	pid_t child;        /* with SUPERVISOR_RUNS */
	int link;           /* -1: closed */
	uint64_t period_ms; /* end of the present period of silence; UINT64_MAX: not watched */
	uint64_t abort_ms;  /* the killed child should have ended by then; UINT64_MAX: none */
	int silent_periods;
	int hang_kills;    /* of a loop, since the last progress */
	uint64_t ready_ms; /* when the child's loop began */
	int start_periods; /* after which a start hangs */
	bool has_claimed;  /* the child, the data directory: only then the mount is its own */
	bool starting;     /* the child's loop does not run yet */
	uint64_t cpu_ns;   /* of the child, at the end of the last period */
	uint64_t busy_ns;  /* that it has used in this silence */
	uint64_t started_ms;
	uint64_t gap_ms;
	char cause[128]; /* why the last child has ended; empty: there was none */
	int guard_error; /* the errno for which the child was killed; 0: none */
};

uint64_t supervisor_alive_ms(const struct options *o)
{
	return MIN(MAX(o->server.node.ttl_ms / 2, HANG_MIN_MS), HANG_MAX_MS) / HANG_PERIODS;
}

/* --- the guard -------------------------------------------------------------------------------- */

static void become_guard(struct supervisor *s, const struct parent_message *m)
{
	standby_close(&s->standby);
	guard_close(&s->guard);
	s->guard = (struct guard){
		.generation = m->generation, .mount = m->fds.mount, .listener = m->listener};
	s->guard_ms = 0;
	s->replaced = false;
	succession_offer(s->o->server.dir);
	/* The kernel drops the descriptors for which this process has no room. */
	s->guard_error =
		m->fds.journal < 0 ? EMFILE : -journal_open(m->fds.journal, &s->guard.journal);
	if (s->guard_error != 0) {
		guard_close(&s->guard);
		(void)kill(s->child, SIGKILL); /* it must not run without a guard */
	}
}

/* Returns when to call it again. */
static uint64_t watch_holders(struct supervisor *s)
{
	if (s->guard.journal != NULL && clock_boot_ms() >= s->guard_ms &&
		!guard_turn(&s->guard, &s->guard_ms)) {
		s->replaced = guard_is_replaced(&s->guard);
		guard_end_watch(&s->guard, s->o->server.dir);
		stuck_mount_abort_if_abandoned(s->o->server.dir);
	}
	if (s->guard.journal != NULL) {
		return s->guard_ms;
	}
	return options_have_guard(s->o) ? standby_turn(&s->standby) : UINT64_MAX;
}

/* --- the child -------------------------------------------------------------------------------- */

/* The supervisor has no metrics, so each child shows the count of its kills. */
static void pass_on_hangs(void)
{
	const uint64_t hangs = process_guesses.counts[GUESS_COORDD_HANGS];

	(void)setenv(HANGS_ENVIRONMENT, FORMAT(24, "%" PRIu64, hangs), 1); /* or the count is 0 */
}

void supervisor_inherit_hangs(void)
{
	const char *hangs = getenv(HANGS_ENVIRONMENT);

	if (hangs != NULL) {
		process_guesses.counts[GUESS_COORDD_HANGS] = strtoull(hangs, NULL, 10);
	}
}

void supervisor_warn_if_outdated(const struct tracer *trace)
{
	if (parent_fd() >= 0 && getenv(INSPECTS_ENVIRONMENT) == NULL) {
		TRACE(trace, TRACE_WARN, "supervisor.outdated", "pid=%d next=\"%s\"",
			(int)getppid(),
			"stop the service and start it, as with `systemctl restart coordd`");
	}
}

static _Noreturn void run_child(const struct supervisor *s, int link)
{
	sigset_t none;

	if (s->cause[0] != '\0') {
		TRACE(&s->o->server.trace, TRACE_WARN, "supervisor.restart", "cause=\"%s\"",
			s->cause);
	}
	(void)sched_setscheduler(0, s->policy, &s->priority); /* the process has had them */
	(void)fcntl(link, F_SETFD, 0);                        /* none of these can fail */
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)unsetenv("NOTIFY_SOCKET");
	(void)unsetenv("WATCHDOG_USEC");
	pass_on_hangs();
	(void)setenv(INSPECTS_ENVIRONMENT, "1", 1); /* or coordd warns */
	if (setenv(PARENT_ENVIRONMENT, FORMAT(16, "%d", link), 1) == 0) {
		(void)execv(s->program, s->o->argv);
	}
	log_last(FORMAT(PATH_MAX + 64, "cannot run %s: %s", s->program, strerror(errno)));
	_exit(1);
}

static void begin_silence(struct supervisor *s, bool starting)
{
	s->starting = starting;
	s->silent_periods = 0;
	s->period_ms = clock_boot_ms() + supervisor_alive_ms(s->o);
}

/* A first start fails at once. A later one is tried again after the gap. The log may block, so it
 * is written only when no holder depends on this process. */
static void cannot_start(struct supervisor *s, int error)
{
	char text[256];

	(void)snprintf(text, sizeof text,
		"the supervisor cannot start coordd (%s): raise the limits for processes "
		"(TasksMax=, ulimit -u), open files and memory",
		strerror(error));
	if (s->guard.journal == NULL && !standby_is_needed(&s->standby)) {
		log_last(text);
	}
	if (s->cause[0] == '\0') {
		s->status = 1;
		s->step = SUPERVISOR_ENDS;
	}
}

static void start_child(struct supervisor *s)
{
	int pair[2];

	s->started_ms = clock_boot_ms();
	s->gap_ms = MIN(MAX(2 * s->gap_ms, START_GAP_MS), START_GAP_MAX_MS);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0) {
		cannot_start(s, errno);
		return;
	}
	s->child = fork();
	if (s->child == 0) {
		run_child(s, pair[1]);
	}
	if (s->child < 0) {
		cannot_start(s, errno);
		(void)close(pair[0]); /* were not used */
		(void)close(pair[1]);
		return;
	}
	(void)close(pair[1]); /* the child has it */
	s->guard_error = 0;
	s->has_claimed = false;
	s->link = pair[0];
	begin_silence(s, true);
	s->step = SUPERVISOR_RUNS;
}

static void close_link(struct supervisor *s)
{
	close_if_open(s->link);
	s->link = -1;
}

static int loop_periods(const struct supervisor *s)
{
	return HANG_PERIODS << MIN(MAX(s->hang_kills - 1, 0), HANG_DOUBLINGS_MAX);
}

static bool has_made_progress(const struct supervisor *s)
{
	return clock_boot_ms() - s->ready_ms >=
	       PROGRESS_LIMITS * (uint64_t)loop_periods(s) * supervisor_alive_ms(s->o);
}

static void take_message(struct supervisor *s, const struct parent_message *m)
{
	if (m->kind == PARENT_GUARD) {
		become_guard(s, m);
		return;
	}
	if (m->kind == PARENT_READY && s->guard_error == 0) {
		ready_tell("READY=1", !s->was_ready);
		s->was_ready = true;
		s->gap_ms = START_GAP_MS;
		s->start_periods = START_PERIODS;
		s->ready_ms = clock_boot_ms();
	}
	if (m->kind == PARENT_ALIVE && has_made_progress(s)) {
		s->hang_kills = 0;
	}
	s->has_claimed = s->has_claimed || m->kind == PARENT_STARTS;
	begin_silence(s, m->kind == PARENT_STARTS);
	if (m->kind == PARENT_PAUSES) {
		s->period_ms = UINT64_MAX;
	}
}

static void read_link(struct supervisor *s)
{
	struct parent_message m;
	int rc = 0;

	while (s->link >= 0 && (rc = parent_receive(s->link, &m)) == 0) {
		take_message(s, &m);
	}
	if (rc == -EPIPE) {
		close_link(s);
	}
}

/* Has the child used the processor since the last call? */
static bool has_worked(struct supervisor *s)
{
	const uint64_t before_ns = s->cpu_ns;
	struct timespec used;
	clockid_t clock;

	if (clock_getcpuclockid(s->child, &clock) != 0 || clock_gettime(clock, &used) < 0) {
		return true; /* unknown */
	}
	s->cpu_ns = (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
	return s->cpu_ns != before_ns;
}

static bool hangs(const struct supervisor *s)
{
	return s->silent_periods >= (s->starting ? s->start_periods : loop_periods(s));
}

/* Call it at the end of each silent period. The use in the first one is not known. */
static bool is_busy(struct supervisor *s)
{
	const uint64_t before_ns = s->cpu_ns;

	(void)has_worked(s); /* reads the clock */
	s->busy_ns = s->silent_periods == 1 ? 0 : s->busy_ns + s->cpu_ns - before_ns;
	return s->cpu_ns >= before_ns + BUSY_MIN_NS && s->busy_ns < BUSY_MAX_NS;
}

static void count_silence(struct supervisor *s)
{
	if (clock_boot_ms() < s->period_ms) {
		return;
	}
	s->period_ms = clock_boot_ms() + supervisor_alive_ms(s->o);
	s->silent_periods = s->starting && has_worked(s) ? 0 : s->silent_periods + 1;
	if (!s->starting && is_busy(s) && hangs(s)) {
		s->silent_periods--;
	}
	if (hangs(s)) {
		s->abort_ms = s->has_claimed ? s->period_ms : UINT64_MAX;
		s->period_ms = UINT64_MAX;
		(void)kill(s->child, SIGKILL); /* cannot fail for a child */
	}
}

static void end(struct supervisor *s, int status)
{
	succession_withdraw();
	s->status = status;
	s->step = SUPERVISOR_ENDS;
}

static void start_again(struct supervisor *s, int status)
{
	if (s->guard_error != 0) {
		(void)snprintf(s->cause, sizeof s->cause,
			"the supervisor cannot open the journal (%s): raise its limits",
			strerror(s->guard_error));
	} else if (hangs(s)) {
		guess_count(GUESS_COORDD_HANGS);
		(void)snprintf(s->cause, sizeof s->cause, "coordd has hung for %" PRIu64 " ms%s",
			(uint64_t)s->silent_periods * supervisor_alive_ms(s->o),
			s->starting ? " in its start" : "");
		if (s->starting) {
			s->start_periods = MIN(2 * s->start_periods, START_PERIODS_MAX);
		} else {
			s->hang_kills++;
		}
	} else if (WIFSIGNALED(status)) {
		(void)snprintf(s->cause, sizeof s->cause, "coordd was killed by signal %d",
			WTERMSIG(status));
	} else {
		(void)snprintf(s->cause, sizeof s->cause, "coordd has failed with status %d",
			WEXITSTATUS(status));
	}
	s->step = SUPERVISOR_STARTS;
}

/* A clean stop, a wrong command line, or a node that must not run again. */
static bool is_deliberate(int code)
{
	return code == 0 || code == 2 || code == EXIT_GAVE_UP;
}

/* `status`: of waitpid(2). */
static void child_ended(struct supervisor *s, int status)
{
	const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	/* A program that crashes in its first start will do so again. */
	const bool killed = WIFSIGNALED(status) && (s->was_ready || WTERMSIG(status) == SIGKILL);
	/* The status need not be coordd's own: the loader exits with 127 while a library is
	 * missing. */
	const bool failed = s->was_ready ? !is_deliberate(code) : code == 1;
	/* Another supervisor may do better, or its coordd has claimed the directory first. */
	const bool yields = failed && !killed && succession_candidate() > 0;

	read_link(s);
	close_link(s);
	s->period_ms = s->abort_ms = UINT64_MAX;
	if (code == 0) { /* a clean stop: nobody holds a lock any more */
		guard_close(&s->guard);
	}
	s->guard.alone = true;
	s->guard_ms = 0;
	(void)watch_holders(s); /* the loop asks again for the time */
	s->has_handed_over = s->has_handed_over || code == EXIT_HANDED_OVER;
	if (code == EXIT_HANDED_OVER || (s->replaced && !is_deliberate(code)) ||
		(yields && s->has_handed_over)) {
		if (!s->stopping && (s->has_handed_over || s->o->take_over)) {
			s->step = SUPERVISOR_STANDS_BY;
		} else {
			end(s, 0);
		}
	} else if (!s->stopping && (killed || (failed && !yields && s->guard.journal != NULL))) {
		start_again(s, status);
	} else {
		end(s, code == 128 + SIGTERM || code == 128 + HANDOVER_SIGNAL ? 0 : code);
	}
}

/* This process also inherits the children of a killed coordd, and in a container those of others.
 */
static void reap(struct supervisor *s)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (s->step == SUPERVISOR_RUNS && pid == s->child) {
			child_ended(s, status);
		}
	}
}

static void stop(struct supervisor *s)
{
	s->stopping = true;
	succession_withdraw();
	if (s->step == SUPERVISOR_RUNS) { /* kill(2) cannot fail for a child */
		(void)kill(s->child, succession_candidate() > 0 ? HANDOVER_SIGNAL : SIGTERM);
	} else if (s->step != SUPERVISOR_ENDS) {
		end(s, 0);
	}
}

/* --- other supervisors ------------------------------------------------------------------------ */

/* This process has the mount, and starts no coordd. If no other one does either, and this one ends,
 * the holders are signalled now. */
static void find_successor(struct supervisor *s)
{
	struct guard *g = &s->guard;
	pid_t candidate;

	if (g->journal == NULL || succession_is_named(g->journal, g->generation) ||
		guard_is_replaced(g)) {
		return;
	}
	candidate = succession_candidate();
	if (candidate > 0) {
		succession_name(g->journal, g->generation, candidate);
	} else if (s->step == SUPERVISOR_ENDS) {
		journal_head(g->journal)->gave_up = 1;
		s->guard_ms = 0;
	}
}

static bool may_start(const struct supervisor *s)
{
	return clock_boot_ms() >= s->started_ms + s->gap_ms;
}

static void take_back_if_due(struct supervisor *s)
{
	if (may_start(s) && succession_is_due(s->guard.journal != NULL ? s->guard.journal
								       : s->standby.journal)) {
		(void)snprintf(s->cause, sizeof s->cause, "the successor has ended");
		s->step = SUPERVISOR_STARTS;
	}
}

/* --- the loop --------------------------------------------------------------------------------- */

/* False: the process may end. */
static bool turn(struct supervisor *s)
{
	const uint64_t watchdog_ms = ready_watchdog_ms();
	const uint64_t begin_ms = clock_boot_ms();
	uint64_t until_ms;

	if (s->step == SUPERVISOR_STANDS_BY || s->step == SUPERVISOR_ENDS) {
		find_successor(s);
	}
	if (s->step == SUPERVISOR_STANDS_BY) {
		take_back_if_due(s);
	}
	if (s->step == SUPERVISOR_STARTS && may_start(s)) {
		start_child(s);
	}
	until_ms = MIN(watch_holders(s), s->period_ms);
	if (begin_ms >= s->abort_ms) { /* only now: the holders have their signals */
		s->abort_ms = s->replaced ? UINT64_MAX
					  : last_resort(s->child, s->guard.journal, &s->o->server,
						    begin_ms);
	}
	until_ms = MIN(until_ms, s->abort_ms);
	if (s->step == SUPERVISOR_ENDS && s->guard.journal == NULL &&
		!standby_is_needed(&s->standby)) {
		return false;
	}
	if (s->step == SUPERVISOR_STARTS) {
		until_ms = MIN(until_ms, s->started_ms + s->gap_ms);
	}
	if (watchdog_ms != 0) {
		ready_tell("WATCHDOG=1", false);
		until_ms = MIN(until_ms, clock_boot_ms() + watchdog_ms);
	}
	if (guard_wait(&s->wait, &s->guard, s->link, until_ms)) {
		stop(s);
	}
	read_link(s);
	reap(s);
	count_silence(s);
	return true;
}

int supervisor_main(const struct options *o)
{
	struct supervisor s = {
		.o = o,
		.program = realpath("/proc/self/exe", NULL),
		.wait = guard_wait_open(),
		.policy = sched_getscheduler(0),
		.guard = GUARD_NONE,
		.standby = {.dir = o->server.dir, .trace = o->server.trace, .warned = true},
		.link = -1,
		.period_ms = UINT64_MAX,
		.abort_ms = UINT64_MAX,
		.start_periods = START_PERIODS,
	};

	if (s.program == NULL) {
		log_last("--supervise needs /proc: mount it");
		return 1;
	}
	(void)sched_getparam(0, &s.priority); /* cannot fail */
	(void)prctl(PR_SET_CHILD_SUBREAPER,
		1); /* zombies would count against the limit for processes */
	guard_prepare();
	while (turn(&s)) {
	}
	standby_close(&s.standby);
	free(s.program);
	return s.status;
}
