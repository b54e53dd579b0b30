/*
 * heirs.c - processes that go on after one that was killed, under the same mount.
 *
 *    killed --> its clients keep their locks --started in time--> the next process takes over
 *                        \--the lease ends--> the guard tells them, and the mount ends
 *
 * Clients that were asking ask again when the next process has the session. All other users of the
 * node end with the killed process.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <utlist.h>

#include "core/node/left.h"

struct sim_record {
	enum journal_kind kind;
	uint64_t id;
	uint8_t *bytes; /* owned */
	size_t len;
	struct sim_record *prev, *next;
};

static void record_free(struct sim_record **list, struct sim_record *r)
{
	DL_DELETE(*list, r);
	free(r->bytes);
	free(r);
}

static void records_free(struct sim_record **list)
{
	while (*list != NULL) {
		record_free(list, *list);
	}
}

void heirs_keep(
	struct sim_node *n, enum journal_kind kind, uint64_t id, const void *bytes, size_t len)
{
	struct sim_record *r = n->records;

	if (!n->sim->profile.heirs) {
		return;
	}
	while (r != NULL && (r->kind != kind || r->id != id)) {
		r = r->next;
	}
	if (bytes == NULL) {
		if (r != NULL) {
			record_free(&n->records, r);
		}
		return;
	}
	if (r == NULL) {
		r = xcalloc(1, sizeof *r);
		r->kind = kind;
		r->id = id;
		DL_APPEND(n->records, r);
	}
	free(r->bytes);
	r->bytes = xmemdup(bytes, len);
	r->len = len;
}

void heirs_forget(struct sim_node *n)
{
	n->heir.waits = false;
	records_free(&n->records);
	records_free(&n->heir.records);
}

/* --- the end of the killed process ---------------------------------------------------- */

static void guard_marks(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->a];

	if (n->heir.waits && n->heir.session == e->b) {
		n->lost = true;
	}
}

static void holders_have_ended(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->a];

	if (n->heir.waits && n->heir.session == e->b) {
		SIM_TRACE(s, n->id, "heir.none", "session=%" PRIu64, n->heir.session);
		clients_session_lost(n);
		owners_session_lost(n);
		if (n->presence == SIM_DOWN) {
			heirs_forget(n);
			clients_node_gone(s, n->id);
			owners_node_gone(s, n->id);
		}
	}
}

static void at_clock(
	struct sim_node *n, uint64_t clock_ms, void (*run)(struct sim *s, struct sim_event *e))
{
	struct sim *s = n->sim;
	uint64_t rest_ms = clock_ms - MIN(node_clock_ms(n), clock_ms);
	struct sim_event *e = sim_at(s,
		s->now_us + rest_ms * SIM_MS * 1000000 / (uint64_t)(1000000 + n->drift_ppm), 0,
		run);

	e->a = n->id;
	e->b = n->heir.session;
}

bool heirs_begin(struct sim_node *n)
{
	if (n->heir.waits) { /* killed again, before it had taken over */
		records_free(&n->records);
		return true;
	}
	if (!n->sim->profile.heirs || n->dying || node_session(n->node) == 0 ||
		node_clock_ms(n) >= node_lease_end(n->node)) {
		return false;
	}
	n->heir.waits = true;
	n->heir.session = node_session(n->node);
	n->heir.incarnation = node_incarnation(n->node);
	n->heir.lease_end_ms = node_lease_end(n->node);
	records_free(&n->heir.records);
	n->heir.records = TAKE(n->records);
	at_clock(n, node_guard_ms(n->node), guard_marks);
	at_clock(n, clients_end_ms(n), holders_have_ended);
	return true;
}

/* --- the next process ----------------------------------------------------------------- */

void heirs_start(struct sim_node *n, struct node_start *start)
{
	struct left left;
	uint8_t *packed;

	if (!n->heir.waits) {
		return;
	}
	left_init(&left);
	left.node.session = n->heir.session;
	left.node.incarnation = n->heir.incarnation;
	left.node.lease_end_ms = n->heir.lease_end_ms;
	for (unsigned kind = JOURNAL_RETURN; kind <= JOURNAL_LOSS; kind++) {
		const struct sim_record *r;

		DL_FOREACH (n->heir.records, r) {
			if (r->kind == kind) {
				left_add(&left, kind, r->bytes, r->len);
			}
		}
	}
	left_pack(&left, &packed, &start->relay_len);
	start->relay = packed; /* freed by the caller */
	left_fini(&left);
}

static bool has(const struct sim_node *n, struct core_owner owner)
{
	const struct sim *s = n->sim;

	for (size_t i = 0; i < s->n_clients; i++) {
		const struct sim_client *c = &s->clients[i];

		if (c->node == n->id && c->owner == owner.id) {
			return c->holds || c->unsure || c->op != NULL || c->state == CLIENT_LOST;
		}
	}
	return false;
}

/* As the mount does: releases what no process has. */
static void release_rest(
	void *arg, struct core_name name, struct core_owner owner, struct core_range range)
{
	struct sim_node *n = arg;

	if (owner.kind == CORE_RECORD ? !owners_release_rest(n, name, owner.id, range)
				      : !has(n, owner)) {
		core_unlock(node_core(n->node), name, owner, range);
	}
}

void heirs_taken_over(void *ctx)
{
	struct sim_node *n = ctx;

	SIM_TRACE(n->sim, n->id, "heir.relayed", "lost=%d", n->lost);
	n->heir.waits = false;
	records_free(&n->heir.records);
	clients_ask_again(n);
	owners_ask_again(n);
	core_locks_here(node_core(n->node), release_rest, n);
	core_cache_emptied(node_core(n->node));
	core_pops_return_rest(node_core(n->node));
	cluster_wake(n);
}
