/*
 * proof_test.c - a server counts only while it stores entries, whatever keeps it from that.
 */
#include "tests/unit/node/node_fixture.h"

#include "core/reports/problems/problems.h"
#include "core/reports/tolerance/fresh_proof.h"
#include "core/reports/tolerance/proof.h"
#include "core/reports/tolerance/readiness.h"
#include "include/coordfs/problem.h"

#define SEEDS 40u /* unless PROOF_SEEDS says otherwise */
#define CLIENT 7u
#define STEP_MS 250u
/* The times that the manual promises, from the fault on. The last one also from the last election.
 */
#define UNCOUNTED_MS 15000u
#define DISK_HANGS_MS 20000u
#define PROBLEM_MS 25000u

enum fault {
	DISK_HANGS,
	APPENDS_VANISH,   /* the disk confirms votes, but no entries */
	ENTRIES_ARE_LOST, /* heartbeats arrive, as on a link that drops large packets */
	ANSWERS_ARE_LOST, /* those of Raft; all other frames arrive */
	FAULTS_
};

static struct {
	uint64_t random;
	uint64_t n_voters;
	uint64_t victim; /* 0: nothing is broken */
	enum fault fault;
	struct env sound;
} story;

static uint64_t draw(uint64_t n)
{
	story.random = story.random * UINT64_C(6364136223846793005) + 1442695040888963407u;
	return (story.random >> 33) % n;
}

/* --- faults -------------------------------------------------------------------------------- */

static bool is_lost(uint64_t from, uint64_t to, const struct raft_msg *m)
{
	return (story.fault == ENTRIES_ARE_LOST && to == story.victim && m->n_entries > 0) ||
	       (story.fault == ANSWERS_ARE_LOST && from == story.victim);
}

static void env_send(void *ctx, uint64_t to, const void *data, size_t len)
{
	struct wire_frame *f;

	assert_int_equal(wire_decode_frame((const uint8_t *)data + WIRE_FRAME_HEADER_BYTES,
				 len - WIRE_FRAME_HEADER_BYTES, &f),
		0);
	if (wire_frame_raft(f) == NULL ||
		!is_lost(((struct box *)ctx)->id, to, wire_frame_raft(f))) {
		story.sound.send(ctx, to, data, len);
	}
	wire_frame_free(f);
}

static void env_log_append(void *ctx, uint64_t gen, struct raft_entry *const *entries, size_t n)
{
	if (story.fault != APPENDS_VANISH || ((struct box *)ctx)->id != story.victim) {
		story.sound.log_append(ctx, gen, entries, n);
	}
}

static bool is_of_disk(enum fault fault)
{
	return fault == DISK_HANGS || fault == APPENDS_VANISH;
}

static void break_server(struct world *w, uint64_t victim, enum fault fault)
{
	story.victim = victim;
	story.fault = fault;
	w->boxes[victim].disk_hangs = fault == DISK_HANGS;
	for (uint64_t id = 1; id <= story.n_voters && !is_of_disk(fault); id++) {
		w->boxes[id].env.send = env_send;
	}
	w->boxes[victim].env.log_append = env_log_append;
}

static void repair(struct world *w)
{
	const uint64_t victim = story.victim;

	story.victim = 0;
	w->boxes[victim].disk_hangs = false;
	if (story.fault == APPENDS_VANISH) {
		crash(w, victim);
		restart(w, victim);
	}
}

/* --- the cluster --------------------------------------------------------------------------- */

static struct world *start(uint64_t n_voters)
{
	struct world *w = world_new_with(n_voters, false);

	story.n_voters = n_voters;
	story.victim = 0;
	story.sound = w->boxes[1].env;
	elect(w, 1);
	pass_coarsely(w, 2000);
	return w;
}

static uint64_t draw_voter_but(uint64_t a, uint64_t b)
{
	uint64_t id;

	do {
		id = 1 + draw(story.n_voters);
	} while (id == a || id == b);
	return id;
}

static void change_leader(struct world *w)
{
	const uint64_t from = leader_of(w), to = draw_voter_but(from, story.victim);

	assert_int_equal(raft_transfer(node_at(w, from)->raft, to, w->now), 0);
	pass(w, 50);
	assert_int_equal(leader_of(w), to);
}

