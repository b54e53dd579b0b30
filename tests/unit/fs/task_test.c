/*
 * task_test.c - how fs/ identifies and watches processes, tested on real ones.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/guesses.h"
#include "common/keeper_name.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/base/status_errno.h"
#include "fs/proc/callers.h"
#include "fs/proc/command.h"
#include "fs/proc/exits.h"
#include "fs/proc/inode_filter.h"
#include "fs/proc/proc.h"
#include "fs/proc/syscall.h"
#include "fs/proc/task.h"
#include "fs/proc/timed_call.h"
#include "tests/unit/needs.h"

#define LOOK_MS 60000 /* only for looks that hang: see timed_call_limit() */

/* Start a child that calls `setup` and then waits for a signal. */
static pid_t start_child(void (*setup)(void *), void *arg)
{
	int ready[2];
	char c;
	pid_t pid;

	assert_int_equal(pipe(ready), 0);
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		if (setup != NULL) {
			setup(arg);
		}
		(void)!write(ready[1], "", 1);
		for (;;) {
			pause();
		}
	}
	assert_int_equal(read(ready[0], &c, 1), 1);
	(void)close(ready[0]);
	(void)close(ready[1]);
	return pid;
}

static void end_child(pid_t pid)
{
	(void)kill(pid, SIGKILL);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static void set_name(void *name)
{
	(void)prctl(PR_SET_NAME, name);
}

static void a_process_is_its_pid_and_start_time(void **state)
{
	struct core_task a, b;

	(void)state;
	task_of((uint32_t)getpid(), &a);
	task_of((uint32_t)getpid(), &b);
	assert_int_equal(a.pid, getpid());
	assert_true(a.start != 0);
	assert_true(a.start <= task_clock());
	assert_true(task_same(&a, &b));
	b.start++;
	assert_false(task_same(&a, &b));
}

static void a_command_may_look_like_the_fields_after_it(void **state)
{
	struct core_task task, plain;
	char name[] = ") R 1 (x) 7";
	pid_t pid = start_child(set_name, name);
	pid_t other = start_child(NULL, NULL);

	(void)state;
	task_of((uint32_t)pid, &task);
	task_of((uint32_t)other, &plain);
	assert_string_equal(task.command, name);
	assert_true(task.start != 0);
	assert_true(plain.start - task.start < 1000); /* ticks: a start time, not another field */
	end_child(pid);
	end_child(other);
}

static void *task_of_this_thread(void *arg)
{
	task_of((uint32_t)syscall(SYS_gettid), arg);
	return NULL;
}

static void a_thread_stands_for_its_process(void **state)
{
	struct core_task mine, of_thread;
	pthread_t thread;

	(void)state;
	task_of((uint32_t)getpid(), &mine);
	assert_int_equal(pthread_create(&thread, NULL, task_of_this_thread, &of_thread), 0);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_true(task_same(&mine, &of_thread));
}

static void what_cannot_be_seen_equals_nothing(void **state)
{
	struct core_task a, b;

	(void)state;
	task_of(0, &a);
	task_of(0, &b);
	assert_false(task_same(&a, &b));
	assert_false(task_signal(&a, SIGTERM, NULL)); /* kill(0) would hit ourselves */
}

/* Otherwise a signal could hit a process that got the opener's id after it. */
static void who_started_later_is_somebody_else(void **state)
{
	struct core_task task;
	uint32_t self = (uint32_t)getpid();

	(void)state;
	task_of(self, &task);
	assert_true(task_of_since(self, task.start - 1, &task));
	assert_int_equal(task.pid, 0);
	assert_true(task_of_since(self, task_clock(), &task));
	assert_int_equal(task.pid, self);
}

static void groups_are_known(void **state)
{
	static const gid_t groups[] = {7, 4242, 99999};
	size_t n = has_capability(CAP_SETGID) ? ARRAY_SIZE(groups) : 0;
	pid_t pid = fork();
	int status;

	(void)state;
	if (pid == 0) {
		uint32_t self = (uint32_t)getpid();
		bool right = n == 0 || setgroups(n, groups) == 0;

		for (size_t i = 0; i < n; i++) {
			right = right && task_has_group(self, groups[i]);
		}
		right = right && !task_has_group(self, 424242) && task_has_group(UINT32_MAX, 7);
		_exit(right && process_guesses.counts[GUESS_CALLER_IS_IN_GROUP] == 1 ? 0 : 1);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

static void children_descend_and_strangers_do_not(void **state)
{
	struct core_task self, sibling, nobody = {.pid = 0};
	pid_t a = start_child(NULL, NULL);
	pid_t b = start_child(NULL, NULL);

	(void)state;
	task_of((uint32_t)getpid(), &self);
	task_of((uint32_t)b, &sibling);
	assert_true(task_descends((uint32_t)getpid(), &self, &nobody));
	assert_true(task_descends((uint32_t)a, &nobody, &self));
	assert_false(task_descends((uint32_t)a, &sibling, &nobody));
	assert_false(task_descends((uint32_t)getpid(), &sibling, &nobody));
	assert_false(task_descends(0, &nobody, &nobody));
	end_child(a);
	end_child(b);
}

static void an_ancestry_is_complete_only_if_all_is_seen(void **state)
{
	struct task_ancestry ancestry;
	struct core_task self;
	pid_t child = start_child(NULL, NULL);

	task_of((uint32_t)getpid(), &self);
	task_ancestry_of((uint32_t)child, &ancestry);
	assert_true(ancestry.is_complete);
	assert_int_equal(ancestry.self.pid, child);
	assert_true(task_same(&ancestry.ancestors[0], &self));
	assert_true(task_is_seen_alive(&ancestry.self));
	end_child(child);
	assert_false(task_is_seen_alive(&ancestry.self));
	task_ancestry_of(0, &ancestry);
	assert_false(ancestry.is_complete);
}

static void a_list_of_files_is_complete_only_if_all_is_seen(void **state)
{
	struct task_files files;
	struct stat st;
	size_t found = 0;
	int fds[2];

	need_inodes_in_fdinfo();
	assert_int_equal(pipe(fds), 0);
	assert_int_equal(fstat(fds[0], &st), 0);
	task_files_of((uint32_t)getpid(), &files);
	assert_true(files.is_complete);
	for (size_t i = 0; i < files.n; i++) {
		found += files.inos[i] == st.st_ino;
	}
	assert_int_equal(found, 2);
	assert_int_equal(close(fds[0]) | close(fds[1]), 0);
	task_files_of(0, &files);
	assert_false(files.is_complete);
}

static void a_signal_reaches_the_process_and_no_later_one(void **state)
{
	struct core_task task, impostor;
	pid_t pid;
	int status;

	(void)state;
	need_pidfd_open();
	pid = start_child(NULL, NULL);
	task_of((uint32_t)pid, &task);
	impostor = task;
	impostor.start++;
	assert_false(task_signal(&impostor, SIGKILL, NULL));
	assert_true(task_signal(&task, SIGUSR1, NULL));
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), SIGUSR1);
	assert_false(task_signal(&task, SIGUSR1, NULL));
}

static void without_inspector(void)
{
	timed_call_stop();
	timed_call_limit(LOOK_MS, 0);
}

/* Then the callers also signal the process that opened the lock. */
static void a_signal_says_whether_its_process_was_seen(void **state)
{
	struct core_task task;
	pid_t pid;
	bool sure = true;

	(void)state;
	need_pidfd_open();
	pid = start_child(NULL, NULL);
	task_of((uint32_t)pid, &task);
	without_inspector();
	assert_true(task_signal(&task, SIGCONT, &sure));
	assert_false(sure);
	timed_call_limit(LOOK_MS, 16);
	assert_true(task_signal(&task, SIGCONT, &sure));
	assert_true(sure);
	end_child(pid);
}

/* The process has ended, but its parent has not waited for it yet. */
static void a_zombie_hears_nothing(void **state)
{
	struct core_task task;
	siginfo_t info;
	pid_t pid;

	(void)state;
	need_pidfd_open();
	pid = start_child(NULL, NULL);
	task_of((uint32_t)pid, &task);
	(void)kill(pid, SIGKILL);
	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
	assert_false(task_signal(&task, SIGTERM, NULL));
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

/* --- how processes end ----------------------------------------------------------------------- */

/* Start a child that will end with `status`, as wait(2) reports it. */
static pid_t start_ending(int status)
{
	int go[2];
	pid_t pid;

	assert_int_equal(pipe(go), 0);
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		char c;

		(void)!read(go[0], &c, 1);
		if (WTERMSIG(status) != 0) {
			(void)kill(getpid(), WTERMSIG(status));
		}
		_exit(WEXITSTATUS(status));
	}
	assert_int_equal(task_end_of((uint32_t)pid), TASK_GOES_ON);
	assert_int_equal(write(go[1], "", 1), 1);
	(void)close(go[0]);
	(void)close(go[1]);
	return pid;
}

/* Otherwise a job of a worker that has failed would count as done, half a line would be pushed, and
 * an opener would never be told that his lock is lost. */
static void what_cannot_be_looked_at_is_not_guessed(void **state)
{
	struct exits *exits;
	struct core_task task, seen;
	struct exit_watch *watch;
	enum task_end end;
	siginfo_t info;
	uint32_t known;
	pid_t pid;

	(void)state;
	need_pidfd_open();
	exits = exits_new(EXITS_ZOMBIES);
	pid = start_ending(1 << 8);
	known = (uint32_t)pid;
	watch = exit_watch_new(exits, known);
	task_of(known, &task);
	without_inspector();
	assert_true(task_lives(&task));
	assert_true(task_has_open(known, 1, O_WRONLY));
	assert_false(task_of_since(known, UINT64_MAX, &seen));
	assert_true(task_ancestor_has_open(known, "/", "shared"));
	assert_true(process_guesses.counts[GUESS_PROCESS_IS_UNREADABLE] > 0);
	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
	assert_true(exit_watch_end(watch, &end));
	assert_int_equal(end, TASK_ENDS);
	timed_call_limit(LOOK_MS, 16);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	exit_watch_free(watch);
	exits_free(exits);
}

static void need_status_of_zombies(void)
{
	const pid_t pid = start_ending(1 << 8);
	char text[1024] = "";
	siginfo_t info;

	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
	assert_true(proc_read((uint32_t)pid, "stat", text, sizeof(text)) > 0);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	need(strstr(text, " 256\n") != NULL, "the exit status in /proc/PID/stat");
}

static void an_end_is_known_before_the_parent_asks(void **state)
{
	static const struct {
		int status;
		enum task_end end;
	} ends[] = {{0, TASK_SUCCEEDS}, {1 << 8, TASK_FAILS}, {SIGKILL, TASK_KILLED}};
	siginfo_t info;
	size_t i;

	(void)state;
	need_status_of_zombies();
	for (i = 0; i < ARRAY_SIZE(ends); i++) {
		pid_t pid = start_ending(ends[i].status);

		assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
		assert_int_equal(task_end_of((uint32_t)pid), ends[i].end);
		assert_int_equal(waitpid(pid, NULL, 0), pid);
	}
	assert_int_equal(task_end_of(0), TASK_ENDS);
}

/* Otherwise its half line would become a job. */
static void a_killed_closer_is_known_without_an_inspector(void **state)
{
	enum task_end end;
	siginfo_t info;
	pid_t pid;

	need_status_of_zombies();
	pid = start_ending(SIGKILL);
	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
	without_inspector();
	proc_set_closer((uint32_t)pid);
	end = task_end_of((uint32_t)pid);
	proc_set_caller(0);
	timed_call_limit(LOOK_MS, 16);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	assert_int_equal(end, TASK_KILLED);
}

/* Drop all capabilities, for this thread only. It may then trace no process that has any. Dropping
 * CAP_SYS_PTRACE alone would change nothing in a container, where no process has it. */
static bool drop_capabilities(void)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct had[_LINUX_CAPABILITY_U32S_3];
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};

	return syscall(SYS_capget, &head, had) == 0 && had[0].permitted != 0 &&
	       syscall(SYS_capset, &head, none) == 0;
}

