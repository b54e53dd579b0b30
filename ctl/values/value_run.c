/*
 * value_run.c - coordctl value run: keeps an ephemeral value for as long as a command runs.
 *
 * The command gets no signal because of the value, so the lease is not the supervisor's. A process
 * of its own renews it, and releases the value when coordctl and its keeper have closed their end
 * of a socket: also if they were killed. With --check, that process also writes and releases the
 * value as the health changes.
 */
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/locks/grant.h"
#include "ctl/run/run.h"
#include "ctl/run/signals.h"
#include "ctl/values/check.h"

#define RENEW_MAX_MS 1000u /* between renewals, so that a lost value is back soon; arbitrary */
#define ASK_MAX_MS 5000u   /* for a renewal or the release; arbitrary */

static cJSON *body_of(const struct grant *g, const char *value)
{
	cJSON *body = body_add(body_add(grant_body(g), "key", g->name), "value", value);

	(void)cJSON_AddNumberToObject(body, "ttl", (double)g->ttl_ms / 1000);
	return body;
}

/* What the renewing process knows. */
struct keeping {
	const struct grant *grant;
	const char *value;
	struct client *client; /* owned */
	bool written;          /* the value was written once: from then on, it replaces no other */
	bool refused;          /* the last write was refused, and a message has said why */
};

/* A failure is tried again at the next renewal. */
static void hold(struct keeping *k)
{
	cJSON *body = body_add(body_of(k->grant, k->value), "version", k->written ? "0" : NULL);
	CLEANUP(answer_fini) struct answer a = {0};
	bool refused;

	if (client_ask(k->client, "/cache/hold", body, ASK_MAX_MS, &a) < 0) {
		return;
	}
	refused =
		a.status != 200 && !answer_says(&a, "stale") && (a.status < 502 || a.status > 504);
	if (refused && !k->refused) {
		(void)fprintf(stderr, "coordctl: %s cannot be written, retrying: %s\n",
			k->grant->name, answer_message(&a));
	}
	k->refused = refused;
	k->written = k->written || a.status == 200;
}

static void renew(struct keeping *k)
{
	CLEANUP(answer_fini) struct answer a = {0};

	if (client_ask(k->client, "/cache/renew", body_of(k->grant, NULL), ASK_MAX_MS, &a) == 0 &&
		lease_is_refused(&a)) {
		hold(k);
	}
}

/* If this fails, the lease ends. */
static void release(const struct keeping *k)
{
	struct answer a =
		lease_send(k->client, "/cache/release", body_of(k->grant, NULL), ASK_MAX_MS);

	answer_fini(&a);
}

static _Noreturn void keep(const struct ctl *ctl, const struct grant *g, int link)
{
	struct check check = ctl->check != NULL ? check_start(ctl) : (struct check){.changes = -1};
	struct keeping k = {g, ctl->operands[1], client_new(ctl->socket), ctl->check == NULL};

	for (bool healthy = ctl->check == NULL;;) {
		struct pollfd fds[] = {{link, POLLIN, 0}, {check.changes, POLLIN, 0}};

		if (healthy) {
			renew(&k);
		}
		(void)poll(fds, ARRAY_SIZE(fds), (int)MIN(g->ttl_ms / 4, RENEW_MAX_MS));
		if (fds[0].revents != 0) {
			break;
		}
		if (fds[1].revents != 0 && !(healthy = check_is_healthy(&check))) {
			release(&k);
		}
	}
	release(&k);
	check_end(&check);
	_exit(0);
}

/* Write the value, or end the process. With --check it is too early for that, but a renewal shows
 * whether the node is there and accepts the key. */
static void begin(const struct ctl *ctl, const struct grant *g)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = {0};
	int rc;

	if (ctl->check == NULL) {
		a = client_must(c, "/cache/hold", body_of(g, ctl->operands[1]));
		return;
	}
	rc = client_ask(c, "/cache/renew", body_of(g, NULL), CLIENT_PATIENCE_MS, &a);
	if (rc < 0) {
		client_fail(c, rc);
	}
	if (!answer_says(&a, "not_held")) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
}

/* The process has a session of its own, where no signal for the job reaches it, and is no child:
 * the supervisor would take it for one of the command. Returns the socket. */
static int start_keeping(const struct ctl *ctl, const struct grant *g)
{
	int link[2];
	pid_t child;

	(void)ctl_need(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link));
	child = ctl_need(fork());
	(void)close(link[child != 0]);
	if (child == 0) {
		(void)setsid(); /* cannot fail in a new process */
		if (ctl_need(fork()) == 0) {
			keep(ctl, g, link[1]);
		}
		_exit(0);
	}
	(void)waitpid(child, NULL, 0); /* fails if it is reaped */
	return link[0];
}

int ctl_value_run(const struct ctl *ctl)
{
	struct grant g = {.name = ctl_key(ctl), .ttl_ms = ctl->ttl_ms};
	char **command = ctl->operands + 2;
	struct run_end end;
	char byte;
	int link;

	caller_choose(&g.caller, "", command[0]);
	begin(ctl, &g);
	signals_defer();
	link = start_keeping(ctl, &g);
	end = run_command(&(struct run){.argv = command, .input = STDIN_FILENO});
	(void)shutdown(link, SHUT_WR);
	signals_resume();
	(void)recv(link, &byte, 1, 0); /* returns when the value is released */
	(void)close(link);
	return end.outcome == RUN_KILLED ? CTL_FAILED : end.status;
}
