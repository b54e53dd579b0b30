/*
 * thin.c - writes the records of a client's feed, and applies them: see thin.h.
 */
#include "core/state/internal.h"

#include <errno.h>

#include "core/state/access.h"
#include "core/state/plant.h"
#include "core/state/scratch.h"
#include "core/state/thin.h"

/* --- on a server ---------------------------------------------------------------------------- */

static void put_batch(const Wire__FeedBatch *w, struct wire_buf *out)
{
	size_t len = wire__feed_batch__get_packed_size(w);

	out->len += wire__feed_batch__pack(w, wire_buf_reserve(out, len));
}

static void put_record(const struct state *s, Wire__FeedRecord *record, struct wire_buf *out)
{
	Wire__FeedBatch w = WIRE__FEED_BATCH__INIT;

	record->index = s->index;
	w.records = &record;
	w.n_records = 1;
	put_batch(&w, out);
}

/* Has the command replaced the bytes of its value? Clients know no drafts. */
static bool has_written(const struct state *s, const Wire__ValueWrite *w)
{
	const struct value *v = value_find(s, w->file);

	return v != NULL && v->written == s->index;
}

bool thin_has_command(const struct state *s, const struct applied_command *c)
{
	if (c->refused) {
		return false;
	}
	switch ((int)c->command->op_case) {
	case WIRE__COMMAND__OP_SESSION_OPEN:
	case WIRE__COMMAND__OP_SESSION_END:
	case WIRE__COMMAND__OP_SESSION_OWNS_NOTHING:
	case WIRE__COMMAND__OP_LOCK_ACQUIRE:
	case WIRE__COMMAND__OP_LOCK_CANCEL:
	case WIRE__COMMAND__OP_LOCK_RELEASE:
	case WIRE__COMMAND__OP_LOCK_SET_VALUE:
	case WIRE__COMMAND__OP_LOCK_RETURN:
	case WIRE__COMMAND__OP_LOCK_BLOCKED:
	case WIRE__COMMAND__OP_LOCK_LINK:
	case WIRE__COMMAND__OP_LOCK_SET_ATTR:
	case WIRE__COMMAND__OP_LEASE_RENEW:
	case WIRE__COMMAND__OP_LEASE_END:
		return true;
	case WIRE__COMMAND__OP_LOCK_BREAK: /* an older client would take a notice for the break */
		return !c->command->lock_break->notice || s->n_leases > 0;
	case WIRE__COMMAND__OP_LEASE_EXPIRE:
		return c->command->lease_expire->serial != 0;
	case WIRE__COMMAND__OP_VALUE_CREATE:
	case WIRE__COMMAND__OP_VALUE_REMOVE:
	case WIRE__COMMAND__OP_VALUE_RENAME:
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
	case WIRE__COMMAND__OP_VALUE_LINK:
	case WIRE__COMMAND__OP_VALUE_STAGE:
	case WIRE__COMMAND__OP_VALUE_UNSTAGE:
	case WIRE__COMMAND__OP_VALUE_COMMIT:
		return c->status == ST_OK;
	case WIRE__COMMAND__OP_VALUE_WRITE:
		return has_written(s, c->command->value_write);
	default:
		return false;
	}
}

static bool has_lock_message(const Wire__Command *c)
{
	return c->op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE && c->lock_acquire->task != NULL &&
	       c->lock_acquire->task->message[0] != '\0';
}

bool thin_needs_right(const Wire__Command *c)
{
	return c->op_case == WIRE__COMMAND__OP_LOCK_SET_VALUE || has_lock_message(c);
}

union thin_of_commit {
	Wire__ValueStage stage;
	Wire__ValueCommit commit;
};

/* Take the bytes and the conditions out of a command of a commit. A client of an older release that
 * gets one starts anew from a snapshot, and would end for a newer format. */
