/*
 * lock_request.c - reads and checks a request for a lock, be it of a client or of a lease.
 */
#include <microhttpd.h>
#include <stdio.h>

#include "api/leases/leases.h"
#include "api/locks/hold.h"
#include "common/utf8.h"

/* A client that reads numbers as doubles needs the string. */
void hold_json_token(struct json *j, uint64_t token)
{
	json_u64(j, "token", token);
	api_json_id(j, "token_string", token);
}

bool hold_read_max(struct http_request *r, const struct fields *f, struct acquire *want)
{
	want->max = (unsigned)fields_value(f, "max");
	if (want->max > 0 && want->shared) {
		return api_bad_field(r, "max", "'max' does not go with a shared lock");
	}
	if (want->max > 0 && want->lock.len + sizeof ".64" > CORE_NAME_MAX) {
		return api_bad_field(r, "lock_id", "'lock_id' is too long for a lock with 'max'");
	}
	return true;
}

bool hold_may(struct api *a, struct http_request *r, struct core_name lock, uint32_t rights)
{
	struct core_lock_info info;
	bool allowed = !core_lock_info(a->o.core, lock, &info) ||
		       !(info.permanent || (info.by_name && rights == 04));

	for (uint32_t right = 02; !allowed && right <= 04; right <<= 1) {
		allowed = (rights & right) != 0 &&
			  api_may(a, r, (struct api_owner){info.attr.uid, info.attr.gid},
				  info.attr.mode, right);
	}
	if (!allowed) {
		api_forbid(r, "the mode of this lock does not let you use it");
	}
	return allowed;
}

/* Read the beginning of "message", up to the end of a character. */
static struct core_name read_message(const struct fields *f)
{
	const struct field *given = fields_get(f, "message");
	size_t len = given != NULL ? MIN(given->len, CORE_LOCK_MESSAGE_MAX) : 0;

	while (len > 0 && !utf8_valid(given->text, len)) {
		len--;
	}
	return (struct core_name){len > 0 ? given->text : "", len};
}

bool hold_read_acquire(
	struct api *a, struct http_request *r, const struct fields *f, struct acquire *ret_want)
{
	if (!api_lock_name(r, f, &ret_want->lock)) {
		return false;
	}
	ret_want->client = api_has_lease(f) ? (struct core_name){0} : api_client_name(f);
	ret_want->message = read_message(f);
	ret_want->shared = fields_value(f, "type");
	ret_want->timeout_ms = api_timeout(r, f);
	ret_want->notice = fields_value(f, "notice");
	ret_want->ttl_ms = fields_value(f, "ttl");
	return hold_read_max(r, f, ret_want) && hold_may(a, r, ret_want->lock, HOLD_TO_LOCK);
}

struct core_name place_name(struct place *p, struct core_name lock, unsigned number)
{
	int len = snprintf(p->name, sizeof p->name, "%.*s.%u", (int)lock.len,
		(const char *)lock.bytes, number);

	return (struct core_name){.bytes = p->name, .len = (size_t)len};
}

bool places_may(struct api *a, struct http_request *r, const struct acquire *want)
{
	struct place p;

	for (unsigned i = 1; i <= want->max; i++) {
		if (!hold_may(a, r, place_name(&p, want->lock, i), HOLD_TO_LOCK)) {
			return false;
		}
	}
	return true;
}

void hold_refuse_too_many(struct http_request *r)
{
	api_refuse(r, MHD_HTTP_INSUFFICIENT_STORAGE, status_name(ST_NO_SPACE),
		"one client_id or lease_id may hold or wait for 65536 locks: release some, or take "
		"this lock with another id");
}
