/*
 * readiness.h - the failure tolerance of the cluster, as this machine sees it.
 */
#ifndef COORDFS_REPORTS_READINESS_H
#define COORDFS_REPORTS_READINESS_H

#include "core/base/base.h"

/* How many servers may fail now. 0 on a machine without a leader or a session, which cannot know.
 */
unsigned readiness_tolerance(const struct node *n);

#endif
