/*
 * lease_report.h - the leases of the cluster and what each one holds, as JSON.
 */
#ifndef COORDFS_LEASE_REPORT_H
#define COORDFS_LEASE_REPORT_H

#include <stddef.h>
#include <stdint.h>

struct core;
struct json;

/* Answers from this node's memory. The caller frees the text. */
char *core_report_leases(struct core *c);
/* Write the same members about the leases that outlive a revoked client token without limits, and
 * add their ids. These are the leases of `clients`, which were connected with that token, and
 * those of all clients whose token is unknown. The call sorts `clients`. */
void core_report_left_leases(struct core *c, uint64_t *clients, size_t n_clients, struct json *j);

#endif
