/*
 * lease_review.c - ends the leases of HTTP tokens that have ended, and releases the locks that a
 * token no longer allows.
 *
 * Each node has its own token file, so a token that this node lacks may be valid at others. A node
 * therefore checks only the leases of tokens that its file has had since the start, and those whose
 * last request in the log came through this node.
 */
#include "include/coordfs/ephemeral.h"
#include "api/leases/leases.h"

#define RETRY_MS 1000u /* arbitrary */

struct seen_token {
	uint64_t id;
	UT_hash_handle hh; /* api->seen_tokens */
};

/* A review is repeated until it finds nothing to do, so the result does not matter. */
static void on_done(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
}

struct review {
	struct api *api;
	const struct core_lease *lease;
	bool found;
};

static void review_lock(void *arg, const struct core_lease_lock *lock)
{
	struct review *v = arg;
	struct api *a = v->api;

	if (!api_lease_is_allowed(a, v->lease->bearer, lock->shared ? VERB_SHARE : VERB_LOCK,
		    FOLDER_LOCKS, lock->name)) {
		v->found = true;
		(void)core_lease_unlock(a->o.core, &(struct core_lease_ref){0},
			&(struct core_lease_release){.name = lock->name,
				.token = lock->token,
				.serial = v->lease->serial},
			on_done, NULL);
	}
}

static void review_lease(void *arg, const struct core_lease *l)
{
	struct review *v = arg;
	struct api *a = v->api;

	if (l->bearer == 0 ||
		(TABLE_FIND(a->seen_tokens, l->bearer) == NULL && l->node != api_health(a).node)) {
		return;
	}
	if (credentials_role(&a->credentials, core_token_of_bearer(a->o.core, l->bearer)) <
		ROLE_WORK) {
		v->found = true;
		(void)core_lease_end(a->o.core, &(struct core_lease_ref){.bearer = l->bearer},
			l->serial, on_done, NULL);
	} else {
		v->lease = l;
		core_lease_locks(a->o.core, l->serial, review_lock, v);
	}
}

/* Returns true if the review has to be repeated. */
static bool review(struct api *a)
{
	struct review v = {.api = a};

	if (!api_health(a).session || api_health(a).cut_off) {
		return true; /* the node's memory may be old */
	}
	core_leases_each(a->o.core, review_lease, &v);
	core_ephemeral_review(a->o.core);
	return v.found;
}

static void on_due(struct due *d)
{
	struct api *a = CONTAINER_OF(d, struct api, lease_review);

	a->o.begin(a->o.ctx);
	if (review(a)) {
		due_set(&a->dues, d, RETRY_MS, on_due);
	}
}

void api_leases_review(struct api *a)
{
	for (size_t i = 0; i < a->credentials.n_tokens; i++) {
		(void)TABLE_GET(a->seen_tokens, id, a->credentials.tokens[i].id);
	}
	(void)review(a);
	/* Once more in any case: requests of the token may be on their way into the log. */
	due_set(&a->dues, &a->lease_review, RETRY_MS, on_due);
}

void api_leases_close(struct api *a)
{
	due_clear(&a->dues, &a->lease_review);
	TABLE_FREE(a->seen_tokens);
}
