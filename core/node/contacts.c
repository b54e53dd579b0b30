/*
 * contacts.c - where to answer those whom the configuration does not name.
 *
 * A node keeps streams to the servers of its configuration. That may be an old one:
 * a learner reads the log from the beginning, a node that was away missed the
 * changes, and neither lists who leads or stands for election now; so it would
 * hear them and could not answer, and without its answers they could not bring it
 * up to date. Therefore every node sends its address, on each stream and again from time to time.
 * A node that does not find the sender in its configuration keeps a stream to it for as long as
 * these messages come, also if an old member in its configuration has the same address: a stream
 * names its receiver. If the sender was removed while it was away, the node tells it so.
 */
#include <utlist.h>

#include "core/node/internal.h"
#include "core/raft/plant.h"
#include "core/reports/reach.h"

#define SAY_EVERY_MS 2000ul
#define FORGET_MS (5 * SAY_EVERY_MS)

/* Get the voters as of an entry. 0: this node was not one, so it may have read the log only in
 * part. */
static size_t voters_at(const struct node *n, uint64_t index, uint64_t voters[RAFT_VOTERS_MAX])
{
	const struct raft_config *config = raft_config_at(n->raft, index);
	const struct raft_server *self = raft_config_find(config, n->o.raft.id);
	size_t count = 0;

	for (size_t i = 0; self != NULL && self->voter && i < config->n; i++) {
		if (config->servers[i].voter) {
			voters[count++] = config->servers[i].id;
		}
	}
	return count;
}

/* Compare the lists with which the nodes were started, until an entry of the log replaces them. */
static void compare_voters(struct node *n, uint64_t from, const Wire__Contact *w)
{
	uint64_t voters[RAFT_VOTERS_MAX];
	size_t count;

	if (w->n_voters == 0 || w->applied > raft_applied(n->raft) ||
		w->applied < raft_snapshot_index(n->raft)) {
		return;
	}
	count = voters_at(n, w->applied, voters);
	if (count > 0) {
		reach_told_list(n, from,
			count != w->n_voters ||
				memcmp(voters, w->voters, sizeof *voters * count) != 0);
	}
}

/* A node opens its first session after it was added, and its number is not used again. */
static bool was_removed(const struct node *n, uint64_t id)
{
	return state_member_uuid(n->state, id) != NULL &&
	       raft_config_find(raft_config(n->raft), id) == NULL &&
	       raft_config_find(raft_config_at(n->raft, raft_applied(n->raft)), id) == NULL;
}

void contacts_say(struct node *n, uint64_t to)
{
	const struct raft_server *self = raft_config_find(raft_config(n->raft), n->o.raft.id);
	Wire__Contact contact = WIRE__CONTACT__INIT;
	Wire__RaftServer move[RAFT_SERVERS_MAX], *moves[RAFT_SERVERS_MAX];
	uint64_t voters[RAFT_VOTERS_MAX];

	if (self == NULL || to == n->o.raft.id) {
		return;
	}
	contact.addr = (char *)(uintptr_t)member_address(n, self); /* packed, not written to */
	for (size_t i = 0; i < n->moves.n; i++) {
		moves[i] = &move[i];
		raft_server_to_wire(&n->moves.servers[i], moves[i]);
	}
	contact.moves = moves;
	contact.n_moves = n->moves.n;
	contact.knows_moves = true;
	contact.applied = raft_applied(n->raft);
	contact.removed = was_removed(n, to);
	contact.answers_probes = true;
	contact.voters = voters;
	contact.n_voters = voters_at(n, contact.applied, voters);
	node_send_frame(n, to, WIRE_FRAME(CONTACT, contact, &contact));
}

void contacts_say_soon(struct node *n)
{
	n->own->say_ms = 0;
}

static void insert(struct raft_config *c, const struct contact *contact)
{
	struct raft_server s = {.id = contact->id};

	memcpy(s.addr, contact->addr, sizeof s.addr);
	raft_config_insert(c, &s);
}

