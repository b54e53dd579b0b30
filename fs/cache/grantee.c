/*
 * grantee.c - see grantee.h.
 *
 * /proc shows which values a process has open, but the same number for all inodes of a value. So
 * the openers of the handles tell these apart.
 */
#include "fs/cache/grantee.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/locks/handle.h"
#include "fs/proc/descendants.h"

/* All requests of the mount wait while their files are read. Arbitrary. */
#define SHARERS_MAX 64

struct process {
	uint32_t tid;
	bool shares; /* the lock's description */
	struct task_files files;
	bool has_ancestry; /* most grants do not need it */
	struct task_ancestry ancestry;
	struct process *next;
};

struct grantee {
	struct fs *fs;
	const struct core_grant *grant;
	const struct lock_handle *lock; /* NULL: the lock has no description */
	struct process *caller;
	struct process *known; /* utlist; owned: those that were read from /proc */
	size_t n_sharers;      /* 0: not looked for yet; above SHARERS_MAX: some are missing */
};

static struct process *process_of(struct grantee *who, uint32_t tid)
{
	struct process *p;

	LL_SEARCH_SCALAR(who->known, p, tid, tid);
	if (p == NULL) {
		p = xcalloc(1, sizeof(*p));
		p->tid = tid;
		task_files_of(tid, &p->files);
		LL_PREPEND(who->known, p);
	}
	return p;
}

static const struct task_ancestry *ancestry_of(struct process *p)
{
	if (!p->has_ancestry) {
		p->has_ancestry = true;
		task_ancestry_of(p->tid, &p->ancestry);
	}
	return &p->ancestry;
}

struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid)
{
	struct grantee *who = xcalloc(1, sizeof(*who));

	who->fs = fs;
	who->grant = grant;
	who->lock = ids_get(&fs->handles, grant->description);
	who->caller = process_of(who, tid);
	return who;
}

void grantee_free(struct grantee *who)
{
	while (who != NULL && who->known != NULL) {
		struct process *p = who->known;

		who->known = p->next;
		free(p);
	}
	free(who);
}

/* --- one process ---------------------------------------------------------------------------- */

static bool opener_is_gone(const struct cached_handle *h)
{
	return h->opener_tid == 0 || (kill((pid_t)h->opener_tid, 0) < 0 && errno == ESRCH);
}

/* May the process or an ancestor have opened it? */
static bool may_be_of_family(struct process *p, const struct cached_handle *h)
{
	return opener_is_gone(h) ||
	       task_ancestry_includes(ancestry_of(p), task_process(h->opener_tid));
}

static size_t family_handles(struct process *p, const struct cached_inode *c)
{
	const struct cached_handle *h;
	size_t n = 0;

	DL_FOREACH (c->handles, h) {
		n += cached_handle_reads(h) && may_be_of_family(p, h);
	}
	return n;
}

/* May one of its `n` descriptors of the value belong to this inode? If it has more than its family
 * has opened, as when a daemon has left its script, they may belong to each inode. */
static bool may_be_its_inode(struct process *p, const struct cached_inode *c, size_t n)
{
	const struct cached_inode *other;
	size_t opened = 0;

	if (family_handles(p, c) > 0 || !ancestry_of(p)->is_complete) {
		return true;
	}
	DL_FOREACH (c->of->inodes, other) {
		opened += family_handles(p, other);
	}
	return n > opened;
}

static bool has_opened(struct process *p, const struct cached_inode *c)
{
	const struct cached_handle *h = c->handles;

	while (h != NULL && task_process(h->opener_tid) != ancestry_of(p)->self.pid) {
		h = h->next;
	}
	return h != NULL;
}

static enum grantee_use use_by(struct process *p, const struct cached_inode *c)
{
	bool at_start = false;
	size_t n = 0;

	if (!p->files.is_complete) {
		return GRANTEE_READS;
	}
	for (size_t i = 0; i < p->files.n; i++) {
		if (p->files.all[i].reads && p->files.all[i].ino == c->inode.st_ino) {
			at_start = at_start || p->files.all[i].at_start;
			n++;
		}
	}
	if (n == 0 || !may_be_its_inode(p, c, n)) {
		return GRANTEE_DOES_NOT_READ;
	}
	/* The job of a loop only inherits a descriptor that the loop has begun to read. */
	return c->page_readers > 0 && !at_start && !has_opened(p, c) ? GRANTEE_MAY_READ
								     : GRANTEE_READS;
}

/* --- the processes that share a description ------------------------------------------------- */

/* `flock 9` takes a lock for the ancestors from which it has inherited the file. Returns the first
 * of them. */
static uint32_t find_ancestors(struct grantee *who)
{
	const struct task_ancestry *a = ancestry_of(who->caller);
	const uint32_t opener = who->lock->opener.pid;
	const bool has_opener = task_ancestry_includes(a, opener);
	uint32_t first = a->self.pid;

	for (size_t i = 0; i < a->n && first != opener; i++) {
		struct process *p = process_of(who, a->ancestors[i].pid);

		if (p->files.is_complete ? !cached_has_lock_file(who->fs, who->lock, &p->files)
					 : !has_opener) {
			break;
		}
		p->shares = true;
		first = p->tid;
	}
	return first;
}

