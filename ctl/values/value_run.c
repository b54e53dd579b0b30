/*
 * value_run.c - coordctl value run: keeps an ephemeral value for as long as a command runs.
 *
 * The command gets no signal because of the value, so the lease is not the supervisor's. A process
 * of its own renews it, and releases the value when coordctl and its keeper have closed their end
 * of a socket: also if they were killed. With --check, that process also writes and releases the
 * value as the health changes.
 *
 * A lease of the cluster is a standby: if a second start takes the value and ends, the value stays
 * until this process has written it again.
 */
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/run/caller.h"
#include "ctl/run/hedge.h"
#include "ctl/run/run.h"
#include "ctl/run/signals.h"
#include "ctl/values/check.h"

/* These are arbitrary. */
#define RENEW_MAX_MS 1000u /* between renewals, so that a lost value is back soon */
#define STANDBY_MS 200u    /* between renewals while another start has the value */
#define RETRY_MS 100u      /* after a renewal without an answer */
#define ASK_MAX_MS 5000u   /* for a request while the command runs */

struct registration {
	const struct ctl *ctl;
	struct caller caller;
	struct hold hold;
	struct client *client; /* owned */
	struct hedge *hedge;   /* for the renewals of a lease of the cluster */
	bool written;          /* the value was written once: from then on, it replaces no other */
	bool refused;          /* the last write was refused, and a message has said why */
};

static cJSON *body_of(const struct registration *r)
{
	cJSON *body = caller_add(&r->caller, body_with("key", ctl_key(r->ctl)));

	(void)cJSON_AddNumberToObject(body, "ttl", (double)r->ctl->ttl_ms / 1000);
	return body;
}

static struct answer ask_to_hold(struct registration *r, uint64_t limit_ms)
{
	cJSON *body = body_add(body_of(r), "value", r->ctl->operands[1]);
	struct answer a;

	if (r->caller.has_lease) {
		(void)cJSON_AddTrueToObject(body, "standby");
	}
	a = CALL(r->client, "/cache/hold", body_add(body, "version", r->written ? "0" : NULL),
		.deadline_ms = call_in(limit_ms));
	hold_asked(&r->hold, &a);
	r->written |= a.status == 200;
	return a;
}

/* A failure is tried again at the next renewal. Returns whether another value has the name. */
static bool hold(struct registration *r)
{
	CLEANUP(answer_fini) struct answer a = ask_to_hold(r, ASK_MAX_MS);
	bool refused;

	hedge_forget(r->hedge);
	if (a.result != CALL_ANSWERED) {
		return false;
	}
	refused = a.status != 200 && !answer_says(&a, "stale");
	if (refused && !r->refused) {
		(void)fprintf(stderr, "coordctl: %s cannot be written, retrying: %s\n",
			ctl_key(r->ctl), answer_message(&a));
	}
	r->refused = refused;
	return answer_says(&a, "stale");
}

/* Returns the time until the next renewal. The time of a failed try counts towards the pause, so a
 * coordd that has hung for longer than the ttl finds a renewal when it goes on. */
static uint64_t renew(struct registration *r)
{
	const uint64_t pause_ms = MIN(r->ctl->ttl_ms / 4, RENEW_MAX_MS);
	const uint64_t next_ms = ctl_now_ms() + pause_ms;
	CLEANUP(answer_fini) struct answer a = {0};

	if (!r->caller.has_lease) {
		a = CALL(r->client, "/cache/renew", body_of(r), .try_ms = ASK_MAX_MS,
			.no_pause = true);
	} else if (!hedge_renew(r->hedge, body_of(r), r->ctl->ttl_ms, &a)) {
		return 0;
	}
	hold_renewed(&r->hold, &a, (struct hold_times){a.asked_ms, ctl_now_ms()});
	if (a.result != CALL_ANSWERED) {
		return r->caller.has_lease ? MIN(pause_ms, RETRY_MS) : ctl_left_ms(next_ms);
	}
	if (r->hold.state != HOLD_HELD && hold(r)) {
		return MIN(pause_ms, STANDBY_MS);
	}
	return ctl_left_ms(a.asked_ms + pause_ms);
}

/* If this fails, the lease runs out. */
static void release(const struct registration *r)
{
	const enum hold_debt debt = hold_debt(&r->hold);

	if (debt == HOLD_END_LEASE) {
		caller_end(&r->caller, r->client);
	} else if (debt == HOLD_RELEASE) {
		struct answer a = lease_send(r->client, "/cache/release", body_of(r), ASK_MAX_MS);

		answer_fini(&a);
	}
}

static _Noreturn void keep(struct registration *r, int link)
{
	const struct ctl *ctl = r->ctl;
	struct check check = ctl->check != NULL ? check_start(ctl) : (struct check){.changes = -1};

	r->client = client_new(ctl->socket);
	r->hedge = hedge_new(ctl->socket, "/cache/renew");
	for (bool healthy = ctl->check == NULL;;) {
		struct pollfd fds[] = {{link, POLLIN, 0}, {check.changes, POLLIN, 0}};

		(void)poll(fds, ARRAY_SIZE(fds), healthy ? (int)renew(r) : -1);
		if (fds[0].revents != 0) {
			break;
		}
		if (fds[1].revents != 0) {
			healthy = check_is_healthy(&check);
			if (!healthy) {
				release(r);
				hedge_forget(r->hedge);
			}
		}
	}
	release(r);
	check_end(&check);
	_exit(0);
}

/* Write the value, or end the process. With --check it is too early for that, but a renewal shows
 * whether the node is there and accepts the key. */
static void begin(struct registration *r)
{
	CLEANUP(answer_fini) struct answer a = {0};

	r->client = client_new(r->ctl->socket);
	if (r->ctl->check == NULL) {
		a = ask_to_hold(r, CALL_PATIENCE_MS);
	} else {
		a = CALL(r->client, "/cache/renew", body_of(r));
	}
	client_need_status(r->client, &a);
	if (!r->written && (r->ctl->check == NULL || !answer_says(&a, "not_held"))) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	client_free(TAKE(r->client));
}

/* The process has a session of its own, where no signal for the job reaches it, and is no child:
 * the supervisor would take it for one of the command. Returns the socket. */
static int start_keeping(struct registration *r)
{
	int link[2];
	pid_t child;

	(void)ctl_need(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link));
	child = ctl_need(fork());
	(void)close(link[child != 0]);
	if (child == 0) {
		(void)setsid(); /* cannot fail in a new process */
		if (ctl_need(fork()) == 0) {
			keep(r, link[1]);
		}
		_exit(0);
	}
	(void)waitpid(child, NULL, 0); /* fails if it is reaped */
	return link[0];
}

int ctl_value_run(const struct ctl *ctl)
{
	struct registration r = {.ctl = ctl};
	char **command = ctl->operands + 2;
	struct run_end end;
	char byte;
	int link;

	caller_choose(&r.caller, ctl->socket, command[0]);
	hold_init(&r.hold, HOLD_VALUE, caller_owner(&r.caller));
	begin(&r);
	signals_defer();
	link = start_keeping(&r);
	end = run_command(
		&(struct run){.argv = command, .input = STDIN_FILENO, .offers_forward_hup = true});
	(void)shutdown(link, SHUT_WR);
	signals_resume();
	(void)recv(link, &byte, 1, 0); /* returns when the value is released */
	(void)close(link);
	return end.outcome == RUN_KILLED ? CTL_FAILED : end.status;
}
