/*
 * power.c - see power.h.
 */
#include "tests/unit/io/power.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
#include <sched.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"

#define SECTOR 512u
#define NAMES_MAX 256u
#define NAME_BYTES 64u
#define NEVER UINT64_MAX

struct write {
	unsigned file;
	uint64_t offset;
	size_t len;
	uint8_t *data; /* owned */
	uint64_t begun;
	uint64_t durable; /* NEVER: not yet */
};

/* A file is created, renamed or removed. */
struct change {
	char from[NAME_BYTES]; /* "": created */
	char to[NAME_BYTES];   /* "": removed */
	unsigned file;         /* the new one, if a file is created */
	uint64_t at;
};

struct name {
	char name[NAME_BYTES];
	unsigned file;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* the log has threads */
static struct {
	bool on;
	char root[256]; /* the directory, with a slash at its end */
	uint64_t clock;
	ino_t *inos; /* by file; owned, as are the other arrays */
	unsigned n_files;
	struct write *writes;
	size_t n_writes;
	struct change *changes;
	size_t n_changes;
	struct {
		uint64_t at;
		size_t n_changes; /* the changes that it covers */
	} * syncs;
	size_t n_syncs;
	struct name first[NAMES_MAX]; /* the files when the record began */
	unsigned n_first;
} record;

/* Make room for one more element; the capacity doubles when it is used up. */
#define ROOM_FOR_ONE(array, n)                                                                     \
	((((n) & ((n)-1)) == 0) ? (void)((array) = xrealloc((array),                               \
						 MAX(2 * (n), (size_t)1) * sizeof *(array)))       \
				: (void)0)

/* --- the record ------------------------------------------------------------------------------ */

static unsigned file_add(ino_t ino)
{
	for (unsigned i = 0; i < record.n_files; i++) {
		record.inos[i] = record.inos[i] == ino ? 0 : record.inos[i]; /* of a removed file */
	}
	ROOM_FOR_ONE(record.inos, record.n_files);
	record.inos[record.n_files] = ino;
	return record.n_files++;
}

/* Return false for a file that is not in the recorded directory. */
static bool file_of(int fd, unsigned *ret_file)
{
	struct stat st;

	if (!record.on || fstat(fd, &st) < 0) {
		return false;
	}
	for (unsigned i = 0; i < record.n_files; i++) {
		if (record.inos[i] == st.st_ino) {
			*ret_file = i;
			return true;
		}
	}
	return false;
}

static size_t write_add(unsigned file, const void *data, size_t len, uint64_t offset)
{
	ROOM_FOR_ONE(record.writes, record.n_writes);
	record.writes[record.n_writes] =
		(struct write){file, offset, len, xmemdup(data, len), ++record.clock, NEVER};
	return record.n_writes++;
}

/* Return the path as seen from the recorded directory. */
static const char *recorded_name(const char *path)
{
	const size_t len = strlen(record.root);

	return strncmp(path, record.root, len) == 0 ? path + len : path;
}

static void change_add(const char *from, const char *to, unsigned file)
{
	struct change c = {.file = file, .at = ++record.clock};

	(void)snprintf(c.from, sizeof c.from, "%s", recorded_name(from));
	(void)snprintf(c.to, sizeof c.to, "%s", recorded_name(to));
	ROOM_FOR_ONE(record.changes, record.n_changes);
	record.changes[record.n_changes++] = c;
}

static void sync_begins(int fd, uint64_t *ret_begun, size_t *ret_changes)
{
	(void)pthread_mutex_lock(&mutex); /* cannot fail, here and below */
	*ret_begun = ++record.clock;
	*ret_changes = record.n_changes;
	(void)pthread_mutex_unlock(&mutex);
}

static int sync_all(int fd)
{
	struct stat st = {0};
	uint64_t begun;
	size_t n_changes;
	unsigned file;

	sync_begins(fd, &begun, &n_changes);
	(void)sched_yield(); /* other threads may write meanwhile */
	(void)pthread_mutex_lock(&mutex);
	(void)fstat(fd, &st);
	if (record.on && S_ISDIR(st.st_mode)) {
		ROOM_FOR_ONE(record.syncs, record.n_syncs);
		record.syncs[record.n_syncs].at = ++record.clock;
		record.syncs[record.n_syncs++].n_changes = n_changes;
	} else if (file_of(fd, &file)) {
		record.clock++;
		for (size_t i = 0; i < record.n_writes; i++) {
			struct write *w = &record.writes[i];

			if (w->file == file && w->begun <= begun && w->durable == NEVER) {
				w->durable = record.clock;
			}
		}
	}
	(void)pthread_mutex_unlock(&mutex);
	return 0;
}

/* --- in place of the system calls ----------------------------------------------------------- */

int fsync(int fd)
{
	return sync_all(fd);
}

int fdatasync(int fd)
{
	return sync_all(fd);
}

bool power_refuses_dsync;

ssize_t pwritev2(int fd, const struct iovec *iov, int n, off_t offset, int flags)
{
	size_t write = SIZE_MAX;
	unsigned file;
	ssize_t rc;

	ASSERT(n == 1);
	if (power_refuses_dsync && (flags & RWF_DSYNC) != 0) {
		errno = EOPNOTSUPP;
		return -1;
	}
	(void)pthread_mutex_lock(&mutex);
	if (file_of(fd, &file)) {
		write = write_add(file, iov->iov_base, iov->iov_len, (uint64_t)offset);
	}
	(void)pthread_mutex_unlock(&mutex);
	rc = syscall(SYS_pwritev2, fd, iov, n, offset, 0, flags & ~RWF_DSYNC);
	(void)pthread_mutex_lock(&mutex);
	if (write != SIZE_MAX && (flags & RWF_DSYNC) != 0) {
		record.writes[write].durable = ++record.clock;
	}
	(void)pthread_mutex_unlock(&mutex);
	return rc;
}

ssize_t write(int fd, const void *data, size_t len)
{
	const off_t offset = lseek(fd, 0, SEEK_CUR);
	unsigned file;

	/* A failed assertion is printed while the mutex is held. */
	if (fd > STDERR_FILENO && offset >= 0) {
		(void)pthread_mutex_lock(&mutex);
		if (file_of(fd, &file)) {
			(void)write_add(file, data, len, (uint64_t)offset); /* a sync finds it */
		}
		(void)pthread_mutex_unlock(&mutex);
	}
	return syscall(SYS_write, fd, data, len);
}

int rename(const char *from, const char *to)
{
	return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
	int rc;

	(void)pthread_mutex_lock(&mutex);
	rc = (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, 0);
	if (record.on && rc == 0) {
		change_add(from, to, 0);
	}
	(void)pthread_mutex_unlock(&mutex);
	return rc;
}

int unlinkat(int dir, const char *name, int flags)
{
	int rc;

	(void)pthread_mutex_lock(&mutex);
	rc = (int)syscall(SYS_unlinkat, dir, name, flags);
	if (record.on && rc == 0) {
		change_add(name, "", 0);
	}
	(void)pthread_mutex_unlock(&mutex);
	return rc;
}

int openat(int dir, const char *name, int flags, ...)
{
	struct stat st;
	bool is_new;
	va_list args;
	int mode;
	int fd;

	va_start(args, flags);
	mode = (flags & O_CREAT) != 0 ? va_arg(args, int) : 0;
	va_end(args);
	(void)pthread_mutex_lock(&mutex);
	is_new = (flags & O_CREAT) != 0 &&
		 ((flags & O_TRUNC) != 0 || fstatat(dir, name, &st, 0) < 0);
	fd = (int)syscall(SYS_openat, dir, name, flags, mode);
	if (record.on && fd >= 0 && is_new && fstat(fd, &st) == 0) {
		change_add("", name, file_add(st.st_ino));
	}
	(void)pthread_mutex_unlock(&mutex);
	return fd;
}

int open(const char *path, int flags, ...)
{
	va_list args;
	int mode;

	va_start(args, flags);
	mode = (flags & O_CREAT) != 0 ? va_arg(args, int) : 0;
	va_end(args);
	return openat(AT_FDCWD, path, flags, mode);
}

/* --- beginning and end of the record --------------------------------------------------------- */

/* Record a file that is there at the beginning as a durable write; called by nftw(3). */
static int add_present(const char *path, const struct stat *st, int kind, struct FTW *ftw)
{
	const char *name = recorded_name(path);
	struct name *first = &record.first[record.n_first];
	uint8_t *data;
	size_t write;
	FILE *f;

	(void)ftw;
	if (kind != FTW_F) {
		return 0;
	}
	ASSERT(record.n_first < NAMES_MAX);
	data = xmalloc((size_t)st->st_size + 1);
	f = fopen(path, "re");
	ASSERT(f != NULL);
	ASSERT(fread(data, 1, (size_t)st->st_size, f) == (size_t)st->st_size);
	(void)fclose(f); /* was only read */
	(void)snprintf(first->name, sizeof first->name, "%s", name);
	first->file = file_add(st->st_ino);
	write = write_add(first->file, data, (size_t)st->st_size, 0);
	record.writes[write].begun = record.writes[write].durable = 0;
	record.n_first++;
	free(data);
	return 0;
}

void power_record(const char *dir)
{
	power_fini();
	(void)snprintf(record.root, sizeof record.root, "%s/", dir);
	ASSERT(nftw(dir, add_present, 16, FTW_PHYS) == 0);
	record.on = true;
}

void power_stop(void)
{
	(void)pthread_mutex_lock(&mutex);
	record.on = false;
	(void)pthread_mutex_unlock(&mutex);
}

uint64_t power_now(void)
{
	uint64_t now;

	(void)pthread_mutex_lock(&mutex);
	now = ++record.clock;
	(void)pthread_mutex_unlock(&mutex);
	return now;
}

void power_fini(void)
{
	for (size_t i = 0; i < record.n_writes; i++) {
		free(record.writes[i].data);
	}
	free(record.inos);
	free(record.writes);
	free(record.changes);
	free(record.syncs);
	memset(&record, 0, sizeof record);
}

/* --- a cut --------------------------------------------------------------------------------------
 */

static uint64_t draw(uint64_t *seed, uint64_t below)
{
	*seed = *seed * 6364136223846793005u + 1442695040888963407u;
	return (*seed >> 33) % below;
}

uint64_t power_busy_moment(uint64_t seed)
{
	const struct write *w = &record.writes[draw(&seed, record.n_writes)];
	uint64_t end = MIN(w->durable, record.clock);

	return end > w->begun ? w->begun + draw(&seed, end - w->begun)
			      : draw(&seed, record.clock) + 1;
}

static bool name_take(struct name *names, unsigned *n, const char *name, unsigned *ret_file)
{
	for (unsigned i = 0; i < *n; i++) {
		if (strcmp(names[i].name, name) == 0) {
			*ret_file = names[i].file;
			names[i] = names[--*n];
			return true;
		}
	}
	return false;
}

static void name_change(struct name *names, unsigned *n, const struct change *c)
{
	unsigned file = c->file;
	unsigned replaced;

	if (c->from[0] != '\0') {
		ASSERT(name_take(names, n, c->from, &file));
	}
	if (c->to[0] != '\0') {
		(void)name_take(names, n, c->to, &replaced);
		ASSERT(*n < NAMES_MAX);
		memcpy(names[*n].name, c->to, NAME_BYTES);
		names[(*n)++].file = file;
	}
}

/* Compute which files there are: a sync has brought some changes of names to the disk, and any
 * number of the next ones follow, in their order. */
static unsigned names_at(uint64_t at, uint64_t *seed, struct name *names)
{
	unsigned n = record.n_first;
	size_t least = 0;
	size_t most = 0;

	memcpy(names, record.first, sizeof record.first);
	for (size_t i = 0; i < record.n_syncs && record.syncs[i].at <= at; i++) {
		least = MAX(least, record.syncs[i].n_changes);
	}
	while (most < record.n_changes && record.changes[most].at <= at) {
		most++;
	}
	most = least + draw(seed, most - least + 1);
	for (size_t i = 0; i < most; i++) {
		name_change(names, &n, &record.changes[i]);
	}
	return n;
}

enum unsynced {
	ALL_LOST,
	ALL_KEPT,
	SOME_SECTORS,
	UNSYNCED_,
};

static void write_to(int fd, const struct write *w, enum unsynced what, uint64_t *seed)
{
	size_t len;

	for (size_t done = 0; done < w->len; done += len) {
		len = MIN(w->len - done, SECTOR - (w->offset + done) % SECTOR);
		if (what == ALL_KEPT || (what == SOME_SECTORS && draw(seed, 2) == 0)) {
			ASSERT(pwrite(fd, w->data + done, len, (off_t)(w->offset + done)) ==
				(ssize_t)len);
		}
	}
}

static void file_write(int fd, unsigned file, uint64_t at, uint64_t *seed)
{
	enum unsynced what = (enum unsynced)draw(seed, UNSYNCED_);

	for (size_t i = 0; i < record.n_writes; i++) {
		const struct write *w = &record.writes[i];

		if (w->file == file && w->begun <= at) {
			write_to(fd, w, w->durable <= at ? ALL_KEPT : what, seed);
		}
	}
}

void power_cut(uint64_t at, uint64_t seed, const char *to)
{
	struct name names[NAMES_MAX];
	unsigned n = names_at(at, &seed, names);
	char path[1024];

	for (unsigned i = 0; i < n; i++) {
		int fd;

		(void)snprintf(path, sizeof path, "%s/%.*s", to, (int)NAME_BYTES, names[i].name);
		fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		ASSERT(fd >= 0);
		file_write(fd, names[i].file, at, &seed);
		(void)close(fd); /* the file is read back without a sync */
	}
}
