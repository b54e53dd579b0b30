/*
 * raft_internal.h - struct raft, and the functions that its files share.
 *
 *   start.c        beginning and end
 *   raft.c         events, the order of a flush
 *   report.c       queries
 *   message.c      rejects impossible messages
 *   election.c     roles, terms and votes
 *   transfer.c     leadership handed over on purpose
 *   peer.c         the leader's table of the other servers, majorities
 *   replication.c  leader: sending entries, commit
 *   follower.c     follower: matching, acknowledging, commit
 *   snapshot.c     compaction; transfer of a snapshot, both ends
 *   membership.c   configurations in force, and changing them
 *   read_index.c   linearizable reads
 *   log.c          entries in memory
 *   config.c       a configuration as a value
 *
 * An event changes struct raft at once; data for the disk and the network is recorded there and
 * leaves in raft_flush(). Chunks of snapshots are the exception: their bytes are only borrowed, so
 * they are passed on within the event.
 */
#ifndef COORDFS_RAFT_INTERNAL_H
#define COORDFS_RAFT_INTERNAL_H

#include <errno.h>

#include "include/coordfs/util.h"
#include "core/raft/log.h"
#include "core/raft/plant.h"
#include "core/raft/raft.h"

/* Limit of every index, term, round and offset, so that no sum of two overflows. */
#define RAFT_NUMBER_MAX (UINT64_C(1) << 62)
/* Limit of the small messages that wait for a flush; more are dropped, as a network would do.
 * Arbitrary. */
#define RAFT_OUT_MAX 1024u
/* Limit of the reads that wait for a round; arbitrary. */
#define RAFT_READS_MAX 65536u

/*
 * The leader's knowledge of another server.
 *
 *   PROBE      looking for the place where the logs agree, one message at a time
 *   REPLICATE  entries flow, up to a limit of messages and bytes ahead of the answers
 *   SNAPSHOT   the next entry it needs is compacted away: the snapshot is being sent
 */
enum peer_state {
	PEER_PROBE,
	PEER_REPLICATE,
	PEER_SNAPSHOT,
};

enum peer_vote {
	VOTE_OPEN,
	VOTE_YES,
	VOTE_NO,
};

/* One chunk at a time: requested from env, then sent to the peer, then answered. */
enum chunk_state {
	CHUNK_IDLE,
	CHUNK_READING,
	CHUNK_SENT,
};

/* The entries of one message. */
struct batch {
	uint64_t last; /* index */
	size_t bytes;
};

struct peer {
	uint64_t id;
	bool voter;
	enum peer_vote vote; /* in the election that is going on */
	bool voted;          /* for this leader, in the election that it won */

	/* Removed from the configuration, but kept until the peer knows that entry `leave_index`,
	 * its removal, is committed. */
	bool leaving;
	uint64_t leave_index;
	uint64_t leave_ms; /* when the removal was committed; 0: not yet */

	enum peer_state state;
	uint64_t match; /* the peer's log equals ours and is durable up to here */
	uint64_t next;  /* index of the next entry to send */
	uint64_t commit_sent;
	uint64_t round_sent;
	uint64_t round_acked;
	uint64_t resent_round; /* first round after the last refusal that counted */
	uint64_t heard_ms;
	uint64_t busy_ms; /* see raft_peer_busy() */
	bool has_room;    /* its last answer of this term reported free disk space */
	bool probing;     /* PROBE: a probe is unanswered */
	uint64_t probe_ms;
	uint64_t progress_ms; /* REPLICATE: of the last rise of `match`, or check for a loss */
	uint64_t awaited_ms;  /* REPLICATE: since when the next acknowledgement is due */

	/* REPLICATE: the unanswered messages, a ring of inflight_max. */
	struct batch *inflight; /* owned */
	size_t inflight_head;
	size_t n_inflight;
	size_t inflight_bytes;

	enum chunk_state chunk;
	uint64_t snap_index; /* 0: none chosen */
	uint64_t snap_offset;
	uint64_t snap_total;
	uint64_t snap_ms;
};

/* A configuration and the index of its entry; the first one has the snapshot's index, or 0. */
struct config_since {
	uint64_t index;
	struct raft_config config;
};

struct pending_read {
	uint64_t id;
	uint64_t round; /* a majority must acknowledge this round */
	uint64_t index; /* commit index when the read was asked */
};

