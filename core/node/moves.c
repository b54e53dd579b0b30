/*
 * moves.c - members that an operator has given a new address.
 *
 * A move needs no majority, because the servers may be unable to reach each other without it. The
 * node that is asked saves the move on its disk, and nodes pass on all moves that they know, in
 * their Contacts. Of two moves of a member, the one with the higher number wins. A leader records
 * each move in the configuration, from which clients learn the address.
 *
 * A move may leave a copy of the member's directory behind, with the same id and UUID. So a
 * directory *arrives*: the first one that another server dials at the new address saves the number
 * of the move. Servers that know of the move open no channel to a new process that has not arrived
 * (daemon/net/peers/moved.c). A directory that hears that another one has arrived is an old copy,
 * and never starts again.
 *
 * A release before 0.8.0 would admit the copy, so it must refuse the data. The log therefore gets
 * a command of WIRE_FORMAT_MOVES before the first move. Such a release finds that command only
 * after it has voted, but the format of a snapshot at its start: so each server then takes one.
 */
#include <errno.h>
#include <stdio.h>
#include <utlist.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "include/coordfs/author.h"
#include "core/node/internal.h"

/* A commit takes far less. Arbitrary. */
#define RAISE_AGAIN_MS 500u

/* The number of a move has a count above a hash of the address. So servers that do not reach each
 * other give different addresses different numbers, and all let the same one win. */
static uint64_t next_number(const struct node *n, const struct raft_server *last, const char *addr)
{
	const bool away =
		last->id != n->o.raft.id && n->env->silent_ms(n->env->ctx, last->id) == UINT64_MAX;
	const uint64_t hash = XXH32(addr, strlen(addr), 0) & ~RAFT_MOVE_WHILE_AWAY;

	return ((last->move >> 32) + 1) << 32 | hash | (away ? RAFT_MOVE_WHILE_AWAY : 0);
}

/* --- the moves that this node knows -------------------------------------------------------- */

static struct raft_server known_of(const struct node *n, uint64_t id)
{
	const struct raft_server *known = raft_config_find(&n->moves, id);

	return known != NULL ? *known : (struct raft_server){.id = id};
}

static bool is_gone(const struct node *n, uint64_t id)
{
	return id != n->o.raft.id && id <= state_member_max(n->state) &&
	       raft_config_find(raft_config(n->raft), id) == NULL &&
	       raft_config_find(raft_config_at(n->raft, raft_applied(n->raft)), id) == NULL;
}

/* Replace the member's row, and leave out those of removed members. `must_save`: if the disk fails,
 * nothing changes. Otherwise moves_save_again() saves the rows later. */
static int keep(struct node *n, const struct raft_server *row, bool must_save)
{
	struct raft_config all = {0};
	int rc;

	for (size_t i = 0; i < n->moves.n; i++) {
		const struct raft_server *s = &n->moves.servers[i];

		if (s->id != row->id && !is_gone(n, s->id)) {
			raft_config_insert(&all, s);
		}
	}
	if (all.n == RAFT_SERVERS_MAX) {
		raft_config_fini(&all);
		return -ENOBUFS;
	}
	raft_config_insert(&all, row);
	rc = n->env->save_moves(n->env->ctx, &all);
	if (rc < 0 && must_save) {
		raft_config_fini(&all);
		return rc;
	}
	raft_config_fini(&n->moves);
	n->moves = all;
	n->own->moves.unsaved = rc < 0;
	TRACE(&n->o.raft.trace, TRACE_INFO, "peer.moved",
		"id=%" PRIu64 " addr=%s move=%" PRIu64 " arrived=%d", row->id, row->addr,
		row->move >> 32, row->arrived == row->move);
	contacts_keep_streams(n);
	contacts_say_soon(n);
	return 0;
}

