/*
 * task.c - identifies processes, follows their parents, and signals them: see task.h.
 *
 * The functions look_...() run in the inspector (timed_call.h), so that several files cost one
 * call.
 */
#include "fs/proc/task.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/format.h"
#include "common/guesses.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

/* The file of one thread: /proc/ID/stat adds up all threads, which for ten thousand takes 1 ms.
 * `id` is any thread of the same process. */
static bool read_stat_beside(uint32_t id, uint32_t tid, struct proc_stat *ret_stat)
{
	char text[1024]; /* 52 numbers and a short name */

	return proc_read(id, FORMAT(32, "task/%" PRIu32 "/stat", tid), text, sizeof(text)) > 0 &&
	       proc_stat_parse(text, ret_stat);
}

bool proc_read_stat(uint32_t id, struct proc_stat *ret_stat)
{
	return read_stat_beside(id, id, ret_stat);
}

bool task_has_children(uint32_t tid)
{
	char text[16];

	return proc_read(tid, FORMAT(32, "task/%" PRIu32 "/children", tid), text, sizeof(text)) > 0;
}

static const char *field_in(const char *status, const char *field)
{
	const char *line = strstr(status, field);

	return line == NULL ? NULL : line + strlen(field);
}

/* For the fields up to "Groups:". */
static const char *status_field(uint32_t id, const char *field, char *buf, size_t size)
{
	return proc_read(id, "status", buf, size) > 0 ? field_in(buf, field) : NULL;
}

bool task_is_privileged(uint32_t tid)
{
	char text[PROC_STATUS_BYTES];
	const char *set = proc_read_status(tid, text) > 0 ? field_in(text, "\nCapEff:\t") : NULL;

	return set == NULL || strtoull(set, NULL, 16) != 0;
}

char proc_state(uint32_t tid)
{
	char text[256];
	const char *state = status_field(tid, "\nState:\t", text, sizeof(text));

	return (char)(state != NULL ? *state : 0);
}

/* A thread releases its memory before its files. */
static bool has_memory(uint32_t tid)
{
	char text[16];

	return proc_read(tid, "statm", text, sizeof(text)) > 0 && strtoul(text, NULL, 10) != 0;
}

uint32_t proc_live_thread(uint32_t id)
{
	struct proc_list threads = {.pid = id};

	if (proc_count_threads(id) <= 1 || has_memory(id) || !proc_list_next(&threads)) {
		return id;
	}
	for (size_t i = 0; i < threads.n; i++) {
		if (has_memory(threads.ids[i])) {
			return threads.ids[i];
		}
	}
	return id;
}

bool task_has_group(uint32_t tid, uint32_t group)
{
	char text[8192];
	const char *at = status_field(tid, "\nGroups:\t", text, sizeof(text));
	char *end;

	while (at != NULL && *at != '\n' && *at != '\0') {
		if (strtoul(at, &end, 10) == group && end != at) {
			return true;
		}
		at = end + strspn(end, " ");
	}
	if (at != NULL && *at == '\n') {
		return false;
	}
	guess_count(GUESS_CALLER_IS_IN_GROUP);
	return true;
}

uint32_t task_parent(uint32_t pid)
{
	char text[1024];
	const char *ppid = status_field(pid, "\nPPid:", text, sizeof(text));

	return ppid == NULL ? 0 : (uint32_t)strtoul(ppid, NULL, 10);
}

/* Signal 0 tells whether the thread is in that process. That is 20 times cheaper than /proc. */
static bool is_thread_of(uint32_t tid, uint32_t pid)
{
	return syscall(SYS_tgkill, pid, tid, 0) == 0 || errno != ESRCH;
}

uint32_t task_process(uint32_t tid)
{
	static _Atomic uint32_t hints[1024]; /* by thread: the last answer. The size is arbitrary */
	static _Atomic uint32_t last;        /* for any thread, as those of a pool come together */
	_Atomic uint32_t *hint = &hints[tid % ARRAY_SIZE(hints)];
	uint32_t pid = *hint;
	char text[1024];
	const char *tgid;

	if (is_thread_of(tid, tid)) {
		return tid;
	}
	if (pid != 0 && is_thread_of(tid, pid)) {
		return pid;
	}
	pid = last;
	if (pid == 0 || !is_thread_of(tid, pid)) {
		tgid = status_field(tid, "\nTgid:", text, sizeof(text));
		pid = tgid != NULL ? (uint32_t)strtoul(tgid, NULL, 10) : tid;
		last = pid;
	}
	*hint = pid;
	return pid;
}

