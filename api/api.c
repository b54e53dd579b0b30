/*
 * api.c - passes each request to the handler that common/routes.def names for its path.
 */
#include "include/coordfs/clock.h"
#include "include/coordfs/token_use.h"
#include "api/debug.h"
#include "api/internal.h"
#include "api/leases/leases.h"

#define ROUTE(method, path, handler, ...) handler,

/* Indexed like the routes. */
static api_handler *const handlers[] = {
#include "common/routes.def"
};

static void note_token(const struct api *a, const struct http_request *r)
{
	const struct core_token *t = api_token(a, r);
	char addr[TOKEN_USE_HOST_MAX + 1];

	if (t != NULL && bearer_is_of_cluster(t->id)) {
		http_peer_addr(r, addr, sizeof addr);
		core_token_used(a->o.core, t->id, addr);
	}
}

static void handle(struct api *a, struct http_request *r, const struct route *route)
{
	api_handler *answer = route->path == NULL ? api_get_page : handlers[route - routes];
	struct fields f;

	if (route_fields_of(http_path(r)) == NULL) {
		answer(a, r, NULL);
	} else if (api_fields(a, r, &f)) {
		answer(a, r, &f);
	}
}

static void serve(struct api *a, struct http_request *r)
{
	const struct route *route = api_route(r);

	if (http_charged(r) == &a->checks.share || api_token_is_in_doubt(a, r)) {
		api_await_check(a, r);
		return;
	}
	if (!api_token_allows(a, r, route)) {
		return; /* the token has ended since the header came */
	}
	if (route->role == ROLE_NONE) {
		http_distrust(r);
	} else {
		note_token(a, r);
	}
	if (route->act != NULL) {
		const struct core_author author = api_author(a, r);
		CORE_ACT_AS(a->o.core, &author);

		handle(a, r, route);
	} else {
		handle(a, r, route);
	}
}

/* A request that waits for a later turn, as the handlers have used up the time of this one. */
struct put_off {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct pace_job job;
};

static void resume(void *arg)
{
	CLEANUP(freep) struct put_off *p = arg;

	p->api->is_resuming = true;
	http_ask_again(p->request);
	p->api->is_resuming = false;
}

static void on_client_gone(void *arg)
{
	CLEANUP(freep) struct put_off *p = arg;

	pace_cancel(&p->api->handlers, &p->job);
}

/* Callers take turns. What concerns a grant does not wait behind the caller's other requests. */
static void put_off(struct api *a, struct http_request *r)
{
	const struct http_share *share = http_charged(r);
	struct put_off *p = xmalloc(sizeof *p);

	*p = (struct put_off){a, r, {.fn = resume, .arg = p}};
	http_wait(r, on_client_gone, p);
	pace_run(&a->handlers, &p->job,
		share != NULL && api_route(r)->of_grant ? (const void *)&share->requests : share);
}

/* httpd_events.request */
static void on_request(void *ctx, struct http_request *r)
{
	struct api *a = ctx;
	const uint64_t began_ns = uv_hrtime();

	a->request_ms = clock_boot_ms(); /* first: see supervisor_renewed() */
	a->o.begin(a->o.ctx);
	if (a->is_resuming) {
		serve(a, r);
	} else if (pace_is_free(&a->handlers) || a->checks.checked) { /* that holds only now */
		serve(a, r);
		pace_charge(&a->handlers, uv_hrtime() - began_ns);
	} else {
		put_off(a, r);
	}
}

/* httpd_events.answered */
static void on_answered(void *ctx, const struct http_request *r, unsigned status, uint64_t us)
{
	struct api *a = ctx;
	const struct route *route = api_route(r);

	if (route != NULL && route->path != NULL) {
		took_add(&a->metrics[route - routes].took, us);
		a->metrics[route - routes].failed += status >= 500;
	}
}

struct httpd_events api_dispatcher(struct api *a)
{
	return (struct httpd_events){.ctx = a,
		.begin = api_refuses_header,
		.request = on_request,
		.answered = on_answered};
}
