/*
 * session.c - which commands are accepted: members, their sessions, incarnations and sequence
 * numbers.
 */
#include "core/state/internal.h"

#include "core/state/plant.h"
#include "core/state/queues/last_run.h"
#include "core/state/values/stage.h"

struct session *session_find(const struct state *s, uint64_t id)
{
	return TABLE_FIND(s->sessions_by_id, id);
}

struct member *member_find(const struct state *s, uint64_t node)
{
	return TABLE_FIND(s->members, node);
}

uint32_t members_imply_format(const struct state *s)
{
	const struct member *m = s->members;

	while (m != NULL && (m->client || m->applies >= WIRE_FORMAT_EPHEMERAL)) {
		m = m->hh.next;
	}
	return m == NULL ? WIRE_FORMAT_EPHEMERAL : WIRE_FORMAT_RIGHTS;
}

struct member *member_new(struct state *s, uint64_t node, bool client)
{
	struct member *m = TABLE_NEW(s->members, node, node);

	m->client = client;
	s->member_max = MAX(s->member_max, client ? 0 : node);
	return m;
}

struct session *session_new(struct state *s, struct member *m, const struct session *from)
{
	struct session *new = xmemdup(from, sizeof *from);

	ASSERT(m->session == NULL);
	m->session = new;
	memcpy(m->host, new->host, sizeof m->host);
	DL_APPEND(s->sessions, new);
	HASH_ADD(hh, s->sessions_by_id, id, sizeof new->id, new);
	s->n_sessions++;
	s->n_clients += new->client;
	return new;
}

void session_free(struct session *session)
{
	outcomes_seen(session, UINT64_MAX);
	free(session->holds);
	free(session->uses);
	free(session);
}

void session_set_host(struct session *session, const char *host)
{
	memset(session->host, 0, sizeof session->host);
	memcpy(session->host, host, strnlen(host, STATE_HOST_MAX));
}

static void begin_view(struct state *s, const struct session *by)
{
	s->epoch = by->client ? s->epoch : s->index;
}

static void session_gone(struct state *s, struct session *old, enum session_event what)
{
	lock_drop_session(s, old, NULL);
	values_drop_session(s, old);
	last_runs_lose(s, old->id);
	member_find(s, old->node)->session = NULL;
	HASH_DELETE(hh, s->sessions_by_id, old);
	DL_DELETE(s->sessions, old);
	s->n_sessions--;
	s->n_clients -= old->client;
	begin_view(s, old);
	NOTIFY(s->hooks, session, old, what);
	session_free(old);
}

/* Get or add the member that opens a session. NULL: the node id belongs to another data
 * directory. */
static struct member *member_admit(struct state *s, const Wire__SessionOpen *open)
{
	bool has_uuid = open->uuid.len == STATE_UUID_BYTES;
	struct member *m = member_find(s, open->node);

	if (m == NULL) {
		m = member_new(s, open->node, open->client);
	}
	if (m->client || open->client) {
		return m->client == open->client ? m : NULL;
	}
	if (has_uuid && m->has_uuid) {
		return memcmp(m->uuid, open->uuid.data, STATE_UUID_BYTES) == 0 ? m : NULL;
	}
	if (has_uuid) {
		memcpy(m->uuid, open->uuid.data, STATE_UUID_BYTES);
		m->has_uuid = true;
	}
	return m;
}

/* The weight in the ring for the weight in a command, which is 0 from older releases. */
uint32_t session_weight(uint32_t said, bool owns_nothing)
{
	return owns_nothing ? 0 : MAX(MIN(said, RING_WEIGHT_MAX), 1);
}

enum status session_owns_nothing(struct state *s, struct session *of)
{
	if (of->weight != 0) {
		of->weight = 0;
		begin_view(s, of);
		NOTIFY(s->hooks, reweighted);
	}
	return ST_OK;
}

/* Gives the process that opens the session all that the former one had. s->n_granted is not reset
 * between the returns and releases: several may be about one lock, whose tokens must differ. Each
 * return uses a sequence number of its own, which the returned claims get. */
