/*
 * exits.c - watches processes by their pidfds, and finds their exit status in the best source.
 */
#include "fs/proc/exits.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>

#include "common/files.h"
#include "include/coordfs/check.h"
#include "include/coordfs/util.h"
#include "fs/proc/connector.h"
#include "fs/proc/proc.h"

#define BUCKETS 256 /* for some thousand watches */

struct exits {
	enum exits_source source;
	int connector;   /* owned; -1 unless the source is EXITS_CONNECTOR */
	bool subscribed; /* only while there are watches, or until the next event after that */
	size_t n_watches;
	struct exit_watch *watches[BUCKETS]; /* utlists, by pid */
};

/* --- the pidfd ------------------------------------------------------------------------------ */

/* From linux/pidfd.h, since 6.13, with the exit status since 6.15: newer than the headers we build
 * with. */
struct pidfd_info {
	uint64_t mask;
	uint64_t cgroupid;
	uint32_t ids[11];
	int32_t exit_code;
};

#define PIDFD_INFO_EXIT (UINT64_C(1) << 3)
#define PIDFD_GET_INFO _IOWR(0xff, 11, struct pidfd_info)

/* TASK_GOES_ON: the process has not been reaped, or the kernel is too old. */
static enum task_end end_in_pidfd(int pidfd)
{
	struct pidfd_info info = {.mask = PIDFD_INFO_EXIT};

	if (ioctl(pidfd, PIDFD_GET_INFO, &info) < 0 || (info.mask & PIDFD_INFO_EXIT) == 0) {
		return TASK_GOES_ON;
	}
	return proc_end_of_status((unsigned long)info.exit_code);
}

static int exit_at_once(void *arg)
{
	return 0;
}

/* Tries it with a child, as distributions add features to old kernels. The child shares our
 * memory, which may be too large to copy quickly, and has no signal handlers of ours. */
static bool pidfd_keeps_status(void)
{
	_Alignas(16) char stack[16384];
	sigset_t all, before;
	CLEANUP(closep) int pidfd = -1;
	pid_t pid;
	bool keeps;

	(void)sigfillset(&all); /* these cannot fail */
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	pid = clone(exit_at_once, stack + sizeof(stack), CLONE_VM | CLONE_VFORK | CLONE_PIDFD, NULL,
		&pidfd);
	keeps = pid > 0 && waitpid(pid, NULL, __WALL) == pid && end_in_pidfd(pidfd) != TASK_GOES_ON;
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	return keeps;
}

/* --- the connector -------------------------------------------------------------------------- */

/* When a process ends, each of its threads ends with the status of the process. A thread that ends
 * alone has the status 0. */
static void note_exit(struct exit_watch *w, const struct connector_exit *event)
{
	if (event->status != 0) {
		w->reported = proc_end_of_status(event->status);
	} else if (event->tid == w->last_tid && w->reported == TASK_GOES_ON) {
		w->reported = TASK_SUCCEEDS;
	}
}

static void read_events(struct exits *e)
{
	struct connector_exit event;
	struct exit_watch *w;

	while (connector_read(e->connector, &event)) {
		DL_FOREACH (e->watches[event.pid % BUCKETS], w) {
			if (w->pid == event.pid) {
				note_exit(w, &event);
			}
		}
	}
}

void exits_read(struct exits *e)
{
	read_events(e);
	if (e->subscribed && e->n_watches == 0) {
		connector_unsubscribe(e->connector);
		e->subscribed = false;
	}
}

#define PF_IO_WORKER 0x10 /* from include/linux/sched.h */

/* The threads of an io_uring always end with the status 0. True also if that is unknown. */
static bool may_be_io_thread(uint32_t tid)
{
	struct proc_stat st;

	return !proc_read_stat(tid, &st) || (st.flags & PF_IO_WORKER) != 0;
}

/* Call this before the watch is in its bucket: waiting events may be those of an earlier process
 * with the same pid. */
static void expect_events(struct exit_watch *w, uint32_t tid)
{
	struct exits *e = w->exits;

	read_events(e);
	e->subscribed = e->subscribed || connector_subscribe(e->connector);
	w->gets_events = e->subscribed;
	w->last_tid =
		tid != w->pid && proc_state(w->pid) == 'Z' && !may_be_io_thread(tid) ? tid : w->pid;
}

