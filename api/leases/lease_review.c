/*
 * lease_review.c - ends the leases of HTTP tokens that have ended, and gives back what a
 * token no longer allows.
 *
 * Each node has its own token file, so a token that this node lacks may be valid at others. A node
 * therefore checks only the leases of tokens that its file has had since the start, and those whose
 * last request in the log came through this node. A token may also allow more at other nodes, so
 * its leases are checked only at the start, and when the tokens of its name have changed here.
 */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "include/coordfs/receipt.h"
#include "include/coordfs/ephemeral.h"
#include "api/leases/leases.h"

#define RETRY_MS 1000u /* arbitrary */

struct seen_token {
	uint64_t id;
	uint64_t digest;   /* digest_of_name() at the last review */
	bool reviewed;     /* a review with this digest has found nothing more to do */
	UT_hash_handle hh; /* api->seen_tokens */
};

/* Digest the roles and rules of the valid tokens that have this name. */
static uint64_t digest_of_name(const struct api *a, const char *name)
{
	char text[RIGHTS_TEXT_BYTES];
	uint64_t digest = 0;

	for (size_t i = 0; i < a->credentials.n_tokens; i++) {
		const struct core_token *t = &a->credentials.tokens[i];

		if (strcmp(t->name, name) != 0 || core_token_of_bearer(a->o.core, t->id) == NULL) {
			continue;
		}
		digest = XXH64(&t->id, sizeof t->id, digest + a->credentials.roles[i]);
		for (size_t k = 0; k < t->rights.n_rules; k++) {
			digest = XXH64(text, access_text(&t->rights.rules[k], text), digest);
		}
	}
	return digest;
}

static bool is_unchanged(const struct api *a, uint64_t bearer)
{
	const struct seen_token *seen = TABLE_FIND(a->seen_tokens, bearer);

	return seen != NULL && seen->reviewed && core_token_of_bearer(a->o.core, bearer) != NULL;
}

static bool may_not_take(void *api, uint64_t bearer, struct core_name queue)
{
	return !is_unchanged(api, bearer) &&
	       !api_lease_is_allowed(api, bearer, VERB_TAKE, FOLDER_QUEUES, queue);
}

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

	if (l->bearer == 0 || is_unchanged(a, l->bearer) ||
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
	core_leased_messages_review(a->o.core, may_not_take, a);
	core_ephemeral_review(a->o.core);
	return v.found;
}

static void on_due(struct due *d)
{
	struct api *a = CONTAINER_OF(d, struct api, lease_review);

	a->o.begin(a->o.ctx);
	if (review(a)) {
		due_set(&a->dues, d, RETRY_MS, on_due);
		return;
	}
	for (struct seen_token *seen = a->seen_tokens; seen != NULL; seen = seen->hh.next) {
		seen->reviewed = true;
	}
}

void api_leases_review(struct api *a)
{
	for (size_t i = 0; i < a->credentials.n_tokens; i++) {
		struct seen_token *seen =
			TABLE_GET(a->seen_tokens, id, a->credentials.tokens[i].id);
		const uint64_t digest = digest_of_name(a, a->credentials.tokens[i].name);

		seen->reviewed = seen->reviewed && seen->digest == digest;
		seen->digest = digest;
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
