/*
 * internal.h - the files of node/ among themselves.
 */
#ifndef COORDFS_NODE_INTERNAL_H
#define COORDFS_NODE_INTERNAL_H

#include <uthash.h>

#include "core/base/base.h"
#include "core/node/comparison.h"
#include "core/node/lag.h"
#include "core/node/node.h"
#include "core/node/repair.h"
#include "core/node/timekeeper.h"

/* --- lease: this node's session ------------------------------------------------------------- */

#define LEASE_SERIALS 64 /* keep-alives whose sending time is remembered; arbitrary */

struct orphan {
	struct core_task task;
	struct core_task opener;
	struct orphan *next;
};

/* The part of the lease that only lease.c uses. */
struct lease_own {
	bool resume;
	uint64_t nonce;
	uint64_t present; /* log index to apply before opening a session; 0: not known yet */
	uint64_t sent_ms; /* of the last open or keep-alive */
	uint64_t log_end; /* of the log that this process began with */
	/* The former process has left no holders to signal: the machine was restarted since, or
	 * this process takes over their descriptors. */
	bool no_orphans;
	uint64_t unknown; /* an incarnation behind `log_end` that this process did not open; 0: none
			   */
	uint64_t leader;  /* that the last open or keep-alive was sent to */
	uint64_t serial;
	uint64_t serial_sent_ms[LEASE_SERIALS];
	uint64_t answered;        /* serial of the last keep-alive that was answered */
	uint64_t committed;       /* log index in that answer */
	uint64_t asked;           /* lease_ask(): the last keep-alive whose answer is waited for */
	struct orphan *unlogged;  /* owned; holders in the journal whose mount has died */
	struct orphan *orphans;   /* owned; claims dropped by the resume that is being applied */
	uint64_t warned_until_ms; /* former holders were warned, and have until then to end; 0: not
				     warned yet */
	uint64_t older_session;   /* of an earlier release: the last one that the log has named */
	uint64_t warned_index;    /* state_index() at the warning */
};

/* --- leader: sessions of all nodes ---------------------------------------------------------- */

/* A leader's record of a session, for its own term only. */
struct follower_session {
	uint64_t session;
	uint64_t incarnation;
	uint64_t appended_seq; /* of the last command of it in the leader's log */
	uint64_t turned_down;  /* serial of the last Propose of it that was refused */
	uint64_t seen_ms;
	uint64_t settled_upload; /* as in KeepAlive, at an index that this node has applied */
	bool ending;             /* its end is in the log, perhaps not committed */
	uint64_t ending_ms;      /* when the end was last proposed */
	bool overdue;            /* its keep-alives do not count any more: see ClientOverdue */
	UT_hash_handle hh;
};

struct keep_alive {
	uint64_t read_id;
	uint64_t from;
	uint64_t session;
	uint64_t incarnation;
	uint64_t serial;
	uint64_t index; /* once it is confirmed: the read index */
	struct keep_alive *prev, *next;
};

struct leader {
	uint64_t term;     /* of all below; 0: this node does not lead */
	uint64_t since_ms; /* the sessions' timers run from here at the earliest */
	uint64_t tick_ms;
	uint64_t due_ms;     /* no session has to be ended before; 0: not known */
	uint64_t promote_ms; /* when learners were last looked at */
	uint64_t read_id;
	uint64_t sessions_index;           /* of the last entry that may begin or end a session */
	struct follower_session *sessions; /* uthash by session; owned */
	struct keep_alive *keep_alives;    /* utlist by read_id; owned: they wait for a round */
	struct keep_alive *confirmed;      /* likewise: they wait for their index */
};

/* --- compaction ----------------------------------------------------------------------------- */

