/*
 * procfs_test.c - only the inspector makes looks that can block, and one that blocks harms nobody.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "common/files.h"
#include "common/guesses.h"
#include "fs/proc/children.h"
#include "fs/proc/descriptors.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"
#include "tests/unit/needs.h"

#define LOOK_MS 60000 /* only for looks that hang: see timed_call_limit() */
#define SMALLEST_PAGE 4096

static uint32_t other; /* a child that waits for a signal */
static _Alignas(16) char child_stack[256 << 10];

static int setup(void **state)
{
	const pid_t pid = fork();

	if (pid == 0) {
		for (;;) {
			pause();
		}
	}
	other = (uint32_t)pid;
	timed_call_limit(LOOK_MS, TIMED_CALL_LEFT_MAX);
	return pid < 0;
}

static int teardown(void **state)
{
	timed_call_stop();
	(void)kill((pid_t)other, SIGKILL);
	return waitpid((pid_t)other, NULL, 0) < 0;
}

/* --- procfs.c --------------------------------------------------------------------------------- */

static bool can_read(uint32_t id, const char *file)
{
	char text[64];

	return proc_read(id, file, text, sizeof(text)) > 0;
}

static void without_an_inspector_only_files_that_cannot_wait_are_read(void **state)
{
	static const char *const waiting[] = {"stat", "wchan", "fdinfo/0", "cmdline", "mountinfo"};

	timed_call_limit(LOOK_MS, 0);
	assert_true(can_read(other, "status"));
	for (size_t i = 0; i < ARRAY_SIZE(waiting); i++) {
		assert_false(can_read(other, waiting[i]));
		assert_true(proc_is_unknown());
	}
	proc_set_caller(other);
	assert_true(can_read(other, "stat"));
	assert_false(can_read(other, "fdinfo/0"));
	assert_false(can_read(1, "stat"));
	proc_set_caller(0);
	assert_false(can_read(other, "stat"));
	proc_set_closer(other);
	assert_false(can_read(other, "stat"));
	proc_set_caller(0);
}

/* The reader of `status` can be the last to release the memory of a process, and with it a mapping
 * of the mount. A look that cannot be handed to the inspector is counted. */
static void the_status_of_a_process_that_may_end_is_for_the_inspector(void **state)
{
	const _Atomic uint64_t *failed = &process_guesses.counts[GUESS_PROCESS_IS_UNREADABLE];
	const uint64_t before = *failed;

	timed_call_limit(LOOK_MS, 0);
	proc_set_closer(other);
	assert_true(can_read(other, "status"));
	assert_int_equal(*failed, before);
	proc_set_caller(0);
	assert_true(can_read(other, "status"));
	assert_int_equal(*failed, before + 1);
}

static void a_process_that_has_ended_is_not_unknown(void **state)
{
	assert_false(can_read(UINT32_MAX, "stat"));
	assert_false(proc_is_unknown());
}