static void work(struct world *w)
{
	const uint64_t id = draw_voter_but(story.victim, 0);
	struct ask ask;

	lock(w, id, "x", 1, EX, &ask);
	pass_coarsely(w, 100);
	assert_answer(&ask, ST_OK);
	unlock(w, id, "x", 1);
}

/* Does the machine report a problem of the server `of`? PROBLEMS_: any critical one. */
static bool reports(struct world *w, uint64_t id, enum core_problem what, uint64_t of)
{
	struct turns found;
	bool has = false;

	problems_find(node_at(w, id), false, &found);
	for (size_t i = 0; i < found.n; i++) {
		const struct problem *p = found.at[i].object;

		has |= p->node == of &&
		       (what == PROBLEMS_ ? problem_row(p->what)->level == PROBLEM_CRITICAL
					  : p->what == what);
	}
	problems_fini(&found);
	return has;
}

static void assert_all_well(struct world *w)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		struct turns found;

		if (w->boxes[id].node != NULL) {
			problems_find(node_at(w, id), false, &found);
			if (found.n > 0) {
				fail_msg("%s", ((const struct problem *)found.at[0].object)->text);
			}
			problems_fini(&found);
			assert_int_equal(core_obstacle(core_at(w, id)), PROBLEMS_);
			assert_int_equal(readiness_tolerance(node_at(w, id)), story.n_voters / 2);
		}
	}
}

/* --- /readyz ------------------------------------------------------------------------------- */

struct probes {
	unsigned asked, ready, unready;
};

/* core_ready_fn */
static void on_checked(void *probes, const char *why_not)
{
	struct probes *p = probes;

	*(why_not == NULL ? &p->ready : &p->unready) += 1;
}

static void probe(struct world *w, uint64_t id, struct probes *p)
{
	p->asked++;
	if (core_ready_needs_proof(core_at(w, id))) {
		(void)core_ready_check(core_at(w, id), on_checked, p);
	} else {
		on_checked(p, core_why_unready(core_at(w, id)));
	}
}

static bool is_ready(struct world *w, uint64_t id)
{
	const uint64_t end = w->now + FRESH_PROOF_WAIT_MS;
	struct probes p = {0};

	probe(w, id, &p);
	while (p.ready + p.unready == 0) {
		assert_true(w->now < end);
		pass_coarsely(w, 50);
	}
	return p.ready == 1;
}

/* --- generated stories --------------------------------------------------------------------- */

static void assert_noticed(struct world *w, uint64_t id, uint64_t broken_ms, uint64_t led_ms)
{
	assert_int_equal(core_obstacle(core_at(w, id)), PROBLEMS_);
	if (broken_ms >= UNCOUNTED_MS) {
		assert_int_equal(readiness_tolerance(node_at(w, id)), story.n_voters / 2 - 1);
	}
	if (broken_ms >= DISK_HANGS_MS && story.fault == DISK_HANGS) {
		assert_true(reports(w, id, PROBLEM_DISK_HANGS, story.victim));
		assert_false(reports(w, id, PROBLEM_NOT_STORING, story.victim));
	}
	if (MIN(broken_ms, led_ms) >= PROBLEM_MS) {
		assert_true(reports(w, id, PROBLEMS_, story.victim));
		assert_false(reports(w, id, PROBLEM_CATCHING_UP, story.victim));
	}
}

/* Nobody asks /readyz in some stories, because that makes the leader write. */
static void live_with_fault(struct world *w)
{
	const bool is_idle = draw(2) == 0, is_probed = draw(3) == 0;
	const uint64_t broken = w->now, calm = broken + draw(2) * draw(30000);
	const uint64_t steps_per_election = 2 + draw(40);
	uint64_t elected = 0;
	struct probes p = {0};

	while (w->now < MAX(broken, elected) + PROBLEM_MS + 2000 || w->now < calm) {
		if (w->now < calm && draw(steps_per_election) == 0) {
			change_leader(w);
			elected = w->now;
		}
		if (!is_idle && draw(4) == 0) {
			work(w);
		}
		if (is_probed) {
			probe(w, 1 + draw(story.n_voters), &p);
		}
		for (uint64_t id = 1; id < NODES_MAX; id++) {
			if (w->boxes[id].node != NULL && id != story.victim) {
				assert_noticed(w, id, w->now - broken, w->now - elected);
			}
		}
		pass_coarsely(w, STEP_MS);
	}
	assert_false(is_ready(w, 1 + draw(story.n_voters)));
	pass_coarsely(w, FRESH_PROOF_WAIT_MS);
	assert_int_equal(p.unready, p.asked);
}

