/*
 * pod.c - reads the host name of a process: the inspector enters its UTS namespace for a moment.
 *
 * /proc/PID/environ and /proc/PID/root/etc/hostname would need fewer rights, but reading them can
 * wait for the mount.
 */
#include "fs/proc/pod.h"

#include <sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include "common/files.h"
#include "fs/proc/procfs.h"
#include "fs/proc/task.h"
#include "fs/proc/timed_call.h"

#define MACHINE_NAMESPACE 0xEFFFFFFEu /* PROC_UTS_INIT_INO, of linux/proc_ns.h */
#define CACHED 64 /* processes; arbitrary. A look costs as much as several delegated locks */

struct cached {
	struct core_task task;
	char name[CORE_POD_MAX + 1]; /* "": none */
};

static int open_own_namespace(void)
{
	return open("/proc/thread-self/ns/uts", O_RDONLY | O_CLOEXEC);
}

/* Without this right, the inspector could neither enter another namespace nor return. */
static bool may_enter_namespaces(void)
{
	static bool tried, may;

	if (!tried) {
		CLEANUP(closep) const int own = open_own_namespace();

		tried = own >= 0 || !proc_is_unknown();
		may = own >= 0 && setns(own, CLONE_NEWUTS) == 0;
	}
	return may;
}

static void read_name(int theirs, char ret_name[CORE_POD_MAX + 1])
{
	CLEANUP(closep) const int own = open_own_namespace();
	struct utsname here, there;

	(void)uname(&here); /* these cannot fail */
	if (own < 0 || setns(theirs, CLONE_NEWUTS) < 0) {
		return;
	}
	(void)uname(&there);
	if (setns(own, CLONE_NEWUTS) < 0) {
		_exit(1); /* for lack of memory; the next inspector is in the right namespace */
	}
	if (strcmp(here.nodename, there.nodename) != 0) {
		(void)snprintf(ret_name, CORE_POD_MAX + 1, "%s", there.nodename);
	}
}

static void look_at_name(void *arg)
{
	struct cached *c = arg;
	CLEANUP(closep) const int theirs = proc_open(c->task.pid, "ns/uts", O_RDONLY);
	struct stat st;

	if (theirs >= 0 && fstat(theirs, &st) == 0 && st.st_ino != MACHINE_NAMESPACE) {
		read_name(theirs, c->name);
	}
}

const char *pod_of(const struct core_task *task)
{
	static struct cached cache[CACHED];
	struct cached *c = &cache[task->pid % CACHED];

	if (!task_same(&c->task, task)) {
		*c = (struct cached){.task = *task};
		if (task->pid != 0 && may_enter_namespaces() &&
			!timed_call(look_at_name, c, sizeof(*c))) {
			c->name[0] = '\0';
		}
	}
	return c->name[0] != '\0' ? c->name : NULL;
}