struct unprivileged_read {
	pid_t pid;
	bool has_dropped;
	enum task_end end;
};

/* Asserts nothing: in another thread, cmocka would end the program without a message. */
static void *read_without_capabilities(void *arg)
{
	struct unprivileged_read *r = arg;

	r->has_dropped = drop_capabilities();
	timed_call_stop(); /* the next inspector has the rights of this thread */
	r->end = task_end_of((uint32_t)r->pid);
	timed_call_stop();
	return NULL;
}

/* The kernel shows the exit status 0 to a process that may not trace the child. */
static void an_end_that_is_not_shown_is_no_success(void **state)
{
	struct unprivileged_read r = {0};
	siginfo_t info;
	pthread_t thread;

	(void)state;
	need_status_of_zombies();
	r.pid = start_ending(1 << 8);
	assert_int_equal(waitid(P_PID, (id_t)r.pid, &info, WEXITED | WNOWAIT), 0);
	assert_int_equal(pthread_create(&thread, NULL, read_without_capabilities, &r), 0);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(waitpid(r.pid, NULL, 0), r.pid);
	need(r.has_dropped, "a capability to drop");
	assert_int_equal(r.end, TASK_ENDS);
}

static void who_is_killed_is_so_before_it_ends(void **state)
{
	pid_t pid = start_child(NULL, NULL);

	(void)state;
	assert_false(task_is_killed((uint32_t)pid));
	assert_false(task_is_killed(0));
	end_child(pid);
}

