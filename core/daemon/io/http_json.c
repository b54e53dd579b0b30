/*
 * http_json.c - see http_json.h.
 */
#include "core/daemon/io/http_json.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "coordfs/check.h"
#include "core/json.h"

void http_answer_json(struct http_request *r, int status, cJSON *body)
{
	char *text = cJSON_PrintUnformatted(body);

	ASSERT(text != NULL);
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

cJSON *http_post_object(struct http_request *r, const char *method, const void *body, size_t len)
{
	const char *wrong = "the body must be a JSON object";
	char text[JSON_ERROR_MAX];
	const char *end = body;
	cJSON *root;

	if (strcmp(method, "POST") != 0) {
		http_answer_error(r, 405, "EINVAL", "this path takes POST");
		return NULL;
	}
	root = cJSON_ParseWithLengthOpts(body, len, &end, false);
	if (!cJSON_IsObject(root)) {
		http_answer_error(r, 400, "EINVAL",
			root == NULL ? json_error_at(text, wrong, body, end) : wrong);
		cJSON_Delete(root);
		return NULL;
	}
	return root;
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