static void apply_moves(const struct node *n, struct raft_config *c)
{
	for (size_t i = 0; i < c->n; i++) {
		struct raft_server *s = &c->servers[i];
		const struct raft_server *moved = raft_config_find(&n->moves, s->id);

		if (moved != NULL) {
			memcpy(s->addr, moved->addr, sizeof s->addr);
			s->move = moved->move;
			s->arrived = moved->arrived;
		}
	}
}

static struct contact *find(struct node *n, uint64_t id)
{
	struct contact *c;

	DL_SEARCH_SCALAR(n->own->contacts, c, id, id);
	return c;
}

static struct contact *add(struct node *n, uint64_t id)
{
	struct contact *c = xcalloc(1, sizeof *c);

	c->id = id;
	c->heard_ms = n->now_ms;
	DL_APPEND(n->own->contacts, c);
	return c;
}

/* Keep the streams to removed servers for a while, so that they hear of their removal. */
static void keep_removed(struct node *n, const struct raft_config *now)
{
	for (size_t i = 0; i < n->own->streams.n; i++) {
		const struct raft_server *s = &n->own->streams.servers[i];

		if (raft_config_find(now, s->id) == NULL && find(n, s->id) == NULL) {
			memcpy(add(n, s->id)->addr, s->addr, sizeof s->addr);
		}
	}
}

/* Keep streams to the servers in force, to those that were so lately, and to others that we hear.
 */
void contacts_keep_streams(struct node *n)
{
	struct raft_config all;
	const struct contact *c;
	int rc = raft_config_copy(raft_config(n->raft), &all);

	ASSERT(rc == 0);
	keep_removed(n, &all);
	raft_config_fini(&n->own->streams);
	rc = raft_config_copy(&all, &n->own->streams);
	ASSERT(rc == 0);
	DL_FOREACH (n->own->contacts, c) {
		if (raft_config_find(&all, c->id) == NULL &&
			!(PLANTED(PLANT_ONE_PER_ADDRESS) && raft_config_has_addr(&all, c->addr))) {
			insert(&all, c);
		}
	}
	apply_moves(n, &all);
	n->env->peers(n->env->ctx, &all);
	raft_config_fini(&all);
}

void node_list_peers(struct node *n)
{
	contacts_keep_streams(n);
}

void contacts_frame(struct node *n, uint64_t from, const Wire__Contact *w)
{
	struct contact *c = find(n, from);
	size_t others;
	struct contact *other;

	compare_voters(n, from, w);
	if (w->removed) {
		reach_told_removed(n, from);
	}
	if (raft_config_find(raft_config(n->raft), from) != NULL) {
		return;
	}
	if (c == NULL) {
		DL_COUNT(n->own->contacts, other, others);
		if (others >= RAFT_SERVERS_MAX) {
			return;
		}
		c = add(n, from);
	}
	c->heard_ms = n->now_ms;
	if (strcmp(c->addr, w->addr) != 0) {
		memcpy(c->addr, w->addr, strlen(w->addr) + 1); /* its length was checked */
		TRACE(&n->o.raft.trace, TRACE_INFO, "contact", "id=%" PRIu64 " addr=%s", from,
			c->addr);
		contacts_keep_streams(n);
	}
	if (!w->removed && was_removed(n, from)) {
		contacts_say(n, from);
	}
}

void contacts_tick(struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	struct contact *c, *tmp;
	bool gone = false;

	if (n->now_ms >= n->own->say_ms) {
		n->own->say_ms = n->now_ms + SAY_EVERY_MS;
		moves_save_again(n);
		for (size_t i = 0; i < config->n; i++) {
			contacts_say(n, config->servers[i].id);
		}
	}
	DL_FOREACH_SAFE (n->own->contacts, c, tmp) {
		if (n->now_ms > c->heard_ms + FORGET_MS ||
			raft_config_find(config, c->id) != NULL) {
			DL_DELETE(n->own->contacts, c);
			free(c);
			gone = true;
		}
	}
	if (gone) {
		contacts_keep_streams(n);
	}
}

void contacts_fini(struct node *n)
{
	LIST_FREE(n->own->contacts);
	raft_config_fini(&n->own->streams);
}
