/*
 * list.c - lists a directory of values, and waits for a change in it.
 *
 * The listing is that of main memory, once this node has caught up with the cluster. A wait that
 * ends without a change catches up again: behind a proxy, a client cannot know that its node is cut
 * off. The version of a listing is a hash of the names and versions of all entries.
 *
 * A listing that is too long for one turn takes several. Its version may then be that of no single
 * moment, which at worst ends the next wait at once.
 *
 * A client with a cursor gets the listing in pages, and then only what has changed since the first
 * page. If the core does not know that any more, the pages begin again.
 */
#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>
#include <unistr.h>
#include <xxhash.h>

#include "include/coordfs/cache.h"
#include "include/coordfs/clock.h"
#include "api/internal.h"

#define ENTRIES_MAX 10000u /* in one answer, as in the reports */
#define DEPTH_MAX CORE_CACHE_DEPTH_MAX
#define ENTRY_COST 1024u /* in the unit of pace.h; measured */

/* Of one page, or of one turn. It has room for ENTRIES_MAX entries with names of 1 KiB. */
#define SLICE_COST (32u << 20)

/* As text, it is these numbers with a dot behind each. */
struct cursor {
	uint64_t dir;
	uint64_t index;            /* of the log */
	uint64_t after[DEPTH_MAX]; /* for each level, where the next page begins */
	size_t depth;              /* 0: there is no next page */
};

struct listing {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed, and so is the key */
	struct core_name key;
	bool recursive;
	bool details;
	bool has_cursor;
	struct cursor cursor;
	uint64_t not_version;
	uint64_t until_ms; /* by clock_boot_ms() */
	/* The listing waits for one of these. */
	struct core_cache_op *op; /* borrowed from the core, like the next; or NULL */
	struct core_queue_op *catching_up;
	struct pace_job job;
	/* A listing without a cursor, between its turns. `op` watches the directory meanwhile. */
	struct survey *survey; /* owned; NULL: none is under way */
	bool has_changed;
	uint64_t dir;
};

