/*
 * descriptors.c - walks through /proc/PID/fd in the inspector: see descriptors.h.
 *
 * `fdinfo` names a descriptor's file. That of an epoll set waits for the set's mutex, and no signal
 * ends that wait. An epoll set is open for reading and writing, and its link has no path. So the
 * walk first reads the links of such descriptors, and leaves out those without a path.
 *
 * On some kernels, a link waits for an execve(2) that closes files. A search then goes on with
 * `fdinfo` alone, and skips each descriptor at which that blocks.
 */
#include "fs/proc/descriptors.h"

#include <sys/stat.h>

#include "common/files.h"
#include "common/format.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

#define TIMEOUTS_MAX 8 /* of a search in one process; arbitrary */

struct walk {
	uint32_t pid;
	bool write_only;
	bool by_fdinfo; /* alone */
	bool is_denied; /* the list of descriptors */
	int next_fd;    /* lower ones are done */
	int fd;         /* at which it is looking */
	size_t n_seen;
	struct descriptors list;
};

static bool parse_file(const char *text, struct proc_file *ret_file)
{
	const char *flags, *mount, *ino;

	if ((flags = strstr(text, "\nflags:")) == NULL ||
		(mount = strstr(text, "\nmnt_id:")) == NULL ||
		(ino = strstr(text, "\nino:")) == NULL) {
		return false;
	}
	ret_file->flags = strtoul(flags + strlen("\nflags:"), NULL, 8);
	ret_file->mount = strtoull(mount + strlen("\nmnt_id:"), NULL, 10);
	ret_file->ino = strtoull(ino + strlen("\nino:"), NULL, 10);
	return true;
}

bool descriptors_read(uint32_t pid, unsigned fd, struct proc_file *ret_file)
{
	char text[256];

	return proc_read(pid, FORMAT(32, "fdinfo/%u", fd), text, sizeof(text)) > 0 &&
	       parse_file(text, ret_file);
}

/* The mode of a link in fd/ is the descriptor's access mode. True also after an error. */
static bool may_be_wanted(const struct walk *w, int links, const char *fd)
{
	struct stat st;
	char first;

	if (fstatat(links, fd, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		return true;
	}
	st.st_mode &= S_IRUSR | S_IWUSR;
	if (w->write_only) {
		return st.st_mode == S_IWUSR;
	}
	return st.st_mode != (S_IRUSR | S_IWUSR) || readlinkat(links, fd, &first, 1) < 0 ||
	       first == '/';
}

/* False: the descriptor is hidden. One that was just closed is not. */
static bool add_file(struct walk *w, int infos, const char *fd)
{
	CLEANUP(closep) const int info = openat(infos, fd, O_RDONLY | O_CLOEXEC);
	struct proc_descriptor d = {.pid = w->pid, .fd = w->fd};
	char text[256] = "";

	if (info < 0 || read(info, text, sizeof(text) - 1) < 0) {
		return errno == ENOENT;
	}
	if (!parse_file(text, &d.file)) {
		return false;
	}
	if ((d.file.flags & O_PATH) == 0) {
		w->list.all[w->list.n] = d;
		__atomic_store_n(&w->list.n, w->list.n + 1, __ATOMIC_RELEASE);
	}
	return true;
}

static void look_at_descriptors(void *arg)
{
	struct walk *w = arg;
	const uint32_t tid = proc_live_thread(w->pid);
	CLEANUP(closep) const int infos = proc_open(tid, "fdinfo", O_RDONLY);
	CLEANUP(closep) const int links = w->by_fdinfo ? -1 : proc_open(tid, "fd", O_RDONLY);
	struct proc_dir dir = {.fd = w->by_fdinfo ? infos : links};
	const char *fd;

	if (infos < 0 || dir.fd < 0) {
		w->is_denied = infos >= 0 && errno == EACCES;
		w->list.seen = proc_is_unknown() ? DESCRIPTORS_NO_ROOM : DESCRIPTORS_HIDDEN;
		return;
	}
	while ((fd = proc_dir_next(&dir)) != NULL) {
		if (atoi(fd) < w->next_fd) {
			continue;
		}
		if (w->n_seen >= TASK_FILES_MAX) {
			w->list.seen = MIN(w->list.seen, DESCRIPTORS_FIRST);
			return;
		}
		w->fd = atoi(fd);
		if ((w->by_fdinfo || may_be_wanted(w, links, fd)) && !add_file(w, infos, fd)) {
			w->list.seen = DESCRIPTORS_HIDDEN;
		}
		w->n_seen++;
		w->next_fd = w->fd + 1;
	}
}

static bool walk_on(struct walk *w)
{
	w->list.seen = DESCRIPTORS_ALL;
	if (timed_call(look_at_descriptors, w, sizeof(*w))) {
		return true;
	}
	w->list.seen = DESCRIPTORS_TIMED_OUT;
	w->n_seen = MAX(w->n_seen, w->list.n);
	return false;
}

void descriptors_list(uint32_t pid, bool write_only, struct descriptors *ret_list)
{
	struct walk w = {.pid = pid, .write_only = write_only, .list.seen = DESCRIPTORS_HIDDEN};

	if (pid != 0) {
		(void)walk_on(&w); /* the list has the outcome */
	}
	*ret_list = w.list;
}

/* False: a descriptor was skipped, or the walk has not reached its end. */
static bool walk_by_fdinfo(struct walk *w)
{
	bool has_skipped = false;

	w->by_fdinfo = true;
	for (int i = 0; i < TIMEOUTS_MAX && timed_call_has_reserve(); i++) {
		w->fd = -1;
		if (walk_on(w)) {
			return !has_skipped;
		}
		has_skipped = has_skipped || w->fd >= w->next_fd;
		w->next_fd = MAX(w->next_fd, w->fd + 1);
	}
	return false;
}

/* Root with the right to trace, but not to override permissions, is denied all but `fdinfo`. */
bool descriptors_search(
	uint32_t pid, bool (*fn)(void *arg, const struct proc_descriptor *d), void *arg)
{
	struct walk w = {.pid = pid};
	const bool is_done = (walk_on(&w) && !w.is_denied) || walk_by_fdinfo(&w);

	for (size_t i = 0; i < w.list.n && fn(arg, &w.list.all[i]); i++) {
	}
	return is_done && w.list.seen != DESCRIPTORS_NO_ROOM;
}
