/*
 * run.c - the part of the supervisor that runs in coordctl itself: starts the keeper, passes
 * signals to it, does job control, and stands in if the keeper is killed.
 */
#include "ctl/run/run.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/format.h"
#include "ctl/ctl.h"
#include "ctl/run/keeper.h"
#include "ctl/run/series.h"
#include "ctl/run/signals.h"

#define KILL_AGAIN_MS 10
/* A command that still runs so long after SIGHUP has probably reloaded. Arbitrary. */
#define OUTLIVES_MS 1000u

/* --- what the command gets ------------------------------------------------------------- */

bool run_find(const char *word, char ret_file[PATH_MAX])
{
	const char *path = getenv("PATH");
	CLEANUP(freep) char *dirs = xstrdup(path != NULL ? path : "/bin:/usr/bin");
	bool found = strchr(word, '/') != NULL;

	(void)snprintf(ret_file, PATH_MAX, "%s", word);
	for (char *rest = dirs, *dir; !found && (dir = strsep(&rest, ":")) != NULL;) {
		(void)snprintf(ret_file, PATH_MAX, "%s/%s", dir[0] != '\0' ? dir : ".", word);
		found = access(ret_file, X_OK) == 0;
	}
	return found;
}

int run_input(const char *data, size_t len, bool line)
{
	int fd = memfd_create("input", MFD_CLOEXEC);

	if (fd < 0 || write(fd, data, len) != (ssize_t)len || (line && write(fd, "\n", 1) != 1) ||
		lseek(fd, 0, SEEK_SET) < 0) {
		ctl_fail(CTL_FAILED, "the command cannot be given its input: %s", strerror(errno));
	}
	return fd;
}

void run_export_input(const char *name, size_t len)
{
	CLEANUP(freep) char *text = len <= RUN_TEXT_MAX ? xcalloc(1, len + 1) : NULL;

	(void)unsetenv(name);
	if (text != NULL && pread(STDIN_FILENO, text, len, 0) >= 0 && strlen(text) == len) {
		(void)setenv(name, text, 1); /* fails only without memory */
	}
}

/* --- beside the keeper ----------------------------------------------------------------- */

/* Reap all children: as PID 1, and as a subreaper, coordctl has more than the keeper. Returns
 * whether the keeper has ended. */
static bool reap(struct keeper_setup *s, pid_t keeper)
{
	struct witness *witness = s->run->series != NULL ? s->run->series->witness : NULL;
	bool ended = false;
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
		if (!WIFSTOPPED(status)) {
			children_forget(&s->older, pid);
		}
		if (pid == keeper && WIFSTOPPED(status)) {
			(void)kill(keeper, SIGCONT); /* the command must not run without it */
		} else if (pid == keeper) {
			ended = true;
		} else if (witness != NULL && pid == witness->pid && !WIFSTOPPED(status)) {
			witness_ended(witness, status);
		}
	}
	return ended;
}

/* The keeper does not print these, because standard error may block. A closed pipe must not end
 * coordctl, and with it the command. */
static void advise(const char *text)
{
	const sighandler_t before = signal(SIGPIPE, SIG_IGN);

	(void)fprintf(stderr, "coordctl: warning: %s\n", text);
	(void)signal(SIGPIPE, before);
}

static void advise_forward_hup(void)
{
	advise("the command still runs after SIGHUP, which asks coordctl and all processes of the "
	       "command to stop. To reload the command by SIGHUP, start coordctl with "
	       "--forward-hup");
}

static void advise_exec(int sig)
{
	advise(FORMAT(256,
		"SIG%s has killed the command, so its other processes were ended too. If the "
		"command is a script, let it start its server with exec",
		sigabbrev_np(sig)));
}

/* Wait until the keeper has ended, or waits for another command. Returns the last signal that has
 * asked coordctl to end, or 0. */
