/*
 * sharers.c - walks through the descriptors of all processes.
 *
 * The guard searches because coordd does not answer. So the walk depends only on `fdinfo`, which
 * the kernel shows at any time. All calls that may wait have a time limit.
 */
#include "fs/proc/sharers.h"

#include <dirent.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <utlist.h>

#include "common/files.h"
#include "include/coordfs/util.h"
#include "fs/proc/inode_filter.h"
#include "fs/proc/late_opens.h"
#include "fs/proc/other_opens.h"
#include "fs/proc/timed_call.h"

/* Each container has another id for the same file system. */
struct known_mount {
	uint64_t id;
	uint64_t dev; /* 0: unknown */
	UT_hash_handle hh;
};

struct sharers {
	bool dead_mount;
	struct known_open *opens; /* uthash; owned, like the next four */
	struct file_opens *files;
	struct known_mount *mounts;
	struct known_process *adopted;
	struct known_process *spared;   /* seen out of turn, without a lost open file */
	size_t n_mixed;                 /* files that have both lost and other opens */
	const struct open_file *oldest; /* borrowed: of the lost ones */
	uint64_t n_added;               /* opens, with the forgotten ones */

	uint32_t *pids; /* owned; ascending */
	size_t n_pids, room;
	size_t first, n_seen;
	struct inode_filter filter;
	struct sharers *prev, *next;
};

static struct sharers *searches; /* utlist; borrowed */

bool sharers_can_be_found(void)
{
	CLEANUP(closep) int fd = open("/proc/self/fdinfo", O_RDONLY | O_CLOEXEC);
	struct proc_file file;

	return fd >= 0 && task_proc_is_own() &&
	       proc_read_file((uint32_t)getpid(), FORMAT(16, "%d", fd), &file);
}

static void list_processes(struct sharers *s)
{
	/* The pids of another namespace would name other processes. */
	CLEANUP(closedirp) DIR *proc = task_proc_is_own() ? opendir("/proc") : NULL;
	const uint32_t self = (uint32_t)getpid();
	const struct dirent *entry;

	ASSERT(s->n_seen == 0);
	s->n_pids = 0;
	while (proc != NULL && (entry = readdir(proc)) != NULL) {
		const uint32_t pid = (uint32_t)strtoul(entry->d_name, NULL, 10);

		if (pid != 0 && pid != self) {
			GROW(s->pids, s->room, s->n_pids + 1);
			s->pids[s->n_pids++] = pid;
		}
	}
}

struct sharers *sharers_new(bool dead_mount)
{
	struct sharers *s = xcalloc(1, sizeof(*s));

	s->dead_mount = dead_mount;
	DL_APPEND(searches, s);
	list_processes(s);
	return s;
}

static void file_opens_fini(struct file_opens *f)
{
	other_opens_reset(f);
	TABLE_FREE(f->descendants);
	free(f->all);
}

void sharers_free(struct sharers *s)
{
	if (s == NULL) {
		return;
	}
	for (struct file_opens *f = s->files; f != NULL; f = f->hh.next) {
		file_opens_fini(f);
	}
	TABLE_FREE(s->files);
	TABLE_FREE(s->opens);
	TABLE_FREE(s->mounts);
	TABLE_FREE(s->adopted);
	TABLE_FREE(s->spared);
	DL_DELETE(searches, s);
	free(s->pids);
	free(s);
}

/* --- open files ------------------------------------------------------------------------------- */

static bool is_mixed(const struct file_opens *f)
{
	return f->n_lost > 0 && f->n_lost < f->n;
}

static uint64_t unused_id(const struct sharers *s)
{
	return UINT64_MAX - s->n_added;
}

