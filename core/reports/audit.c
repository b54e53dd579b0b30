/*
 * audit.c - events and log lines that name the machine and the token behind a removal, a broken
 * lock or a refusal.
 *
 * A script can cause thousands of each, so each kind has a budget. The next report after a gap has
 * the number of those that were left out.
 */
#include "core/reports/audit.h"

#include <inttypes.h>

/* Reports of one kind: so many at once, and then one in each period. Arbitrary. */
#define BURST 100u
#define PERIOD_MS UINT64_C(1000)

static bool spend(const struct node *n, struct audit_budget *b)
{
	const uint64_t spent_until_ms = MAX(b->spent_until_ms, n->now_ms) + PERIOD_MS;

	if (spent_until_ms > n->now_ms + BURST * PERIOD_MS) {
		b->left_out++;
		return false;
	}
	b->spent_until_ms = spent_until_ms;
	return true;
}

static const char *host_of(const struct node *n, uint64_t node)
{
	const struct session *s = state_session_of_node(n->state, node);

	return s != NULL ? s->host : "";
}

static void log_line(struct node *n, const struct audit *a, const struct audit_budget *b)
{
	char name[TRACE_NAME_BYTES(RIGHTS_TEXT_BYTES)], host[TRACE_NAME_BYTES(STATE_HOST_MAX)];
	const char *machine = host_of(n, a->node);

	TRACE(&n->o.raft.trace, TRACE_INFO, a->event,
		"%s=%s node=%" PRIu64 " host=%s token=\"%s\" left_out=%" PRIu64, a->field,
		trace_name(name, a->name.bytes, MIN(a->name.len, RIGHTS_TEXT_BYTES)), a->node,
		trace_name(host, machine, strlen(machine)), a->token, b->left_out);
}

bool audit_log(struct node *n, struct audit_budget *b, const struct audit *a)
{
	if (!spend(n, b)) {
		return false;
	}
	log_line(n, a, b);
	b->left_out = 0;
	return true;
}

bool audit_report(struct node *n, struct events *e, struct audit_budget *b, const struct audit *a)
{
	const uint64_t left_out = b->left_out;
	const char *host = host_of(n, a->node);
	struct json *j;

	if (!audit_log(n, b, a)) {
		return false;
	}
	j = events_begin(e, a->unix_ms, a->event);
	if (!a->is_private) {
		json_bytes(j, a->field, a->name.bytes, a->name.len);
	}
	json_u64(j, "node", a->node);
	if (host[0] != '\0') {
		json_bytes(j, "host", host, strlen(host));
	}
	if (a->token[0] != '\0') {
		json_string(j, "token_name", a->token);
	}
	if (left_out > 0) {
		json_u64(j, "left_out", left_out);
	}
	events_end(e);
	return true;
}
