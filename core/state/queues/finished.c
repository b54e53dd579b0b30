/*
 * finished.c - stores, finds and drops the finished jobs of queues: see finished.h.
 */
#include "core/state/internal.h"

#include "core/state/access.h"
#include "core/state/queues/finished.h"
#include "core/state/scratch.h"

/* Jobs are dropped so much later, so that one command drops many. Arbitrary. */
#define GATHER_MS 1000u
/* A queue loses at least this part of its jobs, so that few acks walk all queues. Arbitrary. */
#define SHED_PARTS 64u

/* --- one job -------------------------------------------------------------------------------- */

static ProtobufCBinaryData copy_text(uint8_t **at, ProtobufCBinaryData text)
{
	const ProtobufCBinaryData copy = {.data = *at, .len = text.len};

	*at = text.len > 0 ? mempcpy(*at, text.data, text.len) : *at;
	return copy;
}

static size_t texts_len(const Wire__EndedJob *w)
{
	return w->host.len + w->message.len + w->text.len;
}

struct finished_job *finished_job_new(const Wire__EndedJob *from)
{
	struct finished_job *j = xmalloc(sizeof *j + texts_len(from));
	uint8_t *at = j->texts;

	j->wire = *from;
	j->wire.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&wire__ended_job__descriptor);
	j->wire.host = copy_text(&at, from->host);
	j->wire.message = copy_text(&at, from->message);
	j->wire.text = copy_text(&at, from->text);
	return j;
}

uint64_t finished_job_bytes(const Wire__EndedJob *w)
{
	return FINISHED_OVERHEAD + texts_len(w);
}

bool finished_job_is_valid(const Wire__EndedJob *w)
{
	return w->fate == CORE_FATE_DONE && w->result <= CORE_RESULT_NO_ROOM &&
	       w->host.len <= STATE_HOST_MAX && w->message.len <= CORE_EXCERPT_MAX &&
	       w->text.len <= CORE_MESSAGE_MAX;
}

/* --- the table ------------------------------------------------------------------------------ */

const struct finished_job *queue_finished_job(const struct queue *q, uint64_t public_id)
{
	return TABLE_FIND(q->finished.jobs, public_id);
}

static struct finished_job *last_of(const struct finished_job *jobs)
{
	return jobs != NULL ? ELMT_FROM_HH(jobs->hh.tbl, jobs->hh.tbl->tail) : NULL;
}

const struct finished_job *queue_last_finished(const struct queue *q)
{
	return last_of(q->finished.jobs);
}

static uint64_t end_ms(const struct queue *q, const struct finished_job *j)
{
	return j->wire.done_ms + MIN(q->attr.keep_results_ms, LONGEST_MS);
}

void finished_plan(struct state *s, struct queue *q)
{
	struct finished_jobs *f = &q->finished;

	if (f->jobs != NULL) {
		heap_set(&s->finished_due, &f->due, end_ms(q, f->jobs) + GATHER_MS);
	} else {
		heap_remove(&s->finished_due, &f->due);
	}
}

static void insert(struct state *s, struct queue *q, const Wire__EndedJob *w)
{
	struct finished_job *j = finished_job_new(w);

	HASH_ADD(hh, q->finished.jobs, wire.id, sizeof w->id, j);
	q->finished.bytes += finished_job_bytes(w);
	s->finished_bytes += finished_job_bytes(w);
	queue_charge(s, q, (int64_t)finished_job_bytes(w));
	if (j == q->finished.jobs) {
		finished_plan(s, q);
	}
}

/* --- commands ------------------------------------------------------------------------------- */

/* The limit of the store for this job. */
static uint64_t limit_of(const struct state *s, const Wire__EndedJob *w)
{
	const Wire__QueueAck *cmd = s->command->queue_ack;

	if (cmd->quota == 0) {
		return UINT64_MAX;
	}
	return w->text.len > 0 ? cmd->quota_of_results : cmd->quota;
}

