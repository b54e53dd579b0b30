/*
 * flush.c - gets all changes of the values at and below a path into main memory.
 *
 * The node catches up, so that it knows all names, and lists the values in slices. Then it asks to
 * read each value, which brings the changes that other nodes have, and syncs it.
 *
 * The move of a value writes its changes back, but that of a directory does not. So the listing
 * begins again if a directory was moved between its slices.
 */
#include "include/coordfs/cache.h"
#include "include/coordfs/queue.h"
#include "core/history/internal.h"

#define AT_ONCE 256u /* values; arbitrary */

/* Takes one value after the other. */
struct lane {
	struct history_flush *of; /* borrowed */
	struct core_cache_op *op; /* borrowed; NULL: it has ended */
};

struct history_flush {
	struct node *node;                 /* borrowed */
	struct core_name path;             /* borrowed */
	struct core_queue_op *catching_up; /* borrowed */
	uint64_t *files;                   /* owned: those that no lane has taken */
	size_t n_files, files_cap;
	uint64_t *dirs; /* owned: the directories that were found */
	size_t n_dirs, dirs_cap;
	size_t n_listed; /* of these */
	uint64_t place;  /* of the last name that is listed of the next one */
	uint64_t index;  /* of the state, when the listing began */
	bool lists;
	size_t n_busy;
	enum status failure;
	struct lane lanes[AT_ONCE];
};

static const struct value *value_at(const struct state *s, struct core_name path)
{
	const struct value *v = state_value(s, CORE_CACHE_ROOT);

	while (v != NULL && path.len > 0) {
		const struct core_name part = history_dir_of(path);
		const size_t len = MIN(part.len + 1, path.len);

		v = value_name_is_valid(part) ? state_value_named(s, v->file, part) : NULL;
		path = (struct core_name){(const char *)path.bytes + len, path.len - len};
	}
	return v;
}

static void note(struct history_flush *f, const struct value *v)
{
	if (v->directory) {
		GROW(f->dirs, f->dirs_cap, f->n_dirs + 1);
		f->dirs[f->n_dirs++] = v->file;
	} else {
		GROW(f->files, f->files_cap, f->n_files + 1);
		f->files[f->n_files++] = v->rare->names != 0 ? v->rare->names : v->file;
	}
}

static void begin_listing(struct history_flush *f)
{
	const struct value *top = value_at(f->node->state, f->path);

	f->n_files = f->n_dirs = f->n_listed = f->place = 0;
	f->index = state_index(f->node->state);
	if (top != NULL) {
		note(f, top);
	}
}

/* false: the turn has examined enough before the end of the listing. */
static bool list_slice(struct history_flush *f, size_t *examined)
{
	const struct state *s = f->node->state;

	for (; f->n_listed < f->n_dirs; f->n_listed++, f->place = 0) {
		const struct value *dir = state_value(s, f->dirs[f->n_listed]);
		const struct value *v = dir != NULL ? state_value_after(s, dir, f->place) : NULL;

		for (; *examined < HISTORY_EXAMINED_MAX && v != NULL; v = v->dir_next) {
			note(f, v);
			f->place = v->place;
			++*examined;
		}
		if (++*examined > HISTORY_EXAMINED_MAX) {
			return false;
		}
	}
	return true;
}

static core_cache_fn is_readable;

/* core_cache_fn. A value that was removed meanwhile has had its changes written before that. */
static void take_next(void *arg, enum status st, uint64_t file)
{
	struct lane *l = arg;
	struct history_flush *f = l->of;

	if (st != ST_OK && st != ST_NOT_FOUND) {
		f->failure = st;
	}
	if (f->n_files == 0 || f->failure != ST_OK) {
		l->op = NULL;
		f->n_busy--;
		return;
	}
	l->op = core_cache_want_file(
		core_of_node(f->node), f->files[--f->n_files], false, is_readable, l);
	core_cache_without_bytes(l->op);
}

static void is_readable(void *arg, enum status st, uint64_t file)
{
	struct lane *l = arg;

	if (st == ST_OK) {
		l->op = core_cache_sync(core_of_node(l->of->node), file, take_next, l);
	} else {
		take_next(l, st, file);
	}
}

/* core_queue_fn */
static void caught_up(void *arg, enum status st, uint64_t result)
{
	struct history_flush *f = arg;

	f->catching_up = NULL;
	f->failure = st;
	f->lists = st == ST_OK;
	begin_listing(f);
}

bool history_flush_list(struct history_flush *f, size_t *examined)
{
	if (!f->lists) {
		return true;
	}
	if (state_last_dir_move(f->node->state) > f->index) {
		begin_listing(f);
	}
	if (!list_slice(f, examined)) {
		return false;
	}
	f->lists = false;
	f->n_busy = AT_ONCE;
	for (size_t i = 0; i < AT_ONCE; i++) {
		f->lanes[i].of = f;
		take_next(&f->lanes[i], ST_OK, 0);
	}
	return true;
}

struct history_flush *history_flush_begin(struct node *n, struct core_name path)
{
	struct history_flush *f = xcalloc(1, sizeof *f);

	f->node = n;
	f->path = path;
	f->catching_up = core_queue_catch_up(core_of_node(n), caught_up, f);
	return f;
}

enum status history_flush_result(const struct history_flush *f)
{
	return f->failure == ST_OK && (f->catching_up != NULL || f->lists || f->n_busy > 0)
		       ? ST_WAITING
		       : f->failure;
}

void history_flush_free(struct history_flush *f)
{
	if (f == NULL) {
		return;
	}
	if (f->catching_up != NULL) {
		core_queue_forget(core_of_node(f->node), f->catching_up);
	}
	for (size_t i = 0; i < AT_ONCE; i++) {
		if (f->lanes[i].op != NULL) {
			core_cache_forget(core_of_node(f->node), f->lanes[i].op);
		}
	}
	free(f->dirs);
	free(f->files);
	free(f);
}
