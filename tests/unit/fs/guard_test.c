/*
 * guard_test.c - when the guard signals the holders of locks, and that it does so without coordd.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <linux/capability.h>
#include <linux/kcmp.h>
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <string.h>
#include <unistd.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/takeover/guard.h"
#include "fs/takeover/keeper.h"
#include "fs/takeover/holders.h"
#include "fs/takeover/signaller.h"
#include "fs/proc/late_opens.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"
#include "tests/unit/needs.h"

#define DUE 5000

/* Replaces the one of libc, and waits without a limit: on a busy machine, a look at a process may
 * take longer than the 10 ms that the guard gives it. */
int sem_clockwait(sem_t *sem, clockid_t clock, const struct timespec *end)
{
	(void)clock;
	(void)end;
	return sem_wait(sem);
}

static pid_t test_pid;

struct fixture {
	struct journal *journal;
	struct holders *table;
	struct journal_head *shared;
	struct journal_holder *slots;
};

static int setup(void **state)
{
	struct fixture *f = xcalloc(1, sizeof(*f));

	assert_int_equal(journal_create(memfd_create("test", 0), &f->journal), 0);
	f->table = holders_new(f->journal);
	f->slots = journal_holders(f->journal);
	f->shared = journal_head(f->journal);
	f->shared->signo = SIGTERM;
	*state = f;
	return 0;
}

static int teardown(void **state)
{
	struct fixture *f = *state;

	holders_free(f->table);
	journal_close(f->journal);
	free(f);
	return 0;
}

static uint32_t hold(struct fixture *f, uint32_t slot, const struct core_task *task)
{
	return holders_set(f->table, slot, task, task, NULL);
}

/* --- the table -------------------------------------------------------------------------------- */

static void a_free_slot_is_used_again(void **state)
{
	struct fixture *f = *state;
	struct core_task task = {.pid = 1, .start = 1};
	uint32_t a = hold(f, 0, &task);
	uint32_t b = hold(f, 0, &task);
	uint32_t freed = a;

	assert_int_not_equal(a, b);
	assert_int_equal(hold(f, b, &task), b);
	holders_remove(f->table, &freed);
	assert_int_equal(freed, 0);
	assert_int_equal(f->slots[a - 1].held, 0);
	holders_remove(f->table, &freed); /* does nothing */
	assert_int_equal(hold(f, 0, &task), a);
	assert_int_equal(f->shared->n_holders, 2);
}

/* A successor adds the holders again while their old slots are held. */
static void room_for_a_holder_is_enough_for_a_successor(void **state)
{
	struct fixture *f = *state;
	struct core_task task = {.pid = 1, .start = 1};
	struct holders *next;
	uint32_t slots;

	assert_true(holders_reserve(f->table));
	assert_true(holders_reserve(f->table));
	slots = f->shared->n_holders;
	assert_int_not_equal(hold(f, 0, &task), 0);
	assert_int_not_equal(hold(f, 0, &task), 0);
	next = holders_new(f->journal);
	assert_int_not_equal(holders_set(next, 0, &task, &task, NULL), 0);
	assert_int_not_equal(holders_set(next, 0, &task, &task, NULL), 0);
	assert_int_equal(f->shared->n_holders, slots);
	holders_free(TAKE(next));
	holders_free(next);
}

static void a_full_table_takes_no_holder(void **state)
{
	struct fixture *f = *state;
	struct core_task task = {.pid = 1, .start = 1};
	uint32_t slot = 0;

	for (uint32_t i = 1; i <= JOURNAL_HOLDERS_MAX; i++) {
		slot = hold(f, 0, &task);
		assert_int_equal(slot, i);
	}
	assert_int_equal(hold(f, 0, &task), 0);
	assert_false(holders_reserve(f->table));
	assert_int_equal(hold(f, slot, &task), slot);
	holders_remove(f->table, &slot);
	assert_true(holders_reserve(f->table));
	assert_false(holders_reserve(f->table)); /* the only free slot is promised */
	assert_int_equal(hold(f, 0, &task), JOURNAL_HOLDERS_MAX);
}

static void a_lock_by_name_has_one_slot(void **state)
{
	struct fixture *f = *state;
	struct core_task task = {.pid = 1, .start = 1};

	for (uint64_t token = 1; token <= 3; token++) {
		holders_set_name(f->table, token, &task);
		holders_set_name(f->table, token, &task);
		assert_int_equal(f->shared->n_holders, token);
	}
	holders_remove_name(f->table, 2);
	holders_remove_name(f->table, 2);
	assert_int_equal(f->slots[0].held, 1);
	assert_int_equal(f->slots[1].held, 0);
	assert_int_equal(f->slots[2].held, 1);
	holders_remove_name(f->table, 0);
	assert_int_equal(f->slots[0].held, 0);
	assert_int_equal(f->slots[2].held, 0);
}

static void a_successor_goes_on_with_the_numbers_of_grants(void **state)
{
	struct fixture *f = *state;

	holders_set_client(f->table, 7, 1);
	holders_set_client(f->table, 8, 1);
	holders_set_client(f->table, 0, 0);
	holders_free(f->table);
	f->table = holders_new(f->journal);
	holders_set_client(f->table, 9, 1);
	assert_int_equal(holders_client(f->table, 8).grant, 2);
	assert_int_equal(holders_client(f->table, 0).grant, 3);
	assert_int_equal(holders_client(f->table, 9).grant, 4);
}

