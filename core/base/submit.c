/*
 * submit.c - the commands of this node on their way into the log.
 *
 * Each command of the session has a sequence number; commands take effect in that order, each once.
 * A command stays queued until this node has applied it. If a channel ends, or a leader dies with
 * the command, this node sends all commands again from the oldest one: the leader skips those that
 * are in its log, and the state machine those that it has applied.
 *
 * Commands that are merely late are not sent again, as they may be large and the link slow. A
 * Propose that the leader must refuse follows them, and the refusal names the first one that it
 * lacks.
 *
 * No command overtakes one that has its number. So pushes get theirs only while the queue is short:
 * see submit_has_room().
 */
#include <utlist.h>

#include "include/coordfs/quantity.h"
#include "core/base/base.h"
#include "core/plant.h"

/* Limits of one Propose frame; arbitrary, well under a frame's limit. */
#define PROPOSE_COMMANDS_MAX 1024
#define PROPOSE_BYTES_MAX (256u << 10)
/* A round trip and a disk write take far less; an election takes about as long. */
#define RESEND_MS 500
/* The queue has room for so many bytes, or for as many as have left it in a quarter of a second.
 * Both are arbitrary. */
#define ROOM_BYTES (64u << 10)

struct submit {
	struct pending *queue;    /* by seq, without gaps; owned */
	struct pending *unsent;   /* first of the queue that this leader was not sent; borrowed */
	struct pending *releases; /* uthash: commands that release; an owner may have several */
	uint64_t next_seq;
	size_t bytes;         /* of the queue */
	size_t bytes_left[2]; /* that have left it in the second `second`, and in the one before */
	uint64_t second;
	uint64_t leader;      /* to which the commands were sent, */
	uint64_t term;        /* and in which term: the same node may lead again */
	uint64_t progress_ms; /* when the queue's head last changed or was sent again */
	uint64_t serial;      /* of the last Propose */
	bool held;            /* the leader refuses commands: send none before a resend */
	bool retry;           /* the leader was not ready: send again at the next tick */
	bool no_space;        /* since the last resend, the leader has said that its disk is full */
};

void submit_init(struct node *n)
{
	n->submit = xcalloc(1, sizeof *n->submit);
}

void submit_fini(struct node *n)
{
	submit_drop_all(n);
	free(n->submit);
}

/* Pack the header of a command, and append the operation if that is packed already: protobuf merges
 * concatenated messages. */
static void pack(
	struct node *n, struct pending *p, Wire__Command *command, const void *op, size_t op_len)
{
	size_t len;

	command->format = MAX(command->format, WIRE_FORMAT);
	command->session = n->lease.session;
	command->incarnation = n->lease.incarnation;
	command->seq = p->seq;
	command->unix_ms = n->unix_ms;
	command->stepped_ms = n->clock.stepped_ms;
	command->seen = state_index(n->state);
	len = wire__command__get_packed_size(command);
	p->command = xmalloc(len + op_len);
	(void)wire__command__pack(command, p->command); /* returns `len` */
	if (op_len > 0) {
		memcpy(p->command + len, op, op_len);
	}
	n->submit->bytes += len + op_len - p->len;
	p->len = len + op_len;
}

static struct pending *pending_new(struct node *n)
{
	struct submit *s = n->submit;
	struct pending *p = xcalloc(1, sizeof *p);

	ASSERT(n->lease.session != 0);
	if (s->queue == NULL) {
		s->progress_ms = n->now_ms;
	}
	p->seq = ++s->next_seq;
	p->since_ms = n->now_ms;
	DL_APPEND(s->queue, p);
	if (s->unsent == NULL) {
		s->unsent = p;
	}
	return p;
}

uint64_t submit_command(struct node *n, Wire__Command *command, struct pending **ref)
{
	struct pending *p = pending_new(n);

	p->ref = ref;
	if (ref != NULL) {
		*ref = p;
	}
	pack(n, p, command, NULL, 0);
	return p->seq;
}

void submit_patient(struct node *n)
{
	n->submit->queue->prev->patient = true; /* the last one */
}

void submit_journal(struct node *n)
{
	struct pending *p = n->submit->queue->prev; /* the last one */

	if (NODE_PLANTED(PLANT_RELEASES_NOT_KEPT)) {
		return;
	}
	p->saved = true;
	n->env->journal.put(n->env->journal.ctx, JOURNAL_RELEASE, p->seq, p->command, p->len);
}

void submit_ends(struct node *n, struct core_owner owner, uint64_t seq)
{
	struct pending *p = n->submit->queue->prev; /* the last one */

	p->releases = (struct released_claim){owner.id, owner.kind, seq};
	HASH_ADD(hh, n->submit->releases, releases, sizeof p->releases, p);
}

bool submit_is_ending(const struct node *n, const struct claim *c)
{
	struct released_claim key = {c->owner, claim_owner(c).kind, 0};
	struct pending *p = TABLE_FIND(n->submit->releases, key);

	if (p == NULL && c->of == state_session(n->state, c->session)) {
		key.seq = c->seq; /* claims under a delegation have numbers of their own */
		p = TABLE_FIND(n->submit->releases, key);
	}
	return p != NULL;
}

