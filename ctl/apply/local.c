/*
 * local.c - reads files, links and directories: see local.h.
 *
 * Below the top, nothing is opened through a symbolic link, even if the tree changes meanwhile. So
 * the owner of a source cannot make root publish other files.
 */
#include "ctl/apply/local.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "include/coordfs/cache.h"
#include "common/format.h"
#include "common/utf8.h"
#include "ctl/ctl.h"
#include "ctl/table.h"

#define KEY_BYTES_MAX 4000u /* as in common/routes.def */
#define SHOWN_BYTES 8192u   /* of a path in a message; arbitrary */

struct reader {
	const char *path; /* of the top, as the user has typed it */
	size_t key_len;   /* of the top */
	struct tree tree;
	struct level {
		DIR *dir;        /* owned */
		const char *key; /* borrowed from the tree */
	} * open;                /* owned: the directories that are being read */
	size_t depth, open_cap;
};

static _Noreturn void fail(const struct reader *r, const char *key, const char *why)
{
	const char *below = key + r->key_len;
	const size_t len = strlen(r->path);

	below += below[0] == '/' && len > 0 && r->path[len - 1] == '/';
	ctl_fail(CTL_FAILED, "%s: %s",
		table_text(FORMAT(SHOWN_BYTES, "%s%s", r->path, below), true), why);
}

/* Returns the result of a system call about `key`, unless that has failed. */
static ssize_t need(const struct reader *r, const char *key, ssize_t result)
{
	if (result < 0) {
		fail(r, key, strerror(errno));
	}
	return result;
}

static void describe(struct tree_entry *e, const struct stat *st)
{
	e->mode = st->st_mode & CORE_MODE_MAX;
	e->uid = st->st_uid;
	e->gid = st->st_gid;
}

/* Takes `fd`. */
static void enter(struct reader *r, struct tree_entry *e, int fd)
{
	DIR *dir = fdopendir(fd);

	if (dir == NULL) {
		fail(r, e->key, strerror(errno));
	}
	e->type = TREE_DIRECTORY;
	GROW(r->open, r->open_cap, r->depth + 1);
	r->open[r->depth++] = (struct level){dir, e->key};
}

/* The size is only a hint, since the file may grow. */
static void read_file(const struct reader *r, struct tree_entry *e, int fd, uint64_t size)
{
	size_t cap = 0;
	ssize_t len;

	do {
		if (MAX(size, e->size) > CORE_VALUE_MAX) {
			fail(r, e->key,
				"the file has more than 256 MiB, which is the limit of a value");
		}
		GROW(e->bytes, cap, MAX(size, e->size) + 1);
		len = need(
			r, e->key, TEMP_FAILURE_RETRY(read(fd, e->bytes + e->size, cap - e->size)));
		e->size += (size_t)len;
	} while (len > 0);
}

static void read_link(const struct reader *r, struct tree_entry *e, int dir, const char *name)
{
	char target[CORE_SYMLINK_MAX + 1];

	e->type = TREE_LINK;
	e->size = (size_t)need(r, e->key, readlinkat(dir, name, target, sizeof target));
	e->bytes = xmemdup(target, e->size);
}

static void need_plain(const struct reader *r, const struct tree_entry *e, const struct stat *st)
{
	if (!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode)) {
		fail(r, e->key, "this is no regular file, directory or symbolic link");
	}
}

static void read_name(struct reader *r, struct tree_entry *e, int dir, const char *name)
{
	struct stat st;
	int fd;

	if (!utf8_valid(name, strlen(name))) {
		fail(r, e->key, "the name is not UTF-8, so only a mount can write it");
	}
	if (strlen(e->key) > KEY_BYTES_MAX) {
		fail(r, e->key, "its key is too long: the limit is 4000 bytes");
	}
	(void)need(r, e->key, fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW));
	if (S_ISLNK(st.st_mode)) {
		describe(e, &st);
		read_link(r, e, dir, name);
		return;
	}
	need_plain(r, e, &st); /* to open a device may have an effect */
	fd = (int)need(r, e->key,
		openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
	(void)need(r, e->key, fstat(fd, &st));
	need_plain(r, e, &st);
	describe(e, &st);
	if (S_ISDIR(st.st_mode)) {
		enter(r, e, fd);
	} else {
		read_file(r, e, fd, (uint64_t)st.st_size);
		(void)close(fd); /* it was only read */
	}
}

/* Read the next name of the deepest directory, or leave that. */
static void step(struct reader *r)
{
	const struct level at = r->open[r->depth - 1];
	const struct dirent *next;

	errno = 0;
	next = readdir(at.dir);
	if (next == NULL && errno != 0) {
		fail(r, at.key, strerror(errno));
	}
	if (next == NULL) {
		(void)closedir(at.dir); /* it was only read */
		r->depth--;
	} else if (strcmp(next->d_name, ".") != 0 && strcmp(next->d_name, "..") != 0) {
		read_name(r, tree_add(&r->tree, at.key, next->d_name), dirfd(at.dir), next->d_name);
	}
}

struct tree local_read(const char *path, const char *key)
{
	struct reader r = {path, strlen(key)};
	struct tree_entry *top = tree_add(&r.tree, "", key);
	const int fd = (int)need(&r, key, open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	struct stat st;

	(void)need(&r, key, fstat(fd, &st));
	describe(top, &st);
	top->kind = TREE_WAY;
	enter(&r, top, fd);
	while (r.depth > 0) {
		step(&r);
	}
	free(r.open);
	tree_sort(&r.tree);
	return r.tree;
}