static void inherited_holders_stay_until_they_are_disowned(void **state)
{
	struct fixture *f = *state;
	struct core_task task = {.pid = 1, .start = 1};
	uint32_t freed = hold(f, 0, &task);

	assert_int_equal(hold(f, 0, &task), 2);
	holders_remove(f->table, &freed);
	holders_free(f->table);
	f->table = holders_new(f->journal);
	assert_int_equal(hold(f, 0, &task), 1);
	assert_int_equal(f->slots[1].held, 1);
	holders_disown(f->table);
	assert_int_equal(f->slots[0].held, 1);
	assert_int_equal(hold(f, 0, &task), 2);
}

/* --- decisions -------------------------------------------------------------------------------- */

enum {
	WITH_COORDD,
	ALONE
};
enum {
	NONE_HELD,
	HELD
};

static void expect(const struct fixture *f, enum guard_step step, uint64_t now_ms,
	uint64_t signalled_ms, bool alone, bool any)
{
	uint64_t until_ms = 0;

	f->shared->signalled_ms = signalled_ms;
	assert_int_equal(guard_decide(f->shared, now_ms, alone, any, &until_ms), step);
	assert_true(step != GUARD_SLEEP || until_ms > now_ms);
	assert_true(step != GUARD_SLEEP || now_ms >= DUE || until_ms <= DUE);
}

static void holders_are_told_when_the_lease_has_ended(void **state)
{
	struct fixture *f = *state;

	f->shared->lease.guard_ms = DUE;
	for (int alone = WITH_COORDD; alone <= ALONE; alone++) {
		expect(f, GUARD_SLEEP, DUE - 1, 0, alone, HELD);
		expect(f, GUARD_SIGNAL, DUE, 0, alone, HELD);
		expect(f, GUARD_SIGNAL, DUE, DUE - 1000, alone, HELD); /* told of an earlier loss */
	}
	expect(f, GUARD_SLEEP, DUE, DUE, WITH_COORDD, HELD);
	expect(f, GUARD_SLEEP, DUE, 0, WITH_COORDD, NONE_HELD);
}

static void the_guard_keeps_the_mount_until_the_session_is_lost(void **state)
{
	struct fixture *f = *state;

	f->shared->lease.guard_ms = DUE;
	expect(f, GUARD_SLEEP, 1, 0, ALONE, NONE_HELD);
	expect(f, GUARD_END, DUE, 0, ALONE, NONE_HELD);
	expect(f, GUARD_END, DUE, DUE, ALONE, HELD);
	f->shared->lost = 1;
	expect(f, GUARD_SLEEP, 1, 0, WITH_COORDD, HELD);
	expect(f, GUARD_SIGNAL, 1, 0, ALONE, HELD);
	expect(f, GUARD_END, 1, 0, ALONE, NONE_HELD);
}

static void holders_of_a_node_that_gives_up_are_told_at_once(void **state)
{
	struct fixture *f = *state;

	f->shared->lease.guard_ms = DUE;
	f->shared->gave_up = 1;
	expect(f, GUARD_SLEEP, 1, 0, WITH_COORDD, HELD);
	expect(f, GUARD_SIGNAL, 1, 0, ALONE, HELD);
	expect(f, GUARD_END, 1, DUE, ALONE, HELD);
}

/* --- the process ------------------------------------------------------------------------------ */

/* A holder that ends only by a signal. */
static pid_t start_holder(struct core_task *ret_task)
{
	pid_t pid = fork();

	assert_true(pid >= 0);
	if (pid == 0) {
		for (;;) {
			pause();
		}
	}
	task_of((uint32_t)pid, ret_task);
	return pid;
}

/* Returns our end of the pair. */
static int start_guard(const struct fixture *f, pid_t *ret_pid)
{
	char table[16], its_end[16];
	char *argv[] = {(char[]){GUARD_NAME}, (char[]){"/test"}, table, its_end, (char[]){"0"},
		(char[]){"-1"}, (char[]){"0"}, NULL};
	int pair[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	(void)snprintf(table, sizeof(table), "%d", journal_fd(f->journal));
	(void)snprintf(its_end, sizeof(its_end), "%d", pair[1]);
	*ret_pid = fork();
	assert_true(*ret_pid >= 0);
	if (*ret_pid == 0) {
		(void)close(pair[0]);
		_exit(guard_main(GUARD_ARGS, argv));
	}
	(void)close(pair[1]);
	return pair[0];
}

static void expect_signal(pid_t pid, int signo)
{
	int status;

	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), signo);
}

