/*
 * killed.c - finds killed threads that cannot end, and what they wait for: see killed.h.
 */
#include "fs/proc/killed.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "fs/proc/descriptors.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

static const struct {
	long number;
	enum killed_call call;
	size_t fd; /* which argument is the descriptor, if the call has one */
} calls[] = {
	{SYS_write, KILLED_CHANGES, 0},
	{SYS_writev, KILLED_CHANGES, 0},
	{SYS_pwrite64, KILLED_CHANGES, 0},
	{SYS_pwritev, KILLED_CHANGES, 0},
	{SYS_pwritev2, KILLED_CHANGES, 0},
	{SYS_sendfile, KILLED_CHANGES, 0},
	{SYS_splice, KILLED_CHANGES, 2},
	{SYS_copy_file_range, KILLED_CHANGES, 2},
	{SYS_ftruncate, KILLED_CHANGES, 0},
	{SYS_fallocate, KILLED_CHANGES, 0},
	{SYS_fsync, KILLED_CHANGES, 0},
	{SYS_fdatasync, KILLED_CHANGES, 0},
	{SYS_fchmod, KILLED_CHANGES, 0},
	{SYS_fchown, KILLED_CHANGES, 0},
	{SYS_fsetxattr, KILLED_CHANGES, 0},
	{SYS_fremovexattr, KILLED_CHANGES, 0},
	{SYS_lseek, KILLED_CHANGES, 0}, /* SEEK_END takes the inode's lock */
	{SYS_read, KILLED_READS, 0},
	{SYS_readv, KILLED_READS, 0},
	{SYS_openat, KILLED_USES_PATH, 0},
	{SYS_openat2, KILLED_USES_PATH, 0},
	{SYS_truncate, KILLED_USES_PATH, 0},
	{SYS_unlinkat, KILLED_USES_PATH, 0},
	{SYS_linkat, KILLED_USES_PATH, 0},
	{SYS_fchmodat, KILLED_USES_PATH, 0},
	{SYS_fchownat, KILLED_USES_PATH, 0},
	{SYS_utimensat, KILLED_USES_PATH, 0},
	{SYS_setxattr, KILLED_USES_PATH, 0},
	{SYS_lsetxattr, KILLED_USES_PATH, 0},
	{SYS_removexattr, KILLED_USES_PATH, 0},
	{SYS_lremovexattr, KILLED_USES_PATH, 0},
	{SYS_renameat2, KILLED_USES_PATHS, 0},
#ifdef SYS_renameat /* not on every architecture, like the next */
	{SYS_renameat, KILLED_USES_PATHS, 0},
#endif
#ifdef SYS_open
	{SYS_open, KILLED_USES_PATH, 0},
	{SYS_creat, KILLED_USES_PATH, 0},
	{SYS_unlink, KILLED_USES_PATH, 0},
	{SYS_link, KILLED_USES_PATH, 0},
	{SYS_chmod, KILLED_USES_PATH, 0},
	{SYS_chown, KILLED_USES_PATH, 0},
	{SYS_lchown, KILLED_USES_PATH, 0},
	{SYS_rename, KILLED_USES_PATHS, 0},
#endif
};

/* --- one thread ----------------------------------------------------------------------------- */

/* How often the thread has gone to sleep. false: it is not in an uninterruptible sleep. */
static bool read_sleeps(uint32_t tid, uint64_t *ret_sleeps)
{
	static const char field[] = "\nvoluntary_ctxt_switches:";
	char text[PROC_STATUS_BYTES];
	const char *at;

	if (proc_read_status(tid, text) <= 0 || strstr(text, "\nState:\tD") == NULL ||
		(at = strstr(text, field)) == NULL) {
		return false;
	}
	*ret_sleeps = strtoull(at + strlen(field), NULL, 10);
	return true;
}

bool killed_still_sleeps(const struct killed_thread *t)
{
	uint64_t sleeps;

	return read_sleeps(t->tid, &sleeps) && sleeps == t->sleeps;
}

/* A process in a chroot does not show the mounts outside it. */
static bool read_file(struct killed_thread *t, unsigned fd)
{
	struct proc_file file;

	if (!descriptors_read(t->tid, fd, &file)) {
		return false;
	}
	t->ino = file.ino;
	t->dev = task_mount_device(t->tid, file.mount);
	if (t->dev == 0) {
		t->dev = task_mount_device((uint32_t)getpid(), file.mount);
	}
	return t->dev != 0;
}

