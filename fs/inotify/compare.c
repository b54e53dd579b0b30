/*
 * compare.c - finds the changes that have got no calls: after a takeover, a snapshot or an
 * overflow.
 *
 * Each name and value has the log index of its last change. A name that has gone is known only if
 * the kernel has its file, so MISSED_NAME stands for the others.
 */
#include "include/coordfs/util.h"
#include "fs/inotify/internal.h"

/* A comparison that overflowed would be repeated for ever. */
static void append(struct inotify *in, struct call call)
{
	schedule_append(in->schedule, &call, inotify_now_ms(in));
}

/* Sets the name under which the kernel has the inode. Returns whether the name has gone since. */
static bool has_lost_name(struct inotify *in, const struct cached_inode *c, uint64_t since,
	struct core_stored *ret_last)
{
	struct core_stored s;

	*ret_last = (struct core_stored){.dir = c->dir,
		.name = {c->name, c->name_len},
		.file = c->of->file,
		.directory = c->type == S_IFDIR,
		.symlink = c->type == S_IFLNK,
		.links = 1};
	return core_stored_file(in->fs->o.core, c->dir, &s) && s.changed > since &&
	       !core_stored_name(in->fs->o.core, c->dir, ret_last->name, &s);
}

/* The file gets its name, as if it came from a directory that nobody watches. */
static void add_arrival(struct inotify *in, const struct core_stored *s, uint64_t since)
{
	const struct call_name own = s->directory ? name_with_stand_in(s) : name_with_inode(in, s);

	append(in, (struct call){.op = CALL_RENAME,
			   .since = since,
			   .names = {{.type = own.type, .file = own.file, .inode = own.inode},
				   {.dir = s->dir, .name = s->name}}});
}

/* The kernel has the directory `s` under the name of `last`, which another file may have by now. */
static void add_dir_rename(struct inotify *in, const struct core_stored *last,
	const struct core_stored *s, uint64_t since)
{
	struct core_stored other;

	append(in, (struct call){.op = CALL_RENAME,
			   .since = since,
			   .names = {name_with_inode(in, last), {.dir = s->dir, .name = s->name}}});
	if (core_stored_name(in->fs->o.core, last->dir, last->name, &other) && !other.hidden) {
		add_arrival(in, &other, since);
	}
}

static void add_placed(struct inotify *in, const struct core_stored *s, uint64_t since)
{
	const struct cached_inode *c = inotify_inode(in, s->file);
	struct core_stored last;
	const bool has_left = c != NULL && has_lost_name(in, c, since, &last);

	if (c != NULL && s->directory && !cached_is_called(c, s->dir, s->name)) {
		add_dir_rename(in, &last, s, since);
		return;
	}
	add_arrival(in, s, since);
	inotify_note_rename(in, s->file);
	add_unnamed(in, CALL_RENAME, s, false, since);
	if (has_left) {
		append(in, (struct call){.op = CALL_RENAME,
				   .since = since,
				   .names = {name_with_stand_in(&last)}});
	}
}

/* If the schedule is full, MISSED_NAME also stands for entries that nobody can be watching
 * themselves. */
void compare_dir(struct inotify *in, uint64_t dir, uint64_t since)
{
	struct core *core = in->fs->o.core;
	struct core_stored s = {.placed = 0};
	bool missed = false;

	while (core_stored_next(core, dir, &s)) {
		const bool written = !s.directory && !s.symlink && s.changed > since;

		if (s.hidden || (!written && s.placed <= since)) {
			continue;
		}
		if (!inotify_knows(in, s.file) &&
			(schedule_is_full(in->schedule) || !inotify_knows(in, dir))) {
			missed = true;
			continue;
		}
		if (s.placed > since) {
			add_placed(in, &s, since);
		}
		if (written) {
			append(in, call_on(in, CALL_WRITE, &s, since));
			add_unnamed(in, CALL_WRITE, &s, false, since);
		}
	}
	if (missed || (core_stored_file(core, dir, &s) && s.changed > since)) {
		add_missed(in, dir, since);
	}
}

/* The kernel has an inode of a file that main memory has lost. */
static void add_gone(struct inotify *in, const struct cached_file *f, uint64_t since)
{
	struct core_stored last;
	const bool named =
		has_lost_name(in, f->current != NULL ? f->current : f->inodes, since, &last);

	if (named) {
		append(in, call_on(in, CALL_REMOVE, &last, since));
	}
	add_unnamed(in, CALL_REMOVE, &last, !named, since);
}

/* The kernel was shown a write that the log lacks, and may never get, as after a kill. */
static bool has_reverted(struct inotify *in, const struct cached_file *f)
{
	return f->current != NULL && f->current->type == S_IFREG &&
	       !core_cache_has(in->fs->o.core, f->file, f->current->version);
}

struct dir_entry {
	uint64_t dir;
	UT_hash_handle hh;
};

void compare_all(struct inotify *in, uint64_t since)
{
	const uint64_t root = CORE_CACHE_ROOT;
	struct dir_entry *dirs = NULL;
	struct core_stored s;

	/* The results are the entries, which the second loop finds again. */
	if (inotify_knows(in, root)) {
		(void)TABLE_GET(dirs, dir, root);
	}
	for (const struct cached_file *f = in->fs->cached_state->files; f != NULL; f = f->hh.next) {
		if (!core_stored_file(in->fs->o.core, f->file, &s)) {
			if (f->inodes != NULL) {
				add_gone(in, f, since);
			}
			continue;
		}
		if (s.directory) {
			(void)TABLE_GET(dirs, dir, s.file);
		}
		if (s.placed > since || (!s.directory && s.changed > since)) {
			(void)TABLE_GET(dirs, dir, s.dir);
		}
	}
	for (const struct dir_entry *e = dirs; e != NULL; e = e->hh.next) {
		compare_dir(in, e->dir, since);
	}
	TABLE_FREE(dirs);
	for (const struct cached_file *f = in->fs->cached_state->files; f != NULL; f = f->hh.next) {
		if (has_reverted(in, f)) {
			changes_revert(in, f->file);
		}
	}
}
