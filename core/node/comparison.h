/*
 * comparison.h - servers compare their states, and the odd one reports the problem state_differs.
 *
 * A server makes a *pass* over its state, one slice (core/state/slice_digest.h) at a time:
 *
 *   asker    QueueAck{compare} ---> log      the command has no effect, and older releases skip it
 *   others   SliceDigest       ---> asker    of their state at that entry
 *   asker    SliceDiffers      ---> others   all digests, if they are not equal
 *
 * A server is odd unless more servers have its digest than any other one. Only two digests of the
 * same entry can make it so: a server that is silent, behind or damaged differs from nobody. The
 * problem ends when a whole pass of the odd server has found the part equal.
 */
#ifndef COORDFS_NODE_COMPARISON_H
#define COORDFS_NODE_COMPARISON_H

#include "core/base/base.h"
#include "core/state/slice_digest.h"

/* Of this server in one part; later ones are worse. */
enum standing {
	STANDING_WELL,
	STANDING_TIED,     /* as many servers had another digest as had its own */
	STANDING_OUTVOTED, /* more servers had another digest */
};

/* The slice for which this server has asked. */
struct comparison_round {
	uint64_t incarnation;
	uint64_t seq; /* of the command; 0: there is no round */
	enum digest_part part;
	uint64_t index;  /* of its entry; 0: not applied yet */
	uint64_t end_ms; /* with `index`: answers are awaited until then */
	uint64_t awaited[RAFT_SERVERS_MAX];
	size_t n_awaited;
	uint64_t nodes[RAFT_SERVERS_MAX]; /* that have a digest */
	uint64_t digests[RAFT_SERVERS_MAX];
	size_t n_digests;
};

struct comparison {
	bool due; /* begin a pass as soon as another server can take part */
	bool running;
	uint64_t next_ms;   /* no further slice before */
	uint64_t repeat_ms; /* an odd server begins another pass then */
	struct comparison_round round;
	uint64_t n_slices, n_compared; /* of this pass; the latter with another server */
	bool in_doubt[DIGEST_PARTS];   /* this pass has not shown that the part is equal */
	enum standing standing[DIGEST_PARTS];
};

/* Make a pass, after the one that is under way. */
void comparison_request(struct node *n);
void comparison_tick(struct node *n);
void comparison_applied(struct node *n, const struct applied_command *c);
/* A snapshot has replaced the state. */
void comparison_restored(struct node *n);
void comparison_digest_frame(struct node *n, uint64_t from, const Wire__SliceDigest *w);
void comparison_differs_frame(struct node *n, const Wire__SliceDiffers *w);

#endif