static void the_guard_tells_when_coordd_hangs_and_ends_with_it(void **state)
{
	struct fixture *f = *state;
	struct core_task task, reused;
	pid_t holder;
	pid_t stranger;
	pid_t guard;
	int status, end;
	uint32_t slot;

	need_pidfd_open();
	holder = start_holder(&task);
	stranger = start_holder(&reused);
	slot = hold(f, 0, &task);
	reused.start--; /* the holder has ended, and its pid is used again */
	(void)hold(f, 0, &reused);
	f->shared->lease.guard_ms = clock_boot_ms() + 50;
	end = start_guard(f, &guard);
	expect_signal(holder, SIGTERM);
	assert_true(clock_boot_ms() >= f->shared->lease.guard_ms);
	(void)close(end);
	assert_int_equal(waitpid(guard, &status, 0), guard);
	assert_int_equal(status, 0);
	assert_true(f->shared->lost);
	assert_int_equal(f->shared->signalled_ms, f->shared->lease.guard_ms);
	assert_int_equal(f->slots[slot - 1].signalled_ms, f->shared->lease.guard_ms);
	assert_int_equal(f->slots[slot].signalled_ms, 0);
	assert_int_equal(kill(stranger, SIGKILL), 0);
	expect_signal(stranger, SIGKILL);
}

static struct journal *journal_of(int fd)
{
	struct journal *j;

	assert_int_equal(journal_open(fd, &j), 0);
	return j;
}

/* The lease is over, and the holder is this process. A successor's guard decides about it now. */
static void a_replaced_guard_ends_without_a_signal(void **state)
{
	struct fixture *f = *state;
	struct guard g = {.journal = f->journal, .generation = 1, .listener = -1, .mount = 0};
	struct core_task self;
	uint64_t until_ms;

	task_of((uint32_t)getpid(), &self);
	(void)hold(f, 0, &self);
	f->shared->signo = SIGCONT;
	f->shared->lease.guard_ms = 1;
	f->shared->generation = 2;
	assert_false(guard_turn(&g, &until_ms));
	assert_int_equal(f->shared->signalled_ms, 0);
	assert_false(f->shared->lost);
}

/* The lease never ends, so a guard that stood by would not return. */
static void only_one_guard_of_a_generation_stands_by(void **state)
{
	struct fixture *f = *state;
	struct flock first = {.l_type = F_WRLCK, .l_start = 7, .l_len = 1};
	int second;

	f->shared->generation = 7;
	f->shared->lease.guard_ms = UINT64_MAX;
	need(fcntl(journal_fd(f->journal), F_OFD_SETLK, &first) == 0, "F_OFD_SETLK");
	second = open(FORMAT(32, "/proc/self/fd/%d", journal_fd(f->journal)), O_RDWR);
	assert_int_equal(guard_stand_by(journal_of(second), "/test"), 0);
}

/* No coordd is left that could log them. */
static void a_guard_logs_its_misses_when_it_ends(void **state)
{
	struct fixture *f = *state;
	struct guard g = GUARD_NONE;
	const int log = memfd_create("log", 0), saved = dup(STDERR_FILENO);
	char text[256] = "";

	g.journal = journal_of(dup(journal_fd(f->journal)));
	f->shared->misses = (struct journal_misses){.n_unsearched = 2, .unsearched_pid = 77};
	assert_int_equal(dup2(log, STDERR_FILENO), STDERR_FILENO);
	guard_end_watch(&g, "/test");
	assert_int_equal(dup2(saved, STDERR_FILENO), STDERR_FILENO);
	assert_true(pread(log, text, sizeof text - 1, 0) > 0);
	assert_string_equal(text, GUARD_NAME ": /test: fs.not_searched processes=2 pid=77\n");
	assert_int_equal(close(log) | close(saved), 0);
}

static void a_guard_without_a_journal_does_not_start(void **state)
{
	char *argv[GUARD_ARGS + 1] = {(char[]){GUARD_NAME}, (char[]){"/test"},
		FORMAT(16, "%d", memfd_create("no journal", 0))};

	assert_int_equal(guard_main(1, argv), 1);
	assert_int_equal(guard_main(GUARD_ARGS, argv), 1);
}

/* A process, its child, and the child's child, which all have a file open. */
struct family {
	struct core_task tasks[3];
	struct open_file open;
	uint64_t inos[2];
	int ended; /* readable when all have ended */
};

/* Takes `fd`. */
static void family_start(struct family *f, int fd)
{
	int ready[2], alive[2];
	struct stat st;
	pid_t pid = 0;

	need_pidfd_open();
	need_inodes_in_fdinfo();
	assert_int_equal(fstat(fd, &st), 0);
	f->open = (struct open_file){.dev = st.st_dev,
		.opened_at = task_clock(),
		.access = sharers_access(fcntl(fd, F_GETFL))};
	f->inos[0] = st.st_ino;
	f->inos[1] = 0;
	assert_int_equal(pipe(ready), 0);
	assert_int_equal(pipe(alive), 0);
	for (size_t i = 0; i < ARRAY_SIZE(f->tasks) && pid == 0; i++) {
		pid = fork();
		assert_true(pid >= 0);
		if (pid == 0) {
			pid_t self = getpid();

			(void)close(alive[0]);
			(void)alarm(60); /* if the test fails */
			(void)!write(ready[1], &self, sizeof(self));
		}
	}
	while (getpid() != test_pid) {
		pause();
	}
	(void)close(alive[1]);
	for (size_t i = 0; i < ARRAY_SIZE(f->tasks); i++) {
		assert_int_equal(read(ready[0], &pid, sizeof(pid)), sizeof(pid));
		task_of((uint32_t)pid, &f->tasks[i]);
	}
	(void)close(ready[0]);
	(void)close(ready[1]);
	(void)close(fd);
	f->open.id = f->open.opener_tid = f->tasks[0].pid;
	f->ended = alive[0];
}

