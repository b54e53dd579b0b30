/*
 * grantee.c - see grantee.h.
 */
#include "fs/cache/grantee.h"

#include <errno.h>
#include <signal.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/locks/handle.h"

struct grantee {
	const struct core_grant *grant;
	const struct lock_handle *lock; /* NULL: the lock has no description */
	uint32_t tid;

	bool is_read; /* from /proc */
	struct task_files files, script_files;
	bool has_ancestry; /* most grants do not need it */
	struct task_ancestry ancestry;
};

struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid)
{
	struct grantee *who = xcalloc(1, sizeof(*who));

	who->grant = grant;
	who->lock = ids_get(&fs->handles, grant->description);
	who->tid = tid;
	return who;
}

static const struct task_ancestry *ancestry_of(struct grantee *who)
{
	if (!who->has_ancestry) {
		who->has_ancestry = true;
		task_ancestry_of(who->tid, &who->ancestry);
	}
	return &who->ancestry;
}

/* The process for which `flock 9`, mkdir(1) or curl(1) takes the lock. 0: there is none. */
static uint32_t script_of(struct grantee *who)
{
	if (who->lock != NULL) {
		return task_same(&who->grant->task, &who->lock->opener) ? 0 : who->lock->opener.pid;
	}
	return who->grant->may_be_for_other && ancestry_of(who)->n > 0
		       ? who->ancestry.ancestors[0].pid
		       : 0;
}

static void read_files(struct grantee *who)
{
	const uint32_t script = script_of(who);

	who->is_read = true;
	task_files_of(who->tid, &who->files);
	who->script_files.is_complete = true;
	if (script != 0) {
		task_files_of(script, &who->script_files);
	}
}

/* Files elsewhere can have the number of a value, above all on the mount of another node. */
static bool may_be_own_mount(struct fs *fs, uint32_t tid, uint64_t mount)
{
	uint64_t dev;

	if (fs->dev == 0 || mount == fs->cached_state->own_mount) {
		return true;
	}
	dev = task_mount_device(tid, mount);
	if (dev == fs->dev) {
		fs->cached_state->own_mount = mount;
	}
	return dev == fs->dev || dev == 0;
}

static bool has_open(const struct task_files *files, const struct cached_inode *c)
{
	for (size_t i = 0; i < files->n; i++) {
		if (files->inos[i] == c->inode.st_ino &&
			may_be_own_mount(c->fs, files->tid, files->mounts[i])) {
			return true;
		}
	}
	return false;
}

/* Has the caller or an ancestor opened it, and may still have the descriptor? A mapping outlives
 * that. An opener that has ended may have been a thread of a caller that hides its descriptors. */
static bool may_have_opened(struct grantee *who, const struct cached_handle *h)
{
	const struct task_ancestry *a = ancestry_of(who);
	const bool has_ended =
		h->opener_tid == 0 || (kill((pid_t)h->opener_tid, 0) < 0 && errno == ESRCH);
	struct task_files files;

	if (!a->is_complete || (!who->files.is_complete && has_ended)) {
		return true;
	}
	if (!task_ancestry_includes(a, task_process(h->opener_tid))) {
		return false;
	}
	task_files_of(h->opener_tid, &files);
	return !who->files.is_complete || !files.is_complete || has_open(&files, h->inode);
}

bool grantee_uses(struct grantee *who, const struct cached_inode *c)
{
	const struct cached_handle *h;

	if (who->lock != NULL && who->lock->value_ino == c->inode.st_ino) {
		return true;
	}
	if (!who->is_read) {
		read_files(who);
	}
	if (has_open(&who->files, c) || has_open(&who->script_files, c)) {
		return true;
	}
	/* A command such as timeout(1) may stand between mkdir(1) and the script. */
	if (who->grant->may_be_for_other || !who->files.is_complete ||
		!who->script_files.is_complete) {
		DL_FOREACH (c->handles, h) {
			if (cached_handle_uses_size(h) && may_have_opened(who, h)) {
				return true;
			}
		}
	}
	return false;
}
