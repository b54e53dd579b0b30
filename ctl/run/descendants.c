/*
 * descendants.c - finds the processes below this one in /proc, and signals them.
 */
#include "ctl/run/descendants.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "common/format.h"
#include "common/proc_stat.h"

#define PIDS_IN_A_TICK 16384 /* half of the usual smallest pid_max; no machine forks so fast */

struct process_list {
	struct proc_stat *all; /* owned */
	size_t n, room;
	bool has_own_pids; /* system calls take the numbers of /proc */
	bool by_group;     /* signal whole process groups where possible */
};

/* --- reading /proc --------------------------------------------------------------------- */

/* false: the process is gone. */
static bool read_stat(int dir, const char *name, struct proc_stat *ret_process)
{
	char path[NAME_MAX + sizeof "/stat"], text[1024];
	ssize_t len;
	int fd;

	(void)snprintf(path, sizeof path, "%s/stat", name);
	fd = openat(dir, path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		return false;
	}
	len = read(fd, text, sizeof text - 1);
	(void)close(fd); /* only read from */
	text[MAX(len, 0)] = '\0';
	return proc_stat_parse(text, ret_process);
}

static struct process_id id_of(const struct proc_stat *p)
{
	return (struct process_id){(pid_t)p->task.pid, p->task.start};
}

struct process_id process_self(void)
{
	struct proc_stat self = {0};

	(void)read_stat(AT_FDCWD, "/proc/self", &self); /* otherwise the pid is 0 */
	return id_of(&self);
}

static void read_all(struct process_list *list)
{
	DIR *proc = opendir("/proc");
	const struct dirent *entry;

	if (proc == NULL) {
		return;
	}
	while ((entry = readdir(proc)) != NULL) {
		GROW(list->all, list->room, list->n + 1);
		if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9') {
			list->n += read_stat(dirfd(proc), entry->d_name, &list->all[list->n]);
		}
	}
	(void)closedir(proc); /* only read from */
}

/* --- lists of children ----------------------------------------------------------------- */

static struct children read_children(const char *path)
{
	FILE *file = fopen(path, "re");
	struct children c = {0};
	pid_t child;

	if (file == NULL) {
		return c;
	}
	while (fscanf(file, "%d", &child) == 1) {
		GROW(c.pids, c.room, c.n + 1);
		c.pids[c.n++] = child;
	}
	(void)fclose(file); /* only read from */
	return c;
}

/* Returns `c->n` if the list lacks `pid`. */
static size_t index_of(const struct children *c, pid_t pid)
{
	size_t i = 0;

	while (i < c->n && c->pids[i] != pid) {
		i++;
	}
	return i;
}

void children_init(struct children *c)
{
	*c = read_children("/proc/thread-self/children");
}

void children_forget(struct children *c, pid_t pid)
{
	const size_t i = index_of(c, pid);

	if (i < c->n) {
		c->pids[i] = c->pids[--c->n];
	}
}

void children_fini(struct children *c)
{
	free(c->pids);
}

/* --- hidden processes ------------------------------------------------------------------ */

/* With hidepid, /proc hides a process of the same user that is not dumpable, such as ssh-agent. But
 * it is named among the children of its parent. Such a process has no state here, and may ignore
 * any signal. */
static bool is_hidden(const struct proc_stat *p)
{
	return p->state == 0;
}

/* false: /proc shows the child, or it is gone. */
static bool read_hidden(pid_t child, struct proc_stat *ret_process)
{
	pid_t group;

	if (read_stat(AT_FDCWD, FORMAT(32, "/proc/%d", child), ret_process) ||
		(group = getpgid(child)) < 0) {
		return false;
	}
	*ret_process = (struct proc_stat){
		.task.pid = (uint32_t)child, .group = (uint32_t)group, .ignored = UINT64_MAX};
	return true;
}

static size_t take_hidden_of_thread(struct process_list *list, size_t found, const char *path)
{
	struct children children = read_children(path);
	struct proc_stat p;

	for (size_t i = 0; i < children.n; i++) {
		if (read_hidden(children.pids[i], &p)) {
			GROW(list->all, list->room, list->n + 1);
			list->all[list->n] = p;
			list->all[list->n++] = list->all[found];
			list->all[found++] = p;
		}
	}
	children_fini(&children);
	return found;
}

/* Put the hidden children of `parent` behind the first `found` processes. Returns the new number.
 * The hidden children of a hidden process are found when it has ended, and they are ours. */