uint64_t submit_packed(struct node *n, uint64_t stored, const void *op, size_t len)
{
	Wire__Command head = WIRE__COMMAND__INIT;
	struct pending *p = pending_new(n);

	head.stored = stored;
	pack(n, p, &head, op, len);
	return p->seq;
}

void submit_replace(struct node *n, struct pending *p, Wire__Command *command)
{
	free(p->command);
	pack(n, p, command, NULL, 0);
}

bool submit_unsequenced(struct node *n, Wire__Command *command)
{
	ProtobufCBinaryData data;
	Wire__Propose propose = WIRE__PROPOSE__INIT;
	uint64_t leader = node_leader(n);

	if (leader == 0) {
		return false;
	}
	command->format = MAX(command->format, WIRE_FORMAT);
	command->unix_ms = n->unix_ms;
	command->stepped_ms = n->clock.stepped_ms;
	data.data = xmalloc(wire__command__get_packed_size(command));
	data.len = wire__command__pack(command, data.data);
	propose.n_commands = 1;
	propose.commands = &data;
	node_send_frame(n, leader, WIRE_FRAME(PROPOSE, propose, &propose));
	free(data.data);
	return true;
}

static void pending_remove(struct node *n, struct pending *p)
{
	struct submit *s = n->submit;

	if (s->unsent == p) {
		s->unsent = p->next;
	}
	if (p->ref != NULL) {
		*p->ref = NULL;
	}
	if (p->hh.tbl != NULL) {
		HASH_DEL(s->releases, p);
	}
	if (p->saved) {
		node_unsave(n, JOURNAL_RELEASE, p->seq);
	}
	s->bytes -= p->len;
	DL_DELETE(s->queue, p);
	free(p->command);
	free(p);
}

static void advance_second(struct submit *s, uint64_t now_ms)
{
	uint64_t second = now_ms / SECOND_MS;

	if (second != s->second) {
		s->bytes_left[1] = second == s->second + 1 ? s->bytes_left[0] : 0;
		s->bytes_left[0] = 0;
		s->second = second;
	}
}

bool submit_has_room(struct node *n)
{
	struct submit *s = n->submit;
	/* A member's oldest command may be on its way back in the log, and leave the link idle. */
	size_t returning = n->o.client || s->queue == NULL ? 0 : s->queue->len;

	advance_second(s, n->now_ms);
	return s->bytes - returning < MAX(ROOM_BYTES, MAX(s->bytes_left[0], s->bytes_left[1]) / 4);
}

struct core_op *submit_applied(struct node *n, uint64_t seq)
{
	struct pending *p = n->submit->queue;
	struct core_op *op;

	ASSERT(p != NULL);
	ASSERT(p->seq == seq);
	op = p->op;
	advance_second(n->submit, n->now_ms);
	n->submit->bytes_left[0] += p->len;
	pending_remove(n, p);
	n->submit->progress_ms = n->now_ms;
	return op;
}

bool submit_is_under_way(const struct node *n, uint64_t seq)
{
	return n->submit->queue != NULL && n->submit->queue->seq <= seq;
}

struct core_op *submit_op(const struct node *n, uint64_t seq)
{
	const struct pending *p = n->submit->queue;

	while (p != NULL && p->seq != seq) {
		p = p->next;
	}
	return p == NULL ? NULL : p->op;
}

void submit_skipped(
	struct node *n, uint64_t seq, void (*fn)(struct node *n, struct core_op *op, uint64_t seq))
{
	struct pending *p;

	while ((p = n->submit->queue) != NULL && p->seq <= seq) {
		struct core_op *op = p->op;
		uint64_t at = p->seq;

		pending_remove(n, p);
		if (op != NULL) {
			fn(n, op, at);
		}
	}
	n->submit->progress_ms = n->now_ms;
}

void submit_forget(struct pending **ref)
{
	if (*ref != NULL) {
		(*ref)->op = NULL;
		(*ref)->ref = NULL;
		*ref = NULL;
	}
}

void submit_resend(struct node *n)
{
	n->submit->unsent = n->submit->queue;
	n->submit->held = false;
	n->submit->retry = false;
	n->submit->no_space = false;
	n->submit->progress_ms = n->now_ms;
}

/*
 * The leader's disk is full. If `refused` answers our last Propose, the commands from `next_seq` on
 * are neither in its log nor on their way to it. No former leader's log can bring them back either,
 * for this leader has committed an entry of its own term. So they have not happened, and if they
 * are replaced, they never will.
 */
static void turn_down(struct node *n, const Wire__Refused *refused,
	void (*no_space)(struct node *n, struct pending *p))
{
	struct pending *p;

	if (!n->submit->no_space || refused->next_seq == 0 ||
		refused->serial != n->submit->serial) {
		return;
	}
	DL_FOREACH (n->submit->queue, p) {
		if (p->seq >= refused->next_seq) {
			no_space(n, p);
		}
	}
}

