/*
 * syscall.c - see syscall.h.
 */
#include "fs/proc/syscall.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/format.h"
#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/proc/proc.h"

#define YIELDS_MAX 3 /* to a thread that has woken us, and is about to sleep; arbitrary */
#define NAPS_MAX 100 /* for the same, if its call fails otherwise; arbitrary */
#define NAP_US 100

struct call {
	long number; /* -1: a page fault */
	unsigned long args[3];
};

/* TASK_CALL_OTHER: `ret_call` is set. */
static enum task_call_kind read_call(uint32_t tid, struct call *ret_call)
{
	unsigned long *args = ret_call->args;
	char text[256];

	*ret_call = (struct call){.number = -1};
	for (int yields = 0; proc_read(tid, "syscall", text, sizeof(text)) > 0; yields++) {
		if (sscanf(text, "%ld %lx %lx %lx", &ret_call->number, args, args + 1, args + 2) >
			0) {
			return TASK_CALL_OTHER;
		}
		if (yields == YIELDS_MAX) {
			return TASK_CALL_RUNNING;
		}
		(void)sched_yield(); /* cannot fail */
	}
	return TASK_CALL_UNKNOWN;
}

/* A thread that waits for our answer is about to sleep. If we have taken its processor, the
 * scheduler may ignore a yield. false: enough naps were taken. */
static bool nap(int *naps)
{
	(void)usleep(NAP_US); /* a shorter nap does as well */
	return ++*naps < NAPS_MAX;
}

static struct call await_call(uint32_t tid)
{
	struct call call;
	int naps = 0;

	while (read_call(tid, &call) == TASK_CALL_RUNNING && nap(&naps)) {
	}
	return call;
}

/* --- reads ---------------------------------------------------------------------------------- */

static enum task_call_kind kind_of(uint32_t tid, struct call *ret_call)
{
	enum task_call_kind kind = read_call(tid, ret_call);

	switch (ret_call->number) {
	case SYS_read:
	case SYS_readv:
		return TASK_CALL_READ;
	case SYS_pread64:
	case SYS_preadv:
	case SYS_preadv2:
		return TASK_CALL_PREAD;
	case SYS_sendfile:
	case SYS_splice:
	case SYS_copy_file_range:
		return TASK_CALL_SPLICE;
	case SYS_lseek:
		return TASK_CALL_SEEK;
	case -1:
		return kind == TASK_CALL_OTHER ? TASK_CALL_FAULT : kind;
	default:
		return kind;
	}
}

enum task_call_kind task_call_kind_of(uint32_t tid)
{
	struct call call;

	return kind_of(tid, &call);
}

bool task_reads_one_buffer(uint32_t tid)
{
	const struct call c = await_call(tid);

	if (c.number == SYS_readv || c.number == SYS_preadv || c.number == SYS_preadv2) {
		return c.args[2] == 1;
	}
	return c.number == SYS_read || c.number == SYS_pread64;
}

struct task_call task_call_of(uint32_t tid)
{
	char text[256];
	const char *pos;
	struct call call;
	struct task_call result = {.kind = kind_of(tid, &call)};

	if (result.kind == TASK_CALL_READ) {
		const char *file = FORMAT(32, "fdinfo/%u", (unsigned)call.args[0]);

		pos = proc_read(tid, file, text, sizeof(text)) > 0 ? strstr(text, "pos:") : NULL;
		result.pos = pos != NULL ? strtoull(pos + strlen("pos:"), NULL, 10) : 0;
		result.count = call.number == SYS_read ? call.args[2] : 0;
	}
	return result;
}

bool task_is_mapping(uint32_t tid)
{
	enum task_call_kind kind;
	int naps = 0;

	do {
		kind = task_call_kind_of(tid);
	} while (kind == TASK_CALL_RUNNING && nap(&naps));
	guess_count(GUESS_MAPPING_OR_COPY);
	return kind == TASK_CALL_FAULT || kind == TASK_CALL_OTHER;
}

