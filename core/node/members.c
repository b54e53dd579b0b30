/*
 * members.c - changes of the membership, asked of any node, made by the leader.
 *
 * The node that was asked keeps a request until the leader has answered, and the leader keeps it
 * until the configuration is committed. When the leader dies, the node asks the next one: a change
 * that was made already is a good answer, too.
 *
 * A configuration is in force as soon as it is in the log, and only its own majority can undo it.
 * So the leader changes the voters only after a majority of the new ones has answered it.
 */
#include <errno.h>
#include <stdio.h>
#include <utlist.h>

#include "core/node/internal.h"
#include "core/plant.h"
#include "core/reports/conditions.h"

#define ASK_AGAIN_MS 500
/* The time that a removed node has to end its session; after that, the cluster ends it. */
#define REMOVED_MS 2000
/* Election timeouts for which a change waits for the answers of the new voters. Arbitrary. */
#define CHECK_TIMEOUTS 8

static void answer(struct node *n, struct member_request *r, int error, const char *text)
{
	DL_DELETE(n->own->member_requests, r);
	if (error == EEXIST && r->promotes_learner) { /* the first answer got lost */
		r->done(r->arg, 0, r->id, "promoted before");
	} else if (r->done != NULL) {
		r->done(r->arg, error, r->id, text);
	} else {
		Wire__MemberChanged changed = WIRE__MEMBER_CHANGED__INIT;

		changed.request = r->request;
		changed.error = error;
		changed.id = r->id;
		changed.leader = raft_leader(n->raft);
		changed.text = (char *)(uintptr_t)text; /* packed, not written to */
		node_send_frame(n, r->from, WIRE_FRAME(MEMBER_CHANGED, member_changed, &changed));
	}
	free(r);
}

static const char *explain(int error)
{
	switch (error) {
	case 0:
		return "done";
	case EBUSY:
		return "another change of the members is under way: try again";
	case EEXIST:
		return "the node is a member or a voter already";
	case ENOENT:
		return "there is no such node: 'coordctl members' lists them";
	case ENOBUFS:
		return "the cluster has reached its limit of 64 nodes or 7 voters: remove or "
		       "demote one first";
	case EPROTO:
		return "the learner has not caught up yet: try again later";
	case EPERM:
		return "the last voter cannot be removed or demoted";
	case ETIMEDOUT:
		return "the cluster did not answer in time; the change may still happen";
	case ESHUTDOWN:
		return "this node is stopping";
	default:
		return "refused";
	}
}

static uint64_t next_free_id(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	uint64_t id = state_member_max(n->state);

	for (size_t i = 0; i < config->n; i++) {
		id = MAX(id, config->servers[i].id);
	}
	return id + 1;
}

/* Count the members that are dialled at this address, and get the last of them. */
static size_t members_at(
	const struct node *n, const char *addr, const struct raft_server **ret_last)
{
	const struct raft_config *config = raft_config(n->raft);
	size_t count = 0;

	for (size_t i = 0; i < config->n; i++) {
		if (strcmp(member_address(n, &config->servers[i]), addr) == 0) {
			*ret_last = &config->servers[i];
			count++;
		}
	}
	return count;
}

/* Was the node a member once, and is none now? */
static bool is_former(const struct node *n, uint64_t id)
{
	return state_member_uuid(n->state, id) != NULL &&
	       raft_config_find(raft_config(n->raft), id) == NULL;
}

/* This node may have the only snapshot that lets such a member go on: see stall.c. */
static bool another_is_stalled(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);

	for (size_t i = 0; i < config->n; i++) {
		const uint64_t id = config->servers[i].id;

		if (id != n->o.raft.id && conditions_detail(n, id, PROBLEM_STALLED) != NULL) {
			return true;
		}
	}
	return false;
}

struct member_name {
	char text[RAFT_ADDR_MAX + TRACE_NAME_BYTES(STATE_HOST_MAX) + 48];
};

