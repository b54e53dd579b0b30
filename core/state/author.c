/*
 * author.c - see author.h.
 */
#include "core/state/internal.h"

#include <stdio.h>

#include "core/state/author.h"

_Static_assert(CORE_HOST_MAX == STATE_HOST_MAX, "an author has room for any host");

/* `from` may be NULL, as in a message that was not unpacked. */
static void copy_text(char *to, size_t size, const char *from)
{
	const size_t len = from != NULL ? strnlen(from, size - 1) : 0;

	memset(to, 0, size);
	if (len > 0) {
		memcpy(to, from, len);
	}
}

struct core_author author_vouched(const struct state *s, uint64_t sender, const char *client_token,
	const Wire__Author *claimed)
{
	const struct member *m = member_find(s, sender);
	const bool is_believed = m != NULL && !m->client;
	struct core_author a = author_from_wire(claimed);
	const bool is_foreign = a.node != 0 && a.node != sender;

	if (is_foreign && is_believed) {
		return a;
	}
	if (is_foreign || a.passed_on) {
		a = (struct core_author){.passed_on = true};
	}
	a.node = sender;
	copy_text(a.host, sizeof a.host, m != NULL ? m->host : "");
	if (!is_believed) {
		copy_text(a.token, sizeof a.token, client_token);
		copy_text(a.from, sizeof a.from, "");
	}
	return a;
}

struct core_author state_author(const struct state *s)
{
	const Wire__Command *cmd = s->command;
	const struct session *of = cmd != NULL ? session_find(s, cmd->session) : NULL;

	return of != NULL ? author_vouched(s, of->node, cmd->client_token, cmd->author)
			  : (struct core_author){0};
}

bool command_has_author(const Wire__Command *cmd)
{
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_LOCK_BREAK:
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
	case WIRE__COMMAND__OP_QUEUE_MOVE:
	case WIRE__COMMAND__OP_VALUE_CREATE:
	case WIRE__COMMAND__OP_VALUE_REMOVE:
	case WIRE__COMMAND__OP_VALUE_RENAME:
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
	case WIRE__COMMAND__OP_VALUE_LINK:
	case WIRE__COMMAND__OP_VALUE_COMMIT:
	case WIRE__COMMAND__OP_HISTORY_SET:
	case WIRE__COMMAND__OP_HISTORY_ERASE:
		return true; /* also from a release that names no author */
	case WIRE__COMMAND__OP_VALUE_WRITE:
		return cmd->value_write->end;
	default:
		return cmd->author != NULL;
	}
}

Wire__Author *author_to_wire(const struct core_author *from, Wire__Author *ret_wire)
{
	wire__author__init(ret_wire);
	ret_wire->node = from->node;
	ret_wire->has_uid = from->has_uid;
	ret_wire->uid = from->uid;
	ret_wire->passed_on = from->passed_on;
	/* Packing only reads them. */
	ret_wire->host = (char *)(uintptr_t)from->host;
	ret_wire->token = (char *)(uintptr_t)from->token;
	ret_wire->from = (char *)(uintptr_t)from->from;
	return ret_wire;
}

struct core_author author_from_wire(const Wire__Author *w)
{
	struct core_author a = {0};

	if (w != NULL) {
		a.node = w->node;
		a.has_uid = w->has_uid;
		a.uid = w->uid;
		a.passed_on = w->passed_on;
		copy_text(a.host, sizeof a.host, w->host);
		copy_text(a.token, sizeof a.token, w->token);
		copy_text(a.from, sizeof a.from, w->from);
	}
	return a;
}

bool author_equal(const struct core_author *a, const struct core_author *b)
{
	return a->node == b->node && a->has_uid == b->has_uid && a->uid == b->uid &&
	       a->passed_on == b->passed_on && strcmp(a->host, b->host) == 0 &&
	       strcmp(a->token, b->token) == 0 && strcmp(a->from, b->from) == 0;
}

struct author_text author_text(const struct core_author *a)
{
	char host[TRACE_NAME_BYTES(CORE_HOST_MAX)], token[TRACE_NAME_BYTES(CORE_TOKEN_NAME_MAX)];
	char from[TRACE_NAME_BYTES(CORE_ADDR_MAX)] = "", uid[sizeof " uid=4294967295"] = "";
	struct author_text t;

	if (a->has_uid) {
		(void)snprintf(uid, sizeof uid, " uid=%" PRIu32, a->uid);
	}
	if (a->from[0] != '\0') {
		(void)trace_name(from, a->from, strlen(a->from));
	}
	(void)snprintf(t.text, sizeof t.text, "node=%" PRIu64 " host=%s token=%s%s%s%s%s", a->node,
		trace_name(host, a->host, strlen(a->host)),
		trace_name(token, a->token, strlen(a->token)), uid, from[0] != '\0' ? " from=" : "",
		from, a->passed_on ? " passed_on=1" : "");
	return t;
}
