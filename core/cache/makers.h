/*
 * makers.h - this node's makers of ephemeral values: see coordfs/ephemeral.h.
 *
 * makers.c has the table and its records in the journal. ephemeral.c compares the table with the
 * values in the state, and removes or makes values until the two agree.
 */
#ifndef COORDFS_CACHE_MAKERS_H
#define COORDFS_CACHE_MAKERS_H

#include "include/coordfs/ephemeral.h"
#include "core/cache/internal.h"

struct maker {
	struct node *node;        /* borrowed */
	uint64_t file;            /* the value that it has marked last, which may be gone */
	uint64_t made;            /* a hidden value that is to take the place of `file`; 0: none */
	uint64_t until_ms;        /* the end of its lease, with CORE_MAKER_LEASED */
	uint64_t bearer;          /* the HTTP token of that lease; 0: none */
	struct core_cache_op *op; /* borrowed: waits for a line, or creates `made`; or NULL */
	/* The copy. */
	struct core_cache_attr attr; /* attr.maker.owner is the key of the table */
	struct core_data *data;      /* owned */
	bool reverted;               /* the value has yet to get `data`: core_ephemeral_revert() */
	uint64_t dir;
	size_t name_len;
	char name[CORE_NAME_MAX];
	UT_hash_handle hh; /* caches->makers */
};

/* makers.c */
struct maker *maker_find(const struct node *n, uint64_t owner); /* NULL: there is none */
void maker_set_name(struct maker *m, uint64_t dir, struct core_name name);
void maker_save(const struct maker *m);
void maker_end(struct maker *m);
/* Is the mark of a maker of this node, living or not? */
bool mark_is_own(const struct node *n, const struct core_maker *mark);
/* The node that a new mark names; 0: a member would drop it. */
uint64_t mark_node(const struct node *n);
/* The maker of the mark, if it is one of this node that has marked this value; or NULL. */
struct maker *maker_here(const struct node *n, uint64_t file, const struct core_maker *mark);
/* Does the maker of this mark live, as far as this node knows? */
bool maker_lives(const struct node *n, uint64_t file, const struct core_maker *mark);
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
/* Have a pass by this time, or as soon after it as passes follow each other. */
void ephemeral_pass_by(struct node *n, uint64_t at_ms);
/* Have a pass soon: at the next tick, if there are so few makers that it is cheap. */
void ephemeral_hurry(struct node *n);
void ephemeral_tick(struct node *n);

#endif
