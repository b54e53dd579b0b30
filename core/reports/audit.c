/*
 * audit.c - events and log lines that name the author of an act or of a refused request,
 * and the reader that may have lost messages.
 *
 * A script can cause thousands of some kinds, so these have a budget. The next report after a gap
 * has the number of those that were left out.
 */
#include "core/reports/audit.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/reports/keys.h"

/* A line is cut at about 1000 bytes, and its author comes last. So a name, whose escapes can take
 * six times its length, and each text get only so many. */
#define QUOTED_MAX 300u

static void print_quoted(struct wire_buf *line, const char *field, struct core_name name)
{
	char quoted[TRACE_NAME_BYTES(QUOTED_MAX)];
	size_t len = MIN(name.len, QUOTED_MAX);

	while (strlen(trace_name(quoted, name.bytes, len)) > QUOTED_MAX) {
		len -= len / 16 + 1;
	}
	wire_buf_print(line, "%s=%s ", field, quoted);
}

static void print_detail(struct wire_buf *line, const struct audit_detail *d)
{
	if (d->word != NULL) {
		wire_buf_print(line, "%s=%s ", d->field, d->word);
	} else if (d->text.bytes != NULL) {
		print_quoted(line, d->field, d->text);
	} else {
		wire_buf_print(line, "%s=%" PRIu64 " ", d->field, d->number);
	}
}

static void log_line(struct node *n, const struct audit *a, uint64_t left_out)
{
	struct wire_buf line = {0};

	if (a->field != NULL) {
		print_quoted(&line, a->field, a->name);
	}
	if (a->of_lock) {
		const struct core_lock_path path = key_of_lock(n->state, a->name, true);

		if (path.text[0] != '\0') {
			print_quoted(
				&line, "path", (struct core_name){path.text, strlen(path.text)});
		}
	}
	for (size_t i = 0; i < AUDIT_DETAILS && a->details[i].field != NULL; i++) {
		print_detail(&line, &a->details[i]);
	}
	wire_buf_append(&line, "", 1);
	TRACE(&n->o.raft.trace, TRACE_INFO, a->event, "%s%s left_out=%" PRIu64,
		(const char *)line.data, author_text(&a->by).text, left_out);
	wire_buf_fini(&line);
}

bool audit_log(struct node *n, struct audit_budget *b, const struct audit *a)
{
	if (b != NULL && !audit_spend(b, n->now_ms)) {
		return false;
	}
	log_line(n, a, b != NULL ? b->left_out : 0);
	if (b != NULL) {
		b->left_out = 0;
	}
	return true;
}

static void put_detail(struct json *j, const struct audit_detail *d)
{
	if (d->word != NULL) {
		json_string(j, d->field, d->word);
	} else if (d->text.bytes != NULL) {
		json_bytes(j, d->field, d->text.bytes, d->text.len);
	} else {
		json_u64(j, d->field, d->number);
	}
}

bool audit_report(struct node *n, struct events *e, struct audit_budget *b, const struct audit *a)
{
	const uint64_t left_out = b != NULL ? b->left_out : 0;
	struct json *j;

	if (!audit_log(n, b, a)) {
		return false;
	}
	j = events_begin(e, a->unix_ms, a->event);
	if (a->field != NULL && !a->is_private) {
		json_bytes(j, a->field, a->name.bytes, a->name.len);
	}
	if (a->of_lock) {
		key_add_lock_path(j, n->state, a->name, false);
	}
	for (size_t i = 0; i < AUDIT_DETAILS && a->details[i].field != NULL; i++) {
		put_detail(j, &a->details[i]);
	}
	json_u64(j, "node", a->by.node);
	if (a->by.host[0] != '\0') {
		json_bytes(j, "host", a->by.host, strlen(a->by.host));
	}
	if (a->by.token[0] != '\0') {
		json_bytes(j, "token_name", a->by.token, strlen(a->by.token));
	}
	author_json(j, "author", &a->by);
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