uint64_t task_clock(void)
{
	static long ticks_per_s;
	struct timespec now;

	if (ticks_per_s == 0) {
		ticks_per_s = sysconf(_SC_CLK_TCK);
	}
	(void)clock_gettime(CLOCK_BOOTTIME, &now); /* cannot fail */
	return (uint64_t)now.tv_sec * (uint64_t)ticks_per_s +
	       (uint64_t)now.tv_nsec * (uint64_t)ticks_per_s / 1000000000;
}

bool task_of_since(uint32_t tid, uint64_t then, struct core_task *ret_task)
{
	struct proc_stat st;
	uint32_t leader;

	*ret_task = (struct core_task){.pid = 0};
	if (tid == 0) {
		return true;
	}
	if (!proc_read_stat(tid, &st)) {
		return !proc_is_unknown();
	}
	if (st.task.start > then) {
		return true;
	}
	leader = task_process(tid);
	if (leader != tid && !read_stat_beside(tid, leader, &st)) {
		return !proc_is_unknown();
	}
	*ret_task = st.task;
	ret_task->tid = tid;
	return true;
}

void task_of(uint32_t tid, struct core_task *ret_task)
{
	struct proc_stat st;
	const uint32_t pid = tid != 0 ? task_process(tid) : 0;

	/* Even without the file, reports can name the process. */
	*ret_task = pid != 0 && read_stat_beside(tid, pid, &st) ? st.task
								: (struct core_task){.pid = pid};
	ret_task->tid = tid;
}

bool task_is_hidden(uint32_t tid)
{
	return tid == 0 || (!proc_shows(tid) && (kill((pid_t)tid, 0) == 0 || errno != ESRCH));
}

bool task_proc_is_own(void)
{
	char pid[16] = "";

	return readlink("/proc/self", pid, sizeof(pid) - 1) > 0 &&
	       strtol(pid, NULL, 10) == getpid();
}

bool task_same(const struct core_task *a, const struct core_task *b)
{
	return a->pid != 0 && a->start != 0 && a->pid == b->pid && a->start == b->start;
}

struct descent {
	uint32_t pid;
	struct core_task a, b;
	bool found;
};

static void look_descends(void *arg)
{
	struct descent *d = arg;
	uint32_t pid = d->pid;
	struct proc_stat st;

	for (int i = 0; i < TASK_ANCESTORS_MAX && !d->found && pid != 0 && proc_read_stat(pid, &st);
		i++) {
		d->found = task_same(&st.task, &d->a) || task_same(&st.task, &d->b);
		pid = st.ppid;
	}
}

bool task_descends(uint32_t tid, const struct core_task *a, const struct core_task *b)
{
	struct descent d = {.a = *a, .b = *b};
	struct proc_stat st;

	if (tid == 0 || !read_stat_beside(tid, task_process(tid), &st)) {
		return false;
	}
	if (task_same(&st.task, a) || task_same(&st.task, b)) {
		return true;
	}
	d.pid = st.ppid;
	return timed_call(look_descends, &d, sizeof(d)) && d.found;
}

static void look_at_ancestry(void *arg)
{
	struct task_ancestry *a = arg;
	struct proc_stat st;

	task_of(a->self.tid, &a->self);
	if (a->self.start == 0 || !proc_read_stat(a->self.tid, &st)) {
		return;
	}
	while (st.ppid != 0) {
		if (a->n == TASK_ANCESTORS_MAX || !proc_read_stat(st.ppid, &st)) {
			return;
		}
		a->ancestors[a->n++] = st.task;
	}
	a->is_complete = true;
}

/* The pids alone can be read without an inspector. */
static void read_pids_of_ancestry(uint32_t tid, struct task_ancestry *a)
{
	uint32_t pid = task_process(tid);

	*a = (struct task_ancestry){.self = {.pid = pid, .tid = tid}};
	while (a->n < TASK_ANCESTORS_MAX && (pid = task_parent(pid)) != 0) {
		a->ancestors[a->n++].pid = pid;
	}
}