/* Name a member for people. */
static struct member_name name_of(const struct node *n, uint64_t id)
{
	const char *known = state_member_host(n->state, id);
	const bool has_host = known[0] != '\0';
	char host[TRACE_NAME_BYTES(STATE_HOST_MAX)];
	struct member_name name;

	(void)snprintf(name.text, sizeof name.text, "node %" PRIu64 " (%s%s%s)", id,
		member_address(n, raft_config_find(raft_config(n->raft), id)),
		has_host ? ", host " : "", has_host ? trace_name(host, known, strlen(known)) : "");
	return name;
}

/* A session says nothing here: it outlives its node by the TTL. */
static bool has_answered(const struct node *n, const struct member_request *r, uint64_t id)
{
	struct raft_peer_report peers[RAFT_SERVERS_MAX];
	const size_t n_peers = MIN(raft_peers(n->raft, peers, RAFT_SERVERS_MAX), RAFT_SERVERS_MAX);

	for (const struct raft_peer_report *p = peers; p < peers + n_peers; p++) {
		if (p->id == id) {
			return p->heard_ms > r->check_ms && p->match >= r->check_commit;
		}
	}
	return id == n->o.raft.id;
}

/* The voters as they would be after a change. */
struct new_voters {
	size_t n;
	size_t n_silent;
	uint64_t silent[RAFT_VOTERS_MAX + 1];
};

static struct new_voters new_voters_of(const struct node *n, const struct member_request *r)
{
	const struct raft_config *config = raft_config(n->raft);
	struct new_voters v = {0};

	for (const struct raft_server *s = config->servers; s < config->servers + config->n; s++) {
		if (s->id == r->id ? r->change == RAFT_PROMOTE : s->voter) {
			v.n++;
			if (!has_answered(n, r, s->id)) {
				v.silent[v.n_silent++] = s->id;
			}
		}
	}
	return v;
}

static void refuse_minority(struct node *n, struct member_request *r, const struct new_voters *v)
{
	char text[(RAFT_VOTERS_MAX + 2) * sizeof(struct member_name) + 256];
	int len = snprintf(text, sizeof text,
		"%s stays as it is: the change would leave %zu of %zu voters live, which is no "
		"majority. Down or behind: ",
		name_of(n, r->id).text, v->n - v->n_silent, v->n);

	for (size_t i = 0; i < v->n_silent; i++) {
		len += snprintf(text + len, sizeof text - (size_t)len, "%s%s", i > 0 ? ", " : "",
			name_of(n, v->silent[i]).text);
	}
	(void)snprintf(text + len, sizeof text - (size_t)len,
		". First start such a node and let it catch up, or run 'coordctl members remove "
		"%" PRIu64 "' if that one is lost",
		v->silent[0]);
	answer(n, r, EPERM, text);
}

/* Would a majority of the voters be live after the change? If not, the request waits for their
 * answers, or has been refused and freed. */
static bool leaves_majority(struct node *n, struct member_request *r)
{
	const struct raft_server *s = raft_config_find(raft_config(n->raft), r->id);
	struct new_voters v;

	if (s == NULL || r->change == RAFT_ADD_LEARNER || s->voter == (r->change == RAFT_PROMOTE)) {
		return true; /* the voters stay the same */
	}
	if (r->check_term != raft_term(n->raft)) {
		r->check_term = raft_term(n->raft);
		r->check_ms = n->now_ms;
		r->check_commit = raft_commit(n->raft);
	}
	v = new_voters_of(n, r);
	if (v.n_silent == 0 || 2 * v.n_silent < v.n) { /* raft refuses to leave no voter */
		return true;
	}
	if (n->now_ms >= r->check_ms + MIN(CHECK_TIMEOUTS * (uint64_t)n->o.raft.election_timeout_ms,
					       n->o.timeo_ms / 2)) {
		refuse_minority(n, r, &v);
	}
	return false;
}

