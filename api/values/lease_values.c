/*
 * lease_values.c - /cache/renew and /cache/release for a value that a lease of the cluster holds.
 *
 * Both renew the lease first. This node has then applied all that was committed, and a hold is
 * answered only when it is committed. So main memory tells whether the lease holds the value.
 */
#include <microhttpd.h>

#include "include/coordfs/cache/changes.h"
#include "include/coordfs/cache/ephemeral.h"
#include "api/leases/leases.h"

struct held_request {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed, and so are the key and the name */
	struct core_name key;
	bool releases;
	uint64_t serial; /* of the lease */
	uint64_t dir;    /* of the value, which has `name` there */
	struct core_name name;
	struct core_lease_op *renewal; /* borrowed from the core, like the next; or NULL */
	struct core_cache_op *removal;
};

static void refuse(struct held_request *h, enum status st)
{
	if (st == ST_NOT_FOUND) {
		api_refuse(h->request, MHD_HTTP_CONFLICT, "not_held",
			"this lease does not hold the value: the lease has ended, or the value was "
			"removed or replaced");
	} else {
		api_refuse_lease(h->request, st);
	}
	free(h);
}

/* Does the lease hold the value of the key? Sets `dir` and `name`. */
static bool find(struct held_request *h)
{
	const char *at = h->key.bytes, *end = at + h->key.len;
	struct core_stored stored = {.file = CORE_CACHE_ROOT};

	while (at < end) {
		const char *slash = memchr(at, '/', (size_t)(end - at));

		h->dir = stored.file;
		h->name = (struct core_name){at, (size_t)((slash != NULL ? slash : end) - at)};
		if (!core_stored_name(h->api->o.core, h->dir, h->name, &stored)) {
			return false;
		}
		at = slash != NULL ? slash + 1 : end;
	}
	return stored.attr.maker.session == h->serial;
}

/* core_cache_may_fn: the value cannot get another owner between this check and its removal. */
static enum status check_removal(void *arg)
{
	const struct held_request *h = arg;
	struct core_cache_info info;
	const enum status st = core_cache_find(h->api->o.core, h->dir, h->name, &info);

	if (st == ST_WAITING && !info.away) {
		return ST_LOST;
	}
	return st != ST_NOT_FOUND && info.attr.maker.session == h->serial ? ST_OK : ST_NOT_FOUND;
}

/* core_cache_fn */
static void on_removed(void *arg, enum status st, uint64_t file)
{
	struct held_request *h = arg;
	struct json j;

	if (st != ST_OK) {
		refuse(h, st);
		return;
	}
	j = api_begin();
	json_bool(&j, "released", true);
	api_answer(h->request, &j);
	free(h);
}

/* core_lease_fn */
static void on_renewed(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct held_request *h = arg;

	h->renewal = NULL;
	if (st == ST_OK) {
		h->serial = l->serial;
		st = find(h) ? ST_OK : ST_NOT_FOUND;
	}
	if (st != ST_OK) {
		refuse(h, st);
	} else if (h->releases) {
		const struct core_author author = api_author(h->api, h->request);
		CORE_ACT_AS(h->api->o.core, &author);

		h->removal =
			core_cache_remove(h->api->o.core, h->dir, h->name, false, on_removed, h);
		core_cache_ask_first(h->removal, check_removal);
	} else {
		struct json j = api_begin();

		json_seconds(&j, "ttl", l->ttl_ms);
		api_answer(h->request, &j);
		free(h);
	}
}

static void on_client_gone(void *arg)
{
	struct held_request *h = arg;

	h->api->o.begin(h->api->o.ctx);
	if (h->renewal != NULL) {
		core_lease_forget(h->api->o.core, h->renewal);
	} else {
		core_cache_forget(h->api->o.core, h->removal); /* it may still take effect */
	}
	free(h);
}

void held_by_lease(struct api *a, struct http_request *r, const struct fields *f, bool releases)
{
	struct held_request want = {.api = a, .request = r, .releases = releases}, *h;
	struct core_lease_ref ref;
	const char *key;

	if (!api_key(r, f, &key, &want.key.len)) {
		return;
	}
	api_lease_ref(a, r, f, &ref);
	want.key.bytes = key;
	h = xmemdup(&want, sizeof want);
	http_wait(r, on_client_gone, h);
	h->renewal = core_lease_renew(a->o.core, &ref, false, on_renewed, h);
}
