/*
 * lease_request.c - what all requests with a "lease_id" share, /lease/status and /lease/end.
 */
#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/lease_report.h"
#include "api/leases/leases.h"

bool api_has_lease(const struct fields *f)
{
	return fields_has(f, "lease_id");
}

void api_lease_owner(
	const struct api *a, const struct http_request *r, char ret_owner[CORE_LEASE_OWNER_MAX + 1])
{
	const struct core_token *token = api_token(a, r);
	const struct api_user user = api_user(a, r);

	if (token != NULL) {
		(void)snprintf(ret_owner, CORE_LEASE_OWNER_MAX + 1, "token:%s", token->name);
	} else if (user.anonymous) {
		(void)snprintf(ret_owner, CORE_LEASE_OWNER_MAX + 1, "anonymous");
	} else {
		(void)snprintf(ret_owner, CORE_LEASE_OWNER_MAX + 1, "uid:%" PRIu32, user.uid);
	}
}

void api_lease_ref(struct api *a, struct http_request *r, const struct fields *f,
	struct core_lease_ref *ret_ref)
{
	const struct core_token *token = api_token(a, r);
	const struct api_user user = api_user(a, r);
	const struct field *id = fields_get(f, "lease_id");
	const uint64_t ttl_ms = fields_has(f, "ttl") ? fields_value(f, "ttl") : 0;

	ASSERT(ttl_ms <= CLUSTER_LEASE_TTL_MAX_MS); /* by the ranges in routes.def */
	*ret_ref = (struct core_lease_ref){.bearer = user.bearer, .ttl_ms = (uint32_t)ttl_ms};
	memcpy(ret_ref->id, id->text, id->len);
	api_lease_owner(a, r, ret_ref->owner);
	if (token != NULL) {
		ret_ref->max_ttl_ms = (uint32_t)token->rights.max_ttl_ms;
	}
}

void api_refuse_lease(struct http_request *r, enum status st)
{
	if (st == ST_NOT_FOUND) {
		api_refuse(r, MHD_HTTP_CONFLICT, "not_held",
			"you have no lease with this lease_id: it has ended, or was made by "
			"another "
			"user or token");
	} else if (st == ST_TOO_OLD) {
		api_refuse(r, MHD_HTTP_CONFLICT, status_name(st),
			"a node or a client of the cluster runs a release without 'lease_id': "
			"upgrade all machines, or use 'client_id'");
	} else {
		api_refuse_status(r, st);
	}
}

void api_json_cluster_lease(
	const struct api *a, struct json *j, const struct core_lease *l, uint64_t max_ms)
{
	json_seconds(j, "ttl", l->ttl_ms);
	json_seconds(j, "lease", api_until_expiry(a, l->bearer, MIN(l->sure_ms, max_ms)));
}

static void on_client_gone(void *arg)
{
	struct lease_request *q = arg;

	q->api->o.begin(q->api->o.ctx);
	core_lease_forget(q->api->o.core, q->op);
	free(q);
}

struct lease_request *lease_request_new(struct api *a, struct http_request *r)
{
	struct lease_request *q = xmalloc(sizeof *q);

	*q = (struct lease_request){.api = a, .request = r};
	http_wait(r, on_client_gone, q);
	return q;
}

/* --- /lease/status --------------------------------------------------------------------- */

void api_lease_status(struct api *a, struct http_request *r, const struct fields *f)
{
	char *text = core_report_leases(a->o.core);

	http_answer_shared(r, "application/json", text, strlen(text), free, text);
}

/* --- /lease/end ------------------------------------------------------------------------ */

struct ending {
	struct lease_request q; /* first, as on_client_gone() frees it */
	struct core_lease_ref ref;
	bool has_serial;
	uint64_t serial;
};

/* core_lease_fn */
static void on_ended(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct lease_request *q = arg;

	if (st == ST_OK) {
		api_answer_status(q->request, st);
	} else {
		api_refuse_lease(q->request, st);
	}
	free(q);
}

/* core_lease_fn. The command names the serial: it may come to the log after a 503, when the id is
 * that of a new lease. */
static void on_found(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct ending *e = arg;

	if (st == ST_OK && (!e->has_serial || e->serial == l->serial)) {
		e->q.op = core_lease_end(e->q.api->o.core, &e->ref, l->serial, on_ended, &e->q);
	} else {
		on_ended(&e->q, st == ST_OK ? ST_NOT_FOUND : st, NULL, NULL);
	}
}

void api_lease_end(struct api *a, struct http_request *r, const struct fields *f)
{
	struct ending want = {.q = {.api = a, .request = r},
		.has_serial = fields_has(f, "if_serial"),
		.serial = fields_value(f, "if_serial")};
	struct ending *e = xmemdup(&want, sizeof want);

	api_lease_ref(a, r, f, &e->ref);
	http_wait(r, on_client_gone, &e->q);
	e->q.op = core_lease_renew(a->o.core, &e->ref, false, on_found, e);
}
