/*
 * grantee.c - see grantee.h.
 *
 * /proc shows which values a process has open, but the same number for all inodes of a value. So
 * the openers of the handles tell these apart.
 */
#include "fs/cache/grantee.h"

#include <errno.h>
#include <signal.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/locks/handle.h"

/* A grant reads the open files of at most so many ancestors, because all requests of the mount
 * wait meanwhile. Arbitrary. */
#define SCRIPTS_MAX 4

enum use {
	DOES_NOT_READ,
	MAY_READ, /* or the descriptor is shared with a `while read` loop */
	READS,
};

struct grantee {
	const struct core_grant *grant;
	const struct lock_handle *lock; /* NULL: the lock has no description */
	uint32_t tid;
	struct task_files files;
	uint32_t script; /* the ancestor whose files were read last; 0: none */
	struct task_files script_files;
	size_t n_scripts;  /* that were read */
	bool has_ancestry; /* most grants do not need it */
	struct task_ancestry ancestry;
};

struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid)
{
	struct grantee *who = xcalloc(1, sizeof(*who));

	who->grant = grant;
	who->lock = ids_get(&fs->handles, grant->description);
	who->tid = tid;
	task_files_of(tid, &who->files);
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

static bool opener_is_gone(const struct cached_handle *h)
{
	return h->opener_tid == 0 || (kill((pid_t)h->opener_tid, 0) < 0 && errno == ESRCH);
}

/* May the caller or an ancestor have opened it? */
static bool may_be_of_family(struct grantee *who, const struct cached_handle *h)
{
	return opener_is_gone(h) || !ancestry_of(who)->is_complete ||
	       task_ancestry_includes(ancestry_of(who), task_process(h->opener_tid));
}

static size_t family_handles(struct grantee *who, const struct cached_inode *c)
{
	const struct cached_handle *h;
	size_t n = 0;

	DL_FOREACH (c->handles, h) {
		n += cached_handle_reads(h) && may_be_of_family(who, h);
	}
	return n;
}

/* May one of its `n` descriptors of the value belong to this inode? If it has more than its family
 * has opened, as when a daemon has left its script, they may belong to each inode. */
static bool may_be_its_inode(struct grantee *who, const struct cached_inode *c, size_t n)
{
	const struct cached_inode *other;
	size_t opened = 0;

	DL_FOREACH (c->of->inodes, other) {
		opened += family_handles(who, other);
	}
	return n > opened || family_handles(who, c) > 0;
}

static bool has_opened(uint32_t pid, const struct cached_inode *c)
{
	const struct cached_handle *h = c->handles;

	while (h != NULL && task_process(h->opener_tid) != pid) {
		h = h->next;
	}
	return h != NULL;
}

static enum use use_by(struct grantee *who, uint32_t tid, const struct task_files *files,
	const struct cached_inode *c)
{
	bool at_start = false;
	size_t n = 0;

	if (!files->is_complete) {
		return family_handles(who, c) > 0 ? READS : DOES_NOT_READ;
	}
	for (size_t i = 0; i < files->n; i++) {
		const struct task_file *file = &files->all[i];

		if (file->reads && file->ino == c->inode.st_ino) {
			at_start = at_start || file->at_start;
			n++;
		}
	}
	if (n == 0 || !may_be_its_inode(who, c, n)) {
		return DOES_NOT_READ;
	}
	/* The job of a loop only inherits a descriptor that the loop has begun to read. */
	return c->page_readers > 0 && !at_start && !has_opened(task_process(tid), c) ? MAY_READ
										     : READS;
}

/* The ancestor for which flock(1), mkdir(1) or curl(1) takes the lock. 0: there is none. */
static uint32_t script_of(struct grantee *who, const struct cached_inode *c)
{
	const struct task_ancestry *a;

	if (who->lock != NULL ? task_same(&who->grant->task, &who->lock->opener)
			      : !who->grant->may_be_for_other) {
		return 0;
	}
	a = ancestry_of(who);
	for (size_t i = 0; i < a->n; i++) {
		if (who->lock != NULL ? task_same(&a->ancestors[i], &who->lock->opener)
				      : has_opened(a->ancestors[i].pid, c)) {
			return a->ancestors[i].pid;
		}
	}
	return who->lock == NULL && a->n > 0 ? a->ancestors[0].pid : 0;
}

/* The caller need not inherit the descriptors of its script. */
static enum use use_by_script(struct grantee *who, const struct cached_inode *c)
{
	const uint32_t script = script_of(who, c);

	if (script == 0) {
		return DOES_NOT_READ;
	}
	if (script != who->script) {
		if (who->n_scripts++ >= SCRIPTS_MAX) {
			return MAY_READ;
		}
		who->script = script;
		task_files_of(script, &who->script_files);
	}
	return use_by(who, script, &who->script_files, c);
}

bool grantee_reads(struct grantee *who, const struct cached_inode *c)
{
	const enum use use = use_by(who, who->tid, &who->files, c);

	return (use == DOES_NOT_READ ? use_by_script(who, c) : use) == READS;
}
