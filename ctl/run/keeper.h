/*
 * keeper.h - what coordctl and its keeper share: see run.h.
 */
#ifndef COORDFS_CTL_RUN_KEEPER_H
#define COORDFS_CTL_RUN_KEEPER_H

#include "ctl/run/cgroup.h"
#include "ctl/run/descendants.h"
#include "ctl/run/run.h"
#include "ctl/run/terminal.h"

enum keeper_progress {
	KEEPER_SUPERVISES,
	KEEPER_SETTLES, /* the command is over, and `end` says how */
	KEEPER_WAITS,   /* the hold is settled, and the keeper can take another command: series.h */
	KEEPER_DONE,
};

struct keeper_command {
	pid_t group;            /* 0: not started */
	pid_t proc_group;       /* the same, as /proc numbers it */
	bool is_taken;          /* the keeper has got the job, and may have started it */
	bool not_started;       /* execvp() has failed */
	_Atomic bool has_ended; /* its own process; descendants may be left */
	struct run_end end;
};

/* Shared memory that the keeper and the new command write. coordctl reads it after the keeper has
 * ended, or has sent something; only `has_ended` at any time. */
struct keeper_report {
	struct process_id keeper;
	const char *node; /* to which a waiting keeper is connected */
	_Atomic enum keeper_progress progress;
	struct keeper_command command;
};

/* What coordctl prepares anew for each command. */
struct keeper_job {
	int input;
	struct lease lease; /* if there is a hold */
	struct terminal terminal;
};

#define KEEPER_LINK_DONE 0 /* from the keeper: its progress has become KEEPER_WAITS */

struct keeper_setup {
	const struct run *run;
	struct keeper_report *report;
	struct cgroup cgroup; /* of all commands of this keeper */
	struct keeper_job job;
	struct children older; /* of coordctl, from before the command */
	int signals;           /* from signals_open() */
	/* A socket between the two. A packet of one byte is KEEPER_LINK_DONE, or the number of a
	 * signal: one that coordctl has got, or one that has stopped the command. A longer packet
	 * is the next job. The keeper sees the socket's end when coordctl is killed. */
	int link;
};

/* Be the keeper. The caller is a new child of coordctl. */
_Noreturn void keeper_main(struct keeper_setup *setup);

/* Start the command as a child of the keeper. It leads its process group when this returns.
 * -1: there is no process, and a message has said why (spawn.c). `ret_output` gets the pipe for
 * output_read(), or -1. */
pid_t keeper_spawn(struct keeper_setup *setup, int *ret_output);

#endif