static void join_many_groups(void *arg)
{
	static gid_t groups[2000];

	for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
		groups[i] = 1 + (gid_t)i;
	}
	(void)!setgroups(ARRAY_SIZE(groups), groups);
}

/* The signal stays pending in a zombie. */
static void many_groups_hide_no_field(void **state)
{
	char text[PROC_STATUS_BYTES];
	siginfo_t info;
	pid_t pid;

	NEED_CAPABILITY(CAP_SETGID);
	pid = start_child(join_many_groups, NULL);
	assert_true(task_has_group((uint32_t)pid, 500));
	assert_true(proc_read_status((uint32_t)pid, text) > 0);
	assert_non_null(strstr(text, "\nGroups:\nNStgid:"));
	assert_non_null(strstr(text, "\nvoluntary_ctxt_switches:"));
	assert_int_equal(kill(pid, SIGKILL), 0);
	assert_int_equal(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
	assert_true(task_is_killed((uint32_t)pid));
	end_child(pid);
}

static void *report_end_of_first(void *ready)
{
	while (proc_state((uint32_t)getpid()) != 'Z') {
		(void)usleep(1000);
	}
	(void)!write((int)(intptr_t)ready, "", 1);
	for (;;) {
		pause();
	}
	return NULL;
}

static void files_are_found_after_the_first_thread_has_ended(void **state)
{
	struct inode_filter filter = {0};
	pthread_t thread;
	struct stat st;
	uint32_t pid;
	int ready[2];
	char c;

	need_inodes_in_fdinfo();
	assert_int_equal(pipe(ready), 0);
	assert_int_equal(fstat(ready[1], &st), 0);
	pid = (uint32_t)fork();
	if (pid == 0) {
		(void)pthread_create(
			&thread, NULL, report_end_of_first, (void *)(intptr_t)ready[1]);
		(void)syscall(SYS_exit, 0);
	}
	assert_int_equal(read(ready[0], &c, 1), 1);
	inode_filter_add(&filter, st.st_ino);
	assert_true(inode_filter_passes(&filter, &pid, 1));
	assert_true(task_has_open(pid, st.st_ino, O_WRONLY));
	end_child((pid_t)pid);
	assert_int_equal(close(ready[0]) | close(ready[1]), 0);
}

static void be_keeper(void *arg)
{
	(void)prctl(PR_SET_NAME, KEEPER_NAME);
	(void)start_child(set_name, arg);
}

static void a_command_is_killed_without_an_inspector(void **state)
{
	char name[] = "command";
	size_t n;
	pid_t keeper;

	need_file("/proc/thread-self/children");
	keeper = start_child(be_keeper, name);
	assert_int_equal(command_kill((uint32_t)keeper, geteuid(), 0), 0); /* a later process */
	without_inspector();
	n = command_kill((uint32_t)keeper, geteuid(), clock_boot_ms());
	timed_call_limit(LOOK_MS, 16);
	end_child(keeper);
	assert_int_equal(n, 1);
}

/* Otherwise the failure of a script around head(1) could go unnoticed. */
static void the_pids_of_ancestors_are_known_without_an_inspector(void **state)
{
	const pid_t child = start_child(NULL, NULL);
	struct task_ancestry ancestry;

	without_inspector();
	task_ancestry_of((uint32_t)child, &ancestry);
	timed_call_limit(LOOK_MS, 16);
	end_child(child);
	assert_false(ancestry.is_complete);
	assert_int_equal(ancestry.self.pid, child);
	assert_int_equal(ancestry.ancestors[0].pid, getpid());
	assert_int_equal(ancestry.ancestors[1].pid, getppid());
}

static void an_ancestors_open_file_is_found(void **state)
{
	char dir[] = "/tmp/task_test.XXXXXX";
	char path[64];
	pid_t pid;
	int fd;

	(void)state;
	assert_non_null(mkdtemp(dir));
	(void)snprintf(path, sizeof(path), "%s/shared", dir);
	pid = start_child(NULL, NULL);
	assert_false(task_ancestor_has_open((uint32_t)pid, "/", "shared"));
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	assert_true(task_ancestor_has_open((uint32_t)pid, "/", "shared"));
	assert_false(task_ancestor_has_open((uint32_t)pid, "/elsewhere/", "shared"));
	assert_int_equal(unlink(path), 0);
	assert_true(task_ancestor_has_open((uint32_t)pid, "/", "shared"));
	(void)close(fd);
	assert_int_equal(rmdir(dir), 0);
	end_child(pid);
}

/* Otherwise a process with thousands of them delays all requests of the mount when it closes a
 * queue. */
static void only_the_first_descriptors_are_looked_at(void **state)
{
	char path[] = "/tmp/task_test.XXXXXX";
	const char *name = path + strlen("/tmp/");
	struct rlimit before, limit;
	pid_t pid = start_child(NULL, NULL);
	int fd = mkostemp(path, O_CLOEXEC);

	(void)state;
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	limit = (struct rlimit){.rlim_cur = 1100, .rlim_max = before.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
	for (int other = fd; other < 1050;) {
		other = open("/dev/zero", O_RDONLY | O_CLOEXEC);
		assert_true(other >= 0);
	}
	assert_int_equal(dup3(fd, 1000, O_CLOEXEC), 1000);
	assert_int_equal(dup3(fd + 1, fd, O_CLOEXEC), fd);
	assert_true(task_ancestor_has_open((uint32_t)pid, "/tmp/", name));
	assert_int_equal(dup3(1000, 1050, O_CLOEXEC), 1050);
	assert_int_equal(dup3(fd, 1000, O_CLOEXEC), 1000);
	assert_false(task_ancestor_has_open((uint32_t)pid, "/tmp/", name));
	assert_int_equal(close_range((unsigned)fd, 1050, 0), 0);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	end_child(pid);
}

/* --- which processes are blocked ------------------------------------------------------------- */

/* Start a process that `waits` for its child, which waits for a signal. Return the ids of both. */
static pid_t start_parent(void (*waits)(pid_t child), pid_t *ret_child)
{
	int ready[2];
	pid_t pid;

	assert_int_equal(pipe(ready), 0);
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		pid_t child = start_child(NULL, NULL);

		(void)!write(ready[1], &child, sizeof(child));
		waits(child);
		_exit(0);
	}
	assert_int_equal(read(ready[0], ret_child, sizeof(*ret_child)), sizeof(*ret_child));
	(void)close(ready[0]);
	(void)close(ready[1]);
	return pid;
}

/* A sandbox may lack the file, and a security module may refuse to read it. */
static void need_calls_of_children(void)
{
	const pid_t pid = start_child(NULL, NULL);
	const int fd = open(FORMAT(64, "/proc/%d/syscall", pid), O_RDONLY | O_CLOEXEC);
	bool is_readable = false;
	char c;

	if (fd >= 0) {
		is_readable = read(fd, &c, 1) == 1;
		(void)close(fd);
	}
	end_child(pid);
	need(is_readable, "/proc/PID/syscall");
}

/* Wait until the process sleeps in the system call in which it will stay. */
static void wait_for_sleep(pid_t pid)
{
	char path[64], now[128] = "", before[128] = "";
	int same = 0;

	(void)snprintf(path, sizeof(path), "/proc/%d/syscall", pid);
	for (int ms = 0; same < 20;
		ms++) { /* 20 ms without a change; a wrong guess fails the test */
		FILE *f = fopen(path, "r");

		assert_true(ms < LOOK_MS);
		assert_non_null(f);
		assert_non_null(fgets(now, sizeof(now), f));
		(void)fclose(f);
		/* Other texts than a number: it runs, or waits for memory. */
		same = strcmp(now, before) == 0 && isdigit((unsigned char)now[0]) ? same + 1 : 0;
		memcpy(before, now, sizeof(before));
		(void)usleep(1000);
	}
}

static size_t blocked_by(pid_t asker, struct core_blocked *ret_tasks)
{
	struct core_task task;

	task_of((uint32_t)asker, &task);
	return task_blocked(&task, ret_tasks);
}

/* The first blocked task must be the asker; the second, if there is to be one, its parent. */
static void assert_blocked(pid_t asker, pid_t parent)
{
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	size_t n = blocked_by(asker, tasks);

	assert_true(n >= 1);
	assert_int_equal(tasks[0].pid, asker);
	assert_int_equal(tasks[0].tid, asker);
	assert_true(tasks[0].alone);
	assert_int_equal(n, parent == 0 ? 1 : 2); /* this program does not wait for the parent */
	if (parent != 0) {
		assert_int_equal(tasks[1].pid, parent);
		assert_int_equal(tasks[1].tid, parent);
		assert_true(tasks[1].start > 0);
	}
}

static void end_family(pid_t parent, pid_t child)
{
	(void)kill(child, SIGKILL);
	end_child(parent);
}

static void waits_for_it(pid_t child)
{
	(void)waitpid(child, NULL, 0);
}

static void waits_for_any(pid_t child)
{
	(void)child;
	(void)waitpid(-1, NULL, 0);
}

static void waits_by_waitid(pid_t child)
{
	siginfo_t info;

	(void)waitid(P_PID, (id_t)child, &info, WEXITED);
}

/* Start another child, which ends with this process. */
static void start_other(void)
{
	pid_t parent = getpid();

	if (fork() == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		while (getppid() == parent) { /* it may have ended before that call */
			pause();
		}
		_exit(0);
	}
}

static void waits_for_any_of_two(pid_t child)
{
	(void)child;
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	start_other();
	(void)waitpid(-1, NULL, 0);
}

static void waits_for_one_of_two(pid_t child)
{
	start_other();
	(void)waitpid(child, NULL, 0);
}

static void waits_for_any_beside_a_zombie(pid_t child)
{
	siginfo_t info = {0};
	pid_t zombie = fork();

	(void)child;
	if (zombie == 0) {
		_exit(0);
	}
	while (info.si_pid != zombie) { /* no sleep here: wait_for_sleep() waits for the next one */
		(void)waitid(P_PID, (id_t)zombie, &info, WEXITED | WNOWAIT | WNOHANG);
	}
	(void)waitid(P_ALL, 0, &info, WSTOPPED); /* waits, but not for the child's end */
}

static void *waits_in_a_thread(void *arg)
{
	(void)waitpid(*(pid_t *)arg, NULL, 0);
	return NULL;
}

static void waits_in_another_thread(pid_t child)
{
	pthread_t thread;

	(void)pthread_create(&thread, NULL, waits_in_a_thread, &child);
	(void)pthread_join(thread, NULL);
}

static void does_something_else(pid_t child)
{
	(void)child;
	for (;;) {
		pause();
	}
}

static void who_waits_for_the_askers_end_is_blocked_with_it(void **state)
{
	static void (*const ways[])(pid_t) = {waits_for_it, waits_for_any, waits_by_waitid,
		waits_for_one_of_two, waits_for_any_beside_a_zombie};

	(void)state;
	need_calls_of_children();
	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		struct core_blocked tasks[CORE_BLOCKED_MAX];
		pid_t child;
		pid_t parent = start_parent(ways[i], &child);

		wait_for_sleep(parent);
		assert_blocked(child, parent);
		assert_int_equal(blocked_by(child, tasks), 2);
		assert_true(tasks[1].alone == (ways[i] != waits_for_one_of_two));
		end_family(parent, child);
	}
}

