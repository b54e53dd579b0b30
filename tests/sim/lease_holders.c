/*
 * lease_holders.c - the holders of lease_holders.h, and their checks.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/state/leases/cluster_lease.h"

#define PREFIX "leased-"

bool lease_holders_use(const struct lock *l)
{
	return strncmp(l->name, PREFIX, strlen(PREFIX)) == 0;
}

static struct core_name name_of(const struct sim_lease_holder *h)
{
	const char *name = h->slots != 0 ? PREFIX "pool" : PREFIX "lock";

	return (struct core_name){name, strlen(name)};
}

static bool relies(const struct sim_lease_holder *h)
{
	return h->sim != NULL && h->sim->now_us < h->until_us;
}

/* --- checks ----------------------------------------------------------------------------------- */

static void check_alone(const struct sim_lease_holder *h)
{
	for (unsigned i = 0; relies(h) && i < SIM_LEASE_HOLDERS; i++) {
		const struct sim_lease_holder *other = &h->sim->lease_holders[i];

		if (other != h && strcmp(other->lock, h->lock) == 0 &&
			!(h->shared && other->shared) &&
			(relies(other) || other->token >= h->token)) {
			sim_fail(h->sim, "cluster lease",
				"%s has %s with the token %" PRIu64 ", and %s with %" PRIu64,
				h->ref.id, h->lock, h->token, other->ref.id, other->token);
		}
	}
}

static void check_state(const struct sim_lease_holder *h, const struct sim_node *n)
{
	const struct state *st = node_state(n->node);
	const struct cluster_lease *l = state_lease(st, h->serial);
	const struct claim *c = l != NULL ? cluster_lease_claim(st, l, name_of(h), h->slots) : NULL;

	if (relies(h) && state_index(st) >= h->token >> LOCK_TOKEN_SHIFT &&
		(c == NULL || c->token != h->token)) {
		sim_fail(h->sim, "cluster lease",
			"node %" PRIu64 " has ended the grant of %s %" PRIu64 " us early", n->id,
			h->ref.id, h->until_us - h->sim->now_us);
	}
	if (c != NULL && c->token != 0 && l->session.n_claims != 1) {
		sim_fail(h->sim, "cluster lease", "%s has a slot, and claims another", h->ref.id);
	}
}

static void check_states(const struct sim_lease_holder *h)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (cluster_runs(&h->sim->nodes[id])) {
			check_state(h, &h->sim->nodes[id]);
		}
	}
}

bool lease_holders_are_well(struct sim *s, char *why, size_t size)
{
	const struct cluster_lease *l = state_leases(node_state(cluster_leader(s)->node));

	if (l != NULL) {
		(void)snprintf(why, size, "the lease %s does not end", l->id);
	}
	return l == NULL;
}

/* --- what a holder does ----------------------------------------------------------------------- */

static void wakes(struct sim *s, struct sim_event *e);

static void plan(struct sim_lease_holder *h, uint64_t most_ms)
{
	struct sim *s = h->sim;
	struct sim_event *e =
		sim_at(s, s->now_us + rng_between(&s->rng, 1, most_ms * SIM_MS), 0, wakes);

	e->a = (uint64_t)(h - s->lease_holders);
	e->b = ++h->plan;
}

static void find_grant(void *arg, const struct core_lease_lock *lock)
{
	struct sim_lease_holder *h = arg;

	if (lock->token == h->token) {
		h->does = HOLDER_RENEWS;
	}
}

/* core_lease_fn */
static void answered(
	void *arg, enum status st, const struct core_lease *l, const struct core_lease_lock *lock)
{
	struct sim_lease_holder *h = arg;
	struct sim *s = h->sim;
	const bool is_gone = st == ST_NOT_FOUND || st == ST_DENIED;

	h->op = NULL;
	SIM_TRACE(
		s, h->at, "lease", "id=%s does=%d status=%s", h->ref.id, h->does, status_name(st));
	sim_hash_u64(s, st, h->at);
	if (st == ST_OK && h->does == HOLDER_ACQUIRES) {
		(void)snprintf(h->lock, sizeof h->lock, "%.*s", (int)lock->name.len,
			(const char *)lock->name.bytes);
		h->serial = l->serial;
		h->token = lock->token;
		h->does = HOLDER_RENEWS;
	} else if (st == ST_OK && h->does == HOLDER_RENEWS) {
		h->does = HOLDER_ACQUIRES;
		core_lease_locks(node_core(s->nodes[h->at].node), l->serial, find_grant, h);
	} else if (st == ST_OK || is_gone) {
		h->does = HOLDER_ACQUIRES;
	}
	if (st == ST_OK && h->does == HOLDER_RENEWS) {
		h->until_us = MAX(h->until_us, h->sent_us + l->sure_ms * SIM_MS);
		check_alone(h);
	}
	check_states(h);
	/* A long silence lets the lease end. */
	plan(h, rng_permille(&s->rng, 50) ? 3 * h->ref.ttl_ms : h->ref.ttl_ms / 3);
}

