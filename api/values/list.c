/*
 * list.c - lists a directory of values, and waits for a change in it.
 *
 * The listing is that of main memory as this node has it, like that of readdir(3) in the mount. Its
 * version is a hash of the names and versions of all entries.
 */
#include <microhttpd.h>
#include <xxhash.h>

#include "include/coordfs/cache.h"
#include "include/coordfs/clock.h"
#include "api/internal.h"

#define ENTRIES_MAX 10000u /* in one answer, as in the reports */
#define DEPTH_MAX 64u      /* of a recursive listing; arbitrary */

struct listing {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed, and so is the key */
	struct core_name key;
	bool recursive;
	uint64_t not_version;
	uint64_t until_ms;        /* by clock_boot_ms() */
	struct core_cache_op *op; /* borrowed from the core */
};

/* One pass over the directory. */
struct survey {
	struct json json;
	uint64_t total;
	uint64_t hash;
	char name[DEPTH_MAX * (CORE_NAME_MAX + 1)]; /* of the entry, from the listed directory on */
};

static bool may_read(const struct listing *l, uint64_t dir)
{
	struct core_cache_info info;

	return dir == CORE_CACHE_ROOT ||
	       (core_cache_info(l->api->o.core, dir, &info) == ST_OK &&
		       api_may(l->api, l->request, (struct api_owner){info.attr.uid, info.attr.gid},
			       info.attr.mode, 05));
}

static void add(struct survey *s, const struct core_cache_entry *e, size_t name_len)
{
	const uint64_t version = e->directory ? e->file : e->version;

	s->hash += XXH3_64bits_withSeed(s->name, name_len, version);
	if (s->total++ < ENTRIES_MAX) {
		json_open(&s->json, NULL, '{');
		json_bytes(&s->json, "name", s->name, name_len);
		json_string(&s->json, "type",
			e->directory ? "directory"
			: e->symlink ? "link"
				     : "value");
		api_json_id(&s->json, "version", version);
		json_close(&s->json, '}');
	}
}

static void survey(const struct listing *l, uint64_t dir, struct survey *s)
{
	struct level {
		uint64_t dir;
		uint64_t cursor;
		size_t name_at;
	} levels[DEPTH_MAX] = {{.dir = dir}};
	size_t depth = 1;

	while (depth > 0) {
		struct level *at = &levels[depth - 1];
		struct core_cache_entry e;
		size_t len;

		if (!core_cache_next(l->api->o.core, at->dir, &at->cursor, &e)) {
			depth--;
			continue;
		}
		memcpy(s->name + at->name_at, e.name.bytes, e.name.len);
		len = at->name_at + e.name.len;
		add(s, &e, len);
		if (l->recursive && e.directory && depth < DEPTH_MAX && may_read(l, e.file)) {
			s->name[len] = '/';
			levels[depth++] = (struct level){.dir = e.file, .name_at = len + 1};
		}
	}
}

/* Returns the directory; 0: the request was refused. */
static uint64_t find_dir(const struct listing *l)
{
	struct api_resolved path;

	if (!api_resolve(l->api, l->request, l->key, &path)) {
		return 0;
	}
	if (path.dir == 0) {
		api_refuse(l->request, MHD_HTTP_NOT_FOUND, status_name(ST_NOT_FOUND),
			"there is no directory of that name");
	} else if (!may_read(l, path.dir)) {
		api_refuse(l->request, MHD_HTTP_FORBIDDEN, "forbidden",
			"you have no permission to list the directory");
		return 0;
	}
	return path.dir;
}

static void on_changed(void *arg, enum status st, uint64_t file);

static void list(struct listing *l)
{
	const uint64_t dir = find_dir(l), now_ms = clock_boot_ms();
	struct survey s = {0};

	if (dir == 0) {
		free(l);
		return;
	}
	s.json = api_begin();
	json_open(&s.json, "entries", '[');
	survey(l, dir, &s);
	s.hash |= 1; /* 0 is the version of what does not exist */
	if (s.hash == l->not_version && now_ms < l->until_ms) {
		wire_buf_fini(&s.json.text);
		l->op = core_cache_watch_tree(
			l->api->o.core, dir, l->until_ms - now_ms, on_changed, l);
		return;
	}
	json_close(&s.json, ']');
	json_u64(&s.json, "total", s.total);
	api_json_id(&s.json, "version", s.hash);
	api_answer(l->request, &s.json);
	free(l);
}

/* core_cache_fn */
static void on_changed(void *arg, enum status st, uint64_t file)
{
	struct listing *l = arg;

	if (st == ST_OK || st == ST_TIMEOUT) {
		list(l);
	} else {
		api_refuse_status(l->request, st);
		free(l);
	}
}

static void on_client_gone(void *arg)
{
	struct listing *l = arg;

	l->api->o.begin(l->api->o.ctx);
	core_cache_forget(l->api->o.core, l->op);
	free(l);
}

static void begin_listing(struct api *a, struct http_request *r)
{
	struct listing want = {.api = a, .request = r};
	const char *key = "";
	struct listing *l;
	struct fields f;

	if (!api_fields(a, r, &f) ||
		(fields_get(&f, "key") != NULL && !api_key(r, &f, &key, &want.key.len))) {
		return;
	}
	want.recursive = fields_value(&f, "recursive");
	want.not_version = fields_value(&f, "not_version");
	want.key.bytes = key;
	want.until_ms = clock_boot_ms() + api_timeout(r, &f);
	l = xmemdup(&want, sizeof want);
	http_wait(r, on_client_gone, l);
	list(l);
}

void api_cache_list(struct api *a, struct http_request *r)
{
	api_catch_up(a, r, false, begin_listing);
}