/* Some kernels take the inode's lock at each close(2), also in a process that exits. */
static bool waits_to_close(uint32_t tid)
{
	char text[64];

	return proc_read(tid, "wchan", text, sizeof(text)) > 0 &&
	       strncmp(text, "fuse_flush", strlen("fuse_flush")) == 0;
}

/* A thread that exits has no memory any more, and still shows its last call. */
static bool is_exiting(uint32_t tid)
{
	char text[PROC_STATUS_BYTES];

	return proc_read_status(tid, text) <= 0 || strstr(text, "\nVmSize:") == NULL;
}

/* false: the thread is in another call, or in an unknown one. */
static bool read_call(struct killed_thread *t)
{
	unsigned long args[3];
	char text[256];
	long number;

	if (waits_to_close(t->tid)) {
		t->call = KILLED_CLOSES;
		return true;
	}
	if (is_exiting(t->tid) || proc_read(t->tid, "syscall", text, sizeof(text)) <= 0 ||
		sscanf(text, "%ld %lx %lx %lx", &number, &args[0], &args[1], &args[2]) != 4) {
		return false;
	}
	if (number == SYS_utimensat && args[1] == 0) { /* futimens(3) */
		t->call = KILLED_CHANGES;
		return read_file(t, (unsigned)args[0]);
	}
	for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
		if (calls[i].number == number) {
			t->call = calls[i].call;
			return (t->call != KILLED_CHANGES && t->call != KILLED_READS) ||
			       read_file(t, (unsigned)args[calls[i].fd]);
		}
	}
	return false;
}

/* --- processes ------------------------------------------------------------------------------ */

static void read_threads(struct killed_process *p)
{
	struct proc_list threads = {.pid = p->pid};

	while (p->n < KILLED_THREADS_MAX && proc_list_next(&threads)) {
		for (size_t i = 0; i < threads.n && p->n < KILLED_THREADS_MAX; i++) {
			struct killed_thread t = {.tid = threads.ids[i]};

			if (read_sleeps(t.tid, &t.sleeps) && read_call(&t)) {
				p->threads[p->n++] = t;
			}
		}
	}
}

/* A process that is closing its files has no memory any more, and has taken its own SIGKILL. The
 * first thread is a zombie while the others end. */
static bool is_killed_and_asleep(uint32_t pid)
{
	char text[PROC_STATUS_BYTES];

	if (proc_read_status(pid, text) <= 0 ||
		(strstr(text, "\nState:\tD") == NULL &&
			(strstr(text, "\nState:\tZ") == NULL || strstr(text, "\nThreads:\t1\n")))) {
		return false;
	}
	return proc_has_signal(text, "\nSigPnd:", SIGKILL) ||
	       (strstr(text, "\nVmSize:") == NULL &&
		       strstr(text, "\nShdPnd:\t0000000000000000") == NULL);
}

struct scan {
	struct killed_cursor cursor;
	struct killed_process process;
};

/* One list of processes takes a few milliseconds. */
static void look_for_killed(void *arg)
{
	struct scan *s = arg;
	struct proc_list *list = &s->cursor.processes;

	if (s->cursor.next >= list->n) {
		s->cursor.next = 0;
		if (!proc_list_next(list)) {
			*list = (struct proc_list){.pid = PROC_ALL};
			(void)proc_list_next(list); /* or it stays empty */
		}
	}
	while (s->process.pid == 0 && s->cursor.next < list->n) {
		const uint32_t pid = list->ids[s->cursor.next++];

		s->process.pid = is_killed_and_asleep(pid) ? pid : 0;
	}
	if (s->process.pid != 0) {
		read_threads(&s->process);
	}
}

/* After a timeout, the next call goes on behind that process. */
bool killed_next(struct killed_cursor *cursor, struct killed_process *ret_process)
{
	struct scan s = {.cursor = *cursor};

	if (!timed_call(look_for_killed, &s, sizeof(s))) {
		s.process.n = 0;
	}
	*cursor = s.cursor;
	*ret_process = s.process;
	return ret_process->n > 0;
}