static void thin_out_commit(Wire__Command *command, union thin_of_commit *ret_op)
{
	if (command->op_case == WIRE__COMMAND__OP_VALUE_STAGE) {
		ret_op->stage = *command->value_stage;
		ret_op->stage.quota = 0; /* the server has found room */
		if (!ret_op->stage.symlink) {
			ret_op->stage.stored += (uint32_t)ret_op->stage.data.len;
			ret_op->stage.data.len = 0;
		}
		command->value_stage = &ret_op->stage;
	} else if (command->op_case == WIRE__COMMAND__OP_VALUE_COMMIT) {
		ret_op->commit = *command->value_commit;
		ret_op->commit.lease = ret_op->commit.lock.len = ret_op->commit.n_checks = 0;
		command->value_commit = &ret_op->commit;
	} else if (command->op_case != WIRE__COMMAND__OP_VALUE_UNSTAGE) {
		return;
	}
	command->stored = 0;
	command->format = WIRE_FORMAT_CLIENTS;
}

void thin_put_command(const struct state *s, const struct applied_command *c, struct wire_buf *out)
{
	Wire__FeedRecord record = WIRE__FEED_RECORD__INIT;
	Wire__Command command = *c->command;
	Wire__ValueRemove removal;
	Wire__ValueWrite write;
	Wire__LeaseRef lease;
	union thin_of_commit of_commit;

	thin_out_commit(&command, &of_commit);
	if (command.op_case == WIRE__COMMAND__OP_LOCK_ACQUIRE && command.lease != NULL) {
		const struct cluster_lease *l = cluster_lease_of(s, &command);

		/* Only a server knows whether the command has shortened the lease. */
		lease = *command.lease;
		lease.max_ttl_ms = l != NULL ? l->ttl_ms : lease.max_ttl_ms;
		command.lease = &lease;
	}
	if (command.lease != NULL) { /* format 10 changes only what servers decide */
		command.format = MIN(command.format, WIRE_FORMAT_LEASES);
	}
	if (command.op_case == WIRE__COMMAND__OP_VALUE_REMOVE) {
		removal = *command.value_remove;
		removal.expired = false; /* the server has checked that: see thin_format() */
		command.value_remove = &removal;
	}
	if (command.op_case == WIRE__COMMAND__OP_VALUE_WRITE) {
		write = *command.value_write;
		write.begin = true;
		write.upon = 0;
		write.n_bytes = 0;
		command.value_write = &write;
		command.stored = 0;
		command.format = MIN(command.format, WIRE_FORMAT_CLIENTS); /* they skip the maker */
	}
	if (has_lock_message(&command) && command.lease == NULL) {
		command.format = MIN(command.format, WIRE_FORMAT_CLIENTS); /* they may skip it */
	}
	if (command.limited_by != 0 || command.bearer != NULL) {
		if (command.lease == NULL) { /* older clients must go on */
			command.format = MIN(command.format, WIRE_FORMAT_CLIENTS);
		}
		command.limited_by = 0;
		command.bearer = NULL;
	}
	command.author = NULL; /* only servers know tokens */
	command.client_token = NULL;
	record.last_seq = c->last_seq;
	record.record_case = WIRE__FEED_RECORD__RECORD_COMMAND;
	record.command = &command;
	put_record(s, &record, out);
}

void thin_put_limited(const struct state *s, const struct rights *r, const void *record, size_t len,
	struct wire_buf *out)
{
	Wire__FeedBatch *w = wire__feed_batch__unpack(NULL, len, record);
	const Wire__Command *c;
	ProtobufCBinaryData name;
	struct access lacks;

	ASSERT(w != NULL);
	c = w->records[0]->command;
	name = has_lock_message(c) ? c->lock_acquire->name : c->lock_set_value->name;
	if (access_lock(s, r, VERB_READ, (struct core_name){name.data, name.len}, &lacks)) {
		/* The record stays as it is. */
	} else if (has_lock_message(c)) {
		c->lock_acquire->task->message[0] = '\0';
	} else {
		c->lock_set_value->value.len = 0;
	}
	put_batch(w, out);
	wire__feed_batch__free_unpacked(w, NULL);
}

void thin_put_result(const struct state *s, const struct applied_command *c, struct wire_buf *out)
{
	Wire__FeedRecord record = WIRE__FEED_RECORD__INIT;
	Wire__FeedResult result = WIRE__FEED_RESULT__INIT;

	result.session = c->command->session;
	result.seq = c->command->seq;
	result.status = c->status;
	result.token = c->token;
	record.record_case = WIRE__FEED_RECORD__RECORD_RESULT;
	record.result = &result;
	put_record(s, &record, out);
}

/* Did the consumer report the failure, and not the queue's owner? Then no other node has the
 * message in flight. */
