/*
 * links.c - follows symbolic links in the keys of values, as path_resolution(7) does.
 */
#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/cache.h"
#include "api/internal.h"

#define LINKS_MAX 40 /* as in Linux */

struct resolution {
	struct api *api;
	struct http_request *request;
	struct core_cache_op *watch; /* gets each step, and the request is not refused; or NULL */
	struct api_resolved *path;   /* the part that is resolved */
	char rest[API_PATH_MAX];     /* the part that is not, from `at` on */
	size_t at;
	unsigned links;
};

static bool refuse(const struct resolution *s, const char *message)
{
	if (s->watch == NULL) {
		api_refuse(s->request, MHD_HTTP_CONFLICT, "symlink", message);
	}
	return false;
}

static bool refuse_outside(const struct resolution *s)
{
	return refuse(s, "a symbolic link leads out of cache/");
}

/* The length of "MOUNTPOINT/cache/" if the target begins with that; otherwise 0. */
static size_t root_len(const struct api *a, const char *target)
{
	char root[API_PATH_MAX];
	size_t len;

	if (a->o.mountpoint == NULL) {
		return 0;
	}
	len = (size_t)snprintf(root, sizeof root, "%s/cache/", a->o.mountpoint);
	return strncmp(target, root, len) == 0 ? len : 0;
}

/* Begin again at the root, with `middle` between the resolved part and the rest. */
static bool start_again(struct resolution *s, const char *middle)
{
	char key[API_PATH_MAX];
	int len = snprintf(key, sizeof key, "%.*s/%s/%s", (int)s->path->len, s->path->text, middle,
		s->rest + s->at);

	if (len >= (int)sizeof key) {
		return refuse(s, "symbolic links make the key too long");
	}
	memcpy(s->rest, key, (size_t)len + 1);
	s->at = s->path->len = 0;
	s->path->dir = CORE_CACHE_ROOT;
	s->path->value = 0;
	return true;
}

static bool follow(struct resolution *s, const struct core_data *data)
{
	char target[CORE_SYMLINK_MAX + 1];
	size_t skip = 0;

	target[core_data_read(data, 0, target, CORE_SYMLINK_MAX)] = '\0';
	if (++s->links > LINKS_MAX) {
		return refuse(s, "symbolic links form a loop");
	}
	if (target[0] == '/') {
		skip = root_len(s->api, target);
		if (skip == 0) {
			return refuse_outside(s);
		}
		s->path->len = 0;
	}
	return start_again(s, target + skip);
}

static bool go_up(struct resolution *s)
{
	const char *slash = memrchr(s->path->text, '/', s->path->len);

	if (s->path->len == 0) {
		return refuse_outside(s);
	}
	s->path->len = slash != NULL ? (size_t)(slash - s->path->text) : 0;
	return start_again(s, "");
}

static bool go_down(struct resolution *s, struct core_name name)
{
	struct api_resolved *p = s->path;
	struct core_cache_info info = {0};

	if (p->dir != 0 && s->watch != NULL) {
		core_cache_watch_step(s->watch, p->dir, name);
	}
	if (p->dir != 0) { /* also without the right to the value, `info` has what the log says */
		(void)core_cache_find(s->api->o.core, p->dir, name, &info);
	}
	if (info.symlink && info.data != NULL) {
		return follow(s, info.data);
	}
	if (info.directory &&
		!api_may(s->api, s->request, (struct api_owner){info.attr.uid, info.attr.gid},
			info.attr.mode, 01)) {
		return s->watch == NULL &&
		       api_forbid(s->request, "you have no permission for a directory of the key");
	}
	if (p->len > 0) { /* the text has room: it is no longer than what was read of `rest` */
		p->text[p->len++] = '/';
	}
	memcpy(p->text + p->len, name.bytes, name.len);
	p->len += name.len;
	p->dir = info.directory ? info.file : 0;
	p->value = info.directory ? 0 : info.file;
	return true;
}

static bool resolve(struct resolution *s, struct core_name key)
{
	bool ok = true;

	(void)snprintf(s->rest, sizeof s->rest, "%.*s", (int)key.len, (const char *)key.bytes);
	s->path->len = 0;
	s->path->dir = CORE_CACHE_ROOT;
	s->path->value = 0;
	while (ok && s->rest[s->at] != '\0') {
		const char *name = s->rest + s->at;
		const size_t len = strcspn(name, "/");

		s->at += len + (name[len] == '/');
		if (len == 2 && name[0] == '.' && name[1] == '.') {
			ok = go_up(s);
		} else if (len > 1 || (len == 1 && name[0] != '.')) {
			ok = go_down(s, (struct core_name){name, len});
		}
	}
	return ok;
}

bool api_resolve(
	struct api *a, struct http_request *r, struct core_name key, struct api_resolved *ret_path)
{
	return resolve(&(struct resolution){.api = a, .request = r, .path = ret_path}, key);
}

void api_watch_path(
	struct api *a, struct http_request *r, struct core_name key, struct core_cache_op *watch)
{
	struct api_resolved path;
	struct resolution s = {.api = a, .request = r, .watch = watch, .path = &path};

	(void)resolve(&s, key); /* if it fails, the watch has the steps up to there */
}