/* A new mount repeats the ids of a dead one. Such an id names the open that has a lock to lose. */
void sharers_add(struct sharers *s, const struct open_file *open, const uint64_t inos[2])
{
	struct known_open *o = TABLE_FIND(s->opens, open->id);
	const uint64_t unused = unused_id(s);
	uint64_t id = open->id;

	if (o != NULL && o->is.opened_at == open->opened_at) {
		return; /* during a takeover, both processes have recorded it */
	}
	if (o != NULL && (open->holds || open->made_name)) {
		HASH_DEL(s->opens, o);
		o->is.id = unused;
		HASH_ADD(hh, s->opens, is.id, sizeof(o->is.id), o);
	} else if (o != NULL) {
		id = unused;
	}
	o = TABLE_NEW(s->opens, is.id, id);
	o->is = *open;
	o->is.id = id;
	s->n_added++;
	for (size_t i = 0; i < 2 && inos[i] != 0; i++) {
		struct file_opens *f = TABLE_GET(s->files, ino, inos[i]);

		o->inos[i] = inos[i];
		s->n_mixed -= is_mixed(f);
		GROW(f->all, f->room, f->n + 1);
		f->all[f->n++] = o;
		other_opens_reset(f); /* it may need a witness */
		s->n_mixed += is_mixed(f);
	}
}

void sharers_lose(struct sharers *s, uint64_t id)
{
	struct known_open *o = TABLE_FIND(s->opens, id);

	if (o == NULL || o->lost) {
		return;
	}
	o->lost = true;
	TABLE_FREE(s->spared); /* they may have this one */
	if (s->oldest == NULL || o->is.opened_at < s->oldest->opened_at) {
		s->oldest = &o->is;
	}
	for (size_t i = 0; i < 2 && o->inos[i] != 0; i++) {
		struct file_opens *f = TABLE_FIND(s->files, o->inos[i]);

		ASSERT(f != NULL);
		s->n_mixed -= is_mixed(f);
		other_opens_lose(f, &o->is);
		s->n_mixed += is_mixed(f);
		inode_filter_add(&s->filter, f->ino);
	}
}

/* The record of a closed open could be taken for the one that has its id now. Or it would have no
 * witness, and hide the processes of a lost one. */
void sharers_renew(struct sharers *s)
{
	struct file_opens *f, *next_file;
	struct known_open *o, *next;

	list_processes(s);
	HASH_ITER (hh, s->files, f, next_file) {
		const size_t n = f->n;

		f->n = 0;
		for (size_t i = 0; i < n; i++) {
			if (f->all[i]->lost) {
				f->all[f->n++] = f->all[i];
			}
		}
		other_opens_reset(f);
		if (f->n == 0) {
			file_opens_fini(f);
			TABLE_DROP(s->files, f);
		}
	}
	s->n_mixed = 0;
	HASH_ITER (hh, s->opens, o, next) {
		if (!o->lost) {
			TABLE_DROP(s->opens, o);
		}
	}
}

/* --- mounts ----------------------------------------------------------------------------------- */

struct link_look {
	struct proc_descriptor d;
	bool dead_mount;
	uint64_t dev;
	bool is_dead_lock;
};

/* With these arguments, statx(2) asks no file system. The device number of a dead mount may have
 * passed to a living one. */
static void look_at_device(void *arg)
{
	struct link_look *l = arg;
	const char *path = PROC_PATH(l->d.pid, "fd/%d", l->d.fd);
	struct statfs unused;
	struct statx st;

	if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &st) == 0 &&
		(!l->dead_mount || statfs(path, &unused) < 0)) {
		l->dev = makedev(st.stx_dev_major, st.stx_dev_minor);
	}
}

/* 0: unknown. */
static uint64_t device_of_descriptor(struct sharers *s, const struct proc_descriptor *d)
{
	struct known_mount *m = TABLE_GET(s->mounts, id, d->file.mount);
	struct link_look l = {.d = *d, .dead_mount = s->dead_mount};

	if (m->dev == 0 && !s->dead_mount) {
		m->dev = task_mount_device(d->pid, d->file.mount);
	}
	if (m->dev == 0 && timed_call(look_at_device, &l, sizeof(l))) {
		m->dev = l.dev;
	}
	return m->dev;
}

/* NULL: no open of the descriptor's file is lost. */
static struct file_opens *lost_file_of(struct sharers *s, const struct proc_descriptor *d)
{
	struct file_opens *f = TABLE_FIND(s->files, d->file.ino);
	const struct open_file *lost = f != NULL ? f->first_lost[SHARERS_ANY_ACCESS] : NULL;

