/*
 * internal.h - what the files of state/history/ share, and what the rest of state/ calls.
 *
 *   table.c     histories, their entries and their limits
 *   names.c     paths, the tree of names, and rings of entries
 *   notes.c     notes what paths are before a command on values
 *   record.c    turns these notes into entries
 *   commands.c  sets, ends and erases a history, and advances the clock
 *   set_backs.c remembers the times that the cluster's clock has passed twice
 *   pieces.c    keeps stored pieces for entries
 *   view.c      reads the past
 *   history_snapshot.c, history_restore.c, messages.c
 */
#ifndef COORDFS_STATE_HISTORY_INTERNAL_H
#define COORDFS_STATE_HISTORY_INTERNAL_H

#include "core/state/internal.h"

#include "core/state/history/history.h"

/* A piece in the store, and the number of entries that refer to it. */
struct held_piece {
	struct piece_key {
		struct stored_thing thing;
		uint64_t part;
	} key;
	size_t entries;
	UT_hash_handle hh;
};

/* A path that the command being applied may change. */
struct history_note {
	struct history *of;          /* borrowed */
	struct history_entry *entry; /* owned */
	uint64_t version;            /* of the value before the command */
};

/* The entries of one command, while they are being made. Zeros: there is no such command. */
struct recording {
	enum recording_step {
		RECORDING_RESTS,
		RECORDING_NOTES, /* the command is not applied yet */
		RECORDING_DESCRIBES,
		RECORDING_APPENDS,
		RECORDING_TRIMS,
	} step;
	struct history_note *notes; /* owned */
	size_t n_notes, notes_cap;

	/* notes.c */
	unsigned n_parts, n_parts_done;
	struct notes_cursor {
		struct history *history;   /* borrowed, as are the others */
		struct history_name *name; /* in a tree: the next one to note */
		const struct value *value; /* the name in the tree, or of the value, that is next */
	} cursor;
	struct way_step {
		const struct value *dir;
	} * way; /* owned; scratch */
	size_t way_cap;

	/* record.c */
	size_t at; /* the next note of the step */
	Wire__Command__OpCase op;
	bool expires, succeeded;
	struct core_author author;
	uint64_t moment_us; /* 0: it has none yet */
};

/* Has the command more paths than the history has entries? Then that cannot have the moment before
 * the command. */
static inline bool history_overflows(const struct history *h)
{
	return h->n_noted > h->setting.max_entries;
}

/* All releases must agree on it. Arbitrary: beyond it, the two oldest spans become one. */
#define SET_BACKS_MAX 32u

/* Spans of time, with both ends. They are in order, do not overlap, and end by the clock. */
struct set_backs {
	uint64_t from_us[SET_BACKS_MAX], until_us[SET_BACKS_MAX];
	size_t n;
};

/* Exists only while there is a history. */
struct histories {
	struct history *all;       /* uthash; owned */
	struct held_piece *pieces; /* uthash; owned */
	uint64_t clock_us;
	struct set_backs set_backs;

	/* These are not part of the state. */
	uint64_t due_ms; /* no entry is too old before this steady time */
	struct recording recording;
	struct history_entry *restored; /* borrowed: the last one of a snapshot so far */
};

/* --- table.c -------------------------------------------------------------------------------- */

struct history *history_find(const struct state *s, struct core_name path);
/* Add a history without entries. Its name is valid and new. */
struct history *history_new(struct state *s, const struct history_setting *setting);
void history_end(struct state *s, struct history *h);
/* Are the time and the limits in their ranges? */
bool history_limits_are_valid(const struct history_setting *setting);
/* The time of the command being applied, in whole milliseconds. */
uint64_t history_command_us(const struct state *s);
/* Advance the clock to a new moment for the command being applied, and return it. */
uint64_t history_next_moment(struct state *s);
uint64_t history_entry_cost(const struct history_entry *e);
/* Takes `e`, whose pieces are held, and gives it its serial and its age. */
void history_append(struct state *s, struct history *h, struct history_entry *e);
/* Free an entry that is in no ring, and its name unless that has another use. */
void history_entry_free(struct state *s, struct history_entry *e);
bool history_is_too_large(const struct history *h);
void history_drop_oldest(struct state *s, struct history *h);
/* Drop the entries that are older than their history keeps them. Call it before each command. */
void histories_expire(struct state *s);
/* Free up to `entries` entries, without hooks. Returns true when nothing is left. */
bool histories_free_some(struct state *s, size_t entries);

