/*
 * grantee.c - see grantee.h.
 *
 * /proc shows which values a process has open, but the same number for all inodes of a value. So
 * the openers of the handles tell these apart. They also tell which handles cannot have reached a
 * process that shares the lock. A search for those processes would take the loop too long.
 */
#include "fs/cache/grantee.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/locks/handle.h"

/* A grant reads the open files of at most so many processes besides the caller, because all
 * requests of the mount wait meanwhile. Arbitrary. */
#define OPENERS_MAX 4

struct grantee {
	struct fs *fs;
	const struct core_grant *grant;
	const struct lock_handle *lock; /* NULL: the lock has no description */
	uint32_t tid;
	bool may_be_shared; /* another process than the caller may have the description */
	struct task_files files;
	uint32_t script; /* the ancestor whose files were read last; 0: none */
	struct task_files script_files;
	bool has_ancestry; /* most grants do not need it */
	struct task_ancestry ancestry;
	uint32_t strangers[OPENERS_MAX]; /* processes that lack the lock's file */
	size_t n_strangers;
	size_t n_openers; /* that were read */
};

/* A process that has been left by its parent cannot be found, but that parent has closed a
 * descriptor. */
static bool may_be_shared(const struct lock_handle *lock, const struct core_task *caller)
{
	return !task_same(caller, &lock->opener) || lock->was_flushed ||
	       caller->tid != caller->pid || task_has_children(caller->tid);
}

struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid)
{
	struct grantee *who = xcalloc(1, sizeof(*who));

	who->fs = fs;
	who->grant = grant;
	who->lock = ids_get(&fs->handles, grant->description);
	who->tid = tid;
	who->may_be_shared = who->lock != NULL && may_be_shared(who->lock, &grant->task);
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

/* --- the caller and its script -------------------------------------------------------------- */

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

static enum grantee_use use_by(struct grantee *who, uint32_t tid, const struct task_files *files,
	const struct cached_inode *c)
{
	bool at_start = false;
	size_t n = 0;

	if (!files->is_complete) {
		return GRANTEE_READS;
	}
	for (size_t i = 0; i < files->n; i++) {
		const struct task_file *file = &files->all[i];

		if (file->reads && file->ino == c->inode.st_ino) {
			at_start = at_start || file->at_start;
			n++;
		}
	}
	if (n == 0 || !may_be_its_inode(who, c, n)) {
		return GRANTEE_DOES_NOT_READ;
	}
	/* The job of a loop only inherits a descriptor that the loop has begun to read. */
	return c->page_readers > 0 && !at_start && !has_opened(task_process(tid), c)
		       ? GRANTEE_MAY_READ
		       : GRANTEE_READS;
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
static enum grantee_use use_by_script(struct grantee *who, const struct cached_inode *c)
{
	const uint32_t script = script_of(who, c);

	if (script == 0) {
		return GRANTEE_DOES_NOT_READ;
	}
	if (script != who->script) {
		if (who->n_openers++ >= OPENERS_MAX) {
			return GRANTEE_MAY_READ;
		}
		who->script = script;
		task_files_of(script, &who->script_files);
	}
	return use_by(who, script, &who->script_files, c);
}

/* --- other processes ------------------------------------------------------------------------ */

/* The ancestors count because sudo(8) and su(1) begin a session of their own. */
static bool may_be_of_session(struct grantee *who, const struct cached_handle *h)
{
	const struct task_ancestry *a = ancestry_of(who);
	const pid_t session = opener_is_gone(h) ? h->opener_session : getsid((pid_t)h->opener_tid);
	bool found = session < 0 || !a->is_complete || getsid((pid_t)a->self.pid) == session;

	for (size_t i = 0; i < a->n && !found; i++) {
		found = getsid((pid_t)a->ancestors[i].pid) == session;
	}
	return found;
}

static bool may_have_lock_file(struct grantee *who, uint32_t pid)
{
	struct task_files files;

	for (size_t i = 0; i < who->n_strangers; i++) {
		if (who->strangers[i] == pid) {
			return false;
		}
	}
	if (who->n_openers++ >= OPENERS_MAX) {
		return true;
	}
	task_files_of(pid, &files);
	if (!files.is_complete || cached_count_lock_files(who->fs, who->lock, &files) > 0) {
		return true;
	}
	who->strangers[who->n_strangers++] = pid;
	return false;
}

/* A process that has inherited the description can have a value from the ancestors of the lock's
 * opener, or from a process that has inherited the description too, and has opened the value later.
 * For a thread of a daemon that has ended, the leader of its session stands in. */
static bool may_have_reached_sharer(struct grantee *who, struct cached_handle *h)
{
	const bool is_gone = opener_is_gone(h);
	uint32_t pid;

	if (who->may_be_shared && may_be_of_family(who, h) && may_be_of_session(who, h)) {
		return true;
	}
	if (h->opened_at < who->lock->opened_at || h->stranger_to == who->lock->owner) {
		return false;
	}
	pid = is_gone ? (uint32_t)MAX(h->opener_session, 0) : task_process(h->opener_tid);
	if (pid != 0 && (kill((pid_t)pid, 0) == 0 || errno != ESRCH) &&
		may_have_lock_file(who, pid)) {
		return true;
	}
	h->stranger_to = who->lock->owner; /* it cannot inherit one later */
	return false;
}

static bool other_may_read(struct grantee *who, struct cached_handle *h)
{
	return who->lock != NULL ? may_have_reached_sharer(who, h)
				 : who->grant->may_be_for_other && may_be_of_session(who, h);
}

enum grantee_use grantee_use_of(struct grantee *who, const struct cached_inode *c)
{
	enum grantee_use use = use_by(who, who->tid, &who->files, c);
	struct cached_handle *h;

	use = use == GRANTEE_DOES_NOT_READ ? use_by_script(who, c) : use;
	for (h = c->handles; h != NULL && use == GRANTEE_DOES_NOT_READ; h = h->next) {
		if (cached_handle_reads(h) && other_may_read(who, h)) {
			use = GRANTEE_MAY_READ;
		}
	}
	return use;
}
