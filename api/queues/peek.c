/*
 * peek.c - shows messages of a queue without taking them.
 *
 * The core lists some hundred messages at a time, and the answer grows with each of these pages.
 */
#include <stdio.h>
#include <xxhash.h>

#include "api/queues/queue_request.h"

#define BYTES_MAX (1u << 20) /* of the messages in one answer, unless a single one has more */

struct peek {
	struct queue_request base;
	struct core_listing listing; /* what is still wanted */
	size_t bytes;                /* of the messages in `json`, as the listing counts them */
	bool base64;
};

void api_json_listed(struct json *j, const struct core_message *m, bool base64)
{
	char hash[17];

	(void)snprintf(
		hash, sizeof hash, "%016llx", (unsigned long long)XXH3_64bits(m->data, m->len));
	api_json_message(j, "message", m->data, m->len, base64);
	api_json_id(j, "id", m->public_id);
	json_u64(j, "deliveries", m->deliveries);
	json_string(j, "hash", hash);
	if (m->bytes_lost) {
		json_bool(j, "bytes_lost", true);
	}
	if (m->due_unix_ms != 0) {
		json_seconds(j, "due", m->due_unix_ms);
	}
	if (m->key.len > 0) {
		json_bytes(j, "unique", m->key.data, m->key.len);
	}
	if (m->reason.len > 0) {
		json_bytes(j, "reason", m->reason.data, m->reason.len);
	}
	if (m->failed_unix_ms != 0) {
		json_seconds(j, "failed_at", m->failed_unix_ms);
	}
	if (m->output.len > 0) {
		json_bytes(j, "output", m->output.data, m->output.len);
	}
}

static void add(struct peek *p, const struct core_message *m)
{
	json_open(&p->base.json, NULL, '{');
	api_json_listed(&p->base.json, m, p->base64);
	json_close(&p->base.json, '}');
	p->bytes += m->len + 1;
	p->listing.count--;
}

/* A listing by due time goes on behind a public id, and any other at an id. */
static bool is_by_due(const struct peek *p)
{
	return p->listing.start == CORE_LIST_BY_DUE;
}

/* Returns whether the answer is complete. */
static bool fill(struct peek *p, const struct core_page *page)
{
	p->listing.start = is_by_due(p) ? CORE_LIST_BY_DUE : CORE_LIST_FROM_ID;
	for (const struct core_message *m = page->messages; m < page->messages + page->n; m++) {
		if (p->bytes > 0 && p->bytes + m->len >= BYTES_MAX) {
			p->listing.from = is_by_due(p) ? p->listing.from : m->id;
			return true;
		}
		add(p, m);
		p->listing.from = m->public_id;
	}
	p->listing.from = page->next_id - is_by_due(p);
	p->listing.bytes = BYTES_MAX - p->bytes;
	return !page->more;
}

/* core_look_fn */
static void on_look(void *arg, enum status st)
{
	struct peek *p = arg;
	struct queue_request *e = &p->base;

	if (st != ST_OK) {
		queue_request_refuse(e, st);
	} else if (fill(p, core_look_page(e->look))) {
		json_close(&e->json, ']');
		api_json_id(&e->json, "next", p->listing.from - !is_by_due(p));
		queue_request_answer(e, &e->json);
	} else {
		core_look_end(e->api->o.core, e->look);
		queue_request_look(e, &p->listing, on_look);
	}
}

static void begin_peek(struct queue_request *e, const struct core_queue_info *info)
{
	struct peek *p = CONTAINER_OF(e, struct peek, base);

	p->listing.queue = e->queue;
	e->json = api_begin();
	json_open(&e->json, "messages", '[');
	queue_request_look(e, &p->listing, on_look);
}

void api_queue_peek(struct api *a, struct http_request *r, const struct fields *f)
{
	struct peek p = {.base = {.api = a, .request = r, .rights = 04, .begin = begin_peek},
		.base64 = fields_value(f, "encoding")};

	p.listing = (struct core_listing){
		.start = fields_value(f, "delayed") ? CORE_LIST_BY_DUE : CORE_LIST_AFTER_PUBLIC_ID,
		.from = fields_value(f, "after"),
		.until = UINT64_MAX,
		.count = (size_t)fields_value(f, "count"),
		.bytes = BYTES_MAX};
	if (api_queue_name(r, f, &p.base.name)) {
		http_repeatable(r);
		queue_request_begin(&p.base, sizeof p);
	}
}
