/*
 * leader.c - the leader's work for the sessions of all nodes: appends their commands to the log in
 * order, answers their keep-alives, and ends sessions that are silent.
 *
 * What the leader knows for this is only in memory, and only for its term: a new leader starts
 * without it. A leader accepts commands and keep-alives only after it has applied an entry of its
 * own term. Then it knows every session that a former leader may have opened or ended in the log.
 * Before that, it could extend a lease although an inherited entry is about to end the session.
 */
#include <errno.h>
#include <utlist.h>

#include "core/clients/clients.h"
#include "core/leases/cluster_leases.h"
#include "core/node/internal.h"
#include "core/plant.h"
#include "core/reports/news.h"
#include "core/state/queues/finished.h"

#define PROMOTE_EVERY_MS 250
/* An end that was refused (too much uncommitted) is proposed again. */
#define END_RETRY_MS 500

static void refuse(
	struct node *n, uint64_t to, const Wire__Propose *p, uint64_t next_seq, bool no_space)
{
	Wire__Refused refused = WIRE__REFUSED__INIT;

	refused.term = raft_term(n->raft);
	refused.leader = raft_leader(n->raft);
	refused.next_seq = next_seq;
	refused.incarnation = p->incarnation;
	refused.no_space = no_space;
	refused.serial = p->serial;
	node_send_frame(n, to, WIRE_FRAME(REFUSED, refused, &refused));
}

static struct follower_session *find(struct node *n, uint64_t session)
{
	return TABLE_FIND(n->own->leader.sessions, session);
}

/* Find the leader's record of a session, or make one. */
static struct follower_session *know(struct node *n, const struct session *s)
{
	struct follower_session *f = find(n, s->id);

	if (f == NULL) {
		f = TABLE_NEW(n->own->leader.sessions, session, s->id);
		f->seen_ms = n->own->leader.since_ms;
	}
	if (f->incarnation != s->incarnation) {
		f->incarnation = s->incarnation;
		f->appended_seq = 0;
		f->turned_down = 0;
		f->settled_upload = 0;
	}
	/* What is applied is in the log; a new leader still applies what it inherited. */
	f->appended_seq = MAX(f->appended_seq, s->last_seq);
	return f;
}

void leader_fini(struct node *n)
{
	TABLE_FREE(n->own->leader.sessions);
	LIST_FREE(n->own->leader.keep_alives);
	LIST_FREE(n->own->leader.confirmed);
}

void leader_role_changed(struct node *n)
{
	struct leader *l = &n->own->leader;
	uint64_t term = raft_role(n->raft) == RAFT_LEADER ? raft_term(n->raft) : 0;

	l->due_ms = 0;
	if (term == l->term) {
		return;
	}
	leader_fini(n);
	l->term = term;
	l->since_ms = n->now_ms;
	l->tick_ms = n->now_ms;
	l->sessions_index = raft_last_index(n->raft);
	if (NODE_PLANTED(PLANT_EXPIRE_EARLY)) {
		l->since_ms -= MIN(n->now_ms, n->o.ttl_ms);
	}
}

/* --- commands --------------------------------------------------------------------------------- */

/* Does the command name the same sender as its frame and its stream? */
static bool is_of(const struct node *n, uint64_t from, const struct state_origin *said,
	const struct state_origin *is)
{
	const struct session *s;

	if (is->is_vouched || (routes_know(n, from) ? is->for_members : is->for_clients)) {
		return false;
	}
	if (said->seq != 0) {
		return is->session == said->session && is->incarnation == said->incarnation &&
		       is->seq == said->seq;
	}
	if (is->seq != 0 || is->session == 0) {
		return is->seq == 0 && is->node == from;
	}
	s = state_session(n->state, is->session);
	return s == NULL || s->node == from;
}

