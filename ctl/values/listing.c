/*
 * listing.c - a copy of a directory's names: see listing.h.
 */
#include "ctl/values/listing.h"

#define XXH_INLINE_ALL
#include <inttypes.h>
#include <stdio.h>
#include <uthash.h>
#include <utlist.h>
#include <xxhash.h>

#include "ctl/ctl.h"
#include "ctl/table.h"

struct entry {
	char *name;        /* owned: the path from the listed directory on */
	uint64_t version;  /* 0: the name is gone */
	uint64_t reported; /* the version at the last listing_forget_changes() */
	uint64_t access;   /* a hash of that field; 0: not known, as an older node has none */
	uint64_t access_changes;
	bool has_new_access; /* since the last listing_forget_changes() */
	bool is_marked;
	struct entry *dir, *children;
	struct entry *prev, *next;                 /* dir->children, unless the name is gone */
	struct entry *touched_prev, *touched_next; /* listing->touched; NULL: not on it */
	UT_hash_handle hh;                         /* listing->by_name */
};

struct listing {
	struct entry top;
	struct entry *by_name; /* uthash; owned */
	struct entry *touched; /* utlist: those that may have changed since `reported` */
	uint64_t hash;
	uint64_t access_changes; /* the sum over the names that are not gone */
	char *cursor;            /* owned; NULL: none */
};

struct listing *listing_new(void)
{
	return xcalloc(1, sizeof(struct listing));
}

static uint64_t hash_of(const struct entry *e)
{
	return e->version != 0 ? XXH3_64bits_withSeed(e->name, strlen(e->name), e->version) : 0;
}

static void touch(struct listing *l, struct entry *e)
{
	if (e->touched_prev == NULL) {
		DL_APPEND2(l->touched, e, touched_prev, touched_next);
	}
}

static void set_version(struct listing *l, struct entry *e, uint64_t version)
{
	l->hash -= hash_of(e);
	l->access_changes -= e->version != 0 ? e->access_changes : 0;
	e->version = version;
	l->hash += hash_of(e);
	l->access_changes += e->version != 0 ? e->access_changes : 0;
	touch(l, e);
}

static void remove_below(struct listing *l, struct entry *dir)
{
	for (struct entry *e; (e = dir->children) != NULL; e->children = NULL) {
		DL_DELETE(dir->children, e);
		DL_CONCAT(dir->children, e->children);
		set_version(l, e, 0);
	}
}

static struct entry *find(const struct listing *l, const char *name, size_t len)
{
	struct entry *e;

	HASH_FIND(hh, l->by_name, name, len, e);
	return e;
}

/* A directory keeps its version, so one with another version has other contents. */
static void put(struct listing *l, const char *name, uint64_t version)
{
	const char *slash = strrchr(name, '/');
	struct entry *dir = slash != NULL ? find(l, name, (size_t)(slash - name)) : NULL;
	struct entry *e = find(l, name, strlen(name));

	if (version == (e != NULL ? e->version : 0)) {
		return;
	}
	if (e == NULL) {
		e = xcalloc(1, sizeof *e);
		e->name = xstrdup(name);
		HASH_ADD_KEYPTR(hh, l->by_name, e->name, strlen(name), e);
	} else if (e->version != 0) {
		remove_below(l, e);
		DL_DELETE(e->dir->children, e);
	}
	set_version(l, e, version);
	if (version != 0) {
		e->dir = dir != NULL && dir->version != 0 ? dir : &l->top;
		DL_APPEND(e->dir->children, e);
	}
}

static void put_access(struct listing *l, const char *name, const char *text)
{
	struct entry *e = find(l, name, strlen(name));
	const uint64_t access = XXH3_64bits(text, strlen(text)) | 1;

	if (e == NULL || e->version == 0 || text[0] == '\0') {
		return;
	}
	if (e->access != 0 && e->access != access) {
		e->access_changes++;
		l->access_changes++;
		e->has_new_access = true;
		touch(l, e);
	}
	e->access = access;
}

void listing_update(struct listing *l, const cJSON *answer)
{
	const cJSON *entries = cJSON_GetObjectItemCaseSensitive(answer, "entries"), *entry;

	if (!cJSON_IsFalse(cJSON_GetObjectItemCaseSensitive(answer, "reset"))) {
		remove_below(l, &l->top);
	}
	cJSON_ArrayForEach(entry, entries)
	{
		put(l, ctl_text(entry, "name"), strtoull(ctl_text(entry, "version"), NULL, 10));
		put_access(l, ctl_text(entry, "name"), ctl_text(entry, "access"));
	}
	free(l->cursor);
	l->cursor = xstrdup(ctl_text(answer, "cursor"));
}

bool listing_mark(struct listing *l, const char *name)
{
	struct entry *e = find(l, name, strlen(name));

	if (e == NULL || e->is_marked) {
		return false;
	}
	e->is_marked = true;
	return true;
}

const char *listing_cursor(const struct listing *l)
{
	return l->cursor != NULL ? l->cursor : "";
}

uint64_t listing_version(const struct listing *l)
{
	return l->hash | 1;
}

uint64_t listing_access_changes(const struct listing *l)
{
	return l->access_changes;
}

static int by_name(const struct entry *a, const struct entry *b)
{
	return strcmp(a->name, b->name);
}

static void print(FILE *out, const struct entry *e, bool json)
{
	CLEANUP(freep) char *name = table_text(e->name, !json);

	if (json) {
		(void)fprintf(out, "{\"name\":%s,\"version\":\"%" PRIu64 "\"}\n", name, e->version);
	} else {
		(void)fprintf(out, "%s\n", name);
	}
}

char *listing_changes(struct listing *l, bool json)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	NEED_MEMORY(out != NULL);
	DL_SORT2(l->touched, by_name, touched_prev, touched_next);
	for (struct entry *e = l->touched; e != NULL; e = e->touched_next) {
		if (e->version != e->reported || (e->version != 0 && e->has_new_access)) {
			print(out, e, json);
			e->reported =
				UINT64_MAX; /* until it is forgotten, even if it changes back */
		}
	}
	(void)fclose(out);
	return text;
}

void listing_forget_changes(struct listing *l)
{
	for (struct entry *e; (e = l->touched) != NULL;) {
		l->touched = e->touched_next;
		e->touched_prev = NULL;
		e->reported = e->version;
		e->has_new_access = false;
		if (e->version == 0) {
			HASH_DEL(l->by_name, e);
			free(e->name);
			free(e);
		}
	}
}