static void ask(struct sim_lease_holder *h, struct sim_node *n)
{
	struct core *c = node_core(n->node);
	struct rng *rng = &h->sim->rng;

	h->at = n->id;
	h->life = n->life;
	h->sent_us = h->sim->now_us;
	h->gave_up = false;
	if (h->does == HOLDER_RENEWS && rng_permille(rng, 100)) {
		h->does = HOLDER_RELEASES; /* until that is answered */
		h->until_us = 0;
	}
	if (h->does == HOLDER_ACQUIRES) {
		struct core_lease_ref ref = h->ref;
		const struct core_lock_request req = {.name = name_of(h),
			.shared = h->shared,
			.wait = rng_permille(rng, 800),
			.slots = h->slots};

		ref.ttl_ms -= h->plan % 3 == 0 ? ref.ttl_ms / 2 : 0;
		h->op = h->plan % 4 == 0 ? core_lease_await(c, &ref, &req, answered, h)
					 : core_lease_lock(c, &ref, &req, answered, h);
	} else if (h->does == HOLDER_RENEWS && h->plan % 3 == 0 && relies(h)) {
		struct core_lease_ref brief = h->ref; /* as for a pop with a short ttl */

		brief.ttl_ms = h->ref.ttl_ms / 8;
		h->op = core_lease_renew(c, &brief, true, answered, h);
	} else if (h->does == HOLDER_RENEWS) {
		h->op = core_lease_renew(c, &h->ref, false, answered, h);
	} else {
		h->op = core_lease_unlock(c, &h->ref,
			&(struct core_lease_release){name_of(h), h->slots, h->token}, answered, h);
	}
}

/* The answer is late: end the wait, and the next time disconnect. The node learns that at once,
 * even if it is paused. */
static void lose_patience(struct sim_lease_holder *h)
{
	struct sim_node *n = &h->sim->nodes[h->at];

	if (!cluster_runs(n) || n->life != h->life) {
		h->op = NULL;
	} else if (h->does == HOLDER_ACQUIRES && !h->gave_up) {
		h->gave_up = true;
		core_lease_give_up(node_core(n->node), h->op, rng_permille(&h->sim->rng, 500));
	} else {
		core_lease_forget(node_core(n->node), TAKE(h->op));
	}
}

static void wakes(struct sim *s, struct sim_event *e)
{
	struct sim_lease_holder *h = &s->lease_holders[e->a];

	if (h->plan != e->b) {
		return;
	}
	check_states(h);
	if (h->op != NULL) {
		lose_patience(h);
	}
	if (s->chaos || h->op != NULL) {
		plan(h, h->ref.ttl_ms);
	}
	for (unsigned tries = 0; s->chaos && h->op == NULL && tries < SIM_IDS_MAX; tries++) {
		struct sim_node *n = &s->nodes[rng_between(&s->rng, 1, SIM_IDS_MAX)];

		if (n->presence == SIM_UP && !node_is_closed(n) &&
			rules_token(s, n->id) == h->scope && turn_begin(n)) {
			ask(h, n);
			turn_end(n);
			return;
		}
	}
}

void lease_holders_start(struct sim *s)
{
	for (unsigned i = 0; sim_has(s, WITH_CLUSTER_LEASES) && i < SIM_LEASE_HOLDERS; i++) {
		struct sim_lease_holder *h = &s->lease_holders[i];

		h->sim = s;
		(void)snprintf(h->ref.id, sizeof h->ref.id, "holder-%u", i);
		h->ref.ttl_ms =
			(uint32_t)rng_between(&s->rng, s->profile.ttl_ms / 4, s->profile.ttl_ms);
		h->scope = rules_token(s, rng_between(&s->rng, 1, SIM_IDS_MAX));
		h->slots = i % 2 == 0 ? 2 : 0;
		h->shared = h->slots == 0 && rng_permille(&s->rng, 400);
		plan(h, h->ref.ttl_ms);
	}
}
