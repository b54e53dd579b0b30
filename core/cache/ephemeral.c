/*
 * ephemeral.c - removes ephemeral values whose makers have ended, and makes those of this node's
 * makers again.
 *
 *   the value in the state          what this node does
 *   its node has no session         if it is the home: removes it, as for a time to live
 *   its lease of the cluster ended  the same; if it has a living standby, after one ttl of that
 *   its maker here has ended        removes it, unless it has a new maker once the line is here
 *
 *   the value of a maker here
 *   has a living maker              nothing, unless this node has lost its last change
 *   has none                        writes the copy and the mark
 *   is gone                         when the name is free: creates it hidden, then the same
 *
 * All of this follows from the state and the table of makers, so a step that fails, or whose
 * process is killed, is taken again at the next check of the value.
 */
#include <utlist.h>

#include "core/cache/makers.h"
#include "core/state/leases/cluster_lease.h"

#define AGAIN_MS 200 /* arbitrary: a small part of the second within which a value goes */
/* No event tells that a maker of the mount has lost its writer in a kill, so makers at rest are
 * checked too. Each so many makers put AGAIN_MS more between two such checks. Arbitrary. */
#define MANY_MAKERS 256u
#define CHECKS_PER_TICK 256u /* a few milliseconds, if each leads to a command */

static const struct core_maker *mark_of(const struct node *n, const struct value *v)
{
	const struct cache_image *im = image_find(n, v->file);

	return im != NULL ? &im->is.attr.maker : &v->rare->maker;
}

/* Tokens of one name share their leases, so the rules of each of them count. */
static bool may_write(const struct node *n, const struct core_token *t, const struct value *v)
{
	struct access lacks;

	if (t->role == ROLE_READ) {
		return false;
	}
	if (access_value(n->state, &t->rights, VERB_WRITE, v, &lacks)) {
		return true;
	}
	for (size_t i = 0; i < n->n_bearers; i++) {
		const struct core_token *other = &n->bearers[i];

		if (strcmp(other->name, t->name) == 0 && other->role != ROLE_READ &&
			!token_has_expired(other, n->unix_ms) &&
			access_value(n->state, &other->rights, VERB_WRITE, v, &lacks)) {
			return true;
		}
	}
	return false;
}

/* The HTTP token of the lease of the cluster that holds the value. NULL: none that is valid here.
 */
static const struct core_token *token_of(const struct node *n, const struct value *v)
{
	const struct cluster_lease *l = state_lease(n->state, mark_of(n, v)->session);

	return l != NULL ? bearer_find(n, l->bearer) : NULL;
}

static bool scope_may_write(const struct node *n, uint64_t scope, const struct value *v)
{
	const struct core_token *t = NULL;
	struct access lacks;

	do {
		t = state_token_of_scope(n->state, scope, t, n->unix_ms);
	} while (t != NULL && !access_value(n->state, &t->rights, VERB_WRITE, v, &lacks));
	return t != NULL;
}

/* Does a lease of the cluster hold the value, although its token may not write it any more? Each
 * node has its own token file, so a value that was never allowed here may be allowed at others. */
static bool is_barred(const struct node *n, const struct value *v)
{
	const struct cluster_lease *l = state_lease(n->state, mark_of(n, v)->session);
	const struct ephemeral *e = TABLE_FIND(n->caches->ephemerals, v->file);
	const struct core_token *t = token_of(n, v);

	if (l != NULL && scope_is_inherited(n, l->scope) && !scope_may_write(n, l->scope, v)) {
		return true;
	}
	return t != NULL && e != NULL && e->allowed_lease == mark_of(n, v)->session &&
	       !may_write(n, t, v);
}

static void note_if_allowed(const struct node *n, struct ephemeral *e, const struct value *v)
{
	const struct core_token *t = token_of(n, v);

	if (t != NULL && may_write(n, t, v)) {
		e->allowed_lease = mark_of(n, v)->session;
	}
}

void core_ephemeral_review(struct core *c, bool at_start)
{
	struct node *n = node_of_core(c);

	for (const struct value *v = state_values_ephemeral(n->state); at_start && v != NULL;
		v = v->rare->maker_next) {
		const struct cluster_lease *l = state_lease(n->state, v->rare->maker.session);

		if (l != NULL &&
			(l->session.node == n->o.raft.id || bearer_is_of_cluster(l->bearer))) {
			check_soon(n, v->file)->allowed_lease = l->session.id;
		}
	}
	ephemeral_review(n);
}

