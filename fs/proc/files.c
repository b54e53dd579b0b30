/*
 * files.c - the questions of task.h about the open files and the mounts of a process.
 */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/files.h"
#include "fs/proc/descriptors.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

void task_files_of(uint32_t tid, struct task_files *ret_files)
{
	struct descriptors list;

	descriptors_list(tid, false, &list);
	ret_files->tid = tid;
	ret_files->n = list.n;
	ret_files->is_complete = list.seen == DESCRIPTORS_ALL;
	for (size_t i = 0; i < list.n; i++) {
		ret_files->mounts[i] = list.all[i].file.mount;
		ret_files->inos[i] = list.all[i].file.ino;
	}
}

bool task_has_open(uint32_t tid, uint64_t ino, int access)
{
	struct descriptors list;
	bool found;

	descriptors_list(tid != 0 ? task_process(tid) : 0, access == O_WRONLY, &list);
	found = list.seen == DESCRIPTORS_TIMED_OUT;
	for (size_t i = 0; i < list.n && !found; i++) {
		const struct proc_file *file = &list.all[i].file;

		found = file->ino == ino && (int)(file->flags & O_ACCMODE) == access;
	}
	return found;
}

/* --- ancestors -------------------------------------------------------------------------------- */

struct shares_look {
	uint32_t pid;
	char end[PATH_MAX]; /* of the file's path */
	bool found;
};

static bool ends_with(const char *text, size_t len, const char *end)
{
	size_t end_len = strlen(end);

	return len >= end_len && memcmp(text + len - end_len, end, end_len) == 0;
}

/* `fd` is a symbolic link in /proc/PID/fd, which is `links`. */
static bool writes_to(int links, const char *fd, const char *end)
{
	const char gone[] = " (deleted)"; /* added by the kernel after a new lookup */
	char path[PATH_MAX];
	struct stat st;
	ssize_t len;

	if (fstatat(links, fd, &st, AT_SYMLINK_NOFOLLOW) < 0 || (st.st_mode & S_IWUSR) == 0 ||
		(len = readlinkat(links, fd, path, sizeof(path))) <= 0) {
		return false;
	}
	if (ends_with(path, (size_t)len, gone)) {
		len -= (ssize_t)strlen(gone);
	}
	return ends_with(path, (size_t)len, end);
}

static bool has_path(uint32_t pid, const char *end)
{
	CLEANUP(closep) const int links = proc_open(pid, "fd", O_RDONLY);
	struct proc_dir dir = {.fd = links};
	bool found = false;
	const char *fd;

	for (int i = 0; !found && i < TASK_FILES_MAX && (fd = proc_dir_next(&dir)) != NULL; i++) {
		found = writes_to(links, fd, end);
	}
	return found;
}

static void look_shares(void *arg)
{
	struct shares_look *s = arg;
	uint32_t pid = s->pid;
	struct proc_stat st;

	for (int i = 0; i < TASK_ANCESTORS_MAX && !s->found && pid != 0 && proc_read_stat(pid, &st);
		i++) {
		s->found = has_path(proc_live_thread(pid), s->end);
		pid = st.ppid;
	}
}

bool task_ancestor_has_open(uint32_t tid, const char *dir, const char *name)
{
	struct shares_look s = {.found = false};

	if (tid == 0) {
		return false;
	}
	s.pid = task_parent(task_process(tid));
	(void)snprintf(s.end, sizeof(s.end), "%s%s", dir, name); /* fits */
	return !timed_call(look_shares, &s, sizeof(s)) || s.found;
}

/* --- mounts ----------------------------------------------------------------------------------- */

struct mount_look {
	uint32_t tid;
	uint64_t mount;
	uint64_t dev;
};

/* "36 35 98:0 /root /mount/point …" */
static void take_line(struct mount_look *m, const char *line)
{
	unsigned high, low;
	uint64_t id;

	if (sscanf(line, "%" SCNu64 " %*u %u:%u", &id, &high, &low) == 3 && id == m->mount) {
		m->dev = makedev(high, low);
	}
}

static void look_at_mounts(void *arg)
{
	struct mount_look *m = arg;
	CLEANUP(closep) const int fd = proc_open(proc_live_thread(m->tid), "mountinfo", O_RDONLY);
	char text[4096], line[64]; /* its beginning */
	size_t line_len = 0;
	ssize_t len;

	while (m->dev == 0 && (len = read(fd, text, sizeof(text))) > 0) {
		for (ssize_t i = 0; i < len; i++) {
			if (text[i] == '\n') {
				line[line_len] = '\0';
				take_line(m, line);
				line_len = 0;
			} else if (line_len < sizeof(line) - 1) {
				line[line_len++] = text[i];
			}
		}
	}
}

uint64_t task_mount_device(uint32_t tid, uint64_t mount)
{
	struct mount_look m = {.tid = tid, .mount = mount};

	return timed_call(look_at_mounts, &m, sizeof(m)) ? m.dev : 0;
}
