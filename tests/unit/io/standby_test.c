/*
 * standby_test.c - one stand-by through many journals and leases: it signals the holders that have
 * lost their locks, and no others.
 */
#include "tests/unit/input/draw.h"

#include <semaphore.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "include/coordfs/clock.h"
#include "daemon/supervision/journal_file.h"
#include "daemon/supervision/standby.h"
#include "fs/proc/task.h"
#include "fs/takeover/holders.h"
#include "tests/unit/needs.h"

#define HOLDERS_MAX 3

/* Replaces the one of libc, and waits without a limit, as in guard_test.c. */
int sem_clockwait(sem_t *sem, clockid_t clock, const struct timespec *end)
{
	return sem_wait(sem);
}

static char dir[] = "/tmp/coordfs-standby.XXXXXX";
static struct standby standby = {.dir = dir};
static struct journal *journal;
static struct holders *table;
static pid_t pids[HOLDERS_MAX];
static uint32_t slots[HOLDERS_MAX];
static size_t n_holders;

static void start_holder(void)
{
	const pid_t pid = fork();
	struct core_task task;

	assert_true(pid >= 0);
	if (pid == 0) {
		for (;;) {
			pause();
		}
	}
	task_of((uint32_t)pid, &task);
	pids[n_holders] = pid;
	slots[n_holders++] = holders_set(table, 0, &task, &task, NULL);
}

/* Returns the signal that has ended the last holder: SIGKILL if it had got none. */
static int end_holder(void)
{
	const pid_t pid = pids[--n_holders];
	int status;

	assert_int_equal(kill(pid, SIGKILL), 0);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	holders_remove(table, &slots[n_holders]);
	return WTERMSIG(status);
}

static void holders_end_by(int signo)
{
	(void)standby_turn(&standby);
	while (n_holders > 0) {
		assert_int_equal(end_holder(), signo);
	}
}

static void begin_journal(void)
{
	struct journal *next;

	assert_int_equal(journal_file_create(dir, &standby.trace, &next), 0);
	holders_end_by(SIGTERM);
	if (journal != NULL) {
		holders_free(table);
		journal_close(journal);
	}
	journal = next;
	table = holders_new(journal);
	journal_head(journal)->signo = SIGTERM;
}

/* Checks L6. */
static void each_loss_is_signalled_whatever_came_before(void **state)
{
	need_pidfd_open();
	(void)standby_turn(&standby);
	begin_journal();
	for (uint64_t round = 1; round <= ROUNDS / 20; round++) {
		journal_head(journal)->lease.guard_ms = clock_boot_ms() + HOUR_MS;
		for (uint64_t n = draw(HOLDERS_MAX + 1); n_holders < n;) {
			start_holder();
		}
		(void)standby_turn(&standby);
		assert_int_equal(standby_is_needed(&standby), n_holders > 0);
		switch (draw(5)) {
		case 0: /* the lease ends, each time at another moment of the past */
			journal_head(journal)->lease.guard_ms = round;
			holders_end_by(SIGTERM);
			break;
		case 1: /* coordd starts without a takeover */
			begin_journal();
			break;
		case 2: /* coordd stops cleanly, and starts */
			holders_end_by(SIGKILL);
			journal_file_remove(dir);
			(void)standby_turn(&standby);
			begin_journal();
			break;
		case 3:
			standby_close(&standby);
			break;
		default:
			holders_end_by(SIGKILL);
		}
	}
}

static int setup(void **state)
{
	return mkdtemp(dir) == NULL;
}

static int teardown(void **state)
{
	while (n_holders > 0) {
		(void)end_holder();
	}
	standby_close(&standby);
	holders_free(table);
	journal_close(journal);
	journal_file_remove(dir);
	return rmdir(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_loss_is_signalled_whatever_came_before),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