static void family_wait(struct family *f)
{
	struct pollfd ended = {.fd = f->ended, .events = POLLIN};

	assert_int_equal(poll(&ended, 1, 30000), 1); /* else one of them lives on */
	assert_int_equal(waitpid((pid_t)f->tasks[0].pid, NULL, 0), f->tasks[0].pid);
	(void)close(f->ended);
}

static void guard_runs(struct fixture *f)
{
	pid_t guard;
	int status, end;

	f->shared->lease.guard_ms = clock_boot_ms();
	end = start_guard(f, &guard);
	while (__atomic_load_n(&f->shared->signalled_ms, __ATOMIC_ACQUIRE) !=
		f->shared->lease.guard_ms) {
		(void)usleep(1000);
	}
	(void)close(end);
	assert_int_equal(waitpid(guard, &status, 0), guard);
	assert_int_equal(status, 0);
}

static int reopen(int fd, int flags)
{
	char path[32];

	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	return open(path, flags);
}

/* Returns a descriptor with O_PATH, which counts for nothing. */
static int new_file(void)
{
	const int fd = memfd_create("lock", 0), path = reopen(fd, O_PATH);

	(void)close(fd);
	return path;
}

static void note_open(struct fixture *f, const struct family *family)
{
	assert_int_not_equal(holders_set_open(f->table, 0, &family->open, family->inos), 0);
}

static void family_has_no_signal(struct family *f)
{
	for (size_t i = ARRAY_SIZE(f->tasks); i-- > 0;) {
		struct proc_stat st;

		assert_false(task_is_killed(f->tasks[i].pid));
		assert_true(proc_read_stat(f->tasks[i].pid, &st));
		assert_false(proc_is_dead(&st));
		assert_int_equal(kill((pid_t)f->tasks[i].pid, SIGKILL), 0);
	}
	family_wait(f);
}

/* Docker refuses kcmp(2) to a container without SYS_PTRACE. */
static void need_kcmp(void)
{
	need(syscall(SYS_kcmp, getpid(), getpid(), KCMP_VM, 0UL, 0UL) == 0, "kcmp(2)");
}

/* The process that has opened and locked the file is gone. So is the opener of the reader. */
static void only_those_with_the_open_file_of_the_holder_are_told(void **state)
{
	struct fixture *f = *state;
	struct family service, waiter, reader;
	const int file = new_file();

	need_kcmp();
	family_start(&service, reopen(file, O_RDWR));
	family_start(&waiter, reopen(file, O_RDWR));
	family_start(&reader, reopen(file, O_RDONLY));
	service.open.holds = true;
	service.open.opener_tid = reader.open.opener_tid = 0;
	note_open(f, &service);
	note_open(f, &waiter);
	note_open(f, &reader);
	guard_runs(f);
	assert_true(f->shared->lost);
	family_wait(&service);
	family_has_no_signal(&waiter);
	family_has_no_signal(&reader);
}

/* As after a restart without a takeover. */
static void later_opens_with_the_id_of_the_holder_do_not_hide_it(void **state)
{
	struct fixture *f = *state;
	struct family service, waiters[2];
	const int file = new_file();

	need_kcmp();
	family_start(&service, reopen(file, O_RDWR));
	service.open.holds = true;
	for (size_t i = 0; i < ARRAY_SIZE(waiters); i++) {
		family_start(&waiters[i], reopen(file, O_RDWR));
		waiters[i].open.id = service.open.id;
		waiters[i].open.opened_at += 1 + i;
	}
	note_open(f, &waiters[0]);
	note_open(f, &service);
	note_open(f, &waiters[1]);
	guard_runs(f);
	family_has_no_signal(&waiters[0]);
	family_has_no_signal(&waiters[1]);
	family_wait(&service);
}

static void the_same_number_on_another_device_is_another_file(void **state)
{
	struct fixture *f = *state;
	struct family family;

	family_start(&family, reopen(new_file(), O_RDWR));
	family.open.holds = true;
	family.open.dev++;
	note_open(f, &family);
	guard_runs(f);
	assert_false(f->shared->lost);
	family_has_no_signal(&family);
}

/* A hanging coordd has not heard of that close. */
static void a_command_that_has_closed_an_open_of_its_own_is_told(void **state)
{
	struct fixture *f = *state;
	struct family family;

	need_kcmp();
	family_start(&family, reopen(new_file(), O_RDWR));
	(void)hold(f, 0, &family.tasks[0]);
	family.open.holds = true;
	note_open(f, &family);
	family.open.holds = false;
	family.open.id = family.open.opener_tid = family.tasks[1].pid;
	note_open(f, &family);
	guard_runs(f);
	family_wait(&family);
}

