/*
 * frames.c - what the token of a client must allow for each frame that the client sends.
 *
 * A member checks the frames that it receives, and the client's server those for other clients. A
 * refused frame is dropped, as if it were lost: a client repeats a request that was refused only
 * because this node is behind.
 */
#include "core/clients/internal.h"

#include "core/state/leases/cluster_lease.h"

struct check {
	const struct state *state;
	const struct rights *rights;
	uint64_t token;
	uint32_t quota_format;
	uint64_t from, to;
	struct access lacks; /* the right that was missing */
	bool is_behind;      /* this node cannot tell yet */
};

static const struct claim *receivers_claim(const struct check *c, uint64_t owner)
{
	const struct session *s = state_session_of_node(c->state, c->to);

	return s != NULL ? state_claim(c->state, s->id, owner) : NULL;
}

/* The frame is about a claim of its receiver. If that has ended, the frame has no use. */
static bool may_use_claim(struct check *c, enum verb verb, uint64_t owner)
{
	const struct claim *claim = receivers_claim(c, owner);

	c->is_behind = claim == NULL;
	return claim != NULL &&
	       access_lock(c->state, c->rights, verb,
		       (struct core_name){claim->lock->name, claim->lock->name_len}, &c->lacks);
}

/* The holder's node answers a notice with the same frame: core/locks/leased.c. */
static bool answers_notice(const struct check *c, const Wire__LockRevoke *w)
{
	const struct session *s = state_session_of_node(c->state, c->from);
	const struct claim *own = s != NULL ? state_claim(c->state, s->id, w->owner) : NULL;

	return own != NULL && own->token == w->token;
}

/* A handoff that the table does not confirm may be early or late. The log grants the lock then. */
static bool may_hand_over(struct check *c, const Wire__LockHandoff *w)
{
	const struct claim *holder;

	if (!may_use_claim(c, VERB_LOCK, w->owner)) {
		return false;
	}
	holder = receivers_claim(c, w->owner)->lock->holders;
	c->is_behind =
		holder == NULL || holder->of->node != c->from || !access_handoff(holder, w->next);
	return !c->is_behind;
}

static bool may_take(struct check *c, uint64_t queue)
{
	return access_queue(
		c->rights, VERB_TAKE, state_queue_of_serial(c->state, queue), &c->lacks);
}

/* A reader that is alone would get the line for itself, with the right to write. */
static bool may_want(struct check *c, Wire__CacheWant *w)
{
	w->shares = w->shares || !access_line(c->state, c->rights, w->line, true, &c->lacks);
	return access_line(c->state, c->rights, w->line, w->change, &c->lacks);
}

/* The bytes of a return bypass the log. The line itself always comes back. */
static bool may_return(struct check *c, Wire__CacheReturn *w)
{
	const struct value *v = state_name_of_line(c->state, w->line);

	if (w->value == NULL) {
		return true;
	}
	if (v != NULL && v->file == w->value->file && v->rare->names == 0 && !v->directory &&
		!v->symlink && access_value(c->state, c->rights, VERB_WRITE, v, &c->lacks) &&
		(w->value->data.len <= VALUE_SMALL ||
			access_size(c->state, c->rights, c->quota_format, v, w->value->data.len))) {
		return true;
	}
	c->is_behind = w->index > state_index(c->state);
	if (!c->is_behind) {
		w->value = NULL;
	}
	return !c->is_behind;
}

/* Keep the lines that the client may have. Returns their number. */
static size_t keep_lines(struct check *c, uint64_t *lines, size_t n)
{
	size_t kept = 0;

	for (size_t i = 0; i < n; i++) {
		if (access_line(c->state, c->rights, lines[i], false, &c->lacks)) {
			lines[kept++] = lines[i];
		}
	}
	return kept;
}

/* A client that has asked for a missing name may have got the line of a new value for itself. So
 * both lists need only the right to read. */
static bool may_list(struct check *c, Wire__CacheHeld *w)
{
	const size_t listed = w->n_shared + w->n_exclusive;

	w->n_shared = keep_lines(c, w->shared, w->n_shared);
	w->n_exclusive = keep_lines(c, w->exclusive, w->n_exclusive);
	c->is_behind = w->n_shared + w->n_exclusive < listed && w->index > state_index(c->state);
	return !c->is_behind;
}

/* A client renews only the leases of its token. */
static bool may_renew(struct check *c, const Wire__LeasesRenew *w)
{
	for (size_t i = 0; i < w->n_serials; i++) {
		const struct cluster_lease *l = state_lease(c->state, w->serials[i]);

		c->is_behind = c->is_behind ||
			       (l != NULL && !cluster_lease_is_of(c->state, l, c->token, c->from));
	}
	return !c->is_behind;
}

