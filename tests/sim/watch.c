/*
 * watch.c - checks consensus after every turn of every node.
 *
 * The checks use what nodes write to their disks, what they send, and what they report.
 *
 *   election safety        each term has at most one leader
 *   leader append-only     a leader does not truncate its log
 *   log matching           entries with equal index and term are equal, and so are all before them
 *   leader completeness    a new leader has all entries that were committed in earlier terms
 *   state machine safety   nodes that have applied the same index have equal states
 *   commitment             all nodes agree for ever which entry is committed at an index; a leader
 *                          commits only up to entries of its own term
 *   one vote a term        also after crashes; and only a durable vote is sent
 *   acknowledgements       a node acknowledges only durable entries
 *   nothing goes back      term, commit index and applied index of a process never decrease
 *   membership             a leader changes it only after committing an entry of its own term;
 *                          a snapshot has the last configuration that was committed up to it
 *   log order              the states of all nodes agree with a sequential model (model.h)
 *
 * Logs are compared by hashes: the hash of an entry covers all entries before it.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

#include <xxhash.h>

#include "core/node/internal.h"
#include "core/state/work.h"
#include "core/wire.h"
#include "tests/invariants/invariants.h"
#include "tests/sim/historians.h"
#include "tests/sim/model.h"

/* An entry that at least one node has appended. */
struct fork {
	uint64_t term;
	uint64_t chain;
	struct raft_entry *entry; /* owned reference, until an entry of this index is committed */
};

struct row {
	struct fork *forks; /* owned; one for each term */
	size_t n_forks;
	uint64_t term;         /* of the committed entry */
	uint64_t chain;        /* of the committed entry; 0: not known yet */
	uint64_t committed_in; /* term of the first node that knew */
	uint64_t digest;
	uint64_t thin_digest; /* of what clients have of that state; 0: not known */
	bool applied;         /* `digest` is set: it is of the state after this entry */
};

struct watch {
	struct row *rows; /* owned; by index */
	size_t n;
	uint64_t committed;  /* highest index that a node knows to be committed */
	struct model *model; /* owned; has applied the entries up to `committed` */
	uint64_t *leaders;   /* owned; by term */
	size_t n_leaders;
	struct {
		uint64_t *by_term; /* owned */
		size_t n;
	} votes[SIM_IDS_MAX + 1];
};

/* Arbitrary, more than any run needs. Beyond it, a node stands for election in a loop. */
#define TERMS_MAX 100000

void watch_init(struct sim *s)
{
	s->watch = xcalloc(1, sizeof *s->watch);
	s->watch->model = model_new();
}

/* Free the entries of an index. They are kept until the model has applied one of them. */
static void row_forget_entries(struct row *row)
{
	for (size_t i = 0; i < row->n_forks; i++) {
		raft_entry_unref(TAKE(row->forks[i].entry));
	}
}

void watch_fini(struct sim *s)
{
	for (size_t i = 0; i < s->watch->n; i++) {
		row_forget_entries(&s->watch->rows[i]);
		free(s->watch->rows[i].forks);
	}
	model_free(s->watch->model);
	free(s->watch->rows);
	free(s->watch->leaders);
	for (unsigned id = 0; id <= SIM_IDS_MAX; id++) {
		free(s->watch->votes[id].by_term);
		free(s->nodes[id].watch.log.term);
		free(s->nodes[id].watch.log.chain);
	}
	free(s->watch);
}

static struct row *row_at(struct sim *s, uint64_t index)
{
	struct watch *w = s->watch;

	if (index >= w->n) {
		size_t n = MAX(2 * w->n, index + 1024);

		w->rows = xrealloc(w->rows, n * sizeof(*w->rows));
		memset(w->rows + w->n, 0, (n - w->n) * sizeof(*w->rows));
		w->n = n;
	}
	return &w->rows[index];
}

/* Element `term` of an array that grows as needed. New elements are 0. */
static uint64_t *slot_of_term(struct sim *s, uint64_t **array, size_t *n, uint64_t term)
{
	if (term >= TERMS_MAX) {
		sim_fail(s, "terms", "term %" PRIu64 " is out of all reason", term);
	}
	if (term >= *n) {
		size_t more = term + 64;

		*array = xrealloc(*array, more * sizeof(**array));
		memset(*array + *n, 0, (more - *n) * sizeof(**array));
		*n = more;
	}
	return &(*array)[term];
}

