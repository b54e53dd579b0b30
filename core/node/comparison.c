/*
 * comparison.c - asks for digests of the state, answers, and judges the answers: see comparison.h.
 */
#include "core/node/internal.h"
#include "core/reports/conditions.h"

/* Between two slices, each of which costs a commit. Arbitrary: at most 10 MiB of jobs a second. */
#define PAUSE_MS 50u
/* Arbitrary: a server that needs longer to answer is catching up. */
#define ANSWER_MS 2000u
/* Between the passes of an odd server, so that its problem ends soon after the cause. Arbitrary. */
#define REPEAT_MS 60000u
/* Between an odd leader's transfers, since the next leader may be odd too. Arbitrary. */
#define STEP_DOWN_MS 5000u

static const char *const part_names[DIGEST_PARTS] = {
	[DIGEST_VALUES] = "values",
	[DIGEST_QUEUES] = "queues",
	[DIGEST_LOCKS] = "locks",
	[DIGEST_BYTES] = "bytes",
	[DIGEST_HISTORIES] = "histories",
	[DIGEST_TOKENS] = "tokens",
	[DIGEST_LEASES] = "leases",
};

/* --- the verdict ---------------------------------------------------------------------------- */

static enum standing worst_standing(const struct comparison *c)
{
	enum standing worst = STANDING_WELL;

	for (enum digest_part part = 0; part < DIGEST_PARTS; part++) {
		worst = MAX(worst, c->standing[part]);
	}
	return worst;
}

static void report(struct node *n)
{
	const struct comparison *c = &n->own->comparison;
	CLEANUP(wire_buf_fini) struct wire_buf text = {0};

	if (worst_standing(c) == STANDING_WELL) {
		core_problem_clear(core_of_node(n), PROBLEM_STATE_DIFFERS);
		return;
	}
	for (enum digest_part part = 0; part < DIGEST_PARTS; part++) {
		if (c->standing[part] != STANDING_WELL) {
			wire_buf_print(&text, "%s%s", text.len > 0 ? ", " : "", part_names[part]);
		}
	}
	if (worst_standing(c) == STANDING_TIED) {
		wire_buf_print(&text, "; %s", DETAIL_NO_MAJORITY);
	}
	wire_buf_append(&text, "", 1);
	core_problem_set(core_of_node(n), PROBLEM_STATE_DIFFERS, (const char *)text.data);
}

static size_t count_equal(const uint64_t *digests, size_t n, uint64_t digest)
{
	size_t count = 0;

	for (size_t i = 0; i < n; i++) {
		count += digests[i] == digest;
	}
	return count;
}

static enum standing standing_of(const uint64_t *digests, size_t n, uint64_t own)
{
	const size_t for_own = count_equal(digests, n, own);
	size_t against = 0;

	for (size_t i = 0; i < n; i++) {
		if (digests[i] != own) {
			against = MAX(against, count_equal(digests, n, digests[i]));
		}
	}
	if (against == for_own) {
		return STANDING_TIED;
	}
	return against > for_own ? STANDING_OUTVOTED : STANDING_WELL;
}

void comparison_differs_frame(struct node *n, const Wire__SliceDiffers *w)
{
	struct comparison *c = &n->own->comparison;
	enum standing standing = STANDING_WELL;

	for (size_t i = 0; i < w->n_nodes; i++) {
		if (w->nodes[i] == n->o.raft.id) {
			standing = standing_of(w->digests, w->n_digests, w->digests[i]);
		}
	}
	if (standing == STANDING_WELL || w->part >= DIGEST_PARTS) {
		return;
	}
	c->in_doubt[w->part] = true;
	if (standing > c->standing[w->part]) {
		c->standing[w->part] = standing;
		c->repeat_ms = n->now_ms + REPEAT_MS;
		TRACE(&n->o.raft.trace, TRACE_ERROR, "state.differs",
			"part=%s index=%" PRIu64 " servers=%zu outvoted=%d", part_names[w->part],
			w->index, w->n_nodes, standing == STANDING_OUTVOTED);
		report(n);
	}
}

/* --- one slice ------------------------------------------------------------------------------ */

