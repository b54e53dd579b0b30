/*
 * guard.c - the process of the guard: see guard.h.
 *
 * The guard must not wait for a disk or for memory when coordd does. So its pages are locked in
 * memory when they are first used, and it uses all of them at its start, in a signal to itself.
 * It writes one line, before it ends.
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
#include "fs/proc/proc.h"
#include "fs/proc/task.h"
#include "fs/proc/timed_call.h"
#include "fs/takeover/signaller.h"
#include "fs/takeover/socket.h"

/* Limits for timed_call(). Each holder in an execve(2) may cost a thread, and the others must be
 * signalled in time. Arbitrary. */
#define CALL_MS 10
#define CALLS_LEFT_MAX 1024
/* The guard polls the journal so often for what nobody announces: a new lease, or a new guard. Less
 * than the shortest lease lasts. Arbitrary. */
#define POLL_MS 200

struct guard {
	struct journal *journal;
	uint32_t generation;
	int coordd;   /* -1: coordd has ended */
	int listener; /* -1: none */
	int mount;    /* -1: this guard stands by */
};

static struct journal_head *give_up_in; /* for on_give_up() */

/* --- signals ---------------------------------------------------------------------------------- */

/* Listing the descendants of a parent takes long, and must come before its signal. So from
 * `until_ms` on, parents are left for the next pass. */
static void signal_pass(struct journal *j, struct signaller *s, uint64_t due_ms, uint64_t until_ms)
{
	for (uint32_t i = 0; i < journal_head(j)->n_holders; i++) {
		struct journal_holder *h = &journal_holders(j)[i];
		const struct core_task *tasks[] = {&h->holder, &h->opener};

		for (size_t k = 0; k < 2 && h->held != 0 && h->signalled_ms != due_ms; k++) {
			uint32_t pid = tasks[k]->pid;

			if (!signaller_has_sent(pid) && clock_boot_ms() >= until_ms &&
				proc_has_children(pid, pid)) {
				break;
			}
			h->signalled_ms = signaller_send(s, tasks[k], false) ? due_ms : 0;
		}
	}
}

/* Returns the number of signals. Descendants come last, as each takes longer than a holder. */
static size_t signal_all(struct journal *j)
{
	struct journal_head *head = journal_head(j);
	struct signaller s = {.signo = head->signo};
	uint64_t due_ms = head->lease.guard_ms;

	/* First: a resumed session would keep locks by name whose makers have ended. */
	__atomic_store_n(&head->lost, 1, __ATOMIC_SEQ_CST);
	for (uint32_t i = 0; i < head->n_holders; i++) {
		if (journal_holders(j)[i].held != 0) {
			signaller_expect(&s, journal_holders(j)[i].inos);
		}
	}
	signal_pass(j, &s, due_ms, clock_boot_ms() + head->listing_ms);
	signal_pass(j, &s, due_ms, UINT64_MAX);
	while (signaller_next(&s)) {
	}
	__atomic_store_n(&head->signalled_ms, due_ms, __ATOMIC_RELEASE);
	return signaller_end(&s);
}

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

void guard_signal_now(struct journal *j)
{
	const struct journal_head *head = journal_head(j);

	if (head->signo != 0 && head->signalled_ms != head->lease.guard_ms && any_holder_runs(j)) {
		(void)signal_all(j); /* the number is for the guard's last line */
	}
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
	*ret_until_ms = over ? now_ms + POLL_MS : alone ? MIN(due_ms, now_ms + POLL_MS) : due_ms;
	return GUARD_SLEEP;
}

/* Waits until `until_ms` of CLOCK_BOOTTIME, which goes on while the machine sleeps, or until coordd
 * ends, or until the next coordd asks for the descriptors. */
static void sleep_until(struct guard *g, int timer, uint64_t until_ms)
{
	const struct itimerspec at = {.it_value = {.tv_sec = (time_t)(until_ms / 1000),
					      .tv_nsec = (long)(until_ms % 1000 * 1000000)}};
	struct pollfd p[] = {{.fd = timer, .events = POLLIN}, {.fd = g->coordd},
		{.fd = g->listener, .events = POLLIN}};

	(void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &at, NULL); /* cannot fail */
	if (poll(p, ARRAY_SIZE(p), -1) > 0 && p[1].revents != 0) {
		g->coordd = -1;
	}
	if (p[2].revents != 0) {
		guard_socket_serve(
			g->listener, &(struct guard_fds){g->mount, journal_fd(g->journal)});
	}
}

/* Returns the number of signals for the last loss. */
static size_t watch(struct guard *g)
{
	const struct journal_head *head = journal_head(g->journal);
	int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	size_t n_signals = 0;
	uint64_t until_ms;

	while (__atomic_load_n(&head->generation, __ATOMIC_ACQUIRE) <= g->generation) {
		bool any =
			any_holder_runs(g->journal) && (g->mount >= 0 || !task_lives(&head->guard));

		switch (guard_decide(head, clock_boot_ms(), g->coordd < 0, any, &until_ms)) {
		case GUARD_SLEEP:
			sleep_until(g, timer, until_ms);
			break;
		case GUARD_SIGNAL:
			n_signals = signal_all(g->journal);
			break;
		case GUARD_END:
			return n_signals;
		}
	}
	return 0;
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
static void rehearse(void)
{
	struct signaller s = {.signo = SIGCONT}; /* has no effect on a process that runs */
	struct core_task self;

	task_of((uint32_t)getpid(), &self);
	signaller_expect(&s, (const uint64_t[2]){1, 0});
	(void)signaller_send(&s, &self, false); /* none of these results matter */
	(void)signaller_next(&s);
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

static void on_give_up(int signo)
{
	give_up_in->gave_up = 1;
}

static int run(struct guard *g, const char *dir)
{
	size_t n_signals;

	close_others((int[]){g->coordd, g->mount, journal_fd(g->journal), g->listener}, 4);
	ignore_signals();
	give_up_in = journal_head(g->journal);
	(void)signal(GUARD_GIVES_UP, on_give_up);
	(void)prctl(PR_SET_NAME, GUARD_NAME); /* cannot fail */
	(void)chdir("/");                     /* fails only where there is no root */
	/* Fails for ordinary users: a busy machine may then delay the guard. */
	(void)sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = 1});
	/* Ordinary users may lock little memory: the guard then works as long as there is enough.
	 */
	(void)mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT);
	timed_call_limit(CALL_MS, CALLS_LEFT_MAX);
	rehearse();
	n_signals = watch(g);
	if (n_signals > 0) {
		(void)fprintf(stderr,
			GUARD_NAME
			": %s: coordd has ended, and its session is lost: signal=%" PRId32
			" holders=%zu\n",
			dir, journal_head(g->journal)->signo, n_signals);
	}
	journal_close(g->journal);
	return 0;
}

int guard_main(int argc, char **argv)
{
	struct guard g;

	if (argc != GUARD_ARGS || journal_open(atoi(argv[GUARD_ARG_JOURNAL]), &g.journal) < 0) {
		(void)fprintf(stderr, GUARD_NAME ": only coordd can start this program\n");
		return 1;
	}
	g.generation = (uint32_t)atoi(argv[GUARD_ARG_GENERATION]);
	g.coordd = atoi(argv[GUARD_ARG_COORDD]);
	g.listener = atoi(argv[GUARD_ARG_LISTENER]);
	g.mount = atoi(argv[GUARD_ARG_MOUNT]);
	return run(&g, argv[GUARD_ARG_DIR]);
}

int guard_stand_by(struct journal *j, const char *dir)
{
	return run(&(struct guard){j, journal_head(j)->generation, -1, -1, -1}, dir);
}
