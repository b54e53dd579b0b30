/*
 * keeper.c - see keeper.h.
 *
 * A pair of sockets connects coordd and its guard. Nothing is sent: each sees by it that the other
 * has ended.
 */
#include "fs/takeover/keeper.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "coordfs/util.h"
#include "fs/takeover/guard.h"
#include "fs/proc/proc.h"

/* Before another guard is started. The time doubles if that one ends before it has run for
 * RESTART_MAX_MS: perhaps no guard can run. Arbitrary. */
#define RESTART_MS 100
#define RESTART_MAX_MS 60000

struct guard_keeper {
	struct guard_options o;
	char *dir; /* owned; absolute, as it tells the guards of several nodes apart */
	struct guard_table *table;
	int mount_fd;                 /* borrowed, with `legacy` */
	const struct journal *legacy; /* borrowed; or NULL */
	unsigned socket_number;
	uv_timer_t restart;
	uint64_t restart_ms; /* the next delay */
	uint64_t started_ms; /* uv_now(); the last guard */
	uv_poll_t watch;     /* of `fd` */
	int fd;              /* our end of the pair; -1: there is no guard */
	pid_t pid;
	size_t n_former;
	struct core_task former[GUARDS_MAX]; /* guards of former processes */
	int open_handles;
};

/* --- guards of former processes --------------------------------------------------------------- */

/* Is this path the same directory for the process? In a container it may be another one. */
static bool is_same(uint32_t pid, const char *dir)
{
	char path[4096 + 32];
	struct stat its, ours;

	(void)snprintf(path, sizeof(path), "/proc/%" PRIu32 "/root%s", pid, dir);
	return stat(path, &its) == 0 && stat(dir, &ours) == 0 && its.st_dev == ours.st_dev &&
	       its.st_ino == ours.st_ino;
}

/* Any user can give a process the name and the arguments of a guard. The real uid is checked too,
 * which a setuid program does not change. */
static bool is_of_our_user(uint32_t pid)
{
	char status[1024];
	const char *line = proc_read(pid, "status", status, sizeof(status)) > 0
				   ? strstr(status, "\nUid:")
				   : NULL;
	unsigned real, effective;

	return line != NULL && sscanf(line, "\nUid: %u %u", &real, &effective) == 2 &&
	       real == getuid() && effective == geteuid();
}

static bool is_guard_of(uint32_t pid, const char *dir)
{
	char args[4096 + sizeof(GUARD_NAME)];
	ssize_t n = proc_read(pid, "cmdline", args, sizeof(args));

	return n > (ssize_t)sizeof(GUARD_NAME) && strcmp(args, GUARD_NAME) == 0 &&
	       strcmp(args + sizeof(GUARD_NAME), dir) == 0 && is_same(pid, dir);
}

/* Adds the process if it is a guard of this node. */
static void look(uint32_t pid, const char *dir, struct core_task guards[GUARDS_MAX], size_t *n)
{
	char name[CORE_COMMAND_MAX + 1];

	/* The command line of other processes may not be readable at once. */
	if (pid != 0 && *n < GUARDS_MAX && proc_read(pid, "comm", name, sizeof(name)) > 0 &&
		strcmp(name, GUARD_NAME "\n") == 0 && is_of_our_user(pid) &&
		is_guard_of(pid, dir)) {
		task_of(pid, &guards[(*n)++]);
	}
}

/* After a restart under the mount, the guard is a child of this process, and no other one is left.
 * Otherwise this looks at all processes, which takes long where there are thousands. */
size_t guards_of(const char *dir, struct core_task ret_guards[GUARDS_MAX])
{
	char children[GUARDS_MAX * 11 + 1];
	char file[32];
	const struct dirent *entry;
	const char *at = children;
	DIR *proc;
	size_t n = 0;

	(void)snprintf(file, sizeof(file), "task/%d/children", (int)getpid());
	for (ssize_t len = proc_read((uint32_t)getpid(), file, children, sizeof(children));
		len > 0 && *at != '\0'; at += strcspn(at, " "), at += strspn(at, " ")) {
		look((uint32_t)strtoul(at, NULL, 10), dir, ret_guards, &n);
	}
	proc = n == 0 ? opendir("/proc") : NULL;
	while (proc != NULL && (entry = readdir(proc)) != NULL) {
		look((uint32_t)strtoul(entry->d_name, NULL, 10), dir, ret_guards, &n);
	}
	if (proc != NULL) {
		(void)closedir(proc); /* was only read */
	}
	return n;
}

size_t guards_give_up(const char *dir)
{
	struct core_task guards[GUARDS_MAX];
	size_t n = guards_of(dir, guards);

	for (size_t i = 0; i < n; i++) {
		(void)kill((pid_t)guards[i].pid, GUARD_GIVES_UP); /* it may have ended */
	}
	return n;
}

static void find_former(struct guard_keeper *k)
{
	k->n_former = guards_of(k->dir, k->former);
	/* After a restart under the mount, they are children of this process, which has no others
	 * yet. One without holders has ended already. */
	while (waitpid(-1, NULL, WNOHANG) > 0) {
	}
}

static void end_former(struct guard_keeper *k)
{
	while (k->n_former > 0) {
		const struct core_task *guard = &k->former[--k->n_former];

		(void)task_signal(guard, SIGKILL, NULL);   /* it may have ended */
		(void)waitpid((pid_t)guard->pid, NULL, 0); /* fails if it is not a child */
	}
}

/* --- the guard -------------------------------------------------------------------------------- */

