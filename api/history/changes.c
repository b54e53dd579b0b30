/*
 * changes.c - lists the histories and their changes; sets, ends and erases a history.
 */
#include "api/history/history.h"

#include <microhttpd.h>

#include "core/author_json.h"

/* --- lists -------------------------------------------------------------------------------- */

static void add_setting(struct json *j, const struct history_setting *s)
{
	json_open(j, NULL, '{');
	history_json_name(j, "key", s->dir);
	json_u64(j, "owner", s->owner);
	json_seconds(j, "keep", s->keep_ms);
	history_json_moment(j, "since", s->since_us);
	json_u64(j, "bytes", s->bytes);
	json_u64(j, "max_bytes", s->max_bytes);
	json_u64(j, "entries", s->entries);
	json_u64(j, "max_entries", s->max_entries);
	json_close(j, '}');
}

static void add_change(struct json *j, const struct history_item *item)
{
	static const char *const words[HISTORY_CHANGES_] = {
		[HISTORY_CREATED] = "created",
		[HISTORY_WRITTEN] = "written",
		[HISTORY_ATTRIBUTES] = "attributes",
		[HISTORY_REMOVED] = "removed",
		[HISTORY_EXPIRED] = "expired",
		[HISTORY_MOVED_AWAY] = "moved_away",
		[HISTORY_MOVED_HERE] = "moved_here",
		[HISTORY_REPLACED] = "replaced",
	};

	json_open(j, NULL, '{');
	history_json_moment(j, "time", item->time_us);
	history_json_moment(j, "before", item->time_us - 1);
	history_json_name(j, "key", item->name);
	json_string(j, "change", words[item->change]);
	history_json_type(j, &item->stat);
	author_json(j, "author", &item->author);
	json_close(j, '}');
}

static bool answer_changes(const struct history_call *c, const struct history_answer *a)
{
	struct json j;

	if (a->status != ST_OK) {
		return false;
	}
	j = api_begin();
	json_open(&j, "histories", '[');
	for (size_t i = 0; i < a->n_settings; i++) {
		if (history_call_sees(c, a->settings[i].dir)) {
			add_setting(&j, &a->settings[i]);
		}
	}
	json_close(&j, ']');
	json_open(&j, "changes", '[');
	for (size_t i = 0; i < a->n_items; i++) {
		add_change(&j, &a->items[i]);
	}
	json_close(&j, ']');
	json_bool(&j, "more", a->before_serial != 0);
	if (a->before_serial != 0) {
		api_json_id(&j, "cursor", a->before_serial);
	}
	api_answer(c->request, &j);
	return true;
}

void api_history_changes(struct api *a, struct http_request *r, const struct fields *f)
{
	struct history_call c;

	if (history_call_init(&c, a, r, f, answer_changes)) {
		history_call_ask(&c, (struct history_question){HISTORY_ASK_CHANGES,
					     .before_serial = fields_value(f, "cursor")});
	}
}

/* --- changes of a history ----------------------------------------------------------------- */

static bool refuse_not_kept(const struct history_call *c, const struct history_answer *a)
{
	if (a->status == ST_NOT_FOUND) {
		api_refuse(c->request, MHD_HTTP_CONFLICT, "no_history",
			"no history is kept there: 'coordctl history' lists those that are");
	}
	return a->status == ST_NOT_FOUND;
}

static bool answer_set(const struct history_call *c, const struct history_answer *a)
{
	if (a->status == ST_OK) {
		api_answer_status(c->request, ST_OK);
	} else if (a->status == ST_NOT_FOUND || a->status == ST_NOT_DIR) {
		api_refuse(c->request, MHD_HTTP_NOT_FOUND, status_name(ST_NOT_FOUND),
			"there is no directory of that name at the top of cache/: make it first");
	} else if (a->status == ST_NO_SPACE) {
		api_refuse(c->request, MHD_HTTP_INSUFFICIENT_STORAGE, status_name(a->status),
			"the limits of all histories together would exceed 1 GiB, or those of "
			"your token's histories its quota, or a disk is full: give a lower "
			"'max_bytes'; or, as root, list the histories with "
			"'coordctl history', and shrink one with 'coordctl history --keep 30d "
			"--max-bytes 1M DIRECTORY'");
	} else {
		return false;
	}
	return true;
}

static bool answer_ended(const struct history_call *c, const struct history_answer *a)
{
	return refuse_not_kept(c, a) || answer_set(c, a);
}

/* All histories share their room, so not everybody may take much of it. */
static bool may_exceed_default(const struct history_call *c)
{
	const struct core_token *token = api_token(c->api, c->request);
	const struct rights *of_machine = core_rights(c->api->o.core);

	return c->user.privileged && (token == NULL || !rights_are_limited(&token->rights)) &&
	       (of_machine == NULL || !rights_are_limited(of_machine));
}

void api_history_set(struct api *a, struct http_request *r, const struct fields *f)
{
	struct history_setting to = {.keep_ms = fields_value(f, "keep"),
		.max_bytes = fields_value(f, "max_bytes"),
		.max_entries = fields_value(f, "max_entries")};
	struct history_call call, *c;

	if (!history_call_init(&call, a, r, f, to.keep_ms != 0 ? answer_set : answer_ended)) {
		return;
	}
	to.dir = history_dir_of(call.key);
	if (to.dir.len < call.key.len) {
		(void)api_bad_field(r, "key",
			"'key' has a slash: a history is set for a whole directory at the top of "
			"cache/, such as app");
		return;
	}
	if (to.max_bytes > HISTORY_BYTES_DEFAULT && !may_exceed_default(&call)) {
		(void)api_forbid(r, "only root and tokens without limits may give a history more "
				    "than 64 MiB: give a lower limit, or none");
		return;
	}
	c = history_call_wait(&call);
	c->op = core_history_set(a->o.core, &to, c->user, history_call_answered, c);
}

static bool answer_erased(const struct history_call *c, const struct history_answer *a)
{
	struct json j;

	if (a->status != ST_OK) {
		return refuse_not_kept(c, a);
	}
	j = api_begin();
	json_u64(&j, "erased", a->erased);
	api_answer(c->request, &j);
	return true;
}

/* core_history_fn. An erasure first fetches all values below the key, so the rights come before. */
static void erase_if_allowed(void *arg, const struct history_answer *a)
{
	struct history_call *c = arg;
	const struct core_author author = api_author(c->api, c->request);
	CORE_ACT_AS(c->api->o.core, &author);

	if (a->status != ST_OK) {
		history_call_answered(c, a);
		return;
	}
	c->op = core_history_erase(c->api->o.core, c->key, c->user, history_call_answered, c);
}

void api_history_forget(struct api *a, struct http_request *r, const struct fields *f)
{
	struct history_call call, *c;

	if (fields_get(f, "before") != NULL) { /* the caller wants to keep the later bytes */
		api_refuse_field(r, "unknown_field", "before",
			"there is no field 'before', so nothing was erased: this route erases all "
			"former bytes of the key");
	} else if (history_call_init(&call, a, r, f, answer_erased)) {
		c = history_call_wait(&call);
		c->op = core_history_ask(a->o.core,
			&(struct history_question){HISTORY_ASK_CHANGES, c->user, c->key},
			erase_if_allowed, c);
	}
}