	return lost != NULL && lost->dev != 0 && lost->dev == device_of_descriptor(s, d) ? f : NULL;
}

/* --- holders ---------------------------------------------------------------------------------- */

/* A file of a mount that is gone has a path that begins at the root of that mount. */
static void look_at_path(void *arg)
{
	const char dir[] = "/locks/";
	struct link_look *l = arg;
	char path[sizeof(dir)] = "";

	l->is_dead_lock = readlink(PROC_PATH(l->d.pid, "fd/%d", l->d.fd), path, strlen(dir)) > 0 &&
			  strcmp(path, dir) == 0;
}

bool sharers_expect(struct sharers *s, const uint64_t inos[2])
{
	bool lacks_record = false;

	for (size_t i = 0; i < 2 && inos[i] != 0; i++) {
		lacks_record |= TABLE_GET(s->files, ino, inos[i])->n == 0;
	}
	return lacks_record;
}

static bool is_unrecorded(const struct sharers *s, const struct proc_descriptor *d)
{
	const struct file_opens *f = TABLE_FIND(s->files, d->file.ino);
	struct link_look l = {.d = *d};

	if (f != NULL) {
		return f->n == 0;
	}
	return s->dead_mount && timed_call(look_at_path, &l, sizeof(l)) && l.is_dead_lock;
}

static bool adopt(void *arg, const struct proc_descriptor *d)
{
	struct sharers *s = arg;

	if (is_unrecorded(s, d)) {
		const struct open_file open = {.id = unused_id(s),
			.dev = device_of_descriptor(s, d),
			.opener_tid = d->pid,
			.access = sharers_access((int)d->file.flags)};

		sharers_add(s, &open, (const uint64_t[2]){d->file.ino, 0});
		sharers_lose(s, open.id);
	}
	return true;
}

void sharers_adopt(struct sharers *s, uint32_t pid)
{
	if (TABLE_FIND(s->adopted, pid) == NULL) {
		(void)TABLE_NEW(s->adopted, pid, pid);     /* a set */
		(void)proc_each_descriptor(pid, adopt, s); /* it never stops */
	}
}

static bool note_holder(void *s, const struct proc_descriptor *d)
{
	struct file_opens *f = lost_file_of(s, d);

	if (f != NULL) {
		other_opens_note_holder(f, d);
	}
	return true;
}

void sharers_note_holder(struct sharers *s, uint32_t pid)
{
	if (s->n_mixed > 0) {
		(void)proc_each_descriptor(pid, note_holder, s); /* it never stops */
	}
}

/* --- the walk --------------------------------------------------------------------------------- */

static bool is_not_lost(void *s, const struct proc_descriptor *d)
{
	struct file_opens *f = lost_file_of(s, d);

	return f == NULL || other_opens_have(f, d);
}

static bool has_lost_file(struct sharers *s, uint32_t pid)
{
	return TABLE_FIND(s->spared, pid) == NULL && !proc_each_descriptor(pid, is_not_lost, s);
}

void sharers_note_opener(uint32_t tid)
{
	for (struct sharers *s = searches; s != NULL && tid != 0; s = s->next) {
		const uint32_t pid = task_process(tid);

		if (!has_lost_file(s, pid)) {
			(void)TABLE_GET(s->spared, pid, pid); /* a set */
		}
	}
}

/* The walk begins at the first opener, as a process inherits only from an older one. */
bool sharers_step(struct sharers *s, uint32_t *ret_pid)
{
	size_t i;

	if (s->oldest == NULL || s->n_seen == s->n_pids) {
		return false;
	}
	while (s->n_seen == 0 && s->first < s->n_pids &&
		s->pids[s->first] < s->oldest->opener_tid) {
		s->first++;
	}
	i = (s->first + s->n_seen++) % s->n_pids;
	*ret_pid = 0;
	if (inode_filter_passes(&s->filter, &s->pids[i], s->n_pids - i) &&
		has_lost_file(s, s->pids[i])) {
		*ret_pid = s->pids[i];
	}
	return true;
}
