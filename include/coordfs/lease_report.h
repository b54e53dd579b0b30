/*
 * lease_report.h - the leases of the cluster and what each one holds, as JSON.
 */
#ifndef COORDFS_LEASE_REPORT_H
#define COORDFS_LEASE_REPORT_H

struct core;

/* Answers from this node's memory. The caller frees the text. */
char *core_report_leases(struct core *c);

#endif
