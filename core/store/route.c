/*
 * route.c - decides where the next bytes go: to the store, into the log, nowhere yet, or not at
 * all.
 */
#include "core/store/route.h"

#include "include/coordfs/util.h"

enum store_route store_route(const struct store_facts *f)
{
	/* A write-back can neither fail nor wait: all later changes of the node are behind it.
	 * A last line can wait, but its writer may never hear of a failure. */
	const bool is_accepted = f->kind == BYTES_OF_WRITE_BACK || f->kind == BYTES_OF_LAST_LINE;
	const bool is_push = f->kind == BYTES_OF_PUSH || f->kind == BYTES_OF_LAST_LINE;
	const enum store_route without_room = is_accepted ? TO_LOG : TO_BE_REFUSED;

	if (!f->bulk || f->urgent || f->failure == ST_BUSY) {
		return TO_LOG;
	}
	if (f->failure != ST_OK) {
		return without_room;
	}
	switch (f->state) {
	case STORE_READY:
		return TO_STORE;
	case STORE_FULL: /* a push may still fit, and gets the store's own answer */
		return is_push ? TO_STORE : without_room;
	case STORE_AWAY:
		return is_push ? TO_NOWHERE_YET : TO_LOG;
	case STORE_UNREPLICATED:
		return TO_LOG;
	}
	UNREACHABLE();
}
