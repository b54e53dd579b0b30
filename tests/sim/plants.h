/*
 * plants.h - the known bugs that the simulator can switch on in the core.
 *
 * One list, by name, of the bugs in core/raft/plant.h, core/state/plant.h and core/plant.h.
 *
 * Any change of the core changes what a seed does, so the list names no seeds. If many seeds pass
 * before one shows a bug, make its moment more frequent (moments.c, profile.c), or write a script.
 */
#ifndef COORDFS_SIM_PLANTS_H
#define COORDFS_SIM_PLANTS_H

#include <stddef.h>
#include <stdint.h>

#include "tests/sim/sim.h"

struct sim_plant {
	const char *name;
	unsigned raft, state; /* masks for the plant.h of these parts */
	uint64_t node;        /* mask for core/plant.h */
	enum sim_bias bias;   /* kind of run in which the bug shows */
	unsigned features;    /* that it needs */
	const char *scenario; /* or the script that shows the bug, for those that few seeds show */
};

/* Find a bug by name. NULL: no such bug, or a program without planted bugs. */
const struct sim_plant *plant_find(const char *name);
/* All bugs. *ret_n is 0 in a program without planted bugs. */
const struct sim_plant *plant_list(size_t *ret_n);
/* NULL switches all bugs off. */
void plant_switch_on(const struct sim_plant *p);

#endif
