/*
 * signals.c - defers, reads and resumes the signals of coordctl.
 */
#include "ctl/run/signals.h"

#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/ctl.h"

static const int passed_on[] = {
	SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGTSTP, SIGCONT};

/* The signal mask belongs to the process, and so does this. */
static struct {
	bool on;
	sigset_t set;
	sigset_t mask_before;
} deferred;

static struct {
	bool is_forwarded;
	bool was_ignored; /* by the parent */
} hup;

bool signal_stops(int sig)
{
	return sig == SIGTERM || sig == SIGINT || sig == SIGQUIT ||
	       (sig == SIGHUP && !hup.is_forwarded);
}

static bool is_ignored(int sig)
{
	struct sigaction action;

	return sigaction(sig, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static void reap_from_now_on(void)
{
	(void)signal(SIGCHLD, SIG_IGN);
	while (waitpid(-1, NULL, WNOHANG) > 0) {
	}
}

static void on_stop(int sig)
{
	_exit(128 + sig);
}

void signals_on_stop(void (*handler)(int sig))
{
	for (size_t i = 0; i < ARRAY_SIZE(passed_on); i++) {
		if (signal_stops(passed_on[i]) && !is_ignored(passed_on[i])) {
			(void)signal(passed_on[i], handler);
		}
	}
}

void signals_act_as_init(void)
{
	if (getpid() == 1) {
		signals_on_stop(on_stop);
		reap_from_now_on();
	}
}

static void on_user(int sig)
{
}

/* A handler, since commands would inherit SIG_IGN. */
void signals_survive_user(void)
{
	static const int user[] = {SIGUSR1, SIGUSR2};

	for (size_t i = 0; i < ARRAY_SIZE(user); i++) {
		if (!is_ignored(user[i])) {
			(void)signal(user[i], on_user);
		}
	}
}

/* Linux keeps a blocked signal pending even if it is ignored. */
void signals_forward_hup(void)
{
	hup.is_forwarded = true;
	hup.was_ignored = signal(SIGHUP, SIG_IGN) == SIG_IGN;
}

void signals_defer(void)
{
	if (deferred.on) {
		return;
	}
	deferred.on = true;
	(void)signal(SIGCHLD, SIG_DFL); /* if ignored, there is no exit status */
	(void)sigemptyset(&deferred.set);
	(void)sigaddset(&deferred.set, SIGCHLD);
	for (size_t i = 0; i < ARRAY_SIZE(passed_on); i++) {
		if (!is_ignored(passed_on[i]) || (passed_on[i] == SIGHUP && hup.is_forwarded)) {
			(void)sigaddset(&deferred.set, passed_on[i]);
		}
	}
	(void)sigprocmask(SIG_BLOCK, &deferred.set, &deferred.mask_before);
}

static void unblock(void)
{
	(void)sigprocmask(SIG_SETMASK, &deferred.mask_before, NULL);
}

void signals_restore(void)
{
	if (hup.is_forwarded && !hup.was_ignored) {
		(void)signal(SIGHUP, SIG_DFL);
	}
	unblock();
}

void signals_reset(void)
{
	sigset_t none;

	for (size_t i = 0; i < ARRAY_SIZE(passed_on); i++) {
		if (sigismember(&deferred.set, passed_on[i]) == 1) {
			(void)signal(passed_on[i], SIG_DFL);
		}
	}
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
}

void signals_resume(void)
{
	ASSERT(deferred.on);
	deferred.on = false;
	reap_from_now_on();
	unblock();
}

void signals_end_as(int status)
{
	const int sig = status - 128;

	if (sig != SIGTERM && sig != SIGINT && sig != SIGHUP) {
		return;
	}
	if (deferred.on) {
		signals_resume();
	}
	(void)raise(sig); /* returns if the signal is ignored */
}

int signals_pending_stop(void)
{
	sigset_t pending;

	(void)sigpending(&pending);
	for (size_t i = 0; i < ARRAY_SIZE(passed_on); i++) {
		if (signal_stops(passed_on[i]) && sigismember(&pending, passed_on[i]) == 1) {
			return passed_on[i];
		}
	}
	return 0;
}

int signals_open(void)
{
	return ctl_need(signalfd(-1, &deferred.set, SFD_CLOEXEC | SFD_NONBLOCK));
}

int signals_read(int fd)
{
	struct signalfd_siginfo info;

	return read(fd, &info, sizeof info) == sizeof info ? (int)info.ssi_signo : 0;
}