static void descriptors_are_refused_outside_the_inspector(void **state)
{
	for (int call = 0; call < 3; call++) {
		const pid_t pid = fork();
		char link[8];
		int status;

		if (pid == 0) {
			(void)signal(SIGABRT, SIG_DFL);
			(void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
			(void)close(STDERR_FILENO);
			_exit(call == 0     ? proc_open(other, "fd", O_RDONLY)
				: call == 1 ? (int)proc_read_link(other, "exe", link, sizeof(link))
					    : proc_is_same_open(other, 0, other, 0));
		}
		assert_int_equal(waitpid(pid, &status, 0), pid);
		assert_true(WIFSIGNALED(status));
		assert_int_equal(WTERMSIG(status), SIGABRT);
	}
}

static void *wait_at(void *gate)
{
	(void)pthread_barrier_wait(gate);
	return NULL;
}

static void a_long_list_has_each_thread_once(void **state)
{
	pthread_t threads[PROC_LIST_MAX + 20];
	struct proc_list list = {.pid = (uint32_t)getpid()};
	pthread_barrier_t gate;
	size_t n = 0, before = 0;

	for (struct proc_list l = list; proc_list_next(&l);) {
		before += l.n; /* the thread of an earlier inspector may be ending */
	}
	assert_int_equal(pthread_barrier_init(&gate, NULL, ARRAY_SIZE(threads) + 1), 0);
	for (size_t i = 0; i < ARRAY_SIZE(threads); i++) {
		assert_int_equal(pthread_create(&threads[i], NULL, wait_at, &gate), 0);
	}
	while (proc_list_next(&list)) {
		n += list.n;
	}
	(void)wait_at(&gate);
	for (size_t i = 0; i < ARRAY_SIZE(threads); i++) {
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	}
	assert_in_range(n, ARRAY_SIZE(threads) + 1, ARRAY_SIZE(threads) + before);
}

static int exit_at_once(void *arg)
{
	return 0;
}

/* The pids fill just over a page. They are zombies, which cost little, but a container of podman
 * has room for only 2,048 tasks. */
static void a_long_list_of_children_is_read_whole(void **state)
{
	struct children list = {0};
	pid_t pids[1500];
	size_t n = 0, bytes = 0;

	need(can_read((uint32_t)getpid(), FORMAT(32, "task/%d/children", (int)getpid())),
		"/proc/PID/task/TID/children");
	while (bytes <= SMALLEST_PAGE &&
		(pids[n] = clone(exit_at_once, child_stack + sizeof(child_stack),
			 CLONE_VM | CLONE_VFORK | SIGCHLD, NULL)) > 0) {
		bytes += strlen(FORMAT(16, "%d ", (int)pids[n]));
		n++;
	}
	children_add(&list, (uint32_t)getpid());
	for (size_t i = 0; i < n; i++) {
		assert_int_equal(waitpid(pids[i], NULL, 0), pids[i]);
	}
	assert_true(bytes > SMALLEST_PAGE);
	assert_int_equal(list.n, 1 + n);
	free(list.all);
}

static size_t count_fd(const struct descriptors *list, int fd)
{
	size_t n = 0;

	for (size_t i = 0; i < list->n; i++) {
		n += list->all[i].fd == fd;
	}
	return n;
}

/* Its `fdinfo` waits for a mutex, and SIGKILL would not end the inspector. */
static void a_walk_leaves_an_epoll_set_alone(void **state)
{
	CLEANUP(closep) const int set = epoll_create1(0);
	CLEANUP(closep) const int file = memfd_create("file", 0);
	CLEANUP(closep) const int output = open("/dev/null", O_WRONLY);
	struct descriptors list;

	need_inodes_in_fdinfo();
	descriptors_list((uint32_t)getpid(), false, &list);
	assert_int_equal(list.seen, DESCRIPTORS_ALL);
	assert_int_equal(count_fd(&list, set), 0);
	assert_int_equal(count_fd(&list, file), 1);
	assert_int_equal(count_fd(&list, output), 1);
	descriptors_list((uint32_t)getpid(), true, &list);
	assert_int_equal(count_fd(&list, set) + count_fd(&list, file), 0);
	assert_int_equal(count_fd(&list, output), 1);
}

/* --- the inspector ---------------------------------------------------------------------------- */

struct look {
	pid_t pid;
	int fd;
	bool has_fd;
	bool hangs;
};

static void look_at_self(void *arg)
{
	struct look *l = arg;
	struct stat st;

	l->pid = getpid();
	l->has_fd = fstat(l->fd, &st) == 0;
	while (l->hangs) {
		pause();
	}
}

static pid_t inspector(void)
{
	struct look l = {0};

	assert_true(timed_call(look_at_self, &l, sizeof(l)));
	return l.pid;
}

static void await_end(pid_t pid)
{
	while (kill(pid, 0) == 0) {
		(void)usleep(1000);
	}
}

/* Otherwise one that stays blocked would keep the lock of the data directory, and the ports. */
static void the_inspector_is_a_process_without_descriptors(void **state)
{
	CLEANUP(closep) const int fd = memfd_create("file", 0);
	struct look l = {.fd = fd};

	need(close_range(~0u, ~0u, 0) == 0, "close_range(2)");
	assert_true(timed_call(look_at_self, &l, sizeof(l)));
	assert_int_not_equal(l.pid, getpid());
	assert_false(l.has_fd);
	assert_int_equal(inspector(), l.pid);
}

static void a_look_that_blocks_ends_its_inspector(void **state)
{
	const uint64_t before = process_guesses.counts[GUESS_PROCESS_IS_UNREADABLE];
	const pid_t first = inspector();
	struct look l = {.hangs = true};

	timed_call_limit(100, TIMED_CALL_LEFT_MAX);
	assert_false(timed_call(look_at_self, &l, sizeof(l)));
	assert_int_equal(process_guesses.counts[GUESS_PROCESS_IS_UNREADABLE], before + 1);
	await_end(first);
	timed_call_limit(LOOK_MS, TIMED_CALL_LEFT_MAX);
	assert_int_not_equal(inspector(), first);
}

static void an_inspector_that_was_killed_is_replaced(void **state)
{
	const pid_t first = inspector();
	struct look l = {0};

	assert_int_equal(kill(first, SIGKILL), 0);
	await_end(first);
	(void)timed_call(look_at_self, &l, sizeof(l)); /* may come before its thread knows */
	timed_call_limit(LOOK_MS, TIMED_CALL_LEFT_MAX);
	assert_int_not_equal(inspector(), first);
}

static bool has_inspector_besides(pid_t lost)
{
	struct children list = {0};
	bool found = false;

	children_add(&list, (uint32_t)getpid());
	for (size_t i = 0; i < list.n; i++) {
		found = found || (list.all[i].pid != other && list.all[i].pid != (uint32_t)lost);
	}
	free(list.all);
	return found;
}

static void await_inspector_besides(pid_t lost)
{
	for (int ms = 0; !has_inspector_besides(lost); ms++) {
		assert_true(ms < LOOK_MS);
		(void)usleep(1000);
	}
}

/* By then, a limit of processes may have been reached. */
static void a_lost_inspector_is_replaced_before_the_next_look(void **state)
{
	struct look l = {.hangs = true};
	pid_t lost = inspector();

	need_file("/proc/thread-self/children");
	assert_int_equal(kill(lost, SIGKILL), 0);
	await_inspector_besides(lost);
	lost = inspector();
	timed_call_limit(100, TIMED_CALL_LEFT_MAX);
	assert_false(timed_call(look_at_self, &l, sizeof(l)));
	timed_call_limit(LOOK_MS, TIMED_CALL_LEFT_MAX);
	await_inspector_besides(lost);
}

static int read_own_stat_without_descriptors(void *arg)
{
	(void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, 0});
	return can_read((uint32_t)getpid(), "stat");
}