struct compaction {
	struct state_snapshot *taking; /* owned; NULL: none is being taken */
	uint64_t index;                /* of the snapshot begun last */
	bool finishing;                /* all of it was written, but is not durable yet */
	size_t buffered;               /* bytes that wait for the disk */
	uint64_t bytes_since;  /* of log entries applied since the last snapshot was begun */
	uint64_t work_then;    /* state_work() at that time */
	uint64_t due_bytes;    /* begin the next snapshot at so many */
	bool asked;            /* begin one as soon as possible */
	uint64_t faults;       /* calls of compaction_renew() */
	uint64_t faults_begun; /* those before the snapshot begun last */
	uint64_t faults_done;  /* those before the newest snapshot was begun, or received */
	uint64_t begun_ms;     /* of the snapshot begun last */
	uint64_t rest_ms;      /* no snapshot only to save room before this time */
	uint64_t damaged_ms;   /* the last one has met a damaged chunk: no other before this time */
	uint64_t nudged_ms;    /* when a command was last submitted only to advance the index */
	uint64_t bytes;        /* of the snapshot that is being taken or loaded, or was last */
	bool unreferring;      /* the newest snapshot may have all messages in it */
	uint64_t no_room_ms;   /* the disk was full: no other attempt before this time */
	uint64_t refused_from; /* the leader that has to hear that its snapshot did not fit; 0: none
				*/
	uint64_t refused_index; /* of that snapshot */
	uint64_t install_from;  /* this leader's snapshot is durable, and the log is being reset;
				 * 0 with `install_index`: the snapshot was fetched */
	uint64_t install_index;
	uint64_t install_term;
	uint64_t install_offset;
	bool reset_due;                /* the log on disk is to be restarted behind it */
	struct state_restore *loading; /* owned; the state in it; NULL: none is being loaded */
	struct state *freeing;         /* owned; the replaced state, which is freed in pieces */
};

/* --- backlogs on disk ----------------------------------------------------------------------- */

struct disk_queues {
	struct backlog *backlog; /* owned; NULL: messages stay in memory */
	uint64_t retry_ms;       /* no backlog_retry() before this time */
	uint64_t freed_index;    /* of the newest snapshot at that retry */
	uint64_t reserved_bytes; /* for the next snapshot */
	struct disk_quota told;  /* to the clients */
};

void disk_queues_init(struct node *n, const struct node_start *start);
/* The state is restored, and nothing is applied yet. */
void disk_queues_started(struct node *n);
/* n->disk_free is new. */
void disk_queues_measured(struct node *n);
void disk_queues_turn(struct node *n);
/* Are so many unused bytes worth a snapshot, for the room on the disk? */
bool disk_queues_need_room(const struct node *n, uint64_t unused_bytes);

/* --- members -------------------------------------------------------------------------------- */

struct member_request {
	uint64_t request;
	enum raft_change change;
	uint64_t id;
	bool any_id;           /* the leader chooses the id */
	bool promotes_learner; /* as this node saw it when it was asked */
	uint64_t deadline_ms;
	char addr[RAFT_ADDR_MAX];
	struct core_author author;
	uint64_t asked; /* the leader it was sent to; 0: not yet */
	uint64_t asked_ms;
	uint64_t from;         /* on the leader: who asked; 0: ourselves */
	uint64_t index;        /* on the leader: of the configuration entry; 0: not appended */
	uint64_t term;         /* of that entry */
	uint64_t check_term;   /* on the leader: in which the voters are checked; 0: not yet */
	uint64_t check_ms;     /* they must answer after this time, */
	uint64_t check_commit; /* and have the log up to here */
	core_member_fn *done;  /* NULL: answered by a frame */
	void *arg;
	struct member_request *prev, *next;
};

/* --- moves ---------------------------------------------------------------------------------- */

struct move_request {
	uint64_t id;
	uint64_t move;
	uint64_t deadline_ms;
	core_member_fn *done;
	void *arg;
	struct move_request *prev, *next;
};

struct moves {
	struct move_request *requests; /* utlist; owned */
	bool unsaved;                  /* the disk lacks a part of node->moves */
	uint64_t older_node; /* the last sender of a Contact that knows no moves; 0: none */
	uint64_t raise_ms;   /* the leader does not raise the format again before */
	bool old_snapshot;   /* a release that knows no moves may be able to read the newest one */
};

/* --- contacts ------------------------------------------------------------------------------- */

