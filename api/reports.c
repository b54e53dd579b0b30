/*
 * reports.c - answers with the reports of the core, the metrics and the probes.
 */
#include <microhttpd.h>

#include "include/coordfs/problem.h"
#include "api/internal.h"
#include "core/reports/metrics.h"

void api_report(struct api *a, struct http_request *r, enum core_report which)
{
	char *text = core_report(a->o.core, which);

	http_answer_shared(r, "application/json", text, strlen(text), free, text);
}

void api_get_report(struct api *a, struct http_request *r, const struct fields *f)
{
	api_report(a, r, api_route(r)->report);
}

void api_get_store(struct api *a, struct http_request *r, const struct fields *f)
{
	char *text = a->o.store_report(a->o.ctx);

	http_answer_shared(r, "application/json", text, strlen(text), free, text);
}

/* Reports whether this node can serve requests that need the cluster. */
void api_get_health(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct core_health health = api_health(a);
	const enum core_problem obstacle = core_obstacle(a->o.core);
	const char *hang = core_problem_detail(a->o.core, PROBLEM_REQUESTS_HANG);
	struct json j;

	if (a->stop_ms != 0) {
		api_refuse_status(r, ST_SHUTDOWN);
		return;
	}
	if (obstacle == PROBLEM_NO_SERVER || obstacle == PROBLEM_NO_MAJORITY) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_leader",
			"no leader is known: 'coordctl status' says why");
		return;
	}
	if (obstacle == PROBLEM_REQUESTS_HANG) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "timeout",
			"requests hang on this node: ask another node, and see 'coordctl status'");
		return;
	}
	if (obstacle == PROBLEM_NOT_STORING) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "timeout",
			"no majority of the voters stores changes: see 'coordctl status'");
		return;
	}
	if (obstacle == PROBLEM_NO_SESSION) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_session",
			"this node has no session, so it cannot grant locks or messages: ask "
			"again, or ask another node");
		return;
	}
	j = api_begin();
	json_bool(&j, "ok", true);
	json_u64(&j, "node", health.node);
	json_u64(&j, "leader", health.leader);
	json_bool(&j, "low_space", health.low_space);
	if (hang != NULL) {
		json_string(&j, "requests_hang", hang);
	}
	if (health.store_fault != NULL) {
		json_string(&j, "store_fault", health.store_fault);
	}
	api_answer(r, &j);
}

void api_get_live(struct api *a, struct http_request *r, const struct fields *f)
{
	api_answer_flag(r, "ok", true);
}

/* A request for /readyz that waits for its proof. */
struct probe {
	struct api *api;                /* borrowed */
	struct http_request *request;   /* borrowed */
	struct core_ready_check *check; /* borrowed from the core */
};

static void answer_ready(struct http_request *r, const char *why_not)
{
	if (why_not != NULL) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "not_ready", why_not);
	} else {
		api_answer_flag(r, "ok", true);
	}
}

/* core_ready_fn */
static void on_checked(void *probe, const char *why_not)
{
	struct probe *p = probe;

	http_wait(p->request, NULL, NULL);
	answer_ready(p->request, why_not);
	free(p);
}

static void on_client_gone(void *probe)
{
	struct probe *p = probe;

	core_ready_forget(p->api->o.core, p->check);
	free(p);
}

void api_get_ready(struct api *a, struct http_request *r, const struct fields *f)
{
	struct probe *p;

	if (!core_ready_needs_proof(a->o.core)) {
		answer_ready(r, core_why_unready(a->o.core));
		return;
	}
	p = xcalloc(1, sizeof *p);
	*p = (struct probe){a, r, core_ready_check(a->o.core, on_checked, p)};
	http_repeatable(r);
	http_wait(r, on_client_gone, p);
}

/* The metrics of status/metrics, and the durations of requests, with the time spent waiting. */
void api_get_metrics(struct api *a, struct http_request *r, const struct fields *f)
{
	struct metrics_path paths[ROUTES_MAX];
	CLEANUP(freep) char *text = NULL;

	for (size_t i = 0; i < n_routes; i++) {
		paths[i] = (struct metrics_path){
			routes[i].path, &a->metrics[i].took, a->metrics[i].failed};
	}
	text = metrics_text(a->o.core, paths, n_routes);
	http_answer(r, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", text, strlen(text));
}