/* A standby that lives may never come back: it does not follow a rename, for example. */
static bool is_kept_for_standby(const struct node *n, const struct value *v)
{
	const struct core_maker *mark = mark_of(n, v);
	const struct ephemeral *e = TABLE_FIND(n->caches->ephemerals, v->file);

	return mark_awaits_standby(n, mark) &&
	       (e == NULL || e->ended_lease != mark->session ||
		       n->now_ms - e->ended_ms < state_lease(n->state, mark->standby)->ttl_ms);
}

bool ephemeral_is_unmade(const struct node *n, const struct value *v)
{
	return v != NULL && mark_of(n, v)->session != 0 && !is_kept_for_standby(n, v) &&
	       (!maker_lives(n, v->file, mark_of(n, v)) || is_barred(n, v));
}

static bool token_allows(const struct node *n, const struct maker *m)
{
	const struct core_token *t = bearer_find(n, m->bearer);

	return t != NULL && may_write(n, t, state_value(n->state, m->file));
}

/* The value cannot be made again here. Only its client knows the path, and can hold it anew. */
static bool has_lost_directory(const struct node *n, const struct maker *m)
{
	return state_value(n->state, m->file) == NULL && state_value(n->state, m->dir) == NULL;
}

/* The mount ends its makers itself, unless it has died or was killed in between. */
static bool has_ended(const struct node *n, const struct maker *m)
{
	if ((m->attr.maker.owner & CORE_MAKER_LEASED) != 0) {
		return n->now_ms >= m->until_ms || has_lost_directory(n, m) ||
		       (m->bearer != 0 && !token_allows(n, m));
	}
	return n->listener.cache_has_writer == NULL ||
	       !n->listener.cache_has_writer(n->listener.ctx, m->file);
}

/* --- making a value again --------------------------------------------------------------------- */

static void restore(struct maker *m);

/* core_cache_fn */
static void on_line(void *arg, enum status st, uint64_t file)
{
	struct maker *m = arg;

	m->op = NULL;
	if (st == ST_OK && !has_ended(m->node, m)) {
		restore(m);
	}
}

/* core_cache_fn */
static void on_created(void *arg, enum status st, uint64_t file)
{
	struct maker *m = arg;

	m->made = st == ST_OK ? file : 0;
	maker_save(m);
	on_line(m, st, file);
}

static void create(struct maker *m)
{
	struct core_cache_create req = {.dir = m->dir,
		.name = {m->name, m->name_len},
		.exclusive = true,
		.hidden = true,
		.attr = {m->attr.mode, m->attr.uid, m->attr.gid, .ttl_ms = m->attr.ttl_ms}};
	const struct state *s = m->node->state;

	if ((m->attr.maker.owner & CORE_MAKER_LEASED) != 0 && m->node->now_ms >= m->renewed_to_ms) {
		return; /* its client may have died during the outage: wait for a renewal */
	}
	if (state_value(s, req.dir) != NULL && state_name(s, req.dir, req.name) == NULL) {
		m->op = core_cache_create(core_of_node(m->node), &req, on_created, m);
	}
}

/* A mark of a release before 0.5.0 is set anew, so that it names its node. */
static bool needs_copy(const struct maker *m, const struct value *v)
{
	const struct node *n = m->node;
	const struct core_maker *mark = mark_of(n, v);

	if (losses_have(n, v->file) || !maker_lives(n, v->file, mark)) {
		return true;
	}
	return maker_here(n, v->file, mark) == m && (m->reverted || mark->node == 0);
}

static enum status change_to_copy(const struct maker *m, uint64_t file)
{
	struct core_maker maker = m->attr.maker;
	const struct core_cache_change change = {.data = m->data, .maker = &maker};

	maker.owner = (maker.owner & CORE_MAKER_LEASED) != 0 ? maker.owner : 0;
	return core_cache_change(core_of_node(m->node), file, &change, NULL);
}

void ephemeral_catch_up(struct node *n, const struct value *v)
{
	const struct maker *m = maker_find(n, v->file);

	if (m != NULL && needs_copy(m, v)) {
		(void)change_to_copy(m, v->file); /* if it fails, so does the program's change */
	}
}

static void write_copy(struct maker *m, uint64_t file)
{
	struct node *n = m->node;
	enum status st = change_to_copy(m, file);

	if (st == ST_WAITING) {
		m->op = core_cache_want_file(core_of_node(n), file, true, on_line, m);
		core_cache_without_bytes(m->op);
	} else if (st == ST_OK && m->file != file) { /* the change has added a maker for `file` */
		n->listener.cache_remade(n->listener.ctx, m->file, file);
		maker_end(m);
	}
}

/* Without the value's line this may go by old knowledge. But nothing is written then, and it is
 * called again with the line. */
