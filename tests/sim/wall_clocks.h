/*
 * wall_clocks.h - wall clocks that differ and jump, and the checks that they do no harm.
 *
 * All wall clocks differ by some milliseconds. In most runs, those of one server and of all clients
 * are also wrong by minutes to years, and jump.
 */
#ifndef COORDFS_SIM_WALL_CLOCKS_H
#define COORDFS_SIM_WALL_CLOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim;
struct sim_node;

struct wall_clock {
	int64_t small_ms; /* what NTP leaves */
	int64_t wrong_ms;
	uint64_t jumps;   /* so far */
	uint64_t jump_us; /* of the next one */
};

struct wall_clocks {
	bool has_log;   /* a command was applied: each later leader knows a time that has passed */
	bool misled;    /* the wrong clock has been half of the voters, or all */
	bool restarted; /* a server has been without the cluster's time since then */
	/* The range of the steady time less the true one, over all nodes that have acted by it. */
	bool measured;
	int64_t least_ms;
	int64_t most_ms;
};

uint64_t wall_clock_ms(struct sim_node *n);
/* Check the node's time, at the end of its turn. */
void wall_clocks_check(struct sim_node *n);
/* A delay or a time to live may end so much too soon, by what the nodes' clocks have shown. */
uint64_t wall_clocks_slack_us(const struct sim *s);
/* Have all values with a time to live expired? */
bool wall_clocks_are_well(struct sim *s, char *why, size_t size);

#endif
