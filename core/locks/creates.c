/*
 * creates.c - locks by name that may exist although their creators got no answer.
 *
 * A lock by name stays until its creator removes it, even when this process ends and the next one
 * resumes the session. So a lock would stay for ever if its creator got no answer, or a timeout
 * before the cancel was in the log. This file keeps the numbers of the commands that may have
 * created such locks where the next process finds them. Its SessionOpen lists them, and the state
 * machine removes the locks.
 *
 *   (none) --submitted--> UNTOLD --told, or refused---------> (none)
 *                           |                                   ^
 *                           +--given up--> UNDONE --is applied--+
 *
 * If the session was lost, its holders were signalled before the log had its end, by this process
 * or its guard. So the next process must not resume it (env.keep_lost).
 */
#include "core/locks/internal.h"

_Static_assert(CREATES_MAX <= STATE_CREATES_MAX, "the next process says all of them");

static void set(struct node *n, uint32_t slot, uint64_t seq)
{
	n->locks->creates.now[slot] = (struct create){.seq = seq};
	n->env->keep_untold(n->env->ctx, slot, seq);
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

void creates_to_wire(struct node *n, Wire__SessionOpen *open)
{
	open->unacknowledged = n->locks->creates.former;
	open->n_unacknowledged = n->locks->creates.n_former;
}

static void clear(struct node *n)
{
	for (uint32_t i = 0; i < CREATES_MAX; i++) {
		set(n, i, 0);
	}
	n->locks->creates.last_undone = 0;
}

void creates_session_lost(struct node *n)
{
	n->env->keep_lost(n->env->ctx, true); /* first: it says more than the numbers */
	clear(n);
}

void creates_session_open(struct node *n)
{
	n->locks->creates.n_former = 0;
	clear(n);
}

void creates_session_live(struct node *n)
{
	n->env->keep_lost(n->env->ctx, n->stopping);
}

void creates_init(struct node *n, const struct node_start *start)
{
	struct creates *u = &n->locks->creates;

	for (uint32_t i = 0; start->untold != NULL && i < CREATES_MAX; i++) {
		if (start->untold[i] != 0) {
			u->former[u->n_former++] = start->untold[i];
		}
	}
}