/* As the notifier does at its start. */
static void a_child_in_the_same_memory_leaves_the_inspector_alone(void **state)
{
	const pid_t first = inspector();
	const pid_t pid = clone(read_own_stat_without_descriptors,
		child_stack + sizeof(child_stack), CLONE_VM | CLONE_VFORK, NULL);
	int status;

	assert_int_equal(waitpid(pid, &status, __WALL), pid);
	assert_int_equal(status, 0);
	assert_int_equal(inspector(), first);
}

static void a_stop_leaves_no_zombie(void **state)
{
	const pid_t pid = inspector();

	timed_call_stop();
	assert_int_equal(kill(pid, 0), -1);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		CASE(without_an_inspector_only_files_that_cannot_wait_are_read),
		CASE(the_status_of_a_process_that_may_end_is_for_the_inspector),
		CASE(a_process_that_has_ended_is_not_unknown),
		CASE(descriptors_are_refused_outside_the_inspector),
		CASE(a_long_list_has_each_thread_once),
		CASE(a_long_list_of_children_is_read_whole),
		CASE(a_walk_leaves_an_epoll_set_alone),
		CASE(the_inspector_is_a_process_without_descriptors),
		CASE(a_look_that_blocks_ends_its_inspector),
		CASE(an_inspector_that_was_killed_is_replaced),
		CASE(a_lost_inspector_is_replaced_before_the_next_look),
		CASE(a_child_in_the_same_memory_leaves_the_inspector_alone),
		CASE(a_stop_leaves_no_zombie),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
