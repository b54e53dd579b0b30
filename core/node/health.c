/*
 * health.c - sends the problems of this machine to the others, so that any node reports them.
 *
 * A machine sends all its conditions when they have changed, and again from time to time while it
 * has any; members add their faulty links, and the leader the members that lack entries. So a
 * cluster without problems sends nothing. A client sends to its server, which forwards to the
 * members. Servers forward to their clients what members have sent, but not what other clients
 * have: there may be thousands.
 *
 * The frames are for reports only. They are not in the log, which a full disk or a lost majority
 * would stop.
 */
#include "include/coordfs/problem_table.h"
#include "core/base/settings.h"
#include "core/clients/clients.h"
#include "core/node/internal.h"
#include "core/node/token_uses.h"
#include "core/reports/conditions.h"
#include "core/reports/hangs.h"
#include "core/reports/progress.h"
#include "core/reports/reach.h"
#include "core/reports/tolerance/proof.h"
#include "core/store/store.h"

#define CHECK_MS UINT64_C(1000)
#define REPEAT_MS UINT64_C(3000)
#define FORGET_MS (3 * REPEAT_MS + CHECK_MS)

/* Send the conditions if they have changed, or if a repetition is due. */
static void send_if_due(struct node *n)
{
	struct health *h = &n->own->health;
	Wire__Condition conditions[PROBLEMS_], *list[PROBLEMS_];
	Wire__Progress *behind[RAFT_SERVERS_MAX];
	Wire__Health w = WIRE__HEALTH__INIT;
	uint64_t unreached[RAFT_SERVERS_MAX], forwarded[RAFT_SERVERS_MAX];
	uint64_t undialable[RAFT_SERVERS_MAX], without_room[RAFT_SERVERS_MAX];
	uint64_t unproved[RAFT_VOTERS_MAX];
	bool due, names_members;

	w.node = n->o.raft.id;
	w.conditions = list;
	w.n_conditions = conditions_to_wire(n, conditions);
	w.behind = behind;
	w.n_behind = progress_to_wire(n, behind);
	w.unproved = unproved;
	w.n_unproved = proof_to_wire(n, unproved);
	w.unreached = unreached;
	w.n_unreached = reach_to_wire(n, LINK_FAULT_DOWN, unreached);
	w.forwarded = forwarded;
	w.n_forwarded = reach_to_wire(n, LINK_FAULT_FORWARDED, forwarded);
	w.undialable = undialable;
	w.n_undialable = reach_to_wire(n, LINK_FAULT_UNDIALABLE, undialable);
	w.without_room = without_room;
	w.n_without_room = reach_to_wire(n, LINK_FAULT_NO_ROOM, without_room);
	names_members = w.n_behind + w.n_unproved + w.n_unreached + w.n_forwarded + w.n_undialable +
				w.n_without_room >
			0;
	due = conditions_take_change(n) || names_members || h->named_members;
	if (!due && (w.n_conditions == 0 || n->now_ms < h->sent_ms + REPEAT_MS)) {
		return;
	}
	for (size_t i = 0; i < w.n_conditions; i++) {
		list[i] = &conditions[i];
	}
	h->sent_ms = n->now_ms;
	h->named_members = names_members;
	if (n->o.client) {
		node_send_to_server(n, WIRE_FRAME(HEALTH, health, &w));
	} else {
		node_send_to_members(n, WIRE_FRAME(HEALTH, health, &w));
		health_relay_send(n, &w);
	}
}

void health_tick(struct node *n)
{
	struct health *h = &n->own->health;

	if (proof_tick(n)) {
		send_if_due(n);
	}
	if (n->now_ms < h->checked_ms + CHECK_MS) {
		return;
	}
	h->checked_ms = n->now_ms;
	conditions_refresh(n);
	store_hear_unreplicated(n, conditions_any_member_has(n, PROBLEM_STORE_UNREPLICATED));
	settings_compare(n);
	hangs_check(n);
	progress_measure(n);
	token_uses_tick(n);
	send_if_due(n);
}

/* The receivers count the disk as full at once, although the session lasts for a while. */
void node_ends_without_room(struct node *n)
{
	Wire__Condition full = WIRE__CONDITION__INIT;
	Wire__Health w = WIRE__HEALTH__INIT;

	full.name = (char *)(uintptr_t)problem_row(PROBLEM_DISK_FULL)->name; /* only packed */
	w.node = n->o.raft.id;
	w.conditions = (Wire__Condition *[]){&full};
	w.n_conditions = 1;
	w.ends_without_room = true;
	node_send_to_members(n, WIRE_FRAME(HEALTH, health, &w));
}

bool node_member_is_live(const struct node *n, uint64_t member)
{
	const struct raft_server *s = raft_config_find(node_members(n), member);

	return s != NULL && reach_state(n, s) == MEMBER_LIVE;
}

static bool misses_bytes(const struct node *n, uint64_t machine)
{
	return conditions_detail(n, machine, PROBLEM_STORE_MISSING) != NULL;
}

void health_frame(struct node *n, uint64_t from, Wire__Health *w)
{
	bool has_missed;

	if (!n->o.client && w->node == 0) { /* from a client of this server */
		w->node = from;
		node_send_to_members(n, WIRE_FRAME(HEALTH, health, w));
	} else if (!n->o.client && w->node == from) {
		health_relay_send(n, w);
	}
	has_missed = misses_bytes(n, w->node);
	conditions_from_wire(n, w, n->now_ms + FORGET_MS);
	if (!has_missed && misses_bytes(n, w->node)) {
		store_check_soon(n);
	}
	progress_from_wire(n, w, n->now_ms + FORGET_MS);
	proof_from_wire(n, w);
	reach_from_wire(n, w);
}

/* The peer may be a new process, which has no conditions and knows none of this machine. It must
 * not count on a full disk until the next check. */
void health_peer_up(struct node *n, uint64_t peer)
{
	conditions_forget(n, peer);
	reach_peer_up(n, peer);
	n->own->health.sent_ms = 0;
	if (n->low_space) {
		conditions_refresh(n);
		send_if_due(n);
	}
}
