/*
 * guard.c - see guard.h.
 *
 * The guard must not wait for a disk or for memory when coordd does. So its pages are locked in
 * memory when they are first used, and it uses all of them at its start, in a signal to itself.
 * It writes one line, before it ends. Another thread marks the session as lost in the data
 * directory.
 */
#include "fs/takeover/guard.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "coordfs/clock.h"
#include "coordfs/util.h"
#include "fs/takeover/socket.h"
#include "fs/takeover/holders.h"
#include "fs/proc/descendants.h"
#include "fs/proc/proc.h"
#include "fs/proc/task.h"
#include "fs/proc/timed_call.h"

#define PIDS_MAX 4194304u /* PID_MAX_LIMIT of the kernel */
/* Limits for timed_call(). Each holder in an execve(2) may cost a thread, and the others must be
 * signalled in time. Arbitrary. */
#define LOOK_MS 10
#define LEFT_MAX 1024

struct guard {
	struct guard_shared *shared;
	struct descendants descendants;
	uint64_t told_ms;       /* as for guard_decide() */
	uint64_t list_until_ms; /* clock_boot_ms() */
	uint32_t n_losses;
	size_t n_signals; /* of the last loss */
	bool postponed;   /* parents are still to be signalled */
	bool alone;       /* coordd has ended */
	void (*lost)(void *dir);
	const char *dir;
	int listener; /* -1: none */
	struct guard_fds fds;
};

/* By pid: the last loss for which a process was signalled, counted from 1, and the start of that
 * process. The system gives memory only for the pids in use. */
static uint32_t told[PIDS_MAX];
static uint32_t told_start[PIDS_MAX];

/* --- signals ---------------------------------------------------------------------------------- */

static bool is_told(const struct guard *g, uint32_t pid)
{
	return told[pid % PIDS_MAX] == g->n_losses;
}

static void note_told(const struct guard *g, uint32_t pid)
{
	told[pid % PIDS_MAX] = g->n_losses;
}

/* Its descendants take long to note. They must be noted before its signal, as nobody finds them
 * later. */
static bool is_parent(const struct core_task *task)
{
	return proc_has_children(task->pid, task->pid);
}

/* False: the process has ended or cannot be signalled, or that is unsure. `last`: nothing can be
 * postponed. */
static bool tell(struct guard *g, const struct core_task *task, bool last)
{
	bool sure;

	if (is_told(g, task->pid)) { /* or another process, if this one has ended */
		return told_start[task->pid % PIDS_MAX] == (uint32_t)task->start;
	}
	if (!last && clock_boot_ms() >= g->list_until_ms && is_parent(task)) {
		g->postponed = true;
		return true;
	}
	descendants_list(&g->descendants, task->pid, false);
	if (!task_signal(task, g->shared->signo, &sure)) {
		return false;
	}
	note_told(g, task->pid);
	told_start[task->pid % PIDS_MAX] = (uint32_t)task->start;
	g->n_signals++;
	return sure;
}

static void tell_holders(struct guard *g, uint64_t due_ms, bool last)
{
	for (uint32_t i = 0; i < g->shared->n_slots; i++) {
		struct guard_slot *slot = &g->shared->slots[i];

		if (slot->held != 0) {
			bool any = tell(g, &slot->holder, last) || tell(g, &slot->opener, last);

			slot->told_ms = any ? due_ms : 0;
		}
	}
}

static void tell_heirs(struct guard *g)
{
	uint32_t pid;

	while ((pid = descendants_next(&g->descendants)) != 0) {
		if (!is_told(g, pid)) {
			(void)proc_signal(pid, g->shared->signo); /* it may have just ended */
			note_told(g, pid);
		}
	}
}

/* The descendants come last, as each of them takes longer than a holder. */
static void tell_all(struct guard *g)
{
	struct guard_shared *s = g->shared;
	uint64_t due_ms = s->due_ms;
	void *dir = xstrdup(g->dir);

	if (timed_call(g->lost, &dir)) {
		free(dir);
	} /* otherwise the disk hangs, and the call goes on */
	for (uint32_t i = 0; i < s->n_slots; i++) {
		for (size_t k = 0; k < ARRAY_SIZE(s->slots[i].inos); k++) {
			if (s->slots[i].held != 0 && s->slots[i].inos[k] != 0) {
				descendants_expect(&g->descendants, s->slots[i].inos[k]);
			}
		}
	}
	g->list_until_ms = clock_boot_ms() + s->listing_ms;
	g->n_losses++;
	g->n_signals = 0;
	g->postponed = false;
	tell_holders(g, due_ms, false);
	if (g->postponed) {
		tell_holders(g, due_ms, true);
	}
	tell_heirs(g);
	descendants_fini(&g->descendants);
	g->told_ms = due_ms;
	__atomic_store_n(&s->told_ms, due_ms, __ATOMIC_RELEASE);
}

/* --- waiting ---------------------------------------------------------------------------------- */

static bool exists(const struct core_task *task)
{
	return task->pid != 0 && (kill((pid_t)task->pid, 0) == 0 || errno == EPERM);
}