struct contact {
	uint64_t id; /* not in the configuration */
	char addr[RAFT_ADDR_MAX];
	uint64_t heard_ms;
	struct contact *prev, *next; /* node->contacts */
};

/* --- health --------------------------------------------------------------------------------- */

struct health {
	uint64_t checked_ms;
	uint64_t sent_ms;
	bool named_members; /* the last frame did, so another one must follow */
};

/* --- admission ------------------------------------------------------------------------------ */

/* The data directory that has a node id, although no applied entry says so yet. */
struct owner {
	struct node_owner is;
	bool saved;        /* on the disk; else only the log says so, which may yet be truncated */
	UT_hash_handle hh; /* node->owners */
};

/* --- takeover ------------------------------------------------------------------------------- */

/* The predecessor's records of one kind. */
struct inherited {
	uint64_t *ids;   /* owned */
	void **messages; /* owned, as are the messages */
	size_t n;
};

struct takeover {
	bool undecided; /* this process is still to take over the session of `from` */
	struct journal_lease from;
	uint64_t renewing_ms; /* when the last keep-alive for that session was sent */
	uint64_t progress;    /* of a server then: takeover.c */
	uint64_t span_ms;     /* what was left of that lease at the start */
	bool crashing;
	bool crashed;
	bool unusable; /* the records are damaged, or too many for one command */
	struct inherited records[JOURNAL_KINDS_END - JOURNAL_CORE_KINDS];
	uint64_t hurried; /* drain.c: the last urgent command without effect; 0: none */
};

/* --- client --------------------------------------------------------------------------------- */

/* The part of a client's link that only client.c uses. */
struct client {
	uint64_t state_limited_by;     /* as in ClientHello */
	struct wire_buf inbox;         /* frames of this turn, each behind its length */
	struct state_restore *loading; /* owned; NULL: no snapshot is arriving */
	struct wire_buf batch;         /* the pieces of a batch so far */
	bool torn;                     /* a batch was applied in part: only a snapshot mends that */
	bool other_state;              /* see node_met_other_state() */
	uint64_t stamp;                /* of the last link */
	uint64_t linked_ms;
	uint64_t loading_since_ms;
	uint64_t load_took_ms; /* of the last snapshot */
	uint64_t idle_ms;      /* silence before this time is not the server's fault */
	uint64_t tick_ms;
	uint64_t heard_ms;    /* of the lease, at the last tick */
	uint64_t answered_ms; /* when that, or the leader, last changed */
	uint64_t frame_ms;    /* when the last frame arrived */
	bool seeks;           /* the client looks for another server */
	bool stalled;         /* the server has used up its time to make progress */
	uint64_t progress_ms;
	uint64_t goal;      /* the log was committed up to here */
	uint64_t goal_ms;   /* at this time; 0: there is no goal */
	unsigned doublings; /* of the time that a server has to make progress */
	size_t storeless;   /* servers in a row that were left because they lack the store */
	bool leaderless;    /* the present server says that it has no leader */
};

/* The struct of this part, which the other parts do not see. */
struct node_own {
	struct raft_env raft_env;
	struct state_hooks hooks;
	struct lease_own lease;
	struct leader leader;
	struct timekeeper timekeeper;
	struct client client;
	struct compaction compaction;
	struct disk_queues disk_queues;
	struct repair repair;
	struct rebuild rebuild;
	struct stall stall;
	struct snapshot_fetch snapshot_fetch;
	struct scrub scrub;
	struct comparison comparison;
	struct member_request *member_requests; /* utlist; owned */
	uint64_t member_serial;   /* starts at random, so that answers to a former process match no
				     request */
	struct contact *contacts; /* utlist; owned */
	struct moves moves;
	struct raft_config streams; /* the configuration that streams were last kept for */
	struct lag lag;
	bool says_again;  /* announce again which formats this node can apply: members_upgraded() */
	bool member_seen; /* this node has been a member */
	struct owner *owners; /* uthash by id; owned */
	uint64_t say_ms;      /* when our own address is told next */
	struct health health;
	struct takeover takeover;
	bool stopped;
	uint64_t stop_ms; /* the shutdown ends by then */
	uint64_t handed_over_ms;
};

