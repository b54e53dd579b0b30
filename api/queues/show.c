/*
 * show.c - /queue/show and /queue/workers: where a message is, and who works on a queue.
 *
 * The state has the message, and only the owner of the queue knows whether it is in flight.
 */
#include "api/queues/queue_request.h"

static void json_worker(struct json *j, const char *name, const struct core_queue_worker *w)
{
	json_open(j, name, '{');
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
	if (w->pause_ms != 0) {
		json_seconds(j, "pause", w->pause_ms);
	}
	json_close(j, '}');
}

/* --- workers --------------------------------------------------------------------------- */

/* core_count_fn */
static void on_workers(void *arg, enum status st, const struct core_queue_counts *counts)
{
	struct queue_request *e = arg;
	struct json j;

	e->count = NULL;
	if (st != ST_OK) {
		queue_request_retry(e, st);
		return;
	}
	j = api_begin();
	json_u64(&j, "total", counts->in_flight + counts->consumers + counts->pausing);
	json_u64(&j, "running", counts->in_flight);
	json_bool(&j, "expected", counts->expected);
	json_open(&j, "workers", '[');
	for (size_t i = 0; i < counts->n_workers; i++) {
		json_worker(&j, NULL, &counts->workers[i]);
	}
	json_close(&j, ']');
	queue_request_answer(e, &j);
}

static void ask_owner(struct queue_request *e, const struct core_queue_info *info)
{
	e->count = core_queue_workers(e->api->o.core, info->queue, on_workers, e);
}

void api_queue_workers(struct api *a, struct http_request *r, const struct fields *f)
{
	struct queue_request e = {.api = a, .request = r, .begin = ask_owner};

	if (api_queue_name(r, f, &e.name)) {
		http_repeatable(r);
		queue_request_begin(&e, sizeof e);
	}
}

/* --- one message ----------------------------------------------------------------------- */

struct show {
	struct queue_request base;
	uint64_t id;
	bool base64;
};

/* `worker`: NULL if the message is not in flight. */
static void answer_message(struct show *s, const struct core_queue_worker *worker)
{
	const struct core_message *m = core_look_page(s->base.look)->messages;
	const char *resting = m->dead ? "dead" : m->due_unix_ms != 0 ? "delayed" : "waiting";
	struct json j = api_begin();

	json_string(&j, "state", worker != NULL ? "in_flight" : resting);
	api_json_listed(&j, m, s->base64);
	if (worker != NULL) {
		json_worker(&j, "worker", worker);
	}
	queue_request_answer(&s->base, &j);
}

/* core_count_fn */
static void on_worker(void *arg, enum status st, const struct core_queue_counts *counts)
{
	struct show *s = arg;
	size_t i = 0;

	s->base.count = NULL;
	if (st != ST_OK) {
		queue_request_retry(&s->base, st);
		return;
	}
	while (i < counts->n_workers && counts->workers[i].id != s->id) {
		i++;
	}
	answer_message(s, i < counts->n_workers ? &counts->workers[i] : NULL);
}

static void answer_gone(struct show *s, bool removed)
{
	struct json j = api_begin();

	json_string(&j, "state", "gone");
	api_json_id(&j, "id", s->id);
	if (removed) {
		json_bool(&j, "removed", true);
	}
	queue_request_answer(&s->base, &j);
}

/* core_look_fn */
static void on_ended(void *arg, enum status st)
{
	struct show *s = arg;
	const struct core_page *page = core_look_page(s->base.look);
	struct json j;

	if (st != ST_OK) {
		queue_request_refuse(&s->base, st);
	} else if (page->n_ended == 0 || page->ended->done_unix_ms == 0) {
		answer_gone(s, false);
	} else {
		j = api_begin();
		json_string(&j, "state", "done");
		api_json_ended(&j, page->ended, s->base64);
		api_json_excerpt(&j, page->ended);
		queue_request_answer(&s->base, &j);
	}
}

static void look_for_finished(struct show *s)
{
	struct queue_request *e = &s->base;
	const struct core_listing listing = {.queue = e->queue,
		.start = CORE_LIST_ENDED,
		.from = s->id,
		.until = s->id,
		.count = 1};

	core_look_end(e->api->o.core, e->look);
	queue_request_look(e, &listing, on_ended);
}

/* core_look_fn */
static void on_message(void *arg, enum status st)
{
	struct show *s = arg;
	struct queue_request *e = &s->base;
	const struct core_page *page = core_look_page(e->look);

	if (st != ST_OK || (page->n == 0 && page->more)) {
		queue_request_refuse(e, st != ST_OK ? st : ST_BYTES_LOST);
	} else if (page->n > 0 && page->messages->bytes_lost) {
		queue_request_refuse(e, ST_BYTES_LOST);
	} else if (page->n == 0 && page->removed > 0) {
		answer_gone(s, true);
	} else if (page->n == 0) {
		look_for_finished(s);
	} else if (page->messages->dead || page->messages->due_unix_ms != 0) {
		answer_message(s, NULL);
	} else {
		e->count = core_queue_worker_of(e->api->o.core, e->queue, s->id, on_worker, s);
	}
}

static void look_for_message(struct queue_request *e, const struct core_queue_info *info)
{
	struct show *s = CONTAINER_OF(e, struct show, base);
	const struct core_listing listing = {.queue = e->queue,
		.start = CORE_LIST_PUBLIC_IDS,
		.from = s->id,
		.until = s->id,
		.count = 1};

	queue_request_look(e, &listing, on_message);
}

void api_queue_show(struct api *a, struct http_request *r, const struct fields *f)
{
	struct show s = {.base = {.api = a, .request = r, .rights = 04, .begin = look_for_message}};

	if (api_queue_name(r, f, &s.base.name)) {
		s.id = fields_value(f, "id");
		s.base64 = fields_value(f, "encoding");
		http_repeatable(r);
		queue_request_begin(&s.base, sizeof s);
	}
}
