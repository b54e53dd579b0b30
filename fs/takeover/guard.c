/*
 * guard.c - the process of the guard: see guard.h.
 *
 * The guard must not wait for a disk or for memory when coordd does. So its pages are locked in
 * memory when they are first used, and it uses all of them at its start, in a signal to itself.
 * It logs only before it ends.
 */
#include "fs/takeover/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <uthash.h>

#include "common/files.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/proc/task.h"
#include "fs/proc/timed_call.h"
#include "fs/takeover/signaller.h"
#include "fs/takeover/socket.h"

/* For a look that is blocked: the other holders must be signalled in time. Arbitrary. */
#define CALL_MS 10

/* --- signals ---------------------------------------------------------------------------------- */

static bool exists(const struct core_task *task)
{
	return task->pid != 0 && (kill((pid_t)task->pid, 0) == 0 || errno == EPERM);
}

/* Also touches the memory that signal_all() needs. */
static bool any_holder_runs(struct journal *j)
{
	bool any = false;

	for (uint32_t i = 0; i < journal_head(j)->n_holders; i++) {
		const struct journal_holder *h = &journal_holders(j)[i];

		if (h->held != 0) {
			signaller_prefault(h->holder.pid);
			signaller_prefault(h->opener.pid);
			any = any || exists(&h->holder) || exists(&h->opener);
		}
	}
	return any;
}

static bool is_locked_file(const struct journal_holder *h)
{
	return h->kind == JOURNAL_OPEN_FILE && (h->open.holds || h->open.made_name);
}

/* An open file may have outlived the process that locked it. */
static bool any_process_may_hold(struct journal *j)
{
	bool any = any_holder_runs(j);

	for (uint32_t i = 0; i < journal_head(j)->n_holders && !any; i++) {
		any = is_locked_file(&journal_holders(j)[i]);
	}
	return any;
}

/* Before any signal: a resumed session would keep locks by name whose makers have ended. */
static void lose_session(struct journal *j)
{
	__atomic_store_n(&journal_head(j)->lost, 1, __ATOMIC_SEQ_CST);
}

/* Only lists the processes, and looks into none. */
static struct sharers *begin_search(struct signaller *s, uint64_t due_ms)
{
	struct sharers *sharers = signaller_search(s, false);

	for (uint32_t i = 0; i < journal_head(s->journal)->n_holders; i++) {
		struct journal_holder *h = &journal_holders(s->journal)[i];

		if (is_locked_file(h)) {
			sharers_lose(sharers, h->open.id);
			h->signalled_ms = due_ms;
		}
	}
	return sharers;
}

static void signal_holder(struct signaller *s, struct journal_holder *h, uint64_t due_ms)
{
	if (h->held != 0 && h->signalled_ms != due_ms) {
		const bool sent = signaller_send(s, &h->holder) || signaller_send(s, &h->opener);

		h->signalled_ms = sent ? due_ms : 0;
	}
}

struct late_holder {
	uint32_t pid;
	UT_hash_handle hh;
};

static bool lacks_record(struct sharers *sharers, const struct journal_holder *h)
{
	return h->held != 0 && sharers_expect(sharers, h->inos);
}

/* If the journal had no room for a holder's open file, only the holder's descriptors show it. Such
 * holders come last, as they must be searched before their signal. */
static void signal_holders(struct signaller *s, struct sharers *sharers, uint64_t due_ms)
{
	struct journal_holder *all = journal_holders(s->journal);
	struct journal_holder *end = all + journal_head(s->journal)->n_holders;
	struct late_holder *late = NULL;

	for (const struct journal_holder *h = all; h < end; h++) {
		if (lacks_record(sharers, h)) {
			(void)TABLE_GET(late, pid, h->holder.pid); /* a set */
		}
	}
	for (struct journal_holder *h = all; h < end; h++) {
		if (TABLE_FIND(late, h->holder.pid) == NULL) {
			signal_holder(s, h, due_ms);
		}
	}
	for (const struct journal_holder *h = all; h < end && late != NULL; h++) {
		if (lacks_record(sharers, h)) {
			sharers_adopt(sharers, h->holder.pid);
			sharers_adopt(sharers, h->opener.pid);
		}
	}
	for (struct journal_holder *h = all; h < end && late != NULL; h++) {
		if (TABLE_FIND(late, h->holder.pid) != NULL) {
			signal_holder(s, h, due_ms);
		}
	}
	TABLE_FREE(late);
}

