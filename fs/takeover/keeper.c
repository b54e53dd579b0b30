/*
 * keeper.c - starts the guard, and watches it: see keeper.h.
 *
 * A pair of sockets connects coordd and its guard. Nothing is sent: each sees by it that the other
 * has ended. The link to a supervisor serves for the same. If the supervisor is killed, coordd goes
 * on with a guard of its own.
 */
#include "fs/takeover/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/takeover/guard.h"
#include "fs/proc/procfs.h"
#include "fs/proc/task.h"
#include "fs/takeover/parent.h"
#include "fs/takeover/socket.h"

/* Before another guard is started. The time doubles if that one ends before it has run for
 * RESTART_MAX_MS: perhaps no guard can run. Arbitrary. */
#define RESTART_MS 100
#define RESTART_MAX_MS 60000

struct guard_keeper {
	struct guard_options o;
	char *dir;    /* owned; absolute, as it tells the guards of several nodes apart */
	int listener; /* -1: none */
	uv_timer_t restart;
	uint64_t restart_ms; /* the next delay */
	int error;           /* of the last start */
	uint64_t started_ms; /* uv_now(); the last guard */
	uv_poll_t watch;     /* of `fd` */
	int fd;              /* our end of the pair; -1: there is no guard */
	pid_t pid;
	bool supervised; /* `pid` is the supervisor */
	int open_handles;
};

void guard_end(const struct core_task *guard)
{
	if (guard->pid != 0) {
		/* After a planned restart, the predecessor's guard is a child of this process. */
		(void)waitpid(
			(pid_t)guard->pid, NULL, task_signal(guard, SIGKILL, NULL) ? 0 : WNOHANG);
	}
}

static int spawn(struct guard_keeper *k, int its_end)
{
	const int numbers[GUARD_ARGS] = {[GUARD_ARG_JOURNAL] = journal_fd(k->o.journal),
		[GUARD_ARG_COORDD] = its_end,
		[GUARD_ARG_MOUNT] = k->o.mount_fd,
		[GUARD_ARG_LISTENER] = k->listener,
		[GUARD_ARG_GENERATION] = (int)journal_head(k->o.journal)->generation + 1};
	char *argv[GUARD_ARGS + 1] = {(char[]){GUARD_NAME}, k->dir};
	char texts[GUARD_ARGS][16];
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	int rc;

	(void)posix_spawn_file_actions_init(&files); /* these fail only without memory */
	(void)posix_spawnattr_init(&attr);
	for (int i = GUARD_ARG_JOURNAL; i < GUARD_ARGS; i++) {
		(void)snprintf(texts[i], sizeof(texts[i]), "%d", numbers[i]);
		argv[i] = texts[i];
		if (i != GUARD_ARG_GENERATION && numbers[i] >= 0) { /* it stays open */
			(void)posix_spawn_file_actions_adddup2(&files, numbers[i], numbers[i]);
		}
	}
	(void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID);
	/* Also finds a program that was replaced by an upgrade. */
	rc = posix_spawn(&k->pid, "/proc/self/exe", &files, &attr, argv, environ);
	(void)posix_spawnattr_destroy(&attr);
	(void)posix_spawn_file_actions_destroy(&files);
	return -rc;
}

static void start(struct guard_keeper *k);

static void on_restart(uv_timer_t *timer)
{
	start(timer->data);
}

static void start_later(struct guard_keeper *k)
{
	if (uv_now(k->restart.loop) - k->started_ms >= RESTART_MAX_MS) {
		k->restart_ms = RESTART_MS;
	}
	(void)uv_timer_start(&k->restart, on_restart, k->restart_ms, 0); /* cannot fail */
	k->restart_ms = MIN(2 * k->restart_ms, RESTART_MAX_MS);
}

static void reap(struct guard_keeper *k)
{
	(void)close(k->fd);
	k->fd = -1;
	if (!k->supervised) {
		(void)kill(k->pid, SIGKILL); /* it has ended, or does nothing but wait */
		(void)waitpid(k->pid, NULL, 0);
	}
}

static void on_closed(uv_handle_t *handle)
{
	struct guard_keeper *k = handle->data;

	if (--k->open_handles == 0) {
		free(k->dir);
		free(k);
	}
}

static void on_watch_closed(uv_handle_t *handle)
{
	struct guard_keeper *k = handle->data;

	reap(k);
	if (!uv_is_closing((uv_handle_t *)&k->restart)) {
		start_later(k);
	}
	on_closed(handle);
}