static size_t take_hidden(struct process_list *list, size_t found, pid_t parent)
{
	DIR *threads = opendir(FORMAT(32, "/proc/%d/task", parent));
	const struct dirent *entry;

	if (threads == NULL) {
		return found;
	}
	while ((entry = readdir(threads)) != NULL) {
		const int tid = atoi(entry->d_name);

		if (tid != 0) {
			found = take_hidden_of_thread(
				list, found, FORMAT(64, "/proc/%d/task/%d/children", parent, tid));
		}
	}
	(void)closedir(threads); /* only read from */
	return found;
}

/* --- choosing -------------------------------------------------------------------------- */

/* Within a tick, the lower pid is the older one, unless the pids have wrapped between the two.
 * gVisor shows 0 for all start times, so a distance says nothing there. */
static bool is_older(struct process_id a, struct process_id b)
{
	const bool has_wrapped = a.start_ticks != 0 && abs(a.pid - b.pid) > PIDS_IN_A_TICK;

	if (a.start_ticks != b.start_ticks) {
		return a.start_ticks < b.start_ticks;
	}
	return has_wrapped ? a.pid > b.pid : a.pid < b.pid;
}

/* Move the children of `parent` behind the first `found` processes. Returns the new number. */
static size_t take_children(
	struct process_list *list, size_t found, pid_t parent, struct process_id since)
{
	for (size_t i = found; i < list->n; i++) {
		const struct proc_stat p = list->all[i];

		if ((pid_t)p.ppid == parent && !is_older(id_of(&p), since)) {
			list->all[i] = list->all[found];
			list->all[found++] = p;
		}
	}
	return list->has_own_pids ? take_hidden(list, found, parent) : found;
}

static bool is_meant(const struct proc_stat *p, const struct descendants *which)
{
	if (is_hidden(p) && index_of(&which->older, (pid_t)p->task.pid) < which->older.n) {
		return false;
	}
	return (which->except_group == 0 || (pid_t)p->group != which->except_group) &&
	       (which->ignoring == 0 || (p->ignored >> (which->ignoring - 1) & 1) != 0);
}

struct process_list *descendants_find(const struct descendants *which)
{
	struct process_list *list = xcalloc(1, sizeof *list);
	const pid_t self = process_self().pid;
	size_t found;

	if (self == 0) {
		return list;
	}
	list->has_own_pids = self == getpid();
	read_all(list);
	found = take_children(list, 0, self, which->since);
	for (size_t i = 0; i < found; i++) {
		found = take_children(
			list, found, id_of(&list->all[i]).pid, (struct process_id){0});
	}
	list->n = 0;
	for (size_t i = 0; i < found; i++) {
		if (is_meant(&list->all[i], which)) {
			list->all[list->n++] = list->all[i];
		}
	}
	list->by_group = list->has_own_pids && which->ignoring == 0;
	return list;
}

size_t descendants_count(const struct process_list *list)
{
	return list->n;
}

void descendants_free(struct process_list *list)
{
	if (list != NULL) {
		free(list->all);
		free(list);
	}
}

/* --- signalling ------------------------------------------------------------------------ */

/* The descriptor of /proc/PID stays with its process, so the signal cannot reach another one that
 * has got the number since. For a hidden process, the number has to do. */
static void signal_one(const struct proc_stat *p, int sig)
{
	struct proc_stat now;
	char path[32];
	int dir;

	if (is_hidden(p)) {
		(void)kill((pid_t)p->task.pid, sig); /* it may have just ended */
		return;
	}
	(void)snprintf(path, sizeof path, "/proc/%u", p->task.pid);
	dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir < 0) {
		return;
	}
	if (read_stat(dir, ".", &now) && now.task.start == p->task.start &&
		syscall(SYS_pidfd_send_signal, dir, sig, NULL, 0) < 0 && errno == ENOSYS &&
		process_self().pid == getpid()) {
		(void)kill((pid_t)p->task.pid, sig); /* before Linux 5.1 */
	}
	(void)close(dir); /* only read from */
}

static bool has_leader(const struct process_list *list, uint32_t group)
{
	for (size_t i = 0; i < list->n; i++) {
		if (list->all[i].task.pid == group) {
			return list->all[i].group == group;
		}
	}
	return false;
}

void descendants_signal(const struct process_list *list, int sig)
{
	for (size_t i = 0; i < list->n; i++) {
		const struct proc_stat *p = &list->all[i];

		if (!list->by_group || !has_leader(list, p->group)) {
			signal_one(p, sig);
		} else if (p->task.pid == p->group) {
			/* This also reaches a child that was forked after the list was taken. */
			(void)kill(-(pid_t)p->group, sig);
		}
	}
}
