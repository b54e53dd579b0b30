/*
 * jobs.c - manages the messages of a queue: waits until there are none, removes and requeues
 * single ones, and lists the workers.
 *
 * Each request first waits until this node knows what all nodes knew when the request came. So it
 * finds a queue that was just made, and a message that was just pushed.
 */
#include <microhttpd.h>

#include "core/daemon/api/internal.h"

#define POLL_MS 25u /* how often a wait looks at the counts in memory; arbitrary */

struct errand {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	struct core_name name;        /* borrowed from the request */
	void (*begin)(struct errand *e, const struct core_queue_info *info);
	uint64_t queue;
	struct core_queue_op *op; /* borrowed from the core, like the next; or NULL */
	struct core_count *count;
	/* A wait. */
	uint64_t end_ms; /* uv_now() */
	struct due poll;
	/* A removal or requeue. */
	struct core_move move;
	uint64_t *ids; /* owned: those of `move` */
	uint64_t moved;
	uint64_t dropped; /* of these */
};

static void errand_free(struct errand *e)
{
	due_clear(&e->api->dues, &e->poll);
	free(e->ids);
	free(e);
}

static void refuse(struct errand *e, enum status st)
{
	if (st == ST_NOT_FOUND) {
		api_refuse(e->request, MHD_HTTP_NOT_FOUND, "not_found",
			"there is no queue of that name");
	} else {
		api_refuse_status(e->request, st);
	}
	errand_free(e);
}

static void answer(struct errand *e, struct json *j)
{
	api_answer(e->request, j);
	errand_free(e);
}

/* A change may still take effect. */
static void on_client_gone(void *arg)
{
	struct errand *e = arg;

	e->api->o.begin(e->api->o.ctx);
	if (e->op != NULL) {
		core_queue_forget(e->api->o.core, e->op);
	}
	if (e->count != NULL) {
		core_queue_count_forget(e->api->o.core, e->count);
	}
	errand_free(e);
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct errand *e = arg;
	struct core_queue_info info;

	e->op = NULL;
	if (st != ST_OK || !core_queue_find(e->api->o.core, e->name, &info)) {
		refuse(e, st != ST_OK ? st : ST_NOT_FOUND);
		return;
	}
	e->queue = info.queue;
	e->begin(e, &info);
}

static void errand_begin(const struct errand *wanted)
{
	struct errand *e = xmemdup(wanted, sizeof *wanted);

	http_wait(e->request, on_client_gone, e);
	e->op = core_queue_catch_up(e->api->o.core, on_caught_up, e);
}

/* --- wait ------------------------------------------------------------------------------ */

static void on_poll(struct due *d);

static void look(struct errand *e, const struct core_queue_info *info)
{
	const bool empty = info->depth + info->delayed == 0;
	struct json j;

	if (!empty && uv_now(e->api->dues.loop) < e->end_ms) {
		due_set(&e->api->dues, &e->poll, POLL_MS, on_poll);
		return;
	}
	j = api_begin();
	json_bool(&j, "empty", empty);
	json_u64(&j, "left", info->depth + info->delayed);
	json_u64(&j, "died", info->died);
	answer(e, &j);
}

static void on_poll(struct due *d)
{
	struct errand *e = CONTAINER_OF(d, struct errand, poll);
	struct core_queue_info info;

	if (core_queue_info(e->api->o.core, e->queue, &info)) {
		look(e, &info);
	} else {
		refuse(e, ST_NOT_FOUND);
	}
}

void api_queue_wait(struct api *a, struct http_request *r)
{
	struct errand e = {.api = a, .request = r, .begin = look};
	struct fields f;

	if (api_fields(a, r, &f) && api_queue_name(r, &f, &e.name)) {
		e.end_ms = uv_now(a->dues.loop) + api_timeout(r, &f);
		http_repeatable(r);
		errand_begin(&e);
	}
}

/* --- remove, requeue ------------------------------------------------------------------- */

