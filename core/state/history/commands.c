/*
 * commands.c - the commands that set, end and erase a history, and that advance the clock.
 */
#include "core/state/history/internal.h"

#include "core/state/access.h"

/* --- setting and ending --------------------------------------------------------------------- */

static uint64_t bytes_of_others(const struct state *s, const struct history *own)
{
	uint64_t bytes = 0;

	for (const struct history *h = state_histories(s); h != NULL; h = h->hh.next) {
		bytes += h != own ? h->setting.max_bytes : 0;
	}
	return bytes;
}

/* Get the setting with which a new history begins. */
static enum status first_setting(const struct state *s, struct core_name name,
	struct history_user user, uint64_t room, struct history_setting *ret_setting)
{
	const struct value *dir = value_child(s, CORE_CACHE_ROOT, name);

	if (dir == NULL || !dir->directory) {
		return dir == NULL ? ST_NOT_FOUND : ST_NOT_DIR;
	}
	*ret_setting = (struct history_setting){.dir = name,
		.owner = dir->uid,
		.max_bytes = MAX(MIN(room, HISTORY_BYTES_DEFAULT), HISTORY_BYTES_MIN),
		.max_entries = HISTORY_ENTRIES_MAX};
	return user.privileged || user.uid == dir->uid ? ST_OK : ST_DENIED;
}

/* A history keeps its first owner: a later owner of the name must not get the past. */
static enum status set(struct state *s, const Wire__Command *cmd)
{
	const Wire__HistorySet *w = cmd->history_set;
	const struct core_name name = {w->dir.data, w->dir.len};
	const uint64_t room = access_history_room(s, cmd, name);
	const struct history_user user = {w->uid, w->privileged};
	struct history *h = history_find(s, name);
	struct history_setting to;
	enum status st = ST_OK;

	if (!value_name_is_valid(name) || (h == NULL && w->keep_ms == 0)) {
		return ST_NOT_FOUND;
	}
	if (h != NULL && !history_admits(h, user)) {
		return ST_DENIED;
	}
	if (w->keep_ms == 0) {
		history_end(s, h);
		return ST_OK;
	}
	if (cmd->limited_by != 0 && w->max_bytes > HISTORY_BYTES_DEFAULT) {
		return ST_DENIED; /* the client's own API refuses this first */
	}
	if (h != NULL) {
		to = h->setting;
	} else if ((st = first_setting(s, name, user, room, &to)) != ST_OK) {
		return st;
	}
	to.keep_ms = w->keep_ms;
	to.max_bytes = w->max_bytes != 0 ? w->max_bytes : to.max_bytes;
	to.max_entries = w->max_entries != 0 ? w->max_entries : to.max_entries;
	if (!history_limits_are_valid(&to)) {
		return ST_TOO_BIG;
	}
	if (bytes_of_others(s, h) + to.max_bytes > HISTORY_BYTES_TOTAL ||
		to.max_bytes > MAX(room, h != NULL ? h->setting.max_bytes : 0)) {
		return ST_NO_SPACE;
	}
	if (h == NULL) {
		h = history_new(s, &to);
		h->setting.since_us = history_next_moment(s);
		return ST_OK;
	}
	h->setting = to;
	h->shortened = history_is_too_large(h);
	while (history_is_too_large(h)) {
		history_drop_oldest(s, h);
	}
	s->histories->due_ms = 0;
	histories_expire(s);
	return ST_OK;
}

/* --- erasing -------------------------------------------------------------------------------- */

/* The numbers of values. */
struct files {
	uint64_t *at; /* owned */
	size_t n, cap;
};

static void files_add(struct files *f, const struct history_stat *stat)
{
	if (stat->type == HISTORY_VALUE || stat->type == HISTORY_SYMLINK) {
		GROW(f->at, f->cap, f->n + 1);
		f->at[f->n++] = stat->file;
	}
}

static int compare_files(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* The values that the path and those below it have, or had before any entry. A value that has one
 * of these paths now, and came from another name, has an entry for its arrival. */
static struct files files_of(struct state *s, const struct history *h, struct core_name path)
{
	struct history_name *top = history_name(h, path);
	struct files f = {0};

	s->walk++;
	for (struct history_name *at = top; at != NULL; at = history_name_next_below(top, at)) {
		for (size_t i = 0; i < at->entries.n; i++) {
			files_add(&f, &history_ring_at(&at->entries, i)->was);
		}
		if (at->entries.n > 0) {
			const struct history_view is =
				history_present(s, history_present_of(s, at));

			files_add(&f, &is.stat);
		}
	}
	s->work += (f.n + h->entries.n) * WORK_OF_OBJECT;
	if (f.n > 0) {
		qsort(f.at, f.n, sizeof *f.at, compare_files);
	}
	return f;
}

/* "Write a new file, then mv" leaves the same bytes under a second name, so this goes by value. */
static enum status erase(struct state *s, const Wire__HistoryErase *w, uint64_t *ret_erased)
{
	const struct core_name path = {w->path.data, w->path.len};
	struct history *h = history_path_check(path) == ST_OK ? history_find(s, path) : NULL;
	struct files f;

	if (h == NULL) {
		return ST_NOT_FOUND;
	}
	if (!history_admits(h, (struct history_user){w->uid, w->privileged})) {
		return ST_DENIED;
	}
	f = files_of(s, h, path);
	*ret_erased = 0;
	for (size_t i = 0; f.n > 0 && i < h->entries.n; i++) {
		struct history_entry *e = history_ring_at(&h->entries, i);

		if (e->data != NULL && e->was.size > 0 &&
			bsearch(&e->was.file, f.at, f.n, sizeof *f.at, compare_files) != NULL) {
			history_touch(s, e);
			history_release_data(s, e);
			e->was.erased = true;
			h->setting.bytes -= e->was.size;
			++*ret_erased;
		}
	}
	free(f.at);
	return ST_OK;
}

enum status history_apply(struct state *s, const Wire__Command *cmd, uint64_t *ret_erased)
{
	if (cmd->format < WIRE_FORMAT_HISTORY || s->thin) {
		return ST_TOO_OLD;
	}
	if (cmd->op_case == WIRE__COMMAND__OP_HISTORY_SET) {
		return set(s, cmd);
	}
	if (cmd->op_case == WIRE__COMMAND__OP_HISTORY_ERASE) {
		return erase(s, cmd->history_erase, ret_erased);
	}
	if (s->histories != NULL) { /* a seal covers its whole millisecond */
		s->histories->clock_us = MAX(s->histories->clock_us, history_command_us(s) + 999);
	}
	return ST_OK;
}
