/*
 * rivals.c - tells a node that was started again from a copy of it, such as on a cloned machine.
 *
 * Both send a Hello with the id and the UUID of a peer to which there is a channel, but from
 * another process. The node is the process that listens at the member's address. So such a rival is
 * put off, and this node dials that address. If the process of the present channel answers there,
 * the rival is a copy, and its next Hello gets the status that makes it end. Otherwise the new
 * channel replaces the present one as usual.
 */
#include <microhttpd.h>
#include <stdio.h>

#include "daemon/net/peers/internal.h"

/* Frames of a process that has ended do not come later than this. Only a warning depends on it. */
#define IN_TRANSIT_MS 1000

static struct rival *find(struct peer *o, uint64_t process)
{
	for (size_t i = 0; i < RIVALS_MAX; i++) {
		if (o->rivals[i].process == process) {
			return &o->rivals[i];
		}
	}
	return NULL;
}

static void name(const struct peer *o, struct rival *r)
{
	if (!r->named) {
		r->named = true;
		TRACE(&o->peers->trace, TRACE_WARN, "peer.copy",
			"id=%" PRIu64 " addr=%s text=\"a second process with the directory of this "
			"node is refused: is its machine a clone?\"",
			o->id, r->addr);
	}
}

bool rival_refuse(struct peer *o, struct channel *c, const Channel__Hello *hello)
{
	struct rival *r;

	if (o->channel == NULL || o->resolver == NULL || o->process == 0 || hello->process == 0 ||
		hello->process == o->process) {
		return false;
	}
	r = find(o, hello->process);
	if (r == NULL) {
		r = &o->rivals[o->n_rivals++ % RIVALS_MAX];
		*r = (struct rival){.process = hello->process, .since_ms = uv_now(o->peers->loop)};
		(void)snprintf(r->addr, sizeof r->addr, "%s", channel_addr(c));
		peer_dial_again(o); /* an earlier attempt may have reached a predecessor */
	} else if (!r->is_copy) {
		if (o->heard_ms > r->since_ms + IN_TRANSIT_MS) {
			name(o, r); /* both run, but the address is not reached from here */
		}
		if (o->dial == NULL) {
			peer_dial_again(o);
		}
	}
	port_turn_away(c, r->is_copy ? MHD_HTTP_LOCKED : MHD_HTTP_SEE_OTHER,
		"another process is this node");
	return true;
}

void rivals_judge(struct peer *o, uint64_t process)
{
	for (size_t i = 0; i < RIVALS_MAX && process == o->process; i++) {
		if (o->rivals[i].process != 0) {
			o->rivals[i].is_copy = true;
			name(o, &o->rivals[i]);
		}
	}
}
