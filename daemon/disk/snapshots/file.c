#include "daemon/disk/snapshots/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/files.h"
#include "common/format.h"
#include "include/coordfs/util.h"
#include "core/wire.h"

static const char magic[8] = {'c', 'o', 'o', 'r', 'd', 's', 'n', 'p'};

enum record_kind {
	RECORD_HEADER = 1,
	RECORD_BLOCK = 2,
	RECORD_END = 3,
};

#define RECORD_HEAD_BYTES 16u  /* kind, bytes, check */
#define HEADER_FIXED_BYTES 24u /* format, index, term */
#define END_BYTES 8u

/*
 * Write this much, flush it to the disk, then leave the disk to the log for FLUSH_PAUSES times as
 * long as the flush took. Otherwise the final fsync finds the whole file dirty, and the log's
 * fdatasync waits for all of it: at worst 47 ms, against 9 ms with flushes (median of 8 files of
 * 100 MiB, ext4, busy machine). While a million locks were written, the p99 of a lock was 2.5 ms
 * with flushes of 256 KiB and pauses of equal length, and 1.7 ms with these values
 * (bench-locktable, quiet machine, one run each).
 */
#define FLUSH_BYTES (128u << 10)
#define FLUSH_PAUSES 4
/* Limit of a pause. Otherwise a disk that stalls for seconds would delay the end of the process for
 * several times as long. Arbitrary. */
#define PAUSE_NS_MAX 100000000
/*
 * A removed file is freed in steps of this size. Otherwise the log's fdatasync waits until all of
 * it is freed: at worst 18 ms, against 12 ms with steps (the same files, ext4 with discard).
 */
#define SHRINK_BYTES (1 << 20)
#define UNCACHE_ALIGN (2u << 20) /* the largest page of the page cache */

static void put_le(uint8_t *p, uint64_t v, unsigned bytes)
{
	for (unsigned i = 0; i < bytes; i++) {
		p[i] = (uint8_t)(v >> (8 * i));
	}
}

static uint64_t get_le(const uint8_t *p, unsigned bytes)
{
	uint64_t v = 0;

	for (unsigned i = 0; i < bytes; i++) {
		v |= (uint64_t)p[i] << (8 * i);
	}
	return v;
}

/* `head` has the record's kind and length. */
static uint64_t record_check(uint64_t before, const uint8_t head[8], const void *data, size_t len)
{
	return XXH3_64bits_withSeed(data, len, XXH3_64bits_withSeed(head, 8, before));
}

int snap_error(const struct snap_dir *dir, const char *name, const char *doing, int error,
	struct snap_err err)
{
	return fail_with(error, err.text, err.size, "%s/%s: %s: %s", dir->path, name, doing,
		strerror(-error));
}

int snap_read_all(int fd, void *to, size_t len, uint64_t offset)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = pread(fd, (uint8_t *)to + done, len - done, (off_t)(offset + done));

		if (n == 0 || (n < 0 && errno != EINTR)) {
			return n < 0 ? -errno : -ENODATA;
		}
		done += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

int snap_write_all(int fd, const void *data, size_t len, uint64_t offset)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = pwrite(
			fd, (const uint8_t *)data + done, len - done, (off_t)(offset + done));

		if (n == 0 || (n < 0 && errno != EINTR)) {
			return n < 0 ? -errno : -EIO;
		}
		done += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

/* The kernel keeps pages, which may be large, that are only partly in the range. */
void snap_uncache(int fd, uint64_t offset, uint64_t len)
{
	const uint64_t before = offset % UNCACHE_ALIGN;

	(void)posix_fadvise(fd, (off_t)(offset - before),
		(off_t)(len == 0 ? 0 : before + len + UNCACHE_ALIGN),
		POSIX_FADV_DONTNEED); /* else the cache is read */
}

/* --- directories --------------------------------------------------------------------------- */

