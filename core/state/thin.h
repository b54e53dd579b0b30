/*
 * thin.h - the state of a client mount, and the feed that keeps it up to date.
 *
 * A thin state has all sessions, leases, locks and names, but no messages and no bytes of values: a
 * queue has only its attributes and counts, and all pieces of a value are away. A client starts
 * from a thin snapshot (state.h), and then applies batches of records in the place of log entries:
 *
 *   commands of sessions, leases, locks, names  as they are, to all clients
 *   a write of a value                      its last command, without bytes, to all clients
 *   the commands of a commit                without bytes and conditions, to all clients
 *   any other command                       only its result, to the client that sent it
 *   a queue that is made, changed, removed  the queue, to all clients; so is a rare failure
 *   the counts of a queue                   once, at the end of each batch
 *
 * So what clients get does not grow with the messages. A batch is applied as a whole: the next
 * holder of a lock sees the counts of all that was pushed under it.
 */
#ifndef COORDFS_STATE_THIN_H
#define COORDFS_STATE_THIN_H

#include "core/state/state.h"

/* Messages of all queues since the batch before. */
struct thin_totals {
	uint64_t pushed;
	uint64_t done;
};

/* --- on a server: each thin_put_…() appends a record to a batch ------------------------------ */

/* Must all clients apply the command? Call these two within state_hooks.applied(). */
bool thin_has_command(const struct state *s, const struct applied_command *c);
void thin_put_command(const struct state *s, const struct applied_command *c, struct wire_buf *out);
void thin_put_result(const struct state *s, const struct applied_command *c, struct wire_buf *out);
/* Has the command the value or the message of a lock? */
bool thin_needs_right(const Wire__Command *c);
/* Append the record of such a command, without that text unless the rights allow reading it. */
void thin_put_limited(const struct state *s, const struct rights *r, const void *record, size_t len,
	struct wire_buf *out);

/* Must all clients hear of the event? If not, *ret_node is the one client that must, or 0. Call
 * this within state_hooks.queue(). */
bool thin_has_event(const struct state *s, const struct queue_event *e, uint64_t *ret_node);
void thin_put_event(const struct state *s, const struct queue_event *e, struct wire_buf *out);

/* End a batch, which brings a client to the index of `s`. */
void thin_put_end(const struct state *s, const struct thin_totals *totals, struct wire_buf *out);

/* --- on a client ----------------------------------------------------------------------------- */

/* Apply a batch, with the hooks of the state. After an error, a part of it may be applied.
 *
 * -EBADMSG  not a batch, or not one that follows this state
 * -EPROTO   of a newer format than this program knows
 */
int thin_apply(struct state *s, const void *batch, size_t len, struct thin_totals *ret_totals);

#endif