/* Get the other members that run, and whose release knows the part. Returns their number. */
static size_t find_partners(
	const struct node *n, enum digest_part part, uint64_t ret_ids[RAFT_SERVERS_MAX])
{
	const struct raft_config *members = node_members(n);
	size_t count = 0;

	for (size_t i = 0; i < members->n; i++) {
		const uint64_t id = members->servers[i].id;

		if (id != n->o.raft.id && state_session_of_node(n->state, id) != NULL &&
			state_member_applies(n->state, id) >= digest_part_format(part)) {
			ret_ids[count++] = id;
		}
	}
	return count;
}

static bool has_partner(const struct node *n, enum digest_part part)
{
	uint64_t partners[RAFT_SERVERS_MAX];

	return find_partners(n, part, partners) > 0;
}

static void begin_round(struct node *n, Wire__StateSlice *slice)
{
	struct comparison_round *r = &n->own->comparison.round;
	Wire__QueueAck nothing = WIRE__QUEUE_ACK__INIT;

	slice->size = n->o.compared_slice_size;
	nothing.compare = slice;
	*r = (struct comparison_round){.incarnation = n->lease.incarnation, .part = slice->part};
	r->n_awaited = find_partners(n, r->part, r->awaited);
	r->seq = submit_command(n, WIRE_COMMAND(QUEUE_ACK, queue_ack, &nothing), NULL);
}

static bool is_of_round(const struct comparison_round *r, uint64_t incarnation, uint64_t seq)
{
	return r->seq != 0 && r->seq == seq && r->incarnation == incarnation;
}

/* Room can be short only if this server was removed from a cluster of the largest size. */
static void add_digest(struct comparison_round *r, uint64_t node, uint64_t digest)
{
	if (r->n_digests < RAFT_SERVERS_MAX) {
		r->nodes[r->n_digests] = node;
		r->digests[r->n_digests++] = digest;
	}
}

void comparison_digest_frame(struct node *n, uint64_t from, const Wire__SliceDigest *w)
{
	struct comparison_round *r = &n->own->comparison.round;

	for (size_t i = 0; i < r->n_awaited && is_of_round(r, w->incarnation, w->seq); i++) {
		if (r->awaited[i] == from) {
			r->awaited[i] = r->awaited[--r->n_awaited];
			if (w->known) {
				add_digest(r, from, w->digest);
			}
			return;
		}
	}
}

/* A salvage guesses at lost messages, and the others then take this server's state: see stall.c. */
static bool is_salvaging(const struct node *n)
{
	return n->own->stall.salvager == n->o.raft.id &&
	       state_index(n->state) < n->own->stall.searched;
}

static void apply_own(struct node *n, const Wire__StateSlice *slice)
{
	struct comparison_round *r = &n->own->comparison.round;
	uint64_t digest;

	r->index = state_index(n->state);
	r->end_ms = n->now_ms + ANSWER_MS;
	if (slice_digest(n->state, slice, true, &digest) && !is_salvaging(n)) {
		add_digest(r, n->o.raft.id, digest);
	}
}

/* A server that is known to be odd has no say: with a third one away, it would accuse the asker. */
static void answer(struct node *n, const struct applied_command *c)
{
	const Wire__StateSlice *slice = c->command->queue_ack->compare;
	const bool outvoted = slice->part < DIGEST_PARTS &&
			      n->own->comparison.standing[slice->part] == STANDING_OUTVOTED;
	Wire__SliceDigest w = WIRE__SLICE_DIGEST__INIT;

	w.incarnation = c->command->incarnation;
	w.seq = c->command->seq;
	w.known = !outvoted && !is_salvaging(n) && slice_digest(n->state, slice, false, &w.digest);
	node_send_to_member(n, c->node, WIRE_FRAME(SLICE_DIGEST, slice_digest, &w));
}

/* Without a lease, a server replays its log or catches up, and nobody waits for its digests. */
void comparison_applied(struct node *n, const struct applied_command *c)
{
	const Wire__Command *cmd = c->command;

	if (cmd->op_case != WIRE__COMMAND__OP_QUEUE_ACK || cmd->queue_ack->compare == NULL ||
		n->o.client) {
		return;
	}
	if (is_of_round(&n->own->comparison.round, cmd->incarnation, cmd->seq)) {
		apply_own(n, cmd->queue_ack->compare);
	} else if (node_lives(n) && c->node != n->o.raft.id &&
		   raft_config_find(node_members(n), c->node) != NULL) {
		answer(n, c);
	}
}

