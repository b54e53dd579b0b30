/*
 * restore.c - /queue/restore: adds a part of a queue that coordctl has read from a backup.
 *
 * A part chooses the owner of a new queue, and names any bytes in Redis, so it takes an operator.
 */
#include <microhttpd.h>

#include "include/coordfs/backup.h"
#include "api/internal.h"

struct restoring {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_restore *restore; /* borrowed from the core */
};

static void add_differences(struct json *j, uint32_t mask)
{
	json_open(j, "other_settings", '[');
	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		if ((mask & queue_settings[i].bit) != 0) {
			json_string(j, NULL, queue_settings[i].name);
		}
	}
	json_close(j, ']');
	json_bool(j, "other_rights",
		(mask & (CORE_QUEUE_SET_UID | CORE_QUEUE_SET_GID | CORE_QUEUE_SET_MODE)) != 0);
}

static void answer_restored(struct http_request *r, const struct core_restored *result)
{
	struct json j = api_begin();

	json_bool(&j, "repeated", result->repeated);
	json_u64(&j, "added", result->added);
	json_u64(&j, "key_taken", result->key_taken);
	json_open(&j, "lost", '[');
	for (size_t i = 0; i < result->n_lost; i++) {
		api_json_id(&j, NULL, result->lost[i]);
	}
	json_close(&j, ']');
	add_differences(&j, result->differs);
	api_answer(r, &j);
}

/* core_restore_fn */
static void on_restored(void *arg, enum status st, const struct core_restored *result)
{
	CLEANUP(freep) struct restoring *e = arg;

	if (st == ST_OK) {
		answer_restored(e->request, result);
	} else if (st == ST_NOT_FOUND) {
		api_refuse(e->request, MHD_HTTP_NOT_FOUND, "not_found",
			"there is no queue of that name");
	} else {
		api_refuse_status(e->request, st);
	}
}

static void on_client_gone(void *arg)
{
	CLEANUP(freep) struct restoring *e = arg;

	e->api->o.begin(e->api->o.ctx);
	core_restore_forget(e->restore);
}

void api_queue_restore(struct api *a, struct http_request *r, const struct fields *f)
{
	struct restoring *e;
	struct core_name name;
	struct core_bytes part;

	if (!api_queue_name(r, f, &name) || !api_is_operator(a, r) ||
		!api_bytes(r, f, "part", true, &part)) {
		return;
	}
	if (api_queue_is_dead(name)) {
		api_bad_field(r, "queue_name",
			"'queue_name' ends with @dead: name the queue that has the dead letters");
		return;
	}
	e = xcalloc(1, sizeof *e);
	e->api = a;
	e->request = r;
	e->restore = core_queue_restore(a->o.core, name, part, on_restored, e);
	if (e->restore == NULL) {
		api_bad_field(r, "part", "'part' is not valid: use 'coordctl queue restore'");
		free(e);
		return;
	}
	http_wait(r, on_client_gone, e);
}
