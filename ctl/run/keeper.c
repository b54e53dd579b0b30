/*
 * keeper.c - the state machine of the supervisor: decides when the processes of a command get which
 * signal, and when the hold is given back.
 *
 *   RUNNING ------------ the command ends by itself ----------------> ENDED
 *    |   |                                                             ^ ^ ^
 *    |   | coordctl is asked to end: pass the signal on                | | |
 *    |   v                                                             | | |
 *    |  STOPPING -------- no descendant is left -----------------------+ | |
 *    |   |                                                               | |
 *    |   | a deadline: SIGTERM                                           | |
 *    v   v                                                               | |
 *   TERMINATING --------- no descendant is left -------------------------+ |
 *        |                                                                 |
 *        | the time is over: SIGKILL, again and again                      |
 *        v                                                                 |
 *   KILLING ------------- no descendant is left ---------------------------+
 *
 * The deadlines are those of the lease and of the queue's timeout (hold.h), --max-time, the end of
 * --grace, the death of coordctl, and that of the command by a signal that was no request to stop.
 * ending.c turns them into signals.
 *
 * Always true:
 *   - output counts as whole only if its pipe has come to its end;
 *   - after BRIEF_MS, the lease is renewed in every state;
 *   - the hold is given back only in ENDED;
 *   - "no descendant is left" is the kernel's word: waitpid(2) fails with ECHILD in a subreaper;
 *   - only a command that ends by itself may leave processes behind;
 *   - the keeper waits for nothing but poll(2) until ENDED: not for the node, nor for coordctl.
 */
#include "ctl/run/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/keeper_name.h"
#include "ctl/ctl.h"
#include "ctl/run/ending.h"
#include "ctl/run/series.h"
#include "ctl/run/signals.h"
#include "ctl/run/witness.h"

/* A sender that signals all processes does so one by one. The keeper waits so long for the witness
 * to get the signal too, and believes a witness for so long. A slower sender has its signal
 * repeated; no promise about the hold depends on these times. */
#define WITNESS_WAIT_MS 100u
#define WITNESS_VALID_MS 1000u
/* A command that ends so soon needs no thread for its lease, and its keeper can take the next one.
 * In a series, it needs no witness of its own. Beside a longer command, all this costs little. */
#define BRIEF_MS 50u
#define SERIES_MS 1000u /* for so long, a keeper takes further commands; arbitrary */
#define DRAIN_MS 3000u  /* for the end of the output, after that of the command; arbitrary */

/* A signal that waits to be passed on. */
struct arrival {
	uint64_t due_ms; /* 0: none */
	bool direct;     /* the keeper has got it too, so it was sent to all processes */
	bool early;      /* the command had no witness of its own yet */
};

struct keeper {
	struct keeper_setup *setup;
	struct run_end *end; /* in the report */
	struct ending ending;
	pid_t command;  /* 0: it has ended */
	bool childless; /* no descendant is left */
	bool orphaned;  /* coordctl was killed */
	bool deaf_told; /* descendants that ignore the stop signal have got SIGTERM */
	int timer;
	int output;        /* the pipe of the command's standard output; -1: none is read */
	uint64_t brief_ms; /* these three are deadlines by ctl_now_ms(), or LEASE_NEVER */
	uint64_t max_time_ms;
	uint64_t grace_ms;
	struct witness witness;
	struct arrival arrivals[NSIG];
	sigset_t forwarded; /* the signals that were passed on, and were no request to stop */
};

/* --- sending signals ------------------------------------------------------------------- */

/* Once the command is reaped, the number of its group may be another's. So it is then used only if
 * there is no /proc to find the rest of the group in. */
static void signal_group(const struct keeper *k, int sig)
{
	const struct keeper_command *c = &k->setup->report->command;

	if (k->command != 0 || (c->proc_group == 0 && c->group != 0)) {
		(void)kill(-c->group, sig); /* fails if the group is empty */
	}
}

static void signal_descendants(const struct keeper *k, struct descendants which, int sig)
{
	struct process_list *list = descendants_find(&which);

	descendants_signal(list, sig);
	descendants_signal(list, SIGCONT); /* a stopped process would not handle the signal */
	descendants_free(list);
}

