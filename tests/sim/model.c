/* model.c - applies commands to the model, and compares it with the state: see model.h. */
#include "tests/sim/model.h"

#include <inttypes.h>
#include <stdio.h>

#include <utlist.h>

#include "core/raft/entry.h"
#include "core/state/state.h"
#include "tests/sim/model_internal.h"
#include "tests/sim/tours.h"

/* --- commands of locks --------------------------------------------------------------- */

/* Find or create the lock. The tokens that this entry grants start from the entry's index. */
static struct known_lock *lock_of(struct model *m, const ProtobufCBinaryData *name)
{
	struct known_lock *l;

	ASSERT(name->len <= CORE_NAME_MAX);
	DL_FOREACH (m->locks, l) {
		if (strlen(l->name) == name->len && memcmp(l->name, name->data, name->len) == 0) {
			break;
		}
	}
	if (l == NULL) {
		l = xcalloc(1, sizeof *l);
		memcpy(l->name, name->data, name->len);
		DL_APPEND(m->locks, l);
	}
	l->lock.next_token = (m->index << LOCK_TOKEN_SHIFT) + m->granted;
	return l;
}

static struct model_party *party_of(
	struct known_lock *l, uint64_t session, uint64_t owner, Wire__LockKind kind)
{
	return lock_model_party(&l->lock, session, owner, kind == WIRE__LOCK_KIND__RECORD);
}

static size_t byte_of(uint64_t at)
{
	return at < SIM_BYTES ? (size_t)at : SIM_BYTES - 1;
}

/* Drop requests for a delegated lock. seq 0: all of the owner; owner 0: all of the session. */
static void drop_asked(
	struct known_lock *l, uint64_t session, uint64_t owner, bool record, uint64_t seq)
{
	struct asked *a, *next;

	DL_FOREACH_SAFE (l->asked, a, next) {
		if (a->session == session &&
			(owner == 0 || (a->owner == owner && a->record == record)) &&
			(seq == 0 || a->w.seq == seq)) {
			DL_DELETE(l->asked, a);
			free(a);
		}
	}
}

static void decide(struct model *m, struct known_lock *l, const struct asked *a)
{
	struct model_wait w = a->w;

	if (!a->test) {
		w.party = lock_model_party(&l->lock, a->session, a->owner, a->record);
		m->n_waits += lock_model_acquire(&l->lock, &w, a->wait) == MODEL_WAITS;
	}
}

static bool is_free(const struct known_lock *l)
{
	return l->lock.waits == NULL && lock_model_n_holders(&l->lock) == 0;
}

static void acquire(struct model *m, uint64_t session, uint64_t seq, const Wire__LockAcquire *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);
	bool record = cmd->kind == WIRE__LOCK_KIND__RECORD;
	struct asked *new;
	struct asked a = {
		.session = session,
		.owner = cmd->owner,
		.record = record,
		.wait = cmd->wait,
		.test = cmd->test,
		.w.seq = seq,
		.w.mode = cmd->shared ? MODEL_SHARED : MODEL_EXCLUSIVE,
		.w.from = record ? byte_of(cmd->start) : 0,
		.w.to = record ? byte_of(cmd->end) : SIM_BYTES - 1,
		.w.asker = model_asker(m, cmd->task, cmd->opener),
	};

	if (l->delegate != 0) {
		if (!record) {
			drop_asked(l, session, cmd->owner, record, 0); /* no caller waits */
		}
		new = xmemdup(&a, sizeof a);
		DL_APPEND(l->asked, new);
	} else if (cmd->delegate && is_free(l)) {
		l->delegate = session;
		l->delegation = m->index;
	} else {
		decide(m, l, &a);
	}
}

/* The delegation ends: decide the requests that came meanwhile, in their order. */
static void delegation_ends(struct model *m, struct known_lock *l)
{
	struct asked *a, *next;
	struct asked *list = TAKE(l->asked);

	l->delegate = 0;
	DL_FOREACH_SAFE (list, a, next) {
		decide(m, l, a);
		free(a);
	}
}

