/*
 * proc_stat.h - parses the stat file of a process or thread: see proc_pid_stat(5).
 */
#ifndef COORDFS_COMMON_PROC_STAT_H
#define COORDFS_COMMON_PROC_STAT_H

#include "include/coordfs/core.h"

struct proc_stat {
	struct core_task task;
	uint32_t ppid;
	uint32_t group;
	unsigned long threads; /* of its process */
	unsigned long flags;
	uint64_t ignored; /* bit N - 1: signal N */
	char state;
};

bool proc_stat_parse(const char *text, struct proc_stat *ret_stat);

#endif
