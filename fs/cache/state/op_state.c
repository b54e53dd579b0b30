/*
 * op_state.c - the moves between the states of a request on cache/.
 */
#include "fs/cache/state/op_state.h"

#include <errno.h>

#include "include/coordfs/check.h"
#include "fs/base/status_errno.h"

enum status op_ran(const struct op_progress *p, enum status st)
{
	return st == ST_WAITING && p->interrupted ? ST_CANCELLED : st;
}

void op_wait(struct op_progress *p, bool sleeps, bool parks)
{
	ASSERT(p->state == OP_RUNNING);
	if (sleeps) {
		p->state = OP_SLEEPING;
	} else {
		p->state = parks ? OP_PARKED : OP_ASKING;
	}
}

enum status op_wake(struct op_progress *p, enum status st)
{
	const bool retries = p->state == OP_RETRYING && st == ST_CANCELLED;

	ASSERT(p->state != OP_RUNNING);
	p->state = OP_RUNNING;
	return retries ? ST_OK : st;
}

bool op_retry(struct op_progress *p)
{
	if (!op_is_asking(p)) {
		return false;
	}
	p->state = OP_RETRYING;
	return true;
}

void op_give_up(struct op_progress *p, int answer)
{
	p->given_up = answer;
	if (p->state == OP_RETRYING) {
		p->state = OP_ASKING;
	}
}

bool op_has_timed_out(const struct op_progress *p, enum status st)
{
	return st == ST_TIMEOUT || (st == ST_CANCELLED && p->given_up == ETIMEDOUT);
}

int op_errno(const struct op_progress *p, enum status st, bool written)
{
	if (written && (st == ST_SHUTDOWN || p->given_up == ESHUTDOWN)) {
		return ETIMEDOUT; /* ESHUTDOWN promises that nothing was done */
	}
	if (st == ST_CANCELLED && p->given_up != 0) {
		return p->given_up;
	}
	return st == ST_STALE ? ESTALE : errno_of(st);
}
