/*
 * comparisons.c - servers compare their data (core/node/comparison.h) all through a run.
 *
 * No comparison may report a difference, whatever the faults are. At the end of the run, one part
 * of one server's state is changed behind the log, and a comparison must name just these two.
 */
#include "core/state/internal.h" /* first: it configures uthash */

#include "tests/sim/sim.h"

#include <inttypes.h>

#include "core/node/internal.h"
#include "core/reports/conditions.h"
#include "include/coordfs/problem.h"

#define EVERY_US (500 * SIM_MS) /* one of the servers begins a pass; arbitrary */
#define STEP_US (50 * SIM_MS)
#define WITHIN_US (60000 * SIM_MS) /* far more than a pass takes */
#define NAME "compared"
#define SLICE_MAX 2048u

/* Those that get a planted difference. tests/unit/node/altered_snapshot_test.c has all. */
static const char *const part_names[] = {"values", "queues", "locks"};

/* Get the servers that run. Returns their number. */
static size_t find_servers(struct sim *s, struct sim_node *ret_servers[SIM_IDS_MAX])
{
	size_t count = 0;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->nodes[id].presence == SIM_UP && !s->nodes[id].options.client) {
			ret_servers[count++] = &s->nodes[id];
		}
	}
	return count;
}

static void request(struct sim *s, struct sim_event *e)
{
	const struct sim_node *n = &s->nodes[1 + rng_below(&s->rng, s->next_id - 1)];

	(void)e;
	if (!s->chaos) {
		return;
	}
	if (n->presence == SIM_UP && !n->options.client) {
		comparison_request(n->node);
	}
	sim_at(s, s->now_us + rng_below(&s->rng, 2 * EVERY_US), 0, request);
}

void comparisons_start(struct sim *s)
{
	/* A slice may hold one object, or all of a part. */
	const uint32_t size = (uint32_t)rng_magnitude(&s->rng, 1, SLICE_MAX);

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		s->nodes[id].options.compared_slice_size = size;
	}
	sim_at(s, s->now_us, 0, request);
}

void comparisons_hurry(struct sim *s, bool on)
{
	struct sim_node *servers[SIM_IDS_MAX];

	for (size_t i = find_servers(s, servers); i-- > 0;) {
		servers[i]->node->o.compared_slice_size =
			on ? SLICE_MAX : servers[i]->options.compared_slice_size;
	}
}

/* --- a planted difference ------------------------------------------------------------------- */

static void run_on(struct sim *s, uint64_t deadline_us, const char *what)
{
	if (s->now_us > deadline_us) {
		sim_fail(s, "comparison", "%s", what);
	}
	sim_run_until(s, s->now_us + STEP_US);
}

/* All locks and jobs of the run are gone by now. */
static void make_objects(struct sim_node *n)
{
	ProtobufCBinaryData name = wire_name(NAME, strlen(NAME));
	Wire__LockAcquire acquire = WIRE__LOCK_ACQUIRE__INIT;
	Wire__QueuePush push = WIRE__QUEUE_PUSH__INIT;

	push.name = name;
	push.messages = &name;
	push.n_messages = 1;
	acquire.name = name;
	acquire.owner = UINT32_MAX;
	(void)turn_begin(n);
	(void)submit_command(n->node, WIRE_COMMAND(QUEUE_PUSH, queue_push, &push), NULL);
	(void)submit_command(n->node, WIRE_COMMAND(LOCK_ACQUIRE, lock_acquire, &acquire), NULL);
	turn_end(n);
}

static void plant(struct state *st, enum digest_part part)
{
	struct queue *q = queue_find(st, NAME, strlen(NAME));

	if (part == DIGEST_VALUES) {
		st->values->prev->gid++;
	} else if (part == DIGEST_QUEUES) {
		message_append(st, q, &(struct message){.id = queue_last_id(q) + 1});
	} else {
		lock_find(st, NAME, strlen(NAME))->holders->token++;
	}
}

static const char *detail_on(const struct sim_node *n)
{
	return core_problem_detail(node_core(n->node), PROBLEM_STATE_DIFFERS);
}

static bool is_comparing(const struct sim_node *n)
{
	return n->node->own->comparison.due || n->node->own->comparison.running;
}

void comparisons_find_planted(struct sim *s)
{
	const uint64_t deadline_us = s->now_us + WITHIN_US;
	const enum digest_part part = (enum digest_part)(s->options.seed % ARRAY_SIZE(part_names));
	struct sim_node *servers[SIM_IDS_MAX], *odd, *asker;
	const size_t count = find_servers(s, servers);
	char expected[128];

	if (count < 2) {
		return;
	}
	odd = servers[rng_below(&s->rng, count)];
	asker = servers[rng_below(&s->rng, count)];
	for (size_t i = 0; i < count; i++) {
		while (!node_lives(servers[i]->node)) {
			run_on(s, deadline_us, "a server has no lease");
		}
	}
	s->planting = true;
	make_objects(asker);
	while (state_lock(node_state(odd->node), NAME, strlen(NAME)) == NULL) {
		run_on(s, deadline_us, "the objects for a planted difference are not made");
	}
	SIM_TRACE(s, odd->id, "comparison.planted", "part=%s", part_names[part]);
	plant(odd->node->state, part);
	comparison_request(asker->node);
	while (is_comparing(asker) || detail_on(odd) == NULL) {
		run_on(s, deadline_us, "a planted difference is not found");
	}
	(void)snprintf(expected, sizeof expected, "%s%s", part_names[part],
		count == 2 ? "; " DETAIL_NO_MAJORITY : "");
	for (size_t i = 0; i < count; i++) {
		const char *detail = detail_on(servers[i]);

		if (detail != NULL &&
			(strcmp(detail, expected) != 0 || (servers[i] != odd && count > 2))) {
			sim_fail(s, "comparison",
				"node %" PRIu64 " differs in its %s, and node %" PRIu64
				" reports '%s'",
				odd->id, part_names[part], servers[i]->id, detail);
		}
	}
}
