/*
 * node.h - one node of the cluster: consensus, state machine, session, locks.
 *
 * Pure: inputs are the calls below, outputs go through struct env (core/base/env.h) and struct
 * core_listener (coordfs/core.h). `struct core` and `struct node` are the same object: front-ends
 * see the first, and daemon/ and the simulator see the second.
 *
 * For every input, daemon/ or the simulator calls node_set_now(), and then the function of the
 * event or of the front-end; at the end of the turn, node_flush(). That writes to the disk, sends
 * frames and calls the callbacks of operations, in this order. node_answer() gives answers that
 * depend on no disk and no frame before that, and core_interrupt() answers at once.
 */
#ifndef COORDFS_NODE_H
#define COORDFS_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/core.h"
#include "core/base/env.h"
#include "core/base/options.h"
#include "core/wire.h"

struct node;

void node_options_default(struct node_options *o);
/* -EINVAL, -EUCLEAN: the log or the snapshot is not usable (traced). */
int node_new(const struct node_options *o, const struct env *env, const struct node_start *start,
	uint64_t now_ms, struct node **ret_node);
void node_free(struct node *n);
struct core *node_core(struct node *n);

/* Give CLOCK_BOOTTIME in ms, and the machine's wall clock, which may be wrong. This may end the
 * lease. */
void node_set_now(struct node *n, uint64_t now_ms, uint64_t unix_ms);
/* Call it at least every heartbeat / 4. */
void node_tick(struct node *n);
void node_flush(struct node *n);
/* Within a turn, after a call of a front-end: give the answers that depend on no disk and no frame.
 * Call node_set_now() before. */
bool node_has_answers(const struct node *n);
void node_answer(struct node *n);
/* Has a front-end asked for anything that goes to the leader at the end of the turn? */
bool node_has_commands(const struct node *n);
/* Work is left although no input is (a snapshot being taken, answers that came of answers): call
 * node_flush() again soon. */
bool node_wants_turn(const struct node *n);
/* Work is due at this time, which may come before the next tick: call node_flush() then. 0: none.
 */
uint64_t node_next_turn_ms(const struct node *n);

/* --- events from the env -------------------------------------------------------------------- */

/* The body of a frame came from the authenticated stream of `from`. An invalid frame is dropped. */
void node_frame(struct node *n, uint64_t from, const void *body, size_t len);
/* The stream to a peer is up (again): earlier frames may be lost. */
void node_peer_up(struct node *n, uint64_t id);
/* A long transfer from or to that node has moved on. */
void node_peer_busy(struct node *n, uint64_t id);
void node_log_durable(struct node *n, uint64_t gen, uint64_t index);
void node_vote_durable(struct node *n, uint64_t term, uint64_t vote);
void node_log_reset(struct node *n, uint64_t index);
void node_low_space(struct node *n, bool low);
/* The log has failed for lack of room, and the process is about to end: tell the other members. */
void node_ends_without_room(struct node *n);
/* Has the member a session, has it caught up, and is it reached? */
bool node_member_is_live(const struct node *n, uint64_t member);
/* For reports: the room on the disk of the data directory. */
void node_disk_space(struct node *n, uint64_t free_bytes, uint64_t bytes, bool lacks_inodes);
/* For the metrics: what the process has allocated, and what is resident. */
void node_memory(struct node *n, uint64_t heap_bytes, uint64_t resident_bytes);
void node_snap_written(
	struct node *n, size_t buffered); /* bytes of this node's own snapshot that still wait */
void node_snap_done(struct node *n, uint64_t index);
void node_snap_received(
	struct node *n, uint64_t from, uint64_t index, uint64_t next_offset, bool done);
/* A reader other than the node has found damage: at a place in a chunk file, or in a snapshot. */
void node_chunk_damaged(struct node *n, uint64_t file, uint64_t offset);
void node_snap_damaged(struct node *n, uint64_t index);
/* A step of the background check is over. `more`: the snapshot has further parts. */
void node_checked(struct node *n, bool more);
/* The disk is full, and a snapshot was given up: the node's own (`from` 0), or the leader's. */
void node_snap_no_room(struct node *n, uint64_t from, uint64_t index);
void node_snap_chunk(struct node *n, uint64_t to, uint64_t index, uint64_t offset, const void *data,
	size_t len, uint64_t total, int error);

/* On a member: a client has shown its token, and has no other link to this node. The link is
 * ordered and reliable until it ends. A frame that a client must not send ends it. */
void node_client_up(struct node *n, uint64_t client, uint64_t token /* of the state, or 0 */);
void node_client_frame(struct node *n, uint64_t client, const void *body, size_t len);
void node_client_down(struct node *n, uint64_t client);
/* On a client: the other end of such a link. */
void node_server_up(struct node *n, uint64_t server);
void node_server_frame(struct node *n, const void *body, size_t len);
/* Bytes have arrived that the feed may be waiting behind. */
void node_server_busy(struct node *n);
void node_server_down(struct node *n);
/* The servers refuse the token. Until the next link, new operations get ST_REVOKED, and those that
 * wait end now: with ST_TIMEOUT if they may have taken effect. The lease runs out as usual. */