/* --- names.c -------------------------------------------------------------------------------- */

void history_ring_push(struct history_ring *r, struct history_entry *e);
struct history_entry *history_ring_shift(struct history_ring *r);

/* Take the first part off `rest`, which is not empty. */
struct core_name history_next_part(struct core_name *rest);
tally_name_fn history_name_in_tally;
struct history_name *history_name_new(struct history_name *parent, struct core_name part);
/* Find the name of a part in `dir`, or of a valid path, or add it. */
struct history_name *history_name_get_in(struct history_name *dir, struct core_name part);
struct history_name *history_name_get(struct history *h, struct core_name path);
/* The name after `name` in a walk of `top` and all below it; NULL: there is none. */
struct history_name *history_name_next_below(
	const struct history_name *top, const struct history_name *name);
/* Free the name and its parents as far as they have no use. The root stays. */
void history_name_release(struct history_name *name);

/* --- notes.c, record.c: call these only if there are histories ------------------------------- */

/* Call this before each command. false: the slice has ended; call it again in the next one. */
bool history_before(struct state *s, const Wire__Command *cmd);
/* A command on values has passed the checks of its sender, and has this result. */
void history_carried_out(struct state *s, enum status st);
/* Call this after each command. It may leave the state unfinished. */
void history_after(struct state *s, const Wire__Command *cmd);
/* Go on with an unfinished command until the slice ends; or until the command does. */
void history_go_on(struct state *s);
void history_finish(struct state *s);
void recording_end(struct recording *r);
/* The state is being freed: free the notes, without hooks. */
void recording_abandon(struct state *s);

/* --- commands.c ----------------------------------------------------------------------------- */

enum status history_apply(struct state *s, const Wire__Command *cmd, uint64_t *ret_erased);

/* --- set_backs.c ---------------------------------------------------------------------------- */

/* Note it if the command's time is far behind the clock. Call it before each command. */
void set_backs_note(struct state *s);
/* `w` borrows from `b`. */
void set_backs_to_wire(struct set_backs *b, Wire__SnapHistory *w);
/* false: the record is invalid. */
bool set_backs_restore(struct set_backs *b, const Wire__SnapHistory *w);

/* --- pieces.c ------------------------------------------------------------------------------- */

void history_hold_pieces(struct state *s, const struct history_entry *e);
/* Give up the entry's bytes, and report the stored pieces that nothing needs any more. */
void history_release_data(struct state *s, struct history_entry *e);
bool history_holds_piece(const struct state *s, const struct stored *what);

/* --- view.c --------------------------------------------------------------------------------- */

/* The value or further name that has this path now; NULL: none. */
struct value *history_present_name(const struct state *s, struct core_name path);
/* The same for a name. The result is remembered until `s->walk` changes. */
struct value *history_present_of(struct state *s, struct history_name *name);
/* What a history shows of that name. Accepts NULL. */
struct history_view history_present(const struct state *s, const struct value *name);

/* --- history_snapshot.c, history_restore.c -------------------------------------------------- */

/* Write the settings, at the beginning of a snapshot. */
void histories_put(struct state_snapshot *snap);
/* Call before an entry is changed or dropped. */
void history_touch(struct state *s, struct history_entry *e);
/* Like snapshot_step_queues(), for entries. */
bool snapshot_step_histories(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped);
/* Drop the entries that were kept for the snapshot. */
void histories_thaw(struct state_snapshot *snap);

/* These return false if the record is invalid. */
bool history_restore(struct state *s, const Wire__SnapHistory *w);
bool history_restore_entry(struct state *s, const Wire__SnapHistoryEntry *w);
bool history_restore_bytes(struct state *s, const Wire__SnapValueBytes *w);
/* At the end of the snapshot, put the entries in order. */
bool histories_restore_end(struct state *s);

#endif