/* The sender names the limit, so one with limited rights displaces only jobs of the same queue. */
static uint64_t displaceable_bytes(const struct state *s, const struct queue *q)
{
	if (s->command->format < WIRE_FORMAT_SHED) {
		return 0;
	}
	return s->command->limited_by != 0 ? q->finished.bytes : s->finished_bytes;
}

static struct queue *next_to_shed(const struct state *s, struct queue *own)
{
	struct queue *largest = own;

	if (s->command->limited_by != 0 || own->finished.bytes > s->finished_bytes / 2) {
		return own;
	}
	for (struct queue *q = s->queues; q != NULL; q = q->next) {
		if (q->finished.bytes > largest->finished.bytes) {
			largest = q;
		}
	}
	return largest;
}

/* Drop older jobs for one that fits(). If the store is above the limit already, drop only the job's
 * own size: the sender may have a lower quota than the leader, which decides about the rest. */
static void make_room(struct state *s, struct queue *q, const Wire__EndedJob *w)
{
	const uint64_t used = state_store_bytes(s), limit = limit_of(s, w);
	const uint64_t most = MAX(used, limit) - finished_job_bytes(w);

	while (state_store_bytes(s) > most) {
		struct queue *from = next_to_shed(s, q);
		const uint64_t least = used > limit ? 0 : from->finished.bytes / SHED_PARTS;

		ASSERT(from->finished.jobs != NULL);
		finished_shed(s, from, MAX(state_store_bytes(s) - most, least));
	}
}

/* Do the quotas of the store and of the sender's token have room? */
static bool fits(const struct state *s, const struct queue *q, const Wire__EndedJob *w)
{
	const uint64_t bytes = finished_job_bytes(w);
	struct payer p;

	if (state_store_bytes(s) - displaceable_bytes(s, q) + bytes > limit_of(s, w)) {
		return false;
	}
	return !state_payer(s, s->command, &p) || p.rights->quota == 0 ||
	       access_used_by_worker(s, p.rights, s->command->format) + bytes <= p.rights->quota;
}

void finished_add(struct state *s, struct queue *q, const Wire__EndedJob *w, uint64_t public_id)
{
	Wire__EndedJob job = *w;

	if (q->attr.keep_results_ms == 0 || !finished_job_is_valid(w) ||
		queue_finished_job(q, public_id) != NULL) {
		return;
	}
	job.id = public_id;
	job.done_ms = steady_ms(s);
	if (job.text.len > 0 && !fits(s, q, &job)) {
		job.result = CORE_RESULT_NO_ROOM;
		job.text.len = 0;
	}
	if (fits(s, q, &job)) {
		make_room(s, q, &job);
		queue_touch(s, q);
		insert(s, q, &job);
	}
}

static void drop_first(struct state *s, struct queue *q)
{
	struct finished_jobs *f = &q->finished;
	const Wire__EndedJob *w = &f->jobs->wire;

	queue_touch(s, q);
	if (s->snap != NULL && f->n_unsaved > 0 && f->unsaved == f->jobs) {
		(void)finished_save_next(s->snap, q, &s->snap->forced); /* there is one */
	}
	if (end_ms(q, f->jobs) < steady_ms(s)) {
		f->expired_id = MAX(f->expired_id, w->id);
	} else {
		f->shed_id = MAX(f->shed_id, w->id);
		f->shed_done_ms = w->done_ms;
	}
	f->bytes -= finished_job_bytes(w);
	s->finished_bytes -= finished_job_bytes(w);
	queue_charge(s, q, -(int64_t)finished_job_bytes(w));
	TABLE_DROP(f->jobs, f->jobs);
}

void finished_expire(struct state *s, struct queue *q)
{
	const struct finished_jobs *f = &q->finished;

	for (size_t i = 0;
		i < FINISHED_DROP_MAX && f->jobs != NULL && end_ms(q, f->jobs) < steady_ms(s);
		i++) {
		drop_first(s, q);
	}
	finished_plan(s, q);
}

