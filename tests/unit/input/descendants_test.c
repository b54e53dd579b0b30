/*
 * descendants_test.c - which children count as younger than a keeper, and hidden ones.
 */
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/run/descendants.h"
#include "ctl/run/run.h"
#include "tests/unit/needs.h"

#define NOBODY 65534
#define NO_HIDEPID 77 /* an exit status */

static struct process_id child;
static int alive[2]; /* the child ends when this pipe is closed */

static int start_child(void **state)
{
	int report[2];

	assert_int_equal(pipe(alive), 0);
	assert_int_equal(pipe(report), 0);
	if (fork() == 0) {
		child = process_self();
		(void)close(alive[1]);
		(void)!write(report[1], &child, sizeof child);
		_exit((int)read(alive[0], &child, 1));
	}
	(void)close(report[1]);
	assert_int_equal(read(report[0], &child, sizeof child), sizeof child);
	return close(report[0]);
}

static int end_child(void **state)
{
	(void)close(alive[1]);
	return wait(NULL) > 0 ? 0 : -1;
}

/* The keeper is given by its distance from the child. */
static bool is_found(pid_t pids, int ticks)
{
	const struct descendants which = {
		.since = {child.pid + pids, child.start_ticks + (uint64_t)ticks}};
	struct process_list *list = descendants_find(&which);
	const bool found = descendants_count(list) > 0;

	descendants_free(list);
	return found;
}

static void the_order_of_pids_counts_within_a_tick(void **state)
{
	assert_true(is_found(-1, 0));
	assert_false(is_found(1, 0));
	assert_false(is_found(-1, 1));
}

/* The pids begin again at 300 after pid_max, which is 32768 or 4194304 on most machines. Without
 * start times, as in gVisor, only the order of pids is known. */
static void pids_may_wrap_within_a_tick(void **state)
{
	static const pid_t distances[] = {32767 - 300, 4194303 - 300};
	const bool has_start = child.start_ticks != 0;

	for (size_t i = 0; i < sizeof distances / sizeof *distances; i++) {
		assert_int_equal(is_found(distances[i], 0), has_start);
		assert_int_equal(is_found(-distances[i], 0), !has_start);
		assert_true(!has_start || is_found(distances[i], -1));
		assert_false(is_found(distances[i], 1));
	}
}

/* Run `body` in a process that /proc hides, as it does the children. `body` must return 0. */
static void run_hidden(int (*body)(void))
{
	int status;
	pid_t pid;

	need_file("/proc/thread-self/children");
	pid = fork();
	if (pid == 0) {
		(void)setgroups(0, NULL); /* the group 0 sees all processes */
		if (unshare(CLONE_NEWNS) < 0 ||
			mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
			mount("proc", "/proc", "proc", 0, "hidepid=invisible") < 0 ||
			setgid(NOBODY) < 0 || setuid(NOBODY) < 0) {
			_exit(NO_HIDEPID);
		}
		(void)prctl(PR_SET_DUMPABLE, 0); /* the children inherit this */
		_exit(body());
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	need(WEXITSTATUS(status) != NO_HIDEPID, "a /proc with hidepid, and another user");
	assert_int_equal(status, 0);
}

/* The child leads a process group. It lives until it is killed, or until `link` is closed. */
static pid_t fork_waiter(const int link[2])
{
	const pid_t pid = fork();
	char byte;

	if (pid == 0) {
		(void)close(link[1]);
		_exit((int)read(link[0], &byte, 1));
	}
	return pid > 0 && setpgid(pid, pid) == 0 ? pid : -1;
}

static int kill_hidden_child(void)
{
	struct process_list *list;
	int link[2];
	pid_t pid;

	if (pipe(link) < 0 || (pid = fork_waiter(link)) < 0) {
		return 1;
	}
	list = descendants_find(&(struct descendants){0});
	if (descendants_count(list) != 1) {
		return 2;
	}
	descendants_signal(list, SIGKILL);
	descendants_free(list);
	return waitpid(pid, NULL, 0) == pid ? 0 : 3;
}

static void a_child_that_hidepid_hides_is_signalled(void **state)
{
	run_hidden(kill_hidden_child);
}

/* Runs in the command's process. */
static void leave_child_and_kill_keeper(void *link)
{
	if (fork_waiter(link) > 0) {
		(void)kill(getppid(), SIGKILL);
	}
}

static int lose_keeper_beside_older_child(void)
{
	int link[2], status;
	const struct run run = {.argv = (char *[]){(char[]){"true"}, NULL},
		.prepare = leave_child_and_kill_keeper,
		.arg = link};
	pid_t older;

	if (pipe2(link, O_CLOEXEC) < 0 || (older = fork_waiter(link)) < 0) {
		return 1;
	}
	if (run_command(&run).outcome != RUN_KILLED) {
		return 2;
	}
	(void)close(link[1]);
	if (waitpid(older, &status, 0) != older || status != 0) {
		return 3;
	}
	return wait(NULL) < 0 ? 0 : 4; /* the child of the command is gone */
}

/* Such as the logger of a start script that ends with `exec coordctl`. */
static void a_killed_keeper_takes_no_older_hidden_child_along(void **state)
{
	run_hidden(lose_keeper_beside_older_child);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_order_of_pids_counts_within_a_tick),
		cmocka_unit_test(pids_may_wrap_within_a_tick),
		cmocka_unit_test(a_child_that_hidepid_hides_is_signalled),
		cmocka_unit_test(a_killed_keeper_takes_no_older_hidden_child_along),
	};

	return cmocka_run_group_tests(tests, start_child, end_child);
}