static void who_may_go_on_before_it_is_not(void **state)
{
	static void (*const ways[])(pid_t) = {
		waits_for_any_of_two, waits_in_another_thread, does_something_else};

	(void)state;
	need_calls_of_children();
	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		pid_t child;
		pid_t parent = start_parent(ways[i], &child);

		wait_for_sleep(parent);
		assert_blocked(child, 0);
		end_family(parent, child);
	}
}

static void *blocked_by_this_thread(void *arg)
{
	struct core_blocked tasks[CORE_BLOCKED_MAX];

	*(size_t *)arg = blocked_by((pid_t)syscall(SYS_gettid), tasks);
	return NULL;
}

/* Other threads may release what the blocked one holds. */
static void one_of_several_threads_blocks_nobody(void **state)
{
	pthread_t thread;
	size_t n = 1;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, blocked_by_this_thread, &n), 0);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(n, 0);
}

static void who_is_gone_blocks_nobody(void **state)
{
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	struct core_task task;
	pid_t pid = start_child(NULL, NULL);

	(void)state;
	task_of((uint32_t)pid, &task);
	assert_int_equal(task_blocked(&task, tasks), 1);
	task.start++;
	assert_int_equal(task_blocked(&task, tasks), 0);
	task.start--;
	end_child(pid);
	assert_int_equal(task_blocked(&task, tasks), 0);
	task_of(0, &task);
	assert_int_equal(task_blocked(&task, tasks), 0);
}