static void end_as_old_copy(struct node *n, const char *addr)
{
	char text[RAFT_ADDR_MAX + 320];

	(void)snprintf(text, sizeof text,
		"this is a copy of node %" PRIu64 ", which has moved to %s with its directory. If "
		"you have not moved it, a clone has taken its place: keep this directory, and stop "
		"the clone. To make this machine a new node, move the directory aside, and let it "
		"join",
		n->o.raft.id, addr);
	n->failed = true;
	n->env->condemn(n->env->ctx);
	n->env->fatal(n->env->ctx, text);
}

static void merge(struct node *n, const struct raft_server *told)
{
	struct raft_server row = known_of(n, told->id);

	if (n->failed || (told->move <= row.move && told->arrived <= row.arrived) ||
		is_gone(n, told->id)) {
		return;
	}
	if (told->id == n->o.raft.id && told->arrived > row.arrived) {
		end_as_old_copy(n, told->addr);
		return;
	}
	if (told->move > row.move) {
		row.move = told->move;
		memcpy(row.addr, told->addr, sizeof row.addr);
	}
	row.arrived = MAX(row.arrived, told->arrived);
	(void)keep(n, &row, false); /* without room, the next Contact brings the move again */
}

void moves_start(struct node *n, const struct raft_config *saved)
{
	for (size_t i = 0; saved != NULL && i < saved->n; i++) {
		raft_config_insert(&n->moves, &saved->servers[i]);
	}
	n->own->moves.old_snapshot = state_format(n->state) < WIRE_FORMAT_MOVES;
	moves_config_changed(n);
}

void moves_config_changed(struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);

	for (size_t i = 0; i < config->n; i++) {
		merge(n, &config->servers[i]);
	}
}

void moves_frame(struct node *n, uint64_t from, const Wire__Contact *w)
{
	struct moves *m = &n->own->moves;

	if (!w->knows_moves) {
		m->older_node = from;
	} else if (m->older_node == from) {
		m->older_node = 0;
	}
	for (size_t i = 0; i < w->n_moves; i++) {
		struct raft_server told;

		if (raft_server_from_wire(w->moves[i], &told) == 0) {
			merge(n, &told);
		}
	}
}

uint64_t node_told_move(struct node *n, const struct raft_server *told, bool dialled_there)
{
	struct raft_server self;

	ASSERT(!dialled_there || told->id == n->o.raft.id);
	merge(n, told);
	self = known_of(n, n->o.raft.id);
	if (dialled_there && !n->failed && told->move == self.move && self.arrived < self.move) {
		self.arrived = self.move;
		(void)keep(n, &self, true); /* if the disk fails, the next Hello tries again */
	}
	return known_of(n, n->o.raft.id).arrived;
}

/* --- the operator's request ---------------------------------------------------------------- */

/* A member of an older release would still admit a copy that is left behind, so nodes that know of
 * a move shut it out. Without a lease the state may be out of date, and only Contacts count. */
static uint64_t older_member(const struct node *n)
{
	const uint64_t heard = n->own->moves.older_node;

	if (n->moves.n > 0) {
		return 0;
	}
	if (node_lives(n)) {
		return members_lacking(n, WIRE_FORMAT_MOVES);
	}
	return raft_config_find(raft_config(n->raft), heard) != NULL ? heard : 0;
}

/* Returns a positive errno with a sentence in `text`, or 0. */
static int begin(struct node *n, uint64_t id, const char *addr, char *text, size_t size)
{
	const struct raft_server *member = raft_config_find(raft_config(n->raft), id);
	struct raft_server row = known_of(n, id);
	const uint64_t older = older_member(n);
	int rc;

	if (member == NULL) {
		(void)snprintf(text, size, "there is no such node: 'coordctl members' lists them");
		return ENOENT;
	}
	if (strcmp(member_address(n, member), addr) == 0) {
		return 0; /* a repeated request */
	}
	if (older != 0) {
		(void)snprintf(text, size,
			"node %" PRIu64 " runs an older release, or has never run: upgrade or "
			"remove it first",
			older);
		return EPERM;
	}
	row.move = next_number(n, &row, addr);
	(void)snprintf(row.addr, sizeof row.addr, "%s", addr);
	rc = keep(n, &row, true);
	if (rc < 0) {
		(void)snprintf(text, size, "this node cannot save the address: %s", strerror(-rc));
	} else {
		core_report_act(core_of_node(n), "member.move_asked", "addr", addr);
	}
	return -rc;
}