/* NULL: messages stay in memory. */
static inline struct backlog *backlog_of(const struct node *n)
{
	return n->own->disk_queues.backlog;
}

/* node.c */
void node_fatal(struct node *n, const char *what, int rc);
/* End the node, and say what to do: `what` it has promised is not on its disk any more. */
void node_forgot(struct node *n, const char *what);
/* Take `fresh`, which is from a leader's snapshot or from a client's server. */
void node_replace_state(struct node *n, struct state *fresh);
/* Frames between this node and the leader may have been lost. */
void node_leader_reached(struct node *n);
/* May a command of this node still refer to the thing? */
bool node_expects_stored(const struct node *n, const struct stored_thing *thing);

/* hooks.c */
void hooks_init(struct node *n);

/* shutdown.c */
void shutdown_tick(struct node *n);
/* Does this node lead, and is there another voter? */
bool node_leads_others(const struct node *n);
/* If this node leads, hand leadership over. Call this repeatedly. */
void node_leave_leadership(struct node *n, uint64_t to); /* `to` as for raft_transfer() */

/* drain.c */
void drain_tick(struct node *n);

/* takeover.c */
void takeover_init(struct node *n, const struct predecessor *p);
void takeover_session_opened(struct node *n);
void takeover_session_live(struct node *n);
void takeover_set_now(struct node *n);
/* A session of this node has begun or ended. */
void takeover_session_event(struct node *n);
/* On a client that waits for its snapshot: renew the predecessor's lease. */
void takeover_keep_alive(struct node *n);
void takeover_ack(struct node *n, const Wire__KeepAliveAck *ack);
void takeover_turn(struct node *n);
void takeover_answer(struct node *n);
/* The process ends before it has taken over. */
void takeover_shutdown(struct node *n);
void takeover_fini(struct node *n);
/* False: the session cannot be taken over, and its holders are being told. */
bool takeover_may_open(struct node *n);
/* For an open that resumes the session of the predecessor. */
void takeover_to_wire(const struct node *n, Wire__SessionOpen *open);

/* lease.c */
void lease_inherit(struct node *n, const struct predecessor *p);
/* The takeover has failed. `resumes`: the next open still resumes the session. */
void lease_disown(struct node *n, bool resumes);
/* See struct journal_env. */
bool node_is_lost(const struct node *n);
void node_set_lost(struct node *n, bool lost);
void lease_tick(struct node *n);
/* The lease that a keep-alive gives, from when it was sent. */
uint64_t lease_length_ms(uint64_t ttl_ms);
uint64_t lease_guard_ms(const struct node *n, uint64_t end_ms);
/* The time between two keep-alives, unless the lease is idle. */
uint64_t lease_interval_ms(const struct node *n);
/* Would the end of the session cost no lock, job or unsaved value? */
bool lease_protects_nothing(const struct node *n);
/* Is this a client that has nothing to lose, and awaits no answer to a keep-alive? */
bool lease_is_idle(const struct node *n);
void lease_set_now(struct node *n);
/* The stream to the leader is up again: what was sent before may be lost. */
void lease_resend(struct node *n);
void lease_leader_changed(struct node *n);
void lease_ack(struct node *n, const Wire__KeepAliveAck *ack);
void lease_session_event(struct node *n, const struct session *s, enum session_event what);
void lease_dropped(struct node *n, const struct claim *claim);
void lease_restored(struct node *n);
/* A command of this incarnation was applied; it may be of any node. */
void lease_result(struct node *n, uint64_t incarnation);
/* See ask_commit and told_commit in struct node. */
uint64_t lease_ask(struct node *n);
bool lease_told(const struct node *n, uint64_t question, uint64_t *ret_index);
void lease_close(struct node *n); /* end the session, and open none again */
void lease_fini(struct node *n);
/* The session is open, and the node may rely on it. */
void lease_live(struct node *n);
/* Ends the session here, before the cluster does. */
void lease_lose(struct node *n, const char *why);