/* The command has not inherited the lock: it has an open of its own, through which it waits. */
static void a_command_that_waits_for_the_lock_of_its_parent_is_spared(void **state)
{
	struct fixture *f = *state;
	const int file = new_file();
	struct family holder, waiter;
	struct core_task self;

	need_kcmp();
	family_start(&holder, reopen(file, O_RDWR));
	family_start(&waiter, reopen(file, O_RDWR));
	task_of((uint32_t)getpid(), &self);
	holder.open.holds = true;
	holder.open.asker_tid = self.pid; /* the parent of both */
	waiter.open.asker_tid = waiter.tasks[0].pid;
	note_open(f, &holder);
	note_open(f, &waiter);
	guard_runs(f);
	family_wait(&holder);
	family_has_no_signal(&waiter);
}

/* As in a journal that has no room for it. */
static void without_a_record_the_open_file_is_found_at_the_holder(void **state)
{
	struct fixture *f = *state;
	struct family family;

	family_start(&family, reopen(new_file(), O_RDWR));
	(void)hold(f, 0, &family.tasks[0]);
	(void)holders_set(f->table, 0, &family.tasks[0], &family.tasks[0], family.inos);
	guard_runs(f);
	family_wait(&family);
}

/* --- coordd's side ---------------------------------------------------------------------------- */

#define PID_LAST 4194303u /* the highest that Linux gives */

static void an_open_during_a_search_makes_no_sharer_and_hides_none(void **state)
{
	const int file = new_file();
	struct family service;
	struct sharers *search;
	size_t n_found = 0;
	pid_t waiter;

	family_start(&service, reopen(file, O_RDWR));
	waiter = fork();
	assert_true(waiter >= 0);
	if (waiter == 0) {
		for (;;) {
			(void)raise(SIGSTOP);
			(void)reopen(file, O_RDWR);
		}
	}
	assert_int_equal(waitpid(waiter, NULL, WUNTRACED), waiter);
	search = sharers_new(false);
	sharers_add(search, &service.open, service.inos);
	sharers_lose(search, service.open.id);
	sharers_note_opener(service.tasks[1].pid);
	sharers_note_opener((uint32_t)waiter);
	assert_int_equal(kill(waiter, SIGCONT), 0);
	assert_int_equal(waitpid(waiter, NULL, WUNTRACED), waiter);
	for (uint32_t pid; sharers_step(search, &pid);) {
		n_found += pid != 0;
	}
	sharers_free(search);
	assert_int_equal(kill(waiter, SIGKILL), 0);
	expect_signal(waiter, SIGKILL);
	family_has_no_signal(&service);
	assert_int_equal(n_found, ARRAY_SIZE(service.tasks));
}

/* After pids have wrapped, a sharer may have a lower one than the opener. */
static void sharers_are_found_on_both_sides_of_the_openers_pid(void **state)
{
	struct family family;

	family_start(&family, reopen(new_file(), O_RDWR));
	const uint32_t openers[] = {1, family.tasks[1].pid, family.tasks[1].pid + 1, PID_LAST};
	size_t n_found = 0;

	for (size_t i = 0; i < ARRAY_SIZE(openers); i++) {
		struct sharers *search = sharers_new(false);

		family.open.opener_tid = openers[i];
		sharers_add(search, &family.open, family.inos);
		sharers_lose(search, family.open.id);
		for (uint32_t pid; sharers_step(search, &pid);) {
			n_found += pid != 0;
		}
		sharers_free(search);
	}
	family_has_no_signal(&family);
	assert_int_equal(n_found, ARRAY_SIZE(openers) * ARRAY_SIZE(family.tasks));
}

/* No signal is sent here. The ticks of a start time pass 32 bits after 497 days. */
static void a_signal_counts_for_one_pid_and_one_start_time(void **state)
{
	const struct core_task task = {.pid = PID_LAST, .start = (UINT64_C(1) << 32) + 7};
	struct signaller s = {0};

	signaller_skip(&s, &task);
	assert_true(signaller_send(&s, &task));
	assert_false(
		signaller_send(&s, &(struct core_task){.pid = task.pid, .start = task.start + 1}));
	for (uint32_t bit = 1; bit < PID_LAST; bit *= 2) {
		assert_false(signaller_has_sent(PID_LAST - bit));
	}
	assert_int_equal(signaller_end(&s), 1);
	assert_false(signaller_has_sent(PID_LAST));
}

static bool step_and_send(struct signaller *s)
{
	uint32_t pid;
	const bool more = signaller_next(s, &pid);

	if (more && pid != 0) {
		signaller_send_to(s, pid);
	}
	return more;
}

/* The holder survives its signal, takes another lock, and loses that too. */
static void a_loss_during_a_search_is_signalled_anew(void **state)
{
	struct signaller s = {.signo = SIGCONT};
	struct family family;
	struct sharers *search;

	family_start(&family, reopen(new_file(), O_RDWR));
	search = signaller_search(&s, false);
	sharers_add(search, &family.open, family.inos);
	sharers_lose(search, family.open.id);
	for (size_t n_losses = 1; n_losses <= 2; n_losses++) {
		(void)signaller_send(&s, &family.tasks[0]); /* for each of two locks */
		(void)signaller_send(&s, &family.tasks[0]);
		assert_int_equal(s.n_signals, n_losses);
		signaller_end_turn();
	}
	while (step_and_send(&s)) {
	}
	assert_int_equal(signaller_end(&s), 1 + ARRAY_SIZE(family.tasks));
	family_has_no_signal(&family);
}

