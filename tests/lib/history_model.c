/*
 * history_model.c - see history_model.h.
 */
#include "tests/lib/history_model.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include <xxhash.h>

void history_model_fini(struct history_model *m)
{
	for (; m->n > 0; m->n--) {
		free(m->trees[m->n - 1].names);
	}
	free(TAKE(m->trees));
	m->cap = 0;
}

/* --- copies of the tree ----------------------------------------------------------------------- */

static uint64_t content_of(
	const struct history_model *m, const struct state *s, const struct value *v)
{
	struct core_data *d = m->bring != NULL ? m->bring(m->arg, s, v) : core_data_ref(v->data);
	const size_t size = core_data_size(d);
	CLEANUP(freep) void *bytes = xmalloc(size + 1);
	const uint64_t hash = XXH3_64bits(bytes, core_data_read(d, 0, bytes, size));

	core_data_unref(d);
	return hash;
}

static void copy(const struct history_model *m, const struct state *s, const struct value *v,
	const char *path, struct past_tree *t)
{
	const struct value *child = NULL;
	struct past_name *name;

	if (v->rare->hidden != 0 || v->rare->maker.session != 0) {
		return;
	}
	GROW(t->names, t->cap, t->n + 1);
	name = memset(&t->names[t->n++], 0, sizeof *name); /* trees are compared as bytes */
	ASSERT(strlen(path) < sizeof name->path);
	memcpy(name->path, path, strlen(path));
	name->stat.type = v->directory ? HISTORY_DIRECTORY
			  : v->symlink ? HISTORY_SYMLINK
				       : HISTORY_VALUE;
	name->stat.mode = v->mode;
	name->stat.uid = v->uid;
	name->stat.gid = v->gid;
	name->stat.links = 1 + v->rare->n_further;
	name->stat.file = v->file;
	if (!v->directory) {
		name->stat.size = core_data_size(v->data);
		name->stat.mtime_ns = v->mtime_ns;
		name->content = content_of(m, s, v);
		return;
	}
	for (child = v->rare->children; child != NULL; child = child->dir_next) {
		const struct core_name part = value_name(child);
		char below[2 * sizeof name->path];

		(void)snprintf(below, sizeof below, "%s/%.*s", path, (int)part.len,
			(const char *)part.bytes);
		copy(m, s, state_value_named(s, v->file, part), below, t);
	}
}

static int by_path(const void *a, const void *b)
{
	return strcmp(((const struct past_name *)a)->path, ((const struct past_name *)b)->path);
}

static bool is_same(const struct past_tree *a, const struct past_tree *b)
{
	return a->n == b->n &&
	       (a->n == 0 || memcmp(a->names, b->names, a->n * sizeof *a->names) == 0);
}

bool history_model_note(struct history_model *m, const struct state *s)
{
	const struct core_name dir = {m->dir, strlen(m->dir)};
	const struct value *top = state_value_named(s, CORE_CACHE_ROOT, dir);
	const uint64_t final_us = m->n > 0 ? m->clock_us : 0;
	struct past_tree t = {.from_us = state_history_clock(s)};

	m->clock_us = t.from_us;
	if (state_history(s, dir) == NULL) {
		history_model_fini(m);
		return true;
	}
	if (top != NULL && top->directory) {
		copy(m, s, top, m->dir, &t);
	}
	if (t.n > 0) {
		qsort(t.names, t.n, sizeof *t.names, by_path);
	}
	if (m->n > 0 && is_same(&t, &m->trees[m->n - 1])) {
		free(t.names);
		return t.from_us >= final_us;
	}
	GROW(m->trees, m->cap, m->n + 1);
	m->trees[m->n++] = t;
	return t.from_us > final_us;
}

/* --- answers as text -------------------------------------------------------------------------- */

PRINTF_LIKE(2, 3) static void add(struct past_text *t, const char *format, ...)
{
	const size_t used = strlen(t->text);
	va_list args;

	va_start(args, format);
	(void)vsnprintf(t->text + used, sizeof t->text - used, format, args);
	va_end(args);
}

static void add_name(struct past_text *t, struct core_name name, const struct history_stat *st)
{
	add(t,
		"[%.*s type=%d mode=%o owner=%u:%u links=%u file=%" PRIu64 " size=%" PRIu64
		" mtime=%" PRIu64 "]",
		(int)name.len, (const char *)name.bytes, (int)st->type, st->mode, st->uid, st->gid,
		st->links, st->file, st->size, st->mtime_ns);
}

static void add_children(struct past_text *t, const struct past_tree *tree, const char *dir)
{
	const size_t len = strlen(dir);

	for (size_t i = 0; i < tree->n; i++) {
		const char *path = tree->names[i].path;

		if (strncmp(path, dir, len) == 0 && path[len] == '/' &&
			strchr(path + len + 1, '/') == NULL) {
			add_name(t, (struct core_name){path + len + 1, strlen(path + len + 1)},
				&tree->names[i].stat);
		}
	}
}

struct past_text history_model_answer(
	const struct history_model *m, enum history_ask ask, const char *path, uint64_t at_us)
{
	const struct past_name *name = NULL;
	struct past_text t = {""};
	size_t n = m->n;

	while (n > 0 && m->trees[n - 1].from_us > at_us) {
		n--;
	}
	if (n == 0) {
		return (struct past_text){"too early"};
	}
	for (size_t i = 0; i < m->trees[n - 1].n; i++) {
		name = strcmp(m->trees[n - 1].names[i].path, path) == 0 ? &m->trees[n - 1].names[i]
									: name;
	}
	if (name == NULL) {
		add(&t, "%s", status_name(ST_NOT_FOUND));
	} else if (ask == HISTORY_ASK_STAT) {
		add_name(&t, (struct core_name){"", 0}, &name->stat);
	} else if ((name->stat.type == HISTORY_DIRECTORY) != (ask == HISTORY_ASK_LIST)) {
		add(&t, "%s", status_name(ask == HISTORY_ASK_LIST ? ST_NOT_DIR : ST_IS_DIR));
	} else if (ask == HISTORY_ASK_LIST) {
		add_children(&t, &m->trees[n - 1], path);
	} else {
		add(&t, "bytes %" PRIx64, name->content);
	}
	return t;
}

struct past_text history_answer_text(enum history_ask ask, const struct history_answer *a)
{
	struct past_text t = {""};

	if (a->status != ST_OK) {
		add(&t, "%s", a->miss == HISTORY_TOO_EARLY ? "too early" : status_name(a->status));
	} else if (ask == HISTORY_ASK_STAT) {
		add_name(&t, (struct core_name){"", 0}, &a->stat);
	} else if (ask == HISTORY_ASK_READ) {
		add(&t, "bytes %" PRIx64, (uint64_t)XXH3_64bits(a->data, a->len));
	}
	for (size_t i = 0; i < a->n_items; i++) {
		add_name(&t, a->items[i].name, &a->items[i].stat);
	}
	return t;
}