/* --- the log of a node --------------------------------------------------------------- */

static uint64_t chain_of(uint64_t before, const struct raft_entry *e)
{
	uint64_t seed = before ^ (e->term * 8 + (uint64_t)e->kind) * UINT64_C(0x9e3779b97f4a7c15);

	return XXH3_64bits_withSeed(e->data, e->len, seed) | 1;
}

static uint64_t log_last(const struct watch_log *l)
{
	return l->prev_index + l->n;
}

static uint64_t log_chain(const struct watch_log *l, uint64_t index)
{
	return index == l->prev_index ? l->prev_chain : l->chain[index - l->prev_index - 1];
}

static void match_log(struct sim_node *n, struct raft_entry *e, uint64_t chain)
{
	struct row *row = row_at(n->sim, e->index);

	for (size_t i = 0; i < row->n_forks; i++) {
		if (row->forks[i].term != e->term) {
			continue;
		}
		if (row->forks[i].chain != chain) {
			sim_fail(n->sim, "log matching",
				"node %" PRIu64 " has another entry %" PRIu64 " of term %" PRIu64
				" than was there before",
				n->id, e->index, e->term);
		}
		return;
	}
	row->forks = xrealloc(row->forks, (row->n_forks + 1) * sizeof(*row->forks));
	row->forks[row->n_forks++] =
		(struct fork){e->term, chain, row->chain == 0 ? raft_entry_ref(e) : NULL};
}

static void log_push(struct sim_node *n, struct raft_entry *e)
{
	struct watch_log *l = &n->watch.log;
	uint64_t chain = chain_of(log_chain(l, log_last(l)), e);

	match_log(n, e, chain);
	if (l->n == l->cap) {
		l->cap = MAX(2 * l->cap, 256);
		l->term = xrealloc(l->term, l->cap * sizeof(*l->term));
		l->chain = xrealloc(l->chain, l->cap * sizeof(*l->chain));
	}
	l->term[l->n] = e->term;
	l->chain[l->n++] = chain;
}

/* Otherwise, a leader that does not know a former leader's change may undo it (Ongaro, 2015). */
static void check_change(struct sim_node *n, const struct raft_entry *e)
{
	const struct raft *r = node_raft(n->node);

	if (e->kind == RAFT_CONFIG && raft_role(r) == RAFT_LEADER && raft_term(r) == e->term &&
		raft_term_at(r, raft_commit(r)) != e->term) {
		sim_fail(n->sim, "membership",
			"node %" PRIu64 " changes it at %" PRIu64
			" before an entry of its term %" PRIu64 " is committed",
			n->id, e->index, e->term);
	}
}

void watch_append(struct sim_node *n, struct raft_entry *const *entries, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		check_change(n, entries[i]);
		if (entries[i]->index != log_last(&n->watch.log) + 1) {
			sim_fail(n->sim, "append",
				"node %" PRIu64 " appends entry %" PRIu64 " behind %" PRIu64, n->id,
				entries[i]->index, log_last(&n->watch.log));
		}
		log_push(n, entries[i]);
	}
}

void watch_truncate(struct sim_node *n, uint64_t from)
{
	struct watch_node *w = &n->watch;
	const struct raft *r = node_raft(n->node);

	if (from <= w->commit) {
		sim_fail(n->sim, "commitment",
			"node %" PRIu64 " truncates from %" PRIu64 " and had committed %" PRIu64,
			n->id, from, w->commit);
	}
	if (w->role == RAFT_LEADER && raft_role(r) == RAFT_LEADER && raft_term(r) == w->term) {
		sim_fail(n->sim, "leader append-only",
			"node %" PRIu64 " leads and truncates from %" PRIu64, n->id, from);
	}
	while (w->log.n > 0 && log_last(&w->log) >= from) {
		w->log.n--;
	}
}

