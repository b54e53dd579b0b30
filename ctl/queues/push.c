/*
 * push.c - coordctl queue push: sends the messages that are at hand in one request.
 *
 * A batch is pushed whole or not at all. If the node refuses it, its messages are sent one by one:
 * so a list fills a queue up to its limit. With --wait, a full queue gets as many as it has room
 * for, until it has them all. Only messages that were refused are sent again.
 *
 * At a URL, each request has an Idempotency-Key, and is also repeated if its answer is lost. The
 * key has the number of the request's first message, so of all tries from there on only one counts.
 */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base64.h"
#include "include/coordfs/quantity.h"
#include "include/coordfs/queue.h"
#include "ctl/ctl.h"
#include "ctl/queues/batch.h"
#include "ctl/queues/input.h"
#include "ctl/queues/message.h"
#include "ctl/queues/resume.h"
#include "ctl/when.h"

/* Limits of a batch, well within those of a request and of a push. */
#define BATCH_MESSAGES 8192u
#define BATCH_BYTES (512u << 10)

#define TOO_LARGE "is too large: the limit is %u KiB. Split it, or keep its data in cache/"

struct pusher {
	const struct ctl *ctl;
	uint64_t at_unix_ms; /* 0: none */
	struct client *client;
	size_t pushed;
	char *texts[BATCH_MESSAGES]; /* owned: the messages of the batch, in base64 */
	size_t n;
	size_t bytes;
	bool warned_of_blank, warned_of_mark;
	char key[MESSAGE_LEASE_BYTES]; /* what all keys begin with; empty: no keys are sent */
	size_t unanswered;     /* messages of a try with the present key that may yet count */
	struct batch *awaited; /* owned; NULL: there is no --wait */
};

/* --- requests -------------------------------------------------------------------------- */

/* A tree of cJSON would take ten times the memory of short messages. */
static char *list_of(const struct pusher *p, size_t from, size_t n)
{
	char *list = xmalloc(BASE64_LEN(p->bytes) + n * sizeof "\"====\"," + sizeof "[]");
	char *end = stpcpy(list, "[");

	for (size_t i = from; i < from + n; i++) {
		end = stpcpy(stpcpy(stpcpy(end, i > from ? ",\"" : "\""), p->texts[i]), "\"");
	}
	(void)stpcpy(end, "]");
	return list;
}

static cJSON *body_of(const struct pusher *p, size_t from, size_t n)
{
	cJSON *body = message_queue(p->ctl->operands[0]);
	CLEANUP(freep) char *list = list_of(p, from, n);

	(void)cJSON_AddStringToObject(body, "encoding", "base64");
	(void)cJSON_AddRawToObject(body, "messages", list);
	if (p->ctl->delay_ms != 0) {
		message_add_seconds(body, "delay", p->ctl->delay_ms);
	}
	if (p->at_unix_ms != 0) {
		message_add_seconds(body, "at", p->at_unix_ms);
	}
	if (p->ctl->unique != NULL) {
		(void)cJSON_AddStringToObject(body, "unique", p->ctl->unique);
	}
	return body;
}

static void print_ids(const struct answer *a, unsigned long long first, size_t n)
{
	if (n == 1) {
		(void)fputs(a->text, stdout);
	}
	for (size_t i = 0; i < n && n > 1; i++) {
		(void)printf("{\"id\":\"%llu\"}\n", first + i);
	}
}

/* With a key that was taken, the id is that of the message that has the key. */
static void note_pushed(struct pusher *p, const struct answer *a, size_t n)
{
	const unsigned long long first = strtoull(ctl_text(a->json, "id"), NULL, 10);

	p->pushed += n;
	p->unanswered = 0;
	ctl_progress("messages pushed before this: %zu", p->pushed);
	if (p->ctl->json && !p->ctl->results) {
		(void)fflush(stderr); /* erases the meter's line */
		print_ids(a, first, n);
	} else if (ctl_is(a->json, "duplicate") && isatty(STDERR_FILENO)) {
		(void)fprintf(stderr,
			"coordctl: %s: nothing was added: message %llu has this key\n",
			p->ctl->operands[0], first);
	}
	if (p->awaited != NULL) {
		(void)fflush(stdout); /* the ids, for a program that watches */
		batch_add(p->awaited, (struct id_range){first, first + n - 1});
	}
}

