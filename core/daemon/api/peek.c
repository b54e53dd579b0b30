/*
 * peek.c - shows messages of a queue without taking them.
 *
 * Messages whose bytes are in the store are fetched first, and the answer then goes on with them.
 */
#include <microhttpd.h>

#include "core/daemon/api/internal.h"

#define COUNT_DEFAULT 100u
#define COUNT_MAX 10000u
#define BYTES_MAX (1u << 20) /* of the messages in one answer, unless a single one has more */

struct peek {
	struct api *api;              /* borrowed */
	struct http_request *request; /* borrowed */
	uint64_t queue;
	uint64_t after; /* id of the last message that is in `json` or is passed over */
	uint64_t left;  /* how many more messages are wanted */
	size_t bytes;   /* of the messages in `json` */
	bool base64;
	struct core_look *look; /* owned; NULL: nothing was fetched yet */
	struct json json;       /* the answer, whose list of messages is open */
};

static void peek_free(struct peek *p)
{
	if (p->look != NULL) {
		core_look_end(p->api->o.core, p->look);
	}
	wire_buf_fini(&p->json.text);
	free(p);
}

static void add(struct peek *p, const struct core_message *m, const void *bytes)
{
	json_open(&p->json, NULL, '{');
	api_json_message(&p->json, "message", bytes, m->len, p->base64);
	api_json_id(&p->json, "id", m->id);
	json_u64(&p->json, "deliveries", m->deliveries);
	json_close(&p->json, '}');
	p->bytes += m->len;
	p->left--;
}

/* false: the next message must be fetched first. */
static bool fill(struct peek *p)
{
	struct core_message m;

	while (p->left > 0 && core_queue_peek(p->api->o.core, p->queue, p->after, &m)) {
		const void *bytes = m.data;

		if (m.away && (p->look == NULL || !core_look_bytes(p->look, m.id, &bytes))) {
			return false;
		}
		if (p->bytes > 0 && p->bytes + m.len > BYTES_MAX) {
			break;
		}
		if (!m.away || bytes != NULL) { /* otherwise the store has lost it */
			add(p, &m, bytes);
		}
		p->after = m.id;
	}
	return true;
}

static void peek_run(struct peek *p);

/* core_look_fn */
static void on_look(void *arg, enum status st)
{
	struct peek *p = arg;

	if (st == ST_OK) {
		peek_run(p);
	} else {
		api_refuse_status(p->request, st);
		peek_free(p);
	}
}

static void peek_run(struct peek *p)
{
	struct core *core = p->api->o.core;

	if (fill(p)) {
		json_close(&p->json, ']');
		api_answer(p->request, &p->json); /* frees the text */
		peek_free(p);
		return;
	}
	if (p->look != NULL) {
		core_look_end(core, p->look);
	}
	p->look = core_queue_look(core, p->queue, p->after + 1, BYTES_MAX, on_look, p);
}

static void on_client_gone(void *arg)
{
	peek_free(arg);
}

/* Refuses the request if it returns false. */
static bool read_place(
	struct http_request *r, const struct fields *f, uint64_t *ret_after, uint64_t *ret_count)
{
	const struct field *after = fields_get(f, "after");
	const struct field *count = fields_get(f, "count");

	*ret_after = 0;
	*ret_count = COUNT_DEFAULT;
	if ((after == NULL || field_u64(after, ret_after)) &&
		(count == NULL || (field_u64(count, ret_count) && *ret_count <= COUNT_MAX))) {
		return true;
	}
	api_refuse(r, MHD_HTTP_BAD_REQUEST, "bad_field",
		"'after' must be the id of a message, and 'count' a number up to 10000");
	return false;
}

void api_queue_peek(struct api *a, struct http_request *r)
{
	struct core_queue_info info;
	struct core_name name;
	struct fields f;
	struct peek *p;
	uint64_t after, count;
	bool base64;

	if (!api_fields(r, "queue_name after count encoding", &f) ||
		!api_queue_name(r, &f, &name) || !api_encoding(r, &f, &base64) ||
		!read_place(r, &f, &after, &count)) {
		return;
	}
	if (!core_queue_find(a->o.core, name, &info)) {
		api_refuse_status(r, ST_NOT_FOUND);
		return;
	}
	if (!api_queue_may(a, r, &info, 04)) {
		return;
	}
	p = xcalloc(1, sizeof *p);
	p->api = a;
	p->request = r;
	p->queue = info.queue;
	p->after = after;
	p->left = count;
	p->base64 = base64;
	p->json = api_begin();
	json_open(&p->json, "messages", '[');
	http_wait(r, on_client_gone, p);
	peek_run(p);
}
