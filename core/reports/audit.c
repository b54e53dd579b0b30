/*
 * audit.c - events and log lines that name the machine and the token behind a removal, a broken
 * lock or a refusal, and the reader that may have lost messages.
 *
 * A script can cause thousands of each, so each kind has a budget. The next report after a gap has
 * the number of those that were left out.
 */
#include "core/reports/audit.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/reports/keys.h"

static void log_line(struct node *n, const struct audit *a, const struct audit_budget *b)
{
	char name[TRACE_NAME_BYTES(RIGHTS_TEXT_BYTES)], host[TRACE_NAME_BYTES(STATE_HOST_MAX)];
	const char *machine = state_member_host(n->state, a->node);
	char more[sizeof " path=" + sizeof name] = "";

	if (a->only != NULL) {
		(void)snprintf(
			more, sizeof more, " messages=%" PRIu64 " only=%s", a->messages, a->only);
	} else if (a->of_lock) {
		const struct core_lock_path path = key_of_lock(n->state, a->name, true);

		if (path.text[0] != '\0') {
			(void)snprintf(more, sizeof more, " path=%s",
				trace_name(name, path.text, strnlen(path.text, RIGHTS_TEXT_BYTES)));
		}
	}
	TRACE(&n->o.raft.trace, TRACE_INFO, a->event,
		"%s=%s%s node=%" PRIu64 " host=%s token=\"%s\" left_out=%" PRIu64, a->field,
		trace_name(name, a->name.bytes, MIN(a->name.len, RIGHTS_TEXT_BYTES)), more, a->node,
		trace_name(host, machine, strlen(machine)), a->token, b->left_out);
}

bool audit_log(struct node *n, struct audit_budget *b, const struct audit *a)
{
	if (!audit_spend(b, n->now_ms)) {
		return false;
	}
	log_line(n, a, b);
	b->left_out = 0;
	return true;
}

bool audit_report(struct node *n, struct events *e, struct audit_budget *b, const struct audit *a)
{
	const uint64_t left_out = b->left_out;
	const char *host = state_member_host(n->state, a->node);
	struct json *j;

	if (!audit_log(n, b, a)) {
		return false;
	}
	j = events_begin(e, a->unix_ms, a->event);
	if (!a->is_private) {
		json_bytes(j, a->field, a->name.bytes, a->name.len);
	}
	if (a->of_lock) {
		key_add_lock_path(j, n->state, a->name, false);
	}
	if (a->only != NULL) {
		json_u64(j, "messages", a->messages);
		json_string(j, "only", a->only);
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

void audit_burst(struct node *n, struct events *e, struct audit_budget *b, uint64_t queue,
	const struct core_task *reader, uint64_t count)
{
	const struct queue *q = state_queue_of_serial(n->state, queue);
	char taken[CORE_NAME_MAX + sizeof "@taken"] = "",
					  command[TRACE_NAME_BYTES(CORE_COMMAND_MAX)];
	char name[TRACE_NAME_BYTES(sizeof taken)], copies[TRACE_NAME_BYTES(sizeof taken)];
	struct json *j;

	/* People read dead letters to remove them. */
	if (q == NULL || memchr(q->name, '@', q->name_len) != NULL || !audit_spend(b, n->now_ms)) {
		return;
	}
	if (!q->attr.forgets) {
		(void)snprintf(taken, sizeof taken, "%.*s@taken", (int)q->name_len, q->name);
	}
	TRACE(&n->o.raft.trace, TRACE_WARN, "queue.reader_failed",
		"queue=%s command=%s pid=%" PRIu32 " count=%" PRIu64 " copies=%s left_out=%" PRIu64
		" text=\"the program has failed or was killed after it took these messages in "
		"quick succession. They count as done: if it reads ahead into a buffer or a pipe, "
		"some jobs were not%s\"",
		trace_name(name, q->name, q->name_len),
		trace_name(command, reader->command, strlen(reader->command)), reader->pid, count,
		trace_name(copies, taken, strlen(taken)), b->left_out,
		q->attr.forgets ? "" : ". This machine keeps copies for ten minutes");
	j = events_begin(e, n->unix_ms, "queue.reader_failed");
	json_bytes(j, "queue", q->name, q->name_len);
	json_u64(j, "pid", reader->pid);
	json_bytes(j, "command", reader->command, strlen(reader->command));
	json_u64(j, "count", count);
	if (!q->attr.forgets) {
		json_bytes(j, "copies", taken, strlen(taken));
	}
	events_end(e);
	b->left_out = 0;
}
