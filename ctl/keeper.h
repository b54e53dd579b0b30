/*
 * keeper.h - what coordctl and its keeper share: see run.h.
 */
#ifndef COORDFS_CTL_KEEPER_H
#define COORDFS_CTL_KEEPER_H

#include "ctl/cgroup.h"
#include "ctl/descendants.h"
#include "ctl/run.h"
#include "ctl/terminal.h"

enum keeper_progress {
	KEEPER_SUPERVISES,
	KEEPER_SETTLES, /* the command is over, and `end` says how */
	KEEPER_DONE,
};

/* Shared memory that the keeper and the new command write. coordctl reads it after the keeper has
 * ended, or has reported a stop. */
struct keeper_report {
	struct process_id keeper;
	pid_t group;      /* of the command; 0: not started */
	pid_t proc_group; /* the same, as /proc numbers it */
	bool not_started; /* execvp() has failed */
	enum keeper_progress progress;
	struct run_end end;
};

struct keeper_setup {
	const struct run *run;
	struct keeper_report *report;
	struct lease lease; /* if there is a hold */
	struct cgroup cgroup;
	struct terminal terminal;
	int signals; /* from signals_open() */
	/* A socket between the two. Each byte is the number of a signal: one that coordctl has got,
	 * or one that has stopped the command. The keeper sees its end when coordctl is killed. */
	int link;
};

/* Be the keeper. The caller is a new child of coordctl. */
_Noreturn void keeper_main(struct keeper_setup *setup);

/* Start the command as a child of the keeper. It leads its process group when this returns.
 * -1: there is no process, and a message has said why (spawn.c). */
pid_t keeper_spawn(struct keeper_setup *setup);

#endif
