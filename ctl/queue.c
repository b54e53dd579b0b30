/*
 * queue.c - coordctl queue push, pop, run.
 */
#include <getopt.h>
#include <stdio.h>

#include "core/daemon/api/base64.h"
#include "ctl/ctl.h"
#include "ctl/message.h"
#include "ctl/pool.h"
#include "ctl/push.h"
#include "ctl/worker.h"
#include "coordfs/queue.h"

struct queue_opts {
	struct message_request request; /* push uses only its queue */
	struct worker_options worker;
	struct push_options push; /* pop uses `whole`, too */
	unsigned jobs;            /* workers; 0: not given */
};

/* --- push, pop ------------------------------------------------------------------------- */

static int run_push(const struct ctl *ctl, struct queue_opts *q, char **messages)
{
	q->push.delay_ms = q->worker.delay_ms;
	if (q->push.delay_ms != 0 && q->push.at_unix_ms != 0) {
		ctl_usage("--at does not go with --delay");
	}
	push_run(ctl, q->request.queue, &q->push, messages);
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
	if (!q->push.whole) {
		(void)putchar('\n');
	}
}

/* Acknowledge the message only after it was written. */
static int run_pop(const struct ctl *ctl, struct queue_opts *q, char **none)
{
	struct client *c = client_new(ctl->socket);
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
		message_return(c, &m);
		ctl_fail(CTL_FAILED, "the message went back: it cannot be written");
	}
	a = client_must(c, "/queue/ack", message_hold(&m));
	answer_fini(&a);
	free(m.data);
	return CTL_OK;
}

/* --- run ------------------------------------------------------------------------------- */

static int run_run(const struct ctl *ctl, struct queue_opts *q, char **command)
{
	int status;

	if (*command == NULL) {
		ctl_usage("%s: which command?", q->request.queue);
	}
	if (q->worker.delay_ms > WAIT_MAX_MS) {
		ctl_usage("--delay: a node takes a delay of up to one day");
	}
	if (q->jobs > 1 && q->worker.once) {
		ctl_usage("--jobs does not go with --once");
	}
	if (q->jobs > 1 && !pool_fork(q->jobs, q->request.timeout_ms == UINT64_MAX, &status)) {
		return status;
	}
	return worker_run(client_new(ctl->socket), &q->request, &q->worker, command);
}

/* --- the command line ------------------------------------------------------------------ */

static void parse(int argc, char **argv, struct queue_opts *q)
{
	static const struct option options[] = {{"once", no_argument, NULL, '1'},
		{"nonblock", no_argument, NULL, 'n'}, {"timeout", required_argument, NULL, 'w'},
		{"delay", required_argument, NULL, 'd'}, {"dead", required_argument, NULL, 'D'},
		{"ttl", required_argument, NULL, 't'}, {"whole", no_argument, NULL, 'W'},
		{"max-time", required_argument, NULL, 'T'}, {"grace", required_argument, NULL, 'g'},
		{"line", no_argument, NULL, 'l'}, {"jobs", required_argument, NULL, 'j'},
		{"at", required_argument, NULL, 'a'}, {"unique", required_argument, NULL, 'u'},
		{0}};
	int opt;

	while ((opt = getopt_long(argc, argv, "+1nw:d:D:j:", options, NULL)) != -1) {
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
			q->push.whole = true;
			break;
		case 'j':
			q->jobs = (unsigned)ctl_parse_number(optarg, POOL_MAX, "--jobs");
			if (q->jobs == 0) {
				ctl_usage("--jobs: there must be at least one");
			}
			break;
		case 'a':
			q->push.at = optarg;
			q->push.at_unix_ms = push_parse_time(optarg);
			break;
		case 'u':
			q->push.key = optarg;
			break;
		default:
			ctl_usage("the option is not known or lacks its value");
		}
	}
}

/* Is it an option of `queue push`, which would become a message behind the name of the queue? */
static bool is_push_option(const char *word)
{
	static const char *const options[] = {"--delay", "--at", "--unique"};

	for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
		if (strlen(options[i]) == strcspn(word, "=") &&
			strncmp(word, options[i], strlen(options[i])) == 0) {
			return true;
		}
	}
	return false;
}

static void refuse_late_options(char **messages)
{
	for (; *messages != NULL && strcmp(*messages, "--") != 0; messages++) {
		if (is_push_option(*messages)) {
			ctl_usage("%s comes before the name of the queue; to push this very text, "
				  "write -- before the first message",
				*messages);
		}
	}
}

static int run(const struct ctl *ctl, int argc, char **argv,
	int (*verb)(const struct ctl *ctl, struct queue_opts *q, char **rest))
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
	} else if (verb == run_push && strcmp(argv[optind - 1], "--") != 0) {
		refuse_late_options(rest);
	}
	if (verb != run_push && (q.push.at_unix_ms != 0 || q.push.key != NULL)) {
		ctl_usage("--at and --unique are options of 'queue push'");
	}
	if (verb != run_run && q.jobs != 0) {
		ctl_usage("--jobs is an option of 'queue run'");
	}
	return verb(ctl, &q, rest);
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
