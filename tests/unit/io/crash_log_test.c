/*
 * crash_log_test.c - child processes crash in each way, log where, and end by their signal.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/crash_log.h"
#include "include/coordfs/util.h"
#include "tests/unit/needs.h"

#define SMALL_STACK_BYTES (1 << 20)
#define FUNCTION_BYTES_MAX 400u /* of those that crash */
#define NO_NAMESPACE 77
#define UNCHECKED __attribute__((no_sanitize("address", "undefined")))

static const int signals[] = {SIGSEGV, SIGBUS, SIGABRT, SIGFPE, SIGILL};
static char logged[16384];
static int signal_to_raise;

static void open_log(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		(void)signal(signals[i], SIG_DFL); /* cmocka and the sanitizers have handlers */
	}
	crash_log_open("test: ", "1.2.3 (abc)");
}

/* Returns the status of a child that runs `crash`, whose log is then in `logged`. */
static int status_of(void (*crash)(void))
{
	const int log = memfd_create("log", 0);
	const pid_t child = fork();
	int status = 0;

	if (child == 0) {
		(void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
		(void)setrlimit(
			RLIMIT_STACK, &(struct rlimit){SMALL_STACK_BYTES, SMALL_STACK_BYTES});
		(void)dup2(log, STDERR_FILENO);
		open_log();
		crash();
		_exit(0);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	memset(logged, 0, sizeof logged);
	assert_true(pread(log, logged, sizeof logged - 1, 0) >= 0);
	assert_int_equal(close(log), 0);
	return status;
}

static void assert_ends_by(int signo, void (*crash)(void))
{
	const int status = status_of(crash);

	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), signo);
}

static void assert_logged(const char *text)
{
	if (strstr(logged, text) == NULL) {
		fail_msg("'%s' is not in: %s", text, logged);
	}
}

/* A frame has an offset in the function, counted as in the program's file. */
static void assert_frame_in(void (*function)(void))
{
	static const char name[] = ": coordd+0x";
	Dl_info program;
	uintptr_t start;

	assert_int_not_equal(dladdr((void *)function, &program), 0);
	start = (uintptr_t)function;
#ifdef __PIE__
	start -= (uintptr_t)program.dli_fbase;
#endif
	for (const char *at = logged; (at = strstr(at, name)) != NULL; at++) {
		if (strtoull(at + strlen(name), NULL, 16) - start < FUNCTION_BYTES_MAX) {
			return;
		}
	}
	fail_msg("no frame is at %#zx: %s", (size_t)start, logged);
}

/* --- ways to crash ---------------------------------------------------------------------------- */

static UNCHECKED void write_to_nowhere(void)
{
	int *volatile nowhere = (int *)8;

	*nowhere = 1;
}

static void fail_an_assertion(void)
{
	ASSERT(signal_to_raise < 0);
}

static void raise_a_signal(void)
{
	(void)raise(signal_to_raise);
}

static UNCHECKED void overflow(void)
{
	volatile char frame[256] = {1};

	if (frame[0] != 0) {
		overflow();
	}
	frame[1] = 0;
}

static void *overflow_thread(void *arg)
{
	CLEANUP(crash_log_leave_thread) struct crash_stack stack;

	crash_log_enter_thread(&stack);
	overflow();
	return NULL;
}

static void overflow_in_a_thread_without_signals(void)
{
	pthread_t thread;
	sigset_t all;

	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_BLOCK, &all, NULL);
	if (pthread_create(&thread, NULL, overflow_thread, NULL) == 0) {
		(void)pthread_join(thread, NULL);
	}
}

static void crash_with_a_full_pipe(void)
{
	int ends[2];

	if (pipe2(ends, O_NONBLOCK) == 0) {
		while (write(ends[1], logged, sizeof logged) > 0) {
		}
		(void)fcntl(ends[1], F_SETFL, 0);
		(void)dup2(ends[1], STDERR_FILENO);
		write_to_nowhere();
	}
}

static void crash_with_a_closed_pipe(void)
{
	int ends[2];

	if (pipe(ends) == 0) {
		(void)close(ends[0]);
		(void)dup2(ends[1], STDERR_FILENO);
		write_to_nowhere();
	}
}

static void abort_as_the_first_process_of_a_container(void)
{
	int status = 0;

	if (unshare(CLONE_NEWPID) < 0) {
		_exit(NO_NAMESPACE);
	}
	if (fork() == 0) {
		abort();
	}
	(void)wait(&status); /* if it fails, so does the test */
	_exit(WEXITSTATUS(status));
}

static void exit_with_7(int signo)
{
	_exit(7);
}

static void crash_under_another_handler(void)
{
	(void)signal(SIGSEGV, exit_with_7);
	crash_log_open("test: ", "1.2.3 (abc)");
	write_to_nowhere();
}

/* --- tests ------------------------------------------------------------------------------------ */

static void a_bad_pointer_is_logged_with_its_place(void **state)
{
	assert_ends_by(SIGSEGV, write_to_nowhere);
	assert_logged("test: crash: SIGSEGV, address 0x8, Unix time ");
	assert_logged(", 1.2.3 (abc), build id ");
	assert_frame_in(write_to_nowhere);
}

static void a_failed_assertion_is_logged_with_its_callers(void **state)
{
	assert_ends_by(SIGABRT, fail_an_assertion);
	assert_logged("assertion failed: signal_to_raise < 0\ntest: crash: SIGABRT, Unix time ");
	assert_logged(": libc.so.6+0x");
	assert_frame_in(fail_an_assertion);
}

static void each_signal_of_a_crash_is_logged_and_ends_the_process(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		signal_to_raise = signals[i];
		assert_ends_by(signals[i], raise_a_signal);
		assert_logged(sigabbrev_np(signals[i]));
		assert_frame_in(raise_a_signal);
	}
}

static void an_overflow_of_the_stack_is_logged(void **state)
{
	assert_ends_by(SIGSEGV, overflow);
	assert_frame_in(overflow);
	assert_logged("frame 50: ");
	assert_ends_by(SIGSEGV, overflow_in_a_thread_without_signals);
	assert_frame_in(overflow);
}

/* Otherwise no successor could take over. */
static void a_log_that_takes_nothing_does_not_keep_the_process(void **state)
{
	assert_ends_by(SIGSEGV, crash_with_a_full_pipe);
	assert_ends_by(SIGSEGV, crash_with_a_closed_pipe);
}

static void the_first_process_of_a_container_ends_too(void **state)
{
	const int status = status_of(abort_as_the_first_process_of_a_container);

	need(status != W_EXITCODE(NO_NAMESPACE, 0), "a pid namespace of its own");
	assert_int_equal(status, W_EXITCODE(128 + SIGABRT, 0));
	assert_logged("test: crash: SIGABRT");
}

static void the_handler_of_a_sanitizer_stays(void **state)
{
	assert_int_equal(status_of(crash_under_another_handler), W_EXITCODE(7, 0));
	assert_string_equal(logged, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_bad_pointer_is_logged_with_its_place),
		cmocka_unit_test(a_failed_assertion_is_logged_with_its_callers),
		cmocka_unit_test(each_signal_of_a_crash_is_logged_and_ends_the_process),
		cmocka_unit_test(an_overflow_of_the_stack_is_logged),
		cmocka_unit_test(a_log_that_takes_nothing_does_not_keep_the_process),
		cmocka_unit_test(the_first_process_of_a_container_ends_too),
		cmocka_unit_test(the_handler_of_a_sanitizer_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
