/*
 * tours.c - begins tours, and takes them from step to step.
 */
#include "tests/sim/tours.h"

#include <inttypes.h>
#include <stdio.h>

#define PREFIX "tour-"
#define POLL_US (50 * SIM_MS)

static const struct tour_kind *const kinds[] = {&tour_of_values, &tour_of_secrets,
	&tour_of_ephemeral_values, &tour_of_queues, &tour_of_leased_messages, &tour_of_names,
	&tour_of_notices, &tour_of_leases, &tour_of_reports, &tour_of_readiness, &tour_of_snapshots,
	&tour_of_tokens};

struct tours {
	struct rng rng;
	uint32_t n_begun;
	struct tour on[SIM_IDS_MAX + 1];
};

bool tours_use(const char *lock)
{
	return strncmp(lock, PREFIX, strlen(PREFIX)) == 0;
}

bool tour_is_named(const struct tour *t, struct core_name name)
{
	return name.len == t->name.len && memcmp(name.bytes, t->text, name.len) == 0;
}

/* --- steps ------------------------------------------------------------------------------------ */

/* Free what the node would not free. */
static void forget(struct tour *t)
{
	if (t->look != NULL) {
		core_look_end(t->core, TAKE(t->look));
	}
	core_watch_end(&t->watch);
	t->kind = NULL;
}

static void end(struct tour *t, const char *how)
{
	SIM_TRACE(t->node->sim, t->node->id, "tour", "%s %s at step %td", t->text, how,
		t->step - t->kind->steps);
	if (t->kind->leave != NULL) {
		t->kind->leave(t);
	}
	forget(t);
}

/* Has the tour still all that it has got? */
static bool may_go_on(const struct tour *t)
{
	struct core_health health;

	core_health(t->core, &health);
	return health.session && health.incarnation == t->incarnation && !node_is_closed(t->node) &&
	       (t->until_us == 0 || t->node->sim->now_us < t->until_us);
}

static void run(struct tour *t)
{
	if (t->step->run == NULL) {
		end(t, "is complete");
	} else if (!may_go_on(t)) {
		end(t, "is given up");
	} else {
		t->step->run(t);
	}
}

void tour_go_on(struct tour *t)
{
	t->step++;
	run(t);
}

static void repeats(struct sim *s, struct sim_event *e)
{
	run(&s->tours->on[e->node]);
}

void tour_await(struct tour *t, bool is_so)
{
	if (is_so) {
		tour_go_on(t);
	} else {
		sim_at(t->node->sim, t->node->sim->now_us + POLL_US, t->node->id, repeats);
	}
}

static bool tells_of_a_fault(enum status st)
{
	return st == ST_TIMEOUT || st == ST_LOST || st == ST_STALE || st == ST_SHUTDOWN ||
	       st == ST_NO_SPACE || st == ST_TOO_OLD;
}

void tour_answered(void *tour, enum status st, uint64_t result)
{
	struct tour *t = tour;

	TOUR_CHECK(t, t->kind != NULL);
	sim_hash_u64(t->node->sim, st, result);
	if (tells_of_a_fault(st) || !may_go_on(t)) {
		end(t, status_name(st));
		return;
	}
	if (st != t->step->expected) {
		sim_fail(t->node->sim, "tour", "%s on node %" PRIu64 " gets %s from step %td of %s",
			t->text, t->node->id, status_name(st), t->step - t->kind->steps,
			t->kind->name);
	}
	t->result = result;
	tour_go_on(t);
}

void tour_done(void *tour, enum status st)
{
	tour_answered(tour, st, 0);
}

const struct core_lease_ref *tour_new_lease(struct tour *t)
{
	(void)snprintf(t->ref.id, sizeof t->ref.id, "%s", t->text);
	t->ref.ttl_ms = t->node->sim->profile.ttl_ms;
	t->leased_us = t->node->sim->now_us;
	return &t->ref;
}

void tour_leased(
	void *tour, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct tour *t = tour;

	if (t->until_us == 0) {
		t->lease = st == ST_OK ? *l : t->lease;
		t->until_us = t->leased_us + t->lease.sure_ms * SIM_MS;
	}
	tour_answered(t, st, lock != NULL ? lock->token : 0);
}

/* --- the run ---------------------------------------------------------------------------------- */

static bool fits(const struct tour_kind *kind, const struct sim_node *n)
{
	const unsigned features = n->sim->options.features;

	return (features & kind->needs) == kind->needs && (features & kind->bars) == 0 &&
	       (kind->on_clients || !n->options.client) &&
	       !((kind->needs & WITH_VALUES) != 0 && rules_only_read(n->sim, n->id));
}

static void begins(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	struct tour *t = &s->tours->on[n->id];
	const struct tour_kind *kind = kinds[rng_below(&s->tours->rng, ARRAY_SIZE(kinds))];
	struct core_health health;

	core_health(node_core(n->node), &health);
	if (t->kind != NULL || !health.session || !fits(kind, n)) {
		return;
	}
	*t = (struct tour){n, node_core(n->node), kind, kind->steps, health.incarnation,
		.serial = ++s->tours->n_begun};
	(void)snprintf(t->text, sizeof t->text, PREFIX "%" PRIu32, t->serial);
	t->name = (struct core_name){t->text, strlen(t->text)};
	run(t);
}

static void wakes(struct sim *s, struct sim_event *e)
{
	const uint64_t id = rng_between(&s->tours->rng, 1, SIM_IDS_MAX);

	if (!s->chaos || s->tours->n_begun >= TOURS_MAX) {
		return;
	}
	if (s->nodes[id].presence == SIM_UP) {
		sim_at(s, s->now_us, id, begins);
	}
	sim_at(s, s->now_us + rng_between(&s->tours->rng, 1, 100 * SIM_MS), 0, wakes);
}

void tours_start(struct sim *s)
{
	if (sim_has(s, WITH_TOURS)) {
		s->tours = xcalloc(1, sizeof *s->tours);
		s->tours->rng.state = s->options.seed * 17 + 7;
		sim_at(s, s->now_us, 0, wakes);
	}
}

void tours_node_gone(struct sim_node *n)
{
	if (n->sim->tours != NULL) {
		forget(&n->sim->tours->on[n->id]);
	}
}

bool tours_are_well(struct sim *s, char *why, size_t size)
{
	for (unsigned id = 1; s->tours != NULL && id <= SIM_IDS_MAX; id++) {
		const struct tour *t = &s->tours->on[id];

		if (t->kind != NULL) {
			(void)snprintf(why, size, "%s on node %u stays at step %td of %s", t->text,
				id, t->step - t->kind->steps, t->kind->name);
			return false;
		}
	}
	return true;
}
