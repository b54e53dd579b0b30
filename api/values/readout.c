/*
 * readout.c - the answer to a read of a value. All requests that have read the same bytes share one
 * answer, which is encoded once and lives until the last of them is sent.
 */
#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/cache.h"
#include "api/internal.h"

#define ENCODING_COST 8u /* of a byte, in the unit of pace.h; measured */

/* Without padding, as it is hashed. */
struct readout_key {
	struct core_data *data; /* one reference, so the bytes cannot change */
	uint64_t version;
	uint64_t offset;
	uint32_t state; /* enum core_cache_state */
	uint32_t base64;
	struct api_access access;
};

struct readout {
	struct readout_key key;
	struct api *api; /* borrowed */
	size_t refs;
	struct wire_buf text; /* empty until the first answer */
	UT_hash_handle hh;    /* api->readouts */
};

struct api_access api_access_of(const struct core_cache_attr *attr)
{
	struct api_access access = {""};

	(void)snprintf(access.text, sizeof access.text, "%04" PRIo32 ":%" PRIu32 ":%" PRIu32,
		attr->mode & CORE_MODE_MAX, attr->uid, attr->gid);
	return access;
}

struct readout *readout_get(struct api *a, uint64_t file, uint64_t version, struct core_data *data,
	uint64_t offset, struct api_access access, bool base64)
{
	const struct readout_key key = {
		data, version, offset, core_cache_state(a->o.core, file), base64, access};
	struct readout *o = TABLE_GET(a->readouts, key, key);

	if (o->refs++ == 0) {
		o->api = a;
		(void)core_data_ref(data); /* the key has the pointer */
	}
	return o;
}

void readout_unref(struct readout *o)
{
	if (o != NULL && --o->refs == 0) {
		core_data_unref(o->key.data);
		wire_buf_fini(&o->text);
		TABLE_DROP(o->api->readouts, o);
	}
}

static void encode(struct readout *o)
{
	static const char *const states[] = {"I", "S", "E", "M"};
	const size_t size = core_data_size(o->key.data);
	const size_t offset = o->key.offset != READOUT_WHOLE ? MIN(o->key.offset, size) : 0;
	const size_t room = MIN(size - offset, API_BODY_MIB << 20);
	CLEANUP(freep) char *bytes = xmalloc(room);
	const size_t len = core_data_read(o->key.data, offset, bytes, room);
	struct json j = api_begin();

	api_json_message(&j, "value", bytes, len, o->key.base64);
	json_string(&j, "state", states[o->key.state]);
	api_json_id(&j, "version", o->key.version);
	if (o->key.offset != READOUT_WHOLE) {
		json_u64(&j, "size", size);
	}
	if (o->key.access.text[0] != '\0') {
		json_string(&j, "access", o->key.access.text);
	}
	json_close(&j, '}');
	wire_buf_append(&j.text, "\n", 1);
	o->text = j.text;
}

static void on_sent(void *o)
{
	readout_unref(o);
}

uint64_t readout_answer(struct readout *o, struct http_request *r)
{
	uint64_t times = 1;

	if (o->text.len == 0) {
		encode(o);
		times += ENCODING_COST;
	}
	o->refs++;
	http_answer_shared(r, "application/json", o->text.data, o->text.len, on_sent, o);
	return times * o->text.len;
}