/* Check a command, and read its origin. One that cannot be applied would stop every node. */
static int vet(const struct node *n, uint64_t from, const ProtobufCBinaryData *command,
	const struct state_origin *said, struct state_origin *ret_is)
{
	int rc = state_vet(command->data, command->len, ret_is);

	if (from == n->o.raft.id) {
		return 0; /* it is valid, but may have a time from before the cluster's was known */
	}
	if (rc == 0 && !is_of(n, from, said, ret_is)) {
		rc = -EPERM;
	}
	if (rc < 0) {
		TRACE(&n->o.raft.trace, TRACE_ERROR, "command.refused",
			"from=%" PRIu64 " error=%d text=\"is that node of another release?\"", from,
			-rc);
	}
	return rc;
}

/* The reserve of a full disk has no room for results, and their jobs must be done all the same. */
static int propose_reserved(struct node *n, const ProtobufCBinaryData *command)
{
	const ProtobufCBinaryData bare = command_without_finished(command);
	const ProtobufCBinaryData *chosen = bare.data != NULL ? &bare : command;
	uint64_t index;
	const int rc = raft_propose_reserved(n->raft, chosen->data, chosen->len, &index);

	free(bare.data);
	return rc;
}

static int propose(struct node *n, const ProtobufCBinaryData *command, bool patient)
{
	struct state_origin is;
	uint64_t index; /* not needed: the result is seen when the entry is applied */
	int rc;

	rc = patient ? raft_propose_patient(n->raft, command->data, command->len, &index)
		     : raft_propose(n->raft, command->data, command->len, &index);
	if (rc == -ENOSPC && state_vet(command->data, command->len, &is) == 0 && is.gives_back) {
		rc = propose_reserved(n, command);
	}
	return rc;
}

/* Copy a valid command, and add what only the leader may set: the token that limits it, the
 * token of its author, the format that its sender implies, and the lease clock. Protobuf merges
 * concatenated messages. */
static ProtobufCBinaryData complete(struct node *n, const ProtobufCBinaryData *command,
	const struct state_origin *is, uint64_t token, const struct core_token *of_author)
{
	Wire__Command tail = WIRE__COMMAND__INIT;
	ProtobufCBinaryData copy;

	tail.format = is->format;
	if (token != 0 && members_lacking(n, WIRE_FORMAT_SHARES) == 0) {
		tail.format = MAX(is->format, quota_format(n, state_rights(n->state, token)));
	}
	tail.lease_clock_ms = is->of_lease ? lease_timers_stamp(n) : 0;
	tail.limited_by = token;
	if (of_author != NULL) {
		tail.client_token = (char *)(uintptr_t)of_author->name; /* packing only reads it */
	}
	copy.data = xmalloc(command->len + wire__command__get_packed_size(&tail));
	memcpy(copy.data, command->data, command->len);
	copy.len = command->len + wire__command__pack(&tail, copy.data + command->len);
	return copy;
}

/* The leader decides this, so that it also binds the clients of older releases. */
static bool reserves_under_quota(
	const struct node *n, const struct state_origin *is, uint64_t token)
{
	return is->sets_history &&
	       (is->has_quota || (token != 0 && state_rights(n->state, token)->quota != 0)) &&
	       members_lacking(n, WIRE_FORMAT_HISTORY_QUOTAS) == 0;
}

static int append(struct node *n, uint64_t from, const ProtobufCBinaryData *command,
	const struct state_origin *said, const Wire__Propose *p)
{
	ProtobufCBinaryData amended = {0}, completed = {0}, restamped;
	const struct core_token *of_author;
	struct state_origin is = {0};
	int rc = vet(n, from, command, said, &is);

	if (rc < 0) {
		return rc;
	}
	if (is.moves) {
		amended = state_amend_move(n->state, command);
		command = amended.data != NULL ? &amended : command;
	}
	restamped = timekeeper_restamp(n, command, is.time);
	command = restamped.data != NULL ? &restamped : command;
	if (is.is_stored && routes_know(n, from)) {
		is.format = MAX(is.format, WIRE_FORMAT_UPLOADS);
	}
	if (reserves_under_quota(n, &is, p->limited_by)) {
		is.format = WIRE_FORMAT_HISTORY_QUOTAS;
	}
	of_author = is.has_author ? routes_token(n, from) : NULL;
	if (p->limited_by != 0 || is.of_lease || is.is_stored || is.sets_history ||
		of_author != NULL) {
		completed = complete(n, command, &is, p->limited_by, of_author);
		command = &completed;
	}
	rc = propose(n, command, p->patient);
	if (is.seq == 0 && !is.of_lease) {
		n->own->leader.sessions_index = raft_last_index(n->raft);
	}
	free(completed.data);
	free(amended.data);
	free(restamped.data);
	return rc;
}

