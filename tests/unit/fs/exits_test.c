/*
 * exits_test.c - each source of exit statuses, on real processes that their parent reaps at once.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "fs/proc/exits.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"
#include "tests/unit/needs.h"

#define HANGS_MS 60000

/* A child that reports a thread and then ends when it is told to. */
struct child {
	int status; /* as wait(2) reports it */
	int report[2];
	int go[2];
	pid_t pid;
	uint32_t tid;
};

static void *report_and_end(void *arg)
{
	const struct child *c = arg;
	const uint32_t tid = (uint32_t)gettid();
	char byte;

	(void)!write(c->report[1], &tid, sizeof(tid));
	(void)!read(c->go[0], &byte, 1);
	if (WTERMSIG(c->status) != 0) {
		(void)raise(WTERMSIG(c->status));
	}
	_exit(WEXITSTATUS(c->status));
}

static void *only_report(void *arg)
{
	const struct child *c = arg;
	const uint32_t tid = (uint32_t)gettid();
	char byte;

	(void)!write(c->report[1], &tid, sizeof(tid));
	(void)!read(c->go[0], &byte, 1);
	return NULL;
}

static void alone(struct child *c)
{
	report_and_end(c);
}

/* The watched thread ends well, before its process does. */
static void after_its_thread(struct child *c)
{
	pthread_t thread;

	(void)pthread_create(&thread, NULL, only_report, c);
	(void)pthread_join(thread, NULL);
	(void)!write(c->go[1], "", 1);
	report_and_end(c);
}

static void *outlive_leader(void *arg)
{
	while (proc_state((uint32_t)getpid()) != 'Z') {
		(void)sched_yield();
	}
	return report_and_end(arg);
}

/* The first thread has ended well before the watch begins. */
static void without_its_leader(struct child *c)
{
	pthread_t thread;

	(void)pthread_create(&thread, NULL, outlive_leader, xmemdup(c, sizeof(*c)));
	(void)syscall(SYS_exit, 0);
}

static struct exit_watch *start(struct exits *e, struct child *c, void (*run)(struct child *c))
{
	struct exit_watch *w;
	enum task_end end;

	assert_int_equal(pipe(c->report), 0);
	assert_int_equal(pipe(c->go), 0);
	c->pid = fork();
	assert_true(c->pid >= 0);
	if (c->pid == 0) {
		run(c);
	}
	assert_int_equal(read(c->report[0], &c->tid, sizeof(c->tid)), sizeof(c->tid));
	w = exit_watch_new(e, c->tid);
	assert_non_null(w);
	assert_int_equal(w->pid, c->pid);
	assert_true(exit_watch_end(w, &end));
	assert_int_equal(end, TASK_GOES_ON);
	return w;
}

/* `options`: 0 reaps the child, WNOWAIT leaves a zombie. */
static void let_end(const struct child *c, int options)
{
	siginfo_t info;

	assert_int_equal(write(c->go[1], "", 1), 1);
	assert_int_equal(waitid(P_PID, (id_t)c->pid, &info, WEXITED | options), 0);
	for (int i = 0; i < 2; i++) {
		(void)close(c->report[i]);
		(void)close(c->go[i]);
	}
}

static enum task_end await_end(struct exits *e, struct exit_watch *w)
{
	struct pollfd p = {.fd = exits_fd(e), .events = POLLIN};
	enum task_end end;

	assert_true(exit_watch_end(w, &end));
	while (end == TASK_ENDS) { /* the event is on its way */
		assert_true(p.fd >= 0);
		assert_int_equal(poll(&p, 1, HANGS_MS), 1);
		assert_true(exit_watch_end(w, &end));
	}
	return end;
}

static void check_ends(enum exits_source source, int options)
{
	static const struct {
		int status;
		enum task_end end;
	} ends[] = {{0, TASK_SUCCEEDS}, {1 << 8, TASK_FAILS}, {SIGKILL, TASK_KILLED}};
	static void (*const runs[])(struct child *) = {alone, after_its_thread, without_its_leader};
	struct exits *e = exits_new(source);

	if (exits_source(e) != source) {
		exits_free(e);
		skip_without(
			source == EXITS_PIDFD ? "the exit status in a pidfd" : "process events");
	}
	for (size_t i = 0; i < ARRAY_SIZE(ends) * ARRAY_SIZE(runs); i++) {
		struct child c = {.status = ends[i % ARRAY_SIZE(ends)].status};
		struct exit_watch *w = start(e, &c, runs[i / ARRAY_SIZE(ends)]);

		let_end(&c, options);
		assert_int_equal(await_end(e, w), ends[i % ARRAY_SIZE(ends)].end);
		(void)waitpid(c.pid, NULL, 0);
		exit_watch_free(w);
		if (i % 2 == 0 && exits_fd(e) >= 0) {
			exits_read(e); /* unsubscribes: the next watch has to subscribe again */
		}
	}
	exits_free(e);
}

static void a_pidfd_has_the_status_of_a_reaped_process(void **state)
{
	check_ends(EXITS_PIDFD, 0);
}

static void the_connector_reports_the_status_of_a_reaped_process(void **state)
{
	check_ends(EXITS_CONNECTOR, 0);
}

static void a_zombie_shows_its_status(void **state)
{
	need_pidfd_open();
	check_ends(EXITS_ZOMBIES, WNOWAIT);
}

static void without_a_source_the_status_of_a_reaped_process_is_lost(void **state)
{
	struct exits *e;
	struct child c = {.status = 1 << 8};
	struct exit_watch *w;
	enum task_end end;

	need_pidfd_open();
	e = exits_new(EXITS_ZOMBIES);
	w = start(e, &c, alone);
	let_end(&c, 0);
	assert_false(exit_watch_end(w, &end));
	assert_null(exit_watch_new(e, c.tid));
	assert_null(exit_watch_new(e, 0));
	exit_watch_free(w);
	exits_free(e);
}

/* Otherwise each process that ends on the machine would wake an idle daemon. */
static void no_events_come_without_a_watch(void **state)
{
	struct exits *e = exits_new(EXITS_CONNECTOR);
	struct pollfd p = {.fd = exits_fd(e), .events = POLLIN};
	struct exits *witness = exits_new(EXITS_CONNECTOR);
	struct child c = {.status = 0};
	struct exit_watch *w;

	if (p.fd >= 0) {
		exit_watch_free(exit_watch_new(e, (uint32_t)getpid()));
		exits_read(e);
		exits_read(e); /* the events that came before it had unsubscribed */
		w = start(witness, &c, alone);
		let_end(&c, 0);
		assert_int_equal(await_end(witness, w), TASK_SUCCEEDS);
		assert_int_equal(poll(&p, 1, 0), 0);
		exit_watch_free(w);
	}
	exits_free(witness);
	exits_free(e);
	need(p.fd >= 0, "process events");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_pidfd_has_the_status_of_a_reaped_process),
		cmocka_unit_test(the_connector_reports_the_status_of_a_reaped_process),
		cmocka_unit_test(a_zombie_shows_its_status),
		cmocka_unit_test(without_a_source_the_status_of_a_reaped_process_is_lost),
		cmocka_unit_test(no_events_come_without_a_watch),
	};

	timed_call_limit(HANGS_MS, 16);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