/* Another user may not see the system call of the parent, only where it sleeps, if that. */
static void who_may_not_be_looked_at_is_not_accused_wrongly(void **state)
{
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	pid_t parent, child, other, other_child;
	size_t n;

	(void)state;
	NEED_CAPABILITY(CAP_SETUID);
	need_calls_of_children();
	parent = start_parent(waits_for_it, &child);
	other = start_parent(waits_for_any_of_two, &other_child);
	wait_for_sleep(parent);
	wait_for_sleep(other);
	timed_call_stop(); /* the next inspector has the rights that this thread has then */
	assert_int_equal(syscall(SYS_setresuid, -1, 65534, -1), 0); /* of this thread */
	n = blocked_by(child, tasks);
	assert_true(n == 1 || (n == 2 && tasks[1].pid == (uint32_t)parent));
	assert_int_equal(blocked_by(other_child, tasks), 1);
	assert_int_equal(syscall(SYS_setresuid, -1, 0, -1), 0);
	timed_call_stop();
	/* The change of user has cleared this. Without it and CAP_SYS_PTRACE, the next cases could
	 * not look at their own children. */
	assert_int_equal(prctl(PR_SET_DUMPABLE, 1), 0);
	end_family(parent, child);
	end_family(other, other_child);
}

static void every_refusal_has_an_errno(void **state)
{
	int st;

	(void)state;
	assert_int_equal(errno_of(ST_OK), 0);
	assert_int_equal(errno_of(ST_BUSY), EWOULDBLOCK);
	assert_int_equal(errno_of(ST_LOST), EIO);
	for (st = ST_BUSY; st < ST_MAX_; st++) {
		assert_true(errno_of((enum status)st) > 0);
		assert_int_not_equal(
			errno_of((enum status)st), ENOSYS); /* the kernel would not ask again */
	}
}

