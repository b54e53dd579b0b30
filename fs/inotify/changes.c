/*
 * changes.c - decides which calls repeat a change.
 *
 * A change gets calls only if the kernel has its file or its directory. A change through this mount
 * gets none, as the kernel has raised its events.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/inotify/internal.h"

/* --- changes that have had their events ----------------------------------------------------- */

static bool is_name(const struct core_stored *s, uint64_t dir, struct core_name name)
{
	return s->dir == dir && s->name.len == name.len &&
	       memcmp(s->name.bytes, name.bytes, name.len) == 0;
}

/* Is the command the one that a request of this mount waits for? */
static bool is_requested(struct inotify *in, const struct core_change *change)
{
	const struct cached_op *op;

	DL_FOREACH (change->own ? in->fs->cached_state->ops : NULL, op) {
		if (change->kind == CORE_CHANGE_ATTRIBUTES
				? cached_op_sets(op) != 0 && op->file == change->at.file
				: cached_op_changes_names(op) &&
					  is_name(&change->at, op->dir, op->name)) {
			return true;
		}
	}
	return false;
}

/* Does a call for the name wait? Its event will follow those of later changes on this mount. */
static bool is_waiting(struct inotify *in, const struct core_stored *s)
{
	return s->dir != 0 && schedule_changes_name(in->schedule, s->dir, s->name);
}

/* True if this mount made the change or a later one, and no event of the name is still queued. */
static bool is_raised(struct inotify *in, const struct core_change *change)
{
	const struct core_stored *at = &change->at;
	const struct cached_file *f = cached_file_find(in->fs, at->file);

	if (change->kind == CORE_CHANGE_SHOWN || change->kind == CORE_CHANGE_WRITTEN) {
		return f != NULL && at->version <= f->version_here;
	}
	if (change->kind == CORE_CHANGE_ATTRIBUTES) {
		return at->directory ? is_requested(in, change)
				     : f != NULL && at->attr.ctime_ns != 0 &&
					       at->attr.ctime_ns <= f->ctime_here;
	}
	if (is_requested(in, change)) {
		return !is_waiting(in, at) && !is_waiting(in, &change->to);
	}
	if (change->kind == CORE_CHANGE_REMOVED && f != NULL) {
		return false; /* even if it was hidden: the kernel has seen its creation */
	}
	return at->hidden && change->to.dir == 0; /* CORE_CHANGE_SHOWN will tell */
}

/* --- calls ---------------------------------------------------------------------------------- */

static void add(struct inotify *in, struct call call)
{
	schedule_add(in->schedule, &call, inotify_now_ms(in));
}

static bool may_be_watched(struct inotify *in, const struct core_stored *s)
{
	return s->dir != 0 && (inotify_knows(in, s->dir) || inotify_knows(in, s->file));
}

static bool is_known_dir(struct inotify *in, const struct core_stored *s)
{
	return s->directory && inotify_inode(in, s->file) != NULL;
}

static bool is_staged(const struct core_stored *s)
{
	return s->dir == 0;
}

/* A name that nobody can be watching is in the private directory, and waits in no queue. But a
 * directory that the kernel has may be a working directory, which must not get there. A staged
 * file moves as a stand-in, as no watch of it has known another name. */
static void add_rename(struct inotify *in, const struct core_change *change, uint64_t since)
{
	const struct core_stored *at = &change->at, *to = &change->to;
	const bool swaps = change->kind == CORE_CHANGE_EXCHANGED;
	struct call call = {.op = swaps ? CALL_EXCHANGE : CALL_RENAME,
		.since = since,
		.after_dir = !swaps && is_known_dir(in, to) ? to->file : 0,
		.names = {is_staged(at) ? name_with_stand_in(at) : name_with_inode(in, at),
			swaps || to->links == 1 ? name_with_inode(in, to)
						: name_with_stand_in(to)}};

	for (size_t i = 0; i < ARRAY_SIZE(call.names) && !call_has_dir_inode(&call); i++) {
		if (!may_be_watched(in, i == 0 ? at : to)) {
			call.names[i].dir = 0;
			call.names[i].name = (struct core_name){NULL, 0};
		}
	}
	add(in, call);
	if (!swaps && to->links > 1) {
		add_unnamed(in, CALL_ATTRIB, to, true, since);
	}
}

