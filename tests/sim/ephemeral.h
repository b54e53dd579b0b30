/*
 * ephemeral.h - services that announce themselves by ephemeral values, in runs with WITH_EPHEMERAL.
 *
 * Each node has one service at a time, which opens one of a few names as a program does in the
 * mount, writes its serial number, and later ends. Several may have the same name. Checked:
 *
 *   - no value is removed while its service lives and that node has a session;
 *   - an ephemeral value has the bytes of the service that its mark names;
 *   - when the faults are over, a name has a value if and only if a service has it open, and the
 *     mark is of such a service, whose node has a session;
 *   - after that, an outage of the servers neither removes nor changes a value.
 */
#ifndef TESTS_SIM_EPHEMERAL_H
#define TESTS_SIM_EPHEMERAL_H

#include "include/coordfs/cache/ephemeral.h"

struct sim;
struct sim_node;

struct sim_service {
	struct sim_node *node; /* borrowed; NULL: the node has never run */
	uint32_t serial;       /* its pid and its bytes; 0: no service runs */
	unsigned name;
	uint64_t file; /* the value that it has open and marked; 0: it is still starting */
	struct core_cache_op *op;
	uint64_t plan;
};

void ephemeral_node_up(struct sim_node *n);
void ephemeral_node_gone(struct sim_node *n, bool mount_stays);
/* As in struct core_listener. */
bool ephemeral_has_writer(void *node, uint64_t file);
void ephemeral_remade(void *node, uint64_t former, uint64_t file);
bool ephemeral_gone(void *node, const struct core_cache_info *last);
bool ephemeral_is_well(struct sim *s, char *why, size_t size);
/* Call this when all is well. */
void ephemeral_outlast_outage(struct sim *s);

#endif