static void take_over(struct state *s, struct session *live, const Wire__SessionOpen *open)
{
	uint64_t last_seq = live->last_seq;

	if (open->crashed) {
		/* First, so that they are granted nothing: their connections have ended with the
		 * process. */
		clients_drop_waits(s, live);
	}
	for (size_t i = 0; i < open->n_returned; i++) {
		/* Invalid holders are lost with the delegation. */
		(void)delegation_return(s, live, ++live->last_seq, open->returned[i]);
	}
	for (size_t i = 0; i < open->n_released; i++) {
		const Wire__Command *cmd = open->released[i];

		if (cmd->seq > last_seq && cmd->lease == NULL &&
			(cmd->op_case == WIRE__COMMAND__OP_LOCK_RELEASE ||
				cmd->op_case == WIRE__COMMAND__OP_LOCK_CANCEL)) {
			(void)command_carry_out(s, live, cmd, NULL); /* nobody waits for it */
		}
	}
	delegations_drop(s, live); /* only the predecessor knew who held these locks */
	stages_drop_session(s, live);
	if (open->crashed) {
		names_drop_unacknowledged(s, live, open);
		values_drop_session(s, live);
	}
}

static void session_resume(
	struct state *s, uint64_t index, struct session *live, const Wire__SessionOpen *open)
{
	if (open->takeover) {
		take_over(s, live, open);
	} else {
		lock_drop_session(s, live, open);
		values_drop_session(s, live);
		last_runs_lose(s, live->id);
		outcomes_seen(live, UINT64_MAX); /* the process that asked has ended */
		live->last_seq = 0;
	}
	live->began_seq = live->last_seq;
	live->last_upload = 0;
	live->takeover = open->takeover;
	live->incarnation = index;
	live->nonce = open->nonce;
	live->ttl_ms = open->ttl_ms;
	live->weight = session_weight(open->weight, open->client || open->owns_nothing);
	session_set_host(live, open->host);
	memcpy(member_find(s, live->node)->host, live->host, sizeof live->host);
	begin_view(s, live);
	NOTIFY(s->hooks, session, live, SESSION_RESUMED);
}

/* False for a repetition of the open that made the live session, and for a delayed copy of an older
 * one. */
static bool may_replace(const struct session *live, const Wire__SessionOpen *open)
{
	return live->nonce != open->nonce && live->incarnation == open->replaces;
}

void member_applies(struct state *s, uint64_t node, uint32_t format)
{
	struct member *m = member_find(s, node);
	bool more = format > m->applies;

	m->applies = format;
	if (more && !m->client && s->hooks.upgraded != NULL) {
		s->hooks.upgraded(s->hooks.ctx, node);
	}
}

void session_open(struct state *s, uint64_t index, const Wire__Command *cmd)
{
	const Wire__SessionOpen *open = cmd->session_open;
	bool first = s->member_max == 0 && !open->client;
	bool known = member_find(s, open->node) != NULL;
	struct member *m = open->node != 0 ? member_admit(s, open) : NULL;
	struct session opened = {
		.id = index,
		.incarnation = index,
		.node = open->node,
		.nonce = open->nonce,
		.opened_unix_ms = s->unix_ms,
		.ttl_ms = open->ttl_ms,
		.weight = session_weight(open->weight, open->client || open->owns_nothing),
		.client = open->client,
	};

	if (first) {
		s->cluster = open->nonce;
	}
	if (m == NULL || (m->session != NULL && !may_replace(m->session, open))) {
		return;
	}
	if (known) {
		member_applies(s, m->node, cmd->applies);
	} else {
		m->applies = cmd->applies;
	}
	if (m->session != NULL && open->resume) {
		session_resume(s, index, m->session, open);
		return;
	}
	if (m->session != NULL) {
		opened.uses = TAKE(m->session->uses); /* its kernel may still cache values */
		session_gone(s, m->session, SESSION_CLOSED);
	}
	session_set_host(&opened, open->host);
	begin_view(s, &opened);
	(void)session_new(s, m, &opened);
	NOTIFY(s->hooks, session, m->session, SESSION_OPENED);
}

void session_end(struct state *s, const Wire__SessionEnd *end)
{
	struct session *live = session_find(s, end->session);
	struct member *m;

	if (live == NULL || live->incarnation != end->incarnation) {
		return;
	}
	m = member_find(s, live->node);
	session_gone(s, live, end->expired ? SESSION_EXPIRED : SESSION_CLOSED);
	if (m->client) {
		TABLE_DROP(s->members, m);
	}
}

struct session *session_accept(struct state *s, const Wire__Command *cmd)
{
	struct session *live = session_find(s, cmd->session);

	if (live == NULL || live->incarnation != cmd->incarnation) {
		return NULL;
	}
	if (cmd->seq != live->last_seq + 1 && !STATE_PLANTED(PLANT_STATE_DUPLICATE_APPLIED)) {
		return NULL;
	}
	live->last_seq = cmd->seq;
	outcomes_seen(live, cmd->seen);
	return live;
}
