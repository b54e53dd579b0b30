/*
 * run.h - the supervisor of `lock run`, `queue run` and `watch`: runs a command, and loses none of
 * its processes. With a hold, which is a lock or a message, they have all ended before anybody else
 * can get it.
 *
 * There are two supervising processes, so that no single signal leaves the command alone:
 *
 *   coordctl            passes signals to the keeper, and does job control (run.c)
 *    `- keeper          a subreaper in its own process group: decides, signals and reaps, renews
 *        |              the lease, and gives the hold back (keeper.c, which draws the states)
 *        |- command     in its own process group, and in its own cgroup where one can be had
 *        |- witness     shows which signals the command has got from others (witness.h)
 *        `- orphans     of the command, also those in other groups and sessions
 *
 * If coordctl is stopped, the keeper goes on. If coordctl is killed, the keeper ends the command.
 * If the keeper is killed, coordctl, which is a subreaper too, inherits the processes and kills
 * them. If both are killed, the kernel kills the command; for its descendants, see cgroup.h.
 * If both are paused, coordd kills the command before the hold ends (api/supervisors.h).
 * Brief commands of a worker share a keeper: see series.h.
 */
#ifndef COORDFS_CTL_RUN_RUN_H
#define COORDFS_CTL_RUN_RUN_H

#include <limits.h>

#include "ctl/run/cgroup.h"
#include "ctl/run/lease.h"
#include "ctl/run/output.h"
#include "ctl/run/stderr.h"
#include "ctl/run/witness.h"

#define RUN_TEXT_MAX (100u << 10) /* the kernel limits one variable or argument to 128 KiB */

enum run_outcome {
	RUN_EXITED,      /* the command has ended by itself */
	RUN_NOT_STARTED, /* the command could not be executed; a message has said why */
	RUN_NOT_HELD,    /* the hold was lost before the start */
	RUN_STOPPED,  /* coordctl was asked to end, and the command got a signal or never began */
	RUN_LOST,     /* the hold was lost, revoked, or no longer guaranteed */
	RUN_TIMEOUT,  /* the timeout of the queue was near */
	RUN_MAX_TIME, /* the command has run for `max_time_ms` */
	RUN_KILLED,   /* coordctl or its keeper was killed */
};

struct run_end {
	enum run_outcome outcome;
	int status;      /* of the command, as a shell reports it: 128 + N after signal N */
	int stop_signal; /* a signal has asked coordctl to end; 0: none */
	char killer[16]; /* what has killed the command, such as "SIGSEGV"; empty: nothing known */
	bool unsettled;  /* run_hold.settle has failed */
	/* A signal that coordctl has only passed on has killed the command, but not all its
	 * processes. These were ended. */
	bool left_processes;
};

struct run_hold {
	struct client *client; /* borrowed: has got the hold */
	struct lease_request renewal;
	/* Give the hold back, after the command has ended. This is called once, usually in the
	 * keeper, so it cannot change the memory of coordctl. false: it has failed, and said so. */
	bool (*settle)(void *arg, struct client *c, const struct run_end *end);
	void *arg;
};

/* The keeper of a series of commands: see series.h. Initialise with zeros. The runs of a series
 * have a hold, and must be alike except for `input` and for what their callbacks find in memory
 * from ctl_shared(). */
struct run_series {
	struct keeper_report *report; /* NULL: there is no keeper */
	pid_t keeper;
	int link;
	struct cgroup cgroup;
	struct witness
		*witness; /* of all its commands, from ctl_shared(); NULL: there was no command */
};

struct run {
	char **argv;
	int input;                        /* standard input of the command */
	const struct stderr_copy *errors; /* NULL: it has the standard error of coordctl */
	struct output *output;            /* NULL: it has the standard output of coordctl */
	/* Called in the command's process before execvp(), to change variables or `argv`; or NULL.
	 */
	void (*prepare)(void *arg);
	void *arg;
	const struct run_hold *hold; /* NULL: none */
	struct run_series *series;   /* NULL: the keeper ends with this command */
	bool in_pool;                /* no shell does job control for this process */
	bool offers_forward_hup;     /* name that option if the command outlives a SIGHUP */
	uint64_t max_time_ms;        /* 0: no limit */
	uint64_t grace_ms; /* how long the command may go on when coordctl is asked to end */
};

/* Signals are deferred when this returns: see signals.h. */
struct run_end run_command(const struct run *run);

/* End the keeper that waits for a next command, if there is one, and the witness. */
void run_series_end(struct run_series *series);

/* Find a program as execvp(3) does. A word with a slash counts as found. */
bool run_find(const char *word, char ret_file[PATH_MAX]);
/* A file for `run.input` with these bytes, and a newline after them if `line` is set. */
int run_input(const char *data, size_t len, bool line);
/* For `run.prepare`: put the first `len` bytes of that file into an environment variable if they
 * fit one; otherwise remove the variable. */
void run_export_input(const char *name, size_t len);

#endif