/* One pass over the directory. */
struct survey {
	const struct listing *listing;
	struct api_resolved path; /* of the listed directory */
	struct json json;
	uint64_t total;
	uint64_t hash;
	uint64_t names; /* of the listed directory, when the pass began */
	uint64_t cost;  /* in this turn */
	struct level {
		uint64_t dir;
		uint64_t cursor;
		size_t name_at;
	} levels[DEPTH_MAX];
	size_t depth;                               /* 0: the pass is over */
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

static bool enters(void *survey, uint64_t dir)
{
	const struct listing *l = ((const struct survey *)survey)->listing;

	return l->recursive && may_read(l, dir);
}

/* A token with rules may list all names, but has details only of the values that it may read. */
static bool may_have_details(const struct survey *s, struct core_name name)
{
	const struct core_token *token = api_token(s->listing->api, s->listing->request);
	char key[API_PATH_MAX + 1 + sizeof s->name];
	size_t len = s->path.len;
	struct access need;

	if (token == NULL) {
		return true;
	}
	memcpy(key, s->path.text, len);
	if (len > 0) {
		key[len++] = '/';
	}
	name.len = MIN(name.len, sizeof key - len);
	memcpy(key + len, name.bytes, name.len);
	return rights_allow(&token->rights, access_set(&need, VERB_READ, FOLDER_CACHE,
						    (struct core_name){key, len + name.len}));
}

static void charge(struct survey *s, uint64_t cost)
{
	s->cost += cost;
	pace_charge(&s->listing->api->pace, cost);
}

static void add_details(struct survey *s, uint64_t file)
{
	struct core *core = s->listing->api->o.core;
	struct core_cache_info info;
	char text[CORE_SYMLINK_MAX];

	/* Neither call fetches the value, or makes it count as used. */
	if (!core_cache_peek(core, file, &info)) {
		(void)core_cache_info(core, file, &info); /* the last known attributes will do */
	}
	if (info.file == 0) {
		return;
	}
	(void)snprintf(text, sizeof text, "%04" PRIo32, info.attr.mode);
	json_string(&s->json, "mode", text);
	json_u64(&s->json, "uid", info.attr.uid);
	json_string(&s->json, "access", api_access_of(&info.attr).text);
	json_u64(&s->json, "changed", info.attr.mtime_ns / 1000000);
	if (!info.directory) {
		json_u64(&s->json, "size", info.size);
	} else {
		api_json_id(&s->json, "names", info.names);
	}
	if (info.attr.ttl_ms != 0) {
		json_seconds(&s->json, "ttl", info.attr.ttl_ms);
	}
	if (info.attr.maker.session != 0) {
		json_bool(&s->json, "ephemeral", true);
	}
	if (info.symlink && info.data != NULL) {
		const size_t len = core_data_read(info.data, 0, text, sizeof text);

		charge(s, len);
		json_bytes(&s->json, "target", text, len);
	}
}

static void add(void *survey, const struct core_cache_entry *e)
{
	const uint64_t version = e->directory ? e->file : e->version;
	struct survey *s = survey;

	charge(s, ENTRY_COST + e->name.len);
	s->hash += XXH3_64bits_withSeed(e->name.bytes, e->name.len, version);
	if (s->total++ < ENTRIES_MAX) {
		json_open(&s->json, NULL, '{');
		json_bytes(&s->json, "name", e->name.bytes, e->name.len);
		if (u8_check((const uint8_t *)e->name.bytes, e->name.len) != NULL) {
			json_bool(&s->json, "not_utf8", true);
		}
		json_string(&s->json, "type",
			e->file == 0   ? "removed"
			: e->directory ? "directory"
			: e->symlink   ? "link"
				       : "value");
		api_json_id(&s->json, "version", version);
		if (s->listing->details && e->file != 0 && may_have_details(s, e->name)) {
			charge(s, ENTRY_COST);
			add_details(s, e->file);
		}
		if (e->directory && e->file != 0 && s->listing->recursive &&
			!may_read(s->listing, e->file)) {
			json_bool(&s->json, "closed", true);
		}
		json_close(&s->json, '}');
	}
}

static void begin_pass(struct survey *s, const struct cursor *c)
{
	s->levels[0] = (struct level){.dir = c->dir, .cursor = c->depth > 0 ? c->after[0] : 0};
	s->depth = 1;
}

/* List a slice, and advance the cursor. A page begins with the directories that it is in. */
static void survey(const struct listing *l, struct cursor *c, struct survey *s)
{
	struct level *levels = s->levels;
	size_t depth = s->depth;

	s->cost = 0;
	while (depth > 0 && s->cost < SLICE_COST && !(l->has_cursor && s->total == ENTRIES_MAX)) {
		struct level *at = &levels[depth - 1];
		struct core_cache_entry e;

		if (!core_cache_next(l->api->o.core, at->dir, &at->cursor, &e)) {
			depth--;
			continue;
		}
		if (depth >= c->depth || at->cursor != c->after[depth - 1] + 1) {
			c->depth = 0; /* the page has begun, or its directory is gone */
		}
		memcpy(s->name + at->name_at, e.name.bytes, e.name.len);
		e.name = (struct core_name){s->name, at->name_at + e.name.len};
		if (!l->has_cursor ||
			!e.hidden) { /* the core reports no changes of hidden values */
			add(s, &e);
		}
		if (e.directory && depth < DEPTH_MAX && enters(s, e.file)) {
			s->name[e.name.len] = '/';
			levels[depth] = (struct level){
				e.file, c->depth > 0 ? c->after[depth] : 0, e.name.len + 1};
			depth++;
		}
	}
	s->depth = depth;
	for (c->depth = 0; c->depth < depth; c->depth++) {
		c->after[c->depth] = levels[c->depth].cursor - (c->depth + 1 < depth);
	}
}

static void begin_entries(struct survey *s)
{
	wire_buf_fini(&s->json.text);
	s->json = api_begin();
	s->total = 0;
	json_open(&s->json, "entries", '[');
}

/* End the whole listing. false: the client has it. */
static bool end_all(const struct listing *l, struct survey *s)
{
	s->hash |= 1; /* 0 is the version of what does not exist */
	json_close(&s->json, ']');
	json_u64(&s->json, "total", s->total);
	api_json_id(&s->json, "version", s->hash);
	return s->hash != l->not_version;
}

/* Write what follows the cursor, and advance it. false: nothing does. */
static bool list_next(struct listing *l, uint64_t dir, struct survey *s)
{
	struct cursor *c = &l->cursor;
	char text[(DEPTH_MAX + 2) * 21 + 1];
	bool reset = false, paged;
	size_t len;

	if (c->dir != dir) {
		*c = (struct cursor){.dir = dir, .index = UINT64_MAX};
	}
	if (c->depth == 0 && !core_cache_changes(l->api->o.core, dir, &c->index,
				     &(struct core_cache_visitor){enters, add, s})) {
		reset = true;
		begin_entries(s);
	}
	paged = reset || c->depth > 0;
	if (paged) {
		begin_pass(s, c);
		survey(l, c, s);
	}
	len = (size_t)sprintf(text, "%" PRIu64 ".%" PRIu64 ".", dir, c->index);
	for (size_t i = 0; i < c->depth; i++) {
		len += (size_t)sprintf(text + len, "%" PRIu64 ".", c->after[i]);
	}
	json_close(&s->json, ']');
	json_string(&s->json, "cursor", text);
	json_bool(&s->json, "reset", reset);
	json_bool(&s->json, "more", c->depth > 0);
	return paged || s->total > 0;
}

/* false: the text is neither a cursor nor empty. */
static bool parse_cursor(const char *text, struct cursor *c)
{
	size_t n = 0;

	for (char *end; *text >= '0' && *text <= '9' && n < DEPTH_MAX + 2; n++, text = end + 1) {
		*(n == 0         ? &c->dir
			: n == 1 ? &c->index
				 : &c->after[c->depth++]) = strtoull(text, &end, 10);
		if (*end != '.') {
			return false;
		}
	}
	return *text == '\0' && n != 1;
}

/* Returns the directory; 0: the request was refused. */
static uint64_t find_dir(const struct listing *l, struct api_resolved *ret_path)
{
	if (!api_resolve(l->api, l->request, l->key, ret_path)) {
		return 0;
	}
	if (ret_path->dir == 0) {
		api_refuse(l->request, MHD_HTTP_NOT_FOUND, status_name(ST_NOT_FOUND),
			"there is no directory of that name");
	} else if (!may_read(l, ret_path->dir)) {
		api_forbid(l->request, "you have no permission to list the directory");
		return 0;
	}
	return ret_path->dir;
}

/* The root's mode and owner never change. */
static void add_own_access(const struct listing *l, uint64_t dir, struct json *j)
{
	struct core_cache_info info;

	if (l->details && dir != CORE_CACHE_ROOT &&
		core_cache_info(l->api->o.core, dir, &info) == ST_OK) {
		json_string(j, "access", api_access_of(&info.attr).text);
		api_json_id(j, "names", l->survey->names);
	}
}

static void on_changed(void *arg, enum status st, uint64_t index);

static void end_survey(struct listing *l)
{
	if (l->op != NULL) {
		core_cache_forget(l->api->o.core, TAKE(l->op));
	}
	if (l->survey != NULL) {
		wire_buf_fini(&l->survey->json.text);
		free(TAKE(l->survey));
	}
}

static void listing_free(struct listing *l)
{
	end_survey(l);
	free(l);
}

static void watch(struct listing *l, uint64_t dir, uint64_t ms, core_cache_fn *changed)
{
	l->op = core_cache_watch_tree(l->api->o.core, dir, ms, changed, l);
	api_watch_path(l->api, l->request, l->key, l->op);
}

/* core_cache_fn */
static void on_changed_meanwhile(void *arg, enum status st, uint64_t index)
{
	struct listing *l = arg;

	l->op = NULL;
	l->has_changed = true;
}

/* false: the request was refused. */
static bool begin_survey(struct listing *l)
{
	struct survey *s = l->survey = xmalloc(sizeof *s);
	struct core_cache_info info;

	*s = (struct survey){.listing = l};
	l->has_changed = false;
	l->dir = find_dir(l, &s->path);
	if (l->dir != 0 && core_cache_info(l->api->o.core, l->dir, &info) == ST_OK) {
		s->names = info.names;
	}
	begin_entries(s);
	begin_pass(s, &(struct cursor){.dir = l->dir});
	return l->dir != 0;
}

/* Answer, unless the client has all of it and waits. */
static void conclude(struct listing *l, bool is_new)
{
	const uint64_t now_ms = clock_boot_ms();

	if (is_new || now_ms >= l->until_ms) {
		add_own_access(l, l->dir, &l->survey->json);
		api_answer(l->request, &l->survey->json);
		listing_free(l);
		return;
	}
	end_survey(l);
	if (l->has_changed) {
		pace_continue(&l->api->pace, &l->job, http_charged(l->request));
	} else {
		watch(l, l->dir, l->until_ms - now_ms, on_changed);
	}
}

static void list(void *arg)
{
	struct listing *l = arg;

	if (l->survey == NULL && !begin_survey(l)) {
		listing_free(l);
		return;
	}
	if (l->has_cursor) {
		conclude(l, list_next(l, l->dir, l->survey));
		return;
	}
	survey(l, &(struct cursor){0}, l->survey);
	if (l->survey->depth == 0) {
		conclude(l, end_all(l, l->survey));
		return;
	}
	if (l->op == NULL && !l->has_changed) {
		watch(l, l->dir, HOUR_MS, on_changed_meanwhile);
	}
	pace_continue(&l->api->pace, &l->job, http_charged(l->request));
}

/* core_queue_fn */
static void go_on(void *arg, enum status st, uint64_t result)
{
	struct listing *l = arg;

	l->catching_up = NULL;
	if (st == ST_OK) {
		pace_run(&l->api->pace, &l->job, http_charged(l->request));
	} else {
		api_refuse_status(l->request, st);
		free(l);
	}
}

/* core_cache_fn */
static void on_changed(void *arg, enum status st, uint64_t index)
{
	struct listing *l = arg;

	l->op = NULL;
	l->cursor.index = MAX(l->cursor.index, index);
	if (st == ST_TIMEOUT) {
		l->catching_up = core_queue_catch_up(l->api->o.core, go_on, l);
	} else {
		go_on(l, st, 0);
	}
}

static void on_client_gone(void *arg)
{
	struct listing *l = arg;

	l->api->o.begin(l->api->o.ctx);
	if (l->catching_up != NULL) {
		core_queue_forget(l->api->o.core, l->catching_up);
	}
	pace_cancel(&l->api->pace, &l->job);
	listing_free(l);
}

static void begin_listing(struct api *a, struct http_request *r, const struct fields *f)
{
	struct listing want = {.api = a, .request = r};
	const char *key = "";
	struct listing *l;

	if (fields_get(f, "key") != NULL && !api_key(r, f, &key, &want.key.len)) {
		return;
	}
	want.has_cursor = fields_get(f, "cursor") != NULL;
	if (want.has_cursor && !parse_cursor(fields_get(f, "cursor")->text, &want.cursor)) {
		api_bad_field(r, "cursor",
			"'cursor' is not valid: give the cursor of an answer, or an empty one");
		return;
	}
	want.recursive = fields_value(f, "recursive");
	want.details = fields_value(f, "details");
	want.not_version = fields_value(f, "not_version");
	want.key.bytes = key;
	want.until_ms = clock_boot_ms() + api_timeout(r, f);
	l = xmemdup(&want, sizeof want);
	http_wait(r, on_client_gone, l);
	l->job = (struct pace_job){.fn = list, .arg = l};
	pace_run(&a->pace, &l->job, http_charged(r));
}

void api_cache_list(struct api *a, struct http_request *r, const struct fields *f)
{
	api_catch_up(a, r, f, begin_listing);
}
