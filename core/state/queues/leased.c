/*
 * leased.c - what commands and snapshots do to messages in flight under a lease: see leased.h.
 */
#include "core/state/internal.h"

#include <stdio.h>

#include "include/coordfs/share.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"

Wire__QueueWorker *worker_pack(const struct core_worker *worker, Wire__QueueWorker *w)
{
	wire__queue_worker__init(w);
	w->pid = worker->pid;
	w->machine = worker->machine;
	w->name = (char *)(uintptr_t)worker->name; /* only read */
	w->host = (char *)(uintptr_t)worker->host;
	w->pod = (char *)(uintptr_t)worker->pod;
	return w;
}

void worker_unpack(const Wire__QueueWorker *w, struct core_worker *ret_worker)
{
	if (w == NULL) {
		return;
	}
	ret_worker->pid = w->pid;
	ret_worker->machine = w->machine;
	(void)snprintf(ret_worker->name, sizeof ret_worker->name, "%s", w->name);
	(void)snprintf(ret_worker->host, sizeof ret_worker->host, "%s", w->host);
	(void)snprintf(ret_worker->pod, sizeof ret_worker->pod, "%s", w->pod);
}

struct core_wanted wanted_unpack(const uint64_t *queues, size_t n)
{
	struct core_wanted wanted = {.n = MIN(n, CHOICE_QUEUES_MAX)};

	for (size_t i = 0; i < wanted.n; i++) {
		wanted.queues[i] = queues[i];
	}
	return wanted;
}

/* --- the tables ----------------------------------------------------------------------------- */

const struct leased_message *queue_leased(const struct queue *q, uint64_t id)
{
	return q != NULL ? TABLE_FIND(q->leased, id) : NULL;
}

const struct leased_message *state_leased(const struct state *s, uint64_t public_id)
{
	return TABLE_FIND_BYTES(hh_public, s->leased, &public_id, sizeof public_id);
}

const struct leased_message *state_all_leased(const struct state *s)
{
	return s->leased;
}

static void insert(struct state *s, uint64_t account, const struct leased_message *from)
{
	struct leased_message *m = xmemdup(from, sizeof *from);

	m->account = TABLE_GET(s->leased_accounts, account, account);
	m->account->n++;
	HASH_ADD(hh, m->queue->leased, id, sizeof m->id, m);
	HASH_ADD(hh_public, s->leased, public_id, sizeof m->public_id, m);
}

static void drop(struct state *s, struct leased_message *m)
{
	struct queue *q = m->queue;

	queue_touch(s, q);
	if (--m->account->n == 0) {
		TABLE_DROP(s->leased_accounts, m->account);
	}
	HASH_DELETE(hh_public, s->leased, m);
	TABLE_DROP(q->leased, m);
}

void leased_clear(struct state *s, struct queue *q, uint64_t id)
{
	struct leased_message *m = TABLE_FIND(q->leased, id);

	if (m != NULL) {
		drop(s, m);
	}
}

void leased_clear_range(struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id)
{
	struct leased_message *m, *next;

	HASH_ITER (hh, q->leased, m, next) {
		if (m->id >= first_id && m->id <= last_id) {
			drop(s, m);
		}
	}
}

void leased_clear_missing(struct state *s)
{
	struct leased_message *m, *next;
	struct message unused;

	HASH_ITER (hh_public, s->leased, m, next) {
		if (queue_is_readable(m->queue, m->id) &&
			!queue_message(m->queue, m->id, &unused)) {
			drop(s, m);
		}
		backlog_trim(s->backlog);
	}
}

/* --- commands ------------------------------------------------------------------------------- */

bool leased_all_by(const struct queue *q, const Wire__LeasedBy *by, const uint64_t *ids, size_t n)
{
	for (size_t i = 0; by != NULL && i < n; i++) {
		const struct leased_message *m = queue_leased(q, ids[i]);

		if (m == NULL || m->lease != by->lease || m->index > by->index) {
			return false;
		}
	}
	return true;
}

void leased_return(struct state *s, struct queue *q, const uint64_t *ids, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (queue_leased(q, ids[i]) != NULL) {
			leased_clear(s, q, ids[i]);
			queue_tell(s,
				&(struct queue_event){.kind = QUEUE_DUE, .queue = q, .id = ids[i]});
		}
	}
}

void leased_excuse(struct state *s, uint64_t lease)
{
	for (struct leased_message *m = s->leased; m != NULL; m = m->hh_public.next) {
		if (m->lease == lease) {
			queue_touch(s, m->queue);
			m->confirm_ms = 1;
		}
	}
}

/* The deliveries may have failed since the pops got their messages. */
static bool are_free(const struct state *s, const struct queue *q, const Wire__QueueLease *cmd)
{
	struct message m;

	for (size_t i = 0; i < cmd->n_ids; i++) {
		if (!queue_message(q, cmd->ids[i], &m) || m.deliveries + 1 != cmd->attempts[i] ||
			queue_retry(q, m.id) != NULL ||
			state_leased(s, queue_public_id(q, m.id)) != NULL) {
			return false;
		}
	}
	return true;
}

/* Any room is enough for a batch. */
static bool has_room(const struct state *s, uint64_t account)
{
	const struct leased_account *a = TABLE_FIND(s->leased_accounts, account);

	return share_room(share_use(
		       a != NULL ? a->n : 0, HASH_CNT(hh_public, s->leased), LEASED_MAX)) > 0;
}