static void on_ended(uv_poll_t *watch, int status, int events)
{
	struct guard_keeper *k = watch->data;

	TRACE(&k->o.trace, TRACE_WARN, "guard.ended", "pid=%d", (int)k->pid);
	uv_close((uv_handle_t *)watch, on_watch_closed);
}

/* A guard that may be signalling is left to finish, and then ends by itself. A supervisor
 * only stops being the guard. */
static void replace_guard(struct guard_keeper *k)
{
	struct journal_head *head = journal_head(k->o.journal);
	const struct core_task before = head->supervised != 0 ? (struct core_task){0} : head->guard;

	head->supervised = 1; /* a successor must never find a supervisor without this */
	proc_set_caller((uint32_t)k->pid); /* a guard has no file of a mount to close */
	task_of((uint32_t)k->pid, &head->guard);
	proc_set_caller(0);
	head->supervised = k->supervised;
	__atomic_store_n(&head->generation, head->generation + 1, __ATOMIC_SEQ_CST);
	if (clock_boot_ms() < head->lease.guard_ms && head->gave_up == 0 && head->lost == 0) {
		guard_end(&before);
	}
	head->gave_up = 0;
}

/* These two return the socket that shows the guard's end, or -errno. */
static int start_own(struct guard_keeper *k)
{
	int pair[2];
	int rc;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0) {
		return -errno;
	}
	rc = spawn(k, pair[1]);
	(void)close(pair[1]);
	if (rc < 0) {
		(void)close(pair[0]);
	}
	return rc < 0 ? rc : pair[0];
}

static int use_supervisor(struct guard_keeper *k)
{
	const struct parent_message m = {PARENT_GUARD, journal_head(k->o.journal)->generation + 1,
		{k->o.mount_fd, journal_fd(k->o.journal)}, k->listener};

	k->pid = getppid();
	return parent_send(&m) ? fcntl(parent_fd(), F_DUPFD_CLOEXEC, 0) : -EPIPE;
}

static void start(struct guard_keeper *k)
{
	int fd = use_supervisor(k);

	k->started_ms = uv_now(k->restart.loop);
	k->supervised = fd >= 0;
	fd = fd >= 0 ? fd : start_own(k);
	k->error = -MIN(fd, 0);
	if (fd < 0) {
		TRACE(&k->o.trace, TRACE_WARN, "guard.off", "text=\"%s\"", strerror(-fd));
		start_later(k);
		return;
	}
	replace_guard(k);
	k->fd = fd;
	(void)uv_poll_init(k->restart.loop, &k->watch, k->fd); /* cannot fail for a new socket */
	k->watch.data = k;
	k->open_handles++;
	(void)uv_poll_start(&k->watch, UV_READABLE | UV_DISCONNECT, on_ended);
}

struct guard_keeper *guard_keeper_open(uv_loop_t *loop, const struct guard_options *o)
{
	struct guard_keeper *k = xcalloc(1, sizeof(*k));

	k->o = *o;
	journal_head(o->journal)->signo = o->signo;
	/* Half of the margin in core/node/lease.c: the rest is left for the holders to end. */
	journal_head(o->journal)->listing_ms = o->ttl_ms / 20;
	k->dir = realpath(o->dir, NULL);
	k->dir = k->dir != NULL ? k->dir : xstrdup(o->dir);
	k->listener = dir_socket_listen(k->dir, GUARD_SOCKET);
	if (k->listener < 0) {
		TRACE(&k->o.trace, TRACE_WARN, "guard.no_socket", "dir=%s text=\"%s\"", k->dir,
			strerror(-k->listener));
		k->listener = -1;
	}
	k->fd = -1;
	(void)uv_timer_init(loop, &k->restart); /* cannot fail */
	k->restart.data = k;
	k->restart_ms = RESTART_MS;
	k->open_handles = 1;
	start(k);
	return k;
}

int guard_keeper_error(const struct guard_keeper *k)
{
	return k->error;
}

void guard_keeper_close(struct guard_keeper *k)
{
	if (k == NULL) {
		return;
	}
	if (k->listener >= 0) {
		dir_socket_close(k->dir, GUARD_SOCKET, k->listener);
	}
	uv_close((uv_handle_t *)&k->restart, on_closed);
	if (k->fd >= 0 && !uv_is_closing((uv_handle_t *)&k->watch)) {
		uv_close((uv_handle_t *)&k->watch, on_watch_closed);
	}
}
