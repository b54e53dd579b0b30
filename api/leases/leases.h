/*
 * leases.h - requests that name a lease of the cluster by "lease_id".
 */
#ifndef COORDFS_API_LEASES_LEASES_H
#define COORDFS_API_LEASES_LEASES_H

#include "include/coordfs/lease.h"
#include "api/internal.h"

/* --- lease_request.c ------------------------------------------------------------------- */

bool api_has_lease(const struct fields *f);
/* The owner of the caller's leases. */
void api_lease_owner(const struct api *a, const struct http_request *r,
	char ret_owner[CORE_LEASE_OWNER_MAX + 1]);
/* The lease that the request's caller and "lease_id" stand for, with the "ttl" if the route has one
 * and the request gives it. */
void api_lease_ref(struct api *a, struct http_request *r, const struct fields *f,
	struct core_lease_ref *ret_ref);
/* Refuse a request because an operation on its lease ended with `st`. */
void api_refuse_lease(struct http_request *r, enum status st);
/* Write "ttl", and "lease", which is at most `max_ms`. */
void api_json_cluster_lease(
	const struct api *a, struct json *j, const struct core_lease *l, uint64_t max_ms);

/* A request that waits for an operation on its lease. The callback of the operation frees it. */
struct lease_request {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_lease_op *op;     /* borrowed from the core */
};

/* If the client disconnects, the operation is forgotten. */
struct lease_request *lease_request_new(struct api *a, struct http_request *r);

api_handler api_lease_end;
api_handler api_lease_status;

/* --- lease_locks.c: the routes of locks, for a request with "lease_id" ------------------ */

api_handler api_lease_acquire;
api_handler api_lease_renew;
api_handler api_lease_release;
api_handler api_lease_write;

/* --- values/lease_values.c ------------------------------------------------------------- */

/* /cache/renew or /cache/release, for a request with "lease_id". */
void held_by_lease(struct api *a, struct http_request *r, const struct fields *f, bool releases);

/* --- lease_review.c -------------------------------------------------------------------- */

/* Take over credentials that are being replaced, for the next review. */
void api_leases_keep_former(struct api *a, struct credentials former);
/* Before the tokens of the cluster change: note the tokens of files that they have replaced, whose
 * leases may lose their owner. */
void api_leases_keep_replaced(struct api *a);
/* End the leases of removed tokens, and give back what a token no longer allows. */
void api_leases_review(struct api *a);
void api_leases_close(struct api *a);

#endif
