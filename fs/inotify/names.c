/*
 * names.c - builds calls from the names of main memory, and finds the kernel's inodes for them.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/inotify/internal.h"

bool inotify_knows(struct inotify *in, uint64_t file)
{
	return file == CORE_CACHE_ROOT ? in->record->root_is_unused == 0
				       : cached_file_find(in->fs, file) != NULL;
}

struct cached_inode *inotify_inode(struct inotify *in, uint64_t file)
{
	const struct cached_file *f = cached_file_find(in->fs, file);

	return f != NULL ? f->current : NULL;
}

void inotify_note_rename(struct inotify *in, uint64_t file)
{
	const struct cached_file *f = cached_file_find(in->fs, file);
	struct cached_inode *c;

	DL_FOREACH (f != NULL ? f->inodes : NULL, c) {
		if (c->writers > 0) {
			c->has_misnamed_writers = true;
			cached_save(in->fs, &c->inode, NULL, 0);
		}
	}
}

struct cached_inode *call_inode(struct inotify *in, const struct call_name *n)
{
	const struct cached_file *f = cached_file_find(in->fs, n->file);
	struct cached_inode *c = NULL;

	if (f != NULL) {
		DL_SEARCH_SCALAR(f->inodes, c, inode.id, n->inode);
		if (c == NULL && (n->dir == 0 || !call_is_private(n))) {
			c = f->current;
		}
	}
	return c;
}

struct call_name name_with_stand_in(const struct core_stored *s)
{
	struct call_name n = {.dir = s->dir, .name = s->name};

	if (s->directory) {
		n.type = S_IFDIR;
	} else if (s->file != 0) {
		n.type = s->symlink ? S_IFLNK : S_IFREG;
	}
	return n;
}

struct call_name name_with_inode(struct inotify *in, const struct core_stored *s)
{
	const struct cached_inode *c = inotify_inode(in, s->file);
	struct call_name n = name_with_stand_in(s);

	n.file = s->file;
	n.inode = c != NULL ? c->inode.id : 0;
	return n;
}

struct call call_on(
	struct inotify *in, enum call_op op, const struct core_stored *s, uint64_t since)
{
	struct call c = {.op = op, .directory = s->directory, .since = since};

	if (op == CALL_MAKE) {
		c.names[0] = (struct call_name){.dir = s->dir, .name = s->name};
	} else if (op == CALL_REMOVE && s->links != 1) {
		/* The kernel might take one of several links for the last, and end the watch. */
		c.names[0] = name_with_stand_in(s);
	} else {
		c.names[0] = name_with_inode(in, s);
	}
	if (op == CALL_REMOVE && s->directory && inotify_knows(in, s->file)) {
		c.after_dir = s->file; /* the call ends the directory's watches */
	}
	return c;
}

void add_unnamed(
	struct inotify *in, enum call_op op, const struct core_stored *s, bool all, uint64_t since)
{
	const struct cached_file *f = cached_file_find(in->fs, s->file);
	const struct cached_inode *c;

	DL_FOREACH (f != NULL ? f->inodes : NULL, c) {
		const struct call call = {.op = op,
			.directory = c->type == S_IFDIR,
			.since = since,
			.after_dir = c->type == S_IFDIR ? s->file : 0,
			.names = {{.dir = s->dir,
				.type = c->type,
				.file = s->file,
				.inode = c->inode.id}}};

		if ((all || c != f->current) && (c->type != S_IFDIR || op == CALL_REMOVE)) {
			schedule_add(in->schedule, &call, inotify_now_ms(in));
		}
	}
}

void add_missed(struct inotify *in, uint64_t dir, uint64_t since)
{
	static const enum call_op ops[] = {CALL_MAKE, CALL_WRITE, CALL_REMOVE};

	for (size_t i = 0; i < ARRAY_SIZE(ops) && inotify_knows(in, dir); i++) {
		const struct call call = {.op = ops[i],
			.since = since,
			.names = {{.dir = dir,
				.name = {MISSED_NAME, strlen(MISSED_NAME)},
				.type = ops[i] == CALL_MAKE ? 0 : S_IFREG}}};

		schedule_append(in->schedule, &call, inotify_now_ms(in));
	}
}
