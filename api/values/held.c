/*
 * held.c - renews and ends the lease of an ephemeral value. The core keeps the lease, also through
 * a takeover; api_cache_hold() begins it.
 */
#include <microhttpd.h>
#include <xxhash.h>

#include "include/coordfs/cache/ephemeral.h"
#include "api/leases/leases.h"

/* Client ids are not secret, so the user, or the token's name, is part of the owner. */
struct core_maker held_maker(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *id = fields_get(f, api_has_lease(f) ? "lease_id" : "client_id");
	const struct core_name client = {id->text, id->len};
	const struct field *key = fields_get(f, "key");
	const struct core_token *token = api_token(a, r);
	const struct api_user user = api_user(a, r);
	const uint64_t caller = token != NULL ? XXH3_64bits(token->name, strlen(token->name))
					      : (uint64_t)user.uid << 1 | user.anonymous;
	const uint64_t seed = XXH3_64bits_withSeed(client.bytes, client.len, caller);
	struct core_maker maker = {
		.owner = XXH3_64bits_withSeed(key->text, key->len, seed) | CORE_MAKER_LEASED};
	struct http_peer peer;

	if (api_has_lease(f)) {
		maker.owner = CORE_MAKER_CLUSTER_LEASE;
	}
	maker.pid = http_peer(r, &peer) ? peer.pid : 0;
	memcpy(maker.name, client.bytes, MIN(client.len, sizeof maker.name - 1));
	return maker;
}

uint64_t held_lease_ms(struct api *a, struct http_request *r, const struct fields *f)
{
	const uint64_t bearer = api_user(a, r).bearer;

	return api_until_expiry(a, bearer, api_cap_ttl(a, bearer, fields_ttl_ms(f)));
}

static void renew_or_release(
	struct api *a, struct http_request *r, const struct fields *f, bool renews)
{
	const uint64_t owner = held_maker(a, r, f).owner;
	struct json j;

	if (api_has_lease(f)) {
		held_by_lease(a, r, f, !renews);
		return;
	}
	if (renews ? !core_ephemeral_renew(
			     a->o.core, owner, held_lease_ms(a, r, f), api_user(a, r).bearer)
		   : !core_ephemeral_end(a->o.core, owner)) {
		api_refuse(r, MHD_HTTP_CONFLICT, "not_held",
			"this client does not hold the value through this node: its lease may have "
			"expired, or the value was removed. Any node serves a 'lease_id'");
		return;
	}
	j = api_begin();
	if (renews) {
		json_seconds(&j, "ttl", held_lease_ms(a, r, f));
	} else {
		json_bool(&j, "released", true);
	}
	api_answer(r, &j);
}

void api_cache_renew(struct api *a, struct http_request *r, const struct fields *f)
{
	renew_or_release(a, r, f, true);
}

void api_cache_release(struct api *a, struct http_request *r, const struct fields *f)
{
	renew_or_release(a, r, f, false);
}
