/*
 * check.c - runs the health check of `value run`, and reports each change of the health as a byte.
 */
#include "ctl/values/check.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/run/signals.h"

/* The longest pause before the first success, so that a new service is listed soon; arbitrary. */
#define FIRST_PAUSE_MS 1000u

struct checker {
	const struct ctl *ctl;
	int link;    /* readable when the checks are to end */
	int signals; /* readable when a check has ended */
	bool ends;
};

/* Returns early at a signal. */
static void wait_until(struct checker *c, uint64_t until_ms)
{
	struct pollfd fds[] = {{c->link, POLLIN, 0}, {c->signals, POLLIN, 0}};

	(void)poll(fds, ARRAY_SIZE(fds), (int)ctl_left_ms(until_ms)); /* the caller polls again */
	c->ends = c->ends || fds[0].revents != 0;
	while (signals_read(c->signals) != 0) {
	}
}

static _Noreturn void be_check(const char *command)
{
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	(void)setpgid(0, 0); /* cannot fail for a new process */
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	signals_reset();
	if (dup2(null, STDIN_FILENO) >= 0 && dup2(null, STDOUT_FILENO) >= 0) {
		(void)execl("/bin/sh", "sh", "-c", command, (char *)NULL);
	}
	_exit(CTL_NOT_RUN);
}

/* The process stays a zombie, so that its number still names its group. */
static bool has_ended(pid_t pid)
{
	siginfo_t info = {0};

	return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || info.si_pid != 0;
}

/* Returns the exit status as a shell reports it, or CTL_OVERTIME. */
static int run_check(struct checker *c)
{
	const uint64_t until_ms = ctl_now_ms() + c->ctl->check_timeout_ms;
	const pid_t pid = fork();
	bool ended;

	if (pid == 0) {
		be_check(c->ctl->check);
	}
	if (pid < 0) {
		return CTL_NOT_RUN;
	}
	(void)setpgid(pid, pid); /* fails if the child has been faster */
	while (!(ended = has_ended(pid)) && !c->ends && ctl_left_ms(until_ms) > 0) {
		wait_until(c, until_ms);
	}
	(void)kill(-pid, SIGKILL); /* also what the check has left behind */
	if (ended) {
		int status = 0;

		(void)waitpid(pid, &status, 0); /* cannot fail for a zombie */
		return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	}
	return CTL_OVERTIME; /* it may hang in the kernel, so it is reaped later */
}

static void pause_for(struct checker *c, uint64_t ms)
{
	const uint64_t until_ms = ctl_now_ms() + ms;

	while (!c->ends && ctl_left_ms(until_ms) > 0) {
		wait_until(c, until_ms);
	}
	while (waitpid(-1, NULL, WNOHANG) > 0) {
	}
}

static void report(const struct checker *c, bool healthy)
{
	(void)send(c->link, &(uint8_t){healthy}, 1, MSG_NOSIGNAL); /* else the checks are to end */
}

static _Noreturn void be_checker(const struct ctl *ctl, int link)
{
	struct checker c = {.ctl = ctl, .link = link, .signals = signals_open()};
	bool healthy = false, was_healthy = false;
	uint64_t failures = 0;

	while (!c.ends) {
		const int status = run_check(&c);

		if (c.ends) {
			break;
		}
		if (status == 0 && failures >= ctl->check_failures) {
			(void)fprintf(stderr, "coordctl: %s: the check succeeds\n", ctl_key(ctl));
		}
		failures = status == 0 ? 0 : failures + 1;
		if (failures == ctl->check_failures) {
			(void)fprintf(stderr,
				"coordctl: %s: the value is withheld, as the check fails with exit "
				"status %d%s\n",
				ctl_key(ctl), status,
				status == CTL_OVERTIME ? " (--check-timeout)" : "");
		}
		if (healthy ? failures == ctl->check_failures : status == 0) {
			healthy = !healthy;
			was_healthy = true;
			report(&c, healthy);
		}
		pause_for(&c, was_healthy ? ctl->check_interval_ms
					  : MIN(ctl->check_interval_ms, FIRST_PAUSE_MS));
	}
	_exit(0);
}

struct check check_start(const struct ctl *ctl)
{
	int link[2];
	pid_t pid;

	(void)ctl_need(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link));
	pid = ctl_need(fork());
	(void)close(link[pid != 0]);
	if (pid == 0) {
		be_checker(ctl, link[1]);
	}
	return (struct check){pid, link[0]};
}

bool check_is_healthy(struct check *c)
{
	char changes[64];
	const ssize_t n = recv(c->changes, changes, sizeof changes, 0);

	if (n <= 0) {
		(void)fputs("coordctl: the process of --check was killed\n", stderr);
		(void)close(c->changes);
		c->changes = -1;
	}
	return n > 0 && changes[n - 1] != 0;
}

void check_end(struct check *c)
{
	if (c->pid != 0) {
		(void)close(c->changes); /* fails if the process was killed */
		(void)waitpid(c->pid, NULL, 0);
	}
}
