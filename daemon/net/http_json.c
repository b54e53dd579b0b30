/*
 * http_json.c - see http_json.h.
 */
#include "daemon/net/http_json.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "include/coordfs/check.h"
#include "include/coordfs/ranges.h"
#include "core/json.h"

void http_answer_json(struct http_request *r, int status, cJSON *body)
{
	char *text = cJSON_PrintUnformatted(body);

	NEED_MEMORY(text != NULL);
	http_answer(r, status, "application/json", text, strlen(text));
	free(text);
	cJSON_Delete(body);
}

void http_answer_error(struct http_request *r, int status, const char *error, const char *message)
{
	cJSON *body = cJSON_CreateObject();

	(void)cJSON_AddStringToObject(body, "error", error);
	(void)cJSON_AddStringToObject(body, "message", message);
	http_answer_json(r, status, body);
}

static void release(void *root)
{
	cJSON_Delete(root);
}

const cJSON *http_post_object(struct http_request *r)
{
	size_t len;
	const char *body = http_body(r, &len);
	const char *wrong = "the body is not a JSON object";
	const char *end = body;
	cJSON *root = cJSON_ParseWithLengthOpts(body, len, &end, false);
	char text[JSON_ERROR_MAX];

	http_keep(r, root, release);
	if (strcmp(http_method(r), "POST") != 0) {
		http_answer_error(r, 405, "EINVAL", "this path takes POST");
	} else if (!cJSON_IsObject(root)) {
		http_answer_error(r, 400, "EINVAL",
			root == NULL ? json_error_at(text, wrong, body, end) : wrong);
	} else {
		return root;
	}
	return NULL;
}

const char *http_json_text(const cJSON *object, const char *name)
{
	const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));

	return text != NULL ? text : "";
}

uint64_t http_json_digits(const cJSON *item)
{
	const char *text = cJSON_GetStringValue(item);
	uint64_t value;

	return text != NULL && quantity_parse(&(struct quantity)RANGE_ID, text, &value, NULL)
		       ? value
		       : 0;
}

void http_explain(const char *node, int status, const char *body, char *err, size_t err_size)
{
	cJSON *json = cJSON_Parse(body);
	const char *why = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(json, "message"));

	if (why != NULL) {
		(void)snprintf(err, err_size, "%s refuses: %s", node, why);
	} else {
		(void)snprintf(err, err_size, "%s answers with HTTP status %d: is it a node?", node,
			status);
	}
	cJSON_Delete(json);
}

struct core_author http_author_by_secret(const struct http_request *r)
{
	struct core_author author = {.token = CORE_AUTHOR_SECRET};

	http_peer_addr(r, author.from, sizeof author.from);
	return author;
}
