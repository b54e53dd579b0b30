/*
 * backup_backlog.c - struct backlog_env without a loop: see backup_backlog.h.
 */
#include "daemon/disk/backup_backlog.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/util.h"

static void sync_all(struct backup_backlog *b)
{
	struct chunk_batch batch = chunk_files_take(&b->files);

	b->error = chunk_files_sync(&b->files, &batch, (struct snap_err){b->text, sizeof b->text});
}

static bool env_write(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	struct backup_backlog *b = ctx;

	if (b->error == 0 && offset == 0) {
		sync_all(b);
		b->first_new = b->first_new != 0 ? b->first_new : file;
		b->last_new = file;
	}
	if (b->error == 0) {
		b->error = chunk_files_write(&b->files, file, offset, data, len,
			(struct snap_err){b->text, sizeof b->text});
	}
	return b->error == 0;
}

static int env_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	return chunk_files_read(&((struct backup_backlog *)ctx)->files, file, offset, to, len);
}

static void remove_new(struct backup_backlog *b)
{
	for (uint64_t file = b->first_new; file != 0 && file <= b->last_new; file++) {
		(void)chunk_files_remove(&b->files, file); /* else coordd does, at its start */
	}
}

static void env_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
	struct backup_backlog *b = ctx;

	if (b->damage[0] == '\0') {
		chunk_files_describe(&b->files, file, offset, why,
			(struct snap_err){b->damage, sizeof b->damage});
	}
}

/* The files of the node stay as they are. */
static bool env_rewrite(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	return false;
}

/* Only a node tells a backlog of its snapshots, so env.remove is not needed. */
int backup_backlog_init(struct backup_backlog *b, const char *dir, struct snap_err err)
{
	const struct backlog_limits limits = backlog_limits_for(UINT64_MAX);
	struct backlog_env env = {.ctx = b,
		.write = env_write,
		.rewrite = env_rewrite,
		.read = env_read,
		.damaged = env_damaged};
	int rc = chunk_files_init(&b->files, dir, err);

	if (rc == 0) {
		env.numbers_after = b->files.numbers_after;
		b->backlog = backlog_new(&limits, &env, b->files.found, b->files.n_found);
	}
	return rc;
}

/* Files are numbered from 1, and only the newest one grows. */
static bool spool_write(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len)
{
	struct backup_backlog *b = ctx;

	if (b->error == 0 && offset == 0) {
		GROW(b->starts, b->starts_cap, b->n_starts + 1);
		b->starts[b->n_starts++] = b->spool_bytes;
	}
	ASSERT(b->error != 0 || file == b->n_starts);
	for (size_t at = 0; at < len && b->error == 0;) {
		const ssize_t n = write(b->spool, (const char *)data + at, len - at);

		if (n < 0) {
			b->error = -errno;
			(void)snprintf(b->text, sizeof b->text,
				"the temporary file cannot be written (%s): set TMPDIR to a "
				"directory with room for the backup",
				strerror(errno));
		} else {
			at += (size_t)n;
			b->spool_bytes += (size_t)n;
		}
	}
	return b->error == 0;
}

static int spool_read(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len)
{
	const struct backup_backlog *b = ctx;
	const ssize_t n = pread(b->spool, to, len, (off_t)(b->starts[file - 1] + offset));

	if (n < 0) {
		return -errno;
	}
	return (size_t)n == len ? 0 : -ENODATA;
}

static void spool_damaged(void *ctx, uint64_t file, uint64_t offset, const char *why)
{
	struct backup_backlog *b = ctx;

	(void)snprintf(b->damage, sizeof b->damage, "the temporary file cannot be read: %s", why);
}

void backup_backlog_init_spool(struct backup_backlog *b, int spool)
{
	const struct backlog_limits limits = backlog_limits_for(UINT64_MAX);
	const struct backlog_env env = {.ctx = b,
		.write = spool_write,
		.rewrite = env_rewrite,
		.read = spool_read,
		.damaged = spool_damaged};

	b->spool = spool;
	b->backlog = backlog_new(&limits, &env, NULL, 0);
}

int backup_backlog_sync(struct backup_backlog *b, struct snap_err err)
{
	if (b->error == 0) {
		sync_all(b);
	}
	if (b->error < 0) {
		(void)snprintf(err.text, err.size, "%s", b->text);
	}
	return b->error;
}

void backup_backlog_fini(struct backup_backlog *b, bool keep)
{
	backlog_free(b->backlog);
	free(b->starts);
	if (b->files.dir.path == NULL) {
		return; /* it was never opened, or there is a spool */
	}
	if (!keep) {
		remove_new(b);
	}
	chunk_files_fini(&b->files);
}