#ifdef __x86_64__
/* Does a process that waits in this call of the 32-bit ABI open a file to share? It opens a FIFO.
 */
static bool shares_in_32_bits(long call, int flags)
{
	char *path = mmap(
		NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_32BIT, -1, 0);
	const long at[] = {AT_FDCWD, (long)path, flags, 0};
	const long *args = call == 5 ? at + 1 : at;
	char text[256] = "";
	bool shares, ended = false;
	pid_t pid;

	(void)sprintf(path, "/tmp/coordfs-task-fifo.%d", (int)getpid());
	assert_int_equal(mkfifo(path, 0600), 0);
	pid = fork();
	if (pid == 0) {
		(void)signal(SIGSEGV, SIG_DFL);
		__asm__ volatile("int $0x80"
				 : "+a"(call)
				 : "b"(args[0]), "c"(args[1]), "d"(args[2])
				 : "memory");
		_exit(1);
	}
	for (int ms = 0; ms < LOOK_MS && !ended && strtol(text, NULL, 10) != call; ms++) {
		ended = waitpid(pid, NULL, WNOHANG) == pid;
		(void)proc_read((uint32_t)pid, "syscall", text, sizeof(text));
		(void)usleep(1000);
	}
	shares = task_opens_to_share((uint32_t)pid);
	assert_int_equal(unlink(path), 0);
	need(!ended, "32-bit system calls");
	end_child(pid);
	assert_int_equal(strtol(text, NULL, 10), call);
	return shares;
}