static void for_each_seed(void (*tell)(struct world *w))
{
	const char *seeds = getenv("PROOF_SEEDS");

	for (uint64_t seed = 1; seed <= (seeds != NULL ? strtoull(seeds, NULL, 10) : SEEDS);
		seed++) {
		struct world *w;

		print_message("seed %" PRIu64 "\n", seed);
		story.random = seed * UINT64_C(0x9e3779b97f4a7c15);
		w = start(draw(3) == 0 ? 5 : 3);
		start_client(w, CLIENT, 2);
		pass_coarsely(w, 2000 + draw(PROOF_IDLE_MS));
		tell(w);
		world_free(w);
	}
}

/* A leader gets its entries without the network. The client's server stays well. */
static void story_of_a_fault(struct world *w)
{
	const enum fault fault = (enum fault)draw(FAULTS_);

	assert_all_well(w);
	break_server(w, draw_voter_but(2, is_of_disk(fault) ? 0 : leader_of(w)), fault);
	live_with_fault(w);
	repair(w);
	pass_coarsely(w, 12000);
	assert_all_well(w);
	assert_true(is_ready(w, 1 + draw(story.n_voters)));
}

/* Checks C25, C26. */
static void a_server_that_stores_nothing_is_noticed_in_time_whatever_the_cause(void **state)
{
	for_each_seed(story_of_a_fault);
}

static void story_of_an_ordinary_day(struct world *w)
{
	for (unsigned i = 0; i < 12; i++) {
		struct box *any = &w->boxes[1 + draw(story.n_voters)];
		uint64_t steps = 1 + draw(4);

		switch (draw(5)) {
		case 0:
			change_leader(w);
			break;
		case 1:
			work(w);
			break;
		case 2: /* a slow write */
			any->disk_hangs = true;
			work(w);
			break;
		case 3:
			assert_true(is_ready(w, any->id));
			break;
		default:
			steps = draw(60);
		}
		while (steps-- > 0) {
			pass_coarsely(w, STEP_MS);
			assert_all_well(w);
		}
		any->disk_hangs = false;
		settle(w);
	}
}

static void ordinary_days_raise_nothing(void **state)
{
	for_each_seed(story_of_an_ordinary_day);
}

static void assert_blocked(struct world *w, bool blocked)
{
	for (uint64_t id = 1; id < NODES_MAX; id++) {
		if (w->boxes[id].node != NULL) {
			assert_int_equal(core_obstacle(core_at(w, id)) != PROBLEMS_, blocked);
			assert_true(!blocked || core_why_unready(core_at(w, id)) != NULL);
		}
	}
}

static void live_blocked(struct world *w, uint64_t ms, bool blocked)
{
	for (const uint64_t end = w->now + ms; w->now < end; pass_coarsely(w, STEP_MS)) {
		assert_blocked(w, blocked);
	}
}

/* The leader and the client's server keep running. */
static void lose_voter(struct world *w, bool may_die)
{
	uint64_t id;

	do {
		id = draw_voter_but(0, 0);
	} while (w->boxes[id].node == NULL || w->boxes[id].disk_hangs);
	if (may_die && id > 2 && draw(2) == 0) {
		crash(w, id);
	} else {
		w->boxes[id].disk_hangs = true;
	}
}