static enum status take(struct state *s, struct queue *q, const Wire__QueueLease *cmd)
{
	const struct cluster_lease *lease = state_lease(s, cmd->by->lease);
	struct leased_message m = {.queue = q,
		.lease = cmd->by->lease,
		.index = s->index,
		.since_ms = steady_ms(s),
		.confirm_ms =
			cmd->confirm_within_ms != 0 ? steady_ms(s) + cmd->confirm_within_ms : 0,
		.node = state_session(s, s->command->session)->node,
		.wanted = wanted_unpack(cmd->wanted, cmd->n_wanted),
		.name_hash = cmd->name_hash};
	uint64_t account;

	if (lease == NULL || cmd->n_attempts != cmd->n_ids || !are_free(s, q, cmd)) {
		return ST_DENIED;
	}
	account = XXH3_64bits(lease->owner, strlen(lease->owner));
	if (!has_room(s, account)) {
		return ST_NO_SPACE;
	}
	worker_unpack(cmd->worker, &m.worker);
	queue_touch(s, q);
	for (size_t i = 0; i < cmd->n_ids; i++) {
		m.id = cmd->ids[i];
		m.public_id = queue_public_id(q, m.id);
		m.attempt = cmd->attempts[i];
		if (queue_leased(q, m.id) == NULL) { /* else the list has it twice */
			insert(s, account, &m);
			last_run_clear(s, q, m.id);
			queue_tell(s, &(struct queue_event){
					      .kind = QUEUE_LEASED, .queue = q, .id = m.id});
		}
	}
	return ST_OK;
}

static enum status confirm(struct state *s, struct queue *q, const Wire__QueueLease *cmd)
{
	if (state_lease(s, cmd->by->lease) == NULL) {
		return ST_DENIED;
	}
	queue_touch(s, q);
	for (size_t i = 0; i < cmd->n_ids; i++) {
		TABLE_FIND(q->leased, cmd->ids[i])->confirm_ms = 0;
	}
	return ST_OK;
}

static bool is_any_confirmed(const struct queue *q, const Wire__QueueLease *cmd)
{
	size_t i = 0;

	while (i < cmd->n_ids && queue_leased(q, cmd->ids[i])->confirm_ms != 0) {
		i++;
	}
	return i < cmd->n_ids;
}

enum status leased_apply(struct state *s, const Wire__QueueLease *cmd, uint64_t *ret_index)
{
	struct queue *q = queue_of_serial(s, cmd->queue);

	if (q == NULL || q->of != NULL || cmd->by == NULL || cmd->n_ids > CORE_MOVE_MAX) {
		return ST_DENIED;
	}
	if (cmd->what == WIRE__QUEUE_LEASE__WHAT__TAKE) {
		*ret_index = s->index;
		return take(s, q, cmd);
	}
	if (!leased_all_by(q, cmd->by, cmd->ids, cmd->n_ids)) {
		return ST_DENIED;
	}
	if (cmd->what == WIRE__QUEUE_LEASE__WHAT__CONFIRM) {
		return confirm(s, q, cmd);
	}
	if (cmd->what == WIRE__QUEUE_LEASE__WHAT__RETURN_UNCONFIRMED && is_any_confirmed(q, cmd)) {
		return ST_DENIED;
	}
	leased_return(s, q, cmd->ids, cmd->n_ids);
	return ST_OK;
}

/* --- snapshots ------------------------------------------------------------------------------ */

void leased_put(struct state_snapshot *snap, const struct queue *q, struct wire_buf *out)
{
	for (const struct leased_message *m = q->leased; m != NULL; m = m->hh.next) {
		Wire__SnapLeasedMessage w = WIRE__SNAP_LEASED_MESSAGE__INIT;
		Wire__QueueWorker worker;

		w.queue = q->serial;
		w.id = m->id;
		w.public_id = m->public_id;
		w.attempt = m->attempt;
		w.lease = m->lease;
		w.account = m->account->account;
		w.index = m->index;
		w.since_ms = m->since_ms;
		w.confirm_ms = m->confirm_ms;
		w.worker = worker_pack(&m->worker, &worker);
		w.worker->node = m->node;
		w.name_hash = m->name_hash;
		w.wanted = (uint64_t *)(uintptr_t)m->wanted.queues; /* only read */
		w.n_wanted = m->wanted.n;
		snapshot_put(snap, SNAP_RECORD(LEASED_MESSAGE, leased_message, &w), out);
	}
}

bool leased_restore(struct state *s, const Wire__SnapLeasedMessage *w)
{
	struct leased_message m = {.id = w->id,
		.public_id = w->public_id,
		.queue = queue_of_serial(s, w->queue),
		.attempt = w->attempt,
		.lease = w->lease,
		.index = w->index,
		.since_ms = w->since_ms,
		.confirm_ms = w->confirm_ms,
		.wanted = wanted_unpack(w->wanted, w->n_wanted),
		.name_hash = w->name_hash};

	if (s->thin || m.queue == NULL || w->worker == NULL || m.attempt == 0 ||
		m.index > s->index || queue_leased(m.queue, m.id) != NULL ||
		state_leased(s, m.public_id) != NULL) {
		return false;
	}
	m.node = w->worker->node;
	worker_unpack(w->worker, &m.worker);
	insert(s, w->account, &m);
	return true;
}
