/*
 * kernel.c - the warnings about missing features of the kernel.
 */
#include "core/reports/kernel.h"

#include "core/base/base.h"

static const struct kernel_warning warnings[CORE_KERNEL_MAX_] = {
	[CORE_KERNEL_EXIT_STATUS] =
		{
			"coordd cannot learn the exit status of a worker that closes its queue "
			"before it exits, as `while read ...; done < QUEUE` does: the job of such "
			"a worker may count as done although it has failed",
			"run coordd as root outside a container, or use Linux 6.15 or later. Until "
			"then, use `coordctl queue run`, or begin workers with `exec < QUEUE`",
		},
	[CORE_KERNEL_DESCENDANTS] =
		{
			"coordd cannot find the processes that have inherited a lock: when the "
			"lock is lost, the command of `flock NAME COMMAND` gets no signal",
			"use Linux 5.14 or later, built with CONFIG_PROC_CHILDREN. Until then, use "
			"`coordctl lock run`",
		},
};

const struct kernel_warning *kernel_warning(enum core_kernel_feature missing)
{
	return &warnings[missing];
}

void core_kernel_lacks(struct core *c, enum core_kernel_feature missing)
{
	struct node *n = node_of_core(c);

	n->kernel_lacks[missing] = true;
	TRACE(&n->o.raft.trace, TRACE_WARN, "kernel.lacks", "text=\"%s\" advice=\"%s\"",
		warnings[missing].text, warnings[missing].advice);
}
