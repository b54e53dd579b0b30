/*
 * sharers.c - walks through the descriptors of all processes.
 *
 * The guard searches because coordd does not answer, so many of these processes may be blocked. The
 * inspector makes all looks at them, and a process at which it times out is searched in other ways
 * (descriptors.c).
 */
#include "fs/proc/sharers.h"

#include <signal.h>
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

	struct known_open **lost; /* owned array; its entries are borrowed */
	size_t n_lost, lost_room;
	size_t n_noted; /* of them, by sharers_note_holders() */
	size_t n_taken; /* by take_holders() */

	uint32_t n_missed, missed_pid;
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
	char text[256];

	return fd >= 0 && task_proc_is_own() &&
	       file_read(FORMAT(32, "/proc/self/fdinfo/%d", fd), text, sizeof(text)) > 0 &&
	       strstr(text, "\nino:") != NULL;
}

static void list_processes(struct sharers *s)
{
	struct proc_list list = {.pid = PROC_ALL};
	const uint32_t self = (uint32_t)getpid();

	ASSERT(s->n_seen == 0);
	s->n_pids = 0;
	if (!task_proc_is_own()) {
		return; /* the pids of another namespace would name other processes */
	}
	while (proc_list_next(&list)) {
		GROW(s->pids, s->room, s->n_pids + list.n);
		for (size_t i = 0; i < list.n; i++) {
			if (list.ids[i] != self) {
				s->pids[s->n_pids++] = list.ids[i];
			}
		}
	}
	s->n_missed += list.cursor == 0; /* not even the list could be read */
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
	for (size_t i = 0; i < s->n_lost; i++) {
		free(s->lost[i]->children.all);
	}
	free(s->lost);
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
	GROW(s->lost, s->lost_room, s->n_lost + 1);
	s->lost[s->n_lost++] = o;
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

static void note_miss(struct sharers *s, uint32_t pid)
{
	s->n_missed += pid != s->missed_pid;
	s->missed_pid = pid;
}

/* If the look fails, the process may have a lost lock, and gets no signal. */
static bool look_at_link(struct sharers *s, void (*look)(void *arg), struct link_look *l)
{
	const bool is_done = timed_call(look, l, sizeof(*l));

	if (!is_done) {
		note_miss(s, l->d.pid);
	}
	return is_done;
}

/* With these arguments, statx(2) asks no file system. The device number of a dead mount may have
 * passed to a living one. */
static void look_at_device(void *arg)
{
	struct link_look *l = arg;
	const uint32_t tid = proc_live_thread(l->d.pid);
	CLEANUP(closep) const int file = proc_open(tid, FORMAT(16, "fd/%d", l->d.fd), O_PATH);
	struct statfs unused;
	struct statx st;

	if (file >= 0 && statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
		(!l->dead_mount || fstatfs(file, &unused) < 0)) {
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
	if (m->dev == 0 && look_at_link(s, look_at_device, &l)) {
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
	const uint32_t tid = proc_live_thread(l->d.pid);
	char path[sizeof(dir)] = "";

	l->is_dead_lock =
		proc_read_link(tid, FORMAT(16, "fd/%d", l->d.fd), path, strlen(dir)) > 0 &&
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

static bool is_unrecorded(struct sharers *s, const struct proc_descriptor *d)
{
	const struct file_opens *f = TABLE_FIND(s->files, d->file.ino);
	struct link_look l = {.d = *d};

	if (f != NULL) {
		return f->n == 0;
	}
	return s->dead_mount && look_at_link(s, look_at_path, &l) && l.is_dead_lock;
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
		(void)TABLE_NEW(s->adopted, pid, pid);   /* a set */
		(void)descriptors_search(pid, adopt, s); /* the walk counts a miss */
	}
}

/* NULL: the open has no such number, or all opens of that file are lost. */
static struct file_opens *mixed_file(const struct sharers *s, const struct known_open *o, size_t i)
{
	struct file_opens *f = o->inos[i] != 0 ? TABLE_FIND(s->files, o->inos[i]) : NULL;

	return f != NULL && is_mixed(f) ? f : NULL;
}

/* The process that has asked for the lock, or the opener if that has ended. */
static uint32_t holder_of(const struct open_file *o)
{
	const bool asker_runs =
		o->asker_tid != 0 && (kill((pid_t)o->asker_tid, 0) == 0 || errno != ESRCH);
	const uint32_t tid = asker_runs ? o->asker_tid : o->opener_tid;

	return tid != 0 ? task_process(tid) : 0;
}

void sharers_note_holders(struct sharers *s)
{
	while (s->n_noted < s->n_lost) {
		struct known_open *o = s->lost[s->n_noted++];

		if (mixed_file(s, o, 0) != NULL || mixed_file(s, o, 1) != NULL) {
			o->holder = holder_of(&o->is);
			children_add(&o->children, o->holder);
		}
	}
}

/* The rest of that work needs the inspector, so it comes after the signals. */
static void take_holders(struct sharers *s)
{
	while (s->n_taken < s->n_noted) {
		const struct known_open *o = s->lost[s->n_taken++];

		for (size_t i = 0; i < 2 && o->holder != 0; i++) {
			struct file_opens *f = mixed_file(s, o, i);

			if (f != NULL) {
				other_opens_add_holder(f, o);
			}
		}
	}
}

/* --- the walk --------------------------------------------------------------------------------- */

enum finding {
	FOUND_NOTHING,
	FOUND_LOST_FILE,
	NOT_SEARCHED,
};

struct process_search {
	struct sharers *sharers;
	bool found;
};

static bool goes_on_after(void *arg, const struct proc_descriptor *d)
{
	struct process_search *p = arg;
	struct file_opens *f = lost_file_of(p->sharers, d);

	p->found = f != NULL && !other_opens_have(f, d);
	return !p->found;
}

static enum finding search_process(struct sharers *s, uint32_t pid)
{
	struct process_search p = {.sharers = s};
	const bool is_searched =
		TABLE_FIND(s->spared, pid) != NULL || descriptors_search(pid, goes_on_after, &p);

	if (p.found) {
		return FOUND_LOST_FILE;
	}
	return is_searched ? FOUND_NOTHING : NOT_SEARCHED;
}

void sharers_note_opener(uint32_t tid)
{
	for (struct sharers *s = searches; s != NULL && tid != 0; s = s->next) {
		const uint32_t pid = task_process(tid);

		take_holders(s);
		if (search_process(s, pid) == FOUND_NOTHING) {
			(void)TABLE_GET(s->spared, pid, pid); /* a set */
		}
	}
}

uint32_t sharers_missed(const struct sharers *s, uint32_t *ret_pid)
{
	*ret_pid = s->missed_pid;
	return s->n_missed;
}

/* The walk begins at the first opener, as a process inherits only from an older one. */
bool sharers_step(struct sharers *s, uint32_t *ret_pid)
{
	enum finding finding = FOUND_NOTHING;
	size_t i;

	if (s->oldest == NULL || s->n_seen == s->n_pids) {
		return false;
	}
	while (s->n_seen == 0 && s->first < s->n_pids &&
		s->pids[s->first] < s->oldest->opener_tid) {
		s->first++;
	}
	i = (s->first + s->n_seen++) % s->n_pids;
	take_holders(s);
	if (inode_filter_passes(&s->filter, &s->pids[i], s->n_pids - i)) {
		finding = search_process(s, s->pids[i]);
	}
	if (finding == NOT_SEARCHED) {
		note_miss(s, s->pids[i]);
	}
	*ret_pid = finding == FOUND_LOST_FILE ? s->pids[i] : 0;
	return true;
}
