/*
 * makers.h - this node's makers of ephemeral values: see coordfs/cache/ephemeral.h.
 *
 * makers.c has the table and its records in the journal. ephemeral.c compares the table with the
 * values in the state, and removes or makes values until the two agree. checks.c says when it
 * does so for which value.
 */
#ifndef COORDFS_CACHE_MAKERS_H
#define COORDFS_CACHE_MAKERS_H

#include "include/coordfs/cache/ephemeral.h"
#include "core/cache/internal.h"

/* A file that has a mark in the state, or makers here. */
struct ephemeral {
	struct node *node; /* borrowed */
	uint64_t file;
	struct maker *makers;   /* utlist; borrowed */
	struct heap_node due;   /* in caches->checks, unless only an event can change anything */
	struct core_watch mark; /* in caches->marks */
	uint64_t allowed_lease; /* the last one that this node's HTTP tokens let hold the value */
	uint64_t ended_lease;   /* after which the value waits for its standby, */
	uint64_t ended_ms;      /* and since when */
	UT_hash_handle hh;      /* caches->ephemerals */
};

struct maker {
	struct node *node;        /* borrowed */
	uint64_t file;            /* the value that it has marked last, which may be gone */
	uint64_t made;            /* a hidden value that is to take the place of `file`; 0: none */
	uint64_t until_ms;        /* the end of its lease, with CORE_MAKER_LEASED */
	uint64_t renewed_to_ms;   /* that end without the extensions after outages */
	uint64_t bearer;          /* the HTTP token of that lease; 0: none */
	struct core_cache_op *op; /* borrowed: waits for a line, or creates `made`; or NULL */
	/* The copy. */
	struct core_cache_attr attr; /* attr.maker.owner is the key of the table */
	struct core_data *data;      /* owned */
	bool reverted;               /* the value has yet to get `data`: core_ephemeral_revert() */
	uint64_t dir;
	size_t name_len;
	char name[CORE_NAME_MAX];
	struct ephemeral *of;      /* borrowed: that of `file` */
	struct maker *prev, *next; /* of->makers */
	UT_hash_handle hh;         /* caches->makers */
};

/* makers.c */
struct maker *maker_find(const struct node *n, uint64_t owner); /* NULL: there is none */
void maker_set_name(struct maker *m, uint64_t dir, struct core_name name);
void maker_save(const struct maker *m);
void maker_end(struct maker *m);
/* Is the mark of a maker of this node, living or not? */
bool mark_is_own(const struct node *n, const struct core_maker *mark);
/* The owner of this ephemeral value that `mark` names, if that owner is on this node; or NULL. */
struct maker *maker_here(const struct node *n, uint64_t file, const struct core_maker *mark);
/* Does the maker of this mark live, as far as this node knows? */
bool maker_lives(const struct node *n, uint64_t file, const struct core_maker *mark);
/* Has the lease of this mark ended, while that of its standby lives? */
bool mark_awaits_standby(const struct node *n, const struct core_maker *mark);
/* May the value be changed, to this size? `maker`: as in struct core_cache_change. */
enum status makers_refusal(const struct node *n, const struct core_cache_info *is,
	const struct core_maker *maker, uint64_t size);
/* The image was changed here: set its mark, and update the maker's copy. `whole`: all its bytes
 * were replaced. */
void makers_changed(
	struct node *n, struct cache_image *im, const struct core_maker *maker, bool whole);
/* `ends`: also for the next process. */
void makers_clear(struct node *n, bool ends);

/* ephemeral.c */
/* Is the value ephemeral, and has its maker ended, or lost the right to it? Certain only with the
 * value's line. */
bool ephemeral_is_unmade(const struct node *n, const struct value *v);
/* A program is about to change the value, whose line is here: give it the copy first, if it needs
 * that. */
void ephemeral_catch_up(struct node *n, const struct value *v);
void ephemeral_tick(struct node *n);

/* checks.c */
/* Check the file at the next tick. */
struct ephemeral *check_soon(struct node *n, uint64_t file);
/* The same if the file has had a mark, or makers here. Needs no state, as for the losses of a
 * predecessor. */
void check_if_ephemeral(struct node *n, uint64_t file);
/* The value is about to be removed. */
void check_gone(struct node *n, uint64_t file);
/* Check it at this time, unless it is due earlier. */
void check_by(struct ephemeral *e, uint64_t at_ms);
/* The next one that is due; NULL: none is. */
struct ephemeral *check_due(const struct node *n);
/* Plan the next check: at this time (UINT64_MAX: none), or after an event. May free `e`. */
void check_done(struct ephemeral *e, uint64_t next_ms);
void checks_changed(struct node *n, const struct value_change *change);
void checks_fini(struct node *n);

#endif