void submit_refused(struct node *n, uint64_t from, const Wire__Refused *refused,
	void (*no_space)(struct node *n, struct pending *p))
{
	struct submit *s = n->submit;
	struct pending *p;

	if (refused->no_space) {
		n->no_space_ms = n->now_ms + RESEND_MS;
	}
	if (refused->incarnation != n->lease.incarnation || from != s->leader) {
		return; /* submit_tick() or the next leader's term sends them again */
	}
	s->no_space |= refused->no_space;
	turn_down(n, refused, no_space);
	if (refused->no_space || refused->next_seq == 0) {
		s->held = true; /* later commands would be refused for the gap before them */
		s->retry = refused->leader == from && !refused->no_space; /* not ready yet */
		return;
	}
	DL_FOREACH (s->queue, p) {
		if (p->seq >= refused->next_seq) {
			if (p->serial <=
				refused->serial) { /* else it was sent after that Propose */
				s->unsent = p;
			}
			return;
		}
	}
}

static void send_propose(struct node *n, uint64_t leader, Wire__Propose *propose)
{
	propose->session = n->lease.session;
	propose->incarnation = n->lease.incarnation;
	propose->term = node_term(n);
	propose->serial = ++n->submit->serial;
	node_send_frame(n, leader, WIRE_FRAME(PROPOSE, propose, propose));
}

/* Ask which command the leader wants next. Leaders of all releases answer a gap in the numbers with
 * that, and do not look at the command behind the gap. */
static void check_for_loss(struct node *n)
{
	struct submit *s = n->submit;
	ProtobufCBinaryData placeholder = wire_name("", 1);
	Wire__Propose propose = WIRE__PROPOSE__INIT;

	s->held = s->retry = s->no_space = false;
	s->progress_ms = n->now_ms;
	propose.first_seq = UINT64_MAX;
	propose.commands = &placeholder;
	propose.n_commands = 1;
	send_propose(n, node_leader(n), &propose);
}

void submit_tick(struct node *n)
{
	struct submit *s = n->submit;

	if (s->queue != NULL && node_leader(n) != 0 && (s->held || s->unsent != s->queue) &&
		(s->retry || n->now_ms >= s->progress_ms + RESEND_MS)) {
		TRACE(&n->o.raft.trace, TRACE_DEBUG, "submit.check", "first=%" PRIu64,
			s->queue->seq);
		check_for_loss(n);
	}
}

void submit_note_waits(const struct node *n, struct waits *w)
{
	if (n->submit->queue != NULL) {
		waits_note(w, WAIT_LOG, n->submit->queue->since_ms);
	}
}

/* Take the next unsent commands, as many as fit. */
static void take_batch(struct submit *s, ProtobufCBinaryData *commands, Wire__Propose *propose)
{
	struct pending *p = s->unsent;
	size_t bytes = 0;

	propose->first_seq = p->seq;
	propose->commands = commands;
	propose->patient = true;
	while (p != NULL && propose->n_commands < PROPOSE_COMMANDS_MAX &&
		(propose->n_commands == 0 || bytes + p->len <= PROPOSE_BYTES_MAX)) {
		commands[propose->n_commands].data = p->command;
		commands[propose->n_commands].len = p->len;
		propose->n_commands++;
		propose->patient = propose->patient && p->patient;
		bytes += p->len;
		p->serial = s->serial + 1;
		p = p->next;
	}
	s->unsent = p;
}

static void send_batch(struct node *n, uint64_t leader)
{
	ProtobufCBinaryData commands[PROPOSE_COMMANDS_MAX];
	Wire__Propose propose = WIRE__PROPOSE__INIT;

	take_batch(n->submit, commands, &propose);
	send_propose(n, leader, &propose);
}

/* Send nothing of a session before its opening is on this node's disk: see lease.c. */
bool submit_has_unsent(const struct node *n)
{
	uint64_t leader = node_leader(n);

	return n->submit->unsent != NULL && !n->submit->held && leader != 0 &&
	       (n->o.client || n->lease.incarnation <= raft_durable_index(n->raft)) &&
	       (leader != n->o.raft.id || node_leads(n));
}

void submit_flush(struct node *n)
{
	struct submit *s = n->submit;
	uint64_t leader = node_leader(n);

	if (leader != 0 && (leader != s->leader || node_term(n) != s->term)) {
		s->leader = leader;
		s->term = node_term(n);
		submit_resend(n);
	}
	while (submit_has_unsent(n)) {
		struct pending *before = s->unsent;

		send_batch(n, leader);
		if (s->unsent == before) {
			return; /* this node leads, and has refused: the tick sends again */
		}
	}
}

void submit_begin(struct node *n, uint64_t last_seq)
{
	submit_drop_all(n);
	n->submit->next_seq = last_seq;
}

void submit_drop_all(struct node *n)
{
	while (n->submit->queue != NULL) {
		pending_remove(n, n->submit->queue);
	}
	n->submit->next_seq = 0;
	n->submit->held = false;
	n->submit->retry = false;
	n->submit->no_space = false;
}
