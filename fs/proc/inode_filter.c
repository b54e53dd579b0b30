/*
 * inode_filter.c - see inode_filter.h.
 */
#include "fs/proc/inode_filter.h"

#include <dirent.h>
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
	f->n = f->next = 0;
}

/* True also after any error. AT_STATX_DONT_SYNC keeps FUSE and NFS from asking their servers. */
static bool may_have(const struct inode_filter *f, uint32_t pid, size_t *n_descriptors)
{
	CLEANUP(closedirp) DIR *fds = opendir(PROC_PATH(pid, "fd"));
	const int flags = AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT;
	const size_t end = *n_descriptors + TASK_FILES_MAX;
	const struct dirent *entry;
	struct statx st;

	while (fds != NULL && *n_descriptors < end && (entry = readdir(fds)) != NULL) {
		if (entry->d_name[0] == '.') {
			continue;
		}
		(*n_descriptors)++;
		if (statx(dirfd(fds), entry->d_name, flags, STATX_INO, &st) < 0 ||
			f->wanted[st.stx_ino % INODE_FILTER_BUCKETS]) {
			return true;
		}
	}
	return fds == NULL;
}

static void look_at_batch(void *arg)
{
	struct inode_filter *f = arg;
	size_t n_descriptors = 0, i;

	for (i = 0; i < f->n && n_descriptors < BATCH_DESCRIPTORS; i++) {
		f->may_have[i] = may_have(f, f->pids[i], &n_descriptors);
	}
	f->n = i;
}

bool inode_filter_passes(struct inode_filter *f, const uint32_t *pids, size_t n)
{
	if (!f->timed_out && (f->next == f->n || f->pids[f->next] != pids[0])) {
		f->next = 0;
		f->n = MIN(n, INODE_FILTER_BATCH);
		memcpy(f->pids, pids, f->n * sizeof(*pids));
		f->timed_out = !timed_call(look_at_batch, f, sizeof(*f));
	}
	return f->timed_out || f->may_have[f->next++];
}
