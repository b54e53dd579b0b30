/*
 * base.h - what all parts of a node build on: its struct, its session, frames to other nodes.
 *
 * Each part (store/, locks/, queues/, cache/, reports/, node/) has a struct of its own, which only
 * its own files see. The base calls the parts only through the function pointers that it is given.
 */
#ifndef COORDFS_BASE_H
#define COORDFS_BASE_H

#include "core/base/author.h"
#include "core/base/cluster_clock.h"
#include "core/base/bearer.h"
#include "core/base/command.h"
#include "core/base/env.h"
#include "core/base/options.h"
#include "core/base/quota.h"
#include "core/base/submit.h"
#include "core/base/ages.h"
#include "core/base/uses.h"
#include "core/ring.h"
#include "core/wire.h"

enum lease_state {
	LEASE_NONE,    /* no session; an open will be sent when a leader is known */
	LEASE_OPENING, /* an open with `nonce` is under way */
	LEASE_OPENED,  /* in the log, no keep-alive answered yet: the node may hold nothing */
	LEASE_LIVE,    /* the node may rely on the session until `end_ms` */
	LEASE_CLOSED,  /* the node is stopping: no session will be opened any more */
};

/* This node's session, and the lease that lets the node rely on it (core/node/lease.c). */
struct lease {
	enum lease_state state;
	uint64_t session; /* 0: none */
	uint64_t incarnation;
	uint64_t predecessor; /* the incarnation that this one has replaced; 0: none */
	uint64_t opened; /* the last incarnation that this process has opened, even if it is lost */
	uint64_t end_ms;
	uint64_t lost_ms;  /* when the last session was lost; at first, the node's start */
	uint64_t heard_ms; /* when the last answered keep-alive was sent; at first, the start */
	struct journal_lease saved; /* as the journal has it */
	struct lease_own *own;      /* borrowed: for lease.c only */
};

/* What a client mount has in the place of Raft (core/node/client.c). */
struct server_link {
	uint64_t server; /* 0: there is no link */
	bool synced;     /* the state is from this link's snapshot, and follows its feed */
	bool revoked;    /* node_server_revoked() */
	uint64_t leader; /* as the server says, and the next two, too */
	uint64_t term;
	struct raft_config members;               /* owned */
	uint64_t limited_by;                      /* as in ServerView */
	uint64_t scope;                           /* likewise */
	bool was_unlimited;                       /* likewise */
	char token_name[CORE_TOKEN_NAME_MAX + 1]; /* likewise */
};

/* What the node knows of damage on its disk (core/node/repair.c). */
struct damage_report {
	uint64_t chunks;     /* that cannot be read now */
	uint64_t lost;       /* of these: no node has a copy */
	bool snapshot;       /* the newest one is damaged */
	bool stalled;        /* the next entry of the log needs a damaged chunk */
	uint64_t stalled_ms; /* since when */
};

struct node {
	struct node_options o;
	const struct env *env;
	struct core_listener listener;
	struct raft *raft;        /* owned; NULL on a client */
	struct raft_config moves; /* the members that have moved: core/node/moves.c */
	struct server_link link;  /* of a client */
	struct own_uses uses;     /* of a client */
	struct rights *rights;    /* of a client's token; owned; NULL: no limits */
	struct state *state;      /* owned */
	uint64_t now_ms;
	uint64_t unix_ms; /* of `clock` */
	struct cluster_clock clock;
	uint64_t random; /* state of the generator */
	struct lease lease;
	struct ring ring;        /* of the live sessions */
	struct ring former_ring; /* the ring before the last change */
	struct wire_buf out;     /* scratch for one frame */
	struct {
		uint64_t due_ms;              /* of the next questions about old queues */
		uint64_t read_ms;             /* a client asks until then */
		uint64_t pending_ms;          /* and waits for its first answers until then */
		bool cut;                     /* there are more old queues than questions */
		uint8_t overdue[WAIT_KINDS_]; /* checks in a row that have found a hang:
						 reports/hangs.c */
	} problems;
	uint64_t no_space_ms;     /* the leader's disk is full: refuse operations until then */
	uint64_t messages_pushed; /* by all nodes, since the first session of this process */
	uint64_t messages_done;
	struct ages ages;   /* of messages */
	bool low_space;     /* the log uses its reserve */
	uint64_t disk_free; /* bytes; `disk_size` 0: not known yet */
	uint64_t disk_size;
	bool lacks_inodes;
	const char *takeover; /* how it has ended, as in the log; NULL: there was none */
	struct disk_quota disk_quota;
	struct {
		uint64_t heap, resident;
	} memory; /* node_memory() */
	struct damage_report damage;
	bool failed; /* env->fatal was called: send nothing any more */
	bool stopping;
	bool draining; /* a new process is about to take over: keep nothing that only this one knows
			*/
	bool taking_over;         /* this process takes over, until front-ends have asked again */
	struct commands commands; /* owned */

	const struct core_token *bearers; /* borrowed: core_set_bearers() */
	size_t n_bearers;
	const struct core_author *acting; /* borrowed: CORE_ACT_AS(); NULL: the node itself */