/* Returns the number of signals. The search comes last, as it takes longer than all holders. */
static size_t signal_all(struct journal *j)
{
	struct journal_head *head = journal_head(j);
	struct signaller s = {.signo = head->signo, .journal = j};
	const uint64_t due_ms = head->lease.guard_ms;
	const bool has_holders = any_holder_runs(j);
	struct sharers *sharers;
	uint32_t pid;

	if (has_holders) {
		lose_session(j);
	}
	sharers = begin_search(&s, due_ms);
	if (has_holders) {
		signal_holders(&s, sharers, due_ms);
	}
	while (signaller_next(&s, &pid)) {
		if (pid != 0) {
			lose_session(j);
			signaller_send_to(&s, pid);
		}
	}
	__atomic_store_n(&head->signalled_ms, due_ms, __ATOMIC_RELEASE);
	return signaller_end(&s);
}

bool guard_owes_signals(struct journal *j)
{
	const struct journal_head *head = journal_head(j);

	return head->signo != 0 && head->signalled_ms != head->lease.guard_ms &&
	       any_process_may_hold(j);
}

size_t guard_signal_now(struct journal *j)
{
	return guard_owes_signals(j) ? signal_all(j) : 0;
}

/* --- waiting ---------------------------------------------------------------------------------- */

enum guard_step guard_decide(const struct journal_head *head, uint64_t now_ms, bool alone, bool any,
	uint64_t *ret_until_ms)
{
	uint64_t due_ms = __atomic_load_n(&head->lease.guard_ms, __ATOMIC_ACQUIRE);
	bool over = now_ms >= due_ms || (alone && (head->gave_up != 0 || head->lost != 0));

	if (over && any && head->signalled_ms != due_ms) {
		return GUARD_SIGNAL;
	}
	if (over && alone) {
		return GUARD_END;
	}
	*ret_until_ms = over    ? now_ms + GUARD_POLL_MS
			: alone ? MIN(due_ms, now_ms + GUARD_POLL_MS)
				: due_ms;
	return GUARD_SLEEP;
}

bool guard_is_replaced(const struct guard *g)
{
	return __atomic_load_n(&journal_head(g->journal)->generation, __ATOMIC_ACQUIRE) >
	       g->generation;
}

bool guard_turn(struct guard *g, uint64_t *ret_until_ms)
{
	const struct journal_head *head = journal_head(g->journal);

	while (!guard_is_replaced(g)) {
		bool any = any_process_may_hold(g->journal) &&
			   (g->mount >= 0 || !task_lives(&head->guard));

		switch (guard_decide(head, clock_boot_ms(), g->alone, any, ret_until_ms)) {
		case GUARD_SLEEP:
			return true;
		case GUARD_SIGNAL:
			g->n_signals = signal_all(g->journal);
			break;
		case GUARD_END:
			return false;
		}
	}
	g->n_signals = 0;
	return false;
}

struct guard_wait guard_wait_open(void)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGCHLD, SIGPIPE, SIGQUIT, SIGUSR2};
	struct guard_wait w;
	struct sigaction hangup;
	sigset_t set;

	(void)sigemptyset(&set); /* none of these can fail */
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		(void)sigaddset(&set, signals[i]);
	}
	if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) { /* nohup(1) */
		(void)sigaddset(&set, SIGHUP);
	}
	(void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, exit statuses are lost */
	(void)sigprocmask(SIG_BLOCK, &set, NULL);
	w.timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	w.signals = w.timer < 0 ? -1 : signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	if (w.signals < 0) {
		(void)fprintf(stderr,
			"coordd: the guard cannot wait for signals (%m): raise the limit for open "
			"files\n");
		_exit(1);
	}
	return w;
}