/* As raft_change_config(). Each server reports the author when it applies the entry. */
static int change_config(struct node *n, enum raft_change change, uint64_t id, const char *addr,
	const struct core_author *by)
{
	Wire__RaftConfig note = WIRE__RAFT_CONFIG__INIT;
	CLEANUP(freep) uint8_t *packed = NULL;
	Wire__Author author;

	note.author = author_to_wire(by, &author);
	packed = xmalloc(wire__raft_config__get_packed_size(&note));
	return raft_change_config_with(
		n->raft, change, id, addr, packed, wire__raft_config__pack(&note, packed));
}

/* Answer a request to add an address that a member has. A repeated request gets the same number,
 * but only that of a learner that has never run: a founder may have voted without a session. */
static bool answers_for_address(struct node *n, struct member_request *r)
{
	char text[sizeof(struct member_name) + 128];
	const struct raft_server *s = NULL;
	const size_t count = members_at(n, r->addr, &s);

	if (count == 0) {
		return false;
	}
	r->id = count == 1 ? s->id : 0;
	if (count > 1) {
		answer(n, r, EPERM,
			"several members have this address: first correct that with 'coordctl "
			"members move'");
	} else if (s->voter || state_member_uuid(n->state, s->id) != NULL) {
		(void)snprintf(text, sizeof text,
			"%s has this address; if it is lost, run 'coordctl members remove "
			"%" PRIu64 "' first",
			name_of(n, s->id).text, s->id);
		answer(n, r, EEXIST, text);
	} else {
		answer(n, r, 0, "added before, and not yet seen");
	}
	return true;
}

static void make_change(struct node *n, struct member_request *r)
{
	char text[sizeof(struct member_name) + 128];
	int rc;

	if (r->any_id) { /* also if one was found before: it may have been taken since */
		/* Until a change is applied, it may be lost, and its number looks free. */
		if (raft_config_at(n->raft, raft_applied(n->raft)) != raft_config(n->raft)) {
			return; /* the tick looks again */
		}
		if (answers_for_address(n, r)) {
			return;
		}
		r->id = next_free_id(n);
	}
	if (r->change == RAFT_ADD_LEARNER && r->id <= state_member_max(n->state) &&
		raft_config_find(raft_config(n->raft), r->id) == NULL) {
		answer(n, r, EEXIST, "the number of a removed node is not used again");
		return;
	}
	if (r->change == RAFT_REMOVE && r->id == n->o.raft.id && another_is_stalled(n)) {
		answer(n, r, EPERM,
			"another node is stalled by damage, and may need this node's data: see "
			"'coordctl status'");
		return;
	}
	if (!leaves_majority(n, r)) {
		return;
	}
	if (r->change == RAFT_REMOVE && r->id == n->o.raft.id && !stall_may_leave(n)) {
		return; /* the tick looks again */
	}
	rc = change_config(n, r->change, r->id, r->addr, &r->author);
	if (rc == -EBUSY || rc == -EAGAIN) {
		r->check_term = 0;
		return; /* the tick tries again, with new answers */
	}
	if (rc == -ENOENT && r->change == RAFT_REMOVE && is_former(n, r->id)) {
		answer(n, r, 0, "removed before"); /* by a request whose answer got lost */
		return;
	}
	if (rc < 0 && raft_config_find(raft_config(n->raft), r->id) != NULL) {
		(void)snprintf(text, sizeof text, "%s: %s", name_of(n, r->id).text, explain(-rc));
		answer(n, r, -rc, text);
		return;
	}
	if (rc < 0) {
		answer(n, r, -rc, explain(-rc));
		return;
	}
	r->index = raft_last_index(n->raft);
	r->term = raft_term(n->raft);
}

static void ask_leader(struct node *n, struct member_request *r, uint64_t leader)
{
	Wire__MemberChange m = WIRE__MEMBER_CHANGE__INIT;
	Wire__Author author;

	r->asked = leader;
	r->asked_ms = n->now_ms;
	m.op = (Wire__MemberChange__Op)r->change;
	m.id = r->any_id ? 0 : r->id;
	m.addr = r->addr;
	m.request = r->request;
	m.author = author_to_wire(&r->author, &author);
	node_send_frame(n, leader, WIRE_FRAME(MEMBER_CHANGE, member_change, &m));
}