static void take_unsequenced(struct node *n, uint64_t from, const Wire__Propose *p)
{
	const struct state_origin said = {0};

	for (size_t i = 0; i < p->n_commands; i++) {
		if (append(n, from, &p->commands[i], &said, p) < 0) {
			return; /* its sender sends it again */
		}
	}
}

static void take_sequenced(
	struct node *n, uint64_t from, const Wire__Propose *p, struct follower_session *f)
{
	if (p->serial <= f->turned_down) {
		return; /* this frame was refused, or a later one was */
	}
	if (p->first_seq > f->appended_seq + 1) {
		f->turned_down = p->serial; /* the node may take this refusal as final: submit.c,
					       turn_down() */
		refuse(n, from, p, f->appended_seq + 1, false);
		return;
	}
	for (size_t i = 0; i < p->n_commands; i++) {
		const struct state_origin said = {.session = p->session,
			.incarnation = p->incarnation,
			.seq = p->first_seq + i};
		int rc;

		if (said.seq <= f->appended_seq) {
			if (NODE_PLANTED(PLANT_RESEND_UNDEDUPED)) {
				/* the planted mistake */
				(void)append(n, from, &p->commands[i], &said, p);
			}
			continue;
		}
		rc = append(n, from, &p->commands[i], &said, p);
		if (rc == -ENOSPC) {
			f->turned_down = p->serial;
			refuse(n, from, p, f->appended_seq + 1, true);
		} else if (rc == -EAGAIN || rc == -ENOBUFS) {
			refuse(n, from, p, 0, false); /* sent again later */
		}
		if (rc < 0) {
			return; /* its sender tries again after a while */
		}
		f->appended_seq++;
	}
}

void leader_propose(struct node *n, uint64_t from, const Wire__Propose *p)
{
	const struct session *s;

	if (!node_leads(n) || !timekeeper_is_settled(n)) {
		refuse(n, from, p, 0, false);
		return;
	}
	if (p->term != 0 && p->term != raft_term(n->raft)) {
		return; /* late: its sender has sent the commands again since */
	}
	if (p->session == 0) {
		take_unsequenced(n, from, p);
		return;
	}
	s = state_session(n->state, p->session);
	if (s == NULL || s->incarnation != p->incarnation || s->node != from || p->first_seq == 0) {
		return; /* of an ended session: its node learns that from the log */
	}
	take_sequenced(n, from, p, know(n, s));
}

/* --- keep-alives ---------------------------------------------------------------------------- */

static void answer(struct node *n, const struct keep_alive *k, bool gone)
{
	Wire__KeepAliveAck ack = WIRE__KEEP_ALIVE_ACK__INIT;
	Wire__WrongClock wrong[WIRE_WRONG_CLOCKS_MAX], *list[WIRE_WRONG_CLOCKS_MAX];
	Wire__ClusterTime time;

	ack.session = k->session;
	ack.incarnation = k->incarnation;
	ack.serial = k->serial;
	ack.gone = gone;
	ack.ttl_ms = gone ? 0 : state_session(n->state, k->session)->ttl_ms;
	ack.index = MAX(state_index(n->state), k->index);
	ack.time = cluster_clock_to_wire(n, &time);
	ack.wrong_clocks = list;
	ack.n_wrong_clocks = n->clock.n_wrong;
	for (size_t i = 0; i < n->clock.n_wrong; i++) {
		wire__wrong_clock__init(list[i] = &wrong[i]);
		wrong[i].node = n->clock.wrong[i].node;
		wrong[i].ahead_ms = n->clock.wrong[i].ahead_ms;
	}
	node_send_frame(n, k->from, WIRE_FRAME(KEEP_ALIVE_ACK, keep_alive_ack, &ack));
}

