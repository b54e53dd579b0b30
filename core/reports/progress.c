/*
 * progress.c - finds the members that are catching up.
 *
 * A member is catching up if it answers the leader, and either receives a snapshot or lacks an
 * entry that was committed some seconds ago. So is any running member that lacks an entry and makes
 * no progress: it cannot even answer a new leader until it has stored the term. The leader's own
 * disk is measured in the same way.
 */
#include "core/reports/progress.h"

#define SAMPLES 3u                /* measurements for which an entry must have been committed */
#define SILENT_MS UINT64_C(3000)  /* a member that has not answered for so long is away instead */
#define STALLED_MS UINT64_C(5000) /* without progress; arbitrary, as are the next two */
#define STOPPED_MS UINT64_C(10000)
#define SNAPSHOT_STOPPED_MS UINT64_C(60000) /* the last part is confirmed when all is loaded */
#define STEP_MAX_MS                                                                                \
	UINT64_C(2000) /* a longer time between measurements is the leader's own pause */
/* The size of a snapshot with a backlog is known only at its end: SNAP_TOTAL_UNKNOWN. */
#define SIZE_UNKNOWN (UINT64_C(1) << 48)

struct progress {
	uint64_t leader;   /* whose list this is */
	uint64_t until_ms; /* of the list */
	uint64_t measured_ms;
	uint64_t commits[SAMPLES]; /* at the last measurements, oldest first */
	size_t n;
	Wire__Progress members[RAFT_SERVERS_MAX];
	/* On the leader: all running members that lacked any entry at the last measurement. */
	size_t n_lacking;
	Wire__Progress lacking[RAFT_SERVERS_MAX];
};

const Wire__Progress *progress_of(const struct node *n, uint64_t member)
{
	const struct progress *p = n->progress;

	for (size_t i = 0; i < p->n && p->leader == node_leader(n) && n->now_ms < p->until_ms;
		i++) {
		if (p->members[i].node == member) {
			return &p->members[i];
		}
	}
	return NULL;
}

bool progress_has_stopped(const Wire__Progress *w)
{
	return w->stalled_ms >= (w->snapshot ? SNAPSHOT_STOPPED_MS : STOPPED_MS);
}

uint64_t progress_due_index(const struct node *n)
{
	return n->progress->commits[0];
}

static bool answers(const struct node *n, const struct raft_peer_report *peer)
{
	return peer->heard_ms != 0 && n->now_ms < peer->heard_ms + SILENT_MS;
}

static bool runs(const struct node *n, const struct raft_peer_report *peer)
{
	return answers(n, peer) || (state_session_of_node(n->state, peer->id) != NULL &&
					   n->env->silent_ms(n->env->ctx, peer->id) < SILENT_MS);
}

static Wire__Progress measure(const struct node *n, const struct raft_peer_report *peer)
{
	const struct progress *p = n->progress;
	Wire__Progress w = WIRE__PROGRESS__INIT;

	w.node = peer->id;
	w.snapshot = peer->snapshot;
	w.done = peer->snapshot ? peer->snapshot_sent : peer->match;
	w.total = peer->snapshot ? peer->snapshot_bytes : raft_last_index(n->raft);
	if (w.snapshot && (w.total == 0 || w.total >= SIZE_UNKNOWN)) {
		w.total = MAX(state_store_bytes(n->state), w.done);
	}
	for (const Wire__Progress *before = p->lacking; before < p->lacking + p->n_lacking;
		before++) {
		if (before->node == w.node && before->done == w.done) {
			w.stalled_ms =
				before->stalled_ms + MIN(n->now_ms - p->measured_ms, STEP_MAX_MS);
		}
	}
	return w;
}

static void measure_all(struct node *n)
{
	struct progress *p = n->progress;
	struct raft_peer_report peers[RAFT_SERVERS_MAX];
	Wire__Progress lacking[RAFT_SERVERS_MAX];
	size_t n_peers =
		MIN(raft_peers(n->raft, peers, RAFT_SERVERS_MAX - 1), RAFT_SERVERS_MAX - 1);
	size_t count = 0;

	peers[n_peers++] = (struct raft_peer_report){
		.id = n->o.raft.id, .match = raft_durable_index(n->raft), .heard_ms = n->now_ms};
	p->n = 0;
	for (const struct raft_peer_report *peer = peers; peer < peers + n_peers; peer++) {
		const bool is_late = peer->snapshot || peer->match < progress_due_index(n);

		if (peer->match >= raft_last_index(n->raft) || !runs(n, peer)) {
			continue;
		}
		lacking[count] = measure(n, peer);
		if ((is_late && answers(n, peer)) || lacking[count].stalled_ms >= STALLED_MS) {
			p->members[p->n++] = lacking[count];
		}
		count++;
	}
	memcpy(p->lacking, lacking, count * sizeof *lacking);
	p->n_lacking = count;
	p->leader = n->o.raft.id;
	p->until_ms = UINT64_MAX;
}

void progress_measure(struct node *n)
{
	struct progress *p = n->progress;

	if (n->o.client) {
		return;
	}
	if (node_leads(n)) {
		measure_all(n);
	} else {
		p->n_lacking = 0;
		p->n = p->leader == n->o.raft.id ? 0 : p->n;
	}
	memmove(p->commits, p->commits + 1, (SAMPLES - 1) * sizeof *p->commits);
	p->commits[SAMPLES - 1] = raft_commit(n->raft);
	p->measured_ms = n->now_ms;
}

size_t progress_to_wire(const struct node *n, Wire__Progress *ret_list[RAFT_SERVERS_MAX])
{
	const size_t count = n->progress->leader == n->o.raft.id ? n->progress->n : 0;

	for (size_t i = 0; i < count; i++) {
		ret_list[i] = &n->progress->members[i];
	}
	return count;
}

void progress_from_wire(struct node *n, const Wire__Health *w, uint64_t until_ms)
{
	struct progress *p = n->progress;

	if (w->node != node_leader(n)) {
		return;
	}
	p->leader = w->node;
	p->until_ms = until_ms;
	p->n = w->n_behind; /* its limit was checked */
	for (size_t i = 0; i < p->n; i++) {
		p->members[i] = *w->behind[i];
		p->members[i].base =
			(ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&wire__progress__descriptor);
	}
}

void progress_init(struct node *n)
{
	n->progress = xcalloc(1, sizeof *n->progress);
}

void progress_fini(struct node *n)
{
	free(n->progress);
}
