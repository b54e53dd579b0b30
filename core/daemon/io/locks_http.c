/*
 * locks_http.c - see locks_http.h.
 *
 *   {"op":"break","name":"build"}                   -> 200 {}
 *   {"op":"break","name":"build","token":"5242880"} -> the same, for holders up to that token
 *
 * The name is written as in status/locks and status/events: as text, or if it is not valid UTF-8,
 * with one character below U+0100 for each byte. The token is a string, because a JSON number may
 * lose its last digits. Errors: {"error":"ENOENT","message":"…"} with a fitting status.
 */
#include "core/daemon/io/locks_http.h"

#include <errno.h>
#include <stdlib.h>

#include "coordfs/util.h"
#include "core/daemon/io/http_json.h"

static void answer_status(struct http_request *r, enum status st)
{
	switch (st) {
	case ST_OK:
		http_answer_json(r, 200, cJSON_CreateObject());
		break;
	case ST_DENIED:
		http_answer_error(r, 404, "ENOENT", "nobody holds it");
		break;
	case ST_TIMEOUT:
	case ST_NO_SPACE:
		http_answer_error(r, 504, "ETIMEDOUT", "the cluster does not answer");
		break;
	case ST_SHUTDOWN:
		http_answer_error(r, 503, "ESHUTDOWN", "this node is stopping");
		break;
	case ST_LOST:
	case ST_STALE:
		http_answer_error(r, 503, "EIO", "this node has just lost its session: ask again");
		break;
	case ST_WAITING:
	case ST_BUSY:
	case ST_CANCELLED:
	case ST_TOO_BIG:
	case ST_DEADLOCK:
	case ST_NOT_FOUND:
	case ST_EXISTS:
	case ST_FULL:
	case ST_NOT_EMPTY:
	case ST_IS_DIR:
	case ST_NOT_DIR:
	case ST_TOO_OLD:
	case ST_MAX_:
		UNREACHABLE();
	}
}

static void broken(void *arg, enum status st, uint64_t token)
{
	(void)token;
	answer_status(arg, st);
}

/* Decode one UTF-8 character below U+0100 into a byte; returns the position after it. */
static const char *take_byte(const char *at, uint8_t *ret_byte)
{
	unsigned char first = (unsigned char)at[0];

	if (first < 0x80) {
		*ret_byte = first;
		return at + 1;
	}
	if ((first & 0xfc) == 0xc0 && ((unsigned char)at[1] & 0xc0) == 0x80) {
		*ret_byte = (uint8_t)(first << 6 | ((unsigned char)at[1] & 0x3f));
		return at + 2;
	}
	return NULL; /* above U+00FF, or not UTF-8 */
}

/* Decode a name that was written byte by byte. Returns its length, or 0: not such a name. */
static size_t name_bytes(const char *text, uint8_t name[CORE_NAME_MAX])
{
	const char *at = text;
	size_t len = 0;

	while (at != NULL && *at != '\0') {
		if (len == CORE_NAME_MAX) {
			return 0;
		}
		at = take_byte(at, &name[len++]);
	}
	return at != NULL ? len : 0;
}

/* Choose between the text and the decoded bytes: whichever names a lock. The result is borrowed
 * from `text` or `bytes`. */
static struct core_name name_of(
	const struct node *n, const char *text, uint8_t bytes[CORE_NAME_MAX])
{
	size_t len = name_bytes(text, bytes);

	if (len > 0 && state_lock(node_state(n), text, strlen(text)) == NULL &&
		state_lock(node_state(n), bytes, len) != NULL) {
		return (struct core_name){.bytes = bytes, .len = len};
	}
	return (struct core_name){.bytes = text, .len = strlen(text)};
}

static bool token_of(const cJSON *item, uint64_t *ret_token)
{
	char *end;

	*ret_token = 0;
	if (item == NULL) {
		return true;
	}
	if (!cJSON_IsString(item) || item->valuestring[0] < '0' || item->valuestring[0] > '9') {
		return false;
	}
	errno = 0;
	*ret_token = strtoull(item->valuestring, &end, 10);
	return errno == 0 && *end == '\0' && *ret_token != 0;
}

static void on_json(struct node *n, struct http_request *r, const cJSON *root)
{
	const cJSON *op = cJSON_GetObjectItemCaseSensitive(root, "op");
	const cJSON *text = cJSON_GetObjectItemCaseSensitive(root, "name");
	uint8_t bytes[CORE_NAME_MAX];
	struct core_name name = name_of(n, cJSON_IsString(text) ? text->valuestring : "", bytes);
	uint64_t token;

	if (!cJSON_IsString(op) || strcmp(op->valuestring, "break") != 0) {
		http_answer_error(r, 400, "EINVAL", "'op' must be break");
	} else if (name.len == 0 || name.len > CORE_NAME_MAX) {
		http_answer_error(r, 400, "EINVAL", "'name' must be the name of a lock");
	} else if (!token_of(cJSON_GetObjectItemCaseSensitive(root, "token"), &token)) {
		http_answer_error(r, 400, "EINVAL", "'token' must be a text of digits");
	} else {
		/* As uid 0: a client with the cluster's secret may release any lock. */
		(void)core_lock_break(node_core(n), name, token, 0, broken, r);
	}
}

void locks_http_request(
	struct node *n, struct http_request *r, const char *method, const void *body, size_t len)
{
	cJSON *root = http_post_object(r, method, body, len);

	if (root != NULL) {
		on_json(n, r, root);
		cJSON_Delete(root);
	}
}
