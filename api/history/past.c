/*
 * past.c - reads a value, and lists a directory, as they were at a moment. As in the mount, the
 * modes of that moment bind the history's owner.
 */
#include "api/history/history.h"

#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/cluster_time.h"
#include "include/coordfs/history/moment.h"
#include "common/base64.h"

static bool read_moment(const struct history_call *c, const struct fields *f, uint64_t *ret_us)
{
	const struct core_time now = core_time(c->api->o.core);
	struct quantity_error error;
	char message[sizeof error.text + 8];

	if (moment_parse(fields_get(f, "at")->text,
		    &(struct time_context){now.known ? now.unix_ms : 0}, ret_us, &error)) {
		return true;
	}
	(void)snprintf(message, sizeof message, "'at' %s", error.text);
	return api_bad_field(c->request, "at", message);
}

static bool may(const struct history_call *c, const struct history_stat *stat, uint32_t right)
{
	return api_may(
		c->api, c->request, (struct api_owner){stat->uid, stat->gid}, stat->mode, right);
}

/* Refuses the request if it returns false. `right`: to the key itself, as for api_may(). */
static bool modes_allow(
	const struct history_call *c, const struct history_answer *a, uint32_t right)
{
	bool allowed = a->status != ST_OK || c->key.len == 0 || may(c, &a->stat, right);

	for (size_t i = 0; i < a->n_way; i++) {
		allowed = allowed && may(c, &a->way[i], 01);
	}
	return allowed || api_forbid(c->request,
				  "the mode or the owner that the key or one of its directories "
				  "had at that moment does not let you do that");
}

static void add_attributes(struct json *j, const struct history_stat *stat)
{
	char mode[16];

	history_json_type(j, stat);
	(void)snprintf(mode, sizeof mode, "%04" PRIo32, stat->mode);
	json_string(j, "mode", mode);
	json_u64(j, "uid", stat->uid);
	json_u64(j, "gid", stat->gid);
}

static bool answer_value(const struct history_call *c, const struct history_answer *a)
{
	struct json j;

	if (!modes_allow(c, a, 04)) {
		return true;
	}
	if (a->status != ST_OK) {
		return false;
	}
	if (!c->in_pieces && a->len < a->stat.size) {
		api_refuse(c->request, MHD_HTTP_CONTENT_TOO_LARGE, "too_big",
			"the value had more than 2 MiB, which is the limit over HTTP: read it "
			"in pieces with 'offset', or through a mount");
		return true;
	}
	j = api_begin();
	api_json_message(&j, "value", a->data, a->len, c->base64);
	add_attributes(&j, &a->stat);
	api_answer(c->request, &j);
	return true;
}

void api_history_read(struct api *a, struct http_request *r, const struct fields *f)
{
	struct history_question q = {HISTORY_ASK_READ, .follow = true, .len = API_BODY_MIB << 20};
	struct history_call c;

	if (history_call_init(&c, a, r, f, answer_value) && read_moment(&c, f, &q.at_us)) {
		c.base64 = fields_value(f, "encoding");
		c.in_pieces = fields_has(f, "offset");
		q.offset = fields_value(f, "offset");
		history_call_ask(&c, q);
	}
}

/* The cursor is the last name that a page has passed, in base64. */
static bool answer_page(const struct history_call *c, const struct history_answer *a)
{
	const size_t last_len = MIN(a->after_name.len, CORE_NAME_MAX);
	char cursor[BASE64_LEN(CORE_NAME_MAX)];
	struct json j;

	if (!modes_allow(c, a, 05)) {
		return true;
	}
	if (a->status != ST_OK) {
		return false;
	}
	j = api_begin();
	json_open(&j, "entries", '[');
	for (const struct history_item *item = a->items; item < a->items + a->n_items; item++) {
		if (c->key.len == 0 && !history_call_sees(c, item->name)) {
			continue;
		}
		json_open(&j, NULL, '{');
		history_json_name(&j, "name", item->name);
		(c->key.len > 0 ? add_attributes : history_json_type)(&j, &item->stat);
		if (item->stat.erased) {
			json_bool(&j, "erased", true);
		}
		if (item->target.len > 0) {
			json_bytes(&j, "target", item->target.bytes, item->target.len);
		}
		json_close(&j, '}');
	}
	json_close(&j, ']');
	if (c->key.len > 0) {
		add_attributes(&j, &a->stat);
	}
	json_bool(&j, "more", last_len > 0);
	if (last_len > 0) {
		base64_encode(cursor, a->after_name.bytes, last_len);
		json_text(&j, "cursor", cursor, BASE64_LEN(last_len));
	}
	api_answer(c->request, &j);
	return true;
}

void api_history_list(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *cursor = fields_get(f, "cursor");
	CLEANUP(freep) char *last = xstrdup(cursor != NULL ? cursor->text : "");
	struct history_question q = {HISTORY_ASK_LIST, .follow = true, .after_name = {last}};
	struct history_call c;

	if (!history_call_init(&c, a, r, f, answer_page) || !read_moment(&c, f, &q.at_us)) {
		return;
	}
	if (!base64_decode(last, strlen(last), &q.after_name.len) ||
		q.after_name.len > CORE_NAME_MAX) {
		(void)api_bad_field(r, "cursor", "'cursor' is not valid: give that of an answer");
		return;
	}
	history_call_ask(&c, q);
}
