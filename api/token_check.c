/*
 * token_check.c - keeps a server's copy of the cluster's HTTP tokens, and delays each request whose
 * token that copy cannot decide.
 *
 * The copy changes only together with a review (review.c), so no request outlives its token. A
 * server with a session has applied all revocations from before that session, and accepts a token
 * of the copy at once. Any other request waits for a check: a read index that begins after the
 * request has come. One check serves all requests that wait.
 *
 * If the check fails, the answer is 503, and never 401. But a token of the copy still gets the
 * reports, which an operator needs most when the cluster has no majority.
 */
#include <microhttpd.h>
#include <utlist.h>

#include "include/coordfs/catch_up.h"
#include "api/internal.h"
#include "api/leases/leases.h"

#define CHECK_EVERY_MS 100u  /* at most; arbitrary */
#define REPORT_WAIT_MS 2000u /* more than an election, and less than a scrape may take */

struct unchecked {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	uint64_t check;               /* the first one that began after the request */
	uint64_t since_ms;
	struct unchecked *prev, *next; /* checks->waiting */
};

void api_tokens_copy(struct api *a)
{
	api_leases_keep_replaced(a);
	credentials_copy_cluster(&a->credentials, a->o.core, a->checks.with_log);
	core_set_bearers(a->o.core, a->credentials.tokens, a->credentials.n_tokens);
	a->checks.version = core_tokens_version(a->o.core);
	a->checks.has_session = api_health(a).session;
}

static bool copy_is_old(const struct api *a)
{
	return !a->o.is_client && (a->checks.version != core_tokens_version(a->o.core) ||
					  a->checks.has_session != api_health(a).session);
}

static void forget(void *arg)
{
	struct unchecked *u = arg;

	DL_DELETE(u->api->checks.waiting, u);
	free(u);
}

static bool asks_for_report(const struct api *a, const struct http_request *r)
{
	const struct route *route = api_route(r);

	return route != NULL && route->role == ROLE_READ && strcmp(route->method, "GET") == 0 &&
	       api_role(a, r) != ROLE_NONE;
}

static bool has_failed(const struct api *a, const struct unchecked *u)
{
	return u->check <= a->checks.failed || api_health(a).cut_off;
}

static bool is_late(const struct api *a, const struct unchecked *u)
{
	return has_failed(a, u) || uv_now(a->dues.loop) >= u->since_ms + REPORT_WAIT_MS;
}

/* After a start without a majority, the state is that of the last snapshot, which may be months
 * old. */
static bool needs_log(const struct api *a)
{
	const struct token_checks *c = &a->checks;

	if (core_has_caught_up(a->o.core) || c->confirmed != 0) {
		return false;
	}
	return c->with_log || (c->waiting != NULL && is_late(a, c->waiting));
}

static void decide(struct api *a, struct unchecked *u)
{
	struct http_request *r = u->request;

	if (u->check <= a->checks.confirmed || !api_token_is_in_doubt(a, r) ||
		(is_late(a, u) && asks_for_report(a, r))) {
		forget(u);
		a->checks.checked = r;
		http_ask_again(r);
		a->checks.checked = NULL;
	} else if (has_failed(a, u)) {
		forget(u);
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_session",
			"this node cannot check your token, because the cluster does not answer: "
			"ask again, or ask another node");
	}
}

static void on_due(struct due *d);

/* core_queue_fn */
static void on_checked(void *arg, enum status st, uint64_t result)
{
	struct api *a = arg;

	a->checks.op = NULL;
	if (st == ST_OK) {
		a->checks.confirmed = a->checks.begun;
	} else {
		a->checks.failed = a->checks.begun;
	}
	due_set(&a->dues, &a->checks.due, 0, on_due);
}

static void on_due(struct due *d)
{
	struct api *a = CONTAINER_OF(d, struct api, checks.due);
	struct token_checks *c = &a->checks;
	const uint64_t now_ms = uv_now(a->dues.loop);
	struct unchecked *u, *next;

	a->o.begin(a->o.ctx);
	if (copy_is_old(a) || c->with_log != needs_log(a)) {
		c->with_log = needs_log(a);
		api_tokens_copy(a);
		api_review(a);
	}
	DL_FOREACH_SAFE (c->waiting, u, next) {
		decide(a, u);
	}
	if (c->waiting == NULL) {
		return;
	}
	if (c->op == NULL && now_ms >= c->begun_ms + CHECK_EVERY_MS) {
		c->begun++;
		c->begun_ms = now_ms;
		c->op = core_queue_catch_up(a->o.core, on_checked, a);
	}
	due_set(&a->dues, d, CHECK_EVERY_MS, on_due);
}

void api_await_check(struct api *a, struct http_request *r)
{
	struct unchecked *u;

	http_charge(r, &a->checks.share);
	if (http_is_crowded(r, false)) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
			"too many requests wait at this node for a check of their tokens: ask "
			"again");
		return;
	}
	u = xmalloc(sizeof *u);
	*u = (struct unchecked){a, r, a->checks.begun + 1, uv_now(a->dues.loop)};
	DL_APPEND(a->checks.waiting, u);
	http_repeatable(r);
	http_wait(r, forget, u);
	if (a->checks.due.fn == NULL) {
		due_set(&a->dues, &a->checks.due, 0, on_due);
	}
}

void api_checks_turn(struct api *a)
{
	if (copy_is_old(a)) {
		due_set(&a->dues, &a->checks.due, 0, on_due);
	}
}

void api_checks_close(struct api *a)
{
	due_clear(&a->dues, &a->checks.due);
	if (a->checks.op != NULL) {
		core_queue_forget(a->o.core, TAKE(a->checks.op));
	}
}
