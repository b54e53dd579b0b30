/*
 * status_rules.h - decides from the reports of a node whether `coordctl status` succeeds.
 */
#ifndef COORDFS_CTL_CLUSTER_STATUS_RULES_H
#define COORDFS_CTL_CLUSTER_STATUS_RULES_H

#include <cjson/cJSON.h>
#include <stdbool.h>

/* Does the report list only problems that may be intended, or none? */
bool status_has_no_fault(const cJSON *problems);
/* Can the node do what needs the cluster? `checks`: it must also report no fault. */
bool status_succeeds(const cJSON *raft, const cJSON *problems, bool checks);

#endif
