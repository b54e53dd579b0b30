/*
 * other_opens.c - finds the witnesses of a file's other opens, and compares descriptors with them.
 */
#include "fs/proc/other_opens.h"

#include "include/coordfs/util.h"
#include "fs/proc/timed_call.h"

/* Bounds the comparisons within a process. Arbitrary. */
#define FEW 16u

/* A process that has made other opens of the file, or has asked for a lock through them. */
struct witness {
	uint32_t pid;
	size_t n_opens;
	bool has_asked;
	const struct file_opens *of; /* borrowed */
	struct proc_descriptor *fds; /* owned; none if one of them may be the holder's */
	size_t n_fds, room;
	UT_hash_handle hh;
};

struct comparison {
	struct proc_descriptor a, b;
	bool same;
};

static void look_same(void *arg)
{
	struct comparison *c = arg;

	c->same = proc_is_same_open(
		proc_live_thread(c->a.pid), c->a.fd, proc_live_thread(c->b.pid), c->b.fd);
}

/* kcmp(2) waits for a process that closes files in execve(2). False also if unknown. */
static bool is_same_open(const struct proc_descriptor *a, const struct proc_descriptor *b)
{
	struct comparison c = {*a, *b, false};

	return timed_call(look_same, &c, sizeof(c)) && c.same;
}

/* Accepts NULL. */
static bool witness_has(const struct witness *w, const struct proc_descriptor *d)
{
	for (size_t i = 0; w != NULL && i < w->n_fds; i++) {
		if (w->pid == d->pid || is_same_open(&w->fds[i], d)) {
			return true;
		}
	}
	return false;
}

static const struct open_file *lost_with(const struct file_opens *f, uint32_t access)
{
	return f->first_lost[access < SHARERS_ACCESSES ? access : SHARERS_ANY_ACCESS];
}

void other_opens_lose(struct file_opens *f, const struct open_file *open)
{
	for (uint32_t i = 0; i < SHARERS_ACCESSES; i++) {
		const bool fits = i == open->access || i == SHARERS_ANY_ACCESS ||
				  open->access == SHARERS_ANY_ACCESS;

		if (fits && (f->first_lost[i] == NULL ||
				    open->opened_at < f->first_lost[i]->opened_at)) {
			f->first_lost[i] = open;
		}
	}
	f->n_lost++;
	other_opens_reset(f);
}

/* --- witnesses -------------------------------------------------------------------------------- */

static bool needs_witness(const struct file_opens *f, const struct known_open *o)
{
	return !o->lost && lost_with(f, o->is.access) != NULL;
}

static struct witness *witness_of(struct file_opens *f, uint32_t tid)
{
	const uint32_t pid = tid != 0 ? task_process(tid) : 0;

	return TABLE_GET(f->witnesses, pid, pid);
}

/* Leaves out duplicates. */
static bool add_descriptor(void *arg, const struct proc_descriptor *d)
{
	struct witness *w = arg;
	bool is_new = d->file.ino == w->of->ino &&
		      lost_with(w->of, sharers_access((int)d->file.flags)) != NULL;

	for (size_t i = 0; is_new && i < MIN(w->n_fds, FEW); i++) {
		is_new = !is_same_open(&w->fds[i], d);
	}
	if (is_new) {
		GROW(w->fds, w->room, w->n_fds + 1);
		w->fds[w->n_fds++] = *d;
	}
	return true;
}

static void find_unwitnessed(struct file_opens *f)
{
	for (size_t i = 0; i < f->n; i++) {
		const struct open_file *o = &f->all[i]->is;

		if (needs_witness(f, f->all[i]) &&
			(f->unwitnessed == NULL || o->opened_at < f->unwitnessed->opened_at) &&
			witness_of(f, o->opener_tid)->n_fds == 0 &&
			witness_of(f, o->asker_tid)->n_fds == 0) {
			f->unwitnessed = o;
		}
	}
}

/* A holder or its command may have closed its own open, and have only the lost one left. A process
 * that has asked for a lock through its open is still waiting. */
static bool may_have_only_lost(const struct file_opens *f, const struct witness *w)
{
	return TABLE_FIND(f->descendants, w->pid) != NULL && !w->has_asked;
}

