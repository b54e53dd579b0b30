/*
 * timed_call.c - starts the inspector, waits for its looks, and replaces it: see timed_call.h.
 *
 * One inspector is kept for all looks. A thread starts it and then only waits for its end, so the
 * inspector can use that thread's stack and local storage. If a look takes too long, the inspector
 * is killed and left behind. Nearly always it ends at once. A lost inspector is replaced without
 * waiting for the next look, by when the system may have no room for a process.
 *
 * The inspector may only be waiting for a processor, or for strace(1). Then it gets more time.
 */
#include "fs/proc/timed_call.h"

#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>

#include "common/files.h"
#include "common/format.h"
#include "common/guesses.h"
#include "include/coordfs/clock.h"

#define INSPECTOR_NAME "coordd-inspect"
#define STACK_BYTES ((size_t)256 << 10) /* arbitrary; a look needs some buffers */

/* A look takes 10 to 100 us. An ordinary execve(2) on a busy machine can block it for longer. */
static unsigned blocked_ms = 50; /* arbitrary */
/* A program can make looks block again and again, and the mount waits each time. So for a while
 * after a timeout, blocked looks get hardly any time. Both are arbitrary. */
#define HURRIED_MS 1u
#define HURRY_MS 10000u
/* A runnable inspector gets so many times `blocked_ms`. That is far below the time after which
 * other nodes take this one for dead. */
#define RUNNABLE_TIMES 10u

struct inspector {
	atomic_int refs; /* `kept`, and the thread */
	atomic_int pid;  /* 0: it has not begun, or has been reaped */
	atomic_bool is_left;
	atomic_bool has_ended;
	sem_t asked;
	sem_t answered;                  /* also posted at its end */
	void (*_Atomic look)(void *arg); /* NULL: it has answered */
	_Alignas(16) char arg[TIMED_CALL_BYTES];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* for the next three */
static struct inspector *kept;                            /* NULL: there is none */
static uint64_t hurry_until_ms;
static _Atomic pid_t owner;     /* of the inspectors; 0: there was none yet */
static atomic_int n_inspectors; /* with those that are left behind */
static int left_max = TIMED_CALL_LEFT_MAX;
static _Thread_local bool is_inside;

static void unref(struct inspector *i)
{
	if (atomic_fetch_sub(&i->refs, 1) == 1) {
		free(i);
	}
}

/* --- the inspector and its thread ------------------------------------------------------------- */

/* The process may outlive its parent, and must not keep the parent's locks and sockets. With a
 * table of its own, it also has descriptors when the parent has none. */
static int run_process(void *arg)
{
	struct inspector *i = arg;

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != owner) {
		return 1;
	}
	(void)close_range(STDERR_FILENO + 1, ~0u, CLOSE_RANGE_UNSHARE); /* or it shares them */
	(void)prctl(PR_SET_NAME, INSPECTOR_NAME);                       /* cannot fail */
	i->pid = getpid();
	while (!i->is_left) {
		if (sem_wait(&i->asked) == 0) {
			i->look(i->arg);
			i->look = NULL;
			(void)sem_post(&i->answered); /* cannot overflow */
		}
	}
	return 0;
}

static void keep_inspector(void);

/* One that this process has killed is no longer kept. */
static void replace_killed(const struct inspector *i)
{
	if (i->is_left) {
		return;
	}
	(void)pthread_mutex_lock(&mutex); /* these cannot fail */
	if (kept == i) {
		keep_inspector();
	}
	(void)pthread_mutex_unlock(&mutex);
}

/* waitpid(3) would write to the local storage. */
static void *run_thread(void *arg)
{
	_Alignas(16) char stack[STACK_BYTES];
	struct inspector *i = arg;
	int status = 0;
	pid_t pid;

	is_inside = true;
	pid = clone(run_process, stack + sizeof(stack), CLONE_VM | CLONE_FILES, i);
	while (pid > 0 && syscall(SYS_wait4, pid, &status, __WALL, NULL) < 0 && errno == EINTR) {
	}
	i->pid = 0;
	n_inspectors--;
	i->has_ended = true;
	(void)sem_post(&i->answered); /* cannot overflow */
	/* After any other end, the next one could end likewise, again and again. */
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
		replace_killed(i);
	}
	unref(i);
	return NULL;
}

/* No signal handler may run in the process. Only pthread_create() can fail. */
static bool start_thread(struct inspector *i)
{
	sigset_t all, before;
	pthread_attr_t attr;
	pthread_t thread;
	int rc;

	(void)pthread_attr_init(&attr);
	(void)pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	(void)pthread_attr_setstacksize(&attr, 2 * STACK_BYTES);
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(&thread, &attr, run_thread, i);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	(void)pthread_attr_destroy(&attr);
	return rc == 0;
}

/* NULL: the system has no room for it. */
static struct inspector *inspector_new(void)
{
	struct inspector *i = calloc(1, sizeof(*i));

	if (i == NULL) {
		return NULL;
	}
	i->refs = 2;
	(void)sem_init(&i->asked, 0, 0); /* these cannot fail */
	(void)sem_init(&i->answered, 0, 0);
	n_inspectors++;
	if (!start_thread(i)) {
		n_inspectors--;
		free(TAKE(i));
	}
	return i;
}

