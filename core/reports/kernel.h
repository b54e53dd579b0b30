/*
 * kernel.h - what the kernel of this machine does not give to the mount, and what that costs.
 */
#ifndef COORDFS_REPORTS_KERNEL_H
#define COORDFS_REPORTS_KERNEL_H

#include "coordfs/core.h"

struct kernel_warning {
	const char *text;
	const char *advice;
};

/* For the log and for status/problems. */
const struct kernel_warning *kernel_warning(enum core_kernel_feature missing);

#endif