/* core_queue_fn */
static void on_moved(void *arg, enum status st, uint64_t count)
{
	struct errand *e = arg;
	struct json j;

	e->op = NULL;
	if (st != ST_OK && st != ST_FULL) {
		refuse(e, st);
		return;
	}
	e->moved += count % CORE_MOVE_DROPPED;
	e->dropped += count / CORE_MOVE_DROPPED;
	if (e->move.n == 0 && count > 0) { /* all dead letters, or all lost messages */
		e->op = core_queue_move(e->api->o.core, &e->move, on_moved, e);
		return;
	}
	j = api_begin();
	json_u64(&j, "count", e->moved);
	if (e->dropped > 0) {
		json_u64(&j, "dropped", e->dropped);
	}
	if (st == ST_FULL) {
		json_bool(&j, "full", true);
	}
	answer(e, &j);
}

static void move(struct errand *e, const struct core_queue_info *info)
{
	if (!api_queue_may(e->api, e->request, info, 02)) {
		errand_free(e);
		return;
	}
	e->move.queue = e->queue;
	e->move.ids = e->ids;
	/* A worker may be failing what was just requeued. */
	e->move.up_to = core_queue_last_dead(e->api->o.core, e->queue);
	e->op = core_queue_move(e->api->o.core, &e->move, on_moved, e);
}

static void begin_move(struct api *a, struct http_request *r, bool requeue)
{
	struct errand e = {.api = a, .request = r, .begin = move, .move.requeue = requeue};
	struct fields f;

	if (!api_fields(a, r, &f) || !api_queue_name(r, &f, &e.name)) {
		return;
	}
	if (requeue && api_queue_is_dead(e.name)) {
		api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_field",
			"'queue_name' must be the queue that the dead letters go back to, without "
			"@dead");
	} else if ((requeue && f.n == 1) || api_message_ids(r, &f, &e.ids, &e.move.n)) {
		/* All dead letters only without any other field, which may be meant as an id. */
		errand_begin(&e);
	}
}

void api_queue_remove(struct api *a, struct http_request *r)
{
	begin_move(a, r, false);
}

void api_queue_requeue(struct api *a, struct http_request *r)
{
	begin_move(a, r, true);
}

void api_queue_skip(struct api *a, struct http_request *r)
{
	struct errand e = {.api = a, .request = r, .begin = move, .move.skip = true};
	struct fields f;

	if (api_fields(a, r, &f) && api_queue_name(r, &f, &e.name)) {
		errand_begin(&e);
	}
}

/* --- workers --------------------------------------------------------------------------- */

static void json_worker(struct json *j, const struct core_queue_worker *w)
{
	json_open(j, NULL, '{');
	json_u64(j, "node", w->node);
	if (w->worker.name[0] != '\0') {
		json_bytes(j, "command", w->worker.name, strlen(w->worker.name));
		json_u64(j, "pid", w->worker.pid);
	}
	if (w->worker.host[0] != '\0') {
		json_bytes(j, "host", w->worker.host, strlen(w->worker.host));
	}
	if (w->worker.pod[0] != '\0') {
		json_bytes(j, "pod", w->worker.pod, strlen(w->worker.pod));
	}
	if (w->id != 0) {
		api_json_id(j, "id", w->id);
	}
	json_seconds(j, "age", w->age_ms);
	json_close(j, '}');
}

/* core_count_fn */
static void on_workers(void *arg, enum status st, const struct core_queue_counts *counts)
{
	struct errand *e = arg;
	struct json j;

	if (st != ST_OK) {
		refuse(e, st);
		return;
	}
	j = api_begin();
	json_u64(&j, "total", counts->in_flight + counts->consumers);
	json_open(&j, "workers", '[');
	for (size_t i = 0; i < counts->n_workers; i++) {
		json_worker(&j, &counts->workers[i]);
	}
	json_close(&j, ']');
	answer(e, &j);
}

static void ask_owner(struct errand *e, const struct core_queue_info *info)
{
	e->count = core_queue_workers(e->api->o.core, info->queue, on_workers, e);
}

void api_queue_workers(struct api *a, struct http_request *r)
{
	struct errand e = {.api = a, .request = r, .begin = ask_owner};
	struct fields f;

	if (api_fields(a, r, &f) && api_queue_name(r, &f, &e.name)) {
		http_repeatable(r);
		errand_begin(&e);
	}
}
