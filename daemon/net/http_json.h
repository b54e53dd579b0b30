/*
 * http_json.h - answers in JSON to requests on the node's port.
 */
#ifndef COORDFS_DAEMON_NET_HTTP_JSON_H
#define COORDFS_DAEMON_NET_HTTP_JSON_H

#include <cjson/cJSON.h>

#include "include/coordfs/author.h"
#include "api/httpd/httpd.h"

/* Takes `body`. */
void http_answer_json(struct http_request *r, int status, cJSON *body);
/* {"error":"EINVAL","message":"…"} */
void http_answer_error(struct http_request *r, int status, const char *error, const char *message);

/* Parses the body of a POST as an object, which the request owns. NULL: the request was refused and
 * is answered. */
const cJSON *http_post_object(struct http_request *r);
/* A member of an object; "" if it is missing, or no text. */
const char *http_json_text(const cJSON *object, const char *name);
/* The value of a text of digits; 0 if it is anything else. */
uint64_t http_json_digits(const cJSON *item);

/* For clients: explain in one sentence why `node` has refused a request. */
void http_explain(const char *node, int status, const char *body, char *err, size_t err_size);
/* The author of a request on the node's port. */
struct core_author http_author_by_secret(const struct http_request *r);

#endif