	/* Given by node.c: handles a frame that this node sends to itself, within the call. */
	void (*receive)(struct node *n, uint64_t from, const Wire__Frame *f);
	/* Given by node.c: sends a frame that is from or to a client. false: it is neither. */
	bool (*route)(struct node *n, uint64_t to, const Wire__Frame *f);
	/* Given by node.c: asks the leader up to which index the log is committed now. Returns the
	 * number of the question. */
	uint64_t (*ask_commit)(struct node *n);
	/* Given by node.c: gets the leader's answer. false: there is none yet. */
	bool (*told_commit)(const struct node *n, uint64_t question, uint64_t *ret_index);
	/* Given by node.c: the rights of another node. NULL: it is no client with limits. */
	const struct rights *(*rights_of)(const struct node *n, uint64_t node);
	/* Given by node.c: the token of a client's link. NULL: unknown. */
	const struct core_token *(*token_of)(const struct node *n, uint64_t client);
	/* Given by node.c: reports that the client's token lacks a right. */
	void (*denied)(struct node *n, uint64_t client, const struct access *lacks);
	/* Given by node.c: a change of a value that was made here is lost, but not the session. */
	void (*write_lost)(struct node *n);
	/* Given by leases/: core_grant_prepared() for a grant that locks/ does not know. */
	void (*lease_grant_prepared)(struct node *n, uint64_t id);
	/* Given by node.c: reports changes of locks that are delegated to this node. */
	struct state_hooks local_hooks;

	/* Owned; only the files of each part know its struct. */
	struct submit *submit;
	struct store *store;
	struct locks *locks;
	struct cluster_leases *cluster_leases;
	struct queues *queues;
	struct caches *caches;
	struct history_ops *history_ops;
	struct clients *clients;
	struct news *news;
	struct reach *reach;
	struct conditions *conditions;
	struct settings *settings;
	struct progress *progress;
	struct proof *proof;
	struct fresh_proof *fresh_proof;
	struct past *past;
	struct used_token *used_tokens;
	struct node_own *own;
};

static inline struct node *node_of_core(struct core *c)
{
	return (struct node *)(void *)c;
}

static inline struct core *core_of_node(struct node *n)
{
	return (struct core *)(void *)n;
}

static inline bool node_leads(const struct node *n)
{
	return !n->o.client && raft_leader_ready(n->raft);
}

/* 0: no leader is known. */
static inline uint64_t node_leader(const struct node *n)
{
	return n->o.client ? n->link.leader : raft_leader(n->raft);
}

static inline uint64_t node_term(const struct node *n)
{
	return n->o.client ? n->link.term : raft_term(n->raft);
}

/* The newest configuration that this node knows. */
const struct raft_config *node_members(const struct node *n);
/* Where to dial a member. This node may know of a move that the configuration lacks. Borrowed. */
const char *member_address(const struct node *n, const struct raft_server *s);

/* Is the lease live? Else this node grants, gives and takes nothing. */
static inline bool node_lives(const struct node *n)
{
	return n->lease.state == LEASE_LIVE;
}

/* No leader has answered for so long: it is more than an election. */
#define CUT_OFF_MS UINT64_C(3000)

static inline bool node_is_cut_off(const struct node *n)
{
	return n->now_ms >= n->lease.heard_ms + MAX(CUT_OFF_MS, (uint64_t)n->o.ttl_ms / 2);
}

/* The answer to each new operation; ST_OK: the node takes operations. */
static inline enum status node_refusal(const struct node *n)
{
	return n->stopping ? ST_SHUTDOWN : n->link.revoked ? ST_REVOKED : ST_OK;
}

/* A random number other than 0. */
uint64_t node_draw(struct node *n);
void node_send_frame(struct node *n, uint64_t to, const Wire__Frame *frame);
/* The same on the stream to another member, and on a client's link. */
void node_send_to_member(struct node *n, uint64_t to, const Wire__Frame *frame);
void node_send_to_members(struct node *n, const Wire__Frame *frame); /* all others */
void node_send_to_server(struct node *n, const Wire__Frame *frame);
/* The lowest number for the pops and requests of this node's session. A client's session begins
 * no view, so owners and homes may still know numbers of its earlier processes. */
uint64_t node_first_number(const struct node *n);
/* Put a record into the journal, and remove it. */
void node_save(
	const struct node *n, enum journal_kind kind, uint64_t id, const ProtobufCMessage *w);
void node_unsave(const struct node *n, enum journal_kind kind, uint64_t id);
/* Returns a member that cannot apply commands of this format, or has not said yet that it can; 0:
 * all can. */
uint64_t members_lacking(const struct node *n, uint32_t format);
/* Why the store cannot be used, for people. NULL: it can, or there is none. */
const char *store_fault(const struct node *n);
/* Report that this client's token lacks a right, unless `allowed`. Returns `allowed`. */
bool node_report_unless(struct node *n, bool allowed, const struct access *lacks);
/* Others have waited for an answer of the node since then. Has the leader end the session of a
 * client whose token does not allow so long a wait. */
void node_waits_for(struct node *n, uint64_t node, uint64_t since_ms);
/* The deadline of an operation during which the kernel keeps a directory locked. */
uint64_t names_deadline(const struct node *n);

#endif