static struct answer send_batch(struct pusher *p, size_t from, size_t n)
{
	const bool has_key = p->key[0] != '\0';
	char key[MESSAGE_LEASE_BYTES + 24];
	struct answer a;

	(void)snprintf(key, sizeof key, "%s-%zu", p->key, p->pushed);
	a = CALL(p->client, "/queue/push", body_of(p, from, n), .key = has_key ? key : NULL,
		.is_idempotent = has_key, .tells_repeat = true);
	if (has_key && a.repeated && p->unanswered == 0) {
		p->unanswered = n;
	}
	return a;
}

/* Returns 0 if the messages were pushed. If the node has refused them, returns how many to try at a
 * time, or ends the process. */
static size_t send_some(struct pusher *p, size_t from, size_t n)
{
	CLEANUP(answer_fini) struct answer a = {0};

	resume_set_pushed(p->pushed, MAX(n, p->unanswered));
	a = send_batch(p, from, n);
	if (a.result == CALL_UNKNOWN || p->unanswered > 0) {
		ctl_progress(
			"messages pushed before this: %zu; the next %zu may have been pushed too, "
			"or not: 'coordctl queue peek' shows those that still wait",
			p->pushed, MAX(n, p->unanswered));
	}
	client_need_status(p->client, &a);
	if (a.status != 200) {
		resume_set_pushed(p->pushed, p->unanswered);
	}
	if (answer_says(&a, "key_reused") && p->unanswered > 0 && p->unanswered != n) {
		return p->unanswered; /* that try has counted: ask for its answer */
	}
	if (a.repeated && p->key[0] == '\0') {
		(void)fprintf(stderr,
			"coordctl: %s: the connection broke, so messages %zu to %zu of this push "
			"may have been pushed twice\n",
			p->ctl->operands[0], p->pushed + 1, p->pushed + n);
	}
	if (p->ctl->wait && a.status == 409 && strcmp(ctl_text(a.json, "error"), "full") == 0) {
		return batch_await_room(p->awaited);
	}
	if (n > 1 && (a.status == 400 || a.status == 409 || a.status == 413 || a.status == 507)) {
		return 1;
	}
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	note_pushed(p, &a, n);
	return 0;
}

static void flush(struct pusher *p)
{
	for (size_t from = 0, most = p->n; from < p->n;) {
		const size_t n = MIN(most, p->n - from);
		const size_t fewer = send_some(p, from, n);

		if (fewer == 0) {
			from += n;
		} else {
			most = fewer;
		}
	}
	while (p->n > 0) {
		free(p->texts[--p->n]);
	}
	p->bytes = 0;
}

static void add(struct pusher *p, const char *data, size_t len)
{
	if (p->ctl->unique != NULL && p->n > 0) {
		ctl_usage("--unique does not go with several messages; with --whole, all of "
			  "standard input is one");
	}
	if (p->n == BATCH_MESSAGES || p->bytes + len > BATCH_BYTES) {
		flush(p);
	}
	if (len > CORE_MESSAGE_MAX) {
		ctl_fail(CTL_FAILED, "a message " TOO_LARGE, CORE_MESSAGE_MAX >> 10);
	}
	if (p->awaited != NULL) {
		batch_note_job(p->awaited, data, len);
	}
	p->texts[p->n] = xcalloc(1, BASE64_LEN(len) + 1);
	base64_encode(p->texts[p->n++], data, len);
	p->bytes += len;
}

/* Make the queue, so that workers and waits find it. Returns its setting whole_lines, under
 * which the queue counts an `unended_line` as dropped. */
static bool make_queue(struct pusher *p, bool unended_line)
{
	cJSON *body = body_of(p, 0, 0);
	CLEANUP(answer_fini) struct answer a = {0};

	if (unended_line) {
		(void)cJSON_AddBoolToObject(body, "unended_line", true);
	}
	a = CALL(p->client, "/queue/push", body, .is_idempotent = p->key[0] != '\0');
	client_need_status(p->client, &a);
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	return ctl_is(a.json, "whole_lines");
}

