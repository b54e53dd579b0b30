/*
 * review.c - ends the waits, streams and leases that a token of the HTTP API no longer allows.
 *
 * A review runs when the tokens of the file or of the cluster have changed, when a token expires,
 * and when this process has taken over the leases of its predecessor. It checks each request as if
 * it had just arrived.
 */
#include "include/coordfs/cluster_time.h"
#include "api/internal.h"
#include "api/leases/leases.h"

#define CLOCK_LOOK_MS 1000u /* the cluster's clock may be set while a token is about to expire */

static void on_due(struct due *d)
{
	struct api *a = CONTAINER_OF(d, struct api, review);
	uint64_t now_ms;

	a->o.begin(a->o.ctx);
	now_ms = core_time(a->o.core).unix_ms;
	if (now_ms >= a->review_unix_ms) {
		api_review(a);
	} else {
		due_set(&a->dues, d, MIN(a->review_unix_ms - now_ms, CLOCK_LOOK_MS), on_due);
	}
}

void api_review_at(struct api *a, uint64_t unix_ms)
{
	a->review_unix_ms = unix_ms;
	due_set(&a->dues, &a->review, 0, on_due);
}

static void note_expiry(const struct api *a, const struct core_token *t, uint64_t *next_ms)
{
	if (t->expires_unix_ms > core_time(a->o.core).unix_ms) {
		*next_ms = MIN(*next_ms, t->expires_unix_ms);
	}
}

void api_review(struct api *a)
{
	const struct core_token *t = NULL;
	uint64_t next_ms = UINT64_MAX;

	/* Requests first, so that the token does not get what its leases give back. */
	if (a->tcp != NULL) {
		httpd_review(a->tcp, api_refuses_now);
	}
	api_locks_review(a);
	api_leases_review(a);
	api_queues_review(a);
	api_commits_review(a);
	for (size_t i = 0; i < a->credentials.n_tokens; i++) {
		note_expiry(a, &a->credentials.tokens[i], &next_ms);
	}
	while ((t = core_token_after(a->o.core, t)) != NULL) {
		note_expiry(a, t, &next_ms); /* the successor of a client token may allow less */
	}
	if (next_ms != UINT64_MAX) {
		api_review_at(a, next_ms);
	}
}