void leader_keep_alive(struct node *n, uint64_t from, const Wire__KeepAlive *ka)
{
	struct keep_alive *k;
	const struct session *s;

	if (!node_leads(n) && !(NODE_PLANTED(PLANT_EXTEND_EXPIRING) && n->own->leader.term != 0)) {
		return; /* sent again when its node sees who leads */
	}
	if (raft_config_find(raft_config(n->raft), from) == NULL && !routes_know(n, from)) {
		return; /* the node was removed: its session expires */
	}
	s = state_session(n->state, ka->session);
	if (s != NULL && s->incarnation == ka->incarnation && s->node == from) {
		struct follower_session *f = know(n, s);

		if (f->overdue || (f->ending && !NODE_PLANTED(PLANT_EXTEND_EXPIRING))) {
			return;
		}
		f->seen_ms = n->now_ms;
		timekeeper_note_wrong(n, s, ka->clock_ahead_ms);
		if (ka->settled_index <= state_index(n->state)) {
			f->settled_upload = MAX(f->settled_upload, ka->settled_upload);
		}
	}
	k = xcalloc(1, sizeof *k);
	k->read_id = ++n->own->leader.read_id;
	k->from = from;
	k->session = ka->session;
	k->incarnation = ka->incarnation;
	k->serial = ka->serial;
	DL_APPEND(n->own->leader.keep_alives, k);
	if (NODE_PLANTED(PLANT_LEASE_NO_ROUND)) {
		leader_read_ready(n, k->read_id, 0, true);
		return;
	}
	if (raft_read_index(n->raft, k->read_id) < 0) {
		DL_DELETE(n->own->leader.keep_alives, k);
		free(k);
	}
}

bool leader_expects_stored(const struct node *n, const struct stored_thing *thing)
{
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		if (s->incarnation == thing->incarnation) {
			const struct follower_session *f =
				TABLE_FIND(n->own->leader.sessions, s->id);

			return f == NULL || f->incarnation != s->incarnation ||
			       thing->number > f->settled_upload;
		}
	}
	return false;
}

/* Raft answers in order, so the search ends at the first keep-alive. */
void leader_read_ready(struct node *n, uint64_t read_id, uint64_t index, bool ok)
{
	struct leader *l = &n->own->leader;
	struct keep_alive *k;

	DL_SEARCH_SCALAR(l->keep_alives, k, read_id, read_id);
	if (k == NULL) {
		return;
	}
	DL_DELETE(l->keep_alives, k);
	if (ok) {
		k->index = index;
		DL_APPEND(l->confirmed, k);
	} else {
		free(k);
	}
}

/* Does the state have all sessions as they are at the read index? Costly commands before that index
 * need not be applied yet. The leader has applied all entries of former terms. */
static bool knows_sessions_at(const struct node *n, uint64_t index)
{
	return raft_applied(n->raft) >= index ||
	       (raft_is_applying(n->raft) &&
		       raft_applied(n->raft) >= n->own->leader.sessions_index);
}

void leader_answer(struct node *n)
{
	struct keep_alive *k, *tmp;

	DL_FOREACH_SAFE (n->own->leader.confirmed, k, tmp) {
		const struct session *s;
		const struct follower_session *f;

		if (!knows_sessions_at(n, k->index) || !timekeeper_is_settled(n)) {
			return; /* later ones have no lower index */
		}
		DL_DELETE(n->own->leader.confirmed, k);
		s = state_session(n->state, k->session);
		f = find(n, k->session);
		if (s == NULL || s->incarnation != k->incarnation) {
			answer(n, k, true);
		} else if (f == NULL || !f->ending || NODE_PLANTED(PLANT_EXTEND_EXPIRING)) {
			answer(n, k, false);
		}
		free(k);
	}
}

