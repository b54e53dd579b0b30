/*
 * stale_warnings.c - warns that the kernel's size or pages of an open value may be out of date
 * while a lock is held.
 *
 * No request shows whether the holder then copies or maps the value. So most of these warnings
 * concern nobody, and a busy node would fill its disk with them.
 */
#include <inttypes.h>

#include "fs/cache/cache.h"
#include "fs/locks/locks.h"

#define WARNINGS_MAX 500 /* of each event in an hour; arbitrary */
#define HOUR_MS 3600000

/* `repeat_ms`: when the value may be named again. A busy one must not use the warnings up. */
static bool may_warn(
	struct fs *fs, struct cached_warnings *w, const char *event, uint64_t *repeat_ms)
{
	const uint64_t now_ms = uv_now(fs->loop);

	if (now_ms < *repeat_ms) {
		return false;
	}
	if (now_ms >= w->until_ms) {
		*w = (struct cached_warnings){.until_ms = now_ms + HOUR_MS};
	}
	if (w->n++ == WARNINGS_MAX) {
		TRACE(&fs->o.trace, TRACE_WARN, "fs.log_limit",
			"event=%s text=\"further warnings of this kind are left out for up to an "
			"hour\"",
			event);
	}
	*repeat_ms = now_ms + HOUR_MS;
	return w->n <= WARNINGS_MAX;
}

bool cached_warn_not_refreshed(const struct cached_op *op, enum status st)
{
	static const char event[] = "fs.not_refreshed";
	const struct cached_inode *c = op->inode;
	char name[TRACE_NAME_BYTES(CORE_NAME_MAX)];

	if (op->grant != NULL && !op->yields) {
		c->of->not_refreshed_ms = 0; /* the holder certainly has the value open */
	}
	if (!may_warn(op->fs, &op->fs->cached_state->not_refreshed, event,
		    &c->of->not_refreshed_ms)) {
		return false;
	}
	TRACE(&op->fs->o.trace, TRACE_WARN, event,
		"name=%s pid=%" PRIu32
		" status=%s text=\"%s. If the holder of a lock has it open, sendfile or a mapping "
		"could give old bytes. Open the file after locking\"",
		trace_name(name, c->name, c->name_len), cached_op_tid(op), status_name(st),
		st == ST_STALE ? "the kernel still has an old version of this value"
			       : "this value was not fetched in time");
	return true;
}

void cached_warn_of_old_size(const struct cached_op *op)
{
	if (op->inode->is_refreshed && locks_are_held(op->fs)) {
		(void)cached_warn_not_refreshed(op, ST_STALE); /* it limits repetitions itself */
	}
}

static bool may_be_copied_under_lock(const struct cached_inode *c)
{
	return cached_has_readable(c) && locks_are_held(c->fs);
}

/* Such a change gives the kernel the new size. */
static bool is_about_to_change_here(const struct cached_inode *c)
{
	const struct cached_op *op = c->fs->cached_state->ops;

	while (op != NULL && !(op->change && op->inode == c)) {
		op = op->next;
	}
	return op != NULL;
}

void cached_warn_of_recall(struct cached_inode *c)
{
	static const char event[] = "fs.recalled_under_lock";
	char name[TRACE_NAME_BYTES(CORE_NAME_MAX)];

	if (may_be_copied_under_lock(c) && !is_about_to_change_here(c) &&
		may_warn(c->fs, &c->fs->cached_state->recalled_under_lock, event,
			&c->of->recalled_under_lock_ms)) {
		TRACE(&c->fs->o.trace, TRACE_WARN, event,
			"name=%s text=\"other nodes can change this open value while a lock is "
			"held. A holder that uses sendfile, splice or copy_file_range must call "
			"fstat first. read is not affected\"",
			trace_name(name, c->name, c->name_len));
	}
}

void cached_track_for_warning(struct cached_inode *c)
{
	if (!c->of->gone && may_be_copied_under_lock(c) &&
		!core_cache_track(c->fs->o.core, &c->keep, c->of->file)) {
		cached_warn_of_recall(c);
	}
}