/* A snapshot that is being received. `from` 0: none. */
struct incoming {
	uint64_t from;
	uint64_t index;
	uint64_t term;
	uint64_t next;    /* bytes passed to env */
	uint64_t written; /* bytes that env has confirmed */
	bool installing;  /* env has the last chunk: log and commit stand still */
	struct raft_config config;
};

struct raft {
	struct raft_options o;
	struct raft_env env;
	uint64_t random;
	uint64_t now_ms;
	uint64_t last_tick_ms;

	/* Term and vote, and their last durable values. */
	uint64_t term;
	uint64_t vote;
	uint64_t durable_term;
	uint64_t durable_vote;
	bool vote_changed;

	struct rlog log;
	uint64_t queued;        /* given to env->append up to here */
	uint64_t n_patient;     /* last entries, which wait: see raft_propose_patient() */
	uint64_t durable;       /* on the disk up to here */
	uint64_t gen;           /* generation of appends: one more after each truncation */
	uint64_t truncate_from; /* env must drop the entries from here on; 0: none */
	uint64_t commit;
	uint64_t applied;
	bool apply_later;      /* raft_apply_later() in this flush */
	bool applying;         /* see raft_is_applying() */
	size_t appended_bytes; /* since the last flush */
	uint64_t snapshot_index;
	uint64_t snapshot_term;

	struct config_since *configs; /* owned; ordered by index, the last one is in force */
	size_t n_configs;
	bool self_voter; /* this server is a voter of the configuration in force */

	enum raft_role role;
	uint64_t leader;
	uint64_t deadline_ms; /* of the election timer */
	bool role_changed;    /* the next flush tells env */
	bool config_changed;
	bool readonly;
	size_t reserve_used; /* bytes proposed since `readonly` was set */

	/* Follower. Each new term resets the fields from `matched` to `ack_due`. */
	uint64_t contact_ms;    /* when the leader was last heard */
	uint64_t matched;       /* the log equals the leader's up to here */
	uint64_t leader_commit; /* largest commit index announced by the leader */
	uint64_t round_seen;
	uint64_t round_acked;
	uint64_t acked; /* largest index acknowledged */
	bool ack_due;
	struct incoming incoming;

	/* Candidate. */
	bool stood;   /* own vote is durable, and the others have been asked for theirs */
	bool told_to; /* to stand, by TIMEOUT_NOW */

	/* The others: votes for a candidate, progress for a leader. */
	struct peer *peers; /* owned */
	size_t n_peers;

	/* Leader. */
	uint64_t term_start; /* index of the no-op of this term */
	uint64_t elected_ms;
	uint64_t round;
	bool round_wanted;
	bool heartbeat_due;
	uint64_t heartbeat_ms; /* when the next one is due */
	size_t uncommitted_bytes;
	size_t unsynced_bytes; /* size of the entries behind `durable` */
	uint64_t transfer_to;  /* 0: none */
	uint64_t transfer_deadline_ms;
	uint64_t transfer_sent_ms;
	uint64_t offer_ms;          /* full or slow disk: when to offer leadership again */
	uint64_t offer_wait_ms;     /* the wait before that, which doubles; 0: not offered yet */
	struct pending_read *reads; /* owned */
	size_t n_reads;
	size_t reads_cap;

	struct raft_msg *out; /* owned; without payload; they wait for a flush or for the disk */
	size_t n_out;
	size_t out_cap;
};

/* --- start.c ----------------------------------------------------------------------------- */

uint64_t raft_random(struct raft *r);
/* The next flush sends and writes the log up to here. */
uint64_t raft_due(const struct raft *r);

/* --- raft.c ------------------------------------------------------------------------------ */

/* Advance the time. A leader that was paused for longer than an election timeout checks its quorum
 * before anything else. */
void raft_clock(struct raft *r, uint64_t now_ms);
/* Queue a message without payload. It is sent once the term and vote that it states are durable
 * here. */
void raft_post(struct raft *r, const struct raft_msg *msg);
/* Takes the caller's reference. */
void raft_append_entry(struct raft *r, struct raft_entry *e);
void raft_truncate(struct raft *r, uint64_t from);
void raft_set_commit(struct raft *r, uint64_t index);
void raft_set_durable(struct raft *r, uint64_t index);
/* Is so much committed, but not yet on this leader's disk, that it must refuse proposals? */
bool raft_disk_is_behind(const struct raft *r);

/* --- message.c --------------------------------------------------------------------------- */

/* Returns NULL for a possible message, else what is wrong with it. */
const char *raft_message_fault(const struct raft *r, const struct raft_msg *msg);

/* --- election.c -------------------------------------------------------------------------- */

