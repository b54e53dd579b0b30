/*
 * command_needs.c - reads the messages that a command needs, before the command changes anything.
 *
 * A command must have the same effect on all nodes, so it cannot be applied in part, or without the
 * messages of a damaged chunk. What is read here stays in memory until the command is done.
 */
#include "core/state/internal.h"

#include "core/state/plant.h"
#include "core/state/scratch.h"

/* All damaged chunks are found at once, so that they are repaired together. */
static bool has_ids(const struct queue *q, const uint64_t *ids, size_t n)
{
	bool all = true;

	for (size_t i = 0; q != NULL && i < n; i++) {
		all = queue_is_readable(q, ids[i]) && all;
	}
	return all;
}

static bool has_public_ids(const struct queue *q, const uint64_t *ids, size_t n)
{
	bool all = true;

	for (size_t i = 0; q != NULL && i < n; i++) {
		all = queue_is_readable(q, queue_id_of(q, ids[i])) && all;
	}
	return all;
}

static bool has_chunk(struct message_chunk *c)
{
	return chunk_is_assumed(c) || chunk_need(c);
}

/* The first dead letters, as far as one command may requeue them. */
static bool has_first(const struct queue *dead, uint64_t up_to)
{
	const struct messages *m = &dead->messages;
	uint64_t count = 0, bytes = 0;

	for (size_t i = 0; i < m->n && count < CORE_MOVE_MAX && bytes < REQUEUE_BYTES_MAX &&
			   chunk_first_id(chunk_at(m, i)) <= up_to;
		i++) {
		if (!has_chunk(chunk_at(m, i))) {
			return false;
		}
		count += chunk_at(m, i)->n;
		bytes += chunk_at(m, i)->live;
	}
	return true;
}

/* Chunks that are skipped as a whole are not read. */
static bool has_edges(const struct queue *q, uint64_t first_id, uint64_t last_id)
{
	const struct messages *m = &q->messages;

	for (size_t i = messages_chunk_from(m, first_id);
		i < m->n && chunk_first_id(chunk_at(m, i)) <= last_id; i++) {
		if (!chunk_is_within(chunk_at(m, i), first_id, last_id) &&
			!has_chunk(chunk_at(m, i))) {
			return false;
		}
	}
	return true;
}

static bool has_moved(const struct state *s, const Wire__QueueMove *w)
{
	const struct queue *q = queue_of_serial(s, w->queue);
	const struct queue *dead = q != NULL ? queue_dead_letters(s, q) : NULL;

	if (q == NULL) {
		return true;
	}
	if (w->skip) {
		return has_edges(q, w->skip_from, w->up_to);
	}
	if (w->requeue && w->n_ids == 0) {
		return dead == NULL || has_first(dead, w->up_to);
	}
	return has_public_ids(q, w->ids, w->n_ids) &&
	       has_public_ids(q->delayed, w->ids, w->n_ids) &&
	       has_public_ids(dead, w->ids, w->n_ids);
}

static bool has_needs(const struct state *s, const Wire__Command *cmd)
{
	const struct queue *q;

	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_QUEUE_ACK:
		q = queue_of_serial(s, cmd->queue_ack->queue);
		return (has_ids(q, cmd->queue_ack->ids, cmd->queue_ack->n_ids) &&
			       has_ids(q, cmd->queue_ack->due, cmd->queue_ack->n_due) &&
			       has_ids(q, &cmd->queue_ack->last_run,
				       cmd->queue_ack->last_run != 0) &&
			       has_ids(q, cmd->queue_ack->starting, cmd->queue_ack->n_starting)) ||
		       STATE_PLANTED(PLANT_STATE_DAMAGE_NOT_AWAITED);
	case WIRE__COMMAND__OP_QUEUE_FAIL:
		q = queue_of_serial(s, cmd->queue_fail->queue);
		return has_ids(q, cmd->queue_fail->ids, cmd->queue_fail->n_ids);
	case WIRE__COMMAND__OP_QUEUE_LEASE:
		q = queue_of_serial(s, cmd->queue_lease->queue);
		return cmd->queue_lease->what != WIRE__QUEUE_LEASE__WHAT__TAKE ||
		       has_ids(q, cmd->queue_lease->ids, cmd->queue_lease->n_ids);
	case WIRE__COMMAND__OP_QUEUE_MOVE:
		return has_moved(s, cmd->queue_move);
	default:
		return true;
	}
}

bool command_read_needs(const struct state *s, const Wire__Command *cmd)
{
	bool has;

	(void)salvage_assume(s->backlog, true);
	has = has_needs(s, cmd);
	(void)salvage_assume(s->backlog, false);
	return has;
}

/* --- on the leader ------------------------------------------------------------------------ */

/* Name the first lost messages of the queue, of its delayed messages or of its dead letters. */
static void name_lost(const struct state *s, Wire__QueueMove *w)
{
	const struct queue *q = queue_of_serial(s, w->queue);
	const struct queue *places[] = {
		q, q != NULL ? q->delayed : NULL, q != NULL ? queue_dead_letters(s, q) : NULL};
	struct damage lost = {.queue = w->queue};

	for (size_t i = 0; i < ARRAY_SIZE(places) && lost.count == 0; i++) {
		if (places[i] != NULL) {
			(void)damage_first_lost(places[i], &lost); /* else it stays empty */
		}
	}
	w->queue = lost.queue;
	w->skip_from = lost.first_id;
	w->up_to = lost.last_id;
}

/* Returns false if the command can stay as it is. */
static bool amend(const struct state *s, Wire__Command *cmd)
{
	Wire__QueueMove *w = cmd->queue_move;

	if (w->skip) {
		name_lost(s, w);
		return true;
	}
	if (has_moved(s, w)) {
		return false;
	}
	w->queue = 0;
	w->unreadable = true;
	cmd->format = WIRE_FORMAT_REPAIR;
	return true;
}

ProtobufCBinaryData state_amend_move(const struct state *s, const ProtobufCBinaryData *command)
{
	ProtobufCBinaryData copy = {0};
	struct scratch scratch;
	Wire__Command *cmd;

	scratch_init(&scratch);
	cmd = wire__command__unpack(&scratch.allocator, command->len, command->data);
	if (cmd != NULL && cmd->op_case == WIRE__COMMAND__OP_QUEUE_MOVE &&
		cmd->queue_move->n_ids <= CORE_MOVE_MAX && amend(s, cmd)) {
		copy.data = xmalloc(wire__command__get_packed_size(cmd));
		copy.len = wire__command__pack(cmd, copy.data);
	}
	scratch_fini(&scratch);
	return copy;
}