static void take_back(struct model *m, uint64_t session, uint64_t seq, const Wire__LockReturn *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);

	if (l->delegate != session || l->delegation != cmd->delegation) {
		return;
	}
	for (size_t i = 0; i < cmd->n_holders; i++) {
		const Wire__SnapClaim *c = cmd->holders[i];
		struct model_party *p = party_of(l, session, c->owner, c->kind);
		bool record = c->kind == WIRE__LOCK_KIND__RECORD;
		size_t asker = model_asker(m, c->task, c->opener);

		p->seq = seq;
		for (size_t b = record ? byte_of(c->start) : 0;
			b <= (record ? byte_of(c->end) : SIM_BYTES - 1); b++) {
			p->held[b] = c->shared ? MODEL_SHARED : MODEL_EXCLUSIVE;
			p->token[b] = c->token;
			l->lock.newest = MAX(l->lock.newest, c->token);
			p->asker[b] = asker;
		}
	}
	delegation_ends(m, l);
}

/* Marks the party that holds by name. It is separate from the session's descriptors, whose locks
 * end before it. */
#define BY_NAME (UINT64_C(1) << 63)

static struct model_party *namer_of(struct known_lock *l, uint64_t session)
{
	return lock_model_party(&l->lock, session | BY_NAME, 0, true);
}

static void take(struct model *m, uint64_t session, uint64_t seq, const Wire__LockAcquire *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);
	const struct model_wait w = {
		.party = namer_of(l, session),
		.seq = seq,
		.mode = MODEL_EXCLUSIVE,
		.to = SIM_BYTES - 1,
	};

	if (lock_model_n_holders(&l->lock) == 0 && l->delegate == 0) {
		(void)lock_model_acquire(&l->lock, &w, false);
		l->named_seq = seq;
	}
}

static void give_back(struct known_lock *l, uint64_t session)
{
	struct model_party *p = namer_of(l, session);

	if (lock_model_holds_any(p)) {
		lock_model_release(&l->lock, p, 0, SIM_BYTES - 1);
	}
}

/* Release the lock by force. The simulator does this only to holders by name. */
static void force(struct model *m, const Wire__LockBreak *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);
	struct model_party *p;

	DL_FOREACH (l->lock.parties, p) {
		if ((p->session & BY_NAME) != 0 && lock_model_holds_any(p) &&
			p->token[0] <= cmd->token) {
			lock_model_release(&l->lock, p, 0, SIM_BYTES - 1);
			return;
		}
	}
}

static void cancel(struct model *m, uint64_t session, const Wire__LockCancel *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);

	if (cmd->kind == WIRE__LOCK_KIND__NAME) {
		if (l->named_seq == cmd->acquire_seq) {
			give_back(l, session);
		}
		return;
	}
	drop_asked(l, session, cmd->owner, cmd->kind == WIRE__LOCK_KIND__RECORD, cmd->acquire_seq);
	lock_model_cancel(&l->lock, party_of(l, session, cmd->owner, cmd->kind), cmd->acquire_seq);
}

static struct model_node *node_of_session(struct model *m, uint64_t session, uint64_t incarnation)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct model_node *n = &m->nodes[id];

		if (n->session != 0 && n->session == session && n->incarnation == incarnation) {
			return n;
		}
	}
	return NULL;
}

/* The releasing node has already granted the lock to the next holder: use the same token. */
static void promise(struct model *m, struct known_lock *l, const Wire__LockNext *to)
{
	struct model_wait *w;

	DL_FOREACH (l->lock.waits, w) {
		if (w->seq == to->seq &&
			node_of_session(m, w->party->session, to->incarnation) != NULL) {
			w->promised = to->token;
		}
	}
}

static void release(struct model *m, uint64_t session, const Wire__LockRelease *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);

	if (cmd->kind == WIRE__LOCK_KIND__NAME) {
		give_back(l, session);
		return;
	}
	if (cmd->kind == WIRE__LOCK_KIND__FLOCK) {
		drop_asked(l, session, cmd->owner, false, 0);
	}
	if (cmd->next != NULL) {
		promise(m, l, cmd->next);
	}
	lock_model_release(&l->lock, party_of(l, session, cmd->owner, cmd->kind),
		byte_of(cmd->start), byte_of(cmd->end));
}

static void set_value(struct model *m, uint64_t session, const Wire__LockSetValue *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);
	const struct model_party *p = party_of(l, session, cmd->owner, cmd->kind);

	if (lock_model_holds_all(p, MODEL_EXCLUSIVE, 0, SIM_BYTES - 1) &&
		cmd->value.len <= sizeof l->value) {
		memcpy(l->value, cmd->value.data, cmd->value.len);
		l->value_len = cmd->value.len;
	}
}

