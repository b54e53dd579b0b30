/*
 * ended.c - /queue/results and /queue/finished: the fates and results of the jobs of one push, in
 * their order; and the jobs that were done last.
 */
#include "api/queues/queue_request.h"

void api_json_ended(struct json *j, const struct core_ended_job *job, bool base64)
{
	static const char *const fates[] = {[CORE_FATE_DONE] = "done",
		[CORE_FATE_DEAD] = "dead",
		[CORE_FATE_REMOVED] = "removed",
		[CORE_FATE_UNKNOWN] = "unknown"};
	static const char *const lacks[] = {[CORE_RESULT_NONE] = "none",
		[CORE_RESULT_NO_ROOM] = "no_room",
		[CORE_RESULT_EXPIRED] = "expired",
		[CORE_RESULT_NOT_KEPT] = "not_kept"};

	api_json_id(j, "id", job->public_id);
	json_string(j, "fate", fates[job->fate]);
	if (job->reason.len > 0) {
		json_bytes(j, "reason", job->reason.data, job->reason.len);
	}
	if (job->fate == CORE_FATE_DONE && lacks[job->result.state] != NULL) {
		json_string(j, "no_result", lacks[job->result.state]);
	} else if (job->fate == CORE_FATE_DONE && job->result.bytes.data != NULL) {
		api_json_message(
			j, "result", job->result.bytes.data, job->result.bytes.len, base64);
	}
	if (job->result.state == CORE_RESULT_CUT) {
		json_bool(j, "result_cut", true);
	}
	if (job->done_unix_ms != 0) {
		json_bytes(j, "host", job->host.data, job->host.len);
		json_u64(j, "node", job->node);
		json_seconds(j, "duration", job->duration_ms);
		json_seconds(j, "finished_at", job->done_unix_ms);
	}
}

void api_json_excerpt(struct json *j, const struct core_ended_job *job)
{
	json_bytes(j, "excerpt", job->excerpt.data, job->excerpt.len);
	if (job->excerpt_cut) {
		json_bool(j, "excerpt_cut", true);
	}
}

/* --- the jobs of a push ---------------------------------------------------------------- */

struct results {
	struct queue_request base;
	struct core_listing listing;
	uint64_t end_ms; /* uv_now() */
	bool base64;
};

static void answer_results(struct results *r, const struct core_page *page)
{
	struct json j = api_begin();

	api_json_id(&j, "serial", r->base.queue);
	api_json_id(&j, "next_id", page->next_id);
	json_u64(&j, "left", r->listing.until + 1 - page->next_id);
	json_open(&j, "jobs", '[');
	for (size_t i = 0; i < page->n_ended; i++) {
		json_open(&j, NULL, '{');
		api_json_ended(&j, &page->ended[i], r->base64);
		json_close(&j, '}');
	}
	json_close(&j, ']');
	queue_request_answer(&r->base, &j);
}

static void on_due(struct due *d);

/* core_look_fn */
static void on_results(void *arg, enum status st)
{
	struct results *r = arg;
	struct queue_request *e = &r->base;
	struct core_queue_info info;

	if (st != ST_OK || !core_queue_info(e->api->o.core, e->queue, &info)) {
		queue_request_refuse(e, st != ST_OK ? st : ST_NOT_FOUND);
	} else if (core_look_page(e->look)->n_ended > 0 || queue_request_is_renamed(e) ||
		   uv_now(e->api->dues.loop) >= r->end_ms) {
		answer_results(r, core_look_page(e->look));
	} else {
		core_look_end(e->api->o.core, TAKE(e->look));
		due_set(&e->api->dues, &e->due, queue_request_rest_ms(e, r->end_ms), on_due);
	}
}

static void look_for_results(struct results *r)
{
	if (!r->base.api->o.is_client) { /* a client that asks for nothing hears of changes late */
		queue_request_watch(&r->base);
	}
	queue_request_look(&r->base, &r->listing, on_results);
}

static void on_due(struct due *d)
{
	struct results *r = CONTAINER_OF(d, struct results, base.due);

	r->base.api->o.begin(r->base.api->o.ctx);
	look_for_results(r);
}

static void begin_results(struct queue_request *e, const struct core_queue_info *info)
{
	struct results *r = CONTAINER_OF(e, struct results, base);
	const struct api_owner owner = {info->attr.uid, info->attr.gid};

	if (api_may(e->api, e->request, owner, info->attr.mode, 02) ||
		api_queue_may(e->api, e->request, info, 04)) {
		r->listing.queue = e->queue;
		look_for_results(r);
	} else {
		queue_request_free(e);
	}
}

void api_queue_results(struct api *a, struct http_request *r, const struct fields *f)
{
	struct results want = {.base = {.api = a, .request = r, .begin = begin_results},
		.listing = {.start = CORE_LIST_ENDED, .count = SIZE_MAX, .no_data = true},
		.end_ms = uv_now(a->dues.loop) + api_timeout(r, f),
		.base64 = fields_value(f, "encoding")};

	if (api_queue_name(r, f, &want.base.name) &&
		api_ids_of_push(r, f, &want.listing.from, &want.listing.until)) {
		http_repeatable(r);
		queue_request_begin(&want.base, sizeof want);
	}
}

/* --- the jobs that were done last ------------------------------------------------------ */

struct finished {
	struct queue_request base;
	size_t count;
};

/* core_look_fn */
static void on_finished(void *arg, enum status st)
{
	struct queue_request *e = arg;
	const struct core_page *page = core_look_page(e->look);
	struct json j;

	if (st != ST_OK) {
		queue_request_refuse(e, st);
		return;
	}
	j = api_begin();
	json_open(&j, "jobs", '[');
	for (size_t i = 0; i < page->n_ended; i++) {
		struct core_ended_job job = page->ended[i];

		job.result.bytes.data = NULL; /* this listing has none */
		json_open(&j, NULL, '{');
		api_json_ended(&j, &job, false);
		api_json_excerpt(&j, &job);
		json_close(&j, '}');
	}
	json_close(&j, ']');
	queue_request_answer(e, &j);
}

static void begin_finished(struct queue_request *e, const struct core_queue_info *info)
{
	const struct core_listing listing = {.queue = e->queue,
		.start = CORE_LIST_LAST_DONE,
		.count = CONTAINER_OF(e, struct finished, base)->count};

	queue_request_look(e, &listing, on_finished);
}

void api_queue_finished(struct api *a, struct http_request *r, const struct fields *f)
{
	struct finished want = {
		.base = {.api = a, .request = r, .rights = 04, .begin = begin_finished},
		.count = (size_t)fields_value(f, "count")};

	if (api_queue_name(r, f, &want.base.name)) {
		http_repeatable(r);
		queue_request_begin(&want.base, sizeof want);
	}
}
