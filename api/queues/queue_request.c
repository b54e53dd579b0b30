/*
 * queue_request.c - catches up, finds the queue of a request, and ends what the request has under
 * way.
 */
#include "api/queues/queue_request.h"

#include <microhttpd.h>

#define PAUSE_MS 25u /* from a change of the queue to the next look; arbitrary */

/* A change may still take effect. */
void queue_request_free(struct queue_request *e)
{
	struct core *core = e->api->o.core;

	due_clear(&e->api->dues, &e->due);
	core_watch_end(&e->watch);
	pace_cancel(&e->api->handlers, &e->reading);
	wire_buf_fini(&e->json.text);
	if (e->op != NULL) {
		core_queue_forget(core, e->op);
	}
	if (e->count != NULL) {
		core_queue_count_forget(core, e->count);
	}
	if (e->look != NULL) {
		core_look_end(core, e->look);
	}
	if (e->purge != NULL) {
		core_purge_forget(e->purge);
	}
	free(e);
}

void queue_request_refuse(struct queue_request *e, enum status st)
{
	if (st == ST_NOT_FOUND) {
		api_refuse(e->request, MHD_HTTP_NOT_FOUND, "not_found",
			"there is no queue of that name");
	} else {
		api_refuse_status(e->request, st);
	}
	queue_request_free(e);
}

void queue_request_answer(struct queue_request *e, struct json *j)
{
	api_answer(e->request, j);
	queue_request_free(e);
}

static void on_client_gone(void *arg)
{
	struct queue_request *e = arg;

	e->api->o.begin(e->api->o.ctx);
	queue_request_free(e);
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct queue_request *e = arg;
	struct core_queue_info info;

	e->op = NULL;
	if (st != ST_OK || !core_queue_find(e->api->o.core, e->name, &info)) {
		queue_request_refuse(e, st != ST_OK ? st : ST_NOT_FOUND);
	} else if (!api_queue_may(e->api, e->request, &info, e->rights)) {
		queue_request_free(e);
	} else {
		CORE_ACT_AS(e->api->o.core, &e->author);

		e->queue = info.queue;
		e->begin(e, &info);
	}
}

void queue_request_begin(const struct queue_request *wanted, size_t size)
{
	struct queue_request *e = xmemdup(wanted, size);

	e->author = api_author(e->api, e->request);
	e->began_ms = uv_now(e->api->dues.loop);
	http_wait(e->request, on_client_gone, e);
	e->op = core_queue_catch_up(e->api->o.core, on_caught_up, e);
}

static void read_page(void *arg)
{
	struct queue_request *e = arg;

	e->looked(e, e->look_status);
}

/* core_look_fn */
static void on_look(void *arg, enum status st)
{
	struct queue_request *e = arg;

	e->look_status = st;
	e->reading = (struct pace_job){.fn = read_page, .arg = e};
	pace_run(&e->api->handlers, &e->reading, http_charged(e->request));
}

void queue_request_look(
	struct queue_request *e, const struct core_listing *listing, core_look_fn *done)
{
	e->looked = done;
	e->look = core_queue_look(e->api->o.core, listing, on_look, e);
}

void queue_request_retry(struct queue_request *e, enum status st)
{
	if (st != ST_TIMEOUT || uv_now(e->api->dues.loop) >= e->began_ms + e->api->o.timeo_ms) {
		queue_request_refuse(e, st);
		return;
	}
	if (e->look != NULL) {
		core_look_end(e->api->o.core, TAKE(e->look));
	}
	e->op = core_queue_catch_up(e->api->o.core, on_caught_up, e);
}

/* --- requests that wait for a change --------------------------------------------------- */

static void on_queue_changed(void *arg)
{
	struct queue_request *e = arg;

	if (e->due.fn != NULL) { /* else a look is under way */
		due_set(&e->api->dues, &e->due, MIN(PAUSE_MS, api_left_ms(e->api, &e->due)),
			e->due.fn);
	}
}

void queue_request_watch(struct queue_request *e)
{
	e->watch.fn = on_queue_changed;
	e->watch.arg = e;
	core_queue_watch(e->api->o.core, e->queue, &e->watch);
}

uint64_t queue_request_rest_ms(const struct queue_request *e, uint64_t end_ms)
{
	return e->watch.list != NULL ? end_ms - MIN(end_ms, uv_now(e->api->dues.loop)) : PAUSE_MS;
}

bool queue_request_is_renamed(const struct queue_request *e)
{
	struct core_queue_info info;

	return !core_queue_find(e->api->o.core, e->name, &info) || info.queue != e->queue;
}
