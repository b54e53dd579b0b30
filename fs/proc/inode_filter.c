/*
 * inode_filter.c - see inode_filter.h.
 */
#include "fs/proc/inode_filter.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

/* A batch ends with the process that exceeds this, far within the time limit. Arbitrary. */
#define BATCH_DESCRIPTORS 256u

void inode_filter_add(struct inode_filter *f, uint64_t ino)
{
	f->wanted[ino % INODE_FILTER_BUCKETS] = true;
	f->n_done = f->next = 0;
}

/* Some rights show only `fdinfo`. */
static bool shows_fdinfo(uint32_t pid)
{
	CLEANUP(closep) const int infos = proc_open(pid, "fdinfo", O_RDONLY);

	return infos >= 0 || proc_is_unknown();
}

/* True also after an error. AT_STATX_DONT_SYNC keeps FUSE and NFS from asking their servers. */
static bool may_have(const struct inode_filter *f, uint32_t pid, size_t *n_descriptors)
{
	CLEANUP(closep) const int links = proc_open(pid, "fd", O_RDONLY);
	const int flags = AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT;
	const size_t end = *n_descriptors + TASK_FILES_MAX;
	struct proc_dir dir = {.fd = links};
	struct statx st;
	const char *fd;

	if (links < 0) {
		return shows_fdinfo(pid);
	}
	while (*n_descriptors < end && (fd = proc_dir_next(&dir)) != NULL) {
		(*n_descriptors)++;
		if (statx(links, fd, flags, STATX_INO, &st) < 0 ||
			f->wanted[st.stx_ino % INODE_FILTER_BUCKETS]) {
			return true;
		}
	}
	return false;
}

static void look_at_batch(void *arg)
{
	struct inode_filter *f = arg;
	size_t n_descriptors = 0;

	for (size_t i = 0; i < f->n && n_descriptors < BATCH_DESCRIPTORS; i++) {
		f->may_have[i] = may_have(f, proc_live_thread(f->pids[i]), &n_descriptors);
		__atomic_store_n(&f->n_done, i + 1, __ATOMIC_RELEASE);
	}
}

bool inode_filter_passes(struct inode_filter *f, const uint32_t *pids, size_t n)
{
	if (f->next == f->n_done || f->pids[f->next] != pids[0]) {
		f->n_done = f->next = 0;
		f->n = MIN(n, INODE_FILTER_BATCH);
		memcpy(f->pids, pids, f->n * sizeof(*pids));
		memset(f->may_have, true, sizeof(f->may_have));
		if (!timed_call(look_at_batch, f, sizeof(*f))) {
			f->n_done = MIN(f->n_done + 1, f->n);
		}
	}
	return f->may_have[f->next++];
}
