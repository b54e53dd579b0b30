/*
 * queue.c - coordctl queue push, pop, run.
 */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>

#include "core/daemon/api/base64.h"
#include "ctl/ctl.h"
#include "ctl/input.h"
#include "ctl/message.h"
#include "ctl/worker.h"
#include "coordfs/queue.h"

struct queue_opts {
	struct message_request request; /* push uses only its queue */
	struct worker_options worker;
	bool whole; /* the input is one message, not one per line */
};

/* --- push, pop ------------------------------------------------------------------------- */

/* `number` counts the messages of this command from 1. */
static void push(const struct ctl *ctl, struct client *c, const char *queue, const char *data,
	size_t len, size_t number)
{
	struct answer a;

	if (len > CORE_MESSAGE_MAX) {
		ctl_fail(CTL_FAILED, "a message may have %u KiB", CORE_MESSAGE_MAX >> 10);
	}
	a = client_must(c, "/queue/push", message_new(queue, data, len, NULL));
	ctl_progress("messages pushed before this: %zu", number);
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	}
	answer_fini(&a);
}

/* Push each line as a message, or the whole input as one. Lines may end with CR LF. */
static void push_input(const struct ctl *ctl, struct client *c, const struct queue_opts *q)
{
	size_t size = CORE_MESSAGE_MAX + 2; /* room for a carriage return, or for a byte too many */
	CLEANUP(freep) char *data = xmalloc(size);
	CLEANUP(input_fini) struct input in = {.size = size};
	size_t number = 0;
	int byte;

	if (!q->whole) {
		input_begin_list(&in);
	}
	do {
		size_t len = 0;

		while (len < size && (byte = input_getc(&in)) != EOF &&
			(q->whole || byte != '\n')) {
			data[len++] = (char)byte;
		}
		if (ferror(stdin) != 0) {
			ctl_fail(CTL_FAILED, "standard input cannot be read: %s", strerror(errno));
		}
		if (!q->whole && byte == '\n' && len > 0 && data[len - 1] == '\r') {
			len--;
		}
		if (len > 0 || byte != EOF || q->whole) {
			push(ctl, c, q->request.queue, data, len, ++number);
		}
	} while (byte != EOF);
}

static int run_push(
	const struct ctl *ctl, struct client *c, const struct queue_opts *q, char **messages)
{
	if (*messages == NULL) {
		push_input(ctl, c, q);
	}
	for (size_t i = 0; messages[i] != NULL; i++) {
		push(ctl, c, q->request.queue, messages[i], strlen(messages[i]), i + 1);
	}
	return CTL_OK;
}

static void print_message(
	const struct ctl *ctl, const struct queue_opts *q, const struct message *m)
{
	if (ctl->json) {
		CLEANUP(freep) char *text = xcalloc(1, BASE64_LEN(m->len) + 1);

		base64_encode(text, m->data, m->len);
		(void)printf("{\"message\":\"%s\",\"encoding\":\"base64\",\"id\":\"%s\","
			     "\"deliveries\":%u}\n",
			text, m->id, m->deliveries);
		return;
	}
	(void)fwrite(m->data, 1, m->len, stdout); /* fflush() reports errors */
	if (!q->whole) {
		(void)putchar('\n');
	}
}

/* Acknowledge the message only after it was written. */
static int run_pop(const struct ctl *ctl, struct client *c, const struct queue_opts *q, char **none)
{
	struct message m;
	struct answer a;

	if (*none != NULL) {
		ctl_usage("unexpected argument: %s", *none);
	}
	if (message_pop(c, &q->request, &m) != MESSAGE_TAKEN) {
		return CTL_NO;
	}
	print_message(ctl, q, &m);
	if (fflush(stdout) != 0) {
		message_return(c, q->request.queue, &m);
		ctl_fail(CTL_FAILED, "the message went back: it cannot be written");
	}
	a = client_must(c, "/queue/ack", message_hold(q->request.queue, &m));
	answer_fini(&a);
	free(m.data);
	return CTL_OK;
}

/* --- run ------------------------------------------------------------------------------- */

static int run_run(
	const struct ctl *ctl, struct client *c, const struct queue_opts *q, char **command)
{
	if (*command == NULL) {
		ctl_usage("%s: which command?", q->request.queue);
	}
	if (q->worker.delay_ms > WAIT_MAX_MS) {
		ctl_usage("--delay: a node takes a delay of up to one day");
	}
	return worker_run(c, &q->request, &q->worker, command);
}

/* --- the command line ------------------------------------------------------------------ */

static void parse(int argc, char **argv, struct queue_opts *q)
{
	static const struct option options[] = {{"once", no_argument, NULL, '1'},
		{"nonblock", no_argument, NULL, 'n'}, {"timeout", required_argument, NULL, 'w'},
		{"delay", required_argument, NULL, 'd'}, {"dead", required_argument, NULL, 'D'},
		{"ttl", required_argument, NULL, 't'}, {"whole", no_argument, NULL, 'W'},
		{"max-time", required_argument, NULL, 'T'}, {"grace", required_argument, NULL, 'g'},
		{"line", no_argument, NULL, 'l'}, {0}};
	int opt;

	while ((opt = getopt_long(argc, argv, "+1nw:d:D:", options, NULL)) != -1) {
		switch (opt) {
		case '1':
			q->worker.once = true;
			break;
		case 'n':
			q->request.timeout_ms = 0;
			break;
		case 'w':
			q->request.timeout_ms = ctl_parse_seconds(optarg, "--timeout");
			break;
		case 'd':
			q->worker.delay_ms = ctl_parse_seconds(optarg, "--delay");
			break;
		case 'D':
			q->worker.dead = (int)ctl_parse_number(optarg, 255, "--dead");
			break;
		case 't':
			q->request.ttl_ms = ctl_parse_seconds(optarg, "--ttl");
			break;
		case 'T':
			q->worker.max_time_ms = ctl_parse_seconds(optarg, "--max-time");
			break;
		case 'g':
			q->worker.grace_ms = ctl_parse_seconds(optarg, "--grace");
			break;
		case 'l':
			q->worker.line = true;
			break;
		case 'W':
			q->whole = true;
			break;
		default:
			ctl_usage("the option is not known or lacks its value");
		}
	}
}

static int run(const struct ctl *ctl, int argc, char **argv,
	int (*verb)(
		const struct ctl *ctl, struct client *c, const struct queue_opts *q, char **rest))
{
	struct queue_opts q = {.request = {.timeout_ms = UINT64_MAX, .ttl_ms = MESSAGE_TTL_MS},
		.worker.dead = WORKER_NO_STATUS};
	char **rest;

	parse(argc, argv, &q);
	rest = argv + optind;
	if (*rest == NULL) {
		ctl_usage("which queue?");
	}
	q.request.queue = *rest++;
	if (*rest != NULL && strcmp(*rest, "--") == 0) {
		rest++;
	} else if (verb == run_push && *rest != NULL && strcmp(*rest, "--whole") == 0 &&
		   rest[1] == NULL) {
		ctl_usage(
			"--whole comes before the name: 'queue push --whole NAME < FILE'; to push "
			"this very text, write 'queue push NAME -- --whole'");
	}
	return verb(ctl, client_new(ctl->socket), &q, rest);
}

int ctl_queue_push(const struct ctl *ctl, int argc, char **argv)
{
	return run(ctl, argc, argv, run_push);
}

int ctl_queue_pop(const struct ctl *ctl, int argc, char **argv)
{
	return run(ctl, argc, argv, run_pop);
}

int ctl_queue_run(const struct ctl *ctl, int argc, char **argv)
{
	return run(ctl, argc, argv, run_run);
}