void watch_reset(struct sim_node *n, uint64_t index, uint64_t term)
{
	const struct row *row = row_at(n->sim, index);

	if (row->chain == 0 || row->term != term) {
		sim_fail(n->sim, "snapshot",
			"node %" PRIu64 " restarts its log behind (%" PRIu64 ", %" PRIu64
			"), which nobody knows as committed",
			n->id, index, term);
	}
	n->watch.log.n = 0;
	n->watch.log.prev_index = index;
	n->watch.log.prev_chain = row->chain;
}

void watch_started(struct sim_node *n)
{
	struct watch_log *l = &n->watch.log;
	const struct disk_log *disk = &n->disk.log;

	disk_recover(n);
	l->n = 0;
	l->prev_index = disk->prev_index;
	l->prev_chain = disk->prev_index == 0 ? 0 : row_at(n->sim, disk->prev_index)->chain;
	for (size_t i = 0; i < disk->n; i++) {
		log_push(n, disk->entries[i]);
	}
	n->watch = (struct watch_node){.log = *l, .turns = n->watch.turns};
}

static bool same_config(const struct raft_config *a, const struct raft_config *b)
{
	for (size_t i = 0; a->n == b->n && i < a->n; i++) {
		const struct raft_server *s = raft_config_find(b, a->servers[i].id);

		if (s == NULL || s->voter != a->servers[i].voter) {
			return false;
		}
	}
	return a->n == b->n;
}

void watch_snapshot(struct sim_node *n, const struct snap_file *f)
{
	const struct raft_entry *e;
	struct raft_config has, should;
	uint64_t index = f->index;

	e = disk_entry(&n->disk, index);
	if (e != NULL && e->term != f->term) {
		return; /* the disk has not yet replaced the entries of a former leader */
	}
	while ((e = disk_entry(&n->disk, index)) != NULL && e->kind != RAFT_CONFIG) {
		index--;
	}
	if (e == NULL) {
		return; /* the snapshot is older than the log, or the log lags behind */
	}
	ASSERT(raft_config_decode(e->data, e->len, &should) == 0);
	ASSERT(snap_file_config(f, &has));
	if (!same_config(&has, &should)) {
		sim_fail(n->sim, "membership",
			"the snapshot %" PRIu64 " of node %" PRIu64
			" has another configuration than was committed at %" PRIu64,
			f->index, n->id, index);
	}
	raft_config_fini(&has);
	raft_config_fini(&should);
}

void watch_snapshot_state(struct sim_node *n, const uint8_t *payload, size_t len)
{
	struct state_restore *r = state_restore_new(NULL);
	const struct row *row;
	struct state *st;

	ASSERT(state_restore_feed(r, payload, len) == 0);
	ASSERT(state_restore_end(r, &st) == 0);
	row = row_at(n->sim, state_index(st));
	if (row->applied && row->digest != state_digest(st) && !n->sim->planting) {
		sim_fail(n->sim, "state machine safety",
			"the snapshot %" PRIu64 " of node %" PRIu64 " has another state",
			state_index(st), n->id);
	}
	state_free(st);
}

/* --- after a turn -------------------------------------------------------------------- */

static void check_completeness(struct sim_node *n, uint64_t term)
{
	struct sim *s = n->sim;
	const struct watch_log *l = &n->watch.log;
	uint64_t index = s->watch->committed;

	/* A late vote may elect a leader when a later one has already committed more. */
	while (index > 0 && row_at(s, index)->committed_in >= term) {
		index--;
	}
	if (index <= l->prev_index) {
		return;
	}
	if (index > log_last(l) || log_chain(l, index) != row_at(s, index)->chain) {
		sim_fail(s, "leader completeness",
			"node %" PRIu64 " leads term %" PRIu64 " without entry %" PRIu64
			", committed before",
			n->id, term, index);
	}
}

