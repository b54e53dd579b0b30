/*
 * request.c - a request about histories: its key and its rights, its wait, and its refusals.
 */
#include "api/history/history.h"

#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/history/moment.h"
#include "common/utf8.h"

/* --- parts of answers --------------------------------------------------------------------- */

void history_json_moment(struct json *j, const char *field, uint64_t us)
{
	json_string(j, field, moment_print(us, 0).text);
}

void history_json_name(struct json *j, const char *field, struct core_name name)
{
	json_bytes(j, field, name.bytes, name.len);
	if (!utf8_valid(name.bytes, name.len)) {
		json_bool(j, "not_utf8", true);
	}
}

void history_json_type(struct json *j, const struct history_stat *stat)
{
	if (stat->type == HISTORY_DIRECTORY) {
		json_string(j, "type", "directory");
	} else {
		json_string(j, "type", stat->type == HISTORY_SYMLINK ? "link" : "value");
		json_u64(j, "size", stat->size);
	}
}

/* --- refusals ----------------------------------------------------------------------------- */

static void refuse_miss(struct http_request *r, const struct history_answer *a)
{
	static const struct {
		unsigned status;
		const char *error, *message;
	} misses[HISTORY_MISSES_] = {
		[HISTORY_ABSENT] = {404, "not_found", "there was no such key at that moment"},
		[HISTORY_NOT_KEPT] = {409, "no_history",
			"no history is kept there: begin one with 'coordctl history --keep 30d "
			"DIRECTORY'"},
		[HISTORY_TOO_EARLY] = {410, "too_early",
			"the history does not reach back to that moment"},
		[HISTORY_FUTURE] = {409, "future",
			"that moment is in the future, by the cluster's clock"},
		[HISTORY_CLOCK_SET_BACK] = {409, "clock_set_back",
			"the cluster's clock was set back, so that moment is ambiguous: use a time "
			"that 'coordctl history' lists"},
		[HISTORY_ERASED] = {410, "forgotten",
			"the bytes of that moment were erased by 'coordctl history --forget'"},
		[HISTORY_BAD_LINK] = {409, "symlink",
			"a symbolic link is absolute, leads out of the kept directory, or is part "
			"of "
			"a loop: use its target"},
	};
	char message[256];

	(void)snprintf(message, sizeof message, "%s%s%s", misses[a->miss].message,
		a->n_settings > 0 ? ": it is complete since " : "",
		a->n_settings > 0 ? moment_print(a->settings[0].since_us, 0).text : "");
	api_refuse(r, misses[a->miss].status, misses[a->miss].error, message);
}

static void refuse(struct http_request *r, const struct history_answer *a)
{
	if (a->status == ST_NOT_FOUND) {
		refuse_miss(r, a);
	} else if (a->status == ST_DENIED) {
		(void)api_forbid(r, "only root, and the user who owned the directory when its "
				    "history was set, may use that history");
	} else if (a->status == ST_IS_DIR) {
		api_refuse(r, MHD_HTTP_CONFLICT, status_name(a->status),
			"the key was a directory, not a value: list it with /history/list");
	} else if (a->status == ST_TOO_BIG) {
		api_refuse(r, MHD_HTTP_CONTENT_TOO_LARGE, status_name(a->status),
			"symbolic links make the key too long for a history");
	} else {
		api_refuse_status(r, a->status);
	}
}

/* --- the request -------------------------------------------------------------------------- */

bool history_call_sees(const struct history_call *c, struct core_name dir)
{
	const struct core_token *token = api_token(c->api, c->request);
	struct access need;

	return token == NULL || rights_allow(&token->rights, history_access(dir, &need));
}

bool history_call_init(struct history_call *ret_call, struct api *a, struct http_request *r,
	const struct fields *f, history_answer_fn *answer)
{
	const struct api_user user = api_user(a, r);
	const char *key = "";
	struct access need;
	size_t len = 0;

	if (user.anonymous) {
		return api_is_operator(a, r); /* which says how to get a token */
	}
	if (fields_get(f, "key") != NULL && !api_key(r, f, &key, &len)) {
		return false;
	}
	*ret_call = (struct history_call){.api = a,
		.request = r,
		.key = {key, len},
		.user = {user.uid, api_is_privileged(user), user.bearer},
		.answer = answer};
	(void)history_access(ret_call->key, &need);
	return len == 0 || api_rules_allow(a, r, need.verb, need.folder,
				   (struct core_name){need.name, need.len});
}

static void on_client_gone(void *arg)
{
	struct history_call *c = arg;

	c->api->o.begin(c->api->o.ctx);
	core_history_cancel(c->api->o.core, c->op); /* a change may still take effect */
	free(c);
}

struct history_call *history_call_wait(const struct history_call *call)
{
	struct history_call *c = xmemdup(call, sizeof *call);

	http_wait(c->request, on_client_gone, c);
	return c;
}

void history_call_answered(void *arg, const struct history_answer *answer)
{
	struct history_call *c = arg;

	if (!c->answer(c, answer)) {
		refuse(c->request, answer);
	}
	free(c);
}

void history_call_ask(const struct history_call *call, struct history_question q)
{
	struct history_call *c = history_call_wait(call);

	q.user = c->user;
	q.path = c->key;
	http_repeatable(c->request);
	c->op = core_history_ask(c->api->o.core, &q, history_call_answered, c);
}
