/*
 * inode_state.h - whether the kernel is being told to drop what it has of an inode, and for whom.
 *
 * Pure: fs/cache/invalidate.c has the notifier do the work. A refresh is for a request of this
 * mount, and a recall for the core. A refresh does not count for a recall that came meanwhile.
 *
 *    IDLE <------------done------------ REFRESHING
 *    |  ^  -----------refresh--------->     |
 *  recall dropped                         recall
 *    v  |  -----------refresh--------->     v
 *    RECALLED <--------done------------ REFRESHING_RECALLED
 *    |  ^
 *  begin done
 *    v  |
 *    RECALLING
 */
#ifndef COORDFS_FS_INODE_STATE_H
#define COORDFS_FS_INODE_STATE_H

#include <stdbool.h>

/* What invalidation_check() asserts:
 *   state                the notifier works  the core waits  again  inherited
 *   IDLE                 no                  no              no     no
 *   RECALLED             no                  yes             no     may be
 *   REFRESHING           yes                 no              may be no
 *   REFRESHING_RECALLED  yes                 yes             may be may be
 *   RECALLING            yes                 yes             may be may be
 */
enum inode_state {
	INODE_IDLE,
	INODE_RECALLED, /* only within a callback: parked requests run before the recall begins */
	INODE_REFRESHING,
	INODE_REFRESHING_RECALLED,
	INODE_RECALLING,
};

struct invalidation {
	enum inode_state state;
	bool again;     /* the notifier must repeat its work */
	bool inherited; /* the recall is for what a killed process has told the kernel */
};

void invalidation_check(const struct invalidation *i);

/* Does the notifier work on the inode? Requests for attributes and changes are then parked. */
static inline bool invalidation_is_running(const struct invalidation *i)
{
	return i->state != INODE_IDLE && i->state != INODE_RECALLED;
}

/* Does the core wait until the kernel has dropped everything? */
static inline bool invalidation_is_recalled(const struct invalidation *i)
{
	return i->state != INODE_IDLE && i->state != INODE_REFRESHING;
}

/* true: start the notifier. Otherwise it is running, and will be started again. */
bool invalidation_refresh(struct invalidation *i);
void invalidation_recall(struct invalidation *i, bool inherited);
/* The notifier is started for the recall. Only in INODE_RECALLED. */
void invalidation_begin_recall(struct invalidation *i);

enum invalidation_result {
	INVALIDATION_REPEAT,    /* start the notifier again */
	INVALIDATION_REFRESHED, /* a recall may have to begin now */
	INVALIDATION_DROPPED,   /* call invalidation_dropped() */
};

/* The notifier has finished. `missed`: the kernel may still build the inode from an old answer. */
enum invalidation_result invalidation_done(struct invalidation *i, bool missed);
/* The kernel has nothing of the inode, and the notifier is not running. true: it may have had what
 * a killed process had told it. */
bool invalidation_dropped(struct invalidation *i);

#endif
