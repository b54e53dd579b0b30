/*
 * waiter.c - the process that gives up a lease's place in a wait queue, and the signal handlers
 * that wait for it.
 */
#include "ctl/locks/waiter.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/run/lease.h"
#include "ctl/run/signals.h"

static struct {
	volatile pid_t pid; /* 0: there is no such process */
	int link;
	const char *advice;             /* borrowed */
	volatile sig_atomic_t signal;   /* that has asked coordctl to end; 0: none */
	volatile sig_atomic_t in_call;  /* of waiter_call() */
	volatile sig_atomic_t in_doubt; /* a try without an answer may still take effect */
} waiter;

/* Sends a byte if the cluster has confirmed the release. */
static _Noreturn void stand_by(struct grant g, int link)
{
	char byte;

	signals_defer();
	(void)setsid(); /* cannot fail in a new process */
	ctl_leave_pipes();
	(void)dup2(STDOUT_FILENO, STDERR_FILENO); /* its reader must not wait beyond -w */
	hold_join(&g.hold);                       /* as coordctl may have, by its end */
	if (TEMP_FAILURE_RETRY(recv(link, &byte, 1, 0)) != 1 &&
		grant_let_go(&g, client_new(g.node))) {
		(void)send(link, "", 1, MSG_NOSIGNAL); /* fails if coordctl has ended */
	}
	_exit(0);
}

/* --- signals --------------------------------------------------------------------------- */

static bool give_back(void)
{
	char byte;

	(void)shutdown(waiter.link, SHUT_WR); /* cannot fail */
	/* The kernel repeats this call after a handler of signal(2). */
	return recv(waiter.link, &byte, 1, 0) == 1 && !waiter.in_call && !waiter.in_doubt;
}

/* Also the handler of SIGALRM. */
static _Noreturn void end_by_signal(int unused)
{
	sigset_t none;

	(void)signal(SIGALRM, SIG_IGN);
	if (waiter.pid == 0 || !give_back()) {
		(void)!write(STDERR_FILENO, waiter.advice, strlen(waiter.advice));
	}
	(void)signal(waiter.signal, SIG_DFL);
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)raise(waiter.signal);
	_exit(128 + waiter.signal); /* the first process of a container survives that */
}

/* A second signal does not mean haste: timeout(1) always sends two. */
static void on_stop(int sig)
{
	if (waiter.signal != 0) {
		return;
	}
	waiter.signal = sig;
	if (!waiter.in_call) {
		end_by_signal(0);
	}
	(void)signal(SIGALRM, end_by_signal);
	(void)alarm(RELEASE_MAX_MS / 1000);
}

struct answer waiter_call(struct client *c, const struct call *call)
{
	struct answer a;

	waiter.in_call = true;
	a = client_call(c, call);
	waiter.in_doubt |= a.repeated || a.result == CALL_UNKNOWN;
	waiter.in_call = false;
	if (waiter.signal != 0) {
		end_by_signal(0);
	}
	return a;
}

/* --- the process ----------------------------------------------------------------------- */

void waiter_begin(const struct grant *g)
{
	int link[2];

	if (waiter.pid != 0) {
		return;
	}
	(void)ctl_need(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link));
	waiter.pid = ctl_need(fork());
	(void)close(link[waiter.pid != 0]);
	if (waiter.pid == 0) {
		stand_by(*g, link[1]);
	}
	waiter.link = link[0];
	waiter.advice = g->release_advice;
	if (waiter.advice != NULL) {
		signals_on_stop(on_stop);
	}
}

void waiter_dismiss(void)
{
	const pid_t pid = waiter.pid;

	if (pid == 0) {
		return;
	}
	waiter.pid = 0;
	(void)send(waiter.link, "", 1, MSG_NOSIGNAL); /* fails if the process was killed */
	(void)close(waiter.link);
	(void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0)); /* fails if it is reaped */
}