static void advance(struct node *n, struct member_request *r)
{
	uint64_t leader = raft_leader(n->raft);

	if (n->now_ms >= r->deadline_ms) {
		answer(n, r, ETIMEDOUT, explain(ETIMEDOUT));
	} else if (node_leads(n) ||
		   (NODE_PLANTED(PLANT_CONFIG_UNREADY) && raft_role(n->raft) == RAFT_LEADER)) {
		/* A change of a former term that is not answered by now has been lost. */
		if (r->index == 0 || r->term != raft_term(n->raft)) {
			make_change(n, r);
		}
	} else if (r->done == NULL) {
		answer(n, r, EAGAIN, "this node is no longer the leader: try again");
	} else if (leader != 0 && leader != n->o.raft.id &&
		   (r->asked != leader || n->now_ms >= r->asked_ms + ASK_AGAIN_MS)) {
		r->index = 0;
		ask_leader(n, r, leader);
	}
}

/* `addr` is checked by the caller. */
static struct member_request *request_new(
	struct node *n, uint64_t request, enum raft_change change, uint64_t id, const char *addr)
{
	struct member_request *r = xcalloc(1, sizeof *r);

	r->request = request;
	r->change = change;
	r->id = id;
	r->any_id = change == RAFT_ADD_LEARNER && id == 0;
	r->deadline_ms = n->now_ms + n->o.timeo_ms;
	(void)snprintf(r->addr, sizeof r->addr, "%s", addr);
	DL_APPEND(n->own->member_requests, r);
	return r;
}

void node_change_member(struct node *n, enum raft_change change, uint64_t id, const char *addr,
	core_member_fn *done, void *arg)
{
	struct member_request *r =
		request_new(n, ++n->own->member_serial, change, id, addr != NULL ? addr : "");
	const struct raft_server *s = raft_config_find(raft_config(n->raft), id);

	r->promotes_learner = change == RAFT_PROMOTE && s != NULL && !s->voter;
	r->author = author_of_call(n);
	r->done = done; /* the tick begins it */
	r->arg = arg;
}

void core_change_member(struct core *c, enum core_member_change what, uint64_t id, const char *addr,
	core_member_fn *done, void *arg)
{
	static const enum raft_change changes[] = {
		[CORE_MEMBER_ADD] = RAFT_ADD_LEARNER,
		[CORE_MEMBER_PROMOTE] = RAFT_PROMOTE,
		[CORE_MEMBER_REMOVE] = RAFT_REMOVE,
		[CORE_MEMBER_DEMOTE] = RAFT_DEMOTE,
	};

	if (node_of_core(c)->o.client) {
		done(arg, EPERM, 0, "a client cannot change the members: ask a server");
	} else if (what == CORE_MEMBER_MOVE) {
		node_move_member(node_of_core(c), id, addr, done, arg);
	} else {
		node_change_member(node_of_core(c), changes[what], id, addr, done, arg);
	}
}

void members_frame(struct node *n, uint64_t from, const Wire__MemberChange *m)
{
	struct member_request *r;

	DL_FOREACH (n->own->member_requests, r) {
		if (r->from == from && r->request == m->request && r->done == NULL) {
			return; /* a repeated request, which is under way */
		}
	}
	if ((int)m->op < RAFT_ADD_LEARNER || (int)m->op > RAFT_DEMOTE ||
		strlen(m->addr) >= RAFT_ADDR_MAX) {
		return;
	}
	r = request_new(n, m->request, (enum raft_change)m->op, m->id, m->addr);
	r->from = from;
	r->author = author_of_sender(n, from, m->author);
	advance(n, r);
}

