/*
 * route.c - decides where the next bytes go: to the store, into the log, nowhere yet, or not at
 * all.
 */
#include "core/store/route.h"

#include "include/coordfs/util.h"

enum store_route store_route(const struct store_facts *f)
{
	/* A write-back can neither fail nor wait: all later changes of the node are behind it. */
	const enum store_route without_room =
		f->kind == BYTES_OF_WRITE_BACK ? TO_LOG : TO_BE_REFUSED;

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
		return f->kind == BYTES_OF_PUSH ? TO_STORE : without_room;
	case STORE_AWAY:
		return f->kind == BYTES_OF_PUSH ? TO_NOWHERE_YET : TO_LOG;
	case STORE_UNREPLICATED:
		return TO_LOG;
	}
	UNREACHABLE();
}