static void judge_round(struct node *n)
{
	struct comparison *c = &n->own->comparison;
	struct comparison_round *r = &c->round;
	const bool has_own = count_equal(r->nodes, r->n_digests, n->o.raft.id) > 0;
	Wire__SliceDiffers w = WIRE__SLICE_DIFFERS__INIT;

	c->n_slices++;
	if (has_own && r->n_digests > 1) {
		c->n_compared++;
	} else {
		c->in_doubt[r->part] = true;
	}
	if (count_equal(r->digests, r->n_digests, r->digests[0]) == r->n_digests) {
		return;
	}
	w.part = r->part;
	w.index = r->index;
	w.nodes = r->nodes;
	w.digests = r->digests;
	w.n_nodes = w.n_digests = r->n_digests;
	/* As in answer(): a server that is known to be odd accuses nobody. */
	if (c->standing[r->part] != STANDING_OUTVOTED) {
		node_send_to_members(n, WIRE_FRAME(SLICE_DIFFERS, slice_differs, &w));
	}
	comparison_differs_frame(n, &w);
}

/* Returns false while the round lasts. If its command is lost, the next round has the same slice.
 */
static bool end_round(struct node *n)
{
	struct comparison *c = &n->own->comparison;
	struct comparison_round *r = &c->round;

	if (r->index == 0 && r->incarnation == n->lease.incarnation &&
		submit_is_under_way(n, r->seq)) {
		return false;
	}
	if (r->index != 0 && r->n_awaited > 0 && n->now_ms < r->end_ms) {
		return false;
	}
	if (r->index != 0) {
		judge_round(n);
	}
	r->seq = 0;
	return true;
}

/* --- passes --------------------------------------------------------------------------------- */

void comparison_request(struct node *n)
{
	n->own->comparison.due = true;
}

void comparison_restored(struct node *n)
{
	struct comparison *c = &n->own->comparison;

	c->due = c->due || c->running;
	c->running = false;
	c->round.seq = 0;
}

static void begin_pass(struct node *n)
{
	struct comparison *c = &n->own->comparison;

	c->due = false;
	c->running = true;
	c->n_slices = c->n_compared = 0;
	memset(c->in_doubt, 0, sizeof c->in_doubt);
	slice_rewind(n->state);
}

static void end_pass(struct node *n)
{
	struct comparison *c = &n->own->comparison;

	c->running = false;
	c->repeat_ms = n->now_ms + REPEAT_MS;
	for (enum digest_part part = 0; part < DIGEST_PARTS; part++) {
		c->standing[part] = c->in_doubt[part] ? c->standing[part] : STANDING_WELL;
	}
	report(n);
	TRACE(&n->o.raft.trace, TRACE_INFO, "state.compared",
		"slices=%" PRIu64 " compared=%" PRIu64 " odd=%d", c->n_slices, c->n_compared,
		worst_standing(c) != STANDING_WELL);
}

/* The commands could use the reserve of a full disk, which is for more urgent ones. */
static bool may_ask(const struct node *n)
{
	return node_lives(n) && !n->stopping && !n->draining && !n->low_space &&
	       !conditions_any_member_has(n, PROBLEM_DISK_FULL) && has_partner(n, DIGEST_VALUES);
}

void comparison_tick(struct node *n)
{
	struct comparison *c = &n->own->comparison;
	const bool odd = worst_standing(c) != STANDING_WELL;
	Wire__StateSlice slice;

	if (odd && node_members(n)->n == 1) { /* no server is left to differ from */
		memset(c->standing, 0, sizeof c->standing);
		report(n);
	}
	if (worst_standing(c) == STANDING_OUTVOTED &&
		n->now_ms >= n->own->handed_over_ms + STEP_DOWN_MS) {
		node_leave_leadership(n, 0); /* its snapshots would spread the damage */
	}
	if (!c->running && !c->due && !(odd && n->now_ms >= c->repeat_ms)) {
		return;
	}
	if ((c->round.seq != 0 && !end_round(n)) || n->now_ms < c->next_ms || !may_ask(n)) {
		return;
	}
	if (!c->running) {
		begin_pass(n);
	}
	c->next_ms = n->now_ms + PAUSE_MS;
	if (!slice_next(n->state, &slice)) {
		end_pass(n);
	} else if (has_partner(n, slice.part)) {
		begin_round(n, &slice);
	} else {
		c->in_doubt[slice.part] = true;
		slice_skip_part(n->state);
	}
}
