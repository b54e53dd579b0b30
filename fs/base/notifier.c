/*
 * notifier.c - the notifier's list of jobs, its thread and its process: see notifier.h.
 *
 * At the first job, the thread starts the process and then only waits for its end. The process
 * shares the memory and the thread's local storage, so it takes jobs as fast as the thread would.
 */
#include "fs/base/notifier.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "fs/base/fs_internal.h"
#include "fs/base/own_stat.h"
#include "fs/proc/proc.h"

#define STACK_BYTES ((size_t)128 << 10) /* of the process, which needs some paths; arbitrary */
#define POLL_MS 1 /* for the end of a process, if the kernel gives no pidfd; arbitrary */

static struct notifier_job *take_first(struct notifier_job **list)
{
	struct notifier_job *job = *list;

	DL_DELETE(*list, job);
	return job;
}

static struct notifier_job *swap_looks_up(struct notifier *n, struct notifier_job *job)
{
	struct notifier_job *before;

	uv_mutex_lock(&n->mutex);
	before = n->looks_up;
	n->looks_up = job;
	uv_mutex_unlock(&n->mutex);
	return before;
}

static int set_size(struct notifier *n, struct notifier_job *job)
{
	char path[PATH_MAX + sizeof(n->name)];
	int rc;

	(void)snprintf(path, sizeof(path), "%s/%s", n->fs->o.mountpoint, n->name); /* fits */
	(void)swap_looks_up(n, job); /* there was none */
	rc = own_stat_check_size(path, job->size);
	(void)swap_looks_up(n, NULL); /* is still there only after an error */
	return rc;
}

bool notifier_takes_lookup(struct notifier *n, fuse_req_t req, const char *name)
{
	struct notifier_job *job = strcmp(name, n->name) == 0 ? swap_looks_up(n, NULL) : NULL;

	if (job != NULL) {
		job->lookup(n->fs, job, req);
	}
	return job != NULL;
}

/* The kernel cannot ignore a byte that is stored behind the end. */
static void raise_size(struct fuse_session *se, struct notifier_job *job)
{
	struct fuse_bufvec byte = FUSE_BUFVEC_INIT(1);

	byte.buf[0].mem = &job->last_byte;
	/* Both fail only if the kernel has closed the file and forgotten the inode. */
	(void)fuse_lowlevel_notify_store(se, job->ino, (off_t)job->size - 1, &byte, 0);
	(void)fuse_lowlevel_notify_inval_inode(se, job->ino, 0, 0);
}

/* The invalidation comes first: the kernel then ignores all answers with another size. */
static void invalidate(struct notifier *n, struct notifier_job *job)
{
	job->missed = fuse_lowlevel_notify_inval_inode(n->fs->se, job->ino, 0, 0) == -ENOENT;
	job->size_error = 0;
	if (job->sizing == NOTIFIER_RAISE_SIZE) {
		raise_size(n->fs->se, job);
	} else if (job->sizing == NOTIFIER_SET_SIZE) {
		job->size_error = set_size(n, job);
	}
}

/* False: the notifier stops. */
static bool await_job(struct notifier *n)
{
	bool goes_on;

	uv_mutex_lock(&n->mutex);
	while (!n->stopping && n->todo == NULL) {
		uv_cond_wait(&n->cond, &n->mutex);
	}
	goes_on = !n->stopping;
	uv_mutex_unlock(&n->mutex);
	return goes_on;
}

static void do_job(struct notifier *n, bool in_process)
{
	struct notifier_job *job;

	uv_mutex_lock(&n->mutex);
	job = n->stopping ? NULL : take_first(&n->todo);
	n->busy = job != NULL;
	uv_mutex_unlock(&n->mutex);
	if (job == NULL) {
		return;
	}
	if (job->run == NULL) {
		invalidate(n, job);
	} else if (in_process) {
		job->run(n->fs);
	}
	uv_mutex_lock(&n->mutex);
	n->busy = false;
	DL_APPEND(n->done, job);
	uv_mutex_unlock(&n->mutex);
	(void)eventfd_write(n->wake_fd, 1); /* the counter cannot overflow */
}

/* --- the process ------------------------------------------------------------------------------ */

/* The process may outlive coordd, and must not keep its locks and sockets. An empty range fails. */
static void keep_only(unsigned low_fd, unsigned high_fd)
{
	(void)close_range(STDERR_FILENO + 1, low_fd - 1, 0);
	(void)close_range(low_fd + 1, high_fd - 1, 0);
	(void)close_range(high_fd + 1, ~0u, 0);
}

/* The record is written while this process shares the lock on the data directory, so no successor
 * can miss it. */
static int run_process(void *arg)
{
	struct notifier *n = arg;
	const int fuse_fd = fuse_session_fd(n->fs->se);
	struct proc_stat self;

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != n->parent ||
		!proc_read_stat((uint32_t)getpid(), &self)) {
		return 1;
	}
	n->record->process = self.task;
	keep_only((unsigned)MIN(fuse_fd, n->wake_fd), (unsigned)MAX(fuse_fd, n->wake_fd));
	(void)prctl(PR_SET_NAME, n->command); /* cannot fail */
	while (await_job(n)) {
		do_job(n, true);
	}
	return 0;
}

/* Returns when the notifier stops, or if no process can be started. CLONE_VFORK would leave this
 * thread in the state D, which counts as load. waitpid(3) would write to the local storage. */
static void work_in_process(struct notifier *n)
{
	_Alignas(16) char stack[STACK_BYTES];
	const pid_t pid = clone(run_process, stack + sizeof(stack), CLONE_VM, n);
	int status = 0;

	while (pid > 0 && syscall(SYS_wait4, pid, &status, __WALL, NULL) < 0 && errno == EINTR) {
	}
	if (WIFSIGNALED(status)) { /* it may have had the mutex, or half a job */
		(void)kill(n->parent, SIGKILL);
	}
}