static void note_event(void *text, enum trace_level level, const char *event, const char *kv)
{
	(void)level;
	(void)snprintf((char *)text + strlen(text), 128, "%s %s\n", event, kv);
}

/* Without an inspector, only the holder is known. Each miss is logged once. */
static void processes_that_may_have_no_signal_are_logged(void **state)
{
	struct fixture *f = *state;
	struct signaller s = {.signo = SIGCONT, .journal = f->journal};
	char log[512] = "";
	const struct tracer trace = {note_event, log, TRACE_WARN};
	struct family family;

	family_start(&family, reopen(new_file(), O_RDWR));
	note_open(f, &family);
	timed_call_stop();
	timed_call_limit(50, 0);
	sharers_lose(signaller_search(&s, false), family.open.id);
	(void)signaller_send(&s, &family.tasks[0]); /* unsure */
	assert_false(signaller_send(&s, &(struct core_task){.pid = family.tasks[1].pid}));
	while (step_and_send(&s)) {
	}
	assert_int_equal(signaller_end(&s), 1);
	timed_call_limit(50, TIMED_CALL_LEFT_MAX);
	signaller_log_misses(f->journal, &trace);
	assert_non_null(strstr(log,
		FORMAT(64, "fs.not_signalled processes=1 pid=%u ", (unsigned)family.tasks[1].pid)));
	assert_non_null(strstr(log, "fs.not_searched processes="));
	log[0] = '\0';
	signaller_log_misses(f->journal, &trace);
	assert_string_equal(log, "");
	family_has_no_signal(&family);
}

static void a_process_without_a_free_descriptor_signals_holder_and_commands(void **state)
{
	struct fixture *f = *state;
	struct signaller s = {.signo = SIGTERM, .journal = f->journal};
	struct rlimit before;
	struct family family;
	bool sent;

	family_start(&family, reopen(new_file(), O_RDWR));
	note_open(f, &family);
	timed_call_start();
	assert_true(task_lives(&family.tasks[0])); /* the inspector runs, with the usual limit */
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, before.rlim_max}), 0);
	sharers_lose(signaller_search(&s, false), family.open.id);
	sent = signaller_send(&s, &family.tasks[0]);
	while (step_and_send(&s)) {
	}
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	assert_true(sent);
	assert_int_equal(signaller_end(&s), ARRAY_SIZE(family.tasks));
	family_wait(&family);
}

/* Replaces the one of libc, by which a search tells a dead mount from a living one. */
int fstatfs(int fd, struct statfs *st)
{
	errno = ENOTCONN;
	return -1;
}

/* No signal is sent here. Each row is an open file that the journal has when the mount dies. */
static void a_dead_mount_loses_the_locks_that_no_guard_has_signalled(void **state)
{
	static const struct {
		bool holds;
		uint64_t signalled_ms;
		size_t n_found;
	} rows[] = {{true, 0, 3}, {true, DUE, 0}, {false, 0, 0}};
	struct fixture *f = *state;

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct signaller s = {.journal = f->journal};
		struct family family;
		size_t n_found = 0;
		uint32_t slot;

		family_start(&family, reopen(new_file(), O_RDWR));
		family.open.holds = rows[i].holds;
		slot = holders_set_open(f->table, 0, &family.open, family.inos);
		f->slots[slot - 1].signalled_ms = rows[i].signalled_ms;
		(void)signaller_search(&s, true);
		for (uint32_t pid; signaller_next(&s, &pid);) {
			n_found += pid != 0;
		}
		(void)signaller_end(&s);
		holders_remove(f->table, &slot);
		family_has_no_signal(&family);
		assert_int_equal(n_found, rows[i].n_found);
	}
}

/* Each family begins after the last loss. While the first search lasts, all later losses share one.
 */
static void a_lock_that_is_younger_than_a_search_is_found(void **state)
{
	struct fixture *f = *state;
	struct signaller s = {.signo = SIGCONT, .journal = f->journal};
	struct family families[4];
	struct sharers *searches[ARRAY_SIZE(families)];

	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		struct family *family = &families[i];

		family_start(family, reopen(new_file(), O_RDWR));
		assert_int_not_equal(holders_set_open(f->table, 0, &family->open, family->inos), 0);
		searches[i] = signaller_search(&s, false);
		sharers_lose(searches[i], family->open.id);
		assert_ptr_equal(searches[i], searches[MIN(i, 1)]);
		assert_true(step_and_send(&s));
		signaller_end_turn();
	}
	while (step_and_send(&s)) {
	}
	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		family_has_no_signal(&families[i]);
	}
	assert_int_equal(signaller_end(&s), ARRAY_SIZE(families) * ARRAY_SIZE(families[0].tasks));
}