/* An inspector that has not begun yet sees the flag instead of the signal. */
static void end_process(struct inspector *i)
{
	pid_t pid;

	i->is_left = true;
	pid = i->pid;
	if (pid != 0) {
		(void)kill(pid, SIGKILL); /* it may have just ended */
	}
}

/* --- looks ------------------------------------------------------------------------------------ */

static bool is_blocked(const struct inspector *i, bool if_unknown)
{
	const pid_t pid = i->pid;
	char text[256];

	if (pid == 0) {
		return false;
	}
	if (file_read(FORMAT(32, "/proc/%d/status", (int)pid), text, sizeof(text)) <= 0) {
		return if_unknown; /* as without a free descriptor */
	}
	return strstr(text, "\nState:\tR") == NULL && strstr(text, "\nState:\tt") == NULL;
}

/* False: `ms` have passed without an answer. */
static bool await_answer(struct inspector *i, unsigned ms)
{
	struct timespec end;
	uint64_t ns;
	int rc;

	(void)clock_gettime(CLOCK_MONOTONIC, &end); /* cannot fail */
	ns = (uint64_t)end.tv_nsec + ms * UINT64_C(1000000);
	end.tv_sec += (time_t)(ns / 1000000000);
	end.tv_nsec = (long)(ns % 1000000000);
	do {
		rc = sem_clockwait(&i->answered, CLOCK_MONOTONIC, &end);
	} while (rc < 0 && errno == EINTR);
	return rc == 0;
}

/* Time is counted in waits that have passed, so a pause of both processes fails no look. */
static bool await_look(struct inspector *i)
{
	const unsigned step_ms = clock_boot_ms() < hurry_until_ms ? HURRIED_MS : blocked_ms;

	for (unsigned ms = 0; ms < RUNNABLE_TIMES * blocked_ms; ms += step_ms) {
		if (await_answer(i, step_ms)) {
			return i->look == NULL;
		}
		if (is_blocked(i, ms + step_ms >= blocked_ms)) {
			break;
		}
	}
	return sem_trywait(&i->answered) == 0 && i->look == NULL;
}

/* A child that shares this memory must not touch `kept`. */
static bool is_owner(void)
{
	return owner == 0 || owner == getpid();
}

static void forget_inspectors(void)
{
	free(TAKE(kept));
	owner = 0;
	n_inspectors = 0;
}

/* Leaves `kept` NULL if no inspector can be had. */
static void keep_inspector(void)
{
	static bool has_hooks;

	if (!has_hooks) { /* these fail only without memory, and a zombie may stay then */
		has_hooks = true;
		(void)atexit(timed_call_stop);
		(void)pthread_atfork(NULL, NULL, forget_inspectors);
	}
	owner = getpid();
	if (kept != NULL && kept->has_ended) {
		unref(TAKE(kept));
	}
	if (kept == NULL && n_inspectors < left_max) {
		kept = inspector_new();
	}
}

static bool look_with_kept(void (*look)(void *arg), void *arg, size_t size)
{
	bool done;

	memcpy(kept->arg, arg, size);
	kept->look = look;
	(void)sem_post(&kept->asked); /* cannot overflow */
	done = await_look(kept);
	if (!done) {
		end_process(kept);
		hurry_until_ms = clock_boot_ms() + HURRY_MS;
	}
	memcpy(arg, kept->arg, size);
	if (!done) {
		unref(TAKE(kept));
		keep_inspector();
	}
	return done;
}

bool timed_call(void (*look)(void *arg), void *arg, size_t size)
{
	bool done;

	ASSERT(size <= TIMED_CALL_BYTES);
	if (is_inside) {
		look(arg);
		return true;
	}
	(void)pthread_mutex_lock(&mutex); /* these cannot fail */
	ASSERT(is_owner());
	keep_inspector();
	done = kept != NULL && look_with_kept(look, arg, size);
	if (!done) {
		guess_count(GUESS_PROCESS_IS_UNREADABLE);
	}
	(void)pthread_mutex_unlock(&mutex);
	return done;
}

bool timed_call_is_inside(void)
{
	return is_inside;
}

bool timed_call_has_reserve(void)
{
	return n_inspectors < left_max / 2;
}

void timed_call_start(void)
{
	(void)pthread_mutex_lock(&mutex); /* these cannot fail */
	keep_inspector();
	(void)pthread_mutex_unlock(&mutex);
}

/* If another thread is in a look, the inspector ends with that thread. */
void timed_call_stop(void)
{
	if (pthread_mutex_trylock(&mutex) != 0) {
		return;
	}
	if (kept != NULL) {
		end_process(kept);
		(void)await_answer(kept, RUNNABLE_TIMES * blocked_ms); /* or a zombie may stay */
		unref(TAKE(kept));
	}
	(void)pthread_mutex_unlock(&mutex);
}

void timed_call_limit(unsigned ms, int n)
{
	blocked_ms = ms;
	left_max = n;
	hurry_until_ms = 0;
}