/* --- directories ---------------------------------------------------------------------------- */

bool task_may_enter(uint32_t tid)
{
	const struct call call = await_call(tid);

	return call.number < 0 || call.number == SYS_chdir || call.number == SYS_chroot ||
	       call.number == SYS_mount || call.number == SYS_move_mount;
}

bool task_renames(uint32_t tid)
{
	static const long renames[] = {
		SYS_renameat2,
#ifdef SYS_renameat /* not on every architecture, like the next */
		SYS_renameat,
#endif
#ifdef SYS_rename
		SYS_rename,
#endif
	};
	const long number = await_call(tid).number;
	size_t i = 0;

	while (i < ARRAY_SIZE(renames) && renames[i] != number) {
		i++;
	}
	return i < ARRAY_SIZE(renames);
}

bool task_adds_watch(uint32_t tid)
{
	return await_call(tid).number == SYS_inotify_add_watch;
}

/* --- opens ---------------------------------------------------------------------------------- */

/* The calls that open a file, and which argument has the flags. A 32-bit program on a 64-bit kernel
 * has numbers of its own. In the kernel's own table, these belong to calls that open nothing. */
static const struct {
	long call;
	size_t flags;
} opens[] = {
	{SYS_openat, 2},
#ifdef SYS_open /* not on every architecture */
	{SYS_open, 1},
#endif
#if defined(__x86_64__)
	{295, 2},
	{5, 1},
#elif defined(__aarch64__)
	{322, 2},
	{5, 1},
#endif
};

/* false: the call is none of `opens`. */
static bool flags_of(const struct call *call, int *ret_flags)
{
	for (size_t i = 0; i < ARRAY_SIZE(opens); i++) {
		if (opens[i].call == call->number) {
			*ret_flags = (int)call->args[opens[i].flags];
			return true;
		}
	}
	return false;
}

int task_open_flags(uint32_t tid)
{
	struct call call;
	int flags;

	return read_call(tid, &call) == TASK_CALL_OTHER && flags_of(&call, &flags) ? flags : 0;
}

bool task_opens_to_share(uint32_t tid)
{
	const struct call call = await_call(tid);
	int flags;

	if (flags_of(&call, &flags)) {
		return (flags & O_CLOEXEC) == 0;
	}
	/* The flags of openat2(2) are in memory, and flock(1) does not use it. */
	return call.number != SYS_openat2;
}

/* --- paths ---------------------------------------------------------------------------------- */

/* opendir(3) has O_NONBLOCK. Programs that go on to open names in the directory have one of the
 * other two flags, or lack that one. */
static bool is_opendir(int flags)
{
	return (flags & (O_DIRECTORY | O_NONBLOCK | O_NOCTTY | O_PATH)) ==
	       (O_DIRECTORY | O_NONBLOCK);
}

bool task_names_descriptor(uint32_t tid)
{
	const struct call call = await_call(tid);

	return call.number == SYS_fchmod || call.number == SYS_fchown ||
	       call.number == SYS_fgetxattr || call.number == SYS_fsetxattr ||
	       (call.number == SYS_utimensat && call.args[1] == 0);
}

enum task_path_use task_path_use(uint32_t tid)
{
	const struct call call = await_call(tid);
	int flags;

	switch (call.number) {
#ifdef SYS_stat /* not on every architecture */
	case SYS_stat:
	case SYS_lstat:
#endif
	case SYS_newfstatat:
	case SYS_statx:
	case SYS_statfs:
	case SYS_getxattr: /* ls(1) looks for ACLs and labels */
	case SYS_lgetxattr:
	case SYS_listxattr:
	case SYS_llistxattr:
		return TASK_PATH_SHOWS;
#ifdef SYS_readlink
	case SYS_readlink:
#endif
	case SYS_readlinkat:
		return TASK_PATH_READS_LINK;
	default:
		return flags_of(&call, &flags) && is_opendir(flags) ? TASK_PATH_SHOWS
								    : TASK_PATH_ACTS;
	}
}