static bool is_asked_to_stop(int signals)
{
	struct signalfd_siginfo got;
	bool stop = false;

	while (read(signals, &got, sizeof(got)) == sizeof(got)) {
		stop = stop || got.ssi_signo == SIGTERM || got.ssi_signo == SIGINT ||
		       got.ssi_signo == SIGHUP;
	}
	return stop;
}

/* CLOCK_BOOTTIME goes on while the machine sleeps. */
bool guard_wait(const struct guard_wait *w, struct guard *g, int fd, uint64_t until_ms)
{
	const struct itimerspec at = {.it_value = {.tv_sec = (time_t)(until_ms / 1000),
					      .tv_nsec = (long)(until_ms % 1000 * 1000000)}};
	struct pollfd p[] = {{.fd = g != NULL ? g->listener : -1, .events = POLLIN},
		{.fd = w->signals, .events = POLLIN},
		{.fd = until_ms != UINT64_MAX ? w->timer : -1, .events = POLLIN},
		{.fd = fd, .events = POLLIN}};

	(void)timerfd_settime(w->timer, TFD_TIMER_ABSTIME, &at, NULL); /* cannot fail */
	(void)poll(p, ARRAY_SIZE(p), -1); /* the caller looks at everything again */
	if (g != NULL && p[0].revents != 0) {
		guard_socket_serve(
			g->listener, &(struct guard_fds){g->mount, journal_fd(g->journal)});
	}
	return p[1].revents != 0 && is_asked_to_stop(w->signals);
}

/* --- start and end ---------------------------------------------------------------------------- */

/* Takes the way of a real signal once, so that code and memory are there. */
static void rehearse(void)
{
	struct signaller s = {.signo = SIGCONT}; /* has no effect on a process that runs */
	struct sharers *sharers = signaller_search(&s, false);
	struct core_task self;
	uint32_t pid;

	task_of((uint32_t)getpid(), &self);
	sharers_add(sharers, &(struct open_file){.id = 1}, (const uint64_t[2]){1, 0});
	sharers_lose(sharers, 1);
	(void)signaller_send(&s, &self); /* none of these results matter */
	sharers_adopt(sharers, self.pid);
	(void)signaller_next(&s, &pid);
	(void)signaller_end(&s);
}

static int by_number(const void *a, const void *b)
{
	return *(const int *)a - *(const int *)b;
}

/* coordd may have files that stay open. `kept` may contain -1. */
static void close_others(int *kept, size_t n)
{
	int from = STDERR_FILENO + 1;

	qsort(kept, n, sizeof(*kept), by_number);
	for (size_t i = 0; i < n; i++) {
		if (kept[i] > from) {
			(void)close_range((unsigned)from, (unsigned)kept[i] - 1, 0);
		}
		from = MAX(from, kept[i] + 1);
	}
	(void)close_range((unsigned)from, ~0u, 0);
}

static struct rlimit limit_of(int resource)
{
	struct rlimit limit;

	(void)getrlimit(resource, &limit); /* cannot fail */
	return limit;
}

/* With MCL_FUTURE, a mapping beyond the limit fails, such as that of the journal. So this is done
 * only if no limit binds. A finite one is set to 0 for the attempt, which only CAP_IPC_LOCK passes.
 * Otherwise the guard works as long as the machine has enough memory. */
static void lock_memory(void)
{
	const struct rlimit limit = limit_of(RLIMIT_MEMLOCK);
	int rc;

	if (limit.rlim_cur != RLIM_INFINITY) { /* a soft limit can be lowered and put back */
		(void)setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){0, limit.rlim_max});
	}
	rc = mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT);
	(void)setrlimit(RLIMIT_MEMLOCK, &limit);
	if (rc < 0) {
		(void)mlockall(MCL_CURRENT | MCL_ONFAULT); /* the code, if it fits */
	}
}