void node_move_member(
	struct node *n, uint64_t id, const char *addr, core_member_fn *done, void *arg)
{
	char text[128];
	const int error = begin(n, id, addr, text, sizeof text);
	struct move_request *r;

	if (error != 0) {
		done(arg, error, id, text);
		return;
	}
	r = xmalloc(sizeof *r);
	*r = (struct move_request){.id = id,
		.move = known_of(n, id).move,
		.deadline_ms = n->now_ms + n->o.timeo_ms,
		.done = done,
		.arg = arg};
	DL_APPEND(n->own->moves.requests, r);
}

static void answer(struct node *n, struct move_request *r, int error, const char *text)
{
	DL_DELETE(n->own->moves.requests, r);
	r->done(r->arg, error, r->id, text);
	free(r);
}

static void advance(struct node *n, struct move_request *r)
{
	const struct raft_server *recorded =
		raft_config_find(raft_config_at(n->raft, raft_applied(n->raft)), r->id);

	if (known_of(n, r->id).move > (r->move | RAFT_MOVE_WHILE_AWAY)) {
		answer(n, r, EEXIST,
			"another move of this node has won: see 'coordctl members', and repeat the "
			"command if that address is wrong");
	} else if (recorded != NULL && recorded->move >= r->move) {
		answer(n, r, 0, "done");
	} else if (raft_leader(n->raft) == 0 || n->now_ms >= r->deadline_ms) {
		answer(n, r, EINPROGRESS, "saved on this node, and not yet recorded");
	}
}

/* --- the leader's part --------------------------------------------------------------------- */

static void record_one(struct node *n)
{
	for (size_t i = 0; i < n->moves.n; i++) {
		const struct raft_server *known = &n->moves.servers[i];
		const struct raft_server *s = raft_config_find(raft_config(n->raft), known->id);

		if (s != NULL && s->move < known->move) {
			(void)raft_record_move(n->raft, known); /* the next tick tries again */
			return;
		}
	}
}

/* The command has no other effect: no lease has the serial 0. */
static void raise_format(struct node *n)
{
	Wire__LeaseExpire nothing = WIRE__LEASE_EXPIRE__INIT;
	Wire__Command *command = WIRE_COMMAND(LEASE_EXPIRE, lease_expire, &nothing);

	if (n->now_ms >= n->own->moves.raise_ms) {
		n->own->moves.raise_ms = n->now_ms + RAISE_AGAIN_MS;
		command->format = WIRE_FORMAT_MOVES;
		(void)submit_unsequenced(n, command); /* the state shows the result */
	}
}

void moves_tick(struct node *n)
{
	const bool has_format = state_format(n->state) >= WIRE_FORMAT_MOVES;
	struct move_request *r, *tmp;

	if (n->moves.n > 0 && node_leads(n)) {
		(has_format ? record_one : raise_format)(n);
	}
	if (n->moves.n > 0 && has_format && n->own->moves.old_snapshot) {
		n->own->moves.old_snapshot = false;
		(void)core_snapshot_take(core_of_node(n)); /* nothing waits for it */
	}
	DL_FOREACH_SAFE (n->own->moves.requests, r, tmp) {
		advance(n, r);
	}
}

void moves_save_again(struct node *n)
{
	if (n->own->moves.unsaved) {
		n->own->moves.unsaved = n->env->save_moves(n->env->ctx, &n->moves) < 0;
	}
}

void moves_fini(struct node *n)
{
	LIST_FREE(n->own->moves.requests);
	raft_config_fini(&n->moves);
}