static void signal_all(struct keeper *k, int sig)
{
	const struct descendants others = {
		.except_group = k->command != 0 ? k->setup->report->command.proc_group : 0};
	struct process_list *list;

	witness_dismiss(&k->witness);
	list = descendants_find(&others);
	signal_group(k, sig);
	descendants_signal(list, sig);
	signal_group(k, SIGCONT);
	descendants_signal(list, SIGCONT);
	descendants_free(list);
}

static void signal_outside_group(const struct keeper *k, int sig)
{
	signal_descendants(
		k, (struct descendants){.except_group = k->setup->report->command.proc_group}, sig);
}

static void kill_all(struct keeper *k)
{
	cgroup_kill(&k->setup->cgroup);
	signal_group(k, SIGKILL); /* before the time that it takes to read /proc */
	signal_all(k, SIGKILL);
}

/* --- signals for coordctl -------------------------------------------------------------- */

/* Until then, the witness of the series stands in. */
static bool needs_witness(const struct keeper *k)
{
	return k->setup->run->series == NULL || k->brief_ms == LEASE_NEVER;
}

static void on_signal(struct keeper *k, int sig, bool direct)
{
	struct arrival *a = &k->arrivals[sig];

	if (sig == SIGTSTP || sig == SIGCONT) {
		if (!direct) {
			signal_group(k, sig);
		}
	} else if (sig != SIGCHLD) {
		if (a->due_ms == 0) {
			a->due_ms = ctl_now_ms() + WITNESS_WAIT_MS;
			a->early = !needs_witness(k);
		}
		a->direct |= direct;
	}
}

static void pass_on_stop(struct keeper *k, int sig, bool witnessed, bool direct)
{
	const uint64_t grace_ms = k->setup->run->grace_ms;
	const bool graced = k->end->stop_signal == 0 && grace_ms > 0; /* not when asked twice */
	const bool spared = k->command != 0 ? graced : k->end->status == 0;

	k->end->stop_signal = sig;
	if (graced) {
		k->grace_ms = ctl_now_ms() + grace_ms;
	}
	if (witnessed) {
		if (!direct) {
			signal_outside_group(k, sig);
		}
	} else if (k->ending.state == RUNNING && spared) {
		return; /* the command has finished its work meanwhile, or may do so */
	} else {
		signal_all(k, sig);
	}
	ending_stopped(&k->ending, sig);
	k->end->outcome = k->ending.outcome;
}

static void pass_on(struct keeper *k, int sig)
{
	const struct arrival a = k->arrivals[sig];
	uint64_t seen_ms;
	bool witnessed;

	k->arrivals[sig] = (struct arrival){0};
	witness_dismiss(&k->witness);
	seen_ms = k->witness.seen_ms[sig];
	if (a.early && a.direct) {
		seen_ms = MAX(seen_ms, k->setup->run->series->witness->seen_ms[sig]);
	}
	witnessed = seen_ms != 0 && seen_ms + WITNESS_VALID_MS > a.due_ms;
	if (signal_stops(sig)) {
		pass_on_stop(k, sig, witnessed, a.direct);
		return;
	}
	(void)sigaddset(&k->forwarded, sig); /* the number is valid */
	if (sig == SIGHUP) {                 /* --forward-hup */
		if (!witnessed && k->command != 0) {
			(void)kill(k->command, sig); /* fails for a command of another user */
		}
	} else if (!witnessed) {
		signal_group(k, sig);
		signal_group(k, SIGCONT);
	}
}

/* Returns when the next signal is due; LEASE_NEVER: none waits. */
static uint64_t pass_on_due(struct keeper *k)
{
	uint64_t next_ms = LEASE_NEVER;

	for (int sig = 1; sig < NSIG; sig++) {
		const uint64_t due_ms = k->arrivals[sig].due_ms;

		if (due_ms > ctl_now_ms()) {
			next_ms = MIN(next_ms, due_ms);
		} else if (due_ms != 0) {
			pass_on(k, sig);
		}
	}
	return next_ms;
}

