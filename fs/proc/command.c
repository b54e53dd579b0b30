/*
 * command.c - see command.h.
 *
 * The keeper is a subreaper, so each process of the command stays below it. A process that has got
 * SIGKILL cannot fork any more. So the command is over when the tree has no new process. A walk
 * can miss one whose parent ends just then, so two walks in a row must find none.
 */
#include "fs/proc/command.h"

#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <uthash.h>

#include "common/files.h"
#include "common/keeper_name.h"
#include "fs/proc/children.h"
#include "fs/proc/proc.h"

#define WALKS_MAX 16u /* limits how long the loop waits; arbitrary */

/* From the file `status` of a process. */
struct identity {
	uint32_t parent;
	uint32_t real_uid, effective_uid, saved_uid;
	bool kills_any; /* it has CAP_KILL in its user namespace */
	bool is_keeper;
	bool is_zombie;
};

struct killed {
	uint32_t pid;
	UT_hash_handle hh;
};

struct killing {
	uint32_t keeper;
	struct identity rights; /* of the keeper */
	struct killed *killed;  /* uthash; owned */
};

static unsigned long long number_after(const char *status, const char *field, int skip, int base)
{
	const char *line = strstr(status, field);
	char *at = line != NULL ? (char *)(uintptr_t)line + strlen(field) : NULL;
	unsigned long long number = 0;

	for (int i = 0; at != NULL && i <= skip; i++) {
		number = strtoull(at, &at, base);
	}
	return number;
}

/* false: the process is gone. */
static bool read_identity(uint32_t pid, struct identity *ret_identity)
{
	static const char name[] = "Name:\t" KEEPER_NAME "\n";
	char status[PROC_STATUS_BYTES];

	if (proc_read_status(pid, status) <= 0 || strstr(status, "\nUid:") == NULL) {
		return false;
	}
	*ret_identity = (struct identity){
		.parent = (uint32_t)number_after(status, "\nPPid:", 0, 10),
		.real_uid = (uint32_t)number_after(status, "\nUid:", 0, 10),
		.effective_uid = (uint32_t)number_after(status, "\nUid:", 1, 10),
		.saved_uid = (uint32_t)number_after(status, "\nUid:", 2, 10),
		.kills_any = (number_after(status, "\nCapEff:", 0, 16) >> CAP_KILL & 1) != 0,
		.is_keeper = strncmp(status, name, strlen(name)) == 0,
		.is_zombie = strstr(status, "\nState:\tZ") != NULL &&
			     number_after(status, "\nThreads:", 0, 10) == 1,
	};
	return true;
}

/* Do the user namespaces of two processes have the same users? Which namespace a process is in,
 * /proc shows only to those who may trace it. */
static bool have_same_users(uint32_t pid, uint32_t other)
{
	char map[4096], other_map[sizeof map];

	return proc_read(pid, "uid_map", map, sizeof map) > 0 &&
	       proc_read(other, "uid_map", other_map, sizeof other_map) > 0 &&
	       strcmp(map, other_map) == 0;
}

/* The rule of kill(2). Anybody can get CAP_KILL in a new user namespace, where it does not cover
 * the children that have stayed outside. */
static bool may_kill(const struct killing *k, uint32_t pid, const struct identity *target)
{
	const struct identity *sender = &k->rights;

	if (sender->effective_uid == target->real_uid ||
		sender->effective_uid == target->saved_uid ||
		sender->real_uid == target->real_uid || sender->real_uid == target->saved_uid) {
		return true;
	}
	return sender->kills_any &&
	       (have_same_users(k->keeper, (uint32_t)getpid()) || have_same_users(k->keeper, pid));
}

/* A pidfd pins the process, so the signal reaches the one whose identity was read, or none. Without
 * a free descriptor, the pid has to do. */
static bool send_kill(int pidfd, uint32_t pid)
{
	return pidfd >= 0 ? syscall(SYS_pidfd_send_signal, pidfd, SIGKILL, NULL, 0) == 0
			  : kill((pid_t)pid, SIGKILL) == 0;
}

/* Kill the process if that is allowed. false: the pid is no longer that of the child. */
static bool kill_child(struct killing *k, struct child c)
{
	CLEANUP(closep) int pidfd = (int)syscall(SYS_pidfd_open, c.pid, 0);
	struct identity is;

	if ((pidfd < 0 && errno == ESRCH) || !read_identity(c.pid, &is) ||
		(is.parent != c.parent && is.parent != k->keeper)) {
		return false;
	}
	if (!is.is_zombie && may_kill(k, c.pid, &is) && c.pid != (uint32_t)getpid() &&
		send_kill(pidfd, c.pid)) {
		(void)TABLE_GET(k->killed, pid, c.pid);
	}
	return true;
}

/* Parents go first, so that none sees its child die and goes on with its next step. */
static void walk(struct killing *k)
{
	struct children list = {0};

	children_add(&list, k->keeper);
	for (size_t i = 0; i < list.n; i++) {
		const struct child c = list.all[i];
		const size_t before = list.n;

		children_add(&list, c.pid); /* first: its end passes them to the keeper */
		if (!kill_child(k, c)) {
			list.n = before;
		}
	}
	free(list.all);
}

static size_t kill_below(uint32_t keeper, uint32_t uid)
{
	struct killing k = {.keeper = keeper};
	unsigned quiet = 0;
	size_t n = 0;

	if (!read_identity(keeper, &k.rights) || !k.rights.is_keeper ||
		k.rights.effective_uid != uid) {
		return 0;
	}
	for (unsigned i = 0; i < WALKS_MAX && quiet < 2; i++) {
		walk(&k);
		quiet = HASH_COUNT(k.killed) == n ? quiet + 1 : 0;
		n = HASH_COUNT(k.killed);
	}
	TABLE_FREE(k.killed);
	return n;
}

/* Is it known that the process of `seen_ms` has ended? If the look fails, its user and the name of
 * its keeper have to identify it: they can be read without an inspector. */
static bool is_gone(uint32_t pid, uint64_t seen_ms)
{
	const uint64_t seen_ticks = (seen_ms + 1) * (uint64_t)sysconf(_SC_CLK_TCK) / 1000;
	struct core_task task;

	return task_of_since(pid, seen_ticks, &task) && task.pid != pid;
}

size_t command_kill(uint32_t pid, uint32_t uid, uint64_t seen_ms)
{
	struct children list = {0};
	struct identity is;
	size_t n = 0;

	if (!task_proc_is_own() || is_gone(pid, seen_ms) || !read_identity(pid, &is) ||
		is.effective_uid != uid) {
		return 0;
	}
	if (is.is_keeper) {
		return kill_below(pid, uid);
	}
	children_add(&list, pid);
	for (size_t i = 0; i < list.n; i++) {
		n += kill_below(list.all[i].pid, uid);
	}
	free(list.all);
	return n;
}