static int attend(struct keeper_setup *s, pid_t keeper)
{
	struct pollfd fds[] = {{s->signals, POLLIN, 0}, {s->link, POLLIN, 0}};
	uint64_t advice_ms = 0; /* when to advise --forward-hup; 0: not at all */
	int stop_signal = 0;

	while (!reap(s, keeper)) {
		unsigned char byte;

		if (advice_ms != 0 && ctl_left_ms(advice_ms) == 0) {
			advice_ms = 0;
			if (stop_signal == SIGHUP && !s->report->command.has_ended) {
				advise_forward_hup();
			}
		}
		/* If this fails, look again. */
		(void)poll(fds, ARRAY_SIZE(fds), advice_ms != 0 ? (int)ctl_left_ms(advice_ms) : -1);
		while ((byte = (unsigned char)signals_read(s->signals)) != 0) {
			if (signal_stops(byte)) {
				if (byte == SIGHUP && stop_signal == 0 &&
					s->run->offers_forward_hup) {
					advice_ms = ctl_now_ms() + OUTLIVES_MS;
				}
				stop_signal = byte;
			}
			/* If this fails, the keeper has ended. */
			(void)send(s->link, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
		}
		if (recv(s->link, &byte, 1, MSG_DONTWAIT) != 1) {
			fds[1].fd = fds[1].revents != 0 ? -1 : fds[1].fd; /* the keeper is ending */
		} else if (byte == KEEPER_LINK_DONE) {
			break;
		} else if (s->run->in_pool) {
			terminal_refuse(&s->job.terminal, s->report->command.group, byte);
		} else {
			terminal_on_stopped(&s->job.terminal, s->report->command.group, byte);
		}
	}
	return stop_signal;
}

/* --- without the keeper ---------------------------------------------------------------- */

static void settle_here(const struct run *run, struct run_end *end)
{
	const struct run_hold *hold = run->hold;

	end->unsettled = hold != NULL && !hold->settle(hold->arg, hold->client, end);
}

/* The keeper was killed, and its children are ours now. Nobody renews the lease any more, so there
 * is no time for SIGTERM. */
static void kill_orphans(struct keeper_setup *s)
{
	size_t left;

	(void)kill(-s->report->command.group, SIGKILL);
	cgroup_kill(&s->cgroup);
	do {
		struct process_list *list = descendants_find(
			&(struct descendants){.since = s->report->keeper, .older = s->older});

		left = descendants_count(list);
		descendants_signal(list, SIGKILL);
		descendants_free(list);
		(void)poll(NULL, 0, KILL_AGAIN_MS);
		(void)reap(s, 0);
	} while (left > 0);
}

static void stand_in(struct keeper_setup *s)
{
	struct keeper_report *report = s->report;

	if (report->progress == KEEPER_SUPERVISES) {
		(void)fprintf(
			stderr, "coordctl: its keeper was killed, so the command is killed too\n");
		if (report->command.group != 0) {
			kill_orphans(s);
		}
		cgroup_remove(&s->cgroup);
		report->command.end = (struct run_end){
			.outcome = RUN_KILLED, .status = 128 + SIGKILL, .killer = "SIGKILL"};
	}
	settle_here(s->run, &report->command.end);
}

/* --- one run --------------------------------------------------------------------------- */

static void forget_keeper(struct run_series *series)
{
	(void)close(series->link);
	cgroup_fini(&series->cgroup);
	(void)munmap(TAKE(series->report), sizeof *series->report);
}

/* false: it cannot be started, and a message has said why. */
static bool start_keeper(struct keeper_setup *s, struct run_series *series)
{
	int link[2];
	pid_t keeper;

	cgroup_init(&s->cgroup);
	s->report = ctl_shared(sizeof *s->report);
	(void)ctl_need(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, link));
	keeper = fork();
	if (keeper < 0) {
		(void)fprintf(stderr, "coordctl: " CTL_CANNOT_START ": %s\n", strerror(errno));
	}
	s->link = link[keeper == 0];
	(void)close(link[keeper != 0]);
	if (keeper == 0) {
		keeper_main(s);
	}
	*series = (struct run_series){s->report, keeper, s->link, s->cgroup, series->witness};
	if (keeper < 0) {
		cgroup_remove(&series->cgroup);
		forget_keeper(series);
	}
	return keeper > 0;
}

