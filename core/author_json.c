/*
 * author_json.c - see author_json.h.
 */
#include "core/author_json.h"

static void put_text(struct json *j, const char *field, const char *text)
{
	if (text[0] != '\0') {
		json_bytes(j, field, text, strlen(text));
	}
}

void author_json(struct json *j, const char *field, const struct core_author *a)
{
	json_open(j, field, '{');
	json_u64(j, "node", a->node);
	put_text(j, "host", a->host);
	if (a->has_uid) {
		json_u64(j, "uid", a->uid);
	}
	put_text(j, "token_name", a->token);
	put_text(j, "from", a->from);
	if (a->passed_on) {
		json_bool(j, "passed_on", true);
	}
	json_close(j, '}');
}