static void watch_leader(struct sim_node *n, const struct raft *r)
{
	struct watch *w = n->sim->watch;
	uint64_t term = raft_term(r);
	uint64_t *leader = slot_of_term(n->sim, &w->leaders, &w->n_leaders, term);

	if (*leader != 0 && *leader != n->id) {
		sim_fail(n->sim, "election safety",
			"nodes %" PRIu64 " and %" PRIu64 " both lead term %" PRIu64, *leader, n->id,
			term);
	}
	*leader = n->id;
	if (n->watch.role != RAFT_LEADER || n->watch.term != term) {
		SIM_TRACE(n->sim, n->id, "watch.leader", "term=%" PRIu64, term);
		check_completeness(n, term);
	} else if (raft_last_index(r) < n->watch.last) {
		sim_fail(n->sim, "leader append-only",
			"the log of node %" PRIu64 ", which leads, has become shorter", n->id);
	} else if (raft_commit(r) > n->watch.commit && raft_term_at(r, raft_commit(r)) != term) {
		sim_fail(n->sim, "commitment", /* figure 8 of the Raft paper */
			"node %" PRIu64 " commits entry %" PRIu64 " of an earlier term by itself",
			n->id, raft_commit(r));
	}
}

/* Nobody knew until now that this entry is committed. */
static void row_committed(struct sim *s, uint64_t index, struct row *row)
{
	size_t i = 0;

	while (i < row->n_forks && row->forks[i].term != row->term) {
		i++;
	}
	ASSERT(i < row->n_forks);
	model_apply(s->watch->model, row->forks[i].entry);
	historians_committed(s, row->forks[i].entry);
	row_forget_entries(row);
	s->watch->committed = index;
}

/* Hash of an entry that the node has not written to its disk yet. By log matching, it equals the
 * other nodes' entry of that term. 0: no node has one. */
static uint64_t resting_chain(const struct row *row, uint64_t term)
{
	for (size_t i = 0; i < row->n_forks; i++) {
		if (row->forks[i].term == term) {
			return row->forks[i].chain;
		}
	}
	return 0;
}

static void commit_one(struct sim_node *n, uint64_t index)
{
	struct sim *s = n->sim;
	const struct watch_log *l = &n->watch.log;
	struct row *row = row_at(s, index);
	uint64_t term = raft_term_at(node_raft(n->node), index);
	uint64_t chain;

	if (index <= l->prev_index) {
		if (row->chain == 0) {
			sim_fail(s, "commitment",
				"node %" PRIu64 " has committed entry %" PRIu64
				" without having had it",
				n->id, index);
		}
		return;
	}
	chain = index <= log_last(l) ? log_chain(l, index) : resting_chain(row, term);
	if (chain == 0) {
		sim_fail(s, "commitment", "node %" PRIu64 " commits entry %" PRIu64 " of %" PRIu64,
			n->id, index, log_last(l));
	}
	if (row->chain == 0) {
		row->chain = chain;
		row->term = term;
		row->committed_in = raft_term(node_raft(n->node));
		row_committed(s, index, row);
	} else if (row->chain != chain) {
		sim_fail(s, "commitment",
			"node %" PRIu64 " commits another entry %" PRIu64 " (term %" PRIu64
			") than was committed (term %" PRIu64 ")",
			n->id, index, term, row->term);
	}
}

static void watch_state(struct sim_node *n)
{
	const struct state *st = node_state(n->node);
	struct row *row = row_at(n->sim, state_index(st));
	uint64_t digest = state_digest(st);

	if (n->node->own->stall.salvager == n->id) {
		return; /* it doubts the fate of lost messages, and all others will take its state
			 */
	}
	if (row->applied && row->digest != digest) {
		sim_fail(n->sim, "state machine safety",
			"node %" PRIu64 " has come to another state at %" PRIu64, n->id,
			state_index(st));
	}
	row->applied = true;
	row->digest = digest;
}

/* Only a node that has applied as much as the model is compared. Digests cover nodes that lag. */
static void compare_with_model(struct sim_node *n)
{
	const struct state *st = node_state(n->node);
	const struct model *m = n->sim->watch->model;
	char why[256];

	if (state_index(st) == model_index(m) && !model_agrees(m, st, why, sizeof why)) {
		sim_fail(n->sim, "log order", "node %" PRIu64 " at %" PRIu64 ": %s", n->id,
			state_index(st), why);
	}
}

static void check_monotonic(struct sim_node *n, const char *what, uint64_t before, uint64_t now)
{
	if (now < before) {
		sim_fail(n->sim, "nothing goes back",
			"%s of node %" PRIu64 " was %" PRIu64 " and is %" PRIu64, what, n->id,
			before, now);
	}
}

