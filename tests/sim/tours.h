/*
 * tours.h - users who call the operations that no other user calls, in runs with WITH_TOURS.
 *
 * A tour is a fixed list of steps on one node, amid the faults of the run. It works on locks,
 * queues and values that have names of its own, so each step knows the result that it must get. A
 * tour is given up when its node loses the session, or when an answer says that the cluster is in
 * trouble.
 *
 * A new operation of include/coordfs/ needs a step in one of the files tour_*.c, unless it belongs
 * to the users of a model. Until then, `sim --every-operation` fails.
 */
#ifndef COORDFS_SIM_TOURS_H
#define COORDFS_SIM_TOURS_H

#include "tests/sim/sim.h"

#define TOURS_MAX 60u /* of one run; arbitrary */

/* A node has one tour at a time. */
struct tour {
	struct sim_node *node;
	struct core *core;
	const struct tour_kind *kind; /* NULL: none is under way */
	const struct tour_step *step;
	uint64_t incarnation;
	uint64_t until_us; /* the tour is given up then; 0: never */
	uint32_t serial;
	char text[16];
	struct core_name name; /* has the bytes of `text` */
	uint64_t result;       /* of the step before */

	/* What steps keep for later ones. */
	uint64_t dir, file, queue, id, owner, token, version, index, moment_us;
	unsigned calls; /* of a callback that counts */
	bool holds_snapshot;
	struct core_op *op;
	struct core_cache_op *cache_op;
	struct core_pop *pop;
	struct core_withheld withheld;
	struct core_look *look;
	struct core_ready_check *ready_check;
	struct core_watch watch;
	struct core_lease_ref ref;
	struct core_lease lease;
	uint64_t leased_us; /* when the tour has asked for its lease */
	char second[32];    /* another name */
};

/* `run` ends with one operation whose callback calls tour_answered(), or with tour_go_on() or
 * tour_await(). The next step runs within that callback. */
struct tour_step {
	void (*run)(struct tour *t); /* NULL: the end */
	enum status expected;
};

struct tour_kind {
	const char *name;
	const struct tour_step *steps;
	unsigned needs, bars; /* features */
	bool on_clients;
	void (*leave)(struct tour *t); /* lets go of what the tour holds; may be NULL */
};

extern const struct tour_kind tour_of_values, tour_of_secrets, tour_of_ephemeral_values;
extern const struct tour_kind tour_of_queues, tour_of_leased_messages;
extern const struct tour_kind tour_of_names, tour_of_notices, tour_of_leases;
extern const struct tour_kind tour_of_reports, tour_of_readiness, tour_of_snapshots, tour_of_tokens;

/* --- for steps -------------------------------------------------------------------------------- */

#define TOUR_NAME(text) ((struct core_name){(text), sizeof(text) - 1})
#define TOUR_CHECK(t, fact)                                                                        \
	((fact) ? (void)0                                                                          \
		: sim_fail((t)->node->sim, "tour", "%s on node %u: %s(): not so: %s", (t)->text,   \
			  (unsigned)(t)->node->id, __func__, #fact))

/* core_lock_fn, core_cache_fn, core_queue_fn */
void tour_answered(void *tour, enum status st, uint64_t result);
/* The same for operations without a result. */
void tour_done(void *tour, enum status st);
/* core_lease_fn. The tour lasts only as long as its lease is certain to. */
void tour_leased(
	void *tour, enum status st, const struct core_lease *l, const struct core_lease_lock *lock);
/* Call it right before the operation that makes the lease. */
const struct core_lease_ref *tour_new_lease(struct tour *t);
void tour_go_on(struct tour *t);
/* Go on if `is_so`, and otherwise repeat the step later. The run fails if that never ends. */
void tour_await(struct tour *t, bool is_so);
bool tour_is_named(const struct tour *t, struct core_name name);

/* --- for the run ------------------------------------------------------------------------------ */

void tours_start(struct sim *s);
void tours_node_gone(struct sim_node *n);
/* The node's process has taken over: return the messages that the tours of the former one had. */
void tours_taken_over(struct sim_node *n);
bool tours_are_well(struct sim *s, char *why, size_t size);
/* Is it the name of a tour's lock? A tour that is given up may leave its locks behind. */
bool tours_use(const char *lock);

#endif
