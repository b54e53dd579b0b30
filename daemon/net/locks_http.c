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
#include "daemon/net/locks_http.h"

#include "include/coordfs/util.h"
#include "include/coordfs/lease.h"
#include "daemon/net/http_json.h"

#define NOTICE_POLL_MS 50u

struct breaking {
	struct locks_port port;
	struct http_request *request; /* NULL: the client has disconnected */
	struct core_name name;        /* points to `bytes` */
	uint8_t bytes[CORE_NAME_MAX];
	uint64_t up_to; /* token of the newest holder that is meant; 0: all */
	uint32_t uid;
	struct core_author author;
	bool gave_notice;
	struct due poll;    /* during the notice */
	struct core_op *op; /* borrowed from the core; NULL: during the notice */
};

/* core_lock_fn */
static void on_broken(void *arg, enum status st, uint64_t token)
{
	struct breaking *b = arg;

	if (b->request != NULL) {
		b->port.answer(b->request, st == ST_DENIED && b->gave_notice ? ST_OK : st);
	}
	free(b);
}

static void on_gone(void *arg)
{
	struct breaking *b = arg;

	b->port.begin(b->port.ctx);
	b->request = NULL;
	if (b->op != NULL) {
		core_interrupt(b->port.core, b->op); /* continues in on_broken() */
	} else {
		due_clear(b->port.dues, &b->poll);
		free(b);
	}
}

/* Holders that have asked for notice get time to let go. A holder that has not done so
 * when that is over loses the lock all the same. */
static void on_poll(struct due *d)
{
	struct breaking *b = CONTAINER_OF(d, struct breaking, poll);
	struct core *core = b->port.core;
	struct core_lock_info info;
	struct core_health health;
	bool has_notice;
	CORE_ACT_AS(core, &b->author);

	b->port.begin(b->port.ctx);
	has_notice = core_lock_give_notice(core, b->name, b->up_to, b->uid) != 0;
	has_notice = core_lease_give_notice(core, b->name, b->up_to, b->uid) || has_notice;
	core_health(core, &health);
	if (has_notice && health.cut_off) {
		on_broken(b, ST_TIMEOUT, 0);
		return;
	}
	if (has_notice && !b->gave_notice) {
		b->gave_notice = true;
		if (b->up_to == 0 && core_lock_info(core, b->name, &info)) {
			b->up_to = info.token; /* spare the next holder */
		}
	}
	if (has_notice) {
		due_set(b->port.dues, d, NOTICE_POLL_MS, on_poll);
	} else {
		b->op = core_lock_break(core, b->name, b->up_to, b->uid, on_broken, b);
	}
}

void locks_http_break(const struct locks_port *port, struct http_request *r, struct core_name name,
	uint64_t up_to, uint32_t uid, const struct core_author *author)
{
	struct breaking *b = xmalloc(sizeof *b);

	*b = (struct breaking){
		.port = *port, .request = r, .up_to = up_to, .uid = uid, .author = *author};
	b->name = (struct core_name){memcpy(b->bytes, name.bytes, name.len), name.len};
	http_wait(r, on_gone, b);
	on_poll(&b->poll);
}

/* --- the node's port -------------------------------------------------------------------- */

static void answer_status(struct http_request *r, enum status st)
{
	if (st == ST_OK) {
		http_answer_json(r, 200, cJSON_CreateObject());
	} else if (st == ST_DENIED) {
		http_answer_error(r, 404, "ENOENT", "nobody holds this lock");
	} else if (st == ST_SHUTDOWN) {
		http_answer_error(r, 503, "ESHUTDOWN", "this node is stopping");
	} else if (st == ST_LOST || st == ST_STALE) {
		http_answer_error(r, 503, "EIO", "this node has just lost its session: ask again");
	} else {
		http_answer_error(r, 504, "ETIMEDOUT", "the cluster does not answer");
	}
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

void locks_http_request(struct node *n, struct dues *dues, void (*begin)(void *ctx), void *ctx,
	struct http_request *r)
{
	const struct locks_port port = {node_core(n), dues, begin, ctx, answer_status};
	const cJSON *body = http_post_object(r);
	const cJSON *token = cJSON_GetObjectItemCaseSensitive(body, "token");
	uint8_t bytes[CORE_NAME_MAX];
	struct core_name name = name_of(n, http_json_text(body, "name"), bytes);

	if (body == NULL) {
		return;
	}
	if (strcmp(http_json_text(body, "op"), "break") != 0) {
		http_answer_error(r, 400, "EINVAL", "'op' is not valid: give break");
	} else if (name.len == 0 || name.len > CORE_NAME_MAX) {
		http_answer_error(r, 400, "EINVAL", "'name' is not the name of a lock");
	} else if (token != NULL && http_json_digits(token) == 0) {
		http_answer_error(r, 400, "EINVAL", "'token' is not a string of digits");
	} else {
		const struct core_author author = http_author_by_secret(r);

		/* As uid 0: a client with the cluster's secret may release any lock. */
		locks_http_break(&port, r, name, http_json_digits(token), 0, &author);
	}
}
