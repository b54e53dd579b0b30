/*
 * reserve.c - compares the lowest free descriptor with the limit: see reserve.h.
 */
#include "common/reserve.h"

#include <sys/eventfd.h>
#include <sys/resource.h>

#include "common/files.h"
#include "include/coordfs/util.h"

bool reserve_has_room(enum reserve kept)
{
	CLEANUP(closep) const int lowest = eventfd(0, EFD_CLOEXEC);
	struct rlimit files = {0};
	rlim_t part;

	(void)getrlimit(RLIMIT_NOFILE, &files); /* cannot fail */
	part = MIN(files.rlim_cur / 8, RESERVE_PART_MAX);
	return lowest >= 0 && (rlim_t)lowest + kept * part < files.rlim_cur;
}