/* `term` is the current one or a later one. `leader` 0: unknown. */
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader);
/* Follow `leader`, which has sent a message as the leader of this term. False: this term has
 * another leader already. */
bool raft_follow(struct raft *r, uint64_t leader);
/* Has the leader been heard so recently that no candidate may unseat it (thesis 4.2.3)? */
bool raft_leader_is_alive(const struct raft *r);
void raft_reset_election_timer(struct raft *r);
void raft_election_tick(struct raft *r);
void raft_check_quorum(struct raft *r);
/* Stand for the next term, without a pre-vote. */
void raft_campaign(struct raft *r, bool told_to);
/* May this server stand for election? Only a voter whose term and log are durable. */
bool raft_may_stand(const struct raft *r);
/* Is this term's vote for `to` durable? */
bool raft_vote_is_durable(const struct raft *r, uint64_t to);
void raft_on_prevote_req(struct raft *r, const struct raft_msg *msg);
void raft_on_prevote_resp(struct raft *r, const struct raft_msg *msg);
void raft_on_vote_req(struct raft *r, const struct raft_msg *msg);
void raft_on_vote_resp(struct raft *r, const struct raft_msg *msg);

/* --- transfer.c -------------------------------------------------------------------------- */

void raft_on_timeout_now(struct raft *r, const struct raft_msg *msg);
void raft_transfer_tick(struct raft *r);
void raft_transfer_flush(struct raft *r);
/* If this leader's removal is committed, name a successor and step down. */
void raft_leave_if_removed(struct raft *r);

/* --- peer.c ------------------------------------------------------------------------------ */

struct peer *raft_peer_find(const struct raft *r, uint64_t id);
/* Has the peer answered within an election timeout? Always true until this server has led for that
 * long. */
bool raft_peer_is_alive(const struct raft *r, const struct peer *p);
/* Bring the table in line with the configuration. */
void raft_peers_sync(struct raft *r);
/* Reset the table at the start of a term of leadership. */
void raft_peers_start(struct raft *r);
/* Leadership is lost: drop the removed peers. */
void raft_peers_stop(struct raft *r);
void raft_peers_fini(struct raft *r);
/* Drop removed peers that know of their removal, or have had an election timeout to learn of it. */
void raft_peers_see_off(struct raft *r);
void raft_peer_probe(struct raft *r, struct peer *p, uint64_t next);
/* The largest value that a majority of the voters has reached. */
uint64_t raft_quorum_match(const struct raft *r);
uint64_t raft_quorum_round(const struct raft *r);
size_t raft_majority(const struct raft *r);

/* --- replication.c ----------------------------------------------------------------------- */

void raft_replication_tick(struct raft *r);
void raft_replicate(struct raft *r);
void raft_leader_commit(struct raft *r);
void raft_on_append_resp(struct raft *r, const struct raft_msg *msg);

/* --- follower.c -------------------------------------------------------------------------- */

void raft_on_append_req(struct raft *r, const struct raft_msg *msg);
void raft_follower_commit(struct raft *r);
void raft_follower_durable(struct raft *r);
void raft_follower_ack(struct raft *r);
/* A new term begins: nothing is matched, no round seen. */
void raft_follower_reset(struct raft *r);

/* --- snapshot.c -------------------------------------------------------------------------- */

void raft_send_snapshot(struct raft *r, struct peer *p);
void raft_peer_start_snapshot(struct raft *r, struct peer *p);
void raft_on_snapshot_req(struct raft *r, const struct raft_msg *msg);
void raft_on_snapshot_resp(struct raft *r, const struct raft_msg *msg);
void raft_incoming_fini(struct raft *r);

/* --- membership.c ------------------------------------------------------------------------ */

/* Takes `config`, which is in force from `index` on. */
void raft_config_push(struct raft *r, uint64_t index, struct raft_config *config);
/* `e`, a configuration, was appended to the log: put it in force. */
void raft_config_appended(struct raft *r, const struct raft_entry *e);
void raft_config_undo(struct raft *r, uint64_t from);
/* Drop the configurations that were replaced at `index` or before. */
void raft_config_forget(struct raft *r, uint64_t index);
void raft_configs_clear(struct raft *r);
uint64_t raft_config_index(const struct raft *r);

/* --- read_index.c ------------------------------------------------------------------------ */

/* Answer the reads that a majority has confirmed. After a loss of leadership, answer all of them
 * with ok = false. */
void raft_answer_reads(struct raft *r);

#endif
