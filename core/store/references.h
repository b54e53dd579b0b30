/*
 * references.h - a walk over all that the state refers to in the store, in slices.
 *
 * The state changes between two slices. The walk finds each reference that has been in the state
 * since it began, also if that moves: from a draft to its value, from a value to a history, or to
 * another queue. It can find a job twice that moves, and need not find what is new.
 */
#ifndef COORDFS_STORE_REFERENCES_H
#define COORDFS_STORE_REFERENCES_H

#include <uthash.h>

#include "core/base/base.h"

#define REFERENCES_MAX                                                                             \
	1024u /* in a slice; arbitrary: asking for them takes a millisecond or two                 \
	       */

/* In the order of the walk, which is the direction in which pieces move. */
enum referrer {
	REFERRER_VALUE,
	REFERRER_FORMER_VALUE,
	REFERRER_JOB,
	REFERRERS_,
};

struct reference {
	struct stored what;
	uint32_t len;
	uint64_t number; /* of its job, value or former value in this walk, from 1 on */
	uint64_t owner;  /* the number of a value, or the serial of an entry or of a queue */
	uint64_t place;  /* the number of a piece, or the id of a message */
};

/* Zero-initialised: it has not begun. */
struct references {
	/* The last slice, which has one kind of referrer, and at most one history: */
	enum referrer kind;
	struct reference *at; /* owned */
	size_t n;

	size_t steps, bytes; /* that the slice has cost */
	uint64_t last_number;
	bool kind_is_done;
	uint64_t last_file; /* newer values are left out */
	uint64_t done;      /* the last value or entry that is finished, or queue that is begun */
	uint64_t last_entry;
	struct {
		char bytes[CORE_NAME_MAX];
		size_t len; /* 0: none yet */
	} history;
	struct {
		uint64_t owner;
		bool is_past_draft;
		size_t piece;
	} next;
	struct span *spans; /* uthash; owned: the messages of begun queues that are left */
};

void references_begin(struct references *r, const struct node *n);
/* Take the next slice, which may be empty. */
void references_next(struct references *r, const struct node *n);
/* Is nothing left after this slice? Until the next slice, jobs that move can change that. */
bool references_are_done(const struct references *r);
/* Does the state still have this reference of the slice, at the same place? */
bool references_has(const struct references *r, const struct node *n, const struct reference *ref);
/* The entry that has this reference to a former value. NULL: none any more. */
const struct history_entry *references_entry(
	const struct references *r, const struct node *n, const struct reference *ref);
void references_event(struct references *r, const struct queue_event *e);
void references_fini(struct references *r);

#endif