void watch_thin_state(struct sim_node *n)
{
	const struct state *st = node_state(n->node);
	struct row *row = row_at(n->sim, state_index(st));

	if (row->thin_digest == 0) {
		row->thin_digest = state_thin_digest(st);
	}
}

/* A client must have noticed the end of its lease before any server has ended its session. */
static void check_lease(struct sim_node *n)
{
	const uint64_t session = node_session(n->node);

	for (uint64_t id = 1; id < n->sim->next_id && node_lease_end(n->node) != 0; id++) {
		const struct node *server = n->sim->nodes[id].node;

		if (server != NULL && state_index(node_state(server)) >= session &&
			state_session(node_state(server), session) == NULL) {
			sim_fail(n->sim, "leases",
				"client %" PRIu64 " relies on a session that has ended", n->id);
		}
	}
}

static void watch_client(struct sim_node *n)
{
	const struct state *st = node_state(n->node);
	struct watch_node *w = &n->watch;

	check_lease(n);
	check_monotonic(n, "the applied index", w->applied, state_index(st));
	if (state_index(st) != w->applied) {
		uint64_t digest = row_at(n->sim, state_index(st))->thin_digest;

		if (digest != 0 && digest != state_thin_digest(st) && !n->sim->planting) {
			sim_fail(n->sim, "feed",
				"client %" PRIu64 " has come to another state at %" PRIu64, n->id,
				state_index(st));
		}
	}
	if (w->turns % 8 == 0) {
		node_check(n->node);
	}
	if (++w->turns % 64 == 0) {
		state_check(st);
	}
	w->applied = state_index(st);
}

static void watch_member(struct sim_node *n)
{
	struct watch_node *w = &n->watch;
	const struct raft *r = node_raft(n->node);
	uint64_t commit = raft_commit(r);
	uint64_t applied = raft_applied(r);

	sim_hash_u64(n->sim, raft_term(r) << 8 | (uint64_t)raft_role(r), commit);
	check_monotonic(n, "the term", w->term, raft_term(r));
	check_monotonic(n, "the commit index", w->commit, commit);
	check_monotonic(n, "the applied index", w->applied, applied);
	check_monotonic(n, "commit against applied index", applied, commit);
	for (uint64_t i = w->commit + 1; i <= commit; i++) {
		commit_one(n, i);
	}
	if (raft_role(r) == RAFT_LEADER) {
		watch_leader(n, r);
	}
	/* These checks are slow, so they do not run after every turn. A fault stays, and is found a
	 * little later. */
	if (applied != w->applied && applied % 8 == 0 && !n->sim->planting &&
		chunkfile_is_readable(n) && !state_is_unfinished(node_state(n->node))) {
		watch_state(n);
		compare_with_model(n);
	}
	if (w->turns % 8 == 0) {
		node_check(n->node);
	}
	if (++w->turns % 64 == 0) {
		raft_check(r);
		state_check(node_state(n->node));
	}
	w->role = raft_role(r);
	w->term = raft_term(r);
	w->commit = commit;
	w->applied = applied;
	w->last = raft_last_index(r);
}

void watch_turn(struct sim_node *n)
{
	(n->options.client ? watch_client : watch_member)(n);
}

uint64_t watch_waits(const struct sim *s)
{
	return model_waits(s->watch->model);
}

bool watch_agree(struct sim *s)
{
	const struct sim_node *leader = cluster_leader(s);
	uint64_t index = raft_last_index(node_raft(leader->node));
	uint64_t digest = state_digest(node_state(leader->node));

	if (!chunkfile_is_readable(leader) || state_is_unfinished(node_state(leader->node))) {
		return false;
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *n = &s->nodes[id];

		if (!cluster_runs(n)) {
			continue;
		}
		if (state_index(node_state(n->node)) != index || !chunkfile_is_readable(n) ||
			state_is_unfinished(node_state(n->node)) ||
			(!n->options.client && raft_last_index(node_raft(n->node)) != index)) {
			return false;
		}
		if (n->options.client ? state_thin_digest(node_state(n->node)) !=
						state_thin_digest(node_state(leader->node))
				      : state_digest(node_state(n->node)) != digest) {
			sim_fail(s, "state machine safety",
				"nodes %" PRIu64 " and %u differ at %" PRIu64, leader->id, id,
				index);
		}
		if (!n->options.client && !same_config(raft_config(node_raft(n->node)),
						  raft_config(node_raft(leader->node)))) {
			sim_fail(s, "membership",
				"node %u has the leader's log, but another configuration", id);
		}
	}
	return true;
}

