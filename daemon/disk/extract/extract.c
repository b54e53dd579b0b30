/*
 * extract.c - claims the directory, and loads the whole backup before the first file is written.
 *
 * Queues may be larger than the memory, so DIR/backlog/ has their chunks until the end.
 */
#include "daemon/disk/extract/extract.h"

#include <sys/stat.h>

#include "common/files.h"
#include "common/format.h"
#include "daemon/disk/backup.h"
#include "daemon/disk/backup_backlog.h"
#include "daemon/disk/extract/job_files.h"
#include "daemon/disk/extract/value_files.h"

static bool is_empty(DIR *list)
{
	const struct dirent *e;

	rewinddir(list);
	while ((e = readdir(list)) != NULL) {
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
			return false;
		}
	}
	return true;
}

/* A directory that is in use keeps its mode. Until the mode has changed, others may add names. */
static int claim(const char *dir, DIR *list, struct snap_err err)
{
	const bool was_empty = is_empty(list);
	struct stat st;

	if (fstat(dirfd(list), &st) < 0 || st.st_uid != geteuid()) {
		return fail_with(-EPERM, err.text, err.size,
			"%s belongs to another user: name a new directory", dir);
	}
	if (was_empty && fchmod(dirfd(list), 0700) < 0) {
		return fail_with(-EPERM, err.text, err.size,
			"%s cannot be made private (%s): name another directory", dir,
			strerror(errno));
	}
	if (!was_empty || !is_empty(list)) {
		return fail_with(-ENOTEMPTY, err.text, err.size,
			"%s is not empty: name a new directory", dir);
	}
	return 0;
}

/* The folder gets the mode that it has in the tree. */
static void write_folder(
	struct extraction *x, const char *name, void (*fill)(struct extraction *x, int dir))
{
	CLEANUP(closep) const int fd = output_mkdir(x->top, name);

	if (fd < 0 || fchmod(fd, S_ISVTX | 0777) < 0) {
		output_failed(x, name, fd < 0 ? fd : -errno);
	} else {
		fill(x, fd);
	}
}

static int extract(struct extraction *x, const char *file, const char *dir, struct snap_err err)
{
	struct backup_backlog backlog = {0};
	struct state *s = NULL;
	struct snap_id id;
	int rc = backup_backlog_init(&backlog, dir, err);

	if (rc == 0) {
		rc = backup_load(file, &backlog, &s, &id, err);
	}
	if (rc == 0) {
		x->state = s;
		x->totals.index = id.index;
		x->totals.term = id.term;
		x->backlog = backlog.backlog;
		write_folder(x, "cache", value_files_write);
		write_folder(x, "queues", job_files_write);
	}
	state_free(s);
	backup_backlog_fini(&backlog, false);
	(void)unlinkat(x->top, CHUNK_FILES_DIR, AT_REMOVEDIR); /* it does no harm if it stays */
	return rc;
}

int extract_backup(const char *file, const char *dir, extract_note_fn *note,
	struct extract_totals *ret_totals, char *err, size_t err_size)
{
	const struct snap_err text = {.text = err, .size = err_size};
	const bool made = mkdir(dir, 0700) == 0;
	CLEANUP(closedirp) DIR *list = made || errno == EEXIST ? opendir(dir) : NULL;
	struct extraction x = {.note = note};
	int rc;

	if (list == NULL) {
		return fail_with(-EINVAL, err, err_size, "%s: %s", dir, strerror(errno));
	}
	x.top = dirfd(list);
	rc = claim(dir, list, text);
	if (rc == 0) {
		rc = extract(&x, file, dir, text);
	}
	if (rc < 0 && made) {
		(void)rmdir(dir); /* the first error is reported */
	}
	*ret_totals = x.totals;
	return rc;
}