static void restore(struct maker *m)
{
	const struct node *n = m->node;
	const struct value *v = state_value(n->state, m->file);

	if (m->made != 0 && value_is_unseen(n, m->made)) {
		write_copy(m, m->made);
		return;
	}
	m->made = 0; /* another program has filled or removed it */
	if (v == NULL) {
		create(m);
	} else if (needs_copy(m, v)) {
		write_copy(m, v->file);
	}
}

/* --- the check -------------------------------------------------------------------------------- */

static void follow_rename(struct maker *m)
{
	const struct value *v = state_value(m->node->state, m->file);

	if (v != NULL &&
		cache_key_of(v) != cache_key(m->dir, (struct core_name){m->name, m->name_len})) {
		maker_set_name(m, v->dir->file, value_name(v));
		maker_save(m);
	}
}

/* Has the maker its value, and nothing to do for it? */
static bool is_at_rest(const struct maker *m)
{
	const struct value *v = state_value(m->node->state, m->file);

	return m->op == NULL && m->made == 0 && v != NULL &&
	       mark_of(m->node, v)->owner == m->attr.maker.owner &&
	       mark_is_own(m->node, mark_of(m->node, v)) && !needs_copy(m, v);
}

/* Returns whether the value is to be removed, by this node or another, now or after its standby. */
static bool remove_if_unmade(struct node *n, struct ephemeral *e)
{
	const struct value *v = state_value(n->state, e->file);
	bool barred;

	if (v == NULL || v->rare->maker.session == 0) {
		return false;
	}
	note_if_allowed(n, e, v);
	barred = is_barred(n, v);
	if (!barred && maker_lives(n, v->file, &v->rare->maker)) {
		return false;
	}
	if (e->ended_lease != v->rare->maker.session && mark_awaits_standby(n, &v->rare->maker)) {
		e->ended_lease = v->rare->maker.session;
		e->ended_ms = n->now_ms;
	}
	if (is_kept_for_standby(n, v)) {
		return true;
	}
	if (barred || mark_is_own(n, &v->rare->maker)) {
		op_expire(n, v, true);
	} else if (cache_home_of(n, cache_key_of(v)) == n->o.raft.id) {
		op_expire(n, v, false);
	}
	return true;
}

/* Takes the maker's next step. Returns when to check it again. */
static uint64_t step(struct maker *m)
{
	const struct node *n = m->node;
	const uint64_t rest_ms =
		n->now_ms + (uint64_t)AGAIN_MS * (1 + HASH_COUNT(n->caches->makers) / MANY_MAKERS);

	if (is_at_rest(m)) {
		return (m->attr.maker.owner & CORE_MAKER_LEASED) != 0 ? MIN(rest_ms, m->until_ms)
								      : rest_ms;
	}
	if (m->op == NULL) {
		restore(m);
	}
	return n->now_ms + AGAIN_MS;
}

static void check(struct node *n, struct ephemeral *e)
{
	uint64_t next_ms = UINT64_MAX;
	struct maker *m, *next;

	n->caches->counters.checked++;
	DL_FOREACH_SAFE (e->makers, m, next) {
		follow_rename(m);
		if (has_ended(n, m)) {
			maker_end(m);
		}
	}
	/* Only now, so that a value passes from an ended maker to a living one without a gap. */
	DL_FOREACH_SAFE (e->makers, m, next) {
		const uint64_t due_ms = step(m);

		next_ms = MIN(next_ms, due_ms);
	}
	if (remove_if_unmade(n, e)) {
		next_ms = MIN(next_ms, n->now_ms + AGAIN_MS);
	}
	check_done(e, next_ms);
}

/* Extend the leases by the time for which this node has hung, as it has read no renewals meanwhile.
 * The limit is that of makers_session_live(): a renewal may have been read before this tick. */
static void extend_leases_after_hang(struct node *n)
{
	const uint64_t last_ms = n->caches->makers_tick_ms, gap_ms = n->now_ms - last_ms;
	const uint64_t limit_ms = n->now_ms + n->o.ttl_ms;

	n->caches->makers_tick_ms = n->now_ms;
	if (last_ms == 0 || gap_ms <= n->o.raft.election_timeout_ms) {
		return;
	}
	for (struct maker *m = n->caches->makers; m != NULL; m = m->hh.next) {
		if (m->until_ms < limit_ms) {
			m->until_ms = MIN(m->until_ms + gap_ms, limit_ms);
		}
	}
}

void ephemeral_tick(struct node *n)
{
	struct ephemeral *e;

	extend_leases_after_hang(n);
	if (check_due(n) == NULL || !node_lives(n) || n->taking_over || n->draining ||
		n->stopping) {
		return;
	}
	for (unsigned i = 0; i < CHECKS_PER_TICK && (e = check_due(n)) != NULL; i++) {
		check(n, e);
	}
}
