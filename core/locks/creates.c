/*
 * creates.c - unacknowledged creates: locks by name that may exist although their makers got no
 * answer.
 *
 * A lock by name stays until its maker removes it, even when this process ends and the next one
 * resumes the session. So a lock would stay for ever if its maker got no answer, or a timeout
 * before the cancel was in the log. The journal has the numbers of the commands that may have made
 * such locks. The successor's SessionOpen lists them, and the state machine removes the locks.
 *
 *   (none) --submitted--> UNACKNOWLEDGED --acknowledged, or refused--> (none)
 *                           |                                            ^
 *                           +--given up--> UNDONE --cancel is applied----+
 */
#include "core/locks/internal.h"

_Static_assert(CREATES_MAX <= STATE_CREATES_MAX, "the next process says all of them");

static void set(struct node *n, uint32_t slot, uint64_t seq)
{
	struct create *c = &n->locks->creates.now[slot];
	Wire__SavedCreate w = WIRE__SAVED_CREATE__INIT;

	w.seq = seq;
	if (seq != 0) {
		node_save(n, JOURNAL_CREATE, seq, &w.base);
	} else {
		node_unsave(n, JOURNAL_CREATE, c->seq);
	}
	*c = (struct create){.seq = seq};
}

bool creates_have_room(const struct node *n)
{
	bool room = false;

	for (uint32_t i = 0; i < CREATES_MAX; i++) {
		room = room || n->locks->creates.now[i].seq == 0;
	}
	return room;
}

void creates_begin(struct node *n, uint64_t seq)
{
	uint32_t slot = 0;

	while (n->locks->creates.now[slot].seq != 0) {
		slot++;
		ASSERT(slot < CREATES_MAX);
	}
	set(n, slot, seq);
}

void creates_end(struct node *n, uint64_t seq)
{
	for (uint32_t i = 0; i < CREATES_MAX && seq != 0; i++) {
		if (n->locks->creates.now[i].seq == seq && n->locks->creates.now[i].undone == 0) {
			set(n, i, 0);
		}
	}
}

void creates_given_up(struct node *n, uint64_t seq, uint64_t cancel_seq)
{
	for (uint32_t i = 0; i < CREATES_MAX; i++) {
		if (n->locks->creates.now[i].seq == seq) {
			n->locks->creates.now[i].undone = cancel_seq;
			n->locks->creates.last_undone = cancel_seq;
		}
	}
}

void creates_applied(struct node *n, uint64_t seq)
{
	struct creates *u = &n->locks->creates;

	for (uint32_t i = 0; i < CREATES_MAX && u->last_undone != 0; i++) {
		if (u->now[i].undone != 0 && u->now[i].undone <= seq) {
			set(n, i, 0);
		}
	}
	if (u->last_undone <= seq) {
		u->last_undone = 0;
	}
}

void creates_session_lost(struct node *n)
{
	for (uint32_t i = 0; i < CREATES_MAX; i++) {
		set(n, i, 0);
	}
	n->locks->creates.last_undone = 0;
}