static void examine(struct file_opens *f)
{
	if (f->is_examined) {
		return;
	}
	f->is_examined = true;
	for (size_t i = 0; i < f->n; i++) {
		if (needs_witness(f, f->all[i])) {
			struct witness *opener = witness_of(f, f->all[i]->is.opener_tid);
			struct witness *asker = witness_of(f, f->all[i]->is.asker_tid);

			opener->n_opens++;
			asker->n_opens += asker != opener;
			asker->has_asked = true;
		}
	}
	for (struct witness *w = f->witnesses; w != NULL; w = w->hh.next) {
		w->of = f;
		if (w->pid == 0 || may_have_only_lost(f, w)) {
			continue;
		}
		if (!descriptors_search(w->pid, add_descriptor, w) || w->n_fds > w->n_opens) {
			w->n_fds = 0; /* it may have inherited one */
		}
	}
	find_unwitnessed(f);
}

void other_opens_reset(struct file_opens *f)
{
	for (struct witness *w = f->witnesses; w != NULL; w = w->hh.next) {
		free(w->fds);
	}
	TABLE_FREE(f->witnesses);
	f->is_examined = false;
	f->unwitnessed = NULL;
}

/* --- descendants ------------------------------------------------------------------------------ */

static bool is_too_old_to_inherit(uint32_t pid, const struct open_file *o)
{
	struct core_task older;

	return o->opened_at > 0 && pid != task_process(o->opener_tid) &&
	       task_of_since(pid, o->opened_at - 1, &older) && older.pid != 0;
}

/* Notes those of `children` that were started since the open, and all processes below them. */
static void note_descendants(
	struct file_opens *f, const struct children *children, const struct open_file *lost)
{
	struct children list = {0};

	for (size_t i = 0; i < children->n + list.n; i++) {
		const bool is_child = i < children->n;
		const uint32_t pid =
			is_child ? children->all[i].pid : list.all[i - children->n].pid;

		if (TABLE_FIND(f->descendants, pid) == NULL &&
			(!is_child || !is_too_old_to_inherit(pid, lost))) {
			(void)TABLE_NEW(f->descendants, pid, pid); /* a set */
			children_add(&list, pid);
		}
	}
	free(list.all);
}

void other_opens_add_holder(struct file_opens *f, const struct known_open *lost)
{
	(void)TABLE_GET(f->descendants, pid, lost->holder); /* a set */
	note_descendants(f, &lost->children, &lost->is);
	other_opens_reset(f);
}

/* --- descriptors ------------------------------------------------------------------------------ */

/* The process and its parent come first, which spares a thousand waiters a million comparisons. */
static bool has_witness(const struct file_opens *f, const struct proc_descriptor *d)
{
	const struct witness *w = f->witnesses;
	uint32_t parent;

	if (w == NULL || witness_has(TABLE_FIND(f->witnesses, d->pid), d)) {
		return w != NULL;
	}
	parent = task_parent(d->pid);
	if (witness_has(TABLE_FIND(f->witnesses, parent), d)) {
		return true;
	}
	while (w != NULL && !witness_has(w, d)) {
		w = w->hh.next;
	}
	return w != NULL;
}

/* Has the process the lost open, and not one without a witness? False in doubt. */
static bool surely_has(struct file_opens *f, uint32_t pid, const struct open_file *lost)
{
	struct children children = {0};

	if (TABLE_FIND(f->descendants, pid) != NULL) {
		return true;
	}
	if (pid != task_process(lost->opener_tid) &&
		(!is_too_old_to_inherit(pid, f->unwitnessed) || is_too_old_to_inherit(pid, lost))) {
		return false;
	}
	children_add(&children, pid);
	note_descendants(f, &children, lost);
	free(children.all);
	return true;
}

bool other_opens_have(struct file_opens *f, const struct proc_descriptor *d)
{
	const struct open_file *lost = lost_with(f, sharers_access((int)d->file.flags));

	if (lost == NULL) {
		return true;
	}
	examine(f);
	return has_witness(f, d) || (f->unwitnessed != NULL && !surely_has(f, d->pid, lost));
}