static bool is_nack(const Wire__Command *cmd)
{
	return cmd->op_case == WIRE__COMMAND__OP_QUEUE_FAIL && cmd->queue_fail->epoch == 0;
}

bool thin_has_event(const struct state *s, const struct queue_event *e, uint64_t *ret_node)
{
	*ret_node = 0;
	if (e->kind == QUEUE_FAILED && !e->dead && is_nack(s->command)) {
		*ret_node = session_find(s, s->command->session)->node;
		return false;
	}
	if (e->kind == QUEUE_LEFT) { /* a user has removed it, perhaps while a client has it */
		return s->command->op_case == WIRE__COMMAND__OP_QUEUE_MOVE &&
		       e->queue->of == NULL && !queue_is_dead_letters(e->queue);
	}
	return e->kind == QUEUE_FAILED || e->kind == QUEUE_CREATED || e->kind == QUEUE_CHANGED ||
	       e->kind == QUEUE_REMOVED;
}

void thin_put_event(const struct state *s, const struct queue_event *e, struct wire_buf *out)
{
	Wire__FeedRecord record = WIRE__FEED_RECORD__INIT;
	Wire__FeedQueueEvent event = WIRE__FEED_QUEUE_EVENT__INIT;
	struct queue_wire queue;

	queue_to_wire(s, e->queue, true, &queue);
	event.kind = e->kind;
	event.queue = &queue.queue;
	event.id = e->id;
	event.public_id = e->public_id;
	event.attempt = e->attempt;
	event.dead = e->dead;
	event.unix_ms = s->unix_ms;
	record.record_case = WIRE__FEED_RECORD__RECORD_QUEUE_EVENT;
	record.queue_event = &event;
	put_record(s, &record, out);
}

void thin_put_end(const struct state *s, const struct thin_totals *totals, struct wire_buf *out)
{
	Wire__FeedBatch w = WIRE__FEED_BATCH__INIT;

	w.index = s->index;
	w.format = thin_format(s);
	w.message_bytes = s->store_bytes;
	w.finished_bytes = state_store_bytes(s) - state_pinned_bytes(s);
	w.pushed = totals->pushed;
	w.done = totals->done;
	put_batch(&w, out);
}

/* --- on a client ---------------------------------------------------------------------------- */

/* Of indexes and sequence numbers: tokens and ids are made of them by a shift. */
#define NUMBER_MAX (UINT64_MAX >> LOCK_TOKEN_SHIFT >> 1)

/* The session's commands that clients do not get have numbers, too. */
static void skip_to(struct session *of, uint64_t last_seq)
{
	if (of != NULL && !STATE_PLANTED(PLANT_STATE_FEED_GAPS)) {
		of->last_seq = MAX(of->last_seq, last_seq);
	}
}

static int apply_command(struct state *s, const Wire__FeedRecord *w)
{
	Wire__Command *cmd = w->command;
	const struct member *m;
	int rc = w->index > s->index && cmd->seq <= NUMBER_MAX ? command_check(cmd) : -EBADMSG;

	if (rc < 0) {
		return rc;
	}
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_SESSION_OPEN:
		m = member_find(s, cmd->session_open->node);
		skip_to(m != NULL ? m->session : NULL, w->last_seq);
		break;
	case WIRE__COMMAND__OP_VALUE_CREATE:
		cmd->value_create->quota = 0; /* the server has found room */
		break;
	case WIRE__COMMAND__OP_VALUE_LINK:
		cmd->value_link->quota = 0;
		break;
	case WIRE__COMMAND__OP_VALUE_WRITE:
		if (!cmd->value_write->begin || !cmd->value_write->end ||
			cmd->value_write->upon != 0) {
			return -EBADMSG;
		}
		break;
	default:
		if (!thin_has_command(s, &(struct applied_command){.command = cmd})) {
			return -EBADMSG;
		}
	}
	if (cmd->seq != 0) {
		skip_to(session_find(s, cmd->session), cmd->seq - 1);
	}
	command_apply(s, w->index, cmd);
	return 0;
}

static int apply_result(struct state *s, const Wire__FeedResult *w)
{
	struct session *of = session_find(s, w->session);

	if (of == NULL || w->seq <= of->last_seq || w->seq > NUMBER_MAX || w->status >= ST_MAX_) {
		return -EBADMSG;
	}
	of->last_seq = w->seq;
	NOTIFY(s->hooks, result, of->incarnation, w->seq, (enum status)w->status, w->token);
	return 0;
}