/* No machine has a request of its own that could hang. */
static void story_of_a_majority_that_stores_nothing(struct world *w)
{
	const uint64_t hangs_at = draw(story.n_voters / 2 + 1);

	for (uint64_t lost = 0; lost <= story.n_voters / 2; lost++) {
		live_blocked(w, draw(2) * (PROBLEM_MS + 2000), false);
		lose_voter(w, lost != hangs_at);
	}
	pass_coarsely(w, PROBLEM_MS);
	live_blocked(w, PROBLEM_MS, true);
	for (uint64_t id = 1; id <= story.n_voters; id++) {
		w->boxes[id].disk_hangs = false;
	}
	pass_coarsely(w, 3000);
	live_blocked(w, PROOF_IDLE_MS, false);
}

static void all_machines_are_blocked_while_no_majority_stores_entries(void **state)
{
	for_each_seed(story_of_a_majority_that_stores_nothing);
}

/* --- single cases -------------------------------------------------------------------------- */

static uint64_t last_index(struct world *w)
{
	return raft_last_index(node_raft(node_at(w, leader_of(w))));
}

static void an_idle_cluster_writes_one_entry_in_ten_seconds(void **state)
{
	struct world *w = start(3);
	const uint64_t before = last_index(w);

	pass_coarsely(w, 6 * PROOF_IDLE_MS);
	assert_int_equal(last_index(w) - before, 6);
	world_free(w);
}

static void all_callers_of_all_servers_share_their_entries(void **state)
{
	struct world *w = start(3);
	const uint64_t before = last_index(w);
	struct probes p = {0};

	for (const uint64_t end = w->now + 10 * FRESH_PROOF_EVERY_MS; w->now < end; pass(w, 20)) {
		probe(w, 1 + p.asked % 3, &p);
	}
	assert_int_equal(last_index(w) - before, 10);
	pass(w, FRESH_PROOF_EVERY_MS + 100);
	assert_int_equal(p.ready, p.asked);
	world_free(w);
}

static void a_proof_from_before_the_call_does_not_count(void **state)
{
	for (uint64_t n = 1; n <= 3; n += 2) {
		struct world *w = start(n);

		assert_true(is_ready(w, 1));
		break_server(w, n, DISK_HANGS);
		assert_false(is_ready(w, 1));
		world_free(w);
	}
}

static void a_check_outlasts_a_change_of_the_leader(void **state)
{
	struct world *w = start(3);
	struct probes p = {0};

	assert_true(is_ready(w, 2));
	probe(w, 2, &p);
	pass(w, 100);
	assert_int_equal(p.ready + p.unready, 0);
	change_leader(w);
	pass(w, 100);
	assert_int_equal(p.ready, 1);
	world_free(w);
}

static void disks_that_hang_are_named_although_nothing_commits(void **state)
{
	struct world *w = start(3);

	w->boxes[2].disk_hangs = w->boxes[3].disk_hangs = true;
	pass_coarsely(w, DISK_HANGS_MS);
	assert_true(reports(w, 1, PROBLEM_DISK_HANGS, 2));
	assert_true(reports(w, 1, PROBLEM_DISK_HANGS, 3));
	assert_int_equal(readiness_tolerance(node_at(w, 1)), 0);
	world_free(w);
}

static void a_pause_of_the_process_is_no_fault_of_its_disk(void **state)
{
	struct world *w = start(1);

	w->boxes[1].disk_hangs = true;
	assert_false(is_ready(w, 1));
	sleep_ms(w, 60000);
	tick(w, 1);
	assert_false(reports(w, 1, PROBLEM_DISK_HANGS, 1));
	assert_false(reports(w, 1, PROBLEM_NOT_STORING, 1));
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			a_server_that_stores_nothing_is_noticed_in_time_whatever_the_cause),
		cmocka_unit_test(ordinary_days_raise_nothing),
		cmocka_unit_test(all_machines_are_blocked_while_no_majority_stores_entries),
		cmocka_unit_test(an_idle_cluster_writes_one_entry_in_ten_seconds),
		cmocka_unit_test(all_callers_of_all_servers_share_their_entries),
		cmocka_unit_test(a_proof_from_before_the_call_does_not_count),
		cmocka_unit_test(a_check_outlasts_a_change_of_the_leader),
		cmocka_unit_test(disks_that_hang_are_named_although_nothing_commits),
		cmocka_unit_test(a_pause_of_the_process_is_no_fault_of_its_disk),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
