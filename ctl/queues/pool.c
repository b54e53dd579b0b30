/*
 * pool.c - starts workers, passes signals on to them, and waits for their end.
 *
 * Each worker has a process group of its own, so it gets a signal of the terminal once, from here,
 * and no command takes the terminal. If this process is killed, the kernel kills the workers, and
 * their keepers end the commands (run.h).
 */
#include "ctl/queues/pool.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"
#include "ctl/run/signals.h"

struct pool {
	struct pool_shared *shared;
	pid_t workers[POOL_MAX]; /* 0: it has ended */
	unsigned n;
	unsigned n_running;
	bool stopping; /* the workers were asked to end */
	int status;    /* the first one that is not 0, of a worker that has exited */
	bool exited;   /* any worker has */
	int signal;    /* that has ended a worker without a job, as it was asked to; 0: none */
};

static void signal_all(struct pool *p, int sig)
{
	p->stopping = p->stopping || signal_stops(sig);
	for (unsigned i = 0; i < p->n; i++) {
		if (p->workers[i] != 0) {
			(void)kill(p->workers[i], sig); /* cannot fail: it is not reaped yet */
		}
	}
}

static void note_end(struct pool *p, unsigned i, int status)
{
	p->workers[i] = 0;
	p->n_running--;
	p->shared->busy[i] = false;
	if (WIFSIGNALED(status) && p->stopping && signal_stops(WTERMSIG(status))) {
		p->signal = WTERMSIG(status);
		return;
	}
	p->exited = true;
	if (p->status == 0) {
		p->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
		p->shared->ending = p->status != 0;
	}
}

/* As PID 1, this process also has other children. */
static void reap(struct pool *p)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		for (unsigned i = 0; i < p->n; i++) {
			if (p->workers[i] == pid) {
				note_end(p, i, status);
			}
		}
	}
}

static void attend(struct pool *p, bool together)
{
	struct pollfd signals = {signals_open(), POLLIN, 0};

	while (p->n_running > 0) {
		int sig;

		(void)poll(&signals, 1, -1); /* if it fails, look again */
		while ((sig = signals_read(signals.fd)) != 0) {
			if (sig != SIGCHLD) {
				signal_all(p, sig);
			}
			if (sig == SIGTSTP) {
				(void)raise(SIGSTOP); /* the SIGCONT that ends this is passed on */
			}
		}
		reap(p);
		if (together && p->n_running < p->n && !p->stopping) {
			signal_all(p, SIGTERM);
		}
	}
	(void)close(signals.fd); /* only read from */
}

bool pool_others_are_busy(const struct pool_member *m)
{
	for (unsigned i = 0; i < m->shared->n; i++) {
		if (i != m->index && m->shared->busy[i]) {
			return true;
		}
	}
	return false;
}

static struct pool_shared *shared_new(unsigned n)
{
	struct pool_shared *s = ctl_shared(sizeof *s);

	ASSERT(n <= POOL_MAX);
	s->n = n;
	for (unsigned i = 0; i < n; i++) {
		s->busy[i] = true;
	}
	return s;
}

bool pool_fork(unsigned n, bool together, struct pool_member *ret_member, int *ret_status)
{
	const pid_t parent = getpid();
	struct pool p = {.shared = shared_new(n), .n = n, .n_running = n};

	*ret_member = (struct pool_member){.shared = p.shared};
	signals_survive_user();
	if (n == 1) {
		return true;
	}
	signals_defer();
	for (unsigned i = 0; i < n; i++) {
		p.workers[i] = ctl_need(fork());
		if (p.workers[i] != 0) {
			continue;
		}
		(void)setpgid(0, 0); /* fails only for the leader of a session */
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent) {
			_exit(CTL_FAILED);
		}
		ret_member->index = i;
		signals_resume();
		return true;
	}
	attend(&p, together);
	*ret_status = p.exited ? p.status : 128 + p.signal;
	return false;
}
