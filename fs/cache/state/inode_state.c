/*
 * inode_state.c - the moves between the states of an inode of a value.
 */
#include "fs/cache/state/inode_state.h"

#include "include/coordfs/check.h"

void invalidation_check(const struct invalidation *i)
{
	ASSERT(!i->again || invalidation_is_running(i));
	ASSERT(!i->inherited || invalidation_is_recalled(i));
}

static void move(struct invalidation *i, enum inode_state state)
{
	i->state = state;
	invalidation_check(i);
}

bool invalidation_refresh(struct invalidation *i)
{
	if (invalidation_is_running(i)) {
		i->again = true;
		return false;
	}
	move(i, i->state == INODE_RECALLED ? INODE_REFRESHING_RECALLED : INODE_REFRESHING);
	return true;
}

void invalidation_recall(struct invalidation *i, bool inherited)
{
	i->inherited = i->inherited || inherited;
	if (!invalidation_is_recalled(i)) {
		move(i, i->state == INODE_REFRESHING ? INODE_REFRESHING_RECALLED : INODE_RECALLED);
	}
}

void invalidation_begin_recall(struct invalidation *i)
{
	ASSERT(i->state == INODE_RECALLED);
	move(i, INODE_RECALLING);
}

enum invalidation_result invalidation_done(struct invalidation *i, bool missed)
{
	const bool was_recall = i->state == INODE_RECALLING;

	ASSERT(invalidation_is_running(i));
	if (i->again || missed) {
		i->again = false;
		return INVALIDATION_REPEAT;
	}
	move(i, invalidation_is_recalled(i) ? INODE_RECALLED : INODE_IDLE);
	return was_recall ? INVALIDATION_DROPPED : INVALIDATION_REFRESHED;
}

bool invalidation_dropped(struct invalidation *i)
{
	const bool inherited = i->inherited;

	ASSERT(!invalidation_is_running(i));
	i->inherited = false;
	move(i, INODE_IDLE);
	return inherited;
}
