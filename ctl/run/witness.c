/*
 * witness.c - starts and reaps the process that witnesses signals.
 */
#include "ctl/run/witness.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/run/signals.h"

/* A signal that has come by now waits in the mask, and then ends or stops this process. */
static _Noreturn void be_cat(int input, pid_t group)
{
	char name[] = "cat";
	char *const argv[] = {name, NULL}, *const no_variables[] = {NULL};

	if (setpgid(0, group) == 0 && dup2(input, STDIN_FILENO) >= 0) {
		signals_reset();
		(void)execve("/bin/cat", argv, no_variables);
	}
	_exit(CTL_NOT_RUN);
}

/* Returns the pid, or 0. Not posix_spawn(), which waits for the exec: a signal that stopped the
 * group before that would stop the keeper, too. */
static pid_t spawn_cat(int input, pid_t group)
{
	const pid_t pid = fork();

	if (pid == 0) {
		be_cat(input, group);
	}
	if (pid > 0) {
		(void)setpgid(pid, group); /* fails if the child was faster */
	}
	return pid > 0 ? pid : 0;
}

void witness_start(struct witness *w, pid_t group)
{
	int ends[2];

	if (w->pid != 0 || w->broken || pipe2(ends, O_CLOEXEC) < 0) {
		return;
	}
	w->pid = spawn_cat(ends[0], group);
	w->pipe = ends[1];
	(void)close(ends[0]);
	if (w->pid == 0) {
		w->broken = true;
		(void)close(w->pipe);
		return;
	}
	(void)prlimit(w->pid, RLIMIT_CORE, &(struct rlimit){0, 0}, NULL); /* for SIGQUIT */
}

void witness_ended(struct witness *w, int wait_status)
{
	const int sig = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;

	w->seen_ms[sig] = ctl_now_ms();
	w->broken = !signal_stops(sig) && sig != SIGHUP && sig != SIGUSR1 && sig != SIGUSR2 &&
		    sig != SIGKILL;
	(void)close(w->pipe);
	w->pid = 0;
}

void witness_forget_ended(struct witness *w)
{
	struct pollfd reader = {.fd = w->pipe};

	if (w->pid != 0 && poll(&reader, 1, 0) == 1) {
		(void)close(w->pipe);
		w->pid = 0;
	}
}

/* The first fatal signal decides the exit status, at the moment when it is sent. */
void witness_dismiss(struct witness *w)
{
	int status = 0;

	if (w->pid != 0) {
		(void)kill(w->pid, SIGKILL);
		(void)waitpid(w->pid, &status, 0);
		witness_ended(w, status);
	}
}