bool notifier_record_lives(const struct notifier_record *r)
{
	const uint32_t pid = r->process.pid;
	struct proc_stat st;

	if (pid == 0 || kill((pid_t)pid, 0) < 0) {
		return false;
	}
	return !proc_read_stat(pid, &st) ||
	       (task_same(&st.task, &r->process) && !proc_is_dead(&st));
}

bool notifier_record_is_own(const struct notifier_record *r)
{
	return task_parent(r->process.pid) == (uint32_t)getpid();
}

/* --- the thread ------------------------------------------------------------------------------- */

/* A byte that the predecessor's process stores late must not outlast our invalidations. That
 * process ends when the loop has answered the READ for which it waits. The wait uses no processor
 * time, which the supervisor would take for progress. */
static void await_predecessor(struct notifier *n)
{
	const struct core_task *process = &n->record->process;
	CLEANUP(closep) const int pidfd = (int)syscall(SYS_pidfd_open, process->pid, 0);
	struct pollfd ends[] = {
		{.fd = n->stop_fd, .events = POLLIN}, {.fd = pidfd, .events = POLLIN}};
	struct proc_stat st;

	while (notifier_record_lives(n->record) && poll(ends, 2, pidfd < 0 ? POLL_MS : -1) <= 0) {
	}
	/* After a planned restart, that process is a child of this one. */
	if (proc_read_stat(process->pid, &st) && task_same(&st.task, process)) {
		(void)waitpid((pid_t)process->pid, NULL, __WALL | WNOHANG);
	}
}

static void run(void *arg)
{
	struct notifier *n = arg;
	sigset_t all;

	/* No handler may run in a process that shares the memory. Neither call can fail. */
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_BLOCK, &all, NULL);
	await_predecessor(n);
	while (await_job(n)) {
		work_in_process(n);
		do_job(n, false); /* at the limit for processes: other nodes wait for this job */
	}
}

/* --- the loop --------------------------------------------------------------------------------- */

static void on_wake(uv_poll_t *wake, int status, int events)
{
	struct notifier *n = CONTAINER_OF(wake, struct notifier, wake);
	struct fs *fs = n->fs;
	struct notifier_job *done;
	eventfd_t count;

	(void)eventfd_read(n->wake_fd, &count); /* the list says what is done */
	uv_mutex_lock(&n->mutex);
	done = TAKE(n->done);
	uv_mutex_unlock(&n->mutex);
	fs->o.begin(fs->o.ctx);
	while (done != NULL) {
		struct notifier_job *job = take_first(&done);

		job->done(fs, job); /* may push it again */
	}
}

int notifier_open(
	struct notifier *n, struct fs *fs, struct notifier_record *record, const char *command)
{
	const uv_thread_options_t options = {UV_THREAD_HAS_STACK_SIZE, 4 * STACK_BYTES};
	uint64_t random;
	int rc = uv_random(NULL, NULL, &random, sizeof(random), 0, NULL);

	if (rc < 0) {
		return rc;
	}
	(void)snprintf(n->name, sizeof(n->name), ".size-%016" PRIx64, random); /* fits */
	n->fs = fs;
	n->parent = getpid();
	n->record = record;
	n->command = command;
	if (!fs->o.takeover) {
		record->process.pid = 0; /* it cannot reach a new mount */
	}
	(void)snprintf(record->mountpoint, sizeof(record->mountpoint), "%s", fs->o.mountpoint);
	n->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	n->stop_fd = n->wake_fd >= 0 ? eventfd(0, EFD_CLOEXEC) : -1;
	if (n->stop_fd < 0) {
		close_if_open(n->wake_fd);
		return -errno;
	}
	NEED_MEMORY(uv_mutex_init(&n->mutex) == 0);
	NEED_MEMORY(uv_cond_init(&n->cond) == 0);
	rc = uv_thread_create_ex(&n->thread, &options, run, n);
	if (rc < 0) {
		(void)close(n->wake_fd); /* neither was used */
		(void)close(n->stop_fd);
		return rc;
	}
	NEED_MEMORY(uv_poll_init(fs->loop, &n->wake, n->wake_fd) == 0);
	n->wake.data = fs;
	(void)uv_poll_start(&n->wake, UV_READABLE, on_wake); /* cannot fail for a new descriptor */
	return 0;
}

void notifier_push(struct notifier *n, struct notifier_job *job)
{
	uv_mutex_lock(&n->mutex);
	DL_APPEND(n->todo, job);
	uv_cond_signal(&n->cond);
	uv_mutex_unlock(&n->mutex);
}

bool notifier_is_idle(struct notifier *n)
{
	bool idle;

	uv_mutex_lock(&n->mutex);
	idle = n->todo == NULL && !n->busy;
	uv_mutex_unlock(&n->mutex);
	return idle;
}

bool notifier_stop(struct notifier *n)
{
	bool idle;

	uv_mutex_lock(&n->mutex);
	n->stopping = true;
	(void)eventfd_write(n->stop_fd, 1); /* the counter cannot overflow */
	idle = !n->busy;
	uv_cond_signal(&n->cond);
	uv_mutex_unlock(&n->mutex);
	return idle;
}

void notifier_close(struct notifier *n, uv_close_cb closed)
{
	(void)notifier_stop(n);
	(void)uv_thread_join(&n->thread); /* cannot fail: it is ours */
	uv_cond_destroy(&n->cond);
	uv_mutex_destroy(&n->mutex);
	uv_close((uv_handle_t *)&n->wake, closed);
	(void)close(n->wake_fd); /* the loop polls it no longer */
	(void)close(n->stop_fd);
}