void finished_shed(struct state *s, struct queue *q, uint64_t bytes)
{
	const uint64_t kept = q->finished.bytes - MIN(bytes, q->finished.bytes);

	for (size_t i = 0;
		i < FINISHED_DROP_MAX && q->finished.jobs != NULL && q->finished.bytes > kept;
		i++) {
		drop_first(s, q);
	}
	finished_plan(s, q);
}

/* --- for the node --------------------------------------------------------------------------- */

size_t state_finished_due(struct state *s, uint64_t now_ms, uint64_t *ret_queues, size_t most)
{
	size_t n = 0;

	for (; n < most && s->finished_due != NULL && s->finished_due->key <= now_ms; n++) {
		ret_queues[n] = CONTAINER_OF(s->finished_due, struct queue, finished.due)->serial;
		heap_remove(&s->finished_due, s->finished_due);
	}
	for (size_t i = 0; i < n; i++) {
		finished_plan(s, queue_of_serial(s, ret_queues[i]));
	}
	return n;
}

void finished_discard(struct state *s, struct queue *q)
{
	struct finished_job *first = q->finished.jobs;

	if (first != NULL) {
		last_of(first)->hh.next = s->discarded;
		s->discarded = first;
		HASH_CLEAR(hh, q->finished.jobs); /* leaves the jobs linked */
	}
}

bool state_free_discarded(struct state *s, size_t most)
{
	for (; s->discarded != NULL && most > 0; most--) {
		struct finished_job *j = s->discarded;

		s->discarded = j->hh.next;
		free(j);
	}
	return s->discarded == NULL;
}

ProtobufCBinaryData command_without_finished(const ProtobufCBinaryData *command)
{
	ProtobufCBinaryData copy = {0};
	struct scratch scratch;
	Wire__Command *cmd;

	scratch_init(&scratch);
	cmd = wire__command__unpack(&scratch.allocator, command->len, command->data);
	if (cmd != NULL && cmd->op_case == WIRE__COMMAND__OP_QUEUE_ACK &&
		cmd->queue_ack->n_finished > 0) {
		cmd->queue_ack->n_finished = 0;
		copy.data = xmalloc(wire__command__get_packed_size(cmd));
		copy.len = wire__command__pack(cmd, copy.data);
	}
	scratch_fini(&scratch);
	return copy;
}

/* --- snapshots ------------------------------------------------------------------------------ */

/* Jobs never change, and leave in their order. So they are written in that order, too: by the
 * cursor, or just before they are dropped. */
void finished_begin_saving(struct queue *q)
{
	q->finished.unsaved = q->finished.jobs;
	q->finished.n_unsaved = HASH_COUNT(q->finished.jobs);
}

bool finished_save_next(struct state_snapshot *snap, struct queue *q, struct wire_buf *out)
{
	Wire__SnapFinishedJob w = WIRE__SNAP_FINISHED_JOB__INIT;
	struct finished_jobs *f = &q->finished;

	if (f->n_unsaved == 0) {
		return false;
	}
	w.queue = q->serial;
	w.job = &f->unsaved->wire;
	snapshot_put(snap, SNAP_RECORD(FINISHED_JOB, finished_job, &w), out);
	f->unsaved = f->unsaved->hh.next;
	f->n_unsaved--;
	return true;
}

bool finished_restore(struct state *s, const Wire__SnapFinishedJob *w)
{
	struct queue *q = queue_of_serial(s, w->queue);

	if (s->thin || q == NULL || w->job == NULL || !finished_job_is_valid(w->job) ||
		w->job->id >> QUEUE_ID_SHIFT > s->index ||
		queue_finished_job(q, w->job->id) != NULL) {
		return false;
	}
	insert(s, q, w->job);
	return true;
}
