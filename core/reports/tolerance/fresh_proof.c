/*
 * fresh_proof.c - asks the leader whether all voters have stored a new entry, and answers that as
 * the leader: see fresh_proof.h.
 */
#include "core/reports/tolerance/fresh_proof.h"

#include <utlist.h>

#include "include/coordfs/problem.h"

#define UNPROVED "not every voter has stored a new entry in time: see 'coordctl status'"

struct core_ready_check {
	core_ready_fn *done;
	void *arg;
	uint64_t begun_ms;
	uint64_t term;  /* of the leader that has told `index` */
	uint64_t index; /* of the entry that all voters must store; 0: not known yet */
	bool proved;
	struct core_ready_check *prev, *next; /* fresh_proof->checks */
};

struct fresh_proof {
	struct core_ready_check *checks; /* owned; oldest first */
	uint64_t next_entry_ms;          /* on the leader: append none before */
};

/* --- the leader ---------------------------------------------------------------------------- */

static uint64_t stored_by_all_voters(const struct raft *r)
{
	const struct raft_config *config = raft_config(r);
	uint64_t stored = raft_last_index(r);

	for (const struct raft_server *s = config->servers; s < config->servers + config->n; s++) {
		if (s->voter) {
			stored = MIN(stored, raft_stored_by(r, s->id));
		}
	}
	return stored;
}

void fresh_proof_want_frame(struct node *n, uint64_t from, const Wire__ProofWant *w)
{
	struct fresh_proof *f = n->fresh_proof;
	Wire__Proof answer = WIRE__PROOF__INIT;

	if (!node_leads(n)) {
		return;
	}
	if (w->index > raft_last_index(n->raft) && n->now_ms >= f->next_entry_ms &&
		raft_propose_noop(n->raft) == 0) {
		f->next_entry_ms = n->now_ms + FRESH_PROOF_EVERY_MS;
	}
	answer.asked_ms = w->asked_ms;
	answer.term = raft_term(n->raft);
	answer.last = raft_last_index(n->raft);
	answer.stored = stored_by_all_voters(n->raft);
	node_send_frame(n, from, WIRE_FRAME(PROOF, proof, &answer));
}

/* --- the server that is asked -------------------------------------------------------------- */

bool core_ready_needs_proof(struct core *c)
{
	const struct node *n = node_of_core(c);

	return !n->o.client && core_why_unready(c) == NULL &&
	       state_member_applies(n->state, node_leader(n)) >= WIRE_FORMAT_PROOFS;
}

struct core_ready_check *core_ready_check(struct core *c, core_ready_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_ready_check *check = xcalloc(1, sizeof *check);

	*check = (struct core_ready_check){.done = done, .arg = arg, .begun_ms = n->now_ms};
	DL_APPEND(n->fresh_proof->checks, check);
	return check;
}

void core_ready_forget(struct core *c, struct core_ready_check *check)
{
	DL_DELETE(node_of_core(c)->fresh_proof->checks, check);
	free(check);
}

void fresh_proof_frame(struct node *n, const Wire__Proof *w)
{
	struct core_ready_check *check;

	DL_FOREACH (n->fresh_proof->checks, check) {
		if (check->index != 0 && w->term == check->term) {
			check->proved = check->proved || w->stored >= check->index;
		} else if (w->term > check->term && w->asked_ms > check->begun_ms) {
			check->term = w->term;
			check->index = w->last + 1;
		}
	}
}

/* The proof of a check is never later than that of a younger one, and neither is its deadline. */
static void finish_checks(struct node *n)
{
	struct core_ready_check *first;

	while ((first = n->fresh_proof->checks) != NULL &&
		(first->proved || n->now_ms >= first->begun_ms + FRESH_PROOF_WAIT_MS)) {
		const struct core_ready_check ended = *first;
		const char *why_not = core_why_unready(core_of_node(n));

		core_ready_forget(core_of_node(n), first);
		ended.done(ended.arg, why_not == NULL && !ended.proved ? UNPROVED : why_not);
	}
}

void fresh_proof_tick(struct node *n)
{
	const struct core_ready_check *check;
	Wire__ProofWant want = WIRE__PROOF_WANT__INIT;

	finish_checks(n);
	if (n->fresh_proof->checks == NULL || node_leader(n) == 0) {
		return;
	}
	want.asked_ms = n->now_ms;
	DL_FOREACH (n->fresh_proof->checks, check) {
		want.index = MAX(want.index, check->index);
	}
	node_send_frame(n, node_leader(n), WIRE_FRAME(PROOF_WANT, proof_want, &want));
}

void fresh_proof_init(struct node *n)
{
	n->fresh_proof = xcalloc(1, sizeof *n->fresh_proof);
}

void fresh_proof_fini(struct node *n)
{
	LIST_FREE(n->fresh_proof->checks);
	free(n->fresh_proof);
}