/* A commit moves a staged file to its name, so no watcher has seen the file being made and written.
 * These events come under the new name. Some recursive watchers ignore a directory that is moved
 * in, so a directory is only made. That is urgent: the call is refused once a program has entered
 * the directory, as a reload after a deploy does. */
static void add_committed(struct inotify *in, const struct core_change *change)
{
	const uint64_t since = change->at.placed - 1; /* a comparison sees when it was staged */
	struct core_stored placed = change->at;
	struct call make;

	placed.dir = change->to.dir;
	placed.name = change->to.name;
	make = call_on(in, CALL_MAKE, &placed, since);
	make.is_urgent = placed.directory;
	add(in, make);
	if (!placed.directory) {
		add_rename(in, change, since);
	}
	if (!placed.directory && !placed.symlink) {
		add(in, call_on(in, CALL_WRITE, &placed, since));
	}
}

static void add_calls(struct inotify *in, const struct core_change *change, uint64_t since)
{
	const struct core_stored *at = &change->at;
	const enum core_change_kind kind = change->kind;

	if ((kind == CORE_CHANGE_MADE || kind == CORE_CHANGE_REMOVED) && at->links > 1) {
		add_unnamed(in, CALL_ATTRIB, at, true, since);
	}
	if (kind == CORE_CHANGE_MADE || kind == CORE_CHANGE_SHOWN) {
		add(in, call_on(in, CALL_MAKE, at, since));
	}
	if (kind == CORE_CHANGE_SHOWN || kind == CORE_CHANGE_WRITTEN) {
		add(in, call_on(in, CALL_WRITE, at, since));
	} else if (kind == CORE_CHANGE_ATTRIBUTES) {
		add(in, call_on(in, CALL_ATTRIB, at, since));
	} else if (kind == CORE_CHANGE_REMOVED) {
		add(in, call_on(in, CALL_REMOVE, at, since));
	} else if (kind == CORE_CHANGE_RENAMED && is_staged(at)) {
		add_committed(in, change);
	} else if (kind != CORE_CHANGE_MADE) {
		add_rename(in, change, since);
	}
}

void changes_repeat(struct inotify *in, const struct core_change *change)
{
	const uint64_t since = core_stored_index(in->fs->o.core) - 1;
	const struct core_stored *at = &change->at, *to = &change->to;

	if (!may_be_watched(in, at) && !may_be_watched(in, to)) {
		return;
	}
	if (change->kind == CORE_CHANGE_RENAMED || change->kind == CORE_CHANGE_EXCHANGED) {
		inotify_note_rename(in, at->file);
		add_unnamed(in, CALL_RENAME, at, false, since);
	}
	if (change->kind == CORE_CHANGE_EXCHANGED) {
		inotify_note_rename(in, to->file);
		add_unnamed(in, CALL_RENAME, to, false, since);
	}
	if (!is_raised(in, change)) {
		add_calls(in, change, since);
	}
	/* The kernel raises no events for the former inodes of a file by itself. */
	if (change->kind == CORE_CHANGE_WRITTEN) {
		add_unnamed(in, CALL_WRITE, at, false, since);
	} else if (change->kind == CORE_CHANGE_ATTRIBUTES) {
		add_unnamed(in, CALL_ATTRIB, at, false, since);
	} else if (change->kind == CORE_CHANGE_REMOVED && at->links == 1) {
		add_unnamed(in, CALL_REMOVE, at, false, since);
	} else if (change->kind == CORE_CHANGE_RENAMED && to->links == 1) {
		add_unnamed(in, CALL_REMOVE, to, false, since);
	}
}

static void repeat_write(void *ctx, const struct core_stored *name)
{
	if (!name->hidden) {
		changes_repeat(
			ctx, &(struct core_change){.kind = CORE_CHANGE_WRITTEN, .at = *name});
	}
}

void changes_revert(struct inotify *in, uint64_t file)
{
	struct cached_file *f = cached_file_find(in->fs, file);

	if (f != NULL) {
		f->version_here = f->ctime_here = 0;
	}
	core_stored_names(in->fs->o.core, file, repeat_write, in);
}
