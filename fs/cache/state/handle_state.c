/*
 * handle_state.c - the moves between the states of an open description of a value.
 */
#include "fs/cache/state/handle_state.h"

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"

void handle_changes_check(const struct handle_changes *w)
{
	ASSERT(w->synced <= w->wrote);
	ASSERT((w->state == HANDLE_CLEAN) == (w->synced == w->wrote));
	ASSERT(!handle_has_emptied(w) || w->synced == 0);
	ASSERT(w->state != HANDLE_EMPTIED || w->wrote == 1);
	ASSERT(w->state != HANDLE_REFILLED || w->wrote > 1);
}

static void move(struct handle_changes *w, enum handle_state state)
{
	w->state = state;
	handle_changes_check(w);
}

/* The state that the numbers stand for, if no loss is to be reported. */
static enum handle_state without_loss(const struct handle_changes *w, bool emptied)
{
	if (w->synced == w->wrote) {
		return HANDLE_CLEAN;
	}
	if (!emptied || w->synced > 0) {
		return HANDLE_DIRTY;
	}
	return w->wrote == 1 ? HANDLE_EMPTIED : HANDLE_REFILLED;
}

struct handle_changes handle_changes_load(
	uint64_t wrote, uint64_t synced, uint64_t version, bool emptied, bool lost)
{
	struct handle_changes w = {
		.wrote = wrote, .synced = MIN(synced, wrote), .version = version};

	move(&w, without_loss(&w, emptied));
	if (lost) {
		handle_lose(&w);
	}
	return w;
}

void handle_emptied(struct handle_changes *w, uint64_t version)
{
	ASSERT(w->wrote == 0);
	w->wrote = 1;
	w->version = version;
	move(w, HANDLE_EMPTIED);
}

void handle_changed(struct handle_changes *w, uint64_t version)
{
	w->wrote++;
	w->version = version;
	move(w, handle_has_lost(w) ? w->state : without_loss(w, handle_has_emptied(w)));
}

void handle_lose(struct handle_changes *w)
{
	if (w->state != HANDLE_CLEAN) {
		move(w, handle_has_emptied(w) ? HANDLE_LOST_EMPTIED : HANDLE_LOST);
	}
}

void handle_report_loss(struct handle_changes *w)
{
	move(w, without_loss(w, handle_has_emptied(w)));
}

enum status handle_synced(struct handle_changes *w, uint64_t wrote, enum status st)
{
	if (handle_has_lost(w) && (st == ST_OK || st == ST_LOST)) {
		handle_report_loss(w);
		return ST_LOST;
	}
	if (st == ST_OK) {
		w->synced = MAX(w->synced, wrote); /* a later sync may have ended first */
		move(w, without_loss(w, handle_has_emptied(w)));
	}
	return st;
}

enum close_step handle_close_step(const struct handle_changes *w, struct close_facts facts)
{
	/* A shell closes its first descriptor before the command has written. */
	if (w->state == HANDLE_CLEAN || handle_has_only_emptied(w)) {
		return CLOSE_ANSWER;
	}
	if (facts.writes_through) {
		return facts.held_by_other ? CLOSE_ANSWER : CLOSE_SYNC;
	}
	/* An ephemeral value has no last close, so any close after a write shows it. */
	return facts.ephemeral ? CLOSE_RELEASE : CLOSE_ANSWER;
}
