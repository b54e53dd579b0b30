/*
 * last_run.c - what commands, sessions and snapshots do to the last runs of jobs: see last_run.h.
 */
#include "core/state/internal.h"

#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"

static struct last_run *find(const struct queue *q, uint64_t id)
{
	return TABLE_FIND(q->last_runs, id);
}

bool last_run_is_logged(const struct queue *q, uint64_t id)
{
	return find(q, id) != NULL;
}

bool last_run_is_lost(const struct queue *q, uint64_t id)
{
	const struct last_run *r = find(q, id);

	return r != NULL && r->n_sessions == 0;
}

const struct last_run *state_lost_last_runs(const struct state *s)
{
	return s->lost_last_runs;
}

static struct last_run **list_of(struct state *s, const struct last_run *r)
{
	return r->n_sessions > 0 ? &s->last_runs : &s->lost_last_runs;
}

static void insert(struct state *s, const struct last_run *from)
{
	struct last_run *r = xmemdup(from, sizeof *from);
	struct last_run **list = list_of(s, r);

	r->sessions = xmemdup(from->sessions, from->n_sessions * sizeof *from->sessions);
	HASH_ADD(hh, r->queue->last_runs, id, sizeof r->id, r);
	DL_APPEND(*list, r);
}

void last_run_clear(struct state *s, struct queue *q, uint64_t id)
{
	struct last_run *r = find(q, id);

	if (r != NULL) {
		struct last_run **list = list_of(s, r);

		queue_touch(s, q);
		DL_DELETE(*list, r);
		free(r->sessions);
		TABLE_DROP(q->last_runs, r);
	}
}

void last_runs_clear_range(struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id)
{
	struct last_run *r, *next;

	HASH_ITER (hh, q->last_runs, r, next) {
		if (r->id >= first_id && r->id <= last_id) {
			last_run_clear(s, q, r->id);
		}
	}
}

void last_runs_excuse(struct state *s)
{
	struct last_run *r, *next;

	DL_FOREACH_SAFE (s->last_runs, r, next) {
		last_run_clear(s, r->queue, r->id);
	}
}

void last_runs_fini(struct queue *q)
{
	for (struct last_run *r = q->last_runs; r != NULL; r = r->hh.next) {
		free(r->sessions);
	}
	TABLE_FREE(q->last_runs);
}

/* n_sessions: the run does not have the session. */
static size_t place_of(const struct last_run *r, uint64_t session)
{
	size_t i = 0;

	while (i < r->n_sessions && r->sessions[i] != session) {
		i++;
	}
	return i;
}

void last_runs_lose(struct state *s, uint64_t session)
{
	struct last_run *r, *next;

	DL_FOREACH_SAFE (s->last_runs, r, next) {
		if (place_of(r, session) < r->n_sessions) {
			queue_touch(s, r->queue);
			DL_DELETE(s->last_runs, r);
			r->n_sessions = 0;
			DL_APPEND(s->lost_last_runs, r);
		}
	}
}

static void begin(struct state *s, struct queue *q, uint64_t id, uint32_t attempt)
{
	uint64_t session = s->command->session;
	struct last_run *r = find(q, id);
	struct message m;

	if (q->of != NULL || !queue_message(q, id, &m) || m.deliveries + 1 != attempt ||
		queue_leased(q, id) != NULL) {
		return;
	}
	queue_touch(s, q);
	if (r == NULL) {
		insert(s, &(struct last_run){
				  .id = id, .sessions = &session, .n_sessions = 1, .queue = q});
	} else if (r->n_sessions > 0 && place_of(r, session) == r->n_sessions) {
		r->sessions = xrealloc(r->sessions, (r->n_sessions + 1) * sizeof session);
		r->sessions[r->n_sessions++] = session;
	}
}

static void withdraw(struct state *s, struct last_run *r)
{
	const size_t at = place_of(r, s->command->session);

	if (at == r->n_sessions) {
		return;
	}
	if (r->n_sessions == 1) {
		last_run_clear(s, r->queue, r->id);
	} else {
		queue_touch(s, r->queue);
		r->sessions[at] = r->sessions[--r->n_sessions];
	}
}

void last_run_apply(struct state *s, struct queue *q, const Wire__QueueAck *cmd)
{
	struct last_run *returned = find(q, cmd->returned_run);

	if (returned != NULL) {
		withdraw(s, returned);
	}
	if (cmd->last_run != 0 && s->command->format >= WIRE_FORMAT_LAST_RUNS) {
		begin(s, q, cmd->last_run, cmd->last_attempt);
	}
}

void last_runs_put(struct state_snapshot *snap, const struct queue *q, struct wire_buf *out)
{
	for (const struct last_run *r = q->last_runs; r != NULL; r = r->hh.next) {
		Wire__SnapLastRun w = WIRE__SNAP_LAST_RUN__INIT;

		w.queue = q->serial;
		w.id = r->id;
		w.sessions = r->sessions;
		w.n_sessions = r->n_sessions;
		snapshot_put(snap, SNAP_RECORD(LAST_RUN, last_run, &w), out);
	}
}

bool last_run_restore(struct state *s, const Wire__SnapLastRun *w)
{
	struct queue *q = queue_of_serial(s, w->queue);

	if (s->thin || q == NULL || find(q, w->id) != NULL) {
		return false;
	}
	insert(s, &(struct last_run){.id = w->id,
			  .sessions = w->sessions,
			  .n_sessions = w->n_sessions,
			  .queue = q});
	return true;
}
