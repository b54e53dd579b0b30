/*
 * value_run.c - coordctl value run: keeps an ephemeral value for as long as a command runs.
 *
 * The command gets no signal because of the value, so the lease is not the supervisor's. A process
 * of its own renews it, and releases the value when coordctl and its keeper have closed their end
 * of a socket: also if they were killed.
 */
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/locks/grant.h"
#include "ctl/run/run.h"
#include "ctl/run/signals.h"

#define RENEW_MAX_MS 1000u /* between renewals, so that a lost value is back soon; arbitrary */
#define ASK_MAX_MS 5000u   /* for a renewal or the release; arbitrary */

static cJSON *body_of(const struct grant *g, const char *value)
{
	cJSON *body = body_add(body_add(grant_body(g), "key", g->name), "value", value);

	(void)cJSON_AddNumberToObject(body, "ttl", (double)g->ttl_ms / 1000);
	return body;
}

/* If the node does not know the client any more, write the value again, but replace no other. */
static void renew(const struct grant *g, const char *value, struct client *c)
{
	struct answer a = {0};

	if (client_ask(c, "/cache/renew", body_of(g, NULL), ASK_MAX_MS, &a) == 0 &&
		lease_is_refused(&a)) {
		cJSON *body = body_add(body_of(g, value), "version", "0");

		answer_fini(&a);
		(void)client_ask(c, "/cache/hold", body, ASK_MAX_MS, &a); /* else the next time */
	}
	answer_fini(&a);
}

static _Noreturn void keep(const struct ctl *ctl, const struct grant *g, int link)
{
	struct pollfd closed = {.fd = link, .events = POLLIN};
	struct client *c = client_new(ctl->socket);
	struct answer a;

	do {
		renew(g, ctl->operands[1], c);
	} while (poll(&closed, 1, (int)MIN(g->ttl_ms / 4, RENEW_MAX_MS)) <= 0);
	a = lease_send(c, "/cache/release", body_of(g, NULL), ASK_MAX_MS); /* or the lease ends */
	answer_fini(&a);
	_exit(0);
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
	struct client *c = client_new(ctl->socket);
	struct run_end end;
	struct answer a;
	char byte;
	int link;

	caller_choose(&g.caller, "", command[0]);
	a = client_must(c, "/cache/hold", body_of(&g, ctl->operands[1]));
	answer_fini(&a);
	client_free(c);
	signals_defer();
	link = start_keeping(ctl, &g);
	end = run_command(&(struct run){.argv = command, .input = STDIN_FILENO});
	(void)shutdown(link, SHUT_WR);
	signals_resume();
	(void)recv(link, &byte, 1, 0); /* returns when the value is released */
	(void)close(link);
	return end.outcome == RUN_KILLED ? CTL_FAILED : end.status;
}
