/*
 * file.c - system calls, with errors that name the file.
 *
 * An error from here may be the last line that a process logs, so each names file, operation and
 * reason. Only EINTR and the rest of a partial write are retried. A failed sync must not be: the
 * kernel may have dropped the unwritten pages, and the next sync would succeed without them.
 */
#include "daemon/disk/wal/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/files.h"

int wal_error_set(struct wal_error *e, int code, const char *fmt, ...)
{
	va_list args;

	e->code = code;
	va_start(args, fmt);
	(void)vsnprintf(e->text, sizeof(e->text), fmt, args); /* cut if too long: a path may be */
	va_end(args);
	return code;
}

int wal_damage(struct wal_error *e, const struct wal_dir *dir, const char *name, uint64_t offset,
	const char *fmt, ...)
{
	char what[256];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(what, sizeof(what), fmt, args); /* cut if too long */
	va_end(args);
	return wal_error_set(
		e, -EUCLEAN, "%s/%s: offset %" PRIu64 ": %s", dir->path, name, offset, what);
}

int wal_error_sys(struct wal_error *e, const struct wal_dir *dir, const char *name,
	const char *operation, int error)
{
	return wal_error_set(
		e, -error, "%s/%s: %s: %s", dir->path, name, operation, strerror(error));
}

bool wal_error_is_space(int code)
{
	return code == -ENOSPC || code == -EDQUOT;
}

int wal_file_open(const struct wal_dir *dir, const char *name, int flags, struct wal_file *ret_file,
	struct wal_error *e)
{
	struct wal_file f = {.dir = dir};
	struct stat st;

	(void)snprintf(f.name, sizeof(f.name), "%s", name);
	f.fd = openat(dir->fd, name, flags | O_CLOEXEC, 0600);
	if (f.fd < 0) {
		return wal_error_sys(e, dir, name, "open", errno);
	}
	if (fstat(f.fd, &st) < 0) {
		int rc = wal_error_sys(e, dir, name, "stat", errno);

		wal_file_close(&f);
		return rc;
	}
	f.dev = st.st_dev;
	f.ino = st.st_ino;
	*ret_file = f;
	return 0;
}

void wal_file_close(struct wal_file *f)
{
	close_if_open(f->fd); /* all data that matters was synced before */
	f->fd = -1;
}

bool wal_file_is_gone(const struct wal_file *f)
{
	struct stat st;

	if (fstatat(f->dir->fd, f->name, &st, 0) < 0) {
		return errno == ENOENT || errno == ENOTDIR;
	}
	return st.st_dev != f->dev || st.st_ino != f->ino;
}

int wal_file_size(const struct wal_file *f, uint64_t *ret_bytes, struct wal_error *e)
{
	struct stat st;

	if (fstat(f->fd, &st) < 0) {
		return wal_error_sys(e, f->dir, f->name, "stat", errno);
	}
	*ret_bytes = (uint64_t)st.st_size;
	return 0;
}

int wal_file_read(const struct wal_file *f, void *buf, size_t len, uint64_t offset, size_t *ret_got,
	struct wal_error *e)
{
	size_t got = 0;

	while (got < len) {
		ssize_t n = pread(f->fd, (char *)buf + got, len - got, (off_t)(offset + got));

		if (n < 0 && errno != EINTR) {
			return wal_error_sys(e, f->dir, f->name, "read", errno);
		}
		if (n == 0) {
			break;
		}
		got += n > 0 ? (size_t)n : 0;
	}
	*ret_got = got;
	return 0;
}

static int write_all(const struct wal_file *f, const void *buf, size_t len, uint64_t offset,
	int flags, struct wal_error *e)
{
	size_t put = 0;

	while (put < len) {
		struct iovec rest = {(char *)(uintptr_t)buf + put, len - put};
		ssize_t n = pwritev2(f->fd, &rest, 1, (off_t)(offset + put), flags);

		if (n < 0 && errno != EINTR) {
			return wal_error_sys(e, f->dir, f->name, "write", errno);
		}
		if (n == 0) {
			return wal_error_sys(e, f->dir, f->name, "write", EIO);
		}
		put += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

int wal_file_write(
	const struct wal_file *f, const void *buf, size_t len, uint64_t offset, struct wal_error *e)
{
	return write_all(f, buf, len, offset, 0, e);
}

int wal_file_write_durable(
	const struct wal_file *f, const void *buf, size_t len, uint64_t offset, struct wal_error *e)
{
	struct wal_error first;
	int rc = write_all(f, buf, len, offset, RWF_DSYNC, &first);

	if (rc == -EOPNOTSUPP) { /* gVisor refuses the flag, before it writes anything */
		rc = wal_file_write(f, buf, len, offset, e);
		return rc < 0 ? rc : wal_file_sync(f, e);
	}
	if (rc < 0) {
		*e = first;
	}
	return rc;
}

void wal_file_bypass_cache(const struct wal_file *f)
{
	int flags = fcntl(f->fd, F_GETFL);

	(void)fcntl(f->fd, F_SETFL, flags | O_DIRECT); /* if it fails, writes only take longer */
}

int wal_file_zero(const struct wal_file *f, uint64_t from, uint64_t to, struct wal_error *e)
{
	static const uint8_t zeros[256 << 10];
	int rc = 0;

	while (from < to && rc == 0) {
		size_t len = (size_t)MIN(to - from, sizeof(zeros));

		rc = wal_file_write(f, zeros, len, from, e);
		from += len;
	}
	return rc;
}

int wal_file_sync(const struct wal_file *f, struct wal_error *e)
{
	if (fdatasync(f->fd) < 0) {
		return wal_error_sys(e, f->dir, f->name, "fdatasync", errno);
	}
	return 0;
}

int wal_file_rename(
	const struct wal_dir *dir, const char *from, const char *to, struct wal_error *e)
{
	if (renameat(dir->fd, from, dir->fd, to) < 0) {
		return wal_error_sys(e, dir, from, "rename", errno);
	}
	return 0;
}

int wal_file_unlink(const struct wal_dir *dir, const char *name, struct wal_error *e)
{
	if (unlinkat(dir->fd, name, 0) < 0) {
		return wal_error_sys(e, dir, name, "unlink", errno);
	}
	return 0;
}

int wal_dir_sync(const struct wal_dir *dir, struct wal_error *e)
{
	if (fsync(dir->fd) < 0) {
		return wal_error_sys(e, dir, ".", "fsync", errno);
	}
	return 0;
}

int wal_dir_sync_log(const struct wal_dir *dir, struct wal_error *e)
{
	if (fsync(dir->log_fd) < 0) {
		return wal_error_sys(e, dir, "log", "fsync", errno);
	}
	return 0;
}
