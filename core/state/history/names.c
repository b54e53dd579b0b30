/*
 * names.c - paths, the tree of the names that have entries, and rings of entries.
 */
#include "core/state/history/internal.h"

/* --- rings ---------------------------------------------------------------------------------- */

static void ring_resize(struct history_ring *r, uint32_t cap)
{
	struct history_entry **at = cap > 0 ? xmalloc(cap * sizeof(struct history_entry *)) : NULL;

	for (size_t i = 0; i < MIN(r->n, cap); i++) {
		at[i] = history_ring_at(r, i);
	}
	free(r->at);
	*r = (struct history_ring){.at = at, .n = r->n, .cap = cap};
}

void history_ring_push(struct history_ring *r, struct history_entry *e)
{
	if (r->n == r->cap) {
		ring_resize(r, MAX(2 * r->cap, 1));
	}
	r->at[(r->first + r->n++) & (r->cap - 1)] = e;
}

struct history_entry *history_ring_shift(struct history_ring *r)
{
	struct history_entry *e = history_ring_at(r, 0);

	r->first = (r->first + 1) & (r->cap - 1);
	r->n--;
	if (r->n <= r->cap / 4) {
		ring_resize(r, r->n > 0 ? r->cap / 2 : 0);
	}
	return e;
}

static size_t count_until(const struct history_ring *r, bool by_time, uint64_t limit)
{
	size_t low = 0, high = r->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const struct history_entry *e = history_ring_at(r, middle);

		if ((by_time ? e->time_us : e->serial) <= limit) {
			low = middle + 1;
		} else {
			high = middle;
		}
	}
	return low;
}

size_t history_ring_until(const struct history_ring *r, uint64_t time_us)
{
	return count_until(r, true, time_us);
}

size_t history_ring_until_serial(const struct history_ring *r, uint64_t serial)
{
	return count_until(r, false, serial);
}

/* --- paths ---------------------------------------------------------------------------------- */

struct core_name history_dir_of(struct core_name path)
{
	const char *slash = path.len > 0 ? memchr(path.bytes, '/', path.len) : NULL;

	if (slash != NULL) {
		path.len = (size_t)(slash - (const char *)path.bytes);
	}
	return path;
}

struct core_name history_next_part(struct core_name *rest)
{
	const struct core_name part = history_dir_of(*rest);
	const size_t taken = MIN(part.len + 1, rest->len);

	*rest = (struct core_name){(const char *)rest->bytes + taken, rest->len - taken};
	return part;
}

struct access *history_access(struct core_name path, struct access *ret_access)
{
	(void)access_set(ret_access, VERB_WRITE, FOLDER_CACHE, history_dir_of(path));
	if (ret_access->len < sizeof ret_access->name) {
		ret_access->name[ret_access->len++] = '/';
	}
	return ret_access;
}

bool history_path_enter(struct history_path *p, struct core_name part)
{
	if (p->len > HISTORY_DIR_PATH_MAX) {
		return false;
	}
	ASSERT(part.len <= CORE_NAME_MAX);
	if (p->len > 0) {
		p->bytes[p->len++] = '/';
	}
	memcpy(p->bytes + p->len, part.bytes, part.len);
	p->len += part.len;
	return true;
}

void history_path_leave(struct history_path *p)
{
	const char *slash = memrchr(p->bytes, '/', p->len);

	p->len = slash != NULL ? (size_t)(slash - p->bytes) : 0;
}

enum status history_path_check(struct core_name path)
{
	struct core_name rest = path;

	if (path.len == 0 || ((const char *)path.bytes)[path.len - 1] == '/') {
		return ST_NOT_FOUND;
	}
	while (rest.len > 0) {
		if (path.len - rest.len > HISTORY_DIR_PATH_MAX + 1) {
			return ST_TOO_BIG;
		}
		if (!value_name_is_valid(history_next_part(&rest))) {
			return ST_NOT_FOUND;
		}
	}
	return ST_OK;
}

void history_path_of(const struct history_name *name, struct history_path *ret_path)
{
	ret_path->len = name->path_len;
	for (; name != NULL; name = name->parent) {
		memcpy(ret_path->bytes + name->path_len - name->len, name->bytes, name->len);
		if (name->parent != NULL) {
			ret_path->bytes[name->parent->path_len] = '/';
		}
	}
}

/* --- the tree ------------------------------------------------------------------------------- */

static struct history_name *name_of(const struct tally *t)
{
	return CONTAINER_OF((uintptr_t)t, struct history_name, tally);
}

struct core_name history_name_in_tally(const struct tally *t)
{
	return (struct core_name){name_of(t)->bytes, name_of(t)->len};
}

static struct history_name *child_of(const struct history_name *dir, struct core_name part)
{
	const struct tally *t = tally_find(dir->children, part, history_name_in_tally);

	return t != NULL ? name_of(t) : NULL;
}

struct history_name *history_name_new(struct history_name *parent, struct core_name part)
{
	struct history_name *name = xcalloc(1, sizeof *name + part.len);

	name->parent = parent;
	name->len = (uint8_t)part.len;
	name->path_len = (uint16_t)(parent != NULL ? parent->path_len + 1u + part.len : part.len);
	memcpy(name->bytes, part.bytes, part.len);
	if (parent != NULL) {
		tally_insert(&parent->children, &name->tally, history_name_in_tally);
	}
	return name;
}

struct history_name *history_name(const struct history *h, struct core_name path)
{
	struct history_name *name = h->root;

	(void)history_next_part(&path); /* that of the root */
	while (name != NULL && path.len > 0) {
		name = child_of(name, history_next_part(&path));
	}
	return name;
}

struct history_name *history_name_get_in(struct history_name *dir, struct core_name part)
{
	struct history_name *child = child_of(dir, part);

	return child != NULL ? child : history_name_new(dir, part);
}

struct history_name *history_name_get(struct history *h, struct core_name path)
{
	struct history_name *name = h->root;

	(void)history_next_part(&path); /* that of the root */
	while (path.len > 0) {
		name = history_name_get_in(name, history_next_part(&path));
	}
	return name;
}

void history_name_release(struct history_name *name)
{
	while (name->parent != NULL && name->entries.n == 0 && name->children == NULL &&
		!name->noted) {
		struct history_name *parent = name->parent;

		tally_remove(&parent->children, &name->tally);
		free(name);
		name = parent;
	}
}

struct history_name *history_name_next_below(
	const struct history_name *top, const struct history_name *name)
{
	const struct tally *next =
		tally_after(name->children, (struct core_name){"", 0}, history_name_in_tally);

	for (; next == NULL && name != top; name = name->parent) {
		next = tally_next(&name->tally);
	}
	return next != NULL ? name_of(next) : NULL;
}

bool history_name_is_within(const struct history_name *name, const struct history_name *top)
{
	while (name->path_len > top->path_len) {
		name = name->parent;
	}
	return name == top;
}