void node_server_revoked(struct node *n);
/* Would a change of servers be a short pause? Not if the last snapshot took long to arrive. */
bool node_may_change_server(const struct node *n);
/* For env.fatal: has this client failed because the servers' state does not continue its own? A new
 * process has no state, and can follow them. */
bool node_met_other_state(const struct node *n);
/* May a busy server admit other clients first? Not if this one holds something. */
bool node_can_wait_for_server(const struct node *n);

/* `st`: ST_OK, ST_NO_SPACE. */
void node_store_put_done(struct node *n, const struct stored_thing *thing, enum status st);
/* `data` NULL: the store does not have it. */
void node_store_got(struct node *n, uint64_t request, const void *data, size_t len);
void node_store_checked(struct node *n, uint64_t request, bool found);
/* The store has another master, or one has restarted. */
void node_store_changed(struct node *n);
void node_store_listed(struct node *n, const struct stored_thing *things, size_t count, bool more);

/* --- the operator --------------------------------------------------------------------------- */

/* May a stream from this id and data directory come in? The directory of a voter that was let in is
 * saved on the disk: another one under the same id is refused from then on. */
bool node_admits(struct node *n, uint64_t id, const uint8_t uuid[16]);

/* Change the membership; forwarded to the leader. Answered once: error 0, or a positive errno with
 * a sentence in `text`. id 0 with RAFT_ADD_LEARNER: the next free one, told in the answer. */
void node_change_member(struct node *n, enum raft_change change, uint64_t id, const char *addr,
	core_member_fn *done, void *arg);
/* Give a member a new address, also without a majority. Answered once, as for CORE_MEMBER_MOVE; a
 * refusal comes within the call. */
void node_move_member(
	struct node *n, uint64_t id, const char *addr, core_member_fn *done, void *arg);
/* A handshake has told of the last move of this node or of the peer. `dialled_there`: it is this
 * node's, and the peer has reached this process at that address. Returns the last move after which
 * this directory has arrived, which is durable. If another directory of this node has arrived,
 * env->condemn and env->fatal are called. */
uint64_t node_told_move(struct node *n, const struct raft_server *told, bool dialled_there);
/* Call env->peers again, for an env that could not open streams during node_new(). */
void node_list_peers(struct node *n);

/* End cleanly: refuse new operations, end the session in the log, hand leadership over; then call
 * env->stopped, after `max_ms` at the latest. */
void node_shutdown(struct node *n, uint32_t max_ms);

/* --- a successor takes over (drain.c, takeover.c) -------------------------------------------- */

/* Prepare for a new process, and go on serving: give back what only this process knows. `on` false:
 * no process takes over after all. */
void node_drain(struct node *n, bool on);
/* Why a new process cannot take over at this moment: a text for people, or NULL. `stopped`: the
 * front-ends make no more requests, and will repeat unanswered ones to the next process. */
const char *node_drain_obstacle(struct node *n, bool stopped);
/* Of state_store_bytes(): what a new process has to read before it can go on. */
uint64_t node_bytes_to_read(const struct node *n);
/* Would other machines lose their sessions if this node were away for long? */
bool node_is_indispensable(const struct node *n);
/* Renew the predecessor's lease before there is a node that could: make a keep-alive for it, and
 * find until when an answer extends it (0: not at all). */
void takeover_renewal(const struct journal_lease *lease, uint64_t now_ms, Wire__KeepAlive *ret_ka);
uint64_t takeover_renewed_until(
	const struct journal_lease *lease, const Wire__KeepAliveAck *ack, uint64_t now_ms);
/* That lease was renewed so, and the journal has its new end. */
void node_takeover_renewed(struct node *n, uint64_t end_ms);
/* Is it not decided yet whether this process takes over the session of the former one? */
bool node_is_taking_over(const struct node *n);
/* The start was too slow for the lease of a supervised command: say so in the report. */
void node_takeover_lapsed(struct node *n);
/* All front-ends have taken what the former process had: the rest is given up. */
void node_takeover_end(struct node *n);

/* The session in force; 0: none. */
uint64_t node_session(const struct node *n);
/* now_ms at which the lease ends; 0: no lease. */
uint64_t node_lease_end(const struct node *n);

/* --- for tests and reports ------------------------------------------------------------------ */

const struct raft *node_raft(const struct node *n); /* NULL on a client */
/* The newest configuration that this node knows; on a client, what its server has said. */
const struct raft_config *node_members(const struct node *n);
/* Where to dial a member. This node may know of a move that the configuration lacks. Borrowed. */
const char *member_address(const struct node *n, const struct raft_server *s);
const struct state *node_state(const struct node *n);
/* Does main memory lack values that were changed here? */
bool node_has_unsaved_values(const struct node *n);

#endif