/* Families open two locks, wait, get them, lose them and end, in a random order. As in a mount, an
 * open gets the id of an ended one. No search begins meanwhile, so all losses share one. */
struct losses {
	struct fixture *f;
	struct signaller signaller;
	int files[2];
	struct {
		struct family family;
		uint32_t slot; /* 0: it has ended */
		bool lost;
		size_t n_found;
	} by_id[4];
};

static void losses_step(struct losses *t, size_t id, unsigned choice)
{
	struct family *family = &t->by_id[id].family;
	uint32_t *slot = &t->by_id[id].slot;

	if (*slot == 0) {
		const uint64_t before = family->open.opened_at;

		while (task_clock() == before) { /* an id and a time name one open */
			(void)usleep(1000);
		}
		family_start(family, reopen(t->files[choice % 2], O_RDWR));
		family->open.id = id;
		*slot = holders_set_open(t->f->table, 0, &family->open, family->inos);
		t->by_id[id].lost = false;
		t->by_id[id].n_found = 0;
	} else if (t->by_id[id].lost || choice % 3 == 0) {
		family_has_no_signal(family);
		holders_remove(t->f->table, slot);
	} else {
		family->open.holds = t->by_id[id].lost = true;
		(void)holders_set_open(t->f->table, *slot, &family->open, family->inos);
		sharers_lose(signaller_search(&t->signaller, false), id);
		t->by_id[id].n_found = signaller_send(&t->signaller, &family->tasks[0]);
		signaller_end_turn();
	}
}

static void losses_check(struct losses *t, unsigned seed)
{
	size_t n_wrong = 0;

	for (uint32_t pid; signaller_next(&t->signaller, &pid);) {
		for (size_t id = 0; id < ARRAY_SIZE(t->by_id); id++) {
			const struct family *family = &t->by_id[id].family;

			for (size_t i = 0; i < ARRAY_SIZE(family->tasks); i++) {
				t->by_id[id].n_found += pid != 0 && pid == family->tasks[i].pid;
			}
		}
	}
	for (size_t id = 0; id < ARRAY_SIZE(t->by_id); id++) {
		struct family *family = &t->by_id[id].family;
		const size_t n_lost = t->by_id[id].lost ? ARRAY_SIZE(family->tasks) : 0;

		if (t->by_id[id].slot != 0) {
			family_has_no_signal(family);
			holders_remove(t->f->table, &t->by_id[id].slot);
			n_wrong += t->by_id[id].n_found != n_lost;
		}
	}
	(void)signaller_end(&t->signaller);
	if (n_wrong > 0) {
		fail_msg("seed %u: the search is wrong about %zu families", seed, n_wrong);
	}
}

static void losses_that_share_a_search_reach_their_processes_and_no_others(void **state)
{
	const int files[2] = {new_file(), new_file()};
	const char *wanted = getenv("GUARD_SEEDS");
	const unsigned long seeds = wanted != NULL ? strtoul(wanted, NULL, 10) : 120;

	need_kcmp();
	for (unsigned seed = 1; seed <= seeds; seed++) {
		struct losses t = {.f = *state, .files = {files[0], files[1]}};
		unsigned random = seed;

		t.signaller = (struct signaller){.signo = SIGCONT, .journal = t.f->journal};
		for (unsigned i = 0; i < 24; i++) {
			const unsigned choice = (unsigned)rand_r(&random) >> 8;

			losses_step(&t, choice % 4, choice / 4);
		}
		losses_check(&t, seed);
	}
}

static uint64_t skipped_ms;  /* of the loop's clock; its timers do not see them */
static uint64_t lifetime_ms; /* that the next guard seems to have had */

uint64_t __real_uv_now(const uv_loop_t *loop);
uint64_t __wrap_uv_now(const uv_loop_t *loop);
uint64_t __wrap_uv_now(const uv_loop_t *loop)
{
	return __real_uv_now(loop) + skipped_ms;
}

static void count_ends(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	(void)level;
	(void)kv;
	if (strcmp(event, "guard.ended") == 0) {
		++*(unsigned *)ctx;
		skipped_ms += lifetime_ms;
	}
}

static void get_delay(uv_handle_t *handle, void *ret_ms)
{
	if (handle->type == UV_TIMER) {
		*(uint64_t *)ret_ms = uv_timer_get_due_in((uv_timer_t *)handle);
	}
}

/* Guards of this test end at once: see main(). */
static void a_guard_that_cannot_run_is_started_less_and_less_often(void **state)
{
	unsigned ends = 0;
	const struct guard_options o = {.journal = ((struct fixture *)*state)->journal,
		.dir = "/test",
		.signo = SIGTERM,
		.trace = {count_ends, &ends, TRACE_WARN}};
	struct guard_keeper *k;
	uint64_t begin;
	uv_loop_t loop;

	assert_int_equal(uv_loop_init(&loop), 0);
	k = guard_keeper_open(&loop, &o);
	assert_non_null(k);
	begin = uv_now(&loop);
	while (ends < 4) {
		(void)uv_run(&loop, UV_RUN_ONCE);
	}
	assert_true(uv_now(&loop) - begin >= 100 + 200 + 400);
	guard_keeper_close(k);
	(void)uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&loop), 0);
}