/* --- standard input -------------------------------------------------------------------- */

/* A program may write a line now and then, which must not wait for the next one. */
static int next_byte(struct pusher *p, struct input *in)
{
	if (p->n > 0 && p->ctl->unique == NULL && !input_is_ready(in)) {
		flush(p);
		if (p->awaited != NULL) {
			batch_await_input(p->awaited);
		}
	}
	return input_getc(in);
}

/* Read a line without its end, or with --whole all input, but at most `in->size` bytes. Returns the
 * last byte that was read, or EOF. */
static int read_message(struct pusher *p, struct input *in, char *ret_data, size_t *ret_len)
{
	const bool whole = p->ctl->whole, is_text = !whole && !p->ctl->null;
	const int end = p->ctl->null ? '\0' : '\n';
	size_t len = 0;
	int byte = EOF;

	while (len < in->size && (byte = next_byte(p, in)) != EOF && (whole || byte != end)) {
		ret_data[len++] = (char)byte;
	}
	if (in->error != 0) {
		flush(p);
		ctl_fail(CTL_FAILED, "standard input cannot be read: %s", strerror(in->error));
	}
	if (is_text && byte == '\n' && len > 0 && ret_data[len - 1] == '\r') {
		len--;
	}
	*ret_len = len;
	return byte;
}

/* Call it for each line before it is added. */
static void warn_if_blank(struct pusher *p, const char *line, size_t len)
{
	while (len > 0 && (line[len - 1] == ' ' || line[len - 1] == '\t')) {
		len--;
	}
	if (len == 0 && !p->warned_of_blank) {
		p->warned_of_blank = true;
		(void)fprintf(stderr,
			"coordctl: line %zu is blank, and each blank line becomes a message: awk "
			"NF leaves them out\n",
			p->pushed + p->n + 1);
	}
}

/* cat(1) leaves the mark of each further list that it joins. Programs may push such bytes on
 * purpose. */
static void warn_if_mark(struct pusher *p, const char *line, size_t len)
{
	if (len >= 3 && memcmp(line, "\xef\xbb\xbf", 3) == 0 && !p->warned_of_mark) {
		p->warned_of_mark = true;
		(void)fprintf(stderr,
			"coordctl: line %zu begins with a byte order mark, which stays in its "
			"message: push each list by itself, and do not join them with cat\n",
			p->pushed + p->n + 1);
	}
}

/* The lines of a file are known beforehand. If those before a bad one were pushed, a second try
 * would double them. */
static void check_file(struct pusher *p, const struct input *in)
{
	const char *end = p->ctl->null ? "NUL" : "newline";
	CLEANUP(input_fini) struct input preview = input_preview(in);
	CLEANUP(freep) char *data = xmalloc(in->size);
	size_t len = 0;
	int byte = 0;

	for (size_t line = 1; byte != EOF; line++) {
		byte = read_message(p, &preview, data, &len);
		if (len > CORE_MESSAGE_MAX) {
			ctl_fail(CTL_FAILED, "%s: nothing is pushed: line %zu " TOO_LARGE,
				p->ctl->operands[0], line, CORE_MESSAGE_MAX >> 10);
		}
	}
	if (len > 0 && make_queue(p, false)) {
		ctl_fail(CTL_FAILED,
			"%s: nothing is pushed: the last line of the file has no %s at its end, "
			"and "
			"the queue has the setting whole_lines. If that line is complete, add the "
			"%s",
			p->ctl->operands[0], end, end);
	}
}

/* Call it for each line before it is added. With --unique, add() refuses any second line. */
static void check_size(struct pusher *p, size_t len)
{
	if (len > CORE_MESSAGE_MAX && (p->ctl->unique == NULL || p->n == 0)) {
		flush(p);
		ctl_fail(CTL_FAILED, "%s: line %zu " TOO_LARGE, p->ctl->operands[0], p->pushed + 1,
			CORE_MESSAGE_MAX >> 10);
	}
}

