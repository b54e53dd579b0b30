/*
 * kernel_size.c - the bounds of the size in the kernel's inode.
 */
#include "fs/cache/state/kernel_size.h"

#include <errno.h>

#include "include/coordfs/util.h"

void kernel_size_is(struct kernel_size *s, uint64_t size)
{
	s->least = s->most = size;
}

static bool raise_most(struct kernel_size *s, uint64_t size)
{
	const bool grows = size > s->most;

	s->most = MAX(s->most, size);
	return grows;
}

bool kernel_size_may_be(struct kernel_size *s, uint64_t size)
{
	s->least = MIN(s->least, size);
	return raise_most(s, size);
}

bool kernel_size_written(struct kernel_size *s, uint64_t end)
{
	s->least = MAX(s->least, MIN(end, s->told));
	return raise_most(s, s->least);
}

void kernel_size_set_late(struct kernel_size *s, uint64_t size)
{
	/* The caller saves the inode in any case. */
	(void)kernel_size_count_late(s, true);
	(void)kernel_size_may_be(s, size);
	s->late = size;
	s->answer = LATE_PENDING;
}

void kernel_size_late_used(struct kernel_size *s)
{
	if (s->answer == LATE_PENDING) {
		s->answer = LATE_USED;
	}
}

bool kernel_size_count_late(struct kernel_size *s, bool has_inode_lock)
{
	if (s->answer == LATE_NONE) {
		return false;
	}
	if (has_inode_lock || s->answer == LATE_USED) {
		s->answer = LATE_NONE;
	}
	return kernel_size_may_be(s, s->late);
}

enum size_step kernel_size_step(const struct kernel_size *s, struct size_facts facts)
{
	if (kernel_size_is_certain(s)) {
		return SIZE_READY;
	}
	if (facts.error == -EBUSY) {
		return SIZE_WAITS;
	}
	if (facts.error != 0) { /* other calls take the size from their answer */
		return facts.has_handle ? SIZE_FAILS : SIZE_READY;
	}
	if (s->most > s->told) {
		return SIZE_SET;
	}
	if (facts.has_bytes) {
		return SIZE_RAISE;
	}
	/* Unlike a descriptor's own call, stat(2) and a writer's open(2) fetch no bytes. */
	return facts.has_handle ? SIZE_FETCH : SIZE_SET;
}