/* --- /proc ---------------------------------------------------------------------------------- */

/* TASK_GOES_ON: the process has not begun to exit, or has been reaped. */
static enum task_end end_in_proc(const struct exit_watch *w)
{
	enum task_end end = TASK_GOES_ON;

	if (!proc_read_end(w->pid, &end)) {
		/* The process is in an execve(2), or this machine is busy. */
		return proc_has_ended(w->pidfd) ? TASK_ENDS : TASK_GOES_ON;
	}
	/* Once the process is reaped, /proc may show another one under its pid. */
	if (syscall(SYS_pidfd_send_signal, w->pidfd, 0, NULL, 0) < 0 && errno == ESRCH) {
		return TASK_GOES_ON;
	}
	return end;
}

/* --- watches -------------------------------------------------------------------------------- */

struct exits *exits_new(enum exits_source best)
{
	struct exits *e = xcalloc(1, sizeof(*e));

	e->connector = -1;
	if (best == EXITS_PIDFD && pidfd_keeps_status()) {
		e->source = EXITS_PIDFD;
		return e;
	}
	if (best != EXITS_ZOMBIES) {
		e->connector = connector_open();
	}
	e->source = e->connector >= 0 ? EXITS_CONNECTOR : EXITS_ZOMBIES;
	return e;
}

void exits_free(struct exits *e)
{
	if (e == NULL) {
		return;
	}
	ASSERT(e->n_watches == 0);
	if (e->connector >= 0) {
		exits_read(e);             /* unsubscribes */
		(void)close(e->connector); /* nothing was to be kept */
	}
	free(e);
}

enum exits_source exits_source(const struct exits *e)
{
	return e->source;
}

int exits_fd(const struct exits *e)
{
	return e->connector;
}

struct exit_watch *exit_watch_new(struct exits *e, uint32_t tid)
{
	uint32_t pid = tid == 0 ? 0 : task_process(tid);
	int pidfd = pid == 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
	struct exit_watch *w;

	if (pidfd < 0) {
		return NULL;
	}
	w = xcalloc(1, sizeof(*w));
	*w = (struct exit_watch){.exits = e, .pid = pid, .pidfd = pidfd, .reported = TASK_GOES_ON};
	if (e->source == EXITS_CONNECTOR) {
		expect_events(w, tid);
	}
	DL_APPEND(e->watches[pid % BUCKETS], w);
	e->n_watches++;
	return w;
}

void exit_watch_free(struct exit_watch *w)
{
	if (w == NULL) {
		return;
	}
	DL_DELETE(w->exits->watches[w->pid % BUCKETS], w);
	w->exits->n_watches--;
	(void)close(w->pidfd); /* only a pidfd */
	free(w);
}

/* TASK_GOES_ON: the source does not have the status yet, or never will. */
static enum task_end end_in_source(struct exit_watch *w)
{
	if (w->gets_events) {
		read_events(w->exits);
		return w->reported;
	}
	return w->exits->source == EXITS_PIDFD ? end_in_pidfd(w->pidfd) : TASK_GOES_ON;
}

bool exit_watch_end(struct exit_watch *w, enum task_end *ret_end)
{
	enum task_end end;

	if (!proc_has_ended(w->pidfd)) {
		/* An exit can take long, as it closes files. But the status 0 may be that of the
		 * first thread alone. */
		*ret_end = end_in_proc(w);
		*ret_end = *ret_end == TASK_SUCCEEDS ? TASK_GOES_ON : *ret_end;
		if (!proc_has_ended(w->pidfd)) {
			return true;
		}
	}
	end = end_in_source(w);
	end = end != TASK_GOES_ON ? end : end_in_proc(w);
	end = end != TASK_GOES_ON ? end : end_in_source(w); /* it may have been reaped just now */
	*ret_end = end != TASK_GOES_ON ? end : TASK_ENDS;
	return end != TASK_GOES_ON || w->gets_events || w->exits->source == EXITS_PIDFD;
}