void guard_prepare(void)
{
	(void)prctl(PR_SET_NAME, GUARD_NAME); /* cannot fail */
	/* The kernel kills a real-time process at this limit, as while it signals many holders. */
	if (limit_of(RLIMIT_RTTIME).rlim_cur == RLIM_INFINITY) {
		/* Fails for ordinary users: a busy machine may then delay the guard. */
		(void)sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = 1});
	}
	lock_memory();
	timed_call_limit(CALL_MS, TIMED_CALL_LEFT_MAX);
	rehearse();
}

void guard_close(struct guard *g)
{
	close_if_open(g->listener);
	close_if_open(g->mount);
	journal_close(g->journal);
	*g = GUARD_NONE;
}

static void log_line(void *dir, enum trace_level level, const char *event, const char *kv)
{
	(void)fprintf(stderr, GUARD_NAME ": %s: %s %s\n", (const char *)dir, event, kv);
}

void guard_end_watch(struct guard *g, const char *dir)
{
	const struct tracer trace = {log_line, (void *)(uintptr_t)dir, TRACE_WARN};
	const int32_t signo = journal_head(g->journal)->signo;
	const size_t n_signals = g->n_signals;

	close_if_open(g->mount); /* first: the log may block */
	g->mount = -1;
	signaller_log_misses(g->journal, &trace);
	guard_close(g);
	if (n_signals > 0) {
		(void)fprintf(stderr,
			GUARD_NAME
			": %s: coordd has ended, and its session is lost: signal=%" PRId32
			" holders=%zu\n",
			dir, signo, n_signals);
	}
}

/* coordd sends nothing on its socket, so that is readable only when coordd has ended. */
static bool has_ended(int coordd)
{
	return coordd < 0 || poll(&(struct pollfd){.fd = coordd, .events = POLLIN}, 1, 0) > 0;
}

/* A signal to the node's processes is for coordd, which may have to signal holders then. So this
 * process goes on. */
static int run(struct guard *g, int coordd, const char *dir)
{
	struct guard_wait wait;
	uint64_t until_ms;

	close_others((int[]){coordd, g->mount, journal_fd(g->journal), g->listener}, 4);
	wait = guard_wait_open();
	(void)!chdir("/"); /* fails only where there is no root */
	guard_prepare();
	for (g->alone = has_ended(coordd); guard_turn(g, &until_ms); g->alone = has_ended(coordd)) {
		(void)guard_wait(&wait, g, g->alone ? -1 : coordd, until_ms);
	}
	guard_end_watch(g, dir);
	return 0;
}

int guard_main(int argc, char **argv)
{
	struct guard g = GUARD_NONE;

	if (argc != GUARD_ARGS || journal_open(atoi(argv[GUARD_ARG_JOURNAL]), &g.journal) < 0) {
		(void)fprintf(stderr, GUARD_NAME ": only coordd can start this program\n");
		return 1;
	}
	g.generation = (uint32_t)atoi(argv[GUARD_ARG_GENERATION]);
	g.listener = atoi(argv[GUARD_ARG_LISTENER]);
	g.mount = atoi(argv[GUARD_ARG_MOUNT]);
	return run(&g, atoi(argv[GUARD_ARG_COORDD]), argv[GUARD_ARG_DIR]);
}

int guard_stand_by(struct journal *j, const char *dir)
{
	struct guard g = GUARD_NONE;
	struct flock one = {.l_type = F_WRLCK, .l_start = journal_head(j)->generation, .l_len = 1};

	g.journal = j;
	g.generation = (uint32_t)one.l_start;
	/* A unit runs this after each failed start, and one for each generation is enough. */
	if (fcntl(journal_fd(j), F_OFD_SETLK, &one) < 0 && errno == EAGAIN) {
		guard_close(&g);
		return 0;
	}
	return run(&g, -1, dir);
}