static void read_signals(struct keeper *k)
{
	unsigned char byte;
	ssize_t n = -1;
	int sig;

	while ((sig = signals_read(k->setup->signals)) != 0) {
		on_signal(k, sig, true);
	}
	while (!k->orphaned && (n = recv(k->setup->link, &byte, 1, MSG_DONTWAIT)) == 1) {
		on_signal(k, byte, false);
	}
	k->orphaned = k->orphaned || n == 0 || errno != EAGAIN;
}

/* --- children -------------------------------------------------------------------------- */

static void on_command(struct keeper *k, int status)
{
	if (WIFSTOPPED(status)) {
		const unsigned char sig = (unsigned char)WSTOPSIG(status);

		/* It may get the terminal, whose signals only its own witness sees. */
		k->brief_ms = k->brief_ms != LEASE_NEVER ? 0 : LEASE_NEVER;
		/* If this fails, coordctl is stopped or dead itself. */
		(void)send(k->setup->link, &sig, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
		return;
	}
	k->command = 0;
	k->setup->report->command.has_ended = true;
	k->end->status = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
	/* A shell reports the death of its child by the same status. */
	if (k->end->status == 128 + SIGKILL && k->ending.state == RUNNING &&
		cgroup_met_oom(&k->setup->cgroup)) {
		(void)snprintf(k->end->killer, sizeof k->end->killer, "the OOM killer");
	} else if (WIFSIGNALED(status)) {
		const char *name = sigabbrev_np(WTERMSIG(status));

		(void)snprintf(
			k->end->killer, sizeof k->end->killer, "SIG%s", name != NULL ? name : "RT");
	}
}

static void reap(struct keeper *k)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
		if (pid == k->command) {
			on_command(k, status);
		} else if (pid == k->witness.pid && !WIFSTOPPED(status)) {
			witness_ended(&k->witness, status);
		}
	}
	k->childless = pid < 0;
}

/* Ctrl-C goes only to the command while it has the terminal, but is meant for coordctl too. */
static void notice_keyboard(struct keeper *k)
{
	const int sig = k->end->status - 128;

	if (k->ending.state == RUNNING && k->setup->job.terminal.fd >= 0 &&
		(sig == SIGINT || sig == SIGQUIT) && k->witness.seen_ms[sig] != 0) {
		pass_on_stop(k, sig, true, false);
	}
}

/* The command has ended, and no signal waits to be passed on. */
static void wind_up(struct keeper *k)
{
	witness_dismiss(&k->witness);
	notice_keyboard(k);
	reap(k);
	if (k->ending.state == RUNNING && !k->childless &&
		sigismember(&k->forwarded, k->end->status - 128) == 1) {
		k->end->left_processes = true; /* enforce() ends them */
	} else if (k->ending.state == RUNNING || k->childless) {
		k->ending.state = ENDED;
	} else if (k->ending.state == STOPPING && !k->ending.got_term && !k->deaf_told) {
		/* A shell starts background processes with SIGINT ignored, and nohup(1) with
		 * SIGHUP: these would be waited for in vain. */
		k->deaf_told = true;
		signal_descendants(
			k, (struct descendants){.ignoring = k->end->stop_signal}, SIGTERM);
	}
}

/* --- deadlines ------------------------------------------------------------------------- */

/* Send the signals that are due. Returns when to look again. */
static uint64_t enforce(struct keeper *k)
{
	const struct deadline never = {LEASE_NEVER, LEASE_NEVER};
	const struct lease_deadlines hold = k->setup->run->hold != NULL
						    ? lease_deadlines(&k->setup->job.lease)
						    : (struct lease_deadlines){never, never};
	const struct ending_limits limits = {
		hold, k->max_time_ms, k->grace_ms, k->orphaned, k->end->left_processes};
	const struct ending_signals due = ending_step(&k->ending, &limits, ctl_now_ms());

	k->end->outcome = k->ending.outcome;
	if (due.term) {
		signal_all(k, SIGTERM);
	}
	if (due.kill) {
		kill_all(k);
	}
	return due.next_ms;
}