void task_ancestry_of(uint32_t tid, struct task_ancestry *ret_ancestry)
{
	*ret_ancestry = (struct task_ancestry){.self.tid = tid};
	if (tid != 0 && !timed_call(look_at_ancestry, ret_ancestry, sizeof(*ret_ancestry))) {
		read_pids_of_ancestry(tid, ret_ancestry);
	}
}

bool task_ancestry_includes(const struct task_ancestry *a, uint32_t pid)
{
	bool found = pid == a->self.pid;

	for (size_t i = 0; i < a->n && !found; i++) {
		found = pid == a->ancestors[i].pid;
	}
	return found;
}

/* --- how it ends ---------------------------------------------------------------------------- */

/* From include/linux/sched.h, as no header for programs has it. In /proc for twenty years.
 * (PF_SIGNALED is of no use: threads have it also when another thread has ended the process
 * regularly.) */
#define PF_EXITING 0x4

struct right_look {
	uint32_t tid;
	bool may_trace;
};

static void look_at_right(void *arg)
{
	struct right_look *l = arg;
	char to[8];

	l->may_trace = proc_read_link(l->tid, "exe", to, sizeof(to)) >= 0 || errno != EACCES;
}

/* The kernel shows the exit status, and the target of `exe`, only to a process that may trace
 * the other one. In a container without SYS_PTRACE, root may not. The status then reads 0. */
static bool shows_status(uint32_t tid)
{
	struct right_look l = {.tid = tid};

	return timed_call(look_at_right, &l, sizeof(l)) && l.may_trace;
}

enum task_end proc_end_of_status(unsigned long status)
{
	if (WTERMSIG(status) != 0) {
		return TASK_KILLED;
	}
	return status == 0 ? TASK_SUCCEEDS : TASK_FAILS;
}

/* As proc_read_end(), in this thread. A thread closes its files after its exit status is set, and
 * before it is a zombie. */
static bool read_end(uint32_t tid, const char *file, enum task_end *end)
{
	char text[1024];
	struct proc_stat st;

	if (proc_read(tid, file, text, sizeof(text)) <= 0 || !proc_stat_parse(text, &st)) {
		return !proc_is_unknown();
	}
	if ((st.flags & PF_EXITING) == 0) {
		*end = TASK_GOES_ON;
		return true;
	}
	*end = proc_end_of_status(strtoul(strrchr(text, ' '), NULL, 10)); /* the last field */
	if (*end == TASK_SUCCEEDS && !shows_status(tid)) {
		*end = TASK_ENDS;
	}
	return true;
}

struct end_look {
	uint32_t pid;
	bool is_done;
	enum task_end end;
};

static void look_at_end(void *arg)
{
	struct end_look *l = arg;

	l->is_done = read_end(l->pid, "stat", &l->end);
}

bool proc_read_end(uint32_t pid, enum task_end *end)
{
	struct end_look l = {.pid = pid, .end = *end};

	if (!timed_call(look_at_end, &l, sizeof(l)) || !l.is_done) {
		return false;
	}
	*end = l.end;
	return true;
}

/*
 * A thread that closes a file in _exit(2) has no memory any more.
 *
 * The last thread closes the files, and its own status may be 0 although the process fails: that of
 * the poller of an io_uring always is. So this reads `stat`, which has the status of the process.
 * Before Linux 5.17 it has that of the thread, so the first thread counts too.
 */
enum task_end task_end_of(uint32_t tid)
{
	enum task_end end = TASK_ENDS, first = TASK_ENDS;
	char text[128];
	uint32_t pid;

	if (tid == 0 || proc_read(tid, "statm", text, sizeof(text)) <= 0) {
		return TASK_ENDS;
	}
	if (strtoul(text, NULL, 10) != 0) {
		return TASK_GOES_ON;
	}
	proc_note_exit(tid);
	(void)read_end(tid, "stat", &end); /* or it stays, as does `first` */
	if (end != TASK_SUCCEEDS || (pid = task_process(tid)) == tid) {
		return end;
	}
	(void)read_end(tid, FORMAT(32, "task/%" PRIu32 "/stat", pid), &first);
	return MAX(end, first);
}