static void blocked(struct model *m, uint64_t session, const Wire__LockBlocked *cmd)
{
	struct known_lock *l = lock_of(m, &cmd->name);
	struct model_party *p = party_of(l, session, cmd->owner, cmd->kind);
	struct model_wait *w = lock_model_wait(&l->lock, p, cmd->acquire_seq);

	if (w == NULL) {
		return;
	}
	model_block(m, l, w, cmd);
	if (model_deadlock(m, l, w) && !cmd->report) {
		lock_model_cancel(&l->lock, p, w->seq);
	}
}

/* --- sessions ------------------------------------------------------------------------ */

static bool is_unacknowledged(const Wire__SessionOpen *taken_up, uint64_t seq)
{
	for (size_t i = 0; i < taken_up->n_unacknowledged; i++) {
		if (taken_up->unacknowledged[i] == seq) {
			return true;
		}
	}
	return false;
}

/* End a session, or resume it with the command `taken_up`. */
static void drop_session(struct model *m, uint64_t session, const Wire__SessionOpen *taken_up)
{
	struct known_lock *l;

	DL_FOREACH (m->locks, l) {
		l->lock.next_token = m->index << LOCK_TOKEN_SHIFT;
		drop_asked(l, session, 0, false, 0);
		lock_model_end_session(&l->lock, session);
		if (taken_up == NULL || is_unacknowledged(taken_up, l->named_seq)) {
			lock_model_end_session(&l->lock, session | BY_NAME);
		} else if (lock_model_holds_any(namer_of(l, session))) {
			l->named_seq = 0; /* not taken by a command of this incarnation */
		}
		if (l->delegate == session) {
			delegation_ends(m, l);
		}
	}
}

/* This entry goes on with another lock, or the same one. */
static void count_granted(struct model *m, const ProtobufCBinaryData *name)
{
	const struct known_lock *l = m->locks;

	while (strlen(l->name) != name->len || memcmp(l->name, name->data, name->len) != 0) {
		l = l->next;
	}
	m->granted = l->lock.next_token - (m->index << LOCK_TOKEN_SHIFT);
}

/* A new process goes on with the session of one that was killed. */
static void take_over(struct model *m, struct model_node *n, const Wire__SessionOpen *cmd)
{
	uint64_t last_seq = n->last_seq;
	struct known_lock *l;

	for (size_t i = 0; i < cmd->n_returned; i++) {
		take_back(m, n->session, ++n->last_seq, cmd->returned[i]);
		count_granted(m, &cmd->returned[i]->name);
	}
	for (size_t i = 0; i < cmd->n_released; i++) {
		const Wire__Command *c = cmd->released[i];

		if (c->seq <= last_seq) {
			continue;
		}
		if (c->op_case == WIRE__COMMAND__OP_LOCK_RELEASE) {
			release(m, n->session, c->lock_release);
			count_granted(m, &c->lock_release->name);
		} else {
			cancel(m, n->session, c->lock_cancel);
			count_granted(m, &c->lock_cancel->name);
		}
	}
	m->granted = 0;
	DL_FOREACH (m->locks, l) {
		l->lock.next_token = m->index << LOCK_TOKEN_SHIFT;
		if (l->delegate == n->session) {
			delegation_ends(m, l);
		}
	}
	DL_FOREACH (m->locks, l) {
		l->lock.next_token = m->index << LOCK_TOKEN_SHIFT;
		if (is_unacknowledged(cmd, l->named_seq) &&
			lock_model_holds_any(namer_of(l, n->session))) {
			lock_model_end_session(&l->lock, n->session | BY_NAME);
		}
	}
}

static bool may_open(struct model_node *n, const Wire__SessionOpen *cmd)
{
	if (cmd->uuid.len == sizeof n->uuid) {
		if (n->has_uuid && memcmp(n->uuid, cmd->uuid.data, sizeof n->uuid) != 0) {
			return false;
		}
		memcpy(n->uuid, cmd->uuid.data, sizeof n->uuid);
		n->has_uuid = true;
	}
	return n->session == 0 || (n->nonce != cmd->nonce && n->incarnation == cmd->replaces);
}