/* The timer, unlike the timeout of poll(2), goes on while the machine sleeps. */
static void sleep_until(const struct keeper *k, uint64_t at_ms)
{
	const struct keeper_setup *s = k->setup;
	struct itimerspec at = {{0, 0}, {0, 0}};
	struct pollfd fds[] = {{k->timer, POLLIN, 0}, {s->signals, POLLIN, 0},
		{k->orphaned ? -1 : s->link, POLLIN, 0}, {s->job.lease.changed, POLLIN, 0},
		{k->output, POLLIN, 0}};
	eventfd_t count;

	if (at_ms != LEASE_NEVER) {
		at.it_value =
			(struct timespec){(time_t)(at_ms / 1000), (long)(at_ms % 1000 * 1000000)};
	}
	(void)timerfd_settime(k->timer, TFD_TIMER_ABSTIME, &at, NULL); /* the time is valid */
	(void)poll(fds, ARRAY_SIZE(fds), -1);                          /* if it fails, look again */
	if (fds[3].revents != 0) {
		(void)eventfd_read(s->job.lease.changed, &count); /* cannot fail now */
	}
}

/* --- the process ----------------------------------------------------------------------- */

/* Once the command is no longer brief, begin to renew its lease, and close the pipes that only a
 * next command would need. */
static void dedicate(struct keeper *k)
{
	if (ctl_now_ms() >= k->brief_ms) {
		k->brief_ms = LEASE_NEVER;
		ctl_leave_pipes();
		if (k->setup->run->hold != NULL) {
			lease_keep(&k->setup->job.lease);
		}
	}
}

static void close_output(struct keeper *k)
{
	(void)close(k->output); /* only read from */
	k->output = -1;
}

static void read_output(struct keeper *k)
{
	if (k->output >= 0 && !output_read(k->setup->run->output, k->output)) {
		close_output(k);
	}
}

/* In ENDED, where no signal is passed on. */
static bool is_asked_to_end(struct keeper *k)
{
	read_signals(k);
	for (int sig = 1; sig < NSIG; sig++) {
		if (signal_stops(sig) && k->arrivals[sig].due_ms != 0) {
			k->end->stop_signal = sig;
			return true;
		}
	}
	return k->orphaned;
}

/* The time by which the hold must be settled. */
static uint64_t hold_ends_ms(const struct keeper *k)
{
	struct lease_deadlines d;

	if (k->setup->run->hold == NULL) {
		return LEASE_NEVER;
	}
	d = lease_deadlines(&k->setup->job.lease);
	return MIN(d.lease.term_ms, d.timeout.term_ms);
}

/* A shell does not wait for a filter such as >(sort). Nothing tells a silent daemon from a filter
 * that has yet to write, so either leaves the output cut if it keeps the pipe for too long. A stop
 * does so too, because its signal may have ended the filter. */
static void drain_output(struct keeper *k)
{
	const uint64_t until_ms = ctl_now_ms() + DRAIN_MS;
	struct output *o = k->setup->run->output;

	while (k->output >= 0) {
		const uint64_t hold_ms = hold_ends_ms(k), end_ms = MIN(until_ms, hold_ms);
		const bool is_late = ctl_now_ms() >= end_ms;
		const bool is_open = output_read(o, k->output);

		if (is_asked_to_end(k) || (is_open && is_late)) {
			o->is_cut = o->was_open = true;
		}
		reap(k); /* after the signals are read, or a SIGCHLD would be lost */
		if (o->was_open || !is_open) {
			close_output(k);
		} else {
			dedicate(k);
			sleep_until(k, MIN(end_ms, k->brief_ms));
		}
	}
}

static void supervise(struct keeper *k)
{
	for (;;) {
		uint64_t next_ms;

		read_signals(k);
		reap(k);
		next_ms = pass_on_due(k);
		if (k->command == 0 && k->end->status == 128 + SIGKILL) {
			(void)enforce(
				k); /* coordd kills it at a deadline if this process is paused */
		}
		if (k->command == 0 && next_ms == LEASE_NEVER) {
			wind_up(k);
		}
		read_output(k);
		if (k->ending.state == ENDED) {
			return;
		}
		next_ms = MIN(next_ms, enforce(k));
		dedicate(k);
		if (k->command != 0 && k->ending.state < KILLING && needs_witness(k)) {
			witness_start(&k->witness, k->command);
		}
		sleep_until(k, MIN(next_ms, k->brief_ms));
	}
}

