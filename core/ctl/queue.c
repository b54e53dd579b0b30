/*
 * queue.c - coordctl queue push, pop, run.
 */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/api/base64.h"
#include "core/ctl/ctl.h"
#include "core/ctl/failure.h"
#include "core/ctl/input.h"
#include "core/ctl/message.h"
#include "core/ctl/run.h"
#include "core/ctl/stderr.h"
#include "coordfs/queue.h"

#define VARIABLE_MAX (100u << 10) /* the kernel limits one variable to 128 KiB */
#define DEAD_NONE (-1)

struct queue_opts {
	const char *name;
	uint64_t timeout_ms; /* UINT64_MAX: no limit */
	uint64_t ttl_ms;
	uint64_t delay_ms; /* before a failed message is delivered again */
	int dead;          /* exit status that moves the message to the dead letters */
	bool once;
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
			push(ctl, c, q->name, data, len, ++number);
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
		push(ctl, c, q->name, messages[i], strlen(messages[i]), i + 1);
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
	if (!message_pop(c, q->name, q->timeout_ms, q->ttl_ms, &m)) {
		return CTL_NO;
	}
	print_message(ctl, q, &m);
	if (fflush(stdout) != 0) {
		(void)client_must(c, "/queue/nack", message_hold(q->name, &m));
		ctl_fail(CTL_FAILED, "the message went back: it cannot be written");
	}
	a = client_must(c, "/queue/ack", message_hold(q->name, &m));
	answer_fini(&a);
	free(m.data);
	return CTL_OK;
}

/* --- run ------------------------------------------------------------------------------- */

struct work {
	const struct queue_opts *q;
	const struct stderr_copy *errors; /* of the commands */
	struct message message;
};

/* run_hold.renew */
static int message_renew(void *arg, struct client *c, uint64_t limit_ms, uint64_t *ret_lease_ms)
{
	const struct work *w = arg;
	struct answer a = {0};
	int rc = client_ask(c, "/queue/renew", message_hold(w->q->name, &w->message), limit_ms, &a);

	*ret_lease_ms = 0;
	if (rc == -ECONNREFUSED) {
		rc = 0; /* the daemon has died, and its next process gives the message to others */
	} else if (rc == 0 && a.status == 200) {
		const cJSON *lease = cJSON_GetObjectItemCaseSensitive(a.json, "lease");

		*ret_lease_ms = cJSON_IsNumber(lease) ? (uint64_t)(lease->valuedouble * 1000) : 0;
	} else if (rc == 0 && a.status != 409 && a.status != 404) {
		rc = -EIO;
	}
	answer_fini(&a);
	return rc;
}

/* Push to the dead letters first, then acknowledge: a failure may duplicate the message, but not
 * lose it. */
static bool bury(const struct work *w, struct client *c)
{
	const struct message *m = &w->message;
	char name[CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD];

	(void)snprintf(name, sizeof name, "%s" CORE_QUEUE_DEAD, w->q->name);
	return message_tell(c, "/queue/push", message_new(name, m->data, m->len, m->id)) &&
	       message_tell(c, "/queue/ack", message_hold(w->q->name, m));
}

static int not_told(const struct work *w)
{
	(void)fprintf(stderr,
		"coordctl: %s: the node does not know that message %s is done with: it may come "
		"again\n",
		w->q->name, w->message.id);
	return CTL_FAILED;
}

/* run_hold.end */
static int message_end(void *arg, struct client *c, int status)
{
	const struct work *w = arg;
	cJSON *body = message_hold(w->q->name, &w->message);
	char line[STDERR_LINE_MAX + 1];

	if (status != 0) { /* first: the message may be a dead letter afterwards */
		stderr_copy_last(w->errors, line);
		failure_record(c, w->q->name, &w->message, status, line);
	}
	if (status == 0) {
		return message_tell(c, "/queue/ack", body) ? status : not_told(w);
	}
	if (status == w->q->dead) {
		cJSON_Delete(body);
		return bury(w, c) ? status : not_told(w);
	}
	(void)cJSON_AddNumberToObject(body, "delay", (double)w->q->delay_ms / 1000);
	/* If this fails, the message is delivered again when its lease ends. */
	(void)message_tell(c, "/queue/nack", body);
	return status;
}

/* The message becomes the command's standard input. */
static int open_message(const struct message *m)
{
	int fd = memfd_create("message", MFD_CLOEXEC);

	if (fd < 0 || write(fd, m->data, m->len) != (ssize_t)m->len || lseek(fd, 0, SEEK_SET) < 0) {
		ctl_fail(CTL_FAILED, "the message cannot be given to the command: %s",
			strerror(errno));
	}
	return fd;
}

