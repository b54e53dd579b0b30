/*
 * queues.h - the queues of directories and the table of names, for the files of fs/schedule/.
 */
#ifndef COORDFS_FS_SCHEDULE_QUEUES_H
#define COORDFS_FS_SCHEDULE_QUEUES_H

#include <uthash.h>

#include "fs/schedule/schedule.h"

/* A directory that has had calls lately. */
struct dir_queue {
	uint64_t dir;
	struct queue_place *places; /* utlist */
	size_t n_calls;
	struct scheduled *comparison; /* borrowed: in `places`; or NULL */
	struct scheduled *urgent;     /* borrowed: the last call that has overtaken; or NULL */
	uint64_t paid_ms;             /* when its budget of SCHEDULE_BURST calls is whole again */
	uint64_t busy_until_ms;
	uint64_t next_ms;        /* while it is busy: of its next call */
	uint64_t next_repeat_ms; /* repeated writes are held until then */
	uint64_t awaited; /* another directory or a restart waits for the calls up to this number */
	UT_hash_handle hh;
};

/* The order of the merged calls of a name. Each of the first three outdates those behind it. */
enum name_step {
	STEP_GOES,
	STEP_MADE,
	STEP_COMES,
	STEP_WRITE,
	STEP_MOVES, /* within the private directory, for IN_MOVE_SELF */
	STEP_ATTRIB,
	STEPS_
};

/* A name that calls have. A private one stands for an inode. */
struct waiting_name {
	size_t n_calls;
	size_t n_changes; /* of these, the ones with call_changes_names() */
	/* Borrowed, or NULL. These calls follow each other in their queue, none of them has begun,
	 * and no later call has the name. */
	struct scheduled *steps[STEPS_];
	struct scheduled *held; /* borrowed, or NULL: the last call of the name */
	UT_hash_handle hh;
	uint64_t key[3]; /* the directory; of a private name, also the file and the inode */
	char bytes[];    /* also part of the key */
};

struct dir_queue *dir_queue_find(const struct schedule *s, uint64_t dir);
struct dir_queue *dir_queue_get(struct schedule *s, uint64_t dir);
struct waiting_name *calls_find_name(const struct schedule *s, const struct call_name *n);

/* The name that decides about the first queue of a call: the target only if it alone has one. */
static inline size_t call_side(const struct call *c)
{
	return c->names[0].dir == 0 && c->names[1].dir != 0 ? 1 : 0;
}

static inline bool call_has_two_names(const struct call *c)
{
	return c->names[0].dir != 0 && c->names[1].dir != 0;
}

static inline bool call_has_two_dirs(const struct call *c)
{
	return call_has_two_names(c) && c->names[0].dir != c->names[1].dir;
}

/* Puts a copy of the call at the end of its queues. */
struct scheduled *calls_append(struct schedule *s, const struct call *call, uint64_t now_ms);
/* Puts a copy of a call with one queue beside a waiting call, whose age it gets. */
struct scheduled *calls_insert(
	struct schedule *s, const struct call *call, struct queue_place *beside, bool before);
/* Puts a copy of an urgent call before the waiting calls of its queue that are not urgent. It goes
 * to the end if its name has calls, or if those that it would overtake are late. */
void calls_overtake(struct schedule *s, const struct call *call, uint64_t now_ms);
/* Keeps a copy of a call with one name outside the queues. */
void calls_hold(struct schedule *s, const struct call *call, uint64_t now_ms);
void calls_remove(struct schedule *s, struct scheduled *call);
/* A call that becomes listed goes to the end of the list. */
void calls_move(struct schedule *s, struct scheduled *call, enum scheduled_state state);
/* No later call is merged with the calls that the names of this one have so far. */
void calls_seal(struct scheduled *call);

/* merge.c: replaces a waiting rename between two directories by a call in each. */
void merge_split(struct schedule *s, struct scheduled *call);

/* repeats.c. True: the call is held, or a held one stands for it. */
bool repeats_hold(struct schedule *s, const struct call *c, uint64_t now_ms);
/* These put held calls into their queues. The first: those that must come before `c`. */
void repeats_release_before(struct schedule *s, const struct call *c);
void repeats_release_due(struct schedule *s, uint64_t now_ms);
void repeats_release_all(struct schedule *s);

#endif
