/*
 * outcome.c - outcomes of a session's requests, for a node that did not apply them.
 *
 * A node that applies a command sees its outcome. A node that gets a leader's snapshot instead sees
 * only the state after many commands, which does not show the outcome: a later request of the same
 * owner may have split, joined or given up what an earlier one was granted. So the state keeps the
 * outcome of each request that a caller waits for, until a command of the session reports that its
 * node has seen it. (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 6.3, keeps
 * responses likewise.)
 *
 * A request that waits has two outcomes: first ST_WAITING, then the end of its wait.
 */
#include "core/state/internal.h"

void outcome_add(struct state *s, struct session *of, uint64_t seq, enum status st, uint64_t token)
{
	struct outcome *o;

	if (of->is_lease) {
		return;
	}
	o = xcalloc(1, sizeof *o);
	o->index = s->index;
	o->seq = seq;
	o->status = st;
	o->token = token;
	DL_APPEND(of->outcomes, o);
}

void outcomes_seen(struct session *of, uint64_t index)
{
	while (of->outcomes != NULL && of->outcomes->index <= index) {
		struct outcome *o = of->outcomes;

		DL_DELETE(of->outcomes, o);
		free(o);
	}
}

bool outcome_is_awaited(const Wire__Command *cmd)
{
	if (cmd->op_case == WIRE__COMMAND__OP_LOCK_RELEASE) {
		return cmd->lock_release->kind == WIRE__LOCK_KIND__NAME;
	}
	return cmd->op_case != WIRE__COMMAND__OP_LOCK_BLOCKED &&
	       cmd->op_case != WIRE__COMMAND__OP_LOCK_RETURN &&
	       cmd->op_case != WIRE__COMMAND__OP_SESSION_USE &&
	       cmd->op_case != WIRE__COMMAND__OP_QUEUE_ACK &&
	       cmd->op_case != WIRE__COMMAND__OP_QUEUE_FAIL;
}

const struct outcome *state_outcome(const struct session *of, uint64_t seq)
{
	const struct outcome *o = of->outcomes == NULL ? NULL : of->outcomes->prev;

	/* utlist: the head's prev is the tail. The request's latest outcome counts. */
	for (; o != NULL; o = o == of->outcomes ? NULL : o->prev) {
		if (o->seq == seq) {
			return o;
		}
	}
	return NULL;
}

/* --- snapshots ------------------------------------------------------------------------------ */

/* Outcomes in one record: they fit SNAP_RECORD_BYTES_MAX even if every number is the largest. */
#define OUTCOMES_PER_RECORD 1024

void outcomes_put(struct state_snapshot *snap, const struct session *of)
{
	Wire__SnapOutcome outcomes[OUTCOMES_PER_RECORD];
	Wire__SnapOutcome *refs[OUTCOMES_PER_RECORD];
	const struct outcome *o = of->outcomes;

	while (o != NULL) {
		Wire__SnapOutcomes w = WIRE__SNAP_OUTCOMES__INIT;

		w.session = of->id;
		w.outcomes = refs;
		for (; o != NULL && w.n_outcomes < OUTCOMES_PER_RECORD; o = o->next) {
			Wire__SnapOutcome *to = &outcomes[w.n_outcomes];

			wire__snap_outcome__init(to);
			to->index = o->index;
			to->seq = o->seq;
			/* Clients of older releases do not know this status. */
			to->status =
				snap->thin && o->status == ST_FORBIDDEN ? ST_DENIED : o->status;
			to->token = o->token;
			refs[w.n_outcomes++] = to;
		}
		snapshot_put(snap, SNAP_RECORD(OUTCOMES, outcomes, &w), &snap->forced);
	}
}

static bool outcome_is_valid(
	const struct state *s, const struct session *of, const Wire__SnapOutcome *w)
{
	uint64_t last = of->outcomes == NULL ? 0 : of->outcomes->prev->index;

	return w->index >= last && w->index <= s->index && w->seq >= 1 && w->seq <= of->last_seq &&
	       w->status < ST_MAX_;
}

bool outcomes_restore(struct state *s, const Wire__SnapOutcomes *w)
{
	struct session *of = session_find(s, w->session);

	for (size_t i = 0; of != NULL && i < w->n_outcomes; i++) {
		const Wire__SnapOutcome *from = w->outcomes[i];

		if (!outcome_is_valid(s, of, from)) {
			return false;
		}
		outcome_add(s, of, from->seq, (enum status)from->status, from->token);
		of->outcomes->prev->index = from->index;
	}
	return of != NULL;
}
