/*
 * history.h - the histories of values in the state: docs/internals/decisions/0070.
 *
 * An entry has what one path was before one command. A history has its entries in the order of the
 * log, and once more by path, in a tree of names. Clients have no histories.
 *
 * True between two commands (state_check() asserts it):
 *   - the serials of a history's entries have no gap, and their times do not fall;
 *   - no entry is older than `since_us`, or newer than the clock;
 *   - each name but the root has an entry or a child;
 *   - `bytes` is the sum of the entries' costs, and both limits hold;
 *   - each stored piece is held as often as entries refer to it.
 */
#ifndef COORDFS_STATE_HISTORY_HISTORY_H
#define COORDFS_STATE_HISTORY_HISTORY_H

#include "include/coordfs/history/history.h"
#include "core/state/state.h"

/* A queue of entries, the oldest first. Zeros: empty. */
struct history_ring {
	struct history_entry **at; /* owned */
	uint32_t first, n, cap;    /* `cap` is a power of two */
};

static inline struct history_entry *history_ring_at(const struct history_ring *r, size_t i)
{
	return r->at[(r->first + i) & (r->cap - 1)];
}

/* The last part of a path that has entries, or that leads to one. */
struct history_name {
	struct history_name *parent; /* borrowed; NULL: the kept directory */
	struct tally *children;      /* owned; by name */
	struct tally tally;          /* in the parent's `children` */
	struct history_ring entries; /* borrowed */
	struct value *present;       /* borrowed: see history_present_of() */
	uint64_t present_walk;
	uint16_t path_len;
	uint8_t len;
	bool noted; /* the command being applied may change the path */
	char bytes[];
};

struct history_entry {
	struct history_name *name; /* borrowed */
	uint64_t serial;
	uint64_t time_us;
	uint64_t steady_ms; /* from which its age counts */
	struct history_stat was;
	struct core_data *data; /* owned: the former bytes; NULL: none, or erased */
	enum history_change change;
	enum history_type type; /* after the change or, if nothing is left, before; so is `size` */
	uint64_t size;
	uint32_t snap_mark; /* as in struct lock */
	struct core_author author;
};

struct history {
	struct history_setting setting; /* `dir` is the name of `root` */
	struct history_name *root;      /* owned */
	struct history_ring entries;    /* owned */
	uint64_t next_serial;           /* from 1 */
	bool shortened;                 /* a limit has cost it entries since it was last set */
	size_t n_noted;                 /* beyond `max_entries`, paths are only counted */
	UT_hash_handle hh;              /* by name; `hh.next` has the order of the log */
};

/* The first history, or NULL; the others follow by `hh.next`. */
const struct history *state_histories(const struct state *s);
/* The history that covers the path; NULL: none. */
const struct history *state_history(const struct state *s, struct core_name path);
/* All later changes get a later time. */
uint64_t state_history_clock(const struct state *s);
/* Was the cluster's clock set back from this moment or a later one, to before it? */
bool state_history_passed_twice(const struct state *s, uint64_t at_us);
/* Call `tell` for each piece in the store that an entry refers to. */
void state_history_stored(
	const struct state *s, void (*tell)(void *arg, const struct stored *what), void *arg);

static inline bool history_admits(const struct history *h, struct history_user user)
{
	return user.privileged || user.uid == h->setting.owner;
}

struct history_path {
	size_t len;
	char bytes[HISTORY_PATH_MAX];
};

static inline struct core_name history_path_name(const struct history_path *p)
{
	return (struct core_name){p->bytes, p->len};
}

/* Append a part. false: `p` is too long for a directory, and stays as it is. */
bool history_path_enter(struct history_path *p, struct core_name part);
/* Remove the last part. */
void history_path_leave(struct history_path *p);
/* ST_OK; ST_TOO_BIG; or ST_NOT_FOUND: a part is no valid name. */
enum status history_path_check(struct core_name path);
void history_path_of(const struct history_name *name, struct history_path *ret_path);

/* --- view.c: `path` is valid and belongs to `h`, and `at_us` is not before `since_us` --------- */

struct history_view {
	struct history_stat stat;
	const struct core_data *data; /* borrowed until the next command; may be NULL */
};

struct history_view history_view(
	const struct state *s, const struct history *h, struct core_name path, uint64_t at_us);

/* The names that a directory has now, or has had at any moment. Valid until the next command. */
struct history_walk {
	const struct state *state;
	const struct tally *past, *present; /* the next name of each kind, or NULL */
	uint64_t at_us;
};

struct history_walk history_walk_begin(const struct state *s, const struct history *h,
	struct core_name dir, uint64_t at_us, struct core_name after);
/* Get the next name, and what it was at the moment, which may be nothing. false: the end. */
bool history_walk_next(
	struct history_walk *w, struct core_name *ret_name, struct history_view *ret_view);

/* NULL: neither the path nor any below it has an entry. */
struct history_name *history_name(const struct history *h, struct core_name path);
bool history_name_is_within(const struct history_name *name, const struct history_name *top);
/* The number of entries whose time, or whose serial, is at most this. */
size_t history_ring_until(const struct history_ring *r, uint64_t time_us);
size_t history_ring_until_serial(const struct history_ring *r, uint64_t serial);

/* --- messages.c: results borrow from their arguments ----------------------------------------- */

Wire__HistoryStat *history_stat_to_wire(const struct history_stat *from, Wire__HistoryStat *ret_w);
struct history_stat history_stat_from_wire(const Wire__HistoryStat *w); /* NULL: nothing */
Wire__HistorySetting *history_setting_to_wire(
	const struct history_setting *from, Wire__HistorySetting *ret_w);
struct history_setting history_setting_from_wire(const Wire__HistorySetting *w);

#endif