void run_series_end(struct run_series *series)
{
	if (series->report != NULL) {
		forget_keeper(series);
		(void)waitpid(series->keeper, NULL, WUNTRACED); /* fails if it is reaped */
	}
	if (series->witness != NULL) {
		witness_forget_ended(series->witness);
		witness_dismiss(series->witness);
	}
}

/* Between two commands, children are reaped unseen. */
static void ready_witness(struct run_series *series)
{
	if (series->witness == NULL) {
		series->witness = ctl_shared(sizeof *series->witness);
	}
	witness_forget_ended(series->witness);
	witness_start(series->witness, 0);
}

/* Let the keeper of the last command run this one. false: it has not taken the job, perhaps because
 * it was killed while it waited, and is forgotten. */
static bool attend_old_keeper(
	struct keeper_setup *s, struct run_series *series, int *ret_stop_signal)
{
	if (series->report == NULL) {
		return false;
	}
	if (series_hand_over(s)) {
		*ret_stop_signal = attend(s, series->keeper);
		if (s->report->command.is_taken || *ret_stop_signal != 0) {
			return true;
		}
	}
	forget_keeper(series);
	return false;
}

static struct run_end run_with_keeper(struct keeper_setup *s, struct run_series *series)
{
	struct run_end end;
	int stop_signal;

	s->report = series->report;
	s->link = series->link;
	s->cgroup = series->cgroup;
	children_init(&s->older);
	if (!attend_old_keeper(s, series, &stop_signal)) {
		if (!start_keeper(s, series)) {
			children_fini(&s->older);
			end = (struct run_end){.outcome = RUN_NOT_STARTED, .status = CTL_FAILED};
			settle_here(s->run, &end);
			return end;
		}
		stop_signal = attend(s, series->keeper);
	}
	if (s->report->progress < KEEPER_WAITS) {
		stand_in(s);
	}
	children_fini(&s->older);
	end = s->report->command.end;
	if (end.left_processes) {
		advise_exec(end.status - 128);
	}
	end.stop_signal = stop_signal != 0 ? stop_signal : end.stop_signal;
	if (s->report->progress != KEEPER_WAITS) {
		forget_keeper(series);
	}
	return end;
}

/* The command does not begin. */
static struct run_end refrain(const struct run *run)
{
	const int sig = signals_pending_stop();
	struct run_end end = {.outcome = sig != 0 ? RUN_STOPPED : RUN_NOT_HELD,
		.status = sig != 0 ? 128 + sig : CTL_FAILED,
		.stop_signal = sig};

	settle_here(run, &end);
	return end;
}

static void warn_without_proc(void)
{
	static bool has_looked;

	if (!has_looked && process_self().pid == 0) {
		(void)fprintf(stderr, "coordctl: /proc is not mounted, so processes that leave the "
				      "command's process group cannot be stopped\n");
	}
	has_looked = true;
}

struct run_end run_command(const struct run *run)
{
	struct keeper_setup s = {.run = run, .job = {run->input, .lease.changed = -1}};
	const struct run_hold *hold = run->hold;
	struct run_end end;

	warn_without_proc();
	signals_defer();
	if (run->series != NULL) {
		ready_witness(run->series);
	}
	if ((hold != NULL && !lease_init(&s.job.lease, &hold->renewal, hold->client)) ||
		signals_pending_stop() != 0) {
		return refrain(run);
	}
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	s.signals = signals_open();
	/* Ctrl-C must come to coordctl if there is a grace period, and in a series, where the
	 * command may have ended already. */
	terminal_open(&s.job.terminal, run->grace_ms == 0 && run->series == NULL);
	end = run_with_keeper(&s, run->series != NULL ? run->series : &(struct run_series){0});
	terminal_close(&s.job.terminal, end.status);
	(void)close(s.signals);
	(void)prctl(PR_SET_CHILD_SUBREAPER, 0);
	return end;
}
