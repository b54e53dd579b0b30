/*
 * internal.h - structs and functions that only the files of store/ use.
 */
#ifndef COORDFS_STORE_INTERNAL_H
#define COORDFS_STORE_INTERNAL_H

#include "core/store/references.h"
#include "core/store/store.h"

enum sweep_step {
	SWEEP_RESTS,
	SWEEP_MARKS, /* marks what messages and values refer to, some in each tick */
	SWEEP_LISTS, /* compares what the store has with the marks */
};

struct sweep {
	enum sweep_step step;
	uint64_t due_ms;
	/* Bloom filter of the things that the state may refer to. */
	uint64_t *marks; /* owned */
	size_t n_marks;
	uint64_t seed;
	uint64_t queue; /* MARKS: the next message is in this queue or a later one */
	uint64_t id;    /* and comes after this message of it */
	uint64_t file;  /* then the next value is one after this */
	uint64_t listed_ms;
	uint64_t led_term; /* the last term in which this node has led */
};

enum check_step {
	CHECK_RESTS,
	CHECK_WALKS,      /* the next slice is due */
	CHECK_ASKS,       /* the store has not answered for the whole slice */
	CHECK_CATCHES_UP, /* with the log, before it believes that parts are missing */
};

struct check {
	enum check_step step;
	bool is_wanted;  /* there is a reason to check that is newer than `begun_ms` */
	bool has_counts; /* the last whole check has found something missing */
	uint64_t begun_ms, due_ms;
	uint64_t again_ms; /* store_changed(); 0: no repetition is due */
	struct references references;
	uint64_t missing[REFERRERS_]; /* so far */
	uint64_t last_counted;        /* the number of a referrer; 0: none yet */
	uint64_t named; /* hash of the key in the last store.former_missing; 0: none */
	/* Of the slice: */
	bool is_last;
	uint64_t first_request;
	size_t unanswered;
	bool has_misses;
	bool is_missed[REFERENCES_MAX];
	uint64_t asked_in;  /* the incarnation that has called node->ask_commit(); 0: none */
	uint64_t question;  /* its result */
	uint64_t committed; /* its answer, or 0 */
};

/* The count of bypassed.c. */
struct bypassed {
	uint64_t bytes; /* the result of the last round */
	uint64_t due_ms;
	uint64_t sum;             /* of this round so far */
	uint64_t queue, id, file; /* as in struct sweep */
};

/* Dropped from the store at `due_ms`. */
struct late_drop {
	struct stored what;
	uint64_t due_ms;
	struct late_drop *prev, *next; /* store->late, in order of time */
};

/* A client's side of its uploads. */
struct uploader {
	bool server_stores; /* as the last ServerView has said, and the next one, too */
	enum store_state server_state;
	bool server_lags;
	struct upload *open;   /* uthash, by number; owned: those without an answer */
	struct upload *unsent; /* borrowed: the first of them that was not sent */
	size_t sent_bytes;
	size_t window_bytes;
	uint64_t last_stale; /* uploads up to this number have begun on a former link */
	uint64_t settled;
	uint64_t confirmed_ms; /* when the last upload has succeeded */
};

struct store {
	uint64_t last_number;
	uint64_t last_request;
	struct store_fetch *fetches; /* uthash; owned */
	struct store_fetch *unsent;  /* borrowed: the first that a client has not sent */
	size_t n_sent;
	size_t sent_bytes;
	struct late_drop *late; /* utlist; owned */
	size_t n_late;
	struct sweep sweep;
	struct check check;
	struct uploader uploader;
	struct bypassed bypassed;
	bool unreplicated; /* store_hear_unreplicated() */
};

/* A fetch of a client is about to be freed. */
void store_remote_leave(struct node *n, const struct store_fetch *f);

/* store_put() and store_drop_thing() of a client. */
void upload_begin(struct node *n, const struct stored_thing *thing, const struct core_bytes *parts,
	size_t count);
void upload_cancel(struct node *n, const struct stored_thing *thing);
void upload_fini(struct node *n);

/* The state refers to `thing`: the sweep that is under way must keep it. */
void sweep_mark(struct node *n, const struct stored_thing *thing);
void sweep_tick(struct node *n);
/* The first queue with this serial or a later one; NULL: none. */
const struct queue *store_queue_from(const struct node *n, uint64_t serial);

void check_tick(struct node *n);
void bypassed_tick(struct node *n);

#endif
