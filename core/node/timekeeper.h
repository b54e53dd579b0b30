/*
 * timekeeper.h - the leader sets the cluster's clock by the wall clocks of the voters.
 *
 * A new leader accepts commands and answers keep-alives only when it is *settled*: a majority has
 * answered a probe of its term. The probes leave together with the term's first entry, so that
 * takes no time of its own.
 */
#ifndef COORDFS_NODE_TIMEKEEPER_H
#define COORDFS_NODE_TIMEKEEPER_H

#include <uthash.h>

#include "core/base/base.h"

/* The wall clock of another member. */
struct member_clock {
	uint64_t id;
	bool answered;    /* in this term */
	uint64_t unix_ms; /* the clock showed this at some moment between the next two */
	uint64_t asked_ms;
	uint64_t heard_ms;
	UT_hash_handle hh; /* timekeeper->members */
};

struct timekeeper {
	uint64_t term; /* in which this node leads; 0: it does not */
	bool settled;
	uint64_t probed_ms;
	struct member_clock *members; /* uthash by id; owned */
};

/* Call this after each flush of Raft. */
void timekeeper_turn(struct node *n);
void timekeeper_tick(struct node *n);
bool timekeeper_is_settled(const struct node *n);
void timekeeper_probe_frame(struct node *n, uint64_t from, const Wire__ClockProbe *w);
void timekeeper_answer_frame(struct node *n, uint64_t from, const Wire__ClockAnswer *w);
/* A keep-alive says how wrong the wall clock of this session's machine is; 0: it is right. */
void timekeeper_note_wrong(struct node *n, const struct session *s, int64_t ahead_ms);
/* If the command has another time than the leader, returns a copy with the leader's, which the
 * caller frees. Else its `data` is NULL. */
ProtobufCBinaryData timekeeper_restamp(
	const struct node *n, const ProtobufCBinaryData *command, struct log_time has);
void timekeeper_fini(struct node *n);

#endif
