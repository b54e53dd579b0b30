/*
 * witness.c - starts and reaps the process that witnesses signals.
 */
#include "ctl/witness.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/signals.h"

/* Returns the pid, or 0. The calls that prepare the start fail only without memory. */
static pid_t spawn_cat(int input, pid_t group)
{
	char name[] = "cat";
	char *const argv[] = {name, NULL}, *const no_variables[] = {NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	sigset_t none;
	pid_t pid;
	int error;

	(void)sigemptyset(&none);
	(void)posix_spawnattr_init(&attr);
	(void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
	(void)posix_spawnattr_setpgroup(&attr, group);
	(void)posix_spawnattr_setsigmask(&attr, &none);
	(void)posix_spawn_file_actions_init(&files);
	(void)posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
	error = posix_spawn(&pid, "/bin/cat", &files, &attr, argv, no_variables);
	(void)posix_spawn_file_actions_destroy(&files);
	(void)posix_spawnattr_destroy(&attr);
	return error == 0 ? pid : 0;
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
	w->broken = !signal_stops(sig) && sig != SIGUSR1 && sig != SIGUSR2 && sig != SIGKILL;
	(void)close(w->pipe);
	w->pid = 0;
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