static void session_open(struct model *m, const Wire__SessionOpen *cmd)
{
	struct model_node *n = &m->nodes[cmd->node];

	ASSERT(cmd->node >= 1 && cmd->node <= SIM_IDS_MAX);
	if (!may_open(n, cmd)) {
		return;
	}
	if (n->session != 0 && cmd->takeover) {
		take_over(m, n, cmd);
		n->incarnation = m->index;
		n->nonce = cmd->nonce;
		return;
	}
	if (n->session != 0) {
		drop_session(m, n->session, cmd->resume ? cmd : NULL);
	}
	if (n->session == 0 || !cmd->resume) {
		n->session = m->index;
	}
	n->incarnation = m->index;
	n->nonce = cmd->nonce;
	n->last_seq = 0;
}

static void session_end(struct model *m, const Wire__SessionEnd *cmd)
{
	struct model_node *n = node_of_session(m, cmd->session, cmd->incarnation);

	if (n != NULL) {
		drop_session(m, n->session, NULL);
		n->session = 0;
	}
}

/* A session's command counts only once, and in order. */
static bool is_next(struct model *m, const Wire__Command *cmd)
{
	struct model_node *n = node_of_session(m, cmd->session, cmd->incarnation);

	if (n == NULL || cmd->seq != n->last_seq + 1) {
		return false;
	}
	n->last_seq++;
	return true;
}

/* --- the log ------------------------------------------------------------------------- */

static void apply(struct model *m, const Wire__Command *cmd)
{
	if (cmd->lease != NULL) {
		(void)is_next(m, cmd); /* lease_holders.c has locks of its own, and checks them */
		return;
	}
	switch (cmd->op_case) {
	case WIRE__COMMAND__OP_LEASE_EXPIRE:
		return;
	case WIRE__COMMAND__OP_SESSION_OPEN:
		session_open(m, cmd->session_open);
		return;
	case WIRE__COMMAND__OP_SESSION_END:
		session_end(m, cmd->session_end);
		return;
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
		if (is_next(m, cmd)) {
			(cmd->lock_acquire->kind == WIRE__LOCK_KIND__NAME ? take : acquire)(
				m, cmd->session, cmd->seq, cmd->lock_acquire);
		}
		return;
	case WIRE__COMMAND__OP_LOCK_CANCEL:
		if (is_next(m, cmd)) {
			cancel(m, cmd->session, cmd->lock_cancel);
		}
		return;
	case WIRE__COMMAND__OP_LOCK_RELEASE:
		if (is_next(m, cmd)) {
			release(m, cmd->session, cmd->lock_release);
		}
		return;
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
		if (is_next(m, cmd)) {
			set_value(m, cmd->session, cmd->lock_set_value);
		}
		return;
	case WIRE__COMMAND__OP_LOCK_BLOCKED:
		if (is_next(m, cmd)) {
			blocked(m, cmd->session, cmd->lock_blocked);
		}
		return;
	case WIRE__COMMAND__OP_QUEUE_CREATE:
	case WIRE__COMMAND__OP_QUEUE_PUSH:
	case WIRE__COMMAND__OP_QUEUE_REMOVE:
	case WIRE__COMMAND__OP_QUEUE_RENAME:
	case WIRE__COMMAND__OP_QUEUE_SET_ATTR:
	case WIRE__COMMAND__OP_QUEUE_ACK:
	case WIRE__COMMAND__OP_QUEUE_FAIL:
	case WIRE__COMMAND__OP_QUEUE_LEASE:
	case WIRE__COMMAND__OP_QUEUE_MOVE:
	case WIRE__COMMAND__OP_VALUE_CREATE:
	case WIRE__COMMAND__OP_VALUE_REMOVE:
	case WIRE__COMMAND__OP_VALUE_RENAME:
	case WIRE__COMMAND__OP_VALUE_WRITE:
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
	case WIRE__COMMAND__OP_VALUE_LINK:
	case WIRE__COMMAND__OP_VALUE_STAGE:
	case WIRE__COMMAND__OP_VALUE_UNSTAGE:
	case WIRE__COMMAND__OP_VALUE_COMMIT:
	case WIRE__COMMAND__OP_HISTORY_SET:
	case WIRE__COMMAND__OP_HISTORY_ERASE:
	case WIRE__COMMAND__OP_HISTORY_SEAL:
	case WIRE__COMMAND__OP_SESSION_USE:
	case WIRE__COMMAND__OP_SESSION_OWNS_NOTHING:
	case WIRE__COMMAND__OP_CLOCK_STEP:
	case WIRE__COMMAND__OP_BACKUP_SAVED:
	case WIRE__COMMAND__OP_TOKEN_ADD:
	case WIRE__COMMAND__OP_TOKEN_REVOKE:
		(void)is_next(m, cmd); /* no effect on locks, but on the sequence */
		return;
	case WIRE__COMMAND__OP_LOCK_BREAK:
		if (is_next(m, cmd)) {
			force(m, cmd->lock_break);
		}
		return;
	case WIRE__COMMAND__OP_LOCK_RETURN:
		if (is_next(m, cmd)) {
			take_back(m, cmd->session, cmd->seq, cmd->lock_return);
		}
		return;
	case WIRE__COMMAND__OP_LOCK_LINK:
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
		(void)is_next(m, cmd); /* only tours send these, and check their own locks */
		return;
	case WIRE__COMMAND__OP_LEASE_RENEW:
	case WIRE__COMMAND__OP_LEASE_END:
	case WIRE__COMMAND__OP__NOT_SET:
	case _WIRE__COMMAND__OP__CASE_IS_INT_SIZE:
		break; /* no simulated process uses these */
	}
	UNREACHABLE();
}