/* The keeper stays in the session of coordctl: otherwise the group of the command would be an
 * orphaned one, for which the terminal does no job control. */
static void stand_apart(void)
{
	sigset_t all;

	(void)sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, NULL);
	(void)setpgid(0, 0);                   /* cannot fail for a new process */
	(void)prctl(PR_SET_NAME, KEEPER_NAME); /* survives `pkill -KILL coordctl` */
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
}

static void start(struct keeper *k)
{
	const struct run *run = k->setup->run;

	k->command = keeper_spawn(k->setup, &k->output);
	if (k->command < 0) {
		k->end->status = CTL_NOT_RUN;
		k->command = 0;
		return;
	}
	read_signals(k); /* these may be older than the command, whoever else has got them */
	k->max_time_ms = run->max_time_ms != 0 ? ctl_now_ms() + run->max_time_ms : LEASE_NEVER;
	k->brief_ms = ctl_now_ms() + BRIEF_MS;
	if (run->hold != NULL) {
		k->brief_ms = MIN(k->brief_ms, k->setup->job.lease.hold.renew_ms);
	}
}

/* The lease must be renewed while a large result is on its way, however brief the command was. */
static bool is_slow_to_settle(const struct keeper_setup *s)
{
	return s->run->hold != NULL && s->run->output != NULL &&
	       s->run->output->len > CLIENT_LARGE_BYTES && client_is_url(s->job.lease.node);
}

/* Supervise the command of `setup->job`. Returns whether the keeper is fit for another one. */
static bool keep(struct keeper_setup *setup, int timer)
{
	struct keeper_command *command = &setup->report->command;
	struct keeper k = {.setup = setup,
		.end = &command->end,
		.timer = timer,
		.brief_ms = LEASE_NEVER,
		.max_time_ms = LEASE_NEVER,
		.grace_ms = LEASE_NEVER,
		.ending.kill_ms = LEASE_NEVER};

	(void)sigemptyset(&k.forwarded); /* cannot fail */
	start(&k);
	supervise(&k);
	drain_output(&k);
	if (k.brief_ms != LEASE_NEVER && is_slow_to_settle(setup)) {
		k.brief_ms = 0;
		dedicate(&k);
	}
	if (command->not_started && k.end->outcome == RUN_EXITED) {
		k.end->outcome = RUN_NOT_STARTED;
	}
	if (k.end->status == 0 && setup->run->errors != NULL &&
		stderr_copy_has_lost_output(setup->run->errors)) {
		k.end->status = EXIT_FAILURE; /* as if the command had seen its write fail */
	}
	return k.brief_ms != LEASE_NEVER && k.childless && k.end->outcome == RUN_EXITED &&
	       k.end->status == 0 && k.end->stop_signal == 0;
}

void keeper_main(struct keeper_setup *setup)
{
	const struct run_hold *hold = setup->run->hold;
	const uint64_t until_ms = ctl_now_ms() + SERIES_MS;
	const int timer = ctl_need(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC));
	struct keeper_report *report = setup->report;
	struct run_end *end = &report->command.end;
	struct client *c = NULL;
	bool stays;

	stand_apart();
	report->keeper = process_self();
	do {
		report->command.is_taken = true;
		stays = keep(setup, timer) && setup->run->series != NULL;
		if (!stays) {
			cgroup_remove(&setup->cgroup);
		}
		report->progress = KEEPER_SETTLES;
		if (!stays) {
			ctl_leave_pipes();
			client_free(TAKE(c)); /* its connection may have been idle for long */
		}
		if (hold != NULL) {
			c = c != NULL ? c : client_new(setup->job.lease.node);
			end->unsettled = !hold->settle(hold->arg, c, end);
		}
	} while (stays && !end->unsettled && series_await(setup, until_ms));
	report->progress = KEEPER_DONE;
	if (stays) {
		cgroup_remove(&setup->cgroup);
	}
	_exit(0);
}