static int add_queue(struct state *s, const Wire__SnapQueue *w)
{
	struct queue *q;
	int rc;

	if (w->serial != s->queues_created + 1) {
		return -EBADMSG;
	}
	s->queues_created++;
	rc = queue_restore(s, w);
	q = queue_of_serial(s, w->serial);
	if (rc == 0 && queue_name_is_delayed(q->name, q->name_len) && !queue_link_delayed(s, q)) {
		queue_remove(s, q);
		return -EBADMSG;
	}
	return rc;
}

static int change_queue(struct state *s, struct queue *q, const Wire__SnapQueue *w)
{
	const struct queue *named = state_queue(s, w->name.data, w->name.len);
	bool valid = (q->of != NULL ? queue_name_is_delayed : queue_name_is_valid)(
		w->name.data, w->name.len);

	if (!valid || (named != NULL && named != q)) {
		return -EBADMSG;
	}
	if (named == NULL) {
		queue_set_name(s, q, w->name.data, w->name.len);
	}
	queue_from_wire(s, q, w);
	return 0;
}

static int apply_event(struct state *s, const Wire__FeedQueueEvent *w)
{
	struct queue *q = w->queue != NULL ? queue_of_serial(s, w->queue->serial) : NULL;
	struct queue_event e = {.kind = (enum queue_event_kind)w->kind,
		.id = w->id,
		.public_id = w->public_id,
		.attempt = w->attempt,
		.dead = w->dead};
	int rc = -EBADMSG;

	s->unix_ms = w->unix_ms;
	if (w->kind == QUEUE_CREATED && w->queue != NULL) {
		rc = add_queue(s, w->queue);
		q = queue_of_serial(s, w->queue->serial);
	} else if (q != NULL &&
		   (w->kind == QUEUE_CHANGED || w->kind == QUEUE_FAILED || w->kind == QUEUE_LEFT ||
			   (w->kind == QUEUE_REMOVED && q->delayed == NULL))) {
		rc = change_queue(s, q, w->queue);
	}
	if (rc < 0) {
		return rc;
	}
	e.queue = q;
	NOTIFY(s->hooks, queue, &e);
	if (e.kind == QUEUE_REMOVED) {
		queue_remove(s, q);
	}
	return 0;
}

static int apply_record(struct state *s, const Wire__FeedRecord *w)
{
	if (w->index > NUMBER_MAX || w->last_seq > NUMBER_MAX) {
		return -EBADMSG;
	}
	if (w->record_case == WIRE__FEED_RECORD__RECORD_COMMAND) {
		return apply_command(s, w);
	}
	if (w->index < s->index) {
		return -EBADMSG;
	}
	s->index = w->index;
	if (w->record_case == WIRE__FEED_RECORD__RECORD_RESULT) {
		return apply_result(s, w->result);
	}
	return w->record_case == WIRE__FEED_RECORD__RECORD_QUEUE_EVENT
		       ? apply_event(s, w->queue_event)
		       : -EBADMSG;
}

static int apply_batch(struct state *s, const Wire__FeedBatch *w, struct thin_totals *ret_totals)
{
	int rc = w->format > WIRE_FORMAT_NEWEST ? -EPROTO : 0;

	for (size_t i = 0; i < w->n_records && rc == 0; i++) {
		rc = apply_record(s, w->records[i]);
	}
	if (rc < 0 || w->index < s->index) {
		return rc < 0 ? rc : -EBADMSG;
	}
	s->index = w->index;
	s->format = MAX(s->format, w->format);
	s->store_bytes = w->message_bytes;
	s->finished_bytes = w->finished_bytes;
	*ret_totals = (struct thin_totals){w->pushed, w->done};
	return 0;
}

int thin_apply(struct state *s, const void *batch, size_t len, struct thin_totals *ret_totals)
{
	struct scratch scratch;
	const Wire__FeedBatch *w;
	int rc;

	ASSERT(s->thin);
	scratch_init(&scratch);
	w = wire__feed_batch__unpack(&scratch.allocator, len, batch);
	rc = w != NULL ? apply_batch(s, w, ret_totals) : -EBADMSG;
	scratch_fini(&scratch);
	return rc;
}