/* Otherwise the flock(1) of a 32-bit system locks a directory on its own node only. */
static void the_open_of_a_32_bit_program_is_understood(void **state)
{
	(void)state;
	need_calls_of_children();
	assert_true(shares_in_32_bits(5, O_RDONLY));
	assert_true(shares_in_32_bits(295, O_RDONLY));
	assert_false(shares_in_32_bits(5, O_RDONLY | O_CLOEXEC));
	assert_false(shares_in_32_bits(295, O_RDONLY | O_CLOEXEC));
}
#endif

/* Linux gives no thread a number above 4194303, so all but the first count as ended. */
static void callers_that_have_ended_do_not_pile_up(void **state)
{
	struct callers all = {0};
	size_t n;

	callers_add(&all, (uint32_t)gettid());
	for (uint32_t i = 1; i <= 1000; i++) {
		callers_add(&all, 4194303 + i);
		assert_in_range(all.n, 2, 64);
	}
	n = all.n;
	callers_remove(&all, (uint32_t)gettid());
	assert_int_equal(all.n, n - 1);
	callers_clear(&all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_cannot_be_looked_at_is_not_guessed),
		cmocka_unit_test(a_signal_says_whether_its_process_was_seen),
		cmocka_unit_test(a_process_is_its_pid_and_start_time),
		cmocka_unit_test(a_command_may_look_like_the_fields_after_it),
		cmocka_unit_test(a_thread_stands_for_its_process),
		cmocka_unit_test(what_cannot_be_seen_equals_nothing),
		cmocka_unit_test(who_started_later_is_somebody_else),
		cmocka_unit_test(groups_are_known),
		cmocka_unit_test(an_ancestry_is_complete_only_if_all_is_seen),
		cmocka_unit_test(a_list_of_files_is_complete_only_if_all_is_seen),
		cmocka_unit_test(children_descend_and_strangers_do_not),
		cmocka_unit_test(a_signal_reaches_the_process_and_no_later_one),
		cmocka_unit_test(a_zombie_hears_nothing),
		cmocka_unit_test(an_end_is_known_before_the_parent_asks),
		cmocka_unit_test(an_end_that_is_not_shown_is_no_success),
		cmocka_unit_test(who_is_killed_is_so_before_it_ends),
		cmocka_unit_test(a_killed_closer_is_known_without_an_inspector),
		cmocka_unit_test(many_groups_hide_no_field),
		cmocka_unit_test(files_are_found_after_the_first_thread_has_ended),
		cmocka_unit_test(a_command_is_killed_without_an_inspector),
		cmocka_unit_test(the_pids_of_ancestors_are_known_without_an_inspector),
		cmocka_unit_test(an_ancestors_open_file_is_found),
		cmocka_unit_test(only_the_first_descriptors_are_looked_at),
		cmocka_unit_test(who_waits_for_the_askers_end_is_blocked_with_it),
		cmocka_unit_test(who_may_go_on_before_it_is_not),
		cmocka_unit_test(one_of_several_threads_blocks_nobody),
		cmocka_unit_test(who_is_gone_blocks_nobody),
		cmocka_unit_test(who_may_not_be_looked_at_is_not_accused_wrongly),
#ifdef __x86_64__
		cmocka_unit_test(the_open_of_a_32_bit_program_is_understood),
#endif
		cmocka_unit_test(every_refusal_has_an_errno),
		cmocka_unit_test(callers_that_have_ended_do_not_pile_up),
	};

	timed_call_limit(LOOK_MS, 16);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
