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

#include "coordfs/util.h"

struct grantee {
	const struct core_grant *grant;
	uint32_t tid;
	struct task_files files;
	bool has_ancestry; /* most grants do not need it */
	struct task_ancestry ancestry;
	struct task_files *of_ancestors[TASK_ANCESTORS_MAX]; /* owned; NULL: not read yet */
};

struct grantee *grantee_new(const struct core_grant *grant, uint32_t tid)
{
	struct grantee *who = xcalloc(1, sizeof(*who));

	who->grant = grant;
	who->tid = tid;
	task_files_of(tid, &who->files);
	return who;
}

void grantee_free(struct grantee *who)
{
	for (size_t i = 0; who != NULL && i < who->ancestry.n; i++) {
		free(who->of_ancestors[i]);
	}
	free(who);
}

static bool is_reading(const struct task_file *file, const struct cached_inode *c)
{
	return file->reads && file->ino == c->inode.st_ino;
}

static bool may_be_among(const struct task_files *files, const struct cached_inode *c)
{
	bool found = !files->is_complete;

	for (size_t i = 0; i < files->n && !found; i++) {
		found = is_reading(&files->all[i], c);
	}
	return found;
}

static bool opener_is_gone(const struct cached_handle *h)
{
	return h->opener_tid == 0 || (kill((pid_t)h->opener_tid, 0) < 0 && errno == ESRCH);
}

/* May the grantee or an ancestor have opened the inode for reading? */
static bool may_be_of_family(const struct grantee *who, const struct cached_inode *c)
{
	const struct cached_handle *h;

	DL_FOREACH (c->handles, h) {
		if (cached_handle_reads(h) &&
			(opener_is_gone(h) || task_ancestry_includes(&who->ancestry,
						      task_process(h->opener_tid)))) {
			return true;
		}
	}
	return false;
}

/* May the grantee's descriptor of the value belong to this inode? If neither it nor an ancestor has
 * opened any of the inodes, as when a daemon has left its script, it may belong to each. */
static bool may_be_its_inode(const struct grantee *who, const struct cached_inode *c)
{
	const struct cached_inode *other = c->of->inodes;

	if (may_be_of_family(who, c)) {
		return true;
	}
	while (other != NULL && !may_be_of_family(who, other)) {
		other = other->next;
	}
	return other == NULL;
}

static const struct task_files *files_of_ancestor(struct grantee *who, size_t i)
{
	if (who->of_ancestors[i] == NULL) {
		who->of_ancestors[i] = xmalloc(sizeof(struct task_files));
		task_files_of(who->ancestry.ancestors[i].pid, who->of_ancestors[i]);
	}
	return who->of_ancestors[i];
}

/* mkdir(1) and curl(1) take a lock for their parent, and need not inherit its descriptors. */
static bool ancestor_may_read(struct grantee *who, const struct cached_handle *h)
{
	const uint32_t opener = task_process(h->opener_tid);
	size_t i = 0;

	while (i < who->ancestry.n && who->ancestry.ancestors[i].pid != opener) {
		i++;
	}
	if (i == who->ancestry.n && opener_is_gone(h)) {
		i = 0; /* it may have been a thread of the parent */
	}
	return i < who->ancestry.n && may_be_among(files_of_ancestor(who, i), h->inode);
}

/* `flock 9` takes a lock for the processes through which it has inherited the lock's file. */
static bool sharer_may_read(struct grantee *who, const struct cached_inode *c)
{
	size_t opener = 0;

	while (opener < who->ancestry.n &&
		!task_same(&who->ancestry.ancestors[opener], &who->grant->opener)) {
		opener++;
	}
	for (size_t i = 0; opener < who->ancestry.n && i <= opener; i++) {
		if (may_be_among(files_of_ancestor(who, i), c)) {
			return may_be_its_inode(who, c);
		}
	}
	return false;
}

static bool is_for_itself(const struct core_grant *grant)
{
	return !grant->may_be_for_other &&
	       (grant->leased_to != 0 || task_same(&grant->task, &grant->opener));
}

bool grantee_may_read(struct grantee *who, const struct cached_inode *c)
{
	const bool has_value = may_be_among(&who->files, c);
	const struct cached_handle *h;

	if (!who->files.is_complete) {
		return true;
	}
	if (!has_value && is_for_itself(who->grant)) {
		return false;
	}
	if (!who->has_ancestry) {
		who->has_ancestry = true;
		task_ancestry_of(who->tid, &who->ancestry);
	}
	if (!who->ancestry.is_complete || (has_value && may_be_its_inode(who, c))) {
		return true;
	}
	if (!who->grant->may_be_for_other) {
		return sharer_may_read(who, c);
	}
	DL_FOREACH (c->handles, h) {
		if (cached_handle_reads(h) && ancestor_may_read(who, h)) {
			return true;
		}
	}
	return false;
}

bool grantee_joins_a_reader(const struct grantee *who, const struct cached_inode *c)
{
	const struct cached_handle *h;
	bool joins = who->files.is_complete && may_be_among(&who->files, c);

	for (size_t i = 0; i < who->files.n; i++) {
		joins = joins && !(is_reading(&who->files.all[i], c) && who->files.all[i].at_start);
	}
	DL_FOREACH (c->handles, h) {
		joins = joins && task_process(h->opener_tid) != who->ancestry.self.pid;
	}
	return joins;
}