static void tidy(struct model *m)
{
	struct known_lock *l;

	model_unblock(m);
	DL_FOREACH (m->locks, l) {
		if (l->lock.was_free) {
			l->value_len = 0; /* the value ends with the last holder */
			l->lock.was_free = false;
		}
		lock_model_forget_idle(&l->lock);
	}
}

void model_apply(struct model *m, const struct raft_entry *e)
{
	Wire__Command *cmd;

	ASSERT(e->index == m->index + 1);
	m->index = e->index;
	if (e->kind == RAFT_COMMAND) {
		cmd = wire__command__unpack(NULL, e->len, e->data);
		ASSERT(cmd != NULL);
		apply(m, cmd);
		tidy(m);
		wire__command__free_unpacked(cmd, NULL);
	}
}

uint64_t model_index(const struct model *m)
{
	return m->index;
}

uint64_t model_waits(const struct model *m)
{
	return m->n_waits;
}

struct model *model_new(void)
{
	return xcalloc(1, sizeof(struct model));
}

void model_free(struct model *m)
{
	struct known_lock *l, *next;

	if (m == NULL) {
		return;
	}
	model_blocked_fini(m);
	DL_FOREACH_SAFE (m->locks, l, next) {
		struct asked *a, *next_asked;

		DL_FOREACH_SAFE (l->asked, a, next_asked) {
			free(a);
		}
		lock_model_fini(&l->lock);
		free(l);
	}
	free(m);
}

/* --- comparison ---------------------------------------------------------------------- */

static enum model_mode mode_of(const struct claim *c)
{
	return c->shared ? MODEL_SHARED : MODEL_EXCLUSIVE;
}

/* Returns the number of bytes of the claim. 0: the model does not agree with it. */
static size_t holder_agrees(const struct model_lock *l, const struct claim *c)
{
	const struct model_party *p = lock_model_find(
		l, c->name ? c->session | BY_NAME : c->session, c->owner, c->record);
	size_t from = byte_of(claim_range(c).start);
	size_t to = byte_of(claim_range(c).end);

	for (size_t b = from; p != NULL && b <= to; b++) {
		if (p->held[b] != mode_of(c) || p->token[b] != c->token) {
			return 0;
		}
	}
	return p == NULL ? 0 : to - from + 1;
}

static bool waiter_agrees(const struct model_wait *w, const struct claim *c)
{
	return w != NULL && w->party->session == c->session && w->party->owner == c->owner &&
	       w->party->record == c->record && w->seq == c->seq && w->mode == mode_of(c) &&
	       w->from == byte_of(claim_range(c).start) && w->to == byte_of(claim_range(c).end);
}

