/*
 * procfs.c - decides who may open a file of another process in /proc, and opens it: see procfs.h.
 */
#include "fs/proc/procfs.h"

#include <ctype.h>
#include <dirent.h>
#include <inttypes.h>
#include <linux/kcmp.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "common/files.h"
#include "common/format.h"
#include "fs/proc/timed_call.h"

#define PATH_BYTES 96
#define PROC_PATH(id, file) FORMAT(PATH_BYTES, "/proc/%" PRIu32 "/%s", id, file)

static _Thread_local uint32_t caller, closer;
static _Thread_local uint32_t *looked_at; /* borrowed, or NULL */

void proc_set_caller(uint32_t tid)
{
	caller = closer = tid;
}

void proc_set_closer(uint32_t tid)
{
	caller = 0;
	closer = tid;
}

void proc_note_exit(uint32_t tid)
{
	if (tid == closer) {
		caller = tid;
	}
}

void proc_note_looks_in(uint32_t *word)
{
	looked_at = word;
}

static void note_look(uint32_t id)
{
	if (looked_at != NULL) {
		__atomic_store_n(looked_at, id, __ATOMIC_RELAXED);
	}
}

bool proc_is_unknown(void)
{
	return errno == ETIMEDOUT || errno == EMFILE || errno == ENFILE || errno == ENOMEM;
}

bool proc_shows(uint32_t tid)
{
	return access(PROC_PATH(tid, "stat"), R_OK) == 0;
}

/* The directory has a link for each thread, and two more. */
size_t proc_count_threads(uint32_t pid)
{
	struct stat st;

	return stat(PROC_PATH(pid, "task"), &st) == 0 && st.st_nlink > 2 ? st.st_nlink - 2 : 0;
}

bool proc_can_compare_opens(void)
{
	return syscall(SYS_kcmp, getpid(), getpid(), KCMP_VM, 0UL, 0UL) == 0;
}

/* --- plain files ------------------------------------------------------------------------------ */

static bool is_one_of(const char *file, const char *const *names)
{
	const char *slash = strrchr(file, '/');
	const char *name = slash != NULL ? slash + 1 : file;

	while (*names != NULL && strcmp(*names, name) != 0) {
		names++;
	}
	return *names != NULL;
}

static bool borrows_only_memory(const char *file)
{
	return is_one_of(file, (const char *const[]){"status", "statm", NULL});
}

static bool cannot_wait(uint32_t id, const char *file)
{
	if (is_one_of(file, (const char *const[]){"schedstat", "children", "uid_map", NULL})) {
		return true;
	}
	if (borrows_only_memory(file)) {
		return id == closer || id == (uint32_t)getpid();
	}
	return is_one_of(file, (const char *const[]){"stat", "syscall", "wchan", NULL}) &&
	       (id == caller || id == (uint32_t)getpid());
}

struct source {
	char path[PATH_BYTES];
	size_t size; /* of the buffer */
	bool skips_groups;
};

/* Removes the groups from the beginning of a status file. Returns the new length. */
static size_t remove_groups(char *text, size_t len)
{
	static const char field[] = "\nGroups:";
	char *list = memmem(text, len, field, strlen(field));
	const char *rest;
	size_t kept;

	if (list == NULL) {
		return len;
	}
	list += strlen(field);
	kept = (size_t)(list - text);
	rest = memchr(list, '\n', len - kept);
	if (rest == NULL) {
		return kept;
	}
	memmove(list, rest, len - (size_t)(rest - text));
	return len - (size_t)(rest - list);
}

/* As file_read(). But a long list, such as `children`, gives only a page at a time. */
static ssize_t read_whole(const struct source *from, char *text)
{
	CLEANUP(closep) const int fd = open(from->path, O_RDONLY | O_CLOEXEC);
	const size_t size = from->size;
	ssize_t n = fd < 0 ? -1 : 1;
	size_t len = 0;

	while (n > 0 && len < size - 1 && (n = read(fd, text + len, size - 1 - len)) > 0) {
		len += (size_t)n;
		len = from->skips_groups ? remove_groups(text, len) : len;
	}
	text[len] = '\0';
	return len == 0 && n < 0 ? -1 : (ssize_t)len;
}

struct read_look {
	struct source from;
	ssize_t len;
	int error;
	char text[TIMED_CALL_BYTES - 2 * PATH_BYTES];
};

static void look_at_file(void *arg)
{
	struct read_look *r = arg;

	r->len = read_whole(&r->from, r->text);
	r->error = errno;
}

