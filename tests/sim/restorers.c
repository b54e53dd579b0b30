/*
 * restorers.c - see restorers.h. A job is known by its length, as the store may have its bytes.
 */
#include "tests/sim/restorers.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/backup.h"
#include "core/state/queues/queue.h"

#define PARTS 64u /* the bits of `confirmed` */
#define PART_JOBS 2u

static const struct core_name name = {"restored", sizeof "restored" - 1};

bool restorers_have(const struct state *st, const struct queue *q)
{
	return q == state_queue(st, name.bytes, name.len);
}

/* `parts`: a bit for each part whose jobs the node must have. */
static void check(struct sim_node *n, uint64_t parts)
{
	const struct queue *q = state_queue(node_state(n->node), name.bytes, name.len);
	unsigned copies[PARTS * PART_JOBS] = {0};
	struct message m = {0};

	while (q != NULL && queue_message_from(q, m.id + 1, &m)) {
		ASSERT(m.len < ARRAY_SIZE(copies));
		copies[m.len]++;
	}
	for (unsigned job = 0; job < ARRAY_SIZE(copies); job++) {
		/* Keys go early if the clocks are set forward while all servers are stopped. */
		if ((copies[job] > 1 && !n->sim->wall_clocks.restarted) ||
			(copies[job] == 0 && (parts >> job / PART_JOBS & 1) != 0)) {
			sim_fail(n->sim, "restore", "node %" PRIu64 " has job %u %u times", n->id,
				job, copies[job]);
		}
	}
}

/* core_restore_fn */
static void restored(void *arg, enum status st, const struct core_restored *result)
{
	struct sim_node *n = arg;
	struct restorers *all = &n->sim->restorers;

	all->on[n->id].restore = NULL;
	SIM_TRACE(n->sim, n->id, "restore", "part=%u status=%s repeated=%d", all->on[n->id].part,
		status_name(st), st == ST_OK && result->repeated);
	if (st == ST_OK) {
		all->confirmed |= UINT64_C(1) << all->on[n->id].part;
		check(n, UINT64_C(1) << all->on[n->id].part);
	}
}

static void send_part(struct sim_node *n, unsigned number)
{
	static const char bytes[PARTS * PART_JOBS];
	Wire__LookedMessage jobs[PART_JOBS], *refs[PART_JOBS];
	Wire__QueueSetAttr attr = WIRE__QUEUE_SET_ATTR__INIT;
	Wire__RestorePart part = WIRE__RESTORE_PART__INIT;
	uint8_t once = (uint8_t)number, packed[1024];

	for (unsigned i = 0; i < PART_JOBS; i++) {
		wire__looked_message__init(refs[i] = &jobs[i]);
		jobs[i].data = wire_name(bytes, number * PART_JOBS + i);
	}
	attr.protect = true;
	part.once = wire_name(&once, 1);
	part.attr = &attr;
	part.jobs = refs;
	part.n_jobs = PART_JOBS;
	n->sim->restorers.on[n->id].part = number;
	n->sim->restorers.on[n->id].restore = core_queue_restore(node_core(n->node), name,
		(struct core_bytes){packed, wire__restore_part__pack(&part, packed)}, restored, n);
}

/* core_queue_fn */
static void removed(void *sim, enum status st, uint64_t id)
{
	if (st == ST_OK) {
		sim_fail(sim, "protect", "the protected queue is removed or renamed");
	}
}

/* The next part is the first one that is not confirmed, or any before it. */
static void act(struct sim_node *n)
{
	struct restorers *all = &n->sim->restorers;
	const uint64_t dice = rng_below(&all->rng, 10);
	const unsigned next =
		(unsigned)__builtin_ctzll(~all->confirmed | UINT64_C(1) << (PARTS - 1));

	if (dice == 0) {
		(void)core_queue_remove(node_core(n->node), name, 0, removed, n->sim);
	} else if (dice == 1) {
		(void)core_queue_rename(node_core(n->node), name, 0, (struct core_name){"gone", 4},
			removed, n->sim);
	} else if (all->on[n->id].restore == NULL) {
		send_part(n, dice < 6 ? next : (unsigned)rng_below(&all->rng, next + 1));
	} else if (dice < 5) {
		restorers_node_gone(n->sim, n->id);
	}
}

static void wakes(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[1 + rng_below(&s->restorers.rng, s->next_id - 1)];

	if (!s->chaos) {
		return;
	}
	if (n->presence == SIM_UP && !n->options.client && !node_is_closed(n)) {
		(void)turn_begin(n);
		act(n);
		turn_end(n);
	}
	sim_at(s, s->now_us + rng_magnitude(&s->restorers.rng, 100, 1000 * SIM_MS), 0, wakes);
}

void restorers_start(struct sim *s)
{
	if (sim_has(s, WITH_RESTORES)) {
		s->restorers.rng.state = s->options.seed * 13 + 5;
		sim_at(s, s->now_us, 0, wakes);
	}
}

void restorers_node_gone(struct sim *s, uint64_t node)
{
	if (s->restorers.on[node].restore != NULL) {
		core_restore_forget(TAKE(s->restorers.on[node].restore));
	}
}

bool restorers_are_well(struct sim *s, char *why, size_t size)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->restorers.on[id].restore != NULL) {
			(void)snprintf(why, size, "the restore on node %u has no answer", id);
			return false;
		}
	}
	check(cluster_leader(s), s->restorers.confirmed);
	return true;
}