int snap_dir_open(
	const char *parent, const char *name, struct snap_dir *ret_dir, struct snap_err err)
{
	size_t size = strlen(parent) + strlen(name) + sizeof "/";

	*ret_dir = (struct snap_dir){.fd = -1, .path = xmalloc(size)};
	(void)snprintf(ret_dir->path, size, "%s/%s", parent, name);
	if (mkdir(ret_dir->path, 0700) < 0 && errno != EEXIST) {
		return snap_error(ret_dir, ".", "mkdir", -errno, err);
	}
	ret_dir->fd = open(ret_dir->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return ret_dir->fd >= 0 ? 0 : snap_error(ret_dir, ".", "open", -errno, err);
}

/* The descriptor keeps its number, as other threads use it. */
static bool make_again(const struct snap_dir *dir)
{
	CLEANUP(closep) int fd = -1;

	(void)mkdir(dir->path, 0700); /* otherwise open() fails, or somebody else has made it */
	fd = open(dir->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd >= 0 && dup3(fd, dir->fd, O_CLOEXEC) >= 0;
}

int snap_dir_create(const struct snap_dir *dir, const char *name, int flags)
{
	const int fd = openat(dir->fd, name, flags | O_CREAT | O_CLOEXEC, 0600);

	if (fd >= 0 || errno != ENOENT || !make_again(dir)) {
		return fd;
	}
	return openat(dir->fd, name, flags | O_CREAT | O_CLOEXEC, 0600);
}

void snap_dir_close(struct snap_dir *dir)
{
	close_if_open(dir->fd); /* all changes that matter are synced */
	free(dir->path);
}

int snap_dir_list(const struct snap_dir *dir, void (*each)(void *ctx, const char *name), void *ctx,
	struct snap_err err)
{
	int fd = openat(dir->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	CLEANUP(closedirp) DIR *list = fd < 0 ? NULL : fdopendir(fd);
	struct dirent *entry;

	if (list == NULL) {
		close_if_open(fd);
		return snap_error(dir, ".", "open", -errno, err);
	}
	for (errno = 0; (entry = readdir(list)) != NULL; errno = 0) {
		each(ctx, entry->d_name);
	}
	return errno == 0 ? 0 : snap_error(dir, ".", "read", -errno, err);
}

/* --- names --------------------------------------------------------------------------------- */

void snap_name(struct snap_id id, char ret_name[SNAP_NAME_MAX])
{
	(void)snprintf(ret_name, SNAP_NAME_MAX, "%" PRIu64 "-%" PRIu64, id.index, id.term);
}

int snap_name_parse(const char *name, struct snap_id *ret_id)
{
	char again[SNAP_NAME_MAX];
	struct snap_id id;
	char *end;

	errno = 0;
	id.index = strtoull(name, &end, 10);
	if (errno != 0 || *end != '-' || id.index == 0) {
		return -EINVAL;
	}
	id.term = strtoull(end + 1, &end, 10);
	if (errno != 0 || *end != '\0') {
		return -EINVAL;
	}
	snap_name(id, again); /* refuses spaces, signs and leading zeros */
	if (strcmp(name, again) != 0) {
		return -EINVAL;
	}
	*ret_id = id;
	return 0;
}

/* --- writing ------------------------------------------------------------------------------- */

static int file_error(const struct snap_file *f, const char *doing, int error, struct snap_err err)
{
	return snap_error(f->dir, f->name, doing, error, err);
}

int snap_file_create(
	struct snap_file *f, const struct snap_dir *dir, const char *name, struct snap_err err)
{
	*f = (struct snap_file){.dir = dir, .name = name};
	f->fd = openat(dir->fd, name, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	return f->fd >= 0 ? 0 : file_error(f, "create", -errno, err);
}

int snap_file_reuse(struct snap_file *f, const struct snap_dir *dir, const char *name,
	const char *from, struct snap_err err)
{
	*f = (struct snap_file){.dir = dir, .name = name, .fd = -1};
	if (renameat(dir->fd, from, dir->fd, name) == 0) {
		f->fd = openat(dir->fd, name, O_RDWR | O_CLOEXEC);
	}
	return f->fd >= 0 ? 0 : file_error(f, "create", -errno, err);
}

int snap_file_trim(struct snap_file *f, struct snap_err err)
{
	if (lseek(f->fd, 0, SEEK_END) > (off_t)f->size && ftruncate(f->fd, (off_t)f->size) < 0) {
		return file_error(f, "truncate", -errno, err);
	}
	return 0;
}

/* Where the file system does not support sync_file_range(), the final fsync does all the work. */
static bool flush_unsupported(int error)
{
	return error == EINVAL || error == ENOSYS || error == EOPNOTSUPP || error == ESPIPE;
}

/* Leave the disk to the log for a while. */
static void pause_after(const struct timespec *begun)
{
	struct timespec now;
	int64_t ns;

	(void)clock_gettime(CLOCK_MONOTONIC, &now);
	ns = (int64_t)(now.tv_sec - begun->tv_sec) * 1000000000 + now.tv_nsec - begun->tv_nsec;
	now = (struct timespec){.tv_nsec = MIN(ns * FLUSH_PAUSES, PAUSE_NS_MAX)};
	(void)nanosleep(&now, NULL); /* a signal may shorten the pause */
}

static int flush(struct snap_file *f, struct snap_err err)
{
	struct timespec begun;
	int rc;

	if (f->size - f->flushed < FLUSH_BYTES) {
		return 0;
	}
	(void)clock_gettime(CLOCK_MONOTONIC, &begun); /* cannot fail: the clock exists */
	rc = sync_file_range(f->fd, (off_t)f->flushed, (off_t)(f->size - f->flushed),
		SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
	if (rc < 0 && !flush_unsupported(errno)) {
		/* Do not ignore this error: fsync would not report it again. */
		return file_error(f, "sync_file_range", -errno, err);
	}
	f->flushed = f->size;
	pause_after(&begun);
	return 0;
}

int snap_file_write_raw(struct snap_file *f, const void *data, size_t len, struct snap_err err)
{
	int rc;

	if (f->memory != NULL) {
		wire_buf_append(f->memory, data, len);
		f->size += len;
		return 0;
	}
	rc = snap_write_all(f->fd, data, len, f->size);
	if (rc < 0) {
		return file_error(f, "write", rc, err);
	}
	f->size += len;
	return flush(f, err);
}

static int write_record(struct snap_file *f, enum record_kind kind, const void *data, size_t len,
	struct snap_err err)
{
	uint8_t head[RECORD_HEAD_BYTES];
	int rc;

	put_le(head, kind, 4);
	put_le(head + 4, len, 4);
	f->check = record_check(f->check, head, data, len);
	put_le(head + 8, f->check, 8);
	rc = snap_file_write_raw(f, head, sizeof head, err);
	return rc < 0 ? rc : snap_file_write_raw(f, data, len, err);
}

int snap_file_write_header(struct snap_file *f, struct snap_id id, const void *config,
	size_t config_len, struct snap_err err)
{
	CLEANUP(freep) uint8_t *data = xmalloc(HEADER_FIXED_BYTES + config_len);
	int rc;

	ASSERT(config_len <= SNAP_CONFIG_BYTES_MAX);
	put_le(data, f->refers ? SNAP_FORMAT_REFERS : SNAP_FORMAT, 8);
	put_le(data + 8, id.index, 8);
	put_le(data + 16, id.term, 8);
	if (config_len > 0) {
		memcpy(data + HEADER_FIXED_BYTES, config, config_len);
	}
	rc = snap_file_write_raw(f, magic, sizeof magic, err);
	if (rc < 0) {
		return rc;
	}
	return write_record(f, RECORD_HEADER, data, HEADER_FIXED_BYTES + config_len, err);
}

int snap_file_write_payload(struct snap_file *f, const void *data, size_t len, struct snap_err err)
{
	const uint8_t *p = data;
	int rc;

	for (size_t done = 0; done < len;) {
		size_t bytes = MIN(len - done, SNAP_BLOCK_BYTES);

		rc = write_record(f, RECORD_BLOCK, p + done, bytes, err);
		if (rc < 0) {
			return rc;
		}
		done += bytes;
	}
	f->payload_bytes += len;
	return 0;
}

int snap_file_write_end(struct snap_file *f, struct snap_err err)
{
	uint8_t data[END_BYTES];

	put_le(data, f->payload_bytes, END_BYTES);
	return write_record(f, RECORD_END, data, sizeof data, err);
}

static int close_file(struct snap_file *f)
{
	int fd = f->fd;

	f->fd = -1;
	return close(fd) == 0 ? 0 : -errno;
}

/* From here on the file may have its final name and cannot be discarded, so a lack of space is a
 * failure like any other. */
static int final_error(int error)
{
	return error == -ENOSPC || error == -EDQUOT ? -EIO : error;
}

int snap_file_publish(struct snap_file *f, struct snap_id id, struct snap_err err)
{
	char name[SNAP_NAME_MAX];
	int rc;

	snap_name(id, name);
	rc = snap_file_trim(f, err);
	if (rc < 0) {
		return rc;
	}
	if (fsync(f->fd) < 0) {
		return file_error(f, "fsync", -errno, err);
	}
	rc = close_file(f);
	if (rc < 0) {
		return final_error(file_error(f, "close", rc, err));
	}
	if (renameat(f->dir->fd, f->name, f->dir->fd, name) < 0) {
		return final_error(file_error(f, "rename", -errno, err));
	}
	if (fsync(f->dir->fd) < 0) {
		return final_error(snap_error(f->dir, ".", "fsync", -errno, err));
	}
	return 0;
}

/* --- removing ------------------------------------------------------------------------------ */

static void shrink(int fd)
{
	off_t size = lseek(fd, 0, SEEK_END);

	while (size > SHRINK_BYTES) {
		size -= SHRINK_BYTES;
		if (ftruncate(fd, size) < 0) {
			return; /* close() then frees the rest at once */
		}
	}
}

void snap_file_discard(struct snap_file *f)
{
	if (f->fd < 0) {
		return;
	}
	/* If the file remains, the next snap_file_create() truncates it, or the next start removes
	 * it. */
	(void)unlinkat(f->dir->fd, f->name, 0);
	shrink(f->fd);
	(void)close_file(f); /* nobody will read it */
}

void snap_file_keep(int fd)
{
	(void)flock(fd, LOCK_SH | LOCK_NB); /* else the file is shrinking, and reads fail */
}

int snap_dir_remove(const struct snap_dir *dir, const char *name)
{
	CLEANUP(closep) int fd = openat(dir->fd, name, O_RDWR | O_CLOEXEC);

	if (fd < 0 || unlinkat(dir->fd, name, 0) < 0) {
		return -errno;
	}
	if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
		shrink(fd);
	}
	return 0;
}

/* --- reading ------------------------------------------------------------------------------- */

/* The position of a walk through a file. */
struct walk {
	const struct snap_dir *dir;
	const char *name;
	int fd;
	struct snap_err err;
	uint64_t size;   /* of the file */
	uint64_t offset; /* of the next record */
	uint64_t check;  /* of the record before */
	uint64_t payload_bytes;
	/* The record just read. */
	uint64_t at;
	uint32_t kind;
	uint32_t len;
	uint8_t *data; /* owned */
};

static int damaged(const struct walk *w, const char *what)
{
	return fail_with(-EUCLEAN, w->err.text, w->err.size, "%s/%s: offset %" PRIu64 ": %s",
		w->dir->path, w->name, w->at, what);
}

static int read_exactly(struct walk *w, void *to, size_t len)
{
	int rc;

	if (len > w->size - w->offset) {
		return damaged(w, "the file ends here, within a record");
	}
	rc = snap_read_all(w->fd, to, len, w->offset);
	if (rc == -ENODATA) {
		return damaged(w, "the file became shorter while it was read");
	}
	w->offset += len;
	return rc < 0 ? snap_error(w->dir, w->name, "read", rc, w->err) : 0;
}

static bool record_size_possible(uint32_t kind, uint32_t len)
{
	switch (kind) {
	case RECORD_HEADER:
		return len >= HEADER_FIXED_BYTES &&
		       len <= HEADER_FIXED_BYTES + SNAP_CONFIG_BYTES_MAX;
	case RECORD_BLOCK:
		return len > 0 && len <= SNAP_BLOCK_BYTES;
	case RECORD_END:
		return len == END_BYTES;
	default:
		return false;
	}
}

static int read_record(struct walk *w)
{
	uint8_t head[RECORD_HEAD_BYTES];
	int rc;

	w->at = w->offset;
	rc = read_exactly(w, head, sizeof head);
	if (rc < 0) {
		return rc;
	}
	w->kind = (uint32_t)get_le(head, 4);
	w->len = (uint32_t)get_le(head + 4, 4);
	if (!record_size_possible(w->kind, w->len)) {
		return damaged(w, "not the beginning of a record");
	}
	rc = read_exactly(w, w->data, w->len);
	if (rc < 0) {
		return rc;
	}
	w->check = record_check(w->check, head, w->data, w->len);
	if (w->check != get_le(head + 8, 8)) {
		return damaged(w, "the checksum of this record is wrong");
	}
	return 0;
}

static int walk_header(struct walk *w, struct snap_id id)
{
	char start[sizeof magic];
	int rc;

	rc = read_exactly(w, start, sizeof start);
	if (rc < 0) {
		return rc;
	}
	if (memcmp(start, magic, sizeof magic) != 0) {
		return damaged(w, "not a snapshot");
	}
	rc = read_record(w);
	if (rc < 0) {
		return rc;
	}
	if (w->kind != RECORD_HEADER) {
		return damaged(w, "the header is missing");
	}
	if (get_le(w->data, 8) != SNAP_FORMAT && get_le(w->data, 8) != SNAP_FORMAT_REFERS) {
		return damaged(w, "written by another release, in a format unknown to this one");
	}
	if (get_le(w->data + 8, 8) != id.index || get_le(w->data + 16, 8) != id.term) {
		return damaged(w, "index or term are not those of the file's name");
	}
	return 0;
}

static int walk_end(struct walk *w)
{
	if (get_le(w->data, END_BYTES) != w->payload_bytes) {
		return damaged(w, "the payload's length is not what was written");
	}
	w->at = w->offset;
	return w->offset == w->size ? 0 : damaged(w, "bytes behind the end");
}

/* Read the next record. Returns 1 for a block of the payload, 0 at the end of an intact file. */
static int walk_next(struct walk *w)
{
	int rc = read_record(w);

	if (rc < 0) {
		return rc;
	}
	if (w->kind == RECORD_END) {
		return walk_end(w);
	}
	if (w->kind != RECORD_BLOCK) {
		return damaged(w, "a second header");
	}
	w->payload_bytes += w->len;
	return 1;
}

bool snap_file_refers(int fd)
{
	uint8_t format[8];

	return snap_read_all(fd, format, sizeof format, sizeof magic + RECORD_HEAD_BYTES) == 0 &&
	       get_le(format, sizeof format) == SNAP_FORMAT_REFERS;
}

int snap_file_id(int fd, struct snap_id *ret_id)
{
	uint8_t start[sizeof magic + RECORD_HEAD_BYTES + HEADER_FIXED_BYTES];
	const uint8_t *header = start + sizeof magic + RECORD_HEAD_BYTES;

	if (pread(fd, start, sizeof start, 0) != (ssize_t)sizeof start ||
		memcmp(start, magic, sizeof magic) != 0) {
		return -EINVAL;
	}
	*ret_id = (struct snap_id){.index = get_le(header + 8, 8), .term = get_le(header + 16, 8)};
	return 0;
}

static int walk_begin(struct walk *w, struct snap_id id)
{
	struct stat st;

	if (fstat(w->fd, &st) < 0) {
		return snap_error(w->dir, w->name, "stat", -errno, w->err);
	}
	w->size = (uint64_t)st.st_size;
	w->data = xmalloc(MAX(SNAP_BLOCK_BYTES, HEADER_FIXED_BYTES + SNAP_CONFIG_BYTES_MAX));
	return walk_header(w, id);
}

int snap_file_walk(const struct snap_dir *dir, int fd, const char *name, struct snap_id id,
	snap_piece_fn *piece, void *ctx, struct snap_err err)
{
	struct walk w = {.dir = dir, .fd = fd, .name = name, .err = err};
	int rc = walk_begin(&w, id);

	while (rc == 0 && (rc = walk_next(&w)) > 0) {
		rc = piece == NULL ? 0 : piece(ctx, w.data, w.len);
	}
	free(w.data);
	return rc;
}

/* --- piece by piece ------------------------------------------------------------------------ */

struct snap_reader {
	struct walk walk;
	char name[SNAP_NAME_MAX];
	size_t given; /* bytes of the current block returned so far */
};

int snap_reader_open(const struct snap_dir *dir, struct snap_id id, struct snap_reader **ret_reader,
	struct snap_err err)
{
	struct snap_reader *r = xcalloc(1, sizeof *r);
	int rc;

	snap_name(id, r->name);
	r->walk = (struct walk){.dir = dir, .name = r->name, .err = err};
	r->walk.fd = openat(dir->fd, r->name, O_RDONLY | O_CLOEXEC);
	if (r->walk.fd < 0) {
		rc = snap_error(dir, r->name, "open", -errno, err);
	} else {
		snap_file_keep(r->walk.fd);
		rc = walk_begin(&r->walk, id);
	}
	if (rc < 0) {
		snap_reader_close(r);
		return rc;
	}
	r->given = r->walk.len; /* the header is no payload */
	*ret_reader = r;
	return 0;
}

void snap_reader_uncache(const struct snap_reader *r)
{
	snap_uncache(r->walk.fd, 0, 0);
}

const void *snap_reader_config(const struct snap_reader *r, size_t *ret_len)
{
	ASSERT(r->walk.kind == RECORD_HEADER);
	*ret_len = r->walk.len - HEADER_FIXED_BYTES;
	return r->walk.data + HEADER_FIXED_BYTES;
}

int snap_reader_next(
	struct snap_reader *r, const uint8_t **ret_piece, size_t *ret_len, struct snap_err err)
{
	struct walk *w = &r->walk;
	int rc = 1;

	w->err = err;
	if (r->given == w->len) {
		rc = walk_next(w);
		r->given = 0;
	}
	if (rc > 0) {
		*ret_piece = w->data + r->given;
		*ret_len = MIN(w->len - r->given, SNAP_PIECE_BYTES);
		r->given += *ret_len;
	}
	return rc;
}

void snap_reader_close(struct snap_reader *r)
{
	if (r == NULL) {
		return;
	}
	close_if_open(r->walk.fd);
	free(r->walk.data);
	free(r);
}