/* Nobody signals the holders until the next guard runs. */
static void a_guard_that_has_run_for_a_minute_is_replaced_soon(void **state)
{
	unsigned ends = 0;
	const struct guard_options o = {.journal = ((struct fixture *)*state)->journal,
		.dir = "/test",
		.signo = SIGTERM,
		.trace = {count_ends, &ends, TRACE_WARN}};
	uint64_t delay_ms = UINT64_MAX;
	struct guard_keeper *k;
	uv_loop_t loop;

	assert_int_equal(uv_loop_init(&loop), 0);
	k = guard_keeper_open(&loop, &o);
	while (ends < 2) {
		lifetime_ms = ends == 1 ? 60000 : 0;
		(void)uv_run(&loop, UV_RUN_ONCE);
	}
	lifetime_ms = 0;
	uv_walk(&loop, get_delay, &delay_ms);
	assert_in_range(delay_ms, 0, 100);
	guard_keeper_close(k);
	(void)uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&loop), 0);
}

/* Replaces the one of libc, and succeeds as if the limit had room for this whole program. That
 * takes about 40 MiB, and many machines allow no more than 8. */
int mlockall(int flags)
{
	return (int)syscall(SYS_mlockall, flags & ~MCL_CURRENT);
}

/* Call it in a child. */
static void limit_locked_memory(rlim_t bytes)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct none[2] = {{0}};
	struct rlimit limit;

	(void)getrlimit(RLIMIT_MEMLOCK, &limit); /* cannot fail */
	limit.rlim_cur = MIN(limit.rlim_max, bytes);
	if (setrlimit(RLIMIT_MEMLOCK, &limit) < 0 || syscall(SYS_capset, &header, none) < 0) {
		_exit(2);
	}
}

/* Does a limit of 0 keep a process without capabilities from locking its future memory? */
static bool limit_refuses_mlockall(void)
{
	const pid_t pid = fork();
	int status;

	if (pid == 0) {
		limit_locked_memory(0);
		_exit(mlockall(MCL_FUTURE) < 0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return status != 0;
}

static void a_guard_with_a_limit_for_locked_memory_maps_a_journal(void **state)
{
	pid_t pid;
	int status;

	need(limit_refuses_mlockall(), "an mlockall(2) that heeds RLIMIT_MEMLOCK");
	pid = fork();
	if (pid == 0) {
		struct journal *j;

		limit_locked_memory(64u << 20);
		guard_prepare();
		_exit(journal_create(memfd_create("journal", 0), &j) < 0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

int main(int argc, char **argv)
{
	if (strcmp(argv[0], GUARD_NAME) == 0) {
		return 1;
	}
#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_guard_with_a_limit_for_locked_memory_maps_a_journal),
		CASE(a_free_slot_is_used_again),
		CASE(room_for_a_holder_is_enough_for_a_successor),
		CASE(a_full_table_takes_no_holder),
		CASE(a_lock_by_name_has_one_slot),
		CASE(a_successor_goes_on_with_the_numbers_of_grants),
		CASE(inherited_holders_stay_until_they_are_disowned),
		CASE(holders_are_told_when_the_lease_has_ended),
		CASE(the_guard_keeps_the_mount_until_the_session_is_lost),
		CASE(holders_of_a_node_that_gives_up_are_told_at_once),
		CASE(the_guard_tells_when_coordd_hangs_and_ends_with_it),
		CASE(a_replaced_guard_ends_without_a_signal),
		CASE(only_one_guard_of_a_generation_stands_by),
		CASE(a_guard_logs_its_misses_when_it_ends),
		cmocka_unit_test(a_guard_without_a_journal_does_not_start),
		CASE(only_those_with_the_open_file_of_the_holder_are_told),
		CASE(later_opens_with_the_id_of_the_holder_do_not_hide_it),
		CASE(the_same_number_on_another_device_is_another_file),
		CASE(a_command_that_has_closed_an_open_of_its_own_is_told),
		CASE(a_command_that_waits_for_the_lock_of_its_parent_is_spared),
		CASE(without_a_record_the_open_file_is_found_at_the_holder),
		CASE(a_guard_that_cannot_run_is_started_less_and_less_often),
		CASE(a_guard_that_has_run_for_a_minute_is_replaced_soon),
		cmocka_unit_test(an_open_during_a_search_makes_no_sharer_and_hides_none),
		cmocka_unit_test(sharers_are_found_on_both_sides_of_the_openers_pid),
		cmocka_unit_test(a_signal_counts_for_one_pid_and_one_start_time),
		cmocka_unit_test(a_loss_during_a_search_is_signalled_anew),
		CASE(processes_that_may_have_no_signal_are_logged),
		CASE(a_process_without_a_free_descriptor_signals_holder_and_commands),
		CASE(a_dead_mount_loses_the_locks_that_no_guard_has_signalled),
		cmocka_unit_test_setup_teardown(
			a_lock_that_is_younger_than_a_search_is_found, setup, teardown),
		cmocka_unit_test_setup_teardown(
			losses_that_share_a_search_reach_their_processes_and_no_others, setup,
			teardown),
	};

	test_pid = getpid();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