static int spawn(struct guard_keeper *k, int its_end)
{
	char table[16], coordd[16], mount[16], legacy[16];
	char *argv[] = {(char[]){GUARD_NAME}, k->dir, table, coordd, NULL, NULL, NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	int fd = guard_table_fd(k->table);
	int listener = guard_table_shared(k->table)->listener;
	int rc;

	(void)snprintf(table, sizeof(table), "%d", fd);
	(void)snprintf(coordd, sizeof(coordd), "%d", its_end);
	(void)posix_spawn_file_actions_init(&files); /* these fail only without memory */
	(void)posix_spawnattr_init(&attr);
	/* "To the same number": it stays open. */
	(void)posix_spawn_file_actions_adddup2(&files, fd, fd);
	(void)posix_spawn_file_actions_adddup2(&files, its_end, its_end);
	if (k->legacy != NULL) {
		int kept = journal_fd(k->legacy);

		(void)snprintf(mount, sizeof(mount), "%d", k->mount_fd);
		(void)snprintf(legacy, sizeof(legacy), "%d", kept);
		argv[4] = mount;
		argv[5] = legacy;
		(void)posix_spawn_file_actions_adddup2(&files, k->mount_fd, k->mount_fd);
		(void)posix_spawn_file_actions_adddup2(&files, kept, kept);
	}
	if (listener != 0) {
		(void)posix_spawn_file_actions_adddup2(&files, listener, listener);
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
	(void)kill(k->pid, SIGKILL); /* it has ended, or does nothing but wait */
	(void)waitpid(k->pid, NULL, 0);
}

static void on_closed(uv_handle_t *handle)
{
	struct guard_keeper *k = handle->data;

	if (--k->open_handles == 0) {
		guard_table_delete(k->table);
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

static void start(struct guard_keeper *k)
{
	int pair[2] = {-1, -1};
	int rc = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0 ? -errno : 0;

	k->started_ms = uv_now(k->restart.loop);
	rc = rc < 0 ? rc : spawn(k, pair[1]);
	if (pair[1] >= 0) {
		(void)close(pair[1]);
	}
	if (rc < 0) {
		TRACE(&k->o.trace, TRACE_WARN, "guard.off", "text=\"%s\"", strerror(-rc));
		(void)close(pair[0]);
		start_later(k);
		return;
	}
	k->fd = pair[0];
	(void)uv_poll_init(k->restart.loop, &k->watch, k->fd); /* cannot fail for a new socket */
	k->watch.data = k;
	k->open_handles++;
	(void)uv_poll_start(&k->watch, UV_READABLE | UV_DISCONNECT, on_ended);
}

/* --- from coordd ------------------------------------------------------------------------------ */

struct guard_keeper *guard_keeper_open(uv_loop_t *loop, const struct guard_options *o)
{
	struct guard_keeper *k = xcalloc(1, sizeof(*k));
	int rc = guard_table_new(o->signo, &k->table);

	if (rc < 0) {
		TRACE(&o->trace, TRACE_WARN, "guard.off", "text=\"%s\"", strerror(-rc));
		free(k);
		return NULL;
	}
	k->o = *o;
	/* Half of the margin in core/node/lease.c: the rest is left for the holders to end. */
	guard_table_shared(k->table)->listing_ms = o->ttl_ms / 20;
	k->dir = realpath(o->dir, NULL);
	k->dir = k->dir != NULL ? k->dir : xstrdup(o->dir);
	k->fd = -1;
	(void)uv_timer_init(loop, &k->restart); /* cannot fail */
	k->restart.data = k;
	k->restart_ms = RESTART_MS;
	k->open_handles = 1;
	find_former(k);
	return k;
}

struct guard_table *guard_keeper_table(struct guard_keeper *k)
{
	return k == NULL ? NULL : k->table;
}

static void open_socket(struct guard_keeper *k)
{
	int fd = guard_socket_open(k->dir, &k->socket_number);

	if (fd < 0) {
		TRACE(&k->o.trace, TRACE_WARN, "guard.no_socket", "dir=%s text=\"%s\"", k->dir,
			strerror(-fd));
	}
	guard_table_shared(k->table)->listener = MAX(fd, 0);
}

void guard_keeper_start(
	struct guard_keeper *k, int mount_fd, const struct journal *legacy, uint64_t due_ms)
{
	if (k != NULL) {
		guard_table_shared(k->table)->due_ms = due_ms;
		k->mount_fd = mount_fd;
		k->legacy = legacy;
		guard_table_shared(k->table)->keeps_mount = legacy != NULL;
		if (legacy != NULL) {
			open_socket(k);
		}
		start(k);
	}
}

void guard_keeper_lease(struct guard_keeper *k, uint64_t due_ms)
{
	if (k == NULL) {
		return;
	}
	__atomic_store_n(&guard_table_shared(k->table)->due_ms, due_ms, __ATOMIC_RELAXED);
	if (due_ms != 0) {
		end_former(k);
	}
}

void guard_keeper_give_up(struct guard_keeper *k)
{
	if (k != NULL) {
		guard_table_shared(k->table)->gave_up = 1;
	}
}

void guard_keeper_close(struct guard_keeper *k)
{
	if (k == NULL) {
		return;
	}
	if (guard_table_shared(k->table)->listener != 0) {
		guard_socket_close(
			k->dir, k->socket_number, guard_table_shared(k->table)->listener);
	}
	uv_close((uv_handle_t *)&k->restart, on_closed);
	if (k->fd >= 0 && !uv_is_closing((uv_handle_t *)&k->watch)) {
		uv_close((uv_handle_t *)&k->watch, on_watch_closed);
	}
}