/* client.c */
bool client_route(struct node *n, uint64_t to, const Wire__Frame *frame);
/* Handle the frames that have come in this turn. */
void client_flush(struct node *n);
/* Tell the leader which uploads its sweep may judge. */
void client_add_settled(struct node *n, Wire__KeepAlive *ka);
void client_tick(struct node *n);
void client_fini(struct node *n);

/* leader.c */
void leader_role_changed(struct node *n);
void leader_tick(struct node *n);
/* Append commands of the node `from` to the log, except those that it has. */
void leader_propose(struct node *n, uint64_t from, const Wire__Propose *p);
void leader_client_overdue(struct node *n, const Wire__ClientOverdue *w);
void leader_keep_alive(struct node *n, uint64_t from, const Wire__KeepAlive *ka);
/* May another node's live session still submit a command that refers to the thing? */
bool leader_expects_stored(const struct node *n, const struct stored_thing *thing);
void leader_read_ready(struct node *n, uint64_t read_id, uint64_t index, bool ok);
void leader_answer(struct node *n); /* keep-alives whose round is complete */
void leader_session_event(struct node *n, const struct session *s, enum session_event what);
void leader_fini(struct node *n);

/* compaction.c */
void compaction_applied(struct node *n, size_t bytes);
void compaction_load(struct node *n); /* at the beginning of a flush */
void compaction_turn(struct node *n); /* at its end */
void compaction_receive(struct node *n, const struct raft_msg *msg);
/* Replace the newest snapshot soon, even if nothing was applied since. */
void compaction_renew(struct node *n);
/* A snapshot from snapshot_fetch.c is durable: load it. */
void compaction_fetched(struct node *n, uint64_t index);
int node_load_snapshot(struct node *n, struct state **ret_state);
void compaction_fini(struct node *n);

/* members.c */
void members_frame(struct node *n, uint64_t from, const Wire__MemberChange *m);
void members_answer_frame(struct node *n, uint64_t from, const Wire__MemberChanged *m);
/* The configuration at `index` is committed: end the node if it is not in there. */
void members_self(struct node *n, uint64_t index);
void members_applied(struct node *n, uint64_t index, uint64_t term);
void members_tick(struct node *n);
/* A member runs a newer release than before. */
void members_upgraded(struct node *n, uint64_t node);
void members_promote(struct node *n);
void members_fini(struct node *n);

/* admission.c */
void admission_learn(struct node *n, const struct node_start *start);
void admission_fini(struct node *n);

/* contacts.c */
void contacts_keep_streams(struct node *n);
/* Send our address to this node. */
void contacts_say(struct node *n, uint64_t to);
/* Send it to all members at the next tick. */
void contacts_say_soon(struct node *n);
void contacts_frame(struct node *n, uint64_t from, const Wire__Contact *w);
void contacts_tick(struct node *n);
void contacts_fini(struct node *n);

/* moves.c */
void moves_start(struct node *n, const struct raft_config *saved);
void moves_config_changed(struct node *n);
void moves_frame(struct node *n, uint64_t from, const Wire__Contact *w);
void moves_tick(struct node *n);
/* Repeat a write of the moves that has failed. */
void moves_save_again(struct node *n);
void moves_fini(struct node *n);

/* health.c */
void health_tick(struct node *n);
/* `w->node` 0: the sender is a client of this server; the call fills in its number. */
void health_frame(struct node *n, uint64_t from, Wire__Health *w);
void health_peer_up(struct node *n, uint64_t peer);

/* view.c */
/* Build the ring anew: sessions have begun or ended. */
void view_changed(struct node *n);

/* denied.c */
/* Report a refusal here and on all members. A client reports its own to its server. */
void denied_report(struct node *n, uint64_t client, const struct access *lacks);
void denied_frame(struct node *n, const Wire__Denied *w);

/* operator.c: frees the requests that have no answer yet. Call it before commands_fini(). */
void operator_fini(struct node *n);

#endif
