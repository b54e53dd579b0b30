/*
 * pod.h - names the pod or container of a process, for reports.
 *
 * Kubernetes gives a pod its name as host name, and Docker and podman give a container its id. Only
 * a coordd with CAP_SYS_ADMIN can ask for the host name of another UTS namespace.
 */
#ifndef COORDFS_FS_POD_H
#define COORDFS_FS_POD_H

#include "include/coordfs/core.h"

/* The host name of the process, borrowed until the next call. NULL: it is that of coordd or of the
 * machine, or unknown. Only for the loop's thread. */
const char *pod_of(const struct core_task *task);

#endif
