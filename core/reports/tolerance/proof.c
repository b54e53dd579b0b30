/*
 * proof.c - keeps an idle log moving, and lists the voters that do not follow it: see proof.h.
 */
#include "core/reports/tolerance/proof.h"

#include "core/reports/progress.h"

/* The leader repeats its list every second. The list also outlasts that leader for so long, until
 * the next one has sent its own. */
#define TOLD_MS UINT64_C(3000)

struct voter_list {
	size_t n;
	uint64_t ids[RAFT_VOTERS_MAX];
};

struct proof {
	uint64_t last_index;    /* of the log, at the last tick */
	uint64_t grown_ms;      /* when that has changed */
	struct voter_list own;  /* empty unless this node leads */
	struct voter_list told; /* by the latest leader, which may be this node */
	uint64_t until_ms;      /* of `told` */
};

static void keep_log_moving(struct node *n)
{
	struct proof *p = n->proof;

	if (raft_last_index(n->raft) == p->last_index && n->now_ms >= p->grown_ms + PROOF_IDLE_MS) {
		(void)raft_propose_noop(n->raft); /* the next tick tries again */
	}
	if (raft_last_index(n->raft) != p->last_index) {
		p->last_index = raft_last_index(n->raft);
		p->grown_ms = n->now_ms;
	}
}

/* All machines know of a voter without a session anyway. */
static struct voter_list find_unproved(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	const uint64_t due = MAX(raft_term_start(n->raft), progress_due_index(n));
	struct voter_list list = {0};

	for (const struct raft_server *s = config->servers; s < config->servers + config->n; s++) {
		if (s->voter && raft_stored_by(n->raft, s->id) < due &&
			state_session_of_node(n->state, s->id) != NULL) {
			list.ids[list.n++] = s->id;
		}
	}
	return list;
}

bool proof_tick(struct node *n)
{
	struct proof *p = n->proof;
	const struct voter_list before = p->own;

	if (!node_leads(n)) {
		p->own = (struct voter_list){0};
		return false;
	}
	keep_log_moving(n);
	p->told = p->own = find_unproved(n);
	p->until_ms = n->now_ms + TOLD_MS;
	return memcmp(before.ids, p->own.ids, sizeof before.ids) != 0;
}

size_t proof_to_wire(const struct node *n, uint64_t ret_ids[RAFT_VOTERS_MAX])
{
	memcpy(ret_ids, n->proof->own.ids, sizeof n->proof->own.ids);
	return n->proof->own.n;
}

void proof_from_wire(struct node *n, const Wire__Health *w)
{
	struct proof *p = n->proof;

	if (w->node != node_leader(n)) {
		return;
	}
	p->until_ms = n->now_ms + TOLD_MS;
	p->told.n = MIN(w->n_unproved, RAFT_VOTERS_MAX);
	for (size_t i = 0; i < p->told.n; i++) {
		p->told.ids[i] = w->unproved[i];
	}
}

bool proof_is_missing(const struct node *n, uint64_t voter)
{
	const struct proof *p = n->proof;

	for (size_t i = 0; i < p->told.n && n->now_ms < p->until_ms; i++) {
		if (p->told.ids[i] == voter) {
			return true;
		}
	}
	return false;
}

void proof_init(struct node *n)
{
	n->proof = xcalloc(1, sizeof *n->proof);
}

void proof_fini(struct node *n)
{
	free(n->proof);
}
