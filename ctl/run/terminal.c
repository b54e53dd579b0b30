/*
 * terminal.c - passes the terminal between coordctl and its command.
 */
#include "ctl/run/terminal.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* SIGTTOU would stop a background process that uses the terminal. Returns the old mask. */
static sigset_t block_ttou(void)
{
	sigset_t ttou, old;

	(void)sigemptyset(&ttou);
	(void)sigaddset(&ttou, SIGTTOU);
	(void)sigprocmask(SIG_BLOCK, &ttou, &old);
	return old;
}

static void give(const struct terminal *t, pid_t group)
{
	const sigset_t old = block_ttou();

	(void)tcsetpgrp(t->fd, group); /* fails if the terminal has hung up */
	(void)sigprocmask(SIG_SETMASK, &old, NULL);
}

void terminal_open(struct terminal *t, bool offer)
{
	t->fd = open("/dev/tty", O_RDWR | O_CLOEXEC);
	t->in_front = offer && tcgetpgrp(t->fd) == getpgrp() && isatty(STDIN_FILENO) &&
		      isatty(STDOUT_FILENO);
}

void terminal_enter(const struct terminal *t)
{
	if (t->in_front) {
		give(t, getpgrp());
	}
}

/* Stop our process group, as the terminal would: the shell takes over until it continues us.
 * Returns whether a shell has continued us. */
static bool stop_us(int sig)
{
	sigset_t it, old, pending;

	(void)sigemptyset(&it);
	(void)sigaddset(&it, sig);
	(void)sigprocmask(SIG_UNBLOCK, &it, &old);
	(void)kill(0, sig); /* returns after SIGCONT */
	(void)sigprocmask(SIG_SETMASK, &old, NULL);
	(void)sigpending(&pending);
	return sigismember(&pending, SIGCONT) == 1;
}

static bool is_ours(const struct terminal *t, pid_t group)
{
	pid_t foreground = tcgetpgrp(t->fd);

	return foreground == getpgrp() || foreground == group;
}

void terminal_on_stopped(struct terminal *t, pid_t group, int sig)
{
	bool asks = sig == SIGTTIN || sig == SIGTTOU;

	if (t->fd < 0) {
		return; /* without a terminal, the stop was intended */
	}
	if (!asks || !is_ours(t, group)) {
		if (t->in_front) {
			give(t, getpgrp());
		}
		if (!stop_us(asks ? sig : SIGTSTP) && asks) {
			(void)kill(-group, SIGHUP); /* the command will never get the terminal */
		}
	}
	t->in_front = (t->in_front || asks) && is_ours(t, group);
	if (t->in_front) {
		give(t, group);
	}
	(void)kill(-group, SIGCONT);
}

void terminal_refuse(const struct terminal *t, pid_t group, int sig)
{
	if (t->fd >= 0 && (sig == SIGTTIN || sig == SIGTTOU)) {
		const sigset_t old = block_ttou();

		(void)kill(-group, SIGKILL); /* a handler would stop again, to reset the terminal */
		(void)fprintf(stderr, "coordctl: a job was killed because it needs the terminal: "
				      "run it without -j\n");
		(void)sigprocmask(SIG_SETMASK, &old, NULL);
	}
}

void terminal_close(struct terminal *t, int status)
{
	int sig = status - 128;

	if (t->fd < 0) {
		return;
	}
	if (t->in_front) {
		give(t, getpgrp());
	}
	if (sig == SIGINT || sig == SIGQUIT) {
		(void)kill(t->in_front ? 0 : getpid(), sig);
	}
	(void)close(t->fd); /* nothing was written to it */
}
