/*
 * moved.c - which process may be a peer that has a new address (core/node/moves.c).
 *
 * A process that was running at the move may go on, until another directory arrives. Any other
 * process must have arrived: some server has dialled it at the new address. So a copy of the
 * directory that is started at the old address gets no channel.
 */
#include <microhttpd.h>
#include <stdio.h>

#include "daemon/disk/identity.h"
#include "daemon/net/peers/internal.h"

static bool is_old_copy(const struct peer *o, uint64_t arrived)
{
	return arrived < o->move.arrived;
}

bool moved_admits(const struct peer *o, uint64_t process, uint64_t arrived)
{
	const bool may_go_on = process != 0 && process == o->process && !is_old_copy(o, arrived) &&
			       (o->move.number & RAFT_MOVE_WHILE_AWAY) == 0;

	return arrived >= o->move.number || may_go_on;
}

bool moved_is_awaited(const struct peer *o)
{
	return o->channel != NULL && o->arrived < o->move.number;
}

bool moved_refuse(struct peer *o, struct channel *c, const Channel__Hello *hello)
{
	Channel__Welcome refusal = CHANNEL__WELCOME__INIT;

	if (moved_admits(o, hello->process, hello->arrived)) {
		return false;
	}
	/* If the process of the present channel still runs, the sender is a copy of it. */
	if (!is_old_copy(o, hello->arrived) && rival_refuse(o, c, hello)) {
		return true;
	}
	refusal.status = MHD_HTTP_GONE;
	refusal.move = &o->move;
	channel_send_message(c, &refusal.base);
	channel_flush(c);
	channel_close(c);
	return true;
}

void moved_set(struct peer *o, const struct raft_server *s)
{
	const bool is_new = o->resolver == NULL || strcmp(s->addr, o->addr) != 0;

	if (is_new && !moved_is_awaited(o)) {
		resolver_unref(o->former);
		o->former = TAKE(o->resolver);
	}
	if (is_new) {
		memcpy(o->addr, s->addr, sizeof o->addr);
		resolver_unref(o->resolver);
		o->resolver = resolver_new(o->peers->dir, s->id, s->addr);
	}
	if (is_new || s->move != o->move.number) {
		peer_start_over(o);
	}
	o->move.addr = o->addr;
	o->move.number = s->move;
	o->move.arrived = s->arrived;
	if (o->channel != NULL && !moved_admits(o, o->process, o->arrived)) {
		peer_end_channel(o, "it is expected at a new address");
	}
}

void moved_set_own(struct peers *p, const struct raft_server *self)
{
	memcpy(p->own_addr, self->addr, sizeof p->own_addr);
	channel__move__init(&p->own_move);
	p->own_move.addr = p->own_addr;
	p->own_move.number = self->move;
	p->own_move.arrived = self->arrived;
	own_address_set(p->own_address, self->addr);
	if (self->move != 0) {
		renewal_add_address(p, self->addr);
	}
}

void moved_hear(struct peers *p, uint64_t id, const Channel__Move *move, bool dialled_there)
{
	struct raft_server told = {.id = id};
	uint64_t arrived;

	if (move == NULL || p->closing || p->events.moved == NULL ||
		!identity_addr_reachable(move->addr) || move->arrived > move->number) {
		return;
	}
	(void)snprintf(told.addr, sizeof told.addr, "%s", move->addr); /* its length was checked */
	told.move = move->number;
	told.arrived = move->arrived;
	arrived = p->events.moved(p->events.ctx, &told, dialled_there);
	if (arrived == p->arrived) {
		return;
	}
	/* Only a handshake says where a directory has arrived, so all channels begin again. */
	p->arrived = arrived;
	for (struct peer *o = p->all; o != NULL; o = o->hh.next) {
		if (o->channel != NULL) {
			peer_end_channel(o, "this node has arrived at its new address");
		}
		peer_start_over(o);
	}
}
