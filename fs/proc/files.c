/*
 * files.c - which files a process has open: see task.h, and the head of task.c for the processes
 * that may be looked at.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/util.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

/* All requests of the mount wait while these are read. Two more for the entries "." and "..". */
#define MAX_DESCRIPTORS (TASK_FILES_MAX + 2)

static bool ends_with(const char *text, size_t len, const char *end)
{
	size_t end_len = strlen(end);

	return len >= end_len && memcmp(text + len - end_len, end, end_len) == 0;
}

/* The file whose descriptors are looked for. */
struct wanted {
	bool by_number;  /* compares `ino`, as the names cannot be read */
	const char *dir; /* its path ends with `dir` and `name` */
	const char *name;
	uint64_t ino; /* as the kernel knows it */
};

static bool is_called(const char *path, size_t len, const struct wanted *w)
{
	const char gone[] = " (deleted)"; /* added by the kernel after a new lookup */

	if (ends_with(path, len, gone)) {
		len -= strlen(gone);
	}
	return ends_with(path, len, w->name) && ends_with(path, len - strlen(w->name), w->dir);
}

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

/* Does not use stat(2), which would ask the file system that waits for us. */
static bool read_file_at(int dir, const char *fdinfo, struct proc_file *ret_file)
{
	CLEANUP(closep) int fd = openat(dir, fdinfo, O_RDONLY | O_CLOEXEC);
	char text[256] = "";

	return fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 && parse_file(text, ret_file);
}

bool proc_read_file(uint32_t pid, const char *fd, struct proc_file *ret_file)
{
	return read_file_at(AT_FDCWD, PROC_PATH(pid, "fdinfo/%.16s", fd), ret_file);
}

bool proc_each_descriptor(
	uint32_t pid, bool (*fn)(void *arg, const struct proc_descriptor *d), void *arg)
{
	CLEANUP(closedirp) DIR *fds = opendir(PROC_PATH(pid, "fdinfo"));
	const struct dirent *entry;

	for (int i = 0; fds != NULL && i < MAX_DESCRIPTORS && (entry = readdir(fds)) != NULL; i++) {
		struct proc_descriptor d = {.pid = pid, .fd = (int)strtol(entry->d_name, NULL, 10)};

		if (entry->d_name[0] != '.' && read_file_at(dirfd(fds), entry->d_name, &d.file) &&
			(d.file.flags & O_PATH) == 0 && !fn(arg, &d)) {
			return false;
		}
	}
	return true;
}

static bool is_for_writing(int dir_fd, const char *fd)
{
	struct stat st;

	return fstatat(dir_fd, fd, &st, AT_SYMLINK_NOFOLLOW) == 0 && (st.st_mode & S_IWUSR) != 0;
}

/* `fd` is a symbolic link in /proc/PID/fd, which is `dir_fd`. */
static bool is_wanted(uint32_t pid, int dir_fd, const char *fd, const struct wanted *w)
{
	struct proc_file file;
	char path[PATH_MAX];
	ssize_t len;

	if (!is_for_writing(dir_fd, fd)) {
		return false;
	}
	if (w->by_number) {
		return proc_read_file(pid, fd, &file) && file.ino == w->ino;
	}
	len = readlinkat(dir_fd, fd, path, sizeof(path));
	return len > 0 && is_called(path, (size_t)len, w);
}

void task_files_of(uint32_t tid, struct task_files *ret_files)
{
	CLEANUP(closedirp) DIR *fds = opendir(PROC_PATH(tid, "fd"));
	const struct dirent *entry;
	struct proc_file file;

	ret_files->tid = tid;
	ret_files->n = 0;
	ret_files->is_complete = fds != NULL;
	while (ret_files->is_complete && (entry = readdir(fds)) != NULL) {
		if (entry->d_name[0] == '.') {
			continue;
		}
		if (ret_files->n < TASK_FILES_MAX && proc_read_file(tid, entry->d_name, &file)) {
			ret_files->mounts[ret_files->n] = file.mount;
			ret_files->inos[ret_files->n++] = file.ino;
		} else { /* unless another thread has just closed the descriptor */
			ret_files->is_complete = faccessat(dirfd(fds), entry->d_name, F_OK,
							 AT_SYMLINK_NOFOLLOW) < 0 &&
						 errno == ENOENT;
		}
	}
}

uint64_t task_mount_device(uint32_t tid, uint64_t mount)
{
	CLEANUP(fclosep) FILE *mounts = fopen(PROC_PATH(tid, "mountinfo"), "re");
	unsigned high, low;
	uint64_t id;

	while (mounts != NULL &&
		fscanf(mounts, "%" SCNu64 " %*u %u:%u%*[^\n]", &id, &high, &low) == 3) {
		if (id == mount) {
			return makedev(high, low);
		}
	}
	return 0;
}

static bool has_open(uint32_t pid, const struct wanted *w)
{
	const struct dirent *entry;
	bool found = false;
	CLEANUP(closedirp) DIR *fds = opendir(PROC_PATH(pid, "fd"));

	for (int i = 0; fds != NULL && !found && i < MAX_DESCRIPTORS && (entry = readdir(fds));
		i++) {
		found = is_wanted(pid, dirfd(fds), entry->d_name, w);
	}
	return found;
}

struct shares_look {
	uint32_t pid;
	const char *dir;
	char name[PATH_MAX];
	bool found;
};

static void look_shares(void *arg)
{
	struct shares_look *s = arg;
	uint32_t pid = s->pid;
	struct proc_stat st;

	for (int i = 0; i < TASK_ANCESTORS_MAX && !s->found && pid != 0 && proc_read_stat(pid, &st);
		i++) {
		s->found = has_open(pid, &(struct wanted){.dir = s->dir, .name = s->name});
		pid = st.ppid;
	}
}

bool task_has_open(uint32_t tid, uint64_t ino)
{
	return tid != 0 &&
	       has_open(task_process(tid), &(struct wanted){.by_number = true, .ino = ino});
}

/* `dir` must be a literal, as the other thread may still read it when this has returned. */
bool task_ancestor_has_open(uint32_t tid, const char *dir, const char *name)
{
	struct shares_look s = {.dir = dir};

	if (tid == 0) {
		return false;
	}
	s.pid = proc_parent(task_process(tid));
	(void)snprintf(s.name, sizeof(s.name), "%s", name); /* fits */
	return !timed_call(look_shares, &s, sizeof(s)) || s.found;
}