/* Call it for a last line without a newline, before it is added. Spreadsheets end no last line. */
static void check_cut(struct pusher *p, const struct input *in)
{
	const char *end = p->ctl->null ? "NUL" : "newline";
	struct stat st;

	if (make_queue(p, true)) {
		flush(p);
		ctl_fail(CTL_FAILED,
			"%s: line %zu has no %s at its end, and is not pushed: the queue has "
			"the setting whole_lines",
			p->ctl->operands[0], p->pushed + 1, end);
	}
	if (p->pushed + p->n > 0 && !in->cr_ends_lines && fstat(STDIN_FILENO, &st) == 0 &&
		S_ISFIFO(st.st_mode)) {
		(void)fprintf(stderr,
			"coordctl: line %zu has no %s at its end, and is pushed: if the "
			"program before the pipe has failed, it may be half a job\n",
			p->pushed + p->n + 1, end);
	}
}

/* Call it for a last line without a newline. */
static void warn_if_nul(const char *line, size_t len)
{
	if (line[len - 1] == '\0') {
		(void)fputs(
			"coordctl: the last line ends with NUL, and is one message: the output of "
			"find -print0 needs -0\n",
			stderr);
	}
}

/* Add each line as a message, or the whole input as one. Lines may end with CR LF. With -0, they
 * end with NUL, and all other bytes stay. */
static void add_input(struct pusher *p, uint64_t end_ms)
{
	const bool whole = p->ctl->whole, is_text = !whole && !p->ctl->null;
	size_t size = CORE_MESSAGE_MAX + 2; /* room for a carriage return, or for a byte too many */
	CLEANUP(freep) char *data = xmalloc(size);
	CLEANUP(input_fini) struct input in = {.size = size, .end_ms = end_ms};
	int byte = EOF;

	if (is_text) {
		input_begin_list(&in);
	}
	if (!whole) {
		check_file(p, &in);
	}
	do {
		size_t len;

		byte = read_message(p, &in, data, &len);
		if (whole) {
			add(p, data, len);
		} else if (len > 0 || byte != EOF) {
			check_size(p, len);
			if (byte == EOF) {
				check_cut(p, &in);
				warn_if_nul(data, len);
			}
			if (is_text) {
				warn_if_blank(p, data, len);
				warn_if_mark(p, data, len);
			}
			add(p, data, len);
		}
	} while (byte != EOF);
}

static void check_options(const struct ctl *ctl)
{
	if (!ctl->wait && (ctl->timeout_ms != CTL_UNSET || ctl->results)) {
		ctl_usage("%s needs --wait", ctl->results ? "--results" : "--timeout");
	}
	if (ctl->delay_ms != 0 && ctl->at != NULL) {
		ctl_usage("--at does not go with --delay");
	}
	if (ctl->null && (ctl->whole || ctl->operands[1] != NULL)) {
		ctl_usage("-0 is for a list on standard input, and does not go with %s",
			ctl->whole ? "--whole" : "messages as arguments");
	}
}

int ctl_queue_push(const struct ctl *ctl)
{
	struct pusher p = {.ctl = ctl, .client = client_new(ctl->socket)};
	const struct wait wait = wait_begin(ctl, p.client);
	char **messages = ctl->operands + 1;
	int status = CTL_OK;

	check_options(ctl);
	when_check_queue(ctl, p.client);
	if (client_is_url(ctl->socket)) {
		message_draw_id(p.key);
	}
	if (ctl->at != NULL) {
		p.at_unix_ms = when_parse(p.client, ctl->at);
	}
	if (ctl->wait && !ctl->results) { /* a new queue would keep no results */
		(void)make_queue(&p, false);
	}
	if (ctl->wait) {
		p.awaited = batch_new(ctl, wait);
	}
	if (*messages == NULL) {
		add_input(
			&p, ctl->timeout_ms != 0 && ctl->timeout_ms != CTL_UNSET ? wait.end_ms : 0);
	}
	for (size_t i = 0; messages[i] != NULL; i++) {
		add(&p, messages[i], strlen(messages[i]));
	}
	flush(&p);
	if (p.pushed == 0) {
		(void)make_queue(&p, false);
	}
	if (ctl->wait) {
		status = batch_finish(p.awaited);
	}
	client_free(p.client);
	return status;
}
