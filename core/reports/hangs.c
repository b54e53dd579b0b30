/*
 * hangs.c - the rule for requests that hang, and their known causes.
 */
#include "core/reports/hangs.h"

#include "core/cache/caches.h"
#include "core/leases/cluster_leases.h"
#include "core/locks/locks.h"
#include "core/queues/queues.h"
#include "core/reports/conditions.h"
#include "core/reports/reach.h"
#include "core/reports/span.h"
#include "core/store/store.h"

/* Twice the default TTL: the wait for a machine that has died is no problem. */
#define TOO_LONG_MS 10000u
/* After an outage, or a pause of this process, old requests get the time between two checks. */
#define CHECKS 2u
#define SLOW_REPLICA_MS 3000u /* as on a server */

static const struct {
	const char *label;
	const char *text;
} kinds[WAIT_KINDS_] = {
	[WAIT_LOG] = {"log", "the leader and its log"},
	[WAIT_STORE] = {"store", "Redis"},
	[WAIT_WRITE_BACK] = {"write_back", "the write-back of a value"},
	[WAIT_VALUE] = {"value", "the machines that have or grant a value"},
	[WAIT_QUEUE] = {"queue", "the owner of a queue"},
	[WAIT_DELEGATION] = {"delegation", "the machine that has last used a lock"},
};

const char *hangs_label(enum wait_kind kind)
{
	return kinds[kind].label;
}

struct waits hangs_measure(const struct node *n)
{
	struct waits w = {.now_ms = n->now_ms};

	submit_note_waits(n, &w);
	locks_note_waits(n, &w);
	cluster_leases_note_waits(n, &w);
	queues_note_waits(n, &w);
	caches_note_waits(n, &w);
	return w;
}

/* Nobody waits for a member without a session. */
static bool any_member_is_unreached(const struct node *n)
{
	const struct raft_config *members = node_members(n);

	for (size_t i = 0; i < members->n; i++) {
		const uint64_t id = members->servers[i].id;

		if (state_session_of_node(n->state, id) != NULL &&
			reach_witness(n, id, LINK_FAULT_DOWN) != 0) {
			return true;
		}
	}
	return false;
}

static bool has_known_cause(const struct node *n, enum wait_kind kind)
{
	struct cache_stall stalls[CACHE_STALLS_MAX];

	if (node_leader(n) == 0 || n->now_ms < n->no_space_ms ||
		conditions_any_member_has(n, PROBLEM_STALLED)) {
		return true;
	}
	switch (kind) {
	case WAIT_STORE:
		return conditions_any_member_has(n, PROBLEM_STORE_FAULT) ||
		       conditions_any_member_has(n, PROBLEM_STORE_REPLICA_SLOW) ||
		       upload_is_paced(n);
	case WAIT_WRITE_BACK:
		return conditions_any_member_has(n, PROBLEM_STORE_FAULT);
	case WAIT_VALUE:
		return caches_stalls(n, stalls) > 0 || any_member_is_unreached(n) ||
		       conditions_any_member_has(n, PROBLEM_STORE_FAULT);
	case WAIT_QUEUE:
		return any_member_is_unreached(n) || n->damage.lost > 0;
	case WAIT_DELEGATION:
		return any_member_is_unreached(n);
	case WAIT_LOG:
	case WAIT_KINDS_:
		break;
	}
	return false;
}

static void report(struct node *n, enum wait_kind kind, uint64_t age_ms)
{
	char text[128];

	(void)snprintf(text, sizeof text, "the oldest has waited %s for %s", span_of(age_ms).text,
		kind == WAIT_STORE && n->o.client ? "bytes from its server" : kinds[kind].text);
	core_problem_set(core_of_node(n), PROBLEM_REQUESTS_HANG, text);
}

/* A client sends a large value in small steps, none of which waits long on its server. */
static void check_uploads(struct node *n, uint64_t age_ms)
{
	char text[128];

	if (age_ms < SLOW_REPLICA_MS || !upload_is_paced(n)) {
		core_problem_clear(core_of_node(n), PROBLEM_STORE_REPLICA_SLOW);
		return;
	}
	(void)snprintf(text, sizeof text, "the status on node %" PRIu64 " lists the replicas",
		n->link.server);
	core_problem_set(core_of_node(n), PROBLEM_STORE_REPLICA_SLOW, text);
}

void hangs_check(struct node *n)
{
	const struct waits w = hangs_measure(n);
	const uint64_t limit_ms = MIN(TOO_LONG_MS, n->o.timeo_ms / 2);
	uint8_t *overdue = n->problems.overdue;
	enum wait_kind oldest = WAIT_LOG;
	uint64_t age_ms = 0;

	for (enum wait_kind kind = 0; kind < WAIT_KINDS_; kind++) {
		if (w.age_ms[kind] < limit_ms || has_known_cause(n, kind)) {
			overdue[kind] = 0;
		} else if (overdue[kind] < CHECKS) {
			overdue[kind]++;
		}
		if (overdue[kind] == CHECKS && w.age_ms[kind] > age_ms) {
			oldest = kind;
			age_ms = w.age_ms[kind];
		}
	}
	if (n->o.client) {
		check_uploads(n, w.age_ms[WAIT_STORE]);
	}
	if (age_ms > 0) {
		report(n, oldest, age_ms);
	} else {
		core_problem_clear(core_of_node(n), PROBLEM_REQUESTS_HANG);
	}
}

bool hangs_stop_all_work(const struct node *n)
{
	return n->problems.overdue[WAIT_LOG] == CHECKS;
}