/* The switch has no default: a new kind of frame needs a decision here. */
static bool is_allowed(struct check *c, const Wire__Frame *f)
{
	switch (f->body_case) {
	case WIRE__FRAME__BODY_PROPOSE:      /* the state machine checks each command */
	case WIRE__FRAME__BODY_QUEUE_HELD:   /* the owner checks each pop */
	case WIRE__FRAME__BODY_QUEUE_RETURN: /* these concern only what the client has */
	case WIRE__FRAME__BODY_KEEP_ALIVE:
		return true;
	case WIRE__FRAME__BODY_LEASES_RENEW:
		return may_renew(c, f->leases_renew);
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
		return may_hand_over(c, f->lock_handoff);
	case WIRE__FRAME__BODY_LOCK_REVOKE:
		return answers_notice(c, f->lock_revoke) ||
		       may_use_claim(c, VERB_WRITE, f->lock_revoke->owner);
	case WIRE__FRAME__BODY_QUEUE_WANT:
		return may_take(c, f->queue_want->queue);
	case WIRE__FRAME__BODY_QUEUE_COUNTS: /* all clients see counts, as they see names */
		return !f->queue_counts->expected || may_take(c, f->queue_counts->queue);
	case WIRE__FRAME__BODY_CACHE_WANT:
		return may_want(c, f->cache_want);
	case WIRE__FRAME__BODY_CACHE_RETURN:
		return may_return(c, f->cache_return);
	case WIRE__FRAME__BODY_CACHE_HELD:
		return may_list(c, f->cache_held);
	case WIRE__FRAME__BODY_FETCH: /* link.c takes these, and does not pass them on */
	case WIRE__FRAME__BODY_LOOK:
	case WIRE__FRAME__BODY_HISTORY_QUESTION:
	case WIRE__FRAME__BODY_UPLOAD:
	case WIRE__FRAME__BODY_HEALTH:
	case WIRE__FRAME__BODY_DENIED:
	case WIRE__FRAME__BODY_CLIENT_HELLO:
	case WIRE__FRAME__BODY_ROUTED:
	case WIRE__FRAME__BODY_RAFT: /* only members send these */
	case WIRE__FRAME__BODY_REFUSED:
	case WIRE__FRAME__BODY_KEEP_ALIVE_ACK:
	case WIRE__FRAME__BODY_LEASES_RENEWED:
	case WIRE__FRAME__BODY_MEMBER_CHANGE:
	case WIRE__FRAME__BODY_MEMBER_CHANGED:
	case WIRE__FRAME__BODY_CONTACT:
	case WIRE__FRAME__BODY_CLOCK_PROBE:
	case WIRE__FRAME__BODY_CLOCK_ANSWER:
	case WIRE__FRAME__BODY_PROOF_WANT:
	case WIRE__FRAME__BODY_PROOF:
	case WIRE__FRAME__BODY_SETTINGS:
	case WIRE__FRAME__BODY_SLICE_DIGEST:
	case WIRE__FRAME__BODY_SLICE_DIFFERS:
	case WIRE__FRAME__BODY_TOKEN_USES:
	case WIRE__FRAME__BODY_QUEUE_GIVE:
	case WIRE__FRAME__BODY_QUEUE_ASK:
	case WIRE__FRAME__BODY_QUEUE_RECEIPT:
	case WIRE__FRAME__BODY_QUEUE_RECEIPT_RESULT:
	case WIRE__FRAME__BODY_CACHE_GRANT:
	case WIRE__FRAME__BODY_CACHE_RECALL:
	case WIRE__FRAME__BODY_CACHE_ASK:
	case WIRE__FRAME__BODY_CACHE_LOAN:
	case WIRE__FRAME__BODY_CACHE_STALL:
	case WIRE__FRAME__BODY_CLIENT_LINKS:
	case WIRE__FRAME__BODY_CLIENT_OVERDUE:
	case WIRE__FRAME__BODY_SERVER_VIEW:
	case WIRE__FRAME__BODY_FEED:
	case WIRE__FRAME__BODY_FETCHED:
	case WIRE__FRAME__BODY_LOOKED:
	case WIRE__FRAME__BODY_HISTORY_ANSWER:
	case WIRE__FRAME__BODY_UPLOADED:
	case WIRE__FRAME__BODY_CHUNK_WANT:
	case WIRE__FRAME__BODY_CHUNK_OFFER:
	case WIRE__FRAME__BODY_SNAPSHOT_WANT:
	case WIRE__FRAME__BODY_SNAPSHOT_PART:
	case WIRE__FRAME__BODY__NOT_SET:
	case _WIRE__FRAME__BODY__CASE_IS_INT_SIZE:
		break;
	}
	c->is_behind = true; /* no rule would allow it, so there is none to report */
	return false;
}

bool frame_is_allowed(struct node *n, const Wire__Routed *w, const Wire__Frame *inner)
{
	struct check c;

	if (w->limited_by == 0) {
		return true;
	}
	c.state = n->state;
	c.token = w->limited_by;
	c.rights = state_rights(n->state, w->limited_by);
	c.quota_format = quota_format(n, c.rights);
	c.from = w->from;
	c.to = w->to;
	c.is_behind = false;
	if (is_allowed(&c, inner)) {
		return true;
	}
	if (!c.is_behind) {
		n->denied(n, w->from, &c.lacks);
	}
	return false;
}

struct access *denied_access(const Wire__Denied *w, struct access *ret_access)
{
	return access_set(ret_access, w->shared ? VERB_SHARE : (enum verb)w->verb,
		(enum folder)w->folder, (struct core_name){w->name.data, w->name.len});
}
