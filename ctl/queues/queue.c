/*
 * queue.c - coordctl queue pop and run.
 */
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base64.h"
#include "ctl/ctl.h"
#include "ctl/run/hedge.h"
#include "ctl/queues/message.h"
#include "ctl/queues/pool.h"
#include "ctl/run/lease.h"
#include "ctl/run/signals.h"
#include "ctl/when.h"
#include "ctl/queues/worker.h"

static struct message_request request_of(const struct ctl *ctl)
{
	return (struct message_request){.queue = ctl->operands[0],
		.timeout_ms = ctl->timeout_ms,
		.ttl_ms = ctl->ttl_ms,
		.once = ctl->once};
}

/* --- pop ------------------------------------------------------------------------------- */

static void print_message(FILE *out, const struct ctl *ctl, const struct message *m)
{
	if (ctl->json) {
		CLEANUP(freep) char *text = xcalloc(1, BASE64_LEN(m->len) + 1);

		base64_encode(text, m->data, m->len);
		(void)fprintf(out,
			"{\"message\":\"%s\",\"encoding\":\"base64\",\"id\":\"%s\","
			"\"deliveries\":%u}\n",
			text, m->id, m->deliveries);
		return;
	}
	(void)fwrite(m->data, 1, m->len, out); /* fclose() reports errors */
	if (!ctl->whole) {
		(void)fputc('\n', out);
	}
}

/* Returns whether the next renewal can wait. The acknowledgement reports a loss. */
static bool renew(struct client *c, const struct ctl *ctl, const struct message *m)
{
	static struct hedge *hedge;
	CLEANUP(answer_fini) struct answer a = {0};

	if (m->lease_id[0] == '\0') {
		a = lease_send(c, "/queue/renew", message_hold(m), ctl->ttl_ms / 2);
		return true;
	}
	hedge = hedge != NULL ? hedge : hedge_new(ctl->socket, "/queue/renew");
	return hedge_renew(hedge, message_hold(m), ctl->ttl_ms, &a) && a.result == CALL_ANSWERED;
}

/* Write the message to standard output, and renew it while the reader is slow. A pipe that is
 * writable takes PIPE_BUF bytes at once. Returns whether all is written. */
static bool deliver(struct client *c, const struct ctl *ctl, const struct message *m)
{
	const uint64_t every_ms = MIN(ctl->ttl_ms / 4, HOLD_RENEW_MAX_MS);
	uint64_t renew_ms = call_in(every_ms);
	CLEANUP(freep) char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	struct stat st;

	NEED_MEMORY(out != NULL);
	print_message(out, ctl, m);
	NEED_MEMORY(fclose(out) == 0);
	if (fstat(STDOUT_FILENO, &st) == 0 &&
		S_ISREG(st.st_mode)) { /* it may be a queue: no pieces */
		return fwrite(text, 1, len, stdout) == len && fflush(stdout) == 0;
	}
	for (size_t done = 0; done < len;) {
		struct pollfd room = {.fd = STDOUT_FILENO, .events = POLLOUT};

		if (ctl_left_ms(renew_ms) == 0) {
			renew_ms = call_in(renew(c, ctl, m) ? every_ms : HOLD_RETRY_MS);
		}
		if (poll(&room, 1, (int)ctl_left_ms(renew_ms)) > 0) {
			const ssize_t n =
				write(STDOUT_FILENO, text + done, MIN(len - done, PIPE_BUF));

			if (n < 0) {
				return false;
			}
			done += (size_t)n;
		}
	}
	return true;
}

/* A pop under a lease is tentative, but a message that the reader has seen must count. */
static void confirm(struct client *c, const struct message *m)
{
	if (m->lease_id[0] != '\0') {
		struct answer a =
			CALL(c, "/queue/renew", message_hold(m), .try_ms = MESSAGE_END_MAX_MS,
				.persist_until_ms = call_in(CALL_PATIENCE_MS));

		message_expect_done(c, &a, m->queue);
		answer_fini(&a);
	}
}

static void acknowledge(struct client *c, const struct message *m)
{
	if (m->lease_id[0] == '\0') {
		struct answer a = CALL(c, "/queue/ack", message_hold(m), .only_once = true);

		message_expect_done(c, &a, m->queue);
		answer_fini(&a);
	} else if (!message_tell(c, "/queue/ack", message_hold(m))) {
		ctl_fail(CTL_FAILED,
			"%s: no node has confirmed that message %s is done: it may come again",
			m->queue, m->id);
	}
}

/* Acknowledge the message only after it was written. */
int ctl_queue_pop(const struct ctl *ctl)
{
	CLEANUP(freep) struct message_taker *taker = message_taker_new(ctl->socket);
	struct message_request request = request_of(ctl);
	struct client *c = client_new(ctl->socket);
	struct message m;

	if (ctl->output_was_closed) {
		ctl_fail(
			CTL_FAILED, "standard output is closed: to drop a message, use >/dev/null");
	}
	request.taker = taker;
	request.once = true;
	client_end_after(c, ctl->timeout_ms);
	if (message_pop(c, &request, &m) != MESSAGE_TAKEN) {
		return CTL_NO;
	}
	client_end_at(c, CALL_NEVER);
	confirm(c, &m);
	if (!deliver(c, ctl, &m)) {
		(void)message_return(c, &m); /* or it goes back later */
		ctl_fail(CTL_FAILED, "the message went back to its queue, because standard output "
				     "cannot be written");
	}
	acknowledge(c, &m);
	free(m.data);
	return CTL_OK;
}

/* --- run ------------------------------------------------------------------------------- */

/* A job must not choose the program. */
static void check_replace(char *const *command, const char *mark)
{
	char *const *word = command;

	while (*word != NULL && strstr(*word, mark) == NULL) {
		word++;
	}
	if (*word == NULL) {
		ctl_usage("-I: '%s' is in no argument of the command", mark);
	}
	if (word == command) {
		ctl_usage("-I: '%s' is in the command's name: put it into an argument", mark);
	}
}

static void warn_of_braces(char *const *command)
{
	while (*command != NULL && strstr(*command, "{}") == NULL) {
		command++;
	}
	if (*command != NULL) {
		(void)fputs("coordctl: warning: {} in the command stays as it is: give -I {} to "
			    "put the "
			    "job in its place\n",
			stderr);
	}
}

/* A node orders an acknowledgement only after the writes that it has got itself. */
static void warn_of_mount(const struct ctl *ctl)
{
	if (client_is_url(ctl->socket) && ctl_has_mount()) {
		(void)fputs(
			"coordctl: warning: this machine has a mount, and with --url a job can be "
			"done before what it has written there is safe: leave out --url, or sync "
			"the job's results\n",
			stderr);
	}
}

int ctl_queue_run(const struct ctl *ctl)
{
	const struct message_request request = request_of(ctl);
	struct pool_member member;
	int status;

	if (ctl->jobs > 1 && ctl->once) {
		ctl_usage("--jobs does not go with --once");
	}
	if (ctl->later != CTL_UNSET && ctl->later == ctl->dead) {
		ctl_usage("--later and --dead need different statuses");
	}
	if (ctl->replace != NULL) {
		check_replace(ctl->operands + 1, ctl->replace);
	} else {
		warn_of_braces(ctl->operands + 1);
	}
	when_check_program(ctl);
	warn_of_mount(ctl);
	if (pool_fork(ctl->jobs, ctl->timeout_ms == CTL_UNSET, &member, &status)) {
		status = worker_run(ctl, &request, &member);
	}
	if (!ctl->once) {
		signals_end_as(status);
	}
	return status;
}