static __attribute__((noinline)) ssize_t read_timed(const struct source *from, char *buf)
{
	struct read_look r; /* large, and mostly unused */

	r.from = *from;
	r.from.size = MIN(from->size, sizeof(r.text));
	if (!timed_call(look_at_file, &r, offsetof(struct read_look, text) + r.from.size)) {
		buf[0] = '\0';
		errno = ETIMEDOUT;
		return -1;
	}
	memcpy(buf, r.text, (size_t)MAX(r.len, 0) + 1);
	errno = r.error;
	return r.len;
}

static ssize_t read_directly(uint32_t id, const struct source *from, char *buf)
{
	ssize_t len;

	note_look(id);
	len = read_whole(from, buf);
	note_look(0);
	return len;
}

static ssize_t read_file(uint32_t id, const char *file, char *buf, size_t size, bool skips_groups)
{
	struct source from = {.size = size, .skips_groups = skips_groups};
	ssize_t len;

	(void)snprintf(from.path, sizeof(from.path), "%s", PROC_PATH(id, file)); /* fits */
	errno = 0; /* for an empty file */
	if (timed_call_is_inside()) {
		return read_whole(&from, buf);
	}
	if (cannot_wait(id, file)) {
		len = read_directly(id, &from, buf);
		/* The notifier reads its own files, and must not use the inspector. */
		return len < 0 && errno == EMFILE && id != (uint32_t)getpid()
			       ? read_timed(&from, buf)
			       : len;
	}
	len = read_timed(&from, buf);
	/* If the inspector hangs in the last release of that memory, this thread cannot. */
	return len < 0 && errno == ETIMEDOUT && borrows_only_memory(file)
		       ? read_directly(id, &from, buf)
		       : len;
}

ssize_t proc_read(uint32_t id, const char *file, char *buf, size_t size)
{
	return read_file(id, file, buf, size, false);
}

ssize_t proc_read_status(uint32_t id, char buf[PROC_STATUS_BYTES])
{
	return read_file(id, "status", buf, PROC_STATUS_BYTES, true);
}

/* --- directories ------------------------------------------------------------------------------ */

const char *proc_dir_next(struct proc_dir *dir)
{
	const struct dirent64 *entry;

	do {
		if (dir->at == dir->len) {
			const ssize_t len = getdents64(dir->fd, dir->entries, sizeof(dir->entries));

			if (len <= 0) {
				return NULL;
			}
			dir->at = 0;
			dir->len = (size_t)len;
		}
		entry = (const void *)&dir->entries[dir->at];
		dir->at += entry->d_reclen;
		dir->cursor = entry->d_off;
	} while (!isdigit((unsigned char)entry->d_name[0]));
	return entry->d_name;
}

/* False: there is no free descriptor. */
static bool read_list(struct proc_list *list)
{
	const char *path = list->pid == PROC_ALL ? "/proc" : PROC_PATH(list->pid, "task");
	CLEANUP(closep) const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct proc_dir dir = {.fd = fd};
	const char *name;

	list->n = 0;
	if (fd < 0 || lseek(fd, list->cursor, SEEK_SET) < 0) {
		return errno != EMFILE;
	}
	while (list->n < PROC_LIST_MAX && (name = proc_dir_next(&dir)) != NULL) {
		list->ids[list->n++] = (uint32_t)strtoul(name, NULL, 10);
		list->cursor = dir.cursor;
	}
	return true;
}

static void look_at_list(void *list)
{
	(void)read_list(list); /* the inspector has descriptors */
}

bool proc_list_next(struct proc_list *list)
{
	if (list->n > 0 && list->n < PROC_LIST_MAX) {
		return false; /* the last call has reached the end */
	}
	if (!read_list(list) &&
		(timed_call_is_inside() || !timed_call(look_at_list, list, sizeof(*list)))) {
		return false;
	}
	return list->n > 0;
}

/* --- the inspector's files -------------------------------------------------------------------- */

int proc_open(uint32_t id, const char *file, int flags)
{
	ASSERT(timed_call_is_inside());
	return open(PROC_PATH(id, file), flags | O_CLOEXEC);
}

ssize_t proc_read_link(uint32_t id, const char *file, char *buf, size_t size)
{
	ASSERT(timed_call_is_inside());
	return readlink(PROC_PATH(id, file), buf, size);
}

bool proc_is_same_open(uint32_t pid, int fd, uint32_t other_pid, int other_fd)
{
	ASSERT(timed_call_is_inside());
	return syscall(SYS_kcmp, pid, other_pid, KCMP_FILE, (unsigned long)fd,
		       (unsigned long)other_fd) == 0;
}