/* Does anybody hold a lock? Also brings the memory that tell_all() needs. */
static bool look(struct guard *g)
{
	bool any = false;

	for (uint32_t i = 0; i < g->shared->n_slots; i++) {
		const struct guard_slot *slot = &g->shared->slots[i];

		if (slot->held != 0) {
			told[slot->holder.pid % PIDS_MAX] = 0;
			told[slot->opener.pid % PIDS_MAX] = 0;
			told_start[slot->holder.pid % PIDS_MAX] = 0;
			told_start[slot->opener.pid % PIDS_MAX] = 0;
			any = any || !g->alone || exists(&slot->holder) || exists(&slot->opener);
		}
	}
	return any;
}

/* Waits until `until_ms` of CLOCK_BOOTTIME, which goes on while the machine sleeps, or until coordd
 * ends, or until the next coordd asks for the descriptors. */
static void sleep_until(struct guard *g, int timer, int coordd, uint64_t until_ms)
{
	const struct itimerspec at = {.it_value = {.tv_sec = (time_t)(until_ms / 1000),
					      .tv_nsec = (long)(until_ms % 1000 * 1000000)}};
	struct pollfd p[] = {{.fd = timer, .events = POLLIN}, {.fd = g->alone ? -1 : coordd},
		{.fd = g->listener, .events = POLLIN}};

	(void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &at, NULL); /* cannot fail */
	if (poll(p, ARRAY_SIZE(p), -1) > 0) {
		g->alone = g->alone || p[1].revents != 0;
	}
	if (p[2].revents != 0) {
		guard_socket_serve(g->listener, &g->fds);
	}
}

static struct guard_shared *shared; /* for on_give_up() */

static void on_give_up(int signo)
{
	shared->gave_up = 1;
}

static void watch(struct guard *g, int coordd)
{
	int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	uint64_t until_ms;

	for (;;) {
		bool any = look(g);

		switch (guard_decide(
			g->shared, clock_boot_ms(), g->told_ms, g->alone, any, &until_ms)) {
		case GUARD_SLEEP:
			sleep_until(g, timer, coordd, until_ms);
			break;
		case GUARD_TELL:
			tell_all(g);
			break;
		case GUARD_END:
			return;
		}
	}
}

/* --- start ------------------------------------------------------------------------------------ */

/* A signal to the node's processes is for coordd, which may have to tell holders then. */
static void ignore_signals(void)
{
	static const int signals[] = {SIGHUP, SIGINT, SIGTERM, SIGPIPE, SIGQUIT};

	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		(void)signal(signals[i], SIG_IGN);
	}
}

/* Takes the way of a real signal once, so that code and memory are there. */
static void rehearse(struct guard *g)
{
	struct core_task self;

	task_of((uint32_t)getpid(), &self);
	descendants_expect(&g->descendants, 1);
	descendants_list(&g->descendants, self.pid, false);
	(void)descendants_next(&g->descendants);
	(void)task_signal(&self, SIGCONT, NULL); /* has no effect on a process that runs */
	descendants_fini(&g->descendants);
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

int guard_main(int argc, char **argv, void (*lost)(void *dir))
{
	struct guard g = {.told_ms = GUARD_TOLD_NONE, .lost = lost};
	int table = argc >= 4 ? atoi(argv[2]) : -1;
	int coordd = argc >= 4 ? atoi(argv[3]) : -1;

	g.shared = mmap(NULL, sizeof(*g.shared), PROT_READ | PROT_WRITE, MAP_SHARED, table, 0);
	if (g.shared == MAP_FAILED || coordd < 3) {
		(void)fprintf(stderr, GUARD_NAME ": only coordd can start this program\n");
		return 1;
	}
	g.dir = argv[1];
	g.fds = (struct guard_fds){argc == 6 ? atoi(argv[4]) : -1, argc == 6 ? atoi(argv[5]) : -1};
	g.listener = g.shared->listener != 0 ? g.shared->listener : -1;
	close_others((int[]){coordd, g.fds.mount, g.fds.journal, g.listener}, 4);
	if (g.listener < 0 && g.fds.mount >= 0) {
		/* The next coordd, which is no parent of this process, copies the descriptors. */
		(void)prctl(
			PR_SET_PTRACER, PR_SET_PTRACER_ANY); /* fails where nothing forbids that */
	}
	ignore_signals();
	shared = g.shared;
	(void)signal(GUARD_GIVES_UP, on_give_up);
	(void)prctl(PR_SET_NAME, GUARD_NAME); /* cannot fail */
	(void)chdir("/");                     /* fails only where there is no root */
	/* Fails for ordinary users: a busy machine may then delay the guard. */
	(void)sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = 1});
	/* Ordinary users may lock little memory: the guard then works as long as there is enough.
	 */
	(void)mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT);
	timed_call_limit(LOOK_MS, LEFT_MAX);
	rehearse(&g);
	watch(&g, coordd);
	if (g.n_signals > 0) {
		(void)fprintf(stderr,
			GUARD_NAME
			": %s: coordd has ended, and its session is lost: signal=%" PRId32
			" holders=%zu\n",
			argv[1], g.shared->signo, g.n_signals);
	}
	return 0;
}