/* --- votes and acknowledgements ------------------------------------------------------ */

void watch_vote_durable(struct sim_node *n, uint64_t term, uint64_t vote)
{
	struct watch *w = n->sim->watch;
	uint64_t *before = slot_of_term(n->sim, &w->votes[n->id].by_term, &w->votes[n->id].n, term);

	if (*before != 0 && vote != *before) {
		sim_fail(n->sim, "one vote a term",
			"node %" PRIu64 " voted in term %" PRIu64 " for %" PRIu64
			" and then for %" PRIu64,
			n->id, term, *before, vote);
	}
	*before = vote;
}

/* A vote that the node sends must be on its disk. */
static void check_vote(struct sim_node *n, uint64_t term, uint64_t candidate)
{
	struct watch *w = n->sim->watch;
	uint64_t vote = *slot_of_term(n->sim, &w->votes[n->id].by_term, &w->votes[n->id].n, term);

	if (vote != candidate) {
		sim_fail(n->sim, "durable votes",
			"node %" PRIu64 " votes for %" PRIu64 " in term %" PRIu64
			"; on its disk it is %" PRIu64,
			n->id, candidate, term, vote);
	}
}

/* Read a varint. watch_peek() reads only the integer fields of a frame, so that the checks need not
 * decode every frame a second time. */
static bool varint(const uint8_t **p, const uint8_t *end, uint64_t *ret_v)
{
	unsigned shift = 0;

	*ret_v = 0;
	while (*p < end && shift < 64) {
		*ret_v |= (uint64_t)(**p & 0x7f) << shift;
		shift += 7;
		if ((*(*p)++ & 0x80) == 0) {
			return true;
		}
	}
	return false;
}

/* Read the integer fields of a frame, by field number. False: the frame is of another kind. */
bool watch_peek(unsigned kind, const uint8_t *p, size_t len, uint64_t field[WATCH_FIELDS])
{
	const uint8_t *end = p + len;
	uint64_t v;

	memset(field, 0, WATCH_FIELDS * sizeof(*field));
	if (!varint(&p, end, &v) || v != (kind << 3 | 2) || !varint(&p, end, &v)) {
		return false;
	}
	while (p < end && (*p & 7) == 0 && *p >> 3 < WATCH_FIELDS) {
		unsigned number = *p++ >> 3;

		if (!varint(&p, end, &field[number])) {
			return false;
		}
	}
	return true;
}

void watch_frame(struct sim_node *n, uint64_t to, const uint8_t *body, size_t len)
{
	const struct disk *d = &n->disk;
	uint64_t field[WATCH_FIELDS];
	uint64_t kind, index, ok;

	reads_sent(n, to, body, len);
	if (!watch_peek(WIRE__FRAME__BODY_RAFT, body, len, field)) {
		return;
	}
	kind = field[1];
	index = field[3];
	ok = field[7];
	if (kind == RAFT_VOTE_REQ) {
		check_vote(n, field[2], n->id);
	} else if (kind == RAFT_VOTE_RESP && ok) {
		check_vote(n, field[2], to);
	} else if (kind == RAFT_APPEND_RESP && ok && index > disk_stored(d)) {
		sim_fail(n->sim, "acknowledgements",
			"node %" PRIu64 " acknowledges entry %" PRIu64
			"; on its disk it is %" PRIu64,
			n->id, index, disk_last(d));
	} else if (kind == RAFT_APPEND_RESP && ok && index > d->newest.index &&
		   disk_entry(d, index) != NULL &&
		   disk_entry(d, index)->term != raft_term_at(node_raft(n->node), index)) {
		sim_fail(n->sim, "acknowledgements",
			"node %" PRIu64 " acknowledges entry %" PRIu64
			"; on its disk is another one of that index",
			n->id, index);
	}
}
