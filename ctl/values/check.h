/*
 * check.h - the health check of `value run --check`.
 *
 * A process of its own runs the check again and again, so a check that hangs delays no renewal.
 * The service counts as healthy from a success until --check-failures failures in a row.
 */
#ifndef COORDFS_CTL_VALUES_CHECK_H
#define COORDFS_CTL_VALUES_CHECK_H

#include <sys/types.h>

#include "ctl/ctl.h"

struct check {
	pid_t pid;
	int changes; /* becomes readable when the health has changed */
};

/* Signals must be deferred. The service is not healthy at first. */
struct check check_start(const struct ctl *ctl);
/* Take the latest change, when `changes` is readable. If the process was killed, the service is not
 * healthy any more, and `changes` becomes -1. */
bool check_is_healthy(struct check *c);
/* End the process, and the check that it runs. */
void check_end(struct check *c);

#endif