/* --- silence -------------------------------------------------------------------------------- */

/* The client has a lease, so its session cannot end at once. It ends as a silent one does. */
void leader_client_overdue(struct node *n, const Wire__ClientOverdue *w)
{
	const struct session *s = state_session(n->state, w->session);

	if (node_leads(n) && s != NULL && s->client && !know(n, s)->overdue) {
		know(n, s)->overdue = true;
		news_overdue(n, s->node);
	}
}

static void end_session(struct node *n, const struct session *s, struct follower_session *f)
{
	Wire__SessionEnd end = WIRE__SESSION_END__INIT;

	end.session = s->id;
	end.incarnation = s->incarnation;
	end.expired = true;
	TRACE(&n->o.raft.trace, s->client ? TRACE_DEBUG : TRACE_WARN, "session.silent",
		"node=%" PRIu64 " session=%" PRIu64 " ms=%" PRIu64, s->node, s->id,
		n->now_ms - MAX(f->seen_ms, n->own->leader.since_ms));
	f->ending = true; /* first: no keep-alive may be answered from here on */
	f->ending_ms = n->now_ms;
	/* Proposed again while the session is there. */
	(void)submit_unsequenced(n, WIRE_COMMAND(SESSION_END, session_end, &end));
}

/* After this time, the session's end is proposed, or proposed again. */
static uint64_t due_ms(
	const struct node *n, const struct session *s, const struct follower_session *f)
{
	return f->ending ? f->ending_ms + END_RETRY_MS
			 : MAX(f->seen_ms, n->own->leader.since_ms) + s->ttl_ms;
}

/* There may be thousands of sessions, so they are looked at only when the first one may be due. */
static void end_silent_sessions(struct node *n)
{
	struct leader *l = &n->own->leader;

	if (n->now_ms <= l->due_ms || n->damage.stalled) { /* its proposals would only pile up */
		return;
	}
	l->due_ms = UINT64_MAX;
	for (const struct session *s = state_sessions(n->state); s != NULL; s = s->next) {
		struct follower_session *f = know(n, s);

		if (n->now_ms > due_ms(n, s, f)) {
			end_session(n, s, f);
		}
		l->due_ms = MIN(l->due_ms, due_ms(n, s, f));
	}
}

void leader_tick(struct node *n)
{
	struct leader *l = &n->own->leader;

	if (l->term == 0) {
		return;
	}
	if (n->now_ms > l->tick_ms + n->o.raft.election_timeout_ms) {
		l->since_ms = n->now_ms; /* this node slept, and has not read the keep-alives yet */
	}
	l->tick_ms = n->now_ms;
	if (!node_leads(n)) {
		return;
	}
	end_silent_sessions(n);
	if (n->now_ms >= l->promote_ms + PROMOTE_EVERY_MS) {
		l->promote_ms = n->now_ms;
		members_promote(n);
	}
}

void leader_session_event(struct node *n, const struct session *s, enum session_event what)
{
	struct follower_session *f = find(n, s->id);

	if (n->own->leader.term == 0) {
		return;
	}
	switch (what) {
	case SESSION_OPENED:
	case SESSION_RESUMED:
		f = know(n, s);
		f->seen_ms = n->now_ms;
		f->ending = false;
		n->own->leader.due_ms = MIN(n->own->leader.due_ms, due_ms(n, s, f));
		break;
	case SESSION_CLOSED:
	case SESSION_EXPIRED:
		if (f != NULL) {
			TABLE_DROP(n->own->leader.sessions, f);
		}
		break;
	}
}