static bool asked_agrees(const struct asked *a, const struct claim *c)
{
	return a != NULL && a->session == c->session && a->owner == c->owner &&
	       a->record == c->record && a->w.seq == c->seq && a->w.mode == mode_of(c) &&
	       a->w.from == byte_of(claim_range(c).start) &&
	       a->w.to == byte_of(claim_range(c).end) && a->test == c->test &&
	       (a->wait || a->test) == !c->no_wait;
}

static bool waits_agree(const struct known_lock *l, const struct lock *real)
{
	const struct claim *c = real == NULL ? NULL : real->waiters;
	const struct model_wait *w = l->lock.waits;
	const struct asked *a = l->asked;

	for (; a != NULL && c != NULL && asked_agrees(a, c); c = c->next) {
		a = a->next;
	}
	for (; w != NULL && c != NULL && waiter_agrees(w, c); c = c->next) {
		w = w->next;
	}
	return c == NULL && w == NULL && a == NULL;
}

static bool delegation_agrees(const struct known_lock *l, const struct lock *real)
{
	if (l->delegate == 0) {
		return real == NULL || real->delegate == NULL;
	}
	return real != NULL && real->delegate != NULL && real->delegate->id == l->delegate &&
	       real->delegation == l->delegation;
}

static size_t bytes_held(const struct model_lock *l)
{
	const struct model_party *p;
	size_t n = 0;

	DL_FOREACH (l->parties, p) {
		for (size_t b = 0; b < SIM_BYTES; b++) {
			n += p->held[b] != MODEL_NONE;
		}
	}
	return n;
}

static bool holders_agree(
	const struct known_lock *l, const struct lock *real, char *why, size_t size)
{
	const struct claim *c;
	size_t bytes = 0;

	for (c = real == NULL ? NULL : real->holders; c != NULL; c = c->next) {
		size_t of = holder_agrees(&l->lock, c);

		if (of == 0) {
			(void)snprintf(why, size,
				"of %s, owner %" PRIu64 " of session %" PRIu64
				" does not hold %" PRIu64 "..%" PRIu64 " like that",
				l->name, c->owner, c->session, claim_range(c).start,
				claim_range(c).end);
			return false;
		}
		bytes += of;
	}
	if (bytes != bytes_held(&l->lock)) {
		(void)snprintf(why, size, "too little of %s is held", l->name);
		return false;
	}
	return true;
}

static bool lock_agrees(const struct known_lock *l, const struct lock *real, char *why, size_t size)
{
	if (!holders_agree(l, real, why, size)) {
		return false;
	}
	if (!delegation_agrees(l, real)) {
		(void)snprintf(why, size, "%s is delegated otherwise", l->name);
		return false;
	}
	if (!waits_agree(l, real)) {
		(void)snprintf(why, size, "others wait for %s", l->name);
		return false;
	}
	if ((real == NULL ? 0 : real->value_len) != l->value_len ||
		(l->value_len > 0 && memcmp(real->value, l->value, l->value_len) != 0)) {
		(void)snprintf(why, size, "%s has another value", l->name);
		return false;
	}
	return true;
}

static bool sessions_agree(const struct model *m, const struct state *st)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct model_node *n = &m->nodes[id];
		const struct session *real = state_session_of_node(st, id);

		if (n->session != (real == NULL ? 0 : real->id) ||
			(real != NULL && (n->incarnation != real->incarnation ||
						 n->last_seq != real->last_seq))) {
			return false;
		}
	}
	return true;
}

bool model_agrees(const struct model *m, const struct state *st, char *why, size_t size)
{
	const struct known_lock *l;
	size_t held = 0;

	ASSERT(state_index(st) == m->index);
	if (!sessions_agree(m, st)) {
		(void)snprintf(why, size, "the sessions are others");
		return false;
	}
	DL_FOREACH (m->locks, l) {
		if (tours_use(l->name)) {
			continue;
		}
		held += l->delegate != 0 || lock_model_n_holders(&l->lock) > 0;
		if (!lock_agrees(l, state_lock(st, l->name, strlen(l->name)), why, size)) {
			return false;
		}
	}
	for (const struct lock *real = state_locks(st); real != NULL; real = real->next) {
		held += lease_holders_use(real) || tours_use(real->name);
	}
	if (held != state_n_locks(st)) {
		(void)snprintf(why, size, "a lock is there that nobody has asked for");
		return false;
	}
	return true;
}