static void find_sharers(struct grantee *who)
{
	struct descendants descendants = {.n_lost = 0};
	uint64_t inos[2];
	uint32_t pid;

	who->caller->shares = true;
	who->n_sharers = 1;
	lock_handle_inos(who->fs, who->lock, inos);
	descendants_expect(&descendants, inos[0]);
	descendants_expect(&descendants, inos[1] != 0 ? inos[1] : inos[0]);
	descendants_list(&descendants, find_ancestors(who), false);
	while ((pid = descendants_next(&descendants)) != 0 && ++who->n_sharers <= SHARERS_MAX) {
		process_of(who, pid)->shares = true;
	}
	descendants_fini(&descendants);
}

/* No search finds a process whose parent has ended. But it has opened the value itself, or has got
 * the descriptor from a process that shared the lock. */
static enum grantee_use use_by_opener(struct grantee *who, const struct cached_handle *h)
{
	const bool is_newer = h->opened_at >= who->lock->opened_at;
	uint32_t pid;
	struct process *p;

	if (opener_is_gone(h)) {
		return is_newer ? GRANTEE_MAY_READ : GRANTEE_DOES_NOT_READ;
	}
	pid = task_process(h->opener_tid);
	if (!is_newer && pid != who->lock->opener.pid) {
		return GRANTEE_DOES_NOT_READ;
	}
	p = process_of(who, pid);
	if (!p->files.is_complete) {
		return GRANTEE_MAY_READ;
	}
	if (!cached_has_lock_file(who->fs, who->lock, &p->files) ||
		cached_has_own_lock_file(who->fs, who->lock, ancestry_of(p))) {
		return GRANTEE_DOES_NOT_READ;
	}
	return use_by(p, h->inode) == GRANTEE_READS ? GRANTEE_READS : GRANTEE_MAY_READ;
}

/* A sharer is younger than the description, so it has an older handle only from its ancestors. */
static enum grantee_use use_by_sharers(struct grantee *who, const struct cached_handle *h)
{
	enum grantee_use use = GRANTEE_DOES_NOT_READ;

	if (h->opened_at < who->lock->opened_at && !may_be_of_family(who->caller, h) &&
		ancestry_of(who->caller)->is_complete) {
		return use;
	}
	if (who->n_sharers == 0) {
		find_sharers(who);
	}
	for (struct process *p = who->known; p != NULL; p = p->next) {
		const enum grantee_use by_it = p->shares ? use_by(p, h->inode) : use;

		use = MAX(use, by_it);
	}
	if (use != GRANTEE_DOES_NOT_READ) {
		return use;
	}
	return who->n_sharers > SHARERS_MAX || !ancestry_of(who->caller)->is_complete
		       ? GRANTEE_MAY_READ
		       : use_by_opener(who, h);
}

/* --- the processes of a script -------------------------------------------------------------- */

/* sudo(8) and su(1) begin a session of their own. */
static bool is_of_session(const struct task_ancestry *a, uint32_t tid)
{
	const pid_t session = getsid((pid_t)tid);
	bool found = getsid((pid_t)a->self.pid) == session;

	for (size_t i = 0; i < a->n && !found; i++) {
		found = getsid((pid_t)a->ancestors[i].pid) == session;
	}
	return found;
}

/* mkdir(1) and curl(1) need not inherit the script's descriptors. */
static enum grantee_use use_by_script(struct grantee *who, const struct cached_handle *h)
{
	const struct task_ancestry *a = ancestry_of(who->caller);
	const bool is_gone = opener_is_gone(h); /* it may have been a thread of the parent */
	const uint32_t opener = is_gone ? a->ancestors[0].pid : task_process(h->opener_tid);

	if (a->is_complete && a->n > 0 && task_ancestry_includes(a, opener) &&
		use_by(process_of(who, opener), h->inode) == GRANTEE_READS) {
		return GRANTEE_READS;
	}
	return !a->is_complete || is_gone || is_of_session(a, opener) ? GRANTEE_MAY_READ
								      : GRANTEE_DOES_NOT_READ;
}

enum grantee_use grantee_use_of(struct grantee *who, const struct cached_inode *c)
{
	enum grantee_use use = use_by(who->caller, c);
	const struct cached_handle *h;

	if (use != GRANTEE_DOES_NOT_READ || (who->lock == NULL && !who->grant->may_be_for_other)) {
		return use;
	}
	for (h = c->handles; h != NULL && use != GRANTEE_READS; h = h->next) {
		if (cached_handle_reads(h)) {
			const enum grantee_use of_it =
				who->lock != NULL ? use_by_sharers(who, h) : use_by_script(who, h);

			use = MAX(use, of_it);
		}
	}
	return use;
}