void members_answer_frame(struct node *n, uint64_t from, const Wire__MemberChanged *m)
{
	struct member_request *r;

	DL_FOREACH (n->own->member_requests, r) {
		if (r->done == NULL || r->request != m->request || r->asked != from) {
			continue;
		}
		if (m->error == EAGAIN) {
			r->asked = 0;
		} else {
			r->id = m->id;
			answer(n, r, m->error, m->text);
		}
		return;
	}
}

/* The configuration entry at `index` is committed. With another term than the request's, it is a
 * later leader's, in the place of what was asked for. */
void members_applied(struct node *n, uint64_t index, uint64_t term)
{
	const struct raft_config *before = raft_config_at(n->raft, index - 1);
	struct member_request *r, *tmp;

	/* The entry may remove a node that has never opened a session. */
	for (size_t i = 0; i < before->n; i++) {
		state_number_used(n->state, before->servers[i].id);
	}
	DL_FOREACH_SAFE (n->own->member_requests, r, tmp) {
		if (r->index == index && r->term == term) {
			answer(n, r, 0, explain(0));
		}
	}
}

/* The leader's answer may be late or lost, and a removed node ends before it could ask again. */
static void answer_own_removal(struct node *n)
{
	struct member_request *r, *tmp;

	DL_FOREACH_SAFE (n->own->member_requests, r, tmp) {
		if (r->change == RAFT_REMOVE && r->id == n->o.raft.id) {
			answer(n, r, 0, explain(0));
		}
	}
}

/* A removed node ends by itself, cleanly. A node that joins reads the log from before it was added:
 * only one that was a member can have been removed. */
void members_self(struct node *n, uint64_t index)
{
	const struct raft_config *config = raft_config_at(n->raft, index);

	/* A snapshot of an old leader, which may be gone now, lacks what members have said. */
	n->own->says_again = true;
	if (raft_config_find(config, n->o.raft.id) != NULL) {
		n->own->member_seen = true;
	} else if (n->own->member_seen && !n->stopping) {
		TRACE(&n->o.raft.trace, TRACE_ERROR, "node.removed",
			"id=%" PRIu64 " text=\"this node is no member of the cluster any more\"",
			n->o.raft.id);
		answer_own_removal(n);
		node_shutdown(n, REMOVED_MS);
	}
}

/* The upgraded node's state may come from a snapshot of its former release, without what the other
 * members said: they say it again. */
void members_upgraded(struct node *n, uint64_t node)
{
	n->own->says_again = n->own->says_again || node != n->o.raft.id;
}

/* Older releases skip what this command says, and it does nothing else. */
static void say_again(struct node *n)
{
	Wire__Command command = WIRE__COMMAND__INIT;
	Wire__QueueAck nothing = WIRE__QUEUE_ACK__INIT;

	n->own->says_again = false;
	command.applies = WIRE_FORMAT_NEWEST;
	command.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	command.queue_ack = &nothing;
	(void)submit_command(n, &command, NULL); /* nobody waits for it */
}

void members_tick(struct node *n)
{
	struct member_request *r, *tmp;

	if (n->own->says_again && n->lease.session != 0) {
		say_again(n);
	}

	DL_FOREACH_SAFE (n->own->member_requests, r, tmp) {
		advance(n, r);
	}
}

/* Learners that have caught up become voters while more of these are wanted. */
void members_promote(struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	const struct core_author self = author_of_call(n);
	uint32_t voters = 0;

	for (size_t i = 0; i < config->n; i++) {
		voters += config->servers[i].voter;
	}
	for (size_t i = 0; i < config->n && voters < n->o.voters_wanted; i++) {
		uint64_t id = config->servers[i].id;

		if (!config->servers[i].voter && !config->servers[i].demoted &&
			state_member_uuid(n->state, id) != NULL &&
			change_config(n, RAFT_PROMOTE, id, NULL, &self) == 0) {
			return; /* one at a time */
		}
	}
}

void members_fini(struct node *n)
{
	LIST_FREE(n->own->member_requests);
}
