/*
 * plant.h - known bugs of the node that a test can switch on.
 *
 * They show that the simulator would find such bugs. Without COORDFS_PLANT, every NODE_PLANTED() is
 * constant 0 and no code of it is left in the program.
 */
#ifndef COORDFS_PLANT_H
#define COORDFS_PLANT_H

#include <stdint.h>

enum node_plant {
	PLANT_LEASE_FROM_RECEIVE, /* the lease runs from the answer's arrival, not the request */
	PLANT_LEASE_NO_ROUND,     /* the leader answers a keep-alive without a heartbeat round */
	PLANT_EXPIRE_EARLY,       /* a new leader starts the timers of sessions in the past */
	PLANT_NO_FAILSTOP,        /* a node does not notice the end of its lease */
	PLANT_EXTEND_EXPIRING, /* the leader answers keep-alives after it has proposed the session's
				  end, or before it has applied an entry of its term */
	PLANT_RESEND_UNDEDUPED,      /* the leader appends a command that its log already has */
	PLANT_CANCEL_FORGOTTEN,      /* an interrupted wait is not cancelled in the log */
	PLANT_TIMEOUT_KEEPS_RANGE,   /* a request that timed out keeps its range */
	PLANT_WAITS_NOT_LOOKED_AT,   /* nodes do not report which tasks a wait blocks */
	PLANT_GIVE_UP_FORGETS_GRANT, /* a caller whose request was granted is told ST_CANCELLED */
	PLANT_QUEUE_PUSH_TWICE,      /* a push is submitted again at once if the session was lost */
	PLANT_QUEUE_SERVE_EARLY,     /* a new owner serves before it knows what is in flight */
	PLANT_QUEUE_NO_BARRIER,      /* an owner serves before it has applied what others had */
	PLANT_QUEUE_ENDING_UNLISTED, /* a node does not list messages that it is acknowledging */
	PLANT_QUEUE_OLD_VIEW,        /* a node takes a message from an owner of another view */
	PLANT_QUEUE_PASS_AHEAD,    /* later messages pass a reader that has fetched earlier ones */
	PLANT_QUEUE_EMPTY_UNASKED, /* a queue is called empty before all pushes are applied */
	PLANT_QUEUE_NO_DOUBT,      /* a node that has listed nothing is taken to hold nothing */
	PLANT_GRANT_AFTER_RETURN,  /* a node still uses a delegation that it is returning */
	PLANT_RETURN_FORGETS,      /* a returned delegation lacks the last of several holders */
	PLANT_DELEGATIONS_OUTLIVE, /* a node keeps its delegations when it loses its session */
	PLANT_CACHE_NO_BARRIER,    /* a node uses a line before it has applied others' writes */
	PLANT_CACHE_KERNEL_UNTOLD, /* a value changes while the kernel keeps its old pages */
	PLANT_CACHE_TWO_WRITERS,   /* a home grants a line before other nodes have returned it */
	PLANT_CACHE_SERVE_EARLY,  /* a new home grants lines before it knows which nodes have any */
	PLANT_CACHE_LOAN_IGNORED, /* a home lets a node write while others have the line on loan */
	PLANT_CACHE_LENT_WRITTEN, /* a home lends a line that a node may change */
	PLANT_CACHE_OUTLIVES,     /* a node keeps its lines when it loses its session */
	PLANT_CACHE_UNBOUNDED,    /* writes continue although none reaches main memory */
	PLANT_CACHE_COPY_FORGOTTEN, /* a node that gives a line away drops its unsaved change */
	PLANT_CACHE_TOLD_UNWRITTEN, /* a view begins before main memory has all known changes */
	PLANT_CLOCK_OF_LEADER,      /* the cluster's clock follows the leader's wall clock */
	PLANT_CLOCK_STEP_COUNTS, /* a step of the cluster's clock counts as time that has passed */
	PLANT_QUEUE_DUE_EARLY,   /* a new owner ends all delays at once */
	PLANT_QUEUE_DUE_NEVER,   /* a new owner does not look for delays */
	PLANT_QUEUE_PAUSE_IGNORED, /* the owner of a paused queue gives out messages */
	PLANT_STORE_UNWAITED,      /* the log gets a push before the store has its bytes */
	PLANT_STORE_GIVEN_UP,      /* bytes of a push are dropped when no caller waits for it */
	PLANT_STORE_SWEPT_EARLY,   /* bytes of a push are swept before the log has the push */
	PLANT_HANDOFF_TO_ANOTHER,  /* a late handoff ends a later wait of the same owner */
	PLANT_CONFIG_UNREADY,      /* the leader changes the membership before it is ready */
	PLANT_SNAPSHOT_CONFIG,     /* a snapshot has a configuration that is not committed */
	PLANT_RESUME_UNWARNED,     /* a process resumes a session before it warns former holders */
	PLANT_HANDOFF_OVERTAKES,   /* a lock is handed on before earlier releases are applied */
	PLANT_HANDOFF_PAST_GIVEN_UP,  /* a lock is handed on before earlier cancels are applied */
	PLANT_GUARD_LATE,             /* the guard counts the whole TTL from the keep-alive */
	PLANT_HOLDERS_NOT_KEPT,       /* a killed process leaves no holders of delegated locks */
	PLANT_RELEASES_NOT_KEPT,      /* a killed process leaves no releases that the log lacks */
	PLANT_CLIENT_NOT_FORWARDED,   /* a server keeps frames for the clients of others */
	PLANT_CLIENT_STALE_SNAPSHOT,  /* a server that is behind gives a client its snapshot */
	PLANT_CLIENT_MISSES_BREAK,    /* the feed lacks forced releases */
	PLANT_CLIENT_STALE_COUNTS,    /* the feed lacks counts that acks have changed */
	PLANT_CLIENT_QUEUE_UNSAID,    /* a client pops without saying so in the log */
	PLANT_CLIENT_LINE_UNSAID,     /* a client takes lines without saying so in the log */
	PLANT_CLIENT_LEASE_FROM_LINK, /* a new link extends a client's lease */
	PLANT_DEAD_MOUNT_IGNORED,     /* values change while a dead mount still shows them */
	PLANT_INHERITED_PAGES_STAY,  /* values change before the kernel has dropped the old pages */
	PLANT_TAKEOVER_RENEWS_LEASE, /* a successor counts a new lease from its takeover */
	PLANT_RESTART_LEAVES_PAGES,  /* a drain does not wait for the drop of inherited pages */
	PLANT_TAKEOVER_SHORTENS_TTL, /* a successor's shorter TTL counts at once */
	PLANT_CLIENT_USES_OUTLIVE,   /* a client counts on the uses of its ended session */
	PLANT_BREAK_WHILE_DOWN,      /* no successor signals the maker of a lock that was broken */
	PLANT_SNAPSHOT_BEFORE_CHUNKS, /* a snapshot is durable before its chunk files */
	PLANT_CLUSTER_LEASE_EARLY,    /* a new leader ends the leases of the cluster at once */
};

#ifdef COORDFS_PLANT
extern uint64_t coordfs_planted_node;
#define NODE_PLANTED(bug) ((coordfs_planted_node >> (bug)) & 1u)
#else
#define NODE_PLANTED(bug) 0
#endif

#endif