static void set_variables(const struct queue_opts *q, const struct message *m)
{
	char deliveries[16];

	(void)snprintf(deliveries, sizeof deliveries, "%u", m->deliveries);
	(void)setenv("COORDFS_QUEUE", q->name, 1); /* fails only without memory */
	(void)setenv("COORDFS_ID", m->id, 1);
	(void)setenv("COORDFS_DELIVERIES", deliveries, 1);
	(void)unsetenv("COORDFS_MESSAGE");
	if (m->len <= VARIABLE_MAX && memchr(m->data, '\0', m->len) == NULL) {
		CLEANUP(freep) char *text = xcalloc(1, m->len + 1);

		memcpy(text, m->data, m->len);
		(void)setenv("COORDFS_MESSAGE", text, 1);
	}
}

static int run_one(const struct ctl *ctl, struct work w, char **command, struct run_end *ret_end)
{
	struct run_hold hold = {.arg = &w,
		.renew = message_renew,
		.end = message_end,
		.asked_ms = w.message.asked_ms,
		.lease_ms = w.message.lease_ms};
	struct run_files files = {open_message(&w.message), stderr_copy_fd(w.errors)};
	int status;

	set_variables(w.q, &w.message);
	status = run_command(ctl->socket, &hold, command, files, ret_end);
	(void)close(files.input); /* only read from */
	return status;
}

/* Get a fresh lease: the answer to the pop may be as old as the whole wait. false: the message was
 * lost. */
static bool is_certain(const struct queue_opts *q, struct client *c, struct message *m)
{
	struct work w = {.q = q, .message = *m};

	m->asked_ms = ctl_now_ms();
	return message_renew(&w, c, q->ttl_ms, &m->lease_ms) == 0 && m->lease_ms != 0;
}

static int run_run(
	const struct ctl *ctl, struct client *c, const struct queue_opts *q, char **command)
{
	struct run_end end = {0};
	struct stderr_copy *errors;
	struct message m;
	int status = CTL_OK;

	if (*command == NULL) {
		ctl_usage("%s: which command?", q->name);
	}
	errors = stderr_copy_begin();
	while (!end.asked) {
		stderr_copy_settle(errors);
		if (!message_pop(c, q->name, q->timeout_ms, q->ttl_ms, &m)) {
			return q->once ? CTL_NO : CTL_OK;
		}
		if (!is_certain(q, c, &m)) {
			free(m.data); /* the message is back in the queue */
			continue;
		}
		stderr_copy_reset(errors);
		status = run_one(ctl, (struct work){q, errors, m}, command, &end);
		free(m.data);
		if (end.lost) {
			(void)fprintf(stderr,
				"coordctl: %s: message %s was lost, and the command was ended\n",
				q->name, m.id);
			status = CTL_FAILED;
		}
		if (q->once || end.not_run) {
			return status;
		}
	}
	return status;
}

/* --- the command line ------------------------------------------------------------------ */

static void parse(int argc, char **argv, struct queue_opts *q)
{
	static const struct option options[] = {{"once", no_argument, NULL, '1'},
		{"nonblock", no_argument, NULL, 'n'}, {"timeout", required_argument, NULL, 'w'},
		{"delay", required_argument, NULL, 'd'}, {"dead", required_argument, NULL, 'D'},
		{"ttl", required_argument, NULL, 't'}, {"whole", no_argument, NULL, 'W'}, {0}};
	int opt;

	while ((opt = getopt_long(argc, argv, "+1nw:d:D:", options, NULL)) != -1) {
		switch (opt) {
		case '1':
			q->once = true;
			break;
		case 'n':
			q->timeout_ms = 0;
			break;
		case 'w':
			q->timeout_ms = ctl_parse_seconds(optarg, "--timeout");
			break;
		case 'd':
			q->delay_ms = ctl_parse_seconds(optarg, "--delay");
			break;
		case 'D':
			q->dead = (int)ctl_parse_number(optarg, 255, "--dead");
			break;
		case 't':
			q->ttl_ms = ctl_parse_seconds(optarg, "--ttl");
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
	struct queue_opts q = {
		.timeout_ms = UINT64_MAX, .ttl_ms = MESSAGE_TTL_MS, .dead = DEAD_NONE};
	char **rest;

	parse(argc, argv, &q);
	rest = argv + optind;
	if (*rest == NULL) {
		ctl_usage("which queue?");
	}
	q.name = *rest++;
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