bool proc_has_ended(int pidfd)
{
	struct pollfd p = {.fd = pidfd, .events = POLLIN};

	return poll(&p, 1, 0) != 0;
}

bool proc_has_signal(const char *status, const char *field, int signo)
{
	const char *line = strstr(status, field);

	return line != NULL && (strtoull(line + strlen(field), NULL, 16) >> (signo - 1) & 1) != 0;
}

static bool shows_pending(const char *status, int signo)
{
	return proc_has_signal(status, "\nSigPnd:", signo) ||
	       proc_has_signal(status, "\nShdPnd:", signo);
}

bool task_has_pending(uint32_t tid, int signo)
{
	char text[PROC_STATUS_BYTES];

	return tid != 0 && proc_read_status(tid, text) > 0 && shows_pending(text, signo);
}

void task_activity_of(uint32_t tid, int signo, struct task_activity *ret_activity)
{
	char text[PROC_STATUS_BYTES];
	const char *state, *sleeps;

	if (proc_read_status(tid, text) <= 0) {
		*ret_activity = (struct task_activity){.has_ended = !proc_is_unknown()};
		return;
	}
	state = field_in(text, "\nState:\t");
	sleeps = field_in(text, "\nvoluntary_ctxt_switches:");
	*ret_activity = (struct task_activity){.state = (char)(state != NULL ? *state : 0),
		.has_ended = state != NULL && *state == 'Z',
		.is_pending = shows_pending(text, signo),
		.n_sleeps = sleeps != NULL ? strtoull(sleeps, NULL, 10) : 0};
}

/* When a signal will end a process by default, the kernel sends SIGKILL to each of its threads. */
bool task_is_killed(uint32_t tid)
{
	return task_has_pending(tid, SIGKILL);
}

static bool lives(const struct core_task *task, bool if_unknown)
{
	struct proc_stat st;

	if (task->pid == 0) {
		return false;
	}
	if (!proc_read_stat(task->pid, &st)) {
		return if_unknown && proc_is_unknown();
	}
	return task_same(&st.task, task) && !proc_is_dead(&st);
}

bool task_lives(const struct core_task *task)
{
	return lives(task, true);
}

bool task_is_seen_alive(const struct core_task *task)
{
	return lives(task, false);
}

/* The first process of a pid namespace ignores signals with the default action, except for SIGKILL
 * (pid_namespaces(7)). So the command of a container would go on without its lock. */
static int signal_that_ends(uint32_t pid, int signo)
{
	char status[PROC_STATUS_BYTES];
	const char *line = proc_read_status(pid, status) > 0 ? field_in(status, "\nNSpid:") : NULL;
	const char *end = line == NULL ? NULL : strchr(line, '\n');

	if (end == NULL || end - line < 2 || memcmp(end - 2, "\t1", 2) != 0 ||
		proc_has_signal(status, "\nSigCgt:", signo) ||
		proc_has_signal(status, "\nSigIgn:", signo)) {
		return signo;
	}
	return SIGKILL;
}

bool proc_signal(uint32_t pid, int signo)
{
	return kill((pid_t)pid, signal_that_ends(pid, signo)) == 0;
}

/* A process that cannot be looked at gets the signal, as a holder without one would go on without
 * its lock. A pidfd would close the moment between the look and the signal, in which all pids would
 * have to be used once. But it needs a descriptor, and there may be none. */
bool task_signal(const struct core_task *task, int signo, bool *ret_sure)
{
	struct proc_stat st;
	bool seen;

	if (task->pid == 0 || (kill((pid_t)task->pid, 0) < 0 && errno == ESRCH)) {
		errno = ESRCH;
		return false;
	}
	if (task->start == 0) {
		errno = ENODATA; /* any process may have the pid by now */
		return false;
	}
	seen = proc_read_stat(task->pid, &st);
	if (seen ? !task_same(&st.task, task) || proc_is_over(&st) : !proc_is_unknown()) {
		errno = ESRCH;
		return false;
	}
	if (ret_sure != NULL) {
		*ret_sure = seen;
	}
	return proc_signal(task->pid, signo);
}
